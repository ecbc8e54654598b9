/* restore_log.c -- see restore_log.h. Segments may overlap; of those that have the next entry any
 * sound one will do, since committed entries are the same everywhere. */

#include "check/restore_log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/panic.h"

enum status restore_log_open(struct restore_log *l, const char *dir, struct error *e)
{
    l->sources = xrealloc(l->sources, (l->source_count + 1) * sizeof(*l->sources));
    struct log_source *source = &l->sources[l->source_count];
    if (strlen(dir) >= sizeof(source->dir))
        return fail(e, STATUS_INVALID, "the path %.100s is too long", dir);
    strcpy(source->dir, dir);
    source->passed = 0;
    const enum status status = segment_list(l->disk, dir, l->cluster, &source->names, e);
    l->source_count += status == STATUS_OK;
    return status;
}

/* A file such as node-1.tar.gz is passed over, but named: it may hold entries that are wanted. */
static enum status open_node(struct restore_log *l, const char *path, struct error *e)
{
    struct stat about;
    if (stat(path, &about) != 0 || S_ISDIR(about.st_mode))
        return restore_log_open(l, path, e);
    fprintf(stderr, "avow-check: %s is not a directory, and is not read\n", path);
    return STATUS_OK;
}

enum status restore_log_archive(struct restore_log *l, const char *dir, struct error *e)
{
    struct buf names = {0};
    char path[DISK_PATH_MAX];
    const size_t first = l->source_count;
    enum status status = restore_log_open(l, dir, e);
    if (status == STATUS_OK)
        status = disk_list(l->disk, dir, &names, e);
    for (const char *name = NULL; status == STATUS_OK && disk_next_name(&names, &name);) {
        if (strncmp(name, "node-", 5) != 0)
            continue;
        status = disk_join(path, dir, name, e);
        if (status == STATUS_OK)
            status = open_node(l, path, e);
    }
    buf_clear(&names);
    if (status != STATUS_OK)
        return status;
    for (size_t i = first; i < l->source_count; i++)
        if (l->sources[i].names.count > 0)
            return STATUS_OK;
    return fail(e, STATUS_NOT_FOUND, "%.200s has no archive of the backup's cluster; without "
                "--archive the backup alone is restored", dir);
}

void restore_log_close(struct restore_log *l)
{
    for (size_t i = 0; i < l->source_count; i++)
        segment_names_clear(&l->sources[i].names);
    free(l->sources);
    segment_clear(&l->segment);
}

void restore_log_seek(struct restore_log *l, uint64_t index)
{
    l->next = index;
    for (size_t i = 0; i < l->source_count; i++)
        l->sources[i].passed = 0;
}

static bool has_next(const struct restore_log *l)
{
    const struct segment *s = &l->segment;
    return s->count > 0 && l->next >= s->first && l->next - s->first < s->count;
}

/* Reads the segments of one source that have the next entry, until one is sound. */
static enum status read_from(struct restore_log *l, struct log_source *source,
                             uint64_t *first_behind, struct error *e)
{
    enum status status = STATUS_NOT_FOUND;
    const struct segment_names *list = &source->names;
    while (source->passed < list->count && list->names[source->passed].last < l->next)
        source->passed++;
    for (size_t i = source->passed; i < list->count; i++) {
        const struct segment_name *name = &list->names[i];
        if (name->first > l->next) {
            if (*first_behind == 0 || name->first < *first_behind)
                *first_behind = name->first;
            break;
        }
        if (name->last < l->next)
            continue;
        segment_clear(&l->segment);
        status = segment_read(l->disk, source->dir, name, &l->segment, e);
        if (status == STATUS_OK)
            return STATUS_OK;
        if (status == STATUS_NOT_FOUND) /* it was listed, so this is not the log's end */
            status = STATUS_CORRUPT;
    }
    return status;
}

enum status restore_log_next(struct restore_log *l, const struct segment_entry **entry,
                             uint64_t *first_behind, struct error *e)
{
    enum status status = has_next(l) ? STATUS_OK : STATUS_NOT_FOUND;
    *first_behind = 0;
    for (size_t i = 0; status != STATUS_OK && i < l->source_count; i++) {
        const enum status found = read_from(l, &l->sources[i], first_behind, e);
        if (found != STATUS_NOT_FOUND)
            status = found;
    }
    if (status != STATUS_OK)
        return status;
    *entry = &l->segment.entries[l->next - l->segment.first];
    l->next++;
    return STATUS_OK;
}
