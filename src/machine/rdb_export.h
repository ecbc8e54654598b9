/* rdb_export.h -- the whole state in the form of Redis's dump.rdb.
 *
 * Of RDB version 10, which Redis 7.0 loads; 12 when fields of hashes have deadlines. Keys that have
 * expired are left out. Users are not part of an RDB. */

#ifndef MACHINE_RDB_EXPORT_H
#define MACHINE_RDB_EXPORT_H

#include "base/bytes.h"

struct keyspace;

/* Gets the file's bytes in pieces of about RDB_EXPORT_PIECE. False: stop. */
#define RDB_EXPORT_PIECE ((size_t)1 << 20)
struct rdb_sink {
    bool (*write)(void *context, struct bytes piece);
    void *context;
    /* Asked between any two elements: gigabytes may be read for one piece. May be NULL. */
    bool (*is_wanted)(void *context);
};

/* False: the sink said so. *keys: how many were written. k's cache gets turns: nobody else may use
 * it. Memory does not grow with the number of keys or elements, but a string is held whole. */
bool rdb_export(struct keyspace *k, const struct rdb_sink *sink, uint64_t *keys);

/* The same without keys: the libraries of functions. */
void rdb_export_libraries(struct keyspace *k, const struct rdb_sink *sink);

/* The source of each library, in their order. */
void rdb_export_each_library(struct keyspace *k, void (*take)(void *context, struct bytes source),
                             void *context);
/* Bytes that are others whenever a library came or went; borrowed until the next entry. */
struct bytes rdb_export_functions_mark(struct keyspace *k);

/* Whether a file that begins so was written here: others name their version first. */
#define RDB_EXPORT_HEAD_SIZE 21
bool rdb_export_wrote(struct bytes head);

#endif
