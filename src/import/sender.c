/* sender.c -- from what a source reads to the target. */

#include "import/source.h"

#include <hiredis/hiredis.h>
#include <string.h>
#include <strings.h>

#include "import/rdb_pieces.h"
#include "resp/resp_write.h"

static bool send_key(void *context, const struct rdb_key *key)
{
    const struct sender *s = context;
    progress_show(s->progress, target_done(s->target), s->in->position);
    return target_restore(s->target, key);
}

static bool begin_large(void *context, const struct rdb_key *key, bool *takes_pieces)
{
    return target_begin_large(((const struct sender *)context)->target, key, takes_pieces);
}

static bool send_piece(void *context, const struct piece *piece)
{
    const struct sender *s = context;
    progress_show(s->progress, target_done(s->target), s->in->position);
    return target_piece(s->target, piece);
}

static bool send_library(void *context, struct bytes source)
{
    return target_library(((const struct sender *)context)->target, source);
}

static bool send_left_out(void *context, const struct rdb_key *key, const char *what)
{
    target_left_out(((const struct sender *)context)->target, key, what);
    return true;
}

struct rdb_visitor sender_visitor(struct sender *sender)
{
    return (struct rdb_visitor){.key = send_key, .large = begin_large, .piece = send_piece,
                                .library = send_library, .left_out = send_left_out,
                                .context = sender};
}

/* FUNCTION LOAD of a library that may be there, from an earlier run. */
static bool forward_function(struct target *target, const struct buf *raw)
{
    redisReply *r = NULL;
    redisReader *reader = redisReaderCreate();
    const bool is_load =
        redisReaderFeed(reader, (const char *)buf_data(raw), raw->size) == REDIS_OK &&
        redisReaderGetReply(reader, (void **)&r) == REDIS_OK && r != NULL && r->elements == 3 &&
        strcasecmp(r->element[1]->str, "load") == 0;
    const bool right =
        is_load ? target_library(target, bytes_of(r->element[2]->str, r->element[2]->len))
                : target_command(target, buf_bytes(raw), "function");
    freeReplyObject(r);
    redisReaderFree(reader);
    return right;
}

/* RESTORE key ttl payload ...: so Redis 8.10 passes on HIMPORT SET, and rewrites its hashes. */
static bool forward_restore(struct target *target, struct bytes raw, const char *name)
{
    struct buf plain = {0}, request = {0};
    struct bytes rest = raw;
    if (command_take_count(&rest) >= 4) {
        for (int i = 0; i < 3; i++)
            command_take_word(&rest);
        const size_t payload_at = raw.size - rest.size;
        if (dump_make_plain(command_take_word(&rest), &plain)) {
            buf_append(&request, raw.data, payload_at);
            resp_bulk(&request, buf_bytes(&plain));
            buf_append_bytes(&request, rest);
            raw = buf_bytes(&request);
        }
    }
    const bool right = target_command(target, raw, name);
    buf_clear(&plain);
    buf_clear(&request);
    return right;
}

bool command_forward(struct target *target, const struct buf *raw, const char *name)
{
    if (command_is_noise(name))
        return true;
    if (strcmp(name, "function") == 0 && !target_is_in_multi(target))
        return forward_function(target, raw);
    if (strcmp(name, "restore") == 0 || strcmp(name, "restore-asking") == 0)
        return forward_restore(target, buf_bytes(raw), name);
    return target_command(target, buf_bytes(raw), name);
}
