#define _GNU_SOURCE /* pthread_setname_np(), sched_getaffinity() */
#include "base/thread.h"

#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "base/bytes.h"
#include "base/cgroup.h"
#include "base/panic.h"

/* As the main thread has it: scripts run in others, too. Without a limit glibc would give 2 MiB. */
#define STACK_BYTES_MIN ((size_t)8 << 20)
#define PROCESSORS_MAX 8192 /* of Linux, which refuses a set without room for all of its own */

int thread_try_start(pthread_t *thread, const char *name, void *(*run)(void *), void *context)
{
    pthread_attr_t attributes;
    size_t stack_bytes = 0;
    pthread_attr_init(&attributes);
    pthread_attr_getstacksize(&attributes, &stack_bytes);
    if (stack_bytes < STACK_BYTES_MIN)
        pthread_attr_setstacksize(&attributes, STACK_BYTES_MIN);
    sigset_t all, before;
    sigfillset(&all);
    sigdelset(&all, SIGSEGV); /* blocked, these end the process without panic_explain_faults() */
    sigdelset(&all, SIGBUS);
    sigdelset(&all, SIGFPE);
    sigdelset(&all, SIGILL);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int outcome = pthread_create(thread, &attributes, run, context);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    if (outcome == 0)
        pthread_setname_np(*thread, name);
    return outcome;
}

void thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *context)
{
    const int outcome = thread_try_start(thread, name, run, context);
    if (outcome != 0)
        panic("cannot start the thread %s: %s", name, strerror(outcome));
}

int thread_start_detached(const char *name, void *(*run)(void *), void *context)
{
    pthread_t thread;
    const int outcome = thread_try_start(&thread, name, run, context);
    if (outcome == 0)
        pthread_detach(thread);
    return outcome;
}

bool thread_raise_stack_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_STACK, &limit) != 0)
        return false;
    if (limit.rlim_cur >= STACK_BYTES_MIN)
        return true;
    limit.rlim_cur = MIN(STACK_BYTES_MIN, limit.rlim_max);
    return setrlimit(RLIMIT_STACK, &limit) == 0 && limit.rlim_cur == STACK_BYTES_MIN;
}

size_t thread_processors(void)
{
    cpu_set_t usable[PROCESSORS_MAX / CPU_SETSIZE];
    static _Atomic uint64_t known_quota;
    if (sched_getaffinity(0, sizeof(usable), usable) != 0)
        return 0;
    uint64_t quota = known_quota;
    if (quota == 0)
        known_quota = quota = cgroup_limits("").processors;
    return (size_t)MIN((uint64_t)CPU_COUNT_S(sizeof(usable), usable), quota);
}

uint64_t thread_cpu_us(pthread_t thread)
{
    clockid_t clock;
    struct timespec used;
    if (pthread_getcpuclockid(thread, &clock) != 0 || clock_gettime(clock, &used) != 0)
        return 0;
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}
