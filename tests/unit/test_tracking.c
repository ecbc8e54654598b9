/* test_tracking.c -- who is told of which changes: CLIENT TRACKING, and keyspace events. */

#include "test.h"
#include <stdio.h>
#include <unistd.h>
#include "conn_world.h"
#include "command/table.h"
#include "server/tracking.h"

static void expect(struct world *w, const char *request, const char *reply)
{
    send_text(w, request);
    assert_string_equal(received(w), reply);
}

/* The connection of w goes on as *other, and w has a new one. */
struct other {
    struct conn *conn;
    int client;
};

static struct other take_second(struct world *w)
{
    const struct other first = {w->conn, w->client};
    w->conn = connect_one(w->server, &w->client);
    return first;
}

static void swap(struct world *w, struct other *o)
{
    const struct other now = {w->conn, w->client};
    w->conn = o->conn;
    w->client = o->client;
    *o = now;
}

#define INVALIDATE_K ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"

/* As apply, or a read, would call the host: a command with one key, of client (NULL: nobody's). */
static struct exec exec_of(struct world *w, const char *name, struct conn *client)
{
    static struct bytes args[2];
    args[0] = bytes_from_string(name);
    args[1] = BYTES("k");
    return (struct exec){.settings = w->server->settings, .keyspace = fake.keyspace,
                         .command = command_find(args, 2, NULL), .args = args, .arg_count = 2,
                         .arena = &w->server->arena, .client = client,
                         .host = &server_shard_host.exec};
}

static void run_read(struct world *w, struct conn *client)
{
    const struct exec x = exec_of(w, "get", client);
    server_shard_host.exec.begins(w->server, &x);
}

static void change(struct world *w, struct conn *client, const char *key)
{
    const struct exec x = exec_of(w, "incr", client);
    const struct key_change c = {EVENT_STRING, "incrby", 3, bytes_from_string(key), NULL};
    server_shard_host.exec.changed(w->server, &x, &c);
}

static void start(struct world *w, const char *options)
{
    char text[256];
    snprintf(text, sizeof(text), "HELLO 3\r\nCLIENT TRACKING ON %s\r\n", options);
    send_text(w, text);
    assert_non_null(strstr(received(w), "+OK\r\n"));
}

/* --- tracking --------------------------------------------------------------------------------- */

static void a_change_of_a_key_that_was_read_is_told_once(void **state)
{
    struct world *w = *state;
    start(w, "");
    change(w, NULL, "k"); /* not read yet */
    run_read(w, w->conn);
    assert_int_equal(w->server->tracking.keys.count, 1);
    change(w, NULL, "other");
    assert_string_equal(received(w), "");
    change(w, NULL, "k");
    change(w, NULL, "k");
    assert_string_equal(received(w), INVALIDATE_K);
    assert_int_equal(w->server->tracking.items, 0);
    run_read(w, w->conn);
    send_text(w, "CLIENT TRACKING OFF\r\n");
    received(w);
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
}

static const char *told_after(struct world *w, struct shard_status status, uint64_t ms)
{
    struct server *s = w->server;
    s->status = (struct shard_status){.leader = 1};
    tracking_cron(s);
    s->status = status;
    for (; ms > 0; ms -= 100) {
        s->now_us += 100000;
        tracking_cron(s);
    }
    return received(w);
}

static void a_node_that_learns_of_no_changes_invalidates_all_once(void **state)
{
    struct world *w = *state;
    const struct shard_status stale[] = {{.leader = 0},
                                         {.leader = 1, .is_behind = true},
                                         {.leader = 1, .service = SERVICE_LOADING},
                                         {.leader = 1, .room = ROOM_NO_FLUSH}};
    start(w, "");
    assert_string_equal(told_after(w, (struct shard_status){.leader = 2}, 5000), "");
    for (size_t i = 0; i < ARRAY_COUNT(stale); i++) {
        assert_string_equal(told_after(w, stale[i], 900), "");
        assert_string_equal(told_after(w, stale[i], 5000), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
    }
}

static void a_read_between_two_looks_at_the_node_is_invalidated_too(void **state)
{
    struct world *w = *state;
    start(w, "");
    told_after(w, (struct shard_status){.leader = 0}, 5000);
    run_read(w, w->conn); /* it had a leader for a moment */
    w->server->now_us += 5000000;
    tracking_cron(w->server);
    assert_string_equal(received(w), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
}

static void only_reads_of_a_client_that_tracks_are_remembered(void **state)
{
    struct world *w = *state;
    run_read(w, w->conn);
    start(w, "");
    const struct exec x = exec_of(w, "incr", w->conn);
    server_shard_host.exec.begins(w->server, &x);
    assert_int_equal(w->server->tracking.keys.count, 0);
}

/* Clients of Redis 7.0 go by the former, those of 7.2 by the latter. */
static void what_a_script_declares_and_what_it_reads_is_remembered(void **state)
{
    struct world *w = *state;
    start(w, "");
    struct bytes args[] = {BYTES("eval"), BYTES("..."), BYTES("1"), BYTES("declared")};
    const struct exec script = {.args = args, .arg_count = 4, .client = w->conn,
                                .command = command_find(args, 4, NULL), .arena = &w->server->arena};
    struct exec x = exec_of(w, "get", w->conn);
    x.in_script = true;
    x.script = &script;
    server_shard_host.exec.begins(w->server, &x);
    change(w, NULL, "declared");
    assert_string_equal(received(w), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$8\r\ndeclared\r\n");
    change(w, NULL, "k");
    assert_string_equal(received(w), INVALIDATE_K);
}

static void own_changes_are_told_unless_noloop(void **state)
{
    struct world *w = *state;
    start(w, "");
    run_read(w, w->conn);
    change(w, w->conn, "k");
    assert_string_equal(received(w), INVALIDATE_K);
    start(w, "NOLOOP");
    run_read(w, w->conn);
    change(w, w->conn, "k");
    assert_string_equal(received(w), "");
}

/* Whether the next read is tracked is the request's, whenever it runs. */
static void caching_is_of_the_next_command_alone(void **state)
{
    struct world *w = *state;
    start(w, "OPTIN");
    send_text(w, "CLIENT CACHING YES\r\nGET k\r\nGET k2\r\n");
    received(w);
    assert_int_equal(fake.count, 2);
    w->conn->replying = fake.calls[1].slot == NULL ? NULL : w->conn->last;
    run_read(w, w->conn);
    assert_int_equal(w->server->tracking.keys.count, 0);
    w->conn->replying = w->conn->first;
    run_read(w, w->conn);
    assert_int_equal(w->server->tracking.keys.count, 1);
    w->conn->replying = NULL;
    run_read(w, w->conn);
    assert_int_equal(w->server->tracking.items, 1);
}

static void a_flush_forgets_what_nobody_tracks_any_more(void **state)
{
    struct world *w = *state;
    send_text(w, "HELLO 3\r\n");
    received(w);
    expect(w, "CLIENT TRACKING ON\r\n", "+OK\r\n");
    run_read(w, w->conn);
    expect(w, "CLIENT TRACKING OFF\r\n", "+OK\r\n");
    assert_int_equal(w->server->tracking.keys.count, 1);
    server_shard_host.exec.flushed(w->server, &(struct exec){.keyspace = fake.keyspace}, -1);
    assert_int_equal(w->server->tracking.keys.count, 0);
    assert_string_equal(received(w), "");
}

static void a_large_table_is_forgotten_at_once_and_freed_in_slices(void **state)
{
    struct world *w = *state;
    struct server *s = w->server;
    start(w, "");
    for (uint32_t i = 0; i < 4 * LITTER_NODES_PER_TURN; i++) {
        const struct bytes key = bytes_of(&i, sizeof(i));
        tracking_read(w->conn, &key);
    }
    run_read(w, w->conn);
    tracking_flushed(s);
    assert_int_equal(s->tracking.keys.count, 0);
    assert_int_equal(s->tracking.items, 0);
    received(w);
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
    run_read(w, w->conn);
    for (int i = 0; i < 3; i++)
        assert_true(litter_turn(&s->litter));
    assert_false(litter_turn(&s->litter));
    change(w, NULL, "k");
    assert_string_equal(received(w), INVALIDATE_K);
}

static void redirected_invalidations_reach_a_subscriber_of_resp2(void **state)
{
    struct world *w = *state;
    expect(w, "SUBSCRIBE __redis__:invalidate\r\n",
           "*3\r\n$9\r\nsubscribe\r\n$20\r\n__redis__:invalidate\r\n:1\r\n");
    struct other subscriber = take_second(w);
    char text[128];
    snprintf(text, sizeof(text), "CLIENT TRACKING ON REDIRECT %llu\r\n",
             (unsigned long long)subscriber.conn->id);
    expect(w, text, "+OK\r\n");
    run_read(w, w->conn);
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
    swap(w, &subscriber);
    assert_string_equal(received(w), "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
                                     "*1\r\n$1\r\nk\r\n");
    server_shard_host.exec.flushed(w->server, &(struct exec){.keyspace = fake.keyspace}, -1);
    assert_string_equal(received(w), "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
                                     "$-1\r\n");
    close(w->client); /* the one that tracks is told that nobody listens */
    turn(w);
    swap(w, &subscriber);
    send_text(w, "HELLO 3\r\n");
    received(w);
    run_read(w, w->conn);
    change(w, NULL, "k");
    assert_memory_equal(received(w), ">2\r\n$21\r\ntracking-redir-broken\r\n:", 32);
    snprintf(text, sizeof(text), "%%3\r\n$5\r\nflags\r\n~2\r\n$2\r\non\r\n"
             "$15\r\nbroken_redirect\r\n$8\r\nredirect\r\n:%llu\r\n$8\r\nprefixes\r\n*0\r\n",
             (unsigned long long)w->conn->tracker.redirect);
    expect(w, "CLIENT TRACKINGINFO\r\n", text);
}

static void a_flush_is_told_in_the_protocol_of_who_hears_it(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE __redis__:invalidate\r\n");
    received(w);
    struct other subscriber = take_second(w);
    char options[64];
    snprintf(options, sizeof(options), "REDIRECT %llu", (unsigned long long)subscriber.conn->id);
    start(w, options);
    tracking_flushed(w->server);
    swap(w, &subscriber);
    assert_string_equal(received(w),
                        "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n");
    close(subscriber.client);
}

static void broadcast_tells_all_keys_of_a_turn_together(void **state)
{
    struct world *w = *state;
    start(w, "BCAST PREFIX a PREFIX b NOLOOP");
    change(w, NULL, "a1");
    change(w, NULL, "a1");
    change(w, NULL, "c");
    change(w, w->conn, "b1"); /* its own */
    tracking_turn(w->server);
    assert_string_equal(received(w), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$2\r\na1\r\n");
    tracking_turn(w->server);
    assert_string_equal(received(w), "");
    expect(w, "CLIENT TRACKING ON BCAST PREFIX ax\r\n",
           "-ERR Prefix 'ax' overlaps with an existing prefix 'a'. Prefixes for a single client "
           "must not overlap.\r\n");
    assert_int_equal(w->server->tracking.prefix_count, 2);
    send_text(w, "RESET\r\n");
    received(w);
    assert_int_equal(w->server->tracking.prefix_count, 0);
    assert_int_equal(w->server->tracking.clients, 0);
}

static void keys_beyond_the_limit_are_forgotten_and_told(void **state)
{
    struct world *w = *state;
    start(w, "");
    run_read(w, w->conn);
    w->server->config.tracking_table_max_keys = 1;
    tracking_turn(w->server);
    assert_string_equal(received(w), "");
    struct exec x = exec_of(w, "get", w->conn);
    struct bytes args[] = {BYTES("get"), BYTES("k2")};
    x.args = args;
    server_shard_host.exec.begins(w->server, &x);
    tracking_turn(w->server);
    assert_memory_equal(received(w), ">2\r\n$10\r\ninvalidate\r\n*1\r\n", 24);
    assert_int_equal(w->server->tracking.keys.count, 1);
}

/* A read whose reply waits behind another's: told before its reply, the client would keep it. */
static void an_invalidation_comes_behind_the_reply_that_it_voids(void **state)
{
    struct world *w = *state;
    start(w, "");
    send_text(w, "GET a\r\nGET k\r\n");
    run_read(w, w->conn);
    fake_answer(w->server, 1, "$3\r\nold\r\n");
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
    fake_answer(w->server, 0, "$1\r\na\r\n");
    assert_string_equal(received(w), "$1\r\na\r\n$3\r\nold\r\n" INVALIDATE_K);
}

/* --- keyspace events -------------------------------------------------------------------------- */

static void events_go_to_the_channels_that_the_setting_names(void **state)
{
    struct world *w = *state;
    send_text(w, "PSUBSCRIBE __key*\r\n");
    received(w);
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
    uint32_t *classes = &w->server->defaults.notify_keyspace_events;
    *classes = EVENT_KEYSPACE | EVENT_LIST; /* another class */
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
    *classes = EVENT_KEYSPACE | EVENT_KEYEVENT | EVENT_STRING;
    change(w, NULL, "k");
    assert_string_equal(received(w),
                        "*4\r\n$8\r\npmessage\r\n$6\r\n__key*\r\n$16\r\n__keyspace@3__:k\r\n"
                        "$6\r\nincrby\r\n"
                        "*4\r\n$8\r\npmessage\r\n$6\r\n__key*\r\n$21\r\n__keyevent@3__:incrby\r\n"
                        "$1\r\nk\r\n");
    w->server->is_ready = false; /* applied again after a restart */
    change(w, NULL, "k");
    assert_string_equal(received(w), "");
}

static void a_miss_is_told_by_reads_and_by_writes_that_look(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE __keyevent@0__:keymiss\r\n");
    received(w);
    w->server->defaults.notify_keyspace_events = EVENT_KEYEVENT | EVENT_KEY_MISS;
    const char *const names[] = {"get", "getdel", "incr", "get"};
    const bool wants[] = {true, true, false, false};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (i == 3)
            fake_put("k");
        const struct exec x = exec_of(w, names[i], w->conn);
        if (server_shard_host.exec.begins(w->server, &x))
            server_shard_host.exec.ends(w->server, &x);
        const bool told = strstr(received(w), "$1\r\nk\r\n") != NULL;
        assert_int_equal(told, wants[i]);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void the_first_overlap_in_the_order_given_is_named(void **state)
{
    struct world *w = *state;
    static const char *const cases[][2] = {
        {"z PREFIX ac PREFIX ab PREFIX a", "'ac' overlaps with another provided prefix 'a'"},
        {"z PREFIX a PREFIX ac PREFIX ab", "'a' overlaps with another provided prefix 'ac'"},
        {"z PREFIX a PREFIX a PREFIX zz", "'z' overlaps with another provided prefix 'zz'"},
        {"a PREFIX b PREFIX b", "'b' overlaps with another provided prefix 'b'"},
        {"a PREFIX m PREFIX m0", "'m' overlaps with an existing prefix 'm2'"},
        {"a PREFIX b PREFIX m1x", "'m1x' overlaps with an existing prefix 'm1'"},
    };
    start(w, "BCAST PREFIX m2 PREFIX m1");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char text[128];
        snprintf(text, sizeof(text), "CLIENT TRACKING ON BCAST PREFIX %s\r\n", cases[i][0]);
        send_text(w, text);
        assert_non_null(strstr(received(w), cases[i][1]));
    }
    start(w, "BCAST");
    start(w, "BCAST");
    send_text(w, "CLIENT TRACKINGINFO\r\n");
    assert_non_null(strstr(received(w), "*3\r\n$2\r\nm2\r\n$2\r\nm1\r\n$0\r\n\r\n"));
}

static void each_prefix_of_a_key_is_told_unless_it_went_meanwhile(void **state)
{
    struct world *w = *state;
    start(w, "BCAST");
    struct other all = take_second(w);
    start(w, "BCAST PREFIX k");
    change(w, NULL, "k");
    tracking_turn(w->server);
    assert_string_equal(received(w), INVALIDATE_K);
    change(w, NULL, "k");
    tracking_off(w->conn);
    tracking_turn(w->server);
    assert_string_equal(received(w), "");
    swap(w, &all);
    assert_string_equal(received(w), INVALIDATE_K INVALIDATE_K);
    close(all.client);
}

static void the_limit_holds_however_many_keys_a_turn_reads(void **state)
{
    struct world *w = *state;
    expect(w, "CLIENT TRACKING ON\r\n", "+OK\r\n");
    w->server->config.tracking_table_max_keys = 10;
    for (uint32_t key = 1; key <= 3000; key++) {
        struct exec x = exec_of(w, "get", w->conn);
        x.args = (struct bytes[]){BYTES("get"), bytes_of(&key, sizeof(key))};
        server_shard_host.exec.begins(w->server, &x);
        if (key % 1000 == 0)
            tracking_turn(w->server);
    }
    assert_int_equal(w->server->tracking.keys.count, 10);
}

static void a_key_that_never_changes_forgets_readers_who_left(void **state)
{
    struct world *w = *state;
    start(w, "");
    run_read(w, w->conn);
    for (int i = 0; i < 500; i++) {
        struct other other = take_second(w);
        start(w, "");
        run_read(w, w->conn);
        conn_close(w->conn, "it has what it came for");
        swap(w, &other);
        close(other.client);
    }
    assert_in_range(w->server->tracking.items, 1, 64);
    change(w, NULL, "k");
    assert_string_equal(received(w), INVALIDATE_K);
    assert_int_equal(w->server->tracking.items, 0);
}

static void an_own_change_does_not_hide_that_of_another_client(void **state)
{
    struct world *w = *state;
    start(w, "BCAST NOLOOP");
    change(w, NULL, "k");
    change(w, w->conn, "k");
    tracking_turn(w->server);
    assert_string_equal(received(w), INVALIDATE_K);
}

static void client_ids_stay_apart_after_four_billion_connections(void **state)
{
    struct world *w = *state;
    const uint64_t first_id = w->conn->id;
    assert_int_equal((uint32_t)first_id, 1);
    w->server->next_conn = UINT32_MAX;
    const struct other first = take_second(w);
    assert_int_equal(w->conn->id, first_id + 1);
    close(first.client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_change_of_a_key_that_was_read_is_told_once),
        TEST(a_read_between_two_looks_at_the_node_is_invalidated_too),
        TEST(only_reads_of_a_client_that_tracks_are_remembered),
        TEST(what_a_script_declares_and_what_it_reads_is_remembered),
        TEST(own_changes_are_told_unless_noloop),
        TEST(caching_is_of_the_next_command_alone),
        TEST(a_flush_forgets_what_nobody_tracks_any_more),
        TEST(a_large_table_is_forgotten_at_once_and_freed_in_slices),
        TEST(redirected_invalidations_reach_a_subscriber_of_resp2),
        TEST(a_flush_is_told_in_the_protocol_of_who_hears_it),
        TEST(broadcast_tells_all_keys_of_a_turn_together),
        TEST(keys_beyond_the_limit_are_forgotten_and_told),
        TEST(an_invalidation_comes_behind_the_reply_that_it_voids),
        TEST(events_go_to_the_channels_that_the_setting_names),
        TEST(a_miss_is_told_by_reads_and_by_writes_that_look),
        TEST(the_first_overlap_in_the_order_given_is_named),
        TEST(each_prefix_of_a_key_is_told_unless_it_went_meanwhile),
        TEST(the_limit_holds_however_many_keys_a_turn_reads),
        TEST(a_key_that_never_changes_forgets_readers_who_left),
        TEST(an_own_change_does_not_hide_that_of_another_client),
        TEST(a_node_that_learns_of_no_changes_invalidates_all_once),
        TEST(client_ids_stay_apart_after_four_billion_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
