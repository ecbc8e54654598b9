/* test_kv_history.c -- a state in RocksDB holds what was ingested, whatever else happens to it.
 *
 * Each seed is the life of a new database with tiny files in many levels: flushes, dropped files,
 * compactions, snapshots, checkpoints, reopenings. One row tells which flush was the last, as in a
 * node, so whoever reads knows what all other rows must be. A second thread reads meanwhile.
 * Compactions have their own pace: a seed does not fail each time.
 *
 * Usage: test_kv_history [FIRST_SEED COUNT] */

#include "test.h"

#include <inttypes.h>

#include "base/panic.h"
#include "base/prng.h"
#include "kv/kv_rocks_internal.h"
#include "kv_place.h"

#define KEYS 600
#define APPLIED 450 /* the key whose value is the number of the last flush */
#define FLUSHES_MAX 60
#define RANGES_MAX 3
#define HELD_MAX 3
#define TEXT_BYTES 64
#define MOVES 60

struct life {
    uint64_t seed;
    struct prng prng;
    struct place place;
    char path[DISK_PATH_MAX];
    struct kv *kv;
    /* As of each flush; 0: there is no such row. Atomic, since only RocksDB orders its writer and
     * its reader, and ThreadSanitizer does not see into that. */
    _Atomic uint8_t written_by[FLUSHES_MAX + 1][KEYS];
    atomic_bool is_given_back[KEYS]; /* its row may be there or not */
    unsigned flushes;
    struct held {
        struct kv *snapshot;
        unsigned flush;
    } held[HELD_MAX];
    pthread_t reader;
    atomic_bool reader_stops;
};

static uint64_t first_seed = 1, seed_count = 8;

/* cmocka's assertions are for one thread. */
#define EXPECT(l, condition)                                                                       \
    ((condition) ? (void)0 : panic("seed %" PRIu64 ": not %s", (l)->seed, #condition))

static unsigned below(struct prng *p, unsigned limit)
{
    return (unsigned)prng_below(p, limit);
}

static struct bytes key_of(char text[static TEXT_BYTES], unsigned key)
{
    return bytes_of(text, (size_t)snprintf(text, TEXT_BYTES, "%03u", key));
}

static struct bytes value_of(char text[static TEXT_BYTES], unsigned key, unsigned flush)
{
    const int padding = key == APPLIED ? 0 : (int)(key * flush % 50);
    return bytes_of(text, (size_t)snprintf(text, TEXT_BYTES, "%03u%*s", flush, padding, ""));
}

static unsigned number_in(struct bytes text)
{
    CHECK(text.size >= 3);
    const uint8_t *digits = bytes_data(text);
    return (unsigned)((digits[0] - '0') * 100 + (digits[1] - '0') * 10 + (digits[2] - '0'));
}

/* ---- reading ---- */

struct view {
    struct life *life;
    struct kv *kv;
    unsigned flush;
};

static void expect_row(const struct view *v, unsigned key, const struct bytes *value)
{
    char text[TEXT_BYTES];
    CHECK(key < KEYS);
    const unsigned wanted = v->life->written_by[v->flush][key];
    const bool is_right =
        value == NULL ? wanted == 0 : bytes_equal(*value, value_of(text, key, wanted));
    if (!is_right && !v->life->is_given_back[key])
        panic("seed %" PRIu64 ": after flush %u, row %u is of flush %u, not of %u", v->life->seed,
              v->flush, key, value == NULL ? 0 : number_in(*value), wanted);
}

static void expect_gets(const struct view *v)
{
    char text[TEXT_BYTES];
    struct buf found = {0};
    for (unsigned key = 0; key < KEYS; key++) {
        const enum status status = kv_get(v->kv, key_of(text, key), &found, NULL);
        EXPECT(v->life, status == STATUS_OK || status == STATUS_NOT_FOUND);
        const struct bytes value = buf_bytes(&found);
        expect_row(v, key, status == STATUS_OK ? &value : NULL);
    }
    buf_clear(&found);
}

struct walk {
    const struct view *view;
    struct kv_iterator *rows;
    int from, to;
};

/* A move has looked for a row from start on, by step. Its key; -1: there was none. */
static int expect_move(const struct walk *w, int start, int step, bool is_row)
{
    const int found = is_row ? (int)number_in(kv_iterator_key(w->rows)) : -1;
    for (int key = start; key >= w->from && key < w->to; key += step) {
        const struct bytes value = key == found ? kv_iterator_value(w->rows) : BYTES_NONE;
        expect_row(w->view, (unsigned)key, key == found ? &value : NULL);
        if (key == found)
            return found;
    }
    EXPECT(w->view->life, !is_row && kv_iterator_status(w->rows, NULL) == STATUS_OK);
    return -1;
}

static int step_from(const struct walk *w, int at, int step)
{
    const bool is_row = step > 0 ? kv_iterator_next(w->rows) : kv_iterator_prev(w->rows);
    return expect_move(w, at + step, step, is_row);
}

static int seek_somewhere(const struct walk *w, struct prng *p, int step)
{
    char text[TEXT_BYTES];
    const int key = (int)below(p, KEYS);
    const struct bytes sought = key_of(text, (unsigned)key);
    return step > 0
               ? expect_move(w, MAX(key, w->from), 1, kv_iterator_seek(w->rows, sought))
               : expect_move(w, MIN(key, w->to - 1), -1, kv_iterator_seek_back(w->rows, sought));
}

static void expect_walks(const struct view *v, struct prng *p, unsigned from, unsigned to)
{
    char ends[2][TEXT_BYTES];
    const struct kv_range range = {from == 0 ? BYTES_NONE : key_of(ends[0], from),
                                   to == KEYS ? BYTES_NONE : key_of(ends[1], to)};
    const struct walk w = {v, kv_iterate(v->kv, range), (int)from, (int)to};
    int at = expect_move(&w, w.from, 1, kv_iterator_first(w.rows));
    while (at >= 0)
        at = step_from(&w, at, 1);
    at = expect_move(&w, w.to - 1, -1, kv_iterator_last(w.rows));
    while (at >= 0)
        at = step_from(&w, at, -1);
    for (int i = 0; i < MOVES; i++) {
        const int step = prng_chance(p, 1, 2) ? 1 : -1;
        at = at < 0 || prng_chance(p, 1, 3) ? seek_somewhere(&w, p, step) : step_from(&w, at, step);
    }
    kv_iterator_free(w.rows);
}

/* Returns the flush whose rows kv has. */
static unsigned expect_one_flush(struct life *l, struct kv *kv, struct prng *p)
{
    char text[TEXT_BYTES];
    struct buf applied = {0};
    const bool is_empty = kv_get(kv, key_of(text, APPLIED), &applied, NULL) == STATUS_NOT_FOUND;
    const struct view v = {l, kv, is_empty ? 0 : number_in(buf_bytes(&applied))};
    buf_clear(&applied);
    const unsigned from = below(p, KEYS);
    expect_gets(&v);
    expect_walks(&v, p, 0, KEYS);
    expect_walks(&v, p, from, from + 1 + below(p, KEYS - from));
    return v.flush;
}

static void expect_checkpoint(struct life *l, struct prng *p)
{
    char path[DISK_PATH_MAX];
    struct kv *copy;
    const struct kv_options options = {.path = path, .read_only = prng_chance(p, 1, 2)};
    EXPECT(l, disk_join(path, l->place.dir, "copy", NULL) == STATUS_OK);
    EXPECT(l, kv_checkpoint(l->kv, path, NULL) == STATUS_OK);
    EXPECT(l, kv_open(l->place.disk, &options, &copy, NULL) == STATUS_OK);
    expect_one_flush(l, copy, p);
    kv_close(copy);
    EXPECT(l, disk_remove(l->place.disk, path, NULL) == STATUS_OK);
}

static void *read_meanwhile(void *life)
{
    struct life *l = life;
    struct prng p;
    prng_seed(&p, ~l->seed);
    while (!l->reader_stops) {
        struct kv *snapshot = kv_snapshot_briefly(l->kv);
        if (snapshot != NULL)
            expect_one_flush(l, snapshot, &p);
        kv_close(snapshot);
        if (prng_chance(&p, 1, 8))
            expect_checkpoint(l, &p);
        usleep(below(&p, 10000)); /* compactions differ where there is no snapshot */
    }
    return NULL;
}

/* ---- writing ---- */

struct flush {
    struct life *life;
    unsigned next, end, one_in, deleted_of_4;
    bool is_dying[KEYS];
    char key[TEXT_BYTES], value[TEXT_BYTES];
};

static bool is_written(const struct flush *f, unsigned key)
{
    return key == APPLIED || (key < f->end && !f->is_dying[key] && !f->life->is_given_back[key] &&
                              prng_chance(&f->life->prng, 1, f->one_in));
}

static bool next_row(void *context, struct kv_row *row)
{
    struct flush *f = context;
    struct life *l = f->life;
    while (f->next < KEYS && !is_written(f, f->next))
        f->next++;
    if (f->next == KEYS)
        return false;
    const unsigned key = f->next++;
    *row = (struct kv_row){key_of(f->key, key), value_of(f->value, key, l->flushes),
                           key != APPLIED && prng_chance(&l->prng, f->deleted_of_4, 4)};
    l->written_by[l->flushes][key] = row->deleted ? 0 : (uint8_t)l->flushes;
    return true;
}

static struct kv_range delete_some_range(struct flush *f, bool is_for_good,
                                         char ends[2][TEXT_BYTES])
{
    struct life *l = f->life;
    const unsigned from = below(&l->prng, KEYS - 1), start = from + (from == APPLIED);
    const unsigned wanted = start + 1 + below(&l->prng, prng_chance(&l->prng, 1, 3) ? 150 : 10);
    const unsigned end = MIN(wanted, start < APPLIED ? APPLIED : KEYS);
    for (unsigned key = start; key < end; key++) {
        l->written_by[l->flushes][key] = 0;
        f->is_dying[key] = is_for_good;
    }
    return (struct kv_range){key_of(ends[0], start), key_of(ends[1], end)};
}

static void flush(struct life *l)
{
    struct prng *p = &l->prng;
    struct flush f = {.life = l, .one_in = 1U << below(p, 6), .deleted_of_4 = below(p, 4)};
    f.next = prng_chance(p, 1, 2) ? 0 : below(p, APPLIED + 1);
    f.end = prng_chance(p, 1, 2) ? KEYS : below(p, KEYS);
    l->flushes++;
    for (unsigned key = 0; key < KEYS; key++)
        l->written_by[l->flushes][key] = l->written_by[l->flushes - 1][key];

    char ends[RANGES_MAX][2][TEXT_BYTES];
    struct kv_range ranges[RANGES_MAX];
    const bool gives_back = prng_chance(p, 1, 8);
    const size_t count = gives_back || prng_chance(p, 1, 2) ? 1 + below(p, RANGES_MAX) : 0;
    for (size_t i = 0; i < count; i++)
        ranges[i] = delete_some_range(&f, gives_back, ends[i]);
    const struct kv_ingest ingest = {next_row, &f, ranges, count};
    MUST(kv_ingest(l->kv, &ingest, error));
    if (!gives_back)
        return;
    for (unsigned key = 0; key < KEYS; key++)
        if (f.is_dying[key])
            l->is_given_back[key] = true;
    MUST(kv_give_back(l->kv, ranges, count, prng_chance(p, 1, 2) ? KV_GENTLY : KV_AT_ONCE, error));
}

/* ---- a life ---- */

static void make_files_tiny(struct life *l)
{
    const char *const names[] = {"block_based_table_factory", "target_file_size_base",
                                 "max_bytes_for_level_base", "max_bytes_for_level_multiplier"};
    const char *const values[] = {"{block_size=128}", prng_chance(&l->prng, 1, 2) ? "256" : "1024",
                                  prng_chance(&l->prng, 1, 2) ? "4096" : "65536", "2"};
    char *text = NULL;
    rocksdb_set_options(rocks_of(l->kv)->db, ARRAY_COUNT(names), names, values, &text);
    assert_null(text);
}

static void open_state(struct life *l)
{
    const struct kv_options options = {.path = l->path,
                                       .create_if_missing = true,
                                       .open_files = 20,
                                       .hold_below_bytes = UINT64_MAX};
    MUST(kv_open(l->place.disk, &options, &l->kv, error));
    make_files_tiny(l); /* not safe beside a compaction */
    MUST(kv_hold_compactions(l->kv, false, error));
    l->reader_stops = false;
    assert_int_equal(pthread_create(&l->reader, NULL, read_meanwhile, l), 0);
}

static void release(struct life *l, struct held *h)
{
    if (h->snapshot != NULL)
        EXPECT(l, expect_one_flush(l, h->snapshot, &l->prng) == h->flush);
    kv_close(h->snapshot);
    h->snapshot = NULL;
}

static void close_state(struct life *l)
{
    l->reader_stops = true;
    assert_int_equal(pthread_join(l->reader, NULL), 0);
    for (size_t i = 0; i < HELD_MAX; i++)
        release(l, &l->held[i]);
    EXPECT(l, expect_one_flush(l, l->kv, &l->prng) == l->flushes);
    struct kv_stats stats;
    kv_stats(l->kv, &stats, NULL);
    EXPECT(l, !stats.background_error);
    kv_close(l->kv);
}

static void do_something(struct life *l)
{
    struct held *h = &l->held[below(&l->prng, HELD_MAX)];
    const unsigned choice = below(&l->prng, 32);
    if (choice < 14) {
        flush(l);
    } else if (choice < 17) {
        release(l, h);
        *h = (struct held){kv_snapshot(l->kv), l->flushes};
    } else if (choice < 22) {
        release(l, h);
    } else if (choice < 26) {
        kv_compact_step(l->kv);
    } else if (choice < 29) {
        MUST(kv_hold_compactions(l->kv, choice == 26, error));
    } else if (choice < 31) {
        EXPECT(l, expect_one_flush(l, l->kv, &l->prng) == l->flushes);
    } else {
        close_state(l);
        open_state(l);
    }
}

static void every_reader_sees_the_rows_of_one_flush(void **state)
{
    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + seed_count; seed++) {
        struct life *l = xcalloc(1, sizeof(*l));
        l->seed = seed;
        prng_seed(&l->prng, seed);
        place_open(&l->place, PLACE_REAL, seed);
        MUST(disk_join(l->path, l->place.dir, "db", error));
        open_state(l);
        for (const unsigned end = seed % 4 == 0 ? FLUSHES_MAX : 6; l->flushes < end;)
            do_something(l);
        close_state(l);
        place_close(&l->place);
        free(l);
    }
}

int main(int argc, char **argv)
{
    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        seed_count = strtoull(argv[2], NULL, 10);
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_reader_sees_the_rows_of_one_flush),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
