/* peer_socket.c -- see peer_socket.h. */

#define _GNU_SOURCE /* accept4() */
#include "runtime/peer_socket.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/log.h"
#include "base/panic.h"
#include "runtime/lookup.h"

#define BACKLOG 128
#define KEEP_IDLE_S 1
#define KEEP_INTERVAL_S 1
#define KEEP_COUNT 3
/* Bytes unacknowledged for so long: the peer is gone. It ends an idle connection, too, at the first
 * probe behind that time (tcp(7)): so all of them have to fit in, or one lost packet would do. */
#define USER_TIMEOUT_MS (1000 * (KEEP_IDLE_S + KEEP_INTERVAL_S * KEEP_COUNT))

static void set(int fd, int level, int option, int value)
{
    const int outcome = setsockopt(fd, level, option, &value, sizeof(value));
    CHECK(outcome == 0 || errno != EBADF); /* a peer that is gone may make it fail otherwise */
}

static void set_options(int fd)
{
    set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT_MS);
    set(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEP_IDLE_S);
    set(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEP_INTERVAL_S);
    set(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEP_COUNT);
}

static int listen_at(const struct socket_address *at, bool is_first)
{
    const int fd = socket(at->storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (at->storage.ss_family == AF_INET6)
        set(fd, IPPROTO_IPV6, IPV6_V6ONLY, !is_first);
    if (bind(fd, (const struct sockaddr *)&at->storage, at->size) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    const int why = errno;
    close(fd);
    errno = why;
    return -1;
}

/* name NULL: all interfaces. BUSY: the port is taken there. */
static enum status add_listener(const char *name, uint16_t port, struct peer_sockets *sockets,
                                struct error *e)
{
    int *fd = &sockets->fd[sockets->count];
    struct lookup_result found;
    if (!lookup_now(name, port, AI_PASSIVE, &found))
        return fail(e, STATUS_INVALID, "cannot resolve %s: %s", name == NULL ? "*" : name,
                    gai_strerror(found.outcome));
    *fd = -1;
    /* IPv6 first: without a name it takes both. */
    for (uint32_t i = 0; i < found.count && *fd < 0; i++)
        if (found.addresses[i].storage.ss_family == AF_INET6)
            *fd = listen_at(&found.addresses[i], sockets->count == 0);
    for (uint32_t i = 0; i < found.count && *fd < 0; i++)
        if (found.addresses[i].storage.ss_family == AF_INET)
            *fd = listen_at(&found.addresses[i], sockets->count == 0);
    const int why = errno;
    if (*fd < 0)
        return fail(e, why == EADDRINUSE ? STATUS_BUSY : STATUS_IO,
                    "cannot listen for peers on %s port %u: %s",
                    name == NULL ? "any interface," : name, (unsigned)port, strerror(why));
    sockets->count++;
    return STATUS_OK;
}

enum status peer_socket_listen(const char *addresses, uint16_t port, struct peer_sockets *sockets,
                               struct error *e)
{
    char word[256];
    int size = 0;
    sockets->count = 0;
    enum status status = STATUS_INVALID;
    if (addresses[strspn(addresses, " ")] == '\0')
        addresses = "*";
    while (sockets->count < PEER_LISTENERS_MAX && sscanf(addresses, "%255s%n", word, &size) == 1) {
        const bool is_optional = *word == '-';
        const char *name = word + is_optional;
        const bool is_any = strcmp(name, "*") == 0 || strcmp(name, "::*") == 0;
        if (sockets->count == 0 && (is_any || strcmp(name, "::") == 0))
            return add_listener(NULL, port, sockets, e);
        addresses += size;
        status = add_listener(!is_any ? name : *name == '*' ? "0.0.0.0" : "::", port, sockets, e);
        if (status == STATUS_OK || (is_optional && status != STATUS_BUSY))
            continue;
        if (sockets->count == 0)
            return status;
        log_warn("peer", "other nodes cannot use an address of bind", "error=\"%s\"", e->text);
    }
    return sockets->count > 0 ? STATUS_OK : status;
}

uint16_t peer_socket_port(int fd)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    if (getsockname(fd, (struct sockaddr *)&address, &size) != 0)
        return 0;
    return ntohs(address.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&address)->sin6_port
                                               : ((struct sockaddr_in *)&address)->sin_port);
}

static bool host_of(const struct sockaddr_storage *address, socklen_t size, char host[static 64])
{
    static const char mapped[] = "::ffff:"; /* an IPv4 address, as an IPv6 socket shows it */
    if (getnameinfo((const struct sockaddr *)address, size, host, 64, NULL, 0, NI_NUMERICHOST) != 0)
        return false;
    if (strncmp(host, mapped, sizeof(mapped) - 1) == 0)
        memmove(host, host + sizeof(mapped) - 1, strlen(host) - (sizeof(mapped) - 1) + 1);
    return true;
}

bool peer_socket_own_host(int fd, char host[static 64])
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    return getsockname(fd, (struct sockaddr *)&address, &size) == 0 &&
           host_of(&address, size, host);
}

bool peer_socket_their_host(int fd, char host[static 64])
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    return getpeername(fd, (struct sockaddr *)&address, &size) == 0 &&
           host_of(&address, size, host);
}

int peer_socket_accept(int listener)
{
    const int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0)
        set_options(fd);
    return fd;
}

int peer_socket_connect(const struct sockaddr *address, socklen_t size)
{
    const int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    set_options(fd);
    if (connect(fd, address, size) == 0 || errno == EINPROGRESS)
        return fd;
    const int why = errno;
    close(fd);
    errno = why;
    return -1;
}

int peer_socket_outcome(int fd)
{
    int outcome = 0;
    socklen_t size = sizeof(outcome);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &outcome, &size) != 0)
        return errno;
    return outcome;
}

void peer_socket_ring(int fd, int bell)
{
    struct epoll_event what = {.events = EPOLLIN};
    if (bell > 0 && epoll_ctl(bell, EPOLL_CTL_ADD, fd, &what) != 0)
        panic("epoll_ctl: %s", strerror(errno));
}

void peer_socket_hush(int fd, int bell)
{
    if (bell > 0 && epoll_ctl(bell, EPOLL_CTL_DEL, fd, NULL) != 0)
        panic("epoll_ctl: %s", strerror(errno));
}
