/* disk.c -- passes the calls of disk.h on to the backend. */

#include "kv/disk.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/panic.h"
#include "kv/kv_backend.h"

enum status disk_join(char path[static DISK_PATH_MAX], const char *dir, const char *name,
                      struct error *e)
{
    const int size = snprintf(path, DISK_PATH_MAX, "%s/%s", dir, name);
    if (size < 0 || size >= DISK_PATH_MAX)
        return fail(e, STATUS_INVALID, "the path %.100s.../%.40s is longer than %d bytes", dir,
                    name, DISK_PATH_MAX - 1);
    return STATUS_OK;
}

void disk_trim_slashes(char *path)
{
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/';)
        path[--size] = '\0';
}

enum status disk_make_dir(struct disk *d, const char *path, struct error *e)
{
    return d->ops->make_dir(d, path, e);
}

enum status disk_visit(struct disk *d, const char *path, disk_visitor *visit, void *context,
                       struct error *e)
{
    return d->ops->list(d, path, visit, context, e);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Puts the NUL-ended names in buf into order. */
static void sort_names(struct buf *names)
{
    size_t count = 0;
    for (const char *name = NULL; disk_next_name(names, &name);)
        count++;
    struct buf sorted = {0};
    const char **pointers = xmalloc(count * sizeof(*pointers));
    const char *next = (const char *)buf_data(names);
    for (size_t i = 0; i < count; i++) {
        pointers[i] = next;
        next += strlen(next) + 1;
    }
    qsort(pointers, count, sizeof(*pointers), by_name);
    for (size_t i = 0; i < count; i++)
        buf_append(&sorted, pointers[i], strlen(pointers[i]) + 1);
    free(pointers);
    buf_clear(names);
    *names = sorted;
}

static void append_name(void *names, const char *name)
{
    buf_append(names, name, strlen(name) + 1);
}

enum status disk_list(struct disk *d, const char *path, struct buf *names, struct error *e)
{
    buf_reset(names);
    const enum status status = disk_visit(d, path, append_name, names, e);
    if (status == STATUS_OK)
        sort_names(names);
    return status;
}

bool disk_next_name(const struct buf *names, const char **name)
{
    const char *const first = (const char *)buf_data(names);
    *name = *name == NULL ? first : *name + strlen(*name) + 1;
    return (size_t)(*name - first) < names->size;
}

enum status disk_remove(struct disk *d, const char *path, struct error *e)
{
    return d->ops->remove(d, path, e);
}

enum status disk_remove_in(struct disk *d, const char *dir, const char *name, struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = disk_join(path, dir, name, e);
    return status == STATUS_OK ? disk_remove(d, path, e) : status;
}

enum status disk_rename(struct disk *d, const char *from, const char *to, struct error *e)
{
    return d->ops->rename(d, from, to, e);
}

enum status disk_size(struct disk *d, const char *path, uint64_t *size, struct error *e)
{
    return d->ops->size(d, path, size, e);
}

enum status disk_exists(struct disk *d, const char *dir, const char *name, bool *exists,
                        struct error *e)
{
    char path[DISK_PATH_MAX];
    uint64_t size;
    enum status status = disk_join(path, dir, name, e);
    if (status == STATUS_OK)
        status = disk_size(d, path, &size, e);
    *exists = status == STATUS_OK;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status disk_read(struct disk *d, const char *path, struct disk_span span, struct buf *to,
                      struct error *e)
{
    return d->ops->read(d, path, span, to, e);
}

enum status disk_write(struct disk *d, const char *path, uint64_t offset, struct bytes data,
                       struct error *e)
{
    return d->ops->write(d, path, offset, data, e);
}

enum status disk_sync(struct disk *d, const char *path, struct error *e)
{
    return d->ops->sync(d, path, e);
}

enum status disk_replace(struct disk *d, const char *path, struct bytes data, struct error *e)
{
    return d->ops->replace(d, path, data, e);
}

enum status disk_link(struct disk *d, const char *from, const char *to, struct error *e)
{
    return d->ops->link(d, from, to, e);
}

enum status disk_resolve(struct disk *d, const char *path, char to[static DISK_PATH_MAX],
                         struct error *e)
{
    return d->ops->resolve(d, path, to, e);
}

enum status disk_resolve_parent(struct disk *d, const char *path, char to[static DISK_PATH_MAX],
                                struct error *e)
{
    char parent[DISK_PATH_MAX] = ".", resolved[DISK_PATH_MAX];
    const char *slash = strrchr(path, '/'), *name = slash == NULL ? path : slash + 1;
    if (slash != NULL)
        snprintf(parent, sizeof(parent), "%.*s", slash == path ? 1 : (int)(slash - path), path);
    const enum status status = disk_resolve(d, parent, resolved, e);
    if (status != STATUS_OK)
        return status;
    return disk_join(to, strcmp(resolved, "/") == 0 ? "" : resolved, name, e);
}

bool disk_read_link(struct disk *d, const char *path, char to[static DISK_PATH_MAX])
{
    return d->ops->read_link != NULL && d->ops->read_link(path, to);
}

const char *disk_path_below(const char *path, const char *dir)
{
    const size_t size = strcmp(dir, "/") == 0 ? 0 : strlen(dir);
    if (strncmp(path, dir, size) != 0 || (path[size] != '/' && path[size] != '\0'))
        return NULL;
    return path + size + (path[size] == '/');
}

enum status disk_space(struct disk *d, const char *path, uint64_t *free_bytes, struct error *e)
{
    return d->ops->space(d, path, free_bytes, e);
}

enum status disk_space_in(struct disk *d, const char *dir, const char *name, uint64_t *free_bytes,
                          struct error *e)
{
    char path[DISK_PATH_MAX];
    const enum status status = disk_join(path, dir, name, e);
    return status == STATUS_OK ? disk_space(d, path, free_bytes, e) : status;
}

bool disk_claim(struct disk *d, uint64_t bytes, uint64_t room)
{
    uint64_t others = atomic_load(&d->claimed_bytes);
    while (others + bytes <= room)
        if (atomic_compare_exchange_weak(&d->claimed_bytes, &others, others + bytes))
            return true;
    return false;
}

void disk_release(struct disk *d, uint64_t bytes)
{
    atomic_fetch_sub(&d->claimed_bytes, bytes);
}

enum status disk_mark_open(struct disk *d, const char *path, struct disk_mark **mark,
                           struct error *e)
{
    *mark = NULL;
    return d->ops->mark_open(d, path, mark, e);
}

enum status disk_mark_read(struct disk *d, const char *path, uint64_t *value, struct error *e)
{
    *value = 0;
    return d->ops->mark_read(d, path, value, e);
}

/* Atomic, so that a reader in another thread never sees half a number. */
uint64_t disk_mark_get(const struct disk_mark *mark)
{
    return __atomic_load_n(mark->word, __ATOMIC_ACQUIRE);
}

void disk_mark_set(struct disk_mark *mark, uint64_t value)
{
    __atomic_store_n(mark->word, value, __ATOMIC_RELEASE);
    /* Not by a mapping: where files are copied on write, a full disk would end the process. */
    if (mark->fd >= 0 && pwrite(mark->fd, &value, sizeof(value), 0) != (ssize_t)sizeof(value))
        return; /* an older mark is right, too */
}

void disk_mark_close(struct disk_mark *mark)
{
    if (mark != NULL)
        mark->disk->ops->mark_close(mark);
}
