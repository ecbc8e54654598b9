/* consensus_status.c -- what the consensus loop reports of itself and of the members. */

#include "node/consensus_internal.h"

#include <stdio.h>

#define PROBING_LEVEL 21 /* older builds may be silent for longer than PEER_SILENT_US */

/* The system keeps up the connections of a process that hangs. Our leader is left to elections. */
static bool is_alive(const struct consensus *c, const struct peer *p)
{
    if (p == NULL || !p->up[CHANNEL_CONTROL])
        return false;
    if (p->node == c->leader || (!is_leader(c) && p->build.level < PROBING_LEVEL))
        return true;
    return c->now_us - MAX(p->heard_us, p->up_us) < PEER_SILENT_US;
}

/* Followers say nothing to each other for long. Between them a connection that stands is contact:
 * its keep-alives are answered. */
static uint64_t last_contact_ms(const struct consensus *c, raft_node node)
{
    if (node == c->identity.node_id)
        return 0;
    const struct peer *p = peer_find((struct consensus *)c, node);
    if (p == NULL)
        return UINT64_MAX;
    if (p->up[CHANNEL_CONTROL] && !is_leader(c) && node != c->leader)
        return 0;
    const uint64_t last_us = MAX(p->heard_us, p->lost_us);
    return last_us == 0 ? UINT64_MAX : (c->now_us - last_us) / 1000;
}

static void fill_members(struct consensus *c, struct consensus_status *status)
{
    const int64_t median_ms = clock_median_from_boot_ms(c);
    struct raft_set all;
    config_nodes(&c->config, &all);
    if (is_leader(c) && node_set_has(&all, c->digests.accused))
        status->digest_accused = c->digests.accused;
    for (uint32_t i = 0; i < all.count; i++) {
        const raft_node node = all.node[i];
        struct member *m = &status->members[status->member_count];
        m->node = node;
        m->voter = node_set_has(&c->config.incoming, node);
        m->learner = node_set_has(&c->config.learners, node);
        m->spare = m->learner && node_set_has(&c->spares, node);
        const struct peer_address *address = book_find(&c->book, node);
        if (address != NULL)
            m->address = *address;
        const struct peer *p = peer_find(c, node);
        m->is_connected = node == c->identity.node_id || (p != NULL && p->up[CHANNEL_CONTROL]);
        m->is_alive = node == c->identity.node_id || is_alive(c, p);
        if (!m->is_connected)
            snprintf(m->failure, sizeof(m->failure), "%s", peer_failure(c, node));
        m->is_outlived = lives_refuses(c, node);
        m->is_empty = member_is_empty(c, node);
        if (node == c->identity.node_id) {
            m->build.level = c->o.level_max;
            m->wall_ahead_ms = clock_own_from_boot_ms(c) - median_ms;
        }
        if (p != NULL) {
            m->build = p->build;
            m->space = p->space;
            m->late_ms = p->late_since_us == 0 ? 0 : (c->now_us - p->late_since_us) / 1000;
            m->wall_ahead_ms = clock_is_known(c, p) ? p->wall_from_boot_ms - median_ms : 0;
        }
        status->last_contact_ms[status->member_count++] = last_contact_ms(c, node);
    }
}

/* How long what takes its time is under way. */
static void fill_ages(const struct consensus *c, struct consensus_status *status)
{
    const struct queue_node *first = queue_first(&c->writes);
    if (first != NULL)
        status->write_age_ms =
            (c->now_us - container_of(first, struct pending_write, node)->submitted_us) / 1000;
    for (size_t i = 0; i < c->changes_used; i++)
        if (c->changes[i].step != CHANGE_FREE)
            status->change_age_ms =
                MAX(status->change_age_ms, (c->now_us - c->changes[i].begun_us) / 1000);
    if (c->send.step != SEND_IDLE)
        status->snapshot_age_ms = (c->now_us - c->send.begun_us) / 1000;
    memcpy(status->snapshot_refused, c->receive.refused, sizeof(status->snapshot_refused));
    if (c->backup.step != BACKUP_IDLE)
        status->backup_age_ms = (c->now_us - c->backup.begun_us) / 1000;
}

static void fill_archive(const struct consensus *c, struct consensus_status *status)
{
    const struct archive *a = &c->archive;
    status->archives = c->o.archive_dir != NULL && *c->o.archive_dir != '\0';
    status->archive_index = a->archived;
    status->archive_segments = a->segments;
    status->archive_gaps = a->gaps;
    status->archive_gap_first = a->gap.first;
    status->archive_gap_last = a->gap.last;
    if (a->failing_us != 0)
        status->archive_failing_ms = MAX(1, (c->now_us - a->failing_us) / 1000);
}

void consensus_fill_status(struct consensus *c, struct consensus_status *status)
{
    *status = (struct consensus_status){
        .persists = c->persists,
        .messages_sent = c->messages_sent,
        .messages_received = c->messages_received,
        .elections = c->elections,
        .cached_entries = c->cache.count,
        .cached_bytes = c->cache.bytes,
        .batches_taken = c->batches_taken,
        .batches_refused = c->batches_refused,
        .frames_bad = c->frames_bad,
        .paced_ms = c->pace.ticks * c->o.tick_ms,
        .disk_free = c->space.free_bytes,
        .files_are_gone = c->space.is_gone,
        .space = (uint8_t)c->space.own,
        .snapshots_sent = c->send.count,
        .snapshots_installed = c->receive.count,
        .compactions = c->compaction.count,
        .backups = c->backup.count,
        .backup_index = c->backup.last_index,
        .backup_time_s = c->backup.last_time_s,
        .scrubs = c->scrub.count,
        .scrub_ended_s = c->scrub.last.ended_s,
        .is_scrubbing = c->scrub.step != SCRUB_IDLE,
        .level = c->level,
        .level_max = c->o.level_max,
        .waiting = c->raft == NULL,
        .removed = c->is_removed,
        .quarantined = c->digests.is_quarantined,
        .outlived = c->lives.is_outlived,
        .digest_wrong = c->digests.wrong_index,
    };
    memcpy(status->scrub_finding, c->scrub.last.finding, sizeof(status->scrub_finding));
    struct log_store_stats stats;
    log_store_stats(c->o.log, &stats);
    status->log_bytes = c->compaction.held_bytes;
    status->log_disk_bytes = stats.disk_bytes;
    if (c->raft == NULL)
        return;
    raft_status(c->raft, &status->raft);
    status->log_first = status->raft.first_index;
    status->log_last = status->raft.last_index;
    status->log_ahead_ms = clock_log_ahead_ms(c);
    fill_members(c, status);
    fill_ages(c, status);
    fill_archive(c, status);
}
