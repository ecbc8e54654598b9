/* rdb_groups.c -- see rdb_groups.h. */

#include "import/rdb_groups.h"

#include <stdlib.h>

#include "command/rdb_parts.h"
#include "import/rdb_forms.h"

struct cut {
    const struct rdb_stream *stream;
    uint8_t type;
    groups_give *give;
    void *context;
    struct buf out;
};

/* Of a group. Without consumers its pending entries are released ones. */
struct slice {
    const struct rdb_pending *pending; /* by consumer, or in the order of their release */
    size_t pending_count;
    size_t first_consumer, consumer_count;
};

static int by_id(const void *a, const void *b)
{
    const struct rdb_pending *x = a, *y = b;
    return stream_id_compare(x->id, y->id);
}

static int by_consumer(const void *a, const void *b)
{
    const struct rdb_pending *x = a, *y = b;
    return x->consumer == y->consumer ? by_id(a, b) : x->consumer < y->consumer ? -1 : 1;
}

static struct rdb_pending *sorted(const struct rdb_pending *all, size_t first, size_t count,
                                  int (*compare)(const void *, const void *))
{
    struct rdb_pending *copy = xcalloc(count + 1, sizeof(*copy));
    for (size_t i = 0; i < count; i++)
        copy[i] = all[first + i];
    qsort(copy, count, sizeof(*copy), compare);
    return copy;
}

static void put_ids(struct buf *out, const struct rdb_pending *pending, size_t count,
                    bool with_deliveries)
{
    uint8_t raw[STREAM_ID_SIZE];
    rdb_put_length(out, count);
    for (size_t i = 0; i < count; i++) {
        buf_append_bytes(out, stream_id_encode(pending[i].id, raw));
        if (with_deliveries) {
            buf_append_le64(out, (uint64_t)pending[i].delivered_ms);
            rdb_put_length(out, (uint64_t)pending[i].deliveries);
        }
    }
}

static void begin_piece(struct cut *c, size_t groups)
{
    buf_reset(&c->out);
    buf_append_u8(&c->out, c->type);
    rdb_put_length(&c->out, 0); /* nodes */
    rdb_put_length(&c->out, 0); /* entries */
    rdb_put_id(&c->out, c->stream->last);
    if (c->type >= RDB_STREAM_2) {
        rdb_put_id(&c->out, STREAM_ID_MIN);
        rdb_put_id(&c->out, c->stream->max_deleted);
        rdb_put_length(&c->out, c->stream->added);
    }
    rdb_put_length(&c->out, groups);
}

static void put_producers(struct buf *out, const struct rdb_stream *s, size_t ids)
{
    rdb_put_length(out, s->duration_s);
    rdb_put_length(out, s->ids_max);
    rdb_put_length(out, ids);
    for (size_t i = 0; i < ids; i++) { /* a producer may be named again */
        rdb_put_string(out, s->produced[i].producer);
        rdb_put_length(out, 1);
        rdb_put_string(out, s->produced[i].id);
        rdb_put_id(out, s->produced[i].entry);
    }
    rdb_put_length(out, s->added_by_producers);
    rdb_put_length(out, s->duplicates);
}

static bool end_piece(struct cut *c, bool is_last)
{
    if (c->type >= RDB_STREAM_4)
        put_producers(&c->out, c->stream, is_last ? c->stream->produced_count : 0);
    return c->give(c->context, form_seal(&c->out), is_last);
}

static void put_consumers(struct cut *c, const struct slice *s)
{
    size_t next = 0;
    rdb_put_length(&c->out, s->consumer_count);
    for (size_t i = s->first_consumer; i < s->first_consumer + s->consumer_count; i++) {
        const struct rdb_consumer *consumer = &c->stream->consumers[i];
        const size_t first = next;
        while (next < s->pending_count && s->pending[next].consumer == i)
            next++;
        rdb_put_string(&c->out, consumer->name);
        buf_append_le64(&c->out, consumer->seen_ms);
        if (c->type >= RDB_STREAM_3)
            buf_append_le64(&c->out, (uint64_t)consumer->active_ms);
        put_ids(&c->out, s->pending + first, next - first, false);
    }
}

static bool give_slice(struct cut *c, const struct rdb_group *g, const struct slice *s)
{
    struct rdb_pending *in_order = sorted(s->pending, 0, s->pending_count, by_id);
    begin_piece(c, 1);
    rdb_put_string(&c->out, g->name);
    rdb_put_id(&c->out, g->last);
    if (g->has_entries_read)
        rdb_put_length(&c->out, (uint64_t)g->entries_read);
    put_ids(&c->out, in_order, s->pending_count, true);
    free(in_order);
    put_consumers(c, s);
    if (c->type >= RDB_STREAM_5)
        put_ids(&c->out, s->pending, s->consumer_count == 0 ? s->pending_count : 0, false);
    return end_piece(c, false);
}

static bool give_released(struct cut *c, const struct rdb_group *g)
{
    bool right = true;
    for (size_t done = 0; right && done < g->released_count; done += PIECE_ELEMENTS) {
        const size_t count = MIN(g->released_count - done, PIECE_ELEMENTS);
        struct rdb_pending *some = xcalloc(count, sizeof(*some));
        for (size_t i = 0; i < count; i++)
            some[i] = c->stream->pending[c->stream->released[g->first_released + done + i]];
        right = give_slice(c, g, &(struct slice){.pending = some, .pending_count = count});
        free(some);
    }
    return right;
}

/* A consumer whose entries do not fit is in the next slice again. */
static bool give_owned(struct cut *c, const struct rdb_group *g)
{
    struct rdb_pending *all =
        sorted(c->stream->pending, g->first_pending, g->pending_count, by_consumer);
    const size_t end = g->first_consumer + g->consumer_count;
    size_t consumer = g->first_consumer, next = 0;
    bool right;
    do {
        struct slice s = {.pending = all + next, .first_consumer = consumer};
        for (size_t steps = 0; steps < PIECE_ELEMENTS && consumer < end; steps++) {
            s.consumer_count = consumer + 1 - s.first_consumer;
            if (next < g->pending_count && all[next].consumer == consumer)
                next++;
            else
                consumer++;
        }
        s.pending_count = (size_t)(all + next - s.pending);
        right = give_slice(c, g, &s);
    } while (right && consumer < end);
    free(all);
    return right;
}

/* Released entries go first: the first of them makes the node index all that is pending by then. */
bool groups_cut(const struct rdb_stream *stream, uint8_t type, groups_give *give, void *context)
{
    struct cut c = {.stream = stream, .type = type, .give = give, .context = context};
    bool right = true;
    for (size_t i = 0; right && i < stream->group_count; i++)
        right = give_released(&c, &stream->groups[i]) && give_owned(&c, &stream->groups[i]);
    begin_piece(&c, 0);
    right = right && end_piece(&c, true);
    buf_clear(&c.out);
    return right;
}
