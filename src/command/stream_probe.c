/* stream_probe.c -- see stream_probe.h. Each argument that looks like an id is taken for one. */

#include "command/stream_probe.h"

#include "command/stream_group.h"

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
