/* test_cold_eviction.c -- the leader leaves the keys that it may evict to the readers. */

#include "test.h"

#include <inttypes.h>
#include <stdio.h>

#include "cold_world.h"

#include "keyspace/keyspace.h"
#include "machine/entry.h"
#include "node/shard_internal.h"

#define KEYS 2000
#define NEW_BYTES ((size_t)4 << 20)

static struct keyspace *keys_of(const struct sw_world *w)
{
    return shard_keyspace(w->shard);
}

/* Memory has no key. One of every has a deadline, the later the higher its number. */
static void begin(struct sw_world *w, int every)
{
    char text[64];
    lead_with_readers(w, 32 << 20, FEATURE_LEVEL_MAX);
    for (int i = 0; i < KEYS; i++) {
        snprintf(text, sizeof(text), i % every == 0 ? "SET k%04d v EX %d" : "SET k%04d v", i,
                 10000 + i);
        sw_write(w, NULL, text);
        if (i % 100 == 0)
            sw_settle(w);
    }
    forget_rows(w);
}

/* So that about count keys are too many. */
static uint64_t limit(struct sw_world *w, const char *policy, uint64_t count)
{
    char text[96];
    struct bytes args[32];
    const uint64_t bytes = keyspace_used_bytes(keys_of(w)) / KEYS * (KEYS - count);
    snprintf(text, sizeof(text), "maxmemory %" PRIu64 " maxmemory-policy %s",
             bytes + KEYSPACE_BASE_BYTES, policy);
    struct request r = sw_words(text, 0, args);
    r.kind = REQ_SETTING;
    assert_true(shard_write(w->shard, &r, NULL));
    turns(w);
    return bytes;
}

static bool is_answered(struct sw_world *w, struct sw_request *r, const char *text)
{
    *r = (struct sw_request){.slot.owner = "x"};
    sw_write(w, r, text);
    turns(w);
    return sw_reply(r)[0] != '\0';
}

static void assert_reply(struct sw_world *w, const char *text, const char *reply)
{
    struct sw_request r = {.slot.owner = "x"};
    sw_read(w, &r, text);
    fetched_rows(w);
    assert_string_equal(sw_reply(&r), reply);
    sw_request_clear(&r);
}

static void the_soonest_are_fetched_some_at_a_time_while_writes_go_on(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r;
    begin(&w, 1);
    write_now(&w, "SET hot 1");
    const uint64_t bytes = limit(&w, "volatile-ttl", 500);
    assert_int_equal(w.fetch_count, 128);
    assert_true(is_answered(&w, &r, "INCR hot"));
    sw_request_clear(&r);
    assert_int_equal(keyspace_size(keys_of(&w), 0), KEYS + 1);
    while (w.fetch_count > 0) {
        assert_in_range(w.shard->eviction_fetch.jobs, 0, 128);
        fetch_all(&w);
    }
    assert_true(keyspace_used_bytes(keys_of(&w)) <= bytes);
    assert_reply(&w, "EXISTS k0000 k0127 k0128 k0490", ":0\r\n");
    assert_reply(&w, "EXISTS k0800 k1999 hot", ":3\r\n");
    assert_int_equal(keyspace_digest(keys_of(&w)), sw_replay_digest(&w));
    sw_clear(&w);
}

/* The fetches end at 128 keys, short of the sample that was wanted. */
static void of_a_sample_that_was_cut_short_the_used_keys_stay(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, 10);
    limit(&w, "volatile-lru", 0);
    fetched_rows(&w);
    w.wall_ms += 100000;
    write_now(&w, "SET k1000 w KEEPTTL");
    write_now(&w, "SET k1010 w KEEPTTL");
    const uint64_t bytes = limit(&w, "volatile-lru", 140);
    assert_int_equal(w.shard->eviction_fetch.jobs, 128);
    fetched_rows(&w);
    assert_true(keyspace_used_bytes(keys_of(&w)) <= bytes);
    assert_reply(&w, "EXISTS k1000 k1010", ":2\r\n");
    sw_clear(&w);
}

/* A flush makes what the readers bring worthless. */
static void keys_that_did_not_come_are_read_by_the_next_choice(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, 1);
    limit(&w, "volatile-ttl", 500);
    assert_false(shard_flush(w.shard));
    sw_settle(&w);
    assert_int_equal(w.durable, w.commit);
    fetch_all(&w);
    assert_int_equal(keyspace_size(keys_of(&w), 0), KEYS - 128);
    sw_clear(&w);
}

static void apply_waits_for_the_keys_when_writes_have_gained_much(void **state)
{
    (void)state;
    static char value[NEW_BYTES];
    const struct bytes args[] = {BYTES("SET"), BYTES("hot"), bytes_of(value, sizeof(value))};
    struct sw_world w;
    struct sw_request r;
    begin(&w, 1);
    write_now(&w, "MSET hot 1 other 1");
    limit(&w, "volatile-ttl", 10);
    assert_true(shard_write(
        w.shard, &(struct request){.kind = REQ_COMMAND, .args = args, .arg_count = 3}, NULL));
    turns(&w);
    fetch_all(&w);
    assert_in_range(w.shard->eviction_fetch.jobs, 256, 400);
    assert_false(is_answered(&w, &r, "INCR other"));
    fetch_all(&w);
    assert_string_equal(sw_reply(&r), ":2\r\n");
    sw_request_clear(&r);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_soonest_are_fetched_some_at_a_time_while_writes_go_on),
        cmocka_unit_test(of_a_sample_that_was_cut_short_the_used_keys_stay),
        cmocka_unit_test(keys_that_did_not_come_are_read_by_the_next_choice),
        cmocka_unit_test(apply_waits_for_the_keys_when_writes_have_gained_much),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
