/* pace.c -- see pace.h. */

#include "node/consensus_internal.h"

#include "raft/quorum.h"

#define GROWTH_SHARE 4   /* in time, a node may seal by this part more than the majority applies, */
#define END_ELECTIONS 10 /* and after so many election timeouts any number */
#define TOLD_ELECTIONS 5 /* a node that is overloaded answers late, and still counts */
#define TELLING_LEVEL 10 /* all builds of this feature level tell */

/* A node without a state wants a snapshot, and its applied_index is where its log begins. */
void pace_tell(const struct consensus *c, struct raft_message *m)
{
    if (m->type == RAFT_MSG_HEARTBEAT)
        m->index = c->pace.majority;
    else if (m->type == RAFT_MSG_HEARTBEAT_REPLY && c->told_service == SERVICE_FULL &&
             !m->want_snapshot)
        m->index = c->applied_index;
}

void pace_heard(struct consensus *c, struct raft_message *m)
{
    if (m->type != RAFT_MSG_HEARTBEAT && m->type != RAFT_MSG_HEARTBEAT_REPLY)
        return;
    struct peer *p = peer_find(c, m->from);
    if (p != NULL) {
        p->has_no_state = m->want_snapshot;
        p->applied = p->has_no_state ? 0 : m->index; /* older builds tell one all the same */
        p->applied_us = c->now_us;
    }
    m->index = 0;
}

raft_index pace_told_by(const struct consensus *c, const struct peer *p)
{
    if (p == NULL || !p->up[CHANNEL_CONTROL])
        return 0;
    return c->now_us - p->applied_us < TOLD_ELECTIONS * election_us(c) ? p->applied : 0;
}

static raft_index voter_applied(struct consensus *c, raft_node node)
{
    if (node == c->identity.node_id)
        return c->applied_index;
    const raft_index told = pace_told_by(c, peer_find(c, node));
    return told == 0 ? UINT64_MAX : told;
}

static raft_index majority_applied(struct consensus *c)
{
    if (!is_leader(c))
        return c->leader == 0 ? 0 : pace_told_by(c, peer_find(c, c->leader));
    const struct raft_config staying = {.incoming = c->config.incoming};
    struct ballot ballot;
    ballot_init(&ballot);
    for (uint32_t i = 0; i < staying.incoming.count; i++)
        ballot_add(&ballot, staying.incoming.node[i], voter_applied(c, staying.incoming.node[i]));
    const raft_index applied = quorum_value(&staying, &ballot);
    return applied == UINT64_MAX ? 0 : applied;
}

/* An index is told after a heartbeat has brought the commit, and passed on with another one. */
static void mark(struct consensus *c)
{
    struct pace *p = &c->pace;
    const uint64_t heartbeat_us = (uint64_t)c->o.heartbeat_ticks * c->o.tick_ms * 1000;
    if (c->now_us - p->mark_us < (election_us(c) + 2 * heartbeat_us) / (PACE_MARKS - 1))
        return;
    memmove(p->marks, p->marks + 1, sizeof(p->marks) - sizeof(p->marks[0]));
    p->marks[PACE_MARKS - 1] = c->applied_index;
    p->mark_us = c->now_us;
}

static bool is_late(const struct consensus *c, raft_index applied)
{
    return applied != 0 && applied < c->pace.marks[0];
}

bool pace_may_be_late(const struct consensus *c, const struct peer *p)
{
    return p->build.level >= TELLING_LEVEL && pace_told_by(c, p) < c->pace.marks[0];
}

uint64_t pace_unanswered_us(const struct consensus *c, const struct peer *p)
{
    return c->now_us - MAX(p == NULL ? 0 : p->applied_us, c->leader_since_us);
}

bool pace_cannot_lead(const struct consensus *c, const struct peer *p)
{
    if (pace_unanswered_us(c, p) >= 2 * election_us(c))
        return true;
    return p != NULL && p->build.level >= TELLING_LEVEL && p->applied_us > c->leader_since_us &&
           p->applied == 0;
}

static void note_late_peers(struct consensus *c)
{
    for (size_t i = 0; i < PEERS_MAX; i++) {
        struct peer *p = &c->peers[i];
        if (!is_leader(c) || !is_late(c, pace_told_by(c, p)))
            p->late_since_us = 0;
        else if (p->late_since_us == 0)
            p->late_since_us = c->now_us;
    }
}

/* Less than a quorum can be ahead of the majority: together they add less than it applies. */
static uint64_t late_batch_max(struct consensus *c, uint64_t gained)
{
    struct pace *p = &c->pace;
    const uint32_t quorum = c->config.incoming.count / 2 + 1;
    const uint64_t share = (p->rest + gained) / quorum;
    p->rest = (p->rest + gained) % quorum;
    p->late_us = c->now_us;
    if (!p->is_late) /* what was left of a higher limit does not count */
        return c->batches_last + MAX(share, 1);
    return MAX(p->batch_max, c->batches_last + share);
}

void pace_tick(struct consensus *c)
{
    struct pace *p = &c->pace;
    const raft_index majority = majority_applied(c);
    const uint64_t gained = p->majority != 0 && majority > p->majority ? majority - p->majority : 0;
    uint64_t batch_max = 0;
    p->majority = majority;
    mark(c);
    note_late_peers(c);
    if (is_late(c, majority))
        batch_max = late_batch_max(c, gained);
    else if (p->batch_max != 0 && majority != 0 &&
             c->now_us - p->late_us < END_ELECTIONS * election_us(c))
        batch_max = MAX(p->batch_max, c->batches_last + gained + gained / GROWTH_SHARE + 1);
    p->ticks += p->batch_max != 0 && c->batches_last >= p->batch_max;
    const raft_index lacked = majority > c->applied_index ? majority : 0;
    c->status_due = c->status_due || batch_max != p->batch_max || lacked != p->lacked;
    p->lacked = lacked;
    p->batch_max = batch_max;
    p->is_late = is_late(c, majority);
}
