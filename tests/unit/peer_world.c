#include "test.h"

#include "peer_world.h"

#include <stdio.h>

#include "base/bytes.h"
#include "node/block.h"

/* --- the consensus half ----------------------------------------------------------------------- */

void consensus_receive_block(struct consensus *c, uint64_t from, struct block *frame)
{
    c->frames++;
    c->bytes += frame->size;
    c->from = from;
    block_unref(c->last);
    c->last = frame;
}

void consensus_peer_event(struct consensus *c, uint64_t node, enum peer_channel channel,
                          enum peer_event event)
{
    (void)node;
    unsigned *counts = event == PEER_UP ? c->up : event == PEER_BROKEN ? c->broken : c->refused;
    counts[channel]++;
}

uint32_t consensus_level(const struct consensus *c)
{
    return c->level;
}

bool consensus_votes_with(const struct consensus *c, uint64_t node)
{
    (void)c, (void)node;
    return true;
}

bool consensus_ignores(const struct consensus *c, uint64_t node)
{
    return c->ignored == node;
}

void consensus_peer_build(struct consensus *c, uint64_t node, const struct peer_build *build)
{
    (void)node;
    c->build = *build;
}

void consensus_peer_address(struct consensus *c, uint64_t node, const struct peer_address *address,
                            bool is_guess)
{
    c->addresses++;
    c->told = *address;
    c->told_node = node;
    c->is_guess = is_guess;
}

/* --- nodes ------------------------------------------------------------------------------------ */

struct event_base *base;

static void wake(void *context)
{
    (void)context;
}

struct log_identity identity(uint64_t node)
{
    return (struct log_identity){
        .cluster_id = "the test cluster", .node_id = node, .incarnation = 5};
}

struct peers_options options(uint64_t node)
{
    return (struct peers_options){
        .base = base, .identity = identity(node), .secret = "xyzzy", .bind = "127.0.0.1",
        .announce = {.host = "here", .port = 77}, .build = {.level = 3, .version = "1.2"},
        .seed = node, .wake = wake};
}

void end_open(struct end *end, const struct peers_options *o)
{
    struct error e;
    *end = (struct end){0};
    if (peers_open(o, &end->peers, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    peers_attach(end->peers, &end->consensus);
    end->port = peers_transport(end->peers);
}

void end_close(struct end *end)
{
    peers_close(end->peers);
    block_unref(end->consensus.last);
    *end = (struct end){0};
}

void dial(struct end *from, uint64_t node, const char *host, uint16_t port)
{
    struct peer_address address = {.port = port};
    snprintf(address.host, sizeof(address.host), "%s", host);
    from->port.peer(from->port.context, node, &address);
}

void dial_end(struct end *from, uint64_t node, const struct end *to)
{
    dial(from, node, "127.0.0.1", peers_port(to->peers));
}

void turn(struct end *a, struct end *b)
{
    event_base_loop(base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    if (a->peers != NULL)
        peers_flush(a->peers);
    if (b != NULL && b->peers != NULL)
        peers_flush(b->peers);
}

void run_for(struct end *a, struct end *b, uint64_t us)
{
    const uint64_t end_us = clock_boot_us() + us;
    while (clock_boot_us() < end_us)
        turn(a, b);
}

void send_text(struct end *from, uint64_t to, enum peer_channel channel, const char *text)
{
    const struct bytes parts[] = {BYTES("<"), bytes_from_string(text), BYTES(">")};
    from->port.send(from->port.context, to, channel, parts, 3);
}
