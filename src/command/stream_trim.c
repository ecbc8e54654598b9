/* stream_trim.c -- taking the oldest entries of a stream away: XTRIM, and XADD with a limit. */

#include "base/panic.h"
#include "command/stream.h"
#include "keyspace/object_span.h"

static bool is_short_enough(const struct stream *s, const struct stream_trim *t)
{
    return t->by == TRIM_MAXLEN && object_count(&s->object) <= t->maxlen;
}

bool stream_trim_takes(const struct stream *s, const struct stream_trim *t, struct stream_id id)
{
    return t->by == TRIM_MAXLEN ? !is_short_enough(s, t) : stream_id_compare(id, t->minid) < 0;
}

bool stream_trim_takes_node(const struct stream *s, const struct stream_trim *t,
                            const struct stream_node *n)
{
    return t->by == TRIM_MAXLEN ? object_count(&s->object) - n->count >= t->maxlen
                                : stream_id_compare(n->last, t->minid) < 0;
}

/* One walk for all entries that a trim deletes: where nodes have few, a seek for each node would
 * cost more than they do. */
struct front {
    struct object_cursor cursor;
    struct bytes subkey, value;
    bool is_open, has_entry;
};

/* Scripts pay as for such a seek, which older versions make. */
static void come_to_first(struct stream *s, struct front *f)
{
    uint8_t key[STREAM_ID_SIZE];
    if (f->is_open) {
        keyspace_touch(s->object.keyspace, f->has_entry);
        return;
    }
    object_seek(&s->object, &f->cursor, SPACE_ENTRY, stream_id_encode(s->first, key), FORWARD);
    f->is_open = true;
    f->has_entry = object_next(&f->cursor, &f->subkey, &f->value);
}

/* Deletes the first entries, up to count: those that t wants, or, where it is NULL, all. */
static uint64_t delete_first(struct stream *s, struct front *f, const struct stream_trim *t,
                             uint64_t count)
{
    uint8_t key[STREAM_ID_SIZE];
    uint64_t deleted = 0;
    come_to_first(s, f);
    s->first = STREAM_ID_MIN;
    for (; f->has_entry; f->has_entry = object_next(&f->cursor, &f->subkey, &f->value)) {
        const struct stream_id id = stream_id_decode(f->subkey);
        if (deleted == count || (t != NULL && !stream_trim_takes(s, t, id))) {
            s->first = id;
            break;
        }
        object_del_known(&s->object, SPACE_ENTRY, stream_id_encode(id, key), f->value);
        deleted++;
    }
    return deleted;
}

/* Of the values of a node's entries. */
static uint64_t value_bytes_of(struct stream *s, const struct stream_node *n)
{
    uint8_t key[STREAM_ID_SIZE];
    struct object_cursor cursor;
    struct bytes subkey, value;
    uint64_t bytes = 0;
    if (n->value_bytes > 0)
        return n->value_bytes;
    object_seek(&s->object, &cursor, SPACE_ENTRY,
                stream_id_encode(stream_id_max(n->first, s->first), key), FORWARD);
    for (uint32_t i = 0; i < n->count && object_next(&cursor, &subkey, &value); i++)
        bytes += value.size;
    object_cursor_close(&cursor);
    return bytes;
}

/* How many entries go with whole nodes, from the first node on. */
static uint64_t count_whole(struct stream *s, const struct stream_trim *t, struct bytes first_node)
{
    struct object_cursor cursor;
    struct stream_node n;
    uint64_t count = 0, most = t->limit > 0 ? t->limit : UINT64_MAX;
    if (t->by == TRIM_MAXLEN)
        most = MIN(most, object_count(&s->object) - t->maxlen);
    if (!object_takes_span(&s->object, most))
        return 0;
    object_seek(&s->object, &cursor, SPACE_NODE, first_node, FORWARD);
    while (stream_node_next(&cursor, &n) && count + n.count <= most &&
           stream_trim_takes_node(s, t, &n))
        count += n.count;
    object_cursor_close(&cursor);
    return count;
}

/* Deletes those entries as one span, if they are enough for that; returns how many. */
static uint64_t delete_span(struct stream *s, const struct stream_trim *t, struct stream_id node)
{
    uint8_t first[STREAM_ID_SIZE], last[STREAM_ID_SIZE];
    struct object_span span = {.space = SPACE_ENTRY, .first = stream_id_encode(node, first)};
    const uint64_t count = count_whole(s, t, span.first);
    if (!object_takes_span(&s->object, count))
        return 0;
    struct object_cursor cursor;
    struct stream_node n;
    object_seek(&s->object, &cursor, SPACE_NODE, span.first, FORWARD);
    do {
        const bool is_there = stream_node_next(&cursor, &n);
        CHECK(is_there);
        span.count += n.count;
        span.bytes += (uint64_t)n.count * STREAM_ID_SIZE + value_bytes_of(s, &n);
        stream_node_delete(s, &n);
    } while (span.count < count);
    struct stream_id end = n.last;
    if (stream_node_next(&cursor, &n)) { /* after XDEL and XSETID it may begin before that */
        end = n.first;
        stream_id_previous(&end);
    }
    object_cursor_close(&cursor);
    span.last = stream_id_encode(end, last);
    object_del_span(&s->object, &span);
    stream_find_first(s, end);
    return count;
}

/* Node by node from the first one on, as Redis: whole ones go, a part of one only if exact. */
uint64_t stream_trim(struct stream *s, const struct stream_trim *t)
{
    struct buf row = {0};
    struct stream_node n;
    struct front front;
    uint64_t deleted = 0;
    front.is_open = false; /* its cursor is large, and most appends trim nothing */
    while (!is_short_enough(s, t) &&
           (deleted == 0 ? stream_node_find : stream_node_find_begun)(s, s->first, &n, &row)) {
        if (t->limit > 0 && deleted + n.count > t->limit)
            break;
        if (stream_trim_takes_node(s, t, &n)) {
            if (deleted == 0) {
                deleted = delete_span(s, t, n.first);
                if (deleted > 0)
                    continue;
            }
            const uint64_t gone = delete_first(s, &front, NULL, n.count);
            CHECK(gone == n.count);
            deleted += gone;
            stream_node_delete(s, &n);
            continue;
        }
        if (t->approximate)
            break;
        const bool may_overlap = s->level >= STREAM_LEVEL_OVERLAP;
        const uint64_t gone = delete_first(s, &front, t, may_overlap ? n.count : UINT64_MAX);
        n.count -= (uint32_t)gone;
        n.deleted += (uint32_t)gone;
        deleted += gone;
        if (n.count == 0)
            stream_node_delete(s, &n);
        else if (gone > 0)
            stream_node_put(s, &n);
        if (n.count > 0 || !may_overlap)
            break;
    }
    if (front.is_open) {
        object_cursor_read_ahead(&front.cursor, 0);
        object_cursor_close(&front.cursor);
    }
    buf_clear(&row);
    uint8_t key[STREAM_ID_SIZE];
    if (deleted > 0)
        object_read_ahead(&s->object, SPACE_NODE, stream_id_encode(s->first, key), FORWARD, 0);
    return deleted;
}
