/* follower.c -- see follower.h. */

#include "import/follower.h"

#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/panic.h"
#include "import/address.h"
#include "import/commands.h"
#include "import/delivery.h"
#include "import/parent.h"
#include "import/psync.h"
#include "import/rdb_pieces.h"
#include "machine/follow.h"

#define BATCH_SIZE_MAX ((size_t)64 << 20) /* a larger transaction of the source becomes several */
#define REQUEST_SIZE_MAX ((size_t)1000 << 20) /* what an entry can hold, with some room */
#define ACK_US 1000000
#define SPOOL_RESERVES 4 /* times disk-reserve stay free: the node refuses writes below 2 or 3 */

/* What the node says first. */
enum { TOLD_ID = PARENT_TLS_WORDS, TOLD_DIR, TOLD_DISK_RESERVE, TOLD_LEVEL, TOLD_COUNT };

struct follower {
    struct delivery log;
    redisContext *source;
    struct address address;
    struct input in;
    struct psync answer;
    struct buf batch;
    struct error e;
    redisReply *told;
    struct tunnel_options tls;
    char id[FOLLOW_ID_SIZE + 1];
    uint64_t phase;
    uint32_t db;
    bool has_selected;
    bool catches_up; /* with what was written during the copy */
    uint64_t acked_us, heard_us;
};

static bool stop(struct follower *f, const char *format, const char *detail)
{
    if (f->e.status == STATUS_OK)
        (void)!fail(&f->e, STATUS_IO, format, detail);
    return false;
}

/* --- to the leader ---------------------------------------------------------------------------- */

static bool flush_batch(struct follower *f)
{
    const bool right = delivery_send(&f->log, buf_bytes(&f->batch));
    buf_reset(&f->batch);
    return right;
}

static bool place(struct follower *f, enum follow_phase phase, const char *id, uint64_t offset)
{
    return flush_batch(f) && delivery_place(&f->log, phase, id, offset);
}

static void take_text(char *to, size_t size, const redisReply *from)
{
    snprintf(to, size, "%s", from->str == NULL ? "" : from->str);
}

static void take_scheme(struct address *a)
{
    const char *host = follow_host(a->host, &a->is_secure);
    memmove(a->host, host, strlen(host) + 1);
}

/* Whom to follow, and from where on; others that did so may not any more. */
static bool take_over(struct follower *f)
{
    redisReply *reply = delivery_take_over(&f->log);
    if (reply == NULL)
        return false;
    redisReply *const *told = reply->element;
    f->phase = (uint64_t)told[FOLLOW_TAKEN_PHASE]->integer;
    f->address.port = (int)told[FOLLOW_TAKEN_PORT]->integer;
    take_text(f->id, sizeof(f->id), told[FOLLOW_TAKEN_ID]);
    take_text(f->address.host, sizeof(f->address.host), told[FOLLOW_TAKEN_HOST]);
    take_scheme(&f->address);
    take_text(f->address.user, sizeof(f->address.user), told[FOLLOW_TAKEN_USER]);
    take_text(f->address.password, sizeof(f->address.password), told[FOLLOW_TAKEN_PASSWORD]);
    freeReplyObject(reply);
    return true;
}

/* --- the copy --------------------------------------------------------------------------------- */

static struct bytes digits_of(uint64_t number, char text[static 24])
{
    return bytes_of(text, (size_t)snprintf(text, 24, "%" PRIu64, number));
}

static void add_select(struct follower *f, uint32_t db)
{
    char digits[24];
    const struct bytes select[] = {BYTES("SELECT"), digits_of(db, digits)};
    command_append(&f->batch, select, ARRAY_COUNT(select));
    f->has_selected = true;
    f->db = db;
}

static bool flush_full(struct follower *f)
{
    return f->batch.size < FOLLOW_BATCH_SIZE || flush_batch(f);
}

/* Half a copy that nobody knows of is no copy. */
static bool refuse_key(void *context, const struct rdb_key *key, const char *what)
{
    (void)!fail(&((struct follower *)context)->e, STATUS_INVALID,
                "key '%.*s' of database %u has %s, which AvowDB does not have: delete it there, or "
                "use avow-import, which leaves it out",
                (int)MIN(key->name.size, 64), (const char *)key->name.data, key->db, what);
    return false;
}

/* piece: NULL, or of which the key's payload is. */
static bool restore(struct follower *f, const struct rdb_key *key, const struct piece *piece)
{
    char deadline[24], before[24];
    if (key->payload.size > REQUEST_SIZE_MAX)
        return refuse_key(f, key, "a value of more than 1000 MB");
    if (!f->has_selected || f->db != key->db)
        add_select(f, key->db);
    struct bytes words[7] = {BYTES("RESTORE"), key->name, digits_of(key->expire_ms, deadline),
                             key->payload, BYTES("ABSTTL")};
    size_t count = 5;
    words[count++] = piece == NULL ? BYTES("REPLACE") : BYTES("APPEND");
    if (piece != NULL)
        words[count++] = digits_of(piece->before, before);
    command_append(&f->batch, words, count);
    return flush_full(f);
}

static bool copy_key(void *context, const struct rdb_key *key)
{
    return restore(context, key, NULL);
}

static bool begin_large(void *context, const struct rdb_key *key, bool *takes_pieces)
{
    const struct follower *f = context;
    (void)key;
    *takes_pieces = strtoul(f->told->element[TOLD_LEVEL]->str, NULL, 10) >= RDB_LEVEL_APPEND;
    return true;
}

/* Into the key itself: nobody reads during a copy. */
static bool copy_piece(void *context, const struct piece *piece)
{
    return restore(context, &piece->key, piece);
}

static bool copy_library(void *context, struct bytes source)
{
    struct follower *f = context;
    const struct bytes load[] = {BYTES("FUNCTION"), BYTES("LOAD"), BYTES("REPLACE"), source};
    command_append(&f->batch, load, ARRAY_COUNT(load));
    return flush_full(f);
}

/* The end of a copy selects database 0. Another one is selected before the stream has its id, so
 * that nobody goes on from there without it. */
static bool begin_stream(struct follower *f, uint32_t db)
{
    if (db != 0) {
        if (!place(f, FOLLOW_STREAMS, "", 0))
            return false;
        add_select(f, db);
    }
    return place(f, FOLLOW_STREAMS, f->answer.id, f->answer.offset);
}

static bool copy_all(struct follower *f)
{
    static const struct bytes flush[] = {BYTES("FLUSHALL")};
    static const struct bytes forget[] = {BYTES("FUNCTION"), BYTES("FLUSH")};
    uint32_t stream_db = 0;
    const struct rdb_visitor visitor = {copy_key,   begin_large, copy_piece, copy_library,
                                        refuse_key, f,           &stream_db};
    if (input_at_end(&f->in)) /* clients read what there is until the copy begins to come */
        return stop(f, "%s", "the source ended the connection before it sent its data");
    if (!place(f, FOLLOW_COPIES, "", 0))
        return false;
    f->catches_up = true;
    command_append(&f->batch, flush, ARRAY_COUNT(flush));
    command_append(&f->batch, forget, ARRAY_COUNT(forget));
    return psync_read_rdb(&f->in, &f->answer, &visitor) && begin_stream(f, stream_db);
}

/* --- the stream ------------------------------------------------------------------------------- */

static bool has_more(struct follower *f)
{
    return f->in.ahead.size > 0 || spool_has_more(&f->answer.spool);
}

static bool wait_for_more(struct follower *f)
{
    struct pollfd p[] = {{.fd = f->in.fd, .events = POLLIN}, {.fd = PARENT_FD}};
    return poll(p, 2, 100) > 0 && p[0].revents != 0;
}

/* What is in the log of a majority is safe. */
static void acknowledge(struct follower *f)
{
    f->acked_us = clock_boot_us();
    psync_acknowledge(f->source, f->log.safe);
}

/* Nothing is there to be read: all that came is made safe, but for half a transaction. */
static bool rest(struct follower *f, bool in_multi)
{
    struct pollfd leader = {.fd = PARENT_FD, .events = POLLIN};
    if ((!in_multi && !flush_batch(f)) || !delivery_finish(&f->log))
        return false;
    if (f->catches_up && !in_multi) {
        f->catches_up = false;
        return place(f, FOLLOW_STREAMS, f->answer.id, f->log.sent);
    }
    if (poll(&leader, 1, 0) != 0)
        return stop(f, "%s", "the node ended the connection");
    return wait_for_more(f) || clock_boot_us() - f->heard_us < PSYNC_SILENCE_US ||
           stop(f, "%s", "the source has said nothing for a minute");
}

static bool follow(struct follower *f)
{
    struct buf raw = {0};
    char name[COMMAND_NAME_SIZE];
    bool right = true, in_multi = false;
    f->heard_us = clock_boot_us();
    while (right) {
        if (clock_boot_us() - f->acked_us > ACK_US)
            acknowledge(f);
        if (!has_more(f)) {
            right = rest(f, in_multi);
            continue;
        }
        f->heard_us = clock_boot_us();
        right = command_next(&f->in, &raw, name);
        if (!right)
            break;
        if (raw.size > REQUEST_SIZE_MAX) {
            right = stop(f, "the source's %s has more than 1000 MB, which no entry holds", name);
            break;
        }
        buf_append_bytes(&f->batch, buf_bytes(&raw));
        in_multi = command_leaves_multi_open(name, in_multi);
        if (f->batch.size >= (in_multi ? BATCH_SIZE_MAX : FOLLOW_BATCH_SIZE))
            right = flush_batch(f);
        const bool asks = strcmp(name, "replconf") == 0; /* GETACK; too late if more is spooled */
        if (right && asks && !atomic_load(f->answer.spool.is_ahead)) {
            right = flush_batch(f) && delivery_finish(&f->log);
            acknowledge(f);
        }
    }
    buf_clear(&raw);
    return right;
}

/* --- all of it -------------------------------------------------------------------------------- */

static bool run(struct follower *f)
{
    if (!take_over(f))
        return false;
    redisReply *const *told = f->told->element;
    const struct psync_question question = {
        .id = f->phase == FOLLOW_STREAMS ? f->id : "",
        .offset = f->log.sent,
        .spool_dir = told[TOLD_DIR]->str,
        .spool_reserve = SPOOL_RESERVES * strtoull(told[TOLD_DISK_RESERVE]->str, NULL, 10)};
    f->source = address_connect(&f->address, &f->e);
    if (f->source == NULL || !psync_ask(f->source, &question, &f->in, &f->answer, &f->e))
        return false;
    if (strcmp(f->answer.id, told[TOLD_ID]->str) == 0)
        return stop(f, "%s", "the source is a node of this very cluster");
    if (f->answer.is_full ? !copy_all(f) : !place(f, FOLLOW_STREAMS, f->answer.id, question.offset))
        return false;
    return follow(f);
}

int follower_main(void)
{
    struct follower *f = xcalloc(1, sizeof(*f));
    f->log = (struct delivery){.node = parent_connect(), .e = &f->e};
    f->told = f->log.node == NULL ? NULL : parent_listen(f->log.node, TOLD_COUNT);
    if (f->told == NULL)
        return 1;
    parent_take_tls(f->told, &f->tls);
    f->address.tls = &f->tls;
    if (!run(f))
        delivery_tell_problem(&f->log, f->e.status != STATUS_OK ? f->e.text : f->in.error.text);
    return 1; /* the end of the process frees everything */
}
