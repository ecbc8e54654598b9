/* node_dir.c -- opens what a node has left. */

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/panic.h"
#include "check/check.h"
#include "keyspace/keyspace.h"
#include "kv/backup_set.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/state_store.h"
#include "machine/entry.h"

#define CACHE_BYTES ((size_t)1 << 20)

/* state/CURRENT names the generation; without it nothing was ever flushed. */
static enum status open_state(struct node_dir *n, struct error *e)
{
    char path[DISK_PATH_MAX], number[24];
    struct buf current = {0};
    enum status status = disk_join(path, n->dir, "state/CURRENT", e);
    if (status == STATUS_OK)
        status = disk_read(n->disk, path, (struct disk_span){0, sizeof(number) - 1}, &current, e);
    if (status == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (status != STATUS_OK)
        return status;
    snprintf(number, sizeof(number), "%.*s", (int)current.size, (const char *)buf_data(&current));
    buf_clear(&current);
    n->generation = strtoull(number, NULL, 10);
    if (n->generation == 0)
        return fail(e, STATUS_CORRUPT, "%.200s does not name a generation", path);
    char name[48];
    snprintf(name, sizeof(name), "state/%" PRIu64, n->generation);
    status = disk_join(path, n->dir, name, e);
    const struct kv_options options = {.path = path, .read_only = true};
    return status == STATUS_OK ? kv_open(n->disk, &options, &n->state, e) : status;
}

static void take_members(struct node_dir *n, uint64_t index, struct bytes payload)
{
    struct members found;
    n->level = MAX(n->level, config_level(payload));
    if (index < n->members_index || !members_decode(payload, &found))
        return;
    n->members = found;
    n->members_index = index;
    n->has_members = true;
}

static void read_state(struct node_dir *n)
{
    if (n->state == NULL)
        return;
    struct cache *cache = cache_new(n->state, CACHE_BYTES);
    struct keyspace *k = keyspace_open(cache, n->recovered.identity.hash_key);
    const struct applied applied = keyspace_applied(k);
    n->applied_index = applied.index;
    n->applied_term = applied.term;
    n->clock_ms = applied.clock_ms;
    n->digest = keyspace_digest(k);
    n->keys = keyspace_key_count(k);
    struct bytes config;
    if (keyspace_system_get(k, BYTES("config"), &config)) {
        buf_append_bytes(&n->applied_config, config);
        take_members(n, 0, config);
    }
    keyspace_close(k);
    cache_free(cache);
}

static enum status find_quarantine(struct node_dir *n, struct error *e)
{
    static const char *const names[] = {QUARANTINE_FILE, HEAL_FILE};
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(names); i++) {
        bool exists = false;
        status = disk_exists(n->disk, n->dir, names[i], &exists, e);
        if (exists)
            n->quarantine = names[i];
    }
    return status;
}

static enum status lacks_log(const struct node_dir *n, struct error *e)
{
    bool has_state = false;
    const enum status status = disk_exists(n->disk, n->dir, "state/CURRENT", &has_state, e);
    if (status != STATUS_OK)
        return status;
    if (has_state)
        return fail(e, STATUS_NOT_FOUND, "%.200s has a state, but its log is lost or not mounted "
                    "(avow-check salvage keeps the state)", n->dir);
    return fail(e, STATUS_NOT_FOUND, "%.200s is not the directory of a node: it has no log in it",
                n->dir);
}

/* The node could not open a LOCK of root. So one that is missing is made for the owner of part, a
 * folder that the node has made. disk_lock() names what keeps it from being made. */
static enum status take_lock(struct node_dir *n, const char *part, struct error *e)
{
    char lock[DISK_PATH_MAX], path[DISK_PATH_MAX];
    struct stat owner;
    const bool is_of_another = geteuid() == 0 && disk_join(lock, n->dir, "LOCK", e) == STATUS_OK &&
                               disk_join(path, n->dir, part, e) == STATUS_OK &&
                               stat(path, &owner) == 0 && owner.st_uid != 0;
    const int fd = is_of_another ? open(lock, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640) : -1;
    if (fd >= 0) {
        if (fchown(fd, owner.st_uid, owner.st_gid) != 0)
            fprintf(stderr, "avow-check: give %s to user %u, or the node cannot start\n", lock,
                    (unsigned)owner.st_uid);
        close(fd);
    }
    return disk_lock(n->dir, &n->lock, e);
}

enum status node_dir_open(struct node_dir *n, const char *dir, bool read_only, struct error *e)
{
    *n = (struct node_dir){.disk = disk_real(), .dir = dir};
    const struct log_store_options options = {.disk = n->disk, .dir = dir, .read_only = read_only};
    char path[DISK_PATH_MAX];
    struct buf names = {0};
    /* Not even a LOCK is made where no node ever was. */
    enum status status = backup_refuse_as_node(n->disk, dir, e);
    if (status == STATUS_OK)
        status = disk_join(path, dir, "log", e);
    if (status == STATUS_OK)
        status = disk_list(n->disk, path, &names, e);
    buf_clear(&names);
    if (status == STATUS_NOT_FOUND)
        return lacks_log(n, e);
    if (status == STATUS_OK)
        status = take_lock(n, LOG_DIR, e);
    if (status == STATUS_OK)
        status = find_quarantine(n, e);
    if (status == STATUS_OK)
        status = log_store_open(&options, &n->log, &n->recovered, e);
    if (status == STATUS_NOT_FOUND)
        return lacks_log(n, e);
    if (status == STATUS_OK)
        status = open_state(n, e);
    if (status != STATUS_OK)
        return status;
    read_state(n);
    for (size_t i = 0; !node_dir_state_is_ahead(n) && i < n->recovered.config_count; i++)
        take_members(n, n->recovered.configs[i].index, n->recovered.configs[i].config);
    return STATUS_OK;
}

enum status node_dir_open_remains(struct node_dir *n, const char *dir, struct error *log_error,
                                  struct error *e)
{
    *n = (struct node_dir){.disk = disk_real(), .dir = dir};
    const struct log_store_options options = {.disk = n->disk, .dir = dir, .read_only = true,
                                              .unchecked = true};
    struct log_identity *identity = &n->recovered.identity;
    struct error cause;
    bool has_state = false;
    enum status status = backup_refuse_as_node(n->disk, dir, e);
    if (status == STATUS_OK)
        status = disk_exists(n->disk, dir, "state/CURRENT", &has_state, e);
    if (status == STATUS_OK && !has_state)
        return fail(e, STATUS_NOT_FOUND, "%.200s has no file state/CURRENT", dir);
    if (status == STATUS_OK)
        status = take_lock(n, STATE_DIR, e);
    if (status == STATUS_OK)
        status = open_state(n, e);
    if (status != STATUS_OK)
        return status;
    enum status log_status = STATUS_IO;
    for (int i = 0; i < REMAINS_TRIES && log_status == STATUS_IO; i++)
        log_status = log_store_open(&options, &n->log, &n->recovered, log_error);
    const bool has_key = log_status == STATUS_OK && identity->node_id != 0;
    if (!has_key && state_hash_key_read(n->disk, dir, identity->hash_key, &cause) != STATUS_OK)
        return fail(e, cause.status, "the state cannot be read without its hash key, which the log"
                    " does not give: %.300s", cause.text);
    read_state(n);
    return STATUS_OK;
}

int check_too_new(const struct node_dir *n)
{
    fprintf(stderr, "avow-check: the cluster had feature level %u, and this version knows %u: "
                    "use the newer version\n", n->level, FEATURE_LEVEL_MAX);
    return 1;
}

void node_dir_close(struct node_dir *n)
{
    buf_clear(&n->applied_config);
    kv_close(n->state);
    log_store_close(n->log);
    log_recovered_clear(&n->recovered);
    disk_unlock(n->lock);
}

uint64_t node_dir_term(const struct node_dir *n, uint64_t index)
{
    const struct log_recovered *r = &n->recovered;
    if (index == r->base_index)
        return r->base_term;
    if (index < r->base_index || index > r->last_index)
        return 0;
    uint64_t term = 0;
    for (size_t i = 0; i < r->run_count && r->runs[i].first <= index; i++)
        term = r->runs[i].term;
    return term;
}

bool node_dir_state_is_ahead(const struct node_dir *n)
{
    return n->applied_index >= n->recovered.base_index &&
           node_dir_term(n, n->applied_index) != n->applied_term;
}

void describe_nodes(const struct node_dir *n, const struct raft_set *set, struct buf *to)
{
    for (uint32_t i = 0; i < set->count; i++) {
        const struct peer_address *address = book_find(&n->members.book, set->node[i]);
        buf_printf(to, "%s%" PRIu64, i == 0 ? "" : " ", set->node[i]);
        if (address != NULL && address->host[0] != '\0')
            buf_printf(to, "=%s:%u", address->host, (unsigned)address->port);
    }
}
