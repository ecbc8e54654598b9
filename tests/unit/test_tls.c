/* test_tls.c -- certificate files that will not do, and the stream of bytes in TLS. */

#define _GNU_SOURCE /* fgets_unlocked */
#include "test.h"

#include <fcntl.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/stream.h"
#include "tls_world.h"

#define LARGE 3000000

/* --- files ------------------------------------------------------------------------------------ */

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

/* Refused, in a text that has all of these. */
static void assert_refused(const struct tls_options *options, const char *setting,
                           const char *file, const char *why)
{
    struct error e = {0};
    assert_int_equal(certificates_check(options, &e), STATUS_INVALID);
    if (!strstr(e.text, setting) || !strstr(e.text, file) || !strstr(e.text, why))
        fail_msg("'%s' lacks %s, %s or %s", e.text, setting, file, why);
}

static void files_that_will_not_do_are_named_with_the_reason(void **state)
{
    struct tls_world *w = *state;
    struct error e;
    struct tls_options o = w->options;
    assert_int_equal(certificates_check(&o, &e), STATUS_OK);

    const char *bad = tls_world_path(w, "bad.pem");
    o.cert_file = bad;
    assert_refused(&o, "tls-cert-file", bad, "No such file");
    write_file(bad, "");
    assert_refused(&o, "tls-cert-file", bad, "empty");
    write_file(bad, "nonsense\n");
    assert_refused(&o, "tls-cert-file", bad, "not a certificate");
    o.cert_file = w->dir;
    assert_refused(&o, "tls-cert-file", w->dir, "directory");
    o.cert_file = "";
    assert_refused(&o, "tls-cert-file", "", "not set");

    o = w->options;
    o.key_file = tls_world_path(w, "client.key");
    assert_refused(&o, "tls-key-file", o.key_file, "not the key of the certificate");
    o.key_file = bad;
    assert_refused(&o, "tls-key-file", bad, "not a private key");

    o = w->options;
    o.ca_file = bad;
    assert_refused(&o, "tls-ca-cert-file", bad, "not certificates");
    o.ca_file = "";
    assert_refused(&o, "tls-ca-cert-file", "", "tls-auth-clients no");
    o.ca_dir = w->dir;
    assert_refused(&o, "tls-ca-cert-dir", w->dir, "openssl rehash");
    o.auth_clients = TLS_AUTH_NO;
    o.ca_dir = "";
    assert_int_equal(certificates_check(&o, &e), STATUS_OK);
}

static int lines_until_error; /* 0: none comes */

/* OpenSSL's fgets(). From one line on it reads a directory, which fails. */
char *failing_fgets(char *to, int size, FILE *f) __asm__("fgets");
char *failing_fgets(char *to, int size, FILE *f)
{
    if (lines_until_error > 0 && --lines_until_error == 0) {
        const int directory = open("/", O_RDONLY | O_CLOEXEC);
        __fpurge(f);
        assert_int_equal(dup2(directory, fileno(f)), fileno(f));
        close(directory);
    }
    return fgets_unlocked(to, size, f);
}

static void a_read_that_fails_is_not_the_end_of_a_file(void **state)
{
    const struct tls_world *w = *state;
    struct error e;
    int line = 0;
    while (lines_until_error == 0) {
        lines_until_error = ++line;
        const enum status status = certificates_check(&w->options, &e);
        assert_int_equal(status, lines_until_error == 0 ? STATUS_INVALID : STATUS_OK);
        assert_true(status == STATUS_OK || strstr(e.text, "cannot be read to its end") != NULL);
    }
    lines_until_error = 0;
    assert_true(line > 10);
}

static void certificates_out_of_their_time_are_refused(void **state)
{
    struct tls_world *w = *state;
    struct tls_options o = w->options;
    o.cert_file = tls_world_path(w, "old.crt");
    o.key_file = tls_world_path(w, "old.key");
    tls_world_make(w, "old", "ca", -9, -1);
    assert_refused(&o, "tls-cert-file", o.cert_file, "expired on");
    tls_world_make(w, "old", "ca", 1, 9);
    assert_refused(&o, "tls-cert-file", o.cert_file, "not valid before");
    tls_world_make(w, "old", "old", -9, -1);
    o = w->options;
    o.ca_file = tls_world_path(w, "old.crt");
    assert_refused(&o, "tls-ca-cert-file", o.ca_file, "expired on");
}

static void protocols_and_ciphers_are_checked(void **state)
{
    const struct tls_world *w = *state;
    struct tls_options o = w->options;
    struct error e;
    o.protocols = "tlsv1.2  TLSv1.3";
    assert_int_equal(certificates_check(&o, &e), STATUS_OK);
    o.protocols = "TLSv1.2 SSLv3";
    assert_refused(&o, "tls-protocols", "SSLv3", "none of");
    o = w->options;
    o.ciphers = "nonsense";
    assert_refused(&o, "tls-ciphers", "nonsense", "");
    o = w->options;
    o.suites = "nonsense";
    assert_refused(&o, "tls-ciphersuites", "nonsense", "");
}

/* --- streams ---------------------------------------------------------------------------------- */

struct pair {
    struct certificates *server, *client;
    struct stream accepted, dialed;
};

static void unblock(int fd)
{
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
}

/* name's certificate at the client; false: the server refuses it. */
static bool connect_pair(struct tls_world *w, const char *cert, const char *key, struct pair *p)
{
    struct tls_options o = w->options;
    struct error e;
    int fd[2];
    struct certificate_set *set;
    p->server = certificates_new();
    p->client = certificates_new();
    assert_int_equal(certificates_read(&o, &set, &e), STATUS_OK);
    certificates_use(p->server, set);
    o.cert_file = tls_world_path(w, cert);
    o.key_file = tls_world_path(w, key);
    assert_int_equal(certificates_read(&o, &set, &e), STATUS_OK);
    certificates_use(p->client, set);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fd), 0);
    unblock(fd[0]);
    unblock(fd[1]);
    SSL *accepts = certificates_session(p->server, TLS_FOR_CLIENTS, fd[0]);
    SSL *dials = certificates_session(p->client, TLS_TO_PEERS, fd[1]);
    int accepted = 0;
    for (int i = 0; i < 10 && accepted != 1; i++) {
        SSL_do_handshake(dials);
        accepted = SSL_do_handshake(accepts);
    }
    stream_tls_init(&p->accepted, fd[0], accepts);
    stream_tls_init(&p->dialed, fd[1], dials);
    p->accepted.is_broken = accepted != 1;
    return accepted == 1;
}

static void close_pair(struct pair *p)
{
    stream_close(&p->dialed);
    stream_close(&p->accepted);
    certificates_free(p->client);
    certificates_free(p->server);
}

static void a_client_needs_a_certificate_of_the_authority(void **state)
{
    struct pair p;
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    close_pair(&p);
    assert_false(connect_pair(*state, "other.crt", "other.key", &p));
    close_pair(&p);
}

/* A user "client" must not be somebody whose name only begins so. */
static void a_name_is_not_cut_at_a_zero(void **state)
{
    struct tls_world *w = *state;
    struct pair p;
    struct buf name = {0};
    assert_true(connect_pair(w, "client.crt", "client.key", &p));
    assert_true(certificate_name(p.accepted.tls, CERTIFICATE_COMMON_NAME, 0, &name));
    assert_true(bytes_equal(buf_bytes(&name), BYTES("client")));
    assert_false(certificate_name(p.accepted.tls, CERTIFICATE_COMMON_NAME, 1, &name));
    assert_false(certificate_name(p.accepted.tls, CERTIFICATE_URI, 0, &name));
    close_pair(&p);
    tls_world_make(w, "client|root", "ca", -1, 10);
    assert_true(connect_pair(w, "client|root.crt", "client|root.key", &p));
    assert_true(certificate_name(p.accepted.tls, CERTIFICATE_COMMON_NAME, 0, &name));
    assert_true(bytes_equal(buf_bytes(&name), bytes_of("client\0root", 11)));
    close_pair(&p);
    buf_clear(&name);
}

/* The socket tells of a record once; what the reader had no room for is told by has_more. */
static void a_record_may_be_read_in_pieces(void **state)
{
    struct pair p;
    char got[8];
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), STREAM_AGAIN);
    assert_false(p.accepted.has_more);
    assert_int_equal(stream_write(&p.dialed, "0123456789", 10), 10);
    assert_int_equal(stream_read(&p.accepted, got, 8), 8);
    assert_memory_equal(got, "01234567", 8);
    assert_true(p.accepted.has_more);
    assert_int_equal(stream_read(&p.accepted, got, 8), 2);
    assert_memory_equal(got, "89", 2);
    assert_false(p.accepted.has_more);
    close_pair(&p);
}

static void one_read_takes_all_large_records_that_have_come(void **state)
{
    static char bytes[6 * SSL3_RT_MAX_PLAIN_LENGTH], got[2 * sizeof(bytes)];
    struct pair p;
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    for (size_t at = 0; at < sizeof(bytes); at++)
        bytes[at] = (char)(at % 251);
    SSL_set_read_ahead(p.accepted.tls, 0); /* as where its buffer ends with a record */
    assert_int_equal(stream_write(&p.dialed, bytes, sizeof(bytes)), sizeof(bytes));
    assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), sizeof(bytes));
    assert_memory_equal(got, bytes, sizeof(bytes));
    assert_false(p.accepted.has_more);
    assert_int_equal(stream_write(&p.dialed, bytes, sizeof(bytes)), sizeof(bytes));
    assert_int_equal(stream_read(&p.accepted, got, sizeof(bytes) / 2 + 1), sizeof(bytes) / 2);
    assert_false(p.accepted.has_more); /* no record is begun that may not fit */
    close_pair(&p);
}

/* A record that arrives byte by byte is nothing until it is whole. */
static void a_record_may_arrive_in_pieces(void **state)
{
    struct pair p;
    int relay[2];
    char record[256], got[32];
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, relay), 0);
    unblock(relay[0]);
    unblock(relay[1]);
    while (stream_read(&p.dialed, got, sizeof(got)) != STREAM_AGAIN) /* the session's ticket */
        ;
    SSL_set_fd(p.dialed.tls, relay[0]);
    assert_int_equal(stream_write(&p.dialed, "whole", 5), 5);
    const ssize_t size = read(relay[1], record, sizeof(record));
    assert_true(size > 5);
    for (ssize_t i = 0; i < size; i++) {
        assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), STREAM_AGAIN);
        assert_int_equal(write(p.dialed.fd, record + i, 1), 1);
    }
    assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), 5);
    assert_memory_equal(got, "whole", 5);
    close(relay[0]);
    close(relay[1]);
    close_pair(&p);
}

/* More than the socket takes: what is left is offered again, with more behind it. */
static void what_does_not_fit_goes_on_where_it_stopped(void **state)
{
    static char sent[LARGE], got[LARGE];
    struct pair p;
    size_t out = 0, in = 0, offered = LARGE / 2;
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    for (size_t i = 0; i < LARGE; i++)
        sent[i] = (char)(i % 251);
    while (in < LARGE) {
        const ssize_t put =
            out < offered ? stream_write(&p.accepted, sent + out, offered - out) : 0;
        assert_true(put >= 0 || put == STREAM_AGAIN);
        out += (size_t)MAX(put, 0);
        offered = LARGE;
        const ssize_t read = stream_read(&p.dialed, got + in, LARGE - in);
        assert_true(read > 0 || read == STREAM_AGAIN);
        in += (size_t)MAX(read, 0);
    }
    assert_memory_equal(sent, got, LARGE);
    close_pair(&p);
}

static void bytes_that_are_not_tls_end_the_stream(void **state)
{
    struct pair p;
    char got[32];
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    assert_int_equal(write(p.dialed.fd, "*1\r\n$4\r\nPING\r\n", 14), 14);
    assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), STREAM_BROKEN);
    close_pair(&p);
}

/* Who has said farewell may still read: as over TCP, where a half is closed. */
static void a_farewell_is_the_end_of_what_comes_only(void **state)
{
    struct pair p;
    char got[32];
    assert_true(connect_pair(*state, "client.crt", "client.key", &p));
    assert_int_equal(stream_write(&p.dialed, "last", 4), 4);
    SSL_shutdown(p.dialed.tls);
    assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), 4);
    assert_true(p.accepted.has_more);
    assert_int_equal(stream_read(&p.accepted, got, sizeof(got)), STREAM_ENDED);
    assert_int_equal(stream_write(&p.accepted, "reply", 5), 5);
    assert_int_equal(stream_read(&p.dialed, got, sizeof(got)), 5);
    close_pair(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_that_will_not_do_are_named_with_the_reason),
        cmocka_unit_test(a_read_that_fails_is_not_the_end_of_a_file),
        cmocka_unit_test(certificates_out_of_their_time_are_refused),
        cmocka_unit_test(protocols_and_ciphers_are_checked),
        cmocka_unit_test(a_client_needs_a_certificate_of_the_authority),
        cmocka_unit_test(a_name_is_not_cut_at_a_zero),
        cmocka_unit_test(a_record_may_be_read_in_pieces),
        cmocka_unit_test(one_read_takes_all_large_records_that_have_come),
        cmocka_unit_test(a_record_may_arrive_in_pieces),
        cmocka_unit_test(what_does_not_fit_goes_on_where_it_stopped),
        cmocka_unit_test(bytes_that_are_not_tls_end_the_stream),
        cmocka_unit_test(a_farewell_is_the_end_of_what_comes_only),
    };
    return cmocka_run_group_tests(tests, tls_world_set_up, tls_world_tear_down);
}
