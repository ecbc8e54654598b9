/* test_conn_output.c -- when replies leave: those to writes one by one, all others together. */

#include "test.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conn_world.h"
#include "server/io_threads.h"
#include "server/outlet.h"
#include "server/route.h"

/* What has come to a client so far, in the middle of a turn. */
static const char *sent(int client)
{
    static char text[256];
    const ssize_t size = recv(client, text, sizeof(text) - 1, MSG_DONTWAIT);
    text[size > 0 ? size : 0] = '\0';
    return text;
}

static void ask(struct world *w, int client, const char *text)
{
    assert_int_equal(send(client, text, strlen(text), 0), strlen(text));
    turn(w);
}

static void a_write_is_answered_before_the_others_are(void **state)
{
    struct world *w = *state;
    int other;
    connect_one(w->server, &other);
    ask(w, w->client, "SET a 1\r\n");
    ask(w, other, "SET b 1\r\n");
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(sent(w->client), "+OK\r\n");
    assert_string_equal(sent(other), "");
    fake_answer(w->server, 1, "+OK\r\n");
    assert_string_equal(sent(other), "+OK\r\n");
    turn(w);
    assert_string_equal(sent(w->client), ""); /* once */
    close(other);
}

static void a_pipeline_is_answered_by_one_send(void **state)
{
    struct world *w = *state;
    ask(w, w->client, "SET a 1\r\nSET b 1\r\n");
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(sent(w->client), "");
    fake_answer(w->server, 1, "+OK\r\n");
    assert_string_equal(sent(w->client), "+OK\r\n+OK\r\n");
}

#define SIZE 40000

static const char *large_reply(void)
{
    static char reply[SIZE + 1];
    memset(reply, '+', SIZE - 2);
    memcpy(reply + SIZE - 2, "\r\n", 3);
    return reply;
}

static void a_hard_limit_holds_for_the_replies_of_a_turn_together(void **state)
{
    struct world *w = *state;
    w->server->config.output_limits[CLIENT_NORMAL].hard_bytes = 100000;
    ask(w, w->client, "GET a\r\nGET b\r\nGET c\r\n");
    fake_answer(w->server, 0, large_reply());
    fake_answer(w->server, 1, large_reply());
    assert_int_equal(w->conn->bytes_out, 0);
}

/* Else they pile up in a buffer that is copied as it grows, and gets new pages for each turn. */
static void large_replies_of_a_pipeline_leave_as_they_are_made(void **state)
{
    struct world *w = *state;
    const char *const reply = large_reply();
    ask(w, w->client, "GET a\r\nGET b\r\nGET c\r\nGET d\r\n");
    fake_answer(w->server, 0, reply);
    assert_int_equal(w->conn->bytes_out, 0);
    fake_answer(w->server, 1, reply);
    assert_int_equal(w->conn->bytes_out, 2 * SIZE);
    fake_answer(w->server, 2, ":3\r\n");
    fake_answer(w->server, 3, ":4\r\n");
    assert_int_equal(w->conn->bytes_out, 2 * SIZE);
    assert_string_equal(received(w) + (size_t)2 * SIZE, ":3\r\n:4\r\n");
}

/* A message that was published goes before the reply to who published it. */
static void what_is_older_leaves_first(void **state)
{
    struct world *w = *state;
    int other;
    struct conn *const listener = connect_one(w->server, &other);
    ask(w, w->client, "SET a 1\r\n");
    conn_push(listener, BYTES("+message\r\n"));
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(sent(w->client), "");
    turn(w);
    assert_string_equal(sent(other), "+message\r\n");
    assert_string_equal(sent(w->client), "+OK\r\n");
    close(other);
}

static void reads_and_a_node_alone_wait_for_the_end_of_the_turn(void **state)
{
    struct world *w = *state;
    ask(w, w->client, "GET a\r\n");
    fake_answer(w->server, 0, "$-1\r\n");
    assert_string_equal(sent(w->client), "");
    turn(w);
    assert_string_equal(sent(w->client), "$-1\r\n");
    ask(w, w->client, "SET a 1\r\n");
    w->server->status.is_alone = true;
    fake_answer(w->server, 1, "+OK\r\n");
    assert_string_equal(sent(w->client), "");
    turn(w);
    assert_string_equal(sent(w->client), "+OK\r\n");
}

static void a_client_that_is_gone_is_closed_at_the_end_of_the_turn(void **state)
{
    struct world *w = *state;
    int other;
    struct conn *const gone = connect_one(w->server, &other);
    const uint64_t id = gone->id;
    ask(w, other, "SET a 1\r\n");
    close(other);
    fake_answer(w->server, 0, "+OK\r\n");
    assert_false(gone->state == CONN_CLOSED); /* the shard is in the middle of something */
    turn(w);
    assert_null(conn_by_id(w->server, id));
}

static void the_memory_of_a_large_reply_is_freed_by_a_worker(void **state)
{
    struct world *w = *state;
    const size_t sizes[] = {1 << 20, 16 << 20};
    for (unsigned i = 0; i < ARRAY_COUNT(sizes); i++) {
        buf_reserve(&w->conn->out, sizes[i]);
        conn_push(w->conn, BYTES("+its end\r\n"));
        turn(w);
        assert_string_equal(sent(w->client), "+its end\r\n");
        assert_int_equal(w->conn->out.capacity, 0);
        assert_int_equal(w->server->unsent_bytes, 0);
        assert_int_equal(fake.jobs, i);
    }
}

static void each_monitor_gets_a_line_once_until_it_leaves(void **state)
{
    struct world *w = *state;
    int monitors[3];
    fake.is_current = true;
    for (size_t i = 0; i < ARRAY_COUNT(monitors); i++) {
        connect_one(w->server, &monitors[i]);
        ask(w, monitors[i], "MONITOR\r\nMONITOR\r\n");
    }
    close(monitors[0]);
    ask(w, monitors[1], "RESET\r\n");
    assert_non_null(strstr(sent(monitors[1]), "+RESET\r\n"));
    assert_non_null(strstr(sent(monitors[2]), "+OK\r\n"));
    ask(w, w->client, "*2\r\n$3\r\nGET\r\n$4\r\n\"\\\x01\xfe\r\n");
    assert_string_equal(sent(monitors[1]), "");
    assert_string_equal(strchr(sent(monitors[2]), '"'), "\"GET\" \"\\\"\\\\\\x01\\xfe\"\r\n");
    close(monitors[1]);
    close(monitors[2]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void begin_reply(struct world *w, size_t call, struct reply *reply)
{
    void *client;
    *reply = (struct reply){0};
    server_shard_host.reply_begin(w->server, fake.calls[call].slot, reply, &client);
}

static void a_push_that_a_reply_causes_follows_earlier_ones(void **state)
{
    struct world *w = *state;
    struct reply reply;
    send_text(w, "GET a\r\nECHO e\r\n");
    conn_push(w->conn, BYTES("+first\r\n"));
    begin_reply(w, 0, &reply);
    conn_push(w->conn, BYTES("+second\r\n"));
    fake_answer(w->server, 0, "+a\r\n");
    assert_string_equal(received(w), "+a\r\n$1\r\ne\r\n+first\r\n+second\r\n");
    assert_int_equal(w->conn->parked_bytes, 0);
}

/* As CLIENT UNBLOCK does in a transaction. */
static void no_push_gets_into_a_reply_while_another_client_is_answered(void **state)
{
    struct world *w = *state;
    struct reply reply;
    int other;
    connect_one(w->server, &other);
    send_text(w, "GET a\r\n");
    ask(w, other, "GET b\r\n");
    begin_reply(w, 0, &reply);
    buf_append_string(reply.out, "*1\r\n");
    fake_answer(w->server, 1, "+b\r\n");
    conn_push(w->conn, BYTES("+push\r\n"));
    fake_answer(w->server, 0, "+a\r\n");
    assert_string_equal(received(w), "*1\r\n+a\r\n+push\r\n");
    close(other);
}

static void pushes_pass_a_reply_that_was_begun_and_waits(void **state)
{
    struct world *w = *state;
    struct reply reply;
    send_text(w, "GET a\r\n");
    begin_reply(w, 0, &reply);
    conn_push(w->conn, BYTES("+push\r\n"));
    assert_string_equal(received(w), "+push\r\n");
    assert_int_equal(w->conn->parked_bytes, 0);
}

/* All that the next turn which sends anything has sent. */
static size_t take_a_turn_s_bytes(struct world *w)
{
    size_t size = 0;
    do
        turn(w);
    while (poll(&(struct pollfd){.fd = w->client, .events = POLLIN}, 1, 100) == 0);
    for (ssize_t got; (got = recv(w->client, w->output, OUTPUT_MAX, 0)) > 0;)
        size += (size_t)got;
    return size;
}

/* Each turn has more for it than a link takes, and less than its socket does. It goes on asking. */
static void a_client_at_an_io_thread_keeps_up_with_its_pushes(void **state)
{
    static const uint8_t message[LINK_BYTES * 3 / 2];
    struct world *w = *state;
    struct server *s = w->server;
    s->config.output_limits[CLIENT_NORMAL].hard_bytes = 8 * sizeof(message);
    s->io = io_threads_new(s->loop, conn_socket_hear);
    io_threads_set(s->io, 1);
    s->io_load.is_high = true;
    send_text(w, "\r\n");
    assert_non_null(w->conn->stream.link);
    size_t left = 0;
    for (int i = 0; i < 100 && s->conn_count == 1; i++) {
        conn_push(w->conn, bytes_of(message, sizeof(message)));
        conn_make_ready(w->conn);
        left += sizeof(message);
        left -= take_a_turn_s_bytes(w);
    }
    assert_int_equal(s->stats.output_limit_closes, 0);
    while (left > 0)
        left -= take_a_turn_s_bytes(w);
    s->now_us += 60000000;
    send_text(w, "\r\n");
    assert_non_null(w->conn->stream.link);
    conns_close(s);
    io_threads_free(s->io);
}

/* Most libraries send a whole pipeline before they read: no write to this one will succeed. */
static void a_client_is_read_again_when_the_replies_of_others_have_gone(void **state)
{
    static const uint8_t unread[16 * CONN_READ_SIZE];
    struct world *w = *state;
    conn_push(w->conn, bytes_of(unread, sizeof(unread)));
    turn(w);
    w->server->unsent_bytes += OUTLET_BYTES_MAX;
    send_text(w, "GET a\r\n");
    conns_cron(w->server);
    turn(w);
    assert_int_equal(fake.count, 0);
    w->server->unsent_bytes -= OUTLET_BYTES_MAX;
    conns_cron(w->server);
    turn(w);
    assert_int_equal(fake.count, 1);
}

static void who_has_read_while_the_loop_stood_still_stays(void **state)
{
    static const uint8_t unread[32 * CONN_READ_SIZE];
    struct world *w = *state;
    struct server *s = w->server;
    conn_push(w->conn, bytes_of(unread, sizeof(unread)));
    turn(w);
    s->unsent_bytes += OUTLET_BYTES_MAX;
    s->now_us = w->conn->sent_us + 60000000;
    assert_true(recv(w->client, w->output, OUTPUT_MAX, 0) > 0);
    outlet_cron(s);
    assert_int_equal(s->conn_count, 1);
    turn(w);
    s->now_us = w->conn->sent_us + 60000000;
    outlet_cron(s);
    assert_int_equal(s->conn_count, 0);
}

/* As if its replies took so much memory, and it had just sent so much. */
static void hold_memory(struct conn *c, size_t size, size_t sent)
{
    c->parked_bytes = size;
    outlet_note(c, sent);
}

static void large_reads_wait_for_clients_that_read_but_not_for_others(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    int clients[2];
    struct conn *const c[] = {w->conn, connect_one(s, &clients[0]), connect_one(s, &clients[1])};
    hold_memory(c[0], 600 << 20, 0);
    hold_memory(c[1], 200 << 20, 0);
    assert_false(fake.holds_large_reads); /* one huge reply holds nobody up */
    hold_memory(c[2], 100 << 20, 0);
    for (int i = 0; i < 10; i++) {
        assert_true(fake.holds_large_reads);
        s->now_us += 1500000;
        hold_memory(c[0], 600 << 20, 16 << 20);
        outlet_turn(s);
    }
    s->now_us += 2500000;
    hold_memory(c[2], 100 << 20, 1 << 20);
    outlet_turn(s);
    assert_false(fake.holds_large_reads);
    hold_memory(c[2], 100 << 20, 50 << 20);
    assert_false(fake.holds_large_reads); /* those that read would wait for the others again */
    hold_memory(c[2], 0, 0);
    hold_memory(c[2], 100 << 20, 0);
    assert_true(fake.holds_large_reads);
    for (size_t i = 0; i < ARRAY_COUNT(c); i++)
        hold_memory(c[i], 0, 0);
    assert_false(fake.holds_large_reads);
    assert_int_equal(s->conn_count, 3);
    close(clients[0]);
    close(clients[1]);
}

#define LARGE_BYTES ((size_t)4 << 20)
#define LARGE_AT_ONCE (FORECAST_BYTES_MAX / LARGE_BYTES)

static void put_large(void)
{
    static const uint8_t value[LARGE_BYTES];
    fake_put_value("large", bytes_of(value, sizeof(value)));
}

static void ask_often(struct world *w, int client, const char *text, size_t times)
{
    for (size_t i = 0; i < times; i++)
        ask(w, client, text);
}

static void writes_with_large_replies_take_turns_and_others_pass(void **state)
{
    struct world *w = *state;
    int clients[2];
    connect_one(w->server, &clients[0]);
    connect_one(w->server, &clients[1]);
    put_large();
    fake_put("small");
    ask_often(w, w->client, "GETEX large\r\n", LARGE_AT_ONCE + 2);
    ask(w, clients[0], "SET large 0 NX GET\r\n");
    assert_int_equal(fake.count, LARGE_AT_ONCE);
    ask(w, clients[1], "GETEX small\r\nSET large 1 EX 9\r\nMULTI\r\nGETDEL large\r\nEXEC\r\n");
    assert_int_equal(fake.count, LARGE_AT_ONCE + 2);
    for (size_t i = 0; i < 4; i++) {
        fake_answer(w->server, i, "$-1\r\n");
        turn(w);
        assert_int_equal(fake.count, LARGE_AT_ONCE + 3 + i);
    }
    assert_string_equal(fake_words(LARGE_AT_ONCE + 3), "SET large 0 NX GET ");
    assert_int_equal(fake.calls[LARGE_AT_ONCE + 4].kind, REQ_EXEC);
    conns_close(w->server);
    assert_int_equal(w->server->forecast.bytes, 0);
    close(clients[0]);
    close(clients[1]);
}

static void writes_with_large_replies_wait_as_large_reads_do(void **state)
{
    struct world *w = *state;
    int clients[3];
    put_large();
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        hold_memory(connect_one(w->server, &clients[i]), 200 << 20, 0);
    ask(w, w->client, "GETEX large\r\n");
    assert_int_equal(fake.count, 0);
    w->server->now_us += 2500000;
    turn(w);
    turn(w);
    assert_int_equal(fake.count, 1);
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        close(clients[i]);
}

static void writes_with_large_replies_wait_for_no_timeouts_of_others(void **state)
{
    struct world *w = *state;
    put_large();
    ask_often(w, w->client, "GETEX large\r\n", 2 * LARGE_AT_ONCE);
    w->server->status.is_stalled = true;
    turn(w);
    turn(w);
    assert_int_equal(fake.count, 2 * LARGE_AT_ONCE);
}

static void a_write_that_blocks_keeps_no_room_for_its_reply(void **state)
{
    struct world *w = *state;
    put_large();
    ask(w, w->client, "BLPOP large 0\r\n");
    assert_int_equal(w->server->forecast.bytes, LARGE_BYTES);
    server_shard_host.waits(w->server, fake.calls[0].slot);
    assert_int_equal(w->server->forecast.bytes, 0);
}

static void a_parked_reply_keeps_no_room_for_itself(void **state)
{
    struct world *w = *state;
    put_large();
    ask(w, w->client, "SET a 1\r\nGETEX large\r\n");
    assert_int_equal(w->server->forecast.bytes, LARGE_BYTES);
    fake_answer(w->server, 1, "$-1\r\n");
    assert_int_equal(w->conn->slot_count, 2);
    assert_int_equal(w->server->forecast.bytes, 0);
}

/* Then it is answered, as if by so many bytes. */
static uint64_t forecast_behind_a_write(struct world *w, const char *request, size_t reply_bytes)
{
    const size_t before = fake.count;
    ask(w, w->client, "INCR n\r\n");
    ask(w, w->client, request);
    assert_int_equal(fake.count, before + 2);
    const uint64_t bytes = w->server->forecast.bytes;
    static char reply[2 * SHARD_SMALL_REPLY];
    memset(reply, '+', reply_bytes);
    reply[reply_bytes] = '\0';
    fake_answer(w->server, before, ":1\r\n");
    fake_answer(w->server, before + 1, reply);
    turn(w);
    return bytes;
}

/* It goes by sizes, not by types: one hash stands for all collections. */
static void the_forecast_for_collections_is_so_many_mean_elements(void **state)
{
    static const uint8_t value[100000];
    static const struct {
        const char *request;
        uint64_t elements;
    } cases[] = {
        {"LPOP many\r\n", 1},
        {"RPOP many 3\r\n", 3},
        {"SPOP many 1000\r\n", 5},
        {"ZPOPMIN many 0\r\n", 0},
        {"LMPOP 1 many LEFT\r\n", 1},
        {"ZMPOP 1 many MAX COUNT 4\r\n", 4},
        {"BLMPOP 0 1 many LEFT COUNT 2\r\n", 2},
        {"BRPOP many 3\r\n", 1},
        {"LMOVE many other LEFT RIGHT\r\n", 1},
        {"LMOVE other many LEFT RIGHT\r\n", 0},
        {"HGETDEL many FIELDS 1 3\r\n", 1},
        {"HGETEX many FIELDS 3 a b c\r\n", 3},
        {"HMGET many a b\r\n", 2},
        {"HGETALL many\r\n", 5},
        {"MGET other many many\r\n", 10},
        {"LRANGE many 0 -1\r\n", 5},
        {"LRANGE many -2 99\r\n", 2},
        {"LRANGE many -9223372036854775808 9223372036854775807\r\n", 5},
        {"LRANGE many 5 9\r\n", 0},
        {"LRANGE many 0 -6\r\n", 0},
        {"LRANGE many 0 x\r\n", 0},
        {"ZRANGE many 1 3 WITHSCORES\r\n", 3},
        {"ZRANGE many 1 3 BYSCORE\r\n", 5},
        {"SUNION other many\r\n", 5},
        {"XREADGROUP GROUP g c STREAMS other many > >\r\n", 5},
        {"HLEN many\r\n", 0},
    };
    struct world *w = *state;
    fake_put_fields("many", 5, bytes_of(value, sizeof(value)));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        assert_int_equal(forecast_behind_a_write(w, cases[i].request, 4) / sizeof(value),
                         cases[i].elements);
}

static void small_values_add_up_in_a_forecast(void **state)
{
    static const uint8_t value[SHARD_SMALL_REPLY / 2];
    struct world *w = *state;
    fake_put_value("half", bytes_of(value, sizeof(value)));
    assert_int_equal(forecast_behind_a_write(w, "MGET half half\r\n", 4), 0);
    assert_int_equal(forecast_behind_a_write(w, "MGET half half half\r\n", 4), 3 * sizeof(value));
    const char *transaction = "MULTI\r\nGET half\r\nGETEX half\r\nGETRANGE half 1 2\r\nEXEC\r\n";
    assert_int_equal(forecast_behind_a_write(w, transaction, 4), 2 * sizeof(value) + 2);
}

static void the_forecast_for_a_part_of_a_key_follows_the_replies_of_its_command(void **state)
{
    static const char *const requests[] = {"XRANGE large - +\r\n", "XAUTOCLAIM large g c 0 0\r\n",
                                           "MULTI\r\nHKEYS large\r\nEXEC\r\n"};
    const size_t some_bytes = SHARD_SMALL_REPLY + 1;
    struct world *w = *state;
    put_large();
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        assert_int_equal(forecast_behind_a_write(w, requests[i], 4), LARGE_BYTES);
        for (int times = 0; times < 9; times++)
            assert_true(forecast_behind_a_write(w, requests[i], 4) > 0);
        assert_int_equal(forecast_behind_a_write(w, requests[i], some_bytes), 0);
        forecast_behind_a_write(w, "XRANGE small - +\r\n", 4);
        assert_int_equal(forecast_behind_a_write(w, requests[i], 4), some_bytes);
    }
}

/* Else all that wait for a large stream would begin to, one after the other. */
static void a_request_that_blocks_counts_as_a_small_reply(void **state)
{
    struct world *w = *state;
    put_large();
    ask(w, w->client, "XREADGROUP GROUP g c BLOCK 0 STREAMS large >\r\n");
    const uint32_t *bound = w->conn->last->forecast.bound;
    server_shard_host.waits(w->server, fake.calls[0].slot);
    assert_int_equal(*bound, FORECAST_BYTES_MAX / 2);
    fake_answer(w->server, 0, "*-1\r\n");
    assert_int_equal(*bound, FORECAST_BYTES_MAX / 4);
}

static void late_replies_do_not_wait_for_what_is_parked_behind_them(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    int clients[2];
    struct conn *const c[] = {w->conn, connect_one(s, &clients[0]), connect_one(s, &clients[1])};
    for (size_t i = 0; i < ARRAY_COUNT(c); i++)
        hold_memory(c[i], 200 << 20, 0);
    assert_true(fake.holds_large_reads);
    assert_false(fake.holds_late_replies);
    for (size_t i = 0; i < 2; i++) { /* their late replies have come */
        buf_reserve(&c[i]->out, 200 << 20);
        hold_memory(c[i], 0, 0);
    }
    assert_true(fake.holds_late_replies);
    s->now_us += 2500000;
    outlet_turn(s);
    assert_false(fake.holds_late_replies); /* nor for clients that take nothing */
    for (size_t i = 0; i < ARRAY_COUNT(c); i++) {
        buf_clear(&c[i]->out);
        hold_memory(c[i], 0, 0);
    }
    assert_int_equal(s->outlet_pace.out_bytes, 0);
    close(clients[0]);
    close(clients[1]);
}

static void the_limit_of_all_clients_holds_between_the_replies_of_an_entry(void **state)
{
    static char reply[32 * SHARD_SMALL_REPLY];
    struct world *w = *state;
    struct server *s = w->server;
    memset(reply, '+', sizeof(reply) - 1);
    ask(w, w->client, "GETDEL a\r\nGETDEL b\r\nGETDEL c\r\n");
    fake_answer(s, 0, reply);
    turn(w);
    assert_true(recv(w->client, w->output, OUTPUT_MAX, 0) > 0);
    const uint64_t sent_before = w->conn->bytes_out;
    s->unsent_bytes += 2 * OUTLET_BYTES_HARD; /* of others */
    fake_answer(s, 1, reply);
    assert_true(w->conn->bytes_out > sent_before); /* that might have made the room */
    assert_int_equal(s->conn_count, 0);
    assert_int_equal(w->conn->out.capacity, 0);
    assert_true(fake.calls[2].is_forgotten);
    s->unsent_bytes -= 2 * OUTLET_BYTES_HARD;
}

/* As a busy pipeline, subscriber or replica has it. */
static void a_backlog_that_is_filled_again_keeps_no_large_read_waiting(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    int clients[2];
    struct conn *const slow[] = {connect_one(s, &clients[0]), connect_one(s, &clients[1])};
    hold_memory(slow[0], 300 << 20, 0);
    hold_memory(slow[1], 300 << 20, 0);
    for (int hold = 0; hold < 2; hold++) {
        hold_memory(w->conn, 16 << 20, 0);
        for (int i = 1; i <= 4; i++) {
            s->now_us += 1500000;
            hold_memory(w->conn, 16 << 20, 16 << 20);
            outlet_turn(s);
            assert_int_equal(fake.holds_large_reads, i < 4); /* it had 32 MiB at first */
        }
        hold_memory(w->conn, 0, 0);
    }
    for (size_t i = 0; i < ARRAY_COUNT(slow); i++) {
        hold_memory(slow[i], 0, 0);
        close(clients[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_write_is_answered_before_the_others_are),
        TEST(a_pipeline_is_answered_by_one_send),
        TEST(large_replies_of_a_pipeline_leave_as_they_are_made),
        TEST(a_hard_limit_holds_for_the_replies_of_a_turn_together),
        TEST(each_monitor_gets_a_line_once_until_it_leaves),
        TEST(a_push_that_a_reply_causes_follows_earlier_ones),
        TEST(no_push_gets_into_a_reply_while_another_client_is_answered),
        TEST(pushes_pass_a_reply_that_was_begun_and_waits),
        TEST(what_is_older_leaves_first),
        TEST(the_memory_of_a_large_reply_is_freed_by_a_worker),
        TEST(reads_and_a_node_alone_wait_for_the_end_of_the_turn),
        TEST(a_client_that_is_gone_is_closed_at_the_end_of_the_turn),
        TEST(a_client_at_an_io_thread_keeps_up_with_its_pushes),
        TEST(a_client_is_read_again_when_the_replies_of_others_have_gone),
        TEST(who_has_read_while_the_loop_stood_still_stays),
        TEST(large_reads_wait_for_clients_that_read_but_not_for_others),
        TEST(writes_with_large_replies_take_turns_and_others_pass),
        TEST(writes_with_large_replies_wait_as_large_reads_do),
        TEST(writes_with_large_replies_wait_for_no_timeouts_of_others),
        TEST(a_write_that_blocks_keeps_no_room_for_its_reply),
        TEST(a_parked_reply_keeps_no_room_for_itself),
        TEST(the_forecast_for_collections_is_so_many_mean_elements),
        TEST(small_values_add_up_in_a_forecast),
        TEST(the_forecast_for_a_part_of_a_key_follows_the_replies_of_its_command),
        TEST(a_request_that_blocks_counts_as_a_small_reply),
        TEST(late_replies_do_not_wait_for_what_is_parked_behind_them),
        TEST(the_limit_of_all_clients_holds_between_the_replies_of_an_entry),
        TEST(a_backlog_that_is_filled_again_keeps_no_large_read_waiting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
