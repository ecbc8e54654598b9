/* array_search.c -- arrays: elements by what they hold, and what a range of them comes to. */

#define _GNU_SOURCE /* memmem() */

#include "command/array.h"

#include <string.h>

#include "base/real.h"
#include "command/glob.h"
#include "command/long_read.h"
#include "command/regex.h"
#include "command/rehearsal.h"
#include "command/room.h"
#include "command/table.h"

/* --- ARGREP ----------------------------------------------------------------------------------- */

#define PREDICATES_MAX 250

enum predicate_kind { IS_EXACT, HAS_PART, FITS_GLOB, FITS_REGEX, PREDICATE_KINDS };

struct predicate {
    enum predicate_kind kind;
    struct bytes pattern;
    struct regex *regex;
};

struct grep {
    struct array_range range;
    enum direction direction;
    struct predicate predicates[PREDICATES_MAX];
    uint32_t count;
    bool needs_all, with_values, ignores_case;
    int64_t limit;
};

/* The index at argument n; also "-" for the first one, and "+" for the last one that is there. */
static bool arg_end(struct exec *x, uint32_t n, uint64_t length, uint64_t *index)
{
    const bool is_first = arg_is(x, n, "-"), is_last = arg_is(x, n, "+");
    *index = is_last && length > 0 ? length - 1 : 0;
    return is_first || is_last || arg_array_index(x, n, index);
}

static bool take_predicate(struct exec *x, uint32_t n, struct grep *g)
{
    static const char *const words[] = {
        [IS_EXACT] = "exact", [HAS_PART] = "match", [FITS_GLOB] = "glob", [FITS_REGEX] = "re"};
    enum predicate_kind kind = 0;
    while (kind < PREDICATE_KINDS && !arg_is(x, n, words[kind]))
        kind++;
    if (kind == PREDICATE_KINDS || n + 1 == x->arg_count) {
        reply_syntax_error(x);
        return false;
    }
    if (g->count == PREDICATES_MAX) {
        reply_error(x, "ERR too many predicates, maximum is 250");
        return false;
    }
    g->predicates[g->count++] = (struct predicate){.kind = kind, .pattern = x->args[n + 1]};
    return true;
}

static bool parse_grep(struct exec *x, struct grep *g)
{
    static const int64_t limits[] = {1, INT64_MAX};
    for (uint32_t n = 4; n < x->arg_count; n++) {
        if (arg_is(x, n, "and") || arg_is(x, n, "or")) {
            g->needs_all = arg_is(x, n, "and");
        } else if (arg_is(x, n, "withvalues")) {
            g->with_values = true;
        } else if (arg_is(x, n, "nocase")) {
            g->ignores_case = true;
        } else if (arg_is(x, n, "limit") && n + 1 < x->arg_count) {
            if (!arg_int64(x, ++n, &g->limit) ||
                !arg_int64_range(x, n, limits, &g->limit, "ERR LIMIT must be positive"))
                return false;
        } else if (!take_predicate(x, n++, g)) {
            return false;
        }
    }
    if (g->count == 0)
        reply_syntax_error(x);
    return g->count > 0;
}

static void fold(uint8_t *text, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (text[i] >= 'A' && text[i] <= 'Z')
            text[i] = (uint8_t)(text[i] + 'a' - 'A');
}

/* Once all options are known. */
static bool prepare(struct exec *x, struct grep *g)
{
    const char *error = NULL;
    for (uint32_t i = 0; i < g->count && error == NULL; i++) {
        struct predicate *p = &g->predicates[i];
        if (p->kind == FITS_REGEX) {
            p->regex = regex_new(p->pattern, g->ignores_case, &error);
        } else if (p->kind == HAS_PART && g->ignores_case) {
            p->pattern = room_copy(x, p->pattern);
            fold((uint8_t *)p->pattern.data, p->pattern.size);
        }
    }
    if (error != NULL)
        reply_errorf(x, "ERR %s", error);
    return error == NULL;
}

/* Whether part stands somewhere in text; folded: room for a copy of text in lower case, as part
 * is; NULL: as they are. */
static bool has_part(struct bytes text, struct bytes part, struct buf *folded)
{
    if (folded != NULL) {
        buf_reset(folded);
        buf_append_bytes(folded, text);
        fold(buf_data(folded), text.size);
        text = buf_bytes(folded);
    }
    return part.size == 0 ||
           (text.size > 0 && memmem(text.data, text.size, part.data, part.size) != NULL);
}

static bool is_met(struct exec *x, const struct grep *g, const struct predicate *p,
                   struct bytes value, struct buf *folded)
{
    uint64_t steps = value.size;
    bool is = false;
    switch (p->kind) {
    case IS_EXACT:
        is = g->ignores_case ? bytes_equal_nocase(value, p->pattern)
                             : bytes_equal(value, p->pattern);
        break;
    case HAS_PART:
        is = has_part(value, p->pattern, g->ignores_case ? folded : NULL);
        break;
    case FITS_GLOB:
        steps *= 1 + p->pattern.size;
        is = value.size == 0 ? p->pattern.size == 0 /* Redis finds nothing for "*" in nothing */
                             : glob_match(p->pattern, value, g->ignores_case);
        break;
    case FITS_REGEX:
        is = regex_matches(p->regex, value, &steps);
        break;
    case PREDICATE_KINDS:
        break;
    }
    keyspace_touch(x->keyspace, steps / TOUCHED_BYTES);
    return is;
}

static bool fits(struct exec *x, const struct grep *g, struct bytes value, struct buf *folded)
{
    for (uint32_t i = 0; i < g->count; i++)
        if (is_met(x, g, &g->predicates[i], value, folded) != g->needs_all)
            return !g->needs_all;
    return g->needs_all;
}

static void search(struct exec *x, struct object *array, const struct grep *g)
{
    struct array_walk w;
    struct bytes value;
    struct buf folded = {0};
    uint64_t index, walked = 0;
    int64_t found = 0;
    const size_t begun = reply_array_begin(x);
    array_walk_begin(&w, array, g->range, g->direction);
    while (found < g->limit && !room_is_over(x) && !long_read_takes_rest(x, array, walked++) &&
           rehearsal_goes_on(x) && array_walk_next(&w, &index, &value)) {
        if (!fits(x, g, value, &folded))
            continue;
        found++;
        if (g->with_values)
            reply_array_pair(x, index, value);
        else
            reply_array_index(x, index);
    }
    array_walk_end(&w);
    buf_clear(&folded);
    reply_array_end(x, begun, (size_t)found);
}

/* ARGREP key start end predicate ... [AND | OR] [LIMIT count] [WITHVALUES] [NOCASE] -> indexes of
 * the elements that meet one predicate, or all */
static void argrep(struct exec *x)
{
    struct object array;
    struct grep g = {.limit = INT64_MAX};
    uint64_t start, end;
    if (arg_end(x, 2, 0, &start) && arg_end(x, 3, 0, &end) && parse_grep(x, &g) &&
        prepare(x, &g) && open_key(x, 1, TYPE_ARRAY, &array)) {
        const uint64_t length = array_length(&array);
        if (arg_end(x, 2, length, &start) && arg_end(x, 3, length, &end)) {
            g.direction = start <= end ? FORWARD : BACKWARD;
            g.range = (struct array_range){MIN(start, end), MAX(start, end)};
            search(x, &array, &g);
        }
        object_close(&array);
    }
    for (uint32_t i = 0; i < g.count; i++)
        regex_free(g.predicates[i].regex);
}

/* --- AROP ------------------------------------------------------------------------------------- */

enum operation { OP_SUM, OP_MIN, OP_MAX, OP_AND, OP_OR, OP_XOR, OP_MATCH, OP_USED, OPERATIONS };

static bool arg_operation(struct exec *x, enum operation *operation)
{
    static const char *const words[] = {
        [OP_SUM] = "sum", [OP_MIN] = "min", [OP_MAX] = "max",     [OP_AND] = "and",
        [OP_OR] = "or",   [OP_XOR] = "xor", [OP_MATCH] = "match", [OP_USED] = "used"};
    *operation = 0;
    while (*operation < OPERATIONS && !arg_is(x, 4, words[*operation]))
        (*operation)++;
    if (*operation == OPERATIONS)
        reply_error(x, "ERR unknown operation");
    else if (*operation == OP_MATCH && x->arg_count != 6)
        reply_error(x, "ERR MATCH requires a value argument");
    else if (*operation != OP_MATCH && x->arg_count != 5)
        reply_wrong_arity(x);
    else
        return true;
    return false;
}

/* Elements that are no numbers do not count. */
static void reply_number(struct exec *x, struct array_walk *w, enum operation operation)
{
    static const enum real_fold_op folds[] = {REAL_SUM, REAL_MIN, REAL_MAX};
    struct real_fold *fold = real_fold_new(folds[operation]);
    struct bytes value;
    uint64_t index;
    char text[REAL_TEXT_SIZE];
    while (array_walk_next(w, &index, &value))
        real_fold_add(fold, value);
    if (real_fold_print(fold, text))
        reply_bulk_string(x, text);
    else
        reply_null(x);
    real_fold_free(fold);
}

/* Of numbers the part before the point counts, if it has 64 bits. */
static void reply_bits(struct exec *x, struct array_walk *w, enum operation operation)
{
    struct bytes value;
    uint64_t index, count = 0;
    int64_t bits = 0, number;
    while (array_walk_next(w, &index, &value)) {
        if (!real_to_int64(value, &number))
            continue;
        bits = count++ == 0          ? number
               : operation == OP_AND ? bits & number
               : operation == OP_OR  ? bits | number
                                     : bits ^ number;
    }
    if (count > 0)
        reply_int64(x, bits);
    else
        reply_null(x);
}

static void reply_count(struct exec *x, struct array_walk *w, enum operation operation)
{
    struct bytes value;
    uint64_t index;
    int64_t count = 0;
    while (array_walk_next(w, &index, &value))
        count += operation == OP_USED || bytes_equal(value, x->args[5]);
    reply_int64(x, count);
}

/* AROP key start end SUM | MIN | MAX | AND | OR | XOR | MATCH value | USED */
static void arop(struct exec *x)
{
    struct object array;
    struct array_range range;
    enum direction direction;
    enum operation operation;
    struct array_walk w;
    if (!arg_array_range(x, 2, &range, &direction) || !arg_operation(x, &operation) ||
        !open_key(x, 1, TYPE_ARRAY, &array))
        return;
    array_walk_begin(&w, &array, range, FORWARD);
    if (long_read_takes_part(x, &array, range.last - range.first + 1))
        reply_null(x);
    else if (operation <= OP_MAX)
        reply_number(x, &w, operation);
    else if (operation <= OP_XOR)
        reply_bits(x, &w, operation);
    else
        reply_count(x, &w, operation);
    array_walk_end(&w);
    object_close(&array);
}

const struct command array_search_commands[] = {
    {.name = "argrep", .run = argrep, .arity = -6, .level = ARRAY_LEVEL, .flags = CMD_READ,
     .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N*M)",
     .summary = "Where the elements are that a text, pattern or regular expression fits."},
    {.name = "arop", .run = arop, .arity = -5, .level = ARRAY_LEVEL, .flags = CMD_READ,
     .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "What the elements within a range come to: a sum, an extreme, bits, a count."},
    {.name = NULL},
};
