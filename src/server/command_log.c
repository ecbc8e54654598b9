#include "server/command_log.h"

#include "command/secrets.h"
#include "server/server.h"

static uint64_t limit_of(int64_t larger_than, int64_t max_len)
{
    return larger_than < 0 || max_len == 0 ? UINT64_MAX : (uint64_t)larger_than;
}

void command_log_limits(const struct server *s, struct command_log_limits *limits)
{
    const struct config *c = &s->config;
    limits->request_bytes = limit_of(c->large_request_bytes, c->large_request_max_len);
    limits->reply_bytes = limit_of(c->large_reply_bytes, c->large_reply_max_len);
    limits->wants_words = s->slow_ticks != UINT64_MAX || limits->request_bytes != UINT64_MAX ||
                          limits->reply_bytes != UINT64_MAX;
}

void command_log_words(const struct server *s, struct buf *words, const struct bytes *args,
                       size_t count)
{
    slowlog_words(words, args, count,
                  (struct slowlog_limits){.args = (size_t)s->config.slowlog_args,
                                          .arg_bytes = (size_t)s->config.slowlog_arg_bytes});
}

static void add(struct conn *c, enum command_log log, uint64_t bytes, struct bytes words)
{
    struct server *s = c->server;
    const struct slowlog_event event = {.time_s = s->now_ms / 1000, .measure = bytes,
                                        .words = words, .address = c->address,
                                        .name = c->session.name};
    slowlog_add(&s->command_logs[log], &event,
                (uint64_t)(log == COMMAND_LOG_REQUEST ? s->config.large_request_max_len
                                                      : s->config.large_reply_max_len));
}

/* Who asks for the busiest keys wants to know, too. */
static void note_cost(struct server *s, uint64_t ticks, uint64_t bytes)
{
    if (s->hot_keys.is_on)
        hot_keys_ran(&s->hot_keys, &(struct hot_cost){s->now_us, ticks, bytes});
}

void command_log_note(struct slot *slot, const struct reply *reply, uint64_t ticks)
{
    const struct command_log_limits *limits = &slot->conn->server->log_limits;
    const uint64_t made = reply_size_from(reply, slot->reply_from);
    if (slot->info->op != OP_EXEC) /* its commands were noted one by one */
        note_cost(slot->conn->server, ticks, slot->request_bytes + made);
    const bool is_kept = (slot->info->command->flags & CMD_SKIP_SLOWLOG) == 0;
    if (slot->request_bytes >= limits->request_bytes && is_kept)
        add(slot->conn, COMMAND_LOG_REQUEST, slot->request_bytes, buf_bytes(&slot->words));
    if (made >= limits->reply_bytes && is_kept)
        add(slot->conn, COMMAND_LOG_REPLY, made, buf_bytes(&slot->words));
}

/* Of its arguments, as a client sends them. */
static uint64_t request_size_of(const struct exec *x)
{
    uint64_t size = 0;
    char digits[INT64_DIGITS];
    for (uint32_t i = 0; i < x->arg_count; i++)
        size += x->args[i].size + bytes_from_uint64(x->args[i].size, digits).size +
                sizeof("$\r\n\r\n") - 1;
    return size + bytes_from_uint64(x->arg_count, digits).size + sizeof("*\r\n") - 1;
}

void command_log_note_part(struct server *s, const struct exec *x, size_t reply_from,
                           uint64_t ticks)
{
    const struct command_log_limits *limits = &s->log_limits;
    const uint64_t asked = request_size_of(x);
    const uint64_t made = x->is_in_worker ? x->worker_size : reply_size_from(&x->reply, reply_from);
    note_cost(s, ticks, asked + made);
    const bool is_large = asked >= limits->request_bytes || made >= limits->reply_bytes;
    if (!is_large || (x->command->flags & CMD_SKIP_SLOWLOG) != 0)
        return;
    struct buf words = {0};
    const bool has_secret = commands_info_of(s->commands, x->command)->has_secret;
    command_log_words(s, &words,
                      has_secret ? secrets_shown(&s->arena, x->args, x->arg_count) : x->args,
                      x->arg_count);
    if (asked >= limits->request_bytes)
        add(x->client, COMMAND_LOG_REQUEST, asked, buf_bytes(&words));
    if (made >= limits->reply_bytes)
        add(x->client, COMMAND_LOG_REPLY, made, buf_bytes(&words));
    buf_clear(&words);
}
