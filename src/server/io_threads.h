/* io_threads.h -- threads that read and write clients' sockets for the data loop (io-threads).
 *
 *   socket --read, decrypt--> link's input  --stream_read()---> conn.c
 *   socket <-encrypt, write-- link's output <--stream_write()-- (data loop)
 *              I/O thread
 *
 * A connection that has moved to a thread is the same connection: its stream has a link in place of
 * the socket, and nothing above it knows the difference. So order, barriers, limits, pub/sub and
 * all else stay with the data loop, which runs every command.
 *
 * Invariants:
 *   1. Input and output of a link belong to one side at a time, each by itself: the side that gave
 *      one away touches it no more until it comes back.
 *   2. What is given travels in batches: one lock for each thread and turn, and a wake only for a
 *      side that sleeps.
 *   3. A link holds LINK_BYTES each way at most. Beyond, the client waits, as behind a full buffer
 *      of the kernel. A link is filled once in a turn, which may be long; so of large requests and
 *      replies it holds up to LINK_BYTES_MAX. That is never more than the connection has reserved
 *      or keeps, where the limits on clients' memory see it.
 *   4. All functions here are for the data loop. */

#ifndef SERVER_IO_THREADS_H
#define SERVER_IO_THREADS_H

#include "base/bytes.h"
#include "base/status.h"
#include "runtime/stream.h"

#define LINK_BYTES ((size_t)64 << 10)
#define LINK_BYTES_MAX ((size_t)1 << 20)
#define IO_THREADS_MAX 127 /* beside the data loop */

struct io_link;
struct io_threads;
struct loop;

enum io_news {
    IO_INPUT = 1 << 0,    /* there is something to read, or the end */
    IO_ROOM = 1 << 1,     /* awaited: more can be written */
    IO_HUNG_UP = 1 << 2,  /* the client sends nothing more; input may be left */
    IO_RETURNED = 1 << 3, /* the stream is the socket's again */
};

/* What was under way when a stream was returned: read and not taken, taken and not written. */
struct io_rest {
    struct bytes in, out;
};

/* rest: with IO_RETURNED alone. */
typedef void io_tell(void *owner, unsigned news, const struct io_rest *rest);

struct io_threads *io_threads_new(struct loop *loop, io_tell *tell);
/* Links that are closed write what they have, if their clients take it at once. */
void io_threads_free(struct io_threads *io);

/* Starts those that are lacking for so many beside the data loop: all, or none. */
enum status io_threads_prepare(struct io_threads *io, size_t count, struct error *e);
/* As many may take connections from now on; 0: none. If they cannot be started, those that are. */
void io_threads_set(struct io_threads *io, size_t count);
size_t io_threads_wanted(const struct io_threads *io);
/* The count for a value of io-threads; for 0, by the processors that this process may use. */
size_t io_threads_by_setting(uint64_t setting);
/* From time to time: as many of them as the load needs take connections; all of them if are_all. A
 * thread that has much to do is seldom asleep, and waking one costs as much as a command. */
void io_threads_adapt(struct io_threads *io, uint64_t now_us, bool are_all);

/* For io NULL, a server without any, the next three do nothing. */
/* IO_RETURNED for this owner waits until another one is named, or NULL. */
void io_threads_spare(struct io_threads *io, const void *owner);
/* Tells the owners what has come. */
void io_threads_take(struct io_threads *io);
/* Hands over what the streams took since the last time. */
void io_threads_give(struct io_threads *io);
/* Before the data loop waits: false = something has come, do not. Afterwards: awake. One that dozes
 * is woken only by news of many clients: it must wake soon by itself. */
bool io_threads_sleep(struct io_threads *io, bool dozes);
void io_threads_awake(struct io_threads *io);

/* What a connection gives its thread to do: its turns, which are halved by each io_threads_adapt().
 * It goes along from thread to thread. Zero at first. */
struct io_work {
    uint64_t turns;
    uint64_t looks; /* of io_threads_adapt(), when they were counted */
};
/* The thread with the least work takes the socket; stream reads and writes through it. */
void io_link_open(struct io_threads *io, struct stream *stream, void *owner, struct io_work *work);
/* Counts a turn of its connection. false: its thread is to have less work, or none; return it. */
bool io_link_may_stay(struct io_link *l, struct io_work *work);
/* The thread is to give it back: IO_RETURNED comes. Until then nothing can be written. */
void io_link_return(struct io_link *l);
/* Where a write found no room: IO_ROOM comes. false: there is room by now. */
bool io_link_await(struct io_link *l);
bool io_link_has_input(const struct io_link *l);  /* perhaps before IO_INPUT has come */
bool io_link_is_writing(const struct io_link *l); /* it has bytes that the socket has not taken */
/* Before it is closed: io_threads_delay_stop() holds until it has written all, or given up. */
void io_link_delay_stop(struct io_link *l);
bool io_threads_delay_stop(const struct io_threads *io);
bool io_link_has_hung_up(const struct io_link *l);
bool io_link_has_failed(const struct io_link *l);
size_t io_link_thread(const struct io_link *l); /* from 1 on */

struct io_thread_figures {
    uint64_t clients, reads, writes;
};
size_t io_threads_count(const struct io_threads *io); /* that were started */
/* Links that were closed with bytes to write, and still have their sockets. */
uint64_t io_threads_lingering(const struct io_threads *io);
void io_thread_figures(const struct io_threads *io, size_t thread, struct io_thread_figures *to);

#endif
