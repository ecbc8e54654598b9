/* log.c -- log lines through two buffers and a writer thread.
 *
 * log_line() appends to `filling` under a mutex and never waits for the disk. The writer swaps the
 * two buffers and writes the other one out:
 *
 *     log_line() --> filling --swap--> writing --> write(2)
 *
 * A line that does not fit into `filling` is dropped and counted. `write_mutex` is held around swap
 * and write, so that lines keep their order when log_drain() takes the writer's place. Both are
 * taken in the order write_mutex, mutex.
 *
 * syslog(3) waits for its daemon, so it has such a queue and a thread of its own. */

#define _GNU_SOURCE /* pthread_timedjoin_np */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

/* syslog.h has two of our names. */
enum { LOG_DEBUG_PRIORITY = LOG_DEBUG, LOG_INFO_PRIORITY = LOG_INFO,
       LOG_WARN_PRIORITY = LOG_WARNING, LOG_ERROR_PRIORITY = LOG_ERR };
#undef LOG_DEBUG
#undef LOG_INFO

#include "base/log.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "base/panic.h"
#include "base/thread.h"

#define LINE_SIZE_MAX 1024                /* a longer line is cut */
#define BUFFER_SIZE (256 * 1024)          /* some seconds of a busy log; what the disk may lag */
#define HEAD_SIZE_MAX 256                 /* level, module, event */
#define TIME_SIZE_MAX 40
#define DRAIN_WAIT_S 1                    /* how long a panic waits for a stuck disk */
#define CLOSE_WAIT_S 3                    /* and an orderly end */

struct lines {
    size_t size;
    char text[BUFFER_SIZE];
};

struct line_queue {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct lines buffers[2];
    struct lines *filling, *writing;
    uint64_t dropped; /* lines, since the last swap */
};

static struct logger {
    atomic_int level;
    pthread_mutex_t write_mutex;
    struct line_queue file;
    struct line_queue *_Atomic syslog; /* NULL: none; else it lives as long as the process */
    uint64_t unwritten; /* lines that are lost and not told yet; under write_mutex, as the next */
    bool is_torn;       /* the file ends within a line */
    atomic_bool open; /* the writer runs */
    bool closing;
    atomic_int fd; /* log_fd() takes no lock */
    char path[PATH_MAX]; /* "": stderr */
    atomic_bool is_renamed; /* the file: it is to be opened anew */
    pthread_t writer;
    void (*sink)(void *context, enum log_level level, const char *line);
    void *sink_context;
} logger = {
    .level = LOG_INFO,
    .write_mutex = PTHREAD_MUTEX_INITIALIZER,
    .file = {.mutex = PTHREAD_MUTEX_INITIALIZER,
             .changed = PTHREAD_COND_INITIALIZER,
             .filling = &logger.file.buffers[0],
             .writing = &logger.file.buffers[1]},
    .fd = STDERR_FILENO,
};

static const char *const level_names[] = {"debug", "info", "warn", "error", "off"};

/* Makes the lines that have come `writing`; how many more were dropped. */
static uint64_t swap(struct line_queue *q)
{
    pthread_mutex_lock(&q->mutex);
    struct lines *full = q->filling;
    q->filling = q->writing;
    q->writing = full;
    const uint64_t dropped = q->dropped;
    q->dropped = 0;
    pthread_mutex_unlock(&q->mutex);
    return dropped;
}

/* The bytes that the file did not take. */
static size_t write_some(const char *text, size_t size)
{
    while (size > 0) {
        const ssize_t written = write(logger.fd, text, size);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            break;
        text += written;
        size -= (size_t)written;
        logger.is_torn = text[-1] != '\n';
    }
    return size;
}

/* A full disk costs lines: how many of these. write_mutex is held. */
static uint64_t write_out(const char *text, size_t size)
{
    const size_t left = logger.is_torn && write_some("\n", 1) > 0 ? size : write_some(text, size);
    uint64_t lost = 0;
    for (size_t i = size - left; i < size; i++)
        lost += text[i] == '\n';
    return lost;
}

/* "TIME LEVEL MODULE: ...": syslog has a time and a level of its own. */
static void tell_syslog(const char *text, size_t size)
{
    static const int priorities[] = {LOG_DEBUG_PRIORITY, LOG_INFO_PRIORITY, LOG_WARN_PRIORITY,
                                     LOG_ERROR_PRIORITY};
    for (const char *end; size > 0 && (end = memchr(text, '\n', size)) != NULL;
         size -= (size_t)(end + 1 - text), text = end + 1) {
        const char *level = memchr(text, ' ', (size_t)(end - text));
        const char *rest = level == NULL ? NULL : memchr(level + 1, ' ', (size_t)(end - level - 1));
        if (rest == NULL)
            continue;
        size_t i = ARRAY_COUNT(priorities) - 1;
        while (i > 0 && strncmp(level + 1, level_names[i], strlen(level_names[i])) != 0)
            i--;
        syslog(priorities[i], "%.*s", (int)(end - rest - 1), rest + 1);
    }
}

static size_t format_time(char *to, size_t size)
{
    const uint64_t now_ms = clock_wall_ms();
    const time_t now = (time_t)(now_ms / 1000);
    struct tm utc;
    gmtime_r(&now, &utc);
    const size_t at = strftime(to, size, "%Y-%m-%dT%H:%M:%S", &utc);
    return at + (size_t)snprintf(to + at, size - at, ".%03uZ ", (unsigned)(now_ms % 1000));
}

static int open_file(const char *path)
{
    return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
}

/* A new file that cannot be had is told to the old one. write_mutex is held. */
static void open_anew(void)
{
    char line[HEAD_SIZE_MAX];
    const int fd = open_file(logger.path);
    if (fd >= 0) {
        close(atomic_exchange(&logger.fd, fd));
        logger.is_torn = logger.is_torn && lseek(fd, 0, SEEK_END) != 0;
        return;
    }
    const int why = errno;
    const size_t at = format_time(line, sizeof(line));
    snprintf(line + at, sizeof(line) - at, "error log: the old file goes on, a new one cannot be "
             "opened error=\"%s\"\n", strerror(why));
    write_out(line, strlen(line));
}

/* Swaps and writes one buffer. write_mutex is held. */
static void write_filled(void)
{
    char dropped_line[HEAD_SIZE_MAX] = "";
    if (atomic_exchange(&logger.is_renamed, false) && logger.path[0] != '\0')
        open_anew();
    logger.unwritten += swap(&logger.file);
    struct lines *full = logger.file.writing;
    logger.unwritten += write_out(full->text, full->size);
    full->size = 0;
    if (logger.unwritten > 0) {
        const size_t at = format_time(dropped_line, sizeof(dropped_line));
        snprintf(dropped_line + at, sizeof(dropped_line) - at,
                 "warn log: lines dropped count=%" PRIu64 "\n", logger.unwritten);
        if (write_out(dropped_line, strlen(dropped_line)) == 0)
            logger.unwritten = 0;
    }
}

static void *writer_main(void *unused)
{
    (void)unused;
    for (bool closing = false; !closing;) {
        pthread_mutex_lock(&logger.file.mutex);
        while (logger.file.filling->size == 0 && !logger.closing)
            pthread_cond_wait(&logger.file.changed, &logger.file.mutex);
        closing = logger.closing;
        pthread_mutex_unlock(&logger.file.mutex);

        pthread_mutex_lock(&logger.write_mutex);
        write_filled();
        pthread_mutex_unlock(&logger.write_mutex);
    }
    return NULL;
}

/* Signals are for the thread that waits for them, not for this one. */
static int start_writer(void)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int outcome = pthread_create(&logger.writer, NULL, writer_main, NULL);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return outcome;
}

static void close_file(void)
{
    if (logger.fd != STDERR_FILENO)
        close(logger.fd);
    logger.fd = STDERR_FILENO;
    logger.path[0] = '\0';
}

enum status log_open(const char *path, enum log_level level, struct error *e)
{
    CHECK(!logger.open);
    if (path != NULL && path[0] != '\0') {
        const int fd = strlen(path) < sizeof(logger.path) ? open_file(path) : -1;
        if (fd < 0)
            return fail(e, STATUS_IO, "log file %s: %s", path, strerror(errno));
        logger.fd = fd;
        strcpy(logger.path, path);
    }
    log_set_level(level);
    logger.closing = false;
    const int outcome = start_writer();
    if (outcome != 0) {
        close_file();
        return fail(e, STATUS_IO, "log thread: %s", strerror(outcome));
    }
    logger.open = true;
    return STATUS_OK;
}

static void *syslog_main(void *context)
{
    struct line_queue *q = context;
    for (;;) {
        pthread_mutex_lock(&q->mutex);
        q->writing->size = 0;
        pthread_cond_broadcast(&q->changed); /* for await_syslog() */
        while (q->filling->size == 0)
            pthread_cond_wait(&q->changed, &q->mutex);
        pthread_mutex_unlock(&q->mutex);

        const uint64_t dropped = swap(q);
        tell_syslog(q->writing->text, q->writing->size);
        if (dropped > 0)
            syslog(LOG_WARN_PRIORITY, "log: lines dropped count=%" PRIu64, dropped);
    }
    return NULL;
}

void log_to_syslog(const char *ident, int facility)
{
    CHECK(logger.syslog == NULL);
    struct line_queue *q = xcalloc(1, sizeof(*q));
    pthread_mutex_init(&q->mutex, NULL);
    pthread_cond_init(&q->changed, NULL);
    q->filling = &q->buffers[0];
    q->writing = &q->buffers[1];
    openlog(ident, LOG_PID, facility); /* the thread connects: that may wait too */
    const int outcome = thread_start_detached("syslog", syslog_main, q);
    if (outcome != 0)
        panic("syslog thread: %s", strerror(outcome));
    logger.syslog = q;
}

static struct timespec in_seconds(int seconds)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += seconds;
    return until;
}

/* Until it has taken all lines, or stalls. */
static void await_syslog(void)
{
    struct line_queue *q = logger.syslog;
    if (q == NULL)
        return;
    const struct timespec until = in_seconds(DRAIN_WAIT_S);
    pthread_mutex_lock(&q->mutex);
    for (int late = 0; late == 0 && q->filling->size + q->writing->size > 0;)
        late = pthread_cond_timedwait(&q->changed, &q->mutex, &until);
    pthread_mutex_unlock(&q->mutex);
}

void log_close(void)
{
    if (!logger.open)
        return;
    await_syslog();
    pthread_mutex_lock(&logger.file.mutex);
    logger.closing = true;
    pthread_cond_signal(&logger.file.changed);
    pthread_mutex_unlock(&logger.file.mutex);
    const struct timespec until = in_seconds(CLOSE_WAIT_S);
    if (pthread_timedjoin_np(logger.writer, NULL, &until) != 0)
        return;
    logger.open = false;
    close_file();
}

void log_reopen(void)
{
    atomic_store(&logger.is_renamed, true);
}

void log_set_level(enum log_level level)
{
    atomic_store_explicit(&logger.level, level, memory_order_relaxed);
}

enum log_level log_level(void)
{
    return (enum log_level)atomic_load_explicit(&logger.level, memory_order_relaxed);
}

void log_set_sink(void (*sink)(void *context, enum log_level level, const char *line),
                  void *context)
{
    logger.sink = sink;
    logger.sink_context = context;
}

static size_t bounded(int printed, size_t room)
{
    if (printed < 0)
        return 0;
    return MIN((size_t)printed, room - 1); /* what vsnprintf wrote of it */
}

/* "level module event key=value": one line, whatever clients have put into it. */
static size_t format_line(char *line, size_t size, const char *head, const char *format,
                          va_list args)
{
    size_t at = bounded(snprintf(line, size, "%s", head), size);
    if (format[0] != '\0' && at + 1 < size) {
        line[at++] = ' ';
        at += bounded(vsnprintf(line + at, size - at, format, args), size - at);
    }
    for (size_t i = 0; i < at; i++)
        if ((unsigned char)line[i] < ' ' || line[i] == 0x7f)
            line[i] = '?';
    return at;
}

/* Drops the line when the writer lags by a whole buffer. */
static void enqueue(struct line_queue *q, const char *time, const char *line, size_t size)
{
    const size_t time_size = strlen(time);
    pthread_mutex_lock(&q->mutex);
    struct lines *to = q->filling;
    if (time_size + size + 1 > sizeof(to->text) - to->size) {
        q->dropped++;
    } else {
        if (to->size == 0)
            pthread_cond_broadcast(&q->changed); /* else the writer is on its way already */
        memcpy(to->text + to->size, time, time_size);
        memcpy(to->text + to->size + time_size, line, size);
        to->text[to->size + time_size + size] = '\n';
        to->size += time_size + size + 1;
    }
    pthread_mutex_unlock(&q->mutex);
}

void log_line(enum log_level level, const char *module, const char *event, const char *format, ...)
{
    char head[HEAD_SIZE_MAX];
    char line[LINE_SIZE_MAX];
    CHECK(level < LOG_OFF);
    snprintf(head, sizeof(head), "%s %s: %s", level_names[level], module, event);
    va_list args;
    va_start(args, format);
    const size_t size = format_line(line, sizeof(line), head, format, args);
    va_end(args);
    if (logger.sink != NULL) {
        logger.sink(logger.sink_context, level, line);
        return;
    }

    char time[TIME_SIZE_MAX];
    format_time(time, sizeof(time));
    enqueue(&logger.file, time, line, size);
    if (logger.syslog != NULL)
        enqueue(logger.syslog, time, line, size);
    if (!logger.open)
        log_drain();
}

int log_fd(void)
{
    return logger.fd;
}

/* A panic must end even if the writer hangs in a write to a dead disk: then lines are lost. */
void log_drain(void)
{
    const struct timespec until = in_seconds(DRAIN_WAIT_S);
    if (pthread_mutex_timedlock(&logger.write_mutex, &until) == 0) {
        write_filled();
        pthread_mutex_unlock(&logger.write_mutex);
    }
    await_syslog();
}
