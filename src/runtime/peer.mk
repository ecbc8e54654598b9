# The peer channel and the threads: apart from libserver.a, so that they are tested without clients.
noinst_LIBRARIES += libpeer.a
libpeer_a_CFLAGS = $(AM_CFLAGS) $(HIREDIS_CFLAGS)
libpeer_a_SOURCES = %D%/peer.h %D%/peer_internal.h %D%/peer.c %D%/peer_handshake.c %D%/peer_tls.c %D%/peer_link.c %D%/peer_rival.c %D%/peer_reply.h %D%/peer_reply.c %D%/peer_hello.h \
	%D%/peer_hello.c %D%/peer_socket.h %D%/peer_socket.c %D%/log_writer.h %D%/log_writer.c \
	%D%/workers.h %D%/workers.c %D%/urgent.h %D%/urgent.c %D%/chaos.h %D%/chaos.c \
	%D%/listen_rest.h %D%/listen_rest.c %D%/loop.h %D%/loop.c %D%/stand_in.h %D%/stand_in.c %D%/lookup.h %D%/lookup.c

check_PROGRAMS += tests/unit/test_peer tests/unit/test_peer_socket tests/unit/test_log_writer tests/unit/test_workers

PEER_WORLD = tests/unit/peer_world.h tests/unit/peer_world.c src/machine/entry.c src/command/secrets.c
tests_unit_test_peer_SOURCES = tests/unit/test_peer.c $(PEER_WORLD)
tests_unit_test_peer_LDADD = libpeer.a libtls.a libnode.a libbase.a $(OPENSSL_LIBS) $(EVENT_LIBS) $(HIREDIS_LIBS) \
	$(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_peer_rival
tests_unit_test_peer_rival_SOURCES = tests/unit/test_peer_rival.c $(PEER_WORLD)
tests_unit_test_peer_rival_LDADD = $(tests_unit_test_peer_LDADD)

tests_unit_test_peer_socket_SOURCES = tests/unit/test_peer_socket.c
tests_unit_test_peer_socket_LDADD = libpeer.a libbase.a $(CMOCKA_LIBS)

tests_unit_test_log_writer_SOURCES = tests/unit/test_log_writer.c
tests_unit_test_log_writer_LDADD = libpeer.a libkv.a libbase.a $(ROCKSDB_LIBS) $(CMOCKA_LIBS)

tests_unit_test_workers_SOURCES = tests/unit/test_workers.c
tests_unit_test_workers_LDADD = libpeer.a libbase.a $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/test_peer_tls
tests_unit_test_peer_tls_SOURCES = tests/unit/test_peer_tls.c $(PEER_WORLD) $(TLS_WORLD)
tests_unit_test_peer_tls_LDADD = libpeer.a libtls.a libnode.a libbase.a $(OPENSSL_LIBS) $(EVENT_LIBS) $(HIREDIS_LIBS) \
	$(CMOCKA_LIBS)
