/* spool.c -- see spool.h.
 *
 *   source --> newest --> file --> oldest --> reader
 *                 '------------------^  while the file is empty */

#define _GNU_SOURCE /* fallocate, sync_file_range */
#include "import/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/panic.h"
#include "import/sidecar.h"

#define CHUNK_SIZE ((size_t)256 << 10)
#define STEP_SIZE ((off_t)8 << 20) /* of the file: written back, and freed, at a time */
#define SIGN_MS 1000

struct chunk {
    char data[CHUNK_SIZE];
    size_t begin, end; /* what waits to go on */
};

struct spool {
    const struct spool_options *o;
    int local, remote, file;
    struct chunk newest, oldest;
    off_t freed, begin, written, end; /* places in the file; begin to end waits to go on */
    bool has_ended, is_unwanted;      /* the source's connection; the reader's */
    bool is_of_use, has_warned;
    atomic_bool *is_ahead; /* shared with the reader */
    uint64_t sign_us;
};

static bool is_empty(const struct chunk *c)
{
    return c->begin == c->end;
}

/* --- the file --------------------------------------------------------------------------------- */

/* Returns false. */
static bool cannot_keep(struct spool *s, const char *why)
{
    if (!s->has_warned)
        fprintf(stderr, "what the source sends cannot be kept in %s (%s): it has to wait\n",
                s->o->dir, why);
    s->has_warned = true;
    return false;
}

bool spool_unnamed_file(const char *dir, int *fd)
{
    char path[PATH_MAX];
    snprintf(path, sizeof(path), "%s/spool-XXXXXX", dir);
    *fd = mkstemp(path);
    return *fd >= 0 && unlink(path) == 0;
}

static void give_up(struct spool *s, const char *why)
{
    fprintf(stderr, "what the source sent cannot be read from %s: %s\n", s->o->dir, why);
    s->is_unwanted = true;
}

/* Pages that the disk has not taken may be read back as zeros, and the stream has no checksum. The
 * system tells of that once, to any call that waits for a part of the file. */
static void await_written(struct spool *s, off_t from, off_t size)
{
    if (sync_file_range(s->file, from, size, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 &&
        (errno == EIO || errno == ENOSPC || errno == EDQUOT))
        give_up(s, strerror(errno));
}

/* A sync of the node's log would wait for all that is unwritten on its disk. */
static void write_back(struct spool *s)
{
    if (s->end - s->written < STEP_SIZE)
        return;
    if (s->written > 0)
        await_written(s, 0, s->written);
    sync_file_range(s->file, s->written, s->end - s->written, SYNC_FILE_RANGE_WRITE);
    s->written = s->end;
}

static bool keep(struct spool *s)
{
    struct chunk *c = &s->newest;
    struct statvfs disk;
    if ((s->file < 0 && !spool_unnamed_file(s->o->dir, &s->file)) || fstatvfs(s->file, &disk) != 0)
        return cannot_keep(s, strerror(errno));
    const uint64_t size = (uint64_t)(s->end - s->freed) + CHUNK_SIZE;
    if ((uint64_t)disk.f_bavail * disk.f_frsize < s->o->reserve + 2 * size)
        return cannot_keep(s, "too little free space");
    const ssize_t done = pwrite(s->file, c->data + c->begin, c->end - c->begin, s->end);
    if (done <= 0)
        return cannot_keep(s, strerror(errno));
    c->begin += (size_t)done;
    s->end += done;
    write_back(s);
    return true;
}

/* A file system that cannot make holes has its space back when all is read. */
static void free_read(struct spool *s)
{
    const int hole = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    if (s->begin - s->freed >= STEP_SIZE && fallocate(s->file, hole, s->freed, STEP_SIZE) == 0)
        s->freed += STEP_SIZE;
    if (s->begin == s->end && ftruncate(s->file, 0) == 0)
        s->freed = s->begin = s->written = s->end = 0;
}

static void read_back(struct spool *s)
{
    const size_t size = MIN((size_t)(s->end - s->begin), CHUNK_SIZE);
    const ssize_t done = pread(s->file, s->oldest.data, size, s->begin);
    if (done <= 0) {
        give_up(s, done < 0 ? strerror(errno) : "the file is too short");
        return;
    }
    await_written(s, s->begin, done);
    s->oldest.begin = 0;
    s->oldest.end = (size_t)done;
    s->begin += done;
    free_read(s);
}

/* --- passing on ------------------------------------------------------------------------------- */

static bool receive(struct spool *s)
{
    struct chunk *c = &s->newest;
    if (!is_empty(c) || s->has_ended)
        return false;
    c->begin = 0;
    c->end = sidecar_moved(recv(s->remote, c->data, CHUNK_SIZE, MSG_DONTWAIT), &s->has_ended);
    s->is_of_use = s->is_of_use || s->o->is_of_use(s->o->context, bytes_of(c->data, c->end));
    return c->end > 0;
}

static bool give(struct spool *s)
{
    if (is_empty(&s->oldest) && s->begin < s->end)
        read_back(s);
    struct chunk *c = is_empty(&s->oldest) ? &s->newest : &s->oldest;
    if (is_empty(c) || s->is_unwanted)
        return false;
    const size_t done = sidecar_moved(
        send(s->local, c->data + c->begin, c->end - c->begin, MSG_DONTWAIT), &s->is_unwanted);
    c->begin += done;
    return done > 0;
}

static bool holds_any(const struct spool *s)
{
    return !is_empty(&s->newest) || s->begin < s->end || !is_empty(&s->oldest);
}

/* If it does not arrive, receive() finds out. */
static void give_sign(struct spool *s)
{
    const uint64_t now_us = clock_boot_us();
    if (s->has_ended || now_us - s->sign_us < SIGN_MS * UINT64_C(1000) || !holds_any(s))
        return;
    s->sign_us = now_us;
    send(s->remote, s->o->sign.data, s->o->sign.size, MSG_DONTWAIT);
}

static void rest(struct spool *s)
{
    const bool receives = is_empty(&s->newest) && !s->has_ended;
    struct pollfd both[] = {
        {.fd = s->local, .events = holds_any(s) ? POLLOUT : 0},
        {.fd = receives ? s->remote : -1, .events = POLLIN},
    };
    if (poll(both, 2, SIGN_MS) > 0 && (both[0].revents & (POLLHUP | POLLERR)) != 0)
        s->is_unwanted = true;
}

static bool goes_on(const struct spool *s)
{
    return !s->is_unwanted && (!s->has_ended || (s->is_of_use && holds_any(s)));
}

static void run(int local, int remote, void *context)
{
    struct spool *s = context;
    s->local = local;
    s->remote = remote;
    signal(SIGXFSZ, SIG_IGN);
    s->is_of_use = s->o->is_of_use == NULL;
    while (goes_on(s)) {
        bool has_moved = receive(s);
        has_moved |= give(s);
        has_moved |= !is_empty(&s->newest) && keep(s);
        atomic_store(s->is_ahead, holds_any(s));
        give_sign(s);
        if (!has_moved && goes_on(s))
            rest(s);
    }
}

enum status spool_open(const struct spool_options *options, int fd, struct spool_end *end,
                       struct error *e)
{
    struct timeval timeout;
    socklen_t size = sizeof(timeout);
    atomic_bool *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    *end = (struct spool_end){.fd = -1};
    if (shared == MAP_FAILED)
        return fail(e, STATUS_IO, "mmap: %s", strerror(errno));
    struct spool *s = xcalloc(1, sizeof(*s));
    s->o = options;
    s->file = -1;
    end->is_ahead = s->is_ahead = shared;
    const enum status status = sidecar_start(fd, run, s, &end->fd, e);
    free(s);
    if (status == STATUS_OK && getsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, &size) == 0)
        setsockopt(end->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, size);
    return status;
}

bool spool_has_more(const struct spool_end *end)
{
    struct pollfd more = {.fd = end->fd, .events = POLLIN};
    while (atomic_load(end->is_ahead))
        if (poll(&more, 1, 1) > 0)
            return true;
    return poll(&more, 1, 0) > 0;
}

void spool_forget(struct spool_end *end)
{
    if (end->is_ahead != NULL)
        munmap((void *)end->is_ahead, sizeof(*end->is_ahead));
    end->is_ahead = NULL;
}

/* Not /tmp, which is often memory. */
const char *spool_default_dir(void)
{
    const char *dir = getenv("TMPDIR");
    return dir != NULL && *dir != '\0' ? dir : "/var/tmp";
}
