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
 * the cache is read in slices. One that does not fit is not read, and its store always asked. */

#include "keyspace/cache_rows.h"

#include "base/encode.h"

#define SLICE_ROWS 1024 /* the data loop takes them in at once */
#define SLICE_BYTES ((size_t)512 << 10)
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

void cache_warm_next(const struct cache *c, struct warm_slice *slice)
{
    *slice = (struct warm_slice){.store_version = cache_store_version(c)};
    buf_set(&slice->from, buf_bytes(&c->warm_from));
}

void warm_slice_read(struct warm_slice *slice, struct kv *store)
{
    const struct kv_range rest = {buf_bytes(&slice->from), BYTES_NONE};
    struct kv_iterator *rows = kv_iterate_once(store, rest);
    bool is_row = kv_iterator_first(rows);
    for (size_t i = 0; is_row && i < SLICE_ROWS && slice->rows.size < SLICE_BYTES; i++) {
        buf_append_sized(&slice->rows, kv_iterator_key(rows));
        buf_append_sized(&slice->rows, kv_iterator_value(rows));
        is_row = kv_iterator_next(rows);
    }
    if (is_row)
        buf_set(&slice->next, kv_iterator_key(rows));
    slice->status = kv_iterator_status(rows, &slice->error);
    slice->is_read = true;
    kv_iterator_free(rows);
}

void warm_slice_clear(struct warm_slice *slice)
{
    buf_clear(&slice->from);
    buf_clear(&slice->rows);
    buf_clear(&slice->next);
}

/* What was changed since the slice began is in the table, until the next ingest at least. */
void cache_warm_take(struct cache *c, const struct warm_slice *slice)
{
    if (slice->status != STATUS_OK)
        cache_read_failed(&slice->error);
    if (!slice->is_read || !cache_is_warming(c) || slice->store_version != cache_store_version(c) ||
        !bytes_equal(buf_bytes(&slice->from), buf_bytes(&c->warm_from)))
        return;
    struct reader rest;
    for (reader_init(&rest, buf_bytes(&slice->rows)); reader_left(&rest) > 0;) {
        const struct bytes key = reader_sized(&rest);
        take_in(c, key, reader_sized(&rest));
    }
    buf_recycle(&c->warm_from);
    buf_append_bytes(&c->warm_from, buf_bytes(&slice->next));
    if (slice->next.size == 0)
        c->warmth = WARM;
    else if (c->bytes > WARM_BYTES_MAX(c))
        c->warmth = WARM_NEVER;
}

static bool store_may_fit(const struct cache *c)
{
    struct kv_stats stats = {0};
    if (c->size_bytes > 0) /* a view's has none, and is made often */
        kv_stats_at_once(c->kv, &stats);
    return stats.disk_bytes < WARM_BYTES_MAX(c);
}

/* false also if it begins with many deleted rows. */
static bool store_is_empty(const struct cache *c)
{
    struct error e;
    struct kv_iterator *rows = kv_iterate_near(c->kv, (struct kv_range){BYTES_NONE, BYTES_NONE});
    const bool is_row = kv_iterator_first(rows);
    const enum status status = kv_iterator_status(rows, &e);
    if (status != STATUS_OK && status != STATUS_BUSY)
        cache_read_failed(&e);
    kv_iterator_free(rows);
    return !is_row && status == STATUS_OK;
}

static void start_over(struct cache *c)
{
    c->warmth = WARM_READING;
    buf_reset(&c->warm_from);
    c->has_evicted = false;
}

void cache_warm_begin(struct cache *c)
{
    start_over(c);
    if (!store_may_fit(c))
        c->warmth = WARM_NEVER;
    else if (store_is_empty(c))
        c->warmth = WARM;
}

void cache_warm_again(struct cache *c)
{
    if (cache_has_all(c) || !store_may_fit(c))
        return;
    for (size_t bucket = 0; bucket < table_bucket_count(&c->table); bucket++)
        table_set_note(&c->table, bucket, 0);
    start_over(c);
}

bool cache_is_warming(const struct cache *c)
{
    return c->warmth == WARM_READING;
}

bool cache_store_may_have(const struct cache *c, uint32_t hash)
{
    return c->warmth != WARM || table_note(&c->table, table_bucket(&c->table, hash)) > 0;
}

void cache_note_evicted(struct cache *c, const struct row *row, size_t bucket)
{
    const unsigned count = table_note(&c->table, bucket);
    c->has_evicted |= !row->is_absent;
    if (!row->is_absent && !cache_is_image(row) && count < TABLE_NOTE_MAX)
        table_set_note(&c->table, bucket, count + 1);
}

/* Before the store was read to its end, the row may be one that was never counted. */
void cache_note_read(struct cache *c, uint32_t hash)
{
    const size_t bucket = table_bucket(&c->table, hash);
    const unsigned count = table_note(&c->table, bucket);
    c->loads++;
    if (c->warmth == WARM && count > 0 && count < TABLE_NOTE_MAX)
        table_set_note(&c->table, bucket, count - 1);
}
