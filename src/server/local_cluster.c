/* local_cluster.c -- CLUSTER and its kin for clients of Redis Cluster (cluster-enabled yes): one
 * shard with all slots, the leader as its primary, the others as replicas. Any node takes any
 * command; only one that cannot serve may redirect it (shed.h). */

#include "server/local.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/panic.h"
#include "command/long_read.h"
#include "server/cluster_nodes.h"
#include "server/node.h"
#include "server/route.h"

#define SLOT_LAST (KEYSPACE_SLOTS - 1)
#define SLOT_KEYS_FEW 128 /* GETKEYSINSLOT reads so many in the data loop in any case */
#define COLD_KEY_COST 16  /* keys in memory that take as long as one that may be on the disk */

/* --- CLUSTER SLOTS, SHARDS, NODES ------------------------------------------------------------- */

/* 0: it has replied with an error, at which clients ask another node. */
static uint32_t nodes_for_clients(struct server *s, struct exec *x,
                                  struct cluster_node nodes[static RAFT_NODES_MAX])
{
    const uint32_t count = cluster_nodes(s, nodes);
    if (!cluster_nodes_mislead(s, nodes, count))
        return count;
    /* redis-py 4.3 cuts the first word off, and goes on only if it finds such a one in the rest. */
    reply_error(x, "CLUSTERDOWN this node knows of no leader (MASTERDOWN): ask another node");
    return 0;
}

static void finish_slots(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct cluster_node nodes[RAFT_NODES_MAX];
    const uint32_t count = nodes_for_clients(s, x, nodes);
    if (count == 0)
        return;
    reply_array(x, 1);
    reply_array(x, 2 + count);
    reply_int64(x, 0);
    reply_int64(x, SLOT_LAST);
    for (uint32_t i = 0; i < count; i++) {
        reply_array(x, 4);
        reply_bulk_string(x, nodes[i].host);
        reply_int64(x, nodes[i].port);
        reply_bulk_string(x, nodes[i].id);
        reply_array(x, 0);
    }
}

static void reply_shard_node(struct server *s, struct exec *x, const struct cluster_node *n)
{
    reply_map(x, 7);
    reply_bulk_string(x, "id");
    reply_bulk_string(x, n->id);
    reply_bulk_string(x, "port");
    reply_int64(x, n->port);
    reply_bulk_string(x, "ip");
    reply_bulk_string(x, n->host);
    reply_bulk_string(x, "endpoint");
    reply_bulk_string(x, n->host);
    reply_bulk_string(x, "role");
    reply_bulk_string(x, n->is_leader ? "master" : "replica");
    reply_bulk_string(x, "replication-offset");
    reply_int64(x, (int64_t)s->status.applied_index);
    reply_bulk_string(x, "health");
    reply_bulk_string(x, "online");
}

static void finish_shards(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct cluster_node nodes[RAFT_NODES_MAX];
    const uint32_t count = nodes_for_clients(s, x, nodes);
    if (count == 0)
        return;
    reply_array(x, 1);
    reply_map(x, 2);
    reply_bulk_string(x, "slots");
    reply_array(x, 2);
    reply_int64(x, 0);
    reply_int64(x, SLOT_LAST);
    reply_bulk_string(x, "nodes");
    reply_array(x, count);
    for (uint32_t i = 0; i < count; i++)
        reply_shard_node(s, x, &nodes[i]);
}

static void describe_node(const struct server *s, const struct cluster_node *n, const char *leader,
                          struct buf *text)
{
    buf_printf(text, "%s %s:%u@%u %s%s %s 0 0 %llu connected%s\n", n->id, n->host, n->port,
               n->member->address.port, n->is_self ? "myself," : "",
               n->is_leader ? "master" : "slave", n->is_leader ? "-" : leader,
               (unsigned long long)s->status.term, n->is_leader ? " 0-16383" : "");
}

static void finish_nodes(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct cluster_node nodes[RAFT_NODES_MAX];
    struct buf text = {0};
    const uint32_t count = cluster_nodes(s, nodes);
    for (uint32_t i = 0; i < count; i++)
        describe_node(s, &nodes[i], nodes[0].id, &text);
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

static void finish_replicas(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct cluster_node nodes[RAFT_NODES_MAX];
    const uint32_t count = cluster_nodes(s, nodes);
    if (count == 0 || !bytes_equal_nocase_string(x->args[2], nodes[0].id)) {
        reply_error(x, "ERR Unknown node, or it is no master");
        return;
    }
    reply_array(x, count - 1);
    for (uint32_t i = 1; i < count; i++) {
        struct buf text = {0};
        describe_node(s, &nodes[i], nodes[0].id, &text);
        reply_bulk(x, bytes_of(buf_data(&text), text.size - 1));
        buf_clear(&text);
    }
}

static void finish_info(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct cluster_node nodes[RAFT_NODES_MAX];
    const uint32_t count = cluster_nodes(s, nodes);
    const bool is_well = s->is_ready && s->status.leader != 0;
    struct buf text = {0};
    buf_printf(&text,
               "cluster_state:%s\r\ncluster_slots_assigned:16384\r\n"
               "cluster_slots_ok:%d\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\n"
               "cluster_known_nodes:%u\r\ncluster_size:1\r\ncluster_current_epoch:%llu\r\n"
               "cluster_my_epoch:%llu\r\ncluster_stats_messages_sent:%llu\r\n"
               "cluster_stats_messages_received:%llu\r\n"
               "total_cluster_links_buffer_limit_exceeded:0\r\n",
               is_well ? "ok" : "fail", is_well ? 16384 : 0, is_well ? 0 : 16384, count,
               (unsigned long long)s->status.term, (unsigned long long)s->status.term,
               (unsigned long long)s->consensus.messages_sent,
               (unsigned long long)s->consensus.messages_received);
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

/* --- slots ------------------------------------------------------------------------------------ */

static bool take_slot(struct exec *x, int64_t *slot)
{
    static const int64_t slots[] = {0, SLOT_LAST};
    return arg_int64_range(x, 2, slots, slot, "ERR Invalid slot");
}

/* From slot first to last, in their order. By a walk while an older state is not counted yet. */
static void count_slots(struct server *s, uint32_t first, uint32_t last, struct slot_keys *counts)
{
    for (uint32_t slot = first; slot <= last; slot++)
        counts[slot - first] = (struct slot_keys){.slot = slot};
    if (s->shard == NULL)
        return;
    struct keyspace *k = shard_keyspace(s->shard);
    if (keyspace_slot_keys(k, 0, first, last, counts))
        return;
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position;
    enum type type;
    const bool has_begun = keyspace_look_begin(k);
    keyspace_walk(k, &cursor, 0, (uint64_t)first << KEYSPACE_SLOT_SHIFT);
    while (key_cursor_next(&cursor, &name, &position, &type) &&
           position >> KEYSPACE_SLOT_SHIFT <= last)
        counts[(position >> KEYSPACE_SLOT_SHIFT) - first].keys++;
    key_cursor_close(&cursor);
    keyspace_look_end(k, has_begun);
}

static void count_keys(struct server *s, struct exec *x)
{
    int64_t slot;
    struct slot_keys count;
    if (!take_slot(x, &slot))
        return;
    count_slots(s, (uint32_t)slot, (uint32_t)slot, &count);
    reply_int64(x, (int64_t)count.keys);
}

static bool take_slot_and_count(struct exec *x, int64_t *slot, int64_t *max)
{
    static const int64_t counts[] = {0, INT32_MAX};
    return take_slot(x, slot) && arg_int64_range(x, 3, counts, max, "ERR Invalid number of keys");
}

static void reply_keys_of(struct keyspace *k, struct exec *x)
{
    struct key_cursor cursor;
    struct bytes name;
    uint64_t position;
    int64_t slot, max, count = 0;
    enum type type;
    if (!take_slot_and_count(x, &slot, &max))
        return;
    const size_t begun = reply_array_begin(x);
    keyspace_walk(k, &cursor, 0, (uint64_t)slot << KEYSPACE_SLOT_SHIFT);
    while (count < max && long_read_goes_on(x) &&
           key_cursor_next(&cursor, &name, &position, &type) &&
           position >> KEYSPACE_SLOT_SHIFT == (uint64_t)slot) {
        count++;
        reply_bulk(x, name);
    }
    key_cursor_close(&cursor);
    reply_array_end(x, begun, (size_t)count);
}

static void get_keys_in_worker(struct exec *x)
{
    reply_keys_of(x->keyspace, x);
}

/* Only a read can become a long one. So the command is sent as one, and comes here again. */
static bool leaves_to_worker(struct server *s, struct exec *x, uint64_t count)
{
    if (x->in_exec || x->in_script || count <= SLOT_KEYS_FEW)
        return false;
    const struct request read = {.kind = REQ_COMMAND, .flags = REQUEST_READ, .user = ACL_NODE_USER,
                                 .args = x->args, .arg_count = x->arg_count};
    if (x->keyspace == NULL)
        return confirm_may_ask(s) && !confirm_is_vain(s) && route_read(s->running, &read);
    const bool is_in_memory = cache_has_all(keyspace_cache(x->keyspace));
    if (!long_read_takes_keys(x, is_in_memory ? count : COLD_KEY_COST * count))
        return false;
    long_read_set_run(x, get_keys_in_worker);
    return true;
}

static void get_keys(struct server *s, struct exec *x)
{
    int64_t slot, max;
    struct slot_keys all;
    if (!take_slot_and_count(x, &slot, &max))
        return;
    if (s->shard == NULL) {
        reply_array(x, 0);
        return;
    }
    struct keyspace *k = shard_keyspace(s->shard);
    const bool is_counted = keyspace_slot_keys(k, 0, (uint32_t)slot, (uint32_t)slot, &all);
    if (leaves_to_worker(s, x, MIN((uint64_t)max, is_counted ? all.keys : UINT64_MAX)))
        return;
    const bool has_begun = keyspace_look_begin(k);
    reply_keys_of(k, x);
    keyspace_look_end(k, has_begun);
}

/* --- CLUSTER SLOT-STATS ----------------------------------------------------------------------- */

static void reply_slot_keys(struct exec *x, const struct slot_keys *counts, uint32_t count)
{
    reply_array(x, count);
    for (uint32_t i = 0; i < count; i++) {
        reply_array(x, 2);
        reply_int64(x, counts[i].slot);
        reply_map(x, 1);
        reply_bulk_string(x, "key-count");
        reply_int64(x, (int64_t)counts[i].keys);
    }
}

static int most_first(const void *a, const void *b)
{
    const struct slot_keys *x = a, *y = b;
    if (x->keys != y->keys)
        return x->keys < y->keys ? 1 : -1;
    return x->slot < y->slot ? -1 : 1;
}

static int fewest_first(const void *a, const void *b)
{
    const struct slot_keys *x = a, *y = b;
    return x->keys != y->keys ? most_first(b, a) : most_first(a, b);
}

/* [LIMIT limit] [ASC | DESC] behind ORDERBY KEY-COUNT. false: it has replied. */
static bool parse_order(struct exec *x, int64_t *limit, bool *is_ascending)
{
    static const int64_t limits[] = {1, KEYSPACE_SLOTS};
    bool has_limit = false, has_order = false;
    for (uint32_t i = 4; i < x->arg_count; i++) {
        const bool is_order = arg_is(x, i, "asc") || arg_is(x, i, "desc");
        const bool is_limit = arg_is(x, i, "limit") && i + 1 < x->arg_count;
        if (!is_order && !is_limit) {
            reply_syntax_error(x);
            return false;
        }
        if (is_order ? has_order : has_limit) {
            reply_error(x, "ERR Multiple filters of the same type are disallowed.");
            return false;
        }
        if (is_limit && !arg_int64_range(x, ++i, limits, limit,
                                         "ERR Limit has to lie in between 1 and 16384 (maximum "
                                         "number of slots)."))
            return false;
        if (is_order)
            *is_ascending = arg_is(x, i, "asc");
        has_order = has_order || is_order;
        has_limit = has_limit || is_limit;
    }
    return true;
}

/* As a server that counts nothing else by slot (cluster-slot-stats-enabled no). */
static void slot_stats(struct server *s, struct exec *x)
{
    static const int64_t slots[] = {0, SLOT_LAST};
    static const char *const bad_slot = "ERR Invalid or out of range slot";
    int64_t first, last, limit = KEYSPACE_SLOTS;
    bool is_ascending = false;
    if (arg_is(x, 2, "slotsrange") && x->arg_count == 5) {
        if (!arg_int64_range(x, 3, slots, &first, bad_slot) ||
            !arg_int64_range(x, 4, slots, &last, bad_slot))
            return;
        if (first > last) {
            reply_errorf(x, "ERR Start slot number %d is greater than end slot number %d",
                         (int)first, (int)last);
            return;
        }
    } else if (arg_is(x, 2, "orderby")) {
        if (!arg_is(x, 3, "key-count")) {
            reply_error(x, "ERR Unrecognized sort metric for ORDERBY.");
            return;
        }
        if (!parse_order(x, &limit, &is_ascending))
            return;
        first = 0;
        last = SLOT_LAST;
    } else {
        reply_subcommand_error(x);
        return;
    }
    const uint32_t count = (uint32_t)(last - first + 1);
    struct slot_keys *counts = xcalloc(count, sizeof(*counts));
    count_slots(s, (uint32_t)first, (uint32_t)last, counts);
    if (arg_is(x, 2, "orderby"))
        qsort(counts, count, sizeof(*counts), is_ascending ? fewest_first : most_first);
    reply_slot_keys(x, counts, MIN(count, (uint32_t)limit));
    free(counts);
}

/* --- all of it -------------------------------------------------------------------------------- */

static void reply_my_id(struct server *s, struct exec *x)
{
    char id[SHA1_HEX_SIZE + 1];
    cluster_node_name(s, node_id(s->node), id);
    reply_bulk_string(x, id);
}

/* One for the whole cluster, whatever becomes of its nodes. */
static void reply_shard_id(struct server *s, struct exec *x)
{
    char id[SHA1_HEX_SIZE + 1];
    cluster_node_name(s, 0, id);
    reply_bulk_string(x, id);
}

static void reply_cluster_help(struct exec *x)
{
    static const char *const lines[] = {
        "COUNTKEYSINSLOT <slot>",
        "    Return the number of keys in <slot>.",
        "GETKEYSINSLOT <slot> <count>",
        "    Return key names stored by current node in a slot.",
        "INFO",
        "    Return information about the cluster.",
        "KEYSLOT <key>",
        "    Return the hash slot for <key>.",
        "MYID",
        "    Return the node id.",
        "MYSHARDID",
        "    Return the node's shard id.",
        "NODES",
        "    Return cluster configuration seen by node.",
        "REPLICAS <node-id>",
        "    Return <node-id> replicas.",
        "SHARDS",
        "    Return information about slot range mappings and the nodes associated with them.",
        "SLOTS",
        "    Return information about slots range mappings.",
        "SLOT-STATS SLOTSRANGE <start-slot> <end-slot>",
        "SLOT-STATS ORDERBY KEY-COUNT [LIMIT <limit>] [ASC|DESC]",
        "    Return the number of keys of slots.",
        "MEET <ip> <port> [<bus-port>], FORGET <node-id>, FAILOVER",
        "    As RAFT ADD, REMOVE and TRANSFER.",
        NULL,
    };
    reply_help(x, lines);
}

void local_cluster(struct server *s, struct conn *c, struct exec *x)
{
    static const struct {
        const char *name;
        local_run *finish;
    } views[] = {{"slots", finish_slots},       {"shards", finish_shards},
                 {"nodes", finish_nodes},       {"info", finish_info},
                 {"replicas", finish_replicas}, {"slaves", finish_replicas}};
    if (!s->config.cluster_enabled) {
        local_no_cluster(s, c, x);
        return;
    }
    for (size_t i = 0; x->arg_count > 1 && i < ARRAY_COUNT(views); i++) {
        if (!arg_is(x, 1, views[i].name))
            continue;
        if (s->shard == NULL)
            raft_not_in_a_cluster(x);
        else
            local_with_status(s, c, x, views[i].finish);
        return;
    }
    if (x->arg_count == 1) /* READONLY, READWRITE, ASKING: every node answers everything */
        reply_ok(x);
    else if (arg_is(x, 1, "myid"))
        reply_my_id(s, x);
    else if (arg_is(x, 1, "keyslot"))
        reply_int64(x, keyspace_slot(x->args[2]));
    else if (arg_is(x, 1, "countkeysinslot"))
        count_keys(s, x);
    else if (arg_is(x, 1, "getkeysinslot"))
        get_keys(s, x);
    else if (arg_is(x, 1, "myshardid"))
        reply_shard_id(s, x);
    else if (arg_is(x, 1, "slot-stats"))
        slot_stats(s, x);
    else if (arg_is(x, 1, "help"))
        reply_cluster_help(x);
    else if (arg_is(x, 1, "count-failure-reports"))
        reply_int64(x, 0);
    else if (arg_is(x, 1, "links") || arg_is(x, 1, "getslotmigrations") ||
             (arg_is(x, 1, "migration") && arg_is(x, 2, "status")))
        reply_array(x, 0);
    else if (arg_is(x, 1, "cancelslotmigrations"))
        reply_error(x, "ERR No migrations ongoing");
    else
        reply_error(x, "ERR slots do not move here: every node has all of them (RAFT HELP)");
}
