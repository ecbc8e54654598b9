/* shed.c -- see shed.h. */

#include "server/shed.h"

#include "base/log.h"
#include "command/keyspec.h"
#include "server/local.h"
#include "server/node.h"
#include "server/pending.h"
#include "server/refusal.h"
#include "server/replicas.h"

/* A leader keeps its clients whatever its state: the other nodes send theirs to it. */
static bool is_unfit(const struct server *s)
{
    const struct shard_status *status = &s->status;
    if (refusal_is_for_good(s))
        return true;
    if (status->role == RAFT_LEADER)
        return false;
    return status->leader == 0 || !s->is_ready || status->service != SERVICE_FULL ||
           status->is_behind || status->room == ROOM_NO_FLUSH ||
           status->space_own > status->space_leader;
}

static void tell_begin(struct server *s, void *context)
{
    (void)context;
    log_warn("client", "this node cannot serve: its clients are sent to the others",
             "leader=%llu members=%u", (unsigned long long)s->status.leader,
             s->consensus.member_count);
}

void shed_turn(struct server *s)
{
    struct shed *shed = &s->shed;
    const uint64_t after_us = (uint64_t)s->config.shed_clients_after_ms * 1000;
    if (!is_unfit(s))
        shed->unfit_us = 0;
    else if (shed->unfit_us == 0)
        shed->unfit_us = s->now_us;
    const bool is_due = after_us > 0 && shed->unfit_us != 0 &&
                        (refusal_is_for_good(s) || s->now_us - shed->unfit_us >= after_us);
    if (is_due && !shed->is_active) {
        shed->is_active = pending_call(s, tell_begin, NULL); /* it brings the members of now */
        conns_resume(s);
    } else if (!is_due && shed->is_active) {
        shed->is_active = false;
        log_info("client", "clients are no longer sent away", "leader=%llu",
                 (unsigned long long)s->status.leader);
    }
    shard_set_impatient(s->shard, shed->is_active);
}

bool shed_refuses(const struct conn *c, const struct command *command)
{
    if (!c->server->shed.is_active || c->session.user == ACL_NODE_USER ||
        (command->flags & CMD_ADMIN))
        return false;
    const enum session_op op = commands_info_of(c->server->commands, command)->op;
    return (command->flags & (CMD_READ | CMD_WRITE | CMD_TRY_READ | CMD_PUBSUB)) != 0 ||
           op == OP_WATCH || op == OP_EXEC;
}

const struct member *shed_target(struct server *s)
{
    const struct member *voters[RAFT_NODES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; s->shed.is_active && i < s->consensus.member_count; i++) {
        const struct member *m = &s->consensus.members[i];
        if (m->node == node_id(s->node) || member_client_port(s, m) == 0)
            continue;
        if (m->node == s->status.leader && !refusal_is_for_good(s))
            return m;
        if (m->voter)
            voters[count++] = m;
    }
    return count == 0 ? NULL : voters[s->shed.guesses++ % count];
}

bool shed_redirect(struct conn *c, const struct exec *x, struct buf *text)
{
    struct server *s = c->server;
    const bool moves = s->shed.is_active && s->config.cluster_enabled &&
                       (shed_refuses(c, x->command) || local_login_looks_right(c, x));
    const struct member *m = moves ? shed_target(s) : NULL;
    struct key_list keys;
    if (m == NULL)
        return false;
    const bool has_key = keyspec_extract(x, &keys) && keys.count > 0;
    buf_printf(text, "MOVED %u %s:%u", has_key ? keyspace_slot(x->args[keys.keys[0].position]) : 0,
               m->address.host, member_port_for(c, m));
    c->redirected_us = s->now_us;
    return true;
}

bool shed_hangs_up(const struct conn *c)
{
    return c->server->shed.is_active && c->on_sentinel_port && !c->session.is_authenticated;
}

/* A client of Redis Cluster stays until it has had its MOVED: Redis never answers a login with
 * one, so a library need not follow it there. */
static bool is_ready_to_go(const struct conn *c)
{
    const struct server *s = c->server;
    return c->state == CONN_OPEN && c->slot_count == 0 && c->last_command != NULL &&
           shed_refuses(c, c->last_command->command) &&
           (!s->config.cluster_enabled || c->redirected_us >= s->shed.unfit_us);
}

/* It sends nothing that could be refused, so only its end tells it to use another node. A replica
 * of a quarantined node would come back for a copy of the doubtful state. */
static bool waits_in_vain(const struct conn *c)
{
    return c->feed != NULL ? c->server->status.service == SERVICE_REMOVED
                           : c->blocked != NULL || pubsub_is_subscriber(c);
}

bool shed_ends(struct conn *c)
{
    if (!c->server->shed.is_active && !refusal_is_for_good(c->server))
        return false;
    if (waits_in_vain(c))
        conn_close(c, "the node cannot serve");
    else if (is_ready_to_go(c))
        conn_finish(c);
    else
        return false;
    c->server->stats.shed_closes++;
    return true;
}
