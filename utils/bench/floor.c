/* floor.c -- the least that writes and reads on three nodes take: a write a sync on a majority, a
 * read a word from another node that leads or follows. No store, no elections, no threads, nothing
 * checked.
 *
 *   make utils/bench/floor
 *   utils/bench/floor DIR PORT [NODES]
 *
 * The first process answers every command on 127.0.0.1:PORT with OK, once its bytes are in its own
 * file and in that of one follower, both synced; the others take what it sends, write, sync, answer.
 * GETs it answers, with some value, once a follower has answered. Followers take GETs as well, at
 * the ports behind, and ask the leader. A batch is what has come while the one before was under way.
 * Runs until it is killed.
 *
 *   clients -> leader: recv each | send to each follower, write, fdatasync | a reply | send each
 *   clients -> any:    recv each | ask one other node                      | a reply | send each */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/panic.h"

#define FOLLOWERS_MAX 4
#define CLIENTS_MAX 8192
#define EVENTS_MAX 256
#define READ_BYTES (64u << 10)
#define FILE_BYTES ((size_t)64 << 20) /* then from its start again: what a log costs that is cut */

/* Frames from the leader begin with the size of what is to be written, or are one of these; to it
 * go single bytes. */
enum { CONFIRM = 0, CONFIRMED = UINT32_MAX };
enum { SAYS_SYNCED = 's', SAYS_CONFIRMED = 'c', ASKS = 'a' };

struct client {
    int fd;
    bool reads; /* GETs alone, behind what redis-benchmark begins with */
    uint32_t asked; /* of the open batch, */
    uint32_t under_way;
    uint32_t config; /* of those CONFIG GET, which redis-benchmark wants an array for */
    struct buf in;
};

struct floor {
    int epoll, listener, file;
    size_t position;
    int followers[FOLLOWERS_MAX];
    uint32_t follower_count;
    uint64_t batch, synced[FOLLOWERS_MAX]; /* the newest, and how many each follower has */
    struct buf open, in; /* in: a follower's, from its leader */
    int leader; /* a follower's; 0: leads */
    bool is_written; /* something in the open batch, */
    bool is_writing, is_confirmed; /* in the one under way */
    struct client *clients[CLIENTS_MAX]; /* by fd */
    struct client *asking[CLIENTS_MAX], *waiting[CLIENTS_MAX];
    size_t asking_count, waiting_count;
};

static void must(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "floor: %s: %s\n", what, strerror(errno));
    exit(1);
}

/* --- the file --------------------------------------------------------------------------------- */

static int file_new(const char *dir, uint32_t node)
{
    char path[4096];
    snprintf(path, sizeof(path), "%s/floor-%u", dir, node);
    const int fd = open(path, O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0600);
    must(fd >= 0, path);
    char *zeros = xcalloc(1, 1 << 20);
    for (size_t at = 0; at < FILE_BYTES; at += 1 << 20)
        must(write(fd, zeros, 1 << 20) == 1 << 20, path);
    free(zeros);
    must(fsync(fd) == 0, path);
    return fd;
}

static void file_append(int fd, size_t *position, struct bytes data)
{
    if (*position + data.size > FILE_BYTES)
        *position = 0;
    must(pwrite(fd, data.data, data.size, (off_t)*position) == (ssize_t)data.size, "write");
    must(fdatasync(fd) == 0, "fdatasync");
    *position += data.size;
}

static void watch(const struct floor *f, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    must(epoll_ctl(f->epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
}

/* --- clients ---------------------------------------------------------------------------------- */

/* The size of the whole command at the start of in; 0: it is not whole. */
static size_t command_size(struct bytes in)
{
    const char *at = in.data, *end = at + in.size;
    size_t lines = 0;
    for (bool first = true; first || lines > 0; first = false) {
        const char *line = memchr(at, '\n', (size_t)(end - at));
        if (line == NULL)
            return 0;
        const size_t number = strtoul(at + 1, NULL, 10);
        at = line + 1;
        if (first) {
            lines = number;
            continue;
        }
        if ((size_t)(end - at) < number + 2)
            return 0;
        at += number + 2;
        lines--;
    }
    return (size_t)(at - (const char *)in.data);
}

static void accept_client(struct floor *f)
{
    const int fd = accept(f->listener, NULL, NULL), yes = 1;
    must(fd >= 0 && fd < CLIENTS_MAX, "accept");
    must(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) == 0, "setsockopt");
    watch(f, fd);
    f->clients[fd] = xcalloc(1, sizeof(struct client));
    f->clients[fd]->fd = fd;
}

static void hear_client(struct floor *f, struct client *c)
{
    const ssize_t got = recv(c->fd, buf_reserve(&c->in, READ_BYTES), READ_BYTES, 0);
    if (got <= 0) { /* its struct stays: an answer to it may be under way */
        epoll_ctl(f->epoll, EPOLL_CTL_DEL, c->fd, NULL);
        shutdown(c->fd, SHUT_RDWR);
        return;
    }
    buf_commit(&c->in, (size_t)got);
    size_t size;
    while (c->in.size > 0 && (size = command_size(buf_bytes(&c->in))) > 0) {
        if (c->asked++ == 0)
            f->asking[f->asking_count++] = c;
        c->config += memcmp(buf_data(&c->in) + 4, "$6\r\nCONFIG", 10) == 0;
        c->reads = memcmp(buf_data(&c->in) + 4, "$3\r\nGET", 7) == 0;
        f->is_written |= !c->reads;
        buf_append(&f->open, buf_data(&c->in), size);
        buf_consume(&c->in, size);
    }
}

static void answer(struct client *c)
{
    static const char config[] = "*2\r\n$4\r\nsave\r\n$0\r\n\r\n";
    static const char value[] = "$64\r\n0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\r\n";
    char out[8192];
    size_t size = 0;
    for (; c->under_way > 0 && size < sizeof(out) - sizeof(value); c->under_way--) {
        const char *reply = c->config > 0 ? config : c->reads ? value : "+OK\r\n";
        c->config -= c->config > 0;
        memcpy(out + size, reply, strlen(reply));
        size += strlen(reply);
    }
    must(send(c->fd, out, size, MSG_NOSIGNAL) == (ssize_t)size || errno == EPIPE, "send");
}

/* --- a batch ---------------------------------------------------------------------------------- */

static void say(int fd, uint32_t word, size_t size)
{
    must(write(fd, &word, size) == (ssize_t)size, "send");
}

/* What has come goes to all, the followers first: their disks are at it while ours is. */
static void write_batch(struct floor *f)
{
    const uint32_t size = (uint32_t)f->open.size;
    struct buf frame = {0};
    buf_append(&frame, &size, sizeof(size));
    buf_append_bytes(&frame, buf_bytes(&f->open));
    f->batch++;
    for (uint32_t i = 0; i < f->follower_count; i++)
        must(write(f->followers[i], buf_data(&frame), frame.size) == (ssize_t)frame.size, "send");
    file_append(f->file, &f->position, buf_bytes(&frame));
    buf_clear(&frame);
}

static void begin_batch(struct floor *f)
{
    f->waiting_count = f->asking_count;
    f->asking_count = 0;
    memcpy(f->waiting, f->asking, f->waiting_count * sizeof(*f->waiting));
    for (size_t i = 0; i < f->waiting_count; i++) {
        f->waiting[i]->under_way = f->waiting[i]->asked;
        f->waiting[i]->asked = 0;
    }
    f->is_writing = f->is_written && f->leader == 0;
    f->is_confirmed = f->leader == 0 && f->follower_count == 0;
    if (f->is_writing)
        write_batch(f);
    else if (f->leader != 0)
        say(f->leader, ASKS, 1);
    else if (!f->is_confirmed)
        say(f->followers[0], CONFIRM, sizeof(uint32_t));
    buf_reset(&f->open);
    f->is_written = false;
}

/* With its own file, which is synced before anything else is heard. */
static bool is_on_majority(const struct floor *f)
{
    uint32_t count = 1;
    for (uint32_t i = 0; i < f->follower_count; i++)
        count += f->synced[i] >= f->batch;
    return count > (f->follower_count + 1) / 2;
}

/* Alone it has a majority as soon as its own file is synced: then the next batch may begin. */
static void step(struct floor *f)
{
    while (f->asking_count > 0 || f->waiting_count > 0) {
        if (f->waiting_count == 0)
            begin_batch(f);
        if (f->is_writing ? !is_on_majority(f) : !f->is_confirmed)
            return;
        for (size_t i = 0; i < f->waiting_count; i++)
            answer(f->waiting[i]);
        f->waiting_count = 0;
    }
}

/* --- between nodes ---------------------------------------------------------------------------- */

static void hear_follower(struct floor *f, int fd)
{
    char said[64];
    const ssize_t got = read(fd, said, sizeof(said));
    must(got > 0, "a follower ended");
    for (ssize_t i = 0; i < got; i++)
        if (said[i] == ASKS)
            say(fd, CONFIRMED, sizeof(uint32_t));
        else if (said[i] == SAYS_CONFIRMED)
            f->is_confirmed = true;
        else
            for (uint32_t k = 0; k < f->follower_count; k++)
                f->synced[k] += f->followers[k] == fd;
}

static void hear_leader(struct floor *f)
{
    struct buf *in = &f->in;
    const ssize_t got = read(f->leader, buf_reserve(in, READ_BYTES), READ_BYTES);
    if (got <= 0)
        exit(0);
    buf_commit(in, (size_t)got);
    for (uint32_t size; in->size >= sizeof(size); buf_consume(in, sizeof(size) + size)) {
        memcpy(&size, buf_data(in), sizeof(size));
        const uint32_t word = size;
        size = word == CONFIRMED ? 0 : word;
        if (in->size < sizeof(size) + size)
            return;
        if (word == CONFIRMED) {
            f->is_confirmed = true;
        } else if (word == CONFIRM) {
            say(f->leader, SAYS_CONFIRMED, 1);
        } else {
            file_append(f->file, &f->position, bytes_of(buf_data(in), sizeof(size) + size));
            say(f->leader, SAYS_SYNCED, 1);
        }
    }
}

/* --- a node ----------------------------------------------------------------------------------- */

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int listen_at(uint16_t port)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), yes = 1;
    const struct sockaddr_in at = loopback(port);
    must(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)) == 0, "setsockopt");
    must(bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0, "bind");
    must(listen(fd, 511) == 0, "listen");
    return fd;
}

static void run(struct floor *f, const char *dir, uint32_t node, uint16_t port)
{
    f->file = file_new(dir, node);
    f->listener = listen_at(port);
    watch(f, f->listener);
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        const int count = epoll_wait(f->epoll, events, EVENTS_MAX, -1);
        for (int i = 0; i < count; i++) {
            const int fd = events[i].data.fd;
            if (fd == f->listener)
                accept_client(f);
            else if (f->clients[fd] != NULL)
                hear_client(f, f->clients[fd]);
            else if (fd == f->leader)
                hear_leader(f);
            else
                hear_follower(f, fd);
        }
        step(f);
    }
}

/* By TCP, as nodes on different machines have to; through a port that is free again afterwards. */
static void connect_pair(uint16_t port, int pair[2])
{
    const int listener = listen_at(port), yes = 1;
    const struct sockaddr_in at = loopback(port);
    pair[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    must(connect(pair[0], (const struct sockaddr *)&at, sizeof(at)) == 0, "connect");
    pair[1] = accept(listener, NULL, NULL);
    for (int i = 0; i < 2; i++)
        must(setsockopt(pair[i], IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) == 0, "setsockopt");
    close(listener);
}

static void start_follower(struct floor *f, const char *dir, uint16_t port)
{
    int pair[2];
    const uint32_t i = f->follower_count++;
    connect_pair((uint16_t)(port + i + 1), pair);
    const pid_t pid = fork();
    must(pid >= 0, "fork");
    if (pid == 0) {
        static struct floor follower;
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        close(pair[0]);
        follower.epoll = epoll_create1(EPOLL_CLOEXEC);
        follower.leader = pair[1];
        watch(&follower, pair[1]);
        run(&follower, dir, i + 2, (uint16_t)(port + i + 1));
    }
    close(pair[1]);
    f->followers[i] = pair[0];
    watch(f, pair[0]);
}

int main(int argc, char **argv)
{
    static struct floor f;
    errno = EINVAL;
    must(argc >= 3, "usage: floor DIR PORT [NODES]");
    const int followers = argc > 3 ? atoi(argv[3]) - 1 : 2;
    const uint16_t port = (uint16_t)atoi(argv[2]);
    must(followers >= 0 && followers <= FOLLOWERS_MAX, "NODES");
    f.epoll = epoll_create1(EPOLL_CLOEXEC);
    for (int i = 0; i < followers; i++)
        start_follower(&f, argv[1], port);
    run(&f, argv[1], 1, port);
}
