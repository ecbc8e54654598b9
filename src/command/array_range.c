/* array_range.c -- arrays: ranges of indexes, read and deleted. */

#include "command/array.h"

#include <stdlib.h>

#include "command/far_walk.h"
#include "command/long_read.h"
#include "command/rehearsal.h"
#include "command/room.h"
#include "command/settings.h"
#include "command/table.h"

#define RANGE_COUNT_MAX 1000000 /* indexes of one ARGETRANGE */

/* --- reading ---------------------------------------------------------------------------------- */

static void reply_holes(struct exec *x, uint64_t count)
{
    for (; count > 0 && !room_is_over(x); count--)
        reply_null(x);
}

void array_reply_all(struct exec *x, struct object *array, struct array_range range,
                     enum direction direction)
{
    struct array_walk w;
    struct bytes value;
    uint64_t index, left = range.last - range.first + 1;
    if (!reply_is_charged(x) || long_read_takes_part(x, array, left))
        return;
    array_walk_begin(&w, array, range, direction);
    while (!room_is_over(x) && array_walk_next(&w, &index, &value)) {
        const uint64_t behind = direction == FORWARD ? range.last - index : index - range.first;
        reply_holes(x, left - behind - 1);
        reply_bulk(x, value);
        left = behind;
    }
    array_walk_end(&w);
    reply_holes(x, left);
}

/* ARGETRANGE key start end */
static void argetrange(struct exec *x)
{
    struct object array;
    struct array_range range;
    enum direction direction;
    if (!arg_array_range(x, 2, &range, &direction))
        return;
    if (range.last - range.first >= RANGE_COUNT_MAX) {
        reply_error(x, "ERR range exceeds maximum of 1000000 items");
        return;
    }
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    reply_array(x, range.last - range.first + 1);
    array_reply_all(x, &array, range, direction);
    object_close(&array);
}

/* ARSCAN key start end [LIMIT count] -> the elements that there are, each with its index */
static void arscan(struct exec *x)
{
    static const int64_t limits[] = {1, INT64_MAX};
    struct object array;
    struct array_range range;
    enum direction direction;
    int64_t limit = INT64_MAX;
    if (!arg_array_range(x, 2, &range, &direction))
        return;
    if (x->arg_count != 4 && x->arg_count != 6) {
        reply_wrong_arity(x);
        return;
    }
    if (x->arg_count == 6 && !arg_is(x, 4, "limit")) {
        reply_syntax_error(x);
        return;
    }
    if (x->arg_count == 6 && (!arg_int64(x, 5, &limit) ||
                              !arg_int64_range(x, 5, limits, &limit, "ERR LIMIT must be positive")))
        return;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    struct array_walk w;
    struct bytes value;
    uint64_t index, count = 0;
    const size_t begun = reply_array_begin(x);
    array_walk_begin(&w, &array, range, direction);
    for (; count < (uint64_t)limit && !room_is_over(x) && !long_read_takes_rest(x, &array, count) &&
           array_walk_next(&w, &index, &value);
         count++)
        reply_array_pair(x, index, value);
    array_walk_end(&w);
    reply_array_end(x, begun, count);
    object_close(&array);
}

/* --- deleting --------------------------------------------------------------------------------- */

static int by_first(const void *a, const void *b)
{
    const struct array_range *left = a, *right = b;
    return (left->first > right->first) - (left->first < right->first);
}

/* Ranges that rise and do not touch. */
struct ranges {
    struct array_range *all;
    uint32_t count;
};

static bool parse_ranges(struct exec *x, struct ranges *r)
{
    enum direction direction;
    const uint32_t given = (x->arg_count - 2) / 2;
    r->all = arena_alloc(x->arena, given * sizeof(*r->all));
    r->count = 0;
    for (uint32_t i = 0; i < given; i++)
        if (!arg_array_range(x, 2 + 2 * i, &r->all[i], &direction))
            return false;
    qsort(r->all, given, sizeof(*r->all), by_first);
    for (uint32_t i = 0; i < given; i++) {
        struct array_range *last = r->count == 0 ? NULL : &r->all[r->count - 1];
        if (last != NULL && r->all[i].first <= last->last + 1)
            last->last = MAX(last->last, r->all[i].last);
        else
            r->all[r->count++] = r->all[i];
    }
    return true;
}

/* What lies between them. */
static struct ranges others(struct exec *x, const struct ranges *r)
{
    struct ranges o = {arena_alloc(x->arena, (r->count + 1) * sizeof(*o.all)), 0};
    uint64_t first = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        if (r->all[i].first > first)
            o.all[o.count++] = (struct array_range){first, r->all[i].first - 1};
        first = r->all[i].last + 1;
    }
    if (first <= ARRAY_INDEX_MAX)
        o.all[o.count++] = (struct array_range){first, ARRAY_INDEX_MAX};
    return o;
}

/* The elements within ranges. */
struct ranges_walk {
    struct object *array;
    const struct ranges *ranges;
    uint32_t at;
    struct array_walk walk;
};

static void within_begin(struct ranges_walk *w, struct object *array, const struct ranges *r)
{
    *w = (struct ranges_walk){.array = array, .ranges = r};
    if (r->count > 0)
        array_walk_begin(&w->walk, array, r->all[0], FORWARD);
}

static bool within_next(struct ranges_walk *w, uint64_t *index, struct bytes *value)
{
    while (w->at < w->ranges->count) {
        if (array_walk_next(&w->walk, index, value))
            return true;
        array_walk_end(&w->walk);
        if (++w->at < w->ranges->count)
            array_walk_begin(&w->walk, w->array, w->ranges->all[w->at], FORWARD);
    }
    return false;
}

static void within_end(struct ranges_walk *w)
{
    if (w->at < w->ranges->count)
        array_walk_end(&w->walk);
}

/* How many there are; it may stop behind most. */
static uint64_t count_within(struct object *array, const struct ranges *r, uint64_t most)
{
    struct ranges_walk w;
    struct bytes value;
    uint64_t index, count = 0;
    within_begin(&w, array, r);
    while (count <= most && within_next(&w, &index, &value))
        count++;
    within_end(&w);
    return count;
}

static uint64_t erase_within(const struct exec *x, struct object *array, const struct ranges *r)
{
    struct ranges_walk w;
    struct bytes value;
    uint64_t index, count = 0;
    within_begin(&w, array, r);
    for (; !room_stops(x) && within_next(&w, &index, &value); count++)
        array_erase_known(array, index, value);
    within_end(&w);
    array_mend(array);
    return count;
}

struct kept {
    uint64_t index;
    struct bytes value;
};

/* Leaves the count elements within ranges, by writing them anew; the old ones go to the
 * graveyard. */
static void keep_by_copy(struct exec *x, struct object *array, const struct ranges *r,
                         uint64_t count)
{
    const uint64_t next = array_next(array);
    struct kept *kept = arena_alloc(x->arena, count * sizeof(*kept));
    struct ranges_walk w;
    struct bytes value;
    within_begin(&w, array, r);
    for (uint64_t i = 0; i < count && !room_stops(x) && within_next(&w, &kept[i].index, &value);
         i++)
        kept[i].value = room_copy(x, value);
    within_end(&w);
    array_clear(array);
    for (uint64_t i = 0; i < count && !room_stops(x); i++)
        array_put(array, kept[i].index, kept[i].value);
    array_set_next(array, next);
}

/* Takes the elements within ranges away one by one, or, where those are too many for one entry,
 * writes the others anew. False: both are too many, it has replied. */
static bool erase_ranges(struct exec *x, struct object *array, const struct ranges *r,
                         uint64_t *erased)
{
    const uint64_t count = object_count(array), most = x->settings->apply_rows_max;
    if (count <= most || count_within(array, r, most) <= most) {
        *erased = erase_within(x, array, r);
        return true;
    }
    const struct ranges rest = others(x, r);
    const uint64_t kept = count_within(array, &rest, most);
    if (!may_write_rows(x, kept) || !room_has(x, kept * sizeof(struct kept)))
        return false;
    *erased = count - kept;
    keep_by_copy(x, array, &rest, kept);
    return true;
}

static bool are_all(const struct ranges *r, struct object *array)
{
    return r->all[0].first == 0 && r->all[0].last >= array_length(array) - 1;
}

/* ARDELRANGE key start end ... -> how many elements there were */
static void ardelrange(struct exec *x)
{
    struct object array;
    struct ranges r;
    if (x->arg_count % 2 != 0) {
        reply_wrong_arity(x);
        return;
    }
    if (!parse_ranges(x, &r) || !open_key(x, 1, TYPE_ARRAY, &array))
        return;
    uint64_t erased = object_count(&array);
    bool is_done = true;
    if (erased > 0 && are_all(&r, &array)) {
        delete_emptied(x, &array, EVENT_ARRAY, "ardelrange");
    } else if (erased > 0) {
        is_done = erase_ranges(x, &array, &r, &erased);
        if (is_done && erased > 0)
            changed(x, &array, EVENT_ARRAY, "ardelrange");
    }
    object_close(&array);
    if (is_done)
        reply_int64(x, (int64_t)erased);
}

/* False: the command fails, or deletes the key as a whole. */
static bool parse_erasure(struct exec *x, struct object *o, struct ranges *r)
{
    return o->type == TYPE_ARRAY && x->arg_count % 2 == 0 && parse_ranges(x, r) &&
           !are_all(r, o);
}

static bool erasure_goes_far(struct exec *x, struct object *o, struct far_way *)
{
    struct ranges r;
    uint64_t indexes = 0;
    if (!parse_erasure(x, o, &r))
        return false;
    for (uint32_t i = 0; i < r.count; i++)
        indexes += r.all[i].last - r.all[i].first + 1;
    return far_walk_is_long(o, MIN(indexes, object_count(o)));
}

static void erasure_walk(struct exec *x, struct object *o, const struct far_way *)
{
    struct ranges r;
    struct ranges_walk w;
    struct bytes value;
    uint64_t index;
    if (!parse_erasure(x, o, &r))
        return;
    within_begin(&w, o, &r);
    while (rehearsal_goes_on(x) && within_next(&w, &index, &value))
        continue;
    within_end(&w);
}

static const struct far_walk far_erasure = {.is_likely = erasure_goes_far, .run = erasure_walk};

const struct command array_range_commands[] = {
    {.name = "ardelrange", .run = ardelrange, .arity = -4, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE,
     .keys = {KEY(1, KEY_RW | KEY_DELETE)},
     .write_walks = 1, .far_walk = &far_erasure,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .makes_much = 1,
     .summary = "Deletes the elements within ranges of indexes."},
    {.name = "argetrange", .run = argetrange, .arity = 4, .level = ARRAY_LEVEL, .flags = CMD_READ,
     .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "What is at each index of a range."},
    {.name = "arscan", .run = arscan, .arity = -4, .level = ARRAY_LEVEL, .flags = CMD_READ,
     .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "The elements within a range, each with its index."},
    {.name = NULL},
};
