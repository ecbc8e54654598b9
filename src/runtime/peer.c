/* peer.c -- the peer channel (peer.h): RESP over TCP, parsed by hiredis.
 *
 * Handlers only note what came (consensus_receive_block, consensus_peer_event) and wake the loop;
 * the turn sends into buffers, peers_flush() writes each of them once. Bytes of strangers are
 * bounded by HANDSHAKE_BYTES_MAX and HANDSHAKE_MS, those of peers by WIRE_FRAME_MAX; whatever is
 * not understood ends the connection. */

#include "runtime/chaos.h"
#include "runtime/peer_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "node/block.h"
#include "node/consensus.h"
#include "node/wire.h"
#include "runtime/peer_reply.h"
#include "runtime/peer_socket.h"

#define INCOMING_MAX (PEER_SOCKETS_MAX - LINKS_MAX) /* accepted, strangers included */
#define HANDSHAKE_MS 2000
#define HANDSHAKE_BYTES_MAX 4096
#define READ_BYTES (64u << 10)
#define READS_PER_EVENT 8    /* then the other connections have their turn */
#define RECORDS_PER_EVENT 32 /* the same in TLS, of at most 16 KiB each */
#define COMPLAINT_US 1000000 /* between two log lines about strangers */

/* --- connections ------------------------------------------------------------------------------ */

static void wake(struct peers *p)
{
    p->wake(p->context);
}

/* Strangers may come as often as they like: one line a second tells of them. */
static void complain(struct peers *p, const char *text)
{
    p->stats.strangers++;
    p->complaints++;
    const uint64_t now_us = clock_boot_us();
    if (p->complained_us != 0 && now_us - p->complained_us < COMPLAINT_US)
        return;
    log_warn("peer", "refused a connection", "why=\"%s\" refusals=%" PRIu64, text, p->complaints);
    p->complained_us = now_us;
    p->complaints = 0;
}

void peer_conn_free(struct peer_conn *c)
{
    struct peers *p = c->peers;
    if (p->current == c)
        p->current = NULL;
    if (c->state == CONN_UP)
        p->stats.connections--;
    if (c->link == NULL) {
        queue_remove(&c->node);
        p->incoming_count--;
    }
    if (c->is_dirty)
        queue_remove(&c->dirty);
    event_free(c->readable);
    event_free(c->writable);
    event_free(c->timeout);
    redisReaderFree(c->reader);
    buf_clear(&c->out);
    buf_clear(&c->said);
    buf_clear(&c->answered);
    SSL_free(c->securing);
    stream_close(&c->stream);
    free(c);
}

void peer_conn_end(struct peer_conn *c, bool refused, const char *why)
{
    struct link *l = c->link;
    const bool was_up = c->state == CONN_UP, was_made = c->state != CONN_CONNECTING;
    struct peers *p = c->peers;
    peer_conn_free(c);
    if (!was_made)
        link_missed(l, refused, why);
    else if (l != NULL)
        link_lost(l, was_up, refused, why);
    else if (!was_up)
        complain(p, why);
}

static const char *broken_text(const struct peer_conn *c)
{
    return c->stream.tls != NULL ? peer_tls_broken_text() : strerror(errno);
}

static void conn_write(struct peer_conn *c)
{
    while (c->out.size > 0) {
        const ssize_t written = stream_write(&c->stream, buf_data(&c->out), c->out.size);
        if (written == STREAM_AGAIN) {
            c->waits_writable = true;
            if (event_add(c->writable, NULL) != 0)
                peer_conn_end(c, false, "its socket cannot be watched");
            return;
        }
        if (written < 0) {
            peer_conn_end(c, false, broken_text(c));
            return;
        }
        c->peers->stats.bytes_sent += (uint64_t)written;
        buf_consume(&c->out, (size_t)written);
    }
}

void peer_conn_soon(struct peer_conn *c)
{
    if (c->is_dirty || c->waits_writable)
        return;
    c->is_dirty = true;
    queue_push_back(&c->peers->dirty, &c->dirty);
}

void peers_flush(struct peers *p)
{
    struct queue_node *node;
    while ((node = queue_pop_front(&p->dirty)) != NULL) {
        struct peer_conn *c = container_of(node, struct peer_conn, dirty);
        c->is_dirty = false;
        conn_write(c);
    }
}

/* --- events of connections -------------------------------------------------------------------- */

static void take_frame(struct peer_conn *c, struct peer_reply *r)
{
    struct peers *p = c->peers;
    if (r->type != REDIS_REPLY_STRING || r->text->size > WIRE_FRAME_MAX) {
        peer_conn_end(c, false, "not a frame");
        return;
    }
    p->stats.frames_received++;
    if (p->consensus == NULL || (p->chaos != NULL && chaos_drops_in(p->chaos)))
        return;
    struct block *frame = r->text;
    r->text = NULL;
    consensus_receive_block(p->consensus, c->hello.from, frame);
}

/* May end c; the caller looks at peers.current. */
static void take_reply(struct peer_conn *c, struct peer_reply *r)
{
    if (c->state != CONN_UP)
        peer_handshake_take(c, r);
    else if (c->link == NULL)
        take_frame(c, r);
    else
        peer_conn_end(c, false, "the listener spoke out of turn");
}

/* Feeds what was read; false when that was the end of c. */
static bool conn_feed(struct peer_conn *c, const char *data, size_t size)
{
    struct peers *p = c->peers;
    if (redisReaderFeed(c->reader, data, size) != REDIS_OK) {
        peer_conn_end(c, false, "not RESP");
        return false;
    }
    p->current = c;
    for (;;) {
        void *object = NULL;
        if (redisReaderGetReply(c->reader, &object) != REDIS_OK) {
            peer_conn_end(c, false, "not RESP");
            return false;
        }
        if (object == NULL)
            break;
        take_reply(c, object);
        peer_reply_free(object);
        if (p->current == NULL)
            return false;
    }
    p->current = NULL;
    const size_t unparsed = c->reader->len - c->reader->pos;
    if (unparsed > (c->state == CONN_UP ? WIRE_FRAME_MAX + 64 : HANDSHAKE_BYTES_MAX)) {
        peer_conn_end(c, false, "a frame larger than there are");
        return false;
    }
    return true;
}

/* What the connection speaks is settled, and may be read. false: not yet, or c has ended. */
static bool is_settled(struct peer_conn *c)
{
    if (c->state == CONN_SECURING) {
        if (peer_tls_proceed(c))
            peer_handshake_begin(c);
        return false;
    }
    if (c->securing != NULL)
        return peer_tls_proceed(c);
    return c->has_begun || c->link != NULL || peer_tls_accept(c);
}

/* In TLS a short read does not say that the socket is empty. */
static void conn_read(struct peer_conn *c)
{
    struct peers *p = c->peers;
    char data[READ_BYTES];
    const size_t enough = c->stream.tls == NULL ? sizeof(data) : 1;
    const int reads_max = c->stream.tls == NULL ? READS_PER_EVENT : RECORDS_PER_EVENT;
    size_t bytes = 0;
    for (int reads = 0; reads < reads_max && bytes < READS_PER_EVENT * sizeof(data); reads++) {
        const ssize_t size = stream_read(&c->stream, data, sizeof(data));
        if (size == STREAM_AGAIN)
            return;
        if (size <= 0) {
            const bool refused = c->stream.tls != NULL && c->state != CONN_UP; /* our certificate */
            peer_conn_end(c, refused,
                          size == STREAM_ENDED ? "closed by the other side" : broken_text(c));
            return;
        }
        bytes += (size_t)size;
        p->stats.bytes_received += (uint64_t)size;
        if (!conn_feed(c, data, (size_t)size) || (size_t)size < enough)
            return;
    }
}

static void on_readable(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    struct peer_conn *c = context;
    struct peers *p = c->peers;
    if (c->state == CONN_UP && c->link == NULL &&
        (p->consensus == NULL || !consensus_ignores(p->consensus, c->hello.from)))
        c->heard_us = clock_boot_us();
    if (is_settled(c))
        conn_read(c);
    wake(p);
}

static void connected(struct peer_conn *c)
{
    const bool secures = c->peers->tls != TLS_REPLICATION_NO && !c->link->dials_plain;
    c->link->dials_plain = false; /* next time TLS may be there */
    if (secures)
        peer_tls_dial(c);
    else
        peer_handshake_begin(c);
}

static void on_writable(evutil_socket_t fd, short what, void *context)
{
    (void)what;
    struct peer_conn *c = context;
    if (c->securing != NULL) {
        if (is_settled(c))
            conn_read(c);
        return;
    }
    if (c->state != CONN_CONNECTING) {
        struct peers *p = c->peers;
        c->waits_writable = false;
        conn_write(c);
        wake(p); /* publishers may wait for that */
        return;
    }
    const int outcome = peer_socket_outcome(fd);
    if (outcome != 0)
        peer_conn_end(c, true, strerror(outcome));
    else
        connected(c);
}

static void on_timeout(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    peer_conn_end(context, false, "no answer in time");
}

struct timeval peer_milliseconds(uint32_t ms)
{
    return (struct timeval){.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};
}

struct event *peer_event_make(struct peers *p, int fd, short what, event_callback_fn handler,
                              void *context)
{
    struct event *e = event_new(p->base, fd, what, handler, context);
    if (e == NULL)
        panic("out of memory for an event");
    return e;
}

struct peer_conn *peer_conn_new(struct peers *p, struct link *l, int fd)
{
    struct peer_conn *c = xcalloc(1, sizeof(*c));
    c->peers = p;
    c->link = l;
    stream_tcp_init(&c->stream, fd);
    c->state = l == NULL ? CONN_WAITS_HELLO : CONN_CONNECTING;
    c->readable = peer_event_make(p, fd, EV_READ | EV_PERSIST, on_readable, c);
    c->writable = peer_event_make(p, fd, EV_WRITE, on_writable, c);
    c->timeout = peer_event_make(p, -1, 0, on_timeout, c);
    peer_socket_ring(fd, p->bell);
    c->reader = redisReaderCreateWithFunctions(&peer_reply_functions);
    if (c->reader == NULL)
        panic("out of memory for a reader");
    c->reader->maxbuf = 1 << 20; /* kept when empty */
    const struct timeval limit = peer_milliseconds(HANDSHAKE_MS);
    event_add(c->timeout, &limit);
    if (l != NULL) {
        event_add(c->writable, NULL);
        return c;
    }
    event_add(c->readable, NULL);
    queue_push_back(&p->incoming, &c->node);
    p->incoming_count++;
    return c;
}

static void rest_listeners(struct peers *p)
{
    const struct timeval rest = peer_milliseconds(LISTEN_REST_MS);
    for (size_t i = 0; i < p->listeners.count; i++) {
        event_del(p->acceptable[i]);
        peer_socket_hush(p->listeners.fd[i], p->bell);
    }
    event_add(p->again, &rest);
}

static void start_accepting(struct peers *p)
{
    bool is_watched = true;
    for (size_t i = 0; i < p->listeners.count; i++) {
        is_watched = event_add(p->acceptable[i], NULL) == 0 && is_watched;
        peer_socket_ring(p->listeners.fd[i], p->bell);
    }
    if (!is_watched)
        rest_listeners(p);
}

static void on_rested(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    start_accepting(context);
}

static void on_acceptable(evutil_socket_t fd, short what, void *context)
{
    (void)what;
    struct peers *p = context;
    for (;;) {
        const int accepted = peer_socket_accept(fd);
        if (accepted < 0 && listen_must_rest(&p->rest, "peer", errno))
            rest_listeners(p);
        if (accepted < 0)
            return;
        if (p->incoming_count < INCOMING_MAX) {
            peer_conn_new(p, NULL, accepted);
            continue;
        }
        close(accepted);
        complain(p, "too many connections");
    }
}

/* --- all -------------------------------------------------------------------------------------- */

enum status peers_open(const struct peers_options *options, struct peers **peers, struct error *e)
{
    CHECK(options->wake != NULL);
    CHECK(options->build.level > 0);
    const size_t secret_size = options->secret == NULL ? 0 : strlen(options->secret);
    if (secret_size == 0 || secret_size >= PEER_SECRET_MAX)
        return fail(e, STATUS_INVALID,
                    "the cluster's secret (cluster-secret) must have 1 to %d bytes",
                    PEER_SECRET_MAX - 1);
    struct peer_sockets listeners;
    const enum status status = peer_socket_listen(options->bind, options->bind_port, &listeners, e);
    if (status != STATUS_OK)
        return status;

    struct peers *p = xcalloc(1, sizeof(*p));
    p->base = options->base;
    p->bell = options->bell;
    p->identity = options->identity;
    memcpy(p->secret, options->secret, secret_size);
    p->chaos = options->chaos;
    p->certificates = options->certificates;
    p->tls = options->tls;
    p->announce = options->announce;
    p->build = options->build;
    p->build.speaks_tls |= p->tls != TLS_REPLICATION_NO;
    prng_seed(&p->prng, options->seed);
    p->wake = options->wake;
    p->found_copy = options->found_copy;
    p->context = options->context;
    p->listeners = listeners;
    queue_init(&p->incoming);
    queue_init(&p->dirty);
    for (size_t i = 0; i < listeners.count; i++)
        p->acceptable[i] =
            peer_event_make(p, listeners.fd[i], EV_READ | EV_PERSIST, on_acceptable, p);
    p->again = peer_event_make(p, -1, 0, on_rested, p);
    start_accepting(p);
    const enum status hints = peer_hints_parse(p, options->hints, e);
    if (hints != STATUS_OK) {
        peers_close(p);
        return hints;
    }
    *peers = p;
    return STATUS_OK;
}

void peers_close(struct peers *p)
{
    if (p == NULL)
        return;
    p->consensus = NULL;
    while (p->link_count > 0)
        link_free(p->links[--p->link_count]);
    struct queue_node *next;
    for (struct queue_node *at = queue_first(&p->incoming); at != NULL; at = next) {
        next = queue_next(&p->incoming, at);
        peer_conn_free(container_of(at, struct peer_conn, node));
    }
    for (size_t i = 0; i < p->listeners.count; i++) {
        event_free(p->acceptable[i]);
        close(p->listeners.fd[i]);
    }
    event_free(p->again);
    memset(p->secret, 0, sizeof(p->secret));
    free(p);
}

void peers_attach(struct peers *p, struct consensus *c)
{
    p->consensus = c;
}

void peers_identify(struct peers *p, const struct log_identity *identity)
{
    CHECK(p->identity.node_id == 0);
    p->identity = *identity;
    struct queue_node *next;
    for (struct queue_node *at = queue_first(&p->incoming); at != NULL; at = next) {
        next = queue_next(&p->incoming, at);
        peer_handshake_judge_again(container_of(at, struct peer_conn, node));
    }
}

uint16_t peers_port(const struct peers *p)
{
    return peer_socket_port(p->listeners.fd[0]);
}

void peers_stats(const struct peers *p, struct peers_stats *stats)
{
    *stats = p->stats;
}
