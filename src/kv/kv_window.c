/* kv_window.c -- see kv_window.h. */

#include "kv/kv_window.h"

#include <stdlib.h>

#include "base/panic.h"

struct draft {
    struct buf rows;   /* keys and values by buf_append_sized(), as they came */
    struct bytes near; /* what is known lies between these */
    struct buf far;
    uint32_t count;
    bool forward;
};

bool window_seek(struct kv_iterator *i, struct bytes edge, bool forward, uint64_t *passed)
{
    bool is_row = forward ? kv_iterator_seek(i, edge) : kv_iterator_seek_back(i, edge);
    *passed += kv_iterator_passed(i);
    if (is_row && !forward && bytes_equal(kv_iterator_key(i), edge)) {
        is_row = kv_iterator_prev(i);
        *passed += kv_iterator_passed(i);
    }
    return is_row;
}

static void set_far(struct draft *d, struct bytes key, bool is_behind_it)
{
    buf_reset(&d->far);
    buf_append_bytes(&d->far, key);
    if (is_behind_it)
        buf_append_u8(&d->far, 0);
}

/* false: an error. */
static bool read_rows(struct draft *d, struct kv_iterator *i, struct bytes bound)
{
    uint64_t passed = 0;
    for (bool is_row = window_seek(i, d->near, d->forward, &passed); is_row;) {
        const struct bytes key = kv_iterator_key(i), value = kv_iterator_value(i);
        if (d->rows.size + key.size + value.size > WINDOW_BYTES)
            return true;
        buf_append_sized(&d->rows, key);
        buf_append_sized(&d->rows, value);
        set_far(d, key, d->forward);
        if (++d->count == WINDOW_ROWS || passed > KV_NEAR_ROWS)
            return true;
        is_row = d->forward ? kv_iterator_next(i) : kv_iterator_prev(i);
        passed += kv_iterator_passed(i);
    }
    const enum status status = kv_iterator_status(i, NULL);
    if (status == STATUS_OK)
        set_far(d, bound, false);
    return status == STATUS_OK || status == STATUS_BUSY;
}

static struct window *finish(struct draft *d)
{
    buf_append_sized(&d->rows, d->forward ? d->near : buf_bytes(&d->far));
    buf_append_sized(&d->rows, d->forward ? buf_bytes(&d->far) : d->near);
    const size_t head = sizeof(struct window) + d->count * sizeof(struct window_row);
    struct window *w = xmalloc(head + d->rows.size);
    *w = (struct window){.bytes = head + d->rows.size, .references = 1, .count = d->count};
    uint8_t *copy = (uint8_t *)w + head;
    memcpy(copy, buf_data(&d->rows), d->rows.size);
    struct reader r;
    reader_init(&r, bytes_of(copy, d->rows.size));
    for (uint32_t n = 0; n < d->count; n++) {
        struct window_row *row = &w->rows[d->forward ? n : d->count - 1 - n];
        row->key = reader_sized(&r);
        row->value = reader_sized(&r);
    }
    w->range.from = reader_sized(&r);
    w->range.to = reader_sized(&r);
    return w;
}

struct window *window_read(struct kv *kv, struct kv_range bounds, struct bytes edge, bool forward)
{
    struct draft d = {.near = edge, .forward = forward};
    struct kv_iterator *i = kv_iterate_near(kv, bounds);
    set_far(&d, edge, false);
    const bool is_good = read_rows(&d, i, forward ? bounds.to : bounds.from) &&
                         !bytes_equal(buf_bytes(&d.far), edge);
    struct window *w = is_good ? finish(&d) : NULL;
    kv_iterator_free(i);
    buf_clear(&d.rows);
    buf_clear(&d.far);
    return w;
}

struct window *window_empty(struct kv_range range)
{
    struct draft d = {.near = range.from, .forward = true};
    set_far(&d, range.to, false);
    struct window *w = finish(&d);
    buf_clear(&d.rows);
    buf_clear(&d.far);
    return w;
}

void window_unref(struct window *w)
{
    if (w != NULL && --w->references == 0)
        free(w);
}

uint32_t window_count_before(const struct window *w, struct bytes key)
{
    uint32_t low = 0, high = w->count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (bytes_compare(w->rows[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
