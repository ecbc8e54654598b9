/* io_threads.c -- the pool of I/O threads: their start and end, how many take connections, and when
 * they wake the data loop. */

#include "server/io_threads_internal.h"

#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/log.h"
#include "base/thread.h"

#define NEWS_GATHERED 32 /* of one thread: worth waking a data loop that dozes */
#define SHARE_MAX 75 /* percent of a processor: with more to do for each, one more thread helps */
#define SHARE_MIN 50 /* with less for each of one less, that one can go */

static void free_thread(struct io_thread *t)
{
    CHECK(t->figures.clients == 0);
    channel_clear(&t->orders);
    channel_clear(&t->news);
    free(t->giving.of);
    free(t->telling.of);
    if (t->poll_fd >= 0)
        close(t->poll_fd);
    if (t->wake_fd >= 0)
        close(t->wake_fd);
    free(t);
}

/* One more: 0, or an errno. */
static int start(struct io_threads *io)
{
    struct io_thread *t = xcalloc(1, sizeof(*t));
    char name[16];
    t->all = io;
    t->number = io->started + 1;
    pthread_mutex_init(&t->orders.lock, NULL);
    pthread_mutex_init(&t->news.lock, NULL);
    queue_init(&t->lingering);
    snprintf(name, sizeof(name), "io_thd_%hu", (unsigned short)t->number);
    t->poll_fd = epoll_create1(EPOLL_CLOEXEC);
    t->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    const bool can_wait = t->poll_fd >= 0 && t->wake_fd >= 0 &&
                          epoll_ctl(t->poll_fd, EPOLL_CTL_ADD, t->wake_fd, &event) == 0;
    const int outcome = can_wait ? thread_try_start(&t->thread, name, io_thread_run, t) : errno;
    if (outcome == 0)
        io->threads[io->started++] = t;
    else
        free_thread(t);
    return outcome;
}

void io_thread_wake(struct io_thread *t)
{
    const uint64_t one = 1;
    if (write(t->wake_fd, &one, sizeof(one)) < 0)
        return; /* the counter is full: it is awake */
}

static void end_from(struct io_threads *io, size_t first)
{
    for (size_t i = first; i < io->started; i++) {
        atomic_store(&io->threads[i]->ends, true);
        io_thread_wake(io->threads[i]);
    }
    for (size_t i = first; i < io->started; i++)
        pthread_join(io->threads[i]->thread, NULL);
}

struct io_threads *io_threads_new(struct loop *loop, io_tell *tell)
{
    struct io_threads *io = xcalloc(1, sizeof(*io));
    io->loop = loop;
    io->tell = tell;
    return io;
}

/* Not as many as it can get: child processes and look-ups of names would find no room. */
enum status io_threads_prepare(struct io_threads *io, size_t count, struct error *e)
{
    CHECK(count <= IO_THREADS_MAX);
    const size_t before = io->started;
    int outcome = 0;
    while (outcome == 0 && io->started < count)
        outcome = start(io);
    if (outcome == 0)
        return STATUS_OK;
    end_from(io, before);
    while (io->started > before)
        free_thread(io->threads[--io->started]);
    return fail(e, STATUS_IO, "cannot start %zu more threads: %s", count - before,
                strerror(outcome));
}

void io_threads_set(struct io_threads *io, size_t count)
{
    struct error e;
    if (count != io->asked && io_threads_prepare(io, count, &e) != STATUS_OK)
        log_warn("server", "there are fewer I/O threads than io-threads says", "error=\"%s\"",
                 e.text);
    io->asked = count;
    io->wanted = MIN(count, io->started);
    io->active = MIN(MAX(io->active, 1), io->wanted);
}

size_t io_threads_wanted(const struct io_threads *io)
{
    return io->wanted;
}

/* The data loop, the log writer, the state's workers and the clients' other programs need
 * processors, too; and reading and writing take some three times what a command does. */
size_t io_threads_by_setting(uint64_t setting)
{
    if (setting != 0)
        return (size_t)setting - 1;
    const size_t count = thread_processors();
    return count < 4 ? 0 : MIN(count / 2 - 1, 4);
}

void io_threads_adapt(struct io_threads *io, uint64_t now_us, bool are_all)
{
    uint64_t all_us = 0;
    for (size_t i = 0; i < io->started; i++) {
        all_us += thread_cpu_us(io->threads[i]->thread);
        io->threads[i]->turns /= 2;
    }
    io->turns /= 2;
    io->looks++;
    const uint64_t since_us = MAX(now_us - io->looked_us, 1);
    const uint64_t percent = (all_us - MIN(all_us, io->cpu_us)) * 100 / since_us;
    io->cpu_us = all_us;
    io->looked_us = now_us;
    if (are_all)
        io->active = io->wanted;
    else if (percent > io->active * SHARE_MAX && io->active < io->wanted)
        io->active++;
    else if (io->active > 1 && percent < (io->active - 1) * SHARE_MIN)
        io->active--;
}

void io_threads_free(struct io_threads *io)
{
    if (io == NULL)
        return;
    io_threads_give(io);
    end_from(io, 0);
    io_threads_take(io);
    for (size_t i = 0; i < io->started; i++)
        free_thread(io->threads[i]);
    free(io->taken.of);
    free(io);
}

bool io_threads_sleep(struct io_threads *io, bool dozes)
{
    if (io->started == 0)
        return true;
    if (io->kept != NULL)
        return false;
    const size_t wakes_at = dozes ? NEWS_GATHERED : 1;
    atomic_store(&io->wakes_at, wakes_at);
    for (size_t i = 0; i < io->started; i++)
        if (atomic_load(&io->threads[i]->news.count) >= wakes_at)
            return false;
    return true;
}

void io_threads_awake(struct io_threads *io)
{
    if (io->started > 0)
        atomic_store(&io->wakes_at, 0);
}

size_t io_threads_count(const struct io_threads *io)
{
    return io == NULL ? 0 : io->started;
}

uint64_t io_threads_lingering(const struct io_threads *io)
{
    return io == NULL ? 0 : io->unfinished;
}

void io_thread_figures(const struct io_threads *io, size_t thread, struct io_thread_figures *to)
{
    *to = io->threads[thread - 1]->figures;
}
