/* cache_savepoint.c -- changes of the row cache that can be taken back.
 *
 * c->undo is read backwards. Each record ends with its size:8:
 *
 *     UNDO_ABSENT size:4 key        UNDO_VALUE size:4 key size:4 value        UNDO_RANGE epoch:8 */

#include "keyspace/cache_rows.h"

#include "base/encode.h"

#define SAVEPOINT_ROW ((size_t)128) /* what a row takes beside its keys and values, about */

enum { UNDO_ABSENT, UNDO_VALUE, UNDO_RANGE };

static void note_made(struct cache *c, size_t more, size_t less)
{
    c->savepoint_made += more;
    c->savepoint_made -= less;
    c->savepoint_peak = MAX(c->savepoint_peak, c->savepoint_made);
}

/* Taking a range back uncovers its rows, unless they were overwritten. So the range that deleted a
 * row, the oldest above it, keeps a copy before that happens. */
static void keep_covered(struct cache *c, struct bytes key, uint32_t hash, const struct row *row)
{
    const uint64_t first = row != NULL ? row_epoch(row) : c->clean_epoch + 1;
    struct range *oldest = NULL;
    for (struct range *r = ranges_find(&c->ranges, key, first, UINT64_MAX); r != NULL;
         r = ranges_find(&c->ranges, key, first, r->epoch - 1)) {
        if (!r->is_tentative)
            return;
        oldest = r;
    }
    if (oldest == NULL || (row != NULL ? row->is_absent : !cache_read_store(c, key, hash)))
        return;
    const struct bytes value =
        row != NULL ? bytes_of(row_value(row), row->value_size) : buf_bytes(&c->loaded);
    buf_append_sized(&oldest->covered, key);
    buf_append_sized(&oldest->covered, value);
    c->savepoint_bytes += key.size + value.size;
    note_made(c, value.size, 0);
}

void savepoint_note_row(struct cache *c, struct bytes key, size_t value_size)
{
    const uint32_t hash = table_hash(key);
    struct row *row = row_find(c, key, hash);
    if (c->has_tentative_ranges)
        keep_covered(c, key, hash, row);
    if (row != NULL && row_is_dirty(c, row) && row_epoch(row) >= c->savepoint_epoch) {
        c->savepoint_bytes += value_size;
        c->savepoint_bytes -= row->value_size;
        note_made(c, value_size, row->value_size);
        return; /* is remembered as it was before its first change */
    }
    c->savepoint_bytes += SAVEPOINT_ROW + 2 * key.size + value_size;
    if (row == NULL)
        row = row_load(c, key, hash);
    const bool is_there = row != NULL && !row->is_absent && !row_is_void(c, row);
    const size_t begun = c->undo.size, old_size = is_there ? row->value_size : 0;
    buf_append_u8(&c->undo, is_there ? UNDO_VALUE : UNDO_ABSENT);
    buf_append_sized(&c->undo, key);
    if (is_there) {
        buf_append_sized(&c->undo, bytes_of(row_value(row), row->value_size));
        c->savepoint_bytes += row->value_size;
    }
    buf_append_le64(&c->undo, c->undo.size - begun);
    note_made(c, key.size + value_size + old_size, 0);
}

void cache_know(struct cache *c, struct bytes key, const struct bytes *value)
{
    const uint64_t misses = c->misses; /* nobody has read it */
    cache_take(c, key, value, cache_store_version(c));
    c->misses = misses;
}

void savepoint_note_range(struct cache *c, uint64_t epoch)
{
    c->has_tentative_ranges = true;
    buf_append_u8(&c->undo, UNDO_RANGE);
    buf_append_le64(&c->undo, epoch);
    buf_append_le64(&c->undo, 1 + sizeof(epoch));
}

void cache_savepoint_begin(struct cache *c)
{
    CHECK(c->savepoint_count < CACHE_SAVEPOINTS_MAX);
    if (c->savepoint_count == 0) {
        CHECK(c->undo.size == 0);
        c->savepoint_bytes = c->savepoint_made = c->savepoint_peak = 0;
    }
    c->savepoint_epoch = ++c->epoch;
    c->savepoints[c->savepoint_count++] =
        (struct savepoint){c->savepoint_epoch, c->undo.size, c->savepoint_bytes, c->savepoint_made};
}

size_t cache_savepoint_bytes(const struct cache *c)
{
    CHECK(c->savepoint_count > 0);
    return c->savepoint_bytes - c->savepoints[c->savepoint_count - 1].bytes;
}

size_t cache_savepoint_peak(const struct cache *c)
{
    return c->savepoint_peak;
}

static void settle_ranges(struct cache *c)
{
    for (size_t i = 0; i < c->ranges.count; i++) {
        c->ranges.all[i].is_tentative = false;
        buf_clear(&c->ranges.all[i].covered);
    }
    c->has_tentative_ranges = false;
}

/* The one around it, if there is one, goes on. */
static struct savepoint *leave_savepoint(struct cache *c)
{
    struct savepoint *outer =
        --c->savepoint_count == 0 ? NULL : &c->savepoints[c->savepoint_count - 1];
    c->savepoint_epoch = outer == NULL ? 0 : outer->epoch;
    if (outer == NULL && c->has_tentative_ranges)
        settle_ranges(c);
    if (outer == NULL)
        buf_recycle(&c->undo);
    return outer;
}

void cache_savepoint_end(struct cache *c)
{
    CHECK(c->savepoint_count > 0);
    leave_savepoint(c);
}

static void put_back(struct cache *c, struct reader *r)
{
    const struct bytes key = reader_sized(r);
    cache_put(c, key, reader_sized(r));
}

static bool is_of_epoch(const struct range *r, uint64_t epoch)
{
    return r->epoch == epoch;
}

static void undo_range(struct cache *c, uint64_t epoch)
{
    const struct range *range = c->ranges.all;
    while (range->epoch != epoch)
        range++;
    struct reader r;
    for (reader_init(&r, buf_bytes(&range->covered)); reader_left(&r) > 0;)
        put_back(c, &r);
    ranges_remove_if(&c->ranges, is_of_epoch, epoch);
    /* Rows are back without a put: gaps are wrong, and so are images that were read around them. */
    gaps_clear(&c->gaps);
    c->ingest_epoch = c->epoch++;
}

static void undo_last(struct cache *c)
{
    struct reader r;
    const size_t end = c->undo.size - sizeof(uint64_t);
    const size_t size = get_le64(buf_data(&c->undo) + end);
    CHECK(size <= end);
    reader_init(&r, bytes_of(buf_data(&c->undo) + end - size, size));
    const uint8_t kind = reader_u8(&r);
    if (kind == UNDO_VALUE)
        put_back(c, &r);
    else if (kind == UNDO_ABSENT)
        cache_del(c, reader_sized(&r));
    else
        undo_range(c, reader_le64(&r));
    CHECK(!r.failed);
    buf_truncate(&c->undo, end - size);
}

/* Backwards: a row stands in undo once for each savepoint in which it changed, and again when one
 * within it was rolled back. */
void cache_savepoint_roll_back(struct cache *c)
{
    CHECK(c->savepoint_count > 0);
    const struct savepoint begun = c->savepoints[c->savepoint_count - 1];
    c->savepoint_epoch = 0;
    while (c->undo.size > begun.undo_size)
        undo_last(c);
    c->savepoint_bytes = begun.bytes;
    c->savepoint_made = begun.made;
    struct savepoint *outer = leave_savepoint(c);
    if (outer != NULL) /* rows that were just put back are remembered anew when they change */
        outer->epoch = c->savepoint_epoch = ++c->epoch;
}
