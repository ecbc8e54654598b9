#include "server/route.h"

#include "base/panic.h"
#include "keyspace/object.h"
#include "resp/resp_write.h"
#include "server/certificate_login.h"
#include "server/dispatch.h"
#include "server/events.h"
#include "server/feed.h"
#include "server/local.h"
#include "server/outlet.h"
#include "server/pending.h"
#include "server/postponed.h"
#include "server/refusal.h"
#include "server/script_trail.h"
#include "server/steps.h"

/* --- down ------------------------------------------------------------------------------------- */

bool route_write(struct slot *slot, const struct request *request)
{
    struct conn *c = slot->conn;
    if (!shard_write(c->server->shard, request, &slot->shard))
        return false;
    slot->flight = FLIGHT_WRITE;
    c->writes_in_flight++;
    return true;
}

bool route_control(struct slot *slot, const struct request *request)
{
    slot->shard.is_admitted = refusal_room(slot->conn->server) == NULL;
    return route_write(slot, request);
}

bool route_read(struct slot *slot, const struct request *request)
{
    struct conn *c = slot->conn;
    c->server->run.asked_us = c->server->now_us;
    if (!shard_read(c->server->shard, request, &slot->shard, false))
        return false;
    slot->flight = FLIGHT_READ;
    c->reads_in_flight++;
    return true;
}

bool route_confirm(struct slot *slot)
{
    static const struct bytes dbsize = {(const uint8_t *)"dbsize", 6};
    return route_read(slot, &(struct request){.kind = REQ_COMMAND, .flags = REQUEST_READ,
                                              .user = ACL_NODE_USER,
                                              .args = &dbsize, .arg_count = 1});
}

bool route_watch(struct slot *slot, const struct bytes *args, uint32_t arg_count)
{
    struct bytes *exists = arena_alloc(&slot->conn->server->arena, arg_count * sizeof(*exists));
    struct buf *watching = &slot->conn->watching;
    exists[0] = BYTES("exists");
    buf_reset(watching);
    for (uint32_t i = 1; i < arg_count; i++) {
        exists[i] = args[i];
        buf_append_le32(watching, (uint32_t)args[i].size);
        buf_append_bytes(watching, args[i]);
    }
    const struct request request = {.kind = REQ_COMMAND, .flags = REQUEST_READ,
                                    .db = (uint8_t)slot->conn->session.db,
                                    .user = ACL_NODE_USER, .args = exists,
                                    .arg_count = arg_count};
    return route_read(slot, &request);
}

/* --- up --------------------------------------------------------------------------------------- */

static struct slot *slot_of(struct reply_slot *shard)
{
    return container_of(shard, struct slot, shard);
}

/* An EXEC that is a barrier, but leaves its connection as it is: as with WATCH. */
static bool is_lone_exec(const struct slot *slot)
{
    const struct conn *c = slot->conn;
    return c->state == CONN_ALONE && slot->next == NULL && slot->info->op == OP_EXEC &&
           !c->session.changes_connection;
}

/* Invalidations that go to another connection cannot wait for a late reply. Nor can what follows
 * it in the log: a blocking write, or the keyspace events that would overtake a message. */
static bool is_urgent(const struct slot *slot)
{
    const struct conn *c = slot->conn;
    if (c->tracker.redirect != 0)
        return true;
    return slot->flight == FLIGHT_WRITE && !is_lone_exec(slot) &&
           (c->state != CONN_OPEN ||
            (postponed_any(c) && c->server->settings->notify_keyspace_events != 0));
}

static void host_reply_begin(void *context, struct reply_slot *shard, struct reply *reply,
                             void **client)
{
    if (confirm_of(shard) != NULL) {
        reply->out = &((struct server *)context)->discard;
        return;
    }
    struct slot *slot = slot_of(shard);
    reply->out = slot_out(slot);
    reply->protocol = slot->protocol;
    reply_set_limit(reply, conn_output_max(slot->conn), slot_unsent_beside(slot));
    *client = slot->conn;
    shard->is_urgent = is_urgent(slot);
    shard->is_last = slot->next == NULL;
    slot->begun = ticks_now() - ticks_of_worker(shard->worker_us);
    slot->conn->server->script_begun = slot->begun;
    script_trail_forget(context, slot->conn);
    slot_begin(slot);
    dispatch_begin_parts(slot);
}

/* The keys of the slot's request are seen now, between two entries: as a read, since object_open()
 * would delete one that is due, here and on no other node. false: they are too many. */
static bool take_stamps(struct slot *slot)
{
    struct conn *c = slot->conn;
    struct keyspace *k = shard_keyspace(c->server->shard);
    struct reader words;
    reader_init(&words, buf_bytes(&c->watching));
    const bool has_begun = keyspace_look_begin(k);
    bool is_good = true;
    while (is_good && reader_left(&words) > 0) {
        const uint32_t size = reader_le32(&words);
        const struct bytes key = reader_bytes(&words, size);
        struct object o;
        const bool is_there = object_open(k, c->session.db, key, &o);
        const struct watch watch = {.selected = c->session.db,
                                    .number = keyspace_database_number(k, c->session.db),
                                    .stamp = is_there ? o.stamp : 0,
                                    .seen = c->server->key_changes.count,
                                    .key = key};
        object_close(&o);
        is_good = session_watch(&c->session, &watch);
    }
    keyspace_look_end(k, has_begun);
    return is_good;
}

/* Unconfirmed it is OK as well, as by multi_watch_blindly(). */
static void finish_watch(struct slot *slot, bool is_confirmed)
{
    struct conn *c = slot->conn;
    CHECK(slot == c->first);
    const bool is_good = !is_confirmed || take_stamps(slot);
    c->session.lacks_watch |= !is_confirmed;
    buf_clear(&c->watching);
    if (slot->is_silent)
        return;
    if (is_good)
        resp_simple(&c->out, BYTES("OK"));
    else
        resp_error(&c->out, BYTES("ERR too many watched keys"));
}

/* Their reply is not the command's: that is in the discard buffer. */
static void finish_config(struct slot *slot, const struct reply *reply)
{
    struct conn *c = slot->conn;
    const bool failed = reply->errors > 0;
    CHECK(slot == c->first);
    if (failed && !slot->is_silent)
        buf_append_bytes(&c->out, buf_bytes(&c->server->discard));
    if (slot->kind == SLOT_SETTING)
        config_set_finish(slot, !failed);
    else if (!failed)
        config_get_finish(slot);
}

/* Rows that a rehearsal has brought into memory show in the reply alone. */
static uint64_t work_of(const struct slot *slot, const struct reply *reply)
{
    return MAX(slot->shard.store_work, reply_size_from(reply, slot->reply_from) / CACHE_WORK_BYTES);
}

/* By the state that its command has just run on. */
static void let_in(struct conn *c)
{
    if (!c->session.is_authenticated && acl_is_open(c->server))
        c->session.is_authenticated = true;
}

static void host_reply_end(void *context, struct reply_slot *shard, const struct reply *reply,
                           const struct command *command)
{
    struct confirm_read *confirm = confirm_of(shard);
    if (confirm != NULL) {
        buf_reset(&((struct server *)context)->discard);
        confirm_done(context, confirm, reply->errors == 0);
        return;
    }
    struct slot *slot = slot_of(shard);
    struct conn *c = slot->conn;
    script_trail_tell(context, c);
    slot->shard.record = NULL;
    c->lost_reply = c->lost_reply || reply->is_cut;
    if (c->steps != NULL)
        steps_tell(c->steps, c->server);
    if (slot->kind == SLOT_CERTIFICATE) {
        certificate_login_finish(slot, reply->errors > 0);
        slot_complete(slot);
        return;
    }
    if (command != NULL)
        let_in(c);
    if (slot->kind == SLOT_WATCH)
        finish_watch(slot, reply->errors == 0);
    else if (slot->kind != SLOT_COMMAND)
        finish_config(slot, reply);
    dispatch_account(slot, reply);
    /* Within MULTI they are those of the next transaction. */
    if (c->session.secrets.size > 0 && slot->info->op == OP_EXEC && !c->session.in_multi)
        session_forget_secrets(&c->session);
    const bool was_write = slot->flight == FLIGHT_WRITE;
    if (was_write)
        write_window_note(&c->write_window, work_of(slot, reply));
    const size_t size = reply_size_from(reply, slot->reply_from);
    forecast_learn(slot, size);
    slot_complete(slot);
    conn_send_early(c, size);
    if (was_write && !c->server->status.is_alone)
        conn_answer(c); /* the client works while the replies of others are made */
    if (size > SHARD_SMALL_REPLY && c->server->busy.caller == NULL)
        outlet_limit(c->server); /* an entry cannot pause, and may have thousands of these */
}

static void host_waits(void *context, struct reply_slot *shard)
{
    (void)context;
    let_in(slot_of(shard)->conn);
    slot_block(slot_of(shard));
}

static void host_wakes(void *context, struct reply_slot *shard)
{
    (void)context;
    slot_wake(slot_of(shard));
}

static void host_is_late(void *context, struct reply_slot *shard)
{
    const struct server *s = context;
    struct slot *slot = slot_of(shard);
    if (slot->flight == FLIGHT_WRITE) {
        write_window_note(&slot->conn->write_window, shard->store_work);
        slot->conn->delays_stop |= !(slot->info->command->flags & CMD_READ) && !s->is_stopping;
    }
    slot_make_late(slot);
}

static void take_to_log(struct slot *slot)
{
    CHECK(slot->flight == FLIGHT_READ);
    slot->flight = FLIGHT_WRITE;
    slot->conn->reads_in_flight--;
    slot->conn->writes_in_flight++;
}

static const char *host_read_moves(void *context, struct reply_slot *shard)
{
    (void)context;
    struct slot *slot = slot_of(shard);
    struct conn *c = slot->conn;
    script_trail_forget(c->server, c);
    const char *refusal = dispatch_moves(slot);
    if (refusal != NULL)
        return refusal;
    take_to_log(slot);
    return NULL;
}

/* Reads and writes of a connection are in flight together only behind such a script (§3.10). */
static bool host_read_follows(void *context, struct reply_slot *shard)
{
    (void)context;
    struct slot *slot = slot_of(shard);
    if (confirm_of(shard) != NULL || slot->conn->writes_in_flight == 0)
        return false;
    take_to_log(slot);
    return true;
}

static void host_read_begins(void *context)
{
    ((struct server *)context)->is_in_read = true;
}

static void host_read_ends(void *context, bool is_dropped)
{
    struct server *s = context;
    s->is_in_read = false;
    if (s->part_counts.size > 0)
        dispatch_end_parts(s, is_dropped);
    events_read_ends(s, is_dropped);
}

/* One command may tell of several changes. */
static void count_change(struct change_counts *changes, const struct exec *x)
{
    const uint64_t stamp = keyspace_stamp(x->keyspace);
    if (changes->last_stamp == stamp && changes->last_args == x->args)
        return;
    changes->last_stamp = stamp;
    changes->last_args = x->args;
    changes->all++;
}

static void host_changed(void *context, const struct exec *x, const struct key_change *change)
{
    struct server *s = context;
    if (change->event_class == EVENT_EXPIRED) {
        s->stats.expired_keys++; /* it was absent to all before */
    } else {
        s->stats.evicted_keys += change->event_class == EVENT_EVICTED;
        key_changes_note(&s->key_changes, change->db, change->key);
        count_change(&s->changes, x);
    }
    feeds_changed(s, change);
    server_acl_silence(s);
    tracking_changed(s, x, change);
    events_changed(s, change);
}

static bool host_begins(void *context, const struct exec *x)
{
    struct server *s = context;
    const struct slot *slot = ((const struct conn *)x->client)->replying;
    if (slot != NULL && slot->kind == SLOT_WATCH) /* its EXISTS is not the client's */
        return false;
    if (s->hot_keys.is_on)
        hot_keys_note(&s->hot_keys, x);
    tracking_begins(x);
    if (slot != NULL && slot->shard.has_blocked) /* its first run has told its misses */
        return false;
    return events_begins(s, x);
}

static void host_ends(void *context, const struct exec *x)
{
    events_ends(context, x);
}

static void host_tracks(void *context, const struct exec *x, const struct bytes *key)
{
    (void)context;
    tracking_read(x->client, key);
}

static void host_flushed(void *context, const struct exec *x, int64_t db)
{
    struct server *s = context;
    count_change(&s->changes, x);
    feeds_flushed(s, x, db);
    tracking_flushed(s);
}

static void host_refused(void *context, const struct exec *x, const char *code)
{
    struct server *s = context;
    stats_count_errors(&s->stats, code, 1);
    if (x->command != NULL)
        commands_info_of(s->commands, x->command)->rejected++;
}

static void host_denied(void *context, const struct exec *x, const struct acl_denial *denial)
{
    (void)context;
    if (denial->verdict != ACL_NO_LOGIN) /* which is no refusal to a user */
        acl_log_command(x->client, x, denial);
}

static void host_ran(void *context, const struct exec *x)
{
    if (x->in_script) {
        script_trail_note(context, x);
        return;
    }
    script_trail_tell(context, x->client);
    dispatch_account_part(context, x);
    ((struct server *)context)->script_begun = ticks_now();
}

static bool host_script_poll(void *context, const struct exec *x, bool may_end)
{
    return server_poll_script(context, x, may_end);
}

static void host_script_ended(void *context)
{
    server_end_script(context);
}

static bool host_is_observed(void *context, const struct exec *x)
{
    const struct server *s = context;
    const struct conn *c = x->client;
    if (x->in_exec) /* MONITOR has shown its commands when they were queued */
        return s->hot_keys.is_on;
    return c->tracker.is_on || s->hot_keys.is_on || !queue_is_empty(&s->monitors) ||
           (s->settings->notify_keyspace_events & EVENT_KEY_MISS) != 0;
}

static void host_counted(void *context, const struct call_count *count)
{
    struct server *s = context;
    const bool has_failed = count->error_code[0] != '\0';
    s->stats.commands += count->calls;
    if (has_failed)
        stats_count_errors(&s->stats, count->error_code, count->calls + count->refusals);
    if (count->command == NULL)
        return;
    struct command_info *info = commands_info_of(s->commands, count->command);
    info->calls += count->calls;
    info->failed += has_failed ? count->calls : 0;
    info->rejected += count->refusals;
}

/* Inside EXEC: passwords among its arguments did not come along. */
static void host_local(void *context, struct exec *x)
{
    struct server *s = context;
    struct conn *c = x->client;
    const struct bytes *logged = x->args;
    if (x->in_exec && commands_info_of(s->commands, x->command)->has_secret)
        x->args = session_reveal(&c->session, &s->arena, x->args, x->arg_count);
    local_execute(s, c, x);
    x->args = logged;
}

static uint64_t host_publish(void *context, const struct exec *x, bool is_shard)
{
    return local_publish_effect(context, x, is_shard);
}

static uint64_t host_receivers(void *context, const struct exec *x, bool is_shard)
{
    return local_publish_receivers(context, x, is_shard);
}

static void host_relayed(void *context, uint64_t node, enum relay_kind kind, struct bytes bytes)
{
    pubsub_relayed(context, node, kind, bytes);
}

static void host_status(void *context, const struct shard_mail *status)
{
    (void)context;
    (void)status; /* read by shard_status() at the end of the turn */
}

static void host_admin_done(void *context, struct admin *admin)
{
    pending_admin_done(context, admin);
}

static void host_stopped(void *context)
{
    struct server *s = context;
    s->has_stopped = true;
}

static void host_prepared(void *context, uint64_t client)
{
    struct conn *c = conn_by_id(context, client);
    if (c == NULL || c->preparing != PREPARING_WAITS)
        return;
    c->preparing = PREPARING_DONE;
    conn_make_ready(c);
}

const struct shard_host server_shard_host = {
    .reply_begin = host_reply_begin,
    .reply_end = host_reply_end,
    .waits = host_waits,
    .wakes = host_wakes,
    .is_late = host_is_late,
    .read_moves = host_read_moves,
    .read_follows = host_read_follows,
    .read_begins = host_read_begins,
    .read_ends = host_read_ends,
    .prepared = host_prepared,
    .exec = {.changed = host_changed,
             .flushed = host_flushed,
             .local = host_local,
             .begins = host_begins,
             .ends = host_ends,
             .tracks = host_tracks,
             .publish = host_publish,
             .receivers = host_receivers,
             .ran = host_ran,
             .script_poll = host_script_poll,
             .script_ended = host_script_ended,
             .is_observed = host_is_observed,
             .counted = host_counted,
             .refused = host_refused,
             .denied = host_denied},
    .status = host_status,
    .admin_done = host_admin_done,
    .stopped = host_stopped,
    .relayed = host_relayed,
};
