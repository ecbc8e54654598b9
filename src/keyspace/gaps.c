/* gaps.c -- a sorted array of gaps: see gaps.h. */

#include "keyspace/gaps.h"

#include <stdlib.h>

#include "base/panic.h"

/* As bytes_compare() of a key with where the edge lies. */
static int compare(struct bytes key, struct gap_edge edge)
{
    const int order = bytes_compare(key, edge.key);
    if (!edge.is_behind || order < 0)
        return order;
    return order == 0 ? -1 : is_right_behind(key, edge.key) ? 0 : 1;
}

static size_t edge_size(struct gap_edge edge)
{
    return edge.key.size + edge.is_behind;
}

static void write_edge(uint8_t *to, struct gap_edge edge)
{
    if (edge.key.size > 0)
        memcpy(to, edge.key.data, edge.key.size);
    if (edge.is_behind)
        to[edge.key.size] = 0;
}

static struct gap *gap_new(struct gaps *g, struct gap_edge from, struct gap_edge to)
{
    const size_t from_size = edge_size(from), to_size = edge_size(to);
    struct gap *gap = xmalloc(sizeof(*gap) + from_size + to_size);
    *gap = (struct gap){(uint32_t)from_size, (uint32_t)to_size, true};
    write_edge(gap->bytes, from);
    write_edge(gap->bytes + from_size, to);
    g->bytes += from_size + to_size;
    return gap;
}

static void gap_free(struct gaps *g, struct gap *gap)
{
    g->bytes -= (size_t)gap->from_size + gap->to_size;
    free(gap);
}

/* How many gaps begin at or before the edge. */
static size_t count_up_to(const struct gaps *g, struct gap_edge edge)
{
    size_t low = 0, high = g->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (compare(gap_from(g->all[middle]), edge) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool gaps_overlap(const struct gaps *g, struct bytes from, struct bytes to)
{
    const size_t before = count_up_to(g, (struct gap_edge){from, false});
    return (before > 0 && bytes_compare(gap_to(g->all[before - 1]), from) > 0) ||
           (before < g->count && bytes_compare(gap_from(g->all[before]), to) < 0);
}

void gaps_clear(struct gaps *g)
{
    for (size_t i = 0; i < g->count; i++)
        gap_free(g, g->all[i]);
    free(g->all);
    *g = (struct gaps){.changes = g->changes + 1};
}

/* Half of them at least: first those that no walk has passed since the last time. */
static void forget_some(struct gaps *g)
{
    size_t unused = 0, kept = 0;
    for (size_t i = 0; i < g->count; i++)
        unused += !g->all[i]->is_used;
    for (size_t i = 0; i < g->count; i++) {
        struct gap *gap = g->all[i];
        if (!gap->is_used || (unused < g->count / 2 && i % 2 == 0)) {
            gap_free(g, gap);
        } else {
            gap->is_used = false;
            g->all[kept++] = gap;
        }
    }
    g->count = kept;
}

/* gap takes the place of count others. */
static void replace(struct gaps *g, size_t at, size_t count, struct gap *gap)
{
    for (size_t i = at; i < at + count; i++)
        gap_free(g, g->all[i]);
    memmove(g->all + at + 1, g->all + at + count, (g->count - at - count) * sizeof(struct gap *));
    g->all[at] = gap;
    g->count += 1 - count;
    g->changes++;
}

static void make_room(struct gaps *g)
{
    if (g->all == NULL)
        g->all = xmalloc(GAPS_MAX * sizeof(struct gap *));
    /* A cut may add one, and a note another. */
    while (g->count + 1 >= GAPS_MAX || g->bytes > GAPS_BYTES_MAX)
        forget_some(g);
}

void gaps_note(struct gaps *g, struct gap_edge from, struct gap_edge to)
{
    if (MAX(from.key.size, to.key.size) > GAP_KEY_MAX)
        return;
    struct gap *gap = gap_new(g, from, to);
    if (bytes_compare(gap_from(gap), gap_to(gap)) >= 0) {
        gap_free(g, gap);
        return;
    }
    make_room(g);
    const size_t end = count_up_to(g, to);
    size_t at = count_up_to(g, from);
    const bool joins_first = at > 0 && compare(gap_to(g->all[at - 1]), from) >= 0;
    at -= joins_first;
    const bool joins_last = end > at && compare(gap_to(g->all[end - 1]), to) > 0;
    if (joins_first || joins_last) {
        struct gap *part = gap;
        gap = gap_new(g, (struct gap_edge){gap_from(joins_first ? g->all[at] : part), false},
                      (struct gap_edge){gap_to(joins_last ? g->all[end - 1] : part), false});
        gap_free(g, part);
    }
    replace(g, at, end - at, gap);
}

void gaps_cut(struct gaps *g, struct bytes key)
{
    const size_t count = count_up_to(g, (struct gap_edge){key, false});
    if (count == 0 || bytes_compare(key, gap_to(g->all[count - 1])) >= 0)
        return;
    const size_t at = count - 1;
    struct gap *gap = g->all[at];
    const struct gap_edge before = {key, false}, behind = {key, true};
    const struct gap_edge from = {gap_from(gap), false}, to = {gap_to(gap), false};
    const bool is_short = key.size <= GAP_KEY_MAX;
    struct gap *parts[2];
    size_t part_count = 0;
    if (is_short && !bytes_equal(from.key, key))
        parts[part_count++] = gap_new(g, from, before);
    if (is_short && compare(to.key, behind) > 0)
        parts[part_count++] = gap_new(g, behind, to);
    for (size_t i = 0; i < part_count; i++)
        parts[i]->is_used = gap->is_used;
    gap_free(g, gap);
    memmove(g->all + at + part_count, g->all + at + 1, (g->count - at - 1) * sizeof(gap));
    for (size_t i = 0; i < part_count; i++)
        g->all[at + i] = parts[i];
    g->count += part_count - 1;
    g->changes++;
    make_room(g);
}

static const struct gap *use(struct gap *gap)
{
    gap->is_used = true;
    return gap;
}

const struct gap *gaps_behind(const struct gaps *g, struct gap_watch *w, struct gap_edge edge)
{
    if (w->changes != g->changes) {
        const size_t count = count_up_to(g, edge);
        *w = (struct gap_watch){g->changes, count - (count > 0)};
    }
    for (; w->next < g->count; w->next++) {
        struct gap *gap = g->all[w->next];
        if (compare(gap_from(gap), edge) > 0)
            return NULL;
        if (compare(gap_to(gap), edge) > 0)
            return use(gap);
    }
    return NULL;
}

const struct gap *gaps_before(const struct gaps *g, struct gap_watch *w, struct gap_edge edge)
{
    if (w->changes != g->changes)
        *w = (struct gap_watch){g->changes, count_up_to(g, edge)};
    for (; w->next > 0; w->next--) {
        struct gap *gap = g->all[w->next - 1];
        if (compare(gap_to(gap), edge) < 0)
            return NULL;
        if (compare(gap_from(gap), edge) < 0)
            return use(gap);
    }
    return NULL;
}
