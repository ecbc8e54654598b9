/* delivery.c -- see delivery.h. */

#include "import/delivery.h"

#include <hiredis/hiredis.h>
#include <poll.h>
#include <stdlib.h>

#include "base/encode.h"

#define HELD_SIZE_MAX ((size_t)64 << 20) /* with more, one batch at a time is on its way */
#define AGAIN_MS 100

enum outcome { DONE, GIVEN_UP, FAILED };

static bool stop(struct delivery *d, const char *format, const char *detail)
{
    if (d->e->status == STATUS_OK)
        (void)!fail(d->e, STATUS_IO, format, detail);
    return false;
}

static bool send_request(struct delivery *d, enum follow_op op, uint64_t from,
                         const struct bytes *args, size_t count)
{
    uint8_t head[FOLLOW_HEAD_SIZE];
    const char *words[4] = {(const char *)head};
    size_t sizes[4] = {sizeof(head)};
    int is_written = 0;
    follow_head(op, d->run, from, head);
    for (size_t i = 0; i < count; i++) {
        words[i + 1] = args[i].size == 0 ? "" : args[i].data;
        sizes[i + 1] = args[i].size;
    }
    if (redisAppendCommandArgv(d->node, (int)count + 1, words, sizes) != REDIS_OK)
        return stop(d, "cannot send to the node: %s", d->node->errstr);
    while (!is_written)
        if (redisBufferWrite(d->node, &is_written) != REDIS_OK)
            return stop(d, "the node ended the connection: %s", d->node->errstr);
    d->replies_due++;
    return true;
}

static void release_oldest(struct delivery *d)
{
    d->safe += d->sizes[0];
    buf_consume(&d->held, d->sizes[0]);
    d->count--;
    memmove(d->sizes, d->sizes + 1, d->count * sizeof(d->sizes[0]));
}

/* The state stands there, maybe within a batch. */
static void release_before(struct delivery *d, uint64_t position)
{
    while (d->count > 0 && d->safe + d->sizes[0] <= position)
        release_oldest(d);
    if (d->count == 0 || position < d->safe)
        return;
    buf_consume(&d->held, position - d->safe);
    d->sizes[0] -= position - d->safe;
    d->safe = position;
}

/* NULL: the node has gone. */
static redisReply *take_reply(struct delivery *d)
{
    redisReply *reply = NULL;
    d->replies_due--;
    if (redisGetReply(d->node, (void **)&reply) != REDIS_OK)
        stop(d, "the node ended the connection: %s", d->node->errstr);
    else if (reply->type == REDIS_REPLY_ERROR &&
             bytes_has_prefix(bytes_of(reply->str, reply->len), BYTES(FOLLOW_PARTIAL)))
        release_before(d, strtoull(reply->str + strlen(FOLLOW_PARTIAL), NULL, 10));
    return reply;
}

static void skip_replies(struct delivery *d)
{
    while (d->replies_due > 0)
        freeReplyObject(take_reply(d));
}

static bool is_given_up(const char *error)
{
    static const char *const codes[] = {"CLUSTERDOWN ", "UNCERTAIN ", "LOADING ", FOLLOW_PARTIAL};
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++)
        if (strncmp(error, codes[i], strlen(codes[i])) == 0)
            return true;
    return false;
}

static enum outcome take_outcome(struct delivery *d)
{
    redisReply *reply = take_reply(d);
    enum outcome outcome = reply == NULL ? FAILED : DONE;
    if (reply != NULL && reply->type == REDIS_REPLY_ERROR) {
        outcome = is_given_up(reply->str) ? GIVEN_UP : FAILED;
        if (outcome == FAILED)
            stop(d, "%s", reply->str);
    }
    freeReplyObject(reply);
    return outcome;
}

/* Whether the state is at this position: a batch without commands is refused at any other. */
static bool ask_position(struct delivery *d, uint64_t position)
{
    const struct bytes none = BYTES_NONE;
    return send_request(d, FOLLOW_APPLY, position, &none, 1);
}

/* The batches that are held may have been applied, so their refusal tells nothing; the position
 * behind them does. */
static enum outcome send_again(struct delivery *d)
{
    bool was_given_up = false;
    skip_replies(d);
    poll(NULL, 0, AGAIN_MS);
    for (size_t i = 0, at = 0; i < d->count; at += d->sizes[i++]) {
        const struct bytes batch = bytes_of(buf_data(&d->held) + at, d->sizes[i]);
        if (!send_request(d, FOLLOW_APPLY, d->safe + at, &batch, 1))
            return FAILED;
    }
    if (!ask_position(d, d->sent))
        return FAILED;
    while (d->replies_due > 1) {
        redisReply *reply = take_reply(d);
        was_given_up |=
            reply != NULL && reply->type == REDIS_REPLY_ERROR && is_given_up(reply->str);
        freeReplyObject(reply);
    }
    if (was_given_up)
        return GIVEN_UP;
    const enum outcome outcome = take_outcome(d);
    while (outcome == DONE && d->count > 0)
        release_oldest(d);
    return outcome;
}

static bool wait_for_oldest(struct delivery *d)
{
    enum outcome outcome = take_outcome(d);
    if (outcome == DONE)
        release_oldest(d);
    while (outcome == GIVEN_UP)
        outcome = send_again(d);
    return outcome == DONE;
}

bool delivery_send(struct delivery *d, struct bytes commands)
{
    if (commands.size == 0)
        return true;
    while (d->count == DELIVERY_BATCHES_MAX ||
           (d->count > 0 && d->held.size + commands.size > HELD_SIZE_MAX))
        if (!wait_for_oldest(d))
            return false;
    if (!send_request(d, FOLLOW_APPLY, d->sent, &commands, 1))
        return false;
    buf_append_bytes(&d->held, commands);
    d->sizes[d->count++] = commands.size;
    d->sent += commands.size;
    return true;
}

bool delivery_finish(struct delivery *d)
{
    while (d->count > 0)
        if (!wait_for_oldest(d))
            return false;
    return true;
}

bool delivery_place(struct delivery *d, enum follow_phase phase, const char *id, uint64_t offset)
{
    uint8_t phase_byte = (uint8_t)phase, offset_bytes[8];
    put_le64(offset_bytes, offset);
    const struct bytes args[] = {bytes_of(&phase_byte, 1), bytes_from_string(id),
                                 bytes_of(offset_bytes, 8)};
    if (!delivery_finish(d))
        return false;
    while (send_request(d, FOLLOW_PLACE, d->sent, args, ARRAY_COUNT(args))) {
        const enum outcome outcome = take_outcome(d);
        if (outcome != GIVEN_UP) {
            d->sent = d->safe = offset;
            return outcome == DONE;
        }
        poll(NULL, 0, AGAIN_MS);
    }
    return false;
}

redisReply *delivery_take_over(struct delivery *d)
{
    redisReply *reply = send_request(d, FOLLOW_TAKE, 0, NULL, 0) ? take_reply(d) : NULL;
    if (reply == NULL)
        return NULL;
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != FOLLOW_TAKEN_COUNT) {
        stop(d, "%s",
             reply->type == REDIS_REPLY_ERROR ? reply->str
                                              : "the node gives no place to go on from");
        freeReplyObject(reply);
        return NULL;
    }
    d->run = (uint64_t)reply->element[FOLLOW_TAKEN_RUN]->integer;
    d->sent = d->safe = (uint64_t)reply->element[FOLLOW_TAKEN_OFFSET]->integer;
    return reply;
}

void delivery_tell_problem(struct delivery *d, const char *problem)
{
    const struct bytes text = bytes_of(problem, MIN(strlen(problem), FOLLOW_PROBLEM_MAX - 1));
    if (d->node->err == 0 && send_request(d, FOLLOW_PROBLEM, d->sent, &text, 1))
        skip_replies(d);
}
