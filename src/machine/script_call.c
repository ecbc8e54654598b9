/* script_call.c -- one command for a script: what is refused, where it runs, and what it tells.
 *
 * The first write sets a savepoint. Changes are told to the host only when the script has ended
 * well: until then they are kept here, in order. */

#include "machine/script.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "command/acl_user.h"
#include "command/args.h"
#include "command/room.h"
#include "command/settings.h"
#include "keyspace/keyspace.h"
#include "machine/audience.h"
#include "machine/effects.h"
#include "machine/machine_internal.h"

struct script_effects {
    struct effects noted;
    struct arena arena; /* of one call */
};

struct script_effects *script_effects_new(void)
{
    struct script_effects *e = xcalloc(1, sizeof(*e));
    arena_init(&e->arena);
    return e;
}

void script_effects_free(struct script_effects *e)
{
    if (e == NULL)
        return;
    effects_clear(&e->noted);
    arena_clear(&e->arena);
    free(e);
}

/* --- what commands tell ----------------------------------------------------------------------- */

static void note_changed(void *context, const struct exec *x, const struct key_change *change)
{
    const struct script_run *run = context;
    (void)x;
    effects_note_changed(&run->effects->noted, run->outer->args, change);
}

static void note_flushed(void *context, const struct exec *x, int64_t db)
{
    const struct script_run *run = context;
    (void)x;
    effects_note_flushed(&run->effects->noted, run->outer->args, db);
}

static void refuse_local(void *context, struct exec *x)
{
    (void)context;
    char name[COMMAND_NAME_MAX];
    const struct bytes full = command_full_name(x->command, name);
    reply_errorf(x, "ERR '%.*s' is answered by one node alone: it runs in scripts that only read",
                 (int)full.size, name);
}

static bool note_begins(void *context, const struct exec *x)
{
    struct script_run *run = context;
    const struct exec *outer = run->outer;
    if (x->command->flags & CMD_READ)
        run->has_read = true;
    return outer->host->begins != NULL && outer->host->begins(outer->host_context, x);
}

static void note_ends(void *context, const struct exec *x)
{
    const struct script_run *run = context;
    run->outer->host->ends(run->outer->host_context, x);
}

static void note_tracked(void *context, const struct exec *x, const struct bytes *key)
{
    const struct script_run *run = context;
    (void)x;
    if (!effects_note_tracked(&run->effects->noted, key))
        run->outer->host->tracks(run->outer->host_context, run->outer, key);
}

static const struct exec_host noting_host = {
    .changed = note_changed, .flushed = note_flushed, .local = refuse_local, .begins = note_begins,
    .ends = note_ends, .tracks = note_tracked,
};

void script_effects_keep(struct script_run *run)
{
    if (run->has_written)
        keyspace_savepoint_end(run->outer->keyspace);
    run->has_written = false;
    room_take(run->outer, run->effects->noted.log.size);
    effects_tell(&run->effects->noted, run->outer);
    arena_reset(&run->effects->arena);
}

void script_effects_drop(struct script_run *run)
{
    if (run->has_written)
        keyspace_savepoint_roll_back(run->outer->keyspace);
    run->has_written = false;
    effects_clear(&run->effects->noted);
    arena_reset(&run->effects->arena);
}

/* --- refusals --------------------------------------------------------------------------------- */

static bool is_publish(const struct command *c)
{
    return (c->flags & CMD_LOCAL) && (c->flags & CMD_PUBSUB) && c->arity == 3 &&
           command_container(c) == NULL;
}

static bool is_wait(const struct script_run *run, const struct command *c)
{
    return (c->flags & CMD_LOCAL) && run->outer->level >= FEATURE_LEVEL_SCRIPTS_WAIT &&
           (strcmp(c->name, "wait") == 0 || strcmp(c->name, "waitaof") == 0);
}

/* A replicated switch, for tests, lets DEBUG through. */
static bool is_denied(const struct script_run *run, const struct command *c)
{
    const struct command *container = command_container(c);
    if (container != NULL && strcmp(container->name, "debug") == 0)
        return run->outer->settings->script_deny_debug;
    const bool answers_at_once =
        (c->flags & CMD_BLOCKING) && run->outer->level >= FEATURE_LEVEL_SCRIPTS_OF_LATER;
    return (c->flags & CMD_NO_SCRIPT) != 0 && !answers_at_once && !is_wait(run, c);
}

/* By the rules at this place of the log, as apply.c's is_allowed(). */
static const char *right_lacking(const struct script_run *run, const struct exec *x)
{
    static const char *const reasons[] = {
        [ACL_NO_COMMAND] = "The user executing the script can't run this command or subcommand",
        [ACL_NO_DATABASE] = "No permissions to access database",
        [ACL_NO_KEY] = "The user executing the script can't access at least one of the keys "
                       "mentioned in the command arguments",
        [ACL_NO_CHANNEL] = "The user executing the script can't publish to the channel mentioned "
                           "in the command",
    };
    struct acl_denial denial;
    const struct exec *outer = run->outer;
    if (acl_allows(x, &denial))
        return NULL;
    if (x->client != NULL && outer->host->denied != NULL)
        outer->host->denied(outer->host_context, x, &denial);
    return reasons[denial.verdict];
}

/* What Redis says, in its order; NULL: it may run. */
static const char *refusal_of(const struct script_run *run, const struct exec *x)
{
    const uint32_t flags = x->command->flags;
    const bool is_longer = x->level < x->command->more_level &&
                           x->arg_count != (uint32_t)-x->command->arity;
    if (!command_arity_fits(x->command, x->arg_count) || is_longer)
        return "Wrong number of args calling Redis command from script";
    if (is_denied(run, x->command))
        return "This Redis command is not allowed from script";
    const char *lacking = right_lacking(run, x);
    if (lacking != NULL)
        return lacking;
    const char *follows = run->machine == NULL ? NULL : follow_refusal(run->machine, x);
    if (follows != NULL && !((flags & CMD_WRITE) && keyspace_is_read_only(run->outer->keyspace)))
        return follows;
    if (run->read_only && ((flags & CMD_WRITE) || is_publish(x->command)))
        return "Write commands are not allowed from read-only scripts.";
    if (!(run->flags & SCRIPT_ALLOW_OOM) && !run->has_written && run->was_full &&
        (flags & CMD_DENY_OOM))
        return "-OOM command not allowed when used memory > 'maxmemory'.";
    return NULL;
}

/* --- commands of the connection --------------------------------------------------------------- */

bool script_answer_here(struct script_run *run, struct exec *x)
{
    const char *name = x->command->name;
    int64_t db;
    if (strcmp(name, "select") == 0) {
        if (!bytes_to_int64(x->args[1], &db))
            reply_error(x, "ERR invalid DB index");
        else if (db < 0 || db >= keyspace_database_count(x->keyspace))
            reply_error(x, "ERR DB index is out of range");
        else {
            run->db = (uint32_t)db;
            reply_ok(x);
        }
        return true;
    }
    if (strcmp(name, "sleep") == 0 && !keyspace_is_read_only(x->keyspace)) {
        if (x->client != NULL) { /* DEBUG SLEEP: it delays its own node, and decides nothing */
            struct exec sleeps = *x;
            sleeps.reply = (struct reply){.protocol = 2};
            run->outer->host->local(run->outer->host_context, &sleeps);
        }
        reply_ok(x);
        return true;
    }
    if (strcmp(name, "echo") == 0) {
        reply_bulk(x, x->args[1]);
        return true;
    }
    if (strcmp(name, "time") == 0) {
        const uint64_t now_ms = keyspace_now(x->keyspace);
        reply_array(x, 2);
        reply_bulk_int64(x, (int64_t)(now_ms / 1000));
        reply_bulk_int64(x, (int64_t)(now_ms % 1000 * 1000));
        return true;
    }
    if (strcmp(name, "ping") == 0) {
        if (x->arg_count == 1)
            reply_simple(x, "PONG");
        else if (x->arg_count == 2)
            reply_bulk(x, x->args[1]);
        else
            reply_wrong_arity(x);
        return true;
    }
    return false;
}

/* WAIT and WAITAOF in the log: nothing that the script wrote is acknowledged before its end. */
static void answer_wait(struct exec *x)
{
    int64_t number;
    for (uint32_t i = 1; i < x->arg_count; i++)
        if (!arg_int64(x, i, &number))
            return;
    if (strcmp(x->command->name, "waitaof") == 0) {
        reply_array(x, 2);
        reply_int64(x, 0);
    }
    reply_int64(x, 0);
}

static void run_local(struct script_run *run, struct exec *x)
{
    if (script_answer_here(run, x))
        return;
    if (is_publish(x->command) && !keyspace_is_read_only(x->keyspace)) {
        effects_note_publish(&run->effects->noted, x);
        const bool is_shard = strcmp(x->command->name, "spublish") == 0;
        reply_int64(x, (int64_t)audience_count(run->machine->audience, x->args[1], is_shard));
        return;
    }
    if (keyspace_is_read_only(x->keyspace) && x->client != NULL) {
        x->host = run->outer->host;
        x->host_context = run->outer->host_context;
        x->host->local(x->host_context, x);
        return;
    }
    if (is_wait(run, x->command))
        answer_wait(x);
    else
        refuse_local(NULL, x);
}

/* --- the call --------------------------------------------------------------------------------- */

static void fill(struct script_run *run, struct exec *x, struct buf *reply)
{
    const struct exec *outer = run->outer;
    *x = (struct exec){
        .keyspace = outer->keyspace,
        .settings = outer->settings,
        .args = x->args,
        .arg_count = x->arg_count,
        .command = x->command,
        .db = run->db,
        .chance = outer->chance,
        .arena = &run->effects->arena,
        .reply = {.out = reply, .protocol = run->protocol},
        .host = &noting_host,
        .leaves_unused = outer->leaves_unused,
        .makes_patches = outer->makes_patches,
        .host_context = run,
        .machine = outer->machine,
        .client = outer->client,
        .in_exec = outer->in_exec,
        .in_script = true,
        .script = run->outer,
        .script_has_read = run->has_read,
        .user = outer->user,
        .acl = outer->acl,
        .level = outer->level,
        .is_in_worker = outer->is_in_worker,
        .long_read = outer->long_read,
        .made = outer->made,
        .made_max = keyspace_is_read_only(outer->keyspace) ? outer->settings->apply_bytes_max
                                                           : outer->made_max,
    };
}

static void tell_refused(const struct script_run *run, const struct exec *x, const char *text)
{
    const struct exec *outer = run->outer;
    char code[ERROR_CODE_MAX] = "ERR";
    if (outer->client == NULL || outer->host->refused == NULL)
        return;
    if (*text == '-')
        snprintf(code, sizeof(code), "%.*s", (int)strcspn(text + 1, " "), text + 1);
    outer->host->refused(outer->host_context, x, code);
}

/* Nothing that a script changes may leave memory before it has ended. */
static void note_writes(struct script_run *run, struct exec *x)
{
    size_t bytes = run->effects->noted.log.size;
    if (run->has_written)
        bytes += keyspace_savepoint_bytes(run->outer->keyspace);
    if (bytes > run->outer->settings->script_writes_max)
        run->end = SCRIPT_OVER_WRITES;
    room_take(x, run->effects->noted.log.size);
    if (room_is_over(x))
        run->end = SCRIPT_OVER_ROOM;
}

static void run_command(struct script_run *run, struct exec *x)
{
    if (x->command->flags & CMD_LOCAL)
        run_local(run, x);
    else
        command_execute(x);
    if (!keyspace_is_read_only(x->keyspace))
        tell_expired(x);
    if (x->client != NULL && run->outer->host->ran != NULL)
        run->outer->host->ran(run->outer->host_context, x);
    arena_reset(&run->effects->arena);
    note_writes(run, x);
    cache_drop_loads(keyspace_cache(x->keyspace), run->loads_mark);
}

bool script_call(struct script_run *run, const struct bytes *args, uint32_t arg_count,
                 struct buf *reply, struct buf *error)
{
    if (run->outer->rehearsal != NULL) {
        script_rehearse_call(run, args, arg_count, reply);
        return true;
    }
    struct exec x = {.args = args, .arg_count = arg_count, .user = run->outer->user,
                     .acl = run->outer->acl, .client = run->outer->client, .in_script = true,
                     .arena = &run->effects->arena, .level = run->outer->level,
                     .db = run->db, .settings = run->outer->settings};
    x.command = command_at_level(command_find(args, arg_count, NULL), run->outer->level);
    const char *refusal = x.command == NULL ? "Unknown Redis command called from script"
                                            : refusal_of(run, &x);
    if (refusal != NULL) {
        tell_refused(run, &x, refusal);
        buf_append_string(error, refusal);
        return false;
    }
    const bool changes =
        (x.command->flags & CMD_WRITE) && !command_reads(x.command, args, arg_count);
    const bool writes = changes || is_publish(x.command);
    if (writes && keyspace_is_read_only(run->outer->keyspace)) {
        if (run->may_move)
            run->end = SCRIPT_WANTS_LOG;
        else
            buf_append_string(error, "Write commands are not allowed from read-only scripts.");
        return false;
    }
    if (run->outer->is_in_worker && script_needs_loop(x.command)) {
        run->end = SCRIPT_WANTS_LOOP;
        return false;
    }
    if (changes && !run->has_written) {
        keyspace_savepoint_begin(run->outer->keyspace);
        run->has_written = true;
    }
    fill(run, &x, reply);
    if (!script_leaves_before(run, &x))
        run_command(run, &x);
    if (x.is_taken)
        script_leave(run, x.long_read);
    return true;
}
