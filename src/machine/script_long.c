/* script_long.c -- a script that reads much of the store goes on as a long read
 * (command/long_read.h): it starts anew in a worker, on a view of the whole state, with a Lua state
 * and a host of its own.
 *
 * That run is an attempt. At a write, or at anything that only the data loop can do, it is dropped
 * too, and the request comes back (machine_long_result). */

#include "machine/script.h"

#include <stdlib.h>

#include "command/acl_user.h"
#include "machine/machine_internal.h"

#define KEPT_BYTES ((size_t)8 << 20) /* of the rows that it has read */

struct long_script {
    struct long_task task;
    struct script_run run;
    struct arena arena; /* of run's texts */
    struct acl *acl;
    uint32_t user;
    struct buf counts; /* struct call_count each */
    struct key_lookups lookups;
};

bool script_needs_loop(const struct command *c)
{
    static const char *const everywhere[] = {"select", "time", "ping", "echo"};
    static const char *const of_uses[] = {"touch", "idletime", "freq"}; /* keyspace/access.h */
    for (size_t i = 0; (c->flags & CMD_LOCAL) && i < ARRAY_COUNT(everywhere); i++)
        if (strcmp(c->name, everywhere[i]) == 0)
            return false;
    for (size_t i = 0; i < ARRAY_COUNT(of_uses); i++)
        if (c->name[0] == of_uses[i][0] && strcmp(c->name, of_uses[i]) == 0)
            return true;
    return (c->flags & (CMD_LOCAL | CMD_PLAIN | CMD_ADMIN)) != 0;
}

/* --- in the worker ---------------------------------------------------------------------------- */

static void count_call(struct long_script *s, const struct call_count *call)
{
    struct call_count *all = (void *)buf_data(&s->counts);
    for (size_t i = 0; i < s->counts.size / sizeof(*all); i++)
        if (all[i].command == call->command && strcmp(all[i].error_code, call->error_code) == 0) {
            all[i].calls += call->calls;
            all[i].refusals += call->refusals;
            return;
        }
    buf_append(&s->counts, call, sizeof(*call));
}

static void host_ran(void *script, const struct exec *x)
{
    struct long_script *s = script;
    struct call_count call = {.command = x->command, .calls = 1};
    struct cache *cache = keyspace_cache(x->keyspace);
    struct cache_stats stats;
    memcpy(call.error_code, x->reply.error_code, sizeof(call.error_code));
    count_call(s, &call);
    if (!long_read_goes_on(x)) /* the command's reply may be incomplete */
        s->run.end = SCRIPT_KILLED;
    cache_stats(cache, &stats);
    if (stats.bytes > stats.dirty_bytes + KEPT_BYTES)
        cache_turn(cache);
}

static void host_refused(void *script, const struct exec *x, const char *code)
{
    struct call_count call = {.command = x->command, .refusals = 1};
    memcpy(call.error_code, code, strnlen(code, sizeof(call.error_code) - 1));
    count_call(script, &call);
}

static void host_denied(void *script, const struct exec *x, const struct acl_denial *denial)
{
    (void)x;
    (void)denial;
    ((struct long_script *)script)->run.end = SCRIPT_WANTS_LOOP; /* for ACL LOG */
}

static bool host_poll(void *script, const struct exec *x, bool may_end)
{
    (void)script;
    (void)may_end;
    return !long_read_goes_on(x);
}

static void run_in_worker(struct long_task *task, struct exec *x)
{
    static const struct exec_host host = {
        .ran = host_ran, .refused = host_refused, .denied = host_denied, .script_poll = host_poll};
    struct long_script *s = container_of(task, struct long_script, task);
    struct script_run *run = &s->run;
    struct buf error = {0};
    x->host = &host;
    x->host_context = x->client = s;
    x->user = s->user;
    x->acl = s->acl;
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
    s->lookups = keyspace_lookups(x->keyspace);
}

/* --- in the data loop ------------------------------------------------------------------------- */

static void long_script_free(struct long_task *task)
{
    struct long_script *s = container_of(task, struct long_script, task);
    arena_clear(&s->arena);
    acl_free(s->acl);
    buf_clear(&s->counts);
    free(s);
}

void script_allow_leaving(struct script_run *run)
{
    const struct exec *x = run->outer;
    const struct cache *cache = keyspace_cache(x->keyspace);
    if (!run->machine->may_come_back || x->long_rows == 0 || cache_has_all(cache) ||
        run->machine->follow.is_on ||
        (x->host->is_observed != NULL && x->host->is_observed(x->host_context, x)))
        return;
    run->leaves_at = cache_store_work(cache) + long_read_rows_of_script(x);
}

bool script_leaves_before(struct script_run *run, struct exec *x)
{
    if (run->leaves_at != 0 && script_needs_loop(x->command))
        run->leaves_at = 0;
    if (run->leaves_at == 0)
        return false;
    const uint64_t work = cache_store_work(keyspace_cache(x->keyspace));
    x->long_rows = work < run->leaves_at ? run->leaves_at - work : 1;
    return work >= run->leaves_at && long_read_takes(x, 1, 0);
}

void script_leave(struct script_run *run, struct long_read *read)
{
    struct exec *x = run->outer;
    struct long_script *s = xcalloc(1, sizeof(*s));
    s->task = (struct long_task){run_in_worker, long_script_free};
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
    s->user = x->user;
    s->acl = acl_copy_for(x->acl, x->user);
    long_read_set_task(read, &s->task);
    x->long_read = read;
    run->end = SCRIPT_IS_LONG;
}

enum read_result machine_long_result(struct machine *m, struct long_read *read)
{
    if (long_read_task(read) == NULL)
        return READ_DONE;
    const struct long_script *s = container_of(long_read_task(read), struct long_script, task);
    if (s->run.end == SCRIPT_WANTS_LOOP)
        return READ_WANTS_LOOP;
    if (s->run.end == SCRIPT_WANTS_LOG) {
        script_note_writer(m, &s->run);
        return READ_WANTS_LOG;
    }
    const struct call_count *all = (const void *)buf_bytes(&s->counts).data;
    for (size_t i = 0; m->exec_host.counted != NULL && i < s->counts.size / sizeof(*all); i++)
        m->exec_host.counted(m->options.exec_context, &all[i]);
    keyspace_add_lookups(m->keyspace, s->lookups);
    return READ_DONE;
}
