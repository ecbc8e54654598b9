/* expire.h -- keys, and fields of hashes, whose deadline has come (ARCHITECTURE §3.6). */

#ifndef KEYSPACE_EXPIRE_H
#define KEYSPACE_EXPIRE_H

#include "base/encode.h"
#include "keyspace/keyspace.h"

struct object;

/* The earliest deadline of any key or field up to until_ms, 0 when there is none, or none was found
 * yet. To be asked now and then on every node: expire_due() begins where this came to. */
uint64_t expire_next_deadline(struct keyspace *k, uint64_t until_ms);
/* The last call has passed a slice of what is gone, and is to be repeated soon. */
bool expire_search_goes_on(const struct keyspace *k);

/* Deletes up to limit keys and fields that are due now, earliest first, told by
 * keyspace_take_expired(); returns how many. */
uint32_t expire_due(struct keyspace *k, uint32_t limit);

/* In the count below and in missing_max, a field counts once more for so many bytes of an average
 * one of its hash. A key's row has a bound. */
#define EXPIRE_FIELD_BYTES 32768

/* How many deadlines writes gave to keys and fields since keyspace_open(). */
uint64_t expire_deadlines_set(const struct keyspace *k);
/* How many fields have expired since then. */
uint64_t expire_fields_gone(const struct keyspace *k);

/* Tells the rows that expire_due(limit) would read from the store at now_ms, of up to missing_max
 * keys and fields; missing may be NULL. Fields are told once their key is there. Returns a limit
 * with which it reads no others, and passes few rows that are gone: limit itself, if there are
 * no more and none is lacking. */
struct expire_look {
    uint64_t now_ms;
    uint32_t limit, missing_max;
};
uint32_t expire_tell_missing(struct keyspace *k, struct expire_look look,
                             const struct missing_rows *missing);

#define DUE_NO_KEY UINT32_MAX /* in place of a database, of which none has that number */

/* One name of keyspace_met_due(), taken from the reader; it may be nonsense (its failed). */
struct due_name {
    uint32_t db; /* internal number */
    struct bytes name;
};
static inline struct due_name expire_read_name(struct reader *names)
{
    struct due_name n;
    n.db = reader_be32(names);
    n.name = reader_bytes(names, reader_be32(names));
    return n;
}

/* Deletes the key if it is due now, or its fields that are. internal_db as in keyspace_met_due. */
bool expire_key(struct keyspace *k, uint32_t internal_db, struct bytes name);

/* object_open(), but as the store has it, due or not: for DEBUG OBJECT, which only looks. */
bool object_open_due(struct keyspace *k, uint32_t db, struct bytes name, struct object *o);

/* What was due: a key, fields of a hash, or fields and with the last of them the hash. */
enum expired { EXPIRED_KEY, EXPIRED_FIELDS, EXPIRED_LAST_FIELDS };

/* What was found due and deleted since the last call, one key at a time (selected db 0 .. 15, and
 * name appended to *name); false = no more. */
bool keyspace_take_expired(struct keyspace *k, uint32_t *db, struct buf *name,
                           enum expired *what);

#endif
