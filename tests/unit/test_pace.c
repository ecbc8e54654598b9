/* test_pace.c -- nodes that apply at different speeds, and the batches that they may seal. */

#include "test.h"

#include <stdlib.h>

#include "node/consensus_internal.h"

enum { NODES_MAX = 5, TICK_MS = 10, HEARTBEAT_TICKS = 5, SECOND = 1000 / TICK_MS };
enum { QUICK = 100, SLOW = 10 }; /* entries a tick */

/* Node 0 leads. An entry is committed as soon as it is sealed. */
struct world {
    struct consensus *nodes;
    int count;
    uint64_t speed[NODES_MAX];
    bool writes[NODES_MAX], is_silent[NODES_MAX], is_old[NODES_MAX];
    uint64_t tick, commit, known[NODES_MAX];
};

static void begin(struct world *w)
{
    w->nodes = xcalloc((size_t)w->count, sizeof(*w->nodes));
    for (int i = 0; i < w->count; i++) {
        struct consensus *c = &w->nodes[i];
        c->o = (struct consensus_options){
            .tick_ms = TICK_MS, .heartbeat_ticks = HEARTBEAT_TICKS, .election_ticks = 20};
        c->identity.node_id = (raft_node)i + 1;
        c->role = i == 0 ? RAFT_LEADER : RAFT_FOLLOWER;
        c->leader = 1;
        c->applied_index = w->commit = w->known[i] = 1;
        for (int j = 0; j < w->count; j++) {
            node_set_add(&c->config.incoming, (raft_node)j + 1);
            c->peers[j].node = j == i ? 0 : (raft_node)j + 1;
            c->peers[j].up[CHANNEL_CONTROL] = true;
        }
    }
}

static void send(struct world *w, enum raft_message_type type, int from, int to)
{
    struct raft_message m = {.type = type, .from = (raft_node)from + 1};
    if (!w->is_old[from])
        pace_tell(&w->nodes[from], &m);
    pace_heard(&w->nodes[to], &m);
    assert_int_equal(m.index, 0);
}

/* Its clients keep it busy: as many batches as it applies itself. */
static void write_batches(struct world *w, int i)
{
    struct consensus *c = &w->nodes[i];
    uint64_t count = w->speed[i] - MIN(w->speed[i], w->commit - c->applied_index);
    if (c->pace.batch_max != 0)
        count = MIN(count, c->pace.batch_max - c->batches_last);
    c->batches_last += count;
    w->known[i] = w->commit += count;
}

static void tick(struct world *w)
{
    w->tick++;
    for (int n = 0; n < w->count; n++) {
        const int i = (int)((w->tick + (uint64_t)n) % (uint64_t)w->count);
        struct consensus *c = &w->nodes[i];
        c->now_us = w->tick * TICK_MS * 1000;
        if (w->writes[i])
            write_batches(w, i);
        c->applied_index = MIN(c->applied_index + w->speed[i], i == 0 ? w->commit : w->known[i]);
        pace_tick(c);
    }
    for (int i = 1; i < w->count && w->tick % HEARTBEAT_TICKS == 0; i++) {
        if (w->is_silent[i])
            continue;
        w->known[i] = w->commit;
        send(w, RAFT_MSG_HEARTBEAT, 0, i);
        send(w, RAFT_MSG_HEARTBEAT_REPLY, i, 0);
    }
}

struct outcome {
    uint64_t rate;          /* entries a tick */
    uint64_t backlog_ticks; /* of the last node, at most */
};

static struct outcome run(struct world *w, uint64_t ticks)
{
    const int last = w->count - 1;
    const uint64_t before = w->commit;
    uint64_t backlog = 0;
    for (uint64_t i = 0; i < ticks; i++) {
        tick(w);
        backlog = MAX(backlog, w->commit - w->nodes[last].applied_index);
    }
    return (struct outcome){(w->commit - before) / ticks, backlog / w->speed[last]};
}

static void assert_is_paced(struct world w)
{
    begin(&w);
    run(&w, 20 * SECOND);
    const struct outcome o = run(&w, 60 * SECOND);
    assert_in_range(o.rate, SLOW * 7 / 10, SLOW);
    assert_in_range(o.backlog_ticks, 0, SECOND);
    for (int i = 0; i < w.count; i++)
        assert_int_equal(w.nodes[i].pace.ticks > 0, w.writes[i]);
    free(w.nodes);
}

static void a_quick_leader_keeps_to_its_followers(void **state)
{
    (void)state;
    assert_is_paced((struct world){.count = 3, .speed = {QUICK, SLOW, SLOW}, .writes = {true}});
}

static void a_quick_node_without_writers_counts_no_wait(void **state)
{
    (void)state;
    assert_is_paced(
        (struct world){.count = 5, .speed = {QUICK, QUICK, SLOW, SLOW, SLOW}, .writes = {true}});
}

static void a_quick_follower_keeps_to_the_others(void **state)
{
    (void)state;
    assert_is_paced(
        (struct world){.count = 3, .speed = {SLOW, QUICK, SLOW}, .writes = {false, true}});
}

static void two_quick_nodes_of_five_keep_to_the_others(void **state)
{
    (void)state;
    assert_is_paced((struct world){
        .count = 5, .speed = {QUICK, QUICK, SLOW, SLOW, SLOW}, .writes = {true, true}});
}

/* Then the majority's index leaps ahead to the leader's own, and falls back. */
static void followers_that_fall_silent_at_times_are_waited_for(void **state)
{
    (void)state;
    struct world w = {.count = 3, .speed = {2 * SLOW, SLOW, SLOW}, .writes = {true}};
    begin(&w);
    for (int i = 0; i < 40; i++) {
        w.is_silent[1] = true;
        run(&w, i % 10 == 0 ? 3 * SECOND / 2 : SECOND / 2);
        w.is_silent[1] = false;
        assert_in_range(run(&w, SECOND).backlog_ticks, 0, 2 * SECOND);
    }
    free(w.nodes);
}

static void assert_is_free(struct world w)
{
    begin(&w);
    assert_int_equal(run(&w, 20 * SECOND).rate, QUICK);
    assert_int_equal(w.nodes[0].pace.ticks, 0);
    free(w.nodes);
}

static void a_slow_minority_holds_nobody(void **state)
{
    (void)state;
    assert_is_free((struct world){.count = 3, .speed = {QUICK, QUICK, SLOW}, .writes = {true}});
}

static void who_does_not_tell_counts_as_up_to_date(void **state)
{
    (void)state;
    const struct world w = {.count = 3, .speed = {QUICK, SLOW, SLOW}, .writes = {true}};
    struct world dead = w, old = w;
    dead.is_silent[1] = old.is_old[1] = true;
    assert_is_free(dead);
    assert_is_free(old);
}

static void the_limit_ends_with_its_cause(void **state)
{
    (void)state;
    for (int dies = 0; dies < 2; dies++) {
        struct world w = {.count = 3, .speed = {QUICK, SLOW, SLOW}, .writes = {true}};
        begin(&w);
        run(&w, 3 * SECOND);
        assert_int_not_equal(w.nodes[0].pace.batch_max, 0);
        w.is_silent[1] = dies;
        w.speed[1] = QUICK;
        run(&w, 4 * SECOND);
        assert_int_equal(w.nodes[0].pace.batch_max, 0);
        assert_int_equal(w.nodes[0].peers[1].late_since_us, 0);
        assert_int_not_equal(w.nodes[0].peers[2].late_since_us, 0);
        free(w.nodes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quick_leader_keeps_to_its_followers),
        cmocka_unit_test(a_quick_node_without_writers_counts_no_wait),
        cmocka_unit_test(a_quick_follower_keeps_to_the_others),
        cmocka_unit_test(two_quick_nodes_of_five_keep_to_the_others),
        cmocka_unit_test(followers_that_fall_silent_at_times_are_waited_for),
        cmocka_unit_test(a_slow_minority_holds_nobody),
        cmocka_unit_test(who_does_not_tell_counts_as_up_to_date),
        cmocka_unit_test(the_limit_ends_with_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
