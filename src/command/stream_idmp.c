/* stream_idmp.c -- XCFGSET, XIDMPRECORD: what a stream keeps of its producers, set by hand. */

#include "command/stream_producers.h"
#include "command/table.h"

struct configuration {
    int64_t duration_s, ids_max; /* 0: as it is */
};

/* The number at argument n, from 1 to max. */
static bool parse_number(struct exec *x, uint32_t n, int64_t max, const char *error,
                         int64_t *number)
{
    if (!arg_int64(x, n, number))
        return false;
    if (*number >= 1 && *number <= max)
        return true;
    reply_error(x, error);
    return false;
}

static bool parse_configuration(struct exec *x, struct configuration *c)
{
    *c = (struct configuration){0};
    for (uint32_t i = 2; i < x->arg_count; i += 2) {
        const bool has_more = i + 1 < x->arg_count;
        const bool is_duration = arg_is(x, i, "idmp-duration") && has_more;
        if (!is_duration && !(arg_is(x, i, "idmp-maxsize") && has_more)) {
            reply_syntax_error(x);
            return false;
        }
        if ((is_duration ? c->duration_s : c->ids_max) != 0) {
            reply_error(x, is_duration ? "ERR IDMP-DURATION specified multiple times"
                                       : "ERR IDMP-MAXSIZE specified multiple times");
            return false;
        }
        if (is_duration ? !parse_number(x, i + 1, PRODUCER_DURATION_MAX,
                                        "ERR IDMP-DURATION must be between 1 and 86400 seconds",
                                        &c->duration_s)
                        : !parse_number(x, i + 1, PRODUCER_IDS_MAX,
                                        "ERR IDMP-MAXSIZE must be between 1 and 10000 entries",
                                        &c->ids_max))
            return false;
    }
    if (x->arg_count == 2)
        reply_error(x, "ERR At least one parameter must be specified");
    return x->arg_count > 2;
}

/* A change forgets all ids, as in Redis. */
static void configure(struct exec *x, struct stream *s, const struct configuration *c)
{
    struct stream_producers p;
    producers_get(&s->object, &p);
    const uint64_t duration_s = c->duration_s > 0 ? (uint64_t)c->duration_s : p.duration_s;
    const uint64_t ids_max = c->ids_max > 0 ? (uint64_t)c->ids_max : p.ids_max;
    if (duration_s != p.duration_s || ids_max != p.ids_max) {
        if (!may_write_rows(x, 2 * p.ids + p.producers))
            return;
        producers_clear(s, &p);
        p.duration_s = duration_s;
        p.ids_max = ids_max;
        producers_put(s, &p);
        stream_changed(x, s, NULL);
    }
    reply_ok(x);
}

/* XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE ids] */
static void xcfgset(struct exec *x)
{
    struct configuration c;
    struct stream s;
    if (!stream_open(x, 1, &s))
        return;
    if (s.object.type == TYPE_NONE)
        reply_no_such_key(x);
    else if (parse_configuration(x, &c))
        configure(x, &s, &c);
    object_close(&s.object);
}

static void record(struct exec *x, struct stream *s, const struct produced *d)
{
    const uint64_t now = keyspace_now(x->keyspace);
    struct stream_producers p;
    struct produced known = *d;
    struct bytes entry;
    if (!stream_entry(s, d->entry, &entry)) {
        reply_error(x, "ERR No such message in stream");
        return;
    }
    producers_get(&s->object, &p);
    if (!producers_find(&s->object, &p, now, &known)) {
        producers_add(s, &p, now, d);
        producers_put(s, &p);
        stream_changed(x, s, NULL);
    } else if (stream_id_compare(known.entry, d->entry) != 0) {
        reply_error(x, "ERR IID already exists for this producer with a different stream ID");
        return;
    }
    reply_ok(x);
}

/* XIDMPRECORD key producer id entry */
static void xidmprecord(struct exec *x)
{
    struct produced d = {.producer = x->args[2], .id = x->args[3]};
    struct stream s;
    if (!arg_stream_id(x, 4, &d.entry))
        return;
    if (d.producer.size == 0 || d.id.size == 0) {
        reply_error(x, d.producer.size == 0 ? "ERR producer ID must be non-empty"
                                            : "ERR idempotent ID must be non-empty");
        return;
    }
    if (!produced_fits(d.producer, d.id)) {
        reply_error(x, "ERR Elements are too large to be stored");
        return;
    }
    if (!stream_open(x, 1, &s))
        return;
    if (s.object.type == TYPE_NONE)
        reply_no_such_key(x);
    else
        record(x, &s, &d);
    object_close(&s.object);
}

const struct command stream_idmp_commands[] = {
    {.name = "xcfgset",
     .run = xcfgset,
     .arity = -2,
     .flags = CMD_WRITE | CMD_FAST,
     .level = STREAM_LEVEL_PRODUCERS,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .write_walks = 1,
     .acl = ACL_STREAM,
     .group = "stream",
     .since = "8.6.0",
     .complexity = "O(1)",
     .summary = "Sets how many ids of producers a stream knows, and for how long."},
    {.name = "xidmprecord",
     .run = xidmprecord,
     .arity = 5,
     .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .level = STREAM_LEVEL_PRODUCERS,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .acl = ACL_STREAM,
     .group = "stream",
     .since = "8.6.2",
     .complexity = "O(1)",
     .summary = "Says under which id a producer has added an entry."},
    {.name = NULL},
};
