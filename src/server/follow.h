/* follow.h -- REPLICAOF: the cluster follows another server (machine/follow.h).
 *
 *   leader: cron -> starts a reader (import/follower.h), a process of its own, at one end of a pair
 *           of sockets; the other end is a connection whose requests go into the log as REQ_FOLLOW
 *
 * A node that leads no more ends its reader; what that one has sent counts or does not, as the
 * state says, and the next leader's goes on from there. But a reader in a copy, or with a backlog in
 * its spool, holds what the source would not send again: it stays while it makes progress, and the
 * next leader waits. One that ends early is followed by a pause, longer each time while nothing new
 * comes. */

#ifndef SERVER_FOLLOW_H
#define SERVER_FOLLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "server/child.h"

struct buf;
struct follow;
struct server;

/* The reader of this node. */
struct follower {
    const struct follow *source; /* the machine's; NULL: there is none yet */
    struct child child;
    uint64_t next_us;  /* not before: the last one ended early */
    uint64_t pause_us; /* grows while nothing new comes */
    uint64_t offset, run; /* of the source, when the last one ended */
    bool has_seen;
    uint64_t seen_offset, moved_us; /* when that last changed; 0: not since this node is ready */
};

/* Starts or ends it, as it has to be. */
void follow_cron(struct server *s);
void follow_close(struct server *s);
/* The server that the cluster follows, as this node has applied it; NULL: none. */
const struct follow *follow_source(struct server *s);
/* Its part of INFO replication, from "role" on; false: none. */
bool follow_info(struct server *s, struct buf *to);

#endif
