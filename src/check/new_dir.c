/* new_dir.c -- see new_dir.h. */

#include "check/new_dir.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/prng.h"
#include "check/check.h"
#include "kv/place.h"
#include "kv/state_store.h"
#include "machine/entry.h"
#include "raft/types.h"

#define WRITE_BYTES ((size_t)8 << 20)

static enum status take_config(struct new_dir *d, struct bytes config, struct error *e)
{
    buf_reset(&d->config);
    buf_append_bytes(&d->config, config);
    return members_read(config, FEATURE_LEVEL_MAX, &d->members, e);
}

static enum status make_part(struct new_dir *d, struct error *e)
{
    struct buf names = {0};
    enum status status = disk_list(d->disk, d->dir, &names, e);
    const bool is_used = status == STATUS_OK && names.size > 0;
    buf_clear(&names);
    if (is_used)
        return fail(e, STATUS_INVALID, "%.200s is there already, and not empty", d->dir);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    d->is_there = status == STATUS_OK;
    if (snprintf(d->part, sizeof(d->part), d->is_there ? "%s/" RESTORE_DIR : "%s.part", d->dir) >=
        (int)sizeof(d->part))
        return fail(e, STATUS_INVALID, "the path %.100s is too long", d->dir);
    status = disk_list(d->disk, d->part, &names, e);
    buf_clear(&names);
    if (status == STATUS_OK)
        return fail(e, STATUS_INVALID, "%.200s is left from before: remove it", d->part);
    if (status != STATUS_NOT_FOUND)
        return status;
    d->has_part = true; /* also if only the sync of its name fails */
    return disk_make_dir(d->disk, d->part, e);
}

enum status new_dir_begin(struct new_dir *d, const char *dir, const struct log_reset *state,
                          struct error *e)
{
    char place[DISK_PATH_MAX], store[DISK_PATH_MAX], current[DISK_PATH_MAX];
    d->disk = disk_real();
    d->dir = dir;
    d->index = state->index;
    d->term = state->term;
    enum status status = d->index == 0 ? STATUS_OK : take_config(d, state->config, e);
    if (status == STATUS_OK && place_of(d->disk, dir, place))
        status = place_refuse_taken(d->disk, NULL, place, e);
    if (status == STATUS_OK)
        status = make_part(d, e);
    if (status == STATUS_OK)
        status = disk_join(store, d->part, STATE_DIR, e);
    if (status == STATUS_OK)
        status = disk_join(d->state, store, "1", e);
    if (status == STATUS_OK)
        status = disk_join(current, store, "CURRENT", e);
    if (status == STATUS_OK)
        status = disk_make_dir(d->disk, store, e);
    return status == STATUS_OK ? disk_replace(d->disk, current, BYTES("1\n"), e) : status;
}

enum status new_dir_begin_log(struct new_dir *d, uint64_t node, const uint8_t *hash_key,
                              struct error *e)
{
    const struct log_store_options options = {.disk = d->disk, .dir = d->part};
    struct log_identity identity = {.node_id = node};
    struct log_recovered recovered = {0};
    d->node = node;
    prng_secret(identity.cluster_id, sizeof(identity.cluster_id));
    prng_secret(&identity.incarnation, sizeof(identity.incarnation));
    memcpy(identity.hash_key, hash_key, sizeof(identity.hash_key));
    enum status status = log_store_open(&options, &d->log, &recovered, e);
    log_recovered_clear(&recovered);
    if (status == STATUS_OK)
        status = log_store_identify(d->log, &identity, e);
    const struct log_hard_state hard = {.current_term = d->term};
    const struct log_reset reset = {d->index, d->term, buf_bytes(&d->config), &hard};
    if (status == STATUS_OK && d->index > 0)
        status = log_store_reset(d->log, &reset, e);
    return status;
}

static enum status write_entries(struct new_dir *d, struct error *e)
{
    size_t at = 0;
    if (d->entry_count == 0)
        return STATUS_OK;
    const uint64_t first = d->index + 1 - d->entry_count;
    for (size_t i = 0, c = 0; i < d->entry_count; i++) { /* the memory stands still now */
        d->entries[i].payload.data = buf_data(&d->memory) + at;
        at += d->entries[i].payload.size;
        if (c < d->config_count && d->configs[c].index == first + i)
            d->configs[c++].config = d->entries[i].payload;
    }
    const struct log_hard_state hard = {.current_term = d->term};
    const struct log_write write = {.hard_state = &hard,
                                    .first = first,
                                    .entries = d->entries,
                                    .entry_count = d->entry_count,
                                    .configs = d->configs,
                                    .config_count = d->config_count};
    const enum status status = log_store_write(d->log, &write, 1, e);
    d->entry_count = d->config_count = 0;
    buf_reset(&d->memory);
    return status;
}

static enum status append_entry(struct new_dir *d, const struct log_entry *entry, struct error *e)
{
    if (entry->kind == RAFT_CONFIG)
        d->configs[d->config_count++] = (struct log_config){.index = d->index};
    d->entries[d->entry_count] = *entry;
    buf_append_bytes(&d->memory, entry->payload);
    d->entry_count++;
    if (d->entry_count < NEW_DIR_WRITE_ENTRIES && d->memory.size < WRITE_BYTES)
        return STATUS_OK;
    return write_entries(d, e);
}

enum status new_dir_add(struct new_dir *d, const struct log_entry *entry, struct error *e)
{
    if (entry->term < d->term)
        return fail(e, STATUS_CORRUPT,
                    "entry %" PRIu64 " has term %" PRIu64 ", behind one of term "
                    "%" PRIu64 ": these are not of one log",
                    d->index + 1, entry->term, d->term);
    d->index++;
    d->term = entry->term;
    enum status status = entry->kind == RAFT_CONFIG ? take_config(d, entry->payload, e) : STATUS_OK;
    return status == STATUS_OK && d->log != NULL ? append_entry(d, entry, e) : status;
}

/* The last entries, in a term that nobody has seen. It follows no server, since a copy of whatever
 * that holds by now would replace what is restored; and it is this node alone. */
static enum status write_new_cluster(struct new_dir *d, uint64_t clock_ms, struct error *e)
{
    struct buf end = {0}, alone = {0};
    struct log_entry entries[2];
    size_t count = 0;
    if (d->members.level >= FEATURE_LEVEL_FOLLOW) {
        entry_end_following(d->index + 1, clock_ms, &end);
        entries[count++] = (struct log_entry){d->term + 1, RAFT_DATA, buf_bytes(&end)};
    }
    members_alone(&d->members, d->node, &alone);
    entries[count++] = (struct log_entry){d->term + 1, RAFT_CONFIG, buf_bytes(&alone)};
    const struct log_hard_state hard = {.current_term = d->term + 1};
    const struct log_config config = {d->index + count, buf_bytes(&alone)};
    const struct log_write write = {.hard_state = &hard,
                                    .first = d->index + 1,
                                    .entries = entries,
                                    .entry_count = count,
                                    .configs = &config,
                                    .config_count = 1};
    const enum status status = log_store_write(d->log, &write, 1, e);
    buf_clear(&end);
    buf_clear(&alone);
    return status;
}

static enum status write_secret(struct new_dir *d, struct error *e)
{
    uint8_t random[32];
    char path[DISK_PATH_MAX];
    struct buf text = {0};
    prng_secret(random, sizeof(random));
    for (size_t i = 0; i < sizeof(random); i++)
        buf_printf(&text, "%02x", random[i]);
    buf_append_u8(&text, '\n');
    enum status status = disk_join(path, d->part, "secret", e);
    if (status == STATUS_OK)
        status = disk_replace(d->disk, path, buf_bytes(&text), e);
    buf_clear(&text);
    if (status == STATUS_OK && chmod(path, 0600) != 0)
        return fail(e, STATUS_IO, "cannot protect %.200s", path);
    return status;
}

/* Else the first look makes it, perhaps as root behind the chown: the node could not open it. */
static enum status make_lock_file(struct new_dir *d, struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = disk_join(path, d->is_there ? d->dir : d->part, "LOCK", e);
    return status == STATUS_OK ? disk_write(d->disk, path, 0, BYTES_NONE, e) : status;
}

/* A directory that is a mount point can be neither replaced nor filled by one rename. The log goes
 * in last, behind its mark: a node whose log is missing, but has a mark, does not start. */
static enum status move_in(struct new_dir *d, struct error *e)
{
    static const char *const names[] = {"log.mark", "secret", "state", "log"};
    char from[DISK_PATH_MAX], to[DISK_PATH_MAX];
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(names); i++) {
        status = disk_join(from, d->part, names[i], e);
        if (status == STATUS_OK)
            status = disk_join(to, d->dir, names[i], e);
        if (status == STATUS_OK)
            status = disk_rename(d->disk, from, to, e);
    }
    return status == STATUS_OK ? disk_remove(d->disk, d->part, e) : status;
}

enum status new_dir_commit(struct new_dir *d, uint64_t clock_ms, struct error *e)
{
    enum status status = write_entries(d, e);
    if (status == STATUS_OK)
        status = write_new_cluster(d, clock_ms, e);
    log_store_close(d->log);
    d->log = NULL;
    if (status == STATUS_OK)
        status = write_secret(d, e);
    if (status == STATUS_OK)
        status = make_lock_file(d, e);
    if (status == STATUS_OK)
        status = d->is_there ? move_in(d, e) : disk_rename(d->disk, d->part, d->dir, e);
    d->has_part = status != STATUS_OK;
    return status;
}

void new_dir_tell(const struct new_dir *d)
{
    printf("It is node %" PRIu64 " of a new cluster, alone. Start it with --dir %s; then add others"
           " with RAFT ADD.\nA new secret lies in %s/secret; cluster-secret of the settings goes"
           " before it.\n",
           d->node, d->dir, d->dir);
}

void new_dir_end(struct new_dir *d)
{
    struct error e;
    log_store_close(d->log);
    if (d->has_part && disk_remove(d->disk, d->part, &e) != STATUS_OK)
        check_failed(&e);
    buf_clear(&d->config);
    buf_clear(&d->memory);
}
