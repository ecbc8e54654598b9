/* kv_windows.c -- see kv_windows.h. A walk goes on from an edge, the place just before a key:
 * forward to that key or a later one, backward to an earlier one. */

#include "kv/kv_windows.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/panic.h"
#include "kv/kv_backend.h"
#include "kv/kv_window.h"

#define WINDOWS_MAX 2048
#define PLACES 1024                      /* whose seeks are counted */
#define HOT_SEEKS 4                      /* earn a window, which costs about as much as they did */
#define ROW_BYTES_MAX (WINDOW_BYTES / 8) /* of larger rows too few would fit */
/* Deleted rows that earn an empty one. window_read() counts their older versions too. */
#define EMPTY_ROWS (KV_NEAR_ROWS / 4)

struct kv_windows {
    struct kv *kv;
    size_t bytes, bytes_max;
    size_t count, hand, walks;
    struct window *sorted[WINDOWS_MAX]; /* no two overlap */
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
    bool is_near, is_on_row_below;
    uint32_t seeks; /* of the place where below began; its last row inherits them */
    uint32_t steps; /* of below since then */
    uint64_t passed;
    struct buf edge;
};

struct kv_windows *kv_windows_new(struct kv *kv, size_t bytes_max)
{
    struct kv_windows *all = xcalloc(1, sizeof(*all));
    all->kv = kv;
    all->bytes_max = bytes_max;
    return all;
}

void kv_windows_free(struct kv_windows *all)
{
    if (all == NULL)
        return;
    CHECK(all->walks == 0);
    for (size_t i = 0; i < all->count; i++)
        window_unref(all->sorted[i]);
    free(all);
}

size_t kv_windows_bytes(const struct kv_windows *all)
{
    return all->bytes;
}

/* --- the windows ------------------------------------------------------------------------------ */

/* The bound of a range is below where a walk from edge goes first. */
static bool is_below(struct bytes bound, struct bytes edge, bool forward)
{
    return bytes_compare(bound, edge) < (forward ? 1 : 0);
}

/* How many windows end so. */
static size_t count_below(const struct kv_windows *all, struct bytes edge, bool forward)
{
    size_t low = 0, high = all->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (is_below(all->sorted[middle]->range.to, edge, forward))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct window *find(const struct kv_windows *all, struct bytes edge, bool forward)
{
    const size_t at = count_below(all, edge, forward);
    if (at == all->count || !is_below(all->sorted[at]->range.from, edge, forward))
        return NULL;
    return all->sorted[at];
}

/* By the clock algorithm. */
static void make_room(struct kv_windows *all)
{
    while (all->count == WINDOWS_MAX || (all->count > 0 && all->bytes > all->bytes_max)) {
        all->hand %= all->count;
        struct window **at = &all->sorted[all->hand], *w = *at;
        if (w->is_used) {
            w->is_used = false;
            all->hand++;
            continue;
        }
        memmove(at, at + 1, (--all->count - all->hand) * sizeof(struct window *));
        all->bytes -= w->bytes;
        window_unref(w);
    }
}

/* The part of bounds around an edge, itself in no window, that no window has. */
static struct kv_range free_part(const struct kv_windows *all, struct kv_range bounds,
                                 struct bytes edge, bool forward)
{
    const size_t n = count_below(all, edge, forward);
    struct window *const *at = &all->sorted[n];
    if (n > 0 && bytes_compare(at[-1]->range.to, bounds.from) > 0)
        bounds.from = at[-1]->range.to;
    if (n < all->count && bytes_compare(at[0]->range.from, bounds.to) < 0)
        bounds.to = at[0]->range.from;
    return bounds;
}

static void insert(struct kv_windows *all, struct window *w)
{
    const size_t n = count_below(all, w->range.from, true);
    struct window **at = &all->sorted[n];
    memmove(at + 1, at, (all->count++ - n) * sizeof(struct window *));
    *at = w;
    w->is_used = true;
    all->bytes += w->bytes;
    make_room(all);
}

static void add_window(struct kv_windows *all, struct kv_range bounds, struct bytes edge,
                       bool forward)
{
    struct window *w = window_read(all->kv, free_part(all, bounds, edge, forward), edge, forward);
    if (w != NULL) /* who needs rows that cannot be read will meet the error */
        insert(all, w);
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

static void count_seek(struct walk *w, struct bytes edge, bool forward)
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
        return;
    add_window(w->all, w->range, edge, forward);
    /* Who looks back mostly does so from a key that rises, such as an id. */
    if (!forward && !bytes_equal(edge, w->range.to) && find(w->all, edge, true) == NULL)
        add_window(w->all, w->range, edge, true);
}

/* Who reads a queue in long steps would use each window once. */
static void leave_row(struct walk *w)
{
    if (w->is_on_row_below && w->steps > 0 && w->steps < WINDOW_ROWS / HOT_SEEKS)
        set_seeks(w->all, place_of(kv_iterator_key(w->below)), w->seeks);
    w->is_on_row_below = false;
    window_unref(w->window);
    w->window = NULL;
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

static bool is_in_range(const struct walk *w, struct bytes edge, bool forward)
{
    return is_below(w->range.from, edge, forward) && !is_below(w->range.to, edge, forward);
}

/* The seek from edge has come over many deleted rows. */
static void add_empty_window(struct walk *w, struct bytes edge, bool forward)
{
    if (!w->is_on_row_below && kv_iterator_status(w->below, NULL) != STATUS_OK)
        return;
    const struct bytes bound = forward ? w->range.to : w->range.from;
    struct buf far = {0};
    buf_set(&far, w->is_on_row_below ? kv_iterator_key(w->below) : bound);
    if (w->is_on_row_below && !forward)
        buf_append_u8(&far, 0);
    const struct kv_range passed = {forward ? edge : buf_bytes(&far),
                                    forward ? buf_bytes(&far) : edge};
    if (edge.size + far.size <= WINDOW_BYTES && bytes_compare(passed.from, passed.to) < 0)
        insert(w->all, window_empty(free_part(w->all, passed, edge, forward)));
    buf_clear(&far);
}

static bool seek_below(struct walk *w, struct bytes edge, bool forward)
{
    if (w->below == NULL)
        w->below = (w->is_near ? kv_iterate_near : kv_iterate)(w->all->kv, w->range);
    w->is_on_row_below = window_seek(w->below, edge, forward, &w->passed);
    if (w->passed >= EMPTY_ROWS)
        add_empty_window(w, edge, forward);
    else
        count_seek(w, edge, forward);
    return w->is_on_row_below;
}

static bool go_from_edge(struct walk *w, bool forward)
{
    leave_row(w);
    w->passed = 0;
    while (is_in_range(w, buf_bytes(&w->edge), forward)) {
        struct window *window = find(w->all, buf_bytes(&w->edge), forward);
        if (window == NULL)
            return seek_below(w, buf_bytes(&w->edge), forward);
        window->is_used = true;
        const uint32_t before = window_count_before(window, buf_bytes(&w->edge));
        if (forward ? before < window->count : before > 0) {
            w->at = forward ? before : before - 1;
            w->window = window;
            window->references++;
            return is_in_range(w, window->rows[w->at].key, true);
        }
        buf_set(&w->edge, forward ? window->range.to : window->range.from);
    }
    return false;
}

static bool step(struct walk *w, bool forward)
{
    const struct window *window = w->window;
    if (window == NULL) {
        w->is_on_row_below = forward ? kv_iterator_next(w->below) : kv_iterator_prev(w->below);
        w->passed = kv_iterator_passed(w->below);
        w->steps++;
        return w->is_on_row_below;
    }
    if (forward ? w->at + 1 < window->count : w->at > 0) {
        w->at = forward ? w->at + 1 : w->at - 1;
        return is_in_range(w, window->rows[w->at].key, true);
    }
    buf_set(&w->edge, forward ? window->range.to : window->range.from);
    return go_from_edge(w, forward);
}

static bool walk_seek(struct kv_iterator *i, struct bytes key)
{
    struct walk *w = walk_of(i);
    buf_set(&w->edge, bytes_compare(key, w->range.from) < 0 ? w->range.from : key);
    return go_from_edge(w, true);
}

static bool walk_seek_back(struct kv_iterator *i, struct bytes key)
{
    struct walk *w = walk_of(i);
    if (bytes_compare(key, w->range.to) < 0) {
        buf_set(&w->edge, key);
        buf_append_u8(&w->edge, 0);
    } else {
        buf_set(&w->edge, w->range.to);
    }
    return go_from_edge(w, false);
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
    return w->window != NULL ? w->window->rows[w->at].key : kv_iterator_key(w->below);
}

static struct bytes walk_value(const struct kv_iterator *i)
{
    const struct walk *w = const_walk_of(i);
    return w->window != NULL ? w->window->rows[w->at].value : kv_iterator_value(w->below);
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
