/* local_server.c -- INFO, SAVE, SHUTDOWN, MONITOR, MODULE, MEMORY: about this process. */

#include "server/local.h"

#include "base/panic.h"
#include "resp/resp_write.h"
#include "server/conn.h"
#include "server/feed.h"
#include "server/judge.h"
#include "server/pending.h"
#include "server/rdb_transfer.h"

#define SYNCS_WAITING_MAX 16 /* each waits for a whole save of each one before it */

/* --- INFO ------------------------------------------------------------------------------------- */

static void finish_info(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct buf text = {0};
    s->info.text(s, x->args + 1, x->arg_count - 1, &text);
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

void local_info(struct server *s, struct conn *c, struct exec *x)
{
    if (s->info.wants_raft(x->args + 1, x->arg_count - 1))
        local_with_status(s, c, x, finish_info);
    else
        finish_info(s, c, x);
}

/* --- SAVE and its kin ------------------------------------------------------------------------- */

static bool refuse_save(struct server *s, const struct conn *c, struct exec *x, bool may_wait)
{
    if (s->saving.is_running && !may_wait)
        reply_error(x, "ERR Background save already in progress");
    else if (s->shard == NULL)
        raft_not_in_a_cluster(x);
    else if (judge_is_behind(c))
        reply_error(x, SHARD_BEHIND_TEXT);
    else
        return false;
    return true;
}

static void refuse_for_room(struct exec *x)
{
    reply_error(x, "CLUSTERDOWN too much is in flight, not executed");
}

static void save_and(struct server *s, struct conn *c, struct exec *x, local_run *finish)
{
    const bool sends_file = finish != NULL;
    const bool may_wait = sends_file && pending_count(s, PENDING_SYNC) < SYNCS_WAITING_MAX;
    if (local_refuse_in_exec(x) || refuse_save(s, c, x, may_wait))
        return;
    if (sends_file)
        local_speak(s, x);
    if (s->saving.is_running) {
        pending_new(s, x, PENDING_SYNC, finish);
        slot_block(s->running);
        return;
    }
    struct pending *p = pending_new(s, x, PENDING_SAVE, finish);
    if (pending_save(s, p))
        return;
    pending_drop(p);
    refuse_for_room(x);
}

void local_save(struct server *s, struct conn *c, struct exec *x)
{
    save_and(s, c, x, NULL);
}

void local_sync(struct server *s, struct conn *c, struct exec *x)
{
    if (c->session.is_replica)
        feed_begin(s, c, x);
    else
        save_and(s, c, x, c->session.wants_functions ? rdb_transfer_functions : rdb_transfer_begin);
}

/* What a replica, or redis-cli --rdb, says before it asks for data. */
static bool take_option(struct conn *c, struct exec *x, uint32_t i)
{
    static const char *const others[] = {"capa", "rdb-only", "ip-address", "version"};
    int64_t port;
    if (arg_is(x, i, "listening-port")) {
        c->session.is_replica = true;
        if (bytes_to_int64(x->args[i + 1], &port))
            c->session.replica_port = (uint16_t)port;
        return true;
    }
    if (arg_is(x, i, "rdb-filter-only")) {
        c->session.wants_functions = arg_is(x, i + 1, "functions");
        return c->session.wants_functions || x->args[i + 1].size == 0;
    }
    for (size_t n = 0; n < ARRAY_COUNT(others); n++)
        if (arg_is(x, i, others[n]))
            return true;
    return false;
}

void local_replconf(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    int64_t offset;
    if (x->arg_count % 2 == 0) {
        reply_syntax_error(x);
        return;
    }
    if (c->feed != NULL && arg_is(x, 1, "ack")) { /* it expects no reply */
        if (bytes_to_int64(x->args[2], &offset))
            feed_acknowledged(c, (uint64_t)offset);
        return;
    }
    if (c->feed != NULL && arg_is(x, 1, "mark")) { /* the stream has its reply */
        feed_ask_mark(c);
        return;
    }
    for (uint32_t i = 1; i < x->arg_count; i += 2)
        if (!take_option(c, x, i)) {
            reply_errorf(x, "ERR REPLCONF %.*s is not supported by AvowDB",
                         (int)MIN(x->args[i].size, 64), (const char *)x->args[i].data);
            return;
        }
    reply_ok(x);
}

static void start_flush(struct server *s)
{
    if (s->shard != NULL)
        shard_want_flush(s->shard);
}

/* BGSAVE CANCEL: SAVE is cancelled by it, too. */
static void cancel_save(struct server *s, struct exec *x)
{
    if (!s->saving.is_running) {
        reply_error(x, "ERR Background saving is currently not in progress or scheduled");
        return;
    }
    if (local_refuse_in_exec(x))
        return;
    struct pending *p = pending_new(s, x, PENDING_ADMIN, NULL);
    if (pending_admin(p, ADMIN_CANCEL_SAVE)) {
        s->saving.is_cancelled = true;
        return;
    }
    pending_drop(p);
    refuse_for_room(x);
}

void local_bgsave(struct server *s, struct conn *c, struct exec *x)
{
    if (x->arg_count == 2 && arg_is(x, 1, "cancel")) {
        cancel_save(s, x);
        return;
    }
    if (x->arg_count > 2 || (x->arg_count == 2 && !arg_is(x, 1, "schedule"))) {
        reply_syntax_error(x);
        return;
    }
    if (refuse_save(s, c, x, false))
        return;
    if (pending_save(s, NULL))
        reply_simple(x, "Background saving started");
    else
        refuse_for_room(x);
}

void local_bgrewriteaof(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    start_flush(s);
    reply_simple(x, "Background append only file rewriting started");
}

/* --- SHUTDOWN --------------------------------------------------------------------------------- */

void local_shutdown(struct server *s, struct conn *c, struct exec *x)
{
    bool save = false, nosave = false, abort = false, other = false;
    for (uint32_t i = 1; i < x->arg_count; i++) {
        if (arg_is(x, i, "save"))
            save = true;
        else if (arg_is(x, i, "nosave"))
            nosave = true;
        else if (arg_is(x, i, "abort"))
            abort = true;
        else if (arg_is(x, i, "now") || arg_is(x, i, "force") || arg_is(x, i, "safe") ||
                 arg_is(x, i, "failover")) /* leadership is handed over always */
            other = true;
        else {
            reply_syntax_error(x);
            return;
        }
    }
    if ((save && nosave) || (abort && (save || nosave || other))) {
        reply_syntax_error(x);
        return;
    }
    if (abort) {
        reply_error(x, "ERR No shutdown in progress.");
        return;
    }
    server_stop(s);
    conn_finish(c); /* as Redis: no reply, the connection ends with the process */
}

/* --- MONITOR ---------------------------------------------------------------------------------- */

void local_monitor(struct server *s, struct conn *c, struct exec *x)
{
    if (local_refuse_in_exec(x))
        return;
    if (!c->is_monitor)
        queue_push_back(&s->monitors, &c->monitor_node);
    c->is_monitor = true;
    reply_ok(x);
}

static void append_shown(struct buf *to, struct bytes b)
{
    static const char digits[] = "0123456789abcdef";
    buf_append_u8(to, '"');
    for (size_t i = 0; i < b.size; i++) {
        const uint8_t c = bytes_data(b)[i];
        switch (c) {
        case '\\':
        case '"': buf_append(to, (const uint8_t[]){'\\', c}, 2); break;
        case '\n': buf_append_string(to, "\\n"); break;
        case '\r': buf_append_string(to, "\\r"); break;
        case '\t': buf_append_string(to, "\\t"); break;
        case '\a': buf_append_string(to, "\\a"); break;
        case '\b': buf_append_string(to, "\\b"); break;
        default:
            if (c >= ' ' && c <= '~')
                buf_append_u8(to, c);
            else
                buf_append(to, (const char[]){'\\', 'x', digits[c >> 4], digits[c & 15]}, 4);
        }
    }
    buf_append_u8(to, '"');
}

void monitor_line(const struct server *s, struct buf *to, const struct monitored *m)
{
    buf_printf(to, "+%llu.%06llu [%u %s]", (unsigned long long)(s->now_ms / 1000),
               (unsigned long long)(s->now_ms % 1000 * 1000), m->db, m->who);
    for (uint32_t i = 0; i < m->count; i++) {
        buf_append_u8(to, ' ');
        append_shown(to, m->args[i]);
    }
    buf_append_string(to, "\r\n");
}

void monitor_send(struct server *s, struct buf *lines)
{
    server_acl_silence(s);
    struct shared_text *shared =
        shared_text_pays(lines->size, queue_count(&s->monitors)) ? shared_text_new(s, lines) : NULL;
    struct queue_node *node = queue_first(&s->monitors);
    for (; node != NULL; node = queue_next(&s->monitors, node)) {
        struct conn *c = container_of(node, struct conn, monitor_node);
        if (shared != NULL)
            conn_push_shared(c, BYTES_NONE, shared);
        else
            conn_push(c, buf_bytes(lines));
    }
    shared_text_unref(s, shared);
    buf_clear(lines);
}

/* --- MODULE ----------------------------------------------------------------------------------- */

/* Clients ask which there are when they connect. */
void module_list(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    reply_array(x, 0);
}

void module_load(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    reply_error(x, "ERR there are no modules in AvowDB");
}

void module_help(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    static const char *const lines[] = {
        "LIST",
        "    An empty array: there are no modules.",
        NULL,
    };
    reply_help(x, lines);
}

/* --- MEMORY ----------------------------------------------------------------------------------- */

void memory_doctor(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    reply_verbatim(x, "txt", BYTES("Memory of a node is bounded by cache-size; INFO memory shows "
                                   "what is in use.\n"));
}

void memory_purge(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    server_purge_memory();
    reply_ok(x);
}

void memory_stats(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct memory_figures memory;
    server_memory(s, &memory);
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"peak.allocated", memory.peak},          {"total.allocated", memory.used},
        {"startup.allocated", 0},                 {"clients.normal", memory.clients},
        {"rows.cached.bytes", memory.cache},      {"rows.dirty.bytes", memory.dirty},
        {"keys.count", memory.keys},              {"dataset.bytes", memory.dataset},
        {"resident.bytes", memory.resident},
    };
    reply_map(x, ARRAY_COUNT(rows));
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        reply_bulk_string(x, rows[i].name);
        reply_int64(x, (int64_t)rows[i].value);
    }
}

void memory_malloc_stats(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    struct buf text = {0};
    server_malloc_stats(&text);
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

void memory_help(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    static const char *const lines[] = {
        "DOCTOR",
        "    Return memory problems reports.",
        "MALLOC-STATS",
        "    Return internal statistics report from the memory allocator.",
        "PURGE",
        "    Attempt to purge dirty pages for reclamation by the allocator.",
        "STATS",
        "    Return information about the memory usage of the server.",
        "USAGE <key> [SAMPLES <count>]",
        "    Return memory in bytes used by <key> and its value. Nested values are",
        "    sampled up to <count> times (default: 5, 0 means sample all).",
        NULL,
    };
    reply_help(x, lines);
}
