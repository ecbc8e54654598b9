#include "server/node.h"

#ifdef HAVE_CONFIG_H
#include <config.h>
#endif
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/log.h"
#include "base/mailbox.h"
#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/keyspace.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/state_store.h"
#include "node/consensus.h"
#include "node/lease.h"
#include "runtime/chaos.h"
#include "runtime/log_writer.h"
#include "runtime/loop.h"
#include "runtime/peer.h"
#include "runtime/stand_in.h"
#include "runtime/urgent.h"
#include "runtime/workers.h"
#include "server/cluster_secret.h"
#include "server/config.h"
#include "server/directory.h"
#include "server/raft_trace_file.h"
#include "server/server.h"
#include "server/token.h"
#include "server/sights.h"

#define STAND_IN_AGAIN_US 1000000
#define PATIENCE_US 10000 /* a heartbeat's time is five times as much, an election's 20 */

struct node {
    struct node_options options;
    const struct config *config;
    struct directory dir;
    uint64_t boot;
    bool is_new;
    struct mailbox *to_consensus, *to_shard;
    struct lease lease;
    struct log_writer *log_writer;
    struct workers *workers;
    struct workers_client *data_work, *consensus_work;
    struct clock_port clock;
    struct shard *shard;

    /* the consensus loop's */
    struct loop *loop; /* of the peers' sockets: who turns this half looks after it */
    int bell;          /* is readable while one of them is */
    bool rings;        /* so the main thread has been told */
    uint64_t due_us;   /* its next turn, if nothing comes before */
    struct peers *peers;
    struct consensus *consensus;
    struct raft_trace_file *trace;
    struct stand_in *stand_in; /* NULL: without others, or with loops 1 */
    uint64_t stand_in_again_us; /* not 0: the system has refused its thread */
    atomic_bool awaits_disk;   /* else it sleeps on when the log writer is done */
    atomic_uint_fast64_t turn_us; /* the longest of late */
    atomic_uint_fast64_t turned_us; /* when the last one with a stand-in began (boot) */

    uint8_t session_key[NODE_KEY_SIZE];
    struct sights *sights;
    struct chaos chaos;

    /* written by the consensus loop before is_introduced, read by the data loop after it */
    struct log_identity identity;
    atomic_bool is_introduced;
    atomic_bool wants_restart; /* digest.h: it is to be wiped */
    atomic_bool is_shut_out;   /* see node_is_shut_out() */
};

/* --- clock ------------------------------------------------------------------------------------ */

static uint64_t port_wall_ms(void *context)
{
    (void)context;
    return clock_wall_ms();
}

static uint64_t port_boot_us(void *context)
{
    (void)context;
    return clock_boot_us();
}

static uint64_t seed(void)
{
    uint64_t value;
    prng_secret(&value, sizeof(value));
    return value;
}

/* --- shard ------------------------------------------------------------------------------------ */

static enum status open_shard(struct node *n, struct error *e)
{
    const struct config *config = n->config;
    struct shard_options options = {
        .self = n->identity.node_id,
        .boot = n->boot,
        .store = n->dir.state,
        .cache_bytes = (size_t)config->cache_size,
        .inbox = n->to_shard,
        .outbox = n->to_consensus,
        .clock = n->clock,
        .thread_sleeps = clock_thread_sleeps,
        .workers = workers_client_port(n->data_work),
        .host = n->options.host,
        .context = n->options.context,
        .quorum_wait_ms = (uint64_t)config->quorum_wait_ms,
        .flush_log_bytes = (uint64_t)config->flush_log_bytes,
        .flush_interval_ms = (uint64_t)config->flush_interval * 1000,
        .disk = disk_real(),
        .dir = config->dir,
        .disk_reserve = (uint64_t)config->disk_reserve,
        .digest_every = (uint64_t)config->digest_every,
        .seed = seed(),
        .lease = &n->lease,
        .level_max = config_level_max(config),
    };
    memcpy(options.hash_key, n->identity.hash_key, sizeof(options.hash_key));
    return shard_open(&options, &n->shard, e);
}

/* A state that is somebody else's work, or a backup, may know later lives of this node than its
 * directory has counted. */
static enum status outlive_state(struct node *n, struct log_recovered *recovered, struct error *e)
{
    const uint64_t later = shard_later_boot(n->shard);
    if (later == 0)
        return STATUS_OK;
    shard_close(n->shard);
    n->shard = NULL;
    const enum status status = log_store_outlive(n->dir.log, later, &n->boot, e);
    recovered->boot = n->boot;
    return status == STATUS_OK ? open_shard(n, e) : status;
}

struct shard *node_shard(struct node *n)
{
    if (n->shard == NULL && atomic_load(&n->is_introduced)) {
        struct error e;
        directory_keep_hash_key(&n->dir, &n->identity);
        if (open_shard(n, &e) != STATUS_OK)
            panic("cannot open the shard: %s", e.text);
        log_info("server", "introduced to a cluster", "node=%llu",
                 (unsigned long long)n->identity.node_id);
    }
    return n->shard;
}

/* --- consensus -------------------------------------------------------------------------------- */

/* In a turn of the consensus loop. */
static void introduced(void *context, const struct log_identity *identity)
{
    struct node *n = context;
    n->identity = *identity;
    peers_identify(n->peers, identity);
    atomic_store(&n->is_introduced, true);
    loop_wake(n->options.loop);
}

static void quarantined(void *context, const char *why)
{
    const struct node *n = context;
    directory_quarantine(&n->dir, why);
}

/* The process starts anew, and wipes the directory before it opens it. */
static void heal(void *context)
{
    struct node *n = context;
    directory_order_wipe(&n->dir);
    atomic_store(&n->wants_restart, true);
    loop_wake(n->options.loop);
}

bool node_wants_restart(const struct node *n)
{
    return atomic_load(&n->wants_restart) ||
           (n->shard != NULL && shard_later_boot(n->shard) != 0);
}

static void shut_out(void *context)
{
    struct node *n = context;
    atomic_store(&n->is_shut_out, true);
    loop_wake(n->options.loop);
}

static void found_copy(void *context, const char *why)
{
    struct node *n = context;
    directory_refuse_as_copy(&n->dir, why);
    shut_out(n);
}

bool node_is_shut_out(const struct node *n)
{
    return atomic_load(&n->is_shut_out);
}

static void wake(void *context)
{
    (void)context; /* the loop's wait ends with any event, and a turn follows */
}

static struct peer_address own_address(const struct config *config)
{
    struct peer_address address = {{0}, 0};
    const int64_t port = config->announce_peer_port != 0 ? config->announce_peer_port
                                                         : config->peer_port;
    snprintf(address.host, sizeof(address.host), "%s", config->announce_host);
    address.port = (uint16_t)port;
    return address;
}

static enum status open_peers(struct node *n, struct error *e)
{
    char secret[PEER_SECRET_MAX] = "";
    enum status status = cluster_secret_find(n->config, n->is_new, secret, e);
    if (status == STATUS_OK) {
        const struct peers_options options = {
            .base = loop_base(n->loop),
            .bell = n->bell,
            .identity = n->identity,
            .secret = secret,
            .bind = n->config->bind,
            .bind_port = (uint16_t)n->config->peer_port,
            .hints = n->config->peer_hints,
            .announce = own_address(n->config),
            .chaos = &n->chaos,
            .certificates = n->options.certificates,
            .tls = (enum tls_replication)n->config->tls.replication,
            .build = {.level = config_level_max(n->config), .version = PACKAGE_VERSION},
            .seed = seed(),
            .wake = wake,
            .found_copy = found_copy,
            .context = n,
        };
        status = peers_open(&options, &n->peers, e);
    }
    token_key(secret, n->session_key);
    explicit_bzero(secret, sizeof(secret));
    return status;
}

static struct scrub_settings scrub_settings(const struct config *config)
{
    return (struct scrub_settings){(uint64_t)config->scrub_interval, (uint64_t)config->scrub_rate};
}

static enum status open_consensus(struct node *n, const struct log_recovered *recovered,
                                  struct error *e)
{
    const struct config *config = n->config;
    if (*config->raft_trace != '\0' &&
        raft_trace_file_open(config->raft_trace, &n->trace, e) != STATUS_OK)
        return STATUS_IO;
    struct consensus_options options = {
        .log = n->dir.log,
        .state = n->dir.state,
        .log_keep_bytes = (uint64_t)config->log_keep,
        .backup_rate = (uint64_t)config->backup_rate,
        .snapshot_rate = (uint64_t)config->snapshot_rate,
        .scrub = scrub_settings(config),
        .archive_dir = config->archive_dir,
        .archive_interval_ms = (uint64_t)config->archive_interval * 1000,
        .recovered = recovered,
        .inbox = n->to_consensus,
        .outbox = n->to_shard,
        .clock = n->clock,
        .transport = peers_transport(n->peers),
        .log_writer = log_writer_port(n->log_writer),
        .workers = workers_client_port(n->consensus_work),
        .trace = raft_trace_file_port(n->trace),
        .tick_ms = (uint32_t)config->tick_ms,
        .heartbeat_ticks = (uint32_t)config->heartbeat_ticks,
        .election_ticks = (uint32_t)config->election_ticks,
        .lease_ms = config->read_lease ? (uint32_t)config->lease_ms : 0,
        .replace_dead_ms = (uint64_t)config->replace_dead_after_ms,
        .seed = seed(),
        .lease = &n->lease,
        .disk = disk_real(),
        .dir = config->dir,
        .disk_reserve = (uint64_t)config->disk_reserve,
        .level_max = config_level_max(config),
        .self = own_address(config),
        .sight = sights_port(n->sights),
        .cluster_init = directory_makes_cluster(&n->dir),
        .auto_heal = config->auto_heal,
        .is_quarantined = n->dir.marks.quarantined,
        .introduced = introduced,
        .quarantined = quarantined,
        .heal = heal,
        .outdated = shut_out,
        .context = n,
    };
    if (n->shard != NULL) {
        struct keyspace *k = shard_keyspace(n->shard);
        const struct applied applied = keyspace_applied(k);
        options.applied_index = applied.index;
        options.applied_term = applied.term;
        options.applied_clock_ms = applied.clock_ms;
        options.applied_config = machine_config(shard_machine(n->shard));
        /* A state can come back without a snapshot, by hand; or a crash ended its install. */
        if (recovered->base_index > 0 && applied.index >= recovered->base_index)
            state_store_drop_aside(n->dir.state);
    }
    const enum status status = consensus_open(&options, &n->consensus, e);
    if (status == STATUS_OK)
        peers_attach(n->peers, n->consensus);
    return status;
}

/* Both threads are woken by what comes for this half: who waits there serves it. */
static enum status open_loop(struct node *n, struct error *e)
{
    const enum status status = loop_new(&n->loop, e);
    if (status != STATUS_OK)
        return status;
    struct loop *const loops[] = {n->options.loop, n->loop};
    for (size_t i = 0; i < ARRAY_COUNT(loops); i++) {
        loop_watch(loops[i], mailbox_fd(n->to_consensus));
        loop_watch(loops[i], workers_client_fd(n->consensus_work));
    }
    n->bell = epoll_create1(EPOLL_CLOEXEC);
    if (n->bell < 0)
        return fail(e, STATUS_IO, "epoll_create1: %s", strerror(errno));
    loop_heed(n->options.loop, n->bell, &n->rings);
    return STATUS_OK;
}

static enum status open_all(struct node *n, struct log_recovered *recovered, struct error *e)
{
    enum status status = directory_open(&n->dir, &n->options, recovered, e);
    if (status != STATUS_OK)
        return status;
    n->identity = recovered->identity;
    n->boot = recovered->boot;
    n->is_new = n->identity.node_id == 1 && n->dir.marks.founding;
    atomic_store(&n->is_introduced, n->identity.node_id != 0);
    n->workers = workers_start(server_memory_after);
    n->data_work = workers_client_new(n->workers);
    n->consensus_work = workers_client_new(n->workers);
    n->log_writer = log_writer_start(n->dir.log, n->to_consensus);
    log_writer_obey(n->log_writer, &n->chaos);
    loop_watch(n->options.loop, mailbox_fd(n->to_shard));
    loop_watch(n->options.loop, workers_client_fd(n->data_work));
    status = open_loop(n, e);
    if (status == STATUS_OK)
        status = open_peers(n, e);
    if (status == STATUS_OK && n->identity.node_id != 0)
        status = open_shard(n, e);
    if (status == STATUS_OK && n->shard != NULL)
        status = outlive_state(n, recovered, e);
    if (status == STATUS_OK)
        status = open_consensus(n, recovered, e);
    return status;
}

enum status node_open(const struct node_options *options, struct node **node, struct error *e)
{
    struct node *n = xcalloc(1, sizeof(*n));
    n->sights = sights_new();
    n->options = *options;
    n->config = options->config;
    n->clock = (struct clock_port){NULL, port_wall_ms, port_boot_us};
    lease_init(&n->lease);
    n->to_consensus = mailbox_new(sizeof(struct consensus_mail), TO_CONSENSUS_MAX);
    n->to_shard = mailbox_new(sizeof(struct shard_mail), TO_SHARD_MAX);
    struct log_recovered recovered = {0};
    const enum status status = open_all(n, &recovered, e);
    log_recovered_clear(&recovered);
    if (status == STATUS_OK)
        *node = n;
    else
        node_close(n);
    return status;
}

/* --- running ---------------------------------------------------------------------------------- */

/* By whom has taken this half. true, only if may_write: its write of the log is the caller's. */
static bool turn(struct node *n, bool may_write)
{
    const uint64_t began_us = clock_boot_us();
    if (n->stand_in != NULL)
        atomic_store_explicit(&n->turned_us, began_us, memory_order_relaxed);
    workers_client_run(n->consensus_work);
    log_writer_hold(n->log_writer);
    n->due_us = consensus_turn(n->consensus);
    atomic_store_explicit(&n->awaits_disk, consensus_awaits_disk(n->consensus),
                          memory_order_relaxed);
    peers_flush(n->peers); /* first: a peer's way is longer, and the woken writer goes before us */
    const bool writes =
        log_writer_release(n->log_writer, may_write && consensus_only_writes(n->consensus));
    const uint64_t took_us = clock_boot_us() - began_us;
    if (took_us > atomic_load_explicit(&n->turn_us, memory_order_relaxed))
        atomic_store_explicit(&n->turn_us, took_us, memory_order_relaxed);
    return writes;
}

static bool consensus_sleep(struct node *n)
{
    const bool mail = atomic_load_explicit(&n->awaits_disk, memory_order_relaxed)
                          ? mailbox_sleep(n->to_consensus)
                          : mailbox_doze(n->to_consensus);
    const bool work = workers_client_sleep(n->consensus_work);
    return mail && work;
}

static void consensus_awake(struct node *n)
{
    mailbox_awake(n->to_consensus);
    workers_client_awake(n->consensus_work);
}

static void turn_and_wait(void *context)
{
    struct node *n = context;
    turn(n, false);
    loop_wait(n->loop, consensus_sleep(n) ? n->due_us : 0);
    consensus_awake(n);
}

void node_start(struct node *n)
{
    if (n->stand_in != NULL || n->config->loops != 2 || consensus_is_alone(n->consensus) ||
        clock_boot_us() < n->stand_in_again_us)
        return;
    n->stand_in = stand_in_start(&(struct stand_in_options){
        .name = "consensus", .loop = n->loop, .turn = turn_and_wait, .context = n,
        .patience_us = PATIENCE_US,
        .nice = CONSENSUS_NICE}); /* an election is dearer than what waits for this thread */
    if (n->stand_in == NULL) {
        if (n->stand_in_again_us == 0)
            log_warn("server", "no thread for consensus yet: a slow command may cost an election",
                     "error=\"%s\"", strerror(errno));
        n->stand_in_again_us = clock_boot_us() + STAND_IN_AGAIN_US;
    }
    stand_in_give(n->stand_in, clock_boot_us());
}

/* The peers' bell tells of what can be read; for all else in their loop, names and timeouts, the
 * next tick will do. */
static bool poll_peers(struct node *n)
{
    if (!n->rings && clock_boot_us() < n->due_us)
        return false;
    n->rings = false;
    loop_wait(n->loop, 0);
    return true;
}

struct consensus_turned node_consensus_turn(struct node *n, bool may_write)
{
    struct consensus_turned turned = {0};
    stand_in_take(n->stand_in);
    if (poll_peers(n) || mailbox_count(n->to_consensus) > 0 ||
        workers_client_run(n->consensus_work) > 0)
        turned.writes = turn(n, may_write && n->stand_in != NULL);
    turned.due_us = n->due_us;
    stand_in_give(n->stand_in, turned.due_us);
    node_start(n);
    return turned;
}

void node_write_log(struct node *n)
{
    log_writer_write_held(n->log_writer);
}

void node_set_busy(struct node *n, bool is_busy)
{
    log_writer_spare(n->log_writer, is_busy);
}

void node_run_workers(struct node *n)
{
    workers_client_run(n->data_work);
}

bool node_sleep(struct node *n)
{
    const bool dozes = n->shard != NULL && !shard_is_awaited(n->shard);
    const bool mail = dozes ? mailbox_doze(n->to_shard) : mailbox_sleep(n->to_shard);
    const bool work = workers_client_sleep(n->data_work);
    const bool other = consensus_sleep(n);
    return mail && work && other;
}

void node_awake(struct node *n)
{
    mailbox_awake(n->to_shard);
    workers_client_awake(n->data_work);
    consensus_awake(n);
}

void node_close(struct node *n)
{
    if (n == NULL)
        return;
    stand_in_stop(n->stand_in);
    if (n->log_writer != NULL)
        log_writer_stop(n->log_writer);
    if (n->workers != NULL) {
        workers_stop(n->workers);
        workers_client_run(n->data_work);
    }
    if (n->consensus != NULL) {
        peers_attach(n->peers, NULL);
        consensus_close(n->consensus);
    }
    raft_trace_file_close(n->trace);
    if (n->shard != NULL)
        shard_close(n->shard);
    if (n->peers != NULL)
        peers_close(n->peers);
    if (n->workers != NULL) {
        workers_client_free(n->data_work);
        workers_client_free(n->consensus_work);
        workers_free(n->workers);
    }
    loop_free(n->loop);
    if (n->bell > 0)
        close(n->bell);
    directory_close(&n->dir);
    mailbox_free(n->to_consensus);
    mailbox_free(n->to_shard);
    sights_free(n->sights);
    free(n);
}

/* --- what it is ------------------------------------------------------------------------------- */

uint64_t node_id(const struct node *n)
{
    return atomic_load(&n->is_introduced) ? n->identity.node_id : 0;
}

const struct log_identity *node_identity(const struct node *n)
{
    static const struct log_identity nobody;
    return atomic_load(&n->is_introduced) ? &n->identity : &nobody;
}

void node_settings_changed(struct node *n)
{
    consensus_set_snapshot_rate(n->consensus, (uint64_t)n->config->snapshot_rate);
    consensus_set_scrub(n->consensus, scrub_settings(n->config));
    state_store_resize_cache(n->dir.state, directory_block_cache_bytes(&n->dir));
    if (n->shard != NULL)
        shard_resize_cache(n->shard, (size_t)n->config->cache_size);
}

struct chaos *node_chaos(struct node *n)
{
    return &n->chaos;
}

struct sights *node_sights(struct node *n)
{
    return n->sights;
}

const uint8_t *node_session_key(const struct node *n)
{
    return n->session_key;
}

uint64_t node_boot(const struct node *n)
{
    return n->boot;
}

bool node_is_new(const struct node *n)
{
    return n->is_new;
}

void node_founded(struct node *n)
{
    if (n->is_new)
        directory_founded(&n->dir);
    n->is_new = false;
}

uint16_t node_peer_port(const struct node *n)
{
    return peers_port(n->peers);
}

struct log_store *node_log(struct node *n)
{
    return n->dir.log;
}

struct workers_port node_workers(struct node *n)
{
    return workers_client_port(n->data_work);
}

uint64_t node_persisted_us(struct node *n, uint64_t index)
{
    return log_writer_persisted_us(n->log_writer, index);
}

const struct histogram *node_persist(struct node *n)
{
    return log_writer_took(n->log_writer);
}

void node_log_writer_stats(struct node *n, struct log_writer_stats *stats)
{
    log_writer_stats(n->log_writer, stats);
}

struct node_latencies node_take_latencies(struct node *n)
{
    return (struct node_latencies){.sync_us = log_writer_take_recent_us(n->log_writer),
                                   .turn_us = atomic_exchange(&n->turn_us, 0)};
}

uint64_t node_consensus_turned_us(struct node *n)
{
    return atomic_load_explicit(&n->turned_us, memory_order_relaxed);
}

void node_store_stats(struct node *n, struct node_store_stats *stats)
{
    log_store_kv_stats(n->dir.log, &stats->log);
    kv_stats_at_once(state_store_kv(n->dir.state), &stats->state);
}
