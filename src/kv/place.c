/* place.c -- see place.h. */

#include "kv/place.h"

#include <stdio.h>

#include "kv/backup_set.h"
#include "kv/log_store.h"
#include "kv/state_store.h"

#define LINKS_MAX 40 /* in one path, as Linux has it */

/* --- where a path leads ----------------------------------------------------------------------- */

/* Appends parts that are not there, and so are no links. */
static bool append_parts(char place[static DISK_PATH_MAX], const char *parts)
{
    size_t size = strcmp(place, "/") == 0 ? 0 : strlen(place);
    for (const char *at = parts; *(at += strspn(at, "/")) != '\0';) {
        const struct bytes name = bytes_of(at, strcspn(at, "/"));
        at += name.size;
        if (bytes_equal(name, BYTES(".."))) {
            while (size > 0 && place[size - 1] != '/')
                size--;
            size -= size > 0;
        } else if (!bytes_equal(name, BYTES("."))) {
            if (size + 1 + name.size >= DISK_PATH_MAX)
                return false;
            place[size++] = '/';
            memcpy(place + size, name.data, name.size);
            size += name.size;
        }
    }
    if (size == 0)
        place[size++] = '/';
    place[size] = '\0';
    return true;
}

static bool place_within(struct disk *disk, const char *path, int links,
                         char place[static DISK_PATH_MAX])
{
    char there[DISK_PATH_MAX], target[DISK_PATH_MAX], next[DISK_PATH_MAX];
    if ((size_t)snprintf(there, sizeof(there), "%s", path) >= sizeof(there))
        return false;
    disk_trim_slashes(there);
    for (size_t size = strlen(there);;) {
        there[size] = '\0';
        const char *named = size > 0 ? there : *path == '/' ? "/" : ".";
        const enum status status = disk_resolve(disk, named, place, NULL);
        if (status != STATUS_NOT_FOUND || size == 0)
            return status == STATUS_OK && append_parts(place, path + size);
        const char *slash = strrchr(there, '/');
        if (disk_read_link(disk, there, target)) { /* open() would make what it names */
            const int kept = slash == NULL || *target == '/' ? 0 : (int)(slash + 1 - there);
            const int length =
                snprintf(next, sizeof(next), "%.*s%s%s", kept, there, target, path + size);
            return links > 0 && (size_t)length < sizeof(next) &&
                   place_within(disk, next, links - 1, place);
        }
        size = slash == NULL ? 0 : (size_t)(slash - there);
    }
}

bool place_of(struct disk *disk, const char *path, char place[static DISK_PATH_MAX])
{
    return place_within(disk, path, LINKS_MAX, place);
}

bool place_in(struct disk *disk, const char *dir, const char *name,
              char place[static DISK_PATH_MAX])
{
    char path[DISK_PATH_MAX];
    return disk_join(path, dir, name, NULL) == STATUS_OK && place_of(disk, path, place);
}

/* --- whose it is ------------------------------------------------------------------------------ */

static const struct owner {
    const char *what;
    const char *files[2]; /* by which its folder is known; the second may be NULL */
    const char *in_dir;   /* the folder's name in a node's directory; NULL: it has none */
    bool (*takes)(const char *name);
    bool destroys; /* what has such a name */
} owners[] = {
    {"a node's state", {STATE_HASH_KEY_FILE, "CURRENT"}, STATE_DIR, state_store_takes_name, true},
    {"a node's Raft log", {"IDENTITY", "CURRENT"}, LOG_DIR, log_store_takes_name, true},
    {"a series of backups", {"SERIES"}, NULL, backup_is_name_of_part, true},
    {"a series of backups", {"SERIES"}, NULL, backup_is_name_of_whole, false},
};

static enum status is_folder_of(struct disk *disk, const struct owner *owner, const char *node_dir,
                                const char *folder, bool *is_its, struct error *e)
{
    char own[DISK_PATH_MAX];
    *is_its = node_dir != NULL && owner->in_dir != NULL &&
              place_in(disk, node_dir, owner->in_dir, own) && strcmp(own, folder) == 0;
    if (*is_its)
        return STATUS_OK;
    const enum status status = disk_exists(disk, folder, owner->files[0], is_its, e);
    if (!*is_its || owner->files[1] == NULL)
        return status;
    return disk_exists(disk, folder, owner->files[1], is_its, e);
}

static enum status refuse_for(struct disk *disk, const struct owner *owner, const char *node_dir,
                              const char *place, struct error *e)
{
    char folder[DISK_PATH_MAX], *slash;
    snprintf(folder, sizeof(folder), "%s", place);
    while ((slash = strrchr(folder, '/')) != NULL) {
        const char *name = slash + 1;
        bool is_its;
        *slash = '\0';
        if (!owner->takes(name))
            continue;
        const enum status status = is_folder_of(disk, owner, node_dir, folder, &is_its, e);
        if (status != STATUS_OK)
            return status;
        if (is_its)
            return fail(e, STATUS_INVALID,
                        "%.200s lies in %s, which takes the name %.40s for its own%s: choose "
                        "another place",
                        place, owner->what, name, owner->destroys ? " and may remove it" : "");
    }
    return STATUS_OK;
}

enum status place_refuse_taken(struct disk *disk, const char *node_dir, const char *place,
                               struct error *e)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(owners); i++)
        status = refuse_for(disk, &owners[i], node_dir, place, e);
    return status;
}

enum status place_refuse_unsafe(struct disk *disk, const char *node_dir, const char *place,
                                struct error *e)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(owners); i++)
        if (owners[i].destroys)
            status = refuse_for(disk, &owners[i], node_dir, place, e);
    return status;
}
