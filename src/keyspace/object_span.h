/* object_span.h -- many neighbouring elements of an object, deleted as one range of rows. */

#ifndef KEYSPACE_OBJECT_SPAN_H
#define KEYSPACE_OBJECT_SPAN_H

#include "keyspace/object.h"

/* Fewer elements are deleted one by one, in under a millisecond. The digest tells the two ways
 * apart: another number needs a feature level. */
#define OBJECT_SPAN_MIN 1024

/* All elements from subkey first to last, both included, of a space in the order of subkeys. */
struct object_span {
    uint8_t space;
    struct bytes first, last;
    uint64_t count;
    uint64_t bytes; /* of their subkeys and values */
};

/* Whether count elements of o may be deleted by the functions below. */
bool object_takes_span(const struct object *o, uint64_t count);

/* For a span's bytes: an element, if memory has its row. false: the store may. Not charged. */
bool object_recall(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value);

/* Reads nothing: the caller knows count and bytes. Not for sorted sets. */
void object_del_span(struct object *o, const struct object_span *span);

/* Deletes count members of a sorted set, from a rank on. */
void object_del_ranks(struct object *zset, uint64_t rank, uint64_t count);

#endif
