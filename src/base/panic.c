/* panic.c -- the last words of the process.
 *
 * Order: message and backtrace to stderr by write(2), which needs no lock and no memory; what waits
 * in the log; the hook; abort. A panic within a panic skips what has been begun already. */

#include "base/panic.h"

#include <execinfo.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/log.h"

#define FRAMES_MAX 64
#define MESSAGE_MAX 1024
#define LAST_WORDS_S 5 /* a pipe may be full, or a disk hang */

static _Atomic(void (*)(void *context, const char *message)) panic_hook;
static void *panic_context;
static atomic_flag hook_called = ATOMIC_FLAG_INIT;
static thread_local bool panicking;
static thread_local struct {
    const char *what;
    uint64_t number;
} note;

static void write_to(int fd, const char *text)
{
    size_t left = strlen(text);
    while (left > 0) {
        const ssize_t written = write(fd, text, left);
        if (written <= 0)
            return; /* nobody listens; what comes next is more urgent */
        text += written;
        left -= (size_t)written;
    }
}

/* A daemon has no stderr. */
static void write_all(const char *text)
{
    write_to(STDERR_FILENO, text);
    if (log_fd() != STDERR_FILENO)
        write_to(log_fd(), text);
}

static void write_backtrace(int fd)
{
    void *frames[FRAMES_MAX];
    backtrace_symbols_fd(frames, backtrace(frames, FRAMES_MAX), fd);
}

/* Set again, the hook may run again: tests and simulators live through several panics. */
void panic_set_hook(void (*hook)(void *context, const char *message), void *context)
{
    panic_context = context;
    atomic_store(&panic_hook, hook);
    atomic_flag_clear(&hook_called);
}

void panic_note(const char *what, uint64_t number)
{
    note.number = number;
    note.what = what;
}

/* Behind the message: what the thread was at. */
static void add_note(char *message, size_t size)
{
    const size_t at = strlen(message);
    if (note.what != NULL)
        snprintf(message + at, size - at, " (%s %llu)", note.what, (unsigned long long)note.number);
}

void panic_at(const char *file, int line, const char *format, ...)
{
    if (panicking)
        abort();
    panicking = true;
    const unsigned alarm_s = alarm(LAST_WORDS_S);

    char message[MESSAGE_MAX];
    const int prefix = snprintf(message, sizeof(message), "%s:%d: ", file, line);
    const size_t at = prefix < 0 ? 0 : (size_t)prefix;
    if (at < sizeof(message)) {
        va_list args;
        va_start(args, format);
        vsnprintf(message + at, sizeof(message) - at, format, args);
        va_end(args);
    }
    add_note(message, sizeof(message));
    write_to(STDERR_FILENO, "panic: ");
    write_to(STDERR_FILENO, message);
    write_to(STDERR_FILENO, "\n");
    write_backtrace(STDERR_FILENO);
    log_line(LOG_ERROR, "panic", "the process stops", "%s", message);
    log_drain();

    void (*hook)(void *, const char *) = atomic_load(&panic_hook);
    if (hook != NULL && !atomic_flag_test_and_set(&hook_called)) {
        alarm(alarm_s);
        panicking = false; /* the hook may longjmp away; if it panics, hook_called ends that */
        hook(panic_context, message);
    }
    abort();
}

static const char *abort_text;

static void explain_abort(int number)
{
    (void)number;
    if (panicking)
        return;
    alarm(LAST_WORDS_S);
    char message[128] = "";
    add_note(message, sizeof(message));
    write_all(abort_text); /* abort() goes on when this returns */
    if (*message == '\0')
        return;
    write_all(message + 1); /* behind its blank */
    write_all("\n");
}

void panic_explain_aborts(const char *text)
{
    abort_text = text;
    const struct sigaction action = {.sa_handler = explain_abort, .sa_flags = (int)SA_RESETHAND};
    if (sigaction(SIGABRT, &action, NULL) != 0)
        panic("sigaction failed");
}

static void explain_fault(int number, siginfo_t *info, void *context)
{
    (void)context;
    alarm(LAST_WORDS_S);
    char message[256];
    if (info->si_code > 0)
        snprintf(message, sizeof(message), "panic: signal %d at address %p", number, info->si_addr);
    else
        snprintf(message, sizeof(message), "panic: signal %d from pid %d", number, info->si_pid);
    add_note(message, sizeof(message));
    write_all(message);
    write_all("\n");
    write_backtrace(STDERR_FILENO);
    if (log_fd() != STDERR_FILENO)
        write_backtrace(log_fd());
    raise(number); /* once this has returned, so a core dump shows the place */
}

void panic_explain_faults(void)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL};
    const struct sigaction action = {.sa_sigaction = explain_fault,
                                     .sa_flags = (int)(SA_SIGINFO | SA_RESETHAND)};
    void *frame;
    backtrace(&frame, 1); /* its first call loads a library */
    for (size_t i = 0; i < sizeof(faults) / sizeof(*faults); i++) {
        struct sigaction old;
        if (sigaction(faults[i], NULL, &old) != 0 ||
            (old.sa_handler == SIG_DFL && sigaction(faults[i], &action, NULL) != 0))
            panic("sigaction failed");
    }
}

void *xmalloc(size_t size)
{
    void *data = malloc(size == 0 ? 1 : size);
    if (data == NULL)
        panic("out of memory: %zu bytes", size);
    return data;
}

void *xcalloc(size_t count, size_t size)
{
    void *data = count == 0 || size == 0 ? calloc(1, 1) : calloc(count, size);
    if (data == NULL)
        panic("out of memory: %zu times %zu bytes", count, size);
    return data;
}

void *xrealloc(void *data, size_t size)
{
    void *moved = realloc(data, size == 0 ? 1 : size);
    if (moved == NULL)
        panic("out of memory: %zu bytes", size);
    return moved;
}

char *xstrdup(const char *text)
{
    const size_t size = strlen(text) + 1;
    return memcpy(xmalloc(size), text, size);
}

#define MAPPED_BYTES_MIN ((size_t)1 << 20)

void *xreserve(size_t count, size_t size)
{
    size_t bytes;
    if (ckd_mul(&bytes, count, size) || bytes < MAPPED_BYTES_MIN)
        return xcalloc(count, size);
    void *data = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (data == MAP_FAILED)
        panic("out of memory: %zu bytes", bytes);
    return data;
}

void xreserve_free(void *data, size_t count, size_t size)
{
    if (count * size < MAPPED_BYTES_MIN)
        free(data);
    else if (munmap(data, count * size) != 0)
        panic("munmap failed");
}
