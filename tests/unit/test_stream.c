/* test_stream.c -- what replies alone do not show of streams: ids as bytes and as text, groups that
 * leave no rows behind, numbers of more than a byte, digests of groups. */

#include "test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/panic.h"
#include "command/stream.h"
#include "command_world.h"
#include "keyspace/cache.h"

#define CACHE_BYTES (8 << 20)

static struct bytes run(struct world *w, const char *format, ...) PRINTF_LIKE(2, 3);
static struct bytes run(struct world *w, const char *format, ...)
{
    char line[256];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    const struct bytes reply = world_run_line(w, line);
    if (*bytes_data(reply) == '-')
        fail_msg("%s: %.*s", line, (int)reply.size, (const char *)reply.data);
    return reply;
}

/* The number that a reply is, or, of an array, that its first element is. */
static int64_t number(struct world *w, const char *line)
{
    const struct bytes reply = run(w, "%s", line);
    const char *at = memchr(reply.data, ':', reply.size);
    assert_non_null(at);
    return strtoll(at + 1, NULL, 10);
}

/* --- ids -------------------------------------------------------------------------------------- */

static struct stream_id random_id(struct prng *p)
{
    static const uint64_t edges[] = {0, 1, 255, 256, UINT64_MAX - 1, UINT64_MAX};
    const uint64_t ms = prng_chance(p, 1, 2) ? edges[prng_below(p, 6)] : prng_next(p);
    const uint64_t seq = prng_chance(p, 1, 2) ? edges[prng_below(p, 6)] : prng_next(p);
    return (struct stream_id){ms, seq};
}

static bool parses_to(const char *text, struct stream_id want)
{
    struct stream_id id;
    return stream_id_parse(bytes_from_string(text), 7, &id) && stream_id_compare(id, want) == 0;
}

static void ids_are_ordered_as_bytes(void **state)
{
    (void)state;
    struct prng p;
    prng_seed(&p, 1);
    for (int i = 0; i < 100000; i++) {
        const struct stream_id a = random_id(&p), b = random_id(&p);
        uint8_t key_a[STREAM_ID_SIZE], key_b[STREAM_ID_SIZE];
        const struct bytes left = stream_id_encode(a, key_a), right = stream_id_encode(b, key_b);
        const int order = stream_id_compare(a, b), by_bytes = bytes_compare(left, right);
        assert_int_equal((order > 0) - (order < 0), (by_bytes > 0) - (by_bytes < 0));
        assert_int_equal(stream_id_compare(stream_id_decode(left), a), 0);
        struct stream_id next = a;
        if (stream_id_next(&next)) {
            assert_true(stream_id_compare(next, a) > 0);
            assert_true(stream_id_previous(&next));
        }
        assert_int_equal(stream_id_compare(next, a), 0);
        char text[STREAM_ID_TEXT];
        snprintf(text, sizeof(text), "%" PRIu64 "-%" PRIu64, a.ms, a.seq);
        assert_true(parses_to(text, a));
    }
    assert_true(parses_to("5", (struct stream_id){5, 7}));
    struct stream_id id = STREAM_ID_MAX;
    assert_false(stream_id_next(&id));
    id = STREAM_ID_MIN;
    assert_false(stream_id_previous(&id));
}

/* Any bytes: no crash; what is taken has digits on both sides and is taken again as it prints. */
static void any_bytes_are_an_id_or_none(void **state)
{
    (void)state;
    static const char letters[] = "0123456789---+ x\n\0" "18446744073709551615";
    struct prng p;
    int taken = 0;
    prng_seed(&p, 2);
    for (int i = 0; i < 300000; i++) {
        char text[200];
        const size_t size = prng_below(&p, prng_chance(&p, 1, 20) ? sizeof(text) : 24);
        for (size_t at = 0; at < size; at++)
            text[at] = prng_chance(&p, 1, 3) ? (char)('0' + prng_below(&p, 10))
                                             : letters[prng_below(&p, sizeof(letters) - 1)];
        struct stream_id id;
        if (!stream_id_parse(bytes_of(text, size), 0, &id))
            continue;
        taken++;
        assert_true(text[0] != '-');
        char printed[STREAM_ID_TEXT];
        snprintf(printed, sizeof(printed), "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
        assert_true(parses_to(printed, id));
    }
    assert_true(taken > 1000);
}

/* --- groups ----------------------------------------------------------------------------------- */

static void add_entries(struct world *w, int count)
{
    for (int i = 1; i <= count; i++)
        run(w, "xadd s %d field value", i);
}

/* Deliveries, claims and acknowledgements of two groups at random. */
static void use_groups(struct world *w, struct prng *p, int steps)
{
    for (int i = 0; i < steps; i++) {
        const int group = (int)prng_below(p, 2), consumer = (int)prng_below(p, 300);
        const int id = 1 + (int)prng_below(p, 400);
        switch (prng_below(p, 7)) {
        case 0:
            run(w, "xreadgroup group g%d c%d count 3 streams s >", group, consumer);
            break;
        case 1:
            run(w, "xclaim s g%d c%d 0 %d %d force justid", group, consumer, id, id + 1);
            break;
        case 2: run(w, "xack s g%d %d %d", group, id, id + 1); break;
        case 3: run(w, "xautoclaim s g%d c%d 0 %d count 2", group, consumer, id); break;
        case 4: run(w, "xgroup createconsumer s g%d c%d", group, consumer); break;
        case 5: run(w, "xgroup delconsumer s g%d c%d", group, consumer); break;
        default: run(w, "xgroup setid s g%d %d", group, id); break;
        }
    }
}

/* Pending ones of a group: as many by the group, by its consumers, and one by one. */
static void check_counts(struct world *w, int group)
{
    char line[64];
    snprintf(line, sizeof(line), "xpending s g%d", group);
    const int64_t pending = number(w, line);
    snprintf(line, sizeof(line), "xpending s g%d - + 100000", group);
    struct bytes reply = run(w, "%s", line);
    assert_int_equal(strtoll((const char *)reply.data + 1, NULL, 10), pending);
    int64_t by_consumer = 0;
    for (int consumer = 0; consumer < 300; consumer++) {
        reply = run(w, "xpending s g%d - + 100000 c%d", group, consumer);
        by_consumer += strtoll((const char *)reply.data + 1, NULL, 10);
    }
    assert_int_equal(by_consumer, pending);
}

static void groups_leave_nothing_behind(void **state)
{
    (void)state;
    for (int entries = 20; entries <= 400; entries += 380) { /* packed to begin with; rows */
        struct world w;
        struct prng p;
        world_open(&w, CACHE_BYTES);
        prng_seed(&p, 3);
        add_entries(&w, entries);
        run(&w, "xgroup create s g0 0");
        run(&w, "xgroup destroy s g0"); /* the meta row has grown by nothing from here on */
        run(&w, "copy s plain");
        for (int round = 0; round < 5; round++) {
            run(&w, "xgroup create s g0 0");
            run(&w, "xgroup create s g1 0");
            use_groups(&w, &p, 600);
            check_counts(&w, 0);
            check_counts(&w, 1);
            run(&w, "xgroup destroy s g0");
            run(&w, "xgroup destroy s g1");
        }
        /* in rows both: the forms differ in size */
        run(&w, "xgroup create plain g0 0");
        for (int i = 0; i < 130; i++)
            run(&w, "xgroup createconsumer plain g0 c%d", i);
        run(&w, "xgroup destroy plain g0");
        assert_int_equal(number(&w, "memory usage s") + (int64_t)strlen("plain") - 1,
                         number(&w, "memory usage plain"));
        world_close(&w);
    }
}

/* More than 255 groups and more than 65535 consumers: each has what is its own. */
static void numbers_of_many_bytes_keep_apart(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    add_entries(&w, 3);
    for (int i = 0; i < 600; i++) {
        run(&w, "xgroup create s g%d 0", i);
        run(&w, "xreadgroup group g%d c count %d streams s >", i, 1 + i % 3);
    }
    for (int i = 0; i < 600; i += 2)
        run(&w, "xgroup destroy s g%d", i);
    for (int i = 1; i < 600; i += 2) {
        char line[64];
        snprintf(line, sizeof(line), "xpending s g%d", i);
        assert_int_equal(number(&w, line), 1 + i % 3);
    }
    for (int i = 0; i < 70000; i++)
        run(&w, "xgroup createconsumer s g1 x%d", i);
    run(&w, "xgroup create s late 0");
    run(&w, "xreadgroup group late c streams s >");
    run(&w, "xgroup delconsumer s g1 c");
    assert_int_equal(number(&w, "xpending s late"), 3);
    assert_int_equal(number(&w, "xpending s g1"), 0);
    world_close(&w);
}

static void check_digests(struct world *w, bool same)
{
    const struct bytes reply = run(w, "debug digest-value a b");
    const char *text = reply.data; /* *2, then twice + and 40 digits */
    const bool equal = memcmp(text + 5, text + 5 + 43, 40) == 0;
    assert_int_equal(reply.size, 4 + 2 * 43);
    if (equal != same)
        fail_msg("digests: %.*s", (int)reply.size, text);
}

static void digests_know_groups_but_no_numbers(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    for (int i = 0; i < 2; i++) {
        const char *key = i == 0 ? "a" : "b";
        run(&w, "xadd %s 1-1 f v", key);
        run(&w, "xadd %s 2-1 f v", key);
        run(&w, "xgroup create %s %s 0", key, i == 0 ? "g" : "h");
        run(&w, "xgroup create %s %s 0", key, i == 0 ? "h" : "g");
    }
    check_digests(&w, true);
    static const char *const steps[] = {
        "xgroup createconsumer %s g alice", "xreadgroup group g bob count 1 streams %s >",
        "xreadgroup group g bob streams %s 0", "xclaim %s g alice 0 1-1 justid retrycount 5",
        "xclaim %s g alice 0 1-1 justid time 1000", "xack %s g 1-1", "xgroup setid %s h 1-1",
        "xgroup setid %s h 1-1 entriesread 4", "xgroup delconsumer %s g bob", "xsetid %s 9-9",
        "xgroup destroy %s g",
    };
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        char line[128];
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        snprintf(line, sizeof(line), steps[i], "a");
        run(&w, "%s", line);
        check_digests(&w, false);
        snprintf(line, sizeof(line), steps[i], "b");
#pragma GCC diagnostic pop
        run(&w, "%s", line);
        check_digests(&w, true);
    }
    world_close(&w);
}

/* --- what is gone costs nothing --------------------------------------------------------------- */

#define ROUNDS 12000

/* Processor time of ROUNDS times the lines, in each of which %d is the round. has_slow: the first
 * entry stays pending. */
static double time_of(const char *const lines[], bool has_slow)
{
    struct world w;
    world_open(&w, CACHE_BYTES);
    run(&w, "xgroup create s g 0 mkstream");
    run(&w, "xadd s 1 f v");
    run(&w, "xreadgroup group g c streams s >"); /* never acknowledged */
    if (!has_slow)
        run(&w, "xack s g 1");
    run(&w, "xgroup create s other 0");
    for (int i = 0; i < 200; i++) /* so that it is in rows */
        run(&w, "xgroup createconsumer s other c%d", i);
    const clock_t begun = clock();
    for (int i = 2; i < ROUNDS; i++)
        for (size_t n = 0; lines[n] != NULL; n++) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
            char line[128];
            snprintf(line, sizeof(line), lines[n], i);
#pragma GCC diagnostic pop
            run(&w, "%s", line);
        }
    const clock_t ended = clock();
    world_close(&w);
    return (double)(ended - begun) / CLOCKS_PER_SEC;
}

/* Streams that are trimmed as they grow, and groups that acknowledge what they read, leave deleted
 * rows behind; whoever walks past them at each command takes a hundred times as long. */
static void deleted_rows_are_not_walked(void **state)
{
    (void)state;
    static const char *const plain[] = {"xadd s %d f v", "xlen s", "xlen s", "xlen s", NULL};
    static const char *const trimmed[] = {
        "xadd s maxlen 10 %d f v", "xread count 1 streams s 0", "xrange s - + count 1",
        "xinfo stream s", NULL};
    static const char *const deleted[] = {
        "xadd s %d f v", "xinfo groups s", "xdel s %d", "xrange s - + count 1", NULL};
    static const char *const acknowledged[] = {
        "xadd s %d f v", "xreadgroup group g c count 1 streams s >", "xpending s g - + 10",
        "xautoclaim s g c 0 0 justid", "xreadgroup group g c streams s 0", "xack s g %d",
        "xpending s g", NULL};
    static const char *const behind_slow[] = {
        "xadd s %d f v", "xreadgroup group g c count 1 streams s >", "xack s g %d", NULL};
    const double limit = 40 * time_of(plain, false);
    assert_true(time_of(trimmed, false) < limit);
    assert_true(time_of(deleted, false) < limit);
    assert_true(time_of(acknowledged, false) < limit);
    assert_true(time_of(behind_slow, true) < limit);
}

static uint64_t rows_asked_for(const struct world *w)
{
    struct cache_stats stats;
    cache_stats(w->cache, &stats);
    return stats.hits + stats.misses;
}

/* Behind the expired id of a quiet producer lie all that a busy one has pushed out. */
static void forgotten_ids_of_producers_are_not_looked_up(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    run(&w, "config set newer-replies yes");
    run(&w, "xadd s idmp quiet 1 * f v");
    w.clock_ms += 50000;
    for (int i = 0; i < 3000; i++)
        run(&w, "xadd s idmp busy %d * f v", i);
    w.clock_ms += 50000;
    const uint64_t before = rows_asked_for(&w), touched = keyspace_touched(w.keyspace);
    const char *reply = arena_string(&w.arena, run(&w, "xinfo stream s"));
    assert_non_null(strstr(reply, "pids-tracked\r\n:1\r\n$12\r\niids-tracked\r\n:100\r\n"));
    assert_in_range(rows_asked_for(&w) - before, 1, 20);
    assert_int_equal(keyspace_touched(w.keyspace) - touched, 2907); /* as in ead3088 */
    world_close(&w);
}

/* An XADD forgets only a few expired ids, so the row of the one it names may still be there. */
static void an_expired_id_is_taken_again_before_its_row_goes(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    run(&w, "config set newer-replies yes");
    for (int i = 0; i < 30; i++)
        run(&w, "xadd s idmp p %d * f v", i);
    w.clock_ms += 200000;
    for (int again = 0; again < 2; again++) {
        run(&w, "xadd s idmp p 20 * f v"); /* with later ids of its producer behind it */
        run(&w, "xadd s idmp p 29 * f v");
        assert_int_equal(number(&w, "xlen s"), 32);
    }
    const char *reply = arena_string(&w.arena, run(&w, "xinfo stream s"));
    assert_non_null(strstr(reply, "pids-tracked\r\n:1\r\n$12\r\niids-tracked\r\n:2\r\n"));
    world_close(&w);
}

/* A command that would deliver more than the setting allows says so and changes nothing. */
static void what_is_too_much_is_refused(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    add_entries(&w, 500);
    run(&w, "xgroup create s g 0");
    run(&w, "config set apply-rows-max 300");
    static const char refusal[] = "-ERR this could write more elements than apply-rows-max allows";
    struct bytes reply = world_run_line(&w, "xreadgroup group g c streams s >");
    assert_true(bytes_has_prefix(reply, BYTES(refusal)));
    reply = world_run_line(&w, "xreadgroup group g c count 400 streams s >");
    assert_true(bytes_has_prefix(reply, BYTES(refusal)));
    assert_int_equal(number(&w, "xpending s g"), 0);
    run(&w, "xreadgroup group g c count 250 streams s >");
    run(&w, "xreadgroup group g c streams s >"); /* fewer are left */
    assert_int_equal(number(&w, "xpending s g"), 500);
    reply = world_run_line(&w, "xgroup destroy s g");
    assert_true(bytes_has_prefix(reply, BYTES(refusal)));
    reply = world_run_line(&w, "xgroup delconsumer s g c");
    assert_true(bytes_has_prefix(reply, BYTES(refusal)));
    reply = world_run_line(&w, "xautoclaim s g d 0 - count 301");
    assert_true(bytes_has_prefix(reply, BYTES(refusal)));
    assert_int_equal(number(&w, "xpending s g"), 500);
    run(&w, "xautoclaim s g d 0 - count 250 justid");
    run(&w, "xgroup delconsumer s g c");
    run(&w, "xgroup destroy s g");
    world_close(&w);
}

/* Entries 1 to 11, of which the first node ended with 1000 once. */
static void take_back_an_id(struct world *w)
{
    run(w, "del s");
    run(w, "xadd s 1 f v");
    run(w, "xadd s 2 f v");
    run(w, "xadd s 1000 f v");
    run(w, "xdel s 1000");
    run(w, "xsetid s 2");
    for (int id = 3; id <= 11; id++)
        run(w, "xadd s %d f v", id);
}

static void trimming_passes_a_node_whose_last_id_was_taken_back(void **state)
{
    (void)state;
    static const char *const trims[] = {
        "xtrim s minid 8",        "xtrim s maxlen 4",        "xtrim s minid 8 delref",
        "xtrim s maxlen 4 acked", "xtrim s maxlen 4 delref",
    };
    struct world w;
    world_open(&w, CACHE_BYTES);
    run(&w, "config set stream-node-max-entries 3");
    for (size_t i = 0; i < ARRAY_COUNT(trims); i++) {
        take_back_an_id(&w);
        assert_int_equal(number(&w, trims[i]), 7);
        assert_true(bytes_has_prefix(run(&w, "xrange s - +"), BYTES("*4\r\n*2\r\n$3\r\n8-0")));
        assert_int_equal(number(&w, "xtrim s minid 5000"), 4);
    }
    world_close(&w);
}

/* A command on stream s, whose entries are mostly pending; *last is the id of the newest. */
static void draw_step(struct prng *p, int *last, struct buf *line)
{
    const int g = (int)prng_below(p, 2), n = (int)prng_below(p, 8);
    const int id = *last - (int)prng_below(p, (uint64_t)MIN(*last, 40) + 1);
    const uint64_t kind = prng_below(p, prng_chance(p, 1, 4) ? 20 : 12);
    buf_reset(line);
    switch (kind) {
    case 0: buf_printf(line, "xadd s acked maxlen %d %d f v", n, ++*last); break;
    case 1: case 2: case 3: buf_printf(line, "xadd s %d f v", ++*last); break;
    case 4: case 5: buf_printf(line, "xreadgroup group g%d c%d streams s >", g, n); break;
    case 6: case 7: buf_printf(line, "xack s g%d %d", g, id); break;
    case 8: buf_printf(line, "xtrim s maxlen %d acked", 4 * n); break;
    case 9: buf_printf(line, "xtrim s maxlen ~ 0 limit %d acked", n); break;
    case 10: buf_printf(line, "xtrim s minid %d acked", id); break;
    case 11: buf_printf(line, "xreadgroup group g%d c count 1 noack streams s >", g); break;
    case 12: buf_printf(line, "xackdel s g%d acked ids 1 %d", g, id); break;
    case 13: buf_printf(line, "xdel s %d", id); break;
    case 14: buf_printf(line, "xgroup delconsumer s g%d c%d", g, n); break;
    case 15: buf_printf(line, "xgroup setid s g%d %d", g, id); break;
    case 16: buf_printf(line, "xgroup destroy s g%d", g); break;
    case 17: buf_printf(line, "xtrim s maxlen %d %s", 10 * n, g ? "delref" : "keepref"); break;
    default: buf_printf(line, "xgroup create s g%d %d mkstream", g, id); break;
    }
    buf_append_u8(line, '\0');
}

static void passing_over_held_nodes_changes_no_reply(void **state)
{
    (void)state;
    struct world plain, passing;
    struct buf line = {0};
    struct prng p;
    int last = 0;
    prng_seed(&p, 4);
    world_open(&plain, CACHE_BYTES);
    world_open(&passing, CACHE_BYTES);
    plain.level = STREAM_LEVEL_HELD - 1;
    passing.level = STREAM_LEVEL_HELD;
    for (int step = 0; step < 20000; step++) {
        if (step % 500 == 0)
            plain.settings.stream_node_max_entries = passing.settings.stream_node_max_entries =
                1 + prng_below(&p, 5);
        draw_step(&p, &last, &line);
        const char *const lines[] = {(const char *)buf_data(&line), "xlen s"};
        for (size_t i = 0; i < ARRAY_COUNT(lines); i++)
            if (!bytes_equal(world_run_line(&plain, lines[i]), world_run_line(&passing, lines[i])))
                fail_msg("step %d: %s", step, lines[0]);
    }
    buf_clear(&line);
    world_close(&plain);
    world_close(&passing);
}

/* Scripts pay for what is touched: all versions must count alike. The figures are those of a walk
 * that begins anew at each node. */
static void trimming_is_charged_as_by_older_versions(void **state)
{
    (void)state;
    static const char *const trims[] = {"MAXLEN 195", "MAXLEN ~ 150",  "MINID 77",
                                        "MINID 79",   "MINID ~ 200 LIMIT 30", "MAXLEN 3",
                                        "MAXLEN 0"};
    static const struct {
        int node_entries;
        uint64_t touched[ARRAY_COUNT(trims)];
    } cases[] = {{1, {50, 225, 52, 7, 151, 530, 14}},
                 {4, {29, 128, 33, 5, 88, 305, 8}},
                 {100, {23, 1, 113, 5, 42, 240, 8}}};
    for (size_t c = 0; c < ARRAY_COUNT(cases); c++) {
        struct world w;
        world_open(&w, CACHE_BYTES);
        run(&w, "CONFIG SET stream-node-max-entries %d", cases[c].node_entries);
        for (int i = 1; i <= 240; i++)
            run(&w, "XADD s %d f v", i);
        for (int i = 1; i <= 240; i += 7) /* also first entries of nodes */
            run(&w, "XDEL s %d", i);
        for (size_t i = 0; i < ARRAY_COUNT(trims); i++) {
            const uint64_t before = keyspace_touched(w.keyspace);
            run(&w, "XTRIM s %s", trims[i]);
            assert_int_equal(keyspace_touched(w.keyspace) - before, cases[c].touched[i]);
        }
        world_close(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_are_ordered_as_bytes),
        cmocka_unit_test(any_bytes_are_an_id_or_none),
        cmocka_unit_test(groups_leave_nothing_behind),
        cmocka_unit_test(numbers_of_many_bytes_keep_apart),
        cmocka_unit_test(digests_know_groups_but_no_numbers),
        cmocka_unit_test(deleted_rows_are_not_walked),
        cmocka_unit_test(forgotten_ids_of_producers_are_not_looked_up),
        cmocka_unit_test(an_expired_id_is_taken_again_before_its_row_goes),
        cmocka_unit_test(what_is_too_much_is_refused),
        cmocka_unit_test(trimming_passes_a_node_whose_last_id_was_taken_back),
        cmocka_unit_test(passing_over_held_nodes_changes_no_reply),
        cmocka_unit_test(trimming_is_charged_as_by_older_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
