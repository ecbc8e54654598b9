/* info_raft.c -- the section raft of INFO, which is also RAFT STATUS. */

#ifdef HAVE_CONFIG_H
#include "config.h"
#endif
#include "admin/info.h"

#include "admin/info_fields.h"
#include "runtime/log_writer.h"
#include "server/node.h"
#include "server/replicas.h"
#include "server/server.h"

const char *info_role(const struct server *s)
{
    static const char *const names[] = {
        [RAFT_FOLLOWER] = "follower",
        [RAFT_PRE_CANDIDATE] = "pre-candidate",
        [RAFT_CANDIDATE] = "candidate",
        [RAFT_LEADER] = "leader",
    };
    if (node_id(s->node) == 0)
        return "waiting";
    if (s->consensus.removed)
        return "removed";
    const uint32_t role = (uint32_t)s->consensus.raft.role;
    const bool is_learner =
        role == RAFT_FOLLOWER && s->consensus.member_count > 0 && !s->consensus.raft.is_voter;
    return is_learner ? "learner" : names[role];
}

const struct raft_peer_status *info_peer(const struct server *s, uint64_t node)
{
    const struct raft_status *raft = &s->consensus.raft;
    for (size_t i = 0; i < raft->peer_count; i++)
        if (raft->peers[i].node == node)
            return &raft->peers[i];
    return NULL;
}

static void info_peers(struct server *s, struct buf *to)
{
    static const char *const states[] = {
        [PROGRESS_PROBE] = "probe",
        [PROGRESS_REPLICATE] = "replicate",
        [PROGRESS_SNAPSHOT] = "snapshot",
    };
    const struct consensus_status *status = &s->consensus;
    for (uint32_t i = 0; i < status->member_count; i++) {
        const struct member *member = &status->members[i];
        if (member->node == node_id(s->node))
            continue;
        buf_printf(to, "raft_peer_%llu:address=%s:%u,voter=%d%s", U(member->node),
                   member->address.host, member->address.port, member->voter,
                   member->spare ? ",spare=1" : "");
        const struct raft_peer_status *peer = info_peer(s, member->node);
        if (status->raft.role == RAFT_LEADER && peer != NULL)
            buf_printf(to, ",state=%s,next_index=%llu,match_index=%llu,inflight=%u",
                       states[peer->state], U(peer->next_index), U(peer->match_index),
                       peer->inflight_count);
        if (member->build.level > 0)
            buf_printf(to, ",version=%s,feature_level_max=%u", member->build.version,
                       member->build.level);
        buf_printf(to, ",client_port=%u", member_client_port(s, member));
        const uint64_t last_ms = status->last_contact_ms[i];
        if (last_ms == UINT64_MAX)
            buf_append_string(to, ",last_contact_ms=never\r\n");
        else
            buf_printf(to, ",last_contact_ms=%llu\r\n", U(last_ms));
    }
}

/* enum service */
static const char *const service_names[] = {"full", "removed", "quarantined", "loading"};
static const char *const space_names[] = {"plenty", "low", "none"}; /* enum space_level */

static void raft_fields(struct server *s, struct buf *to)
{
    const struct consensus_status *status = &s->consensus;
    const struct raft_status *raft = &status->raft;
    struct log_writer_stats writer;
    node_log_writer_stats(s->node, &writer);
    buf_printf(to, "raft_cluster:%016llx\r\n", U(log_identity_name(node_identity(s->node))));
    number(to, "raft_node_id", node_id(s->node));
    number(to, "raft_boot", node_boot(s->node));
    text(to, "raft_role", info_role(s));
    number(to, "raft_term", raft->term);
    number(to, "raft_leader", raft->leader);
    number(to, "raft_voted_for", raft->voted_for);
    number(to, "raft_commit_index", raft->commit_index);
    number(to, "raft_last_applied", s->status.applied_index);
    number(to, "raft_durable_applied", s->status.durable_applied);
    number(to, "raft_log_first_index", status->log_first);
    number(to, "raft_log_last_index", status->log_last);
    number(to, "raft_log_persisted_index", raft->persisted_index);
    number(to, "raft_log_bytes", status->log_bytes);
    number(to, "raft_log_disk_bytes", status->log_disk_bytes);
    number(to, "raft_voters", raft->config.incoming.count);
    number(to, "raft_learners", raft->config.learners.count);
    text(to, "raft_version", PACKAGE_VERSION);
    number(to, "raft_feature_level", status->level);
    number(to, "raft_feature_level_max", status->level_max);
    number(to, "raft_elections", status->elections);
    number(to, "raft_paced_ms", status->paced_ms);
    number(to, "raft_log_compactions", status->compactions);
    number(to, "raft_snapshots_sent", status->snapshots_sent);
    number(to, "raft_snapshots_installed", status->snapshots_installed);
    number(to, "raft_backups", status->backups);
    number(to, "raft_backup_last_index", status->backup_index);
    number(to, "raft_backup_last_time", status->backup_time_s);
    number(to, "raft_backup_ms", status->backup_age_ms);
    number(to, "raft_scrubs", status->scrubs);
    number(to, "raft_scrub_in_progress", status->is_scrubbing);
    number(to, "raft_scrub_last_time", status->scrub_ended_s);
    number(to, "raft_scrub_failed", status->scrub_finding[0] != '\0');
    number(to, "raft_archive", status->archives);
    number(to, "raft_archive_index", status->archive_index);
    number(to, "raft_archive_segments", status->archive_segments);
    number(to, "raft_archive_failing_ms", status->archive_failing_ms);
    number(to, "raft_archive_gaps", status->archive_gaps);
    number(to, "raft_ready", s->is_ready);
    number(to, "raft_behind", s->status.is_behind);
    text(to, "raft_service", service_names[s->status.service]);
    number(to, "raft_sheds_clients", s->shed.is_active);
    buf_printf(to, "raft_digest:%016llx\r\n", U(s->status.digest));
    text(to, "raft_disk_space", space_names[status->space]);
    number(to, "raft_disk_free", status->disk_free);
    number(to, "raft_messages_sent", status->messages_sent);
    number(to, "raft_messages_received", status->messages_received);
    number(to, "raft_log_writes", writer.jobs);
    number(to, "raft_log_syncs", writer.syncs);
    number(to, "raft_log_syncs_in_place", writer.in_place);
    number(to, "raft_log_sync_last_usec", writer.last_us);
    number(to, "raft_log_sync_max_usec", writer.max_us);
}

void info_raft(struct server *s, struct buf *to)
{
    raft_fields(s, to);
    number(to, "raft_batches", s->status.batches);
    number(to, "raft_batched_requests", s->status.batched_requests);
    number(to, "raft_resumptions", s->status.resumptions);
    number(to, "raft_made_bytes", s->status.made_bytes);
    number(to, "raft_reads", s->status.reads);
    number(to, "raft_read_rounds", s->status.read_rounds);
    number(to, "raft_long_reads", s->status.long_reads);
    number(to, "raft_long_reads_in_flight", s->status.long_reads_running);
    number(to, "raft_duplicates", s->status.duplicates);
    number(to, "raft_requests_in_flight", s->status.requests_in_flight);
    number(to, "raft_flushes", s->status.flushes);
    info_peers(s, to);
}
