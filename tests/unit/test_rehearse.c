/* test_rehearse.c -- which commands are rehearsed by a reader, and that no reply depends on it. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "command/command.h"
#include "command/rehearsal.h"
#include "keyspace/keyspace.h"
#include "kv/state_store.h"
#include "machine/entry.h"
#include "node/shard_internal.h"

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
    lead_with_readers(w, 8 << 20, FEATURE_LEVEL_MAX);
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

static const struct command *command_of(const char *text)
{
    const size_t size = strcspn(text, " ");
    const char *rest = text + size + (text[size] == ' ');
    const struct bytes words[] = {bytes_of(text, size), bytes_of(rest, strcspn(rest, " "))};
    return command_find(words, ARRAY_COUNT(words), NULL);
}

/* How many jobs went to the readers for it. reply NULL: any but an error. */
static uint32_t jobs_of(struct sw_world *w, const char *text, const char *reply)
{
    struct sw_request r = {.slot.owner = "x"};
    const struct command *command = command_of(text);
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
    "lcs t none",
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
    "xpending x g",
    "xpending x g - + 50 c",
    "xinfo stream x",
    "xinfo stream x FULL",
    "xinfo groups x",
    "xinfo consumers x g",
    "argetrange a 5 9",
    "arlastitems a 3",
    "arop a 0 99 USED",
    "arscan a 0 99",
    "argrep a - + RE ^v5",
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
    "spop s 5",
};

static void begin_with_hll(struct sw_world *w)
{
    begin(w);
    write_now(w, "XGROUP CREATE x g 0");
    write_now(w, "XREADGROUP GROUP g c COUNT 100 STREAMS x >");
    write_now(w, "PFADD hll a");
    write_now(w, "PFDEBUG TODENSE hll");
    write_now(w, "SETRANGE hll 12000 0"); /* in chunks */
    forget_rows(w);
}

static bool is_listed(const struct command *command)
{
    for (size_t i = 0; i < ARRAY_COUNT(walks); i++)
        if (command_of(walks[i]) == command)
            return true;
    return false;
}

static void each_command_that_walks_is_rehearsed(void **state)
{
    (void)state;
    const struct command *command;
    for (uint32_t i = 0; (command = command_by_number(i)) != NULL; i++)
        if ((command->walks || command->reads_like != NULL) && !is_listed(command) &&
            command->reads_much == NULL) /* test_prepare.c */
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

/* One of each write that is rehearsed itself. */
static const char *const writes[] = {
    "lpop l 5",
    "rpop l 5",
    "lmpop 2 none l LEFT COUNT 5",
    "blmpop 0 1 l RIGHT COUNT 5",
    "lmovem l none LEFT RIGHT COUNT 5 BULK",
    "blmovem l few RIGHT LEFT 0 COUNT 5 OBO",
    "lrem l 0 v9",
    "linsert l BEFORE v200 new",
    "zpopmin z 600",
    "zpopmax z",
    "bzpopmin none z 0",
    "bzpopmax z 0",
    "zmpop 1 z MIN COUNT 3",
    "bzmpop 0 1 z MAX",
    "zremrangebyscore z 300 310",
    "zremrangebyrank z 300 310",
    "zremrangebylex z - [m2",
    "xadd x MAXLEN 500 * f v",
    "xtrim x MINID 100",
    "xdel x 5",
    "xdelex x IDS 1 5",
    "xack x g 5",
    "xackdel x g IDS 1 5",
    "xnack x g FAIL IDS 1 5",
    "xclaim x g other 0 5",
    "xautoclaim x g other 0 0",
    "xreadgroup GROUP g c COUNT 5 STREAMS x >",
    "ardelrange a 5 50",
    "arring a 300 v",
    "ltrim l 0 399",
    "xcfgset x IDMP-MAXSIZE 7",
    "xgroup destroy x g",
};

static void begin_with_group(struct sw_world *w)
{
    begin(w);
    write_now(w, "XGROUP CREATE x g 0");
    write_now(w, "XREADGROUP GROUP g c COUNT 100 STREAMS x >");
    forget_rows(w);
}

static size_t dirty_rows(struct sw_world *w)
{
    struct cache_stats stats;
    cache_stats(keyspace_cache(shard_keyspace(w->shard)), &stats);
    return stats.dirty_rows;
}

static uint64_t rehearsals(const struct sw_world *w)
{
    return w->shard->rehearsals.begun;
}

static void each_write_that_walks_is_rehearsed_and_changes_nothing_by_that(void **state)
{
    (void)state;
    size_t count = 0;
    for (uint32_t i = 0; command_by_number(i) != NULL; i++)
        count += command_by_number(i)->write_walks > 0;
    assert_int_equal(count, ARRAY_COUNT(writes));
    for (size_t i = 0; i < ARRAY_COUNT(writes); i++) {
        struct sw_world w;
        struct sw_request r = {.slot.owner = "x"};
        begin_with_group(&w);
        const size_t before = dirty_rows(&w);
        sw_write(&w, &r, writes[i]);
        for (turns(&w); rehearsals(&w) == 0 && w.fetch_count > 0;)
            fetch_all(&w);
        if (rehearsals(&w) != 1 || w.fetch_count != 1)
            fail_msg("%s is not rehearsed once", writes[i]);
        sw_fetch(&w, 0);
        assert_int_equal(dirty_rows(&w), before);
        assert_string_equal(sw_reply(&r), "");
        assert_int_equal(fetched_rows(&w), 0);
        if (sw_reply(&r)[0] == '\0' || sw_reply(&r)[0] == '-')
            fail_msg("%s: \"%s\"", writes[i], sw_reply(&r));
        sw_request_clear(&r);
        sw_clear(&w);
    }
}

static void a_trim_of_a_list_that_has_changed_is_rehearsed_by_its_new_end(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    write_now(&w, "LPUSH l new");
    assert_int_equal(jobs_of(&w, "ltrim l 0 399", "+OK\r\n"), 1);
    sw_clear(&w);
}

/* Between the choice and the run the key may become any other, in the store too. */
static bool counts_down(void *rows)
{
    return --*(uint32_t *)rows > 0;
}

/* It is told to end when it asks for the most'th time. Returns the rows that it has brought. */
static uint64_t rehearse_write_alone(struct sw_world *w, const struct request *r, uint32_t most)
{
    struct keyspace *k = shard_keyspace(w->shard);
    keyspace_read_begin(k, keyspace_now(k) + 1000);
    const struct exec x = {.keyspace = k,
                           .settings = machine_settings(shard_machine(w->shard)),
                           .command = command_find(r->args, r->arg_count, NULL),
                           .args = r->args,
                           .arg_count = r->arg_count,
                           .level = FEATURE_LEVEL_MAX};
    struct rehearsal *rehearsal = rehearsal_new(&x, 1, 0);
    keyspace_read_end(k);
    rehearsal_run(rehearsal, state_store_kv(w->options.store), counts_down, &most);
    const uint64_t rows = rehearsal_hand_over(rehearsal, k);
    rehearsal_free(rehearsal);
    return rows;
}

static void a_write_that_revisits_ends_when_it_is_wanted_no_more(void **state)
{
    (void)state;
    static const char *const texts[] = {"xreadgroup GROUP g c STREAMS x 0", "xautoclaim x g c 0 0"};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct sw_world w;
        struct bytes args[32];
        const struct request r = sw_words(texts[i], 0, args);
        begin_with_group(&w);
        assert_in_range(rehearse_write_alone(&w, &r, 6), 10, 20);
        assert_in_range(rehearse_write_alone(&w, &r, UINT32_MAX), 180, 200);
        sw_clear(&w);
    }
}

static void a_rehearsed_write_bears_a_key_of_any_type_or_a_due_one(void **state)
{
    (void)state;
    static const char *const names[] = {"h", "l", "s", "z", "x", "a", "t", "packed", "none"};
    struct sw_world w;
    begin_with_group(&w);
    write_now(&w, "PEXPIRE s 500");
    write_now(&w, "HPEXPIRE h 500 FIELDS 1 f1");
    forget_rows(&w);
    struct keyspace *k = shard_keyspace(w.shard);
    const uint64_t digest = keyspace_digest(k);
    for (size_t i = 0; i < ARRAY_COUNT(writes) * ARRAY_COUNT(names); i++) {
        struct bytes args[32];
        const struct request r = sw_words(writes[i / ARRAY_COUNT(names)], 0, args);
        for (uint32_t n = 1; n < r.arg_count; n++)
            if (args[n].size == 1 && strchr("lzxa", bytes_data(args[n])[0]) != NULL)
                args[n] = bytes_from_string(names[i % ARRAY_COUNT(names)]);
        rehearse_write_alone(&w, &r, UINT32_MAX);
    }
    assert_int_equal(keyspace_digest(k), digest);
    jobs_of(&w, "zcount z -inf +inf", ":600\r\n");
    jobs_of(&w, "lindex l 0", "$2\r\nv1\r\n");
    jobs_of(&w, "xack x g 5", ":1\r\n");
    sw_clear(&w);
}

/* How often its scan asks, if it is told to end at the most'th time. 10 rows are a long read. */
static uint32_t scan_steps(struct sw_world *w, const char *text, uint32_t most)
{
    struct keyspace *k = shard_keyspace(w->shard);
    struct kv *state = state_store_kv(w->options.store);
    struct bytes args[32];
    const struct request r = sw_words(text, 0, args);
    keyspace_read_begin(k, keyspace_now(k));
    const struct exec x = {.keyspace = k,
                           .settings = machine_settings(shard_machine(w->shard)),
                           .command = command_by_name(args[0]),
                           .args = args,
                           .arg_count = r.arg_count,
                           .level = FEATURE_LEVEL_MAX,
                           .long_rows = 10};
    struct rehearsal *rehearsal = rehearsal_new(&x, 1, 0);
    keyspace_read_end(k);
    uint32_t left = most;
    rehearsal_run(rehearsal, state, NULL, NULL);
    rehearsal_scan(rehearsal, state, counts_down, &left);
    rehearsal_free(rehearsal);
    return most - left;
}

static void a_scan_reads_the_keys_of_a_long_read_unless_they_are_much_larger(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    assert_int_equal(scan_steps(&w, "lrange l 0 4", 9999), 0);
    assert_int_equal(scan_steps(&w, "lrange l 0 19", 9999), 0);
    assert_in_range(scan_steps(&w, "lrange l 0 99", 9999), 600, 650);
    assert_in_range(scan_steps(&w, "zunion 3 s none z", 9999), 3 * 600, 3 * 650);
    assert_int_equal(scan_steps(&w, "zunion 3 s none z", 50), 50);
    sw_clear(&w);
}

static void a_write_is_not_rehearsed_on_a_key_that_has_changed_or_is_large(void **state)
{
    (void)state;
    static char element[1 << 19];
    const struct bytes args[] = {BYTES("RPUSH"), BYTES("l"), bytes_of(element, sizeof(element))};
    struct sw_world w;
    begin(&w);
    assert_int_equal(jobs_of(&w, "zpopmin z", "*2\r\n$2\r\nm1\r\n$1\r\n1\r\n"), 1);
    assert_int_equal(jobs_of(&w, "zpopmin z", "*2\r\n$2\r\nm2\r\n$1\r\n2\r\n"), 0);
    for (size_t size = 0; size < REHEARSED_KEY_BYTES; size += sizeof(element))
        assert_true(shard_write(
            w.shard, &(struct request){.kind = REQ_COMMAND, .args = args, .arg_count = 3}, NULL));
    sw_settle(&w); /* so much is flushed by itself */
    write_now(&w, "SET other 1");
    forget_rows(&w);
    jobs_of(&w, "lrem l 1 v1", ":1\r\n");
    assert_int_equal(rehearsals(&w), 0);
    sw_clear(&w);
}

static void a_key_that_is_not_there_is_looked_up_once(void **state)
{
    (void)state;
    struct sw_world w;
    struct cache_stats before, after;
    begin(&w);
    measure_reads(&w, 0);
    cache_stats(keyspace_cache(shard_keyspace(w.shard)), &before);
    for (int i = 0; i < 20; i++) {
        char text[32];
        snprintf(text, sizeof(text), "get none%d", i);
        jobs_of(&w, text, "$-1\r\n");
    }
    cache_stats(keyspace_cache(shard_keyspace(w.shard)), &after);
    assert_int_equal(after.misses - before.misses, 20);
    sw_clear(&w);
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

/* Pollers that find nothing leave their key as it was flushed, so each of them may be cold. */
static void entries_of_warm_writes_are_seldom_rehearsed(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    measure_reads(&w, 0);
    w.shard->warming.next_us = NEVER;
    write_now(&w, "EXISTS z");
    for (const uint64_t end_us = w.now_us + 400000; w.now_us < end_us;) {
        for (int i = 0; i < 50; i++)
            sw_write(&w, NULL, "ZREMRANGEBYSCORE z 5000 6000");
        fetched_rows(&w);
    }
    assert_in_range(rehearsals(&w), 100, 450);
    sw_clear(&w);
}

/* Each node runs them, for what they are charged. */
static void each_node_rehearses_the_reads_of_a_transaction_that_writes(void **state)
{
    (void)state;
    static const char *const commands[] = {"ZRANGE z 0 0", "PERSIST z", NULL};
    struct sw_world w;
    struct sw_request r = {.slot.owner = "x"};
    begin(&w);
    forget_rows(&w);
    write_exec(&w, &r, 0, commands);
    fetched_rows(&w);
    assert_string_equal(sw_reply(&r), "*2\r\n*1\r\n$2\r\nm1\r\n:0\r\n");
    sw_crash(&w, KV_MEM_POWER_LOSS);
    assert_int_equal(fetched_rows(&w), 2 + 1); /* the key of each, and a rehearsal */
    sw_request_clear(&r);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_walk_waits_alone_and_answers_by_the_state_of_now),
        cmocka_unit_test(each_command_that_walks_is_rehearsed),
        cmocka_unit_test(each_write_that_walks_is_rehearsed_and_changes_nothing_by_that),
        cmocka_unit_test(a_trim_of_a_list_that_has_changed_is_rehearsed_by_its_new_end),
        cmocka_unit_test(a_write_that_revisits_ends_when_it_is_wanted_no_more),
        cmocka_unit_test(a_rehearsed_write_bears_a_key_of_any_type_or_a_due_one),
        cmocka_unit_test(a_scan_reads_the_keys_of_a_long_read_unless_they_are_much_larger),
        cmocka_unit_test(a_write_is_not_rehearsed_on_a_key_that_has_changed_or_is_large),
        cmocka_unit_test(a_key_that_is_not_there_is_looked_up_once),
        cmocka_unit_test(a_rehearsal_may_find_another_key_or_none),
        cmocka_unit_test(what_memory_has_is_not_rehearsed),
        cmocka_unit_test(a_sorted_set_that_is_a_queue_is_not_rehearsed),
        cmocka_unit_test(a_search_that_stores_is_not_rehearsed),
        cmocka_unit_test(who_waits_for_new_entries_begins_at_once),
        cmocka_unit_test(the_walks_of_a_pipeline_are_rehearsed_side_by_side),
        cmocka_unit_test(in_the_log_each_node_rehearses_writes_and_the_origin_reads),
        cmocka_unit_test(all_walks_are_rehearsed_only_while_walks_sleep),
        cmocka_unit_test(entries_of_warm_writes_are_seldom_rehearsed),
        cmocka_unit_test(each_node_rehearses_the_reads_of_a_transaction_that_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
