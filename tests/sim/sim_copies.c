/* sim_copies.c -- now and then a node is put back on an older copy of its disk, as when a machine
 * is set back, or a backup of files restored.
 *
 *   copy ... the node starts again, all others hear of it ... the copy takes the disk's place
 *
 * Whatever was acknowledged since must still be there: so it must be found out before it votes, be
 * quarantined, wiped, and become a member again under a new id. */

#include "sim/sim.h"

#include "node/consensus_internal.h"

#define STEP_US 150000

static void take_copy(struct sim *s)
{
    struct sim_copies *c = &s->copies;
    struct sim_node *n = &s->nodes[sim_random(s, s->options.node_count)];
    if (n->node_id == 0)
        return;
    c->node = n;
    c->node_id = n->node_id;
    c->boot = n->boot;
    c->disk = kv_mem_disk_copy(n->disk, prng_next(&s->prng));
}

/* One that was healed before is a learner at first: until it has taken its seat, the voter that it
 * was counts as lost, and a second one that loses its state may leave no majority. */
static bool has_its_seat(const struct consensus *c)
{
    return !config_is_joint(&c->config) && c->config_index <= c->commit_index &&
           node_set_has(&c->config.incoming, c->identity.node_id);
}

/* Durably: then no later majority is without one that knows. */
static bool has_heard(const struct sim_node *other, const struct sim_node *n)
{
    if (!other->up || other->consensus->raft == NULL || !has_its_seat(other->consensus) ||
        !queue_is_empty(&other->consensus->writes))
        return false;
    const struct lives *lives = &other->consensus->lives;
    for (uint32_t i = 0; i < lives->known_count; i++)
        if (lives->known[i].node == n->node_id)
            return lives->known[i].newest.boot == n->boot;
    return false;
}

/* And have their states: else n may hold the only copy of what the logs have dropped. */
static bool all_have_heard(struct sim *s, const struct sim_node *n)
{
    for (uint32_t i = 0; i < s->options.node_count; i++)
        if (&s->nodes[i] != n && (!has_heard(&s->nodes[i], n) || !sim_has_state(&s->nodes[i])))
            return false;
    return true;
}

static void put_back(struct sim *s, struct sim_node *n)
{
    struct sim_copies *c = &s->copies;
    sim_trace(s, "node %u is put back on a copy of boot %u", n->position + 1, (unsigned)c->boot);
    sim_node_crash(s, n, KV_MEM_KILL);
    kv_mem_disk_free(n->disk);
    n->disk = c->disk;
    n->boot = c->boot;
    n->seen_level = n->durable_level = 0;
    c->disk = NULL;
    sim_at(s, &n->restart, 1000 + sim_random(s, STEP_US));
}

static void drop_copy(struct sim *s)
{
    if (s->copies.disk != NULL)
        kv_mem_disk_free(s->copies.disk);
    s->copies.disk = NULL;
    s->copies.node = NULL;
}

static void step(struct sim *s, struct sim_event *event)
{
    struct sim_copies *c = &s->copies;
    struct sim_node *n = c->node;
    sim_at(s, event, STEP_US + sim_random(s, STEP_US));
    if (n != NULL && n->node_id != 0 && n->node_id != c->node_id) /* it was healed */
        drop_copy(s);
    else if (n == NULL && !s->quiet)
        take_copy(s);
    else if (n != NULL && c->disk != NULL && !s->quiet && n->up && n->boot > c->boot &&
             all_have_heard(s, n))
        put_back(s, n);
}

void sim_copies_start(struct sim *s)
{
    if (!s->profile->copies || s->options.node_count < 3)
        return;
    s->copies.event.happen = step;
    sim_at(s, &s->copies.event, sim_random(s, STEP_US));
}

bool sim_copies_is_healing(const struct sim *s)
{
    if (s->copies.node != NULL && s->copies.disk == NULL)
        return true;
    for (uint32_t i = 0; s->profile->copies && i < s->options.node_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!n->up || n->consensus->raft == NULL || !has_its_seat(n->consensus))
            return true;
    }
    return false;
}

void sim_copies_clear(struct sim *s)
{
    drop_copy(s);
}
