/* room.c -- whether the shard takes another request (ARCHITECTURE §3.1 step 12).
 *
 * A read waits for the apply of all that is committed. So writers that outrun the flush are held
 * here, before the log, while the cache still has room for what is under way:
 *
 *   unflushed rows:   ........... pressed ............ full
 *   who waits:        nobody      | writers            | apply, and so reads
 *
 * Other origins and the purge may keep the cache pressed. Writers here then still get a share of
 * the room that the flush makes; the shares of all voters are less than the whole. */

#include "node/shard_internal.h"

/* In flight. More writes than keep consensus at work would only stand before the next client's. */
#define WRITE_BYTES_MAX (BYTES_UNSETTLED_MAX + ((uint64_t)4 << 20))
#define READ_BYTES_MAX ((uint64_t)64 << 20)
#define REQUESTS_MAX ((uint64_t)1 << 20) /* of each kind */
#define FEW_BYTES ((uint64_t)1 << 20)
#define SAVED_SHARE 64 /* of the cache's size: no more of the writers' share is saved up */

static bool is_crowded(const struct batch_pool *pool, uint64_t bytes_max)
{
    return pool->bytes >= bytes_max || pool->requests >= REQUESTS_MAX;
}

/* Where the time of a request was over and none was done since, a few are let in to find out
 * whether a majority is back. */
static bool has_enough_probes(const struct shard *s)
{
    return s->stalled && s->pool.bytes >= FEW_BYTES;
}

/* The size of a request stands for that of its rows. */
static bool cache_takes_more(const struct shard *s)
{
    const int64_t room = cache_room(s->cache), in_flight = (int64_t)s->pool.bytes;
    if (in_flight <= room)
        return true;
    if (s->flush.cut == NULL)
        return room >= 0 && s->pool.bytes < FEW_BYTES; /* batches for a tiny cache, too */
    return in_flight < s->room.share && !cache_is_full(s->cache);
}

bool shard_has_room(const struct shard *s)
{
    return !is_crowded(&s->pool, WRITE_BYTES_MAX) && !has_enough_probes(s) && cache_takes_more(s) &&
           !shrink_holds_writers(s);
}

bool shard_has_read_room(const struct shard *s)
{
    return !is_crowded(&s->read_pool, READ_BYTES_MAX);
}

enum shard_room shard_room(const struct shard *s)
{
    const bool is_pressed = cache_is_pressed(s->cache);
    if (is_pressed && s->room.pressed_us != NEVER &&
        s->now_us >= s->room.pressed_us + s->o.quorum_wait_ms * 1000)
        return ROOM_NO_FLUSH;
    if (backlog_refuses_writes(s))
        return ROOM_BEHIND;
    if (shard_has_room(s))
        return ROOM_NOW;
    return has_enough_probes(s) || (s->stalled && !is_pressed) ? ROOM_NO_QUORUM : ROOM_LATER;
}

void room_charge(struct shard *s, size_t unflushed_before)
{
    const size_t unflushed = cache_unflushed_bytes(s->cache);
    s->room.share -= (int64_t)(unflushed - MIN(unflushed, unflushed_before));
}

void room_turn(struct shard *s)
{
    struct room *r = &s->room;
    const int64_t room = cache_room(s->cache);
    const int64_t limit = room + (int64_t)cache_unflushed_bytes(s->cache);
    const int64_t earned = MAX(limit - r->limit, 0) / (s->voters + 1);
    r->share = MIN(r->share + earned, (int64_t)(s->o.cache_bytes / SAVED_SHARE));
    r->limit = limit;
    if (room >= 0) {
        r->share = MAX(r->share, 0);
        r->pressed_us = NEVER;
    } else if (r->pressed_us == NEVER) {
        r->pressed_us = s->now_us;
    }
}
