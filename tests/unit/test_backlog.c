/* test_backlog.c -- a node that is far behind the majority tells its clients at once. */

#include "test.h"

#include <string.h>

#include "shard_world.h"

#include "node/shard.h"

#define SECOND UINT64_C(1000000)

static struct shard_status status_of(const struct sw_world *w)
{
    struct shard_status status;
    shard_status(w->shard, &status);
    return status;
}

static void begin(struct sw_world *w)
{
    sw_init(w, 64 << 20, TO_SHARD_MAX);
    sw_elect(w, SW_OTHER);
    sw_settle(w);
}

/* So many more entries are committed, and applied by a majority. */
static void others_go_on(struct sw_world *w, uint32_t entries)
{
    for (uint32_t i = 0; i < entries; i++)
        sw_raise_level(w, status_of(w).level);
    sw_commit(w, w->log_count);
    w->majority = w->commit;
    w->status_due = true;
    sw_mail(w, 0);
    sw_turn(w);
}

static void apply_after(struct sw_world *w, uint64_t us, uint32_t entries)
{
    w->now_us += us;
    sw_mail(w, entries);
    sw_turn(w);
    sw_receive(w, 100);
}

static void fall_behind(struct sw_world *w)
{
    begin(w);
    others_go_on(w, 10);
    apply_after(w, 4900000, 5);
    assert_false(status_of(w).is_behind);
    apply_after(w, 200000, 0);
    assert_true(status_of(w).is_behind);
}

static void requests_are_refused_at_once_until_a_lap_is_short(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request read = {0};
    fall_behind(&w);
    assert_true(w.is_behind);
    assert_int_equal(status_of(&w).room, ROOM_BEHIND);
    sw_read(&w, &read, "GET k");
    sw_turn(&w);
    assert_string_equal(sw_reply(&read), "-" SHARD_BEHIND_TEXT "\r\n");
    for (int lap = 0; lap < 3; lap++) {
        others_go_on(&w, 5);
        apply_after(&w, 6 * SECOND, 5);
        assert_true(status_of(&w).is_behind);
    }
    others_go_on(&w, 5);
    apply_after(&w, SECOND, 5);
    assert_true(status_of(&w).applied_index < w.commit);
    assert_false(status_of(&w).is_behind);
    assert_false(w.is_behind);
    assert_int_equal(status_of(&w).room, ROOM_NOW);
    sw_request_clear(&read);
    sw_clear(&w);
}

static void a_node_that_has_all_serves_however_long_that_took(void **state)
{
    (void)state;
    struct sw_world w;
    fall_behind(&w);
    apply_after(&w, 60 * SECOND, 5);
    assert_false(status_of(&w).is_behind);
    sw_clear(&w);
}

static void a_node_that_is_cut_off_does_not_know_that_it_is_behind(void **state)
{
    (void)state;
    struct sw_world w;
    fall_behind(&w);
    sw_depose(&w, w.commit);
    w.majority = 0;
    apply_after(&w, 0, 0);
    assert_false(status_of(&w).is_behind);
    sw_clear(&w);
}

static void a_data_loop_that_stood_still_begins_its_lap_afterwards(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    w.now_us += 60 * SECOND;
    others_go_on(&w, 10);
    apply_after(&w, SECOND, 5);
    assert_false(status_of(&w).is_behind);
    sw_clear(&w);
}

/* A write of ours, then entries of others. It is applied after so long. */
static void write_before_others(struct sw_world *w, struct sw_request *write, uint64_t us)
{
    begin(w);
    sw_write(w, write, "SET k v");
    sw_turn(w);
    sw_receive(w, 100);
    sw_append(w, 1);
    others_go_on(w, 10);
    apply_after(w, us, 0);
    apply_after(w, 0, 1);
}

static void writes_go_on_while_they_are_answered(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request write = {0};
    write_before_others(&w, &write, 4 * SECOND);
    assert_string_equal(sw_reply(&write), "+OK\r\n");
    apply_after(&w, 4 * SECOND, 0);
    assert_true(status_of(&w).is_behind);
    assert_int_equal(status_of(&w).room, ROOM_NOW);
    apply_after(&w, SECOND, 0);
    assert_int_equal(status_of(&w).room, ROOM_BEHIND);
    sw_request_clear(&write);
    sw_clear(&w);
}

static void a_write_that_was_given_up_lets_no_others_in(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request write = {0};
    write_before_others(&w, &write, 6 * SECOND);
    assert_non_null(strstr(sw_reply(&write), "-UNCERTAIN this node is behind"));
    assert_int_equal(status_of(&w).room, ROOM_BEHIND);
    sw_request_clear(&write);
    sw_clear(&w);
}

static void no_mail_waits_behind_entries(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    others_go_on(&w, UNAPPLIED_MAX - 1);
    sw_mail(&w, UNAPPLIED_MAX);
    sw_depose(&w, w.commit);
    sw_mail(&w, 0);
    w.look_us = 10000; /* an entry a turn */
    for (int i = 0; i < 3; i++)
        sw_turn(&w);
    assert_true(status_of(&w).applied_index < 10);
    assert_int_equal(status_of(&w).leader, 0);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_are_refused_at_once_until_a_lap_is_short),
        cmocka_unit_test(a_node_that_has_all_serves_however_long_that_took),
        cmocka_unit_test(a_node_that_is_cut_off_does_not_know_that_it_is_behind),
        cmocka_unit_test(a_data_loop_that_stood_still_begins_its_lap_afterwards),
        cmocka_unit_test(writes_go_on_while_they_are_answered),
        cmocka_unit_test(a_write_that_was_given_up_lets_no_others_in),
        cmocka_unit_test(no_mail_waits_behind_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
