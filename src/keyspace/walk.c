/* walk.c -- all keys of a database in the order of their positions; a random one. */

#include "keyspace/object_rows.h"

#include "base/prng.h"

#define COUNTED_MAX 1024 /* keys: up to here a random one is drawn evenly, by counting */
#define RANDOM_AFTER_SEEK 64
/* A reader draws among fewer, since it also steps over the rows that were deleted between them. In
 * an entry the number decides the result. */
#define RANDOM_AFTER_SEEK_READING 16
#define POSITIONS ((uint64_t)1 << 52)
#define SLOT_POSITIONS ((uint64_t)1 << KEYSPACE_SLOT_SHIFT)

static void walk_between(struct keyspace *k, struct key_cursor *cursor, uint32_t db, uint64_t from,
                         uint64_t to)
{
    uint8_t lower[META_KEY_NAME], upper[META_KEY_NAME];
    const uint32_t number = keyspace_database_number(k, db);
    meta_key(lower, number, from, BYTES_NONE);
    meta_key(upper, number, to, BYTES_NONE);
    cursor->keyspace = k;
    cursor->db = db;
    cursor->loads_mark = cache_mark_loads(k->cache);
    cache_cursor_open(k->cache, &cursor->rows, bytes_of(lower, sizeof(lower)),
                      bytes_of(upper, sizeof(upper)), FORWARD);
    cache_cursor_expect_deleted(&cursor->rows);
}

void keyspace_walk(struct keyspace *k, struct key_cursor *cursor, uint32_t db, uint64_t from)
{
    walk_between(k, cursor, db, from, POSITIONS);
}

/* Whether a hash has nothing but fields that are due. */
static bool is_empty_by_now(struct key_cursor *cursor, const struct meta *m, struct bytes name)
{
    if (m->type != TYPE_HASH || m->fields.size == 0 ||
        !deadline_is_due(cursor->keyspace, get_le64(m->fields.data)))
        return false;
    uint32_t left = 0;
    struct object o;
    const bool is_there = object_open_some(cursor->keyspace, cursor->db, name, &left, &o);
    object_close(&o);
    return !is_there;
}

bool key_cursor_next(struct key_cursor *cursor, struct bytes *name, uint64_t *position,
                     enum type *type)
{
    struct bytes key, value;
    while (cache_cursor_next(&cursor->rows, &key, &value)) {
        cache_drop_loads(cursor->keyspace->cache, cursor->loads_mark);
        keyspace_touch(cursor->keyspace, 1);
        struct meta m;
        meta_decode(key, value, &m);
        *name = bytes_from(key, META_KEY_NAME);
        *position = meta_key_position(key);
        *type = m.type;
        cursor->row = value;
        if (deadline_is_due(cursor->keyspace, m.deadline))
            keyspace_note_due(cursor->keyspace, meta_key_db(key), *name, m.deadline);
        else if (!is_empty_by_now(cursor, &m, *name))
            return true;
    }
    return false;
}

void key_cursor_set_steps(struct key_cursor *cursor, uint64_t steps_max)
{
    if (keyspace_is_read_only(cursor->keyspace))
        cache_cursor_set_steps(&cursor->rows, steps_max);
}

bool key_cursor_is_paused(const struct key_cursor *cursor, uint64_t *position)
{
    if (cursor->rows.is_paused)
        *position = meta_key_position(cursor->rows.place);
    return cursor->rows.is_paused;
}

void key_cursor_close(struct key_cursor *cursor)
{
    cache_cursor_close(&cursor->rows);
}

void keyspace_read_ahead(struct keyspace *k, const struct cache_cursor *cursor)
{
    struct queue_place place = {.direction = FORWARD};
    if (k->queue_watch.tell == NULL || !cache_cursor_stored_key(cursor, &place.key))
        return;
    const uint8_t behind = (uint8_t)(bytes_data(place.key)[0] + 1);
    place.lower = bytes_of(place.key.data, 1);
    place.upper = bytes_of(&behind, 1);
    k->queue_watch.tell(k->queue_watch.context, &place);
}

/* A draw among the keys that are seen: the n-th replaces what was chosen with a chance of 1 in n
 * (Vitter's reservoir), so that all come out evenly. */
struct draw {
    struct prng *chance;
    uint64_t seen, limit;
    struct buf *name;
    size_t start; /* in name, of what is chosen */
    uint64_t steps_max;
    bool is_paused;
};

static void draw_from(struct keyspace *k, uint32_t db, uint64_t from, uint64_t to, struct draw *d)
{
    struct key_cursor cursor;
    struct bytes found;
    uint64_t position;
    enum type type;
    walk_between(k, &cursor, db, from, to);
    key_cursor_set_steps(&cursor, d->steps_max);
    while (d->seen < d->limit && key_cursor_next(&cursor, &found, &position, &type)) {
        if (prng_below(d->chance, ++d->seen) != 0)
            continue;
        buf_truncate(d->name, d->start);
        buf_append_bytes(d->name, found);
    }
    d->is_paused = cursor.rows.is_paused;
    key_cursor_close(&cursor);
}

bool keyspace_walk_of_keys_may_be_cold(struct keyspace *k, uint32_t db)
{
    uint8_t lower[5] = {'K'}, upper[6] = {'K', [5] = UINT8_MAX}; /* a position has 52 bits */
    put_be32(lower + 1, keyspace_database_number(k, db));
    put_be32(upper + 1, keyspace_database_number(k, db));
    return keyspace_size(k, db) > 0 && !cache_has_gaps(k->cache, bytes_of(lower, sizeof(lower)),
                                                       bytes_of(upper, sizeof(upper)));
}

/* Within a slot keys lie by their hash. slot.keys: 0 where they are not known. */
static void draw_in_slot(struct keyspace *k, uint32_t db, struct slot_keys slot, struct draw *d)
{
    const uint64_t first = slot.slot * SLOT_POSITIONS;
    const bool is_small = slot.keys > 0 && slot.keys <= d->limit;
    const uint64_t from = first + (is_small ? 0 : prng_below(d->chance, SLOT_POSITIONS));
    draw_from(k, db, from, first + SLOT_POSITIONS, d);
    if (!d->is_paused && from > first)
        draw_from(k, db, first, from, d);
}

static void draw_anywhere(struct keyspace *k, uint32_t db, bool enters_tags, struct draw *d)
{
    draw_from(k, db, prng_below(d->chance, POSITIONS), POSITIONS, d);
    if (!d->is_paused)
        draw_from(k, db, 0, POSITIONS, d); /* behind the last key comes the first */
    const struct bytes name = bytes_from(buf_bytes(d->name), d->start);
    if (!enters_tags || keyspace_tag(name).size == 0)
        return;
    struct draw again = *d;
    again.seen = 0;
    draw_in_slot(k, db, (struct slot_keys){.slot = keyspace_slot(name)}, &again);
}

enum status keyspace_random_key(struct keyspace *k, uint32_t db, struct key_draw how,
                                struct buf *name)
{
    const uint64_t size = keyspace_size(k, db);
    struct draw d = {
        .chance = how.chance,
        .limit = keyspace_is_read_only(k) ? RANDOM_AFTER_SEEK_READING : RANDOM_AFTER_SEEK,
        .name = name,
        .start = buf_bytes(name).size,
        .steps_max = size > COUNTED_MAX ? how.steps_max : 0,
    };
    if (size <= COUNTED_MAX)
        d.limit = size;
    if (how.slot.keys > 0)
        draw_in_slot(k, db, how.slot, &d);
    if (d.seen == 0 && size > COUNTED_MAX)
        draw_anywhere(k, db, how.enters_tags, &d);
    else if (d.seen == 0)
        draw_from(k, db, 0, POSITIONS, &d);
    if (d.seen > 0)
        return STATUS_OK;
    return d.is_paused ? STATUS_BUSY : STATUS_NOT_FOUND;
}
