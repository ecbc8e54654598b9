/* transaction_long.c -- a transaction of reads that has read much of the store leaves its remaining
 * commands to a worker, as the last part of a long read (command/long_read.h). Nothing is run
 * twice: the view is of the same moment as the commands before. */

#include "machine/machine_internal.h"

#include <stdlib.h>

#include "base/panic.h"
#include "command/acl_user.h"
#include "machine/long_calls.h"

/* Fills x in for one of the encoded commands. false: it is none that x could run. */
static bool take_command(struct exec *x, struct bytes encoded)
{
    struct request r;
    if (!exec_decode_command(encoded, x->arena, &r))
        return false;
    x->args = r.args;
    x->arg_count = request_own_count(&r);
    x->db = r.db;
    x->command = command_at_level(command_find(x->args, x->arg_count, NULL), x->level);
    return x->command != NULL && command_arity_fits(x->command, x->arg_count) &&
           r.db < keyspace_database_count(x->keyspace);
}

/* --- in the worker ---------------------------------------------------------------------------- */

static void run_in_worker(struct long_task *task, struct exec *x)
{
    static const struct exec_host host = {0};
    struct long_calls *calls = container_of(task, struct long_calls, task);
    const struct bytes *commands = x->args;
    const uint32_t count = x->arg_count;
    bool goes_on = true;
    long_calls_enter(calls, x, &host);
    x->in_exec = true;
    for (uint32_t i = 0; i < count && goes_on && !x->reply.is_cut; i++) {
        const uint32_t errors = x->reply.errors;
        const bool is_command = take_command(x, commands[i]);
        CHECK(is_command);
        command_execute(x);
        goes_on = long_calls_ran(calls, x, x->reply.errors > errors ? x->reply.error_code : "");
        arena_reset(x->arena);
    }
    long_calls_leave(calls, x);
}

/* --- in the data loop ------------------------------------------------------------------------- */

static void task_free(struct long_task *task)
{
    struct long_calls *calls = container_of(task, struct long_calls, task);
    long_calls_clear(calls);
    free(calls);
}

/* The first of the commands from which on a worker can run all; arg_count: none. */
static uint32_t first_for_worker(struct exec x, const struct request *r, uint32_t from)
{
    struct acl_denial denial;
    struct arena arena;
    uint32_t first = r->arg_count;
    arena_init(&arena);
    x.arena = &arena;
    while (first > from && take_command(&x, r->args[first - 1]) && !long_calls_exclude(x.command) &&
           acl_allows(&x, &denial)) {
        first--;
        arena_reset(&arena);
    }
    arena_clear(&arena);
    return first;
}

/* The commands in x.args take effect now: from here on their keys are tracked. */
static void tell_beginnings(struct exec x)
{
    const struct bytes *commands = x.args;
    const uint32_t count = x.arg_count;
    struct arena arena;
    arena_init(&arena);
    x.arena = &arena;
    for (uint32_t i = 0; i < count && take_command(&x, commands[i]); i++) {
        if (x.host->begins(x.host_context, &x))
            x.host->ends(x.host_context, &x);
        arena_reset(&arena);
    }
    arena_clear(&arena);
}

struct transaction_exit transaction_exit_begin(const struct exec *x, const struct request *r)
{
    if (r->arg_count <= 2 || x->is_replayed || !long_calls_are_possible(x))
        return (struct transaction_exit){.first = UINT32_MAX};
    return (struct transaction_exit){.work = cache_store_work(keyspace_cache(x->keyspace))};
}

/* What the commands from next on will read, to judge by those before. 0: it is too little. */
static uint64_t work_of_rest(const struct exec *x, const struct request *r, uint32_t next,
                             const struct transaction_exit *way)
{
    const struct cache *cache = keyspace_cache(x->keyspace);
    uint64_t done = cache_store_work(cache) - way->work;
    if (x->long_read != NULL && long_read_has_many_parts(x->long_read))
        done += long_read_work(x->long_read);
    else if (done < x->long_rows || cache_has_all(cache) || done < long_read_rows_of_state(x))
        return 0;
    const uint64_t rest = done * (r->arg_count - next) / (next - 1);
    return rest < x->long_rows ? 0 : rest;
}

bool transaction_leaves_before(struct exec *x, const struct request *r, uint32_t next,
                               struct transaction_exit *way)
{
    const uint64_t work = next > 1 && next >= way->first ? work_of_rest(x, r, next, way) : 0;
    if (work > 0 && way->first == 0)
        way->first = first_for_worker(*x, r, next);
    if (work == 0 || next < way->first)
        return false;
    way->first = UINT32_MAX; /* a view that is refused would be refused again */
    x->args = r->args + next;
    x->arg_count = r->arg_count - next;
    if (!long_read_takes_state(x, work) || x->long_read == NULL)
        return x->is_taken;
    if (x->client != NULL && x->host->begins != NULL)
        tell_beginnings(*x);
    struct long_calls *calls = xmalloc(sizeof(*calls));
    long_calls_init(calls, x, (struct long_task){run_in_worker, task_free});
    long_read_set_task(x->long_read, &calls->task);
    return true;
}
