/* client_ask.c -- see client_ask.h. */

#include "server/client_ask.h"

#include "base/panic.h"
#include "server/conn.h"
#include "server/node.h"
#include "server/pending.h"
#include "server/relayed.h"

#define QUESTION_US 10000 /* between two looks at a command that is on its way */

/* --- here ------------------------------------------------------------------------------------- */

static bool is_on_its_way(const struct conn *c)
{
    return c->blocked == NULL && c->state == CONN_ALONE && c->last != NULL &&
           c->last->info != NULL && (c->last->info->command->flags & CMD_BLOCKING);
}

bool client_is_on_its_way(struct server *s, uint64_t id)
{
    const struct conn *c = conn_by_id(s, id);
    return c != NULL && is_on_its_way(c);
}

static enum client_answer unblock(struct server *s, struct conn *c, bool with_error)
{
    if (c->blocked == NULL)
        return is_on_its_way(c) ? CLIENT_ON_ITS_WAY : CLIENT_NOT_DONE;
    if (c->blocked->pending != NULL) {
        if (c->blocked->pending->kind != PENDING_WAIT) /* SYNC */
            return CLIENT_NOT_DONE;
        pending_unblock(c->blocked->pending, with_error);
        return CLIENT_DONE;
    }
    return shard_unblock_read(s->shard, &c->blocked->shard, with_error) ? CLIENT_DONE
                                                                        : CLIENT_WAITS_IN_LOG;
}

enum client_answer client_do(struct server *s, enum client_deed deed, uint64_t id)
{
    struct conn *c = conn_by_id(s, id);
    if (c == NULL)
        return CLIENT_NOT_DONE;
    if (deed != CLIENT_KILL)
        return unblock(s, c, deed == CLIENT_UNBLOCK_ERROR);
    conn_close(c, "killed by CLIENT KILL");
    return CLIENT_DONE;
}

/* --- there ------------------------------------------------------------------------------------ */

bool client_ask(struct exec *x, enum client_deed deed, uint64_t id, local_run *finish)
{
    const struct conn *c = x->client;
    struct server *s = c->server;
    uint8_t question[18] = {RELAYED_ASK_CLIENT, (uint8_t)deed};
    if (s->shard == NULL || !shard_relays_to(s->shard, client_node(id)))
        return false;
    /* Of no former process: an answer to that may still be under way. */
    s->last_token = MAX(s->last_token + 1, s->now_us);
    put_le64(question + 2, s->last_token);
    put_le64(question + 10, id);
    if (!shard_relay(s->shard, client_node(id), bytes_of(question, sizeof(question))))
        return false;
    struct pending *p = pending_new(s, x, PENDING_CLIENT, finish);
    p->index = s->last_token;
    p->deadline_us = s->now_us + (uint64_t)s->config.quorum_wait_ms * 1000;
    return true;
}

static void answer(struct server *s, const struct client_question *q, enum client_answer done)
{
    uint8_t bytes[10] = {RELAYED_CLIENT_ANSWER, (uint8_t)done};
    put_le64(bytes + 2, q->token);
    if (!shard_relay(s->shard, q->node, bytes_of(bytes, sizeof(bytes))))
        s->pubsub.lost++;
}

bool client_asked(struct server *s, uint64_t node, struct reader *r)
{
    struct client_question q = {.node = node, .deed = reader_u8(r)};
    q.token = reader_le64(r);
    q.id = reader_le64(r);
    if (r->failed || q.deed >= CLIENT_DEEDS)
        return false;
    const enum client_answer done = client_do(s, (enum client_deed)q.deed, q.id);
    if (done != CLIENT_ON_ITS_WAY)
        answer(s, &q, done);
    else if (s->questions.count < CLIENT_QUESTIONS_MAX)
        s->questions.of[s->questions.count++] = q;
    else /* its entry may well be before the one that will ask for it */
        answer(s, &q, CLIENT_WAITS_IN_LOG);
    return true;
}

uint64_t client_questions_turn(struct server *s)
{
    struct client_questions *questions = &s->questions;
    size_t kept = 0;
    for (size_t i = 0; i < questions->count; i++) {
        const struct client_question q = questions->of[i];
        const enum client_answer done = client_do(s, (enum client_deed)q.deed, q.id);
        if (done == CLIENT_ON_ITS_WAY)
            questions->of[kept++] = q;
        else
            answer(s, &q, done);
    }
    questions->count = kept;
    return kept == 0 ? UINT64_MAX : s->now_us + QUESTION_US;
}

bool client_answered(struct server *s, struct reader *r)
{
    const uint8_t answer = reader_u8(r);
    const uint64_t token = reader_le64(r);
    if (r->failed || answer >= CLIENT_ANSWERS)
        return false;
    pending_client_answered(s, token, answer);
    return true;
}
