noinst_LIBRARIES += libkeyspace.a
libkeyspace_a_SOURCES = \
	%D%/access.h %D%/access.c %D%/table.h %D%/table.c %D%/key_sort.h %D%/key_sort.c %D%/sorted.h %D%/sorted.c \
	%D%/gaps.h %D%/gaps.c %D%/streaks.h %D%/streaks.c %D%/ranges.h %D%/ranges.c %D%/cache_range.c %D%/cache_reclaim.c %D%/cache_savepoint.c \
	%D%/cache_view.c %D%/view.h %D%/view.c \
	%D%/cache.h %D%/cache_row.h %D%/cache_rows.h %D%/cache.c %D%/cache_cut.c %D%/cache_cursor.c %D%/cache_image.c \
	%D%/cache_loads.c %D%/cache_warm.c %D%/cache_windows.c %D%/cache_sample.c %D%/cut_order.h %D%/cut_order.c \
	%D%/keyspace.h %D%/keyspace_state.h %D%/keyspace.c %D%/walk.c %D%/find.h %D%/find.c %D%/slot.c \
	%D%/meta.h %D%/meta.c %D%/object.h %D%/object_run.h %D%/object.c %D%/object_string.c %D%/object_rows.h %D%/object_map.c %D%/object_join.c %D%/object_random.c \
	%D%/object_packed.c %D%/object_rows.c %D%/object_deadline.c \
	%D%/object_fences.c %D%/object_span.h %D%/object_span.c \
	%D%/verify.h %D%/verify_rows.h %D%/verify.c %D%/verify_object.c %D%/verify_fences.c \
	%D%/read_keys.h %D%/slot_counts.h %D%/slot_counts.c %D%/key_sizes.h %D%/key_sizes.c %D%/front.h %D%/front.c %D%/expire.h %D%/expire.c %D%/evict.h %D%/evict.c %D%/graveyard.h %D%/graveyard.c \
	%D%/grave_survey.h %D%/grave_survey.c

KEYSPACE_TESTS = tests/unit/test_access tests/unit/test_table tests/unit/test_cut_order tests/unit/test_gaps tests/unit/test_cache tests/unit/test_reclaim tests/unit/test_deleted_rows tests/unit/test_keyspace tests/unit/test_object tests/unit/test_fences tests/unit/test_front tests/unit/test_key_sizes tests/unit/test_evict \
	tests/unit/test_graveyard tests/unit/test_join tests/unit/test_key_sort tests/unit/test_streaks tests/fuzz/fuzz_object
check_PROGRAMS += $(KEYSPACE_TESTS)
KEYSPACE_LIBS = libkeyspace.a libkv.a libbase.a $(ROCKSDB_LIBS) $(CMOCKA_LIBS)

tests_unit_test_access_SOURCES = tests/unit/test_access.c tests/unit/test.h
tests_unit_test_access_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_table_SOURCES = tests/unit/test_table.c tests/unit/test.h
tests_unit_test_table_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_key_sort_SOURCES = tests/unit/test_key_sort.c tests/unit/test.h
tests_unit_test_key_sort_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_cut_order_SOURCES = tests/unit/test_cut_order.c tests/unit/test.h
tests_unit_test_cut_order_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_gaps_SOURCES = tests/unit/test_gaps.c tests/unit/test.h
tests_unit_test_gaps_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_cache_SOURCES = tests/unit/test_cache.c tests/unit/test.h
tests_unit_test_cache_LDADD = $(KEYSPACE_LIBS) -lpthread

tests_unit_test_reclaim_SOURCES = tests/unit/test_reclaim.c tests/unit/test.h
tests_unit_test_reclaim_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_deleted_rows_SOURCES = tests/unit/test_deleted_rows.c tests/unit/test.h \
	tests/unit/kv_place.h
tests_unit_test_deleted_rows_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_keyspace_SOURCES = tests/unit/test_keyspace.c tests/unit/test.h \
	tests/unit/keyspace_world.h
tests_unit_test_keyspace_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_object_SOURCES = tests/unit/test_object.c tests/unit/test.h \
	tests/unit/keyspace_world.h
tests_unit_test_object_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_fences_SOURCES = tests/unit/test_fences.c tests/unit/test.h \
	tests/unit/keyspace_world.h
tests_unit_test_fences_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_join_SOURCES = tests/unit/test_join.c
tests_unit_test_join_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_streaks_SOURCES = tests/unit/test_streaks.c
tests_unit_test_streaks_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_evict_SOURCES = tests/unit/test_evict.c tests/unit/test.h \
	tests/unit/keyspace_world.h
tests_unit_test_evict_LDADD = $(KEYSPACE_LIBS)

tests_unit_test_front_SOURCES = tests/unit/test_front.c tests/unit/test.h \
	tests/unit/keyspace_world.h
tests_unit_test_front_LDADD = $(KEYSPACE_LIBS)
tests_unit_test_graveyard_SOURCES = tests/unit/test_graveyard.c tests/unit/test.h \
	tests/unit/keyspace_world.h tests/unit/purge.h
tests_unit_test_graveyard_LDADD = $(KEYSPACE_LIBS)
tests_unit_test_key_sizes_SOURCES = tests/unit/test_key_sizes.c tests/unit/test.h \
	tests/unit/keyspace_world.h
tests_unit_test_key_sizes_LDADD = $(KEYSPACE_LIBS)

tests_fuzz_fuzz_object_SOURCES = tests/fuzz/fuzz_object.c tests/fuzz/fuzz.h tests/fuzz/fuzz.c
tests_fuzz_fuzz_object_LDADD = $(KEYSPACE_LIBS)
EXTRA_DIST += tests/fuzz/corpus/object

EXTRA_PROGRAMS += utils/bench/cache_bench utils/bench/fence_bench
utils_bench_cache_bench_SOURCES = utils/bench/cache_bench.c utils/bench/bench.h
utils_bench_cache_bench_LDADD = $(KEYSPACE_LIBS)
utils_bench_fence_bench_SOURCES = utils/bench/fence_bench.c utils/bench/bench.h
utils_bench_fence_bench_LDADD = $(KEYSPACE_LIBS)
