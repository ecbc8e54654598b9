/* cache_cursor.c -- walks: three sorted sources merged, the newer one hiding equal keys of the
 * older.
 *
 *     level of now  >  level of the running cut  >  store (an iterator, made when first needed;
 *                                                   or the image of few rows, cache_image.c)
 *
 * A level is walked group by group; a group is sorted when the walk comes to it. Positions in a
 * level are kept as long as nothing was added to it (additions), nor sorted in by another walk
 * (changes); else they are found again by the last key. */

#include "keyspace/cache_rows.h"

#include "base/encode.h"
#include "kv/kv_windows.h"

#define GROUP_KEY offsetof(struct group, key)
#define AHEAD 6 /* rows that a walk prefetches: they lie all over the memory */
#define RUN_MAX 8 /* clean or deleted rows: more of them are for a search in the window, or a gap */
#define ONE_READ_PASSED_MIN 1024 /* deleted rows, after which one read gets windows */
#define ROW_KEY offsetof(struct row, key)

static struct level *level_at(struct cache *c, int i)
{
    struct level *l = &c->level;
    if (i > 0)
        l = cache_is_flushing(c) ? &c->cut->level : NULL;
    if (l != NULL && l->ungrouped > 0)
        level_group_rows(l);
    return l;
}

/* Items newer than all of the store's (cache_set_fresh_version): no iterator is needed. */
static bool store_has_none(const struct cache *c, struct bytes lower, struct bytes upper)
{
    return lower.size >= 9 && upper.size > 0 && bytes_data(lower)[0] == 'I' &&
           bytes_data(upper)[0] == 'I' && get_be64(bytes_data(lower) + 1) >= c->fresh_version;
}

bool cache_walk_reads_store(const struct cache *c, struct bytes lower, struct bytes upper)
{
    return !store_has_none(c, lower, upper) && !cache_image_is_kept(c, lower, upper);
}

bool cache_has_gaps(const struct cache *c, struct bytes lower, struct bytes upper)
{
    return gaps_overlap(&c->gaps, lower, upper);
}

/* The place before this one stays readable. */
static void keep_place(struct cache_cursor *cursor, struct bytes key)
{
    const struct buf free_one = cursor->old_key;
    cursor->old_key = cursor->key;
    cursor->key = free_one;
    buf_set(&cursor->key, key);
    cursor->place = buf_bytes(&cursor->key);
}

static void start_at(struct cache_cursor *cursor, struct bytes key, bool inclusive)
{
    keep_place(cursor, key);
    cursor->inclusive = inclusive;
    cursor->below_is_set = false;
    cursor->below_is_taken = false;
    cursor->below_passed = 0;
    cursor->gaps = (struct gap_watch){0};
    cursor->levels[0].group = cursor->levels[1].group = NULL;
    cursor->levels[0].is_set = cursor->levels[1].is_set = false;
}

void cache_cursor_open(struct cache *c, struct cache_cursor *cursor, struct bytes lower,
                       struct bytes upper, enum direction direction)
{
    *cursor = (struct cache_cursor){.cache = c, .direction = direction};
    buf_append_bytes(&cursor->lower, lower);
    buf_append_bytes(&cursor->upper, upper);
    start_at(cursor, direction == FORWARD ? lower : upper, direction == FORWARD);
}

void cache_cursor_expect_few(struct cache_cursor *cursor)
{
    CHECK(!cursor->below_is_set);
    cursor->is_small = true;
}

void cache_cursor_expect_many(struct cache_cursor *cursor)
{
    CHECK(!cursor->below_is_set);
    cursor->is_large = true;
}

void cache_cursor_expect_deleted(struct cache_cursor *cursor)
{
    CHECK(!cursor->below_is_set);
    cursor->is_sparse = true;
}

void cache_cursor_expect_end(struct cache_cursor *cursor)
{
    CHECK(!cursor->below_is_set);
    cursor->is_last = true;
}

bool cache_cursor_skip_store(struct cache_cursor *cursor)
{
    CHECK(!cursor->below_is_set);
    cursor->skips_store = true;
    return !store_has_none(cursor->cache, buf_bytes(&cursor->lower), buf_bytes(&cursor->upper));
}

void cache_cursor_set_steps(struct cache_cursor *cursor, uint64_t steps_max)
{
    cursor->steps_max = steps_max;
}

void cache_cursor_seek(struct cache_cursor *cursor, struct bytes from)
{
    const struct bytes lower = buf_bytes(&cursor->lower), upper = buf_bytes(&cursor->upper);
    if (cursor->direction == FORWARD)
        start_at(cursor, bytes_compare(from, lower) < 0 ? lower : from, true);
    else if (upper.size > 0 && bytes_compare(from, upper) >= 0)
        start_at(cursor, upper, false);
    else
        start_at(cursor, from, true);
}

void cache_cursor_close(struct cache_cursor *cursor)
{
    kv_iterator_free(cursor->below);
    buf_clear(&cursor->lower);
    buf_clear(&cursor->upper);
    buf_clear(&cursor->key);
    buf_clear(&cursor->old_key);
    buf_clear(&cursor->value);
    *cursor = (struct cache_cursor){0};
}

/* An empty key means the end of all rows, not the place before the first. */
static bool from_end(const struct cache_cursor *cursor)
{
    return cursor->direction == BACKWARD && cursor->place.size == 0 && !cursor->inclusive;
}

/* --- one level ------------------------------------------------------------------------------- */

/* Sorting in changes no set's members; so a cut's level may be const to all others. */
static void settle_groups(const struct level *l)
{
    sorted_settle((struct sorted *)&l->order, GROUP_KEY);
}

static struct group *group_at(const struct level *l, struct sorted_position p)
{
    struct table_node *n = sorted_at(&l->order, p);
    return n == NULL ? NULL : container_of(n, struct group, node);
}

/* The group behind (before) the place of key; key's own group left out. is_from_end: the last. */
static struct group *other_group(const struct level *l, struct bytes key, bool is_from_end,
                                 enum direction direction)
{
    settle_groups(l);
    if (is_from_end) {
        struct sorted_position end = {l->order.chunk_count, 0};
        return sorted_step_back(&l->order, &end) ? group_at(l, end) : NULL;
    }
    const struct bytes prefix = group_prefix(key);
    struct sorted_position p = sorted_seek(&l->order, prefix, GROUP_KEY);
    if (direction == BACKWARD)
        return sorted_step_back(&l->order, &p) ? group_at(l, p) : NULL;
    struct group *group = group_at(l, p);
    if (group != NULL && bytes_equal(bytes_of(group->key, group->node.key_size), prefix))
        group = group_at(l, sorted_next(&l->order, p));
    return group;
}

/* All rows of the group lie outside of the bounds, so it need not be sorted. */
static bool is_outside(const struct cache_cursor *cursor, const struct group *group)
{
    const struct bytes prefix = bytes_of(group->key, group->node.key_size);
    if (cursor->direction == FORWARD) {
        const struct bytes upper = buf_bytes(&cursor->upper);
        return upper.size > 0 && bytes_compare(prefix, upper) >= 0;
    }
    const struct bytes lower = buf_bytes(&cursor->lower);
    return bytes_compare(prefix, lower) < 0 && !bytes_has_prefix(lower, prefix);
}

/* Enters group at its near end. */
static void enter(struct cache_cursor *cursor, struct cache_walk *w, struct group *group)
{
    w->group = group == NULL || is_outside(cursor, group) ? NULL : group;
    if (w->group == NULL)
        return;
    sorted_settle(&group->rows, ROW_KEY);
    w->changes = group->rows.changes;
    struct sorted_position p = {0, 0};
    if (cursor->direction == BACKWARD) {
        p.chunk = group->rows.chunk_count;
        const bool has_row = sorted_step_back(&group->rows, &p);
        CHECK(has_row);
    }
    w->chunk = p.chunk;
    w->slot = p.slot;
}

/* Finds the place in the level by the cursor's key. */
static void find_place(struct cache_cursor *cursor, struct cache_walk *w, const struct level *l)
{
    const struct bytes key = cursor->place;
    struct group *group = from_end(cursor) ? NULL : level_group(l, key);
    w->is_set = true;
    w->additions = l->additions;
    if (group != NULL) {
        sorted_settle(&group->rows, ROW_KEY);
        struct sorted_position p = sorted_seek(&group->rows, key, ROW_KEY);
        const struct table_node *n = sorted_at(&group->rows, p);
        const bool is_key = n != NULL && bytes_equal(table_key(&cursor->cache->table, n), key);
        bool is_found = n != NULL;
        if (cursor->direction == FORWARD && is_key && !cursor->inclusive) {
            p = sorted_next(&group->rows, p);
            is_found = sorted_at(&group->rows, p) != NULL;
        } else if (cursor->direction == BACKWARD && !(is_key && cursor->inclusive)) {
            is_found = sorted_step_back(&group->rows, &p);
        }
        if (is_found) {
            w->group = group;
            w->chunk = p.chunk;
            w->slot = p.slot;
            w->changes = group->rows.changes;
            return;
        }
    }
    enter(cursor, w, other_group(l, key, from_end(cursor), cursor->direction));
}

/* The level's next row that is not gone, NULL at the end. */
static struct row *peek(struct cache_cursor *cursor, int i)
{
    struct level *l = level_at(cursor->cache, i);
    if (l == NULL || l->groups.count == 0)
        return NULL;
    struct cache_walk *w = &cursor->levels[i];
    for (;;) {
        if (!w->is_set || w->additions != l->additions ||
            (w->group != NULL && w->changes != w->group->rows.changes))
            find_place(cursor, w, l);
        if (w->group == NULL)
            return NULL;
        const struct sorted_position p = {w->chunk, w->slot};
        struct row *row = row_of(sorted_at(&w->group->rows, p));
        if (!row_is_gone(row))
            return row;
        cursor->cache->passed += level_drop_gone(l, w->group, p);
    }
}

/* Goes on from the row that peek() gave. */
static void step(struct cache_cursor *cursor, int i)
{
    struct cache_walk *w = &cursor->levels[i];
    const struct sorted *rows = &w->group->rows;
    struct sorted_position p = {w->chunk, w->slot};
    bool is_found;
    if (cursor->direction == FORWARD) {
        p = sorted_next(rows, p);
        is_found = p.chunk < rows->chunk_count;
    } else {
        is_found = sorted_step_back(rows, &p);
    }
    if (is_found) {
        w->chunk = p.chunk;
        w->slot = p.slot;
        const size_t ahead = cursor->direction == FORWARD ? p.slot + AHEAD : p.slot - AHEAD;
        if (ahead < rows->chunks[p.chunk]->count)
            node_ask(rows->chunks[p.chunk]->items[ahead].node);
        return;
    }
    const struct bytes key = bytes_of(w->group->key, w->group->node.key_size);
    enter(cursor, w, other_group(level_at(cursor->cache, i), key, false, cursor->direction));
}

/* --- the store ------------------------------------------------------------------------------- */

static bool below_check(struct cache_cursor *cursor, bool is_valid)
{
    struct error e;
    if (!is_valid && !cursor->has_image && kv_iterator_status(cursor->below, &e) != STATUS_OK)
        cache_read_failed(&e);
    cursor->below_is_valid = is_valid;
    if (cursor->has_image)
        return is_valid;
    cursor->below_passed = cursor->below_steps = kv_iterator_passed(cursor->below);
    cursor->cache->passed += cursor->below_passed;
    cursor->steps += cursor->below_passed;
    return is_valid;
}

/* To the first row >= key. */
static void below_seek(struct cache_cursor *cursor, struct bytes key)
{
    if (!cursor->has_image) {
        below_check(cursor, kv_iterator_seek(cursor->below, key));
        return;
    }
    cursor->image.at = cache_image_seek(&cursor->image, key);
    below_check(cursor, cursor->image.at < cursor->image.count);
}

/* To the row before. */
static void image_step_back(struct cache_cursor *cursor)
{
    if (below_check(cursor, cursor->image.at > 0))
        cursor->image.at--;
}

static struct bytes below_key(const struct cache_cursor *cursor)
{
    return cursor->has_image ? cache_image_key(&cursor->image, cursor->image.at)
                             : kv_iterator_key(cursor->below);
}

static struct bytes below_value(const struct cache_cursor *cursor)
{
    return cursor->has_image ? cache_image_value(&cursor->image, cursor->image.at)
                             : kv_iterator_value(cursor->below);
}

/* To the last row <= key; an empty key: to the last of all. */
static void below_seek_back(struct cache_cursor *cursor, struct bytes key)
{
    const bool to_last = key.size == 0 && from_end(cursor);
    if (!cursor->has_image) {
        below_check(cursor, to_last ? kv_iterator_last(cursor->below)
                                    : kv_iterator_seek_back(cursor->below, key));
        return;
    }
    cursor->image.at = to_last ? cursor->image.count : cache_image_seek(&cursor->image, key);
    const bool is_key = cursor->image.at < cursor->image.count &&
                        bytes_equal(below_key(cursor), key);
    if (is_key)
        below_check(cursor, true);
    else
        image_step_back(cursor);
}

static void below_step(struct cache_cursor *cursor)
{
    if (cursor->has_image && cursor->direction == FORWARD)
        below_check(cursor, ++cursor->image.at < cursor->image.count);
    else if (cursor->has_image)
        image_step_back(cursor);
    else
        below_check(cursor, cursor->direction == FORWARD ? kv_iterator_next(cursor->below)
                                                         : kv_iterator_prev(cursor->below));
}

/* NULL: it uses none. One read seldom comes by a row twice, but each of its seeks may come over the
 * same deleted ones. */
static struct kv_windows *windows_of(const struct cache_cursor *cursor)
{
    struct cache *c = cursor->cache;
    const bool is_for_one_read = c->is_of_view || c->record != NULL;
    const bool are_of_use = is_for_one_read ? c->passed >= ONE_READ_PASSED_MIN : c->size_bytes > 0;
    return (cursor->is_large || cursor->is_sparse) && are_of_use ? cache_windows(c) : NULL;
}

static struct kv_iterator *iterate(struct cache_cursor *cursor, struct kv_range range)
{
    struct kv_windows *windows = windows_of(cursor);
    cursor->has_windows = windows != NULL && cursor->is_large; /* else too few for leaps */
    if (windows != NULL)
        return (cursor->is_large ? kv_windows_iterate : kv_windows_iterate_sparse)(windows, range);
    return (cursor->is_last ? kv_iterate_once : kv_iterate)(cursor->cache->kv, range);
}

static void below_open(struct cache_cursor *cursor)
{
    const struct kv_range range = {buf_bytes(&cursor->lower), buf_bytes(&cursor->upper)};
    if (cursor->is_small)
        cursor->has_image = cache_image_get(cursor->cache, range, &cursor->image);
    if (!cursor->has_image)
        cursor->below = iterate(cursor, range);
}

/* Puts what is below on the first row at or beyond the cursor's key. */
static void below_start(struct cache_cursor *cursor)
{
    cursor->below_is_set = true;
    if (cursor->skips_store ||
        store_has_none(cursor->cache, buf_bytes(&cursor->lower), buf_bytes(&cursor->upper))) {
        cursor->below_is_valid = false;
        return;
    }
    if (cursor->below == NULL && !cursor->has_image)
        below_open(cursor);
    const struct bytes key = cursor->place;
    if (cursor->direction == FORWARD)
        below_seek(cursor, key);
    else
        below_seek_back(cursor, key);
    if (cursor->below_is_valid && !cursor->inclusive && key.size > 0 &&
        bytes_equal(below_key(cursor), key))
        below_step(cursor);
}

/* Whether the store has a next row, ranges that are not yet in it left out. */
static bool below_peek(struct cache_cursor *cursor, struct bytes *key)
{
    if (!cursor->below_is_set)
        below_start(cursor);
    else if (cursor->below_is_taken)
        below_step(cursor);
    cursor->below_is_taken = false;
    while (cursor->below_is_valid) {
        *key = below_key(cursor);
        const struct range *r = cache_range_above_store(cursor->cache, *key);
        if (r == NULL)
            return true;
        if (cursor->direction == FORWARD)
            below_seek(cursor, r->to);
        else if (bytes_equal(*key, r->from))
            below_step(cursor);
        else
            below_seek_back(cursor, r->from);
        cursor->below_passed += GAP_ROWS; /* after the flush these rows are tombstones */
    }
    return false;
}

bool cache_cursor_stored_key(const struct cache_cursor *cursor, struct bytes *key)
{
    if (!cursor->below_is_set || !cursor->below_is_valid || cursor->has_image)
        return false;
    *key = below_key(cursor);
    return true;
}

/* --- merging --------------------------------------------------------------------------------- */

static bool is_nearer(const struct cache_cursor *cursor, struct bytes a, struct bytes b)
{
    const int order = bytes_compare(a, b);
    return cursor->direction == FORWARD ? order < 0 : order > 0;
}

static bool is_inside(const struct cache_cursor *cursor, struct bytes key)
{
    const struct bytes lower = buf_bytes(&cursor->lower), upper = buf_bytes(&cursor->upper);
    if (cursor->direction == FORWARD)
        return upper.size == 0 || bytes_compare(key, upper) < 0;
    return bytes_compare(key, lower) >= 0;
}

/* Notes the row that was come to, row or the store's, before the sources go on from it. A row of a
 * level keeps its key until the turn ends, its value may change; an image keeps both. */
static void take(struct cache_cursor *cursor, const struct row *row, struct bytes key)
{
    cursor->inclusive = false;
    if (row == NULL && !cursor->has_image)
        keep_place(cursor, key);
    else
        cursor->place = key;
}

/* The store stays on its row until the next step. */
static struct bytes value_of(struct cache_cursor *cursor, const struct row *row)
{
    if (row == NULL)
        return below_value(cursor);
    const struct bytes value = bytes_of(row_value(row), row->value_size);
    if (cursor->lends || cursor->cache->read_only)
        return value;
    buf_set(&cursor->value, value);
    return buf_bytes(&cursor->value);
}

/* --- gaps ------------------------------------------------------------------------------------- */

/* Where a walk stands, as an edge: FORWARD everything behind it is still to come. */
static struct gap_edge edge_of(const struct cache_cursor *cursor, struct bytes place,
                               bool inclusive)
{
    return (struct gap_edge){place, (cursor->direction == FORWARD) != inclusive};
}

/* What a step has come over since the last row that is there. */
struct stretch {
    struct gap_edge start;
    size_t passed; /* deleted rows */
    bool follows_gap;
};

static struct stretch stretch_from(const struct cache_cursor *cursor)
{
    return (struct stretch){.start = edge_of(cursor, cursor->place, cursor->inclusive)};
}

static inline bool is_worth_a_gap(const struct cache_cursor *cursor, const struct stretch *s)
{
    return s->passed + cursor->below_passed >= GAP_ROWS;
}

/* There is nothing from the stretch's start up to end. */
static void note_gap(struct cache_cursor *cursor, const struct stretch *s, struct gap_edge end)
{
    const bool is_open = s->start.key.size == 0 || end.key.size == 0; /* no bound */
    if (!is_worth_a_gap(cursor, s) || is_open || cursor->skips_store)
        return;
    if (cursor->direction == FORWARD)
        gaps_note(&cursor->cache->gaps, s->start, end);
    else
        gaps_note(&cursor->cache->gaps, end, s->start);
    /* Those in the store may lie behind the end as well: how many is not known. */
    cursor->below_passed /= 2;
}

static void note_last_gap(struct cache_cursor *cursor, const struct stretch *s)
{
    const struct buf *bound = cursor->direction == FORWARD ? &cursor->upper : &cursor->lower;
    note_gap(cursor, s, (struct gap_edge){buf_bytes(bound), false});
}

/* The store's next row is not in the gap that is passed, so nobody has to look for it again. */
static bool is_below_behind(const struct cache_cursor *cursor, const struct gap *gap)
{
    if (!cursor->below_is_set || cursor->below_is_taken)
        return false;
    if (!cursor->below_is_valid)
        return true;
    return cursor->direction == FORWARD
               ? bytes_compare(below_key(cursor), gap_to(gap)) >= 0
               : bytes_compare(below_key(cursor), gap_from(gap)) < 0;
}

/* Passes the gap in which the walk stands, if it does. */
static void pass_gap(struct cache_cursor *cursor, struct stretch *s)
{
    struct gaps *gaps = &cursor->cache->gaps;
    if (from_end(cursor))
        return;
    const struct gap_edge here = edge_of(cursor, cursor->place, cursor->inclusive);
    const bool is_forward = cursor->direction == FORWARD;
    const struct gap *gap = is_forward ? gaps_behind(gaps, &cursor->gaps, here)
                                       : gaps_before(gaps, &cursor->gaps, here);
    if (gap == NULL)
        return;
    gaps->passed++;
    const bool keeps_below = is_below_behind(cursor, gap);
    const uint64_t below_passed = cursor->below_passed;
    s->passed += keeps_below ? 0 : below_passed;
    if (s->follows_gap) /* the row that cut them in two has gone again */
        s->passed += GAP_ROWS;
    start_at(cursor, is_forward ? gap_to(gap) : gap_from(gap), is_forward);
    cursor->below_is_set = keeps_below;
    cursor->below_passed = keeps_below ? below_passed : 0;
    note_gap(cursor, s, edge_of(cursor, cursor->place, cursor->inclusive));
    *s = stretch_from(cursor);
    s->follows_gap = true;
}

bool cache_cursor_is_near_last(struct cache_cursor *cursor)
{
    CHECK(cursor->direction == BACKWARD && !cursor->below_is_set);
    struct cache *c = cursor->cache;
    const struct kv_range range = {buf_bytes(&cursor->lower), buf_bytes(&cursor->upper)};
    if (cursor->is_small || store_has_none(c, range.from, range.to))
        return true;
    struct stretch s = stretch_from(cursor);
    pass_gap(cursor, &s);
    struct kv_windows *windows = windows_of(cursor);
    struct kv_iterator *i = windows != NULL ? kv_windows_iterate_near(windows, range)
                                            : kv_iterate_near(c->kv, range);
    const bool is_near =
        kv_iterator_seek_back(i, cursor->place) || kv_iterator_status(i, NULL) == STATUS_OK;
    kv_iterator_free(i);
    return is_near;
}

void cache_cursor_note_last(struct cache_cursor *cursor)
{
    struct stretch s = stretch_from(cursor);
    s.passed = GAP_ROWS;
    note_last_gap(cursor, &s);
}

/* --- steps ------------------------------------------------------------------------------------ */

/* No key lies between the walk and this one, as at the end of a gap that its row has cut. */
static bool is_adjacent(const struct cache_cursor *cursor, struct bytes key)
{
    if (cursor->inclusive)
        return bytes_equal(cursor->place, key);
    return cursor->direction == BACKWARD && is_right_behind(cursor->place, key);
}

/* Moves to the next key of any source; *is_there: it has a value. False: the end. */
static bool advance(struct cache_cursor *cursor, struct stretch *s, bool *is_there,
                    struct bytes *value)
{
    struct row *rows[2] = {peek(cursor, 0), peek(cursor, 1)};
    const struct row *newest = rows[0];
    if (newest == NULL || (rows[1] != NULL && is_nearer(cursor, row_key(rows[1]), row_key(newest))))
        newest = rows[1];

    /* A seek in the store would go on to its next row, over whatever was deleted there. */
    const bool is_known =
        !cursor->below_is_set && newest != NULL && is_adjacent(cursor, row_key(newest));
    struct bytes below = BYTES_NONE;
    const bool has_below = !is_known && below_peek(cursor, &below);
    if (has_below && (newest == NULL || is_nearer(cursor, below, row_key(newest))))
        newest = NULL;
    else if (newest == NULL)
        return false;
    const struct bytes key = newest == NULL ? below : row_key(newest);
    const bool is_of_image = newest == NULL && cursor->has_image; /* its bounds are the cursor's */
    if (!is_of_image && !is_inside(cursor, key))
        return false;

    bool taken[2];
    for (int i = 0; i < 2; i++)
        taken[i] = rows[i] != NULL && bytes_equal(row_key(rows[i]), key);
    const bool takes_below = newest == NULL || (has_below && bytes_equal(below, key));
    *is_there = newest == NULL ||
                (!newest->is_absent && !row_is_void(cursor->cache, newest));
    if (*is_there && is_worth_a_gap(cursor, s))
        note_gap(cursor, s, (struct gap_edge){key, cursor->direction == BACKWARD});
    if (!*is_there && takes_below) /* the store's next step counts anew */
        s->passed += cursor->below_passed;
    take(cursor, newest, key);
    if (*is_there)
        *value = value_of(cursor, newest);
    if (newest == NULL && !cursor->has_image) {
        const uint64_t work = 1 + value->size / CACHE_WORK_BYTES;
        cursor->cache->store_work += work;
        if (cursor->has_windows && kv_windows_have_row(cursor->below))
            cursor->cache->window_work += work;
    }
    for (int i = 0; i < 2; i++)
        if (taken[i])
            step(cursor, i);
    cursor->below_is_taken = takes_below; /* its next row may lie behind a gap */
    return true;
}

/* A walk has left the level for good, as long as nothing is added to it. */
static bool has_passed_level(const struct cache_cursor *cursor, int i)
{
    const struct level *l = level_at(cursor->cache, i);
    const struct cache_walk *w = &cursor->levels[i];
    return l == NULL || l->groups.count == 0 ||
           (w->is_set && w->group == NULL && w->additions == l->additions);
}

/* The usual step in a small object that was not changed lately: there is nothing to merge. */
static bool is_next_in_image(const struct cache_cursor *cursor)
{
    return cursor->has_image && cursor->below_is_taken && cursor->direction == FORWARD &&
           cursor->steps_max == 0 && cursor->image.at + 1 < cursor->image.count &&
           cursor->cache->range_epoch <= cursor->cache->clean_epoch &&
           has_passed_level(cursor, 0) && has_passed_level(cursor, 1);
}

/* Who goes on from a pause passes again what lies before the store's next row. So a walk first does
 * as much other work: else each of its slices might gain one row for the same million. */
static bool pauses(const struct cache_cursor *cursor)
{
    const uint64_t again = cursor->below_is_taken ? 0 : cursor->below_steps;
    return cursor->steps_max > 0 && cursor->steps >= MAX(cursor->steps_max, 2 * again);
}

static bool has_ranges(const struct cache_cursor *cursor)
{
    const struct cache *c = cursor->cache;
    return c->range_epoch > c->clean_epoch &&
           ranges_touch(&c->ranges, buf_bytes(&cursor->lower), buf_bytes(&cursor->upper));
}

/* Within a window, and up to the next dirty row, there is nothing to merge. */
static uint64_t leap_in_window(struct cache_cursor *cursor, struct kv_leap leap)
{
    if (!cursor->has_windows || !cursor->below_is_taken || cursor->steps_max > 0 ||
        has_ranges(cursor))
        return 0;
    for (int i = 0; i < 2; i++) {
        const struct row *row = has_passed_level(cursor, i) ? NULL : peek(cursor, i);
        if (row != NULL && (leap.stop.size == 0 || is_nearer(cursor, row_key(row), leap.stop)))
            leap.stop = row_key(row);
    }
    const uint32_t rows = kv_windows_leap(cursor->below, cursor->direction == FORWARD, leap);
    if (rows > 0) {
        keep_place(cursor, kv_iterator_key(cursor->below));
        cursor->below_passed = cursor->below_steps = 0;
        cursor->steps += rows;
    }
    return rows;
}

/* How far a merge has come. */
struct merged {
    size_t slot;     /* of the next dirty row, in its chunk */
    uint32_t stored; /* from the iterator's row to the store's next one */
    uint64_t rows;
    struct bytes last;
};

/* Counts forward through one chunk of the level of now and one window; ends on a row that is there.
 * The cursor does not move. */
static struct merged merge_ahead(const struct cache_cursor *cursor, uint64_t count,
                                 struct bytes stop)
{
    const struct cache_walk *w = &cursor->levels[0];
    const struct sorted_chunk *chunk = w->group->rows.chunks[w->chunk];
    struct merged m = {.slot = w->slot, .stored = cursor->below_is_taken};
    size_t slot = m.slot, clean = 0;
    uint32_t stored = m.stored;
    while (m.rows < count && slot < MIN(chunk->count, m.slot + RUN_MAX) && clean < RUN_MAX) {
        const struct row *row = row_of(chunk->items[slot].node);
        struct bytes below = BYTES_NONE;
        node_ask(chunk->items[MIN(slot + AHEAD, chunk->count - 1)].node);
        if ((clean == 0 && (row_is_gone(row) || bytes_compare(row_key(row), stop) >= 0)) ||
            (cursor->below_is_valid && !kv_windows_key_ahead(cursor->below, stored, &below)))
            break;
        const int order = cursor->below_is_valid ? bytes_compare(row_key(row), below) : -1;
        slot += order <= 0;
        stored += order >= 0;
        clean = order > 0 ? clean + 1 : 0;
        if (order > 0 || !row->is_absent)
            m = (struct merged){slot, stored, m.rows + 1, order > 0 ? below : row_key(row)};
    }
    return m;
}

static uint64_t leap_among_dirty(struct cache_cursor *cursor, uint64_t count, struct bytes stop)
{
    if (cursor->direction != FORWARD || cursor->steps_max > 0 || cursor->upper.size == 0 ||
        !cache_cursor_may_leap(cursor) || peek(cursor, 0) == NULL || has_ranges(cursor))
        return 0;
    const struct row *frozen = peek(cursor, 1);
    if (stop.size == 0 || !is_inside(cursor, stop))
        stop = buf_bytes(&cursor->upper);
    if (frozen != NULL && is_nearer(cursor, row_key(frozen), stop))
        stop = row_key(frozen);
    const struct merged m = merge_ahead(cursor, count, stop);
    if (m.rows == 0)
        return 0;
    keep_place(cursor, m.last);
    if (m.stored > 0) {
        const uint32_t moved =
            kv_windows_leap(cursor->below, true, (struct kv_leap){.count = m.stored - 1});
        CHECK(moved == m.stored - 1);
        cursor->below_is_taken = true;
        cursor->below_passed = cursor->below_steps = 0;
    }
    if (m.slot > cursor->levels[0].slot) {
        cursor->levels[0].slot = m.slot - 1;
        step(cursor, 0);
    }
    cursor->inclusive = false;
    cursor->steps += m.rows;
    return m.rows;
}

uint64_t cache_cursor_leap(struct cache_cursor *cursor, uint64_t count, struct bytes stop)
{
    const uint64_t rows = leap_in_window(cursor, (struct kv_leap){.count = count, .stop = stop});
    return rows == count ? rows : rows + leap_among_dirty(cursor, count - rows, stop);
}

uint64_t cache_cursor_leap_to(struct cache_cursor *cursor, uint64_t count, struct bytes wanted)
{
    return leap_in_window(cursor, (struct kv_leap){.count = count, .wanted = &wanted});
}

bool cache_cursor_next(struct cache_cursor *cursor, struct bytes *key, struct bytes *value)
{
    if (is_next_in_image(cursor)) {
        cursor->image.at++;
        *key = cursor->place = below_key(cursor);
        *value = below_value(cursor);
        return true;
    }
    if (leap_in_window(cursor, (struct kv_leap){.count = 1}) > 0) {
        *key = cursor->place;
        *value = value_of(cursor, NULL);
        return true;
    }
    struct stretch s = stretch_from(cursor);
    for (bool is_there = false; !is_there; s.passed++) {
        cursor->is_paused = pauses(cursor);
        if (cursor->is_paused) {
            note_gap(cursor, &s, edge_of(cursor, cursor->place, cursor->inclusive));
            return false;
        }
        if (cursor->cache->gaps.count > 0)
            pass_gap(cursor, &s);
        if (!advance(cursor, &s, &is_there, value)) {
            note_last_gap(cursor, &s);
            return false;
        }
        cursor->cache->passed += !is_there;
        cursor->steps++;
    }
    *key = cursor->place;
    return true;
}
