/* test_conn.c -- connections over a real socket pair, in front of a shard that only writes down:
 * what is asked of it, in which order, and in which order replies come back. */

#define _GNU_SOURCE /* memmem */
#include "test.h"
#ifdef HAVE_CONFIG_H
#include <config.h>
#endif
#ifdef HAVE_JEMALLOC
#include <jemalloc/jemalloc.h>
#endif
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/panic.h"
#include "conn_world.h"
#include "server/dispatch.h"
#include "server/local.h"
#include "server/outlet.h"

static void check_call(size_t n, bool is_read, uint8_t flags, const char *words)
{
    assert_true(n < fake.count);
    assert_int_equal(fake.calls[n].is_read, is_read);
    assert_int_equal(fake.calls[n].flags, flags);
    assert_string_equal(fake_words(n), words);
}

#define READ true, REQUEST_READ
#define RIDE false, REQUEST_READ
#define WRITE false, 0

/* --- order ------------------------------------------------------------------------------------ */

static void replies_leave_in_the_order_of_their_requests(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\nSET b 2\r\nSET c 3\r\n");
    assert_int_equal(fake.count, 3);
    fake_answer(w->server, 2, "+third\r\n");
    assert_string_equal(received(w), "");
    fake_answer(w->server, 0, "+first\r\n");
    assert_string_equal(received(w), "+first\r\n");
    fake_answer(w->server, 1, "+second\r\n");
    assert_string_equal(received(w), "+second\r\n+third\r\n");
}

static void reads_of_a_turn_go_together_into_the_read_batch(void **state)
{
    struct world *w = *state;
    send_text(w, "GET a\r\nGET b\r\n");
    assert_int_equal(fake.count, 2);
    check_call(0, READ, "GET a ");
    check_call(1, READ, "GET b ");
}

static void from_the_first_write_on_everything_rides_in_the_log_batch(void **state)
{
    struct world *w = *state;
    send_text(w, "GET a\r\nSET b 1\r\nGET b\r\n");
    assert_int_equal(fake.count, 3);
    check_call(0, RIDE, "GET a ");
    check_call(1, WRITE, "SET b 1 ");
    check_call(2, RIDE, "GET b ");
}

static void a_read_behind_a_write_in_flight_rides(void **state)
{
    struct world *w = *state;
    send_text(w, "SET b 1\r\n");
    send_text(w, "GET b\r\n");
    check_call(1, RIDE, "GET b ");
    fake_answer(w->server, 0, "+OK\r\n");
    fake_answer(w->server, 1, "$1\r\n1\r\n");
    send_text(w, "GET b\r\n");
    check_call(2, READ, "GET b ");
}

/* Sends 500 writes, and answers those that are taken as if each had done so much. Returns how many
 * were in the log at once: at first, and when half of them were answered. */
static void pipeline_with_work(struct world *w, uint64_t work, size_t in_flight[2])
{
    const size_t first = fake.count;
    struct buf text = {0};
    for (int i = 0; i < 500; i++)
        buf_append_string(&text, "LREM l 0 x\r\n");
    buf_append_u8(&text, 0);
    send_text(w, (const char *)buf_data(&text));
    buf_clear(&text);
    for (size_t i = first; i < first + 500; i++) {
        if ((i - first) % 250 == 0)
            in_flight[i > first] = fake.count - i;
        fake.calls[i].slot->store_work = work;
        fake_answer(w->server, i, ":0\r\n");
        turn(w);
    }
}

static void a_pipeline_that_walks_the_store_goes_on_as_it_is_applied(void **state)
{
    struct world *w = *state;
    size_t in_flight[2];
    pipeline_with_work(w, 40, in_flight); /* a look-up */
    assert_int_equal(in_flight[0], 500);
    fake.walks_sleep = true;
    pipeline_with_work(w, 40, in_flight);
    assert_int_equal(in_flight[0], 64);
    assert_int_equal(in_flight[1], 250);
    pipeline_with_work(w, 1024, in_flight);
    assert_in_range(in_flight[1], 16, 17);
    pipeline_with_work(w, 1000000, in_flight);
    assert_int_equal(in_flight[1], 2);
    pipeline_with_work(w, 0, in_flight);
    assert_int_equal(in_flight[0], 2);
    assert_int_equal(in_flight[1], 250);
}

static void a_write_waits_for_the_reads_in_flight_before_it(void **state)
{
    struct world *w = *state;
    send_text(w, "GET a\r\n");
    send_text(w, "GET b\r\nSET a 1\r\nGET c\r\n");
    assert_int_equal(fake.count, 2); /* the second read joins the first; the write does not */
    check_call(1, READ, "GET b ");
    fake_answer(w->server, 0, "$-1\r\n");
    turn(w);
    assert_int_equal(fake.count, 2);
    fake_answer(w->server, 1, "$-1\r\n");
    turn(w);
    assert_int_equal(fake.count, 4);
    check_call(2, WRITE, "SET a 1 ");
    check_call(3, RIDE, "GET c ");
}

static void what_needs_nothing_is_answered_at_once_but_in_its_place(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\nPING\r\nNOSUCH\r\nSET b 2\r\n");
    assert_int_equal(fake.count, 2);
    assert_string_equal(received(w), "");
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(received(w), "+OK\r\n+PONG\r\n-ERR unknown command 'NOSUCH', with args "
                                     "beginning with: \r\n");
}

static void a_barrier_runs_alone(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\nCLIENT SETNAME me\r\nGET a\r\n");
    assert_int_equal(fake.count, 1);
    assert_null(w->conn->session.name);
    fake_answer(w->server, 0, "+OK\r\n");
    turn(w);
    assert_string_equal(w->conn->session.name, "me");
    check_call(1, READ, "GET a ");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n");
}

/* What another node was told OK for must be seen here: a replicated setting goes by a read. */
static void config_get_confirms_when_a_replicated_setting_is_wanted(void **state)
{
    struct world *w = *state;
    send_text(w, "CONFIG GET timeout maxclients\r\n");
    assert_int_equal(fake.count, 0);
    received(w);
    send_text(w, "CONFIG GET maxmemory timeout\r\nPING\r\n");
    assert_int_equal(fake.count, 1);
    check_call(0, READ, "dbsize ");
    assert_string_equal(received(w), "");
    fake_answer(w->server, 0, ":5\r\n");
    turn(w);
    assert_string_equal(received(w), "*4\r\n$7\r\ntimeout\r\n$1\r\n0\r\n$9\r\nmaxmemory\r\n"
                                     "$1\r\n0\r\n+PONG\r\n");
    send_text(w, "CONFIG GET maxmemory\r\n");
    fake_answer(w->server, 1, "-CLUSTERDOWN no majority\r\n");
    assert_string_equal(received(w), "-CLUSTERDOWN no majority\r\n");
    send_text(w, "CLIENT REPLY SKIP\r\nCONFIG GET maxmemory\r\nPING\r\n");
    fake_answer(w->server, 2, ":5\r\n");
    turn(w);
    assert_string_equal(received(w), "+PONG\r\n");
}

static void connections_do_not_wait_for_each_other(void **state)
{
    struct world *w = *state;
    int other;
    struct conn *last = connect_one(w->server, &other);
    send_text(w, "SET a 1\r\nCLIENT ID\r\n");
    assert_int_equal(send(other, "GET a\r\n", 7, 0), 7);
    turn(w);
    check_call(1, READ, "GET a ");
    conn_push(last, BYTES("+unread\r\n"));
    conns_flush(w->server);
    close(other); /* with bytes unread: a reset */
    turn(w);
    assert_true(fake.calls[1].is_forgotten);
    assert_int_equal(w->server->conn_count, 1);
}

/* --- limits ----------------------------------------------------------------------------------- */

/* However little room there is, each request arrives once and in order. */
static void no_room_loses_and_doubles_nothing(void **state)
{
    struct world *w = *state;
    static const char *const requests[] = {"GET", "SET", "PING", "GET", "GET", "SET", "MULTI",
                                           "SET", "EXEC", "GET", "GET", "SELECT"};
    struct buf text = {0}, want = {0};
    size_t shard_calls = 0;
    for (size_t i = 0; i < 240; i++) {
        const char *name = requests[i % ARRAY_COUNT(requests)];
        const bool is_write = strcmp(name, "SET") == 0, is_read = strcmp(name, "GET") == 0;
        const char *args = is_write ? " k v" : is_read ? " k" : *name == 'S' ? " 1" : "";
        buf_printf(&text, "%s%s\r\n", name, args);
        const bool queued = i % ARRAY_COUNT(requests) == 7;
        shard_calls += (is_write && !queued) || is_read || strcmp(name, "EXEC") == 0;
    }
    fake.room = 0;
    send_bytes(w, buf_bytes(&text));
    for (size_t round = 0; round < 2000; round++) {
        fake.room += round % 3;
        turn(w);
        for (size_t n = 0; n < fake.count; n++)
            if (!fake.calls[n].is_answered && (n + round) % 2 == 0)
                fake_answer(w->server, n,
                            fake.calls[n].kind == REQ_EXEC ? "*1\r\n+OK\r\n" : "+OK\r\n");
    }
    assert_int_equal(fake.count, shard_calls);
    for (size_t i = 0; i < 240 / ARRAY_COUNT(requests); i++)
        buf_append_string(&want, "+OK\r\n+OK\r\n+PONG\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n"
                                 "*1\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n");
    buf_append_u8(&want, 0);
    assert_string_equal(received(w), (const char *)buf_data(&want));
    buf_clear(&text);
    buf_clear(&want);
}

/* Not by the age of their connections; one that is closed leaves the line. */
static void who_waits_for_room_gets_it_in_turn(void **state)
{
    struct world *w = *state;
    int second, closed;
    connect_one(w->server, &second);
    struct conn *gone = connect_one(w->server, &closed);
    fake.room = 0;
    assert_int_equal(send(second, "DEL b\r\nDEL b\r\n", 14, 0), 14);
    turn(w);
    assert_int_equal(send(closed, "DEL c\r\n", 7, 0), 7);
    turn(w);
    send_text(w, "DEL a\r\nDEL a\r\n");
    conn_close(gone, "test");
    for (size_t n = 0; n < 4; n++) {
        conns_resume(w->server); /* a try in vain keeps the place */
        turn(w);
        fake.room = 1;
        turn(w);
        check_call(n, WRITE, n % 2 == 0 ? "DEL b " : "DEL a ");
    }
    close(second);
    close(closed);
}

static void readers_get_room_in_turn_and_before_writers(void **state)
{
    struct world *w = *state;
    int reader, writer;
    connect_one(w->server, &reader);
    connect_one(w->server, &writer);
    fake.room = 0;
    assert_int_equal(send(writer, "DEL c\r\n", 7, 0), 7);
    turn(w);
    assert_int_equal(send(reader, "GET b\r\n", 7, 0), 7);
    turn(w);
    send_text(w, "GET a\r\n");
    for (size_t n = 0; n < 3; n++) {
        assert_int_equal(fake.count, n);
        fake.room = 1;
        turn(w);
    }
    check_call(0, READ, "GET b ");
    check_call(1, READ, "GET a ");
    check_call(2, WRITE, "DEL c ");
    close(reader);
    close(writer);
}

static void requests_in_flight_are_bounded(void **state)
{
    struct world *w = *state;
    struct buf text = {0};
    for (int i = 0; i < 3000; i++)
        buf_append_string(&text, "SET k v\r\n");
    send_bytes(w, buf_bytes(&text));
    buf_clear(&text);
    turn(w);
    assert_int_equal(fake.count, CONN_SLOTS_MAX);
    for (size_t n = 0; n < 3000; n++) {
        fake_answer(w->server, n, "+OK\r\n");
        turn(w);
    }
    assert_int_equal(fake.count, 3000);
    assert_int_equal(strlen(received(w)), 3000 * strlen("+OK\r\n"));
}

static void a_request_may_come_byte_by_byte(void **state)
{
    struct world *w = *state;
    const char *text = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\na\r\n b\r\n";
    for (const char *p = text; *p != '\0'; p++) {
        assert_int_equal(fake.count, 0);
        send_bytes(w, bytes_of(p, 1));
    }
    check_call(0, WRITE, "SET k a\r\n b ");
}

static void malformed_bytes_end_the_connection_behind_what_came_before(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\n*1\r\n$x\r\nSET b 2\r\n");
    assert_int_equal(fake.count, 1);
    assert_string_equal(received(w), "");
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(received(w), "+OK\r\n-ERR Protocol error: invalid bulk length\r\n<end>");
    assert_int_equal(w->server->conn_count, 0);
}

static void lines_of_http_end_the_connection_and_run_nothing(void **state)
{
    struct world *w = *state;
    send_text(w, "GET a\r\nPOST / HTTP/1.1\r\nHost: a\r\n\r\nSET b 2\r\n");
    assert_string_equal(received(w), "<end>");
    assert_int_equal(w->server->conn_count, 0);
    assert_int_equal(fake.count, 1);
    assert_true(fake.calls[0].is_forgotten);
}

static void an_input_beyond_the_query_buffer_limit_closes(void **state)
{
    struct world *w = *state;
    w->server->config.query_buffer_limit = 1 << 20;
    send_text(w, "*2\r\n$3\r\nGET\r\n$4000000\r\n");
    static char chunk[60000];
    for (int i = 0; i < 40 && w->server->conn_count > 0; i++) {
        const ssize_t sent = send(w->client, chunk, sizeof(chunk), MSG_NOSIGNAL);
        (void)sent; /* the last ones find nobody */
        turn(w);
    }
    assert_int_equal(w->server->conn_count, 0);
    assert_int_equal(w->server->stats.input_limit_closes, 1);
}

static void output_beyond_its_limit_closes(void **state)
{
    struct world *w = *state;
    w->server->config.output_limits[CLIENT_NORMAL].hard_bytes = 2 << 20;
    send_text(w, "GET a\r\n");
    struct buf big = {0};
    buf_append_string(&big, "$4000000\r\n");
    for (int i = 0; i < 400000; i++)
        buf_append_string(&big, "0123456789");
    buf_append_string(&big, "\r\n");
    buf_append_u8(&big, 0);
    fake_answer(w->server, 0, (const char *)buf_data(&big));
    turn(w);
    assert_int_equal(w->server->conn_count, 0);
    assert_int_equal(w->server->stats.output_limit_closes, 1);
    buf_clear(&big);
}

/* The shard is told the bound, and says that it was met. */
static void a_reply_over_the_client_s_limit_closes_it_before_it_is_made(void **state)
{
    struct world *w = *state;
    assert_int_equal(conn_output_max(w->conn), OUTLET_BYTES_HARD);
    w->conn->lost_reply = true; /* without a limit of its own it gets the error */
    send_text(w, "GET a\r\n");
    fake_answer(w->server, 0, "-ERR too much\r\n");
    assert_string_equal(received(w), "-ERR too much\r\n");
    w->server->config.output_limits[CLIENT_NORMAL].hard_bytes = 2 << 20;
    assert_int_equal(conn_output_max(w->conn), 2 << 20);
    send_text(w, "GET a\r\n");
    w->conn->lost_reply = true;
    fake_answer(w->server, 1, "-ERR too much\r\n");
    assert_string_equal(received(w), "<end>");
    assert_int_equal(w->server->stats.output_limit_closes, 1);
}

static void the_largest_clients_go_first_when_all_hold_too_much(void **state)
{
    struct world *w = *state;
    int other;
    struct conn *small = connect_one(w->server, &other);
    static char text[65536];
    memset(text, 'x', sizeof(text));
    send_text(w, "*1\r\n$200000\r\n");
    send_bytes(w, bytes_of(text, sizeof(text)));
    assert_true(conn_memory(w->conn) > CLIENT_MEMORY_LIMIT_MIN);
    w->server->config.maxmemory_clients = CLIENT_MEMORY_LIMIT_MIN;
    w->conn->session.no_evict = true;
    conns_cron(w->server);
    assert_false(w->conn->state == CONN_CLOSED);
    w->conn->session.no_evict = false;
    conns_cron(w->server);
    assert_true(w->conn->state == CONN_CLOSED);
    assert_false(small->state == CONN_CLOSED);
    assert_int_equal(w->server->stats.evicted_clients, 1);
    close(other);
}

static void lists_of_clients_tell_who_subscribes(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a b\r\nPSUBSCRIBE c\r\nSSUBSCRIBE d\r\n");
    struct conn *subscriber = w->conn;
    const int first = w->client;
    w->conn = connect_one(w->server, &w->client);
    send_text(w, "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\nMULTI\r\nGET a\r\n");
    received(w);
    struct buf line = {0};
    client_describe(subscriber, &line);
    buf_append_u8(&line, 0);
    assert_non_null(strstr((const char *)buf_data(&line), " flags=P db=0 sub=2 psub=1 ssub=1 "));
    buf_reset(&line);
    client_describe(w->conn, &line);
    buf_append_u8(&line, 0);
    assert_non_null(strstr((const char *)buf_data(&line), " flags=xtB db=0 sub=0 psub=0 ssub=0 "
                                                          "multi=1 "));
    assert_non_null(strstr((const char *)buf_data(&line), " redir=0 resp=3"));
    buf_clear(&line);
    send_text(w, "DISCARD\r\nCLIENT KILL TYPE pubsub\r\nCLIENT KILL TYPE replica\r\n");
    assert_string_equal(received(w), "+OK\r\n:1\r\n:0\r\n");
    close(first);
}

/* --- session ---------------------------------------------------------------------------------- */

static void quit_closes_behind_its_reply(void **state)
{
    struct world *w = *state;
    send_text(w, "SET a 1\r\nQUIT\r\nSET b 1\r\n");
    fake_answer(w->server, 0, "+OK\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n<end>");
    assert_int_equal(fake.count, 1);
}

static void silent_replies_are_left_out(void **state)
{
    struct world *w = *state;
    send_text(w, "CLIENT REPLY SKIP\r\nSET a 1\r\nSET b 2\r\n");
    fake_answer(w->server, 0, "+skipped\r\n");
    fake_answer(w->server, 1, "+OK\r\n");
    assert_string_equal(received(w), "+OK\r\n");
    send_text(w, "CLIENT REPLY OFF\r\nPING\r\nCLIENT REPLY ON\r\nPING\r\n");
    assert_string_equal(received(w), "+OK\r\n+PONG\r\n");
    send_text(w, "CLIENT REPLY SKIP\r\nRESET\r\nPING\r\n");
    assert_string_equal(received(w), "+PONG\r\n");
    send_text(w, "CLIENT REPLY OFF\r\nRESET\r\nPING\r\n");
    assert_string_equal(received(w), "+RESET\r\n+PONG\r\n");
}

static void a_password_keeps_others_out(void **state)
{
    struct world *w = *state;
    w->conn->session.is_authenticated = false;
    fake_set_password(w->server->first_acl, BYTES("secret"));
    send_text(w, "GET a\r\nAUTH wrong\r\n*11\r\n");
    check_call(0, READ, "dbsize "); /* what was acknowledged elsewhere counts */
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    assert_int_equal(fake.count, 1); /* for all that was here */
    assert_string_equal(received(w),
                        "-NOAUTH Authentication required.\r\n"
                        "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
                        "-ERR Protocol error: unauthenticated multibulk length\r\n<end>");
    close(w->client);
    w->conn = connect_one(w->server, &w->client);
    w->conn->session.is_authenticated = false;
    send_text(w, "AUTH secret\r\nGET a\r\n");
    fake_answer(w->server, 1, ":0\r\n");
    turn(w);
    assert_string_equal(received(w), "+OK\r\n");
    check_call(2, READ, "GET a ");
}

/* Redis does not look whether a transaction was begun. */
static void a_refused_exec_is_an_abort_without_multi_too(void **state)
{
    struct world *w = *state;
    send_text(w, "EXEC now\r\nEXEC\r\n");
    assert_string_equal(received(w), "-EXECABORT Transaction discarded because of: wrong number of "
                                     "arguments for 'exec' command\r\n-ERR EXEC without MULTI\r\n");
}

/* As a follower knows it that has not applied the change yet. */
static void what_was_changed_elsewhere_counts(void **state)
{
    struct world *w = *state;
    w->server->status.leader = 1;
    w->conn->session.is_authenticated = false;
    send_text(w, "PING\r\nSET a 1\r\n"); /* nobody is asked for a password, as far as is known */
    assert_string_equal(received(w), "+PONG\r\n");
    check_call(0, READ, "dbsize ");
    fake_set_password(w->server->first_acl, BYTES("secret"));
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    assert_string_equal(received(w), "-NOAUTH Authentication required.\r\n");
    send_text(w, "GET a\r\n"); /* and the other way round */
    check_call(1, READ, "dbsize ");
    fake_set_password(w->server->first_acl, BYTES_NONE);
    fake_answer(w->server, 1, ":0\r\n");
    turn(w);
    check_call(2, READ, "GET a ");
    fake_answer(w->server, 2, "$-1\r\n");
    send_text(w, "SET a 1\r\n"); /* let in once, it is asked nothing more */
    check_call(3, WRITE, "SET a 1 ");
    fake_answer(w->server, 3, "+OK\r\n");
    send_text(w, "CLIENT GETNAME\r\nCLIENT GETNAME\r\n");
    check_call(4, READ, "dbsize ");
    fake_answer(w->server, 4, ":0\r\n");
    turn(w);
    assert_int_equal(fake.count, 5); /* one answer for both */
    assert_string_equal(received(w), "$-1\r\n+OK\r\n$-1\r\n$-1\r\n");
}

/* PUBLISH by many clients at once: what is asked before the question is sent shares its answer. */
static void clients_share_a_question(void **state)
{
    struct world *w = *state;
    int other, late;
    w->server->status.leader = 1;
    struct conn *second = connect_one(w->server, &other);
    send_text(w, "CLIENT GETNAME\r\n");
    assert_int_equal(send(other, "CLIENT GETNAME\r\n", 16, 0), 16);
    turn(w);
    assert_int_equal(fake.count, 1);
    assert_int_equal(fake.sharers, 1);
    fake.read_batch++; /* it is on its way */
    struct conn *third = connect_one(w->server, &late);
    assert_int_equal(send(late, "CLIENT GETNAME\r\n", 16, 0), 16);
    turn(w);
    assert_int_equal(fake.count, 2);
    conn_close(second, "test"); /* with it nobody else's question ends */
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    assert_string_equal(received(w), "$-1\r\n");
    conn_close(third, "test");
    assert_true(fake.calls[1].is_forgotten);
    close(other);
    close(late);
}

/* Each change of what epoll watches is a system call. */
static void only_a_client_that_goes_on_sending_is_read_no_more(void **state)
{
    struct world *w = *state;
    w->server->status.leader = 1;
    send_text(w, "CLIENT GETNAME\r\n");
    assert_true(w->conn->reads_enabled);
    send_text(w, "CLIENT GETNAME\r\n");
    turn(w);
    assert_false(w->conn->reads_enabled);
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    fake_answer(w->server, 1, ":0\r\n");
    turn(w);
    assert_string_equal(received(w), "$-1\r\n$-1\r\n");
    assert_true(w->conn->reads_enabled);
}

static void who_knows_all_there_is_asks_nobody(void **state)
{
    struct world *w = *state;
    w->server->status.leader = 1;
    fake.is_current = true;
    send_text(w, "CLIENT GETNAME\r\n");
    assert_string_equal(received(w), "$-1\r\n");
    fake.is_current = false;
    send_text(w, "CLIENT GETNAME\r\n");
    assert_string_equal(received(w), "");
    check_call(0, READ, "dbsize ");
}

/* Neither a right password is called wrong, nor one taken back right. */
static void without_a_majority_nobody_is_judged(void **state)
{
    struct world *w = *state;
    w->conn->session.is_authenticated = false;
    fake_set_password(w->server->first_acl, BYTES("secret"));
    send_text(w, "AUTH secret\r\n");
    check_call(0, READ, "dbsize ");
    fake_answer(w->server, 0, "-CLUSTERDOWN\r\n");
    turn(w);
    const char *said = received(w);
    assert_true(strncmp(said, "-CLUSTERDOWN ", 13) == 0);
    send_text(w, "PING\r\nINFO\r\n"); /* as ever, at once */
    assert_string_equal(received(w), "-NOAUTH Authentication required.\r\n"
                                     "-NOAUTH Authentication required.\r\n");
    w->conn->is_unix = true; /* its file says who may */
    send_text(w, "AUTH wrong\r\nAUTH secret\r\nPING\r\n");
    assert_string_equal(received(w), "-WRONGPASS invalid username-password pair or user is "
                                     "disabled.\r\n+OK\r\n+PONG\r\n");
    assert_int_equal(fake.count, 1);
}

/* Nobody answers before the script ends, and who can end it has to get in. */
static void while_a_script_runs_this_node_s_knowledge_has_to_do(void **state)
{
    struct world *w = *state;
    const struct bytes name = BYTES("eval");
    const struct exec script = {.command = command_find(&name, 1, NULL)};
    int caller;
    w->server->status.leader = 1;
    w->server->busy.caller = connect_one(w->server, &caller);
    w->conn->session.is_authenticated = false;
    fake_set_password(w->server->first_acl, BYTES("secret"));
    w->server->busy.script = &script;
    w->server->busy.may_end = true;
    send_text(w, "AUTH wrong\r\nAUTH secret\r\nSET a 1\r\nSCRIPT KILL\r\n");
    assert_string_equal(received(w), "-WRONGPASS invalid username-password pair or user is "
                                     "disabled.\r\n+OK\r\n-BUSY Redis is busy running a "
                                     "script. You can only call SCRIPT KILL or SHUTDOWN "
                                     "NOSAVE.\r\n+OK\r\n");
    assert_true(w->server->busy.kill);
    assert_int_equal(fake.count, 0);
    w->server->busy = (struct busy){0};
    close(caller);
}

/* The leader is gone while it is asked: who looks at the node need not wait for the next. */
static void a_question_to_no_leader_is_given_up(void **state)
{
    struct world *w = *state;
    w->server->status.leader = 1;
    send_text(w, "CLIENT GETNAME\r\n");
    check_call(0, READ, "dbsize ");
    assert_string_equal(received(w), "");
    w->server->status.leader = 0;
    confirms_turn(w->server);
    assert_true(fake.calls[0].is_forgotten);
    assert_string_equal(received(w), "$-1\r\n");
}

/* Says a password of user "u" from address; the reply's first word. */
static const char *try_password(struct world *w, const char *address, const char *password)
{
    static char word[16];
    char line[64];
    const size_t asked = fake.count;
    snprintf(w->conn->address, sizeof(w->conn->address), "%s", address);
    snprintf(line, sizeof(line), "AUTH default %s\r\n", password);
    send_text(w, line);
    fake_answer(w->server, asked, ":0\r\n");
    turn(w);
    snprintf(word, sizeof(word), "%.*s", (int)strcspn(received(w), " \r"), w->output);
    return word;
}

static void guesses_are_bounded_and_concern_nobody_else(void **state)
{
    struct world *w = *state;
    char guess[16];
    fake_set_password(w->server->first_acl, BYTES("secret"));
    for (int i = 0; i < 30; i++) /* no guess, but a client that was set up wrongly */
        assert_string_equal(try_password(w, "192.0.2.1:1", "same"), "-WRONGPASS");
    assert_string_equal(try_password(w, "192.0.2.1:1", "secret"), "+OK");
    for (int i = 0; i < 10; i++) {
        snprintf(guess, sizeof(guess), "g%d", i);
        assert_string_equal(try_password(w, "192.0.2.1:2", guess), "-WRONGPASS");
    }
    assert_string_equal(try_password(w, "192.0.2.1:3", "other"), "-ERR");
    assert_string_equal(try_password(w, "192.0.2.1:3", "secret"), "-ERR"); /* not looked at */
    assert_string_equal(try_password(w, "192.0.2.2:3", "secret"), "+OK");
    assert_string_equal(try_password(w, "[2001:db8::1]:3", "secret"), "+OK");
    w->server->now_us += UINT64_C(6000000);
    assert_string_equal(try_password(w, "192.0.2.1:3", "secret"), "+OK");
    assert_string_equal(try_password(w, "192.0.2.1:3", "other"), "-WRONGPASS");
}

/* Who reads the log again and again finds what is new by it. */
static void refusals_have_numbers(void **state)
{
    struct world *w = *state;
    fake_set_password(w->server->first_acl, BYTES("secret"));
    try_password(w, "192.0.2.1:1", "a");
    try_password(w, "192.0.2.1:1", "b"); /* the same refusal again */
    send_text(w, "ACL LOG\r\n");
    const char *said = received(w);
    assert_non_null(strstr(said, "*1\r\n*20\r\n$5\r\ncount\r\n:2\r\n"));
    assert_non_null(strstr(said, "$8\r\nentry-id\r\n:0\r\n$17\r\ntimestamp-created\r\n:"));
    send_text(w, "ACL LOG RESET\r\n");
    try_password(w, "192.0.2.1:1", "c");
    send_text(w, "ACL LOG\r\n");
    assert_non_null(strstr(received(w), "$8\r\nentry-id\r\n:1\r\n"));
}

static void limits_raised_elsewhere_count(void **state)
{
    struct world *w = *state;
    struct settings lower = *w->server->settings, higher = lower;
    lower.proto_max_bulk_len = 1;
    w->server->settings = &lower;
    w->server->status.leader = 1;
    send_text(w, "*2\r\n$3\r\nGET\r\n$2\r\nkk\r\n");
    check_call(0, READ, "dbsize ");
    w->server->settings = &higher;
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    check_call(1, READ, "GET kk ");
    w->server->settings = &lower;
    send_text(w, "*2\r\n$3\r\nGET\r\n");
    fake_answer(w->server, 2, ":0\r\n");
    turn(w);
    fake_answer(w->server, 1, "$-1\r\n");
    assert_string_equal(received(w), "$-1\r\n-ERR Protocol error: invalid bulk length\r\n<end>");
    w->server->settings = &w->server->defaults;
}

/* Nobody asks the resolver for what can be no host. */
static void the_address_of_a_node_is_one(void **state)
{
    struct world *w = *state;
    static const char *const hosts[] = {"a b", "a\\x00b", "a\\n", "\\xff\\xfe", "a;b",
                                        "a/b", "$(a)", "a@b", ":", "fe80:"};
    for (size_t i = 0; i < ARRAY_COUNT(hosts); i++) {
        char line[128];
        snprintf(line, sizeof(line), "RAFT ADD \"%s:17000\"\r\n", hosts[i]);
        send_text(w, line);
        assert_string_equal(received(w), "-ERR the address of the new node must be "
                                         "host:peer-port\r\n");
    }
}

static void a_node_that_is_not_ready_says_loading(void **state)
{
    struct world *w = *state;
    w->server->is_ready = false;
    send_text(w, "GET a\r\nSET a 1\r\nECHO x\r\n");
    assert_string_equal(received(w), "-LOADING Redis is loading the dataset in memory\r\n"
                                     "-LOADING Redis is loading the dataset in memory\r\n"
                                     "$1\r\nx\r\n");
    assert_int_equal(fake.count, 0);
}

/* To the log it may go only when no member's build is older than it. */
static void a_command_of_a_higher_feature_level_waits_for_it(void **state)
{
    static const char later[] =
        "-ERR this command is there when all members run the newer version, and the "
        "feature level of the cluster has risen (RAFT DOCTOR)\r\n";
    struct world *w = *state;
    w->server->config.enable_debug_command = DEBUG_COMMAND_YES;
    w->server->status.level = 1;
    send_text(w, "DEBUG LEVEL k\r\nMULTI\r\nDEBUG LEVEL k\r\nEXEC\r\n");
    char want[512];
    snprintf(want, sizeof(want), "%s+OK\r\n%s-EXECABORT Transaction discarded because of previous "
             "errors.\r\n", later, later);
    assert_string_equal(received(w), want);
    assert_int_equal(fake.count, 0);
    w->server->config.feature_level = 1; /* as an older build that never heard of it */
    send_text(w, "DEBUG LEVEL k\r\n");
    assert_string_equal(received(w), "-ERR unknown subcommand or wrong number of arguments for "
                                     "'LEVEL'. Try DEBUG HELP.\r\n");
    w->server->config.feature_level = 0;
    w->server->status.level = 2;
    send_text(w, "DEBUG LEVEL k\r\n");
    check_call(0, WRITE, "DEBUG LEVEL k ");
}

static void a_pause_holds_writes_back(void **state)
{
    struct world *w = *state;
    w->server->pause = PAUSE_WRITES;
    send_text(w, "GET a\r\n");
    fake_answer(w->server, 0, "$-1\r\n");
    send_text(w, "SET a 1\r\n");
    assert_int_equal(fake.count, 1);
    w->server->pause = PAUSE_NONE;
    conns_resume(w->server);
    turn(w);
    check_call(1, WRITE, "SET a 1 ");
}

/* What Redis would show its replicas waits too, and a transaction with such a command in it. */
static void a_pause_holds_back_what_replicas_would_see(void **state)
{
    struct world *w = *state;
    send_text(w, "MULTI\r\nSET a 1\r\n");
    w->server->pause = PAUSE_WRITES;
    send_text(w, "EXEC\r\n");
    assert_int_equal(fake.count, 0);
    assert_true(w->conn->is_paused);
    w->server->pause = PAUSE_NONE;
    conns_resume(w->server);
    turn(w);
    assert_int_equal(fake.count, 1);
    assert_false(w->conn->is_paused);
    fake_answer(w->server, 0, "*1\r\n+OK\r\n");
    w->server->pause = PAUSE_WRITES;
    send_text(w, "PFCOUNT a\r\n");
    assert_int_equal(fake.count, 1);
    assert_true(w->conn->is_paused);
}

/* Others see neither in the slow log nor by MONITOR what was a password. */
static void passwords_are_not_shown(void **state)
{
    struct world *w = *state;
    server_settings_changed(w->server); /* the slow log is on */
    int monitor;
    connect_one(w->server, &monitor);
    assert_int_equal(send(monitor, "MONITOR\r\n", 9, 0), 9);
    turn(w);
    send_text(w, "HELLO 2 AUTH default open-sesame\r\nCONFIG SET requirepass open-sesame\r\n");
    fake_answer(w->server, 0, ":0\r\n");
    turn(w);
    char seen[1024] = "";
    assert_true(recv(monitor, seen, sizeof(seen) - 1, 0) > 0);
    assert_non_null(strstr(seen, "(redacted)"));
    assert_null(strstr(seen, "open-sesame"));
    assert_string_equal(fake_words(1), "requirepass open-sesame "); /* it did go to the log */
    const struct slot *slot = w->conn->first;
    assert_true(slot->words.size > 0);
    assert_null(memmem(buf_data(&slot->words), slot->words.size, "open-sesame", 11));
    close(monitor);
}

/* Tried as a read, a script runs again in the log: its commands count once, and MONITOR shows them
 * once, behind the script. */
static void commands_of_a_script_are_told_once(void **state)
{
    struct world *w = *state;
    int monitor;
    connect_one(w->server, &monitor);
    assert_int_equal(send(monitor, "MONITOR\r\n", 9, 0), 9);
    turn(w);
    send_text(w, "MGET k\r\n"); /* stands for EVAL: the fake shard has no machine */
    const struct bytes args[] = {BYTES("GET"), BYTES("a")};
    for (int run = 0; run < 2; run++) {
        struct exec x = {.args = args, .arg_count = 2, .in_script = true};
        x.command = command_find(args, 2, NULL);
        server_shard_host.reply_begin(w->server, fake.calls[0].slot, &x.reply, &x.client);
        server_shard_host.exec.ran(w->server, &x);
        if (run == 0)
            assert_null(server_shard_host.read_moves(w->server, fake.calls[0].slot));
        else
            server_shard_host.reply_end(w->server, fake.calls[0].slot, &x.reply, NULL);
    }
    turn(w);
    const struct command *get = command_find(args, 2, NULL);
    assert_int_equal(commands_info_of(w->server->commands, get)->calls, 1);
    char seen[1024] = "";
    assert_true(recv(monitor, seen, sizeof(seen) - 1, 0) > 0);
    const char *first = strstr(seen, "[0 lua] \"GET\" \"a\"\r\n");
    assert_non_null(first);
    assert_null(strstr(first + 7, "lua"));
    assert_true(strstr(seen, "\"MGET\" \"k\"") < first);
    close(monitor);
}

/* --- transactions ----------------------------------------------------------------------------- */

/* Queued command n (from 0) of call as "db flags words". */
static const char *queued(size_t call, uint32_t n)
{
    static char text[256];
    struct arena arena;
    arena_init(&arena);
    struct reader r;
    reader_init(&r, buf_bytes(&fake.calls[call].words));
    struct bytes arg = BYTES_NONE;
    for (uint32_t i = 0; i < n + 2; i++) {
        const uint32_t size = reader_le32(&r);
        arg = reader_bytes(&r, size);
    }
    struct request request;
    assert_true(exec_decode_command(arg, &arena, &request));
    int size = sprintf(text, "%u %u", request.db, request.flags);
    for (uint32_t i = 0; i < request.arg_count; i++)
        size += sprintf(text + size, " %.*s", (int)request.args[i].size,
                        (const char *)request.args[i].data);
    arena_clear(&arena);
    return text;
}

/* INFO commandstats and SLOWLOG know the commands inside an EXEC, as Redis's do. */
static void commands_of_an_exec_are_counted_and_noted_one_by_one(void **state)
{
    struct world *w = *state;
    w->server->slow_ticks = 0;
    w->server->config.slowlog_log_slower_than = 0;
    const struct slot slot = {.conn = w->conn, .begun = ticks_now()};
    const struct bytes args[] = {BYTES("SET"), BYTES("a"), BYTES("1")};
    struct exec x = {.args = args, .arg_count = 3, .client = w->conn};
    x.command = command_find(args, 3, NULL);
    dispatch_begin_parts(&slot);
    dispatch_account_part(w->server, &x);
    x.reply.errors = 1;
    dispatch_account_part(w->server, &x);
    dispatch_account_part(w->server, &x); /* its error was counted before */
    const struct command_info *info = commands_info_of(w->server->commands, x.command);
    assert_int_equal(info->calls, 3);
    assert_int_equal(info->failed, 1);
    assert_int_equal(w->server->command_logs[COMMAND_LOG_SLOW].count, 3);
    const struct queue_node *node =
        queue_first(&w->server->command_logs[COMMAND_LOG_SLOW].entries);
    assert_int_equal(container_of(node, struct slowlog_entry, node)->words.size, 4 + 3 + 4 + 1 + 5);
}

static void exec_is_one_request(void **state)
{
    struct world *w = *state;
    send_text(w, "SELECT 2\r\nMULTI\r\nSET a 1\r\nSELECT 5\r\nGET a\r\nSELECT 99\r\nPING\r\n"
                 "EXEC\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n"
                                     "+QUEUED\r\n");
    assert_int_equal(fake.count, 1);
    assert_int_equal(fake.calls[0].kind, REQ_EXEC);
    assert_int_equal(fake.calls[0].db, 2);
    assert_int_equal(fake.calls[0].arg_count, 6);
    assert_string_equal(queued(0, 0), "2 0 SET a 1");
    assert_string_equal(queued(0, 1), "2 2 SELECT 5"); /* REQUEST_LOCAL */
    assert_string_equal(queued(0, 2), "5 1 GET a");    /* REQUEST_READ, in the database selected */
    assert_string_equal(queued(0, 3), "5 2 SELECT 99");
    assert_string_equal(queued(0, 4), "5 2 PING");
    assert_false(w->conn->session.in_multi);
}

/* The texts are those of redis-server 7.0.15. */
static void errors_while_queueing_abort(void **state)
{
    struct world *w = *state;
    send_text(w, "MULTI\r\nMULTI\r\nWATCH a\r\nGET\r\nEXEC\r\nEXEC\r\nDISCARD\r\n");
    assert_string_equal(received(w),
                        "+OK\r\n-ERR MULTI calls can not be nested\r\n"
                        "-ERR WATCH inside MULTI is not allowed\r\n"
                        "-ERR wrong number of arguments for 'get' command\r\n"
                        "-EXECABORT Transaction discarded because of previous errors.\r\n"
                        "-ERR EXEC without MULTI\r\n-ERR DISCARD without MULTI\r\n");
    assert_int_equal(fake.count, 0);
    send_text(w, "MULTI\r\nEXEC\r\nMULTI\r\nSET a 1\r\nDISCARD\r\nMULTI\r\nSHUTDOWN\r\nEXEC\r\n");
    assert_string_equal(received(w),
                        "+OK\r\n*0\r\n+OK\r\n+QUEUED\r\n+OK\r\n+OK\r\n"
                        "-ERR Command not allowed inside a transaction\r\n"
                        "-EXECABORT Transaction discarded because of previous errors.\r\n");
    assert_int_equal(fake.count, 0);
}

static void a_transaction_of_reads_is_a_read(void **state)
{
    struct world *w = *state;
    send_text(w, "MULTI\r\nGET a\r\nGET b\r\nEXEC\r\n");
    assert_int_equal(fake.count, 1);
    assert_true(fake.calls[0].is_read);
    fake_answer(w->server, 0, "*2\r\n$-1\r\n$-1\r\n");
    received(w);
    send_text(w, "SET a 1\r\nMULTI\r\nGET a\r\nEXEC\r\n"); /* behind a write it goes to the log */
    assert_false(fake.calls[2].is_read);
    assert_int_equal(fake.calls[2].flags, REQUEST_READ);
}

static void reads_that_lack_many_rows_do_not_ride_with_a_later_write(void **state)
{
    struct world *w = *state;
    fake.missing_rows = 100;
    send_text(w, "GET a\r\nSET a 1\r\n");
    assert_true(fake.count == 2 && !fake.calls[0].is_read);
    fake_answer(w->server, 0, "+\r\n");
    fake_answer(w->server, 1, "+\r\n");
    send_text(w, "GET a\r\nGET b\r\nSET a 1\r\n");
    assert_true(fake.count == 4 && fake.calls[2].is_read && fake.calls[3].is_read);
    fake_answer(w->server, 2, "+\r\n");
    fake_answer(w->server, 3, "+\r\n");
    received(w);
    assert_true(fake.count == 5 && !fake.calls[4].is_read);
}

/* As the shard does with a long read. false: it may not be late. */
static bool make_late(struct world *w, size_t n)
{
    struct reply reply = {0};
    void *client;
    server_shard_host.reply_begin(w->server, fake.calls[n].slot, &reply, &client);
    if (fake.calls[n].slot->is_urgent)
        return false;
    server_shard_host.is_late(w->server, fake.calls[n].slot);
    return true;
}

static void replies_and_invalidations_wait_behind_late_reads(void **state)
{
    struct world *w = *state;
    send_text(w, "HELLO 3\r\nCLIENT TRACKING ON\r\nSET a 1\r\nGET b\r\nGET c\r\nSET d 1\r\n");
    fake_answer(w->server, 0, "+a\r\n");
    received(w);
    assert_true(make_late(w, 1));
    conn_push(w->conn, BYTES("+push b\r\n"));
    assert_true(make_late(w, 2));
    conn_push(w->conn, BYTES("+push c\r\n"));
    fake_answer(w->server, 3, "+d\r\n");
    fake_answer(w->server, 2, "+c\r\n");
    send_text(w, "BLPOP e 0\r\n");
    assert_string_equal(received(w), "");
    assert_int_equal(fake.count, 4);
    assert_int_equal(w->conn->parked_bytes, 2 * 9 + 2 * 4);
    fake_answer(w->server, 1, "+b\r\n");
    assert_string_equal(received(w), "+b\r\n+push b\r\n+c\r\n+push c\r\n+d\r\n");
    assert_int_equal(w->conn->parked_bytes, 0);
    assert_int_equal(fake.count, 5);
}

static void a_read_before_a_blocking_write_is_not_late(void **state)
{
    struct world *w = *state;
    send_text(w, "KEYS *\r\nBLPOP e 0\r\n");
    assert_int_equal(fake.count, 2);
    assert_false(make_late(w, 0));
}

static void replies_that_wait_count_against_the_output_limit(void **state)
{
    struct world *w = *state;
    struct reply reply = {0};
    void *client;
    w->server->config.output_limits[CLIENT_NORMAL].hard_bytes = 20;
    send_text(w, "KEYS *\r\nGETDEL a\r\nGET b\r\n");
    assert_true(make_late(w, 0));
    fake_answer(w->server, 1, "+123456789\r\n");
    server_shard_host.reply_begin(w->server, fake.calls[2].slot, &reply, &client);
    assert_int_equal(reply.size_max, 20 - 12);
    fake_answer(w->server, 2, "+123456789\r\n");
    conn_check_output(w->conn);
    assert_int_equal(w->server->stats.output_limit_closes, 1);
    assert_true(fake.calls[0].is_forgotten);
}

static void watched_keys_go_with_their_stamps(void **state)
{
    struct world *w = *state;
    const uint64_t stamp = fake_put("there");
    send_text(w, "WATCH there absent there\r\nMULTI\r\nSET x 1\r\nEXEC\r\n");
    assert_int_equal(fake.count, 1); /* a barrier: it is a read that confirms */
    check_call(0, READ, "exists there absent there ");
    fake_answer(w->server, 0, ":2\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n+QUEUED\r\n");
    assert_int_equal(fake.count, 2);

    struct reader r;
    reader_init(&r, buf_bytes(&fake.calls[1].words));
    const uint32_t size = reader_le32(&r);
    struct arena arena;
    arena_init(&arena);
    struct watch *watches;
    uint32_t count;
    assert_true(exec_decode_watches(reader_bytes(&r, size), &arena, &watches, &count));
    assert_int_equal(count, 2);
    assert_true(bytes_equal(watches[0].key, BYTES("there")));
    assert_int_equal(watches[0].stamp, stamp);
    assert_true(bytes_equal(watches[1].key, BYTES("absent")));
    assert_int_equal(watches[1].stamp, 0);
    arena_clear(&arena);
    assert_int_equal(w->conn->session.watch_count, 0); /* EXEC ends the watch */
}

static void apply_change(struct world *w, const char *key, uint32_t event_class)
{
    const struct key_change change = {event_class, "set", 0, bytes_from_string(key), NULL};
    const struct exec x = {.keyspace = fake.keyspace, .settings = w->server->settings};
    server_shard_host.exec.changed(w->server, &x, &change);
}

/* A real cluster's history: WATCH (absent), another's INCR, GET -> 1, another's DEL, and EXEC went
 * through, since the key was absent again. */
static void a_watched_key_that_came_and_went_fails_the_exec(void **state)
{
    struct world *w = *state;
    send_text(w, "WATCH absent\r\n");
    fake_answer(w->server, 0, ":0\r\n");
    apply_change(w, "absent", EVENT_STRING);
    send_text(w, "MULTI\r\nSET absent 1\r\nEXEC\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n+QUEUED\r\n*-1\r\n");
    assert_int_equal(fake.count, 1);
    assert_int_equal(w->conn->session.watch_count, 0);

    /* What expired was absent before; other keys are others; a later watch sees anew. */
    send_text(w, "WATCH absent\r\n");
    fake_answer(w->server, 1, ":0\r\n");
    apply_change(w, "absent", EVENT_EXPIRED);
    apply_change(w, "other", EVENT_STRING);
    send_text(w, "MULTI\r\nSET absent 1\r\nEXEC\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n+QUEUED\r\n");
    assert_int_equal(fake.count, 3);
}

static void a_watch_that_cannot_be_confirmed_lets_no_transaction_run(void **state)
{
    struct world *w = *state;
    send_text(w, "WATCH a\r\nMULTI\r\nSET a 1\r\nEXEC\r\n");
    fake_answer(w->server, 0, "-CLUSTERDOWN no leader, not executed\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n+QUEUED\r\n*-1\r\n");
    for (int unwatches = 0; unwatches < 2; unwatches++) {
        w->server->status.service = SERVICE_LOADING;
        send_text(w, "WATCH a\r\n");
        w->server->status.service = SERVICE_FULL;
        send_text(w, unwatches ? "UNWATCH\r\nMULTI\r\nEXEC\r\n" : "MULTI\r\nEXEC\r\n");
        assert_string_equal(received(w), unwatches ? "+OK\r\n+OK\r\n+OK\r\n*0\r\n"
                                                   : "+OK\r\n+OK\r\n*-1\r\n");
    }
    assert_int_equal(fake.count, 1);
    assert_int_equal(w->conn->session.watch_count, 0);
}

static void a_key_too_many_to_be_watched_lets_no_transaction_run(void **state)
{
    struct world *w = *state;
    for (uint32_t i = 0; i < SESSION_WATCHES_MAX; i++)
        assert_true(session_watch(&w->conn->session, &(struct watch){.key = bytes_of(&i, 4)}));
    send_text(w, "WATCH a\r\nMULTI\r\nEXEC\r\n");
    fake_answer(w->server, 0, ":0\r\n");
    assert_string_equal(received(w), "-ERR too many watched keys\r\n+OK\r\n*-1\r\n");
}

static void a_transaction_that_nobody_can_judge_is_refused_as_a_whole(void **state)
{
    struct world *w = *state;
    w->server->status.level = FEATURE_LEVEL_MAX;
    w->conn->session.is_authenticated = false;
    send_text(w, "MULTI\r\nINCR a\r\nEXEC\r\n");
    check_call(0, READ, "dbsize ");
    fake_answer(w->server, 0, "-CLUSTERDOWN\r\n");
    assert_memory_equal(received(w), "+OK\r\n-CLUSTERDOWN ", 18);
    assert_int_equal(fake.count, 1);
    assert_false(w->conn->session.in_multi);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* --- memory.c --------------------------------------------------------------------------------- */

#ifdef HAVE_JEMALLOC
/* Whether large pages were asked for where at points. */
static bool asked_for_large_pages(const void *at)
{
    FILE *f = fopen("/proc/self/smaps", "re");
    assert_non_null(f);
    char line[512];
    unsigned long from = 0, to = 0;
    bool asked = false;
    while (fgets(line, sizeof(line), f) != NULL) {
        unsigned long a, b;
        if (sscanf(line, "%lx-%lx ", &a, &b) == 2)
            from = a, to = b;
        else if (strncmp(line, "VmFlags:", 8) == 0 && strstr(line, " hg") != NULL)
            asked |= (unsigned long)at >= from && (unsigned long)at < to;
    }
    fclose(f);
    return asked;
}
#endif

static void the_thread_that_has_the_rows_asks_for_large_pages(void **state)
{
    (void)state;
#ifdef HAVE_JEMALLOC
    if (access("/sys/kernel/mm/transparent_hugepage/enabled", R_OK) != 0)
        skip();
    void *before[32], *behind[32];
    for (size_t i = 0; i < 32; i++) {
        before[i] = malloc(1 << 20);
        assert_false(asked_for_large_pages(before[i]));
    }
    server_choose_pages(false);
    for (size_t i = 0; i < 32; i++)
        behind[i] = malloc(1 << 20);
    assert_true(asked_for_large_pages(behind[31])); /* the first may come from what was there */
    for (size_t i = 0; i < 32; i++) {
        free(before[i]);
        free(behind[i]);
    }
    server_purge_memory();
#else
    skip();
#endif
}

static void a_key_is_watched_once_in_each_database_up_to_the_limit(void **state)
{
    struct world *w = *state;
    struct session *s = &w->conn->session;
    for (uint32_t i = 0; i <= SESSION_WATCHES_MAX; i++) {
        const uint32_t name = i / 2;
        struct watch watch = {.selected = i % 2, .stamp = 1, .key = bytes_of(&name, sizeof(name))};
        assert_int_equal(session_watch(s, &watch), i < SESSION_WATCHES_MAX);
        watch.stamp = 2;
        assert_int_equal(session_watch(s, &watch), i < SESSION_WATCHES_MAX);
        assert_int_equal(s->watches[s->watch_count - 1].stamp, 1);
    }
    session_unwatch(s);
    assert_true(session_watch(s, &(struct watch){.key = BYTES("\0\0\0\0")}));
    assert_int_equal(s->watch_count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(replies_leave_in_the_order_of_their_requests),
        TEST(reads_of_a_turn_go_together_into_the_read_batch),
        TEST(from_the_first_write_on_everything_rides_in_the_log_batch),
        TEST(a_read_behind_a_write_in_flight_rides),
        TEST(a_pipeline_that_walks_the_store_goes_on_as_it_is_applied),
        TEST(a_write_waits_for_the_reads_in_flight_before_it),
        TEST(what_needs_nothing_is_answered_at_once_but_in_its_place),
        TEST(a_barrier_runs_alone),
        TEST(config_get_confirms_when_a_replicated_setting_is_wanted),
        TEST(connections_do_not_wait_for_each_other),
        TEST(no_room_loses_and_doubles_nothing),
        TEST(who_waits_for_room_gets_it_in_turn),
        TEST(readers_get_room_in_turn_and_before_writers),
        TEST(requests_in_flight_are_bounded),
        TEST(a_request_may_come_byte_by_byte),
        TEST(malformed_bytes_end_the_connection_behind_what_came_before),
        TEST(lines_of_http_end_the_connection_and_run_nothing),
        TEST(an_input_beyond_the_query_buffer_limit_closes),
        TEST(output_beyond_its_limit_closes),
        TEST(a_reply_over_the_client_s_limit_closes_it_before_it_is_made),
        TEST(the_largest_clients_go_first_when_all_hold_too_much),
        TEST(lists_of_clients_tell_who_subscribes),
        TEST(quit_closes_behind_its_reply),
        TEST(silent_replies_are_left_out),
        TEST(a_password_keeps_others_out),
        TEST(a_refused_exec_is_an_abort_without_multi_too),
        TEST(what_was_changed_elsewhere_counts),
        TEST(clients_share_a_question),
        TEST(only_a_client_that_goes_on_sending_is_read_no_more),
        TEST(who_knows_all_there_is_asks_nobody),
        TEST(without_a_majority_nobody_is_judged),
        TEST(while_a_script_runs_this_node_s_knowledge_has_to_do),
        TEST(a_question_to_no_leader_is_given_up),
        TEST(guesses_are_bounded_and_concern_nobody_else),
        TEST(refusals_have_numbers),
        TEST(limits_raised_elsewhere_count),
        TEST(the_address_of_a_node_is_one),
        TEST(a_node_that_is_not_ready_says_loading),
        TEST(a_command_of_a_higher_feature_level_waits_for_it),
        TEST(a_pause_holds_writes_back),
        TEST(a_pause_holds_back_what_replicas_would_see),
        TEST(passwords_are_not_shown),
        TEST(commands_of_an_exec_are_counted_and_noted_one_by_one),
        TEST(commands_of_a_script_are_told_once),
        TEST(exec_is_one_request),
        TEST(errors_while_queueing_abort),
        TEST(a_transaction_of_reads_is_a_read),
        TEST(reads_that_lack_many_rows_do_not_ride_with_a_later_write),
        TEST(replies_and_invalidations_wait_behind_late_reads),
        TEST(a_read_before_a_blocking_write_is_not_late),
        TEST(replies_that_wait_count_against_the_output_limit),
        TEST(watched_keys_go_with_their_stamps),
        TEST(a_watched_key_that_came_and_went_fails_the_exec),
        TEST(a_watch_that_cannot_be_confirmed_lets_no_transaction_run),
        TEST(a_key_too_many_to_be_watched_lets_no_transaction_run),
        TEST(a_transaction_that_nobody_can_judge_is_refused_as_a_whole),
        TEST(the_thread_that_has_the_rows_asks_for_large_pages),
        TEST(a_key_is_watched_once_in_each_database_up_to_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
