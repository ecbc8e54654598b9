#include "server/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "base/bytes.h"

static bool set_option(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof(value)) == 0;
}

struct listening {
    const char *port;
    int backlog;
    struct listen_sockets *sockets;
};

/* NOT_FOUND: this system has no such address. */
static enum status cannot_listen(int why, struct error *e)
{
    const bool is_missing = why == EADDRNOTAVAIL || why == EAFNOSUPPORT || why == EPROTONOSUPPORT;
    return fail(e, is_missing ? STATUS_NOT_FOUND : STATUS_IO, "%s", strerror(why));
}

static enum status add_socket(const struct listening *l, const struct addrinfo *address,
                              struct error *e)
{
    const int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return cannot_listen(errno, e);
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (address->ai_family == AF_INET6)
        set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
    if (bind(fd, address->ai_addr, address->ai_addrlen) != 0 || listen(fd, l->backlog) != 0) {
        const int why = errno;
        close(fd);
        return cannot_listen(why, e);
    }
    if (l->sockets->count == LISTEN_SOCKETS_MAX) {
        close(fd);
        return fail(e, STATUS_INVALID, "more than %d addresses", LISTEN_SOCKETS_MAX);
    }
    l->sockets->fd[l->sockets->count++] = fd;
    return STATUS_OK;
}

static bool is_repeated(const struct addrinfo *first, const struct addrinfo *address)
{
    for (const struct addrinfo *a = first; a != address; a = a->ai_next)
        if (bytes_equal(bytes_of(a->ai_addr, a->ai_addrlen),
                        bytes_of(address->ai_addr, address->ai_addrlen)))
            return true;
    return false;
}

/* Of the addresses of a name one has to be there: localhost is ::1 also without IPv6. */
static enum status add_sockets(const struct listening *l, const struct addrinfo *found,
                               struct error *e)
{
    const size_t before = l->sockets->count;
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
        const enum status status = is_repeated(found, a) ? STATUS_OK : add_socket(l, a, e);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND)
            return status;
    }
    return l->sockets->count > before ? STATUS_OK : STATUS_NOT_FOUND;
}

/* One word of the setting. */
static enum status add_address(const struct listening *l, struct bytes word, struct error *e)
{
    const bool may_fail = *bytes_data(word) == '-';
    if (may_fail)
        word = bytes_from(word, 1);
    char host[256];
    snprintf(host, sizeof(host), "%.*s", (int)word.size, (const char *)word.data);
    const bool any4 = strcmp(host, "*") == 0, any6 = strcmp(host, "::*") == 0;
    const struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM,
                                   .ai_family = any4 ? AF_INET : any6 ? AF_INET6 : AF_UNSPEC};
    struct addrinfo *found = NULL;
    const int failed = getaddrinfo(any4 || any6 ? NULL : host, l->port, &hints, &found);
    if (failed != 0)
        return may_fail ? STATUS_OK
                        : fail(e, STATUS_IO, "cannot listen on %s:%s: %s", host, l->port,
                               gai_strerror(failed));
    struct error why = {0};
    const enum status status = add_sockets(l, found, &why);
    freeaddrinfo(found);
    if (status == STATUS_OK || (may_fail && status == STATUS_NOT_FOUND))
        return STATUS_OK;
    return fail(e, status, "cannot listen on %s:%s: %s", host, l->port, why.text);
}

enum status listen_on(const char *addresses, int port, int backlog, struct listen_sockets *sockets,
                      struct error *e)
{
    char digits[8];
    snprintf(digits, sizeof(digits), "%d", port);
    const struct listening l = {digits, backlog, sockets};
    enum status status = STATUS_OK;
    *sockets = (struct listen_sockets){0};
    for (const char *text = addresses; status == STATUS_OK && *text != '\0';) {
        const size_t size = strcspn(text, " ");
        if (size > 0)
            status = add_address(&l, bytes_of(text, size), e);
        text += size;
        text += strspn(text, " ");
    }
    if (status == STATUS_OK && sockets->count == 0)
        status = fail(e, STATUS_IO, "cannot listen on any address of '%s'", addresses);
    if (status != STATUS_OK)
        listen_close(sockets);
    return status;
}

/* Whether a process has it: also one whose queue is full, or that takes datagrams. */
static bool is_in_use(const struct sockaddr_un *address)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool is_used =
        fd >= 0 && (connect(fd, (const struct sockaddr *)address, sizeof(*address)) == 0 ||
                    errno == EAGAIN || errno == EPROTOTYPE);
    if (fd >= 0)
        close(fd);
    return is_used;
}

enum status listen_on_file(const char *path, int mode, int backlog, struct listen_sockets *sockets,
                           struct error *e)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat there;
    if (strlen(path) >= sizeof(address.sun_path))
        return fail(e, STATUS_INVALID, "unixsocket %s: the path is longer than %zu bytes", path,
                    sizeof(address.sun_path) - 1);
    if (sockets->count == LISTEN_SOCKETS_MAX)
        return fail(e, STATUS_INVALID, "more than %d addresses", LISTEN_SOCKETS_MAX);
    strcpy(address.sun_path, path);
    if (lstat(path, &there) == 0 && (!S_ISSOCK(there.st_mode) || is_in_use(&address)))
        return fail(e, STATUS_IO, "unixsocket %s: %s", path,
                    S_ISSOCK(there.st_mode) ? "another process listens there"
                                            : "there is a file that is no socket");
    unlink(path);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) != 0 ||
        (mode != 0 && chmod(path, (mode_t)mode) != 0) || listen(fd, backlog) != 0) {
        const int why = errno;
        if (fd >= 0)
            close(fd);
        return fail(e, STATUS_IO, "unixsocket %s: %s", path, strerror(why));
    }
    sockets->fd[sockets->count++] = fd;
    return STATUS_OK;
}

void listen_close(struct listen_sockets *sockets)
{
    while (sockets->count > 0)
        close(sockets->fd[--sockets->count]);
}

bool is_loopback(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_UNIX)
        return true;
    if (address->ss_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address, sizeof(in));
        return (ntohl(in.sin_addr.s_addr) >> 24) == 127;
    }
    if (address->ss_family != AF_INET6)
        return false;
    struct sockaddr_in6 in6;
    memcpy(&in6, address, sizeof(in6));
    return IN6_IS_ADDR_LOOPBACK(&in6.sin6_addr) ||
           (IN6_IS_ADDR_V4MAPPED(&in6.sin6_addr) && in6.sin6_addr.s6_addr[12] == 127);
}

struct bytes address_host(const char *address)
{
    const char *colon = strrchr(address, ':');
    const size_t size = colon == NULL ? strlen(address) : (size_t)(colon - address);
    if (size > 2 && address[0] == '[' && address[size - 1] == ']')
        return bytes_of(address + 1, size - 2);
    return bytes_of(address, size);
}
