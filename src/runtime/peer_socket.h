/* peer_socket.h -- the sockets of the peer channel, non-blocking, with the options that let a dead
 * peer be noticed. */

#ifndef RUNTIME_PEER_SOCKET_H
#define RUNTIME_PEER_SOCKET_H

#include <sys/socket.h>

#include "base/bytes.h"
#include "base/status.h"

#define PEER_LISTENERS_MAX 16

struct peer_sockets {
    int fd[PEER_LISTENERS_MAX];
    size_t count;
};

/* addresses: words as the setting bind has them. Once there is a socket, an address that fails is
 * only logged. No word, or "*" or a wildcard of IPv6 in the first place: all interfaces of both
 * families. Resolves names, hence may block: at the start only. */
enum status peer_socket_listen(const char *addresses, uint16_t port, struct peer_sockets *sockets,
                               struct error *e);
uint16_t peer_socket_port(int fd);

/* The address of this end, or of the other; the port is left alone. false: gone. */
bool peer_socket_own_host(int fd, char host[static 64]);
bool peer_socket_their_host(int fd, char host[static 64]);

/* -1 and errno: none came, or none can be taken. */
int peer_socket_accept(int listener);

/* Begins to connect; -1 and errno when that fails at once. */
int peer_socket_connect(const struct sockaddr *address, socklen_t size);
/* What became of it: 0, or an errno. */
int peer_socket_outcome(int fd);

/* From now on the epoll bell is readable while fd is, until fd is closed. bell 0: nothing. */
void peer_socket_ring(int fd, int bell);
void peer_socket_hush(int fd, int bell); /* no longer */

#endif
