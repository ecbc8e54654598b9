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
 * Small and large are told apart by the estimate in the row, after such a flush also by bytes. A
 * walk that a crash cuts short begins anew: burying a version twice does no harm. Nothing here
 * touches the digest: nodes purge at different times.
 *
 * What is to be purged next stands in a list, oldest burial first: versions die in any order, so a
 * search for the next G row would pass those that have gone, again and again. The list is bounded;
 * only when it has run empty the rows that found no room in it are looked for. */

#include "keyspace/graveyard.h"

#include "keyspace/keyspace_state.h"

#define ONE_BY_ONE_MAX 16384 /* rows; above, a range tombstone */
#define ONE_BY_ONE_BYTES_MAX ((uint64_t)16 << 20) /* of flushed databases, the same */
#define STORE_COST 16 /* a walk that asks the store takes as long as so many rows in memory */
#define VERSION_GRAVE_SIZE 9
#define DATABASE_GRAVE_SIZE 5
#define LISTED_BYTES_MAX ((size_t)1 << 20) /* 100,000 graves */

/* size:1 key. What a savepoint took back is found missing when its turn comes. */
static void list_grave(struct keyspace *k, struct bytes key)
{
    if (k->graves_listed.size >= LISTED_BYTES_MAX) {
        k->graves_unlisted = true;
        return;
    }
    buf_append_u8(&k->graves_listed, (uint8_t)key.size);
    buf_append_bytes(&k->graves_listed, key);
}

void grave_bury_version(struct keyspace *k, uint64_t version, uint64_t rows)
{
    uint8_t key[VERSION_GRAVE_SIZE] = {'G'}, value[8];
    put_be64(key + 1, version);
    put_le64(value, rows);
    keyspace_row_put(k, bytes_of(key, sizeof(key)), bytes_of(value, sizeof(value)));
    list_grave(k, bytes_of(key, sizeof(key)));
    k->now_counters.graves++;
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
    uint8_t key[DATABASE_GRAVE_SIZE] = {'G'}, value[8];
    put_be32(key + 1, d->number);
    put_le64(value, d->size);
    k->now_counters.flushed_bytes += d->used_bytes;
    note_dead_versions(k);
    keyspace_row_put(k, bytes_of(key, sizeof(key)), bytes_of(value, sizeof(value)));
    list_grave(k, bytes_of(key, sizeof(key)));
    k->now_counters.graves++;
}

/* Lists the G rows from the first on, as many as there is room for; returns how many there are. */
static uint64_t list_all(struct keyspace *k)
{
    struct cache_cursor cursor;
    struct bytes key, value;
    uint64_t count = 0;
    buf_reset(&k->graves_listed);
    k->graves_unlisted = false;
    cache_cursor_open(k->cache, &cursor, BYTES("G"), BYTES("H"), FORWARD);
    for (; cache_cursor_next(&cursor, &key, &value); count++)
        list_grave(k, key);
    cache_cursor_close(&cursor);
    return count;
}

void grave_count_all(struct keyspace *k)
{
    k->now_counters.graves = list_all(k);
    note_dead_versions(k);
}

bool graveyard_walks_database(const struct keyspace *k)
{
    return k->purge_key.size == DATABASE_GRAVE_SIZE;
}

uint64_t graveyard_count(struct keyspace *k)
{
    return k->now_counters.graves;
}

uint64_t graveyard_purged(const struct keyspace *k)
{
    return k->purged_graves;
}

/* The bounds of the rows that the grave stands for; both are of its key's size. */
static void bounds_of(struct bytes grave, uint8_t *lower, uint8_t *upper)
{
    lower[0] = upper[0] = grave.size == VERSION_GRAVE_SIZE ? 'I' : 'K';
    memcpy(lower + 1, bytes_data(grave) + 1, grave.size - 1);
    if (grave.size == VERSION_GRAVE_SIZE)
        put_be64(upper + 1, get_be64(lower + 1) + 1);
    else
        put_be32(upper + 1, get_be32(lower + 1) + 1);
}

/* A key of a buried database: what hangs on its row goes, or is buried in turn. */
static void purge_key_row(struct keyspace *k, struct bytes key, struct bytes value)
{
    struct meta m;
    meta_decode(key, value, &m);
    const uint64_t due = meta_due(&m);
    if (due != 0) {
        buf_reset(&k->key);
        buf_append_u8(&k->key, 'X');
        buf_append_be64(&k->key, due);
        buf_append_bytes(&k->key, bytes_from(key, 1));
        cache_del(k->cache, buf_bytes(&k->key));
    }
    if (m.version != 0) {
        uint8_t grave[VERSION_GRAVE_SIZE] = {'G'}, rows[8];
        put_be64(grave + 1, m.version);
        put_le64(rows, m.count);
        struct bytes old;
        if (!cache_get(k->cache, bytes_of(grave, sizeof(grave)), &old)) {
            k->now_counters.graves++;
            list_grave(k, bytes_of(grave, sizeof(grave)));
        }
        cache_put(k->cache, bytes_of(grave, sizeof(grave)), bytes_of(rows, sizeof(rows)));
    }
}

/* Goes on with the grave in k->purge_key; *done: nothing is left of it. */
static size_t purge_slice(struct keyspace *k, bool is_large, size_t limit, bool *done)
{
    uint8_t lower[VERSION_GRAVE_SIZE], upper[VERSION_GRAVE_SIZE];
    const struct bytes grave = buf_bytes(&k->purge_key);
    bounds_of(grave, lower, upper);
    struct cache_cursor cursor;
    cache_cursor_open(k->cache, &cursor, bytes_of(lower, grave.size), bytes_of(upper, grave.size),
                      FORWARD);
    cache_cursor_expect_end(&cursor);
    if (bytes_has_prefix(buf_bytes(&k->purge_place), bytes_of(lower, 1)))
        cache_cursor_seek(&cursor, buf_bytes(&k->purge_place));
    size_t seen = 0;
    struct bytes key, value;
    *done = false;
    while (seen < limit && !*done) {
        if (!cache_cursor_next(&cursor, &key, &value)) {
            *done = true;
            break;
        }
        seen++;
        if (grave.size == DATABASE_GRAVE_SIZE)
            purge_key_row(k, key, value);
        if (!is_large)
            cache_del(k->cache, key);
        buf_reset(&k->purge_place);
        buf_append_bytes(&k->purge_place, key);
        buf_append_u8(&k->purge_place, 0); /* the next key */
    }
    seen += cursor.below != NULL ? STORE_COST : 0;
    cache_cursor_close(&cursor);
    return seen;
}

/* Goes on with the "X" rows of the database in k->purge_key. From the last: forwards it might never
 * catch up with those of new keys. */
static size_t purge_deadlines(struct keyspace *k, size_t limit, bool *done)
{
    const bool has_begun = bytes_has_prefix(buf_bytes(&k->purge_place), BYTES("X"));
    const uint32_t number = get_be32(buf_data(&k->purge_key) + 1);
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(k->cache, &cursor, BYTES("X"),
                      has_begun ? buf_bytes(&k->purge_place) : BYTES("Y"), BACKWARD);
    cache_cursor_expect_end(&cursor);
    cache_cursor_set_steps(&cursor, limit);
    while (cache_cursor_next(&cursor, &key, &value))
        if (expiry_key_db(key) == number)
            cache_del(k->cache, key);
    *done = !cursor.is_paused;
    buf_reset(&k->purge_place);
    buf_append_bytes(&k->purge_place, cursor.place);
    const size_t seen = cursor.steps + (cursor.below != NULL ? STORE_COST : 0);
    cache_cursor_close(&cursor);
    return seen;
}

/* Takes the next of the list; false: there is none. */
static bool next_grave(struct keyspace *k)
{
    if (k->graves_listed.size == 0 && k->graves_unlisted)
        list_all(k);
    if (k->graves_listed.size == 0)
        return false;
    const uint8_t size = *buf_data(&k->graves_listed);
    buf_consume(&k->graves_listed, 1);
    buf_append(&k->purge_key, buf_data(&k->graves_listed), size);
    buf_consume(&k->graves_listed, size);
    return true;
}

/* Goes on with the grave that is being purged, or takes the next; false: there is none. */
static bool choose_grave(struct keyspace *k, uint64_t *rows)
{
    struct bytes value;
    while (k->purge_key.size == 0 || !cache_get(k->cache, buf_bytes(&k->purge_key), &value)) {
        buf_reset(&k->purge_key);
        buf_reset(&k->purge_place);
        if (!next_grave(k))
            return false;
    }
    CHECK(value.size == 8);
    *rows = get_le64(value.data);
    return true;
}

static void end_grave(struct keyspace *k)
{
    cache_del(k->cache, buf_bytes(&k->purge_key));
    if (graveyard_walks_database(k))
        k->now_counters.flushed_bytes = 0;
    k->now_counters.graves--;
    k->purged_graves++;
    buf_reset(&k->purge_key);
    buf_reset(&k->purge_place);
}

/* What goes of a large grave as range tombstones: its own rows, and those of dead versions. */
struct grave_ranges {
    struct {
        uint8_t lower[VERSION_GRAVE_SIZE], upper[VERSION_GRAVE_SIZE];
        size_t size;
    } of[2];
    size_t count;
};

static struct grave_ranges ranges_of(struct bytes grave, uint64_t dead_versions)
{
    struct grave_ranges r = {{{.size = grave.size}, {{'I'}, {'I'}, VERSION_GRAVE_SIZE}},
                             dead_versions > 0 ? 2 : 1};
    bounds_of(grave, r.of[0].lower, r.of[0].upper);
    put_be64(r.of[1].upper + 1, dead_versions);
    return r;
}

static bool may_drop(struct keyspace *k, const struct grave_ranges *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (cache_is_viewed(k->cache, bytes_of(r->of[i].lower, r->of[i].size),
                            bytes_of(r->of[i].upper, r->of[i].size)))
            return false;
    return cache_range_room(k->cache) >= r->count;
}

static void drop(struct keyspace *k, const struct grave_ranges *r)
{
    for (size_t i = 0; i < r->count; i++)
        cache_del_range(k->cache, bytes_of(r->of[i].lower, r->of[i].size),
                        bytes_of(r->of[i].upper, r->of[i].size));
}

size_t graveyard_purge(struct keyspace *k, size_t limit)
{
    CHECK(!k->in_entry);
    CHECK(!k->is_reading);
    const struct counters *n = &k->now_counters;
    size_t seen = 0;
    uint64_t rows;
    while (seen < limit && n->graves > 0 && choose_grave(k, &rows)) {
        const bool is_database = graveyard_walks_database(k);
        const uint64_t dead_versions = is_database ? n->dead_versions : 0;
        const bool is_large = rows > ONE_BY_ONE_MAX ||
                              (dead_versions > 0 && n->flushed_bytes > ONE_BY_ONE_BYTES_MAX);
        const struct grave_ranges ranges = ranges_of(buf_bytes(&k->purge_key), dead_versions);
        if (is_large && !may_drop(k, &ranges))
            break; /* until a flush has taken the ranges, or a view is closed */
        bool done = true;
        if (is_large && dead_versions > 0)
            seen += purge_deadlines(k, limit - seen, &done);
        else if (!is_large || is_database)
            seen += purge_slice(k, is_large, limit - seen, &done);
        if (!done)
            break;
        if (is_large)
            drop(k, &ranges);
        end_grave(k);
        seen++;
    }
    return seen;
}
