/* generic.c -- commands for keys of any type: DEL, RENAME, COPY, SCAN, OBJECT ... */

#include <stdlib.h>

#include "command/args.h"
#include "command/glob.h"
#include "command/keyspec.h"
#include "command/long_read.h"
#include "command/rehearsal.h"
#include "command/room.h"
#include "command/scan.h"
#include "command/settings.h"
#include "command/table.h"
#include "keyspace/find.h"

#define SHARED_INTEGERS 10000 /* Redis shares the objects of 0 .. 9999 */

static const char same_object[] = "ERR source and destination objects are the same";

/* --- DEL, EXISTS, TYPE, TOUCH ----------------------------------------------------------------- */

/* DEL key ... -> how many there were */
static void del(struct exec *x)
{
    int64_t count = 0;
    for (uint32_t i = 1; i < x->arg_count; i++) {
        struct object o;
        if (object_open(x->keyspace, x->db, x->args[i], &o)) {
            delete_key(x, &o);
            count++;
        }
        object_close(&o);
    }
    reply_int64(x, count);
}

/* UNLINK key ...: DEL already leaves the work to the graveyard */
static void unlink_keys(struct exec *x)
{
    del(x);
}

/* EXISTS key ..., TOUCH key ...; a key named twice counts twice */
static void exists(struct exec *x)
{
    int64_t count = 0;
    struct lookups keys = lookups_of_args(x);
    for (uint32_t i = 1; i < x->arg_count && lookups_go_on(x, &keys); i++) {
        struct object o;
        count += object_open(x->keyspace, x->db, x->args[i], &o);
        object_close(&o);
    }
    reply_int64(x, count);
}

/* TYPE key */
static void type(struct exec *x)
{
    struct object o;
    object_open(x->keyspace, x->db, x->args[1], &o);
    reply_simple(x, type_name(o.type));
    object_close(&o);
}

/* --- RENAME, MOVE, COPY ----------------------------------------------------------------------- */

static bool is_there(struct exec *x, uint32_t db, struct bytes name)
{
    struct object o;
    const bool there = object_open(x->keyspace, db, name, &o);
    object_close(&o);
    return there;
}

/* Renames args[1] to args[2]; false: the new name is taken, or it has replied with an error. */
static bool rename_to(struct exec *x, bool over_others)
{
    const struct bytes from = x->args[1], to = x->args[2];
    struct object o;
    if (!object_open(x->keyspace, x->db, from, &o)) {
        object_close(&o);
        reply_no_such_key(x);
        return false;
    }
    const bool same = bytes_equal(from, to);
    const bool done = over_others || (!same && !is_there(x, x->db, to));
    if (done && !same) {
        object_rename(&o, x->db, to);
        key_event(x, EVENT_NEW, "new", x->db, to);
        key_event(x, EVENT_GENERIC, "rename_from", x->db, from);
        key_event(x, EVENT_GENERIC, "rename_to", x->db, to);
    }
    object_close(&o);
    if (over_others)
        reply_ok(x);
    else
        reply_int64(x, done);
    return done;
}

/* RENAME key newkey */
static void rename_key(struct exec *x)
{
    rename_to(x, true);
}

/* RENAMENX key newkey */
static void renamenx(struct exec *x)
{
    rename_to(x, false);
}

/* MOVE key db -> 1 if moved */
static void move(struct exec *x)
{
    int64_t number;
    uint32_t db;
    if (!arg_int32(x, 2, NULL, &number) || !database_of(x, number, &db))
        return;
    if (db == x->db) {
        reply_error(x, same_object);
        return;
    }
    struct object o;
    const bool done = object_open(x->keyspace, x->db, x->args[1], &o) &&
                      !is_there(x, db, x->args[1]);
    if (done) {
        object_rename(&o, db, x->args[1]);
        key_event(x, EVENT_NEW, "new", db, x->args[1]);
        key_event(x, EVENT_GENERIC, "move_from", x->db, x->args[1]);
        key_event(x, EVENT_GENERIC, "move_to", db, x->args[1]);
    }
    object_close(&o);
    reply_int64(x, done);
}

/* Feature level from which on the reason is that of a command that works elsewhere: a script may
 * keep what it says. */
#define MIGRATE_LEVEL_WORKS 6

/* MIGRATE host port key db timeout ... in a transaction or script: what there is to move would be
 * deleted here by the log, on the word of a server outside of it. Alone the origin runs it. */
static void migrate(struct exec *x)
{
    struct key_list keys;
    if (!keyspec_extract(x, &keys)) {
        reply_syntax_error(x);
        return;
    }
    bool any = false;
    for (size_t i = 0; i < keys.count && !any; i++)
        any = is_there(x, x->db, x->args[keys.keys[i].position]);
    if (!any) {
        reply_simple(x, "NOKEY");
        return;
    }
    if (x->level >= MIGRATE_LEVEL_WORKS) {
        reply_error(x, "ERR MIGRATE cannot wait for another server inside a transaction or script");
        return;
    }
    reply_error(x, "ERR MIGRATE is not supported by AvowDB: no node can wait for another server "
                   "while it applies the log. Let a client copy keys with DUMP and RESTORE");
}

static bool parse_copy(struct exec *x, uint32_t *db, bool *replace)
{
    *db = x->db;
    *replace = false;
    for (uint32_t i = 3; i < x->arg_count; i++) {
        if (arg_is(x, i, "replace")) {
            *replace = true;
        } else if (arg_is(x, i, "db") && i + 1 < x->arg_count) {
            int64_t number;
            if (!arg_int32(x, ++i, NULL, &number) || !database_of(x, number, db))
                return false;
        } else {
            reply_syntax_error(x);
            return false;
        }
    }
    return true;
}

/* COPY source destination [DB number] [REPLACE] -> 1 if copied */
static void copy(struct exec *x)
{
    uint32_t db;
    bool replace;
    if (!parse_copy(x, &db, &replace))
        return;
    const struct bytes from = x->args[1], to = x->args[2];
    if (db == x->db && bytes_equal(from, to)) {
        reply_error(x, same_object);
        return;
    }
    struct object source;
    bool done = object_open(x->keyspace, x->db, from, &source);
    if (done && ((source.type != TYPE_STRING && !may_write_rows(x, object_count(&source))) ||
                 !room_has(x, source.size_bytes))) {
        object_close(&source);
        return;
    }
    if (done) {
        struct object old;
        if (object_open(x->keyspace, db, to, &old)) {
            done = replace;
            if (replace)
                object_delete(&old);
        }
        object_close(&old);
    }
    if (done) {
        object_copy(&source, db, to);
        key_event(x, EVENT_NEW, "new", db, to);
        key_event(x, EVENT_GENERIC, "copy_to", db, to);
    }
    object_close(&source);
    reply_int64(x, done);
}

/* --- KEYS, SCAN, RANDOMKEY -------------------------------------------------------------------- */

/* The slot of all keys that match, if the pattern is a name or has a {tag} before any special
 * byte; else -1. Always -1 in an entry, where all versions must walk alike. */
static int64_t slot_of_matches(const struct exec *x, struct bytes pattern)
{
    const struct bytes prefix = glob_prefix(pattern);
    const bool is_known = prefix.size == pattern.size || keyspace_tag(prefix).size > 0;
    return is_known && keyspace_is_read_only(x->keyspace) ? (int64_t)keyspace_slot(prefix) : -1;
}

struct positions {
    uint64_t first, end;
};

static struct positions positions_of(int64_t slot) /* -1: all */
{
    if (slot < 0)
        return (struct positions){0, UINT64_MAX};
    const uint64_t first = (uint64_t)slot << KEYSPACE_SLOT_SHIFT;
    return (struct positions){first, first + ((uint64_t)1 << KEYSPACE_SLOT_SHIFT)};
}

/* In the time of one row of a long read: rows in memory that are passed, steps of a pattern. */
#define ROWS_PASSED 4
#define PATTERN_STEPS 256

struct matching {
    struct key_search search;
    struct bytes pattern, prefix;
    uint64_t steps, steps_max;
};

static enum key_verdict judge_name(struct key_search *search, struct bytes name)
{
    struct matching *m = container_of(search, struct matching, search);
    if (!bytes_has_prefix(name, m->prefix))
        return KEY_PASSED;
    m->steps += (uint64_t)name.size * (m->pattern.size - m->prefix.size); /* at worst */
    if (m->steps + PATTERN_STEPS * search->count > m->steps_max)
        return KEY_GIVE_UP;
    return glob_match(m->pattern, name, false) ? KEY_WANTED : KEY_PASSED;
}

/* false: memory lacks some, or it would take longer than a read of so many rows. */
static bool reply_keys_in_memory(struct exec *x, uint64_t rows)
{
    struct matching m = {.search = {.judge = judge_name, .rows_max = ROWS_PASSED * rows},
                         .pattern = x->args[1],
                         .prefix = glob_prefix(x->args[1]),
                         .steps_max = PATTERN_STEPS * rows};
    const bool is_found = keyspace_find(x->keyspace, x->db, &m.search);
    if (is_found)
        reply_array(x, m.search.count);
    for (size_t i = 0; is_found && i < m.search.count; i++)
        reply_bulk(x, m.search.found[i].name);
    free(m.search.found);
    return is_found;
}

/* true: KEYS has replied, or a worker will. */
static bool spares_walk(struct exec *x, int64_t slot)
{
    struct slot_keys in_slot;
    if (x->is_in_worker)
        return false;
    if (slot < 0)
        return reply_keys_in_memory(x, x->long_rows) || long_read_takes_keys(x, UINT64_MAX) ||
               reply_keys_in_memory(x, UINT32_MAX);
    /* From the disk a few keys take long enough, and KEYS has no rehearsal. */
    const bool is_known =
        cache_has_all(keyspace_cache(x->keyspace)) &&
        keyspace_slot_keys(x->keyspace, x->db, (uint32_t)slot, (uint32_t)slot, &in_slot);
    return long_read_takes_keys(x, is_known ? in_slot.keys : UINT64_MAX);
}

/* KEYS pattern */
static void keys(struct exec *x)
{
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position;
    enum type key_type;
    const int64_t slot = slot_of_matches(x, x->args[1]);
    if (spares_walk(x, slot))
        return;
    const size_t begun = reply_array_begin(x);
    size_t count = 0;
    const struct positions range = positions_of(slot);
    keyspace_walk(x->keyspace, &cursor, x->db, range.first);
    while (long_read_goes_on(x) && key_cursor_next(&cursor, &name, &position, &key_type) &&
           position < range.end)
        if (glob_match(x->args[1], name, false)) {
            reply_bulk(x, name);
            count++;
        }
    key_cursor_close(&cursor);
    reply_array_end(x, begun, count);
}

static void scan_keys(struct exec *x, struct scan *s)
{
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position;
    enum type key_type;
    const struct positions range =
        positions_of(s->slot < 0 && s->has_pattern ? slot_of_matches(x, s->pattern) : s->slot);
    keyspace_walk(x->keyspace, &cursor, x->db, MAX(s->cursor, range.first));
    key_cursor_set_steps(&cursor, scan_steps_max(s));
    while (long_read_goes_on(x) && key_cursor_next(&cursor, &name, &position, &key_type) &&
           position < range.end && scan_step(s, position))
        if ((s->type.data == NULL || bytes_equal_nocase_string(s->type, type_name(key_type))) &&
            scan_matches(s, name))
            scan_found(s, name);
    if (key_cursor_is_paused(&cursor, &position) && position < range.end)
        scan_pause(s, position);
    key_cursor_close(&cursor);
}

/* SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] */
static void scan(struct exec *x)
{
    struct scan s;
    if (!scan_parse_cursor(x, 1, &s) || !scan_parse_options(x, 2, true, &s))
        return;
    if (s.cursor < SCAN_CURSOR_MAX && !long_read_takes_keys(x, (uint64_t)s.count))
        scan_keys(x, &s);
    scan_reply(x, &s);
}

/* CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]: every node has all
 * slots, so it is a SCAN. */
static void clusterscan(struct exec *x)
{
    struct scan s;
    if (!scan_parse_cursor(x, 1, &s))
        return;
    s.takes_slot = true;
    if (!scan_parse_options(x, 2, true, &s))
        return;
    if (s.cursor < SCAN_CURSOR_MAX && !long_read_takes_keys(x, (uint64_t)s.count))
        scan_keys(x, &s);
    scan_reply(x, &s);
}

#define LEVEL_TAGS_ENTERED 17 /* feature level, for a draw in an entry */

/* RANDOMKEY */
static void randomkey(struct exec *x)
{
    struct buf name = {0};
    const bool is_read = keyspace_is_read_only(x->keyspace);
    struct key_draw draw = {.chance = x->chance,
                            .steps_max = LONG_READ_ROWS,
                            .enters_tags = is_read || x->level >= LEVEL_TAGS_ENTERED};
    if (is_read)
        draw.slot = keyspace_random_slot(x->keyspace, x->db, x->chance);
    if (x->rehearsal != NULL)
        draw.slot = rehearsal_slot(x->rehearsal);
    enum status found = keyspace_random_key(x->keyspace, x->db, draw, &name);
    draw.steps_max = 0;
    if (found == STATUS_BUSY && !long_read_takes_keys(x, UINT64_MAX)) /* nearly all may be due */
        found = keyspace_random_key(x->keyspace, x->db, draw, &name);
    if (found == STATUS_OK)
        reply_bulk(x, buf_bytes(&name));
    else
        reply_null(x);
    buf_clear(&name);
}

/* --- OBJECT ----------------------------------------------------------------------------------- */

static bool policy_is_lru(const struct exec *x)
{
    return x->settings->maxmemory_policy == POLICY_VOLATILE_LRU ||
           x->settings->maxmemory_policy == POLICY_ALLKEYS_LRU;
}

/* OBJECT ENCODING key */
static void object_encoding(struct exec *x)
{
    struct object o;
    if (!open_key_or_null(x, 2, TYPE_NONE, &o))
        return;
    reply_bulk_string(x, encoding_told(x, &o));
    object_close(&o);
}

/* OBJECT REFCOUNT key: 1, or what Redis says of the small integers that it shares */
static void object_refcount(struct exec *x)
{
    struct object o;
    if (!open_key_or_null(x, 2, TYPE_NONE, &o))
        return;
    int64_t value;
    const bool shares = x->settings->maxmemory == 0 ||
                        !(policy_is_lru(x) || settings_keep_frequency(x->settings));
    const bool is_shared = shares && o.type == TYPE_STRING && o.encoding == ENCODING_INT &&
                           bytes_to_int64(object_string(&o), &value) && value >= 0 &&
                           value < SHARED_INTEGERS;
    reply_int64(x, is_shared ? INT32_MAX : 1);
    object_close(&o);
}

/* A script in the log may store what it is told, so it is told what is the same on all nodes: that
 * the key is new. */
static bool must_be_same(const struct exec *x)
{
    return x->in_script && !keyspace_is_read_only(x->keyspace);
}

/* OBJECT IDLETIME key */
static void object_idletime(struct exec *x)
{
    struct object o;
    if (!open_key_or_null(x, 2, TYPE_NONE, &o))
        return;
    if (settings_keep_frequency(x->settings))
        reply_error(x, "ERR An LFU maxmemory policy is selected, idle time not tracked. Please "
                       "note that when switching between policies at runtime LRU and LFU data will "
                       "take some time to adjust.");
    else
        reply_int64(x, must_be_same(x) ? 0 : (int64_t)object_use(&o, ACCESS_TIME));
    object_close(&o);
}

/* OBJECT FREQ key */
static void object_freq(struct exec *x)
{
    struct object o;
    if (!open_key_or_null(x, 2, TYPE_NONE, &o))
        return;
    if (!settings_keep_frequency(x->settings))
        reply_error(x, "ERR An LFU maxmemory policy is not selected, access frequency not tracked. "
                       "Please note that when switching between policies at runtime LRU and LFU "
                       "data will take some time to adjust.");
    else
        reply_int64(x, must_be_same(x) ? ACCESS_NEW_COUNTER
                                       : (int64_t)object_use(&o, ACCESS_FREQUENCY));
    object_close(&o);
}

/* OBJECT HELP */
static void object_help(struct exec *x)
{
    static const char *const lines[] = {
        "ENCODING <key>",
        "    How the value is encoded.",
        "FREQ <key>",
        "    How often the key is used, on a logarithmic scale.",
        "IDLETIME <key>",
        "    How many seconds ago the key was last used.",
        "REFCOUNT <key>",
        "    How many references the value has.",
        NULL,
    };
    reply_help(x, lines);
}

static const struct command object_subcommands[] = {
    {.name = "encoding", .run = object_encoding, .arity = 3, .flags = CMD_READ | CMD_NO_TOUCH,
     .keys = {KEY(2, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "2.2.3", .complexity = "O(1)",
     .summary = "How a value is encoded.", .tips = "nondeterministic_output"},
    {.name = "freq", .run = object_freq, .arity = 3, .flags = CMD_READ | CMD_NO_TOUCH,
     .keys = {KEY(2, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "4.0.0", .complexity = "O(1)",
     .summary = "How often a key is used, on a logarithmic scale.",
     .tips = "nondeterministic_output"},
    {.name = "help", .run = object_help, .arity = 2, .flags = CMD_PURE | CMD_LOADING | CMD_STALE,
     .acl = ACL_KEYSPACE, .group = "generic", .since = "6.2.0", .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = "idletime", .run = object_idletime, .arity = 3, .flags = CMD_READ | CMD_NO_TOUCH,
     .keys = {KEY(2, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "2.2.3", .complexity = "O(1)",
     .summary = "How long ago a key was last used.", .tips = "nondeterministic_output"},
    {.name = "refcount", .run = object_refcount, .arity = 3, .flags = CMD_READ | CMD_NO_TOUCH,
     .keys = {KEY(2, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "2.2.3", .complexity = "O(1)",
     .summary = "How many references a value has.", .tips = "nondeterministic_output"},
    {.name = NULL},
};

const struct command generic_commands[] = {
    {.name = "clusterscan", .run = clusterscan, .arity = -2, .level = 6,
     .flags = CMD_READ | CMD_NO_TOUCH, .keys = {KEY(1, KEY_NOT_KEY)}, .walks = true,
     .acl = ACL_KEYSPACE, .group = "cluster", .since = "9.1.0", .complexity = "O(1)",
     .summary = "Walks over the keys of all nodes step by step.",
     .tips = "nondeterministic_output request_policy:special response_policy:special"},
    {.name = "copy", .run = copy, .arity = -3, .flags = CMD_WRITE | CMD_DENY_OOM,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS), KEY(2, KEY_OW | KEY_UPDATE)},
     .reads_like = "dump $1", .copies_rows = true, .reads_much = command_always,
     .acl = ACL_KEYSPACE, .group = "generic", .since = "6.2.0", .complexity = "O(N)",
     .makes_much = 1,
     .summary = "Copies a key and its value."},
    {.name = "del", .run = del, .arity = -2, .flags = CMD_WRITE,
     .keys = {KEY_RANGE(1, -1, 1, KEY_RM | KEY_DELETE)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(N)",
     .summary = "Deletes keys.", .tips = "request_policy:multi_shard response_policy:agg_sum"},
    {.name = "exists", .run = exists, .arity = -2,
     .flags = CMD_READ | CMD_FAST | CMD_NO_TOUCH,
     .keys = {KEY_RANGE(1, -1, 1, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(N)",
     .summary = "How many of the keys exist.",
     .tips = "request_policy:multi_shard response_policy:agg_sum"},
    {.name = "keys", .run = keys, .arity = 2, .flags = CMD_READ | CMD_NO_TOUCH,
     .acl = ACL_KEYSPACE | ACL_DANGEROUS, .group = "generic", .since = "1.0.0",
         .complexity = "O(N)",
     .summary = "All keys that match a pattern.",
     .tips = "request_policy:all_shards nondeterministic_output_order"},
    {.name = "migrate", .run = migrate, .arity = -6,
     .flags = CMD_WRITE | CMD_MOVABLE_KEYS,
     .keys = {KEY(3, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY_WORD("KEYS", -2, -1, 0, KEY_RW |
         KEY_ACCESS | KEY_DELETE | KEY_INCOMPLETE)},
     .acl = ACL_KEYSPACE | ACL_DANGEROUS, .group = "generic", .since = "2.6.0",
         .complexity = "O(N)",
     .summary = "Moves keys to another server.", .tips = "nondeterministic_output"},
    {.name = "move", .run = move, .arity = 3, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Moves a key to another database."},
    {.name = "object", .arity = -2, .flags = 0,
     .group = "generic", .since = "2.2.3", .complexity = "Depends on subcommand.",
     .summary = "Facts about the object behind a key.",
     .subcommands = object_subcommands},
    {.name = "randomkey", .run = randomkey, .arity = 1, .flags = CMD_READ | CMD_NO_TOUCH,
     .walks = true,
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Some key of the database.",
     .tips = "request_policy:all_shards nondeterministic_output"},
    {.name = "rename", .run = rename_key, .arity = 3, .flags = CMD_WRITE,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_OW | KEY_UPDATE)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Gives a key another name, over any key of that name."},
    {.name = "renamenx", .run = renamenx, .arity = 3, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE), KEY(2, KEY_OW | KEY_INSERT)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(1)",
     .summary = "Gives a key another name, if that is free."},
    {.name = "scan", .run = scan, .arity = -2, .flags = CMD_READ | CMD_NO_TOUCH, .walks = true,
     .acl = ACL_KEYSPACE, .group = "generic", .since = "2.8.0", .complexity = "O(1)",
     .summary = "Walks over the keys step by step.",
     .tips = "nondeterministic_output request_policy:special"},
    {.name = "touch", .run = exists, .arity = -2, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY_RANGE(1, -1, 1, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "3.2.1", .complexity = "O(N)",
     .summary = "Counts the keys that exist and notes that they were used.",
     .tips = "request_policy:multi_shard response_policy:agg_sum"},
    {.name = "type", .run = type, .arity = 2,
     .flags = CMD_READ | CMD_FAST | CMD_NO_TOUCH,
     .keys = {KEY(1, KEY_RO)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "1.0.0", .complexity = "O(1)",
     .summary = "The type of a key's value."},
    {.name = "unlink", .run = unlink_keys, .arity = -2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY_RANGE(1, -1, 1, KEY_RM | KEY_DELETE)},
     .acl = ACL_KEYSPACE, .group = "generic", .since = "4.0.0", .complexity = "O(1)",
     .summary = "Deletes keys; memory is given back later.",
     .tips = "request_policy:multi_shard response_policy:agg_sum"},
    {.name = "wait", .arity = 3, .flags = CMD_LOCAL | CMD_BARRIER | CMD_NO_SCRIPT,
     .acl = ACL_CONNECTION, .group = "generic", .since = "3.0.0", .complexity = "O(1)",
     .summary = "Waits until other nodes have this connection's writes.",
     .tips = "request_policy:all_shards response_policy:agg_min"},
    {.name = "waitaof", .arity = 4, .level = 4,
     .flags = CMD_LOCAL | CMD_BARRIER | CMD_NO_SCRIPT | CMD_BLOCKING,
     .acl = ACL_CONNECTION, .group = "generic", .since = "7.2.0", .complexity = "O(1)",
     .summary = "Waits until this connection's writes are on the disk of other nodes.",
     .tips = "request_policy:all_shards response_policy:agg_min"},
    {.name = NULL},
};
