/* io_thread.c -- what runs in an I/O thread: it obeys orders, reads and writes the sockets of its
 * links, and tells the data loop. */

#include "server/io_threads_internal.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "runtime/loop.h"
#include "runtime/urgent.h"

#define EVENTS_MAX 128
#define LINGER_US 10000000 /* a client that takes none of its last replies for so long has gone */
#define LINGER_LOOK_MS 100

thread_local const struct io_thread *io_thread_self;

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
    const size_t width = link_width(l->wanted);
    const ssize_t got = stream_read(&l->socket, t->buffer, width);
    if (got == STREAM_AGAIN) {
        l->is_readable = false;
        return;
    }
    l->end = got > 0 ? STREAM_AGAIN : got;
    if (got > 0)
        buf_append(&l->in, t->buffer, (size_t)got);
    l->is_readable = l->is_ending || l->socket.tls != NULL || (size_t)got == width;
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
    CHECK(l->thread == io_thread_self);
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

void *io_thread_run(void *context)
{
    struct io_thread *t = context;
    struct notes orders = {0};
    struct epoll_event events[EVENTS_MAX];
    io_thread_self = t;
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
