/* key_sizes.c -- see key_sizes.h. */

#include "keyspace/key_sizes.h"

#include <stdlib.h>

#include "base/prng.h"
#include "keyspace/keyspace_state.h"
#include "keyspace/object_rows.h"

#define ROW_BYTES 256 /* to the walk a larger row counts as several */

struct change {
    uint32_t number, slot;
    struct key_delta delta;
};

/* --- counts ----------------------------------------------------------------------------------- */

/* Databases that were flushed go when room is needed. */
static void drop_dead(struct keyspace *k)
{
    struct key_sizes *s = &k->sizes;
    uint32_t left = 0, selected;
    for (uint32_t i = 0; i < s->count; i++)
        if (keyspace_database_of(k, s->databases[i].number, &selected) != NULL)
            s->databases[left++] = s->databases[i];
        else
            free(s->databases[i].slots);
    s->count = left;
}

static struct sizes_of_database *find(const struct key_sizes *s, uint32_t number)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->databases[i].number == number)
            return &s->databases[i];
    return NULL;
}

/* NULL: it was flushed. */
static struct sizes_of_database *find_or_add(struct keyspace *k, uint32_t number)
{
    struct key_sizes *s = &k->sizes;
    struct sizes_of_database *d = find(s, number);
    uint32_t selected;
    if (d != NULL || keyspace_database_of(k, number, &selected) == NULL)
        return d;
    if (s->count == s->capacity)
        drop_dead(k);
    if (s->count == s->capacity) {
        s->capacity = MAX(4, 2 * s->capacity);
        s->databases = xrealloc(s->databases, s->capacity * sizeof(*s->databases));
    }
    d = &s->databases[s->count++];
    memset(d, 0, sizeof(*d));
    d->number = number;
    d->stored_as = UINT32_MAX;
    d->slots = xcalloc(1, sizeof(*d->slots));
    return d;
}

static void count(struct keyspace *k, struct change c)
{
    struct sizes_of_database *d = find_or_add(k, c.number);
    if (d == NULL)
        return;
    d->keys[c.delta.from]--; /* of class 0 nobody asks */
    d->keys[c.delta.to]++;
    d->deadlines += (__uint128_t)c.delta.deadline_ms;
    if (c.delta.added == 0)
        return;
    slot_counts_add(d->slots, c.slot, c.delta.added);
    d->stored_as = UINT32_MAX;
}

static struct change change_of(struct bytes row_key, struct key_delta delta)
{
    const uint32_t slot = (uint32_t)(meta_key_position(row_key) >> KEYSPACE_SLOT_SHIFT);
    return (struct change){meta_key_db(row_key), slot, delta};
}

void key_sizes_change(struct keyspace *k, struct bytes row_key, struct key_delta delta)
{
    struct key_sizes *s = &k->sizes;
    if (delta.from == delta.to && delta.added == 0 && delta.deadline_ms == 0)
        return;
    const bool is_left = s->is_counting && bytes_compare(row_key, buf_bytes(&s->place)) > 0;
    if (is_left && !s->has_sizes)
        return;
    if (is_left)
        delta = (struct key_delta){.from = delta.from, .to = delta.to};
    const struct change c = change_of(row_key, delta);
    if (k->savepoint_count == 0)
        count(k, c);
    else
        buf_append(&s->changes, &c, sizeof(c));
}

static bool next_change(const struct key_sizes *s, size_t *at, struct change *c)
{
    if (*at == s->changes.size)
        return false;
    memcpy(c, bytes_data(buf_bytes(&s->changes)) + *at, sizeof(*c));
    *at += sizeof(*c);
    return true;
}

void key_sizes_settle(struct keyspace *k)
{
    struct change c;
    for (size_t at = 0; next_change(&k->sizes, &at, &c);)
        count(k, c);
    buf_recycle(&k->sizes.changes);
}

bool keyspace_slot_keys(const struct keyspace *k, uint32_t db, uint32_t first, uint32_t last,
                        struct slot_keys *counts)
{
    const uint32_t number = keyspace_database_number(k, db);
    const struct sizes_of_database *d = find(&k->sizes, number);
    struct change c;
    if (k->sizes.is_counting)
        return false;
    for (uint32_t slot = first; slot <= last; slot++)
        counts[slot - first] = (struct slot_keys){slot, d == NULL ? 0 : d->slots->slots[slot]};
    for (size_t at = 0; next_change(&k->sizes, &at, &c);)
        if (c.number == number && c.slot >= first && c.slot <= last)
            counts[c.slot - first].keys += (uint64_t)c.delta.added;
    return true;
}

uint64_t keyspace_mean_deadline(const struct keyspace *k, uint32_t db)
{
    const uint32_t number = keyspace_database_number(k, db);
    const struct sizes_of_database *d = find(&k->sizes, number);
    __uint128_t sum = d == NULL ? 0 : d->deadlines;
    struct change c;
    if (k->sizes.is_counting || keyspace_expires(k, db) == 0)
        return 0;
    for (size_t at = 0; next_change(&k->sizes, &at, &c);)
        sum += c.number == number ? (__uint128_t)c.delta.deadline_ms : 0;
    return (uint64_t)(sum / keyspace_expires(k, db));
}

/* Scaled, not by a remainder: after a few writes the same number still leads to the same slot. */
struct slot_keys keyspace_random_slot(const struct keyspace *k, uint32_t db, struct prng *chance)
{
    const struct sizes_of_database *d = find(&k->sizes, keyspace_database_number(k, db));
    const __uint128_t drawn = prng_next(chance);
    if (k->sizes.is_counting || k->sizes.changes.size > 0 || d == NULL || d->slots->total == 0)
        return (struct slot_keys){0};
    return slot_counts_at_rank(d->slots, (uint64_t)(drawn * d->slots->total >> 64));
}

bool keyspace_sizes(const struct keyspace *k, uint32_t db, enum type type,
                    uint64_t keys[static KEY_SIZE_BINS])
{
    const struct sizes_of_database *d = find(&k->sizes, keyspace_database_number(k, db));
    uint64_t any = 0;
    for (uint32_t bin = 0; d != NULL && bin < KEY_SIZE_BINS; bin++) {
        keys[bin] = d->keys[1 + (type - 1) * KEY_SIZE_BINS + bin];
        any |= keys[bin];
    }
    return any != 0;
}

/* --- the walk --------------------------------------------------------------------------------- */

bool keyspace_sizes_are_counted(const struct keyspace *k, uint64_t *counted)
{
    *counted = k->sizes.counted;
    return k->sizes.has_sizes;
}

static uint16_t class_of(const struct meta *m)
{
    if (m->version != 0)
        return key_size_class(m->type, m->count);
    return key_size_class(m->type,
                          m->type == TYPE_STRING ? m->payload.size : packed_count(m->payload));
}

static void count_row(struct keyspace *k, struct bytes key, struct bytes row)
{
    struct meta m;
    meta_decode(key, row, &m);
    const uint16_t to = k->sizes.has_sizes ? 0 : class_of(&m);
    count(k, change_of(key, (struct key_delta){0, to, 1, (int64_t)m.deadline}));
}

void keyspace_count_sizes(struct keyspace *k, uint64_t rows)
{
    struct key_sizes *s = &k->sizes;
    struct cache_cursor cursor;
    struct bytes key, row;
    if (!s->is_counting)
        return;
    CHECK(!k->in_entry);
    keyspace_read_begin(k, k->now);
    buf_append_u8(&s->place, 0); /* the first key behind it */
    cache_cursor_open(k->cache, &cursor, buf_bytes(&s->place), BYTES("L"), FORWARD);
    cache_cursor_set_steps(&cursor, rows);
    uint64_t read = 0;
    for (; read < rows && cache_cursor_next(&cursor, &key, &row); s->counted++) {
        count_row(k, key, row);
        read += 1 + row.size / ROW_BYTES;
    }
    s->is_counting = read >= rows || cursor.is_paused;
    s->has_sizes = s->has_sizes || !s->is_counting;
    buf_set(&s->place, cursor.place);
    keyspace_read_ahead(k, &cursor);
    cache_cursor_close(&cursor);
    keyspace_read_end(k);
}

/* --- the rows --------------------------------------------------------------------------------- */

static void store_sizes(struct keyspace *k)
{
    struct buf row = {0};
    uint32_t selected;
    buf_append_le64(&row, k->applied.index);
    for (uint32_t i = 0; i < k->sizes.count; i++) {
        const struct sizes_of_database *d = &k->sizes.databases[i];
        for (uint32_t c = 1; c < KEY_SIZE_CLASSES; c++) {
            if (d->keys[c] == 0 || keyspace_database_of(k, d->number, &selected) == NULL)
                continue;
            buf_append_le32(&row, d->number);
            buf_append_le32(&row, c);
            buf_append_le64(&row, d->keys[c]);
        }
    }
    cache_put(k->cache, BYTES(SIZES_ROW), buf_bytes(&row));
    buf_clear(&row);
}

static struct bytes slots_key(struct keyspace *k, uint32_t db)
{
    buf_set(&k->key, BYTES(SLOTS_ROW));
    buf_append_u8(&k->key, (uint8_t)db);
    return buf_bytes(&k->key);
}

static void store_slots(struct keyspace *k)
{
    struct buf head = {0}, row = {0};
    buf_append_le64(&head, k->applied.index);
    for (uint32_t db = 0; db < keyspace_database_count(k); db++) {
        struct sizes_of_database *d = find(&k->sizes, keyspace_database_number(k, db));
        buf_append_le64(&head, d == NULL ? 0 : (uint64_t)d->deadlines);
        buf_append_le64(&head, d == NULL ? 0 : (uint64_t)(d->deadlines >> 64));
        if (d == NULL || d->stored_as == db)
            continue;
        buf_reset(&row);
        slot_counts_encode(d->slots, &row);
        cache_put(k->cache, slots_key(k, db), buf_bytes(&row));
        d->stored_as = db;
    }
    cache_put(k->cache, BYTES(SLOTS_ROW), buf_bytes(&head));
    buf_clear(&head);
    buf_clear(&row);
}

/* What is not counted yet, the next start begins anew. */
void key_sizes_store(struct keyspace *k)
{
    if (k->sizes.has_sizes)
        store_sizes(k);
    if (!k->sizes.is_counting)
        store_slots(k);
}

/* *r: behind the row's applied index. false: there is no row of this state's index. */
static bool open_row(struct keyspace *k, struct bytes key, struct reader *r)
{
    struct bytes row;
    if (!cache_get(k->cache, key, &row))
        return false;
    reader_init(r, row);
    return reader_le64(r) == k->applied.index;
}

static bool load_sizes(struct keyspace *k)
{
    struct reader r;
    if (!open_row(k, BYTES(SIZES_ROW), &r) || reader_left(&r) % 16 != 0)
        return false;
    while (reader_left(&r) > 0) {
        const uint32_t number = reader_le32(&r), c = reader_le32(&r);
        const uint64_t keys = reader_le64(&r);
        struct sizes_of_database *d = find_or_add(k, number);
        if (d == NULL || c == 0 || c >= KEY_SIZE_CLASSES)
            return false;
        d->keys[c] = keys;
    }
    return !r.failed;
}

/* The row of an empty database may be that of one that was flushed. */
static bool load_slots(struct keyspace *k)
{
    struct bytes row;
    struct reader head;
    if (!open_row(k, BYTES(SLOTS_ROW), &head))
        return false;
    for (uint32_t db = 0; db < keyspace_database_count(k); db++) {
        const __uint128_t low = reader_le64(&head), high = reader_le64(&head);
        if (keyspace_size(k, db) == 0)
            continue;
        struct sizes_of_database *d = find_or_add(k, keyspace_database_number(k, db));
        if (!cache_glance(k->cache, slots_key(k, db), &row) ||
            !slot_counts_decode(d->slots, row) || d->slots->total != keyspace_size(k, db))
            return false;
        d->stored_as = db;
        d->deadlines = high << 64 | low;
    }
    return !head.failed;
}

void key_sizes_load(struct keyspace *k)
{
    struct key_sizes *s = &k->sizes;
    key_sizes_clear(k);
    s->has_sizes = true;
    if (keyspace_key_count(k) == 0 || (load_slots(k) && load_sizes(k)))
        return;
    key_sizes_clear(k);
    s->has_sizes = load_sizes(k);
    if (!s->has_sizes)
        key_sizes_clear(k);
    s->is_counting = true;
    buf_append_string(&s->place, "K");
}

void key_sizes_clear(struct keyspace *k)
{
    for (uint32_t i = 0; i < k->sizes.count; i++)
        free(k->sizes.databases[i].slots);
    free(k->sizes.databases);
    buf_clear(&k->sizes.changes);
    buf_clear(&k->sizes.place);
    k->sizes = (struct key_sizes){0};
}
