#include "base/prefix_index.h"

#include <stdlib.h>

#include "base/panic.h"

struct prefix_bucket {
    struct dict_node node;
    struct queue entries; /* never empty */
    size_t size;
    char text[];
};

static struct bytes text_of(const struct dict_node *node)
{
    const struct prefix_bucket *bucket = container_of(node, struct prefix_bucket, node);
    return bytes_of(bucket->text, bucket->size);
}

void prefix_index_init(struct prefix_index *index)
{
    *index = (struct prefix_index){0};
    dict_init(&index->buckets, text_of);
}

void prefix_index_clear(struct prefix_index *index)
{
    CHECK(index->buckets.count == 0);
    dict_clear(&index->buckets);
}

static struct prefix_bucket *find(const struct prefix_index *index, struct bytes text)
{
    if (index->counts[text.size] == 0)
        return NULL;
    struct dict_node *node = dict_find(&index->buckets, text);
    return node == NULL ? NULL : container_of(node, struct prefix_bucket, node);
}

void prefix_index_add(struct prefix_index *index, struct prefix_entry *entry, struct bytes prefix)
{
    prefix.size = MIN(prefix.size, (size_t)PREFIX_INDEXED_MAX);
    struct prefix_bucket *bucket = find(index, prefix);
    if (bucket == NULL) {
        bucket = xmalloc(sizeof(*bucket) + prefix.size);
        bucket->size = prefix.size;
        if (prefix.size > 0)
            memcpy(bucket->text, prefix.data, prefix.size);
        queue_init(&bucket->entries);
        dict_add(&index->buckets, &bucket->node);
        index->counts[prefix.size]++;
        index->longest = MAX(index->longest, prefix.size);
    }
    entry->bucket = bucket;
    queue_push_back(&bucket->entries, &entry->node);
}

void prefix_index_remove(struct prefix_index *index, struct prefix_entry *entry)
{
    struct prefix_bucket *bucket = entry->bucket;
    queue_remove(&entry->node);
    if (!queue_is_empty(&bucket->entries))
        return;
    dict_remove(&index->buckets, &bucket->node);
    index->counts[bucket->size]--;
    while (index->longest > 0 && index->counts[index->longest] == 0)
        index->longest--;
    free(bucket);
}

struct prefix_entry *prefix_index_next(const struct prefix_index *index, struct bytes name,
                                       const struct prefix_entry *after)
{
    struct queue_node *node = NULL;
    size_t size = 0;
    if (after != NULL) {
        node = queue_next(&after->bucket->entries, &after->node);
        size = after->bucket->size + 1;
    }
    for (; node == NULL && size <= MIN(name.size, index->longest); size++) {
        const struct prefix_bucket *bucket = find(index, bytes_of(name.data, size));
        node = bucket == NULL ? NULL : queue_first(&bucket->entries);
    }
    return node == NULL ? NULL : container_of(node, struct prefix_entry, node);
}
