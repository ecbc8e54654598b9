/* rdb_file.h -- a dump.rdb, or what a server sends to a replica, key by key.
 *
 * A RESTORE takes the bytes that stand in the file. One value at a time is in memory, or one piece
 * of it (rdb_pieces.h). */

#ifndef IMPORT_RDB_FILE_H
#define IMPORT_RDB_FILE_H

#include "import/input.h"

struct rdb_key {
    uint32_t db;
    uint8_t type; /* as in the file */
    struct bytes name;
    struct bytes payload; /* of RESTORE */
    uint64_t expire_ms;   /* 0: never */
};

bool rdb_key_is_due(const struct rdb_key *key); /* by this machine's clock */

struct piece;

/* What is met. Each returns false to stop; then why is in the input's error, or the visitor's.
 * Without any function the RDB is only checked. */
struct rdb_visitor {
    bool (*key)(void *context, const struct rdb_key *key);
    /* Asked once of a value that proves large, which then comes to piece, or else to key. */
    bool (*large)(void *context, const struct rdb_key *key, bool *takes_pieces);
    bool (*piece)(void *context, const struct piece *piece);
    bool (*library)(void *context, struct bytes source);
    /* A value that no other server can read: a module's, or of an unknown type. */
    bool (*left_out)(void *context, const struct rdb_key *key, const char *what);
    void *context;
    /* Unless NULL: gets the database of the commands that follow the RDB, if it names one. A
     * replica passes on the stream of its primary, which does not begin with a SELECT. */
    uint32_t *stream_db;
};

/* Whether the input begins as an RDB does; consumes nothing. */
bool rdb_is_next(struct input *in);
/* From the first byte to the checksum, which is compared. The input goes on behind it. */
bool rdb_file_read(struct input *in, const struct rdb_visitor *visitor);

#endif
