/* stream_nack.c -- XNACK: a consumer gives entries back, for others to take at once. */

#include "command/stream_group.h"
#include "command/stream_probe.h"
#include "command/table.h"

enum nack_mode { NACK_SILENT, NACK_FAIL, NACK_FATAL };

struct nack {
    enum nack_mode mode;
    int64_t deliveries;    /* -1: as the mode says */
    bool force;            /* what is not pending becomes so */
    uint32_t first, count; /* of the ids among the arguments */
};

static bool parse_mode(struct exec *x, struct nack *n)
{
    static const char *const modes[] = {
        [NACK_SILENT] = "silent", [NACK_FAIL] = "fail", [NACK_FATAL] = "fatal"};
    for (size_t i = 0; i < ARRAY_COUNT(modes); i++)
        if (arg_is(x, 3, modes[i])) {
            n->mode = (enum nack_mode)i;
            return true;
        }
    reply_error(x, "ERR mode must be SILENT, FAIL, or FATAL");
    return false;
}

/* "IDS count id ..." at argument *at, which moves to its last word. */
static bool parse_ids(struct exec *x, uint32_t *at, struct nack *n)
{
    static const int64_t counts[2] = {1, INT32_MAX};
    int64_t count;
    if (!arg_int64_range(x, *at + 1, counts, &count, "ERR numids must be a positive integer"))
        return false;
    if (count > x->arg_count - *at - 2) {
        reply_error(x, "ERR number of IDs doesn't match numids");
        return false;
    }
    n->first = *at + 2;
    n->count = (uint32_t)count;
    *at += 1 + n->count;
    return true;
}

static bool parse_deliveries(struct exec *x, uint32_t at, struct nack *n)
{
    if (!arg_int64(x, at, &n->deliveries))
        return false;
    if (n->deliveries < 0)
        reply_error(x, "ERR Invalid RETRYCOUNT value, must be >= 0");
    return n->deliveries >= 0;
}

static bool parse_options(struct exec *x, struct nack *n)
{
    struct stream_id id;
    for (uint32_t at = 4; at < x->arg_count; at++) {
        const bool has_more = at + 1 < x->arg_count;
        if (arg_is(x, at, "ids") && has_more) {
            if (!parse_ids(x, &at, n))
                return false;
        } else if (arg_is(x, at, "force")) {
            n->force = true;
        } else if (arg_is(x, at, "retrycount") && has_more) {
            if (!parse_deliveries(x, ++at, n))
                return false;
        } else {
            reply_errorf(x, "ERR Unrecognized XNACK option '%s'",
                         arena_string(x->arena, x->args[at]));
            return false;
        }
    }
    if (n->first == 0) {
        reply_error(x, "ERR syntax error, expected IDS keyword");
        return false;
    }
    for (uint32_t i = 0; i < n->count; i++)
        if (!arg_stream_id(x, n->first + i, &id))
            return false;
    return true;
}

static int64_t deliveries_after(const struct nack *n, int64_t deliveries)
{
    if (n->deliveries >= 0)
        return n->deliveries;
    if (n->mode == NACK_FATAL)
        return INT64_MAX;
    return n->mode == NACK_SILENT && deliveries > 0 ? deliveries - 1 : deliveries;
}

/* False: the id is not pending, nor made so. */
static bool release(struct stream *s, struct stream_group *g, const struct nack *n,
                    struct stream_id id)
{
    struct stream_pending old;
    struct bytes entry;
    bool is_pending = pending_find(&s->object, g, id, &old);
    if (!is_pending && (!n->force || !stream_entry(s, id, &entry)))
        return false;
    pending_time(s, g);
    is_pending = pending_find(&s->object, g, id, &old); /* with its turn */
    const struct stream_pending p = {
        .id = id, .deliveries = deliveries_after(n, is_pending ? old.deliveries : 0)};
    pending_put(s, g, is_pending ? &old : NULL, &p);
    return true;
}

static void release_all(struct exec *x, struct stream *s, struct stream_group *g,
                        const struct nack *n)
{
    int64_t released = 0;
    if (!may_write_rows(x, n->count + (g->times.is_on ? 0 : 2 * g->pending)))
        return;
    for (uint32_t i = 0; i < n->count; i++) {
        struct stream_id id;
        const bool is_id = stream_id_parse(x->args[n->first + i], 0, &id);
        released += is_id && release(s, g, n, id);
    }
    if (released > 0) {
        group_save(s, g);
        stream_changed(x, s, NULL);
    }
    reply_int64(x, released);
}

/* XNACK key group SILENT | FAIL | FATAL IDS count id ... [RETRYCOUNT count] [FORCE]
 * -> how many were released */
static void xnack(struct exec *x)
{
    struct nack n = {.deliveries = -1};
    struct stream s;
    struct stream_group g;
    if (!group_open(x, &s, &g))
        return;
    if (parse_mode(x, &n) && parse_options(x, &n))
        release_all(x, &s, &g, &n);
    object_close(&s.object);
}

const struct command stream_nack_commands[] = {
    {.name = "xnack",
     .run = xnack,
     .arity = -7,
     .flags = CMD_WRITE | CMD_FAST,
     .level = STREAM_LEVEL_RELEASED,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .probe = stream_probe_pending,
     .write_walks = 1,
     .acl = ACL_STREAM,
     .group = "stream",
     .since = "8.8.0",
     .complexity = "O(1)",
     .summary = "Gives pending entries back to their group, for others to take at once."},
    {.name = NULL},
};
