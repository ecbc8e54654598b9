/* slot_counts.h -- how many keys one database has in each hash slot. Hash tags can put any share of
 * them into one, so neither the count of a slot nor an even draw follows from the total.
 *
 * Encoded: for each slot that has keys, the number of empty ones before it and its count, both as
 * LEB128. That is about 48 KiB for ten million keys. */

#ifndef KEYSPACE_SLOT_COUNTS_H
#define KEYSPACE_SLOT_COUNTS_H

#include "base/buf.h"

#define KEYSPACE_SLOTS 16384
#define SLOTS_PER_BLOCK 128

struct slot_counts {
    uint64_t total;
    uint64_t blocks[KEYSPACE_SLOTS / SLOTS_PER_BLOCK]; /* sums */
    uint64_t slots[KEYSPACE_SLOTS];
};

struct slot_keys {
    uint32_t slot;
    uint64_t keys;
};

void slot_counts_add(struct slot_counts *c, uint32_t slot, int64_t keys);
/* Of the key with this rank, from 0 and below the total. */
struct slot_keys slot_counts_at_rank(const struct slot_counts *c, uint64_t rank);

void slot_counts_encode(const struct slot_counts *c, struct buf *to);
/* Adds them to c. false: the bytes make no sense, and some may have been added. */
bool slot_counts_decode(struct slot_counts *c, struct bytes from);

#endif
