/* listen.h -- sockets that listen on the addresses of a setting like bind. */

#ifndef SERVER_LISTEN_H
#define SERVER_LISTEN_H

#include <sys/socket.h>
#include "base/bytes.h"
#include "base/status.h"

#define LISTEN_SOCKETS_MAX 16

struct listen_sockets {
    int fd[LISTEN_SOCKETS_MAX]; /* nonblocking, closed on exec */
    size_t count;
};

/* addresses: words as bind takes them; "*" and "::*" are all of IPv4 and of IPv6, one that begins
 * with '-' may be missing. On an error nothing is left open. */
enum status listen_on(const char *addresses, int port, int backlog, struct listen_sockets *sockets,
                      struct error *e);
/* One more socket, a file: what stands at its path and nobody listens on is replaced. mode: 0, or
 * its permissions. */
enum status listen_on_file(const char *path, int mode, int backlog, struct listen_sockets *sockets,
                           struct error *e);
void listen_close(struct listen_sockets *sockets);

/* From this machine: a socket file, too. */
bool is_loopback(const struct sockaddr_storage *address);
/* Of a connection's "192.0.2.1:80" or "[::1]:80": without port and brackets. Borrowed. */
struct bytes address_host(const char *address);

#endif
