/* cache_rows.h -- inside the row cache: rows, epochs, levels. Only cache*.c include this.
 *
 *   table (hash of all rows)      level of now              level of the running cut
 *   +------------------------+    groups -> dirty rows      groups -> frozen rows
 *   | clean, dirty, frozen   |    (sorted when walked)      (sorted when walked)
 *   +------------------------+
 *
 * EPOCHS. c->epoch rises with each cut, ingest, range tombstone and savepoint. A row carries the
 * epoch in which its content was put or loaded. From that follows, without touching any row:
 *   - a row that was put is dirty if its epoch is later than the last cut that was ingested;
 *   - a dirty row is frozen (it belongs to the running cut) if its epoch <= the cut's;
 *   - a row is void (absent, whatever it holds) if a range of the same or a later epoch covers it.
 *
 * A frozen row is never written: a change puts a new row in its place in the table and leaves the
 * old one, replaced, to the cut. Nodes of dirty rows do not move; a value that outgrows its node
 * gets memory of its own.
 *
 * GROUPS split the rows of a level by the beginning of their key, so that a walk sorts only what it
 * passes: rows of one object; of 1/4096 of a database's keys; of a minute of the expiry index. Rows
 * go to theirs some hundred at once, or when a walk begins. A row that was made and deleted since
 * the last cut is gone: a walk that comes to it takes it out of its group, no cut writes it, and
 * cache_reclaim() frees it.
 *
 * THREADS. The flush worker reads of frozen rows: key, value, epoch, is_absent, is_outside, is_new;
 * and its own struct cache_cut. The data loop writes none of these while the cut runs (the marks
 * that it does write are bytes of their own). */

#ifndef KEYSPACE_CACHE_ROWS_H
#define KEYSPACE_CACHE_ROWS_H

#include <stdatomic.h>

#include "base/panic.h"
#include "base/queue.h"
#include "keyspace/cache.h"
#include "keyspace/cache_row.h"
#include "keyspace/cut_order.h"
#include "keyspace/gaps.h"
#include "keyspace/ranges.h"
#include "keyspace/sorted.h"
#include "keyspace/streaks.h"
#include "kv/kv.h"

struct group {
    struct table_node node; /* its key: what the keys of its rows begin with */
    struct sorted rows;
    uint32_t pass;     /* the last of cache_reclaim() that has looked at its pending rows */
    bool is_unordered; /* has no row in order, and stands in no order itself */
    uint8_t key[];
};

#define GAP_ROWS 8 /* deleted rows in a row that are worth a gap: as much as a seek costs */

#define UNGROUPED_MAX TABLE_ASK_MAX /* rows at once: the memory brings their groups side by side */

struct reclaim {
    struct pile_walk walk; /* of level.dirty */
    size_t gone_bytes;     /* since the last pass began, */
    size_t paced_bytes;    /* of them before the last slice */
    uint32_t pass;
};

/* Rows that one cut takes, or has taken. */
struct level {
    struct pile dirty;
    size_t dirty_count; /* of the pile; a cut keeps it while its pile is freed */
    uint64_t additions; /* to groups: of these, and of rows that came back */
    struct table groups;
    struct sorted order; /* of the groups */
    uint32_t ungrouped;  /* rows on top of dirty that are in no group yet */
    struct reclaim reclaim;
};

#define FILE_ROW_OVERHEAD 16 /* of a row in a file: sizes, number, share of index and filter */

/* The keys that the store has within the ranges of a cut, some at a time. */
struct cut_tombstones {
    struct kv *kv;
    size_t range;     /* the one that is being read, */
    struct buf place; /* from here on */
    struct buf keys;  /* size:4 key ... */
    size_t taken;     /* bytes of keys */
};

struct cache_cut {
    struct level level;
    struct pile replaced; /* rows of it that changed since */
    size_t replaced_bytes;
    uint64_t epoch;
    bool is_ingested; /* being freed, in slices */
    bool is_orphan;   /* the cache was reset meanwhile */
    struct ranges ranges;    /* copies */
    struct kv_range *graves; /* those that become range tombstones */
    size_t grave_count;
    size_t seen_bytes;   /* taken_bytes at the last turn */
    bool is_moving;
    size_t group_bucket; /* of the level's groups: the next to free */
    struct cut_order order; /* the worker's, like all that follows */
    const struct row *next; /* taken from order, not given yet */
    struct cut_tombstones tombstones;
    size_t bytes;           /* of what is in order */
    bool is_sorted;
    atomic_bool is_sorting;   /* these two the data loop reads, */
    atomic_size_t taken_bytes; /* and bytes once this is not 0 */
};

/* Where undo and savepoint_bytes stood when it began. */
struct savepoint {
    uint64_t epoch;
    size_t undo_size, bytes, made;
};

struct cache {
    struct kv *kv;
    size_t size_bytes;
    struct table table;
    struct level level;
    struct cache_cut *cut; /* running, or being freed; NULL */
    uint64_t epoch;
    uint64_t clean_epoch;   /* what was put in it, or before, is in the store */
    struct ranges ranges;
    uint64_t range_epoch;   /* no range is newer; 0: there are none */
    uint64_t range_lap;     /* up to this lap the hand sweeps void rows */
    bool has_tentative_ranges;
    uint64_t ingest_epoch;  /* images of this epoch or before are stale; 0: none was ingested */
    struct kv_windows *windows; /* of the store since the last ingest; NULL: none yet */
    struct kv_windows *stale_windows; /* of before, until their last slice is freed */
    size_t windows_earned;            /* bytes of size_bytes that clean rows leave to them */
    uint64_t windows_lap;             /* of the hand, as they know it */
    struct streaks streaks; /* of look-ups in the store since the last ingest */
    struct gaps gaps;       /* between rows that can be seen, in any source */
    uint64_t fresh_version; /* items of this version on are not in the store */
    enum { WARM_READING, WARM, WARM_NEVER } warmth; /* WARM: the notes count */
    bool has_evicted;       /* rows that are in the store; since warming began */
    struct buf warm_from;   /* WARM_READING: the next row of the store */
    uint32_t absent[1024];  /* hashes of rows that were looked for in vain */
    uint32_t asked[64];     /* hashes of rows that cache_bring() is to bring */
    size_t asked_count;
    size_t hand;            /* the clock's: a bucket */
    uint64_t lap;
    uint64_t gone_rows;     /* deleted since the hand last began to take such rows out, */
    uint64_t gone_lap;      /* which it does up to this lap */
    uint64_t savepoint_epoch; /* of the innermost; 0: none */
    struct savepoint savepoints[CACHE_SAVEPOINTS_MAX];
    uint32_t savepoint_count;
    struct buf undo;        /* rows as they were, each with its size behind it: read backwards */
    size_t savepoint_bytes; /* since the outermost */
    size_t savepoint_made, savepoint_peak; /* cache_savepoint_peak() */
    struct buf loaded; /* the last value read from the store */
    struct buf loads_noted; /* cache_loads.c: rows of this turn that came without room, */
    uint64_t loads_bytes;   /* and their bytes, of earlier turns too */
    struct buf *record; /* see cache_record(); or NULL */
    struct queue views; /* that are open */
    size_t view_bytes;  /* that they have copied */
    bool read_only;
    bool is_of_view; /* cache_view_load() has made it */
    void (*before_cut)(void *context);
    void *before_cut_context;
    size_t bytes, dirty_bytes, frozen_bytes;
    uint64_t hits, misses, loads, evictions, passed;
    uint64_t store_work; /* cache_store_work(), without passed */
    uint64_t window_work; /* of that */
};

static inline bool cache_is_flushing(const struct cache *c)
{
    return c->cut != NULL && !c->cut->is_ingested;
}

/* How far the worker has come with the cut; once a turn. */
void cache_look_at_cut(struct cache *c);

/* cache_windows.c */
struct kv_windows *cache_windows(struct cache *c);
void cache_drop_windows(struct cache *c); /* the store has changed; they are freed in slices */
void cache_free_windows(struct cache *c);
void cache_trim_windows(struct cache *c); /* a slice */
bool cache_has_spare_windows(const struct cache *c);
size_t cache_window_bytes(const struct cache *c);

static inline bool row_is_dirty(const struct cache *c, const struct row *row)
{
    return row->is_put && row_epoch(row) > c->clean_epoch;
}

static inline bool row_is_frozen(const struct cache *c, const struct row *row)
{
    return c->cut != NULL && row_epoch(row) <= c->cut->epoch && row_is_dirty(c, row);
}

/* What the row holds counts: a value, or its absence when this is false or is_absent. */
static inline bool row_is_void(const struct cache *c, const struct row *row)
{
    return row_epoch(row) <= c->range_epoch &&
           ranges_find(&c->ranges, row_key(row), row_epoch(row), UINT64_MAX) != NULL;
}

/* The range, not yet in the store, that hides the store's row of key; NULL. */
static inline const struct range *cache_range_above_store(const struct cache *c, struct bytes key)
{
    if (c->range_epoch <= c->clean_epoch)
        return NULL;
    return ranges_find(&c->ranges, key, c->clean_epoch + 1, UINT64_MAX);
}

static inline struct row *row_find(const struct cache *c, struct bytes key, uint32_t hash)
{
    return row_of(table_node(table_find(&c->table, key, hash)));
}

/* --- ranges (cache_range.c) ------------------------------------------------------------------- */

size_t cache_urgent_ranges(const struct cache *c); /* see cache_stats.ranges */
/* A cut was ingested: the hand begins to take the rows of its ranges out. */
void cache_sweep_ranges(struct cache *c);
void cache_forget_swept_ranges(struct cache *c);
/* The next key of the store that a range deletes, borrowed until the peek after it was taken. */
bool cut_peek_tombstone(struct cache_cut *cut, struct bytes *key);
void cut_take_tombstone(struct cache_cut *cut);

/* --- savepoints (cache_savepoint.c) ----------------------------------------------------------- */

/* Before a change. value_size: of what the row is about to hold, 0 when it goes. */
void savepoint_note_row(struct cache *c, struct bytes key, size_t value_size);
void savepoint_note_range(struct cache *c, uint64_t epoch);

/* --- images (cache_image.c) ------------------------------------------------------------------- */

/* What the store has within bounds, neither of them empty. False: more rows than an image takes.
 * Borrowed until the next cache_turn(), cache_drop_loads() or cache_clean(). */
bool cache_image_get(struct cache *c, struct kv_range bounds, struct cache_image *image);
bool cache_image_is_kept(const struct cache *c, struct bytes lower, struct bytes upper);
struct bytes cache_image_key(const struct cache_image *image, uint32_t i);
struct bytes cache_image_value(const struct cache_image *image, uint32_t i);
/* The first row at or behind key; count: there is none. */
uint32_t cache_image_seek(const struct cache_image *image, struct bytes key);
bool cache_is_image(const struct row *row);

/* --- what the store has beside the table (cache_warm.c) --------------------------------------- */

void cache_warm_begin(struct cache *c);
/* False: a row that the table does not have is not in the store either. */
bool cache_store_may_have(const struct cache *c, uint32_t hash);
/* A row of this bucket leaves the table, and is the store's alone. */
void cache_note_evicted(struct cache *c, const struct row *row, size_t bucket);
/* It comes back. */
void cache_note_read(struct cache *c, uint32_t hash);

/* cache_loads.c: row_keep() has made it. */
void cache_note_load(struct cache *c, const struct row *row);

/* --- where cache.c hands over to the other files ---------------------------------------------- */

/* A clean row of a key that the table does not have; its value is the caller's to write. */
struct row *row_keep(struct cache *c, struct bytes key, uint32_t hash, size_t value_size);
/* Reads a row that the table does not have, and keeps it there. NULL: it is absent; this is kept,
 * as a row, when the store was asked for it before. */
struct row *row_load(struct cache *c, struct bytes key, uint32_t hash);
/* The store's row of a key that the table does not have, into c->loaded, whatever hides it. */
bool cache_read_store(struct cache *c, struct bytes key, uint32_t hash);
void row_free(struct cache *c, struct row *row);
void level_init(struct level *l);
void level_clear(struct level *l); /* the rows are the caller's */
void level_add(struct level *l, struct row *row);
/* A row of the level that is_unordered has a value again. */
void level_add_again(struct level *l, struct row *row);
/* A group without rows leaves the order of groups, until it gets some. */
void level_drop_if_empty(struct level *l, struct group *group);
/* Takes the gone row at p out of its group, with those beside it that are gone too: how many. */
size_t level_drop_gone(struct level *l, struct group *group, struct sorted_position p);
void level_free_group(struct level *l, struct group *group); /* one that is_unordered */

/* The group of key, NULL if the level has none. */
struct group *level_group(const struct level *l, struct bytes key);
struct bytes group_prefix(struct bytes key);
/* All rows are in their groups afterwards. */
void level_group_rows(struct level *l);

void cache_clean_some(struct cache *c, size_t limit);
void cache_reclaim(struct cache *c); /* a slice */
void cache_sweep_gone_rows(struct cache *c);

#endif
