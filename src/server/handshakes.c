#define _GNU_SOURCE /* accept4, gettid */
#include "server/handshakes.h"

#include <errno.h>
#include <event2/event_struct.h>
#include <limits.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/log.h"
#include "base/mailbox.h"
#include "base/panic.h"
#include "base/queue.h"
#include "base/thread.h"
#include "runtime/certificates.h"
#include "runtime/listen_rest.h"
#include "runtime/loop.h"
#include "server/complaints.h"
#include "server/config.h"
#include "server/listen.h"

#define LIMIT_US UINT64_C(10000000)        /* of a handshake */
#define LIMIT_SILENT_US UINT64_C(3000000)  /* to say anything, when more than half are under way */
#define LEAST 32                           /* also while no more clients may come: they are told */
#define LOOK_US UINT64_C(100000)           /* between two looks at those that take long */
#define NICE 5                             /* the loops are at 0 */
#define SCARCE_US UINT64_C(20000)          /* after a preemption processors count as scarce */
#define STEP_US 100                        /* of work between two rests, at least */
#define REST_TIMES 2                       /* of that work; 4 gave commands nothing more */
#define REST_US_MAX UINT64_C(10000)
#define RECORD_HANDSHAKE 0x16              /* TLS's first byte */

struct handshake {
    struct queue_node node; /* oldest first */
    struct handshakes *all;
    struct event event;
    SSL *tls; /* NULL: it has said nothing yet */
    uint64_t begun_us;
    struct sockaddr_storage address;
    socklen_t address_size;
    int fd;
    bool speaks_plain;
};

struct handshakes {
    struct certificates *certificates;
    struct loop *loop, *receiver;
    struct listen_sockets sockets;
    struct event listening[LISTEN_SOCKETS_MAX];
    bool listens;
    struct listen_rest rest;
    struct queue under_way; /* it is the client's turn */
    struct queue heard;     /* it has said its first bytes, and waits for us */
    size_t count;           /* of both */
    struct mailbox *done; /* struct stream; with those under way HANDSHAKES_MAX at most */
    struct complaints failures, plain_text;
    long preemptions; /* of the thread, and its processor time, at the last step */
    uint64_t cpu_us, scarce_until_us;
    atomic_bool is_busy; /* the data loop */
    pthread_t thread;
    bool has_thread;
    atomic_bool ends;
    atomic_size_t room; /* for more clients */
};

/* --- those that fail -------------------------------------------------------------------------- */

static void complain(struct handshake *hs, const char *why)
{
    struct complaints *kind = hs->speaks_plain ? &hs->all->plain_text : &hs->all->failures;
    char host[64] = "?", port[8] = "?";
    uint64_t count;
    if (!complaints_add(kind, clock_boot_us(), &count))
        return;
    getnameinfo((const struct sockaddr *)&hs->address, hs->address_size, host, sizeof(host), port,
                sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
    log_warn("client", "no TLS connection", "addr=%s:%s why=\"%s\" failures=%llu", host, port, why,
             (unsigned long long)count);
}

static void forget(struct handshake *hs)
{
    event_del(&hs->event);
    queue_remove(&hs->node);
    hs->all->count--;
    free(hs);
}

static void end(struct handshake *hs, const char *why)
{
    if (why != NULL)
        complain(hs, why);
    SSL_free(hs->tls);
    close(hs->fd);
    forget(hs);
}

/* Why OpenSSL gave up; NULL: the client went before it said anything. */
static const char *failure(const struct handshake *hs)
{
    const long verdict = SSL_get_verify_result(hs->tls);
    const unsigned long error = ERR_peek_error();
    if (ERR_GET_REASON(error) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
        return "the client shows no certificate, which tls-auth-clients demands";
    if (verdict != X509_V_OK)
        return X509_verify_cert_error_string(verdict);
    const char *reason = ERR_reason_error_string(error);
    return reason != NULL ? reason : "the client has gone";
}

/* --- a handshake ------------------------------------------------------------------------------ */

static void succeed(struct handshake *hs)
{
    struct handshakes *all = hs->all;
    struct stream s;
    stream_tls_init(&s, hs->fd, hs->tls);
    forget(hs); /* its event is off before the other thread may close fd */
    const bool is_sent = mailbox_send(all->done, &s);
    CHECK(is_sent); /* its place was kept */
    loop_wake(all->receiver);
}

static void wait_for(struct handshake *hs, short what);

/* The client's first byte tells what it speaks. false: it has ended, or must wait. */
static bool begin(struct handshake *hs)
{
    static const char text[] = "-ERR this port speaks TLS (redis-cli --tls)\r\n";
    uint8_t first;
    const ssize_t got = recv(hs->fd, &first, 1, MSG_PEEK);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        wait_for(hs, EV_READ);
        return false;
    }
    if (got <= 0) {
        end(hs, NULL); /* a probe whether the port is open */
        return false;
    }
    if (first != RECORD_HANDSHAKE) {
        char said[4096]; /* unread it makes the end a reset, which takes the text with it */
        const ssize_t heard = recv(hs->fd, said, sizeof(said), 0);
        const ssize_t sent = send(hs->fd, text, sizeof(text) - 1, MSG_NOSIGNAL);
        (void)heard;
        (void)sent;
        hs->speaks_plain = true;
        end(hs, "plain text on the TLS port");
        return false;
    }
    hs->tls = certificates_session(hs->all->certificates, TLS_FOR_CLIENTS, hs->fd);
    return true;
}

/* Between the messages of a handshake. A low priority is not enough where processors are scarce:
 * the scheduler still lets a thread finish its slice, milliseconds, while commands wait. So this
 * one rests as long as it is being preempted; with a processor to itself it never does. SCHED_IDLE
 * would spare commands more, but let no client in on a machine that is always busy. */
static void give_way(const SSL *tls, int where, int result)
{
    (void)where;
    (void)result;
    struct handshakes *h = SSL_get_app_data(tls);
    struct rusage used;
    const uint64_t now_us = clock_boot_us(), cpu_us = clock_thread_us();
    if (cpu_us - h->cpu_us < STEP_US)
        return;
    if (getrusage(RUSAGE_THREAD, &used) == 0 && used.ru_nivcsw > h->preemptions) {
        h->preemptions = used.ru_nivcsw;
        h->scarce_until_us = now_us + SCARCE_US;
    }
    if (now_us < h->scarce_until_us && atomic_load(&h->is_busy))
        loop_nap(MIN((cpu_us - h->cpu_us) * REST_TIMES, REST_US_MAX));
    h->cpu_us = cpu_us;
}

static void go_on(struct handshake *hs)
{
    ERR_clear_error();
    SSL_set_app_data(hs->tls, hs->all);
    SSL_set_info_callback(hs->tls, give_way);
    const int result = SSL_do_handshake(hs->tls);
    SSL_set_info_callback(hs->tls, NULL);
    if (result == 1) {
        succeed(hs);
        return;
    }
    switch (SSL_get_error(hs->tls, result)) {
    case SSL_ERROR_WANT_READ: wait_for(hs, EV_READ); return;
    case SSL_ERROR_WANT_WRITE: wait_for(hs, EV_WRITE); return;
    default: end(hs, failure(hs));
    }
}

static void on_ready(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    struct handshake *hs = context;
    if (hs->tls != NULL) {
        go_on(hs);
        return;
    }
    queue_remove(&hs->node);
    queue_push_back(&hs->all->heard, &hs->node);
}

/* One at a time, after all that have begun were served: in a crowd the first clients are done
 * first, and no client's time runs while it waits for others. */
static void begin_next(struct handshakes *h)
{
    struct queue_node *node = queue_pop_front(&h->heard);
    if (node == NULL)
        return;
    struct handshake *hs = container_of(node, struct handshake, node);
    hs->begun_us = clock_boot_us();
    queue_push_back(&h->under_way, node);
    if (begin(hs))
        go_on(hs);
}

static void wait_for(struct handshake *hs, short what)
{
    event_assign(&hs->event, loop_base(hs->all->loop), hs->fd, what, on_ready, hs);
    if (event_add(&hs->event, NULL) != 0)
        end(hs, "its socket cannot be watched");
}

/* --- accepting -------------------------------------------------------------------------------- */

static bool has_room(const struct handshakes *h)
{
    const size_t room = atomic_load_explicit(&h->room, memory_order_relaxed);
    return h->count + mailbox_count(h->done) < MIN(MAX(room, LEAST), HANDSHAKES_MAX);
}

static void set_listening(struct handshakes *h, bool listens)
{
    if (h->listens == listens)
        return;
    for (size_t i = 0; i < h->sockets.count && listens; i++)
        listens = event_add(&h->listening[i], NULL) == 0; /* else again at the next look */
    for (size_t i = 0; i < h->sockets.count && !listens; i++)
        event_del(&h->listening[i]);
    h->listens = listens;
}

static void on_connection(evutil_socket_t socket, short what, void *context)
{
    (void)what;
    struct handshakes *h = context;
    while (has_room(h)) {
        struct sockaddr_storage address;
        socklen_t size = sizeof(address);
        const int fd = accept4(socket, (struct sockaddr *)&address, &size,
                               SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0 && (errno == EINTR || errno == ECONNABORTED))
            continue;
        if (fd < 0) {
            if (listen_must_rest(&h->rest, "client", errno))
                set_listening(h, false);
            return;
        }
        struct handshake *hs = xcalloc(1, sizeof(*hs));
        *hs = (struct handshake){.all = h, .fd = fd, .begun_us = clock_boot_us(),
                                 .address = address, .address_size = size};
        queue_push_back(&h->under_way, &hs->node);
        h->count++;
        wait_for(hs, EV_READ);
    }
    set_listening(h, false); /* until the next look */
}

/* Those that had something to say were heard before: a client never pays for the others' time.
 * One that has begun keeps its place in a crowd, or thousands that connect at once would all begin
 * again and again. */
static void end_slow(struct handshakes *h, uint64_t now_us)
{
    const uint64_t silent_us = h->count > HANDSHAKES_MAX / 2 ? LIMIT_SILENT_US : LIMIT_US;
    struct queue_node *next = queue_first(&h->under_way);
    while (next != NULL) {
        struct handshake *hs = container_of(next, struct handshake, node);
        next = queue_next(&h->under_way, next);
        if (hs->begun_us + silent_us > now_us)
            return; /* and so are all behind it */
        if (hs->tls == NULL)
            end(hs, "the client says nothing");
        else if (hs->begun_us + LIMIT_US <= now_us)
            end(hs, "the handshake takes too long");
    }
}

/* --- life ------------------------------------------------------------------------------------- */

static void *handshakes_main(void *context)
{
    struct handshakes *h = context;
    if (setpriority(PRIO_PROCESS, (id_t)gettid(), NICE) != 0)
        log_warn("client", "handshakes do not give way to commands", "error=\"%s\"",
                 strerror(errno));
    while (!atomic_load(&h->ends)) {
        const uint64_t now_us = clock_boot_us(); /* what was said before this is heard now */
        loop_wait(h->loop, queue_is_empty(&h->heard) ? now_us + LOOK_US : 0);
        end_slow(h, now_us);
        begin_next(h);
        set_listening(h, has_room(h));
    }
    return NULL;
}

enum status handshakes_open(const struct config *config, struct certificates *certificates,
                            struct loop *receiver, struct handshakes **handshakes, struct error *e)
{
    *handshakes = NULL;
    if (config->tls_port == 0)
        return STATUS_OK;
    struct handshakes *h = xcalloc(1, sizeof(*h));
    h->certificates = certificates;
    h->receiver = receiver;
    atomic_init(&h->room, (size_t)config->maxclients);
    h->done = mailbox_new(sizeof(struct stream), HANDSHAKES_MAX);
    queue_init(&h->under_way);
    queue_init(&h->heard);
    /* A crowd waits here for seconds. Turned away, TCP would retry at ever longer intervals. */
    const int backlog = (int)MIN(MAX(config->tcp_backlog, config->maxclients), INT_MAX);
    enum status status = loop_new(&h->loop, e);
    if (status == STATUS_OK)
        status = listen_on(config->bind, (int)config->tls_port, backlog, &h->sockets, e);
    if (status != STATUS_OK) {
        handshakes_close(h);
        return status;
    }
    for (size_t i = 0; i < h->sockets.count; i++)
        event_assign(&h->listening[i], loop_base(h->loop), h->sockets.fd[i], EV_READ | EV_PERSIST,
                     on_connection, h);
    set_listening(h, true);
    thread_start(&h->thread, "handshakes", handshakes_main, h);
    h->has_thread = true;
    *handshakes = h;
    return STATUS_OK;
}

void handshakes_set_busy(struct handshakes *h, bool is_busy)
{
    if (h != NULL)
        atomic_store_explicit(&h->is_busy, is_busy, memory_order_relaxed);
}

void handshakes_set_room(struct handshakes *h, uint64_t clients)
{
    if (h != NULL)
        atomic_store_explicit(&h->room, clients, memory_order_relaxed);
}

bool handshakes_take(struct handshakes *h, struct stream *s)
{
    return h != NULL && mailbox_receive(h->done, s, 1) == 1;
}

void handshakes_close(struct handshakes *h)
{
    struct stream s;
    struct queue_node *node;
    if (h == NULL)
        return;
    if (h->has_thread) {
        atomic_store(&h->ends, true);
        loop_wake(h->loop);
        pthread_join(h->thread, NULL);
    }
    while (handshakes_take(h, &s))
        stream_close(&s);
    while ((node = queue_first(&h->under_way)) != NULL || (node = queue_first(&h->heard)) != NULL)
        end(container_of(node, struct handshake, node), NULL);
    if (h->has_thread)
        set_listening(h, false);
    listen_close(&h->sockets);
    mailbox_free(h->done);
    if (h->loop != NULL)
        loop_free(h->loop);
    free(h);
}
