#include "server/replicas.h"

#include "server/http_book.h"
#include "server/node.h"

#define PEER_PORT_ABOVE 10000 /* the port of clients, unless peer-port is set */

/* A port for TLS that was not told is taken to be as far above the other one as here. */
static uint16_t as_asked(const struct server *s, uint16_t port, bool over_tls)
{
    const struct config *config = &s->config;
    return over_tls && config->port != 0 && port != 0
               ? (uint16_t)(port + config->tls_port - config->port) : port;
}

uint16_t member_port(const struct server *s, const struct member *m, bool over_tls)
{
    const struct client_ports ports = http_book_ports(s, m->node);
    if (ports.usual != 0 || m->node == node_id(s->node))
        return over_tls && ports.tls != 0 ? ports.tls : ports.usual;
    const uint16_t told = http_book_client_port(s, m->node);
    const uint16_t usual =
        m->address.port > PEER_PORT_ABOVE ? (uint16_t)(m->address.port - PEER_PORT_ABOVE) : 0;
    return as_asked(s, told != 0 ? told : usual, over_tls);
}

uint16_t member_port_for(const struct conn *c, const struct member *m)
{
    return member_port(c->server, m, c->stream.tls != NULL);
}

uint16_t member_client_port(const struct server *s, const struct member *m)
{
    return s->running != NULL ? member_port_for(s->running->conn, m) : member_port(s, m, false);
}

/* The leader knows what each has; another node, that a majority has what is committed. */
static uint64_t offset_of(const struct server *s, uint64_t node)
{
    const struct raft_status *raft = &s->consensus.raft;
    uint64_t offset = raft->commit_index;
    for (size_t i = 0; raft->role == RAFT_LEADER && i < raft->peer_count; i++)
        if (raft->peers[i].node == node)
            offset = raft->peers[i].match_index;
    return MIN(offset, s->status.applied_index);
}

uint32_t replicas_of(const struct server *s, struct replica to[static RAFT_NODES_MAX])
{
    const struct consensus_status *status = &s->consensus;
    uint32_t count = 0;
    for (uint32_t i = 0; i < status->member_count; i++) {
        const struct member *m = &status->members[i];
        if (m->node == node_id(s->node) || !m->is_alive)
            continue;
        const uint64_t last_ms = status->last_contact_ms[i];
        to[count++] = (struct replica){.host = m->address.host, .port = member_client_port(s, m),
                                       .offset = offset_of(s, m->node),
                                       .lag_s = last_ms == UINT64_MAX ? 0 : last_ms / 1000};
    }
    return count;
}
