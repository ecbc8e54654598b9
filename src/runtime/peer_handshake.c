/* peer_handshake.c -- who is at the other end of a connection (docs/PEER-CHANNEL.md).
 *
 *   dialed (peer_link.c)   CONNECTING -> HELLO_SENT -> PROOF_SENT -> UP: we send frames
 *   accepted               WAITS_HELLO -> CHALLENGED -> UP: every bulk string is a frame for us
 *                          (with TLS before HELLO: peer_tls.c) */

#include "runtime/peer_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "machine/entry.h"
#include "node/block.h"
#include "node/consensus.h"
#include "node/wire.h"
#include "runtime/peer_reply.h"

/* Parts of the handshake are written at once: no turn waits for them. May end c: then false. */
static bool conn_say(struct peer_conn *c, const char *name, struct bytes argument)
{
    buf_printf(&c->out, "*2\r\n$%zu\r\n%s\r\n$%zu\r\n", strlen(name), name, argument.size);
    buf_append_bytes(&c->out, argument);
    buf_append_string(&c->out, "\r\n");
    const ssize_t written = stream_write(&c->stream, buf_data(&c->out), c->out.size);
    if (written != (ssize_t)c->out.size) { /* some hundred bytes that a new socket does not take */
        peer_conn_end(c, false, "the connection broke in the handshake");
        return false;
    }
    buf_reset(&c->out);
    return true;
}

static void conn_say_no(struct peer_conn *c, const char *why)
{
    char line[256];
    const int size = snprintf(line, sizeof(line), "-ERR %.200s\r\n", why);
    const ssize_t written = stream_write(&c->stream, line, (size_t)size);
    (void)written; /* who is refused may as well not hear why */
}

static void conn_refuse(struct peer_conn *c, const char *why)
{
    conn_say_no(c, why);
    peer_conn_end(c, true, why);
}

/* --- the listener's side ---------------------------------------------------------------------- */

static struct incarnation *incarnation_of(struct peers *p, uint64_t node)
{
    for (size_t i = 0; i < p->incarnation_count; i++)
        if (p->incarnations[i].node == node)
            return &p->incarnations[i];
    return NULL;
}

/* Lives of nodes only go forward (§3.9 step 1). */
static bool incarnation_is_fresh(struct peers *p, const struct hello *h)
{
    struct incarnation *known = incarnation_of(p, h->from);
    if (known != NULL && h->incarnation < known->incarnation)
        return false;
    if (known == NULL) {
        if (p->incarnation_count == INCARNATIONS_MAX) /* the one that came first is gone for long */
            memmove(p->incarnations, p->incarnations + 1,
                    --p->incarnation_count * sizeof(*p->incarnations));
        known = &p->incarnations[p->incarnation_count++];
    }
    *known = (struct incarnation){h->from, h->incarnation, h->announce};
    return true;
}

/* Hints may name this node, too. */
static bool is_own(const struct peers *p, const struct hello *h)
{
    for (size_t i = 0; i < p->link_count; i++) {
        const struct peer_conn *dialed = p->links[i]->conn;
        if (dialed != NULL && memcmp(dialed->hello.nonce, h->nonce, sizeof(h->nonce)) == 0)
            return true;
    }
    return false;
}

/* Said to a member that tries its hints, for as long as another is down: only it logs that. */
static const char not_here[] = "this is another node than the one you look for";

/* NULL: welcome, if it knows the secret. */
static const char *objection(const struct peers *p, const struct hello *h)
{
    if (p->identity.node_id == 0)
        return NULL; /* an empty node: whoever has the secret may introduce us */
    if (memcmp(h->cluster_id, p->identity.cluster_id, sizeof(h->cluster_id)) != 0)
        return "this node belongs to another cluster";
    if (h->from == p->identity.node_id && !is_own(p, h))
        return "a second node with this node's id: was its directory copied?";
    if (h->to != p->identity.node_id)
        return not_here;
    return NULL;
}

/* An older build than the cluster has agreed upon: it could not take the log. */
static bool is_too_old(const struct peer_conn *c, char why[static 200])
{
    const struct peers *p = c->peers;
    const uint32_t level = p->consensus == NULL ? 0 : consensus_level(p->consensus);
    if (c->hello.build.level >= level)
        return false;
    snprintf(why, 200,
             "the cluster has feature level %u, version %s knows %u: run the newer "
             "version on node %" PRIu64,
             level, c->hello.build.version, c->hello.build.level, c->hello.from);
    return true;
}

static void take_hello(struct peer_conn *c, const struct peer_reply *r)
{
    char too_old[200];
    struct bytes encoded;
    struct error e;
    if (!peer_reply_is(r, "AVOW.HELLO", &encoded) || encoded.size > HELLO_SIZE_MAX) {
        conn_refuse(c, "this port is for other nodes of the cluster; clients have another one");
        return;
    }
    if (hello_decode(encoded, &c->hello, &e) != STATUS_OK) {
        conn_refuse(c, e.text);
        return;
    }
    const char *why_not = objection(c->peers, &c->hello);
    if (why_not == not_here) {
        conn_say_no(c, why_not);
        c->peers->stats.strangers++;
        peer_conn_free(c);
        return;
    }
    if (why_not == NULL)
        why_not = peer_tls_objection(c, c->hello.build.speaks_tls);
    if (why_not != NULL) {
        conn_refuse(c, why_not);
        return;
    }
    if (is_too_old(c, too_old)) {
        conn_refuse(c, too_old);
        return;
    }
    struct challenge challenge = {.node = c->peers->identity.node_id, .build = c->peers->build};
    prng_secret(challenge.nonce, sizeof(challenge.nonce));
    buf_append_bytes(&c->said, encoded);
    challenge_encode(&challenge, c->hello.version, &c->answered);
    c->state = CONN_CHALLENGED;
    if (conn_say(c, "AVOW.CHALLENGE", buf_bytes(&c->answered)))
        peer_tls_bind(c);
}

/* An empty node may stand where one was that it replaces, also one of another cluster. */
static bool is_same_link(const struct hello *a, const struct hello *b)
{
    return a->from == b->from && a->to == b->to && a->channel == b->channel &&
           memcmp(a->cluster_id, b->cluster_id, sizeof(a->cluster_id)) == 0;
}

/* The connection that c would replace; NULL: none. */
static struct peer_conn *older_of(const struct peer_conn *c)
{
    struct queue *incoming = &c->peers->incoming;
    for (struct queue_node *at = queue_first(incoming); at != NULL; at = queue_next(incoming, at)) {
        struct peer_conn *other = container_of(at, struct peer_conn, node);
        if (other != c && other->state == CONN_UP && is_same_link(&other->hello, &c->hello))
            return other;
    }
    return NULL;
}

static void conn_is_up(struct peer_conn *c)
{
    c->state = CONN_UP;
    c->peers->stats.connections++;
    event_del(c->timeout);
    buf_clear(&c->said);
    buf_clear(&c->answered);
}

/* announce, or if that names no host, the one that host_of() finds. */
static void tell_address(struct peer_conn *c, uint64_t node, const struct peer_address *announce,
                         bool (*host_of)(int fd, char host[static 64]))
{
    struct peers *p = c->peers;
    char host[64];
    struct peer_address address = *announce;
    const bool is_guess = address.host[0] == '\0';
    if (p->consensus == NULL || address.port == 0 || (is_guess && !host_of(c->stream.fd, host)))
        return;
    if (is_guess)
        snprintf(address.host, sizeof(address.host), "%s", host);
    consensus_peer_address(p->consensus, node, &address, is_guess);
    p->wake(p->context);
}

/* Notes the life and the address of a dialer that has the secret; false: it is an older life. An
 * empty node does so once it knows its cluster: other clusters use the same node ids. */
static bool admit(struct peer_conn *c)
{
    if (c->peers->identity.node_id == 0)
        return true;
    if (!incarnation_is_fresh(c->peers, &c->hello))
        return false;
    links_dial_now(c->peers, c->hello.from);
    tell_address(c, c->hello.from, &c->hello.announce, peer_socket_their_host);
    return true;
}

static void take_proof(struct peer_conn *c, const struct peer_reply *r)
{
    struct peers *p = c->peers;
    struct bytes given;
    uint8_t mac[SHA256_SIZE];
    hello_prove(p->secret, PROOF_DIALER, buf_bytes(&c->said), buf_bytes(&c->answered), mac);
    if (!peer_reply_is(r, "AVOW.PROOF", &given) || !sha256_mac_is(mac, given)) {
        conn_refuse(c, "wrong secret: all nodes of a cluster need the same cluster-secret");
        return;
    }
    if (!peer_socket_their_host(c->stream.fd, c->source)) {
        peer_conn_end(c, false, "the connection broke in the handshake");
        return;
    }
    char rival[PEER_REFUSAL_MAX];
    struct peer_conn *older = older_of(c);
    if (older != NULL && rival_defends(older, c, rival)) {
        conn_refuse(c, rival);
        return;
    }
    if (!admit(c)) {
        conn_refuse(c, "an older life of this node: its directory was restored from a copy; "
                       "remove it and add the node anew");
        return;
    }
    hello_prove(p->secret, PROOF_LISTENER, buf_bytes(&c->said), buf_bytes(&c->answered), mac);
    if (!conn_say(c, "AVOW.WELCOME", bytes_of(mac, sizeof(mac))))
        return;
    if (older != NULL) /* its node has given it up, whether we have noticed or not */
        peer_conn_end(older, false, "replaced");
    conn_is_up(c);
    c->heard_us = clock_boot_us();
}

void peer_handshake_judge_again(struct peer_conn *c)
{
    const char *why_not = c->state > CONN_WAITS_HELLO ? objection(c->peers, &c->hello) : NULL;
    if (why_not != NULL)
        peer_conn_end(c, false, why_not);
    else if (c->state == CONN_UP && !admit(c))
        peer_conn_end(c, false, "an older life");
}

/* --- the dialer's side ------------------------------------------------------------------------ */

void peer_handshake_begin(struct peer_conn *c)
{
    struct peers *p = c->peers;
    c->hello = (struct hello){
        .version = c->link->meets_older ? HELLO_VERSION_FIRST : HELLO_VERSION,
        .from = p->identity.node_id,
        .to = c->link->to,
        .incarnation = p->identity.incarnation,
        .channel = c->link->channel,
        .announce = p->announce,
        .build = p->build,
    };
    memcpy(c->hello.cluster_id, p->identity.cluster_id, sizeof(c->hello.cluster_id));
    c->link->meets_older = false; /* next time it may be newer */
    prng_secret(c->hello.nonce, sizeof(c->hello.nonce));
    hello_encode(&c->hello, &c->said);
    c->state = CONN_HELLO_SENT;
    event_add(c->readable, NULL);
    conn_say(c, "AVOW.HELLO", buf_bytes(&c->said));
}

/* Whether r is an error of the other side, which then ended c. */
static bool was_refused(struct peer_conn *c, const struct peer_reply *r)
{
    if (r->type != REDIS_REPLY_ERROR)
        return false;
    char why[160];
    snprintf(why, sizeof(why), "%.*s", (int)MIN(r->text->size, sizeof(why) - 1),
             (const char *)r->text->data);
    const struct consensus *consensus = c->peers->consensus;
    const uint32_t level = consensus == NULL ? 0 : consensus_level(consensus);
    if (hello_is_too_new(why) && c->hello.version != HELLO_VERSION_FIRST &&
        level <= FEATURE_LEVEL_FIRST)
        link_meets_older(c);
    else if (bytes_has_prefix(bytes_from_string(why), BYTES("ERR unknown command")))
        peer_conn_end(c, true, "this is a port for clients; peer-port is 10000 higher by default");
    else
        peer_conn_end(c, true, why);
    return true;
}

static void take_challenge(struct peer_conn *c, const struct peer_reply *r)
{
    struct bytes encoded;
    struct challenge challenge;
    if (was_refused(c, r))
        return;
    if (!peer_reply_is(r, "AVOW.CHALLENGE", &encoded) ||
        !challenge_decode(encoded, c->hello.version, &challenge)) {
        peer_conn_end(c, true, "no node of ours answers there");
        return;
    }
    if (challenge.node != 0 && challenge.node != c->link->to) {
        peer_conn_end(c, true, "another node answers there");
        return;
    }
    const char *const objection = peer_tls_objection(c, challenge.build.speaks_tls);
    if (objection != NULL) {
        peer_conn_end(c, true, objection);
        return;
    }
    c->build = challenge.build;
    c->meets_nobody = challenge.node == 0;
    if (c->meets_nobody && !address_equal(&c->link->dialed, &c->link->address)) {
        peer_conn_end(c, true, "an empty node answers there");
        return;
    }
    buf_append_bytes(&c->answered, encoded);
    peer_tls_bind(c);
    uint8_t mac[SHA256_SIZE];
    hello_prove(c->peers->secret, PROOF_DIALER, buf_bytes(&c->said), buf_bytes(&c->answered), mac);
    c->state = CONN_PROOF_SENT;
    conn_say(c, "AVOW.PROOF", bytes_of(mac, sizeof(mac)));
}

/* A hint does not replace what the node itself announces. Its next hello would undo that, and each
 * change dials anew, with a hello that does the same at the other end: for ever. */
static bool has_moved(const struct link *l)
{
    const struct incarnation *known = incarnation_of(l->peers, l->to);
    return !address_equal(&l->dialed, &l->address) &&
           (known == NULL || !address_equal(&known->announce, &l->address));
}

static void take_welcome(struct peer_conn *c, const struct peer_reply *r)
{
    struct peers *p = c->peers;
    struct link *l = c->link;
    struct bytes given;
    uint8_t mac[SHA256_SIZE];
    if (was_refused(c, r))
        return;
    hello_prove(p->secret, PROOF_LISTENER, buf_bytes(&c->said), buf_bytes(&c->answered), mac);
    if (!peer_reply_is(r, "AVOW.WELCOME", &given) || !sha256_mac_is(mac, given)) {
        peer_conn_end(c, true, "the node there does not know the secret");
        return;
    }
    conn_is_up(c);
    p->stats.connects++;
    l->has_been_up = true;
    l->contested_us = 0;
    l->backoff_ms = 0;
    memset(l->logged, 0, sizeof(l->logged));
    l->failure[0] = '\0';
    log_info("peer", "connected", "node=%" PRIu64 " channel=%s tls=%s", l->to,
             l->channel == CHANNEL_CONTROL ? "control" : "data",
             c->stream.tls != NULL ? "yes" : "no");
    const bool by_hint = has_moved(l);
    const struct peer_address found = l->dialed;
    tell_address(c, p->identity.node_id, &p->announce, peer_socket_own_host);
    if (p->consensus != NULL && l->channel == CHANNEL_CONTROL)
        consensus_peer_build(p->consensus, l->to, &c->build);
    if (p->consensus != NULL)
        consensus_peer_event(p->consensus, l->to, l->channel, PEER_UP);
    if (p->consensus != NULL && c->meets_nobody)
        consensus_peer_event(p->consensus, l->to, l->channel, PEER_EMPTY);
    if (p->consensus != NULL && by_hint) /* its address from now on: dialed there in the turn */
        consensus_peer_address(p->consensus, l->to, &found, false);
    p->wake(p->context);
}

void peer_handshake_take(struct peer_conn *c, const struct peer_reply *r)
{
    switch (c->state) {
    case CONN_WAITS_HELLO:
        take_hello(c, r);
        return;
    case CONN_CHALLENGED:
        take_proof(c, r);
        return;
    case CONN_HELLO_SENT:
        take_challenge(c, r);
        return;
    case CONN_PROOF_SENT:
        take_welcome(c, r);
        return;
    case CONN_CONNECTING:
    case CONN_SECURING:
    case CONN_UP:
        break;
    }
    panic("a connection that is not there has spoken");
}
