/* local_script.c -- a script that takes long on this node: what the other clients may do meanwhile.
 *
 * The script stands in the middle of a turn of the shard, and asks for a look at the sockets from
 * time to time (server_poll_script). Behind busy-reply-threshold the others are answered -BUSY, but
 * for the few commands that may run then. The connection that waits for the script is left alone:
 * its reply is being made. One that runs in a worker keeps nobody waiting, and is killed alike. */

#include "server/local.h"

#include "base/clock.h"
#include "base/log.h"
#include "machine/machine.h"
#include "runtime/loop.h"
#include "server/conn.h"
#include "server/dispatch.h"
#include "server/io_threads.h"
#include "server/listener.h"
#include "server/pause.h"

#define LOOK_US 1000 /* between two looks at the sockets */

static bool is_function(const struct exec *x)
{
    return strncmp(x->command->name, "fcall", 5) == 0;
}

static void begin_busy(struct server *s, const struct exec *x, bool may_end)
{
    s->busy = (struct busy){.script = x, .caller = x->client, .may_end = may_end};
    log_warn("script", "a script takes long: other clients are answered BUSY",
             "client=%llu may_be_killed=%s", (unsigned long long)s->busy.caller->id,
             may_end ? "yes" : "no");
}

static void serve_others(struct server *s)
{
    const struct buf discard = s->discard; /* may have half of the caller's reply */
    const struct arena arena = s->arena;   /* is not reset before the script has ended */
    buf_init(&s->discard);
    arena_init(&s->arena);
    loop_wait(s->loop, 0);
    pause_turn(s);
    tracking_cron(s); /* the other nodes take writes meanwhile */
    listener_turn(s->listener); /* who wants to end it may have to connect first */
    io_threads_spare(s->io, s->busy.caller); /* what its link has not sent would move its reply */
    conns_turn(s);
    io_threads_spare(s->io, NULL);
    conns_flush(s);
    conns_reap(s);
    buf_clear(&s->discard);
    arena_clear(&s->arena);
    s->discard = discard;
    s->arena = arena;
}

bool server_poll_script(struct server *s, const struct exec *x, bool may_end)
{
    const uint64_t us = ticks_to_us(ticks_now() - s->script_begun);
    const int64_t threshold_ms = s->config.busy_reply_threshold;
    if (threshold_ms <= 0 || us < (uint64_t)threshold_ms * 1000)
        return false;
    if (s->busy.script != x)
        begin_busy(s, x, may_end);
    const uint64_t now_us = clock_boot_us();
    if (now_us < s->busy.look_us)
        return s->busy.kill;
    s->busy.look_us = now_us + LOOK_US;
    s->now_us = now_us;
    s->now_ms = clock_wall_ms();
    serve_others(s);
    run_heed_signals(s);
    s->busy.kill = s->busy.kill || (s->is_stopping && may_end); /* a read has no budget */
    return s->busy.kill;
}

void server_end_script(struct server *s)
{
    if (s->busy.script == NULL)
        return;
    s->busy = (struct busy){0};
    conns_resume(s);
}

static struct shard_script *next_in_worker(struct server *s, struct shard_script *before)
{
    return s->shard == NULL ? NULL : shard_next_script(s->shard, before);
}

static struct shard_script *oldest_in_worker(struct server *s, bool functions)
{
    struct shard_script *script = next_in_worker(s, NULL);
    while (script != NULL && is_function(script->exec) != functions)
        script = next_in_worker(s, script);
    return script;
}

static int64_t ms_in_worker(const struct server *s, const struct shard_script *script)
{
    return (int64_t)((s->now_us - MIN(s->now_us, script->since_us)) / 1000);
}

void server_look_at_scripts(struct server *s)
{
    const int64_t threshold_ms = s->config.busy_reply_threshold;
    for (struct shard_script *script = NULL; (script = next_in_worker(s, script)) != NULL;) {
        const struct conn *caller = script->owner;
        if (script->is_logged || threshold_ms <= 0 || ms_in_worker(s, script) < threshold_ms)
            continue;
        script->is_logged = true;
        log_warn("script", "a script reads for long: other clients are served meanwhile",
                 "client=%llu", (unsigned long long)caller->id);
    }
}

/* --- commands --------------------------------------------------------------------------------- */

#define TEXT_NOT_BUSY "NOTBUSY No scripts in execution right now."
#define TEXT_UNKILLABLE                                                                         \
    "UNKILLABLE Sorry the script already executed write commands against the dataset. You can " \
    "either wait the script termination or kill the server in a hard way using the SHUTDOWN "   \
    "NOSAVE command."

const char *busy_text(const struct server *s)
{
    return is_function(s->busy.script)
               ? "BUSY Redis is busy running a script. You can only call FUNCTION KILL or "
                 "SHUTDOWN NOSAVE."
               : "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN "
                 "NOSAVE.";
}

static void tell_killed(struct exec *x, const struct conn *caller)
{
    log_warn("script", "a script is killed by a client", "client=%llu",
             (unsigned long long)caller->id);
    reply_ok(x);
}

static void kill_running(struct server *s, struct exec *x, bool functions)
{
    struct shard_script *in_worker = oldest_in_worker(s, functions);
    if (s->busy.script == NULL && in_worker != NULL) {
        shard_kill_script(in_worker);
        tell_killed(x, in_worker->owner);
    } else if (s->busy.script == NULL) {
        reply_error(x, TEXT_NOT_BUSY);
    } else if (is_function(s->busy.script) != functions) {
        reply_error(x, busy_text(s));
    } else if (!s->busy.may_end) {
        reply_error(x, TEXT_UNKILLABLE);
    } else {
        s->busy.kill = true;
        tell_killed(x, s->busy.caller);
    }
}

void script_kill(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    kill_running(s, x, false);
}

void function_kill(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    kill_running(s, x, true);
}

static void reply_running(struct server *s, struct exec *x)
{
    const struct shard_script *apart = s->busy.script == NULL ? oldest_in_worker(s, true) : NULL;
    const struct exec *script = apart != NULL ? apart->exec : s->busy.script;
    if (script == NULL) {
        reply_null(x);
        return;
    }
    reply_map(x, 3);
    reply_bulk_string(x, "name");
    reply_bulk(x, script->args[1]);
    reply_bulk_string(x, "command");
    reply_array(x, script->arg_count);
    for (uint32_t i = 0; i < script->arg_count; i++)
        reply_bulk(x, script->args[i]);
    reply_bulk_string(x, "duration_ms");
    reply_int64(x, apart != NULL ? ms_in_worker(s, apart)
                                 : (int64_t)(ticks_to_us(ticks_now() - s->script_begun) / 1000));
}

void function_stats(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    if (s->busy.script != NULL && !is_function(s->busy.script)) {
        reply_error(x, busy_text(s));
        return;
    }
    uint64_t libraries, functions;
    machine_function_counts(shard_machine(s->shard), &libraries, &functions);
    reply_map(x, 2);
    reply_bulk_string(x, "running_script");
    reply_running(s, x);
    reply_bulk_string(x, "engines");
    reply_map(x, 1);
    reply_bulk_string(x, "LUA");
    reply_map(x, 2);
    reply_bulk_string(x, "libraries_count");
    reply_int64(x, (int64_t)libraries);
    reply_bulk_string(x, "functions_count");
    reply_int64(x, (int64_t)functions);
}
