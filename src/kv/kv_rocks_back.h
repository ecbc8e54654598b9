/* kv_rocks_back.h -- read-ahead for walks that go backward.
 *
 * RocksDB reads forward in pieces of up to 256 KiB, but backward block by block. So while such a
 * walk sleeps on the disk, the rows that it will come to are read forward first: from where they
 * would begin if they lay as densely as the last ones. Nothing but the time depends on it. */

#ifndef KV_KV_ROCKS_BACK_H
#define KV_KV_ROCKS_BACK_H

#include <rocksdb/c.h>

#include "base/buf.h"

/* All zero at first. */
struct rocks_back {
    struct buf sample_from; /* empty: the walk has just begun */
    size_t sample_bytes;    /* of the rows since then */
    uint64_t sleeps;        /* of the thread, until then */
    struct buf read_from;   /* where the last leap began; empty: none has come to its end */
    uint32_t times;         /* samples that the last leap has read; 0: the next is a short one */
};
void rocks_back_clear(struct rocks_back *b);

/* Before each step back from a row of key and size, in a walk that ends at lower. */
void rocks_back_step(struct rocks_back *b, rocksdb_t *db, struct bytes lower, struct bytes key,
                     size_t size);

/* Appends the key that lies so many times as far before key as key does before earlier. Roughly:
 * it goes by the eight bytes around their first difference, and may be longer than key. */
void rocks_back_guess(struct bytes earlier, struct bytes key, uint32_t times, struct buf *guess);

#endif
