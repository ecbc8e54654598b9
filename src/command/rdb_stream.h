/* rdb_stream.h -- a stream that was read from a payload, checked whole: flat arrays, in the order
 * of the payload, which is that of ids and names. */

#ifndef COMMAND_RDB_STREAM_H
#define COMMAND_RDB_STREAM_H

#include "command/rdb.h"
#include "command/stream_group.h"

struct rdb_entry {
    struct stream_id id;
    struct bytes row; /* as in SPACE_ENTRY */
};

struct rdb_consumer {
    struct bytes name;
    uint64_t seen_ms;
    int64_t active_ms;
};

struct rdb_pending {
    struct stream_id id;
    int64_t delivered_ms, deliveries;
    size_t consumer; /* index into consumers; RDB_NOBODY: not told yet; RDB_RELEASED */
};
#define RDB_NOBODY SIZE_MAX
#define RDB_RELEASED (SIZE_MAX - 1)

/* What a producer has added. */
struct rdb_produced {
    struct bytes producer, id;
    struct stream_id entry;
    size_t place; /* in the payload */
};

struct rdb_group {
    struct bytes name;
    struct stream_id last;
    int64_t entries_read;
    bool has_entries_read; /* not in the first form */
    size_t first_consumer, consumer_count, first_pending, pending_count;
    size_t first_released, released_count;
};

struct rdb_stream {
    struct stream_id last, max_deleted;
    uint64_t added;
    struct stream_node *nodes;
    struct rdb_entry *entries;
    struct rdb_group *groups;
    struct rdb_consumer *consumers;
    struct rdb_pending *pending;
    size_t *released; /* indexes into pending, in the order in which they were given back */
    struct rdb_produced *produced;
    uint64_t duration_s, ids_max, added_by_producers, duplicates; /* duration_s 0: not told */
    size_t released_count, released_capacity, produced_count, produced_capacity;
    size_t node_count, node_capacity, entry_count, entry_capacity, group_count, group_capacity;
    size_t consumer_count, consumer_capacity, pending_count, pending_capacity;
};

void rdb_stream_free(struct rdb_stream *s); /* NULL: nothing to do */
void rdb_put_id(struct buf *out, struct stream_id id); /* as two lengths */

/* Whether its entries all lie behind the last id of this stream. */
bool rdb_stream_follows(const struct rdb_stream *from, const struct object *stream);
/* Makes an absent key that stream, in rows of that feature level, or adds to a stream that it
 * follows. Groups, consumers and producers that are there stay; pending entries are replaced. */
void rdb_stream_restore(const struct rdb_stream *from, uint32_t level, struct stream *stream);

#endif
