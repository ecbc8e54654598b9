/* purge.c -- the slices in which the data loop purges graves (keyspace/graveyard.h).
 *
 * Graves of objects come as fast as clients delete, so their slices keep a fixed pace. A flushed
 * database may be gigabytes on the disk: beside clients its slices are bounded by time. */

#include "node/shard_internal.h"

#include "keyspace/graveyard.h"

#define ROWS_MAX 512u /* of a slice: half a millisecond in memory */
#define ROWS_MIN 64u  /* fewer are not worth a seek */
#define SLICE_US 500
#define PAUSE_US 1000 /* before the next, so that others have most of the time; */
#define PAUSE_TIMES 8 /* in a database beside clients, so many times the slice, */
#define PAUSE_US_MAX 50000

void purge_turn(struct shard *s)
{
    struct purge *p = &s->purge;
    if (!s->purging || s->now_us < p->next_us || cache_is_pressed(s->cache))
        return;
    const uint64_t served = s->applied_index + s->reads;
    const bool gives_way = served != p->served && graveyard_walks_database(s->keyspace);
    const uint32_t rows = gives_way ? MAX(p->rows, ROWS_MIN) : ROWS_MAX;
    s->purging = graveyard_count(s->keyspace) > 0;
    if (!s->purging)
        return;
    const uint64_t began_us = s->o.clock.boot_us(s->o.clock.context);
    s->purging = graveyard_purge(s->keyspace, rows) > 0;
    const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context), took_us = now_us - began_us;
    p->served = served;
    p->rows = took_us > SLICE_US ? rows / 2 : MIN(2 * rows, ROWS_MAX);
    p->next_us = now_us + MAX(PAUSE_US, gives_way ? MIN(PAUSE_TIMES * took_us, PAUSE_US_MAX) : 0);
}

uint64_t purge_due_us(const struct shard *s)
{
    return s->purging ? MAX(s->purge.next_us, s->now_us + PAUSE_US) : NEVER;
}
