/* test_install.c -- the order to put a snapshot in place waits for what came before it: the data
 * half on the fake consensus of shard_world.h. Most snapshots here came too late, so that the
 * answer is all that is to be seen. */

#include "test.h"

#include <stdio.h>

#include "shard_world.h"

#include "base/mailbox.h"
#include "kv/state_store.h"
#include "node/block.h"

static void order(struct sw_world *w, uint64_t index)
{
    const struct shard_mail m = {.kind = MAIL_INSTALL, .index = index, .term = w->term};
    assert_true(mailbox_send(w->to_shard, &m));
}

/* Whether the shard has answered it; all else that it says is passed over. */
static bool is_answered(struct sw_world *w)
{
    struct consensus_mail m;
    bool found = false;
    while (mailbox_receive(w->to_consensus, &m, 1) == 1) {
        found = found || m.kind == MAIL_INSTALLED;
        block_unref(m.block);
    }
    return found;
}

/* It writes rows of the old state, and would write them into the new one. */
static void an_install_waits_for_a_flush_that_runs(void **state)
{
    (void)state;
    struct sw_world w;
    sw_init(&w, 1 << 20, 64);
    sw_lead(&w);
    sw_write(&w, NULL, "SET k v");
    sw_settle(&w);
    assert_false(shard_flush(w.shard));
    assert_non_null(w.job);
    order(&w, w.applied);
    for (int i = 0; i < 2; i++) { /* the worker's half, and the loop's */
        sw_turn(&w);
        assert_false(is_answered(&w));
        sw_work(&w);
    }
    sw_turn(&w);
    assert_true(is_answered(&w));
    sw_clear(&w);
}

/* Else the entries up to it would be passed over, and their clients not answered. */
static void an_install_waits_for_entries_mailed_before_it(void **state)
{
    (void)state;
    enum { ENTRIES = 5 };
    struct sw_world w;
    sw_init(&w, 1 << 20, 64);
    sw_lead(&w);
    const uint64_t before = w.applied;
    for (int i = 0; i < ENTRIES; i++) {
        sw_write(&w, NULL, "INCR n");
        sw_turn(&w);
        sw_receive(&w, 100);
        sw_append(&w, 100);
    }
    sw_commit(&w, w.log_count);
    assert_true(w.commit > before);
    sw_mail(&w, 100);
    order(&w, w.commit);
    w.look_us = 10000; /* an entry takes a whole turn */
    struct shard_status at;
    bool answered = false;
    for (int turns = 0; !answered && turns < 10 * ENTRIES; turns++) {
        sw_turn(&w);
        answered = is_answered(&w);
        shard_status(w.shard, &at);
        assert_true(!answered || at.applied_index == w.commit);
    }
    assert_true(answered);
    w.look_us = 0;
    sw_clear(&w);
}

/* The state becomes the snapshot in incoming; the node starts anew with none, on a full disk. */
static void start_behind_a_snapshot(struct sw_world *w)
{
    struct disk *disk = kv_mem_disk(w->disk);
    char path[DISK_PATH_MAX];
    while (!shard_flush(w->shard))
        sw_settle(w);
    assert_int_equal(state_store_checkpoint(w->store, 1, path, NULL), STATUS_OK);
    assert_int_equal(disk_rename(disk, path, "node/snapshot", NULL), STATUS_OK);
    assert_int_equal(disk_remove(disk, "node/state/CURRENT", NULL), STATUS_OK);
    w->options.disk = disk;
    w->options.dir = "node";
    w->options.disk_reserve = 1 << 30;
    kv_mem_disk_set_space(w->disk, 1 << 20);
    sw_crash(w, KV_MEM_KILL);
    assert_int_equal(disk_rename(disk, "node/snapshot", state_store_incoming(w->store), NULL),
                     STATUS_OK);
}

static void an_install_does_not_wait_for_entries_that_find_no_room(void **state)
{
    (void)state;
    struct sw_world w;
    struct shard_status at;
    sw_init(&w, 64 << 10, 64);
    sw_lead(&w);
    for (int i = 0; i < 30; i++) {
        char text[64];
        snprintf(text, sizeof(text), "SETRANGE key:%d 10000 x", i);
        sw_write(&w, NULL, text);
        sw_settle(&w);
    }
    start_behind_a_snapshot(&w);
    for (int i = 0; i < 20; i++) {
        sw_round(&w);
        sw_work(&w);
    }
    assert_true(w.applied < w.mailed);
    order(&w, w.commit);
    sw_turn(&w);
    assert_true(is_answered(&w));
    shard_status(w.shard, &at);
    assert_int_equal(at.applied_index, w.commit);
    assert_int_equal(at.digest, sw_replay_digest(&w));
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_install_waits_for_a_flush_that_runs),
        cmocka_unit_test(an_install_waits_for_entries_mailed_before_it),
        cmocka_unit_test(an_install_does_not_wait_for_entries_that_find_no_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
