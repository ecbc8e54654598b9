/* object_deadline.c -- deadlines of hash fields.
 *
 * A field that has one has a row beside its value's, field -> deadline; in rows, not packed, a
 * second one sorts them, (deadline, field) -> nothing. Values stay as they are, so that the first
 * deadline of a large hash costs no more than the others. The earliest of all stands in the meta
 * row: it tells at the opening whether any field is due, and is what the expiry index of keys leads
 * by; so a hash has one row there, and RENAME, MOVE and SWAPDB move it as they move a key's. Beside
 * it stands how many fields have deadlines: a large hash of which all are due goes as a key does.
 *
 *     earliest:8 timed:8, little-endian */

#include "keyspace/object_rows.h"

#define DEADLINE_SIZE 8
#define TIMED 8 /* where their number stands */
#define FIELDS_SIZE 16
#define DROPPED_MIN 1024 /* fields; fewer are deleted one by one, and told apart by limits */

static void set_earliest(struct object *o, uint64_t deadline)
{
    CHECK(o->fields_size == FIELDS_SIZE);
    put_le64(o->fields, deadline);
}

/* One field more has a deadline, or one less. */
static void count_timed(struct object *o, bool more)
{
    const uint64_t timed = get_le64(o->fields + TIMED);
    CHECK(more || timed > 0);
    put_le64(o->fields + TIMED, more ? timed + 1 : timed - 1);
}

bool object_has_many_deadlines(const struct object *o)
{
    return !object_is_packed(o) && get_le64(o->fields + TIMED) >= DROPPED_MIN;
}

/* NULL: reads have counted nothing of it. */
static struct due_count *due_count_of(const struct object *o)
{
    struct due_count *all = o->keyspace->due_counts;
    for (size_t i = 0; !object_is_packed(o) && i < DUE_COUNTS && all[i].version != 0; i++)
        if (all[i].version == o->version)
            return &all[i];
    return NULL;
}

static void keep_due_count(const struct object *o, uint64_t old, uint64_t deadline)
{
    struct due_count *c = due_count_of(o);
    if (c != NULL && old != 0 && old <= c->until)
        c->count--;
    if (c != NULL && deadline != 0 && deadline <= c->until) {
        c->count++;
        c->latest = MAX(c->latest, deadline);
    }
}

static void make_timed(struct object *o)
{
    if (object_is_packed(o))
        packed_make_timed(o);
    o->fields_size = FIELDS_SIZE;
    put_le64(o->fields + TIMED, 0);
    set_earliest(o, 0);
}

uint64_t object_field_deadline(struct object *o, struct bytes field)
{
    struct bytes value;
    if (!object_is_timed(o) || !object_glance(o, SPACE_DEADLINE, field, &value))
        return 0;
    CHECK(value.size == DEADLINE_SIZE);
    return get_be64(value.data);
}

static uint32_t field_weight(const struct object *o)
{
    return 1 + (uint32_t)(o->items_bytes / MAX(o->count, 1) / EXPIRE_FIELD_BYTES);
}

void object_set_field_deadline(struct object *o, struct bytes field, uint64_t deadline_ms)
{
    CHECK(o->type == TYPE_HASH);
    const uint64_t old = object_field_deadline(o, field);
    if (deadline_ms == old)
        return;
    if (!object_is_timed(o))
        make_timed(o);
    if (deadline_ms == 0) {
        object_del(o, SPACE_DEADLINE, field);
    } else {
        uint8_t value[DEADLINE_SIZE];
        put_be64(value, deadline_ms);
        object_put(o, SPACE_DEADLINE, field, bytes_of(value, sizeof(value)));
        o->keyspace->deadlines_set += field_weight(o);
    }
    if ((old == 0) != (deadline_ms == 0))
        count_timed(o, old == 0);
    keep_due_count(o, old, deadline_ms);
    const uint64_t earliest = object_earliest(o); /* or before it, if that is old */
    if (deadline_ms != 0 && (earliest == 0 || deadline_ms < earliest)) {
        set_earliest(o, deadline_ms);
        o->earliest_is_old = false;
    } else if (old == earliest) {
        o->earliest_is_old = true;
    }
    o->dirty = true;
}

/* --- in their order --------------------------------------------------------------------------- */

/* Fields with deadlines: in rows from the earliest on, packed in any order. What was earlier, and
 * has gone, is not stepped over. */
static void walk(struct object *o, struct object_cursor *cursor)
{
    uint8_t earliest[DEADLINE_SIZE];
    put_be64(earliest, object_earliest(o));
    if (object_is_packed(o))
        object_seek(o, cursor, SPACE_DEADLINE, BYTES_NONE, FORWARD);
    else
        object_seek(o, cursor, SPACE_DUE, bytes_of(earliest, sizeof(earliest)), FORWARD);
}

static bool walk_next(struct object_cursor *cursor, struct bytes *field, uint64_t *deadline)
{
    struct bytes subkey, value;
    if (!object_next(cursor, &subkey, &value))
        return false;
    const bool is_packed = cursor->space == SPACE_DEADLINE;
    *field = is_packed ? subkey : bytes_from(subkey, DEADLINE_SIZE);
    CHECK((is_packed ? value.size : subkey.size) >= DEADLINE_SIZE);
    *deadline = get_be64(is_packed ? value.data : subkey.data);
    return true;
}

/* The next that is due. */
static bool walk_due(struct object_cursor *cursor, struct bytes *field, uint64_t *deadline)
{
    const struct keyspace *k = cursor->object->keyspace;
    while (walk_next(cursor, field, deadline))
        if (deadline_is_due(k, *deadline))
            return true;
        else if (cursor->space == SPACE_DUE)
            return false;
    return false;
}

void object_find_earliest(struct object *o)
{
    if (!o->earliest_is_old)
        return;
    struct object_cursor cursor;
    struct bytes field;
    uint64_t deadline, earliest = 0;
    walk(o, &cursor);
    while (walk_next(&cursor, &field, &deadline)) {
        earliest = earliest == 0 ? deadline : MIN(earliest, deadline);
        if (cursor.space == SPACE_DUE)
            break;
    }
    object_cursor_close(&cursor);
    set_earliest(o, earliest);
    o->earliest_is_old = false;
}

/* --- due ones --------------------------------------------------------------------------------- */

bool object_hides(struct object *o, struct bytes field)
{
    return o->hides_due && deadline_is_due(o->keyspace, object_field_deadline(o, field));
}

/* Of the fields in rows with a deadline in (after, until]; raises *latest to the last of those. */
static uint64_t count_between(struct object *o, uint64_t after, uint64_t until, uint64_t *latest)
{
    struct object_cursor cursor;
    struct bytes field;
    uint8_t from[DEADLINE_SIZE];
    uint64_t deadline, count = 0;
    put_be64(from, MAX(after + 1, object_earliest(o)));
    object_seek(o, &cursor, SPACE_DUE, bytes_of(from, sizeof(from)), FORWARD);
    for (; walk_next(&cursor, &field, &deadline) && deadline <= until; count++)
        *latest = MAX(*latest, deadline);
    object_cursor_close(&cursor);
    return count;
}

/* Goes on from what the last read has counted. Its time may be later: not all have one clock. */
static struct due_count count_due(struct object *o)
{
    struct keyspace *k = o->keyspace;
    const struct due_count *known = due_count_of(o);
    struct due_count c = known != NULL ? *known : (struct due_count){.version = o->version};
    if (k->now > c.until) {
        c.count += count_between(o, c.until, k->now, &c.latest);
    } else if (k->now < c.latest) {
        c.count -= count_between(o, k->now, c.latest, &c.latest);
        c.latest = k->now;
    }
    c.until = k->now;
    const size_t before = known != NULL ? (size_t)(known - k->due_counts) : DUE_COUNTS - 1;
    memmove(k->due_counts + 1, k->due_counts, before * sizeof(c));
    return k->due_counts[0] = c;
}

uint64_t object_hide_due(struct object *o)
{
    if (o->keyspace->is_reading && object_has_many_deadlines(o)) { /* apply pays for its walk */
        const struct due_count due = count_due(o);
        CHECK(o->count >= due.count);
        o->count -= due.count;
        o->hides_due = true;
        return due.latest;
    }
    struct object_cursor cursor;
    struct bytes field;
    uint64_t deadline, latest = 0;
    walk(o, &cursor);
    while (walk_due(&cursor, &field, &deadline)) {
        CHECK(o->count > 0);
        o->count--;
        latest = MAX(latest, deadline);
    }
    object_cursor_close(&cursor);
    o->hides_due = true;
    return latest;
}

/* From when on the hash is dropped as a whole; 0: never. */
static uint64_t all_due_at(struct object *o)
{
    if (object_is_packed(o) || o->count < DROPPED_MIN || get_le64(o->fields + TIMED) != o->count)
        return 0;
    struct object_cursor cursor;
    struct bytes field;
    uint64_t deadline;
    object_seek(o, &cursor, SPACE_DUE, BYTES_NONE, BACKWARD); /* the last to be due */
    const bool is_there = walk_next(&cursor, &field, &deadline);
    object_cursor_close(&cursor);
    return is_there ? deadline : 0;
}

bool object_is_all_due(struct object *o)
{
    return deadline_is_due(o->keyspace, all_due_at(o));
}

uint32_t object_delete_due(struct object *o, uint32_t limit)
{
    struct object_cursor cursor;
    struct bytes field;
    uint64_t deadline;
    uint32_t deleted = 0;
    walk(o, &cursor);
    while (deleted < limit && walk_due(&cursor, &field, &deadline)) {
        const bool was_there = object_del(o, SPACE_FIELD, field);
        CHECK(was_there);
        deleted++;
    }
    object_cursor_close(&cursor);
    return deleted;
}

static bool is_due_by(uint64_t deadline, uint64_t now_ms)
{
    return deadline != 0 && deadline <= now_ms;
}

struct due_told object_tell_due(struct object *o, struct expire_look look,
                                const struct missing_rows *missing)
{
    struct due_told n = {0};
    if (is_due_by(o->deadline, look.now_ms) || is_due_by(all_due_at(o), look.now_ms))
        return n;
    struct object_cursor cursor;
    struct bytes field;
    uint64_t deadline;
    walk(o, &cursor);
    while (n.seen < look.limit && n.told < look.missing_max &&
           walk_next(&cursor, &field, &deadline) && deadline <= look.now_ms) {
        const bool lacks_value = rows_tell_missing(o, SPACE_FIELD, field, missing);
        const bool lacks_deadline = rows_tell_missing(o, SPACE_DEADLINE, field, missing);
        n.seen++;
        n.told += lacks_value ? field_weight(o) : lacks_deadline;
    }
    object_cursor_close(&cursor);
    return n;
}
