/* test_kv_damage.c -- whatever read of RocksDB's files fails, once or each time, or brings another
 * bit: the answer is right, or an error. This program's pread() is the bad disk. */

#include "test.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/encode.h"
#include "base/prng.h"
#include "kv/kv.h"
#include "kv/kv_rocks_internal.h"
#include "kv/log_store.h"
#include "kv_place.h"

/* ---- the bad disk ---- */

enum fault { FAULT_NONE, FAULT_ONCE, FAULT_EACH_TIME, FAULT_BIT };

static struct {
    enum fault fault;
    unsigned at;    /* the read that it meets, from 1 */
    _Atomic unsigned reads; /* so far; RocksDB opens files on several threads */
    ino_t file;     /* what that read was of */
    off_t offset;
    bool first_blocks; /* counts no others */
    _Atomic int write_error; /* an errno */
    _Atomic int sync_error;  /* the same, of all syncs behind the good ones */
    _Atomic int good_syncs;
    _Atomic bool keeps_names; /* unlink() fails */
    const char *_Atomic denied; /* the end of a name at which access() fails once */
    const char *_Atomic unseen; /* the same for stat() */
    uint64_t free_bytes; /* 0: as much as there is */
} bad;

static void disk_fault(enum fault fault, unsigned at)
{
    bad.fault = fault;
    bad.at = at;
    bad.reads = 0;
    bad.file = 0;
}

/* Whether the read of that place is the one, or the same one again. */
static bool is_bad(int fd, off_t offset)
{
    struct stat info;
    if (bad.fault == FAULT_NONE || (bad.first_blocks && offset != 0) || fstat(fd, &info) != 0)
        return false;
    if (++bad.reads == bad.at) {
        bad.file = info.st_ino;
        bad.offset = offset;
        return true;
    }
    return bad.fault != FAULT_ONCE && bad.file == info.st_ino && bad.offset == offset;
}

ssize_t pread(int fd, void *to, size_t size, off_t offset)
{
    const bool fails = is_bad(fd, offset);
    if (fails && bad.fault != FAULT_BIT) {
        errno = EIO;
        return -1;
    }
    const ssize_t got = syscall(SYS_pread64, fd, to, size, offset);
    if (fails && got > 0)
        ((uint8_t *)to)[got / 2] ^= 16;
    return got;
}

ssize_t write(int fd, const void *from, size_t size)
{
    const int failure = bad.write_error;
    if (failure != 0 && fd > STDERR_FILENO) {
        errno = failure;
        return -1;
    }
    return syscall(SYS_write, fd, from, size);
}

static int sync_by(long call, int fd)
{
    const int failure = bad.sync_error;
    if (failure != 0 && bad.good_syncs-- <= 0) {
        errno = failure;
        return -1;
    }
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_by(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return sync_by(SYS_fdatasync, fd);
}

int unlink(const char *path)
{
    if (bad.keeps_names) {
        errno = EIO;
        return -1;
    }
    return unlinkat(AT_FDCWD, path, 0);
}

static bool look_fails(const char *path, const char *_Atomic *name, int number)
{
    const char *const end = *name;
    if (end == NULL || !string_has_suffix(path, end))
        return false;
    *name = NULL;
    errno = number;
    return true;
}

int access(const char *path, int mode)
{
    return look_fails(path, &bad.denied, EACCES) ? -1 : faccessat(AT_FDCWD, path, mode, 0);
}

int stat(const char *path, struct stat *info)
{
    return look_fails(path, &bad.unseen, EIO) ? -1 : fstatat(AT_FDCWD, path, info, 0);
}

int statvfs(const char *path, struct statvfs *info)
{
    (void)path;
    *info = (struct statvfs){.f_frsize = 1,
                             .f_bavail = bad.free_bytes > 0 ? bad.free_bytes : UINT64_C(1) << 40};
    return 0;
}

/* ---- a state of several files in several levels ---- */

#define FILES 4
#define ROWS_PER_FILE 80

struct some_rows {
    unsigned next, end, step;
    char key[16], value[200];
};

static bool next_row(void *context, struct kv_row *row)
{
    struct some_rows *r = context;
    if (r->next >= r->end)
        return false;
    snprintf(r->key, sizeof(r->key), "row %06u", r->next);
    for (size_t i = 0; i < sizeof(r->value); i++) /* that nothing makes smaller */
        r->value[i] = (char)((r->next * 2654435761u + i * i * 40503u) >> 7);
    r->next += r->step;
    *row = (struct kv_row){.key = bytes_from_string(r->key),
                           .value = bytes_of(r->value, sizeof(r->value))};
    return true;
}

static void take_in_with(struct kv *kv, struct some_rows rows, const struct kv_range *ranges,
                         size_t range_count)
{
    const struct kv_ingest ingest = {next_row, &rows, ranges, range_count};
    MUST(kv_ingest(kv, &ingest, error));
}

static void take_in(struct kv *kv, struct some_rows rows, const struct kv_range *range)
{
    take_in_with(kv, rows, range, range == NULL ? 0 : 1);
}

static struct kv *open_state(const struct place *place, bool read_only, struct error *e)
{
    const struct kv_options options = {.path = place_path(place, "db"),
                                       .create_if_missing = !read_only,
                                       .read_only = read_only};
    struct kv *kv;
    return kv_open(place->disk, &options, &kv, e) == STATUS_OK ? kv : NULL;
}

/* Below: files side by side. Above them: some rows anew, and ranges that are deleted. */
static void make_state(struct place *place)
{
    place_open(place, PLACE_REAL, 1);
    struct error e;
    struct kv *kv = open_state(place, false, &e);
    assert_non_null(kv);
    for (unsigned i = 0; i < FILES; i++)
        take_in(kv, (struct some_rows){i * 1000, i * 1000 + ROWS_PER_FILE, 1, "", ""}, NULL);
    const struct kv_range gone = {BYTES("row 001050"), BYTES("row 002040")};
    take_in(kv, (struct some_rows){1000, 2040, 100, "", ""}, &gone);
    take_in(kv, (struct some_rows){3, 4000, 37, "", ""}, NULL);
    kv_close(kv);
}

#define GONE 60

/* Below: rows of which every other stretch is deleted. Above: one row before each such stretch, so
 * that whoever comes to its next block passes deleted rows below in the same move. */
static void make_state_of_ranges(struct place *place)
{
    place_open(place, PLACE_REAL, 1);
    struct error e;
    struct kv *kv = open_state(place, false, &e);
    assert_non_null(kv);
    take_in(kv, (struct some_rows){0, GONE * 100, 10, "", ""}, NULL);
    static char text[GONE][2][16];
    struct kv_range gone[GONE];
    for (unsigned i = 0; i < GONE; i++) {
        snprintf(text[i][0], sizeof(text[i][0]), "row %06u", i * 100 + 50);
        snprintf(text[i][1], sizeof(text[i][1]), "row %06u", i * 100 + 91);
        gone[i] = (struct kv_range){bytes_from_string(text[i][0]), bytes_from_string(text[i][1])};
    }
    take_in_with(kv, (struct some_rows){45, GONE * 100, 100, "", ""}, gone, GONE);
    kv_close(kv);
}

/* All rows, one way or the other, in *rows. */
static enum status walk(struct kv *kv, bool forward, struct buf *rows, struct error *e)
{
    struct kv_iterator *i = kv_iterate(kv, KV_RANGE_ALL);
    bool is_row = forward ? kv_iterator_first(i) : kv_iterator_last(i);
    for (; is_row; is_row = forward ? kv_iterator_next(i) : kv_iterator_prev(i)) {
        buf_append_bytes(rows, kv_iterator_key(i));
        buf_append_bytes(rows, kv_iterator_value(i));
    }
    const enum status status = kv_iterator_status(i, e);
    kv_iterator_free(i);
    return status;
}

static void forget_damage(const struct place *place)
{
    unlink(place_path(place, "db/" KV_DAMAGE_FILE));
}

/* Reads that the walk made; 0: it was never met. */
static bool walk_with_fault(const struct place *place, bool forward, struct bytes all)
{
    struct buf rows = {0};
    struct error e;
    struct kv *kv = open_state(place, true, &e);
    if (kv == NULL) { /* refused at once */
        assert_true(bad.reads >= bad.at);
        forget_damage(place);
        return true;
    }
    const enum status status = walk(kv, forward, &rows, &e);
    const bool is_met = bad.reads >= bad.at;
    const unsigned at = bad.at;
    disk_fault(FAULT_NONE, 0);
    if (status == STATUS_OK && !bytes_equal(buf_bytes(&rows), all))
        fail_msg("read %u failed: %zu bytes of %zu, and no error", at, rows.size, all.size);
    kv_close(kv);
    buf_clear(&rows);
    forget_damage(place);
    return is_met;
}

static void each_read_fails_of(enum fault fault, void (*make)(struct place *))
{
    struct place place;
    struct error e;
    make(&place);
    for (int forward = 0; forward < 2; forward++) {
        struct buf all = {0};
        struct kv *kv = open_state(&place, true, &e);
        MUST(walk(kv, forward, &all, error));
        kv_close(kv);
        unsigned at = 0;
        do
            disk_fault(fault, ++at);
        while (walk_with_fault(&place, forward, buf_bytes(&all)));
        assert_true(at > 2 * FILES);
        buf_clear(&all);
    }
    place_close(&place);
}

static void each_read_fails(enum fault fault)
{
    each_read_fails_of(fault, make_state);
    each_read_fails_of(fault, make_state_of_ranges);
}

static void a_read_that_fails_once_hides_no_row(void **state)
{
    (void)state;
    each_read_fails(FAULT_ONCE);
}

static void a_block_that_cannot_be_read_hides_no_row(void **state)
{
    (void)state;
    each_read_fails(FAULT_EACH_TIME);
}

static void a_bit_that_changed_hides_no_row(void **state)
{
    (void)state;
    each_read_fails(FAULT_BIT);
}

/* The flush tries again, as on a full disk. */
static unsigned count_rows(struct kv *kv)
{
    unsigned count = 0;
    struct kv_iterator *i = kv_iterate(kv, KV_RANGE_ALL);
    for (bool is_row = kv_iterator_first(i); is_row; is_row = kv_iterator_next(i))
        count++;
    MUST(kv_iterator_status(i, error));
    kv_iterator_free(i);
    return count;
}

/* false: the flush has no more syncs than these. */
static bool flush_until_syncs_fail(int good_syncs, int failure)
{
    struct place place;
    struct error e;
    place_open(&place, PLACE_REAL, 1);
    struct kv *kv = open_state(&place, false, &e);
    assert_non_null(kv);
    take_in(kv, (struct some_rows){0, 100, 1, "", ""}, NULL);
    struct some_rows rows = {99, 105, 1, "", ""};
    const struct kv_range gone = {BYTES("row 000000"), BYTES("row 000050")};
    bad.good_syncs = good_syncs;
    bad.sync_error = failure;
    const enum status status = kv_ingest(kv, &(struct kv_ingest){next_row, &rows, &gone, 1}, &e);
    kv_close(kv);
    bad.sync_error = 0;
    for (int start = 0; start < 2; start++) {
        kv = open_state(&place, false, &e);
        if (kv == NULL)
            fail_msg("after %d syncs: %s", good_syncs, e.text);
        const unsigned count = count_rows(kv);
        assert_true(count == 55 || (count == 100 && status != STATUS_OK));
        kv_close(kv);
    }
    place_close(&place);
    return status != STATUS_OK;
}

static void a_flush_whose_sync_fails_leaves_the_state_before_or_after_it(void **state)
{
    (void)state;
    const int failures[] = {EIO, ENOSPC};
    for (size_t i = 0; i < ARRAY_COUNT(failures); i++) {
        int good_syncs = 0;
        while (flush_until_syncs_fail(good_syncs, failures[i]))
            good_syncs++;
        assert_true(good_syncs > 2);
    }
}

/* Whether the flush came to that read. */
static bool flush_with_fault(enum fault fault, unsigned at, size_t range_count)
{
    struct place place;
    struct error e;
    struct buf value = {0};
    struct some_rows rows = {10, 15, 1, "", ""};
    const struct kv_range gone = {BYTES("row 000001"), BYTES("row 000003")};
    const struct kv_ingest ingest = {next_row, &rows, &gone, range_count};
    place_open(&place, PLACE_REAL, 1);
    struct kv *kv = open_state(&place, false, &e);
    take_in(kv, (struct some_rows){0, 4, 1, "", ""}, NULL);
    disk_fault(fault, at);
    const bool is_flushed = kv_ingest(kv, &ingest, &e) == STATUS_OK;
    const bool is_met = bad.reads >= at;
    disk_fault(FAULT_NONE, 0);
    kv_close(kv);
    forget_damage(&place);
    kv = open_state(&place, true, &e);
    assert_non_null(kv);
    assert_int_equal(kv_get(kv, BYTES("row 000012"), &value, &e) == STATUS_OK, is_flushed);
    assert_int_equal(count_rows(kv), is_flushed ? 9 - 2 * range_count : 4);
    buf_clear(&value);
    kv_close(kv);
    place_close(&place);
    return is_met;
}

static void a_flush_whose_read_fails_is_whole_or_refused(void **state)
{
    (void)state;
    for (size_t range_count = 0; range_count <= 1; range_count++)
        for (unsigned at = 1; flush_with_fault(FAULT_ONCE, at, range_count);)
            at++;
}

/* Left alone, RocksDB stops writes, that of the guard too, from 36 files in level 0 on. */
static void a_state_whose_compactions_are_far_behind_opens_and_is_flushed(void **state)
{
    (void)state;
    struct place place;
    struct error e;
    place_open(&place, PLACE_REAL, 1);
    struct kv *kv = open_state(&place, false, &e);
    MUST(kv_hold_compactions(kv, true, error));
    for (unsigned i = 0; i < 44; i++)
        take_in(kv, (struct some_rows){0, 2, 1, "", ""}, NULL);
    kv_close(kv);
    kv = open_state(&place, false, &e);
    assert_non_null(kv);
    assert_int_equal(rocks_property(rocks_of(kv), "rocksdb.num-entries-active-mem-table"), 1);
    take_in(kv, (struct some_rows){0, 3, 1, "", ""}, NULL);
    assert_int_equal(count_rows(kv), 3);
    kv_close(kv);
    place_close(&place);
}

static void a_flush_does_not_write_into_the_file_of_the_one_before(void **state)
{
    (void)state;
    struct place place;
    struct error e;
    place_open(&place, PLACE_REAL, 1);
    struct kv *kv = open_state(&place, false, &e);
    assert_non_null(kv);
    bad.keeps_names = true;
    take_in(kv, (struct some_rows){0, 100, 1, "", ""}, NULL);
    bad.keeps_names = false;
    take_in(kv, (struct some_rows){100, 110, 1, "", ""}, NULL);
    assert_int_equal(count_rows(kv), 110);
    kv_close(kv);
    place_close(&place);
}

static void an_exceeded_quota_is_a_full_disk(void **state)
{
    (void)state;
    struct place place;
    struct error e;
    place_open(&place, PLACE_REAL, 1);
    struct kv *kv = open_state(&place, false, &e);
    assert_non_null(kv);
    struct some_rows rows = {0, 10, 1, "", ""};
    const struct kv_ingest ingest = {next_row, &rows, NULL, 0};
    bad.write_error = EDQUOT;
    const enum status status = kv_ingest(kv, &ingest, &e);
    bad.write_error = 0;
    assert_int_equal(status, STATUS_NO_SPACE);
    take_in(kv, (struct some_rows){0, 10, 1, "", ""}, NULL);
    kv_close(kv);
    place_close(&place);
}

static struct kv_stats stats_of(struct kv *kv)
{
    struct kv_stats stats;
    kv_stats(kv, &stats, NULL);
    return stats;
}

/* RocksDB would tell of it in a file on the same disk. */
static void a_compaction_that_meets_a_full_disk_does_not_end_the_process(void **state)
{
    (void)state;
    struct place place;
    struct error e;
    place_open(&place, PLACE_REAL, 1);
    struct kv *kv = open_state(&place, false, &e);
    assert_non_null(kv);
    for (unsigned i = 0; i < 2; i++)
        take_in(kv, (struct some_rows){i, 100, 2, "", ""}, NULL);
    bad.write_error = ENOSPC;
    assert_true(kv_compact_step(kv));
    for (int i = 0; i < 30000 && !stats_of(kv).background_error; i++)
        usleep(1000);
    bad.write_error = 0;
    assert_true(stats_of(kv).background_error);
    take_in(kv, (struct some_rows){100, 110, 1, "", ""}, NULL);
    kv_close(kv);
    place_close(&place);
}

/* RocksDB would end the process. */
static void a_disk_without_room_for_its_opening_is_said_so(void **state)
{
    (void)state;
    struct place place;
    struct error e;
    place_open(&place, PLACE_REAL, 1);
    kv_close(open_state(&place, false, &e));
    MUST(disk_make_dir(place.disk, place_path(&place, "db/ingest/trash"), error));
    bad.free_bytes = 100 << 10;
    assert_null(open_state(&place, false, &e));
    bad.free_bytes = 0;
    /* The trash goes before the look: it may hold what is missing. */
    assert_int_not_equal(access(place_path(&place, "db/ingest/trash"), F_OK), 0);
    assert_int_equal(e.status, STATUS_NO_SPACE);
    assert_non_null(strstr(e.text, "the disk is full: 102400 bytes are free"));
    kv_close(open_state(&place, false, &e));
    place_close(&place);
}

/* A damaged state is dropped. */
static void a_table_whose_size_cannot_be_asked_is_no_damage(void **state)
{
    (void)state;
    struct place place;
    struct error e;
    make_state(&place);
    bad.unseen = ".sst";
    struct kv *kv = open_state(&place, false, &e);
    bad.unseen = NULL;
    if (kv == NULL) { /* a RocksDB that takes the sizes from the directory's list opens it */
        assert_int_equal(e.status, STATUS_IO);
        kv = open_state(&place, false, &e);
    }
    assert_non_null(kv);
    kv_close(kv);
    place_close(&place);
}

/* ---- a log of several files ---- */

#define LOG_ENTRIES 8

static enum status open_log(const struct place *place, bool read_only, struct log_store **store,
                            struct log_recovered *found, struct error *e)
{
    const struct log_store_options options = {
        .disk = place->disk, .dir = place->dir, .read_only = read_only};
    return log_store_open(&options, store, found, e);
}

/* Entries of a MiB, compacted into files of four. */
static void make_log(struct place *place)
{
    static uint8_t payload[1 << 20];
    struct log_store *store;
    struct log_recovered found;
    place_open(place, PLACE_REAL, 1);
    MUST(open_log(place, false, &store, &found, error));
    log_recovered_clear(&found);
    struct prng p;
    prng_seed(&p, 1);
    for (uint64_t index = 1; index <= 3 * LOG_ENTRIES; index++) {
        for (size_t i = 0; i < sizeof(payload); i += 8)
            put_le64(payload + i, prng_next(&p));
        const struct log_entry entry = {1, 1, bytes_of(payload, sizeof(payload))};
        const struct log_write write = {.first = index, .entries = &entry, .entry_count = 1};
        MUST(log_store_write(store, &write, 1, error));
    }
    MUST(log_store_compact(store, 2 * LOG_ENTRIES, 1, error));
    MUST(log_store_reclaim(store, UINT64_MAX, true, error));
    log_store_close(store);
}

/* All entries as make_log() has written them. */
static void check_log(struct log_store *store, const struct log_recovered *found, unsigned at)
{
    struct log_block block = {0};
    struct error e;
    struct prng p;
    prng_seed(&p, 1);
    for (size_t i = 0; i < 2 * LOG_ENTRIES * ((1u << 20) / 8); i++)
        prng_next(&p); /* of those that were compacted away */
    if (found->last_index != 3 * LOG_ENTRIES)
        fail_msg("read %u failed: the log ends with entry %llu", at,
                 (unsigned long long)found->last_index);
    for (uint64_t index = 2 * LOG_ENTRIES + 1; index <= 3 * LOG_ENTRIES; index++) {
        if (log_store_read(store, &(struct log_range){index, index, 1}, &block, &e) != STATUS_OK)
            break; /* refused */
        const uint8_t *data = block.entries[0].payload.data;
        for (size_t i = 0; i < (1u << 20); i += 8)
            if (get_le64(data + i) != prng_next(&p))
                fail_msg("read %u failed: entry %llu is wrong", at, (unsigned long long)index);
    }
    log_block_clear(&block);
}

/* Each read of each file, of the opening and of what follows. */
static void a_log_is_right_or_refused_whatever_read_fails(void **state)
{
    (void)state;
    struct place place;
    make_log(&place);
    for (enum fault fault = FAULT_ONCE; fault <= FAULT_BIT; fault++) {
        bool is_met = true;
        for (unsigned at = 1; is_met; at++) {
            struct log_store *store;
            struct log_recovered found;
            struct error e;
            disk_fault(fault, at);
            if (open_log(&place, true, &store, &found, &e) == STATUS_OK) {
                check_log(store, &found, at);
                log_recovered_clear(&found);
                log_store_close(store);
            }
            is_met = bad.reads >= at;
        }
    }
    disk_fault(FAULT_NONE, 0);
    place_close(&place);
}

/* A log that ends early is one that forgot what was acknowledged. */
static void a_log_ends_where_it_ended_or_is_refused(void **state)
{
    (void)state;
    struct place place;
    make_log(&place);
    bad.first_blocks = true;
    unsigned refused = 0, met = 0;
    for (unsigned at = 1; met + 1 == at; at++) {
        struct log_store *store;
        struct log_recovered found;
        struct error e;
        disk_fault(FAULT_EACH_TIME, at);
        const enum status status = open_log(&place, true, &store, &found, &e);
        met += bad.reads >= at;
        if (status == STATUS_OK) {
            assert_int_equal(found.last_index, 3 * LOG_ENTRIES);
            log_recovered_clear(&found);
            log_store_close(store);
        } else {
            refused++;
        }
    }
    bad.first_blocks = false;
    disk_fault(FAULT_NONE, 0);
    assert_true(refused >= 3);
    place_close(&place);
}

/* RocksDB takes EACCES for "there is no such file". */
static void a_log_whose_current_is_denied_once_is_not_made_anew(void **state)
{
    (void)state;
    struct place place;
    struct log_store *store;
    struct log_recovered found;
    struct error e;
    const struct log_entry entry = {1, 1, BYTES("acknowledged")};
    const struct log_write write = {.first = 1, .entries = &entry, .entry_count = 1};
    place_open(&place, PLACE_REAL, 1);
    for (int life = 0; life < 2; life++) { /* the second one moves the entry to a table */
        MUST(open_log(&place, false, &store, &found, error));
        if (life == 0)
            MUST(log_store_write(store, &write, 1, error));
        log_recovered_clear(&found);
        log_store_close(store);
    }
    bad.denied = "/CURRENT";
    const enum status status = open_log(&place, false, &store, &found, &e);
    MUST(open_log(&place, false, &store, &found, error));
    assert_int_equal(status, STATUS_IO);
    assert_int_equal(found.last_index, 1);
    log_recovered_clear(&found);
    log_store_close(store);
    place_close(&place);
}

/* The archive tries again each second, under another name. */
static void a_file_that_cannot_be_replaced_leaves_no_other(void **state)
{
    (void)state;
    struct place place;
    struct buf names = {0};
    place_open(&place, PLACE_REAL, 1);
    MUST(disk_make_dir(place.disk, place_path(&place, "taken"), error));
    assert_int_equal(disk_replace(place.disk, place_path(&place, "taken"), BYTES("x"), NULL),
                     STATUS_IO);
    MUST(disk_list(place.disk, place.dir, &names, error));
    assert_true(bytes_equal(buf_bytes(&names), BYTES("taken\0")));
    buf_clear(&names);
    place_close(&place);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_that_fails_once_hides_no_row),
        cmocka_unit_test(a_block_that_cannot_be_read_hides_no_row),
        cmocka_unit_test(a_bit_that_changed_hides_no_row),
        cmocka_unit_test(a_flush_whose_sync_fails_leaves_the_state_before_or_after_it),
        cmocka_unit_test(a_flush_whose_read_fails_is_whole_or_refused),
        cmocka_unit_test(a_state_whose_compactions_are_far_behind_opens_and_is_flushed),
        cmocka_unit_test(a_flush_does_not_write_into_the_file_of_the_one_before),
        cmocka_unit_test(an_exceeded_quota_is_a_full_disk),
        cmocka_unit_test(a_compaction_that_meets_a_full_disk_does_not_end_the_process),
        cmocka_unit_test(a_disk_without_room_for_its_opening_is_said_so),
        cmocka_unit_test(a_table_whose_size_cannot_be_asked_is_no_damage),
        cmocka_unit_test(a_log_ends_where_it_ended_or_is_refused),
        cmocka_unit_test(a_log_is_right_or_refused_whatever_read_fails),
        cmocka_unit_test(a_log_whose_current_is_denied_once_is_not_made_anew),
        cmocka_unit_test(a_file_that_cannot_be_replaced_leaves_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
