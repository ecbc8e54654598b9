/* peer_tls.c -- TLS below the peer channel's own handshake, where tls-replication has it.
 *
 *   dialer: TLS first. Who answers it with no TLS is dialed anew in plain text.
 *   listener: takes either; the first byte tells which it is.
 *
 * Nobody can force two nodes that speak TLS into plain text: each says in the peer handshake, which
 * the secret proves, whether it does; and where both do a plain connection ends before any frame.
 * The keys of the TLS connection go into that proof, too: whoever has a certificate of the same
 * authority, as clients may, cannot pass the handshake on between two nodes. */

#include "runtime/peer_internal.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include "base/clock.h"
#include "base/panic.h"
#include "runtime/certificates.h"

#define RECORD_HANDSHAKE 0x16 /* TLS's first bytes */
#define RECORD_ALERT 0x15
#define BINDING_SIZE 32
#define SECOND_US 1000000

enum first { FIRST_NOT_YET, FIRST_TLS, FIRST_PLAIN };

/* What the other end speaks, by its first byte, which stays where it is. */
static enum first first_byte(const struct peer_conn *c)
{
    uint8_t first;
    const ssize_t got = recv(c->stream.fd, &first, 1, MSG_PEEK);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return FIRST_NOT_YET;
    return got == 1 && (first == RECORD_HANDSHAKE || first == RECORD_ALERT) ? FIRST_TLS
                                                                            : FIRST_PLAIN;
}

static const char *failure(const struct peer_conn *c)
{
    const long verdict = SSL_get_verify_result(c->securing);
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    if (verdict != X509_V_OK)
        return X509_verify_cert_error_string(verdict);
    return reason == NULL ? "the other side closed the connection in the TLS handshake" : reason;
}

/* false: not yet, or c has ended. */
static bool go_on(struct peer_conn *c)
{
    ERR_clear_error();
    const int result = SSL_do_handshake(c->securing);
    if (result == 1) {
        stream_tls_init(&c->stream, c->stream.fd, c->securing);
        c->securing = NULL;
        return true;
    }
    switch (SSL_get_error(c->securing, result)) {
    case SSL_ERROR_WANT_READ: return false;
    case SSL_ERROR_WANT_WRITE: event_add(c->writable, NULL); return false;
    default: peer_conn_end(c, true, failure(c)); return false;
    }
}

const char *peer_tls_broken_text(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    return reason == NULL ? "the TLS connection broke" : reason;
}

/* OpenSSL reads as soon as it has said hello, and the answer may be there by then. So it gets the
 * socket to read from only when peer_tls_proceed() has seen the first byte. */
void peer_tls_dial(struct peer_conn *c)
{
    BIO *nothing = BIO_new(BIO_s_mem());
    if (nothing == NULL)
        panic("out of memory for a TLS connection");
    c->securing = certificates_session(c->peers->certificates, TLS_TO_PEERS, c->stream.fd);
    SSL_set0_rbio(c->securing, nothing);
    c->state = CONN_SECURING;
    event_add(c->readable, NULL);
    go_on(c); /* says hello */
}

bool peer_tls_proceed(struct peer_conn *c)
{
    const struct peers *p = c->peers;
    if (c->has_begun)
        return go_on(c);
    const enum first first = first_byte(c);
    if (first == FIRST_NOT_YET)
        return false;
    if (first == FIRST_PLAIN && p->tls == TLS_REPLICATION_REQUIRED) {
        peer_conn_end(c, true, "the node there speaks no TLS, which tls-replication demands here");
        return false;
    }
    if (first == FIRST_PLAIN) {
        link_meets_plain(c);
        return false;
    }
    if (SSL_set_rfd(c->securing, c->stream.fd) != 1)
        panic("out of memory for a TLS connection");
    c->has_begun = true;
    return go_on(c);
}

/* Each costs the consensus half a millisecond or more, and strangers can ask for it. */
static bool may_accept(struct peers *p)
{
    const uint64_t now_us = clock_boot_us();
    if (now_us - p->tls_second_us >= SECOND_US) {
        p->tls_second_us = now_us;
        p->tls_accepted = 0;
    }
    return p->tls_accepted++ < PEER_TLS_PER_SECOND;
}

bool peer_tls_accept(struct peer_conn *c)
{
    struct peers *p = c->peers;
    const enum first first = first_byte(c);
    c->has_begun = first != FIRST_NOT_YET;
    if (first != FIRST_TLS || p->tls == TLS_REPLICATION_NO)
        return first != FIRST_NOT_YET; /* what is said is refused as any nonsense is */
    if (!may_accept(p)) {
        peer_conn_end(c, false, "too many TLS handshakes");
        return false;
    }
    c->securing = certificates_session(p->certificates, TLS_FOR_PEERS, c->stream.fd);
    return go_on(c);
}

const char *peer_tls_objection(const struct peer_conn *c, bool they_speak_tls)
{
    const struct peers *p = c->peers;
    if (c->stream.tls != NULL || p->tls == TLS_REPLICATION_NO)
        return NULL;
    if (p->tls == TLS_REPLICATION_REQUIRED)
        return "tls-replication demands TLS here";
    return they_speak_tls ? "both nodes speak TLS, and this connection does not" : NULL;
}

void peer_tls_bind(struct peer_conn *c)
{
    static const char label[] = "EXPORTER-avow-peer";
    uint8_t binding[BINDING_SIZE];
    if (c->stream.tls == NULL)
        return;
    if (SSL_export_keying_material(c->stream.tls, binding, sizeof(binding), label,
                                   sizeof(label) - 1, NULL, 0, 0) != 1)
        panic("OpenSSL cannot derive a key");
    buf_append(&c->answered, binding, sizeof(binding));
}
