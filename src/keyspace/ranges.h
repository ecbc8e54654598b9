/* ranges.h -- the deleted ranges of a row cache, found by key. Only cache*.c include this.
 *
 *     a [--------)          reach: the highest end up to and including a range. A search goes back
 *     b    [--)             from the last range that begins at or before the key, until the reach
 *     c            [---)    is below it. Without overlaps that is one step. */

#ifndef KEYSPACE_RANGES_H
#define KEYSPACE_RANGES_H

#include "base/buf.h"

struct range {
    struct bytes from, to; /* [from, to), owned */
    struct bytes reach;
    uint64_t epoch; /* unique; rows of this epoch or an earlier one are void */
    uint64_t lap;   /* once in the store: forgotten when the clock's hand begins this lap; else 0 */
    uint64_t file_bytes; /* of the tombstones of its rows; 0: a grave, which takes one for all */
    bool is_tentative;   /* a savepoint may take it back, */
    struct buf covered;  /* and then restores these rows: (size:4 key size:4 value) ... */
};

/* Ordered by from. All zero: empty. */
struct ranges {
    struct range *all;
    size_t count;
};

/* Copies the bounds. Pointers to ranges hold until the next addition or removal. */
void ranges_add(struct ranges *ranges, struct range range);
void ranges_remove_if(struct ranges *ranges, bool (*goes)(const struct range *r, uint64_t number),
                      uint64_t number);
void ranges_clear(struct ranges *ranges);

/* A range that covers key, of an epoch from first to last; NULL: there is none. */
struct range *ranges_find(const struct ranges *ranges, struct bytes key, uint64_t first,
                          uint64_t last);
/* Whether one of any epoch covers a key from lower to upper, both included. */
bool ranges_touch(const struct ranges *ranges, struct bytes lower, struct bytes upper);

#endif
