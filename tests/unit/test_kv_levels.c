/* test_kv_levels.c -- how large RocksDB's compactions of a state are, and what they keep. */

#include "test.h"

#include <stdio.h>
#include <unistd.h>

#include "base/prng.h"
#include "kv/kv.h"
#include "kv/kv_rocks_internal.h"
#include "kv_place.h"

#define MIB ((uint64_t)1 << 20)
#define ROWS_PER_FILE 10 /* of a MiB each */
#define SLACK (MIB / 4)  /* a file is more than its values */

static uint64_t noise[MIB / sizeof(uint64_t)];

struct rows {
    unsigned next, end, step;
    struct bytes value;
    char key[16];
};

static struct bytes key_of(char text[static 16], unsigned number)
{
    return bytes_of(text, (size_t)snprintf(text, 16, "%05u", number));
}

static bool next_row(void *context, struct kv_row *row)
{
    struct rows *r = context;
    if (r->next >= r->end)
        return false;
    *row = (struct kv_row){.key = key_of(r->key, r->next), .value = r->value};
    r->next += r->step;
    return true;
}

static void ingest(struct kv *kv, struct rows rows)
{
    const struct kv_ingest file = {next_row, &rows, NULL, 0};
    MUST(kv_ingest(kv, &file, error));
}

static void overwrite_both(struct kv *kv, unsigned first, unsigned last)
{
    ingest(kv, (struct rows){first, last + 1, last - first, BYTES("new"), ""});
}

/* So many files side by side in the last level. Compactions are held. */
static struct kv *open_filled(struct place *place, unsigned files)
{
    struct prng p;
    prng_seed(&p, 1);
    for (size_t i = 0; i < ARRAY_COUNT(noise); i++)
        noise[i] = prng_next(&p);
    place_open(place, PLACE_REAL, 1);
    const struct kv_options options = {
        .path = place_path(place, "db"), .create_if_missing = true, .hold_below_bytes = UINT64_MAX};
    struct kv *kv;
    MUST(kv_open(place->disk, &options, &kv, error));
    for (unsigned at = 0; at < files * ROWS_PER_FILE; at += ROWS_PER_FILE)
        ingest(kv, (struct rows){at, at + ROWS_PER_FILE, 1, bytes_of(noise, MIB), ""});
    assert_int_equal(kv_compaction_bytes(kv), 0);
    return kv;
}

static void assert_reads_files(struct kv *kv, unsigned files)
{
    const uint64_t bytes = MIB * files * ROWS_PER_FILE;
    assert_in_range(kv_compaction_bytes(kv), bytes + 1, bytes + SLACK);
}

static void assert_overwritten(struct kv *kv, unsigned number)
{
    char key[16];
    struct buf value = {0};
    MUST(kv_get(kv, key_of(key, number), &value, error));
    assert_true(bytes_equal(buf_bytes(&value), BYTES("new")));
    buf_clear(&value);
}

static void assert_only_edges_are_left(struct kv *kv, unsigned last)
{
    char key[16];
    struct buf value = {0};
    struct error e;
    assert_overwritten(kv, 0);
    assert_overwritten(kv, last);
    for (unsigned number = 1; number < last; number += ROWS_PER_FILE)
        assert_int_equal(kv_get(kv, key_of(key, number), &value, &e), STATUS_NOT_FOUND);
}

static void level_0_is_compacted_with_all_files_between_its_keys(void **state)
{
    (void)state;
    struct place place;
    struct kv *kv = open_filled(&place, 4);
    overwrite_both(kv, 10, 19);
    assert_reads_files(kv, 1);
    overwrite_both(kv, 19, 20);
    assert_reads_files(kv, 2);
    overwrite_both(kv, 9, 21);
    assert_reads_files(kv, 3);
    kv_close(kv);
    place_close(&place);
}

static void a_flush_above_empty_levels_makes_no_compaction_of_the_whole_state(void **state)
{
    (void)state;
    const unsigned files = KV_ONE_LEVEL_BYTES / MIB / ROWS_PER_FILE + 3;
    const unsigned last = files * ROWS_PER_FILE - 1;
    struct place place;
    struct kv *kv = open_filled(&place, files);
    overwrite_both(kv, 0, last);
    MUST(kv_hold_compactions(kv, false, error));
    for (int i = 0; kv_compaction_bytes(kv) > 0; i++) {
        assert_in_range(i, 0, 6000);
        assert_in_range(kv_compaction_bytes(kv), 0, KV_ONE_LEVEL_BYTES);
        assert_overwritten(kv, 0);
        assert_overwritten(kv, last);
        kv_compact_step(kv);
        usleep(10000);
    }
    assert_overwritten(kv, 0);
    assert_overwritten(kv, last);

    /* The levels are empty again: spacers, a range over their key, and rows in one ingest. */
    const struct kv_range all = {BYTES("0"), BYTES("1")};
    struct rows edges = {0, last + 1, last, BYTES("new"), ""};
    const struct kv_ingest file = {next_row, &edges, &all, 1};
    MUST(kv_ingest(kv, &file, error));
    for (int i = 0; kv_compaction_bytes(kv) > 0; i++) {
        assert_in_range(i, 0, 6000);
        assert_only_edges_are_left(kv, last);
        kv_compact_step(kv);
        usleep(10000);
    }
    assert_only_edges_are_left(kv, last);
    kv_close(kv);
    place_close(&place);
}

/* As earlier builds did it, which leaves the database at sequence number 0. */
static void ingest_unnumbered(struct kv *kv, const char *path, struct rows rows)
{
    struct kv_rocks *k = rocks_of(kv);
    char *text = NULL;
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_sstfilewriter_t *file = rocksdb_sstfilewriter_create(env, k->options);
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_sstfilewriter_open(file, path, &text);
    for (struct kv_row row; next_row(&rows, &row);)
        rocksdb_sstfilewriter_put(file, rocks_chars(row.key), row.key.size, "new", 3, &text);
    rocksdb_sstfilewriter_finish(file, &text);
    rocksdb_ingest_external_file(k->db, &path, 1, options, &text);
    assert_null(text);
    assert_int_equal(rocksdb_get_latest_sequence_number(k->db), 0);
    rocksdb_ingestexternalfileoptions_destroy(options);
    rocksdb_sstfilewriter_destroy(file);
    rocksdb_envoptions_destroy(env);
}

static void a_compaction_beside_a_snapshot_keeps_the_rows_of_the_first_flush(void **state)
{
    (void)state;
    for (int is_of_earlier_build = 0; is_of_earlier_build < 2; is_of_earlier_build++) {
        const struct rows rows = {0, 100, 1, BYTES("new"), ""};
        struct place place;
        struct kv *kv;
        place_open(&place, PLACE_REAL, 1);
        const struct kv_options options = {.path = place_path(&place, "db"),
                                           .create_if_missing = true};
        MUST(kv_open(place.disk, &options, &kv, error));
        if (is_of_earlier_build) {
            ingest_unnumbered(kv, place_path(&place, "first.sst"), rows);
            kv_close(kv);
            MUST(kv_open(place.disk, &options, &kv, error));
        } else {
            ingest(kv, rows);
            struct kv *files; /* an earlier build may get them in a snapshot */
            const struct kv_options look = {.path = place_path(&place, "db"), .read_only = true};
            MUST(kv_open(place.disk, &look, &files, error));
            assert_true(rocksdb_get_latest_sequence_number(rocks_of(files)->db) > 0);
            kv_close(files);
        }
        struct kv *snapshot = kv_snapshot(kv);
        overwrite_both(kv, 0, 99);
        rocksdb_compact_range(rocks_of(kv)->db, NULL, 0, NULL, 0);
        assert_overwritten(snapshot, 50);
        kv_close(snapshot);
        kv_close(kv);
        MUST(kv_open(place.disk, &options, &kv, error));
        for (unsigned number = 0; number < 100; number++)
            assert_overwritten(kv, number);
        kv_close(kv);
        place_close(&place);
    }
}

static void many_files_are_not_measured_for_a_loop(void **state)
{
    (void)state;
    struct place place;
    struct kv_stats few, at_once, measured;
    struct kv *kv = open_filled(&place, 0);
    overwrite_both(kv, 0, 1);
    kv_stats_at_once(kv, &few);
    for (unsigned file = 1; file <= KV_STATS_FRESH_FILES; file++)
        overwrite_both(kv, 2 * file, 2 * file + 1);
    kv_stats_at_once(kv, &at_once);
    kv_stats(kv, &measured, NULL);
    assert_int_equal(at_once.files, KV_STATS_FRESH_FILES + 1);
    assert_int_equal(at_once.disk_bytes, measured.disk_bytes);
    assert_int_equal(at_once.memory_bytes, few.memory_bytes);
    assert_true(measured.memory_bytes > few.memory_bytes);
    kv_stats_at_once(kv, &at_once);
    assert_int_equal(at_once.memory_bytes, measured.memory_bytes);
    kv_close(kv);
    place_close(&place);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(level_0_is_compacted_with_all_files_between_its_keys),
        cmocka_unit_test(a_flush_above_empty_levels_makes_no_compaction_of_the_whole_state),
        cmocka_unit_test(a_compaction_beside_a_snapshot_keeps_the_rows_of_the_first_flush),
        cmocka_unit_test(many_files_are_not_measured_for_a_loop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
