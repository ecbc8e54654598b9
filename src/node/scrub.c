/* scrub.c -- see scrub.h. The record first, then jobs of the workers, then the turns. */

#include "node/consensus_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/state_store.h"

#define SCRUB_CHECKPOINT_ID ((uint64_t)1 << 61) /* not one of snapshots, backups or saves */
#define RECORD_NAME "SCRUBBED"                  /* "<ended_s>\n<finding>" */
#define REST_S 600 /* after a start, which has enough to read, and after each try */

/* --- the record ------------------------------------------------------------------------------- */

static enum status record_path(const struct state_store *store, char path[static DISK_PATH_MAX],
                               struct error *e)
{
    char dir[DISK_PATH_MAX];
    const enum status status = state_store_path(store, dir, e);
    return status == STATUS_OK ? disk_join(path, dir, RECORD_NAME, e) : status;
}

static bool record_decode(struct bytes text, struct scrub_record *record)
{
    const uint8_t *end = text.size == 0 ? NULL : memchr(text.data, '\n', text.size);
    if (end == NULL)
        return false;
    const size_t digits = (size_t)(end - bytes_data(text));
    if (!bytes_to_uint64(bytes_of(text.data, digits), &record->ended_s))
        return false;
    snprintf(record->finding, sizeof(record->finding), "%.*s", (int)(text.size - digits - 1),
             (const char *)end + 1);
    return true;
}

static enum status record_read(const struct consensus *c, struct scrub_record *record,
                               struct error *e)
{
    char path[DISK_PATH_MAX];
    struct buf text = {0};
    const struct disk_span span = {0, INT64_DIGITS + ERROR_TEXT_MAX};
    enum status status = record_path(c->o.state, path, e);
    if (status == STATUS_OK)
        status = disk_read(c->o.disk, path, span, &text, e);
    if (status == STATUS_OK && !record_decode(buf_bytes(&text), record))
        status = fail(e, STATUS_CORRUPT, "%.200s makes no sense", path);
    buf_clear(&text);
    return status;
}

static enum status record_write(const struct scrub *s, struct error *e)
{
    char path[DISK_PATH_MAX];
    struct buf text = {0};
    buf_printf(&text, "%" PRIu64 "\n%s", s->last.ended_s, s->last.finding);
    enum status status = record_path(s->place.store, path, e);
    if (status == STATUS_OK)
        status = disk_replace(s->place.disk, path, buf_bytes(&text), e);
    buf_clear(&text);
    return status;
}

/* --- in the workers --------------------------------------------------------------------------- */

static struct scrub *of(struct job *job)
{
    return container_of(job, struct scrub, job);
}

static void checkpoint_work(struct job *job)
{
    struct scrub *s = of(job);
    s->status =
        state_store_checkpoint(s->place.store, SCRUB_CHECKPOINT_ID, s->checkpoint, &s->error);
}

static bool keep_pace(void *context, uint64_t bytes)
{
    struct scrub *s = context;
    const struct workers_port *w = &s->workers;
    const uint64_t us = bytes * 1000000 / MAX(atomic_load(&s->rate), 1);
    return (w->pause == NULL || w->pause(w->context, us)) && atomic_load(&s->called_off) == NULL;
}

static void read_work(struct job *job)
{
    struct scrub *s = of(job);
    s->status = snapshot_verify(&s->place, s->checkpoint, keep_pace, s, &s->error);
}

static void drop_work(struct job *job)
{
    struct scrub *s = of(job);
    struct error e;
    if (state_store_drop_checkpoint(s->place.store, SCRUB_CHECKPOINT_ID, &e) != STATUS_OK)
        log_warn("scrub", "its checkpoint stays until the next one", "error=\"%s\"", e.text);
    if (s->has_result && record_write(s, &e) != STATUS_OK)
        log_warn("scrub", "its result will not outlast a restart", "error=\"%s\"", e.text);
}

static void job_ended(struct job *job)
{
    of(job)->job_done = true;
}

/* --- when ------------------------------------------------------------------------------------- */

static uint64_t wall_s(const struct consensus *c)
{
    return c->o.clock.wall_ms(c->o.clock.context) / 1000;
}

/* Multiples of the golden ratio spread any run of node ids evenly over the interval. */
static uint64_t period_of(const struct consensus *c, uint64_t time_s, uint64_t interval_s)
{
    const uint32_t part =
        (uint32_t)(log_identity_name(&c->identity) + c->identity.node_id * 0x9e3779b9U);
    return (time_s + (interval_s * part >> 32)) / interval_s;
}

static bool is_due(const struct consensus *c)
{
    const struct scrub *s = &c->scrub;
    const uint64_t interval_s = atomic_load(&s->interval_s);
    return interval_s != 0 && c->now_us - s->rests_from_us >= MIN(interval_s, REST_S) * 1000000 &&
           period_of(c, wall_s(c), interval_s) != period_of(c, s->period_s, interval_s);
}

static bool has_files(const struct consensus *c)
{
    return c->o.state != NULL && c->o.disk != NULL;
}

/* NULL, or why none may begin or go on. */
static const char *hindrance(const struct consensus *c)
{
    if (c->stopping)
        return "this node stops";
    if (snapshot_is_installing(c))
        return "a snapshot replaces the state of this node";
    if (space_is_short(c)) /* its checkpoint keeps files that compactions have replaced */
        return "the disk of this node is too full for a scrub";
    if (c->scrub.step != SCRUB_IDLE)
        return NULL;
    struct raft_status at;
    raft_status(c->raft, &at);
    return has_files(c) && c->applied_index > 0 && !at.state_lost ? NULL : "this node has no state";
}

/* --- the turns -------------------------------------------------------------------------------- */

void consensus_set_scrub(struct consensus *c, struct scrub_settings settings)
{
    CHECK(settings.interval_s <= UINT32_MAX);
    atomic_store(&c->scrub.interval_s, settings.interval_s);
    atomic_store(&c->scrub.rate, settings.rate);
}

static void tell_finding(const struct scrub *s)
{
    log_error("scrub", "this node's state is not sound: see RAFT DOCTOR", "error=\"%s\"",
              s->last.finding);
}

void scrub_open(struct consensus *c)
{
    struct scrub *s = &c->scrub;
    struct error e;
    consensus_set_scrub(c, c->o.scrub);
    s->rests_from_us = c->now_us;
    const enum status status = has_files(c) ? record_read(c, &s->last, &e) : STATUS_NOT_FOUND;
    s->period_s = status == STATUS_NOT_FOUND ? wall_s(c) : s->last.ended_s;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        log_warn("scrub", "the result of the last one is unknown", "error=\"%s\"", e.text);
    if (s->last.finding[0] != '\0')
        tell_finding(s);
}

static void begin(struct consensus *c)
{
    struct scrub *s = &c->scrub;
    s->step = SCRUB_WAIT;
    s->begun_us = c->now_us;
    s->flush_to = c->commit_index;
    s->workers = c->o.workers;
    s->has_result = false;
    atomic_store(&s->called_off, NULL);
    snapshot_place(c, &s->place);
}

void scrub_admin(struct consensus *c, struct admin *admin)
{
    struct scrub *s = &c->scrub;
    const char *why = s->admin != NULL ? "another client waits for a scrub" : hindrance(c);
    if (why != NULL) {
        admin_answer(c, admin, false, why);
        return;
    }
    s->admin = admin;
    if (s->step == SCRUB_IDLE)
        begin(c);
}

void scrub_tick(struct consensus *c)
{
    if (c->scrub.step == SCRUB_IDLE && is_due(c) && hindrance(c) == NULL)
        begin(c);
}

static void submit(struct consensus *c, enum scrub_step step, void (*work)(struct job *))
{
    struct scrub *s = &c->scrub;
    s->step = step;
    s->job = (struct job){.work = work, .done = job_ended};
    s->job_done = false;
    s->workers.submit(s->workers.context, step == SCRUB_READ ? WORKER_SCRUB : WORKER_SNAPSHOT,
                      &s->job);
}

/* Files that are missing or cannot be read do; a lack of space or descriptors does not. The last
 * has no status of its own, and the text of ENFILE begins as that of EMFILE. */
static bool tells_of_state(const struct scrub *s)
{
    return s->status == STATUS_OK || (s->status != STATUS_CLOSED && s->status != STATUS_NO_SPACE &&
                                      strstr(s->error.text, strerror(EMFILE)) == NULL);
}

static void take_result(struct consensus *c)
{
    struct scrub *s = &c->scrub;
    s->has_result = atomic_load(&s->called_off) == NULL && tells_of_state(s);
    if (!s->has_result)
        return;
    s->count++;
    s->last.ended_s = s->period_s = wall_s(c);
    snprintf(s->last.finding, sizeof(s->last.finding), "%s",
             s->status == STATUS_OK ? "" : s->error.text);
}

static void end(struct consensus *c)
{
    struct scrub *s = &c->scrub;
    const bool ok = s->has_result && s->status == STATUS_OK;
    const char *called_off = atomic_load(&s->called_off);
    const char *why_not = s->has_result || called_off == NULL ? s->error.text : called_off;
    if (ok)
        log_info("scrub", "this node's state is sound", "took_ms=%" PRIu64,
                 (c->now_us - s->begun_us) / 1000);
    else if (s->has_result)
        tell_finding(s);
    else
        log_warn("scrub", "given up", "why=\"%s\"", why_not);
    if (s->admin != NULL)
        admin_answer(c, s->admin, ok, ok ? "OK" : why_not);
    s->admin = NULL;
    s->rests_from_us = c->now_us;
    s->step = SCRUB_IDLE;
}

/* Whether it goes on. */
static bool look_for_hindrance(struct consensus *c)
{
    struct scrub *s = &c->scrub;
    const bool is_wanted = s->admin != NULL || atomic_load(&s->interval_s) != 0;
    if (atomic_load(&s->called_off) == NULL)
        atomic_store(&s->called_off, is_wanted ? hindrance(c) : "scrub-interval was set to 0");
    return atomic_load(&s->called_off) == NULL;
}

void scrub_turn(struct consensus *c)
{
    struct scrub *s = &c->scrub;
    if (s->installs != c->receive.count) { /* a scrub that still runs was called off by it */
        s->installs = c->receive.count;
        s->last = (struct scrub_record){0};
    }
    if (s->step == SCRUB_IDLE)
        return;
    const bool goes_on = look_for_hindrance(c);
    if (s->step == SCRUB_WAIT) {
        if (!goes_on)
            end(c);
        else if (deliver_flush(c, s->flush_to))
            submit(c, SCRUB_CHECKPOINT, checkpoint_work);
    } else if (!s->job_done) {
        return;
    } else if (s->step == SCRUB_DROP) {
        end(c);
    } else if (s->step == SCRUB_CHECKPOINT && s->status == STATUS_OK && goes_on) {
        submit(c, SCRUB_READ, read_work);
    } else {
        take_result(c);
        submit(c, SCRUB_DROP, drop_work);
    }
}

bool scrub_gives_way(const struct consensus *c)
{
    return c->scrub.step != SCRUB_CHECKPOINT && c->scrub.step != SCRUB_DROP;
}

void scrub_close(struct consensus *c)
{
    if (c->scrub.admin != NULL)
        admin_answer(c, c->scrub.admin, false, "this node stops");
    c->scrub.admin = NULL;
}
