/* test_elements.c -- collections beyond single replies: scans while elements come and go, draws
 * by chance, destinations among their sources, limits, and what commands on large objects touch. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/encode.h"
#include "command/elements.h"
#include "command/list.h"
#include "command_world.h"
#include "keyspace/cache.h"
#include "keyspace/keyspace.h"
#include "kv/kv.h"

#define CACHE_BYTES (64 << 20)
#define NUMBERS_MAX 6000
#define BATCH 1000

/* --- commands and replies --------------------------------------------------------------------- */

static struct bytes run(struct world *w, const char *format, ...) PRINTF_LIKE(2, 3);
static struct bytes run(struct world *w, const char *format, ...)
{
    char line[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    return world_run_line(w, line);
}

static void check(struct world *w, const char *line, const char *want)
{
    const struct bytes got = world_run_line(w, line);
    if (!bytes_equal(got, bytes_from_string(want)))
        fail_msg("%s: %.*s, not %.500s", line, (int)MIN(got.size, 500), (const char *)got.data,
                 want);
}

/* command key m0 [m0] m1 [m1] ... for the numbers first .. end - 1. */
static void add_numbers(struct world *w, const char *command, const char *key, int first, int end)
{
    static char words[BATCH][16];
    static struct bytes args[2 + 2 * BATCH];
    const int copies = *command == 'h' ? 2 : 1;
    args[0] = bytes_from_string(command);
    args[1] = bytes_from_string(key);
    while (first < end) {
        uint32_t count = 2;
        for (int i = 0; i < BATCH && first < end; i++, first++) {
            snprintf(words[i], sizeof(words[i]), "m%d", first);
            for (int copy = 0; copy < copies; copy++)
                args[count++] = bytes_from_string(words[i]);
        }
        const struct bytes reply = world_run(w, args, count);
        assert_int_not_equal(*bytes_data(reply), '-');
    }
}

/* The numbers n of the bulks "mn" in a reply, counted; returns how many there were. */
static int count_numbers(struct bytes reply, int seen[NUMBERS_MAX])
{
    char *text = strndup(reply.data, reply.size);
    int count = 0;
    /* Not strstr(): under ASan each call measures the rest of the text. */
    for (const char *at = text; *at != '\0'; at++) {
        if (at[0] != '\n' || at[1] != 'm')
            continue;
        const int number = atoi(at + 2);
        assert_in_range(number, 0, NUMBERS_MAX - 1);
        seen[number]++;
        count++;
    }
    free(text);
    return count;
}

/* --- scans ------------------------------------------------------------------------------------ */

static uint64_t scan_cursor(struct bytes reply)
{
    const uint64_t cursor = strtoull((const char *)memchr(bytes_data(reply) + 4, '\n', 8) + 1,
                                     NULL, 10); /* behind "*2\r\n$n\r\n" */
    assert_true(cursor <= (uint64_t)1 << 52);
    return cursor;
}

/* Elements 0 .. 2999 stay; others come and go at each step. */
static void check_scan(const char *scan, const char *add, const char *remove)
{
    struct world w;
    int seen[NUMBERS_MAX] = {0}, steps = 0;
    uint64_t cursor = 0;
    world_open(&w, CACHE_BYTES);
    add_numbers(&w, add, "k", 0, 3000);
    do {
        const struct bytes reply = run(&w, "%s k %llu count 20", scan, (unsigned long long)cursor);
        cursor = scan_cursor(reply);
        count_numbers(reply, seen);
        for (int i = 0; i < 10; i++)
            run(&w, "%s k m%d", remove, 3000 + (steps * 7 + i) % 1000);
        add_numbers(&w, add, "k", 3000 + steps % 990, 3000 + steps % 990 + 10);
        steps++;
    } while (cursor != 0);
    for (int i = 0; i < 3000; i++)
        assert_int_equal(seen[i], *scan == 'h' ? 2 : 1); /* field and value */
    assert_in_range(steps, 150, 200); /* 20 at a time */
    world_close(&w);
}

static void hscan_gives_what_stays_once(void **state)
{
    (void)state;
    check_scan("hscan", "hset", "hdel");
}

static void sscan_gives_what_stays_once(void **state)
{
    (void)state;
    check_scan("sscan", "sadd", "srem");
}

/* A long offset is gone by rank: it has to end where a range of ranks begins. */
static void a_long_offset_gives_what_a_walk_gives(void **state)
{
    (void)state;
    static const int sizes[] = {100, 700}; /* packed, and in rows */
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        const int size = sizes[i], offsets[] = {64, 65, size - 11, size - 10, size};
        struct world w;
        world_open(&w, CACHE_BYTES);
        for (int n = 0; n < size; n++)
            run(&w, "zadd z %d m%d", n, n);
        for (size_t n = 0; n < 2 * ARRAY_COUNT(offsets); n++) {
            const int offset = offsets[n / 2];
            const char *order = n % 2 == 0 ? "" : "rev";
            const int rank = 10 + offset;
            const struct bytes ranks = run(&w, "zrange z %d %d %s", rank, rank + 2, order);
            char *want = strndup(ranks.data, ranks.size);
            const struct bytes got =
                run(&w, "zrange z %d %s byscore %s limit %d 3", n % 2 == 0 ? 10 : size - 11,
                    n % 2 == 0 ? "+inf" : "-inf", order, offset);
            assert_string_equal(arena_string(&w.arena, got), want);
            free(want);
        }
        check(&w, "zrange z 0 64 byscore limit 65 1", "*0\r\n");
        check(&w, "zrange z 1 +inf byscore limit 9223372036854775807 1", "*0\r\n");
        world_close(&w);
    }
}

static void scans_end_behind_the_last_cursor(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    add_numbers(&w, "sadd", "k", 0, 200);
    check(&w, "sscan k 4503599627370496", "*2\r\n$1\r\n0\r\n*0\r\n");
    check(&w, "sscan k 18446744073709551615", "*2\r\n$1\r\n0\r\n*0\r\n");
    world_close(&w);
}

/* --- chance ----------------------------------------------------------------------------------- */

/* Pearson's chi-square of count cells that should be equal. */
static double chi_square(const int *seen, int count, int total)
{
    const double expected = (double)total / count;
    double sum = 0;
    for (int i = 0; i < count; i++)
        sum += (seen[i] - expected) * (seen[i] - expected) / expected;
    return sum;
}

/* Sizes below, at and above which drawing works in another way. */
static const struct {
    int size;
    double excess; /* of chi-square over what even draws give on average (= size - 1) */
} draws[] = {
    {20, 3.0}, {128, 2.0}, {600, 1.5}, {1024, 1.5},
    {3000, 3.0}, /* by seeks: not quite even (ARCHITECTURE §6.3) */
};

static void check_even(const char *command, int size, double excess)
{
    struct world w;
    int seen[NUMBERS_MAX] = {0}, total = 0;
    world_open(&w, CACHE_BYTES);
    add_numbers(&w, command[0] == 'h' ? "hset" : "sadd", "k", 0, size);
    while (total < 20 * size)
        total += count_numbers(world_run_line(&w, command), seen);
    const double value = chi_square(seen, size, total);
    if (value > excess * (size - 1))
        fail_msg("%s of %d: chi-square %.1f", command, size, value);
    world_close(&w);
}

static void random_elements_are_drawn_evenly(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(draws); i++) {
        check_even("srandmember k", draws[i].size, draws[i].excess);
        check_even("srandmember k -10", draws[i].size, draws[i].excess);
        check_even("srandmember k 10", draws[i].size, draws[i].excess);
        check_even("hrandfield k 19", draws[i].size, draws[i].excess);
    }
}

/* Of 6000 members, those that the first steps of a scan give have gone. */
static void check_drained(int gone, uint32_t popped_sum)
{
    struct world w;
    int is_gone[NUMBERS_MAX] = {0}, seen[NUMBERS_MAX] = {0}, left = 0;
    uint32_t sum = 0;
    world_open(&w, CACHE_BYTES);
    add_numbers(&w, "sadd", "k", 0, NUMBERS_MAX);
    count_numbers(run(&w, "sscan k 0 count %d", gone), is_gone);
    for (int n = 0; n < NUMBERS_MAX; n++)
        if (is_gone[n] != 0)
            run(&w, "srem k m%d", n);
    const int total = count_numbers(run(&w, "srandmember k -%d", 20 * (NUMBERS_MAX - gone)), seen);
    for (int n = 0; n < NUMBERS_MAX; n++)
        if (is_gone[n] == 0)
            seen[left++] = seen[n];
    assert_int_equal(left, NUMBERS_MAX - gone);
    assert_in_range((uint64_t)chi_square(seen, left, total), 0, 3 * left);
    prng_seed(&w.chance, 1);
    for (int i = 0; i < 20; i++)
        sum = crc32c(sum, run(&w, "spop k"));
    assert_int_equal(sum, popped_sum);

    int is_first[NUMBERS_MAX] = {0}, popped[NUMBERS_MAX] = {0}, popped_first = 0;
    keyspace_draw_outside_holes(w.keyspace, true);
    count_numbers(run(&w, "sscan k 0 count 100"), is_first);
    for (int i = 0; i < 100; i++)
        count_numbers(run(&w, "spop k"), popped);
    for (int n = 0; n < NUMBERS_MAX; n++)
        popped_first += is_first[n] * popped[n];
    assert_in_range(popped_first, 0, 3 * 100 * 100 / left + 3);
    world_close(&w);
}

/* The sums are of d3d6e79: below level 21 writes draw as there. */
static void reads_draw_evenly_from_a_set_that_a_scan_has_drained(void **state)
{
    (void)state;
    check_drained(600, 1442228549);
    check_drained(4800, 168131890);
}

static void samples_are_even(void **state)
{
    (void)state;
    check_even("srandmember k 32", 1025, 1.15);
    check_even("srandmember k 90", 3000, 1.15);
    check_even("hrandfield k 150", 5000, 1.15);
}

/* By walks, seeks and samples: as many as wanted, all different members; SPOP takes those. */
static void counted_draws_are_different_members(void **state)
{
    (void)state;
    static const int counts[] = {1, 5, 19, 90, 127, 500, 2999, 3000, 5000};
    for (size_t i = 0; i < ARRAY_COUNT(draws); i++)
        for (size_t j = 0; j < ARRAY_COUNT(counts); j++) {
            struct world w;
            const int size = draws[i].size, want = MIN(size, counts[j]);
            int drawn[NUMBERS_MAX] = {0}, all[NUMBERS_MAX] = {0};
            world_open(&w, CACHE_BYTES);
            add_numbers(&w, "sadd", "k", 0, size);
            assert_int_equal(count_numbers(run(&w, "srandmember k %d", counts[j]), drawn),
                             want);
            for (int n = 0; n < NUMBERS_MAX; n++)
                assert_in_range(drawn[n], 0, n < size ? 1 : 0);
            assert_int_equal(count_numbers(run(&w, "spop k %d", counts[j]), all), want);
            assert_int_equal(count_numbers(run(&w, "smembers k"), all), size - want);
            for (int n = 0; n < size; n++)
                assert_int_equal(all[n], 1);
            world_close(&w);
        }
}

/* A client cannot keep a node busy for ever, as it can in Redis. */
static void negative_counts_have_a_limit(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    check(&w, "sadd k 1", ":1\r\n");
    check(&w, "srandmember k -1000001", "-ERR value is out of range\r\n");
    assert_int_equal(run(&w, "srandmember k -1000000").size, 7000010);
    world_close(&w);
}

/* WATCH compares stamps: SMOVE of what the destination has leaves its alone (upstream: "SMOVE only
 * notify dstset when the addition is successful"). */
static void smove_of_what_is_there_leaves_the_stamp(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    check(&w, "sadd from a b", ":2\r\n");
    check(&w, "sadd to a", ":1\r\n"); /* entry 2, request 1 */
    check(&w, "smove from to a", ":1\r\n");
    check(&w, "watch to", "*1\r\n*2\r\n:0\r\n:8193\r\n");
    check(&w, "smove from to b", ":1\r\n");
    check(&w, "watch to", "*1\r\n*2\r\n:0\r\n:16385\r\n");
    world_close(&w);
}

/* --- results of several sets ------------------------------------------------------------------ */

/* The destination is read as a source to the end, packed or in rows, whatever became of it. */
static void a_destination_may_be_a_source(void **state)
{
    (void)state;
    static const int sizes[] = {50, 700};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++)
        for (size_t cache = 0; cache < 2; cache++) {
            struct world w;
            int seen[NUMBERS_MAX] = {0};
            const int size = sizes[i];
            world_open(&w, cache == 0 ? 0 : CACHE_BYTES);
            add_numbers(&w, "sadd", "a", 0, size);
            add_numbers(&w, "sadd", "b", size / 2, 2 * size);
            run(&w, "pexpire a 100000");
            run(&w, "sunionstore a b a");
            assert_int_equal(count_numbers(run(&w, "smembers a"), seen), 2 * size);
            run(&w, "sdiffstore a a b");
            assert_int_equal(count_numbers(run(&w, "smembers a"), seen), size / 2);
            run(&w, "sunionstore b b a");
            run(&w, "sinterstore b a b");
            assert_int_equal(count_numbers(run(&w, "smembers b"), seen), size / 2);
            for (int n = 0; n < 2 * size; n++)
                assert_int_equal(seen[n], n < size / 2 ? 3 : 1);
            check(&w, "ttl a", ":-1\r\n");
            check(&w, "sdiffstore a a b", ":0\r\n");
            check(&w, "exists a", ":0\r\n");
            check(&w, "dbsize", ":1\r\n");
            world_close(&w);
        }
}

/* Redis would hold it as an intset; ours lies in rows, ordered by hash. */
static void intsets_in_rows_come_by_number(void **state)
{
    (void)state;
    struct world w;
    struct buf want = {0};
    world_open(&w, CACHE_BYTES);
    buf_append_string(&want, "*400\r\n");
    for (int i = 399; i >= 0; i--)
        run(&w, "sadd k %d", (i - 200) * 1000003);
    for (int i = 0; i < 400; i++) {
        char digits[INT64_DIGITS];
        const struct bytes number = bytes_from_int64((i - 200) * 1000003, digits);
        buf_printf(&want, "$%zu\r\n%.*s\r\n", number.size, (int)number.size,
                   (const char *)number.data);
    }
    check(&w, "object encoding k", "$6\r\nintset\r\n");
    buf_append_u8(&want, '\0');
    check(&w, "smembers k", (const char *)buf_data(&want));
    check(&w, "sunion k nokey k", (const char *)buf_data(&want));
    check(&w, "sdiff k nokey", (const char *)buf_data(&want));
    check(&w, "sinter k k", (const char *)buf_data(&want));
    buf_clear(&want);
    world_close(&w);
}

static void results_over_apply_rows_max_are_refused(void **state)
{
    (void)state;
    static const char refusal[] =
        "-ERR this could write more elements than apply-rows-max allows\r\n";
    struct world w;
    world_open(&w, CACHE_BYTES);
    check(&w, "sadd a 1 2 3 4", ":4\r\n");
    check(&w, "sadd b 4 5 6", ":3\r\n");
    w.settings.apply_rows_max = 2;
    check(&w, "sunionstore d a b", refusal);
    check(&w, "sdiffstore d a b", refusal);
    check(&w, "sinterstore d a b", refusal);
    check(&w, "spop a 3", refusal);
    check(&w, "exists d", ":0\r\n");
    check(&w, "scard a", ":4\r\n");
    w.settings.apply_rows_max = 3;
    check(&w, "sinterstore d a b", ":1\r\n");
    check(&w, "sdiffstore d b a", ":2\r\n");

    check(&w, "rpush l 1 1 2 1 1 2", ":6\r\n");
    check(&w, "zadd z 1 a 2 b 3 c 4 d 5 e", ":5\r\n");
    check(&w, "lrem l 0 1", refusal);
    check(&w, "lrem l -4 1", refusal);
    check(&w, "sort l store d", refusal);
    check(&w, "lmovem l d left left count 2 bulk", refusal);
    check(&w, "zrangestore d z 0 3", refusal);
    check(&w, "zremrangebyrank z 0 3", refusal);
    check(&w, "geosearchstore d z frommember a byradius 1 km", refusal);
    check(&w, "scard d", ":2\r\n");
    check(&w, "zcard z", ":5\r\n");
    check(&w, "lrem l 0 2", ":2\r\n"); /* what goes counts, not what is looked at */
    check(&w, "llen l", ":4\r\n");
    world_close(&w);
}

/* --- cost ------------------------------------------------------------------------------------- */

#define LARGE 100000

/* Rows that a command looked up, and rows that it changed. */
struct cost {
    uint64_t lookups;
    int64_t changed;
};

static struct cost cost_of(struct world *w, const char *line)
{
    struct cache_stats before, after;
    cache_stats(w->cache, &before);
    const struct bytes reply = world_run_line(w, line);
    cache_stats(w->cache, &after);
    if (*bytes_data(reply) == '-')
        fail_msg("%s: %.*s", line, (int)reply.size, (const char *)reply.data);
    return (struct cost){after.hits + after.misses - before.hits - before.misses,
                         (int64_t)after.dirty_rows - (int64_t)before.dirty_rows};
}

static void commands_on_large_objects_touch_what_they_must(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        uint64_t lookups;
    } cases[] = {
        {"hget hash m77", 8},           {"hset hash m77 x", 8},       {"hset hash new x", 8},
        {"hdel hash m5 m6 m7", 16},     {"hincrby hash count 1", 8},  {"hlen hash", 8},
        {"hmget hash m1 m2 m3 m4", 16}, {"hscan hash 0", 8},          {"hrandfield hash", 8},
        {"hrandfield hash 5 withvalues", 16},                         {"hrandfield hash -5", 16},
        {"sadd set m77 new", 16},       {"srem set m5 m6", 16},       {"sismember set m9", 8},
        {"smove set small m10", 16},    {"spop set", 8},              {"spop set 5", 32},
        {"srandmember set 5", 16},      {"sscan set 0 count 50", 8},  {"sinter set small", 32},
        {"sinter set hugeless", 8},     {"sintercard 2 set set2 limit 5", 200},
        {"sdiff small set", 32},        {"sinterstore d set set2 small", 64},
        {"zadd zset 5 m77 6 new", 32},  {"zincrby zset 1 m78", 16},   {"zscore zset m78", 8},
        {"zrem zset m79", 16},          {"zcard zset", 8},            {"zrandmember zset 3", 16},
        {"zrange zset -5 -1", 8},       {"zrangebyscore zset 1 9 limit 0 3", 8},
        {"zpopmin zset 5", 32},         {"zremrangebyrank zset -3 -1", 32},
        {"zinter 2 zset small", 32},    {"zremrangebyscore zset -inf inf", 8},
        {"rpush list x", 8},            {"lpop list", 8},             {"lindex list 40000", 8},
        {"lset list 40000 x", 8},       {"lrange list -9 -1", 8},     {"lpop list 5", 16},
        {"lmove list list left right", 16},                           {"ltrim list 1 -2", 16},
        {"lrem list -1 m49999", 16},    {"lpush list x", 16},         {"rpop list", 16},
        {"ltrim list 40000 40003", 16}, {"spop set2 200000", 8},
        {"del hash", 8},              {"rename set other", 8},
    };
    struct world w;
    world_open(&w, CACHE_BYTES);
    add_numbers(&w, "hset", "hash", 0, LARGE);
    add_numbers(&w, "sadd", "set", 0, LARGE);
    add_numbers(&w, "sadd", "set2", LARGE / 2, 3 * LARGE / 2);
    run(&w, "zunionstore zset 1 set");
    add_numbers(&w, "rpush", "list", 0, LARGE);
    run(&w, "sadd small m1 m2 m99999 x y z");
    run(&w, "hset hash count 1");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const struct cost cost = cost_of(&w, cases[i].line);
        if (cost.lookups > cases[i].lookups || cost.changed > 16)
            fail_msg("%s: %d rows looked up, %d more changed", cases[i].line, (int)cost.lookups,
                     (int)cost.changed);
    }
    world_close(&w);
}

static bool next_row(void *cut, struct kv_row *row)
{
    return cache_cut_next(cut, row);
}

static void flush(struct world *w)
{
    struct error e;
    struct cache_cut *cut = cache_cut(w->cache);
    const struct kv_ingest ingest = {.next = next_row, .context = cut};
    assert_int_equal(kv_ingest(w->kv, &ingest, &e), STATUS_OK);
    cache_clean(w->cache, cut);
}

struct trimmed {
    uint64_t store_work, touched, digest;
};

/* Of a flushed list, of which memory has so many elements at each end. */
static struct trimmed trim_flushed(int in_memory)
{
    struct world w;
    world_open(&w, 0);
    keyspace_delete_spans(w.keyspace, true);
    add_numbers(&w, "rpush", "list", 0, 10000);
    flush(&w);
    cache_turn(w.cache);
    cache_resize(w.cache, CACHE_BYTES);
    struct object list;
    struct bytes value;
    object_open(w.keyspace, 0, bytes_from_string("list"), &list);
    for (uint64_t i = 0; i < 2 * (uint64_t)in_memory; i++) {
        uint8_t key[sizeof(uint64_t)];
        put_be64(key, get_be64(list.fields) + (i % 2 == 0 ? i / 2 : 9999 - i / 2) * LIST_STEP);
        assert_true(object_get(&list, SPACE_ELEMENT, bytes_of(key, sizeof(key)), &value));
    }
    object_close(&list);
    const uint64_t work = cache_store_work(w.cache), touched = keyspace_touched(w.keyspace);
    check(&w, "ltrim list 2000 -2001", "+OK\r\n");
    const struct trimmed t = {cache_store_work(w.cache) - work,
                              keyspace_touched(w.keyspace) - touched, keyspace_digest(w.keyspace)};
    check(&w, "lindex list 0", "$5\r\nm2000\r\n");
    check(&w, "lindex list -1", "$5\r\nm7999\r\n");
    world_close(&w);
    return t;
}

static void a_trim_reads_only_the_elements_that_memory_lacks(void **state)
{
    (void)state;
    const struct trimmed walked = trim_flushed(0);
    for (int in_memory = 500; in_memory <= 2000; in_memory += 500) {
        const struct trimmed t = trim_flushed(in_memory);
        assert_in_range(t.store_work, 0, 2 * (2000 - (uint64_t)in_memory) + 10);
        assert_int_equal(t.touched, walked.touched);
        assert_int_equal(t.digest, walked.digest);
    }
}

/* The sets a to l by rising size, as ranges of numbers; those from i on are in rows. */
#define MANY "l k j i a b c d e f g h"
static const struct {
    int first, end;
} many[] = {{0, 0},    {7, 8},     {5000, 5002}, {5, 10},    {0, 20},    {90, 120},
            {10, 100}, {300, 400}, {50, 250},    {380, 680}, {600, 999}, {900, 2000}};

/* How many of the numbers below end no set has. *touched: a step for each number, and a
 * look-up in each set from the largest down to the first that has it. */
static int count_lacking(int end, uint64_t *touched)
{
    int lacking = 0;
    for (int n = 0; n < end; n++, (*touched)++) {
        bool has = false;
        for (size_t i = ARRAY_COUNT(many); !has && i-- > 0; (*touched)++)
            has = n >= many[i].first && n < many[i].end;
        lacking += !has;
    }
    return lacking;
}

static uint64_t touched_by(struct world *w, const char *line, int count)
{
    const uint64_t before = keyspace_touched(w->keyspace);
    assert_int_equal(atoi((const char *)world_run_line(w, line).data + 1), count);
    return keyspace_touched(w->keyspace) - before;
}

/* Scripts pay for what is touched: all versions in a cluster must count alike. */
static void many_sets_are_charged_as_if_each_was_asked(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, CACHE_BYTES);
    add_numbers(&w, "sadd", "all", 0, 4000);
    for (size_t i = 0; i < ARRAY_COUNT(many); i++)
        add_numbers(&w, "sadd", (char[]){(char)('a' + i), 0}, many[i].first, many[i].end);
    uint64_t touched = 0;
    const int left = count_lacking(4000, &touched);
    assert_int_equal(touched_by(&w, "sdiff all " MANY, left), touched);
    assert_int_equal(touched_by(&w, "zdiff 13 all " MANY, left), touched);
    touched_by(&w, "sdiffstore i all " MANY, left);
    check(&w, "smismember i m249 m250", "*2\r\n:0\r\n:1\r\n");
    world_close(&w);
}

static void the_union_of_many_sets_is_charged_alike(void **state)
{
    (void)state;
    enum { SETS = 50, SIZE = 30, APART = 20 };
    struct world w;
    struct buf line = {0};
    uint64_t touched = 0;
    world_open(&w, CACHE_BYTES);
    buf_printf(&line, "sunioncard %d", SETS);
    for (int i = 0; i < SETS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%d", i);
        add_numbers(&w, "sadd", key, i * APART, i * APART + SIZE);
        run(&w, "sadd %s common", key);
        buf_printf(&line, " %s", key);
        touched += i < SETS - 1 ? (uint64_t)(SIZE * (SETS - i) + 2) : 0;
    }
    buf_append_u8(&line, 0);
    const int count = (SETS - 1) * APART + SIZE + 1;
    assert_int_equal(touched_by(&w, (const char *)buf_data(&line), count), touched);
    buf_clear(&line);
    world_close(&w);
}

static void check_draws(uint32_t level, uint32_t wanted_sum, uint64_t wanted_touched)
{
    static const int sizes[] = {100, 1000, 5000}, counts[] = {1, 3, 40, 90, 900, -3, -200};
    struct world w;
    uint32_t sum = 0;
    world_open(&w, CACHE_BYTES);
    w.level = level;
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        add_numbers(&w, "sadd", "s", 0, sizes[i]);
        add_numbers(&w, "hset", "h", 0, sizes[i]);
        run(&w, "zunionstore z 1 s");
        for (size_t j = 0; j < ARRAY_COUNT(counts); j++) {
            sum = crc32c(sum, run(&w, "srandmember s %d", counts[j]));
            sum = crc32c(sum, run(&w, "hrandfield h %d", counts[j]));
            sum = crc32c(sum, run(&w, "zrandmember z %d", counts[j]));
        }
        sum = crc32c(sum, run(&w, "spop s 7"));
    }
    assert_int_equal(sum, wanted_sum);
    assert_int_equal(keyspace_touched(w.keyspace), wanted_touched);
    world_close(&w);
}

/* A script may write what it draws, so all versions must draw alike. The first sums are of
 * ecc2015a, the others of the build that brought their level. */
static void draws_are_those_of_earlier_versions(void **state)
{
    (void)state;
    check_draws(ELEMENTS_LEVEL_SAMPLES - 1, 2111476799, 99945);
    check_draws(ELEMENTS_LEVEL_SAMPLES, 3709310313, 90523);
}

static void a_pattern_with_a_tag_reads_its_slot_alone(void **state)
{
    (void)state;
    enum { OTHERS = 2000 };
    static const struct {
        const char *pattern;
        int count;
        bool has_slot;
    } cases[] = {
        {"m{a}*", 30, true},  {"m{a}1?", 10, true},   {"m{a}7", 1, true},   {"m7", 1, true},
        {"m{c}*", 0, true},   {"*{a}*", 90, false},   {"m{?}*", 60, false}, {"m{a*", 30, false},
        {"m{}*", 30, false},  {"m{}{a}*", 30, false}, {"m{b}{a}*", 30, true},
    };
    struct world w;
    world_open(&w, CACHE_BYTES);
    for (int i = 0; i < OTHERS; i++)
        run(&w, "set m%d v", i);
    for (int i = 0; i < 30; i++)
        run(&w, "mset m{a}%d v m{}{a}%d v m{b}{a}%d v", i, i, i);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        int seen[NUMBERS_MAX] = {0}, count = 0;
        const uint64_t before = keyspace_touched(w.keyspace);
        assert_int_equal(count_numbers(run(&w, "keys %s", cases[i].pattern), seen), cases[i].count);
        unsigned long long cursor = 0;
        do {
            const struct bytes reply = run(&w, "scan %llu match %s", cursor, cases[i].pattern);
            count += count_numbers(reply, seen);
            cursor = strtoull(memchr(bytes_data(reply) + 4, '\n', reply.size - 4), NULL, 10);
        } while (cursor != 0);
        assert_int_equal(count, cases[i].count);
        assert_int_equal(keyspace_touched(w.keyspace) - before < 100, cases[i].has_slot);
    }
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hscan_gives_what_stays_once),
        cmocka_unit_test(sscan_gives_what_stays_once),
        cmocka_unit_test(a_long_offset_gives_what_a_walk_gives),
        cmocka_unit_test(scans_end_behind_the_last_cursor),
        cmocka_unit_test(random_elements_are_drawn_evenly),
        cmocka_unit_test(reads_draw_evenly_from_a_set_that_a_scan_has_drained),
        cmocka_unit_test(samples_are_even),
        cmocka_unit_test(counted_draws_are_different_members),
        cmocka_unit_test(negative_counts_have_a_limit),
        cmocka_unit_test(smove_of_what_is_there_leaves_the_stamp),
        cmocka_unit_test(a_destination_may_be_a_source),
        cmocka_unit_test(intsets_in_rows_come_by_number),
        cmocka_unit_test(results_over_apply_rows_max_are_refused),
        cmocka_unit_test(commands_on_large_objects_touch_what_they_must),
        cmocka_unit_test(a_trim_reads_only_the_elements_that_memory_lacks),
        cmocka_unit_test(many_sets_are_charged_as_if_each_was_asked),
        cmocka_unit_test(the_union_of_many_sets_is_charged_alike),
        cmocka_unit_test(draws_are_those_of_earlier_versions),
        cmocka_unit_test(a_pattern_with_a_tag_reads_its_slot_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
