#ifdef HAVE_CONFIG_H
#include "config.h"
#endif
#include "admin/info.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "admin/info_fields.h"
#include "admin/json.h"
#include "base/histogram.h"
#include "base/sha1.h"
#include "runtime/loop.h"
#include "server/feed.h"
#include "server/io_threads.h"
#include "server/node.h"
#include "server/replicas.h"
#include "server/server.h"

static void ratio(struct buf *to, const char *name, uint64_t value, uint64_t of)
{
    buf_printf(to, "%s:%.2f\r\n", name, of == 0 ? 1.0 : (double)value / (double)of);
}

static void percent(struct buf *to, const char *name, uint64_t value, uint64_t of)
{
    buf_printf(to, "%s:%.2f%%\r\n", name, of == 0 ? 0.0 : 100 * (double)value / (double)of);
}

/* Below zero when value is the smaller one. */
static void difference(struct buf *to, const char *name, uint64_t value, uint64_t from)
{
    buf_printf(to, "%s:%lld\r\n", name, (long long)(value - from));
}

/* Fields of Redis that have no meaning here, as an idle server shows them:
 * "name:value\r\n" each. */
static void as_idle(struct buf *to, const char *lines)
{
    buf_append_string(to, lines);
}

/* As Redis's bytesToHuman. */
static void human(struct buf *to, const char *name, uint64_t bytes)
{
    static const char units[] = "BKMGTP";
    double size = (double)bytes;
    size_t unit = 0;
    while (size >= 1024 && unit < sizeof(units) - 2) {
        size /= 1024;
        unit++;
    }
    if (unit == 0)
        buf_printf(to, "%s:%lluB\r\n", name, U(bytes));
    else
        buf_printf(to, "%s:%.2f%c\r\n", name, size, units[unit]);
}

/* --- sections --------------------------------------------------------------------------------- */

/* Once an upgrade has replaced the file, the kernel adds a word to its name. */
static void info_executable(struct buf *to)
{
    const struct bytes gone = BYTES(" (deleted)");
    char path[PATH_MAX];
    const ssize_t size = readlink("/proc/self/exe", path, sizeof(path));
    struct bytes name = size > 0 ? bytes_of(path, (size_t)size) : BYTES("avow-server");
    if (name.size > gone.size && bytes_equal(bytes_from(name, name.size - gone.size), gone))
        name.size -= gone.size;
    field(to, "executable", name);
}

static void info_server(struct server *s, struct buf *to)
{
    struct utsname name;
    char run_id[SHA1_HEX_SIZE + 1];
    const uint64_t up_s = (s->now_us - s->started_us) / 1000000;
    text(to, "redis_version", server_redis_version(s));
    text(to, "avow_version", PACKAGE_VERSION);
    text(to, "redis_git_sha1", "00000000");
    text(to, "redis_git_dirty", "0");
    text(to, "redis_build_id", "0");
    text(to, "redis_mode", s->config.cluster_enabled ? "cluster" : "standalone");
    if (uname(&name) == 0)
        buf_printf(to, "os:%s %s %s\r\n", name.sysname, name.release, name.machine);
    number(to, "arch_bits", sizeof(void *) * 8);
    text(to, "monotonic_clock", "POSIX clock_gettime");
    text(to, "multiplexing_api", loop_method(s->loop));
    text(to, "atomicvar_api", "c11-builtin");
    text(to, "gcc_version", __VERSION__);
    number(to, "process_id", (uint64_t)getpid());
    text(to, "process_supervised", s->service.socket >= 0 ? "systemd" : "no");
    server_shared_id(s, run_id);
    text(to, "run_id", run_id);
    text(to, "node_run_id", s->run_id);
    number(to, "tcp_port", (uint64_t)(s->config.port != 0 ? s->config.port : s->config.tls_port));
    number(to, "server_time_usec", s->now_ms * 1000);
    number(to, "uptime_in_seconds", up_s);
    number(to, "uptime_in_days", up_s / 86400);
    number(to, "hz", 10);
    number(to, "configured_hz", 10);
    number(to, "lru_clock", s->now_ms / 1000 & 0xffffff);
    info_executable(to);
    text(to, "config_file", s->config.file == NULL ? "" : s->config.file);
    number(to, "io_threads_active", s->io_load.is_high);
    text(to, "availability_zone", s->config.availability_zone);
}

static void info_clients(struct server *s, struct buf *to)
{
    const struct census *all = census_of(s);
    number(to, "connected_clients", s->conn_count);
    number(to, "cluster_connections", 0);
    number(to, "maxclients", (uint64_t)s->config.maxclients);
    number(to, "client_recent_max_input_buffer", all->input_max);
    number(to, "client_recent_max_output_buffer", all->output_max);
    number(to, "blocked_clients", all->blocked);
    number(to, "tracking_clients", s->tracking.clients);
    number(to, "pubsub_clients", all->subscribers);
    number(to, "watching_clients", all->watchers);
    number(to, "total_watched_keys", all->watched_keys);
    number(to, "clients_in_timeout_table", 0);
    struct memory_figures data;
    server_data_figures(s, &data);
    number(to, "total_blocking_keys", data.waited_keys);
}

static void info_allocator(const struct memory_figures *memory, struct buf *to)
{
    number(to, "allocator_allocated", memory->used);
    number(to, "allocator_active", memory->active);
    number(to, "allocator_resident", memory->held);
    ratio(to, "allocator_frag_ratio", memory->active, memory->used);
    difference(to, "allocator_frag_bytes", memory->active, memory->used);
    ratio(to, "allocator_rss_ratio", memory->held, memory->active);
    difference(to, "allocator_rss_bytes", memory->held, memory->active);
    ratio(to, "rss_overhead_ratio", memory->resident, memory->held);
    difference(to, "rss_overhead_bytes", memory->resident, memory->held);
    ratio(to, "mem_fragmentation_ratio", memory->resident, memory->used);
    difference(to, "mem_fragmentation_bytes", memory->resident, memory->used);
}

/* Scripts and functions share one engine; their texts are rows. */
static void info_scripts(struct server *s, struct buf *to)
{
    uint64_t libraries = 0, functions = 0, scripts = 0, engine = 0;
    if (s->shard != NULL) {
        struct machine *m = shard_machine(s->shard);
        machine_function_counts(m, &libraries, &functions);
        scripts = machine_script_count(m);
        engine = machine_script_memory(m);
    }
    number(to, "used_memory_vm_eval", engine);
    number(to, "used_memory_lua", engine);
    human(to, "used_memory_lua_human", engine);
    number(to, "used_memory_scripts_eval", 0);
    number(to, "number_of_cached_scripts", scripts);
    number(to, "number_of_functions", functions);
    number(to, "number_of_libraries", libraries);
    number(to, "used_memory_vm_functions", 0);
    number(to, "used_memory_vm_total", engine);
    human(to, "used_memory_vm_total_human", engine);
    as_idle(to, "used_memory_functions:0\r\nused_memory_scripts:0\r\n"
                "used_memory_scripts_human:0B\r\n");
}

static void info_memory(struct server *s, struct buf *to)
{
    struct memory_figures memory;
    server_memory(s, &memory);
    static const char *const policies[] = {
        "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
        "allkeys-lru",  "allkeys-lfu",  "allkeys-random",  "noeviction",
    };
    const uint64_t system = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    number(to, "used_memory", memory.used);
    human(to, "used_memory_human", memory.used);
    number(to, "used_memory_rss", memory.resident);
    human(to, "used_memory_rss_human", memory.resident);
    number(to, "used_memory_peak", memory.peak);
    human(to, "used_memory_peak_human", memory.peak);
    percent(to, "used_memory_peak_perc", memory.used, memory.peak);
    number(to, "used_memory_overhead", memory.used - MIN(memory.used, memory.cache));
    number(to, "used_memory_startup", 0);
    number(to, "used_memory_dataset", memory.dataset);
    percent(to, "used_memory_dataset_perc", MIN(memory.dataset, memory.used), memory.used);
    number(to, "used_memory_row_cache", memory.cache);
    number(to, "used_memory_row_cache_dirty", memory.dirty);
    number(to, "used_memory_row_windows", memory.windows);
    number(to, "total_system_memory", system);
    human(to, "total_system_memory_human", system);
    info_scripts(s, to);
    number(to, "maxmemory", s->settings->maxmemory);
    human(to, "maxmemory_human", s->settings->maxmemory);
    text(to, "maxmemory_policy", policies[s->settings->maxmemory_policy]);
    info_allocator(&memory, to);
    number(to, "mem_clients_normal", memory.clients);
    number(to, "mem_clients_slaves", memory.replicas);
    as_idle(to, "mem_not_counted_for_evict:0\r\nmem_replication_backlog:0\r\n"
                "mem_total_replication_buffers:0\r\nmem_cluster_links:0\r\nmem_aof_buffer:0\r\n");
#ifdef HAVE_JEMALLOC
    text(to, "mem_allocator", "jemalloc");
#else
    text(to, "mem_allocator", "libc");
#endif
    number(to, "active_defrag_running", 0);
    number(to, "lazyfree_pending_objects", memory.buried);
    number(to, "lazyfreed_objects", memory.purged);
}

static void seconds_or_none(struct buf *to, const char *name, bool is_known, uint64_t us)
{
    if (is_known)
        number(to, name, us / 1000000);
    else
        text(to, name, "-1");
}

static void info_persistence(struct server *s, struct buf *to)
{
    const struct saving *saving = &s->saving;
    number(to, "loading",
           !s->is_ready || s->status.service == SERVICE_LOADING || s->status.is_behind);
    as_idle(to, "async_loading:0\r\ncurrent_cow_peak:0\r\ncurrent_cow_size:0\r\n"
                "current_cow_size_age:0\r\ncurrent_fork_perc:0.00\r\n"
                "current_save_keys_processed:0\r\ncurrent_save_keys_total:0\r\n");
    number(to, "rdb_changes_since_last_save", s->changes.all - s->changes.saved);
    number(to, "rdb_bgsave_in_progress", saving->is_running);
    number(to, "rdb_last_save_time", MAX(saving->last_ms, s->started_ms) / 1000);
    text(to, "rdb_last_bgsave_status", saving->failed ? "err" : "ok");
    seconds_or_none(to, "rdb_last_bgsave_time_sec", saving->count > 0 || saving->failed,
                    saving->took_us);
    seconds_or_none(to, "rdb_current_bgsave_time_sec", saving->is_running,
                    s->now_us - saving->begun_us);
    number(to, "rdb_saves", saving->count);
    number(to, "rdb_saves_consecutive_failures", saving->failures);
    as_idle(to, "rdb_last_cow_size:0\r\nrdb_last_load_keys_expired:0\r\n"
                "rdb_last_load_keys_loaded:0\r\n"
                "aof_enabled:0\r\naof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0\r\n"
                "aof_last_rewrite_time_sec:-1\r\naof_current_rewrite_time_sec:-1\r\n"
                "aof_last_bgrewrite_status:ok\r\naof_rewrites:0\r\n"
                "aof_rewrites_consecutive_failures:0\r\naof_last_write_status:ok\r\n"
                "aof_last_cow_size:0\r\nmodule_fork_in_progress:0\r\n"
                "module_fork_last_cow_size:0\r\n");
}

static struct io_thread_figures io_threads_sum(const struct server *s)
{
    struct io_thread_figures sum = {0}, one;
    for (size_t i = 1; i <= io_threads_count(s->io); i++) {
        io_thread_figures(s->io, i, &one);
        sum.clients += one.clients;
        sum.reads += one.reads;
        sum.writes += one.writes;
    }
    return sum;
}

static void info_time_taken(const struct stats *stats, struct buf *to)
{
    const uint64_t turns = stats_rate(stats->rate_turns);
    number(to, "eventloop_cycles", stats->turns);
    number(to, "eventloop_duration_sum", stats->turn_us);
    number(to, "instantaneous_eventloop_cycles_per_sec", turns);
    number(to, "instantaneous_eventloop_duration_usec",
           stats_rate(stats->rate_turn_us) / MAX(turns, 1));
    number(to, "slowlog_commands_count", stats->slow_commands);
    ratio(to, "slowlog_commands_time_ms_max", stats->slowest_us, 1000);
    ratio(to, "slowlog_commands_time_ms_sum", stats->slow_us, 1000);
}

static uint64_t successes(struct server *s, struct bytes command)
{
    const struct command_info *info = commands_info_of(s->commands, command_by_name(command));
    return info->calls - MIN(info->calls, info->failed);
}

static void info_stats(struct server *s, struct buf *to)
{
    const struct stats *stats = &s->stats;
    number(to, "total_connections_received", stats->connections);
    number(to, "total_commands_processed", stats->commands);
    number(to, "instantaneous_ops_per_sec", stats_rate(stats->rate_commands));
    number(to, "total_net_input_bytes", stats->input_bytes);
    number(to, "total_net_output_bytes", stats->output_bytes);
    buf_printf(to, "instantaneous_input_kbps:%.2f\r\n",
               (double)stats_rate(stats->rate_input) / 1024);
    buf_printf(to, "instantaneous_output_kbps:%.2f\r\n",
               (double)stats_rate(stats->rate_output) / 1024);
    as_idle(to, "total_net_repl_input_bytes:0\r\ntotal_net_repl_output_bytes:0\r\n"
                "instantaneous_input_repl_kbps:0.00\r\ninstantaneous_output_repl_kbps:0.00\r\n");
    number(to, "rejected_connections", stats->rejected_connections);
    number(to, "acl_access_denied_auth", stats->denied[ACL_NO_LOGIN]);
    number(to, "acl_access_denied_cmd", stats->denied[ACL_NO_COMMAND]);
    number(to, "acl_access_denied_key", stats->denied[ACL_NO_KEY]);
    number(to, "acl_access_denied_channel", stats->denied[ACL_NO_CHANNEL]);
    number(to, "acl_access_denied_db", stats->denied[ACL_NO_DATABASE]);
    number(to, "acl_access_denied_tls_cert", stats->denied[ACL_NO_CERTIFICATE]);
    number(to, "expired_keys", stats->expired_keys);
    number(to, "sync_full", successes(s, BYTES("sync")) + successes(s, BYTES("psync")));
    as_idle(to, "sync_partial_ok:0\r\nsync_partial_err:0\r\n"
                "expired_stale_perc:0.00\r\n"
                "expired_time_cap_reached_count:0\r\nexpire_cycle_cpu_milliseconds:0\r\n"
                "total_eviction_exceeded_time:0\r\ncurrent_eviction_exceeded_time:0\r\n");
    number(to, "evicted_keys", stats->evicted_keys);
    number(to, "evicted_clients", s->stats.evicted_clients);
    struct memory_figures memory;
    server_data_figures(s, &memory);
    number(to, "expired_subkeys", memory.expired_fields);
    number(to, "row_cache_hits", memory.hits);
    number(to, "row_cache_misses", memory.misses);
    number(to, "row_cache_passed", memory.passed);
    number(to, "keyspace_hits", memory.lookups.hits);
    number(to, "keyspace_misses", memory.lookups.misses);
    number(to, "pubsub_channels", s->pubsub.active[TOPIC_CHANNEL]);
    number(to, "pubsub_patterns", s->pubsub.active[TOPIC_PATTERN]);
    number(to, "pubsubshard_channels", s->pubsub.active[TOPIC_SHARD]);
    as_idle(to, "latest_fork_usec:0\r\ntotal_forks:0\r\nmigrate_cached_sockets:0\r\n"
                "slave_expires_tracked_keys:0\r\nactive_defrag_hits:0\r\nactive_defrag_misses:0\r\n"
                "active_defrag_key_hits:0\r\nactive_defrag_key_misses:0\r\n"
                "total_active_defrag_time:0\r\ncurrent_active_defrag_time:0\r\n"
                "dump_payload_sanitizations:0\r\n");
    const struct io_thread_figures threaded = io_threads_sum(s);
    number(to, "io_threaded_reads_processed", threaded.reads);
    number(to, "io_threaded_writes_processed", threaded.writes);
    as_idle(to, "reply_buffer_shrinks:0\r\nreply_buffer_expands:0\r\n");
    number(to, "tracking_total_keys", s->tracking.keys.count);
    number(to, "tracking_total_items", s->tracking.items);
    number(to, "tracking_total_prefixes", s->tracking.prefix_count);
    number(to, "unexpected_error_replies", 0);
    number(to, "total_error_replies", stats->error_replies);
    number(to, "total_reads_processed", stats->reads);
    number(to, "total_writes_processed", stats->writes);
    number(to, "client_query_buffer_limit_disconnections", stats->input_limit_closes);
    number(to, "client_output_buffer_limit_disconnections", stats->output_limit_closes);
    info_time_taken(stats, to);
}

static void io_thread(struct buf *to, size_t number, const struct io_thread_figures *f)
{
    buf_printf(to, "io_thread_%zu:clients=%llu,reads=%llu,writes=%llu\r\n", number, U(f->clients),
               U(f->reads), U(f->writes));
}

/* Thread 0 is the data loop. */
static void info_threads(struct server *s, struct buf *to)
{
    const struct io_thread_figures others = io_threads_sum(s);
    const struct io_thread_figures own = {s->conn_count - MIN(s->conn_count, others.clients),
                                          s->stats.reads - MIN(s->stats.reads, others.reads),
                                          s->stats.writes - MIN(s->stats.writes, others.writes)};
    io_thread(to, 0, &own);
    for (size_t i = 1; i <= io_threads_count(s->io); i++) {
        struct io_thread_figures one;
        io_thread_figures(s->io, i, &one);
        io_thread(to, i, &one);
    }
}

/* To clients every node is a primary (ARCHITECTURE §3.9 step 7), unless the cluster follows. */
static void info_replication(struct server *s, struct buf *to)
{
    char run_id[SHA1_HEX_SIZE + 1];
    struct replica replicas[RAFT_NODES_MAX];
    const uint32_t count = replicas_of(s, replicas);
    if (!follow_info(s, to))
        text(to, "role", "master");
    struct buf lines = {0};
    number(to, "connected_slaves", count + feeds_info(s, count, &lines));
    for (uint32_t i = 0; i < count; i++)
        buf_printf(to, "slave%u:ip=%s,port=%u,state=online,offset=%llu,lag=%llu\r\n", i,
                   replicas[i].host, replicas[i].port, U(replicas[i].offset), U(replicas[i].lag_s));
    buf_append_bytes(to, buf_bytes(&lines));
    buf_clear(&lines);
    text(to, "master_failover_state", "no-failover");
    server_shared_id(s, run_id);
    text(to, "master_replid", run_id);
    text(to, "master_replid2", "0000000000000000000000000000000000000000");
    number(to, "master_repl_offset", s->status.applied_index);
    text(to, "second_repl_offset", "-1");
    number(to, "repl_backlog_active", 0);
    number(to, "repl_backlog_size", 0);
    number(to, "repl_backlog_first_byte_offset", 0);
    number(to, "repl_backlog_histlen", 0);
}

static void cpu(struct buf *to, const char *name, const struct timeval *time)
{
    buf_printf(to, "%s:%ld.%06ld\r\n", name, (long)time->tv_sec, (long)time->tv_usec);
}

static void info_cpu(struct server *s, struct buf *to)
{
    struct rusage self, children;
    struct rusage *thread = &s->run.main_usage;
    if (getrusage(RUSAGE_SELF, &self) != 0 || getrusage(RUSAGE_CHILDREN, &children) != 0 ||
        (!s->run.is_stood_in && getrusage(RUSAGE_THREAD, thread) != 0))
        return;
    cpu(to, "used_cpu_sys", &self.ru_stime);
    cpu(to, "used_cpu_user", &self.ru_utime);
    cpu(to, "used_cpu_sys_children", &children.ru_stime);
    cpu(to, "used_cpu_user_children", &children.ru_utime);
    cpu(to, "used_cpu_sys_main_thread", &thread->ru_stime);
    cpu(to, "used_cpu_user_main_thread", &thread->ru_utime);
}

static void info_modules(struct server *s, struct buf *to)
{
    (void)s;
    (void)to;
}

static void info_commandstats(struct server *s, struct buf *to)
{
    for (size_t i = 0; commands_info_at(s->commands, i) != NULL; i++) {
        const struct command_info *info = commands_info_at(s->commands, i);
        if (info->calls == 0 && info->rejected == 0)
            continue;
        const uint64_t us = info->took_ns / 1000;
        buf_printf(to, "cmdstat_%s:calls=%llu,usec=%llu,usec_per_call=%.2f,rejected_calls=%llu,"
                       "failed_calls=%llu\r\n", info->name, U(info->calls), U(us),
                   info->calls == 0 ? 0.0 : (double)us / (double)info->calls, U(info->rejected),
                   U(info->failed));
    }
}

size_t info_errors(const struct server *s, void (*clean)(char *code), struct error_count *rows)
{
    size_t count = 0;
    for (size_t i = 0; i < s->stats.error_code_count; i++) {
        struct error_count row = s->stats.errors[i];
        clean(row.code);
        size_t same = 0;
        while (same < count && strcmp(rows[same].code, row.code) != 0)
            same++;
        if (same == count)
            rows[count++] = row;
        else
            rows[same].count += row.count;
    }
    return count;
}

/* Clients decode all of INFO as UTF-8, and a long code is cut anywhere. '_' is as in Redis. */
static void clean_field_name(char *code)
{
    for (size_t left = strlen(code), size; left > 0; code += size, left -= size) {
        size = utf8_sequence_at((const uint8_t *)code, left);
        if (size == 0)
            *code = '?';
        else if (strchr("#:\r\n", *code) != NULL)
            *code = '_';
        size = MAX(size, 1);
    }
}

static void info_errorstats(struct server *s, struct buf *to)
{
    struct error_count rows[ERROR_CODES_MAX];
    const size_t count = info_errors(s, clean_field_name, rows);
    for (size_t i = 0; i < count; i++)
        buf_printf(to, "errorstat_%s:count=%llu\r\n", rows[i].code, U(rows[i].count));
}

/* The share of calls that INFO tells of: the words of latency-tracking-info-percentiles. */
static void percentiles_of(const struct command_info *info, const char *percents, struct buf *to)
{
    const char *separator = "";
    for (char *end; *percents != '\0'; percents = end) {
        const double percent = strtod(percents, &end);
        if (end == percents)
            return;
        buf_printf(to, "%sp%.10g=%.3f", separator, percent,
                   (double)histogram_percentile_ns(info->latency, percent) / 1000);
        separator = ",";
    }
}

static void info_latencystats(struct server *s, struct buf *to)
{
    for (size_t i = 0; s->config.latency_tracking && commands_info_at(s->commands, i) != NULL;
         i++) {
        const struct command_info *info = commands_info_at(s->commands, i);
        if (info->latency == NULL)
            continue;
        buf_printf(to, "latency_percentiles_usec_%s:", info->name);
        percentiles_of(info, s->config.latency_percentiles, to);
        buf_append_string(to, "\r\n");
    }
}

static void info_cluster(struct server *s, struct buf *to)
{
    (void)s;
    number(to, "cluster_enabled", s->config.cluster_enabled);
}

static void info_keyspace(struct server *s, struct buf *to)
{
    struct database_figures db;
    for (uint32_t i = 0; server_database(s, i, &db); i++)
        if (db.keys > 0) {
            buf_printf(to, "db%u:keys=%llu,expires=%llu,avg_ttl=%llu", i, U(db.keys), U(db.expires),
                       U(db.mean_ttl_ms));
            if (db.timed > 0) /* of Redis 7.4 on */
                buf_printf(to, ",subexpiry=%llu", U(db.timed));
            buf_printf(to, "\r\n");
        }
}

/* Redis's words: 512, 1K, 2M. */
static void size_label(struct buf *to, uint32_t bin)
{
    static const char units[] = " KMGTP";
    const uint64_t from = bin == 0 ? 0 : (uint64_t)1 << (bin - 1);
    const uint32_t unit = bin == 0 ? 0 : (bin - 1) / 10;
    buf_printf(to, "%llu", U(from >> 10 * unit));
    if (unit > 0)
        buf_append_u8(to, (uint8_t)units[unit]);
}

static void info_keysizes(struct server *s, struct buf *to)
{
    static const struct {
        enum type type;
        const char *name;
    } types[] = {{TYPE_STRING, "strings_sizes"}, {TYPE_LIST, "lists_items"},
                 {TYPE_SET, "sets_items"},       {TYPE_ZSET, "zsets_items"},
                 {TYPE_HASH, "hashes_items"}};
    if (s->shard == NULL)
        return;
    const struct keyspace *k = shard_keyspace(s->shard);
    uint64_t keys[KEY_SIZE_BINS], counted;
    if (!keyspace_sizes_are_counted(k, &counted))
        number(to, "keys_counted_yet", counted);
    for (uint32_t db = 0; db < keyspace_database_count(k); db++)
        for (size_t i = 0; i < ARRAY_COUNT(types); i++) {
            if (!keyspace_sizes(k, db, types[i].type, keys))
                continue;
            buf_printf(to, "db%u_distrib_%s", db, types[i].name);
            const char *before = ":";
            for (uint32_t bin = 0; bin < KEY_SIZE_BINS; bin++) {
                if (keys[bin] == 0)
                    continue;
                buf_append_string(to, before);
                size_label(to, bin);
                buf_printf(to, "=%llu", U(keys[bin]));
                before = ",";
            }
            buf_append_string(to, "\r\n");
        }
}

/* --- TLS -------------------------------------------------------------------------------------- */

static void certificate_fields(struct server *s, struct buf *to, const char *whose,
                               const struct certificate_fact *fact)
{
    const bool is_there = fact->serial[0] != '\0';
    const int64_t left_s = fact->until_s - (int64_t)(s->now_ms / 1000);
    buf_printf(to, "tls_%s_cert_serial:%s\r\n", whose, is_there ? fact->serial : "none");
    buf_printf(to, "tls_%s_cert_expires_in_seconds:%lld\r\n", whose,
               is_there ? (long long)left_s : 0LL);
}

/* Valkey's names, but for the chain. */
static void info_tls(struct server *s, struct buf *to)
{
    struct certificate_facts facts = {0};
    if (s->certificates != NULL)
        certificates_facts(s->certificates, &facts);
    certificate_fields(s, to, "server", &facts.server);
    certificate_fields(s, to, "client", &facts.client);
    certificate_fields(s, to, "ca", &facts.authority);
    certificate_fields(s, to, "chain", &facts.chain);
}

/* --- the whole -------------------------------------------------------------------------------- */

enum { SECTION_DEFAULT = 1, SECTION_MODULES = 2, SECTION_CONSENSUS = 4 /* needs its status */ };

static const struct {
    const char *name, *title;
    void (*write)(struct server *s, struct buf *to);
    int flags;
} sections_table[] = {
    {"server", "Server", info_server, SECTION_DEFAULT},
    {"clients", "Clients", info_clients, SECTION_DEFAULT},
    {"memory", "Memory", info_memory, SECTION_DEFAULT},
    {"persistence", "Persistence", info_persistence, SECTION_DEFAULT},
    {"stats", "Stats", info_stats, SECTION_DEFAULT},
    {"threads", "Threads", info_threads, SECTION_DEFAULT},
    {"replication", "Replication", info_replication, SECTION_DEFAULT | SECTION_CONSENSUS},
    {"cpu", "CPU", info_cpu, SECTION_DEFAULT},
    {"modules", "Modules", info_modules, SECTION_DEFAULT | SECTION_MODULES},
    {"commandstats", "Commandstats", info_commandstats, 0},
    {"errorstats", "Errorstats", info_errorstats, SECTION_DEFAULT},
    {"latencystats", "Latencystats", info_latencystats, 0},
    {"raft", "Raft", info_raft, SECTION_DEFAULT | SECTION_CONSENSUS},
    {"cluster", "Cluster", info_cluster, SECTION_DEFAULT},
    {"tls", "TLS", info_tls, SECTION_DEFAULT},
    {"keyspace", "Keyspace", info_keyspace, SECTION_DEFAULT},
    {"keysizes", "Keysizes", info_keysizes, 0},
};

static bool is_wanted(size_t section, const struct bytes *sections, uint32_t count)
{
    const bool is_default = (sections_table[section].flags & SECTION_DEFAULT) != 0;
    if (count == 0)
        return is_default;
    for (uint32_t i = 0; i < count; i++) {
        if (bytes_equal_nocase_string(sections[i], sections_table[section].name) ||
            bytes_equal_nocase_string(sections[i], "everything") ||
            (bytes_equal_nocase_string(sections[i], "default") && is_default) ||
            (bytes_equal_nocase_string(sections[i], "all") &&
             !(sections_table[section].flags & SECTION_MODULES)))
            return true;
    }
    return false;
}

bool info_wants_raft(const struct bytes *sections, uint32_t count)
{
    for (size_t i = 0; i < ARRAY_COUNT(sections_table); i++)
        if ((sections_table[i].flags & SECTION_CONSENSUS) && is_wanted(i, sections, count))
            return true;
    return false;
}

void info_text(struct server *s, const struct bytes *sections, uint32_t count, struct buf *to)
{
    for (size_t i = 0; i < ARRAY_COUNT(sections_table); i++) {
        if (!is_wanted(i, sections, count))
            continue;
        buf_printf(to, "%s# %s\r\n", to->size > 0 ? "\r\n" : "", sections_table[i].title);
        sections_table[i].write(s, to);
    }
}
