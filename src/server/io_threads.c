/* io_threads.c -- see io_threads.h.
 *
 *   data loop                                     I/O thread
 *     stream_write -> out, ORDER_WRITE   --+
 *     stream_read took all, BUFFER_AWAY  --+->    writes out; reads when the socket has bytes
 *     tell(owner, IO_INPUT)             <--+--    in is full, or has what there was
 */

#include "server/io_threads.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/queue.h"
#include "base/thread.h"
#include "runtime/loop.h"
#include "runtime/urgent.h"

#define EVENTS_MAX 128
#define NEWS_GATHERED 32   /* of one thread: worth waking a data loop that dozes */
#define BUFFER_KEPT 1024   /* bytes that an idle link keeps each way */
#define LINGER_US 10000000 /* a client that takes none of its last replies for so long has gone */
#define LINGER_LOOK_MS 100
#define CLIENTS_UNEVEN 2 /* that a thread may have more than its share */
#define SHARE_MAX 75 /* percent of a processor: with more to do for each, one more thread helps */
#define SHARE_MIN 50 /* with less for each of one less, that one can go */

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
    ssize_t end; /* behind in: STREAM_ENDED, STREAM_BROKEN; STREAM_AGAIN: no end yet */

    struct buf out; /* of whom has the output */

    atomic_uint input, output; /* enum buffer */

    /* the thread's */
    struct stream socket;
    bool writes, is_readable, is_ending, is_closed, lingers;
    uint64_t linger_until_us;
    struct queue_node lingering_node;
};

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
    uint64_t clients;           /* of all threads */
    uint64_t unfinished;        /* of them */
    uint64_t delaying;          /* io_link_delay_stop() */
    struct notes taken;
    const void *spared;     /* io_threads_spare() */
    struct io_link *kept;   /* its link, if that has come back */
    atomic_size_t wakes_at; /* the data loop sleeps until a thread has so many news; 0: awake */
};

static _Thread_local const struct io_thread *self; /* NULL: the data loop */

/* --- notes ------------------------------------------------------------------------------------ */

static void note(struct notes *n, struct io_link *l, unsigned what)
{
    if (n->count == n->capacity) {
        n->capacity = MAX(64, 2 * n->capacity);
        n->of = xrealloc(n->of, n->capacity * sizeof(*n->of));
    }
    n->of[n->count++] = (struct note){l, what};
}

static void swap_notes(struct notes *a, struct notes *b)
{
    const struct notes kept = *a;
    *a = *b;
    *b = kept;
}

/* notes is empty afterwards. */
static void channel_put(struct channel *ch, struct notes *notes)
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
static void channel_take(struct channel *ch, struct notes *to)
{
    if (atomic_load(&ch->count) == 0)
        return;
    pthread_mutex_lock(&ch->lock);
    swap_notes(&ch->notes, to);
    atomic_store(&ch->count, 0);
    pthread_mutex_unlock(&ch->lock);
}

static void channel_clear(struct channel *ch)
{
    free(ch->notes.of);
    pthread_mutex_destroy(&ch->lock);
}

/* --- the thread ------------------------------------------------------------------------------- */

static void end_output(struct io_thread *t, struct io_link *l)
{
    l->writes = false;
    if (l->out.capacity > BUFFER_KEPT)
        buf_clear(&l->out);
    buf_reset(&l->out);
    if (atomic_exchange(&l->output, BUFFER_HERE) == BUFFER_AWAITED)
        note(&t->telling, l, IO_ROOM);
}

static void write_output(struct io_thread *t, struct io_link *l)
{
    const ssize_t sent = stream_write(&l->socket, buf_data(&l->out), l->out.size);
    if (sent == STREAM_BROKEN) {
        note(&t->telling, l, NEWS_FAILED);
        l->is_readable = l->is_ending = true; /* reading tells why */
        end_output(t, l);
        return;
    }
    if (sent <= 0)
        return;
    buf_consume(&l->out, (size_t)sent);
    l->linger_until_us = 0;
    if (l->out.size == 0)
        end_output(t, l);
}

/* false: the data loop has it, and will order a read when it gives it back. */
static bool claim_input(struct io_link *l)
{
    unsigned seen = BUFFER_HERE;
    return !atomic_compare_exchange_strong(&l->input, &seen, BUFFER_AWAITED) && seen == BUFFER_AWAY;
}

/* The kernel tells of new bytes, not of those that were left: a socket is empty when a read got
 * less than it asked for. In TLS, where a read is one of records, only when it got nothing; so it
 * is with the end, which may have come together with bytes. */
static void read_input(struct io_thread *t, struct io_link *l)
{
    const ssize_t got = stream_read(&l->socket, t->buffer, sizeof(t->buffer));
    if (got == STREAM_AGAIN) {
        l->is_readable = false;
        return;
    }
    l->end = got > 0 ? STREAM_AGAIN : got;
    if (got > 0)
        buf_append(&l->in, t->buffer, (size_t)got);
    l->is_readable = l->is_ending || l->socket.tls != NULL || (size_t)got == sizeof(t->buffer);
    atomic_store(&l->input, l->is_readable ? BUFFER_AWAITED : BUFFER_HERE);
    note(&t->telling, l, got > 0 && !l->is_ending ? IO_INPUT : IO_INPUT | IO_HUNG_UP);
}

/* Closing would not do: a child process has the socket too, until its exec. */
static void unwatch(struct io_thread *t, struct io_link *l)
{
    epoll_ctl(t->poll_fd, EPOLL_CTL_DEL, l->socket.fd, NULL); /* fails if it was never watched */
}

static void forget(struct io_thread *t, struct io_link *l)
{
    unwatch(t, l);
    if (l->lingers)
        queue_remove(&l->lingering_node);
    stream_close(&l->socket);
    buf_clear(&l->in);
    buf_clear(&l->out);
    note(&t->telling, l, NEWS_CLOSED);
}

/* Its connection has ended: what it was answered still goes, as out of the kernel's buffer. */
static void linger(struct io_thread *t, struct io_link *l)
{
    const uint64_t now_us = clock_boot_us();
    if (l->writes && l->linger_until_us != 0 && now_us >= l->linger_until_us)
        write_output(t, l); /* the kernel tells of room only when there is much of it */
    if (!l->writes || atomic_load(&t->ends) ||
        (l->linger_until_us != 0 && now_us >= l->linger_until_us)) {
        forget(t, l);
        return;
    }
    if (l->linger_until_us == 0)
        l->linger_until_us = now_us + LINGER_US;
    if (!l->lingers)
        queue_push_back(&t->lingering, &l->lingering_node);
    l->lingers = true;
}

/* Does what can be done now. */
static void serve(struct io_thread *t, struct io_link *l)
{
    CHECK(l->thread == self);
    if (l->writes)
        write_output(t, l);
    if (l->is_readable && !l->is_closed && claim_input(l))
        read_input(t, l);
}

static void watch(struct io_thread *t, struct io_link *l)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = l};
    if (epoll_ctl(t->poll_fd, EPOLL_CTL_ADD, l->socket.fd, &event) != 0) {
        shutdown(l->socket.fd, SHUT_RDWR); /* so that reading finds an end without an event */
        l->is_ending = true;
        note(&t->telling, l, NEWS_FAILED);
    }
    l->is_readable = true;
}

static void obey(struct io_thread *t, struct io_link *l, unsigned orders)
{
    if (orders & ORDER_OPEN)
        watch(t, l);
    if (orders & ORDER_WRITE)
        l->writes = true;
    if (orders & ORDER_CLOSE)
        l->is_closed = true;
    serve(t, l);
    if (orders & ORDER_CLOSE) {
        linger(t, l);
    } else if (orders & ORDER_RETURN) {
        unwatch(t, l);
        note(&t->telling, l, IO_RETURNED);
    }
}

static void on_event(struct io_thread *t, struct io_link *l, uint32_t events)
{
    if (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))
        l->is_ending = true;
    if (l->is_ending || (events & EPOLLIN))
        l->is_readable = true;
    if (l->is_ending && !l->is_closed && !claim_input(l))
        note(&t->telling, l, events & EPOLLERR ? IO_HUNG_UP | NEWS_FAILED : IO_HUNG_UP);
    serve(t, l);
    if (l->lingers)
        linger(t, l);
}

static void look_at_lingering(struct io_thread *t)
{
    struct queue_node *node = queue_first(&t->lingering), *next;
    for (; node != NULL; node = next) {
        next = queue_next(&t->lingering, node);
        linger(t, container_of(node, struct io_link, lingering_node));
    }
}

static void tell_data_loop(struct io_thread *t)
{
    if (t->telling.count == 0)
        return;
    channel_put(&t->news, &t->telling);
    const size_t wakes_at = atomic_load(&t->all->wakes_at);
    if (wakes_at > 0 && atomic_load(&t->news.count) >= wakes_at &&
        atomic_exchange(&t->all->wakes_at, 0) > 0)
        loop_wake(t->all->loop);
}

static int wait(struct io_thread *t, struct epoll_event *events)
{
    int wait_ms = queue_is_empty(&t->lingering) ? -1 : LINGER_LOOK_MS;
    atomic_store(&t->sleeps, true);
    if (atomic_load(&t->orders.count) > 0 || atomic_load(&t->ends))
        wait_ms = 0;
    const int count = epoll_wait(t->poll_fd, events, EVENTS_MAX, wait_ms);
    atomic_store(&t->sleeps, false);
    if (count < 0 && errno != EINTR)
        panic("epoll_wait: %s", strerror(errno));
    return MAX(count, 0);
}

static void *run(void *context)
{
    struct io_thread *t = context;
    struct notes orders = {0};
    struct epoll_event events[EVENTS_MAX];
    self = t;
    patient_thread(0); /* on busy processors it finds several requests, not one at each wake */
    for (bool ends = false; !ends;) {
        ends = atomic_load(&t->ends); /* all orders were given before */
        channel_take(&t->orders, &orders);
        for (size_t i = 0; i < orders.count; i++)
            obey(t, orders.of[i].link, orders.of[i].what);
        orders.count = 0;
        tell_data_loop(t);
        const int count = wait(t, events);
        for (int i = 0; i < count; i++)
            if (events[i].data.ptr != NULL)
                on_event(t, events[i].data.ptr, events[i].events);
        if (!queue_is_empty(&t->lingering))
            look_at_lingering(t);
        tell_data_loop(t);
    }
    free(orders.of);
    return NULL;
}

/* --- the data loop: threads ------------------------------------------------------------------- */

static void free_thread(struct io_thread *t)
{
    CHECK(t->figures.clients == 0);
    channel_clear(&t->orders);
    channel_clear(&t->news);
    free(t->giving.of);
    free(t->telling.of);
    if (t->poll_fd >= 0)
        close(t->poll_fd);
    if (t->wake_fd >= 0)
        close(t->wake_fd);
    free(t);
}

/* One more: 0, or an errno. */
static int start(struct io_threads *io)
{
    struct io_thread *t = xcalloc(1, sizeof(*t));
    char name[16];
    t->all = io;
    t->number = io->started + 1;
    pthread_mutex_init(&t->orders.lock, NULL);
    pthread_mutex_init(&t->news.lock, NULL);
    queue_init(&t->lingering);
    snprintf(name, sizeof(name), "io_thd_%hu", (unsigned short)t->number);
    t->poll_fd = epoll_create1(EPOLL_CLOEXEC);
    t->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    const bool can_wait = t->poll_fd >= 0 && t->wake_fd >= 0 &&
                          epoll_ctl(t->poll_fd, EPOLL_CTL_ADD, t->wake_fd, &event) == 0;
    const int outcome = can_wait ? thread_try_start(&t->thread, name, run, t) : errno;
    if (outcome == 0)
        io->threads[io->started++] = t;
    else
        free_thread(t);
    return outcome;
}

static void wake(struct io_thread *t)
{
    const uint64_t one = 1;
    if (write(t->wake_fd, &one, sizeof(one)) < 0)
        return; /* the counter is full: it is awake */
}

static void end_from(struct io_threads *io, size_t first)
{
    for (size_t i = first; i < io->started; i++) {
        atomic_store(&io->threads[i]->ends, true);
        wake(io->threads[i]);
    }
    for (size_t i = first; i < io->started; i++)
        pthread_join(io->threads[i]->thread, NULL);
}

struct io_threads *io_threads_new(struct loop *loop, io_tell *tell)
{
    struct io_threads *io = xcalloc(1, sizeof(*io));
    io->loop = loop;
    io->tell = tell;
    return io;
}

/* Not as many as it can get: child processes and look-ups of names would find no room. */
enum status io_threads_prepare(struct io_threads *io, size_t count, struct error *e)
{
    CHECK(count <= IO_THREADS_MAX);
    const size_t before = io->started;
    int outcome = 0;
    while (outcome == 0 && io->started < count)
        outcome = start(io);
    if (outcome == 0)
        return STATUS_OK;
    end_from(io, before);
    while (io->started > before)
        free_thread(io->threads[--io->started]);
    return fail(e, STATUS_IO, "cannot start %zu more threads: %s", count - before,
                strerror(outcome));
}

void io_threads_set(struct io_threads *io, size_t count)
{
    struct error e;
    if (count != io->asked && io_threads_prepare(io, count, &e) != STATUS_OK)
        log_warn("server", "there are fewer I/O threads than io-threads says", "error=\"%s\"",
                 e.text);
    io->asked = count;
    io->wanted = MIN(count, io->started);
    io->active = MIN(MAX(io->active, 1), io->wanted);
}

size_t io_threads_wanted(const struct io_threads *io)
{
    return io->wanted;
}

/* The data loop, the log writer, the state's workers and the clients' other programs need
 * processors, too; and reading and writing take some three times what a command does. */
size_t io_threads_by_setting(uint64_t setting)
{
    if (setting != 0)
        return (size_t)setting - 1;
    const size_t count = thread_processors();
    return count < 4 ? 0 : MIN(count / 2 - 1, 4);
}

void io_threads_adapt(struct io_threads *io, uint64_t now_us, bool are_all)
{
    uint64_t all_us = 0;
    for (size_t i = 0; i < io->started; i++)
        all_us += thread_cpu_us(io->threads[i]->thread);
    const uint64_t since_us = MAX(now_us - io->looked_us, 1);
    const uint64_t percent = (all_us - MIN(all_us, io->cpu_us)) * 100 / since_us;
    io->cpu_us = all_us;
    io->looked_us = now_us;
    if (are_all)
        io->active = io->wanted;
    else if (percent > io->active * SHARE_MAX && io->active < io->wanted)
        io->active++;
    else if (io->active > 1 && percent < (io->active - 1) * SHARE_MIN)
        io->active--;
}

void io_threads_free(struct io_threads *io)
{
    if (io == NULL)
        return;
    io_threads_give(io);
    end_from(io, 0);
    io_threads_take(io);
    for (size_t i = 0; i < io->started; i++)
        free_thread(io->threads[i]);
    free(io->taken.of);
    free(io);
}

bool io_threads_sleep(struct io_threads *io, bool dozes)
{
    if (io->started == 0)
        return true;
    if (io->kept != NULL)
        return false;
    const size_t wakes_at = dozes ? NEWS_GATHERED : 1;
    atomic_store(&io->wakes_at, wakes_at);
    for (size_t i = 0; i < io->started; i++)
        if (atomic_load(&io->threads[i]->news.count) >= wakes_at)
            return false;
    return true;
}

void io_threads_awake(struct io_threads *io)
{
    if (io->started > 0)
        atomic_store(&io->wakes_at, 0);
}

/* --- the data loop: links --------------------------------------------------------------------- */

static void order(struct io_link *l, unsigned what)
{
    CHECK(self == NULL);
    CHECK(!l->is_leaving); /* its thread may have let it go already */
    if (l->orders == 0)
        note(&l->thread->giving, l, 0);
    l->orders |= what;
}

void io_threads_give(struct io_threads *io)
{
    if (io == NULL)
        return;
    for (size_t i = 0; i < io->started; i++) {
        struct io_thread *t = io->threads[i];
        if (t->giving.count == 0)
            continue;
        for (size_t j = 0; j < t->giving.count; j++) {
            struct io_link *l = t->giving.of[j].link;
            t->giving.of[j].what = l->orders;
            if (l->orders & ORDER_WRITE)
                atomic_store_explicit(&l->output, l->awaits_room ? BUFFER_AWAITED : BUFFER_AWAY,
                                      memory_order_relaxed);
            l->orders = 0;
            l->awaits_room = false;
        }
        channel_put(&t->orders, &t->giving);
        if (atomic_load(&t->sleeps) && atomic_exchange(&t->sleeps, false))
            wake(t);
    }
}

static ssize_t link_read(struct stream *s, void *to, size_t size)
{
    struct io_link *l = s->link;
    if (!l->has_input)
        return STREAM_AGAIN;
    const size_t got = MIN(size, l->in.size);
    if (got == 0) { /* the input stays here: nothing more comes */
        s->has_more = false;
        return l->end;
    }
    memcpy(to, buf_data(&l->in), got);
    buf_consume(&l->in, got);
    s->has_more = l->in.size > 0 || l->end != STREAM_AGAIN;
    if (s->has_more || l->is_leaving)
        return (ssize_t)got;
    if (l->in.capacity > BUFFER_KEPT)
        buf_clear(&l->in);
    l->has_input = false;
    if (atomic_exchange(&l->input, BUFFER_AWAY) == BUFFER_AWAITED)
        order(l, ORDER_READ);
    return (ssize_t)got;
}

static bool has_output(const struct io_link *l)
{
    return atomic_load_explicit(&l->output, memory_order_acquire) == BUFFER_HERE;
}

static ssize_t link_write(struct stream *s, const void *from, size_t size)
{
    struct io_link *l = s->link;
    if (l->has_failed)
        return STREAM_BROKEN;
    if (l->is_leaving || !has_output(l) || l->out.size == LINK_BYTES_MAX)
        return STREAM_AGAIN;
    const size_t taken = MIN(size, LINK_BYTES_MAX - l->out.size);
    buf_append(&l->out, from, taken);
    l->thread->figures.writes += (l->orders & ORDER_WRITE) == 0;
    order(l, ORDER_WRITE);
    return (ssize_t)taken;
}

static void link_close(struct stream *s)
{
    struct io_link *l = s->link;
    l->stream = NULL;
    l->owner = NULL;
    l->is_unfinished = io_link_is_writing(l);
    l->thread->all->unfinished += l->is_unfinished;
    if (!l->is_leaving)
        order(l, ORDER_CLOSE);
    s->fd = -1;
    s->link = NULL;
}

void io_link_open(struct io_threads *io, struct stream *stream, void *owner)
{
    static const struct stream_ops ops = {link_read, link_write, link_close};
    struct io_thread *t = io->threads[0];
    for (size_t i = 1; i < io->active; i++)
        if (io->threads[i]->figures.clients < t->figures.clients)
            t = io->threads[i];
    struct io_link *l = xcalloc(1, sizeof(*l));
    l->thread = t;
    l->stream = stream;
    l->owner = owner;
    l->socket = *stream;
    l->end = STREAM_AGAIN;
    atomic_init(&l->input, BUFFER_AWAY);
    stream->ops = &ops;
    stream->link = l;
    stream->has_more = false;
    t->figures.clients++;
    io->clients++;
    order(l, ORDER_OPEN);
}

void io_link_return(struct io_link *l)
{
    if (l->is_leaving)
        return;
    order(l, ORDER_RETURN);
    l->is_leaving = true;
}

bool io_link_is_misplaced(const struct io_link *l)
{
    const struct io_thread *t = l->thread;
    return t->number > t->all->active ||
           t->figures.clients > t->all->clients / t->all->active + CLIENTS_UNEVEN;
}

bool io_link_await(struct io_link *l)
{
    if (l->is_leaving)
        return true;
    if (l->orders & ORDER_WRITE) {
        l->awaits_room = true;
        return true;
    }
    unsigned away = BUFFER_AWAY;
    return atomic_compare_exchange_strong(&l->output, &away, BUFFER_AWAITED) ||
           away == BUFFER_AWAITED;
}

bool io_link_is_writing(const struct io_link *l)
{
    return (l->orders & ORDER_WRITE) != 0 || !has_output(l);
}

void io_link_delay_stop(struct io_link *l)
{
    l->thread->all->delaying += !l->delays_stop;
    l->delays_stop = true;
}

bool io_threads_delay_stop(const struct io_threads *io)
{
    return io->delaying > 0;
}

bool io_link_has_hung_up(const struct io_link *l)
{
    return l->has_hung_up;
}

bool io_link_has_failed(const struct io_link *l)
{
    return l->has_failed || (l->has_input && l->end == STREAM_BROKEN);
}

static void free_link(struct io_link *l)
{
    CHECK(l->orders == 0);
    l->thread->figures.clients--;
    l->thread->all->clients--;
    l->thread->all->unfinished -= l->is_unfinished;
    l->thread->all->delaying -= l->delays_stop;
    buf_clear(&l->in);
    buf_clear(&l->out);
    free(l);
}

static void take_back(struct io_threads *io, struct io_link *l)
{
    struct stream *stream = l->stream;
    if (stream == NULL && l->out.size > 0 && !atomic_load(&l->thread->ends)) {
        l->is_leaving = false; /* closed on its way: it lingers as any other */
        order(l, ORDER_OPEN | ORDER_CLOSE);
        return;
    }
    if (stream == NULL) {
        if (l->out.size > 0) /* what goes at once */
            (void)stream_write(&l->socket, buf_data(&l->out), l->out.size);
        stream_close(&l->socket);
    } else {
        const struct io_rest rest = {buf_bytes(&l->in), buf_bytes(&l->out)};
        *stream = l->socket;
        io->tell(l->owner, IO_RETURNED, &rest);
    }
    free_link(l);
}

static void hear(struct io_threads *io, struct io_link *l, unsigned news)
{
    if (news & NEWS_CLOSED) {
        free_link(l);
        return;
    }
    if (news & IO_RETURNED) {
        if (l->owner != NULL && l->owner == io->spared)
            io->kept = l;
        else
            take_back(io, l);
        return;
    }
    if (news & IO_INPUT) {
        l->has_input = true;
        l->thread->figures.reads++;
    }
    l->has_hung_up = l->has_hung_up || (news & IO_HUNG_UP) != 0;
    if (news & NEWS_FAILED) {
        l->has_failed = true;
        news |= IO_ROOM; /* writing tells */
    }
    if (l->stream == NULL)
        return;
    l->stream->has_more = l->stream->has_more || (news & IO_INPUT) != 0;
    io->tell(l->owner, news & (IO_INPUT | IO_ROOM | IO_HUNG_UP), NULL);
}

void io_threads_spare(struct io_threads *io, const void *owner)
{
    if (io != NULL)
        io->spared = owner;
}

void io_threads_take(struct io_threads *io)
{
    if (io == NULL)
        return;
    struct io_link *const kept = io->kept;
    io->kept = NULL;
    if (kept != NULL)
        hear(io, kept, IO_RETURNED);
    for (size_t i = 0; i < io->started; i++) {
        channel_take(&io->threads[i]->news, &io->taken);
        for (size_t j = 0; j < io->taken.count; j++)
            hear(io, io->taken.of[j].link, io->taken.of[j].what);
        io->taken.count = 0;
    }
}

/* --- figures ---------------------------------------------------------------------------------- */

size_t io_link_thread(const struct io_link *l)
{
    return l->thread->number;
}

size_t io_threads_count(const struct io_threads *io)
{
    return io == NULL ? 0 : io->started;
}

uint64_t io_threads_lingering(const struct io_threads *io)
{
    return io == NULL ? 0 : io->unfinished;
}

void io_thread_figures(const struct io_threads *io, size_t thread, struct io_thread_figures *to)
{
    *to = io->threads[thread - 1]->figures;
}
