#include "import/tunnel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "import/sidecar.h"

#define BUFFER_SIZE 65536

/* --- passing on ------------------------------------------------------------------------------- */

struct way {
    char data[BUFFER_SIZE];
    size_t begin, end; /* what waits to go on */
    bool has_ended;    /* nothing more comes */
};

static size_t moved_tls(SSL *tls, int done, bool *is_over)
{
    const int why = done > 0 ? SSL_ERROR_NONE : SSL_get_error(tls, done);
    *is_over |= done <= 0 && why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE;
    return done > 0 ? (size_t)done : 0;
}

/* One step for each way; true: something moved. */
static bool pass_on(struct way *up, struct way *down, int local, SSL *tls)
{
    size_t size = 0;
    if (up->begin == up->end && !up->has_ended) {
        up->begin = 0;
        size += up->end = sidecar_moved(read(local, up->data, BUFFER_SIZE), &up->has_ended);
    }
    ERR_clear_error();
    if (up->begin < up->end) {
        const int sent = SSL_write(tls, up->data + up->begin, (int)(up->end - up->begin));
        const size_t done = moved_tls(tls, sent, &down->has_ended);
        up->begin += done;
        size += done;
    }
    ERR_clear_error();
    if (down->begin == down->end && !down->has_ended) {
        down->begin = 0;
        size += down->end = moved_tls(tls, SSL_read(tls, down->data, BUFFER_SIZE),
                                      &down->has_ended);
    }
    if (down->begin < down->end) {
        const size_t done = sidecar_moved(
            send(local, down->data + down->begin, down->end - down->begin, MSG_NOSIGNAL),
            &up->has_ended);
        down->begin += done;
        size += done;
    }
    return size > 0;
}

/* Until either end is gone, and what it said before has gone on. */
static void relay(int local, int remote, void *tls)
{
    static struct way up, down;
    fcntl(local, F_SETFL, O_NONBLOCK);
    fcntl(remote, F_SETFL, O_NONBLOCK);
    for (;;) {
        if (pass_on(&up, &down, local, tls))
            continue;
        if ((up.has_ended && up.begin == up.end) || (down.has_ended && down.begin == down.end))
            break;
        const bool sends = up.begin < up.end, gives = down.begin < down.end;
        struct pollfd both[] = {
            {.fd = local, .events = (short)((sends ? 0 : POLLIN) | (gives ? POLLOUT : 0))},
            {.fd = remote, .events = (short)((gives ? 0 : POLLIN) | (sends ? POLLOUT : 0))},
        };
        if (poll(both, 2, -1) < 0 && errno != EINTR)
            break;
    }
    SSL_shutdown(tls);
}

/* --- the handshake ---------------------------------------------------------------------------- */

static const char *reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_error());
    return text == NULL ? strerror(errno) : text;
}

struct secret {
    const char *text; /* NULL: none */
    bool was_wanted;
};

static int give_secret(char *to, int size, int writes, void *context)
{
    (void)writes;
    struct secret *secret = context;
    const size_t length = secret->text == NULL ? 0 : strlen(secret->text);
    secret->was_wanted = true;
    if (length == 0 || length > (size_t)size)
        return -1;
    memcpy(to, secret->text, length);
    return (int)length;
}

/* OpenSSL has refused the file. For much of what can be wrong it has one word: "unsupported". */
static enum status bad_file(const char *what, const char *path, struct error *e)
{
    const char *why = reason();
    struct stat about;
    if (stat(path, &about) != 0 || access(path, R_OK) != 0)
        return fail(e, STATUS_INVALID, "%s %s: %s", what, path, strerror(errno));
    if (S_ISDIR(about.st_mode))
        return fail(e, STATUS_INVALID, "%s %s: is a directory", what, path);
    if (S_ISREG(about.st_mode) && about.st_size == 0)
        return fail(e, STATUS_INVALID, "%s %s: the file is empty", what, path);
    return fail(e, STATUS_INVALID, "%s %s: none in PEM form that can be used: %s", what, path, why);
}

static enum status use_key(SSL_CTX *context, const struct tunnel_options *o, struct error *e)
{
    struct secret secret = {.text = o->key_secret};
    BIO *file = BIO_new_file(o->key_file, "r");
    EVP_PKEY *key = file == NULL ? NULL : PEM_read_bio_PrivateKey(file, NULL, give_secret, &secret);
    BIO_free(file);
    if (key == NULL && secret.was_wanted)
        return fail(e, STATUS_INVALID, "key %s: it is encrypted, and the passphrase is %s",
                    o->key_file, secret.text == NULL ? "not known" : "wrong");
    if (key == NULL)
        return bad_file("key", o->key_file, e);
    /* One of another algorithm is taken, and the certificate is then never shown. */
    const bool fits = SSL_CTX_use_PrivateKey(context, key) == 1 &&
                      (o->cert_file == NULL || SSL_CTX_check_private_key(context) == 1);
    EVP_PKEY_free(key);
    return fits ? STATUS_OK
                : fail(e, STATUS_INVALID, "key %s: not that of the certificate", o->key_file);
}

static enum status use_files(SSL_CTX *context, const struct tunnel_options *o, struct error *e)
{
    ERR_clear_error();
    if (o->ca_file != NULL && SSL_CTX_load_verify_file(context, o->ca_file) != 1)
        return bad_file("certificates of authorities", o->ca_file, e);
    if (o->ca_directory != NULL && SSL_CTX_load_verify_dir(context, o->ca_directory) != 1)
        return fail(e, STATUS_INVALID, "certificates of authorities %s: %s", o->ca_directory,
                    reason());
    if (o->ca_file == NULL && o->ca_directory == NULL &&
        SSL_CTX_set_default_verify_paths(context) != 1)
        return fail(e, STATUS_INVALID, "the system's authorities: %s", reason());
    if (o->cert_file != NULL && SSL_CTX_use_certificate_chain_file(context, o->cert_file) != 1)
        return bad_file("certificate", o->cert_file, e);
    return o->key_file == NULL ? STATUS_OK : use_key(context, o, e);
}

static int note_request(SSL *tls, void *wants_certificate)
{
    (void)tls;
    *(bool *)wants_certificate = true;
    return 1;
}

static bool is_interrupted(SSL *tls, int done)
{
    return errno == EINTR && SSL_get_error(tls, done) == SSL_ERROR_WANT_READ;
}

/* done: what OpenSSL returned. */
static enum status no_tls(SSL *tls, int done, const char *host, bool wants_certificate,
                          struct error *e)
{
    const long verdict = SSL_get_verify_result(tls);
    if (SSL_get_error(tls, done) == SSL_ERROR_WANT_READ)
        return fail(e, STATUS_IO,
                    "no TLS with %s: no answer in time (it hangs, or the port is not for TLS)",
                    host);
    if (verdict != X509_V_OK && SSL_get_verify_mode(tls) != SSL_VERIFY_NONE)
        return fail(e, STATUS_IO,
                    "no TLS with %s: %s (see --cacert and --insecure, or the node's "
                    "tls-ca-cert-file)", host, X509_verify_cert_error_string(verdict));
    return fail(e, STATUS_IO, "no TLS with %s: %s%s", host, reason(),
                wants_certificate ? " (it asks for a client certificate: see --cert and --key, or "
                                    "the node's tls-cert-file)" : "");
}

/* In TLS 1.3 the client's handshake is over before the server has judged its certificate. Only a
 * reply shows that it was accepted. */
static enum status await_acceptance(SSL *tls, const char *host, struct error *e)
{
    static const char ping[] = "*1\r\n$4\r\nPING\r\n";
    char line[256] = {0}, next = '\0';
    SSL_write(tls, ping, sizeof(ping) - 1); /* if it fails, the alert can still be read */
    for (size_t size = 0; next != '\n';) {
        ERR_clear_error();
        const int done = SSL_read(tls, &next, 1);
        if (done <= 0 && !is_interrupted(tls, done))
            return no_tls(tls, done, host, true, e);
        if (done > 0 && size + 1 < sizeof(line) && next != '\r' && next != '\n')
            line[size++] = next;
    }
    /* A server says these unasked, and closes the connection. */
    if (strncmp(line, "-DENIED", 7) == 0 || strncmp(line, "-ERR max number", 15) == 0)
        return fail(e, STATUS_IO, "%s does not let us in: %s", host, line + 1);
    return STATUS_OK;
}

static enum status shake_hands(SSL *tls, const struct tunnel_options *o, const char *host, int fd,
                               struct error *e)
{
    unsigned char address[16];
    const bool is_ip = inet_pton(AF_INET, host, address) == 1 ||
                       inet_pton(AF_INET6, host, address) == 1;
    if (is_ip && !o->any_name)
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), host);
    ERR_clear_error();
    if (!is_ip)
        SSL_set_tlsext_host_name(tls, host);
    if (!is_ip && !o->is_insecure && !o->any_name)
        SSL_set1_host(tls, host);
    SSL_set_verify(tls, o->is_insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    SSL_set_fd(tls, fd);
    bool wants_certificate = false;
    int done;
    SSL_set_cert_cb(tls, note_request, &wants_certificate);
    do
        done = SSL_connect(tls);
    while (done != 1 && is_interrupted(tls, done));
    SSL_set_cert_cb(tls, NULL, NULL);
    if (done != 1)
        return no_tls(tls, done, host, wants_certificate, e);
    return wants_certificate && SSL_version(tls) >= TLS1_3_VERSION ? await_acceptance(tls, host, e)
                                                                   : STATUS_OK;
}

enum status tunnel_open(const struct tunnel_options *options, const char *host, int fd, int *end,
                        struct error *e)
{
    *end = -1;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *tls = NULL;
    enum status status = context == NULL ? fail(e, STATUS_IO, "OpenSSL: %s", reason())
                                         : use_files(context, options, e);
    if (status == STATUS_OK) {
        SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
        tls = SSL_new(context);
        status = tls == NULL ? fail(e, STATUS_IO, "OpenSSL: %s", reason())
                             : shake_hands(tls, options, host, fd, e);
    }
    if (status == STATUS_OK)
        status = sidecar_start(fd, relay, tls, end, e);
    close(fd);
    SSL_free(tls); /* says nothing on the connection, which is the child's */
    SSL_CTX_free(context);
    return status;
}
