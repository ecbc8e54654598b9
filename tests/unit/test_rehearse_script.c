/* test_rehearse_script.c -- scripts and patterns of SORT: a reader brings the keys they find. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "keyspace/keyspace.h"
#include "machine/entry.h"
#include "machine/machine.h"

#define KEYS 3000
/* Over 100 keys, from ARGV[1] on. */
#define EACH(statement) "local n = 0 for i = ARGV[1], ARGV[1] + 99 do " statement " end return n"
#define SUM EACH("n = n + redis.call('GET', 'k' .. i)")
#define REQUEST(...) request_of((const char *const[]){__VA_ARGS__, NULL})

static const char sum[] = SUM;
static const char library[] =
    "#!lua name=lib\nredis.register_function('Sum', function(_, ARGV) " SUM " end)";

/* Valid until the next call. */
static const struct request *request_of(const char *const *words)
{
    static struct bytes args[16];
    static struct request r;
    r = (struct request){.kind = REQ_COMMAND, .args = args};
    for (; *words != NULL; words++)
        args[r.arg_count++] = bytes_from_string(*words);
    return &r;
}

/* Keys k0, k1 ... and the fields of h are 1, and only the store has them. */
static void begin(struct sw_world *w)
{
    static const char *const heads[] = {"INCR k", "HSET h f", "ZADD z 1 m"};
    char text[64];
    lead_with_readers(w, 8 << 20, FEATURE_LEVEL_MAX);
    for (int i = 0; i < KEYS * 3; i++) {
        snprintf(text, sizeof(text), "%s%d%s", heads[i % 3], i / 3, i % 3 == 1 ? " 1" : "");
        sw_write(w, NULL, text);
    }
    sw_write(w, NULL, "RPUSH ids 7 8 9");
    forget_rows(w);
}

static void count_row(void *count, struct bytes key)
{
    (void)key;
    ++*(unsigned *)count;
}

static bool lacks_rows(struct sw_world *w, const struct request *r)
{
    unsigned count = 0;
    machine_tell_missing(shard_machine(w->shard), r, &(struct missing_rows){count_row, &count});
    return count > 0;
}

static void assert_reply(struct sw_request *r, const char *reply)
{
    assert_string_equal(sw_reply(r), reply);
    sw_request_clear(r);
}

/* How many jobs went to the readers for it. */
static uint32_t jobs_of_read(struct sw_world *w, const struct request *request, const char *reply)
{
    struct sw_request r = {.slot.owner = "x"};
    assert_true(shard_read(w->shard, request, &r.slot, false));
    const uint32_t jobs = fetched_rows(w);
    assert_reply(&r, reply);
    return jobs;
}

/* The same before the log, where it does not go. */
static uint32_t jobs_of_write(struct sw_world *w, const struct request *r)
{
    const struct write_source by = {.client = 7, .command = command_by_name(r->args[0])};
    return shard_prepare(w->shard, r, &by) ? fetched_rows(w) : 0;
}

static void each_way_to_call_a_script_brings_its_keys(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request load = {0};
    char sha[41];
    begin(&w);
    assert_true(shard_write(w.shard, REQUEST("function", "load", library), NULL));
    assert_true(shard_write(w.shard, REQUEST("script", "load", sum), &load.slot));
    fetched_rows(&w);
    snprintf(sha, sizeof(sha), "%.40s", sw_reply(&load) + strlen("$40\r\n"));
    assert_int_equal(jobs_of_write(&w, REQUEST("eval", sum, "0", "0")), 1);
    assert_int_equal(jobs_of_write(&w, REQUEST("evalsha", sha, "0", "100")), 1);
    assert_int_equal(jobs_of_write(&w, REQUEST("fcall", "sum", "0", "200")), 1);
    struct request shortened = *REQUEST("eval", sha, "0", "300");
    shortened.flags = REQUEST_SHA;
    assert_int_equal(jobs_of_write(&w, &shortened), 1);
    assert_false(lacks_rows(&w, REQUEST("mget", "k99", "k199", "k299", "k399")));
    assert_true(lacks_rows(&w, REQUEST("get", "k400")));
    assert_int_equal(jobs_of_write(&w, REQUEST("fcall", "none", "0")), 0);
    assert_int_equal(jobs_of_write(&w, REQUEST("evalsha", "none", "0")), 0);
    sw_request_clear(&load);
    sw_clear(&w);
}

static void writes_bring_their_rows_and_change_nothing(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    const char *source = EACH("redis.call('DEL', 'k' .. i) redis.call('HDEL', 'h', 'f' .. i)");
    assert_int_equal(jobs_of_write(&w, REQUEST("eval", source, "0", "0")), 1);
    assert_int_equal(jobs_of_read(&w, REQUEST("exists", "k0", "k99"), ":2\r\n"), 0);
    assert_int_equal(jobs_of_read(&w, REQUEST("hexists", "h", "f0"), ":1\r\n"), 0);
    sw_clear(&w);
}

static void the_patterns_of_sort_bring_their_keys(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    write_now(&w, "MSET stored 1");
    write_now(&w, "EXISTS ids");
    assert_int_equal(jobs_of_write(&w, REQUEST("sort", "ids", "STORE", "stored")), 0);
    assert_int_equal(
        jobs_of_write(&w, REQUEST("sort", "ids", "BY", "k1*", "GET", "k*", "STORE", "stored")), 1);
    assert_false(lacks_rows(&w, REQUEST("mget", "k7", "k9", "k17", "k19")));
    assert_int_equal(jobs_of_read(&w, REQUEST("type", "stored"), "+string\r\n"), 0);
    assert_int_equal(jobs_of_read(&w, REQUEST("sort", "ids", "LIMIT", "0", "1", "GET", "k2*"),
                                  "*1\r\n$1\r\n1\r\n"),
                     1);
    sw_clear(&w);
}

/* Between the reader's run and its report; the changes are in memory, or in the store alone. */
static void rows_that_have_changed_meanwhile_are_not_taken(void **state)
{
    (void)state;
    for (int is_flushed = 0; is_flushed < 2; is_flushed++) {
        struct sw_world w;
        struct sw_request r = {.slot.owner = "x"};
        begin(&w);
        assert_true(shard_read(w.shard, REQUEST("eval", sum, "0", "0"), &r.slot, false));
        turns(&w);
        assert_int_equal(w.fetch_count, 1);
        struct job *rehearsal = w.fetches[--w.fetch_count];
        rehearsal->work(rehearsal);
        sw_write(&w, NULL, "SET k5 1001");
        fetched_rows(&w);
        if (is_flushed) {
            struct cache *cache = keyspace_cache(shard_keyspace(w.shard));
            assert_false(shard_flush(w.shard));
            sw_work(&w);
            sw_work(&w);
            turns(&w);
            cache_resize(cache, 0);
            cache_turn(cache);
            cache_resize(cache, 8 << 20);
            assert_true(lacks_rows(&w, REQUEST("get", "k5")));
        }
        assert_string_equal(sw_reply(&r), "");
        rehearsal->done(rehearsal);
        fetched_rows(&w);
        assert_reply(&r, ":1100\r\n");
        sw_clear(&w);
    }
}

static void a_script_is_rehearsed_while_it_lacks_many_rows(void **state)
{
    (void)state;
    struct sw_world w;
    char first[16];
    uint32_t jobs = 0;
    begin(&w);
    for (int i = 0; i < 20; i++) {
        snprintf(first, sizeof(first), "%d", 100 * i);
        assert_int_equal(jobs_of_read(&w, REQUEST("eval", sum, "0", first), ":100\r\n"), 1);
    }
    for (int i = 0; i < 20; i++)
        jobs += jobs_of_read(&w, REQUEST("eval", sum, "0", "0"), ":100\r\n");
    assert_int_equal(jobs, 7);
    assert_int_equal(jobs_of_read(&w, REQUEST("eval", sum, "0", "2000"), ":100\r\n"), 0);
    assert_int_equal(jobs_of_read(&w, REQUEST("eval", sum, "0", "2100"), ":100\r\n"), 1);

    assert_int_equal(jobs_of_read(&w, REQUEST("eval", "return 1", "0"), ":1\r\n"), 1);
    assert_int_equal(jobs_of_read(&w, REQUEST("eval", "return 1", "0"), ":1\r\n"), 0);
    assert_int_equal(jobs_of_read(&w, REQUEST("eval", "return 22", "0"), ":22\r\n"), 0);
    sw_clear(&w);
}

static void a_script_that_passes_deleted_rows_is_not_rehearsed(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < 400; i++)
        write_now(&w, "ZPOPMIN z");
    const char *source = "redis.call('ZRANGEBYSCORE', 'z', 0, 1, 'LIMIT', 0, 1) " SUM;
    assert_true(shard_write(w.shard, REQUEST("eval", source, "0", "0"), NULL));
    assert_int_equal(fetched_rows(&w), 0);
    assert_int_equal(jobs_of_write(&w, REQUEST("eval", source, "0", "100")), 0);
    sw_clear(&w);
}

static void a_rehearsal_ends_whatever_the_script_does(void **state)
{
    (void)state;
    static const char *const sources[] = {
        "while true do pcall(function() while true do end end) end " SUM,
        "local t = {} for i = 1, 99 do t[i] = string.rep('x', 1e6) .. i end " SUM,
        "while redis.pcall('LPOP', 'ids') do end " SUM,
        "redis.pcall('KEYS', '*') " SUM,
        "redis.pcall('DEBUG', 'PANIC') " SUM,
        "redis.pcall('GET') " SUM,
        "for i = 1, 300000 do end " SUM,
        "no Lua",
        "local t = {} t[1] = t t[2] = t return t",
    };
    struct sw_world w;
    begin(&w);
    for (size_t i = 0; i < ARRAY_COUNT(sources); i++) {
        assert_int_equal(jobs_of_write(&w, REQUEST("eval", sources[i], "0", "0")), 1);
        assert_true(lacks_rows(&w, REQUEST("get", "k0")));
    }
    const char *computes = EACH("for j = 1, 20000 do end redis.call('GET', 'k' .. i)");
    assert_int_equal(jobs_of_write(&w, REQUEST("eval", computes, "0", "100")), 1);
    assert_false(lacks_rows(&w, REQUEST("get", "k199")));
    w.look_us = 20000; /* each row takes so long */
    assert_int_equal(jobs_of_write(&w, REQUEST("eval", sum, "0", "0")), 1);
    assert_false(lacks_rows(&w, REQUEST("get", "k9")));
    assert_true(lacks_rows(&w, REQUEST("get", "k99")));
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_way_to_call_a_script_brings_its_keys),
        cmocka_unit_test(writes_bring_their_rows_and_change_nothing),
        cmocka_unit_test(the_patterns_of_sort_bring_their_keys),
        cmocka_unit_test(rows_that_have_changed_meanwhile_are_not_taken),
        cmocka_unit_test(a_script_is_rehearsed_while_it_lacks_many_rows),
        cmocka_unit_test(a_script_that_passes_deleted_rows_is_not_rehearsed),
        cmocka_unit_test(a_rehearsal_ends_whatever_the_script_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
