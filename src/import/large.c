/* large.c -- see large.h. */

#include "import/large.h"

#include <hiredis/hiredis.h>

#include "command/rdb_parts.h"
#include "import/rdb_forms.h"

void large_clear(struct large *l)
{
    buf_clear(&l->part);
}

static void send_on_key(struct large *l, const char *command, struct bytes name)
{
    link_send(l->o.link, (struct bytes[]){bytes_from_string(command), name}, 2);
}

static void send_rename(struct large *l, struct bytes name)
{
    const struct bytes command = l->o.replace ? BYTES("RENAME") : BYTES("RENAMENX");
    link_send(l->o.link, (struct bytes[]){command, buf_bytes(&l->part), name}, 3);
}

static bool is_due(const struct large *l, const struct rdb_key *key)
{
    return !l->o.replays && rdb_key_is_due(key);
}

/* --- the begin -------------------------------------------------------------------------------- */

/* Each command that will be needed, on an empty string: the target may be older, or the user lack a
 * right. The part of an earlier run goes by that. */
static void send_trial(struct large *l, const struct rdb_key *key)
{
    static const uint8_t empty[] = {RDB_STRING, 0};
    const struct bytes part = buf_bytes(&l->part);
    struct buf payload = {0};
    buf_append(&payload, empty, sizeof(empty));
    const struct bytes restore[] = {
        BYTES("RESTORE"), part,      BYTES("1"), form_seal(&payload), BYTES("REPLACE"),
        BYTES("APPEND"),  BYTES("0")};
    link_send(l->o.link, restore, ARRAY_COUNT(restore));
    send_rename(l, part);
    send_on_key(l, "DEL", part);
    send_on_key(l, "EXISTS", key->name);
    buf_clear(&payload);
}

static bool rules_out_pieces(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ERROR && !reply_is_error(reply, "ERR no such key") &&
           !reply_is_error(reply, "OOM");
}

bool large_begin(struct large *l, const struct large_options *options, const struct rdb_key *key,
                 bool *takes_pieces)
{
    l->o = *options;
    l->comparison = (struct comparison){0};
    buf_set(&l->part, key->name);
    buf_append_string(&l->part, LARGE_PART_SUFFIX);
    *takes_pieces = true;
    if (is_due(l, key)) {
        tally_expired(l->o.tally, key);
        l->state = LARGE_IS_COUNTED;
        return true;
    }
    send_trial(l, key);
    while (l->o.link->count > 0) {
        redisReply *reply = link_reply(l->o.link);
        if (reply == NULL)
            return false;
        if (rules_out_pieces(reply)) {
            if (!l->has_warned)
                fprintf(stderr, "large values are sent whole, not in pieces: %s\n", reply->str);
            l->has_warned = true;
            *takes_pieces = false;
        }
        if (l->o.link->count == 0)
            l->state = reply->integer > 0 && !l->o.replace ? LARGE_WAS_THERE : LARGE_WRITES;
        freeReplyObject(reply);
    }
    return true;
}

/* --- pieces ----------------------------------------------------------------------------------- */

static bool skip_replies(struct large *l)
{
    while (l->o.link->count > 0) {
        redisReply *reply = link_reply(l->o.link);
        if (reply == NULL)
            return false;
        freeReplyObject(reply);
    }
    return true;
}

static bool drop_part(struct large *l)
{
    l->state = LARGE_IS_COUNTED;
    if (!skip_replies(l))
        return false;
    send_on_key(l, "DEL", buf_bytes(&l->part));
    return skip_replies(l);
}

/* Until so many pieces are under way. */
static bool take_replies(struct large *l, const struct rdb_key *key, size_t left)
{
    while (l->o.link->count > left) {
        redisReply *reply = link_reply(l->o.link);
        if (reply == NULL)
            return false;
        const bool is_there = reply->type != REDIS_REPLY_ERROR ||
                              (l->o.link->was_repeated && reply_is_error(reply, "BUSYKEY"));
        if (!is_there)
            tally_refused(l->o.tally, key, reply->str);
        freeReplyObject(reply);
        if (!is_there)
            return drop_part(l);
    }
    return true;
}

static bool write_piece(struct large *l, const struct piece *piece)
{
    const struct rdb_key *key = &piece->key;
    char deadline[INT64_DIGITS], before[INT64_DIGITS];
    if (key->payload.size > l->o.bulk_max) {
        tally_too_large(l->o.tally, key);
        return drop_part(l);
    }
    const struct bytes restore[] = {BYTES("RESTORE"),
                                    buf_bytes(&l->part),
                                    bytes_from_uint64(key->expire_ms, deadline),
                                    key->payload,
                                    BYTES("ABSTTL"),
                                    BYTES("APPEND"),
                                    bytes_from_uint64(piece->before, before)};
    link_send(l->o.link, restore, ARRAY_COUNT(restore));
    return take_replies(l, key, piece->is_last || l->o.verifies ? 0 : LINK_REQUESTS_MAX - 1);
}

/* --- the end ---------------------------------------------------------------------------------- */

static void count_comparison(struct large *l, const struct rdb_key *key)
{
    const struct comparison *c = &l->comparison;
    const bool was_there = l->state == LARGE_WAS_THERE;
    if (c->differs && is_due(l, key))
        return;
    if (c->refusal.status != STATUS_OK)
        tally_not_compared(l->o.tally, key, was_there, c->refusal.text);
    else
        tally_compared(l->o.tally, key, was_there, c->differs ? FOUND_OTHER : FOUND_SAME);
}

static bool may_have_expired(const struct large *l, const struct piece *last)
{
    const struct rdb_value *v = last->value;
    return is_due(l, &last->key) ||
           (v != NULL && v->type == TYPE_HASH && last->before + piece_count(v) == 0);
}

static bool rename_part(struct large *l, const struct piece *last)
{
    const struct rdb_key *key = &last->key;
    send_rename(l, key->name);
    redisReply *reply = link_reply(l->o.link);
    const bool is_gone = reply != NULL && reply_is_error(reply, "ERR no such key");
    if (is_gone && l->o.link->was_repeated) { /* by the first try, if the key is there */
        freeReplyObject(reply);
        send_on_key(l, "EXISTS", key->name);
        reply = link_reply(l->o.link);
    }
    if (reply == NULL)
        return false;
    const bool is_renamed = reply->type == REDIS_REPLY_STATUS || reply->integer == 1;
    if (is_renamed)
        tally_restored(l->o.tally, key);
    else if (is_gone && may_have_expired(l, last))
        tally_expired(l->o.tally, key);
    else if (is_gone)
        tally_refused(l->o.tally, key, "its pieces were deleted or evicted meanwhile");
    else if (reply->type == REDIS_REPLY_ERROR)
        tally_refused(l->o.tally, key, reply->str);
    else
        tally_not_compared(l->o.tally, key, true, "a client wrote it while its pieces were sent");
    freeReplyObject(reply);
    if (is_renamed && l->o.verifies)
        count_comparison(l, key);
    return is_renamed || drop_part(l);
}

bool large_piece(struct large *l, const struct piece *piece)
{
    if (l->state == LARGE_WRITES && !write_piece(l, piece))
        return false;
    if (l->state == LARGE_WRITES)
        return (!l->o.verifies ||
                compare_piece(&l->comparison, l->o.link, buf_bytes(&l->part), piece)) &&
               (!piece->is_last || rename_part(l, piece));
    if (l->state == LARGE_IS_COUNTED)
        return true;
    if (!compare_piece(&l->comparison, l->o.link, piece->key.name, piece))
        return false;
    if (piece->is_last)
        count_comparison(l, &piece->key);
    return true;
}
