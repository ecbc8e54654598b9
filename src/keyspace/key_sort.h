/* key_sort.h -- sorts nodes by their keys, which lie all over the memory: by a radix sort of eight
 * bytes of each, kept beside its pointer. Keys differ, and lie key_offset behind their nodes. */

#ifndef KEYSPACE_KEY_SORT_H
#define KEYSPACE_KEY_SORT_H

#include "base/encode.h"
#include "keyspace/table.h"

struct sorted_item {
    uint64_t head; /* of the key, behind what all have in common; zeros behind its end */
    struct table_node *node;
};

static inline struct bytes node_key(const struct table_node *n, size_t key_offset)
{
    return bytes_of((const uint8_t *)n + key_offset, n->key_size);
}

static inline uint64_t key_head(struct bytes key, size_t common)
{
    if (key.size >= common + sizeof(uint64_t))
        return get_be64(bytes_data(key) + common);
    uint64_t head = 0;
    for (size_t i = common; i < key.size; i++)
        head |= (uint64_t)bytes_data(key)[i] << (56 - 8 * (i - common));
    return head;
}

static inline bool item_is_before(const struct sorted_item *a, const struct sorted_item *b,
                                  size_t key_offset)
{
    if (a->head != b->head) /* without a look at either row */
        return a->head < b->head;
    return bytes_compare(node_key(a->node, key_offset), node_key(b->node, key_offset)) < 0;
}

/* Each item keeps its head. Where all heads are the same, such as 0, it goes by the keys alone. */
void key_sort(struct sorted_item *items, size_t count, size_t key_offset);

#endif
