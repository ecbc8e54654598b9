/* pace.h -- a node writes no faster than a majority applies.
 *
 * An entry is committed once it is in the logs, and its client is answered by its origin's apply.
 * So an origin with a warmer cache or a quicker processor could leave all others behind without
 * bound: their reads would time out, and its death would cost the time of their backlog.
 *
 *   follower --- HEARTBEAT_REPLY: my applied index ---> leader
 *   leader ----- HEARTBEAT: that of a majority -------> followers
 *
 * A node is late if it lacks what this one had applied an election timeout and two heartbeats ago.
 * While the majority is late, this node's batches are limited to a share of the entries that the
 * majority applies; then the limit rises by degrees. Who is silent, takes a snapshot or runs a
 * build that does not tell counts as up to date. So a minority never slows the others, and the
 * survivors of a failover do not wait for each other's backlog. */

#ifndef NODE_PACE_H
#define NODE_PACE_H

#include "raft/raft.h"

#define PACE_MARKS 8

struct consensus;
struct peer;

struct pace {
    raft_index marks[PACE_MARKS]; /* our applied index at times, the oldest first */
    uint64_t mark_us;
    raft_index majority; /* up to here it has applied; 0: not known */
    raft_index lacked;   /* the same if this node has applied less; else 0 */
    uint64_t rest;       /* entries that it applied, too few for a batch */
    uint64_t batch_max;  /* the highest number that the shard may seal; 0: any */
    uint64_t late_us;    /* when the majority was late last */
    bool is_late;
    uint64_t ticks; /* at which the limit was reached */
};

void pace_tick(struct consensus *c);
/* The core does not use the index of a HEARTBEAT or its REPLY: these put ours in, and take the
 * sender's out. 0 tells nothing. */
void pace_tell(const struct consensus *c, struct raft_message *m);
void pace_heard(struct consensus *c, struct raft_message *m);
/* What p has told lately; else, and of NULL, 0. */
raft_index pace_told_by(const struct consensus *c, const struct peer *p);
/* It is late, or has not told yet. */
bool pace_may_be_late(const struct consensus *c, const struct peer *p);
/* Since it answered a heartbeat of this leader, or since the election. p may be NULL. */
uint64_t pace_unanswered_us(const struct consensus *c, const struct peer *p);
/* It answers this leader no more, or has told of no state that it serves: it is quarantined, or
 * waits for one. */
bool pace_cannot_lead(const struct consensus *c, const struct peer *p);

#endif
