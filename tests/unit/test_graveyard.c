/* test_graveyard.c -- the purge of flushed databases: what it reads, and what it leaves. */

#include "test.h"

#include "base/prng.h"
#include "keyspace_world.h"

static void put_key(struct world *w, uint32_t db, uint64_t name, struct bytes value, uint64_t due)
{
    struct object o;
    object_open(w->k, db, bytes_of(&name, sizeof(name)), &o);
    object_set_string(&o, value);
    object_set_deadline(&o, due);
    object_save(&o);
    object_close(&o);
}

static void put_hash(struct world *w, uint32_t db, uint64_t fields)
{
    struct object o;
    object_open(w->k, db, BYTES("hash"), &o);
    object_create(&o, TYPE_HASH, ENCODING_HASHTABLE);
    while (fields-- > 0)
        object_put(&o, SPACE_FIELD, bytes_of(&fields, sizeof(fields)), BYTES("v"));
    object_save(&o);
    object_close(&o);
}

static void fill_large(struct world *w, uint32_t db)
{
    world_begin(w, 1);
    for (uint64_t i = 0; i < 17000; i++)
        put_key(w, db, i, BYTES("value"), i % 100 == 0 ? 100000 + i * 1000 : 0);
    put_hash(w, db, 300);
    world_end(w);
}

/* Returns the rows that were looked at. */
static size_t purge_all(struct world *w)
{
    size_t all = 0;
    for (size_t seen; (seen = graveyard_purge(w->k, 64)) > 0; all += seen)
        cache_turn(w->cache);
    assert_int_equal(graveyard_count(w->k), 0);
    return all;
}

static void restart(struct world *w)
{
    world_flush(w);
    cache_reset(w->cache, w->kv);
    keyspace_reload(w->k);
}

/* Of each database that is there, one hash and one key with a deadline. */
static void fill_small(struct world *w, uint32_t db)
{
    world_begin(w, 1);
    put_key(w, db, 0, BYTES("new"), 5000000);
    put_hash(w, db, 200);
    world_end(w);
}

static void assert_small(struct world *w, size_t databases)
{
    for (int i = 0; i < 2; i++, restart(w)) {
        assert_int_equal(world_count_rows(w, 'K'), 2 * databases);
        assert_int_equal(world_count_rows(w, 'I'), 200 * databases);
        assert_int_equal(world_count_rows(w, 'X'), databases);
        assert_int_equal(world_count_rows(w, 'G'), 0);
    }
}

static void flush(struct world *w, uint32_t db)
{
    world_begin(w, 1);
    keyspace_flush(w->k, db);
    world_end(w);
}

static void keys_are_not_read_when_all_were_flushed(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_large(&w, 0);
    world_flush(&w);
    fill_large(&w, 1);
    flush(&w, 0);
    flush(&w, 1);
    fill_small(&w, 0);
    assert_in_range(purge_all(&w), 340, 1700); /* deadlines alone */
    assert_small(&w, 1);

    world_begin(&w, 1);
    static const uint8_t megabyte[1 << 20];
    for (uint64_t i = 0; i < 20; i++) /* few keys of many bytes */
        put_key(&w, 0, i, bytes_of(megabyte, sizeof(megabyte)), 0);
    world_end(&w);
    flush(&w, 0);
    assert_in_range(purge_all(&w), 1, 100);
    assert_small(&w, 0);
    world_clear(&w);
}

static void a_flush_that_is_taken_back_kills_no_version(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_large(&w, 0);
    fill_small(&w, 1);
    flush(&w, 0);
    world_begin(&w, 1);
    keyspace_savepoint_begin(w.k);
    keyspace_flush(w.k, 1);
    keyspace_savepoint_roll_back(w.k);
    world_end(&w);
    purge_all(&w);
    assert_small(&w, 1);
    world_clear(&w);
}

/* Flushes and restarts make it change between its two ways, in the middle of a database. */
static void a_purge_leaves_what_lives_and_nothing_else(void **state)
{
    (void)state;
    struct prng chance;
    prng_seed(&chance, 1);
    struct world w;
    world_init(&w, 64 << 20);
    for (int round = 0; round < 30; round++) {
        bool has_keys[3] = {false};
        fill_large(&w, 0);
        if (prng_below(&chance, 2) == 0)
            world_flush(&w);
        flush(&w, 0);
        for (int step = 0; step < 12; step++) {
            const uint32_t db = (uint32_t)prng_below(&chance, 2) + 1;
            if (prng_below(&chance, 6) == 0)
                restart(&w);
            else if (has_keys[db] ^= true)
                fill_small(&w, db);
            else
                flush(&w, db);
            graveyard_purge(w.k, 1 + prng_below(&chance, 40));
        }
        purge_all(&w);
        assert_small(&w, (size_t)has_keys[1] + has_keys[2]);
        flush(&w, 1);
        flush(&w, 2);
    }
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_not_read_when_all_were_flushed),
        cmocka_unit_test(a_flush_that_is_taken_back_kills_no_version),
        cmocka_unit_test(a_purge_leaves_what_lives_and_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
