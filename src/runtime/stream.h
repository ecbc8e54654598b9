/* stream.h -- the bytes of one connection: as they are (stream_tcp.c), or in TLS (stream_tls.c).
 * Nothing blocks. */

#ifndef RUNTIME_STREAM_H
#define RUNTIME_STREAM_H

#include <sys/types.h>
#include "base/bytes.h"

#define STREAM_ENDED 0     /* read: the other end sends nothing more, but may still read */
#define STREAM_AGAIN (-1)  /* nothing now; come again when the socket is ready */
#define STREAM_BROKEN (-2) /* reset or failed: nothing comes, nothing goes */

struct io_link;
struct ssl_st;
struct stream;
struct stream_ops {
    ssize_t (*read)(struct stream *s, void *to, size_t size); /* bytes, or one of these */
    /* What it did not take is offered again, at the same place of the same bytes, perhaps with more
     * behind them. */
    ssize_t (*write)(struct stream *s, const void *from, size_t size);
    void (*close)(struct stream *s);
};

struct stream {
    const struct stream_ops *ops;
    int fd;
    bool has_more;      /* to read at once: the socket, which is empty, will not tell */
    bool is_broken;     /* TLS: no farewell */
    struct ssl_st *tls; /* NULL: as they are */
    struct io_link *link; /* an I/O thread has the socket (io_threads.h); NULL: none */
};

/* fd is nonblocking and belongs to the stream now. */
void stream_tcp_init(struct stream *s, int fd);
/* So is tls (certificates.h), whose handshake is over. */
void stream_tls_init(struct stream *s, int fd, struct ssl_st *tls);

static inline ssize_t stream_read(struct stream *s, void *to, size_t size)
{
    return s->ops->read(s, to, size);
}

static inline ssize_t stream_write(struct stream *s, const void *from, size_t size)
{
    return s->ops->write(s, from, size);
}

static inline void stream_close(struct stream *s)
{
    s->ops->close(s);
}

#endif
