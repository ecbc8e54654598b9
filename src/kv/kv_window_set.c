/* kv_window_set.c -- see kv_window_set.h. */

#include "kv/kv_window_set.h"

#include <search.h>

#include "base/panic.h"

#define NODE_BYTES 32 /* of the tree, for each window */
#define DROPS_MAX 512 /* of a slice: so many of the smallest windows make room for the largest */
#define SECOND_CHANCES_MAX 512

struct search {
    struct bytes edge;
    bool forward;
    const void **nearest;
};

/* A search from the root comes by both neighbours of a place, each as the last on its side. */
static int compare_edge(const void *sought, const void *window)
{
    const struct search *s = sought;
    const struct window *w = window;
    const struct bytes far = s->forward ? w->range.to : w->range.from;
    const bool is_lower = window_is_below(far, s->edge, s->forward);
    if (is_lower != s->forward)
        *s->nearest = window;
    return is_lower ? 1 : -1;
}

static int compare_windows(const void *a, const void *b)
{
    const struct window *left = a, *right = b;
    return bytes_compare(left->range.from, right->range.from);
}

struct window *window_set_ahead(const struct window_set *s, struct bytes edge, bool forward)
{
    const void *nearest = NULL;
    const struct search search = {edge, forward, &nearest};
    (void)tfind(&search, &s->tree, compare_edge);
    return (struct window *)nearest;
}

static struct window *oldest(const struct window_set *s)
{
    return container_of(queue_first(&s->clock), struct window, node);
}

static void drop(struct window_set *s, struct window *w)
{
    tdelete(w, &s->tree, compare_windows);
    queue_remove(&w->node);
    s->bytes -= w->bytes + NODE_BYTES;
    window_unref(w);
}

void window_set_init(struct window_set *s, size_t bytes_max)
{
    *s = (struct window_set){.bytes_max = bytes_max};
    queue_init(&s->clock);
}

void window_set_clear(struct window_set *s)
{
    while (s->bytes > 0)
        drop(s, oldest(s));
}

void window_set_trim(struct window_set *s)
{
    for (int drops = 0, chances = 0; s->bytes > s->bytes_max && drops < DROPS_MAX;) {
        struct window *w = oldest(s);
        if (w->is_used && chances++ < SECOND_CHANCES_MAX) {
            w->is_used = false;
            queue_remove(&w->node);
            queue_push_back(&s->clock, &w->node);
        } else {
            drop(s, w);
            drops++;
        }
    }
}

/* Returns w, or what takes the place of both. */
static struct window *join(struct window_set *s, struct window *w, struct window *neighbour)
{
    if (neighbour == NULL)
        return w;
    struct window *both =
        compare_windows(w, neighbour) < 0 ? window_join(w, neighbour) : window_join(neighbour, w);
    if (both == NULL)
        return w;
    both->is_used = w->is_used || neighbour->is_used;
    both->has_deleted = w->has_deleted || neighbour->has_deleted;
    both->lap = MAX(w->lap, neighbour->lap);
    drop(s, neighbour);
    window_unref(w);
    return both;
}

void window_set_add(struct window_set *s, struct window *w)
{
    if (w == NULL)
        return;
    struct window *higher = window_set_ahead(s, w->range.from, true);
    while (higher != NULL && bytes_compare(higher->range.from, w->range.to) < 0) {
        drop(s, higher);
        higher = window_set_ahead(s, w->range.from, true);
    }
    w = join(s, w, higher);
    w = join(s, w, window_set_ahead(s, w->range.from, false));
    if (tsearch(w, &s->tree, compare_windows) == NULL)
        panic("out of memory");
    queue_push_back(&s->clock, &w->node);
    s->bytes += w->bytes + NODE_BYTES;
    window_set_trim(s);
}
