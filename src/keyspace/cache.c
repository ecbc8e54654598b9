/* cache.c -- rows in memory: get, put, del, eviction. What rows, epochs and levels are stands in
 * cache_rows.h. */

#include "keyspace/cache_rows.h"

#include <stdlib.h>

#include "base/encode.h"
#include "keyspace/meta.h"

#define CLEAN_PER_TURN 64   /* rows, and 1/1024 of the cut: 30 us for a million */
#define EVICT_PER_TURN 512  /* buckets looked at, */
#define SWEEP_PER_TURN 128  /* for void rows alone, */
#define GONE_SHARE 4        /* this part of the table's rows is deleted: the hand takes them out */
#define MERGE_PER_TURN 128  /* or given back, when most of the rows have gone */
#define LAPS_MAX 15         /* row.laps */
#define SMALL_ROW_BYTES 256 /* key and value */
#define LARGE_ROW_BYTES 768
#define GLANCED_BYTES_MAX ((size_t)4 << 20)      /* above the size of the cache */
#define EVICT_PER_TURN_MAX (16 * EVICT_PER_TURN) /* when memory runs away */

static void set_epoch(struct row *row, uint64_t epoch)
{
    row->epoch_low = (uint32_t)epoch;
    row->epoch_high = (uint16_t)(epoch >> 32);
    CHECK(row_epoch(row) == epoch); /* 48 bits: a million a second for nine years */
}

static struct row *row_new(struct cache *c, struct bytes key, size_t value_size)
{
    CHECK(key.size > 0);
    CHECK(key.size <= CACHE_KEY_MAX);
    CHECK(value_size <= CACHE_VALUE_MAX);
    struct row *row = xmalloc(row_bytes_inside(key.size, value_size));
    *row = (struct row){
        .node = {(uint32_t)key.size},
        .value_size = (uint32_t)value_size,
        .is_used = true,
    };
    set_epoch(row, c->epoch);
    memcpy(row->key, key.data, key.size);
    c->bytes += row_bytes(row);
    return row;
}

void row_free(struct cache *c, struct row *row)
{
    c->bytes -= row_bytes(row);
    if (row->is_outside)
        free(row_outside(row));
    free(row);
}

struct cache *cache_new(struct kv *kv, size_t size_bytes)
{
    struct cache *c = xcalloc(1, sizeof(*c));
    c->kv = kv;
    c->size_bytes = size_bytes;
    c->epoch = 1;
    queue_init(&c->views);
    c->fresh_version = UINT64_MAX;
    table_init(&c->table, offsetof(struct row, key));
    level_init(&c->level);
    cache_warm_begin(c);
    return c;
}

/* Frees all rows of the table but those that the running cut owns. */
static void free_rows(struct cache *c)
{
    for (size_t bucket = 0; bucket < table_bucket_count(&c->table); bucket++)
        for (size_t place = table_bucket_size(&c->table, bucket); place-- > 0;) {
            struct row *row = row_of(table_at(&c->table, bucket, place));
            if (!row_is_frozen(c, row))
                row_free(c, row);
        }
    table_clear(&c->table);
    level_clear(&c->level);
}

/* The cut, if one runs, becomes an orphan: it keeps its rows. */
static void forget_all(struct cache *c)
{
    CHECK(c->savepoint_epoch == 0);
    CHECK(queue_is_empty(&c->views));
    if (c->cut != NULL && c->cut->is_ingested)
        cache_clean_some(c, SIZE_MAX);
    free_rows(c);
    ranges_clear(&c->ranges);
    c->range_epoch = c->range_lap = 0;
    if (c->cut != NULL)
        c->cut->is_orphan = true;
    c->cut = NULL;
    gaps_clear(&c->gaps);
    cache_free_windows(c);
    streaks_clear(&c->streaks);
    c->bytes = c->dirty_bytes = c->frozen_bytes = 0;
    c->hand = 0;
    c->fresh_version = UINT64_MAX;
}

void cache_free(struct cache *c)
{
    if (c == NULL)
        return;
    CHECK(c->cut == NULL || c->cut->is_ingested);
    forget_all(c);
    buf_clear(&c->undo);
    buf_clear(&c->loaded);
    buf_clear(&c->loads_noted);
    buf_clear(&c->warm_from);
    free(c);
}

void cache_reset(struct cache *c, struct kv *kv)
{
    forget_all(c);
    c->kv = kv;
    table_init(&c->table, offsetof(struct row, key));
    level_init(&c->level);
    cache_warm_begin(c);
}

void cache_resize(struct cache *c, size_t size_bytes)
{
    c->size_bytes = size_bytes;
}

void cache_set_read_only(struct cache *c, bool read_only)
{
    c->read_only = read_only;
}

void cache_set_fresh_version(struct cache *c, uint64_t version)
{
    c->fresh_version = version;
}

/* --- reading --------------------------------------------------------------------------------- */

static bool is_fresh_item(const struct cache *c, struct bytes key)
{
    return key.size >= 9 && bytes_data(key)[0] == 'I' &&
           get_be64(bytes_data(key) + 1) >= c->fresh_version;
}

static bool is_item(struct bytes key)
{
    return key.size > ITEM_KEY_SUBKEY && bytes_data(key)[0] == 'I';
}

void cache_read_failed(const struct error *e)
{
    if (e->status == STATUS_CORRUPT)
        panic("the state is damaged: %s. Start this node again: it makes its state anew from its"
              " log or from another member. The only voter cannot once its log was cut: restore a"
              " backup", e->text);
    panic("cannot read the state: %s. Look after the disk, then start it again; if a row stays"
          " unreadable and another voter has the state, remove the folder 'state' alone: it is made"
          " anew from there", e->text);
}

struct row *row_keep(struct cache *c, struct bytes key, uint32_t hash, size_t value_size)
{
    struct row *row = row_new(c, key, value_size);
    table_insert(&c->table, &row->node, hash);
    cache_note_load(c, row);
    return row;
}

/* Who looks for a row that is not there mostly makes it next, so absence is kept only of what is
 * asked for again. A hash that was found so lately says that. */
static bool is_asked_again(struct cache *c, uint32_t hash)
{
    uint32_t *noted = &c->absent[hash % ARRAY_COUNT(c->absent)];
    const bool is_again = *noted == hash;
    *noted = hash;
    return is_again;
}

/* Where the table has no row of key: whether the store's, if there is one, counts. */
static bool store_counts(const struct cache *c, struct bytes key, uint32_t hash)
{
    return cache_store_may_have(c, hash) && !is_fresh_item(c, key) &&
           cache_range_above_store(c, key) == NULL;
}

bool cache_read_store(struct cache *c, struct bytes key, uint32_t hash)
{
    if (!cache_store_may_have(c, hash) || is_fresh_item(c, key))
        return false;
    struct error e;
    uint64_t steps = 0;
    c->misses++;
    const enum status status =
        is_item(key) ? streaks_get(&c->streaks, c->kv, key, &c->loaded, &steps, &e)
                     : kv_get(c->kv, key, &c->loaded, &e);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        cache_read_failed(&e);
    if (steps == 0)
        steps = status == STATUS_OK ? CACHE_WORK_LOOKUP : 1;
    c->store_work += steps + c->loaded.size / CACHE_WORK_BYTES;
    return status == STATUS_OK;
}

void cache_end_streaks(struct cache *c)
{
    streaks_end(&c->streaks);
}

static void record(struct cache *c, struct bytes key, struct bytes value)
{
    if (c->record == NULL)
        return;
    buf_append_sized(c->record, key);
    buf_append_sized(c->record, value);
}

struct row *row_load(struct cache *c, struct bytes key, uint32_t hash)
{
    if (!store_counts(c, key, hash))
        return NULL;
    const bool is_there = cache_read_store(c, key, hash);
    if (!is_there && !is_asked_again(c, hash))
        return NULL;
    const struct bytes value = is_there ? buf_bytes(&c->loaded) : BYTES_NONE;
    if (is_there)
        record(c, key, value);
    struct row *row = row_keep(c, key, hash, value.size);
    row->is_absent = !is_there;
    if (value.size > 0)
        memcpy(row_value(row), value.data, value.size);
    if (!row->is_absent)
        cache_note_read(c, hash);
    return row;
}

bool cache_get(struct cache *c, struct bytes key, struct bytes *value)
{
    const uint32_t hash = table_hash(key);
    struct row *row = row_find(c, key, hash);
    if (row != NULL) {
        c->hits++;
        row->is_used = true;
    } else {
        row = row_load(c, key, hash);
    }
    if (row == NULL || row->is_absent || row_is_void(c, row)) {
        *value = BYTES_NONE;
        return false;
    }
    *value = bytes_of(row_value(row), row->value_size);
    return true;
}

bool cache_has_room(const struct cache *c)
{
    return c->bytes <= c->size_bytes + GLANCED_BYTES_MAX;
}

bool cache_glance(struct cache *c, struct bytes key, struct bytes *value)
{
    if (cache_has_room(c))
        return cache_get(c, key, value);
    const uint32_t hash = table_hash(key);
    if (row_find(c, key, hash) != NULL)
        return cache_get(c, key, value);
    const bool is_there = store_counts(c, key, hash) && cache_read_store(c, key, hash);
    *value = is_there ? buf_bytes(&c->loaded) : BYTES_NONE;
    return is_there;
}

uint32_t cache_ask(struct cache *c, struct bytes key)
{
    if (c->asked_count == ARRAY_COUNT(c->asked))
        cache_bring(c);
    return c->asked[c->asked_count++] = table_hash(key);
}

void cache_bring(struct cache *c)
{
    table_ask_items(&c->table, c->asked, c->asked_count);
    c->asked_count = 0;
}

bool cache_guess(const struct cache *c, uint32_t asked, struct bytes *key, struct bytes *value)
{
    const struct row *row = row_of(table_guess(&c->table, asked));
    if (row == NULL || row->is_absent)
        return false;
    *key = row_key(row);
    *value = bytes_of(row_value(row), row->value_size);
    return true;
}

/* --- rows that another thread reads ----------------------------------------------------------- */

bool cache_lacks(const struct cache *c, struct bytes key)
{
    const uint32_t hash = table_hash(key);
    return c->size_bytes > 0 && row_find(c, key, hash) == NULL && store_counts(c, key, hash);
}

bool cache_seems_to_lack(const struct cache *c, uint32_t asked)
{
    return table_guess(&c->table, asked) == NULL && cache_store_may_have(c, asked);
}

bool cache_has_all(const struct cache *c)
{
    return c->size_bytes == 0 || (c->warmth == WARM && !c->has_evicted);
}

bool cache_peek(const struct cache *c, struct bytes key, struct bytes *value)
{
    const struct row *row = row_find(c, key, table_hash(key));
    if (row == NULL || row->is_absent || row_is_void(c, row))
        return false;
    *value = bytes_of(row_value(row), row->value_size);
    return true;
}

bool cache_is_dirty(const struct cache *c, struct bytes key)
{
    const struct row *row = row_find(c, key, table_hash(key));
    return row != NULL && row_is_dirty(c, row);
}

uint64_t cache_store_version(const struct cache *c)
{
    return c->ingest_epoch;
}

/* What was changed since then is in the table, until the next ingest at least. */
void cache_take(struct cache *c, struct bytes key, const struct bytes *value,
                uint64_t store_version)
{
    const uint32_t hash = table_hash(key);
    if (store_version != c->ingest_epoch || !cache_lacks(c, key))
        return;
    c->misses++;
    struct row *row = row_keep(c, key, hash, value == NULL ? 0 : value->size);
    row->is_absent = value == NULL;
    if (row->value_size > 0)
        memcpy(row_value(row), value->data, value->size);
    if (!row->is_absent)
        cache_note_read(c, hash);
}

void cache_take_walked(struct cache *c, struct bytes key, struct bytes value)
{
    if (!cache_has_room(c) || !cache_lacks(c, key))
        return;
    record(c, key, value);
    cache_take(c, key, &value, c->ingest_epoch);
}

void cache_keep_absence(struct cache *c, struct bytes key)
{
    if (cache_lacks(c, key))
        row_keep(c, key, table_hash(key), 0)->is_absent = true;
}

void cache_record(struct cache *c, struct buf *rows)
{
    c->record = rows;
}

uint64_t cache_take_recorded(struct cache *c, struct bytes rows, uint64_t store_version)
{
    const uint64_t before = c->misses;
    struct reader rest;
    reader_init(&rest, rows);
    while (reader_left(&rest) > 0) {
        const struct bytes key = reader_sized(&rest), value = reader_sized(&rest);
        CHECK(!rest.failed);
        cache_take(c, key, &value, store_version);
    }
    return c->misses - before;
}

/* --- changing -------------------------------------------------------------------------------- */

/* What is left of a change when the new value has been written, which may be borrowed from what the
 * row was before. */
struct change {
    struct row *old;             /* is in the table no more */
    struct outside *old_outside; /* was the value's memory, */
    struct outside *outside;     /* and this is it now; the row does not point at it yet */
};

static uint8_t *value_room(const struct row *row, const struct change *change)
{
    return change->outside != NULL ? change->outside->value : row_value(row);
}

static void end_change(struct cache *c, struct row *row, const struct change *change)
{
    if (change->outside != NULL) {
        row->is_outside = true;
        memcpy(row->key + row->node.key_size, &change->outside, sizeof(change->outside));
    }
    if (change->old != NULL)
        row_free(c, change->old);
    free(change->old_outside);
}

/* The memory that the row has is what a value of value_size would be given. */
static bool fits(const struct row *row, size_t value_size)
{
    if (value_size == row->value_size)
        return true;
    if (row->is_outside)
        return memory_class(sizeof(struct outside) + value_size) ==
               memory_class(sizeof(struct outside) + row->value_size);
    return row_bytes_inside(row->node.key_size, value_size) ==
           row_bytes_inside(row->node.key_size, row->value_size);
}

/* A dirty row's node stays where it is, the level's piles point at it; its value moves out. */
static void move_value(struct cache *c, struct row *row, size_t value_size, struct change *change)
{
    CHECK(value_size <= CACHE_VALUE_MAX);
    const size_t before = row_bytes(row);
    struct outside *outside = xmalloc(memory_class(sizeof(*outside) + value_size));
    change->outside = outside;
    change->old_outside = row->is_outside ? row_outside(row) : NULL;
    outside->row_bytes = row->is_outside
                             ? row_outside(row)->row_bytes
                             : row_bytes_inside(row->node.key_size, row->value_size);
    const size_t bytes = TABLE_BYTES + outside->row_bytes +
                         memory_class(sizeof(*outside) + value_size);
    c->bytes += bytes - before; /* wraps around where it has shrunk, and back */
    c->dirty_bytes += bytes - before;
}

static void become_dirty(struct cache *c, struct row *row)
{
    row->is_put = true;
    c->dirty_bytes += row_bytes(row);
    level_add(&c->level, row);
}

/* Puts a new row in the slot of an old one, or where there was none. */
static struct row *replace(struct cache *c, struct table_slot *slot, struct bytes key,
                           uint32_t hash, size_t value_size)
{
    struct row *row = row_new(c, key, value_size);
    if (slot == NULL)
        table_insert(&c->table, &row->node, hash);
    else
        table_replace(slot, &row->node);
    become_dirty(c, row);
    return row;
}

static void give_to_cut(struct cache_cut *cut, struct row *row)
{
    row->is_replaced = true;
    pile_add(&cut->replaced, &row->node);
    cut->replaced_bytes += row_bytes(row);
}

/* row: what the table has of key, before a change. */
static void end_gap_at(struct cache *c, struct bytes key, const struct row *row)
{
    if (c->gaps.count > 0 && (row == NULL || row->is_absent || row_is_void(c, row)))
        gaps_cut(&c->gaps, key);
}

/* The row of key, dirty, of the present epoch, with room for value_size bytes. */
static struct row *row_to_change(struct cache *c, struct bytes key, size_t value_size,
                                 struct change *change)
{
    const uint32_t hash = table_hash(key);
    struct table_slot *slot = table_find(&c->table, key, hash);
    struct row *row = row_of(table_node(slot));
    end_gap_at(c, key, row);
    if (row == NULL) {
        row = replace(c, slot, key, hash, value_size);
        row->is_new = !cache_store_may_have(c, hash) || is_fresh_item(c, key);
    } else if (row_is_frozen(c, row)) {
        give_to_cut(c->cut, row);
        row = replace(c, slot, key, hash, value_size);
    } else if (row_is_dirty(c, row)) {
        if (row->is_unordered)
            level_add_again(&c->level, row);
        if (!fits(row, value_size))
            move_value(c, row, value_size, change);
    } else if (fits(row, value_size) && !row->is_outside) {
        row->is_new = row->is_absent; /* clean: so says the store */
        become_dirty(c, row);
    } else {
        change->old = row;
        row = replace(c, slot, key, hash, value_size);
        row->is_new = change->old->is_absent;
    }
    set_epoch(row, c->epoch);
    row->is_used = true;
    row->is_absent = false;
    row->value_size = (uint32_t)value_size;
    return row;
}

static void before_change(struct cache *c, struct bytes key, size_t value_size)
{
    CHECK(!c->read_only);
    if (c->savepoint_epoch != 0)
        savepoint_note_row(c, key, value_size);
}

void cache_put(struct cache *c, struct bytes key, struct bytes value)
{
    before_change(c, key, value.size);
    struct change change = {0};
    struct row *row = row_to_change(c, key, value.size, &change);
    if (value.size > 0)
        memmove(value_room(row, &change), value.data, value.size);
    end_change(c, row, &change);
}

uint8_t *cache_put_space(struct cache *c, struct bytes key, size_t value_size)
{
    before_change(c, key, value_size);
    struct change change = {0};
    struct row *row = row_to_change(c, key, value_size, &change);
    end_change(c, row, &change);
    return row_value(row);
}

void cache_del(struct cache *c, struct bytes key)
{
    before_change(c, key, 0);
    struct change change = {0};
    struct row *row = row_to_change(c, key, 0, &change);
    row->is_absent = true;
    c->gone_rows++;
    end_change(c, row, &change);
    if (row->is_new)
        c->level.reclaim.gone_bytes += row_bytes(row);
}

/* --- eviction -------------------------------------------------------------------------------- */

/* Deleted rows that are in the store: the hand has to make two laps, since they count as used. */
static bool sweeps_gone_rows(const struct cache *c)
{
    return c->lap < c->gone_lap;
}

/* A flush has brought deletions to the store. Where they are few, what they take is not worth a
 * look at each row. */
void cache_sweep_gone_rows(struct cache *c)
{
    if (c->gone_rows < c->table.count / GONE_SHARE || c->gone_rows == 0)
        return;
    c->gone_rows = 0;
    c->gone_lap = c->lap + 3;
}

/* What a row earns by each lap in which it is used. Reading it again costs a block whatever its
 * size, so small rows save more reads for their memory; filters tell of absent ones. */
static unsigned laps_earned(const struct row *row)
{
    const size_t size = (size_t)row->node.key_size + row->value_size;
    if (row->is_absent || size >= LARGE_ROW_BYTES)
        return 1;
    return size >= SMALL_ROW_BYTES ? 2 : 4;
}

/* The hand passes a row while memory is short. */
static void age(struct row *row)
{
    if (row->is_used)
        row->laps = MIN(row->laps + laps_earned(row), LAPS_MAX) & LAPS_MAX;
    else if (row->laps > 0)
        row->laps--;
}

/* The hand is behind: the laps that rows have earned do not count. */
static bool is_overfull(const struct cache *c)
{
    return c->bytes > c->size_bytes + c->size_bytes / 32;
}

/* Looks at one bucket: void rows go, deleted ones while they are swept, and, while memory is short,
 * all rows that have used up their laps. */
static void evict_bucket(struct cache *c, bool is_short)
{
    const bool is_sweeping = sweeps_gone_rows(c), is_hurried = is_overfull(c);
    table_ask_ahead(&c->table, c->hand);
    for (size_t place = table_bucket_size(&c->table, c->hand); place-- > 0;) {
        struct row *row = row_of(table_at(&c->table, c->hand, place));
        const bool is_gone = is_sweeping && row->is_absent && !cache_is_image(row);
        if (is_short)
            age(row);
        const bool is_due = is_gone || (is_short && (row->laps == 0 || is_hurried));
        const bool is_cold = is_due && (!row->is_used || c->size_bytes == 0);
        const bool is_clean = !row_is_dirty(c, row), is_void = is_clean && row_is_void(c, row);
        if (is_clean && (is_cold || is_void)) {
            if (!is_void)
                cache_note_evicted(c, row, c->hand);
            table_remove_at(&c->table, c->hand, place);
            row_free(c, row);
            c->evictions++;
        } else if (is_short || is_gone) {
            row->is_used = false;
        }
    }
    if (++c->hand >= table_bucket_count(&c->table)) {
        c->hand = 0;
        c->lap++;
        cache_forget_swept_ranges(c);
    }
}

static bool is_sweeping(const struct cache *c)
{
    return c->lap < c->range_lap || sweeps_gone_rows(c);
}

static void evict(struct cache *c)
{
    const bool sweeping = is_sweeping(c);
    const bool runs_away = c->bytes > c->size_bytes + c->size_bytes / 8;
    size_t left = runs_away ? EVICT_PER_TURN_MAX : EVICT_PER_TURN;
    if (c->size_bytes == 0)
        left = 2 * table_bucket_count(&c->table); /* nothing that is clean stays */
    for (; left > 0; left--) {
        const bool has_clean = c->bytes > c->dirty_bytes + c->frozen_bytes;
        const bool is_short = has_clean && c->bytes + c->windows_earned > c->size_bytes;
        if (!is_short && !(sweeping && left > EVICT_PER_TURN - SWEEP_PER_TURN))
            break;
        evict_bucket(c, is_short);
    }
}

/* Not while a lap has to come by all rows: one might move to where the hand has been. */
static bool has_spare_buckets(const struct cache *c)
{
    return table_is_sparse(&c->table) && !is_sweeping(c);
}

static void give_buckets_back(struct cache *c)
{
    for (size_t i = 0; i < MERGE_PER_TURN && has_spare_buckets(c); i++)
        table_merge_one(&c->table);
    if (c->hand >= table_bucket_count(&c->table))
        c->hand = 0;
}

void cache_sweep(struct cache *c, size_t buckets)
{
    for (; buckets > 0 && c->lap < c->range_lap; buckets--)
        evict_bucket(c, false);
}

void cache_turn(struct cache *c)
{
    if (c->cut != NULL)
        cache_clean_some(c, c->size_bytes == 0 ? SIZE_MAX
                                               : CLEAN_PER_TURN + c->cut->level.dirty_count / 1024);
    cache_reclaim(c);
    evict(c);
    give_buckets_back(c);
    cache_trim_windows(c);
    cache_look_at_cut(c);
    streaks_end(&c->streaks);
    buf_recycle(&c->loaded);
    buf_recycle(&c->loads_noted);
}

bool cache_has_slices(const struct cache *c)
{
    return (c->cut != NULL && c->cut->is_ingested) || is_sweeping(c) ||
           has_spare_buckets(c) || cache_has_spare_windows(c);
}

uint64_t cache_misses(const struct cache *c)
{
    return c->misses;
}

uint64_t cache_store_work(const struct cache *c)
{
    return c->store_work + c->passed;
}

uint64_t cache_file_work(const struct cache *c)
{
    return cache_store_work(c) - c->window_work;
}

void cache_stats(const struct cache *c, struct cache_stats *stats)
{
    *stats = (struct cache_stats){
        .hits = c->hits,
        .misses = c->misses,
        .loads = c->loads,
        .evictions = c->evictions,
        .passed = c->passed,
        .gaps_passed = c->gaps.passed,
        .rows = c->table.count,
        .bytes = c->bytes,
        .dirty_rows = c->level.dirty_count,
        .dirty_bytes = c->dirty_bytes,
        .frozen_bytes = c->frozen_bytes,
        .window_bytes = cache_window_bytes(c),
        .size_bytes = c->size_bytes,
        .ranges = cache_urgent_ranges(c),
    };
}
