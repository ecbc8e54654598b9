#define _GNU_SOURCE /* accept4 */
#include "server/listener.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <event2/event_struct.h>
#include "base/log.h"
#include "base/panic.h"
#include "runtime/listen_rest.h"
#include "runtime/loop.h"
#include "server/certificate_login.h"
#include "server/handshakes.h"
#include "server/io_threads.h"
#include "server/listen.h"
#include "server/node.h"
#include "server/server.h"

#define BUSY_PERCENT 15 /* of a processor: more than admitting a crowd takes the data loop */
#define ACCEPTS_PER_TURN 128 /* of one socket, so that those who are in have their turn */
#define KEEP_ALIVE_MAX_S 32767 /* Linux refuses more */

struct listener {
    struct server *server;
    struct handshakes *handshakes; /* NULL: there is no TLS port */
    struct listen_sockets sockets;
    struct event events[LISTEN_SOCKETS_MAX];
    bool is_ready[LISTEN_SOCKETS_MAX]; /* somebody knocks */
    bool is_sentinel_port[LISTEN_SOCKETS_MAX];
    bool is_paused; /* until the next cron */
    struct listen_rest rest;
};

/* --- accepting -------------------------------------------------------------------------------- */

/* The last words to somebody who is not let in; whether they arrive does not matter. */
static void turn_away(struct server *s, struct stream *stream, const char *text)
{
    s->stats.rejected_connections++;
    const ssize_t sent = stream_write(stream, text, strlen(text));
    (void)sent;
    stream_close(stream);
}

static bool set_option(int fd, int level, int option, int value)
{
    return setsockopt(fd, level, option, &value, sizeof(value)) == 0;
}

/* Redis's rhythm: first probe after interval, then three in a third of it each. */
static void keep_alive(int fd, int interval_s)
{
    if (interval_s == 0)
        return;
    const bool is_set = set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1) &&
                        set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, interval_s) &&
                        set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, MAX(interval_s / 3, 1)) &&
                        set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
    if (!is_set)
        log_warn("client", "cannot set tcp-keepalive", "error=%s", strerror(errno));
}

#define PROTECTED_TEXT                                                                            \
    "-DENIED Redis is running in protected mode because protected mode is enabled and no "        \
    "password is set for the default user. In this mode connections are only accepted from the "  \
    "loopback interface. If you want to connect from external computers to Redis you may adopt "  \
    "one of the following solutions: 1) Just disable protected mode sending the command 'CONFIG " \
    "SET protected-mode no' from the loopback interface by connecting to Redis from the same "    \
    "host the server is running, however MAKE SURE Redis is not publicly accessible from "        \
    "internet if you do so. Use CONFIG REWRITE to make this change permanent. 2) Alternatively "  \
    "you can just disable the protected mode by editing the Redis configuration file, and "       \
    "setting the protected mode option to 'no', and then restarting the server. 3) If you "       \
    "started the server manually just for testing, restart it with the '--protected-mode no' "    \
    "option. 4) Setup a an authentication password for the default user. NOTE: You only need to " \
    "do one of the above things in order for the server to start accepting connections from the " \
    "outside."
/* From another machine, avow-cluster has only this to tell a new node from a member. */
#define PROTECTED_WAITING_TEXT PROTECTED_TEXT " This node belongs to no cluster yet."

/* A connection that is closed and lingers at an I/O thread is no client, but has a descriptor. */
static uint64_t room_for_clients(const struct server *s)
{
    const uint64_t lingering = MIN(io_threads_lingering(s->io), s->descriptors.clients);
    const uint64_t max = MIN((uint64_t)s->config.maxclients, s->descriptors.clients - lingering);
    return max - MIN(max, s->conn_count);
}

static void admit(struct server *s, struct stream *stream, const struct sockaddr_storage *address,
                  bool is_sentinel_port)
{
    if (room_for_clients(s) == 0) {
        turn_away(s, stream, "-ERR max number of clients reached\r\n");
        return;
    }
    if (s->config.protected_mode && acl_is_open(s) && !is_loopback(address)) {
        turn_away(s, stream,
                  node_id(s->node) == 0 ? PROTECTED_WAITING_TEXT "\r\n" : PROTECTED_TEXT "\r\n");
        return;
    }
    s->stats.connections++;
    if (address->ss_family != AF_UNIX) {
        set_option(stream->fd, IPPROTO_TCP, TCP_NODELAY, 1);
        keep_alive(stream->fd, (int)MIN(s->config.tcp_keepalive, KEEP_ALIVE_MAX_S));
    }
    struct conn *c = conn_new_stream(s, stream);
    c->is_local = is_loopback(address);
    c->is_unix = address->ss_family == AF_UNIX;
    if (c->is_unix) {
        snprintf(c->address, sizeof(c->address), "%s:0", s->config.unixsocket);
        memcpy(c->local_address, c->address, sizeof(c->local_address));
    }
    c->on_sentinel_port = is_sentinel_port;
    c->is_sentinel = is_sentinel_port && s->config.sentinel_open;
    certificate_login_begin(c);
}

static void pause_accepting(struct listener *l)
{
    if (l->is_paused)
        return;
    l->is_paused = true;
    for (size_t i = 0; i < l->sockets.count; i++)
        event_del(&l->events[i]);
}

void listener_resume(struct listener *l)
{
    if (!l->is_paused)
        return;
    l->is_paused = false;
    for (size_t i = 0; i < l->sockets.count && !l->is_paused; i++)
        if (event_add(&l->events[i], NULL) != 0)
            pause_accepting(l);
}

/* Only noted: those who have gone meanwhile make room first (listener_turn). */
static void on_connection(evutil_socket_t socket, short what, void *context)
{
    (void)what;
    struct listener *l = context;
    for (size_t i = 0; i < l->sockets.count; i++)
        l->is_ready[i] |= l->sockets.fd[i] == socket;
}

static void accept_some(struct listener *l, size_t which)
{
    for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
        struct sockaddr_storage address;
        socklen_t size = sizeof(address);
        const int fd = accept4(l->sockets.fd[which], (struct sockaddr *)&address, &size,
                               SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            struct stream stream;
            stream_tcp_init(&stream, fd);
            admit(l->server, &stream, &address, l->is_sentinel_port[which]);
            continue;
        }
        if (errno == EINTR || errno == ECONNABORTED)
            continue;
        if (listen_must_rest(&l->rest, "client", errno))
            pause_accepting(l);
        return;
    }
}

/* Their handshakes are over. */
static void admit_secured(struct listener *l)
{
    const struct server *s = l->server;
    struct stream stream;
    for (int i = 0; i < ACCEPTS_PER_TURN && handshakes_take(l->handshakes, &stream); i++) {
        struct sockaddr_storage address;
        socklen_t size = sizeof(address);
        if (getpeername(stream.fd, (struct sockaddr *)&address, &size) == 0)
            admit(l->server, &stream, &address, false);
        else
            stream_close(&stream); /* it has gone meanwhile */
    }
    handshakes_set_busy(l->handshakes, s->io_load.percent >= BUSY_PERCENT);
    handshakes_set_room(l->handshakes, room_for_clients(s));
}

void listener_turn(struct listener *l)
{
    admit_secured(l);
    for (size_t i = 0; i < l->sockets.count; i++) {
        if (!l->is_ready[i] || l->is_paused)
            continue;
        l->is_ready[i] = false;
        accept_some(l, i);
    }
}

/* --- listening -------------------------------------------------------------------------------- */

/* One more port, on the same addresses. */
static enum status listen_for_sentinels(const struct config *config, struct listener *l,
                                        struct error *e)
{
    struct listen_sockets more, *all = &l->sockets;
    if (config->sentinel_port == 0)
        return STATUS_OK;
    const enum status status = listen_on(config->bind, (int)config->sentinel_port,
                                         (int)config->tcp_backlog, &more, e);
    if (status != STATUS_OK)
        return status;
    if (all->count + more.count > LISTEN_SOCKETS_MAX) {
        listen_close(&more);
        return fail(e, STATUS_INVALID, "more than %d addresses", LISTEN_SOCKETS_MAX);
    }
    for (size_t i = 0; i < more.count; i++) {
        l->is_sentinel_port[all->count] = true;
        all->fd[all->count++] = more.fd[i];
    }
    return STATUS_OK;
}

enum status listener_open(struct server *s, struct listener **listener, struct error *e)
{
    const struct config *config = &s->config;
    struct listener *l = xcalloc(1, sizeof(*l));
    l->server = s;
    enum status status = STATUS_OK;
    if (config->port != 0)
        status = listen_on(config->bind, (int)config->port, (int)config->tcp_backlog, &l->sockets,
                           e);
    if (status == STATUS_OK)
        status = listen_for_sentinels(config, l, e);
    if (status == STATUS_OK && *config->unixsocket != '\0')
        status = listen_on_file(config->unixsocket, (int)config->unixsocketperm,
                                (int)config->tcp_backlog, &l->sockets, e);
    if (status == STATUS_OK)
        status = handshakes_open(config, s->certificates, s->loop, &l->handshakes, e);
    if (status != STATUS_OK) {
        listen_close(&l->sockets);
        free(l);
        return status;
    }
    for (size_t i = 0; i < l->sockets.count; i++) {
        event_assign(&l->events[i], loop_base(s->loop), l->sockets.fd[i], EV_READ | EV_PERSIST,
                     on_connection, l);
        if (event_add(&l->events[i], NULL) != 0)
            panic("event_add failed");
    }
    *listener = l;
    return STATUS_OK;
}

void listener_close(struct listener *l)
{
    if (l == NULL)
        return;
    handshakes_close(l->handshakes);
    for (size_t i = 0; i < l->sockets.count; i++)
        event_del(&l->events[i]);
    listen_close(&l->sockets);
    if (*l->server->config.unixsocket != '\0')
        unlink(l->server->config.unixsocket);
    free(l);
}
