/* accept.c -- the leader's side of a proposal; forward.c describes both. */

#include "node/consensus_internal.h"

#include "base/panic.h"
#include "machine/entry.h"

/* Of a node that is gone: should it come back within this term, with batches from before, apply
 * passes over what it knows. */
static struct proposer *place_of_gone(struct consensus *c)
{
    for (uint32_t i = 0; i < c->origin_count; i++)
        if (c->origins[i].node != c->identity.node_id && peer_find(c, c->origins[i].node) == NULL)
            return &c->origins[i];
    return NULL;
}

/* NULL: more origins than nodes that we know. */
static struct proposer *origin_of(struct consensus *c, raft_node node)
{
    if (c->origins_term != c->term) {
        c->origin_count = 0;
        c->origins_term = c->term;
    }
    for (uint32_t i = 0; i < c->origin_count; i++)
        if (c->origins[i].node == node)
            return &c->origins[i];
    struct proposer *o =
        c->origin_count < ORIGINS_MAX ? &c->origins[c->origin_count++] : place_of_gone(c);
    if (o != NULL)
        *o = (struct proposer){.node = node};
    return o;
}

/* What we know of the core is as of the last flush; since then it may have stepped down. */
static bool still_leads(const struct consensus *c, raft_term term)
{
    struct raft_status now;
    raft_status(c->raft, &now);
    return now.role == RAFT_LEADER && now.term == term;
}

static bool propose(struct consensus *c, raft_node node, const struct wire_propose *p)
{
    if (!still_leads(c, p->term))
        return false;
    const bool sets_clock =
        c->level >= FEATURE_LEVEL_CLOCK_SET && entry_batch_sets_clock(p->block, p->count);
    if (sets_clock)
        leader_clock_set(c);
    const struct entry_head head = {
        .format = ENTRY_FORMAT,
        .flags = sets_clock ? ENTRY_SETS_CLOCK : 0,
        .count = (uint16_t)p->count,
        .origin = node,
        .boot = p->boot,
        .batch = p->number,
        .clock_ms = leader_clock_ms(c),
        .seed = prng_next(&c->prng),
    };
    cache_fill(c); /* what the core appended itself, the NOOP of a new leader, comes before */
    buf_reset(&c->scratch);
    entry_encode(&c->scratch, &head, p->block);
    const struct raft_input input = {
        .type = RAFT_PROPOSE, .kind = RAFT_DATA, .size = (uint32_t)c->scratch.size};
    raft_index index;
    if (core_step(c, &input, &index) != STATUS_OK)
        return false;
    CHECK(index == entry_cache_next(&c->cache));
    const struct cached_entry entry = {block_new(buf_bytes(&c->scratch)), c->term, RAFT_DATA};
    entry_cache_put(&c->cache, &entry);
    return true;
}

enum taken accept_batch(struct consensus *c, raft_node node, const struct wire_propose *p,
                        uint64_t *last)
{
    *last = 0;
    if (!is_leader(c) || p->term != c->term)
        return BATCH_REFUSED;
    if (c->space.level == SPACE_NONE)
        return BATCH_BUSY;
    struct proposer *o = origin_of(c, node);
    if (o == NULL)
        return BATCH_BUSY;
    if (p->boot > o->boot)
        *o = (struct proposer){.node = node, .boot = p->boot};
    *last = o->last;
    if (p->boot < o->boot)
        return BATCH_REFUSED;
    if (p->number <= o->last)
        return BATCH_COPY;
    if (p->previous != o->last)
        return BATCH_REFUSED;
    if (!propose(c, node, p))
        return BATCH_BUSY;
    o->last = p->number;
    c->batches_taken++;
    return BATCH_TAKEN;
}

/* What is in the log is applied by all nodes: nonsense must not get there. */
static bool is_sound(const struct wire_propose *p)
{
    return p->count <= ENTRY_REQUESTS_MAX && entry_batch_is_valid(p->block, p->count);
}

void accept_frame(struct consensus *c, raft_node from, const struct wire_propose *p)
{
    if (!is_sound(p)) {
        c->frames_bad++;
        return;
    }
    uint64_t last;
    const enum taken taken = accept_batch(c, from, p, &last);
    if (taken == BATCH_TAKEN)
        step_quietly(c, &(struct raft_input){.type = RAFT_COMMIT_WANTED, .node = from});
    if (taken == BATCH_TAKEN || taken == BATCH_COPY)
        return;
    c->batches_refused++;
    if (!is_leader(c) || p->term != c->term)
        return; /* the origin will hear of the other term, and give the batch up */
    const struct wire_propose_from answer = {p->term, p->boot, last, taken == BATCH_BUSY};
    buf_reset(&c->out);
    wire_encode_propose_from(&c->out, &answer);
    const struct bytes part = buf_bytes(&c->out);
    peers_send_frame(c, from, CHANNEL_DATA, &part, 1);
}
