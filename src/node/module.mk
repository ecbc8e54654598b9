noinst_LIBRARIES += libnode.a
libnode_a_SOURCES = %D%/ports.h %D%/mail.h %D%/block.h %D%/block.c
libnode_a_SOURCES += %D%/consensus.h %D%/consensus_internal.h %D%/consensus_parts.h \
	%D%/consensus.c %D%/consensus_open.c %D%/consensus_status.c %D%/output.c %D%/deliver.c %D%/relay_peers.c %D%/health.c %D%/space.h %D%/space.c %D%/peers.c %D%/sight.h %D%/sight.c %D%/forward.c %D%/accept.c %D%/rounds.c %D%/change.h %D%/admin.c %D%/membership.c %D%/caretaker.c %D%/digest.h %D%/digest.c %D%/lives.h %D%/lives.c %D%/members.h %D%/members.c \
	%D%/entry_cache.h %D%/entry_cache.c %D%/wire.h %D%/wire.c %D%/lease.h %D%/lease.c \
	%D%/log_describe.h %D%/log_describe.c %D%/raft_trace.h %D%/raft_trace.c \
	%D%/snapshot.h %D%/snapshot_files.c %D%/snapshot_send.c %D%/snapshot_receive.c %D%/compact.c \
	%D%/backup.h %D%/backup.c %D%/archive.h %D%/archive.c %D%/rdb_save.h %D%/rdb_save.c \
	%D%/scrub.h %D%/scrub.c
libnode_a_SOURCES += %D%/leader_clock.h %D%/leader_clock.c %D%/pace.h %D%/pace.c
libnode_a_SOURCES += %D%/phases.h %D%/shard.h %D%/shard_internal.h %D%/shard.c %D%/batch.h %D%/batch.c \
	%D%/room.c %D%/propose.c %D%/resume.c %D%/apply_loop.c %D%/backlog.c %D%/relay.h %D%/relay.c %D%/reads.c %D%/cold.c %D%/long_reads.c %D%/fetch.c %D%/rehearse.c %D%/read_ahead.c %D%/warming.c %D%/prepare.c %D%/expiry.c %D%/eviction.c %D%/flush.c %D%/purge.c %D%/shrink.c %D%/install.c %D%/blocked.c

NODE_TESTS = tests/unit/test_shard tests/unit/test_shard_random tests/unit/test_blocked tests/unit/test_relay tests/unit/test_room \
	tests/unit/test_lives tests/unit/test_install tests/unit/test_backlog tests/unit/test_timeouts
check_PROGRAMS += $(NODE_TESTS)
NODE_LIBS = libnode.a libraft.a $(MACHINE_LIBS)

tests_unit_test_shard_SOURCES = tests/unit/test_shard.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_shard_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_shard_random_SOURCES = tests/unit/test_shard_random.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_shard_random_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_cold
tests_unit_test_cold_SOURCES = tests/unit/test_cold.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_cold_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_rehearse
tests_unit_test_rehearse_SOURCES = tests/unit/test_rehearse.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_rehearse_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_rehearse_script
tests_unit_test_rehearse_script_SOURCES = tests/unit/test_rehearse_script.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_rehearse_script_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_long_script
tests_unit_test_long_script_SOURCES = tests/unit/test_long_script.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_long_script_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_long_reads
tests_unit_test_long_reads_SOURCES = tests/unit/test_long_reads.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_long_reads_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_read_ahead
tests_unit_test_read_ahead_SOURCES = tests/unit/test_read_ahead.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_read_ahead_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_warming
tests_unit_test_warming_SOURCES = tests/unit/test_warming.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_warming_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_cold_eviction
tests_unit_test_cold_eviction_SOURCES = tests/unit/test_cold_eviction.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_cold_eviction_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_keeping_up
tests_unit_test_keeping_up_SOURCES = tests/unit/test_keeping_up.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_keeping_up_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_resume
tests_unit_test_resume_SOURCES = tests/unit/test_resume.c \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_resume_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_prepare
tests_unit_test_prepare_SOURCES = tests/unit/test_prepare.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_prepare_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_far_walks
tests_unit_test_far_walks_SOURCES = tests/unit/test_far_walks.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_far_walks_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_probe
tests_unit_test_probe_SOURCES = tests/unit/test_probe.c tests/unit/cold_world.h \
	tests/unit/shard_world.h tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_probe_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_shrink
tests_unit_test_shrink_SOURCES = tests/unit/test_shrink.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_shrink_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_shard_scripts
tests_unit_test_shard_scripts_SOURCES = tests/unit/test_shard_scripts.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_shard_scripts_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_room_SOURCES = tests/unit/test_room.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_room_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_backlog_SOURCES = tests/unit/test_backlog.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_backlog_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_timeouts_SOURCES = tests/unit/test_timeouts.c tests/unit/shard_world.c
tests_unit_test_timeouts_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_lives_SOURCES = tests/unit/test_lives.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_lives_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_install_SOURCES = tests/unit/test_install.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_install_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_blocked_SOURCES = tests/unit/test_blocked.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_blocked_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_relay_SOURCES = tests/unit/test_relay.c tests/unit/shard_world.h \
	tests/unit/shard_world.c tests/unit/test.h
tests_unit_test_relay_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

CONSENSUS_TEST_LIBS = $(NODE_LIBS) $(CMOCKA_LIBS)
NODE_CONSENSUS_TESTS = tests/unit/test_membership tests/unit/test_levels tests/unit/test_leader_clock tests/unit/test_pace tests/unit/test_leader_books tests/unit/test_log_cut tests/unit/test_newcomer tests/unit/test_copies tests/unit/test_orders \
	tests/unit/test_links tests/unit/test_wire tests/unit/test_raft_trace tests/unit/test_node_parts tests/fuzz/fuzz_wire
check_PROGRAMS += $(NODE_CONSENSUS_TESTS)

tests_unit_test_consensus_SOURCES = tests/unit/test_consensus.c tests/unit/consensus_net.h \
	tests/unit/consensus_net.c tests/unit/consensus_net_tools.c src/machine/entry.c
tests_unit_test_consensus_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_membership_SOURCES = tests/unit/test_membership.c tests/unit/consensus_net.h \
	tests/unit/consensus_net.c tests/unit/consensus_net_tools.c src/machine/entry.c
tests_unit_test_membership_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_levels_SOURCES = tests/unit/test_levels.c tests/unit/consensus_net.h \
	tests/unit/consensus_net.c tests/unit/consensus_net_tools.c src/machine/entry.c
tests_unit_test_levels_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_copies_SOURCES = tests/unit/test_copies.c tests/unit/consensus_net.h \
	tests/unit/consensus_net.c tests/unit/consensus_net_tools.c src/machine/entry.c
tests_unit_test_copies_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_orders_SOURCES = tests/unit/test_orders.c tests/unit/consensus_net.h \
	tests/unit/consensus_net.c tests/unit/consensus_net_tools.c src/machine/entry.c
tests_unit_test_orders_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_links_SOURCES = tests/unit/test_links.c tests/unit/consensus_net.h \
	tests/unit/consensus_net.c tests/unit/consensus_net_tools.c src/machine/entry.c
tests_unit_test_links_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_leader_clock_SOURCES = tests/unit/test_leader_clock.c tests/unit/test.h \
	src/machine/entry.c
tests_unit_test_leader_clock_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_pace_SOURCES = tests/unit/test_pace.c tests/unit/test.h src/machine/entry.c
tests_unit_test_pace_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_leader_books_SOURCES = tests/unit/test_leader_books.c tests/unit/test.h \
	src/machine/entry.c
tests_unit_test_leader_books_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_newcomer_SOURCES = tests/unit/test_newcomer.c tests/unit/test.h src/machine/entry.c
tests_unit_test_newcomer_LDADD = $(CONSENSUS_TEST_LIBS)
tests_unit_test_log_cut_SOURCES = tests/unit/test_log_cut.c tests/unit/test.h src/machine/entry.c
tests_unit_test_log_cut_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_raft_trace_SOURCES = tests/unit/test_raft_trace.c
tests_unit_test_raft_trace_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_wire_SOURCES = tests/unit/test_wire.c src/machine/entry.c
tests_unit_test_wire_LDADD = $(CONSENSUS_TEST_LIBS)

tests_unit_test_node_parts_SOURCES = tests/unit/test_node_parts.c src/machine/entry.c
tests_unit_test_node_parts_LDADD = $(CONSENSUS_TEST_LIBS)

tests_fuzz_fuzz_wire_SOURCES = tests/fuzz/fuzz_wire.c src/machine/entry.c
tests_fuzz_fuzz_wire_LDADD = $(NODE_LIBS)
