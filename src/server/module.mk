noinst_LIBRARIES += libserver.a
libserver_a_CFLAGS = $(AM_CFLAGS) $(JEMALLOC_CFLAGS)
libserver_a_SOURCES = \
	%D%/config.h %D%/config.c %D%/config_file.h %D%/config_file.c %D%/config_paths.h %D%/config_paths.c %D%/config_rewrite.c %D%/config_table.h %D%/config_table.c %D%/config_users.h %D%/config_users.c \
	%D%/conn.h %D%/conn.c %D%/conn_output.c %D%/conn_socket.c %D%/io_threads.h %D%/io_threads_internal.h %D%/io_threads.c %D%/io_link.c %D%/io_thread.c %D%/complaints.h %D%/certificate_login.h %D%/certificate_login.c %D%/tls_reload.h %D%/tls_reload.c %D%/handshakes.h %D%/handshakes.c %D%/pause.h %D%/pause.c %D%/script_trail.h %D%/script_trail.c %D%/listen.h %D%/listen.c %D%/sights.h %D%/sights.c %D%/steps.h %D%/steps.c %D%/token.h %D%/token.c %D%/uses.h %D%/uses.c %D%/http_book.h %D%/http_book.c %D%/listener.h %D%/listener.c %D%/local_cluster.c %D%/cluster_nodes.h %D%/cluster_nodes.c %D%/sentinel.h %D%/sentinel.c %D%/sentinel_open.h %D%/sentinel_open.c %D%/shed.h %D%/shed.c \
	%D%/session.h %D%/session.c %D%/confirm.h %D%/confirm.c %D%/judge.h %D%/judge.c %D%/guesses.h %D%/guesses.c %D%/dispatch.h %D%/dispatch_internal.h %D%/dispatch.c %D%/multi.c %D%/account.c %D%/reply_queue.c %D%/refusal.h %D%/refusal.c %D%/intake.h %D%/intake.c %D%/lines.h %D%/lines.c %D%/census.h %D%/census.c %D%/client_memory.h %D%/client_memory.c %D%/outlet.h %D%/outlet.c %D%/shared_output.h %D%/shared_output.c %D%/route.h %D%/route.c %D%/run.h %D%/run.c \
	%D%/pending.h %D%/pending.c %D%/stats.h %D%/stats.c %D%/slowlog.h %D%/slowlog.c \
	%D%/key_changes.h %D%/key_changes.c %D%/litter.h %D%/litter.c %D%/raft_trace_file.h %D%/raft_trace_file.c %D%/latency.h %D%/latency.c \
	%D%/local.h %D%/local.c %D%/local_connection.c %D%/acl.h %D%/acl.c %D%/local_acl.c \
	%D%/local_client.c %D%/client_ask.h %D%/client_ask.c %D%/client_filter.h %D%/client_filter.c %D%/relayed.h %D%/local_config.c \
	%D%/local_server.c %D%/local_latency.c %D%/local_debug.c %D%/local_raft.c %D%/local_members.c %D%/local_pubsub.c \
	%D%/pubsub.h %D%/pubsub.c %D%/pubsub_audience.c %D%/pubsub_relay.c %D%/rdb_transfer.h %D%/rdb_transfer.c %D%/feed.h %D%/feed.c %D%/child.h %D%/child.c %D%/migrate.h %D%/migrate.c %D%/follow.h %D%/follow.c %D%/events.h %D%/events.c \
	%D%/write_window.h %D%/forecast.h %D%/forecast.c %D%/returners.h %D%/returners.c \
	%D%/tracking.h %D%/tracking.c %D%/local_tracking.c \
	%D%/local_script.c %D%/descriptors.h %D%/descriptors.c \
	%D%/cluster_secret.h %D%/cluster_secret.c %D%/directory.h %D%/directory.c \
	%D%/node.h %D%/node.c %D%/memory.c %D%/server.h %D%/server.c \
	%D%/hot_keys.h %D%/hot_keys.c %D%/local_hot_keys.c \
	%D%/command_log.h %D%/command_log.c %D%/local_command_log.c \
	%D%/postponed.h %D%/postponed.c %D%/state.c %D%/replicas.h %D%/replicas.c %D%/service.h %D%/service.c

SERVER_TESTS = tests/unit/test_client_ask tests/unit/test_local tests/unit/test_config tests/unit/test_conn tests/unit/test_conn_output tests/unit/test_client_memory tests/unit/test_latency tests/unit/test_pubsub \
	tests/unit/test_tracking tests/unit/test_sights tests/unit/test_stand_in tests/unit/test_io_threads tests/unit/test_pipeline
SERVER_TEST_LIBS = libserver.a libpeer.a libtls.a libmachine.a libcommand.a libkeyspace.a libresp.a libkv.a libbase.a \
	$(ROCKSDB_LIBS) $(LUA_LIBS) $(EVENT_LIBS) $(JEMALLOC_LIBS) $(OPENSSL_LIBS) $(CMOCKA_LIBS) -lm
check_PROGRAMS += $(SERVER_TESTS)

tests_unit_test_sights_SOURCES = tests/unit/test_sights.c
tests_unit_test_sights_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_io_threads_SOURCES = tests/unit/test_io_threads.c
tests_unit_test_io_threads_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_stand_in_SOURCES = tests/unit/test_stand_in.c
tests_unit_test_stand_in_LDADD = $(SERVER_TEST_LIBS)

check_PROGRAMS += tests/unit/test_descriptors
tests_unit_test_descriptors_SOURCES = tests/unit/test_descriptors.c
tests_unit_test_descriptors_LDADD = $(SERVER_TEST_LIBS)

check_PROGRAMS += tests/unit/test_listen
tests_unit_test_listen_SOURCES = tests/unit/test_listen.c
tests_unit_test_listen_LDADD = $(SERVER_TEST_LIBS)

check_PROGRAMS += tests/unit/test_stats
tests_unit_test_stats_SOURCES = tests/unit/test_stats.c
tests_unit_test_stats_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_latency_SOURCES = tests/unit/test_latency.c
tests_unit_test_latency_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_config_SOURCES = tests/unit/test_config.c
tests_unit_test_config_LDADD = $(SERVER_TEST_LIBS)

CONN_WORLD = tests/unit/conn_world.h tests/unit/conn_world.c tests/unit/fake_shard.h \
	tests/unit/fake_shard.c
tests_unit_test_conn_SOURCES = tests/unit/test_conn.c $(CONN_WORLD)
tests_unit_test_conn_LDADD = $(SERVER_TEST_LIBS)

noinst_PROGRAMS += utils/compatibility
utils_compatibility_SOURCES = utils/compatibility.c tests/unit/fake_shard.h tests/unit/fake_shard.c
utils_compatibility_LDADD = $(SERVER_TEST_LIBS)
dist_check_SCRIPTS += utils/check-compatibility

# Stands beside the nodes of utils/start-cluster.sh --chaos.
noinst_PROGRAMS += utils/keeper
utils_keeper_SOURCES = utils/keeper.c

EXTRA_DIST += docs/compatibility.tsv

# Writes docs/COMPATIBILITY.md anew.
compatibility: utils/compatibility
	utils/compatibility $(srcdir)/docs/compatibility.tsv >$(srcdir)/docs/COMPATIBILITY.md
.PHONY: compatibility
check_PROGRAMS += tests/unit/test_conn_end
tests_unit_test_conn_end_SOURCES = tests/unit/test_conn_end.c $(CONN_WORLD)
tests_unit_test_conn_end_LDADD = $(SERVER_TEST_LIBS)

check_PROGRAMS += tests/unit/test_conn_input
tests_unit_test_conn_input_SOURCES = tests/unit/test_conn_input.c $(CONN_WORLD)
tests_unit_test_conn_input_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_conn_output_SOURCES = tests/unit/test_conn_output.c $(CONN_WORLD)
tests_unit_test_conn_output_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_client_memory_SOURCES = tests/unit/test_client_memory.c $(CONN_WORLD)
tests_unit_test_client_memory_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_local_SOURCES = tests/unit/test_local.c $(CONN_WORLD)
tests_unit_test_local_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_client_ask_SOURCES = tests/unit/test_client_ask.c $(CONN_WORLD)
tests_unit_test_client_ask_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_pipeline_SOURCES = tests/unit/test_pipeline.c $(CONN_WORLD)
tests_unit_test_pipeline_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_pubsub_SOURCES = tests/unit/test_pubsub.c $(CONN_WORLD)
tests_unit_test_pubsub_LDADD = $(SERVER_TEST_LIBS)

tests_unit_test_tracking_SOURCES = tests/unit/test_tracking.c $(CONN_WORLD)
tests_unit_test_tracking_LDADD = $(SERVER_TEST_LIBS)
