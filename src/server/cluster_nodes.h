/* cluster_nodes.h -- the members as clients look for them that know more than one address: those of
 * Redis Cluster and of Sentinel. */

#ifndef SERVER_CLUSTER_NODES_H
#define SERVER_CLUSTER_NODES_H

#include "base/sha1.h"
#include "server/server.h"

struct cluster_node {
    uint64_t node;
    const struct member *member; /* in server.consensus */
    char id[SHA1_HEX_SIZE + 1];
    const char *host; /* "": where the client has reached us */
    uint16_t port;
    bool is_leader, is_self;
};

/* Those that are alive, the leader first. Before there is one, this node counts as it: it
 * takes commands, and they wait. By server.consensus. */
uint32_t cluster_nodes(const struct server *s, struct cluster_node to[static RAFT_NODES_MAX]);

/* Whether clients should ask another node instead of going to the first of these: that is this
 * node for want of a better one, and it has been cut off for longer than a failover takes. */
bool cluster_nodes_mislead(const struct server *s, const struct cluster_node *nodes,
                           uint32_t count);

/* The same on all nodes, as clients compare them. */
void cluster_node_name(const struct server *s, uint64_t node, char id[static SHA1_HEX_SIZE + 1]);

#endif
