/* kv_windows.c -- see kv_windows.h. */

#include "kv/kv_windows.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/panic.h"
#include "kv/kv_backend.h"
#include "kv/kv_window_set.h"

#define PLACES 1024 /* whose seeks are counted */
#define HOT_SEEKS 4 /* earn a window, which costs about as much as they did */
#define SEEK_ROWS (WINDOW_ROWS / HOT_SEEKS)
#define COPY_ROWS_MIN 8 /* smaller windows cost more than they save */
#define COPY_EVERY 17 /* seeks, without room; a prime, so that the walks of a command take turns */
#define ROW_BYTES_MAX (WINDOW_BYTES / 8) /* larger rows are not read ahead */
/* Deleted rows that earn an empty one. window_read() counts their older versions too. */
#define EMPTY_ROWS (KV_NEAR_ROWS / 4)

struct kv_windows {
    struct kv *kv;
    struct window_set set;
    size_t walks, seeks, reused_bytes;
    uint32_t lap;
    struct place {
        uint32_t hash, seeks;
    } places[PLACES];
};

struct walk {
    struct kv_iterator base;
    struct kv_windows *all;
    struct kv_range range;
    struct window *window; /* that has its row; NULL: below has, or it has none */
    uint32_t at;
    struct kv_iterator *below; /* NULL until it is needed */
    bool is_near, is_sparse, is_on_row_below;
    uint32_t seeks; /* of the place where below began; its last row inherits them */
    uint32_t steps; /* of below since then */
    uint64_t passed;
    struct buf edge;
    bool forward;         /* of the last seek of below */
    struct window *ahead; /* where the walk leaves below again; NULL: nowhere */
    bool ends_ahead;      /* below was made for that seek, and ends there */
    struct window_draft draft;
    enum {
        COPY_NONE,
        COPY_SEEK, /* dropped unless it comes to COPY_ROWS_MIN */
        COPY_ROWS,
        COPY_DELETED, /* kept even without rows */
    } copy;
};

struct kv_windows *kv_windows_new(struct kv *kv, size_t bytes_max)
{
    struct kv_windows *all = xcalloc(1, sizeof(*all));
    all->kv = kv;
    all->lap = 1;
    window_set_init(&all->set, bytes_max);
    return all;
}

void kv_windows_free(struct kv_windows *all)
{
    if (all == NULL)
        return;
    CHECK(all->walks == 0);
    window_set_clear(&all->set);
    free(all);
}

size_t kv_windows_bytes(const struct kv_windows *all)
{
    return all->set.bytes;
}

size_t kv_windows_reused_bytes(const struct kv_windows *all)
{
    return MIN(all->reused_bytes, all->set.bytes);
}

void kv_windows_begin_lap(struct kv_windows *all)
{
    all->lap++;
    all->reused_bytes = 0;
}

static void note_use(struct kv_windows *all, struct window *window)
{
    if (window->lap != all->lap)
        all->reused_bytes += window->bytes;
    window->lap = all->lap;
    window->is_used = true;
}

void kv_windows_resize(struct kv_windows *all, size_t bytes_max)
{
    all->set.bytes_max = bytes_max;
    window_set_trim(&all->set);
}

static bool is_within(struct kv_range range, struct bytes edge, bool forward)
{
    return window_is_below(range.from, edge, forward) && !window_is_below(range.to, edge, forward);
}

/* Where a walk comes into it. */
static struct bytes entry_of(struct kv_range range, bool forward)
{
    return forward ? range.from : range.to;
}

/* --- which places are hot --------------------------------------------------------------------- */

/* Without the last byte: a reader of a queue goes on at the successor of its last key. */
static uint32_t place_of(struct bytes key)
{
    return crc32c(0, bytes_of(key.data, MIN(key.size - (key.size > 0), ROW_BYTES_MAX)));
}

static uint32_t seeks_at(const struct kv_windows *all, uint32_t hash)
{
    const struct place *p = &all->places[hash % PLACES];
    return p->hash == hash ? p->seeks : 0;
}

static void set_seeks(struct kv_windows *all, uint32_t hash, uint32_t seeks)
{
    all->places[hash % PLACES] = (struct place){hash, seeks};
}

/* From edge to the next window at most; small ones give way. */
static void read_window(struct walk *w, struct bytes edge, bool forward)
{
    const struct window *ahead = window_set_ahead(&w->all->set, edge, forward);
    struct kv_range bounds = w->range;
    if (ahead != NULL && is_within(ahead->range, edge, forward))
        return;
    if (ahead != NULL && (ahead->count == 0 || ahead->count >= SEEK_ROWS || ahead->has_deleted) &&
        is_within(bounds, entry_of(ahead->range, forward), forward))
        *(forward ? &bounds.to : &bounds.from) = entry_of(ahead->range, forward);
    struct window *window = window_read(w->all->kv, bounds, edge, forward);
    if (window == NULL) /* who needs rows that cannot be read will meet the error */
        return;
    window->is_used = true;
    window->lap = w->all->lap;
    window_set_add(&w->all->set, window);
}

/* true: the place has earned a window. */
static bool count_seek(struct walk *w, struct bytes edge, bool forward)
{
    const struct bytes key = w->is_on_row_below ? kv_iterator_key(w->below) : w->range.to;
    const size_t value_size = w->is_on_row_below ? kv_iterator_value(w->below).size : 0;
    const uint32_t from = place_of(edge), to = place_of(key);
    const uint32_t before = seeks_at(w->all, from), there = seeks_at(w->all, to);
    w->seeks = (MAX(before, there) + 1) % HOT_SEEKS;
    w->steps = 0;
    set_seeks(w->all, to, w->seeks);
    if (before > 0)
        set_seeks(w->all, from, w->seeks);
    if (w->seeks > 0 || edge.size + key.size + value_size > ROW_BYTES_MAX)
        return false;
    read_window(w, edge, forward);
    /* Who looks back mostly does so from a key that rises, such as an id. */
    if (!forward && !bytes_equal(edge, w->range.to))
        read_window(w, edge, true);
    return true;
}

/* To where the next walk of a queue will ask the database: at this one's last row, or behind its
 * copy. */
static void pass_seeks_on(struct walk *w, struct bytes last)
{
    if (w->steps > 0)
        set_seeks(w->all, place_of(last), w->seeks);
    if (w->copy == COPY_ROWS && w->forward && last.size <= ROW_BYTES_MAX)
        set_seeks(w->all, crc32c(0, last), w->seeks);
}

/* --- copies of what a walk reads -------------------------------------------------------------- */

/* Evictions leave less than one window free. */
static bool has_room(const struct kv_windows *all)
{
    return all->set.bytes + 2 * WINDOW_BYTES <= all->set.bytes_max;
}

/* They save less time for their memory, so they displace nothing. */
static bool has_room_for_large(const struct kv_windows *all)
{
    return all->set.bytes + 3 * LARGE_WINDOW_ROWS * LARGE_ROW_BYTES_MAX <= all->set.bytes_max;
}

static void keep(struct walk *w, struct window *window)
{
    if (window != NULL)
        window->is_used = window->has_deleted = w->copy == COPY_DELETED;
    window_set_add(&w->all->set, window);
    w->copy = COPY_NONE;
}

static void copy_row(struct walk *w, struct bytes key, struct bytes value)
{
    w->draft.takes_large = has_room_for_large(w->all);
    const bool is_kept =
        key.size + value.size <= (w->draft.takes_large ? LARGE_ROW_BYTES_MAX : ROW_BYTES_MAX);
    if (is_kept && window_draft_add(&w->draft, key, value))
        return;
    window_edge_behind(&w->edge, key, !w->forward);
    const bool is_of_use = w->copy == COPY_DELETED || (w->copy == COPY_ROWS && w->draft.count > 0);
    keep(w, is_of_use ? window_up_to(&w->draft, buf_bytes(&w->edge)) : NULL);
    if (w->is_sparse || !has_room(w->all))
        return;
    w->copy = COPY_ROWS;
    if (!is_kept)
        window_edge_behind(&w->edge, key, w->forward);
    window_draft_begin(&w->draft, buf_bytes(&w->edge), w->forward);
    if (is_kept)
        window_draft_add(&w->draft, key, value);
}

static void forget_ahead(struct walk *w)
{
    window_unref(w->ahead);
    w->ahead = NULL;
}

static void end_copy(struct walk *w)
{
    keep(w, w->copy >= COPY_ROWS ? window_of_rows(&w->draft) : NULL);
    forget_ahead(w);
}

/* After each move of below. true: it has come to a window, and the walk goes on from w->edge. */
static bool meets_window(struct walk *w)
{
    if (w->copy == COPY_NONE && w->ahead == NULL)
        return false;
    const struct bytes end =
        w->ahead != NULL ? entry_of(w->ahead->range, w->forward) : entry_of(w->range, !w->forward);
    if (w->is_on_row_below) {
        const struct bytes key = kv_iterator_key(w->below);
        if (w->ahead == NULL || window_is_below(end, key, true) != w->forward) {
            if (w->copy != COPY_NONE)
                copy_row(w, key, kv_iterator_value(w->below));
            return false;
        }
    } else if (kv_iterator_status(w->below, NULL) != STATUS_OK) {
        return false;
    }
    const bool meets = w->is_on_row_below || w->ends_ahead;
    const bool is_of_use = w->copy >= COPY_ROWS || (w->copy == COPY_SEEK && meets);
    keep(w, is_of_use ? window_up_to(&w->draft, end) : NULL);
    buf_set(&w->edge, end);
    forget_ahead(w);
    w->is_on_row_below = false;
    return meets;
}

/* --- walks ------------------------------------------------------------------------------------ */

static struct walk *walk_of(struct kv_iterator *i)
{
    return container_of(i, struct walk, base);
}

static const struct walk *const_walk_of(const struct kv_iterator *i)
{
    return (const struct walk *)(const void *)i; /* base is its first member */
}

static void leave_row(struct walk *w)
{
    const bool is_short = w->steps < SEEK_ROWS; /* in long steps each window is used once */
    if (w->is_on_row_below && is_short && !w->is_sparse)
        pass_seeks_on(w, kv_iterator_key(w->below));
    end_copy(w);
    w->is_on_row_below = false;
    window_unref(w->window);
    w->window = NULL;
}

static void watch_ahead(struct walk *w, struct window *ahead)
{
    w->ahead = ahead;
    ahead->references++;
}

/* A move ends only at a row or a bound. So deleted rows that the window ahead has get a bound. */
static void open_below(struct walk *w, struct window *ahead, bool forward)
{
    const bool ends_ahead = ahead != NULL && ahead->has_deleted;
    struct kv_range bounds = w->range;
    if (w->below != NULL && !w->ends_ahead && !ends_ahead)
        return;
    if (ends_ahead) {
        *(forward ? &bounds.to : &bounds.from) = entry_of(ahead->range, forward);
        watch_ahead(w, ahead);
    }
    kv_iterator_free(w->below);
    w->below = (w->is_near ? kv_iterate_near : kv_iterate)(w->all->kv, bounds);
    w->ends_ahead = ends_ahead;
}

/* From w->edge, which is in no window; ahead: the next one. */
static void seek_below(struct walk *w, struct window *ahead, bool forward, bool goes_on)
{
    const struct bytes edge = buf_bytes(&w->edge);
    uint64_t passed = 0;
    if (ahead != NULL && !is_within(w->range, entry_of(ahead->range, forward), forward))
        ahead = NULL;
    open_below(w, ahead, forward);
    w->is_on_row_below = window_seek(w->below, edge, forward, &passed);
    w->passed += passed;
    w->forward = forward;
    if (passed >= EMPTY_ROWS)
        w->copy = COPY_DELETED;
    else if (w->is_sparse)
        w->copy = COPY_NONE;
    else if (count_seek(w, edge, forward))
        return; /* ahead may be gone */
    else if (has_room(w->all) || ++w->all->seeks % COPY_EVERY == 0)
        w->copy = goes_on ? COPY_ROWS : COPY_SEEK;
    if (w->copy != COPY_NONE)
        window_draft_begin(&w->draft, edge, forward);
    if (ahead == NULL || w->ends_ahead)
        return;
    if (w->copy != COPY_NONE || ahead->count >= SEEK_ROWS) /* behind it comes another seek */
        watch_ahead(w, ahead);
}

/* goes_on: from a row, by a step. */
static bool go_from_edge(struct walk *w, bool forward, bool goes_on)
{
    leave_row(w);
    w->passed = goes_on ? w->passed : 0;
    while (is_within(w->range, buf_bytes(&w->edge), forward)) {
        struct window *window = window_set_ahead(&w->all->set, buf_bytes(&w->edge), forward);
        if (window == NULL || !is_within(window->range, buf_bytes(&w->edge), forward)) {
            seek_below(w, window, forward, goes_on);
            if (meets_window(w))
                continue;
            return w->is_on_row_below;
        }
        note_use(w->all, window);
        const uint32_t before = window_count_before(window, buf_bytes(&w->edge));
        if (forward ? before < window->count : before > 0) {
            w->at = forward ? before : before - 1;
            w->window = window;
            window->references++;
            return is_within(w->range, window_key(window, w->at), true);
        }
        buf_set(&w->edge, entry_of(window->range, !forward));
    }
    return false;
}

static bool step_below(struct walk *w, bool forward)
{
    if (forward != w->forward && w->ends_ahead) { /* it may turn again, and go past that end */
        window_edge_behind(&w->edge, kv_iterator_key(w->below), forward);
        return go_from_edge(w, forward, false);
    }
    if (forward != w->forward)
        end_copy(w);
    else if (w->copy == COPY_SEEK && w->draft.count + 1 >= COPY_ROWS_MIN)
        w->copy = COPY_ROWS;
    w->is_on_row_below = forward ? kv_iterator_next(w->below) : kv_iterator_prev(w->below);
    w->passed = kv_iterator_passed(w->below);
    w->steps++;
    return meets_window(w) ? go_from_edge(w, forward, true) : w->is_on_row_below;
}

static bool step(struct walk *w, bool forward)
{
    const struct window *window = w->window;
    if (window == NULL)
        return step_below(w, forward);
    w->passed = 0;
    if (forward ? w->at + 1 < window->count : w->at > 0) {
        w->at = forward ? w->at + 1 : w->at - 1;
        const struct bytes end = entry_of(w->range, !forward);
        return window_is_below(end, window_key(window, w->at), true) != forward;
    }
    buf_set(&w->edge, entry_of(window->range, !forward));
    return go_from_edge(w, forward, true);
}

static uint32_t rows_ahead(const struct walk *w, bool forward, uint64_t count, struct bytes stop)
{
    const struct window *window = w->window;
    if (window == NULL)
        return 0;
    const struct bytes end = entry_of(w->range, !forward);
    uint32_t low = 0, high = (uint32_t)MIN(count, forward ? window->count - 1 - w->at : w->at);
    for (uint32_t steps = high; low < high; steps = (low + high + 1) / 2) {
        const struct bytes key = window_key(window, forward ? w->at + steps : w->at - steps);
        if ((stop.size == 0 || window_is_below(stop, key, forward) != forward) &&
            window_is_below(end, key, true) != forward)
            low = steps;
        else
            high = steps - 1;
    }
    return low;
}

uint32_t kv_windows_leap(struct kv_iterator *i, bool forward, struct kv_leap leap)
{
    struct walk *w = walk_of(i);
    uint32_t rows = rows_ahead(w, forward, leap.count, leap.stop);
    for (uint32_t n = 1; leap.wanted != NULL && n <= rows; n++)
        if (bytes_equal(window_value(w->window, forward ? w->at + n : w->at - n), *leap.wanted))
            rows = n - 1;
    w->at = forward ? w->at + rows : w->at - rows;
    return rows;
}

bool kv_windows_have_row(struct kv_iterator *i)
{
    return walk_of(i)->window != NULL;
}

bool kv_windows_key_ahead(struct kv_iterator *i, uint32_t rows, struct bytes *key)
{
    const struct walk *w = walk_of(i);
    if (w->window == NULL || rows >= w->window->count - w->at)
        return false;
    *key = window_key(w->window, w->at + rows);
    return true;
}

static bool walk_seek(struct kv_iterator *i, struct bytes key)
{
    struct walk *w = walk_of(i);
    buf_set(&w->edge, bytes_compare(key, w->range.from) < 0 ? w->range.from : key);
    return go_from_edge(w, true, false);
}

static bool walk_seek_back(struct kv_iterator *i, struct bytes key)
{
    struct walk *w = walk_of(i);
    if (bytes_compare(key, w->range.to) < 0)
        window_edge_behind(&w->edge, key, true);
    else
        buf_set(&w->edge, w->range.to);
    return go_from_edge(w, false, false);
}

static bool walk_first(struct kv_iterator *i)
{
    return walk_seek(i, walk_of(i)->range.from);
}

static bool walk_last(struct kv_iterator *i)
{
    return walk_seek_back(i, walk_of(i)->range.to);
}

static bool walk_next(struct kv_iterator *i)
{
    return step(walk_of(i), true);
}

static bool walk_prev(struct kv_iterator *i)
{
    return step(walk_of(i), false);
}

static struct bytes walk_key(const struct kv_iterator *i)
{
    const struct walk *w = const_walk_of(i);
    return w->window != NULL ? window_key(w->window, w->at) : kv_iterator_key(w->below);
}

static struct bytes walk_value(const struct kv_iterator *i)
{
    const struct walk *w = const_walk_of(i);
    return w->window != NULL ? window_value(w->window, w->at) : kv_iterator_value(w->below);
}

static uint64_t walk_passed(const struct kv_iterator *i)
{
    return const_walk_of(i)->passed;
}

static enum status walk_status(const struct kv_iterator *i, struct error *e)
{
    const struct walk *w = const_walk_of(i);
    return w->below == NULL ? STATUS_OK : kv_iterator_status(w->below, e);
}

static void walk_free(struct kv_iterator *i)
{
    struct walk *w = walk_of(i);
    leave_row(w);
    kv_iterator_free(w->below);
    buf_clear(&w->edge);
    window_draft_clear(&w->draft);
    w->all->walks--;
    free(w);
}

struct kv_iterator *kv_windows_iterate(struct kv_windows *all, struct kv_range range)
{
    static const struct kv_ops ops = {
        .first = walk_first,
        .last = walk_last,
        .seek = walk_seek,
        .seek_back = walk_seek_back,
        .next = walk_next,
        .prev = walk_prev,
        .key = walk_key,
        .value = walk_value,
        .passed = walk_passed,
        .status = walk_status,
        .free = walk_free,
    };
    CHECK(range.to.size > 0);
    struct walk *w = xmalloc(sizeof(*w));
    *w = (struct walk){.base.ops = &ops, .all = all, .range = range};
    all->walks++;
    return &w->base;
}

struct kv_iterator *kv_windows_iterate_near(struct kv_windows *all, struct kv_range range)
{
    struct kv_iterator *i = kv_windows_iterate(all, range);
    walk_of(i)->is_near = true;
    return i;
}

struct kv_iterator *kv_windows_iterate_sparse(struct kv_windows *all, struct kv_range range)
{
    struct kv_iterator *i = kv_windows_iterate(all, range);
    walk_of(i)->is_sparse = true;
    return i;
}
