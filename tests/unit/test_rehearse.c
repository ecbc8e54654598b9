/* test_rehearse.c -- which commands are rehearsed by a reader, and that no reply depends on it. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "command/command.h"
#include "machine/entry.h"

#define ELEMENTS 600 /* more than are packed, or kept together */

static void write_each(struct sw_world *w, const char *before, const char *behind, int count)
{
    char text[64];
    for (int i = 1; i <= count; i++) {
        snprintf(text, sizeof(text), "%s%d%s%d", before, i, behind, i);
        sw_write(w, NULL, text);
    }
}

/* A large object of each type, named by its letter; their keys are in memory, no other row is. */
static void begin(struct sw_world *w)
{
    sw_init(w, 8 << 20, 64);
    w->options.always_fetch = true;
    sw_lead(w);
    sw_raise_level(w, FEATURE_LEVEL_MAX);
    sw_settle(w);
    write_each(w, "HSET h f", " v", ELEMENTS);
    write_each(w, "RPUSH l v", " w", ELEMENTS / 2);
    write_each(w, "SADD s m", " n", ELEMENTS / 2);
    write_each(w, "ZADD z ", " m", ELEMENTS);
    write_each(w, "XADD x ", " f v", ELEMENTS);
    write_each(w, "ARSET a ", " v", ELEMENTS);
    write_each(w, "RPUSH few v", " w", 100);
    sw_write(w, NULL, "SETRANGE t 100000 end");
    sw_write(w, NULL, "SETRANGE dense 4095 ab"); /* two chunks */
    sw_write(w, NULL, "RPUSH packed v");
    forget_rows(w);
    write_now(w, "EXISTS h l s z x a t few dense packed");
}

/* How many jobs went to the readers for it. reply NULL: any but an error. */
static uint32_t jobs_of(struct sw_world *w, const char *text, const char *reply)
{
    struct sw_request r = {.slot.owner = "x"};
    const struct command *command = command_by_name(bytes_of(text, strcspn(text, " ")));
    (command->flags & CMD_READ ? sw_read : sw_write)(w, &r, text);
    const uint32_t jobs = fetched_rows(w);
    if (reply != NULL)
        assert_string_equal(sw_reply(&r), reply);
    else if (sw_reply(&r)[0] == '\0' || sw_reply(&r)[0] == '-')
        fail_msg("%s: \"%s\"", text, sw_reply(&r));
    sw_request_clear(&r);
    return jobs;
}

static void a_walk_waits_alone_and_answers_by_the_state_of_now(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request walk = {.slot.owner = "x"}, write = {.slot.owner = "y"};
    begin(&w);
    sw_read(&w, &walk, "LINDEX l 0");
    turns(&w);
    assert_int_equal(w.fetch_count, 1);
    sw_write(&w, &write, "LPUSH l new");
    turns(&w);
    assert_string_equal(sw_reply(&write), ":601\r\n");
    assert_string_equal(sw_reply(&walk), "");
    assert_int_equal(fetched_rows(&w), 1);
    assert_string_equal(sw_reply(&walk), "$3\r\nnew\r\n");
    sw_request_clear(&walk);
    sw_request_clear(&write);
    sw_clear(&w);
}

/* One of each command that is rehearsed. */
static const char *const walks[] = {
    "get t",
    "mget t none",
    "getrange t 5 9000",
    "substr t 5 9",
    "digest t",
    "dump t",
    "bitcount t",
    "bitpos t 1",
    "hgetall h",
    "hkeys h",
    "hvals h",
    "hrandfield h -5",
    "hscan h 0",
    "lindex l 300",
    "lrange l 5 50",
    "lpos l v9",
    "sort l ALPHA",
    "sort_ro s ALPHA",
    "smembers s",
    "srandmember s 5",
    "sscan s 0",
    "sinter s s",
    "sunion s none",
    "sunion s s s s s s s s s s s s s s s s s s s s",
    "sdiff s none",
    "sintercard 2 s s",
    "sunioncard 2 s s",
    "sdiffcard 2 s none",
    "zcount z 5 500",
    "zlexcount z - +",
    "zrank z none",
    "zrevrank z none",
    "zrange z 300 310",
    "zrevrange z 3 9",
    "zrangebyscore z 7 9",
    "zrevrangebyscore z 9 7",
    "zrangebylex z - [m2",
    "zrevrangebylex z [m2 -",
    "zrandmember z 5",
    "zscan z 0",
    "zunion 2 z s",
    "zinter 2 z s",
    "zdiff 2 z s",
    "zintercard 2 z s",
    "geosearch z FROMLONLAT 0 0 BYRADIUS 9000 km",
    "georadius z 0 0 9000 km",
    "georadiusbymember z m1 9000 km",
    "georadius_ro z 0 0 9000 km",
    "georadiusbymember_ro z m1 9000 km",
    "xrange x 5 9",
    "xrevrange x 9 5",
    "xread BLOCK 0 STREAMS x 5",
    "argetrange a 5 9",
    "arlastitems a 3",
    "arop a 0 99 USED",
    "arscan a 0 99",
    "scan 0",
    "clusterscan 0",
    "randomkey",
    "dump z",
    "dump x",
    "pfcount hll",
    "setrange t 9000 v",
    "append t v",
    "getex t",
    "getset t v",
    "getdel t",
    "pfadd hll v",
    "lset l 300 v",
    "ltrim l 0 99",
};

static void begin_with_hll(struct sw_world *w)
{
    begin(w);
    write_now(w, "PFADD hll a");
    write_now(w, "PFDEBUG TODENSE hll");
    write_now(w, "SETRANGE hll 12000 0"); /* in chunks */
    forget_rows(w);
}

static bool is_listed(const struct command *command)
{
    const size_t size = strlen(command->name);
    for (size_t i = 0; i < ARRAY_COUNT(walks); i++)
        if (strcspn(walks[i], " ") == size && strncmp(walks[i], command->name, size) == 0)
            return true;
    return false;
}

static void each_command_that_walks_is_rehearsed(void **state)
{
    (void)state;
    const struct command *command;
    for (uint32_t i = 0; (command = command_by_number(i)) != NULL; i++)
        if ((command->walks || command->reads_like != NULL) && !is_listed(command) &&
            !command->reads_much) /* test_prepare.c */
            fail_msg("%s is not tried", command->name);
    for (size_t i = 0; i < ARRAY_COUNT(walks); i++) {
        struct sw_world w;
        begin_with_hll(&w);
        write_now(&w, "EXISTS h l s z x a t hll none");
        write_now(&w, "ZMSCORE z m1 none");
        if (jobs_of(&w, walks[i], NULL) != 1)
            fail_msg("%s is not rehearsed once", walks[i]);
        sw_clear(&w);
    }
}

/* The store of a rehearsal may be older than the key in memory, or newer. */
static void a_rehearsal_may_find_another_key_or_none(void **state)
{
    (void)state;
    static const char *const changes[] = {"RENAME h z", "DEL z", "FLUSHALL", "SWAPDB 0 1"};
    static const char *const replies[] = {"-WRONGTYPE", "*0\r\n", "*0\r\n", "*0\r\n"};
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        struct sw_world w;
        struct sw_request r = {.slot.owner = "x"};
        begin(&w);
        sw_read(&w, &r, "ZRANGE z 300 310");
        turns(&w);
        sw_write(&w, NULL, changes[i]);
        turns(&w);
        assert_false(shard_flush(w.shard));
        sw_work(&w);
        sw_work(&w);
        turns(&w);
        assert_int_equal(w.durable, w.commit);
        assert_string_equal(sw_reply(&r), "");
        fetched_rows(&w);
        assert_memory_equal(sw_reply(&r), replies[i], strlen(replies[i]));
        sw_request_clear(&r);
        sw_clear(&w);
    }
}

static void what_memory_has_is_not_rehearsed(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    assert_int_equal(jobs_of(&w, "llen l", ":600\r\n"), 0);
    assert_int_equal(jobs_of(&w, "lrange packed 0 0", "*1\r\n$1\r\nv\r\n"), 0);
    assert_int_equal(jobs_of(&w, "lrange few 0 0", "*1\r\n$2\r\nv1\r\n"), 1);
    assert_int_equal(jobs_of(&w, "lrange few 1 1", "*1\r\n$2\r\nw1\r\n"), 0);
    assert_int_equal(jobs_of(&w, "bitcount dense", ":6\r\n"), 1);
    assert_int_equal(jobs_of(&w, "bitcount dense", ":6\r\n"), 0);
    write_each(&w, "RPUSH unflushed v", " w", ELEMENTS);
    fetched_rows(&w);
    assert_int_equal(jobs_of(&w, "lindex unflushed 1", "$2\r\nw1\r\n"), 0);
    sw_clear(&w);
}

/* Each rehearsal would come over all rows that were ever taken from its head. */
static void a_sorted_set_that_is_a_queue_is_not_rehearsed(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    for (int i = 0; i < 400; i++)
        write_now(&w, "ZPOPMIN z");
    assert_int_equal(jobs_of(&w, "zrangebyscore z -inf 401", "*1\r\n$4\r\nm401\r\n"), 0);
    sw_clear(&w);
}

static void a_search_that_stores_is_not_rehearsed(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    assert_int_equal(jobs_of(&w, "georadius z 0 0 1 km STORE packed", ":0\r\n"), 0);
    sw_clear(&w);
}

static void who_waits_for_new_entries_begins_at_once(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    sw_read(&w, &r, "XREAD BLOCK 0 STREAMS x $");
    turns(&w);
    assert_int_equal(w.fetch_count, 0);
    write_now(&w, "XADD x 9999 f v");
    assert_non_null(strstr(sw_reply(&r), "9999-0"));
    sw_request_clear(&r);
    sw_clear(&w);
}

static void the_walks_of_a_pipeline_are_rehearsed_side_by_side(void **state)
{
    (void)state;
    static const char *const texts[] = {"LINDEX l 1", "ZRANGE z 0 0", "XRANGE x 1 1"};
    struct sw_world w;
    struct sw_request r[ARRAY_COUNT(texts)];
    begin(&w);
    forget_rows(&w);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        r[i] = (struct sw_request){.slot.owner = "x"};
        sw_read(&w, &r[i], texts[i]);
    }
    turns(&w);
    assert_int_equal(w.fetch_count, 3); /* the keys */
    fetch_all(&w);
    assert_int_equal(w.fetch_count, 3);
    fetch_all(&w);
    assert_string_equal(sw_reply(&r[0]), "$2\r\nw1\r\n");
    assert_string_equal(sw_reply(&r[1]), "*1\r\n$2\r\nm1\r\n");
    assert_non_null(strstr(sw_reply(&r[2]), "1-0"));
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        sw_request_clear(&r[i]);
    sw_clear(&w);
}

static void in_the_log_each_node_rehearses_writes_and_the_origin_reads(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    forget_rows(&w);
    sw_write(&w, NULL, "LSET l 7 other");
    sw_ride(&w, &r, "ZRANGE z 0 0");
    assert_int_equal(fetched_rows(&w), 2 + 2); /* keys, and rehearsals */
    assert_string_equal(sw_reply(&r), "*1\r\n$2\r\nm1\r\n");
    sw_crash(&w, KV_MEM_POWER_LOSS); /* the next life applies the entry as another node does */
    assert_int_equal(fetched_rows(&w), 1 + 1);
    sw_request_clear(&r);
    sw_clear(&w);
}

/* How many of ten walks at once are rehearsed, after many such rounds. */
static uint32_t rehearsed_in_the_end(struct sw_world *w)
{
    struct sw_request r[10];
    uint32_t jobs = 0;
    for (int round = 0; round < 20; round++) {
        for (size_t i = 0; i < ARRAY_COUNT(r); i++) {
            r[i] = (struct sw_request){.slot.owner = &r[i]};
            sw_read(w, &r[i], "LINDEX l 1");
        }
        jobs = fetched_rows(w);
        for (size_t i = 0; i < ARRAY_COUNT(r); i++) {
            assert_string_equal(sw_reply(&r[i]), "$2\r\nw1\r\n");
            sw_request_clear(&r[i]);
        }
    }
    return jobs;
}

static void all_walks_are_rehearsed_only_while_walks_sleep(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    measure_reads(&w, 200);
    assert_int_equal(rehearsed_in_the_end(&w), 1);
    reads_sleep = true;
    assert_int_equal(rehearsed_in_the_end(&w), 10);
    reads_sleep = false;
    assert_int_equal(rehearsed_in_the_end(&w), 1);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_walk_waits_alone_and_answers_by_the_state_of_now),
        cmocka_unit_test(each_command_that_walks_is_rehearsed),
        cmocka_unit_test(a_rehearsal_may_find_another_key_or_none),
        cmocka_unit_test(what_memory_has_is_not_rehearsed),
        cmocka_unit_test(a_sorted_set_that_is_a_queue_is_not_rehearsed),
        cmocka_unit_test(a_search_that_stores_is_not_rehearsed),
        cmocka_unit_test(who_waits_for_new_entries_begins_at_once),
        cmocka_unit_test(the_walks_of_a_pipeline_are_rehearsed_side_by_side),
        cmocka_unit_test(in_the_log_each_node_rehearses_writes_and_the_origin_reads),
        cmocka_unit_test(all_walks_are_rehearsed_only_while_walks_sleep),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
