/* test_client_memory.c -- what counts as a client's memory, and who is closed for it. */

#include "test.h"

#include <string.h>
#include <unistd.h>

#include "conn_world.h"

#define WORD_BYTES 50000
#define LIMIT ((int64_t)CLIENT_MEMORY_LIMIT_MIN)

static struct bytes filler(size_t size)
{
    static char text[1 << 20];
    assert_true(size <= sizeof(text));
    memset(text, 'x', size);
    return bytes_of(text, size);
}

/* Sends words and one long word more; what goes to the shard is answered. */
static void say_with_long_word(struct world *w, const char *words)
{
    struct buf line = {0};
    buf_append_string(&line, words);
    buf_append_bytes(&line, filler(WORD_BYTES));
    buf_append_string(&line, "\r\n");
    const size_t calls = fake.count;
    send_bytes(w, buf_bytes(&line));
    buf_clear(&line);
    if (fake.count > calls)
        fake_answer(w->server, calls, ":0\r\n");
    assert_int_not_equal(received(w)[0], '-');
}

static void set_limit(struct world *w, int64_t limit)
{
    w->server->config.maxmemory_clients = limit;
    turn(w);
}

static void all_that_a_client_leaves_here_counts_until_it_is_gone(void **state)
{
    static const char *const commands[] = {
        "WATCH ",
        "SUBSCRIBE ",
        "PSUBSCRIBE ",
        "SSUBSCRIBE ",
        "CLIENT SETNAME ",
        "MULTI\r\nSET a ",
        "CLIENT TRACKING ON BCAST PREFIX ",
    };
    struct world *w = *state;
    fake.is_current = true;
    set_limit(w, 100 * LIMIT);
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        say_with_long_word(w, commands[i]);
        const size_t parser = resp_reader_memory(&w->conn->reader);
        assert_in_range(w->server->client_memory.sum - parser, WORD_BYTES, 2 * WORD_BYTES - 1);
        send_text(w, "RESET\r\n");
        assert_string_equal(received(w), "+RESET\r\n");
        assert_in_range(w->server->client_memory.sum, sizeof(struct conn), WORD_BYTES / 10);
    }
    conn_close(w->conn, "test");
    assert_int_equal(w->server->client_memory.sum, 0);
}

static void a_client_is_closed_in_the_turn_that_takes_it_over_the_limit(void **state)
{
    struct world *w = *state;
    fake.is_current = true;
    set_limit(w, LIMIT);
    say_with_long_word(w, "WATCH a");
    say_with_long_word(w, "MULTI\r\nSET b ");
    assert_int_equal(w->server->conn_count, 1);
    say_with_long_word(w, "SET c ");
    assert_int_equal(w->server->conn_count, 0);
    assert_int_equal(w->server->stats.evicted_clients, 1);
}

static void room_that_a_buffer_has_to_spare_does_not_count(void **state)
{
    enum { COMMANDS = 9 };
    struct world *w = *state;
    fake.is_current = true;
    set_limit(w, (int64_t)(COMMANDS + 1) * WORD_BYTES);
    send_text(w, "MULTI\r\n");
    for (int i = 0; i < COMMANDS; i++)
        say_with_long_word(w, "SET a ");
    assert_int_equal(w->server->conn_count, 1);
    assert_true(w->conn->session.queue.capacity > w->server->client_memory.limit);
}

static void replies_behind_an_unanswered_request_count(void **state)
{
    struct world *w = *state;
    struct buf reply = {0};
    set_limit(w, LIMIT);
    send_text(w, "GET a\r\nGET b\r\n");
    buf_append_u8(&reply, '+');
    buf_append_bytes(&reply, filler(CLIENT_MEMORY_LIMIT_MIN));
    buf_append(&reply, "\r\n", 3);
    fake_answer(w->server, 1, (const char *)buf_data(&reply));
    buf_clear(&reply);
    assert_string_equal(received(w), "<end>");
    assert_int_equal(w->server->stats.evicted_clients, 1);
}

static void replies_are_not_made_beyond_the_limit(void **state)
{
    struct world *w = *state;
    set_limit(w, LIMIT);
    assert_int_equal(conn_output_max(w->conn), LIMIT);
    send_text(w, "GET a\r\n");
    w->conn->lost_reply = true;
    fake_answer(w->server, 0, "-ERR too much\r\n");
    assert_string_equal(received(w), "<end>");
    assert_int_equal(w->server->stats.evicted_clients, 1);
    assert_int_equal(w->server->stats.output_limit_closes, 0);
}

static void a_lower_limit_closes_the_largest_and_no_more(void **state)
{
    enum { CLIENTS = 100, STEP = 4096, KEPT = 20 };
    struct world *w = *state;
    int clients[CLIENTS];
    uint64_t ids[CLIENTS];
    size_t kept_bytes = conn_memory(w->conn);
    for (size_t i = 0; i < CLIENTS; i++) {
        const size_t rank = i * 37 % CLIENTS;
        struct conn *c = connect_one(w->server, &clients[rank]);
        assert_true(session_set_name(&c->session.name, filler((rank + 1) * STEP)));
        ids[rank] = c->id;
        kept_bytes += rank < KEPT ? conn_memory(c) : 0;
    }
    set_limit(w, (int64_t)kept_bytes);
    for (size_t rank = 0; rank < CLIENTS; rank++) {
        assert_int_equal(conn_by_id(w->server, ids[rank]) != NULL, rank < KEPT);
        close(clients[rank]);
    }
    assert_int_equal(w->server->client_memory.sum, kept_bytes);
}

static void the_node_s_own_connections_stay(void **state)
{
    struct world *w = *state;
    bool *const marks[] = {&w->conn->is_follower, &w->conn->is_mover};
    assert_true(session_set_name(&w->conn->session.name, filler(2 * CLIENT_MEMORY_LIMIT_MIN)));
    w->server->config.maxmemory_clients = LIMIT;
    for (size_t i = 0; i < ARRAY_COUNT(marks); i++) {
        *marks[i] = true;
        conns_cron(w->server);
        assert_int_equal(w->server->conn_count, 1);
        assert_true(conn_output_max(w->conn) > CLIENT_MEMORY_LIMIT_MIN);
        *marks[i] = false;
    }
    conns_cron(w->server);
    assert_int_equal(w->server->conn_count, 0);
}

static void a_percentage_is_one_of_maxmemory(void **state)
{
    struct world *w = *state;
    fake.is_current = true;
    send_text(w, "CONFIG SET maxmemory-clients 5%\r\n");
    assert_string_equal(received(w), "+OK\r\n");
    assert_int_equal(client_memory_max(w->conn), SIZE_MAX);
    w->server->defaults.maxmemory = 200000000;
    turn(w);
    assert_int_equal(client_memory_max(w->conn), 10000000);
}

static void a_tiny_limit_locks_nobody_out(void **state)
{
    struct world *w = *state;
    set_limit(w, 1);
    conns_cron(w->server);
    send_text(w, "PING\r\n");
    assert_string_equal(received(w), "+PONG\r\n");
}

static void little_stays_unsent_to_a_client_without_the_password(void **state)
{
    struct world *w = *state;
    struct buf pings = {0};
    for (int i = 0; i < 1000; i++)
        buf_append_string(&pings, "PING\r\n");
    fake.is_current = true;
    fake_set_password(w->server->first_acl, BYTES("secret"));
    w->conn->session.is_authenticated = false;
    for (int i = 0; i < 100 && w->server->conn_count == 1; i++) {
        assert_true(w->conn->out.size <= CONN_READ_SIZE);
        send_bytes(w, buf_bytes(&pings));
    }
    assert_int_equal(w->server->conn_count, 0);
    assert_int_equal(w->server->stats.output_limit_closes, 1);
    buf_clear(&pings);
}

static void replies_from_before_a_reset_are_all_sent(void **state)
{
    enum { UNSENT = 900000 };
    struct world *w = *state;
    fake.is_current = true;
    fake_set_password(w->server->first_acl, BYTES("secret"));
    conn_push(w->conn, filler(UNSENT));
    send_text(w, "RESET\r\n");
    assert_false(w->conn->session.is_authenticated);
    assert_string_equal(received(w) + UNSENT, "+RESET\r\n");
}

static void few_clients_are_counted_each_time_and_many_from_time_to_time(void **state)
{
    struct world *w = *state;
    int clients[CENSUS_FRESH_CLIENTS];
    fake.is_current = true;
    assert_int_equal(census_of(w->server)->subscribers, 0);
    say_with_long_word(w, "SUBSCRIBE ");
    assert_int_equal(census_of(w->server)->subscribers, 1);
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        connect_one(w->server, &clients[i]);
    assert_int_equal(census_of(w->server)->client_bytes,
                     conn_memory(w->conn) + ARRAY_COUNT(clients) * sizeof(struct conn));
    send_text(w, "RESET\r\n");
    assert_int_equal(census_of(w->server)->subscribers, 1);
    w->server->now_us += CENSUS_AGE_MAX_US;
    assert_int_equal(census_of(w->server)->subscribers, 0);
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++)
        close(clients[i]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(all_that_a_client_leaves_here_counts_until_it_is_gone),
        TEST(a_client_is_closed_in_the_turn_that_takes_it_over_the_limit),
        TEST(room_that_a_buffer_has_to_spare_does_not_count),
        TEST(replies_behind_an_unanswered_request_count),
        TEST(replies_are_not_made_beyond_the_limit),
        TEST(a_lower_limit_closes_the_largest_and_no_more),
        TEST(the_node_s_own_connections_stay),
        TEST(few_clients_are_counted_each_time_and_many_from_time_to_time),
        TEST(a_percentage_is_one_of_maxmemory),
        TEST(a_tiny_limit_locks_nobody_out),
        TEST(little_stays_unsent_to_a_client_without_the_password),
        TEST(replies_from_before_a_reset_are_all_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
