/* kv_window.h -- one window of kv_windows.h: all rows of a range, which never change.
 *
 * A walk goes on from an edge, the place just before a key: forward to that key or a later one,
 * backward to an earlier one. */

#ifndef KV_KV_WINDOW_H
#define KV_KV_WINDOW_H

#include "base/queue.h"
#include "kv/kv.h"

#define WINDOW_ROWS 128
#define WINDOW_BYTES ((size_t)16 << 10) /* of keys and values; as much again of its bounds */
#define LARGE_WINDOW_ROWS 8 /* a draft that takes large rows has room for so many at least */
/* Copying a row of 40 KB into new memory takes as long as ten steps over it in the store. */
#define LARGE_ROW_BYTES_MAX ((size_t)UINT16_MAX / LARGE_WINDOW_ROWS)

struct window {
    struct kv_range range;
    struct queue_node node; /* in its set */
    const uint8_t *data;    /* keys and values */
    size_t bytes;           /* of its memory */
    uint32_t references, count;
    uint32_t lap; /* in which it was last counted as reused; 0: never */
    bool is_used;
    bool has_deleted; /* many rows, which a seek in the database would come over again */
    struct window_row {
        uint16_t at, key_size, value_size;
    } rows[]; /* rising */
};

static inline struct bytes window_key(const struct window *w, uint32_t n)
{
    return bytes_of(w->data + w->rows[n].at, w->rows[n].key_size);
}

static inline struct bytes window_value(const struct window *w, uint32_t n)
{
    return bytes_of(w->data + w->rows[n].at + w->rows[n].key_size, w->rows[n].value_size);
}

/* The bound of a range is below where a walk from edge goes first. */
static inline bool window_is_below(struct bytes bound, struct bytes edge, bool forward)
{
    return bytes_compare(bound, edge) < (forward ? 1 : 0);
}

/* Where a walk stands when it has passed key. */
void window_edge_behind(struct buf *edge, struct bytes key, bool forward);

/* The rows that a walk has met since an edge. { 0 } is one that has not begun. */
struct window_draft {
    struct buf near, data, rows;
    uint32_t count;
    bool forward, takes_large;
};

void window_draft_begin(struct window_draft *d, struct bytes edge, bool forward);
/* false: it does not fit. */
bool window_draft_add(struct window_draft *d, struct bytes key, struct bytes value);
void window_draft_clear(struct window_draft *d);

/* New windows have one reference. NULL: it would tell nothing, or be too large. */

/* Up to the last row; or to an edge before which there is no other. */
struct window *window_of_rows(const struct window_draft *d);
struct window *window_up_to(const struct window_draft *d, struct bytes edge);
/* Also NULL unless high begins where low ends. */
struct window *window_join(const struct window *low, const struct window *high);
/* The rows from edge on, or those before it, within bounds and as far as they come cheaply. Also
 * NULL if a read failed. */
struct window *window_read(struct kv *kv, struct kv_range bounds, struct bytes edge, bool forward);

void window_unref(struct window *w); /* NULL is fine */
uint32_t window_count_before(const struct window *w, struct bytes key);

/* To the first row from edge on, or the last one before it. Adds to *passed. */
bool window_seek(struct kv_iterator *i, struct bytes edge, bool forward, uint64_t *passed);

#endif
