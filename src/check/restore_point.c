/* restore_point.c -- see restore_point.h. */

#include "check/restore_point.h"

#include <inttypes.h>

#include "machine/entry.h"
#include "raft/types.h"

#define LOOK_ENTRIES (1u << 21) /* behind a jump of the clock */

/* No source has the next entry. Without a point that is the end, unless something lies behind. */
static enum status at_the_end(const struct restore_point *p, const struct restore_source *s,
                              uint64_t first_behind, struct error *e)
{
    if (first_behind != 0)
        return fail(e, STATUS_NOT_FOUND,
                    "entries %" PRIu64 " to %" PRIu64 " are missing, those from %" PRIu64
                    " on are there; --to-index %" PRIu64 " restores what lies before",
                    p->index + 1, first_behind - 1, first_behind, p->index);
    if (p->index < s->manifest.last_index)
        return fail(e, STATUS_CORRUPT,
                    "the backup should end at entry %" PRIu64 ", but its log ends at %" PRIu64,
                    s->manifest.last_index, p->index);
    if (s->wanted->to_index > p->index)
        return fail(e, STATUS_NOT_FOUND,
                    "entries end at %" PRIu64 ": entry %" PRIu64 " is not there%s", p->index,
                    s->wanted->to_index, s->wanted->archive == NULL ? "; give --archive" : "");
    return STATUS_OK;
}

/* Not the clock that the segment notes: its node may have missed the entries before. */
static uint64_t clock_after(const struct segment_entry *found, uint64_t before_ms)
{
    const struct log_entry *entry = &found->entry;
    return entry->kind == RAFT_DATA ? entry_clock_after(entry->payload, before_ms) : before_ms;
}

/* The log's clock may have been wrong for a while: where it comes back to the point, time alone
 * does not say which entry was meant. */
static enum status look_behind(const struct restore_point *p, struct restore_source *s,
                               struct error *e)
{
    uint64_t clock_ms = p->next_clock_ms;
    for (uint32_t i = 0; p->next_clock_ms - p->clock_ms > JUMP_MS && i < LOOK_ENTRIES; i++) {
        const struct segment_entry *entry;
        uint64_t first_behind;
        const uint64_t index = s->log.next;
        if (restore_log_next(&s->log, &entry, &first_behind, e) != STATUS_OK)
            return STATUS_OK; /* the end, or a hole: behind the point it does not matter */
        clock_ms = clock_after(entry, clock_ms);
        if (clock_ms <= s->wanted->to_time_ms)
            return fail(e, STATUS_INVALID,
                        "the log's clock goes beyond that time at entry %" PRIu64
                        " and is back before it at entry %" PRIu64 ": give --to-index, %" PRIu64
                        " for what lies before, or a later one",
                        p->index + 1, index, p->index);
    }
    return STATUS_OK;
}

static enum status term_falls(const struct restore_point *p, uint64_t from, uint64_t to,
                              struct error *e)
{
    return fail(e, STATUS_CORRUPT,
                "entry %" PRIu64 " has term %" PRIu64 ", behind one of term %" PRIu64
                ": these are not of one log; --to-index %" PRIu64 " restores what lies before",
                p->index + 1, to, from, p->index);
}

static enum status read_to_point(struct restore_point *p, struct restore_source *s, struct error *e)
{
    const struct restore_options *o = s->wanted;
    uint64_t term = s->manifest.term;
    p->clock_ms = s->manifest.clock_ms;
    restore_log_seek(&s->log, s->manifest.index + 1);
    for (p->index = s->manifest.index; o->to_index == 0 || p->index < o->to_index; p->index++) {
        const struct segment_entry *entry;
        uint64_t first_behind;
        const enum status status = restore_log_next(&s->log, &entry, &first_behind, e);
        if (status != STATUS_OK)
            return status == STATUS_NOT_FOUND ? at_the_end(p, s, first_behind, e) : status;
        const uint64_t clock_ms = clock_after(entry, p->clock_ms);
        if (o->to_time_ms != 0 && clock_ms > o->to_time_ms) {
            p->next_clock_ms = clock_ms;
            return look_behind(p, s, e);
        }
        if (entry->entry.term < term)
            return term_falls(p, term, entry->entry.term, e);
        term = entry->entry.term;
        p->clock_ms = clock_ms;
    }
    return STATUS_OK;
}

/* A directory that was put back to an older copy writes other entries under the same cluster and
 * indexes. Of its last entry a backup knows the term, and the log's clock: no entry is later than
 * that, and only a new leader's first ones may be earlier. */
static enum status check_one_history(struct restore_point *p, const struct restore_source *s,
                                     struct error *e)
{
    const struct backup_manifest *m = &s->manifest;
    struct restore_log archive = restore_source_archive(s);
    const struct segment_entry *last;
    uint64_t first_behind;
    bool fits = true;
    restore_log_seek(&archive, m->last_index);
    if (restore_log_next(&archive, &last, &first_behind, e) == STATUS_OK) {
        const uint64_t clock_ms = clock_after(last, 0);
        fits = last->entry.term == m->last_term && clock_ms <= m->last_clock_ms;
        p->is_doubtful = clock_ms != 0 && clock_ms < m->last_clock_ms;
    }
    segment_clear(&archive.segment);
    if (fits)
        return STATUS_OK;
    return fail(e, STATUS_INVALID,
                "entry %" PRIu64 " of the archive is not that of %.200s: a directory was put back "
                "to an older copy. Name another backup or archive, or leave out --archive",
                m->last_index, s->backup);
}

enum status restore_point_find(struct restore_point *p, struct restore_source *s, struct error *e)
{
    const enum status status = read_to_point(p, s, e);
    const bool uses_archive = status == STATUS_OK && p->index > s->manifest.last_index;
    return uses_archive ? check_one_history(p, s, e) : status;
}
