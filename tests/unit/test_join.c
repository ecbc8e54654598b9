/* test_join.c -- joins and leaps give and charge what single look-ups and steps do. */

#include "test.h"

#include "base/encode.h"
#include "base/prng.h"
#include "keyspace_world.h"

#define MEMBERS 6000
#define CACHE_BYTES 10000000

static struct world w;

/* Every so many of all members; each has its number as its score. */
static void change(const char *name, int every, bool puts)
{
    struct object o;
    world_begin(&w, 1);
    object_open(w.k, 0, bytes_from_string(name), &o);
    if (o.type == TYPE_NONE)
        object_create(&o, TYPE_ZSET, ENCODING_SKIPLIST);
    for (int i = 0; i < MEMBERS; i += every) {
        uint8_t number[8];
        put_be64(number, (uint64_t)i);
        if (puts)
            object_put(&o, SPACE_MEMBER, bytes_of(number, 8), bytes_of(number, 8));
        else
            object_del(&o, SPACE_MEMBER, bytes_of(number, 8));
    }
    object_save(&o);
    object_close(&o);
    world_end(&w);
}

static bool is_member(uint64_t n)
{
    return n % 101 == 0 || (n % 2 == 0 && n % 97 != 0);
}

/* "z" lies in the store, but for some changes. */
static int begin(void **state)
{
    (void)state;
    world_init(&w, CACHE_BYTES);
    change("z", 2, true);
    change("many", 3, true);
    change("few", 43, true);
    world_flush(&w);
    world_close(&w);
    world_open(&w, CACHE_BYTES);
    change("z", 97, false);
    change("z", 101, true);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_clear(&w);
    return 0;
}

/* Looks the members of name up in "z"; returns how many of a hundred went to the store. */
static uint64_t join(const char *name, enum direction direction)
{
    struct object first, z;
    struct object_cursor cursor;
    struct object_join j = {0};
    struct bytes member, value;
    object_open(w.k, 0, bytes_from_string(name), &first);
    object_open(w.k, 0, BYTES("z"), &z);
    const uint64_t count = object_count(&first), touched = keyspace_touched(w.k);
    const uint64_t misses = cache_misses(w.cache);
    object_seek(&first, &cursor, SPACE_MEMBER, BYTES_NONE, direction);
    while (object_next(&cursor, &member, &value)) {
        const bool is_there = object_join_get(&z, &j, member, &value);
        assert_int_equal(is_there, is_member(get_be64(member.data)));
        assert_true(!is_there || bytes_equal(value, member));
    }
    assert_int_equal(keyspace_touched(w.k) - touched, 2 * count);
    object_cursor_close(&cursor);
    object_join_end(&z, &j);
    object_close(&z);
    object_close(&first);
    return (cache_misses(w.cache) - misses) * 100 / count;
}

static void a_packed_set_gets_an_index(void **state)
{
    (void)state;
    enum { EVERY = MEMBERS / OBJECT_PACKED_COUNT + 1 };
    struct object o;
    struct object_join j = {0};
    change("small", EVERY, true);
    object_open(w.k, 0, BYTES("small"), &o);
    assert_int_equal(object_count(&o), OBJECT_PACKED_COUNT);
    const uint64_t touched = keyspace_touched(w.k);
    for (uint64_t n = 0; n < MEMBERS; n++) {
        uint8_t number[8];
        struct bytes value;
        put_be64(number, n);
        assert_int_equal(object_join_get(&o, &j, bytes_of(number, 8), &value), n % EVERY == 0);
        assert_true(n % EVERY != 0 || bytes_equal(value, bytes_of(number, 8)));
    }
    assert_non_null(j.index);
    assert_int_equal(keyspace_touched(w.k) - touched, MEMBERS);
    object_join_end(&o, &j);
    object_close(&o);
}

static void look_ups_in_order_become_a_walk(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++)
        assert_in_range(join("many", FORWARD), 0, 2);
}

static void those_far_apart_or_out_of_order_do_not(void **state)
{
    (void)state;
    assert_in_range(join("few", FORWARD), 70, 100);
    assert_in_range(join("many", BACKWARD), 90, 100);
}

/* Ranks, indexes and draws; returns what they gave and were charged, as one number. */
static uint64_t ask(void)
{
    struct object z;
    struct prng chance;
    uint64_t sum = 0, rank = 0;
    prng_seed(&chance, 1);
    object_open(w.k, 0, BYTES("z"), &z);
    const uint64_t touched = keyspace_touched(w.k);
    for (uint64_t n = 0; n < MEMBERS - 2; rank += is_member(n++)) {
        uint8_t score[8];
        struct object_cursor cursor;
        struct bytes subkey, value;
        if (n % 13 != 0)
            continue;
        put_be64(score, n);
        assert_int_equal(object_rank(&z, SPACE_SCORE, bytes_of(score, 8)), rank);
        object_seek_index(&z, &cursor, SPACE_SCORE, rank, n % 2 == 0 ? FORWARD : BACKWARD);
        assert_true(object_next(&cursor, &subkey, &value));
        sum = 31 * sum + get_be64(subkey.data);
        object_cursor_close(&cursor);
        object_random(&z, SPACE_MEMBER, &chance, &subkey, &value);
        sum = 31 * sum + get_be64(subkey.data) + keyspace_touched(w.k) - touched;
    }
    object_close(&z);
    return sum;
}

static void leaps_change_neither_results_nor_charges(void **state)
{
    (void)state;
    cache_resize(w.cache, 0); /* no windows */
    const uint64_t by_steps = ask();
    cache_resize(w.cache, CACHE_BYTES);
    assert_int_equal(ask(), by_steps);
    assert_int_equal(ask(), by_steps);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_packed_set_gets_an_index),
        TEST(look_ups_in_order_become_a_walk),
        TEST(those_far_apart_or_out_of_order_do_not),
        TEST(leaps_change_neither_results_nor_charges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
