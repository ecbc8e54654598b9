/* far_walk.h -- writes that may go through much of a key. Where such a write cannot be rehearsed
 * itself (rehearsal.h), a reader goes its way alone, before the log. */

#ifndef COMMAND_FAR_WALK_H
#define COMMAND_FAR_WALK_H

#include "command/command.h"
#include "keyspace/object.h"

#define FAR_KEY_BYTES ((uint64_t)256 << 10) /* a smaller key takes a few reads of the disk */
#define FAR_FROM_MAX 16

/* What the reader is told of the key as it is now; it sees only the last flush. */
struct far_way {
    uint32_t key; /* among the arguments */
    /* Of a write that takes from a queue: so many elements from a subkey on; without one, from
     * an end. */
    uint64_t count;
    enum direction direction;
    uint8_t from[FAR_FROM_MAX], from_size;
};

/* Both functions get keys of any type and unchecked arguments; replies go nowhere. */
struct far_walk {
    command_condition *is_asked; /* its arguments allow one, at a glance; NULL: always */
    /* Within a probe of way->key: the walk may come to many rows of the last flush. It fills in
     * what run needs. */
    bool (*is_likely)(struct exec *x, struct object *o, struct far_way *way);
    /* Reads those rows, while rehearsal_goes_on(). */
    void (*run)(struct exec *x, struct object *o, const struct far_way *way);
    bool is_seldom; /* so only a lone write is looked at, and only if memory has its key */
};

/* So many elements of o are likely to take more than a few reads of the disk. */
bool far_walk_is_long(const struct object *o, uint64_t count);

/* The same of one step of a consumer. For smaller ones a trail does better (node/read_ahead.c). */
bool far_way_is_long(const struct object *o, uint64_t count);
/* For is_likely, of count elements at most: sets way, and returns whether that is long. */
bool far_way_set(struct far_way *way, const struct object *o, struct bytes from,
                 enum direction direction, uint64_t count);
/* For run: reads those elements of a space of o, and the next one. */
void far_way_go(struct exec *x, struct object *o, uint8_t space, const struct far_way *way);

#endif
