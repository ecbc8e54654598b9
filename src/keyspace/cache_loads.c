/* cache_loads.c -- rows that a run of commands has loaded beyond the cache's size leave before its
 * end. The hand cannot run then: callers further out may have borrowed any row that was there when
 * the run began. They cannot have borrowed one that came later. */

#include "keyspace/cache_rows.h"

#define LOADED_BYTES_MAX ((uint64_t)8 << 20) /* a key that is used again and again mostly stays */

/* In loads, behind its key: the newest is taken first. */
struct load {
    uint32_t key_size, row_bytes;
};

void cache_note_load(struct cache *c, const struct row *row)
{
    if (cache_has_room(c))
        return;
    const struct load load = {row->node.key_size, (uint32_t)row_bytes(row)};
    buf_append_bytes(&c->loads_noted, row_key(row));
    buf_append(&c->loads_noted, &load, sizeof(load));
    c->loads_bytes += load.row_bytes;
}

uint64_t cache_mark_loads(const struct cache *c)
{
    return c->loads_bytes;
}

/* A void row counts as evicted too: its range may be taken back. */
static void drop(struct cache *c, struct bytes key)
{
    const uint32_t hash = table_hash(key);
    struct table_slot *slot = table_find(&c->table, key, hash);
    struct row *row = row_of(table_node(slot));
    if (row == NULL || row_is_dirty(c, row))
        return;
    cache_note_evicted(c, row, table_bucket(&c->table, hash));
    table_remove(&c->table, hash, slot);
    row_free(c, row);
    c->evictions++;
}

void cache_drop_loads(struct cache *c, uint64_t mark)
{
    if (c->loads_bytes < mark + LOADED_BYTES_MAX)
        return;
    struct buf *noted = &c->loads_noted;
    while (c->loads_bytes > mark && noted->size > 0) {
        struct load load;
        const size_t key_end = noted->size - sizeof(load);
        memcpy(&load, buf_data(noted) + key_end, sizeof(load));
        drop(c, bytes_of(buf_data(noted) + key_end - load.key_size, load.key_size));
        buf_truncate(noted, key_end - load.key_size);
        c->loads_bytes -= load.row_bytes;
    }
    c->loads_bytes = mark; /* a turn may have forgotten some */
}
