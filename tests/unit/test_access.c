/* test_access.c -- when, or how often, keys were used, as far as a node remembers. */

#include "test.h"

#include <stdlib.h>

#include "base/panic.h"
#include "keyspace/access.h"

#define KEYS 200000 /* more than it remembers */

static void what_is_remembered_is_exact_and_the_rest_never_too_old(void **state)
{
    (void)state;
    struct access *a = access_new();
    uint64_t *used_s = xcalloc(KEYS, sizeof(*used_s));
    struct prng p;
    prng_seed(&p, 7);
    access_reset(a, 1000);
    uint64_t now_s = 1000;
    for (uint64_t i = 0; i < KEYS; i++)
        used_s[i] = now_s;
    for (int i = 0; i < 1000000; i++) {
        const uint64_t key = prng_below(&p, i % 2 == 0 ? KEYS : KEYS / 100);
        now_s += i % 10 == 0;
        access_note(a, key, now_s);
        used_s[key] = now_s;
        assert_int_equal(access_idle_s(a, key, now_s + 5), 5);
    }
    for (uint64_t i = 0; i < KEYS; i++) {
        const uint64_t idle_s = access_idle_s(a, i, now_s);
        assert_true(idle_s <= now_s - used_s[i]);
        if (i < KEYS / 100) /* used all the time: never forgotten */
            assert_int_equal(idle_s, now_s - used_s[i]);
    }
    access_free(a);
    free(used_s);
}

static void a_larger_memory_forgets_nothing_of_many_keys(void **state)
{
    (void)state;
    struct access *a = access_new();
    access_resize(a, KEYS * 16, 1000);
    for (uint64_t i = 0; i < KEYS; i++)
        access_note(a, i, 1000 + i % 7);
    for (uint64_t i = 0; i < KEYS; i++)
        assert_int_equal(access_idle_s(a, i, 2000), 1000 - i % 7);
    access_resize(a, 0, 2000); /* the warmest stay, */
    access_resize(a, ACCESS_KEYS_MAX, 2000);
    for (uint64_t i = 0; i < KEYS; i++) {
        assert_true(access_idle_s(a, i, 2000) <= 1000 - i % 7); /* and none seems older */
        assert_true(i % 7 != 6 || access_warmth(a, i, 2000) == 1006);
    }
    access_free(a);
}

static void a_key_that_comes_again_is_new(void **state)
{
    (void)state;
    struct access *a = access_new();
    access_reset(a, 100);
    assert_int_equal(access_idle_s(a, 1, 160), 60); /* it may have been used just before */
    access_set_idle(a, 1, 1000, 5000);
    assert_int_equal(access_idle_s(a, 1, 5000), 1000);
    access_set_idle(a, 1, 6000, 5000);
    assert_int_equal(access_idle_s(a, 1, 5000), 5000); /* no time before 0 */
    access_forget(a, 1);
    access_note(a, 1, 5001);
    assert_int_equal(access_idle_s(a, 1, 5001), 0);
    access_keep(a, ACCESS_FREQUENCY, 5001);
    assert_int_equal(access_idle_s(a, 1, 6000), 0); /* it is not kept */
    for (int i = 0; i < 1000; i++)
        access_note(a, 1, 5001);
    assert_true(access_frequency(a, 1, 5001) > 10);
    access_forget(a, 1);
    access_note(a, 1, 5001);
    assert_int_equal(access_frequency(a, 1, 5001), ACCESS_NEW_COUNTER);
    access_free(a);
}

/* The hits and counters of redis.conf's table, for a factor of 10. */
static void frequencies_rise_as_rarely_as_in_redis(void **state)
{
    (void)state;
    static const struct {
        int hits, least, most;
    } want[] = {{100, 7, 13}, {1000, 14, 24}, {100000, 120, 165}, {1000000, 255, 255}};
    struct access *a = access_new();
    access_keep(a, ACCESS_FREQUENCY, 60);
    for (uint64_t i = 0; i < ARRAY_COUNT(want); i++) {
        for (int n = 0; n < want[i].hits; n++)
            access_note(a, i, 60);
        assert_in_range(access_frequency(a, i, 60), want[i].least, want[i].most);
    }
    access_set_frequency(a, 9, 100, 60);
    assert_int_equal(access_frequency(a, 9, 60), 100);
    assert_int_equal(access_frequency(a, 9, 60 * 61), 40); /* an hour: one less a minute */
    assert_int_equal(access_frequency(a, 9, 60 * 6100), 0);
    assert_int_equal(access_frequency(a, 8, 60), ACCESS_NEW_COUNTER);
    access_free(a);
}

/* A read has the next minute already, an entry still this one. */
static void a_frequency_survives_clocks_that_differ(void **state)
{
    (void)state;
    struct access *a = access_new();
    access_keep(a, ACCESS_FREQUENCY, 5999);
    access_set_frequency(a, 1, 100, 6000);
    for (uint64_t i = 0; i < 20; i++)
        access_note(a, 1, 5999 + i % 2);
    assert_in_range(access_frequency(a, 1, 5999), 100, 101);
    access_free(a);
}

static void a_use_by_a_wrong_clock_keeps_no_key_warm(void **state)
{
    (void)state;
    struct access *a = access_new();
    access_note(a, 1, 9000000);
    access_note(a, 2, 1000);
    access_note(a, 3, 2002);
    assert_true(access_warmth(a, 1, 2000) < access_warmth(a, 2, 2000));
    assert_true(access_warmth(a, 2, 2000) < access_warmth(a, 3, 2000));
    access_free(a);
}

static void a_key_that_was_forgotten_is_colder_than_one_that_has_decayed(void **state)
{
    (void)state;
    struct access *a = access_new();
    access_keep(a, ACCESS_FREQUENCY, 600);
    access_set_frequency(a, 1, 3, 600);
    assert_true(access_warmth(a, 2, 600) < access_warmth(a, 1, 600));
    access_free(a);
}

static void factor_and_decay_can_be_set(void **state)
{
    (void)state;
    struct access *a = access_new();
    access_keep(a, ACCESS_FREQUENCY, 0);
    access_set_lfu(a, (struct lfu_rule){.log_factor = 0, .decay_minutes = 0});
    for (int i = 0; i < 100; i++)
        access_note(a, 1, 0);
    assert_int_equal(access_frequency(a, 1, 3600), 104);
    access_set_lfu(a, (struct lfu_rule){.log_factor = INT32_MAX, .decay_minutes = 15});
    access_note(a, 1, 0);
    assert_int_equal(access_frequency(a, 1, 3600), 100);
    access_free(a);
}

static void a_rank_is_estimated_unless_it_is_too_small(void **state)
{
    (void)state;
    struct access *a = access_new();
    struct prng p;
    prng_seed(&p, 3);
    for (uint64_t now_s = 1; now_s <= 40000; now_s++)
        access_note(a, prng_next(&p), now_s);
    for (int i = 0; i < 20; i++)
        assert_in_range(access_warmth_at_rank(a, 10000, 40000), 26000, 34000);
    assert_int_equal(access_warmth_at_rank(a, 100000, 40000), 0);
    assert_int_equal(access_warmth_at_rank(a, 10, 40000), UINT32_MAX);
    access_free(a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_remembered_is_exact_and_the_rest_never_too_old),
        cmocka_unit_test(a_larger_memory_forgets_nothing_of_many_keys),
        cmocka_unit_test(a_key_that_comes_again_is_new),
        cmocka_unit_test(frequencies_rise_as_rarely_as_in_redis),
        cmocka_unit_test(a_frequency_survives_clocks_that_differ),
        cmocka_unit_test(a_use_by_a_wrong_clock_keeps_no_key_warm),
        cmocka_unit_test(a_key_that_was_forgotten_is_colder_than_one_that_has_decayed),
        cmocka_unit_test(factor_and_decay_can_be_set),
        cmocka_unit_test(a_rank_is_estimated_unless_it_is_too_small),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
