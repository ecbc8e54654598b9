/* test_peer_rival.c -- two processes as one node. Time passes by setting noted times back. */

#include "test.h"

#include <stdio.h>

#include "base/log.h"
#include "peer_world.h"
#include "runtime/peer_internal.h"

struct world {
    struct end peer, original, copy; /* node 2, and twice node 1 */
    unsigned found;
    char why[PEER_REFUSAL_MAX];
};

static void found_copy(void *context, const char *why)
{
    struct world *w = context;
    w->found++;
    (void)snprintf(w->why, sizeof(w->why), "%s", why);
}

static struct peers_options node_1_at(struct world *w, uint16_t port)
{
    struct peers_options o = options(1);
    o.announce.port = port;
    o.found_copy = found_copy;
    o.context = w;
    return o;
}

static bool is_up(const struct end *end)
{
    return end->consensus.up[CHANNEL_CONTROL] > 0 && end->consensus.up[CHANNEL_DATA] > 0;
}

static void open_original(struct world *w)
{
    *w = (struct world){0};
    const struct peers_options peer = options(2), original = node_1_at(w, 77);
    end_open(&w->peer, &peer);
    end_open(&w->original, &original);
    dial_end(&w->original, 2, &w->peer);
    RUN_UNTIL(&w->original, &w->peer, is_up(&w->original));
}

static void open_copy(struct world *w, const struct peers_options *o)
{
    end_open(&w->copy, o);
    dial_end(&w->copy, 2, &w->peer);
}

static void open_both(struct world *w)
{
    open_original(w);
    const struct peers_options copy = node_1_at(w, 78);
    open_copy(w, &copy);
}

static void close_all(struct world *w)
{
    end_close(&w->copy);
    end_close(&w->original);
    end_close(&w->peer);
}

static void pass_at_listener(const struct end *end, uint64_t us)
{
    struct queue *incoming = &end->peers->incoming;
    for (struct queue_node *at = queue_first(incoming); at != NULL; at = queue_next(incoming, at))
        container_of(at, struct peer_conn, node)->heard_us -= us;
}

static void pass_at_dialer(const struct end *end, uint64_t us)
{
    for (size_t i = 0; i < end->peers->link_count; i++)
        if (end->peers->links[i]->contested_us != 0)
            end->peers->links[i]->contested_us -= us;
}

/* Twice, since an attempt may be under way. */
static void expect_refusals(struct world *w, struct end *end)
{
    const struct consensus before = end->consensus;
    const unsigned *refused = end->consensus.refused;
    RUN_UNTIL(end, &w->peer,
              refused[0] >= before.refused[0] + 2 && refused[1] >= before.refused[1] + 2);
    assert_memory_equal(end->consensus.up, before.up, sizeof(before.up));
}

static void speak(struct world *w, struct end *end)
{
    const uint64_t frames = w->peer.consensus.frames;
    send_text(end, 2, CHANNEL_DATA, "here");
    RUN_UNTIL(end, &w->peer, w->peer.consensus.frames > frames);
}

static void who_speaks_on_one_channel_keeps_both(void **state)
{
    (void)state;
    struct world w;
    open_original(&w);
    pass_at_listener(&w.peer, PEER_SILENT_US);
    speak(&w, &w.original);
    const struct peers_options copy = node_1_at(&w, 78);
    open_copy(&w, &copy);
    expect_refusals(&w, &w.copy);
    assert_string_equal(w.copy.port.failure(w.copy.port.context, 2),
                        "ERR two processes run as node 1: 127.0.0.1:78 is refused while "
                        "127.0.0.1:77 speaks");
    assert_int_equal(w.original.consensus.broken[0] + w.original.consensus.broken[1], 0);
    assert_int_equal(w.peer.consensus.told.port, 77);
    assert_int_equal(w.found, 0);
    close_all(&w);
}

static void who_is_silent_gives_way_and_is_no_copy(void **state)
{
    (void)state;
    struct world w;
    open_both(&w);
    expect_refusals(&w, &w.copy);
    pass_at_listener(&w.peer, PEER_SILENT_US);
    RUN_UNTIL(&w.copy, &w.peer, is_up(&w.copy));
    assert_false(rival_is_suspected(w.copy.peers));
    expect_refusals(&w, &w.original);
    assert_false(rival_is_suspected(w.original.peers));
    assert_int_equal(w.found, 0);
    close_all(&w);
}

static void an_older_copy_keeps_nobody_out_by_speaking(void **state)
{
    (void)state;
    struct world w;
    open_original(&w);
    w.peer.consensus.ignored = 1;
    pass_at_listener(&w.peer, PEER_SILENT_US);
    speak(&w, &w.original);
    const struct peers_options newer = node_1_at(&w, 78);
    open_copy(&w, &newer);
    RUN_UNTIL(&w.copy, &w.peer, is_up(&w.copy));
    assert_int_equal(w.copy.consensus.refused[0] + w.copy.consensus.refused[1], 0);
    close_all(&w);
}

static void a_later_incarnation_does_not_wait(void **state)
{
    (void)state;
    struct world w;
    open_original(&w);
    struct peers_options emptied = node_1_at(&w, 78);
    emptied.identity.incarnation++;
    open_copy(&w, &emptied);
    RUN_UNTIL(&w.copy, &w.peer, is_up(&w.copy));
    assert_int_equal(w.copy.consensus.refused[0] + w.copy.consensus.refused[1], 0);
    close_all(&w);
}

static void who_is_refused_for_long_is_the_copy(void **state)
{
    (void)state;
    struct world w;
    open_both(&w);
    expect_refusals(&w, &w.copy);
    pass_at_dialer(&w.copy, PEER_SILENT_US); /* as long as a dead process may be defended */
    expect_refusals(&w, &w.copy);
    assert_int_equal(w.found, 0);
    pass_at_dialer(&w.copy, PEER_SILENT_US);
    expect_refusals(&w, &w.copy);
    assert_int_equal(w.found, 1);
    assert_string_equal(w.why, "two processes run as node 1: 127.0.0.1:78 is refused while "
                               "127.0.0.1:77 speaks");
    close_all(&w);
}

static void only_fresh_refusals_in_a_row_count(void **state)
{
    (void)state;
    static const char refusal[] = "ERR " PEER_REFUSAL_RIVAL "1";
    struct world w;
    open_both(&w);
    expect_refusals(&w, &w.copy);
    struct link *l = w.copy.peers->links[0];
    pass_at_dialer(&w.copy, 2 * PEER_SILENT_US);
    l->dialed_us -= 2 * PEER_SILENT_US; /* the process stood still since */
    rival_note_failure(l, refusal);
    assert_int_equal(w.found, 0);
    l->dialed_us = clock_boot_us();
    rival_note_failure(l, "no answer in time");
    rival_note_failure(l, refusal);
    assert_int_equal(w.found, 0);
    close_all(&w);
}

static void who_is_refused_follows_no_hints(void **state)
{
    (void)state;
    struct world w;
    struct end copy_of_peer;
    const struct peers_options two = options(2);
    open_original(&w);
    end_open(&copy_of_peer, &two);
    char hint[32];
    (void)snprintf(hint, sizeof(hint), "127.0.0.1:%u", peers_port(copy_of_peer.peers));
    struct peers_options copy = node_1_at(&w, 78);
    copy.hints = hint;
    open_copy(&w, &copy);
    expect_refusals(&w, &w.copy);
    assert_int_equal(copy_of_peer.consensus.addresses, 0);
    end_close(&w.peer);
    RUN_UNTIL(&w.copy, &copy_of_peer, is_up(&w.copy));
    end_close(&copy_of_peer);
    close_all(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_speaks_on_one_channel_keeps_both),
        cmocka_unit_test(who_is_silent_gives_way_and_is_no_copy),
        cmocka_unit_test(an_older_copy_keeps_nobody_out_by_speaking),
        cmocka_unit_test(a_later_incarnation_does_not_wait),
        cmocka_unit_test(who_is_refused_for_long_is_the_copy),
        cmocka_unit_test(only_fresh_refusals_in_a_row_count),
        cmocka_unit_test(who_is_refused_follows_no_hints),
    };
    log_set_level(LOG_ERROR);
    base = event_base_new();
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    event_base_free(base);
    return failed;
}
