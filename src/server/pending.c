#include "server/pending.h"

#include <stdio.h>
#include <stdlib.h>
#include "base/panic.h"
#include "kv/log_store.h"
#include "server/client_ask.h"
#include "server/dispatch.h"
#include "server/feed.h"
#include "server/node.h"

#define STATUS_AGE_US 1000000
#define LOOK_US 10000       /* between two looks at what wakes nobody */
#define WAIT_ASK_US_MIN 100 /* WAIT asks again after that, */
#define WAIT_ASK_SHARE 4    /* and this part of the time that it has waited */
#define WAIT_STUCK_US 50000 /* who has waited so long waits for a member that is down */

static void enqueue(struct pending *p)
{
    p->server->pendings_due_us = 0;
    queue_push_back(&p->server->pendings, &p->node);
}

static void pending_free(struct pending *p)
{
    p->server->pendings_due_us = 0;
    queue_remove(&p->node);
    for (uint32_t i = 0; i < p->line_count; i++)
        buf_clear(&p->lines[i]);
    free(p->lines);
    free(p->args);
    buf_clear(&p->arg_memory);
    free(p);
}

static void copy_args(struct pending *p, const struct exec *x)
{
    p->arg_count = x->arg_count;
    p->args = xcalloc(x->arg_count, sizeof(*p->args));
    for (uint32_t i = 0; i < x->arg_count; i++)
        buf_append_bytes(&p->arg_memory, x->args[i]);
    size_t at = 0;
    for (uint32_t i = 0; i < x->arg_count; i++) {
        p->args[i] = bytes_of(buf_data(&p->arg_memory) + at, x->args[i].size);
        at += x->args[i].size;
    }
}

struct pending *pending_new(struct server *s, struct exec *x, enum pending_kind kind,
                            local_run *finish)
{
    CHECK(s->running != NULL);
    CHECK(s->running->pending == NULL);
    struct pending *p = xcalloc(1, sizeof(*p));
    p->kind = kind;
    p->server = s;
    p->slot = s->running;
    p->finish = finish;
    p->deadline_us = UINT64_MAX;
    p->begun_us = s->now_us;
    copy_args(p, x);
    s->running->pending = p;
    enqueue(p);
    return p;
}

bool pending_save(struct server *s, struct pending *p)
{
    struct pending *alone = NULL;
    if (p == NULL) {
        p = alone = xcalloc(1, sizeof(*p));
        p->kind = PENDING_SAVE;
        p->server = s;
        p->deadline_us = UINT64_MAX;
        enqueue(p);
    }
    p->admin = xcalloc(1, sizeof(*p->admin));
    snprintf(p->admin->path, sizeof(p->admin->path), "%s", s->config.dbfilename);
    if (pending_admin(p, ADMIN_SAVE_RDB)) {
        s->saving.is_running = true;
        s->saving.begun_us = s->now_us;
        return true;
    }
    if (alone != NULL)
        pending_free(alone);
    return false;
}

size_t pending_count(struct server *s, enum pending_kind kind)
{
    size_t count = 0;
    struct queue_node *node = queue_first(&s->pendings);
    for (; node != NULL; node = queue_next(&s->pendings, node)) {
        const struct pending *p = container_of(node, struct pending, node);
        count += p->kind == kind && p->slot != NULL;
    }
    return count;
}

static void save_ended(struct server *s, const struct admin *admin)
{
    const bool ok = admin->ok;
    struct saving *saving = &s->saving;
    saving->is_running = false;
    saving->failed = !ok && !saving->is_cancelled;
    saving->is_cancelled = false;
    saving->took_us = s->now_us - saving->begun_us;
    saving->count += ok;
    saving->failures = ok ? 0 : saving->failures + saving->failed;
    if (ok) {
        saving->last_ms = s->now_ms;
        saving->index = admin->index;
    }
}

bool pending_call(struct server *s, void (*call)(struct server *s, void *context), void *context)
{
    struct pending *p = xcalloc(1, sizeof(*p));
    p->kind = PENDING_CALL;
    p->server = s;
    p->call = call;
    p->context = context;
    enqueue(p);
    if (pending_admin(p, ADMIN_STATUS))
        return true;
    pending_free(p);
    return false;
}

static void status_came(struct server *s, void *context)
{
    (void)context;
    s->consensus_due_us = s->now_us + STATUS_AGE_US;
}

void pending_cron(struct server *s)
{
    if (s->now_us >= s->consensus_due_us && pending_call(s, status_came, NULL))
        s->consensus_due_us = UINT64_MAX;
}

void pending_cancel(struct pending *p)
{
    p->server->pendings_due_us = 0;
    p->slot->pending = NULL;
    p->slot = NULL; /* freed when what it asked for comes back, or by pending_turn() */
}

void pending_drop(struct pending *p)
{
    p->slot->pending = NULL;
    pending_free(p);
}

/* --- answers ---------------------------------------------------------------------------------- */

static void begin_exec(struct exec *x, const struct pending *p)
{
    struct slot *slot = p->slot;
    *x = (struct exec){
        .settings = p->server->settings,
        .command = slot->info->command,
        .args = p->args,
        .arg_count = p->arg_count,
        .db = slot->conn->session.db,
        .arena = &p->server->arena,
        .reply = {.out = slot_out(slot), .protocol = slot->protocol},
        .host = &server_shard_host.exec,
        .host_context = p->server,
        .client = slot->conn,
    };
}

static void end_reply(struct pending *p, const struct exec *x)
{
    struct slot *slot = p->slot;
    slot->pending = NULL;
    p->slot = NULL;
    if (slot->flight == FLIGHT_NONE) { /* else it went on to the log, which answers it */
        dispatch_account(slot, &x->reply);
        slot_complete(slot);
    }
}

static void end_exec(struct pending *p, const struct exec *x)
{
    end_reply(p, x);
    if (!p->asked) /* else when the answer comes back */
        pending_free(p);
}

static void finish(struct pending *p)
{
    struct exec x;
    begin_exec(&x, p);
    slot_begin(p->slot);
    p->server->running = p->slot;
    p->finish(p->server, p->slot->conn, &x);
    p->server->running = NULL;
    end_exec(p, &x);
}

static bool refuses_replica(const struct pending *p, struct exec *x, const char *why)
{
    return p->kind == PENDING_SAVE && feed_save_failed(p->slot->conn, x, why);
}

static void refuse_flush(struct pending *p)
{
    struct exec x;
    begin_exec(&x, p);
    if (!refuses_replica(p, &x, "the disk is full"))
        reply_error(&x, "MISCONF the disk is full, nothing was flushed; what was acknowledged is "
                        "in the log and safe");
    end_exec(p, &x);
}

static void reply_outcome(struct pending *p, const struct admin *admin)
{
    struct exec x;
    begin_exec(&x, p);
    if (admin->ok)
        reply_simple(&x, admin->text);
    else if (!refuses_replica(p, &x, admin->text))
        reply_errorf(&x, "ERR %s", admin->text);
    end_exec(p, &x);
}

/* --- admin operations ------------------------------------------------------------------------- */

static void admin_free(struct admin *admin)
{
    free(admin->status);
    free(admin);
}

bool pending_admin(struct pending *p, enum admin_op op)
{
    struct server *s = p->server;
    if (p->admin == NULL)
        p->admin = xcalloc(1, sizeof(*p->admin));
    p->admin->op = op;
    p->admin->context = p;
    p->asked = s->shard != NULL && shard_admin(s->shard, p->admin);
    if (!p->asked) {
        admin_free(p->admin);
        p->admin = NULL;
    }
    return p->asked;
}

void pending_admin_done(struct server *s, struct admin *admin)
{
    struct pending *p = admin->context;
    CHECK(p->admin == admin);
    CHECK(p->asked);
    s->pendings_due_us = 0;
    p->asked = false;
    p->was_refused = !admin->ok;
    p->admin = NULL;
    if (admin->op == ADMIN_STATUS && admin->ok)
        s->consensus = *admin->status;
    if (admin->op == ADMIN_HOLDING && admin->ok)
        p->holding = MAX(p->holding, strtoull(admin->text, NULL, 10));
    if (p->kind == PENDING_CALL)
        p->call(s, p->context);
    if (p->kind == PENDING_SAVE)
        save_ended(s, admin);
    if (p->slot == NULL)
        pending_free(p);
    else if (p->kind == PENDING_STATUS || (p->kind == PENDING_SAVE && p->finish && admin->ok))
        finish(p);
    else if (p->lacks_room && !admin->ok)
        refuse_flush(p);
    else if (p->kind == PENDING_ADMIN || p->kind == PENDING_SAVE)
        reply_outcome(p, admin);
    /* PENDING_WAIT looks by itself, in pending_turn() */
    admin_free(admin);
}

/* --- looked at in every turn ------------------------------------------------------------------ */

uint64_t pending_members_holding(const struct server *s, uint64_t index)
{
    const struct raft_status *raft = &s->consensus.raft;
    uint64_t counted = 0;
    for (size_t i = 0; i < raft->peer_count; i++)
        counted += raft->role == RAFT_LEADER && raft->peers[i].match_index >= index;
    /* It was answered, hence committed: on a majority, of which this node may be one. */
    const uint64_t sure = s->status.voters / 2;
    return MAX(sure, counted);
}

/* As far as this node knows, or was told when it asked. */
static uint64_t holding_now(const struct pending *p)
{
    return MAX(p->holding, pending_members_holding(p->server, p->index));
}

void reply_holding(struct exec *x, uint64_t members)
{
    if (strcmp(x->command->name, "waitaof") == 0) {
        reply_array(x, 2);
        reply_int64(x, 1);
    }
    reply_int64(x, (int64_t)members);
}

static void end_wait(struct pending *p)
{
    struct exec x;
    begin_exec(&x, p);
    reply_holding(&x, holding_now(p));
    end_exec(p, &x);
}

void pending_unblock(struct pending *p, bool with_error)
{
    CHECK(p->kind == PENDING_WAIT);
    struct exec x;
    begin_exec(&x, p);
    if (with_error)
        reply_error(&x, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    else
        reply_holding(&x, holding_now(p));
    end_reply(p, &x); /* freed as a cancelled one is: pending_turn() may be about to look at it */
    p->server->pendings_due_us = 0;
}

/* WAITs stand in the order of their indexes. Those for one index share their questions. */
struct wait_group {
    uint64_t index, holding, asked_us;
    bool has_asker; /* one that asks often */
    uint64_t stuck_wanted; /* the least that a stuck one before it wants; UINT64_MAX: none is */
};

/* One that wants as many members as a stuck one of an earlier index cannot end before that. It only
 * needs their number for a timeout: it asks ever more seldom, and once just before. */
static uint64_t next_question_us(const struct pending *p, bool is_behind_stuck)
{
    if (p->asked_us < p->begun_us)
        return 0;
    const uint64_t waited_us = p->asked_us - p->begun_us;
    const uint64_t soon_us =
        p->asked_us + MIN(WAIT_ASK_US_MIN + waited_us / WAIT_ASK_SHARE, LOOK_US);
    if (!is_behind_stuck || p->was_refused)
        return soon_us;
    const uint64_t last_us = p->deadline_us - MIN(p->deadline_us, LOOK_US);
    return MAX(soon_us, MIN(p->asked_us + LOOK_US + waited_us, last_us));
}

/* Returns when it is due again. */
static uint64_t turn_wait(struct pending *p, struct wait_group *group)
{
    struct server *s = p->server;
    if (group->index != p->index)
        *group = (struct wait_group){.index = p->index, .stuck_wanted = group->stuck_wanted};
    group->holding = p->holding = MAX(p->holding, group->holding);
    group->asked_us = p->asked_us = MAX(p->asked_us, group->asked_us);
    if (holding_now(p) >= p->wanted || s->now_us >= p->deadline_us) {
        end_wait(p);
        return UINT64_MAX;
    }
    const bool is_behind_stuck = p->wanted >= group->stuck_wanted;
    if (s->now_us >= p->begun_us + WAIT_STUCK_US)
        group->stuck_wanted = MIN(group->stuck_wanted, p->wanted);
    const bool is_asked_for = group->has_asker || p->asked;
    group->has_asker |= !is_behind_stuck;
    if (is_asked_for)
        return p->deadline_us;
    if (s->now_us >= next_question_us(p, is_behind_stuck)) {
        group->asked_us = p->asked_us = s->now_us;
        p->admin = xcalloc(1, sizeof(*p->admin));
        p->admin->node = p->index;
        if (pending_admin(p, ADMIN_HOLDING))
            return p->deadline_us; /* its answer wakes the loop */
    }
    return MIN(p->deadline_us, next_question_us(p, is_behind_stuck));
}

static void end_client(struct pending *p, uint8_t answer)
{
    p->answer = answer;
    finish(p);
}

void pending_client_answered(struct server *s, uint64_t token, uint8_t answer)
{
    struct queue_node *node = queue_first(&s->pendings);
    for (; node != NULL; node = queue_next(&s->pendings, node)) {
        struct pending *p = container_of(node, struct pending, node);
        if (p->kind != PENDING_CLIENT || p->index != token)
            continue;
        if (p->slot != NULL)
            end_client(p, answer);
        return;
    }
}

void pending_described(struct pending *p)
{
    if (p->slot != NULL)
        finish(p);
    else
        pending_free(p);
}

/* Its client is answered when it has ended, and so may ask again at once. */
static void give_up_save(struct pending *save)
{
    struct pending *p = xcalloc(1, sizeof(*p));
    p->kind = PENDING_ADMIN;
    p->server = save->server;
    enqueue(p);
    save->lacks_room = pending_admin(p, ADMIN_CANCEL_SAVE);
    if (!save->lacks_room)
        pending_free(p);
}

static void turn_one(struct pending *p)
{
    struct server *s = p->server;
    if (p->slot == NULL) {
        if (!p->asked && p->kind != PENDING_DESCRIBE)
            pending_free(p);
        return;
    }
    switch (p->kind) {
    case PENDING_FLUSH:
        if (s->shard == NULL || s->status.flushes >= p->wanted || shard_flush(s->shard))
            finish(p);
        else if (s->status.flush_failed)
            refuse_flush(p);
        return;
    case PENDING_CLIENT:
        if (s->now_us >= p->deadline_us)
            end_client(p, CLIENT_UNKNOWN);
        return;
    case PENDING_UNBLOCK:
        if (!client_is_on_its_way(s, p->index))
            finish(p);
        return;
    case PENDING_MOVE:
        if (p->move == MOVE_ENDED)
            finish(p);
        return;
    case PENDING_SAVE:
        if (s->status.flush_failed && !p->lacks_room)
            give_up_save(p);
        return;
    case PENDING_SYNC: /* a save of its own: the one that ran may lack writes from before SYNC */
        if (!s->saving.is_running && pending_save(s, p))
            p->kind = PENDING_SAVE;
        return;
    case PENDING_WAIT:
    case PENDING_DESCRIBE:
    case PENDING_ADMIN:
    case PENDING_CALL:
    case PENDING_STATUS: return;
    }
}

uint64_t pending_turn(struct server *s)
{
    if (s->now_us < s->pendings_due_us)
        return s->pendings_due_us;
    uint64_t due_us = UINT64_MAX;
    bool are_all_waits = true; /* which change only by time and by answers, and may be thousands */
    struct wait_group group = {.stuck_wanted = UINT64_MAX};
    struct queue_node *node = queue_first(&s->pendings), *next;
    for (; node != NULL; node = next) {
        next = queue_next(&s->pendings, node); /* a reply may free p, but no other */
        struct pending *p = container_of(node, struct pending, node);
        if (p->kind == PENDING_WAIT && p->slot != NULL) {
            due_us = MIN(due_us, turn_wait(p, &group));
            continue;
        }
        if (p->kind == PENDING_FLUSH || p->kind == PENDING_SAVE || p->kind == PENDING_SYNC ||
            p->kind == PENDING_UNBLOCK)
            due_us = MIN(due_us, MIN(p->deadline_us, s->now_us + LOOK_US));
        else if (p->kind == PENDING_CLIENT)
            due_us = MIN(due_us, p->deadline_us);
        are_all_waits = false;
        turn_one(p);
    }
    s->pendings_due_us = are_all_waits ? due_us : 0;
    return due_us;
}

void pending_close(struct server *s)
{
    while (!queue_is_empty(&s->pendings)) {
        struct pending *p = container_of(queue_first(&s->pendings), struct pending, node);
        if (p->admin != NULL)
            admin_free(p->admin);
        pending_free(p);
    }
}
