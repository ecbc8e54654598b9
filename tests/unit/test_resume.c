/* test_resume.c -- requests behind a full entry run once, and in their order. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "shard_world.h"

#include "base/panic.h"

#define FILLING "BITOP NOT ones zeros" /* more than half of apply-bytes-max */
#define FILLED ":400001\r\n"

static int begin(void **state)
{
    struct sw_world *w = *state = xcalloc(1, sizeof(*w));
    const struct bytes args[] = {BYTES("apply-bytes-max"), BYTES("1500000")};
    sw_init(w, 16 << 20, 64);
    sw_lead(w);
    sw_raise_level(w, FEATURE_LEVEL_FULL_ENTRY);
    shard_write_own(w->shard, &(struct request){.kind = REQ_SETTING, .args = args, .arg_count = 2});
    sw_write(w, NULL, "SETRANGE zeros 400000 x");
    sw_settle(w);
    return 0;
}

static struct shard_status status_of(const struct sw_world *w)
{
    struct shard_status status;
    shard_status(w->shard, &status);
    return status;
}

static int end(void **state)
{
    struct sw_world *w = *state;
    const struct shard_status status = status_of(w);
    assert_int_equal(status.digest, sw_replay_digest(w));
    assert_int_equal(status.requests_in_flight, 0);
    assert_int_equal(status.bytes_in_flight, 0);
    sw_clear(w);
    free(w);
    return 0;
}

static void expect(struct sw_request *r, const char *beginning)
{
    if (!bytes_has_prefix(bytes_from_string(sw_reply(r)), bytes_from_string(beginning)))
        fail_msg("\"%s\" instead of \"%s\"", sw_reply(r), beginning);
    sw_request_clear(r);
}

static void write_and_expect(struct sw_world *w, const char *text, const char *reply)
{
    struct sw_request r = {0};
    sw_write(w, &r, text);
    sw_settle(w);
    expect(&r, reply);
}

/* Until the node has seen the stop; what it proposes then is not in the log yet. */
static void stop_node(struct sw_world *w, struct sw_request *left_out)
{
    sw_write(w, NULL, FILLING);
    sw_write(w, left_out, "INCR n");
    sw_round(w);
    sw_turn(w);
    assert_int_equal(status_of(w).resumptions, 1);
}

static void no_request_fails_for_those_before_it(void **state)
{
    enum { COUNT = 100 };
    struct sw_world *w = *state;
    struct sw_request copies[COUNT] = {0}, counts[COUNT] = {0};
    for (int i = 0; i < COUNT; i++) {
        sw_write(w, &copies[i], FILLING);
        sw_write(w, &counts[i], "INCR n");
    }
    sw_settle(w);
    for (int i = 0; i < COUNT; i++) {
        char number[16];
        snprintf(number, sizeof(number), ":%d\r\n", i + 1);
        expect(&copies[i], FILLED);
        expect(&counts[i], number);
    }
    assert_in_range(status_of(w).batched_requests, 2 * COUNT, 10 * COUNT);
}

static void what_came_before_the_stop_is_not_proposed_again(void **state)
{
    struct sw_world *w = *state;
    for (int i = 0; i < 3; i++)
        sw_write(w, NULL, "INCR n");
    stop_node(w, NULL);
    write_and_expect(w, "INCR n", ":5\r\n");
}

static void slow_scripts_fill_an_entry_unless_they_only_ride(void **state)
{
    static const char slow[] = "EVAL for\ti=1,6e6\tdo\tend 0";
    struct sw_world *w = *state;
    struct sw_request first = {0}, second = {0};
    for (int writes = 0; writes < 2; writes++) {
        (writes ? sw_write : sw_ride)(w, &first, slow);
        (writes ? sw_write : sw_ride)(w, &second, slow);
        write_and_expect(w, "SET k v", "+OK");
        expect(&first, "$-1");
        expect(&second, "$-1");
        assert_int_equal(status_of(w).resumptions, writes);
    }
}

static void a_batch_in_flight_does_not_overtake(void **state)
{
    struct sw_world *w = *state;
    struct sw_request first = {0}, second = {0};
    const uint64_t before = status_of(w).batches;
    sw_write(w, NULL, FILLING);
    sw_write(w, &first, "INCR n");
    sw_turn(w);
    sw_write(w, &second, "INCR n");
    sw_turn(w);
    assert_int_equal(status_of(w).batches, before + 2);
    sw_settle(w);
    expect(&first, ":1\r\n");
    expect(&second, ":2\r\n");
    write_and_expect(w, "INCR n", ":3\r\n");
}

static void a_lost_resume_is_made_anew(void **state)
{
    struct sw_world *w = *state;
    struct sw_request lost = {0};
    stop_node(w, &lost);
    sw_depose(w, w->commit);
    w->now_us += 10000000; /* twice quorum-wait-ms */
    sw_turn(w);
    expect(&lost, "-UNCERTAIN");
    sw_lead(w);
    write_and_expect(w, "INCR n", ":1\r\n");
    assert_int_equal(status_of(w).resumptions, 2);
}

static void a_new_life_is_not_stopped(void **state)
{
    struct sw_world *w = *state;
    stop_node(w, NULL);
    sw_depose(w, w->commit);
    sw_crash(w, KV_MEM_KILL);
    sw_lead(w);
    write_and_expect(w, "INCR n", ":1\r\n");
    assert_int_equal(status_of(w).resumptions, 0);
}

static void batches_grow_again(void **state)
{
    struct sw_world *w = *state;
    stop_node(w, NULL);
    for (int round = 0; round < 2; round++) {
        const uint64_t before = status_of(w).batches;
        for (int i = 0; i < 2000; i++)
            sw_write(w, NULL, "INCR n");
        sw_settle(w);
        assert_int_equal(status_of(w).batches - before, round == 0 ? 6 : 1);
    }
    write_and_expect(w, "INCR n", ":4002\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_request_fails_for_those_before_it, begin, end),
        cmocka_unit_test_setup_teardown(slow_scripts_fill_an_entry_unless_they_only_ride, begin,
                                        end),
        cmocka_unit_test_setup_teardown(what_came_before_the_stop_is_not_proposed_again, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_batch_in_flight_does_not_overtake, begin, end),
        cmocka_unit_test_setup_teardown(a_lost_resume_is_made_anew, begin, end),
        cmocka_unit_test_setup_teardown(a_new_life_is_not_stopped, begin, end),
        cmocka_unit_test_setup_teardown(batches_grow_again, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
