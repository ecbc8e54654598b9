#include "import/tunnel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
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

static int give_secret(char *to, int size, int writes, void *secret)
{
    (void)writes;
    const size_t length = secret == NULL ? 0 : strlen(secret);
    if (length == 0 || length > (size_t)size)
        return -1;
    memcpy(to, secret, length);
    return (int)length;
}

static enum status use_files(SSL_CTX *context, const struct tunnel_options *o, struct error *e)
{
    const char *authorities = o->ca_file != NULL ? o->ca_file : o->ca_directory;
    const int has_authorities =
        authorities == NULL ? SSL_CTX_set_default_verify_paths(context)
                            : SSL_CTX_load_verify_locations(context, o->ca_file, o->ca_directory);
    if (has_authorities != 1)
        return fail(e, STATUS_INVALID, "certificates of authorities %s: %s",
                    authorities == NULL ? "" : authorities, reason());
    if (o->cert_file != NULL && SSL_CTX_use_certificate_chain_file(context, o->cert_file) != 1)
        return fail(e, STATUS_INVALID, "certificate %s: %s", o->cert_file, reason());
    SSL_CTX_set_default_passwd_cb(context, give_secret); /* nobody is asked at a terminal */
    SSL_CTX_set_default_passwd_cb_userdata(context, (void *)o->key_secret);
    if (o->key_file != NULL &&
        SSL_CTX_use_PrivateKey_file(context, o->key_file, SSL_FILETYPE_PEM) != 1)
        return fail(e, STATUS_INVALID, "key %s: %s", o->key_file, reason());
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
    if (SSL_connect(tls) == 1)
        return STATUS_OK;
    const long verdict = SSL_get_verify_result(tls);
    return fail(e, STATUS_IO, "no TLS with %s: %s%s", host,
                verdict == X509_V_OK ? reason() : X509_verify_cert_error_string(verdict),
                verdict == X509_V_OK
                    ? "" : " (see --cacert and --insecure, or the node's tls-ca-cert-file)");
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
