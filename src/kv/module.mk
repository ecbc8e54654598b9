EXTRA_DIST += %D%/README.md
noinst_LIBRARIES += libkv.a
libkv_a_CFLAGS = $(AM_CFLAGS) $(ROCKSDB_CFLAGS) $(LZ4_CFLAGS)
libkv_a_SOURCES = \
	%D%/disk.h %D%/disk.c %D%/kv.h %D%/kv.c %D%/kv_backend.h \
	%D%/disk_real.c %D%/kv_rocks_options.h %D%/kv_rocks_options.c \
	%D%/kv_rocks_internal.h %D%/kv_rocks.c %D%/kv_rocks_walk.c %D%/kv_rocks_snapshot.c \
	%D%/kv_rocks_back.h %D%/kv_rocks_back.c %D%/kv_rocks_compactions.c %D%/kv_rocks_levels.c %D%/kv_rocks_ingest.c \
	%D%/kv_rocks_starts.h %D%/kv_rocks_starts.c %D%/wal_fill.h %D%/wal_fill.c \
	%D%/trash.h %D%/trash.c %D%/kv_window.h %D%/kv_window.c %D%/kv_window_set.h %D%/kv_window_set.c %D%/kv_windows.h %D%/kv_windows.c \
	%D%/tree.h %D%/tree.c %D%/kv_mem.h %D%/kv_mem_internal.h %D%/kv_mem.c %D%/kv_mem_disk.c \
	%D%/log_format.h %D%/log_format.c %D%/log_store.h %D%/log_store_internal.h \
	%D%/log_store.c %D%/log_recover.c \
	%D%/state_store.h %D%/state_store.c %D%/place.h %D%/place.c \
	%D%/segment.h %D%/segment.c %D%/backup_set.h %D%/backup_set.c %D%/backup_write.c

KV_TESTS = tests/unit/test_kv tests/unit/test_kv_rocks tests/unit/test_log_store \
	tests/unit/test_state_store tests/unit/test_backup tests/unit/test_kv_damage \
	tests/unit/test_trash tests/unit/test_kv_windows tests/unit/test_log_compress \
	tests/unit/test_kv_levels tests/unit/test_kv_history
KV_TEST_LIBS = libkv.a libbase.a $(ROCKSDB_LIBS) $(CMOCKA_LIBS)
check_PROGRAMS += $(KV_TESTS)

tests_unit_test_log_store_SOURCES = tests/unit/test_log_store.c tests/unit/kv_place.h
tests_unit_test_log_store_LDADD = $(KV_TEST_LIBS)

tests_unit_test_log_compress_SOURCES = tests/unit/test_log_compress.c tests/unit/kv_place.h
tests_unit_test_log_compress_LDADD = $(KV_TEST_LIBS)

tests_unit_test_kv_SOURCES = tests/unit/test_kv.c tests/unit/kv_place.h
tests_unit_test_kv_LDADD = $(KV_TEST_LIBS)

tests_unit_test_state_store_SOURCES = tests/unit/test_state_store.c tests/unit/kv_place.h
tests_unit_test_state_store_LDADD = $(KV_TEST_LIBS)

tests_unit_test_backup_SOURCES = tests/unit/test_backup.c tests/unit/kv_place.h
tests_unit_test_backup_LDADD = $(KV_TEST_LIBS)

tests_unit_test_kv_rocks_SOURCES = tests/unit/test_kv_rocks.c tests/unit/kv_place.h
tests_unit_test_kv_rocks_LDADD = $(KV_TEST_LIBS)

tests_unit_test_kv_levels_SOURCES = tests/unit/test_kv_levels.c tests/unit/kv_place.h
tests_unit_test_kv_levels_LDADD = $(KV_TEST_LIBS)

tests_unit_test_kv_history_SOURCES = tests/unit/test_kv_history.c tests/unit/kv_place.h
tests_unit_test_kv_history_CFLAGS = $(AM_CFLAGS) $(ROCKSDB_CFLAGS)
tests_unit_test_kv_history_LDADD = $(KV_TEST_LIBS)

tests_unit_test_kv_damage_SOURCES = tests/unit/test_kv_damage.c tests/unit/kv_place.h
tests_unit_test_kv_damage_CFLAGS = $(AM_CFLAGS) $(ROCKSDB_CFLAGS)
tests_unit_test_kv_damage_LDADD = $(KV_TEST_LIBS)

tests_unit_test_kv_windows_SOURCES = tests/unit/test_kv_windows.c tests/unit/kv_place.h
tests_unit_test_kv_windows_LDADD = $(KV_TEST_LIBS)

tests_unit_test_trash_SOURCES = tests/unit/test_trash.c tests/unit/kv_place.h
tests_unit_test_trash_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=thread_try_start
tests_unit_test_trash_LDADD = $(KV_TEST_LIBS)

# Not part of "make all" or "make check": make utils/bench/log_bench utils/bench/load
EXTRA_PROGRAMS += utils/bench/log_bench utils/bench/load utils/bench/floor utils/bench/connect
utils_bench_floor_SOURCES = utils/bench/floor.c
utils_bench_floor_LDADD = libbase.a
utils_bench_load_SOURCES = utils/bench/load.c
utils_bench_load_LDADD = libbase.a -lm
EXTRA_PROGRAMS += utils/bench/read_floor
utils_bench_read_floor_SOURCES = utils/bench/read_floor.c
utils_bench_read_floor_LDADD = libbase.a -lpthread
utils_bench_connect_SOURCES = utils/bench/connect.c
utils_bench_connect_CFLAGS = $(AM_CFLAGS) $(OPENSSL_CFLAGS)
utils_bench_connect_LDADD = libbase.a $(OPENSSL_LIBS)
utils_bench_log_bench_SOURCES = utils/bench/log_bench.c
utils_bench_log_bench_LDADD = libkv.a libbase.a $(ROCKSDB_LIBS)

check_PROGRAMS += tests/unit/test_kv_back
tests_unit_test_kv_back_SOURCES = tests/unit/test_kv_back.c tests/unit/kv_place.h
tests_unit_test_kv_back_CFLAGS = $(AM_CFLAGS) $(ROCKSDB_CFLAGS)
tests_unit_test_kv_back_LDADD = $(KV_TEST_LIBS)
