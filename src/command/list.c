/* list.c -- lists: pushing, popping, elements by index. Moves are in list_move.c, ranges and
 * searches in list_range.c, positions in list_positions.c. */

#include "command/list.h"

#include "command/block.h"
#include "command/elements.h"
#include "command/pop.h"
#include "command/room.h"
#include "command/table.h"

static const char *const ends[] = {[LIST_LEFT] = "left", [LIST_RIGHT] = "right"};
const char *const list_push_events[] = {[LIST_LEFT] = "lpush", [LIST_RIGHT] = "rpush"};
const char *const list_pop_events[] = {[LIST_LEFT] = "lpop", [LIST_RIGHT] = "rpop"};

bool arg_list_end(struct exec *x, uint32_t n, enum list_end *end)
{
    *end = arg_is(x, n, ends[LIST_RIGHT]) ? LIST_RIGHT : LIST_LEFT;
    if (arg_is(x, n, ends[*end]))
        return true;
    reply_syntax_error(x);
    return false;
}

/* --- pushing ---------------------------------------------------------------------------------- */

static void push_values(struct exec *x, struct object *list, enum list_end end)
{
    for (uint32_t i = 2; i < x->arg_count; i++)
        list_push(x, list, end, x->args[i]);
    changed(x, list, EVENT_LIST, list_push_events[end]);
    reply_int64(x, (int64_t)object_count(list));
}

static void push(struct exec *x, enum list_end end)
{
    struct object list;
    if (!open_write(x, 1, TYPE_LIST, ENCODING_QUICKLIST, &list))
        return;
    push_values(x, &list, end);
    object_close(&list);
}

/* LPUSH key element ... -> the length */
static void lpush(struct exec *x)
{
    push(x, LIST_LEFT);
}

/* RPUSH key element ... */
static void rpush(struct exec *x)
{
    push(x, LIST_RIGHT);
}

static void push_if_there(struct exec *x, enum list_end end)
{
    struct object list;
    if (!open_key(x, 1, TYPE_LIST, &list))
        return;
    if (list.type == TYPE_NONE)
        reply_int64(x, 0);
    else
        push_values(x, &list, end);
    object_close(&list);
}

/* LPUSHX key element ... -> the length, 0 if there is no such list */
static void lpushx(struct exec *x)
{
    push_if_there(x, LIST_LEFT);
}

/* RPUSHX key element ... */
static void rpushx(struct exec *x)
{
    push_if_there(x, LIST_RIGHT);
}

/* --- popping ---------------------------------------------------------------------------------- */

static void reply_elements(struct exec *x, struct object *list, enum list_end end, uint64_t count)
{
    if (!reply_is_charged(x))
        return;
    const bool left = end == LIST_LEFT;
    struct object_cursor cursor;
    struct bytes value;
    uint64_t position;
    list_seek(list, &cursor, left ? 0 : object_count(list) - 1, left ? FORWARD : BACKWARD);
    for (; count > 0 && !room_stops(x) && list_next(&cursor, &position, &value); count--)
        reply_bulk(x, value);
    object_cursor_close(&cursor);
}

/* Replies with the count elements at an end, and takes them out. count > 0 */
static void pop_elements(struct exec *x, struct object *list, enum list_end end, uint64_t count)
{
    reply_array(x, count);
    reply_elements(x, list, end, count);
    if (count == object_count(list)) {
        delete_emptied(x, list, EVENT_LIST, list_pop_events[end]);
        return;
    }
    for (uint64_t i = 0; i < count && !room_stops(x); i++)
        list_drop_nth(x, list, end, i, count);
    changed(x, list, EVENT_LIST, list_pop_events[end]);
}

static void pop_one(struct exec *x, enum list_end end)
{
    struct object list;
    if (!open_key_or_null(x, 1, TYPE_LIST, &list))
        return;
    reply_bulk(x, list_peek(&list, end));
    list_drop(x, &list, end);
    changed(x, &list, EVENT_LIST, list_pop_events[end]);
    object_close(&list);
}

static void pop(struct exec *x, enum list_end end)
{
    static const int64_t range[] = {0, INT64_MAX};
    int64_t count;
    struct object list;
    if (x->arg_count == 2) {
        pop_one(x, end);
        return;
    }
    if (x->arg_count > 3) {
        reply_wrong_arity(x);
        return;
    }
    if (!arg_int64_range(x, 2, range, &count, "ERR value is out of range, must be positive") ||
        !open_key(x, 1, TYPE_LIST, &list))
        return;
    const uint64_t popped = MIN((uint64_t)count, object_count(&list));
    if (list.type == TYPE_NONE)
        reply_null_array(x);
    else if (popped == 0)
        reply_array(x, 0);
    else if (may_pop(x, &list, popped))
        pop_elements(x, &list, end, popped);
    object_close(&list);
}

/* LPOP key [count] */
static void lpop(struct exec *x)
{
    pop(x, LIST_LEFT);
}

/* RPOP key [count] */
static void rpop(struct exec *x)
{
    pop(x, LIST_RIGHT);
}

static void pop_multi(struct exec *x, struct object *list, const struct multi_pop *m)
{
    const uint64_t popped = MIN(m->count, object_count(list));
    if (may_pop(x, list, popped)) {
        reply_array(x, 2);
        reply_bulk(x, list->name);
        pop_elements(x, list, m->at_second ? LIST_RIGHT : LIST_LEFT, popped);
    }
    object_close(list);
}

/* LMPOP numkeys key ... LEFT | RIGHT [COUNT count] */
static void lmpop(struct exec *x)
{
    struct multi_pop m;
    struct object list;
    if (multi_pop_parse(x, 1, ends, &m) && multi_pop_open(x, &m, TYPE_LIST, &list))
        pop_multi(x, &list, &m);
}

/* BLMPOP timeout numkeys key ... LEFT | RIGHT [COUNT count] */
static void blmpop(struct exec *x)
{
    struct multi_pop m;
    struct object list;
    if (!multi_pop_parse(x, 2, ends, &m))
        return;
    struct wish wish = {.type = TYPE_LIST, .first = m.key, .count = m.key_count};
    if (arg_timeout(x, 1, &wish.timeout_ms) && block_open(x, &wish, &list))
        pop_multi(x, &list, &m);
}

static void blocking_pop(struct exec *x, enum list_end end)
{
    struct wish wish = {.type = TYPE_LIST, .first = 1, .count = x->arg_count - 2};
    struct object list;
    if (!arg_timeout(x, x->arg_count - 1, &wish.timeout_ms) || !block_open(x, &wish, &list))
        return;
    reply_array(x, 2);
    reply_bulk(x, list.name);
    reply_bulk(x, list_peek(&list, end));
    list_drop(x, &list, end);
    changed(x, &list, EVENT_LIST, list_pop_events[end]);
    object_close(&list);
}

/* BLPOP key ... timeout -> the key and its element */
static void blpop(struct exec *x)
{
    blocking_pop(x, LIST_LEFT);
}

/* BRPOP key ... timeout */
static void brpop(struct exec *x)
{
    blocking_pop(x, LIST_RIGHT);
}

static void probe_left(struct exec *x, struct object *o)
{
    (void)x;
    list_probe(o, LIST_LEFT);
}

static void probe_right(struct exec *x, struct object *o)
{
    (void)x;
    list_probe(o, LIST_RIGHT);
}

static void probe_multi(struct exec *x, struct object *o)
{
    struct multi_pop m;
    if (multi_pop_parse(x, (uint32_t)x->command->keys[0].begin_at, ends, &m))
        list_probe(o, m.at_second ? LIST_RIGHT : LIST_LEFT);
}

static bool pop_goes_far(struct exec *x, struct object *o, struct far_way *way)
{
    return list_pop_goes_far(o, x->command->run == lpop ? LIST_LEFT : LIST_RIGHT, pop_count(x),
                             way);
}

static bool multi_pop_goes_far(struct exec *x, struct object *o, struct far_way *way)
{
    struct multi_pop m;
    return multi_pop_parse(x, (uint32_t)x->command->keys[0].begin_at, ends, &m) &&
           list_pop_goes_far(o, m.at_second ? LIST_RIGHT : LIST_LEFT, m.count, way);
}

static const struct far_walk far_pop = {.is_likely = pop_goes_far, .run = list_pop_walk};
static const struct far_walk far_multi = {.is_likely = multi_pop_goes_far, .run = list_pop_walk};

/* --- elements by index ------------------------------------------------------------------------ */

/* LLEN key */
static void llen(struct exec *x)
{
    reply_element_count(x, TYPE_LIST);
}

/* LINDEX key index */
static void lindex(struct exec *x)
{
    int64_t number;
    uint64_t index;
    struct object list;
    if (!open_key_or_null(x, 1, TYPE_LIST, &list))
        return;
    if (arg_int64(x, 2, &number)) {
        if (list_index(&list, number, &index))
            reply_bulk(x, list_value(&list, list_position(&list, index)));
        else
            reply_null(x);
    }
    object_close(&list);
}

/* LSET key index element */
static void lset(struct exec *x)
{
    int64_t number;
    uint64_t index;
    struct object list;
    if (!open_key(x, 1, TYPE_LIST, &list))
        return;
    if (list.type == TYPE_NONE) {
        reply_no_such_key(x);
    } else if (arg_int64(x, 2, &number)) {
        /* Redis 8 and Valkey heed only the low 32 bits, and pass on all. */
        if (list_index(&list, number, &index) ||
            (args_are_of_source(x) && list_index(&list, (int32_t)number, &index))) {
            list_replace(x, &list, list_position(&list, index), x->args[3]);
            changed(x, &list, EVENT_LIST, "lset");
            reply_ok(x);
        } else {
            reply_error(x, "ERR index out of range");
        }
    }
    object_close(&list);
}

const struct command list_commands[] = {
    {.name = "blmpop", .run = blmpop, .arity = -5, .flags = CMD_WRITE | CMD_BLOCKING |
         CMD_MOVABLE_KEYS,
     .keys = {KEY_COUNTED(2, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .probe = probe_multi,
     .write_walks = 7, .far_walk = &far_multi,
     .acl = ACL_LIST, .group = "list", .since = "7.0.0", .complexity = "O(N+M)",
     .makes_much = 1,
     .summary = "Pops from the first list that has elements, or waits."},
    {.name = "blpop", .run = blpop, .arity = -3, .flags = CMD_WRITE | CMD_NO_SCRIPT | CMD_BLOCKING,
     .keys = {KEY_RANGE(1, -2, 1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .probe = probe_left,
     .acl = ACL_LIST, .group = "list", .since = "2.0.0", .complexity = "O(N)",
     .summary = "Pops the first element of the first list that has any, or waits."},
    {.name = "brpop", .run = brpop, .arity = -3, .flags = CMD_WRITE | CMD_NO_SCRIPT | CMD_BLOCKING,
     .keys = {KEY_RANGE(1, -2, 1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .probe = probe_right,
     .acl = ACL_LIST, .group = "list", .since = "2.0.0", .complexity = "O(N)",
     .summary = "Pops the last element of the first list that has any, or waits."},
    {.name = "lindex", .run = lindex, .arity = 3, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(N)",
     .summary = "An element by its index."},
    {.name = "llen", .run = llen, .arity = 2, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO)},
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(1)",
     .summary = "How many elements a list has."},
    {.name = "lmpop", .run = lmpop, .arity = -4, .flags = CMD_WRITE | CMD_MOVABLE_KEYS,
     .keys = {KEY_COUNTED(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .probe = probe_multi,
     .write_walks = 6, .far_walk = &far_multi,
     .acl = ACL_LIST, .group = "list", .since = "7.0.0", .complexity = "O(N+M)",
     .makes_much = 1,
     .summary = "Pops from the first list that has elements."},
    {.name = "lpop", .run = lpop, .arity = -2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .probe = probe_left,
     .write_walks = 3, .far_walk = &far_pop,
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(N)",
     .makes_much = 3,
     .summary = "Pops the first elements."},
    {.name = "lpush", .run = lpush, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_INSERT)},
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Pushes elements to the front."},
    {.name = "lpushx", .run = lpushx, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_INSERT)},
     .acl = ACL_LIST, .group = "list", .since = "2.2.0", .complexity = "O(1)",
     .summary = "Pushes elements to the front of a list that exists."},
    {.name = "lset", .run = lset, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .reads_like = "lindex $1 $2",
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(N)",
     .summary = "Replaces an element."},
    {.name = "rpop", .run = rpop, .arity = -2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .probe = probe_right,
     .write_walks = 3, .far_walk = &far_pop,
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(N)",
     .makes_much = 3,
     .summary = "Pops the last elements."},
    {.name = "rpush", .run = rpush, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_INSERT)},
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Pushes elements to the end."},
    {.name = "rpushx", .run = rpushx, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_INSERT)},
     .acl = ACL_LIST, .group = "list", .since = "2.2.0", .complexity = "O(1)",
     .summary = "Pushes elements to the end of a list that exists."},
    {.name = NULL},
};
