/* rdb_groups.h -- the groups of a stream in pieces: consumers that never acknowledge leave millions
 * of pending entries, also in a short stream.
 *
 * An RDB lists all of a group's pending entries, and only then whose they are; so they cannot be
 * cut as bytes. Each piece is a stream without entries, with the facts of the whole, and with one
 * group: some entries that were released, or those of some consumers. The last one has no group,
 * and what producers have added. */

#ifndef IMPORT_RDB_GROUPS_H
#define IMPORT_RDB_GROUPS_H

#include "command/rdb_stream.h"

/* False stops the rest. */
typedef bool groups_give(void *context, struct bytes payload, bool is_last);

/* type: of the RDB that the stream was read from. */
bool groups_cut(const struct rdb_stream *stream, uint8_t type, groups_give *give, void *context);

#endif
