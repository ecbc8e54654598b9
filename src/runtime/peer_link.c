/* peer_link.c -- whom this node dials: a link for each peer and channel, and the transport port.
 *
 *   (resolve ->) dial -> [connection, peer.c] -> up -> broken -> dial at once -> refused -> after a
 *   while -> ...
 *
 * A name is looked up for each attempt, except for the one right after a break: failover does not
 * wait for a name server. While none answers, the address that worked last is dialed. Where
 * the name fails, a node that has dialed this one is tried at the source of that connection. */

#define _GNU_SOURCE /* memrchr */
#include "runtime/chaos.h"
#include "runtime/peer_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/panic.h"
#include "node/consensus.h"
#include "node/wire.h"
#include "runtime/peer_socket.h"

#define OUT_BYTES_MAX (64u << 20)  /* unsent: twice what Raft and an origin have in flight */
#define BACKOFF_MIN_MS 10
#define BACKOFF_MAX_MS 1000

/* --- hints ------------------------------------------------------------------------------------ */

/* host:port, [v6]:port */
static bool parse_hint(const char *text, size_t size, struct peer_address *address)
{
    const char *colon = memrchr(text, ':', size);
    if (colon == NULL || colon == text)
        return false;
    size_t host_size = (size_t)(colon - text);
    const bool is_bracketed = host_size > 2 && text[0] == '[' && colon[-1] == ']';
    text += is_bracketed;
    host_size -= is_bracketed ? 2 : 0;
    char *end;
    const long port = strtol(colon + 1, &end, 10);
    if (host_size >= HOST_MAX || (*end != '\0' && *end != ' ') || port < 1 || port > 65535)
        return false;
    *address = (struct peer_address){.port = (uint16_t)port};
    memcpy(address->host, text, host_size);
    return true;
}

enum status peer_hints_parse(struct peers *p, const char *hints, struct error *e)
{
    for (const char *at = hints == NULL ? "" : hints; *at != '\0'; at += strspn(at, " ")) {
        const size_t size = strcspn(at, " ");
        if (p->hint_count == HINTS_MAX)
            return fail(e, STATUS_INVALID, "peer: more than %d addresses", HINTS_MAX);
        if (!parse_hint(at, size, &p->hints[p->hint_count++]))
            return fail(e, STATUS_INVALID, "peer: '%.*s' is not host:peer-port",
                        (int)MIN(size, 100), at);
        at += size;
    }
    return STATUS_OK;
}

/* --- links ------------------------------------------------------------------------------------ */

/* To the next address that was found; false and errno: all the rest fail at once. */
static bool connect_next(struct link *l)
{
    while (l->tried < l->found.count) {
        const struct socket_address *at = &l->found.addresses[l->tried++];
        const int fd = peer_socket_connect((const struct sockaddr *)&at->storage, at->size);
        if (fd >= 0) {
            l->conn = peer_conn_new(l->peers, l, fd);
            return true;
        }
    }
    return false;
}

void link_missed(struct link *l, bool refused, const char *why)
{
    if (!connect_next(l))
        link_lost(l, false, refused, why);
}

static void dial_found(struct link *l)
{
    l->tried = 0;
    if (!connect_next(l)) /* a lack of descriptors here says nothing of the node there */
        link_lost(l, false, errno != EMFILE && errno != ENFILE, strerror(errno));
}

/* false: no such address is known for what is dialed. */
static bool dial_last_up(struct link *l)
{
    if (l->last_up.size == 0 || !address_equal(&l->dialed, &l->address))
        return false;
    l->found = (struct lookup_result){.addresses = {l->last_up}, .count = 1};
    dial_found(l);
    return true;
}

static void end_lookup(struct link *l)
{
    const int fd = event_get_fd(l->resolving);
    event_free(l->resolving);
    l->resolving = NULL;
    close(fd);
}

static void on_resolved(evutil_socket_t fd, short what, void *context)
{
    (void)what;
    struct link *l = context;
    lookup_read(fd, &l->found);
    end_lookup(l);
    if (l->found.count > 0)
        dial_found(l);
    else if (!lookup_is_undecided(&l->found) || !dial_last_up(l))
        link_lost(l, false, false, gai_strerror(l->found.outcome));
}

static void link_resolve(struct link *l)
{
    const int fd = lookup_begin(l->dialed.host, l->dialed.port);
    if (fd < 0) {
        if (!dial_last_up(l))
            link_lost(l, false, false, strerror(errno));
        return;
    }
    l->resolving = peer_event_make(l->peers, fd, EV_READ, on_resolved, l);
    if (event_add(l->resolving, NULL) != 0) {
        end_lookup(l);
        link_lost(l, false, false, "its lookup cannot be watched");
        return;
    }
    peer_socket_ring(fd, l->peers->bell);
}

/* Where a node may be: at its address, at the source of its own connection, at a hint, or where
 * this node was before it moved. */
enum { PLACE_ADDRESS, PLACE_SOURCE, PLACE_FIRST_HINT };

static uint32_t place_count(const struct peers *p)
{
    return PLACE_FIRST_HINT + p->hint_count + (p->former.port != 0);
}

/* Caches give the old address of a name long after its node is back at a new one, and meanwhile a
 * rolling restart stops the next node. Only between voters: a name that never works must fail an
 * addition, not the next restart of all. false: it announces no name, or has no connection here. */
static bool find_source(const struct link *l, struct peer_address *source)
{
    struct lookup_result numeric;
    if (l->peers->consensus == NULL || !consensus_votes_with(l->peers->consensus, l->to))
        return false;
    if (lookup_now(l->address.host, l->address.port, AI_NUMERICHOST, &numeric))
        return false;
    struct queue *incoming = &l->peers->incoming;
    for (struct queue_node *at = queue_first(incoming); at != NULL; at = queue_next(incoming, at)) {
        const struct peer_conn *c = container_of(at, struct peer_conn, node);
        if (c->state == CONN_UP && c->hello.from == l->to &&
            address_equal(&c->hello.announce, &l->address)) {
            *source = (struct peer_address){.port = l->address.port};
            memcpy(source->host, c->source, sizeof(c->source));
            return true;
        }
    }
    return false;
}

/* Sets dialed to the place whose turn it is. */
static void choose_place(struct link *l)
{
    const struct peers *p = l->peers;
    if (l->attempts % place_count(p) == PLACE_SOURCE) {
        if (find_source(l, &l->dialed))
            return;
        l->attempts++;
    }
    const uint32_t place = l->attempts % place_count(p);
    if (place == PLACE_ADDRESS)
        l->dialed = l->address;
    else if (place < PLACE_FIRST_HINT + p->hint_count)
        l->dialed = p->hints[place - PLACE_FIRST_HINT];
    else
        l->dialed = p->former;
}

static void link_dial(struct link *l)
{
    CHECK(l->conn == NULL);
    if (l->resolving != NULL)
        return;
    choose_place(l);
    l->dialed_us = clock_boot_us();
    const bool has_just_broken = l->has_just_broken;
    l->has_just_broken = false;
    if (lookup_now(l->dialed.host, l->dialed.port, AI_NUMERICHOST, &l->found))
        dial_found(l);
    else if (!has_just_broken || !dial_last_up(l))
        link_resolve(l);
}

static void on_retry(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    link_dial(context);
}

/* The words may be those of any program, and go into replies. */
static void note_failure(struct link *l, const char *why)
{
    size_t size = 0;
    for (; why[size] != '\0' && size < sizeof(l->failure) - 1; size++)
        l->failure[size] = why[size] >= ' ' && why[size] <= '~' ? why[size] : '?';
    l->failure[size] = '\0';
}

/* A broken connection is dialed anew at once: whether that is refused tells a dead process from a
 * bad network, and Raft wants to know. */
void link_lost(struct link *l, bool was_up, bool refused, const char *why)
{
    struct peers *p = l->peers;
    l->conn = NULL;
    const uint32_t place = l->attempts % place_count(p);
    const uint32_t reason = crc32c(0, bytes_from_string(why));
    if (l->logged[place] != reason) {
        l->logged[place] = reason;
        log_warn("peer", was_up ? "connection lost" : "cannot connect",
                 "node=%" PRIu64 " address=%s:%u why=\"%s\"", l->to, l->dialed.host,
                 (unsigned)l->dialed.port, why);
    }
    if (!was_up && place == 0)
        note_failure(l, why);
    p->stats.refusals += refused;
    l->has_just_broken = was_up;
    if (was_up && (place == PLACE_SOURCE || address_equal(&l->dialed, &l->address)))
        l->last_up = l->found.addresses[l->tried - 1];
    uint32_t wait_ms = 0;
    if (!was_up) {
        l->backoff_ms = MIN(MAX(l->backoff_ms * 2, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
        wait_ms = l->backoff_ms + (uint32_t)prng_below(&p->prng, l->backoff_ms);
    }
    const struct timeval wait = peer_milliseconds(wait_ms);
    event_add(l->retry, &wait);
    const bool by_hint = place != PLACE_ADDRESS; /* says nothing of the node */
    rival_note_failure(l, why);
    if (was_up)
        l->attempts = 0;
    else if (!rival_is_suspected(p)) /* else hints might lead copies to each other */
        l->attempts++;
    if (p->consensus == NULL || (!was_up && (!refused || by_hint)))
        return;
    consensus_peer_event(p->consensus, l->to, l->channel, was_up ? PEER_BROKEN : PEER_REFUSED);
    p->wake(p->context);
}

static void dial_anew(struct peer_conn *c)
{
    struct link *l = c->link;
    const struct timeval at_once = peer_milliseconds(0);
    peer_conn_free(c);
    l->conn = NULL;
    event_add(l->retry, &at_once);
}

void link_meets_older(struct peer_conn *c)
{
    c->link->meets_older = true;
    c->link->dials_plain = c->stream.tls == NULL;
    dial_anew(c);
}

void link_meets_plain(struct peer_conn *c)
{
    c->link->dials_plain = true;
    dial_anew(c);
}

/* Without this a node that starts, or whose cable is back, waits for the end of our pause, or for
 * the next SYN; and until then it cannot give its vote if the leader dies. */
void links_dial_now(struct peers *p, uint64_t to)
{
    const struct timeval at_once = peer_milliseconds(0);
    for (size_t i = 0; i < p->link_count; i++) {
        struct link *l = p->links[i];
        if (l->to != to || (l->conn != NULL && l->conn->state != CONN_CONNECTING))
            continue;
        if (l->resolving != NULL)
            continue; /* it is about to be dialed: a second time would be one too many */
        if (l->conn != NULL)
            peer_conn_free(l->conn);
        l->conn = NULL;
        l->backoff_ms = 0;
        l->attempts = 0; /* at its address, whichever hint's turn it was */
        event_add(l->retry, &at_once);
    }
}

void link_free(struct link *l)
{
    if (l->resolving != NULL)
        end_lookup(l);
    if (l->conn != NULL)
        peer_conn_free(l->conn);
    event_free(l->retry);
    free(l);
}

static struct link *link_find(struct peers *p, uint64_t to, enum peer_channel channel)
{
    for (size_t i = 0; i < p->link_count; i++)
        if (p->links[i]->to == to && p->links[i]->channel == channel)
            return p->links[i];
    return NULL;
}

static void link_drop(struct peers *p, uint64_t to, enum peer_channel channel)
{
    for (size_t i = 0; i < p->link_count; i++) {
        if (p->links[i]->to != to || p->links[i]->channel != channel)
            continue;
        link_free(p->links[i]);
        p->links[i] = p->links[--p->link_count];
        return;
    }
}

/* --- the transport port ----------------------------------------------------------------------- */

static void port_send(void *context, uint64_t to, enum peer_channel channel,
                      const struct bytes *parts, size_t part_count)
{
    struct peers *p = context;
    const struct link *l = link_find(p, to, channel);
    struct peer_conn *c = l == NULL ? NULL : l->conn;
    if (c == NULL || c->state != CONN_UP || (p->chaos != NULL && chaos_drops_out(p->chaos, to))) {
        p->stats.frames_dropped++;
        return;
    }
    size_t size = 0;
    for (size_t i = 0; i < part_count; i++)
        size += parts[i].size;
    CHECK(size <= WIRE_FRAME_MAX);
    if (c->out.size + size > OUT_BYTES_MAX) {
        p->stats.frames_dropped++;
        peer_conn_end(c, false, "it takes nothing any more");
        return;
    }
    char head[32];
    const int head_size = snprintf(head, sizeof(head), "$%zu\r\n", size);
    buf_reserve(&c->out, size + (size_t)head_size + 2);
    buf_append(&c->out, head, (size_t)head_size);
    for (size_t i = 0; i < part_count; i++)
        buf_append_bytes(&c->out, parts[i]);
    buf_append(&c->out, "\r\n", 2);
    p->stats.frames_sent++;
    peer_conn_soon(c);
}

static size_t port_unsent(void *context, uint64_t to, enum peer_channel channel)
{
    const struct link *l = link_find(context, to, channel);
    return l == NULL || l->conn == NULL || l->conn->state != CONN_UP ? 0 : l->conn->out.size;
}

static const char *port_failure(void *context, uint64_t to)
{
    const struct link *l = link_find(context, to, CHANNEL_CONTROL);
    return l == NULL ? "" : l->failure;
}

static void port_peer(void *context, uint64_t node, const struct peer_address *address)
{
    struct peers *p = context;
    for (int channel = 0; channel < 2; channel++) {
        link_drop(p, node, (enum peer_channel)channel);
        if (address == NULL)
            continue;
        if (p->link_count == LINKS_MAX) {
            log_error("peer", "too many peers", "node=%" PRIu64, node);
            return;
        }
        struct link *l = xcalloc(1, sizeof(*l));
        l->peers = p;
        l->to = node;
        l->channel = (enum peer_channel)channel;
        l->address = *address;
        l->retry = peer_event_make(p, -1, 0, on_retry, l);
        p->links[p->link_count++] = l;
        event_active(l->retry, EV_TIMEOUT, 0); /* dials from the loop, not from within a turn */
    }
}

static void port_place(void *context, const struct peer_address *address)
{
    struct peers *p = context;
    const bool is_here = address->port == p->announce.port &&
                         (p->announce.host[0] == '\0' || address_equal(address, &p->announce));
    p->former = is_here ? (struct peer_address){0} : *address;
}

struct transport_port peers_transport(struct peers *p)
{
    return (struct transport_port){p, port_send, port_peer, port_place, port_unsent, port_failure};
}
