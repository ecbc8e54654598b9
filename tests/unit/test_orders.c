/* test_orders.c -- what a consensus half must do before something else, or not while it lasts: no
 * reply shows it as long as nothing goes wrong in between. */

#include "test.h"

#include "base/panic.h"
#include "consensus_net.h"
#include "node/consensus_internal.h"
#include "node/lease.h"

#define SECOND 1000000

static uint32_t seen; /* what a hook counts */

static struct net *net_of_three(uint64_t seed)
{
    struct net *n = net_new(seed);
    seen = 0;
    net_form(n, 3);
    return n;
}

static int a_follower(const struct net *n)
{
    return (net_leader(n) + 1) % 3;
}

static void ends_well(struct net *n)
{
    assert_true(seen > 0);
    net_set_hooks(n, NULL, NULL);
    net_set_load(n, false, false);
    assert_true(net_run_until(n, 10 * SECOND, net_is_settled, NULL));
    net_free(n);
}

/* --- the lease -------------------------------------------------------------------------------- */

/* Who hears of a commit may acknowledge it: a read by the lease that comes after has to see it. */
static void lease_knows_the_commit(struct net *n, int slot, const struct wire_frame *f)
{
    struct lease_value value;
    if (f->type != WIRE_RAFT || !lease_load(net_lease(n, slot), &value) ||
        value.end_us < net_now_us(n))
        return;
    assert_true(value.commit_index >= f->raft.message.commit_index);
    seen++;
}

static void a_commit_is_in_the_lease_before_anybody_hears_of_it(void **state)
{
    (void)state;
    struct net *n = net_new(41);
    seen = 0;
    net_set_lease(n, 150);
    net_form(n, 3);
    net_set_hooks(n, lease_knows_the_commit, NULL);
    net_set_load(n, true, false);
    net_run(n, SECOND / 10);
    ends_well(n);
}

/* From the entry on that makes a second voter, both of them decide. */
static void only_one_voter_needs_nobody(struct net *n, int slot, const struct wire_frame *f)
{
    struct lease_value value;
    struct raft_status at;
    raft_status(net_consensus(n, slot)->raft, &at);
    const bool is_alone = lease_load(net_lease(n, slot), &value) && value.end_us == LEASE_OF_ONE;
    if (f->type != WIRE_RAFT || !is_alone)
        return;
    assert_int_equal(at.role, RAFT_LEADER);
    assert_int_equal(at.config.incoming.count, 1);
    assert_int_equal(at.config.outgoing.count, 0);
    assert_true(value.commit_index >= f->raft.message.commit_index);
    seen++;
}

static void an_only_voter_reads_by_itself_until_there_is_another(void **state)
{
    (void)state;
    struct lease_value value;
    struct net *n = net_new(46);
    seen = 0;
    net_set_hooks(n, only_one_voter_needs_nobody, NULL);
    net_set_load(n, true, true);
    net_form(n, 1);
    assert_true(lease_load(net_lease(n, 0), &value));
    assert_true(value.end_us == LEASE_OF_ONE);
    net_start(n, 1, false);
    const struct admin add = {ADMIN_ADD, .host = "net", .port = NET_PORT + 1};
    char text[ADMIN_TEXT_MAX];
    assert_true(net_admin(n, 0, &add, text));
    net_run(n, SECOND);
    assert_false(lease_load(net_lease(n, 0), &value));
    ends_well(n);
}

/* --- what is sent ----------------------------------------------------------------------------- */

static void appends_are_of_this_term_and_log(struct net *n, int slot, const struct wire_frame *f)
{
    const struct consensus *c = net_consensus(n, slot);
    const struct raft_message *m = &f->raft.message;
    if (f->type != WIRE_RAFT || m->type != RAFT_MSG_APPEND)
        return;
    assert_int_equal(m->term, c->term);
    for (uint32_t i = 0; i < m->entry_count; i++) {
        struct raft_entry e;
        if (raft_entry_at(c->raft, m->index + 1 + i, &e))
            assert_int_equal(f->raft.entries[i].term, e.term);
    }
    seen++;
}

/* It waited for the disk, and this node lost its office and won it again meanwhile: at the place of
 * its entries there may be others. */
static void a_held_append_dies_with_its_term(void **state)
{
    (void)state;
    struct net *n = net_of_three(42);
    struct consensus *c = net_consensus(n, net_leader(n));
    struct held_message *held = xmalloc(sizeof(*held));
    held->message = (struct raft_message){.type = RAFT_MSG_APPEND, .from = c->identity.node_id,
                                          .to = c->identity.node_id == 1 ? 2 : 1,
                                          .term = c->term - 1};
    queue_push_back(&c->held, &held->node);
    net_set_hooks(n, appends_are_of_this_term_and_log, NULL);
    net_set_load(n, true, false);
    net_run(n, SECOND / 10);
    assert_true(queue_is_empty(&c->held));
    ends_well(n);
}

#define FORGED 4 /* some are not sent anyway, since the cache has moved on */
static uint32_t forged;

/* As if the disk still had what these entries have replaced. */
static void reads_back_what_was_there_before(struct net *n, int slot, struct job *job)
{
    const struct queue *fetches = &net_consensus(n, slot)->fetches;
    for (struct queue_node *at = queue_first(fetches); at != NULL; at = queue_next(fetches, at)) {
        struct fetch *f = container_of(at, struct fetch, node);
        if (&f->job != job || f->peer == 0 || f->block.count == 0 || forged == FORGED)
            continue;
        forged++;
        for (size_t i = 0; i < f->block.count; i++)
            f->block.entries[i].term--;
    }
}

static void entries_read_back_are_compared_with_the_log(void **state)
{
    (void)state;
    struct net *n = net_new(43);
    seen = forged = 0;
    net_set_cache(n, 1);
    net_form(n, 3);
    const int away = a_follower(n);
    net_crash(n, away, KV_MEM_KILL);
    net_set_load(n, true, false);
    net_run(n, SECOND / 10);
    net_set_hooks(n, appends_are_of_this_term_and_log, reads_back_what_was_there_before);
    net_start(n, away, false);
    net_run(n, SECOND);
    assert_int_equal(forged, FORGED);
    ends_well(n);
}

/* --- answers of a former life ----------------------------------------------------------------- */

/* The network still has an answer to the same question of the life before, when less was committed:
 * it comes first. The net of this test fails when a read gets an index that is too old. */
static void an_old_answer_comes_first(struct net *n, int slot, const struct wire_frame *f)
{
    struct consensus *c = net_consensus(n, slot);
    if (f->type != WIRE_READ)
        return;
    const struct wire_read_reply old = {f->read.boot - 1, f->read.read_id, 1, 1, true};
    struct buf frame = {0};
    wire_encode_read_reply(&frame, &old);
    consensus_receive(c, c->leader, buf_bytes(&frame));
    buf_clear(&frame);
    seen++;
}

static void an_answer_to_a_former_life_does_not_count(void **state)
{
    (void)state;
    struct net *n = net_of_three(44);
    const int slot = a_follower(n);
    net_crash(n, slot, KV_MEM_KILL);
    net_start(n, slot, false);
    net_run(n, SECOND);
    net_set_hooks(n, an_old_answer_comes_first, NULL);
    net_set_load(n, true, true);
    net_run(n, SECOND / 10);
    assert_true(net_view(n, slot).reads_ok > 0);
    ends_well(n);
}

/* --- leave to heal ---------------------------------------------------------------------------- */

static uint32_t allowed[NET_NODES + 1]; /* by node */

static void leave_is_given(struct net *n, int slot, const struct wire_frame *f)
{
    (void)n, (void)slot;
    if (f->type == WIRE_VERDICT && f->verdict.may_heal)
        allowed[f->verdict.node]++;
}

/* Who heals throws away all that it has: of three voters only one may, and a learner that does is
 * no candidate for a seat meanwhile. */
static void one_voter_heals_at_a_time_whatever_learners_do(void **state)
{
    (void)state;
    struct net *n = net_new(46);
    char text[ADMIN_TEXT_MAX];
    const struct admin add = {.op = ADMIN_ADD_LEARNER, .host = "net", .port = NET_PORT + 3};
    const struct wire_digest wants = {.wants_heal = true};
    net_set_auto_heal(n);
    net_form(n, 3);
    net_start(n, 3, false);
    assert_int_equal(net_leader(n), 0);
    assert_true(net_admin(n, 0, &add, text));
    net_run(n, SECOND);
    struct consensus *c = net_consensus(n, 0);
    memset(allowed, 0, sizeof(allowed));
    net_set_hooks(n, leave_is_given, NULL);
    assert_true(learner_is_ready(c, 4));
    for (raft_node node = 4; node >= 2; node--)
        digest_receive(c, node, &wants);
    digest_receive(c, 4, &wants);
    digest_receive(c, 2, &wants);
    assert_int_equal(allowed[4], 2);
    assert_int_equal(allowed[3], 1);
    assert_int_equal(allowed[2], 0);
    assert_false(learner_is_ready(c, 4));
    net_free(n);
}

/* --- while a snapshot is put in place --------------------------------------------------------- */

static bool has_more_than_it_mailed(struct net *n, void *context)
{
    const struct consensus *c = net_consensus(n, *(const int *)context);
    struct raft_status at;
    raft_status(c->raft, &at);
    return at.last_index > c->mailed_index;
}

/* The log is about to be cut: what it acknowledged now could be lost with it, and the state that
 * entries would go to is about to be another. */
static void during_an_install_log_and_state_stand_still(void **state)
{
    (void)state;
    struct net *n = net_of_three(45);
    int slot = a_follower(n);
    struct consensus *c = net_consensus(n, slot);
    net_set_load(n, true, false);
    seen = net_run_until(n, SECOND, has_more_than_it_mailed, &slot);
    struct raft_status before, after;
    raft_status(c->raft, &before);
    const raft_index mailed = c->mailed_index;
    c->receive.step = RECEIVE_INSTALL;
    net_run(n, SECOND / 10);
    raft_status(c->raft, &after);
    assert_int_equal(after.last_index, before.last_index);
    assert_int_equal(c->mailed_index, mailed);
    assert_true(c->commit_index > mailed);
    c->receive.step = RECEIVE_IDLE;
    ends_well(n);
}

/* A node that has lost its state may get just the snapshot that its log begins behind. It has
 * acknowledged those entries. */
static void a_snapshot_that_ends_where_the_log_begins_leaves_the_log(void **state)
{
    (void)state;
    struct net *n = net_of_three(47);
    assert_true(net_run_until(n, 10 * SECOND, net_is_settled, NULL));
    struct consensus *c = net_consensus(n, a_follower(n));
    struct raft_status at;
    raft_status(c->raft, &at);
    assert_true(at.last_index >= at.first_index);
    net_stall(n, a_follower(n), true);
    c->receive.step = RECEIVE_CUT;
    c->receive.index = at.first_index - 1;
    snapshot_receive_turn(c);
    assert_int_equal(c->receive.step, RECEIVE_CUTTING);
    assert_true(c->receive.keeps_log);
    net_free(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_commit_is_in_the_lease_before_anybody_hears_of_it),
        cmocka_unit_test(an_only_voter_reads_by_itself_until_there_is_another),
        cmocka_unit_test(a_held_append_dies_with_its_term),
        cmocka_unit_test(entries_read_back_are_compared_with_the_log),
        cmocka_unit_test(an_answer_to_a_former_life_does_not_count),
        cmocka_unit_test(one_voter_heals_at_a_time_whatever_learners_do),
        cmocka_unit_test(during_an_install_log_and_state_stand_still),
        cmocka_unit_test(a_snapshot_that_ends_where_the_log_begins_leaves_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
