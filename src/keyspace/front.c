/* front.c -- see front.h. */

#include "keyspace/front.h"

#include "keyspace/keyspace_state.h"

static const char *const beginnings[FRONTS] = {[FRONT_DEADLINES] = "X", [FRONT_SCRIPTS] = "Lo"};

static void set(struct keyspace *k, enum front which, struct bytes key)
{
    buf_recycle(&k->fronts[which]);
    buf_append_bytes(&k->fronts[which], key);
}

struct bytes front_key(const struct keyspace *k, enum front which)
{
    return buf_bytes(&k->fronts[which]);
}

bool front_put(struct keyspace *k, enum front which, struct bytes key)
{
    const int order = bytes_compare(key, front_key(k, which));
    if (order < 0)
        set(k, which, key);
    return order <= 0;
}

void front_raise(struct keyspace *k, enum front which, struct bytes key)
{
    if (bytes_compare(key, front_key(k, which)) <= 0)
        return;
    if (k->savepoint_count > 0) {
        struct buf *saved = &k->saved[k->savepoint_count - 1].fronts[which];
        if (saved->size == 0)
            buf_append_bytes(saved, front_key(k, which));
    }
    set(k, which, key);
}

void fronts_savepoint_end(struct keyspace *k, bool rolls_back)
{
    for (int i = 0; i < FRONTS; i++) {
        struct buf *saved = &k->saved[k->savepoint_count].fronts[i];
        struct buf *outer = k->savepoint_count == 0
                                ? NULL : &k->saved[k->savepoint_count - 1].fronts[i];
        if (rolls_back && saved->size > 0)
            set(k, (enum front)i, buf_bytes(saved));
        else if (outer != NULL && outer->size == 0)
            buf_append_bytes(outer, buf_bytes(saved));
        buf_recycle(saved);
    }
}

void fronts_store(struct keyspace *k)
{
    struct buf row = {0};
    buf_append_le64(&row, k->applied.index);
    for (int i = 0; i < FRONTS; i++) {
        buf_append_le32(&row, (uint32_t)k->fronts[i].size);
        buf_append_bytes(&row, buf_bytes(&k->fronts[i]));
    }
    cache_put(k->cache, BYTES(FRONTS_ROW), buf_bytes(&row));
    buf_clear(&row);
}

bool fronts_decode(struct bytes row, uint64_t applied_index, struct bytes keys[static FRONTS])
{
    struct reader r;
    reader_init(&r, row);
    if (reader_le64(&r) != applied_index)
        return false;
    for (int i = 0; i < FRONTS; i++)
        keys[i] = reader_bytes(&r, reader_le32(&r));
    return !r.failed;
}

void fronts_load(struct keyspace *k)
{
    struct bytes row, keys[FRONTS];
    for (int i = 0; i < FRONTS; i++)
        set(k, (enum front)i, bytes_from_string(beginnings[i]));
    if (!cache_get(k->cache, BYTES(FRONTS_ROW), &row) ||
        !fronts_decode(row, k->applied.index, keys))
        return;
    for (int i = 0; i < FRONTS; i++)
        front_raise(k, (enum front)i, keys[i]);
}
