/* stream_group_rows.c -- consumer groups as rows, and how far they have read. */

#include "base/panic.h"
#include "command/stream_numbers.h"
#include "keyspace/object_span.h"

#define CONSUMER_SIZE 16

static struct bytes numbered_name(struct buf *key, uint64_t number, struct bytes name)
{
    buf_commit(key, put_number(buf_reserve(key, NUMBER_MAX), number));
    buf_append_bytes(key, name);
    return buf_bytes(key);
}

/* --- groups ----------------------------------------------------------------------------------- */

static void group_decode(struct bytes value, struct stream_group *g)
{
    CHECK(value.size == GROUP_SIZE || value.size == GROUP_SIZE_TIMED);
    const uint8_t *from = bytes_data(value);
    g->last = stream_id_decode(bytes_of(from, STREAM_ID_SIZE));
    g->entries_read = (int64_t)get_le64(from + 16);
    g->number = get_le64(from + 24);
    g->pending = get_le64(from + 32);
    g->consumer_count = get_le64(from + 40);
    g->lowest = stream_id_decode(bytes_of(from + 48, STREAM_ID_SIZE));
    g->lowest_is_gone = false;
    g->tally_of = 0;
    g->tally = 0;
    g->times = (struct pending_times){.is_on = value.size == GROUP_SIZE_TIMED};
    if (!g->times.is_on)
        return;
    g->times.released = get_le64(from + 64);
    g->times.last_turn = get_le64(from + 72);
    g->times.oldest_ms = (int64_t)get_le64(from + 80);
    g->times.first_released = get_le64(from + 88);
}

bool group_find(struct stream *s, struct bytes name, struct stream_group *g)
{
    struct bytes value;
    if (s->group_count == 0 || !object_get(&s->object, SPACE_GROUP, name, &value))
        return false;
    group_decode(value, g);
    g->name = name;
    return true;
}

void group_create(struct stream *s, struct stream_group *g)
{
    g->number = ++s->last_number;
    g->lowest = STREAM_ID_MIN;
    g->lowest_is_gone = false;
    g->pending = g->consumer_count = g->tally_of = 0;
    g->tally = 0;
    g->times = (struct pending_times){.is_on = false};
    s->group_count++;
}

/* Adds the tally to the row of its consumer. */
static void settle(struct stream *s, struct stream_group *g)
{
    if (g->tally == 0)
        return;
    uint8_t key[NUMBER_MAX];
    const struct bytes subkey = bytes_of(key, put_number(key, g->tally_of));
    struct bytes value;
    struct buf changed = {0};
    const bool is_there = object_get(&s->object, SPACE_CONSUMER, subkey, &value);
    CHECK(is_there);
    buf_append_bytes(&changed, value);
    uint8_t *pending = buf_data(&changed) + 8;
    put_le64(pending, get_le64(pending) + (uint64_t)g->tally);
    object_put(&s->object, SPACE_CONSUMER, subkey, buf_bytes(&changed));
    buf_clear(&changed);
    g->tally = 0;
}

void group_count_pending(struct stream *s, struct stream_group *g, uint64_t consumer, int change)
{
    if (consumer == 0) {
        g->times.released += (uint64_t)(int64_t)change;
        return;
    }
    if (g->tally_of != consumer)
        settle(s, g);
    g->tally_of = consumer;
    g->tally += change;
}

void group_save(struct stream *s, struct stream_group *g)
{
    uint8_t value[GROUP_SIZE_TIMED];
    struct stream_pending first;
    settle(s, g);
    if (g->lowest_is_gone && pending_first(&s->object, g, &first))
        g->lowest = first.id;
    stream_id_encode(g->last, value);
    put_le64(value + 16, (uint64_t)g->entries_read);
    put_le64(value + 24, g->number);
    put_le64(value + 32, g->pending);
    put_le64(value + 40, g->consumer_count);
    stream_id_encode(g->lowest, value + 48);
    put_le64(value + 64, g->times.released);
    put_le64(value + 72, g->times.last_turn);
    put_le64(value + 80, (uint64_t)g->times.oldest_ms);
    put_le64(value + 88, g->times.first_released);
    object_put(&s->object, SPACE_GROUP, g->name,
               bytes_of(value, g->times.is_on ? GROUP_SIZE_TIMED : GROUP_SIZE));
}

/* Deletes the rows of a space under number; returns how many there were. */
static uint64_t delete_numbered(struct stream *s, uint8_t space, uint64_t number)
{
    uint8_t key[NUMBER_MAX];
    struct object_cursor cursor;
    struct bytes subkey, value;
    uint64_t count = 0;
    object_seek(&s->object, &cursor, space, bytes_of(key, put_number(key, number)), FORWARD);
    for (; object_next(&cursor, &subkey, &value) && has_number(subkey, number); count++)
        object_del_known(&s->object, space, subkey, value);
    object_cursor_close(&cursor);
    return count;
}

/* The same for count rows of pending entries, each of row_size bytes beside the number. */
static void delete_pending(struct stream *s, uint8_t space, uint64_t number, uint64_t count,
                           size_t row_size)
{
    if (!object_takes_span(&s->object, count)) {
        const uint64_t deleted = delete_numbered(s, space, number);
        CHECK(deleted == count);
        return;
    }
    uint8_t last[NUMBERED_ID_MAX];
    const struct object_span span = {
        .space = space,
        .first = bytes_of(last, number_size(number)),
        .last = numbered_id(last, number, STREAM_ID_MAX), /* above all places in time, too */
        .count = count,
        .bytes = count * (number_size(number) + row_size),
    };
    object_del_span(&s->object, &span);
}

void group_destroy(struct stream *s, struct stream_group *g)
{
    struct consumer_cursor cursor;
    struct stream_consumer c;
    settle(s, g);
    delete_pending(s, SPACE_PENDING, g->number, g->pending,
                   STREAM_ID_SIZE + (g->times.is_on ? PENDING_SIZE_TIMED : PENDING_SIZE));
    if (g->times.is_on)
        delete_pending(s, SPACE_PENDING_BY_TIME, g->number, g->pending,
                       PLACE_SIZE + STREAM_ID_SIZE);
    consumer_walk(&s->object, g, &cursor);
    while (consumer_next(&cursor, &c)) {
        uint8_t key[NUMBER_MAX];
        delete_pending(s, SPACE_PENDING_BY_CONSUMER, c.number, c.pending, STREAM_ID_SIZE);
        object_del(&s->object, SPACE_CONSUMER, bytes_of(key, put_number(key, c.number)));
    }
    consumer_walk_end(&cursor);
    delete_numbered(s, SPACE_CONSUMER_NAME, g->number);
    object_del(&s->object, SPACE_GROUP, g->name);
    if (g->pending > 0)
        stream_nodes_release(s);
    CHECK(s->group_count > 0);
    s->group_count--;
}

void group_walk(struct object *o, struct object_cursor *cursor)
{
    object_seek(o, cursor, SPACE_GROUP, BYTES_NONE, FORWARD);
}

bool group_next(struct object_cursor *cursor, struct stream_group *g)
{
    struct bytes value;
    if (!object_next(cursor, &g->name, &value))
        return false;
    group_decode(value, g);
    return true;
}

/* --- how far a group is ----------------------------------------------------------------------- */

/* Whether entries behind id, up to which a group has read, may have been deleted by XDEL. */
static bool has_holes_behind(const struct stream *s, struct stream_id id)
{
    if (object_count(&s->object) == 0 || stream_id_compare(s->max_deleted, STREAM_ID_MIN) == 0)
        return false;
    return stream_id_compare(s->first, s->max_deleted) <= 0 &&
           stream_id_compare(id, s->max_deleted) <= 0;
}

int64_t stream_entries_up_to(const struct stream *s, struct stream_id id)
{
    const int64_t added = (int64_t)s->added, count = (int64_t)object_count(&s->object);
    const int to_last = stream_id_compare(id, s->last);
    if (added == 0)
        return 0;
    if (to_last == 0 || (count == 0 && to_last < 0))
        return added;
    if (to_last > 0)
        return ENTRIES_READ_UNKNOWN;
    if (stream_id_compare(s->max_deleted, STREAM_ID_MIN) != 0 &&
        stream_id_compare(s->max_deleted, s->first) >= 0)
        return ENTRIES_READ_UNKNOWN;
    const int to_first = stream_id_compare(id, s->first);
    return to_first > 0 ? ENTRIES_READ_UNKNOWN /* unsigned: XSETID makes added any number */
                        : (int64_t)(s->added - (uint64_t)count + (to_first == 0));
}

void group_advance(const struct exec *x, const struct stream *s, struct stream_group *g,
                   struct stream_id id)
{
    CHECK(stream_id_compare(id, g->last) > 0);
    const bool exact = x->level >= STREAM_LEVEL_LAG;
    const bool has_missed = exact && stream_id_compare(g->last, s->first) < 0; /* trimmed away */
    if (g->entries_read != ENTRIES_READ_UNKNOWN && !has_missed &&
        !has_holes_behind(s, exact ? g->last : id))
        g->entries_read = (int64_t)((uint64_t)g->entries_read + 1); /* ENTRIESREAD: any number */
    else if (s->added > 0)
        g->entries_read = stream_entries_up_to(s, id);
    g->last = id;
}

/* Nothing was deleted behind the first entry, and the group has not come to it. */
static bool is_before_all(const struct stream *s, const struct stream_group *g)
{
    return stream_id_compare(g->last, s->first) < 0 &&
           stream_id_compare(s->max_deleted, s->first) < 0;
}

bool group_lag(const struct exec *x, const struct stream *s, const struct stream_group *g,
               int64_t *lag)
{
    const uint64_t count = object_count(&s->object);
    int64_t read = g->entries_read;
    *lag = 0;
    if (s->added == 0)
        return true;
    if (x->level >= STREAM_LEVEL_LAG && (count == 0 || is_before_all(s, g))) {
        *lag = (int64_t)count;
        return true;
    }
    const bool is_too_many = /* XSETID has lowered added */
        x->level >= STREAM_LEVEL_LAG && read > 0 && (uint64_t)read > s->added;
    if (read == ENTRIES_READ_UNKNOWN || is_too_many || has_holes_behind(s, g->last))
        read = stream_entries_up_to(s, g->last);
    if (read == ENTRIES_READ_UNKNOWN)
        return false;
    *lag = (int64_t)(s->added - (uint64_t)read);
    return true;
}

/* --- consumers -------------------------------------------------------------------------------- */

void consumer_get(struct object *o, uint64_t number, struct stream_consumer *c)
{
    uint8_t key[NUMBER_MAX];
    struct bytes value;
    const bool is_there = object_get(o, SPACE_CONSUMER,
                                     bytes_of(key, put_number(key, number)), &value);
    CHECK(is_there);
    CHECK(value.size >= CONSUMER_SIZE);
    c->number = number;
    c->seen_ms = get_le64(value.data);
    c->pending = get_le64(bytes_data(value) + 8);
    c->active_ms = (int64_t)c->seen_ms; /* older builds wrote it down when it got something */
    size_t size = CONSUMER_SIZE;
    if (c->pending & CONSUMER_ACTIVE) {
        size = CONSUMER_SIZE_ACTIVE;
        CHECK(value.size >= size);
        c->pending &= ~CONSUMER_ACTIVE;
        c->active_ms = (int64_t)get_le64(bytes_data(value) + 16);
    }
    c->name = bytes_from(value, size);
}

static bool find_number(struct object *o, const struct stream_group *g, struct bytes name,
                        uint64_t *number)
{
    struct buf key = {0};
    struct bytes value;
    const bool is_there = object_get(o, SPACE_CONSUMER_NAME,
                                     numbered_name(&key, g->number, name), &value);
    buf_clear(&key);
    if (!is_there)
        return false;
    CHECK(value.size == 8);
    *number = get_le64(value.data);
    return true;
}

bool consumer_find(struct object *o, const struct stream_group *g, struct bytes name,
                   struct stream_consumer *c)
{
    uint64_t number;
    if (!find_number(o, g, name, &number))
        return false;
    consumer_get(o, number, c);
    return true;
}

static void put_consumer(struct stream *s, const struct stream_consumer *c)
{
    const bool tells_active = s->level >= STREAM_LEVEL_ACTIVE;
    uint8_t key[NUMBER_MAX];
    struct buf value = {0};
    buf_append_le64(&value, c->seen_ms);
    buf_append_le64(&value, c->pending | (tells_active ? CONSUMER_ACTIVE : 0));
    if (tells_active)
        buf_append_le64(&value, (uint64_t)c->active_ms);
    buf_append_bytes(&value, c->name);
    object_put(&s->object, SPACE_CONSUMER, bytes_of(key, put_number(key, c->number)),
               buf_bytes(&value));
    buf_clear(&value);
}

uint64_t consumer_create(struct stream *s, struct stream_group *g, struct bytes name,
                         uint64_t seen_ms, int64_t active_ms)
{
    const struct stream_consumer c = {.name = name, .number = ++s->last_number,
                                      .seen_ms = seen_ms, .active_ms = active_ms};
    uint8_t number[8];
    struct buf key = {0};
    put_le64(number, c.number);
    const bool is_new = object_put(&s->object, SPACE_CONSUMER_NAME,
                                   numbered_name(&key, g->number, name), bytes_of(number, 8));
    CHECK(is_new);
    buf_clear(&key);
    put_consumer(s, &c);
    g->consumer_count++;
    return c.number;
}

uint64_t consumer_touch(struct stream *s, struct stream_group *g, struct bytes name,
                        uint64_t now_ms, bool *created)
{
    struct stream_consumer c;
    *created = !consumer_find(&s->object, g, name, &c);
    if (*created)
        return consumer_create(s, g, name, now_ms, CONSUMER_NEVER_ACTIVE);
    c.seen_ms = now_ms;
    put_consumer(s, &c);
    return c.number;
}

void consumer_succeeded(struct stream *s, uint64_t number, uint64_t now_ms)
{
    struct stream_consumer c;
    if (s->level < STREAM_LEVEL_ACTIVE)
        return;
    consumer_get(&s->object, number, &c);
    c.active_ms = (int64_t)now_ms;
    put_consumer(s, &c);
}

void consumer_destroy(struct stream *s, struct stream_group *g, const struct stream_consumer *c)
{
    const uint64_t number = c->number;
    struct pending_cursor cursor;
    struct stream_pending p;
    struct buf key = {0};
    uint8_t consumer_key[NUMBER_MAX];
    object_del(&s->object, SPACE_CONSUMER_NAME, numbered_name(&key, g->number, c->name));
    buf_clear(&key);
    pending_walk(&s->object, g, number, STREAM_ID_MIN, &cursor);
    while (pending_next(&cursor, &p)) {
        pending_forget(s, g, &p);
    }
    pending_walk_end(&cursor);
    g->lowest_is_gone = true;
    object_del(&s->object, SPACE_CONSUMER,
               bytes_of(consumer_key, put_number(consumer_key, number)));
    CHECK(g->consumer_count > 0);
    g->consumer_count--;
}

void consumer_walk(struct object *o, const struct stream_group *g, struct consumer_cursor *cursor)
{
    uint8_t key[NUMBER_MAX];
    cursor->object = o;
    cursor->group = g->number;
    object_seek(o, &cursor->rows, SPACE_CONSUMER_NAME,
                bytes_of(key, put_number(key, g->number)), FORWARD);
}

bool consumer_next(struct consumer_cursor *cursor, struct stream_consumer *c)
{
    struct bytes subkey, value;
    if (!object_next(&cursor->rows, &subkey, &value) || !has_number(subkey, cursor->group))
        return false;
    CHECK(value.size == 8);
    consumer_get(cursor->object, get_le64(value.data), c);
    return true;
}

void consumer_walk_end(struct consumer_cursor *cursor)
{
    object_cursor_close(&cursor->rows);
}

/* --- for all ---------------------------------------------------------------------------------- */

int64_t idle_since(const struct exec *x, int64_t then_ms)
{
    const int64_t now = (int64_t)keyspace_now(x->keyspace);
    return now > then_ms ? now - then_ms : 0;
}

bool pending_is_idle(const struct exec *x, const struct stream_pending *p, int64_t idle_min)
{
    return p->consumer == 0 || idle_since(x, p->delivered_ms) >= idle_min;
}

/* RETRYCOUNT may be anything. What was given up (XNACK FATAL) stays so. */
int64_t delivered_again(const struct exec *x, int64_t deliveries)
{
    if (deliveries == INT64_MAX && x->level >= STREAM_LEVEL_RELEASED)
        return deliveries;
    return (int64_t)((uint64_t)deliveries + 1);
}

/* Pieces with their sizes. */
static void append_sized(struct buf *to, struct bytes b)
{
    buf_append_le64(to, b.size);
    buf_append_bytes(to, b);
}

static void append_id(struct buf *to, struct stream_id id)
{
    buf_append_be64(to, id.ms);
    buf_append_be64(to, id.seq);
}

static void portray_consumers(struct object *o, const struct stream_group *g, struct buf *fact,
                              stream_piece *piece, void *context)
{
    const size_t group_size = fact->size;
    struct consumer_cursor consumers;
    struct stream_consumer c;
    consumer_walk(o, g, &consumers);
    while (consumer_next(&consumers, &c)) {
        struct pending_cursor cursor;
        struct stream_pending p;
        append_sized(fact, c.name);
        const size_t consumer_size = fact->size;
        buf_append_le64(fact, c.seen_ms);
        piece(context, buf_bytes(fact));
        pending_walk(o, g, c.number, STREAM_ID_MIN, &cursor);
        while (pending_next(&cursor, &p)) {
            buf_truncate(fact, consumer_size);
            append_id(fact, p.id);
            buf_append_le64(fact, (uint64_t)p.delivered_ms);
            buf_append_le64(fact, (uint64_t)p.deliveries);
            piece(context, buf_bytes(fact));
        }
        pending_walk_end(&cursor);
        buf_truncate(fact, group_size);
    }
    consumer_walk_end(&consumers);
}

/* In the order in which they were released. */
static void portray_released(struct object *o, const struct stream_group *g, struct buf *fact,
                             stream_piece *piece, void *context)
{
    const size_t group_size = fact->size;
    struct time_cursor cursor;
    struct stream_pending p;
    if (g->times.released == 0)
        return;
    time_walk(o, g, &cursor);
    cursor.others = 0;
    for (uint64_t place = 0; time_next(&cursor, &p); place++) {
        append_sized(fact, BYTES_NONE);
        buf_append_le64(fact, place);
        append_id(fact, p.id);
        buf_append_le64(fact, (uint64_t)p.deliveries);
        piece(context, buf_bytes(fact));
        buf_truncate(fact, group_size);
    }
    time_walk_end(&cursor);
}

void stream_portray(struct object *o, stream_piece *piece, void *context)
{
    struct object_cursor cursor;
    struct stream_group g;
    struct buf fact = {0};
    piece(context, bytes_of(o->fields, STREAM_FACTS_SIZE));
    group_walk(o, &cursor);
    while (group_next(&cursor, &g)) {
        buf_reset(&fact);
        append_sized(&fact, g.name);
        const size_t name_size = fact.size;
        append_id(&fact, g.last);
        buf_append_le64(&fact, (uint64_t)g.entries_read);
        piece(context, buf_bytes(&fact));
        buf_truncate(&fact, name_size);
        portray_consumers(o, &g, &fact, piece, context);
        portray_released(o, &g, &fact, piece, context);
    }
    object_cursor_close(&cursor);
    buf_clear(&fact);
}
