/* object.h -- one key: its meta row, and its value as a string or as an ordered map.
 *
 * An object is opened, changed, and written back by object_save(), which stamps it; deadline, count
 * and sizes are kept by the functions below, never by commands. Bytes handed out are borrowed until
 * the next change of the object or the end of the request. Disk errors do not return.
 *
 * Collections have two forms that commands cannot tell apart: packed in the meta row (up to 128
 * elements and 4 KiB) or rows of their own (ARCHITECTURE §6.3). */

#ifndef KEYSPACE_OBJECT_H
#define KEYSPACE_OBJECT_H

#include "base/prng.h"
#include "keyspace/keyspace.h"

/* As OBJECT ENCODING names them; says nothing of how we store. One byte of the meta row. */
enum encoding {
    ENCODING_RAW,
    ENCODING_INT,
    ENCODING_EMBSTR,
    ENCODING_LISTPACK,
    ENCODING_QUICKLIST,
    ENCODING_INTSET,
    ENCODING_HASHTABLE,
    ENCODING_SKIPLIST,
    ENCODING_STREAM,
    ENCODING_SLICED_ARRAY,
};
const char *encoding_name(enum encoding encoding);

/* Spaces: the ordered maps within one object. */
enum space {
    SPACE_CHUNK = 1, /* string: chunk number -> bytes */
    SPACE_FIELD,     /* hash: field -> value */
    SPACE_MEMBER,    /* set: member -> nothing; zset: member -> score */
    SPACE_SCORE,     /* zset: (ordered score, member) -> nothing */
    SPACE_ELEMENT,   /* list: position -> value; array: index -> value */
    SPACE_ENTRY,     /* stream, and its groups: */
    SPACE_NODE,
    SPACE_GROUP,
    SPACE_PENDING,
    SPACE_PENDING_BY_CONSUMER,
    SPACE_CONSUMER,
    SPACE_CONSUMER_NAME,
    SPACE_DEADLINE,  /* hash: field -> deadline, of fields that have one */
    SPACE_DUE,       /* hash in rows: (deadline, field) -> nothing */
    SPACE_FENCE,     /* zset in rows: between which scores how many members lie, */
    SPACE_FENCE_COUNT,
    SPACE_PRODUCER,  /* stream: ids of producers, */
    SPACE_PRODUCED,
    SPACE_PRODUCED_TURN,
    SPACE_PENDING_BY_TIME, /* and what is pending in a group by the time of its delivery */
};

/* Each change copies and digests a packed object. Another limit needs a feature level. */
#define OBJECT_PACKED_COUNT 128 /* elements of a packed map, */
#define OBJECT_PACKED_BYTES 4096 /* and its size, unless packed_max_bytes was raised */
#define OBJECT_PACKED_BYTES_MAX (1 << 20)
#define OBJECT_WHOLE_STRING_MAX ((size_t)64 * 1024) /* in its key's row after it was set */
#define OBJECT_FIELDS_MAX 96 /* bytes of a type's own fields in the meta row (stream ids ...) */

struct object {
    struct keyspace *keyspace;
    uint32_t db;         /* internal number */
    uint32_t selected;   /* 0 .. 15 */
    struct bytes name;   /* borrowed from the request */
    enum type type;      /* TYPE_NONE: not there */
    enum encoding encoding;
    uint64_t stamp;      /* of the last change */
    uint64_t deadline;   /* ms since 1970, 0 = none */
    uint64_t size_bytes; /* logical, as MEMORY USAGE tells; brought up to date by object_save() */
    uint64_t version;    /* names the item rows; 0 = packed, or a string in the meta row */
    uint64_t count;      /* elements; of a string in chunks: its length */
    uint64_t items_bytes; /* logical bytes of its item rows */
    uint8_t fields[OBJECT_FIELDS_MAX]; /* type's own, fixed size per type */
    uint8_t fields_size;
    struct bytes packed; /* string value or packed map: borrowed from the row, a request, scratch */
    struct buf scratch;  /* the packed bytes once they have changed; owned */
    struct buf text;     /* a long string put together, for object_string(); owned */
    struct buf patch;    /* of commands: what was changed since the last save, or empty; owned */
    uint64_t old_deadline, old_earliest, old_size_bytes; /* as the row in the store says */
    uint64_t old_count; /* elements, or the length of a string, */
    uint8_t old_type;   /* of the same row; TYPE_NONE: there is none */
    uint32_t packed_max_bytes; /* may be raised between open and put (*-max-listpack-value) */
    bool existed, dirty;
    bool packed_in_row;  /* packed lies in this key's own row */
    bool hides_due;      /* fields that are due are here still, but nobody may see them */
    bool earliest_is_old; /* the field with the earliest deadline has lost it */
    uint32_t row_key_size;
    uint8_t *row_key_large; /* NULL: it is in row_key_small */
    uint8_t row_key_small[96];
};

/* --- opening and closing ---------------------------------------------------------------------- */

/* Looks name up in database db (0 .. 15). True when it is there and not due; else o is an absent
 * object that object_create() can bring to life. In apply, the rows of a due key are deleted first,
 * and the fields of a hash that are due, told by keyspace_take_expired() (expire.h); a reader does
 * not see them. Close every opened object, found or not. */
bool object_open(struct keyspace *k, uint32_t db, struct bytes name, struct object *o);
/* The key counts as used if opening it would, but is not looked up: also if there is none. */
void object_note_use(struct keyspace *k, uint32_t db, struct bytes name);
/* As object_open(), of the key that the cursor just gave, to be closed before its next step. For a
 * reader the row is not read again, and not kept. */
bool object_open_walked(const struct key_cursor *cursor, struct bytes name, struct object *o);

/* How large a key is, by its row in memory, even if it is due. Empty if memory lacks the row, or
 * the key is a packed collection. */
struct object_extent {
    uint64_t bytes, count; /* of a string both are its size */
    bool is_string;
};
struct object_extent object_peek_extent(struct keyspace *k, uint32_t db, struct bytes name);

/* Opens a key that memory has and whose elements or chunks are rows; false: it is no such, and
 * nothing is to be ended. Until the end, object_get() and object_string_range() do not read the
 * store: a row that memory lacks is told to missing, if that is not NULL, and seems not to be
 * there. No walks, no changes. */
bool object_probe_begin(struct keyspace *k, uint32_t db, struct bytes name,
                        const struct missing_rows *missing, struct object *o);
void object_probe_end(struct object *o);
/* Within a probe: as object_get(), but a row that memory lacks is not told. */
bool object_peek(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value);
/* Within a probe: only the store can tell whether there is such an element. */
bool object_lacks(struct object *o, uint8_t space, struct bytes subkey);

/* An absent object becomes an empty one of type: no deadline, packed. */
void object_create(struct object *o, enum type type, enum encoding encoding);

/* Whatever o was, it becomes an empty one of type without a deadline, to be saved or deleted. Until
 * then what was there can still be read by another object, opened before. */
void object_replace(struct object *o, enum type type, enum encoding encoding);

/* Writes the meta row (stamped) and the expiry index. An empty collection is deleted instead (but a
 * stream may be empty). */
void object_save(struct object *o);
/* Deletes the key in the time of one row: its items go to the graveyard. o is absent then. */
void object_delete(struct object *o);
/* Moves the key, value and deadline, to (db, name) as one row; what was there is deleted first. */
void object_rename(struct object *o, uint32_t db, struct bytes name);
/* Writes a copy of o, deadline included, under (db, name), which is absent. */
void object_copy(struct object *o, uint32_t db, struct bytes name);
/* Walks all its rows and keeps none. false: goes_on, asked before each, has ended that. */
bool object_scan_rows(const struct object *o, bool (*goes_on)(void *context), void *context);
void object_close(struct object *o);

/* 0 takes the deadline off. Takes effect with object_save(). */
void object_set_deadline(struct object *o, uint64_t deadline_ms);

/* Seconds since the key was used, or how often (0 to 255), as far as this node saw (access.h). */
uint64_t object_use(const struct object *o, enum access_kept kept);
void object_set_use(struct object *o, enum access_kept kept, uint64_t value);

/* --- strings ---------------------------------------------------------------------------------- */

size_t object_string_size(const struct object *o);
/* The whole value; of a long one put together in memory of the object. */
struct bytes object_string(struct object *o);
/* For numbers: one above OBJECT_WHOLE_STRING_MAX is not read, and seems empty. */
struct bytes object_string_if_short(struct object *o);
/* One of another size is not read. */
bool object_string_equals(struct object *o, struct bytes value);
/* count bytes from offset on, cut at the end of the value. */
struct bytes object_string_range(struct object *o, size_t offset, size_t count);
/* The same bytes, which all lie within the value, behind those of out. */
void object_string_append(struct object *o, size_t offset, size_t count, struct buf *out);
/* Scripts pay for count bytes as if they had been read (keyspace_touch()). */
void object_string_charge(struct object *o, size_t count);
/* Replaces the value, whatever o was (absent, another type); the deadline stays. The encoding is
 * chosen as Redis's tryObjectEncoding does. value is borrowed until object_save(). */
void object_set_string(struct object *o, struct bytes value);
/* Overwrites from offset on, growing with zeros; touches only the chunks it must. Encoding raw. */
void object_write_string(struct object *o, size_t offset, struct bytes value);

/* --- ordered maps -----------------------------------------------------------------------------
 *
 * Order of a space: SPACE_FIELD and SPACE_MEMBER by hash in rows, packed by insertion (an intset's
 * by number, a zset's by score); all others by the bytes of the subkey, so numbers in subkeys are
 * big-endian. Subkeys are given and taken plain: the hash in a row's key is the map's own business.
 *
 * Zsets: only SPACE_MEMBER is written, member -> score (be64 of score_to_order()); SPACE_SCORE
 * (the same 8 bytes, then the member -> nothing) follows by itself and is only read. A seek by
 * score takes its 8 bytes: FORWARD from order(min); BACKWARD from order(max) + 1, which may give an
 * empty member of that next score: check the bounds.
 *
 * count: elements of SPACE_FIELD, _MEMBER, _ELEMENT and _ENTRY. subkey and value may be borrowed
 * from the object itself.
 *
 * Fields may have deadlines: a put keeps a field's, a del takes it along. SPACE_DEADLINE and
 * SPACE_DUE are not for commands. */
bool object_get(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value);
/* For one of any number of look-ups, as cache_glance(): value is borrowed until the next call on
 * any object. Not for a hash's fields. */
bool object_glance(struct object *o, uint8_t space, struct bytes subkey, struct bytes *value);
/* object_glance() in SPACE_MEMBER, quicker if o is packed, or the members come from a walk of
 * another large object. o must not change or move until the end. A join begins as { 0 }. */
struct object_join {
    struct join_walk *walk;
    struct packed_index *index;
    uint64_t misses, searches;
};
bool object_join_get(struct object *o, struct object_join *j, struct bytes member,
                     struct bytes *value);
void object_join_end(struct object *o, struct object_join *j);
/* true = the subkey is new; object_put_new(): it is known to be new, nobody looks */
bool object_put(struct object *o, uint8_t space, struct bytes subkey, struct bytes value);
void object_put_new(struct object *o, uint8_t space, struct bytes subkey, struct bytes value);
bool object_del(struct object *o, uint8_t space, struct bytes subkey); /* true = it was there */
/* It is known to be there with this value, nobody looks. Not for a hash's fields. */
void object_del_known(struct object *o, uint8_t space, struct bytes subkey, struct bytes value);
/* A zset's member by the subkey that a walk of SPACE_SCORE gave: its row is not read. */
void object_del_scored(struct object *zset, struct bytes scored);
/* By such a subkey too: who looks the member up next need not read the store. */
void object_know_member(struct object *zset, struct bytes scored);
/* As cache_ask() and cache_bring(), for rows of elements. */
void object_ask(struct object *o, uint8_t space, struct bytes subkey);
void object_bring(struct object *o);
uint64_t object_count(const struct object *o);
static inline bool object_is_packed(const struct object *o) { return o->version == 0; }

/* The deadline of a field that is there; 0: none, or takes it off. */
uint64_t object_field_deadline(struct object *o, struct bytes field);
void object_set_field_deadline(struct object *o, struct bytes field, uint64_t deadline_ms);

struct object_cursor {
    struct object *object;
    uint8_t space;
    enum direction direction;
    bool packed;
    struct cache_cursor rows;
    /* packed: a copy of the image where it could change, and where its elements begin */
    struct buf image;
    struct bytes borrowed;
    uint32_t count, next, offsets[OBJECT_PACKED_COUNT + 1];
    uint64_t hash;
};
/* Elements of space in order from subkey from on (empty: from the first, or the last); in an order
 * that is not of subkeys, from that very subkey on, if it is there. The object may be changed
 * meanwhile: elements put or deleted after object_seek() may be given or not, the others are. What
 * was given is borrowed until the next step, whatever is changed. */
void object_seek(struct object *o, struct object_cursor *cursor, uint8_t space, struct bytes from,
                 enum direction direction);
bool object_next(struct object_cursor *cursor, struct bytes *subkey, struct bytes *value);
/* From now on a value is borrowed only until its element changes, which saves a copy. */
void object_cursor_lend(struct object_cursor *cursor);
/* As count steps, for which there are elements; returns the last one's subkey. */
struct bytes object_skip(struct object_cursor *cursor, uint64_t count);
/* Passes up to count elements before the next one whose value is wanted, as far as that is quicker
 * than steps, and is charged as those. Returns how many: on each node another number. */
uint64_t object_leap_to(struct object_cursor *cursor, uint64_t count, struct bytes wanted);
void object_cursor_close(struct object_cursor *cursor);
/* So many elements from this one on are about to be looked up. If memory lacks the first, one walk
 * brings them all. Nothing but the time depends on it. */
void object_load(struct object *o, uint8_t space, struct bytes from, enum direction direction,
                 uint64_t count);
/* The object is a queue, whose next commands will most likely go on from this subkey, or from where
 * the cursor stands: a reader may go ahead. Nothing but the time depends on it.
 * consumer: a number for each who has a place of its own there. */
void object_read_ahead(struct object *o, uint8_t space, struct bytes from, enum direction direction,
                       uint64_t consumer);
void object_cursor_read_ahead(const struct object_cursor *cursor, uint64_t consumer);

/* Within a probe: looks up the fences that count member at this ordered score. false: one of them
 * is lacking. */
bool object_probe_fences(struct object *zset, struct bytes score, struct bytes member);
/* How many elements of a zset's SPACE_SCORE come before subkey. */
uint64_t object_rank(struct object *o, uint8_t space, struct bytes subkey);
/* A cursor in front of the index-th element; but in SPACE_SCORE by a walk from the nearer end. */
void object_seek_index(struct object *o, struct object_cursor *cursor, uint8_t space,
                       uint64_t index, enum direction direction);
/* HSCAN, SSCAN, ZSCAN of maps in rows, packed ones are given whole. FORWARD from hash on, 52 bits;
 * the hash of what object_next() gave, or where it paused (key_cursor_set_steps()). */
void object_seek_hash(struct object *o, struct object_cursor *cursor, uint8_t space, uint64_t hash);
uint64_t object_cursor_hash(const struct object_cursor *cursor);
void object_cursor_set_steps(struct object_cursor *cursor, uint64_t steps_max);
bool object_cursor_is_paused(const struct object_cursor *cursor);

/* Of SPACE_FIELD or SPACE_MEMBER (o is not empty): evenly drawn up to 1024 elements; above, one of
 * the 64 behind a random hash. Borrowed until the next call. */
void object_random(struct object *o, uint8_t space, struct prng *chance, struct bytes *subkey,
                   struct bytes *value);
/* For the price of one such draw, eight on average, perhaps none: some of those in a random stretch
 * of hashes, each with the same chance. o has more than 512 elements. What was given may be
 * deleted. */
struct object_sample {
    struct object_cursor cursor;
    struct prng chance;
    uint64_t from, hashes;
};
void object_sample_begin(struct object *o, uint8_t space, struct prng *chance,
                         struct object_sample *s);
bool object_sample_next(struct object_sample *s, struct bytes *subkey, struct bytes *value);
void object_sample_end(struct object_sample *s);

/* A score (no NaN) as a number whose unsigned order is that of scores. -0 is before 0. */
uint64_t score_to_order(double score);
double score_from_order(uint64_t order);

#endif
