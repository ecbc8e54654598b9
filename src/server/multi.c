/* multi.c -- MULTI, EXEC, WATCH, and the other commands that change a session. */

#include "server/dispatch_internal.h"

#include "base/panic.h"
#include "server/local.h"
#include "server/postponed.h"
#include "server/refusal.h"

/* Then Redis queues nothing any more, be it a read: a queue takes memory too. */
static bool is_out_of_memory(const struct server *s)
{
    return settings_are_full(s->settings, shard_keyspace(s->shard));
}

static bool may_change_connection(const struct incoming *in)
{
    static const char *const harmless[] = {"info", "ping", "select", "time", "unwatch"};
    for (size_t i = 0; i < ARRAY_COUNT(harmless); i++)
        if (strcmp(in->info->name, harmless[i]) == 0)
            return false;
    return true;
}

enum dispatch multi_queue(struct incoming *in)
{
    struct session *session = &in->conn->session;
    if (in->command->flags & CMD_NO_MULTI)
        return dispatch_reject(in, "ERR Command not allowed inside a transaction");
    if (in->command->flags & CMD_NOT_YET) {
        session->has_failed = true;
        return dispatch_now(in);
    }
    if (in->conn->server->shard == NULL) /* it runs every transaction, also of local commands */
        return dispatch_reject(in, REFUSAL_NO_CLUSTER_TEXT);
    if (!in->conn->is_mover && is_out_of_memory(in->conn->server)) /* MIGRATE makes room */
        return dispatch_reject(in, "OOM command not allowed when used memory > 'maxmemory'.");
    struct request request = dispatch_as_request(in, session->multi_db);
    pubsub_add_audience(in->conn->server, in->command, &request);
    const bool has_room = session_multi_has_room(session, &request);
    if (has_room && (request.flags & REQUEST_LOCAL) && in->info->has_secret)
        request.args = session_withhold(session, &in->conn->server->arena, &request);
    if (has_room)
        session_multi_add(session, &request, dispatch_flags(in));
    else
        return dispatch_reject(in,
                               "ERR a transaction may have 1048576 commands that take 1 GiB, not "
                               "more; it is discarded");
    forecast_queue(in);
    if (dispatch_makes_exec_a_barrier(in)) {
        session->runs_alone = true;
        session->changes_connection |= may_change_connection(in);
    }
    int64_t db;
    if (strcmp(in->info->name, "select") == 0 && bytes_to_int64(in->parsed[1], &db) && db >= 0 &&
        (uint64_t)db < in->conn->server->settings->databases)
        session->multi_db = (uint32_t)db;
    struct slot *slot = dispatch_slot(in);
    struct exec x;
    dispatch_begin_reply(&x, slot, in);
    reply_simple(&x, "QUEUED");
    slot_complete(slot); /* and no account of it: EXEC calls it */
    return DISPATCH_TAKEN;
}

/* A call that fails, and leaves a transaction that is being queued as it is. */
static enum dispatch fail_call(struct incoming *in, const char *text)
{
    struct slot *slot = dispatch_slot(in);
    struct exec x;
    dispatch_begin_reply(&x, slot, in);
    slot_begin(slot);
    reply_error(&x, text);
    dispatch_account(slot, &x.reply);
    slot_complete(slot);
    return DISPATCH_TAKEN;
}

/* Ends the transaction with an empty array or, is_nil, without having run it. */
static enum dispatch exec_nothing(struct incoming *in, bool is_nil)
{
    session_multi_end(&in->conn->session);
    struct slot *slot = dispatch_slot(in);
    struct exec x;
    dispatch_begin_reply(&x, slot, in);
    if (is_nil)
        reply_null_array(&x);
    else
        reply_array(&x, 0);
    dispatch_account(slot, &x.reply);
    slot_complete(slot);
    return DISPATCH_TAKEN;
}

/* A watched key was absent, and something has happened to it since (key_changes.h). */
static bool has_missed_change(const struct conn *c)
{
    const struct session *session = &c->session;
    for (uint32_t i = 0; i < session->watch_count; i++) {
        const struct watch *w = &session->watches[i];
        if (w->stamp == 0 &&
            key_changes_since(&c->server->key_changes, w->selected, w->key, w->seen))
            return true;
    }
    return false;
}

static enum dispatch dispatch_exec(struct incoming *in)
{
    struct session *session = &in->conn->session;
    if (!session->in_multi)
        return fail_call(in, "ERR EXEC without MULTI");
    if (session->has_failed) {
        session_multi_end(session);
        return fail_call(in, "EXECABORT Transaction discarded because of previous errors.");
    }
    if (refusal_lacks_space(in->conn->server, session->flags_any))
        return dispatch_reject(in, refusal_space(in->conn->server));
    if (session->lacks_watch)
        return exec_nothing(in, true);
    if (session->queue_count == 0 && session->watch_count == 0)
        return exec_nothing(in, false);
    if (refusal_room(in->conn->server) != NULL)
        return dispatch_refuse(in, refusal_room(in->conn->server));
    if (postponed_any(in->conn) && (session->flags_any & (CMD_PUBSUB | CMD_TRY_READ)))
        return DISPATCH_LATER;
    struct request request;
    session_exec_request(session, &in->conn->server->arena, &request);
    request.flags |= session->imports ? REQUEST_IMPORTED : 0;
    const bool is_barrier = session->watch_count > 0 || session->runs_alone;
    enum dispatch outcome = is_barrier ? dispatch_barrier(in) : DISPATCH_TAKEN;
    if (outcome != DISPATCH_TAKEN)
        return outcome;
    if (has_missed_change(in->conn)) /* all earlier replies of the connection are made: a barrier */
        return exec_nothing(in, true);
    request.flags |= session->only_reads && session->watch_count == 0 ? REQUEST_READ : 0;
    if (!(request.flags & REQUEST_READ))
        outcome = dispatch_write(in, &request);
    else if (in->conn->writes_in_flight > 0)
        outcome = dispatch_ride(in, &request);
    else
        outcome = dispatch_route(in, &request, route_read);
    if (is_barrier)
        outcome = dispatch_alone(in, outcome);
    if (outcome == DISPATCH_TAKEN)
        session_multi_end(session);
    return outcome;
}

static enum dispatch dispatch_watch(struct incoming *in)
{
    if (in->conn->session.in_multi)
        return fail_call(in, "ERR WATCH inside MULTI is not allowed");
    const enum dispatch outcome = dispatch_barrier(in);
    if (outcome != DISPATCH_TAKEN)
        return outcome;
    struct slot *slot = dispatch_slot(in);
    slot->kind = SLOT_WATCH;
    if (!route_watch(slot, in->parsed, in->arg_count)) {
        slot_pop(slot);
        return dispatch_no_room(in, LINE_OF_READERS);
    }
    return dispatch_alone(in, DISPATCH_TAKEN);
}

/* WATCH does not fail in Redis, so many clients do not look: an error would leave their transaction
 * unguarded. And those that look would send no UNWATCH. */
enum dispatch multi_watch_blindly(struct incoming *in)
{
    in->conn->session.lacks_watch = true;
    return dispatch_ok(in, "OK");
}

enum dispatch multi_operation(struct incoming *in)
{
    struct session *session = &in->conn->session;
    switch ((enum session_op)in->info->op) {
    case OP_MULTI:
        if (session->in_multi)
            return fail_call(in, "ERR MULTI calls can not be nested");
        session_multi_begin(session);
        return dispatch_ok(in, "OK");
    case OP_EXEC:
        return dispatch_exec(in);
    case OP_DISCARD:
        if (!session->in_multi)
            return fail_call(in, "ERR DISCARD without MULTI");
        session_multi_end(session);
        return dispatch_ok(in, "OK");
    case OP_WATCH:
        return dispatch_watch(in);
    case OP_UNWATCH:
        if (session->in_multi) /* in EXEC it has nothing left to do */
            return multi_queue(in);
        session_unwatch(session);
        return dispatch_ok(in, "OK");
    case OP_QUIT: {
        const enum dispatch outcome = dispatch_ok(in, "OK");
        conn_finish(in->conn);
        return outcome;
    }
    case OP_RESET: {
        const enum dispatch outcome = dispatch_barrier(in);
        if (outcome != DISPATCH_TAKEN)
            return outcome;
        pubsub_forget_some(in->conn, SUBSCRIPTIONS_PER_TURN);
        if (pubsub_is_subscriber(in->conn))
            return dispatch_next_turn(in);
        conn_forget_listening(in->conn);
        in->conn->was_authenticated |= session->is_authenticated;
        session_reset(session);
        return dispatch_ok(in, "RESET");
    }
    case OP_NONE:
        break;
    }
    panic("no such session operation");
}
