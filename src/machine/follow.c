/* follow.c -- a cluster that follows another server, in apply; see follow.h.
 *
 * System row "follow": phase:1 db:1 port:2 run:8 offset:8, then id, host, user, password, problem,
 * each as size:4 and bytes. */

#include "machine/follow.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/encode.h"
#include "base/log.h"
#include "base/panic.h"
#include "machine/source.h"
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

/* Returns whether the data is only a part of a copy. */
static bool leave_source(const struct follow *f)
{
    if (f->phase == FOLLOW_COPIES)
        log_warn("follow", "a copy is given up: the cluster holds only a part of the source's data",
                 "source=%s:%u", f->host, f->port);
    else if (f->is_on)
        log_info("follow", "the source is followed no more", "source=%s:%u", f->host, f->port);
    return f->phase == FOLLOW_COPIES || f->left_copy;
}

/* The same server again keeps its place: a new password, or a second click. */
static void begin(struct run *run, const struct bytes *args)
{
    struct machine *m = run->machine;
    struct follow *f = &m->follow;
    const uint16_t port = get_le16(args[2].data);
    if (!f->is_on || f->port != port || !bytes_equal(args[1], bytes_from_string(f->host))) {
        const bool left_copy = leave_source(f);
        *f = (struct follow){.is_on = true, .port = port, .left_copy = left_copy};
        take_text(f->host, args[1]);
        waiters_end_all(run, "UNBLOCKED force unblock from blocking operation, instance state "
                             "changed (master -> replica?)");
    }
    take_text(f->user, args[3]);
    take_text(f->password, args[4]);
    snprintf(f->problem, sizeof(f->problem), "not connected yet");
    f->run = f->asked = keyspace_stamp(m->keyspace);
    store(m);
    keyspace_set_due(m->keyspace, DUE_IS_HIDDEN);
}

/* Said once more, it accepts a part of a copy. */
static void end(struct machine *m)
{
    const bool left_copy = m->follow.is_on && leave_source(&m->follow);
    if (m->follow.is_on)
        keyspace_system_del(m->keyspace, ROW);
    follow_load(m);
    m->follow.left_copy = left_copy;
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
    f->left_copy = false;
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

static const struct resp_limits limits = {SIZE_MAX / 2, RESP_ARGS_MAX, RESP_INLINE_MAX, true};

/* Up to the first that is refused: the position is where that one begins. */
static void apply(struct run *run, struct exec *x, struct bytes commands)
{
    struct machine *m = run->machine;
    struct resp_reader reader = {0};
    struct source source;
    source_begin(&source, x, (struct request){.db = m->follow.db, .user = ACL_NODE_USER});
    source.settings.maxmemory = 0; /* the source's matter */
    if (commands.size > 0)
        m->follow.has_backlog = commands.size >= FOLLOW_BATCH_SIZE;
    m->follow.catches_up &= m->follow.has_backlog;
    keyspace_set_due(m->keyspace, DUE_STAYS);
    while (commands.size > 0) {
        struct resp_request r;
        if (resp_read_next(&reader, commands, &limits, &r) != RESP_REQUEST) {
            reply_error(x, "FOLLOW a command of the source is malformed");
            break;
        }
        const bool had_all_room = m->room_taken == 0;
        if (r.arg_count > 0 && !is_of_the_stream(r.args[0]) &&
            !source_run(&source, r.args, (uint32_t)r.arg_count)) {
            if (!had_all_room &&
                bytes_has_prefix(buf_bytes(&source.reply), BYTES("-" OVER_ROOM_TEXT)))
                reply_errorf(x, FOLLOW_PARTIAL "%" PRIu64, m->follow.offset);
            else
                source_tell_refusal(&source, x, "FOLLOW");
            break;
        }
        commands = bytes_from(commands, r.consumed);
        m->follow.offset += r.consumed;
    }
    keyspace_set_due(m->keyspace, DUE_IS_HIDDEN);
    if (commands.size == 0)
        reply_ok(x);
    m->follow.db = source.request.db;
    store(m);
    resp_reader_clear(&reader);
    source_end(&source);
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
        source_tell_missing(m, &command, missing);
    }
    resp_reader_clear(&reader);
}

const struct follow *machine_follow(const struct machine *m)
{
    return &m->follow;
}
