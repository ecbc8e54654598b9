/* stream_reclaim.c -- XREADGROUP CLAIM: entries that were pending for long go to the consumer that
 * asks, before anything new; those that were released first. */

#include <stdckdint.h>

#include "command/room.h"
#include "command/stream_read.h"

void reply_delivered(struct exec *x, struct stream_id id, struct bytes value, int64_t idle_ms,
                     int64_t deliveries)
{
    reply_array(x, 4);
    reply_stream_id(x, id);
    reply_stream_fields(x, value);
    reply_int64(x, idle_ms);
    reply_int64(x, deliveries);
}

/* The time at which p was idle for so long. */
static uint64_t due_at(const struct stream_pending *p, int64_t idle_min_ms)
{
    int64_t due_ms;
    if (ckd_add(&due_ms, p->delivered_ms, idle_min_ms))
        return UINT64_MAX;
    return (uint64_t)MAX(due_ms, 1);
}

/* Entries that are not in the stream any more stay pending, and are passed over. */
bool reclaim_is_due(struct exec *x, struct stream *s, struct stream_group *g, int64_t idle_min_ms,
                    uint64_t *look_ms)
{
    struct time_cursor cursor;
    struct stream_pending p;
    struct bytes entry;
    bool is_first = true, is_there = false;
    pending_time(s, g);
    time_walk(&s->object, g, &cursor);
    while (!is_there && time_next(&cursor, &p)) {
        if (is_first)
            time_begins(g, &p);
        is_first = false;
        is_there = stream_entry(s, p.id, &entry);
    }
    time_walk_end(&cursor);
    if (!is_there)
        return false;
    if (idle_since(x, p.delivered_ms) >= idle_min_ms)
        return true;
    const uint64_t due_ms = due_at(&p, idle_min_ms);
    *look_ms = *look_ms == 0 ? due_ms : MIN(*look_ms, due_ms);
    return false;
}

uint64_t reclaim(struct exec *x, struct stream *s, struct stream_group *g, uint64_t consumer,
                 const struct stream_read *r)
{
    const int64_t now = (int64_t)keyspace_now(x->keyspace);
    const uint64_t last_turn = g->times.last_turn;
    struct time_cursor cursor;
    struct stream_pending p;
    struct bytes entry;
    uint64_t count = 0;
    time_walk(&s->object, g, &cursor);
    while ((r->count == 0 || count < r->count) && !room_stops(x) && time_next(&cursor, &p) &&
           idle_since(x, p.delivered_ms) >= r->idle_min_ms) {
        if (p.turn > last_turn || !stream_entry(s, p.id, &entry))
            continue;
        reply_delivered(x, p.id, entry, idle_since(x, p.delivered_ms), p.deliveries);
        const struct stream_pending old = p;
        p.consumer = consumer;
        p.delivered_ms = now;
        p.deliveries = delivered_again(x, p.deliveries);
        pending_put(s, g, &old, &p);
        count++;
    }
    time_walk_end(&cursor);
    if (count > 0)
        consumer_succeeded(s, consumer, (uint64_t)now);
    return count;
}
