noinst_LIBRARIES += libmachine.a
libmachine_a_SOURCES = %D%/entry.h %D%/entry.c %D%/machine.h %D%/machine_internal.h %D%/machine.c \
	%D%/ahead.c %D%/missing.c %D%/walks.c %D%/apply.c %D%/audience.h %D%/audience.c %D%/bounded.c %D%/effects.h %D%/effects.c %D%/transaction.c %D%/parts.c \
	%D%/follow.h %D%/follow.c %D%/import_source.c %D%/replay.c %D%/source.h %D%/source.c %D%/waiters.h %D%/waiters_index.c %D%/waiters.c \
	%D%/verify.h %D%/verify_rows.h %D%/verify.c %D%/rdb_export.h %D%/rdb_export.c \
	%D%/script.h %D%/script.c %D%/script_route.c %D%/script_call.c %D%/script_rehearsal.c \
	%D%/script_long.c %D%/transaction_long.c %D%/transaction_origin.c %D%/long_calls.h %D%/long_calls.c \
	%D%/script_function.c %D%/script_lua.h %D%/script_lua.c %D%/script_lua_base.c \
	%D%/script_lua_table.c %D%/script_lua_string.c %D%/script_lua_pattern.h \
	%D%/script_lua_pattern.c %D%/script_lua_redis.c %D%/script_lua_reply.c \
	%D%/script_lua_bit.c %D%/script_lua_struct.c %D%/script_lua_json.c %D%/script_lua_msgpack.c \
	%D%/script_lua_keys.c %D%/script_lua_kept.c %D%/script_lua_intern.c %D%/script_text.h %D%/script_text.c
libmachine_a_SOURCES += %D%/script_hints.h %D%/script_hints.c %D%/function_index.h %D%/function_index.c
libmachine_a_SOURCES += %D%/script_lua_core.c
libmachine_a_CFLAGS = $(AM_CFLAGS) $(LUA_CFLAGS)

MACHINE_TESTS = tests/unit/test_entry tests/unit/test_machine tests/unit/test_machine_same tests/unit/test_bounded \
	tests/unit/test_waiters tests/unit/test_follow tests/unit/test_script tests/unit/test_script_state tests/unit/test_verify \
	tests/unit/test_effects tests/unit/test_rdb_export tests/unit/test_import_source tests/unit/test_replay tests/unit/test_loads \
	tests/fuzz/fuzz_entry tests/fuzz/fuzz_script
check_PROGRAMS += $(MACHINE_TESTS)

tests_unit_test_entry_SOURCES = tests/unit/test_entry.c tests/unit/test.h
tests_unit_test_entry_LDADD = libmachine.a libcommand.a libbase.a $(CMOCKA_LIBS)

tests_fuzz_fuzz_entry_SOURCES = tests/fuzz/fuzz_entry.c
tests_fuzz_fuzz_entry_LDADD = libmachine.a libcommand.a libbase.a

MACHINE_LIBS = libmachine.a libcommand.a libkeyspace.a libkv.a libresp.a libbase.a $(ROCKSDB_LIBS) \
	$(LUA_LIBS) -lm

tests_fuzz_fuzz_script_SOURCES = tests/fuzz/fuzz_script.c tests/fuzz/fuzz.h tests/fuzz/fuzz.c \
	tests/unit/machine_world.h tests/unit/machine_world.c
tests_fuzz_fuzz_script_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)
EXTRA_DIST += tests/fuzz/corpus/script

tests_unit_test_machine_SOURCES = tests/unit/test_machine.c tests/unit/machine_world.h \
	tests/unit/machine_world.c tests/unit/test.h
tests_unit_test_machine_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_machine_same_SOURCES = tests/unit/test_machine_same.c tests/unit/machine_world.h \
	tests/unit/machine_world.c
tests_unit_test_machine_same_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_bounded_SOURCES = tests/unit/test_bounded.c tests/unit/machine_world.h \
	tests/unit/machine_world.c tests/unit/test.h
tests_unit_test_bounded_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_loads_SOURCES = tests/unit/test_loads.c tests/unit/machine_world.h \
	tests/unit/machine_world.c tests/unit/test.h
tests_unit_test_loads_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_waiters_SOURCES = tests/unit/test_waiters.c tests/unit/machine_world.h \
	tests/unit/machine_world.c tests/unit/test.h
tests_unit_test_waiters_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_follow_SOURCES = tests/unit/test_follow.c tests/unit/machine_world.h \
	tests/unit/machine_world.c tests/unit/test.h
tests_unit_test_follow_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_import_source_SOURCES = tests/unit/test_import_source.c tests/unit/machine_world.h \
	tests/unit/machine_world.c tests/unit/test.h
tests_unit_test_import_source_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_replay_SOURCES = tests/unit/test_replay.c tests/unit/machine_world.c
tests_unit_test_replay_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_verify_SOURCES = tests/unit/test_verify.c tests/unit/machine_world.h \
	tests/unit/machine_world.c
tests_unit_test_verify_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_any_state
tests_unit_test_any_state_SOURCES = tests/unit/test_any_state.c tests/unit/machine_world.h \
	tests/unit/machine_world.c
tests_unit_test_any_state_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_effects_SOURCES = tests/unit/test_effects.c
tests_unit_test_effects_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_rdb_export_SOURCES = tests/unit/test_rdb_export.c $(COMMAND_WORLD)
tests_unit_test_rdb_export_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

tests_unit_test_script_SOURCES = tests/unit/test_script.c tests/unit/machine_world.h \
	tests/unit/machine_world.c
tests_unit_test_script_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)
EXTRA_DIST += tests/unit/script/scripts.txt

tests_unit_test_script_state_SOURCES = tests/unit/test_script_state.c tests/unit/machine_world.h \
	tests/unit/machine_world.c
tests_unit_test_script_state_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_work
tests_unit_test_work_SOURCES = tests/unit/test_work.c tests/unit/machine_world.h \
	tests/unit/machine_world.c
tests_unit_test_work_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=cache_cursor_next -Wl,--wrap=command_execute
tests_unit_test_work_LDADD = $(MACHINE_LIBS) $(CMOCKA_LIBS)

EXTRA_PROGRAMS += utils/bench/apply_bench
utils_bench_apply_bench_SOURCES = utils/bench/apply_bench.c utils/bench/bench.h
utils_bench_apply_bench_LDADD = $(MACHINE_LIBS)
