/* test_long_script.c -- scripts that read much go on in a worker, and come back for what cannot be
 * done there. */

#include "test.h"

#include "cold_world.h"

#include "base/mailbox.h"
#include "node/shard_internal.h"

#define LONG(rest) "EVAL redis.call('KEYS','*');" rest " 0"
#define SUM LONG("return(redis.call('GET','a')+redis.call('GET','b'))")

struct world {
    struct sw_world w;
    struct sw_request script, later, other; /* the first two are of one connection */
};

/* Keys a, b and c are 1, 2 and 3, and only the store has them. */
static void begin(struct world *t)
{
    static const char owner[] = "x";
    *t = (struct world){.script.slot = {.owner = owner, .is_last = true},
                        .later.slot.owner = owner,
                        .other.slot.owner = "y"};
    sw_init(&t->w, 1 << 20, 64);
    t->w.options.always_fetch = true;
    t->w.options.long_read_rows = 3;
    sw_lead(&t->w);
    sw_write(&t->w, NULL, "MSET a 1 b 2 c 3");
    forget_rows(&t->w);
}

static void end(struct world *t)
{
    sw_request_clear(&t->script);
    sw_request_clear(&t->later);
    sw_request_clear(&t->other);
    sw_clear(&t->w);
}

/* Then its job is the only one that waits. */
static void start(struct world *t, const char *text)
{
    sw_read(&t->w, &t->script, text);
    for (turns(&t->w); t->w.shard->long_count == 0; fetch_all(&t->w))
        assert_true(t->w.fetch_count > 0);
    assert_int_equal(t->w.fetch_count, 1);
    assert_false(t->script.done);
}

static void it_sees_its_moment_and_only_its_connection_waits(void **state)
{
    (void)state;
    struct world t;
    begin(&t);
    write_now(&t.w, "SET a 10");
    start(&t, SUM);
    sw_write(&t.w, NULL, "SET a 20");
    turns(&t.w);
    sw_read(&t.w, &t.later, "GET a");
    sw_read(&t.w, &t.other, "GET a");
    turns(&t.w);
    assert_string_equal(sw_reply(&t.other), "$2\r\n20\r\n");
    assert_false(t.later.done);
    fetch_all(&t.w);
    assert_string_equal(sw_reply(&t.script), ":12\r\n");
    assert_string_equal(sw_reply(&t.later), "$2\r\n20\r\n");
    end(&t);
}

static void at_a_write_it_goes_to_the_log_and_later_reads_follow(void **state)
{
    (void)state;
    struct world t;
    begin(&t);
    write_now(&t.w, "SET a 10");
    start(&t, LONG("return(redis.call('INCRBY','a',redis.call('GET','a')))"));
    sw_write(&t.w, NULL, "SET a 20");
    sw_read(&t.w, &t.later, "GET a");
    fetched_rows(&t.w);
    assert_string_equal(sw_reply(&t.script), ":40\r\n");
    assert_string_equal(sw_reply(&t.later), "$2\r\n40\r\n");
    end(&t);
}

/* Both wait for the entry that stores the source, and then run in one go. */
static void it_stays_if_a_later_read_would_not_wait(void **state)
{
    (void)state;
    struct world t;
    begin(&t);
    t.script.slot.is_last = false;
    sw_read(&t.w, &t.script, LONG("return(redis.call('INCR','a'))"));
    sw_read(&t.w, &t.later, "GET a");
    fetched_rows(&t.w);
    assert_string_equal(sw_reply(&t.script), ":2\r\n");
    assert_string_equal(sw_reply(&t.later), "$1\r\n2\r\n");
    end(&t);
}

static void it_comes_back_once_for_what_only_the_loop_knows(void **state)
{
    (void)state;
    struct world t;
    begin(&t);
    start(&t, LONG("return(redis.call('TOUCH','a','none'))"));
    fetch_all(&t.w);
    assert_string_equal(sw_reply(&t.script), ":1\r\n");
    end(&t);
}

static void a_key_is_gone_for_it_only_once_the_log_says_so(void **state)
{
    (void)state;
    struct world t;
    const char *const exists = LONG("return(redis.call('EXISTS','brief'))");
    const struct bytes off[] = {BYTES("active-expire"), BYTES("no")};
    const struct request setting = {.kind = REQ_SETTING, .args = off, .arg_count = 2};
    begin(&t);
    shard_write_own(t.w.shard, &setting);
    write_now(&t.w, "SET brief 1 PX 60000");
    sw_read(&t.w, &t.other, exists);
    fetched_rows(&t.w);
    assert_string_equal(sw_reply(&t.other), ":1\r\n");
    t.w.wall_ms += 61000;
    const uint64_t applied = t.w.applied;
    start(&t, exists);
    assert_true(t.w.applied > applied);
    fetch_all(&t.w);
    assert_string_equal(sw_reply(&t.script), ":0\r\n");
    end(&t);
}

static void a_snapshot_does_not_wait_for_its_end(void **state)
{
    (void)state;
    struct world t;
    struct consensus_mail answer;
    begin(&t);
    start(&t, LONG("repeat\tuntil(false)"));
    const struct shard_mail mail = {.kind = MAIL_INSTALL, .index = t.w.applied, .term = t.w.term};
    assert_true(mailbox_send(t.w.to_shard, &mail));
    sw_turn(&t.w);
    assert_null(shard_next_script(t.w.shard, NULL));
    sw_fetch(&t.w, 0);
    sw_turn(&t.w);
    assert_string_equal(sw_reply(&t.script), "-" SHARD_LOADING_TEXT "\r\n");
    assert_int_equal(mailbox_receive(t.w.to_consensus, &answer, 1), 1);
    assert_int_equal(answer.kind, MAIL_INSTALLED);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_sees_its_moment_and_only_its_connection_waits),
        cmocka_unit_test(at_a_write_it_goes_to_the_log_and_later_reads_follow),
        cmocka_unit_test(it_stays_if_a_later_read_would_not_wait),
        cmocka_unit_test(it_comes_back_once_for_what_only_the_loop_knows),
        cmocka_unit_test(a_key_is_gone_for_it_only_once_the_log_says_so),
        cmocka_unit_test(a_snapshot_does_not_wait_for_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
