/* test_warming.c -- when a state that fits is read into the cache, and by which thread. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "base/mailbox.h"
#include "node/shard_internal.h"

#define CACHE_BYTES (1 << 20)
#define FEW_KEYS 1500   /* several slices, a small part of the cache */
#define MANY_KEYS 20000 /* more than the cache holds */

static void for_keys(struct sw_world *w, const char *command, int from, int to)
{
    char words[64];
    w->holds_fetches = false;
    for (int i = from; i < to; i++) {
        snprintf(words, sizeof(words), "%s key%d value", command, i);
        sw_write(w, NULL, words);
        if (i % 200 == 0)
            sw_settle(w);
    }
    sw_settle(w);
    assert_false(shard_flush(w->shard));
    sw_settle(w);
}

static void begin(struct sw_world *w, int keys)
{
    lead_with_readers(w, CACHE_BYTES, FEATURE_LEVEL_MAX);
    for_keys(w, "SET", 0, keys);
}

static void restart(struct sw_world *w)
{
    sw_write(w, NULL, "SET last write");
    forget_rows(w);
}

static uint64_t cached_rows(const struct sw_world *w)
{
    struct cache_stats stats;
    cache_stats(w->shard->cache, &stats);
    return stats.rows;
}

/* Returns how many slices were read. */
static uint32_t rest_for_a_minute(struct sw_world *w)
{
    uint32_t slices = 0;
    w->holds_fetches = true;
    for (int i = 0; i < 600; i++) {
        w->now_us += 100000;
        sw_round(w);
        sw_work(w);
        slices += w->shard->warming.is_busy;
        while (w->fetch_count > 0)
            sw_fetch(w, 0);
    }
    return slices;
}

static void after_a_start_a_reader_fills_the_cache(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEW_KEYS);
    restart(&w);
    const uint64_t rows = cached_rows(&w);
    w.now_us = w.shard->warming.next_us;
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    assert_int_equal(cached_rows(&w), rows);
    assert_in_range(rest_for_a_minute(&w), 2, 10);
    assert_true(cache_has_all(w.shard->cache));
    assert_true(cached_rows(&w) > FEW_KEYS);
    sw_clear(&w);
}

static void a_snapshot_waits_for_the_reader(void **state)
{
    (void)state;
    struct sw_world w;
    struct consensus_mail answer;
    begin(&w, FEW_KEYS);
    restart(&w);
    w.now_us = w.shard->warming.next_us;
    turns(&w);
    const struct shard_mail late = {.kind = MAIL_INSTALL, .index = w.applied, .term = w.term};
    assert_true(mailbox_send(w.to_shard, &late));
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 0);
    sw_fetch(&w, 0);
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 1);
    assert_int_equal(answer.kind, MAIL_INSTALLED);
    sw_clear(&w);
}

static void a_state_that_has_shrunk_is_read_again(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, MANY_KEYS);
    assert_int_equal(rest_for_a_minute(&w), 0);
    assert_false(cache_has_all(w.shard->cache));
    for_keys(&w, "DEL", FEW_KEYS, MANY_KEYS);
    rest_for_a_minute(&w);
    assert_true(cache_has_all(w.shard->cache));
    assert_true(cached_rows(&w) > FEW_KEYS);
    sw_clear(&w);
}

static void one_that_did_not_fit_at_the_start_is_read_after_flushall(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, MANY_KEYS);
    restart(&w);
    rest_for_a_minute(&w);
    assert_int_equal(rest_for_a_minute(&w), 0);
    assert_false(cache_has_all(w.shard->cache));
    write_now(&w, "FLUSHALL");
    rest_for_a_minute(&w);
    assert_true(cache_has_all(w.shard->cache));
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(after_a_start_a_reader_fills_the_cache),
        cmocka_unit_test(a_snapshot_waits_for_the_reader),
        cmocka_unit_test(a_state_that_has_shrunk_is_read_again),
        cmocka_unit_test(one_that_did_not_fit_at_the_start_is_read_after_flushall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
