/* shrink.c -- compactions of the state that give the disk space of deleted rows back.
 *
 * RocksDB compacts when new files arrive. After a large deletion none may arrive, and on a full
 * disk none can, so tombstones would stay above the rows that they delete. The data loop asks for
 * compactions, one level at a time, after the live data has halved, and after each flush while the
 * disk is nearly full. Walks step over tombstones, so it also asks for one when there is a
 * tombstone for every other row: that writes no more than two rows for each deleted one.
 *
 * It never asks for a compaction whose output could reach disk-reserve. */

#include "node/shard_internal.h"

#include "kv/kv.h"
#include "kv/state_store.h"
#include "node/wire.h"

#define STEP_US UINT64_C(500000)
#define DELETED_BYTES_MIN ((uint64_t)64 << 20) /* less is not worth a compaction */
#define TOMBSTONES_MIN UINT64_C(1000)          /* nor are fewer */

void shrink_flush_begins(struct shard *s)
{
    s->shrink.peak_bytes = MAX(s->shrink.peak_bytes, keyspace_used_bytes(s->keyspace));
}

void shrink_flush_ended(struct shard *s, const struct flush *f)
{
    struct shrink *k = &s->shrink;
    const bool has_halved =
        f->live_bytes <= k->peak_bytes / 2 && k->peak_bytes - f->live_bytes >= DELETED_BYTES_MIN;
    const uint64_t output_bytes = MIN(MIN(f->live_bytes, s->state_bytes), KV_COMPACTION_BYTES);
    const bool has_room = f->free_bytes >= output_bytes + s->o.disk_reserve;
    if (f->live_bytes == UINT64_MAX || !has_room) {
        k->steps_left = 0;
    } else if (has_halved || s->space_own != SPACE_PLENTY) {
        k->steps_left = KV_LEVELS - 1;
        k->peak_bytes = f->live_bytes;
    }
    k->tombstones += f->tombstones;
    if (has_room && k->tombstones >= MAX(f->state_rows / 2, TOMBSTONES_MIN))
        k->steps_left = MAX(k->steps_left, 1);
}

void shrink_turn(struct shard *s)
{
    struct shrink *k = &s->shrink;
    if (s->now_us < shrink_due_us(s))
        return;
    k->step_us = s->now_us + STEP_US;
    if (!kv_compact_step(state_store_kv(s->o.store)))
        return;
    k->steps_left--;
    k->tombstones = 0;
}

uint64_t shrink_due_us(const struct shard *s)
{
    return s->shrink.steps_left == 0 ? NEVER : s->shrink.step_us;
}
