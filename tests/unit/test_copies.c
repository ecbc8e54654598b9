/* test_copies.c -- a node is started on an older copy of its directory (node/lives.h): what it has
 * promised since must not be forgotten, though it is a majority's part. */

#include "test.h"

#include <stdlib.h>

#include "base/mailbox.h"
#include "consensus_net.h"
#include "node/consensus_internal.h"

#define SECOND 1000000
#define WORK (SECOND / 10) /* some thousand entries */

static bool is_quarantined(struct net *n, int slot)
{
    struct consensus_status *status = net_status(n, slot);
    const bool is = status->quarantined;
    free(status);
    return is;
}

static uint64_t applied(struct net *n, int slot)
{
    return net_view(n, slot).applied_index;
}

static void work(struct net *n)
{
    net_set_load(n, true, false);
    net_run(n, WORK);
    net_set_load(n, false, false);
    net_run(n, SECOND);
}

/* Nodes 0 and 2 acknowledge what 1 does not know; then 1 and an older copy of 2 are a majority. */
static void an_older_copy_is_known_by_who_has_heard_a_later_life(void **state)
{
    (void)state;
    struct net *n = net_new(1);
    net_form(n, 3);
    net_crash(n, 2, KV_MEM_KILL);
    struct kv_mem_disk *copy = kv_mem_disk_copy(net_disk(n, 2), 7);
    net_start(n, 2, false);
    net_run(n, 2 * SECOND);
    net_crash(n, 1, KV_MEM_KILL);
    const uint64_t before = applied(n, 0);
    work(n);
    assert_true(applied(n, 0) > before + 10);
    net_crash(n, 0, KV_MEM_KILL);
    net_crash(n, 2, KV_MEM_KILL);

    net_set_disk(n, 2, copy);
    net_start(n, 1, false);
    for (int start = 0; start < 3; start++) { /* its boot numbers rise beyond the known one */
        net_start(n, 2, false);
        net_run(n, 3 * SECOND);
        assert_int_equal(net_leader(n), -1);
        assert_true(is_quarantined(n, 2));
        net_crash(n, 2, KV_MEM_KILL);
    }
    net_start(n, 0, false); /* the network of this test compares all entries with what was there */
    assert_true(net_run_until(n, 5 * SECOND, net_is_settled, NULL));
    assert_true(applied(n, 1) > before + 10);
    net_free(n);
}

/* Set back while it ran: its boot numbers go on as if nothing had been. */
static void a_leader_knows_what_a_node_has_acknowledged_and_lost(void **state)
{
    (void)state;
    struct net *n = net_new(2);
    net_form(n, 3);
    const int slot = (net_leader(n) + 1) % 3;
    struct kv_mem_disk *copy = kv_mem_disk_copy(net_disk(n, slot), 7);
    const uint64_t before = applied(n, slot);
    work(n);
    assert_true(applied(n, slot) > before + 10);
    net_crash(n, slot, KV_MEM_KILL);
    net_set_disk(n, slot, copy);
    net_start(n, slot, false);
    net_run(n, 2 * SECOND);
    assert_true(is_quarantined(n, slot));
    net_free(n);
}

/* From a snapshot with its memory: the life is the same, and no LIFE frame shows anything. */
static void a_node_that_is_set_back_within_its_life_finds_out(void **state)
{
    (void)state;
    struct net *n = net_new(2);
    net_set_auto_heal(n);
    net_form(n, 3);
    const int slot = (net_leader(n) + 1) % 3;
    struct kv_mem_disk *copy = kv_mem_disk_copy(net_disk(n, slot), 7);
    const struct lives lives = net_consensus(n, slot)->lives;
    work(n);
    net_crash(n, slot, KV_MEM_KILL);
    net_set_disk(n, slot, copy);
    net_start(n, slot, false);
    net_consensus(n, slot)->lives = lives;
    net_run(n, 2 * SECOND);
    assert_false(lives_refuses(net_consensus(n, net_leader(n)), net_view(n, slot).node));
    assert_true(is_quarantined(n, slot));
    assert_true(net_is_to_heal(n, slot));
    net_free(n);
}

static void one_damaged_heartbeat_sets_nobody_back(void **state)
{
    (void)state;
    struct net *n = net_new(2);
    net_form(n, 3);
    const int slot = (net_leader(n) + 1) % 3;
    struct consensus *c = net_consensus(n, slot);
    const struct raft_message damaged = {
        .type = RAFT_MSG_HEARTBEAT, .term = c->term, .commit_index = 1 << 30};
    struct buf frame = {0};
    wire_encode_raft(&frame, &(struct wire_raft_out){.message = &damaged});
    for (uint64_t i = 1; i <= 5; i++) {
        consensus_receive(c, c->leader, buf_bytes(&frame));
        net_run(n, SECOND / 2);
        assert_int_equal(c->frames_bad, i);
    }
    assert_false(is_quarantined(n, slot));
    buf_clear(&frame);
    net_free(n);
}

/* What it is there for waits for it: a voter is to be replaced by it, or more are wanted. */
static void a_learner_on_an_older_copy_may_heal(void **state)
{
    (void)state;
    struct net *n = net_new(4);
    char text[ADMIN_TEXT_MAX];
    const struct admin add = {.op = ADMIN_ADD_LEARNER, .host = "net", .port = NET_PORT + 3};
    net_set_auto_heal(n);
    net_form(n, 3);
    net_start(n, 3, false);
    assert_true(net_admin(n, net_leader(n), &add, text));
    assert_int_equal(net_view(n, 3).node, 4);
    net_crash(n, 3, KV_MEM_KILL);
    struct kv_mem_disk *copy = kv_mem_disk_copy(net_disk(n, 3), 7);
    net_start(n, 3, false);
    net_run(n, SECOND);
    net_crash(n, 3, KV_MEM_KILL);
    net_set_disk(n, 3, copy);
    net_start(n, 3, false);
    net_run(n, 2 * SECOND);
    assert_true(is_quarantined(n, 3));
    assert_true(net_is_to_heal(n, 3));
    net_free(n);
}

static void no_leave_is_given(struct net *n, int slot, const struct wire_frame *f)
{
    (void)n, (void)slot;
    assert_false(f->type == WIRE_VERDICT && f->verdict.may_heal && f->verdict.node == 2);
}

/* Node 2 waits for node 3 to come back, so that it may heal. That comes as an older copy, and its
 * first frame, by which it is found out, is no sign of life: without node 2 no majority is left. */
static void an_older_copy_does_not_count_as_alive(void **state)
{
    (void)state;
    struct net *n = net_new(5);
    const struct wire_digest wants = {.wants_heal = true};
    const struct raft_config without_2 = {.incoming = {.count = 2, .node = {1, 3}}};
    net_set_auto_heal(n);
    net_form(n, 3);
    net_crash(n, 2, KV_MEM_KILL);
    struct kv_mem_disk *copy = kv_mem_disk_copy(net_disk(n, 2), 7);
    net_start(n, 2, false);
    net_run(n, SECOND);
    net_crash(n, 2, KV_MEM_KILL);
    net_run(n, 2 * SECOND);
    assert_int_equal(net_leader(n), 0);

    struct consensus *c = net_consensus(n, 0);
    net_set_hooks(n, no_leave_is_given, NULL);
    net_set_disk(n, 2, copy);
    net_start(n, 2, false);
    for (int i = 0; i < 100; i++) {
        net_run(n, SECOND / 100);
        digest_receive(c, 2, &wants);
        assert_false(config_can_decide(c, &without_2));
    }
    net_run(n, 2 * SECOND);
    assert_true(net_is_to_heal(n, 2));
    net_free(n);
}

/* As often as it likes, with frames that come late and twice. */
static void a_node_that_restarts_is_itself(void **state)
{
    (void)state;
    struct net *n = net_new(3);
    const struct net_faults faults = {.loss = 5, .twice = 50, .delay_us = 3000, .write_us = 300,
                                      .durable = 100};
    net_form(n, 3);
    net_set_faults(n, &faults);
    for (int i = 0; i < 60; i++) {
        const int slot = i % 3;
        net_crash(n, slot, i % 2 == 0 ? KV_MEM_KILL : KV_MEM_POWER_LOSS);
        net_run(n, prng_below(net_prng(n), SECOND / 2));
        net_start(n, slot, false);
        net_run(n, prng_below(net_prng(n), SECOND));
    }
    net_run(n, 3 * SECOND);
    for (int slot = 0; slot < 3; slot++)
        assert_false(is_quarantined(n, slot));
    net_free(n);
}

static void starts_of_a_peer_do_not_pile_up_behind_a_disk_that_hangs(void **state)
{
    (void)state;
    struct net *n = net_new(5);
    net_form(n, 3);
    net_run(n, SECOND);
    net_stall(n, 1, true);
    for (int i = 0; i < 2 * LOG_LIVES_JOBS_MAX; i++) {
        net_crash(n, 2, KV_MEM_KILL);
        net_start(n, 2, false);
        net_run(n, SECOND / 2);
    }
    const struct consensus *c = net_consensus(n, 1);
    assert_int_equal(c->next_job - c->done_job, LOG_LIVES_JOBS_MAX);
    const uint64_t jobs = c->next_job;
    net_stall(n, 1, false);
    net_run(n, SECOND);
    assert_int_equal(c->done_job, jobs + 1); /* the newest life */
    net_free(n);
}

/* Only the leader of that time knows what it has lost. The next one hears its digests, and nothing
 * else. */
static void an_older_copy_is_not_counted_on_by_a_leader_that_does_not_know_it(void **state)
{
    (void)state;
    struct net *n = net_new(6);
    char text[ADMIN_TEXT_MAX];
    const struct consensus_mail digest = {.kind = MAIL_DIGEST, .index = 1, .id = 5};
    net_form(n, 3);
    struct kv_mem_disk *copy = kv_mem_disk_copy(net_disk(n, 2), 7);
    work(n);
    net_crash(n, 2, KV_MEM_KILL);
    net_set_disk(n, 2, copy);
    net_start(n, 2, false);
    assert_true(mailbox_send(net_inbox(n, 2), &digest));
    net_run(n, 2 * SECOND);
    assert_true(is_quarantined(n, 2));
    assert_true(net_admin(n, 0, &(struct admin){.op = ADMIN_TRANSFER, .node = 2}, text));
    for (int i = 0; i < 10; i++) {
        net_run(n, SECOND / 10);
        assert_false(net_admin(n, 1, &(struct admin){.op = ADMIN_REMOVE, .node = 1}, text));
        assert_int_equal(net_consensus(n, 1)->config.incoming.count, 3);
    }
    net_free(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_older_copy_is_known_by_who_has_heard_a_later_life),
        cmocka_unit_test(a_leader_knows_what_a_node_has_acknowledged_and_lost),
        cmocka_unit_test(a_node_that_is_set_back_within_its_life_finds_out),
        cmocka_unit_test(one_damaged_heartbeat_sets_nobody_back),
        cmocka_unit_test(a_learner_on_an_older_copy_may_heal),
        cmocka_unit_test(an_older_copy_does_not_count_as_alive),
        cmocka_unit_test(a_node_that_restarts_is_itself),
        cmocka_unit_test(starts_of_a_peer_do_not_pile_up_behind_a_disk_that_hangs),
        cmocka_unit_test(an_older_copy_is_not_counted_on_by_a_leader_that_does_not_know_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
