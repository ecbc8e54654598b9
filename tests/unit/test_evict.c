/* test_evict.c -- which keys go when maxmemory is reached: from memory and from the store alike. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "keyspace/evict.h"
#include "keyspace/read_keys.h"
#include "keyspace_world.h"

#define KEYS 3000
#define FIRST_USED (KEYS / 4 * 3)
#define NO_CACHE 0 /* everything is read from the store */
#define CACHE_BYTES ((size_t)16 << 20)

static const size_t cache_sizes[] = {NO_CACHE, CACHE_BYTES};

static struct bytes name_of(int number, char text[static 32])
{
    snprintf(text, 32, "key%d", number);
    return bytes_from_string(text);
}

static void set(struct world *w, uint32_t db, int number, uint64_t deadline)
{
    char text[32];
    struct object o;
    object_open(w->k, db, name_of(number, text), &o);
    object_set_string(&o, BYTES("value"));
    object_set_deadline(&o, deadline);
    object_save(&o);
    object_close(&o);
}

static bool is_there(struct world *w, uint32_t db, int number)
{
    char text[32];
    struct object o;
    const bool is_there = object_open(w->k, db, name_of(number, text), &o);
    object_close(&o);
    return is_there;
}

/* Keys 0 .. count - 1; every tenth has a deadline, the later the higher. */
static void fill(struct world *w, size_t cache_bytes, int count)
{
    world_init(w, cache_bytes);
    keyspace_note_use(w->k, ACCESS_TIME, true);
    world_begin(w, 1000 * 1000);
    for (int i = 0; i < count; i++)
        set(w, 0, i, i % 10 == 0 ? 9000000 + (uint64_t)i : 0);
    world_end(w);
    if (cache_bytes == NO_CACHE) {
        world_flush(w);
        cache_turn(w->cache);
    }
}

/* Evicts what is chosen at once; returns how many keys went. */
static int evict(struct world *w, struct evictor *e, struct evict_rule rule, uint64_t bytes)
{
    struct bytes names;
    const uint64_t before = keyspace_used_bytes(w->k);
    const struct evict_need need = {.bytes = bytes};
    const uint64_t chosen = evictor_choose(e, w->k, rule, need, &names);
    struct reader reader;
    reader_init(&reader, names);
    int count = 0;
    uint32_t db;
    world_begin(w, 0);
    while (reader_left(&reader) > 0) {
        const struct evict_name name = evict_read_name(&reader);
        assert_false(reader.failed);
        count += evict_key(w->k, &name, &db);
    }
    world_end(w);
    assert_int_equal(before - keyspace_used_bytes(w->k), chosen);
    return count;
}

static void what_was_not_used_for_longest_goes_first(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cache_sizes); i++) {
        struct world w;
        fill(&w, cache_sizes[i], KEYS);
        struct evictor *e = evictor_new();
        world_begin(&w, 2000 * 1000); /* then a quarter was used */
        for (int key = FIRST_USED; key < KEYS; key++)
            assert_true(is_there(&w, 0, key));
        world_end(&w);
        keyspace_note_use(w.k, ACCESS_TIME, false);
        int gone = 0;
        for (int round = 0; round < 8; round++)
            gone += evict(&w, e, (struct evict_rule){EVICT_UNUSED, false},
                          keyspace_used_bytes(w.k) / 30);
        assert_true(gone > KEYS / 5);
        world_begin(&w, 0);
        for (int key = FIRST_USED; key < KEYS; key++)
            assert_true(is_there(&w, 0, key));
        world_end(&w);
        evictor_free(e);
        world_clear(&w);
    }
}

static void only_what_has_a_deadline_goes_and_the_soonest_first(void **state)
{
    (void)state;
    const struct evict_rule soonest = {EVICT_SOONEST, true}, any = {EVICT_ANY, true};
    for (size_t i = 0; i < ARRAY_COUNT(cache_sizes); i++) {
        struct world w;
        fill(&w, cache_sizes[i], KEYS);
        struct evictor *e = evictor_new();
        assert_int_equal(evict(&w, e, soonest, 1), 1);
        assert_int_equal(evict(&w, e, soonest, 1), 1);
        world_begin(&w, 0);
        assert_false(is_there(&w, 0, 0));
        assert_false(is_there(&w, 0, 10));
        assert_true(is_there(&w, 0, 20));
        world_end(&w);
        int gone = 2;
        while (evict_can(w.k, true))
            gone += evict(&w, e, any, UINT64_MAX / 8);
        assert_int_equal(gone, KEYS / 10);
        assert_int_equal(keyspace_size(w.k, 0), KEYS - KEYS / 10);
        assert_int_equal(evict(&w, e, any, 1), 0);
        assert_int_equal(evict(&w, e, soonest, 1), 0);
        evictor_free(e);
        world_clear(&w);
    }
}

static void all_keys_of_all_databases_come_in_turn(void **state)
{
    (void)state;
    const enum evict_order orders[] = {EVICT_ANY, EVICT_UNUSED};
    for (size_t i = 0; i < 2 * ARRAY_COUNT(orders); i++) {
        struct world w;
        fill(&w, cache_sizes[i % 2], KEYS);
        world_begin(&w, 0);
        for (int key = 0; key < 100; key++)
            set(&w, 3, key, 0);
        world_end(&w);
        struct evictor *e = evictor_new();
        int rounds = 0;
        for (; evict_can(w.k, false); rounds++)
            assert_true(evict(&w, e, (struct evict_rule){orders[i / 2], false}, 10000) > 0);
        assert_int_equal(keyspace_used_bytes(w.k), 0);
        assert_true(rounds < KEYS / 50);
        evictor_free(e);
        world_clear(&w);
    }
}

/* Between the choice and its place in the log others write. */
static void a_key_that_was_written_since_it_was_chosen_stays(void **state)
{
    (void)state;
    struct world w;
    fill(&w, CACHE_BYTES, 3);
    struct evictor *e = evictor_new();
    struct bytes names;
    const struct evict_need need = {.bytes = 10000};
    assert_true(evictor_choose(e, w.k, (struct evict_rule){EVICT_ANY, false}, need, &names) > 0);
    world_begin(&w, 0);
    set(&w, 0, 1, 0);
    world_end(&w);
    struct reader reader;
    reader_init(&reader, names);
    uint32_t db = 9;
    world_begin(&w, 0);
    while (reader_left(&reader) > 0) {
        const struct evict_name name = evict_read_name(&reader);
        const bool is_written = bytes_equal(name.name, BYTES("key1"));
        assert_int_equal(evict_key(w.k, &name, &db), !is_written);
        assert_int_equal(db, 0);
        assert_false(evict_key(w.k, &name, &db)); /* and once is enough */
    }
    keyspace_flush(w.k, 0);
    reader_init(&reader, names);
    const struct evict_name name = evict_read_name(&reader);
    assert_false(evict_key(w.k, &name, &db)); /* of a database that is no more */
    world_end(&w);
    evictor_free(e);
    world_clear(&w);
}

static void evict_down_to(struct world *w, struct evict_rule rule, uint64_t keys)
{
    struct evictor *e = evictor_new();
    for (int round = 0; keyspace_size(w->k, 0) + keyspace_size(w->k, 1) > keys; round++) {
        assert_true(round < KEYS);
        evict(w, e, rule, 1000);
    }
    evictor_free(e);
}

/* The walk meets its keys in one run. */
static void a_database_in_use_stays_unless_it_is_urgent(void **state)
{
    (void)state;
    const struct evict_rule rule = {EVICT_UNUSED, false};
    struct world w;
    struct bytes names;
    fill(&w, NO_CACHE, KEYS);
    world_begin(&w, 2000 * 1000);
    keyspace_swap(w.k, 0, 1);
    for (int key = 0; key < 200; key++)
        set(&w, 0, key, 0);
    world_end(&w);
    evict_down_to(&w, rule, KEYS * 2 / 5);
    assert_int_equal(keyspace_size(w.k, 0), 200);
    struct evictor *e = evictor_new();
    const struct evict_need need = {.bytes = 1000, .is_urgent = true};
    for (int round = 0; round < 100; round++)
        assert_true(evictor_choose(e, w.k, rule, need, &names) > 0);
    evictor_free(e);
    world_clear(&w);
}

static void a_large_key_in_use_stays_among_small_ones(void **state)
{
    (void)state;
    static const char value[100000];
    for (size_t i = 0; i < ARRAY_COUNT(cache_sizes); i++) {
        struct world w;
        fill(&w, cache_sizes[i], 500);
        world_begin(&w, 2000 * 1000);
        for (int key = 0; key < 4; key++) {
            char text[32];
            struct object o;
            object_open(w.k, 0, name_of(key, text), &o);
            object_set_string(&o, bytes_of(value, sizeof(value)));
            object_save(&o);
            object_close(&o);
        }
        world_end(&w);
        evict_down_to(&w, (struct evict_rule){EVICT_UNUSED, false}, 50);
        assert_true(keyspace_used_bytes(w.k) > 4 * sizeof(value));
        world_clear(&w);
    }
}

/* In database 1; their field is due before all keys of fill(). */
static void add_timed_hashes(struct world *w, int count, uint64_t deadline)
{
    world_begin(w, 0);
    for (int key = 0; key < count; key++) {
        char text[32];
        struct object o;
        object_open(w->k, 1, name_of(key, text), &o);
        object_create(&o, TYPE_HASH, ENCODING_LISTPACK);
        object_put(&o, SPACE_FIELD, BYTES("f"), BYTES("v"));
        object_set_field_deadline(&o, BYTES("f"), 5000000);
        object_set_deadline(&o, deadline);
        object_save(&o);
        object_close(&o);
    }
    world_end(w);
}

static void deadlines_of_fields_neither_hide_the_soonest_keys_nor_count(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_COUNT(cache_sizes); i++) {
        const int hashes = i / 2 == 0 ? 5000 : 50;
        struct world w;
        fill(&w, cache_sizes[i % 2], KEYS);
        add_timed_hashes(&w, hashes, i / 2 == 0 ? 0 : 99000000);
        evict_down_to(&w, (struct evict_rule){EVICT_SOONEST, true}, (uint64_t)hashes + KEYS - 200);
        assert_int_equal(keyspace_size(w.k, 1), hashes);
        world_begin(&w, 0);
        assert_false(is_there(&w, 0, 0));
        assert_true(is_there(&w, 0, KEYS - 10));
        world_end(&w);
        world_clear(&w);
    }
}

/* Rows that lead to no victim: of a flushed database until its purge, or of keys that are due. */
static void dead_rows_before_the_soonest_keys_do_not_stop_an_urgent_choice(void **state)
{
    (void)state;
    const struct evict_rule rule = {EVICT_SOONEST, true};
    for (size_t i = 0; i < 2 * ARRAY_COUNT(cache_sizes); i++) {
        struct world w;
        struct bytes names;
        fill(&w, cache_sizes[i % 2], KEYS);
        world_begin(&w, 0);
        for (int key = 0; key < 30000; key++)
            set(&w, 1, key, 5000000);
        if (i / 2 == 0)
            keyspace_flush(w.k, 1);
        world_end(&w);
        world_begin(&w, i / 2 == 0 ? 0 : 5000000);
        world_end(&w);
        struct evictor *e = evictor_new();
        struct evict_need need = {.bytes = 100};
        assert_int_equal(evictor_choose(e, w.k, rule, need, &names), 0);
        need.is_urgent = true;
        for (int round = 0; evictor_choose(e, w.k, rule, need, &names) == 0; round++)
            assert_true(round < 20);
        evictor_free(e);
        world_clear(&w);
    }
}

static void reads_are_listed_once_and_up_to_a_bound_and_writes_are_not(void **state)
{
    (void)state;
    struct world w;
    fill(&w, CACHE_BYTES, READ_KEYS_MAX + 10);
    const struct read_keys *read = keyspace_list_reads(w.k, true);
    world_begin(&w, 0);
    set(&w, 0, 1, 0);
    world_end(&w);
    keyspace_read_begin(w.k, 0);
    assert_true(is_there(&w, 0, 2) && !is_there(&w, 0, -1));
    assert_true(is_there(&w, 0, 2));
    assert_int_equal(read->count, 1);
    for (int key = 0; key < READ_KEYS_MAX + 10; key++)
        assert_true(is_there(&w, 0, key));
    assert_int_equal(read->count, READ_KEYS_MAX);
    keyspace_read_end(w.k);
    world_clear(&w);
}

static void keys_that_a_walk_has_chosen_are_not_read_again(void **state)
{
    (void)state;
    struct world w;
    fill(&w, NO_CACHE, KEYS);
    cache_resize(w.cache, CACHE_BYTES);
    const uint64_t misses = cache_misses(w.cache);
    evict_down_to(&w, (struct evict_rule){EVICT_UNUSED, false}, KEYS / 2);
    assert_int_equal(cache_misses(w.cache), misses);
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_not_used_for_longest_goes_first),
        cmocka_unit_test(only_what_has_a_deadline_goes_and_the_soonest_first),
        cmocka_unit_test(all_keys_of_all_databases_come_in_turn),
        cmocka_unit_test(a_key_that_was_written_since_it_was_chosen_stays),
        cmocka_unit_test(a_database_in_use_stays_unless_it_is_urgent),
        cmocka_unit_test(a_large_key_in_use_stays_among_small_ones),
        cmocka_unit_test(deadlines_of_fields_neither_hide_the_soonest_keys_nor_count),
        cmocka_unit_test(dead_rows_before_the_soonest_keys_do_not_stop_an_urgent_choice),
        cmocka_unit_test(reads_are_listed_once_and_up_to_a_bound_and_writes_are_not),
        cmocka_unit_test(keys_that_a_walk_has_chosen_are_not_read_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
