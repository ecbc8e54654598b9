/* test_probe.c -- rows that commands name by an id, an index, an offset or an end: readers bring
 * them, and the data loop looks up none that it knows. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "cold_world.h"

#include "command/command.h"
#include "keyspace/keyspace.h"
#include "machine/entry.h"

#define ELEMENTS 600 /* more than are packed, or kept together */

/* A large object of each type; their keys are in memory, no other row is. Those keys have changed
 * since the flush, so that no write is rehearsed. */
static void begin(struct sw_world *w)
{
    static const char *const each[][2] = {
        {"HSET h f", " v"}, {"RPUSH l v", " w"}, {"XADD x ", " f v"}, {"ARSET a ", " v"}};
    static const char *const once[] = {
        "HEXPIRE h 9999 FIELDS 3 f1 f2 f3",
        "SETRANGE t 100000 end",
        "XGROUP CREATE x g 0",
        "XREADGROUP GROUP g c COUNT 500 STREAMS x >",
        "XGROUP CREATE x timed 0",
        "XREADGROUP GROUP timed c STREAMS x >",
        "XNACK x timed FAIL IDS 1 1",
    };
    char text[64];
    lead_with_readers(w, 8 << 20, FEATURE_LEVEL_MAX);
    for (int i = 1; i <= ELEMENTS; i++) {
        for (size_t k = 0; k < ARRAY_COUNT(each); k++) {
            snprintf(text, sizeof(text), "%s%d%s", each[k][0], i, each[k][1]);
            sw_write(w, NULL, text);
        }
        snprintf(text, sizeof(text), "ZADD z %d m%d", i, i);
        sw_write(w, NULL, text);
    }
    for (size_t i = 0; i < ARRAY_COUNT(once); i++)
        sw_write(w, NULL, once[i]);
    forget_rows(w);
    write_now(w, "EXISTS h t z to");
    write_now(w, "EXPIRE l 9999");
    write_now(w, "EXPIRE x 9999");
    write_now(w, "EXPIRE a 9999");
}

static uint64_t store_reads(struct sw_world *w)
{
    struct cache_stats stats;
    cache_stats(keyspace_cache(shard_keyspace(w->shard)), &stats);
    return stats.misses;
}

struct example {
    const char *text, *reply; /* its beginning */
    uint32_t by_readers, by_loop;
};

static void run(struct sw_world *w, const struct example *e)
{
    struct sw_request r = {.slot.owner = "x"};
    const struct command *command = command_by_name(bytes_of(e->text, strcspn(e->text, " ")));
    const uint64_t before = store_reads(w);
    (command->flags & CMD_READ ? sw_read : sw_write)(w, &r, e->text);
    const uint32_t by_readers = fetched_rows(w);
    const uint32_t by_loop = (uint32_t)(store_reads(w) - before) - by_readers;
    if (by_readers != e->by_readers || by_loop != e->by_loop ||
        strncmp(sw_reply(&r), e->reply, strlen(e->reply)) != 0)
        fail_msg("%s: %u rows by readers, %u by the loop, \"%.40s\"", e->text, by_readers, by_loop,
                 sw_reply(&r));
    sw_request_clear(&r);
}

static void run_each_cold(const struct example *examples, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct sw_world w;
        begin(&w);
        run(&w, &examples[i]);
        sw_clear(&w);
    }
}

/* The loop is left with consumers, nodes of streams, an array's last element, and new rows.
 * Numbers among the options of streams are taken for ids. */
static const struct example probed[] = {
    {"arget a 5", "$1\r\nv", 1, 0},
    {"armget a 5 300 9999", "*3\r\n$1\r\nv", 2, 0},
    {"arset a 599 x y z", ":1", 2, 0},
    {"armset a 5 7 300 8", ":0", 2, 0},
    {"ardel a 5 300", ":2", 2, 1},
    {"arring a 601 x y z", ":2", 3, 0},
    {"getbit t 800001", ":1", 1, 0},
    {"setbit t 800001 0", ":1", 1, 0},
    {"bitfield t INCRBY u8 #100000 1 SET u16 32760 1", "*2\r\n:102", 3, 0},
    {"bitfield_ro t GET u8 #100000 GET u8 0", "*2\r\n:101", 2, 0},
    {"lpop l", "$2\r\nv1", 1, 0},
    {"rpop l", "$1\r\nw", 1, 0},
    {"blpop to l 0", "*2", 1, 0},
    {"brpop to l 0", "*2", 1, 0},
    {"lmpop 2 to l RIGHT", "*2", 1, 0},
    {"blmpop 0 2 to l LEFT", "*2", 1, 0},
    {"rpoplpush l to", "$1\r\nw", 1, 0},
    {"brpoplpush l to 0", "$1\r\nw", 1, 0},
    {"lmove l to LEFT RIGHT", "$2\r\nv1", 1, 0},
    {"blmove l to RIGHT LEFT 0", "$1\r\nw", 1, 0},
    {"lmovem l to LEFT LEFT", "*1", 1, 0},
    {"blmovem l to RIGHT LEFT 0", "*1", 1, 0},
    {"xadd x 601 f v", "$5\r\n601-0", 1, 1},
    {"xdel x 5 9", ":2", 2, 1},
    {"xdelex x IDS 2 5 9", "*2\r\n:1", 3, 1},
    {"xack x g 5 300 400", ":3", 1 + 3, 1},
    {"xack x timed 5 300 400", ":3", 1 + 2 * 3, 1},
    {"xnack x timed FAIL IDS 2 5 300", ":2", 1 + 2 * 3, 1},
    {"xackdel x g IDS 2 5 9", "*2\r\n:1", 1 + 2 * 3, 2},
    {"xclaim x g c 0 5 300 JUSTID", "*2", 1 + 5, 2},
    {"xreadgroup GROUP g c NOACK STREAMS x >", "*1", 2, 2},
    {"xreadgroup GROUP g c STREAMS x >", "*1", 2, 2 + 100},
    {"zadd z 5 m500", ":0", 1 + 2, 0},
    {"zadd z NX 5 new 7 newer", ":2", 2 + 2, 0},
    {"zincrby z 500 m1", "$3\r\n501", 1 + 2, 0},
    {"zrem z m5 m500", ":2", 2 + 2, 0},
    {"geoadd z CH 13 38 m500", ":1", 1 + 2, 0},
    {"httl h FIELDS 2 f1 f2", "*2\r\n:99", 4, 0},
    {"hset h f1 w f2 w", ":0", 4, 0},
    {"hsetex h KEEPTTL FIELDS 2 f1 w f2 w", ":1", 4, 0},
    {"hsetex h FIELDS 2 f1 w f2 w KEEPTTL", ":1", 4, 0},
    {"hmget h f1 f2", "*2", 2, 0},
};

static bool is_tried(const struct command *command)
{
    for (size_t i = 0; i < ARRAY_COUNT(probed); i++)
        if (command_by_name(bytes_of(probed[i].text, strcspn(probed[i].text, " "))) == command)
            return true;
    return false;
}

static void readers_bring_what_each_probe_looks_up(void **state)
{
    (void)state;
    const struct command *command;
    for (uint32_t i = 0; (command = command_by_number(i)) != NULL; i++)
        if (command->probe != NULL && !is_tried(command))
            fail_msg("%s is not tried", command->name);
    run_each_cold(probed, ARRAY_COUNT(probed));
}

/* Each argument is a key of some type, or the largest index. */
static void a_probe_bears_any_type_and_arguments(void **state)
{
    (void)state;
    static const char *const words[] = {"h", "l", "x", "a", "t", "z", "18446744073709551615"};
    const size_t count = ARRAY_COUNT(words);
    const struct command *command;
    struct sw_world w;
    begin(&w);
    for (uint32_t n = 0; (command = command_by_number(n)) != NULL; n++)
        for (size_t pair = 0; command->probe != NULL && pair < count * count; pair++) {
            struct sw_request r = {.slot.owner = "x"};
            char text[256];
            int size = snprintf(text, sizeof(text), "%s", command->name);
            for (int i = 1; i < abs(command->arity); i++)
                size += snprintf(text + size, sizeof(text) - (size_t)size, " %s",
                                 words[i == 1 ? pair / count : pair % count]);
            sw_write(&w, &r, text);
            fetched_rows(&w);
            if (sw_reply(&r)[0] == '\0')
                fail_msg("%s has no reply", text);
            sw_request_clear(&r);
        }
    sw_clear(&w);
}

static void a_large_write_waits_for_key_group_and_ids_before_the_log(void **state)
{
    (void)state;
    char ids[100][12];
    struct bytes args[3 + ARRAY_COUNT(ids)] = {BYTES("xack"), BYTES("x"), BYTES("timed")};
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = ARRAY_COUNT(args)};
    const struct write_source by = {.client = 7, .command = command_by_name(args[0])};
    struct sw_request write = {.slot.owner = "x"};
    struct sw_world w;
    for (int i = 0; i < 100; i++)
        args[3 + i] = bytes_of(ids[i], (size_t)snprintf(ids[i], sizeof(ids[i]), "%d", 5 * i + 2));
    begin(&w);
    forget_rows(&w);
    assert_true(shard_prepare(w.shard, &r, &by));
    assert_int_equal(fetched_rows(&w), 1 + 1 + 2 * 100 + 1); /* and its rehearsal */
    assert_true(shard_write(w.shard, &r, &write.slot));
    assert_int_equal(fetched_rows(&w), 0);
    assert_string_equal(sw_reply(&write), ":100\r\n");
    sw_request_clear(&write);
    sw_clear(&w);
}

static void the_fences_of_each_level_are_fetched_where_a_member_is_and_goes(void **state)
{
    (void)state;
    struct sw_world w;
    char text[64];
    sw_init(&w, 64 << 20, 64);
    w.options.always_fetch = true;
    sw_lead(&w);
    for (int i = 0; i < 30000; i++) { /* more blocks than one node has */
        snprintf(text, sizeof(text), "ZADD z %d m%d", i, i);
        sw_write(&w, NULL, text);
    }
    forget_rows(&w);
    run(&w, &(struct example){"zincrby z 29000 m1", "$5\r\n29001", 1 + 1 + 3 * 2, 0});
    sw_clear(&w);
}

static void the_id_of_a_client_that_may_wait_is_no_argument(void **state)
{
    (void)state;
    const struct bytes args[] = {BYTES("blpop"), BYTES("l"), BYTES("0"), BYTES("12345678")};
    const struct request r = {
        .kind = REQ_COMMAND, .flags = REQUEST_CLIENT, .args = args, .arg_count = ARRAY_COUNT(args)};
    struct sw_world w;
    begin(&w);
    assert_true(shard_write(w.shard, &r, NULL));
    assert_int_equal(fetched_rows(&w), 1); /* the element, and no key "0" */
    sw_clear(&w);
}

static void what_a_walk_deletes_is_not_looked_up(void **state)
{
    (void)state;
    static const struct example walked[] = {
        {"xtrim x MINID 100", ":99", 0, 1},
        {"ardelrange a 1 100", ":100", 0, 1},
    };
    run_each_cold(walked, ARRAY_COUNT(walked));
}

/* Else a script would pass its limit on one node, and not on another. */
static void elements_that_one_walk_brings_cost_a_script_the_same(void **state)
{
    (void)state;
    uint64_t touched[2];
    for (int is_cold = 0; is_cold < 2; is_cold++) {
        struct sw_world w;
        begin(&w);
        if (!is_cold)
            write_now(&w, "LINDEX l 1");
        const uint64_t before = keyspace_touched(shard_keyspace(w.shard));
        write_now(&w, "LPOP l 100");
        touched[is_cold] = keyspace_touched(shard_keyspace(w.shard)) - before;
        run(&w, &(struct example){"lpop l", "$3\r\nv51", 1, 0});
        sw_clear(&w);
    }
    assert_int_equal(touched[0], touched[1]);
}

/* Scripts pay as they did when these read the value. */
static void a_long_string_is_not_read_where_its_size_decides(void **state)
{
    (void)state;
    static const struct example examples[] = {
        {"incr t", "-ERR value is not an integer", 0, 0},
        {"decrby t 2", "-ERR value is not an integer", 0, 0},
        {"incrbyfloat t 1", "-ERR value is not a valid float", 0, 0},
        {"increx t", "-ERR value is not an integer", 0, 0},
        {"increx t BYFLOAT 1", "-ERR value is not a valid float", 0, 0},
        {"set t new IFEQ old", "$-1", 0, 0},
        {"set t new IFNE old", "+OK", 0, 0},
        {"set t new IFDEQ short", "-ERR must be exactly", 0, 0},
        {"delex t IFEQ old", ":0", 0, 0},
        {"delex t IFNE old", ":1", 0, 0},
        {"delifeq t old", ":0", 0, 0},
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        struct sw_world w;
        begin(&w);
        const uint64_t before = keyspace_touched(shard_keyspace(w.shard));
        run(&w, &examples[i]);
        assert_in_range(keyspace_touched(shard_keyspace(w.shard)) - before, 100003 / TOUCHED_BYTES,
                        100003 / TOUCHED_BYTES + 2);
        sw_clear(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(readers_bring_what_each_probe_looks_up),
        cmocka_unit_test(a_probe_bears_any_type_and_arguments),
        cmocka_unit_test(a_large_write_waits_for_key_group_and_ids_before_the_log),
        cmocka_unit_test(the_fences_of_each_level_are_fetched_where_a_member_is_and_goes),
        cmocka_unit_test(the_id_of_a_client_that_may_wait_is_no_argument),
        cmocka_unit_test(a_long_string_is_not_read_where_its_size_decides),
        cmocka_unit_test(what_a_walk_deletes_is_not_looked_up),
        cmocka_unit_test(elements_that_one_walk_brings_cost_a_script_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
