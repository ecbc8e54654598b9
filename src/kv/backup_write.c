/* backup_write.c -- a backup is made: copied in steps, linked where the one before has the same.
 *
 *   backup_open -> segments, files (compare with the one before | copy) -> MANIFEST -> rename
 *
 * A file of the same name and size in the backup before is taken from there if the bytes are equal.
 * A name proves nothing, since every generation of the state counts its files anew; nor does the
 * manifest's checksum, since the file may have been damaged after it was written. */

#include "kv/backup_set.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/panic.h"
#include "kv/place.h"

#define SYNC_BYTES ((uint64_t)8 << 20) /* at once: no sync of the log waits for much more */
#define SERIES_TEXT "avow-backups 1\n"

/* --- where ------------------------------------------------------------------------------------ */

/* w->dir: the path without links on its way. Its end may not be one, else somebody else decides
 * where we write. */
static enum status resolve_dir(struct backup_writer *w, const char *path, struct error *e)
{
    char dir[DISK_PATH_MAX], resolved[DISK_PATH_MAX];
    if (path[0] != '/' || strlen(path) >= DISK_PATH_MAX)
        return fail(e, STATUS_INVALID, "the directory must be an absolute path on this node");
    disk_trim_slashes(strcpy(dir, path));
    const char *slash = strrchr(dir, '/'), *name = slash + 1;
    if (*name == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return fail(e, STATUS_INVALID, "the directory must end with a name of its own");
    enum status status = disk_resolve_parent(w->disk, dir, w->dir, e);
    if (status == STATUS_NOT_FOUND)
        return fail(e, status, "there is no directory %.*s: make it first",
                    (int)MIN(slash - dir, 100), dir);
    if (status != STATUS_OK)
        return status;
    status = disk_resolve(w->disk, w->dir, resolved, e);
    if (status == STATUS_OK && strcmp(resolved, w->dir) != 0)
        return fail(e, STATUS_INVALID, "%.100s is a symbolic link: name the directory itself", dir);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status check_apart(struct backup_writer *w, const char *node_dir, struct error *e)
{
    char own[DISK_PATH_MAX];
    const enum status status = disk_resolve(w->disk, node_dir, own, e);
    if (status != STATUS_OK)
        return status;
    if (disk_path_below(w->dir, own) != NULL || disk_path_below(own, w->dir) != NULL)
        return fail(e, STATUS_INVALID, "backups cannot lie in this node's directory, nor above");
    return place_refuse_taken(w->disk, node_dir, w->dir, e); /* log and state may be links */
}

/* A series, or made one. */
static enum status open_series(struct backup_writer *w, struct buf *numbers, struct error *e)
{
    struct buf names = {0};
    char path[DISK_PATH_MAX];
    enum status status = backup_list(w->disk, w->dir, numbers, e);
    if (status != STATUS_NOT_FOUND)
        return status;
    status = disk_make_dir(w->disk, w->dir, e);
    if (status == STATUS_OK)
        status = disk_list(w->disk, w->dir, &names, e);
    const bool is_empty = /* a kill may have interrupted the disk_replace() below */
        names.size == 0 || bytes_equal(buf_bytes(&names), BYTES("SERIES" DISK_TEMP_SUFFIX "\0"));
    buf_clear(&names);
    if (status == STATUS_OK && !is_empty)
        return fail(e, STATUS_INVALID, "%.100s is neither empty nor a series of backups", w->dir);
    if (status == STATUS_OK)
        status = disk_join(path, w->dir, "SERIES", e);
    return status == STATUS_OK ? disk_replace(w->disk, path, BYTES(SERIES_TEXT), e) : status;
}

/* The newest whole backup; one whose manifest is damaged is nothing to share with. */
static enum status read_previous(struct backup_writer *w, const struct buf *numbers,
                                 struct error *e)
{
    const size_t count = numbers->size / sizeof(uint64_t);
    if (count > 0)
        memcpy(&w->number, buf_data(numbers) + (count - 1) * sizeof(uint64_t), sizeof(w->number));
    w->number++;
    if (count == 0)
        return STATUS_OK;
    enum status status = backup_path(w->dir, w->number - 1, w->before, e);
    if (status == STATUS_OK)
        status = backup_manifest_read(w->disk, w->before, &w->previous, e);
    if (status == STATUS_CORRUPT)
        return STATUS_OK;
    if (status == STATUS_OK && w->previous.cluster != w->manifest.cluster)
        return fail(e, STATUS_INVALID, "%.100s has backups of another cluster: use a directory of "
                    "its own", w->dir);
    return status;
}

static enum status make_part(struct backup_writer *w, struct error *e)
{
    char name[40], path[DISK_PATH_MAX];
    static const char *const inner[] = {"state", "log"};
    snprintf(name, sizeof(name), BACKUP_PART_PREFIX "%" PRIu64, w->manifest.node);
    enum status status = disk_join(w->part, w->dir, name, e);
    if (status == STATUS_OK)
        status = disk_remove(w->disk, w->part, e);
    if (status == STATUS_OK)
        status = disk_make_dir(w->disk, w->part, e);
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(inner); i++) {
        status = disk_join(path, w->part, inner[i], e);
        if (status == STATUS_OK)
            status = disk_make_dir(w->disk, path, e);
    }
    return status;
}

enum status backup_open(struct backup_writer *w, const char *dir, const char *node_dir,
                        struct error *e)
{
    struct buf numbers = {0};
    w->part[0] = '\0';
    w->number = 0;
    w->bytes = w->shared_bytes = 0;
    enum status status = resolve_dir(w, dir, e);
    if (status == STATUS_OK)
        status = check_apart(w, node_dir, e);
    if (status == STATUS_OK)
        status = open_series(w, &numbers, e);
    if (status == STATUS_OK)
        status = read_previous(w, &numbers, e);
    if (status == STATUS_OK)
        status = make_part(w, e);
    buf_clear(&numbers);
    return status;
}

/* --- files ------------------------------------------------------------------------------------ */

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct backup_file *)a)->name, ((const struct backup_file *)b)->name);
}

uint64_t backup_cost(const struct backup_writer *w, const char *name, uint64_t size)
{
    return backup_manifest_find(&w->previous, name, size) != NULL ? 0 : size;
}

static enum status add_file(struct backup_writer *w, struct error *e)
{
    struct backup_manifest *m = &w->manifest;
    if (m->count == BACKUP_FILES_MAX)
        return fail(e, STATUS_INVALID, "more than %d files", BACKUP_FILES_MAX);
    if (m->count == m->capacity) {
        m->capacity = MAX(64, 2 * m->capacity);
        m->files = xrealloc(m->files, m->capacity * sizeof(*m->files));
    }
    m->files[m->count++] = w->file;
    w->bytes += w->file.size;
    return STATUS_OK;
}

enum status backup_file_begin(struct backup_writer *w, const char *name, const char *from,
                              struct error *e)
{
    CHECK(strlen(name) <= BACKUP_NAME_MAX);
    CHECK(strlen(from) < sizeof(w->from));
    strcpy(w->file.name, name);
    strcpy(w->from, from);
    w->file.crc = 0;
    w->position = 0;
    w->differs = false;
    const enum status status = disk_size(w->disk, from, &w->file.size, e);
    w->same = status == STATUS_OK ? backup_manifest_find(&w->previous, name, w->file.size) : NULL;
    return status;
}

static enum status read_chunk(struct backup_writer *w, size_t bytes_max, struct error *e)
{
    const size_t size = (size_t)MIN(w->file.size - w->position, bytes_max);
    buf_reset(&w->chunk);
    const enum status status =
        disk_read(w->disk, w->from, (struct disk_span){w->position, size}, &w->chunk, e);
    if (status == STATUS_OK && w->chunk.size != size)
        return fail(e, STATUS_IO, "%.200s is shorter than it was", w->from);
    w->file.crc = crc32c(w->file.crc, buf_bytes(&w->chunk));
    return status;
}

/* Whether the file of the backup before has the chunk that was just read, and ends with the last
 * one. A file that cannot be read has not. */
static bool is_chunk_kept(struct backup_writer *w)
{
    char before[DISK_PATH_MAX];
    struct error ignored;
    const bool is_last = w->position + w->chunk.size >= w->file.size;
    const struct disk_span span = {w->position, w->chunk.size + is_last};
    buf_reset(&w->kept_chunk);
    return disk_join(before, w->before, w->file.name, &ignored) == STATUS_OK &&
           disk_read(w->disk, before, span, &w->kept_chunk, &ignored) == STATUS_OK &&
           bytes_equal(buf_bytes(&w->kept_chunk), buf_bytes(&w->chunk));
}

/* The same as before: linked. Otherwise, or where links cannot be made, copied from the start. */
static enum status end_comparing(struct backup_writer *w, const char *to, bool *done,
                                 struct error *e)
{
    char before[DISK_PATH_MAX];
    enum status status = disk_join(before, w->before, w->file.name, e);
    if (w->differs && w->file.crc == w->same->crc)
        log_warn("kv", "a file of the last backup is damaged or unreadable, and is copied again",
                 "backup=\"%s\" file=%s", w->before, w->file.name);
    w->same = NULL;
    if (status == STATUS_OK && !w->differs && disk_link(w->disk, before, to, e) == STATUS_OK) {
        w->shared_bytes += w->file.size;
        *done = true;
        return add_file(w, e);
    }
    w->position = 0;
    w->file.crc = 0;
    return status;
}

enum status backup_file_step(struct backup_writer *w, size_t bytes_max, bool *done,
                             struct error *e)
{
    char to[DISK_PATH_MAX];
    *done = false;
    enum status status = disk_join(to, w->part, w->file.name, e);
    if (status == STATUS_OK)
        status = read_chunk(w, bytes_max, e);
    if (status == STATUS_OK && w->same == NULL)
        status = disk_write(w->disk, to, w->position, buf_bytes(&w->chunk), e);
    if (status != STATUS_OK)
        return status;
    if (w->same != NULL && !w->differs)
        w->differs = !is_chunk_kept(w);
    w->position += w->chunk.size;
    const bool is_end = w->position >= w->file.size;
    if (w->same != NULL)
        return is_end ? end_comparing(w, to, done, e) : STATUS_OK;
    if (is_end || w->position % SYNC_BYTES < w->chunk.size)
        status = disk_sync(w->disk, to, e);
    if (status == STATUS_OK && is_end)
        status = add_file(w, e);
    *done = is_end && status == STATUS_OK;
    return status;
}

enum status backup_log_path(const struct backup_writer *w, char path[static DISK_PATH_MAX],
                            struct error *e)
{
    return disk_join(path, w->part, "log", e);
}

enum status backup_log_file(struct backup_writer *w, const char *name, struct bytes content,
                            struct error *e)
{
    snprintf(w->file.name, sizeof(w->file.name), "log/%s", name);
    w->file.size = content.size;
    w->file.crc = crc32c(0, content);
    return add_file(w, e);
}

/* --- the end ---------------------------------------------------------------------------------- */

/* A backup that was partly removed or copied has no MANIFEST, but still takes its number. */
static enum status find_free_number(struct backup_writer *w, char path[static DISK_PATH_MAX],
                                    struct error *e)
{
    uint64_t highest;
    const enum status status = backup_highest_number(w->disk, w->dir, &highest, e);
    w->number = MAX(w->number, highest + 1);
    return status == STATUS_OK ? backup_path(w->dir, w->number, path, e) : status;
}

/* Who prunes a series by age must not find its file older than the newest backup. */
static void renew_series(const struct backup_writer *w)
{
    char path[DISK_PATH_MAX];
    struct error e;
    if (disk_join(path, w->dir, "SERIES", &e) != STATUS_OK ||
        disk_write(w->disk, path, 0, BYTES(SERIES_TEXT), &e) != STATUS_OK)
        log_warn("kv", "the file SERIES keeps its old time", "error=\"%s\"", e.text);
}

enum status backup_commit(struct backup_writer *w, struct error *e)
{
    char path[DISK_PATH_MAX], final[DISK_PATH_MAX];
    struct buf bytes = {0};
    struct backup_manifest *m = &w->manifest;
    if (m->count > 0)
        qsort(m->files, m->count, sizeof(*m->files), by_name);
    backup_manifest_encode(m, &bytes);
    enum status status = disk_join(path, w->part, "MANIFEST", e);
    if (status == STATUS_OK)
        status = disk_replace(w->disk, path, buf_bytes(&bytes), e);
    if (status == STATUS_OK)
        status = find_free_number(w, final, e);
    if (status == STATUS_OK)
        status = disk_rename(w->disk, w->part, final, e);
    if (status == STATUS_OK)
        renew_series(w);
    buf_clear(&bytes);
    return status;
}

void backup_end(struct backup_writer *w, bool committed)
{
    struct error e;
    /* What cannot be removed now has no number, and goes with the next backup. */
    if (!committed && w->part[0] != '\0' && disk_remove(w->disk, w->part, &e) != STATUS_OK)
        w->part[0] = '\0';
    backup_manifest_clear(&w->manifest);
    backup_manifest_clear(&w->previous);
    buf_clear(&w->chunk);
    buf_clear(&w->kept_chunk);
    w->part[0] = '\0';
}
