/* graveyard.c -- "G" rows name what was buried: a version (its items are to go) or a database (its
 * keys, their expiry rows, and all that hangs on their versions).
 *
 *     "G" version   delete its "I" rows one by one,     or, if there are many,   one range
 *     "G" db        walk its "K" rows: delete "X" row, bury version; the "K" rows as above
 *     then the G row itself
 *
 * That walk reads every value of the database. It is spared where the flush left no key in any
 * database: all versions given until then are dead, and go as one range. Only the "X" table is
 * walked. Just memory knows of such a flush, so a start with new keys goes the long way.
 *
 *     listed --> in hand: the rows that memory has --> stored: wait for a survey --> found
 *
 * Dirty rows go first, so that no flush takes one to the store behind the survey. But the keys of a
 * database are surveyed only once its G row is in the store: until then the store may have one that
 * was moved away, and whose version lives. Meanwhile they are walked here, store and all.
 *
 * Small and large are told apart by the estimate in the row, after such a flush also by bytes. A
 * walk that a crash cuts short begins anew: burying a version twice does no harm. Nothing here
 * touches the digest: nodes purge at different times.
 *
 * What is to be purged next stands in a list, oldest burial first: versions die in any order, so a
 * search for the next G row would pass those that have gone, again and again. The list is bounded;
 * only when it has run empty the rows that found no room in it are looked for. A grave may be
 * listed twice, or taken back by a savepoint: it counts only while its G row is there. */

#include "keyspace/graveyard.h"

#include "keyspace/keyspace_state.h"

#define ONE_BY_ONE_MAX 16384 /* rows; above, a range tombstone */
#define ONE_BY_ONE_BYTES_MAX ((uint64_t)16 << 20) /* of flushed databases, the same */
#define STORE_COST 16 /* a walk that asks the store takes as long as so many rows in memory */
#define LIST_BYTES_MAX (100000 * sizeof(struct grave))

/* --- lists of graves -------------------------------------------------------------------------- */

static struct grave grave_of(struct bytes key)
{
    CHECK(key.size == VERSION_GRAVE_SIZE || key.size == DATABASE_GRAVE_SIZE);
    struct grave g = {.size = (uint8_t)key.size};
    memcpy(g.key, key.data, key.size);
    return g;
}

static bool is_database(const struct grave *g)
{
    return g->size == DATABASE_GRAVE_SIZE;
}

static bool is_buried(struct keyspace *k, const struct grave *g)
{
    struct bytes value;
    return cache_get(k->cache, grave_key(g), &value);
}

static void list_grave(struct graves *all, struct grave g)
{
    if (all->listed.size < LIST_BYTES_MAX)
        buf_append(&all->listed, &g, sizeof(g));
    else
        all->has_unlisted = true;
}

/* Goes on with the search for G rows, over about so many (0: all); returns how many it found. */
static uint64_t list_more(struct keyspace *k, size_t steps)
{
    struct graves *all = &k->graves;
    struct cache_cursor cursor;
    struct bytes key, value;
    uint64_t count = 0;
    cache_cursor_open(k->cache, &cursor, BYTES("G"), BYTES("H"), FORWARD);
    cache_cursor_set_steps(&cursor, steps);
    if (all->search_place.size > 0)
        cache_cursor_seek(&cursor, buf_bytes(&all->search_place));
    else
        all->has_unlisted = false;
    for (; cache_cursor_next(&cursor, &key, &value); count++)
        list_grave(all, grave_of(key));
    buf_reset(&all->search_place);
    if (cursor.is_paused) {
        buf_append_bytes(&all->search_place, cursor.place);
        if (!cursor.inclusive)
            buf_append_u8(&all->search_place, 0); /* the next key */
    }
    cache_cursor_close(&cursor);
    return count;
}

/* --- burials ---------------------------------------------------------------------------------- */

static struct grave version_grave(uint64_t version)
{
    struct grave g = {.size = VERSION_GRAVE_SIZE, .key = {'G'}};
    put_be64(g.key + 1, version);
    return g;
}

static void put_estimate(struct keyspace *k, const struct grave *g, uint64_t rows)
{
    uint8_t value[8];
    put_le64(value, rows);
    cache_put(k->cache, grave_key(g), bytes_of(value, sizeof(value)));
}

/* The digest takes the row with count, so the estimate may differ between builds. */
static void bury(struct keyspace *k, struct grave g, uint64_t count, uint64_t rows)
{
    uint8_t value[8];
    put_le64(value, count);
    keyspace_row_put(k, grave_key(&g), bytes_of(value, sizeof(value)));
    if (rows != count)
        put_estimate(k, &g, rows);
    list_grave(&k->graves, g);
    k->now_counters.graves++;
}

void grave_bury_version(struct keyspace *k, uint64_t version, uint64_t count, uint64_t rows)
{
    bury(k, version_grave(version), count, rows);
}

static void note_dead_versions(struct keyspace *k)
{
    struct counters *n = &k->now_counters;
    n->dead_versions = n->next_version;
    for (uint32_t db = 0; db < n->database_count; db++)
        if (n->databases[db].size > 0)
            n->dead_versions = 0;
}

void grave_bury_database(struct keyspace *k, const struct database *d)
{
    struct grave g = {.size = DATABASE_GRAVE_SIZE, .key = {'G'}};
    put_be32(g.key + 1, d->number);
    k->now_counters.flushed_bytes += d->used_bytes;
    note_dead_versions(k);
    bury(k, g, d->size, grave_rows(TYPE_NONE, d->size, d->used_bytes));
}

void graves_clear(struct graves *all)
{
    buf_clear(&all->listed);
    buf_clear(&all->search_place);
    buf_clear(&all->place);
    buf_clear(&all->stored);
    buf_clear(&all->stored_place);
    buf_clear(&all->found);
    *all = (struct graves){0};
}

void graves_load(struct keyspace *k)
{
    graves_clear(&k->graves);
    k->now_counters.graves = list_more(k, 0);
    note_dead_versions(k);
}

uint64_t graveyard_count(struct keyspace *k)
{
    return k->now_counters.graves;
}

uint64_t graveyard_purged(const struct keyspace *k)
{
    return k->purged_graves;
}

uint64_t graveyard_rows_written(const struct keyspace *k)
{
    return k->mortal_rows;
}

/* --- rows and ends of graves ------------------------------------------------------------------ */

/* What hangs on the row goes, or is buried in turn. */
static void purge_row(struct keyspace *k, const struct grave *g, struct bytes key,
                      struct remains remains)
{
    if (remains.due != 0)
        cache_del(k->cache, expire_index_key(&k->key, remains.due, key));
    const struct grave items = version_grave(remains.version);
    if (remains.version != 0 && !is_buried(k, &items)) {
        put_estimate(k, &items, remains.rows);
        list_grave(&k->graves, items);
        k->now_counters.graves++;
    }
    if (!g->is_large || g->dead_versions > 0)
        cache_del(k->cache, key);
}

/* What goes of a large grave as range tombstones: its own rows, and those of dead versions. */
struct grave_ranges {
    struct {
        uint8_t lower[VERSION_GRAVE_SIZE], upper[VERSION_GRAVE_SIZE];
        size_t size;
    } of[2];
    size_t count;
};

static struct grave_ranges ranges_of(const struct grave *g)
{
    struct grave_ranges r = {{{.size = g->size}, {{'I'}, {'I'}, VERSION_GRAVE_SIZE}}, 0};
    if (g->is_large)
        r.count = g->dead_versions > 0 ? 2 : 1;
    grave_bounds(g, r.of[0].lower, r.of[0].upper);
    put_be64(r.of[1].upper + 1, g->dead_versions);
    return r;
}

/* Else not until a flush has taken other ranges, or a view is closed. */
static bool may_drop(struct keyspace *k, const struct grave_ranges *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (cache_is_viewed(k->cache, bytes_of(r->of[i].lower, r->of[i].size),
                            bytes_of(r->of[i].upper, r->of[i].size)))
            return false;
    return cache_range_room(k->cache) >= r->count;
}

static void end_grave(struct keyspace *k, const struct grave *g, const struct grave_ranges *r)
{
    for (size_t i = 0; i < r->count; i++)
        cache_del_range(k->cache, bytes_of(r->of[i].lower, r->of[i].size),
                        bytes_of(r->of[i].upper, r->of[i].size));
    cache_del(k->cache, grave_key(g));
    k->now_counters.graves--;
    k->purged_graves++;
}

/* --- the grave in hand ------------------------------------------------------------------------ */

enum progress { GOES_ON, LEFT_TO_SURVEY, NOTHING_LEFT };

static enum progress purge_rows(struct keyspace *k, size_t limit, size_t *seen)
{
    const struct grave *g = &k->graves.in_hand;
    struct buf *place = &k->graves.place;
    if (is_database(g) && !cache_is_dirty(k->cache, grave_key(g)))
        return LEFT_TO_SURVEY;
    uint8_t lower[VERSION_GRAVE_SIZE], upper[VERSION_GRAVE_SIZE];
    grave_bounds(g, lower, upper);
    struct cache_cursor cursor;
    cache_cursor_open(k->cache, &cursor, bytes_of(lower, g->size), bytes_of(upper, g->size),
                      FORWARD);
    cache_cursor_expect_end(&cursor);
    const bool is_stored = !is_database(g) && cache_cursor_skip_store(&cursor);
    if (bytes_has_prefix(buf_bytes(place), bytes_of(lower, 1)))
        cache_cursor_seek(&cursor, buf_bytes(place));
    struct bytes key, value;
    for (; *seen < limit && cache_cursor_next(&cursor, &key, &value); ++*seen) {
        *seen += cursor.below_is_taken ? value.size / CACHE_WORK_BYTES : 0;
        purge_row(k, g, key, remains_of(key, value));
        buf_reset(place);
        buf_append_bytes(place, key);
        buf_append_u8(place, 0); /* the next key */
    }
    const bool is_done = *seen < limit;
    *seen += cursor.below != NULL ? STORE_COST : 0;
    cache_cursor_close(&cursor);
    if (!is_done)
        return GOES_ON;
    return is_stored ? LEFT_TO_SURVEY : NOTHING_LEFT;
}

/* The dirty "X" rows of a database. From the last: forwards it might never catch up with those of
 * new keys. */
static enum progress purge_deadlines(struct keyspace *k, size_t limit, size_t *seen)
{
    struct buf *place = &k->graves.place;
    const bool has_begun = bytes_has_prefix(buf_bytes(place), BYTES("X"));
    const uint32_t number = get_be32(k->graves.in_hand.key + 1);
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(k->cache, &cursor, BYTES("X"), has_begun ? buf_bytes(place) : BYTES("Y"),
                      BACKWARD);
    cache_cursor_skip_store(&cursor);
    cache_cursor_set_steps(&cursor, limit - *seen);
    while (cache_cursor_next(&cursor, &key, &value))
        if (expiry_key_db(key) == number)
            cache_del(k->cache, key);
    const enum progress progress = cursor.is_paused ? GOES_ON : LEFT_TO_SURVEY;
    buf_reset(place);
    buf_append_bytes(place, cursor.place);
    *seen += cursor.steps;
    cache_cursor_close(&cursor);
    return progress;
}

static void let_go(struct graves *all)
{
    all->in_hand = (struct grave){0};
    buf_recycle(&all->place);
}

/* false: it stays in hand. */
static bool purge_in_hand(struct keyspace *k, size_t limit, size_t *seen)
{
    struct counters *n = &k->now_counters;
    struct grave *g = &k->graves.in_hand;
    struct bytes rows;
    if (!cache_get(k->cache, grave_key(g), &rows)) {
        let_go(&k->graves);
        ++*seen;
        return true;
    }
    CHECK(rows.size == 8);
    const uint64_t dead_versions = is_database(g) ? n->dead_versions : 0;
    g->is_large = get_le64(rows.data) > ONE_BY_ONE_MAX ||
                  (dead_versions > 0 && n->flushed_bytes > ONE_BY_ONE_BYTES_MAX);
    g->dead_versions = g->is_large ? dead_versions : 0;
    const struct grave_ranges ranges = ranges_of(g);
    if (!may_drop(k, &ranges))
        return false;
    enum progress progress = NOTHING_LEFT;
    if (g->dead_versions > 0)
        progress = purge_deadlines(k, limit, seen);
    else if (!g->is_large || is_database(g))
        progress = purge_rows(k, limit, seen);
    if (progress == GOES_ON)
        return false;
    if (progress == LEFT_TO_SURVEY)
        buf_append(&k->graves.stored, g, sizeof(*g));
    else
        end_grave(k, g, &ranges);
    if (is_database(g))
        n->flushed_bytes = 0;
    let_go(&k->graves);
    ++*seen;
    return true;
}

static void purge_listed(struct keyspace *k, size_t limit, size_t *seen)
{
    struct graves *all = &k->graves;
    while (*seen < limit && all->stored.size < LIST_BYTES_MAX) {
        if (all->in_hand.size > 0) {
            if (!purge_in_hand(k, limit, seen))
                return;
        } else if (all->listed.size > 0) {
            memcpy(&all->in_hand, buf_data(&all->listed), sizeof(all->in_hand));
            buf_consume(&all->listed, sizeof(all->in_hand));
        } else if (all->has_unlisted || all->search_place.size > 0) {
            list_more(k, limit - *seen);
            *seen = limit;
        } else {
            return;
        }
    }
}

bool graveyard_walks_database(const struct keyspace *k)
{
    struct finding next = {0};
    if (k->graves.found.size > 0)
        memcpy(&next, buf_data(&k->graves.found), sizeof(next));
    return is_database(&k->graves.in_hand) || is_database(&next.grave);
}

bool graveyard_wants_flush(const struct keyspace *k)
{
    const struct grave *g = &k->graves.in_hand;
    return bytes_has_prefix(buf_bytes(&k->graves.place), BYTES("K")) &&
           (g->is_large || k->now_counters.flushed_bytes > ONE_BY_ONE_BYTES_MAX) &&
           cache_is_dirty(k->cache, grave_key(g));
}

/* --- surveys ---------------------------------------------------------------------------------- */

bool graveyard_has_stored(const struct keyspace *k)
{
    return k->graves.stored.size > 0;
}

bool graveyard_survey_begin(struct keyspace *k, size_t rows, struct grave_survey *s)
{
    const struct graves *all = &k->graves;
    if (all->stored.size == 0 || all->found.size > 0)
        return false;
    grave_survey_init(s, buf_bytes(&all->stored), rows);
    buf_append_bytes(&s->place, buf_bytes(&all->stored_place));
    return true;
}

void graveyard_survey_end(struct keyspace *k, struct grave_survey *s)
{
    struct graves *all = &k->graves;
    if (s->status != STATUS_OK)
        cache_read_failed(&s->error);
    buf_consume(&all->stored, s->done * sizeof(struct grave));
    buf_recycle(&all->stored_place);
    buf_append_bytes(&all->stored_place, buf_bytes(&s->place));
    buf_append_bytes(&all->found, buf_bytes(&s->found));
    grave_survey_clear(s);
}

/* Of a grave that has ended the store may show old rows again (kv_give_back). false: it has to
 * wait. */
static bool purge_finding(struct keyspace *k, const struct finding *f, struct bytes key)
{
    if (!is_buried(k, &f->grave))
        return true;
    if (key.size > 0) {
        purge_row(k, &f->grave, key, f->remains);
        return true;
    }
    const struct grave_ranges ranges = ranges_of(&f->grave);
    if (!may_drop(k, &ranges))
        return false;
    end_grave(k, &f->grave, &ranges);
    return true;
}

static void purge_found(struct keyspace *k, size_t limit, size_t *seen)
{
    struct buf *found = &k->graves.found;
    for (; *seen < limit && found->size > 0; ++*seen) {
        struct finding f;
        memcpy(&f, buf_data(found), sizeof(f));
        if (!purge_finding(k, &f, bytes_of(buf_data(found) + sizeof(f), f.key_size)))
            return;
        buf_consume(found, sizeof(f) + f.key_size);
    }
    if (found->size == 0)
        buf_clear(found);
}

size_t graveyard_purge(struct keyspace *k, size_t limit)
{
    CHECK(!k->in_entry);
    CHECK(!k->is_reading);
    size_t seen = 0;
    purge_found(k, limit / 2, &seen); /* neither keeps the other from getting on */
    purge_listed(k, limit, &seen);
    purge_found(k, limit, &seen);
    return seen;
}
