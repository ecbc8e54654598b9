/* space.c -- room on the disks (ARCHITECTURE §6.4, "disk nearly full").
 *
 *   free space:   .... disk-reserve ............ half of it ................. 0
 *   level:        PLENTY       | LOW                             | NONE
 *   refused:      nothing      | what grows                      | every write
 *
 * Deletions must find room until the disk has some again. So LOW foresees what will take it: the
 * next flush, and a compaction, which writes rows anew before it gives the space of deleted ones
 * back, and waits for ever once it has met a full disk. Where that decides, the state is flushed
 * more often.
 *
 * A worker of its own looks every LOOK_US: behind a snapshot it would look too late. Each node
 * tells its level by its HEARTBEAT_REPLYs; the leader, by its HEARTBEATs, the level that a majority
 * of voters is at, or NONE when it has no room itself. What clients are refused by is the worse of
 * the two; a level that is known to be NONE takes no batch and no entries with data, so that no
 * write of the log ever meets a full disk: it would end the process (D16). A leader below its
 * reserve hands over to a voter above it.
 *
 * A follower that applies more slowly than others write would fill any disk with its log, and never
 * get out: old entries give their space back only when the others are written anew (compact.c). So
 * it takes no entries with data while there is no room above LOW for a copy of its backlog. */

#include "node/consensus_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/state_store.h"

#define LOOK_US UINT64_C(100000)
#define HAND_OVER_US UINT64_C(10000000) /* from one to the next */
#define FLUSH_US UINT64_C(2000000)      /* the same */
#define WARN_US UINT64_C(60000000)      /* the same */
#define BACKLOG_SHARE 4 /* a backlog of this part of the reserve counts as none */
#define NONE_SHARE 2 /* a level of NONE begins at this part of the reserve: the log's database
                      * still writes what it has in memory, 128 MiB at most */
#define LAST_SHARE 8 /* what was under way when all stopped is taken down to here */
#define BACK_SHARE 8 /* and a level is left for a better one with this part of it to spare */

static const char *const names[] = {"plenty", "low", "none"};

/* Below it nothing may grow. */
static uint64_t growth_limit(const struct consensus *c)
{
    const uint64_t state_bytes = c->compaction.state_bytes + c->space.unflushed_bytes;
    return c->o.disk_reserve + c->space.unflushed_bytes +
           MIN(state_bytes, MAX(c->o.disk_reserve, KV_ONE_LEVEL_BYTES));
}

static enum space_level level_of(const struct consensus *c, uint64_t free_bytes)
{
    const uint64_t reserve = c->o.disk_reserve, none = reserve / NONE_SHARE;
    const enum space_level was = c->space.own;
    if (free_bytes < none + (was == SPACE_NONE ? reserve / BACK_SHARE : 0))
        return SPACE_NONE;
    if (free_bytes < growth_limit(c) + (was >= SPACE_LOW ? reserve / BACK_SHARE : 0))
        return SPACE_LOW;
    return SPACE_PLENTY;
}

/* The best level that a majority of the voters has reached. */
static enum space_level majority_level(struct consensus *c)
{
    uint32_t at_level[SPACE_LEVELS] = {0}, count = 0;
    for (uint32_t i = 0; i < c->config.incoming.count; i++) {
        const raft_node node = c->config.incoming.node[i];
        const struct peer *p = peer_find(c, node);
        if (node == c->identity.node_id)
            at_level[c->space.own]++;
        else
            at_level[p == NULL ? SPACE_PLENTY : p->space]++;
    }
    for (int level = SPACE_PLENTY; level < SPACE_NONE; level++) {
        count += at_level[level];
        if (count > c->config.incoming.count / 2)
            return (enum space_level)level;
    }
    return c->config.incoming.count == 0 ? SPACE_PLENTY : SPACE_NONE;
}

bool space_suits_leader(struct consensus *c, raft_node node)
{
    const struct peer *p = peer_find(c, node);
    return p != NULL && p->space <= majority_level(c);
}

static enum space_level level_to_tell(struct consensus *c)
{
    if (!is_leader(c) || c->space.own == SPACE_NONE)
        return c->space.own;
    return majority_level(c);
}

void space_heard(struct consensus *c, raft_node from, const struct wire_raft *raft)
{
    struct peer *p = peer_find(c, from);
    if (raft->message.type == RAFT_MSG_HEARTBEAT_REPLY && p != NULL) {
        if (raft->space < p->space)
            p->snapshot_after_us = 0; /* if it refused one, this may have been why */
        p->space = raft->space;
    } else if (raft->message.type == RAFT_MSG_HEARTBEAT && raft->message.term == c->term) {
        c->status_due |= c->space.leader != raft->space;
        c->space.leader = raft->space;
    }
}

static bool backlog_is_too_large(const struct consensus *c)
{
    const uint64_t bytes = c->compaction.backlog_bytes;
    return c->o.disk_reserve != 0 && bytes > c->o.disk_reserve / BACKLOG_SHARE &&
           c->space.free_bytes < growth_limit(c) + bytes;
}

static bool is_full(const struct consensus *c)
{
    /* A leader that has stopped sends no more than was under way, and its NOOP behind that. */
    return c->space.own == SPACE_NONE &&
           (c->space.leader != SPACE_NONE || c->space.free_bytes < c->o.disk_reserve / LAST_SHARE);
}

bool space_refuses(const struct consensus *c, const struct raft_message *m)
{
    if (m->type != RAFT_MSG_APPEND || (!is_full(c) && !backlog_is_too_large(c)))
        return false;
    for (uint32_t i = 0; i < m->entry_count; i++)
        if (m->entries[i].kind == RAFT_DATA)
            return true;
    return false;
}

/* --- looking ---------------------------------------------------------------------------------- */

uint64_t space_to_claim(struct disk *d, const char *dir, const char *store, uint64_t disk_reserve)
{
    uint64_t free_bytes;
    struct error e;
    if (disk_reserve == 0 || disk_space_in(d, dir, store, &free_bytes, &e) != STATUS_OK)
        return UINT64_MAX;
    return free_bytes - MIN(free_bytes, disk_reserve / RESERVE_KEPT_SHARE);
}

/* Log and state may have a disk each: the fuller one decides. */
static void work(struct job *job)
{
    struct space *space = container_of(job, struct space, job);
    struct error *e = &space->error;
    uint64_t for_log = 0, for_state = 0;
    space->status = log_store_space(space->log, &for_log, e);
    if (space->status == STATUS_OK)
        space->status = disk_space_in(space->disk, space->dir, STATE_DIR, &for_state, e);
    space->found_bytes = MIN(for_log, for_state);
}

static void note(struct consensus *c)
{
    struct space *space = &c->space;
    const bool was_blind = space->is_blind;
    if (space->status == STATUS_NOT_FOUND && !space->is_gone)
        log_error("disk", "this node's files were deleted or moved: it takes no writes",
                  "error=\"%s\"", space->error.text);
    space->is_gone = space->status == STATUS_NOT_FOUND;
    space->is_blind = space->status != STATUS_OK && !space->is_gone;
    if (space->is_blind) { /* the level stays what it was */
        if (!was_blind)
            log_warn("disk", "cannot tell how much room there is", "error=\"%s\"",
                     space->error.text);
        return;
    }
    space->free_bytes = space->found_bytes;
    const enum space_level level = level_of(c, space->free_bytes);
    if (level == space->own)
        return;
    if (level > space->own)
        log_error("disk", "nearly full", "level=%s free=%" PRIu64 " disk-reserve=%" PRIu64,
                  names[level], space->free_bytes, c->o.disk_reserve);
    else
        log_info("disk", "has room again", "level=%s free=%" PRIu64, names[level],
                 space->free_bytes);
    space->own = level;
    c->status_due = true;
}

static void done(struct job *job)
{
    struct space *space = container_of(job, struct space, job);
    space->is_looking = false;
    note(container_of(space, struct consensus, space));
}

void space_open(struct consensus *c)
{
    struct space *space = &c->space;
    space->job = (struct job){.work = work, .done = done};
    space->disk = c->o.disk;
    space->dir = c->o.dir;
    space->log = c->o.log;
    if (c->o.disk_reserve == 0)
        return;
    work(&space->job);
    note(c);
}

/* The voter with room that has most of the log; 0 = none. */
static raft_node roomier(struct consensus *c)
{
    struct raft_status status;
    raft_status(c->raft, &status);
    raft_node best = 0;
    raft_index best_index = 0;
    for (uint32_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *r = &status.peers[i];
        const struct peer *p = peer_find(c, r->node);
        if (p == NULL || p->space != SPACE_PLENTY || r->silent_ticks >= c->o.election_ticks ||
            !node_set_has(&c->config.incoming, r->node) || r->match_index < best_index ||
            pace_cannot_lead(c, p))
            continue;
        best = r->node;
        best_index = r->match_index;
    }
    return best;
}

/* Who leads again after a hand-over waits only until the peers have told their levels anew: at
 * NONE it stops the writes of all. */
static bool may_hand_over(const struct consensus *c)
{
    return c->now_us >= c->space.hand_over_us ||
           (c->space.hand_over_term != c->term && c->now_us - c->leader_since_us >= election_us(c));
}

static void hand_over(struct consensus *c)
{
    const raft_node to = roomier(c);
    if (to == 0)
        return;
    c->space.hand_over_us = c->now_us + HAND_OVER_US;
    c->space.hand_over_term = c->term;
    log_warn("disk", "nearly full: handing over", "to=%" PRIu64, to);
    step_quietly(c, &(struct raft_input){.type = RAFT_TRANSFER, .node = to});
}

bool space_is_short(const struct consensus *c)
{
    return c->o.disk_reserve != 0 && !c->space.is_blind &&
           c->space.free_bytes < growth_limit(c) + c->o.disk_reserve;
}

/* What is deleted makes room by a flush, and what is to be written is known behind one. Below
 * PLENTY the data loop sees to that. */
static void flush_in_time(struct consensus *c)
{
    struct space *space = &c->space;
    if (!space_is_short(c) || space->own != SPACE_PLENTY || space->unflushed_bytes == 0 ||
        c->now_us < space->flush_us)
        return;
    space->flush_us = c->now_us + FLUSH_US;
    deliver_flush(c, c->applied_index);
}

static void warn_of_backlog(struct consensus *c)
{
    if (!backlog_is_too_large(c) || c->now_us < c->space.warn_us)
        return;
    c->space.warn_us = c->now_us + WARN_US;
    log_warn("disk", "no room for more entries before those that it has are applied",
             "unapplied_bytes=%" PRIu64 " free=%" PRIu64, c->compaction.backlog_bytes,
             c->space.free_bytes);
}

void space_tick(struct consensus *c)
{
    struct space *space = &c->space;
    if (c->o.disk_reserve != 0 && !space->is_looking && c->now_us - space->looked_us >= LOOK_US) {
        space->is_looking = true;
        space->looked_us = c->now_us;
        c->o.workers.submit(c->o.workers.context, WORKER_LOOK, &space->job);
    }
    flush_in_time(c);
    warn_of_backlog(c);
    space->told = level_to_tell(c);
    const enum space_level level = MAX(space->own, is_leader(c) ? space->told : space->leader);
    if (level != space->level) {
        space->level = level;
        c->status_due = true;
    }
    if (is_leader(c) && space->own != SPACE_PLENTY && may_hand_over(c))
        hand_over(c);
}
