/* psync.c -- see psync.h. */

#define _GNU_SOURCE /* memmem */
#include "import/psync.h"

#include <errno.h>
#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "import/address.h"

static bool stop(struct error *e, const char *format, const char *detail)
{
    if (e->status == STATUS_OK)
        (void)!fail(e, STATUS_IO, format, detail);
    return false;
}

static bool send_words(const redisContext *c, const char *const *words, size_t count,
                       struct error *e)
{
    char text[256];
    size_t size = (size_t)snprintf(text, sizeof(text), "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++)
        size += (size_t)snprintf(text + size, sizeof(text) - size, "$%zu\r\n%s\r\n",
                                 strlen(words[i]), words[i]);
    return write(c->fd, text, size) == (ssize_t)size ||
           stop(e, "the source ended the connection: %s", strerror(errno));
}

/* A source that does not know an option goes on without it. To a replica that names no version
 * Valkey 9.1 sends RDB 11, or nothing if that cannot hold its data. */
static bool introduce(redisContext *c, bool wants_stream, struct error *e)
{
    static const char *const words[] = {"PING", "REPLCONF capa eof capa psync2",
                                        "REPLCONF version 9.0.0", "REPLCONF rdb-only 1"};
    for (size_t i = 0; i < ARRAY_COUNT(words) - wants_stream; i++) {
        redisReply *reply = redisCommand(c, words[i]);
        const bool is_gone = reply == NULL;
        freeReplyObject(reply);
        if (is_gone)
            return stop(e, "the connection to the source is lost: %s (if it speaks TLS there, its "
                        "host is rediss://HOST)", address_failure(c));
    }
    return true;
}

/* The next line that is not empty: a source that still works on the RDB sends line feeds. */
static bool next_line(struct input *in, char *line, size_t size)
{
    struct bytes bytes;
    do
        if (!input_line(in, &bytes))
            return false;
    while (bytes.size == 0);
    snprintf(line, size, "%.*s", (int)bytes.size, (const char *)bytes.data);
    return true;
}

static bool read_size(struct input *in, struct psync *p, struct error *e)
{
    char line[256];
    if (!next_line(in, line, sizeof(line)))
        return false;
    if (strncmp(line, "$EOF:", 5) == 0 && strlen(line) == 5 + PSYNC_MARK_SIZE)
        memcpy(p->mark, line + 5, PSYNC_MARK_SIZE);
    else if (sscanf(line, "$%" SCNu64, &p->size) != 1)
        return stop(e, "the source sends no RDB: %s", line);
    return true;
}

static bool read_answer(struct input *in, const char *id, struct psync *answer, struct error *e)
{
    char line[256];
    if (!next_line(in, line, sizeof(line)))
        return false;
    if (strncmp(line, "+CONTINUE", 9) == 0) {
        snprintf(answer->id, sizeof(answer->id), "%s", id);
        sscanf(line, "+CONTINUE %40s", answer->id);
        return true;
    }
    answer->is_full = sscanf(line, "+FULLRESYNC %40s %" SCNu64, answer->id, &answer->offset) == 2;
    answer->is_refused = *line == '-';
    return answer->is_full ? read_size(in, answer, e)
                           : stop(e, "the source does not copy to replicas: %s", line);
}

/* Finds where an RDB ends, without reading it. */
struct rdb_end {
    const struct psync *answer;
    uint64_t size;
    struct buf last; /* bytes in which the mark may begin */
};

static bool rdb_has_ended(void *context, struct bytes more)
{
    struct rdb_end *end = context;
    const char *mark = end->answer->mark;
    end->size += more.size;
    if (*mark == '\0')
        return end->size >= end->answer->size;
    buf_append_bytes(&end->last, more);
    if (end->last.size < PSYNC_MARK_SIZE)
        return false;
    const bool is_there = memmem(buf_data(&end->last), end->last.size, mark, PSYNC_MARK_SIZE);
    buf_consume(&end->last, end->last.size - (PSYNC_MARK_SIZE - 1));
    return is_there;
}

/* An ACK keeps the source from its repl-timeout, and lets it begin the stream behind an RDB with a
 * mark. One of 0 promises nothing. */
static bool spool(const struct psync_question *q, struct input *in, struct psync *answer,
                  struct error *e)
{
    struct rdb_end end = {.answer = answer};
    const struct spool_options options = {
        .dir = q->spool_dir,
        .reserve = q->spool_reserve,
        .sign = BYTES("*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$1\r\n0\r\n"),
        .is_of_use = rdb_has_ended(&end, buf_bytes(&in->ahead)) ? NULL : rdb_has_ended,
        .context = &end};
    const enum status status = spool_open(&options, in->fd, &answer->spool, e);
    buf_clear(&end.last);
    close(in->fd);
    in->fd = answer->spool.fd;
    return status == STATUS_OK;
}

bool psync_ask(redisContext *c, const struct psync_question *q, struct input *in,
               struct psync *answer, struct error *e)
{
    char next[24] = "-1";
    if (*q->id != '\0')
        snprintf(next, sizeof(next), "%" PRIu64, q->offset + 1);
    const char *const words[] = {"PSYNC", *q->id == '\0' ? "?" : q->id, next};
    *answer = (struct psync){.offset = q->offset};
    input_attach(in, dup(c->fd), "the source");
    in->cause = "the connection has ended (its log may name a limit: client-output-buffer-limit "
                "replica, or repl-timeout)";
    if (in->fd < 0)
        return stop(e, "dup: %s", strerror(errno));
    return introduce(c, q->spool_dir != NULL, e) && send_words(c, words, ARRAY_COUNT(words), e) &&
           read_answer(in, q->id, answer, e) && (q->spool_dir == NULL || spool(q, in, answer, e));
}

bool psync_read_rdb(struct input *in, const struct psync *p, const struct rdb_visitor *visitor)
{
    struct bytes mark;
    if (!rdb_file_read(in, visitor))
        return false;
    return p->mark[0] == '\0' ||
           (input_read(in, PSYNC_MARK_SIZE, &mark) &&
            (memcmp(mark.data, p->mark, PSYNC_MARK_SIZE) == 0 ||
             input_fail(in, "the RDB does not end where it should")));
}

void psync_acknowledge(const redisContext *c, uint64_t offset)
{
    struct error unheard = {0};
    char number[24];
    snprintf(number, sizeof(number), "%" PRIu64, offset);
    const char *const words[] = {"REPLCONF", "ACK", number};
    send_words(c, words, ARRAY_COUNT(words), &unheard);
}

bool psync_ask_mark(const redisContext *c, struct error *e)
{
    const char *const words[] = {"REPLCONF", "MARK", "*"};
    return send_words(c, words, ARRAY_COUNT(words), e);
}

bool psync_is_mark(struct bytes command)
{
    return bytes_equal(command, BYTES("*2\r\n$4\r\nPING\r\n$4\r\nmark\r\n"));
}
