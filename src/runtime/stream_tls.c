/* stream_tls.c -- a connection's bytes in TLS, behind a handshake that is over.
 *
 * OpenSSL reads whole records, and ahead: what it holds the socket does not tell of. So a read goes
 * on until OpenSSL has nothing left or the caller no room, which has_more tells. Its buffer takes
 * one record of the largest size, so behind a large one the socket is asked again: or a large
 * request would take a turn of the loop for each 16 KiB. That is done only with room for a whole
 * record: peers, who do not read ahead, rely on OpenSSL holding nothing after a read. */

#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>
#include "runtime/stream.h"

#define LARGE_RECORD_BYTES 8192 /* to decrypt: several times the work of a read in vain */

/* Of a call that did nothing. Where TLS itself has to write before it can read, or the reverse, the
 * next call does it. */
static ssize_t outcome(struct stream *s, int result)
{
    switch (SSL_get_error(s->tls, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE: return STREAM_AGAIN;
    case SSL_ERROR_ZERO_RETURN: return STREAM_ENDED;
    default: s->is_broken = true; return STREAM_BROKEN;
    }
}

/* SSL_get_error() would take an older error of the thread for one of this call. Clearing walks the
 * whole queue, even an empty one. */
static void forget_errors(void)
{
    if (ERR_peek_error() != 0)
        ERR_clear_error();
}

static ssize_t tls_read(struct stream *s, void *to, size_t size)
{
    size_t done = 0;
    int got = 1;
    forget_errors();
    while (done < size) {
        got = SSL_read(s->tls, (char *)to + done, (int)MIN(size - done, INT_MAX));
        if (got <= 0)
            break;
        done += (size_t)got;
        const bool asks_again =
            got >= LARGE_RECORD_BYTES && size - done >= SSL3_RT_MAX_PLAIN_LENGTH;
        if (!asks_again && !SSL_has_pending(s->tls))
            break;
    }
    const ssize_t why = got > 0 ? 0 : outcome(s, got);
    s->has_more = got > 0 ? SSL_has_pending(s->tls) : done > 0 && why != STREAM_AGAIN;
    return done > 0 ? (ssize_t)done : why;
}

static ssize_t tls_write(struct stream *s, const void *from, size_t size)
{
    size_t done = 0;
    forget_errors();
    while (done < size) { /* a record at a time */
        const int put = SSL_write(s->tls, (const char *)from + done,
                                  (int)MIN(size - done, INT_MAX));
        if (put <= 0) {
            if (outcome(s, put) != STREAM_AGAIN)
                return STREAM_BROKEN;
            return done > 0 ? (ssize_t)done : STREAM_AGAIN;
        }
        done += (size_t)put;
    }
    return (ssize_t)done;
}

static void tls_close(struct stream *s)
{
    if (!s->is_broken)
        SSL_shutdown(s->tls); /* a word only: nobody waits for the answer */
    SSL_free(s->tls);
    close(s->fd);
    s->tls = NULL;
    s->fd = -1;
}

void stream_tls_init(struct stream *s, int fd, struct ssl_st *tls)
{
    static const struct stream_ops ops = {tls_read, tls_write, tls_close};
    *s = (struct stream){.ops = &ops, .fd = fd, .tls = tls, .has_more = SSL_has_pending(tls)};
}
