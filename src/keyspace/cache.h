/* cache.h -- the one door to the rows of the state store: row key -> bytes, absence included.
 *
 *        get / put / del / cursor               (data loop)
 *                   |
 *     +-------------v--------------+   cut    +---------------------+  ingest   +---------+
 *     | cache: clean | dirty rows  | -------> | frozen rows of a cut| --------> | kv      |
 *     +-------------^--------------+          +---------------------+ (worker)  +----+----+
 *                   +------------------- miss: one point read -----------------------+
 *
 * What was put is seen at once, by gets and by cursors, and stays in memory until a flush has
 * ingested it (node/flush.c). Clean rows are evicted by clock, dirty and frozen ones never.
 *
 * Keys are of at most CACHE_KEY_MAX bytes and begin with the byte of their table (ARCHITECTURE
 * §6.2). All calls are made by the data loop, but for cache_cut_next(), which the flush worker
 * calls while the data loop goes on: the rows of a cut are immutable, a change after the cut
 * makes a new version.
 *
 * A failed read of the store panics: apply cannot fail by chance (ARCHITECTURE §5 rule 5). */

#ifndef KEYSPACE_CACHE_H
#define KEYSPACE_CACHE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "keyspace/gaps.h"

struct kv;
struct group;
struct kv_row;
struct kv_range;
struct kv_iterator;
struct cache;
struct cache_cut;

#define CACHE_KEY_MAX ((size_t)1 << 30)
#define CACHE_VALUE_MAX ((size_t)1 << 30)
#define CACHE_RANGES_MAX 64

enum direction { FORWARD, BACKWARD };

/* size_bytes: aim for clean rows and bound for dirty ones (cache_is_full); 0 keeps nothing that
 * is clean. Borrows kv. */
struct cache *cache_new(struct kv *kv, size_t size_bytes);
void cache_free(struct cache *c);

/* Forgets everything, dirty rows too, and reads from kv from now on (a snapshot was installed). A
 * cut that runs has still to be ended, by cache_clean() or cache_cut_abandon(), which just free
 * it. */
void cache_reset(struct cache *c, struct kv *kv);
void cache_resize(struct cache *c, size_t size_bytes);
/* The store cannot be read: ends the process with what to do about it. */
[[noreturn]] void cache_read_failed(const struct error *e);

/* The row's bytes, or false when there is none. Borrowed until this row changes or until the next
 * cache_turn() or cache_drop_loads(), whichever is first. */
bool cache_get(struct cache *c, struct bytes key, struct bytes *value);
/* No row leaves while its key is open. false: the cache is well above its size. */
bool cache_has_room(const struct cache *c);
/* For who runs any number of commands, or opens any number of keys: a mark before the first, a drop
 * after each. Clean rows that came without room since the mark may go. What was borrowed before the
 * mark stays. */
uint64_t cache_mark_loads(const struct cache *c);
void cache_drop_loads(struct cache *c, uint64_t mark);
/* As cache_get(), borrowed until the next call on the cache. Without room, a row that comes from
 * the store is not kept. */
bool cache_glance(struct cache *c, struct bytes key, struct bytes *value);
/* Look-ups of items may leave walks of the store open (streaks.h), until this or cache_turn(). */
void cache_end_streaks(struct cache *c);

/* For several rows that are about to be looked for, so that the memory brings them side by side
 * (table.h): cache_ask() of each, then cache_bring(). Hints: they read nothing from the store and
 * change no row. */
uint32_t cache_ask(struct cache *c, struct bytes key);
void cache_bring(struct cache *c);
/* Most likely the row that was asked for, once it has come; for further hints alone. */
bool cache_guess(const struct cache *c, uint32_t asked, struct bytes *key, struct bytes *value);

/* --- rows that another thread reads before they are needed (node/fetch.c) --- */

/* cache_get() would read the store for it. */
bool cache_lacks(const struct cache *c, struct bytes key);
/* The same of what was asked for, most likely; for hints alone. */
bool cache_seems_to_lack(const struct cache *c, uint32_t asked);
/* No row is in the store alone. */
bool cache_has_all(const struct cache *c);
/* The row as it is in memory, the store not looked at; false: it is not there. */
bool cache_peek(const struct cache *c, struct bytes key, struct bytes *value);
/* The row was changed, and is not in the store yet. */
bool cache_is_dirty(const struct cache *c, struct bytes key);
/* A walk within these bounds would ask the store: it may have rows there, which are not kept
 * together (cache_cursor_expect_few). */
bool cache_walk_reads_store(const struct cache *c, struct bytes lower, struct bytes upper);
/* Walks have come over many deleted rows in [lower, upper). */
bool cache_has_gaps(const struct cache *c, struct bytes lower, struct bytes upper);
/* Rises whenever the store may have changed under who reads it. */
uint64_t cache_store_version(const struct cache *c);
/* The store has, or had at this version, this value in the row of key, NULL: no such row. Kept if
 * it still counts. */
void cache_take(struct cache *c, struct bytes key, const struct bytes *value,
                uint64_t store_version);
/* A cursor has just given this row: it is kept as by cache_glance(). */
void cache_take_walked(struct cache *c, struct bytes key, struct bytes value);
/* cache_get() has just found no such row: the next one is not to ask the store. */
void cache_keep_absence(struct cache *c, struct bytes key);
/* From now on each row that cache_get() finds in the store is appended to *rows. */
void cache_record(struct cache *c, struct buf *rows);
/* cache_take() of what another cache on the same store has recorded. Returns how many it kept. */
uint64_t cache_take_recorded(struct cache *c, struct bytes rows, uint64_t store_version);

/* Key and value are copied. value may be borrowed from this very row. */
void cache_put(struct cache *c, struct bytes key, struct bytes value);

/* As cache_put, but returns the value's memory, not yet filled, to be written before the next
 * call. */
uint8_t *cache_put_space(struct cache *c, struct bytes key, size_t value_size);

void cache_del(struct cache *c, struct bytes key);
/* A row has this value, or with NULL is not there: who comes to it, or a savepoint before its
 * change, need not read the store. */
void cache_know(struct cache *c, struct bytes key, const struct bytes *value);

/* Drops all rows in [from, to), as one range tombstone; at once, whatever their number. Each
 * slows all reads a little until it was flushed, so at most CACHE_RANGES_MAX may stand
 * (cache_range_room() tells how many more). For the graveyard only; not inside a savepoint. */
void cache_del_range(struct cache *c, struct bytes from, struct bytes to);
size_t cache_range_room(const struct cache *c);
/* Room comes back when the rows of flushed ranges have left memory, which turns do slowly. This
 * looks through so many buckets more; it ends what was borrowed, as cache_turn() does. */
void cache_sweep(struct cache *c, size_t buckets);
/* The same as cache_del() of each of the count rows in [from, to), in the time of one. The flush
 * worker and later turns do the work. */
void cache_del_rows(struct cache *c, struct bytes from, struct bytes to, uint64_t count);

/* A walk over rows in key order within [lower, upper), dirty rows merged in, deleted ones left out.
 * Rows may be changed during the walk: the next step sees the change. Close every cursor within the
 * request that opened it. */
struct cache_cursor {
    struct cache *cache;
    struct buf lower, upper;   /* bounds, owned */
    struct bytes place;        /* the current row's key, or where to begin */
    struct buf key, value;     /* owned copies of what could change or go during the walk */
    struct buf old_key;        /* of the place before */
    struct kv_iterator *below; /* NULL while not needed */
    struct cache_image {       /* in its stead: rows that are in memory */
        const uint8_t *ends, *rows;
        uint32_t count, at;
    } image;
    enum direction direction;
    bool inclusive;            /* key itself may be next */
    bool lends;                /* its user needs no value once that row has changed */
    bool is_small, is_large, is_sparse, is_last, skips_store, has_image, has_windows;
    bool below_is_set, below_is_valid, below_is_taken; /* it stands on what was given last */
    uint64_t below_passed;     /* deleted rows in the store on the way to where below stands */
    uint64_t below_steps;      /* the same of its last move; gaps take nothing off */
    struct gap_watch gaps;
    uint64_t steps, steps_max; /* see cache_cursor_set_steps() */
    bool is_paused;
    struct cache_walk {
        struct group *group;   /* where the walk stands in this level; NULL: at its end */
        size_t chunk, slot;
        uint64_t changes, additions;
        bool is_set;
    } levels[2];               /* of the rows changed since the cut, and of the cut's */
};

/* An empty upper means: no bound. */
void cache_cursor_open(struct cache *c, struct cache_cursor *cursor, struct bytes lower,
                       struct bytes upper, enum direction direction);
/* Said of a cursor that was just opened, with both bounds: the rows within them are few. What the
 * store has of them is kept together, for the next walk within the same bounds. */
void cache_cursor_expect_few(struct cache_cursor *cursor);
/* Or: they are many, and live. Those that walks come by are kept (kv/kv_windows.h). */
void cache_cursor_expect_many(struct cache_cursor *cursor);
/* Or: many may be deleted. Only the stretches of those that seeks come over are kept. */
void cache_cursor_expect_deleted(struct cache_cursor *cursor);
/* Or: nobody will read what the store has of them again. */
void cache_cursor_expect_end(struct cache_cursor *cursor);
/* Or: it gives dirty rows alone. false: the store has no others anyway. */
bool cache_cursor_skip_store(struct cache_cursor *cursor);
/* The walk pauses behind about so many rows, deleted ones too: cache_cursor_next() returns false,
 * and is_paused tells that more may lie behind place. For readers: each node pauses elsewhere. */
void cache_cursor_set_steps(struct cache_cursor *cursor, uint64_t steps_max);
/* Continues at the first row at or behind (FORWARD) / at or before (BACKWARD) from. */
void cache_cursor_seek(struct cache_cursor *cursor, struct bytes from);
/* Of a BACKWARD cursor with bounds, before its first step: that one passes few deleted rows. */
bool cache_cursor_is_near_last(struct cache_cursor *cursor);
/* The row that it gave is known to be its last: later walks need not pass what lies behind. */
void cache_cursor_note_last(struct cache_cursor *cursor);
/* The store's row that it has come to, borrowed until the next step. false: it has none, or does
 * not read the store. */
bool cache_cursor_stored_key(const struct cache_cursor *cursor, struct bytes *key);
/* The next row, borrowed until the next step; false at the end. */
bool cache_cursor_next(struct cache_cursor *cursor, struct bytes *key, struct bytes *value);
/* Memory has the store's next rows in order, or there are none. */
static inline bool cache_cursor_may_leap(const struct cache_cursor *cursor)
{
    return cursor->below_is_set && (cursor->has_windows || !cursor->below_is_valid);
}
/* Passes up to count rows that come before stop (empty: any), as far as that is quicker than
 * steps. Returns how many: often none, and on each node another number. */
uint64_t cache_cursor_leap(struct cache_cursor *cursor, uint64_t count, struct bytes stop);
/* The same of rows that come before the next one whose value is wanted. */
uint64_t cache_cursor_leap_to(struct cache_cursor *cursor, uint64_t count, struct bytes wanted);
void cache_cursor_close(struct cache_cursor *cursor);

/* The rows that begin with one of prefixes (size:4 bytes ...), as they are now. NULL: more than
 * about dirty_max of them are not in the store yet, or the open views have copied more than the
 * cache holds. Close it before the cache is reset.
 * part_of: how many bytes of the value of such a row are copied; NULL: all. */
struct cache_view;
typedef size_t cache_view_part(struct bytes key, struct bytes value);
struct cache_view *cache_view_open(struct cache *c, struct bytes prefixes, size_t dirty_max,
                                   cache_view_part *part_of);
bool cache_has_room_for_a_view(const struct cache *c); /* beside the open ones */
/* A new cache with these rows; once, by any thread. Free it before the view is closed. */
struct cache *cache_view_load(struct cache_view *v);
void cache_view_close(struct cache_view *v);
/* An open view has rows in [from, to): cache_del_range() would drop their files under it. */
bool cache_is_viewed(const struct cache *c, struct bytes from, struct bytes to);

/* Rows in memory, each at most once, in no order, from a bucket on: a fair sample of the state
 * while most of it is there. Nothing may change meanwhile. */
struct cache_sample {
    size_t bucket, seen, lacking; /* lacking: buckets of which the store has more rows */
    size_t left;                  /* rows in bucket */
};
void cache_sample_open(const struct cache *c, struct cache_sample *s, size_t bucket);
/* false: it came round, or so much is in the store alone that the sample would not be fair. */
bool cache_sample_next(struct cache *c, struct cache_sample *s, struct bytes *key,
                       struct bytes *value);

/* Sorts what was changed lately around key (cache_rows.h, groups), which else the next walk there
 * does, however much it is by then. */
void cache_sort(struct cache *c, struct bytes key);

/* Between begin and end all changes are remembered; roll_back undoes them and ends. A script's lies
 * within its EXEC's. */
#define CACHE_SAVEPOINTS_MAX 2
void cache_savepoint_begin(struct cache *c);
void cache_savepoint_end(struct cache *c);
void cache_savepoint_roll_back(struct cache *c);
/* What the rows that changed since the savepoint take, as they were and as they are: the same on
 * every node, whatever its cache holds. */
size_t cache_savepoint_bytes(const struct cache *c);
/* The most that it has been since the outermost began, of keys and values alone: how many rows
 * there may be is bounded by itself. */
size_t cache_savepoint_peak(const struct cache *c);

/* While set, a change of any row panics. */
void cache_set_read_only(struct cache *c, bool read_only);

/* Items ("I" version:8 ...) of this version and later ones are known not to be in the store, now
 * and until the next cut: it is not asked for them. UINT64_MAX: nothing is known. */
void cache_set_fresh_version(struct cache *c, uint64_t version);

/* Warming: a store that seems to fit is read in slices, by any thread. After the last one, what is
 * not in memory is known not to be there. */
struct warm_slice {
    struct buf from, rows, next; /* rows: { size:4 key size:4 value }; no next: the last slice */
    uint64_t store_version;
    bool is_read;
    enum status status;
    struct error error;
};
bool cache_is_warming(const struct cache *c);
void cache_warm_next(const struct cache *c, struct warm_slice *slice);
void warm_slice_read(struct warm_slice *slice, struct kv *store);
/* Outside of savepoints, and before any cache_reset(). An unread or outdated one is ignored. */
void cache_warm_take(struct cache *c, const struct warm_slice *slice);
void warm_slice_clear(struct warm_slice *slice);
/* Starts over, if rows are lacking and the store seems to fit now. */
void cache_warm_again(struct cache *c);

/* End of a turn of the data loop: evicts, and does a slice of the work that a flush left. */
void cache_turn(struct cache *c);
/* Whether a slice of that work is left. */
bool cache_has_slices(const struct cache *c);

/* Called at the start of every cut, to put rows that are kept elsewhere until then. NULL: none. */
void cache_set_before_cut(struct cache *c, void (*before_cut)(void *context), void *context);

/* Freezes the dirty rows as they are now, between two entries, without a pause. One at a time. */
struct cache_cut *cache_cut(struct cache *c);
/* The rows of the cut in key order, then false. For the flush worker; the first call sorts. It
 * reads the store that the cut was made for. */
bool cache_cut_next(struct cache_cut *cut, struct kv_row *row);
/* What its rows take in a file, or a little more. For the flush worker, before the first row. */
size_t cache_cut_bytes(struct cache_cut *cut);
/* The range tombstones of the cut, all older than its rows. Borrowed from the cut. */
const struct kv_range *cache_cut_ranges(const struct cache_cut *cut, size_t *count);
/* The cut was ingested: its rows are clean now. What they were before they changed, and the cut, is
 * freed in the course of the next turns (see frozen_bytes). */
void cache_clean(struct cache *c, struct cache_cut *cut);
/* The ingest was given up: frees the cut, its rows are dirty again. */
void cache_cut_abandon(struct cache *c, struct cache_cut *cut);

/* Of rows that are in memory alone until a flush has ended. */
size_t cache_unflushed_bytes(const struct cache *c);
/* Bytes until they exceed 3/4 of the size, or would long before the running flush ends. */
int64_t cache_room(const struct cache *c);
bool cache_is_pressed(const struct cache *c); /* that is negative: writers have to wait */
bool cache_is_full(const struct cache *c);    /* by 1/8 of the size: apply has to wait */
/* The worker has got on with the cut between the last two turns. */
bool cache_cut_is_moving(const struct cache *c);

struct cache_stats {
    uint64_t hits, misses, evictions;
    uint64_t loads; /* rows that came from the store: misses of rows that exist */
    uint64_t passed; /* deleted rows that walks came over, here and in the store */
    uint64_t gaps_passed; /* stretches of them that took one step */
    size_t rows, bytes, dirty_rows, dirty_bytes, frozen_bytes, size_bytes;
    size_t window_bytes; /* beside bytes */
    size_t ranges; /* that should be flushed soon: of cache_del_range(), or very many */
};
void cache_stats(const struct cache *c, struct cache_stats *stats);
uint64_t cache_misses(const struct cache *c); /* that one alone, at no cost */

/* What its own thread has read of the store so far, in steps of a walk over small rows. */
#define CACHE_WORK_BYTES 256 /* of a row count as one more */
#define CACHE_WORK_LOOKUP 32 /* that finds its row; filters answer the others */
uint64_t cache_store_work(const struct cache *c);
uint64_t cache_file_work(const struct cache *c); /* the same without the rows of windows */

#endif
