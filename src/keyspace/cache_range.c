/* cache_range.c -- rows that are deleted as a range: at once for readers, in slices for memory, and
 * by the flush worker for the store.
 *
 *   deleted            cut              ingested            the hand's next full lap
 *   -------> in memory ---> in a flush ----------> sweeping ------------------------> forgotten
 *
 * A range makes older rows of the table void until it is forgotten, and hides those of the store
 * until it is ingested.
 *
 * A grave becomes one range tombstone. Other ranges get a tombstone for each row: they lie among
 * rows that are still read, and a walk over a range tombstone has to be proven each time
 * (kv_rocks_walk.c). */

#include "keyspace/cache_rows.h"

#include "base/encode.h"

#define KEYS_BYTES ((size_t)256 << 10) /* that the worker reads with one iterator */

static void add(struct cache *c, struct range range)
{
    CHECK(!c->read_only);
    range.epoch = c->range_epoch = c->epoch++;
    ranges_add(&c->ranges, range);
}

size_t cache_range_room(const struct cache *c)
{
    size_t graves = 0;
    for (size_t i = 0; i < c->ranges.count; i++)
        graves += c->ranges.all[i].file_bytes == 0;
    return CACHE_RANGES_MAX - graves;
}

void cache_del_range(struct cache *c, struct bytes from, struct bytes to)
{
    CHECK(c->savepoint_epoch == 0);
    CHECK(cache_range_room(c) > 0);
    add(c, (struct range){.from = from, .to = to});
}

void cache_del_rows(struct cache *c, struct bytes from, struct bytes to, uint64_t count)
{
    CHECK(count > 0);
    add(c, (struct range){.from = from,
                          .to = to,
                          .file_bytes = count * (FILE_ROW_OVERHEAD + to.size),
                          .is_tentative = c->savepoint_epoch != 0});
    gaps_note(&c->gaps, (struct gap_edge){from, false}, (struct gap_edge){to, false});
    if (c->savepoint_epoch != 0)
        savepoint_note_range(c, c->range_epoch);
}

size_t cache_urgent_ranges(const struct cache *c)
{
    const uint64_t cut_epoch = c->cut != NULL ? c->cut->epoch : c->clean_epoch;
    size_t count = 0, graves = 0;
    for (size_t i = 0; i < c->ranges.count; i++) {
        const struct range *r = &c->ranges.all[i];
        count += r->epoch > cut_epoch;
        graves += r->epoch > cut_epoch && r->file_bytes == 0;
    }
    return count >= CACHE_RANGES_MAX ? count : graves;
}

/* --- sweeping --------------------------------------------------------------------------------- */

void cache_sweep_ranges(struct cache *c)
{
    for (size_t i = 0; i < c->ranges.count; i++) {
        struct range *r = &c->ranges.all[i];
        if (r->epoch <= c->clean_epoch && r->lap == 0)
            r->lap = c->range_lap = c->lap + 2; /* one whole lap from here on */
    }
}

static bool is_swept(const struct range *r, uint64_t lap)
{
    return r->lap != 0 && lap >= r->lap;
}

void cache_forget_swept_ranges(struct cache *c)
{
    ranges_remove_if(&c->ranges, is_swept, c->lap);
    if (c->ranges.count == 0)
        c->range_epoch = 0;
}

/* --- in the flush worker ---------------------------------------------------------------------- */

/* Lists the store's next keys in the range; returns whether the range may have more. */
static bool list_keys(struct cut_tombstones *t, const struct range *r)
{
    const bool has_begun = bytes_compare(buf_bytes(&t->place), r->from) > 0; /* they may overlap */
    const struct kv_range rest = {has_begun ? buf_bytes(&t->place) : r->from, r->to};
    if (bytes_compare(rest.from, rest.to) >= 0)
        return false;
    struct kv_iterator *rows = kv_iterate_once(t->kv, rest);
    bool is_row = kv_iterator_first(rows);
    for (; is_row && t->keys.size < KEYS_BYTES; is_row = kv_iterator_next(rows))
        buf_append_sized(&t->keys, kv_iterator_key(rows));
    struct error e;
    if (!is_row && kv_iterator_status(rows, &e) != STATUS_OK)
        cache_read_failed(&e);
    buf_reset(&t->place);
    buf_append_bytes(&t->place, is_row ? kv_iterator_key(rows) : r->to);
    kv_iterator_free(rows);
    return is_row;
}

bool cut_peek_tombstone(struct cache_cut *cut, struct bytes *key)
{
    struct cut_tombstones *t = &cut->tombstones;
    while (t->taken == t->keys.size) {
        if (t->range == cut->ranges.count)
            return false;
        buf_reset(&t->keys);
        t->taken = 0;
        const struct range *r = &cut->ranges.all[t->range];
        if (r->file_bytes == 0 || !list_keys(t, r))
            t->range++;
    }
    const uint8_t *next = buf_data(&t->keys) + t->taken;
    *key = bytes_of(next + sizeof(uint32_t), get_le32(next));
    return true;
}

void cut_take_tombstone(struct cache_cut *cut)
{
    struct cut_tombstones *t = &cut->tombstones;
    t->taken += sizeof(uint32_t) + get_le32(buf_data(&t->keys) + t->taken);
}
