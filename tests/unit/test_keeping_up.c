/* test_keeping_up.c -- expiry, the purge and slower nodes beside writers that leave no pause. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "base/mailbox.h"
#include "keyspace/graveyard.h"
#include "node/shard_internal.h"

#define ROUNDS 20
#define CACHE_BYTES ((size_t)64 << 20)

static void write_each(struct sw_world *w, const char *before, int first, int count,
                       const char *behind)
{
    char text[64];
    for (int i = first; i < first + count; i++) {
        snprintf(text, sizeof(text), "%s%d%s", before, i, behind);
        sw_write(w, NULL, text);
    }
}

static void pass_round(struct sw_world *w)
{
    w->now_us += 100000;
    w->wall_ms += 100;
    sw_round(w);
    sw_work(w);
}

static uint64_t key_count(struct sw_world *w)
{
    return keyspace_size(shard_keyspace(w->shard), 0);
}

static void begin(struct sw_world *w)
{
    sw_init(w, CACHE_BYTES, 64);
    sw_lead(w);
    sw_raise_level(w, FEATURE_LEVEL_MAX);
    sw_settle(w);
}

/* Each round writes so many new keys, which are due at once. */
static void assert_expiry_keeps_up(const char *before, int writes, const char *behind)
{
    struct sw_world w;
    begin(&w);
    for (int round = 0; round < ROUNDS; round++) {
        write_each(&w, before, round * writes, writes, behind);
        pass_round(&w);
        assert_in_range(key_count(&w), 0, 5 * writes);
    }
    sw_clear(&w);
}

static void keys_expire_as_fast_as_they_are_written(void **state)
{
    (void)state;
    assert_expiry_keeps_up("SET key:", 2000, " v PX 1");
}

static void fields_expire_as_fast_as_they_are_written(void **state)
{
    (void)state;
    assert_expiry_keeps_up("HSETEX key:", 400, " PX 1 FIELDS 5 a 1 b 2 c 3 d 4 e 5");
}

/* Neither deadlines that were set long before, nor files that are quick, make an entry long. */
static void without_writers_few_keys_of_files_expire_at_once(void **state)
{
    (void)state;
    enum { KEYS = 1000 };
    struct sw_world w;
    begin(&w);
    write_each(&w, "SET key:", 0, KEYS, " v PX 60000");
    forget_rows(&w);
    measure_reads(&w, 0);
    write_each(&w, "SET later:", 0, KEYS, " v PX 600000");
    sw_settle(&w);
    w.wall_ms += 60000;
    w.now_us += 60000000;
    for (int round = 0; round < ROUNDS; round++) {
        const uint64_t before = key_count(&w);
        pass_round(&w);
        assert_in_range(before - key_count(&w), 0, KEYS / 4); /* 128, and some in memory */
    }
    assert_int_equal(key_count(&w), KEYS);
    sw_clear(&w);
}

enum { LARGE_FIELD_BYTES = 256 << 10 };

/* They are due in a minute. */
static void set_large_fields(struct sw_world *w, int count)
{
    static const uint8_t zeros[LARGE_FIELD_BYTES];
    struct bytes args[32];
    const struct request r = sw_words("HSETEX hash PX 60000 FIELDS 1 field value", 0, args);
    for (int field = 0; field < count; field++) {
        args[6] = bytes_of(&field, sizeof(field));
        args[7] = bytes_of(zeros, sizeof(zeros));
        assert_true(shard_write(w->shard, &r, NULL));
        sw_settle(w);
    }
}

static uint64_t fields_gone(struct sw_world *w)
{
    return expire_fields_gone(shard_keyspace(w->shard));
}

static void few_large_fields_of_files_expire_at_once(void **state)
{
    (void)state;
    enum { FIELDS = 100 };
    struct sw_world w;
    begin(&w);
    set_large_fields(&w, FIELDS);
    forget_rows(&w);
    measure_reads(&w, 0);
    w.wall_ms += 60000;
    w.now_us += 60000000;
    for (int round = 0; round < 2 * ROUNDS; round++) {
        const uint64_t before = fields_gone(&w);
        pass_round(&w);
        assert_in_range(fields_gone(&w) - before, 0, (8 << 20) / LARGE_FIELD_BYTES);
    }
    assert_int_equal(fields_gone(&w), FIELDS);
    sw_clear(&w);
}

/* Else the timer would fall behind who writes them. */
static void deadlines_of_large_fields_count_as_their_expiry_does(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    set_large_fields(&w, 10);
    const uint64_t of_key = 1, of_field = 1 + LARGE_FIELD_BYTES / EXPIRE_FIELD_BYTES;
    assert_int_equal(expire_deadlines_set(shard_keyspace(w.shard)), of_key + 10 * of_field);
    sw_clear(&w);
}

static uint64_t passed(struct sw_world *w)
{
    struct cache_stats stats;
    cache_stats(keyspace_cache(shard_keyspace(w->shard)), &stats);
    return stats.passed;
}

enum { MOVED = 30000 };

/* In a minute nothing is left to do for so many keys; the key "last" is due just after them. */
static void begin_with_moved_deadlines(struct sw_world *w)
{
    begin(w);
    for (int first = 0; first < MOVED; first += 1000) {
        write_each(w, "SET key:", first, 1000, " v PX 60000");
        sw_settle(w);
    }
    forget_rows(w);
    w->holds_fetches = false;
    for (int first = 0; first < MOVED; first += 1000) {
        write_each(w, "PERSIST key:", first, 1000, "");
        sw_settle(w);
    }
    sw_write(w, NULL, "SET last v PX 60000");
    sw_settle(w);
}

/* 100 turns, each when the node asks for it or has mail; how many rows they pass in all. */
static uint64_t pass_in_slices(struct sw_world *w)
{
    const uint64_t first = passed(w);
    w->wall_ms += 120000;
    w->now_us += 120000000;
    for (int turn = 0; turn < 100; turn++) {
        const uint64_t before = passed(w);
        w->now_us += 1000;
        const bool has_mail = w->mailed < w->log_count || mailbox_count(w->to_shard) > 0;
        if (turn == 0 || w->next_due_us <= w->now_us || has_mail)
            sw_round(w);
        assert_in_range(passed(w) - before, 0, MOVED / 2);
    }
    return passed(w) - first;
}

static void a_leader_passes_deadlines_that_have_gone_in_slices(void **state)
{
    (void)state;
    for (int has_first = 0; has_first < 2; has_first++) {
        struct sw_world w;
        begin_with_moved_deadlines(&w);
        if (has_first)
            sw_write(&w, NULL, "SET first v PX 10000");
        sw_settle(&w);
        assert_in_range(pass_in_slices(&w), MOVED, 2 * MOVED);
        assert_int_equal(key_count(&w), MOVED);
        sw_clear(&w);
    }
}

static void a_follower_passes_them_before_an_entry_comes(void **state)
{
    (void)state;
    struct sw_world w;
    begin_with_moved_deadlines(&w);
    sw_depose(&w, w.log_count);
    sw_elect(&w, w.options.self + 1);
    sw_settle(&w);
    assert_in_range(pass_in_slices(&w), MOVED, 2 * MOVED);
    sw_clear(&w);
}

static void rows_are_purged_as_fast_as_they_are_buried(void **state)
{
    (void)state;
    enum { WRITES = 10 };
    struct sw_world w;
    begin(&w);
    write_each(&w, "HSET h f", 0, 600, " v");
    for (int round = 0; round < ROUNDS; round++) {
        write_each(&w, "COPY h copy:", 0, WRITES, " REPLACE");
        pass_round(&w);
        assert_in_range(graveyard_count(shard_keyspace(w.shard)), 0, WRITES);
    }
    assert_int_equal(graveyard_purged(shard_keyspace(w.shard)), (ROUNDS - 2) * WRITES);
    sw_clear(&w);
}

/* Large graves go as ranges, of which few may stand until memory was looked through. */
static void large_objects_are_purged_as_fast_as_they_are_buried(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    write_each(&w, "HSET h f", 0, 17000, " v");
    write_each(&w, "SET key:", 0, 50000, " v");
    sw_settle(&w);
    for (uint8_t i = 0; i < CACHE_RANGES_MAX; i++) {
        const uint8_t from[] = {'I', 0xff, i}, to[] = {'I', 0xff, i + 1};
        cache_del_range(w.shard->cache, bytes_of(from, sizeof(from)), bytes_of(to, sizeof(to)));
    }
    shard_want_flush(w.shard);
    for (int round = 0; round < ROUNDS; round++) {
        sw_write(&w, NULL, "COPY h copy REPLACE");
        pass_round(&w);
    }
    assert_in_range(graveyard_purged(shard_keyspace(w.shard)), ROUNDS / 4, ROUNDS);
    sw_clear(&w);
}

static void the_purge_goes_on_by_itself_when_there_is_room_for_ranges(void **state)
{
    (void)state;
    enum { OBJECTS = 3 * CACHE_RANGES_MAX };
    struct sw_world w;
    begin(&w);
    write_each(&w, "SET key:", 0, 50000, " v"); /* to be looked through */
    write_each(&w, "SETBIT sparse:", 0, OBJECTS, " 4000000000 1");
    sw_settle(&w);
    write_each(&w, "DEL sparse:", 0, OBJECTS, "");
    sw_settle(&w);
    const uint64_t end_us = w.now_us + 10000000;
    while (w.now_us < end_us) {
        sw_round(&w);
        sw_work(&w);
        sw_round(&w);
        w.now_us = MAX(w.now_us + 1000, MIN(w.next_due_us, end_us));
    }
    assert_int_equal(graveyard_purged(shard_keyspace(w.shard)), OBJECTS);
    sw_clear(&w);
}

/* Each entry fills the cache. */
static void a_node_with_a_backlog_purges_too(void **state)
{
    (void)state;
    enum { WRITES = 60 };
    struct sw_world w;
    begin(&w);
    write_each(&w, "HSET h f", 0, 600, " v");
    for (int i = 0; i < WRITES; i++) {
        sw_write(&w, NULL, "COPY h copy REPLACE");
        sw_settle(&w);
    }
    w.options.cache_bytes = 32 << 10;
    sw_crash(&w, KV_MEM_POWER_LOSS);
    for (int round = 0; round < 10 * WRITES; round++) {
        pass_round(&w);
        assert_in_range(graveyard_count(shard_keyspace(w.shard)), 0, WRITES / 6);
    }
    assert_int_equal(graveyard_purged(shard_keyspace(w.shard)), WRITES - 1);
    sw_clear(&w);
}

static void limit_batches(struct sw_world *w, uint64_t more)
{
    w->batch_max = w->shard->next_number - 1 + more;
    w->status_due = true;
    turns(w);
}

/* The time of its apply is that of some looks at the clock. */
static void write_and_limit(struct sw_world *w, uint64_t look_us)
{
    begin(w);
    w->look_us = look_us;
    write_now(w, "SET key:0 v");
    w->look_us = 0;
    w->shard->settled_us = w->now_us;
    limit_batches(w, 0);
}

static void writes_wait_for_a_late_majority_in_one_batch(void **state)
{
    (void)state;
    struct sw_world w;
    write_and_limit(&w, 50000);
    const uint64_t entries = w.log_count;
    for (int i = 1; i <= 3; i++) {
        write_each(&w, "SET key:", i, 1, " v");
        turns(&w);
    }
    assert_int_equal(key_count(&w), 1);
    limit_batches(&w, 1);
    assert_int_equal(key_count(&w), 4);
    assert_int_equal(w.log_count, entries + 1);
    sw_clear(&w);
}

/* Tenths of a second. */
static int wait_of_a_write(uint64_t look_us)
{
    struct sw_world w;
    int tenths = 0;
    write_and_limit(&w, look_us);
    sw_write(&w, NULL, "SET key:1 v");
    for (turns(&w); key_count(&w) == 1 && tenths < 100; tenths++)
        pass_round(&w);
    sw_clear(&w);
    return tenths;
}

static void a_majority_that_stands_still_holds_writes_by_their_work(void **state)
{
    (void)state;
    assert_int_equal(wait_of_a_write(10), 0);
    assert_in_range(wait_of_a_write(50000), 9, 12); /* not until their time is over */
}

static void surveys_take_as_many_graves_as_come(void **state)
{
    (void)state;
    enum { WRITES = 200 };
    struct sw_world w;
    begin(&w);
    write_each(&w, "SETRANGE key:", 0, ROUNDS * WRITES, " 1048576 x"); /* one row each */
    forget_rows(&w);
    w.holds_fetches = false;
    for (int round = 0; round < ROUNDS; round++) {
        write_each(&w, "SETRANGE new:", round * WRITES, WRITES, " 1048576 x");
        write_each(&w, "DEL key:", round * WRITES, WRITES, "");
        pass_round(&w);
        assert_in_range(graveyard_count(shard_keyspace(w.shard)), 0, 3 * WRITES);
    }
    assert_in_range(graveyard_purged(shard_keyspace(w.shard)), (ROUNDS - 4) * WRITES, UINT32_MAX);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_expire_as_fast_as_they_are_written),
        cmocka_unit_test(fields_expire_as_fast_as_they_are_written),
        cmocka_unit_test(without_writers_few_keys_of_files_expire_at_once),
        cmocka_unit_test(few_large_fields_of_files_expire_at_once),
        cmocka_unit_test(deadlines_of_large_fields_count_as_their_expiry_does),
        cmocka_unit_test(a_leader_passes_deadlines_that_have_gone_in_slices),
        cmocka_unit_test(a_follower_passes_them_before_an_entry_comes),
        cmocka_unit_test(rows_are_purged_as_fast_as_they_are_buried),
        cmocka_unit_test(large_objects_are_purged_as_fast_as_they_are_buried),
        cmocka_unit_test(the_purge_goes_on_by_itself_when_there_is_room_for_ranges),
        cmocka_unit_test(a_node_with_a_backlog_purges_too),
        cmocka_unit_test(writes_wait_for_a_late_majority_in_one_batch),
        cmocka_unit_test(a_majority_that_stands_still_holds_writes_by_their_work),
        cmocka_unit_test(surveys_take_as_many_graves_as_come),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
