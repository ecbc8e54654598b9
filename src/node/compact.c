/* compact.c -- the log is cut behind what is durably applied (ARCHITECTURE §6.1).
 *
 *   log   1 ............ D ........ last          D: the last flush of the state
 *         \_ may leave _/  \ replay /
 *             [ log-keep bytes      ]             stay: peers that were away for a while need them
 *
 * Every node keeps its newest log-keep bytes, leader or not: whoever leads next can bring a peer up
 * to date that was away for a short time. A peer that was away for long gets a snapshot; while one
 * is sent, what follows it stays too. A member that is there but slower than the others, who need
 * not wait for it, is not cut off: the leader keeps what it lacks, up to PINNED_LOGS times
 * log-keep, for a snapshot would cost its clients their replies.
 *
 * At rest, when next to nothing is written, less stays: a part of what a snapshot of the state is.
 * Who has all of the log needs none of it, and what is written from then on is kept again; who lags
 * has the leader keep log-keep bytes on, and costs a later leader at most a snapshot that is some
 * times what the log would be.
 *
 * So it does on a disk that is nearly full: what the log gives back lets clients write again.
 *
 * Less stays, too, of entries that are short but take long to apply, such as ZUNIONSTORE: a few MB
 * of them would keep a peer busy for an hour, and under their load it would never catch up.
 *
 * A log that spans many terms, however short it is, is cut to its newest ones: builds of feature
 * level 3 and below take none of more than 1024 terms.
 *
 * What this node's log does not hold durably is not cut: others may commit, and this one apply and
 * flush, what still waits here for a slow disk, perhaps not even given to the log writer. The cut
 * is one write through the log writer, in order with all others; then the core is told; then the
 * worker gives the disk space back. For that RocksDB writes what stays anew first: where there is
 * no room for it beside a share of disk-reserve, it waits. */

#include "node/consensus_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/panic.h"

#define RECLAIM_AGAIN_US UINT64_C(1000000) /* after there was no room */
#define PINNED_LOGS 8 /* times log-keep: so much stays for peers and the archive */
#define KEPT_ENTRIES (1u << 20) /* of log-keep bytes, at most */
#define UNFLUSHED_ENTRIES (KEPT_ENTRIES / 2)
#define PINNED_ENTRIES (LOG_ENTRIES_MAX - 2 * KEPT_ENTRIES) /* leaves room until the next cut */
#define ENTRY_OVERHEAD 64 /* bytes: row key, header, what the core keeps of it */
#define LOOK_US UINT64_C(5000000)          /* between looks at whether anything is written; */
#define RESTING_BYTES ((uint64_t)1 << 20)  /* so much from one look to the next is nothing */
#define RESTING_KEEP_MIN ((uint64_t)8 << 20) /* kept at rest, and not less than */
#define RESTING_KEEP_SHARE 16                 /* this part of the state */
#define REPLAY_BYTES_PER_US 4 /* of log-keep; plain commands are applied several times as fast */
#define REPLAY_US_MIN UINT64_C(10000000)
#define REPLAY_SNAPSHOTS 4 /* times as long as a snapshot takes */

void compact_open(struct consensus *c)
{
    struct raft_status at;
    raft_status(c->raft, &at);
    c->compaction.log = c->o.log;
    c->compaction.tail_first = at.first_index;
    c->compaction.tail_last = at.first_index - 1;
}

/* Entries stay for once to twice this time of apply. */
static uint64_t replay_us_to_keep(const struct consensus *c)
{
    const uint64_t rate = atomic_load_explicit(&c->snapshot_rate, memory_order_relaxed);
    const uint64_t snapshot_us = c->compaction.state_bytes / rate * 1000000;
    return MAX(REPLAY_US_MIN, c->o.log_keep_bytes / REPLAY_BYTES_PER_US) +
           REPLAY_SNAPSHOTS * snapshot_us;
}

void compact_flushed(struct consensus *c, uint64_t state_bytes, uint64_t apply_us)
{
    struct compaction *k = &c->compaction;
    k->state_bytes = state_bytes;
    k->due = true;
    if (apply_us < k->mark_apply_us + replay_us_to_keep(c))
        return;
    k->costly_index = k->mark_index;
    k->mark_index = c->durable_applied;
    k->mark_apply_us = apply_us;
}

static uint64_t entry_bytes(const struct consensus *c, raft_index index)
{
    struct raft_entry e;
    return raft_entry_at(c->raft, index, &e) ? e.size + ENTRY_OVERHEAD : 0;
}

static bool little_was_written(const struct compaction *k) /* since the last look */
{
    return k->log_bytes - k->looked_bytes < RESTING_BYTES;
}

static void look_for_rest(struct consensus *c)
{
    struct compaction *k = &c->compaction;
    if (c->now_us < k->looked_us + LOOK_US)
        return;
    k->is_resting = k->looked_us > 0 && little_was_written(k);
    /* There may be more to cut than at the last flush. */
    k->due = k->due || k->is_resting || c->space.own != SPACE_PLENTY;
    k->looked_us = c->now_us;
    k->looked_bytes = k->log_bytes;
}

/* Of a member that has not all, as far as this node knows: a follower does not. */
static bool somebody_lags(const struct raft_status *at)
{
    for (size_t i = 0; at->role == RAFT_LEADER && i < at->peer_count; i++)
        if (at->peers[i].match_index < at->last_index)
            return true;
    return false;
}

/* A log that spans more than log_terms_max terms is cut to half of them; for slow members it may
 * have some more. */
static raft_index newest_terms(const struct consensus *c, uint32_t quarters)
{
    return raft_newest_terms(c->raft, MAX(1, c->o.log_terms_max / 4 * quarters));
}

static uint64_t bytes_to_keep(const struct consensus *c, const struct raft_status *at)
{
    const struct compaction *k = &c->compaction;
    const bool rests = k->is_resting && little_was_written(k);
    if ((!rests && c->space.own == SPACE_PLENTY) || somebody_lags(at))
        return c->o.log_keep_bytes;
    return MIN(c->o.log_keep_bytes, MAX(RESTING_KEEP_MIN, k->state_bytes / RESTING_KEEP_SHARE));
}

/* What the entries that go have weighed is not known any more: all are counted anew. */
void compact_truncated(struct consensus *c, raft_index from)
{
    if (from <= c->compaction.tail_last)
        c->compaction.tail_first = 0;
}

/* The newest entries, as many as keep allows, and one. */
static void follow_tail(struct consensus *c, const struct raft_status *at)
{
    const raft_index first = at->first_index, last = at->last_index;
    struct compaction *k = &c->compaction;
    const raft_index seen = k->tail_last;
    if (last < k->tail_last || k->tail_first < first) { /* truncated, or begun anew */
        k->tail_first = first;
        k->tail_last = first - 1;
        k->tail_bytes = k->held_bytes = 0;
    }
    while (k->tail_last < last) {
        const uint64_t bytes = entry_bytes(c, ++k->tail_last);
        k->tail_bytes += bytes;
        k->held_bytes += bytes;
        k->log_bytes += k->tail_last > seen ? bytes : 0;
    }
    const uint64_t keep = bytes_to_keep(c, at);
    const raft_index few_terms = newest_terms(c, 2);
    while (k->tail_first < k->tail_last &&
           (k->tail_bytes > keep || k->tail_last - k->tail_first > KEPT_ENTRIES ||
            k->tail_first <= k->costly_index ||
            k->tail_first < few_terms))
        k->tail_bytes -= entry_bytes(c, k->tail_first++);
}

static void follow_backlog(struct consensus *c, const struct raft_status *at)
{
    struct compaction *k = &c->compaction;
    if (c->applied_index >= k->backlog_last || k->backlog_after + 1 < at->first_index) {
        k->backlog_after = k->backlog_last = c->applied_index;
        k->backlog_bytes = 0;
    }
    while (k->backlog_after < c->applied_index)
        k->backlog_bytes -= entry_bytes(c, ++k->backlog_after);
    while (k->backlog_last < c->commit_index)
        k->backlog_bytes += entry_bytes(c, ++k->backlog_last);
}

static bool is_too_much(const struct consensus *c, uint64_t entries, uint64_t bytes, uint64_t least)
{
    return bytes > MAX(PINNED_LOGS * c->o.log_keep_bytes, least) || entries > PINNED_ENTRIES;
}

bool compact_is_too_much(const struct consensus *c, const struct raft_status *at, uint64_t bytes,
                         uint64_t least)
{
    return is_too_much(c, at->last_index - at->first_index, bytes, least);
}

uint64_t compact_bytes_behind(const struct consensus *c, const struct raft_status *at,
                              raft_index index)
{
    uint64_t bytes = c->compaction.held_bytes;
    for (raft_index i = at->first_index; i <= MIN(index, c->compaction.tail_last); i++)
        bytes -= MIN(bytes, entry_bytes(c, i));
    return bytes;
}

bool compact_lacks_too_much(const struct consensus *c, const struct raft_status *at,
                            raft_index index, uint64_t least)
{
    return is_too_much(c, at->last_index - index, compact_bytes_behind(c, at, index), least);
}

static bool is_slow_member(const struct consensus *c, const struct raft_status *at, size_t i)
{
    const struct raft_peer_status *p = &at->peers[i];
    return p->state != PROGRESS_SNAPSHOT && p->silent_ticks < c->o.election_ticks &&
           p->match_index + 1 >= at->first_index && p->match_index + 1 < c->compaction.tail_first;
}

/* The log is cut no further than this: what slow members have, or where it becomes too much. */
static raft_index slow_members_pin(const struct consensus *c, const struct raft_status *at)
{
    raft_index pin = c->compaction.tail_first - 1, slowest = pin;
    uint64_t bytes = c->compaction.tail_bytes; /* behind pin */
    for (size_t i = 0; at->role == RAFT_LEADER && i < at->peer_count; i++)
        if (is_slow_member(c, at, i))
            slowest = MIN(slowest, at->peers[i].match_index);
    slowest = MAX(slowest, newest_terms(c, 7) - 1);
    while (pin > slowest && !compact_is_too_much(c, at, bytes, 0))
        bytes += entry_bytes(c, pin--);
    return pin;
}

static void cut(struct consensus *c, const struct raft_status *at)
{
    struct compaction *k = &c->compaction;
    raft_index to = MIN(c->durable_applied, slow_members_pin(c, at));
    to = MIN(to, at->persisted_index);
    const raft_index pin = snapshot_send_pin(c, at);
    if (pin != 0)
        to = MIN(to, pin);
    to = MIN(to, archive_limit(c, at));
    to = MIN(to, backup_limit(c, at));
    struct raft_entry last;
    if (to < at->first_index || !raft_entry_at(c->raft, to, &last))
        return;
    k->writing = true;
    k->index = to;
    output_write(c, WRITE_COMPACT, &(struct log_write){.compact_index = to,
                                                       .compact_term = last.term});
}

/* Where little is written, or the settings allow much, flushes are rare. */
static void ask_for_flush(struct consensus *c, const struct raft_status *at)
{
    if (newest_terms(c, 4) > at->first_index)
        deliver_flush(c, MIN(newest_terms(c, 2) - 1, c->commit_index));
    if (c->durable_applied + UNFLUSHED_ENTRIES <= c->commit_index)
        deliver_flush(c, c->durable_applied + UNFLUSHED_ENTRIES);
}

void compact_tick(struct consensus *c)
{
    struct compaction *k = &c->compaction;
    if (c->o.state == NULL || snapshot_is_installing(c))
        return;
    struct raft_status at;
    raft_status(c->raft, &at);
    look_for_rest(c);
    follow_tail(c, &at);
    follow_backlog(c, &at);
    ask_for_flush(c, &at);
    if (k->reclaim_due && c->now_us >= k->reclaim_after_us)
        compact_reclaim(c);
    if (!k->due || k->writing || c->send.step == SEND_CHECKPOINT ||
        c->backup.step == BACKUP_CHECKPOINT)
        return;
    k->due = false;
    cut(c, &at);
}

/* The core still knows how large they are. */
static void forget_cut(struct consensus *c)
{
    struct compaction *k = &c->compaction;
    struct raft_status at;
    raft_status(c->raft, &at);
    for (raft_index i = at.first_index; i <= k->index; i++)
        k->held_bytes -= entry_bytes(c, i);
}

void compact_done(struct consensus *c)
{
    struct compaction *k = &c->compaction;
    CHECK(k->writing);
    k->writing = false;
    k->count++;
    forget_cut(c);
    step_quietly(c, &(struct raft_input){.type = RAFT_COMPACTED, .index = k->index});
    log_info("consensus", "the log was cut", "index=%" PRIu64, k->index);
    compact_reclaim(c);
}

/* --- disk space ------------------------------------------------------------------------------- */

static void reclaim_work(struct job *job)
{
    struct compaction *k = container_of(job, struct compaction, reclaim);
    const struct consensus *c = container_of(k, struct consensus, compaction);
    const uint64_t room = space_to_claim(c->o.disk, c->o.dir, LOG_DIR, c->o.disk_reserve);
    k->status = log_store_reclaim(k->log, room, k->thoroughly, &k->error);
}

static void reclaim_ended(struct job *job)
{
    struct compaction *k = container_of(job, struct compaction, reclaim);
    k->reclaiming = false;
    if (k->status == STATUS_NO_SPACE) {
        struct consensus *c = container_of(k, struct consensus, compaction);
        if (k->reclaim_after_us == 0)
            log_warn("disk", "no room to give the space of old log entries back, trying again",
                     "error=\"%s\"", k->error.text);
        k->reclaim_due = true;
        k->reclaim_after_us = c->now_us + RECLAIM_AGAIN_US;
        return;
    }
    k->reclaim_after_us = 0;
    if (k->status != STATUS_OK)
        panic("cannot give the space of old log entries back: %s", k->error.text);
}

void compact_reclaim(struct consensus *c)
{
    struct compaction *k = &c->compaction;
    k->reclaim_due = k->reclaiming || c->now_us < k->reclaim_after_us;
    if (k->reclaim_due)
        return;
    k->reclaiming = true;
    k->thoroughly = k->is_resting;
    k->reclaim = (struct job){.work = reclaim_work, .done = reclaim_ended};
    const enum worker worker = k->thoroughly ? WORKER_REST : WORKER_SNAPSHOT;
    c->o.workers.submit(c->o.workers.context, worker, &k->reclaim);
}
