/* follow.c -- a cluster that follows another server, in apply; see follow.h.
 *
 * System row "follow": phase:1 db:1 port:2 run:8 offset:8, then id, host, user, password, problem,
 * each as size:4 and bytes. */

#include "machine/follow.h"

#include <stdio.h>

#include "base/encode.h"
#include "base/log.h"
#include "base/panic.h"
#include "machine/machine_internal.h"
#include "resp/resp_read.h"

#define ROW BYTES("follow")

void follow_head(enum follow_op op, uint64_t run, uint64_t from,
                 uint8_t head[static FOLLOW_HEAD_SIZE])
{
    head[0] = (uint8_t)op;
    put_le64(head + 1, run);
    put_le64(head + 9, from);
}

/* --- the row ---------------------------------------------------------------------------------- */

static void read_text(struct reader *r, char *to, size_t size)
{
    const struct bytes text = reader_bytes(r, reader_le32(r));
    if (text.size >= size) {
        r->failed = true;
        return;
    }
    if (text.size > 0)
        memcpy(to, text.data, text.size);
    to[text.size] = '\0';
}

bool follow_decode(struct bytes row, struct follow *f)
{
    struct reader r;
    reader_init(&r, row);
    *f = (struct follow){.is_on = true};
    f->phase = reader_u8(&r);
    f->db = reader_u8(&r);
    f->port = reader_le16(&r);
    f->run = reader_le64(&r);
    f->offset = reader_le64(&r);
    read_text(&r, f->id, sizeof(f->id));
    read_text(&r, f->host, sizeof(f->host));
    read_text(&r, f->user, sizeof(f->user));
    read_text(&r, f->password, sizeof(f->password));
    read_text(&r, f->problem, sizeof(f->problem));
    return !r.failed && reader_left(&r) == 0 && f->phase <= FOLLOW_STREAMS;
}

enum due_rule follow_due_rule(const struct machine *m)
{
    return m->follow.is_on ? DUE_IS_HIDDEN : DUE_GOES;
}

static void load(struct keyspace *k, struct follow *f)
{
    struct bytes row;
    if (!keyspace_system_get(k, ROW, &row))
        *f = (struct follow){0};
    else if (!follow_decode(row, f))
        panic("the row of the server that the cluster follows is malformed");
}

bool follow_has_part_of_copy(struct keyspace *k)
{
    struct follow f;
    load(k, &f);
    return f.phase == FOLLOW_COPIES;
}

void follow_load(struct machine *m)
{
    load(m->keyspace, &m->follow);
    keyspace_set_due(m->keyspace, follow_due_rule(m));
}

static void put_text(struct buf *row, const char *text)
{
    buf_append_le32(row, (uint32_t)strlen(text));
    buf_append_string(row, text);
}

static void store(struct machine *m)
{
    const struct follow *f = &m->follow;
    struct buf row = {0};
    buf_append_u8(&row, f->phase);
    buf_append_u8(&row, f->db);
    buf_append_le16(&row, f->port);
    buf_append_le64(&row, f->run);
    buf_append_le64(&row, f->offset);
    put_text(&row, f->id);
    put_text(&row, f->host);
    put_text(&row, f->user);
    put_text(&row, f->password);
    put_text(&row, f->problem);
    keyspace_system_put(m->keyspace, ROW, buf_bytes(&row));
    buf_clear(&row);
}

static void take_text(char *to, struct bytes text)
{
    if (text.size > 0)
        memcpy(to, text.data, text.size);
    to[text.size] = '\0';
}

/* --- what clients may ------------------------------------------------------------------------- */

const char *follow_refusal(const struct machine *m, const struct exec *x)
{
    const struct command *c = x->command;
    if (!m->follow.is_on || x->user == ACL_NODE_USER || (c->flags & CMD_PLAIN))
        return NULL;
    if ((c->flags & CMD_WRITE) && !command_reads(c, x->args, x->arg_count))
        return "-READONLY You can't write against a read only replica.";
    if (m->follow.phase == FOLLOW_COPIES && (c->flags & (CMD_READ | CMD_WRITE)))
        return "-LOADING Redis is loading the dataset in memory";
    return NULL;
}

/* --- REPLICAOF -------------------------------------------------------------------------------- */

static void leave_source(const struct follow *f)
{
    if (f->phase == FOLLOW_COPIES)
        log_warn("follow", "a copy is given up: the cluster holds only a part of the source's data",
                 "source=%s:%u", f->host, f->port);
    else if (f->is_on)
        log_info("follow", "the source is followed no more", "source=%s:%u", f->host, f->port);
}

/* The same server again keeps its place: a new password, or a second click. */
static void begin(struct run *run, const struct bytes *args)
{
    struct machine *m = run->machine;
    struct follow *f = &m->follow;
    const uint16_t port = get_le16(args[2].data);
    if (!f->is_on || f->port != port || !bytes_equal(args[1], bytes_from_string(f->host))) {
        leave_source(f);
        *f = (struct follow){.is_on = true, .port = port};
        take_text(f->host, args[1]);
        waiters_end_all(run, "UNBLOCKED force unblock from blocking operation, instance state "
                             "changed (master -> replica?)");
    }
    take_text(f->user, args[3]);
    take_text(f->password, args[4]);
    snprintf(f->problem, sizeof(f->problem), "not connected yet");
    f->run = keyspace_stamp(m->keyspace);
    store(m);
    keyspace_set_due(m->keyspace, DUE_IS_HIDDEN);
}

static void end(struct machine *m)
{
    leave_source(&m->follow);
    if (m->follow.is_on)
        keyspace_system_del(m->keyspace, ROW);
    follow_load(m);
}

/* --- what the reader sends -------------------------------------------------------------------- */

static void take(struct machine *m, struct exec *x)
{
    struct follow *f = &m->follow;
    f->run = keyspace_stamp(m->keyspace);
    store(m);
    reply_array(x, FOLLOW_TAKEN_COUNT);
    reply_int64(x, (int64_t)f->run);
    reply_int64(x, f->phase);
    reply_int64(x, (int64_t)f->offset);
    reply_bulk_string(x, f->id);
    reply_bulk_string(x, f->host);
    reply_int64(x, f->port);
    reply_bulk_string(x, f->user);
    reply_bulk_string(x, f->password);
}

static void place(struct machine *m, const struct bytes *args)
{
    struct follow *f = &m->follow;
    if (f->phase != FOLLOW_STREAMS) /* a source says anew which database is selected */
        f->db = 0;
    f->has_backlog = f->catches_up = follow_is_copying(f);
    f->phase = *bytes_data(args[1]);
    f->offset = get_le64(args[3].data);
    take_text(f->id, args[2]);
    f->problem[0] = '\0';
    store(m);
}

/* Words of a stream that change nothing: an entry is a transaction as it is. */
static bool is_of_the_stream(struct bytes name)
{
    static const char *const words[] = {"ping", "replconf", "multi", "exec"};
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (bytes_equal_nocase_string(name, words[i]))
            return true;
    return false;
}

static bool select_db(const struct machine *m, const struct resp_request *r, uint8_t *selected)
{
    int64_t db;
    if (r->arg_count != 2 || !bytes_to_int64(r->args[1], &db) || db < 0 ||
        db >= keyspace_database_count(m->keyspace))
        return false;
    *selected = (uint8_t)db;
    return true;
}

static bool is_known(struct machine *m, const struct resp_request *r, struct exec *x)
{
    const struct command *c =
        command_at_level(command_find(r->args, (uint32_t)r->arg_count, NULL), m->level);
    x->command = c;
    if (c == NULL || (c->flags & CMD_NOT_YET))
        return false;
    if (c->flags & (CMD_WRITE | CMD_MACHINE))
        return true;
    /* Sources also pass on PUBLISH and PFCOUNT. They run on all nodes, as in a transaction. */
    x->in_exec = m->level >= FEATURE_LEVEL_FOLLOWS_ALL;
    return command_is_effect(x);
}

/* What running its commands takes. */
struct source {
    struct run *run;
    struct settings settings; /* without maxmemory, which is the source's matter */
    struct arena arena;
    struct buf reply;
};

/* One command of the source; false: it was refused, see the reply. */
static bool run_one(struct source *s, const struct resp_request *r)
{
    struct machine *m = s->run->machine;
    const struct request request = {.kind = REQ_COMMAND, .db = m->follow.db, .user = ACL_NODE_USER,
                                    .args = r->args, .arg_count = (uint32_t)r->arg_count};
    struct exec x;
    if (r->arg_count == 0 || is_of_the_stream(r->args[0]))
        return true;
    buf_reset(&s->reply);
    exec_begin(m, &x, &request);
    x.is_replayed = m->level >= FEATURE_LEVEL_FOLLOWS_ALL;
    x.arena = &s->arena;
    x.settings = &s->settings;
    x.chance = s->run->chance;
    x.reply = (struct reply){.out = &s->reply, .protocol = 2};
    if (bytes_equal_nocase_string(r->args[0], "select")) {
        if (select_db(m, r, &m->follow.db))
            return true;
        reply_error(&x, "ERR the source has more databases than this cluster ('databases')");
    } else if (!is_known(m, r, &x)) {
        reply_error(&x, "ERR AvowDB does not have this command");
    } else {
        exec_command(m, &x, &request);
    }
    arena_reset(&s->arena);
    return x.reply.errors == 0;
}

static void refuse(struct exec *x, const struct resp_request *r, struct bytes error)
{
    const struct bytes name = r->args[0], key = r->arg_count > 1 ? r->args[1] : BYTES_NONE;
    error.size = error.size > 3 ? error.size - 3 : 0; /* "-" ... "\r\n" */
    reply_errorf(x, "FOLLOW the source's %.*s is refused: %.*s (its first argument: '%.*s')",
                 (int)MIN(name.size, 32), (const char *)name.data, (int)MIN(error.size, 120),
                 (const char *)bytes_from(error, 0).data + 1, (int)MIN(key.size, 48),
                 (const char *)bytes_data(key));
}

static const struct resp_limits limits = {SIZE_MAX / 2, RESP_ARGS_MAX, RESP_INLINE_MAX, true};

/* Up to the first that is refused: the position is where that one begins. */
static void apply(struct run *run, struct exec *x, struct bytes commands)
{
    struct machine *m = run->machine;
    struct resp_reader reader = {0};
    struct source source = {.run = run, .settings = *x->settings};
    source.settings.maxmemory = 0;
    if (commands.size > 0)
        m->follow.has_backlog = commands.size >= FOLLOW_BATCH_SIZE;
    m->follow.catches_up &= m->follow.has_backlog;
    arena_init(&source.arena);
    keyspace_set_due(m->keyspace, DUE_STAYS);
    while (commands.size > 0) {
        struct resp_request r;
        if (resp_read_next(&reader, commands, &limits, &r) != RESP_REQUEST) {
            reply_error(x, "FOLLOW a command of the source is malformed");
            break;
        }
        if (!run_one(&source, &r)) {
            refuse(x, &r, buf_bytes(&source.reply));
            break;
        }
        commands = bytes_from(commands, r.consumed);
        m->follow.offset += r.consumed;
    }
    keyspace_set_due(m->keyspace, DUE_IS_HIDDEN);
    if (commands.size == 0)
        reply_ok(x);
    store(m);
    resp_reader_clear(&reader);
    arena_clear(&source.arena);
    buf_clear(&source.reply);
}

static void run_reader(struct run *run, struct exec *x, const uint8_t *head)
{
    struct machine *m = run->machine;
    const struct bytes *args = run->request->args;
    if (!m->follow.is_on || get_le64(head + 1) != m->follow.run) {
        reply_error(x, "FOLLOW another reader has taken over, or the cluster follows nobody");
        return;
    }
    m->follow.reader_node = run->head->origin;
    if (*head == FOLLOW_APPLY) {
        if (get_le64(head + 9) == m->follow.offset)
            apply(run, x, args[1]);
        else
            reply_error(x, "FOLLOW the state is at another position of the source");
        return;
    }
    if (*head == FOLLOW_PLACE) {
        place(m, args);
    } else {
        take_text(m->follow.problem, args[1]);
        store(m);
    }
    reply_ok(x);
}

void follow_apply(struct run *run, struct exec *x)
{
    const struct request *r = run->request;
    CHECK(r->arg_count > 0);
    const uint8_t *head = r->args[0].data;
    if (*head == FOLLOW_BEGIN || *head == FOLLOW_END) {
        if (*head == FOLLOW_BEGIN)
            begin(run, r->args);
        else
            end(run->machine);
        reply_ok(x);
    } else if (*head == FOLLOW_TAKE && run->machine->follow.is_on) {
        take(run->machine, x);
    } else {
        run_reader(run, x, head);
    }
}

void follow_tell_missing(struct machine *m, const struct request *r,
                         const struct missing_rows *missing)
{
    if (!entry_request_is_valid(r) || *bytes_data(r->args[0]) != FOLLOW_APPLY)
        return;
    struct resp_reader reader = {0};
    struct resp_request next;
    struct request command = {.kind = REQ_COMMAND, .db = m->follow.db};
    struct bytes rest = r->args[1];
    while (rest.size > 0 && resp_read_next(&reader, rest, &limits, &next) == RESP_REQUEST) {
        rest = bytes_from(rest, next.consumed);
        if (next.arg_count == 0)
            continue;
        command.args = next.args;
        command.arg_count = (uint32_t)next.arg_count;
        if (bytes_equal_nocase_string(next.args[0], "select"))
            (void)select_db(m, &next, &command.db);
        else
            missing_of_command(m, &command, missing);
    }
    resp_reader_clear(&reader);
}

const struct follow *machine_follow(const struct machine *m)
{
    return &m->follow;
}
