/* conn_socket.c -- how a connection hears of its socket: by events of the data loop, or by news of
 * the I/O thread that has it (io_threads.h). All of them only note what came.
 *
 *             conn_socket_place(): the data loop has much to do
 *   data loop --------------------------------------------------> I/O thread
 *             <-------------------------------------------------- IO_RETURNED
 *             conn_socket_place(): it has little to do
 *             conn_socket_pushed(): a link is too narrow */

#include "base/clock.h"
#include "server/conn.h"

#include <event2/event.h>
#include <poll.h>
#include <sys/socket.h>

#include "runtime/loop.h"
#include "server/io_threads.h"
#include "server/server.h"

/* What is left of the data loop's load when others read and write; with a reserve, so that
 * connections do not move to and fro. */
#define LOAD_FALLS 5
#define STAY_US 1000000 /* with the data loop, after pushes have piled up */

static void on_readable(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    struct conn *c = context;
    c->is_readable = true;
    conn_make_ready(c);
}

static void on_closed(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    struct conn *c = context;
    c->has_hung_up = true;
    conn_make_ready(c);
}

static void on_writable(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    struct conn *c = context;
    conn_note_output(c);
}

/* Callers may be in the middle of a command: conns_cron() ends the connection. */
static void watch(struct conn *c, struct event *event, bool wanted)
{
    if ((wanted ? event_add(event, NULL) : event_del(event)) != 0)
        c->is_unwatched = true;
}

void conn_socket_open(struct conn *c)
{
    struct event_base *base = loop_base(c->server->loop);
    const int fd = c->stream.fd;
    event_assign(&c->read_event, base, fd, EV_READ | EV_PERSIST, on_readable, c);
    event_assign(&c->write_event, base, fd, EV_WRITE | EV_PERSIST, on_writable, c);
    event_assign(&c->close_event, base, fd, EV_CLOSED | EV_PERSIST, on_closed, c);
    watch(c, &c->read_event, true);
    c->reads_enabled = true;
    if (c->stream.has_more)
        on_readable(fd, EV_READ, c);
}

void conn_socket_close(struct conn *c)
{
    event_del(&c->read_event);
    event_del(&c->write_event);
    if (c->stream.link != NULL && conn_delays_stop(c))
        io_link_delay_stop(c->stream.link);
    stream_close(&c->stream);
}

void conn_watch_input(struct conn *c, bool wanted)
{
    if (wanted == c->reads_enabled)
        return;
    c->reads_enabled = wanted;
    if (c->stream.link == NULL)
        watch(c, &c->read_event, wanted);
}

void conn_watch_room(struct conn *c, bool wanted)
{
    if (c->stream.link != NULL && wanted && !io_link_await(c->stream.link))
        conn_note_output(c);
    if (wanted == c->writes_enabled)
        return;
    c->writes_enabled = wanted;
    if (c->stream.link == NULL)
        watch(c, &c->write_event, wanted);
}

void conn_watch_end(struct conn *c, bool wanted)
{
    if (c->stream.link == NULL)
        watch(c, &c->close_event, wanted);
    else if (wanted && io_link_has_hung_up(c->stream.link))
        on_closed(c->stream.fd, EV_CLOSED, c);
}

bool conn_socket_has_failed(const struct conn *c)
{
    int error = 0;
    socklen_t size = sizeof(error);
    if (c->stream.link != NULL)
        return io_link_has_failed(c->stream.link);
    return getsockopt(c->stream.fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0;
}

static bool is_ready_for(const struct conn *c, short events)
{
    return poll(&(struct pollfd){.fd = c->stream.fd, .events = events}, 1, 0) > 0;
}

bool conn_socket_has_input(const struct conn *c)
{
    const struct io_link *link = c->stream.link;
    return c->reads_enabled &&
           (is_ready_for(c, POLLIN) || (link != NULL && io_link_has_input(link)));
}

bool conn_socket_has_room(const struct conn *c)
{
    const struct io_link *link = c->stream.link;
    return c->writes_enabled &&
           (is_ready_for(c, POLLOUT) || (link != NULL && !io_link_is_writing(link)));
}

/* --- I/O threads ------------------------------------------------------------------------------ */

void conns_look_at_load(struct server *s)
{
    struct io_load *load = &s->io_load;
    const uint64_t limit = (uint64_t)s->config.io_threads_load;
    const uint64_t cpu_us = run_cpu_us(&s->run);
    const uint64_t used_us = cpu_us - load->cpu_us, since_us = s->now_us - load->looked_us;
    load->cpu_us = cpu_us;
    load->percent = used_us * 100 / MAX(since_us, 1);
    load->looked_us = s->now_us;
    if (s->io == NULL || io_threads_wanted(s->io) == 0) {
        load->is_high = false;
        return;
    }
    io_threads_adapt(s->io, s->now_us, limit == 0);
    load->is_high = used_us * 100 >= since_us * (load->is_high ? limit / LOAD_FALLS : limit);
}

/* All that it listens to: to the events of the data loop, or no more. */
static void watch_all(struct conn *c, bool wanted)
{
    if (c->reads_enabled)
        watch(c, &c->read_event, wanted);
    if (c->writes_enabled)
        watch(c, &c->write_event, wanted);
    if (c->blocked != NULL)
        watch(c, &c->close_event, wanted);
}

void conn_socket_place(struct conn *c)
{
    struct server *s = c->server;
    const bool is_away = c->stream.link != NULL;
    const bool belongs_away =
        s->io_load.is_high && io_threads_wanted(s->io) > 0 && s->now_us >= c->stays_until_us;
    const bool is_logging_in = c->first != NULL && c->first->kind == SLOT_CERTIFICATE;
    if (is_away && (!belongs_away || !io_link_may_stay(c->stream.link, &c->io_work))) {
        io_link_return(c->stream.link);
    } else if (!is_away && belongs_away && c->state < CONN_CLOSING && !is_logging_in) {
        watch_all(c, false);
        io_link_open(s->io, &c->stream, c, &c->io_work);
        conn_note_output(c);
    }
}

/* A link passes a part of the output in a turn, a socket megabytes. Replies slow down who asks for
 * them, but nothing slows publishers: a client that reads at once would reach its output limit. */
void conn_socket_pushed(struct conn *c)
{
    if (conn_unsent_bytes(c) <= LINK_BYTES)
        return;
    c->stays_until_us = c->server->now_us + STAY_US;
    if (c->stream.link != NULL)
        io_link_return(c->stream.link);
}

static void take_back(struct conn *c, const struct io_rest *rest)
{
    if (rest->out.size > 0) {
        struct buf out = {0};
        buf_append_bytes(&out, rest->out);
        buf_append_bytes(&out, buf_bytes(&c->out));
        buf_clear(&c->out);
        c->out = out;
        shared_output_shift(c, rest->out.size);
        c->returned_bytes += rest->out.size;
    }
    if (rest->in.size > 0) { /* as read_ahead() leaves it */
        buf_append_bytes(&c->in, rest->in);
        c->server->stats.input_bytes += rest->in.size;
        c->bytes_in += rest->in.size;
        c->missing -= MIN(c->missing, rest->in.size);
        c->waits = true;
    }
    watch_all(c, true);
    conn_note_output(c);
    on_readable(c->stream.fd, EV_READ, c);
}

void conn_socket_hear(void *conn, unsigned news, const struct io_rest *rest)
{
    struct conn *c = conn;
    if (news & IO_RETURNED)
        take_back(c, rest);
    if (news & IO_INPUT)
        on_readable(c->stream.fd, EV_READ, c);
    if ((news & IO_HUNG_UP) && c->blocked != NULL)
        on_closed(c->stream.fd, EV_CLOSED, c);
    if (news & IO_ROOM)
        on_writable(c->stream.fd, EV_WRITE, c);
}
