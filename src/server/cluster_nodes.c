#include "server/cluster_nodes.h"

#include "base/encode.h"
#include "server/node.h"
#include "server/refusal.h"
#include "server/replicas.h"

void cluster_node_name(const struct server *s, uint64_t node, char id[static SHA1_HEX_SIZE + 1])
{
    uint8_t name[16];
    put_le64(name, log_identity_name(node_identity(s->node)));
    put_le64(name + 8, node);
    sha1_hex(bytes_of(name, sizeof(name)), id);
}

uint32_t cluster_nodes(const struct server *s, struct cluster_node to[static RAFT_NODES_MAX])
{
    const struct consensus_status *status = &s->consensus;
    const uint64_t self = node_id(s->node);
    bool has_leader = false;
    uint32_t count = 0;
    to[0] = (struct cluster_node){.host = ""}; /* while there are none */
    for (uint32_t i = 0; i < status->member_count; i++)
        has_leader = has_leader || (status->members[i].node == s->status.leader &&
                                    (status->members[i].is_connected || s->status.leader == self));
    const uint64_t leader = has_leader ? s->status.leader : self;
    for (uint32_t i = 0; i < status->member_count; i++) {
        const struct member *m = &status->members[i];
        if (!m->is_alive && m->node != leader)
            continue;
        struct cluster_node *n = &to[count++];
        *n = (struct cluster_node){.node = m->node,
                                   .member = m,
                                   .host = m->address.host,
                                   .port = member_client_port(s, m),
                                   .is_leader = m->node == leader,
                                   .is_self = m->node == self};
        cluster_node_name(s, m->node, n->id);
        if (n->is_leader && count > 1) {
            const struct cluster_node first = to[0];
            to[0] = *n;
            *n = first;
        }
    }
    return count;
}

bool cluster_nodes_mislead(const struct server *s, const struct cluster_node *nodes, uint32_t count)
{
    const bool is_cut_off =
        s->status.leader == 0 && (!s->is_ready || s->now_us >= s->led_us + CUT_OFF_US);
    return count == 0 ||
           (nodes[0].is_self && (is_cut_off || s->shed.is_active || refusal_is_for_good(s)));
}
