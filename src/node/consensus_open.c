/* consensus_open.c -- how the consensus loop begins, from its log or an introduction, and ends. */

#include "node/consensus_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mailbox.h"
#include "base/panic.h"
#include "machine/entry.h"
#include "node/raft_trace.h"

/* What the core is opened with, from what the log store recovered. */
struct opening {
    struct trail trail;
    struct raft_hard_state hard;
    struct raft_config_at *configs;
    size_t config_count;
    uint32_t *sizes;
    uint64_t last_index;
    uint64_t applied; /* where to go on behind */
    bool state_lost;
};

static void opening_clear(struct opening *o)
{
    trail_close(&o->trail);
    free(o->configs);
    free(o->sizes);
}

/* What a node has said itself is newer than what a log says that may be of old times. */
static void learn_addresses(struct consensus *c, const struct members *m, bool replaces)
{
    for (uint32_t i = 0; i < m->book.count; i++) {
        const struct address_entry *entry = &m->book.entries[i];
        if (entry->node == c->identity.node_id && c->o.transport.place != NULL)
            c->o.transport.place(c->o.transport.context, &entry->address);
        if (replaces ? !book_is_heard(&c->book, entry->node)
                     : book_find(&c->book, entry->node) == NULL)
            book_set(&c->book, entry->node, &entry->address);
    }
    c->next_node = MAX(c->next_node, m->next_node);
}

void learn_introduced(struct consensus *c, const struct members *m)
{
    learn_addresses(c, m, true);
}

/* One without this node is older than its introduction. The address that it has of our leader may
 * be that of a machine from which the cluster was restored. */
void learn_logged(struct consensus *c, const struct members *m)
{
    struct raft_set all;
    config_nodes(&m->config, &all);
    learn_addresses(c, m, node_set_has(&all, c->identity.node_id));
}

/* A start and a newcomer pass all configurations of a log, which may name more nodes than the book
 * holds. */
static void forget_removed(struct consensus *c, const struct members *committed)
{
    struct raft_set now;
    config_nodes(&c->config, &now);
    for (uint32_t i = c->book.count; i > 0; i--) {
        const raft_node node = c->book.entries[i - 1].node;
        const bool is_in_use = node == c->identity.node_id || node == c->leader ||
                               node_set_has(&now, node) || node_set_has(&c->guests, node);
        if (members_removed(committed, node) && !is_in_use)
            book_forget(&c->book, node);
    }
}

void members_said(struct consensus *c, raft_index index, const struct members *m)
{
    members_log_append(&c->said, index, m);
    forget_removed(c, &c->said.at[0].members);
    learn_logged(c, m);
}

/* A restore or recovery ends the log with a configuration that has this node without an address. */
static void forget_place_of_backup(struct consensus *c, const struct members *m)
{
    const raft_node self = c->identity.node_id;
    if (m->book.count == 0 && node_set_has(&m->config.incoming, self) &&
        !book_is_heard(&c->book, self))
        book_forget(&c->book, self);
}

static enum status load_configs(struct consensus *c, struct opening *o, struct error *e)
{
    const struct log_recovered *found = c->o.recovered;
    o->configs = xcalloc(found->config_count + 1, sizeof(*o->configs));
    for (size_t i = 0; i < found->config_count; i++) {
        struct members m;
        const enum status status = members_read(found->configs[i].config, c->o.level_max, &m, e);
        if (status != STATUS_OK)
            return status;
        o->configs[o->config_count++] =
            (struct raft_config_at){.index = found->configs[i].index, .config = m.config};
        members_said(c, found->configs[i].index, &m);
        forget_place_of_backup(c, &m);
    }
    return STATUS_OK;
}

static enum status load_log(struct consensus *c, struct opening *o, struct error *e)
{
    const struct log_recovered *found = c->o.recovered;
    trail_open(&o->trail, found->run_count + 1); /* and a new cluster's first */
    trail_init(&o->trail, found->base_index, found->base_term);
    for (size_t i = 0; i < found->run_count; i++) {
        const uint64_t end =
            i + 1 < found->run_count ? found->runs[i + 1].first : found->last_index + 1;
        trail_append(&o->trail, found->runs[i].term, (uint32_t)(end - found->runs[i].first));
    }
    const size_t count = found->last_index - found->base_index;
    o->last_index = found->last_index;
    o->sizes = xcalloc(count + 1, sizeof(*o->sizes));
    for (size_t i = 0; i < count; i++)
        o->sizes[i] = found->items[i].size;
    o->hard = (struct raft_hard_state){found->hard_state.current_term, found->hard_state.voted_for,
                                       found->hard_state.promise_ms};
    return load_configs(c, o, e);
}

/* The first entry of a new cluster: the configuration that has us alone. */
static enum status bootstrap(struct consensus *c, struct opening *o, struct error *e)
{
    const struct members alone = {
        .config = {.incoming = {.count = 1, .node = {c->identity.node_id}}},
        .next_node = c->identity.node_id + 1,
        .level = c->o.level_max, /* nobody else is to be waited for */
        .book = c->book,
    };
    struct buf payload = {0};
    members_encode(&alone, &payload);
    members_said(c, 1, &alone);

    const struct log_hard_state hard = {.current_term = 1};
    const struct log_entry entry = {.term = 1, .kind = RAFT_CONFIG, .payload = buf_bytes(&payload)};
    const struct log_config log_config = {.index = 1, .config = buf_bytes(&payload)};
    const struct log_write write = {.hard_state = &hard,
                                    .first = 1,
                                    .entries = &entry,
                                    .entry_count = 1,
                                    .configs = &log_config,
                                    .config_count = 1};
    const enum status status = log_store_write(c->o.log, &write, 1, e);
    o->hard = (struct raft_hard_state){.current_term = 1};
    trail_append(&o->trail, 1, 1);
    o->configs[o->config_count++] = (struct raft_config_at){.index = 1, .config = alone.config};
    o->sizes[0] = (uint32_t)payload.size;
    o->last_index = 1;
    buf_clear(&payload);
    return status;
}

/* The state is ahead of the log (§3.8 step 3): its entries were committed, the log's own write was
 * lost. The log starts anew behind the state. */
static enum status reset_log(struct consensus *c, struct opening *o, struct error *e)
{
    struct bytes config = c->o.applied_config;
    const struct log_recovered *found = c->o.recovered;
    for (size_t i = 0; config.size == 0 && i < found->config_count; i++)
        if (found->configs[i].index <= c->o.applied_index)
            config = found->configs[i].config;
    struct members m;
    const enum status status = members_read(config, c->o.level_max, &m, e);
    if (status == STATUS_CORRUPT)
        return fail(e, STATUS_CORRUPT,
                    "the state is ahead of the log, and neither knows the "
                    "cluster's members: remove the directory and add this node anew");
    if (status != STATUS_OK)
        return status;
    members_said(c, c->o.applied_index, &m);

    log_warn("consensus", "the state is ahead of the log, which starts anew behind it",
             "applied=%" PRIu64 " last=%" PRIu64, c->o.applied_index, o->last_index);
    o->hard.current_term = MAX(o->hard.current_term, c->o.applied_term);
    if (o->hard.current_term != found->hard_state.current_term)
        o->hard.voted_for = 0;
    const struct log_hard_state hard = {o->hard.current_term, o->hard.voted_for,
                                        o->hard.promise_ms};
    const struct log_reset reset = {c->o.applied_index, c->o.applied_term, config, &hard};
    trail_init(&o->trail, c->o.applied_index, c->o.applied_term);
    o->last_index = c->o.applied_index;
    o->configs[0] = (struct raft_config_at){.index = c->o.applied_index, .config = m.config};
    o->config_count = 1;
    return log_store_reset(c->o.log, &reset, e);
}

bool consensus_state_is_elsewhere(const struct log_recovered *found)
{
    struct members m;
    if (found->config_count == 0 ||
        !members_decode(found->configs[found->config_count - 1].config, &m))
        return false;
    for (uint32_t i = 0; i < m.config.incoming.count; i++)
        if (m.config.incoming.node[i] != found->identity.node_id)
            return true;
    return false;
}

/* Log and votes are sound, the state ends before them (§6.4): somebody else's snapshot takes its
 * place. Until then this node applies nothing and does not lead. */
static enum status lose_state(struct consensus *c, struct opening *o, struct error *e)
{
    const uint64_t base = o->trail.base_index;
    if (!consensus_state_is_elsewhere(c->o.recovered))
        return fail(e, STATUS_CORRUPT,
                    "the state was applied up to %" PRIu64 ", but the log "
                    "begins behind %" PRIu64 ": entries between them are lost, and there is no "
                    "other member that has them; restore a backup",
                    c->o.applied_index, base);
    log_warn("consensus", "the state does not reach the log: a snapshot will replace it",
             "applied=%" PRIu64 " log_begins_behind=%" PRIu64, c->o.applied_index, base);
    o->state_lost = true;
    o->applied = base;
    return STATUS_OK;
}

static enum status reconcile(struct consensus *c, struct opening *o, struct error *e)
{
    const uint64_t applied = o->applied = c->o.applied_index;
    if (applied < o->trail.base_index)
        return lose_state(c, o, e);
    if (applied <= o->last_index && trail_term(&o->trail, applied) == c->o.applied_term)
        return STATUS_OK;
    return reset_log(c, o, e);
}

#define APPEND_BYTES_MAX (1u << 20)
/* Heartbeats wait behind what is queued: with 16 MiB a leader on a slow host lost its leadership
 * under large pipelines. */
#define INFLIGHT_BYTES_MAX (8u << 20)
#define LAG_ENTRIES 16 /* one wake and one sync for as many, where nobody waits for them */

static void open_core(struct consensus *c, const struct opening *o)
{
    const struct raft_options options = {
        .self = c->identity.node_id,
        .election_ticks = c->o.election_ticks,
        .heartbeat_ticks = c->o.heartbeat_ticks,
        .append_bytes_max = APPEND_BYTES_MAX,
        .inflight_bytes_max = INFLIGHT_BYTES_MAX,
        .log_entries_max = LOG_ENTRIES_MAX,
        .tick_ms = c->o.tick_ms,
        .lease_ms = c->o.lease_ms,
        .lag_entries = LAG_ENTRIES,
        .seed = prng_next(&c->prng),
    };
    const struct raft_saved saved = {
        .hard_state = o->hard,
        .configs = o->configs,
        .config_count = o->config_count,
        .trail = &o->trail,
        .sizes = o->sizes,
        .commit_index = o->applied,
        .state_lost = o->state_lost,
    };
    if (c->o.trace.record != NULL) {
        raft_trace_open(&c->trace, &options, &saved);
        core_record(c);
    }
    c->raft = raft_open(&options, &saved);
    entry_cache_init(&c->cache, c->o.cache_bytes, o->last_index + 1);
    c->commit_index = c->mailed_index = c->applied_index = o->applied;
    c->term = o->hard.current_term;
    c->role = RAFT_FOLLOWER;
    c->config_changed = true;
    c->status_due = true;
    config_refresh(c);
    compact_open(c);
    log_info("consensus", "opened",
             "node=%" PRIu64 " boot=%" PRIu64 " term=%" PRIu64 " last=%" PRIu64 " applied=%" PRIu64,
             c->identity.node_id, c->boot, c->term, o->last_index, o->applied);
}

/* To a newcomer its log says little of where the others are. Who introduced it knew; but who is a
 * member the log alone says. */
static void learn_introduction(struct consensus *c)
{
    struct members m;
    if (!is_newcomer(c) || !members_decode(buf_bytes(&c->o.recovered->introduction), &m))
        return;
    learn_introduced(c, &m);
    peers_connect(c);
}

static enum status open_log(struct consensus *c, struct error *e)
{
    struct opening o = {0};
    enum status status = load_log(c, &o, e);
    /* Node 1 exists by --cluster-init alone; it may have died before it wrote its first entry. */
    const bool is_new = o.last_index == 0 && o.hard.current_term == 0 && c->o.applied_index == 0;
    if (status == STATUS_OK && is_new && (c->o.cluster_init || c->identity.node_id == 1))
        status = bootstrap(c, &o, e);
    if (status == STATUS_OK)
        status = reconcile(c, &o, e);
    clock_seen(c, c->o.applied_clock_ms);
    if (status == STATUS_OK)
        open_core(c, &o);
    opening_clear(&o);
    return status;
}

/* With 16 MiB a leader reads entries back from disk in large pipelines, and misses heartbeats. */
#define CACHE_BYTES_DEFAULT ((size_t)32 << 20)
#define LOG_KEEP_BYTES_DEFAULT ((uint64_t)128 << 20)
#define LOG_TERMS_DEFAULT 512 /* builds of feature level 3 and below take 1024 */
#define SNAPSHOT_CHUNK_DEFAULT ((uint32_t)128 << 10) /* larger ones hold both loops up */
#define SNAPSHOT_RATE_DEFAULT ((uint64_t)32 << 20)

/* What this node says of itself is right, whatever the log says. */
static void know_self(struct consensus *c)
{
    if (c->o.self.host[0] == '\0')
        return;
    book_set(&c->book, c->identity.node_id, &c->o.self);
    book_heard(&c->book, c->identity.node_id, true);
}

void consensus_set_snapshot_rate(struct consensus *c, uint64_t bytes_per_second)
{
    atomic_store_explicit(&c->snapshot_rate, bytes_per_second, memory_order_relaxed);
}

enum status consensus_open(const struct consensus_options *options, struct consensus **consensus,
                           struct error *e)
{
    CHECK(options->recovered != NULL);
    struct consensus *c = xcalloc(1, sizeof(*c));
    c->o = *options;
    if (c->o.snapshot_chunk_bytes == 0)
        c->o.snapshot_chunk_bytes = SNAPSHOT_CHUNK_DEFAULT;
    c->o.snapshot_chunk_bytes = MIN(c->o.snapshot_chunk_bytes, WIRE_CHUNK_MAX);
    c->snapshot_rate = c->o.snapshot_rate == 0 ? SNAPSHOT_RATE_DEFAULT : c->o.snapshot_rate;
    if (c->o.log_keep_bytes == 0)
        c->o.log_keep_bytes = LOG_KEEP_BYTES_DEFAULT;
    if (c->o.log_terms_max == 0)
        c->o.log_terms_max = LOG_TERMS_DEFAULT;
    if (c->o.backup_rate == 0)
        c->o.backup_rate = BACKUP_RATE_DEFAULT;
    if (c->o.cache_bytes == 0)
        c->o.cache_bytes = CACHE_BYTES_DEFAULT;
    if (c->o.level_max == 0)
        c->o.level_max = FEATURE_LEVEL_MAX;
    c->level = FEATURE_LEVEL_FIRST; /* until the log says more */
    c->identity = options->recovered->identity;
    c->boot = options->recovered->boot;
    c->frame = xcalloc(1, sizeof(*c->frame));
    prng_seed(&c->prng, options->seed);
    queue_init(&c->writes);
    queue_init(&c->held);
    queue_init(&c->inbound);
    queue_init(&c->fetches);
    queue_init(&c->batches);
    peers_init(c);
    c->now_us = c->o.clock.boot_us(c->o.clock.context);
    c->next_tick_us = c->now_us + (uint64_t)c->o.tick_ms * 1000;
    clock_own_from_boot_ms(c);
    c->next_node = c->identity.node_id + 1;
    c->digests.is_quarantined = options->is_quarantined;
    space_open(c);
    scrub_open(c);
    backup_recall(c);

    if (c->identity.node_id != 0) {
        know_self(c);
        enum status status = lives_open(c, buf_bytes(&options->recovered->lives), e);
        if (status == STATUS_OK)
            status = open_log(c, e);
        if (status != STATUS_OK) {
            consensus_close(c);
            return status;
        }
        learn_introduction(c);
    }
    c->o.recovered = NULL; /* borrowed for the open alone */
    c->o.applied_config = BYTES_NONE;
    *consensus = c;
    return STATUS_OK;
}

/* A leader has introduced us, an empty node, to its cluster: be who it says, from now on and after
 * every restart. Nothing else is going on yet, so the disk may be waited for. */
void consensus_become(struct consensus *c, const struct wire_introduce *introduce)
{
    CHECK(c->raft == NULL);
    struct log_identity identity = {
        .node_id = introduce->node,
        .incarnation = c->o.clock.wall_ms(c->o.clock.context),
    };
    memcpy(identity.cluster_id, introduce->cluster_id, sizeof(identity.cluster_id));
    memcpy(identity.hash_key, introduce->hash_key, sizeof(identity.hash_key));
    struct error e;
    buf_reset(&c->scratch);
    members_encode(&introduce->members, &c->scratch);
    if (log_store_introduce(c->o.log, &identity, buf_bytes(&c->scratch), &e) != STATUS_OK)
        panic("cannot write this node's identity: %s", e.text);

    c->identity = identity;
    know_self(c);
    lives_introduced(c);
    if (c->o.introduced != NULL) /* the transport may tell addresses now */
        c->o.introduced(c->o.context, &identity);
    struct opening o = {0};
    open_core(c, &o);
    peers_drop_inbound(c); /* it may be meant for whoever was at our address before */
    learn_introduced(c, &introduce->members);
    peers_connect(c);
    log_info("consensus", "introduced to a cluster", "node=%" PRIu64, introduce->node);
}

void consensus_close(struct consensus *c)
{
    if (c == NULL)
        return;
    struct consensus_mail mail; /* what was sent to us and not taken holds references */
    while (mailbox_receive(c->o.inbox, &mail, 1) == 1)
        block_unref(mail.block);
    backup_close(c);
    rdb_save_close(c);
    scrub_close(c);
    archive_close(c);
    admin_close(c);
    output_close(c);
    peers_close_all(c);
    forward_close(c);
    snapshot_send_close(c);
    snapshot_receive_close(c);
    if (c->raft != NULL) {
        entry_cache_clear(&c->cache);
        raft_close(c->raft);
    }
    buf_clear(&c->out);
    buf_clear(&c->scratch);
    buf_clear(&c->trace);
    free(c->frame);
    free(c);
}
