/* test_links.c -- a consensus half offers a link no more than the other end takes. */

#include "test.h"

#include "consensus_net.h"

#include <string.h>

#include "base/mailbox.h"
#include "node/consensus_internal.h"

#define SECOND UINT64_C(1000000)
#define MIB ((size_t)1 << 20)

static struct {
    uint64_t first[NET_NODES]; /* the number that each node proposed first */
    uint32_t same, others;
} proposed;

static void count_proposals(struct net *n, int slot, const struct wire_frame *f)
{
    (void)n;
    if (f->type != WIRE_PROPOSE)
        return;
    if (proposed.first[slot] == 0)
        proposed.first[slot] = f->propose.number;
    if (f->propose.number == proposed.first[slot])
        proposed.same++;
    else
        proposed.others++;
}

static void set_space(struct net *n, uint64_t bytes)
{
    for (int slot = 0; slot < 3; slot++)
        kv_mem_disk_set_space(net_disk(n, slot), bytes);
}

static void a_busy_leader_is_offered_one_batch_only(void **state)
{
    (void)state;
    struct net *n = net_new(1);
    net_form(n, 3);
    net_set_load(n, true, false);
    set_space(n, NET_DISK_RESERVE / 2 - 1);
    net_run(n, 2 * SECOND);
    net_set_hooks(n, count_proposals, NULL);
    net_run(n, SECOND);
    assert_true(proposed.same > 0);
    assert_int_equal(proposed.others, 0);
    set_space(n, UINT64_MAX);
    net_run(n, SECOND);
    assert_true(proposed.others > 0);
    net_set_load(n, false, false);
    assert_true(net_run_until(n, 20 * SECOND, net_is_settled, NULL));
    net_free(n);
}

static const struct relay_flow *flow; /* to node 2, whose connection */
static uint64_t taken;                /* has taken so much of it */

static size_t unsent(void *context, uint64_t to, enum peer_channel channel)
{
    (void)context;
    return to == 2 && channel == CHANNEL_DATA ? flow->given - taken : 0;
}

/* Whether publishers wait after that. */
static bool publish_mib(struct net *n)
{
    const struct consensus_mail mail = {.kind = MAIL_RELAY, .block = block_alloc(MIB)};
    memset(mail.block->data, 0, MIB);
    assert_true(mailbox_send(net_inbox(n, 0), &mail));
    net_run(n, SECOND / 50);
    return net_consensus(n, 0)->is_relay_jammed;
}

static bool waits_after(struct net *n, uint64_t us)
{
    net_run(n, us);
    return net_consensus(n, 0)->is_relay_jammed;
}

static void publishers_wait_for_a_peer_while_it_takes_something(void **state)
{
    (void)state;
    struct net *n = net_new(2);
    net_form(n, 3);
    flow = &peer_find(net_consensus(n, 0), 2)->flow;
    taken = flow->given;
    net_consensus(n, 0)->o.transport.unsent = unsent;
    assert_false(publish_mib(n));
    assert_true(publish_mib(n));
    for (int i = 0; i < 10; i++) {
        taken += MIB / 16;
        assert_true(waits_after(n, SECOND / 2));
    }
    taken += MIB / 2; /* the first is gone */
    assert_false(waits_after(n, SECOND / 50));

    assert_true(publish_mib(n));
    assert_false(waits_after(n, SECOND)); /* it stands still */
    assert_false(publish_mib(n));
    taken += MIB / 16;
    assert_true(waits_after(n, SECOND / 50));
    net_free(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_busy_leader_is_offered_one_batch_only),
        cmocka_unit_test(publishers_wait_for_a_peer_while_it_takes_something),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
