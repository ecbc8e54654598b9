#include "kv/trash.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "base/thread.h"

#define REST_TIMES 9 /* as long as a removal took: the disk is others' for nine tenths */
#define REST_MAX_US UINT64_C(1000000)
#define LOOK_US UINT64_C(250000) /* between looks at files that have other names */

struct trash {
    struct disk *disk;
    char dir[DISK_PATH_MAX];
    bool has_new, has_thread; /* the putter's own */
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool is_due, ends; /* under the mutex */
};

/* false: the trash ends. */
static bool rest(struct trash *t, uint64_t us)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    us = MIN(us, REST_MAX_US) + (uint64_t)until.tv_nsec / 1000;
    until.tv_sec += (time_t)(us / 1000000);
    until.tv_nsec = (long)(us % 1000000) * 1000;
    pthread_mutex_lock(&t->mutex);
    while (!t->ends && pthread_cond_timedwait(&t->changed, &t->mutex, &until) == 0)
        ;
    const bool goes_on = !t->ends;
    pthread_mutex_unlock(&t->mutex);
    return goes_on;
}

/* Returns how long the disk took. */
static uint64_t remove_file(const char *path)
{
    const uint64_t began_us = clock_boot_us();
    if (unlink(path) != 0)
        log_warn("kv", "a dead file stays for now", "path=\"%s\" error=\"%s\"", path,
                 strerror(errno));
    return clock_boot_us() - began_us;
}

/* Only the last name's removal frees anything: a compaction, a reader or a checkpoint may hold a
 * file for minutes. true: some wait for that. */
static bool remove_unshared(struct trash *t)
{
    struct buf names = {0};
    struct error e;
    bool some_wait = false;
    if (disk_list(t->disk, t->dir, &names, &e) != STATUS_OK)
        log_warn("kv", "dead files stay for now", "error=\"%s\"", e.text);
    for (const char *name = NULL; disk_next_name(&names, &name);) {
        char path[DISK_PATH_MAX];
        struct stat file;
        if (disk_join(path, t->dir, name, &e) != STATUS_OK)
            continue; /* not of trash_put() */
        if (stat(path, &file) == 0 && file.st_nlink > 1)
            some_wait = true;
        else if (!rest(t, remove_file(path) * REST_TIMES))
            break;
    }
    buf_clear(&names);
    return some_wait;
}

static void *run(void *context)
{
    struct trash *t = context;
    for (;;) {
        pthread_mutex_lock(&t->mutex);
        while (!t->is_due && !t->ends)
            pthread_cond_wait(&t->changed, &t->mutex);
        const bool ends = t->ends;
        t->is_due = false;
        pthread_mutex_unlock(&t->mutex);
        if (ends)
            return NULL;
        while (remove_unshared(t) && rest(t, LOOK_US))
            ;
    }
}

static void tell(struct trash *t, bool *flag)
{
    pthread_mutex_lock(&t->mutex);
    *flag = true;
    pthread_cond_signal(&t->changed);
    pthread_mutex_unlock(&t->mutex);
}

struct trash *trash_new(struct disk *d, const char *dir)
{
    struct trash *t = xcalloc(1, sizeof(*t));
    t->disk = d;
    snprintf(t->dir, sizeof(t->dir), "%s", dir);
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&t->changed, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_init(&t->mutex, NULL);
    return t;
}

void trash_free(struct trash *t)
{
    if (t == NULL)
        return;
    tell(t, &t->ends);
    if (t->has_thread)
        pthread_join(t->thread, NULL);
    pthread_cond_destroy(&t->changed);
    pthread_mutex_destroy(&t->mutex);
    free(t);
}

/* Not disk_make_dir() and disk_link(): they sync, and nothing here has to outlive a crash. */
void trash_put(struct trash *t, const char *dir, const char *name)
{
    char from[DISK_PATH_MAX], to[DISK_PATH_MAX];
    struct error e;
    if (disk_join(from, dir, name, &e) == STATUS_OK &&
        disk_join(to, t->dir, name, &e) == STATUS_OK &&
        (mkdir(t->dir, 0750) == 0 || errno == EEXIST) && link(from, to) == 0)
        t->has_new = true;
}

void trash_empty(struct trash *t)
{
    if (!t->has_new)
        return;
    t->has_new = false;
    t->has_thread = t->has_thread || thread_try_start(&t->thread, "trash", run, t) == 0;
    struct error e;
    if (t->has_thread)
        tell(t, &t->is_due);
    else if (disk_remove(t->disk, t->dir, &e) != STATUS_OK)
        log_warn("kv", "dead files stay for now", "error=\"%s\"", e.text);
}
