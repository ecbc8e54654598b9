/* kv_window.c -- see kv_window.h. */

#include "kv/kv_window.h"

#include <stdlib.h>

#include "base/panic.h"

static_assert(WINDOW_BYTES <= UINT16_MAX, "struct window_row");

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

void window_edge_behind(struct buf *edge, struct bytes key, bool forward)
{
    buf_set(edge, key);
    if (forward)
        buf_append_u8(edge, 0);
}

void window_draft_begin(struct window_draft *d, struct bytes edge, bool forward)
{
    buf_set(&d->near, edge);
    buf_reset(&d->data);
    buf_reset(&d->rows);
    d->count = 0;
    d->forward = forward;
}

bool window_draft_add(struct window_draft *d, struct bytes key, struct bytes value)
{
    const bool is_large = d->takes_large && d->count < LARGE_WINDOW_ROWS;
    if (d->count == WINDOW_ROWS ||
        d->data.size + key.size + value.size > (is_large ? UINT16_MAX : WINDOW_BYTES))
        return false;
    const struct window_row row = {(uint16_t)d->data.size, (uint16_t)key.size,
                                   (uint16_t)value.size};
    buf_append(&d->rows, &row, sizeof(row));
    buf_append_bytes(&d->data, key);
    buf_append_bytes(&d->data, value);
    d->count++;
    return true;
}

void window_draft_clear(struct window_draft *d)
{
    buf_clear(&d->near);
    buf_clear(&d->data);
    buf_clear(&d->rows);
}

static struct window_row draft_row(const struct window_draft *d, uint32_t n)
{
    struct window_row row;
    memcpy(&row, buf_data(&d->rows) + n * sizeof(row), sizeof(row));
    return row;
}

static struct bytes put(uint8_t **to, struct bytes bytes)
{
    if (bytes.size > 0)
        memcpy(*to, bytes.data, bytes.size);
    *to += bytes.size;
    return bytes_of(*to - bytes.size, bytes.size);
}

/* All but its rows[]. Its data come in two parts. */
static struct window *window_new(struct kv_range range, uint32_t count, struct bytes first,
                                 struct bytes second)
{
    const size_t bounds = range.from.size + range.to.size, data = first.size + second.size;
    if (count > WINDOW_ROWS || bounds > WINDOW_BYTES || bytes_compare(range.from, range.to) >= 0)
        return NULL;
    const size_t head = sizeof(struct window) + count * sizeof(struct window_row);
    struct window *w = xmalloc(head + bounds + data);
    *w = (struct window){.bytes = head + bounds + data, .references = 1, .count = count};
    uint8_t *to = (uint8_t *)w + head;
    w->range.from = put(&to, range.from);
    w->range.to = put(&to, range.to);
    w->data = to;
    put(&to, first);
    put(&to, second);
    return w;
}

static struct bytes data_of(const struct window *w)
{
    return bytes_of(w->data, (size_t)((const uint8_t *)w + w->bytes - w->data));
}

struct window *window_up_to(const struct window_draft *d, struct bytes edge)
{
    const struct bytes near = buf_bytes(&d->near);
    const struct kv_range range = {d->forward ? near : edge, d->forward ? edge : near};
    struct window *w = window_new(range, d->count, buf_bytes(&d->data), BYTES_NONE);
    for (uint32_t n = 0; w != NULL && n < d->count; n++)
        w->rows[d->forward ? n : d->count - 1 - n] = draft_row(d, n);
    return w;
}

struct window *window_of_rows(const struct window_draft *d)
{
    if (d->count == 0)
        return NULL;
    const struct window_row last = draft_row(d, d->count - 1);
    struct buf edge = {0};
    window_edge_behind(&edge, bytes_of(buf_data(&d->data) + last.at, last.key_size), d->forward);
    struct window *w = window_up_to(d, buf_bytes(&edge));
    buf_clear(&edge);
    return w;
}

struct window *window_join(const struct window *low, const struct window *high)
{
    if (!bytes_equal(low->range.to, high->range.from) ||
        data_of(low).size + data_of(high).size > WINDOW_BYTES)
        return NULL;
    const struct kv_range range = {low->range.from, high->range.to};
    struct window *w = window_new(range, low->count + high->count, data_of(low), data_of(high));
    if (w == NULL)
        return NULL;
    memcpy(w->rows, low->rows, low->count * sizeof(w->rows[0]));
    for (uint32_t n = 0; n < high->count; n++) {
        w->rows[low->count + n] = high->rows[n];
        w->rows[low->count + n].at = (uint16_t)(data_of(low).size + high->rows[n].at);
    }
    return w;
}

static struct window *read_rows(struct window_draft *d, struct kv_iterator *i, struct bytes bound)
{
    uint64_t passed = 0;
    for (bool is_row = window_seek(i, buf_bytes(&d->near), d->forward, &passed); is_row;) {
        if (!window_draft_add(d, kv_iterator_key(i), kv_iterator_value(i)) ||
            d->count == WINDOW_ROWS || passed > KV_NEAR_ROWS)
            return window_of_rows(d);
        is_row = d->forward ? kv_iterator_next(i) : kv_iterator_prev(i);
        passed += kv_iterator_passed(i);
    }
    const enum status status = kv_iterator_status(i, NULL);
    if (status == STATUS_OK)
        return window_up_to(d, bound);
    return status == STATUS_BUSY ? window_of_rows(d) : NULL;
}

struct window *window_read(struct kv *kv, struct kv_range bounds, struct bytes edge, bool forward)
{
    struct window_draft d = {0};
    struct kv_iterator *i = kv_iterate_near(kv, bounds);
    window_draft_begin(&d, edge, forward);
    struct window *w = read_rows(&d, i, forward ? bounds.to : bounds.from);
    kv_iterator_free(i);
    window_draft_clear(&d);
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
        if (bytes_compare(window_key(w, middle), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
