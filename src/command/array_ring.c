/* array_ring.c -- arrays that fill themselves: a cursor that ARINSERT moves on, and ARRING round a
 * ring of the first indexes. */

#include "command/array.h"

#include "command/room.h"
#include "command/settings.h"
#include "command/table.h"

/* --- the cursor ------------------------------------------------------------------------------- */

/* ARNEXT key -> the index that ARINSERT uses next; null: there is none left */
static void arnext(struct exec *x)
{
    struct object array;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    if (array_next(&array) > ARRAY_INDEX_MAX)
        reply_null(x);
    else
        reply_array_index(x, array_next(&array));
    object_close(&array);
}

/* ARSEEK key index -> whether there is such an array; behind the last index: none is left */
static void arseek(struct exec *x)
{
    struct object array;
    uint64_t next;
    if (!arg_array_next(x, 2, &next) || !open_key(x, 1, TYPE_ARRAY, &array))
        return;
    const bool is_there = array.type != TYPE_NONE;
    if (is_there) {
        array_set_next(&array, next);
        changed(x, &array, EVENT_ARRAY, "arseek");
    }
    object_close(&array);
    reply_int64(x, is_there);
}

/* ARINSERT key value ... -> the index of the last one */
static void arinsert(struct exec *x)
{
    struct object array;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    const uint64_t first = array_next(&array), count = x->arg_count - 2;
    if (first > ARRAY_INDEX_MAX || count - 1 > ARRAY_INDEX_MAX - first) {
        reply_error(x, "ERR insert index overflow");
        object_close(&array);
        return;
    }
    if (array.type == TYPE_NONE)
        array_create(&array);
    for (uint64_t i = 0; i < count; i++)
        array_put(&array, first + i, x->args[2 + i]);
    array_set_next(&array, first + count);
    changed(x, &array, EVENT_ARRAY, "arinsert");
    object_close(&array);
    reply_array_index(x, first + count - 1);
}

/* --- the ring --------------------------------------------------------------------------------- */

/* The index where the newest element is taken to be. array is not empty. */
static uint64_t newest(const struct object *array)
{
    const uint64_t next = array_next(array);
    return (next == 0 ? array_length(array) : next) - 1;
}

/* Whether the ring so far, which is as long as the array, has another size, and cannot just grow:
 * the newest element is not at its end. */
static bool has_to_turn(const struct object *array, uint64_t size)
{
    const uint64_t length = array_length(array);
    return size < length || (size > length && length > 0 && newest(array) < length - 1);
}

/* Elements from the newest one back, up to the first index without one. */
struct kept {
    struct bytes *values;
    uint64_t count, max;
};

/* From one index back to another. True: there may be more before that. */
static bool keep_back(struct exec *x, struct object *array, struct array_range range,
                      struct kept *kept)
{
    struct array_walk w;
    struct bytes value;
    uint64_t index, expected = range.last;
    bool is_through = false;
    array_walk_begin(&w, array, range, BACKWARD);
    while (!is_through && kept->count < kept->max && !room_stops(x) &&
           array_walk_next(&w, &index, &value) && index == expected) {
        kept->values[kept->count++] = room_copy(x, value);
        is_through = expected-- == range.first;
    }
    array_walk_end(&w);
    return is_through;
}

/* Writes the newest elements anew, the oldest of them at index 0. False: there are too many. */
static bool turn(struct exec *x, struct object *array, uint64_t size)
{
    const uint64_t length = array_length(array), last = newest(array) % length;
    struct kept kept = {.max = MIN(size, object_count(array))};
    if (!may_write_rows(x, kept.max) || !room_has(x, kept.max * sizeof(*kept.values)))
        return false;
    kept.values = arena_alloc(x->arena, kept.max * sizeof(*kept.values));
    if (keep_back(x, array, (struct array_range){0, last}, &kept) && last + 1 < length)
        keep_back(x, array, (struct array_range){last + 1, length - 1}, &kept);
    array_clear(array);
    for (uint64_t i = 0; i < kept.count && !room_stops(x); i++)
        array_put(array, i, kept.values[kept.count - 1 - i]);
    array_set_next(array, kept.count);
    return true;
}

/* ARRING key size value ... -> the index of the last one */
static void arring(struct exec *x)
{
    struct object array;
    int64_t size;
    if (!bytes_to_int64(x->args[2], &size) || size <= 0) {
        reply_error(x, bytes_to_int64(x->args[2], &size) ? "ERR size must be positive"
                                                         : "ERR invalid size");
        return;
    }
    if (!array_open_write(x, &array))
        return;
    if (!has_to_turn(&array, (uint64_t)size) || turn(x, &array, (uint64_t)size)) {
        uint64_t index = 0;
        for (uint32_t i = 3; i < x->arg_count; i++) {
            index = array_next(&array) % (uint64_t)size;
            array_put(&array, index, x->args[i]);
            array_set_next(&array, index + 1);
        }
        changed(x, &array, EVENT_ARRAY, "arring");
        reply_array_index(x, index);
    }
    object_close(&array);
}

/* The elements that it overwrites are the oldest ones. */
static void probe_ring(struct exec *x, struct object *array)
{
    struct bytes value;
    int64_t size;
    if (array->type != TYPE_ARRAY || !bytes_to_int64(x->args[2], &size) || size <= 0)
        return;
    const uint64_t first = array_next(array) % (uint64_t)size;
    for (uint32_t i = 3; i < x->arg_count; i++)
        array_get(array, (first + i - 3) % (uint64_t)size, &value);
}

/* --- what came last --------------------------------------------------------------------------- */

/* The count indexes back from the newest one; behind index 0 they go on from the end. */
static void reply_newest(struct exec *x, struct object *array, uint64_t count,
                         enum direction direction)
{
    const uint64_t last = newest(array), near = MIN(count - 1, last);
    const struct array_range nearer = {last - near, last};
    const uint64_t length = array_length(array), far = count - 1 - near;
    const struct array_range farther = {length - far, length - 1};
    if (far > 0 && direction == FORWARD)
        array_reply_all(x, array, farther, direction);
    array_reply_all(x, array, nearer, direction);
    if (far > 0 && direction == BACKWARD)
        array_reply_all(x, array, farther, direction);
}

/* ARLASTITEMS key count [REV] */
static void arlastitems(struct exec *x)
{
    struct object array;
    int64_t wanted;
    if (!bytes_to_int64(x->args[2], &wanted)) {
        reply_error(x, "ERR invalid COUNT");
        return;
    }
    if (wanted <= 0) {
        reply_array(x, 0);
        return;
    }
    if (x->arg_count > 4) {
        reply_wrong_arity(x);
        return;
    }
    if (x->arg_count == 4 && !arg_is(x, 3, "rev")) {
        reply_syntax_error(x);
        return;
    }
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    const uint64_t count = MIN((uint64_t)wanted, object_count(&array));
    reply_array(x, count);
    if (count > 0)
        reply_newest(x, &array, count, x->arg_count == 4 ? BACKWARD : FORWARD);
    object_close(&array);
}

const struct command array_ring_commands[] = {
    {.name = "arinsert", .run = arinsert, .arity = -3, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE | CMD_FAST | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "Sets elements from an array's cursor on, and moves it."},
    {.name = "arlastitems", .run = arlastitems, .arity = -3, .level = ARRAY_LEVEL,
     .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "The elements that were inserted last."},
    {.name = "arnext", .run = arnext, .arity = 2, .level = ARRAY_LEVEL,
     .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(1)",
     .summary = "The index that ARINSERT uses next."},
    {.name = "arring", .run = arring, .arity = -4, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .probe = probe_ring,
     .write_walks = 1,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(M)",
     .makes_much = 1,
     .summary = "Inserts elements into a ring of a size, over the oldest ones."},
    {.name = "arseek", .run = arseek, .arity = 3, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(1)",
     .summary = "Moves an array's cursor."},
    {.name = NULL},
};
