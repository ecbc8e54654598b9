# One non-recursive Makefile. Each layer lists its own files, tests included, in its module.mk.
# These flags have all that tests need: a program with flags of its own compiles each shared source again.
AM_CPPFLAGS = -I$(top_srcdir)/src -I$(top_srcdir)/tests/unit -I$(top_srcdir)/tests -I$(top_builddir)
AM_CFLAGS = $(AVOW_CFLAGS) $(CMOCKA_CFLAGS) $(EVENT_CFLAGS)
AM_LDFLAGS = $(AVOW_LDFLAGS)

bin_PROGRAMS = avow-server
noinst_LIBRARIES =
noinst_PROGRAMS =
EXTRA_PROGRAMS =
check_DATA =
check_LIBRARIES =
check_PROGRAMS = tests/unit/test_consensus
check_SCRIPTS =
dist_check_SCRIPTS = utils/check-layers utils/check-style utils/check-hazards tests/unit/test_checks
EXTRA_DIST = \
	deps/compiler.sh deps/install.sh deps/lua-source.sh tests/tsan.supp tests/unit/seed.h utils/build.sh utils/check-sanitizers utils/start-cluster.sh utils/test.sh utils/test-dashboard.sh utils/make-certificates \
	utils/bench/big utils/bench/gone utils/bench/move utils/bench/pipelines utils/bench/recovery utils/bench/run utils/bench/values \
	$(wildcard $(srcdir)/src/*/README.md)
# The longest tests, check-sim under sanitizers and test_consensus, begin first: else they end alone.
TESTS = tests/sim/check-sim $(check_PROGRAMS) $(dist_check_SCRIPTS)
TSAN_OPTIONS_OURS = suppressions=$(abs_top_srcdir)/tests/tsan.supp
# A row of the cache keeps the pointer to its value right behind its key.
TESTS_ENVIRONMENT = srcdir='$(abs_top_srcdir)'; export srcdir; \
	LSAN_OPTIONS=use_unaligned=1; export LSAN_OPTIONS; \
	TSAN_OPTIONS='$(TSAN_OPTIONS_OURS)'; export TSAN_OPTIONS;

avow_server_SOURCES = src/main.c
avow_server_LDFLAGS = $(SERVER_LDFLAGS)
avow_server_LDADD = libadmin.a libserver.a libimport.a libpeer.a libtls.a libnode.a libmachine.a libcommand.a \
	libkeyspace.a libraft.a libresp.a libkv.a libbase.a $(ROCKSDB_LIBS) $(EVENT_LIBS) \
	$(LUA_LIBS) $(HIREDIS_LIBS) $(JSON_LIBS) $(OPENSSL_LIBS) $(JEMALLOC_LIBS) -lm

CLEANFILES =

include docs/module.mk
include contrib/module.mk
include src/base/module.mk
include tests/sim/module.mk
include src/kv/module.mk
include src/keyspace/module.mk
include src/resp/module.mk
include src/command/module.mk
include src/machine/module.mk
include src/node/module.mk
include src/raft/module.mk
include src/runtime/peer.mk
include src/runtime/tls.mk
include src/server/module.mk
include src/admin/module.mk
include src/check/module.mk
include src/import/module.mk
include tests/cluster/module.mk
include tests/clients/module.mk
include dashboard/module.mk
include tests/ship/module.mk
include redis-tests/module.mk

# Everything again under ASan with UBSan and under TSan, each in a build directory of its own.
check-sanitizers:
	$(srcdir)/utils/check-sanitizers
.PHONY: check-sanitizers
