/* cut_order.c -- see cut_order.h. */

#include "keyspace/cut_order.h"

#include <stdlib.h>

#include "base/panic.h"

#define PART_ROWS ((size_t)256) /* on average: sorted at once, so that it fits into L1 */
#define PARTS_MAX ((size_t)1 << (64 - TABLE_ADDRESS_BITS))
#define SAMPLES 8               /* for each part: so no part gets much larger than others */
#define ASKED_AHEAD 32          /* rows: they lie all over the memory */

struct cut_row {
    __uint128_t head; /* the key's first bytes: most comparisons need no more */
    const struct row *row;
};

static struct row *slot_row(uint64_t slot)
{
    return row_of(table_node(&(struct table_slot){slot}));
}

static struct cut_row cut_row_of(const struct row *row)
{
    const __uint128_t high = key_head(row_key(row), 0);
    return (struct cut_row){high << 64 | key_head(row_key(row), sizeof(uint64_t)), row};
}

static int compare(const void *a, const void *b)
{
    const struct cut_row *x = a, *y = b;
    if (x->head != y->head)
        return x->head < y->head ? -1 : 1;
    return bytes_compare(row_key(x->row), row_key(y->row));
}

void cut_order_init(struct cut_order *o, size_t row_count)
{
    *o = (struct cut_order){.slots = xmalloc(row_count * sizeof(*o->slots))};
}

void cut_order_clear(struct cut_order *o)
{
    free(o->slots);
    free(o->part);
    *o = (struct cut_order){0};
}

/* --- parts ------------------------------------------------------------------------------------ */

/* The first rows of all parts but the first one. */
static struct cut_row *choose_bounds(const struct cut_order *o, size_t part_count)
{
    const size_t sample_count = part_count * SAMPLES;
    struct cut_row *samples = xmalloc(sample_count * sizeof(*samples));
    for (size_t i = 0; i < sample_count; i++)
        samples[i] = cut_row_of(slot_row(o->slots[i * o->count / sample_count]));
    qsort(samples, sample_count, sizeof(*samples), compare);
    for (size_t i = 1; i < part_count; i++)
        samples[i - 1] = samples[i * SAMPLES];
    return samples;
}

static bool has_passed(const struct cut_row *it, const struct cut_row *bound)
{
    return bound->head == it->head ? compare(bound, it) <= 0 : bound->head < it->head;
}

/* No step is a branch that the processor would have to guess. */
static size_t part_of(const struct cut_row *bounds, size_t part_count, const struct cut_row *it)
{
    size_t low = 0;
    for (size_t span = part_count; span > 1; span -= span / 2)
        low += has_passed(it, &bounds[low + span / 2 - 1]) * (span / 2);
    return low;
}

static bool is_in_part(const struct cut_row *bounds, size_t part_count, const struct cut_row *it,
                       size_t part)
{
    return (part == 0 || has_passed(it, &bounds[part - 1])) &&
           (part + 1 == part_count || !has_passed(it, &bounds[part]));
}

/* Notes the part of each row in its slot, and how many there are in each. */
static void number(struct cut_order *o, size_t part_count, size_t *sizes)
{
    struct cut_row *bounds = choose_bounds(o, part_count);
    size_t part = 0;
    bool is_run = false; /* of rows in one part, as a list or stream makes them */
    for (size_t i = 0; i < o->count; i++) {
        if (i % ASKED_AHEAD == 0)
            for (size_t j = i; j < MIN(i + ASKED_AHEAD, o->count); j++)
                node_ask(&slot_row(o->slots[j])->node);
        const struct cut_row it = cut_row_of(slot_row(o->slots[i]));
        const size_t before = part;
        if (!is_run || !is_in_part(bounds, part_count, &it, part))
            part = part_of(bounds, part_count, &it);
        is_run = part == before;
        o->slots[i] |= (uint64_t)part << TABLE_ADDRESS_BITS;
        sizes[part]++;
    }
    free(bounds);
}

/* Each slot is swapped to where its part goes on, until one comes that belongs here ("American flag
 * sort": McIlroy, Bostic, McIlroy 1993). */
static void gather(struct cut_order *o, size_t part_count, const size_t *sizes)
{
    size_t *places = xmalloc(part_count * sizeof(*places)), end = 0;
    for (size_t part = 0; part < part_count; end += sizes[part++])
        places[part] = end;
    end = 0;
    for (size_t part = 0; part < part_count; part++) {
        end += sizes[part];
        while (places[part] < end) {
            uint64_t *here = &o->slots[places[part]];
            uint64_t *there = &o->slots[places[*here >> TABLE_ADDRESS_BITS]++];
            const uint64_t slot = *here;
            *here = *there;
            *there = slot;
        }
    }
    free(places);
}

void cut_order_sort(struct cut_order *o)
{
    const size_t part_count = MIN(o->count / PART_ROWS + 1, PARTS_MAX);
    if (part_count == 1)
        return;
    size_t *sizes = xcalloc(part_count, sizeof(*sizes));
    number(o, part_count, sizes);
    gather(o, part_count, sizes);
    free(sizes);
}

/* --- reading ---------------------------------------------------------------------------------- */

static void sort_part(struct cut_order *o)
{
    const uint64_t *slots = o->slots + o->taken, part = *slots >> TABLE_ADDRESS_BITS;
    const size_t left = o->count - o->taken;
    size_t count = 0;
    for (; count < left && slots[count] >> TABLE_ADDRESS_BITS == part; count++)
        node_ask(&slot_row(slots[count])->node);
    o->part = xrealloc(o->part, count * sizeof(*o->part));
    for (size_t i = 0; i < count; i++)
        o->part[i] = (struct sorted_item){.node = &slot_row(slots[i])->node};
    key_sort(o->part, count, offsetof(struct row, key));
    o->part_count = count;
    o->next = 0;
    o->taken += count;
}

const struct row *cut_order_next(struct cut_order *o)
{
    if (o->next == o->part_count) {
        if (o->taken == o->count)
            return NULL;
        sort_part(o);
    }
    return row_of(o->part[o->next++].node);
}
