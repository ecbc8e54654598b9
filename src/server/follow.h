/* follow.h -- REPLICAOF: the cluster follows another server (machine/follow.h).
 *
 *   leader: cron -> starts a reader (import/follower.h), a process of its own, at one end of a pair
 *           of sockets; the other end is a connection whose requests go into the log as REQ_FOLLOW
 *
 * A new reader goes on where the state says, if the source still has what was written since; a
 * copy begins anew. So a reader stays on its node while it makes progress, whoever leads. One that
 * ends early is followed by a pause, longer each time while nothing new comes. */

#ifndef SERVER_FOLLOW_H
#define SERVER_FOLLOW_H

#include <stdint.h>

#include "server/child.h"

struct buf;
struct follow;
struct server;

/* The reader of this node. */
struct follower {
    const struct follow *source; /* the machine's; NULL: there is none yet */
    struct child child;
    uint64_t asked;    /* of the source, when it was started */
    uint64_t next_us;  /* not before: the last one ended early */
    uint64_t pause_us; /* grows while nothing new comes */
    uint64_t offset, run; /* of the source, when the last one ended */
    uint64_t seen_offset, moved_us; /* the source's at the last look, and when it changed */
};

/* Starts or ends it, as it has to be. */
void follow_cron(struct server *s);
void follow_close(struct server *s);
/* The server that the cluster follows, as this node has applied it; NULL: none. */
const struct follow *follow_source(struct server *s);
/* Its part of INFO replication, from "role" on; false: none. */
bool follow_info(struct server *s, struct buf *to);

/* What an operator should know before, or after, the cut-over. */
struct follow_troubles {
    bool left_copy;        /* a copy was given up in its middle; a restart may forget that */
    const char *problem;   /* why nothing comes; NULL: none */
    uint64_t excess_bytes; /* beyond maxmemory, which holds again after NO ONE, */
    bool evicts;           /* by eviction */
};
struct follow_troubles follow_troubles(struct server *s);

#endif
