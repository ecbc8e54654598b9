/* io_threads_internal.h -- what the data loop and the I/O threads share. Only io_threads.c (the
 * pool), io_link.c (the data loop's end of a link) and io_thread.c (the other end) include this.
 *
 *   data loop                                     I/O thread
 *     stream_write -> out, ORDER_WRITE   --+
 *     stream_read took all, BUFFER_AWAY  --+->    writes out; reads when the socket has bytes
 *     tell(owner, IO_INPUT)             <--+--    in is full, or has what there was
 */

#ifndef SERVER_IO_THREADS_INTERNAL_H
#define SERVER_IO_THREADS_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/panic.h"
#include "base/queue.h"
#include "server/io_threads.h"

#define BUFFER_KEPT 1024 /* bytes that an idle link keeps each way */

enum order {
    ORDER_OPEN = 1 << 0,
    ORDER_READ = 1 << 1,  /* the input, which it awaited, is back */
    ORDER_WRITE = 1 << 2, /* the output comes with it */
    ORDER_RETURN = 1 << 3,
    ORDER_CLOSE = 1 << 4,
};

#define NEWS_FAILED (1u << 30) /* writing failed, or the client reset the connection */
#define NEWS_CLOSED (1u << 31) /* the thread has forgotten the link */

/* Where a link's input or output is, as the data loop sees it. It goes back to whom fills it
 * without a word, unless that side has found it missing: a word may cost a wake. */
enum buffer { BUFFER_HERE, BUFFER_AWAY, BUFFER_AWAITED };

struct io_link {
    struct io_thread *thread;

    /* the data loop's */
    struct stream *stream; /* NULL: closed */
    void *owner;
    unsigned orders; /* for the next hand-over */
    bool has_input;  /* in and end are here */
    bool awaits_room, is_leaving, has_hung_up, has_failed;
    bool is_unfinished; /* it was closed with bytes to write */
    bool delays_stop;

    /* of whom has the input */
    struct buf in;
    ssize_t end;   /* behind in: STREAM_ENDED, STREAM_BROKEN; STREAM_AGAIN: no end yet */
    size_t wanted; /* bytes that the last read of the data loop had room for, and did not get */

    struct buf out; /* of whom has the output */

    atomic_uint input, output; /* enum buffer */

    /* the thread's */
    struct stream socket;
    bool writes, is_readable, is_ending, is_closed, lingers;
    uint64_t linger_until_us;
    struct queue_node lingering_node;
};

static inline size_t link_width(size_t wanted)
{
    return MIN(MAX(wanted, LINK_BYTES), LINK_BYTES_MAX);
}

struct note {
    struct io_link *link;
    unsigned what;
};

struct notes {
    struct note *of;
    size_t count, capacity;
};

/* One way between two threads. */
struct channel {
    pthread_mutex_t lock;
    struct notes notes;
    atomic_size_t count; /* of notes: looked at without the lock */
};

struct io_thread {
    struct io_threads *all;
    size_t number; /* from 1 on */
    pthread_t thread;
    int poll_fd, wake_fd;
    atomic_bool sleeps, ends;
    struct channel orders, news;

    /* the data loop's */
    struct notes giving;
    struct io_thread_figures figures;
    uint64_t turns; /* of its connections, as in struct io_work */

    /* its own */
    struct notes telling;
    struct queue lingering; /* closed links whose last replies were not taken yet */
    uint8_t buffer[LINK_BYTES_MAX];
};

struct io_threads {
    struct loop *loop;
    io_tell *tell;
    struct io_thread *threads[IO_THREADS_MAX];
    size_t started;
    size_t asked;               /* of io_threads_set() */
    size_t wanted;              /* that may take connections */
    size_t active;              /* of them: that do */
    uint64_t cpu_us, looked_us; /* of all, at the last look */
    uint64_t looks;             /* so far */
    uint64_t turns;             /* of all connections, also those between two threads */
    uint64_t unfinished;        /* links of all threads */
    uint64_t delaying;          /* io_link_delay_stop() */
    struct notes taken;
    const void *spared;     /* io_threads_spare() */
    struct io_link *kept;   /* its link, if that has come back */
    atomic_size_t wakes_at; /* the data loop sleeps until a thread has so many news; 0: awake */
};

extern thread_local const struct io_thread *io_thread_self; /* NULL: the data loop */

void *io_thread_run(void *context); /* of a struct io_thread */
void io_thread_wake(struct io_thread *t);

static inline void note(struct notes *n, struct io_link *l, unsigned what)
{
    if (n->count == n->capacity) {
        n->capacity = MAX(64, 2 * n->capacity);
        n->of = xrealloc(n->of, n->capacity * sizeof(*n->of));
    }
    n->of[n->count++] = (struct note){l, what};
}

static inline void swap_notes(struct notes *a, struct notes *b)
{
    const struct notes kept = *a;
    *a = *b;
    *b = kept;
}

/* notes is empty afterwards. */
static inline void channel_put(struct channel *ch, struct notes *notes)
{
    pthread_mutex_lock(&ch->lock);
    if (ch->notes.count == 0)
        swap_notes(&ch->notes, notes);
    for (size_t i = 0; i < notes->count; i++)
        note(&ch->notes, notes->of[i].link, notes->of[i].what);
    atomic_store(&ch->count, ch->notes.count);
    pthread_mutex_unlock(&ch->lock);
    notes->count = 0;
}

/* to was empty. */
static inline void channel_take(struct channel *ch, struct notes *to)
{
    if (atomic_load(&ch->count) == 0)
        return;
    pthread_mutex_lock(&ch->lock);
    swap_notes(&ch->notes, to);
    atomic_store(&ch->count, 0);
    pthread_mutex_unlock(&ch->lock);
}

static inline void channel_clear(struct channel *ch)
{
    free(ch->notes.of);
    pthread_mutex_destroy(&ch->lock);
}

#endif
