/* script_long.c -- a script that reads much of the store goes on as a long read
 * (command/long_read.h): it starts anew in a worker, on a view of the whole state, with a Lua state
 * and a host of its own.
 *
 * That run is an attempt. At a write, or at anything that only the data loop can do, it is dropped
 * too, and the request comes back (machine_long_result). */

#include "machine/script.h"

#include <stdlib.h>

#include "machine/long_calls.h"
#include "machine/machine_internal.h"

struct long_script {
    struct long_calls calls;
    struct script_run run;
    struct arena arena; /* of run's texts */
};

static struct long_script *script_of(struct long_calls *calls)
{
    return container_of(calls, struct long_script, calls);
}

bool script_needs_loop(const struct command *c)
{
    static const char *const everywhere[] = {"select", "time", "ping", "echo"};
    for (size_t i = 0; (c->flags & CMD_LOCAL) && i < ARRAY_COUNT(everywhere); i++)
        if (strcmp(c->name, everywhere[i]) == 0)
            return false;
    return long_calls_exclude(c);
}

/* --- in the worker ---------------------------------------------------------------------------- */

static void host_ran(void *calls, const struct exec *x)
{
    if (!long_calls_ran(calls, x, x->reply.error_code)) /* the command's reply may be incomplete */
        script_of(calls)->run.end = SCRIPT_KILLED;
}

static void host_refused(void *calls, const struct exec *x, const char *code)
{
    struct call_count call = {.command = x->command, .refusals = 1};
    memcpy(call.error_code, code, strnlen(code, sizeof(call.error_code) - 1));
    long_calls_count(calls, &call);
}

static void host_denied(void *calls, const struct exec *x, const struct acl_denial *denial)
{
    (void)x;
    (void)denial;
    script_of(calls)->run.end = SCRIPT_WANTS_LOOP; /* for ACL LOG */
}

static bool host_poll(void *calls, const struct exec *x, bool may_end)
{
    (void)calls;
    (void)may_end;
    return !long_read_goes_on(x);
}

static void run_in_worker(struct long_task *task, struct exec *x)
{
    static const struct exec_host host = {
        .ran = host_ran, .refused = host_refused, .denied = host_denied, .script_poll = host_poll};
    struct long_script *s = container_of(task, struct long_script, calls.task);
    struct script_run *run = &s->run;
    struct buf error = {0};
    long_calls_enter(&s->calls, x, &host);
    const bool is_parsed = script_keys_parse(x, run);
    CHECK(is_parsed);
    run->outer = x;
    run->error = &error;
    run->effects = script_effects_new();
    struct script_engine *engine = script_engine_new();
    script_engine_run(engine, run);
    script_engine_free(engine);
    script_effects_free(run->effects);
    script_reply_failure(run);
    run->error = NULL;
    buf_clear(&error);
    long_calls_leave(&s->calls, x);
}

/* --- in the data loop ------------------------------------------------------------------------- */

static void long_script_free(struct long_task *task)
{
    struct long_script *s = container_of(task, struct long_script, calls.task);
    arena_clear(&s->arena);
    long_calls_clear(&s->calls);
    free(s);
}

void script_allow_leaving(struct script_run *run)
{
    const struct exec *x = run->outer;
    const struct cache *cache = keyspace_cache(x->keyspace);
    if (!run->machine->may_come_back || cache_has_all(cache) || !long_calls_are_possible(x))
        return;
    run->leaves_at = cache_store_work(cache) + long_read_rows_of_state(x);
}

bool script_leaves_before(struct script_run *run, struct exec *x)
{
    if (run->leaves_at != 0 && script_needs_loop(x->command))
        run->leaves_at = 0;
    if (run->leaves_at == 0)
        return false;
    const uint64_t work = cache_store_work(keyspace_cache(x->keyspace));
    x->long_rows = work < run->leaves_at ? run->leaves_at - work : 1;
    x->full_kinds = run->outer->full_kinds;
    return work >= run->leaves_at && long_read_takes(x, 1, 0);
}

void script_leave(struct script_run *run, struct long_read *read)
{
    struct exec *x = run->outer;
    run->end = SCRIPT_IS_LONG;
    if (read == NULL) {
        x->is_taken = true;
        x->awaited_kind = LONG_SCRIPT;
        return;
    }
    struct long_script *s = xcalloc(1, sizeof(*s));
    long_calls_init(&s->calls, x, (struct long_task){run_in_worker, long_script_free});
    arena_init(&s->arena);
    s->run = (struct script_run){
        .name = arena_string(&s->arena, bytes_from_string(run->name)),
        .source = arena_copy(&s->arena, run->source),
        .library = arena_copy(&s->arena, run->library),
        .hint = arena_copy(&s->arena, run->hint),
        .flags = run->flags,
        .read_only = run->read_only,
        .may_move = run->may_move,
        .db = x->db,
        .protocol = 2,
        .was_full = run->was_full,
    };
    long_read_set_task(read, &s->calls.task);
    x->long_read = read;
}

enum read_result machine_long_result(struct machine *m, struct long_read *read)
{
    if (long_read_task(read) == NULL)
        return READ_DONE;
    struct long_calls *calls = container_of(long_read_task(read), struct long_calls, task);
    const struct script_run *run = long_read_is_script(read) ? &script_of(calls)->run : NULL;
    if (run != NULL && run->end == SCRIPT_WANTS_LOOP)
        return READ_WANTS_LOOP;
    if (run != NULL && run->end == SCRIPT_WANTS_LOG) {
        script_note_writer(m, run);
        return READ_WANTS_LOG;
    }
    long_calls_tell(calls, m);
    return READ_DONE;
}
