/* census.h -- figures for which every connection has to be looked at.
 *
 * Libraries such as ioredis ask for INFO when they connect. If each of thousands that come after a
 * failover counted all the others, the last would wait for many seconds. So among many clients a
 * count serves for a while. */

#ifndef SERVER_CENSUS_H
#define SERVER_CENSUS_H

#include "base/bytes.h"

#define CENSUS_FRESH_CLIENTS 256 /* up to so many are counted each time */
#define CENSUS_AGE_MAX_US 100000

struct server;

struct census {
    uint64_t blocked, subscribers, watchers, watched_keys;
    uint64_t input_max, output_max;       /* bytes of one connection */
    uint64_t client_bytes, replica_bytes; /* conn_memory() */
    uint64_t good_until_us;               /* 0: among few clients */
};

const struct census *census_of(struct server *s);

#endif
