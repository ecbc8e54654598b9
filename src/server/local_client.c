/* local_client.c -- CLIENT: connections seen, named and closed. */

#include "server/local.h"

#include <stdlib.h>
#include "base/encode.h"
#include "base/panic.h"
#include "server/client_ask.h"
#include "server/client_filter.h"
#include "server/io_threads.h"
#include "server/node.h"
#include "server/pending.h"
#include "server/route.h"

/* --- about itself ----------------------------------------------------------------------------- */

void client_id(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    reply_int64(x, (int64_t)c->id);
}

void client_getname(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    if (c->session.name == NULL)
        reply_null(x);
    else
        reply_bulk_string(x, c->session.name);
}

void client_setname(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    if (session_set_name(&c->session.name, x->args[2]))
        reply_ok(x);
    else
        reply_error(x, "ERR Client names cannot contain spaces, newlines or special characters.");
}

/* CLIENT SETINFO LIB-NAME | LIB-VER text */
void client_setinfo(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    const bool is_name = arg_is(x, 2, "lib-name");
    if (!is_name && !arg_is(x, 2, "lib-ver"))
        reply_errorf(x, "ERR Unrecognized option '%.*s'", (int)MIN(x->args[2].size, 128),
                     (const char *)x->args[2].data);
    else if (session_set_name(is_name ? &c->session.library_name : &c->session.library_version,
                              x->args[3]))
        reply_ok(x);
    else
        reply_errorf(x, "ERR %s cannot contain spaces, newlines or special characters.",
                     is_name ? "lib-name" : "lib-ver");
}

void client_no_evict(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    if (!arg_is(x, 2, "on") && !arg_is(x, 2, "off")) {
        reply_syntax_error(x);
        return;
    }
    c->session.no_evict = arg_is(x, 2, "on");
    reply_ok(x);
}

void client_no_touch(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    if (!arg_is(x, 2, "on") && !arg_is(x, 2, "off")) {
        reply_syntax_error(x);
        return;
    }
    c->session.no_touch = arg_is(x, 2, "on");
    reply_ok(x);
}

/* Valkey asks for the setting import-mode first. Here the right to set it is enough. */
static bool may_import(struct conn *c)
{
    const struct bytes words[] = {BYTES("config"), BYTES("set"), BYTES("import-mode"),
                                  BYTES("yes")};
    const uint32_t count = ARRAY_COUNT(words);
    struct buf unsaid = {0};
    const bool may = acl_permits(c, command_find(words, count, NULL), words, count, &unsaid);
    buf_clear(&unsaid);
    return may;
}

void client_import_source(struct server *s, struct conn *c, struct exec *x)
{
    const bool is_on = arg_is(x, 2, "on");
    if (!is_on && !arg_is(x, 2, "off")) {
        reply_syntax_error(x);
    } else if (is_on && s->status.level < FEATURE_LEVEL_IMPORT_SOURCE) {
        reply_error(x, "ERR Server is not in import mode: all members must run the newer version");
    } else if (is_on && !may_import(c)) {
        reply_error(x, "NOPERM an import pauses expiry for all, and takes the right to CONFIG SET");
    } else {
        c->session.imports = is_on;
        reply_ok(x);
    }
}

/* CLIENT CAPA word ...: words that nobody knows are no error. */
void client_capa(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    for (uint32_t i = 2; i < x->arg_count; i++)
        c->session.can_redirect = c->session.can_redirect || arg_is(x, i, "redirect");
    reply_ok(x);
}

void client_reply(struct server *s, struct conn *c, struct exec *x)
{
    struct session *session = &c->session;
    const bool silences = arg_is(x, 2, "off") || arg_is(x, 2, "skip");
    if (x->in_exec && silences) {
        reply_error(x, "ERR CLIENT REPLY OFF and SKIP are not allowed inside a transaction: its "
                       "reply is one array");
        return;
    }
    CHECK(x->in_exec || s->running != NULL);
    if (arg_is(x, 2, "on")) {
        session->is_silent = session->skips_next = false;
        if (!x->in_exec) {
            s->running->is_silent = false;
            x->reply.out = slot_out(s->running);
        }
        reply_ok(x);
    } else if (arg_is(x, 2, "off")) {
        session->is_silent = true;
        s->running->is_silent = true;
    } else if (arg_is(x, 2, "skip")) {
        session->skips_next = !session->is_silent;
        s->running->is_silent = true;
    } else {
        reply_syntax_error(x);
    }
}

/* --- lists ------------------------------------------------------------------------------------ */

/* In Redis a client has a buffer of its own, and then a list of blocks of this size. */
#define OUT_BLOCK 16384

void client_describe(const struct conn *c, struct buf *to)
{
    const struct server *s = c->server;
    const struct session *session = &c->session;
    char flags[CLIENT_FLAGS_MAX];
    client_flags(c, flags);
    buf_printf(to, "id=%llu addr=%s laddr=%s fd=%d name=%s age=%llu idle=%llu flags=%s db=%u ",
               (unsigned long long)c->id, c->address, c->local_address, c->stream.fd,
               session->name == NULL ? "" : session->name,
               (unsigned long long)(s->now_ms - MIN(s->now_ms, c->created_ms)) / 1000,
               (unsigned long long)(s->now_ms - MIN(s->now_ms, c->active_ms)) / 1000, flags,
               session->db);
    buf_printf(to, "sub=%u psub=%u ssub=%u multi=%lld watch=%u qbuf=%zu qbuf-free=%zu argv-mem=0 ",
               c->subscriber.counts[TOPIC_CHANNEL], c->subscriber.counts[TOPIC_PATTERN],
               c->subscriber.counts[TOPIC_SHARD],
               session->in_multi ? (long long)session->queue_count : -1, session->watch_count,
               MAX(c->in.size, c->request_bytes),
               c->in.capacity - MIN(c->in.capacity, c->in.size));
    const size_t own = MIN(c->out.size, OUT_BLOCK), beyond = conn_unsent_bytes(c) - own;
    buf_printf(to, "multi-mem=%zu rbs=%zu rbp=%zu obl=%zu oll=%zu omem=%zu tot-mem=%zu ",
               buf_footprint(&session->queue), MIN(c->out.capacity, OUT_BLOCK),
               MIN(c->out.capacity, OUT_BLOCK), own, (beyond + OUT_BLOCK - 1) / OUT_BLOCK, beyond,
               conn_memory(c));
    const struct acl_user *user = conn_user(c);
    buf_printf(to, "events=%s%s cmd=%s user=", c->reads_enabled ? "r" : "",
               c->writes_enabled ? "w" : "",
               c->last_command == NULL ? "NULL" : c->last_command->name);
    buf_append_bytes(to, user != NULL                           ? user->name
                         : session->user == ACL_NODE_USER ? BYTES("(node)")
                                                          : BYTES("(deleted)"));
    buf_printf(to, " redir=%lld resp=%d lib-name=%s lib-ver=%s io-thread=%zu tot-net-in=%llu "
               "tot-net-out=%llu tot-cmds=%llu read-events=%llu avg-pipeline-len-sum=%llu "
               "avg-pipeline-len-cnt=%llu capa=%s",
               c->tracker.is_on ? (long long)c->tracker.redirect : -1, session->protocol,
               session->library_name == NULL ? "" : session->library_name,
               session->library_version == NULL ? "" : session->library_version,
               c->stream.link == NULL ? 0 : io_link_thread(c->stream.link),
               (unsigned long long)c->bytes_in, (unsigned long long)c->bytes_out,
               (unsigned long long)c->commands, (unsigned long long)c->reads,
               (unsigned long long)c->pipelined, (unsigned long long)c->pipelines,
               session->can_redirect ? "r" : "");
}

void client_info(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    struct buf text = {0};
    client_describe(c, &text);
    buf_append_u8(&text, '\n');
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

static void list_ids(struct server *s, struct exec *x, struct buf *text)
{
    for (uint32_t i = 3; i < x->arg_count; i++) {
        int64_t id;
        if (!bytes_to_int64(x->args[i], &id) || id <= 0) {
            reply_error(x, "ERR Invalid client ID");
            return;
        }
        const struct conn *other = conn_by_id(s, (uint64_t)id);
        if (other != NULL) {
            client_describe(other, text);
            buf_append_u8(text, '\n');
        }
    }
    reply_verbatim(x, "txt", buf_bytes(text));
}

#define BAD_ID_IN_LIST "ERR Invalid client ID"
#define BAD_ID_TO_KILL "ERR client-id should be greater than 0"

static bool has_ids_alone(const struct exec *x)
{
    int64_t id;
    bool are_ids = x->arg_count > 3 && arg_is(x, 2, "id");
    for (uint32_t i = 3; i < x->arg_count && are_ids; i++)
        are_ids = bytes_to_int64(x->args[i], &id);
    return are_ids;
}

void client_list(struct server *s, struct conn *c, struct exec *x)
{
    struct buf text = {0};
    if (has_ids_alone(x)) { /* in their order */
        list_ids(s, x, &text);
        buf_clear(&text);
        return;
    }
    struct client_filter filter = {.skip_me = false};
    if (!client_filter_parse(s, x, 2, BAD_ID_IN_LIST, &filter))
        return;
    struct queue_node *node = queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node)) {
        const struct conn *other = container_of(node, struct conn, node);
        if (!client_filter_fits(&filter, other) || (other == c && filter.skip_me))
            continue;
        client_describe(other, &text);
        buf_append_u8(&text, '\n');
    }
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

/* --- KILL ------------------------------------------------------------------------------------- */

static size_t kill_all(struct server *s, struct conn *self, const struct client_filter *filter)
{
    size_t killed = 0;
    struct queue_node *node = queue_first(&s->conns), *next;
    for (; node != NULL; node = next) {
        next = queue_next(&s->conns, node);
        struct conn *other = container_of(node, struct conn, node);
        if (!client_filter_fits(filter, other) || (other == self && filter->skip_me))
            continue;
        killed++;
        if (other == self)
            conn_finish(other); /* behind the reply */
        else
            conn_close(other, "killed by CLIENT KILL");
    }
    return killed;
}

/* What a client's node has done, or not. */
static void reply_done(struct exec *x, enum client_answer answer)
{
    if (answer == CLIENT_UNKNOWN)
        reply_error(x, "UNCERTAIN the node of that client did not answer in time, it may or may "
                       "not have done it");
    else
        reply_int64(x, answer == CLIENT_DONE);
}

static void kill_answered(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    reply_done(x, (enum client_answer)s->running->pending->answer);
}

/* The first id that is of a client of another node; 0: there is none. */
static uint64_t id_elsewhere(const struct server *s, const struct client_term *ids)
{
    for (uint32_t i = 0; i < ids->id_count; i++) {
        int64_t id;
        const uint64_t node = bytes_to_int64(ids->ids[i], &id) ? client_node((uint64_t)id) : 0;
        if (node != 0 && node != node_id(s->node))
            return (uint64_t)id;
    }
    return 0;
}

/* An id tells whose client it is; what else is asked of it is not sent there. */
static void kill_elsewhere(struct exec *x, uint64_t id)
{
    const bool is_alone = x->arg_count == 4 || (x->arg_count == 6 && (arg_is(x, 2, "skipme") ||
                                                                      arg_is(x, 4, "skipme")));
    if (local_refuse_in_exec(x))
        return;
    if (!is_alone)
        reply_error(x, "ERR a client of another node is killed by its ID alone");
    else if (!client_ask(x, CLIENT_KILL, id, kill_answered))
        reply_done(x, CLIENT_NOT_DONE);
}

void client_kill(struct server *s, struct conn *c, struct exec *x)
{
    struct client_filter filter = {.skip_me = true};
    if (x->arg_count == 3) { /* the old form */
        filter.terms[0][TRAIT_ADDRESS] = (struct client_term){.is_set = true, .text = x->args[2]};
        filter.skip_me = false;
        if (kill_all(s, c, &filter) == 0)
            reply_error(x, "ERR No such client");
        else
            reply_ok(x);
        return;
    }
    if (!client_filter_parse(s, x, 2, BAD_ID_TO_KILL, &filter))
        return;
    const uint64_t elsewhere = id_elsewhere(s, &filter.terms[0][TRAIT_ID]);
    if (elsewhere != 0)
        kill_elsewhere(x, elsewhere);
    else
        reply_int64(x, (int64_t)kill_all(s, c, &filter));
}

/* --- UNBLOCK ---------------------------------------------------------------------------------- */

static bool parse_unblock(struct exec *x, uint64_t *id, enum client_deed *deed)
{
    if (x->arg_count > 4) {
        reply_subcommand_error(x);
        return false;
    }
    if (x->arg_count == 4 && !arg_is(x, 3, "timeout") && !arg_is(x, 3, "error")) {
        reply_error(x, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return false;
    }
    int64_t number;
    if (!arg_int64(x, 2, &number))
        return false;
    *id = number < 0 ? 0 : (uint64_t)number;
    *deed = x->arg_count == 4 && arg_is(x, 3, "error") ? CLIENT_UNBLOCK_ERROR
                                                       : CLIENT_UNBLOCK_TIMEOUT;
    return true;
}

/* By the log, wherever the client is: what waits there, waits in the state. */
static void unblock_by_log(struct server *s, struct exec *x, uint64_t id, enum client_deed deed)
{
    const enum unblock_reason reason =
        deed == CLIENT_UNBLOCK_ERROR ? UNBLOCK_ERROR : UNBLOCK_TIMEOUT;
    uint8_t what[UNBLOCK_SIZE] = {UNBLOCK_CLIENT, (uint8_t)reason};
    put_le64(what + 2, id);
    const struct bytes arg = bytes_of(what, sizeof(what));
    const struct request request = {.kind = REQ_UNBLOCK, .args = &arg, .arg_count = 1};
    if (local_refuse_in_exec(x))
        return;
    CHECK(s->running != NULL);
    if (s->shard == NULL || !s->is_ready)
        reply_int64(x, 0);
    else if (!route_control(s->running, &request))
        reply_error(x, "CLUSTERDOWN too much is in flight, not executed");
}

static void end_unblock(struct server *s, struct exec *x, enum client_answer answer)
{
    uint64_t id;
    enum client_deed deed;
    if (answer == CLIENT_WAITS_IN_LOG && parse_unblock(x, &id, &deed))
        unblock_by_log(s, x, id, deed);
    else
        reply_done(x, answer);
}

static void unblock_answered(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    end_unblock(s, x, (enum client_answer)s->running->pending->answer);
}

static void unblock_here(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    uint64_t id;
    enum client_deed deed;
    if (parse_unblock(x, &id, &deed))
        end_unblock(s, x, client_do(s, deed, id));
}

void client_unblock(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    uint64_t id;
    enum client_deed deed;
    if (!parse_unblock(x, &id, &deed))
        return;
    if (client_node(id) == 0) /* no node has that number */
        reply_done(x, CLIENT_NOT_DONE);
    else if (!x->in_exec && client_is_on_its_way(s, id))
        pending_new(s, x, PENDING_UNBLOCK, unblock_here)->index = id;
    else if (client_node(id) == node_id(s->node))
        end_unblock(s, x, client_do(s, deed, id));
    else if (!local_refuse_in_exec(x) && !client_ask(x, deed, id, unblock_answered))
        end_unblock(s, x, CLIENT_WAITS_IN_LOG);
}

void client_help(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    static const char *const lines[] = {
        "CACHING (YES|NO)",
        "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
        "GETREDIR",
        "    Return the client ID we are redirecting to when tracking is enabled.",
        "GETNAME",
        "    Return the name of the current connection.",
        "ID",
        "    Return the ID of the current connection.",
        "INFO",
        "    Return information about the current client connection.",
        "KILL <ip:port>",
        "    Kill connection made from <ip:port>.",
        "KILL <option> <value> [<option> <value> [...]]",
        "    Kill connections. Options are:",
        "    * ADDR (<ip:port>|<unixsocket>:0)",
        "      Kill connections made from the specified address",
        "    * LADDR (<ip:port>|<unixsocket>:0)",
        "      Kill connections made to specified local address",
        "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
        "      Kill connections by type.",
        "    * USER <username>",
        "      Kill connections authenticated by <username>.",
        "    * SKIPME (YES|NO)",
        "      Skip killing current connection (default: yes).",
        "LIST [options ...]",
        "    Return information about client connections. Options:",
        "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
        "      Return clients of specified type.",
        "    LIST and KILL also take ID <id> ..., USER, ADDR, LADDR, IP, NAME, LIB-NAME, LIB-VER,",
        "    DB, FLAGS and CAPA, each also as NOT-...; MAXAGE and IDLE <seconds>; SKIPME.",
        "UNPAUSE",
        "    Stop the current client pause, resuming traffic.",
        "PAUSE <timeout> [WRITE|ALL]",
        "    Suspend all, or just write, clients for <timeout> milliseconds.",
        "REPLY (ON|OFF|SKIP)",
        "    Control the replies sent to the current connection.",
        "SETNAME <name>",
        "    Assign the name <name> to the current connection.",
        "UNBLOCK <clientid> [TIMEOUT|ERROR]",
        "    Unblock the specified blocked client.",
        "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
        "         [OPTIN] [OPTOUT] [NOLOOP]",
        "    Control server assisted client side caching.",
        "TRACKINGINFO",
        "    Report tracking status for the current connection.",
        "NO-EVICT (ON|OFF)",
        "    Protect current client connection from eviction.",
        "NO-TOUCH (ON|OFF)",
        "    Will not touch LRU/LFU stats when this mode is on.",
        "CAPA <option> [options...]",
        "    The client claims its some capability options. Options are:",
        "    * REDIRECT",
        "      The client can handle redirection during primary and replica failover.",
        NULL,
    };
    reply_help(x, lines);
}
