/* verify_backup.c -- reads every byte of a backup, or of all in a series, against its checksum.
 *
 * Those checksums are of the bytes that the node read. Damage that its files had by then shows only
 * in the rows, which are checked in the newest backup.
 *
 * Of an archive every segment is read, also where another node's has the same entries. Then the
 * entries behind the newest backup are read as a restore would. */

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "base/panic.h"
#include "check/check.h"
#include "check/restore_point.h"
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

static int verify_segments(const struct log_source *source)
{
    int mistakes = 0;
    for (size_t i = 0; i < source->names.count; i++) {
        struct segment segment;
        struct error e;
        if (segment_read(disk_real(), source->dir, &source->names.names[i], &segment, &e) !=
            STATUS_OK) {
            printf("WRONG: %s\n", e.text);
            mistakes++;
        }
        segment_clear(&segment);
    }
    return mistakes;
}

/* Of the segments that are not passed, the one that begins first; it is passed then. NULL: none. */
static const struct segment_name *pass_segment(struct restore_log *archive)
{
    struct log_source *from = NULL;
    const struct segment_name *lowest = NULL;
    for (size_t i = 0; i < archive->source_count; i++) {
        struct log_source *source = &archive->sources[i];
        if (source->passed < source->names.count &&
            (lowest == NULL || source->names.names[source->passed].first < lowest->first)) {
            lowest = &source->names.names[source->passed];
            from = source;
        }
    }
    if (from != NULL)
        from->passed++;
    return lowest;
}

/* A gap that the backup has closed is no mistake: nothing more can be done about it. */
static void tell_extent(struct restore_log *archive, const struct restore_source *s)
{
    const uint64_t backup_last = s->manifest.last_index;
    uint64_t count = 0, first = 0, last = 0;
    for (const struct segment_name *name; (name = pass_segment(archive)) != NULL; count++) {
        if (count == 0)
            first = name->first;
        else if (name->first > last + 1 && name->first - 1 <= backup_last)
            printf("note: the archive lacks entries %" PRIu64 " to %" PRIu64
                   ", which an older backup may need\n", last + 1, name->first - 1);
        last = MAX(last, name->last);
    }
    printf("%s: %" PRIu64 " segments, entries %" PRIu64 " to %" PRIu64 "\n", s->wanted->archive,
           count, first, last);
    if (last < backup_last)
        printf("note: the archive ends before the backup does, at entry %" PRIu64 "\n", last);
}

static enum status verify_restore(struct restore_source *s, struct error *e)
{
    struct restore_point point = {0};
    const enum status status = restore_point_find(&point, s, e);
    if (status != STATUS_OK)
        return status;
    if (point.is_doubtful)
        printf("note: the archive's entry %" PRIu64 " is older than the backup's: was a directory "
               "put back to an older copy?\n", s->manifest.last_index);
    printf("from %s a restore ends at entry %" PRIu64 ", ", s->backup, point.index);
    print_time_of(point.clock_ms);
    putchar('\n');
    return STATUS_OK;
}

static int verify_archive(const char *backup, const char *dir)
{
    const struct restore_options wanted = {.backup = backup, .archive = dir};
    struct restore_source s;
    struct error e;
    int mistakes = 0;
    enum status status = restore_source_open(&s, &wanted, &e);
    if (status == STATUS_OK) {
        struct restore_log archive = restore_source_archive(&s);
        for (size_t i = 0; i < archive.source_count; i++)
            mistakes += verify_segments(&archive.sources[i]);
        tell_extent(&archive, &s);
        status = verify_restore(&s, &e);
    }
    if (status != STATUS_OK)
        printf("WRONG: %s\n", e.text);
    restore_source_close(&s);
    return mistakes + (status != STATUS_OK);
}

int check_verify_backup(const char *path, enum backup_kind kind, const char *archive)
{
    struct verified last = {0};
    int mistakes = kind == BACKUP_ONE ? verify_one(path, &last, true) : verify_series(path, &last);
    backup_manifest_clear(&last.manifest);
    if (archive != NULL)
        mistakes += verify_archive(path, archive);
    if (mistakes == 0)
        printf("sound\n");
    else
        printf("%d mistakes\n", mistakes);
    return mistakes == 0 ? 0 : 1;
}
