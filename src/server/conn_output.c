/* conn_output.c -- replies on their way to the client.
 *
 *     reply made -> outgoing -> the end of the turn: sent, in the order in which they were made
 *                        \--> conn_answer(): at once, so that the client works meanwhile
 *                        \--> conn_send_early(): large ones, so that they do not pile up */

#include "server/conn.h"

#include "base/log.h"
#include "base/panic.h"
#include "server/dispatch.h"
#include "server/io_threads.h"
#include "server/outlet.h"
#include "server/rdb_transfer.h"
#include "server/server.h"

#define OUT_MEMORY_KEPT (16 * 1024) /* bytes that an idle connection keeps for output */
#define EARLY_BYTES ((size_t)64 << 10)
#define SOCKET_BYTES ((size_t)16 << 20) /* more than a socket takes at once */
/* Unsent, to a client that is asked for a password: more would count against those who know it. */
#define UNAUTHENTICATED_UNSENT_MAX CONN_READ_SIZE

void conn_note_output(struct conn *c)
{
    if (c->has_output || (c->out.size == 0 && c->pushed == NULL && !c->lost_push))
        return;
    c->has_output = true;
    queue_push_back(&c->server->outgoing, &c->out_node);
}

/* What an UNSUBSCRIBE confirms is a reply, not messages that the client is too slow for. */
static const struct output_limit *limit_of(const struct conn *c)
{
    static const struct output_limit none;
    if (c->is_mover) /* it reads whole values for MIGRATE, and is no client */
        return &none;
    const enum client_class kind = c->subscriber.is_leaving ? CLIENT_NORMAL : conn_class(c);
    return &c->server->config.output_limits[kind];
}

/* Where the setting leaves it open, no one client takes more than all others together. */
size_t conn_output_max(const struct conn *c)
{
    const uint64_t hard_bytes = limit_of(c)->hard_bytes;
    return MIN(hard_bytes > 0 ? hard_bytes : OUTLET_BYTES_HARD, client_memory_max(c));
}

/* One turn may push any amount. Nobody is closed here: the caller walks through subscriptions. */
bool conn_admit_push(struct conn *c, size_t size)
{
    const size_t unsent = conn_unsent_bytes(c) + size;
    if (unsent > SOCKET_BYTES && unsent - SOCKET_BYTES > conn_output_max(c)) {
        c->lost_push = c->lost_reply = true;
        conn_note_output(c);
    }
    return !c->lost_push;
}

void conn_check_output(struct conn *c)
{
    struct server *s = c->server;
    const struct output_limit *limit = limit_of(c);
    const size_t size = conn_unsent_bytes(c);
    if (limit->soft_bytes == 0 || size < limit->soft_bytes)
        c->soft_limit_since_us = 0;
    else if (c->soft_limit_since_us == 0)
        c->soft_limit_since_us = s->now_us;
    const bool soft = c->soft_limit_since_us != 0 &&
                      (s->now_us - c->soft_limit_since_us) / 1000 > limit->soft_seconds * 1000;
    const bool hard =
        c->lost_push || (limit->hard_bytes != 0 && (c->lost_reply || size >= limit->hard_bytes));
    const bool is_stranger = !c->was_authenticated && dispatch_needs_auth(c);
    if (!soft && !hard && !(is_stranger && size > UNAUTHENTICATED_UNSENT_MAX))
        return;
    s->stats.output_limit_closes++;
    log_warn("client", "closing connection that reached the output buffer limit",
             "id=%llu addr=%s bytes=%zu", (unsigned long long)c->id, c->address, size);
    conn_close(c, "output buffer limit");
}

bool conn_delays_stop(const struct conn *c)
{
    const struct io_link *link = c->stream.link;
    return c->delays_stop && (c->reads_in_flight > 0 || /* a late reply counts as a read's */
                              c->out.size > 0 || (link != NULL && io_link_is_writing(link)));
}

/* Output without shared texts, as shared_output_write(). */
static ssize_t write_own(struct conn *c)
{
    const ssize_t sent = stream_write(&c->stream, buf_data(&c->out), c->out.size);
    if (sent > 0)
        buf_consume(&c->out, (size_t)sent);
    return sent;
}

/* What the socket takes; false: the client is gone. */
static bool write_output(struct conn *c)
{
    ssize_t sent = 0;
    if (c->out.size > 0) {
        sent = c->shared.unsent_bytes > 0 ? shared_output_write(c) : write_own(c);
        c->server->stats.writes++;
    }
    if (sent == STREAM_BROKEN)
        return false;
    if (sent > 0) {
        const size_t again = MIN((size_t)sent, c->returned_bytes);
        c->returned_bytes -= again;
        c->server->stats.output_bytes += (size_t)sent - again;
        c->bytes_out += (size_t)sent - again;
        c->active_ms = c->server->now_ms;
    }
    if (conn_unsent_bytes(c) == 0) /* conn_check_output() sees only those with some */
        c->soft_limit_since_us = 0;
    c->delays_stop = conn_delays_stop(c);
    if (c->out.size == 0 && c->out.capacity > OUT_MEMORY_KEPT)
        outlet_free(c->server, &c->out);
    outlet_note(c, sent > 0 ? (size_t)sent : 0);
    return true;
}

static void conn_send(struct conn *c)
{
    if (c->lost_reply) { /* that of a client with a limit of its own ends it, as in Redis */
        if (conn_output_max(c) == client_memory_max(c))
            client_memory_evict(c);
        else
            conn_check_output(c);
        c->lost_reply = false;
        if (c->state == CONN_CLOSED)
            return;
    }
    slots_release_pushes(c);
    if (!write_output(c)) {
        conn_lose(c);
        return;
    }
    if (c->out.size == 0 && c->transfer != NULL && !rdb_transfer_feed(c)) {
        conn_close(c, "its file cannot be read");
        return;
    }
    if (c->out.size == 0) {
        conn_watch_room(c, false);
        if (c->state == CONN_CLOSING && c->slot_count == 0) {
            conn_close(c, "done");
            return;
        }
    } else {
        conn_watch_room(c, true);
        conn_check_output(c);
    }
    conn_go_on(c);
}

static bool may_send_early(const struct conn *c)
{
    return c->state < CONN_CLOSING && !c->writes_enabled && !c->lost_reply;
}

void conn_answer(struct conn *c)
{
    const bool is_next = queue_first(&c->server->outgoing) == &c->out_node;
    if (!is_next || c->slot_count > 0 || !may_send_early(c))
        return;
    if (!write_output(c) || c->out.size > 0)
        return; /* for the end of the turn: the shard is in the middle of something */
    queue_remove(&c->out_node);
    c->has_output = false;
}

void conn_send_early(struct conn *c, size_t added)
{
    const size_t size = c->out.size, before = size - MIN(added, size);
    if (size / EARLY_BYTES == before / EARLY_BYTES)
        return;
    if (may_send_early(c) && conn_output_max(c) >= OUTLET_BYTES_HARD)
        write_output(c); /* a failure shows again at the end of the turn */
    else
        outlet_note(c, 0);
}

void conns_send_early(struct server *s)
{
    for (struct queue_node *n = queue_first(&s->conns); n != NULL; n = queue_next(&s->conns, n)) {
        struct conn *c = container_of(n, struct conn, node);
        if (c->out.size == 0 || c->lost_reply)
            continue;
        conn_note_output(c); /* the end of the turn sees to its events, and to a failure */
        write_output(c);
    }
}

void conns_flush(struct server *s)
{
    struct queue_node *node;
    bool keeps_caller = false;
    while ((node = queue_pop_front(&s->outgoing)) != NULL) {
        struct conn *c = container_of(node, struct conn, out_node);
        c->has_output = false;
        if (c == s->busy.caller) /* its output is half a reply */
            keeps_caller = true;
        else
            conn_send(c);
    }
    if (keeps_caller)
        conn_note_output(s->busy.caller);
    if (s->busy.caller == NULL) { /* either might close it */
        outlet_turn(s);
        client_memory_turn(s);
    }
    io_threads_give(s->io);
}
