/* acl_databases.c -- which databases a selector allows: alldbs, resetdbs, db=1,2 of Valkey 9.1. */

#include <limits.h>

#include "command/acl_user.h"
#include "command/args.h"
#include "command/settings.h"

/* --- rules ------------------------------------------------------------------------------------ */

static bool take_number(struct bytes word, struct acl_selector *s, const char **why_not)
{
    int64_t db;
    while (word.size > 0 && *bytes_data(word) == ' ')
        word = bytes_from(word, 1);
    const bool is_long = word.size > 18;
    for (size_t i = 0; i < word.size; i++)
        if ((bytes_data(word)[i] < '0' || bytes_data(word)[i] > '9') &&
            (i > 0 || word.size == 1 || bytes_data(word)[i] != '-')) {
            *why_not = "Syntax error";
            return false;
        }
    *why_not = word.size == 0 ? "Syntax error" : "The provided database ID is out of range";
    if (is_long || !bytes_to_int64(word, &db) || db < 0 || db >= DATABASES_MAX)
        return false;
    s->databases[db / 64] |= (uint64_t)1 << db % 64;
    return true;
}

bool acl_rule_is_of_databases(struct bytes rule)
{
    return bytes_equal_nocase_string(rule, "alldbs") ||
           bytes_equal_nocase_string(rule, "resetdbs") ||
           (rule.size >= 3 && bytes_equal_nocase(bytes_of(rule.data, 3), BYTES("db=")));
}

const char *acl_selector_set_databases(struct acl_selector *s, struct bytes rule)
{
    struct acl_selector changed = {.some_databases = !bytes_equal_nocase_string(rule, "alldbs")};
    const bool is_list = memchr(rule.data, '=', rule.size) != NULL;
    const char *why_not = NULL;
    for (size_t begin = 3, i = 3; is_list && i <= rule.size; i++) {
        if (i < rule.size && bytes_data(rule)[i] != ',')
            continue;
        if (!take_number(bytes_of(bytes_data(rule) + begin, i - begin), &changed, &why_not))
            return why_not;
        begin = i + 1;
    }
    s->some_databases = changed.some_databases;
    memcpy(s->databases, changed.databases, sizeof(s->databases));
    return NULL;
}

void acl_describe_databases(const struct acl_selector *s, struct buf *text)
{
    const char *before = "db=";
    for (uint32_t db = 0; db < DATABASES_MAX; db++)
        if (s->databases[db / 64] >> db % 64 & 1) {
            buf_printf(text, "%s%u", before, db);
            before = ",";
        }
}

/* --- may it? ---------------------------------------------------------------------------------- */

static bool allows(const struct acl_selector *s, int64_t db)
{
    return db >= 0 && db < DATABASES_MAX && (s->databases[db / 64] >> db % 64 & 1) != 0;
}

/* The database that argument n names. One that is none: the command will say so. */
static bool allows_argument(const struct acl_selector *s, const struct exec *x, uint32_t n,
                            uint32_t *position)
{
    int64_t db;
    *position = n;
    return n >= x->arg_count || !bytes_to_int64(x->args[n], &db) || allows(s, db);
}

static bool allows_all(const struct acl_selector *s, const struct exec *x)
{
    const uint64_t count = x->settings == NULL ? DATABASES_DEFAULT : x->settings->databases;
    for (uint64_t db = 0; db < count; db++)
        if (!allows(s, (int64_t)db))
            return false;
    return true;
}

/* What it does to keys it does in the selected database. */
static bool is_of_keys(const struct command *c)
{
    return ((c->flags & (CMD_READ | CMD_WRITE)) != 0 && (c->flags & CMD_PLAIN) == 0) ||
           (c->keys[0].flags != 0 && (c->keys[0].flags & KEY_NOT_KEY) == 0);
}

bool acl_selector_allows_databases(const struct acl_selector *s, const struct exec *x,
                                   uint32_t *position)
{
    const char *name = x->command->name;
    if (!s->some_databases)
        return true;
    if (command_container(x->command) == NULL) {
        if (strcmp(name, "select") == 0)
            return allows_argument(s, x, 1, position);
        if (strcmp(name, "swapdb") == 0)
            return allows_argument(s, x, 1, position) && allows_argument(s, x, 2, position);
        if (strcmp(name, "flushall") == 0)
            return allows_all(s, x);
        if (strcmp(name, "move") == 0 && !allows_argument(s, x, 2, position))
            return false;
        for (uint32_t i = 3; strcmp(name, "copy") == 0 && i < x->arg_count; i++)
            if (arg_is(x, i, "db") && !allows_argument(s, x, ++i, position))
                return false;
    }
    *position = 0;
    return !is_of_keys(x->command) || allows(s, x->db);
}
