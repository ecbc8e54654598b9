/* script_rehearsal.c -- a script or function as a rehearsal (command/rehearsal.h): a reader runs it
 * in a Lua state of its own, so that the disk brings the keys that only the script can name.
 *
 * Its reads run. Its writes only read the rows that they name, and reply 1. So it may go another
 * way than the real run, or end early: that costs time alone. */

#include "machine/script.h"

#include "command/keyspec.h"
#include "command/room.h"
#include "machine/machine_internal.h"

#define COPIED_BYTES_MAX ((size_t)256 << 10) /* source and arguments */
#define INSTRUCTIONS_MAX 4000000             /* some 25,000 calls */
#define MEMORY_MAX ((uint64_t)8 << 20)

/* --- in the reader ---------------------------------------------------------------------------- */

static void read_row(void *cache, struct bytes key)
{
    struct bytes value;
    cache_get(cache, key, &value);
}

/* false: it takes something out, by which the script would go on. */
static bool pretend_write(struct exec *x)
{
    const uint32_t takes = KEY_ACCESS | KEY_DELETE;
    const struct request r = {.db = (uint8_t)x->db, .args = x->args, .arg_count = x->arg_count};
    const struct missing_rows reader = {read_row, keyspace_cache(x->keyspace)};
    struct key_list keys;
    if (!keyspec_extract(x, &keys))
        return false;
    missing_of_keys(x->keyspace, x->command, &r, &keys, &reader);
    missing_by_probe(*x, &keys, &reader);
    reply_int64(x, 1);
    return (x->command->keys[0].flags & takes) != takes;
}

/* false: the rehearsal ends here. */
static bool rehearse_command(struct script_run *run, struct exec *x)
{
    const struct command *c = x->command;
    if (c == NULL || !command_arity_fits(c, x->arg_count) || command_container(c) != NULL ||
        (c->flags & CMD_NO_SCRIPT) || !rehearsal_goes_on(x))
        return false;
    if (c->flags & CMD_LOCAL) {
        if (!script_answer_here(run, x))
            reply_int64(x, 0);
        return true;
    }
    if (!command_reads(c, x->args, x->arg_count))
        return pretend_write(x);
    if (c->run == NULL || !(c->walks || (c->flags & CMD_FAST)))
        return false; /* nothing bounds its work */
    c->run(x);
    return !x->is_taken && !room_is_over(x);
}

void script_rehearse_call(struct script_run *run, const struct bytes *args, uint32_t arg_count,
                          struct buf *reply)
{
    struct arena arena;
    arena_init(&arena);
    struct exec x = *run->outer;
    x.command = command_at_level(command_find(args, arg_count, NULL), x.level);
    x.script = run->outer;
    x.args = args;
    x.arg_count = arg_count;
    x.db = run->db;
    x.arena = &arena;
    x.reply.out = reply;
    x.reply.protocol = run->protocol;
    run->idle_checks = 0;
    if (!rehearse_command(run, &x))
        run->end = SCRIPT_KILLED;
    arena_clear(&arena);
}

/* source function numkeys key ... arg ...; the function of a script is empty. */
static void rehearse(struct exec *x)
{
    struct buf error = {0};
    struct script_run run = {.outer = x,
                             .name = arena_string(x->arena, x->args[1]),
                             .source = x->args[0],
                             .library = x->args[1],
                             .db = x->db,
                             .protocol = 2,
                             .error = &error};
    if (!script_keys_parse(x, &run))
        return;
    x->reply.out = NULL; /* no limit of a run bounds what its result takes as a reply */
    struct script_engine *engine = script_engine_new();
    script_engine_run(engine, &run);
    script_engine_free(engine);
    buf_clear(&error);
}

/* --- in the data loop ------------------------------------------------------------------------- */

/* As rehearse() takes them; false: there is no such script. */
static bool find_source(struct exec *x, bool by_sha, struct bytes *source, struct bytes *function)
{
    uint8_t sha[SHA1_SIZE];
    *source = x->args[1];
    *function = BYTES_NONE;
    if (strncmp(x->command->name, "fcall", 5) == 0)
        return function_source(x, source, function);
    if (script_brings_source(x->command) && !by_sha)
        return true;
    if (!sha1_parse(x->args[1], sha) || !script_is_stored(x->keyspace, sha))
        return false;
    *source = script_source(x->keyspace, sha);
    return true;
}

struct rehearsal *script_rehearsal_new(struct machine *m, const struct command *c,
                                       const struct request *r, uint64_t seed)
{
    static const struct command script = {.name = "eval", .run = rehearse, .walks = true};
    const uint32_t call = script_call_of(c, r);
    struct exec x;
    struct bytes source, function;
    exec_begin(m, &x, r);
    x.command = c;
    if (!find_source(&x, (r->flags & REQUEST_SHA) != 0, &source, &function) ||
        source.size + request_size(r) > COPIED_BYTES_MAX ||
        script_is_light(m, call, function.size == 0 ? source : BYTES_NONE))
        return NULL;

    struct settings settings = *x.settings;
    settings.script_instructions_max = INSTRUCTIONS_MAX;
    settings.script_memory_max = MEMORY_MAX;
    x.settings = &settings;
    x.command = &script;
    x.arg_count = request_own_count(r);
    struct bytes *args = arena_alloc(x.arena, r->arg_count * sizeof(*args));
    memcpy(args, r->args, r->arg_count * sizeof(*args));
    args[0] = source;
    args[1] = function;
    x.args = args;
    return rehearsal_new(&x, seed, call);
}
