#include "kv/wal_fill.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOOK_BYTES ((size_t)64 << 10) /* written between looks: a new file gets its zeros soon, and
                                       * a log that is hardly written need not be filled */
#define FILL_BYTES ((size_t)512 << 10)
#define LARGE_WRITE_BYTES ((size_t)64 << 10) /* to write it twice costs more than the inode */
#define PIECE_BYTES ((size_t)64 << 10)
#define WAL_BLOCK 32768 /* RocksDB's log::kBlockSize */
#define WAL_HEADER 7    /* of each piece of a record; as much may be left before the next block */

void wal_fill_init(struct wal_fill *f, size_t file_bytes)
{
    const size_t bytes = file_bytes < FILL_BYTES ? file_bytes : FILL_BYTES;
    *f = (struct wal_fill){.fd = -1, .fill_bytes = bytes};
}

void wal_fill_clear(struct wal_fill *f)
{
    if (f->fd >= 0)
        close(f->fd);
    wal_fill_init(f, f->fill_bytes);
}

/* The number of a file NNNNNN.log; 0 for others. */
static unsigned long log_number(const char *name)
{
    char *end;
    if (*name < '0' || *name > '9')
        return 0;
    const unsigned long number = strtoul(name, &end, 10);
    return strcmp(end, ".log") == 0 ? number : 0;
}

static unsigned long newest_log(const char *dir)
{
    DIR *d = opendir(dir);
    if (d == NULL)
        return 0;
    unsigned long newest = 0;
    const struct dirent *entry;
    while ((entry = readdir(d)) != NULL) {
        const unsigned long number = log_number(entry->d_name);
        if (number > newest)
            newest = number;
    }
    closedir(d);
    return newest;
}

/* The memtable was full, or this is the first look: another file has taken over. */
static void follow(struct wal_fill *f, const char *dir)
{
    const unsigned long number = newest_log(dir);
    if (number == f->number)
        return;
    wal_fill_clear(f);
    char path[4096];
    const int size = snprintf(path, sizeof(path), "%s/%06lu.log", dir, number);
    if (number == 0 || size < 0 || (size_t)size >= sizeof(path))
        return;
    f->number = number;
    f->fd = open(path, O_WRONLY | O_CLOEXEC);
}

/* A look at all names takes as long as a small write. This one may miss what came within the same
 * tick of the file system's clock. */
static bool has_changed(struct wal_fill *f, const char *dir)
{
    struct stat info;
    if (stat(dir, &info) != 0)
        return true;
    const struct timespec before = f->dir_changed;
    f->dir_changed = info.st_mtim;
    return before.tv_sec != info.st_mtim.tv_sec || before.tv_nsec != info.st_mtim.tv_nsec;
}

static void fill(struct wal_fill *f)
{
    static const char zeros[PIECE_BYTES];
    struct stat info;
    if (f->fd < 0 || fstat(f->fd, &info) != 0)
        return;
    if (info.st_size > f->end)
        f->end = info.st_size; /* the records overtook our zeros: they end where the file ends */
    if (info.st_size < f->end)
        return; /* it was closed, and another one takes over: at the next look */
    const off_t end = f->end + (off_t)f->fill_bytes;
    while (f->end < end) {
        const size_t left = (size_t)(end - f->end);
        const ssize_t done = pwrite(f->fd, zeros, left < PIECE_BYTES ? left : PIECE_BYTES, f->end);
        if (done <= 0)
            return; /* no space: what is left of it is for the records */
        f->end += done;
        f->room += (size_t)done;
    }
}

void wal_fill_written(struct wal_fill *f, const char *dir, size_t size)
{
    const size_t bytes = size + 2 * WAL_HEADER * (size / WAL_BLOCK + 2);
    f->room -= bytes < f->room ? bytes : f->room;
    f->unlooked += bytes;
    if (f->unlooked < LOOK_BYTES)
        return;
    f->unlooked = 0;
    const bool is_small = size < LARGE_WRITE_BYTES;
    if (has_changed(f, dir) || (is_small && f->room < LOOK_BYTES)) /* never fill one that is done */
        follow(f, dir);
    if (is_small && f->room < LOOK_BYTES)
        fill(f);
}
