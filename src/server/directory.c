/* directory.c -- see directory.h. */

#include "server/directory.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/verify.h"
#include "kv/backup_set.h"
#include "kv/disk.h"
#include "kv/state_store.h"
#include "node/consensus.h"
#include "node/rdb_save.h"
#include "node/shard.h"
#include "server/config.h"
#include "server/node.h"

/* Blocks of the state's files: filters, indexes, what walks read. What is read by key stays as
 * rows, which take less. */
#define BLOCK_CACHE_SHARE 8 /* of cache-size, beside it */
#define BLOCK_CACHE_MIN ((size_t)4 << 20)

/* Its name is as durable as what goes into it. The parent of one that is there is not touched: it
 * may be closed to this user. */
static enum status make(const char *dir, struct error *e)
{
    if (mkdir(dir, 0750) != 0)
        return errno == EEXIST
                   ? STATUS_OK
                   : fail(e, STATUS_IO, "cannot make the directory %s: %s", dir, strerror(errno));
    char parent[DISK_PATH_MAX];
    const enum status status = disk_join(parent, dir, "..", e);
    return status == STATUS_OK ? disk_sync(disk_real(), parent, e) : status;
}

static enum status make_and_lock(struct directory *d, struct error *e)
{
    const char *dir = d->config->dir;
    const enum status status = make(dir, e);
    if (status != STATUS_OK)
        return status;
    struct stat info;
    if (stat(dir, &info) != 0 || !S_ISDIR(info.st_mode))
        return fail(e, STATUS_IO, "%s is not a directory", dir);
    if (access(dir, R_OK | W_OK | X_OK) != 0)
        return fail(e, STATUS_IO, "cannot write to the directory %s: %s", dir, strerror(errno));
    return disk_lock(dir, &d->lock, e);
}

/* Files in the directory, which outlive a start, as QUARANTINE_FILE and HEAL_FILE do: that it has
 * been wiped, and must not make a new cluster in spite of cluster-init. */
#define HEALED_FILE "healed"
#define FOUNDING_FILE "founding"

static enum status read_marks(struct directory *d, struct error *e)
{
    const struct {
        const char *name;
        bool *exists;
    } files[] = {{QUARANTINE_FILE, &d->marks.quarantined},
                 {HEAL_FILE, &d->marks.heal},
                 {HEALED_FILE, &d->marks.healed},
                 {FOUNDING_FILE, &d->marks.founding},
                 {COPY_FILE, &d->marks.copy}};
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(files); i++)
        status = disk_exists(disk_real(), d->config->dir, files[i].name, files[i].exists, e);
    return status;
}

/* The log is moved in last. Without it the node would take itself for new, and might found an empty
 * cluster. */
static enum status check_not_half_restored(const char *dir, struct error *e)
{
    bool has_part = false, has_log = true;
    enum status status = disk_exists(disk_real(), dir, RESTORE_DIR, &has_part, e);
    if (status == STATUS_OK && has_part)
        status = disk_exists(disk_real(), dir, LOG_DIR, &has_log, e);
    if (status != STATUS_OK || has_log)
        return status;
    return fail(e, STATUS_INVALID,
                "%.200s has " RESTORE_DIR ": a restore or salvage into it has not ended. If it was "
                "killed, empty the directory and run it again",
                dir);
}

static void write_file(const struct directory *d, const char *name, const char *text)
{
    char path[DISK_PATH_MAX];
    struct error e;
    enum status status = disk_join(path, d->config->dir, name, &e);
    if (status == STATUS_OK)
        status = disk_replace(disk_real(), path, bytes_from_string(text), &e);
    if (status != STATUS_OK)
        panic("cannot write %s: %s", name, e.text);
}

void directory_quarantine(const struct directory *d, const char *why)
{
    write_file(d, QUARANTINE_FILE, why);
}

#define COPY_ADVICE                                                                                \
    "For a cluster of its own with this data: avow-check recover DIR --new-cluster. For one more " \
    "member: empty the directory, start the node, and RAFT ADD it"

void directory_refuse_as_copy(const struct directory *d, const char *why)
{
    write_file(d, COPY_FILE, "this is a copy of a node that ran on elsewhere\n");
    log_error("server", "this directory is a copy of a node that still runs: this process ends",
              "dir=%s why=\"%s\" what_to_do=\"%s\"", d->config->dir, why, COPY_ADVICE);
}

/* While its original restarts, the others would take it for that. The mark goes with the log. */
static enum status check_not_copy(struct directory *d, const struct log_identity *identity,
                                  struct error *e)
{
    if (!d->marks.copy)
        return STATUS_OK;
    if (identity->node_id == 0)
        return disk_remove_in(disk_real(), d->config->dir, COPY_FILE, e);
    return fail(e, STATUS_INVALID,
                "%.200s is a copy of a node that ran on elsewhere (file " COPY_FILE "). %s",
                d->config->dir, COPY_ADVICE);
}

void directory_order_wipe(const struct directory *d)
{
    write_file(d, HEAL_FILE, "state and log are to be wiped\n");
}

void directory_founded(const struct directory *d)
{
    struct error e;
    if (disk_remove_in(disk_real(), d->config->dir, FOUNDING_FILE, &e) != STATUS_OK)
        panic("cannot remove %s: %s", FOUNDING_FILE, e.text);
}

/* Log and state go together (§6.4); a crash on the way: the next start goes on with it. */
static enum status wipe(struct directory *d, struct error *e)
{
    static const char *const names[] = {"apply.mark", QUARANTINE_FILE, HEAL_FILE};
    const char *dir = d->config->dir;
    const struct state_store_options state = {.disk = disk_real(), .dir = dir};
    log_warn("server", "wiping this node, to come back as a new one", "dir=%s", dir);
    write_file(d, HEALED_FILE, "cluster-init has no effect here any more\n");
    enum status status = log_store_discard(disk_real(), dir, e);
    if (status == STATUS_OK)
        status = state_store_discard(&state, e);
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(names); i++)
        status = disk_remove_in(disk_real(), dir, names[i], e);
    return status == STATUS_OK ? read_marks(d, e) : status;
}

/* Who starts it where Redis ran finds no keys, and shall know why. */
static void tell_data_of_redis(const struct directory *d)
{
    const char *const names[] = {d->config->dbfilename, "appendonlydir", "appendonly.aof"};
    bool exists;
    struct error e; /* only a hint is lost */
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (disk_exists(disk_real(), d->config->dir, names[i], &exists, &e) == STATUS_OK && exists)
            log_warn("server", "data of Redis is in the directory, and is not loaded",
                     "file=\"%s/%s\" load=\"avow-import FILE --to redis://HOST:%u\"",
                     d->config->dir, names[i], (unsigned)d->config->port);
}

/* --cluster-init on an empty directory: node 1 of a new cluster. */
static enum status identify_new(struct directory *d, struct log_identity *identity, struct error *e)
{
    *identity = (struct log_identity){.node_id = 1};
    prng_secret(&identity->incarnation, sizeof(identity->incarnation));
    identity->incarnation |= 1;
    prng_secret(identity->cluster_id, sizeof(identity->cluster_id));
    memcpy(identity->hash_key, identity->cluster_id, sizeof(identity->hash_key));
    write_file(d, FOUNDING_FILE, "the first settings and users are not in the log yet\n");
    d->marks.founding = true;
    tell_data_of_redis(d);
    return log_store_identify(d->log, identity, e);
}

bool directory_makes_cluster(const struct directory *d)
{
    return d->config->cluster_init && !d->marks.healed;
}

static enum state_expected expected_state(const struct log_recovered *recovered)
{
    if (recovered->identity.node_id == 0)
        return STATE_EMPTY;
    return recovered->base_index == 0 ? STATE_ANY : STATE_ONLY_COPY;
}

/* A damaged state goes, the log stays (§6.4): replayed from its beginning, or else a snapshot of
 * another member makes the state anew. Whether one has a state is not known here: until one has
 * sent it, ours is only set aside. */
static enum status open_state(struct directory *d, const struct state_store_options *state,
                              bool has_other_voters, struct error *e)
{
    enum status status = state_store_open(state, &d->state, e);
    if (status != STATUS_CORRUPT)
        return status;
    const struct error cause = *e;
    if (state->expected == STATE_EMPTY)
        return fail(e, status, "%.320s. The log is empty: remove the state too", cause.text);
    if (state->expected == STATE_ONLY_COPY && !has_other_voters)
        return fail(e, status,
                    "%.320s. No other member has the state: look at it with"
                    " avow-check, or restore a backup",
                    cause.text);
    log_error("server",
              state_store_is_missing(state)
                  ? "the state is missing, log and votes are sound: it is made anew"
                  : "the state is damaged and dropped, log and votes are sound: it is made anew",
              "error=\"%s\"", cause.text);
    status = state->expected == STATE_ANY ? state_store_discard(state, e)
                                          : state_store_set_aside(state, e);
    struct state_store_options anew = *state;
    anew.expected = STATE_ANY;
    return status == STATUS_OK ? state_store_open(&anew, &d->state, e) : status;
}

void directory_keep_hash_key(const struct directory *d, const struct log_identity *identity)
{
    struct error e;
    if (state_hash_key_write(disk_real(), d->config->dir, identity->hash_key, &e) != STATUS_OK)
        log_warn("server", "the state has no copy of its hash key until the next start",
                 "error=\"%s\"", e.text);
}

/* In the state of another cluster every key would seem absent. Where the copy of the hash key is
 * missing or differs, the rows decide. */
static enum status check_hash_key(const struct directory *d, const struct log_identity *identity,
                                  struct error *e)
{
    uint8_t copy[SIPHASH_KEY_SIZE];
    bool fits;
    if (state_hash_key_read(disk_real(), d->config->dir, copy, e) == STATUS_OK &&
        memcmp(copy, identity->hash_key, sizeof(copy)) == 0)
        return STATUS_OK;
    const enum status status =
        keyspace_fits_hash_key(state_store_kv(d->state), identity->hash_key, &fits, e);
    if (status != STATUS_OK)
        return status;
    if (!fits)
        return fail(e, STATUS_INVALID, "%.200s: state and log are of different clusters",
                    d->config->dir);
    directory_keep_hash_key(d, identity);
    return STATUS_OK;
}

static uint64_t boot_of(uint64_t node, const struct log_entry *entry)
{
    return entry->kind == RAFT_DATA ? entry_boot_of(node, entry->payload) : 0;
}

static enum status open_stores(struct directory *d, const struct node_options *options,
                               struct log_recovered *recovered, struct error *e)
{
    const struct config *config = d->config;
    const struct log_store_options log = {.disk = disk_real(),
                                          .dir = config->dir,
                                          .boot_of = boot_of,
                                          .open_files = options->log_files};
    rdb_save_sweep(disk_real(), config->dir, config->dbfilename);
    const enum status status = log_store_open(&log, &d->log, recovered, e);
    if (status != STATUS_OK)
        return status;
    const struct state_store_options state = {
        .disk = disk_real(),
        .dir = config->dir,
        .open_files = options->state_files,
        .hold_below_bytes = shard_compaction_room((uint64_t)config->disk_reserve, UINT64_MAX),
        .block_cache_bytes = directory_block_cache_bytes(d),
        .expected = expected_state(recovered)};
    return open_state(d, &state, consensus_state_is_elsewhere(recovered), e);
}

size_t directory_block_cache_bytes(const struct directory *d)
{
    return MAX((size_t)d->config->cache_size / BLOCK_CACHE_SHARE, BLOCK_CACHE_MIN);
}

/* RocksDB tells its errors as text only. */
static void advise_on_rights(const char *dir, const struct error *e)
{
    if (strstr(e->text, strerror(EACCES)) != NULL)
        log_warn("server",
                 "the directory and all in it must be open to this user: after a restore or a "
                 "start as root, chown -R it",
                 "dir=%s user=%u", dir, (unsigned)geteuid());
}

enum status directory_open(struct directory *d, const struct node_options *options,
                           struct log_recovered *recovered, struct error *e)
{
    struct log_identity *identity = &recovered->identity;
    *d = (struct directory){.config = options->config};
    enum status status = backup_refuse_as_node(disk_real(), d->config->dir, e);
    if (status == STATUS_OK)
        status = make_and_lock(d, e);
    if (status == STATUS_OK)
        status = check_not_half_restored(d->config->dir, e);
    if (status == STATUS_OK)
        status = read_marks(d, e);
    if (status == STATUS_OK && d->marks.heal)
        status = wipe(d, e);
    if (status == STATUS_OK)
        status = open_stores(d, options, recovered, e);
    if (status == STATUS_OK)
        status = check_not_copy(d, identity, e);
    if (status != STATUS_OK) {
        advise_on_rights(d->config->dir, e);
        return status;
    }
    if (d->config->cluster_init && consensus_state_is_elsewhere(recovered))
        log_warn("server",
                 "cluster-init is still set: take it out, or this node founds a second "
                 "cluster if it loses its directory",
                 "dir=%s", d->config->dir);
    if (identity->node_id == 0 && directory_makes_cluster(d))
        status = identify_new(d, identity, e);
    return status == STATUS_OK && identity->node_id != 0 ? check_hash_key(d, identity, e) : status;
}

void directory_close(struct directory *d)
{
    state_store_close(d->state);
    log_store_close(d->log);
    disk_unlock(d->lock);
}
