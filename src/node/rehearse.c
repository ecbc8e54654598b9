/* rehearse.c -- commands that walk are rehearsed by the readers while walks sleep on the disk
 * (command/rehearsal.h), once the rows that they name are there (fetch.c).
 *
 * A rehearsal doubles the work. So while walks do not sleep, at most one request or entry in
 * PROBE_US is rehearsed, to find out when they begin to; and the next behind each that slept.
 *
 * A far walk goes through its key as it was last flushed, which may take much longer than the write
 * will. After one that did not sleep, those of its key pause, whatever other walks do. */

#include "node/shard_internal.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/panic.h"
#include "kv/kv.h"
#include "kv/state_store.h"

#define REHEARSALS_MAX 16384 /* at once; a walk beyond them reads the disk itself */
#define PROBE_US 10000
#define PROBE_PAUSE 4      /* times as long as each took in vain: an entry may have hundreds */
#define FAR_PAUSE 16       /* times as long as a far walk took in vain */
#define RUN_MIN_US 250     /* as which one counts at least, with its way to a thread and back */
#define RUN_MAX_US 1000000 /* a flush may wait for its snapshot */
/* A scan ends after so many without a sleep. One read of the disk may bring a third as many. */
#define SCAN_AWAKE_ROWS 32768
#define COST 3 /* of a rehearsal, in fetches of a row: walks have to sleep that much longer */

struct rehearsal_job {
    struct queue_node node; /* of rehearsals.busy */
    struct job job;
    struct shard *shard;
    struct kv *kv;
    struct rehearsal *rehearsal;
    struct awaited awaited;
    uint64_t began_us, took_us, slept_us;
};

static uint64_t run_us(const struct rehearsal_job *j)
{
    return j->shard->o.clock.boot_us(j->shard->o.clock.context) - j->began_us;
}

static bool is_wanted(void *context)
{
    struct rehearsal_job *j = context;
    return run_us(j) < RUN_MAX_US && !shard_stops(j->shard);
}

struct scan {
    struct rehearsal_job *job;
    struct sleep_watch watch;
    uint64_t rows;
};

/* Where it does not sleep, the data loop will not either. */
static bool is_scan_wanted(void *context)
{
    struct scan *scan = context;
    const struct shard_options *o = &scan->job->shard->o;
    if (++scan->rows % SCAN_AWAKE_ROWS == 0) {
        if (sleep_watch_end(o, scan->watch) == 0)
            return false;
        scan->watch = sleep_watch_begin(o);
    }
    return is_wanted(scan->job);
}

static void work(struct job *job)
{
    struct rehearsal_job *j = container_of(job, struct rehearsal_job, job);
    struct kv *state = shard_stops(j->shard) ? NULL : kv_snapshot_briefly(j->kv);
    if (state == NULL)
        return;
    const struct sleep_watch watch = sleep_watch_begin(&j->shard->o);
    j->began_us = watch.began_us;
    rehearsal_run(j->rehearsal, state, is_wanted, j);
    if (j->awaited.is_ahead)
        rehearsal_scan(j->rehearsal, state, is_scan_wanted, &(struct scan){j, watch, 0});
    j->slept_us = sleep_watch_end(&j->shard->o, watch);
    j->took_us = run_us(j);
    kv_close(state);
}

static void job_free(struct rehearsal_job *j)
{
    j->shard->rehearsals.count--;
    queue_remove(&j->node);
    rehearsal_free(j->rehearsal);
    free(j);
}

static uint64_t *far_walk_us(struct rehearsals *all, struct bytes key)
{
    return &all->far_walk_us[crc32c(0, key) % FAR_KEY_GROUPS];
}

static void done(struct job *job)
{
    struct rehearsal_job *j = container_of(job, struct rehearsal_job, job);
    struct rehearsals *all = &j->shard->rehearsals;
    sleeps_note(&all->sleeps, j->slept_us / COST);
    if (j->slept_us > 0)
        all->probe_us = 0;
    else if (all->probe_us != 0)
        all->probe_us = MIN(all->probe_us + PROBE_PAUSE * MAX(j->took_us, RUN_MIN_US),
                            j->shard->now_us + PROBE_PAUSE * RUN_MAX_US);
    struct bytes key;
    if (rehearsal_far_key(j->rehearsal, &key) && j->slept_us == 0)
        *far_walk_us(all, key) = j->shard->now_us + FAR_PAUSE * MAX(j->took_us, RUN_MIN_US);
    machine_rehearsed(j->shard->machine, j->rehearsal);
    fetch_arrived(j->shard, j->awaited);
    job_free(j);
}

static bool is_due(const struct shard *s)
{
    const struct rehearsals *all = &s->rehearsals;
    return all->count < REHEARSALS_MAX && fetch_may_begin(s) &&
           (s->o.always_fetch || all->sleeps.is_slow || s->now_us >= all->probe_us);
}

bool shard_walks_sleep(const struct shard *s)
{
    return s->rehearsals.sleeps.is_slow && !cache_has_all(s->cache);
}

struct walk_search {
    struct shard *shard;
    struct awaited awaited;
};

static bool begin(void *context, struct rehearsal *rehearsal)
{
    const struct walk_search *search = context;
    struct shard *s = search->shard;
    struct bytes key;
    if (rehearsal_far_key(rehearsal, &key) && s->now_us < *far_walk_us(&s->rehearsals, key)) {
        rehearsal_free(rehearsal);
        return true;
    }
    struct rehearsal_job *j = xmalloc(sizeof(*j));
    *j = (struct rehearsal_job){.job = {.work = work, .done = done},
                                .shard = s,
                                .kv = state_store_kv(s->o.store),
                                .rehearsal = rehearsal,
                                .awaited = search->awaited};
    queue_push_back(&s->rehearsals.busy, &j->node);
    s->rehearsals.count++;
    s->rehearsals.begun++;
    s->rehearsals.probe_us = s->now_us + PROBE_US;
    j->job.place = ++*j->awaited.rows;
    fetch_submit(s, j->awaited, &j->job, false);
    return s->rehearsals.count < REHEARSALS_MAX; /* a probe is of a whole request or entry */
}

void rehearse_read(struct shard *s, const struct request *r, struct record *record,
                   struct batch *reads)
{
    if (record->rehearsal != 0 || !is_due(s))
        return;
    struct walk_search search = {s, awaited_by_reads(reads)};
    const uint64_t begun = s->rehearsals.begun;
    const uint32_t number = (uint32_t)(begun % UINT32_MAX) + 1;
    machine_tell_walks(s->machine, r, &(struct cold_walks){begin, &search, .number = number});
    if (s->rehearsals.begun != begun)
        record->rehearsal = number;
}

void rehearse_entry(struct shard *s, struct committed *entry)
{
    if (entry->is_rehearsed || !is_due(s))
        return;
    struct walk_search search = {s, {.rows = &entry->missing_rows}};
    entry->is_rehearsed = true;
    machine_tell_entry_walks(s->machine, block_bytes(entry->block),
                             &(struct cold_walks){.take = begin, .context = &search});
}

void rehearse_write(struct shard *s, const struct request *r, struct awaited awaited)
{
    struct walk_search search = {s, awaited};
    if (is_due(s))
        machine_tell_walks(s->machine, r,
                           &(struct cold_walks){begin, &search, .is_before_log = true});
}

void rehearse_free_all(struct shard *s)
{
    const struct queue *all = &s->rehearsals.busy;
    for (struct queue_node *n = queue_first(all), *next; n != NULL; n = next) {
        next = queue_next(all, n);
        job_free(container_of(n, struct rehearsal_job, node));
    }
}
