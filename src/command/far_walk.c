/* far_walk.c -- see far_walk.h. */

#include "command/far_walk.h"

#include "base/panic.h"
#include "command/rehearsal.h"

#define FAR_WALK_BYTES (FAR_KEY_BYTES / 4)

static uint64_t bytes_of_some(const struct object *o, uint64_t count)
{
    return count * (o->size_bytes / MAX(object_count(o), 1));
}

bool far_walk_is_long(const struct object *o, uint64_t count)
{
    return bytes_of_some(o, count) >= FAR_WALK_BYTES;
}

bool far_way_is_long(const struct object *o, uint64_t count)
{
    return count > 1 && bytes_of_some(o, count) >= FAR_KEY_BYTES;
}

bool far_way_set(struct far_way *way, const struct object *o, struct bytes from,
                 enum direction direction, uint64_t count)
{
    CHECK(from.size <= FAR_FROM_MAX);
    way->count = MIN(count, object_count(o));
    way->direction = direction;
    way->from_size = (uint8_t)from.size;
    if (from.size > 0)
        memcpy(way->from, from.data, from.size);
    return far_way_is_long(o, way->count);
}

void far_way_go(struct exec *x, struct object *o, uint8_t space, const struct far_way *way)
{
    struct object_cursor cursor;
    struct bytes subkey;
    struct bytes value;
    if (object_is_packed(o))
        return;
    object_seek(o, &cursor, space, bytes_of(way->from, way->from_size), way->direction);
    uint64_t steps = 0;
    while (steps <= way->count && rehearsal_goes_on(x) && object_next(&cursor, &subkey, &value))
        steps++;
    object_cursor_close(&cursor);
}
