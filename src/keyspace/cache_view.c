/* cache_view.c -- some rows of a cache as they are now, for another thread: a snapshot of the
 * store, and a copy of what the store does not have yet. */

#include "keyspace/cache_rows.h"

#include <stdlib.h>

#define GROUP_KEY offsetof(struct group, key)

#define COPIED_BYTES_MIN ((size_t)16 << 20) /* that views may have, however small the cache */
#define VIEW_BYTES 4096 /* about what one takes without rows, with the read that holds it */

enum { COPY_PUT, COPY_DEL, COPY_RANGE };

struct cache_view {
    struct queue_node node; /* of cache.views */
    struct cache *cache;
    struct kv *snapshot;
    struct buf prefixes; /* size:4 bytes ... */
    struct buf copies;   /* kind:1 size:4 key size:4 value, or the end of a range; ranges first */
    size_t copied_bytes; /* their size at first: the reader has them until the end */
};

/* Counts dirty rows, or with copies not NULL copies them. */
struct pass {
    struct cache *cache;
    struct bytes prefix;
    struct buf *copies;
    cache_view_part *part_of;
    size_t rows;
};

static void append_copy(struct buf *to, uint8_t kind, struct bytes key, struct bytes value)
{
    buf_append_u8(to, kind);
    buf_append_sized(to, key);
    buf_append_sized(to, value);
}

static void copy_row(struct pass *p, const struct row *row)
{
    if (row->is_replaced || !bytes_has_prefix(row_key(row), p->prefix))
        return;
    const struct bytes key = row_key(row), value = bytes_of(row_value(row), row->value_size);
    if (row->is_absent || row_is_void(p->cache, row))
        append_copy(p->copies, COPY_DEL, key, BYTES_NONE);
    else
        append_copy(p->copies, COPY_PUT, key,
                    p->part_of == NULL ? value : bytes_of(value.data, p->part_of(key, value)));
}

static void pass_group(struct pass *p, const struct sorted *rows)
{
    for (size_t i = 0; i < rows->chunk_count; i++) {
        p->rows += rows->chunks[i]->count;
        for (size_t j = 0; p->copies != NULL && j < rows->chunks[i]->count; j++)
            copy_row(p, row_of(rows->chunks[i]->items[j].node));
    }
    for (const struct pile_part *part = rows->pending.top; part != NULL; part = part->below) {
        const size_t count = pile_part_count(&rows->pending, part);
        p->rows += count;
        for (size_t j = 0; p->copies != NULL && j < count; j++)
            node_ask(part->nodes[j]);
        for (size_t j = 0; p->copies != NULL && j < count; j++)
            copy_row(p, row_of(part->nodes[j]));
    }
}

static void pass_level(struct pass *p, struct level *l)
{
    const struct bytes shared = group_prefix(p->prefix);
    level_group_rows(l);
    sorted_settle(&l->order, GROUP_KEY);
    for (struct sorted_position at = sorted_seek(&l->order, shared, GROUP_KEY);
         sorted_at(&l->order, at) != NULL; at = sorted_next(&l->order, at)) {
        const struct group *group = container_of(sorted_at(&l->order, at), struct group, node);
        if (!bytes_has_prefix(bytes_of(group->key, group->node.key_size), shared))
            return;
        pass_group(p, &group->rows);
    }
}

/* A cut that runs is copied too: the snapshot may be of before or after its ingest. */
static size_t pass_all(struct pass p, struct bytes prefixes)
{
    struct cache *c = p.cache;
    struct reader r;
    for (reader_init(&r, prefixes); reader_left(&r) > 0;) {
        p.prefix = reader_sized(&r);
        pass_level(&p, &c->level);
        if (c->cut != NULL && !c->cut->is_ingested)
            pass_level(&p, &c->cut->level);
    }
    return p.rows;
}

bool cache_has_room_for_a_view(const struct cache *c)
{
    return c->view_bytes < MAX(c->size_bytes, COPIED_BYTES_MIN);
}

struct cache_view *cache_view_open(struct cache *c, struct bytes prefixes, size_t dirty_max,
                                   cache_view_part *part_of)
{
    if (!cache_has_room_for_a_view(c) || pass_all((struct pass){.cache = c}, prefixes) > dirty_max)
        return NULL;
    struct cache_view *v = xcalloc(1, sizeof(*v));
    v->cache = c;
    v->snapshot = kv_snapshot(c->kv);
    buf_append_bytes(&v->prefixes, prefixes);
    for (size_t i = 0; i < c->ranges.count; i++)
        if (c->ranges.all[i].epoch > c->clean_epoch)
            append_copy(&v->copies, COPY_RANGE, c->ranges.all[i].from, c->ranges.all[i].to);
    pass_all((struct pass){.cache = c, .copies = &v->copies, .part_of = part_of}, prefixes);
    v->copied_bytes = VIEW_BYTES + v->copies.size;
    c->view_bytes += v->copied_bytes;
    queue_push_back(&c->views, &v->node);
    return v;
}

struct cache *cache_view_load(struct cache_view *v)
{
    struct cache *c = cache_new(v->snapshot, 0);
    c->is_of_view = true;
    struct reader r;
    for (reader_init(&r, buf_bytes(&v->copies)); reader_left(&r) > 0;) {
        const uint8_t kind = reader_u8(&r);
        const struct bytes key = reader_sized(&r);
        const struct bytes value = reader_sized(&r);
        if (kind == COPY_PUT)
            cache_put(c, key, value);
        else if (kind == COPY_DEL)
            cache_del(c, key);
        else
            cache_del_rows(c, key, value, 1);
    }
    buf_clear(&v->copies);
    return c;
}

void cache_view_close(struct cache_view *v)
{
    v->cache->view_bytes -= v->copied_bytes;
    queue_remove(&v->node);
    kv_close(v->snapshot);
    buf_clear(&v->prefixes);
    buf_clear(&v->copies);
    free(v);
}

bool cache_is_viewed(const struct cache *c, struct bytes from, struct bytes to)
{
    for (struct queue_node *n = queue_first(&c->views); n != NULL; n = queue_next(&c->views, n)) {
        struct reader r;
        reader_init(&r, buf_bytes(&container_of(n, struct cache_view, node)->prefixes));
        while (reader_left(&r) > 0) {
            const struct bytes viewed = reader_sized(&r);
            if (bytes_has_prefix(from, viewed) ||
                (bytes_compare(viewed, from) >= 0 && bytes_compare(viewed, to) < 0))
                return true;
        }
    }
    return false;
}
