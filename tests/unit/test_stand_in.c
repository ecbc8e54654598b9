/* test_stand_in.c -- turns go on while the main thread is away, and never two at a time. */

#include "test.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "runtime/loop.h"
#include "runtime/stand_in.h"

#define TURN_US 1000
#define PATIENCE_US 10000
#define AWAY_US 200000
#define LONG_US 5000000 /* for what must happen, on a busy machine, too */

struct half {
    struct loop *loop;
    struct stand_in *stand_in;
    atomic_int turns;
    int taken; /* changed by who has taken it alone */
};

static void turn(void *context)
{
    struct half *h = context;
    assert_int_equal(h->taken++, 0);
    atomic_fetch_add(&h->turns, 1);
    loop_wait(h->loop, clock_boot_us() + TURN_US);
    h->taken--;
}

static void begin(struct half *h)
{
    struct error e;
    *h = (struct half){0};
    assert_int_equal(loop_new(&h->loop, &e), STATUS_OK);
    h->stand_in = stand_in_start(&(struct stand_in_options){
        .name = "stand-in", .loop = h->loop, .turn = turn, .context = h,
        .patience_us = PATIENCE_US});
    loop_nap(50 * TURN_US);
    assert_int_equal(atomic_load(&h->turns), 0);
    stand_in_give(h->stand_in, clock_boot_us());
}

static void end(struct half *h)
{
    stand_in_stop(h->stand_in);
    loop_free(h->loop);
}

static void wait_for_turns(struct half *h, int count)
{
    const uint64_t deadline_us = clock_boot_us() + LONG_US;
    while (atomic_load(&h->turns) < count && clock_boot_us() < deadline_us)
        loop_nap(TURN_US);
    assert_true(atomic_load(&h->turns) >= count);
}

static void who_is_missed_is_stood_in_for_until_back(void **state)
{
    (void)state;
    struct half h;
    begin(&h);
    for (int round = 0; round < 20; round++) {
        wait_for_turns(&h, atomic_load(&h.turns) + 3);
        stand_in_take(h.stand_in);
        assert_int_equal(h.taken++, 0);
        const int turns = atomic_load(&h.turns);
        loop_nap(5 * TURN_US);
        assert_int_equal(atomic_load(&h.turns), turns);
        h.taken--;
        stand_in_give(h.stand_in, clock_boot_us());
    }
    end(&h);
}

static void who_is_not_due_is_not_missed(void **state)
{
    (void)state;
    struct half h;
    begin(&h);
    stand_in_take(h.stand_in);
    const int turns = atomic_load(&h.turns); /* the start may have taken long */
    stand_in_give(h.stand_in, clock_boot_us() + 100 * LONG_US);
    loop_nap(AWAY_US);
    assert_int_equal(atomic_load(&h.turns), turns);
    end(&h);
}

static void it_ends_while_it_stands_in(void **state)
{
    (void)state;
    struct half h;
    begin(&h);
    wait_for_turns(&h, 1);
    end(&h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_is_missed_is_stood_in_for_until_back),
        cmocka_unit_test(who_is_not_due_is_not_missed),
        cmocka_unit_test(it_ends_while_it_stands_in),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
