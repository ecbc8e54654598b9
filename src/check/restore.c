/* restore.c -- a node's directory is made of a backup: its state, and the log behind it up to the
 * point that is wanted.
 *
 *   choose the backup -> state <- files, each compared with its checksum; the applier
 *   and the point     -> log   <- segments of the backup, of the archive */

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/panic.h"
#include "check/applier.h"
#include "check/check.h"
#include "check/new_dir.h"
#include "check/restore_point.h"
#include "kv/backup_set.h"

#define UNAPPLIED_MAX (1u << 21) /* entries left to the node: half of what its log takes */
#define APPLIED_KEPT 10000       /* entries that stay in the log, for avow-check log */
#define PROGRESS_US UINT64_C(10000000)

struct restore {
    const struct restore_options *o;
    struct restore_source from;
    struct restore_point point;
    struct new_dir to;
    struct applier *applier; /* NULL: the node applies the entries */
    uint64_t progress_us;    /* when it is told next */
};

/* --- the state -------------------------------------------------------------------------------- */

/* state/ of the backup becomes state/1/; the segments are compared here, and read later. */
static enum status take_files(struct restore *r, struct error *e)
{
    enum status status = disk_make_dir(r->to.disk, r->to.state, e);
    char path[DISK_PATH_MAX];
    for (uint32_t i = 0; status == STATUS_OK && i < r->from.manifest.count; i++) {
        const struct backup_file *file = &r->from.manifest.files[i];
        const bool is_state = strncmp(file->name, "state/", 6) == 0;
        status = disk_join(path, r->to.state, file->name + (is_state ? 6 : 0), e);
        if (status == STATUS_OK)
            status = backup_take(r->to.disk, r->from.backup, file, is_state ? path : NULL, e);
    }
    return status;
}

/* --- the log ---------------------------------------------------------------------------------- */

static void tell_progress(struct restore *r)
{
    const uint64_t now_us = clock_boot_us();
    if (now_us < r->progress_us)
        return;
    r->progress_us = now_us + PROGRESS_US;
    fprintf(stderr, "avow-check: %" PRIu64 " of %" PRIu64 " entries applied\n",
            r->to.index - r->from.manifest.index, r->point.index - r->from.manifest.index);
}

static enum status take_entries(struct restore *r, uint64_t last, struct error *e)
{
    enum status status = STATUS_OK;
    while (status == STATUS_OK && r->to.index < last) {
        const struct segment_entry *found;
        uint64_t first_behind;
        if (r->applier != NULL)
            tell_progress(r);
        status = restore_log_next(&r->from.log, &found, &first_behind, e);
        if (status == STATUS_OK)
            status = new_dir_add(&r->to, &found->entry, e);
        if (status == STATUS_OK && r->applier != NULL)
            status = applier_apply(r->applier, r->to.index, &found->entry, e);
    }
    return status;
}

static enum status take_log(struct restore *r, struct error *e)
{
    const struct backup_manifest *m = &r->from.manifest;
    const uint64_t count = r->point.index - m->index;
    const bool applies = r->o->applies || count > UNAPPLIED_MAX;
    const uint64_t kept = applies ? MIN(count, APPLIED_KEPT) : count;
    r->progress_us = clock_boot_us() + PROGRESS_US;
    restore_log_seek(&r->from.log, r->to.index + 1);
    enum status status =
        applies ? applier_open(r->to.part, m->hash_key, &r->applier, e) : STATUS_OK;
    if (status == STATUS_OK)
        status = take_entries(r, r->point.index - kept, e);
    if (status == STATUS_OK)
        status = new_dir_begin_log(&r->to, m->node, m->hash_key, e);
    if (status == STATUS_OK)
        status = take_entries(r, r->point.index, e);
    if (status == STATUS_OK && applies)
        status = applier_sync(r->applier, e);
    applier_close(r->applier);
    r->applier = NULL;
    return status;
}

/* --- all of it -------------------------------------------------------------------------------- */

static enum status restore(struct restore *r, struct error *e)
{
    const struct backup_manifest *m = &r->from.manifest;
    enum status status = restore_source_open(&r->from, r->o, e);
    const struct log_reset state = {m->index, m->term, buf_bytes(&m->config), NULL};
    if (status == STATUS_OK)
        status = new_dir_begin(&r->to, r->o->dir, &state, e);
    if (status == STATUS_OK)
        status = restore_point_find(&r->point, &r->from, e);
    if (status == STATUS_OK)
        status = take_files(r, e);
    if (status == STATUS_OK)
        status = take_log(r, e);
    return status == STATUS_OK ? new_dir_commit(&r->to, r->point.clock_ms, e) : status;
}

int check_restore(const struct restore_options *options)
{
    static struct restore r; /* large */
    struct error e;
    r.o = options;
    const enum status status = restore(&r, &e);
    if (status == STATUS_OK) {
        printf("Restored %s from %s: entries up to %" PRIu64 ", clock ", options->dir,
               r.from.backup, r.to.index);
        print_time_of(r.point.clock_ms);
        if (r.point.next_clock_ms > r.point.clock_ms + JUMP_MS) {
            printf(".\nThe next entry, %" PRIu64 ", has clock ", r.to.index + 1);
            print_time_of(r.point.next_clock_ms);
            printf(": nothing was written between, or the leader's clock was wrong there. If it "
                   "was, more may belong to your time: give --to-index");
        }
        const bool is_at_end = r.point.next_clock_ms == 0 && r.to.index != options->to_index;
        if (is_at_end && options->to_time_ms > r.point.clock_ms)
            printf(".\nThe log ends before your time: nothing was written later, or %s",
                   options->archive == NULL ? "it is in an archive (--archive)"
                                            : "it was not archived");
        if (r.point.is_doubtful)
            printf(".\nThe archive's entry %" PRIu64 " is older than the backup's. If a directory "
                   "was put back to an older copy, the two do not belong together, and this is a "
                   "mix of them: restore without --archive",
                   r.from.manifest.last_index);
        printf(".\n");
        new_dir_tell(&r.to);
    }
    restore_source_close(&r.from);
    new_dir_end(&r.to);
    return status == STATUS_OK ? 0 : check_failed(&e);
}
