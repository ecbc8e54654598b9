/* test_local.c -- commands that a node answers by itself. */

#include "test.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "conn_world.h"
#include "server/local.h"
#include "server/pending.h"

static void what_clients_ask_and_test_by_is_there(void **state)
{
    struct world *w = *state;
    send_text(w, "MODULE LIST\r\nMODULE LOAD x\r\n");
    assert_string_equal(received(w), "*0\r\n-ERR there are no modules in AvowDB\r\n");
    w->server->config.enable_debug_command = DEBUG_COMMAND_YES;
    w->server->status.level = FEATURE_LEVEL_MAX;
    send_text(w, "DEBUG ERROR \"BUSY one\\r\\ntwo\"\r\nDEBUG REPLYBUFFER RESIZING 0\r\n");
    assert_string_equal(received(w), "-BUSY one  two\r\n+OK\r\n");
}

#define TOO_MANY "-ERR unknown subcommand or wrong number of arguments for "

static void mistakes_are_answered_as_redis_does(void **state)
{
    struct world *w = *state;
    static const char *const rows[][2] = {
        {"CLIENT PAUSE x", "-ERR timeout is not an integer or out of range"},
        {"CLIENT PAUSE -1", "-ERR timeout is negative"},
        {"CLIENT PAUSE 9223372036854775807", "-ERR timeout is out of range"},
        {"CLIENT PAUSE 1 x", "-ERR CLIENT PAUSE mode must be WRITE or ALL"},
        {"CLIENT PAUSE 1 WRITE x", TOO_MANY "'PAUSE'. Try CLIENT HELP."},
        {"CLIENT UNBLOCK 1 x", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"},
        {"CLIENT UNBLOCK 1 ERROR x", TOO_MANY "'UNBLOCK'. Try CLIENT HELP."},
        {"CLIENT KILL TYPE x", "-ERR Unknown client type 'x'"},
        {"CLIENT NO-EVICT x", "-ERR syntax error"},
        {"PUBSUB CHANNELS a b", TOO_MANY "'CHANNELS'. Try PUBSUB HELP."},
        {"SLOWLOG GET 1 2", TOO_MANY "'GET'. Try SLOWLOG HELP."},
        {"ACL LOG 1 2", TOO_MANY "'LOG'. Try ACL HELP."},
        {"CONFIG SET a b c", "-ERR syntax error"},
        {"CONFIG SET a b", "-ERR Unknown option or number of arguments for CONFIG SET - 'a'"},
        {"CONFIG REWRITE", "-ERR The server is running without a config file"},
        {"LATENCY GRAPH x", "-ERR No samples available for event 'x'"},
        {"SHUTDOWN ABORT NOW", "-ERR syntax error"},
    };
    w->server->now_ms += 1000;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        char line[128];
        snprintf(line, sizeof(line), "%s\r\n", rows[i][0]);
        send_text(w, line);
        snprintf(line, sizeof(line), "%s\r\n", rows[i][1]);
        assert_string_equal(received(w), line);
    }
}

static void a_client_says_which_library_it_uses(void **state)
{
    struct world *w = *state;
    w->server->status.level = FEATURE_LEVEL_MAX;
    send_text(w, "CLIENT SETINFO LIB-NAME redis-py\r\nCLIENT SETINFO lib-ver 5.0\r\n"
                 "CLIENT SETINFO lib-name \"a b\"\r\nCLIENT SETINFO x y\r\n");
    assert_string_equal(received(w), "+OK\r\n+OK\r\n-ERR lib-name cannot contain spaces, newlines "
                                     "or special characters.\r\n-ERR Unrecognized option 'x'\r\n");
    send_text(w, "WAITAOF 1 0 0\r\nWAITAOF 2 0 0\r\nWAITAOF 0 -1 0\r\nWAIT 0 0\r\n");
    assert_string_equal(received(w), "*2\r\n:1\r\n:0\r\n-ERR value is out of range, value must "
                                     "between 0 and 1\r\n-ERR value is out of range, must be "
                                     "positive\r\n:0\r\n");
    send_text(w, "CLIENT INFO\r\n");
    assert_non_null(strstr(received(w), " lib-name=redis-py lib-ver=5.0 io-thread=0 tot-net-in="));
}

/* How many lines CLIENT LIST has with these options; -1: an error. */
static int count_listed(struct world *w, const char *options)
{
    char line[256];
    int count = 0;
    snprintf(line, sizeof(line), "CLIENT LIST %s\r\n", options);
    send_text(w, line);
    const char *said = received(w);
    if (*said == '-')
        return -1;
    for (said = strstr(said, "id="); said != NULL; said = strstr(said, "\nid="))
        said++, count++;
    return count;
}

static void clients_are_found_by_what_they_are(void **state)
{
    struct world *w = *state;
    int other;
    w->server->status.level = FEATURE_LEVEL_MAX;
    struct conn *c = connect_one(w->server, &other);
    session_set_name(&c->session.name, BYTES("worker"));
    c->session.db = 3;
    snprintf(c->address, sizeof(c->address), "192.0.2.7:1234");
    w->server->now_ms += 60000;
    static const struct {
        const char *options;
        int count;
    } rows[] = {
        {"", 2}, {"NAME worker", 1}, {"NOT-NAME worker", 1}, {"NAME worker NOT-DB 3", 0},
        {"DB 3 IP 192.0.2.7", 1}, {"NOT-IP 192.0.2.7", 1}, {"ADDR 192.0.2.7:1234", 1},
        {"IDLE 60", 1}, {"IDLE 61", 0}, {"MAXAGE 60 TYPE normal", 2}, {"SKIPME yes", 1},
        {"FLAGS N", 2}, {"NOT-FLAGS N", 0}, {"FLAGS P", 0}, {"USER default", 2}, {"CAPA r", 0},
        {"FLAGS Z", -1}, {"DB 99", -1}, {"NOT-IDLE 1", -1}, {"IDLE 0", -1}, {"NAME", -1},
        {"ID 1 x", -1}, {"ID", -1}, {"USER nobody", -1}, {"SKIPME perhaps", -1},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        if (count_listed(w, rows[i].options) != rows[i].count)
            fail_msg("%s: %s", rows[i].options, w->output);
    send_text(w, "CLIENT KILL NAME worker NOT-DB 3\r\nCLIENT KILL NAME worker DB 3\r\n");
    assert_string_equal(received(w), ":0\r\n:1\r\n");
    assert_int_equal(count_listed(w, ""), 1);
    close(other);
}

static void commands_are_kept_for_what_is_large_in_them(void **state)
{
    struct world *w = *state;
    w->server->status.level = FEATURE_LEVEL_MAX;
    send_text(w, "CONFIG SET commandlog-request-larger-than 31 commandlog-reply-larger-than 100\r\n"
                 "CONFIG SET slowlog-entry-max-argc 3 slowlog-entry-max-string-len 4\r\n"
                 "ECHO 0123456789012345678901234567890\r\nCOMMANDLOG HELP\r\n"
                 "CLIENT NO-TOUCH on with many more\r\n");
    received(w);
    send_text(w, "COMMANDLOG LEN slow\r\nCOMMANDLOG LEN large-request\r\n"
                 "COMMANDLOG LEN large-reply\r\nCOMMANDLOG LEN large\r\n");
    assert_string_equal(received(w), ":0\r\n:3\r\n:1\r\n-ERR type should be one of the following: "
                                     "slow, large-request, large-reply\r\n");
    send_text(w, "COMMANDLOG GET 1 large-request\r\n");
    assert_non_null(strstr(received(w), "\r\n:38\r\n*2\r\n$4\r\nECHO\r\n$23\r\n0123... (27 more "
                                        "bytes)\r\n"));
    send_text(w, "COMMANDLOG RESET large-request\r\nCOMMANDLOG LEN large-request\r\n"
                 "COMMANDLOG GET -2 slow\r\nCONFIG GET commandlog-slow-execution-max-len\r\n");
    assert_string_equal(received(w), "+OK\r\n:1\r\n-ERR count should be greater than or equal to "
                                     "-1\r\n*2\r\n$33\r\ncommandlog-slow-execution-max-len\r\n"
                                     "$3\r\n128\r\n");
}

static void what_a_client_that_leaves_no_traces_asks_is_marked(void **state)
{
    struct world *w = *state;
    w->server->status.level = FEATURE_LEVEL_MAX;
    send_text(w, "CLIENT NO-TOUCH maybe\r\nCLIENT NO-TOUCH on\r\n");
    assert_string_equal(received(w), "-ERR syntax error\r\n+OK\r\n");
    assert_int_equal(count_listed(w, "FLAGS T"), 1);
    send_text(w, "GET a\r\n");
    assert_int_equal(fake.calls[0].flags, REQUEST_READ | REQUEST_NO_TOUCH);
}

static void what_an_import_source_asks_is_marked_from_its_level_on(void **state)
{
    struct world *w = *state;
    w->server->status.level = FEATURE_LEVEL_IMPORT_SOURCE - 1;
    send_text(w, "CLIENT IMPORT-SOURCE on\r\n");
    assert_non_null(strstr(received(w), "-ERR Server is not in import mode"));
    w->server->status.level = FEATURE_LEVEL_IMPORT_SOURCE;
    send_text(w, "CLIENT IMPORT-SOURCE maybe\r\nCLIENT IMPORT-SOURCE on\r\n");
    assert_string_equal(received(w), "-ERR syntax error\r\n+OK\r\n");
    assert_int_equal(count_listed(w, "FLAGS I"), 1);
    send_text(w, "SET a 1\r\nMULTI\r\nSET a 2\r\nEXEC\r\n");
    assert_int_equal(fake.calls[0].flags, REQUEST_IMPORTED);
    assert_int_equal(fake.calls[1].flags, REQUEST_IMPORTED);
}

static void clients_are_told_of_the_zone(void **state)
{
    struct world *w = *state;
    send_text(w, "CONFIG SET availability-zone eu-1\r\nHELLO\r\n");
    assert_non_null(strstr(received(w), "*16\r\n"));
    assert_non_null(strstr(w->output, "$17\r\navailability_zone\r\n$4\r\neu-1\r\n"));
}

/* "MGET a b": both share what it took. */
static void run_for(struct hot_keys *h, struct arena *arena, const char *first, const char *second,
                    uint64_t us)
{
    const struct bytes args[] = {BYTES("MGET"), bytes_from_string(first),
                                 bytes_from_string(second)};
    const struct exec x = {.args = args, .arg_count = 3, .arena = arena, .db = 2,
                           .command = command_find(args, 3, NULL)};
    hot_keys_note(h, &x);
    hot_keys_ran(h, &(struct hot_cost){.now_us = 1, .ticks = us, .net_bytes = 2});
}

static void a_busy_key_keeps_its_place_among_many_others(void **state)
{
    (void)state;
    static struct hot_keys h;
    struct arena arena;
    arena_init(&arena);
    hot_keys_begin(&h, HOT_ASKED,
                   &(struct hot_options){.has = {[HOT_CPU] = true}, .sample = 1, .until_us = 2});
    for (int i = 0; i < 20000; i++) {
        char cold[32];
        snprintf(cold, sizeof(cold), "cold:%d", i);
        run_for(&h, &arena, i % 2 == 0 ? "busy" : "less busy", cold, i % 2 == 0 ? 40 : 20);
        arena_reset(&arena);
    }
    const struct hot_key *keys[HOT_LIST_MAX];
    const struct hot_session *session = &h.sessions[HOT_ASKED];
    assert_int_equal(hot_keys_list(session, HOT_CPU, keys, 2), 2);
    assert_memory_equal(keys[0]->name, "busy", 4);
    assert_int_equal(keys[0]->seen, 200000);
    assert_int_equal(keys[0]->db, 2);
    assert_memory_equal(keys[1]->name, "less busy", 9);
    assert_int_equal(hot_keys_list(session, HOT_CPU, keys, HOT_LIST_MAX), HOT_LIST_MAX);
    assert_int_equal(hot_keys_list(session, HOT_NET, keys, HOT_LIST_MAX), 0);
    assert_int_equal(session->all[HOT_NET], 40000);
    assert_true(h.is_on);
    hot_keys_ran(&h, &(struct hot_cost){.now_us = 2}); /* its time is over */
    assert_false(h.is_on);
    hot_keys_clear(&h);
    arena_clear(&arena);
}

static void the_busiest_keys_are_told_until_they_are_forgotten(void **state)
{
    struct world *w = *state;
    static const char *const wrong[] = {
        "", "METRICS 1", "METRICS 0 CPU", "METRICS 2 CPU", "METRICS 2 CPU CPU", "METRICS 1 RAM",
        "METRICS 1 CPU COUNT 65", "METRICS 1 CPU COUNT", "METRICS 1 CPU SLOTS 1 1",
        "METRICS 1 CPU DURATION 0", "METRICS 1 CPU SAMPLE x", "METRICS 1 CPU NOW 1",
    };
    w->server->status.level = FEATURE_LEVEL_MAX;
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        char line[128];
        snprintf(line, sizeof(line), "HOTKEYS START %s\r\n", wrong[i]);
        send_text(w, line);
        assert_int_equal(*received(w), '-');
    }
    send_text(w, "HOTKEYS GET\r\nHOTKEYS STOP\r\nHOTKEYS START METRICS 1 CPU\r\nHOTKEYS RESET\r\n"
                 "HOTKEYS STOP\r\n");
    assert_string_equal(received(w), "$-1\r\n$-1\r\n+OK\r\n-ERR hotkey tracking session in "
                                     "progress, stop tracking first\r\n+OK\r\n");
    send_text(w, "HOTKEYS GET\r\n");
    assert_non_null(strstr(received(w), "*1\r\n*20\r\n$15\r\ntracking-active\r\n:0\r\n"));
    send_text(w, "HOTKEYS RESET\r\nHOTKEYS GET\r\n");
    assert_string_equal(received(w), "+OK\r\n$-1\r\n");
}

static void the_totals_of_hot_keys_end_with_their_duration(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    s->status.level = FEATURE_LEVEL_MAX;
    s->config.cluster_enabled = true;
    send_text(w, "HOTKEYS START METRICS 1 NET DURATION 2 SLOTS 3 7 3301 3300\r\nHOTKEYS GET\r\n");
    assert_non_null(strstr(received(w), "slots\r\n*2\r\n*1\r\n:7\r\n*2\r\n:3300\r\n:3301\r\n"));
    for (int second = 0; second < 5; second++) {
        s->now_us += 1000000;
        s->now_ms += 1000;
        hotkeys_cron(s);
    }
    send_text(w, "HOTKEYS GET\r\n");
    assert_non_null(strstr(received(w), "collection-duration-ms\r\n:2000\r\n"));
}

static void a_client_of_a_cluster_is_told_of_one_shard(void **state)
{
    struct world *w = *state;
    static const char *const refused[] = {
        "SLOT-STATS SLOTSRANGE 2 1", "SLOT-STATS SLOTSRANGE 1 16384", "SLOT-STATS SLOTSRANGE 1",
        "SLOT-STATS ORDERBY CPU-USEC", "SLOT-STATS ORDERBY KEY-COUNT LIMIT 0",
        "SLOT-STATS ORDERBY KEY-COUNT ASC DESC", "FLUSHSLOT 1", "REPLICATE NO ONE",
        "MIGRATESLOTS SLOTSRANGE 1 2 NODE x", "CANCELSLOTMIGRATIONS", "MIGRATION IMPORT 1 2",
    };
    char line[128];
    w->server->status.level = FEATURE_LEVEL_MAX;
    fake_put("a"); /* of slot 15495, as {a}b */
    fake_put("{a}b");
    send_text(w, "CLUSTER SLOT-STATS SLOTSRANGE 1 2\r\n");
    assert_string_equal(received(w), "-ERR This instance has cluster support disabled\r\n");
    w->server->config.cluster_enabled = true;
    for (size_t i = 0; i < ARRAY_COUNT(refused); i++) {
        snprintf(line, sizeof(line), "CLUSTER %s\r\n", refused[i]);
        send_text(w, line);
        if (*received(w) != '-')
            fail_msg("%s: %s", refused[i], w->output);
    }
    send_text(w, "CLUSTER SLOT-STATS SLOTSRANGE 15494 15495\r\n"
                 "CLUSTER SLOT-STATS ORDERBY KEY-COUNT LIMIT 1\r\nCLUSTER GETSLOTMIGRATIONS\r\n");
    assert_string_equal(received(w), "*2\r\n*2\r\n:15494\r\n*2\r\n$9\r\nkey-count\r\n:0\r\n"
                                     "*2\r\n:15495\r\n*2\r\n$9\r\nkey-count\r\n:2\r\n"
                                     "*1\r\n*2\r\n:15495\r\n*2\r\n$9\r\nkey-count\r\n:2\r\n*0\r\n");
}

static int begin_wait(struct world *w, const char *text)
{
    int client;
    connect_one(w->server, &client);
    assert_int_equal(write(client, text, strlen(text)), strlen(text));
    turn(w);
    return client;
}

static unsigned questions_within(struct world *w, unsigned ms)
{
    const unsigned before = fake.admin_count;
    for (unsigned i = 0; i < ms; i++) {
        w->server->now_us += 1000;
        pending_turn(w->server);
    }
    return fake.admin_count - before;
}

static void waits_behind_a_stuck_one_seldom_ask(void **state)
{
    enum { INDEXES = 50 };
    struct world *w = *state;
    int clients[2 * INDEXES];
    fake.is_current = true;
    const int stuck = begin_wait(w, "WAIT 4 0\r\n");
    questions_within(w, 100);
    for (int i = 0; i < 2 * INDEXES; i++) {
        w->server->status.applied_index += i % 2 == 0;
        clients[i] = begin_wait(w, "WAIT 4 1000\r\n");
    }
    assert_in_range(questions_within(w, 700), 70 + INDEXES, 70 + 8 * INDEXES);
    assert_int_equal(questions_within(w, 100), 10);

    w->server->status.applied_index++;
    const int modest = begin_wait(w, "WAIT 3 100\r\n"); /* it may end at any time */
    assert_in_range(questions_within(w, 100), 20, 40);

    close(stuck); /* the next takes its place */
    turn(w);
    assert_int_equal(questions_within(w, 80), 8);
    assert_in_range(questions_within(w, 20), INDEXES, INDEXES + 2); /* before their timeouts */
    assert_true(queue_is_empty(&w->server->pendings));
    close(modest);
    for (int i = 0; i < 2 * INDEXES; i++)
        close(clients[i]);
}

static void a_subscriber_stays_while_its_node_loads_but_not_in_quarantine(void **state)
{
    struct world *w = *state;
    w->server->status.service = SERVICE_LOADING;
    send_text(w, "SUBSCRIBE a\r\n");
    conns_cron(w->server);
    assert_string_equal(received(w), "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    w->server->status.service = SERVICE_QUARANTINED;
    conns_cron(w->server);
    assert_string_equal(received(w), "<end>");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(what_clients_ask_and_test_by_is_there),
        TEST(mistakes_are_answered_as_redis_does),
        TEST(a_client_says_which_library_it_uses),
        TEST(clients_are_found_by_what_they_are),
        TEST(commands_are_kept_for_what_is_large_in_them),
        TEST(what_a_client_that_leaves_no_traces_asks_is_marked),
        TEST(what_an_import_source_asks_is_marked_from_its_level_on),
        TEST(waits_behind_a_stuck_one_seldom_ask),
        TEST(a_subscriber_stays_while_its_node_loads_but_not_in_quarantine),
        TEST(clients_are_told_of_the_zone),
        TEST(a_client_of_a_cluster_is_told_of_one_shard),
        TEST(the_busiest_keys_are_told_until_they_are_forgotten),
        TEST(the_totals_of_hot_keys_end_with_their_duration),
        cmocka_unit_test(a_busy_key_keeps_its_place_among_many_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
