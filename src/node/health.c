/* health.c -- a leader that is not fit to lead hands over (ARCHITECTURE §7, §3.6 step 7).
 *
 *   disk    nothing was completed for longer than an election timeout and what the bytes of the
 *           oldest outstanding write, and of those that may be synced with it, may take: to a peer
 *           whose disk holds more than ours does; if that fails it steps down; if no peer is
 *           better it stays. A node in that state does not campaign.
 *   apply   it was elected with a backlog, or has fallen behind (backlog.c), so that its clients,
 *           expiry and eviction would wait: to the voter that has applied most, if that is of its
 *           term
 *   peers   those it does not hear are told to the shard: what is pushed is not for their clients
 *   clock   its wall is more than WALL_OFF_MS off the median of the voters': to the voter whose
 *           wall is nearest to it
 *
 * Never to a voter with less room than a majority has: it would hand back (space.c). */

#include "node/consensus_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mailbox.h"

#define WALL_OFF_MS 10000
#define WRITE_US_PER_MIB (1000000 / 8) /* a disk that works, and is busy for others, too */
#define BACKLOG_ELECTIONS 2 /* election timeouts in which a new leader is to apply its NOOP */
#define AGAIN_US (10 * UINT64_C(1000000))

/* --- disk ------------------------------------------------------------------------------------- */

/* What the log writer may have in one sync now: the oldest write, and with it those behind it. */
static size_t group_bytes(const struct consensus *c)
{
    size_t bytes = 0;
    for (const struct queue_node *node = queue_first(&c->writes); node != NULL;
         node = queue_next(&c->writes, node)) {
        const struct pending_write *w = container_of(node, struct pending_write, node);
        if (bytes > 0 && bytes + w->job.bytes > LOG_GROUP_BYTES_MAX)
            break;
        bytes += w->job.bytes;
    }
    return bytes;
}

/* For how long the oldest write has had the disk: it waits for those before it, however much they
 * are, so its time runs from their end. 0: none is outstanding. */
static uint64_t write_us(const struct consensus *c)
{
    const struct queue_node *first = queue_first(&c->writes);
    if (first == NULL)
        return 0;
    const struct pending_write *w = container_of(first, struct pending_write, node);
    return c->now_us - MAX(w->submitted_us, c->done_us);
}

static bool disk_is_slow(const struct consensus *c)
{
    return write_us(c) > election_us(c) + (group_bytes(c) >> 20) * WRITE_US_PER_MIB;
}

/* The voter whose disk is furthest ahead of ours; 0 = none is. */
static raft_node better_disk(struct consensus *c)
{
    struct raft_status status;
    raft_status(c->raft, &status);
    raft_index best_index = status.persisted_index;
    raft_node best = 0;
    for (size_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *p = &status.peers[i];
        if (!node_set_has(&c->config.incoming, p->node) || p->match_index <= best_index ||
            !space_suits_leader(c, p->node) || pace_cannot_lead(c, peer_find(c, p->node)))
            continue;
        best_index = p->match_index;
        best = p->node;
    }
    return best;
}

static void set_eligible(struct consensus *c, bool ok)
{
    ok = ok && !c->is_removed && !digest_forbids_office(c);
    if (c->ineligible == !ok)
        return;
    c->ineligible = !ok;
    step_quietly(c, &(struct raft_input){.type = RAFT_ELIGIBLE, .ok = ok});
}

static void leader_with_slow_disk(struct consensus *c)
{
    if (c->disk_transfer_us != 0) { /* tried before, and we are still here */
        if (c->now_us - c->disk_transfer_us > 2 * election_us(c))
            set_eligible(c, false);
        return;
    }
    const raft_node to = better_disk(c);
    if (to == 0) {
        if (c->now_us - c->disk_warned_us > AGAIN_US)
            log_warn("consensus", "a log write takes very long, and no peer is better off",
                     "outstanding=%" PRIu64, c->next_job - c->done_job);
        c->disk_warned_us = c->now_us;
        return;
    }
    log_warn("consensus", "a log write takes very long: handing over",
             "to=%" PRIu64 " waited_ms=%" PRIu64 " bytes=%zu", to, write_us(c) / 1000,
             group_bytes(c));
    c->disk_transfer_us = c->now_us;
    step_quietly(c, &(struct raft_input){.type = RAFT_TRANSFER, .node = to});
}

static void look_at_disk(struct consensus *c)
{
    if (!disk_is_slow(c)) {
        c->disk_transfer_us = 0;
        set_eligible(c, true);
    } else if (is_leader(c)) {
        leader_with_slow_disk(c);
    } else {
        set_eligible(c, false);
    }
}

/* --- apply ------------------------------------------------------------------------------------ */

/* The voter that has applied most: more than least, and an entry of our term; 0 = none has. */
static raft_node most_applied(struct consensus *c, raft_index least)
{
    const struct raft_set *voters = &c->config.incoming;
    raft_index best_index = least;
    raft_node best = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        const raft_index index = pace_told_by(c, peer_find(c, voters->node[i]));
        if (index > best_index && is_of_our_term(c, index) &&
            space_suits_leader(c, voters->node[i])) {
            best = voters->node[i];
            best_index = index;
        }
    }
    return best;
}

raft_node health_successor(struct consensus *c)
{
    return most_applied(c, 0);
}

static bool has_backlog(struct consensus *c)
{
    if (c->backlog_term != c->term && is_of_our_term(c, c->applied_index))
        c->backlog_term = c->term;
    if (c->backlog_term != c->term)
        return c->now_us - c->leader_since_us >= BACKLOG_ELECTIONS * election_us(c);
    return c->is_behind && c->now_us - c->backlog_transfer_us >= AGAIN_US;
}

static void look_at_backlog(struct consensus *c)
{
    const raft_node to = is_leader(c) && has_backlog(c) ? most_applied(c, c->applied_index) : 0;
    if (to == 0)
        return;
    log_warn("consensus", "this node has much of the log still to apply: handing over",
             "entries=%" PRIu64 " to=%" PRIu64, c->commit_index - c->applied_index, to);
    c->backlog_term = c->term;
    c->backlog_transfer_us = c->now_us;
    step_quietly(c, &(struct raft_input){.type = RAFT_TRANSFER, .node = to});
}

/* --- clock ------------------------------------------------------------------------------------ */

/* The voter whose clock is nearest to the median; 0 = none would stay in office. One whose clock is
 * wrong as well would hand back, and so would one with less room than we have. */
static raft_node best_clock(struct consensus *c, int64_t median_ms)
{
    raft_node best = 0;
    int64_t best_off_ms = WALL_OFF_MS + 1;
    for (size_t i = 0; i < PEERS_MAX; i++) {
        const struct peer *p = &c->peers[i];
        if (!clock_is_known(c, p) || !space_suits_leader(c, p->node) || p->space > c->space.own ||
            pace_cannot_lead(c, p))
            continue;
        const int64_t off_ms = llabs(p->wall_from_boot_ms - median_ms);
        if (off_ms < best_off_ms) {
            best = p->node;
            best_off_ms = off_ms;
        }
    }
    return best;
}

static void look_at_clock(struct consensus *c)
{
    const int64_t own_ms = clock_own_from_boot_ms(c);
    if (!is_leader(c) || c->now_us - c->clock_transfer_us < AGAIN_US)
        return;
    const int64_t median_ms = clock_median_from_boot_ms(c);
    const int64_t ahead_ms = median_ms - own_ms;
    if (ahead_ms <= WALL_OFF_MS && ahead_ms >= -WALL_OFF_MS)
        return;
    c->clock_transfer_us = c->now_us;
    const raft_node to = best_clock(c, median_ms);
    log_warn("consensus", "this node's clock differs from the others': handing over",
             "ahead_ms=%" PRId64 " to=%" PRIu64, -ahead_ms, to);
    if (to != 0)
        step_quietly(c, &(struct raft_input){.type = RAFT_TRANSFER, .node = to});
}

/* --- peers ------------------------------------------------------------------------------------ */

static void tell_silent(struct consensus *c, struct peer *p)
{
    const struct shard_mail m = {.kind = MAIL_SILENT, .node = p->node};
    if (c->now_us >= p->silent_again_us && mailbox_send(c->o.outbox, &m))
        p->silent_again_us = c->now_us + election_us(c);
}

/* As it does at once when the process ends. If it lives, its clients are asked for again, behind
 * those who came meanwhile. */
void health_peer_broken(struct consensus *c, struct peer *p)
{
    if (is_leader(c))
        tell_silent(c, p);
}

/* Those that are silent for an election timeout, of which all had one in our term; and again, as
 * long as it lasts. */
static void look_at_peers(struct consensus *c)
{
    for (size_t i = 0; is_leader(c) && i < PEERS_MAX; i++) {
        struct peer *p = &c->peers[i];
        if (p->node != 0 && c->now_us - MAX(p->heard_us, c->leader_since_us) >= election_us(c))
            tell_silent(c, p);
    }
}

void health_tick(struct consensus *c)
{
    look_at_disk(c);
    look_at_backlog(c);
    look_at_clock(c);
    look_at_peers(c);
}
