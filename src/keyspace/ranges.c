/* ranges.c -- a sorted array of ranges: see ranges.h. */

#include "keyspace/ranges.h"

#include <stdlib.h>

#include "base/panic.h"

/* How many ranges begin at or before key. */
static size_t count_up_to(const struct ranges *ranges, struct bytes key)
{
    size_t low = 0, high = ranges->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (bytes_compare(ranges->all[middle].from, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void find_reaches(struct ranges *ranges, size_t from)
{
    for (size_t i = from; i < ranges->count; i++) {
        struct range *r = &ranges->all[i];
        r->reach = i > 0 && bytes_compare(r[-1].reach, r->to) > 0 ? r[-1].reach : r->to;
    }
}

void ranges_add(struct ranges *ranges, struct range range)
{
    CHECK(bytes_compare(range.from, range.to) < 0);
    uint8_t *bounds = xmalloc(range.from.size + range.to.size);
    range.from.data = memcpy(bounds, range.from.data, range.from.size);
    range.to.data = memcpy(bounds + range.from.size, range.to.data, range.to.size);
    const size_t at = count_up_to(ranges, range.from);
    ranges->all = xrealloc(ranges->all, (ranges->count + 1) * sizeof(range));
    memmove(ranges->all + at + 1, ranges->all + at, (ranges->count - at) * sizeof(range));
    ranges->all[at] = range;
    ranges->count++;
    find_reaches(ranges, at);
}

static void range_clear(struct range *r)
{
    free((void *)r->from.data);
    buf_clear(&r->covered);
}

void ranges_remove_if(struct ranges *ranges, bool (*goes)(const struct range *r, uint64_t number),
                      uint64_t number)
{
    size_t kept = 0;
    for (size_t i = 0; i < ranges->count; i++) {
        if (goes(&ranges->all[i], number))
            range_clear(&ranges->all[i]);
        else
            ranges->all[kept++] = ranges->all[i];
    }
    if (kept == ranges->count)
        return;
    ranges->count = kept;
    find_reaches(ranges, 0);
}

void ranges_clear(struct ranges *ranges)
{
    for (size_t i = 0; i < ranges->count; i++)
        range_clear(&ranges->all[i]);
    free(ranges->all);
    *ranges = (struct ranges){0};
}

struct range *ranges_find(const struct ranges *ranges, struct bytes key, uint64_t first,
                          uint64_t last)
{
    if (ranges->count == 0 || bytes_compare(key, ranges->all[ranges->count - 1].reach) >= 0)
        return NULL;
    for (size_t i = count_up_to(ranges, key); i-- > 0;) {
        struct range *r = &ranges->all[i];
        if (bytes_compare(key, r->reach) >= 0)
            break;
        if (r->epoch >= first && r->epoch <= last && bytes_compare(key, r->to) < 0)
            return r;
    }
    return NULL;
}

bool ranges_touch(const struct ranges *ranges, struct bytes lower, struct bytes upper)
{
    const size_t count = count_up_to(ranges, upper);
    return count > 0 && bytes_compare(lower, ranges->all[count - 1].reach) < 0;
}
