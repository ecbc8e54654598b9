/* test_streaks.c -- look-ups in a streak give what single ones do, by a walk if that is cheaper. */

#include "test.h"

#include "base/encode.h"
#include "base/prng.h"
#include "keyspace/meta.h"
#include "keyspace/streaks.h"
#include "keyspace_world.h"
#include "kv_place.h"

#define ROWS_OF_A_MAP 4000
#define MAPS (STREAKS_MAX + 2)
#define LARGE_MAP (MAPS - 1)
#define LARGE_BYTES 8000
#define KEY_SIZE (ITEM_KEY_SUBKEY + 4)

static struct place place;
static struct kv *kv;
static struct streaks streaks;

static struct bytes key_of(uint8_t key[static KEY_SIZE], uint32_t map, uint32_t row)
{
    item_key(key, 0, (uint8_t)(SPACE_ENTRY + map)); /* a version that is never fresh */
    put_be32(key + ITEM_KEY_SUBKEY, row);
    return bytes_of(key, KEY_SIZE);
}

/* It begins with the row's key. */
static struct bytes value_of(uint32_t map, uint32_t row)
{
    static uint8_t value[LARGE_BYTES];
    key_of(value, map, row);
    return bytes_of(value, map == LARGE_MAP ? LARGE_BYTES : KEY_SIZE);
}

/* Single ones, and a stretch that is longer than a walk will pass. */
static bool is_deleted(uint32_t row)
{
    return row % 13 == 5 || (row >= 3000 && row < 3000 + 3 * KV_NEAR_ROWS);
}

struct filling {
    uint32_t next;
    bool deletes;
};

static bool next_row(void *context, struct kv_row *row)
{
    struct filling *f = context;
    while (f->deletes && !is_deleted(f->next % ROWS_OF_A_MAP))
        f->next++;
    const struct bytes value = value_of(f->next / ROWS_OF_A_MAP, f->next % ROWS_OF_A_MAP);
    *row = (struct kv_row){bytes_of(value.data, KEY_SIZE), value, f->deletes};
    return f->next++ < MAPS * ROWS_OF_A_MAP;
}

static void begin(enum place_kind kind)
{
    place_open(&place, kind, 1);
    const struct kv_options options = {.path = place_path(&place, "state"),
                                       .create_if_missing = true};
    MUST(kv_open(place.disk, &options, &kv, error));
    for (int deletes = 0; deletes <= 1; deletes++) {
        struct filling filling = {.deletes = deletes};
        const struct kv_ingest ingest = {.next = next_row, .context = &filling};
        MUST(kv_ingest(kv, &ingest, error));
    }
}

static void end(void)
{
    streaks_clear(&streaks);
    kv_close(kv);
    place_close(&place);
}

/* Returns the steps of a walk; 0: it was a look-up. */
static uint64_t get(uint32_t map, uint32_t row)
{
    uint8_t key[KEY_SIZE];
    struct buf value = {0};
    uint64_t steps;
    const bool is_there = row < ROWS_OF_A_MAP && !is_deleted(row);
    assert_int_equal(streaks_get(&streaks, kv, key_of(key, map, row), &value, &steps, NULL),
                     is_there ? STATUS_OK : STATUS_NOT_FOUND);
    assert_true(bytes_equal(buf_bytes(&value), is_there ? value_of(map, row) : BYTES_NONE));
    buf_clear(&value);
    return steps;
}

/* Asks the maps by turns for every so many rows; returns how many of a hundred were looked up. */
static uint32_t ask_every(uint32_t first_map, uint32_t maps, uint32_t every)
{
    uint32_t asked = 0, looked_up = 0;
    for (uint32_t row = 0; row < 3000; row += every)
        for (uint32_t map = first_map; map < first_map + maps; map++, asked++)
            looked_up += get(map, row) == 0;
    streaks_end(&streaks);
    return looked_up * 100 / asked;
}

static void close_rows_are_walked_and_others_looked_up(enum place_kind kind)
{
    begin(kind);
    assert_int_equal(ask_every(0, 1, 1), 0);
    assert_in_range(ask_every(0, STREAKS_MAX, 4), 0, 1);
    assert_int_equal(ask_every(LARGE_MAP, 1, 1), 0);
    assert_in_range(ask_every(0, 1, 20), 90, 100);
    assert_in_range(ask_every(LARGE_MAP, 1, 4), 90, 100);
    for (uint32_t row = 100; row-- > 0;)
        assert_int_equal(get(0, row), 0);
    end();
}
BOTH(close_rows_are_walked_and_others_looked_up)

static void any_order_gives_the_rows_of_the_store(enum place_kind kind)
{
    struct prng chance;
    uint32_t at[MAPS] = {0}, walked = 0;
    prng_seed(&chance, 1);
    begin(kind);
    for (int i = 0; i < 60000; i++) {
        const uint32_t map = (uint32_t)prng_below(&chance, i % 2000 < 1900 ? 3 : MAPS);
        if (prng_below(&chance, 200) == 0)
            at[map] = (uint32_t)prng_below(&chance, ROWS_OF_A_MAP);
        at[map] += (uint32_t)prng_below(&chance, 4);
        walked += get(map, at[map]) > 0;
    }
    assert_true(walked > 30000);
    end();
}
BOTH(any_order_gives_the_rows_of_the_store)

static void a_walk_that_fails_is_not_the_end_of_the_map(void **state)
{
    (void)state;
    for (uint64_t operation = 1; operation <= 10; operation++) {
        uint8_t key[KEY_SIZE];
        struct buf value = {0};
        uint64_t steps;
        begin(PLACE_MEM);
        kv_mem_disk_fault(place.mem, KV_MEM_FAIL, operation);
        for (uint32_t row = 6; row < 18; row++)
            assert_int_not_equal(
                streaks_get(&streaks, kv, key_of(key, 0, row), &value, &steps, NULL),
                STATUS_NOT_FOUND);
        kv_mem_disk_fault(place.mem, KV_MEM_FAIL, 0);
        buf_clear(&value);
        end();
    }
}

static void a_flush_ends_the_streaks_of_the_cache(void **state)
{
    (void)state;
    struct world w;
    struct bytes value;
    uint8_t key[KEY_SIZE], to[KEY_SIZE];
    world_init(&w, 0);
    for (uint32_t row = 0; row < 100; row++)
        cache_put(w.cache, key_of(key, 0, row), BYTES("old"));
    world_flush(&w);
    cache_turn(w.cache);
    cache_del_range(w.cache, key_of(key, 0, 50), key_of(to, 0, 100));
    const uint64_t work = cache_store_work(w.cache);
    for (uint32_t row = 0; row < 50; row++)
        assert_true(cache_get(w.cache, key_of(key, 0, row), &value));
    assert_in_range(cache_store_work(w.cache) - work, 50, 50 * CACHE_WORK_LOOKUP / 4);
    world_flush(&w);
    assert_false(cache_get(w.cache, key_of(key, 0, 50), &value));
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROWS(close_rows_are_walked_and_others_looked_up),
        ROWS(any_order_gives_the_rows_of_the_store),
        cmocka_unit_test(a_walk_that_fails_is_not_the_end_of_the_map),
        cmocka_unit_test(a_flush_ends_the_streaks_of_the_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
