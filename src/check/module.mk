bin_PROGRAMS += avow-check
avow_check_SOURCES = %D%/check.h %D%/main.c %D%/node_dir.c %D%/look.c %D%/verify.c %D%/recover.c %D%/skip.c \
	%D%/speller.h %D%/speller.c %D%/new_dir.h %D%/new_dir.c %D%/salvage.c \
	%D%/restore.c %D%/restore_log.h %D%/restore_log.c %D%/restore_point.h %D%/restore_point.c \
	%D%/restore_source.h %D%/restore_source.c %D%/applier.h %D%/applier.c %D%/verify_backup.c
avow_check_LDADD = libnode.a libmachine.a libcommand.a libkeyspace.a libraft.a libresp.a libkv.a \
	libbase.a $(ROCKSDB_LIBS) $(LUA_LIBS) $(JEMALLOC_LIBS) -lm
EXTRA_DIST += %D%/README.md

check_PROGRAMS += tests/unit/test_restore
tests_unit_test_restore_SOURCES = tests/unit/test_restore.c tests/unit/kv_place.h tests/unit/test.h
tests_unit_test_restore_LDADD = $(NODE_LIBS) $(CMOCKA_LIBS)
