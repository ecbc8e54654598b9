/* object_join.c -- many look-ups in the order of the rows, as of SINTER: a merge join.
 *
 * A look-up in the store costs as much as ten steps of a walk, and the members of all large sets
 * are ordered by the same hash. So once look-ups have gone to the store, a walk goes along with
 * them, for as long as they come in order and close enough to each other.
 *
 * A packed set is searched from its front, so it gets an index once that has happened often. */

#include "keyspace/object_rows.h"

#include <stdlib.h>

#define MISSES_MIN 32
#define SEARCHES_MIN 8 /* cost about as much as making an index */
#define INDEXED_MIN 16 /* members */
#define STEPS_PER_LOOKUP 8
#define WALKS_MAX 16 /* at once: each holds blocks of the store */

struct join_walk {
    struct object_cursor cursor;
    struct buf asked;        /* the key of the last look-up */
    struct bytes key, value; /* the first row from there on, */
    bool is_row;             /* if there is one */
    uint64_t steps;          /* that it may take */
};

static void step(struct join_walk *w)
{
    w->is_row = cache_cursor_next(&w->cursor.rows, &w->key, &w->value);
}

static struct join_walk *begin_walk(struct object *o, struct bytes member)
{
    struct join_walk *w = xcalloc(1, sizeof(*w));
    w->steps = (uint64_t)MISSES_MIN * STEPS_PER_LOOKUP;
    buf_set(&w->asked, rows_key(o, SPACE_MEMBER, member));
    object_seek(o, &w->cursor, SPACE_MEMBER, member, FORWARD);
    step(w);
    o->keyspace->join_walks++;
    return w;
}

/* false: key lies behind it, or too far ahead. */
static bool walk_to(struct join_walk *w, struct bytes key)
{
    if (bytes_compare(key, buf_bytes(&w->asked)) < 0)
        return false;
    buf_set(&w->asked, key);
    for (w->steps += STEPS_PER_LOOKUP; w->is_row && bytes_compare(w->key, key) < 0; step(w))
        if (w->steps-- == 0)
            return false;
    return true;
}

bool object_join_get(struct object *o, struct object_join *j, struct bytes member,
                     struct bytes *value)
{
    struct keyspace *k = o->keyspace;
    if (object_is_packed(o) && o->count >= INDEXED_MIN && j->searches++ == SEARCHES_MIN)
        j->index = packed_index_new(o);
    if (j->index != NULL) {
        k->touched++;
        return packed_index_get(o, j->index, member, value);
    }
    if (j->misses == MISSES_MIN && member.size > 0) { /* no walk begins at an empty one */
        j->misses++;                                  /* once */
        j->walk = k->join_walks < WALKS_MAX ? begin_walk(o, member) : NULL;
    }
    if (j->walk != NULL && !walk_to(j->walk, rows_key(o, SPACE_MEMBER, member)))
        object_join_end(o, j);
    if (j->walk != NULL) {
        k->touched++; /* as of a look-up: nodes differ in what they have in memory */
        *value = j->walk->value;
        return j->walk->is_row && bytes_equal(j->walk->key, buf_bytes(&j->walk->asked));
    }
    const uint64_t misses = cache_misses(k->cache);
    const bool is_there = object_glance(o, SPACE_MEMBER, member, value);
    j->misses += cache_misses(k->cache) > misses;
    return is_there;
}

void object_join_end(struct object *o, struct object_join *j)
{
    free(j->index);
    j->index = NULL;
    if (j->walk == NULL)
        return;
    object_cursor_close(&j->walk->cursor);
    buf_clear(&j->walk->asked);
    free(j->walk);
    j->walk = NULL;
    o->keyspace->join_walks--;
}
