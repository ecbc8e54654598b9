/* account.c -- statistics and the slow log, after a command has replied. */

#include "server/dispatch.h"

#include "command/secrets.h"
#include "server/node.h"

static struct slowlog_phases phases_now(const struct server *s)
{
    struct shard_times t;
    if (s->shard == NULL || !shard_times(s->shard, &t))
        return (struct slowlog_phases){0};
    const uint64_t persisted_us = node_persisted_us(s->node, t.index);
    return (struct slowlog_phases){
        .index = t.index,
        .queue_us = t.mailed_us - MIN(t.mailed_us, t.since_us),
        .replicate_us = t.committed_us - MIN(t.committed_us, t.mailed_us),
        .persist_us = persisted_us - MIN(persisted_us, t.mailed_us),
    };
}

/* It took as long as one of the two wants to know. */
static void note_slow(const struct conn *c, const struct command_info *info, uint64_t ticks,
                      struct bytes words)
{
    struct server *s = c->server;
    const uint64_t took_us = ticks_to_us(ticks);
    server_note_latency(s, info->command->flags & CMD_FAST ? LATENCY_FAST_COMMAND : LATENCY_COMMAND,
                        took_us);
    const int64_t slow_us = s->config.slowlog_log_slower_than;
    if (info->command->flags & CMD_SKIP_SLOWLOG || slow_us < 0 || took_us < (uint64_t)slow_us ||
        s->config.slowlog_max_len == 0)
        return;
    const struct slowlog_event event = {s->now_ms / 1000, took_us,        phases_now(s), words,
                                        c->address,       c->session.name};
    s->stats.slow_commands++;
    s->stats.slow_us += took_us;
    s->stats.slowest_us = MAX(s->stats.slowest_us, took_us);
    slowlog_add(&s->command_logs[COMMAND_LOG_SLOW], &event, (uint64_t)s->config.slowlog_max_len);
}

static void count_errors(struct stats *stats, const char *code, bool is_scripts, uint32_t count)
{
    stats_count_errors(stats, is_scripts ? stats_script_code(stats, code) : code, count);
}

static bool reply_is_error(struct slot *slot)
{
    const struct buf *out = slot_out(slot);
    return slot->reply_from < out->size && buf_data(out)[slot->reply_from] == '-';
}

/* false: it was no call. Redis refuses for maxmemory before it calls; here only apply can. */
static bool account_errors(struct slot *slot, const struct reply *reply)
{
    struct command_info *info = slot->info;
    const bool is_exec = info->op == OP_EXEC;
    if (is_exec && !reply_is_error(slot))
        return true; /* they are those of its commands */
    if (slot->kind == SLOT_WATCH)
        return true; /* its client is not told */
    count_errors(&slot->conn->server->stats, reply->error_code, reply->is_scripts_code,
                 is_exec ? 1 : reply->errors - reply->errors_counted);
    const bool is_rejected =
        (info->command->flags & CMD_DENY_OOM) && strcmp(reply->error_code, "OOM") == 0;
    info->rejected += is_rejected;
    info->failed += !is_rejected;
    return !is_rejected;
}

void dispatch_account(struct slot *slot, const struct reply *reply)
{
    if (reply->errors > 0 && !account_errors(slot, reply))
        return;
    const uint64_t ticks = ticks_now() - slot->begun;
    slot->conn->server->stats.commands++;
    slot->conn->commands++;
    command_info_called(slot->info, ticks, slot->conn->server->config.latency_tracking);
    command_log_note(slot, reply, ticks);
    if (ticks >= slot->conn->server->slow_ticks)
        note_slow(slot->conn, slot->info, ticks, buf_bytes(&slot->words));
}

void dispatch_begin_parts(const struct slot *slot)
{
    struct server *s = slot->conn->server;
    s->part_begun = slot->begun;
    s->part_errors = s->part_errors_counted = 0;
    s->part_from = slot->reply_from;
}

/* What a command of an EXEC adds to the statistics. */
struct part_count {
    struct command_info *info;
    uint64_t ticks;
    bool has_failed;
    uint32_t errors; /* not counted yet */
    bool is_scripts_code;
    char error_code[ERROR_CODE_MAX];
};

static void count_part(struct server *s, const struct part_count *part)
{
    s->stats.commands++;
    command_info_called(part->info, part->ticks, s->config.latency_tracking);
    if (!part->has_failed)
        return;
    count_errors(&s->stats, part->error_code, part->is_scripts_code, part->errors);
    part->info->failed++;
}

void dispatch_account_part(struct server *s, const struct exec *x)
{
    struct command_info *info = commands_info_of(s->commands, x->command);
    const uint64_t now = ticks_now();
    uint64_t ticks = now - s->part_begun;
    if (x->is_in_worker) {
        ticks = ticks_of_worker(x->worker_us);
        s->part_errors = s->part_errors_counted = 0;
    }
    struct part_count part = {.info = info, .ticks = ticks};
    if (x->reply.errors > s->part_errors) {
        const uint32_t counted = x->reply.errors_counted - s->part_errors_counted;
        part.has_failed = true;
        part.errors = x->reply.errors - s->part_errors - counted;
        part.is_scripts_code = x->reply.is_scripts_code;
        memcpy(part.error_code, x->reply.error_code, sizeof(part.error_code));
    }
    if (s->is_in_read)
        buf_append(&s->part_counts, &part, sizeof(part));
    else
        count_part(s, &part);
    if (ticks >= s->slow_ticks) {
        struct buf words = {0};
        const struct bytes *args =
            info->has_secret ? secrets_shown(&s->arena, x->args, x->arg_count) : x->args;
        command_log_words(s, &words, args, x->arg_count);
        note_slow(x->client, info, ticks, buf_bytes(&words));
        buf_clear(&words);
    }
    command_log_note_part(s, x, s->part_from, ticks);
    s->part_from = reply_size_from(&x->reply, 0);
    s->part_begun = now;
    s->part_errors = x->reply.errors;
    s->part_errors_counted = x->reply.errors_counted;
}

void dispatch_end_parts(struct server *s, bool is_dropped)
{
    const struct part_count *parts = (const void *)buf_bytes(&s->part_counts).data;
    for (size_t i = 0; !is_dropped && i < s->part_counts.size / sizeof(*parts); i++)
        count_part(s, &parts[i]);
    buf_recycle(&s->part_counts);
}
