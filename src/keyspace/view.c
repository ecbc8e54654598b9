/* view.c -- see view.h. */

#include "keyspace/view.h"

#include <stdlib.h>

#include "keyspace/keyspace_state.h"

struct view {
    struct cache_view *rows;
    struct keyspace *keyspace; /* only while it is entered: thousands of views may wait */
    uint8_t hash_key[SIPHASH_KEY_SIZE];
    struct applied applied;
    uint64_t now;
    enum due_rule due_rule;
    size_t counters_size;
    uint8_t counters[];
};

static void add_key(struct keyspace *k, uint32_t db, struct bytes name, struct buf *prefixes)
{
    const struct bytes key = keyspace_row_key(k, db, name);
    struct bytes row;
    struct meta m = {0};
    buf_append_sized(prefixes, key);
    if (cache_get(k->cache, key, &row))
        meta_decode(key, row, &m);
    uint8_t items[9] = {'I'};
    put_be64(items + 1, m.version);
    if (m.version != 0)
        buf_append_sized(prefixes, bytes_of(items, sizeof(items)));
}

/* One is enough: its entry takes the log clock past the others. Not by name: it may be huge. */
static void note_first_due(struct keyspace *k)
{
    uint8_t from[9] = {'X'}, to[9] = {'X'};
    struct cache_cursor cursor;
    struct bytes key, value;
    if (k->now <= k->log_clock || k->due_rule == DUE_STAYS)
        return;
    put_be64(from + 1, k->log_clock + 1);
    put_be64(to + 1, k->now + 1);
    cache_cursor_open(k->cache, &cursor, bytes_of(from, sizeof(from)), bytes_of(to, sizeof(to)),
                      FORWARD);
    if (cache_cursor_next(&cursor, &key, &value))
        keyspace_await_clock(k, get_be64(bytes_data(key) + 1));
    cache_cursor_close(&cursor);
}

static struct view *view_of(const struct keyspace *k, struct cache_view *rows)
{
    if (rows == NULL)
        return NULL;
    const size_t size = counters_size(&k->now_counters);
    struct view *v = xmalloc(sizeof(*v) + size);
    *v = (struct view){.rows = rows,
                       .applied = k->applied,
                       .now = k->now,
                       .due_rule = k->due_rule,
                       .counters_size = size};
    memcpy(v->hash_key, k->hash_key, sizeof(k->hash_key));
    memcpy(v->counters, &k->now_counters, size);
    return v;
}

/* What tells whether a key is there: of a hash with deadlines also its fields. */
static size_t without_value(struct bytes key, struct bytes row)
{
    struct meta m;
    if (bytes_data(key)[0] != 'K')
        return row.size;
    meta_decode(key, row, &m);
    const bool is_timed = m.type == TYPE_HASH && m.fields.size > 0;
    return row.size - (is_timed ? 0 : m.payload.size);
}

static struct view *open_database(struct keyspace *k, uint32_t db, bool with_values,
                                  size_t dirty_max)
{
    CHECK(k->is_reading);
    struct buf prefixes = {0};
    uint8_t keys[5] = {'K'};
    put_be32(keys + 1, keyspace_database_number(k, db));
    buf_append_sized(&prefixes, bytes_of(keys, sizeof(keys)));
    if (with_values || keyspace_timed(k, db) > 0) /* a hash is gone with its last field */
        buf_append_sized(&prefixes, BYTES("I"));
    struct cache_view *rows = cache_view_open(k->cache, buf_bytes(&prefixes), dirty_max,
                                              with_values ? NULL : without_value);
    buf_clear(&prefixes);
    if (rows != NULL)
        note_first_due(k);
    return view_of(k, rows);
}

struct view *view_open_all(struct keyspace *k, uint32_t db, size_t dirty_max)
{
    return open_database(k, db, true, dirty_max);
}

struct view *view_open_state(struct keyspace *k)
{
    const struct bytes empty_prefix = BYTES("\0\0\0\0");
    CHECK(k->is_reading);
    struct cache_view *rows = cache_view_open(k->cache, empty_prefix, SIZE_MAX, NULL);
    if (rows != NULL)
        note_first_due(k);
    return view_of(k, rows);
}

struct view *view_open(struct keyspace *k, uint32_t db, const struct bytes *names, size_t count,
                       size_t dirty_max)
{
    CHECK(k->is_reading);
    if (count == 0)
        return open_database(k, db, false, dirty_max);
    struct buf prefixes = {0};
    for (size_t i = 0; i < count; i++)
        add_key(k, db, names[i], &prefixes);
    struct cache_view *rows = cache_view_open(k->cache, buf_bytes(&prefixes), dirty_max, NULL);
    buf_clear(&prefixes);
    return view_of(k, rows);
}

void view_close(struct view *v)
{
    cache_view_close(v->rows);
    free(v);
}

struct keyspace *view_enter(struct view *v)
{
    struct keyspace *k = xcalloc(1, sizeof(*k));
    memcpy(k->hash_key, v->hash_key, sizeof(k->hash_key));
    memcpy(&k->now_counters, v->counters, v->counters_size);
    k->applied = v->applied;
    k->now = v->now;
    k->due_rule = v->due_rule;
    k->cache = cache_view_load(v->rows);
    keyspace_read_begin(k, k->now);
    return v->keyspace = k;
}

struct keyspace *view_stored(struct kv *snapshot, const uint8_t hash_key[SIPHASH_KEY_SIZE])
{
    struct keyspace *k = xcalloc(1, sizeof(*k));
    struct bytes row;
    k->cache = cache_new(snapshot, 0);
    if (!cache_get(k->cache, BYTES(APPLIED_ROW), &row)) {
        view_stored_close(k);
        return NULL;
    }
    const bool is_decoded = keyspace_decode_applied(row, &k->applied, &k->now_counters);
    CHECK(is_decoded);
    memcpy(k->hash_key, hash_key, sizeof(k->hash_key));
    k->now = k->applied.clock_ms;
    k->sizes.is_counting = true; /* and has not begun: its writes count nothing */
    keyspace_read_begin(k, k->now);
    return k;
}

void view_stored_write(struct keyspace *k, uint64_t now_ms)
{
    keyspace_read_end(k);
    keyspace_delete_spans(k, true);
    keyspace_draw_outside_holes(k, true);
    keyspace_entry_begin(k, k->applied.index + 1, k->applied.term, now_ms);
    keyspace_request_begin(k, 1);
}

void view_stored_close(struct keyspace *k)
{
    struct cache *cache = k->cache;
    keyspace_close(k);
    cache_free(cache);
}

void view_leave(struct view *v)
{
    view_stored_close(v->keyspace);
    v->keyspace = NULL;
}
