/* read_keys.h -- the keys that were read here lately, for other nodes to count as used. Each is
 * listed about once, by its hash for access.h; keys beyond READ_KEYS_MAX are left out. */

#ifndef KEYSPACE_READ_KEYS_H
#define KEYSPACE_READ_KEYS_H

#include <stdint.h>

#define READ_KEYS_MAX 32768 /* about what a node reads in 100 ms at most */

struct read_keys {
    uint32_t count; /* set to 0 to empty the list */
    uint64_t keys[READ_KEYS_MAX];
    uint16_t places[READ_KEYS_MAX]; /* by a key's low bits: where it may be in keys */
};

static inline void read_keys_add(struct read_keys *r, uint64_t key)
{
    uint16_t *place = &r->places[key % READ_KEYS_MAX];
    if (r->count == READ_KEYS_MAX || (*place < r->count && r->keys[*place] == key))
        return;
    *place = (uint16_t)r->count;
    r->keys[r->count++] = key;
}

#endif
