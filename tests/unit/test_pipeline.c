/* test_pipeline.c -- which requests of one connection are in flight together (ARCHITECTURE §3.10),
 * in front of a shard that answers when the test says so. */

#include "test.h"

#include <unistd.h>

#include "conn_world.h"
#include "server/client_ask.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void watch_obeys_client_reply(void **state)
{
    struct world *w = *state;
    send_text(w, "CLIENT REPLY SKIP\r\nWATCH k\r\nPING\r\n");
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    assert_string_equal(received(w), "+PONG\r\n");
    assert_int_equal(w->conn->session.watch_count, 1);
}

static void a_queued_password_outlasts_the_transaction_before(void **state)
{
    struct world *w = *state;
    send_text(w, "MULTI\r\nDEL a\r\nEXEC\r\nMULTI\r\nAUTH secret\r\nEXEC\r\n");
    fake_answer(w->server, 0, "*1\r\n:0\r\n");
    turn(w);
    assert_true(w->conn->session.secrets.size > 0);
    fake_answer(w->server, 1, "*1\r\n+OK\r\n");
    assert_int_equal(w->conn->session.secrets.size, 0);
}

static void only_a_change_of_its_own_user_holds_a_pipeline_up(void **state)
{
    struct world *w = *state;
    send_text(w, "ACL SETUSER a on\r\nACL SETUSER b on\r\nACL SETUSER default +del\r\nDEL k\r\n");
    assert_int_equal(fake.count, 2);
    fake_answer(w->server, 0, "+OK\r\n");
    fake_answer(w->server, 1, "+OK\r\n");
    turn(w);
    assert_int_equal(fake.count, 3);
    fake_answer(w->server, 2, "+OK\r\n");
    turn(w);
    assert_string_equal(fake_words(3), "DEL k ");
}

static void transactions_that_publish_are_pipelined(void **state)
{
    struct world *w = *state;
    send_text(w, "MULTI\r\nPUBLISH c 1\r\nEXEC\r\nMULTI\r\nSPUBLISH c 2\r\nEXEC\r\n");
    assert_int_equal(fake.count, 2);
    send_text(w, "MULTI\r\nPUBLISH c 3\r\nSELECT 1\r\nEXEC\r\n");
    assert_int_equal(fake.count, 2);
}

static void client_reply_and_caching_wait_for_nothing(void **state)
{
    struct world *w = *state;
    send_text(w, "CLIENT TRACKING ON OPTIN\r\nGET a\r\nCLIENT CACHING YES\r\nGET b\r\n"
                 "CLIENT REPLY SKIP\r\nGET c\r\nGET d\r\n");
    assert_int_equal(fake.count, 4);
    for (size_t n = 0; n < 4; n++) {
        assert_int_equal(container_of(fake.calls[n].slot, struct slot, shard)->caching, n == 1);
        fake_answer(w->server, n, n == 2 ? "+skipped\r\n" : "+v\r\n");
    }
    assert_string_equal(received(w), "+OK\r\n+v\r\n+OK\r\n+v\r\n+v\r\n");
}

static void stream_reads_run_alone_only_with_block(void **state)
{
    struct world *w = *state;
    send_text(w, "XREADGROUP GROUP g c STREAMS s >\r\nXREAD STREAMS s 0\r\nXACK s g 1\r\n"
                 "XREAD Block 0 STREAMS s 0\r\n");
    assert_int_equal(fake.count, 3);
    assert_string_equal(fake_words(0), "XREADGROUP GROUP g c STREAMS s > ");
}

/* Each read is sent before the last one is answered, so some request is always in the log. */
static void check_reads_leave_the_log(struct world *w, const char *read)
{
    send_text(w, "DEL k\r\n");
    for (size_t n = 0; n <= CONN_RIDES_MAX; n++) {
        send_text(w, read);
        assert_false(fake.calls[n].is_read);
        fake_answer(w->server, n, ":0\r\n");
        received(w);
    }
    turn(w);
    assert_true(fake.calls[CONN_RIDES_MAX + 1].is_read);
    send_text(w, "DEL k\r\nGET k\r\n");
    fake_answer(w->server, CONN_RIDES_MAX + 1, ":0\r\n");
    turn(w);
    assert_int_equal(fake.count, CONN_RIDES_MAX + 4); /* behind a write they ride again */
}

static void endless_reads_behind_one_write_leave_the_log(void **state)
{
    check_reads_leave_the_log(*state, "GET k\r\n");
}

static void endless_reading_transactions_leave_the_log(void **state)
{
    check_reads_leave_the_log(*state, "MULTI\r\nGET k\r\nEXEC\r\n");
}

static void a_message_waits_for_earlier_requests_and_holds_up_no_later_ones(void **state)
{
    struct world *w = *state;
    send_text(w, "DEL a\r\nPUBLISH c 1\r\nDEL b\r\nSPUBLISH c 2\r\nPUBLISH c 3\r\nPING\r\n");
    assert_int_equal(fake.count, 2);
    assert_int_equal(w->server->pubsub.published, 0);
    fake_answer(w->server, 0, ":1\r\n");
    assert_int_equal(w->server->pubsub.published, 1);
    fake_answer(w->server, 1, "-UNCERTAIN\r\n");
    assert_string_equal(received(w), ":1\r\n:0\r\n-UNCERTAIN\r\n:0\r\n:0\r\n+PONG\r\n");
    assert_int_equal(w->conn->postponed.capacity, 0);
}

static void a_transaction_that_publishes_waits_for_earlier_messages(void **state)
{
    struct world *w = *state;
    send_text(w, "DEL a\r\nPUBLISH c 1\r\nMULTI\r\nPUBLISH c 2\r\nEXEC\r\n");
    assert_int_equal(fake.count, 1);
    fake_answer(w->server, 0, ":1\r\n");
    turn(w);
    assert_int_equal(fake.count, 2);
}

static void messages_between_writes_outlast_their_client(void **state)
{
    struct world *w = *state;
    send_text(w, "PING\r\nDEL a\r\nPUBLISH c a\r\nDEL b\r\nPUBLISH c b\r\n");
    close(w->client); /* with bytes unread: a reset */
    w->client = -1;
    turn(w);
    for (size_t n = 0; n < 2; n++) {
        assert_int_equal(w->server->conn_count, 1);
        fake_answer(w->server, n, ":1\r\n");
        turn(w);
    }
    assert_int_equal(w->server->pubsub.published, 2);
    assert_int_equal(w->server->conn_count, 0);
}

static void a_postponed_message_is_judged_again(void **state)
{
    struct world *w = *state;
    send_text(w, "DEL a\r\nPUBLISH c 1\r\n");
    w->conn->session.user = 99; /* as one that was deleted */
    fake_answer(w->server, 0, ":1\r\n");
    assert_non_null(strstr(received(w), "-NOPERM"));
    assert_int_equal(w->server->pubsub.published, 0);
}

static void postponed_messages_are_bounded(void **state)
{
    struct world *w = *state;
    struct buf text = {0};
    for (int i = 0; i < 10; i++)
        buf_printf(&text, "DEL k\r\nPUBLISH c %010000d\r\n", i);
    send_bytes(w, buf_bytes(&text));
    buf_clear(&text);
    turn(w);
    assert_int_equal(fake.count, 7);
    for (size_t n = 0; n < 10; n++) {
        fake_answer(w->server, n, ":1\r\n");
        turn(w);
    }
    assert_int_equal(w->server->pubsub.published, 10);
}

static void a_blocking_write_shares_the_entry_of_the_writes_before_it(void **state)
{
    struct world *w = *state;
    send_text(w, "LREM busy 1 job\r\nPUBLISH done job\r\nBLPOP jobs 0\r\nDEL later\r\n");
    assert_int_equal(fake.count, 2);
    assert_true(client_is_on_its_way(w->server, w->conn->id));
    fake_answer(w->server, 0, ":1\r\n");
    server_shard_host.waits(w->server, fake.calls[1].slot);
    turn(w);
    assert_string_equal(received(w), ":1\r\n:0\r\n");
    assert_int_equal(fake.count, 2);
    fake_answer(w->server, 1, "*-1\r\n");
    turn(w);
    assert_int_equal(fake.count, 3);
}

static void a_lost_client_does_not_block_behind_its_messages(void **state)
{
    struct world *w = *state;
    send_text(w, "CLIENT REPLY OFF\r\nDEL a\r\nPUBLISH c a\r\nBLPOP jobs 0\r\n");
    conn_lose(w->conn);
    fake_answer(w->server, 0, ":1\r\n");
    server_shard_host.waits(w->server, fake.calls[1].slot);
    turn(w);
    assert_true(fake.calls[1].is_forgotten);
    assert_int_equal(w->server->conn_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(watch_obeys_client_reply),
        TEST(a_queued_password_outlasts_the_transaction_before),
        TEST(only_a_change_of_its_own_user_holds_a_pipeline_up),
        TEST(transactions_that_publish_are_pipelined),
        TEST(client_reply_and_caching_wait_for_nothing),
        TEST(stream_reads_run_alone_only_with_block),
        TEST(endless_reads_behind_one_write_leave_the_log),
        TEST(endless_reading_transactions_leave_the_log),
        TEST(a_message_waits_for_earlier_requests_and_holds_up_no_later_ones),
        TEST(a_transaction_that_publishes_waits_for_earlier_messages),
        TEST(messages_between_writes_outlast_their_client),
        TEST(a_postponed_message_is_judged_again),
        TEST(postponed_messages_are_bounded),
        TEST(a_blocking_write_shares_the_entry_of_the_writes_before_it),
        TEST(a_lost_client_does_not_block_behind_its_messages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
