/* test_front.c -- what has gone costs nothing: searches for deadlines and graves begin behind it,
 * on nodes that lead and on those that follow, and after a restart; its rows leave the memory. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "base/encode.h"
#include "keyspace/front.h"
#include "keyspace_world.h"

#define CACHE_BYTES ((size_t)16 << 20)

static void set(struct world *w, int number, uint64_t deadline)
{
    char name[32];
    struct object o;
    snprintf(name, sizeof(name), "key%d", number);
    object_open(w->k, 0, bytes_from_string(name), &o);
    object_set_string(&o, BYTES("value"));
    object_set_deadline(&o, deadline);
    object_save(&o);
    object_close(&o);
}

/* The first deadline that a search can come to. */
static uint64_t front_ms(const struct world *w)
{
    const struct bytes key = front_key(w->k, FRONT_DEADLINES);
    return key.size < 9 ? 0 : get_be64(bytes_data(key) + 1);
}

static void a_follower_passes_each_deadline_once(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    for (uint64_t now = 1000; now < 1100; now++) {
        world_begin(&w, now);
        set(&w, -1, 1 << 30);
        set(&w, (int)now, now + 10);
        expire_due(w.k, 100);
        world_end(&w);
        assert_int_equal(front_ms(&w), now + 1);
    }
    world_flush(&w);
    world_close(&w);
    world_open(&w, CACHE_BYTES);
    assert_int_equal(front_ms(&w), 1100);
    assert_int_equal(expire_next_deadline(w.k, UINT64_MAX), 1100);
    world_clear(&w);
}

/* All at one moment, deleted in slices: no slice begins at the first of them again. */
static void slices_of_one_deadline_go_on_where_they_ended(void **state)
{
    (void)state;
    struct world w;
    struct buf last = {0};
    world_init(&w, CACHE_BYTES);
    world_begin(&w, 1000);
    for (int i = 0; i < 100; i++)
        set(&w, i, 2000);
    world_end(&w);
    for (int slice = 0; slice < 10; slice++) {
        world_begin(&w, 2000);
        assert_int_equal(expire_due(w.k, 10), 10);
        world_end(&w);
        assert_true(bytes_compare(front_key(w.k, FRONT_DEADLINES), buf_bytes(&last)) > 0);
        buf_reset(&last);
        buf_append_bytes(&last, front_key(w.k, FRONT_DEADLINES));
    }
    assert_int_equal(keyspace_size(w.k, 0), 0);
    buf_clear(&last);
    world_clear(&w);
}

static void an_earlier_deadline_is_found_behind_a_later_one(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    world_begin(&w, 1000);
    set(&w, 1, 5000);
    world_end(&w);
    assert_int_equal(expire_next_deadline(w.k, 4000), 0);
    assert_int_equal(expire_next_deadline(w.k, 5000), 5000);
    world_begin(&w, 1001);
    set(&w, 2, 1500);
    world_end(&w);
    assert_int_equal(expire_next_deadline(w.k, 1499), 0);
    assert_int_equal(expire_next_deadline(w.k, 6000), 1500);
    world_begin(&w, 1500);
    assert_int_equal(expire_due(w.k, 10), 1);
    world_end(&w);
    assert_int_equal(expire_next_deadline(w.k, 6000), 5000);
    world_clear(&w);
}

static void what_a_savepoint_brings_back_is_found(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    world_begin(&w, 1000);
    set(&w, 1, 2000);
    set(&w, 2, 3000);
    world_end(&w);
    assert_int_equal(expire_next_deadline(w.k, UINT64_MAX), 2000);
    world_begin(&w, 2000);
    keyspace_savepoint_begin(w.k);
    assert_int_equal(expire_due(w.k, 10), 1);
    set(&w, 3, 500);
    keyspace_savepoint_roll_back(w.k);
    world_end(&w);
    assert_int_equal(expire_next_deadline(w.k, UINT64_MAX), 2000);
    world_clear(&w);
}

/* An outer savepoint takes back what an inner one kept. */
static void a_front_that_rose_comes_back_with_its_rows(void **state)
{
    (void)state;
    for (int inner_stays = 0; inner_stays < 2; inner_stays++) {
        struct world w;
        world_init(&w, CACHE_BYTES);
        world_begin(&w, 1000);
        set(&w, 1, 2000);
        world_end(&w);
        world_begin(&w, 3000);
        keyspace_savepoint_begin(w.k);
        keyspace_savepoint_begin(w.k);
        assert_int_equal(expire_due(w.k, 10), 1);
        front_raise(w.k, FRONT_DEADLINES, BYTES("Y"));
        if (inner_stays)
            keyspace_savepoint_end(w.k);
        else
            keyspace_savepoint_roll_back(w.k);
        assert_int_equal(expire_due(w.k, 10), inner_stays ? 0 : 1);
        keyspace_savepoint_roll_back(w.k);
        assert_int_equal(expire_due(w.k, 10), 1);
        world_end(&w);
        world_clear(&w);
    }
}

/* A build that does not know of fronts applied entries and left the row as it was. */
static void fronts_of_another_index_do_not_count(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    world_begin(&w, 1000);
    set(&w, 1, 2000);
    world_end(&w);
    for (uint64_t index = 1; index <= 2; index++) {
        struct buf row = {0};
        buf_append_le64(&row, index);
        buf_append_le32(&row, 1);
        buf_append_string(&row, "Y");
        buf_append_le32(&row, 0);
        world_flush(&w);
        keyspace_system_put(w.k, BYTES("fronts"), buf_bytes(&row));
        keyspace_reload(w.k);
        assert_int_equal(expire_next_deadline(w.k, UINT64_MAX), index == 1 ? 0 : 2000);
        buf_clear(&row);
    }
    world_clear(&w);
}

/* More than the list of them takes. */
static void all_graves_are_purged_however_many(void **state)
{
    (void)state;
    const uint64_t count = 120000;
    struct world w;
    world_init(&w, 4 * CACHE_BYTES);
    world_begin(&w, 1000);
    for (uint64_t version = 1; version <= count; version++) {
        uint8_t key[9] = {'G'}, rows[8] = {0};
        put_be64(key + 1, version);
        cache_put(w.cache, bytes_of(key, sizeof(key)), bytes_of(rows, sizeof(rows)));
    }
    world_end(&w);
    cache_set_fresh_version(w.cache, 1);
    keyspace_reload(w.k);
    assert_int_equal(graveyard_count(w.k), count);
    while (purge_some(w.k, w.kv, 1024) > 0)
        ;
    assert_int_equal(graveyard_count(w.k), 0);
    assert_int_equal(graveyard_purged(w.k), count);
    assert_int_equal(world_count_rows(&w, 'G'), 0);
    world_clear(&w);
}

static void a_flushed_database_leaves_no_deadline_behind(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    world_begin(&w, 1000);
    for (int i = 0; i < 3; i++) {
        struct object o;
        const char name[] = {(char)('a' + i)};
        object_open(w.k, 0, bytes_of(name, 1), &o);
        object_create(&o, TYPE_HASH, ENCODING_LISTPACK);
        object_put(&o, SPACE_FIELD, BYTES("field"), BYTES("v"));
        object_set_field_deadline(&o, BYTES("field"), 5000);
        object_set_deadline(&o, (uint64_t)i * 4000); /* none, before, behind */
        object_save(&o);
        object_close(&o);
    }
    world_end(&w);
    assert_int_equal(world_count_rows(&w, 'X'), 3);
    world_begin(&w, 1000);
    keyspace_flush(w.k, 0);
    world_end(&w);
    while (purge_some(w.k, w.kv, 1024) > 0)
        ;
    assert_int_equal(world_count_rows(&w, 'X'), 0);
    world_clear(&w);
}

static uint64_t passed(const struct world *w)
{
    struct cache_stats stats;
    cache_stats(w->cache, &stats);
    return stats.passed;
}

static void open_hash(struct world *w, struct object *o)
{
    object_open(w->k, 0, BYTES("hash"), o);
    o->packed_max_bytes = 1;
    if (o->type == TYPE_NONE)
        object_create(o, TYPE_HASH, ENCODING_HASHTABLE);
}

/* Each refresh takes the earliest deadline away, and looks for the next. */
static void refreshed_fields_pass_no_deadline_of_before(void **state)
{
    (void)state;
    const uint64_t fields = 200, refreshes = 2000;
    struct world w;
    struct object o;
    world_init(&w, CACHE_BYTES);
    for (uint64_t i = 0; i < fields + refreshes; i++) {
        const uint64_t field = i % fields;
        world_begin(&w, 1000);
        open_hash(&w, &o);
        object_put(&o, SPACE_FIELD, bytes_of(&field, sizeof(field)), BYTES("value"));
        object_set_field_deadline(&o, bytes_of(&field, sizeof(field)), 5000 + i);
        object_save(&o);
        object_close(&o);
        world_end(&w);
        if (i % 500 == 0)
            world_flush(&w);
    }
    assert_true(passed(&w) <= 2 * refreshes);
    assert_int_equal(expire_next_deadline(w.k, UINT64_MAX), 5000 + refreshes);
    world_clear(&w);
}

static void graves_are_purged_without_passing_those_before(void **state)
{
    (void)state;
    const uint64_t count = 2000;
    struct world w;
    struct object o;
    world_init(&w, CACHE_BYTES);
    for (uint64_t i = 0; i < count; i++) {
        world_begin(&w, 1000);
        open_hash(&w, &o);
        if (o.existed)
            object_replace(&o, TYPE_HASH, ENCODING_HASHTABLE);
        object_put(&o, SPACE_FIELD, BYTES("field"), BYTES("value"));
        object_save(&o);
        object_close(&o);
        world_end(&w);
        while (purge_some(w.k, w.kv, 100) > 0)
            ;
        if (i % 500 == 0)
            world_flush(&w);
    }
    assert_int_equal(graveyard_purged(w.k), count - 1);
    assert_true(passed(&w) <= 2 * count);
    world_clear(&w);
}

static void deleted_rows_leave_the_memory_behind_a_flush(void **state)
{
    (void)state;
    struct world w;
    struct cache_stats stats;
    world_init(&w, CACHE_BYTES);
    world_begin(&w, 1000);
    for (int i = 0; i < 5000; i++)
        set(&w, i, 2000);
    set(&w, 5000, 3000);
    world_end(&w);
    world_flush(&w);
    world_begin(&w, 2000);
    assert_int_equal(expire_due(w.k, 10000), 5000);
    world_end(&w);
    world_flush(&w);
    while (cache_has_slices(w.cache))
        cache_turn(w.cache);
    cache_stats(w.cache, &stats);
    assert_true(stats.rows < 10); /* a key, its deadline, system rows */
    assert_int_equal(expire_next_deadline(w.k, UINT64_MAX), 3000);
    world_clear(&w);
}

/* What a walk in the store costs does not add up in one slice. */
static void a_slice_purges_few_objects_that_are_in_the_store(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    for (int round = 0; round < 2; round++) {
        world_begin(&w, 1000);
        for (int i = 0; i < 1000; i++) {
            struct object o;
            object_open(w.k, 0, bytes_of(&i, sizeof(i)), &o);
            if (round == 0) {
                o.packed_max_bytes = 1;
                object_create(&o, TYPE_HASH, ENCODING_HASHTABLE);
                object_put(&o, SPACE_FIELD, BYTES("field"), BYTES("value"));
                object_save(&o);
            } else {
                object_delete(&o);
            }
            object_close(&o);
        }
        world_end(&w);
        world_flush(&w);
    }
    assert_int_equal(graveyard_count(w.k), 1000);
    purge_some(w.k, w.kv, 1024);
    assert_true(graveyard_count(w.k) > 900);
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_passes_each_deadline_once),
        cmocka_unit_test(slices_of_one_deadline_go_on_where_they_ended),
        cmocka_unit_test(an_earlier_deadline_is_found_behind_a_later_one),
        cmocka_unit_test(what_a_savepoint_brings_back_is_found),
        cmocka_unit_test(a_front_that_rose_comes_back_with_its_rows),
        cmocka_unit_test(fronts_of_another_index_do_not_count),
        cmocka_unit_test(all_graves_are_purged_however_many),
        cmocka_unit_test(a_flushed_database_leaves_no_deadline_behind),
        cmocka_unit_test(refreshed_fields_pass_no_deadline_of_before),
        cmocka_unit_test(graves_are_purged_without_passing_those_before),
        cmocka_unit_test(deleted_rows_leave_the_memory_behind_a_flush),
        cmocka_unit_test(a_slice_purges_few_objects_that_are_in_the_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
