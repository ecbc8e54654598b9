/* rdb_pieces.h -- a value of an RDB as one payload, or a large one as many: RESTORE ... APPEND.
 *
 * A request is one entry of the log, for which all clients of all nodes wait, and which has a bound
 * (apply-bytes-max). So a large value is cut between its elements or nodes, while it is read:
 *
 *     type 9000 e1 ... e9000   ->   type 4096 e1 ...   type 4096 e4097 ...   type 808 ... e9000
 *
 * A string, and the groups of a stream, are read whole and then cut. A single listpack, intset or
 * element is never cut. */

#ifndef IMPORT_RDB_PIECES_H
#define IMPORT_RDB_PIECES_H

#include "command/rdb.h"
#include "import/rdb_file.h"

struct piece {
    struct rdb_key key;            /* with the payload of this piece */
    const struct rdb_value *value; /* the same decoded; NULL: it is malformed */
    uint64_t before;               /* the argument of APPEND */
    bool is_last;
    const struct rdb_stream *tail; /* with the last piece of a stream: its facts, and all groups */
};

/* What a piece adds to "before": elements, bytes of a string, fields without a deadline. */
uint64_t piece_count(const struct rdb_value *value);

/* Reads the value of key, whose type has a form, and gives it to the visitor. memory: is kept from
 * one call to the next. */
bool pieces_read(struct input *in, const struct rdb_key *key, struct buf *memory,
                 const struct rdb_visitor *visitor);
/* The same of a key with the payload of a DUMP. */
bool pieces_of_dump(const struct rdb_key *key, const struct rdb_visitor *visitor);

/* The payload of a newer Redis as a node takes it: without what modules have attached, without a
 * template, and with a checksum where it has 0. False: it needs none of this, or is damaged. */
bool dump_make_plain(struct bytes payload, struct buf *plain);

#endif
