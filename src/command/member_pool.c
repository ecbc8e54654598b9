#include "command/member_pool.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/dict.h"
#include "base/panic.h"

struct member_pool {
    struct dict members; /* never walked: its order differs from node to node */
    struct arena arena;
};

struct pooled {
    struct dict_node node;
    uint32_t number, size;
    char text[];
};

static struct bytes text_of(const struct dict_node *node)
{
    const struct pooled *p = container_of(node, struct pooled, node);
    return bytes_of(p->text, p->size);
}

struct member_pool *member_pool_new(void)
{
    struct member_pool *pool = xmalloc(sizeof(*pool));
    dict_init(&pool->members, text_of);
    arena_init(&pool->arena);
    return pool;
}

void member_pool_free(struct member_pool *pool)
{
    if (pool == NULL)
        return;
    dict_clear(&pool->members);
    arena_clear(&pool->arena);
    free(pool);
}

static struct pooled *find_or_add(struct member_pool *pool, struct bytes member)
{
    struct dict_node *node = dict_find(&pool->members, member);
    if (node != NULL)
        return container_of(node, struct pooled, node);
    struct pooled *p = arena_alloc(&pool->arena, sizeof(*p) + member.size);
    *p = (struct pooled){.size = (uint32_t)member.size};
    if (member.size > 0)
        memcpy(p->text, member.data, member.size);
    dict_add(&pool->members, &p->node);
    return p;
}

bool member_pool_add(struct member_pool *pool, struct object *set, uint32_t number)
{
    const uint64_t needed = set->size_bytes + set->count * sizeof(struct pooled);
    if (pool->arena.used + needed > MEMBER_POOL_BYTES_MAX)
        return false;
    struct object_cursor cursor;
    struct bytes member, value;
    object_seek(set, &cursor, SPACE_MEMBER, BYTES_NONE, FORWARD);
    while (object_next(&cursor, &member, &value)) {
        struct pooled *p = find_or_add(pool, member);
        p->number = MAX(p->number, number);
    }
    object_cursor_close(&cursor);
    return true;
}

uint32_t member_pool_find(const struct member_pool *pool, struct bytes member)
{
    const struct dict_node *node = dict_find(&pool->members, member);
    return node == NULL ? 0 : container_of(node, struct pooled, node)->number;
}
