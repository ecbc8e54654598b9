/* cache_sample.c -- rows as they lie in memory: by the hash of their keys, so any run of buckets is
 * a fair sample of what is there. Of a walk in key order each row costs several times as much. */

#include "keyspace/cache_rows.h"

#define BUCKETS_AHEAD 8 /* asked for, so that the memory brings them side by side; and their rows */
#define ROWS_AHEAD 4

static size_t bucket_behind(const struct cache *c, size_t bucket, size_t count)
{
    const size_t all = table_bucket_count(&c->table);
    return bucket + count < all ? bucket + count : (bucket + count) % all;
}

static void ask_ahead(const struct cache *c, size_t bucket)
{
    table_ask(&c->table, (uint32_t)bucket_behind(c, bucket, BUCKETS_AHEAD));
    table_ask_all_in(&c->table, bucket_behind(c, bucket, ROWS_AHEAD));
}

/* Enters the next bucket that has all its rows; false: there is none, or few have. */
static bool enter(struct cache *c, struct cache_sample *s)
{
    while (s->seen < table_bucket_count(&c->table) && s->lacking <= s->seen / 2) {
        s->bucket = bucket_behind(c, s->bucket, 1);
        s->seen++;
        ask_ahead(c, s->bucket);
        s->left = table_bucket_size(&c->table, s->bucket);
        if (table_note(&c->table, s->bucket) == 0)
            return true;
        s->lacking++;
    }
    return false;
}

void cache_sample_open(const struct cache *c, struct cache_sample *s, size_t bucket)
{
    *s = (struct cache_sample){.bucket = bucket_behind(c, bucket, 0)};
}

bool cache_sample_next(struct cache *c, struct cache_sample *s, struct bytes *key,
                       struct bytes *value)
{
    if (c->warmth != WARM)
        return false;
    for (;;) {
        while (s->left == 0)
            if (!enter(c, s))
                return false;
        const struct row *row = row_of(table_at(&c->table, s->bucket, --s->left));
        if (row->is_absent || cache_is_image(row) || row_is_void(c, row))
            continue;
        *key = row_key(row);
        *value = bytes_of(row_value(row), row->value_size);
        return true;
    }
}
