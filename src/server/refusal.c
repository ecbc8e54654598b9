/* refusal.c -- see refusal.h. */

#include "server/refusal.h"

#include "command/command.h"
#include "command/glob.h"
#include "node/wire.h"
#include "server/server.h"

static const char *why_out_of_service(const struct server *s)
{
    if (s->status.service == SERVICE_LOADING)
        return SHARD_LOADING_TEXT;
    return s->status.service == SERVICE_REMOVED
               ? "CLUSTERDOWN this node was removed from its cluster, not executed: use a member"
               : "CLUSTERDOWN this node is quarantined, since it lacks or differs from what a "
                 "majority has, not executed: use another node (RAFT DOCTOR says what to do)";
}

bool refusal_is_for_good(const struct server *s)
{
    return s->status.service == SERVICE_REMOVED || s->status.service == SERVICE_QUARANTINED;
}

const char *refusal_absent(struct bytes name)
{
    static const struct {
        const char *what, *patterns[14];
    } parts[] = {
        {"vector sets", {"vadd", "vcard", "vdim", "vemb", "v[gs]etattr", "vinfo", "vismember",
                         "vlinks", "vrandmember", "vrange", "vrem", "vsim"}},
        {"JSON documents", {"json.*"}},
        {"search", {"ft.*"}},
        {"time series", {"ts.*"}},
        {"sketches", {"bf.*", "cf.*", "cms.*", "topk.*", "tdigest.*"}},
    };
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        for (const char *const *pattern = parts[i].patterns; *pattern != NULL; pattern++)
            if (glob_match(bytes_from_string(*pattern), name, true))
                return parts[i].what;
    return NULL;
}

const char *refusal_judge(const struct server *s)
{
    if (s->status.service == SERVICE_LOADING)
        return SHARD_LOADING_TEXT;
    if (s->status.room == ROOM_NO_FLUSH && !s->status.is_behind)
        return refusal_room(s);
    return s->status.is_behind
               ? SHARD_BEHIND_TEXT
               : "CLUSTERDOWN no majority of the cluster is there to say who may do what, not "
                 "executed";
}

const char *refusal_room(const struct server *s)
{
    switch (s->status.room) {
    case ROOM_NO_QUORUM:
        return "CLUSTERDOWN no majority of the cluster answers, and as much waits for one as may, "
               "not executed";
    case ROOM_NO_FLUSH:
        return "MISCONF the disk of this node does not take its state, memory is full of changes, "
               "not executed: look after the disk, or use another node";
    case ROOM_BEHIND:
        return SHARD_BEHIND_TEXT;
    case ROOM_NOW:
    case ROOM_LATER:
        break;
    }
    return NULL;
}

bool refusal_lacks_space(const struct server *s, uint32_t flags)
{
    if (s->status.space == SPACE_PLENTY || !(flags & CMD_WRITE))
        return false;
    return s->status.space == SPACE_NONE || (flags & CMD_DENY_OOM) != 0;
}

#define SPACE_OWN                                                                           \
    "MISCONF the disk of this node is nearly full, the command was not executed: free space " \
    "there (disk-reserve, INFO raft)"
#define SPACE_OTHERS                                                                        \
    "MISCONF the disks of the cluster are nearly full, the command was not executed: free " \
    "space there (disk-reserve, INFO raft of each node)"

static bool is_own_disk(const struct server *s)
{
    return s->status.space_own == s->status.space;
}

const char *refusal_space(const struct server *s)
{
    return is_own_disk(s) ? SPACE_OWN : SPACE_OTHERS;
}

#define LEVEL_TEXT "ERR this command is there when all members run the newer version, and the " \
                   "feature level of the cluster has risen (RAFT DOCTOR)"

/* Rows of the state are at work: not before it is there. */
static bool needs_state(const struct command *c)
{
    return (c->flags & (CMD_READ | CMD_WRITE)) != 0 ||
           !(c->flags & (CMD_LOADING | CMD_NOT_YET | CMD_PURE));
}

static const char *why_shed(const struct server *s)
{
    if (s->status.service != SERVICE_FULL)
        return why_out_of_service(s);
    if (!s->is_ready)
        return SHARD_LOADING_TEXT;
    if (s->status.leader == 0)
        return "CLUSTERDOWN this node knows of no leader, not executed: use another node";
    return s->status.space_own > s->status.space_leader ? refusal_space(s) : refusal_judge(s);
}

/* A node that is not ready does not know the level. Clients ask it SENTINEL and CLIENT SETINFO all
 * the same, and outside of a transaction those never reach another node. */
static bool lacks_level(const struct conn *conn, const struct command *c)
{
    const struct server *s = conn->server;
    const bool stays_here = (c->flags & CMD_LOCAL) && !conn->session.in_multi;
    return command_at_level(c, s->status.level) == NULL && (s->is_ready || !stays_here);
}

const char *refusal_state(const struct conn *conn, const struct command *c)
{
    const struct server *s = conn->server;
    if (shed_refuses(conn, c))
        return why_shed(s);
    if (s->status.service != SERVICE_FULL && !(c->flags & CMD_LOCAL) && needs_state(c))
        return why_out_of_service(s);
    if ((c->flags & CMD_PUBSUB) && refusal_is_for_good(s))
        return why_out_of_service(s);
    if (!s->is_ready && needs_state(c))
        return s->shard == NULL ? REFUSAL_NO_CLUSTER_TEXT : SHARD_LOADING_TEXT;
    if (lacks_level(conn, c))
        return LEVEL_TEXT;
    if (refusal_lacks_space(s, c->flags))
        return refusal_space(s);
    return (c->flags & CMD_LOCAL) || !needs_state(c) ? NULL : refusal_room(s);
}
