/* list_move.c -- elements that go from one list to another, or to the other end of their own. */

#include "command/block.h"
#include "command/list.h"
#include "command/patch.h"
#include "command/room.h"
#include "command/table.h"

#define LEVEL_MANY 6 /* feature level from which on LMOVEM and BLMOVEM are there */

/* --- one element ------------------------------------------------------------------------------ */

static void push_moved(struct exec *x, struct object *list, enum list_end to, struct bytes value)
{
    list_push(x, list, to, value);
    patch_add(x, list, to == LIST_LEFT ? "LPUSH %k %b" : "RPUSH %k %b", value);
}

/* Within one list. */
static void rotate(struct exec *x, struct object *list, enum list_end from, enum list_end to)
{
    const struct bytes value = arena_copy(x->arena, list_peek(list, from));
    list_drop(x, list, from);
    list_push(x, list, to, value);
    patch_add(x, list, "LMOVE %k %k %b %b", from == LIST_LEFT ? BYTES("LEFT") : BYTES("RIGHT"),
              to == LIST_LEFT ? BYTES("LEFT") : BYTES("RIGHT"));
    changed(x, list, EVENT_LIST, list_push_events[to]);
    changed_too(x, list, EVENT_LIST, list_pop_events[from]);
    reply_bulk(x, value);
}

/* From the list args[1], open, to args[2]. The push is told before the pop, as Redis does. */
static void move_to(struct exec *x, struct object *source, enum list_end from, enum list_end to)
{
    struct object target;
    if (!open_write(x, 2, TYPE_LIST, ENCODING_QUICKLIST, &target))
        return;
    const struct bytes value = arena_copy(x->arena, list_peek(source, from));
    push_moved(x, &target, to, value);
    changed(x, &target, EVENT_LIST, list_push_events[to]);
    list_drop(x, source, from);
    changed(x, source, EVENT_LIST, list_pop_events[from]);
    object_close(&target);
    reply_bulk(x, value);
}

static void move_from(struct exec *x, struct object *source, enum list_end from, enum list_end to)
{
    if (bytes_equal(x->args[1], x->args[2]))
        rotate(x, source, from, to);
    else
        move_to(x, source, from, to);
    object_close(source);
}

static void move(struct exec *x, enum list_end from, enum list_end to)
{
    struct object source;
    if (open_key_or_null(x, 1, TYPE_LIST, &source))
        move_from(x, &source, from, to);
}

/* With the timeout as argument n. What may not wait is answered as LMOVE is. */
static void blocking_move(struct exec *x, uint32_t n, enum list_end from, enum list_end to)
{
    struct wish wish = {.type = TYPE_LIST, .first = 1, .count = 1};
    struct object source;
    if (!arg_timeout(x, n, &wish.timeout_ms) || !open_key(x, 1, TYPE_LIST, &source))
        return;
    if (source.type != TYPE_NONE) {
        move_from(x, &source, from, to);
        return;
    }
    object_close(&source);
    if (!block_wait(x, &wish))
        reply_null(x);
}

/* LMOVE source destination LEFT | RIGHT LEFT | RIGHT -> the element */
static void lmove(struct exec *x)
{
    enum list_end from, to;
    if (arg_list_end(x, 3, &from) && arg_list_end(x, 4, &to))
        move(x, from, to);
}

/* RPOPLPUSH source destination */
static void rpoplpush(struct exec *x)
{
    move(x, LIST_RIGHT, LIST_LEFT);
}

/* BLMOVE source destination LEFT | RIGHT LEFT | RIGHT timeout -> the element */
static void blmove(struct exec *x)
{
    enum list_end from, to;
    if (arg_list_end(x, 3, &from) && arg_list_end(x, 4, &to))
        blocking_move(x, 5, from, to);
}

/* BRPOPLPUSH source destination timeout */
static void brpoplpush(struct exec *x)
{
    blocking_move(x, 3, LIST_RIGHT, LIST_LEFT);
}

/* --- several elements ------------------------------------------------------------------------- */

struct list_move {
    enum list_end from, to;
    uint64_t count;
    bool exactly; /* count elements or none; else up to count */
    bool in_bulk; /* they keep their order; else each is pushed as it is popped */
};

/* source destination LEFT | RIGHT LEFT | RIGHT; from argument n on
 * [(COUNT | EXACTLY) count (OBO | BULK)] */
static bool parse_list_move(struct exec *x, uint32_t n, struct list_move *m)
{
    static const int64_t range[] = {1, INT64_MAX};
    int64_t count = 1;
    if (!arg_list_end(x, 3, &m->from) || !arg_list_end(x, 4, &m->to))
        return false;
    m->exactly = arg_is(x, n, "exactly");
    m->in_bulk = arg_is(x, n + 2, "bulk");
    const bool has_count = x->arg_count == n + 3 && (m->exactly || arg_is(x, n, "count"));
    if (x->arg_count != n && (!has_count || (!m->in_bulk && !arg_is(x, n + 2, "obo")))) {
        reply_syntax_error(x);
        return false;
    }
    if (has_count &&
        !arg_int64_range(x, n + 1, range, &count, "ERR count should be greater than 0"))
        return false;
    m->count = (uint64_t)count;
    return true;
}

/* Takes count elements out, into memory of the request, in the order in which they will be in the
 * destination. Between them and the destination the host is told nothing. */
static struct bytes *take_block(struct exec *x, struct object *source, const struct list_move *m,
                                uint64_t count)
{
    /* One by one, what is pushed to the left comes to stand in front of what was popped before. */
    const bool turns = m->in_bulk ? m->from == LIST_RIGHT : m->to == LIST_LEFT;
    struct bytes *block = arena_alloc(x->arena, count * sizeof(*block));
    for (uint64_t i = 0; i < count && !room_stops(x); i++) {
        block[turns ? count - 1 - i : i] = room_copy(x, list_peek(source, m->from));
        list_drop_nth(x, source, m->from, i, count);
    }
    return block;
}

static void push_block(struct exec *x, struct object *target, const struct list_move *m,
                       const struct bytes *block, uint64_t count)
{
    for (uint64_t i = 0; i < count && !room_stops(x); i++)
        push_moved(x, target, m->to, block[m->to == LIST_LEFT ? count - 1 - i : i]);
}

static void reply_block(struct exec *x, const struct bytes *block, uint64_t count)
{
    reply_array(x, count);
    for (uint64_t i = 0; i < count && !room_stops(x); i++)
        reply_bulk(x, block[i]);
}

/* The events come in Redis's order, which is another one within one list. */
static void move_block(struct exec *x, struct object *source, const struct list_move *m,
                       uint64_t count)
{
    struct object target;
    const struct bytes *block;
    if (!may_write_rows(x, 2 * count))
        return;
    if (bytes_equal(x->args[1], x->args[2])) {
        block = take_block(x, source, m, count);
        push_block(x, source, m, block, count);
        patch_drop(source);
        key_event(x, EVENT_LIST, list_pop_events[m->from], x->db, source->name);
        changed(x, source, EVENT_LIST, list_push_events[m->to]);
        reply_block(x, block, count);
        return;
    }
    if (!open_write(x, 2, TYPE_LIST, ENCODING_QUICKLIST, &target))
        return;
    block = take_block(x, source, m, count);
    push_block(x, &target, m, block, count);
    changed(x, &target, EVENT_LIST, list_push_events[m->to]);
    changed(x, source, EVENT_LIST, list_pop_events[m->from]);
    object_close(&target);
    reply_block(x, block, count);
}

/* False: there are not enough elements, and nothing was replied. */
static bool try_list_move(struct exec *x, const struct list_move *m)
{
    struct object source;
    if (!open_key(x, 1, TYPE_LIST, &source))
        return true;
    const uint64_t there = source.type == TYPE_NONE ? 0 : object_count(&source);
    const bool is_enough = there >= (m->exactly ? m->count : 1);
    if (is_enough)
        move_block(x, &source, m, MIN(m->count, there));
    object_close(&source);
    return is_enough;
}

/* LMOVEM source destination LEFT | RIGHT LEFT | RIGHT [(COUNT | EXACTLY) count (OBO | BULK)]
 *     -> the elements as they are in destination, or a null array */
static void lmovem(struct exec *x)
{
    struct list_move m;
    if (parse_list_move(x, 5, &m) && !try_list_move(x, &m))
        reply_null_array(x);
}

/* BLMOVEM source destination LEFT | RIGHT LEFT | RIGHT timeout [... as LMOVEM] */
static void blmovem(struct exec *x)
{
    struct wish wish = {.type = TYPE_LIST, .first = 1, .count = 1};
    struct list_move m;
    if (!parse_list_move(x, 6, &m) || !arg_timeout(x, 5, &wish.timeout_ms))
        return;
    if (!try_list_move(x, &m) && !block_wait(x, &wish))
        reply_null_array(x);
}

static void probe_source(struct exec *x, struct object *o)
{
    if (bytes_equal(o->name, x->args[1]))
        list_probe(o, arg_is(x, 3, "left") ? LIST_LEFT : LIST_RIGHT);
}

static bool move_goes_far(struct exec *x, struct object *o, struct far_way *way)
{
    struct list_move m;
    return way->key == 1 && parse_list_move(x, x->command->run == lmovem ? 5 : 6, &m) &&
           (!m.exactly || m.count <= object_count(o)) && list_pop_goes_far(o, m.from, m.count, way);
}

static const struct far_walk far_move = {.is_likely = move_goes_far, .run = list_pop_walk};

const struct command list_move_commands[] = {
    {.name = "blmove", .run = blmove, .arity = 6, .flags = CMD_WRITE | CMD_DENY_OOM |
         CMD_NO_SCRIPT | CMD_BLOCKING,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_RW | KEY_INSERT)},
     .probe = probe_source,
     .acl = ACL_LIST, .group = "list", .since = "6.2.0", .complexity = "O(1)",
     .summary = "Moves an element between lists, or waits for one."},
    {.name = "blmovem", .run = blmovem, .arity = -6, .level = LEVEL_MANY,
     .flags = CMD_WRITE | CMD_DENY_OOM | CMD_BLOCKING,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_RW | KEY_INSERT)},
     .probe = probe_source,
     .write_walks = 7, .far_walk = &far_move,
     .acl = ACL_LIST, .group = "list", .since = "8.10.0", .complexity = "O(N)",
     .makes_much = 9,
     .summary = "Moves several elements between lists, or waits for them."},
    {.name = "brpoplpush", .run = brpoplpush, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM |
         CMD_NO_SCRIPT | CMD_BLOCKING,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_RW | KEY_INSERT)},
     .probe = probe_source,
     .acl = ACL_LIST, .group = "list", .since = "2.2.0", .complexity = "O(1)",
     .summary = "Moves the last element of a list to the front of another, or waits.",
     .deprecated_since = "6.2.0", .replaced_by = "`BLMOVE` with the `RIGHT` and `LEFT` arguments"},
    {.name = "lmove", .run = lmove, .arity = 5, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_RW | KEY_INSERT)},
     .probe = probe_source,
     .acl = ACL_LIST, .group = "list", .since = "6.2.0", .complexity = "O(1)",
     .summary = "Moves an element from one list to another."},
    {.name = "lmovem", .run = lmovem, .arity = -5, .level = LEVEL_MANY,
     .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_RW | KEY_INSERT)},
     .probe = probe_source,
     .write_walks = 6, .far_walk = &far_move,
     .acl = ACL_LIST, .group = "list", .since = "8.10.0", .complexity = "O(N)",
     .makes_much = 8,
     .summary = "Moves several elements from one list to another."},
    {.name = "rpoplpush", .run = rpoplpush, .arity = 3, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_RW | KEY_INSERT)},
     .probe = probe_source,
     .acl = ACL_LIST, .group = "list", .since = "1.2.0", .complexity = "O(1)",
     .summary = "Moves the last element of a list to the front of another.",
     .deprecated_since = "6.2.0", .replaced_by = "`LMOVE` with the `RIGHT` and `LEFT` arguments"},
    {.name = NULL},
};
