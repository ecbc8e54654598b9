/* test_members.c -- reads, leases, handing over, snapshots, and who belongs to the cluster. */

#include "story.h"

#include "base/bytes.h"
#include "core_sim.h"

#define SET(...)                                                               \
    {                                                                          \
        .count = sizeof((const raft_node[]){__VA_ARGS__}) / sizeof(raft_node), \
        .node = {__VA_ARGS__}                                                  \
    }

static void answer_round(struct story *t, raft_node from, uint64_t round)
{
    story_receive(t, &(struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY, .from = from,
                                            .term = story_status(t).term, .round = round});
}

/* A leader of voters 1 .. count whose NOOP, entry 1, is committed. */
static void lead_and_commit(struct story *t, struct story_setup setup)
{
    story_open(t, &setup);
    story_lead(t);
    story_persist(t);
    for (size_t i = 0; i < story_status(t).peer_count; i++)
        story_ack(t, story_status(t).peers[i].node, story_status(t).last_index);
    assert_int_equal(story_status(t).commit_index, story_status(t).last_index);
}

/* Reads */

static void a_read_waits_for_a_quorum_of_its_own_round(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){.voter_count = 5});
    const uint64_t before = t.out.round;
    story_read(&t, 70);
    assert_int_equal(t.out.round, before + 1);
    assert_int_equal(story_count(&t, RAFT_MSG_HEARTBEAT), 4); /* in the same flush */
    assert_int_equal(story_sent(&t, RAFT_MSG_HEARTBEAT, 2)->round, before + 1);
    assert_int_equal(t.out.read_count, 0);
    answer_round(&t, 2, before); /* an answer to what was asked before the read */
    answer_round(&t, 3, before);
    assert_int_equal(t.out.read_count, 0);
    answer_round(&t, 2, before + 1);
    assert_int_equal(t.out.read_count, 0);
    answer_round(&t, 3, before + 1);
    assert_int_equal(t.out.read_count, 1);
    assert_int_equal(t.reads[0].id, 70);
    assert_int_equal(t.reads[0].index, 1);
    assert_true(t.reads[0].ok);
    story_close(&t);
}

static void reads_of_a_turn_share_a_round_and_a_later_answer_serves_them(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    const struct raft_input read = {.type = RAFT_READ, .read_id = 1};
    assert_int_equal(raft_step(t.core, &read, NULL), STATUS_OK);
    story_read(&t, 2);
    assert_int_equal(story_count(&t, RAFT_MSG_HEARTBEAT), 2);
    const uint64_t round = t.out.round;
    story_tick(&t, STORY_HEARTBEAT); /* the answers were lost; the next heartbeat asks again */
    assert_true(t.out.round > round);
    answer_round(&t, 3, t.out.round);
    assert_int_equal(t.out.read_count, 2);
    assert_int_equal(t.reads[0].id, 1);
    assert_int_equal(t.reads[1].id, 2);
    story_close(&t);
}

static void a_read_waits_for_an_entry_of_the_own_term(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1, 1)});
    story_lead(&t);
    story_read(&t, 5);
    answer_round(&t, 2, t.out.round);
    answer_round(&t, 3, t.out.round);
    assert_int_equal(t.out.read_count, 0);
    story_persist(&t);
    story_ack(&t, 2, 3); /* commits the NOOP: now it is known what is committed */
    assert_int_equal(t.out.read_count, 0);
    answer_round(&t, 2, t.out.round);
    assert_int_equal(t.out.read_count, 1);
    assert_int_equal(t.reads[0].index, 3);
    story_close(&t);
}

static void the_only_voter_confirms_reads_at_once(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){.voter_count = 1, .learner_count = 1});
    story_read(&t, 5);
    assert_int_equal(t.out.read_count, 1);
    assert_true(t.reads[0].ok);
    story_close(&t);
}

static void reads_are_bounded(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    for (uint64_t id = 1; id <= RAFT_READS_MAX; id++) {
        story_read(&t, id);
        assert_int_equal(t.status, STATUS_OK);
    }
    story_read(&t, 1000);
    assert_int_equal(t.status, STATUS_BUSY);
    answer_round(&t, 2, t.out.round);
    assert_int_equal(t.out.read_count, RAFT_READS_MAX);
    story_read(&t, 1000);
    assert_int_equal(t.status, STATUS_OK);
    story_close(&t);
}

/* Leases */

static void a_lease_is_a_quorum_of_promises_in_the_own_term(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){.lease_ms = 100, TERMS(1)});
    story_lead(&t);
    assert_int_equal(story_sent(&t, RAFT_MSG_HEARTBEAT, 2)->lease_ms, 100);
    const uint64_t round = t.out.round;
    answer_round(&t, 2, round);
    assert_int_equal(t.out.lease_round, 0); /* nothing of its term is committed yet */
    story_persist(&t);
    story_ack(&t, 2, 2);
    assert_int_equal(t.out.lease_round, round);

    story_input(&t, &(struct raft_input){.type = RAFT_TRANSFER, .node = 2});
    assert_non_null(story_sent(&t, RAFT_MSG_TIMEOUT_NOW, 2));
    assert_int_equal(t.out.lease_round, 0); /* void in the flush that hands over */
    story_tick(&t, STORY_HEARTBEAT);
    assert_int_equal(story_sent(&t, RAFT_MSG_HEARTBEAT, 2)->lease_ms, 0);
    answer_round(&t, 2, t.out.round);
    answer_round(&t, 3, t.out.round);
    assert_int_equal(t.out.lease_round, 0); /* and for the rest of the term */
    story_close(&t);
}

/* Transfer */

static void a_transfer_waits_for_the_target_and_stops_proposals(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    story_propose(&t, 1);
    story_input(&t, &(struct raft_input){.type = RAFT_TRANSFER, .node = 2});
    assert_int_equal(story_count(&t, RAFT_MSG_TIMEOUT_NOW), 0);
    story_propose(&t, 1);
    assert_int_equal(t.status, STATUS_BUSY);
    story_input(&t, &(struct raft_input){.type = RAFT_TRANSFER, .node = 3});
    assert_int_equal(t.status, STATUS_BUSY);
    story_ack(&t, 2, 2);
    assert_non_null(story_sent(&t, RAFT_MSG_TIMEOUT_NOW, 2));
    for (int i = 0; i < STORY_ELECTION; i++) {
        story_tick(&t, 1);
        answer_round(&t, 2, t.out.round);
    }
    assert_int_equal(t.out.role, RAFT_LEADER); /* given up: it goes on */
    story_propose(&t, 1);
    assert_int_equal(t.status, STATUS_OK);
    story_input(&t, &(struct raft_input){.type = RAFT_TRANSFER, .node = 1});
    assert_int_equal(t.status, STATUS_INVALID);
    story_input(&t, &(struct raft_input){.type = RAFT_TRANSFER, .node = 9});
    assert_int_equal(t.status, STATUS_NOT_FOUND);
    story_close(&t);
}

static void a_transfer_does_not_wait_for_what_a_stuck_disk_holds_back(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    raft_index written = 0;
    for (int i = 0; i < RAFT_WRITES_MAX + 3; i++) {
        story_propose(&t, 1);
        written = MAX(written, t.out.write.append_last);
        story_ack(&t, 2, written);
    }
    story_input(&t, &(struct raft_input){.type = RAFT_TRANSFER, .node = 2});
    assert_int_equal(story_count(&t, RAFT_MSG_TIMEOUT_NOW), 0); /* it might need our vote */
    story_ack(&t, 3, written);
    assert_non_null(story_sent(&t, RAFT_MSG_TIMEOUT_NOW, 2));
    story_close(&t);
}

static void timeout_now_skips_the_pre_vote(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1)});
    story_receive(&t, &(struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = 2, .term = 1,
                                             .lease_ms = 1000}); /* a promise does not matter */
    story_receive(&t, &(struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 1});
    assert_int_equal(t.out.role, RAFT_CANDIDATE);
    assert_int_equal(t.out.term, 2);
    assert_true(story_sent(&t, RAFT_MSG_VOTE, 3)->transfer);
    story_close(&t);
}

static void leadership_moves_within_a_moment(void **state)
{
    (void)state;
    const struct raft_options options = {.election_ticks = 10, .heartbeat_ticks = 3,
                                         .append_bytes_max = 1000, .inflight_bytes_max = 5000,
                                         .log_entries_max = 1000, .tick_ms = 10, .lease_ms = 80};
    struct sim *s = sim_new(3, 3, 3, &options);
    sim_run(s, 60);
    struct sim_node *leader = sim_leader(s);
    assert_non_null(leader);
    const raft_node target = leader->id % 3 + 1;
    assert_int_equal(sim_propose(s, leader, 10), STATUS_OK);
    assert_int_equal(sim_step(s, leader, &(struct raft_input){.type = RAFT_TRANSFER,
                                                              .node = target}),
                     STATUS_OK);
    sim_run(s, 4);
    assert_int_equal(sim_leader(s)->id, target);
    assert_int_equal(leader->role, RAFT_FOLLOWER);
    sim_free(s);
}

/* Membership */

static void change(struct story *t, struct raft_config target)
{
    story_input(t, &(struct raft_input){.type = RAFT_CHANGE, .config = &target});
}

static void voters_change_by_way_of_a_joint_configuration(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){.learner_count = 1});
    change(&t, (struct raft_config){.incoming = SET(1, 2, 4)}); /* 3 goes, 4 comes: one change */
    assert_int_equal(t.status, STATUS_OK);
    assert_int_equal(t.first, 2);
    assert_int_equal(t.out.write.config_index, 2);
    assert_int_equal(t.out.write.config->outgoing.count, 3);
    assert_int_equal(t.out.write.config->incoming.count, 3);
    assert_int_equal(story_status(&t).config_index, 2); /* in force at once */
    change(&t, (struct raft_config){.incoming = SET(1, 2, 3, 4)});
    assert_int_equal(t.status, STATUS_BUSY);

    story_persist(&t);
    story_ack(&t, 3, 2); /* 1 and 3: a majority of the old voters only */
    assert_int_equal(story_status(&t).commit_index, 1);
    story_ack(&t, 4, 2); /* 1 and 4: and now of the new ones */
    assert_int_equal(t.out.apply_last, 2);
    assert_int_equal(t.out.write.config_index, 3); /* it leaves by itself */
    assert_int_equal(t.out.write.config->outgoing.count, 0);
    assert_null(story_sent(&t, RAFT_MSG_APPEND, 3)); /* which is no member any more */
    change(&t, (struct raft_config){.incoming = SET(1, 2, 3, 4)});
    assert_int_equal(t.status, STATUS_BUSY);
    story_persist(&t);
    story_ack(&t, 3, 3);
    assert_int_equal(t.status, STATUS_STALE);
    story_ack(&t, 2, 3);
    assert_int_equal(t.out.apply_last, 3);
    change(&t, (struct raft_config){.incoming = SET(1, 2, 4)});
    assert_int_equal(t.status, STATUS_STALE); /* as it is */
    change(&t, (struct raft_config){.incoming = SET(1, 2, 4), .outgoing = SET(9)});
    assert_int_equal(t.status, STATUS_INVALID);
    change(&t, (struct raft_config){.incoming = SET(1, 2, 2)});
    assert_int_equal(t.status, STATUS_INVALID);
    story_close(&t);
}

static void no_change_before_an_entry_of_the_own_term_is_committed(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1)});
    story_lead(&t);
    change(&t, (struct raft_config){.incoming = SET(1, 2)});
    assert_int_equal(t.status, STATUS_BUSY);
    story_close(&t);
}

static void an_append_ends_behind_a_config_entry(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    const struct raft_config target = {.incoming = SET(1, 2, 3), .learners = SET(4)};
    const struct raft_input steps[] = {
        {.type = RAFT_PROPOSE, .size = 1, .kind = RAFT_DATA},
        {.type = RAFT_CHANGE, .config = &target},
        {.type = RAFT_PROPOSE, .size = 1, .kind = RAFT_DATA},
    };
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++)
        assert_int_equal(raft_step(t.core, &steps[i], NULL), STATUS_OK);
    story_propose(&t, 1);
    assert_int_equal(story_count(&t, RAFT_MSG_APPEND), 2 * 2 + 1); /* one greets the learner */
    assert_int_equal(story_sent(&t, RAFT_MSG_APPEND, 2)->entry_count, 2);
    story_close(&t);
}

static void learners_do_not_count(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){.learner_count = 2});
    story_propose(&t, 1);
    story_persist(&t);
    story_ack(&t, 4, 2);
    story_ack(&t, 5, 2);
    assert_int_equal(t.out.apply_last, 0);
    story_read(&t, 1);
    answer_round(&t, 4, t.out.round);
    answer_round(&t, 5, t.out.round);
    assert_int_equal(t.out.read_count, 0);
    story_close(&t);
}

static void a_truncated_configuration_is_out_of_force(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1)});
    const struct raft_config config = {.incoming = SET(1, 2, 3, 4), .outgoing = SET(1, 2, 3)};
    const struct raft_entry entries[] = {{1, 5, RAFT_DATA}, {1, 5, RAFT_CONFIG}, {2, 5, RAFT_DATA}};
    struct raft_message m = {.type = RAFT_MSG_APPEND, .from = 2, .term = 1, .index = 1,
                             .log_term = 1, .entry_count = 2, .entries = entries,
                             .config = &config};
    story_receive(&t, &m);
    assert_int_equal(story_status(&t).config_index, 3);
    assert_int_equal(story_status(&t).config.incoming.count, 4);
    m = (struct raft_message){.type = RAFT_MSG_APPEND, .from = 3, .term = 2, .index = 2,
                              .log_term = 1, .entry_count = 1, .entries = entries + 2};
    story_receive(&t, &m);
    assert_int_equal(t.out.write.truncate_from, 3);
    assert_int_equal(story_status(&t).config_index, 0);
    assert_int_equal(story_status(&t).config.incoming.count, 3);
    assert_int_equal(story_status(&t).peer_count, 2);
    story_close(&t);
}

static void a_leader_that_removes_itself_hands_over(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    change(&t, (struct raft_config){.incoming = SET(2, 3)});
    story_persist(&t);
    story_ack(&t, 2, 2);
    story_ack(&t, 3, 2);
    assert_int_equal(t.out.write.config_index, 3);
    assert_int_equal(t.out.role, RAFT_LEADER); /* it still has to see to it */
    story_persist(&t);
    story_ack(&t, 3, 3);
    assert_int_equal(t.out.role, RAFT_LEADER); /* its own disk does not count */
    story_ack(&t, 2, 3);
    assert_int_equal(t.out.apply_last, 3);
    assert_int_equal(t.out.role, RAFT_FOLLOWER);
    assert_int_equal(story_count(&t, RAFT_MSG_TIMEOUT_NOW), 1);
    story_tick(&t, 10 * STORY_ELECTION);
    assert_int_equal(t.out.role, RAFT_FOLLOWER);
    story_close(&t);
}

/* Without it nobody could win: found by a random run. */
static void a_node_whose_removal_is_not_committed_campaigns(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1)});
    const struct raft_config joint = {.incoming = SET(2, 3), .outgoing = SET(1, 2, 3)};
    const struct raft_config without = {.incoming = SET(2, 3)};
    const struct raft_entry entry = {1, 5, RAFT_CONFIG};
    struct raft_message m = {.type = RAFT_MSG_APPEND, .from = 2, .term = 1, .index = 1,
                             .log_term = 1, .entry_count = 1, .entries = &entry,
                             .config = &joint};
    story_receive(&t, &m);
    m.index = 2;
    m.config = &without;
    m.commit_index = 2;
    story_receive(&t, &m);
    assert_false(story_status(&t).is_voter);
    story_lead(&t); /* by the votes of 2 and 3, not its own */
    story_ack(&t, 2, 4);
    story_ack(&t, 3, 4);
    assert_int_equal(t.out.apply_last, 4);
    assert_int_equal(t.out.role, RAFT_FOLLOWER);
    story_close(&t);
}

/* Snapshots */

static void a_peer_behind_the_log_gets_a_snapshot(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){.base = 100, .base_term = 3, .current_term = 3});
    story_lead(&t);
    story_persist(&t);
    const raft_term term = t.out.term;
    story_ack(&t, 2, 101);
    story_receive(&t, &(struct raft_message){.type = RAFT_MSG_APPEND_REPLY, .from = 3,
                                             .term = term, .reject = true, .round = 100,
                                             .index = 5, .log_term = 1});
    assert_int_equal(t.out.snapshot_to.count, 1);
    assert_int_equal(t.out.snapshot_to.node[0], 3);
    assert_int_equal(story_status(&t).peers[1].state, PROGRESS_SNAPSHOT);
    story_propose(&t, 1);
    assert_null(story_sent(&t, RAFT_MSG_APPEND, 3)); /* paused */
    assert_int_equal(t.out.snapshot_to.count, 0);    /* asked once */
    story_tick(&t, STORY_HEARTBEAT);
    assert_non_null(story_sent(&t, RAFT_MSG_HEARTBEAT, 3));
    answer_round(&t, 2, t.out.round);

    story_input(&t, &(struct raft_input){.type = RAFT_SNAPSHOT_ENDED, .node = 3, .ok = false});
    assert_int_equal(t.out.snapshot_to.count, 0);
    for (int i = 0; i < STORY_ELECTION && t.out.snapshot_to.count == 0; i++) {
        answer_round(&t, 2, t.out.round);
        story_tick(&t, 1);
    }
    assert_int_equal(t.out.snapshot_to.count, 1); /* again, after a pause */

    story_receive(&t, &(struct raft_message){.type = RAFT_MSG_SNAPSHOT_REPLY, .from = 3,
                                             .term = term, .index = 101});
    story_input(&t, &(struct raft_input){.type = RAFT_SNAPSHOT_ENDED, .node = 3, .ok = true});
    assert_int_equal(story_status(&t).peers[1].match_index, 101);
    assert_int_not_equal(story_status(&t).peers[1].state, PROGRESS_SNAPSHOT);
    story_close(&t);
}

static void install(struct story *t, raft_index index, raft_term term)
{
    const struct raft_config config = {.incoming = SET(1, 2, 3, 4)};
    struct raft_message header = {.type = RAFT_MSG_SNAPSHOT, .from = 2, .term = 5,
                                  .index = index, .log_term = term, .config = &config};
    story_receive(t, &header);
    if (t->status == STATUS_OK)
        story_input(t, &(struct raft_input){.type = RAFT_SNAPSHOT_INSTALLED, .index = index,
                                            .term = term, .config = &config});
}

/* Both within one turn: what the snapshot has replaced is not to be cut any more. */
static void a_truncation_ends_before_an_installed_snapshot(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1, 2, 2, 2), .current_term = 5});
    const struct raft_entry other = {.term = 5, .size = 10, .kind = RAFT_DATA};
    const struct raft_message append = {.type = RAFT_MSG_APPEND, .from = 2, .to = 1, .term = 5,
                                        .index = 2, .log_term = 2, .entries = &other,
                                        .entry_count = 1};
    const struct raft_input received = {.type = RAFT_RECEIVE, .message = &append};
    assert_int_equal(raft_step(t.core, &received, &t.first), STATUS_OK); /* cuts 3 and 4 */
    const struct raft_config config = {.incoming = SET(1, 2, 3)};
    story_input(&t, &(struct raft_input){.type = RAFT_SNAPSHOT_INSTALLED, .index = 3, .term = 5,
                                         .config = &config});
    assert_int_equal(t.status, STATUS_OK);
    assert_int_equal(t.out.write.truncate_from, 4);
    story_close(&t);
}

static void an_installed_snapshot_keeps_what_follows_it(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1, 2, 2, 2), .current_term = 5});
    install(&t, 3, 2); /* the log holds (3, 2): 4 stays, for it has been acknowledged */
    struct raft_status s = story_status(&t);
    assert_int_equal(s.first_index, 4);
    assert_int_equal(s.last_index, 4);
    assert_int_equal(s.commit_index, 3);
    assert_int_equal(s.persisted_index, 4);
    assert_int_equal(s.config.incoming.count, 4);
    assert_int_equal(story_sent(&t, RAFT_MSG_SNAPSHOT_REPLY, 2)->index, 3);
    assert_int_equal(t.out.apply_last, 0); /* the machine has it already */
    story_close(&t);

    story_open(&t, &(struct story_setup){TERMS(1, 2, 2, 2), .current_term = 5});
    install(&t, 3, 4); /* another term there: nothing of the log is kept */
    s = story_status(&t);
    assert_int_equal(s.first_index, 4);
    assert_int_equal(s.last_index, 3);
    assert_int_equal(s.last_term, 4);
    assert_int_equal(t.out.write.id, 0); /* the driver has done it */
    install(&t, 2, 2);
    assert_int_equal(t.status, STATUS_STALE); /* not needed */
    assert_int_equal(story_sent(&t, RAFT_MSG_SNAPSHOT_REPLY, 2)->index, 3);
    story_close(&t);
}

static void a_node_without_its_state_asks_beside_replication(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){.base = 10, .base_term = 2, TERMS(2, 2, 2),
                                         .current_term = 5, .state_lost = true});
    const struct raft_entry entry = {5, 5, RAFT_DATA};
    story_receive(&t, &(struct raft_message){.type = RAFT_MSG_APPEND, .from = 2, .term = 5,
                                             .index = 13, .log_term = 2, .entry_count = 1,
                                             .entries = &entry, .commit_index = 12});
    assert_int_equal(t.out.apply_last, 0);
    assert_int_equal(story_status(&t).commit_index, 10);
    const struct raft_message *reply = story_sent(&t, RAFT_MSG_APPEND_REPLY, 2);
    assert_int_equal(reply->index, 14); /* it acknowledges */
    assert_true(reply->want_snapshot);
    install(&t, 12, 2);
    assert_int_equal(story_status(&t).commit_index, 12);
    assert_int_equal(story_status(&t).last_index, 14);
    assert_false(story_status(&t).state_lost);
    story_heartbeat(&t, 2, 5);
    assert_false(story_sent(&t, RAFT_MSG_HEARTBEAT_REPLY, 2)->want_snapshot);
    story_close(&t);

    story_open(&t, &(struct story_setup){.base = 10, .base_term = 2, TERMS(2), .current_term = 5,
                                         .state_lost = true});
    install(&t, 10, 2); /* one that ends where the log begins is welcome too */
    assert_false(story_status(&t).state_lost);
    assert_int_equal(story_status(&t).last_index, 11);
    story_close(&t);

    struct story leader;
    lead_and_commit(&leader, (struct story_setup){0});
    story_receive(&leader, &(struct raft_message){.type = RAFT_MSG_APPEND_REPLY, .from = 2,
                                                  .term = leader.out.term, .index = 1,
                                                  .want_snapshot = true});
    assert_int_equal(leader.out.snapshot_to.count, 1);
    assert_int_equal(story_status(&leader).peers[0].state, PROGRESS_REPLICATE); /* no pause */
    story_close(&leader);
}

/* Found by a random run: the stream would have gone out as if by a leader of the new term. */
static void a_leader_that_steps_down_asks_for_no_snapshot(void **state)
{
    (void)state;
    struct story t;
    lead_and_commit(&t, (struct story_setup){0});
    const struct raft_message want = {.type = RAFT_MSG_APPEND_REPLY, .from = 2, .to = 1,
                                      .term = t.out.term, .index = 1, .want_snapshot = true};
    const struct raft_input input = {.type = RAFT_RECEIVE, .message = &want};
    assert_int_equal(raft_step(t.core, &input, NULL), STATUS_OK);
    story_heartbeat(&t, 3, t.out.term + 1);
    assert_int_equal(t.out.role, RAFT_FOLLOWER);
    assert_int_equal(t.out.snapshot_to.count, 0);
    story_close(&t);
}

static void a_learner_forgets_a_silent_leader(void **state)
{
    (void)state;
    struct story t;
    story_open(&t, &(struct story_setup){TERMS(1), .self = 4, .learner_count = 1});
    for (int times = 0; times < 2; times++) {
        story_heartbeat(&t, 2, 1);
        story_tick(&t, STORY_ELECTION);
        assert_int_equal(story_status(&t).leader, 2);
        story_tick(&t, STORY_ELECTION);
        assert_int_equal(story_status(&t).leader, 0);
        assert_int_equal(story_status(&t).role, RAFT_FOLLOWER);
        assert_int_equal(story_status(&t).term, 1);
    }
    story_close(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_waits_for_a_quorum_of_its_own_round),
        cmocka_unit_test(reads_of_a_turn_share_a_round_and_a_later_answer_serves_them),
        cmocka_unit_test(a_read_waits_for_an_entry_of_the_own_term),
        cmocka_unit_test(the_only_voter_confirms_reads_at_once),
        cmocka_unit_test(reads_are_bounded),
        cmocka_unit_test(a_lease_is_a_quorum_of_promises_in_the_own_term),
        cmocka_unit_test(a_transfer_waits_for_the_target_and_stops_proposals),
        cmocka_unit_test(a_transfer_does_not_wait_for_what_a_stuck_disk_holds_back),
        cmocka_unit_test(timeout_now_skips_the_pre_vote),
        cmocka_unit_test(leadership_moves_within_a_moment),
        cmocka_unit_test(voters_change_by_way_of_a_joint_configuration),
        cmocka_unit_test(no_change_before_an_entry_of_the_own_term_is_committed),
        cmocka_unit_test(an_append_ends_behind_a_config_entry),
        cmocka_unit_test(learners_do_not_count),
        cmocka_unit_test(a_truncated_configuration_is_out_of_force),
        cmocka_unit_test(a_leader_that_removes_itself_hands_over),
        cmocka_unit_test(a_node_whose_removal_is_not_committed_campaigns),
        cmocka_unit_test(a_peer_behind_the_log_gets_a_snapshot),
        cmocka_unit_test(a_truncation_ends_before_an_installed_snapshot),
        cmocka_unit_test(an_installed_snapshot_keeps_what_follows_it),
        cmocka_unit_test(a_node_without_its_state_asks_beside_replication),
        cmocka_unit_test(a_leader_that_steps_down_asks_for_no_snapshot),
        cmocka_unit_test(a_learner_forgets_a_silent_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
