/* key_sort.c -- see key_sort.h. */

#define _GNU_SOURCE /* qsort_r */

#include "keyspace/key_sort.h"

#include <stdlib.h>

#include "base/panic.h"

#define RADIX_MIN 32 /* fewer items are sorted by comparisons */
#define TIES_MAX 3   /* within each other; each may take 16 KiB of stack, and a pass over keys */
#define ASKED_AHEAD 16

struct sorting {
    struct sorted_item *spare; /* as many as there are items */
    size_t key_offset;
    unsigned ties; /* that are being broken */
};

static void sort_by_heads(struct sorting *s, struct sorted_item *items, size_t count);

static int compare_keys(const void *a, const void *b, void *context)
{
    const struct sorted_item *x = a, *y = b;
    const struct sorting *s = context;
    return bytes_compare(node_key(x->node, s->key_offset), node_key(y->node, s->key_offset));
}

static void sort_few(struct sorted_item *items, size_t count, size_t key_offset)
{
    for (size_t i = 1; i < count; i++) {
        const struct sorted_item item = items[i];
        size_t at = i;
        for (; at > 0 && item_is_before(&item, &items[at - 1], key_offset); at--)
            items[at] = items[at - 1];
        items[at] = item;
    }
}

static struct bytes key_at(const struct sorting *s, const struct sorted_item *items, size_t count,
                           size_t i)
{
    node_ask(items[MIN(i + ASKED_AHEAD, count - 1)].node);
    return node_key(items[i].node, s->key_offset);
}

static size_t common_bytes(const struct sorting *s, const struct sorted_item *items, size_t count)
{
    struct bytes common = key_at(s, items, count, 0);
    for (size_t i = 1; i < count; i++) {
        const struct bytes key = key_at(s, items, count, i);
        if (!bytes_has_prefix(key, common)) /* seldom; this test is the quicker one */
            common.size = bytes_common_prefix_size(common, key);
    }
    return common.size;
}

/* All have the same head, as members of one score do: meanwhile they get those of later bytes. */
static void break_tie(struct sorting *s, struct sorted_item *items, size_t count)
{
    if (s->ties == TIES_MAX) {
        qsort_r(items, count, sizeof(*items), compare_keys, s);
        return;
    }
    const uint64_t head = items[0].head;
    const size_t common = common_bytes(s, items, count);
    for (size_t i = 0; i < count; i++)
        items[i].head = key_head(key_at(s, items, count, i), common);
    s->ties++;
    sort_by_heads(s, items, count);
    s->ties--;
    for (size_t i = 0; i < count; i++)
        items[i].head = head;
}

/* By one byte of the heads after the other, the highest first. */
static void sort_by_heads(struct sorting *s, struct sorted_item *items, size_t count)
{
    uint64_t differ = 0;
    for (size_t i = 1; i < count; i++)
        differ |= items[i].head ^ items[0].head;
    if (differ == 0) {
        break_tie(s, items, count);
        return;
    }
    if (count < RADIX_MIN) {
        sort_few(items, count, s->key_offset);
        return;
    }
    const int shift = MAX(0, 56 - __builtin_clzll(differ));
    size_t ends[UINT8_MAX + 2] = {0};
    for (size_t i = 0; i < count; i++)
        ends[(uint8_t)(items[i].head >> shift) + 1]++;
    for (size_t digit = 0; digit <= UINT8_MAX; digit++)
        ends[digit + 1] += ends[digit];
    for (size_t i = 0; i < count; i++)
        s->spare[ends[(uint8_t)(items[i].head >> shift)]++] = items[i];
    memcpy(items, s->spare, count * sizeof(*items));
    for (size_t digit = 0, from = 0; digit <= UINT8_MAX; from = ends[digit++])
        if (ends[digit] - from > 1)
            sort_by_heads(s, items + from, ends[digit] - from);
}

void key_sort(struct sorted_item *items, size_t count, size_t key_offset)
{
    if (count < 2)
        return;
    struct sorting s = {.spare = xmalloc(count * sizeof(*items)), .key_offset = key_offset};
    sort_by_heads(&s, items, count);
    free(s.spare);
}
