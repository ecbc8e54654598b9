/* lookup.h -- the addresses of a host name, without waiting for them.
 *
 * getaddrinfo() runs in a thread of its own and sends what it found through a socket. So a name
 * means what it means to other programs of the machine at that moment, and one that gets no answer
 * holds up neither other names nor the end of the process. libevent's resolver knows no
 * nsswitch.conf, and reads its files once, in the caller's loop. */

#ifndef RUNTIME_LOOKUP_H
#define RUNTIME_LOOKUP_H

#include <stdint.h>
#include <sys/socket.h>

#define LOOKUP_ADDRESSES_MAX 16

struct socket_address {
    struct sockaddr_storage storage;
    socklen_t size; /* 0: none */
};

struct lookup_result {
    struct socket_address addresses[LOOKUP_ADDRESSES_MAX]; /* in the order to try them */
    uint32_t count;
    int outcome; /* of getaddrinfo(); 0 exactly if there are addresses */
};

/* In this thread; false: it failed. flags: of getaddrinfo(). Blocks, but for AI_NUMERICHOST. */
bool lookup_now(const char *host, uint16_t port, int flags, struct lookup_result *result);

/* A descriptor that becomes readable with the result; or -1 and errno. The caller closes it, at any
 * time. */
int lookup_begin(const char *host, uint16_t port);
void lookup_read(int fd, struct lookup_result *result);

/* Whether it failed without saying anything about the name, as when no name server answers. */
bool lookup_is_undecided(const struct lookup_result *result);

#endif
