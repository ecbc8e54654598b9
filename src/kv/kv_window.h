/* kv_window.h -- one window of kv_windows.h: all rows of a range, which never change. */

#ifndef KV_KV_WINDOW_H
#define KV_KV_WINDOW_H

#include "kv/kv.h"

#define WINDOW_ROWS 128
#define WINDOW_BYTES ((size_t)16 << 10) /* of keys and values */

struct window {
    struct kv_range range;
    size_t bytes; /* of its memory */
    uint32_t references, count;
    bool is_used;
    struct window_row {
        struct bytes key, value;
    } rows[]; /* rising; all bytes follow them */
};

/* The rows from edge on, or those before it, within bounds and as far as they come cheaply. It has
 * one reference. NULL: nothing was learned, or a read failed. */
struct window *window_read(struct kv *kv, struct kv_range bounds, struct bytes edge, bool forward);
/* Of a range that is known to have no row. */
struct window *window_empty(struct kv_range range);
void window_unref(struct window *w); /* NULL is fine */
uint32_t window_count_before(const struct window *w, struct bytes key);

/* To the first row from edge on, or the last one before it. Adds to *passed. */
bool window_seek(struct kv_iterator *i, struct bytes edge, bool forward, uint64_t *passed);

#endif
