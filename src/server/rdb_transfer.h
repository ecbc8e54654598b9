/* rdb_transfer.h -- SYNC: the state as an RDB file, sent to a client (redis-cli --rdb).
 *
 *   SYNC -> as SAVE -> "$<bytes>" and the file, a piece whenever the last one has left -> closes,
 *   or the stream of a replica (feed.h)
 *
 * While another save runs, SYNC waits in line (PENDING_SYNC).
 * Only as much of the file as one piece is in memory. */

#ifndef SERVER_RDB_TRANSFER_H
#define SERVER_RDB_TRANSFER_H

#include "server/local.h"

struct rdb_transfer;

/* The file was saved: the reply of SYNC. */
local_run rdb_transfer_begin;
/* The same, of its libraries of functions alone. */
local_run rdb_transfer_functions;
/* Appends the next piece to the connection's output, which is empty. False: it cannot be read. */
[[nodiscard]] bool rdb_transfer_feed(struct conn *c);
void rdb_transfer_end(struct rdb_transfer *t); /* NULL is fine */

#endif
