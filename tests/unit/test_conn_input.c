/* test_conn_input.c -- how much of what a client has sent is taken at once. */

#include "test.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conn_world.h"
#include "runtime/loop.h"
#include "server/route.h"

#define PAIRS 100

/* A pipeline comes in pieces that end within a request. The writes of a piece can share an entry,
 * and so a sync, only when one turn hands all of them to the shard. */
static void a_piece_behind_half_a_request_is_taken_in_one_turn(void **state)
{
    struct world *w = *state;
    struct buf pipeline = {0};
    for (int i = 0; i < PAIRS; i++)
        buf_append_string(&pipeline, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
                                     "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n");
    const struct bytes all = buf_bytes(&pipeline);
    send_bytes(w, bytes_of(all.data, 10));
    assert_int_equal(fake.count, 0);
    const struct bytes rest = bytes_from(all, 10);
    assert_int_equal(send(w->client, rest.data, rest.size, 0), rest.size);
    loop_wait(w->server->loop, 0);
    conns_turn(w->server);
    assert_int_equal(fake.count, 2 * PAIRS);
    buf_clear(&pipeline);
}

/* Behind the beginning of a large request its own buffer grows; behind its end all goes on. */
static void a_large_request_may_come_between_small_ones(void **state)
{
    struct world *w = *state;
    struct buf text = {0};
    buf_append_string(&text, "SET a 1\r\n*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$100000\r\n");
    for (int i = 0; i < 100000; i++)
        buf_append_u8(&text, 'x');
    buf_append_string(&text, "\r\nSET c 3\r\n");
    const struct bytes all = buf_bytes(&text);
    for (size_t at = 0; at < all.size; at += 9999)
        send_bytes(w, bytes_of(all.data + at, MIN(9999, all.size - at)));
    turn(w);
    assert_int_equal(fake.count, 3);
    assert_string_equal(fake_words(0), "SET a 1 ");
    assert_true(fake.calls[1].words.size > 100000);
    assert_string_equal(fake_words(2), "SET c 3 ");
    buf_clear(&text);
}

/* As many as an import puts into one MULTI; all go to the log as one request. */
static void a_transaction_may_have_a_hundred_thousand_commands(void **state)
{
    (void)state;
    struct session session;
    struct arena arena;
    struct request exec;
    const struct bytes args[] = {BYTES("INCR"), BYTES("k")};
    const struct request incr = {.kind = REQ_COMMAND, .args = args, .arg_count = 2};
    session_init(&session);
    arena_init(&arena);
    session_multi_begin(&session);
    for (int i = 0; i < 100000; i++) {
        assert_true(session_multi_has_room(&session, &incr));
        session_multi_add(&session, &incr, 0);
    }
    session_exec_request(&session, &arena, &exec);
    assert_int_equal(exec.arg_count, 1 + 100000);
    arena_clear(&arena);
    session_clear(&session);
}

/* Its client would wait for an answer to half a request. */
static void a_tls_handshake_is_told_that_there_is_none(void **state)
{
    struct world *w = *state;
    send_bytes(w, bytes_of("\x16\x03\x01\x02\x00\x01\x00", 7));
    assert_string_equal(received(w), "-ERR this port speaks no TLS\r\n<end>");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void prepared(struct world *w)
{
    server_shard_host.prepared(w->server, w->conn->id);
    turn(w);
}

static void all_behind_a_write_that_is_being_prepared_wait_with_it(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\n");
    turn(w);
    fake.prepares = true;
    send_text(w, "DEL b\r\nGET b\r\nPING\r\n");
    turn(w);
    assert_int_equal(fake.writer.client, w->conn->id);
    assert_int_equal(fake.writer.pipelined, 1);
    fake_answer(w->server, 0, "+OK\r\n");
    turn(w);
    assert_string_equal(received(w), "+OK\r\n");
    assert_int_equal(fake.count, 1);
    assert_int_equal(fake.prepare_count, 2); /* once for each */
    prepared(w);
    assert_int_equal(fake.count, 2); /* the read rides behind it, and is asked about as well */
    assert_string_equal(fake_words(1), "DEL b ");
    prepared(w);
    fake_answer(w->server, 1, ":1\r\n");
    fake_answer(w->server, 2, "$-1\r\n");
    turn(w);
    assert_string_equal(received(w), ":1\r\n$-1\r\n+PONG\r\n");
}

static void a_transaction_that_is_being_prepared_outlasts_the_end_of_input(void **state)
{
    struct world *w = *state;
    fake.prepares = true;
    send_text(w, "MULTI\r\nSET a 1\r\nEXEC\r\n");
    assert_int_equal(shutdown(w->client, SHUT_WR), 0);
    turn(w);
    turn(w);
    assert_string_equal(received(w), "+OK\r\n+QUEUED\r\n");
    prepared(w);
    assert_int_equal(fake.count, 1);
    fake_answer(w->server, 0, "*1\r\n+OK\r\n");
    for (int i = 0; i < 3; i++)
        turn(w);
    assert_string_equal(received(w), "*1\r\n+OK\r\n<end>");
}

static void a_write_whose_connection_was_closed_meanwhile_never_comes(void **state)
{
    struct world *w = *state;
    const uint64_t id = w->conn->id;
    fake.prepares = true;
    send_text(w, "DEL a\r\n");
    turn(w);
    conn_close(w->conn, "killed");
    turn(w);
    server_shard_host.prepared(w->server, id);
    turn(w);
    assert_int_equal(fake.count, 0);
}

/* A request that lacks its end, in the connection's own buffer. */
static void send_large_part(struct world *w, int client)
{
    static const char head[] = "*2\r\n$3\r\nGET\r\n$1000000\r\n", part[CONN_READ_SIZE / 2];
    assert_int_equal(send(client, head, strlen(head), 0), strlen(head));
    for (int i = 0; i < 3; i++) {
        assert_int_equal(send(client, part, sizeof(part), 0), sizeof(part));
        turn(w);
    }
}

/* The large request may be the very push that it waits for. */
static void a_client_that_waits_for_others_holds_up_no_large_request(void **state)
{
    struct world *w = *state;
    int other;
    struct conn *const pusher = connect_one(w->server, &other);
    send_text(w, "BLPOP a 0\r\n");
    slot_block(w->conn->first);
    send_large_part(w, w->client);
    assert_true(w->conn->in.size > CONN_READ_SIZE);
    send_large_part(w, other);
    w->server->intake.bytes += INTAKE_BYTES_MAX;
    const size_t before = pusher->in.size;
    assert_int_equal(send(other, "x", 1, 0), 1);
    turn(w);
    assert_int_equal(pusher->in.size, before + 1);
    close(other);
}

static void who_has_sent_on_while_the_loop_stood_still_stays(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    send_large_part(w, w->client);
    s->intake.bytes += INTAKE_BYTES_MAX;
    s->intake.is_over = true;
    intake_turn(s);
    s->now_us += 60000000;
    assert_int_equal(send(w->client, "x", 1, 0), 1);
    intake_turn(s);
    assert_int_equal(s->conn_count, 1);
    turn(w);
    intake_turn(s);
    s->now_us += 60000000;
    intake_turn(s);
    assert_int_equal(s->conn_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_piece_behind_half_a_request_is_taken_in_one_turn),
        TEST(a_large_request_may_come_between_small_ones),
        TEST(a_tls_handshake_is_told_that_there_is_none),
        TEST(all_behind_a_write_that_is_being_prepared_wait_with_it),
        TEST(a_transaction_that_is_being_prepared_outlasts_the_end_of_input),
        TEST(a_write_whose_connection_was_closed_meanwhile_never_comes),
        cmocka_unit_test(a_transaction_may_have_a_hundred_thousand_commands),
        TEST(a_client_that_waits_for_others_holds_up_no_large_request),
        TEST(who_has_sent_on_while_the_loop_stood_still_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
