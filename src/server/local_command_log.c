/* local_command_log.c -- SLOWLOG, COMMANDLOG, and RAFT PHASES, which tells more of the same
 * commands. */

#include "server/local.h"

/* --- SLOWLOG ---------------------------------------------------------------------------------- */

static uint32_t word_count(struct bytes words)
{
    struct reader r;
    reader_init(&r, words);
    uint32_t count = 0;
    for (; reader_left(&r) > 0; count++)
        reader_bytes(&r, reader_le32(&r));
    return count;
}

static void reply_entry(struct exec *x, const struct slowlog_entry *entry)
{
    reply_array(x, 6);
    reply_int64(x, (int64_t)entry->id);
    reply_int64(x, (int64_t)entry->time_s);
    reply_int64(x, (int64_t)entry->measure);
    const struct bytes words = buf_bytes(&entry->words);
    reply_array(x, word_count(words));
    struct reader r;
    reader_init(&r, words);
    while (reader_left(&r) > 0) {
        const uint32_t size = reader_le32(&r);
        reply_bulk(x, reader_bytes(&r, size));
    }
    reply_bulk_string(x, entry->address);
    reply_bulk_string(x, entry->name);
}

typedef void entry_reply(struct exec *x, const struct slowlog_entry *entry);

/* The newest entries: as many as argument 2 says, 10 without it, all with -1. */
static void reply_entries(const struct slowlog *log, struct exec *x, entry_reply *reply)
{
    int64_t count = 10;
    if (x->arg_count > 2 && (!bytes_to_int64(x->args[2], &count) || count < -1)) {
        reply_error(x, "ERR count should be greater than or equal to -1");
        return;
    }
    const uint64_t shown = count == -1 ? log->count : MIN((uint64_t)count, log->count);
    reply_array(x, shown);
    struct queue_node *node = queue_first(&log->entries);
    for (uint64_t i = 0; i < shown; i++, node = queue_next(&log->entries, node))
        reply(x, container_of(node, struct slowlog_entry, node));
}

static void reply_slow(struct server *s, struct exec *x, entry_reply *reply)
{
    if (x->arg_count > 3)
        reply_subcommand_error(x);
    else
        reply_entries(&s->command_logs[COMMAND_LOG_SLOW], x, reply);
}

void slowlog_get(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    reply_slow(s, x, reply_entry);
}

static void reply_phases(struct exec *x, const struct slowlog_entry *entry)
{
    const struct {
        const char *name;
        uint64_t value;
    } figures[] = {{"id", entry->id},
                   {"index", entry->phases.index},
                   {"queue", entry->phases.queue_us},
                   {"persist", entry->phases.persist_us},
                   {"replicate", entry->phases.replicate_us},
                   {"apply", entry->measure}};
    reply_map(x, ARRAY_COUNT(figures));
    for (size_t i = 0; i < ARRAY_COUNT(figures); i++) {
        reply_bulk_string(x, figures[i].name);
        reply_int64(x, (int64_t)figures[i].value);
    }
}

/* RAFT PHASES. Not in SLOWLOG GET: clients read its entries by their places, and some stop at one
 * too many. */
void raft_phases(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    reply_slow(s, x, reply_phases);
}

void slowlog_len(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    reply_int64(x, (int64_t)s->command_logs[COMMAND_LOG_SLOW].count);
}

void slowlog_reset(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    slowlog_clear(&s->command_logs[COMMAND_LOG_SLOW]);
    reply_ok(x);
}

void slowlog_help(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    static const char *const lines[] = {
        "GET [<count>]",
        "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
        "    Entries are made of:",
        "    id, timestamp, time in microseconds, arguments array, client IP and port,",
        "    client name",
        "LEN",
        "    Return the length of the slowlog.",
        "RESET",
        "    Reset the slowlog.",
        NULL,
    };
    reply_help(x, lines);
}

/* --- COMMANDLOG ------------------------------------------------------------------------------- */

/* The log that argument n names; NULL: it has replied. */
static struct slowlog *log_named(struct server *s, struct exec *x, uint32_t n)
{
    static const char *const names[COMMAND_LOGS] = {
        [COMMAND_LOG_SLOW] = "slow",
        [COMMAND_LOG_REQUEST] = "large-request",
        [COMMAND_LOG_REPLY] = "large-reply",
    };
    for (int log = 0; log < COMMAND_LOGS; log++)
        if (arg_is(x, n, names[log]))
            return &s->command_logs[log];
    reply_error(x, "ERR type should be one of the following: slow, large-request, large-reply");
    return NULL;
}

/* COMMANDLOG GET count type */
void commandlog_get(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    const struct slowlog *log = log_named(s, x, 3);
    if (log != NULL)
        reply_entries(log, x, reply_entry);
}

/* COMMANDLOG LEN type */
void commandlog_len(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    const struct slowlog *log = log_named(s, x, 2);
    if (log != NULL)
        reply_int64(x, (int64_t)log->count);
}

/* COMMANDLOG RESET type */
void commandlog_reset(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct slowlog *log = log_named(s, x, 2);
    if (log == NULL)
        return;
    slowlog_clear(log);
    reply_ok(x);
}

void commandlog_help(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    static const char *const lines[] = {
        "GET <count> <type>",
        "    Return top <count> entries of the specified <type> from the commandlog (-1 mean all).",
        "    Entries are made of:",
        "    id, timestamp,",
        "        time in microseconds for type of slow,",
        "        or size in bytes for type of large-request,",
        "        or size in bytes for type of large-reply",
        "    arguments array, client IP and port,",
        "    client name",
        "LEN <type>",
        "    Return the length of the specified type of commandlog.",
        "RESET <type>",
        "    Reset the specified type of commandlog.",
        NULL,
    };
    reply_help(x, lines);
}
