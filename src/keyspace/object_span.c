/* object_span.c -- see object_span.h. */

#include "keyspace/object_span.h"

#include "keyspace/object_rows.h"
#include "keyspace/object_run.h"

bool object_takes_span(const struct object *o, uint64_t count)
{
    return o->keyspace->deletes_spans && !object_is_packed(o) && count >= OBJECT_SPAN_MIN;
}

bool object_recall(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value)
{
    CHECK(!object_is_packed(o));
    return cache_peek(o->keyspace->cache, rows_key(o, space, subkey), value);
}

static void append_row_key(struct buf *key, const struct object *o, uint8_t space,
                           struct bytes subkey)
{
    item_key(buf_reserve(key, ITEM_KEY_SUBKEY), o->version, space);
    buf_commit(key, ITEM_KEY_SUBKEY);
    buf_append_bytes(key, subkey);
}

void object_del_span(struct object *o, const struct object_span *span)
{
    CHECK(!object_is_packed(o));
    CHECK(!space_is_hashed(span->space));
    struct buf from = {0}, to = {0};
    append_row_key(&from, o, span->space, span->first);
    append_row_key(&to, o, span->space, span->last);
    buf_append_u8(&to, 0); /* the next key */
    keyspace_rows_del(o->keyspace, buf_bytes(&from), buf_bytes(&to), span->count);
    buf_clear(&from);
    buf_clear(&to);
    o->dirty = true;
    o->items_bytes -= span->bytes + span->count * ROW_OVERHEAD_LOGICAL;
    if (space_is_counted(span->space))
        o->count -= span->count;
}

static void delete_members(struct object *zset, struct object_run *run)
{
    object_bring(zset);
    for (uint32_t i = 0; i < run->count; i++)
        rows_del_plain(zset, SPACE_MEMBER, object_run_at(run, i));
    zset->count -= run->count;
    object_run_reset(run);
}

/* The rows of scores are a range. Those of members lie by hash, and go one by one. */
void object_del_ranks(struct object *zset, uint64_t rank, uint64_t count)
{
    struct object_span scores = {.space = SPACE_SCORE, .count = count};
    struct object_cursor cursor;
    struct object_run run = {0};
    struct buf first = {0};
    struct bytes nothing;
    object_seek_index(zset, &cursor, SPACE_SCORE, rank, FORWARD);
    for (uint64_t i = 0; i < count; i++) {
        const bool is_there = object_next(&cursor, &scores.last, &nothing);
        CHECK(is_there);
        if (i == 0)
            buf_append_bytes(&first, scores.last);
        scores.bytes += scores.last.size; /* as many as the member's row counts for */
        if (!object_run_add(&run, zset, SPACE_MEMBER, rows_know_member(zset, scores.last)))
            delete_members(zset, &run);
    }
    delete_members(zset, &run);
    scores.first = buf_bytes(&first);
    object_del_span(zset, &scores);
    fences_del_ranks(zset, rank, count);
    object_cursor_close(&cursor);
    object_run_clear(&run);
    buf_clear(&first);
}
