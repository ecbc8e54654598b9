#include "server/conn.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include "base/log.h"
#include "base/panic.h"
#include "command/args.h"
#include "resp/resp_write.h"
#include "runtime/loop.h"
#include "server/dispatch.h"
#include "server/io_threads.h"
#include "server/judge.h"
#include "server/node.h"
#include "server/outlet.h"
#include "server/pending.h"
#include "server/server.h"
#include "server/feed.h"
#include "server/postponed.h"
#include "server/rdb_transfer.h"
#include "server/steps.h"

#define FEW_SUBSCRIPTIONS 16 /* take no longer to end than their socket to close */

/* --- life ------------------------------------------------------------------------------------- */

static void address_text(const struct sockaddr_storage *address, char to[static 64])
{
    char host[INET6_ADDRSTRLEN] = "?";
    unsigned port = 0;
    if (address->ss_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address, sizeof(in));
        inet_ntop(AF_INET, &in.sin_addr, host, sizeof(host));
        port = ntohs(in.sin_port);
        snprintf(to, 64, "%s:%u", host, port);
        return;
    }
    if (address->ss_family == AF_INET6) {
        struct sockaddr_in6 in6;
        memcpy(&in6, address, sizeof(in6));
        inet_ntop(AF_INET6, &in6.sin6_addr, host, sizeof(host));
        port = ntohs(in6.sin6_port);
    }
    snprintf(to, 64, "[%s]:%u", host, port);
}

struct conn *conn_new(struct server *s, int fd)
{
    struct stream stream;
    stream_tcp_init(&stream, fd);
    return conn_new_stream(s, &stream);
}

struct conn *conn_new_stream(struct server *s, const struct stream *stream)
{
    struct conn *c = xcalloc(1, sizeof(*c));
    const int fd = stream->fd;
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof(address);
    c->server = s;
    c->stream = *stream;
    if (getpeername(fd, (struct sockaddr *)&address, &size) == 0)
        address_text(&address, c->address);
    size = sizeof(address);
    if (getsockname(fd, (struct sockaddr *)&address, &size) == 0)
        address_text(&address, c->local_address);
    do
        c->id = node_id(s->node) << 32 | ++s->next_conn;
    while (s->next_conn == 0 || conn_by_id(s, c->id) != NULL);
    c->created_ms = c->active_ms = s->now_ms;
    session_init(&c->session);
    subscriber_init(&c->subscriber);
    tracker_init(&c->tracker);
    c->next_of_id = s->conns_by_id[c->id % CONNS_BY_ID];
    s->conns_by_id[c->id % CONNS_BY_ID] = c;
    resp_reader_init(&c->reader);
    queue_push_back(&s->conns, &c->node);
    s->conn_count++;
    conn_socket_open(c);
    return c;
}

static void forget_id(struct conn *c)
{
    struct conn **at = &c->server->conns_by_id[c->id % CONNS_BY_ID];
    while (*at != c)
        at = &(*at)->next_of_id;
    *at = c->next_of_id;
}

static void stop_observing(struct conn *c)
{
    tracking_off(c);
    if (c->is_monitor)
        queue_remove(&c->monitor_node);
    c->is_monitor = false;
}

/* All that close in a turn share one slice. The rest ends in conns_leave(). */
static void end_subscriptions(struct conn *c)
{
    size_t *ended = &c->server->ended_subscriptions;
    const size_t left = SUBSCRIPTIONS_PER_TURN - MIN(*ended, SUBSCRIPTIONS_PER_TURN);
    *ended += pubsub_forget_some(c, MAX(left, FEW_SUBSCRIPTIONS));
}

void conn_close(struct conn *c, const char *why)
{
    if (c->state == CONN_CLOSED)
        return;
    log_debug("client", "connection closed", "id=%llu addr=%s why=%s", (unsigned long long)c->id,
              c->address, why);
    c->state = CONN_CLOSED;
    slots_forget(c);
    forget_id(c);
    end_subscriptions(c);
    stop_observing(c);
    conn_socket_close(c);
    shared_output_drop(c);
    if (c->is_ready)
        queue_remove(&c->ready_node);
    if (c->has_output)
        queue_remove(&c->out_node);
    c->is_ready = c->has_output = false;
    lines_leave(c);
    queue_remove(&c->node);
    queue_push_back(&c->server->dead, &c->node);
    c->server->conn_count--;
    intake_note(c);
    outlet_note(c, 0);
}

void conns_reap(struct server *s)
{
    struct queue_node *node;
    while ((node = queue_pop_front(&s->dead)) != NULL) {
        struct conn *c = container_of(node, struct conn, node);
        buf_clear(&c->in);
        intake_note(c);
        outlet_free(s, &c->out);
        buf_clear(&c->postponed);
        buf_clear(&c->watching);
        buf_clear(&c->settings);
        resp_reader_clear(&c->reader);
        session_clear(&c->session);
        steps_drop(c->steps);
        rdb_transfer_end(c->transfer);
        feed_free(c->feed);
        if (pubsub_is_subscriber(c))
            queue_push_back(&s->leaving, &c->node);
        else
            free(c);
    }
}

bool conns_leave(struct server *s)
{
    s->ended_subscriptions = 0;
    if (queue_is_empty(&s->leaving))
        return false;
    for (size_t left = SUBSCRIPTIONS_PER_TURN; left > 0 && !queue_is_empty(&s->leaving);) {
        struct conn *c = container_of(queue_first(&s->leaving), struct conn, node);
        left -= pubsub_forget_some(c, left);
        if (!pubsub_is_subscriber(c)) {
            queue_remove(&c->node);
            free(c);
        }
    }
    return true;
}

void conns_close(struct server *s)
{
    while (!queue_is_empty(&s->conns))
        conn_close(container_of(queue_first(&s->conns), struct conn, node), "server ends");
    conns_reap(s);
    while (conns_leave(s))
        continue;
}

void conn_finish(struct conn *c)
{
    c->state = MAX(c->state, CONN_CLOSING);
    conn_make_ready(c);
}

void conn_lose(struct conn *c)
{
    if (!postponed_any(c)) {
        conn_close(c, "closed by client");
        return;
    }
    shared_output_drop(c);
    buf_reset(&c->out);
    conn_watch_room(c, false);
    c->has_ended = true; /* it is not to wait in a BLPOP behind them */
    conn_finish(c);
}

void conn_make_ready(struct conn *c)
{
    if (c->is_ready || c->state == CONN_CLOSED)
        return;
    c->is_ready = true;
    queue_push_back(&c->server->ready, &c->ready_node);
}

void conn_push(struct conn *c, struct bytes bytes)
{
    if (c->state == CONN_CLOSED || !conn_admit_push(c, bytes.size))
        return;
    slots_add_push(c, bytes);
    conn_socket_pushed(c);
    conn_note_output(c);
}

void conn_push_shared(struct conn *c, struct bytes head, struct shared_text *text)
{
    const struct bytes body = shared_text_bytes(text);
    if (c->state == CONN_CLOSED || !conn_admit_push(c, head.size + body.size))
        return;
    slots_add_push(c, head);
    if (slots_hold_push(c))
        slots_add_push(c, body);
    else
        shared_output_append(c, text);
    conn_socket_pushed(c);
    conn_note_output(c);
}

void conn_forget_listening(struct conn *c)
{
    pubsub_forget(c);
    stop_observing(c);
}

enum client_class conn_class(const struct conn *c)
{
    if (c->feed != NULL)
        return CLIENT_REPLICA;
    return pubsub_is_subscriber(c) ? CLIENT_PUBSUB : CLIENT_NORMAL;
}

struct conn *conn_by_id(struct server *s, uint64_t id)
{
    struct conn *c = s->conns_by_id[id % CONNS_BY_ID];
    while (c != NULL && c->id != id)
        c = c->next_of_id;
    return c;
}

/* --- input ------------------------------------------------------------------------------------ */

static void protocol_error(struct conn *c, struct bytes text)
{
    struct slot *slot = slot_push(c, NULL);
    slot->is_silent = false;
    resp_error(slot_out(slot), text);
    stats_count_errors(&c->server->stats, "ERR", 1);
    slot_complete(slot);
    log_info("client", "protocol error", "id=%llu addr=%s %.*s", (unsigned long long)c->id,
             c->address, (int)text.size, (const char *)text.data);
    conn_finish(c);
}

bool conn_may_take_requests(const struct conn *c)
{
    return c->state == CONN_OPEN && c->slot_count < CONN_SLOTS_MAX && outlet_may_take(c);
}

void conn_go_on(struct conn *c)
{
    if ((c->waits || !c->reads_enabled) && conn_may_take_requests(c))
        conn_make_ready(c);
}

/* Requests out of input; returns how many bytes are used up. *more: stopped by the share of a turn,
 * not by the input. */
static size_t parse(struct conn *c, struct bytes input, bool *more)
{
    const struct server *s = c->server;
    const struct resp_limits limits = {
        .bulk_max = c->is_follower ? ARGUMENT_SIZE_MAX /* a value and what is said of it */
                                   : MIN(s->settings->proto_max_bulk_len, ARGUMENT_SIZE_MAX),
        .args_max = RESP_ARGS_MAX,
        .inline_max = RESP_INLINE_MAX,
        .authenticated = !dispatch_needs_auth(c),
    };
    size_t offset = 0;
    enum dispatch outcome = DISPATCH_TAKEN;
    enum resp_result result = RESP_REQUEST;
    uint32_t taken = 0;
    struct resp_request request;
    while (outcome == DISPATCH_TAKEN && taken < CONN_REQUESTS_PER_TURN &&
           conn_may_take_requests(c)) {
        result = resp_read_next(&c->reader, bytes_from(input, offset), &limits, &request);
        if (result != RESP_REQUEST)
            break;
        c->request_bytes = request.consumed;
        if (request.arg_count > 0)
            outcome = dispatch_request(c, &request);
        c->request_bytes = 0;
        if (outcome == DISPATCH_TAKEN) {
            offset += request.consumed;
            judge_taken(c, request.consumed);
            c->preparing = PREPARING_NOT;
        }
        taken++;
    }
    dispatch_end(c);
    c->missing = result == RESP_NEED_MORE ? request.missing : 0;
    c->pipelines += taken > 0;
    c->pipelined += taken;
    const bool is_doubtful = result == RESP_PROTOCOL_ERROR && request.is_over_limit &&
                             c->state != CONN_CLOSED && judge_limits(c) == JUDGED_ASKED;
    if (is_doubtful) { /* the limit may have been raised elsewhere: this request is read again */
        resp_reader_clear(&c->reader);
        resp_reader_init(&c->reader);
    } else if (result == RESP_PROTOCOL_ERROR && c->state != CONN_CLOSED) {
        protocol_error(c, request.error);
        offset = input.size;
    }
    c->waits = result != RESP_NEED_MORE && offset < input.size;
    judge_waiting(c, input.size - offset);
    *more = c->waits && outcome == DISPATCH_TAKEN && !is_doubtful && conn_may_take_requests(c);
    return offset;
}

static void over_query_limit(struct conn *c)
{
    c->server->stats.input_limit_closes++;
    log_warn("client", "closing connection that reached the query buffer limit",
             "id=%llu addr=%s bytes=%zu", (unsigned long long)c->id, c->address, c->in.size);
    conn_close(c, "query buffer limit");
}

/* What is in the connection's own buffer. */
static bool parse_own(struct conn *c)
{
    bool more = false;
    buf_consume(&c->in, parse(c, buf_bytes(&c->in), &more));
    if (c->in.size == 0)
        buf_clear(&c->in);
    return more;
}

/* Up to size bytes; 0: none came. */
static size_t read_some(struct conn *c, void *to, size_t size)
{
    const ssize_t got = stream_read(&c->stream, to, size);
    if (got == STREAM_BROKEN)
        conn_lose(c);
    else if (got == STREAM_ENDED)
        c->has_ended = true;
    if (got <= 0)
        return 0;
    c->server->stats.input_bytes += (uint64_t)got;
    c->bytes_in += (uint64_t)got;
    return (size_t)got;
}

/* Growing by doubling copies what has come: all of the room is there with an eighth of it. */
static bool read_into_own(struct conn *c)
{
    const bool is_trusted = c->missing <= MAX(CONN_TRUST, 8 * c->in.size); /* else it doubles */
    uint8_t *to = buf_reserve(&c->in, is_trusted ? MAX(c->missing, 1) : 1);
    const size_t size = MIN(MAX(c->missing, CONN_READ_SIZE), buf_room(&c->in));
    const size_t got = read_some(c, to, size);
    if (got == 0)
        return false;
    buf_commit(&c->in, got);
    if (c->in.size > (uint64_t)c->server->config.query_buffer_limit) {
        over_query_limit(c);
        return false;
    }
    if (got < c->missing) {
        c->missing -= got;
        return false;
    }
    return parse_own(c);
}

/* What is here of a request and what it lacks take a small part of the shared buffer. Only then may
 * its bytes be copied at each read. */
static bool fits_shared(const struct conn *c)
{
    return c->in.size + c->missing <= CONN_READ_SIZE / 4;
}

/* A TLS handshake on a port that speaks none is no request, and never becomes one: its client would
 * wait for ever. What it is answered is what OpenSSL calls a wrong version number. */
static bool begins_tls(struct conn *c, const uint8_t *input, size_t size)
{
    if (c->last_command != NULL || size < 2 || input[0] != 0x16 || input[1] != 0x03)
        return false;
    struct server *s = c->server;
    uint64_t count;
    if (complaints_add(&s->tls_strangers, s->now_us, &count))
        log_warn("client", "TLS on the port without it: see tls-port", "addr=%s clients=%llu",
                 c->address, (unsigned long long)count);
    buf_append_string(&c->out, "-ERR this port speaks no TLS\r\n");
    conn_finish(c);
    return true;
}

/* The usual case: bytes are parsed where they were read, behind the beginning of a request that the
 * read before has left over. So a pipeline is parsed in whole pieces, however it was cut, and the
 * writes of a piece share an entry. */
static bool read_into_shared(struct conn *c)
{
    struct server *s = c->server;
    const size_t kept = c->in.size;
    const size_t got = read_some(c, s->read_buffer + kept, CONN_READ_SIZE - kept);
    if (got == 0 || (kept == 0 && begins_tls(c, s->read_buffer, got)))
        return false;
    if (kept > 0)
        memcpy(s->read_buffer, buf_data(&c->in), kept);
    buf_clear(&c->in);
    bool more = false;
    const struct bytes input = bytes_of(s->read_buffer, kept + got);
    const size_t used = parse(c, input, &more);
    if (used < input.size && c->state < CONN_CLOSING)
        buf_append_bytes(&c->in, bytes_from(input, used));
    return more;
}

/* While blocked: its requests have to wait, but its end is to be noticed. Of a connection that was
 * reset the kernel tells only those who read or write (libevent makes no EV_CLOSED of EPOLLERR). */
static void read_ahead(struct conn *c)
{
    struct server *s = c->server;
    if (c->is_readable && c->in.size < CONN_READ_SIZE) {
        c->is_readable = false;
        const size_t got = read_some(c, s->read_buffer, CONN_READ_SIZE);
        if (got > 0)
            buf_append_bytes(&c->in, bytes_of(s->read_buffer, got));
        c->missing -= MIN(c->missing, got);
    }
    c->waits = c->waits || c->in.size > 0;
}

/* Reading is switched off when something has come while nothing more may be taken: the kernel's
 * buffer, and then the client, have to wait. Most clients send nothing before they are answered:
 * that spares them two system calls. */
static void watch_socket(struct conn *c)
{
    const bool may_read = c->blocked != NULL ? c->in.size < CONN_READ_SIZE
                                             : !c->waits && conn_may_take_requests(c) &&
                                                   intake_may_read(c);
    const bool wanted = c->state < CONN_CLOSING && !c->has_ended && may_read;
    const bool is_silent = !c->is_readable && c->state < CONN_CLOSING && !c->has_ended;
    if (c->state != CONN_CLOSED && (wanted || !is_silent))
        conn_watch_input(c, wanted);
}

/* Nothing more comes: it closes behind the replies to what came. But a client that waits for what
 * others do counts as gone, as in Redis: what is popped for it would be lost if it is, and nothing
 * tells the two apart. */
static void end_input(struct conn *c)
{
    if (c->blocked != NULL) {
        slots_forget(c);
        c->waits = false;
    }
    if (!c->waits)
        c->state = MAX(c->state, CONN_CLOSING);
}

/* Reads and parses; true: there is more to do at once. */
static bool take_input(struct conn *c)
{
    if (c->blocked != NULL) {
        read_ahead(c);
        return false;
    }
    if (!conn_may_take_requests(c)) {
        c->waits = c->waits || c->in.size > 0;
        return false;
    }
    if (c->waits) {
        c->waits = false;
        return parse_own(c);
    }
    if (!c->is_readable || !intake_may_read(c))
        return false;
    c->is_readable = false;
    c->server->stats.reads++;
    c->reads++;
    return fits_shared(c) ? read_into_shared(c) : read_into_own(c);
}

static bool conn_turn(struct conn *c)
{
    c->active_ms = c->server->now_ms;
    c->delays_stop = conn_delays_stop(c); /* an I/O thread may have sent it since */
    conn_socket_place(c);
    bool more = c->state < CONN_CLOSING && take_input(c);
    if (c->has_ended || (c->has_hung_up && c->blocked != NULL))
        end_input(c);
    c->has_hung_up = false;
    if (c->state == CONN_CLOSING && c->slot_count == 0 && c->out.size == 0 && c->transfer == NULL)
        conn_close(c, "done");
    else if (c->state == CONN_CLOSING)
        conn_note_output(c);
    intake_note(c);
    client_memory_note(c);
    watch_socket(c);
    if (c->stream.has_more && c->reads_enabled && c->state != CONN_CLOSED)
        more = c->is_readable = true;
    return more;
}

/* BUSY would end a MIGRATE between the copy of its keys and their deletion, and an UNSUBSCRIBE
 * between two slices. */
static bool waits_for_script(const struct conn *c)
{
    const struct conn *caller = c->server->busy.caller;
    return caller != NULL && (c == caller || c->is_mover || c->subscriber.is_leaving);
}

static void serve(struct conn *c)
{
    if (waits_for_script(c) || conn_turn(c))
        conn_make_ready(c);
}

bool conns_turn(struct server *s)
{
    struct queue now;
    queue_init(&now);
    io_threads_take(s->io);
    while (!queue_is_empty(&s->ready))
        queue_push_back(&now, queue_pop_front(&s->ready));
    for (struct conn *c; (c = lines_next(s)) != NULL;) {
        lines_leave(c);
        serve(c);
    }
    struct queue_node *node;
    while ((node = queue_pop_front(&now)) != NULL) {
        struct conn *c = container_of(node, struct conn, ready_node);
        c->is_ready = false;
        serve(c);
    }
    return !queue_is_empty(&s->ready);
}

void conns_resume(struct server *s)
{
    struct queue_node *node = queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node)) {
        struct conn *c = container_of(node, struct conn, node);
        if (c->waits)
            conn_make_ready(c);
    }
}

/* --- from time to time ------------------------------------------------------------------------ */

/* The server does not take its request yet, and not for replies that the client leaves unread. */
static bool is_held(const struct conn *c)
{
    return conn_may_take_requests(c) && (c->waits || !intake_may_read(c));
}

void conns_cron(struct server *s)
{
    client_memory_cron(s);
    outlet_cron(s);
    conns_look_at_load(s);
    if (s->shard != NULL)
        shard_note_load(s->shard, s->io_load.is_high);
    const uint64_t idle_max_ms = (uint64_t)s->config.timeout * 1000;
    struct queue_node *node = queue_first(&s->conns), *next;
    for (; node != NULL; node = next) {
        next = queue_next(&s->conns, node);
        struct conn *c = container_of(node, struct conn, node);
        if (shed_ends(c))
            continue;
        if (idle_max_ms > 0 && is_held(c))
            c->active_ms = s->now_ms;
        const uint64_t idle_ms = s->now_ms > c->active_ms ? s->now_ms - c->active_ms : 0;
        const bool is_own = c->is_follower || c->is_mover; /* they wait for other servers */
        const bool is_replica = c->feed != NULL || c->transfer != NULL; /* silent while it loads */
        if (idle_max_ms > 0 && idle_ms > idle_max_ms && c->slot_count == 0 && !c->is_monitor &&
            !is_own && !is_replica && !pubsub_is_subscriber(c) && !conn_socket_has_input(c) &&
            !conn_socket_has_room(c)) {
            s->stats.idle_closes++;
            conn_close(c, "idle");
            continue;
        }
        const bool is_unread = (c->blocked != NULL || c->has_ended) && !c->reads_enabled;
        if (c->is_unwatched || (is_unread && conn_socket_has_failed(c))) {
            conn_lose(c);
            continue;
        }
        if (conn_sendable_bytes(c) >= CONN_READ_SIZE) /* others' replies may have gone (outlet.h) */
            conn_go_on(c);
        if (conn_unsent_bytes(c) > 0)
            conn_check_output(c);
        else if (idle_ms > 2000 && c->out.capacity > 0) {
            buf_clear(&c->out);
            outlet_note(c, 0);
        }
    }
}
