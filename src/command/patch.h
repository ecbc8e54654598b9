/* patch.h -- a change of a large value as commands of Redis 7.0, for replicas (server/feed.h).
 *
 * Without a patch a replica gets the whole value, which is always right. So a command makes one
 * only if it tells all that the command did to that key. changed() adds it for commands that give
 * the same result anywhere, and for pops and deadlines; others call patch_add() before.
 *
 * Only a node with such a replica makes patches. So they read no row and are charged to no room:
 * apply must not depend on them. */

#ifndef COMMAND_PATCH_H
#define COMMAND_PATCH_H

#include "command/command.h"
#include "keyspace/object.h"

struct stream;
struct stream_group;
struct stream_pending;

#define PATCH_VALUE_BYTES 4096 /* a smaller value goes whole, and many changes of it count once */

/* The answer stays the same until the object is saved. */
static inline bool patch_is_wanted(const struct exec *x, const struct object *o)
{
    return x->makes_patches && o->existed && o->old_size_bytes >= PATCH_VALUE_BYTES;
}

/* One more command, if a patch is wanted. The words of form are apart by a space. %k is the key;
 * these take an argument:
 *     %b struct bytes   %d int64_t   %i struct stream_id   %s struct zset_bound *, of a score
 *     %* as the last word: a uint32_t, from which on the arguments of x follow */
void patch_add(const struct exec *x, struct object *o, const char *form, ...);
/* An entry that is there was delivered or claimed. */
void patch_pending(const struct exec *x, struct stream *s, const struct stream_group *g,
                   struct bytes consumer, const struct stream_pending *p);
/* Where the group stands after that. new_consumer may be NULL. */
void patch_group(const struct exec *x, struct stream *s, const struct stream_group *g,
                 const struct bytes *new_consumer);
/* What was added does not tell all. */
void patch_drop(struct object *o);
/* By changed(), before the object is saved, if a patch is wanted. */
void patch_finish(const struct exec *x, struct object *o, const char *event);

#endif
