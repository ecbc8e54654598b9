/* kv_rocks_internal.h -- what the parts of RocksDB's databases share: kv_rocks.c (opening,
 * writing, rows by key), kv_rocks_walk.c (iterators), kv_rocks_ingest.c, kv_rocks_compactions.c and
 * kv_rocks_levels.c. */

#ifndef KV_KV_ROCKS_INTERNAL_H
#define KV_KV_ROCKS_INTERNAL_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

#include "kv/disk.h"
#include "kv/kv_backend.h"
#include "kv/kv_rocks_starts.h"
#include "kv/trash.h"
#include "kv/wal_fill.h"

#define ROCKS_INGEST_DIR "ingest" /* within the database's */

struct kv_rocks {
    struct kv base;
    struct disk *disk;
    char path[DISK_PATH_MAX];
    char damage_dir[DISK_PATH_MAX]; /* where damage is noted; "": nowhere */
    bool wal, read_only, holds_compactions;
    bool is_tight; /* compactions are kept small, for lack of disk space */
    size_t write_buffer_bytes;
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_cache_t *cache;
    rocksdb_readoptions_t *read_options, *memory_options;
    rocksdb_writeoptions_t *write_options;
    rocksdb_writebatch_t *batch;
    struct wal_fill fill; /* with WAL only */
    char seen_wal[32]; /* its name at the last kv_check_files() */
    struct trash *trash;  /* of a state that can be written */
    struct rocks_starts starts;
    pthread_rwlock_t brief_snapshots; /* each holds it for reading */
    atomic_uint iterators;
    atomic_uint successes;                  /* batches and ingests */
    atomic_uint errors, successes_at_error; /* in the background, as they were told last */
    atomic_uint_fast64_t reader_bytes;      /* of open tables, as they were measured last */
};

static inline struct kv_rocks *rocks_of(struct kv *kv)
{
    return container_of(kv, struct kv_rocks, base);
}

static inline const char *rocks_chars(struct bytes b)
{
    return b.data == NULL ? "" : b.data;
}

/* Takes RocksDB's error text, NULL = none, and frees it. */
enum status rocks_failed(const char *path, char *text, struct error *e);
/* The same of reading: damage of a state is noted for the next start. */
enum status rocks_read_failed(struct kv_rocks *k, char *text, struct error *e);

uint64_t rocks_property(struct kv_rocks *k, const char *name); /* 0 if there is none */
/* Adds the sizes of the directory's files with that suffix to *bytes. */
enum status rocks_bytes_in_files(struct kv_rocks *k, const char *suffix, uint64_t *bytes,
                                 struct error *e);

enum status rocks_get_with(struct kv_rocks *k, const rocksdb_readoptions_t *options,
                           struct bytes key, struct buf *value, struct error *e);
void rocks_snapshots_init(struct kv_rocks *k);
struct kv *rocks_snapshot(struct kv *kv, bool is_brief);
/* Until the brief ones that are open now are closed. */
void rocks_snapshots_wait(struct kv_rocks *k);

/* The ingests' part of struct kv_ops. */
enum status rocks_ingest(struct kv *kv, const struct kv_ingest *ingest, struct error *e);
/* A state did not open for lack of the table of that number. true: it was one of an ingest whose
 * sync failed, and the state is open now. */
bool rocks_open_with_last_ingest(struct kv_rocks *k, uint64_t missing);
/* At the opening: earlier builds left a state of one flush at sequence number 0. */
enum status rocks_leave_number_zero(struct kv_rocks *k, struct error *e);
enum status rocks_give_back(struct kv *kv, const struct kv_range *ranges, size_t count,
                            enum kv_pace pace, struct error *e);

/* Fits the number and the size of further compactions to the free space. */
void rocks_fit_compactions(struct kv_rocks *k);
uint64_t rocks_fitted(const struct kv_rocks *k, uint64_t bytes); /* what a usual size is now */
/* How many files must be ingested beneath one of the keys [first, last], so that it stays in level
 * 0; none where it may sink. At most KV_LEVELS. */
size_t rocks_spacers_needed(struct kv_rocks *k, struct bytes first, struct bytes last);
/* Their part of struct kv_ops. */
bool rocks_compact_step(struct kv *kv);
uint64_t rocks_compaction_bytes(struct kv *kv);
enum status rocks_hold_compactions(struct kv *kv, bool holds, struct error *e);
uint64_t rocks_ingest_delay_us(struct kv *kv, int64_t room);

/* The iterators' part of struct kv_ops. snapshot NULL: now. */
struct kv_iterator *rocks_iterate_at(struct kv_rocks *k, const rocksdb_snapshot_t *snapshot,
                                     struct kv_range range, enum kv_walk how);
bool rocks_first(struct kv_iterator *i);
bool rocks_last(struct kv_iterator *i);
bool rocks_seek(struct kv_iterator *i, struct bytes key);
bool rocks_seek_back(struct kv_iterator *i, struct bytes key);
bool rocks_next(struct kv_iterator *i);
bool rocks_prev(struct kv_iterator *i);
struct bytes rocks_key(const struct kv_iterator *i);
struct bytes rocks_value(const struct kv_iterator *i);
enum status rocks_iterator_status(const struct kv_iterator *i, struct error *e);
uint64_t rocks_passed(const struct kv_iterator *i);
void rocks_iterator_free(struct kv_iterator *i);

#endif
