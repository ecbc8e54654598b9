check_LIBRARIES += libsim.a
libsim_a_SOURCES = %D%/linear.h %D%/linear.c

check_PROGRAMS += tests/unit/test_linear
tests_unit_test_linear_SOURCES = tests/unit/test_linear.c
tests_unit_test_linear_LDADD = libsim.a libbase.a $(CMOCKA_LIBS)

noinst_PROGRAMS += tests/sim/linear
tests_sim_linear_SOURCES = %D%/linear_main.c
tests_sim_linear_LDADD = libsim.a libbase.a

SIM_SOURCES = %D%/sim.h %D%/sim_client.h %D%/sim_fault.h %D%/sim_relay.h %D%/sim_cluster.c %D%/sim_node.c %D%/sim_net.c \
	%D%/sim_host.c %D%/sim_relay.c %D%/sim_client.c %D%/sim_pipe.c %D%/sim_zoo.c %D%/sim_large.c %D%/sim_wait.c %D%/sim_churn.c %D%/sim_rot.c %D%/sim_copies.c %D%/sim_restore.c %D%/sim_levels.c %D%/sim_fault.c %D%/sim_check.c

noinst_PROGRAMS += tests/sim/simulate
tests_sim_simulate_SOURCES = %D%/simulate.c $(SIM_SOURCES)
tests_sim_simulate_LDADD = libsim.a libnode.a libmachine.a libcommand.a libkeyspace.a libraft.a \
	libresp.a libkv.a libbase.a $(ROCKSDB_LIBS) $(LUA_LIBS) -lm

# Built with the tests; check-sim says when it runs.
EXTRA_PROGRAMS += tests/sim/scenarios
check_DATA += tests/sim/scenarios
CLEANFILES += tests/sim/scenarios
tests_sim_scenarios_SOURCES = %D%/scenarios.c $(SIM_SOURCES)
tests_sim_scenarios_LDADD = $(tests_sim_simulate_LDADD)

check_PROGRAMS += tests/sim/year
tests_sim_year_SOURCES = %D%/year.c $(SIM_SOURCES)
tests_sim_year_LDADD = $(tests_sim_simulate_LDADD)

noinst_PROGRAMS += tests/sim/replay
tests_sim_replay_SOURCES = %D%/replay.c
tests_sim_replay_LDADD = libnode.a libraft.a libbase.a

EXTRA_DIST += %D%/check-sim
check-sim: tests/sim/simulate tests/sim/scenarios
	SEEDS='$(SEEDS)' $(srcdir)/tests/sim/check-sim --all
.PHONY: check-sim

# Breaks one rule at a time and shows that some test notices: some minutes.
check-mutants:
	$(srcdir)/tests/mutants/run
.PHONY: check-mutants
EXTRA_DIST += tests/mutants/run tests/mutants/mutants.txt tests/mutants/README.md tests/fuzz/README.md \
	utils/bench/many \
	utils/bench/README.md utils/bench/listeners utils/bench/handshakes utils/bench/compare utils/bench/evict utils/bench/bulk utils/bench/flushed utils/bench/steady utils/bench/behind utils/bench/crowds utils/bench/tls utils/bench/cold %D%/README.md
