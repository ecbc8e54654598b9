/* room.c -- what a request has made, against exec.made_max. */

#include "command/room.h"

#include "keyspace/keyspace.h"

#define COPY_PRICE 32 /* its place in a list or table */

void room_take(struct exec *x, size_t bytes)
{
    x->made += bytes;
}

/* Neither of the two ever falls, so it does not matter where this is asked. */
bool room_is_over(const struct exec *x)
{
    return x->reply.is_cut ||
           (x->made_max > 0 && x->made + keyspace_savepoint_peak(x->keyspace) > x->made_max);
}

bool room_stops(const struct exec *x)
{
    return x->level >= ROOM_LEVEL_STOPS && room_is_over(x);
}

bool room_has_copies(struct exec *x, uint64_t count)
{
    return x->level < ROOM_LEVEL_STOPS || room_has(x, count * COPY_PRICE);
}

bool room_has(struct exec *x, size_t bytes)
{
    if (x->made_max == 0 ||
        x->made + keyspace_savepoint_peak(x->keyspace) + bytes <= x->made_max)
        return true;
    x->made += bytes;
    return false;
}

uint64_t room_left(const struct exec *x)
{
    const uint64_t made = x->made + keyspace_savepoint_peak(x->keyspace);
    return x->made_max == 0 ? UINT64_MAX : x->made_max - MIN(made, x->made_max);
}

struct bytes room_copy(struct exec *x, struct bytes b)
{
    room_take(x, b.size + COPY_PRICE);
    return room_is_over(x) ? BYTES_NONE : arena_copy(x->arena, b);
}
