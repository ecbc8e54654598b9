/* script.c -- EVAL and EVALSHA, and the replicated table of scripts.
 *
 * Rows: "L" 's' sha:20 -> state:1 number:8          what a script is, and its place in the order
 *       "L" 't' sha:20 -> source
 *       "L" 'o' number:8 (big-endian) -> sha:20     of those that may go, oldest first
 *       "S" "scripts" -> number:8 count:8 bytes:8 known:8
 *                         the last number given; all scripts, their sources, those not retired
 *
 * A script that EVAL brought makes room when the table is full, one that SCRIPT LOAD brought stays
 * until SCRIPT FLUSH. Neither goes at once: it is retired first, unknown to EVALSHA and SCRIPT
 * EXISTS, and goes when the order comes to it again. EVAL with the sha in place of the source
 * (REQUEST_SHA), which its origin sent while the script stood, still finds it then: EVAL never
 * answers NOSCRIPT, whatever was flushed between its dispatch and its place in the log. */

#include "machine/script.h"

#include <stdlib.h>

#include "base/encode.h"
#include "base/panic.h"
#include "command/args.h"
#include "command/settings.h"
#include "keyspace/front.h"
#include "keyspace/keyspace.h"
#include "machine/machine_internal.h"
#include "machine/script_hints.h"
#include "machine/verify_rows.h"

#define SCRIPTS_MAX 10000
#define SCRIPTS_BYTES_MAX ((uint64_t)64 << 20)
#define SCRIPT_SIZE_MAX ((size_t)8 << 20)
#define ROOM_STEPS 64       /* scripts looked at to make room for one */
#define HEAVY_MISSES 32     /* rows of one run: some 3 ms of a disk */
#define ROW_KEY_SIZE (2 + SHA1_SIZE)
#define STATE_SIZE 9

enum script_state { STATE_EVALED = 1, STATE_LOADED, STATE_RETIRED };

/* The node's own: nothing in it decides anything but speed. */
struct scripts {
    struct script_engine *engine; /* NULL until first used */
    struct script_effects *effects;
    struct script_hints hints;
};

struct scripts *scripts_new(void)
{
    struct scripts *s = xcalloc(1, sizeof(*s));
    s->effects = script_effects_new();
    return s;
}

void scripts_free(struct scripts *s)
{
    if (s == NULL)
        return;
    script_engine_free(s->engine);
    script_effects_free(s->effects);
    free(s);
}

struct script_engine *script_engine_of(struct machine *m)
{
    if (m->scripts->engine == NULL)
        m->scripts->engine = script_engine_new();
    return m->scripts->engine;
}

bool script_has_written(const struct machine *m, uint64_t hint)
{
    return script_hints_has_written(&m->scripts->hints, hint);
}

bool script_is_light(const struct machine *m, uint32_t call, struct bytes source)
{
    return script_hints_is_light(&m->scripts->hints, call, source);
}

void script_was_rehearsed(struct machine *m, uint32_t call, uint64_t rows)
{
    if (rows >= HEAVY_MISSES)
        script_hints_note_run(&m->scripts->hints, call, BYTES_NONE, true);
}

/* --- rows ------------------------------------------------------------------------------------- */

struct script_totals {
    uint64_t number, count, bytes, known;
};

struct script_row {
    enum script_state state;
    uint64_t number;
};

static struct script_totals table_load(struct keyspace *k)
{
    struct bytes row;
    if (!keyspace_system_get(k, BYTES("scripts"), &row))
        return (struct script_totals){0};
    CHECK(row.size == 32);
    const uint8_t *at = row.data;
    return (struct script_totals){
        get_le64(at), get_le64(at + 8), get_le64(at + 16), get_le64(at + 24)};
}

static void table_store(struct keyspace *k, const struct script_totals *t)
{
    uint8_t row[32];
    put_le64(row, t->number);
    put_le64(row + 8, t->count);
    put_le64(row + 16, t->bytes);
    put_le64(row + 24, t->known);
    keyspace_system_put(k, BYTES("scripts"), bytes_of(row, sizeof(row)));
}

static struct bytes row_key(char kind, const uint8_t *sha, uint8_t key[static ROW_KEY_SIZE])
{
    key[0] = 'L';
    key[1] = (uint8_t)kind;
    memcpy(key + 2, sha, SHA1_SIZE);
    return bytes_of(key, ROW_KEY_SIZE);
}

static struct bytes order_key(uint64_t number, uint8_t key[static ROW_KEY_SIZE])
{
    key[0] = 'L';
    key[1] = 'o';
    put_be64(key + 2, number);
    return bytes_of(key, 10);
}

static bool row_load(struct keyspace *k, const uint8_t *sha, struct script_row *row)
{
    uint8_t key[ROW_KEY_SIZE];
    struct bytes value;
    if (!cache_get(keyspace_cache(k), row_key('s', sha, key), &value))
        return false;
    CHECK(value.size == STATE_SIZE);
    *row = (struct script_row){(enum script_state)*bytes_data(value),
                               get_le64(bytes_data(value) + 1)};
    return true;
}

struct bytes script_source(struct keyspace *k, const uint8_t sha[static SHA1_SIZE])
{
    uint8_t key[ROW_KEY_SIZE];
    struct bytes source;
    const bool there = cache_get(keyspace_cache(k), row_key('t', sha, key), &source);
    CHECK(there);
    return source;
}

bool script_is_stored(struct keyspace *k, const uint8_t sha[static SHA1_SIZE])
{
    struct script_row row;
    return row_load(k, sha, &row) && row.state != STATE_RETIRED;
}

/* Puts the script into this state; all but loaded ones stand at the end of the order. */
static void row_store(struct keyspace *k, struct script_totals *t, const uint8_t *sha,
                      enum script_state state, const struct script_row *old)
{
    uint8_t key[ROW_KEY_SIZE], value[STATE_SIZE];
    if (old != NULL && old->state != STATE_LOADED)
        keyspace_row_del(k, order_key(old->number, key));
    if (old != NULL && old->state != STATE_RETIRED)
        t->known--;
    if (state != STATE_RETIRED)
        t->known++;
    t->number++;
    value[0] = (uint8_t)state;
    put_le64(value + 1, t->number);
    keyspace_row_put(k, row_key('s', sha, key), bytes_of(value, sizeof(value)));
    if (state != STATE_LOADED)
        keyspace_row_put(k, order_key(t->number, key), bytes_of(sha, SHA1_SIZE));
}

static void row_drop(struct keyspace *k, struct script_totals *t, const uint8_t *sha,
                     const struct script_row *row)
{
    uint8_t key[ROW_KEY_SIZE];
    t->count--;
    t->bytes -= script_source(k, sha).size;
    keyspace_row_del(k, order_key(row->number, key));
    keyspace_row_del(k, row_key('s', sha, key));
    keyspace_row_del(k, row_key('t', sha, key));
}

/* --- of a foreign state ----------------------------------------------------------------------- */

/* Shas are hashes already. */
static uint64_t numbered(const uint8_t *sha, uint64_t number)
{
    return (get_le64(sha) ^ number) * 0x9e3779b97f4a7c15u ^ get_le64(sha + 8);
}

static bool state_row(struct script_seen *s, const uint8_t *sha, struct bytes value)
{
    const uint8_t *at = value.data;
    if (value.size != STATE_SIZE || at[0] < STATE_EVALED || at[0] > STATE_RETIRED)
        return false;
    s->count++;
    s->known += at[0] != STATE_RETIRED;
    s->sources += numbered(sha, 0);
    if (at[0] != STATE_LOADED)
        s->order += numbered(sha, get_le64(at + 1));
    return true;
}

static bool source_row(struct script_seen *s, const uint8_t *sha, struct bytes value)
{
    uint8_t digest[SHA1_SIZE];
    sha1(value, digest);
    s->bytes += value.size;
    s->sources -= numbered(sha, 0);
    return memcmp(digest, sha, SHA1_SIZE) == 0;
}

bool script_row_is_sound(struct machine_seen *seen, struct bytes key, struct bytes value)
{
    struct script_seen *s = &seen->scripts;
    const uint8_t *at = key.data;
    if (key.size == ROW_KEY_SIZE && at[1] == 's')
        return state_row(s, at + 2, value);
    if (key.size == ROW_KEY_SIZE && at[1] == 't')
        return source_row(s, at + 2, value);
    if (key.size != 10 || at[1] != 'o' || value.size != SHA1_SIZE)
        return false;
    s->order -= numbered(value.data, get_be64(at + 2));
    return true;
}

bool script_rows_add_up(const struct script_seen *s)
{
    return s->order == 0 && s->sources == 0 && s->totals[1] == s->count &&
           s->totals[2] == s->bytes && s->totals[3] == s->known;
}

/* --- room ------------------------------------------------------------------------------------- */

static bool is_full(const struct script_totals *t, size_t more)
{
    return t->count >= SCRIPTS_MAX || t->bytes + more > SCRIPTS_BYTES_MAX;
}

static bool oldest(struct keyspace *k, uint8_t sha[static SHA1_SIZE])
{
    struct cache_cursor cursor;
    struct bytes key, value;
    const struct bytes front = front_key(k, FRONT_SCRIPTS);
    cache_cursor_open(keyspace_cache(k), &cursor, front, BYTES("Lp"), FORWARD);
    const bool there = cache_cursor_next(&cursor, &key, &value);
    if (there) {
        memcpy(sha, value.data, SHA1_SIZE);
        front_raise(k, FRONT_SCRIPTS, key); /* numbers rise, so nothing comes before it any more */
    }
    cache_cursor_close(&cursor);
    return there;
}

/* Below FEATURE_LEVEL_SCRIPTS_RETIRED: retires the oldest, drops those that were retired. What EVAL
 * brings may go over the bound a little, as long as there is something to retire. */
static bool make_shared_room(struct keyspace *k, struct script_totals *t, size_t more,
                             enum script_state state)
{
    uint8_t sha[SHA1_SIZE];
    for (int i = 0; i < ROOM_STEPS && is_full(t, more) && oldest(k, sha); i++) {
        struct script_row row;
        const bool there = row_load(k, sha, &row);
        CHECK(there);
        if (row.state == STATE_RETIRED)
            row_drop(k, t, sha, &row);
        else
            row_store(k, t, sha, STATE_RETIRED, &row);
    }
    return !is_full(t, more) || (t->count < 2 * SCRIPTS_MAX && t->bytes < 2 * SCRIPTS_BYTES_MAX &&
                                 state == STATE_EVALED);
}

static bool is_overfull(const struct script_totals *t, size_t more)
{
    return t->count >= 2 * SCRIPTS_MAX || t->bytes + more > 2 * SCRIPTS_BYTES_MAX;
}

/* The totals lack the bytes of known scripts. These do not grow if as many are retired as come. */
static bool must_retire(const struct script_totals *t, size_t more, uint64_t retired_bytes)
{
    return t->known >= SCRIPTS_MAX ||
           (retired_bytes < more && t->bytes + more > SCRIPTS_BYTES_MAX + retired_bytes);
}

/* Retires just as much as comes. Retired scripts have as much room again as known ones, so each
 * stays for a whole round of the order. false: loaded scripts leave no room. */
static bool make_room(struct keyspace *k, struct script_totals *t, size_t more,
                      enum script_state state)
{
    const uint64_t last = t->number;
    uint64_t retired_bytes = 0;
    uint8_t sha[SHA1_SIZE];
    int dropped = 0;
    while (is_overfull(t, more) || (dropped < ROOM_STEPS && must_retire(t, more, retired_bytes))) {
        struct script_row row;
        const bool there = oldest(k, sha) && row_load(k, sha, &row);
        if (!there || (row.number > last && !is_overfull(t, more)))
            return state == STATE_EVALED && !is_overfull(t, more);
        if (row.state == STATE_RETIRED) {
            row_drop(k, t, sha, &row);
            dropped++;
        } else {
            retired_bytes += script_source(k, sha).size;
            row_store(k, t, sha, STATE_RETIRED, &row);
        }
    }
    return true;
}

/* false: there is no room. */
static bool table_add(const struct exec *x, const uint8_t *sha, struct bytes source,
                      enum script_state state)
{
    struct keyspace *k = x->keyspace;
    struct script_totals t = table_load(k);
    struct script_row row;
    if (row_load(k, sha, &row)) {
        if (row.state == STATE_RETIRED || state == STATE_LOADED)
            row_store(k, &t, sha, state, &row);
        table_store(k, &t);
        return true;
    }
    const bool has_room = x->level >= FEATURE_LEVEL_SCRIPTS_RETIRED
                              ? make_room(k, &t, source.size, state)
                              : make_shared_room(k, &t, source.size, state);
    if (has_room) {
        uint8_t key[ROW_KEY_SIZE];
        keyspace_row_put(k, row_key('t', sha, key), source);
        row_store(k, &t, sha, state, NULL);
        t.count++;
        t.bytes += source.size;
    }
    table_store(k, &t);
    return has_room;
}

/* --- the "#!" line ---------------------------------------------------------------------------- */

static const struct {
    const char *name;
    uint32_t flag;
} flag_names[] = {
    {"no-writes", SCRIPT_NO_WRITES}, {"allow-oom", SCRIPT_ALLOW_OOM},
    {"allow-stale", SCRIPT_ALLOW_STALE}, {"no-cluster", SCRIPT_NO_CLUSTER},
    {"allow-cross-slot-keys", SCRIPT_ALLOW_CROSS_SLOT},
};

uint32_t script_flag_by_name(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(flag_names); i++)
        if (bytes_equal(name, bytes_from_string(flag_names[i].name)))
            return flag_names[i].flag;
    return 0;
}

const char *script_flag_name(size_t n)
{
    return n < ARRAY_COUNT(flag_names) ? flag_names[n].name : NULL;
}

/* Cuts what stands before the separator, or all, off *rest. */
static struct bytes take_word(struct bytes *rest, char separator)
{
    const uint8_t *end = rest->size == 0 ? NULL : memchr(rest->data, separator, rest->size);
    const size_t size = end == NULL ? rest->size : (size_t)(end - bytes_data(*rest));
    const struct bytes word = bytes_of(rest->data, size);
    *rest = bytes_from(*rest, MIN(size + 1, rest->size));
    return word;
}

static bool parse_flag_list(struct bytes list, uint32_t *flags, struct buf *error)
{
    while (list.size > 0) {
        const struct bytes name = take_word(&list, ',');
        const uint32_t flag = script_flag_by_name(name);
        if (flag == 0) {
            buf_append_string(error, "ERR Unexpected flag in script shebang: ");
            buf_append_bytes(error, name);
            return false;
        }
        *flags |= flag;
    }
    return true;
}

bool script_flags_parse(struct bytes source, uint32_t *flags, struct buf *error)
{
    *flags = SCRIPT_PLAIN;
    if (!bytes_has_prefix(source, BYTES("#!")))
        return true;
    if (memchr(source.data, '\n', source.size) == NULL) {
        buf_append_string(error, "ERR Invalid script shebang");
        return false;
    }
    struct bytes line = take_word(&source, '\n');
    const struct bytes engine = take_word(&line, ' ');
    if (!bytes_equal(engine, BYTES("#!lua"))) {
        buf_append_string(error, "ERR Unexpected engine in script shebang: ");
        buf_append_bytes(error, engine);
        return false;
    }
    *flags = 0;
    while (line.size > 0) {
        const struct bytes word = take_word(&line, ' ');
        if (word.size == 0 || (word.size == 1 && *bytes_data(word) == '\r'))
            continue;
        if (!bytes_has_prefix(word, BYTES("flags="))) {
            buf_append_string(error, "ERR Unknown lua shebang option: ");
            buf_append_bytes(error, word);
            return false;
        }
        if (!parse_flag_list(bytes_from(word, 6), flags, error))
            return false;
    }
    return true;
}

/* --- running ---------------------------------------------------------------------------------- */

bool script_may_run(struct exec *x, uint32_t flags, bool read_only)
{
    if (flags & SCRIPT_PLAIN)
        return true;
    if (read_only && !(flags & SCRIPT_NO_WRITES)) {
        reply_error(x, "ERR Can not execute a script with write flag using *_ro command.");
        return false;
    }
    if (!(flags & (SCRIPT_ALLOW_OOM | SCRIPT_NO_WRITES)) &&
        settings_are_full(x->settings, x->keyspace)) {
        reply_error(x, "OOM allow-oom flag is not set on the script, can not run it when used "
                       "memory > 'maxmemory'");
        return false;
    }
    return true;
}

bool script_keys_parse(struct exec *x, struct script_run *run)
{
    int64_t count;
    if (!arg_int64(x, 2, &count))
        return false;
    if (count > (int64_t)x->arg_count - 3) {
        reply_error(x, "ERR Number of keys can't be greater than number of args");
        return false;
    }
    if (count < 0) {
        reply_error(x, "ERR Number of keys can't be negative");
        return false;
    }
    run->keys = x->args + 3;
    run->key_count = (uint32_t)count;
    run->args = run->keys + count;
    run->arg_count = x->arg_count - 3 - run->key_count;
    return true;
}

void script_reply_failure(const struct script_run *run)
{
    struct exec *x = run->outer;
    const struct settings *s = x->settings;
    switch (run->end) {
    case SCRIPT_OVER_INSTRUCTIONS:
        reply_errorf(x, "ERR script %s was not executed: it takes more than "
                        "script-instructions-max = %llu instructions; all that it changed was "
                        "taken back", run->name, (unsigned long long)s->script_instructions_max);
        return;
    case SCRIPT_OVER_MEMORY:
        reply_errorf(x, "ERR script %s was not executed: it takes more memory than "
                        "script-memory-max = %llu bytes allow; all that it changed was taken back",
                     run->name, (unsigned long long)s->script_memory_max);
        return;
    case SCRIPT_OVER_WRITES:
        reply_errorf(x, "ERR script %s was not executed: it changes more than "
                        "script-writes-max = %llu bytes; all that it changed was taken back",
                     run->name, (unsigned long long)s->script_writes_max);
        return;
    case SCRIPT_OVER_ROOM:
        reply_over_room(x);
        return;
    case SCRIPT_KILLED:
        reply_error(x, SCRIPT_KILLED_TEXT);
        return;
    case SCRIPT_RUNS:
        if (run->failed) {
            reply_error_bytes(x, buf_bytes(run->error));
            x->reply.errors_counted += run->error_was_counted;
        }
        return;
    case SCRIPT_WANTS_LOG:
    case SCRIPT_IS_LONG:
    case SCRIPT_WANTS_LOOP: return;
    }
}

void script_note_writer(struct machine *m, const struct script_run *run)
{
    script_hints_note_writer(&m->scripts->hints, script_hint_of_name(run->hint));
    if (run->library.size == 0)
        script_hints_note_writer(&m->scripts->hints, script_hint_of_shape(run->source));
}

bool script_will_run_again(const struct script_run *run)
{
    const struct machine *m = run->machine;
    return m != NULL && m->may_await_expiry && keyspace_met_due(m->keyspace, NULL);
}

/* A rehearsal knows no gaps: it would come over all their deleted rows each time. */
static void run_and_weigh(struct machine *m, struct script_run *run)
{
    const struct cache *cache = keyspace_cache(m->keyspace);
    struct cache_stats before, after;
    cache_stats(cache, &before);
    script_engine_run(script_engine_of(m), run);
    if (cache_has_all(cache) || run->end == SCRIPT_WANTS_LOG)
        return;
    cache_stats(cache, &after);
    const bool was_heavy =
        after.misses - before.misses >= HEAVY_MISSES && after.gaps_passed == before.gaps_passed;
    script_hints_note_run(&m->scripts->hints, script_hint_of_call(bytes_from_string(run->name)),
                          run->library.size == 0 ? run->source : BYTES_NONE, was_heavy);
}

void script_run_and_reply(struct script_run *run, struct bytes hint)
{
    struct machine *m = run->machine;
    struct exec *x = run->outer;
    const size_t begun = reply_size_from(&x->reply, 0);
    struct buf error = {0};
    run->effects = m->scripts->effects;
    run->error = &error;
    run->db = x->db;
    run->protocol = 2;
    run->was_full = settings_are_full(x->settings, x->keyspace);
    run->may_move = m->may_move;
    run->hint = hint;
    run->loads_mark = cache_mark_loads(keyspace_cache(m->keyspace));
    script_allow_leaving(run);
    run_and_weigh(m, run);
    if (x->client != NULL && x->host->script_ended != NULL)
        x->host->script_ended(x->host_context);
    if (!keyspace_is_read_only(x->keyspace)) /* a read that rides runs at its origin alone */
        m->entry_instructions += run->instructions;
    if (run->end == SCRIPT_RUNS)
        script_effects_keep(run);
    else
        script_effects_drop(run);
    if (run->end == SCRIPT_WANTS_LOG) {
        script_note_writer(m, run);
        m->wants = READ_WANTS_LOG;
        if (x->reply.out != NULL)
            buf_truncate(x->reply.out, begun);
    }
    script_reply_failure(run);
    buf_clear(&error);
}

/* --- EVAL ------------------------------------------------------------------------------------- */

/* A script that nobody has seen has to be Lua before it is kept. */
static bool check_source(struct machine *m, struct exec *x, struct bytes source)
{
    struct buf error = {0};
    uint32_t flags;
    bool good = script_flags_parse(source, &flags, &error);
    if (good && source.size > SCRIPT_SIZE_MAX) {
        buf_append_string(&error, "ERR a script may have 8 MiB, not more");
        good = false;
    }
    if (good && !script_engine_check(script_engine_of(m), source, &error)) {
        struct buf words = error;
        error = (struct buf){0};
        buf_append_string(&error, "ERR Error compiling script (new function): ");
        buf_append_bytes(&error, buf_bytes(&words));
        buf_clear(&words);
        good = false;
    }
    if (!good)
        reply_error_bytes(x, buf_bytes(&error));
    buf_clear(&error);
    return good;
}

/* The source of EVAL's or EVALSHA's script, kept if it is new. false: *x has been answered. */
static bool find_source(struct machine *m, struct exec *x, bool by_sha, uint8_t *sha,
                        struct bytes *source)
{
    struct keyspace *k = x->keyspace;
    const bool is_evalsha = bytes_has_prefix(bytes_from_string(x->command->name),
                                             BYTES("evalsha"));
    struct script_row row;
    if (is_evalsha || by_sha) {
        const bool there = sha1_parse(x->args[1], sha) && row_load(k, sha, &row);
        if (!there || (is_evalsha && row.state == STATE_RETIRED)) {
            if (m->may_move) { /* what stores it may be under way: the log knows */
                m->wants = READ_WANTS_LOG;
                return false;
            }
            reply_error(x, is_evalsha ? "NOSCRIPT No matching script. Please use EVAL."
                                      : "TRYAGAIN the script was flushed meanwhile, not executed");
            return false;
        }
        *source = script_source(k, sha);
        if (by_sha && row.state == STATE_RETIRED)
            table_add(x, sha, *source, STATE_EVALED);
        return true;
    }
    *source = x->args[1];
    sha1(*source, sha);
    if (row_load(k, sha, &row) && row.state != STATE_RETIRED)
        return true;
    if (!check_source(m, x, *source))
        return false;
    if (m->may_store) {
        m->wants = READ_WANTS_SOURCE;
        return false;
    }
    if (!keyspace_is_read_only(k))
        table_add(x, sha, *source, STATE_EVALED);
    return true;
}

static void eval(struct machine *m, struct exec *x, bool by_sha)
{
    struct script_run run = {.machine = m, .outer = x};
    uint8_t sha[SHA1_SIZE];
    char name[SHA1_HEX_SIZE + 1];
    if (!script_keys_parse(x, &run) || !find_source(m, x, by_sha, sha, &run.source))
        return;
    sha1_print(sha, name);
    struct buf error = {0};
    const bool good = script_flags_parse(run.source, &run.flags, &error);
    CHECK(good);
    const bool is_ro = (x->command->flags & CMD_READ) != 0;
    run.name = name;
    run.read_only = is_ro || (!(run.flags & SCRIPT_PLAIN) && (run.flags & SCRIPT_NO_WRITES));
    run.source = arena_copy(x->arena, run.source); /* rows may move while it runs */
    if (script_may_run(x, run.flags, is_ro))
        script_run_and_reply(&run, bytes_of(name, SHA1_HEX_SIZE));
}

/* --- SCRIPT ----------------------------------------------------------------------------------- */

static void script_exists(struct exec *x)
{
    reply_array(x, x->arg_count - 2);
    for (uint32_t i = 2; i < x->arg_count; i++) {
        uint8_t sha[SHA1_SIZE];
        reply_int64(x, sha1_parse(x->args[i], sha) && script_is_stored(x->keyspace, sha));
    }
}

static void script_show(struct exec *x)
{
    uint8_t sha[SHA1_SIZE];
    if (sha1_parse(x->args[2], sha) && script_is_stored(x->keyspace, sha))
        reply_bulk(x, script_source(x->keyspace, sha));
    else
        reply_error(x, "NOSCRIPT No matching script.");
}

static void script_load(struct machine *m, struct exec *x, bool for_eval)
{
    uint8_t sha[SHA1_SIZE];
    char hex[SHA1_HEX_SIZE + 1];
    if (!check_source(m, x, x->args[2]))
        return;
    sha1(x->args[2], sha);
    if (!table_add(x, sha, x->args[2], for_eval ? STATE_EVALED : STATE_LOADED)) {
        reply_error(x, "ERR the table of scripts is full (10000 scripts or 64 MiB): SCRIPT FLUSH");
        return;
    }
    sha1_print(sha, hex);
    reply_bulk_string(x, hex);
}

static void script_flush(struct exec *x)
{
    if (x->arg_count > 3 ||
        (x->arg_count == 3 && !arg_is(x, 2, "sync") && !arg_is(x, 2, "async"))) {
        reply_error(x, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return;
    }
    struct keyspace *k = x->keyspace;
    struct script_totals t = table_load(k);
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(keyspace_cache(k), &cursor, BYTES("Ls"), BYTES("Lt"), FORWARD);
    while (cache_cursor_next(&cursor, &key, &value)) {
        const struct script_row row = {(enum script_state)*bytes_data(value),
                                       get_le64(bytes_data(value) + 1)};
        uint8_t sha[SHA1_SIZE];
        memcpy(sha, bytes_data(key) + 2, SHA1_SIZE);
        if (row.state != STATE_RETIRED)
            row_store(k, &t, sha, STATE_RETIRED, &row);
    }
    cache_cursor_close(&cursor);
    table_store(k, &t);
    reply_ok(x);
}

uint64_t machine_script_count(struct machine *m)
{
    return table_load(m->keyspace).known;
}

size_t machine_script_memory(const struct machine *m)
{
    return script_engine_bytes(m->scripts->engine);
}

void script_command(struct machine *m, struct exec *x, bool by_sha)
{
    const struct command *container = command_container(x->command);
    const char *name = x->command->name;
    if (!x->in_exec && command_is_out_of_memory(x))
        reply_error(x, "OOM command not allowed when used memory > 'maxmemory'.");
    else if (container == NULL && strncmp(name, "eval", 4) == 0)
        eval(m, x, by_sha);
    else if (container == NULL || strcmp(container->name, "function") == 0)
        function_command(m, x);
    else if (strcmp(name, "exists") == 0)
        script_exists(x);
    else if (strcmp(name, "show") == 0)
        script_show(x);
    else if (strcmp(name, "load") == 0)
        script_load(m, x, by_sha);
    else if (strcmp(name, "flush") == 0)
        script_flush(x);
    else
        panic("the machine does not know %s", name);
}
