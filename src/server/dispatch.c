#include "server/dispatch_internal.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/panic.h"
#include "command/foreign.h"
#include "command/secrets.h"
#include "node/wire.h"
#include "resp/resp_write.h"
#include "server/judge.h"
#include "server/local.h"
#include "server/pause.h"
#include "server/postponed.h"
#include "server/refusal.h"
#include "server/route.h"
#include "server/sentinel_open.h"

#define HOLDS_LOOKED_AT 16
#define COLD_ROWS 128 /* take longer to read than a round of their own does */

/* --- held reads ------------------------------------------------------------------------------- */

/* Submits the held reads, in the log batch (route_write) or as reads (route_read). Each was
 * admitted when it was parsed, so none is refused now. */
static void release_holds(struct conn *c, route_function *route)
{
    struct server *s = c->server;
    for (size_t i = 0; i < s->hold_count; i++) {
        CHECK(s->holds[i].slot->conn == c);
        const bool is_taken = route(s->holds[i].slot, &s->holds[i].request);
        CHECK(is_taken);
    }
    s->hold_count = 0;
}

/* In the log they would keep all clients of this node waiting for the disk. */
static bool are_holds_cold(const struct server *s)
{
    const size_t step = s->hold_count / HOLDS_LOOKED_AT + 1;
    uint64_t rows = 0;
    for (size_t i = 0; i < s->hold_count && rows < COLD_ROWS; i += step) {
        const struct hold *h = &s->holds[i];
        rows += (uint64_t)step * shard_missing_rows(s->shard, h->slot->info->command, &h->request);
    }
    return rows >= COLD_ROWS;
}

/* --- answers at once -------------------------------------------------------------------------- */

void dispatch_begin_reply(struct exec *x, struct slot *slot, const struct incoming *in)
{
    struct server *s = slot->conn->server;
    *x = (struct exec){
        .settings = s->settings,
        .command = in->command,
        .args = in->parsed,
        .arg_count = in->arg_count,
        .db = slot->conn->session.db,
        .arena = &s->arena,
        .reply = {.out = slot_out(slot), .protocol = slot->protocol},
        .host = &server_shard_host.exec,
        .host_context = s,
        .client = slot->conn,
        .level = config_level_max(&s->config), /* no other node has to answer alike */
    };
}

static const struct bytes *shown_args(const struct incoming *in)
{
    return in->info->has_secret
               ? secrets_shown(&in->conn->server->arena, in->parsed, in->arg_count) : in->parsed;
}

static struct slot *new_slot(struct incoming *in)
{
    struct slot *slot = slot_push(in->conn, in->info);
    if (in->info != NULL && in->conn->server->log_limits.wants_words)
        command_log_words(in->conn->server, &slot->words, shown_args(in), in->arg_count);
    else
        buf_reset(&slot->words);
    slot->begun = ticks_now();
    return slot;
}

struct slot *dispatch_slot(struct incoming *in)
{
    release_holds(in->conn, route_read);
    return new_slot(in);
}

static bool is_exec(const struct incoming *in)
{
    return in->info != NULL && in->info->op == OP_EXEC;
}

/* Refused before it ran: a transaction that is being queued cannot run any more. A refused EXEC
 * ends it, since its client goes on as if it had. */
static enum dispatch refuse(struct incoming *in, struct bytes text)
{
    struct session *session = &in->conn->session;
    if (in->info != NULL)
        in->info->rejected++;
    if (session->in_multi && is_exec(in))
        session_multi_end(session);
    session->has_failed = session->in_multi;
    struct slot *slot = dispatch_slot(in);
    struct exec x;
    dispatch_begin_reply(&x, slot, in);
    reply_error_bytes(&x, text);
    stats_count_errors(&in->conn->server->stats, x.reply.error_code, 1);
    slot_complete(slot);
    return DISPATCH_TAKEN;
}

/* The same in Redis's words. */
static enum dispatch reject(struct incoming *in, struct bytes text)
{
    if (!is_exec(in))
        return refuse(in, text);
    struct buf whole = {0};
    buf_append_string(&whole, "EXECABORT Transaction discarded because of: ");
    buf_append_bytes(&whole, bytes_has_prefix(text, BYTES("ERR ")) ? bytes_from(text, 4) : text);
    const enum dispatch outcome = refuse(in, buf_bytes(&whole));
    buf_clear(&whole);
    return outcome;
}

enum dispatch dispatch_refuse(struct incoming *in, const char *text)
{
    return refuse(in, bytes_from_string(text));
}

enum dispatch dispatch_reject(struct incoming *in, const char *text)
{
    return reject(in, bytes_from_string(text));
}

enum dispatch dispatch_now(struct incoming *in)
{
    struct conn *c = in->conn;
    struct slot *slot = dispatch_slot(in);
    struct exec x;
    dispatch_begin_reply(&x, slot, in);
    slot_begin(slot);
    c->server->running = slot;
    if (in->command->flags & (CMD_LOCAL | CMD_NOT_YET | CMD_PURE))
        command_execute(&x);
    else
        in->info->local->run(c->server, c, &x); /* MIGRATE */
    c->server->running = NULL;
    if (c->state == CONN_CLOSED)
        return DISPATCH_TAKEN;
    if (slot->pending == NULL && slot->flight == FLIGHT_NONE) {
        dispatch_account(slot, &x.reply);
        slot_complete(slot);
    }
    return DISPATCH_TAKEN;
}

enum dispatch dispatch_ok(struct incoming *in, const char *text)
{
    struct slot *slot = dispatch_slot(in);
    struct exec x;
    dispatch_begin_reply(&x, slot, in);
    reply_simple(&x, text);
    dispatch_account(slot, &x.reply);
    slot_complete(slot);
    return DISPATCH_TAKEN;
}

/* --- reads and writes ------------------------------------------------------------------------- */

/* Arguments that live as long as the turn: bytes of the input stay where they are until its end,
 * words of an inline request do not. */
static const struct bytes *keep_args(struct incoming *in)
{
    struct server *s = in->conn->server;
    struct bytes *args = arena_alloc(&s->arena, in->arg_count * sizeof(*args));
    const bool is_inline = in->conn->reader.words.size > 0;
    for (uint32_t i = 0; i < in->arg_count; i++)
        args[i] = is_inline ? arena_copy(&s->arena, in->parsed[i]) : in->parsed[i];
    return args;
}

enum dispatch dispatch_no_room(struct incoming *in, enum line line)
{
    lines_join(in->conn, line);
    return DISPATCH_LATER;
}

enum dispatch dispatch_next_turn(struct incoming *in)
{
    conn_make_ready(in->conn);
    return DISPATCH_LATER;
}

enum dispatch dispatch_route(struct incoming *in, const struct request *request,
                             route_function *route)
{
    if (route == route_read && shard_reads_pile_up(in->conn->server->shard, in->conn))
        return DISPATCH_LATER;
    struct slot *slot = dispatch_slot(in);
    slot->forecast = in->forecast;
    in->conn->server->forecast.bytes += in->forecast.bytes;
    if (route(slot, request))
        return DISPATCH_TAKEN;
    slot_pop(slot);
    return dispatch_no_room(in, route == route_read ? LINE_OF_READERS : LINE_OF_WRITERS);
}

/* false: not yet; the connection is made ready when the request may come again. */
static bool is_prepared(const struct incoming *in, const struct request *request)
{
    struct conn *c = in->conn;
    if (c->preparing != PREPARING_NOT)
        return c->preparing == PREPARING_DONE;
    c->pipelined_writes = c->writes_in_flight == 0 ? 0 : c->pipelined_writes + 1;
    const struct write_source by = {c->id, in->command, c->pipelined_writes};
    if (shard_prepare(c->server->shard, request, &by))
        c->preparing = PREPARING_WAITS;
    return c->preparing == PREPARING_NOT;
}

static enum dispatch dispatch_read(struct incoming *in, struct request *request)
{
    struct conn *c = in->conn;
    struct server *s = c->server;
    if (c->writes_in_flight > 0) /* it must see them: it rides behind them, and behind reads that
                                    follow a script there (§3.4 step 2) */
        return dispatch_ride(in, request);
    if (shard_reads_pile_up(s->shard, c))
        return DISPATCH_LATER;
    if (!shard_has_read_room(s->shard))
        return dispatch_no_room(in, LINE_OF_READERS);
    CHECK(s->hold_count < HOLDS_MAX);
    request->args = keep_args(in);
    struct slot *slot = new_slot(in);
    slot->shard.is_admitted = true;
    s->holds[s->hold_count++] = (struct hold){*request, slot};
    return DISPATCH_TAKEN;
}

static enum dispatch add_to_log(struct incoming *in, const struct request *request)
{
    struct conn *c = in->conn;
    if (c->server->hold_count > 0 && are_holds_cold(c->server))
        release_holds(c, route_read);
    if (c->reads_in_flight > 0) /* they must not see it */
        return DISPATCH_LATER;
    if (c->writes_in_flight == 0 && shard_walks_sleep(c->server->shard))
        write_window_narrow(&c->write_window);
    if (write_window_is_full(&c->write_window, c->writes_in_flight) || !is_prepared(in, request))
        return DISPATCH_LATER;
    if (!forecast_admits(in))
        return dispatch_no_room(in, LINE_OF_LARGE_REPLIES);
    if (c->server->hold_count > 0 && !shard_has_room(c->server->shard))
        return dispatch_no_room(in, LINE_OF_WRITERS); /* the held reads do not ride then */
    release_holds(c, route_write);
    return dispatch_route(in, request, route_write);
}

enum dispatch dispatch_write(struct incoming *in, const struct request *request)
{
    in->conn->rides = 0;
    return add_to_log(in, request);
}

enum dispatch dispatch_ride(struct incoming *in, const struct request *request)
{
    if (in->conn->rides >= CONN_RIDES_MAX)
        return DISPATCH_LATER;
    const enum dispatch outcome = add_to_log(in, request);
    in->conn->rides += outcome == DISPATCH_TAKEN;
    return outcome;
}

/* --- order ------------------------------------------------------------------------------------ */

static bool publishes(uint32_t flags)
{
    return (flags & CMD_PUBSUB) != 0 && (flags & CMD_MAY_REPLICATE) != 0;
}

/* ACL SETUSER or DELUSER. Another word that equals the name costs a round trip, no more. */
static bool changes_own_user(const struct incoming *in)
{
    if (!(in->command->flags & CMD_ADMIN) || !(in->command->flags & CMD_WRITE))
        return false;
    const struct acl_user *user = conn_user(in->conn);
    for (uint32_t i = 2; user != NULL && i < in->arg_count; i++)
        if (bytes_equal(in->parsed[i], user->name))
            return true;
    return false;
}

/* Of a command that is not CMD_LOCAL, also inside MULTI. */
static bool is_always_barrier(const struct incoming *in)
{
    return (in->command->flags & CMD_BARRIER) != 0 || changes_own_user(in);
}

bool dispatch_makes_exec_a_barrier(const struct incoming *in)
{
    const uint32_t flags = in->command->flags;
    return flags & CMD_LOCAL ? !publishes(flags) : is_always_barrier(in);
}

enum dispatch dispatch_barrier(struct incoming *in)
{
    return in->conn->slot_count > 0 ? DISPATCH_LATER : DISPATCH_TAKEN;
}

enum dispatch dispatch_alone(struct incoming *in, enum dispatch outcome)
{
    if (outcome == DISPATCH_TAKEN && in->conn->slot_count > 0 && in->conn->state == CONN_OPEN)
        in->conn->state = CONN_ALONE;
    return outcome;
}

struct request dispatch_as_request(const struct incoming *in, uint32_t db)
{
    const uint32_t flags = in->command->flags;
    uint8_t request_flags = 0;
    if (!(flags & (CMD_NOT_YET | CMD_PURE))) {
        if (flags & CMD_LOCAL)
            request_flags = REQUEST_LOCAL;
        else if (command_reads(in->command, in->parsed, in->arg_count))
            request_flags = REQUEST_READ;
    }
    if (in->conn->session.no_touch && in->conn->server->status.level >= FEATURE_LEVEL_NO_TOUCH)
        request_flags |= REQUEST_NO_TOUCH;
    request_flags |= in->conn->session.imports ? REQUEST_IMPORTED : 0;
    return (struct request){.kind = REQ_COMMAND, .flags = request_flags, .db = (uint8_t)db,
                            .user = in->conn->session.user,
                            .args = in->parsed, .arg_count = in->arg_count};
}

/* CMD_LOCAL, and MIGRATE: outside of a transaction this node does its work. */
static bool runs_here(const struct incoming *in, const struct command *command)
{
    return (command->flags & CMD_LOCAL) != 0 ||
           (commands_info_of(in->conn->server->commands, command)->local != NULL &&
            !in->conn->session.in_multi);
}

/* What apply has no use for never gets into the log. A command of this node's own needs it: in EXEC
 * it finds it with the session. */
static void hide_secrets(struct incoming *in)
{
    struct arena *arena = &in->conn->server->arena;
    if (!in->info->has_secret)
        return;
    if (in->info->has_passwords)
        in->parsed = secrets_hashed(arena, in->parsed, in->arg_count);
    else if (!(in->command->flags & CMD_PURE) && !runs_here(in, in->command))
        in->parsed = secrets_hidden(arena, in->parsed, in->arg_count);
}

static void leave_out_foreign_rules(struct incoming *in)
{
    struct buf rules = {0};
    struct arena *arena = &in->conn->server->arena;
    in->parsed = foreign_strip_words(arena, in->parsed, 3, in->arg_count, &rules);
    if (rules.size > 0)
        log_info("acl", "rules of an ACL SETUSER are left out: no such command or category is here",
                 "rules='%.*s'", (int)MIN(rules.size - 1, 256), (const char *)buf_data(&rules) + 1);
    buf_clear(&rules);
}

uint32_t dispatch_flags(const struct incoming *in)
{
    const struct server *s = in->conn->server;
    const uint32_t flags = in->command->flags;
    if (in->info->op == OP_EXEC)
        return flags | in->conn->session.flags_any;
    if ((flags & CMD_WRITE) && !(flags & CMD_PLAIN))
        return flags | CMD_MAY_REPLICATE;
    if (!(flags & CMD_TRY_READ) || s->shard == NULL)
        return flags;
    const struct request request = dispatch_as_request(in, in->conn->session.db);
    return machine_script_only_reads(shard_machine(s->shard), in->command, &request)
               ? flags & ~(uint32_t)CMD_MAY_REPLICATE : flags;
}

/* --- one request ------------------------------------------------------------------------------ */

bool dispatch_needs_auth(const struct conn *c)
{
    return c->is_sentinel || (!c->session.is_authenticated && !acl_is_open(c->server));
}

static bool may_debug(const struct conn *c)
{
    const int64_t who = c->server->config.enable_debug_command;
    return who == DEBUG_COMMAND_YES || (who == DEBUG_COMMAND_LOCAL && c->is_local);
}

/* Enough of one to find its keys. */
static struct exec exec_for_keys(const struct incoming *in, const struct command *command)
{
    return (struct exec){.command = command, .args = in->parsed, .arg_count = in->arg_count,
                         .arena = &in->conn->server->arena, .level = FEATURE_LEVEL_MAX,
                         .db = session_db(&in->conn->session),
                         .settings = in->conn->server->settings};
}

static bool is_refused_now(const struct incoming *in, const struct command *command)
{
    struct acl_denial denial;
    const struct exec x = exec_for_keys(in, command);
    return in->conn->session.user != ACL_NODE_USER &&
           ((dispatch_needs_auth(in->conn) && !(command->flags & CMD_NO_AUTH)) ||
            !acl_check(conn_user(in->conn), &x, &denial));
}

/* When it runs, by the state of its place in the log. A stranger is let in by the state that its
 * command leaves, so one that may change users is judged before. */
static bool is_judged_later(const struct incoming *in, const struct command *command)
{
    const struct session *session = &in->conn->session;
    const bool writes = in->conn->server->status.level >= FEATURE_LEVEL_OPEN_USER;
    const uint32_t plain = writes ? CMD_READ | CMD_WRITE : CMD_READ;
    const uint32_t not_plain = CMD_LOCAL | CMD_BARRIER | CMD_TRY_READ | CMD_ADMIN;
    return session->is_authenticated ? !runs_here(in, command)
                                     : (command->flags & plain) != 0 && !session->in_multi &&
                                           (command->flags & not_plain) == 0;
}

/* For the state of node or cluster, which may be another when the next request is taken. */
static enum dispatch refuse_for_now(struct incoming *in, const char *text)
{
    if (in->info == NULL || is_refused_now(in, in->command))
        return refuse(in, bytes_from_string(text));
    if (in->info->op == OP_WATCH && !in->conn->session.in_multi)
        return multi_watch_blindly(in);
    const struct exec x = exec_for_keys(in, in->command);
    struct buf moved = {0};
    const bool moves = shed_redirect(in->conn, &x, &moved);
    const enum dispatch outcome = refuse(in, moves ? buf_bytes(&moved) : bytes_from_string(text));
    buf_clear(&moved);
    return outcome;
}

static enum dispatch refuse_unjudged(struct incoming *in)
{
    if (!shed_hangs_up(in->conn))
        return refuse_for_now(in, refusal_judge(in->conn->server));
    in->conn->server->stats.shed_closes++;
    dispatch_end(in->conn);
    conn_finish(in->conn);
    return DISPATCH_TAKEN;
}

/* By the rules of this moment; apply asks again, by those of the request's place in the log. */
static bool is_permitted(struct incoming *in, const struct command *command,
                         enum dispatch *outcome)
{
    const bool is_refused = is_refused_now(in, command);
    if (!is_refused && is_judged_later(in, command))
        return true;
    const enum judged judged = judge_request(in->conn, command, in->arg_count, is_refused);
    if (judged == JUDGED_ASKED) {
        *outcome = DISPATCH_LATER;
        return false;
    }
    if (judged == JUDGED_UNSURE) {
        *outcome = refuse_unjudged(in);
        return false;
    }
    if (!is_refused)
        return true;
    if (dispatch_needs_auth(in->conn) && !(command->flags & CMD_NO_AUTH)) {
        *outcome = dispatch_reject(in, "NOAUTH Authentication required.");
        return false;
    }
    struct buf text = {0};
    const bool permitted = acl_permits(in->conn, command, in->parsed, in->arg_count, &text);
    if (!permitted)
        *outcome = reject(in, buf_bytes(&text));
    buf_clear(&text);
    return permitted;
}

/* A subcommand that is DEBUG's own matter is unknown only to those who may use DEBUG. */
static enum dispatch reject_unknown(struct incoming *in, const struct command *parent)
{
    enum dispatch outcome;
    struct buf text = {0};
    const bool is_known = parent != NULL && (parent->subcommands->flags & CMD_UNLISTED) != 0;
    if (is_known && !is_permitted(in, parent, &outcome))
        return outcome;
    command_unknown_text(in->parsed, in->arg_count, &text);
    const char *const absent = refusal_absent(in->parsed[0]);
    if (absent != NULL)
        buf_printf(&text, "(AvowDB has no %s)", absent);
    outcome = reject(in, buf_bytes(&text));
    buf_clear(&text);
    return outcome;
}

/* What may be said before anything is looked at in the session's state; false: it was answered. */
static bool admit(struct incoming *in, enum dispatch *outcome)
{
    struct server *s = in->conn->server;
    const struct command *parent;
    in->command = command_at_level(command_find(in->parsed, in->arg_count, &parent),
                                   config_level_max(&s->config));
    if (in->command == NULL) {
        *outcome = reject_unknown(in, parent);
        return false;
    }
    in->info = commands_info_of(s->commands, in->command);
    if (in->conn->is_sentinel && !sentinel_open_has(in->info)) {
        *outcome = dispatch_refuse(in, "ERR unknown command: this port is only a Sentinel's");
        return false;
    }
    in->conn->last_command = in->info;
    if (!command_arity_fits(in->command, in->arg_count)) {
        struct buf text = {0};
        if (in->command->flags & CMD_UNLISTED) /* DEBUG's own words */
            command_unknown_text(in->parsed, in->arg_count, &text);
        else
            buf_printf(&text, "ERR wrong number of arguments for '%s' command", in->info->name);
        *outcome = reject(in, buf_bytes(&text));
        buf_clear(&text);
        return false;
    }
    if (in->info->is_debug && !may_debug(in->conn)) {
        *outcome = dispatch_reject(in, "ERR DEBUG command not allowed. If the enable-debug-command "
                                       "option is set to \"local\", you can run it from a local "
                                       "connection, otherwise you need to set this option in the "
                                       "configuration file, and then restart the server.");
        return false;
    }
    if (!in->conn->is_sentinel && !is_permitted(in, in->command, outcome))
        return false;
    char refusal[SUBSCRIBER_REFUSAL_SIZE];
    if (subscriber_refusal(in->conn, in->info->name, refusal)) {
        *outcome = dispatch_reject(in, refusal);
        return false;
    }
    const char *const why_not = refusal_state(in->conn, in->command);
    if (why_not != NULL) {
        *outcome = refuse_for_now(in, why_not);
        return false;
    }
    return true;
}

/* More than the least that proto-max-bulk-len may be: it may have been lowered elsewhere. */
static bool has_large_argument(const struct incoming *in)
{
    if (in->conn->request_bytes <= BULK_LEN_MIN)
        return false;
    for (uint32_t i = 0; i < in->arg_count; i++)
        if (in->parsed[i].size > BULK_LEN_MIN)
            return true;
    return false;
}

static bool is_http(struct bytes name)
{
    return bytes_equal_nocase_string(name, "post") || bytes_equal_nocase_string(name, "host:");
}

/* A browser that was made to speak to us, as in Redis: nothing that its lines say may run. */
static enum dispatch refuse_http(struct incoming *in)
{
    struct conn *c = in->conn;
    dispatch_end(c);
    log_warn("client", "HTTP where commands are expected: closed", "id=%llu addr=%s",
             (unsigned long long)c->id, c->address);
    conn_close(c, "HTTP");
    return DISPATCH_TAKEN;
}

/* One that may wait changes something: the log has to know whose it is (CLIENT UNBLOCK). */
static void add_client(struct incoming *in, struct request *request)
{
    uint8_t id[8];
    put_le64(id, in->conn->id);
    request_append(request, REQUEST_CLIENT, bytes_of(id, sizeof(id)), &in->conn->server->arena);
}

/* A script that may write: as a read first, and what follows it is a read, too: if it moves to the
 * log, they go with it. In the log at once when it is known to write (§3.4 step 2). */
static enum dispatch dispatch_script(struct incoming *in)
{
    struct conn *c = in->conn;
    struct server *s = c->server;
    struct machine *m = shard_machine(s->shard);
    struct request request = dispatch_as_request(in, c->session.db);
    const enum script_way way =
        machine_script_way(m, in->command, &request, c->writes_in_flight > 0);
    if (way == SCRIPT_TRY_READ && c->writes_in_flight > 0)
        return DISPATCH_LATER; /* it must see them, and may have to follow them */
    if (way == SCRIPT_READS) {
        request.flags |= REQUEST_READ;
        return dispatch_read(in, &request);
    }
    if (postponed_any(c) && machine_script_may_publish(m, in->command, &request))
        return DISPATCH_LATER;
    request.flags &= REQUEST_OF_SESSION;
    pubsub_add_audience(s, in->command, &request);
    if (way == SCRIPT_TO_LOG) {
        if (refusal_lacks_space(s, CMD_WRITE | CMD_DENY_OOM))
            return dispatch_reject(in, refusal_space(s));
        machine_script_shorten(m, &request, &s->arena);
        return dispatch_write(in, &request);
    }
    if (!shard_has_room(s->shard)) /* a script that moves to the log does not ask for room */
        return dispatch_no_room(in, LINE_OF_WRITERS);
    if (!forecast_admits(in))
        return dispatch_no_room(in, LINE_OF_LARGE_REPLIES);
    return dispatch_route(in, &request, route_read);
}

const char *dispatch_moves(struct slot *slot)
{
    const struct server *s = slot->conn->server;
    if ((slot->is_late || slot->shard.has_waited) && s->pause != PAUSE_NONE)
        return "TRYAGAIN clients were paused before the script came to a write, not executed";
    return refusal_lacks_space(s, CMD_WRITE | CMD_DENY_OOM) ? refusal_space(s) : NULL;
}

/* A command of its own, outside of MULTI. */
static enum dispatch dispatch_plain(struct incoming *in)
{
    const uint32_t flags = in->command->flags;
    if (publishes(flags) && in->conn->server->status.is_relay_jammed)
        return DISPATCH_LATER;
    const bool needs_nothing = (flags & (CMD_NOT_YET | CMD_PURE)) != 0;
    if (needs_nothing || runs_here(in, in->command)) {
        in->conn->server->run.asked_us = in->conn->server->now_us;
        if (needs_nothing || (in->info->local != NULL && in->info->local->at_once))
            return dispatch_now(in);
        if (publishes(flags) && postponed_add(in))
            return DISPATCH_TAKEN;
        const enum dispatch outcome = dispatch_barrier(in);
        if (outcome != DISPATCH_TAKEN)
            return outcome;
        if (in->arg_count == 1 && unsubscribe_slice(in->conn, in->info->name))
            return dispatch_next_turn(in);
        return dispatch_alone(in, dispatch_now(in));
    }
    if (flags & CMD_TRY_READ)
        return dispatch_script(in);
    struct request request = dispatch_as_request(in, in->conn->session.db);
    const bool may_block = command_may_block(in->command, in->parsed, in->arg_count);
    const bool is_barrier = may_block || is_always_barrier(in);
    /* A write blocks at its place in the log, where all before it have been answered. */
    const bool blocks_in_log = may_block && (flags & CMD_WRITE);
    if (is_barrier && !blocks_in_log) {
        const enum dispatch outcome = dispatch_barrier(in);
        if (outcome != DISPATCH_TAKEN)
            return outcome;
    }
    if (blocks_in_log)
        add_client(in, &request);
    enum dispatch outcome;
    if (!in->conn->session.is_authenticated && is_judged_later(in, in->command))
        request.user = ACL_OPEN_USER;
    if (request.flags & REQUEST_READ)
        outcome = dispatch_read(in, &request);
    else
        outcome = dispatch_write(in, &request);
    return is_barrier ? dispatch_alone(in, outcome) : outcome;
}

/* To MONITOR. Scripts too, though Redis's flag says no: it shows them by itself. */
static void show(const struct incoming *in)
{
    struct server *s = in->conn->server;
    const uint32_t flags = in->command->flags;
    if ((flags & CMD_ADMIN) || ((flags & CMD_SKIP_MONITOR) && !(flags & CMD_TRY_READ)))
        return;
    struct buf line = {0};
    monitor_line(s, &line, &(struct monitored){in->conn->session.db, in->conn->address,
                                               shown_args(in), in->arg_count});
    monitor_send(s, &line);
}

/* rename-command: what the client calls otherwise is told by its own name from here on. */
static bool take_meaning(struct incoming *in)
{
    struct server *s = in->conn->server;
    struct bytes meant;
    if (!config_meant_command(&s->config, in->parsed[0], &meant))
        return false;
    struct bytes *args = arena_alloc(&s->arena, in->arg_count * sizeof(*args));
    memcpy(args, in->parsed, in->arg_count * sizeof(*args));
    args[0] = meant;
    in->parsed = args;
    return true;
}

static enum dispatch reject_renamed(struct incoming *in)
{
    struct buf text = {0};
    buf_printf(&text, "ERR unknown command '%.*s'", (int)MIN(in->parsed[0].size, 128),
               (const char *)in->parsed[0].data);
    const enum dispatch outcome = reject(in, buf_bytes(&text));
    buf_clear(&text);
    return outcome;
}

/* Only this program speaks there: what it sends goes into the log as it is. */
static enum dispatch dispatch_follower(struct incoming *in)
{
    struct conn *c = in->conn;
    const struct request request = {.kind = REQ_FOLLOW, .user = ACL_NODE_USER, .args = in->parsed,
                                    .arg_count = in->arg_count};
    if (!entry_request_is_valid(&request)) {
        conn_close(c, "a malformed request of the reader of the source");
        return DISPATCH_TAKEN;
    }
    /* A busy script stands in the middle of the machine, which a write asks for its rows. */
    if (c->server->busy.script != NULL || !is_prepared(in, &request))
        return DISPATCH_LATER;
    in->info = commands_info_of(c->server->commands, command_by_name(BYTES("replconf")));
    struct slot *slot = slot_push(c, in->info);
    buf_reset(&slot->words);
    slot->begun = ticks_now();
    if (route_write(slot, &request))
        return DISPATCH_TAKEN;
    slot_pop(slot);
    return dispatch_no_room(in, LINE_OF_WRITERS);
}

/* Redis takes back what a script changes after SCRIPT DEBUG YES. That is refused here, but
 * redis-cli --ldb sends its EVAL whatever the reply. */
static bool is_for_debugger(const struct incoming *in)
{
    struct session *session = &in->conn->session;
    if ((in->command->flags & CMD_PURE) && strcmp(in->info->name, "script|debug") == 0)
        session->awaits_debugger = bytes_equal_nocase_string(in->parsed[2], "yes");
    if (!session->awaits_debugger || strncmp(in->info->name, "eval", 4) != 0)
        return false;
    session->awaits_debugger = false;
    return true;
}

static enum dispatch dispatch_command(struct incoming *in)
{
    struct conn *c = in->conn;
    struct server *s = c->server;
    enum dispatch outcome;
    c->is_paused = false; /* it may be refused before pause_holds() says */
    if (s->config.rename_count > 0 && c->session.user != ACL_NODE_USER && !take_meaning(in))
        return reject_renamed(in);
    if (has_large_argument(in) && judge_limits(c) == JUDGED_ASKED)
        return DISPATCH_LATER;
    if (!admit(in, &outcome))
        return outcome;
    if (s->busy.script != NULL && !(in->command->flags & CMD_ALLOW_BUSY))
        return dispatch_reject(in, busy_text(s));
    if (pause_holds(c, s->pause == PAUSE_NONE ? 0 : dispatch_flags(in)))
        return DISPATCH_LATER;
    if (is_for_debugger(in))
        return dispatch_reject(in, "ERR AvowDB has no debugger of scripts, and would keep what "
                                   "this one changes: not executed");
    hide_secrets(in);
    if (in->info->has_passwords) /* ACL SETUSER */
        leave_out_foreign_rules(in);
    if (in->info->op != OP_NONE)
        outcome = multi_operation(in);
    else if (c->session.in_multi)
        outcome = multi_queue(in);
    else
        outcome = dispatch_plain(in);
    if (outcome == DISPATCH_TAKEN && !queue_is_empty(&s->monitors) && c->state != CONN_CLOSED)
        show(in);
    return outcome;
}

enum dispatch dispatch_request(struct conn *c, const struct resp_request *r)
{
    struct incoming in = {.conn = c, .parsed = r->args, .arg_count = (uint32_t)r->arg_count};
    if (c->is_follower)
        return dispatch_follower(&in);
    if (c->is_mover && migrate_ended(c, r))
        return DISPATCH_TAKEN;
    if (is_http(r->args[0]))
        return refuse_http(&in);
    const enum dispatch outcome = dispatch_command(&in);
    if (outcome == DISPATCH_TAKEN) {
        c->subscriber.is_leaving = false;
        tracking_dispatched(c, in.info == NULL ? "" : in.info->name);
    }
    return outcome;
}

void dispatch_end(struct conn *c)
{
    release_holds(c, route_read);
}
