/* array.c -- arrays: elements by index, one by one and in ranges. */

#include "command/array.h"

#include "command/reply.h"
#include "command/table.h"

#define SLICE_SIZE 4096 /* of Redis's arrays: ours have none */

/* --- arguments -------------------------------------------------------------------------------- */

static bool is_blank(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* As strtoull() takes it: blanks, a sign, zeros before the digits. */
static bool parse_number(struct bytes text, uint64_t *number)
{
    const char *at = text.data, *end = at + text.size;
    while (at < end && is_blank(*at))
        at++;
    const bool is_negative = at < end && *at == '-';
    at += at < end && (*at == '+' || *at == '-');
    while (end - at > 1 && *at == '0')
        at++;
    return bytes_to_uint64(bytes_of(at, (size_t)(end - at)), number) &&
           (!is_negative || *number == 0);
}

bool arg_array_next(struct exec *x, uint32_t n, uint64_t *next)
{
    if (parse_number(x->args[n], next))
        return true;
    reply_error(x, "ERR invalid array index");
    return false;
}

bool arg_array_index(struct exec *x, uint32_t n, uint64_t *index)
{
    if (parse_number(x->args[n], index) && *index <= ARRAY_INDEX_MAX)
        return true;
    reply_error(x, "ERR invalid array index");
    return false;
}

bool arg_array_range(struct exec *x, uint32_t n, struct array_range *range,
                     enum direction *direction)
{
    uint64_t start, end;
    if (!arg_array_index(x, n, &start) || !arg_array_index(x, n + 1, &end))
        return false;
    *direction = start <= end ? FORWARD : BACKWARD;
    *range = (struct array_range){MIN(start, end), MAX(start, end)};
    return true;
}

/* Each step-th argument from n on is an index. */
static bool are_indexes(struct exec *x, uint32_t n, uint32_t step)
{
    uint64_t index;
    for (; n < x->arg_count; n += step)
        if (!arg_array_index(x, n, &index))
            return false;
    return true;
}

/* --- one by one ------------------------------------------------------------------------------- */

/* ARSET key index value ... -> how many are new */
static void arset(struct exec *x)
{
    struct object array;
    uint64_t first, added = 0;
    if (!arg_array_index(x, 2, &first))
        return;
    if (x->arg_count - 4 > ARRAY_INDEX_MAX - first) {
        reply_error(x, "ERR array index overflow");
        return;
    }
    if (!array_open_write(x, &array))
        return;
    for (uint32_t i = 3; i < x->arg_count; i++)
        added += array_put(&array, first + i - 3, x->args[i]);
    changed(x, &array, EVENT_ARRAY, "arset");
    object_close(&array);
    reply_int64(x, (int64_t)added);
}

/* ARMSET key index value ... -> how many are new */
static void armset(struct exec *x)
{
    struct object array;
    uint64_t index, added = 0;
    if (x->arg_count % 2 != 0) {
        reply_wrong_arity(x);
        return;
    }
    if (!are_indexes(x, 2, 2) || !array_open_write(x, &array))
        return;
    for (uint32_t i = 2; i < x->arg_count && arg_array_index(x, i, &index); i += 2)
        added += array_put(&array, index, x->args[i + 1]);
    changed(x, &array, EVENT_ARRAY, "armset");
    object_close(&array);
    reply_int64(x, (int64_t)added);
}

static void reply_element(struct exec *x, struct object *array, uint64_t index)
{
    struct bytes value;
    if (array_get(array, index, &value))
        reply_bulk(x, value);
    else
        reply_null(x);
}

/* ARGET key index */
static void arget(struct exec *x)
{
    struct object array;
    uint64_t index;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    if (arg_array_index(x, 2, &index))
        reply_element(x, &array, index);
    object_close(&array);
}

/* ARMGET key index ... */
static void armget(struct exec *x)
{
    struct object array;
    uint64_t index;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    if (are_indexes(x, 2, 1)) {
        reply_array(x, x->arg_count - 2);
        for (uint32_t i = 2; i < x->arg_count && arg_array_index(x, i, &index); i++)
            reply_element(x, &array, index);
    }
    object_close(&array);
}

/* ARDEL key index ... -> how many there were */
static void ardel(struct exec *x)
{
    struct object array;
    uint64_t index, erased = 0;
    if (!are_indexes(x, 2, 1) || !open_key(x, 1, TYPE_ARRAY, &array))
        return;
    for (uint32_t i = 2; i < x->arg_count && arg_array_index(x, i, &index); i++)
        erased += array_erase(&array, index);
    if (erased > 0) {
        array_mend(&array);
        changed(x, &array, EVENT_ARRAY, "ardel");
    }
    object_close(&array);
    reply_int64(x, (int64_t)erased);
}

static void probe_each(const struct exec *x, struct object *array, uint32_t step)
{
    struct bytes value;
    uint64_t index;
    for (uint32_t i = 2; array->type == TYPE_ARRAY && i < x->arg_count; i += step)
        if (parse_number(x->args[i], &index))
            array_get(array, index, &value);
}

static void probe_indexes(struct exec *x, struct object *array)
{
    probe_each(x, array, 1);
}

static void probe_pairs(struct exec *x, struct object *array)
{
    probe_each(x, array, 2);
}

static void probe_run(struct exec *x, struct object *array)
{
    struct bytes value;
    uint64_t first;
    if (array->type == TYPE_ARRAY && parse_number(x->args[2], &first))
        for (uint32_t i = 3; i < x->arg_count; i++)
            array_get(array, first + i - 3, &value);
}

/* --- sizes ------------------------------------------------------------------------------------ */

void reply_array_index(struct exec *x, uint64_t index)
{
    if (index <= INT64_MAX)
        reply_int64(x, (int64_t)index);
    else
        reply_big_number(x, index);
}

void reply_array_pair(struct exec *x, uint64_t index, struct bytes value)
{
    reply_array(x, 2);
    reply_array_index(x, index);
    reply_bulk(x, value);
}

/* ARCOUNT key -> how many elements there are */
static void arcount(struct exec *x)
{
    struct object array;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    reply_int64(x, (int64_t)object_count(&array));
    object_close(&array);
}

/* ARLEN key -> the highest index with an element, plus one */
static void arlen(struct exec *x)
{
    struct object array;
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    reply_array_index(x, array_length(&array));
    object_close(&array);
}

/* What ARINFO tells of slices: as if the elements lay side by side. */
static void reply_slices(struct exec *x, uint64_t count, bool in_full)
{
    const uint64_t slices = (count + SLICE_SIZE - 1) / SLICE_SIZE;
    const struct {
        const char *name;
        uint64_t number;
    } facts[] = {{"slices", slices},       {"directory-size", slices}, {"super-dir-entries", 0},
                 {"slice-size", SLICE_SIZE}, {"dense-slices", slices}, {"sparse-slices", 0}};
    for (size_t i = 0; i < (in_full ? 6 : 4); i++) {
        reply_bulk_string(x, facts[i].name);
        reply_int64(x, (int64_t)facts[i].number);
    }
    if (!in_full)
        return;
    reply_bulk_string(x, "avg-dense-size");
    reply_double(x, (double)count / (double)slices);
    reply_bulk_string(x, "avg-dense-fill");
    reply_double(x, 1);
    reply_bulk_string(x, "avg-sparse-size");
    reply_double(x, 0);
}

/* ARINFO key [FULL] */
static void arinfo(struct exec *x)
{
    struct object array;
    const bool in_full = x->arg_count == 3 && arg_is(x, 2, "full");
    if (x->arg_count > 2 && !in_full) {
        reply_syntax_error(x);
        return;
    }
    if (!open_key(x, 1, TYPE_ARRAY, &array))
        return;
    if (array.type == TYPE_NONE) {
        reply_no_such_key(x);
    } else {
        const uint64_t next = array_next(&array);
        reply_map(x, in_full ? 12 : 7);
        reply_bulk_string(x, "count");
        reply_int64(x, (int64_t)object_count(&array));
        reply_bulk_string(x, "len");
        reply_array_index(x, array_length(&array));
        reply_bulk_string(x, "next-insert-index");
        reply_array_index(x, next > ARRAY_INDEX_MAX ? 0 : next);
        reply_slices(x, object_count(&array), in_full);
    }
    object_close(&array);
}

const struct command array_commands[] = {
    {.name = "arcount", .run = arcount, .arity = 2, .level = ARRAY_LEVEL,
     .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(1)",
     .summary = "How many elements an array has."},
    {.name = "ardel", .run = ardel, .arity = -3, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_DELETE)},
     .probe = probe_indexes,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "Deletes elements by their indexes."},
    {.name = "arget", .run = arget, .arity = 3, .level = ARRAY_LEVEL,
     .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .probe = probe_indexes,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(1)",
     .summary = "The element at an index."},
    {.name = "arinfo", .run = arinfo, .arity = -2, .level = ARRAY_LEVEL, .flags = CMD_READ,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(1)",
     .summary = "What an array tells of itself."},
    {.name = "arlen", .run = arlen, .arity = 2, .level = ARRAY_LEVEL,
     .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(1)",
     .summary = "An array's highest index, plus one."},
    {.name = "armget", .run = armget, .arity = -3, .level = ARRAY_LEVEL,
     .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .probe = probe_indexes,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "The elements at several indexes."},
    {.name = "armset", .run = armset, .arity = -4, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE | CMD_FAST | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .probe = probe_pairs,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "Sets elements at several indexes."},
    {.name = "arset", .run = arset, .arity = -4, .level = ARRAY_LEVEL,
     .flags = CMD_WRITE | CMD_FAST | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .probe = probe_run,
     .acl = ACL_ARRAY, .group = "array", .since = "8.8.0", .complexity = "O(N)",
     .summary = "Sets elements from an index on."},
    {.name = NULL},
};
