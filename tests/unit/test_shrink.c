/* test_shrink.c -- when the data loop asks the store for compactions, and flushes wait for them. */

#include "test.h"

#include <stdio.h>

#include "base/mailbox.h"
#include "keyspace/cache.h"
#include "kv/kv_backend.h"
#include "node/shard_internal.h"
#include "node/wire.h"
#include "shard_world.h"

#define KEYS 3000
#define LEVELS 3 /* so many compactions bring all files to the last one */
#define RESERVE_BYTES ((uint64_t)1 << 30)
#define BACKLOG_BYTES ((int64_t)2 << 30)

static unsigned compactions, sweeps;
static bool is_held;

static bool count_compaction(struct kv *kv)
{
    (void)kv;
    assert_false(is_held);
    compactions++;
    return true;
}

static uint64_t tell_input(struct kv *kv)
{
    (void)kv;
    return compactions < LEVELS ? 1 << 20 : 0;
}

static enum status note_hold(struct kv *kv, bool holds, struct error *e)
{
    (void)kv;
    (void)e;
    is_held = holds;
    return STATUS_OK;
}

static enum status count_sweep(struct kv *kv, struct error *e)
{
    (void)kv;
    (void)e;
    sweeps++;
    return STATUS_OK;
}

static uint64_t paused_us;

static uint64_t tell_delay(struct kv *kv, int64_t room)
{
    (void)kv;
    return room < BACKLOG_BYTES ? 1 << 20 : 0; /* a microsecond for each byte */
}

static bool count_pause(void *context, uint64_t us)
{
    (void)context;
    assert_in_range(us, 1, 50000);
    paused_us += us;
    return true;
}

static void begin(struct sw_world *w)
{
    static struct kv_ops ops;
    sw_init(w, 16 << 20, 64);
    w->options.disk = kv_mem_disk(w->disk);
    w->options.dir = "node";
    w->options.disk_reserve = RESERVE_BYTES;
    w->options.workers.pause = count_pause;
    sw_crash(w, KV_MEM_POWER_LOSS);
    struct kv *kv = state_store_kv(w->store);
    ops = *kv->ops;
    ops.compact_step = count_compaction;
    ops.compaction_bytes = tell_input;
    ops.hold_compactions = note_hold;
    ops.remove_dead_files = count_sweep;
    ops.ingest_delay_us = tell_delay;
    kv->ops = &ops;
    paused_us = 0;
    compactions = sweeps = 0;
    is_held = false;
    sw_lead(w);
}

static void pass_seconds(struct sw_world *w, int count)
{
    for (int i = 0; i < count; i++) {
        w->now_us += 1000000;
        sw_settle(w);
    }
}

static void be_nearly_full(struct sw_world *w, uint64_t free_bytes)
{
    kv_mem_disk_set_space(w->disk, free_bytes);
    w->space_own = SPACE_LOW;
    w->status_due = true;
    sw_settle(w);
}

/* The command, for each key of [from, to). */
static void write_each(struct sw_world *w, const char *command, int from, int to)
{
    for (int i = from; i < to; i++) {
        char text[64];
        snprintf(text, sizeof(text), "%s key:%d", command, i);
        sw_write(w, NULL, text);
    }
    sw_settle(w);
}

/* Then a flush, and time for what follows from it. */
static void change(struct sw_world *w, const char *command, int from, int to)
{
    write_each(w, command, from, to);
    assert_false(shard_flush(w->shard));
    sw_settle(w);
    assert_true(shard_flush(w->shard));
    pass_seconds(w, 1);
}

static void tombstones_of_several_flushes_call_for_one_compaction(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    change(&w, "DEL", 0, KEYS / 4);
    assert_int_equal(compactions, 0);
    change(&w, "DEL", KEYS / 4, KEYS / 2);
    assert_int_equal(compactions, 1);
    change(&w, "DEL", KEYS / 2, KEYS / 2 + 1);
    assert_int_equal(compactions, 1);
    sw_clear(&w);
}

static void tombstones_call_for_a_compaction_once_there_is_room(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    kv_mem_disk_set_space(w.disk, RESERVE_BYTES + 1);
    change(&w, "DEL", 0, KEYS / 2);
    assert_int_equal(compactions, 0);
    kv_mem_disk_set_space(w.disk, 2 * RESERVE_BYTES);
    pass_seconds(&w, 3);
    assert_int_equal(compactions, 1);
    sw_clear(&w);
}

static void held_compactions_go_on_without_another_flush(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    kv_mem_disk_set_space(w.disk, RESERVE_BYTES / 4 + 20000);
    change(&w, "DEL", 0, 1);
    assert_true(is_held);
    kv_mem_disk_set_space(w.disk, 2 * RESERVE_BYTES);
    pass_seconds(&w, 1);
    assert_false(is_held);
    assert_int_equal(compactions, 0);
    sw_clear(&w);
}

/* Of so many seconds, with a deletion in each. */
static unsigned count_flushes(struct sw_world *w, int seconds)
{
    unsigned count = 0;
    for (int i = 0; i < seconds; i++) {
        const uint64_t durable = w->durable;
        sw_write(w, NULL, "DEL key:0");
        sw_settle(w);
        pass_seconds(w, 1);
        count += w->durable != durable;
    }
    return count;
}

static void hold_for_an_hour(struct sw_world *w)
{
    begin(w);
    change(w, "INCR", 0, 10);
    sw_write(w, NULL, "SETRANGE large 3999 x");
    change(w, "INCR", 0, 1);
    be_nearly_full(w, RESERVE_BYTES / 4 + 4000);
    assert_in_range(count_flushes(w, 3600), 10, 50);
    assert_true(is_held);
    assert_true(w->durable < w->applied);
}

static void files_do_not_pile_up_while_compactions_are_held(void **state)
{
    (void)state;
    struct sw_world w;
    hold_for_an_hour(&w);
    be_nearly_full(&w, RESERVE_BYTES);
    assert_in_range(count_flushes(&w, 10), 9, 10);
    sw_clear(&w);
}

static void a_flush_that_makes_room_does_not_wait_for_held_compactions(void **state)
{
    (void)state;
    struct sw_world w;
    hold_for_an_hour(&w);
    sw_write(&w, NULL, "DEL large");
    assert_in_range(count_flushes(&w, 2), 1, 2);
    assert_false(is_held);
    sw_clear(&w);

    hold_for_an_hour(&w);
    w.space_own = SPACE_NONE;
    w.status_due = true;
    pass_seconds(&w, 2);
    assert_int_equal(w.durable, w.applied);
    sw_clear(&w);
}

static void writers_wait_while_compactions_can_take_their_tombstones(void **state)
{
    (void)state;
    enum { SMALL_RESERVE = 256 << 10 };
    for (int has_room = 0; has_room <= 1; has_room++) {
        struct sw_world w;
        begin(&w);
        change(&w, "INCR", 0, KEYS);
        w.shard->o.disk_reserve = SMALL_RESERVE;
        be_nearly_full(&w, 240 << 10); /* for a compaction of half the keys, and little more */
        change(&w, "DEL", 0, 10);
        assert_true(shard_has_room(w.shard));
        compactions = 0;
        write_each(&w, "DEL", 10, KEYS / 2);
        assert_int_equal(shard_room(w.shard), ROOM_LATER);
        if (!has_room)
            kv_mem_disk_set_space(w.disk, SMALL_RESERVE / 4);
        pass_seconds(&w, 10);
        assert_int_equal(compactions == LEVELS, has_room);
        assert_true(shard_has_room(w.shard));
        sw_clear(&w);
    }
}

static void a_full_disk_is_compacted_to_the_last_level_within_the_reserve(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    be_nearly_full(&w, RESERVE_BYTES / 4);
    pass_seconds(&w, 3);
    assert_int_equal(compactions, 0);
    be_nearly_full(&w, RESERVE_BYTES / 2);
    pass_seconds(&w, 10);
    assert_int_equal(compactions, LEVELS);
    sweeps = 0;
    pass_seconds(&w, 1);
    assert_int_equal(sweeps, 1); /* a read may have held the files of the last one */
    sw_clear(&w);
}

static void what_was_deleted_on_a_full_disk_goes_though_some_room_is_back(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    be_nearly_full(&w, RESERVE_BYTES / 4 + 20000);
    change(&w, "DEL", 0, 1);
    kv_mem_disk_set_space(w.disk, 2 * RESERVE_BYTES);
    w.space_own = SPACE_PLENTY;
    w.status_due = true;
    pass_seconds(&w, 10);
    assert_int_equal(compactions, LEVELS);
    sw_clear(&w);
}

static void compactions_that_waited_for_graves_go_on_after_them(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    be_nearly_full(&w, RESERVE_BYTES / 4 + 20000);
    change(&w, "DEL", 0, 1);
    w.space_own = SPACE_PLENTY;
    w.status_due = true;
    sw_settle(&w);
    kv_mem_disk_set_space(w.disk, RESERVE_BYTES + 1);
    for (int i = 0; i <= CACHE_RANGES_MAX; i++) { /* the last grave waits for a flush */
        sw_write(&w, NULL, "SETBIT sparse 4000000000 1");
        sw_write(&w, NULL, "DEL sparse");
    }
    pass_seconds(&w, 5);
    assert_int_equal(compactions, 0);
    kv_mem_disk_set_space(w.disk, 2 * RESERVE_BYTES);
    pass_seconds(&w, 10);
    assert_int_equal(compactions, LEVELS);
    sw_clear(&w);
}

static void no_compaction_races_with_what_fills_the_disk(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    change(&w, "INCR", 0, KEYS);
    for (uint64_t eighths = 8; eighths >= 4; eighths--) {
        w.now_us += 1000000;
        be_nearly_full(&w, RESERVE_BYTES / 8 * eighths);
    }
    assert_int_equal(compactions, 0);
    pass_seconds(&w, 1);
    assert_int_equal(compactions, 1);
    sw_clear(&w);
}

/* It would close the store under the worker. */
static void a_snapshot_waits_for_a_look_at_the_compactions(void **state)
{
    (void)state;
    struct sw_world w;
    struct consensus_mail answer;
    begin(&w);
    change(&w, "INCR", 0, 1);
    be_nearly_full(&w, RESERVE_BYTES);
    w.now_us += 1000000;
    sw_round(&w);
    assert_non_null(w.job);
    const struct shard_mail late = {.kind = MAIL_INSTALL, .index = w.applied, .term = w.term};
    assert_true(mailbox_send(w.to_shard, &late));
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 0);
    while (w.job != NULL)
        sw_work(&w);
    sw_turn(&w);
    assert_int_equal(mailbox_receive(w.to_consensus, &answer, 1), 1);
    assert_int_equal(answer.kind, MAIL_INSTALLED);
    sw_clear(&w);
}

static void write_a_megabyte(struct sw_world *w)
{
    for (int i = 0; i < 1000; i++) {
        char text[64];
        snprintf(text, sizeof(text), "SETRANGE key:%d 999 x", i);
        sw_write(w, NULL, text);
    }
    sw_settle(w);
}

static uint64_t pauses_of_a_flush_us(uint64_t free_bytes)
{
    struct sw_world w;
    begin(&w);
    kv_mem_disk_set_space(w.disk, free_bytes);
    write_a_megabyte(&w);
    shard_want_flush(w.shard);
    sw_settle(&w);
    assert_true(shard_flush(w.shard));
    sw_clear(&w);
    return paused_us;
}

static void a_flush_pauses_where_compactions_lack_room(void **state)
{
    (void)state;
    assert_int_equal(pauses_of_a_flush_us(BACKLOG_BYTES + 3 * RESERVE_BYTES), 0);
    assert_in_range(pauses_of_a_flush_us(BACKLOG_BYTES + 2 * RESERVE_BYTES), 1000000, 1100000);
    assert_in_range(pauses_of_a_flush_us(RESERVE_BYTES), 1000000, 1100000);
}

static void a_flush_that_somebody_waits_for_does_not_pause(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    kv_mem_disk_set_space(w.disk, BACKLOG_BYTES);
    write_a_megabyte(&w);
    assert_false(shard_flush(w.shard));
    sw_settle(&w);
    assert_true(shard_flush(w.shard));
    assert_int_equal(paused_us, 0);
    sw_clear(&w);
}

static void a_flush_leaves_the_room_that_another_writer_has_claimed(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    const uint64_t room = 8 << 20, claimed = room - 100000;
    kv_mem_disk_set_space(w.disk, RESERVE_BYTES / 4 + room);
    assert_true(disk_claim(w.options.disk, claimed, room));
    write_a_megabyte(&w);
    shard_want_flush(w.shard);
    pass_seconds(&w, 3);
    assert_true(w.durable < w.applied);
    disk_release(w.options.disk, claimed);
    shard_want_flush(w.shard);
    pass_seconds(&w, 3);
    assert_int_equal(w.durable, w.applied);
    assert_true(disk_claim(w.options.disk, room, room));
    sw_clear(&w);
}

static void tell_a_running_compaction(struct kv *kv, struct kv_stats *stats, struct buf *text)
{
    (void)kv;
    (void)text;
    *stats = (struct kv_stats){.disk_bytes = 10 << 20, .compactions_running = 1};
}

static void a_flush_leaves_room_for_a_compaction_that_runs(void **state)
{
    (void)state;
    struct sw_world w;
    begin(&w);
    struct kv *kv = state_store_kv(w.store);
    const struct kv_ops *idle = kv->ops;
    struct kv_ops compacting = *idle;
    compacting.stats = tell_a_running_compaction;
    kv->ops = &compacting;
    kv_mem_disk_set_space(w.disk, RESERVE_BYTES / 4 + 1500000);
    write_a_megabyte(&w);
    shard_want_flush(w.shard);
    pass_seconds(&w, 3);
    assert_true(w.durable < w.applied);
    kv->ops = idle;
    shard_want_flush(w.shard);
    pass_seconds(&w, 3);
    assert_int_equal(w.durable, w.applied);
    sw_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tombstones_of_several_flushes_call_for_one_compaction),
        cmocka_unit_test(tombstones_call_for_a_compaction_once_there_is_room),
        cmocka_unit_test(held_compactions_go_on_without_another_flush),
        cmocka_unit_test(files_do_not_pile_up_while_compactions_are_held),
        cmocka_unit_test(a_flush_that_makes_room_does_not_wait_for_held_compactions),
        cmocka_unit_test(writers_wait_while_compactions_can_take_their_tombstones),
        cmocka_unit_test(a_full_disk_is_compacted_to_the_last_level_within_the_reserve),
        cmocka_unit_test(what_was_deleted_on_a_full_disk_goes_though_some_room_is_back),
        cmocka_unit_test(compactions_that_waited_for_graves_go_on_after_them),
        cmocka_unit_test(no_compaction_races_with_what_fills_the_disk),
        cmocka_unit_test(a_snapshot_waits_for_a_look_at_the_compactions),
        cmocka_unit_test(a_flush_pauses_where_compactions_lack_room),
        cmocka_unit_test(a_flush_that_somebody_waits_for_does_not_pause),
        cmocka_unit_test(a_flush_leaves_the_room_that_another_writer_has_claimed),
        cmocka_unit_test(a_flush_leaves_room_for_a_compaction_that_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
