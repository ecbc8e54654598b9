/* test_shrink.c -- when the data loop asks the store for compactions, and flushes wait for them. */

#include "test.h"

#include <stdio.h>

#include "kv/kv_backend.h"
#include "shard_world.h"

#define KEYS 3000
#define RESERVE_BYTES ((uint64_t)1 << 30)
#define BACKLOG_BYTES ((int64_t)2 << 30)

static unsigned compactions;

static bool count_compaction(struct kv *kv)
{
    (void)kv;
    compactions++;
    return true;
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
    ops.ingest_delay_us = tell_delay;
    kv->ops = &ops;
    paused_us = 0;
    compactions = 0;
    sw_lead(w);
}

/* The command, for each key of [from, to); then a flush, and time for what follows from it. */
static void change(struct sw_world *w, const char *command, int from, int to)
{
    for (int i = from; i < to; i++) {
        char text[64];
        snprintf(text, sizeof(text), "%s key:%d", command, i);
        sw_write(w, NULL, text);
    }
    sw_settle(w);
    assert_false(shard_flush(w->shard));
    sw_settle(w);
    assert_true(shard_flush(w->shard));
    w->now_us += 1000000;
    sw_settle(w);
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
    change(&w, "INCR", 0, 1);
    assert_int_equal(compactions, 1);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tombstones_of_several_flushes_call_for_one_compaction),
        cmocka_unit_test(tombstones_call_for_a_compaction_once_there_is_room),
        cmocka_unit_test(a_flush_pauses_where_compactions_lack_room),
        cmocka_unit_test(a_flush_that_somebody_waits_for_does_not_pause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
