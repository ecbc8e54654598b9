/* shim_threads.c -- a system that allows no more threads (a cgroup's pids.max, RLIMIT_NPROC), for
 * one process: preloaded (LD_PRELOAD) into a node by thread_tests.py.
 *
 *   SHIM_THREADS_CONTROL  a file with an int32_t, mapped: so many more can begin; -1: any number */

#define _GNU_SOURCE /* RTLD_NEXT */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static _Atomic int32_t *allowed;

__attribute__((constructor)) static void shim_open(void)
{
    const char *path = getenv("SHIM_THREADS_CONTROL");
    const int fd = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
    allowed = mmap(NULL, sizeof(*allowed), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (allowed == MAP_FAILED)
        abort();
    close(fd);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                   void *context)
{
    typeof(pthread_create) *const next = dlsym(RTLD_NEXT, "pthread_create");
    if (allowed != NULL && *allowed == 0)
        return EAGAIN;
    if (allowed != NULL && *allowed > 0)
        --*allowed;
    return next(thread, attributes, run, context);
}
