/* local.c -- who answers which command here, and how it is run. */

#include "server/local.h"

#include "server/feed.h"

#include "base/panic.h"
#include "server/pending.h"
#include "server/sentinel_open.h"

const struct local_row local_rows[] = {
    {"ping", local_ping, true, false},
    {"echo", local_echo, true, false},
    {"select", local_select, true, false},
    {"time", local_time, true, false},
    {"lastsave", local_lastsave, true, false},
    {"auth", local_auth, false, false},
    {"hello", local_hello, false, false},
    {"wait", local_wait, false, true},
    {"waitaof", local_waitaof, false, true},
    {"acl|whoami", acl_whoami, false, false},
    {"acl|genpass", acl_genpass, true, false},
    {"acl|log", acl_log, false, false},
    {"acl|load", acl_no_file, true, false},
    {"acl|save", acl_no_file, true, false},
    {"role", local_role, false, false},
    {"readonly", local_cluster, false, true},
    {"readwrite", local_cluster, false, true},
    {"asking", local_cluster, false, true},
    {"client|id", client_id, false, false},
    {"client|info", client_info, false, false},
    {"client|list", client_list, false, false},
    {"client|getname", client_getname, false, false},
    {"client|setname", client_setname, false, true},
    {"client|setinfo", client_setinfo, false, true},
    {"client|kill", client_kill, false, false},
    {"client|pause", client_pause, false, false},
    {"client|unpause", client_unpause, false, false},
    {"client|no-evict", client_no_evict, false, true},
    {"client|no-touch", client_no_touch, false, true},
    {"client|import-source", client_import_source, false, true},
    {"client|capa", client_capa, false, true},
    {"client|reply", client_reply, true, true},
    {"client|unblock", client_unblock, false, false},
    {"client|getredir", client_getredir, false, false},
    {"client|tracking", client_tracking, false, false},
    {"client|caching", client_caching, true, true},
    {"client|trackinginfo", client_trackinginfo, false, false},
    {"client|help", client_help, true, false},
    {"config|get", config_get, false, false},
    {"config|set", config_set, false, false},
    {"config|resetstat", config_resetstat, false, false},
    {"config|rewrite", config_rewrite_command, false, false},
    {"config|help", config_help, true, false},
    {"info", local_info, false, false},
    {"save", local_save, false, false},
    {"bgsave", local_bgsave, false, false},
    {"psync", feed_begin, false, false},
    {"sync", local_sync, false, false},
    {"replconf", local_replconf, false, false},
    {"bgrewriteaof", local_bgrewriteaof, false, false},
    {"shutdown", local_shutdown, false, false},
    {"monitor", local_monitor, false, false},
    {"module|list", module_list, true, false},
    {"module|load", module_load, true, false},
    {"module|loadex", module_load, true, false},
    {"module|unload", module_load, true, false},
    {"module|help", module_help, true, false},
    {"replicaof", local_replicaof, false, false},
    {"migrate", local_migrate, false, false},
    {"slaveof", local_replicaof, false, false},
    {"lolwut", local_lolwut, true, false},
    {"commandlog|get", commandlog_get, false, false},
    {"commandlog|len", commandlog_len, false, false},
    {"commandlog|reset", commandlog_reset, false, false},
    {"commandlog|help", commandlog_help, true, false},
    {"hotkeys|start", hotkeys_start, false, false},
    {"hotkeys|stop", hotkeys_stop, false, false},
    {"hotkeys|get", hotkeys_get, false, false},
    {"hotkeys|reset", hotkeys_reset, false, false},
    {"hotkeys|help", hotkeys_help, true, false},
    {"slowlog|get", slowlog_get, false, false},
    {"slowlog|len", slowlog_len, false, false},
    {"slowlog|reset", slowlog_reset, false, false},
    {"slowlog|help", slowlog_help, true, false},
    {"latency|latest", latency_latest, false, false},
    {"latency|history", latency_history, false, false},
    {"latency|reset", latency_reset, false, false},
    {"latency|graph", latency_graph, false, false},
    {"latency|doctor", latency_doctor, false, false},
    {"latency|histogram", latency_histogram, false, false},
    {"latency|help", latency_help, true, false},
    {"memory|doctor", memory_doctor, false, false},
    {"memory|purge", memory_purge, false, false},
    {"memory|stats", memory_stats, false, false},
    {"memory|malloc-stats", memory_malloc_stats, false, false},
    {"memory|help", memory_help, true, false},
    {"script|kill", script_kill, false, false},
    {"function|kill", function_kill, false, false},
    {"function|stats", function_stats, false, false},
    {"subscribe", local_subscribe, false, false},
    {"psubscribe", local_psubscribe, false, false},
    {"ssubscribe", local_ssubscribe, false, false},
    {"unsubscribe", local_unsubscribe, false, true},
    {"punsubscribe", local_punsubscribe, false, true},
    {"sunsubscribe", local_sunsubscribe, false, true},
    {"publish", local_publish, false, false},
    {"spublish", local_spublish, false, false},
    {"pubsub|channels", pubsub_channels, false, false},
    {"pubsub|shardchannels", pubsub_shardchannels, false, false},
    {"pubsub|numsub", pubsub_numsub, false, false},
    {"pubsub|shardnumsub", pubsub_shardnumsub, false, false},
    {"pubsub|numpat", pubsub_numpat, false, false},
    {"pubsub|help", pubsub_help, true, false},
    {"raft|status", raft_status_command, false, false},
    {"raft|doctor", raft_doctor, false, false},
    {"raft|backup", raft_backup, false, false},
    {"raft|scrub", raft_scrub, false, false},
    {"raft|clock", raft_clock, false, false},
    {"raft|log", raft_log, false, false},
    {"raft|phases", raft_phases, false, false},
    {"raft|add", raft_add, false, false},
    {"raft|remove", raft_remove, false, false},
    {"raft|replace", raft_replace, false, false},
    {"raft|promote", raft_promote, false, false},
    {"raft|transfer", raft_transfer, false, false},
    {"raft|digest", raft_digest, false, false},
    {"raft|help", raft_help, true, false},
    {"sentinel|ckquorum", local_sentinel, false, false},
    {"sentinel|get-master-addr-by-name", local_sentinel, false, false},
    {"sentinel|master", local_sentinel, false, false},
    {"sentinel|masters", local_sentinel, false, false},
    {"sentinel|myid", local_sentinel, false, false},
    {"sentinel|replicas", local_sentinel, false, false},
    {"sentinel|sentinels", local_sentinel, false, false},
    {"sentinel|slaves", local_sentinel, false, false},
    {"cluster|count-failure-reports", local_cluster, false, false},
    {"cluster|countkeysinslot", local_cluster, false, false},
    {"cluster|getkeysinslot", local_cluster, false, false},
    {"cluster|help", local_cluster, false, false},
    {"cluster|info", local_cluster, false, false},
    {"cluster|keyslot", local_cluster, false, false},
    {"cluster|links", local_cluster, false, false},
    {"cluster|myid", local_cluster, false, false},
    {"cluster|myshardid", local_cluster, false, false},
    {"cluster|nodes", local_cluster, false, false},
    {"cluster|replicas", local_cluster, false, false},
    {"cluster|shards", local_cluster, false, false},
    {"cluster|slaves", local_cluster, false, false},
    {"cluster|slots", local_cluster, false, false},
    {"cluster|slot-stats", local_cluster, false, false},
    {"cluster|meet", cluster_meet, false, false},
    {"cluster|forget", cluster_forget, false, false},
    {"cluster|failover", cluster_failover, false, false},
};

const size_t local_row_count = ARRAY_COUNT(local_rows);

void local_execute(struct server *s, struct conn *c, struct exec *x)
{
    CHECK(c != NULL);
    if (c->is_sentinel && sentinel_open_execute(s, x))
        return;
    const struct command_info *info = commands_info_of(s->commands, x->command);
    if (info->local != NULL)
        info->local->run(s, c, x);
    else if (info->op == OP_UNWATCH) /* in EXEC, which has ended all watches */
        reply_ok(x);
    else if (info->is_debug)
        local_debug(s, c, x);
    else if (strncmp(info->name, "cluster", 7) == 0)
        local_cluster(s, c, x);
    else
        reply_errorf(x, "ERR '%s' is not supported yet by AvowDB", info->name);
}

void local_with_status(struct server *s, struct conn *c, struct exec *x, local_run *finish)
{
    if (!x->in_exec && s->running != NULL) {
        struct pending *p = pending_new(s, x, PENDING_STATUS, finish);
        if (pending_admin(p, ADMIN_STATUS))
            return;
        pending_drop(p);
    }
    finish(s, c, x);
}

bool local_refuse_in_exec(struct exec *x)
{
    if (!x->in_exec && !x->in_script)
        return false;
    reply_errorf(x, "ERR '%s' cannot wait inside a transaction", x->command->name);
    return true;
}

void local_speak(struct server *s, struct exec *x)
{
    if (s->running == NULL || x->reply.out == NULL)
        return;
    s->running->is_silent = false;
    x->reply.out = slot_out(s->running);
}
