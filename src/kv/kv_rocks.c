/* kv_rocks.c -- databases in RocksDB, by its C interface. Only this file, its iterators
 * (kv_rocks_walk.c, kv_rocks_starts.c) and its options know it.
 *
 * A database with WAL (log DB) is written by synced batches; its rows come and go in order and die
 * young, so nothing is compacted by itself: kv_drop_range() does it, when there is something to
 * gain. One without WAL (state DB) is written by ingested files only; its memtable stays empty, so
 * there is nothing that could be flushed halfway (D8, D9).
 *
 * Within one SST all rows and range tombstones get the same sequence number. So ranges go into a
 * file of their own, ingested by the same call before the rows: RocksDB numbers overlapping files
 * of one call in their order and enters them by one manifest record. */

#ifdef HAVE_CONFIG_H
#include <config.h>
#endif

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "kv/kv_rocks_internal.h"
#include "kv/kv_rocks_options.h"

#define READ_BACK_BYTES ((off_t)128 << 10) /* Linux cuts one hint to the device's readahead */
#define READ_BACK_US 1000000
#define INGEST_DIR "ingest"
#define TRASH_DIR INGEST_DIR "/trash" /* there every release sweeps it */
#define WAIT_FOR_ROOM_NS 100000000
#define OPEN_BYTES ((uint64_t)1 << 20)

static const struct kv_ops rocks_ops;

enum status rocks_failed(const char *path, char *text, struct error *e)
{
    if (text == NULL)
        return STATUS_OK;
    enum status status = STATUS_IO;
    if (strncmp(text, "Corruption", 10) == 0)
        status = STATUS_CORRUPT;
    else if (strstr(text, "No space left") != NULL || strstr(text, "NoSpace") != NULL ||
             strstr(text, "quota exceeded") != NULL)
        status = STATUS_NO_SPACE;
    fail(e, status, "%.100s: %.200s", path, text);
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
    if (k->wal || k->read_only || disk_join(path, k->path, KV_DAMAGE_FILE, &e) != STATUS_OK)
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
    if (k->family != NULL)
        rocksdb_column_family_handle_destroy(k->family);
    if (k->db != NULL)
        rocksdb_close(k->db);
    rocksdb_writebatch_destroy(k->batch);
    rocksdb_writeoptions_destroy(k->write_options);
    rocksdb_readoptions_destroy(k->read_options);
    rocksdb_options_destroy(k->options);
    rocksdb_cache_destroy(k->cache);
    free(k);
}

/* RocksDB makes a new, empty database where the file CURRENT is not, even over the files of an old
 * one. Here that is damage. */
static enum status look_for_database(struct disk *d, const struct kv_options *options,
                                     struct error *e)
{
    bool has_current;
    enum status status = disk_exists(d, options->path, "CURRENT", &has_current, e);
    if (status != STATUS_OK || has_current)
        return status;
    if (!options->create_if_missing)
        return fail(e, STATUS_NOT_FOUND, "%.200s: there is no database", options->path);
    status = disk_make_dir(d, options->path, e);
    if (status != STATUS_OK)
        return status;
    struct buf names = {0};
    status = disk_list(d, options->path, &names, e);
    const char *name = (const char *)buf_data(&names);
    const char *end = name + names.size;
    for (; status == STATUS_OK && name < end; name += strlen(name) + 1)
        if (string_has_suffix(name, ".sst") || string_has_suffix(name, ".log"))
            status = fail(e, STATUS_CORRUPT, "%.200s: has %.40s but no file CURRENT",
                          options->path, name);
    buf_clear(&names);
    return status;
}

/* What an ingest left behind that did not come to its end. */
static enum status sweep_ingest_dir(struct disk *d, const struct kv_rocks *k, struct error *e)
{
    char path[DISK_PATH_MAX];
    enum status status = disk_join(path, k->path, INGEST_DIR, e);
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
    const char *name = (const char *)buf_data(&names);
    const char *end = name + names.size;
    for (; status == STATUS_OK && name < end; name += strlen(name) + 1) {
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

static enum status open_database(struct kv_rocks *k, struct error *e)
{
    const char *const names[] = {"default"};
    const rocksdb_options_t *const options[] = {k->options};
    char *text = NULL;
    if (k->read_only)
        k->db = rocksdb_open_for_read_only_column_families(k->options, k->path, 1, names, options,
                                                           &k->family, 0, &text);
    else
        k->db = rocksdb_open_column_families(k->options, k->path, 1, names, options, &k->family,
                                             &text);
    if (text == NULL)
        return STATUS_OK;
    k->db = NULL;
    k->family = NULL;
    /* There is a database, so a file that cannot be found is one that was lost. */
    const bool lost = strstr(text, "No such file") != NULL;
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
    enum status status = look_for_database(d, options, e);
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
    make_options(k, options);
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
    if (status != STATUS_OK) {
        rocks_free(k);
        return status;
    }
    *kv = &k->base;
    return STATUS_OK;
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

static struct kv_iterator *rocks_iterate(struct kv *kv, struct kv_range range, enum kv_walk how)
{
    return rocks_iterate_at(rocks_of(kv), NULL, range, how);
}

static enum status rocks_get_many(struct kv *kv, struct kv_keys keys, struct kv_result *results,
                                  struct buf *memory, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    const char **data = xmalloc(keys.count * sizeof(*data));
    size_t *sizes = xmalloc(keys.count * sizeof(*sizes));
    rocksdb_pinnableslice_t **slices = xcalloc(keys.count, sizeof(*slices));
    char **texts = xcalloc(keys.count, sizeof(*texts));
    for (size_t i = 0; i < keys.count; i++) {
        data[i] = rocks_chars(keys.keys[i]);
        sizes[i] = keys.keys[i].size;
    }
    rocksdb_batched_multi_get_cf(k->db, k->read_options, k->family, keys.count, data, sizes,
                                 slices, texts, false);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < keys.count; i++) {
        results[i] = (struct kv_result){.found = slices[i] != NULL};
        if (slices[i] != NULL) {
            const char *value = rocksdb_pinnableslice_value(slices[i], &results[i].value.size);
            buf_append(memory, value, results[i].value.size);
            rocksdb_pinnableslice_destroy(slices[i]);
        }
        if (texts[i] != NULL)
            status = rocks_read_failed(k, texts[i], e);
    }
    const uint8_t *next = buf_data(memory); /* only now: the buffer may have moved while it grew */
    for (size_t i = 0; i < keys.count; i++) {
        results[i].value.data = next;
        next += results[i].value.size;
    }
    free(data);
    free(sizes);
    free(slices);
    free(texts);
    return status;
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
    if (status != STATUS_OK || !is_worthwhile(k, files - MIN(files, stays), written, thoroughly))
        return status;
    if (written > room)
        status = fail(e, STATUS_NO_SPACE, "%" PRIu64 " bytes stay and would be written anew, there"
                      " is room for %" PRIu64, written, room);
    if (status == STATUS_OK)
        rocksdb_compact_range(k->db, NULL, 0, NULL, 0);
    return status;
}

static enum status rocks_drop_range(struct kv *kv, struct kv_range range, uint64_t room,
                                    bool thoroughly, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(k->wal);
    rocks_starts_change_begin(&k->starts);
    const enum status status = drop_range(k, range, room, thoroughly, e);
    rocks_starts_change_end(&k->starts);
    return status;
}

/* ---- writing a database without ---- */

/* The path of a file to be ingested. */
static void ingest_path(const struct kv_rocks *k, const char *name, char path[static DISK_PATH_MAX])
{
    const int size = snprintf(path, DISK_PATH_MAX, "%s/" INGEST_DIR "/%s", k->path, name);
    CHECK(size > 0 && size < DISK_PATH_MAX); /* sweep_ingest_dir() made a longer one */
}

static rocksdb_sstfilewriter_t *file_begin(struct kv_rocks *k, const char *path, char **text)
{
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_sstfilewriter_t *file = rocksdb_sstfilewriter_create(env, k->options);
    rocksdb_envoptions_destroy(env);
    rocksdb_sstfilewriter_open(file, path, text);
    return file;
}

static enum status file_end(struct kv_rocks *k, rocksdb_sstfilewriter_t *file, char *text,
                            struct error *e)
{
    if (text == NULL)
        rocksdb_sstfilewriter_finish(file, &text); /* syncs */
    rocksdb_sstfilewriter_destroy(file);
    return rocks_failed(k->path, text, e);
}

static enum status write_ranges(struct kv_rocks *k, const struct kv_ingest *ingest,
                                const char *path, struct error *e)
{
    char *text = NULL;
    rocksdb_sstfilewriter_t *file = file_begin(k, path, &text);
    for (size_t i = 0; text == NULL && i < ingest->range_count; i++) {
        const struct kv_range *range = &ingest->ranges[i];
        if (bytes_compare(range->from, range->to) < 0)
            rocksdb_sstfilewriter_delete_range(file, rocks_chars(range->from), range->from.size,
                                               rocks_chars(range->to), range->to.size, &text);
    }
    return file_end(k, file, text, e);
}

struct written {
    bool any_rows; /* else there is no file */
    struct buf first_key, last_key;
};

static enum status write_rows(struct kv_rocks *k, const struct kv_ingest *ingest, const char *path,
                              struct written *written, struct error *e)
{
    struct kv_row row;
    written->any_rows = ingest->next(ingest->context, &row);
    if (!written->any_rows)
        return STATUS_OK;
    buf_set(&written->first_key, row.key);
    char *text = NULL;
    rocksdb_sstfilewriter_t *file = file_begin(k, path, &text);
    for (bool more = true; text == NULL && more; more = ingest->next(ingest->context, &row)) {
        if (row.deleted)
            rocksdb_sstfilewriter_delete(file, rocks_chars(row.key), row.key.size, &text);
        else
            rocksdb_sstfilewriter_put(file, rocks_chars(row.key), row.key.size,
                                      rocks_chars(row.value), row.value.size, &text);
        buf_set(&written->last_key, row.key);
    }
    return file_end(k, file, text, e);
}

/* A spacer deletes a row that a later file of the same ingest writes, so it changes nothing. But
 * that file has to stay above it (kv_rocks_levels.c). RocksDB 7 leaves all files of such an ingest
 * in level 0; another may give each spacer a level. *count: paths that were filled in. */
static enum status write_spacers(struct kv_rocks *k, const struct written *written,
                                 char paths[][DISK_PATH_MAX], size_t *count, struct error *e)
{
    const struct bytes first = buf_bytes(&written->first_key), last = buf_bytes(&written->last_key);
    const struct bytes key = first.size < last.size ? first : last;
    const size_t needed = rocks_spacers_needed(k, first, last);
    enum status status = STATUS_OK;
    for (*count = 0; status == STATUS_OK && *count < needed; ++*count) {
        char name[40], *text = NULL;
        snprintf(name, sizeof(name), "spacer-%zu.sst", *count);
        ingest_path(k, name, paths[*count]);
        rocksdb_sstfilewriter_t *file = file_begin(k, paths[*count], &text);
        if (text == NULL)
            rocksdb_sstfilewriter_delete(file, rocks_chars(key), key.size, &text);
        status = file_end(k, file, text, e);
    }
    return status;
}

/* RocksDB's writer drops its file from the page cache, and the C interface cannot forbid that. But
 * these are the newest rows: look-ups would wait for them block by block, and the next compaction
 * reads them in any case. The hints wait while the device's queue is full, and clients may wait for
 * the flush: so the rest of a large file is left. */
static void read_back(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    const off_t size = lseek(fd, 0, SEEK_END);
    const uint64_t end_us = clock_boot_us() + READ_BACK_US;
    for (off_t at = 0; at < size && clock_boot_us() < end_us; at += READ_BACK_BYTES)
        posix_fadvise(fd, at, READ_BACK_BYTES, POSIX_FADV_WILLNEED);
    close(fd);
}

static enum status take_in(struct kv_rocks *k, const char *const *files, size_t count,
                           struct error *e)
{
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    char *text = NULL;
    rocks_starts_change_begin(&k->starts);
    rocksdb_ingest_external_file(k->db, files, count, options, &text);
    rocks_starts_change_end(&k->starts);
    rocksdb_ingestexternalfileoptions_destroy(options);
    return rocks_read_failed(k, text, e); /* what was there before may be what is damaged */
}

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

static enum status rocks_ingest(struct kv *kv, const struct kv_ingest *ingest, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(!k->wal);
    CHECK(!k->read_only);
    char ranges[DISK_PATH_MAX], rows[DISK_PATH_MAX], spacers[KV_LEVELS][DISK_PATH_MAX];
    ingest_path(k, "ranges.sst", ranges);
    ingest_path(k, "rows.sst", rows);

    struct written written = {0};
    size_t count = 0;
    enum status status = ingest->range_count > 0 ? write_ranges(k, ingest, ranges, e) : STATUS_OK;
    if (status == STATUS_OK)
        status = write_rows(k, ingest, rows, &written, e);
    if (status == STATUS_OK && written.any_rows) {
        read_back(rows);
        rocks_fit_compactions(k);
        status = write_spacers(k, &written, spacers, &count, e);
    }
    buf_clear(&written.first_key);
    buf_clear(&written.last_key);

    const char *files[KV_LEVELS + 2];
    for (size_t i = 0; i < count; i++)
        files[i] = spacers[i];
    if (ingest->range_count > 0)
        files[count++] = ranges;
    if (written.any_rows)
        files[count++] = rows;
    if (status == STATUS_OK && count > 0)
        status = take_in(k, files, count, e);
    if (status == STATUS_OK)
        atomic_fetch_add_explicit(&k->successes, 1, memory_order_relaxed);
    if (status == STATUS_OK)
        status = rocks_remove_dead_files(kv, e);
    for (size_t i = 0; i < count; i++)
        unlink(files[i]); /* is gone already after success; else the next open sweeps again */
    return status;
}

/* A key a little before end: end as a number, less one, and bytes that no row has there. */
static void put_key_before(struct buf *key, struct bytes end)
{
    static const uint8_t tail[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    buf_append_bytes(key, end);
    size_t i = end.size;
    do
        i--;
    while (buf_data(key)[i]-- == 0 && i > 0);
    buf_append(key, tail, sizeof(tail));
}

/* RocksDB drops whole files whose keys all lie between two, these included; not those of level 0.
 * So that the file stays that says "deleted" of the whole range, and hides what is left of it in
 * files at its edges, the two are a little within it. What is marked then is compacted in time. */
static enum status drop_files_in(struct kv_rocks *k, struct kv_range range, struct error *e)
{
    struct buf first = {0}, last = {0};
    char *text = NULL;
    buf_append_bytes(&first, range.from);
    buf_append_u8(&first, 0);
    put_key_before(&last, range.to);
    rocks_starts_change_begin(&k->starts);
    rocksdb_delete_file_in_range(k->db, (char *)buf_data(&first), first.size,
                                 (char *)buf_data(&last), last.size, &text);
    if (text == NULL)
        rocksdb_suggest_compact_range(k->db, rocks_chars(range.from), range.from.size,
                                      rocks_chars(range.to), range.to.size, &text);
    rocks_starts_change_end(&k->starts);
    buf_clear(&first);
    buf_clear(&last);
    return rocks_failed(k->path, text, e);
}

static void put_files_in_trash(struct kv_rocks *k, const struct kv_range *ranges, size_t count)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(k->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        struct bytes first, last;
        first.data = rocksdb_livefiles_smallestkey(files, i, &first.size);
        last.data = rocksdb_livefiles_largestkey(files, i, &last.size);
        bool is_within = false;
        for (size_t r = 0; r < count && !is_within; r++)
            is_within = bytes_compare(ranges[r].from, first) < 0 &&
                        bytes_compare(last, ranges[r].to) < 0;
        if (is_within && rocksdb_livefiles_level(files, i) > 0)
            trash_put(k->trash, k->path, rocksdb_livefiles_name(files, i) + strlen("/"));
    }
    rocksdb_livefiles_destroy(files);
}

static enum status rocks_give_back(struct kv *kv, const struct kv_range *ranges, size_t count,
                                   enum kv_pace pace, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(k->trash != NULL);
    rocks_snapshots_wait(k);
    if (pace == KV_GENTLY)
        put_files_in_trash(k, ranges, count);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < count; i++) {
        const enum status dropped = drop_files_in(k, ranges[i], e);
        status = dropped == STATUS_OK ? status : dropped;
    }
    trash_empty(k->trash);
    return status;
}

/* ---- the rest ---- */

static enum status rocks_checkpoint(struct kv *kv, const char *path, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    char *text = NULL;
    rocksdb_checkpoint_t *checkpoint = rocksdb_checkpoint_object_create(k->db, &text);
    if (text == NULL) {
        rocksdb_checkpoint_create(checkpoint, path, 0, &text);
        rocksdb_checkpoint_object_destroy(checkpoint);
    }
    return rocks_failed(path, text, e);
}

static uint64_t count_files(struct kv_rocks *k)
{
    uint64_t count = 0;
    for (int level = 0; level < KV_LEVELS; level++) {
        char name[40];
        snprintf(name, sizeof(name), "rocksdb.num-files-at-level%d", level);
        char *value = rocksdb_property_value(k->db, name);
        if (value != NULL)
            count += strtoull(value, NULL, 10);
        rocksdb_free(value);
    }
    return count;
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

static void rocks_stats(struct kv *kv, struct kv_stats *stats, struct buf *text)
{
    struct kv_rocks *k = rocks_of(kv);
    stats->rows_estimate = rocks_property(k, "rocksdb.estimate-num-keys");
    stats->disk_bytes = rocks_property(k, "rocksdb.total-sst-files-size");
    stats->memory_bytes = rocks_property(k, "rocksdb.cur-size-all-mem-tables") +
                          rocks_property(k, "rocksdb.estimate-table-readers-mem");
    stats->cache_bytes = rocks_property(k, "rocksdb.block-cache-usage");
    stats->cache_bytes_max = rocks_property(k, "rocksdb.block-cache-capacity");
    stats->files = count_files(k);
    stats->compactions_pending = rocks_property(k, "rocksdb.compaction-pending");
    stats->compactions_running = rocks_property(k, "rocksdb.num-running-compactions");
    stats->background_error = has_background_error(k);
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
    .get_many = rocks_get_many,
    .write = rocks_write,
    .drop_range = rocks_drop_range,
    .ingest = rocks_ingest,
    .ingest_delay_us = rocks_ingest_delay_us,
    .compact_step = rocks_compact_step,
    .compaction_bytes = rocks_compaction_bytes,
    .remove_dead_files = rocks_remove_dead_files,
    .hold_compactions = rocks_hold_compactions,
    .give_back = rocks_give_back,
    .checkpoint = rocks_checkpoint,
    .stats = rocks_stats,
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
