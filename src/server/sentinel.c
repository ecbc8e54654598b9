/* sentinel.c -- see sentinel.h. */

#include "server/sentinel.h"

#include <stdio.h>

#include "server/cluster_nodes.h"
#include "server/listen.h"
#include "server/local.h"
#include "server/node.h"
#include "server/pending.h"
#include "server/pubsub.h"
#include "server/replicas.h"

#define ASK_AGAIN_US 100000

static uint32_t quorum(const struct server *s)
{
    return s->consensus.raft.config.incoming.count / 2 + 1;
}

/* --- one node in Sentinel's words ------------------------------------------------------------- */

static void pair(struct exec *x, const char *name, const char *value)
{
    reply_bulk_string(x, name);
    reply_bulk_string(x, value);
}

static void pair_number(struct exec *x, const char *name, uint64_t value)
{
    reply_bulk_string(x, name);
    reply_bulk_int64(x, (int64_t)value);
}

/* At a null most clients ask the next Sentinel; Predis gives up, and needs some address. */
static void reply_address(struct server *s, struct exec *x, const struct cluster_node *nodes,
                          uint32_t count)
{
    const bool misleads = cluster_nodes_mislead(s, nodes, count);
    const struct member *other = misleads ? shed_target(s) : NULL;
    if (misleads && other == NULL) {
        reply_null_array(x);
        return;
    }
    reply_array(x, 2);
    reply_bulk_string(x, misleads ? other->address.host : nodes[0].host);
    reply_bulk_int64(x, misleads ? member_client_port(s, other) : nodes[0].port);
}

static void reply_primary(struct server *s, struct exec *x, const struct cluster_node *nodes,
                          uint32_t count)
{
    reply_map(x, 10);
    pair(x, "name", s->config.sentinel_master_name);
    pair(x, "ip", nodes[0].host);
    pair_number(x, "port", nodes[0].port);
    pair(x, "runid", nodes[0].id);
    pair(x, "flags", cluster_nodes_mislead(s, nodes, count) ? "s_down,master" : "master");
    pair_number(x, "last-ping-reply", 0);
    pair(x, "role-reported", "master");
    pair_number(x, "num-slaves", count - 1);
    pair_number(x, "num-other-sentinels", count - 1);
    pair_number(x, "quorum", quorum(s));
}

/* Its port for clients answers SENTINEL, too. One that has told none is taken to have ours. */
static uint16_t sentinel_port(const struct server *s, const struct cluster_node *n)
{
    const struct client_ports ports = http_book_ports(s, n->node);
    const uint16_t port = ports.usual != 0 ? ports.sentinel : (uint16_t)s->config.sentinel_port;
    return port != 0 ? port : n->port;
}

static void reply_other(struct server *s, struct exec *x, const struct cluster_node *n,
                        const struct cluster_node *leader)
{
    const bool is_sentinel = arg_is(x, 1, "sentinels");
    char name[300];
    const uint16_t port = is_sentinel ? sentinel_port(s, n) : n->port;
    snprintf(name, sizeof(name), "%s:%u", n->host, port);
    reply_map(x, is_sentinel ? 6 : 9);
    pair(x, "name", name);
    pair(x, "ip", n->host);
    pair_number(x, "port", port);
    pair(x, "runid", n->id);
    pair(x, "flags", is_sentinel ? "sentinel" : "slave");
    pair_number(x, "last-ping-reply", 0);
    if (is_sentinel)
        return;
    pair(x, "master-link-status", "ok");
    pair(x, "master-host", leader->host);
    pair_number(x, "master-port", leader->port);
}

/* --- SENTINEL --------------------------------------------------------------------------------- */

static void finish_others(struct server *s, struct exec *x, const struct cluster_node *nodes,
                          uint32_t count)
{
    const bool is_sentinel = arg_is(x, 1, "sentinels");
    const size_t begun = reply_array_begin(x);
    size_t told = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (is_sentinel ? nodes[i].is_self : nodes[i].is_leader)
            continue;
        reply_other(s, x, &nodes[i], &nodes[0]);
        told++;
    }
    reply_array_end(x, begun, told);
}

/* As a Sentinel that knows nobody: at an error redis-py and redis-rb would not ask the next one. */
static void reply_without_members(struct server *s, struct exec *x)
{
    if (arg_is(x, 1, "get-master-addr-by-name"))
        reply_address(s, x, NULL, 0);
    else if (arg_is(x, 1, "masters") || arg_is(x, 1, "replicas") || arg_is(x, 1, "slaves"))
        reply_array(x, 0);
    else
        raft_not_in_a_cluster(x);
}

static void finish_sentinel(struct server *s, struct conn *c, struct exec *x)
{
    char own_host[HOST_MAX];
    struct cluster_node nodes[RAFT_NODES_MAX];
    const uint32_t count = cluster_nodes(s, nodes);
    if (count == 0) {
        reply_without_members(s, x);
        return;
    }
    const struct bytes reached = c->is_unix ? BYTES("127.0.0.1") : address_host(c->local_address);
    snprintf(own_host, sizeof(own_host), "%.*s", (int)reached.size, (const char *)reached.data);
    for (uint32_t i = 0; i < count; i++) /* only clients of Redis Cluster know what "" means */
        if (nodes[i].is_self && *nodes[i].host == '\0')
            nodes[i].host = own_host;
    if (arg_is(x, 1, "get-master-addr-by-name")) {
        reply_address(s, x, nodes, count);
    } else if (arg_is(x, 1, "masters")) {
        reply_array(x, 1);
        reply_primary(s, x, nodes, count);
    } else if (arg_is(x, 1, "master")) {
        if (cluster_nodes_mislead(s, nodes, count)) /* at s_down node-redis asks no other node */
            reply_error(x, "IDONTKNOW this node knows of no leader: ask another node");
        else
            reply_primary(s, x, nodes, count);
    } else if (arg_is(x, 1, "ckquorum")) {
        if (s->status.leader != 0)
            reply_simple(x, "OK a majority of the nodes answers");
        else
            reply_error(x, "NOQUORUM this node knows of no leader that a majority follows");
    } else if (arg_is(x, 1, "myid")) {
        char id[SHA1_HEX_SIZE + 1];
        cluster_node_name(s, node_id(s->node), id);
        reply_bulk_string(x, id);
    } else {
        finish_others(s, x, nodes, count);
    }
}

void local_sentinel(struct server *s, struct conn *c, struct exec *x)
{
    if (s->shard == NULL)
        reply_without_members(s, x);
    else
        local_with_status(s, c, x, finish_sentinel);
}

/* --- +switch-master --------------------------------------------------------------------------- */

/* Clients connect to what the message says, in the way in which they have subscribed. */
static void tell_address(struct server *s, const struct cluster_node *leader, bool over_tls)
{
    struct sentinel *told = &s->sentinel;
    const uint16_t old_port = told->ports[over_tls];
    const uint16_t port = told->ports[over_tls] = member_port(s, leader->member, over_tls);
    if (told->host[0] == '\0' || (old_port == port && strcmp(told->host, leader->host) == 0))
        return;
    struct buf text = {0};
    buf_printf(&text, "%s %s %u %s %u", s->config.sentinel_master_name, told->host, old_port,
               leader->host, port);
    const struct message m = {.channel = BYTES("+switch-master"), .text = buf_bytes(&text)};
    pubsub_deliver_by_tls(&s->pubsub, &m, over_tls);
    pubsub_deliver_by_tls(&told->pubsub, &m, over_tls);
    buf_clear(&text);
}

static void tell_switch(struct server *s, void *context)
{
    (void)context;
    struct cluster_node nodes[RAFT_NODES_MAX];
    struct sentinel *told = &s->sentinel;
    /* A leader may be heard before it is reached, and before the log has brought the members. */
    const uint32_t count = cluster_nodes(s, nodes);
    if (count == 0 || nodes[0].node != s->status.leader) {
        told->leader = 0;
        told->ask_again_us = s->now_us + ASK_AGAIN_US;
        return;
    }
    for (uint32_t i = 1; told->has_led_alone && i < count; i++)
        if (nodes[i].is_self)
            snprintf(told->host, sizeof(told->host), "%s", nodes[i].host);
    told->has_led_alone = nodes[0].is_self && *nodes[0].host == '\0';
    tell_address(s, &nodes[0], false);
    tell_address(s, &nodes[0], true);
    snprintf(told->host, sizeof(told->host), "%s", nodes[0].host);
}

void sentinel_turn(struct server *s)
{
    if (s->status.leader == 0 || s->status.leader == s->sentinel.leader ||
        s->now_us < s->sentinel.ask_again_us)
        return;
    if (pending_call(s, tell_switch, NULL))
        s->sentinel.leader = s->status.leader;
}
