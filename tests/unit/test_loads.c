/* test_loads.c -- a request that reads more than the cache holds does not keep it all. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "machine_world.h"

#define CACHE_BYTES ((size_t)1 << 20)
#define KEPT_BYTES_MAX ((size_t)14 << 20) /* the cache, 4 MiB above it, and 8 MiB of loads */
#define KEYS 800
#define VALUE_BYTES 24000 /* a list of one is in rows, and its walk makes an image */

static const char *numbered(struct world *w, const char *format, int number)
{
    char text[64];
    snprintf(text, sizeof(text), format, number);
    return arena_string(&w->arena, bytes_from_string(text));
}

static void run_with(struct world *w, const char *text, struct bytes last)
{
    struct request r = words(w, text);
    ((struct bytes *)r.args)[r.arg_count++] = last;
    apply_request_of(w, &r);
}

static int fill(void **state)
{
    static struct world w;
    static const char value[VALUE_BYTES];
    world_init(&w, CACHE_BYTES);
    world_raise_level(&w, FEATURE_LEVEL_ORIGIN_READS);
    for (int i = 1; i <= KEYS; i++) {
        run_with(&w, numbered(&w, "SET string:%d", i), bytes_of(value, sizeof(value)));
        run_with(&w, numbered(&w, "RPUSH list:%d", i), bytes_of(value, sizeof(value)));
        run_with(&w, numbered(&w, "XADD stream %d f", i), bytes_of(value, sizeof(value)));
        run(&w, numbered(&w, "RPUSH numbers %d", i));
    }
    run(&w, "XGROUP CREATE stream group 0");
    run(&w, "XREADGROUP GROUP group one STREAMS stream >");
    world_flush(&w);
    *state = &w;
    return 0;
}

static int clear(void **state)
{
    world_clear(*state);
    return 0;
}

static struct world *cold(void **state)
{
    struct world *w = *state;
    world_reopen(w, CACHE_BYTES);
    w->cache_bytes_max = 0;
    return w;
}

static void assert_kept_little(const struct world *w)
{
    assert_in_range(w->cache_bytes_max, CACHE_BYTES, KEPT_BYTES_MAX);
}

/* The reply to text and one argument more for each key, of format. */
static const char *run_with_keys(struct world *w, const char *text, const char *format)
{
    struct request r = words(w, text);
    struct bytes args[KEYS + 3];
    memcpy(args, r.args, r.arg_count * sizeof(*args));
    for (int i = 1; i <= KEYS; i++)
        args[r.arg_count++] = bytes_from_string(numbered(w, format, i));
    r.args = args;
    return apply_request_of(w, &r);
}

static void assert_each_replied(struct world *w, const char *replies, const char *reply)
{
    struct buf all = {0};
    for (int i = 0; i < KEYS; i++)
        buf_append_bytes(&all, bytes_from_string(reply));
    assert_string_equal(replies, arena_string(&w->arena, buf_bytes(&all)));
    buf_clear(&all);
}

/* A look-up and a walk; the origin alone runs the last two in a transaction. */
static const struct {
    const char *format, *reply;
} reads[] = {
    {"STRLEN string:%d", ":24000\r\n"},
    {"LINSERT list:%d AFTER none x", ":-1\r\n"},
    {"BITCOUNT string:%d", ":0\r\n"},
    {"LPOS list:%d none", "$-1\r\n"},
};

static void an_entry_drops_what_its_requests_have_read(void **state)
{
    for (size_t n = 0; n < ARRAY_COUNT(reads); n++) {
        struct world *w = cold(state);
        struct maker maker = {0};
        for (int i = 1; i <= KEYS; i++) {
            const struct request r = words(w, numbered(w, reads[n].format, i));
            maker_add(&maker, &r);
        }
        maker_apply(w, &maker, (struct name){WORLD_SELF, WORLD_BOOT, w->next_batch++});
        assert_each_replied(w, arena_string(&w->arena, buf_bytes(&w->replies)), reads[n].reply);
        buf_reset(&w->replies);
        assert_kept_little(w);
    }
}

static void a_transaction_drops_what_its_commands_have_read(void **state)
{
    for (size_t n = 0; n < ARRAY_COUNT(reads); n++) {
        struct world *w = cold(state);
        const char *commands[KEYS + 1] = {0};
        for (int i = 1; i <= KEYS; i++)
            commands[i - 1] = numbered(w, reads[n].format, i);
        const struct request r = exec_words(w, NULL, 0, commands);
        assert_each_replied(w, strchr(apply_request_of(w, &r), '\n') + 1, reads[n].reply);
        assert_kept_little(w);
    }
}

static void watches_drop_what_they_have_read(void **state)
{
    struct world *w = cold(state);
    struct watch watches[KEYS] = {0};
    const char *reply = strchr(run_with_keys(w, "WATCH", "string:%d"), '\n');
    assert_kept_little(w);
    for (int i = 0; i < KEYS; i++) {
        char *end;
        watches[i].number = (uint32_t)strtoul(strchr(reply, ':') + 1, &end, 10);
        watches[i].stamp = strtoull(strchr(end, ':') + 1, &end, 10);
        watches[i].key = bytes_from_string(numbered(w, "string:%d", i + 1));
        reply = end;
    }
    const struct request r = exec_words(w, watches, KEYS, (const char *[]){"INCR n", NULL});
    assert_string_equal(apply_request_of(cold(state), &r), "*1\r\n:1\r\n");
    assert_kept_little(w);
}

static void a_script_drops_what_its_walks_have_read(void **state)
{
    struct world *w = cold(state);
    const char *text = "EVAL table.foreach(ARGV,function(_,key)redis.call('LPOS',key,1)end) 0";
    assert_string_equal(run_with_keys(w, text, "list:%d"), "$-1\r\n");
    assert_kept_little(w);
}

static void commands_over_many_keys_drop_what_they_have_read(void **state)
{
    struct world *w = cold(state);
    assert_string_equal(run(w, "SORT numbers BY string:*->f GET string:*->f STORE numbers"),
                        ":800\r\n");
    assert_kept_little(w);
    assert_string_equal(run_with_keys(cold(state), "EXISTS", "string:%d"), ":800\r\n");
    assert_kept_little(w);
}

static void digests_drop_what_they_have_read(void **state)
{
    struct world *w = cold(state);
    const char *of_all = run(w, "DEBUG DIGEST");
    assert_kept_little(w);
    const char *of_each = run_with_keys(cold(state), "DEBUG DIGEST-VALUE", "list:%d");
    assert_kept_little(w);
    world_reopen(w, (size_t)1 << 30);
    assert_string_equal(run(w, "DEBUG DIGEST"), of_all);
    assert_string_equal(run_with_keys(w, "DEBUG DIGEST-VALUE", "list:%d"), of_each);
}

static void a_claim_keeps_few_of_its_entries(void **state)
{
    struct world *w = cold(state);
    const char *reply = run(w, "XAUTOCLAIM stream group other 0 0 COUNT 1000 JUSTID");
    assert_non_null(strstr(reply, "*800\r\n"));
    assert_kept_little(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_drops_what_its_requests_have_read),
        cmocka_unit_test(a_transaction_drops_what_its_commands_have_read),
        cmocka_unit_test(watches_drop_what_they_have_read),
        cmocka_unit_test(a_script_drops_what_its_walks_have_read),
        cmocka_unit_test(commands_over_many_keys_drop_what_they_have_read),
        cmocka_unit_test(digests_drop_what_they_have_read),
        cmocka_unit_test(a_claim_keeps_few_of_its_entries),
    };
    return cmocka_run_group_tests(tests, fill, clear);
}
