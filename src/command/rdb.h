/* rdb.h -- values as bytes in the form of Redis 7.0 (RDB version 10): what DUMP gives and RESTORE
 * takes. Written as Redis writes them; read in all forms that Redis 8.10 (version 15) and Valkey 9
 * (80) write, except for types that are not here. What 7.0 does not know is written as the first
 * version that does: a Redis that would lose it refuses the payload.
 *
 *     type:1  value  version:2  crc64:8        the numbers of this footer are little-endian
 *
 * A payload is anybody's bytes. It is read whole into a struct rdb_value, checked, before a row is
 * written; memory is bounded by the payload's size and by limits, not by counts that it tells. */

#ifndef COMMAND_RDB_H
#define COMMAND_RDB_H

#include "base/arena.h"
#include "base/buf.h"
#include "keyspace/keyspace.h"

struct object;
struct rdb_stream;
struct settings;

#define RDB_VERSION 10
#define RDB_VERSION_TIMED 12
#define RDB_VERSION_ARRAY 14
#define RDB_VERSION_PRODUCERS 13 /* of streams: what producers have added, */
#define RDB_VERSION_RELEASED 14  /* and entries that were given back */
#define RDB_VERSION_TEMPLATES 15
#define RDB_VERSION_VALKEY 80 /* and above; type 22 is another than in Redis */
#define RDB_LEVEL_TIMED 2 /* feature level from which on all members write and take those */
#define RDB_LEVEL_NEWER 4 /* and read payloads of any version whose type they know */
#define RDB_LEVEL_ARRAY 6
#define RDB_LEVEL_APPEND 11 /* RESTORE ... APPEND */
#define RDB_LEVEL_NO_ZERO_ID 21 /* a stream's node that begins at 0-0 is refused */
#define RDB_LEVEL_LIVE_IDS 21 /* ids of a stream are judged by the entries that are there */
#define RDB_LEVEL_BOUNDS 21 /* for deadlines of fields, and what one string unpacks to */
#define RDB_LEVEL_TEMPLATES 22 /* hashes that have one, and payloads without a checksum */
#define RDB_FOOTER_SIZE 10
#define RDB_FIELD_DEADLINE_MAX (((uint64_t)1 << 48) - 1) /* Redis loads no later; Valkey has them */

struct rdb_limits {
    uint32_t level; /* feature level: which payloads are known */
    uint64_t elements_max;
    uint64_t unpacked_max; /* bytes that the payload tells in fewer: strings that are compressed,
                            * names that entries of a stream have in common */
    bool is_piece;         /* of a larger value: a stream's facts need not fit these entries */
};

enum rdb_result {
    RDB_OK,
    RDB_WRONG_FOOTER,
    RDB_CORRUPT,
    RDB_TOO_MANY, /* elements */
    RDB_TOO_LARGE,
    RDB_NO_LIBRARY, /* of rdb_read_libraries: something else stands there */
    RDB_UNKNOWN_TYPE, /* rdb_type_name() names it */
};

struct rdb_value {
    enum type type;
    bool from_blob;          /* listpack, ziplist: Redis looks at its count alone */
    struct bytes *elements;  /* string: one; hash: fields and values in turn; owned */
    double *scores;          /* zset: one for each element; owned */
    uint64_t *deadlines;     /* hash: at each field's place, 0: none; NULL: of no field; owned */
    uint64_t *indexes;       /* array: of each element; owned */
    uint64_t next;           /* array: where ARINSERT goes on (array.h) */
    size_t count, capacity;
    struct rdb_stream *stream; /* rdb_stream.h; owned */
};

/* Payload with its footer. Elements are borrowed from it and from arena. Clear *v, whatever the
 * result is. Whether members or fields are there twice is not looked at. */
enum rdb_result rdb_read(struct bytes payload, const struct rdb_limits *limits,
                         struct arena *arena, struct rdb_value *v);
void rdb_value_clear(struct rdb_value *v);
/* Makes an absent key that array, or adds to an array. */
void rdb_array_restore(const struct rdb_value *v, struct object *o);
/* What a type that is not here is called: "an array (Redis 8.8)"; NULL: no server has it. */
const char *rdb_type_name(uint8_t rdb_type);
/* The version that a payload gets, by its first byte. */
uint16_t rdb_version_of(uint8_t rdb_type);

/* Appends the payload, with its footer, of an object that is there; timed: with the deadlines of
 * its fields. */
void rdb_write(struct object *o, const struct settings *settings, bool timed, struct buf *out);

/* Whether Redis since 7.2 would hold the list as one listpack: it is as short as
 * list-max-listpack-size allows. Looks at no more elements than that. */
bool rdb_list_is_listpack(struct object *o, const struct settings *settings);

/* The payload of FUNCTION DUMP: rdb_put_library() for each library's source, then the footer over
 * all that out holds from begun on. Read: the sources are v's elements, as of rdb_read(). */
void rdb_put_library(struct buf *out, struct bytes source);
void rdb_put_footer(struct buf *out, size_t begun);
enum rdb_result rdb_read_libraries(struct bytes payload, const struct rdb_limits *limits,
                                   struct arena *arena, struct rdb_value *v);

#endif
