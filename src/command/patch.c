/* patch.c -- see patch.h. */

#include "command/patch.h"

#include <stdarg.h>

#include "command/stream_group.h"
#include "command/zset.h"
#include "resp/resp_write.h"

/* Redis does the same by the same words, whatever its version, time and processor. Not so where
 * versions read an argument differently: scores, and the count of LREM. */
static const char *const AS_THEY_ARE[] = {
    "hset",    "hmset",           "hsetnx", "hincrby",  "hdel",   "sadd",     "srem",
    "zrem",    "zremrangebyrank", "lpush",  "rpush",    "lpushx", "rpushx",   "lset",
    "linsert", "ltrim",           "append", "setrange", "setbit", "bitfield", "xack",
    "xdel",    "xgroup",          NULL};
/* Events that are named as the command with a count. */
static const char *const POPS[] = {"lpop", "rpop", "zpopmin", "zpopmax", NULL};
static const char *const DEADLINES[] = {"expire", "persist", NULL};

static void put_score(struct buf *to, const struct zset_bound *bound)
{
    char digits[RESP_DOUBLE_SIZE], text[1 + RESP_DOUBLE_SIZE] = "(";
    const struct bytes score = resp_double_text(bound->score, digits);
    memcpy(text + bound->open, score.data, score.size);
    resp_bulk(to, bytes_of(text, bound->open + score.size));
}

void patch_add(const struct exec *x, struct object *o, const char *form, ...)
{
    char digits[STREAM_ID_TEXT];
    struct buf words = {0};
    uint32_t count = 0, rest = x->arg_count;
    va_list args;
    if (!patch_is_wanted(x, o))
        return;
    /* NOLINTBEGIN(clang-analyzer-security.VAList): it does not know the va_start of C23 */
    va_start(args, form);
    for (; *form != '\0' && strcmp(form, "%*") != 0; count++) {
        const size_t size = strcspn(form, " ");
        if (form[0] != '%')
            resp_bulk(&words, bytes_of(form, size));
        else if (form[1] == 'k')
            resp_bulk(&words, o->name);
        else if (form[1] == 'b')
            resp_bulk(&words, va_arg(args, struct bytes));
        else if (form[1] == 's')
            put_score(&words, va_arg(args, struct zset_bound *));
        else if (form[1] == 'i')
            resp_bulk(&words, stream_id_text(va_arg(args, struct stream_id), digits));
        else
            resp_bulk(&words, bytes_from_int64(va_arg(args, int64_t), digits));
        form += size + (form[size] == ' ');
    }
    if (*form != '\0')
        rest = va_arg(args, uint32_t);
    va_end(args);
    /* NOLINTEND(clang-analyzer-security.VAList) */
    resp_array(&o->patch, count + x->arg_count - rest);
    buf_append_bytes(&o->patch, buf_bytes(&words));
    for (; rest < x->arg_count; rest++)
        resp_bulk(&o->patch, x->args[rest]);
    buf_clear(&words);
}

void patch_pending(const struct exec *x, struct stream *s, const struct stream_group *g,
                   struct bytes consumer, const struct stream_pending *p)
{
    patch_add(x, &s->object, "XCLAIM %k %b %b 0 %i TIME %d RETRYCOUNT %d FORCE JUSTID", g->name,
              consumer, p->id, p->delivered_ms, p->deliveries);
}

void patch_group(const struct exec *x, struct stream *s, const struct stream_group *g,
                 const struct bytes *new_consumer)
{
    if (new_consumer != NULL)
        patch_add(x, &s->object, "XGROUP CREATECONSUMER %k %b %b", g->name, *new_consumer);
    patch_add(x, &s->object, "XGROUP SETID %k %b %i ENTRIESREAD %d", g->name, g->last,
              g->entries_read);
}

void patch_drop(struct object *o)
{
    buf_reset(&o->patch);
}

static bool is_among(const char *name, const char *const *names)
{
    for (; name != NULL && *names != NULL; names++)
        if (strcmp(name, *names) == 0)
            return true;
    return false;
}

/* A hash whose fields have had deadlines may be one that the replica could not take. */
void patch_finish(const struct exec *x, struct object *o, const char *event)
{
    const struct command *container = command_container(x->command);
    if (o->type == TYPE_HASH && o->fields_size > 0)
        patch_drop(o);
    else if (is_among((container != NULL ? container : x->command)->name, AS_THEY_ARE))
        patch_add(x, o, "%*", (uint32_t)0);
    else if (is_among(event, POPS))
        patch_add(x, o, "%b %k %d", bytes_from_string(event), (int64_t)(o->old_count - o->count));
    else if (is_among(event, DEADLINES))
        patch_add(x, o, o->deadline == 0 ? "PERSIST %k" : "PEXPIREAT %k %d", (int64_t)o->deadline);
}
