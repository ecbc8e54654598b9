/* stream_pending_rows.c -- what is pending as rows: by id, by consumer, and where that was asked
 * for by time. */

#include "base/panic.h"
#include "command/stream_numbers.h"

/* --- by time ---------------------------------------------------------------------------------- */

#define PLACE_MAX (NUMBER_MAX + PLACE_SIZE)

/* Times before 1970 are there too (RESTORE): in order with their sign turned round. */
static struct bytes place_of(uint8_t key[static PLACE_MAX], const struct stream_group *g,
                             const struct stream_pending *p)
{
    const size_t size = put_number(key, g->number);
    key[size] = p->consumer != 0;
    put_be64(key + size + 1, (uint64_t)p->delivered_ms ^ (uint64_t)INT64_MIN);
    put_be64(key + size + 9, p->turn);
    return bytes_of(key, size + PLACE_SIZE);
}

static void put_place(struct stream *s, struct stream_group *g, struct stream_pending *p)
{
    struct pending_times *t = &g->times;
    uint8_t key[PLACE_MAX], id[STREAM_ID_SIZE];
    p->turn = ++t->last_turn;
    if (p->consumer != 0)
        t->oldest_ms = MIN(t->oldest_ms, p->delivered_ms);
    else if (t->released == 0)
        t->first_released = p->turn;
    object_put_new(&s->object, SPACE_PENDING_BY_TIME, place_of(key, g, p),
                   stream_id_encode(p->id, id));
}

static void delete_place(struct stream *s, const struct stream_group *g,
                         const struct stream_pending *p)
{
    uint8_t key[PLACE_MAX];
    if (g->times.is_on)
        object_del(&s->object, SPACE_PENDING_BY_TIME, place_of(key, g, p));
}

/* --- by id ------------------------------------------------------------------------------------ */

static void put_row(struct stream *s, const struct stream_group *g, const struct stream_pending *p,
                    bool is_new)
{
    uint8_t key[NUMBERED_ID_MAX], value[PENDING_SIZE_TIMED];
    put_le64(value, p->consumer);
    put_le64(value + 8, (uint64_t)p->delivered_ms);
    put_le64(value + 16, (uint64_t)p->deliveries);
    put_le64(value + 24, p->turn);
    const struct bytes row = bytes_of(value, g->times.is_on ? PENDING_SIZE_TIMED : PENDING_SIZE);
    if (is_new)
        object_put_new(&s->object, SPACE_PENDING, numbered_id(key, g->number, p->id), row);
    else
        object_put(&s->object, SPACE_PENDING, numbered_id(key, g->number, p->id), row);
}

static void pending_decode(struct bytes value, struct stream_pending *p)
{
    CHECK(value.size == PENDING_SIZE || value.size == PENDING_SIZE_TIMED);
    p->consumer = get_le64(value.data);
    p->delivered_ms = (int64_t)get_le64(bytes_data(value) + 8);
    p->deliveries = (int64_t)get_le64(bytes_data(value) + 16);
    p->turn = value.size == PENDING_SIZE ? 0 : get_le64(bytes_data(value) + 24);
}

bool pending_find(struct object *o, const struct stream_group *g, struct stream_id id,
                  struct stream_pending *p)
{
    uint8_t key[NUMBERED_ID_MAX];
    struct bytes value;
    if (!object_glance(o, SPACE_PENDING, numbered_id(key, g->number, id), &value))
        return false;
    p->id = id;
    pending_decode(value, p);
    return true;
}

void pending_probe(struct object *o, const struct stream_group *g, struct stream_id id)
{
    uint8_t key[PLACE_MAX];
    struct stream_pending p;
    struct bytes value;
    if (pending_find(o, g, id, &p) && g->times.is_on)
        object_get(o, SPACE_PENDING_BY_TIME, place_of(key, g, &p), &value);
}

struct bytes pending_owner(struct object *o, const struct stream_pending *p)
{
    struct stream_consumer c = {.name = BYTES_NONE};
    if (p->consumer != 0)
        consumer_get(o, p->consumer, &c);
    return c.name;
}

static void change_consumer(struct stream *s, struct stream_id id, uint64_t from, uint64_t to)
{
    uint8_t key[NUMBERED_ID_MAX];
    if (from != 0)
        object_del_known(&s->object, SPACE_PENDING_BY_CONSUMER, numbered_id(key, from, id),
                         BYTES_NONE);
    if (to != 0)
        object_put_new(&s->object, SPACE_PENDING_BY_CONSUMER, numbered_id(key, to, id), BYTES_NONE);
}

void pending_put(struct stream *s, struct stream_group *g, const struct stream_pending *old,
                 const struct stream_pending *p)
{
    struct stream_pending row = *p;
    CHECK(p->consumer != 0 || g->times.is_on);
    if (old != NULL)
        delete_place(s, g, old);
    if (g->times.is_on)
        put_place(s, g, &row);
    put_row(s, g, &row, old == NULL);
    if (old == NULL) {
        if (g->pending == 0 || stream_id_compare(p->id, g->lowest) < 0)
            g->lowest = p->id;
        g->pending++;
    } else if (old->consumer == p->consumer) {
        return;
    } else {
        group_count_pending(s, g, old->consumer, -1);
    }
    change_consumer(s, p->id, old == NULL ? 0 : old->consumer, p->consumer);
    group_count_pending(s, g, p->consumer, 1);
}

void pending_forget(struct stream *s, struct stream_group *g, const struct stream_pending *p)
{
    uint8_t key[NUMBERED_ID_MAX];
    delete_place(s, g, p);
    change_consumer(s, p->id, p->consumer, 0);
    object_del(&s->object, SPACE_PENDING, numbered_id(key, g->number, p->id));
    CHECK(g->pending > 0);
    g->pending--;
    stream_node_hold(s, p->id, false);
}

void pending_delete(struct stream *s, struct stream_group *g, const struct stream_pending *p)
{
    pending_forget(s, g, p);
    g->lowest_is_gone |= stream_id_compare(p->id, g->lowest) == 0;
    group_count_pending(s, g, p->consumer, -1);
}

static bool pending_edge(struct object *o, const struct stream_group *g, struct stream_id from,
                         enum direction direction, struct stream_pending *p)
{
    uint8_t key[NUMBERED_ID_MAX];
    struct object_cursor cursor;
    struct bytes subkey, value;
    if (g->pending == 0)
        return false;
    object_seek(o, &cursor, SPACE_PENDING, numbered_id(key, g->number, from), direction);
    const bool found = object_next(&cursor, &subkey, &value) && has_number(subkey, g->number);
    CHECK(found);
    p->id = stream_id_decode(bytes_from(subkey, number_size(g->number)));
    pending_decode(value, p);
    object_cursor_close(&cursor);
    return true;
}

bool pending_first(struct object *o, const struct stream_group *g, struct stream_pending *p)
{
    return pending_edge(o, g, g->lowest, FORWARD, p);
}

bool pending_last(struct object *o, const struct stream_group *g, struct stream_pending *p)
{
    return pending_edge(o, g, STREAM_ID_MAX, BACKWARD, p);
}

void pending_walk(struct object *o, const struct stream_group *g, uint64_t consumer,
                  struct stream_id from, struct pending_cursor *cursor)
{
    uint8_t key[NUMBERED_ID_MAX];
    struct stream_consumer c;
    cursor->object = o;
    cursor->group = g;
    cursor->consumer = consumer;
    cursor->left = UINT64_MAX;
    if (stream_id_compare(from, g->lowest) <= 0) {
        from = g->lowest;
        cursor->left = g->pending;
        if (consumer != 0) {
            consumer_get(o, consumer, &c);
            cursor->left = c.pending;
        }
    }
    object_seek(o, &cursor->rows, consumer != 0 ? SPACE_PENDING_BY_CONSUMER : SPACE_PENDING,
                numbered_id(key, consumer != 0 ? consumer : g->number, from), FORWARD);
}

bool pending_next(struct pending_cursor *cursor, struct stream_pending *p)
{
    const bool of_consumer = cursor->consumer != 0;
    const uint64_t number = of_consumer ? cursor->consumer : cursor->group->number;
    struct bytes subkey, value;
    if (cursor->left == 0 || !object_next(&cursor->rows, &subkey, &value) ||
        !has_number(subkey, number))
        return false;
    cursor->left--;
    p->id = stream_id_decode(bytes_from(subkey, number_size(number)));
    if (!of_consumer) {
        pending_decode(value, p);
        return true;
    }
    const bool is_there = pending_find(cursor->object, cursor->group, p->id, p);
    CHECK(is_there);
    CHECK(p->consumer == number);
    return true;
}

void pending_walk_end(struct pending_cursor *cursor)
{
    object_cursor_close(&cursor->rows);
}

/* --- walks by time ---------------------------------------------------------------------------- */

/* Those that are there get turns in the order of their ids. */
void pending_time(struct stream *s, struct stream_group *g)
{
    struct pending_cursor cursor;
    struct stream_pending p;
    if (g->times.is_on)
        return;
    g->times = (struct pending_times){.is_on = true, .oldest_ms = INT64_MAX};
    pending_walk(&s->object, g, 0, STREAM_ID_MIN, &cursor);
    while (pending_next(&cursor, &p)) {
        put_place(s, g, &p);
        put_row(s, g, &p, false);
    }
    pending_walk_end(&cursor);
}

static void seek(struct time_cursor *cursor)
{
    const struct pending_times *t = &cursor->group->times;
    const struct stream_pending from = {
        .consumer = cursor->is_at_others,
        .delivered_ms = cursor->is_at_others ? t->oldest_ms : 0,
        .turn = cursor->is_at_others ? 0 : t->first_released,
    };
    uint8_t key[PLACE_MAX];
    object_seek(cursor->object, &cursor->rows, SPACE_PENDING_BY_TIME,
                place_of(key, cursor->group, &from), FORWARD);
}

void time_walk(struct object *o, const struct stream_group *g, struct time_cursor *cursor)
{
    CHECK(g->times.is_on);
    cursor->object = o;
    cursor->group = g;
    cursor->released = g->times.released;
    cursor->others = g->pending - g->times.released;
    cursor->is_at_others = cursor->released == 0;
    seek(cursor);
}

/* The row may have changed since the walk began. */
static bool is_as_told(struct time_cursor *cursor, struct bytes subkey, struct bytes value,
                       struct stream_pending *p)
{
    const uint64_t turn = get_be64(bytes_data(subkey) + subkey.size - 8);
    return pending_find(cursor->object, cursor->group, stream_id_decode(value), p) &&
           p->turn == turn;
}

bool time_next(struct time_cursor *cursor, struct stream_pending *p)
{
    struct bytes subkey, value;
    for (;;) {
        if (!cursor->is_at_others && cursor->released == 0) { /* not over rows that have left */
            object_cursor_close(&cursor->rows);
            cursor->is_at_others = true;
            seek(cursor);
        }
        uint64_t *left = cursor->is_at_others ? &cursor->others : &cursor->released;
        if (*left == 0 || !object_next(&cursor->rows, &subkey, &value) ||
            !has_number(subkey, cursor->group->number))
            return false;
        --*left;
        if (is_as_told(cursor, subkey, value, p))
            return true;
    }
}

void time_walk_end(struct time_cursor *cursor)
{
    object_cursor_close(&cursor->rows);
}

void time_begins(struct stream_group *g, const struct stream_pending *p)
{
    if (p->consumer == 0)
        g->times.first_released = p->turn;
    else
        g->times.oldest_ms = p->delivered_ms;
}
