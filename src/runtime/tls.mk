# TLS and the streams of connections: apart from libserver.a, since the peer channel uses them, too.
noinst_LIBRARIES += libtls.a
libtls_a_CFLAGS = $(AM_CFLAGS) $(OPENSSL_CFLAGS)
libtls_a_SOURCES = %D%/stream.h %D%/stream_tcp.c %D%/stream_tls.c %D%/certificates.h %D%/certificates.c %D%/certificate_files.h \
	%D%/certificate_files.c

TLS_WORLD = tests/unit/tls_world.h tests/unit/tls_world.c
check_PROGRAMS += tests/unit/test_tls
tests_unit_test_tls_SOURCES = tests/unit/test_tls.c $(TLS_WORLD)
tests_unit_test_tls_LDADD = libtls.a libbase.a $(OPENSSL_LIBS) $(CMOCKA_LIBS)
