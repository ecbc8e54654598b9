/* test_far_walks.c -- writes that go through much of a large or changed key: a reader goes their
 * way before they enter the log. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "cold_world.h"

#include "command/command.h"
#include "command/far_walk.h"
#include "command/rehearsal.h"
#include "keyspace/keyspace.h"
#include "kv/state_store.h"
#include "machine/entry.h"
#include "node/shard_internal.h"

#define CLIENT 7
#define ELEMENTS 4000
#define PADDING 400 /* bytes of each: the keys are above FAR_KEY_BYTES */
#define WORDS_MAX 32

/* A word "#n" stands for the n-th element. Valid until the next call. */
static struct request request_of(const char *text)
{
    static struct bytes args[WORDS_MAX];
    static char element[PADDING + 1];
    const struct request r = sw_words(text, 0, args);
    for (uint32_t i = 0; i < r.arg_count; i++)
        if (args[i].size > 0 && bytes_data(args[i])[0] == '#') {
            const long n = strtol((const char *)args[i].data + 1, NULL, 10);
            snprintf(element, sizeof(element), "%0*ld", PADDING, n);
            args[i] = bytes_of(element, PADDING);
        }
    return r;
}

static void write_text(struct sw_world *w, struct sw_request *reply, const char *text)
{
    const struct request r = request_of(text);
    assert_true(shard_write(w->shard, &r, reply == NULL ? NULL : &reply->slot));
}

/* List l, sorted set z, array a and stream x are large, and only the disk has them. */
static void begin_cold(struct sw_world *w)
{
    char text[64];
    lead_with_readers(w, 8 << 20, FEATURE_LEVEL_MAX);
    for (int i = 0; i < ELEMENTS; i++) {
        snprintf(text, sizeof(text), "RPUSH l #%d", i);
        write_text(w, NULL, text);
        snprintf(text, sizeof(text), "ZADD z %d #%d", i, i);
        write_text(w, NULL, text);
        snprintf(text, sizeof(text), "ARSET a %d #%d", i, i);
        write_text(w, NULL, text);
        snprintf(text, sizeof(text), "XADD x %d f #%d", i + 1, i);
        write_text(w, NULL, text);
        if (i < 600)
            sw_write(w, NULL, "RPUSH small v");
        if (i % 100 == 0)
            sw_settle(w);
    }
    sw_write(w, NULL, "XGROUP CREATE x g 1000 ENTRIESREAD 1000");
    sw_write(w, NULL, "XGROUP CREATE x near 3990 ENTRIESREAD 3990");
    sw_write(w, NULL, "XGROUP CREATE x uncounted 3990");
    sw_write(w, NULL, "XGROUP CREATE x behind 3000");
    sw_write(w, NULL, "XADD short 1 f v");
    sw_write(w, NULL, "XGROUP CREATE short g 0");
    sw_write(w, NULL, "RPUSH packed v");
    sw_write(w, NULL, "ZADD few 1 v");
    sw_write(w, NULL, "SETRANGE t 300000 end");
    forget_rows(w);
}

/* Each has changed since the flush. */
static void change_keys(struct sw_world *w)
{
    write_now(w, "LPUSH l new");
    write_now(w, "LPUSH small new");
    write_now(w, "ZADD z 9999 new");
    write_now(w, "ARSET a 9999 new");
    write_now(w, "XADD x 4001 f new");
}

static void begin(struct sw_world *w)
{
    begin_cold(w);
    change_keys(w);
    write_now(w, "XGROUP CREATECONSUMER x g c"); /* memory has the groups */
    write_now(w, "XGROUP CREATECONSUMER x near c");
    write_now(w, "XGROUP CREATECONSUMER x uncounted c");
    write_now(w, "XGROUP CREATECONSUMER x behind c");
}

static bool waits_as(struct sw_world *w, const char *text, uint32_t pipelined)
{
    const struct request r = request_of(text);
    const struct write_source by = {CLIENT, command_find(r.args, r.arg_count, NULL), pipelined};
    return shard_prepare(w->shard, &r, &by);
}

static bool waits(struct sw_world *w, const char *text)
{
    const bool does = waits_as(w, text, 0);
    fetched_rows(w);
    return does;
}

struct steps {
    uint32_t count, most;
    struct kv *state;
};

static bool may_step(void *context)
{
    struct steps *steps = context;
    return ++steps->count < steps->most;
}

static bool run_counted(void *context, struct rehearsal *rehearsal)
{
    struct steps *steps = context;
    rehearsal_run(rehearsal, steps->state, may_step, steps);
    rehearsal_free(rehearsal);
    return true;
}

/* How often the far walks of r ask whether to go on; from the most'th time on they are told to
 * end. */
static uint32_t steps_of(struct sw_world *w, const struct request *r, uint32_t most)
{
    struct steps steps = {.most = most, .state = state_store_kv(w->options.store)};
    machine_tell_walks(shard_machine(w->shard), r,
                       &(struct cold_walks){run_counted, &steps, .is_before_log = true});
    return steps.count;
}

/* The same of one walk, whatever its key is now. */
static uint32_t steps_on_way(struct sw_world *w, const struct request *r, const struct far_way *way,
                             uint32_t most)
{
    struct keyspace *k = shard_keyspace(w->shard);
    keyspace_read_begin(k, keyspace_now(k));
    const struct exec x = {.keyspace = k,
                           .settings = machine_settings(shard_machine(w->shard)),
                           .command = command_find(r->args, r->arg_count, NULL),
                           .args = r->args,
                           .arg_count = r->arg_count,
                           .level = FEATURE_LEVEL_MAX};
    struct rehearsal *rehearsal = rehearsal_new(&x, 1, 0);
    keyspace_read_end(k);
    struct steps steps = {.most = most, .state = state_store_kv(w->options.store)};
    rehearsal_want_far_walk(rehearsal, way);
    run_counted(&steps, rehearsal);
    return steps.count;
}

#define NODE_ENTRIES 9 /* of x */
#define WITH_NODES(entries) ((entries) + (entries) / NODE_ENTRIES)

static const struct {
    const char *text, *reply; /* of a long one, how it begins */
    uint32_t rows;
} far_writes[] = {
    {"lrem l 0 none", ":0\r\n", ELEMENTS},
    {"lrem l 0 #5", ":1\r\n", ELEMENTS},
    {"lrem l 1 #1000", ":1\r\n", 1000},
    {"lrem l -1 #1000", ":1\r\n", 3000},
    {"lrem l 2 new", ":1\r\n", ELEMENTS},
    {"lrem l -1 new", ":1\r\n", ELEMENTS},
    {"linsert l AFTER #2500 v", ":4002\r\n", 2500},
    {"ltrim l 1500 -501", "+OK\r\n", 2000},
    {"ltrim l 700 1399", "+OK\r\n", 3300},
    {"zremrangebyrank z 1000 2999", ":2000\r\n", 2000},
    {"zremrangebyscore z -inf (1500", ":1500\r\n", 1500},
    {"zremrangebylex z - [00", ":0\r\n", 0},
    {"ardelrange a 0 999 3000 3499", ":1500\r\n", 1500},
    {"lpop l 900", "*900\r\n$3\r\nnew", 900},
    {"rpop l 9000", "*4001\r\n", ELEMENTS},
    {"lmpop 2 none l RIGHT COUNT 800", "*2\r\n$1\r\nl\r\n*800\r\n", 800},
    {"blmpop 0 1 l LEFT COUNT 700", "*2\r\n$1\r\nl\r\n*700\r\n", 700},
    {"lmovem l small RIGHT LEFT COUNT 800 BULK", "*800\r\n", 800},
    {"blmovem l l LEFT RIGHT 0 EXACTLY 700 OBO", "*700\r\n", 700},
    {"zpopmin z 900", "*1800\r\n", 900},
    {"zpopmax z 800", "*1600\r\n$3\r\nnew", 800},
    {"zmpop 2 none z MAX COUNT 800", "*2\r\n$1\r\nz\r\n*800\r\n", 800},
    {"bzmpop 0 1 z MIN COUNT 700", "*2\r\n$1\r\nz\r\n*700\r\n", 700},
    {"xreadgroup GROUP g c COUNT 900 STREAMS x >", "*1\r\n*2\r\n$1\r\nx\r\n*900\r\n", 900},
    {"xreadgroup GROUP g c STREAMS short x 0 >", "*2\r\n", 3000},
    {"xreadgroup GROUP behind c STREAMS x >", "*1\r\n*2\r\n$1\r\nx\r\n*1001\r\n", 1000},
    {"xtrim x MAXLEN 3101", ":900\r\n", WITH_NODES(900)},
    {"xtrim x MINID 721", ":720\r\n", WITH_NODES(720)},
    {"xtrim x MAXLEN ~ 0 LIMIT 720", ":720\r\n", WITH_NODES(720)},
    {"xtrim x MAXLEN 401", ":3600\r\n", 3600 / NODE_ENTRIES},
    {"xtrim x MAXLEN 401 DELREF", ":3600\r\n", WITH_NODES(3600)},
    {"xadd x MAXLEN 3101 5000 f v", "$6\r\n5000-0", WITH_NODES(900)},
    {"xadd x MINID ~ 721 5000 f v", "$6\r\n5000-0", WITH_NODES(720)},
};

static void each_far_walk_is_rehearsed_before_the_log_and_goes_as_far_as_its_write(void **state)
{
    (void)state;
    for (uint32_t n = 0; command_by_number(n) != NULL; n++) {
        const struct command *command = command_by_number(n);
        bool is_tried = command->far_walk == NULL;
        for (size_t i = 0; i < ARRAY_COUNT(far_writes); i++)
            is_tried |= command_by_name(request_of(far_writes[i].text).args[0]) == command;
        if (!is_tried)
            fail_msg("%s is not tried", command->name);
    }
    for (size_t i = 0; i < ARRAY_COUNT(far_writes); i++) {
        struct sw_world w;
        struct sw_request other = {.slot.owner = "y"}, write = {.slot.owner = "x"};
        begin(&w);
        const struct request r = request_of(far_writes[i].text);
        const uint32_t steps = steps_of(&w, &r, UINT32_MAX);
        if (steps < far_writes[i].rows || steps > far_writes[i].rows + 3)
            fail_msg("%s takes %u steps", far_writes[i].text, steps);
        if (far_writes[i].rows > 0)
            assert_in_range(steps_of(&w, &r, 50), 50, 51);
        if (!waits_as(&w, far_writes[i].text, 0))
            fail_msg("%s does not wait", far_writes[i].text);
        sw_write(&w, &other, "LLEN l");
        turns(&w);
        assert_string_equal(sw_reply(&other), ":4001\r\n");
        assert_int_equal(w.prepared_count, 0);
        const bool names_rows = command_by_name(r.args[0])->probe != NULL ||
                                strstr(far_writes[i].text, " none z ") != NULL;
        assert_in_range(fetched_rows(&w), 1, names_rows ? 3 : 1);
        assert_int_equal(w.shard->rehearsals.begun, 1);
        assert_int_equal(w.prepared_count, 1);
        write_text(&w, &write, far_writes[i].text);
        fetched_rows(&w);
        assert_int_equal(w.shard->rehearsals.begun,
                         1 + (command_by_name(r.args[0])->reads_like != NULL));
        if (far_writes[i].reply[0] == ':' || far_writes[i].reply[0] == '+')
            assert_string_equal(sw_reply(&write), far_writes[i].reply);
        else
            assert_memory_equal(sw_reply(&write), far_writes[i].reply, strlen(far_writes[i].reply));
        sw_request_clear(&other);
        sw_request_clear(&write);
        sw_clear(&w);
    }
}

static void a_write_that_stays_near_or_takes_all_does_not_wait(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "lrem l 1 new",          "lrem l 2 newer",      "lrem l -1 last", "linsert l BEFORE new v",
        "lrem small 0 none",     "ltrim l 0 -11",       "ltrim l 0 99",   "ltrim l 1 0",
        "zremrangebyrank z 0 9", "ardelrange a 5 50",   "lrem l many v",  "ardelrange a 0 9999",
        "lrem z 0 none",         "ardelrange a 0 999 5"};
    struct sw_world w;
    begin(&w);
    write_now(&w, "LPUSH l newer gone newer newest");
    write_now(&w, "LREM l 1 gone");
    write_now(&w, "RPUSH l last later");
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (waits(&w, texts[i]))
            fail_msg("%s waits", texts[i]);
    assert_true(waits(&w, "lrem l 3 newer"));
    sw_clear(&w);
}

static void a_consumer_that_takes_little_has_no_far_walk(void **state)
{
    (void)state;
    static const char *const texts[] = {"lpop l",
                                        "lpop l 50",
                                        "lpop l -900",
                                        "lmpop 1 l LEFT COUNT 50",
                                        "lmovem small l LEFT LEFT COUNT 900 BULK",
                                        "blmovem l small LEFT LEFT 0 EXACTLY 9000 BULK",
                                        "zpopmin z",
                                        "zpopmin l 900",
                                        "zmpop 1 z MAX COUNT 50",
                                        "xreadgroup GROUP g c COUNT 50 STREAMS x >",
                                        "xreadgroup GROUP g c COUNT 900 STREAMS x 0",
                                        "xreadgroup GROUP near c STREAMS x >",
                                        "xreadgroup GROUP uncounted c STREAMS x >",
                                        "xtrim x MAXLEN 3990",
                                        "xtrim x MINID 1",
                                        "xtrim x MINID ~ 5",
                                        "xtrim x MAXLEN ~ 0 LIMIT 50",
                                        "xtrim x MAXLEN 0 ACKED",
                                        "xadd x MINID ~ 50 * f v",
                                        "xadd x MAXLEN 9000 * f v",
                                        "xadd x * f v g w"};
    struct sw_world w;
    begin(&w);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        const struct request r = request_of(texts[i]);
        if (machine_walks_far(shard_machine(w.shard), &r, true))
            fail_msg("%s goes far", texts[i]);
    }
    sw_clear(&w);
}

/* The last flush still has what was taken since, and walks have come over those rows. */
static void a_reader_begins_where_the_consumer_is_now(void **state)
{
    (void)state;
    static const char *const texts[] = {"lpop l 9000", "xreadgroup GROUP g c STREAMS x >"};
    struct sw_world w;
    begin(&w);
    write_now(&w, "LPOP l 1001");
    write_now(&w, "LPOP l 1000");
    write_now(&w, "LPOP l 1000");
    write_now(&w, "LREM l -1 none");
    write_now(&w, "XTRIM x MAXLEN 1001");
    write_now(&w, "XREVRANGE x 3001 -");
    for (int i = 0; i < 2000; i++) { /* the keys stay large */
        write_text(&w, NULL, "RPUSH l #0");
        write_text(&w, NULL, "XADD x * f #0");
    }
    fetched_rows(&w);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        const struct request r = request_of(texts[i]);
        assert_int_equal(steps_of(&w, &r, UINT32_MAX), 1000 + 1);
    }
    sw_clear(&w);
}

static void a_trim_has_no_way_in_a_stream_that_was_flushed_empty(void **state)
{
    (void)state;
    struct sw_world w;
    begin_cold(&w);
    write_now(&w, "XTRIM x MAXLEN 0");
    forget_rows(&w);
    for (int i = 0; i < 1000; i++)
        write_text(&w, NULL, "XADD x * f #0");
    fetched_rows(&w);
    const struct request r = request_of("xtrim x MAXLEN 0");
    assert_true(machine_walks_far(shard_machine(w.shard), &r, true));
    assert_int_equal(steps_of(&w, &r, UINT32_MAX), 0);
    sw_clear(&w);
}

static void each_stream_of_a_delivery_has_its_walk(void **state)
{
    (void)state;
    struct sw_world w;
    begin_cold(&w);
    write_now(&w, "COPY x y");
    forget_rows(&w);
    write_now(&w, "XREADGROUP GROUP g c COUNT 1 STREAMS x y > >");
    const struct request r = request_of("xreadgroup GROUP g c COUNT 900 STREAMS x y > >");
    assert_int_equal(steps_of(&w, &r, UINT32_MAX), 2 * (900 + 1));
    sw_clear(&w);
}

static void a_search_for_a_large_value_has_a_far_walk(void **state)
{
    (void)state;
    static const char value[60000];
    const struct bytes args[] = {BYTES("lrem"), BYTES("l"), BYTES("0"),
                                 bytes_of(value, sizeof(value))};
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = ARRAY_COUNT(args)};
    struct sw_world w;
    begin(&w);
    assert_int_equal(steps_of(&w, &r, UINT32_MAX), ELEMENTS + 1);
    sw_clear(&w);
}

static void a_trim_that_copies_reads_only_what_it_keeps(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    const struct request r = request_of("ltrim l 1000 1299");
    assert_int_equal(steps_on_way(&w, &r, &(struct far_way){.key = 1}, UINT32_MAX), 300);
    sw_clear(&w);
}

static void only_a_lone_write_waits_to_learn_the_size_of_its_key(void **state)
{
    (void)state;
    struct sw_world w;
    begin_cold(&w);
    assert_false(waits_as(&w, "lrem l 0 none", 1));
    assert_false(waits_as(&w, "lpop l", 0));
    assert_false(waits_as(&w, "xadd x MAXLEN 5 * f v", 0));
    assert_true(waits_as(&w, "lrem l 0 none", 0));
    assert_int_equal(fetched_rows(&w), 2); /* the key, and a rehearsal */
    change_keys(&w);
    assert_false(waits_as(&w, "xadd x MAXLEN 5 * f v", 1));
    assert_true(waits_as(&w, "lrem l 0 none", 1));
    assert_int_equal(fetched_rows(&w), 1);
    sw_clear(&w);
}

static void a_delivery_waits_for_its_group_and_then_for_its_way(void **state)
{
    (void)state;
    struct sw_world w;
    begin_cold(&w);
    change_keys(&w);
    assert_true(waits(&w, "xreadgroup GROUP g c COUNT 900 STREAMS x >"));
    assert_int_equal(w.shard->rehearsals.begun, 1);
    assert_int_equal(w.prepared_count, 1);
    sw_clear(&w);
}

static void a_small_transaction_waits_for_a_far_walk(void **state)
{
    (void)state;
    static const char *const texts[] = {"ltrim l 0 -11", "ltrim l 0 -2001"};
    struct sw_world w;
    begin(&w);
    for (uint32_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct buf watches = {0}, command = {0};
        const struct request trim = request_of(texts[i]);
        exec_encode_watches(&watches, NULL, 0);
        exec_encode_command(&command, &trim);
        const struct bytes args[] = {buf_bytes(&watches), buf_bytes(&command)};
        const struct request exec = {.kind = REQ_EXEC, .args = args, .arg_count = 2};
        const struct write_source by = {.client = CLIENT};
        assert_int_equal(shard_prepare(w.shard, &exec, &by), i);
        assert_int_equal(fetched_rows(&w), i);
        buf_clear(&watches);
        buf_clear(&command);
    }
    sw_clear(&w);
}

/* Of so many searches, one behind the other, each of which takes its reader a long time. */
static uint32_t searches_that_wait(struct sw_world *w, uint32_t count)
{
    uint32_t waited = 0;
    for (uint32_t i = 0; i < count; i++) {
        w->shard->rehearsals.probe_us = 0; /* as if walks of other keys slept */
        waited += waits(w, "lrem l 0 none");
    }
    return waited;
}

static void far_walks_that_need_no_disk_pause_for_their_key_alone(void **state)
{
    (void)state;
    struct sw_world w;
    begin_cold(&w);
    measure_reads(&w, 0);
    w.shard->warming.next_us = NEVER;
    change_keys(&w);
    w.look_us = 20;
    reads_sleep = true;
    assert_int_equal(searches_that_wait(&w, 5), 5);
    reads_sleep = false;
    assert_int_equal(searches_that_wait(&w, 5), 1);
    w.shard->rehearsals.probe_us = 0;
    assert_true(waits(&w, "zremrangebyscore z 0 100"));
    w.now_us += 5000000;
    assert_int_equal(searches_that_wait(&w, 5), 1);
    sw_clear(&w);
}

/* The last flush may have any key of that name. */
static void a_far_walk_bears_any_key_and_any_arguments(void **state)
{
    (void)state;
    static const char *const names[] = {"l",     "z",      "a",   "x",     "t",
                                        "small", "packed", "few", "short", "none"};
    static const char *const words[] = {"0",
                                        "-1",
                                        "",
                                        "+",
                                        "(nan",
                                        "-9223372036854775808",
                                        "9223372036854775807",
                                        "18446744073709551614"};
    struct sw_world w;
    begin(&w);
    write_now(&w, "EXISTS t packed few short none");
    const uint64_t digest = keyspace_digest(shard_keyspace(w.shard));
    for (size_t i = 0; i < ARRAY_COUNT(far_writes); i++)
        for (size_t n = 0; n < ARRAY_COUNT(names); n++)
            for (size_t k = 0; k < ARRAY_COUNT(words) * ARRAY_COUNT(words); k++) {
                struct bytes args[WORDS_MAX];
                struct request r = request_of(far_writes[i].text);
                struct far_way way = {.key = 1, .count = 9, .from_size = (uint8_t)(k % 3 * 8)};
                memcpy(args, r.args, r.arg_count * sizeof(*args));
                r.args = args;
                while (args[way.key].size != 1 || !strchr("lzax", *bytes_data(args[way.key])))
                    way.key++;
                args[way.key] = bytes_from_string(names[n]);
                args[way.key + 1] = bytes_from_string(words[k / ARRAY_COUNT(words)]);
                args[way.key + 2] = bytes_from_string(words[k % ARRAY_COUNT(words)]);
                machine_walks_far(shard_machine(w.shard), &r, true);
                assert_in_range(steps_on_way(&w, &r, &way, 5), 0, 6);
            }
    assert_int_equal(keyspace_digest(shard_keyspace(w.shard)), digest);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_far_walk_is_rehearsed_before_the_log_and_goes_as_far_as_its_write),
        cmocka_unit_test(a_write_that_stays_near_or_takes_all_does_not_wait),
        cmocka_unit_test(a_consumer_that_takes_little_has_no_far_walk),
        cmocka_unit_test(a_reader_begins_where_the_consumer_is_now),
        cmocka_unit_test(a_trim_has_no_way_in_a_stream_that_was_flushed_empty),
        cmocka_unit_test(each_stream_of_a_delivery_has_its_walk),
        cmocka_unit_test(a_search_for_a_large_value_has_a_far_walk),
        cmocka_unit_test(a_trim_that_copies_reads_only_what_it_keeps),
        cmocka_unit_test(only_a_lone_write_waits_to_learn_the_size_of_its_key),
        cmocka_unit_test(a_delivery_waits_for_its_group_and_then_for_its_way),
        cmocka_unit_test(a_small_transaction_waits_for_a_far_walk),
        cmocka_unit_test(far_walks_that_need_no_disk_pause_for_their_key_alone),
        cmocka_unit_test(a_far_walk_bears_any_key_and_any_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
