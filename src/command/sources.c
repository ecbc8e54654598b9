/* sources.c -- the sets and sorted sets that commands such as SINTER and ZUNIONSTORE read. */

#include "command/sources.h"

#include <stdlib.h>

#include "command/long_read.h"
#include "command/member_pool.h"

#define POOL_SOURCES_MIN 8
/* Look-ups for each of its members after which a source is pooled: copying then adds little. */
#define POOL_LOOKUPS 4

static bool open_source(struct exec *x, uint32_t n, enum type type, struct object *o)
{
    if (type != TYPE_ZSET)
        return open_key(x, n, type, o);
    open_key(x, n, TYPE_NONE, o); /* any type will do, so it succeeds */
    if (o->type == TYPE_NONE || o->type == TYPE_ZSET || o->type == TYPE_SET)
        return true;
    object_close(o);
    reply_wrong_type(x);
    return false;
}

bool sources_open(struct exec *x, uint32_t first, uint32_t count, enum type type,
                  struct sources *s)
{
    *s = (struct sources){.at = arena_alloc(x->arena, count * sizeof(*s->at))};
    for (s->count = 0; s->count < count; s->count++) {
        struct source *source = &s->at[s->count];
        source->position = s->count;
        source->weight = 1;
        source->join = (struct object_join){0};
        if (!open_source(x, first + s->count, type, &source->object)) {
            sources_close(s);
            return false;
        }
    }
    return true;
}

void sources_close(struct sources *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        object_join_end(&s->at[i].object, &s->at[i].join);
        object_close(&s->at[i].object);
    }
    member_pool_free(s->pool);
}

static int compare_sources(const void *a, const void *b)
{
    const struct source *left = a, *right = b;
    if (left->object.count != right->object.count)
        return left->object.count < right->object.count ? -1 : 1;
    return left->position < right->position ? -1 : 1;
}

void sources_sort(struct sources *s, uint32_t from)
{
    qsort(s->at + from, s->count - from, sizeof(*s->at), compare_sources);
}

uint64_t sources_result_max(const struct sources *s, enum combination combination)
{
    uint64_t sum = 0, min = UINT64_MAX;
    for (uint32_t i = 0; i < s->count; i++) {
        sum += s->at[i].object.count;
        min = MIN(min, s->at[i].object.count);
    }
    if (combination == UNION)
        return sum;
    return combination == INTERSECTION ? min : s->at[0].object.count;
}

bool sources_are_long(struct exec *x, const struct sources *s, enum combination combination,
                      uint64_t limit)
{
    const uint64_t walked = MIN(sources_result_max(s, combination), limit > 0 ? limit : UINT64_MAX);
    const uint64_t rows = combination == UNION ? walked : walked * s->count;
    uint64_t members = 0, bytes = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        members += s->at[i].object.count;
        bytes += s->at[i].object.size_bytes;
    }
    return long_read_takes_lookups(x, rows, bytes / MAX(members, 1) * rows);
}

bool source_has(struct source *s, struct bytes member)
{
    struct bytes value;
    return object_join_get(&s->object, &s->join, member, &value);
}

static void begin_pool(struct sources *s)
{
    s->pool = member_pool_new();
    s->top = s->count;
    for (uint32_t i = 0; i < s->count; i++) {
        s->at[i].lookups = 0;
        s->at[i].below = i;
    }
}

/* The number of the last source from position from on that has member; 0: none has. */
static uint32_t last_with(struct sources *s, uint32_t from, struct bytes member)
{
    const uint32_t pooled = member_pool_find(s->pool, member);
    for (uint32_t *link = &s->top; *link > MAX(from, pooled);) {
        struct source *source = &s->at[*link - 1];
        if (source_has(source, member))
            return *link;
        if (source->lookups++ == POOL_LOOKUPS * source->object.count &&
            member_pool_add(s->pool, &source->object, *link)) {
            object_join_end(&source->object, &source->join);
            *link = source->below;
        } else {
            link = &source->below;
        }
    }
    return pooled;
}

/* Asking each would take members times sources steps. It is charged as that. */
static bool any_of_many_has(struct sources *s, uint32_t from, struct bytes member)
{
    struct keyspace *k = s->at[0].object.keyspace;
    const uint64_t touched = keyspace_touched(k);
    if (s->pool == NULL)
        begin_pool(s);
    const uint32_t number = last_with(s, from, member);
    keyspace_set_touched(k, touched + s->count - (number > 0 ? number - 1 : from));
    return number > 0;
}

bool sources_any_has(struct sources *s, uint32_t from, struct bytes member)
{
    if (s->count >= POOL_SOURCES_MIN)
        return any_of_many_has(s, from, member);
    for (uint32_t i = s->count; i > from; i--)
        if (source_has(&s->at[i - 1], member))
            return true;
    return false;
}
