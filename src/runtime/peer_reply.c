/* peer_reply.c -- see peer_reply.h. */

#ifdef HAVE_CONFIG_H
#include <config.h>
#endif

#include "runtime/peer_reply.h"

#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "node/block.h"

void peer_reply_free(void *object)
{
    struct peer_reply *r = object;
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->count; i++) /* arrays of arrays are refused: no deeper than one */
        peer_reply_free(r->elements[i]);
    block_unref(r->text);
    free(r);
}

static struct peer_reply *reply_new(const redisReadTask *task, int type)
{
    struct peer_reply *parent = task->parent == NULL ? NULL : task->parent->obj;
    if (parent != NULL && (type == REDIS_REPLY_ARRAY || task->idx >= REPLY_ELEMENTS_MAX))
        return NULL;
    struct peer_reply *r = xcalloc(1, sizeof(*r));
    r->type = type;
    if (parent != NULL)
        parent->elements[task->idx] = r;
    return r;
}

static void *create_string(const redisReadTask *task, char *text, size_t size)
{
    struct peer_reply *r = reply_new(task, task->type);
    if (r != NULL)
        r->text = block_new(bytes_of(text, size));
    return r;
}

static void *create_array(const redisReadTask *task, HIREDIS_COUNT elements)
{
    if (task->type != REDIS_REPLY_ARRAY || (size_t)elements > REPLY_ELEMENTS_MAX)
        return NULL;
    struct peer_reply *r = reply_new(task, REDIS_REPLY_ARRAY);
    if (r != NULL)
        r->count = (size_t)elements;
    return r;
}

static void *create_integer(const redisReadTask *task, long long value)
{
    (void)value; /* nothing that we say has integers */
    return reply_new(task, REDIS_REPLY_INTEGER);
}

static void *create_nil(const redisReadTask *task)
{
    return reply_new(task, REDIS_REPLY_NIL);
}

/* Of RESP3, which nobody speaks here. Without these hiredis would make pointers of its own. */
#ifdef HAVE_REDISREPLYOBJECTFUNCTIONS_CREATEDOUBLE
static void *create_double(const redisReadTask *task, double value, char *text, size_t size)
{
    (void)task;
    (void)value;
    (void)text;
    (void)size;
    return NULL;
}
#endif

#ifdef HAVE_REDISREPLYOBJECTFUNCTIONS_CREATEBOOL
static void *create_bool(const redisReadTask *task, int value)
{
    (void)task;
    (void)value;
    return NULL;
}
#endif

redisReplyObjectFunctions peer_reply_functions = {
    .createString = create_string,
    .createArray = create_array,
    .createInteger = create_integer,
    .createNil = create_nil,
#ifdef HAVE_REDISREPLYOBJECTFUNCTIONS_CREATEDOUBLE
    .createDouble = create_double,
#endif
#ifdef HAVE_REDISREPLYOBJECTFUNCTIONS_CREATEBOOL
    .createBool = create_bool,
#endif
    .freeObject = peer_reply_free,
};

bool peer_reply_is(const struct peer_reply *r, const char *name, struct bytes *argument)
{
    if (r->type != REDIS_REPLY_ARRAY || r->count != 2)
        return false;
    for (size_t i = 0; i < 2; i++)
        if (r->elements[i] == NULL || r->elements[i]->type != REDIS_REPLY_STRING)
            return false;
    *argument = block_bytes(r->elements[1]->text);
    return bytes_equal(block_bytes(r->elements[0]->text), bytes_from_string(name));
}
