/* compare.c -- see compare.h. */

#include "import/compare.h"

#include <hiredis/hiredis.h>
#include <stdlib.h>

#include "base/clock.h"
#include "command/rdb_stream.h"

#define OTHER_WORDS 6 /* of a request, beside one for each element */

struct look {
    struct comparison *c;
    struct link *link;
    const struct rdb_value *v;
    struct arena arena;
    struct bytes *words; /* of the next request; the key is the second */
    size_t count;
    redisReply *reply; /* to the last */
    bool is_lost;
};

static void add(struct look *l, struct bytes word)
{
    l->words[l->count++] = word;
}

static void add_number(struct look *l, uint64_t number)
{
    char digits[INT64_DIGITS];
    add(l, arena_copy(&l->arena, bytes_from_uint64(number, digits)));
}

static void add_members(struct look *l)
{
    for (size_t i = 0; i < l->v->count; i += l->v->type == TYPE_HASH ? 2 : 1)
        add(l, l->v->elements[i]);
}

static void add_id(struct look *l, struct stream_id id)
{
    char text[STREAM_ID_TEXT];
    add(l, arena_copy(&l->arena, stream_id_text(id, text)));
}

/* True: l->reply is of this type. */
static bool ask(struct look *l, const char *command, int type)
{
    l->words[0] = bytes_from_string(command);
    link_send(l->link, l->words, l->count);
    l->count = 2;
    freeReplyObject(l->reply);
    l->reply = link_reply(l->link);
    l->is_lost = l->reply == NULL;
    if (l->reply == NULL)
        return false;
    if (l->reply->type == REDIS_REPLY_ERROR && !reply_is_error(l->reply, "WRONGTYPE"))
        (void)!fail(&l->c->refusal, STATUS_IO, "%s", l->reply->str);
    return l->reply->type == type;
}

static bool ask_for(struct look *l, const char *command, size_t elements)
{
    return ask(l, command, REDIS_REPLY_ARRAY) && l->reply->elements == elements;
}

static bool is_text(const redisReply *r, struct bytes text)
{
    return r != NULL && r->type == REDIS_REPLY_STRING &&
           bytes_equal(bytes_of(r->str, r->len), text);
}

static bool is_number(const redisReply *r, int64_t number)
{
    return r != NULL && r->type == REDIS_REPLY_INTEGER && r->integer == number;
}

static bool is_id(const redisReply *r, struct stream_id id)
{
    struct stream_id told;
    return r != NULL && r->type == REDIS_REPLY_STRING &&
           stream_id_parse(bytes_of(r->str, r->len), 0, &told) && stream_id_compare(told, id) == 0;
}

/* --- one piece -------------------------------------------------------------------------------- */

static bool is_entry(const redisReply *r, const struct rdb_entry *entry)
{
    struct reader row;
    reader_init(&row, entry->row);
    bool same = r->elements == 2 && is_id(r->element[0], entry->id) &&
                r->element[1]->elements == reader_le32(&row);
    for (size_t i = 0; same && i < r->element[1]->elements; i++)
        same = is_text(r->element[1]->element[i], reader_sized(&row));
    return same;
}

static bool is_element(const redisReply *r, const struct rdb_value *v, size_t i)
{
    switch (v->type) {
    case TYPE_SET:
        return is_number(r, 1);
    case TYPE_ZSET:
        return r->type == REDIS_REPLY_STRING && strtod(r->str, NULL) == v->scores[i];
    case TYPE_STREAM:
        return is_entry(r, &v->stream->entries[i]);
    default:
        return is_text(r, v->elements[i]);
    }
}

static bool has_elements(struct look *l, const char *command, size_t count)
{
    bool same = ask_for(l, command, count);
    for (size_t i = 0; same && i < count; i++)
        same = is_element(l->reply->element[i], l->v, i);
    return same;
}

/* As HPEXPIRETIME tells it. */
static int64_t deadline_of(const struct rdb_value *v, size_t field)
{
    return v->deadlines == NULL || v->deadlines[2 * field] == 0 ? -1
                                                                : (int64_t)v->deadlines[2 * field];
}

static bool is_due(const struct rdb_value *v, size_t field)
{
    return (uint64_t)deadline_of(v, field) <= clock_wall_ms();
}

static bool has_fields(struct look *l)
{
    const size_t count = l->v->count / 2;
    add_members(l);
    bool same = ask_for(l, "HMGET", count);
    for (size_t i = 0; same && i < count; i++) {
        const redisReply *r = l->reply->element[i];
        same = r->type == REDIS_REPLY_NIL ? is_due(l->v, i) : is_text(r, l->v->elements[2 * i + 1]);
        l->c->found += r->type != REDIS_REPLY_NIL;
    }
    add(l, BYTES("FIELDS"));
    add_number(l, count);
    add_members(l);
    same = same && ask_for(l, "HPEXPIRETIME", count);
    for (size_t i = 0; same && i < count; i++) {
        const redisReply *r = l->reply->element[i];
        same = is_number(r, -2) ? is_due(l->v, i) : is_number(r, deadline_of(l->v, i));
    }
    return same;
}

static bool has_piece(struct look *l, uint64_t before)
{
    const struct rdb_value *v = l->v;
    if (v->type == TYPE_HASH)
        return has_fields(l);
    const size_t count = piece_count(v);
    if (count == 0)
        return true;
    l->c->found += count;
    switch (v->type) {
    case TYPE_STRING:
    case TYPE_LIST:
        add_number(l, before);
        add_number(l, before + count - 1);
        if (v->type == TYPE_LIST)
            return has_elements(l, "LRANGE", count);
        return ask(l, "GETRANGE", REDIS_REPLY_STRING) && is_text(l->reply, v->elements[0]);
    case TYPE_ARRAY:
        for (size_t i = 0; i < count; i++)
            add_number(l, v->indexes[i]);
        return has_elements(l, "ARMGET", count);
    case TYPE_STREAM:
        add_id(l, v->stream->entries[0].id);
        add(l, BYTES("+"));
        add(l, BYTES("COUNT"));
        add_number(l, count);
        return has_elements(l, "XRANGE", count);
    default:
        add_members(l);
        return has_elements(l, v->type == TYPE_SET ? "SMISMEMBER" : "ZMSCORE", count);
    }
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Fields that were found may have expired since. */
static bool has_no_others(struct look *l)
{
    static const char *const commands[] = {[TYPE_STRING] = "STRLEN", [TYPE_LIST] = "LLEN",
                                           [TYPE_SET] = "SCARD",     [TYPE_ZSET] = "ZCARD",
                                           [TYPE_HASH] = "HLEN",     [TYPE_STREAM] = "XLEN",
                                           [TYPE_ARRAY] = "ARCOUNT"};
    if (!ask(l, commands[l->v->type], REDIS_REPLY_INTEGER))
        return false;
    const uint64_t length = (uint64_t)l->reply->integer;
    return l->v->deadlines != NULL ? length <= l->c->found : length == l->c->found;
}

/* NULL: the map has none. */
static const redisReply *field_of(const redisReply *map, const char *name)
{
    for (size_t i = 0; i + 1 < map->elements; i += 2)
        if (is_text(map->element[i], bytes_from_string(name)))
            return map->element[i + 1];
    return NULL;
}

static bool ask_xinfo(struct look *l, struct bytes what)
{
    const struct bytes name = l->words[1];
    l->words[1] = what;
    add(l, name);
    const bool is_told = ask(l, "XINFO", REDIS_REPLY_ARRAY);
    l->words[1] = name;
    return is_told;
}

static bool has_tail(struct look *l, const struct rdb_stream *s)
{
    bool same = ask_xinfo(l, BYTES("STREAM")) &&
                is_id(field_of(l->reply, "last-generated-id"), s->last) &&
                is_number(field_of(l->reply, "entries-added"), (int64_t)s->added) &&
                ask_xinfo(l, BYTES("GROUPS")) && l->reply->elements == s->group_count;
    for (size_t i = 0; same && i < s->group_count; i++) {
        const redisReply *told = l->reply->element[i];
        same = is_text(field_of(told, "name"), s->groups[i].name) &&
               is_id(field_of(told, "last-delivered-id"), s->groups[i].last) &&
               is_number(field_of(told, "pending"), (int64_t)s->groups[i].pending_count);
    }
    return same;
}

bool compare_piece(struct comparison *c, struct link *link, struct bytes name,
                   const struct piece *piece)
{
    c->differs = c->differs || piece->value == NULL;
    if (c->differs)
        return true;
    struct look l = {.c = c, .link = link, .v = piece->value, .count = 1};
    arena_init(&l.arena);
    l.words = xcalloc(l.v->count + OTHER_WORDS, sizeof(*l.words));
    add(&l, name);
    bool same = has_piece(&l, piece->before);
    if (same && piece->is_last)
        same = has_no_others(&l) && (piece->tail == NULL || has_tail(&l, piece->tail));
    c->differs = !same;
    freeReplyObject(l.reply);
    free(l.words);
    arena_clear(&l.arena);
    return !l.is_lost;
}
