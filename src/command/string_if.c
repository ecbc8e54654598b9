/* string_if.c -- writes that depend on a string's value: compare and set, compare and delete, and
 * the digest by which a long value is compared. */

#include <stdio.h>

#include "base/xxh3.h"
#include "command/long_read.h"
#include "command/string.h"
#include "command/table.h"

#define DIGEST_HEX_SIZE 16
#define LEVEL 4 /* feature level from which on they are there */

/* --- conditions ------------------------------------------------------------------------------- */

static const char *const words[] = {
    [IF_EQUAL] = "ifeq", [IF_NOT_EQUAL] = "ifne", [IF_DIGEST] = "ifdeq", [IF_NOT_DIGEST] = "ifdne"};

bool arg_value_condition(struct exec *x, uint32_t n, enum value_condition *condition)
{
    for (size_t i = IF_EQUAL; i < ARRAY_COUNT(words); i++)
        if (arg_is_at(x, n, words[i], LEVEL)) {
            *condition = (enum value_condition)i;
            return true;
        }
    return false;
}

/* A string is read only where it has the size of the last argument. */
static bool ends_in_long_value(const struct bytes *args, uint32_t arg_count)
{
    return args[arg_count - 1].size > OBJECT_WHOLE_STRING_MAX;
}

bool compares_long_value(const struct bytes *args, uint32_t arg_count)
{
    for (uint32_t n = 2; n + 1 < arg_count; n++)
        for (size_t i = IF_EQUAL; i < ARRAY_COUNT(words); i++)
            if (bytes_equal_nocase_string(args[n], words[i]))
                return i >= IF_DIGEST || ends_in_long_value(args, n + 2);
    return false;
}

static void digest_hex(struct bytes value, char hex[static DIGEST_HEX_SIZE + 1])
{
    snprintf(hex, DIGEST_HEX_SIZE + 1, "%016llx", (unsigned long long)xxh3(value));
}

bool value_condition_holds(struct exec *x, struct object *o, enum value_condition condition,
                           uint32_t n, bool *holds)
{
    const struct bytes wanted = x->args[n];
    if (condition == IF_EQUAL || condition == IF_NOT_EQUAL) {
        *holds = object_string_equals(o, wanted) == (condition == IF_EQUAL);
        return true;
    }
    char hex[DIGEST_HEX_SIZE + 1];
    if (wanted.size != DIGEST_HEX_SIZE) {
        object_string_charge(o, object_string_size(o));
        reply_error(x, "ERR must be exactly 16 hexadecimal characters");
        return false;
    }
    digest_hex(object_string(o), hex);
    *holds = bytes_equal_nocase_string(wanted, hex) == (condition == IF_DIGEST);
    return true;
}

/* --- commands --------------------------------------------------------------------------------- */

/* DIGEST key */
static void digest(struct exec *x)
{
    struct object o;
    char hex[DIGEST_HEX_SIZE + 1];
    if (!open_key_or_null(x, 1, TYPE_STRING, &o))
        return;
    if (!long_read_takes_part(x, &o, o.count)) {
        digest_hex(object_string(&o), hex);
        reply_bulk_string(x, hex);
    }
    object_close(&o);
}

/* Whether o, which is there, may go; false, with the error as the reply, where the condition makes
 * no sense. */
static bool may_go(struct exec *x, struct object *o, bool *goes)
{
    enum value_condition condition;
    *goes = x->arg_count == 2;
    if (*goes)
        return true;
    if (o->type != TYPE_STRING)
        reply_error(x, "ERR Key should be of string type if conditions are specified");
    else if (!arg_value_condition(x, 2, &condition))
        reply_error(x, "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    else
        return value_condition_holds(x, o, condition, 3, goes);
    return false;
}

/* DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] -> whether it was deleted */
static void delex(struct exec *x)
{
    struct object o;
    bool goes = false;
    if (x->arg_count != 2 && x->arg_count != 4) {
        reply_wrong_arity(x);
        return;
    }
    open_key(x, 1, TYPE_NONE, &o);
    if (o.type == TYPE_NONE || may_go(x, &o, &goes)) {
        if (goes)
            delete_key(x, &o);
        reply_int64(x, goes);
    }
    object_close(&o);
}

/* DELIFEQ key value -> whether it was deleted */
static void delifeq(struct exec *x)
{
    struct object o;
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    const bool goes = o.type != TYPE_NONE && object_string_equals(&o, x->args[2]);
    if (goes)
        delete_key(x, &o);
    object_close(&o);
    reply_int64(x, goes);
}

const struct command string_if_commands[] = {
    {.name = "delex", .run = delex, .arity = -2, .level = LEVEL, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_DELETE | KEY_VARIABLE)},
     .reads_like = "digest $1", .reads_much = compares_long_value, .is_mostly_small = true,
     .acl = ACL_STRING, .group = "string", .since = "8.4.0", .complexity = "O(1)",
     .summary = "Deletes a key, if its value is or is not as expected."},
    {.name = "delifeq", .run = delifeq, .arity = 3, .level = LEVEL, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RM | KEY_DELETE)},
     .reads_like = "digest $1", .reads_much = ends_in_long_value,
     .acl = ACL_STRING, .group = "string", .since = "9.0.0", .complexity = "O(1)",
     .summary = "Deletes a string if it has this value."},
    {.name = "digest", .run = digest, .arity = 2, .level = LEVEL, .flags = CMD_READ | CMD_FAST,
     .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_STRING, .group = "string", .since = "8.4.0", .complexity = "O(N)",
     .summary = "The XXH3 digest of a string, to compare it by."},
    {.name = NULL},
};
