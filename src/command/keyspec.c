/* keyspec.c -- the keys among a command's arguments, by the key specs of its row.
 *
 * As Redis's getKeysUsingKeySpecs(); where a spec says too little (a keyword that can stand
 * anywhere, flags that depend on options) a function of the command's own does it, as Redis's
 * getkeys_proc. */

#include "command/keyspec.h"

#include "base/panic.h"

static void add(struct key_list *f, uint32_t position, uint32_t flags)
{
    f->keys[f->count++] = (struct key_position){position, flags};
}

static bool is_word(const struct bytes *args, uint32_t count, uint32_t n, const char *word)
{
    return n < count && bytes_equal_nocase_string(args[n], word);
}

/* --- commands with rules of their own --------------------------------------------------------- */

/* SET with GET reads the value too; with a condition it looks at it. */
static bool set_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    static const char *const conditions[] = {"ifeq", "ifne", "ifdeq", "ifdne"};
    uint32_t flags = KEY_OW | KEY_UPDATE;
    for (uint32_t i = 3; i < count; i++) {
        if (is_word(args, count, i, "get"))
            flags = KEY_RW | KEY_ACCESS | KEY_UPDATE;
        for (size_t j = 0; j < ARRAY_COUNT(conditions); j++)
            if (is_word(args, count, i, conditions[j]))
                flags = KEY_RW | KEY_UPDATE | (flags & KEY_ACCESS);
    }
    add(f, 1, flags);
    return true;
}

/* DELEX looks at the value only where there is a condition. */
static bool delex_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    (void)args;
    add(f, 1, count > 2 ? KEY_RW | KEY_DELETE : KEY_RM | KEY_DELETE);
    return true;
}

/* BITFIELD that only reads. */
static bool bitfield_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    bool writes = false;
    for (uint32_t i = 2; i < count; i++)
        if (is_word(args, count, i, "set") || is_word(args, count, i, "incrby"))
            writes = true;
    add(f, 1, writes ? KEY_RW | KEY_ACCESS | KEY_UPDATE : KEY_RO | KEY_ACCESS);
    return true;
}

/* SORT: the last STORE counts. Options with arguments are passed over, so that "BY store" is not
 * taken for one. What BY and GET point at depends on data and is not told. */
static bool sort_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    static const struct {
        const char *word;
        uint32_t skip;
    } options[] = {{"limit", 2}, {"get", 1}, {"by", 1}};

    add(f, 1, KEY_RO | KEY_ACCESS);
    uint32_t store = 0;
    for (uint32_t i = 2; i < count; i++) {
        uint32_t skip = 0;
        for (size_t j = 0; j < ARRAY_COUNT(options) && skip == 0; j++)
            if (is_word(args, count, i, options[j].word))
                skip = options[j].skip;
        if (skip == 0 && is_word(args, count, i, "store") && i + 1 < count) {
            store = i + 1;
            skip = 1;
        }
        i += skip;
    }
    if (store > 0)
        add(f, store, KEY_OW | KEY_UPDATE);
    return true;
}

/* MIGRATE host port key|"" db timeout [... KEYS key ...] */
static bool migrate_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    const uint32_t flags = KEY_RW | KEY_ACCESS | KEY_DELETE;
    for (uint32_t i = 6; i < count; i++) {
        if (is_word(args, count, i, "auth") || is_word(args, count, i, "auth2")) {
            i += is_word(args, count, i, "auth") ? 1 : 2;
            continue;
        }
        if (!is_word(args, count, i, "keys"))
            continue;
        if (args[3].size > 0) /* both forms at once */
            return false;
        for (uint32_t j = i + 1; j < count; j++)
            add(f, j, flags);
        return true;
    }
    add(f, 3, flags);
    return true;
}

/* GEORADIUS and GEORADIUSBYMEMBER, whose options begin at n. Each STORE and STOREDIST counts,
 * though only the last is written. */
static void radius_keys(const struct bytes *args, uint32_t count, uint32_t n, struct key_list *f)
{
    add(f, 1, KEY_RO | KEY_ACCESS);
    for (; n + 1 < count; n++) {
        const bool stores =
            is_word(args, count, n, "store") || is_word(args, count, n, "storedist");
        if (stores)
            add(f, n + 1, KEY_OW | KEY_UPDATE);
        if (stores || is_word(args, count, n, "count"))
            n++;
    }
}

static bool georadius_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    radius_keys(args, count, 6, f);
    return true;
}

static bool georadiusbymember_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    radius_keys(args, count, 5, f);
    return true;
}

/* XREAD and XREADGROUP: the names of group and consumer may be "streams". */
static bool xread_keys(const struct bytes *args, uint32_t count, struct key_list *f)
{
    uint32_t n = 1;
    while (n + 1 < count && !is_word(args, count, n, "streams")) {
        const bool has_value = is_word(args, count, n, "block") ||
                               is_word(args, count, n, "count") || is_word(args, count, n, "claim");
        n += is_word(args, count, n, "group") ? 3 : has_value ? 2 : 1;
    }
    if (n + 1 >= count)
        return false;
    const uint32_t keys = (count - n - 1) / 2;
    for (uint32_t i = 1; i <= keys; i++)
        add(f, n + i, KEY_RO | KEY_ACCESS);
    return true;
}

static const struct own_rule {
    const char *name;
    bool (*keys)(const struct bytes *args, uint32_t count, struct key_list *f);
    uint32_t level; /* below it the specs count */
} own_rules[] = {
    {"set", set_keys, 0}, {"bitfield", bitfield_keys, 0}, {"sort", sort_keys, 0},
    {"migrate", migrate_keys, 0}, {"georadius", georadius_keys, KEYSPEC_LEVEL_KEYWORDS},
    {"georadiusbymember", georadiusbymember_keys, KEYSPEC_LEVEL_KEYWORDS},
    {"delex", delex_keys, 0},
    {"xread", xread_keys, KEYSPEC_LEVEL_KEYWORDS},
    {"xreadgroup", xread_keys, KEYSPEC_LEVEL_KEYWORDS},
};

/* The rule of a row whose specs are not the whole truth; NULL: they are. */
static const struct own_rule *own_rule(const struct command *c, uint32_t level)
{
    bool vague = false;
    for (size_t i = 0; i < KEY_SPECS_MAX && c->keys[i].flags != 0; i++)
        if (c->keys[i].begin != KEY_BEGIN_INDEX ||
            c->keys[i].flags & (KEY_VARIABLE | KEY_INCOMPLETE))
            vague = true;
    for (size_t i = 0; vague && i < ARRAY_COUNT(own_rules); i++)
        if (strcmp(own_rules[i].name, c->name) == 0)
            return own_rules[i].level <= level ? &own_rules[i] : NULL;
    return NULL;
}

/* --- specs ------------------------------------------------------------------------------------ */

/* Where the search begins; 0: nowhere. */
static uint32_t spec_begin(const struct key_spec *s, const struct bytes *args, uint32_t count)
{
    if (s->begin == KEY_BEGIN_INDEX)
        return (uint32_t)s->begin_at;
    if (s->begin != KEY_BEGIN_KEYWORD)
        return 0;
    const int64_t from = s->begin_at >= 0 ? s->begin_at : (int64_t)count + s->begin_at;
    const int64_t end = s->begin_at >= 0 ? (int64_t)count - 1 : 0;
    const int64_t step = from <= end ? 1 : -1;
    for (int64_t i = from; i != end; i += step) { /* the last argument cannot be the keyword */
        if (i >= (int64_t)count || i < 1)
            break;
        if (bytes_equal_nocase_string(args[i], s->keyword))
            return (uint32_t)i + 1;
    }
    return 0;
}

/* The last position and the step; false: the arguments make no sense. */
static bool spec_end(const struct key_spec *s, const struct bytes *args, uint32_t count,
                     int64_t *first, int64_t *last)
{
    if (s->find == KEY_FIND_RANGE) {
        if (s->last >= 0)
            *last = *first + s->last;
        else if (s->limit <= 1)
            *last = (int64_t)count + s->last;
        else
            *last = *first + ((int64_t)count - *first) / s->limit + s->last;
        return true;
    }
    CHECK(s->find == KEY_FIND_COUNTED);
    int64_t keys;
    if (*first >= (int64_t)count || !bytes_to_int64(args[*first], &keys))
        return false;
    if (keys < 0 || keys > count)
        return false;
    *first += 1;
    *last = *first + (keys - 1) * s->step;
    return true;
}

static bool extract_by_spec(const struct key_spec *s, const struct bytes *args, uint32_t count,
                            struct key_list *f)
{
    int64_t first = spec_begin(s, args, count), last;
    if (first == 0)
        return true;
    if (!spec_end(s, args, count, &first, &last))
        return false;
    for (int64_t i = first; i <= last; i += s->step) {
        if (i >= (int64_t)count || i < first)
            return false;
        add(f, (uint32_t)i, s->flags);
    }
    return true;
}

bool keyspec_extract(const struct exec *x, struct key_list *list)
{
    const struct command *c = x->command;
    *list = (struct key_list){NULL, 0};
    if (c->keys[0].flags == 0)
        return true;

    /* Each spec or rule gives an argument at most once. */
    list->keys = arena_alloc(x->arena, (size_t)x->arg_count * KEY_SPECS_MAX * sizeof(*list->keys));
    const struct own_rule *rule = own_rule(c, x->level);
    bool sense = rule == NULL || rule->keys(x->args, x->arg_count, list);
    for (size_t i = 0; rule == NULL && i < KEY_SPECS_MAX && sense; i++)
        if (c->keys[i].flags != 0 && !(c->keys[i].flags & KEY_NOT_KEY))
            sense = extract_by_spec(&c->keys[i], x->args, x->arg_count, list);
    for (size_t i = 0; rule != NULL && i < list->count; i++)
        sense = sense && list->keys[i].position < x->arg_count; /* the arity need not fit */
    if (!sense)
        list->count = 0;
    CHECK(list->count <= (size_t)x->arg_count * KEY_SPECS_MAX);
    return sense;
}
