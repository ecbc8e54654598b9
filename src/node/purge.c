/* purge.c -- the slices in which the data loop purges graves, and the surveys in which a worker
 * reads their rows in the store for it (keyspace/graveyard.h).
 *
 * Slices keep a fixed pace while clients leave time for it. But a turn may apply any number of rows
 * that will be buried, so slices and surveys take at least twice what was written since the last:
 * else graves would pile up for as long as the load lasts. A flushed database may be gigabytes on
 * the disk: beside clients its slices are bounded by time, and its surveys pause for as long as
 * they take. */

#include "node/shard_internal.h"

#include "kv/state_store.h"

#define ROWS_MAX 512u /* of a slice: half a millisecond in memory */
#define ROWS_MIN 64u  /* fewer are not worth a seek */
#define SLICE_US 500
#define PAUSE_US 1000 /* before the next, so that others have most of the time; */
#define PAUSE_TIMES 8 /* in a database beside clients, so many times the slice, */
#define PAUSE_US_MAX 50000
#define ROWS_PER_WRITTEN 2
#define SURVEY_ROWS_MAX 262144 /* some 20 MB of findings */

static uint64_t served(const struct shard *s)
{
    return s->applied_index + s->reads;
}

/* Rows that keep up with those written since the count was at then. */
static size_t owed_since(const struct shard *s, uint64_t then)
{
    return ROWS_PER_WRITTEN * (graveyard_rows_written(s->keyspace) - then);
}

static bool is_survey_wanted(struct grave_survey *survey)
{
    return !shard_stops(container_of(survey, struct shard, purge.survey));
}

static void survey_work(struct job *job)
{
    struct purge *p = container_of(job, struct purge, job);
    grave_survey_run(&p->survey, p->kv);
}

static void survey_done(struct job *job)
{
    struct shard *s = container_of(job, struct shard, purge.job);
    struct purge *p = &s->purge;
    const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context);
    const bool gives_way = served(s) != p->served && p->survey.done == 0;
    p->next_survey_us = now_us + (gives_way ? MIN(now_us - p->survey_us, PAUSE_US_MAX) : 0);
    graveyard_survey_end(s->keyspace, &p->survey);
    p->is_surveying = false;
    s->purging = true;
}

static void survey_if_needed(struct shard *s)
{
    struct purge *p = &s->purge;
    if (p->is_surveying)
        return;
    if (s->install.step != INSTALL_NONE || s->now_us < p->next_survey_us) {
        s->purging = true; /* later */
        return;
    }
    const size_t rows = MIN(owed_since(s, p->written_at_survey), SURVEY_ROWS_MAX);
    if (!graveyard_survey_begin(s->keyspace, rows, &p->survey))
        return;
    p->survey.is_wanted = is_survey_wanted;
    p->written_at_survey = p->written;
    p->is_surveying = true;
    p->survey_us = s->now_us;
    p->kv = state_store_kv(s->o.store);
    p->job = (struct job){.work = survey_work, .done = survey_done};
    s->o.workers.submit(s->o.workers.context, WORKER_PURGE, &p->job);
}

void purge_turn(struct shard *s)
{
    struct purge *p = &s->purge;
    const size_t owed = owed_since(s, p->written);
    if (!s->purging || cache_is_full(s->cache))
        return;
    if (owed < ROWS_MAX && (s->now_us < p->next_us || cache_is_pressed(s->cache)))
        return;
    if (!graveyard_has_stored(s->keyspace))
        p->written_at_survey = p->written;
    p->written = graveyard_rows_written(s->keyspace);
    const bool gives_way = served(s) != p->served && graveyard_walks_database(s->keyspace);
    const uint32_t rows = gives_way ? MAX(p->rows, ROWS_MIN) : ROWS_MAX;
    s->purging = graveyard_count(s->keyspace) > 0;
    if (!s->purging || shrink_pauses_purge(s))
        return;
    if (cache_range_room(s->cache) == 0)
        cache_sweep(s->cache, owed);
    const uint64_t began_us = s->o.clock.boot_us(s->o.clock.context);
    /* The cache's slices give room for ranges back, and nothing tells when. */
    s->purging = graveyard_purge(s->keyspace, MAX(rows, owed)) > 0 || cache_has_slices(s->cache);
    const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context), took_us = now_us - began_us;
    p->served = served(s);
    p->rows = took_us > SLICE_US ? rows / 2 : MIN(2 * rows, ROWS_MAX);
    p->next_us = now_us + MAX(PAUSE_US, gives_way ? MIN(PAUSE_TIMES * took_us, PAUSE_US_MAX) : 0);
    if (s->flush.cut == NULL && graveyard_wants_flush(s->keyspace))
        shard_want_flush(s);
    survey_if_needed(s);
}

void purge_before_apply(struct shard *s)
{
    if (owed_since(s, s->purge.written) >= ROWS_MAX)
        purge_turn(s);
}

uint64_t purge_due_us(const struct shard *s)
{
    const bool goes_on = s->purging && s->shrink.purge_steps == 0; /* a look wakes the loop */
    return goes_on ? MAX(s->purge.next_us, s->now_us + PAUSE_US) : NEVER;
}
