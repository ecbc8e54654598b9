/* kv_window_set.h -- windows by their ranges, of which no two overlap, in bounded memory. */

#ifndef KV_KV_WINDOW_SET_H
#define KV_KV_WINDOW_SET_H

#include "kv/kv_window.h"

struct window_set {
    void *tree;         /* of tsearch() */
    struct queue clock; /* the first one goes next, unless it was used */
    size_t bytes, bytes_max;
};

void window_set_init(struct window_set *s, size_t bytes_max);
void window_set_clear(struct window_set *s);

/* The window in which a walk from edge begins, or else the first that it comes to; NULL: none.
 * Borrowed until the set changes. */
struct window *window_set_ahead(const struct window_set *s, struct bytes edge, bool forward);

/* Takes the reference; NULL is fine. Windows that it overlaps are dropped; small neighbours become
 * one. */
void window_set_add(struct window_set *s, struct window *w);

/* A slice of the way down to bytes_max. */
void window_set_trim(struct window_set *s);

#endif
