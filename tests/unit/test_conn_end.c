/* test_conn_end.c -- clients that go: that have finished sending, and still want their replies, and
 * that were reset, and want none. */

#include "test.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conn_world.h"
#include "runtime/loop.h"
#include "server/io_threads.h"
#include "server/pause.h"

/* Closed with bytes unread, its socket sends a reset. */
static void reset(struct conn *c, int client)
{
    conn_push(c, BYTES("+not read by the other side\r\n"));
    conns_flush(c->server);
    close(client);
}

static void a_client_that_was_reset_is_forgotten(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\nSET b 1\r\n");
    reset(w->conn, w->client);
    w->client = -1;
    turn(w);
    assert_true(fake.calls[0].is_forgotten);
    assert_true(fake.calls[1].is_forgotten);
    assert_int_equal(w->server->conn_count, 0);
}

static void finish_sending(struct world *w)
{
    assert_int_equal(shutdown(w->client, SHUT_WR), 0);
    turn(w);
}

/* `printf ... | nc -N`: the replies still come, also those of requests that were not taken yet. */
static void what_came_before_the_end_is_answered(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\nCLIENT SETNAME me\r\nSET b 2\r\nMULTI\r\nSET c 3\r\nSET d");
    finish_sending(w);
    assert_int_equal(fake.count, 1); /* the barrier and what is behind it wait */
    assert_string_equal(received(w), "");
    fake_answer(w->server, 0, "+first\r\n");
    assert_string_equal(received(w), "+first\r\n+OK\r\n");
    assert_int_equal(fake.count, 2);
    fake_answer(w->server, 1, "+second\r\n");
    assert_string_equal(received(w), "+second\r\n+OK\r\n+QUEUED\r\n<end>");
    assert_int_equal(w->server->conn_count, 0);
    assert_int_equal(fake.count, 2); /* no EXEC came */
}

static void more_requests_than_are_taken_at_once_are_answered_behind_the_end(void **state)
{
    struct world *w = *state;
    struct buf text = {0};
    for (int i = 0; i < 3000; i++)
        buf_append_string(&text, "SET k v\r\n");
    send_bytes(w, buf_bytes(&text));
    buf_clear(&text);
    finish_sending(w);
    for (size_t n = 0; n < 3000; n++) {
        fake_answer(w->server, n, "+OK\r\n");
        turn(w);
    }
    assert_int_equal(strlen(received(w)), 3000 * strlen("+OK\r\n") + strlen("<end>"));
    assert_int_equal(w->server->conn_count, 0);
}

static void a_pause_outlasts_the_end_of_what_a_client_sends(void **state)
{
    struct world *w = *state;
    w->server->pause = PAUSE_WRITES;
    send_text(w, "SET a 1\r\n");
    finish_sending(w);
    assert_int_equal(fake.count, 0);
    w->server->pause = PAUSE_NONE;
    conns_resume(w->server);
    turn(w);
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(received(w), "+OK\r\n<end>");
}

/* As in Redis: it may as well be gone, and what was popped for it would be lost. */
static void who_waits_for_others_and_sends_nothing_more_is_given_up(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\n");
    send_text(w, "BLPOP a 0\r\n");
    finish_sending(w);
    fake_answer(w->server, 0, "+OK\r\n");
    turn(w);
    assert_false(fake.calls[1].is_forgotten); /* it may find something yet */
    slot_block(w->conn->first);
    assert_string_equal(received(w), "+OK\r\n<end>");
    assert_true(fake.calls[1].is_forgotten);
    assert_int_equal(w->server->conn_count, 0);
}

static void wake_a_reader_and_finish_sending(struct world *w)
{
    send_text(w, "XREAD BLOCK 0 STREAMS s $\r\nECHO e\r\n");
    slot_block(w->conn->first);
    turn(w);
    slot_wake(w->conn->first);
    finish_sending(w);
    assert_string_equal(received(w), "");
}

static void a_woken_reader_that_sends_nothing_more_is_answered(void **state)
{
    struct world *w = *state;
    wake_a_reader_and_finish_sending(w);
    fake_answer(w->server, 0, "+entry\r\n");
    assert_string_equal(received(w), "+entry\r\n$1\r\ne\r\n<end>");
}

static void a_woken_reader_that_sends_nothing_more_is_given_up_if_it_blocks_again(void **state)
{
    struct world *w = *state;
    wake_a_reader_and_finish_sending(w);
    slot_block(w->conn->first);
    assert_string_equal(received(w), "<end>");
    assert_true(fake.calls[0].is_forgotten);
}

static void a_subscriber_that_sends_nothing_more_is_let_go(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a\r\n");
    finish_sending(w);
    assert_string_equal(received(w), "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n<end>");
    assert_int_equal(w->server->conn_count, 0);
}

/* First it finishes sending, then it is reset, while its write is under way. */
static void a_reset_behind_the_end_is_noticed(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\n");
    finish_sending(w);
    reset(w->conn, w->client);
    w->client = -1;
    turn(w);
    assert_false(fake.calls[0].is_forgotten);
    conns_cron(w->server);
    assert_true(fake.calls[0].is_forgotten);
    conns_reap(w->server);
    assert_int_equal(w->server->conn_count, 0);
}

/* Even when it was reset (its side closed with bytes unread) after it had waited once before, and
 * with requests behind: what epoll then says is no EV_CLOSED. */
static void the_end_of_a_blocked_client_is_noticed(void **state)
{
    struct world *w = *state;
    for (int behind = 0; behind < 3; behind++) {
        int other;
        struct conn *c = connect_one(w->server, &other);
        assert_int_equal(send(other, "BLPOP a 0\r\n", 11, 0), 11);
        turn(w);
        slot_block(c->first);
        turn(w);
        static char requests[CONN_READ_SIZE * 2] = "GET ";
        memset(requests + 4, 'a', sizeof(requests) - 4);
        const size_t sizes[] = {0, 5, sizeof(requests)};
        send(other, requests, sizes[behind], 0);
        turn(w);
        assert_true(c->in.size <= 2 * CONN_READ_SIZE); /* the rest waits in the kernel's buffer */
        reset(c, other);
        turn(w);
        conns_cron(w->server);
        assert_int_equal(w->server->conn_count, 1);
        conns_reap(w->server);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void let_timeout_pass(struct world *w)
{
    w->server->config.timeout = 1;
    w->server->now_ms += 2000;
    conns_cron(w->server);
}

static void who_waits_for_room_is_not_idle(void **state)
{
    struct world *w = *state;
    fake.room = 0;
    send_text(w, "SET a 1\r\nSET half");
    let_timeout_pass(w);
    assert_string_equal(received(w), "");
    fake.room = 1;
    turn(w);
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(received(w), "+OK\r\n");
    let_timeout_pass(w);
    assert_string_equal(received(w), "<end>");
}

static void who_is_paused_is_not_idle(void **state)
{
    struct world *w = *state;
    w->server->pause = PAUSE_ALL;
    send_text(w, "GET a\r\n");
    assert_int_equal(fake.count, 0);
    let_timeout_pass(w);
    assert_string_equal(received(w), "");
}

static void a_pause_does_not_follow_the_wall_clock(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    send_text(w, "CLIENT PAUSE 1000\r\n");
    assert_string_equal(received(w), "+OK\r\n");
    s->now_ms += 3600000;
    pause_turn(s);
    assert_int_equal(s->pause, PAUSE_ALL);
    s->now_ms -= 7200000;
    s->now_us += 1000000;
    pause_turn(s);
    assert_int_equal(s->pause, PAUSE_NONE);
}

static void a_soft_limit_does_not_follow_the_wall_clock(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    struct conn *c = container_of(queue_first(&s->conns), struct conn, node);
    s->config.output_limits[CLIENT_NORMAL] =
        (struct output_limit){.soft_bytes = 1, .soft_seconds = 1};
    buf_append_string(&c->out, "+OK\r\n");
    conn_check_output(c);
    s->now_ms -= 3600000;
    conn_check_output(c);
    assert_int_equal(c->state, CONN_OPEN);
    s->now_us += 2000000;
    conn_check_output(c);
    assert_int_equal(c->state, CONN_CLOSED);
}

static void a_soft_limit_counts_anew_after_all_was_sent(void **state)
{
    struct world *w = *state;
    w->server->config.output_limits[CLIENT_NORMAL] =
        (struct output_limit){.soft_bytes = 1, .soft_seconds = 1};
    for (int i = 0; i < 2; i++) {
        w->server->now_us += 2000000;
        conn_push(w->conn, BYTES("+burst\r\n"));
        conn_check_output(w->conn);
        assert_string_equal(received(w), "+burst\r\n");
    }
}

static void who_has_asked_while_the_loop_stood_still_is_not_idle(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    s->io = io_threads_new(s->loop, conn_socket_hear);
    for (size_t threads = 0; threads < 2; threads++) {
        io_threads_set(s->io, threads);
        s->io_load.is_high = true;
        send_text(w, "\r\n");
        assert_int_equal(w->conn->stream.link != NULL, threads);
        assert_int_equal(send(w->client, "\r\n", 2, 0), 2);
        while (threads > 0 && io_threads_sleep(s->io, false))
            loop_nap(1000);
        let_timeout_pass(w);
        assert_int_equal(s->conn_count, 1);
    }
    conns_close(s);
    io_threads_free(s->io);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_client_that_was_reset_is_forgotten),
        TEST(what_came_before_the_end_is_answered),
        TEST(more_requests_than_are_taken_at_once_are_answered_behind_the_end),
        TEST(a_pause_outlasts_the_end_of_what_a_client_sends),
        TEST(who_waits_for_others_and_sends_nothing_more_is_given_up),
        TEST(a_woken_reader_that_sends_nothing_more_is_answered),
        TEST(a_woken_reader_that_sends_nothing_more_is_given_up_if_it_blocks_again),
        TEST(a_subscriber_that_sends_nothing_more_is_let_go),
        TEST(a_reset_behind_the_end_is_noticed),
        TEST(the_end_of_a_blocked_client_is_noticed),
        TEST(who_waits_for_room_is_not_idle),
        TEST(who_is_paused_is_not_idle),
        TEST(a_pause_does_not_follow_the_wall_clock),
        TEST(a_soft_limit_does_not_follow_the_wall_clock),
        TEST(a_soft_limit_counts_anew_after_all_was_sent),
        TEST(who_has_asked_while_the_loop_stood_still_is_not_idle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
