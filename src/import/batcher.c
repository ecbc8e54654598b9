/* batcher.c -- see batcher.h. */

#include "import/batcher.h"

#include <hiredis/hiredis.h>

#include "base/prng.h"
#include "command/command.h"
#include "import/commands.h"
#include "resp/resp_write.h"

/* All clients wait while a batch is applied: it is as large as an entry of their requests. */
#define BATCH_BYTES ((size_t)64 << 10)
#define BATCH_COMMANDS 1024
#define HELD_BYTES ((size_t)32 << 20) /* under way; with more the next batch waits */

/* more: words behind the id. */
static void append_head(const struct batcher *b, struct buf *to, size_t more)
{
    buf_printf(to, "*%zu\r\n", 3 + more);
    resp_bulk(to, BYTES("RAFT"));
    resp_bulk(to, BYTES("REPLAY"));
    resp_bulk_int64(to, b->id);
}

/* Frees the reply. */
static bool is_count(struct batcher *b, redisReply *reply)
{
    const bool is_one = reply->type == REDIS_REPLY_INTEGER;
    if (!is_one)
        (void)!fail(&b->link.error, STATUS_INVALID, "%s", address_why_not(b->link.c, reply));
    freeReplyObject(reply);
    return is_one;
}

bool batcher_begin(struct batcher *b, const struct address *address)
{
    struct buf head = {0};
    prng_secret(&b->id, sizeof(b->id));
    link_aim(&b->link, address, true, 0);
    append_head(b, &head, 0);
    link_send_encoded(&b->link, buf_bytes(&head), BYTES_NONE);
    buf_clear(&head);
    redisReply *reply = link_reply(&b->link);
    if (reply == NULL)
        return false;
    b->is_on = is_count(b, reply);
    return true;
}

void batcher_clear(struct batcher *b)
{
    link_clear(&b->link);
    buf_clear(&b->unsent);
}

static bool wait_until_left(struct batcher *b, size_t batches)
{
    while (b->link.count > batches) {
        redisReply *reply = link_reply(&b->link);
        if (reply == NULL || !is_count(b, reply))
            return false;
    }
    return true;
}

static bool send_closed(struct batcher *b)
{
    const struct batch_mark closed = b->closed;
    const bool selects = b->first_db != 0;
    struct buf head = {0};
    if (closed.commands == 0)
        return true;
    if (!wait_until_left(b, b->link.held.size > HELD_BYTES ? 0 : LINK_REQUESTS_MAX - 1))
        return false;
    append_head(b, &head, (selects ? 4 : 1) + closed.words);
    resp_bulk_int64(&head, (int64_t)b->sent);
    if (selects) {
        resp_bulk_int64(&head, 2);
        resp_bulk(&head, BYTES("SELECT"));
        resp_bulk_int64(&head, b->first_db);
    }
    link_send_encoded(&b->link, buf_bytes(&head), bytes_of(buf_data(&b->unsent), closed.bytes));
    buf_clear(&head);
    buf_consume(&b->unsent, closed.bytes);
    b->sent += closed.commands + selects;
    b->end.bytes -= closed.bytes;
    b->end.words -= closed.words;
    b->end.commands -= closed.commands;
    b->first_db = closed.db;
    b->closed = (struct batch_mark){.db = closed.db};
    return true;
}

static bool is_bracket(const char *name)
{
    return strcmp(name, "multi") == 0 || strcmp(name, "exec") == 0;
}

bool batcher_takes(struct bytes request, const char *name)
{
    struct bytes words[2];
    if (command_is_noise(name) || is_bracket(name) || strcmp(name, "select") == 0)
        return true;
    const size_t all = command_take_count(&request), count = MIN(all, ARRAY_COUNT(words));
    for (size_t i = 0; i < count; i++)
        words[i] = command_take_word(&request);
    const struct command *c = command_find(words, (uint32_t)count, NULL);
    return c != NULL && command_is_passed_on(c);
}

bool batcher_add(struct batcher *b, struct bytes request, const char *name, bool is_in_multi)
{
    if (strcmp(name, "select") == 0)
        b->end.db = command_selected(request);
    if (!is_bracket(name)) {
        const size_t count = command_take_count(&request);
        resp_bulk_int64(&b->unsent, (int64_t)count);
        buf_append_bytes(&b->unsent, request);
        b->end.bytes = b->unsent.size;
        b->end.words += 1 + count;
        b->end.commands++;
    }
    if (!is_in_multi)
        b->closed = b->end;
    return (b->closed.bytes < BATCH_BYTES && b->closed.commands < BATCH_COMMANDS) || send_closed(b);
}

bool batcher_finish(struct batcher *b)
{
    return send_closed(b) && wait_until_left(b, 0);
}
