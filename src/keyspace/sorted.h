/* sorted.h -- a set of nodes in the order of their keys, which costs a pointer until it is walked.
 *
 *     add:   pending [ n n n ] -> [ n n n n ]   a pile, O(1)
 *     walk:  sort the pile, insert each into the chunks, or merge if they are many:
 *
 *            chunks  [ 3 5 8 ] [ 12 13 ] [ 20 27 ]        up to SORTED_CHUNK items each
 *
 * An item has the first bytes in which keys differ, so that hardly any key is looked at, which lie
 * all over the memory.
 *
 * Nodes are taken out only where a walk or cache_reclaim() comes to them;
 * a set is dropped as a whole. */

#ifndef KEYSPACE_SORTED_H
#define KEYSPACE_SORTED_H

#include "keyspace/key_sort.h"

#define SORTED_CHUNK 256

struct sorted_chunk {
    uint32_t count, capacity; /* the only chunk of a small set is small */
    struct sorted_item items[];
};

/* Pointers to nodes, the last one added on top. */
struct pile_part {
    struct pile_part *below;
    size_t capacity;
    struct table_node *nodes[];
};

struct pile {
    struct pile_part *top;
    uint32_t count, capacity; /* of the top, which is not empty; those below are full */
};

static inline size_t pile_part_count(const struct pile *p, const struct pile_part *part)
{
    return part == p->top ? p->count : part->capacity;
}

void pile_add(struct pile *p, struct table_node *n);
struct table_node *pile_take(struct pile *p); /* NULL: it is empty */
void pile_drop_part(struct pile *p);    /* the one on top, of one that is not empty */
void pile_clear(struct pile *p);        /* the nodes are the caller's */
size_t pile_count(const struct pile *p);

/* Down a pile. Meanwhile nodes may be added, and those that it has come by removed. */
struct pile_walk {
    struct pile_part *part; /* NULL: at the end */
    size_t left;            /* of its nodes */
};

static inline struct pile_walk pile_walk(const struct pile *p)
{
    return (struct pile_walk){p->top, p->count};
}

struct table_node **pile_walk_next(struct pile_walk *w);
void pile_remove(struct pile *p, struct table_node **place); /* the top node takes its place */
/* The others keep their order. */
void pile_remove_if(struct pile *p, bool (*goes)(struct table_node *n));

struct sorted {
    struct pile pending;
    struct sorted_chunk **chunks;
    size_t chunk_count, chunk_capacity;
    uint64_t changes; /* of the chunks: positions of before are stale */
    size_t common;    /* bytes with which all keys begin */
    bool is_scattered; /* nodes have come in no order */
};

/* Where a walk stands: at chunks[chunk]->items[slot]. */
struct sorted_position {
    size_t chunk, slot;
};

void sorted_clear(struct sorted *s); /* the nodes are the caller's */

static inline void sorted_add(struct sorted *s, struct table_node *n)
{
    pile_add(&s->pending, n);
}

/* Something is about to be added: the memory is to bring where it goes. */
static inline void sorted_ask(const struct sorted *s)
{
    if (s->pending.top != NULL)
        prefetch(&s->pending.top->nodes[s->pending.count]);
}

/* Sorts in what was added. Keys differ, and lie key_offset behind the nodes' starts. */
void sorted_settle(struct sorted *s, size_t key_offset);
/* The same every few hundred nodes, as long as they come in order. That costs next to nothing while
 * the processor has them cached, and spares the first walk of a long list or stream a pause. */
void sorted_keep_up(struct sorted *s, size_t key_offset);

/* The first node >= key, which begins like all; may be the end. Pending ones do not count. */
struct sorted_position sorted_seek(const struct sorted *s, struct bytes key, size_t key_offset);

/* Takes out count nodes of one chunk, from p on. */
void sorted_remove(struct sorted *s, struct sorted_position p, size_t count);

/* The node at p, NULL at the end. */
static inline struct table_node *sorted_at(const struct sorted *s, struct sorted_position p)
{
    return p.chunk < s->chunk_count ? s->chunks[p.chunk]->items[p.slot].node : NULL;
}

static inline struct sorted_position sorted_next(const struct sorted *s, struct sorted_position p)
{
    if (++p.slot < s->chunks[p.chunk]->count)
        return p;
    return (struct sorted_position){p.chunk + 1, 0};
}

/* False at the first; p may be the end. */
static inline bool sorted_step_back(const struct sorted *s, struct sorted_position *p)
{
    if (p->slot > 0) {
        p->slot--;
        return true;
    }
    if (p->chunk == 0)
        return false;
    p->chunk--;
    p->slot = s->chunks[p->chunk]->count - 1;
    return true;
}

#endif
