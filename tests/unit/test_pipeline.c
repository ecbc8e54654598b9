/* test_pipeline.c -- which requests of one connection are in flight together (ARCHITECTURE §3.10),
 * in front of a shard that answers when the test says so. */

#include "test.h"

#include "conn_world.h"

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(watch_obeys_client_reply),
        TEST(a_queued_password_outlasts_the_transaction_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
