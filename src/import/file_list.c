/* file_list.c -- see file_list.h. */

#include "import/file_list.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/panic.h"
#include "import/spool.h"

#define REFUSE(e, ...) (fail(e, STATUS_INVALID, __VA_ARGS__) == STATUS_OK)

static void add_file(struct file_list *list, struct bytes dir, const char *name)
{
    const size_t size = dir.size + strlen(name) + 1;
    list->paths[list->count] = xmalloc(size);
    snprintf(list->paths[list->count++], size, "%.*s%s", (int)dir.size, (const char *)dir.data,
             name);
}

/* --- manifests -------------------------------------------------------------------------------- */

/* "file appendonly.aof.1.base.rdb seq 1 type b", as redis.conf would be quoted. History (h) is what
 * the server had not deleted yet. */
static bool read_manifest(const char *path, struct file_list *list, struct error *e)
{
    char line[1024], file[512], type;
    const char *slash = strrchr(path, '/');
    const struct bytes dir = bytes_of(path, slash == NULL ? 0 : (size_t)(slash + 1 - path));
    FILE *manifest = fopen(path, "re");
    if (manifest == NULL)
        return REFUSE(e, "%s: %s", path, strerror(errno));
    bool right = true;
    while (right && fgets(line, sizeof(line), manifest) != NULL) {
        if (*line == '#' || strspn(line, " \t\r\n") == strlen(line))
            continue;
        right = (sscanf(line, "file \"%511[^\"]\" seq %*u type %c", file, &type) == 2 ||
                 sscanf(line, "file %511s seq %*u type %c", file, &type) == 2) &&
                strchr(file, '/') == NULL && list->count < FILE_LIST_MAX;
        if (right && type != 'h')
            add_file(list, dir, file);
    }
    right = right && !ferror(manifest);
    fclose(manifest);
    if (!right)
        return REFUSE(e, "%s: a manifest that cannot be read", path);
    return list->count > 0 || REFUSE(e, "%s: a manifest that names no file", path);
}

/* Redis writes the next manifest as temp-NAME, and renames it. */
static int is_manifest(const struct dirent *entry)
{
    return string_has_suffix(entry->d_name, ".manifest") && entry->d_name[0] != '.' &&
           strncmp(entry->d_name, "temp-", 5) != 0;
}

/* Servers with different values of appendfilename may share a directory. */
static bool find_manifest(const char *dir, struct file_list *list, struct error *e)
{
    struct dirent **found;
    char path[PATH_MAX];
    const int count = scandir(dir, &found, is_manifest, alphasort);
    if (count < 0)
        return REFUSE(e, "%s: %s", dir, strerror(errno));
    bool right;
    if (count == 0) {
        right = REFUSE(e,
                       "%s: a directory without a manifest: name its dump.rdb, or the "
                       "appendonlydir in it",
                       dir);
    } else if (count > 1) {
        right = REFUSE(e, "%s: a directory with several manifests: name one, such as %s or %s", dir,
                       found[0]->d_name, found[1]->d_name);
    } else {
        snprintf(path, sizeof(path), "%s/%s", dir, found[0]->d_name);
        right = read_manifest(path, list, e);
    }
    for (int i = 0; i < count; i++)
        free(found[i]);
    free(found);
    return right;
}

/* --- pipes ------------------------------------------------------------------------------------ */

/* 0, or an errno. */
static int append(int fd, struct bytes bytes)
{
    struct statvfs disk;
    if (fstatvfs(fd, &disk) != 0)
        return errno;
    if ((uint64_t)disk.f_bavail * disk.f_frsize < SPOOL_RESERVE + bytes.size)
        return ENOSPC;
    while (bytes.size > 0) {
        const ssize_t written = write(fd, bytes.data, bytes.size);
        if (written < 0 && errno != EINTR)
            return errno;
        bytes = bytes_from(bytes, written < 0 ? 0 : (size_t)written);
    }
    return 0;
}

/* Closes in. The sync tells of pages that the disk lost: an AOF has no checksum. */
static bool copy_pipe(struct input *in, struct file_list *list, struct error *e)
{
    int why = spool_unnamed_file(spool_default_dir(), &list->copy) ? 0 : errno;
    struct bytes part;
    while (why == 0 && !input_at_end(in) && input_read(in, in->ahead.size, &part))
        why = append(list->copy, part);
    if (why == 0 && fdatasync(list->copy) != 0)
        why = errno;
    *e = in->error;
    input_close(in);
    if (why != 0)
        return REFUSE(e, "%s cannot be kept in %s (TMPDIR): %s", in->name, spool_default_dir(),
                      strerror(why));
    return e->status == STATUS_OK;
}

/* --- what a file is --------------------------------------------------------------------------- */

static const struct wrapping {
    size_t offset;
    const char *magic, *what, *command;
} wrappings[] = {
    {0, "\x1f\x8b", "compressed by gzip", "gzip -dc FILE"},
    {0, "BZh", "compressed by bzip2", "bzip2 -dc FILE"},
    {0, "\xfd\x37zXZ", "compressed by xz", "xz -dc FILE"},
    {0, "\x28\xb5\x2f\xfd", "compressed by zstd", "zstd -dc FILE"},
    {0, "\x04\x22\x4d\x18", "compressed by lz4", "lz4 -dc FILE"},
    {0, "PK\x03\x04", "a zip archive", "unzip -p FILE NAME"},
    {257, "ustar", "a tar archive", "tar -xOf FILE NAME"},
};

static bool has_at(struct bytes head, size_t offset, const char *magic)
{
    return head.size >= offset &&
           bytes_has_prefix(bytes_from(head, offset), bytes_from_string(magic));
}

/* An AOF is empty until the first write. Any other empty file is a copy that failed, but for
 * /dev/null, which is named to send users alone. */
static bool judge_head(struct bytes head, const char *name, struct error *e)
{
    if (head.size == 0)
        return string_has_suffix(name, ".aof") || strcmp(name, "/dev/null") == 0 ||
               REFUSE(e, "%s is empty", name);
    if (has_at(head, 0, "REDIS") || has_at(head, 0, "VALKEY") || has_at(head, 0, "*") ||
        has_at(head, 0, "#"))
        return true;
    for (size_t i = 0; i < ARRAY_COUNT(wrappings); i++)
        if (has_at(head, wrappings[i].offset, wrappings[i].magic))
            return REFUSE(e, "%s is %s: %s | avow-import - ...", name, wrappings[i].what,
                          wrappings[i].command);
    return REFUSE(e, "%s is neither an RDB file nor an AOF", name);
}

static bool is_of_redis(const struct file_list *list, struct error *e)
{
    struct input in;
    const bool is_read =
        file_list_open(list, 0, &in) && (!input_at_end(&in) || in.error.status == STATUS_OK);
    *e = in.error;
    const bool right = is_read && judge_head(buf_bytes(&in.ahead), in.name, e);
    input_close(&in);
    return right;
}

/* --- all -------------------------------------------------------------------------------------- */

/* It may be all that is left of its directory, so it is read. */
static void tell_if_part(const char *path)
{
    static const char *const suffixes[] = {".base.rdb", ".base.aof", ".incr.aof"};
    for (size_t i = 0; i < ARRAY_COUNT(suffixes); i++)
        if (string_has_suffix(path, suffixes[i]))
            fprintf(stderr, "%s is only a part of an AOF: name its directory to copy all\n", path);
}

static bool find_files(const char *path, struct file_list *list, struct error *e)
{
    struct input in;
    struct stat about;
    if (strcmp(path, "-") == 0) {
        add_file(list, BYTES(""), "the standard input");
        input_attach(&in, dup(STDIN_FILENO), list->paths[0]);
        return copy_pipe(&in, list, e);
    }
    if (stat(path, &about) != 0)
        return REFUSE(e, "%s: %s", path,
                      errno == ENOENT ? "there is no such file" : strerror(errno));
    if (S_ISDIR(about.st_mode))
        return find_manifest(path, list, e);
    if (string_has_suffix(path, ".manifest"))
        return read_manifest(path, list, e);
    tell_if_part(path);
    add_file(list, BYTES(""), path);
    if (S_ISREG(about.st_mode))
        return true;
    (void)input_open(&in, path); /* its error stays, and is told */
    return copy_pipe(&in, list, e);
}

bool file_list_find(const char *path, struct file_list *list, struct error *e)
{
    list->count = 0;
    list->copy = -1;
    return find_files(path, list, e) && is_of_redis(list, e);
}

bool file_list_open(const struct file_list *list, size_t i, struct input *in)
{
    if (list->copy < 0)
        return input_open(in, list->paths[i]);
    input_attach(in, dup(list->copy), list->paths[i]);
    const off_t size = in->fd < 0 ? -1 : lseek(in->fd, 0, SEEK_END);
    if (size < 0 || lseek(in->fd, 0, SEEK_SET) != 0)
        return input_fail(in, "%s", strerror(errno));
    in->size = (uint64_t)size;
    return true;
}

void file_list_clear(struct file_list *list)
{
    while (list->count > 0)
        free(list->paths[--list->count]);
    if (list->copy >= 0)
        close(list->copy);
    list->copy = -1;
}
