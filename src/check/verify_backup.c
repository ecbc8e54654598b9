/* verify_backup.c -- reads every byte of a backup, or of all in a series, against its checksum.
 *
 * Those checksums are of the bytes that the node read. Damage that its files had by then shows only
 * in the rows, which are checked in the newest backup. */

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "base/panic.h"
#include "check/check.h"
#include "kv/backup_set.h"
#include "kv/kv.h"
#include "machine/entry.h"
#include "machine/verify.h"

void print_time_of(uint64_t ms)
{
    char text[32] = "never";
    const time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    if (ms > 0 && gmtime_r(&seconds, &utc) != NULL) {
        const size_t size = strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &utc);
        snprintf(text + size, sizeof(text) - size, ".%03uZ", (unsigned)(ms % 1000));
    }
    fputs(text, stdout);
}

enum status backup_kind_of(const char *path, enum backup_kind *kind, struct error *e)
{
    bool is_one = false, is_series = false;
    enum status status = disk_exists(disk_real(), path, "MANIFEST", &is_one, e);
    if (status == STATUS_OK && !is_one)
        status = disk_exists(disk_real(), path, "SERIES", &is_series, e);
    *kind = is_one ? BACKUP_ONE : is_series ? BACKUP_SERIES : BACKUP_NONE;
    return status;
}

/* The last backup of the series whose files were all sound; without files: none. */
struct verified {
    char path[DISK_PATH_MAX];
    struct backup_manifest manifest;
};

static bool look_at(const char *backup, const struct backup_file *file, struct stat *about)
{
    char path[DISK_PATH_MAX];
    return disk_join(path, backup, file->name, NULL) == STATUS_OK && stat(path, about) == 0;
}

/* A hard link to a file that was read for the same checksum. */
static bool is_verified(const struct verified *last, const char *backup,
                        const struct backup_file *file)
{
    const struct backup_file *known = backup_manifest_find(&last->manifest, file->name, file->size);
    struct stat one, other;
    return known != NULL && known->crc == file->crc && look_at(backup, file, &one) &&
           look_at(last->path, file, &other) && one.st_nlink > 1 && one.st_dev == other.st_dev &&
           one.st_ino == other.st_ino;
}

static int verify_rows(const char *backup, const struct backup_manifest *m)
{
    char path[DISK_PATH_MAX];
    struct kv *state = NULL;
    struct error e;
    if (config_level(buf_bytes(&m->config)) > FEATURE_LEVEL_MAX) {
        printf("note: %s is of a newer version: its rows are not checked\n", backup);
        return 0;
    }
    enum status status = disk_join(path, backup, "state", &e);
    if (status == STATUS_OK)
        status = kv_open(disk_real(), &(struct kv_options){.path = path, .read_only = true}, &state,
                         &e);
    if (status == STATUS_OK)
        status = machine_verify(state, m->hash_key, NULL, &e);
    kv_close(state);
    if (status != STATUS_OK)
        printf("WRONG: the state as node %" PRIu64 " had it: %s\n", m->node, e.text);
    return status != STATUS_OK;
}

static int verify_one(const char *path, struct verified *last, bool with_rows)
{
    struct backup_manifest m;
    struct error e;
    int mistakes = 0;
    uint64_t bytes = 0;
    if (backup_manifest_read(disk_real(), path, &m, &e) != STATUS_OK) {
        printf("WRONG: %s\n", e.text);
        return 1;
    }
    for (uint32_t i = 0; i < m.count; i++) {
        bytes += m.files[i].size;
        if (is_verified(last, path, &m.files[i]) ||
            backup_take(disk_real(), path, &m.files[i], NULL, &e) == STATUS_OK)
            continue;
        printf("WRONG: %s\n", e.text);
        mistakes++;
    }
    if (mistakes == 0 && with_rows)
        mistakes = verify_rows(path, &m);
    printf("%s: cluster %016" PRIx64 ", node %" PRIu64 ", entries up to %" PRIu64
           " (state %" PRIu64 "), ", path, m.cluster, m.node, m.last_index, m.index);
    print_time_of(m.last_clock_ms);
    printf(", %u files, %" PRIu64 " bytes\n", m.count, bytes);
    backup_manifest_clear(mistakes == 0 ? &last->manifest : &m);
    if (mistakes == 0) {
        snprintf(last->path, sizeof(last->path), "%s", path);
        last->manifest = m;
    }
    return mistakes;
}

static int verify_series(const char *dir, struct verified *last)
{
    struct buf numbers = {0};
    struct error e;
    int mistakes = 0;
    if (backup_list(disk_real(), dir, &numbers, &e) != STATUS_OK)
        return check_failed(&e);
    for (size_t i = 0; i < numbers.size; i += sizeof(uint64_t)) {
        char path[DISK_PATH_MAX];
        uint64_t number;
        memcpy(&number, buf_data(&numbers) + i, sizeof(number));
        if (backup_path(dir, number, path, &e) == STATUS_OK)
            mistakes += verify_one(path, last, i + sizeof(number) == numbers.size);
    }
    if (backup_check_newest(disk_real(), dir, &numbers, &e) != STATUS_OK) {
        printf("WRONG: %s\n", e.text);
        mistakes++;
    }
    if (numbers.size == 0) {
        printf("no backup is whole yet\n");
        mistakes++;
    }
    buf_clear(&numbers);
    return mistakes;
}

int check_verify_backup(const char *path, enum backup_kind kind)
{
    struct verified last = {0};
    const int mistakes =
        kind == BACKUP_ONE ? verify_one(path, &last, true) : verify_series(path, &last);
    backup_manifest_clear(&last.manifest);
    if (mistakes == 0)
        printf("sound\n");
    else
        printf("%d mistakes\n", mistakes);
    return mistakes == 0 ? 0 : 1;
}
