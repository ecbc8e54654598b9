#include "base/dict.h"

#include <stdlib.h>

#include "base/panic.h"
#include "base/prng.h"

#define DICT_SIZE_MIN 16
/* Of one step. Each node that moves is a wait for the memory: a million take 50 ms and more. */
#define SPLIT_SLOTS_MAX 1024
#define MERGED_NODES_MAX 64

void dict_init(struct dict *d, struct bytes (*name)(const struct dict_node *node))
{
    *d = (struct dict){.name = name};
    prng_secret(d->key, sizeof(d->key));
}

void dict_clear(struct dict *d)
{
    free(d->slots);
    d->slots = NULL;
    d->size = d->count = d->capacity = 0;
}

static size_t place_of(const struct dict *d, uint64_t hash)
{
    const size_t place = hash & (d->capacity - 1);
    return place < d->size ? place : place - d->capacity / 2;
}

static struct dict_node **slot_of(const struct dict *d, uint64_t hash)
{
    return &d->slots[place_of(d, hash)];
}

static void push(struct dict *d, struct dict_node *node)
{
    struct dict_node **slot = slot_of(d, node->hash);
    node->next = *slot;
    *slot = node;
}

/* Puts the nodes of a slot where they belong at the present size; returns how many they are. */
static size_t move_nodes(struct dict *d, size_t place)
{
    size_t count = 0;
    struct dict_node *node = d->slots[place], *next;
    d->slots[place] = NULL;
    for (; node != NULL; node = next, count++) {
        next = node->next;
        push(d, node);
    }
    return count;
}

static void grow(struct dict *d)
{
    if (d->size == 0) {
        d->slots = xcalloc(DICT_SIZE_MIN, sizeof(*d->slots));
        d->size = d->capacity = DICT_SIZE_MIN;
        return;
    }
    if (d->size == d->capacity) {
        d->capacity *= 2;
        d->slots = xrealloc(d->slots, d->capacity * sizeof(*d->slots));
    }
    const size_t from = d->size, to = MIN(from + SPLIT_SLOTS_MAX, d->capacity);
    memset(d->slots + from, 0, (to - from) * sizeof(*d->slots));
    d->size = to;
    for (size_t i = from; i < to; i++)
        move_nodes(d, i - d->capacity / 2);
}

struct dict_node *dict_find(const struct dict *d, struct bytes name)
{
    if (d->count == 0)
        return NULL;
    const uint64_t hash = siphash(d->key, name);
    struct dict_node *node = *slot_of(d, hash);
    while (node != NULL && !(node->hash == hash && bytes_equal(d->name(node), name)))
        node = node->next;
    return node;
}

void dict_shrink(struct dict *d)
{
    const size_t capacity = d->capacity;
    size_t moved = 0;
    while (d->size > DICT_SIZE_MIN && 8 * d->count < d->size && moved < MERGED_NODES_MAX) {
        d->size--;
        moved += move_nodes(d, d->size);
        if (d->size == d->capacity / 2)
            d->capacity = d->size;
    }
    if (d->capacity != capacity)
        d->slots = xrealloc(d->slots, d->capacity * sizeof(*d->slots));
}

void dict_add(struct dict *d, struct dict_node *node)
{
    if (d->count >= d->size)
        grow(d);
    else
        dict_shrink(d);
    node->hash = siphash(d->key, d->name(node));
    push(d, node);
    d->count++;
}

void dict_remove(struct dict *d, struct dict_node *node)
{
    struct dict_node **at = slot_of(d, node->hash);
    while (*at != node) {
        CHECK(*at != NULL);
        at = &(*at)->next;
    }
    *at = node->next;
    d->count--;
    /* No resize: a walk may remove what it meets. */
}

static struct dict_node *first_from(const struct dict *d, size_t slot)
{
    for (size_t i = slot; i < d->size; i++)
        if (d->slots[i] != NULL)
            return d->slots[i];
    return NULL;
}

struct dict_node *dict_first(const struct dict *d)
{
    return first_from(d, 0);
}

struct dict_node *dict_next(const struct dict *d, const struct dict_node *node)
{
    if (node->next != NULL)
        return node->next;
    return first_from(d, place_of(d, node->hash) + 1);
}

struct dict_node *dict_near(const struct dict *d, uint64_t chance)
{
    if (d->count == 0)
        return NULL;
    struct dict_node *node = first_from(d, place_of(d, chance));
    return node != NULL ? node : dict_first(d);
}
