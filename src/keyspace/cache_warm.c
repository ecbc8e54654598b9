/* cache_warm.c -- the store's rows in memory from the start, and how many are not.
 *
 * A look-up in RocksDB takes a microsecond, on each node, also of a row that is not there: what
 * writes of new keys and members look for. So each bucket of the table counts the rows of the
 * store that belong in it and are not there, at most so many (table_note). Where that is 0 nobody
 * asks.
 *
 *     evicted  +1        read again  -1        a bucket is split: both may have them all
 *
 * The counts say nothing before all rows of the store were in the table once: a state that fits in
 * the cache is read after the start, some rows a turn. One that does not fit is not read,
 * and its store always asked. */

#include "keyspace/cache_rows.h"

#define WARM_PER_TURN 128
#define WARM_BYTES_MAX(c) ((c)->size_bytes - (c)->size_bytes / 8)

static void take_in(struct cache *c, struct bytes key, struct bytes value)
{
    const uint32_t hash = table_hash(key);
    if (table_find(&c->table, key, hash) != NULL || cache_range_above_store(c, key) != NULL)
        return;
    struct row *row = row_keep(c, key, hash, value.size);
    if (value.size > 0)
        memcpy(row_value(row), value.data, value.size);
}

/* What changes meanwhile is in the table: each turn reads the store as it is now. */
static void read_some(struct cache *c, size_t count)
{
    struct kv_iterator *store = kv_iterate_once(c->kv, (struct kv_range){buf_bytes(&c->warm_from),
                                                                         BYTES_NONE});
    bool is_row = kv_iterator_first(store);
    for (size_t i = 0; i < count && is_row; i++, is_row = kv_iterator_next(store))
        take_in(c, kv_iterator_key(store), kv_iterator_value(store));
    struct error e;
    if (!is_row && kv_iterator_status(store, &e) != STATUS_OK)
        cache_read_failed(&e);
    buf_reset(&c->warm_from);
    if (is_row)
        buf_append_bytes(&c->warm_from, kv_iterator_key(store));
    kv_iterator_free(store);
    if (!is_row)
        c->warmth = WARM;
    else if (c->bytes > WARM_BYTES_MAX(c))
        c->warmth = WARM_NEVER;
}

static bool store_may_fit(const struct cache *c)
{
    struct kv_stats stats = {0};
    if (c->size_bytes > 0) /* a view's has none, and is made often */
        kv_stats(c->kv, &stats, NULL);
    return stats.disk_bytes < WARM_BYTES_MAX(c);
}

void cache_warm_begin(struct cache *c)
{
    c->warmth = store_may_fit(c) ? WARM_NOT_YET : WARM_NEVER;
    buf_reset(&c->warm_from);
    c->has_evicted = false;
    if (c->warmth == WARM_NOT_YET)
        read_some(c, 0); /* there is nothing to read in a new node's */
}

void cache_warm_again(struct cache *c)
{
    if (cache_has_all(c) || !store_may_fit(c))
        return;
    for (size_t bucket = 0; bucket < table_bucket_count(&c->table); bucket++)
        table_set_note(&c->table, bucket, 0);
    cache_warm_begin(c);
}

void cache_warm(struct cache *c)
{
    if (c->warmth == WARM_NOT_YET)
        c->warmth = WARM_READING;
}

bool cache_warm_place(const struct cache *c, struct bytes *key)
{
    *key = buf_bytes(&c->warm_from);
    return c->warmth == WARM_READING;
}

void cache_warm_hold(struct cache *c, bool is_held)
{
    c->is_warming_held = is_held;
}

void cache_warm_some(struct cache *c)
{
    if (!c->is_warming_held)
        read_some(c, WARM_PER_TURN);
}

bool cache_store_may_have(const struct cache *c, uint32_t hash)
{
    return c->warmth != WARM || table_note(&c->table, table_bucket(&c->table, hash)) > 0;
}

void cache_note_evicted(struct cache *c, const struct row *row)
{
    const unsigned count = table_note(&c->table, c->hand);
    c->has_evicted |= !row->is_absent;
    if (!row->is_absent && !cache_is_image(row) && count < TABLE_NOTE_MAX)
        table_set_note(&c->table, c->hand, count + 1);
}

/* Before the store was read to its end, the row may be one that was never counted. */
void cache_note_read(struct cache *c, uint32_t hash)
{
    const size_t bucket = table_bucket(&c->table, hash);
    const unsigned count = table_note(&c->table, bucket);
    if (c->warmth == WARM && count > 0 && count < TABLE_NOTE_MAX)
        table_set_note(&c->table, bucket, count - 1);
}
