/* test_work.c -- how much a request looks at when there is much beside what it is about. The linker
 * puts counters in front of the functions that are counted (--wrap, module.mk). */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "machine_world.h"

#include "base/prng.h"

#define CACHE_BYTES (8 << 20)
#define MANY 100

static uint32_t rows_passed, commands_run;

bool __real_cache_cursor_next(struct cache_cursor *cursor, struct bytes *key, struct bytes *value);
bool __wrap_cache_cursor_next(struct cache_cursor *cursor, struct bytes *key, struct bytes *value);
bool __wrap_cache_cursor_next(struct cache_cursor *cursor, struct bytes *key, struct bytes *value)
{
    rows_passed++;
    return __real_cache_cursor_next(cursor, key, value);
}

void __real_command_execute(struct exec *x);
void __wrap_command_execute(struct exec *x);
void __wrap_command_execute(struct exec *x)
{
    commands_run++;
    __real_command_execute(x);
}

/* --- functions -------------------------------------------------------------------------------- */

static const char *function(struct world *w, const char *name, struct bytes last,
                            const char *option)
{
    struct bytes args[4] = {BYTES("FUNCTION"), bytes_from_string(name)};
    uint32_t count = 2;
    if (option != NULL && strcmp(name, "LOAD") == 0)
        args[count++] = bytes_from_string(option);
    args[count++] = last;
    if (option != NULL && strcmp(name, "LOAD") != 0)
        args[count++] = bytes_from_string(option);
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = count};
    return apply_request_of(w, &r);
}

/* Library n, with a function that sorts before it and one that sorts behind all. */
static const char *load(struct world *w, int n, const char *option)
{
    char source[200];
    const int size = snprintf(source, sizeof(source),
                              "#!lua name=lib%d\n"
                              "redis.register_function('z%d', function() return 1 end)\n"
                              "redis.register_function('a%d', function() return 2 end)", n, n, n);
    return function(w, "LOAD", bytes_of(source, (size_t)size), option);
}

static void a_library_costs_its_own_functions(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    for (int i = 0; i < MANY; i++)
        assert_memory_equal(load(&w, i, NULL), "$", 1);
    rows_passed = 0;
    char *list = strdup(run(&w, "FUNCTION LIST"));
    assert_true(rows_passed <= 4 * MANY);

    const char *dump = run(&w, "FUNCTION DUMP");
    const size_t size = strtoul(dump + 1, NULL, 10);
    const struct bytes payload = arena_copy(&w.arena, bytes_of(strchr(dump, '\n') + 1, size));
    rows_passed = 0;
    assert_string_equal(function(&w, "RESTORE", payload, "REPLACE"), "+OK\r\n");
    assert_string_equal(load(&w, 7, "REPLACE"), "$4\r\nlib7\r\n");
    assert_true(rows_passed <= 4 * MANY);
    assert_string_equal(run(&w, "FUNCTION LIST"), list);
    free(list);
    world_clear(&w);
}

/* What is kept in memory says the same as the rows, whatever was refused and taken back. */
static void refused_libraries_leave_no_function_behind(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    for (int i = 0; i < 5; i++)
        load(&w, i, NULL);
    run(&w, "FUNCTION DELETE lib3");
    static const char clash[] = "#!lua name=lib1\nredis.register_function('b', function() end)\n"
                                "redis.register_function('a2', function() end)";
    assert_string_equal(function(&w, "LOAD", bytes_from_string(clash), "REPLACE"),
                        "-ERR Function a2 already exists\r\n");
    char *list = strdup(run(&w, "FUNCTION LIST"));
    world_flush(&w);
    world_reopen(&w, CACHE_BYTES);
    assert_string_equal(run(&w, "FUNCTION LIST"), list);
    assert_string_equal(run(&w, "FUNCTION DELETE lib1"), "+OK\r\n");
    assert_memory_equal(load(&w, 1, NULL), "$", 1);
    free(list);
    world_clear(&w);
}

/* --- waiters ---------------------------------------------------------------------------------- */

/* Two groups of one stream, each with many consumers that wait: an entry goes to one of each. */
static void an_entry_is_offered_to_no_more_than_can_have_it(void **state)
{
    (void)state;
    struct world w;
    char text[100];
    world_init(&w, CACHE_BYTES);
    run(&w, "XGROUP CREATE s g $ MKSTREAM");
    run(&w, "XGROUP CREATE s h $");
    for (int i = 0; i < MANY; i++) {
        snprintf(text, sizeof(text), "XREADGROUP GROUP %s c%d BLOCK 0 STREAMS s >",
                 i % 2 == 0 ? "g" : "h", i);
        run(&w, text);
    }
    for (int i = 1; i <= 3; i++) {
        commands_run = 0;
        snprintf(text, sizeof(text), "XADD s %d-1 f v", i);
        run(&w, text);
        assert_true(commands_run <= 10); /* for each group one is served, and one looks in vain */
    }
    const char *const pending = read_now(&w, "XPENDING s h");
    assert_memory_equal(pending, "*4\r\n:3\r\n", 8);
    world_clear(&w);
}

static void trimming_what_is_acknowledged_does_not_walk_the_backlog(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, CACHE_BYTES);
    world_raise_level(&w, FEATURE_LEVEL_MAX);
    for (int i = 0; i < 1000; i++)
        run(&w, "XADD s 1-* f v");
    run(&w, "XGROUP CREATE s ahead $");
    run(&w, "XGROUP CREATE s behind 1-200"); /* the first entry of a node */
    assert_string_equal(run(&w, "XTRIM s MAXLEN 10 ACKED"), ":201\r\n");
    rows_passed = 0;
    assert_string_equal(run(&w, "XADD s ACKED MAXLEN 10 2-0 f v"), "$3\r\n2-0\r\n");
    assert_in_range(rows_passed, 0, 20);
    assert_string_equal(run(&w, "XLEN s"), ":800\r\n");
    world_clear(&w);
}

static void trimming_passes_over_pending_entries_from_level_23_on(void **state)
{
    (void)state;
    for (uint32_t level = 22; level <= 23; level++) {
        struct world w;
        world_init(&w, CACHE_BYTES);
        world_raise_level(&w, level);
        for (int i = 0; i < 3000; i++)
            run(&w, "XADD s 1-* f v");
        run(&w, "XGROUP CREATE s g 0");
        run(&w, "XREADGROUP GROUP g c STREAMS s >");
        assert_string_equal(run(&w, "XTRIM s MAXLEN 10 ACKED"), ":0\r\n");
        run(&w, "XACK s g 1-1550");
        rows_passed = 0;
        run(&w, "XADD s ACKED MAXLEN 10 2-0 f v");
        assert_in_range(rows_passed, level == 22 ? 3000 : 0, level == 22 ? UINT32_MAX : 400);
        assert_string_equal(run(&w, "XRANGE s 1-1550 1-1550"), "*0\r\n");
        assert_string_equal(run(&w, "XLEN s"), ":3000\r\n");
        world_clear(&w);
    }
}

/* --- sorted sets ------------------------------------------------------------------------------ */

#define TIES 5000

static const char *run_charged(struct world *w, const char *text, uint64_t *charge)
{
    const uint64_t before = keyspace_touched(w->k);
    rows_passed = 0;
    const char *reply = run(w, text);
    *charge = keyspace_touched(w->k) - before;
    assert_in_range(rows_passed, 0, TIES / 4);
    return reply;
}

/* They are charged all the same: older versions walk them. */
static void members_on_an_open_bound_are_not_walked(void **state)
{
    (void)state;
    static const char *const alike[][2] = {
        {"ZRANGEBYSCORE z (0 +inf LIMIT 0 2", "ZRANGEBYSCORE z 0.5 +inf LIMIT 0 2"},
        {"ZREVRANGEBYSCORE z (0 -inf LIMIT 1 2", "ZREVRANGEBYSCORE z -0.5 -inf LIMIT 1 2"},
        {"ZRANGEBYSCORE z (0 0.7", "ZRANGEBYSCORE z 0.5 0.7"},
        {"ZRANGEBYSCORE z (1 +inf", "ZRANGEBYSCORE z 2 +inf"},
        {"ZREVRANGEBYSCORE z (-inf -inf", "ZREVRANGEBYSCORE none 0 0"},
    };
    static const char *const scores[] = {"-inf", "0", "1"};
    struct world w;
    char text[64];
    uint64_t open, closed;
    world_init(&w, CACHE_BYTES);
    world_raise_level(&w, FEATURE_LEVEL_MAX);
    for (int i = 0; i < 3 * TIES; i++) {
        snprintf(text, sizeof(text), "ZADD z %s m%d", scores[i % 3], i);
        run(&w, text);
        if (i == 2 * TIES)
            world_flush(&w);
    }
    for (size_t i = 0; i < ARRAY_COUNT(alike); i++) {
        const char *reply = run_charged(&w, alike[i][0], &open);
        assert_string_equal(reply, run_charged(&w, alike[i][1], &closed));
        assert_int_equal(open, closed + TIES);
    }
    run(&w, "ZADD z 0.25 a 0.5 b");
    assert_string_equal(run_charged(&w, "ZREMRANGEBYSCORE z (0 (1", &open), ":2\r\n");
    assert_string_equal(run(&w, "ZMSCORE z a b"), "*2\r\n$-1\r\n$-1\r\n");
    assert_string_equal(run(&w, "ZCARD z"), ":15000\r\n");
    world_clear(&w);
}

/* --- lists ------------------------------------------------------------------------------------ */

#define ELEMENTS 3000

static void draw_list_command(struct prng *chance, char text[static 64])
{
    const int value = (int)prng_below(chance, ELEMENTS / 2), few = (int)prng_below(chance, 5) - 2;
    const int most = (int)prng_below(chance, 2 * ELEMENTS);
    switch (prng_below(chance, 6)) {
    case 0:
        snprintf(text, 64, "LREM l %d v%d", few, value);
        break;
    case 1:
        snprintf(text, 64, "LINSERT l %s v%d v%d", few < 0 ? "BEFORE" : "AFTER", value, most / 4);
        break;
    case 2:
        snprintf(text, 64, "LSET l %d v%d", most / 4, value);
        break;
    case 3:
        snprintf(text, 64, "LPOS l v%d RANK %d", value, few == 0 ? 3 : few);
        break;
    default:
        snprintf(text, 64, "LPOS l v%d RANK %d COUNT 0 MAXLEN %d", value, few < 0 ? -1 : 1, most);
    }
}

/* Without a cache there are no windows, so each element is a step. */
static void searches_that_leap_have_the_replies_and_the_charge_of_those_that_step(void **state)
{
    (void)state;
    struct world w[2];
    struct prng chance;
    char text[64];
    uint64_t steps[2] = {0};
    prng_seed(&chance, 1);
    for (int k = 0; k < 2; k++) {
        world_init(&w[k], k == 0 ? 0 : CACHE_BYTES);
        world_raise_level(&w[k], FEATURE_LEVEL_MAX);
        for (int i = 0; i < ELEMENTS; i++) {
            snprintf(text, sizeof(text), "RPUSH l v%d", i * 7 % (ELEMENTS / 2 - 100));
            run(&w[k], text);
        }
    }
    for (int i = 0; i < 600; i++) {
        const char *replies[2];
        uint64_t charges[2];
        draw_list_command(&chance, text);
        for (int k = 0; k < 2; k++) {
            if (i % 100 == 0)
                world_flush(&w[k]);
            cache_turn(w[k].cache);
            const uint64_t before = keyspace_touched(w[k].k);
            rows_passed = 0;
            replies[k] = run(&w[k], text);
            charges[k] = keyspace_touched(w[k].k) - before;
            steps[k] += rows_passed;
        }
        assert_string_equal(replies[1], replies[0]);
        assert_int_equal(charges[1], charges[0]);
    }
    assert_int_equal(keyspace_digest(w[1].k), keyspace_digest(w[0].k));
    assert_in_range(steps[1], 1, steps[0] / 8);
    world_clear(&w[0]);
    world_clear(&w[1]);
}

/* --- KEYS ------------------------------------------------------------------------------------- */

/* Of a database with keys that are flushed, changed, deleted and due. *rows: that it walked. */
static char *keys_in_entry(size_t cache_bytes, const char *last, uint64_t *charge, uint32_t *rows)
{
    struct world w;
    char text[64];
    world_init(&w, cache_bytes);
    world_raise_level(&w, FEATURE_LEVEL_MAX);
    run(&w, "SET k1:flushed 1");
    run(&w, "FLUSHDB");
    for (int i = 0; i < MANY; i++) {
        snprintf(text, sizeof(text), "SET k%d v PX %d", i, i % 3 == 0 ? 1000 : 9000);
        run(&w, text);
    }
    world_flush(&w);
    cache_turn(w.cache);
    run(&w, "RENAME k10 k1:renamed");
    run(&w, "MOVE k11 1");
    run(&w, "HSET hash f 1");
    run(&w, last);
    w.clock_ms += 2000;
    const uint64_t before = keyspace_touched(w.k);
    rows_passed = 0;
    char *reply = strdup(run(&w, "KEYS k1*"));
    *charge = keyspace_touched(w.k) - before;
    *rows = rows_passed;
    world_clear(&w);
    return reply;
}

static void keys_found_in_memory_are_those_of_a_walk_at_the_same_charge(void **state)
{
    (void)state;
    static const char *const lasts[] = {"DEL k2", "HPEXPIRE hash 9000 FIELDS 1 f",
                                        "HPEXPIRE hash 1000 FIELDS 1 f"};
    for (size_t i = 0; i < ARRAY_COUNT(lasts); i++) {
        uint64_t charges[2];
        uint32_t rows[2];
        char *walked = keys_in_entry(0, lasts[i], &charges[0], &rows[0]);
        char *found = keys_in_entry(CACHE_BYTES, lasts[i], &charges[1], &rows[1]);
        assert_memory_equal(walked, "*7\r\n", 4);
        assert_string_equal(found, walked);
        assert_in_range(charges[0], MANY - 1, 2 * MANY);
        assert_int_equal(charges[1], charges[0]);
        assert_true(rows[0] >= MANY - 1);
        assert_int_equal(rows[1], i < 2 ? 0 : rows[0]);
        free(walked);
        free(found);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_library_costs_its_own_functions),
        cmocka_unit_test(refused_libraries_leave_no_function_behind),
        cmocka_unit_test(an_entry_is_offered_to_no_more_than_can_have_it),
        cmocka_unit_test(trimming_what_is_acknowledged_does_not_walk_the_backlog),
        cmocka_unit_test(trimming_passes_over_pending_entries_from_level_23_on),
        cmocka_unit_test(members_on_an_open_bound_are_not_walked),
        cmocka_unit_test(searches_that_leap_have_the_replies_and_the_charge_of_those_that_step),
        cmocka_unit_test(keys_found_in_memory_are_those_of_a_walk_at_the_same_charge),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
