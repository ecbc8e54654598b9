/* table.h -- a hash table that never pauses and takes little: linear hashing (Litwin 1980), with
 * seven items to a bucket of one cache line. Items never move, and begin with a table_node; they
 * carry their key, of whose hash the table keeps 8 bits, and 16 more for splits.
 *
 *     bucket_count = 2^k + split:   buckets before split and from 2^k on are hashed by k + 1 bits,
 *     [ 0 .. split ) ( split .. 2^k ) [ 2^k .. 2^k + split )      the ones between by k bits
 *
 *     bucket   tag tag tag tag tag tag tag  0 | item item item item item item item
 *     full     tag tag tag tag tag tag  -   1 | item item item item item item  *-> another bucket
 *
 * A look-up is one line of the bucket and one of the item; what is not there costs the first alone.
 * One bucket is split for each TABLE_LOAD items that come; the last one goes back into the one it
 * was split from when the caller says so, for it moves items to where a walk has been. The same
 * nodes can stand in a struct sorted (sorted.h), by key. Each bucket carries a small number of the
 * caller's beside its items.
 *
 * Invariants: the items of a bucket and those behind it are without gaps, so each has a place, 0
 * and up; a bucket behind another one has two items or more. */

#ifndef KEYSPACE_TABLE_H
#define KEYSPACE_TABLE_H

#include "base/bytes.h"
#include "base/prefetch.h"

#define TABLE_SLOTS 7
#define TABLE_LOAD 5 /* items to a bucket, on average */
#define TABLE_NOTE_MAX 127u

struct table_node {
    uint32_t key_size;
};

/* The item's address, and bits of its hash above it: where it goes in a split is known without a
 * look at it, which would be a wait for the memory. */
struct table_slot {
    uint64_t bits;
};
#define TABLE_ADDRESS_BITS 48 /* of what programs get; the kernel gives more only who asks for it */

static inline struct table_node *table_node(const struct table_slot *slot) /* NULL for NULL */
{
    const uint64_t address = ((uint64_t)1 << TABLE_ADDRESS_BITS) - 1;
    return slot == NULL ? NULL : (struct table_node *)(uintptr_t)(slot->bits & address);
}

struct table_bucket {
    uint8_t tags[TABLE_SLOTS]; /* 0: free */
    bool is_full : 1;          /* the last slot has the next bucket */
    unsigned note : 7;         /* the caller's, TABLE_NOTE_MAX at most */
    struct table_slot slots[TABLE_SLOTS];
};

struct table {
    struct table_bucket **segments; /* so that growing copies nothing */
    size_t mask;       /* 2^k - 1 */
    size_t split;      /* the next bucket to split */
    size_t count;      /* items */
    size_t key_offset; /* of the key's bytes behind a node's start */
};

void table_init(struct table *t, size_t key_offset);
void table_clear(struct table *t); /* the items are the caller's */

/* Fast and not keyed: row keys carry a siphash of what clients choose. */
uint32_t table_hash(struct bytes key);

static inline size_t table_bucket_count(const struct table *t)
{
    return t->mask + 1 + t->split;
}

static inline struct bytes table_key(const struct table *t, const struct table_node *n)
{
    return bytes_of((const uint8_t *)n + t->key_offset, n->key_size);
}

/* The slot that holds the item of key, NULL when it is not there. Valid until the next insertion or
 * removal. */
struct table_slot *table_find(const struct table *t, struct bytes key, uint32_t hash);
/* Another item with the same key takes its place. */
void table_replace(struct table_slot *slot, struct table_node *n);

/* The bucket of a hash, and its number, 0 at first. What a bucket has, both have after a split;
 * one into which another goes has the sum, or TABLE_NOTE_MAX. */
size_t table_bucket(const struct table *t, uint32_t hash);
unsigned table_note(const struct table *t, size_t bucket);
void table_set_note(struct table *t, size_t bucket, unsigned note);

/* Key and value lie in the next lines: they come together with the first, not after it. */
static inline void node_ask(const struct table_node *n)
{
    prefetch(n);
    prefetch((const uint8_t *)n + 64);
}

static inline void nodes_ask(struct table_node *const *nodes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        node_ask(nodes[i]);
}

/* Before several are looked for: the memory brings their buckets side by side, then the items in
 * them. table_find() comes to one after the other. */
#define TABLE_ASK_MAX 256
void table_ask_items(const struct table *t, const uint32_t *hashes, size_t count);
/* For a walk that is at this bucket: the first lines of items that it comes to soon. */
void table_ask_ahead(const struct table *t, size_t bucket);
void table_ask(const struct table *t, uint32_t hash); /* its bucket alone */
void table_ask_all_in(const struct table *t, size_t bucket); /* node_ask() */
/* The item that most likely has this hash, for hints alone; NULL: there is none. */
struct table_node *table_guess(const struct table *t, uint32_t hash);

/* Adds an item; its key must not be there. hash: table_hash() of it. */
void table_insert(struct table *t, struct table_node *n, uint32_t hash);

/* Takes out the item in slot; the last one of its bucket takes its place. */
void table_remove(struct table *t, uint32_t hash, const struct table_slot *slot);

/* Fewer items than a fifth below TABLE_LOAD: table_merge_one() gives back the last bucket. */
bool table_is_sparse(const struct table *t);
void table_merge_one(struct table *t);

/* Walking all buckets: how many items there are in one, and each of them. A walk down from the
 * last place may remove (table_remove_at) what it comes to. */
size_t table_bucket_size(const struct table *t, size_t bucket);
struct table_node *table_at(const struct table *t, size_t bucket, size_t place);
void table_remove_at(struct table *t, size_t bucket, size_t place);

#endif
