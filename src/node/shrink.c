/* shrink.c -- compactions of the state that give the disk space of deleted rows back.
 *
 * RocksDB compacts when new files arrive. After a large deletion none may arrive, and on a full
 * disk none can, so tombstones would stay above the rows that they delete. The node asks for
 * compactions, one level at a time, after the live data has halved, after deletions on a nearly
 * full disk, and for as long as it is so. Walks step over tombstones, so it also asks for one when
 * there is a tombstone for every other row: that writes no more than two rows for each deleted one.
 *
 * Only on a nearly full disk may their output reach into disk-reserve, and not while something else
 * fills it quickly. Where it would take the log's last room, all compactions are held.
 *
 * A tombstone is as large as the key of its row, and of a set that is all. So the purge and
 * clients who delete wait for a flush, and then for compactions, before they take their room.
 *
 * Free space is short for a while during each compaction, and no flush need follow. So the flush
 * worker looks again and again, for as long as anything waits for room. */

#include "node/shard_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/state_store.h"
#include "node/space.h"
#include "node/wire.h"

#define LOOK_US UINT64_C(500000)
#define WARN_US UINT64_C(60000000)
#define DELETED_BYTES_MIN ((uint64_t)64 << 20) /* less is not worth a compaction */
#define TOMBSTONES_MIN UINT64_C(1000)          /* nor are fewer */
#define FILLING_BYTES ((uint64_t)8 << 20)      /* lost from one look to the next */
#define HELD_FLUSHES 4    /* so many double the wait for the next: some 55 files in a day, */
#define HELD_DOUBLINGS 24 /* and 90 in a year */
#define HELD_SHARE 16     /* of disk-reserve: so much log and rows are flushed all the same */
#define PURGE_SHARE 8     /* of disk-reserve: rows of one flush, where the purge lacks room */
#define FILES_TIMES 4     /* the data's size: more than its rows take, though some hold it twice */

/* --- in the worker ---------------------------------------------------------------------------- */

uint64_t shrink_free_space(const struct shard_options *o, uint64_t unknown)
{
    uint64_t free_bytes;
    struct error e;
    if (o->disk_reserve == 0)
        return UINT64_MAX;
    const enum status status = disk_space_in(o->disk, o->dir, STATE_DIR, &free_bytes, &e);
    return status == STATUS_OK ? free_bytes : unknown;
}

/* With a margin for what flushes and the log write meanwhile. */
static uint64_t room_for(uint64_t disk_reserve, uint64_t output)
{
    const uint64_t kept = disk_reserve / RESERVE_KEPT_SHARE;
    return disk_reserve == 0 ? 0 : kept + output + MIN(output, kept);
}

/* Most compactions of a larger state write no more than those of one level; to wait for room for
 * the largest would stop them while clients still add data. */
uint64_t shard_compaction_room(uint64_t disk_reserve, uint64_t live_bytes)
{
    return room_for(disk_reserve, MIN(live_bytes, KV_ONE_LEVEL_BYTES));
}

void shrink_hold(struct kv *kv, bool holds)
{
    struct error e;
    if (kv_hold_compactions(kv, holds, &e) != STATUS_OK)
        log_warn("flush", "cannot write the state's options", "error=\"%s\"", e.text);
}

/* Also where free space cannot be told: files would gather without end. */
bool shrink_release(const struct shard_options *o, struct kv *kv, uint64_t output)
{
    if (shrink_free_space(o, UINT64_MAX) < shard_compaction_room(o->disk_reserve, output))
        return false;
    shrink_hold(kv, false);
    return true;
}

/* Of the largest compaction that is due, which reads input, and of those that it leads to. */
static uint64_t output_after_release(const struct shrink_look *l, uint64_t input)
{
    return MIN(MIN(l->live_bytes, l->state_bytes), MAX(input, KV_TIGHT_COMPACTION_BYTES));
}

static enum shrink_step step(struct shrink_look *l, const struct shard_options *o, uint64_t input)
{
    const bool is_filling = l->free_bytes < l->free_before - MIN(l->free_before, FILLING_BYTES);
    const bool is_stuck =
        !is_filling && (l->purge_waits || (l->is_short_of_space && l->live_bytes != UINT64_MAX));
    if (!is_stuck && !l->is_step_due)
        return SHRINK_LATER;
    const uint64_t output = MIN(input, l->live_bytes);
    if (input == 0)
        return SHRINK_COMPLETE;
    const uint64_t for_step =
        is_stuck ? room_for(o->disk_reserve, output) : o->disk_reserve + output;
    const uint64_t for_release =
        shard_compaction_room(o->disk_reserve, output_after_release(l, input));
    l->needed_bytes = MAX(for_step, for_release);
    if (l->free_bytes < l->needed_bytes)
        return is_stuck ? SHRINK_NO_ROOM : SHRINK_LATER;
    return l->is_released && kv_compact_step(l->kv) ? SHRINK_ASKED : SHRINK_LATER;
}

static void look_work(struct job *job)
{
    struct shard *s = container_of(job, struct shard, shrink.look.job);
    struct shrink_look *l = &s->shrink.look;
    struct kv_stats stats;
    struct error e;
    if (l->is_short_of_space && kv_remove_dead_files(l->kv, &e) != STATUS_OK)
        log_warn("flush", "disk space of deleted rows is not given back yet", "error=\"%s\"",
                 e.text);
    kv_stats(l->kv, &stats, NULL);
    l->state_bytes = stats.disk_bytes;
    const uint64_t input = kv_compaction_bytes(l->kv);
    l->is_released = shrink_release(&s->o, l->kv, output_after_release(l, input));
    l->free_bytes = shrink_free_space(&s->o, 0); /* a compaction can wait */
    l->step = stats.compactions_running == 0 ? step(l, &s->o, input) : SHRINK_LATER;
}

/* --- in the data loop ------------------------------------------------------------------------- */

static uint64_t purge_bytes(const struct shard *s)
{
    return s->o.disk_reserve / PURGE_SHARE;
}

/* Whether compactions might be held after so many bytes and two more flushes of the purge. */
static bool is_tight(const struct shard *s, uint64_t bytes)
{
    const uint64_t room = shard_compaction_room(s->o.disk_reserve, s->state_bytes);
    return s->shrink.free_bytes < bytes + 2 * purge_bytes(s) + room;
}

bool shrink_pauses_purge(const struct shard *s)
{
    const uint64_t bytes = cache_unflushed_bytes(s->cache);
    return s->shrink.purge_steps > 0 || (bytes >= purge_bytes(s) && is_tight(s, bytes));
}

/* Only deletions are taken by then, and they write tombstones as the purge does. After a flush
 * that found no room nothing is gained by waiting, and FLUSHALL may still help. */
bool shrink_holds_writers(const struct shard *s)
{
    return s->space_own == SPACE_LOW && s->flush_retry_us == 0 && shrink_pauses_purge(s);
}

bool shrink_wants_flush(const struct shard *s)
{
    if (s->shrink.purge_steps > 0)
        return false;
    return graveyard_count(s->keyspace) > 0 ? shrink_pauses_purge(s) : shrink_holds_writers(s);
}

/* Without room for any compaction the purge goes on: behind it nothing may be left to write. */
static void count_purge_step(struct shard *s, enum shrink_step step)
{
    struct shrink *k = &s->shrink;
    if (step == SHRINK_COMPLETE || step == SHRINK_NO_ROOM || !is_tight(s, purge_bytes(s)))
        k->purge_steps = 0;
    else if (step == SHRINK_ASKED && k->purge_steps > 0)
        k->purge_steps--;
}

static void count_tombstones(struct shard *s, const struct flush *f)
{
    struct shrink *k = &s->shrink;
    k->tight_bytes = is_tight(s, 0) ? k->tight_bytes + f->tombstone_bytes : 0;
    if (k->tight_bytes <= purge_bytes(s) / 2)
        return;
    k->tight_bytes = 0;
    k->purge_steps = KV_LEVELS - 1;
}

static void look_done(struct job *job)
{
    struct shard *s = container_of(job, struct shard, shrink.look.job);
    struct shrink *k = &s->shrink;
    const struct shrink_look *l = &k->look;
    k->is_looking = false;
    k->look_us = s->o.clock.boot_us(s->o.clock.context) + LOOK_US;
    k->short_bytes = l->is_short_of_space ? l->free_bytes : UINT64_MAX;
    k->is_released = l->is_released;
    k->held_flushes = l->is_released ? 0 : k->held_flushes;
    s->durable_due = s->durable_due || l->state_bytes != s->state_bytes; /* space.c counts it */
    s->state_bytes = l->state_bytes;
    k->free_bytes = l->free_bytes;
    count_purge_step(s, l->step);
    if (l->step == SHRINK_ASKED || l->step == SHRINK_COMPLETE) {
        k->steps_left = l->step == SHRINK_ASKED && k->steps_left > 0 ? k->steps_left - 1 : 0;
        k->tombstones = 0;
    }
    if (l->step == SHRINK_NO_ROOM && s->now_us >= k->warn_us) {
        k->warn_us = s->now_us + WARN_US;
        log_warn("disk", "no room to compact the state", "needed=%" PRIu64 " free=%" PRIu64,
                 l->needed_bytes, l->free_bytes);
    }
}

static bool has_halved(const struct shrink *k)
{
    return k->live_bytes <= k->peak_bytes / 2 && k->peak_bytes - k->live_bytes >= DELETED_BYTES_MIN;
}

static void compact_all_levels(struct shrink *k)
{
    k->steps_left = KV_LEVELS - 1;
    k->peak_bytes = k->live_bytes;
}

/* Only the size of the files tells of what was deleted before a restart or a snapshot. */
void shrink_open(struct shard *s, uint64_t live_bytes)
{
    struct kv *kv = state_store_kv(s->o.store);
    const uint64_t used_bytes = keyspace_used_bytes(s->keyspace);
    s->shrink = (struct shrink){
        .peak_bytes = s->state_bytes / FILES_TIMES >= used_bytes ? s->state_bytes : used_bytes,
        .live_bytes = live_bytes,
        .short_bytes = UINT64_MAX,
        .free_bytes = shrink_free_space(&s->o, UINT64_MAX),
        .is_released = shrink_release(&s->o, kv, MIN(live_bytes, s->state_bytes)),
    };
    if (has_halved(&s->shrink))
        compact_all_levels(&s->shrink);
}

void shrink_flush_begins(struct shard *s)
{
    s->shrink.peak_bytes = MAX(s->shrink.peak_bytes, keyspace_used_bytes(s->keyspace));
}

void shrink_flush_ended(struct shard *s, const struct flush *f)
{
    struct shrink *k = &s->shrink;
    const bool is_short = f->is_short_of_space || s->space_own != SPACE_PLENTY;
    k->live_bytes = f->live_bytes;
    k->held_flushes = f->is_released ? 0 : k->held_flushes + 1;
    k->free_bytes = f->free_bytes;
    count_tombstones(s, f);
    const bool has_graves = f->live_bytes == UINT64_MAX;
    const uint32_t steps = MAX(k->steps_left, k->steps_put_off);
    k->steps_left = has_graves ? 0 : steps;
    k->steps_put_off = has_graves ? steps : 0;
    if (!has_graves && (has_halved(k) || (is_short && f->tombstones > 0)))
        compact_all_levels(k);
    k->tombstones += f->tombstones;
    if (k->tombstones >= MAX(f->state_rows / 2, TOMBSTONES_MIN))
        k->steps_left = MAX(k->steps_left, 1);
}

/* While compactions are held each flush leaves a file of level 0, and every read opens them all:
 * one a second would use up the descriptors within hours. So only a flush that makes room is made
 * at once: one that lets the log be cut, or after which what still lives can be compacted. */
uint64_t shrink_flush_delay(const struct shard *s, uint64_t live_bytes)
{
    const struct shrink *k = &s->shrink;
    const uint64_t reserve = s->o.disk_reserve;
    if (k->held_flushes < HELD_FLUSHES || s->space_own != SPACE_LOW ||
        s->log_bytes + cache_unflushed_bytes(s->cache) >= reserve / HELD_SHARE ||
        shard_compaction_room(reserve, live_bytes) <= k->short_bytes)
        return 1;
    return (uint64_t)1 << MIN(k->held_flushes / HELD_FLUSHES, HELD_DOUBLINGS);
}

void shrink_turn(struct shard *s)
{
    struct shrink *k = &s->shrink;
    const bool is_short = s->space_own != SPACE_PLENTY;
    if (!is_short)
        k->short_bytes = UINT64_MAX;
    if (s->now_us < shrink_due_us(s))
        return;
    /* The worker ends a flush that has begun before it looks. */
    const uint64_t live_bytes = MAX(k->live_bytes, s->flush.cut != NULL ? s->flush.live_bytes : 0);
    k->is_looking = true;
    k->look = (struct shrink_look){
        .job = {.work = look_work, .done = look_done},
        .kv = state_store_kv(s->o.store),
        .live_bytes = live_bytes,
        .free_before = k->short_bytes,
        .is_short_of_space = is_short,
        .is_step_due = k->steps_left > 0,
        .purge_waits = k->purge_steps > 0,
    };
    s->o.workers.submit(s->o.workers.context, WORKER_FLUSH, &k->look.job);
}

uint64_t shrink_due_us(const struct shard *s)
{
    const struct shrink *k = &s->shrink;
    const bool waits =
        k->steps_left > 0 || k->purge_steps > 0 || !k->is_released || s->space_own != SPACE_PLENTY;
    return waits && !k->is_looking && s->install.step == INSTALL_NONE ? k->look_us : NEVER;
}
