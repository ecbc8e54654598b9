/* archive.c -- see archive.h. */

#include "node/consensus_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/panic.h"
#include "machine/entry.h"

#define RETRY_US 1000000ull
#define HANGS_US (10 * 1000000ull) /* a job that takes so long counts as failing */
#define FINISH_US (5 * 1000000ull) /* half of what the server gives its end */
#define WARN_AGAIN_US (60 * 1000000ull)
#define LOOK_PAUSES 100 /* times as long as a look took: the folder may have millions of names */

/* --- in the worker ---------------------------------------------------------------------------- */

static struct archive *of(struct job *job)
{
    return container_of(job, struct archive, job);
}

static void list_work(struct job *job)
{
    struct archive *a = of(job);
    segment_names_clear(&a->names);
    a->status = segment_list(a->task.disk, a->task.dir, a->task.cluster, &a->names, &a->error);
}

static void look_work(struct job *job)
{
    struct archive *a = of(job);
    a->status = disk_make_dir(a->task.disk, a->dir, &a->error);
    if (a->status == STATUS_OK)
        a->status = disk_make_dir(a->task.disk, a->task.dir, &a->error);
    if (a->status == STATUS_OK)
        list_work(job);
    struct error e; /* a disk on which nothing can be removed may still take segments */
    if (a->status == STATUS_OK &&
        segment_sweep(a->task.disk, a->task.dir, a->task.cluster, &e) != STATUS_OK)
        log_warn("consensus", "an unfinished segment stays", "error=\"%s\"", e.text);
}

/* One that the look found, and that has the next entry. false: none that can still be read. */
static bool read_found(struct archive *a, struct segment *s)
{
    const struct segment_task *t = &a->task;
    struct error ignored;
    for (size_t i = a->names.count; i > 0; i--) {
        const struct segment_name *name = &a->names.names[i - 1];
        if (name->first <= t->next && t->next <= name->last &&
            segment_read(t->disk, t->dir, name, s, &ignored) == STATUS_OK)
            return true;
    }
    return false;
}

/* avow-check skip changes the log alone. */
static bool is_same(const struct log_entry *logged, const struct log_entry *archived)
{
    return logged->term == archived->term && logged->kind == archived->kind &&
           (bytes_equal(logged->payload, archived->payload) ||
            (logged->kind == RAFT_DATA && entry_is_skipped(logged->payload)));
}

static enum status compare(struct segment_task *t, const struct segment *s, struct error *e)
{
    const struct log_range range = {t->next, MIN(t->to, s->first + s->count - 1), SEGMENT_BYTES};
    const enum status status = log_store_read(t->log, &range, &t->block, e);
    for (size_t i = 0; status == STATUS_OK && i < t->block.count; i++, t->next++)
        if (!is_same(&t->block.entries[i], &s->entries[t->next - s->first].entry))
            return fail(e, STATUS_INVALID, "entry %" PRIu64 " of the archive is not that of the "
                        "log: this directory was put back to an older copy, or is a clone. On all "
                        "nodes move node-* out of archive-dir, then make a backup", t->next);
    return status;
}

static bool is_gone(const struct segment_task *t, const struct segment_name *name)
{
    char text[SEGMENT_NAME_SIZE];
    bool exists;
    segment_name_text(name, text);
    return disk_exists(t->disk, t->dir, text, &exists, NULL) == STATUS_OK && !exists;
}

static void write_work(struct job *job)
{
    struct archive *a = of(job);
    const raft_index first = a->task.next;
    struct segment found;
    a->has_compared = read_found(a, &found);
    if (a->has_compared) {
        a->status = compare(&a->task, &found, &a->error);
        segment_clear(&found);
        return;
    }
    /* Who prunes old segments may have removed their folder too. */
    a->status = a->status == STATUS_NOT_FOUND ? disk_make_dir(a->task.disk, a->task.dir, &a->error)
                                              : STATUS_OK;
    if (a->status == STATUS_OK)
        a->status = segment_task_run(&a->task, &a->error);
    if (a->status != STATUS_OK)
        return;
    a->has_missed = a->written.first != 0 && is_gone(&a->task, &a->written);
    a->written = (struct segment_name){a->task.cluster, first, a->task.next - 1};
}

static void job_ended(struct job *job)
{
    of(job)->job_done = true;
}

static void submit(struct consensus *c, void (*work)(struct job *))
{
    struct archive *a = &c->archive;
    CHECK(!a->job_runs);
    a->job = (struct job){.work = work, .done = job_ended};
    a->job_runs = true;
    a->job_done = a->has_missed = false;
    a->taken_bytes = c->compaction.log_bytes;
    a->job_us = c->now_us;
    c->o.workers.submit(c->o.workers.context, WORKER_ARCHIVE, &a->job);
}

/* --- in the loop ------------------------------------------------------------------------------ */

static bool is_on(const struct consensus *c)
{
    return c->o.archive_dir != NULL && *c->o.archive_dir != '\0';
}

/* Of the entries that the log has no more, first .. last are in no segment. A log that is cut again
 * behind a gap makes that one longer. */
static void note_gap(struct archive *a, raft_index first, raft_index last)
{
    if (first > MIN(last, a->base))
        return;
    if (a->gap.last == 0 || first != a->gap.last + 1) {
        a->gaps++;
        a->gap = (struct archive_gap){.first = first};
    }
    a->gap.last = MIN(last, a->base);
}

/* How far the segments that are there reach from behind the entry `from` without a gap, and what
 * gaps lie before the log. What lies before the first segment was never archived, or is pruned. */
static void look_at_names(struct archive *a, raft_index from)
{
    const struct segment_names *list = &a->names;
    raft_index covered = list->count > 0 ? list->names[0].first - 1 : a->base;
    a->found_whole = from;
    for (size_t i = 0; i < list->count; i++) {
        const struct segment_name *name = &list->names[i];
        note_gap(a, covered + 1, name->first - 1);
        covered = MAX(covered, name->last);
        if (name->first <= a->found_whole + 1)
            a->found_whole = MAX(a->found_whole, name->last);
    }
    note_gap(a, covered + 1, a->base);
    a->found = covered;
    a->gap.is_listed = a->gap.last != 0;
}

static void tell_gap(const struct consensus *c)
{
    log_error("consensus", "the archive has a gap: make a backup",
              "first=%" PRIu64 " last=%" PRIu64 " dir=%s", c->archive.gap.first,
              c->archive.gap.last, c->archive.task.dir);
}

static void failed(struct consensus *c, const char *why)
{
    struct archive *a = &c->archive;
    a->due_us = c->now_us + RETRY_US;
    if (a->failing_us == 0)
        a->failing_us = c->now_us;
    if (a->warned_us != 0 && c->now_us - a->warned_us < WARN_AGAIN_US)
        return;
    a->warned_us = c->now_us;
    log_error("consensus", "cannot archive the log", "error=\"%s\" archived=%" PRIu64 " dir=%s",
              why, a->archived, c->o.archive_dir);
}

static void plan_look(struct consensus *c, bool is_needed)
{
    struct archive *a = &c->archive;
    const uint64_t pause_us = MAX(RETRY_US, LOOK_PAUSES * (c->now_us - a->job_us));
    a->look_us = is_needed ? c->now_us + pause_us : 0;
}

static void take_first_look(struct consensus *c)
{
    struct archive *a = &c->archive;
    look_at_names(a, a->base);
    a->archived = MAX(a->base + 1, MIN(a->found_whole, a->task.to)) - 1; /* the next is compared */
    a->is_known = true;
    plan_look(c, a->gap.is_listed);
    if (a->gaps > 0)
        tell_gap(c);
}

/* What was moved away is not written again, but a hole behind what is there. A gap ends with the
 * segments before it; one that never had any stays. */
static void take_later_look(struct consensus *c)
{
    struct archive *a = &c->archive;
    const struct archive_gap told = a->gap;
    const uint64_t gaps = a->gaps;
    struct raft_status at;
    raft_status(c->raft, &at);
    a->base = at.first_index - 1;
    a->gap = (struct archive_gap){0};
    look_at_names(a, MAX(a->base, a->names.names[0].first - 1));
    if (a->found <= a->archived)
        segment_names_clear(&a->names);
    a->archived = MIN(a->archived, a->found_whole);
    a->gaps = gaps + (a->gap.last > told.last);
    if (a->gaps > gaps)
        tell_gap(c);
    if (a->gap.last == 0 && !told.is_listed)
        a->gap = told;
}

static void job_results(struct consensus *c)
{
    struct archive *a = &c->archive;
    a->job_runs = a->job_done = false;
    if (a->job.work == list_work) {
        a->failing_us = 0; /* the next write tells */
        if (a->status == STATUS_OK && a->names.count > 0)
            take_later_look(c);
        plan_look(c, a->status != STATUS_OK || a->gap.is_listed);
        return;
    }
    if (a->status != STATUS_OK) {
        failed(c, a->error.text);
        return;
    }
    a->failing_us = a->warned_us = 0;
    if (!a->is_known) {
        take_first_look(c);
        return;
    }
    if (a->has_missed)
        a->look_us = c->now_us;
    a->segments += !a->has_compared;
    a->archived = a->task.next - 1;
    if (a->archived >= a->found)
        segment_names_clear(&a->names);
    const bool is_all = a->task.next > a->task.to;
    if (is_all)
        a->log_bytes = a->taken_bytes;
    a->due_us = is_all ? c->now_us + c->o.archive_interval_ms * 1000 : c->now_us;
}

static void look(struct consensus *c, const struct raft_status *at)
{
    struct archive *a = &c->archive;
    char name[40];
    snprintf(name, sizeof(name), "node-%" PRIu64, c->identity.node_id);
    if (disk_join(a->task.dir, c->o.archive_dir, name, &a->error) != STATUS_OK) {
        failed(c, a->error.text);
        return;
    }
    a->dir = c->o.archive_dir;
    a->task.disk = c->o.disk;
    a->task.log = c->o.log;
    a->task.cluster = log_identity_name(&c->identity);
    a->base = at->first_index - 1;
    a->task.to = at->last_index;
    submit(c, look_work);
}

/* What this node's disk does not hold yet may be something older there (compact.c). */
static void archive_more(struct consensus *c, const struct raft_status *at)
{
    struct archive *a = &c->archive;
    const raft_index to = MIN(at->commit_index, at->persisted_index);
    const raft_index there = MAX(a->archived, a->found_whole);
    const bool is_newcomer = there == 0 && c->receive.count > 0; /* it never had those entries */
    if (at->first_index > there + 1 && !is_newcomer) {
        a->base = at->first_index - 1;
        note_gap(a, there + 1, a->base);
        tell_gap(c);
        a->look_us = c->now_us;
    }
    a->archived = MAX(a->archived, at->first_index - 1);
    if (to <= a->archived)
        return;
    a->task.next = a->archived + 1;
    a->task.to = to;
    a->task.clock_ms = 0; /* the last one may be of a failed write, or from before a gap */
    submit(c, write_work);
}

void archive_tick(struct consensus *c)
{
    struct archive *a = &c->archive;
    if (!is_on(c))
        return;
    if (a->job_done)
        job_results(c);
    if (a->job_runs && c->now_us - a->job_us >= HANGS_US)
        failed(c, "its disk does not answer");
    if (a->job_runs || snapshot_is_installing(c))
        return;
    if (a->look_us != 0 && a->look_us <= c->now_us && a->failing_us == 0) {
        submit(c, list_work);
        return;
    }
    const bool is_much = c->compaction.log_bytes - a->log_bytes >= SEGMENT_BYTES;
    if (c->now_us < a->due_us && (!is_much || a->failing_us != 0))
        return;
    struct raft_status at;
    raft_status(c->raft, &at);
    if (a->is_known)
        archive_more(c, &at);
    else
        look(c, &at);
}

bool archive_finish(struct consensus *c)
{
    struct archive *a = &c->archive;
    if (!is_on(c))
        return true;
    if (a->stop_us == 0) {
        a->stop_us = c->now_us;
        a->stop_index = c->commit_index;
    }
    if (a->archived >= a->stop_index)
        return true;
    if (a->failing_us == 0 && c->now_us - a->stop_us < FINISH_US) {
        a->due_us = c->now_us;
        return false;
    }
    log_warn("consensus", "the end of the log is not archived",
             "archived=%" PRIu64 " committed=%" PRIu64, a->archived, a->stop_index);
    return true;
}

raft_index archive_limit(struct consensus *c, const struct raft_status *at)
{
    const struct archive *a = &c->archive;
    if (!is_on(c))
        return UINT64_MAX;
    if (segments_pin_too_much(c, at, a->log_bytes))
        return UINT64_MAX; /* the next archive_more() counts the gap */
    return a->is_known ? a->archived : 0;
}

void archive_close(struct consensus *c)
{
    segment_task_clear(&c->archive.task);
    segment_names_clear(&c->archive.names);
}
