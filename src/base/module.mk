noinst_LIBRARIES += libbase.a
libbase_a_SOURCES = \
	%D%/bytes.h %D%/bytes.c %D%/buf.h %D%/buf.c %D%/arena.h %D%/arena.c %D%/status.h %D%/status.c \
	%D%/panic.h %D%/panic.c %D%/prefetch.h %D%/log.h %D%/log.c %D%/clock.h %D%/clock.c %D%/thread.h %D%/thread.c %D%/crc32c.h %D%/crc32c.c \
	%D%/crc64.h %D%/crc64.c %D%/lzf.h %D%/lzf.c %D%/cgroup.h %D%/cgroup.c %D%/hostname.h %D%/hostname.c \
	%D%/siphash.h %D%/siphash.c %D%/xxh3.h %D%/xxh3.c %D%/prng.h %D%/prng.c %D%/queue.h %D%/heap.h %D%/heap.c \
	%D%/prefix_index.h %D%/prefix_index.c %D%/stack.h %D%/stack.c %D%/standard_streams.h %D%/standard_streams.c \
	%D%/dict.h %D%/dict.c %D%/mailbox.h %D%/mailbox.c %D%/encode.h %D%/real.h %D%/real.c %D%/sha1.h %D%/sha1.c \
	%D%/sha256.h %D%/sha256.c %D%/base64.h %D%/base64.c %D%/histogram.h %D%/histogram.c


BASE_TESTS = tests/unit/test_base tests/unit/test_base_mailbox tests/unit/test_base_log \
	tests/unit/test_base_real
check_PROGRAMS += $(BASE_TESTS)

tests_unit_test_base_SOURCES = tests/unit/test_base.c tests/unit/test.h
tests_unit_test_base_LDADD = libbase.a $(CMOCKA_LIBS)

tests_unit_test_base_mailbox_SOURCES = tests/unit/test_base_mailbox.c
tests_unit_test_base_mailbox_LDADD = libbase.a $(CMOCKA_LIBS)

tests_unit_test_base_log_SOURCES = tests/unit/test_base_log.c
tests_unit_test_base_log_LDADD = libbase.a $(CMOCKA_LIBS)

tests_unit_test_base_real_SOURCES = tests/unit/test_base_real.c
tests_unit_test_base_real_LDADD = libbase.a $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_cgroup
tests_unit_test_cgroup_SOURCES = tests/unit/test_cgroup.c tests/unit/kv_place.h tests/unit/test.h
tests_unit_test_cgroup_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=sched_getaffinity
tests_unit_test_cgroup_LDADD = libkv.a libbase.a $(ROCKSDB_LIBS) $(CMOCKA_LIBS)
