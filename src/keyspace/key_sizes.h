/* key_sizes.h -- how many keys a database has of each type and size, and in each slot; the sum
 * of their deadlines.
 *
 * Counted where a key's row is written or deleted: a key that stays in its power of two costs a
 * comparison. What changes within a savepoint is written down, and counted when the outermost has
 * ended. The counts go to the store with each cut:
 *
 *     "S" "sizes"  ->  applied index:8, (database:4 class:4 keys:8)*      little-endian
 *     "S" "slots"  ->  applied index:8, for each selected database the sum of its deadlines:16
 *     "S" "slots" selected database:1  ->  slot_counts.h; written when it has changed
 *
 * As that of front.h, the rows count only beside an applied position of the same index. A state
 * without them, which an older build wrote, is counted step by step, in the order of its rows:
 * until the walk is through, changes of keys behind its place are left to it. */

#ifndef KEYSPACE_KEY_SIZES_H
#define KEYSPACE_KEY_SIZES_H

#include "base/buf.h"
#include "keyspace/slot_counts.h"

#define KEY_SIZE_BINS 40 /* 0; 1; 2 and 3; 4 to 7 ... */
#define KEY_SIZE_TYPES 5 /* up to TYPE_HASH; streams are not counted, as in Redis */
#define KEY_SIZE_CLASSES (1 + KEY_SIZE_TYPES * KEY_SIZE_BINS) /* 0: not there, or not counted */

struct keyspace;
struct meta;

struct sizes_of_database {
    uint32_t number; /* internal */
    uint32_t stored_as; /* the selected database whose row has slots; UINT32_MAX: none has */
    struct slot_counts *slots;
    __uint128_t deadlines;
    uint64_t keys[KEY_SIZE_CLASSES];
};

struct key_sizes {
    struct sizes_of_database *databases;
    uint32_t count, capacity;
    struct buf changes; /* within savepoints */
    bool is_counting;   /* the keys behind place are not counted yet, */
    bool has_sizes;     /* though they may be by size */
    struct buf place;   /* of the last row that was */
    uint64_t counted;
};

/* Length of a string, number of elements; type as enum type. */
static inline uint16_t key_size_class(uint32_t type, uint64_t size)
{
    const uint32_t bin = size == 0 ? 0 : 64 - (uint32_t)__builtin_clzll(size);
    if (type == 0 || type > KEY_SIZE_TYPES)
        return 0;
    return (uint16_t)(1 + (type - 1) * KEY_SIZE_BINS + (bin < KEY_SIZE_BINS ? bin
                                                                            : KEY_SIZE_BINS - 1));
}

struct key_delta {
    uint16_t from, to;   /* classes */
    int32_t added;       /* 1: it is new; -1: it is gone */
    int64_t deadline_ms; /* new less old, with 0 for none */
};

void key_sizes_change(struct keyspace *k, struct bytes row_key, struct key_delta delta);

void key_sizes_store(struct keyspace *k); /* for a cut */
void key_sizes_load(struct keyspace *k);  /* of the state that was just opened */
void key_sizes_clear(struct keyspace *k);
/* The outermost savepoint has ended. */
void key_sizes_settle(struct keyspace *k);

#endif
