/* source_files.c -- dump.rdb, appendonly.aof, appendonlydir. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <dirent.h>

#include "base/panic.h"
#include "import/source.h"

#define FILES_MAX 4096 /* of a manifest */

struct files {
    char *paths[FILES_MAX]; /* in their order; owned */
    size_t count;
    bool has_commands;
};

/* --- which files ------------------------------------------------------------------------------ */

static void add_file(struct files *f, const char *dir, const char *name)
{
    const size_t size = strlen(dir) + strlen(name) + 2;
    f->paths[f->count] = xmalloc(size);
    snprintf(f->paths[f->count++], size, "%s%s%s", dir, *dir == '\0' ? "" : "/", name);
}

/* "file appendonly.aof.1.base.rdb seq 1 type b", as redis.conf would be quoted. History (h) is what
 * the server had not deleted yet. */
static bool read_manifest(const char *dir, const char *name, struct files *f, struct error *e)
{
    char path[4096], line[1024], file[512], type;
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *manifest = fopen(path, "re");
    bool right = manifest != NULL;
    while (right && fgets(line, sizeof(line), manifest) != NULL) {
        if (*line == '#' || line[strspn(line, " \t\r\n")] == '\0')
            continue;
        right = (sscanf(line, "file \"%511[^\"]\" seq %*u type %c", file, &type) == 2 ||
                 sscanf(line, "file %511s seq %*u type %c", file, &type) == 2) &&
                strchr(file, '/') == NULL && f->count < FILES_MAX;
        if (right && type != 'h')
            add_file(f, dir, file);
    }
    if (manifest != NULL)
        fclose(manifest);
    if (!right)
        (void)!fail(e, STATUS_CORRUPT, "%s: a manifest that cannot be read", path);
    return right;
}

static bool find_manifest(const char *dir, struct files *f, struct error *e)
{
    char name[512] = "";
    DIR *entries = opendir(dir);
    for (struct dirent *entry; entries != NULL && (entry = readdir(entries)) != NULL;) {
        const size_t size = strlen(entry->d_name);
        if (size > 9 && strcmp(entry->d_name + size - 9, ".manifest") == 0)
            snprintf(name, sizeof(name), "%s", entry->d_name);
    }
    if (entries != NULL)
        closedir(entries);
    if (*name != '\0')
        return read_manifest(dir, name, f, e);
    (void)!fail(e, STATUS_NOT_FOUND,
                "%s: a directory without a manifest: name its dump.rdb, or the "
                "appendonlydir in it",
                dir);
    return false;
}

/* --- looking through, and sending ------------------------------------------------------------- */

static bool pass_key(void *context, const struct rdb_key *key)
{
    (void)context;
    return key != NULL;
}

static bool pass_library(void *context, struct bytes source)
{
    (void)context;
    (void)source;
    return true;
}

static bool pass_left_out(void *context, const struct rdb_key *key, const char *what)
{
    (void)what;
    return pass_key(context, key);
}

/* The last command of an AOF may be cut off where the server was killed. */
static bool is_torn_end(const struct input *in, uint64_t begun, bool is_last)
{
    if (!is_last || in->size == 0 || in->position < in->size)
        return false;
    fprintf(stderr, "%s: its last command, from byte %" PRIu64 " on, is not whole, and left out\n",
            in->name, begun);
    return true;
}

/* target NULL: only looked through. */
static bool read_commands(struct input *in, struct target *target, struct progress *p, bool is_last)
{
    struct buf raw = {0};
    char name[COMMAND_NAME_SIZE];
    bool right = true;
    while (right && !input_at_end(in)) {
        const uint64_t begun = in->position;
        right = command_next(in, &raw, name);
        if (!right && is_torn_end(in, begun, is_last)) {
            in->error = (struct error){0};
            right = true;
            break;
        }
        if (right && target != NULL) {
            right = command_forward(target, &raw, name);
            progress_show(p, target_done(target), in->position);
        }
    }
    buf_clear(&raw);
    return right && in->error.status == STATUS_OK;
}

static bool read_file(struct files *f, size_t i, struct target *target, struct progress *p,
                      struct error *e)
{
    struct input in;
    const struct rdb_visitor look = {
        .key = pass_key, .library = pass_library, .left_out = pass_left_out};
    struct sender sender = {target, p, &in};
    const struct rdb_visitor send = sender_visitor(&sender);
    bool right = input_open(&in, f->paths[i]);
    if (right && target != NULL)
        p->total = in.size;
    if (right && rdb_is_next(&in))
        right = rdb_file_read(&in, target == NULL ? &look : &send);
    if (right && target == NULL && !input_at_end(&in))
        f->has_commands = true;
    if (right && target != NULL && !input_at_end(&in))
        right = target_select(target, 0);
    if (right)
        right = read_commands(&in, target, p, i + 1 == f->count);
    if (!right)
        *e = in.error.status != STATUS_OK || target == NULL ? in.error : *target_error(target);
    input_close(&in);
    return right;
}

/* Commands change what is there: they only make sense on what their files began with. */
static bool may_fill(const struct files *f, struct target *target, bool replace, struct error *e)
{
    bool is_empty = true;
    if (!f->has_commands || replace)
        return true;
    if (!target_is_empty(target, &is_empty)) {
        *e = *target_error(target);
        return false;
    }
    if (!is_empty)
        (void)!fail(e, STATUS_INVALID,
                    "the target holds keys already, which commands of an AOF would "
                    "change: --replace allows that");
    return is_empty;
}

bool source_files(const char *path, struct target *target, struct progress *progress,
                  struct error *e)
{
    struct files *f = xcalloc(1, sizeof(*f));
    struct stat s;
    bool right = stat(path, &s) == 0;
    if (!right)
        (void)!fail(e, STATUS_NOT_FOUND, "%s: there is no such file", path);
    else if (S_ISDIR(s.st_mode))
        right = find_manifest(path, f, e);
    else
        add_file(f, "", path);
    for (size_t i = 0; right && i < f->count; i++)
        right = read_file(f, i, NULL, progress, e);
    right = right && may_fill(f, target, target_replaces(target), e);
    if (right && f->has_commands)
        target_begin_replay(target);
    for (size_t i = 0; right && i < f->count; i++)
        right = read_file(f, i, target, progress, e);
    for (size_t i = 0; i < f->count; i++)
        free(f->paths[i]);
    free(f);
    return right;
}
