/* cache_reclaim.c -- frees rows that were made and deleted since the last cut (row_is_gone).
 *
 * Queues, locks and temporary results make little else. Kept until the next flush they would fill
 * the cache, evict rows that are read, and make each look-up miss the processor's cache.
 *
 * A pass goes down the level's pile, a slice in each turn. It begins when half of the dirty bytes
 * have gone, so its cost is in proportion to what was written. */

#include "keyspace/cache_rows.h"

#define ROW_KEY offsetof(struct row, key)
#define GONE_BYTES_MIN ((size_t)512 << 10) /* before a pass, or this part of a small cache: */
#define GONE_SHARE 32
#define SLICE_ROWS 256 /* and to keep up one more for so many bytes that went since the last: */
#define SLICE_BYTES 16
#define SLICE_ROWS_MAX 16384
#define PENDING_MAX 16384 /* unsorted rows of a group: among more, gone ones wait for the flush */

static bool leaves_group(struct table_node *n)
{
    struct row *row = row_of(n);
    row->is_unordered = row_is_gone(row);
    return row->is_unordered;
}

/* If that takes no sorting. Returns how many other rows it has looked at, about. */
static size_t take_out_of_group(struct level *l, struct group *group, const struct row *row)
{
    const struct sorted_position p = sorted_seek(&group->rows, row_key(row), ROW_KEY);
    if (sorted_at(&group->rows, p) == &row->node) {
        level_drop_gone(l, group, p);
        return 0;
    }
    if (group->pass == l->reclaim.pass)
        return 0;
    group->pass = l->reclaim.pass;
    const size_t count = pile_count(&group->rows.pending);
    if (count > PENDING_MAX)
        return 0;
    pile_remove_if(&group->rows.pending, leaves_group);
    level_drop_if_empty(l, group);
    return count;
}

/* place: of the row in the pile, whose top row takes it. */
static void free_gone(struct cache *c, struct table_node **place)
{
    struct level *l = &c->level;
    struct row *row = row_of(*place);
    const uint32_t hash = table_hash(row_key(row));
    table_remove(&c->table, hash, table_find(&c->table, row_key(row), hash));
    pile_remove(&l->dirty, place);
    l->dirty_count--;
    c->dirty_bytes -= row_bytes(row);
    c->gone_rows -= c->gone_rows > 0;
    row_free(c, row);
}

/* Returns its cost, in rows. */
static size_t reclaim_one(struct cache *c, struct table_node **place)
{
    struct level *l = &c->level;
    const struct row *row = row_of(*place);
    if (!row_is_gone(row))
        return 1;
    struct group *group = level_group(l, row_key(row));
    const size_t cost = row->is_unordered ? 0 : take_out_of_group(l, group, row);
    if (group != NULL && group->is_unordered)
        level_free_group(l, group);
    if (row->is_unordered)
        free_gone(c, place);
    return 1 + cost;
}

static bool is_pass_due(const struct cache *c)
{
    const struct reclaim *r = &c->level.reclaim;
    return r->gone_bytes > MIN(GONE_BYTES_MIN, c->size_bytes / GONE_SHARE) &&
           r->gone_bytes >= c->dirty_bytes / 2;
}

void cache_reclaim(struct cache *c)
{
    struct level *l = &c->level;
    struct reclaim *r = &l->reclaim;
    const size_t limit =
        MIN(SLICE_ROWS + (r->gone_bytes - r->paced_bytes) / SLICE_BYTES, SLICE_ROWS_MAX);
    r->paced_bytes = r->gone_bytes;
    if (r->walk.part == NULL && is_pass_due(c))
        *r = (struct reclaim){.walk = pile_walk(&l->dirty), .pass = r->pass + 1};
    if (r->walk.part == NULL)
        return;
    CHECK(c->savepoint_epoch == 0);
    level_group_rows(l);
    l->additions++; /* the group of a cursor may go */
    for (size_t cost = 0; cost < limit && r->walk.part != NULL;)
        cost += reclaim_one(c, pile_walk_next(&r->walk));
}
