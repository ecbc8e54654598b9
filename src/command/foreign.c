/* foreign.c -- see foreign.h. */

#include "command/foreign.h"

#include <ctype.h>

#include "command/command.h"

/* The first three are of Redis 6. */
static const char *const commands[] = {
    "host:",    "post",   "stralgo",     "backup", "himport", "sflush",   "trimslots",
    "vadd",     "vcard",  "vdim",        "vemb",   "vinfo",   "vgetattr", "vismember",
    "vsetattr", "vlinks", "vrandmember", "vrange", "vrem",    "vsim",
};

static const char *const modules[] = {
    "_ft",  "bf",     "cf",      "cms",        "ft",   "graph",
    "json", "search", "tdigest", "timeseries", "topk", "ts",
};

static const char *const categories[] = {
    "bloom", "cms", "cuckoo", "json", "search", "tdigest", "timeseries", "topk",
};

static bool is_among(struct bytes name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_nocase_string(name, names[i]))
            return true;
    return false;
}

/* All of text if mark is not in it. */
static struct bytes before(struct bytes text, uint8_t mark)
{
    size_t size = 0;
    while (size < text.size && bytes_data(text)[size] != mark)
        size++;
    return bytes_of(text.data, size);
}

bool foreign_is_command(struct bytes name)
{
    const struct bytes module = before(name, '.');
    const bool is_listed = module.size + 1 < name.size
                               ? is_among(module, modules, ARRAY_COUNT(modules))
                               : is_among(name, commands, ARRAY_COUNT(commands));
    return is_listed && command_by_name(name) == NULL;
}

static bool is_foreign_category(struct bytes name)
{
    for (size_t n = 0; acl_category_name(n) != NULL; n++)
        if (bytes_equal_nocase_string(name, acl_category_name(n)))
            return false;
    return is_among(name, categories, ARRAY_COUNT(categories));
}

/* With any other character it may be two rules that lack their blank: "-json.set-flushall". */
static bool is_one_name(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = bytes_data(name)[i];
        if (!isalnum(c) && c != '.' && c != '_' && c != ':' && c != '|')
            return false;
    }
    return true;
}

static bool is_foreign_rule(struct bytes rule)
{
    if (rule.size < 2 || (*bytes_data(rule) != '+' && *bytes_data(rule) != '-'))
        return false;
    const struct bytes name = bytes_from(rule, 1);
    if (*bytes_data(name) == '@')
        return is_foreign_category(bytes_from(name, 1));
    return is_one_name(name) && foreign_is_command(before(name, '|'));
}

/* Only a selector holds several rules in one word: a password may have blanks, too. */
void foreign_strip_rules(struct bytes word, foreign_judge *judge, void *context, struct buf *kept)
{
    const bool opens = bytes_has_prefix(word, BYTES("("));
    const bool closes = word.size > 0 && bytes_data(word)[word.size - 1] == ')';
    struct bytes rest = bytes_from(bytes_of(word.data, word.size - closes), opens);
    buf_append_string(kept, opens ? "(" : "");
    while (rest.size > 0) {
        const struct bytes rule = opens ? before(rest, ' ') : rest;
        if (!is_foreign_rule(rule) || !judge(context, rule))
            buf_append_bytes(kept, rule);
        if (rule.size == rest.size)
            break;
        buf_append_u8(kept, ' ');
        rest = bytes_from(rest, rule.size + 1);
    }
    buf_append_string(kept, closes ? ")" : "");
}

bool foreign_leave_out(void *left_out, struct bytes rule)
{
    buf_printf(left_out, " %.*s", (int)rule.size, (const char *)rule.data);
    return true;
}

const struct bytes *foreign_strip_words(struct arena *arena, const struct bytes *args, size_t first,
                                        size_t count, struct buf *left_out)
{
    struct bytes *stripped =
        memcpy(arena_alloc(arena, count * sizeof(*args)), args, count * sizeof(*args));
    struct buf kept = {0};
    for (size_t i = first; i < count; i++) {
        buf_reset(&kept);
        foreign_strip_rules(args[i], foreign_leave_out, left_out, &kept);
        if (kept.size != args[i].size)
            stripped[i] = arena_copy(arena, buf_bytes(&kept));
    }
    buf_clear(&kept);
    return stripped;
}
