/* test_read_ahead.c -- when a reader goes ahead of the consumer of a queue. That the data loop then
 * finds the blocks in memory is for tests/cluster/cold_tests.py. */

#include "test.h"

#include <stdio.h>

#include "cold_world.h"

#include "base/mailbox.h"
#include "keyspace/keyspace.h"
#include "machine/entry.h"
#include "node/shard_internal.h"

#define ELEMENTS 400
#define ELEMENT_BYTES 2000
#define STEPS 36 /* of 10 elements */

/* The last argument is a long value, another one for each number. */
static void write_long(struct sw_world *w, const char *words, int number)
{
    static char value[ELEMENT_BYTES];
    struct bytes args[32];
    struct request r = sw_words(words, 0, args);
    snprintf(value, sizeof(value), "%09d", number);
    args[r.arg_count++] = bytes_of(value, sizeof(value));
    assert_true(shard_write(w->shard, &r, NULL));
    if (number % 50 == 0)
        sw_settle(w);
}

/* Large queues, named by a letter, of which memory has no row. All members of "tie" have one
 * score. */
static void begin(struct sw_world *w)
{
    char words[32];
    lead_with_readers(w, 32 << 20, FEATURE_LEVEL_MAX);
    sw_write(w, NULL, "XGROUP CREATE x g 0 MKSTREAM");
    for (int i = 1; i <= ELEMENTS; i++) {
        write_long(w, "RPUSH l", i);
        snprintf(words, sizeof(words), "ZADD z %d", i);
        write_long(w, words, i);
        write_long(w, "ZADD tie 0", i);
        snprintf(words, sizeof(words), "XADD x %d f", i);
        write_long(w, words, i);
        sw_write(w, NULL, "RPUSH small v");
    }
    forget_rows(w);
}

/* How many stretches were read for it. */
static uint32_t stretches_of(struct sw_world *w, const char *text)
{
    struct sw_request r = {.slot.owner = "x"};
    uint32_t count = 0;
    sw_write(w, &r, text);
    for (turns(w); w->fetch_count > 0; fetch_all(w))
        count += w->shard->read_ahead.busy_count;
    if (sw_reply(&r)[0] == '\0' || sw_reply(&r)[0] == '-')
        fail_msg("%s: \"%s\"", text, sw_reply(&r));
    sw_request_clear(&r);
    return count;
}

static uint32_t stretches_of_many(struct sw_world *w, const char *text)
{
    uint32_t count = 0;
    for (int i = 0; i < STEPS; i++)
        count += stretches_of(w, text);
    return count;
}

/* Stretches begin with 128 KiB, and 800 KB are consumed. */
static void each_consumer_has_a_few_stretches_read(void **state)
{
    (void)state;
    static const char *const consumers[] = {
        "LPOP l 10",
        "RPOP l 10",
        "LTRIM l 0 -11",
        "ZPOPMIN z 10",
        "ZPOPMAX z 10",
        "ZPOPMAX tie 10",
        "ZREMRANGEBYRANK z 0 9",
        "XREADGROUP GROUP g c COUNT 10 STREAMS x >",
        "XTRIM x MAXLEN ~ 0 LIMIT 10",
    };
    for (size_t i = 0; i < ARRAY_COUNT(consumers); i++) {
        struct sw_world w;
        begin(&w);
        const uint32_t count = stretches_of_many(&w, consumers[i]);
        if (count < 3 || count > 12)
            fail_msg("%s: %u stretches", consumers[i], count);
        assert_int_equal(keyspace_digest(shard_keyspace(w.shard)), sw_replay_digest(&w));
        sw_clear(&w);
    }
}

static void nothing_is_read_for_one_pop_a_small_list_or_a_stack(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    assert_int_equal(stretches_of(&w, "LPOP l"), 0);
    assert_int_equal(stretches_of(&w, "ZPOPMIN z"), 0);
    assert_int_equal(stretches_of_many(&w, "LPOP small 10"), 0);
    for (int i = 0; i < STEPS; i++) {
        assert_int_equal(stretches_of(&w, "LPUSH l a b"), 0);
        assert_int_equal(stretches_of(&w, "LPOP l 2"), 0);
        assert_int_equal(stretches_of(&w, "ZADD z 0 a 0 b"), 0);
        assert_in_range(stretches_of(&w, "ZPOPMIN z 2"), 0, i == 0);
    }
    sw_clear(&w);
}

static void a_group_that_was_set_back_is_followed_again_after_a_flush(void **state)
{
    (void)state;
    static const char read[] = "XREADGROUP GROUP g c COUNT 10 STREAMS x >";
    struct sw_world w;
    begin(&w);
    const uint32_t count = stretches_of_many(&w, read);
    write_now(&w, "XGROUP SETID x g 0");
    w.holds_fetches = false;
    assert_false(shard_flush(w.shard));
    sw_settle(&w);
    w.holds_fetches = true;
    assert_in_range(stretches_of_many(&w, read), 2, count);
    sw_clear(&w);
}

static void write_for_groups(struct sw_world *w, int count, const char *before, const char *behind)
{
    char text[64];
    for (int i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "%s g%d %s", before, i, behind);
        sw_write(w, NULL, text);
    }
    turns(w);
}

/* The readers stand still, and there are more consumers than trails. */
static void few_readers_are_taken_and_a_snapshot_waits_for_them(void **state)
{
    (void)state;
    struct sw_world w;
    struct consensus_mail answer;
    begin(&w);
    w.holds_fetches = false;
    write_for_groups(&w, 2 * TRAILS_MAX, "XGROUP CREATE x", "0");
    sw_settle(&w);
    write_for_groups(&w, 2 * TRAILS_MAX, "XREADGROUP GROUP", "c COUNT 1 STREAMS x >");
    sw_settle(&w);
    w.holds_fetches = true;
    for (int i = 0; i < 3; i++)
        write_for_groups(&w, i < 2 ? 10 : 2 * TRAILS_MAX, "XREADGROUP GROUP",
                         "c COUNT 1 STREAMS x >");
    assert_int_equal(w.applied, w.commit);
    assert_int_equal(w.fetch_count, 4);
    const struct shard_mail late = {.kind = MAIL_INSTALL, .index = w.applied, .term = w.term};
    assert_true(mailbox_send(w.to_shard, &late));
    while (w.fetch_count > 0) {
        sw_turn(&w);
        assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 0);
        sw_fetch(&w, 0);
    }
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 1);
    assert_int_equal(answer.kind, MAIL_INSTALLED);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_consumer_has_a_few_stretches_read),
        cmocka_unit_test(nothing_is_read_for_one_pop_a_small_list_or_a_stack),
        cmocka_unit_test(a_group_that_was_set_back_is_followed_again_after_a_flush),
        cmocka_unit_test(few_readers_are_taken_and_a_snapshot_waits_for_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
