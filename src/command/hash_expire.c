/* hash_expire.c -- fields that expire: the commands of Redis 7.4 and 8.0, with its words.
 *
 * Opening a hash deletes what is due, or hides it from a reader (object.h), so that nothing here
 * ever meets a field that is past its deadline. */

#include "command/hash.h"
#include "command/rdb.h"
#include "command/table.h"

#define DEADLINE_MAX ((int64_t)1 << 46) /* ms; Redis's own bound, and below it */
/* Feature level from which on options stand in any order, behind FIELDS too, and HSETEX has NX */
#define LEVEL_ANY_ORDER 6

/* Of each field. */
enum outcome { NO_FIELD = -2, NO_DEADLINE = -1, NOT_MET = 0, DONE = 1, DELETED = 2 };

/* --- arguments -------------------------------------------------------------------------------- */

static bool arg_field_deadline(struct exec *x, uint32_t n, bool seconds, bool relative,
                               int64_t *when)
{
    const int64_t now = relative ? (int64_t)keyspace_now(x->keyspace) : 0;
    if (!arg_int64(x, n, when))
        return false;
    if (*when < 0) {
        reply_error(x, "ERR invalid expire time, must be >= 0");
        return false;
    }
    const int64_t unit = seconds ? 1000 : 1;
    if (args_are_of_source(x)) { /* lowered as in a full copy */
        const int64_t latest = RDB_FIELD_DEADLINE_MAX;
        *when = MIN(MIN(*when, latest) * unit + now, latest);
        return true;
    }
    if (*when <= DEADLINE_MAX / unit) {
        *when = *when * unit + now;
        if (*when < DEADLINE_MAX)
            return true;
    }
    reply_errorf(x, "ERR invalid expire time in '%s' command", x->command->name);
    return false;
}

/* FIELDS at n, the number of fields, the fields: all that is left. Then *first is the first. */
static bool arg_fields(struct exec *x, uint32_t n, const char *error, uint32_t *first)
{
    static const int64_t range[] = {1, INT64_MAX};
    int64_t count;
    if (!arg_is(x, n, "fields")) {
        reply_error(x, "ERR Mandatory argument FIELDS is missing or not at the right position");
        return false;
    }
    *first = n + 2;
    if (n + 1 < x->arg_count && !arg_int64_range(x, n + 1, range, &count, error))
        return false;
    if (n + 1 < x->arg_count && count == (int64_t)x->arg_count - *first)
        return true;
    reply_error(x, "ERR The `numfields` parameter must match the number of arguments");
    return false;
}

/* The fields among the arguments, each with its value where step is 2. */
struct fields {
    uint32_t step, first, end; /* first 0: not given yet */
};

/* From LEVEL_ANY_ORDER on: the same, but as many as their number says; options may follow. */
static bool arg_counted_fields(struct exec *x, uint32_t n, const char *error, struct fields *f)
{
    static const int64_t range[] = {1, INT32_MAX};
    int64_t count;
    if (f->first != 0) {
        reply_error(x, "ERR FIELDS keyword specified multiple times");
        return false;
    }
    if (!arg_int64_range(x, n + 1, range, &count, error))
        return false;
    f->first = n + 2;
    if (count * f->step > (int64_t)x->arg_count - f->first) {
        reply_error(x, "ERR wrong number of arguments");
        return false;
    }
    f->end = f->first + (uint32_t)count * f->step;
    return true;
}

static void reply_unknown_argument(struct exec *x, uint32_t n)
{
    if (x->lacks_level && !x->in_script)
        reply_syntax_error(x);
    else
        reply_errorf(x, "ERR unknown argument: %s", arena_string(x->arena, x->args[n]));
}

#define NOT_POSITIVE "ERR Number of fields must be a positive integer"

static bool has_field(struct object *hash, struct bytes field)
{
    struct bytes value;
    return hash->type != TYPE_NONE && object_get(hash, SPACE_FIELD, field, &value);
}

/* A deadline that has come already is as good as HDEL. */
static enum outcome set_deadline(struct exec *x, struct object *hash, struct bytes field,
                                 int64_t when)
{
    if (keyspace_is_past(x->keyspace, when)) {
        object_del(hash, SPACE_FIELD, field);
        return DELETED;
    }
    object_set_field_deadline(hash, field, (uint64_t)when);
    return DONE;
}

/* --- HEXPIRE and its kin ---------------------------------------------------------------------- */

enum condition { ALWAYS, IF_NONE, IF_ANY, IF_LATER, IF_EARLIER };

static enum condition parse_condition(const struct exec *x, uint32_t n)
{
    static const char *const words[] = {
        [IF_NONE] = "nx", [IF_ANY] = "xx", [IF_LATER] = "gt", [IF_EARLIER] = "lt"};
    for (size_t i = IF_NONE; i < ARRAY_COUNT(words); i++)
        if (arg_is(x, n, words[i]))
            return (enum condition)i;
    return ALWAYS;
}

/* A field without deadline counts as one that lives for ever. */
static bool condition_holds(enum condition condition, int64_t old, int64_t when)
{
    switch (condition) {
    case IF_NONE: return old == 0;
    case IF_ANY: return old != 0;
    case IF_LATER: return old != 0 && when > old;
    case IF_EARLIER: return old == 0 || when < old;
    case ALWAYS: break;
    }
    return true;
}

/* What stands behind the time, in any order; below LEVEL_ANY_ORDER FIELDS last. */
static bool parse_expire_options(struct exec *x, enum condition *condition, struct fields *f)
{
    static const char no_number[] = "ERR Parameter `numFields` should be greater than 0";
    *condition = parse_condition(x, 3);
    if (x->level < LEVEL_ANY_ORDER) {
        f->end = x->arg_count;
        return arg_fields(x, *condition == ALWAYS ? 3 : 4, no_number, &f->first);
    }
    bool has_two = false;
    for (uint32_t n = 3; n < x->arg_count;) {
        const enum condition found = parse_condition(x, n);
        if (found != ALWAYS) {
            has_two = has_two || (*condition != ALWAYS && found != *condition);
            *condition = found;
            n++;
        } else if (!arg_is(x, n, "fields")) {
            reply_unknown_argument(x, n);
            return false;
        } else if (n + 2 >= x->arg_count) {
            reply_error(x, "ERR FIELDS requires at least numfields and one field argument");
            return false;
        } else if (!arg_counted_fields(x, n, no_number, f)) {
            return false;
        } else {
            n = f->end;
        }
    }
    if (f->first == 0)
        reply_error(x, "ERR missing FIELDS argument");
    else if (has_two)
        reply_error(x, "ERR Multiple condition flags specified");
    return f->first != 0 && !has_two;
}

static void expire_fields(struct exec *x, bool seconds, bool relative)
{
    struct object hash;
    int64_t when;
    enum condition condition;
    struct fields f = {.step = 1};
    if (!open_key(x, 1, TYPE_HASH, &hash))
        return;
    if (!arg_field_deadline(x, 2, seconds, relative, &when) ||
        !parse_expire_options(x, &condition, &f)) {
        object_close(&hash);
        return;
    }
    uint32_t set = 0, deleted = 0;
    reply_array(x, f.end - f.first);
    for (uint32_t i = f.first; i < f.end; i++) {
        const struct bytes field = x->args[i];
        enum outcome outcome = NO_FIELD;
        if (has_field(&hash, field)) {
            const int64_t old = (int64_t)object_field_deadline(&hash, field);
            outcome = condition_holds(condition, old, when) ? set_deadline(x, &hash, field, when)
                                                            : NOT_MET;
        }
        set += outcome == DONE;
        deleted += outcome == DELETED;
        reply_int64(x, outcome);
    }
    if (set + deleted > 0)
        changed(x, &hash, EVENT_HASH, deleted > 0 ? "hdel" : "hexpire");
    object_close(&hash);
}

/* HEXPIRE key seconds [NX | XX | GT | LT] FIELDS count field ... */
static void hexpire(struct exec *x)
{
    expire_fields(x, true, true);
}

static void hpexpire(struct exec *x)
{
    expire_fields(x, false, true);
}

static void hexpireat(struct exec *x)
{
    expire_fields(x, true, false);
}

static void hpexpireat(struct exec *x)
{
    expire_fields(x, false, false);
}

/* key FIELDS count field ...: the hash, and where the fields begin. */
static bool open_fields(struct exec *x, struct object *hash, uint32_t *first)
{
    if (!open_key(x, 1, TYPE_HASH, hash))
        return false;
    if (arg_fields(x, 2, NOT_POSITIVE, first))
        return true;
    object_close(hash);
    return false;
}

/* HPERSIST key FIELDS count field ... */
static void hpersist(struct exec *x)
{
    struct object hash;
    uint32_t first;
    bool has_changed = false;
    if (!open_fields(x, &hash, &first))
        return;
    reply_array(x, x->arg_count - first);
    for (uint32_t i = first; i < x->arg_count; i++) {
        enum outcome outcome = NO_FIELD;
        if (has_field(&hash, x->args[i]))
            outcome = object_field_deadline(&hash, x->args[i]) == 0 ? NO_DEADLINE : DONE;
        if (outcome == DONE)
            object_set_field_deadline(&hash, x->args[i], 0);
        has_changed = has_changed || outcome == DONE;
        reply_int64(x, outcome);
    }
    if (has_changed)
        changed(x, &hash, EVENT_HASH, "hpersist");
    object_close(&hash);
}

/* --- HTTL and its kin ------------------------------------------------------------------------- */

static void reply_deadlines(struct exec *x, bool seconds, bool relative)
{
    struct object hash;
    uint32_t first;
    if (!open_fields(x, &hash, &first))
        return;
    const int64_t now = relative ? (int64_t)keyspace_now(x->keyspace) : 0;
    reply_array(x, x->arg_count - first);
    for (uint32_t i = first; i < x->arg_count; i++) {
        const bool is_there = has_field(&hash, x->args[i]);
        const int64_t deadline = is_there ? (int64_t)object_field_deadline(&hash, x->args[i]) : 0;
        if (deadline == 0)
            reply_int64(x, is_there ? NO_DEADLINE : NO_FIELD);
        else
            reply_int64(x, seconds ? (deadline - now + 999) / 1000 : deadline - now);
    }
    object_close(&hash);
}

/* HTTL key FIELDS count field ... */
static void httl(struct exec *x)
{
    reply_deadlines(x, true, true);
}

static void hpttl(struct exec *x)
{
    reply_deadlines(x, false, true);
}

static void hexpiretime(struct exec *x)
{
    reply_deadlines(x, true, false);
}

static void hpexpiretime(struct exec *x)
{
    reply_deadlines(x, false, false);
}

/* --- HGETDEL, HGETEX, HSETEX ------------------------------------------------------------------ */

/* HGETDEL key FIELDS count field ... -> the values, or nulls */
static void hgetdel(struct exec *x)
{
    struct object hash;
    uint32_t first, deleted = 0;
    if (!open_fields(x, &hash, &first))
        return;
    reply_array(x, x->arg_count - first);
    for (uint32_t i = first; i < x->arg_count; i++) {
        const bool is_there = has_field(&hash, x->args[i]);
        hash_reply_field(x, &hash, x->args[i]);
        deleted += is_there && object_del(&hash, SPACE_FIELD, x->args[i]);
    }
    if (deleted > 0)
        changed(x, &hash, EVENT_HASH, "hdel");
    object_close(&hash);
}

/* What HGETEX and HSETEX may do with deadlines. */
struct expiry {
    enum { LEAVE, PERSIST, KEEP, SET } what;
    int64_t when;
};

static const struct {
    const char *word;
    bool seconds, relative;
} expiries[] = {
    {"ex", true, true}, {"px", false, true}, {"exat", true, false}, {"pxat", false, false}};

static bool is_expiry(const struct exec *x, uint32_t n)
{
    for (size_t i = 0; i < ARRAY_COUNT(expiries); i++)
        if (arg_is(x, n, expiries[i].word))
            return true;
    return false;
}

/* EX seconds and the like at n. Returns how many words it has: 0, there is none; false: replied. */
static bool parse_expiry(struct exec *x, uint32_t n, struct expiry *e, uint32_t *words)
{
    *words = 0;
    for (size_t i = 0; i < ARRAY_COUNT(expiries); i++) {
        if (!arg_is(x, n, expiries[i].word))
            continue;
        if (n + 1 >= x->arg_count) {
            reply_error(x, "ERR missing expire time");
            return false;
        }
        e->what = SET;
        *words = 2;
        return arg_field_deadline(x, n + 1, expiries[i].seconds, expiries[i].relative, &e->when);
    }
    return true;
}

static enum outcome change_deadline(struct exec *x, struct object *hash, struct bytes field,
                                    const struct expiry *e)
{
    if (e->what == SET)
        return set_deadline(x, hash, field, e->when);
    if (e->what != PERSIST || object_field_deadline(hash, field) == 0)
        return NOT_MET;
    object_set_field_deadline(hash, field, 0);
    return DONE;
}

/* What HGETEX and HSETEX are asked for, in any order. */
struct field_request {
    struct fields fields;
    bool if_none, if_all;    /* FNX, FXX: none of the fields is there, or all are */
    bool if_new, if_there;   /* NX, XX, as in Valkey: the key is not there, or is */
    struct expiry expiry;
};

/* Below LEVEL_ANY_ORDER HSETEX takes FIELDS as the last option only. */
static bool parse_last_pairs(struct exec *x, uint32_t n, struct field_request *r)
{
    static const int64_t range[] = {1, INT32_MAX};
    int64_t count;
    r->fields.first = n + 2;
    r->fields.end = x->arg_count;
    if (n + 3 >= x->arg_count) {
        reply_wrong_arity(x);
        return false;
    }
    if (!arg_int64_range(x, n + 1, range, &count, "ERR invalid number of fields"))
        return false;
    if ((int64_t)x->arg_count - r->fields.first == 2 * count)
        return true;
    reply_wrong_arity(x);
    return false;
}

/* FNX, FXX, NX or XX at n. *is_one: it is one of them. False: it replied. */
static bool parse_field_condition(struct exec *x, uint32_t n, struct field_request *r,
                                  bool *is_one)
{
    const bool is_new = arg_is_at(x, n, "nx", LEVEL_ANY_ORDER);
    const bool is_there = arg_is_at(x, n, "xx", LEVEL_ANY_ORDER);
    const bool is_none = arg_is(x, n, "fnx"), is_all = arg_is(x, n, "fxx");
    *is_one = is_new || is_there || is_none || is_all;
    if ((is_none || is_all) && (r->if_none || r->if_all)) {
        reply_error(x, "ERR Only one of FXX or FNX arguments can be specified");
        return false;
    }
    r->if_none = r->if_none || is_none;
    r->if_all = r->if_all || is_all;
    r->if_new = r->if_new || is_new;
    r->if_there = r->if_there || is_there;
    if (r->if_new && r->if_there)
        reply_syntax_error(x);
    return !(r->if_new && r->if_there);
}

/* EX and its kin, or the one of HGETEX or HSETEX that needs no time. Returns the words it has. */
static bool parse_one_expiry(struct exec *x, uint32_t n, struct field_request *r, uint32_t *words)
{
    const bool sets = r->fields.step == 2, had_one = r->expiry.what != LEAVE;
    const bool is_word = arg_is(x, n, sets ? "keepttl" : "persist");
    struct expiry e = {is_word ? sets ? KEEP : PERSIST : LEAVE, 0};
    *words = 1;
    if (!is_word && !(had_one && x->level >= LEVEL_ANY_ORDER) && !parse_expiry(x, n, &e, words))
        return false;
    if (e.what == LEAVE && !(had_one && is_expiry(x, n))) {
        reply_unknown_argument(x, n);
        return false;
    }
    if (had_one && !(is_word && e.what == r->expiry.what && args_are_of_source(x))) {
        reply_errorf(x, "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified",
                     sets ? "KEEPTTL" : "PERSIST");
        return false;
    }
    r->expiry = e;
    return true;
}

static bool parse_field_request(struct exec *x, struct field_request *r)
{
    uint32_t words;
    uint32_t last_expiry = 0; /* of a source: Valkey takes several, and reads only that one */
    for (uint32_t n = 2; n < x->arg_count;) {
        bool is_condition = false;
        words = 1;
        if (arg_is(x, n, "fields")) {
            if (x->level < LEVEL_ANY_ORDER)
                return parse_last_pairs(x, n, r);
            if (n + 1 == x->arg_count) {
                reply_wrong_arity(x);
                return false;
            }
            if (!arg_counted_fields(x, n, "ERR invalid number of fields", &r->fields))
                return false;
            n = r->fields.end;
            continue;
        }
        if (r->fields.step == 2 && !parse_field_condition(x, n, r, &is_condition))
            return false;
        if (args_are_of_source(x) && is_expiry(x, n)) {
            last_expiry = n;
            words = 2;
        } else if (!is_condition && !parse_one_expiry(x, n, r, &words)) {
            return false;
        }
        n += words;
    }
    if (last_expiry != 0 && !parse_one_expiry(x, last_expiry, r, &words))
        return false;
    if (r->fields.first == 0)
        reply_wrong_arity(x);
    return r->fields.first != 0;
}

/* HGETEX below LEVEL_ANY_ORDER: an expiry, if any, then FIELDS. */
static bool parse_expiry_then_fields(struct exec *x, struct field_request *r)
{
    uint32_t words;
    if (!parse_expiry(x, 2, &r->expiry, &words))
        return false;
    if (arg_is(x, 2, "persist")) {
        r->expiry.what = PERSIST;
        words = 1;
    }
    r->fields.end = x->arg_count;
    return arg_fields(x, 2 + words, NOT_POSITIVE, &r->fields.first);
}

/* HGETEX key [EX seconds | PX ms | EXAT seconds | PXAT ms | PERSIST] FIELDS count field ... */
static void hgetex(struct exec *x)
{
    struct object hash;
    struct field_request r = {.fields.step = 1};
    if (!open_key(x, 1, TYPE_HASH, &hash))
        return;
    if (!(x->level < LEVEL_ANY_ORDER ? parse_expiry_then_fields : parse_field_request)(x, &r)) {
        object_close(&hash);
        return;
    }
    uint32_t set = 0, deleted = 0;
    reply_array(x, r.fields.end - r.fields.first);
    for (uint32_t i = r.fields.first; i < r.fields.end; i++) {
        const bool is_there = has_field(&hash, x->args[i]);
        hash_reply_field(x, &hash, x->args[i]);
        const enum outcome outcome =
            is_there ? change_deadline(x, &hash, x->args[i], &r.expiry) : NO_FIELD;
        set += outcome == DONE;
        deleted += outcome == DELETED;
    }
    if (set + deleted > 0)
        changed(x, &hash, EVENT_HASH,
                deleted > 0 ? "hdel" : r.expiry.what == PERSIST ? "hpersist" : "hexpire");
    object_close(&hash);
}

static bool may_set(const struct exec *x, const struct field_request *r, struct object *hash)
{
    if (hash->existed ? r->if_new : r->if_there)
        return false;
    for (uint32_t i = r->fields.first; i < r->fields.end && (r->if_none || r->if_all); i += 2)
        if (has_field(hash, x->args[i]) == r->if_none)
            return false;
    return true;
}

/* The fields are there by now. */
static void expire_pairs(struct exec *x, const struct field_request *r, struct object *hash)
{
    bool deleted = false;
    for (uint32_t i = r->fields.first; i < r->fields.end; i += 2)
        if (set_deadline(x, hash, x->args[i], r->expiry.when) == DELETED)
            deleted = true;
    changed(x, hash, EVENT_HASH, deleted ? "hdel" : "hexpire");
}

/* HSETEX key [NX | XX] [FNX | FXX] [EX seconds | PX ms | EXAT seconds | PXAT ms | KEEPTTL]
 *     FIELDS count field value ... -> 1 if set */
static void hsetex(struct exec *x)
{
    struct field_request r = {.fields.step = 2};
    struct object hash;
    if (!parse_field_request(x, &r) || !hash_open_write(x, &hash))
        return;
    const bool sets = may_set(x, &r, &hash);
    if (sets) {
        for (uint32_t i = r.fields.first; i < r.fields.end; i += 2) {
            hash_put(x, &hash, x->args[i], x->args[i + 1]);
            if (r.expiry.what == LEAVE)
                object_set_field_deadline(&hash, x->args[i], 0);
        }
        changed(x, &hash, EVENT_HASH, "hset");
        if (r.expiry.what == SET)
            expire_pairs(x, &r, &hash);
    }
    object_close(&hash);
    reply_int64(x, sets);
}

/* Not in Redis 7.0's table, and so not in tests/unit/command/info.txt. */
const struct command hash_expire_commands[] = {
    {.name = "hexpire", .run = hexpire, .arity = -6, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)}, .elements = {.first = 5, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "Lets fields expire in some seconds."},
    {.name = "hexpireat", .run = hexpireat, .arity = -6,
     .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)}, .elements = {.first = 5, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "Sets the second at which fields expire."},
    {.name = "hexpiretime", .run = hexpiretime, .arity = -5, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .elements = {.first = 4, .step = 1, .of_deadlines = true},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "The second at which fields expire."},
    {.name = "hgetdel", .run = hgetdel, .arity = -5, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE)}, .elements = {.first = 4, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "8.0.0", .complexity = "O(N)",
     .summary = "The values of fields, which are deleted."},
    {.name = "hgetex", .run = hgetex, .arity = -5, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE)}, .elements = {.first = 4, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "8.0.0", .complexity = "O(N)",
     .summary = "The values of fields; may change when they expire."},
    {.name = "hpersist", .run = hpersist, .arity = -5, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)}, .elements = {.first = 4, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "Fields expire no longer."},
    {.name = "hpexpire", .run = hpexpire, .arity = -6, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)}, .elements = {.first = 5, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "Lets fields expire in some milliseconds."},
    {.name = "hpexpireat", .run = hpexpireat, .arity = -6,
     .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)}, .elements = {.first = 5, .step = 1},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "Sets the millisecond at which fields expire."},
    {.name = "hpexpiretime", .run = hpexpiretime, .arity = -5, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .elements = {.first = 4, .step = 1, .of_deadlines = true},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "The millisecond at which fields expire."},
    {.name = "hpttl", .run = hpttl, .arity = -5, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .elements = {.first = 4, .step = 1, .of_deadlines = true},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "How many milliseconds fields have left.", .tips = "nondeterministic_output"},
    {.name = "hsetex", .run = hsetex, .arity = -6, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .elements = {.first = 4, .step = 2, .after_fields = true},
     .acl = ACL_HASH, .group = "hash", .since = "8.0.0", .complexity = "O(N)",
     .summary = "Sets fields, and when they expire."},
    {.name = "httl", .run = httl, .arity = -5, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .elements = {.first = 4, .step = 1, .of_deadlines = true},
     .acl = ACL_HASH, .group = "hash", .since = "7.4.0", .complexity = "O(N)",
     .summary = "How many seconds fields have left.", .tips = "nondeterministic_output"},
    {.name = NULL},
};
