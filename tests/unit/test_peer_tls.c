/* test_peer_tls.c -- the peer channel in TLS, among nodes that have it and nodes that do not. */

#include "test.h"

#include <arpa/inet.h>
#include <openssl/ssl.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "node/block.h"
#include "peer_world.h"
#include "tls_world.h"

#define STRANGERS 100

static struct certificates *load(struct tls_world *w, const char *cert, const char *key)
{
    struct tls_options o = w->options;
    struct certificate_set *set;
    struct error e;
    o.cert_file = tls_world_path(w, cert);
    o.key_file = tls_world_path(w, key);
    if (certificates_read(&o, &set, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    struct certificates *c = certificates_new();
    certificates_use(c, set);
    return c;
}

static struct peers_options secured(uint64_t node, struct certificates *c, enum tls_replication tls)
{
    struct peers_options o = options(node);
    o.certificates = c;
    o.tls = tls;
    return o;
}

static void close_both(struct end *a, struct end *b)
{
    end_close(a);
    end_close(b);
}

static void frames_arrive_in_tls(void **state)
{
    struct certificates *c = load(*state, "server.crt", "server.key");
    struct end a, b;
    const struct peers_options oa = secured(1, c, TLS_REPLICATION_REQUIRED);
    const struct peers_options ob = secured(2, c, TLS_REPLICATION_REQUIRED);
    end_open(&a, &oa);
    end_open(&b, &ob);
    dial_end(&a, 2, &b);
    RUN_UNTIL(&a, &b, a.consensus.up[0] == 1 && a.consensus.up[1] == 1);
    send_text(&a, 2, CHANNEL_DATA, "one");
    RUN_UNTIL(&a, &b, b.consensus.frames == 1);
    assert_true(bytes_equal(block_bytes(b.consensus.last), BYTES("<one>")));

    static char large[3 << 20]; /* many records, and more than the socket takes at once */
    memset(large, 'x', sizeof(large) - 1);
    for (int i = 0; i < 3; i++)
        send_text(&a, 2, CHANNEL_DATA, large);
    RUN_UNTIL(&a, &b, b.consensus.frames == 4);
    assert_int_equal(block_bytes(b.consensus.last).size, sizeof(large) + 1);
    close_both(&a, &b);
    certificates_free(c);
}

/* While TLS is switched on, node by node, all go on talking to each other. */
static void nodes_with_and_without_tls_talk(void **state)
{
    struct certificates *c = load(*state, "server.crt", "server.key");
    struct end a, b;
    const struct peers_options oa = secured(1, c, TLS_REPLICATION_YES), ob = options(2);
    end_open(&a, &oa);
    end_open(&b, &ob);
    dial_end(&a, 2, &b);
    dial_end(&b, 1, &a);
    RUN_UNTIL(&a, &b, a.consensus.up[0] == 1 && a.consensus.up[1] == 1 &&
                          b.consensus.up[0] == 1 && b.consensus.up[1] == 1);
    assert_int_equal(a.consensus.refused[0] + a.consensus.refused[1], 0);
    assert_int_equal(b.consensus.refused[0] + b.consensus.refused[1], 0);
    close_both(&a, &b);
    certificates_free(c);
}

static struct event_base *quick_base; /* of the listener */

static void answer_at_once(const SSL *session, int where, int result)
{
    (void)result;
    if (where != SSL_CB_CONNECT_LOOP || SSL_get_state(session) != TLS_ST_CW_CLNT_HELLO)
        return;
    for (int i = 0; i < 4; i++)
        event_base_loop(quick_base, EVLOOP_NONBLOCK);
}

/* The dialer loses its processor right after it has sent its first bytes. */
static void an_answer_may_come_before_the_dialer_looks_for_it(void **state)
{
    struct certificates *c = load(*state, "server.crt", "server.key");
    SSL *session = certificates_session(c, TLS_TO_PEERS, -1);
    SSL_CTX_set_info_callback(SSL_get_SSL_CTX(session), answer_at_once);
    SSL_free(session);
    const struct peers_options oa = secured(1, c, TLS_REPLICATION_YES);
    struct peers_options listeners[] = {secured(2, c, TLS_REPLICATION_YES), options(2)};
    for (size_t i = 0; i < ARRAY_COUNT(listeners); i++) {
        struct end a, b;
        listeners[i].base = quick_base = event_base_new();
        end_open(&a, &oa);
        end_open(&b, &listeners[i]);
        dial_end(&a, 2, &b);
        RUN_UNTIL(&a, NULL, event_base_loop(quick_base, EVLOOP_NONBLOCK) >= 0 &&
                                a.consensus.up[0] == 1 && a.consensus.up[1] == 1);
        assert_int_equal(a.consensus.refused[0] + a.consensus.refused[1], 0);
        close_both(&a, &b);
        event_base_free(quick_base);
    }
    certificates_free(c);
}

/* a dials b; nobody is let in, and no frame is heard. */
static void expect_apart(const struct peers_options *oa, const struct peers_options *ob)
{
    struct end a, b;
    end_open(&a, oa);
    end_open(&b, ob);
    dial_end(&a, 2, &b);
    RUN_UNTIL(&a, &b, a.consensus.refused[0] > 0 && a.consensus.refused[1] > 0);
    assert_int_equal(a.consensus.up[0] + a.consensus.up[1], 0);
    send_text(&a, 2, CHANNEL_DATA, "let me in");
    run_for(&a, &b, 20000);
    assert_int_equal(b.consensus.frames, 0);
    close_both(&a, &b);
}

static void where_tls_is_required_nobody_is_without(void **state)
{
    struct certificates *c = load(*state, "server.crt", "server.key");
    const struct peers_options plain[] = {options(1), options(2)};
    const struct peers_options required[] = {secured(1, c, TLS_REPLICATION_REQUIRED),
                                             secured(2, c, TLS_REPLICATION_REQUIRED)};
    expect_apart(&plain[0], &required[1]);
    expect_apart(&required[0], &plain[1]);
    certificates_free(c);
}

static void a_certificate_of_another_authority_is_refused(void **state)
{
    struct certificates *good = load(*state, "server.crt", "server.key");
    struct certificates *other = load(*state, "other.crt", "other.key");
    const struct peers_options oa = secured(1, other, TLS_REPLICATION_YES);
    const struct peers_options ob = secured(2, good, TLS_REPLICATION_YES);
    expect_apart(&oa, &ob);
    certificates_free(good);
    certificates_free(other);
}

/* What somebody in between can do: keep TLS from getting through, and pass on what is said then.
 * Here the one in plain text is a node that says what one with TLS says. */
static void nobody_can_force_two_nodes_with_tls_into_plain_text(void **state)
{
    struct certificates *c = load(*state, "server.crt", "server.key");
    struct peers_options forced[] = {options(1), options(2)};
    const struct peers_options free[] = {secured(1, c, TLS_REPLICATION_YES),
                                         secured(2, c, TLS_REPLICATION_YES)};
    forced[0].build.speaks_tls = forced[1].build.speaks_tls = true;
    expect_apart(&forced[0], &free[1]);
    expect_apart(&free[0], &forced[1]);
    certificates_free(c);
}

static bool is_told; /* that there are too many */

static void sink(void *context, enum log_level level, const char *line)
{
    (void)context;
    (void)level;
    is_told |= strstr(line, "too many TLS handshakes") != NULL;
}

static void knock(struct end *a, size_t strangers)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(peers_port(a->peers)),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd[STRANGERS];
    for (size_t i = 0; i < strangers; i++) {
        fd[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(fd[i], (const struct sockaddr *)&address, sizeof(address)), 0);
        assert_int_equal(write(fd[i], "\x16", 1), 1);
    }
    for (int i = 0; i < 10; i++)
        turn(a, NULL);
    for (size_t i = 0; i < strangers; i++)
        close(fd[i]);
    turn(a, NULL);
}

/* They would take the time of the consensus half. It allows so many a second: a machine that stands
 * still for a second in the middle gets another try. */
static void handshakes_of_strangers_are_bounded(void **state)
{
    struct certificates *c = load(*state, "server.crt", "server.key");
    struct end a;
    const struct peers_options oa = secured(1, c, TLS_REPLICATION_YES);
    end_open(&a, &oa);
    is_told = false;
    for (int i = 0; i < 20 && !is_told; i++)
        knock(&a, STRANGERS);
    assert_true(is_told);
    end_close(&a);
    certificates_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_arrive_in_tls),
        cmocka_unit_test(nodes_with_and_without_tls_talk),
        cmocka_unit_test(an_answer_may_come_before_the_dialer_looks_for_it),
        cmocka_unit_test(where_tls_is_required_nobody_is_without),
        cmocka_unit_test(a_certificate_of_another_authority_is_refused),
        cmocka_unit_test(nobody_can_force_two_nodes_with_tls_into_plain_text),
        cmocka_unit_test(handshakes_of_strangers_are_bounded),
    };
    log_set_sink(sink, NULL);
    base = event_base_new();
    const int failed = cmocka_run_group_tests(tests, tls_world_set_up, tls_world_tear_down);
    event_base_free(base);
    return failed;
}
