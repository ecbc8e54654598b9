/* lookup.c -- see lookup.h. */

#include "runtime/lookup.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/panic.h"
#include "base/thread.h"

struct question {
    int fd; /* for the result */
    uint16_t port;
    char host[];
};

bool lookup_now(const char *host, uint16_t port, int flags, struct lookup_result *result)
{
    char service[8];
    snprintf(service, sizeof(service), "%u", (unsigned)port);
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags | AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    memset(result, 0, sizeof(*result));
    result->outcome = getaddrinfo(host, service, &hints, &found);
    if (result->outcome != 0)
        return false;
    for (const struct addrinfo *at = found; at != NULL && result->count < LOOKUP_ADDRESSES_MAX;
         at = at->ai_next) {
        struct socket_address *address = &result->addresses[result->count++];
        memcpy(&address->storage, at->ai_addr, at->ai_addrlen);
        address->size = at->ai_addrlen;
    }
    freeaddrinfo(found);
    return true;
}

static void *answer(void *context)
{
    struct question *q = context;
    struct lookup_result result;
    lookup_now(q->host, q->port, AI_ADDRCONFIG, &result);
    /* If this fails, the asker has gone, or reads the end. */
    (void)send(q->fd, &result, sizeof(result), MSG_NOSIGNAL);
    close(q->fd);
    free(q);
    return NULL;
}

int lookup_begin(const char *host, uint16_t port)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    const size_t host_size = strlen(host) + 1;
    struct question *q = xmalloc(sizeof(*q) + host_size);
    q->fd = ends[1];
    q->port = port;
    memcpy(q->host, host, host_size);
    const int why = thread_start_detached("lookup", answer, q);
    if (why == 0)
        return ends[0];
    free(q);
    close(ends[0]);
    close(ends[1]);
    errno = why;
    return -1;
}

void lookup_read(int fd, struct lookup_result *result)
{
    if (recv(fd, result, sizeof(*result), 0) != (ssize_t)sizeof(*result))
        *result = (struct lookup_result){.outcome = EAI_SYSTEM};
}

bool lookup_is_undecided(const struct lookup_result *result)
{
    const int outcome = result->outcome;
    return outcome == EAI_AGAIN || outcome == EAI_FAIL || outcome == EAI_SYSTEM ||
           outcome == EAI_MEMORY;
}
