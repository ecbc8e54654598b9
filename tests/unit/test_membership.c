/* test_membership.c -- spares, replacements, removed nodes, changed addresses, and all the requests
 * that must change nothing. Consensus halves wired together as in test_consensus. */

#include "test.h"
#include "base/log.h"
#include "base/mailbox.h"
#include "base/panic.h"
#include "consensus_net.h"
#include "machine/entry.h"
#include "node/change.h"
#include "node/consensus_internal.h"

#include <inttypes.h>
#include <stdlib.h>

#define SECOND UINT64_C(1000000)
#define AT(slot) .host = "net", .port = (uint16_t)(7000 + (slot))

static void assert_settles(struct net *n)
{
    net_set_load(n, false, false);
    if (net_run_until(n, 20 * SECOND, net_is_settled, NULL))
        return;
    net_print(n);
    fail_msg("the cluster does not come to rest");
}

static void must(struct net *n, int slot, const struct admin *request)
{
    char text[ADMIN_TEXT_MAX];
    if (!net_admin(n, slot, request, text))
        fail_msg("refused: %s", text);
}

static void must_not(struct net *n, int slot, const struct admin *request, const char *why)
{
    char text[ADMIN_TEXT_MAX];
    struct consensus_status *before = net_status(n, net_leader(n));
    if (net_admin(n, slot, request, text))
        fail_msg("done, but should say: %s", why);
    if (strstr(text, why) == NULL)
        fail_msg("says '%s' instead of '%s'", text, why);
    struct consensus_status *after = net_status(n, net_leader(n));
    assert_int_equal(after->raft.config_index, before->raft.config_index);
    free(before);
    free(after);
}

static struct member member_of(struct net *n, int slot, uint64_t node)
{
    struct consensus_status *status = net_status(n, slot);
    struct member found = {0};
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].node == node)
            found = status->members[i];
    free(status);
    return found;
}

static void a_learner_stays_a_spare_until_it_is_promoted(void **state)
{
    (void)state;
    struct net *n = net_new(31);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 1, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 2, 4).spare);
    must(n, 2, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)}); /* as it is */
    must(n, 0, &(struct admin){.op = ADMIN_TRANSFER, .node = 2}); /* the next one knows it, too */
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 1, 4).spare);
    must(n, 2, &(struct admin){.op = ADMIN_PROMOTE, .node = 4});
    net_run(n, SECOND);
    assert_true(member_of(n, 3, 4).voter);
    must_not(n, 0, &(struct admin){.op = ADMIN_PROMOTE, .node = 4}, "votes already");
    must_not(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)}, "votes already");
    assert_settles(n);
    net_free(n);
}

/* Whoever asked for it may be gone with the leader that was at it. */
/* However long it takes; only for one that gets nothing new the time ends. */
static void a_learner_that_gets_a_copy_is_waited_for(void **state)
{
    (void)state;
    struct net *n = net_new(33);
    net_form(n, 3);
    net_start(n, 3, false);
    net_lag(n, 3, true);
    struct admin *add = xcalloc(1, sizeof(*add));
    *add = (struct admin){.op = ADMIN_ADD, AT(3)};
    const struct consensus_mail mail = {.kind = MAIL_ADMIN, .admin = add};
    assert_true(mailbox_send(net_inbox(n, 0), &mail));
    net_run(n, 60 * SECOND);

    struct consensus *c = net_consensus(n, 0);
    struct change *change = &c->changes[0];
    assert_int_equal(change->step, CHANGE_CATCH_UP);
    const uint64_t before_us = change->deadline_us;
    membership_go_on(c, change);
    assert_int_equal(change->deadline_us, before_us);
    c->send.step = SEND_STREAM;
    c->send.to = change->node;
    membership_go_on(c, change);
    assert_int_equal(change->deadline_us, c->now_us + CHANGE_CATCH_UP_US);
    c->send.step = SEND_IDLE;
    net_free(n);
    free(add);
}

static void a_learner_that_catches_up_late_votes_under_any_leader(void **state)
{
    (void)state;
    struct net *n = net_new(32);
    net_form(n, 3);
    net_start(n, 3, false);
    for (int to = 0; to < 3; to++)
        net_cut(n, 3, to, true);
    char text[ADMIN_TEXT_MAX];
    assert_false(net_admin(n, 0, &(struct admin){.op = ADMIN_ADD, AT(3)}, text));
    must(n, 0, &(struct admin){.op = ADMIN_TRANSFER, .node = 3});
    net_run(n, SECOND);
    assert_true(member_of(n, 1, 4).learner);
    for (int to = 0; to < 3; to++)
        net_cut(n, 3, to, false);
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 1, 4).voter);
    assert_settles(n);
    net_free(n);
}

static void a_member_is_replaced_in_one_change(void **state)
{
    (void)state;
    struct net *n = net_new(33);
    net_form(n, 3);
    net_crash(n, 2, KV_MEM_POWER_LOSS);
    net_start(n, 3, false);
    must(n, 1, &(struct admin){.op = ADMIN_REPLACE, .node = 3, AT(3)});
    net_run(n, SECOND);
    struct consensus_status *status = net_status(n, 1);
    assert_int_equal(status->member_count, 3);
    free(status);
    assert_true(member_of(n, 0, 4).voter);
    must_not(n, 0, &(struct admin){.op = ADMIN_REPLACE, .node = 3, AT(2)}, "not a member");
    assert_settles(n);
    net_free(n);
}

static void who_replaces_a_spare_is_a_spare(void **state)
{
    (void)state;
    struct net *n = net_new(42);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 1, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    net_crash(n, 3, KV_MEM_KILL);
    net_wipe(n, 3);
    net_start(n, 3, false);
    net_run(n, SECOND);
    must(n, 1, &(struct admin){.op = ADMIN_REPLACE, .node = 4, AT(3)});
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 0, 5).spare);
    assert_int_equal(member_of(n, 0, 4).node, 0);
    assert_settles(n);
    net_free(n);
}

static void a_spare_replaces_a_voter_that_came_after_it(void **state)
{
    (void)state;
    struct net *n = net_new(49);
    net_form(n, 2);
    net_start(n, 2, false);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(2)});
    must(n, 0, &(struct admin){.op = ADMIN_ADD, AT(3)});
    net_crash(n, 3, KV_MEM_POWER_LOSS);
    must(n, 1, &(struct admin){.op = ADMIN_REPLACE, .node = 4, AT(2)});
    assert_true(member_of(n, 0, 3).voter);
    assert_int_equal(member_of(n, 0, 4).node, 0);
    net_free(n);
}

/* The usual case: a new disk in the old machine. */
static void an_emptied_node_is_replaced_by_itself_under_a_new_id(void **state)
{
    (void)state;
    struct net *n = net_new(34);
    net_form(n, 3);
    must_not(n, 1, &(struct admin){.op = ADMIN_REPLACE, .node = 3, AT(2)}, "itself is at");
    net_crash(n, 2, KV_MEM_KILL);
    net_wipe(n, 2);
    net_start(n, 2, false);
    net_run(n, SECOND);
    must_not(n, 1, &(struct admin){.op = ADMIN_ADD, AT(2)}, "RAFT REPLACE 3");
    assert_int_equal(net_view(n, 2).node, 0); /* nobody gave it its old name */
    must(n, 1, &(struct admin){.op = ADMIN_REPLACE, .node = 3, AT(2)});
    assert_int_equal(net_view(n, 2).node, 4);
    assert_int_equal(member_of(n, 0, 3).node, 0);
    assert_settles(n);
    net_free(n);
}

static void the_leader_replaces_itself(void **state)
{
    (void)state;
    struct net *n = net_new(35);
    net_form(n, 3);
    assert_int_equal(net_leader(n), 0);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_REPLACE, .node = 1, AT(3)});
    net_run(n, 3 * SECOND);
    assert_true(net_leader(n) > 0);
    assert_true(member_of(n, 3, 4).voter);
    assert_int_equal(member_of(n, 3, 1).node, 0);
    net_free(n);
}

/* The successor's call for votes may overtake the answer. */
static void a_follower_learns_that_its_leader_was_removed_as_it_asked(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct net *n = net_new(seed);
        net_form(n, 3);
        net_start(n, 3, false);
        net_set_faults(n, &(struct net_faults){.delay_us = 5000});
        const enum admin_op op = seed % 4 < 2 ? ADMIN_REMOVE : ADMIN_REPLACE;
        must(n, 1 + (int)(seed % 2), &(struct admin){.op = op, .node = 1, AT(3)});
        net_free(n);
    }
}

/* Node 4 is a learner that gets nowhere; the caller frees the request after the net. */
static struct admin *begin_to_add(struct net *n)
{
    net_start(n, 3, false);
    net_lag(n, 3, true);
    struct admin *add = xcalloc(1, sizeof(*add));
    *add = (struct admin){.op = ADMIN_ADD, AT(3)};
    const struct consensus_mail mail = {.kind = MAIL_ADMIN, .admin = add};
    assert_true(mailbox_send(net_inbox(n, 0), &mail));
    net_run(n, SECOND);
    assert_true(member_of(n, 0, 4).learner);
    return add;
}

static void a_new_node_that_has_died_keeps_no_other_out(void **state)
{
    (void)state;
    struct net *n = net_new(70);
    net_form(n, 3);
    struct admin *add = begin_to_add(n);
    net_start(n, 4, false);
    const struct admin replace = {.op = ADMIN_REPLACE, .node = 3, AT(4)};
    must_not(n, 1, &replace, "node 4 at net:7003 is being added");
    net_crash(n, 3, KV_MEM_KILL);
    must(n, 1, &replace);
    assert_non_null(strstr(add->text, "node 4 is a learner, but is not reached"));
    net_free(n);
    free(add);
}

static void a_new_node_that_has_died_is_waited_for_a_minute(void **state)
{
    (void)state;
    struct net *n = net_new(75);
    net_form(n, 3);
    struct admin *add = begin_to_add(n);
    net_crash(n, 3, KV_MEM_KILL);
    net_run(n, 55 * SECOND);
    assert_string_equal(add->text, "");
    net_run(n, 10 * SECOND);
    assert_non_null(strstr(add->text, "node 4 is a learner, but does not answer"));
    net_free(n);
    free(add);
}

/* As when the leader announces an address that only its own machine knows. */
static void a_new_node_that_cannot_reach_the_leader_is_told_of_at_once(void **state)
{
    (void)state;
    const struct admin requests[] = {{.op = ADMIN_ADD, AT(3)},
                                     {.op = ADMIN_ADD_LEARNER, AT(3)},
                                     {.op = ADMIN_REPLACE, .node = 3, AT(3)}};
    for (size_t kind = 0; kind < ARRAY_COUNT(requests); kind++) {
        struct net *n = net_new(76);
        char text[ADMIN_TEXT_MAX];
        net_form(n, 3);
        net_start(n, 3, false);
        net_cut(n, 3, 0, true);
        for (int slot = 0; slot < 2; slot++) { /* the first time, and again */
            const uint64_t before_us = net_now_us(n);
            assert_false(net_admin(n, slot, &requests[kind], text));
            assert_non_null(strstr(text, "must reach node 1 at net:7000; check announce-host"));
            assert_in_range(net_now_us(n) - before_us, 5 * SECOND, 10 * SECOND);
        }
        net_cut(n, 3, 0, false);
        must(n, 0, &requests[kind]);
        assert_int_equal(net_view(n, 3).node, 4);
        net_free(n);
    }
}

static void a_spare_that_is_dead_is_not_waited_for(void **state)
{
    (void)state;
    struct net *n = net_new(73);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    net_crash(n, 3, KV_MEM_POWER_LOSS);
    const struct admin requests[] = {{.op = ADMIN_PROMOTE, .node = 4},
                                     {.op = ADMIN_ADD, AT(3)},
                                     {.op = ADMIN_ADD_LEARNER, AT(3)},
                                     {.op = ADMIN_REPLACE, .node = 3, AT(3)}};
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        const uint64_t before_us = net_consensus(n, 0)->now_us;
        must_not(n, (int)i % 2, &requests[i], "node 4 is a learner, but does not answer");
        assert_in_range(net_consensus(n, 0)->now_us - before_us, 5 * SECOND, 10 * SECOND);
    }
    net_start(n, 3, false);
    must(n, 1, &requests[0]);
    net_free(n);
}

/* The new node is slow to apply; a client gives up every 3 s, more often than there are places. */
static void a_request_that_is_repeated_waits_for_the_first(void **state)
{
    (void)state;
    const struct admin requests[] = {{.op = ADMIN_ADD, AT(3)},
                                     {.op = ADMIN_REPLACE, .node = 3, AT(3)}};
    for (size_t kind = 0; kind < ARRAY_COUNT(requests); kind++) {
        struct net *n = net_new(74);
        net_form(n, 3);
        net_start(n, 3, false);
        net_lag(n, 3, true);
        net_run(n, SECOND);
        struct admin *tries = xcalloc(CHANGES_MAX + 2, sizeof(*tries));
        const struct admin *last = &tries[CHANGES_MAX + 1];
        for (struct admin *next = tries; next <= last; next++) {
            *next = requests[kind];
            const struct consensus_mail mail = {.kind = MAIL_ADMIN, .admin = next};
            assert_true(mailbox_send(net_inbox(n, (int)kind), &mail));
            net_run(n, 3 * SECOND);
        }
        net_run(n, 15 * SECOND);
        assert_string_equal(tries[0].text, "");
        assert_string_equal(last->text, "");
        net_lag(n, 3, false);
        net_run(n, 40 * SECOND);
        assert_string_equal(tries[0].text, "OK");
        assert_string_equal(last->text, "OK");
        net_free(n);
        free(tries);
    }
}

static void start_empty(struct net *n, int slot)
{
    net_crash(n, slot, KV_MEM_KILL);
    net_wipe(n, slot);
    net_run(n, SECOND);
    net_start(n, slot, false);
}

/* Its machine was set up anew, with an older package. */
static void a_node_that_cannot_heal_is_tried_seldom_and_lets_others_heal(void **state)
{
    (void)state;
    struct net *n = net_new(71);
    net_set_auto_heal(n);
    net_form(n, 5);
    net_set_level(n, 1, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_FIRST);
    start_empty(n, 1);
    const uint64_t before = net_consensus(n, 0)->next_change;
    net_run(n, 20 * SECOND);
    assert_in_range(net_consensus(n, 0)->next_change - before, 2, 5);
    start_empty(n, 2);
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 0, 6).voter);
    net_free(n);
}

static void a_node_that_dies_while_it_heals_lets_others_heal(void **state)
{
    (void)state;
    struct net *n = net_new(72);
    net_set_auto_heal(n);
    net_form(n, 5);
    net_cut(n, 1, 0, true);
    start_empty(n, 1);
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 0, 6).learner);
    net_crash(n, 1, KV_MEM_KILL);
    start_empty(n, 2);
    net_run(n, 20 * SECOND);
    assert_true(member_of(n, 0, 7).voter);
    net_cut(n, 1, 0, false);
    net_start(n, 1, false);
    net_run(n, 10 * SECOND);
    assert_true(member_of(n, 0, 6).voter);
    assert_int_equal(member_of(n, 0, 2).node, 0);
    net_free(n);
}

static void what_makes_no_sense_is_refused_and_changes_nothing(void **state)
{
    (void)state;
    struct net *n = net_new(36);
    net_form(n, 3);
    net_start(n, 3, false);
    for (int slot = 0; slot < 3; slot++) {
        must_not(n, slot, &(struct admin){.op = ADMIN_REPLACE, .node = 9, AT(3)}, "not a member");
        must_not(n, slot, &(struct admin){.op = ADMIN_REPLACE, .node = 3, AT(1)}, "votes already");
        must_not(n, slot, &(struct admin){.op = ADMIN_REPLACE, .node = 3, AT(4)}, "cannot reach");
        must_not(n, slot, &(struct admin){.op = ADMIN_PROMOTE, .node = 7}, "not a member");
        must_not(n, slot, &(struct admin){.op = ADMIN_PROMOTE, .node = 2}, "votes already");
        must_not(n, slot, &(struct admin){.op = ADMIN_REMOVE, .node = 4}, "not a member");
        must_not(n, slot, &(struct admin){.op = ADMIN_ADD}, "host:port");
    }
    /* With one of three down, the other two cannot spare one of them. */
    net_crash(n, 2, KV_MEM_KILL);
    net_run(n, SECOND);
    must_not(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 2}, "do not answer");
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 3});
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 2});
    must_not(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 1}, "last voter");
    net_free(n);
}

static bool knows_it_is_removed(struct net *n, int slot)
{
    struct consensus_status *status = net_status(n, slot);
    const bool knows = status->removed;
    free(status);
    return knows;
}

static void a_removed_node_learns_it_and_goes_quiet(void **state)
{
    (void)state;
    struct net *n = net_new(37);
    net_form(n, 3);
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 3});
    net_run(n, 3 * SECOND);
    assert_true(knows_it_is_removed(n, 2));
    assert_false(knows_it_is_removed(n, 1));
    const uint64_t term = net_view(n, 2).term;
    net_run(n, 3 * SECOND);
    assert_int_equal(net_view(n, 2).term, term);
    char text[ADMIN_TEXT_MAX];
    assert_false(net_admin(n, 2, &(struct admin){.op = ADMIN_TRANSFER}, text));
    assert_non_null(strstr(text, "was removed"));
    net_free(n);
}

/* As from a member that has not heard of the node's joining yet. */
static void a_configuration_from_before_a_node_s_time_does_not_remove_it(void **state)
{
    (void)state;
    struct net *n = net_new(39);
    net_form(n, 2);
    struct consensus *first = net_consensus(n, 0);
    struct wire_removed news = {3, *members_log_at(&first->said, first->config_index)};
    net_free(n);

    n = net_new(39);
    net_form(n, 3);
    caretaker_removed(net_consensus(n, 2), &news);
    assert_false(knows_it_is_removed(n, 2));
    news.members.next_node++; /* its id was used up */
    caretaker_removed(net_consensus(n, 2), &news);
    assert_true(knows_it_is_removed(n, 2));
    net_free(n);
}

/* It was down when it happened, and nobody has a connection to it any more. */
static void a_removed_node_that_comes_back_later_learns_it(void **state)
{
    (void)state;
    struct net *n = net_new(38);
    net_form(n, 3);
    net_crash(n, 2, KV_MEM_KILL);
    net_run(n, SECOND);
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 3});
    net_run(n, 70 * SECOND); /* they have stopped looking for it */
    net_start(n, 2, false);
    net_announce(n, 0, 2, "net"); /* it says hello */
    net_run(n, 3 * SECOND);
    assert_true(knows_it_is_removed(n, 2));
    net_free(n);
}

static void a_spare_takes_a_dead_voters_seat_and_leaves_it_the_spares(void **state)
{
    (void)state;
    struct net *n = net_new(39);
    net_set_replace_dead(n, 5000);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    net_crash(n, 1, KV_MEM_KILL);
    net_run(n, 4 * SECOND);
    assert_true(member_of(n, 0, 4).spare);
    net_run(n, 2 * SECOND);
    assert_true(member_of(n, 0, 4).voter);
    assert_true(member_of(n, 0, 2).spare);
    net_crash(n, 2, KV_MEM_KILL); /* and the two that are left decide */
    net_run(n, SECOND);
    assert_true(net_leader(n) == 0 || net_leader(n) == 3);
    net_start(n, 1, false);
    net_start(n, 2, false);
    assert_settles(n);
    assert_true(member_of(n, 0, 2).spare);
    net_free(n);
}

static void without_the_setting_a_dead_voter_keeps_its_seat(void **state)
{
    (void)state;
    struct net *n = net_new(40);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    net_crash(n, 1, KV_MEM_KILL);
    net_run(n, 60 * SECOND);
    assert_true(member_of(n, 0, 2).voter);
    assert_true(member_of(n, 0, 4).spare);
    net_free(n);
}

static void a_changed_address_reaches_all_through_the_log(void **state)
{
    (void)state;
    struct net *n = net_new(41);
    net_form(n, 3);
    net_set_load(n, true, true);
    assert_int_equal(net_leader(n), 0);
    net_run(n, SECOND);
    struct consensus_status *before = net_status(n, 0);
    net_announce(n, 0, 2, "elsewhere");
    net_announce(n, 1, 2, "elsewhere");
    net_run(n, SECOND);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD, AT(3)}); /* it has heard nothing but the log */
    net_run(n, SECOND);
    assert_string_equal(member_of(n, 3, 3).address.host, "elsewhere");
    struct consensus_status *after = net_status(n, 0);
    assert_true(after->raft.config_index > before->raft.config_index);
    const uint64_t index = after->raft.config_index;
    free(before);
    free(after);
    net_run(n, 5 * SECOND); /* once, not again and again */
    after = net_status(n, 0);
    assert_int_equal(after->raft.config_index, index);
    free(after);
    assert_settles(n);
    net_free(n);
}

static void a_learner_is_found_that_comes_to_the_address_being_dialed(void **state)
{
    (void)state;
    struct net *n = net_new(48);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    net_run(n, SECOND);
    net_announce(n, 0, 3, "elsewhere");
    net_crash(n, 3, KV_MEM_KILL);
    net_run(n, SECOND);
    struct admin *add = xcalloc(1, sizeof(*add));
    *add = (struct admin){.op = ADMIN_ADD, AT(3)};
    const struct consensus_mail mail = {.kind = MAIL_ADMIN, .admin = add};
    assert_true(mailbox_send(net_inbox(n, 0), &mail));
    net_run(n, SECOND);
    assert_int_equal(net_consensus(n, 0)->changes[0].step, CHANGE_CONTACT);
    net_announce(n, 0, 3, "net");
    net_run(n, SECOND);
    assert_int_equal(net_consensus(n, 0)->changes[0].node, 4);
    net_start(n, 3, false);
    net_run(n, 3 * SECOND);
    assert_true(member_of(n, 0, 4).voter);
    net_free(n);
    free(add);
}

/* --- digests ---------------------------------------------------------------------------------- */

/* What the shards of slots 0, 1, 2 say that their digests are at index. */
static void digests(struct net *n, uint64_t index, const uint64_t of[3])
{
    for (int slot = 0; slot < 3; slot++) {
        const struct consensus_mail mail = {.kind = MAIL_DIGEST, .index = index, .id = of[slot]};
        assert_true(mailbox_send(net_inbox(n, slot), &mail));
    }
    net_run(n, 3 * SECOND);
}

static bool is_quarantined(struct net *n, int slot)
{
    struct consensus_status *status = net_status(n, slot);
    const bool is = status->quarantined;
    free(status);
    return is;
}

static void who_differs_from_a_majority_is_quarantined(void **state)
{
    (void)state;
    struct net *n = net_new(43);
    net_form(n, 3);
    digests(n, 4096, (const uint64_t[]){5, 5, 5});
    for (int slot = 0; slot < 3; slot++)
        assert_false(is_quarantined(n, slot));
    digests(n, 8192, (const uint64_t[]){6, 6, 7});
    assert_false(is_quarantined(n, 0));
    assert_false(is_quarantined(n, 1));
    assert_true(is_quarantined(n, 2));
    assert_settles(n); /* its log is sound, it goes on */
    net_crash(n, 0, KV_MEM_KILL);
    net_run(n, 2 * SECOND);
    assert_int_equal(net_leader(n), 1); /* and votes, but does not lead */
    net_free(n);
}

static void a_leader_that_is_wrong_hands_over_first(void **state)
{
    (void)state;
    struct net *n = net_new(44);
    net_form(n, 3);
    assert_int_equal(net_leader(n), 0);
    digests(n, 4096, (const uint64_t[]){9, 5, 5});
    assert_true(is_quarantined(n, 0));
    assert_true(net_leader(n) > 0);
    assert_settles(n);
    net_free(n);
}

static void without_a_majority_of_equal_digests_nobody_is_quarantined(void **state)
{
    (void)state;
    struct net *n = net_new(45);
    net_form(n, 3);
    digests(n, 4096, (const uint64_t[]){1, 2, 3});
    net_crash(n, 2, KV_MEM_KILL);
    net_run(n, SECOND);
    for (int slot = 0; slot < 2; slot++) { /* two of three voters that differ: who is right? */
        const struct consensus_mail mail = {
            .kind = MAIL_DIGEST, .index = 8192, .id = (uint64_t)slot};
        assert_true(mailbox_send(net_inbox(n, slot), &mail));
    }
    net_run(n, 3 * SECOND);
    for (int slot = 0; slot < 2; slot++)
        assert_false(is_quarantined(n, slot));
    net_free(n);
}

static void count_alarms(void *count, enum log_level level, const char *line)
{
    *(int *)count += level == LOG_ERROR && strstr(line, "no majority agrees") != NULL;
}

static void spares_that_report_first_raise_no_alarm(void **state)
{
    (void)state;
    int alarms = 0;
    const enum log_level level = log_level();
    struct net *n = net_new(46);
    net_form(n, 2);
    net_start(n, 2, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(2)});
    log_set_level(LOG_ERROR);
    log_set_sink(count_alarms, &alarms);
    const struct consensus_mail mail = {.kind = MAIL_DIGEST, .index = 4096, .id = 5};
    assert_true(mailbox_send(net_inbox(n, 0), &mail));
    assert_true(mailbox_send(net_inbox(n, 2), &mail));
    net_run(n, SECOND);
    const int while_equal = alarms;
    digests(n, 8192, (const uint64_t[]){6, 7, 6});
    log_set_sink(NULL, NULL);
    log_set_level(level);
    assert_int_equal(while_equal, 0);
    assert_int_equal(alarms, 1);
    net_free(n);
}

static int answers_to_lose;

/* Nothing else is lost, and no connection breaks that the asking node would know of. */
static void lose_answers(struct net *n, int slot, const struct wire_frame *f)
{
    (void)slot;
    if (f->type == WIRE_ADMIN_REPLY && answers_to_lose > 0) {
        answers_to_lose--;
        net_lose_frame(n);
    }
}

static void a_forwarded_request_whose_answer_is_lost_gets_it_again(void **state)
{
    (void)state;
    struct net *n = net_new(47);
    net_form(n, 3);
    net_start(n, 3, false);
    net_set_hooks(n, lose_answers, NULL);
    const uint64_t begun_us = net_now_us(n);
    answers_to_lose = 2;
    must(n, 1, &(struct admin){.op = ADMIN_ADD, AT(3)});
    answers_to_lose = 2;
    must(n, 1, &(struct admin){.op = ADMIN_REMOVE, .node = 4}); /* a second one would be refused */
    assert_int_equal(answers_to_lose, 0);
    assert_true(net_now_us(n) - begun_us < 30 * SECOND);
    net_free(n);
}

/* --- a second member is not well -------------------------------------------------------------- */

/* Its log is cut behind its first entry, and it starts with an empty state. */
static void lose_state(struct net *n, int slot)
{
    net_crash(n, slot, KV_MEM_KILL);
    net_run(n, SECOND);
    struct kv_mem_disk *disk = kv_mem_disk_copy(net_disk(n, slot), 7);
    const struct log_store_options options = {.disk = kv_mem_disk(disk), .dir = "node"};
    const struct log_write cut = {.compact_index = 1, .compact_term = 1};
    struct log_store *log;
    struct log_recovered found;
    struct error e;
    assert_int_equal(log_store_open(&options, &log, &found, &e), STATUS_OK);
    assert_int_equal(log_store_write(log, &cut, 1, &e), STATUS_OK);
    log_recovered_clear(&found);
    log_store_close(log);
    net_set_disk(n, slot, disk);
    net_start(n, slot, false);
    net_run(n, SECOND);
    struct consensus_status *status = net_status(n, slot);
    assert_true(status->raft.state_lost);
    free(status);
}

/* The leader would drop its own state for a bad block, and no voter could lead. */
static void a_voter_without_a_state_is_not_taken_to_have_one(void **state)
{
    (void)state;
    struct net *n = net_new(50);
    net_form(n, 3);
    lose_state(n, 1);
    assert_true(snapshot_state_is_elsewhere(net_consensus(n, 0), 2));
    assert_false(snapshot_state_is_elsewhere(net_consensus(n, 0), 3));
    net_free(n);
}

static bool slot_is_to_heal(struct net *n, void *slot)
{
    return net_is_to_heal(n, *(const int *)slot);
}

/* It answers until its process has ended. */
static void a_voter_that_may_heal_is_not_counted_on(void **state)
{
    (void)state;
    struct net *n = net_new(51);
    net_set_auto_heal(n);
    net_form(n, 3);
    digests(n, 4096, (const uint64_t[]){5, 5, 7});
    assert_true(net_is_to_heal(n, 2));
    must_not(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 2}, "do not answer");
    must(n, 0, &(struct admin){.op = ADMIN_TRANSFER, .node = 2});
    must_not(n, 1, &(struct admin){.op = ADMIN_REMOVE, .node = 1}, "do not answer");
    net_free(n);
}

/* Two of four are no majority. */
static void the_next_leader_lets_no_second_voter_heal(void **state)
{
    (void)state;
    struct net *n = net_new(52);
    int first = 2, second = 3;
    net_set_auto_heal(n);
    net_form(n, 4);
    net_consensus(n, first)->digests.is_quarantined = true;
    assert_true(net_run_until(n, 3 * SECOND, slot_is_to_heal, &first));
    net_consensus(n, second)->digests.is_quarantined = true;
    must(n, 0, &(struct admin){.op = ADMIN_TRANSFER, .node = 2});
    assert_false(net_run_until(n, 3 * SECOND, slot_is_to_heal, &second));
    net_free(n);
}

static void the_leader_does_not_leave_the_cluster_to_voters_that_cannot_lead(void **state)
{
    (void)state;
    const struct admin leave = {.op = ADMIN_REMOVE, .node = 1};
    struct net *n = net_new(53);
    net_form(n, 2);
    lose_state(n, 1);
    must_not(n, 0, &leave, "cannot lead");
    net_free(n);

    n = net_new(54);
    net_form(n, 3);
    digests(n, 4096, (const uint64_t[]){5, 5, 7});
    must_not(n, 0, &leave, "cannot lead");
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 2});
    must_not(n, 0, &leave, "cannot lead");
    net_free(n);
}

/* It waits for its seat until it has applied more, or a voter is missing. Both fall silent. */
static void a_silent_learner_is_not_promoted_at_the_cost_of_the_majority(void **state)
{
    (void)state;
    struct net *n = net_new(55);
    net_form(n, 3);
    net_start(n, 3, false);
    net_lag(n, 3, true);
    net_run(n, SECOND);
    struct admin *add = xcalloc(1, sizeof(*add));
    *add = (struct admin){.op = ADMIN_ADD, AT(3)};
    const struct consensus_mail mail = {.kind = MAIL_ADMIN, .admin = add};
    assert_true(mailbox_send(net_inbox(n, 0), &mail));
    net_run(n, SECOND);
    assert_false(member_of(n, 0, 4).voter);
    for (int slot = 2; slot <= 3; slot++)
        for (int other = 0; other < 2; other++) {
            net_cut(n, slot, other, true);
            net_cut(n, other, slot, true);
        }
    net_run(n, 3 * SECOND);
    assert_int_equal(net_leader(n), 0);
    assert_false(member_of(n, 0, 4).voter);
    net_free(n);
    free(add);
}

static void the_lead_is_not_offered_to_a_quarantined_voter(void **state)
{
    (void)state;
    enum { FULL_DISK, WRONG_CLOCK, ASKED, REASONS };
    for (int i = 0; i < 2 * REASONS; i++) {
        const int wrong = 1 + i % 2, reason = i / 2;
        struct net *n = net_new(56);
        net_form(n, 3);
        digests(n, 4096, (const uint64_t[]){5, wrong == 1 ? 7 : 5, wrong == 2 ? 7 : 5});
        if (reason == FULL_DISK)
            kv_mem_disk_set_space(net_disk(n, 0), 0);
        else if (reason == WRONG_CLOCK)
            net_skew(n, 0, 60000);
        else
            must(n, 0, &(struct admin){.op = ADMIN_TRANSFER});
        net_run(n, 12 * SECOND);
        assert_int_equal(net_leader(n), 3 - wrong);
        net_free(n);
    }
}

/* The leader and the quarantined voter are the majority that takes writes. */
static void no_voter_heals_while_another_has_no_room(void **state)
{
    (void)state;
    struct net *n = net_new(57);
    net_set_auto_heal(n);
    net_form(n, 3);
    kv_mem_disk_set_space(net_disk(n, 1), NET_DISK_RESERVE / 4);
    net_run(n, SECOND);
    digests(n, 4096, (const uint64_t[]){5, 5, 7});
    assert_false(net_is_to_heal(n, 2));
    kv_mem_disk_set_space(net_disk(n, 1), 10 * NET_DISK_RESERVE);
    net_run(n, 3 * SECOND);
    assert_true(net_is_to_heal(n, 2));
    net_free(n);
}

/* It has acknowledged entries that the only voter that could lead lacks, and gives it no vote. */
static void a_voter_that_cannot_lead_passes_its_longer_log_on(void **state)
{
    (void)state;
    for (int has_state = 0; has_state < 2; has_state++) {
        struct net *n = net_new(58);
        net_form(n, 3);
        if (has_state)
            digests(n, 4096, (const uint64_t[]){5, 5, 7});
        else
            lose_state(n, 2);
        net_cut(n, 0, 1, true);
        net_set_load(n, true, true);
        net_run(n, SECOND / 10);
        const uint64_t acknowledged = net_view(n, 0).applied_index;
        assert_true(net_view(n, 1).applied_index < acknowledged);
        net_crash(n, 0, KV_MEM_KILL);
        net_run(n, 2 * SECOND);
        assert_int_equal(net_leader(n), 1);
        assert_true(net_view(n, 1).applied_index > acknowledged);
        assert_int_equal(net_consensus(n, 2)->leader_since_us, 0);
        net_free(n);
    }
}

static bool second_follows_third(struct net *n, void *context)
{
    (void)context;
    return net_consensus(n, 1)->leader == net_consensus(n, 2)->identity.node_id;
}

/* A save that meets a bad block would drop the only state. */
static void who_leads_for_an_heir_is_not_taken_to_have_a_state(void **state)
{
    (void)state;
    struct net *n = net_new(60);
    net_form(n, 3);
    lose_state(n, 2);
    net_cut(n, 0, 1, true);
    net_set_load(n, true, true);
    net_run(n, SECOND / 10);
    assert_true(snapshot_state_is_elsewhere(net_consensus(n, 1), 0));
    net_crash(n, 0, KV_MEM_KILL);
    assert_true(net_run_until(n, 2 * SECOND, second_follows_third, NULL));
    assert_false(snapshot_state_is_elsewhere(net_consensus(n, 1), 0));
    net_free(n);
}

/* Of two voters: the leader dies with entries that it has sent and not yet written. */
static void a_leader_returns_beside_a_longer_log_without_a_state(void **state)
{
    (void)state;
    struct net *n = net_new(59);
    net_form(n, 2);
    lose_state(n, 1);
    net_stall(n, 0, true);
    net_set_load(n, true, false);
    net_run(n, SECOND / 10);
    net_crash(n, 0, KV_MEM_KILL);
    net_stall(n, 0, false);
    net_start(n, 0, false);
    net_run(n, 3 * SECOND);
    assert_int_equal(net_leader(n), 0);
    net_free(n);
}

/* The leader's would be the only state. */
static void no_voter_heals_while_another_has_no_state(void **state)
{
    (void)state;
    struct net *n = net_new(62);
    int slot = 2;
    net_set_auto_heal(n);
    net_form(n, 3);
    lose_state(n, 1);
    net_consensus(n, slot)->digests.is_quarantined = true;
    assert_false(net_run_until(n, 3 * SECOND, slot_is_to_heal, &slot));
    net_free(n);
}

/* Else neither would ever be well. */
static void of_two_quarantined_voters_one_heals(void **state)
{
    (void)state;
    struct net *n = net_new(63);
    net_set_auto_heal(n);
    net_form(n, 3);
    for (int slot = 1; slot < 3; slot++)
        net_consensus(n, slot)->digests.is_quarantined = true;
    net_run(n, 3 * SECOND);
    assert_int_equal(net_is_to_heal(n, 1) + net_is_to_heal(n, 2), 1);
    net_free(n);
}

static uint64_t terms_in_a_minute(struct net *n)
{
    net_run(n, 25 * SECOND);
    const uint64_t term = net_view(n, 0).term;
    net_run(n, 60 * SECOND);
    return net_view(n, 0).term - term;
}

static void the_lead_does_not_go_to_and_fro_for_wrong_clocks(void **state)
{
    (void)state;
    struct net *n = net_new(60);
    net_form(n, 3);
    digests(n, 4096, (const uint64_t[]){5, 5, 7}); /* its clock is the only right one */
    net_skew(n, 0, 60000);
    net_skew(n, 1, -60000);
    assert_int_equal(terms_in_a_minute(n), 0);
    net_free(n);
}

static void the_only_voter_with_room_leads_with_a_wrong_clock(void **state)
{
    (void)state;
    struct net *n = net_new(61);
    net_form(n, 3);
    net_skew(n, 2, 60000);
    for (int slot = 0; slot < 2; slot++)
        kv_mem_disk_set_space(net_disk(n, slot), NET_DISK_RESERVE * 3 / 4);
    assert_int_equal(terms_in_a_minute(n), 0);
    assert_int_equal(net_leader(n), 2);
    net_free(n);
}

/* Its requests for votes arrive all the time. */
static void a_voter_that_hears_nobody_gets_no_lead_and_loses_its_seat(void **state)
{
    (void)state;
    struct net *n = net_new(67);
    net_set_replace_dead(n, 20000);
    net_form(n, 3);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    for (int slot = 0; slot < 4; slot++)
        net_cut(n, slot, 1, true);
    net_run(n, SECOND);
    net_skew(n, 0, 60000);
    net_skew(n, 2, -1000);
    net_run(n, 15 * SECOND);
    assert_int_equal(net_leader(n), 2);
    net_run(n, 21 * SECOND);
    assert_true(member_of(n, 2, 4).voter);
    net_free(n);
}

static bool has_other_leader(struct net *n, void *context)
{
    (void)context;
    return net_leader(n) > 0;
}

/* Writes wait while it tries. */
static void a_leader_that_is_wrong_passes_over_a_voter_without_a_state(void **state)
{
    (void)state;
    struct net *n = net_new(68);
    net_form(n, 3);
    lose_state(n, 1);
    for (int slot = 1; slot <= 3; slot++) {
        const struct consensus_mail mail = {.kind = MAIL_DIGEST, .index = 4096, .id = slot < 3};
        assert_true(mailbox_send(net_inbox(n, slot % 3), &mail));
        net_run(n, SECOND / 50);
    }
    net_run_until(n, SECOND / 5, has_other_leader, NULL);
    assert_int_equal(net_leader(n), 2);
    net_free(n);
}

static void of_two_spares_the_one_that_is_well_takes_the_seat(void **state)
{
    (void)state;
    for (int is_full = 0; is_full < 2; is_full++) {
        struct net *n = net_new(66);
        net_set_replace_dead(n, 1000);
        net_form(n, 3);
        for (int slot = 3; slot < 5; slot++) {
            net_start(n, slot, false);
            must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(slot)});
        }
        if (is_full)
            kv_mem_disk_set_space(net_disk(n, 3), NET_DISK_RESERVE / 4);
        else
            net_consensus(n, 3)->digests.is_quarantined = true;
        net_crash(n, 2, KV_MEM_KILL);
        net_run(n, 3 * SECOND);
        assert_true(member_of(n, 0, 5).voter);
        net_free(n);
    }
}

/* The change would wait behind entries that it refuses, and so would all writes. */
static void no_change_rests_on_a_voter_that_lags_for_lack_of_room(void **state)
{
    (void)state;
    struct net *n = net_new(64);
    net_form(n, 3);
    kv_mem_disk_set_space(net_disk(n, 1), NET_DISK_RESERVE / 4);
    net_set_load(n, true, false);
    net_run(n, SECOND / 2);
    net_set_load(n, false, false);
    must_not(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 3}, "no room");
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 2});
    net_free(n);
}

static void a_cluster_of_full_disks_changes_its_members(void **state)
{
    (void)state;
    struct net *n = net_new(65);
    net_form(n, 3);
    for (int slot = 0; slot < 3; slot++)
        kv_mem_disk_set_space(net_disk(n, slot), NET_DISK_RESERVE / 4);
    net_run(n, SECOND);
    net_start(n, 3, false);
    must(n, 0, &(struct admin){.op = ADMIN_ADD_LEARNER, AT(3)});
    must(n, 0, &(struct admin){.op = ADMIN_REMOVE, .node = 3});
    net_free(n);
}

/* It comes late, from a leader of before. The present one counts on the node. */
static void only_the_present_leader_lets_a_node_heal(void **state)
{
    (void)state;
    const struct wire_verdict permission = {.node = 3, .may_heal = true};
    struct net *n = net_new(69);
    net_set_auto_heal(n);
    net_form(n, 3);
    struct consensus *c = net_consensus(n, 2);
    c->digests.is_quarantined = true;
    digest_verdict(c, 2, &permission);
    assert_false(net_is_to_heal(n, 2));
    digest_verdict(c, 1, &permission);
    assert_true(net_is_to_heal(n, 2));
    net_free(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_learner_stays_a_spare_until_it_is_promoted),
        cmocka_unit_test(a_learner_that_gets_a_copy_is_waited_for),
        cmocka_unit_test(a_learner_that_catches_up_late_votes_under_any_leader),
        cmocka_unit_test(a_member_is_replaced_in_one_change),
        cmocka_unit_test(who_replaces_a_spare_is_a_spare),
        cmocka_unit_test(a_spare_replaces_a_voter_that_came_after_it),
        cmocka_unit_test(an_emptied_node_is_replaced_by_itself_under_a_new_id),
        cmocka_unit_test(the_leader_replaces_itself),
        cmocka_unit_test(a_follower_learns_that_its_leader_was_removed_as_it_asked),
        cmocka_unit_test(a_new_node_that_has_died_keeps_no_other_out),
        cmocka_unit_test(a_new_node_that_has_died_is_waited_for_a_minute),
        cmocka_unit_test(a_new_node_that_cannot_reach_the_leader_is_told_of_at_once),
        cmocka_unit_test(a_spare_that_is_dead_is_not_waited_for),
        cmocka_unit_test(a_request_that_is_repeated_waits_for_the_first),
        cmocka_unit_test(a_node_that_cannot_heal_is_tried_seldom_and_lets_others_heal),
        cmocka_unit_test(a_node_that_dies_while_it_heals_lets_others_heal),
        cmocka_unit_test(what_makes_no_sense_is_refused_and_changes_nothing),
        cmocka_unit_test(a_removed_node_learns_it_and_goes_quiet),
        cmocka_unit_test(a_configuration_from_before_a_node_s_time_does_not_remove_it),
        cmocka_unit_test(a_removed_node_that_comes_back_later_learns_it),
        cmocka_unit_test(a_spare_takes_a_dead_voters_seat_and_leaves_it_the_spares),
        cmocka_unit_test(without_the_setting_a_dead_voter_keeps_its_seat),
        cmocka_unit_test(a_changed_address_reaches_all_through_the_log),
        cmocka_unit_test(a_learner_is_found_that_comes_to_the_address_being_dialed),
        cmocka_unit_test(who_differs_from_a_majority_is_quarantined),
        cmocka_unit_test(a_leader_that_is_wrong_hands_over_first),
        cmocka_unit_test(without_a_majority_of_equal_digests_nobody_is_quarantined),
        cmocka_unit_test(spares_that_report_first_raise_no_alarm),
        cmocka_unit_test(a_forwarded_request_whose_answer_is_lost_gets_it_again),
        cmocka_unit_test(a_voter_without_a_state_is_not_taken_to_have_one),
        cmocka_unit_test(a_voter_that_may_heal_is_not_counted_on),
        cmocka_unit_test(the_next_leader_lets_no_second_voter_heal),
        cmocka_unit_test(the_leader_does_not_leave_the_cluster_to_voters_that_cannot_lead),
        cmocka_unit_test(a_silent_learner_is_not_promoted_at_the_cost_of_the_majority),
        cmocka_unit_test(the_lead_is_not_offered_to_a_quarantined_voter),
        cmocka_unit_test(no_voter_heals_while_another_has_no_room),
        cmocka_unit_test(a_voter_that_cannot_lead_passes_its_longer_log_on),
        cmocka_unit_test(who_leads_for_an_heir_is_not_taken_to_have_a_state),
        cmocka_unit_test(a_leader_returns_beside_a_longer_log_without_a_state),
        cmocka_unit_test(no_voter_heals_while_another_has_no_state),
        cmocka_unit_test(of_two_quarantined_voters_one_heals),
        cmocka_unit_test(the_lead_does_not_go_to_and_fro_for_wrong_clocks),
        cmocka_unit_test(the_only_voter_with_room_leads_with_a_wrong_clock),
        cmocka_unit_test(a_voter_that_hears_nobody_gets_no_lead_and_loses_its_seat),
        cmocka_unit_test(a_leader_that_is_wrong_passes_over_a_voter_without_a_state),
        cmocka_unit_test(of_two_spares_the_one_that_is_well_takes_the_seat),
        cmocka_unit_test(no_change_rests_on_a_voter_that_lags_for_lack_of_room),
        cmocka_unit_test(a_cluster_of_full_disks_changes_its_members),
        cmocka_unit_test(only_the_present_leader_lets_a_node_heal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
