/* list_range.c -- lists: ranges of elements, and elements found by their value. */

#include "base/panic.h"
#include "command/elements.h"
#include "command/list.h"
#include "command/long_read.h"
#include "command/patch.h"
#include "command/rehearsal.h"
#include "command/room.h"
#include "command/settings.h"
#include "command/table.h"
#include "keyspace/object_span.h"

#define COPY_COST 8 /* elements that a span passes in the time that writing one takes */

/* --- ranges ----------------------------------------------------------------------------------- */

/* LRANGE key start stop */
static void lrange(struct exec *x)
{
    int64_t first, last;
    uint64_t from, position;
    struct object list;
    struct object_cursor cursor;
    struct bytes value;
    if (!arg_int64(x, 2, &first) || !arg_int64(x, 3, &last) || !open_key(x, 1, TYPE_LIST, &list))
        return;
    uint64_t left = elements_range(object_count(&list), first, last, &from);
    reply_array(x, left);
    if (left > 0 && !long_read_takes_part(x, &list, left)) {
        list_seek(&list, &cursor, from, FORWARD);
        for (; left > 0 && !room_stops(x) && list_next(&cursor, &position, &value); left--)
            reply_bulk(x, value);
        object_cursor_close(&cursor);
    }
    object_close(&list);
}

/* Leaves kept elements from index from on, by writing these anew. */
static void keep_by_copy(struct exec *x, struct object *list, uint64_t from, uint64_t kept)
{
    struct bytes *values = arena_alloc(x->arena, kept * sizeof(*values));
    struct object_cursor cursor;
    uint64_t position;
    list_seek(list, &cursor, from, FORWARD);
    for (uint64_t i = 0; i < kept && !room_stops(x); i++) {
        struct bytes value;
        const bool is_there = list_next(&cursor, &position, &value);
        CHECK(is_there);
        values[i] = room_copy(x, value);
    }
    object_cursor_close(&cursor);
    const uint64_t deadline = list->deadline;
    object_replace(list, TYPE_LIST, ENCODING_QUICKLIST);
    object_set_deadline(list, deadline);
    for (uint64_t i = 0; i < kept && !room_stops(x); i++)
        list_push(x, list, LIST_RIGHT, values[i]);
}

static bool is_copy_cheaper(const struct object *list, uint64_t kept)
{
    const uint64_t removed = object_count(list) - kept;
    return removed > kept * (object_takes_span(list, removed) ? COPY_COST : 1);
}

/* Takes what is on both sides of the kept elements away, or, where that costs more, leaves
 * the old ones to the graveyard and writes the kept ones anew. */
static void trim(struct exec *x, struct object *list, uint64_t from, uint64_t kept)
{
    const uint64_t removed = object_count(list) - kept;
    if (is_copy_cheaper(list, kept)) {
        keep_by_copy(x, list, from, kept);
        return;
    }
    list_drop_some(x, list, LIST_LEFT, from);
    list_drop_some(x, list, LIST_RIGHT, removed - from);
}

/* LTRIM key start stop: keeps only these */
static void ltrim(struct exec *x)
{
    int64_t first, last;
    uint64_t from;
    struct object list;
    if (!arg_int64(x, 2, &first) || !arg_int64(x, 3, &last) || !open_key(x, 1, TYPE_LIST, &list))
        return;
    const uint64_t count = object_count(&list);
    const uint64_t kept = elements_range(count, first, last, &from);
    bool done = true;
    if (count > 0 && kept == 0) {
        delete_emptied(x, &list, EVENT_LIST, "ltrim");
    } else if (count > 0) {
        done = may_write_rows(x, MIN(kept, count - kept));
        if (done) {
            trim(x, &list, from, kept);
            changed(x, &list, EVENT_LIST, "ltrim");
        }
    }
    object_close(&list);
    if (done)
        reply_ok(x);
}

/* How many elements LTRIM keeps, from which index on; 0 also where it fails. */
static uint64_t kept_by_ltrim(struct exec *x, const struct object *o, uint64_t *from)
{
    int64_t first, last;
    if (o->type != TYPE_LIST || !arg_int64(x, 2, &first) || !arg_int64(x, 3, &last))
        return 0;
    return elements_range(object_count(o), first, last, from);
}

static bool ltrim_goes_far(struct exec *x, struct object *o, struct far_way *)
{
    uint64_t from;
    const uint64_t kept = kept_by_ltrim(x, o, &from);
    return kept > 0 && far_walk_is_long(o, MIN(kept, object_count(o) - kept));
}

static void pass(struct exec *x, struct object *list, uint64_t index, enum direction direction,
                 uint64_t count)
{
    struct object_cursor cursor;
    struct bytes value;
    uint64_t position;
    list_seek(list, &cursor, index, direction);
    while (count-- > 0 && rehearsal_goes_on(x) && list_next(&cursor, &position, &value))
        continue;
    object_cursor_close(&cursor);
}

static void ltrim_walk(struct exec *x, struct object *o, const struct far_way *)
{
    uint64_t from;
    const uint64_t kept = kept_by_ltrim(x, o, &from), count = object_count(o);
    if (kept > 0 && is_copy_cheaper(o, kept)) {
        pass(x, o, from, FORWARD, kept);
    } else if (kept > 0) { /* up to the new ends */
        pass(x, o, 0, FORWARD, from + 1);
        pass(x, o, count - 1, BACKWARD, count - kept - from + 1);
    }
}

/* --- searches --------------------------------------------------------------------------------- */

static enum direction direction_of(int64_t number)
{
    return number < 0 ? BACKWARD : FORWARD;
}

/* A search compares each value, and needs none afterwards. */
static void begin_search(struct object *list, struct object_cursor *cursor,
                         enum direction direction)
{
    list_seek(list, cursor, direction == FORWARD ? 0 : object_count(list) - 1, direction);
    object_cursor_lend(cursor);
}

/* On to the next element of that value. *steps grows by those that it passes. */
static bool next_equal(struct object_cursor *cursor, struct bytes wanted, uint64_t *position,
                       uint64_t *steps)
{
    for (struct bytes value;; ++*steps) {
        *steps += object_leap_to(cursor, UINT64_MAX, wanted);
        if (!list_next(cursor, position, &value))
            return false;
        if (bytes_equal(value, wanted))
            return true;
    }
}

/* The elements of that value, but not more than limit. list is not empty. */
static uint64_t count_equal(struct object *list, struct bytes wanted, uint64_t limit)
{
    struct object_cursor cursor;
    uint64_t position, steps = 0, count = 0;
    begin_search(list, &cursor, FORWARD);
    while (count < limit && next_equal(&cursor, wanted, &position, &steps))
        count++;
    object_cursor_close(&cursor);
    return count;
}

static uint64_t erase_equal(struct exec *x, struct object *list, struct bytes wanted,
                            uint64_t limit, enum direction direction)
{
    struct object_cursor cursor;
    uint64_t position, steps = 0, count = 0;
    begin_search(list, &cursor, direction);
    while (count < limit && !room_stops(x) && next_equal(&cursor, wanted, &position, &steps)) {
        list_erase(list, position, wanted);
        count++;
    }
    object_cursor_close(&cursor);
    if (count > 0)
        list_mend(x, list);
    return count;
}

static uint64_t limit_of(int64_t number)
{
    return number == 0 ? UINT64_MAX : number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
}

/* LREM key count element -> how many there were; count < 0: from the right; 0: all */
static void lrem(struct exec *x)
{
    int64_t number;
    struct object list;
    if (!arg_int64(x, 2, &number) || !open_key(x, 1, TYPE_LIST, &list))
        return;
    const uint64_t limit = limit_of(number);
    uint64_t count = 0;
    bool may_write = true;
    if (MIN(limit, object_count(&list)) > x->settings->apply_rows_max)
        may_write = may_write_rows(x, count_equal(&list, x->args[3], limit));
    if (may_write && object_count(&list) > 0)
        count = erase_equal(x, &list, x->args[3], limit, direction_of(number));
    if (count > 0) {
        patch_add(x, &list, "LREM %k %d %b", (number < 0 ? -1 : 1) * (int64_t)count, x->args[3]);
        changed(x, &list, EVENT_LIST, "lrem");
    }
    object_close(&list);
    if (may_write)
        reply_int64(x, (int64_t)count);
}

/* The index of the first element of that value. False: there is none. */
static bool find(struct object *list, struct bytes wanted, uint64_t *index)
{
    struct object_cursor cursor;
    uint64_t position;
    *index = 0;
    begin_search(list, &cursor, FORWARD);
    const bool found = next_equal(&cursor, wanted, &position, index);
    object_cursor_close(&cursor);
    return found;
}

/* LINSERT key BEFORE | AFTER pivot element -> the length, -1 if there is no such pivot */
static void linsert(struct exec *x)
{
    const bool after = arg_is(x, 2, "after");
    uint64_t index;
    struct object list;
    if (!after && !arg_is(x, 2, "before")) {
        reply_syntax_error(x);
        return;
    }
    if (!open_key(x, 1, TYPE_LIST, &list))
        return;
    if (list.type == TYPE_NONE) {
        reply_int64(x, 0);
    } else if (!find(&list, x->args[3], &index)) {
        reply_int64(x, -1);
    } else {
        list_insert(x, &list, index + after, x->args[4]);
        changed(x, &list, EVENT_LIST, "linsert");
        reply_int64(x, (int64_t)object_count(&list));
    }
    object_close(&list);
}

/* LINSERT looks for its argument 3 as LREM does with a count of 1. False: the command fails. */
static bool count_of_search(struct exec *x, const struct object *o, int64_t *number)
{
    *number = 1;
    return o->type == TYPE_LIST && (x->command->run == linsert || arg_int64(x, 2, number));
}

/* The last flush lacks what was pushed since: a search for that would go through all of it. */
static bool search_goes_far(struct exec *x, struct object *o, struct far_way *)
{
    int64_t number;
    if (!count_of_search(x, o, &number))
        return false;
    return number == 0 ||
           !list_has_near(o, number < 0 ? LIST_RIGHT : LIST_LEFT, x->args[3], limit_of(number));
}

static void search_walk(struct exec *x, struct object *o, const struct far_way *)
{
    struct object_cursor cursor;
    struct bytes value;
    uint64_t position;
    int64_t number;
    if (!count_of_search(x, o, &number))
        return;
    list_peek(o, number < 0 ? LIST_LEFT : LIST_RIGHT); /* for list_mend() */
    begin_search(o, &cursor, direction_of(number));
    for (uint64_t left = limit_of(number);
         left > 0 && rehearsal_goes_on(x) && list_next(&cursor, &position, &value);)
        left -= bytes_equal(value, x->args[3]);
    object_cursor_close(&cursor);
}

struct search {
    int64_t rank, count, maxlen; /* count -1: one, not in an array */
};

static bool parse_search(struct exec *x, struct search *s)
{
    static const int64_t range[] = {0, INT64_MAX};
    for (uint32_t i = 3; i < x->arg_count; i += 2) {
        const bool has_value = i + 1 < x->arg_count;
        if (arg_is(x, i, "rank") && has_value) {
            if (!arg_int64(x, i + 1, &s->rank))
                return false;
            if (s->rank == 0) {
                reply_error(x, "ERR RANK can't be zero: use 1 to start from the first match, 2 "
                               "from the second ... or use negative to start from the end of the "
                               "list");
                return false;
            }
        } else if (arg_is(x, i, "count") && has_value) {
            if (!arg_int64_range(x, i + 1, range, &s->count, "ERR COUNT can't be negative"))
                return false;
        } else if (arg_is(x, i, "maxlen") && has_value) {
            if (!arg_int64_range(x, i + 1, range, &s->maxlen, "ERR MAXLEN can't be negative"))
                return false;
        } else {
            reply_syntax_error(x);
            return false;
        }
    }
    return true;
}

/* Replies with the indexes of matches; returns how many. */
static uint64_t reply_matches(struct exec *x, struct object *list, const struct search *s)
{
    const enum direction direction = direction_of(s->rank);
    const uint64_t count = object_count(list);
    const uint64_t looked_at = s->maxlen == 0 ? count : MIN(count, (uint64_t)s->maxlen);
    uint64_t limit = s->count == 0 ? UINT64_MAX : s->count < 0 ? 1 : (uint64_t)s->count;
    uint64_t before = (uint64_t)(s->rank < 0 ? -(s->rank + 1) : s->rank - 1); /* are passed over */
    if (s->rank == INT64_MIN) { /* its opposite overflows in Redis: any match will do, no limit */
        before = 0;
        limit = s->count < 0 ? 1 : UINT64_MAX;
    }
    uint64_t found = 0, position;
    struct object_cursor cursor;
    struct bytes value;
    begin_search(list, &cursor, direction);
    for (uint64_t i = 0; found < limit && i < looked_at && !long_read_takes_rest(x, list, i); i++) {
        i += object_leap_to(&cursor, MIN(looked_at, long_read_next_look(i)) - i - 1, x->args[2]);
        const bool is_there = list_next(&cursor, &position, &value);
        CHECK(is_there);
        if (!bytes_equal(value, x->args[2]))
            continue;
        if (before > 0) {
            before--;
            continue;
        }
        reply_int64(x, (int64_t)(direction == FORWARD ? i : count - 1 - i));
        found++;
    }
    object_cursor_close(&cursor);
    return found;
}

/* LPOS key element [RANK rank] [COUNT count] [MAXLEN length] -> where it is */
static void lpos(struct exec *x)
{
    struct search s = {.rank = 1, .count = -1};
    struct object list;
    if (!parse_search(x, &s) || !open_key(x, 1, TYPE_LIST, &list))
        return;
    const size_t begun = s.count < 0 ? 0 : reply_array_begin(x);
    const uint64_t found = list.type == TYPE_NONE ? 0 : reply_matches(x, &list, &s);
    if (s.count >= 0)
        reply_array_end(x, begun, found);
    else if (found == 0)
        reply_null(x);
    object_close(&list);
}

static const struct far_walk far_trim = {.is_likely = ltrim_goes_far, .run = ltrim_walk};
static const struct far_walk far_search = {.is_likely = search_goes_far, .run = search_walk};

const struct command list_range_commands[] = {
    {.name = "linsert", .run = linsert, .arity = 5, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_INSERT)},
     .write_walks = 1, .far_walk = &far_search,
     .acl = ACL_LIST, .group = "list", .since = "2.2.0", .complexity = "O(N)",
     .makes_much = 1,
     .summary = "Inserts an element beside another."},
    {.name = "lpos", .run = lpos, .arity = -3, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_LIST, .group = "list", .since = "6.0.6", .complexity = "O(N)",
     .summary = "Where in a list an element is."},
    {.name = "lrange", .run = lrange, .arity = 4, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(S+N)",
     .summary = "Elements by a range of indexes."},
    {.name = "lrem", .run = lrem, .arity = 4, .flags = CMD_WRITE,
     .keys = {KEY(1, KEY_RW | KEY_DELETE)},
     .write_walks = 1, .far_walk = &far_search,
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(N+M)",
     .makes_much = 1,
     .summary = "Takes out elements of a value."},
    {.name = "ltrim", .run = ltrim, .arity = 4, .flags = CMD_WRITE,
     .keys = {KEY(1, KEY_RW | KEY_DELETE)},
     .reads_like = "lindex $1 $3", .write_walks = 1, .far_walk = &far_trim,
     .acl = ACL_LIST, .group = "list", .since = "1.0.0", .complexity = "O(N)",
     .makes_much = 1,
     .summary = "Keeps only a range of elements."},
    {.name = NULL},
};
