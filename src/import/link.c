/* link.c -- see link.h. */

#include "import/link.h"

#include <hiredis/hiredis.h>

#include "import/commands.h"

static void disconnect(struct link *l)
{
    redisFree(l->c);
    l->c = NULL;
}

void link_aim(struct link *l, const struct address *address, bool as_import_source, uint32_t db)
{
    CHECK(l->count == 0);
    if (l->is_import_source != as_import_source || l->db != db)
        disconnect(l);
    l->address = address;
    l->is_import_source = as_import_source;
    l->db = db;
}

void link_clear(struct link *l)
{
    disconnect(l);
    buf_clear(&l->held);
}

/* An error comes again with the next reply. */
static void write_from(struct link *l, size_t at)
{
    int is_written = 0;
    int status =
        redisAppendFormattedCommand(l->c, (char *)buf_data(&l->held) + at, l->held.size - at);
    while (status == REDIS_OK && !is_written)
        status = redisBufferWrite(l->c, &is_written);
}

/* A new request begins there. */
static void send_from(struct link *l, size_t at)
{
    CHECK(l->count < LINK_REQUESTS_MAX);
    l->sizes[l->count++] = l->held.size - at;
    if (l->c != NULL)
        write_from(l, at);
}

void link_send(struct link *l, const struct bytes *words, size_t count)
{
    const size_t at = l->held.size;
    command_append(&l->held, words, count);
    send_from(l, at);
}

void link_send_encoded(struct link *l, struct bytes head, struct bytes rest)
{
    const size_t at = l->held.size;
    buf_append_bytes(&l->held, head);
    buf_append_bytes(&l->held, rest);
    send_from(l, at);
}

/* NULL: the connection is lost. */
static redisReply *receive(struct link *l)
{
    redisReply *reply = NULL;
    return redisGetReply(l->c, (void **)&reply) == REDIS_OK ? reply : NULL;
}

/* After this reply, which is freed, or none. True: after a pause. */
static bool tries_again(struct link *l, redisReply *reply)
{
    const bool helps = reply == NULL || patience_helps(reply);
    if (reply != NULL && reply_is_error(reply, "PARTIAL"))
        patience_renew(&l->patience);
    (void)!fail(&l->error, STATUS_IO, "%s", address_why_not(l->c, reply));
    freeReplyObject(reply);
    if (!helps || !patience_lasts(&l->patience))
        return false;
    patience_pause();
    return true;
}

static bool connect_and_write(struct link *l)
{
    bool goes_on = true;
    while (goes_on) {
        l->c = patience_connect(&l->patience, l->address, l->is_import_source, &l->error);
        if (l->c == NULL)
            return false;
        redisReply *reply = l->db == 0 ? NULL : redisCommand(l->c, "SELECT %u", l->db);
        if (l->db == 0 || (reply != NULL && reply->type == REDIS_REPLY_STATUS)) {
            freeReplyObject(reply);
            write_from(l, 0);
            return true;
        }
        goes_on = tries_again(l, reply);
        disconnect(l);
    }
    return false;
}

static void release_oldest(struct link *l)
{
    buf_consume(&l->held, l->sizes[0]);
    l->count--;
    memmove(l->sizes, l->sizes + 1, l->count * sizeof(l->sizes[0]));
    l->was_repeated = l->repeated > 0;
    l->repeated -= l->was_repeated;
    patience_renew(&l->patience);
}

redisReply *link_reply(struct link *l)
{
    CHECK(l->count > 0);
    while (l->c != NULL || connect_and_write(l)) {
        redisReply *reply = receive(l);
        if (reply != NULL && !patience_helps(reply)) {
            release_oldest(l);
            return reply;
        }
        if (!tries_again(l, reply))
            break;
        for (size_t i = 1; i < l->count; i++)
            freeReplyObject(receive(l));
        l->repeated = l->count;
        if (l->c->err != 0)
            disconnect(l);
        else
            write_from(l, 0);
    }
    return NULL;
}
