#include "server/migrate.h"

#include "base/panic.h"
#include "command/keyspec.h"
#include "resp/resp_write.h"
#include "server/dispatch.h"
#include "server/local.h"
#include "server/pending.h"

#define IDLE_US 10000000 /* as Redis keeps a connection to a target */
#define TIMEOUT_MS 1000  /* where none is told, as there */

/* --- the reply -------------------------------------------------------------------------------- */

/* lines[0]: first what the mover is told, then what it says. */
static void finish(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    const struct bytes said = buf_bytes(&s->running->pending->lines[0]);
    if (bytes_equal(said, BYTES("+OK")))
        reply_ok(x);
    else if (bytes_equal(said, BYTES("+NOKEY")))
        reply_simple(x, "NOKEY");
    else
        reply_error_bytes(x, bytes_from(said, 1));
}

static void end_move(struct pending *p, struct bytes said)
{
    buf_reset(&p->lines[0]);
    buf_append_bytes(&p->lines[0], said);
    p->move = MOVE_ENDED;
    p->asked = false; /* pending_turn() replies */
}

static void end_job(struct server *s, struct mover *m, struct bytes said)
{
    if (m->job != NULL)
        end_move(m->job, said);
    m->job = NULL;
    m->free_us = s->now_us;
}

/* --- movers ----------------------------------------------------------------------------------- */

static struct pending *first_waiting(struct server *s)
{
    struct queue_node *node = queue_first(&s->pendings);
    for (; node != NULL; node = queue_next(&s->pendings, node)) {
        struct pending *p = container_of(node, struct pending, node);
        if (p->kind == PENDING_MOVE && p->move == MOVE_WAITS && p->slot != NULL)
            return p;
    }
    return NULL;
}

/* One without work, or a new one; NULL: all have some, or none can be started. */
static struct mover *find_mover(struct server *s)
{
    static char option[] = "--move-keys";
    struct mover *unused = NULL;
    for (size_t i = 0; i < MOVERS_MAX; i++) {
        struct mover *m = &s->movers[i];
        if (m->child.pid != 0 && m->job == NULL && conn_by_id(s, m->child.conn) != NULL)
            return m;
        if (m->child.pid == 0 && unused == NULL)
            unused = m;
    }
    if (unused == NULL)
        return NULL;
    struct conn *c = child_start(s, &unused->child, option, "MIGRATE");
    if (c == NULL)
        return NULL;
    c->is_mover = true;
    return unused;
}

static bool has_movers(const struct server *s)
{
    for (size_t i = 0; i < MOVERS_MAX; i++)
        if (s->movers[i].child.pid != 0)
            return true;
    return false;
}

static void hand_out(struct server *s)
{
    struct pending *p;
    while ((p = first_waiting(s)) != NULL) {
        struct mover *m = find_mover(s);
        if (m == NULL && has_movers(s))
            return;
        if (m == NULL) {
            end_move(p, BYTES("-IOERR no process can be started to move keys, not executed"));
            continue;
        }
        struct conn *c = conn_by_id(s, m->child.conn);
        c->session.db = p->slot->conn->session.db;
        conn_push(c, buf_bytes(&p->lines[0]));
        p->move = MOVE_RUNS;
        p->asked = true;
        m->job = p;
    }
}

/* READONLY does not hold for a process of the node: it would delete keys that the source has. */
static void break_off(struct server *s, struct mover *m, struct conn *c)
{
    end_job(s, m,
            BYTES("-IOERR the cluster has begun to follow another server (REPLICAOF): the target "
                  "may have some of the keys"));
    dispatch_end(c);
    child_end(s, &m->child);
}

bool migrate_ended(struct conn *c, const struct resp_request *r)
{
    struct server *s = c->server;
    const bool is_done = r->arg_count == 2 && bytes_equal(r->args[0], BYTES("MIGRATED"));
    if (!is_done && follow_source(s) == NULL)
        return false;
    for (size_t i = 0; i < MOVERS_MAX; i++) {
        struct mover *m = &s->movers[i];
        if (m->child.pid == 0 || m->child.conn != c->id)
            continue;
        if (is_done)
            end_job(s, m, r->args[1]);
        else
            break_off(s, m, c);
    }
    hand_out(s);
    return true;
}

void migrate_cron(struct server *s)
{
    for (size_t i = 0; i < MOVERS_MAX; i++) {
        struct mover *m = &s->movers[i];
        if (m->child.pid == 0)
            continue;
        if (child_has_ended(s, &m->child))
            end_job(s, m,
                    BYTES("-IOERR the process that moves keys ended: each key is still here, "
                          "or there"));
        else if (m->job == NULL && s->now_us - m->free_us > IDLE_US)
            child_end(s, &m->child);
    }
    hand_out(s);
}

void migrate_close(struct server *s)
{
    for (size_t i = 0; i < MOVERS_MAX; i++)
        child_end(s, &s->movers[i].child);
}

/* --- the command ------------------------------------------------------------------------------ */

struct migration {
    struct bytes host, port, db, user, password;
    bool copies, replaces;
    int64_t timeout_ms;
};

/* Behind the timeout, as Redis takes them; KEYS ends them (command/keyspec.c). */
static bool parse_options(struct exec *x, struct migration *m)
{
    for (uint32_t i = 6; i < x->arg_count; i++) {
        if (arg_is(x, i, "copy")) {
            m->copies = true;
        } else if (arg_is(x, i, "replace")) {
            m->replaces = true;
        } else if (arg_is(x, i, "auth") && i + 1 < x->arg_count) {
            m->password = x->args[++i];
        } else if (arg_is(x, i, "auth2") && i + 2 < x->arg_count) {
            m->user = x->args[++i];
            m->password = x->args[++i];
        } else if (arg_is(x, i, "keys")) {
            if (x->args[3].size == 0)
                return true;
            reply_error(x, "ERR When using MIGRATE KEYS option, the key argument must be set to "
                           "the empty string");
            return false;
        } else {
            reply_syntax_error(x);
            return false;
        }
    }
    return true;
}

static bool parse(struct exec *x, struct migration *m)
{
    static const int64_t ports[] = {1, 65535};
    int64_t number;
    m->host = x->args[1];
    m->port = x->args[2];
    m->db = x->args[4];
    if (!parse_options(x, m) || !arg_int64(x, 5, &m->timeout_ms) || !arg_int64(x, 4, &number) ||
        !arg_int64_range(x, 2, ports, &number, "ERR Invalid port"))
        return false;
    if (m->timeout_ms <= 0)
        m->timeout_ms = TIMEOUT_MS;
    m->timeout_ms = MIN(m->timeout_ms, INT32_MAX);
    return true;
}

/* As import/mover.h names the words. */
static void write_job(const struct server *s, const struct exec *x, const struct migration *m,
                      const struct key_list *keys, struct buf *to)
{
    char digits[INT64_DIGITS];
    const struct bytes words[] = {m->host,
                                  m->port,
                                  m->db,
                                  bytes_from_int64(m->timeout_ms, digits),
                                  m->copies ? BYTES("copy") : BYTES_NONE,
                                  m->replaces ? BYTES("replace") : BYTES_NONE,
                                  m->user,
                                  m->password};
    resp_array(to, CHILD_TLS_WORDS + ARRAY_COUNT(words) + keys->count);
    child_tell_tls(s, to);
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        resp_bulk(to, words[i]);
    for (size_t i = 0; i < keys->count; i++)
        resp_bulk(to, x->args[keys->keys[i].position]);
}

void local_migrate(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    struct migration m = {.user = BYTES_NONE, .password = BYTES_NONE};
    if (!parse(x, &m))
        return;
    if (follow_source(s) != NULL) {
        reply_error(x, "READONLY You can't write against a read only replica.");
        return;
    }
    struct key_list keys;
    CHECK(keyspec_extract(x, &keys));
    if (keys.count == 0) {
        reply_simple(x, "NOKEY");
        return;
    }
    struct pending *p = pending_new(s, x, PENDING_MOVE, finish);
    p->lines = xcalloc(1, sizeof(*p->lines));
    p->line_count = 1;
    write_job(s, x, &m, &keys, &p->lines[0]);
    hand_out(s);
}
