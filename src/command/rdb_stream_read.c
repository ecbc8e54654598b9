/* rdb_stream_read.c -- streams in payloads, and from there into rows.
 *
 * A node is a listpack: a head, then entries, whose ids are told by their distance from the node's.
 *
 *     count deleted  name-count names 0
 *     { flags ms seq [name-count] { [name] value } size }  names: where they are not the head's */

#include <stdlib.h>

#include "base/encode.h"
#include "base/panic.h"
#include "command/rdb_blob.h"
#include "command/rdb_parts.h"
#include "command/rdb_stream.h"
#include "command/stream_producers.h"

/* What each form of a stream added to the one before: 2 the first and the highest deleted id, and
 * how many entries groups have read; 3 the time of a consumer's last success; 4 ids of producers;
 * 5 what was given back by XNACK. */
enum form { FORM_FACTS = 2, FORM_ACTIVE_TIME = 3, FORM_PRODUCERS = 4, FORM_RELEASED = 5 };

/* Below its feature level a pending entry has a consumer: those that were given back are its. */
#define RELEASED_CONSUMER "nacked"

#define ENTRY_DELETED 1
#define ENTRY_SAME_NAMES 2
#define SIZE_BYTES 4 /* in front of a name or value of a row */

/* Room for one more element behind count, which it grows by. */
#define ADD_ONE(s, array, what) \
    (grow((void **)&(s)->array, &(s)->what##_capacity, (s)->what##_count, sizeof(*(s)->array)), \
     &(s)->array[(s)->what##_count++])

static void grow(void **array, size_t *capacity, size_t count, size_t size)
{
    if (count < *capacity)
        return;
    *capacity = MAX(2 * *capacity, 16);
    *array = xrealloc(*array, *capacity * size);
}

static bool may_have_more(struct rdb_source *source)
{
    const struct rdb_stream *s = source->value->stream;
    const uint64_t rows = (uint64_t)s->entry_count + s->node_count + s->group_count +
                          s->consumer_count + s->pending_count + s->released_count +
                          s->produced_count;
    return rows < source->limits->elements_max || rdb_give_up(source, RDB_TOO_MANY);
}

/* --- nodes ------------------------------------------------------------------------------------ */

static bool judges_by_live(const struct rdb_source *source)
{
    return source->limits->level >= RDB_LEVEL_LIVE_IDS;
}

/* What the next id has to be above: the last entry so far. Not a deleted one behind it, whose id
 * XSETID may have taken back. */
static struct stream_id last_so_far(const struct rdb_source *source)
{
    const struct rdb_stream *s = source->value->stream;
    if (judges_by_live(source))
        return s->entry_count == 0 ? STREAM_ID_MIN : s->entries[s->entry_count - 1].id;
    return s->node_count == 0 ? STREAM_ID_MIN : s->nodes[s->node_count - 1].last;
}

/* A node while it is read. */
struct node_source {
    struct rdb_source *source;
    struct blob blob;
    struct stream_node *node;
    struct bytes *names; /* of the head; memory of the request */
    uint64_t name_count;
    struct stream_id previous; /* the last entry's id, deleted or not */
    uint64_t entries, deleted;
};

static bool corrupt_unless(struct node_source *n, bool right)
{
    return rdb_corrupt_unless(n->source, right);
}

static bool next_number(struct node_source *n, int64_t *number)
{
    struct blob_element e;
    if (!corrupt_unless(n, blob_next(&n->blob, &e)) || !corrupt_unless(n, e.is_number))
        return false;
    *number = e.number;
    return true;
}

/* A count of elements that are still to come, hence at most as many as there are bytes left. */
static bool next_count(struct node_source *n, uint64_t *count)
{
    int64_t number;
    if (!next_number(n, &number) ||
        !corrupt_unless(n, number >= 0 && (uint64_t)number <= reader_left(&n->blob.left)))
        return false;
    *count = (uint64_t)number;
    return true;
}

/* The next element as text; of a number its digits. */
static bool next_text(struct node_source *n, char digits[static INT64_DIGITS], struct bytes *text)
{
    struct blob_element e;
    if (!corrupt_unless(n, blob_next(&n->blob, &e)))
        return false;
    *text = e.is_number ? bytes_from_int64(e.number, digits) : e.text;
    return true;
}

/* Copies what a row or the names of a node are made of into memory of the request. */
static bool keep(struct node_source *n, const struct buf *b, struct bytes *kept)
{
    uint8_t *memory;
    if (!rdb_unpack(n->source, b->size, &memory))
        return false;
    if (b->size > 0)
        memcpy(memory, buf_data(b), b->size);
    *kept = bytes_of(memory, b->size);
    return true;
}

static bool read_head(struct node_source *n, struct buf *names)
{
    int64_t count, deleted, zero;
    char digits[INT64_DIGITS];
    if (!next_number(n, &count) || !next_number(n, &deleted))
        return false;
    const size_t counts = n->blob.bytes.size - reader_left(&n->blob.left);
    if (!next_count(n, &n->name_count))
        return false;
    if (!corrupt_unless(n, count >= 0 && count <= UINT32_MAX) ||
        !corrupt_unless(n, deleted >= 0 && deleted <= UINT32_MAX))
        return false;
    n->node->count = (uint32_t)count;
    n->node->deleted = (uint32_t)deleted;
    n->node->bytes = n->blob.bytes.size - counts - 1; /* without the end's mark */
    for (uint64_t i = 0; i < n->name_count; i++) {
        struct bytes name;
        if (!next_text(n, digits, &name))
            return false;
        buf_append_sized(names, name);
    }
    return next_number(n, &zero) && corrupt_unless(n, zero == 0) &&
           keep(n, names, &n->node->names);
}

static bool read_id(struct node_source *n, struct stream_id *id)
{
    int64_t ms, seq;
    if (!next_number(n, &ms) || !next_number(n, &seq))
        return false;
    id->ms = n->node->first.ms + (uint64_t)ms; /* distances may be negative: modulo 2^64 */
    id->seq = n->node->first.seq + (uint64_t)seq;
    const struct stream_id before = judges_by_live(n->source) ? last_so_far(n->source)
                                                              : n->previous;
    const bool right = stream_id_compare(*id, n->node->first) >= 0 &&
                       (n->entries == 0 || stream_id_compare(*id, before) > 0);
    n->previous = *id;
    return corrupt_unless(n, right);
}

/* Names and values of an entry in turn, as in its row. */
static bool read_pairs(struct node_source *n, bool same_names, uint64_t count, struct buf *row)
{
    char digits[INT64_DIGITS];
    struct reader names;
    reader_init(&names, n->node->names);
    buf_append_le32(row, (uint32_t)(2 * count));
    for (uint64_t i = 0; i < count; i++) {
        struct bytes text;
        if (same_names)
            text = reader_bytes(&names, reader_le32(&names));
        else if (!next_text(n, digits, &text))
            return false;
        buf_append_sized(row, text);
        if (!next_text(n, digits, &text))
            return false;
        buf_append_sized(row, text);
        if (row->size > n->source->limits->unpacked_max)
            return rdb_give_up(n->source, RDB_TOO_LARGE);
    }
    return true;
}

static bool read_entry(struct node_source *n, struct buf *row)
{
    int64_t flags, size;
    struct stream_id id;
    uint64_t count = n->name_count;
    if (!next_number(n, &flags) || !read_id(n, &id))
        return false;
    const bool same_names = flags & ENTRY_SAME_NAMES;
    if (!corrupt_unless(n, (flags & ~(ENTRY_DELETED | ENTRY_SAME_NAMES)) == 0) ||
        (!same_names && !next_count(n, &count)) || !read_pairs(n, same_names, count, row) ||
        !next_number(n, &size) ||
        !corrupt_unless(n, (uint64_t)size == (same_names ? count + 3 : 2 * count + 4)))
        return false;
    n->entries++;
    if (flags & ENTRY_DELETED) {
        n->deleted++;
        return true;
    }
    if (!may_have_more(n->source))
        return false;
    struct rdb_entry *e = ADD_ONE(n->source->value->stream, entries, entry);
    e->id = n->node->last = id;
    return keep(n, row, &e->row);
}

static bool read_listpack(struct node_source *n)
{
    struct buf scratch = {0};
    bool right = read_head(n, &scratch);
    while (right && !blob_at_end(&n->blob)) {
        buf_reset(&scratch);
        right = read_entry(n, &scratch);
    }
    buf_clear(&scratch);
    n->node->last = n->previous;
    return right && corrupt_unless(n, blob_is_whole(&n->blob)) &&
           corrupt_unless(n, n->deleted == n->node->deleted) &&
           corrupt_unless(n, n->entries - n->deleted == n->node->count);
}

static bool read_node(struct rdb_source *source)
{
    struct rdb_stream *s = source->value->stream;
    struct bytes key, listpack;
    if (!may_have_more(source) || !rdb_read_string(source, &key) ||
        !rdb_corrupt_unless(source, key.size == STREAM_ID_SIZE) ||
        !rdb_read_string(source, &listpack))
        return false;
    struct stream_node node = {.first = stream_id_decode(key)};
    struct node_source n = {.source = source, .node = &node};
    const struct stream_id before = last_so_far(source);
    const bool takes_any = s->node_count == 0 && source->limits->level < RDB_LEVEL_NO_ZERO_ID;
    if (!rdb_corrupt_unless(source, takes_any || stream_id_compare(node.first, before) > 0))
        return false;
    blob_open(&n.blob, BLOB_LISTPACK, listpack);
    if (!read_listpack(&n))
        return false;
    if (node.count > 0) /* Redis has no others */
        *ADD_ONE(s, nodes, node) = node;
    return true;
}

/* --- groups ----------------------------------------------------------------------------------- */

static bool read_id_lengths(struct rdb_source *source, struct stream_id *id)
{
    return rdb_read_length(source, &id->ms) && rdb_read_length(source, &id->seq);
}

static bool read_raw_id(struct rdb_source *source, struct stream_id *id)
{
    const struct bytes raw = reader_bytes(&source->bytes, STREAM_ID_SIZE);
    if (!rdb_corrupt_unless(source, !source->bytes.failed))
        return false;
    *id = stream_id_decode(raw);
    return true;
}

static bool read_group_pending(struct rdb_source *source, struct rdb_group *g)
{
    struct rdb_stream *s = source->value->stream;
    uint64_t count;
    if (!rdb_read_length(source, &count))
        return false;
    g->first_pending = s->pending_count;
    for (; count > 0; count--, g->pending_count++) {
        struct rdb_pending p = {.consumer = RDB_NOBODY};
        uint64_t deliveries;
        if (!may_have_more(source) || !read_raw_id(source, &p.id))
            return false;
        p.delivered_ms = (int64_t)reader_le64(&source->bytes);
        if (!rdb_read_length(source, &deliveries) ||
            !rdb_corrupt_unless(source, g->pending_count == 0 ||
                                stream_id_compare(p.id, s->pending[s->pending_count - 1].id) > 0))
            return false;
        p.deliveries = (int64_t)deliveries;
        *ADD_ONE(s, pending, pending) = p;
    }
    return true;
}

static int compare_pending(const void *key, const void *element)
{
    return stream_id_compare(*(const struct stream_id *)key,
                             ((const struct rdb_pending *)element)->id);
}

/* The next id is one of the group's pending ones, and nobody's yet. NULL: it is not. */
static struct rdb_pending *read_owned_one(struct rdb_source *source, const struct rdb_group *g)
{
    struct rdb_stream *s = source->value->stream;
    struct stream_id id;
    if (!read_raw_id(source, &id) || !rdb_corrupt_unless(source, g->pending_count > 0))
        return NULL;
    struct rdb_pending *p = bsearch(&id, s->pending + g->first_pending, g->pending_count,
                                    sizeof(*p), compare_pending);
    return rdb_corrupt_unless(source, p != NULL) &&
                   rdb_corrupt_unless(source, p->consumer == RDB_NOBODY)
               ? p
               : NULL;
}

static bool read_owned(struct rdb_source *source, const struct rdb_group *g, uint64_t count,
                       size_t consumer)
{
    for (; count > 0; count--) {
        struct rdb_pending *p = read_owned_one(source, g);
        if (p == NULL)
            return false;
        p->consumer = consumer;
    }
    return true;
}

static bool read_consumers(struct rdb_source *source, struct rdb_group *g, int form)
{
    struct rdb_stream *s = source->value->stream;
    uint64_t count, owned;
    if (!rdb_read_length(source, &count))
        return false;
    g->first_consumer = s->consumer_count;
    for (; count > 0; count--, g->consumer_count++) {
        struct rdb_consumer c;
        if (!may_have_more(source) || !rdb_read_string(source, &c.name))
            return false;
        const bool is_behind =
            g->consumer_count == 0 ||
            bytes_compare(s->consumers[s->consumer_count - 1].name, c.name) < 0;
        if (!rdb_corrupt_unless(source, is_behind))
            return false;
        c.seen_ms = reader_le64(&source->bytes);
        c.active_ms = (int64_t)(form >= FORM_ACTIVE_TIME ? reader_le64(&source->bytes) : c.seen_ms);
        *ADD_ONE(s, consumers, consumer) = c;
        if (!rdb_read_length(source, &owned) ||
            !read_owned(source, g, owned, s->consumer_count - 1))
            return false;
    }
    return true;
}

static bool read_released_as_owned(struct rdb_source *source, struct rdb_group *g, uint64_t count)
{
    struct rdb_stream *s = source->value->stream;
    for (size_t i = 0; i < g->consumer_count; i++)
        if (bytes_equal(s->consumers[g->first_consumer + i].name, BYTES(RELEASED_CONSUMER)))
            return read_owned(source, g, count, g->first_consumer + i);
    if (!may_have_more(source))
        return false;
    *ADD_ONE(s, consumers, consumer) = (struct rdb_consumer){.name = BYTES(RELEASED_CONSUMER)};
    g->consumer_count++;
    return read_owned(source, g, count, s->consumer_count - 1);
}

/* What was given back belongs to no consumer. */
static bool read_released(struct rdb_source *source, struct rdb_group *g)
{
    struct rdb_stream *s = source->value->stream;
    uint64_t count;
    if (!rdb_read_length(source, &count))
        return false;
    g->first_released = s->released_count;
    if (count > 0 && source->limits->level < STREAM_LEVEL_RELEASED)
        return read_released_as_owned(source, g, count);
    for (; count > 0; count--, g->released_count++) {
        struct rdb_pending *p = read_owned_one(source, g);
        if (p == NULL || !may_have_more(source))
            return false;
        p->consumer = RDB_RELEASED;
        *ADD_ONE(s, released, released) = (size_t)(p - s->pending);
    }
    return true;
}

static bool has_owners(const struct rdb_stream *s, const struct rdb_group *g)
{
    for (size_t i = 0; i < g->pending_count; i++)
        if (s->pending[g->first_pending + i].consumer == RDB_NOBODY)
            return false;
    return true;
}

static bool read_group(struct rdb_source *source, int form)
{
    struct rdb_stream *s = source->value->stream;
    struct rdb_group g = {.has_entries_read = form >= FORM_FACTS};
    uint64_t entries_read = 0;
    if (!may_have_more(source) || !rdb_read_string(source, &g.name) ||
        !rdb_corrupt_unless(source, s->group_count == 0 ||
                            bytes_compare(s->groups[s->group_count - 1].name, g.name) < 0) ||
        !read_id_lengths(source, &g.last) ||
        (form >= FORM_FACTS && !rdb_read_length(source, &entries_read)) ||
        !read_group_pending(source, &g) || !read_consumers(source, &g, form) ||
        (form >= FORM_RELEASED && !read_released(source, &g)) ||
        !rdb_corrupt_unless(source, has_owners(s, &g)))
        return false;
    g.entries_read = (int64_t)entries_read;
    *ADD_ONE(s, groups, group) = g;
    return true;
}

/* --- the whole -------------------------------------------------------------------------------- */

static bool read_facts(struct rdb_source *source, int form)
{
    struct rdb_stream *s = source->value->stream;
    const bool has_entries = s->entry_count > 0;
    const struct stream_id first_there = has_entries ? s->entries[0].id : STREAM_ID_MIN;
    const struct stream_id last = last_so_far(source);
    struct stream_id first = first_there;
    uint64_t length;
    if (!rdb_read_length(source, &length) || !read_id_lengths(source, &s->last))
        return false;
    s->added = length;
    if (form >= FORM_FACTS && (!read_id_lengths(source, &first) ||
                               !read_id_lengths(source, &s->max_deleted) ||
                               !rdb_read_length(source, &s->added)))
        return false;
    if (!has_entries && judges_by_live(source) && stream_id_compare(first, STREAM_ID_MAX) == 0)
        first = first_there; /* Redis's "none", of a stream that it has loaded in the first form */
    if (source->limits->is_piece) {
        s->last = stream_id_max(s->last, last);
        s->added = MAX(s->added, s->entry_count);
        return true;
    }
    return rdb_corrupt_unless(source, length == s->entry_count) &&
           rdb_corrupt_unless(source, stream_id_compare(first, first_there) == 0) &&
           rdb_corrupt_unless(source, stream_id_compare(last, s->last) <= 0);
}

static bool read_produced(struct rdb_source *source, struct bytes producer)
{
    struct rdb_stream *s = source->value->stream;
    struct rdb_produced d = {.producer = producer, .place = s->produced_count};
    if (!may_have_more(source) || !rdb_read_string(source, &d.id) ||
        !read_id_lengths(source, &d.entry) || !rdb_corrupt_unless(source, d.id.size > 0))
        return false;
    if (!produced_fits(d.producer, d.id))
        return rdb_give_up(source, RDB_TOO_LARGE);
    *ADD_ONE(s, produced, produced) = d;
    return true;
}

static bool read_producers(struct rdb_source *source)
{
    struct rdb_stream *s = source->value->stream;
    uint64_t producers, ids;
    struct bytes name;
    if (!rdb_read_length(source, &s->duration_s) || !rdb_read_length(source, &s->ids_max) ||
        !rdb_corrupt_unless(source, s->duration_s - 1 < PRODUCER_DURATION_MAX) ||
        !rdb_corrupt_unless(source, s->ids_max - 1 < PRODUCER_IDS_MAX) ||
        !rdb_read_length(source, &producers))
        return false;
    for (; producers > 0; producers--) {
        if (!rdb_read_string(source, &name) || !rdb_corrupt_unless(source, name.size > 0) ||
            !rdb_read_length(source, &ids))
            return false;
        for (; ids > 0; ids--)
            if (!read_produced(source, name))
                return false;
    }
    return rdb_read_length(source, &s->added_by_producers) &&
           rdb_read_length(source, &s->duplicates);
}

bool rdb_read_stream(struct rdb_source *source, int form)
{
    source->value->stream = xcalloc(1, sizeof(*source->value->stream));
    uint64_t count;
    if (!rdb_read_length(source, &count))
        return false;
    for (; count > 0; count--)
        if (!read_node(source))
            return false;
    if (!read_facts(source, form) || !rdb_read_length(source, &count))
        return false;
    for (; count > 0; count--)
        if (!read_group(source, form))
            return false;
    return form < FORM_PRODUCERS || read_producers(source);
}

void rdb_stream_free(struct rdb_stream *s)
{
    if (s == NULL)
        return;
    free(s->nodes);
    free(s->entries);
    free(s->groups);
    free(s->consumers);
    free(s->pending);
    free(s->released);
    free(s->produced);
    free(s);
}

/* --- rows ------------------------------------------------------------------------------------- */

static void restore_pending(struct stream *s, struct stream_group *g, bool is_old_group,
                            const struct stream_pending *p)
{
    struct stream_pending old;
    pending_put(s, g, is_old_group && pending_find(&s->object, g, p->id, &old) ? &old : NULL, p);
}

static void restore_group(const struct rdb_stream *from, const struct rdb_group *r,
                          struct stream *s, bool is_old_stream)
{
    struct stream_group g;
    struct stream_consumer old;
    const bool is_old = is_old_stream && group_find(s, r->name, &g);
    if (!is_old) {
        g = (struct stream_group){.name = r->name, .last = r->last};
        g.entries_read = r->has_entries_read ? r->entries_read : stream_entries_up_to(s, r->last);
        group_create(s, &g);
    }
    uint64_t *numbers = xmalloc(r->consumer_count * sizeof(*numbers));
    for (size_t i = 0; i < r->consumer_count; i++) {
        const struct rdb_consumer *c = &from->consumers[r->first_consumer + i];
        numbers[i] = is_old && consumer_find(&s->object, &g, c->name, &old)
                         ? old.number
                         : consumer_create(s, &g, c->name, c->seen_ms, c->active_ms);
    }
    for (size_t i = 0; i < r->pending_count; i++) {
        const struct rdb_pending *p = &from->pending[r->first_pending + i];
        if (p->consumer == RDB_RELEASED)
            continue;
        const struct stream_pending row = {.id = p->id, .delivered_ms = p->delivered_ms,
                                           .deliveries = p->deliveries,
                                           .consumer = numbers[p->consumer - r->first_consumer]};
        restore_pending(s, &g, is_old, &row);
    }
    free(numbers);
    if (r->released_count > 0)
        pending_time(s, &g);
    for (size_t i = 0; i < r->released_count; i++) {
        const struct rdb_pending *p = &from->pending[from->released[r->first_released + i]];
        const struct stream_pending row = {.id = p->id, .deliveries = p->deliveries};
        restore_pending(s, &g, is_old, &row);
    }
    group_save(s, &g);
}

static int by_age(const void *a, const void *b)
{
    const struct rdb_produced *x = a, *y = b;
    if (x->entry.ms != y->entry.ms)
        return x->entry.ms < y->entry.ms ? -1 : 1;
    return (x->place > y->place) - (x->place < y->place);
}

/* When each was added is told by the id of its entry. */
static void restore_producers(const struct rdb_stream *from, struct stream *s)
{
    const uint64_t now_ms = keyspace_now(s->object.keyspace);
    struct stream_producers p;
    if (from->duration_s == 0 || s->level < STREAM_LEVEL_PRODUCERS)
        return;
    producers_get(&s->object, &p);
    if (p.producers > 0)
        return;
    p.duration_s = from->duration_s;
    p.ids_max = from->ids_max;
    if (from->produced_count > 0)
        qsort(from->produced, from->produced_count, sizeof(*from->produced), by_age);
    for (size_t i = 0; i < from->produced_count; i++) {
        const struct rdb_produced *r = &from->produced[i];
        const struct produced d = {.producer = r->producer, .id = r->id, .entry = r->entry,
                                   .added_ms = MIN(MAX(r->entry.ms, 1), now_ms)};
        producers_add(s, &p, now_ms, &d);
    }
    p.added = from->added_by_producers;
    p.duplicates = from->duplicates;
    if (producers_are_told(&p))
        producers_put(s, &p);
}

bool rdb_stream_follows(const struct rdb_stream *from, const struct object *stream)
{
    struct stream s;
    stream_facts(stream, &s);
    return from->node_count == 0 || stream_id_compare(from->nodes[0].first, s.last) > 0;
}

void rdb_stream_restore(const struct rdb_stream *from, uint32_t level, struct stream *s)
{
    const bool is_old = s->object.type != TYPE_NONE;
    s->level = level;
    if (is_old) {
        stream_facts(&s->object, s);
    } else {
        stream_create(s);
        s->first = s->last = s->max_deleted = s->last_node = STREAM_ID_MIN;
        s->added = s->node_count = s->group_count = s->last_number = 0;
        s->may_have_held = false;
    }
    if (object_count(&s->object) == 0 && from->entry_count > 0)
        s->first = from->entries[0].id;
    for (size_t i = 0, entry = 0; i < from->node_count; i++) {
        struct stream_node n = from->nodes[i];
        n.value_bytes = 0;
        for (uint32_t j = 0; j < n.count; j++)
            n.value_bytes += from->entries[entry++].row.size;
        n.before = s->last_node;
        stream_node_put(s, &n);
    }
    for (size_t i = 0; i < from->entry_count; i++) {
        uint8_t key[STREAM_ID_SIZE];
        object_put(&s->object, SPACE_ENTRY, stream_id_encode(from->entries[i].id, key),
                   from->entries[i].row);
    }
    s->node_count += from->node_count;
    s->last = stream_id_max(s->last, from->last);
    s->max_deleted = stream_id_max(s->max_deleted, from->max_deleted);
    s->added = is_old ? MAX(s->added + from->entry_count, from->added) : from->added;
    for (size_t i = 0; i < from->group_count; i++)
        restore_group(from, &from->groups[i], s, is_old);
    restore_producers(from, s);
    stream_keep_facts(s);
}
