/* keyspace.h -- databases of keys over the row cache: what is true of the whole state.
 *
 * Holds in memory what is read or changed at every request (applied position, clock, digest,
 * numbers and counters of databases); a system row gets it at each cut (cache_set_before_cut), so
 * that every flush carries the state of the moment it was cut at.
 *
 * Time is given, never read: keyspace_now() is the clock of the entry being applied, or the time
 * of the read being run. A key whose deadline is <= now is absent for everybody (ARCHITECTURE
 * §3.6). */

#ifndef KEYSPACE_KEYSPACE_H
#define KEYSPACE_KEYSPACE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "base/siphash.h"
#include "keyspace/access.h"
#include "keyspace/cache.h"
#include "keyspace/key_sizes.h"

#define DATABASES_DEFAULT 16
#define DATABASES_MAX 256
#define ORDINAL_MAX 4095 /* requests of one entry: a stamp has 12 bits for them */

enum type {
    TYPE_NONE = 0,
    TYPE_STRING = 1,
    TYPE_LIST = 2,
    TYPE_SET = 3,
    TYPE_ZSET = 4,
    TYPE_HASH = 5,
    TYPE_STREAM = 6,
    TYPE_ARRAY = 7,
};

/* "string", "list" ... as TYPE answers; "none" for TYPE_NONE. */
const char *type_name(enum type type);

struct keyspace;
struct prng;

/* Opens the state in cache (kept); reads the system rows. hash_key: equal on all nodes and for ever
 * (the cluster's id). */
struct keyspace *keyspace_open(struct cache *cache, const uint8_t hash_key[SIPHASH_KEY_SIZE]);
void keyspace_close(struct keyspace *k);
/* Reads the system rows again: the rows below were replaced by a snapshot's. */
void keyspace_reload(struct keyspace *k);
struct cache *keyspace_cache(struct keyspace *k);
const uint8_t *keyspace_hash_key(const struct keyspace *k);
/* From now on rows of keys leave out what follows from them; all nodes at the same entry. */
void keyspace_write_short_rows(struct keyspace *k, bool does);
/* Whether object_span.h is in force. */
void keyspace_delete_spans(struct keyspace *k, bool does);
/* Whether long members of sorted sets get smaller blocks and longer bounds (object_fences.c). */
void keyspace_split_long_rows(struct keyspace *k, bool does);
/* Whether writes, as reads, draw again when they meet a hole of hashes (object_random.c). */
void keyspace_draw_outside_holes(struct keyspace *k, bool does);

/* --- the applied position and the clock ------------------------------------------------------ */

struct applied {
    uint64_t index, term;
    uint64_t clock_ms; /* the log clock: of the last applied entry that carried one */
};
struct applied keyspace_applied(const struct keyspace *k);

/* The log clock of the entry being applied, also back. */
void keyspace_set_clock(struct keyspace *k, uint64_t clock_ms);

/* Entry index is about to be applied. now = max(clock_ms, log clock): never backwards. */
void keyspace_entry_begin(struct keyspace *k, uint64_t index, uint64_t term, uint64_t clock_ms);
/* Request ordinal (from 1) of it is about to run: its changes are stamped index << 12 | ordinal. */
void keyspace_request_begin(struct keyspace *k, uint32_t ordinal);
/* The entry counts as applied: a cut may follow. */
void keyspace_entry_end(struct keyspace *k);

/* A savepoint of rows, counters and digest (a script over its budget): cache_savepoint_*, and what
 * is kept here. Within one request; a script's lies within its EXEC's. */
void keyspace_savepoint_begin(struct keyspace *k);
void keyspace_savepoint_end(struct keyspace *k);
void keyspace_savepoint_roll_back(struct keyspace *k);
size_t keyspace_savepoint_bytes(const struct keyspace *k); /* cache_savepoint_bytes() */
size_t keyspace_savepoint_peak(const struct keyspace *k);  /* cache_savepoint_peak(); 0: none */

/* What an entry does with a key that is due. */
enum due_rule {
    DUE_GOES,      /* deletes it where it meets it */
    DUE_IS_HIDDEN, /* takes it for absent */
    DUE_STAYS,     /* it is there: another server says when it goes */
};
void keyspace_set_due(struct keyspace *k, enum due_rule rule);
/* Whether a deadline that is given now has come already. */
bool keyspace_is_past(const struct keyspace *k, int64_t deadline_ms);

/* Counts what commands look at and change: an element or a key each 1, a string 1 per
 * TOUCHED_BYTES. It follows from commands and state alone, so scripts are charged for it. */
#define TOUCHED_BYTES 4096
void keyspace_touch(struct keyspace *k, uint64_t count);
uint64_t keyspace_touched(const struct keyspace *k);
/* For a shortcut, which must be charged as the way that older versions take. */
void keyspace_set_touched(struct keyspace *k, uint64_t touched);

/* Whether what is opened from now on counts as used, and what is kept of that on this node alone:
 * for OBJECT IDLETIME and FREQ (access.h). */
void keyspace_note_use(struct keyspace *k, enum access_kept kept, bool counts);
struct access *keyspace_access(struct keyspace *k);
/* Whether the keys that reads use are listed from now on (read_keys.h). Returns the list, which the
 * caller empties, or NULL. */
struct read_keys *keyspace_list_reads(struct keyspace *k, bool lists);
/* Of about so many keys (access_resize()). */
void keyspace_remember_uses(struct keyspace *k, uint64_t keys);

/* Keys that this node's clients read: INFO's keyspace_hits and keyspace_misses. */
struct key_lookups {
    uint64_t hits, misses;
};
/* Whether what is opened from now on counts among them. */
void keyspace_count_lookups(struct keyspace *k, bool counts);
void keyspace_count_lookup(struct keyspace *k, bool is_there);
struct key_lookups keyspace_lookups(const struct keyspace *k);
void keyspace_set_lookups(struct keyspace *k, struct key_lookups lookups);
/* From now on object_open() calls missed() for a key that is not there, with the name as it was
 * given. It may open no key. NULL: no more. */
typedef void keyspace_missed(void *context, struct bytes name);
void keyspace_report_misses(struct keyspace *k, keyspace_missed *missed, void *context);

/* cache_turn(), and frees what large requests have left. No object may be open. */
void keyspace_turn(struct keyspace *k);

/* A read runs at now_ms (>= the log clock) and may not change rows until keyspace_read_end(): a put
 * or del in between panics. May stand inside an entry too (a read that rides in a log batch). */
void keyspace_read_begin(struct keyspace *k, uint64_t now_ms);
void keyspace_read_end(struct keyspace *k);
/* A read for code that may run within one: it begins one only if none is open, and returns whether
 * it did. */
bool keyspace_look_begin(struct keyspace *k);
void keyspace_look_end(struct keyspace *k, bool has_begun);
bool keyspace_is_read_only(const struct keyspace *k);

uint64_t keyspace_now(const struct keyspace *k);
uint64_t keyspace_stamp(const struct keyspace *k); /* of the running request */

/* True when the read that just ran met keys due by its time whose deadline lies behind the log
 * clock: the reader has to wait for an expiry entry (ARCHITECTURE §3.2 step 6). The keys met are
 * appended to *names, each as be32 internal db, be32 size, bytes, at most MET_DUE_MAX of them.
 * Reset by read_begin. names may be NULL. */
#define MET_DUE_MAX 1024
bool keyspace_met_due(const struct keyspace *k, struct buf *names);

/* --- databases -------------------------------------------------------------------------------- */

uint32_t keyspace_database_count(const struct keyspace *k);
void keyspace_set_database_count(struct keyspace *k, uint32_t count); /* more, to DATABASES_MAX */
/* The internal number of database db (0 .. count-1): what rows carry, what SWAPDB exchanges. */
uint32_t keyspace_database_number(const struct keyspace *k, uint32_t db);
uint64_t keyspace_size(const struct keyspace *k, uint32_t db);    /* DBSIZE */
uint64_t keyspace_expires(const struct keyspace *k, uint32_t db); /* keys with a deadline */
uint64_t keyspace_timed(const struct keyspace *k, uint32_t db);   /* hashes with such fields */
uint64_t keyspace_key_count(const struct keyspace *k);            /* of all dbs */
uint64_t keyspace_used_bytes(const struct keyspace *k);           /* logical bytes of all dbs */
/* Whether the databases take more than maxmemory bytes (0: no bound). An empty state takes some
 * too, so that a bound of 1 refuses the first key. */
#define KEYSPACE_BASE_BYTES 2
bool keyspace_is_full(const struct keyspace *k, uint64_t maxmemory);
/* How many keys of a type have each size (key_sizes.h); false: none. */
bool keyspace_sizes(const struct keyspace *k, uint32_t db, enum type type,
                    uint64_t keys[static KEY_SIZE_BINS]);
/* false: an older build wrote the state, and only so many keys are counted yet. */
bool keyspace_sizes_are_counted(const struct keyspace *k, uint64_t *counted);
/* Of the slots from first to last, due keys included. false: they are not counted yet, likewise. */
bool keyspace_slot_keys(const struct keyspace *k, uint32_t db, uint32_t first, uint32_t last,
                        struct slot_keys *counts);
/* In ms, of the keys that have one; 0: none has, or they are not counted yet. */
uint64_t keyspace_mean_deadline(const struct keyspace *k, uint32_t db);
/* Goes on counting, between two entries: so many rows. */
void keyspace_count_sizes(struct keyspace *k, uint64_t rows);
void keyspace_swap(struct keyspace *k, uint32_t a, uint32_t b);
uint64_t keyspace_flush(struct keyspace *k, uint32_t db); /* buries it; returns its former size */
/* Each flush of a database with keys uses up an internal number. None can be used again: rows of a
 * flushed database stay until each node has purged them, at a time of its own. */
bool keyspace_has_numbers_left(const struct keyspace *k);

/* The next number of the replicated counter, for objects' versions; never the same twice. */
uint64_t keyspace_next_version(struct keyspace *k);

/* Rows of other layers (waiters "W", parts "P", scripts "L", functions "F", ACL "A"), so that the
 * digest knows of them. Read them by cache_get() and cursors. */
void keyspace_row_put(struct keyspace *k, struct bytes key, struct bytes value);
void keyspace_row_del(struct keyspace *k, struct bytes key);

/* cache_ask() for the row of a key; cache_bring() comes next. */
uint32_t keyspace_ask(struct keyspace *k, uint32_t db, struct bytes name);
/* The same for an element of a set, hash or sorted set, there with the place of its score, too, if
 * that is not NULL. Changes *asked, which is its key's, to the element's; false: as far as one can
 * see, it has no row of its own. */
bool keyspace_ask_element(struct keyspace *k, struct bytes element, const double *score,
                          uint32_t *asked);
/* And from a member of a sorted set, whose row has come, on to the row of the score that it has. */
void keyspace_ask_old_score(struct keyspace *k, struct bytes member, uint32_t asked);

/* Told the rows that the store may have and memory does not, before they are needed. Borrowed. */
struct missing_rows {
    void (*tell)(void *context, struct bytes row_key);
    void *context;
};
struct element_names {
    const struct bytes *first; /* and every step-th behind it */
    uint32_t count, step;
    bool with_deadlines; /* of fields, where the hash has any */
};
/* The row of a key, by its internal database number; if that is there, those of elements. */
void keyspace_tell_missing(struct keyspace *k, uint32_t number, struct bytes name,
                           struct element_names elements, const struct missing_rows *missing);
/* Only the store can tell whether there is such a key. */
bool keyspace_lacks(struct keyspace *k, uint32_t db, struct bytes name);
/* A key that was asked for, once it has come, most likely has rows of its own. */
bool keyspace_seems_in_rows(struct keyspace *k, uint32_t asked);
/* A walk over the elements or chunks of a key, whose row this reads, or over the keys of db, may
 * come to rows that only the disk has. Not said where walks have passed many deleted rows: who
 * walks there without knowing of them (gaps.h) would pass them all again. */
bool keyspace_walk_may_be_cold(struct keyspace *k, uint32_t db, struct bytes name);
bool keyspace_walk_of_keys_may_be_cold(struct keyspace *k, uint32_t db);
/* The same of a write's walk in a collection of at most bytes_max. Said only while the key is as
 * the last flush left it: the writes since then decide where this one goes. */
bool keyspace_write_may_be_cold(struct keyspace *k, uint32_t db, struct bytes name,
                                uint64_t bytes_max);
/* The same for one that goes to rows which those writes have mostly left alone. knows_start: it
 * begins behind the deleted rows. */
bool keyspace_old_rows_may_be_cold(struct keyspace *k, uint32_t db, struct bytes name,
                                   bool knows_start);

/* Where a consumer of a large queue goes on in the store's rows [lower, upper). Borrowed. */
struct queue_place {
    struct bytes lower, upper, key;
    enum direction direction;
    uint64_t consumer; /* among those of these rows */
};
struct queue_watch {
    void (*tell)(void *context, const struct queue_place *place);
    void *context;
};
/* It is told from within commands (object_read_ahead()), and must not use the keyspace. */
void keyspace_watch_queues(struct keyspace *k, struct queue_watch watch);

/* --- walks ------------------------------------------------------------------------------------ */

/* pos = slot:14 | siphash:38, 52 bits: where the name stands in the order of keys and SCAN. */
uint64_t keyspace_position(const struct keyspace *k, struct bytes name);
#define KEYSPACE_SLOT_SHIFT 38 /* of a position: its slot */
struct bytes keyspace_tag(struct bytes name); /* within its first braces; empty: it has none */
uint32_t keyspace_slot(struct bytes name); /* CRC16 of the name or its {tag}, as Redis Cluster */

struct key_cursor {
    struct keyspace *keyspace;
    uint32_t db;
    struct cache_cursor rows;
    struct bytes row; /* of the key that was given last */
    uint64_t loads_mark;
};
/* All keys of db that are not due, by (pos, name), from position from on. Each step is a
 * cache_drop_loads(): close before it what was opened since the walk began. */
void keyspace_walk(struct keyspace *k, struct key_cursor *cursor, uint32_t db, uint64_t from);
bool key_cursor_next(struct key_cursor *cursor, struct bytes *name, uint64_t *position,
                     enum type *type);
/* A reader's walk ends behind about so many rows, deleted and due ones too; then key_cursor_next()
 * returns false, and this tells from where to go on. An entry's walk does not: all nodes give the
 * same. */
void key_cursor_set_steps(struct key_cursor *cursor, uint64_t steps_max);
bool key_cursor_is_paused(const struct key_cursor *cursor, uint64_t *position);
void key_cursor_close(struct key_cursor *cursor);

/* The slot of a random key, by one number of chance. Its keys are 0 where that is not known. Nodes
 * differ in that, so it is for reads alone. */
struct slot_keys keyspace_random_slot(const struct keyspace *k, uint32_t db, struct prng *chance);

struct key_draw {
    struct prng *chance;
    uint64_t steps_max;    /* of a reader, see key_cursor_set_steps(); 0: any number */
    struct slot_keys slot; /* keyspace_random_slot(), or zeros */
    bool enters_tags;      /* without a slot: a key with a {tag} is drawn again in its own */
};

/* A random key that is not due, appended to *name. Evenly drawn up to 1024 keys; above, nearly so
 * with a slot or for names without a {tag}. STATUS_NOT_FOUND: there is none. STATUS_BUSY: none was
 * found within steps_max. */
enum status keyspace_random_key(struct keyspace *k, uint32_t db, struct key_draw how,
                                struct buf *name);

/* --- system rows ------------------------------------------------------------------------------ */

/* Small named rows ("S" name): settings, origins, digests. Borrowed until the row changes. The name
 * "applied" is the keyspace's own. */
bool keyspace_system_get(struct keyspace *k, struct bytes name, struct bytes *value);
void keyspace_system_put(struct keyspace *k, struct bytes name, struct bytes value);
void keyspace_system_del(struct keyspace *k, struct bytes name);

/* Replicated settings (ARCHITECTURE §5 rule 4) as rows "S" "setting:" name; absent = default, which
 * the caller knows. The version changes whenever any setting does, so parsed copies can be kept. */
bool keyspace_setting(struct keyspace *k, const char *name, struct bytes *value);
void keyspace_set_setting(struct keyspace *k, const char *name, struct bytes value);
uint64_t keyspace_settings_version(const struct keyspace *k);

/* The running hash of all rows that commands have written, system rows and purges left out
 * (ARCHITECTURE §5 rule 8). */
uint64_t keyspace_digest(const struct keyspace *k);

/* Changes a bit of the key's row behind the digest's back, as a fault of memory or disk would: for
 * tests of the self-check. false: there is no such key. */
bool keyspace_damage(struct keyspace *k, uint32_t db, struct bytes name);

#endif
