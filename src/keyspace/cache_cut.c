/* cache_cut.c -- levels of dirty rows, and cuts. */

#include "keyspace/cache_rows.h"

#include <stdlib.h>

#include "base/encode.h"

#define GROUP_KEY offsetof(struct group, key)
#define PART_COST ((size_t)32) /* of a pile's part or a bucket of groups, in rows that are freed */

/* --- levels ---------------------------------------------------------------------------------- */

void level_init(struct level *l)
{
    *l = (struct level){0};
    table_init(&l->groups, offsetof(struct group, key));
}

static struct group *group_of(struct table_node *n)
{
    return container_of(n, struct group, node);
}

static void free_groups(struct table *groups, size_t bucket)
{
    for (size_t place = table_bucket_size(groups, bucket); place-- > 0;) {
        struct group *group = group_of(table_at(groups, bucket, place));
        table_remove_at(groups, bucket, place);
        sorted_clear(&group->rows);
        free(group);
    }
}

void level_clear(struct level *l)
{
    for (size_t bucket = 0; bucket < table_bucket_count(&l->groups); bucket++)
        free_groups(&l->groups, bucket);
    table_clear(&l->groups);
    pile_clear(&l->dirty);
    sorted_clear(&l->order);
    *l = (struct level){0};
}

/* Items: "I" version space, so that a walk of scores does not sort members. Keys: "K" db and 12
 * bits of the slot. Expiry: "X" and a deadline cut to 65 s. */
struct bytes group_prefix(struct bytes key)
{
    if (key.size == 0)
        return key;
    size_t size = 1;
    switch (bytes_data(key)[0]) {
    case 'I': size = 10; break;
    case 'K': size = 8; break;
    case 'X': size = 7; break;
    }
    return bytes_of(key.data, MIN(size, key.size));
}

struct group *level_group(const struct level *l, struct bytes key)
{
    const struct bytes prefix = group_prefix(key);
    if (prefix.size == 0)
        return NULL;
    struct table_slot *slot = table_find(&l->groups, prefix, table_hash(prefix));
    return slot == NULL ? NULL : group_of(table_node(slot));
}

static struct group *level_need_group(struct level *l, struct bytes prefix, uint32_t hash)
{
    struct table_slot *slot = table_find(&l->groups, prefix, hash);
    if (slot != NULL)
        return group_of(table_node(slot));
    struct group *group = xmalloc(sizeof(*group) + prefix.size);
    *group = (struct group){.node = {(uint32_t)prefix.size}, .rows.common = prefix.size};
    memcpy(group->key, prefix.data, prefix.size);
    table_insert(&l->groups, &group->node, hash);
    sorted_add(&l->order, &group->node);
    return group;
}

void level_add(struct level *l, struct row *row)
{
    row->is_unordered = false;
    pile_add(&l->dirty, &row->node);
    l->dirty_count++;
    l->additions++;
    if (++l->ungrouped == UNGROUPED_MAX)
        level_group_rows(l);
}

static void add_to_group(struct level *l, struct group *group, struct row *row)
{
    sorted_add(&group->rows, &row->node);
    sorted_keep_up(&group->rows, offsetof(struct row, key));
    if (!group->is_unordered)
        return;
    group->is_unordered = false;
    sorted_add(&l->order, &group->node);
}

void level_add_again(struct level *l, struct row *row)
{
    CHECK(row->is_unordered);
    row->is_unordered = false;
    l->additions++;
    const struct bytes prefix = group_prefix(row_key(row));
    add_to_group(l, level_need_group(l, prefix, table_hash(prefix)), row);
}

void level_drop_if_empty(struct level *l, struct group *group)
{
    CHECK(!group->is_unordered);
    if (group->rows.chunk_count > 0 || group->rows.pending.top != NULL)
        return;
    const struct bytes key = bytes_of(group->key, group->node.key_size);
    sorted_settle(&l->order, GROUP_KEY);
    const struct sorted_position p = sorted_seek(&l->order, key, GROUP_KEY);
    CHECK(sorted_at(&l->order, p) == &group->node);
    sorted_remove(&l->order, p, 1);
    group->is_unordered = true;
}

size_t level_drop_gone(struct level *l, struct group *group, struct sorted_position p)
{
    const struct sorted_chunk *chunk = group->rows.chunks[p.chunk];
    size_t from = p.slot, to = p.slot + 1;
    while (from > 0 && row_is_gone(row_of(chunk->items[from - 1].node)))
        from--;
    while (to < chunk->count && row_is_gone(row_of(chunk->items[to].node)))
        to++;
    for (size_t i = from; i < to; i++)
        row_of(chunk->items[i].node)->is_unordered = true;
    sorted_remove(&group->rows, (struct sorted_position){p.chunk, from}, to - from);
    level_drop_if_empty(l, group);
    return to - from;
}

void level_free_group(struct level *l, struct group *group)
{
    CHECK(group->is_unordered);
    const struct bytes key = bytes_of(group->key, group->node.key_size);
    const uint32_t hash = table_hash(key);
    table_remove(&l->groups, hash, table_find(&l->groups, key, hash));
    sorted_clear(&group->rows);
    free(group);
}

/* The rows that were added last, oldest first. */
static void take_ungrouped(const struct level *l, struct table_node **rows)
{
    uint32_t left = l->ungrouped;
    for (const struct pile_part *part = l->dirty.top; left > 0; part = part->below) {
        const size_t size = pile_part_count(&l->dirty, part), count = MIN(size, (size_t)left);
        left -= (uint32_t)count;
        memcpy(rows + left, part->nodes + size - count, count * sizeof(struct table_node *));
    }
}

/* Groups lie all over the memory, so each step asks for what the next one looks at. */
void level_group_rows(struct level *l)
{
    struct table_node *rows[UNGROUPED_MAX];
    struct group *groups[UNGROUPED_MAX];
    uint32_t hashes[UNGROUPED_MAX];
    const uint32_t count = l->ungrouped;
    if (count == 0)
        return;
    take_ungrouped(l, rows);
    l->ungrouped = 0;
    nodes_ask(rows, count);
    for (uint32_t i = 0; i < count; i++)
        hashes[i] = table_hash(group_prefix(row_key(row_of(rows[i]))));
    table_ask_items(&l->groups, hashes, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct bytes prefix = group_prefix(row_key(row_of(rows[i])));
        groups[i] = level_need_group(l, prefix, hashes[i]);
    }
    for (uint32_t i = 0; i < count; i++)
        sorted_ask(&groups[i]->rows);
    for (uint32_t i = 0; i < count; i++)
        add_to_group(l, groups[i], row_of(rows[i]));
}

void cache_sort(struct cache *c, struct bytes key)
{
    level_group_rows(&c->level);
    struct group *group = level_group(&c->level, key);
    if (group != NULL)
        sorted_settle(&group->rows, offsetof(struct row, key));
}

/* --- cuts ------------------------------------------------------------------------------------ */

void cache_set_before_cut(struct cache *c, void (*before_cut)(void *context), void *context)
{
    c->before_cut = before_cut;
    c->before_cut_context = context;
}

static void freeze_ranges(struct cache *c, struct cache_cut *cut)
{
    cut->tombstones.kv = c->kv;
    cut->graves = xcalloc(c->ranges.count, sizeof(*cut->graves));
    for (size_t i = 0; i < c->ranges.count; i++)
        if (c->ranges.all[i].epoch > c->clean_epoch)
            ranges_add(&cut->ranges, c->ranges.all[i]);
    for (size_t i = 0; i < cut->ranges.count; i++) {
        const struct range *r = &cut->ranges.all[i];
        cut->bytes += r->file_bytes;
        if (r->file_bytes == 0)
            cut->graves[cut->grave_count++] = (struct kv_range){r->from, r->to};
    }
}

struct cache_cut *cache_cut(struct cache *c)
{
    CHECK(c->cut == NULL || c->cut->is_ingested);
    CHECK(c->savepoint_epoch == 0);
    c->fresh_version = UINT64_MAX;
    if (c->before_cut != NULL)
        c->before_cut(c->before_cut_context);
    cache_clean_some(c, SIZE_MAX);

    struct cache_cut *cut = xcalloc(1, sizeof(*cut));
    cut->level = c->level;
    level_init(&c->level);
    cut->epoch = c->epoch++;
    freeze_ranges(c, cut);
    CHECK(c->frozen_bytes == 0);
    c->frozen_bytes = c->dirty_bytes;
    c->dirty_bytes = 0;
    c->cut = cut;
    return cut;
}

/* A row older than a range of its own cut is not to be written behind it. */
static bool is_void_in_cut(const struct cache_cut *cut, const struct row *row)
{
    return ranges_find(&cut->ranges, row_key(row), row_epoch(row), UINT64_MAX) != NULL;
}

static void sort_cut(struct cache_cut *cut)
{
    cut->is_sorted = true;
    atomic_store(&cut->is_sorting, true);
    cut_order_init(&cut->order, cut->level.dirty_count);
    for (struct pile_walk w = pile_walk(&cut->level.dirty); w.part != NULL;) {
        const struct row *row = row_of(*pile_walk_next(&w));
        if (row_is_gone(row) || is_void_in_cut(cut, row))
            continue;
        cut_order_add(&cut->order, row);
        cut->bytes += FILE_ROW_OVERHEAD + row->node.key_size;
        cut->bytes += row->is_absent ? 0 : row->value_size;
    }
    cut_order_sort(&cut->order);
    atomic_store(&cut->is_sorting, false);
    cut->next = cut_order_next(&cut->order);
}

size_t cache_cut_bytes(struct cache_cut *cut)
{
    if (!cut->is_sorted)
        sort_cut(cut);
    return cut->bytes;
}

static void count_taken(struct cache_cut *cut, const struct kv_row *row)
{
    const size_t taken = atomic_load_explicit(&cut->taken_bytes, memory_order_relaxed) +
                         FILE_ROW_OVERHEAD + row->key.size + row->value.size;
    atomic_store_explicit(&cut->taken_bytes, taken, memory_order_release);
}

bool cache_cut_next(struct cache_cut *cut, struct kv_row *row)
{
    if (!cut->is_sorted)
        sort_cut(cut);
    const struct row *r = cut->next;
    struct bytes key;
    if (cut_peek_tombstone(cut, &key)) {
        const int order = r == NULL ? -1 : bytes_compare(key, row_key(r));
        if (order <= 0)
            cut_take_tombstone(cut);
        if (order < 0) {
            *row = (struct kv_row){.key = key, .deleted = true};
            count_taken(cut, row);
            return true;
        }
    }
    if (r == NULL) {
        cut_order_clear(&cut->order); /* here: giving back so much takes a millisecond */
        return false;
    }
    *row = (struct kv_row){
        .key = row_key(r),
        .value = r->is_absent ? BYTES_NONE : bytes_of(row_value(r), r->value_size),
        .deleted = r->is_absent,
    };
    count_taken(cut, row);
    cut->next = cut_order_next(&cut->order);
    return true;
}

const struct kv_range *cache_cut_ranges(const struct cache_cut *cut, size_t *count)
{
    *count = cut->grave_count;
    return cut->graves;
}

static void cut_free(struct cache_cut *cut)
{
    level_clear(&cut->level);
    pile_clear(&cut->replaced);
    ranges_clear(&cut->ranges);
    free(cut->graves);
    buf_clear(&cut->tombstones.place);
    buf_clear(&cut->tombstones.keys);
    cut_order_clear(&cut->order);
    free(cut);
}

/* Its cache was reset: the rows are only the cut's. */
static void free_orphan(struct cache *c, struct cache_cut *cut)
{
    const size_t bytes = c->bytes;
    for (struct row *row; (row = row_of(pile_take(&cut->level.dirty))) != NULL;)
        row_free(c, row);
    c->bytes = bytes; /* counted no more since the reset */
    cut_free(cut);
}

void cache_clean(struct cache *c, struct cache_cut *cut)
{
    if (cut->is_orphan) {
        free_orphan(c, cut);
        return;
    }
    CHECK(cut == c->cut);
    CHECK(!cut->is_ingested);
    cut->is_ingested = true;
    c->clean_epoch = cut->epoch;
    c->frozen_bytes = cut->replaced_bytes;
    c->ingest_epoch = c->epoch++;
    cache_drop_windows(c);
    streaks_end(&c->streaks);
    cache_sweep_gone_rows(c);
    cache_sweep_ranges(c);
}

static void end_cut(struct cache *c)
{
    CHECK(c->frozen_bytes == 0);
    cut_free(c->cut);
    c->cut = NULL;
}

/* Frees up to limit rows that were replaced, and as much else, of a cut that was ingested. */
void cache_clean_some(struct cache *c, size_t limit)
{
    struct cache_cut *cut = c->cut;
    if (cut == NULL || !cut->is_ingested)
        return;
    for (struct row *row; limit > 0 && (row = row_of(pile_take(&cut->replaced))) != NULL; limit--) {
        c->frozen_bytes -= row_bytes(row);
        row_free(c, row);
    }
    struct pile *dirty = &cut->level.dirty;
    for (; dirty->top != NULL && limit > 0; limit -= MIN(limit, PART_COST))
        pile_drop_part(dirty);
    struct table *groups = &cut->level.groups;
    for (; limit > 0 && cut->group_bucket < table_bucket_count(groups);
         limit -= MIN(limit, PART_COST))
        free_groups(groups, cut->group_bucket++);
    if (limit > 0)
        end_cut(c);
}

void cache_cut_abandon(struct cache *c, struct cache_cut *cut)
{
    if (cut->is_orphan) {
        free_orphan(c, cut);
        return;
    }
    CHECK(cut == c->cut);
    CHECK(!cut->is_ingested);
    for (struct row *row; (row = row_of(pile_take(&cut->level.dirty))) != NULL;) {
        if (row->is_replaced) {
            row_free(c, row);
        } else {
            c->dirty_bytes += row_bytes(row);
            level_add(&c->level, row);
        }
    }
    c->frozen_bytes = 0;
    cut_free(cut);
    c->cut = NULL;
}

/* --- room for changes while a cut is written -------------------------------------------------- */

void cache_look_at_cut(struct cache *c)
{
    if (!cache_is_flushing(c))
        return;
    const size_t taken = atomic_load(&c->cut->taken_bytes);
    c->cut->is_moving = taken != c->cut->seen_bytes || atomic_load(&c->cut->is_sorting);
    c->cut->seen_bytes = taken;
}

bool cache_cut_is_moving(const struct cache *c)
{
    return cache_is_flushing(c) && c->cut->is_moving;
}

size_t cache_unflushed_bytes(const struct cache *c)
{
    return c->dirty_bytes + (cache_is_flushing(c) ? c->frozen_bytes : 0);
}

/* Half of the room is there at once, the rest as the cut is written. So writers that are quicker
 * than the flush wait often and briefly, not once until its end. The next cut leaves room, too. */
int64_t cache_room(const struct cache *c)
{
    const size_t bytes_max = c->size_bytes / 4 * 3;
    if (!cache_is_flushing(c) || c->frozen_bytes >= bytes_max)
        return (int64_t)bytes_max - (int64_t)cache_unflushed_bytes(c);
    const size_t half = MIN(bytes_max - c->frozen_bytes, c->size_bytes / 2) / 2;
    const size_t seen = c->cut->seen_bytes;
    const double written = seen == 0 ? 0 : (double)seen / (double)MAX(c->cut->bytes, seen);
    return (int64_t)((double)half * (1 + written)) - (int64_t)c->dirty_bytes;
}

bool cache_is_pressed(const struct cache *c)
{
    return cache_room(c) < 0;
}

bool cache_is_full(const struct cache *c)
{
    return cache_room(c) < -(int64_t)(c->size_bytes / 8);
}
