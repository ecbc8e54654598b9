/* kv_rocks.c -- databases in RocksDB, by its C interface. Only the files kv_rocks* know it.
 *
 * A database with WAL (log DB) is written by synced batches; its rows come and go in order and die
 * young, so nothing is compacted by itself: kv_drop_range() does it, when there is something to
 * gain. One without WAL (state DB) is written by ingested files only; its memtable holds no row, so
 * there is nothing that could be flushed halfway (D8, D9). */

#ifdef HAVE_CONFIG_H
#include <config.h>
#endif

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/kv_rocks_internal.h"
#include "kv/kv_rocks_options.h"

#define UNORDERED_FILES_MAX 128 /* of the log; the default log-keep leaves fewer */
#define TRASH_DIR ROCKS_INGEST_DIR "/trash" /* there every release sweeps it */
#define WAIT_FOR_ROOM_NS 100000000
#define OPEN_BYTES ((uint64_t)1 << 20)
#define NEVER_FLUSH UINT64_MAX /* bytes of WAL from which a checkpoint flushes the memtable */
#define BLOCK_CACHE_TIER 1 /* rocksdb ReadTier: no file is read */

static const struct kv_ops rocks_ops;

/* RocksDB also calls it corruption where it could not ask for the size of a table. */
static bool tells_damage(const char *text)
{
    return strncmp(text, "Corruption", 10) == 0 &&
           (strstr(text, "Can't access") == NULL || strstr(text, "No such file") != NULL);
}

enum status rocks_failed(const char *path, char *text, struct error *e)
{
    if (text == NULL)
        return STATUS_OK;
    enum status status = STATUS_IO;
    if (tells_damage(text))
        status = STATUS_CORRUPT;
    else if (strstr(text, "No space left") != NULL || strstr(text, "NoSpace") != NULL ||
             strstr(text, "quota exceeded") != NULL)
        status = STATUS_NO_SPACE;
    error_set(e, status, "%.100s: %.200s", path, text);
    rocksdb_free(text);
    return status;
}

/* ---- damage ---- */

/* Found while the state is in use, it ends the process; the next start has to know of it before it
 * reads the same row again. A WAL database is read through at each start anyway. */
static void remember_damage(struct kv_rocks *k, const struct error *cause)
{
    char path[DISK_PATH_MAX];
    struct error e;
    if (k->damage_dir[0] == '\0' || disk_join(path, k->damage_dir, KV_DAMAGE_FILE, &e) != STATUS_OK)
        return;
    /* May fail, or another thread do the same: then the next start finds the damage once more. */
    const enum status status = disk_replace(k->disk, path, bytes_from_string(cause->text), &e);
    (void)status;
}

static enum status look_for_damage(const struct kv_rocks *k, struct error *e)
{
    bool is_damaged;
    const enum status status = disk_exists(k->disk, k->path, KV_DAMAGE_FILE, &is_damaged, e);
    if (status != STATUS_OK || k->wal || !is_damaged)
        return status;
    return fail(e, STATUS_CORRUPT, "%.200s: was found damaged while it was in use (see its file "
                KV_DAMAGE_FILE ")", k->path);
}

enum status rocks_read_failed(struct kv_rocks *k, char *text, struct error *e)
{
    struct error cause;
    const enum status status = rocks_failed(k->path, text, &cause);
    if (status == STATUS_CORRUPT)
        remember_damage(k, &cause);
    return status == STATUS_OK ? status : fail(e, status, "%s", cause.text);
}

/* ---- opening and closing ---- */

static void make_options(struct kv_rocks *k, const struct kv_options *options)
{
    k->options = rocks_options(options, &k->cache);
    k->read_options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(k->read_options, 1);
    k->memory_options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(k->memory_options, BLOCK_CACHE_TIER);
    k->write_options = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(k->write_options, 1);
    k->batch = rocksdb_writebatch_create();
}

static void rocks_free(struct kv_rocks *k)
{
    trash_free(k->trash);
    wal_fill_clear(&k->fill);
    rocks_starts_clear(&k->starts);
    pthread_rwlock_destroy(&k->brief_snapshots);
    if (k->db != NULL)
        rocksdb_close(k->db);
    rocksdb_writebatch_destroy(k->batch);
    rocksdb_writeoptions_destroy(k->write_options);
    rocksdb_readoptions_destroy(k->read_options);
    rocksdb_readoptions_destroy(k->memory_options);
    rocksdb_options_destroy(k->options);
    rocksdb_cache_destroy(k->cache);
    free(k);
}

static bool is_numbered(const char *name, const char *suffix)
{
    return strcmp(name + strspn(name, "0123456789"), suffix) == 0;
}

/* RocksDB makes a new, empty database where the file CURRENT is not, even over the files of an old
 * one. Here that is damage. It also takes a look that was denied for a no: so it may create only
 * where this one found nothing. */
static enum status look_for_database(struct disk *d, const struct kv_options *options,
                                     bool *has_current, struct error *e)
{
    enum status status = disk_exists(d, options->path, "CURRENT", has_current, e);
    if (status != STATUS_OK || *has_current)
        return status;
    if (!options->create_if_missing)
        return fail(e, STATUS_NOT_FOUND, "%.200s: there is no database", options->path);
    status = disk_make_dir(d, options->path, e);
    if (status != STATUS_OK)
        return status;
    struct buf names = {0};
    status = disk_list(d, options->path, &names, e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);) {
        if (is_numbered(name, ".sst") || is_numbered(name, ".log"))
            status = fail(e, STATUS_CORRUPT, "%.200s: has %.40s but no file CURRENT",
                          options->path, name);
        else if (string_has_suffix(name, ".log")) /* who rotates it would cut the WAL too */
            status = fail(e, STATUS_INVALID, "%.200s is needed for data, but holds %.40s: give the"
                          " node a directory of its own (dir)", options->path, name);
    }
    buf_clear(&names);
    return status;
}

/* What an ingest left behind that did not come to its end. */
static enum status sweep_ingest_dir(struct disk *d, const struct kv_rocks *k, struct error *e)
{
    char path[DISK_PATH_MAX];
    enum status status = disk_join(path, k->path, ROCKS_INGEST_DIR, e);
    if (status == STATUS_OK)
        status = disk_remove(d, path, e);
    if (status == STATUS_OK)
        status = disk_make_dir(d, path, e);
    return status;
}

/* What an earlier life left there goes at once: opening may need the room. */
static enum status open_trash(struct disk *d, struct kv_rocks *k, struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = disk_join(path, k->path, TRASH_DIR, e);
    if (status != STATUS_OK)
        return status;
    k->trash = trash_new(d, path);
    return disk_remove(d, path, e);
}

enum status rocks_bytes_in_files(struct kv_rocks *k, const char *suffix, uint64_t *bytes,
                                 struct error *e)
{
    struct buf names = {0};
    enum status status = disk_list(k->disk, k->path, &names, e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);) {
        char path[DISK_PATH_MAX];
        uint64_t size = 0;
        if (!string_has_suffix(name, suffix))
            continue;
        status = disk_join(path, k->path, name, e);
        if (status == STATUS_OK)
            status = disk_size(k->disk, path, &size, e);
        *bytes += size;
    }
    buf_clear(&names);
    return status;
}

/* The distribution's RocksDB ends the process by an assertion where the files that it makes at its
 * opening find no room: some small ones, and a table of the rows in its log. */
static enum status look_for_room(struct disk *d, struct kv_rocks *k, uint64_t hold_below_bytes,
                                 struct error *e)
{
    uint64_t needed = OPEN_BYTES, free_bytes = 0;
    enum status status = rocks_bytes_in_files(k, ".log", &needed, e);
    if (status == STATUS_OK)
        status = disk_space(d, k->path, &free_bytes, e);
    if (status == STATUS_OK && free_bytes < needed)
        status = fail(e, STATUS_NO_SPACE, "%.200s: the disk is full: %" PRIu64 " bytes are free, "
                      "%" PRIu64 " are needed to open it; make room", k->path, free_bytes, needed);
    k->holds_compactions = free_bytes < hold_below_bytes;
    if (k->holds_compactions)
        rocksdb_options_set_disable_auto_compactions(k->options, 1);
    return status;
}

/* The number of the first file that an error names; 0: it has none. */
static uint64_t file_named_in(const struct kv_rocks *k, const char *text)
{
    const char *path = strstr(text, k->path);
    const char *name = path == NULL ? NULL : strchr(path + strlen(k->path), '/');
    return name == NULL ? 0 : strtoull(name + 1, NULL, 10);
}

static enum status open_database(struct kv_rocks *k, struct error *e)
{
    char *text = NULL;
    if (k->read_only)
        k->db = rocksdb_open_for_read_only(k->options, k->path, 0, &text);
    else
        k->db = rocksdb_open(k->options, k->path, &text);
    if (text == NULL)
        return STATUS_OK;
    k->db = NULL;
    /* There is a database, so a file that cannot be found is one that was lost. */
    const bool lost = strstr(text, "No such file") != NULL;
    if (lost && !k->wal && !k->read_only &&
        rocks_open_with_last_ingest(k, file_named_in(k, text))) {
        rocksdb_free(text);
        return STATUS_OK;
    }
    const enum status status = rocks_failed(k->path, text, e);
    if (!lost)
        return status;
    if (e != NULL)
        e->status = STATUS_CORRUPT;
    return STATUS_CORRUPT;
}

enum status kv_rocks_open(struct disk *d, const struct kv_options *options, struct kv **kv,
                          struct error *e)
{
    bool is_there;
    enum status status = look_for_database(d, options, &is_there, e);
    if (status != STATUS_OK)
        return status;
    struct kv_rocks *k = xcalloc(1, sizeof(*k));
    k->base.ops = &rocks_ops;
    k->disk = d;
    wal_fill_init(&k->fill, rocks_write_buffer(options));
    rocks_starts_init(&k->starts);
    rocks_snapshots_init(k);
    k->wal = options->wal;
    k->write_buffer_bytes = rocks_write_buffer(options);
    k->read_only = options->read_only;
    snprintf(k->path, sizeof(k->path), "%s", options->path);
    const char *damage_dir = k->wal || k->read_only ? options->original : options->path;
    snprintf(k->damage_dir, sizeof(k->damage_dir), "%s", damage_dir == NULL ? "" : damage_dir);
    make_options(k, options);
    rocksdb_options_set_create_if_missing(k->options, !is_there);
    status = look_for_damage(k, e);
    if (status == STATUS_OK && !k->wal && !k->read_only)
        status = open_trash(d, k, e);
    if (status == STATUS_OK && !k->read_only)
        status = look_for_room(d, k, options->hold_below_bytes, e);
    if (status == STATUS_OK)
        status = open_database(k, e);
    if (status == STATUS_OK && !k->wal && !k->read_only) {
        rocks_fit_compactions(k);
        status = sweep_ingest_dir(d, k, e);
    }
    if (status == STATUS_OK && !k->wal && !k->read_only)
        status = rocks_leave_number_zero(k, e);
    if (status != STATUS_OK) {
        rocks_free(k);
        return status;
    }
    *kv = &k->base;
    return STATUS_OK;
}

enum status kv_rocks_destroy(struct disk *d, const char *path, struct error *e)
{
    char *text = NULL;
    uint64_t size;
    enum status status = disk_size(d, path, &size, e);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_destroy_db(options, path, &text);
    rocksdb_options_destroy(options);
    status = rocks_failed(path, text, e);
    if (status == STATUS_OK) /* RocksDB removes it if it can, and syncs nothing */
        status = disk_make_dir(d, path, e);
    return status == STATUS_OK ? disk_sync(d, path, e) : status;
}

static void rocks_close(struct kv *kv)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(atomic_load(&k->iterators) == 0);
    rocks_free(k);
}

/* ---- reading ---- */

enum status rocks_get_with(struct kv_rocks *k, const rocksdb_readoptions_t *options,
                           struct bytes key, struct buf *value, struct error *e)
{
    char *text = NULL;
    rocksdb_pinnableslice_t *slice =
        rocksdb_get_pinned(k->db, options, rocks_chars(key), key.size, &text);
    if (text != NULL)
        return rocks_read_failed(k, text, e);
    if (slice == NULL)
        return STATUS_NOT_FOUND;
    size_t size;
    const char *data = rocksdb_pinnableslice_value(slice, &size);
    buf_append(value, data, size);
    rocksdb_pinnableslice_destroy(slice);
    return STATUS_OK;
}

static enum status rocks_get(struct kv *kv, struct bytes key, struct buf *value, struct error *e)
{
    return rocks_get_with(rocks_of(kv), rocks_of(kv)->read_options, key, value, e);
}

/* Where RocksDB would have to read, it gives an error or an empty row. rocksdb_key_may_exist() is
 * of no use: it takes other errors for absence. */
static bool rocks_surely_lacks(struct kv *kv, struct bytes key)
{
    struct kv_rocks *k = rocks_of(kv);
    char *text = NULL;
    rocksdb_pinnableslice_t *slice =
        rocksdb_get_pinned(k->db, k->memory_options, rocks_chars(key), key.size, &text);
    const bool lacks = slice == NULL && text == NULL;
    rocksdb_pinnableslice_destroy(slice);
    rocksdb_free(text);
    return lacks;
}

static struct kv_iterator *rocks_iterate(struct kv *kv, struct kv_range range, enum kv_walk how)
{
    return rocks_iterate_at(rocks_of(kv), NULL, range, how);
}

/* ---- writing a database with WAL ---- */

/* Rows in memory found no room for their file (*.sst); the WAL has them. Until RocksDB has written
 * them, it tries every 5 s, it turns all writes away before they reach the WAL. */
static bool is_turned_away(const char *text)
{
    return text != NULL && strstr(text, "No space left") != NULL && strstr(text, ".sst") != NULL;
}

/* Where a flush found the disk full this takes as long as a disk that hangs: nothing is in doubt,
 * as it would be behind a failed sync. RocksDB's error text, NULL = none. */
static char *write_batch(struct kv_rocks *k)
{
    const struct timespec wait = {.tv_nsec = WAIT_FOR_ROOM_NS};
    char *text = NULL;
    rocksdb_write(k->db, k->write_options, k->batch, &text);
    if (!is_turned_away(text))
        return text;
    log_error("disk", "full: writes wait until there is room", "error=\"%s\"", text);
    while (is_turned_away(text)) {
        rocksdb_free(text);
        nanosleep(&wait, NULL);
        text = NULL;
        rocksdb_write(k->db, k->write_options, k->batch, &text);
    }
    if (text == NULL)
        log_info("disk", "writes go on", "path=\"%s\"", k->path);
    return text;
}

static enum status rocks_write(struct kv *kv, const struct kv_change *changes, size_t count,
                               struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(k->wal);
    CHECK(!k->read_only);
    rocksdb_writebatch_clear(k->batch);
    for (size_t i = 0; i < count; i++) {
        const struct kv_change *c = &changes[i];
        switch (c->kind) {
        case KV_PUT:
            rocksdb_writebatch_put(k->batch, rocks_chars(c->key), c->key.size,
                                   rocks_chars(c->value), c->value.size);
            break;
        case KV_DELETE:
            rocksdb_writebatch_delete(k->batch, rocks_chars(c->key), c->key.size);
            break;
        case KV_DELETE_RANGE:
            rocksdb_writebatch_delete_range(k->batch, rocks_chars(c->key), c->key.size,
                                            rocks_chars(c->value), c->value.size);
            break;
        }
    }
    char *text = write_batch(k);
    size_t size = 0;
    rocksdb_writebatch_data(k->batch, &size);
    if (text == NULL) {
        wal_fill_written(&k->fill, k->path, size);
        atomic_fetch_add_explicit(&k->successes, 1, memory_order_relaxed);
    }
    return rocks_failed(k->path, text, e);
}

static enum status find_wal(struct kv_rocks *k, bool *is_there, struct error *e)
{
    enum status status = STATUS_OK;
    *is_there = false;
    if (k->seen_wal[0] != '\0')
        status = disk_exists(k->disk, k->path, k->seen_wal, is_there, e);
    if (status != STATUS_OK || *is_there)
        return status;
    struct buf names = {0};
    status = disk_list(k->disk, k->path, &names, e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);) {
        if (!is_numbered(name, ".log"))
            continue;
        snprintf(k->seen_wal, sizeof(k->seen_wal), "%s", name);
        *is_there = true;
    }
    buf_clear(&names);
    return status;
}

/* A flush begins a new WAL, but only if there are rows in memory. */
static enum status replace_wal(struct kv_rocks *k, struct error *e)
{
    char *text = NULL;
    if (rocks_property(k, "rocksdb.num-entries-active-mem-table") == 0)
        return STATUS_OK;
    log_error("disk", "a file of the log was deleted, and is saved from memory: *.log is data here",
              "path=\"%s\"", k->path);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, 0);
    rocksdb_flush(k->db, options, &text);
    rocksdb_flushoptions_destroy(options);
    return rocks_failed(k->path, text, e);
}

static enum status rocks_check_files(struct kv *kv, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    bool has_current, has_wal;
    CHECK(k->wal);
    enum status status = disk_exists(k->disk, k->path, "CURRENT", &has_current, e);
    if (status == STATUS_OK && !has_current)
        return fail(e, STATUS_NOT_FOUND, "%.200s/CURRENT is gone", k->path);
    if (status == STATUS_OK)
        status = find_wal(k, &has_wal, e);
    return status == STATUS_OK && !has_wal ? replace_wal(k, e) : status;
}

/* Bytes in files of the rows behind the range: a compaction writes them anew. */
static enum status bytes_behind(struct kv_rocks *k, struct kv_range range, uint64_t *bytes,
                                struct error *e)
{
    static const char last[] = {'\xff', '\xff', '\xff', '\xff'};
    const char *const from = rocks_chars(range.to), *const to = last;
    const size_t to_size = sizeof(last);
    char *text = NULL;
    *bytes = 0;
    if (range.to.size > 0)
        rocksdb_approximate_sizes(k->db, 1, &from, &range.to.size, &to, &to_size, bytes, &text);
    return rocks_failed(k->path, text, e);
}

uint64_t rocks_property(struct kv_rocks *k, const char *name)
{
    uint64_t value = 0;
    return rocksdb_property_int(k->db, name, &value) == 0 ? value : 0;
}

static uint64_t files_at(struct kv_rocks *k, int level)
{
    char name[40];
    snprintf(name, sizeof(name), "rocksdb.num-files-at-level%d", level);
    char *value = rocksdb_property_value(k->db, name);
    const uint64_t count = value == NULL ? 0 : strtoull(value, NULL, 10);
    rocksdb_free(value);
    return count;
}

static uint64_t count_files(struct kv_rocks *k)
{
    uint64_t count = 0;
    for (int level = 0; level < KV_LEVELS; level++)
        count += files_at(k, level);
    return count;
}

static uint64_t measure_readers(struct kv_rocks *k)
{
    const uint64_t bytes = rocks_property(k, "rocksdb.estimate-table-readers-mem");
    atomic_store(&k->reader_bytes, bytes);
    return bytes;
}

/* Each read looks into all newer files of level 0, so a peer would take quadratic time for a long
 * log. That they must be half of all files bounds how often a row is written. */
static bool is_slow_to_read(struct kv_rocks *k)
{
    const uint64_t unordered = files_at(k, 0);
    return unordered >= UNORDERED_FILES_MAX && 2 * unordered >= count_files(k);
}

/* What a compaction gives back has to be as much as it writes, or half. */
static bool is_worthwhile(struct kv_rocks *k, uint64_t dead, uint64_t written, bool thoroughly)
{
    const uint64_t least = MAX(written, k->write_buffer_bytes / 2);
    return dead >= (thoroughly ? least / 2 : least);
}

/* Files of higher levels that lie in the range just go. Those of level 0 hold rows of other tables
 * too; once it is worth it, all are compacted into level 1, without what was deleted. */
static enum status drop_range(struct kv_rocks *k, struct kv_range range, uint64_t room,
                              bool thoroughly, struct error *e)
{
    char *text = NULL;
    rocksdb_delete_file_in_range(k->db, rocks_chars(range.from), range.from.size,
                                 rocks_chars(range.to), range.to.size, &text);
    enum status status = rocks_failed(k->path, text, e);
    if (status != STATUS_OK)
        return status;
    uint64_t stays;
    status = bytes_behind(k, range, &stays, e);
    const uint64_t files = rocks_property(k, "rocksdb.live-sst-files-size");
    /* What is in memory is the newest, and goes to a file with the rest. */
    const uint64_t written = stays + rocks_property(k, "rocksdb.cur-size-all-mem-tables");
    const bool gives_back = is_worthwhile(k, files - MIN(files, stays), written, thoroughly);
    if (status != STATUS_OK || (!gives_back && !is_slow_to_read(k)))
        return status;
    const bool has_room = disk_claim(k->disk, written, room);
    if (!has_room && !gives_back)
        return STATUS_OK;
    if (!has_room)
        return fail(e, STATUS_NO_SPACE, "%" PRIu64 " bytes stay and would be written anew, and"
                    " share %" PRIu64 " with other writers", written, room);
    rocksdb_compact_range(k->db, NULL, 0, NULL, 0);
    disk_release(k->disk, written);
    return STATUS_OK;
}

static enum status rocks_drop_range(struct kv *kv, struct kv_range range, uint64_t room,
                                    bool thoroughly, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(k->wal);
    rocks_starts_change_begin(&k->starts);
    const enum status status = drop_range(k, range, room, thoroughly, e);
    rocks_starts_change_end(&k->starts);
    measure_readers(k);
    return status;
}

/* ---- the rest ---- */

/* Unless others forbid it still. */
static void enable_file_deletions(rocksdb_t *db, char **text)
{
#ifdef ROCKSDB_DELETIONS_FORCED
    rocksdb_enable_file_deletions(db, false, text);
#else
    rocksdb_enable_file_deletions(db, text);
#endif
}

/* A read that goes on while a compaction ends holds the files that it was made of; RocksDB looks
 * for them again at the end of the next one, which may be hours. It does so here as well, unless
 * a checkpoint is being taken. */
static enum status rocks_remove_dead_files(struct kv *kv, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    char *text = NULL;
    rocksdb_disable_file_deletions(k->db, &text);
    if (text == NULL)
        enable_file_deletions(k->db, &text);
    return rocks_failed(k->path, text, e);
}

static enum status rocks_checkpoint(struct kv *kv, const char *path, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    char *text = NULL;
    rocksdb_checkpoint_t *checkpoint = rocksdb_checkpoint_object_create(k->db, &text);
    if (text == NULL) {
        rocksdb_checkpoint_create(checkpoint, path, k->wal ? 0 : NEVER_FLUSH, &text);
        rocksdb_checkpoint_object_destroy(checkpoint);
    }
    return rocks_failed(path, text, e);
}

/* RocksDB counts them from its start on; one is over when something was written after it. */
static bool has_background_error(struct kv_rocks *k)
{
    const unsigned errors = (unsigned)rocks_property(k, "rocksdb.background-errors");
    const unsigned successes = atomic_load(&k->successes);
    if (atomic_exchange(&k->errors, errors) != errors)
        atomic_store(&k->successes_at_error, successes);
    return errors > 0 && atomic_load(&k->successes_at_error) == successes;
}

static void rocks_resize_cache(struct kv *kv, size_t bytes)
{
    rocksdb_cache_set_capacity(rocks_of(kv)->cache, bytes);
}

static void fill_stats(struct kv_rocks *k, uint64_t files_max, struct kv_stats *stats)
{
    stats->files = count_files(k);
    const bool is_exact = stats->files <= files_max;
    const uint64_t reader_bytes = is_exact ? measure_readers(k) : atomic_load(&k->reader_bytes);
    stats->disk_bytes = rocks_property(k, is_exact ? "rocksdb.total-sst-files-size"
                                                   : "rocksdb.live-sst-files-size");
    stats->rows_estimate = rocks_property(k, "rocksdb.estimate-num-keys");
    stats->memory_bytes = rocks_property(k, "rocksdb.cur-size-all-mem-tables") + reader_bytes;
    stats->cache_bytes = rocks_property(k, "rocksdb.block-cache-usage");
    stats->cache_bytes_max = rocks_property(k, "rocksdb.block-cache-capacity");
    stats->compactions_pending = rocks_property(k, "rocksdb.compaction-pending");
    stats->compactions_running = rocks_property(k, "rocksdb.num-running-compactions");
    stats->background_error = has_background_error(k);
}

static void rocks_stats_at_once(struct kv *kv, struct kv_stats *stats)
{
    fill_stats(rocks_of(kv), KV_STATS_FRESH_FILES, stats);
}

static void rocks_stats(struct kv *kv, struct kv_stats *stats, struct buf *text)
{
    struct kv_rocks *k = rocks_of(kv);
    fill_stats(k, UINT64_MAX, stats);
    if (text == NULL)
        return;
    char *report = rocksdb_property_value(k->db, "rocksdb.stats");
    if (report != NULL)
        buf_append_string(text, report);
    rocksdb_free(report);
}

static const struct kv_ops rocks_ops = {
    .close = rocks_close,
    .snapshot = rocks_snapshot,
    .get = rocks_get,
    .surely_lacks = rocks_surely_lacks,
    .write = rocks_write,
    .drop_range = rocks_drop_range,
    .check_files = rocks_check_files,
    .ingest = rocks_ingest,
    .ingest_delay_us = rocks_ingest_delay_us,
    .compact_step = rocks_compact_step,
    .compaction_bytes = rocks_compaction_bytes,
    .remove_dead_files = rocks_remove_dead_files,
    .resize_cache = rocks_resize_cache,
    .hold_compactions = rocks_hold_compactions,
    .give_back = rocks_give_back,
    .checkpoint = rocks_checkpoint,
    .stats = rocks_stats,
    .stats_at_once = rocks_stats_at_once,
    .iterate = rocks_iterate,
    .first = rocks_first,
    .last = rocks_last,
    .seek = rocks_seek,
    .seek_back = rocks_seek_back,
    .next = rocks_next,
    .prev = rocks_prev,
    .key = rocks_key,
    .value = rocks_value,
    .status = rocks_iterator_status,
    .passed = rocks_passed,
    .free = rocks_iterator_free,
};
