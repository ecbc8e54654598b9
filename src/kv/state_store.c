/* state_store.c -- generations of the state database; see state_store.h.
 *
 * The one commit point is the replacement of CURRENT. A generation that it does not name is not
 * there: it is swept at the next open. */

#include "kv/state_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/disk.h"
#include "kv/kv.h"

#define CURRENT_NAME "CURRENT"
#define INCOMING_NAME "incoming"
#define ASIDE_NAME "damaged-generations"
#define CHECKPOINT_PREFIX "checkpoint-"
#define HASH_KEY_PATH STATE_DIR "/" STATE_HASH_KEY_FILE
#define CURRENT_BYTES_MAX 32

struct state_store {
    struct disk *disk;
    struct kv *kv; /* NULL after a failed install */
    uint64_t generation;
    size_t block_cache_bytes;
    uint32_t open_files;
    uint64_t hold_below_bytes;
    char dir[DISK_PATH_MAX]; /* .../state */
    char current[DISK_PATH_MAX];
    char incoming[DISK_PATH_MAX];
};

static enum status set_paths(struct state_store *s, const struct state_store_options *options,
                             struct error *e)
{
    enum status status = disk_join(s->dir, options->dir, STATE_DIR, e);
    if (status == STATUS_OK)
        status = disk_join(s->current, s->dir, CURRENT_NAME, e);
    if (status == STATUS_OK)
        status = disk_join(s->incoming, s->dir, INCOMING_NAME, e);
    return status;
}

static enum status generation_path(const struct state_store *s, uint64_t generation,
                                   char path[static DISK_PATH_MAX], struct error *e)
{
    char name[INT64_DIGITS];
    snprintf(name, sizeof(name), "%" PRIu64, generation);
    return disk_join(path, s->dir, name, e);
}

/* 0 when there is no CURRENT. */
static enum status read_current(struct state_store *s, struct error *e)
{
    struct buf text = {0};
    const struct disk_span span = {0, CURRENT_BYTES_MAX};
    enum status status = disk_read(s->disk, s->current, span, &text, e);
    s->generation = 0;
    if (status == STATUS_NOT_FOUND) {
        status = STATUS_OK;
    } else if (status == STATUS_OK) {
        const struct bytes all = buf_bytes(&text);
        const size_t digits = all.size == 0 ? 0 : all.size - 1;
        if (digits == 0 || bytes_data(all)[digits] != '\n' ||
            !bytes_to_uint64(bytes_of(all.data, digits), &s->generation) || s->generation == 0)
            status = fail(e, STATUS_CORRUPT, "%.200s does not name a generation", s->current);
    }
    buf_clear(&text);
    return status;
}

static enum status write_current(struct state_store *s, uint64_t generation, struct error *e)
{
    char text[CURRENT_BYTES_MAX];
    const int size = snprintf(text, sizeof(text), "%" PRIu64 "\n", generation);
    const enum status status =
        disk_replace(s->disk, s->current, bytes_of(text, (size_t)size), e);
    if (status == STATUS_OK)
        s->generation = generation;
    return status;
}

static enum status open_generation(struct state_store *s, uint64_t generation, bool create,
                                   struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = generation_path(s, generation, path, e);
    if (status != STATUS_OK)
        return status;
    const struct kv_options options = {
        .path = path, .create_if_missing = create, .block_cache_bytes = s->block_cache_bytes,
        .open_files = s->open_files, .hold_below_bytes = s->hold_below_bytes};
    return kv_open(s->disk, &options, &s->kv, e);
}

/* 0: the name is not that of a generation. */
static uint64_t generation_named(const char *name)
{
    uint64_t number;
    return bytes_to_uint64(bytes_from_string(name), &number) ? number : 0;
}

/* RocksDB makes a checkpoint as NAME.tmp. */
static bool is_checkpoint(const char *name)
{
    int size = 0;
    sscanf(name, CHECKPOINT_PREFIX "%*[0-9]%n", &size);
    return size > 0 && (name[size] == '\0' || strcmp(name + size, ".tmp") == 0);
}

static bool is_temporary(const char *name)
{
    return is_checkpoint(name) || strcmp(name, INCOMING_NAME) == 0;
}

static bool is_left_over(const struct state_store *s, const char *name)
{
    const uint64_t generation = generation_named(name);
    return (generation != 0 && generation != s->generation) || is_temporary(name);
}

/* names: as disk_list() gives them. */
static enum status sweep(struct state_store *s, const struct buf *names, struct error *e)
{
    enum status status = STATUS_OK;
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(names, &name);)
        if (is_left_over(s, name))
            status = disk_remove_in(s->disk, s->dir, name, e);
    return status;
}

static enum status generation_is_missing(const struct state_store *s, struct error *e)
{
    return fail(e, STATUS_CORRUPT, "%.200s names generation %" PRIu64 ", which is not there",
                s->current, s->generation);
}

static enum status log_is_missing(const struct state_store *s, struct error *e)
{
    return fail(e, STATUS_INVALID, "%.200s holds data, but this node's log is empty. If the log is"
                " lost and no other node has the data, use avow-check salvage; else remove the"
                " state, or give the node a directory of its own", s->dir);
}

/* A CURRENT that is lost or wrong must not cost the generation that it stood for. */
static enum status check_names(const struct state_store *s, const struct buf *names,
                               enum state_expected expected, struct error *e)
{
    bool has_generation = false;
    for (const char *name = NULL; disk_next_name(names, &name);) {
        if (expected == STATE_EMPTY && generation_named(name) != 1 && is_left_over(s, name))
            return log_is_missing(s, e);
        has_generation = has_generation || generation_named(name) == s->generation;
    }
    if (s->generation != 0)
        return has_generation ? STATUS_OK : generation_is_missing(s, e);
    return expected == STATE_ONLY_COPY ? fail(e, STATUS_CORRUPT, "%.200s is missing", s->current)
                                       : STATUS_OK;
}

static enum status prepare_dir(struct state_store *s, enum state_expected expected, struct error *e)
{
    struct buf names = {0};
    enum status status = disk_make_dir(s->disk, s->dir, e);
    if (status == STATUS_OK)
        status = read_current(s, e);
    if (status == STATUS_OK)
        status = disk_list(s->disk, s->dir, &names, e);
    if (status == STATUS_OK)
        status = check_names(s, &names, expected, e);
    if (status == STATUS_OK && expected != STATE_EMPTY)
        status = sweep(s, &names, e);
    buf_clear(&names);
    return status;
}

static enum status open_current(struct state_store *s, struct error *e)
{
    if (s->generation == 0) {
        const enum status status = open_generation(s, 1, true, e);
        return status == STATUS_OK ? write_current(s, 1, e) : status;
    }
    const enum status status = open_generation(s, s->generation, false, e);
    return status == STATUS_NOT_FOUND ? generation_is_missing(s, e) : status;
}

static enum status check_empty(struct state_store *s, struct error *e)
{
    struct kv_iterator *rows = kv_iterate(s->kv, KV_RANGE_ALL);
    const enum status status =
        kv_iterator_first(rows) ? log_is_missing(s, e) : kv_iterator_status(rows, e);
    kv_iterator_free(rows);
    return status;
}

enum status state_store_open(const struct state_store_options *options, struct state_store **store,
                             struct error *e)
{
    struct state_store *s = xcalloc(1, sizeof(*s));
    s->disk = options->disk;
    s->block_cache_bytes = options->block_cache_bytes;
    s->open_files = options->open_files;
    s->hold_below_bytes = options->hold_below_bytes;
    *store = NULL;
    enum status status = set_paths(s, options, e);
    if (status == STATUS_OK)
        status = prepare_dir(s, options->expected, e);
    if (status == STATUS_OK)
        status = open_current(s, e);
    if (status == STATUS_OK && options->expected == STATE_EMPTY)
        status = check_empty(s, e);
    if (status != STATUS_OK) {
        state_store_close(s);
        return status;
    }
    *store = s;
    return STATUS_OK;
}

void state_store_close(struct state_store *store)
{
    if (store == NULL)
        return;
    kv_close(store->kv);
    free(store);
}

void state_store_resize_cache(struct state_store *s, size_t bytes)
{
    if (bytes != s->block_cache_bytes)
        kv_resize_cache(state_store_kv(s), bytes);
    s->block_cache_bytes = bytes;
}

struct kv *state_store_kv(struct state_store *store)
{
    CHECK(store->kv != NULL);
    return store->kv;
}

uint64_t state_store_generation(const struct state_store *store)
{
    return store->generation;
}

enum status state_store_path(const struct state_store *store, char path[static DISK_PATH_MAX],
                             struct error *e)
{
    return generation_path(store, store->generation, path, e);
}

const char *state_store_incoming(const struct state_store *store)
{
    return store->incoming;
}

enum status state_store_inspect(struct state_store *store, struct kv **kv, struct error *e)
{
    const struct kv_options options = {.path = store->incoming, .read_only = true};
    return kv_open(store->disk, &options, kv, e);
}

static enum status remove_aside(const struct state_store *s, struct error *e)
{
    return disk_remove_in(s->disk, s->dir, ASIDE_NAME, e);
}

enum status state_store_install(struct state_store *store, struct error *e)
{
    const uint64_t next = store->generation + 1;
    char path[DISK_PATH_MAX], old[DISK_PATH_MAX];
    enum status status = generation_path(store, next, path, e);
    if (status == STATUS_OK)
        status = generation_path(store, store->generation, old, e);
    if (status != STATUS_OK)
        return status;
    kv_close(store->kv);
    store->kv = NULL;
    /* A generation of that number may be left from an install that ended before CURRENT. */
    status = disk_remove(store->disk, path, e);
    if (status == STATUS_OK)
        status = disk_rename(store->disk, store->incoming, path, e);
    if (status == STATUS_OK)
        status = write_current(store, next, e); /* from here on it counts */
    if (status == STATUS_OK)
        status = disk_remove(store->disk, old, e); /* opening may need the room */
    if (status != STATUS_OK)
        return status;
    state_store_drop_aside(store);
    return open_generation(store, next, false, e);
}

static enum status checkpoint_path(const struct state_store *s, uint64_t id,
                                   char path[static DISK_PATH_MAX], struct error *e)
{
    char name[40];
    snprintf(name, sizeof(name), CHECKPOINT_PREFIX "%" PRIu64, id);
    return disk_join(path, s->dir, name, e);
}

enum status state_store_checkpoint(struct state_store *store, uint64_t id,
                                   char path[static DISK_PATH_MAX], struct error *e)
{
    enum status status = checkpoint_path(store, id, path, e);
    if (status == STATUS_OK)
        status = disk_remove(store->disk, path, e);
    return status == STATUS_OK ? kv_checkpoint(state_store_kv(store), path, e) : status;
}

enum status state_store_drop_checkpoint(struct state_store *store, uint64_t id, struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = checkpoint_path(store, id, path, e);
    return status == STATUS_OK ? disk_remove(store->disk, path, e) : status;
}

enum status state_store_set_damaged(struct state_store *store, const char *why, struct error *e)
{
    char dir[DISK_PATH_MAX], path[DISK_PATH_MAX];
    enum status status = generation_path(store, store->generation, dir, e);
    if (status == STATUS_OK)
        status = disk_join(path, dir, KV_DAMAGE_FILE, e);
    if (status == STATUS_OK)
        status = disk_replace(store->disk, path, bytes_from_string(why), e);
    return status;
}

enum status state_hash_key_read(struct disk *disk, const char *dir, uint8_t key[SIPHASH_KEY_SIZE],
                                struct error *e)
{
    char path[DISK_PATH_MAX];
    struct buf bytes = {0};
    enum status status = disk_join(path, dir, HASH_KEY_PATH, e);
    if (status == STATUS_OK)
        status = disk_read(disk, path, (struct disk_span){0, SIPHASH_KEY_SIZE + 1}, &bytes, e);
    if (status == STATUS_OK && bytes.size == SIPHASH_KEY_SIZE)
        memcpy(key, buf_data(&bytes), SIPHASH_KEY_SIZE);
    else if (status == STATUS_OK)
        status = fail(e, STATUS_CORRUPT, "%.200s is damaged", path);
    buf_clear(&bytes);
    return status;
}

enum status state_hash_key_write(struct disk *disk, const char *dir,
                                 const uint8_t key[SIPHASH_KEY_SIZE], struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = disk_join(path, dir, HASH_KEY_PATH, e);
    return status == STATUS_OK ? disk_replace(disk, path, bytes_of(key, SIPHASH_KEY_SIZE), e)
                               : status;
}

/* CURRENT goes first: what it does not name is not there. */
enum status state_store_discard(const struct state_store_options *options, struct error *e)
{
    struct state_store s = {.disk = options->disk};
    struct buf names = {0};
    enum status status = set_paths(&s, options, e);
    if (status == STATUS_OK)
        status = remove_aside(&s, e);
    if (status == STATUS_OK)
        status = disk_remove(s.disk, s.current, e);
    if (status == STATUS_OK)
        status = disk_list(s.disk, s.dir, &names, e);
    if (status == STATUS_OK)
        status = sweep(&s, &names, e);
    buf_clear(&names);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* What is there already stays: since it came there, the node has had only an empty state. */
static enum status move_aside(struct state_store *s, const char *aside, const char *name,
                              struct error *e)
{
    char from[DISK_PATH_MAX], to[DISK_PATH_MAX];
    bool is_there = false;
    enum status status = disk_join(from, s->dir, name, e);
    if (status == STATUS_OK)
        status = disk_join(to, aside, name, e);
    if (status == STATUS_OK)
        status = disk_make_dir(s->disk, aside, e);
    if (status == STATUS_OK)
        status = disk_exists(s->disk, aside, name, &is_there, e);
    if (status != STATUS_OK)
        return status;
    return is_there ? disk_remove(s->disk, from, e) : disk_rename(s->disk, from, to, e);
}

enum status state_store_set_aside(const struct state_store_options *options, struct error *e)
{
    struct state_store s = {.disk = options->disk};
    char aside[DISK_PATH_MAX];
    struct buf names = {0};
    enum status status = set_paths(&s, options, e);
    if (status == STATUS_OK)
        status = disk_join(aside, s.dir, ASIDE_NAME, e);
    if (status == STATUS_OK)
        status = disk_list(s.disk, s.dir, &names, e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);)
        if (generation_named(name) != 0 || strcmp(name, CURRENT_NAME) == 0)
            status = move_aside(&s, aside, name, e);
    buf_clear(&names);
    return status;
}

static enum status add_file_sizes(struct disk *disk, const char *dir, uint64_t *bytes,
                                  struct error *e)
{
    char path[DISK_PATH_MAX];
    struct buf names = {0};
    enum status status = disk_list(disk, dir, &names, e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);) {
        uint64_t size = 0;
        status = disk_join(path, dir, name, e);
        if (status == STATUS_OK)
            status = disk_size(disk, path, &size, e);
        *bytes += size;
    }
    buf_clear(&names);
    return status;
}

uint64_t state_store_aside_bytes(const struct state_store *store)
{
    char aside[DISK_PATH_MAX], path[DISK_PATH_MAX];
    struct buf names = {0};
    struct error e;
    uint64_t bytes = 0;
    enum status status = disk_join(aside, store->dir, ASIDE_NAME, &e);
    if (status == STATUS_OK)
        status = disk_list(store->disk, aside, &names, &e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);) {
        status = disk_join(path, aside, name, &e);
        if (status == STATUS_OK && generation_named(name) != 0)
            status = add_file_sizes(store->disk, path, &bytes, &e);
    }
    buf_clear(&names);
    return bytes;
}

void state_store_drop_aside(const struct state_store *store)
{
    struct error e;
    if (remove_aside(store, &e) != STATUS_OK)
        log_warn("kv", "a damaged state cannot be removed", "error=\"%s\"", e.text);
}

bool state_store_is_missing(const struct state_store_options *options)
{
    struct state_store s = {.disk = options->disk};
    struct buf names = {0};
    struct error e;
    bool is_missing = set_paths(&s, options, &e) == STATUS_OK &&
                      disk_list(s.disk, s.dir, &names, &e) == STATUS_OK;
    for (const char *name = NULL; is_missing && disk_next_name(&names, &name);)
        is_missing = generation_named(name) == 0;
    buf_clear(&names);
    return is_missing;
}

bool state_store_takes_name(const char *name)
{
    return generation_named(name) != 0 || is_temporary(name) || strcmp(name, ASIDE_NAME) == 0 ||
           strcmp(name, CURRENT_NAME) == 0 || strcmp(name, STATE_HASH_KEY_FILE) == 0;
}
