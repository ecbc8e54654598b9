/* replicas.h -- the other members as a client of Redis is told of them: INFO replication, ROLE.
 * Every node calls itself a master, since each takes any command; the others are its replicas. */

#ifndef SERVER_REPLICAS_H
#define SERVER_REPLICAS_H

#include "server/server.h"

struct replica {
    const char *host;
    uint16_t port;    /* of clients */
    uint64_t offset;  /* an index that it certainly has, as far as this node knows */
    uint64_t lag_s;   /* since it was heard last */
};

/* Where clients reach it, as far as this node knows; 0: it does not. */
uint16_t member_client_port(const struct server *s, const struct member *m);
/* The same for a client whose command is not running. */
uint16_t member_port_for(const struct conn *c, const struct member *m);
/* The same for any client with, or without, TLS. */
uint16_t member_port(const struct server *s, const struct member *m, bool over_tls);
/* Those that are alive, by server.consensus. */
uint32_t replicas_of(const struct server *s, struct replica to[static RAFT_NODES_MAX]);

#endif
