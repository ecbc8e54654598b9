/* write_window.h -- how many requests a connection may have in the log at once.
 *
 * All clients wait for what is in the log. So a pipeline whose requests walk over rows of the store
 * goes on as they are applied, with about one long read's work in flight (command/long_read.h).
 * Others are not held back. Work is in the unit of cache_store_work(). */

#ifndef SERVER_WRITE_WINDOW_H
#define SERVER_WRITE_WINDOW_H

#include "command/long_read.h"

#define WRITE_WINDOW_MIN 2        /* one is replicated while the other is applied */
#define WRITE_WINDOW_NARROW 64    /* requests, before anything is known of a pipeline */
#define WRITE_WINDOW_WALK_MIN 128 /* less work is that of look-ups, which node/prepare.c paces */
#define WRITE_WINDOW_SMOOTHING 16

struct write_window {
    uint32_t work; /* of a request, smoothed */
};

static inline bool write_window_is_full(const struct write_window *w, uint32_t in_flight)
{
    return in_flight >= WRITE_WINDOW_MIN && (uint64_t)in_flight * w->work >= LONG_READ_ROWS;
}

/* At the beginning of a pipeline that may wait for the disk. */
static inline void write_window_narrow(struct write_window *w)
{
    w->work = MAX(w->work, LONG_READ_ROWS / WRITE_WINDOW_NARROW);
}

/* A request was applied. */
static inline void write_window_note(struct write_window *w, uint64_t work)
{
    const uint32_t walked = work < WRITE_WINDOW_WALK_MIN ? 0 : (uint32_t)MIN(work, LONG_READ_ROWS);
    w->work = (w->work * (WRITE_WINDOW_SMOOTHING - 1) + walked) / WRITE_WINDOW_SMOOTHING;
}

#endif
