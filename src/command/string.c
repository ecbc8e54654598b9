/* string.c -- GET, SET and what else reads and writes whole strings or parts of them. */

#include "command/string.h"

#include <stdckdint.h>

#include "command/bits.h"
#include "command/long_read.h"
#include "command/room.h"
#include "command/settings.h"
#include "command/table.h"

enum set_flags {
    SET_NX = 1 << 0,
    SET_XX = 1 << 1,
    SET_GET = 1 << 2,
    SET_KEEP_TTL = 1 << 3,
    SET_PERSIST = 1 << 4,
    SET_EX = 1 << 5,
    SET_PX = 1 << 6,
    SET_EXAT = 1 << 7,
    SET_PXAT = 1 << 8,
};

#define SET_EXPIRY (SET_EX | SET_PX | SET_EXAT | SET_PXAT)

struct set_options {
    uint32_t flags;
    uint32_t expiry; /* argument: its number */
    enum value_condition condition;
    uint32_t compared; /* argument: what the condition compares with */
};

uint64_t string_size_max(const struct exec *x)
{
    return MIN(x->settings->proto_max_bulk_len, CACHE_VALUE_MAX - BITS_MAX / 8);
}

bool string_may_grow(struct exec *x, size_t size, size_t more)
{
    size_t total;
    if (!ckd_add(&total, size, more) && total <= string_size_max(x))
        return true;
    reply_error(x, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
    return false;
}

bool arg_deadline(struct exec *x, uint32_t n, bool seconds, bool relative, uint64_t *deadline_ms)
{
    int64_t when;
    if (!arg_int64(x, n, &when))
        return false;
    const int64_t now = (int64_t)keyspace_now(x->keyspace);
    if (when > 0 && !(seconds && ckd_mul(&when, when, 1000)) &&
        !(relative && ckd_add(&when, when, now))) {
        *deadline_ms = (uint64_t)when;
        return true;
    }
    reply_errorf(x, "ERR invalid expire time in '%s' command", x->command->name);
    return false;
}

/* --- options of SET and GETEX ----------------------------------------------------------------- */

/* What an option means, and which it does not go with. */
static const struct set_word {
    const char *word;
    uint32_t flag, excludes;
    bool of_set, of_getex, has_value;
} set_words[] = {
    {"nx", SET_NX, SET_XX, true, false, false},
    {"xx", SET_XX, SET_NX, true, false, false},
    {"get", SET_GET, 0, true, false, false},
    {"keepttl", SET_KEEP_TTL, SET_PERSIST | SET_EXPIRY, true, false, false},
    {"persist", SET_PERSIST, SET_KEEP_TTL | SET_EXPIRY, false, true, false},
    {"ex", SET_EX, SET_KEEP_TTL | SET_PERSIST | (SET_EXPIRY & ~SET_EX), true, true, true},
    {"px", SET_PX, SET_KEEP_TTL | SET_PERSIST | (SET_EXPIRY & ~SET_PX), true, true, true},
    {"exat", SET_EXAT, SET_KEEP_TTL | SET_PERSIST | (SET_EXPIRY & ~SET_EXAT), true, true, true},
    {"pxat", SET_PXAT, SET_KEEP_TTL | SET_PERSIST | (SET_EXPIRY & ~SET_PXAT), true, true, true},
};

static const struct set_word *find_word(const struct exec *x, uint32_t n, bool is_set)
{
    for (size_t i = 0; i < ARRAY_COUNT(set_words); i++)
        if ((is_set ? set_words[i].of_set : set_words[i].of_getex) &&
            arg_is(x, n, set_words[i].word))
            return &set_words[i];
    return NULL;
}

/* IFEQ and its kin at *n. As in Redis NX and XX may follow them, but not stand before. */
static bool take_condition(struct exec *x, uint32_t *n, struct set_options *o)
{
    enum value_condition condition;
    if (!arg_value_condition(x, *n, &condition) || *n + 1 == x->arg_count ||
        (o->flags & (SET_NX | SET_XX)) ||
        (o->condition != IF_ALWAYS && o->condition != condition))
        return false;
    o->condition = condition;
    o->compared = ++*n;
    return true;
}

/* Options from argument n on. */
static bool parse_options(struct exec *x, uint32_t n, bool is_set, struct set_options *o)
{
    *o = (struct set_options){0};
    for (; n < x->arg_count; n++) {
        const struct set_word *word = find_word(x, n, is_set);
        if (word == NULL && is_set && take_condition(x, &n, o))
            continue;
        /* Of "EX 1 EX 2" a source passes on "EX 1 PXAT t". */
        if (word != NULL && (word->flag & SET_EXPIRY) && args_are_of_source(x))
            o->flags &= ~(uint32_t)SET_EXPIRY;
        if (word == NULL || (o->flags & word->excludes) ||
            (word->has_value && n + 1 == x->arg_count)) {
            reply_syntax_error(x);
            return false;
        }
        o->flags |= word->flag;
        if (word->has_value)
            o->expiry = ++n;
    }
    return true;
}

static bool options_deadline(struct exec *x, const struct set_options *o, uint64_t *deadline_ms)
{
    *deadline_ms = 0;
    if (!(o->flags & SET_EXPIRY))
        return true;
    return arg_deadline(x, o->expiry, o->flags & (SET_EX | SET_EXAT), o->flags & (SET_EX | SET_PX),
                        deadline_ms);
}

/* --- GET and its kin -------------------------------------------------------------------------- */

bool string_reply_value(struct exec *x, uint32_t n)
{
    struct object o;
    if (!open_key(x, n, TYPE_STRING, &o))
        return false;
    if (o.type == TYPE_NONE)
        reply_null(x);
    else if (!long_read_takes_part(x, &o, o.count))
        reply_string(x, &o);
    object_close(&o);
    return true;
}

/* GET key */
static void get(struct exec *x)
{
    string_reply_value(x, 1);
}

/* For a write that replies with the value: INFO counts it among the reads. */
static bool open_value(struct exec *x, struct object *o)
{
    keyspace_count_lookups(x->keyspace, x->client != NULL);
    const bool is_open = open_key(x, 1, TYPE_STRING, o);
    keyspace_count_lookups(x->keyspace, false);
    return is_open;
}

static bool open_value_or_null(struct exec *x, struct object *o)
{
    return open_value(x, o) && found_or_null(x, o);
}

/* The whole reply of such a write, before it changes o. */
static void reply_old_value(struct exec *x, struct object *o)
{
    if (!long_read_takes_value(x, o, get))
        reply_string(x, o);
}

/* GETDEL key */
static void getdel(struct exec *x)
{
    struct object o;
    if (!open_value_or_null(x, &o))
        return;
    reply_old_value(x, &o);
    delete_key(x, &o);
    object_close(&o);
}

/* GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] */
static void getex(struct exec *x)
{
    struct set_options options;
    if (!parse_options(x, 2, false, &options))
        return;
    const uint32_t flags = options.flags;
    struct object o;
    if (!open_value_or_null(x, &o))
        return;
    uint64_t deadline;
    if (!options_deadline(x, &options, &deadline)) {
        object_close(&o);
        return;
    }
    reply_old_value(x, &o);
    if ((flags & (SET_EXAT | SET_PXAT)) && keyspace_is_past(x->keyspace, (int64_t)deadline)) {
        delete_key(x, &o);
    } else if (flags & SET_EXPIRY) {
        object_set_deadline(&o, deadline);
        changed(x, &o, EVENT_GENERIC, "expire");
    } else if ((flags & SET_PERSIST) && o.deadline != 0) {
        object_set_deadline(&o, 0);
        changed(x, &o, EVENT_GENERIC, "persist");
    }
    object_close(&o);
}

/* MGET key ...; null for what is no string */
static void mget(struct exec *x)
{
    struct lookups keys = lookups_of_args(x);
    reply_array(x, x->arg_count - 1);
    for (uint32_t i = 1; i < x->arg_count && !room_is_over(x) && lookups_go_on(x, &keys); i++) {
        struct object o;
        object_open(x->keyspace, x->db, x->args[i], &o);
        if (o.type != TYPE_STRING)
            reply_null(x);
        else if (lookups_read_string(x, &keys, object_string_size(&o)))
            reply_string_range(x, &o, 0, object_string_size(&o));
        object_close(&o);
    }
}

/* STRLEN key */
static void run_strlen(struct exec *x)
{
    struct object o;
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    reply_int64(x, o.type == TYPE_NONE ? 0 : (int64_t)object_string_size(&o));
    object_close(&o);
}

/* start and end, negative ones counted from the end of size bytes, as offset and count. False: the
 * range is empty. */
static bool range_of(int64_t start, int64_t end, size_t size, size_t *offset, size_t *count)
{
    const int64_t length = (int64_t)size;
    if (start < 0 && end < 0 && start > end)
        return false;
    start = MAX(start < 0 ? start + length : start, 0);
    end = MAX(end < 0 ? end + length : end, 0);
    end = MIN(end, length - 1);
    if (length == 0 || start > end)
        return false;
    *offset = (size_t)start;
    *count = (size_t)(end - start + 1);
    return true;
}

/* GETRANGE key start end */
static void getrange(struct exec *x)
{
    int64_t start, end;
    struct object o;
    if (!arg_int64(x, 2, &start) || !arg_int64(x, 3, &end) || !open_key(x, 1, TYPE_STRING, &o))
        return;
    size_t offset, count;
    if (o.type == TYPE_NONE || !range_of(start, end, object_string_size(&o), &offset, &count))
        reply_bulk(x, BYTES_NONE);
    else if (!long_read_takes_part(x, &o, count))
        reply_string_range(x, &o, offset, count);
    object_close(&o);
}

/* --- SET and its kin -------------------------------------------------------------------------- */

/* o becomes the string value, whatever it was; its deadline goes unless keep_ttl. */
static void put_string(struct exec *x, struct object *o, struct bytes value, bool keep_ttl,
                       uint64_t deadline)
{
    const uint64_t kept = keep_ttl ? o->deadline : 0;
    const bool overwrites = o->type != TYPE_NONE;
    if (overwrites && o->type != TYPE_STRING)
        object_delete(o);
    if (o->type == TYPE_NONE)
        object_create(o, TYPE_STRING, ENCODING_RAW);
    object_set_string(o, value);
    object_set_deadline(o, deadline != 0 ? deadline : kept);
    object_save(o);
    if (!overwrites)
        key_event(x, EVENT_NEW, "new", x->db, o->name);
}

static void set_key(struct exec *x, struct object *o, struct bytes value, bool keep_ttl,
                    uint64_t deadline)
{
    put_string(x, o, value, keep_ttl, deadline);
    key_event(x, EVENT_STRING, "set", x->db, o->name);
    if (deadline != 0)
        key_event(x, EVENT_GENERIC, "expire", x->db, o->name);
}

/* Whether the options keep o from being set. false: one makes no sense, and the error is the
 * reply. */
static bool is_refused(struct exec *x, struct object *o, const struct set_options *options,
                       bool *refused)
{
    const enum value_condition condition = options->condition;
    if (o->type == TYPE_NONE) {
        *refused = (options->flags & SET_XX) || condition == IF_EQUAL || condition == IF_DIGEST;
        return true;
    }
    bool holds = !(options->flags & SET_NX);
    if (holds && condition != IF_ALWAYS &&
        !value_condition_holds(x, o, condition, options->compared, &holds))
        return false;
    *refused = !holds;
    return true;
}

/* SET key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET]
 * [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] */
static void set(struct exec *x)
{
    struct set_options options;
    uint64_t deadline;
    struct object o;
    if (!parse_options(x, 3, true, &options) || !options_deadline(x, &options, &deadline))
        return;
    const uint32_t flags = options.flags;
    const bool is_any =
        !(flags & SET_GET) && (options.condition == IF_ALWAYS || (flags & SET_NX));
    bool refused;
    if (!(is_any ? open_key(x, 1, TYPE_NONE, &o) : open_value(x, &o)))
        return;
    if (!is_refused(x, &o, &options, &refused)) {
        object_close(&o);
        return;
    }
    const bool exists = o.type != TYPE_NONE;
    if (flags & SET_GET) {
        if (!exists)
            reply_null(x);
        else
            reply_old_value(x, &o);
    } else if (refused) {
        reply_null(x);
    }
    if (!refused) {
        set_key(x, &o, x->args[2], flags & SET_KEEP_TTL, deadline);
        if (!(flags & SET_GET))
            reply_ok(x);
    }
    object_close(&o);
}

/* SETNX key value */
static void setnx(struct exec *x)
{
    struct object o;
    open_key(x, 1, TYPE_NONE, &o);
    const bool absent = o.type == TYPE_NONE;
    if (absent)
        set_key(x, &o, x->args[2], false, 0);
    object_close(&o);
    reply_int64(x, absent);
}

static void set_with_expiry(struct exec *x, bool seconds)
{
    uint64_t deadline;
    if (!arg_deadline(x, 2, seconds, true, &deadline))
        return;
    struct object o;
    open_key(x, 1, TYPE_NONE, &o);
    set_key(x, &o, x->args[3], false, deadline);
    object_close(&o);
    reply_ok(x);
}

/* SETEX key seconds value */
static void setex(struct exec *x)
{
    set_with_expiry(x, true);
}

/* PSETEX key milliseconds value */
static void psetex(struct exec *x)
{
    set_with_expiry(x, false);
}

/* GETSET key value */
static void getset(struct exec *x)
{
    struct object o;
    if (!open_value(x, &o))
        return;
    if (o.type == TYPE_NONE)
        reply_null(x);
    else
        reply_old_value(x, &o);
    set_key(x, &o, x->args[2], false, 0);
    object_close(&o);
}

static void set_pairs(struct exec *x)
{
    for (uint32_t i = 1; i < x->arg_count; i += 2) {
        struct object o;
        open_key(x, i, TYPE_NONE, &o);
        set_key(x, &o, x->args[i + 1], false, 0);
        object_close(&o);
    }
}

/* MSET key value ... */
static void mset(struct exec *x)
{
    if (x->arg_count % 2 == 0) {
        reply_wrong_arity(x);
        return;
    }
    set_pairs(x);
    reply_ok(x);
}

/* MSETNX key value ... -> 1, or 0 if any of the keys exists */
static void msetnx(struct exec *x)
{
    if (x->arg_count % 2 == 0) {
        reply_wrong_arity(x);
        return;
    }
    for (uint32_t i = 1; i < x->arg_count; i += 2) {
        struct object o;
        const bool exists = object_open(x->keyspace, x->db, x->args[i], &o);
        object_close(&o);
        if (exists) {
            reply_int64(x, 0);
            return;
        }
    }
    set_pairs(x);
    reply_int64(x, 1);
}

/* The number of pairs at argument 1, which stand behind it. */
static bool parse_pairs(struct exec *x, uint32_t *pairs)
{
    static const int64_t range[] = {1, INT32_MAX};
    int64_t count;
    if (!arg_int64_range(x, 1, range, &count, "ERR invalid numkeys value"))
        return false;
    *pairs = (uint32_t)count;
    if (count <= (x->arg_count - 2) / 2)
        return true;
    reply_error(x, "ERR wrong number of key-value pairs");
    return false;
}

static bool pairs_may_be_set(struct exec *x, uint32_t pairs, uint32_t flags)
{
    for (uint32_t i = 0; i < pairs && (flags & (SET_NX | SET_XX)); i++) {
        struct object o;
        const bool exists = object_open(x->keyspace, x->db, x->args[2 + 2 * i], &o);
        object_close(&o);
        if (exists == ((flags & SET_NX) != 0))
            return false;
    }
    return true;
}

/* MSETEX count key value ... [NX | XX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL] -> 1, or 0 if a
 * key keeps all from being set */
static void msetex(struct exec *x)
{
    struct set_options options;
    uint64_t deadline;
    uint32_t pairs;
    if (!parse_pairs(x, &pairs) || !parse_options(x, 2 + 2 * pairs, true, &options))
        return;
    if ((options.flags & SET_GET) || options.condition != IF_ALWAYS) {
        reply_syntax_error(x);
        return;
    }
    if (!options_deadline(x, &options, &deadline))
        return;
    const bool sets = pairs_may_be_set(x, pairs, options.flags);
    for (uint32_t i = 0; i < pairs && sets; i++) {
        struct object o;
        open_key(x, 2 + 2 * i, TYPE_NONE, &o);
        put_string(x, &o, x->args[3 + 2 * i], options.flags & SET_KEEP_TTL, deadline);
        if (deadline != 0)
            key_event(x, EVENT_GENERIC, "expire", x->db, o.name);
        key_event(x, EVENT_STRING, "set", x->db, o.name);
        object_close(&o);
    }
    reply_int64(x, sets);
}

/* APPEND key value -> the new length */
static void append(struct exec *x)
{
    struct object o;
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    size_t size = x->args[2].size;
    if (o.type == TYPE_NONE) {
        object_create(&o, TYPE_STRING, ENCODING_RAW);
        object_set_string(&o, x->args[2]);
        changed(x, &o, EVENT_STRING, "append");
        reply_int64(x, (int64_t)size);
    } else if (string_may_grow(x, object_string_size(&o), size)) {
        size += object_string_size(&o);
        object_write_string(&o, object_string_size(&o), x->args[2]);
        o.encoding = ENCODING_RAW; /* also if nothing was appended */
        o.dirty = true;
        changed(x, &o, EVENT_STRING, "append");
        reply_int64(x, (int64_t)size);
    }
    object_close(&o);
}

/* SETRANGE key offset value -> the new length */
static void setrange(struct exec *x)
{
    int64_t offset;
    struct object o;
    if (!arg_int64(x, 2, &offset))
        return;
    if (offset < 0) {
        reply_error(x, "ERR offset is out of range");
        return;
    }
    if (!open_key(x, 1, TYPE_STRING, &o))
        return;
    const struct bytes value = x->args[3];
    const bool exists = o.type != TYPE_NONE;
    if (value.size == 0) {
        reply_int64(x, exists ? (int64_t)object_string_size(&o) : 0);
    } else if (string_may_grow(x, (size_t)offset, value.size)) {
        if (!exists)
            object_create(&o, TYPE_STRING, ENCODING_RAW);
        object_write_string(&o, (size_t)offset, value);
        changed(x, &o, EVENT_STRING, "setrange");
        reply_int64(x, (int64_t)object_string_size(&o));
    }
    object_close(&o);
}

const struct command string_commands[] = {
    {.name = "append", .run = append, .arity = 3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_INSERT)},
     .reads_like = "getrange $1 -1 -1",
     .acl = ACL_STRING, .group = "string", .since = "2.0.0", .complexity = "O(1)",
     .summary = "Appends to a string, which is created when absent."},
    {.name = "get", .run = get, .arity = 2, .flags = CMD_READ | CMD_FAST, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_STRING, .group = "string", .since = "1.0.0", .complexity = "O(1)",
     .summary = "The value of a string."},
    {.name = "getdel", .run = getdel, .arity = 2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .reads_like = "get $1",
     .acl = ACL_STRING, .group = "string", .since = "6.2.0", .complexity = "O(1)",
     .summary = "The value of a string, which is deleted."},
    {.name = "getex", .run = getex, .arity = -2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE,
         .note = "RW and UPDATE because it changes the TTL")},
     .reads_like = "get $1",
     .acl = ACL_STRING, .group = "string", .since = "6.2.0", .complexity = "O(1)",
     .summary = "The value of a string, whose expiry is set or taken off."},
    {.name = "getrange", .run = getrange, .arity = 4, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_STRING, .group = "string", .since = "2.4.0", .complexity = "O(N)",
     .summary = "A part of a string."},
    {.name = "getset", .run = getset, .arity = 3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE)},
     .reads_like = "get $1",
     .acl = ACL_STRING, .group = "string", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Sets a string and gives its former value.",
     .deprecated_since = "6.2.0", .replaced_by = "`SET` with the `!GET` argument"},
    {.name = "mget", .run = mget, .arity = -2, .flags = CMD_READ | CMD_FAST, .walks = true,
     .keys = {KEY_RANGE(1, -1, 1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_STRING, .group = "string", .since = "1.0.0", .complexity = "O(N)",
     .summary = "The values of several strings.", .tips = "request_policy:multi_shard"},
    {.name = "mset", .run = mset, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY_RANGE(1, -1, 2, KEY_OW | KEY_UPDATE)},
     .acl = ACL_STRING, .group = "string", .since = "1.0.1", .complexity = "O(N)",
     .summary = "Sets several strings at once.",
     .tips = "request_policy:multi_shard response_policy:all_succeeded"},
    {.name = "msetex", .run = msetex, .arity = -4, .level = 4,
     .flags = CMD_WRITE | CMD_DENY_OOM | CMD_MOVABLE_KEYS,
     .keys = {KEY_COUNTED_PAIRS(1, KEY_OW | KEY_UPDATE)},
     .acl = ACL_STRING, .group = "string", .since = "8.4.0", .complexity = "O(N)",
     .summary = "Sets several strings at once, with one expiry and one condition.",
     .tips = "request_policy:multi_shard response_policy:all_succeeded"},
    {.name = "msetnx", .run = msetnx, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY_RANGE(1, -1, 2, KEY_OW | KEY_INSERT)},
     .acl = ACL_STRING, .group = "string", .since = "1.0.1", .complexity = "O(N)",
     .summary = "Sets several strings, provided that none of the keys exists.",
     .tips = "request_policy:multi_shard response_policy:agg_min"},
    {.name = "psetex", .run = psetex, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_OW | KEY_UPDATE)},
     .acl = ACL_STRING, .group = "string", .since = "2.6.0", .complexity = "O(1)",
     .summary = "Sets a string that expires, in milliseconds."},
    {.name = "set", .run = set, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE | KEY_VARIABLE,
         .note = "RW and ACCESS due to the optional `GET` argument")},
     .reads_like = "digest $1", .reads_much = compares_long_value, .is_mostly_small = true,
     .acl = ACL_STRING, .group = "string", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Sets a string, with options for expiry and conditions."},
    {.name = "setex", .run = setex, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_OW | KEY_UPDATE)},
     .acl = ACL_STRING, .group = "string", .since = "2.0.0", .complexity = "O(1)",
     .summary = "Sets a string that expires, in seconds."},
    {.name = "setnx", .run = setnx, .arity = 3, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_OW | KEY_INSERT)},
     .acl = ACL_STRING, .group = "string", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Sets a string if the key does not exist."},
    {.name = "setrange", .run = setrange, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)},
     .reads_like = "getrange $1 $2 $2",
     .acl = ACL_STRING, .group = "string", .since = "2.2.0", .complexity = "O(1)",
     .summary = "Overwrites a string from an offset on."},
    {.name = "strlen", .run = run_strlen, .arity = 2, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO)},
     .acl = ACL_STRING, .group = "string", .since = "2.2.0", .complexity = "O(1)",
     .summary = "The length of a string."},
    {.name = "substr", .run = getrange, .arity = 4, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_STRING, .group = "string", .since = "1.0.0", .complexity = "O(N)",
     .summary = "A part of a string; the old name of GETRANGE.",
     .deprecated_since = "2.0.0", .replaced_by = "`GETRANGE`"},
    {.name = NULL},
};
