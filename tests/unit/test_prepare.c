/* test_prepare.c -- writes that wait for the disk before they go into the log. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "base/mailbox.h"
#include "command/command.h"
#include "machine/entry.h"
#include "node/block.h"
#include "node/shard_internal.h"

#define CLIENT 7
#define MEMBERS 600 /* more than are packed, or kept together */
#define NAMES_MAX 30000

/* Set s, hash h and sorted set z are large, the key hot is in memory, and no other row is. */
static void begin(struct sw_world *w, uint32_t level)
{
    char text[64];
    lead_with_readers(w, 8 << 20, level);
    for (int i = 0; i < MEMBERS; i++) {
        snprintf(text, sizeof(text), "SADD s n%d", i);
        sw_write(w, NULL, text);
        snprintf(text, sizeof(text), "HSET h n%d v", i);
        sw_write(w, NULL, text);
        snprintf(text, sizeof(text), "ZADD z %d n%d", i, i);
        sw_write(w, NULL, text);
    }
    sw_write(w, NULL, "MSET n0 v n1 v n2 v");
    forget_rows(w);
    write_now(w, "SET hot 1");
}

static void connect_peer(struct sw_world *w)
{
    const struct shard_mail mail = {.kind = MAIL_PEER, .node = 9, .ok = true};
    assert_true(mailbox_send(w->to_shard, &mail));
    turns(w);
}

/* The words of head, then n0, n1 and so on. Valid until the next call. */
static struct request naming(const char *head, uint32_t count)
{
    static char names[NAMES_MAX][12];
    static struct bytes args[8 + NAMES_MAX];
    struct request r = sw_words(head, 0, args);
    for (uint32_t i = 0; i < count; i++) {
        const int size = snprintf(names[i], sizeof(names[i]), "n%u", i);
        args[r.arg_count++] = bytes_of(names[i], (size_t)size);
    }
    return r;
}

static bool waits(struct sw_world *w, const struct request *r)
{
    const struct command *command =
        r->kind == REQ_COMMAND ? command_find(r->args, r->arg_count, NULL) : NULL;
    return shard_prepare(w->shard, r, &(struct write_source){.client = CLIENT, .command = command});
}

/* It needs no reader any more. */
static void assert_written_at_once(struct sw_world *w, const struct request *request,
                                   const char *reply)
{
    struct sw_request r = {.slot.owner = "x"};
    assert_true(shard_write(w->shard, request, &r.slot));
    turns(w);
    assert_int_equal(w->fetch_count, 0);
    assert_string_equal(sw_reply(&r), reply);
    sw_request_clear(&r);
}

static void a_large_write_waits_alone_for_some_rows_at_a_time(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    const struct request del = naming("del", NAMES_MAX);
    assert_true(waits(&w, &del));
    turns(&w);
    assert_int_equal(w.fetch_count, 511 + 2 * 512); /* three whole lines, and the jobs of two */
    struct sw_request other = {.slot.owner = "y"};
    sw_write(&w, &other, "INCR hot");
    turns(&w);
    assert_string_equal(sw_reply(&other), ":2\r\n");
    assert_int_equal(w.prepared_count, 0);
    assert_int_equal(fetched_rows(&w), NAMES_MAX);
    assert_int_equal(w.prepared_count, 1);
    assert_int_equal(w.prepared_client, CLIENT);
    assert_written_at_once(&w, &del, ":3\r\n");
    sw_request_clear(&other);
    sw_clear(&w);
}

static void elements_are_fetched_behind_their_key(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    const struct request hdel = naming("hdel h", 100);
    assert_true(waits(&w, &hdel));
    assert_int_equal(fetched_rows(&w), 1 + 100);
    assert_int_equal(w.prepared_count, 1);
    assert_written_at_once(&w, &hdel, ":100\r\n");
    sw_clear(&w);
}

static void a_large_command_in_a_transaction_is_prepared(void **state)
{
    (void)state;
    struct sw_world w;
    struct buf watches = {0}, command = {0};
    begin(&w, FEATURE_LEVEL_MAX);
    const struct request del = naming("del", 500);
    exec_encode_watches(&watches, NULL, 0);
    exec_encode_command(&command, &del);
    const struct bytes args[] = {buf_bytes(&watches), buf_bytes(&command)};
    const struct request exec = {.kind = REQ_EXEC, .args = args, .arg_count = ARRAY_COUNT(args)};
    assert_true(waits(&w, &exec));
    assert_int_equal(fetched_rows(&w), 500);
    assert_written_at_once(&w, &exec, "*1\r\n:3\r\n");
    buf_clear(&watches);
    buf_clear(&command);
    sw_clear(&w);
}

static void no_write_waits_that_is_small_or_has_its_rows_at_hand(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    struct request del = naming("del", 10);
    assert_false(waits(&w, &del));
    del = naming("del", 100);
    assert_true(waits(&w, &del));
    assert_int_equal(fetched_rows(&w), 100);
    assert_false(waits(&w, &del));
    measure_reads(&w, 1); /* after a restart, on a store that does not sleep */
    del = naming("del", 1000);
    assert_false(waits(&w, &del));
    assert_int_equal(fetched_rows(&w), 0);
    sw_clear(&w);
}

static void of_many_rows_the_loop_reads_only_the_first_even_if_none_sleeps(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request read = {.slot.owner = "x"};
    begin(&w, FEATURE_LEVEL_MAX);
    measure_reads(&w, 1);
    struct request r = naming("hdel h", MEMBERS);
    assert_true(waits(&w, &r));
    assert_int_equal(fetched_rows(&w), 1 + MEMBERS - 256);
    assert_written_at_once(&w, &r, ":600\r\n");
    r = naming("smismember s", 400);
    assert_true(shard_read(w.shard, &r, &read.slot, false));
    assert_int_equal(fetched_rows(&w), 1 + 400 - 256);
    assert_int_equal(strlen(sw_reply(&read)), strlen("*400\r\n") + 400 * strlen(":1\r\n"));
    assert_null(strstr(sw_reply(&read), ":0"));
    sw_request_clear(&read);
    sw_clear(&w);
}

/* Of stream x, every tenth entry is pending for consumer c of group g. */
static void add_stream(struct sw_world *w, int value_bytes)
{
    char text[128];
    write_now(w, "XGROUP CREATE x g 0 MKSTREAM");
    for (int id = 1; id <= MEMBERS; id++) {
        snprintf(text, sizeof(text), "EVAL redis.call('xadd','x',%d,'f',string.rep('v',%d)) 0", id,
                 value_bytes);
        write_now(w, text);
        write_now(w, id % 10 == 0 ? "XREADGROUP GROUP g c STREAMS x >" : "XGROUP SETID x g $");
    }
}

static uint64_t misses(struct sw_world *w)
{
    return cache_misses(keyspace_cache(shard_keyspace(w->shard)));
}

/* The stream is too large for other writes' rehearsals, and has changed since the last flush. */
static void a_write_that_revisits_old_entries_waits_for_them_before_the_log(void **state)
{
    (void)state;
    static const char *const texts[] = {"xreadgroup GROUP g c COUNT 50 STREAMS x 0",
                                        "xautoclaim x g c 0 0 COUNT 50"};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct sw_world w;
        struct sw_request write = {.slot.owner = "x"};
        lead_with_readers(&w, 8 << 20, FEATURE_LEVEL_MAX);
        add_stream(&w, (int)(REHEARSED_KEY_BYTES / MEMBERS) + 1);
        forget_rows(&w);
        write_now(&w, "XADD x * f v");
        connect_peer(&w);
        struct request r = naming("xreadgroup GROUP g c COUNT 5 STREAMS x >", 0);
        assert_false(waits(&w, &r));
        r = naming(texts[i], 0);
        assert_true(waits(&w, &r));
        assert_in_range(fetched_rows(&w), 1, 4);
        assert_int_equal(w.prepared_count, 1);
        assert_int_equal(w.told.size, request_size(&r));
        const uint64_t before = misses(&w);
        sw_write(&w, &write, texts[i]);
        assert_in_range(fetched_rows(&w), 0, 1);
        assert_non_null(strstr(sw_reply(&write), "*50\r\n"));
        assert_in_range(misses(&w) - before, 0, 3);
        sw_request_clear(&write);
        sw_clear(&w);
    }
}

/* The word "long" stands for what SETRANGE t 100000 end makes. */
static struct request with_value_of_t(const char *text)
{
    static struct bytes args[32];
    static char value[100000 + sizeof("end")];
    const struct request r = sw_words(text, 0, args);
    memcpy(value + 100000, "end", sizeof("end"));
    for (uint32_t i = 0; i < r.arg_count; i++)
        if (bytes_equal(args[i], BYTES("long")))
            args[i] = bytes_of(value, sizeof(value) - 1);
    return r;
}

static void a_condition_waits_only_if_it_may_read_a_long_string(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool waits;
    } cases[] = {{"set t new IFEQ long", true},  {"set t new ifne long EX 5", true},
                 {"delex t IFNE long", true},    {"set t long", false},
                 {"set t long IFEQ old", false}, {"set t long EX 5", false},
                 {"set t IFDEQ", false},         {"delex t", false},
                 {"delex t IFEQ old", false},    {"delifeq t old", false}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct sw_world w;
        begin(&w, FEATURE_LEVEL_MAX);
        write_now(&w, "SETRANGE t 100000 end");
        forget_rows(&w);
        write_now(&w, "EXISTS t");
        const struct request r = with_value_of_t(cases[i].text);
        assert_int_equal(waits(&w, &r), cases[i].waits);
        assert_int_equal(fetched_rows(&w), cases[i].waits);
        sw_clear(&w);
    }
}

static void each_write_that_reads_much_is_rehearsed_before_the_log_alone(void **state)
{
    (void)state;
    static const struct {
        const char *text, *reply;
    } cases[] = {{"sinterstore hot s s", ":600\r\n"},
                 {"sdiffstore hot s s", ":0\r\n"},
                 {"zinterstore hot 2 z s WEIGHTS 1 2", ":600\r\n"},
                 {"sort s ALPHA STORE hot", ":600\r\n"},
                 {"sunionstore hot s s", ":600\r\n"},
                 {"zunionstore hot 2 z s", ":600\r\n"},
                 {"zrangestore hot z 10 19 BYSCORE", ":10\r\n"},
                 {"geosearchstore hot z FROMLONLAT -180 -85 BYRADIUS 100 km", ":600\r\n"},
                 {"copy s hot REPLACE", ":1\r\n"},
                 {"bitop OR hot n0 t", ":100003\r\n"},
                 {"zdiffstore hot 2 z s", ":0\r\n"},
                 {"georadius z -180 -85 100 km STORE hot", ":600\r\n"},
                 {"georadiusbymember z n0 100 km COUNT 5 STOREDIST hot", ":5\r\n"},
                 {"set t new EX 5 IFDNE 0123456789abcdef", "+OK\r\n"},
                 {"delex t IFDEQ 0123456789abcdef", ":0\r\n"},
                 {"delifeq t long", ":1\r\n"},
                 {"xgroup delconsumer x g c", ":60\r\n"}};
    size_t count = 0;
    for (uint32_t i = 0; command_by_number(i) != NULL; i++)
        count += command_by_number(i)->reads_much != NULL && command_by_number(i)->write_walks == 0;
    assert_int_equal(count, ARRAY_COUNT(cases));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct sw_world w;
        begin(&w, FEATURE_LEVEL_MAX);
        write_now(&w, "SETRANGE t 100000 end");
        add_stream(&w, 1);
        forget_rows(&w);
        write_now(&w, "EXISTS s z t x n0 hot");
        write_now(&w, "ZSCORE z n0");
        connect_peer(&w);
        const struct request r = with_value_of_t(cases[i].text);
        assert_true(waits(&w, &r));
        assert_int_equal(fetched_rows(&w), 1);
        assert_int_equal(w.prepared_count, 1);
        assert_int_equal(w.told.size, request_size(&r));
        assert_written_at_once(&w, &r, cases[i].reply);
        sw_clear(&w);
    }
}

static bool waits_for(struct sw_world *w, const char *text, struct write_source by)
{
    const struct request r = naming(text, 0);
    by.command = command_by_name(r.args[0]);
    return shard_prepare(w->shard, &r, &by);
}

static void a_pipeline_does_not_wait_to_learn_that_each_key_is_small(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "set t v IFDEQ 0123456789abcdef", "delex t IFDNE 0123456789abcdef", "xautoclaim x g c 0 0",
        "xreadgroup GROUP g c STREAMS x 0", "xgroup delconsumer x g c"};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct sw_world w;
        begin(&w, FEATURE_LEVEL_MAX);
        write_now(&w, "SETRANGE t 100000 end");
        add_stream(&w, 1);
        forget_rows(&w);
        const struct request r = naming(texts[i], 0);
        const struct write_source by = {CLIENT, command_find(r.args, r.arg_count, NULL), 1};
        assert_false(shard_prepare(w.shard, &r, &by));
        write_now(&w, "EXISTS t x");
        write_now(&w, "XGROUP CREATECONSUMER x g c");
        assert_true(shard_prepare(w.shard, &r, &by));
        assert_in_range(fetched_rows(&w), 1, 4);
        sw_clear(&w);
    }
}

static void a_small_write_waits_alone_where_others_would_wait_for_it(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request read = {.slot.owner = "y"};
    const struct write_source one = {.client = CLIENT}, other = {.client = CLIENT + 1};
    begin(&w, FEATURE_LEVEL_MAX);
    connect_peer(&w);
    assert_false(waits_for(&w, "sadd s n0", one));
    assert_false(waits_for(&w, "sadd s n0", one));  /* nobody else is there */
    assert_false(waits_for(&w, "set n0 w", other)); /* one row comes in time */
    assert_false(waits_for(&w, "sadd s n0", (struct write_source){CLIENT, .pipelined = 1}));
    assert_true(waits_for(&w, "zadd z 5 n500", other));
    turns(&w);
    sw_read(&w, &read, "GET hot");
    turns(&w);
    assert_string_equal(sw_reply(&read), "$1\r\n1\r\n");
    assert_int_equal(w.prepared_count, 0);
    assert_int_equal(fetched_rows(&w), 1 + 1 + 2); /* key, member, fences */
    assert_int_equal(w.prepared_client, other.client);
    assert_int_equal(w.told.size, 0);
    const struct request zadd = naming("zadd z 5 n500", 0);
    assert_written_at_once(&w, &zadd, ":0\r\n");
    for (int i = 0; i < 20; i++) /* the processor is taken away now and then */
        sleeps_note(&w.shard->fetches.sleeps, i % 4 == 0 ? 100 : 5000);
    assert_false(waits_for(&w, "set n1 w", other));
    for (int i = 0; i < 20; i++) /* a very slow disk, some of whose blocks are in memory */
        sleeps_note(&w.shard->fetches.sleeps, i % 2 == 0 ? 0 : 5000);
    assert_false(waits_for(&w, "incr hot", other));
    assert_true(waits_for(&w, "set n1 w", other)); /* a reader is there */
    sw_request_clear(&read);
    sw_clear(&w);
}

static void a_small_write_is_rehearsed_once_and_a_draw_with_its_entry(void **state)
{
    (void)state;
    struct sw_world w;
    struct sw_request pop = {.slot.owner = "x"};
    begin(&w, FEATURE_LEVEL_MAX);
    connect_peer(&w);
    write_now(&w, "EXISTS s z");
    assert_false(waits_for(&w, "incr hot", (struct write_source){.client = 1}));
    assert_true(waits_for(&w, "zremrangebyrank z 300 309", (struct write_source){.client = 2}));
    assert_int_equal(fetched_rows(&w), 1);
    assert_int_equal(w.told.size, 0);
    const struct request remove = naming("zremrangebyrank z 300 309", 0);
    assert_written_at_once(&w, &remove, ":10\r\n");
    assert_false(waits_for(&w, "spop s", (struct write_source){.client = 3}));
    sw_write(&w, &pop, "spop s");
    assert_int_equal(fetched_rows(&w), 1);
    assert_int_equal(sw_reply(&pop)[0], '$');
    sw_request_clear(&pop);
    sw_clear(&w);
}

/* How many writes of a pipeline are taken, from the first-th on, until one has to wait. */
static uint32_t send_pipeline(struct sw_world *w, uint32_t first)
{
    char text[32];
    for (uint32_t i = first; i < first + 1000; i++) {
        snprintf(text, sizeof(text), "set key:%u v", i);
        const struct request set = naming(text, 0);
        const struct write_source by = {.client = CLIENT, .pipelined = i};
        if (i > first && shard_prepare(w->shard, &set, &by))
            return i - first;
        assert_true(shard_write(w->shard, &set, NULL));
    }
    return 1000;
}

/* That it is cold is noticed at its first step. */
static void a_pipeline_goes_on_as_its_rows_come(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    for (int i = 0; i < 256; i++)
        sw_write(&w, NULL, "SET hot 1");
    assert_int_equal(fetched_rows(&w), 0);
    assert_int_equal(send_pipeline(&w, 0), 64);
    assert_in_range(w.fetch_count, 17, 32);
    while (w.fetch_count > 16) {
        assert_int_equal(w.prepared_count, 0);
        sw_fetch(&w, 0);
        sw_turn(&w);
    }
    assert_int_equal(w.prepared_count, 1);
    assert_int_equal(send_pipeline(&w, 64), 32);
    fetched_rows(&w);
    measure_reads(&w, 1);
    assert_int_equal(send_pipeline(&w, 100), 1000); /* no read sleeps */
    sw_clear(&w);
}

static void a_write_does_not_wait_for_a_disk_that_hangs(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    w.shard->warming.next_us = NEVER; /* seconds pass: the cache would be filled by a reader too */
    const struct request del = naming("del", 200);
    assert_true(waits(&w, &del));
    for (int i = 0; i < 5; i++) { /* slow is not hung */
        turns(&w);
        w.now_us += 900000;
        sw_fetch(&w, 0);
    }
    turns(&w);
    assert_int_equal(w.prepared_count, 0);
    assert_true(w.next_due_us <= w.now_us + 1000000);
    w.now_us += 1000000;
    turns(&w);
    assert_int_equal(w.prepared_count, 1);
    assert_int_equal(fetched_rows(&w), 200 - 5);
    assert_int_equal(w.prepared_count, 1);
    sw_clear(&w);
}

static void a_write_keeps_waiting_while_the_rows_of_earlier_ones_come(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    w.shard->warming.next_us = NEVER;
    const struct request del = naming("del", 200);
    for (int i = 0; i < 300; i++)
        assert_true(waits(&w, &del));
    for (int i = 0; i < 5; i++) {
        turns(&w);
        w.now_us += 900000;
        sw_fetch(&w, 0);
    }
    turns(&w);
    assert_int_equal(w.prepared_count, 0);
    fetch_all(&w);
    assert_int_equal(w.prepared_count, 300);
    sw_clear(&w);
}

static size_t told_of(uint32_t level, struct request r)
{
    struct sw_world w;
    begin(&w, level);
    connect_peer(&w);
    assert_true(waits(&w, &r));
    fetched_rows(&w);
    const size_t size = w.told.size;
    sw_clear(&w);
    return size;
}

static void other_nodes_are_told_once_where_it_pays_and_all_understand(void **state)
{
    (void)state;
    static char large[100000];
    struct request r = naming("del", 100);
    assert_int_equal(told_of(FEATURE_LEVEL_MAX, r), request_size(&r));
    assert_int_equal(told_of(FEATURE_LEVEL_PREPARE - 1, r), 0);
    r = naming("hdel h", 100);
    assert_int_equal(told_of(FEATURE_LEVEL_MAX, r), request_size(&r));
    r = naming("rpush list", 100);
    assert_int_equal(told_of(FEATURE_LEVEL_MAX, r), 0); /* one row */
    r = naming("exists", 100);
    r.flags = REQUEST_READ; /* runs here alone */
    assert_int_equal(told_of(FEATURE_LEVEL_MAX, r), 0);
    struct bytes args[1 + 64];
    r = naming("mset", 64);
    memcpy(args, r.args, sizeof(args));
    args[2] = bytes_of(large, sizeof(large));
    r.args = args;
    const struct request keys = naming("exists", 0);
    size_t size = request_size(&keys);
    for (uint32_t i = 1; i < r.arg_count; i += 2)
        size += sizeof(uint32_t) + args[i].size;
    assert_int_equal(told_of(FEATURE_LEVEL_MAX, r), size); /* its keys alone */
}

static void the_keys_of_a_transaction_beyond_an_entry_are_told_in_parts(void **state)
{
    (void)state;
    enum { COMMANDS = 2500, KEY_BYTES = 1000 };
    static struct buf parts[1 + COMMANDS];
    static struct bytes args[1 + COMMANDS];
    char text[KEY_BYTES + 16];
    struct sw_world w;
    exec_encode_watches(&parts[0], NULL, 0);
    for (int i = 1; i <= COMMANDS; i++) {
        snprintf(text, sizeof(text), "incr %0*d", KEY_BYTES, i);
        struct request command = naming(text, 0);
        command.db = i > COMMANDS - 100;
        exec_encode_command(&parts[i], &command);
    }
    for (int i = 0; i <= COMMANDS; i++)
        args[i] = buf_bytes(&parts[i]);
    begin(&w, FEATURE_LEVEL_MAX);
    connect_peer(&w);
    assert_true(waits(&w, &(struct request){REQ_EXEC, .args = args, .arg_count = 1 + COMMANDS}));
    fetched_rows(&w);
    struct reader told;
    struct request r;
    int count = 0;
    for (reader_init(&told, buf_bytes(&w.told)); reader_left(&told) > 0;) {
        assert_true(request_decode(&told, &w.shard->arena, &r));
        assert_in_range(request_size(&r), 0, ENTRY_BATCH_MAX);
        for (uint32_t i = 1; i < r.arg_count; i++) {
            snprintf(text, sizeof(text), "%0*d", KEY_BYTES, ++count);
            assert_true(bytes_equal(r.args[i], bytes_from_string(text)));
            assert_int_equal(r.db, count > COMMANDS - 100);
        }
    }
    assert_int_equal(count, COMMANDS);
    for (int i = 0; i <= COMMANDS; i++)
        buf_clear(&parts[i]);
    sw_clear(&w);
}

static void tell(struct sw_world *w, struct bytes request)
{
    const struct shard_mail mail = {.kind = MAIL_TO_PREPARE, .block = block_new(request)};
    assert_true(mailbox_send(w->to_shard, &mail));
}

static void what_another_node_tells_of_is_fetched_and_nothing_else_happens(void **state)
{
    (void)state;
    struct sw_world w;
    struct buf encoded = {0};
    begin(&w, FEATURE_LEVEL_MAX);
    connect_peer(&w);
    const struct request hdel = naming("hdel h", 100);
    const uint64_t entries = w.log_count;
    request_encode(&encoded, &hdel);
    tell(&w, bytes_of(buf_data(&encoded), encoded.size - 1));
    assert_int_equal(fetched_rows(&w), 0);
    tell(&w, buf_bytes(&encoded));
    assert_int_equal(fetched_rows(&w), 1 + 100);
    assert_int_equal(w.prepared_count, 0);
    assert_int_equal(w.told.size, 0);
    assert_int_equal(w.log_count, entries);
    assert_int_equal(w.relay_taken, 2 * encoded.size - 1);
    assert_written_at_once(&w, &hdel, ":100\r\n");
    buf_clear(&encoded);
    sw_clear(&w);
}

static void beyond_the_bound_a_write_goes_on_at_once(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    const struct request del = naming("del", 63);
    for (int i = 0; i < 16384; i++)
        assert_true(waits(&w, &del));
    assert_false(waits(&w, &del));
    turns(&w);
    assert_int_equal(w.fetch_count, 2 * 512);
    sw_clear(&w); /* with all of them under way */
}

static void a_sort_by_other_keys_is_rehearsed_before_it_rides(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w, FEATURE_LEVEL_MAX);
    struct request r = naming("mget hot", 100);
    assert_int_equal(shard_missing_rows(w.shard, command_by_name(r.args[0]), &r), 100);
    r = naming("sort s alpha limit 0 1 get *", 0);
    r.flags = REQUEST_READ;
    assert_int_equal(shard_missing_rows(w.shard, command_by_name(r.args[0]), &r), UINT32_MAX);
    assert_true(waits(&w, &r));
    assert_int_equal(fetched_rows(&w), 1 + 1);
    assert_written_at_once(&w, &r, "*1\r\n$1\r\nv\r\n");
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_write_waits_alone_for_some_rows_at_a_time),
        cmocka_unit_test(elements_are_fetched_behind_their_key),
        cmocka_unit_test(a_large_command_in_a_transaction_is_prepared),
        cmocka_unit_test(no_write_waits_that_is_small_or_has_its_rows_at_hand),
        cmocka_unit_test(of_many_rows_the_loop_reads_only_the_first_even_if_none_sleeps),
        cmocka_unit_test(a_write_that_revisits_old_entries_waits_for_them_before_the_log),
        cmocka_unit_test(a_condition_waits_only_if_it_may_read_a_long_string),
        cmocka_unit_test(each_write_that_reads_much_is_rehearsed_before_the_log_alone),
        cmocka_unit_test(a_pipeline_does_not_wait_to_learn_that_each_key_is_small),
        cmocka_unit_test(a_small_write_waits_alone_where_others_would_wait_for_it),
        cmocka_unit_test(a_small_write_is_rehearsed_once_and_a_draw_with_its_entry),
        cmocka_unit_test(a_pipeline_goes_on_as_its_rows_come),
        cmocka_unit_test(a_write_does_not_wait_for_a_disk_that_hangs),
        cmocka_unit_test(a_write_keeps_waiting_while_the_rows_of_earlier_ones_come),
        cmocka_unit_test(other_nodes_are_told_once_where_it_pays_and_all_understand),
        cmocka_unit_test(the_keys_of_a_transaction_beyond_an_entry_are_told_in_parts),
        cmocka_unit_test(what_another_node_tells_of_is_fetched_and_nothing_else_happens),
        cmocka_unit_test(beyond_the_bound_a_write_goes_on_at_once),
        cmocka_unit_test(a_sort_by_other_keys_is_rehearsed_before_it_rides),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
