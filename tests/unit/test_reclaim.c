/* test_reclaim.c -- rows that were made and deleted since the last flush leave the memory. */

#include "test.h"

#include <stdlib.h>

#include "base/encode.h"
#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/cache.h"
#include "kv/kv.h"
#include "kv/kv_mem.h"

#define ROWS 65536
#define KEY_SIZE 14

struct world {
    struct kv_mem_disk *disk;
    struct kv *kv;
    struct cache *cache;
    struct cache_cut *cut;
    uint32_t group_rows;
    bool is_there[ROWS];
};

static struct world *world_new(uint32_t group_rows)
{
    struct world *w = xcalloc(1, sizeof(*w));
    const struct kv_options options = {.path = "state", .create_if_missing = true};
    struct error e;
    w->disk = kv_mem_disk_new(1);
    assert_int_equal(kv_open(kv_mem_disk(w->disk), &options, &w->kv, &e), STATUS_OK);
    w->cache = cache_new(w->kv, 1 << 20);
    w->group_rows = group_rows;
    return w;
}

static void world_free(struct world *w)
{
    if (w->cut != NULL)
        cache_cut_abandon(w->cache, w->cut);
    cache_free(w->cache);
    kv_close(w->kv);
    kv_mem_disk_free(w->disk);
    free(w);
}

static struct bytes key_of(const struct world *w, uint32_t n)
{
    static uint8_t key[KEY_SIZE] = {'I'};
    put_be64(key + 1, n / w->group_rows);
    put_be32(key + 10, n);
    return bytes_of(key, sizeof(key));
}

static void set(struct world *w, uint32_t n, bool is_there)
{
    w->is_there[n] = is_there;
    if (is_there)
        cache_put(w->cache, key_of(w, n), key_of(w, n));
    else
        cache_del(w->cache, key_of(w, n));
}

static void check_rows(struct world *w, uint32_t from, uint32_t to)
{
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(w->cache, &cursor, key_of(w, from), BYTES("J"), FORWARD);
    for (uint32_t n = from; n < to; n++) {
        assert_int_equal(cache_get(w->cache, key_of(w, n), &value), w->is_there[n]);
        if (!w->is_there[n])
            continue;
        assert_true(cache_cursor_next(&cursor, &key, &value));
        assert_true(bytes_equal(key, key_of(w, n)) && bytes_equal(value, key));
    }
    assert_true(to < ROWS || !cache_cursor_next(&cursor, &key, &value));
    cache_cursor_close(&cursor);
}

/* Returns how many rows the turn has freed that were dirty. */
static size_t turn(struct world *w)
{
    struct cache_stats before, after;
    cache_stats(w->cache, &before);
    cache_turn(w->cache);
    cache_stats(w->cache, &after);
    return before.dirty_rows - after.dirty_rows;
}

static const uint32_t group_sizes[] = {1, 300, ROWS};

static void a_queue_takes_memory_by_its_length_not_by_its_turnover(void **state)
{
    (void)state;
    enum { LENGTH = 1000, SCATTERED = 40503 };
    for (size_t shape = 0; shape < 2 * ARRAY_COUNT(group_sizes); shape++) {
        struct world *w = world_new(group_sizes[shape / 2]);
        const uint32_t step = shape % 2 == 0 ? 1 : SCATTERED;
        for (uint32_t i = 0; i < ROWS; i++) {
            struct cache_stats stats;
            set(w, i * step % ROWS, true);
            if (i >= LENGTH)
                set(w, (i - LENGTH) * step % ROWS, false);
            if (i % 50 == 0)
                assert_in_range(turn(w), 0, LENGTH / 2);
            cache_stats(w->cache, &stats);
            assert_in_range(stats.rows, 1, 4 * LENGTH);
            assert_int_equal(stats.bytes, stats.dirty_bytes);
        }
        check_rows(w, 0, ROWS);
        world_free(w);
    }
}

static bool next_row(void *cut, struct kv_row *row)
{
    return cache_cut_next(cut, row);
}

static void flush_a_stage(struct world *w, bool fails)
{
    const struct kv_ingest ingest = {.next = next_row, .context = w->cut};
    struct error e;
    if (w->cut == NULL) {
        w->cut = cache_cut(w->cache);
        return;
    }
    if (!fails)
        assert_int_equal(kv_ingest(w->kv, &ingest, &e), STATUS_OK);
    (fails ? cache_cut_abandon : cache_clean)(w->cache, w->cut);
    w->cut = NULL;
}

/* Passes take many turns here, so all else happens in their midst. */
static void no_row_is_lost_or_comes_back(void **state)
{
    (void)state;
    enum { KNOWN = 6000, LIVING = 700 };
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct world *w = world_new(group_sizes[seed % ARRAY_COUNT(group_sizes)]);
        uint32_t living[LIVING] = {0};
        struct prng prng;
        size_t freed = 0;
        prng_seed(&prng, seed);
        for (int i = 0; i < 30000; i++) {
            uint32_t *n = &living[prng_below(&prng, LIVING)];
            set(w, *n, false);
            *n = (uint32_t)prng_below(&prng, KNOWN);
            set(w, *n, true);
            if (prng_chance(&prng, 1, 60))
                freed += turn(w);
            if (prng_chance(&prng, 1, 400))
                check_rows(w, *n, *n + 500);
            if (prng_chance(&prng, 1, 3000))
                flush_a_stage(w, prng_chance(&prng, 1, 3));
        }
        assert_true(freed > KNOWN);
        check_rows(w, 0, ROWS);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_queue_takes_memory_by_its_length_not_by_its_turnover),
        cmocka_unit_test(no_row_is_lost_or_comes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
