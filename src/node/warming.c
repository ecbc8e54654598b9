/* warming.c -- a state that fits in the cache is read into it (keyspace/cache_warm.c): after a
 * start, after the cache has grown, and after the data has shrunk. A reader does it, one slice at a
 * time: the next row may lie on the disk, or behind a million deleted ones. */

#include "node/shard_internal.h"

#include "keyspace/graveyard.h"
#include "kv/kv.h"
#include "kv/state_store.h"

#define LOOK_US 5000000 /* also before the first: who has just started has other things to do */
#define PAUSE_US 1000   /* between slices; and as long as the last one took */

static void work(struct job *job)
{
    struct warming *w = container_of(job, struct warming, job);
    struct kv *state = kv_snapshot_briefly(w->kv);
    if (state != NULL)
        warm_slice_read(&w->slice, state);
    kv_close(state);
}

static void done(struct job *job)
{
    struct shard *s = container_of(job, struct shard, warming.job);
    struct warming *w = &s->warming;
    const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context);
    cache_warm_take(s->cache, &w->slice);
    warm_slice_clear(&w->slice);
    w->is_busy = false;
    w->next_us = now_us + PAUSE_US + MIN(now_us - w->began_us, LOOK_US);
}

/* An attempt that fails leaves the cache nearly full. So there is no next one before much of what
 * it has read was deleted. */
static bool has_room_to_spare(struct shard *s)
{
    struct cache_stats cache;
    cache_stats(s->cache, &cache);
    return MAX(cache.bytes, keyspace_used_bytes(s->keyspace)) <= cache.size_bytes / 2 &&
           s->state_bytes < cache.size_bytes && graveyard_count(s->keyspace) == 0;
}

void warming_open(struct shard *s)
{
    s->warming.next_us = s->now_us + LOOK_US;
}

void warming_turn(struct shard *s)
{
    struct warming *w = &s->warming;
    if (w->is_busy || s->now_us < w->next_us)
        return;
    if (!cache_is_warming(s->cache) && has_room_to_spare(s))
        cache_warm_again(s->cache);
    w->next_us = s->now_us + LOOK_US;
    if (!cache_is_warming(s->cache) || !fetch_may_begin(s))
        return;
    cache_warm_next(s->cache, &w->slice);
    w->job = (struct job){.work = work, .done = done};
    w->kv = state_store_kv(s->o.store);
    w->began_us = s->now_us;
    w->is_busy = true;
    s->o.workers.submit(s->o.workers.context, WORKER_READ, &w->job);
}

void warming_after_growth(struct shard *s)
{
    cache_warm_again(s->cache);
    s->warming.next_us = s->now_us;
}

uint64_t warming_due_us(const struct shard *s)
{
    return cache_is_warming(s->cache) && !s->warming.is_busy ? s->warming.next_us : NEVER;
}
