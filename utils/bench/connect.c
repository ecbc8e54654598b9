/* connect.c -- clients that connect to a node at once and then stay idle.
 *
 *   make utils/bench/connect
 *   utils/bench/connect PORT COUNT [CERTIFICATES]
 *
 * PORT: of 127.0.0.1. CERTIFICATES: a directory of utils/make-certificates, for TLS. One that the
 * node cuts off comes again. Prints "connected", and how often that was, when each has an answer to
 * PING; ends when its input does. */

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/panic.h"

#define EVENTS_MAX 256

struct client {
    int fd;
    SSL *tls; /* NULL: plain text */
    bool has_asked, is_answered;
};

struct crowd {
    uint16_t port;
    SSL_CTX *context; /* NULL: plain text */
    int epoll;
    size_t answered, again;
};

static void dial(struct crowd *c, struct client *one)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(c->port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    *one = (struct client){.fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
    if (one->fd < 0 ||
        (connect(one->fd, (const struct sockaddr *)&to, sizeof(to)) != 0 && errno != EINPROGRESS))
        panic("cannot connect: %s", strerror(errno));
    if (c->context != NULL) {
        one->tls = SSL_new(c->context);
        if (one->tls == NULL || SSL_set_fd(one->tls, one->fd) != 1)
            panic("no memory for a TLS connection");
        SSL_set_connect_state(one->tls);
    }
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = one};
    if (epoll_ctl(c->epoll, EPOLL_CTL_ADD, one->fd, &event) != 0)
        panic("epoll_ctl: %s", strerror(errno));
}

/* Bytes; 0: not yet; below 0: cut off. */
static int transfer(struct client *one, bool writes, char *data, int size)
{
    if (one->tls == NULL) {
        const ssize_t got = writes ? send(one->fd, data, (size_t)size, MSG_NOSIGNAL)
                                   : recv(one->fd, data, (size_t)size, 0);
        return got > 0 ? (int)got : got < 0 && errno == EAGAIN ? 0 : -1;
    }
    const int got = writes ? SSL_write(one->tls, data, size) : SSL_read(one->tls, data, size);
    if (got > 0)
        return got;
    const int error = SSL_get_error(one->tls, got);
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

static void go_on(struct crowd *c, struct client *one)
{
    char ping[] = "PING\r\n", answer[16];
    int result = 1;
    if (one->is_answered)
        return;
    if (!one->has_asked) {
        result = transfer(one, true, ping, (int)strlen(ping)); /* with TLS the handshake first */
        one->has_asked = result > 0;
    }
    if (one->has_asked)
        result = transfer(one, false, answer, sizeof(answer));
    if (result < 0) {
        SSL_free(one->tls);
        close(one->fd);
        dial(c, one);
        c->again++;
    } else if (one->has_asked && result > 0) {
        one->is_answered = true;
        c->answered++;
    }
}

static SSL_CTX *trust(const char *directory)
{
    char ca[1024], certificate[1024], key[1024];
    snprintf(ca, sizeof(ca), "%s/ca.crt", directory);
    snprintf(certificate, sizeof(certificate), "%s/client.crt", directory);
    snprintf(key, sizeof(key), "%s/client.key", directory);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context == NULL || SSL_CTX_load_verify_locations(context, ca, NULL) != 1 ||
        SSL_CTX_use_certificate_file(context, certificate, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1)
        panic("no good certificates in %s", directory);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    return context;
}

int main(int count, char **words)
{
    const size_t clients = count > 2 ? strtoul(words[2], NULL, 10) : 0;
    if (clients == 0) {
        fprintf(stderr, "usage: connect PORT COUNT [CERTIFICATES]\n");
        return 1;
    }
    struct crowd crowd = {.port = (uint16_t)strtoul(words[1], NULL, 10),
                          .context = count > 3 ? trust(words[3]) : NULL,
                          .epoll = epoll_create1(EPOLL_CLOEXEC)};
    signal(SIGPIPE, SIG_IGN); /* OpenSSL writes to clients that were cut off */
    struct client *all = xcalloc(clients, sizeof(*all));
    for (size_t i = 0; i < clients; i++)
        dial(&crowd, &all[i]);
    while (crowd.answered < clients) {
        struct epoll_event events[EVENTS_MAX];
        const int ready = epoll_wait(crowd.epoll, events, EVENTS_MAX, -1);
        for (int i = 0; i < ready; i++)
            go_on(&crowd, events[i].data.ptr);
    }
    printf("connected, %zu times again\n", crowd.again);
    fflush(stdout);
    while (getchar() != EOF)
        ;
    return 0;
}
