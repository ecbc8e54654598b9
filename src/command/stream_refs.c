/* stream_refs.c -- XDELEX, XACKDEL, and trimming with a look at the groups. */

#include "base/panic.h"
#include "command/stream_group.h"
#include "command/stream_probe.h"
#include "command/stream_refs.h"
#include "command/table.h"

enum { GONE = 1, REFERRED_TO = 2, NOT_THERE = -1 }; /* what is replied for an id */

struct deletion {
    enum stream_refs refs;
    uint32_t first, count; /* of the ids among the arguments */
    bool changed, deleted; /* what came of it: anything; entries */
};

static bool parse_ids(struct exec *x, uint32_t *n, struct deletion *d)
{
    int64_t count;
    if (!bytes_to_int64(x->args[*n + 1], &count) || count < 1) {
        reply_error(x, "ERR Number of IDs must be a positive integer");
        return false;
    }
    if (count > x->arg_count - *n - 2) {
        reply_error(x, "ERR The `numids` parameter must match the number of arguments");
        return false;
    }
    d->first = *n + 2;
    d->count = (uint32_t)count;
    *n += 1 + d->count;
    return true;
}

bool arg_stream_refs(const struct exec *x, uint32_t n, enum stream_refs *refs)
{
    static const char *const words[] = {
        [REFS_KEPT] = "keepref", [REFS_DELETED] = "delref", [REFS_ACKED] = "acked"};
    for (int word = REFS_KEPT; word <= REFS_ACKED; word++)
        if (*refs == REFS_UNSAID && arg_is(x, n, words[word])) {
            *refs = (enum stream_refs)word;
            return true;
        }
    return false;
}

/* [KEEPREF | DELREF | ACKED] IDS numids id ..., in any order, from argument n on. */
static bool parse_deletion(struct exec *x, uint32_t n, struct deletion *d)
{
    *d = (struct deletion){.refs = REFS_UNSAID};
    for (; n < x->arg_count; n++) {
        if (arg_stream_refs(x, n, &d->refs)) {
            continue;
        } else if (arg_is(x, n, "ids") && n + 1 < x->arg_count) {
            if (!parse_ids(x, &n, d))
                return false;
        } else {
            reply_syntax_error(x);
            return false;
        }
    }
    if (d->count == 0)
        reply_syntax_error(x);
    return d->count > 0;
}

static bool check_ids(struct exec *x, const struct deletion *d)
{
    struct stream_id id;
    for (uint32_t i = 0; i < d->count; i++)
        if (!arg_stream_id(x, d->first + i, &id))
            return false;
    return true;
}

/* The groups' names: rows of groups change while one goes through them. */
struct groups {
    struct bytes *names;
    uint32_t count;
};

/* None where refs do not matter. */
static struct groups list_groups(struct exec *x, struct stream *s, enum stream_refs refs)
{
    struct groups all = {.count = 0};
    struct object_cursor cursor;
    struct stream_group g;
    if (refs <= REFS_KEPT)
        return all;
    all.names = arena_alloc(x->arena, s->group_count * sizeof(*all.names) + 1);
    group_walk(&s->object, &cursor);
    while (group_next(&cursor, &g))
        all.names[all.count++] = arena_copy(x->arena, g.name);
    object_cursor_close(&cursor);
    return all;
}

static void get_group(struct stream *s, struct bytes name, struct stream_group *g)
{
    const bool is_there = group_find(s, name, g);
    CHECK(is_there);
}

static bool is_referred_to(struct stream *s, const struct groups *all, struct stream_id id)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct stream_group g;
        struct stream_pending p;
        get_group(s, all->names[i], &g);
        if (stream_id_compare(g.last, id) < 0 || pending_find(&s->object, &g, id, &p))
            return true;
    }
    return false;
}

static bool delete_refs(struct stream *s, const struct groups *all, struct stream_id id)
{
    bool had_any = false;
    for (uint32_t i = 0; i < all->count; i++) {
        struct stream_group g;
        struct stream_pending p;
        get_group(s, all->names[i], &g);
        if (!pending_find(&s->object, &g, id, &p))
            continue;
        pending_delete(s, &g, &p);
        group_save(s, &g);
        had_any = true;
    }
    return had_any;
}

static int delete_entry(struct stream *s, const struct groups *all, struct deletion *d,
                        struct stream_id id)
{
    if (d->refs == REFS_ACKED && is_referred_to(s, all, id))
        return REFERRED_TO;
    if (d->refs == REFS_DELETED && delete_refs(s, all, id))
        d->changed = true;
    if (!stream_delete(s, id))
        return NOT_THERE;
    d->changed = d->deleted = true;
    return GONE;
}

/* By its id, as XDEL: trimming leaves the highest deleted one alone. */
static int delete_named(struct stream *s, const struct groups *all, struct deletion *d,
                        struct stream_id id)
{
    const int outcome = delete_entry(s, all, d, id);
    if (outcome == GONE)
        s->max_deleted = stream_id_max(s->max_deleted, id);
    return outcome;
}

/* What is pending in the group is acknowledged, whether its entry may go or not. */
static int acknowledge_and_delete(struct stream *s, const struct groups *all, struct bytes group,
                                  struct deletion *d, struct stream_id id)
{
    struct stream_group g;
    struct stream_pending p;
    get_group(s, group, &g);
    if (!pending_find(&s->object, &g, id, &p))
        return NOT_THERE;
    pending_delete(s, &g, &p);
    group_save(s, &g);
    d->changed = true;
    return delete_named(s, all, d, id) == REFERRED_TO ? REFERRED_TO : GONE;
}

/* What becomes of each id; group: where it has to be pending, or NULL. */
static void delete_ids(struct exec *x, struct stream *s, const struct bytes *group,
                       struct deletion *d)
{
    if (!check_ids(x, d) || !may_write_rows(x, d->count * (1 + s->group_count)))
        return;
    const struct groups all = list_groups(x, s, d->refs);
    reply_array(x, d->count);
    for (uint32_t i = 0; i < d->count; i++) {
        struct stream_id id;
        stream_id_parse(x->args[d->first + i], 0, &id);
        reply_int64(x, group == NULL ? delete_named(s, &all, d, id)
                                     : acknowledge_and_delete(s, &all, *group, d, id));
    }
    if (d->changed)
        stream_changed(x, s, d->deleted ? "xdel" : NULL);
}

static void reply_not_there(struct exec *x, const struct deletion *d)
{
    reply_array(x, d->count);
    for (uint32_t i = 0; i < d->count; i++)
        reply_int64(x, NOT_THERE);
}

/* XDELEX key [KEEPREF | DELREF | ACKED] IDS numids id ... */
static void xdelex(struct exec *x)
{
    struct deletion d;
    struct stream s;
    if (!parse_deletion(x, 2, &d) || !stream_open(x, 1, &s))
        return;
    if (s.object.type == TYPE_NONE)
        reply_not_there(x, &d);
    else
        delete_ids(x, &s, NULL, &d);
    object_close(&s.object);
}

/* XACKDEL key group [KEEPREF | DELREF | ACKED] IDS numids id ... */
static void xackdel(struct exec *x)
{
    struct deletion d;
    struct stream s;
    struct stream_group g;
    if (!parse_deletion(x, 3, &d) || !stream_open(x, 1, &s))
        return;
    if (!group_find(&s, x->args[2], &g))
        reply_not_there(x, &d);
    else
        delete_ids(x, &s, &x->args[2], &d);
    object_close(&s.object);
}

/* --- trimming --------------------------------------------------------------------------------- */

/* The node that begins behind id; at first the one that has it. */
static bool next_node(struct stream *s, struct stream_id id, bool is_first, struct stream_node *n)
{
    uint8_t key[STREAM_ID_SIZE];
    struct object_cursor cursor;
    object_seek(&s->object, &cursor, SPACE_NODE, stream_id_encode(id, key),
                is_first ? BACKWARD : FORWARD);
    const bool is_there = stream_node_next(&cursor, n);
    object_cursor_close(&cursor);
    return is_there;
}

/* The ids of a node's entries: they are deleted while one goes through them. */
static uint32_t list_ids(struct exec *x, struct stream *s, const struct stream_node *n,
                         struct stream_id **ids)
{
    uint8_t key[STREAM_ID_SIZE];
    struct object_cursor cursor;
    struct bytes subkey, value;
    uint32_t count = 0;
    *ids = arena_alloc(x->arena, n->count * sizeof(**ids));
    object_seek(&s->object, &cursor, SPACE_ENTRY,
                stream_id_encode(stream_id_max(n->first, s->first), key), FORWARD);
    while (count < n->count && object_next(&cursor, &subkey, &value))
        (*ids)[count++] = stream_id_decode(subkey);
    object_cursor_close(&cursor);
    return count;
}

static bool is_over_limit(const struct stream_trim *t, uint64_t deleted,
                          const struct stream_node *n)
{
    return t->limit > 0 && deleted + n->count > t->limit;
}

/* Moves *n on over held nodes, up to one at which trimming ends. False: no other is left. */
static bool pass_held(struct stream *s, const struct stream_trim *t, uint64_t deleted,
                      struct stream_node *n)
{
    uint8_t key[STREAM_ID_SIZE];
    struct object_cursor cursor;
    bool is_there;
    object_seek(&s->object, &cursor, SPACE_NODE, stream_id_encode(n->first, key), FORWARD);
    do
        is_there = stream_node_next(&cursor, n);
    while (is_there && n->is_held && stream_trim_takes_node(s, t, n) &&
           !is_over_limit(t, deleted, n));
    object_cursor_close(&cursor);
    return is_there;
}

static bool is_delivered_to_all(struct stream *s, const struct groups *all, struct stream_id id)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct stream_group g;
        get_group(s, all->names[i], &g);
        if (stream_id_compare(g.last, id) < 0)
            return false;
    }
    return true;
}

uint64_t stream_trim_refs(struct exec *x, struct stream *s, const struct stream_trim *t,
                          enum stream_refs refs, bool *has_noted)
{
    const struct groups all = list_groups(x, s, refs);
    struct deletion d = {.refs = refs};
    struct stream_id from = s->first;
    struct stream_node n;
    uint64_t deleted = 0;
    for (bool is_first = true; next_node(s, from, is_first, &n); is_first = false) {
        if (refs == REFS_ACKED && n.is_held && !pass_held(s, t, deleted, &n))
            break;
        const bool is_whole = stream_trim_takes_node(s, t, &n);
        if (is_over_limit(t, deleted, &n))
            break;
        if (refs == REFS_ACKED && x->level >= STREAM_LEVEL_BACKLOG &&
            !is_delivered_to_all(s, &all, stream_id_max(n.first, s->first)))
            break;
        struct stream_id *ids;
        const uint32_t count = list_ids(x, s, &n, &ids);
        uint32_t i = 0, gone = 0;
        for (; i < count && (is_whole || stream_trim_takes(s, t, ids[i])); i++)
            gone += delete_entry(s, &all, &d, ids[i]) == GONE;
        deleted += gone;
        /* What stays although all groups have had it is pending. */
        if (x->level >= STREAM_LEVEL_HELD && is_whole && gone < count &&
            is_delivered_to_all(s, &all, ids[count - 1])) {
            stream_node_hold(s, n.first, true);
            *has_noted = true;
        }
        const bool may_overlap = s->level >= STREAM_LEVEL_OVERLAP;
        const bool goes_on = is_whole || (may_overlap && t->by == TRIM_MINID && i == count);
        from = may_overlap ? n.first : n.last;
        if (!goes_on || !stream_id_next(&from))
            break;
    }
    return deleted;
}

const struct command stream_refs_commands[] = {
    {.name = "xackdel", .run = xackdel, .arity = -6, .flags = CMD_WRITE | CMD_FAST, .level = 5,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE | KEY_DELETE)},
     .probe = stream_probe_claimed,
     .write_walks = 1,
     .acl = ACL_STREAM, .group = "stream", .since = "8.2.0", .complexity = "O(1)",
     .summary = "Marks entries of a group as done, and deletes them."},
    {.name = "xdelex", .run = xdelex, .arity = -5, .flags = CMD_WRITE | CMD_FAST, .level = 5,
     .keys = {KEY(1, KEY_RW | KEY_DELETE)},
     .probe = stream_probe_entries,
     .write_walks = 1,
     .acl = ACL_STREAM, .group = "stream", .since = "8.2.0", .complexity = "O(1)",
     .summary = "Deletes entries, with or without what groups have pending."},
    {.name = NULL},
};
