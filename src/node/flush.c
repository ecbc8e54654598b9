/* flush.c -- the row cache's changes on their way to the store (ARCHITECTURE §6.1).
 *
 *   data loop:   cache_cut at index N --> job          done: cache_clean, MAIL_DURABLE N
 *   worker:                               kv_ingest of the cut's rows, atomic
 *
 * The applied position is a row like any other (put by the keyspace when a cut begins), so the cut
 * carries its own index: what is ingested
 * is exactly the state after N. One flush at a time. */

#include "node/shard_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/state_store.h"
#include "node/space.h"
#include "node/wire.h"

#define RETRY_US ((uint64_t)1000000) /* after a full disk; */
#define RETRY_SHARE 10        /* and so many times as long as it took to find out */
#define PRESSED_US 10000      /* a look at the cache while writers wait for it */
#define SLICE_PAUSE_US 1000   /* between slices of the cache's own work */
#define RANGES_US 1000000     /* dropped ranges, and the memory of their rows, wait no longer */
/* A flush starts at this part of the cache's size: a key that changes often is then written once.
 * With a quarter MSET was 12 % slower, and memory the same. */
#define DIRTY_SHARE 2
#define REPLAY_SHARE 12 /* this part of flush-interval spent in apply starts one, too */
#define PACE_BYTES ((uint64_t)32 << 10) /* between two pauses */
#define LOOK_BYTES ((uint64_t)1 << 20)  /* between two looks at the compactions */
#define PAUSE_US_MAX 1000000            /* behind a large row */

/* --- in the worker ---------------------------------------------------------------------------- */

/* Compactions are to stay above the limit at which writes are refused (space.c). */
static uint64_t delay_us(const struct flush *f)
{
    const struct shard_options *o = &f->shard->o;
    const uint64_t free_bytes = shrink_free_space(o, UINT64_MAX);
    const uint64_t kept =
        o->disk_reserve + MAX(o->disk_reserve, KV_ONE_LEVEL_BYTES) + cache_cut_bytes(f->cut);
    return free_bytes > INT64_MAX ? 0 : kv_ingest_delay_us(f->kv, (int64_t)(free_bytes - kept));
}

/* Writers get room in the cache as the cut is written, so many short pauses slow them evenly. */
static void keep_pace(struct flush *f)
{
    const struct workers_port *workers = &f->shard->o.workers;
    const uint64_t bytes = f->written_bytes - f->paced_bytes;
    if (bytes < PACE_BYTES || workers->pause == NULL || f->is_awaited)
        return;
    f->paced_bytes = f->written_bytes;
    if (f->written_bytes >= f->look_bytes) {
        f->delay_us = delay_us(f);
        f->look_bytes = f->written_bytes + LOOK_BYTES;
    }
    const uint64_t pause_us = MIN(bytes * f->delay_us >> 20, PAUSE_US_MAX);
    if (pause_us > 0 && workers->pause(workers->context, pause_us))
        f->paused_us += pause_us;
}

static bool next_row(void *context, struct kv_row *row)
{
    struct flush *f = context;
    keep_pace(f);
    if (!cache_cut_next(f->cut, row))
        return false;
    f->tombstones += row->deleted;
    f->tombstone_bytes += row->deleted ? row->key.size : 0;
    f->written_bytes += row->key.size + row->value.size;
    return true;
}

static struct kv_stats stats_of(struct kv *kv)
{
    struct kv_stats stats;
    kv_stats(kv, &stats, NULL);
    return stats;
}

/* Ranges are those of the graveyard: numbers that nobody uses any more. */
static void give_back(const struct flush *f, const struct kv_ingest *ingest)
{
    struct error e;
    const enum kv_pace pace = f->is_short_of_space ? KV_AT_ONCE : KV_GENTLY;
    if (kv_give_back(f->kv, ingest->ranges, ingest->range_count, pace, &e) != STATUS_OK)
        log_warn("flush", "disk space of deleted rows is not given back yet", "error=\"%s\"",
                 e.text);
}

static void write_cut(struct flush *f)
{
    const struct shard_options *o = &f->shard->o;
    const uint64_t free_bytes = shrink_free_space(o, UINT64_MAX); /* the flush itself will tell */
    const size_t bytes = cache_cut_bytes(f->cut);
    /* A new file may start a compaction, and that would fill the disk as well. */
    const uint64_t live_bytes = MIN(f->live_bytes, f->state_bytes + bytes);
    if (free_bytes < bytes + shard_compaction_room(o->disk_reserve, live_bytes))
        shrink_hold(f->kv, true);
    struct kv_ingest ingest = {.next = next_row, .context = f};
    ingest.ranges = cache_cut_ranges(f->cut, &ingest.range_count);
    f->status = kv_ingest(f->kv, &ingest, &f->error);
    if (f->status == STATUS_OK)
        give_back(f, &ingest);
    const struct kv_stats stats = stats_of(f->kv);
    f->state_bytes = stats.disk_bytes;
    f->state_rows = stats.rows_estimate;
    f->free_bytes = shrink_free_space(o, 0);
    if (f->status == STATUS_OK)
        f->is_released = shrink_release(o, f->kv, MIN(f->live_bytes, f->state_bytes));
}

/* RocksDB's compactions claim nothing, and cannot be stopped. */
static uint64_t room_beside_compactions(const struct flush *f)
{
    const struct shard_options *o = &f->shard->o;
    const struct kv_stats stats = stats_of(f->kv);
    const uint64_t room = space_to_claim(o->disk, o->dir, STATE_DIR, o->disk_reserve);
    const uint64_t output = MIN(MIN(f->live_bytes, stats.disk_bytes), KV_TIGHT_COMPACTION_BYTES);
    return stats.compactions_running == 0 ? room : room - MIN(room, output);
}

/* A flush that fills the disk would take the log with it. */
static void work(struct job *job)
{
    struct flush *f = container_of(job, struct flush, job);
    const struct shard_options *o = &f->shard->o;
    const uint64_t room = room_beside_compactions(f);
    const size_t bytes = cache_cut_bytes(f->cut);
    if (o->disk_reserve == 0) {
        write_cut(f);
    } else if (disk_claim(o->disk, bytes, room)) {
        write_cut(f);
        disk_release(o->disk, bytes);
    } else {
        f->status = fail(&f->error, STATUS_NO_SPACE, "the flush may take %zu bytes, and shares "
                         "%" PRIu64 " with other writers", bytes, room);
    }
}

/* --- in the data loop ------------------------------------------------------------------------- */

static void done(struct job *job)
{
    struct flush *f = container_of(job, struct flush, job);
    struct shard *s = f->shard;
    struct cache_cut *cut = f->cut;
    const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context);
    f->cut = NULL;
    s->shrink.is_released = f->is_released;
    if (f->status == STATUS_NO_SPACE) { /* nothing was changed: the log holds it all, try later */
        cache_cut_abandon(s->cache, cut);
        s->flush_retry_us = now_us + MAX(RETRY_US, (now_us - f->started_us) * RETRY_SHARE);
        log_error("flush", "the disk is full, trying again", "error=\"%s\"", f->error.text);
        return;
    }
    if (f->status == STATUS_CORRUPT) /* a compaction has met a bad block */
        cache_read_failed(&f->error);
    if (f->status != STATUS_OK) /* what lies on the disk is known only after a new start (D16) */
        panic("flush of the state failed: %s. Nothing is lost, the log holds it; look after the"
              " disk, then start it again", f->error.text);
    if (f->paused_us >= PAUSE_US_MAX)
        log_warn("flush", "slowed for compactions; more free disk space would spare that",
                 "paused_ms=%" PRIu64 " free=%" PRIu64, f->paused_us / 1000, f->free_bytes);
    cache_clean(s->cache, cut);
    s->durable_index = f->index;
    s->durable_term = f->term;
    s->durable_apply_us = s->cut_apply_us;
    s->durable_due = true;
    s->state_bytes = f->state_bytes;
    shrink_flush_ended(s, f);
    s->purging = true; /* a grave may have waited for room for its range */
    s->flush_retry_us = 0;
    s->flushes++;
    s->last_flush_ms = (now_us - f->started_us) / 1000;
}

/* Rows of graves have no tombstones yet: a compaction would write them again. */
static uint64_t live_bytes_of(const struct shard *s)
{
    return graveyard_count(s->keyspace) == 0 ? keyspace_used_bytes(s->keyspace) : UINT64_MAX;
}

static void start(struct shard *s)
{
    struct flush *f = &s->flush;
    CHECK(f->cut == NULL);
    *f = (struct flush){
        .job = {.work = work, .done = done},
        .shard = s,
        .kv = state_store_kv(s->o.store),
        .cut = cache_cut(s->cache),
        .index = s->applied_index,
        .term = s->applied_term,
        .started_us = s->now_us,
        .state_bytes = s->state_bytes,
        .live_bytes = live_bytes_of(s),
        .is_short_of_space = s->space_own != SPACE_PLENTY,
    };
    s->flushed_us = s->now_us;
    s->log_bytes = 0;
    s->cut_apply_us = s->apply_us;
    s->flush_wanted = false;
    shrink_flush_begins(s);
    s->o.workers.submit(s->o.workers.context, WORKER_FLUSH, &f->job);
}

static bool is_dirty(const struct shard *s, struct cache_stats *stats)
{
    cache_stats(s->cache, stats);
    return stats->dirty_rows > 0 || s->applied_index != s->durable_index;
}

/* How long dirty rows wait for company. A purge deletes rows without an entry of the log, so
 * consensus does not know that a flush would make room. */
static uint64_t wait_us(const struct shard *s, const struct cache_stats *stats)
{
    const uint64_t interval_us = s->o.flush_interval_ms * 1000;
    if (stats->ranges == 0 && s->space_own == SPACE_PLENTY)
        return interval_us;
    const uint64_t times = stats->ranges > 0 ? 1 : shrink_flush_delay(s, live_bytes_of(s));
    return MIN(interval_us, RANGES_US) * times;
}

static bool is_wanted(const struct shard *s, const struct cache_stats *stats)
{
    if (s->applied_index >= s->flush_to && s->durable_index < s->flush_to)
        return true;
    if (s->flush_wanted || cache_is_pressed(s->cache) || s->log_bytes >= s->o.flush_log_bytes)
        return true;
    if (stats->dirty_bytes >= stats->size_bytes / DIRTY_SHARE || shrink_wants_flush(s))
        return true;
    if (s->apply_us - s->cut_apply_us > s->o.flush_interval_ms * 1000 / REPLAY_SHARE)
        return true;
    return s->now_us >= s->flushed_us + wait_us(s, stats);
}

static void tell_durable(struct shard *s)
{
    if (!s->durable_due)
        return;
    const struct consensus_mail mail = {
        .kind = MAIL_DURABLE, .index = s->durable_index, .term = s->durable_term,
        .bytes = s->state_bytes, .unflushed_bytes = cache_unflushed_bytes(s->cache),
        .apply_us = s->durable_apply_us};
    s->durable_due = !shard_mail(s, &mail);
}

void flush_open(struct shard *s)
{
    s->flushed_us = s->now_us;
    s->flush_retry_us = 0;
    warming_open(s);
    s->durable_index = s->applied_index;
    s->durable_term = s->applied_term;
    s->durable_due = s->applied_index > 0;
    s->state_bytes = stats_of(state_store_kv(s->o.store)).disk_bytes;
    shrink_open(s, live_bytes_of(s));
    s->purging = true; /* what an earlier life left */
}

/* Who waits for a flush that gets on is not told that the disk or the majority has failed. */
static void note_progress(struct shard *s)
{
    if (!cache_cut_is_moving(s->cache) || !cache_is_pressed(s->cache) || s->flush_retry_us != 0)
        return;
    s->room.pressed_us = s->now_us;
    if (s->committed_count > 0 && !s->backlog.is_behind)
        s->slow_until_us = MAX(s->slow_until_us, s->now_us);
}

void shard_resize_cache(struct shard *s, size_t bytes)
{
    s->is_resizing = s->is_resizing || bytes != s->o.cache_bytes;
    s->o.cache_bytes = bytes;
}

/* It shrinks only so far that a flush is due: below that, apply and reads would wait for it. */
static void resize_some(struct shard *s)
{
    struct cache_stats stats;
    cache_stats(s->cache, &stats);
    const size_t needed = MIN(DIRTY_SHARE * cache_unflushed_bytes(s->cache), stats.size_bytes);
    cache_resize(s->cache, MAX(s->o.cache_bytes, needed));
    s->is_resizing = needed > s->o.cache_bytes;
    if (s->o.cache_bytes > stats.size_bytes)
        warming_after_growth(s);
}

void flush_turn(struct shard *s)
{
    if (s->is_resizing)
        resize_some(s);
    note_progress(s);
    tell_durable(s);
    struct cache_stats stats;
    if (s->flush.cut != NULL || s->now_us < s->flush_retry_us)
        return;
    if (!is_dirty(s, &stats)) {
        s->flush_wanted = false;
        s->flushed_us = s->now_us;
        return;
    }
    if (is_wanted(s, &stats))
        start(s);
}

bool shard_flush(struct shard *s)
{
    struct cache_stats stats;
    if (s->flush.cut == NULL && !is_dirty(s, &stats))
        return true;
    if (s->flush.cut == NULL && s->now_us >= s->flush_retry_us)
        start(s);
    else
        s->flush_wanted = true;
    s->flush.is_awaited = true;
    return s->flush.cut == NULL && !is_dirty(s, &stats); /* the workers may be in place */
}

void shard_want_flush(struct shard *s)
{
    s->flush_wanted = true;
}

uint64_t flush_due_us(const struct shard *s)
{
    uint64_t due_us = NEVER; /* while one runs: its end wakes the loop */
    struct cache_stats stats;
    cache_stats(s->cache, &stats);
    if (s->flush.cut == NULL)
        due_us = MAX(s->flushed_us + wait_us(s, &stats), s->flush_retry_us);
    if (s->durable_due || cache_is_pressed(s->cache))
        due_us = s->now_us + PRESSED_US;
    if (cache_has_slices(s->cache))
        due_us = MIN(due_us, s->now_us + SLICE_PAUSE_US);
    return due_us;
}

void flush_abandon(struct shard *s)
{
    if (s->flush.cut != NULL)
        cache_cut_abandon(s->cache, s->flush.cut);
    s->flush.cut = NULL;
}
