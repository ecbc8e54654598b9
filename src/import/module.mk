# What avow-import and a node that follows a server share.
noinst_LIBRARIES += libimport.a
libimport_a_CFLAGS = $(AM_CFLAGS) $(HIREDIS_CFLAGS)
libimport_a_SOURCES = %D%/address.c %D%/address.h %D%/commands.c %D%/commands.h %D%/follower.c \
	%D%/follower.h %D%/input.c %D%/input.h %D%/mover.c %D%/mover.h %D%/parent.c %D%/parent.h %D%/psync.c %D%/psync.h %D%/rdb_file.c %D%/rdb_file.h \
	%D%/delivery.c %D%/delivery.h %D%/sidecar.c %D%/sidecar.h %D%/spool.c %D%/spool.h %D%/tunnel.c %D%/tunnel.h \
	%D%/rdb_forms.c %D%/rdb_forms.h %D%/rdb_groups.c %D%/rdb_groups.h %D%/rdb_pieces.c %D%/rdb_pieces.h \
	%D%/rdb_templates.c %D%/rdb_templates.h

bin_PROGRAMS += avow-import
avow_import_SOURCES = %D%/main.c %D%/batcher.c %D%/batcher.h %D%/digest.c %D%/digest.h %D%/file_list.c %D%/file_list.h %D%/progress.c %D%/progress.h \
	%D%/sender.c %D%/server_info.c %D%/server_info.h %D%/source.h %D%/source_cluster.c \
	%D%/source_files.c %D%/source_server.c %D%/target.c %D%/target.h \
	%D%/compare.c %D%/compare.h %D%/large.c %D%/large.h %D%/link.c %D%/link.h %D%/patience.c %D%/patience.h \
	%D%/tally.c %D%/tally.h %D%/users.c %D%/users.h
avow_import_CFLAGS = $(AM_CFLAGS) $(HIREDIS_CFLAGS)
avow_import_LDADD = libimport.a libcommand.a libkeyspace.a libresp.a libkv.a libbase.a \
	$(HIREDIS_LIBS) $(ROCKSDB_LIBS) $(OPENSSL_LIBS) $(JEMALLOC_LIBS) -lm
EXTRA_DIST += %D%/README.md

check_PROGRAMS += tests/unit/test_spool
tests_unit_test_spool_SOURCES = tests/unit/test_spool.c
tests_unit_test_spool_LDADD = libimport.a libbase.a $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_silence
tests_unit_test_silence_SOURCES = tests/unit/test_silence.c
tests_unit_test_silence_CFLAGS = $(AM_CFLAGS) $(HIREDIS_CFLAGS)
tests_unit_test_silence_LDADD = libimport.a $(MACHINE_LIBS) $(HIREDIS_LIBS) $(OPENSSL_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_pieces
tests_unit_test_pieces_SOURCES = tests/unit/test_pieces.c tests/unit/machine_world.c
tests_unit_test_pieces_LDADD = libimport.a $(MACHINE_LIBS) $(CMOCKA_LIBS)
