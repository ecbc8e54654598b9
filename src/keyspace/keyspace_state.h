/* keyspace_state.h -- inside the keyspace: what it holds in memory. Only files of this folder
 * include this. */

#ifndef KEYSPACE_KEYSPACE_STATE_H
#define KEYSPACE_KEYSPACE_STATE_H

#include "base/encode.h"
#include "base/panic.h"
#include "keyspace/expire.h"
#include "keyspace/front.h"
#include "keyspace/grave_survey.h"
#include "keyspace/key_sizes.h"
#include "keyspace/keyspace.h"
#include "keyspace/meta.h"
#include "keyspace/read_keys.h"

struct database {
    uint32_t number;
    uint64_t size, expires, used_bytes;
    uint64_t timed; /* hashes of which a field has a deadline */
};

/* What a savepoint restores. */
struct counters {
    uint64_t digest;
    uint64_t next_version;
    uint32_t next_number;
    uint32_t database_count;
    uint64_t graves; /* not stored: G rows are counted at the start */
    /* Not stored. No key has a version below it, and all of flushed databases do; 0: not known. */
    uint64_t dead_versions;
    uint64_t flushed_bytes; /* not stored: of databases flushed since the purge last left one */
    struct database databases[DATABASES_MAX];
};

/* Up to the last database that is there. */
static inline size_t counters_size(const struct counters *n)
{
    return offsetof(struct counters, databases) + n->database_count * sizeof(n->databases[0]);
}

/* On their way through the purge (graveyard.c). */
struct graves {
    struct buf listed;       /* struct grave each */
    bool has_unlisted;       /* there may be others */
    struct buf search_place; /* where the search for those goes on; empty: none is under way */
    struct grave in_hand;    /* size 0: none */
    struct buf place;        /* where its walk goes on */
    struct buf stored;       /* struct grave each: the store may have rows of them */
    struct buf stored_place; /* where the survey of the first goes on */
    struct buf found;        /* by the last survey, and not purged yet */
};

/* What reads have counted of a large hash, kept true while its fields are deleted in portions. */
#define DUE_COUNTS 16
struct due_count {
    uint64_t version; /* 0: of none */
    uint64_t until;   /* count fields have a deadline up to it, */
    uint64_t latest;  /* and none of them one after this */
    uint64_t count;
};

struct keyspace {
    struct cache *cache;
    uint8_t hash_key[SIPHASH_KEY_SIZE];
    struct applied applied;
    struct counters now_counters;
    struct {
        struct counters counters;
        size_t expired_size, size_changes;
        uint64_t fields_expired;
        struct buf fronts[FRONTS]; /* before they rose; empty: they have not */
    } saved[CACHE_SAVEPOINTS_MAX]; /* at each savepoint */
    uint32_t savepoint_count;

    bool in_entry;
    uint64_t entry_index, entry_term;
    uint64_t now, stamp;
    uint64_t touched; /* see keyspace_touch() */
    uint32_t join_walks; /* that are open (object_join.c) */
    struct access *access;
    struct read_keys *read_keys; /* NULL: they are not listed */
    bool notes_use, counts_lookups;
    struct key_lookups lookups;
    keyspace_missed *missed; /* NULL: misses are not reported */
    void *missed_context;
    bool writes_short_rows, deletes_spans, splits_long_rows, draws_outside_holes;

    const struct missing_rows *probe; /* from object_probe_begin() to its end; else NULL */
    struct queue_watch queue_watch;
    bool is_reading;
    enum due_rule due_rule;
    uint64_t log_clock; /* while reading: a key due by it needs no waiting */
    uint64_t now_before_read;
    struct buf met;
    uint32_t met_count;

    uint64_t settings_version;
    struct buf expired; /* what, le32 selected db, le32 size, name: of what was found due */
    struct buf key;     /* of system rows */
    struct buf item_key; /* of an item row */
    struct buf scratch;  /* a payload on its way into its own row; a joined subkey */

    struct buf fronts[FRONTS];
    bool front_is_deadline; /* at FRONT_DEADLINES is a row of a database that is there */
    uint64_t deadlines_set; /* expire_deadlines_set() */
    uint64_t deadlines_searched; /* the same at the last expire_next_deadline() */
    bool search_goes_on;
    uint64_t fields_expired; /* expire_fields_gone() */
    struct due_count due_counts[DUE_COUNTS]; /* the last used first */

    struct key_sizes sizes;

    struct graves graves;
    uint64_t purged_graves; /* since it was opened; of this node alone */
    uint64_t mortal_rows;   /* graveyard_rows_written() */
};

#define APPLIED_ROW "Sapplied"
#define SIZES_ROW "Ssizes"
#define SLOTS_ROW "Sslots"
/* false: no such row was ever written. */
bool keyspace_decode_applied(struct bytes row, struct applied *applied, struct counters *n);

/* The database of an internal number; NULL: it was flushed. */
struct database *keyspace_database_of(struct keyspace *k, uint32_t number, uint32_t *selected);

/* As cache_put_space, but the digest does not know yet: call keyspace_digest_add() when filled. */
uint8_t *keyspace_row_space(struct keyspace *k, struct bytes key, size_t value_size);
void keyspace_digest_add(struct keyspace *k, struct bytes key, struct bytes value);
/* cache_del_rows(), with the digest. */
void keyspace_rows_del(struct keyspace *k, struct bytes from, struct bytes to, uint64_t count);

/* A key is due at the keyspace's time. Reads note it (keyspace_met_due). */
static inline bool deadline_is_due(const struct keyspace *k, uint64_t deadline)
{
    return deadline != 0 && deadline <= k->now && k->due_rule != DUE_STAYS;
}
void keyspace_note_due(struct keyspace *k, uint32_t db, struct bytes name, uint64_t deadline);
/* The same without a key: the entry only takes the log clock past the deadline. */
static inline void keyspace_await_clock(struct keyspace *k, uint64_t deadline)
{
    keyspace_note_due(k, DUE_NO_KEY, BYTES_NONE, deadline);
}

/* The rows of the expiry index: of each key that is due once, or has a field that is, the first
 * time. meta_row_key: db, pos and name are the same bytes there. */
struct bytes expire_index_key(struct buf *key, uint64_t deadline, struct bytes meta_row_key);
void expire_index_put(struct keyspace *k, uint64_t deadline, struct bytes meta_row_key);
void expire_index_del(struct keyspace *k, uint64_t deadline, struct bytes meta_row_key);
void expire_note_deleted(struct keyspace *k, uint32_t selected, struct bytes name,
                         enum expired what);

/* The row of a key, in memory of k until the next call. */
struct bytes keyspace_row_key(struct keyspace *k, uint32_t db, struct bytes name);
/* The same, by the internal number of its database. */
struct bytes keyspace_row_key_in(struct keyspace *k, uint32_t number, struct bytes name);

/* A walk of a whole table will go on from the cursor: readers fetch what follows. */
void keyspace_read_ahead(struct keyspace *k, const struct cache_cursor *cursor);

/* Buries what was reached by a number that nobody uses any more. count: for the digest; rows: by
 * grave_rows(). */
void grave_bury_version(struct keyspace *k, uint64_t version, uint64_t count, uint64_t rows);
/* d: as it was; another has taken its place. */
void grave_bury_database(struct keyspace *k, const struct database *d);
void graves_load(struct keyspace *k);
void graves_clear(struct graves *all);

/* The row of fronts, for a cut; and as the state has them that was just opened. */
void fronts_store(struct keyspace *k);
void fronts_load(struct keyspace *k);
/* Of the savepoint that was the innermost, and is not counted any more. */
void fronts_savepoint_end(struct keyspace *k, bool rolls_back);

/* Keys are borrowed from the row; false: it does not belong to the state of this applied index. */
#define FRONTS_ROW "Sfronts"
bool fronts_decode(struct bytes row, uint64_t applied_index, struct bytes keys[static FRONTS]);

#endif
