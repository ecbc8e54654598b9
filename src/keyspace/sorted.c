/* sorted.c -- chunks of sorted pointers: see sorted.h. */

#include "keyspace/sorted.h"

#include <stdlib.h>

#include "base/panic.h"

#define FIRST_CAPACITY 8
#define WALK_AHEAD 32 /* nodes that the memory brings side by side */
#define TAKE_AHEAD 24 /* or meanwhile, where there is next to nothing to do for each */
#define INSERT_COST 8 /* in items that a merge moves */
#define PART_FIRST 8u /* nodes in the first part of a pile: many sets are small. It has 80 bytes, */
#define PART_LAST 638u /* and the last ones 5120: sizes that the allocator has */

/* < 0: item comes before key, whose head is given. */
static int compare_to(const struct sorted_item *item, uint64_t head, struct bytes key,
                      size_t key_offset)
{
    if (item->head != head)
        return item->head < head ? -1 : 1;
    return bytes_compare(node_key(item->node, key_offset), key);
}

void sorted_clear(struct sorted *s)
{
    pile_clear(&s->pending);
    for (size_t i = 0; i < s->chunk_count; i++)
        free(s->chunks[i]);
    free(s->chunks);
    *s = (struct sorted){0};
}

/* --- piles ------------------------------------------------------------------------------------ */

void pile_add(struct pile *p, struct table_node *n)
{
    if (p->count == p->capacity) {
        const uint32_t capacity = p->top == NULL ? PART_FIRST : MIN(2 * p->capacity + 2, PART_LAST);
        struct pile_part *part = xmalloc(sizeof(*part) + capacity * sizeof(struct table_node *));
        part->below = p->top;
        part->capacity = capacity;
        *p = (struct pile){.top = part, .capacity = capacity};
    }
    p->top->nodes[p->count++] = n;
}

void pile_drop_part(struct pile *p)
{
    struct pile_part *below = p->top->below;
    const uint32_t count = below == NULL ? 0 : (uint32_t)below->capacity;
    free(p->top);
    *p = (struct pile){below, count, count};
}

struct table_node *pile_take(struct pile *p)
{
    if (p->top == NULL)
        return NULL;
    struct table_node *n = p->top->nodes[--p->count];
    if (p->count == 0)
        pile_drop_part(p);
    return n;
}

void pile_clear(struct pile *p)
{
    while (p->top != NULL)
        pile_drop_part(p);
}

size_t pile_count(const struct pile *p)
{
    size_t count = 0;
    for (const struct pile_part *part = p->top; part != NULL; part = part->below)
        count += pile_part_count(p, part);
    return count;
}

struct table_node **pile_walk_next(struct pile_walk *w)
{
    struct table_node **place = &w->part->nodes[--w->left];
    const size_t below = w->left % WALK_AHEAD;
    if (below == WALK_AHEAD - 1 || w->left + 1 == w->part->capacity)
        nodes_ask(place - below, below + 1);
    if (w->left == 0 && (w->part = w->part->below) != NULL)
        w->left = w->part->capacity;
    return place;
}

void pile_remove(struct pile *p, struct table_node **place)
{
    *place = p->top->nodes[p->count - 1];
    pile_take(p);
}

void pile_remove_if(struct pile *p, bool (*goes)(struct table_node *n))
{
    struct pile kept = {0};
    for (struct pile_walk w = pile_walk(p); w.part != NULL;) {
        struct table_node *n = *pile_walk_next(&w);
        if (!goes(n))
            pile_add(&kept, n);
    }
    pile_clear(p);
    while (kept.top != NULL)
        pile_add(p, pile_take(&kept));
}

/* --- sorting ---------------------------------------------------------------------------------- */

static bool is_rising(const struct sorted_item *items, size_t count, size_t key_offset)
{
    for (size_t i = 1; i < count; i++)
        if (!item_is_before(&items[i - 1], &items[i], key_offset))
            return false;
    return true;
}

/* What the pile has, count of them; it is empty afterwards. */
static struct sorted_item *take_all(struct sorted *s, size_t *count, size_t key_offset)
{
    struct pile *p = &s->pending;
    *count = pile_count(p);
    struct sorted_item *items = xmalloc(*count * sizeof(*items));
    for (size_t i = 0; i < *count; i++) {
        items[i].node = pile_take(p);
        if (i < TAKE_AHEAD)
            node_ask(items[i].node);
    }
    for (size_t i = 0; i < *count; i++) {
        if (i + TAKE_AHEAD < *count)
            node_ask(items[i + TAKE_AHEAD].node);
        items[i].head = key_head(node_key(items[i].node, key_offset), s->common);
    }
    return items;
}

/* The nodes of the pile by key. What was added in order, either way, is taken as it comes: pushes
 * at an end of a list need no sorting. */
static struct sorted_item *sort(struct sorted *s, size_t *count, size_t key_offset)
{
    struct sorted_item *items = take_all(s, count, key_offset);
    if (is_rising(items, *count, key_offset))
        return items;
    for (size_t low = 0, high = *count - 1; low < high; low++, high--) {
        const struct sorted_item item = items[low];
        items[low] = items[high];
        items[high] = item;
    }
    if (is_rising(items, *count, key_offset))
        return items;
    key_sort(items, *count, key_offset);
    s->is_scattered = true;
    return items;
}

/* The last chunk whose first key is <= key; the first one if there is none. */
static size_t chunk_of(const struct sorted *s, uint64_t head, struct bytes key, size_t key_offset)
{
    size_t low = 0, high = s->chunk_count;
    while (high - low > 1) {
        const size_t middle = (low + high) / 2;
        if (compare_to(&s->chunks[middle]->items[0], head, key, key_offset) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static size_t slot_of(const struct sorted_chunk *chunk, uint64_t head, struct bytes key,
                      size_t key_offset)
{
    size_t low = 0, high = chunk->count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (compare_to(&chunk->items[middle], head, key, key_offset) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct sorted_chunk *resize_chunk(struct sorted_chunk *chunk, uint32_t capacity)
{
    chunk = xrealloc(chunk, sizeof(struct sorted_chunk) + capacity * sizeof(struct sorted_item));
    chunk->capacity = capacity;
    return chunk;
}

static struct sorted_chunk *add_chunk(struct sorted *s, size_t at, uint32_t capacity)
{
    if (s->chunk_count == s->chunk_capacity) {
        s->chunk_capacity = MAX(2 * s->chunk_capacity, (size_t)4);
        s->chunks = xrealloc(s->chunks, s->chunk_capacity * sizeof(struct sorted_chunk *));
    }
    memmove(s->chunks + at + 1, s->chunks + at,
            (s->chunk_count - at) * sizeof(struct sorted_chunk *));
    s->chunks[at] = resize_chunk(NULL, capacity);
    s->chunks[at]->count = 0;
    s->chunk_count++;
    return s->chunks[at];
}

/* Makes room in a full chunk; at its end by a new one, so that rising keys fill chunks whole. */
static struct sorted_chunk *split_chunk(struct sorted *s, size_t chunk, size_t *slot)
{
    struct sorted_chunk *new = add_chunk(s, chunk + 1, SORTED_CHUNK), *old = s->chunks[chunk];
    const uint32_t keep = *slot == old->count ? old->count : old->count / 2;
    new->count = old->count - keep;
    memcpy(new->items, old->items + keep, new->count * sizeof(struct sorted_item));
    old->count = keep;
    if (*slot < keep)
        return old;
    *slot -= keep;
    return new;
}

static void insert(struct sorted *s, struct sorted_item item, size_t key_offset)
{
    const struct bytes key = node_key(item.node, key_offset);
    if (s->chunk_count == 0)
        add_chunk(s, 0, FIRST_CAPACITY);
    const size_t at = chunk_of(s, item.head, key, key_offset);
    struct sorted_chunk *chunk = s->chunks[at];
    size_t slot = slot_of(chunk, item.head, key, key_offset);
    if (chunk->count == SORTED_CHUNK)
        chunk = split_chunk(s, at, &slot);
    else if (chunk->count == chunk->capacity)
        chunk = s->chunks[at] = resize_chunk(chunk, MIN(4 * chunk->capacity, SORTED_CHUNK));
    memmove(chunk->items + slot + 1, chunk->items + slot,
            (chunk->count - slot) * sizeof(struct sorted_item));
    chunk->items[slot] = item;
    chunk->count++;
}

/* Items that all come before the first chunk, or behind the last, become chunks of their own. */
static bool add_at_an_end(struct sorted *s, const struct sorted_item *items, size_t count,
                          size_t key_offset)
{
    size_t at = s->chunk_count;
    if (at > 0 && item_is_before(&items[count - 1], &s->chunks[0]->items[0], key_offset))
        at = 0;
    const struct sorted_chunk *last = at > 0 ? s->chunks[at - 1] : NULL;
    if (last != NULL && item_is_before(&items[0], &last->items[last->count - 1], key_offset))
        return false;
    for (size_t done = 0; done < count; done += SORTED_CHUNK) {
        const uint32_t size = (uint32_t)MIN(count - done, SORTED_CHUNK);
        struct sorted_chunk *chunk = add_chunk(s, at++, size);
        memcpy(chunk->items, items + done, size * sizeof(*items));
        chunk->count = size;
    }
    return true;
}

static void append(struct sorted *s, struct sorted_item item)
{
    if (s->chunk_count == 0 || s->chunks[s->chunk_count - 1]->count == SORTED_CHUNK)
        add_chunk(s, s->chunk_count, SORTED_CHUNK);
    struct sorted_chunk *last = s->chunks[s->chunk_count - 1];
    last->items[last->count++] = item;
}

/* All chunks are made anew. */
static void merge(struct sorted *s, const struct sorted_item *items, size_t count,
                  size_t key_offset)
{
    struct sorted_chunk **old = s->chunks;
    const size_t old_count = s->chunk_count;
    size_t done = 0;
    s->chunks = NULL;
    s->chunk_count = s->chunk_capacity = 0;
    for (size_t i = 0; i < old_count; i++) {
        for (uint32_t slot = 0; slot < old[i]->count; slot++) {
            while (done < count && item_is_before(&items[done], &old[i]->items[slot], key_offset))
                append(s, items[done++]);
            append(s, old[i]->items[slot]);
        }
        free(old[i]);
    }
    while (done < count)
        append(s, items[done++]);
    free(old);
}

static void add_between(struct sorted *s, const struct sorted_item *items, size_t count,
                        size_t key_offset)
{
    if (count >= SORTED_CHUNK && count * INSERT_COST >= s->chunk_count * SORTED_CHUNK)
        merge(s, items, count, key_offset);
    else
        for (size_t i = 0; i < count; i++)
            insert(s, items[i], key_offset);
}

void sorted_keep_up(struct sorted *s, size_t key_offset)
{
    if (s->pending.capacity == PART_LAST && !s->is_scattered)
        sorted_settle(s, key_offset);
}

void sorted_settle(struct sorted *s, size_t key_offset)
{
    if (s->pending.top == NULL)
        return;
    size_t count;
    struct sorted_item *items = sort(s, &count, key_offset);
    s->changes++;
    if (count < SORTED_CHUNK / 2 || !add_at_an_end(s, items, count, key_offset))
        add_between(s, items, count, key_offset);
    free(items);
}

struct sorted_position sorted_seek(const struct sorted *s, struct bytes key, size_t key_offset)
{
    if (s->chunk_count == 0)
        return (struct sorted_position){0, 0};
    const uint64_t head = key_head(key, s->common);
    const size_t chunk = chunk_of(s, head, key, key_offset);
    const size_t slot = slot_of(s->chunks[chunk], head, key, key_offset);
    if (slot == s->chunks[chunk]->count)
        return (struct sorted_position){chunk + 1, 0};
    return (struct sorted_position){chunk, slot};
}

void sorted_remove(struct sorted *s, struct sorted_position p, size_t count)
{
    struct sorted_chunk *chunk = s->chunks[p.chunk];
    CHECK(p.slot + count <= chunk->count);
    s->changes++;
    memmove(chunk->items + p.slot, chunk->items + p.slot + count,
            (chunk->count - p.slot - count) * sizeof(struct sorted_item));
    chunk->count -= (uint32_t)count;
    if (chunk->count > 0)
        return;
    free(chunk);
    s->chunk_count--;
    memmove(s->chunks + p.chunk, s->chunks + p.chunk + 1,
            (s->chunk_count - p.chunk) * sizeof(struct sorted_chunk *));
}
