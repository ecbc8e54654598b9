/* test_far_walks.c -- writes that go through much of a large or changed key: a reader goes their
 * way before they enter the log. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>

#include "cold_world.h"

#include "command/command.h"
#include "command/rehearsal.h"
#include "keyspace/keyspace.h"
#include "kv/state_store.h"
#include "machine/entry.h"
#include "node/shard_internal.h"

#define CLIENT 7
#define ELEMENTS 4000
#define PADDING 100 /* bytes of each: the keys are above FAR_KEY_BYTES */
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

/* List l, sorted set z and array a are large, and only the disk has them. */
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
        if (i < 600)
            sw_write(w, NULL, "RPUSH small v");
        if (i % 100 == 0)
            sw_settle(w);
    }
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
}

static void begin(struct sw_world *w)
{
    begin_cold(w);
    change_keys(w);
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
};

static bool may_step(void *context)
{
    struct steps *steps = context;
    return ++steps->count < steps->most;
}

/* How often the far walk asks whether to go on; from the most'th time on it is told to end. */
static uint32_t steps_of(struct sw_world *w, const struct request *r, uint32_t most)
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
    struct steps steps = {.most = most};
    rehearsal_want_far_walk(rehearsal);
    rehearsal_run(rehearsal, state_store_kv(w->options.store), may_step, &steps);
    rehearsal_free(rehearsal);
    return steps.count;
}

static const struct {
    const char *text, *reply;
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
        assert_in_range(steps_of(&w, &r, UINT32_MAX), far_writes[i].rows, far_writes[i].rows + 3);
        if (far_writes[i].rows > 0)
            assert_in_range(steps_of(&w, &r, 50), 50, 51);
        if (!waits_as(&w, far_writes[i].text, 0))
            fail_msg("%s does not wait", far_writes[i].text);
        sw_write(&w, &other, "LLEN l");
        turns(&w);
        assert_string_equal(sw_reply(&other), ":4001\r\n");
        assert_int_equal(w.prepared_count, 0);
        assert_int_equal(fetched_rows(&w), 1);
        assert_int_equal(w.prepared_count, 1);
        write_text(&w, &write, far_writes[i].text);
        fetched_rows(&w);
        assert_int_equal(w.shard->rehearsals.begun,
                         1 + (command_by_name(r.args[0])->reads_like != NULL));
        assert_string_equal(sw_reply(&write), far_writes[i].reply);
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

static void a_trim_that_copies_reads_only_what_it_keeps(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    const struct request r = request_of("ltrim l 1000 1299");
    assert_int_equal(steps_of(&w, &r, UINT32_MAX), 300);
    sw_clear(&w);
}

static void only_a_lone_write_waits_to_learn_the_size_of_its_key(void **state)
{
    (void)state;
    struct sw_world w;
    begin_cold(&w);
    assert_false(waits_as(&w, "lrem l 0 none", 1));
    assert_true(waits_as(&w, "lrem l 0 none", 0));
    assert_int_equal(fetched_rows(&w), 2); /* the key, and a rehearsal */
    change_keys(&w);
    assert_true(waits_as(&w, "lrem l 0 none", 1));
    assert_int_equal(fetched_rows(&w), 1);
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
    static const char *const names[] = {"l", "z", "a", "t", "small", "packed", "few", "none"};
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
    write_now(&w, "EXISTS t packed few none");
    const uint64_t digest = keyspace_digest(shard_keyspace(w.shard));
    for (size_t i = 0; i < ARRAY_COUNT(far_writes); i++)
        for (size_t n = 0; n < ARRAY_COUNT(names); n++)
            for (size_t k = 0; k < ARRAY_COUNT(words) * ARRAY_COUNT(words); k++) {
                struct bytes args[WORDS_MAX];
                struct request r = request_of(far_writes[i].text);
                memcpy(args, r.args, r.arg_count * sizeof(*args));
                r.args = args;
                args[1] = bytes_from_string(names[n]);
                args[2] = bytes_from_string(words[k / ARRAY_COUNT(words)]);
                args[3] = bytes_from_string(words[k % ARRAY_COUNT(words)]);
                machine_walks_far(shard_machine(w.shard), &r);
                assert_in_range(steps_of(&w, &r, 5), 0, 6);
            }
    assert_int_equal(keyspace_digest(shard_keyspace(w.shard)), digest);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_far_walk_is_rehearsed_before_the_log_and_goes_as_far_as_its_write),
        cmocka_unit_test(a_write_that_stays_near_or_takes_all_does_not_wait),
        cmocka_unit_test(a_trim_that_copies_reads_only_what_it_keeps),
        cmocka_unit_test(only_a_lone_write_waits_to_learn_the_size_of_its_key),
        cmocka_unit_test(a_small_transaction_waits_for_a_far_walk),
        cmocka_unit_test(far_walks_that_need_no_disk_pause_for_their_key_alone),
        cmocka_unit_test(a_far_walk_bears_any_key_and_any_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
