/* local_connection.c -- PING, HELLO, AUTH and the like: what concerns one connection. */

#include "server/local.h"

#include "base/clock.h"
#include "machine/follow.h"
#include "server/node.h"
#include "server/pending.h"
#include "server/replicas.h"

void local_ping(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    if (x->arg_count > 2) {
        reply_wrong_arity(x);
    } else if (x->reply.protocol == 2 && pubsub_is_subscriber(c)) { /* in the form of a message */
        reply_array(x, 2);
        reply_bulk_string(x, "pong");
        reply_bulk(x, x->arg_count == 2 ? x->args[1] : BYTES_NONE);
    } else if (x->arg_count == 2)
        reply_bulk(x, x->args[1]);
    else
        reply_simple(x, "PONG");
}

void local_echo(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    reply_bulk(x, x->args[1]);
}

void local_select(struct server *s, struct conn *c, struct exec *x)
{
    int64_t db;
    if (!arg_int64(x, 1, &db))
        return;
    if (db < 0 || (uint64_t)db >= s->settings->databases) {
        reply_error(x, "ERR DB index is out of range");
        return;
    }
    c->session.db = (uint32_t)db;
    reply_ok(x);
}

void local_time(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    const uint64_t now_us = clock_wall_us();
    reply_array(x, 2);
    reply_bulk_int64(x, (int64_t)(now_us / 1000000));
    reply_bulk_int64(x, (int64_t)(now_us % 1000000));
}

void local_lastsave(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    const uint64_t last_ms = MAX(s->saving.last_ms, s->started_ms);
    reply_int64(x, (int64_t)(last_ms / 1000));
}

/* --- what Redis has and a node of ours is not ------------------------------------------------- */

static void finish_role(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    static const char *const states[] = {
        [FOLLOW_WAITS] = "connect", [FOLLOW_COPIES] = "sync", [FOLLOW_STREAMS] = "connected"};
    const struct follow *source = follow_source(s);
    bool is_secure;
    if (source != NULL) {
        reply_array(x, 5);
        reply_bulk_string(x, "slave");
        reply_bulk_string(x, follow_host(source->host, &is_secure));
        reply_int64(x, source->port);
        reply_bulk_string(x, source->problem[0] != '\0' ? "connect" : states[source->phase]);
        reply_int64(x, source->phase == FOLLOW_STREAMS ? (int64_t)source->offset : -1);
        return;
    }
    struct replica replicas[RAFT_NODES_MAX];
    const uint32_t count = replicas_of(s, replicas);
    reply_array(x, 3);
    reply_bulk_string(x, "master");
    reply_int64(x, (int64_t)s->status.applied_index);
    reply_array(x, count);
    for (uint32_t i = 0; i < count; i++) {
        reply_array(x, 3);
        reply_bulk_string(x, replicas[i].host);
        reply_bulk_int64(x, replicas[i].port);
        reply_bulk_int64(x, (int64_t)replicas[i].offset);
    }
}

void local_role(struct server *s, struct conn *c, struct exec *x)
{
    local_with_status(s, c, x, finish_role);
}

void local_no_cluster(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    reply_error(x, "ERR This instance has cluster support disabled");
}

void local_lolwut(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct buf text = {0};
    buf_printf(&text, "AvowDB: every acknowledged write is durable on a majority.\nRedis ver. %s\n",
               server_redis_version(s));
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

/* --- WAIT ------------------------------------------------------------------------------------- */

/* A write that was answered is committed: durable on a majority, which may or may not include this
 * node. The leader knows more (match indexes): pending.c asks it. */
static void wait_for(struct server *s, struct exec *x, int64_t wanted)
{
    int64_t timeout_ms;
    if (!bytes_to_int64(x->args[x->arg_count - 1], &timeout_ms)) {
        reply_error(x, "ERR timeout is not an integer or out of range");
        return;
    }
    if (timeout_ms < 0) {
        reply_error(x, "ERR timeout is negative");
        return;
    }
    const uint64_t index = s->status.applied_index; /* at or behind its last write's */
    const int64_t sure = (int64_t)pending_members_holding(s, index);
    if (x->in_exec || x->in_script || wanted <= sure) {
        reply_holding(x, (uint64_t)sure);
        return;
    }
    struct pending *p = pending_new(s, x, PENDING_WAIT, NULL);
    p->index = index;
    p->wanted = (uint64_t)wanted;
    const bool is_for_ever = timeout_ms == 0 || timeout_ms > INT64_MAX / 2000;
    p->deadline_us = is_for_ever ? UINT64_MAX : s->now_us + (uint64_t)timeout_ms * 1000;
    slot_block(s->running);
}

void local_wait(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    int64_t wanted;
    if (arg_int64(x, 1, &wanted))
        wait_for(s, x, wanted);
}

/* WAITAOF local replicas timeout: what was answered is on disk, and so is what WAIT counts. */
void local_waitaof(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    static const int64_t local[2] = {0, 1}, replicas[2] = {0, INT64_MAX};
    int64_t here, wanted;
    if (arg_int64_range(x, 1, local, &here, NULL) &&
        arg_int64_range(x, 2, replicas, &wanted, "ERR value is out of range, must be positive"))
        wait_for(s, x, wanted);
}
