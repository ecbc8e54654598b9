/* test_deleted_rows.c -- what is gone costs walks nothing: counted in rows that they come over. */

#include "test.h"

#include <stdio.h>

#include "base/prng.h"
#include "keyspace/cache.h"
#include "keyspace/object.h"
#include "kv/kv.h"
#include "kv_place.h"

struct world {
    struct place place;
    struct kv *kv;
    struct cache *cache;
};

static struct cache *open_world(struct world *p, enum place_kind kind)
{
    place_open(&p->place, kind, 1);
    const struct kv_options options = {.path = place_path(&p->place, "state"),
                                       .create_if_missing = true};
    MUST(kv_open(p->place.disk, &options, &p->kv, error));
    return p->cache = cache_new(p->kv, 100000000);
}

static void close_world(struct world *p)
{
    cache_free(p->cache);
    kv_close(p->kv);
    place_close(&p->place);
}

static bool next_row(void *context, struct kv_row *row)
{
    return cache_cut_next(context, row);
}

static void flush(struct world *p)
{
    struct error e;
    struct cache_cut *cut = cache_cut(p->cache);
    struct kv_ingest ingest = {.next = next_row, .context = cut};
    ingest.ranges = cache_cut_ranges(cut, &ingest.range_count);
    if (kv_ingest(p->kv, &ingest, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    cache_clean(p->cache, cut);
}

static void put_rows(struct cache *c, int from, int to)
{
    char key[16];
    for (int i = from; i < to; i++) {
        snprintf(key, sizeof(key), "Ia%04d", i);
        cache_put(c, bytes_from_string(key), BYTES("value"));
    }
}

static void del_rows(struct cache *c, int from, int to)
{
    char key[16];
    for (int i = from; i < to; i++) {
        snprintf(key, sizeof(key), "Ia%04d", i);
        cache_del(c, bytes_from_string(key));
    }
}

static struct cache *open_with_tombstones(struct world *p, int rows, int from, int to)
{
    struct cache *c = open_world(p, PLACE_REAL); /* the store in memory has none */
    MUST(kv_hold_compactions(p->kv, true, error));
    put_rows(c, 0, rows);
    flush(p);
    del_rows(c, from, to);
    flush(p);
    return c;
}

/* What a walk from one end to its first row comes over. */
static struct cache_stats walk_to_first(struct cache *c, enum direction direction, bool is_large,
                                        const char *want)
{
    struct cache_stats before, after;
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_stats(c, &before);
    cache_cursor_open(c, &cursor, BYTES("Ia"), BYTES("Ib"), direction);
    if (is_large)
        cache_cursor_expect_many(&cursor);
    assert_int_equal(cache_cursor_next(&cursor, &key, &value), want != NULL);
    if (want != NULL)
        assert_true(bytes_equal(key, bytes_from_string(want)));
    cache_cursor_close(&cursor);
    cache_stats(c, &after);
    return (struct cache_stats){.passed = after.passed - before.passed,
                                .gaps_passed = after.gaps_passed - before.gaps_passed};
}

static size_t passed_to_first(struct cache *c, enum direction direction, const char *want)
{
    return (size_t)walk_to_first(c, direction, false, want).passed;
}

/* Wherever they are: not written yet, in a running cut, in the store. */
static void deleted_rows_are_passed_once(void **state)
{
    (void)state;
    enum { ROWS = 9000, STEP = 1000 };
    struct world p;
    struct cache *c = open_world(&p, PLACE_MEM);
    put_rows(c, 0, ROWS);
    flush(&p);
    struct cache_cut *cut = NULL;
    for (int first = STEP; first < ROWS / 2; first += STEP) {
        char want[16];
        del_rows(c, first - STEP, first);
        del_rows(c, ROWS - first, ROWS - first + STEP);
        snprintf(want, sizeof(want), "Ia%04d", first);
        assert_true(passed_to_first(c, FORWARD, want) >= STEP);
        assert_true(passed_to_first(c, FORWARD, want) <= 1);
        snprintf(want, sizeof(want), "Ia%04d", ROWS - first - 1);
        assert_true(passed_to_first(c, BACKWARD, want) >= STEP);
        assert_true(passed_to_first(c, BACKWARD, want) <= 1);
        if (cut == NULL)
            cut = cache_cut(c);
    }
    cache_cut_abandon(c, cut);
    put_rows(c, 5, 6); /* cuts the gap: what is behind it is still passed at once */
    assert_int_equal(passed_to_first(c, FORWARD, "Ia0005"), 0);
    cache_del(c, BYTES("Ia0005"));
    assert_true(passed_to_first(c, FORWARD, "Ia4000") <= 8);
    close_world(&p);
}

/* A sliding window just after a flush. */
static void tombstones_count_though_few_deleted_rows_follow_them(void **state)
{
    (void)state;
    struct world p;
    struct cache *c = open_with_tombstones(&p, 2000, 0, 1000);
    del_rows(c, 1000, 1002);
    assert_true(passed_to_first(c, FORWARD, "Ia1002") >= 1000);
    assert_int_equal(passed_to_first(c, FORWARD, "Ia1002"), 0);
    close_world(&p);
}

static void gaps_join_again_when_the_rows_between_them_are_gone(void **state)
{
    (void)state;
    struct world p;
    struct cache *c = open_world(&p, PLACE_MEM);
    put_rows(c, 0, 2000);
    flush(&p);
    del_rows(c, 0, 1000);
    assert_true(passed_to_first(c, FORWARD, "Ia1000") >= 1000);
    for (int i = 0; i < 1000; i += 10) {
        put_rows(c, i, i + 1);
        del_rows(c, i, i + 1);
    }
    assert_true(walk_to_first(c, FORWARD, false, "Ia1000").gaps_passed >= 100);
    assert_int_equal(walk_to_first(c, FORWARD, false, "Ia1000").gaps_passed, 1);
    close_world(&p);
}

/* A priority queue: urgent jobs come to lie before the tombstones of all others. */
static void rows_before_tombstones_are_taken_without_passing_those_each_time(void **state)
{
    (void)state;
    enum { ROWS = 5000, URGENT = 200 };
    for (int backward = 0; backward < 2; backward++) {
        struct world p;
        struct cache *c = open_with_tombstones(&p, ROWS + 1, backward, ROWS + backward);
        size_t passed = 0;
        char want[16];
        put_rows(c, backward ? ROWS - URGENT : 0, backward ? ROWS : URGENT);
        for (int i = 0; i < URGENT; i++) {
            const int first = backward ? ROWS - 1 - i : i;
            snprintf(want, sizeof(want), "Ia%04d", first);
            passed += walk_to_first(c, backward ? BACKWARD : FORWARD, true, want).passed;
            del_rows(c, first, first + 1);
        }
        assert_in_range(passed, ROWS, 2 * ROWS);
        close_world(&p);
    }
}

/* Each lies further from the next row of the store than all before it. */
static void a_row_that_cuts_a_gap_is_found_without_the_store(void **state)
{
    (void)state;
    enum { ROWS = 2000 };
    struct world p;
    struct cache *c = open_with_tombstones(&p, ROWS, 0, ROWS);
    char want[16];
    assert_true(passed_to_first(c, FORWARD, NULL) >= ROWS);
    for (int i = 1; i < 100; i++) {
        put_rows(c, ROWS / 2 - i, ROWS / 2 - i + 1);
        snprintf(want, sizeof(want), "Ia%04d", ROWS / 2 - i);
        assert_int_equal(passed_to_first(c, FORWARD, want), 0);
        put_rows(c, ROWS / 2 + i, ROWS / 2 + i + 1);
        snprintf(want, sizeof(want), "Ia%04d", ROWS / 2 + i);
        assert_int_equal(passed_to_first(c, BACKWARD, want), 0);
    }
    close_world(&p);
}

static uint64_t passed_from_each(struct cache *c, int rows, int apart)
{
    struct cache_stats before, after;
    struct bytes key, value;
    char from[16];
    cache_stats(c, &before);
    for (int i = 1; i + apart < rows; i += apart) {
        struct cache_cursor cursor;
        snprintf(from, sizeof(from), "Ia%04d", i);
        cache_cursor_open(c, &cursor, BYTES("Ia"), BYTES("Ib"), FORWARD);
        cache_cursor_expect_many(&cursor);
        cache_cursor_seek(&cursor, bytes_from_string(from));
        assert_true(cache_cursor_next(&cursor, &key, &value));
        snprintf(from, sizeof(from), "Ia%04d", i - 1 + apart);
        assert_true(bytes_equal(key, bytes_from_string(from)));
        cache_cursor_close(&cursor);
    }
    cache_stats(c, &after);
    return after.passed - before.passed;
}

/* As DUMP does for the consumers of a stream, whose earlier deliveries are all acknowledged. */
static void one_read_of_many_walks_does_not_pass_the_same_tombstones_in_each(void **state)
{
    (void)state;
    enum { ROWS = 9000, APART = 50 };
    struct world p;
    struct buf recorded = {0};
    struct cache *c = open_with_tombstones(&p, ROWS, 0, ROWS);
    for (int i = 0; i < ROWS; i += APART)
        put_rows(c, i, i + 1);
    struct cache_view *view = cache_view_open(c, BYTES("\0\0\0\0"), SIZE_MAX, NULL);
    struct cache *viewed = cache_view_load(view);
    assert_in_range(passed_from_each(viewed, ROWS, APART), ROWS / 2, 3 * ROWS);
    cache_free(viewed);
    cache_view_close(view);
    cache_record(c, &recorded); /* as in a rehearsal */
    assert_in_range(passed_from_each(c, ROWS, APART), ROWS / 2, 3 * ROWS);
    buf_clear(&recorded);
    close_world(&p);
}

/* A queue: what comes and goes between two flushes is not written, and walked over once. */
static void a_row_made_and_deleted_between_two_cuts_leaves_nothing(void **state)
{
    (void)state;
    enum { QUEUE = 50, JOBS = 5000 };
    struct world p;
    struct cache *c = open_world(&p, PLACE_MEM);
    char want[16];
    put_rows(c, 0, QUEUE);
    flush(&p);
    for (int i = QUEUE; i < JOBS; i++) {
        put_rows(c, i, i + 1);
        del_rows(c, i - QUEUE, i - QUEUE + 1);
        snprintf(want, sizeof(want), "Ia%04d", i - QUEUE + 1);
        assert_true(passed_to_first(c, FORWARD, want) <= 8);
    }
    struct cache_cut *cut = cache_cut(c);
    struct kv_row row;
    int deleted = 0, put = 0;
    while (cache_cut_next(cut, &row))
        row.deleted ? deleted++ : put++;
    assert_int_equal(deleted, QUEUE);
    assert_int_equal(put, QUEUE);
    cache_cut_abandon(c, cut);
    close_world(&p);
}

/* A walk with a bound pauses where it was, and goes on from there. */
static void a_bounded_walk_pauses_among_deleted_rows(void **state)
{
    (void)state;
    enum { ROWS = 5000, STEPS = 100 };
    struct world p;
    struct cache *c = open_world(&p, PLACE_MEM);
    struct cache_cursor cursor;
    struct bytes key, value;
    struct buf from = {0};
    size_t pauses = 0;
    put_rows(c, 0, ROWS);
    flush(&p);
    del_rows(c, 0, ROWS - 1);
    for (bool is_paused = true; is_paused; pauses++) {
        cache_cursor_open(c, &cursor, BYTES("Ia"), BYTES("Ib"), FORWARD);
        cache_cursor_set_steps(&cursor, STEPS);
        cache_cursor_seek(&cursor, buf_bytes(&from));
        const bool is_there = cache_cursor_next(&cursor, &key, &value);
        is_paused = cursor.is_paused;
        assert_int_equal(is_there, !is_paused);
        assert_true(cursor.steps <= STEPS);
        buf_reset(&from);
        buf_append_bytes(&from, cursor.place);
        cache_cursor_close(&cursor);
    }
    assert_true(bytes_equal(buf_bytes(&from), BYTES("Ia4999")));
    assert_in_range(pauses, ROWS / STEPS, ROWS / STEPS + 2);
    buf_clear(&from);
    close_world(&p);
}

static void a_bounded_walk_does_not_pass_the_same_tombstones_at_each_pause(void **state)
{
    (void)state;
    enum { ROWS = 5000, NEW = 1000, STEPS = 100 };
    struct world p;
    struct cache_stats before, after;
    struct buf from = {0};
    struct cache *c = open_with_tombstones(&p, ROWS, 0, ROWS - 1);
    put_rows(c, 0, NEW);
    cache_stats(c, &before);
    int rows = 0;
    for (bool is_paused = true; is_paused;) {
        struct cache_cursor cursor;
        struct bytes key, value;
        cache_cursor_open(c, &cursor, BYTES("Ia"), BYTES("Ib"), FORWARD);
        cache_cursor_set_steps(&cursor, STEPS);
        cache_cursor_seek(&cursor, buf_bytes(&from));
        while (cache_cursor_next(&cursor, &key, &value))
            rows++;
        is_paused = cursor.is_paused;
        buf_set(&from, cursor.place);
        buf_append_u8(&from, '!'); /* the next key, and not known to be */
        cache_cursor_close(&cursor);
    }
    cache_stats(c, &after);
    assert_int_equal(rows, NEW + 1);
    assert_in_range(after.passed - before.passed, ROWS / 2, 4 * ROWS);
    buf_clear(&from);
    close_world(&p);
}

/* Makes the keys that are not there, and deletes the others. */
static void turn_keys(struct keyspace *k, int from, int to)
{
    char name[16];
    keyspace_entry_begin(k, keyspace_applied(k).index + 1, 1, 1);
    keyspace_request_begin(k, 1);
    for (int i = from; i < to; i++) {
        struct object o;
        snprintf(name, sizeof(name), "%d", i);
        if (object_open(k, 0, bytes_from_string(name), &o))
            object_delete(&o);
        else
            object_set_string(&o, BYTES("value"));
        object_save(&o);
        object_close(&o);
    }
    keyspace_entry_end(k);
}

/* The steps of a SCAN, or RANDOMKEY, among new keys after the old ones were deleted. */
static void walks_of_keys_do_not_pass_the_same_tombstones_in_each(void **state)
{
    (void)state;
    enum { OLD = 9000, NEW = 1100, DRAWS = 200 };
    struct world p;
    struct prng chance;
    struct buf name = {0};
    struct cache_stats before, after;
    struct keyspace *k = keyspace_open(open_world(&p, PLACE_REAL), (uint8_t[SIPHASH_KEY_SIZE]){0});
    MUST(kv_hold_compactions(p.kv, true, error));
    for (int i = 0; i < 2; i++) {
        turn_keys(k, 0, OLD);
        flush(&p);
    }
    turn_keys(k, OLD, OLD + NEW);
    prng_seed(&chance, 1);
    cache_stats(p.cache, &before);
    keyspace_entry_begin(k, keyspace_applied(k).index + 1, 1, 1);
    for (int i = 0; i < DRAWS; i++)
        assert_int_equal(keyspace_random_key(k, 0, (struct key_draw){.chance = &chance}, &name),
                         STATUS_OK);
    keyspace_entry_end(k);
    cache_stats(p.cache, &after);
    assert_in_range(after.passed - before.passed, OLD / 2, 2 * OLD);
    buf_clear(&name);
    keyspace_close(k);
    close_world(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deleted_rows_are_passed_once),
        cmocka_unit_test(tombstones_count_though_few_deleted_rows_follow_them),
        cmocka_unit_test(gaps_join_again_when_the_rows_between_them_are_gone),
        cmocka_unit_test(rows_before_tombstones_are_taken_without_passing_those_each_time),
        cmocka_unit_test(a_row_that_cuts_a_gap_is_found_without_the_store),
        cmocka_unit_test(one_read_of_many_walks_does_not_pass_the_same_tombstones_in_each),
        cmocka_unit_test(a_row_made_and_deleted_between_two_cuts_leaves_nothing),
        cmocka_unit_test(a_bounded_walk_pauses_among_deleted_rows),
        cmocka_unit_test(a_bounded_walk_does_not_pass_the_same_tombstones_at_each_pause),
        cmocka_unit_test(walks_of_keys_do_not_pass_the_same_tombstones_in_each),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
