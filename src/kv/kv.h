/* kv.h -- an ordered map of byte rows on disk. RocksDB (kv_rocks.c) or memory (kv_mem.c) behind it.
 *
 * Two kinds of database share the interface:
 *
 *   with WAL     (log DB)    kv_write(): synced batches; kv_drop_range()
 *   without WAL  (state DB)  kv_ingest(): sorted rows and ranges, all or nothing; no other writes
 *
 * Reading is safe from any thread beside one writer (kv_mem: one thread in all). The order of keys
 * is that of memcmp. Errors: STATUS_IO, STATUS_NO_SPACE, STATUS_CORRUPT, with a text. After a
 * failed write nothing is known of the last batch: close and open again (D16). */

#ifndef KV_KV_H
#define KV_KV_H

#include "base/buf.h"

struct disk;
struct kv_ops; /* kv_backend.h */
struct kv {
    const struct kv_ops *ops;
};

struct kv_options {
    const char *path;          /* a directory; its parent must exist */
    size_t write_buffer_bytes; /* WAL databases: rows held in memory; 0 = 4 MiB */
    size_t block_cache_bytes;  /* 0 = 8 MiB */
    uint32_t open_files;       /* table files that stay open; 0 = 512, read-only 64 */
    uint64_t hold_below_bytes; /* with less free space it opens as after kv_hold_compactions() */
    const char *original;      /* of a checkpoint: the database that gets KV_DAMAGE_FILE for it */
    bool wal;
    bool create_if_missing; /* else STATUS_NOT_FOUND */
    bool read_only;         /* changes nothing on disk, not even by opening */
};

/* [from, to); an empty to means to the last key. */
struct kv_range {
    struct bytes from, to;
};
#define KV_RANGE_ALL ((struct kv_range){BYTES_NONE, BYTES_NONE})

/* A database without WAL that holds this file was found damaged: it is not opened any more. */
#define KV_DAMAGE_FILE "DAMAGED"

/* What is found when this returns is durable, even if the process that wrote it was killed before
 * its sync. */
enum status kv_open(struct disk *d, const struct kv_options *options, struct kv **kv,
                    struct error *e);

/* Removes a database that is not open, durably; fine when there is none. Others' files in its
 * directory stay, and so does a mount point or a symbolic link. */
enum status kv_destroy(struct disk *d, const char *path, struct error *e);

/* No iterator may be left. NULL is fine. */
void kv_close(struct kv *kv);

/* The rows as they are now, for kv_get() and iterators. Close it before kv. It loses
 * what kv_give_back() drops meanwhile. */
struct kv *kv_snapshot(struct kv *kv);
/* The same for a moment, by any thread, one at a time: kv_give_back() waits until that thread has
 * closed it. What it reads stays in the cache of blocks. NULL: kv_give_back() is waiting. */
struct kv *kv_snapshot_briefly(struct kv *kv);

/* The value replaces what is in *value. NOT_FOUND (and *value empty) when there is no such row. */
enum status kv_get(struct kv *kv, struct bytes key, struct buf *value, struct error *e);

/* true: there is no such row, as filters in memory tell of nearly all. Never waits for the disk;
 * false says nothing. Not of a snapshot. */
bool kv_surely_lacks(struct kv *kv, struct bytes key);

/* Walks the rows of a range as they are when it is made, later changes unseen. Starts outside: move
 * it first. Moves return false behind the last (before the first) row, and after an error:
 * kv_iterator_status() tells which. Key and value are borrowed until the next move. range's bytes
 * are copied. */
struct kv_iterator {
    const struct kv_ops *ops;
};
struct kv_iterator *kv_iterate(struct kv *kv, struct kv_range range);
/* Of rows that nobody will read again: they take no room in the cache of blocks. */
struct kv_iterator *kv_iterate_once(struct kv *kv, struct kv_range range);
/* To read ahead: a move may give up behind so many deleted rows, with STATUS_BUSY. */
#define KV_NEAR_ROWS 128
struct kv_iterator *kv_iterate_near(struct kv *kv, struct kv_range range);
bool kv_iterator_first(struct kv_iterator *i);
bool kv_iterator_last(struct kv_iterator *i);
bool kv_iterator_seek(struct kv_iterator *i, struct bytes key);      /* first row >= key */
bool kv_iterator_seek_back(struct kv_iterator *i, struct bytes key); /* last row <= key */
bool kv_iterator_next(struct kv_iterator *i); /* only from a row, like prev, key and value */
bool kv_iterator_prev(struct kv_iterator *i);
struct bytes kv_iterator_key(const struct kv_iterator *i);
struct bytes kv_iterator_value(const struct kv_iterator *i);
/* How many deleted rows that are still on disk the last move came over; before another iterator of
 * the thread moves. */
uint64_t kv_iterator_passed(const struct kv_iterator *i);
enum status kv_iterator_status(const struct kv_iterator *i, struct error *e);
void kv_iterator_free(struct kv_iterator *i);

/* Makes all changes, in order, or none; durable when it returns STATUS_OK. Where rows that were
 * written before find no room for their file, it waits until there is. WAL only. */
enum kv_change_kind { KV_PUT, KV_DELETE, KV_DELETE_RANGE };
struct kv_change {
    enum kv_change_kind kind;
    struct bytes key;
    struct bytes value; /* KV_PUT: the value; KV_DELETE_RANGE: its end, [key, value) */
};
enum status kv_write(struct kv *kv, const struct kv_change *changes, size_t count, struct error *e);

/* Gives back the disk space of deleted rows. May take long; safe beside a writer. The range must
 * have been deleted (kv_write) before, and here its end with it: RocksDB removes files whose last
 * row is range.to (DeleteFilesInRange(), include_end). What follows the range may be written anew
 * meanwhile: where disk_claim() refuses that room, STATUS_NO_SPACE, and only what costs nothing was
 * given back. Thoroughly: also where less is given back than is written anew. Where there is room,
 * it also puts very many files in order for reading. WAL only. */
enum status kv_drop_range(struct kv *kv, struct kv_range range, uint64_t room, bool thoroughly,
                          struct error *e);

/* All ranges (deleted first), then all rows, as one atomic and durable step. State DB only. Rows
 * come from next() by strictly rising key, borrowed until it is called again. No key is empty. */
struct kv_row {
    struct bytes key, value;
    bool deleted; /* a tombstone: value is unused */
};
struct kv_ingest {
    bool (*next)(void *context, struct kv_row *row); /* false = no more rows */
    void *context;
    const struct kv_range *ranges; /* with an end, not before from */
    size_t range_count;
};
enum status kv_ingest(struct kv *kv, const struct kv_ingest *ingest, struct error *e);

enum kv_pace { KV_AT_ONCE, KV_GENTLY /* in the background, so that syncs keep their rate */ };

/* Gives back the disk space of ranges, each with an end, that kv_ingest() has deleted. No row was
 * put in them since, nor may one ever be, nor may anybody look for one: some of the old rows may be
 * there again. Whole files go at that pace; rows that share one with others go by a compaction,
 * later. By the thread that ingests. State DB only. */
enum status kv_give_back(struct kv *kv, const struct kv_range *ranges, size_t count,
                         enum kv_pace pace, struct error *e);

#define KV_LEVELS 7 /* RocksDB's default */
#define KV_ONE_LEVEL_BYTES ((uint64_t)256 << 20) /* up to here a compaction rewrites all rows */
#define KV_COMPACTION_BYTES ((uint64_t)768 << 20) /* beyond it, a file and those below it */
#define KV_TIGHT_COMPACTION_BYTES ((uint64_t)128 << 20) /* the same on a nearly full disk */

/* Asks for compactions that move each file one level down; at the last level tombstones go with
 * their rows. Does not wait for them. false: others are still under way, ask again. By the thread
 * that ingests. */
bool kv_compact_step(struct kv *kv);
/* What the largest of them would read. 0: all files are at the last level. */
uint64_t kv_compaction_bytes(struct kv *kv);

/* Writes to a deleted file succeed, so somebody has to look. If only the WAL is gone, its rows are
 * saved from memory. STATUS_NOT_FOUND: the database is gone. Log DB only; from any one thread. */
enum status kv_check_files(struct kv *kv, struct error *e);

/* Frees files that a read still held when their compaction ended; so does each kv_ingest(). */
enum status kv_remove_dead_files(struct kv *kv, struct error *e);

/* Another block_cache_bytes; by any thread. */
void kv_resize_cache(struct kv *kv, size_t bytes);

/* While they are held no compaction begins, asked for or not. A change writes some kilobytes. By
 * the thread that ingests. State DB only. */
enum status kv_hold_compactions(struct kv *kv, bool holds, struct error *e);

/* How long the thread that ingests should wait for each MiB, so that compactions keep up and never
 * need more than room: free bytes that they may take, negative if they have taken more. A second or
 * so at most; 0 while none runs. */
uint64_t kv_ingest_delay_us(struct kv *kv, int64_t room);

/* A copy that can be opened, in a directory that must not exist yet, by hard links where that is
 * possible. Whole and durable when it returns STATUS_OK. */
enum status kv_checkpoint(struct kv *kv, const char *path, struct error *e);

/* Figures for INFO and metrics. */
struct kv_stats {
    uint64_t rows_estimate;
    uint64_t disk_bytes;      /* of live files */
    uint64_t memory_bytes;    /* write buffers, indexes and filters */
    uint64_t cache_bytes;     /* blocks cached */
    uint64_t cache_bytes_max;
    uint64_t files;
    uint64_t compactions_pending;
    uint64_t compactions_running;
    bool background_error; /* a compaction or flush failed: the database accepts no more writes */
};
void kv_stats(struct kv *kv, struct kv_stats *stats, struct buf *text); /* text may be NULL */
/* For a loop: kv_stats() looks each file up. With more than KV_STATS_FRESH_FILES, disk_bytes leaves
 * out replaced files that readers still hold, and the memory of open files is that of the last
 * kv_stats() or kv_drop_range(). */
#define KV_STATS_FRESH_FILES 256
void kv_stats_at_once(struct kv *kv, struct kv_stats *stats);

#endif
