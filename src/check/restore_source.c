/* restore_source.c -- see restore_source.h. */

#include "check/restore_source.h"

#include <inttypes.h>
#include <stdio.h>

static bool will_do(const struct restore_options *o, const struct backup_manifest *m)
{
    return (o->to_index == 0 || m->index <= o->to_index) &&
           (o->to_time_ms == 0 || m->clock_ms <= o->to_time_ms);
}

static enum status too_late(const struct restore_source *s, struct error *e)
{
    return fail(e, STATUS_INVALID,
                "the point lies before the backup, whose state is that of entry "
                "%" PRIu64 ", clock %" PRIu64 " ms: use an older backup",
                s->manifest.index, s->manifest.clock_ms);
}

/* The newest of the series that does not lie behind the point. One that is damaged is said so, not
 * passed over. */
static enum status choose(struct restore_source *s, struct error *e)
{
    struct buf numbers = {0};
    enum status status = backup_list(s->log.disk, s->wanted->backup, &numbers, e);
    size_t left = numbers.size / sizeof(uint64_t);
    if (status == STATUS_OK && left == 0)
        status = fail(e, STATUS_NOT_FOUND, "%.200s: no backup is whole yet", s->wanted->backup);
    if (status == STATUS_OK)
        status = backup_check_newest(s->log.disk, s->wanted->backup, &numbers, e);
    for (; status == STATUS_OK && left > 0; left--) {
        uint64_t number;
        memcpy(&number, buf_data(&numbers) + (left - 1) * sizeof(number), sizeof(number));
        backup_manifest_clear(&s->manifest);
        status = backup_path(s->wanted->backup, number, s->backup, e);
        if (status == STATUS_OK)
            status = backup_manifest_read(s->log.disk, s->backup, &s->manifest, e);
        if (status != STATUS_OK || will_do(s->wanted, &s->manifest))
            break;
    }
    buf_clear(&numbers);
    return status == STATUS_OK && left == 0 ? too_late(s, e) : status;
}

static enum status find_backup(struct restore_source *s, struct error *e)
{
    if (snprintf(s->backup, sizeof(s->backup), "%s", s->wanted->backup) >= (int)sizeof(s->backup))
        return fail(e, STATUS_INVALID, "the path %.100s is too long", s->wanted->backup);
    enum status status = backup_manifest_read(s->log.disk, s->backup, &s->manifest, e);
    if (status == STATUS_OK && !will_do(s->wanted, &s->manifest))
        return too_late(s, e);
    if (status != STATUS_NOT_FOUND)
        return status;
    status = choose(s, e);
    if (status == STATUS_NOT_FOUND)
        return fail(e, status, "%.200s is neither a backup nor a series that has one",
                    s->wanted->backup);
    return status;
}

enum status restore_source_open(struct restore_source *s, const struct restore_options *wanted,
                                struct error *e)
{
    char path[DISK_PATH_MAX];
    *s = (struct restore_source){.wanted = wanted, .log.disk = disk_real()};
    enum status status = find_backup(s, e);
    s->log.cluster = s->manifest.cluster;
    if (status == STATUS_OK)
        status = disk_join(path, s->backup, "log", e);
    /* An empty log/ may be missing: object stores keep no empty directories. */
    if (status == STATUS_OK && s->manifest.last_index > s->manifest.index)
        status = restore_log_open(&s->log, path, e);
    if (status == STATUS_OK && wanted->archive != NULL)
        status = restore_log_archive(&s->log, wanted->archive, e);
    return status;
}

struct restore_log restore_source_archive(const struct restore_source *s)
{
    const size_t own = s->manifest.last_index > s->manifest.index; /* the first source */
    return (struct restore_log){.disk = s->log.disk,
                                .sources = s->log.sources + own,
                                .source_count = s->log.source_count - own};
}

void restore_source_close(struct restore_source *s)
{
    restore_log_close(&s->log);
    backup_manifest_clear(&s->manifest);
}
