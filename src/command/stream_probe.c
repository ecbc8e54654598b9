/* stream_probe.c -- see stream_probe.h. Each argument that looks like an id is taken for one. */

#include "command/stream_probe.h"

#include "command/rehearsal.h"
#include "command/stream_group.h"
#include "keyspace/object_span.h"

/* s borrows o's memory, and is not closed. */
static bool as_stream(const struct object *o, struct stream *s)
{
    if (o->type != TYPE_STREAM)
        return false;
    s->object = *o;
    stream_facts(o, s);
    return true;
}

static void probe_entry(struct stream *s, struct stream_id id)
{
    struct bytes value;
    if (stream_id_compare(id, s->first) >= 0 && stream_id_compare(id, s->last) <= 0)
        stream_entry(s, id, &value);
}

void stream_probe_append(struct exec *x, struct object *o)
{
    (void)x;
    uint8_t key[STREAM_ID_SIZE];
    struct stream s;
    struct bytes value;
    if (as_stream(o, &s) && s.node_count > 0)
        object_get(o, SPACE_NODE, stream_id_encode(s.last_node, key), &value);
}

void stream_probe_entries(struct exec *x, struct object *o)
{
    struct stream s;
    struct stream_id id;
    if (!as_stream(o, &s))
        return;
    for (uint32_t i = 2; i < x->arg_count; i++)
        if (stream_id_parse(x->args[i], 0, &id))
            probe_entry(&s, id);
}

static void probe_group(const struct exec *x, struct object *o, bool with_entries)
{
    struct stream s;
    struct stream_group g;
    struct stream_id id;
    if (!as_stream(o, &s) || !group_find(&s, x->args[2], &g))
        return;
    for (uint32_t i = 3; i < x->arg_count; i++) {
        if (!stream_id_parse(x->args[i], 0, &id))
            continue;
        pending_probe(o, &g, id);
        if (with_entries)
            probe_entry(&s, id);
    }
}

void stream_probe_pending(struct exec *x, struct object *o)
{
    probe_group(x, o, false);
}

void stream_probe_claimed(struct exec *x, struct object *o)
{
    probe_group(x, o, true);
}

void stream_probe_delivery(struct exec *x, struct object *o)
{
    struct stream s;
    struct stream_group g;
    if (as_stream(o, &s) && group_find(&s, x->args[2], &g) && stream_id_compare(g.last, s.last) < 0)
        probe_entry(&s, s.last);
}

/* --- far walks -------------------------------------------------------------------------------- */

/* How many entries would lie before id, had they come at an even rate. */
static uint64_t guess_before(const struct stream *s, struct stream_id id)
{
    const uint64_t count = object_count(&s->object);
    if (stream_id_compare(id, s->first) <= 0)
        return 0;
    if (stream_id_compare(id, s->last) > 0)
        return count;
    const double part = s->first.ms == s->last.ms
                            ? (double)(id.seq - s->first.seq) / (double)(s->last.seq - s->first.seq)
                            : (double)(id.ms - s->first.ms) / (double)(s->last.ms - s->first.ms);
    return (uint64_t)(part * (double)count);
}

static bool goes_far_from(const struct stream *s, struct stream_id id, uint64_t count,
                          struct far_way *way)
{
    uint8_t key[STREAM_ID_SIZE];
    return far_way_set(way, &s->object, stream_id_encode(stream_id_max(id, s->first), key), FORWARD,
                       count);
}

bool stream_delivery_goes_far(struct object *o, struct bytes group, uint64_t count,
                              struct far_way *way)
{
    struct stream s;
    struct stream_group g;
    const uint64_t most = count > 0 ? MIN(count, object_count(o)) : object_count(o);
    if (!far_way_is_long(o, most) || !as_stream(o, &s))
        return false;
    if (!group_find(&s, group, &g)) /* it is asked again when the group's row has come */
        return s.group_count > 0 && object_lacks(o, SPACE_GROUP, group);
    if (stream_id_compare(g.last, s.last) >= 0)
        return false;
    const uint64_t lag = g.entries_read != ENTRIES_READ_UNKNOWN
                             ? s.added - (uint64_t)g.entries_read
                             : object_count(o) - guess_before(&s, g.last);
    return goes_far_from(&s, g.last, most, way) && far_way_is_long(o, MIN(lag, most));
}

void stream_delivery_walk(struct exec *x, struct object *o, const struct far_way *way)
{
    if (o->type == TYPE_STREAM)
        far_way_go(x, o, SPACE_ENTRY, way);
}

bool stream_trim_goes_far(struct object *o, const struct stream_trim *t, bool is_routine,
                          struct far_way *way)
{
    struct stream s;
    if (t->by == TRIM_NONE || !as_stream(o, &s))
        return false;
    uint64_t most = object_count(o);
    if (t->by == TRIM_MAXLEN)
        most -= MIN(most, t->maxlen);
    else if (stream_id_compare(t->minid, s.first) <= 0 ||
             (is_routine && !far_way_is_long(o, guess_before(&s, t->minid))))
        return false;
    return goes_far_from(&s, s.first, t->limit > 0 ? MIN(most, t->limit) : most, way);
}

/* Reads the nodes on the way, and returns how many entries they have. */
static uint64_t pass_nodes(struct exec *x, struct object *o, const struct stream_trim *t,
                           const struct far_way *way)
{
    uint8_t key[STREAM_ID_SIZE];
    struct object_cursor cursor;
    struct stream_node n;
    uint64_t entries = 0;
    object_seek(o, &cursor, SPACE_NODE, bytes_of(way->from, way->from_size), BACKWARD);
    const bool has_node = stream_node_next(&cursor, &n);
    object_cursor_close(&cursor);
    if (!has_node)
        return 0;
    object_seek(o, &cursor, SPACE_NODE, stream_id_encode(n.first, key), FORWARD);
    while (entries < way->count && rehearsal_goes_on(x) && stream_node_next(&cursor, &n) &&
           (t->by == TRIM_MAXLEN || stream_id_compare(n.first, t->minid) < 0))
        entries += n.count;
    object_cursor_close(&cursor);
    return MIN(entries, way->count);
}

void stream_trim_walk(struct exec *x, struct object *o, const struct stream_trim *t,
                      bool takes_each, const struct far_way *way)
{
    if (o->type != TYPE_STREAM || object_count(o) == 0) /* it may have deleted rows without end */
        return;
    struct far_way entries = *way;
    entries.count = pass_nodes(x, o, t, way);
    if (takes_each || !object_takes_span(o, entries.count))
        far_way_go(x, o, SPACE_ENTRY, &entries);
}
