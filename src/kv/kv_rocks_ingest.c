/* kv_rocks_ingest.c -- files enter the state whole, and leave it whole where they can.
 *
 * Within one SST all rows and range tombstones get the same sequence number. So ranges go into a
 * file of their own, ingested by the same call before the rows: RocksDB numbers overlapping files
 * of one call in their order and enters them by one manifest record.
 *
 * A file that overlaps no other gets the number 0, so the first leaves the database at 0. Beside a
 * snapshot of that number, RocksDB's compactions take each row of number 0 for one that a newer
 * row hides, and drop it. So a state that has rows never stays at 0.
 *
 * When the sync of the manifest fails, RocksDB removes its links to the new files, though the
 * record that names them may be there. Then our own names stay, and the next opening links them
 * again. */

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/panic.h"
#include "kv/kv_rocks_internal.h"

#define READ_BACK_BYTES ((off_t)128 << 10) /* Linux cuts one hint to the device's readahead */
#define READ_BACK_US 1000000

/* The files of one ingest, in their order; any may lack. Spacers come first. */
enum { FILE_RANGES = KV_LEVELS, FILE_ROWS, FILES_MAX };

/* The path of a file to be ingested. */
static void ingest_path(const struct kv_rocks *k, const char *name, char path[static DISK_PATH_MAX])
{
    const int size = snprintf(path, DISK_PATH_MAX, "%s/" ROCKS_INGEST_DIR "/%s", k->path, name);
    CHECK(size > 0 && size < DISK_PATH_MAX); /* sweep_ingest_dir() made a longer one */
}

static void file_path(const struct kv_rocks *k, size_t file, char path[static DISK_PATH_MAX])
{
    char spacer[40];
    snprintf(spacer, sizeof(spacer), "spacer-%zu.sst", file);
    ingest_path(k,
                file == FILE_ROWS     ? "rows.sst"
                : file == FILE_RANGES ? "ranges.sst"
                                      : spacer,
                path);
}

/* A name that could not be removed after an ingest is one of a live file: writing would cut it. */
static enum status remove_files(const struct kv_rocks *k, struct error *e)
{
    enum status status = STATUS_OK;
    for (size_t file = 0; status == STATUS_OK && file < FILES_MAX; file++) {
        char path[DISK_PATH_MAX];
        file_path(k, file, path);
        status = disk_remove(k->disk, path, e);
    }
    return status;
}

/* It is mostly empty, and clean-up jobs remove such. An error shows at its first file. */
static void keep_ingest_dir(const struct kv_rocks *k)
{
    char path[DISK_PATH_MAX];
    ingest_path(k, "", path);
    mkdir(path, 0750);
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
        const struct bytes from = range->from.size > 0 ? range->from : BYTES("\0"); /* the guard */
        if (bytes_compare(from, range->to) < 0)
            rocksdb_sstfilewriter_delete_range(file, rocks_chars(from), from.size,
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
        char *text = NULL;
        file_path(k, *count, paths[*count]);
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

/* Of the manifest or its directory. */
static bool is_failed_sync(const char *text)
{
    return text != NULL && strstr(text, ".sst:") == NULL &&
           (strstr(text, "While fsync") != NULL || strstr(text, "While fdatasync") != NULL);
}

/* RocksDB 7 reads the first key of a file that it ingests without looking for an error. After one
 * it notes the empty key as both ends of the file, succeeds, and never finds its rows. So a
 * tombstone of that key is kept in memory: a file that overlaps rows in memory is refused. */
static enum status guard_empty_key(struct kv_rocks *k, struct error *e)
{
    if (rocks_property(k, "rocksdb.num-entries-active-mem-table") > 0)
        return STATUS_OK;
    char *text = NULL;
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(options, 1);
    rocksdb_delete(k->db, options, "", 0, &text);
    rocksdb_writeoptions_destroy(options);
    return rocks_failed(k->path, text, e);
}

static enum status take_in(struct kv_rocks *k, const char *const *files, size_t count,
                           bool *is_in_doubt, struct error *e)
{
    const bool is_first = rocksdb_get_latest_sequence_number(k->db) <= 1; /* 1: the guard's */
    const enum status status = guard_empty_key(k, e);
    if (status != STATUS_OK)
        return status;
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    rocksdb_ingestexternalfileoptions_set_allow_blocking_flush(options, 0);
    char *text = NULL;
    /* Beside a snapshot each file gets a new number. */
    const rocksdb_snapshot_t *empty = is_first ? rocksdb_create_snapshot(k->db) : NULL;
    rocks_starts_change_begin(&k->starts);
    rocksdb_ingest_external_file(k->db, files, count, options, &text);
    rocks_starts_change_end(&k->starts);
    if (is_first)
        rocksdb_release_snapshot(k->db, empty);
    rocksdb_ingestexternalfileoptions_destroy(options);
    if (text != NULL && strstr(text, "requires flush") != NULL) {
        rocksdb_free(text);
        return fail(e, STATUS_IO, "%.200s: a file that was just written cannot be read", k->path);
    }
    *is_in_doubt = is_failed_sync(text);
    if (!*is_in_doubt)
        return rocks_read_failed(k, text, e); /* what was there before may be what is damaged */
    error_set(e, STATUS_IO, "%.100s: %.200s", k->path, text); /* also for lack of space: no retry */
    rocksdb_free(text);
    return STATUS_IO;
}

/* With those files as the tables from that number on. Nothing is changed unless it opens. */
static bool opens_with(struct kv_rocks *k, char files[][DISK_PATH_MAX], size_t count,
                       uint64_t number)
{
    char tables[FILES_MAX][DISK_PATH_MAX], *text = NULL;
    size_t linked = 0;
    for (size_t i = 0; i < count; i++) {
        char name[40];
        snprintf(name, sizeof(name), "%06" PRIu64 ".sst", number + i);
        if (disk_join(tables[linked], k->path, name, NULL) == STATUS_OK &&
            link(files[i], tables[linked]) == 0)
            linked++;
    }
    k->db = rocksdb_open(k->options, k->path, &text);
    rocksdb_free(text);
    while (k->db == NULL && linked > 0)
        unlink(tables[--linked]);
    return k->db != NULL;
}

/* The files of one ingest have consecutive numbers, and the missing one may be any of them. RocksDB
 * compares the size of each table with its manifest. */
bool rocks_open_with_last_ingest(struct kv_rocks *k, uint64_t missing)
{
    char files[FILES_MAX][DISK_PATH_MAX];
    size_t count = 0;
    for (size_t file = 0; file < FILES_MAX; file++) {
        file_path(k, file, files[count]);
        count += access(files[count], F_OK) == 0;
    }
    for (size_t before = 0; before < MIN(count, missing); before++)
        if (opens_with(k, files, count, missing - before))
            return true;
    return false;
}

/* The guard takes a number. It stays in memory, so a full disk is no matter. */
enum status rocks_leave_number_zero(struct kv_rocks *k, struct error *e)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(k->db);
    const bool has_files = rocksdb_livefiles_count(files) > 0;
    rocksdb_livefiles_destroy(files);
    return has_files ? guard_empty_key(k, e) : STATUS_OK;
}

enum status rocks_ingest(struct kv *kv, const struct kv_ingest *ingest, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(!k->wal);
    CHECK(!k->read_only);
    char ranges[DISK_PATH_MAX], rows[DISK_PATH_MAX], spacers[KV_LEVELS][DISK_PATH_MAX];
    keep_ingest_dir(k);
    file_path(k, FILE_RANGES, ranges);
    file_path(k, FILE_ROWS, rows);

    struct written written = {0};
    size_t count = 0;
    enum status status = remove_files(k, e);
    if (status == STATUS_OK && ingest->range_count > 0)
        status = write_ranges(k, ingest, ranges, e);
    if (status == STATUS_OK)
        status = write_rows(k, ingest, rows, &written, e);
    if (status == STATUS_OK && written.any_rows) {
        read_back(rows);
        rocks_fit_compactions(k);
        status = write_spacers(k, &written, spacers, &count, e);
    }
    buf_clear(&written.first_key);
    buf_clear(&written.last_key);

    const char *files[FILES_MAX];
    for (size_t i = 0; i < count; i++)
        files[i] = spacers[i];
    if (ingest->range_count > 0)
        files[count++] = ranges;
    if (written.any_rows)
        files[count++] = rows;
    bool is_in_doubt = false;
    if (status == STATUS_OK && count > 0)
        status = take_in(k, files, count, &is_in_doubt, e);
    if (status == STATUS_OK)
        atomic_fetch_add_explicit(&k->successes, 1, memory_order_relaxed);
    if (status == STATUS_OK)
        status = kv_remove_dead_files(kv, e);
    for (size_t i = 0; i < count && !is_in_doubt; i++)
        unlink(files[i]); /* is gone already after success; else the next ingest tries again */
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
            is_within =
                bytes_compare(ranges[r].from, first) < 0 && bytes_compare(last, ranges[r].to) < 0;
        if (is_within && rocksdb_livefiles_level(files, i) > 0)
            trash_put(k->trash, k->path, rocksdb_livefiles_name(files, i) + strlen("/"));
    }
    rocksdb_livefiles_destroy(files);
}

enum status rocks_give_back(struct kv *kv, const struct kv_range *ranges, size_t count,
                            enum kv_pace pace, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(k->trash != NULL);
    rocks_snapshots_wait(k);
    if (pace == KV_GENTLY && count > 0)
        put_files_in_trash(k, ranges, count);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < count; i++) {
        const enum status dropped = drop_files_in(k, ranges[i], e);
        status = dropped == STATUS_OK ? status : dropped;
    }
    trash_empty(k->trash);
    return status;
}
