/* test_timeouts.c -- quorum-wait-ms is the wait for a majority, not for the node's own work. */

#include "test.h"

#include <string.h>

#include "cold_world.h"

#define SECOND UINT64_C(1000000)

static struct sw_world w;
static struct sw_request requests[400], slow;

static int begin(void **state)
{
    (void)state;
    lead_with_readers(&w, 8 << 20, FEATURE_LEVEL_MAX);
    write_now(&w, "SET k v PX 3600000");
    w.holds_fetches = false;
    return 0;
}

static int end(void **state)
{
    (void)state;
    sw_clear(&w);
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        sw_request_clear(&requests[i]);
        requests[i] = (struct sw_request){0};
    }
    sw_request_clear(&slow);
    slow = (struct sw_request){0};
    return 0;
}

static void take_time(struct sw_world *world, struct sw_request *r)
{
    world->now_us += r == &slow ? 20 * SECOND : SECOND / 40;
}

static void confirmed_reads_wait_for_their_turn(void **state)
{
    (void)state;
    w.on_done = take_time;
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++)
        sw_read(&w, &requests[i], "GET k");
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        turns(&w);
        assert_string_equal(sw_reply(&requests[i]), "$1\r\nv\r\n");
    }
}

/* Two long pipelines, then a lone read in their batch, and one in a later batch. */
static void connections_take_turns_and_each_keeps_its_order(void **state)
{
    (void)state;
    enum { PIPELINE = 199, LONE = 2 * PIPELINE };
    static const char owners[4];
    w.on_done = take_time;
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        requests[i].slot.owner = &owners[i / PIPELINE + (i > LONE)];
        sw_read(&w, &requests[i], "GET k");
        while (i >= LONE && !requests[i].done) {
            w.now_us += 1000;
            sw_round(&w);
        }
    }
    assert_true(requests[0].done && requests[PIPELINE].done);
    assert_false(requests[PIPELINE / 2].done || requests[PIPELINE + PIPELINE / 2].done);
    while (!requests[PIPELINE - 1].done || !requests[LONE - 1].done) {
        sw_round(&w);
        for (size_t i = 1; i < LONE; i++)
            assert_true(i == PIPELINE || requests[i - 1].done || !requests[i].done);
    }
}

static void apply_keeps_up_beside_slow_reads(void **state)
{
    (void)state;
    w.on_done = take_time;
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++)
        sw_read(&w, &requests[i], "GET k");
    while (!requests[ARRAY_COUNT(requests) - 1].done) {
        const uint64_t mailed = w.commit;
        for (int entries = 0; entries < 20; entries++)
            sw_raise_level(&w, FEATURE_LEVEL_MAX);
        sw_round(&w);
        assert_int_equal(w.applied, mailed);
    }
}

/* A write, a read and the end of a BLPOP wait for a majority meanwhile. */
static void run_a_slow_command(void)
{
    sw_write(&w, &requests[2], "BLPOP list 1");
    turns(&w);
    w.on_done = take_time;
    sw_read(&w, &slow, "GET k");
    sw_round(&w);
    w.now_us += SECOND;
    sw_write(&w, &requests[0], "INCR n");
    sw_read(&w, &requests[1], "GET k");
    sw_turn(&w);
    assert_true(slow.done);
}

static void a_slow_command_costs_others_time_and_no_error(void **state)
{
    (void)state;
    run_a_slow_command();
    sw_settle(&w);
    assert_string_equal(sw_reply(&requests[0]), ":1\r\n");
    assert_string_equal(sw_reply(&requests[1]), "$1\r\nv\r\n");
    assert_string_equal(sw_reply(&requests[2]), "*-1\r\n");
}

static void a_lost_majority_is_still_told_behind_it(void **state)
{
    (void)state;
    run_a_slow_command();
    for (int i = 0; i < 5; i++) {
        assert_false(requests[0].done || requests[1].done || requests[2].done);
        w.now_us += SECOND;
        sw_turn(&w);
    }
    assert_non_null(strstr(sw_reply(&requests[0]), "-UNCERTAIN"));
    assert_non_null(strstr(sw_reply(&requests[1]), "-CLUSTERDOWN"));
    assert_non_null(strstr(sw_reply(&requests[2]), "-UNCERTAIN"));
}

/* Heartbeats are answered, and no disk takes the entry. */
static void slow_reads_do_not_keep_a_write_waiting_for_ever(void **state)
{
    (void)state;
    w.on_done = take_time;
    sw_write(&w, &requests[0], "INCR n");
    for (int i = 0; i < 12; i++) {
        sw_request_clear(&slow);
        slow = (struct sw_request){0};
        for (sw_read(&w, &slow, "GET k"); !slow.done; w.now_us += 1000) {
            sw_turn(&w);
            sw_receive(&w, 100);
            if (w.read_count > 0)
                sw_answer(&w, SW_OK);
        }
    }
    assert_non_null(strstr(sw_reply(&requests[0]), "-UNCERTAIN"));
}

static void the_end_of_a_blpop_may_stand_in_a_queue_that_moves(void **state)
{
    (void)state;
    sw_write(&w, &slow, "BLPOP list 1");
    turns(&w);
    for (int i = 0; i < 3; i++) { /* a batch each */
        sw_write(&w, &requests[i], "INCR n");
        w.now_us += 10000;
        sw_turn(&w);
    }
    for (int i = 0; i < 3; i++) {
        w.now_us += 3 * SECOND;
        sw_receive(&w, 100);
        sw_append(&w, 100);
        sw_commit(&w, w.commit + 1);
        sw_mail(&w, 100);
        sw_turn(&w);
        assert_true(requests[i].done);
        assert_false(slow.done);
    }
    sw_settle(&w);
    assert_string_equal(sw_reply(&slow), "*-1\r\n");
}

static void a_read_may_wait_for_the_disk_and_then_for_an_expiry(void **state)
{
    (void)state;
    const struct bytes off[] = {BYTES("active-expire"), BYTES("no")};
    shard_write_own(w.shard, &(struct request){.kind = REQ_SETTING, .args = off, .arg_count = 2});
    forget_rows(&w);
    w.wall_ms += 4000000;
    sw_read(&w, &slow, "GET k");
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    w.now_us += 20 * SECOND;
    fetched_rows(&w);
    assert_string_equal(sw_reply(&slow), "$-1\r\n");
}

static void slow_writes_are_flushed_before_their_replay_would_take_long(void **state)
{
    (void)state;
    size_t flushes = 0;
    w.on_done = take_time;
    for (size_t i = 0; i < 300; i++) { /* 7.5 s */
        const uint64_t durable = w.durable;
        sw_write(&w, &requests[i], "INCR n");
        while (!requests[i].done) {
            w.now_us += 1000;
            sw_round(&w);
        }
        sw_work(&w);
        flushes += w.durable != durable;
    }
    assert_int_equal(flushes, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(confirmed_reads_wait_for_their_turn),
        TEST(connections_take_turns_and_each_keeps_its_order),
        TEST(slow_writes_are_flushed_before_their_replay_would_take_long),
        TEST(apply_keeps_up_beside_slow_reads),
        TEST(a_slow_command_costs_others_time_and_no_error),
        TEST(a_lost_majority_is_still_told_behind_it),
        TEST(slow_reads_do_not_keep_a_write_waiting_for_ever),
        TEST(the_end_of_a_blpop_may_stand_in_a_queue_that_moves),
        TEST(a_read_may_wait_for_the_disk_and_then_for_an_expiry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
