/* read_ahead.c -- a reader goes ahead of the consumers of large queues, so that their next writes
 * find the store's blocks in memory. A rehearsal cannot: it knows a queue as it was last flushed.
 * The search for keys to evict is such a consumer too.
 *
 *     ... consumed ... | mark ... the last stretch ... ahead | ... on the disk
 *
 * A consumer that passes the mark has the next stretch read; it is twice as large if the last one
 * came too late. No row is handed over, and errors are left to who needs the rows. */

#include "node/shard_internal.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "kv/kv.h"
#include "kv/state_store.h"

#define BUSY_MAX 4                     /* the other readers stay free for entries that wait */
#define STRETCH_MIN ((size_t)64 << 10) /* bytes of keys and values */
#define STRETCH_MAX ((size_t)2 << 20)
#define RUN_MAX_US 1000000 /* a flush may wait for its snapshot */

/* While it is busy the reader has ahead and is_at_end, and the data loop changes only is_late. */
struct trail {
    struct job job;
    struct shard *shard;
    struct kv *kv;
    struct buf lower, upper, mark, ahead;
    enum direction direction;
    size_t stretch;
    uint64_t store_version, began_us;
    bool is_busy, is_late, is_at_end;
};

static bool is_beyond(const struct trail *t, struct bytes key, const struct buf *edge)
{
    const int order = bytes_compare(key, buf_bytes(edge));
    return t->direction == FORWARD ? order > 0 : order < 0;
}

/* --- in a reader ------------------------------------------------------------------------------ */

static bool is_wanted(const struct trail *t)
{
    const struct shard_options *o = &t->shard->o;
    return !shard_stops(t->shard) && o->clock.boot_us(o->clock.context) - t->began_us < RUN_MAX_US;
}

/* Moves ahead on by a stretch. */
static void walk(struct trail *t, struct kv *state)
{
    const bool is_forward = t->direction == FORWARD;
    const struct kv_range range = {buf_bytes(&t->lower), buf_bytes(&t->upper)};
    struct kv_iterator *i = kv_iterate_near(state, range);
    bool is_row = (is_forward ? kv_iterator_seek : kv_iterator_seek_back)(i, buf_bytes(&t->ahead));
    for (size_t read = 0; is_row && read < t->stretch && is_wanted(t);) {
        read += kv_iterator_key(i).size + kv_iterator_value(i).size;
        is_row = is_forward ? kv_iterator_next(i) : kv_iterator_prev(i);
    }
    t->is_at_end = !is_row;
    if (is_row)
        buf_set(&t->ahead, kv_iterator_key(i));
    kv_iterator_free(i);
}

static void work(struct job *job)
{
    struct trail *t = container_of(job, struct trail, job);
    struct kv *state = kv_snapshot_briefly(t->kv);
    if (state == NULL)
        return;
    t->began_us = t->shard->o.clock.boot_us(t->shard->o.clock.context);
    walk(t, state);
    kv_close(state);
}

/* --- in the data loop ------------------------------------------------------------------------- */

static void done(struct job *job)
{
    struct trail *t = container_of(job, struct trail, job);
    t->is_busy = false;
    t->shard->read_ahead.busy_count--;
}

static void submit(struct shard *s, struct trail *t)
{
    t->job = (struct job){.work = work, .done = done};
    t->shard = s;
    t->kv = state_store_kv(s->o.store);
    t->is_busy = true;
    t->is_late = false;
    s->read_ahead.busy_count++;
    s->o.workers.submit(s->o.workers.context, WORKER_ENTRY, &t->job);
}

/* Nothing is read for a consumer that comes once. */
static void begin(struct shard *s, struct trail *t, const struct queue_place *place, size_t stretch)
{
    buf_set(&t->lower, place->lower);
    buf_set(&t->upper, place->upper);
    buf_set(&t->mark, place->key);
    buf_set(&t->ahead, place->key);
    t->direction = place->direction;
    t->stretch = MAX(stretch, STRETCH_MIN);
    t->store_version = cache_store_version(s->cache);
    t->is_late = t->is_at_end = false;
}

static bool is_of(const struct trail *t, const struct queue_place *place)
{
    return t->direction == place->direction && bytes_equal(buf_bytes(&t->lower), place->lower);
}

/* NULL: nothing is to be read. */
static struct trail *trail_of(struct shard *s, const struct queue_place *place)
{
    struct read_ahead *all = &s->read_ahead;
    if (!fetch_may_begin(s))
        return NULL;
    const uint32_t id = crc32c((uint32_t)place->consumer, place->lower);
    size_t at = 0;
    while (at < all->count && !(all->ids[at] == id && is_of(all->trails[at], place)))
        at++;
    if (at < all->count)
        return all->trails[at];
    if (all->count < TRAILS_MAX) {
        all->trails[all->count++] = xcalloc(1, sizeof(struct trail));
    } else {
        do
            at = all->hand++ % TRAILS_MAX;
        while (all->trails[at]->is_busy);
    }
    all->ids[at] = id;
    begin(s, all->trails[at], place, 0);
    return NULL;
}

static void follow(struct shard *s, struct trail *t, const struct queue_place *place)
{
    const bool is_past_mark = is_beyond(t, place->key, &t->mark);
    if (t->is_busy) {
        t->is_late = t->is_late || is_past_mark;
        return;
    }
    /* The store's files are others then, and the consumer may have gone back. */
    if (t->store_version != cache_store_version(s->cache)) {
        begin(s, t, place, t->stretch / 2);
        return;
    }
    if (!is_past_mark || t->is_at_end || s->read_ahead.busy_count == BUSY_MAX)
        return;
    const bool is_overtaken = is_beyond(t, place->key, &t->ahead);
    if (is_overtaken)
        buf_set(&t->ahead, place->key);
    if (is_overtaken || t->is_late)
        t->stretch = MIN(2 * t->stretch, STRETCH_MAX);
    buf_set(&t->mark, buf_bytes(&t->ahead));
    submit(s, t);
}

static void tell(void *context, const struct queue_place *place)
{
    struct trail *t = trail_of(context, place);
    if (t != NULL)
        follow(context, t, place);
}

void read_ahead_open(struct shard *s)
{
    keyspace_watch_queues(s->keyspace, (struct queue_watch){tell, s});
}

void read_ahead_free_all(struct shard *s)
{
    struct read_ahead *all = &s->read_ahead;
    while (all->count > 0) {
        struct trail *t = all->trails[--all->count];
        buf_clear(&t->lower);
        buf_clear(&t->upper);
        buf_clear(&t->mark);
        buf_clear(&t->ahead);
        free(t);
    }
}
