/* test_graveyard.c -- the purge: what it reads, and what it leaves. */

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
    for (size_t seen; (seen = purge_some(w->k, w->kv, 64)) > 0; all += seen)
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

static size_t ranges(struct world *w)
{
    return CACHE_RANGES_MAX - cache_range_room(w->cache);
}

static const uint8_t ZEROS[100000];

static void strings_of_a_flushed_database_are_judged_by_their_chunks(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_small(&w, 0);
    world_begin(&w, 1);
    for (uint64_t i = 0; i < 2 * (uint64_t)CACHE_RANGES_MAX; i++)
        put_key(&w, 1, i, bytes_of(ZEROS, sizeof(ZEROS)), 0);
    world_end(&w);
    restart(&w);
    flush(&w, 1);
    purge_all(&w);
    assert_int_equal(ranges(&w), 0);
    assert_small(&w, 1);
    world_clear(&w);
}

/* Far fewer elements than make a range by their number. */
static void put_heavy(struct world *w, enum type type)
{
    const bool is_stream = type == TYPE_STREAM;
    struct object o;
    world_begin(w, 1);
    object_open(w->k, 1, BYTES("heavy"), &o);
    object_create(&o, type, is_stream ? ENCODING_STREAM : ENCODING_HASHTABLE);
    for (uint64_t i = 0; i < (is_stream ? 100000 : 700); i++)
        object_put(&o, is_stream ? SPACE_PENDING : SPACE_FIELD, bytes_of(&i, sizeof(i)),
                   bytes_of(ZEROS, is_stream ? 24 : sizeof(ZEROS)));
    object_save(&o);
    object_close(&o);
    world_end(w);
}

static void delete_heavy(struct world *w)
{
    struct object o;
    world_begin(w, 1);
    assert_true(object_open(w->k, 1, BYTES("heavy"), &o));
    object_delete(&o);
    object_close(&o);
    world_end(w);
}

static void long_elements_and_pending_entries_go_as_a_range(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct world w;
        world_init(&w, 256 << 20);
        fill_small(&w, 0);
        put_heavy(&w, i < 2 ? TYPE_HASH : TYPE_STREAM);
        if (i % 2 == 0)
            delete_heavy(&w);
        else
            flush(&w, 1);
        restart(&w);
        assert_in_range(purge_all(&w), 1, 100);
        assert_small(&w, 1);
        world_clear(&w);
    }
}

static void few_keys_of_many_bytes_go_as_a_range_beside_another_database(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 256 << 20);
    fill_small(&w, 0);
    world_begin(&w, 1);
    for (uint64_t i = 0; i < 1100; i++)
        put_key(&w, 1, i, bytes_of(ZEROS, OBJECT_WHOLE_STRING_MAX), 0);
    world_end(&w);
    flush(&w, 1);
    restart(&w);
    assert_in_range(purge_all(&w), 1, 100);
    assert_int_equal(ranges(&w), 1);
    assert_small(&w, 1);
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
            if (prng_below(&chance, 8) == 0)
                world_flush(&w);
            if (prng_below(&chance, 6) == 0) {
                restart(&w);
            } else if (has_keys[db]) {
                flush(&w, db);
                has_keys[db] = false;
            } else {
                fill_small(&w, db);
                has_keys[db] = true;
            }
            purge_some(w.k, w.kv, 1 + prng_below(&chance, 40));
        }
        purge_all(&w);
        assert_small(&w, (size_t)has_keys[1] + has_keys[2]);
        flush(&w, 1);
        flush(&w, 2);
    }
    world_clear(&w);
}

static void the_keys_of_a_stored_database_are_left_to_surveys(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_large(&w, 0);
    fill_small(&w, 1);
    world_flush(&w);
    flush(&w, 0);
    graveyard_purge(w.k, 64);
    assert_true(graveyard_wants_flush(w.k));
    world_flush(&w);
    assert_false(graveyard_wants_flush(w.k));
    assert_in_range(purge_all(&w), 400, 600); /* deadlines and fields alone */
    assert_small(&w, 1);
    world_clear(&w);
}

static void a_slice_reads_few_stored_values_if_they_are_large(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_small(&w, 1);
    world_begin(&w, 1);
    for (uint64_t i = 0; i < 200; i++)
        put_key(&w, 0, i, bytes_of(ZEROS, OBJECT_WHOLE_STRING_MAX), 0);
    world_end(&w);
    restart(&w);
    flush(&w, 0);
    const uint64_t before = cache_store_work(w.cache);
    graveyard_purge(w.k, 512);
    assert_in_range(cache_store_work(w.cache) - before, 1, 2 * 512);
    purge_all(&w);
    assert_small(&w, 1);
    world_clear(&w);
}

static void stored_deadlines_are_left_to_surveys_and_new_ones_stay(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_large(&w, 0);
    world_flush(&w);
    flush(&w, 0);
    fill_small(&w, 0);
    world_flush(&w);
    assert_int_equal(graveyard_purge(w.k, 1024), 1);
    assert_int_equal(world_count_rows(&w, 'X'), 171);
    fill_small(&w, 1);
    flush(&w, 1); /* which versions are dead is no longer known */
    purge_all(&w);
    assert_small(&w, 1);
    world_clear(&w);
}

static void an_object_that_left_a_database_before_its_flush_lives(void **state)
{
    (void)state;
    struct world w;
    struct object o;
    world_init(&w, 64 << 20);
    fill_small(&w, 0);
    world_flush(&w);
    world_begin(&w, 1);
    object_open(w.k, 0, BYTES("hash"), &o);
    object_rename(&o, 1, BYTES("hash"));
    object_close(&o);
    put_key(&w, 1, 0, BYTES("new"), 5000000);
    world_end(&w);
    flush(&w, 0);
    purge_all(&w);
    assert_small(&w, 1);
    world_clear(&w);
}

/* Half of its fields are dirty, and reach the store between a survey and its end. */
static void a_flush_beside_a_survey_leaves_no_row_behind(void **state)
{
    (void)state;
    struct world w;
    struct object o;
    struct grave_survey survey;
    world_init(&w, 64 << 20);
    fill_small(&w, 0);
    fill_small(&w, 1);
    world_flush(&w);
    world_begin(&w, 1);
    object_open(w.k, 0, BYTES("hash"), &o);
    for (uint64_t i = 200; i < 400; i++)
        object_put(&o, SPACE_FIELD, bytes_of(&i, sizeof(i)), BYTES("v"));
    object_save(&o);
    object_delete(&o);
    object_close(&o);
    world_end(&w);
    while (!graveyard_survey_begin(w.k, 0, &survey))
        assert_true(graveyard_purge(w.k, 64) > 0);
    assert_int_equal(world_count_rows(&w, 'I'), 400);
    grave_survey_run(&survey, w.kv);
    world_flush(&w);
    graveyard_survey_end(w.k, &survey);
    purge_all(&w);
    assert_int_equal(world_count_rows(&w, 'I'), 200);
    world_clear(&w);
}

static void a_grave_that_is_listed_twice_ends_once(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 64 << 20);
    fill_large(&w, 0);
    fill_small(&w, 1);
    world_begin(&w, 1);
    keyspace_savepoint_begin(w.k);
    keyspace_flush(w.k, 0);
    keyspace_savepoint_roll_back(w.k);
    world_end(&w);
    flush(&w, 0);
    world_flush(&w);
    purge_all(&w);
    assert_int_equal(graveyard_purged(w.k), 2); /* the database and its hash */
    assert_small(&w, 1);
    world_clear(&w);
}

/* Its keys, and the fields of one of them, are more than one survey reads. */
static void a_survey_goes_on_where_the_last_one_ended(void **state)
{
    (void)state;
    static const uint8_t value[4000];
    struct world w;
    struct object o;
    world_init(&w, 64 << 20);
    fill_small(&w, 1);
    world_begin(&w, 1);
    object_open(w.k, 0, BYTES("hash"), &o);
    object_create(&o, TYPE_HASH, ENCODING_HASHTABLE);
    for (uint64_t i = 0; i < 5000; i++) {
        object_put(&o, SPACE_FIELD, bytes_of(&i, sizeof(i)), bytes_of(value, sizeof(value)));
        put_key(&w, 0, i, bytes_of(value, sizeof(value)), 100000 + i);
    }
    object_save(&o);
    object_close(&o);
    world_end(&w);
    flush(&w, 0);
    world_flush(&w);
    assert_in_range(purge_all(&w), 10000, 10050); /* each row once */
    assert_small(&w, 1);
    world_clear(&w);
}

static bool has_found_little(struct grave_survey *s)
{
    return s->found.size < 10 * sizeof(struct finding);
}

static void a_survey_that_is_not_wanted_ends_between_two_rows(void **state)
{
    (void)state;
    struct world w;
    struct grave_survey survey;
    world_init(&w, 64 << 20);
    fill_small(&w, 0);
    fill_large(&w, 1);
    flush(&w, 1);
    restart(&w);
    graveyard_purge(w.k, 64);
    assert_true(graveyard_survey_begin(w.k, 100000, &survey));
    survey.is_wanted = has_found_little;
    grave_survey_run(&survey, w.kv);
    assert_int_equal(survey.status, STATUS_OK);
    assert_int_equal(survey.done, 0);
    graveyard_survey_end(w.k, &survey);
    purge_all(&w);
    assert_small(&w, 1);
    world_clear(&w);
}

static void a_store_that_cannot_be_read_ends_no_grave(void **state)
{
    (void)state;
    struct world w;
    struct grave_survey survey;
    world_init(&w, 64 << 20);
    fill_small(&w, 0);
    flush(&w, 0);
    world_flush(&w);
    graveyard_purge(w.k, 64);
    assert_true(graveyard_survey_begin(w.k, 0, &survey));
    kv_mem_disk_fault(w.disk, KV_MEM_FAIL, 1);
    grave_survey_run(&survey, w.kv);
    assert_int_equal(survey.status, STATUS_IO);
    assert_int_equal(survey.done, 0);
    grave_survey_clear(&survey);
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_not_read_when_all_were_flushed),
        cmocka_unit_test(strings_of_a_flushed_database_are_judged_by_their_chunks),
        cmocka_unit_test(long_elements_and_pending_entries_go_as_a_range),
        cmocka_unit_test(few_keys_of_many_bytes_go_as_a_range_beside_another_database),
        cmocka_unit_test(a_flush_that_is_taken_back_kills_no_version),
        cmocka_unit_test(a_purge_leaves_what_lives_and_nothing_else),
        cmocka_unit_test(the_keys_of_a_stored_database_are_left_to_surveys),
        cmocka_unit_test(a_slice_reads_few_stored_values_if_they_are_large),
        cmocka_unit_test(stored_deadlines_are_left_to_surveys_and_new_ones_stay),
        cmocka_unit_test(an_object_that_left_a_database_before_its_flush_lives),
        cmocka_unit_test(a_flush_beside_a_survey_leaves_no_row_behind),
        cmocka_unit_test(a_grave_that_is_listed_twice_ends_once),
        cmocka_unit_test(a_survey_goes_on_where_the_last_one_ended),
        cmocka_unit_test(a_survey_that_is_not_wanted_ends_between_two_rows),
        cmocka_unit_test(a_store_that_cannot_be_read_ends_no_grave),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
