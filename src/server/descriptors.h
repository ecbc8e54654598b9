/* descriptors.h -- how the file descriptors that the process may have are shared out.
 *
 *     limit  =  reserve | HTTP | stores | clients
 *
 * A flush that finds none left ends the node. So each part is bounded where its descriptors are
 * opened, and clients have what is left: maxclients is lowered to that, as in Redis.
 *
 *     reserve   peers (PEER_SOCKETS_MAX); logs, loops, files being written or looked at
 *     HTTP      for each client its connection, and a command's two ends or a file
 *     stores    table files that RocksDB keeps open, of the log and of the state: one that is not
 *               open is opened for each read. The state gets half of what nobody asks for, too. */

#ifndef SERVER_DESCRIPTORS_H
#define SERVER_DESCRIPTORS_H

#include <stdint.h>

#define DESCRIPTORS_MIN 256 /* with fewer no node starts */
#define DESCRIPTORS_HTTP_MAX 256
#define DESCRIPTORS_STORE_MAX 512
#define DESCRIPTORS_STATE_MAX 16384 /* a terabyte, by files of 64 MiB */

struct descriptors {
    uint64_t limit;
    uint64_t clients;      /* maxclients may be as much */
    uint32_t http_clients; /* connections to the HTTP port */
    uint32_t log_files, state_files; /* of the two stores */
};

/* Raises the process's limit as far as the system lets it, to wanted at least if that is possible;
 * what it is then. */
uint64_t descriptors_raise(uint64_t wanted);
/* How many are wanted, for none to have less than it can use. */
uint64_t descriptors_wanted(uint64_t maxclients);
struct descriptors descriptors_share(uint64_t limit, uint64_t maxclients);
/* Whether maxclients may be clients from now on, if need be by raising the limit. */
bool descriptors_allow(struct descriptors *d, uint64_t clients);

#endif
