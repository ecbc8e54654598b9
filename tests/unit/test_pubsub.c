/* test_pubsub.c -- subscribers, messages and counts, of this node and as other nodes tell. */

#include "test.h"
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include "conn_world.h"
#include "base/clock.h"
#include "base/encode.h"
#include "base/prng.h"
#include "command/glob.h"
#include "resp/resp_write.h"
#include "runtime/loop.h"
#include "server/outlet.h"

/* A second connection in the place of the first, for send_text() and received(). */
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

/* Bytes as another node would relay them. */
static void relayed(struct world *w, uint64_t node, struct buf *b)
{
    server_shard_host.relayed(w->server, node, RELAY_BYTES, buf_bytes(b));
    buf_clear(b);
}

static void append_message(struct buf *b, uint8_t kind, const char *channel, const char *text)
{
    buf_append_u8(b, 1);
    buf_append_u8(b, kind);
    buf_append_le32(b, (uint32_t)strlen(channel));
    buf_append_le32(b, (uint32_t)strlen(text));
    buf_append_string(b, channel);
    buf_append_string(b, text);
}

static void append_count(struct buf *b, uint8_t kind, const char *name, uint32_t count)
{
    buf_append_u8(b, 2);
    buf_append_u8(b, kind);
    buf_append_le32(b, count);
    buf_append_le32(b, (uint32_t)strlen(name));
    buf_append_string(b, name);
}

static void expect(struct world *w, const char *request, const char *reply)
{
    send_text(w, request);
    assert_string_equal(received(w), reply);
}

/* --- subscribers ------------------------------------------------------------------------------ */

static void messages_reach_subscribers_in_their_protocol(void **state)
{
    struct world *w = *state;
    expect(w, "SUBSCRIBE a\r\nPSUBSCRIBE a*\r\n",
           "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
           "*3\r\n$10\r\npsubscribe\r\n$2\r\na*\r\n:2\r\n");
    struct other first = take_second(w);
    send_text(w, "HELLO 3\r\n");
    received(w);
    expect(w, "SUBSCRIBE a\r\nSSUBSCRIBE a\r\n",
           ">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
           ">3\r\n$10\r\nssubscribe\r\n$1\r\na\r\n:1\r\n");
    /* to itself: behind its reply */
    expect(w, "PUBLISH a hi\r\n", ":3\r\n>3\r\n$7\r\nmessage\r\n$1\r\na\r\n$2\r\nhi\r\n");
    expect(w, "SPUBLISH a s\r\n", ":1\r\n>3\r\n$8\r\nsmessage\r\n$1\r\na\r\n$1\r\ns\r\n");
    swap(w, &first);
    assert_string_equal(received(w), "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$2\r\nhi\r\n"
                                     "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n$2\r\nhi\r\n");
    close(first.client);
}

static void a_subscriber_of_resp2_may_say_little(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a\r\n");
    received(w);
    expect(w, "GET k\r\n", "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / "
                           "PING / QUIT / RESET are allowed in this context\r\n");
    assert_int_equal(fake.count, 0);
    expect(w, "PING\r\n", "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    expect(w, "PING x\r\n", "*2\r\n$4\r\npong\r\n$1\r\nx\r\n");
    expect(w, "UNSUBSCRIBE\r\n", "*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:0\r\n");
    expect(w, "PING\r\n", "+PONG\r\n");
    expect(w, "UNSUBSCRIBE\r\n", "*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n");
    expect(w, "SUBSCRIBE a\r\nRESET\r\nPUBSUB NUMSUB a\r\n",
           "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n+RESET\r\n*2\r\n$1\r\na\r\n:0\r\n");
}

static void subscriptions_speak_though_replies_are_off(void **state)
{
    struct world *w = *state;
    expect(w, "CLIENT REPLY OFF\r\nSUBSCRIBE a\r\nPING\r\n",
           "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
}

static void a_client_that_goes_away_subscribes_to_nothing(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a b\r\nPSUBSCRIBE c\r\n");
    struct other first = take_second(w);
    close(first.client);
    turn(w);
    expect(w, "PUBSUB CHANNELS\r\nPUBSUB NUMPAT\r\nPUBLISH a x\r\n", "*0\r\n:0\r\n:0\r\n");
    pubsub_tell(w->server);
    assert_null(pubsub_topic(w->server, TOPIC_CHANNEL, BYTES("a")));
    assert_int_equal(w->server->pubsub.pairs.count, 0);
}

/* A reply that is being made is not torn by what its commands push to others and itself. */
static void a_push_waits_for_the_end_of_its_clients_reply(void **state)
{
    struct world *w = *state;
    send_text(w, "HELLO 3\r\nSUBSCRIBE a\r\n");
    received(w);
    send_text(w, "MULTI\r\nSET k v\r\nEXEC\r\n");
    received(w);
    struct reply r = {0};
    void *client = NULL;
    server_shard_host.reply_begin(w->server, fake.calls[0].slot, &r, &client);
    buf_append_string(r.out, "*1\r\n");
    const struct message m = {TOPIC_CHANNEL, BYTES("a"), BYTES("x")};
    assert_int_equal(pubsub_deliver(w->server, &m), 1);
    buf_append_string(r.out, "+OK\r\n");
    fake.calls[0].is_answered = true;
    fake.calls[0].slot->record = NULL;
    server_shard_host.reply_end(w->server, fake.calls[0].slot, &r, NULL);
    assert_string_equal(received(w), "*1\r\n+OK\r\n>3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n");
}

static void a_slow_subscriber_is_closed_by_its_own_limit(void **state)
{
    struct world *w = *state;
    w->server->config.output_limits[CLIENT_PUBSUB] = (struct output_limit){.hard_bytes = 1 << 20};
    send_text(w, "SUBSCRIBE a\r\n");
    received(w);
    static char text[65536];
    const struct message m = {TOPIC_CHANNEL, BYTES("a"), bytes_of(text, sizeof(text))};
    for (int i = 0; i < 100 && w->conn->state != CONN_CLOSED; i++) {
        pubsub_deliver(w->server, &m);
        conns_flush(w->server);
    }
    assert_true(w->conn->state == CONN_CLOSED);
    assert_int_equal(w->server->stats.output_limit_closes, 1);
    conns_reap(w->server);
    assert_int_equal(pubsub_deliver(w->server, &m), 0);
}

/* As of one script, or of many patterns that match. All within one turn. */
static void flood(struct world *w, size_t count, size_t size)
{
    char *text = calloc(1, size);
    const struct message m = {TOPIC_CHANNEL, BYTES("a"), bytes_of(text, size)};
    send_text(w, "SUBSCRIBE a\r\n");
    received(w);
    for (size_t i = 0; i < count; i++)
        pubsub_deliver(w->server, &m);
    free(text);
    assert_in_range(w->conn->out.size, 0, 20 << 20);
    pubsub_deliver(w->server, &(struct message){TOPIC_CHANNEL, BYTES("a"), BYTES("behind a gap")});
    conns_flush(w->server);
    assert_string_equal(received(w), "<end>");
}

static void a_subscriber_s_limit_holds_within_a_turn(void **state)
{
    struct world *w = *state;
    w->server->config.output_limits[CLIENT_PUBSUB] = (struct output_limit){.hard_bytes = 1 << 20};
    flood(w, 64, 1 << 20);
    assert_int_equal(w->server->stats.output_limit_closes, 1);
}

static void maxmemory_clients_holds_for_one_large_message(void **state)
{
    struct world *w = *state;
    w->server->config.maxmemory_clients = 1 << 20;
    conns_cron(w->server);
    flood(w, 1, 24 << 20);
    assert_int_equal(w->server->stats.evicted_clients, 1);
}

/* --- shared messages -------------------------------------------------------------------------- */

#define LARGE_BYTES ((size_t)2 << 20) /* two subscribers share it */

/* Of bytes that differ by their place and by seed. Appends it as a bulk string to want. */
static void publish_large(struct world *w, uint64_t seed, struct buf *want)
{
    struct buf text = {0};
    for (uint64_t i = 0; i < LARGE_BYTES / 8; i++)
        buf_append_le64(&text, seed << 32 | i);
    pubsub_deliver(w->server, &(struct message){TOPIC_CHANNEL, BYTES("a"), buf_bytes(&text)});
    if (want != NULL)
        resp_bulk(want, buf_bytes(&text));
    buf_clear(&text);
}

static void expect_bytes(struct world *w, struct bytes want)
{
    while (want.size > 0) {
        turn(w);
        const ssize_t got = recv(w->client, w->output, MIN(want.size, 70001), 0);
        assert_true(got > 0);
        assert_memory_equal(w->output, want.data, (size_t)got);
        want = bytes_from(want, (size_t)got);
    }
    assert_string_equal(received(w), "");
}

/* The first of two subscribers, of which the second is in w. */
static struct other subscribe_two(struct world *w)
{
    send_text(w, "SUBSCRIBE a\r\n");
    received(w);
    const struct other first = take_second(w);
    send_text(w, "HELLO 3\r\nPSUBSCRIBE a*\r\n");
    received(w);
    return first;
}

static void a_large_message_is_held_once_and_keeps_its_place(void **state)
{
    struct world *w = *state;
    struct other first = subscribe_two(w);
    struct buf plain = {0}, by_pattern = {0};
    for (uint64_t i = 0; i < 3; i++) {
        struct buf text = {0};
        publish_large(w, i, &text);
        buf_append_string(&plain, "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n");
        buf_append_bytes(&plain, buf_bytes(&text));
        buf_append_string(&by_pattern, ">4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n");
        buf_append_bytes(&by_pattern, buf_bytes(&text));
        buf_clear(&text);
        send_text(w, "PING\r\n");
        buf_append_string(&by_pattern, "+PONG\r\n");
    }
    assert_in_range(w->server->unsent_bytes, 3 * LARGE_BYTES, 3 * LARGE_BYTES + 65536);
    assert_true(conn_memory(w->conn) > 2 * LARGE_BYTES);
    expect_bytes(w, buf_bytes(&by_pattern));
    assert_true(w->server->unsent_bytes >= 3 * LARGE_BYTES);
    swap(w, &first);
    expect_bytes(w, buf_bytes(&plain));
    assert_in_range(w->server->unsent_bytes, 0, 65536);
    buf_clear(&plain);
    buf_clear(&by_pattern);
    close(first.client);
}

static void a_shared_message_waits_for_the_reply_that_is_being_made(void **state)
{
    struct world *w = *state;
    const struct other first = subscribe_two(w);
    struct buf want = {0};
    struct slot *slot = slot_push(w->conn, NULL);
    slot_begin(slot);
    buf_append_string(slot_out(slot), "+half");
    buf_append_string(&want, "+half, whole\r\n>4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n");
    publish_large(w, 0, &want);
    buf_append_string(slot_out(slot), ", whole\r\n");
    slot_complete(slot);
    expect_bytes(w, buf_bytes(&want));
    buf_clear(&want);
    close(first.client);
}

static void what_an_io_thread_gives_back_goes_before_a_shared_message(void **state)
{
    struct world *w = *state;
    const struct other first = subscribe_two(w);
    struct buf want = {0};
    buf_append_string(&want, "+older\r\n>4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n");
    publish_large(w, 0, &want);
    conn_socket_hear(w->conn, IO_RETURNED, &(struct io_rest){.out = BYTES("+older\r\n")});
    buf_append_string(&want, ">4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n");
    publish_large(w, 1, &want);
    expect_bytes(w, buf_bytes(&want));
    buf_clear(&want);
    close(first.client);
}

static void shared_messages_count_for_each_subscriber_s_limit(void **state)
{
    struct world *w = *state;
    const struct other first = subscribe_two(w);
    w->server->config.output_limits[CLIENT_PUBSUB] =
        (struct output_limit){.hard_bytes = 2 * LARGE_BYTES};
    for (uint64_t i = 0; i < 3; i++) {
        assert_int_equal(w->server->stats.output_limit_closes, 0);
        publish_large(w, i, NULL);
        turn(w);
    }
    assert_int_equal(w->server->stats.output_limit_closes, 2);
    assert_int_equal(w->server->unsent_bytes, 0);
    close(first.client);
}

static void who_takes_nothing_of_a_shared_message_is_closed_if_memory_is_short(void **state)
{
    struct world *w = *state;
    const struct other first = subscribe_two(w);
    publish_large(w, 0, NULL);
    turn(w);
    w->server->unsent_bytes += OUTLET_BYTES_MAX; /* of others */
    w->server->now_us = clock_boot_us() + 60000000;
    outlet_cron(w->server);
    assert_int_equal(w->server->stats.output_limit_closes, 2);
    assert_int_equal(w->server->unsent_bytes, OUTLET_BYTES_MAX);
    close(first.client);
}

/* --- other nodes ------------------------------------------------------------------------------ */

static void messages_and_counts_go_to_other_nodes(void **state)
{
    struct world *w = *state;
    fake.has_peers = true;
    send_text(w, "PUBLISH a hi\r\nSUBSCRIBE b c\r\nUNSUBSCRIBE c\r\n");
    pubsub_tell(w->server);
    struct buf want = {0};
    append_message(&want, TOPIC_CHANNEL, "a", "hi");
    append_count(&want, TOPIC_CHANNEL, "b", 1);
    append_count(&want, TOPIC_CHANNEL, "c", 0);
    assert_true(bytes_equal(buf_bytes(&want), buf_bytes(&fake.relayed)));
    buf_clear(&want);
    assert_null(pubsub_topic(w->server, TOPIC_CHANNEL, BYTES("c")));
}

static void news_wait_for_room_and_are_not_lost(void **state)
{
    struct world *w = *state;
    fake.has_peers = true;
    fake.takes_relays = false;
    send_text(w, "SUBSCRIBE b\r\n");
    pubsub_tell(w->server);
    assert_int_equal(fake.relayed.size, 0);
    fake.takes_relays = true;
    pubsub_tell(w->server);
    const size_t size = fake.relayed.size;
    assert_true(size > 0);
    pubsub_tell(w->server);
    assert_int_equal(fake.relayed.size, size);
    /* a node to which our connection is new is told all, and asked */
    server_shard_host.relayed(w->server, 7, RELAY_UP, BYTES_NONE);
    pubsub_tell(w->server);
    assert_int_equal(fake.relayed.size, 2 * size);
    w->server->pubsub.probe_us = UINT64_MAX;
    pubsub_cron(w->server);
    assert_int_equal(fake.relayed_to, 7);
    assert_int_equal(fake.relayed.size, 2 * size + 1);
    pubsub_cron(w->server);
    assert_int_equal(fake.relayed.size, 2 * size + 1);
}

static void expect_told(const char *name, uint32_t count)
{
    struct buf want = {0};
    append_count(&want, TOPIC_CHANNEL, name, count);
    assert_true(bytes_equal(buf_bytes(&want), buf_bytes(&fake.relayed)));
    buf_clear(&want);
    buf_reset(&fake.relayed);
}

static void a_quiet_node_sends_a_true_count_now_and_then(void **state)
{
    struct world *w = *state;
    fake.has_peers = true;
    pubsub_cron(w->server);
    expect_told("", 0);
    assert_int_equal(pubsub_subscribe(w->conn, TOPIC_CHANNEL, BYTES("")), 1);
    pubsub_cron(w->server);
    assert_int_equal(fake.relayed.size, 0);
    w->server->now_us += 2000000;
    pubsub_cron(w->server);
    expect_told("", 1);
}

static void a_lost_frame_may_have_asked_for_counts(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a\r\n");
    pubsub_tell(w->server);
    expect_told("a", 1);
    server_shard_host.relayed(w->server, 7, RELAY_LOST, BYTES_NONE);
    pubsub_tell(w->server);
    expect_told("a", 1);
}

static void subscribe_to_many(struct conn *c, uint32_t count, size_t name_size)
{
    char name[1000] = {0};
    for (uint32_t i = 0; i < count; i++) {
        memcpy(name, &i, sizeof(i));
        assert_int_equal(pubsub_subscribe(c, TOPIC_CHANNEL, bytes_of(name, name_size)), 1);
    }
}

static void counts_are_repeated_in_portions_and_news_do_not_wait(void **state)
{
    struct world *w = *state;
    subscribe_to_many(w->conn, 2000, 1000);
    pubsub_tell(w->server);
    const size_t all = fake.relayed.size;
    buf_reset(&fake.relayed);
    pubsub_tell_all(w->server);
    pubsub_tell(w->server);
    const size_t portion = fake.relayed.size;
    assert_in_range(portion, 1, all / 3);
    buf_reset(&fake.relayed);
    send_text(w, "SUBSCRIBE a\r\n");
    pubsub_tell(w->server);
    expect_told("a", 1);
    for (int i = 0; i < 10; i++) {
        pubsub_cron(w->server);
        pubsub_tell(w->server);
    }
    assert_int_equal(portion + fake.relayed.size, all);
}

/* What is told comes back as another node's. */
static void repeated_counts_are_whole_while_subscribers_come_and_go(void **state)
{
    struct world *w = *state;
    enum { NAMES = 40 };
    static char name[60000]; /* few to a portion */
    struct prng p;
    prng_seed(&p, 1);
    for (int round = 0; round < 10; round++) {
        pubsub_forget_node(w->server, 7);
        pubsub_tell_all(w->server);
        for (int step = 0; step < 8; step++) {
            for (int i = 0; i < 4; i++) {
                name[0] = (char)prng_below(&p, NAMES);
                if (prng_chance(&p, 1, 3))
                    pubsub_unsubscribe(w->conn, TOPIC_CHANNEL, bytes_of(name, sizeof(name)));
                else
                    pubsub_subscribe(w->conn, TOPIC_CHANNEL, bytes_of(name, sizeof(name)));
            }
            pubsub_cron(w->server);
            pubsub_tell(w->server);
            relayed(w, 7, &fake.relayed);
        }
        for (int i = 0; i < NAMES; i++) {
            name[0] = (char)i;
            const struct message m = {TOPIC_CHANNEL, bytes_of(name, sizeof(name)), BYTES("x")};
            assert_int_equal(pubsub_remote_receivers(w->server, &m),
                             pubsub_local_receivers(w->server, &m));
        }
    }
}

static void many_subscriptions_of_a_closed_connection_end_in_slices(void **state)
{
    struct world *w = *state;
    const struct pubsub *p = &w->server->pubsub;
    const struct other first = take_second(w);
    subscribe_to_many(first.conn, 5 * SUBSCRIPTIONS_PER_TURN, 4);
    assert_int_equal(pubsub_subscribe(first.conn, TOPIC_PATTERN, BYTES("*")), 1);
    close(first.client);
    turn(w);
    assert_int_equal(p->subscriptions, 4 * SUBSCRIPTIONS_PER_TURN + 1);
    expect(w, "PUBLISH a x\r\n", ":1\r\n");
    assert_true(conns_leave(w->server));
    assert_int_equal(p->subscriptions, 3 * SUBSCRIPTIONS_PER_TURN + 1);
    while (conns_leave(w->server))
        continue;
    expect(w, "PUBSUB CHANNELS\r\nPUBLISH a x\r\n", "*0\r\n:0\r\n");
    pubsub_tell(w->server);
    assert_int_equal(p->pairs.count + p->topics[TOPIC_CHANNEL].count, 0);
    subscribe_to_many(w->conn, 3 * SUBSCRIPTIONS_PER_TURN, 4); /* for the end of the server */
}

static void connections_that_close_together_share_a_slice(void **state)
{
    struct world *w = *state;
    const struct pubsub *p = &w->server->pubsub;
    const uint32_t each = SUBSCRIPTIONS_PER_TURN / 2;
    struct other others[9];
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        others[i] = take_second(w);
        subscribe_to_many(others[i].conn, i < 8 ? each : 3, 4);
    }
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        conn_close(others[i].conn, "test");
        close(others[i].client);
    }
    assert_false(pubsub_is_subscriber(others[8].conn)); /* a few always end at once */
    assert_in_range(p->subscriptions, 5 * each, 6 * each);
    conns_reap(w->server);
    for (int i = 0; i < 3; i++)
        assert_true(conns_leave(w->server));
    assert_int_equal(p->subscriptions, 0);
    assert_false(conns_leave(w->server));
}

/* The first turn of a request ends one slice of three. */
static void begin_to_leave(struct world *w, const char *request)
{
    for (uint32_t i = 0; i < 3 * SUBSCRIPTIONS_PER_TURN; i++) {
        char name[16];
        snprintf(name, sizeof(name), "%u", i);
        pubsub_subscribe(w->conn, TOPIC_PATTERN, bytes_from_string(name));
    }
    assert_int_equal(write(w->client, request, strlen(request)), strlen(request));
    loop_wait(w->server->loop, 0);
    assert_true(conns_turn(w->server));
    assert_int_equal(pubsub_count(w->conn), 2 * SUBSCRIPTIONS_PER_TURN);
}

static void unsubscribe_and_reset_go_in_slices(void **state)
{
    struct world *w = *state;
    struct buf want = {0}, got = {0};
    begin_to_leave(w, "PING\r\nPUNSUBSCRIBE\r\nPING\r\n");
    buf_append_string(&want, "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    for (int i = 0, left = 3 * SUBSCRIPTIONS_PER_TURN; left-- > 0; i++)
        buf_printf(&want, "*3\r\n$12\r\npunsubscribe\r\n$%d\r\n%d\r\n:%d\r\n",
                   snprintf(NULL, 0, "%d", i), i, left);
    buf_append_string(&want, "+PONG\r\n");
    for (int i = 0; i < 100 && got.size < want.size; i++) {
        turn(w);
        buf_append_string(&got, received(w));
    }
    assert_true(bytes_equal(buf_bytes(&got), buf_bytes(&want)));
    buf_clear(&want);
    buf_clear(&got);

    begin_to_leave(w, "RESET\r\nPUBSUB NUMPAT\r\n");
    turn(w);
    assert_string_equal(received(w), "+RESET\r\n:0\r\n");
}

static void expect_to_have_left(struct world *w)
{
    for (int i = 0; i < 100; i++) {
        turn(w);
        assert_null(strstr(received(w), "-BUSY"));
    }
    assert_int_equal(w->server->stats.output_limit_closes, 0);
    expect(w, "PING\r\n", "+PONG\r\n");
}

static void confirmations_in_slices_do_not_count_as_a_subscriber_s_output(void **state)
{
    struct world *w = *state;
    w->server->config.output_limits[CLIENT_PUBSUB] = (struct output_limit){.hard_bytes = 1000};
    const int room = 8192;
    assert_int_equal(setsockopt(w->conn->stream.fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof(room)), 0);
    begin_to_leave(w, "PUNSUBSCRIBE\r\n");
    conns_flush(w->server);
    expect_to_have_left(w);
    expect(w, "SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    assert_int_equal(conn_output_max(w->conn), 1000);
}

static void a_busy_script_refuses_no_unsubscribe_that_has_begun(void **state)
{
    struct world *w = *state;
    struct exec script = {.command = command_by_name(BYTES("eval"))};
    int caller;
    struct conn *const c = connect_one(w->server, &caller);
    begin_to_leave(w, "PUNSUBSCRIBE\r\n");
    w->server->busy = (struct busy){.caller = c, .script = &script};
    conns_turn(w->server);
    w->server->busy = (struct busy){0};
    expect_to_have_left(w);
    close(caller);
}

static void tell_of(struct world *w, uint64_t node, uint32_t name, uint64_t count)
{
    const struct topic_news news = {TOPIC_CHANNEL, bytes_of(&name, sizeof(name)), node, count};
    pubsub_note_remote(w->server, &news);
}

static uint64_t count_of(struct world *w, uint32_t name)
{
    const struct topic *t = pubsub_topic(w->server, TOPIC_CHANNEL, bytes_of(&name, sizeof(name)));
    return t == NULL ? 0 : topic_count(t);
}

static void many_counts_of_a_lost_node_end_in_slices(void **state)
{
    struct world *w = *state;
    struct pubsub *p = &w->server->pubsub;
    const uint32_t all = 4 * SUBSCRIPTIONS_PER_TURN;
    for (uint32_t i = 0; i < all; i++)
        tell_of(w, 7, i, 1);
    server_shard_host.relayed(w->server, 7, RELAY_DOWN, BYTES_NONE);
    assert_int_equal(p->active[TOPIC_CHANNEL], all - SUBSCRIPTIONS_PER_TURN);
    tell_of(w, 7, 0, 2); /* it is back: of one that is gone, and of some that are not yet */
    tell_of(w, 7, all - 1, 3);
    tell_of(w, 7, all - 2, 0);
    tell_of(w, 8, all - 3, 4);
    while (pubsub_sweep(p))
        continue;
    assert_int_equal(p->topics[TOPIC_CHANNEL].count, 3);
    assert_int_equal(count_of(w, 0), 2);
    assert_int_equal(count_of(w, all - 1), 3);
    assert_int_equal(count_of(w, all - 3), 4);
    for (uint32_t i = 0; i < all; i++) /* for the end of the server */
        tell_of(w, 7, i, 1);
    server_shard_host.relayed(w->server, 7, RELAY_LOST, BYTES_NONE);
}

static void counts_are_the_clusters(void **state)
{
    struct world *w = *state;
    struct buf b = {0};
    append_count(&b, TOPIC_CHANNEL, "a", 2);
    append_count(&b, TOPIC_PATTERN, "?", 3);
    append_count(&b, TOPIC_SHARD, "s", 4);
    relayed(w, 7, &b);
    append_count(&b, TOPIC_CHANNEL, "a", 5);
    append_count(&b, TOPIC_CHANNEL, "a", 6); /* absolute */
    relayed(w, 8, &b);
    expect(w, "PUBSUB NUMSUB a b\r\nPUBSUB NUMPAT\r\nPUBSUB SHARDNUMSUB s\r\nPUBLISH a x\r\n",
           "*4\r\n$1\r\na\r\n:8\r\n$1\r\nb\r\n:0\r\n:1\r\n*2\r\n$1\r\ns\r\n:4\r\n:11\r\n");
    server_shard_host.relayed(w->server, 7, RELAY_DOWN, BYTES_NONE);
    expect(w, "PUBSUB NUMSUB a\r\nPUBSUB NUMPAT\r\nPUBSUB SHARDCHANNELS\r\nPUBSUB CHANNELS\r\n",
           "*2\r\n$1\r\na\r\n:6\r\n:0\r\n*0\r\n*1\r\n$1\r\na\r\n");
    /* what is missing makes all that it told doubtful: asked anew */
    server_shard_host.relayed(w->server, 8, RELAY_LOST, BYTES_NONE);
    expect(w, "PUBSUB NUMSUB a\r\n", "*2\r\n$1\r\na\r\n:0\r\n");
    pubsub_cron(w->server);
    assert_int_equal(fake.relayed_to, 8);
    assert_null(pubsub_topic(w->server, TOPIC_CHANNEL, BYTES("a")));
}

static void messages_of_other_nodes_reach_subscribers_here(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a\r\nSSUBSCRIBE a\r\n");
    received(w);
    struct buf b = {0};
    append_message(&b, TOPIC_CHANNEL, "a", "x");
    append_message(&b, TOPIC_CHANNEL, "other", "x");
    append_message(&b, TOPIC_SHARD, "a", "y");
    relayed(w, 7, &b);
    assert_string_equal(received(w), "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n"
                                     "*3\r\n$8\r\nsmessage\r\n$1\r\na\r\n$1\r\ny\r\n");
}

static void any_bytes_of_a_node_are_survived(void **state)
{
    struct world *w = *state;
    send_text(w, "SUBSCRIBE a\r\nPSUBSCRIBE *\r\n");
    struct buf whole = {0};
    append_message(&whole, TOPIC_CHANNEL, "a", "x");
    append_count(&whole, TOPIC_PATTERN, "p", 3);
    append_message(&whole, TOPIC_SHARD, "a", "y");
    const size_t size = whole.size;
    for (size_t i = 0; i < size; i++)
        for (unsigned value = 0; value < 256; value++) {
            struct buf b = {0};
            buf_append_bytes(&b, buf_bytes(&whole));
            buf_data(&b)[i] = (uint8_t)value;
            relayed(w, 7, &b);
            buf_append_bytes(&b, bytes_of(buf_data(&whole), i));
            relayed(w, 7, &b);
        }
    server_shard_host.relayed(w->server, 7, RELAY_DOWN, BYTES_NONE);
    buf_clear(&whole);
}

static void a_message_too_large_for_other_nodes_is_refused(void **state)
{
    struct world *w = *state;
    struct buf request = {0};
    resp_array(&request, 3);
    resp_bulk(&request, BYTES("publish"));
    resp_bulk(&request, BYTES("a"));
    char *text = calloc(1, SHARD_RELAY_MAX);
    resp_bulk(&request, bytes_of(text, SHARD_RELAY_MAX));
    fake.has_peers = true;
    for (size_t at = 0; at < request.size; at += 65536) {
        send_bytes(w, bytes_of(buf_data(&request) + at, MIN(65536, request.size - at)));
        turn(w);
    }
    assert_memory_equal(received(w), "-ERR the message is too large", 29);
    assert_int_equal(fake.relayed.size, 0);
    free(text);
    buf_clear(&request);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* Some begin alike for about as many bytes as are indexed. */
static struct bytes some_name(struct prng *p, char text[static 140])
{
    static const char letters[] = "aaabb*?[]\\"; /* and NUL */
    size_t size = prng_chance(p, 1, 3) ? 126 : 0;
    memset(text, 'a', size);
    for (uint64_t more = prng_below(p, 5); more > 0; more--)
        text[size++] = letters[prng_below(p, sizeof(letters))];
    return bytes_of(text, size);
}

static void all_patterns_that_match_are_found_while_they_come_and_go(void **state)
{
    struct world *w = *state;
    enum { NODES = 40 }; /* each with one pattern */
    char texts[NODES][140], channel[140];
    struct topic_news told[NODES] = {0};
    struct prng p;
    prng_seed(&p, 1);
    for (int step = 0; step < 20000; step++) {
        const uint64_t n = prng_below(&p, step < 5000 ? 2 : NODES);
        told[n].count = 0;
        pubsub_note_remote(w->server, &told[n]);
        told[n] = (struct topic_news){TOPIC_PATTERN, some_name(&p, texts[n]), n + 2, n + 1};
        pubsub_note_remote(w->server, &told[n]);
        const struct message m = {TOPIC_CHANNEL, some_name(&p, channel), BYTES("text")};
        uint64_t receivers = 0;
        for (int i = 0; i < NODES; i++)
            receivers += glob_match(told[i].name, m.channel, false) ? told[i].count : 0;
        assert_int_equal(pubsub_remote_receivers(w->server, &m), receivers);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(messages_reach_subscribers_in_their_protocol),
        TEST(a_subscriber_of_resp2_may_say_little),
        TEST(subscriptions_speak_though_replies_are_off),
        TEST(a_client_that_goes_away_subscribes_to_nothing),
        TEST(a_push_waits_for_the_end_of_its_clients_reply),
        TEST(a_slow_subscriber_is_closed_by_its_own_limit),
        TEST(a_subscriber_s_limit_holds_within_a_turn),
        TEST(maxmemory_clients_holds_for_one_large_message),
        TEST(a_large_message_is_held_once_and_keeps_its_place),
        TEST(a_shared_message_waits_for_the_reply_that_is_being_made),
        TEST(what_an_io_thread_gives_back_goes_before_a_shared_message),
        TEST(shared_messages_count_for_each_subscriber_s_limit),
        TEST(who_takes_nothing_of_a_shared_message_is_closed_if_memory_is_short),
        TEST(messages_and_counts_go_to_other_nodes),
        TEST(news_wait_for_room_and_are_not_lost),
        TEST(a_quiet_node_sends_a_true_count_now_and_then),
        TEST(a_lost_frame_may_have_asked_for_counts),
        TEST(counts_are_repeated_in_portions_and_news_do_not_wait),
        TEST(repeated_counts_are_whole_while_subscribers_come_and_go),
        TEST(many_subscriptions_of_a_closed_connection_end_in_slices),
        TEST(connections_that_close_together_share_a_slice),
        TEST(unsubscribe_and_reset_go_in_slices),
        TEST(confirmations_in_slices_do_not_count_as_a_subscriber_s_output),
        TEST(a_busy_script_refuses_no_unsubscribe_that_has_begun),
        TEST(many_counts_of_a_lost_node_end_in_slices),
        TEST(counts_are_the_clusters),
        TEST(messages_of_other_nodes_reach_subscribers_here),
        TEST(any_bytes_of_a_node_are_survived),
        TEST(a_message_too_large_for_other_nodes_is_refused),
        TEST(all_patterns_that_match_are_found_while_they_come_and_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
