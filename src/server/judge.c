#include "server/judge.h"

#include "server/server.h"

/* By users of now. */
static void let_in(struct conn *c)
{
    if (acl_is_open(c->server)) /* stays so, even if a password is asked for later */
        c->session.is_authenticated = true;
}

static void answered(struct server *s, struct confirm *confirm, bool is_sure)
{
    struct conn *c = container_of(confirm, struct conn, confirm);
    if (is_sure && !s->is_ready) { /* what a new cluster begins with is not applied yet */
        c->judged = JUDGED_NOT;
        return; /* conns_resume() comes */
    }
    if (is_sure)
        let_in(c);
    if (c->judged == JUDGED_ASKED)
        c->judged = is_sure ? JUDGED_SURE : JUDGED_UNSURE;
    if (c->waits)
        conn_make_ready(c);
}

/* is_patient: it waits for a leader. */
static enum judged judge(struct conn *c, bool is_patient)
{
    struct server *s = c->server;
    /* Nobody has told it of other users than its own; or a script runs here, and no answer comes
     * before somebody ends that: SCRIPT KILL must get in by what this node knows. */
    if (s->shard == NULL || s->busy.script != NULL)
        return JUDGED_SURE;
    if (c->judged == JUDGED_SURE || c->judged == JUDGED_UNSURE)
        return c->judged;
    if (s->is_ready && !confirm_is_asked(&c->confirm) && shard_is_current(s->shard)) {
        let_in(c);
        return JUDGED_SURE;
    }
    if (confirm_is_vain(s) || (!is_patient && !confirm_may_ask(s)))
        return JUDGED_UNSURE;
    c->confirm.is_patient = is_patient;
    if (confirm_is_asked(&c->confirm))
        return JUDGED_ASKED;
    c->confirm.answered = answered;
    c->judged_bytes = 0; /* until judge_waiting() */
    if (confirm_ask(s, &c->confirm))
        c->judged = JUDGED_ASKED;
    else
        lines_join(c, LINE_OF_READERS);
    return JUDGED_ASKED;
}

/* Where nobody can be asked, what this node knows has to do. */
static enum judged judge_if_possible(struct conn *c)
{
    return judge(c, false) == JUDGED_ASKED ? JUDGED_ASKED : JUDGED_SURE;
}

enum judged judge_limits(struct conn *c)
{
    return judge_if_possible(c);
}

static bool is_login(const struct command *command, uint32_t arg_count)
{
    return strcmp(command->name, "auth") == 0 ||
           (strcmp(command->name, "hello") == 0 && arg_count > 3); /* AUTH takes more */
}

/* Its answer tells a stranger nothing, or concerns its connection alone. */
static bool is_harmless(const struct command *command, const struct command_info *info)
{
    return (command->flags & (CMD_PURE | CMD_NOT_YET | CMD_NO_AUTH)) != 0 ||
           (info->local != NULL && (info->local->at_once || info->local->is_own));
}

/* Clients send on without waiting for their replies: behind a refused MULTI each command would run
 * by itself, once the majority is back. */
static bool frames_transaction(const struct command_info *info)
{
    return info->op == OP_MULTI || info->op == OP_DISCARD || info->op == OP_UNWATCH;
}

enum judged judge_request(struct conn *c, const struct command *command, uint32_t arg_count,
                          bool is_refused)
{
    const struct command_info *info = commands_info_of(c->server->commands, command);
    const bool is_stranger = !c->session.is_authenticated;
    const bool is_queued = c->session.in_multi; /* judged again when EXEC runs it */
    if (c->session.user == ACL_NODE_USER)
        return JUDGED_SURE;
    if (is_login(command, arg_count))
        return is_queued ? JUDGED_SURE : c->is_unix ? judge_if_possible(c) : judge(c, true);
    if (is_harmless(command, info))
        return is_refused && !is_stranger ? judge_if_possible(c) : JUDGED_SURE;
    if ((command->flags & CMD_WRITE) && info->local != NULL && !is_queued)
        return judge(c, true); /* nothing asks again when it deletes */
    if ((command->flags & CMD_LOCAL) && info->op == OP_NONE && !is_queued)
        return judge_if_possible(c);
    if (!c->server->is_ready || !(is_refused || is_stranger))
        return JUDGED_SURE;
    const enum judged judged = judge(c, true);
    const bool has_to_do = judged == JUDGED_UNSURE && !is_refused && frames_transaction(info);
    return has_to_do ? JUDGED_SURE : judged;
}

bool judge_is_behind(const struct conn *c)
{
    const struct shard_status *status = &c->server->status;
    if (status->leader == 0 || status->role == RAFT_LEADER || status->room == ROOM_NO_FLUSH)
        return false;
    return c->judged == JUDGED_UNSURE || (c->judged != JUDGED_SURE && confirm_is_vain(c->server));
}

void judge_waiting(struct conn *c, size_t size)
{
    if (c->judged == JUDGED_ASKED && c->judged_bytes == 0)
        c->judged_bytes = size;
}

void judge_taken(struct conn *c, size_t size)
{
    if (c->judged == JUDGED_NOT)
        return;
    c->judged_bytes -= MIN(c->judged_bytes, size);
    if (c->judged_bytes == 0)
        c->judged = JUDGED_NOT;
}
