/* prefix_index.h -- finds, among many prefixes, those that a name may begin with.
 *
 * A search takes one look-up for each length that some prefix has. Only the first
 * PREFIX_INDEXED_MAX bytes of a prefix count, so the caller checks what is found. Entries live in
 * their owners, and several may have the same prefix. */

#ifndef BASE_PREFIX_INDEX_H
#define BASE_PREFIX_INDEX_H

#include "base/dict.h"
#include "base/queue.h"

#define PREFIX_INDEXED_MAX 128

struct prefix_entry {
    struct queue_node node;
    struct prefix_bucket *bucket;
};

struct prefix_index {
    struct dict buckets;
    uint32_t counts[PREFIX_INDEXED_MAX + 1]; /* of buckets, by length */
    size_t longest;
};

void prefix_index_init(struct prefix_index *index);
void prefix_index_clear(struct prefix_index *index); /* all entries were removed */

void prefix_index_add(struct prefix_index *index, struct prefix_entry *entry, struct bytes prefix);
void prefix_index_remove(struct prefix_index *index, struct prefix_entry *entry);

/* The entry for name that follows after (NULL: the first), shorter prefixes first; or NULL. */
struct prefix_entry *prefix_index_next(const struct prefix_index *index, struct bytes name,
                                       const struct prefix_entry *after);

#endif
