/* client_memory.h -- the memory that clients hold, and maxmemory-clients.
 *
 * While there is a limit, a connection is counted again whenever it has read or sent, and all of
 * them ten times a second. If the sum is over the limit at the end of a turn, the largest are
 * closed. Replicas, the node's own connections and CLIENT NO-EVICT neither count nor are closed. */

#ifndef SERVER_CLIENT_MEMORY_H
#define SERVER_CLIENT_MEMORY_H

#include "base/bytes.h"

/* A lower limit counts as this one, as in Redis: it would lock out whoever comes to raise it. */
#define CLIENT_MEMORY_LIMIT_MIN ((uint64_t)128 << 10)

struct conn;
struct server;

struct client_memory {
    uint64_t limit; /* bytes, as of the last turn; 0: none */
    uint64_t sum;   /* of conn.counted_bytes, while there is a limit */
};

/* Bytes that it holds. A channel, prefix or shared text counts in full for each that uses it. */
size_t conn_memory(const struct conn *c);
/* The most that it may hold; SIZE_MAX: no limit applies to it. */
size_t client_memory_max(const struct conn *c);

/* Its memory has changed, or it is closed. */
void client_memory_note(struct conn *c);
void client_memory_evict(struct conn *c);
/* After all was sent that could be. */
void client_memory_turn(struct server *s);
void client_memory_cron(struct server *s);

#endif
