/* fetch.c -- rows that are on the disk alone, read by several threads before they are needed
 * (ARCHITECTURE §7): the data loop waits for none of them.
 *
 *   what lacks rows --> lines --> a job for each --> into the cache; who waits is told
 *
 * The first 7 rows that somebody waits for go into the first line, the next 56 into the second,
 * and so on. Each line has its share of jobs. So a request waits behind earlier ones of about its
 * size, and only for the beginning of larger ones, however many there are.
 *
 * Entries have threads of their own: apply stands in no line behind reads of the disk. The rows of
 * a write of this node's clients are fetched early, while it is replicated; its entry takes over
 * what is still under way. Writes that would hold others up wait for theirs before (prepare.c).
 *
 * A row that did not come, or has gone again, is read by the command itself, as ever: nothing is
 * decided here but how long the loop waits.
 *
 * A row of a file that is in the system's memory takes less than handing it to a thread and back.
 * So threads are asked for only while reads sleep, or while the loop is busy and other processors
 * are to help (shard_note_load). The duration of reads alone does not tell: readers that compete
 * for processors look as slow as a disk. Many quick reads hold the loop, too: a request that waits
 * alone leaves it only the first ones. For writes it reads while it would wait for the log.
 *
 * That a row is not there, as of a new key, the store's filters tell without the disk. The loop
 * asks them first while that holds of most rows: for the others it is work in vain. */

#include "node/shard_internal.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/panic.h"
#include "keyspace/expire.h"
#include "kv/kv.h"
#include "kv/state_store.h"

#define LINE_JOBS 512                     /* keep the readers at work through a long turn */
#define LINE_BYTES_MAX ((size_t)64 << 20) /* a million rows; who needs further ones reads them */
#define WHOLE_PASSES 2                    /* keys, elements; then mostly what the cache dropped: */
#define LATER_ROWS_MAX 4096               /* of a request beyond its size all would go again */

/* The readers may run all jobs before the loop takes a row. So they put jobs off while the large
 * values that they have brought take so much, those for entries and the others each. */
#define BROUGHT_BYTES_MAX ((size_t)8 << 20)
#define LARGE_VALUE_BYTES 2048 /* smaller ones are bounded by the number of jobs */

#define QUICK_ROWS 256    /* of one request that the loop finds in files itself: 2 to 4 ms */
#define WAIT_ROWS 16      /* that it reads at a time while it waits for the log: 0.1 ms, */
#define WAIT_REQUESTS 128 /* and looks at */
#define FEW_ARGS 3        /* a key and an element */
#define IDLE_MAX 256      /* struct fetch that are kept for later */
#define EARLY_WRITES 256  /* that are looked at early, behind the last one that lacked a row */
#define MOSTLY 500        /* permille */
#define SHARED_HITS 16    /* for each row from files: with more, looking costs what it saves */
#define TURN_BYTES ((size_t)4 << 20) /* read by the loop in a turn: then none ahead of writes */
#define ROW_BYTES_MIN 1024           /* as which a row counts there, for its time */
#define VALUE_KEPT_BYTES ((size_t)16 << 10)

#define SLOW_US 20 /* reads sleep for so long on average: threads, */
#define FAST_US 5  /* and so briefly: none */
#define TIME_MAX_US 400 /* more says no more, but that others had the processor */
#define LONG_US 1000    /* more than a round of replication mostly takes */
#define LONG_READS 6    /* in a row: that is the disk, not the processor */
#define SMOOTHING 16
#define WARY_LOOKS 64
#define SAMPLE 8 /* one of so many is measured: that takes two calls to the system */

struct fetch {
    struct queue_node node; /* of fetches.busy or .idle */
    struct job job;
    struct shard *shard;
    struct kv *kv;
    struct buf key, value;
    uint64_t store_version, slept_us;
    atomic_size_t *brought_bytes; /* one of fetches.brought_bytes */
    bool is_timed, is_put_off;
    enum status status;
    struct awaited awaited;
    struct fetch **early;    /* its place in fetches.early; NULL: it has none */
    struct fetch_line *line; /* NULL: it began early */
};

/* In a line, before its key. */
struct waiting_row {
    struct awaited awaited;
    uint32_t place, key_size;
};

/* --- reads, and how long they sleep ----------------------------------------------------------- */

static uint64_t sleeps(const struct shard_options *o)
{
    return o->thread_sleeps == NULL ? 0 : o->thread_sleeps();
}

struct sleep_watch sleep_watch_begin(const struct shard_options *o)
{
    const uint64_t before = sleeps(o);
    return (struct sleep_watch){before, o->clock.boot_us(o->clock.context)};
}

uint64_t sleep_watch_end(const struct shard_options *o, struct sleep_watch watch)
{
    const uint64_t took_us = o->clock.boot_us(o->clock.context) - watch.began_us;
    return took_us > FAST_US && sleeps(o) != watch.sleeps ? took_us : 0;
}

void sleeps_note(struct sleeps *all, uint64_t slept_us)
{
    const uint64_t time_ns = MIN(slept_us, TIME_MAX_US) * 1000;
    all->read_ns = (all->read_ns * (SMOOTHING - 1) + time_ns) / SMOOTHING;
    if (all->read_ns > SLOW_US * 1000)
        all->is_slow = true;
    else if (all->read_ns < FAST_US * 1000)
        all->is_slow = false;
    if (slept_us == 0)
        return;
    all->long_reads = slept_us < LONG_US ? 0 : (uint8_t)MIN(all->long_reads + 1, LONG_READS);
    all->wary = WARY_LOOKS;
}

/* slept_us NULL: it is not measured. */
static enum status get(const struct shard_options *o, struct kv *kv, struct bytes key,
                       struct buf *value, uint64_t *slept_us)
{
    struct error e;
    if (slept_us == NULL)
        return kv_get(kv, key, value, &e);
    const struct sleep_watch watch = sleep_watch_begin(o);
    const enum status status = kv_get(kv, key, value, &e);
    *slept_us = sleep_watch_end(o, watch);
    return status;
}

static bool is_slow(const struct shard *s)
{
    return s->o.always_fetch || s->fetches.sleeps.is_slow;
}

void shard_note_load(struct shard *s, bool wants_help)
{
    struct fetches *all = &s->fetches;
    struct cache_stats cache;
    cache_stats(s->cache, &cache);
    const uint64_t hits = cache.hits - all->hits_seen, loads = cache.loads - all->loads_seen;
    all->is_shared = wants_help && loads * SHARED_HITS > hits;
    all->hits_seen = cache.hits;
    all->loads_seen = cache.loads;
}

/* A lone request has nobody who would go on meanwhile: a thread's wake is all that it would get. */
static bool uses_threads(const struct shard *s, bool is_lone)
{
    return s->o.always_fetch || ((s->fetches.sleeps.is_slow || s->fetches.is_shared) && !is_lone);
}

/* --- a row ------------------------------------------------------------------------------------ */

static bool is_large(const struct fetch *f)
{
    return f->status == STATUS_OK && f->value.size >= LARGE_VALUE_BYTES;
}

static void work(struct job *job)
{
    struct fetch *f = container_of(job, struct fetch, job);
    f->is_put_off = atomic_load(f->brought_bytes) >= BROUGHT_BYTES_MAX;
    if (f->is_put_off)
        return;
    f->status = get(&f->shard->o, f->kv, buf_bytes(&f->key), &f->value,
                    f->is_timed ? &f->slept_us : NULL);
    if (is_large(f))
        atomic_fetch_add(f->brought_bytes, f->value.size);
}

static void fetch_free(struct fetch *f)
{
    queue_remove(&f->node);
    buf_clear(&f->key);
    buf_clear(&f->value);
    free(f);
}

static void become_idle(struct fetches *all, struct fetch *f)
{
    CHECK(all->busy_count > 0);
    all->busy_count--;
    if (all->idle_count == IDLE_MAX) {
        fetch_free(f);
        return;
    }
    queue_remove(&f->node);
    queue_push_front(&all->idle, &f->node);
    all->idle_count++;
    if (f->value.capacity > VALUE_KEPT_BYTES)
        buf_clear(&f->value);
}

/* A read that failed tells nothing: who needs the row will meet the error. */
static void take(struct shard *s, struct bytes key, const struct buf *value, enum status status,
                 uint64_t store_version)
{
    const struct bytes found = buf_bytes(value);
    if (status == STATUS_OK || status == STATUS_NOT_FOUND)
        cache_take(s->cache, key, status == STATUS_OK ? &found : NULL, store_version);
}

static uint32_t *absent_permille(struct shard *s, struct awaited awaited)
{
    return &s->fetches.absent_permille[awaited.reads != NULL];
}

static void note_presence(struct shard *s, struct awaited awaited, bool is_there)
{
    uint32_t *permille = absent_permille(s, awaited);
    *permille = (*permille * (SMOOTHING - 1) + (is_there ? 0 : 1000)) / SMOOTHING;
}

static bool is_for_entry(struct awaited awaited)
{
    return awaited.reads == NULL && !awaited.is_ahead;
}

/* is_quick: it will not sleep, and the nicer readers would let it stand behind any compaction. */
void fetch_submit(struct shard *s, struct awaited awaited, struct job *job, bool is_quick)
{
    if (awaited.reads == NULL && !is_quick)
        s->fetches.early_writes = EARLY_WRITES;
    const enum worker worker = is_quick || is_for_entry(awaited) ? WORKER_ENTRY : WORKER_READ;
    s->o.workers.submit(s->o.workers.context, worker, job);
}

void fetch_arrived(struct shard *s, struct awaited awaited)
{
    if (awaited.rows == NULL)
        return;
    CHECK(*awaited.rows > 0);
    if (awaited.reads != NULL && awaited.generation != awaited.reads->generation)
        cold_release(s, awaited.reads);
    else
        --*awaited.rows;
}

static void end_row(struct shard *s, struct awaited awaited)
{
    s->fetches.entry_rows_done += is_for_entry(awaited);
    fetch_arrived(s, awaited);
}

static bool is_still_wanted(const struct shard *s, struct bytes key, struct awaited awaited)
{
    return (awaited.reads == NULL || !awaited.reads->is_forgotten) && fetch_may_begin(s) &&
           !shard_stops(s) && cache_lacks(s->cache, key);
}

static void submit(struct shard *s, struct fetch *f)
{
    fetch_submit(s, f->awaited, &f->job, s->fetches.is_shared && !is_slow(s));
}

static void take_brought(struct shard *s, struct fetch *f)
{
    if (f->is_timed)
        sleeps_note(&s->fetches.sleeps, f->slept_us);
    take(s, buf_bytes(&f->key), &f->value, f->status, f->store_version);
    note_presence(s, f->awaited, f->status != STATUS_NOT_FOUND);
    if (is_large(f))
        atomic_fetch_sub(f->brought_bytes, f->value.size);
}

static void move_up(struct shard *s, struct fetch_line *line);

static void done(struct job *job)
{
    struct fetch *f = container_of(job, struct fetch, job);
    struct shard *s = f->shard;
    struct fetch_line *line = f->line;
    if (!f->is_put_off) {
        take_brought(s, f);
    } else if (is_still_wanted(s, buf_bytes(&f->key), f->awaited)) {
        submit(s, f);
        return;
    }
    if (f->early != NULL)
        *f->early = NULL;
    end_row(s, f->awaited);
    become_idle(&s->fetches, f);
    if (line != NULL) {
        line->jobs--;
        move_up(s, line);
    }
}

static struct fetch *take_idle(struct shard *s)
{
    struct queue_node *node = queue_pop_front(&s->fetches.idle);
    if (node != NULL) {
        s->fetches.idle_count--;
        return container_of(node, struct fetch, node);
    }
    struct fetch *f = xcalloc(1, sizeof(*f));
    f->job = (struct job){.work = work, .done = done};
    f->shard = s;
    return f;
}

/* line NULL: early. */
static struct fetch *begin(struct shard *s, struct bytes key, struct awaited awaited,
                           uint32_t place, struct fetch_line *line)
{
    struct fetches *all = &s->fetches;
    struct fetch *f = take_idle(s);
    queue_push_back(&all->busy, &f->node);
    all->busy_count++;
    f->is_timed = all->count++ % SAMPLE == 0;
    f->kv = state_store_kv(s->o.store);
    f->store_version = cache_store_version(s->cache);
    buf_reset(&f->key);
    buf_append_bytes(&f->key, key);
    f->awaited = awaited;
    f->early = NULL;
    f->line = line;
    if (line != NULL)
        line->jobs++;
    f->job.place = place;
    f->brought_bytes = &all->brought_bytes[is_for_entry(awaited)];
    submit(s, f);
    return f;
}

/* --- lines ------------------------------------------------------------------------------------ */

static struct fetch_line *line_of(struct fetches *all, struct awaited awaited, uint32_t place)
{
    const int n = job_place_class(place, FETCH_LINES);
    return is_for_entry(awaited) ? &all->entry_lines[n] : &all->other_lines[n];
}

void fetch_for(struct shard *s, struct bytes key, struct awaited awaited)
{
    const struct waiting_row row = {awaited, *awaited.rows + 1, (uint32_t)key.size};
    struct fetch_line *line = line_of(&s->fetches, awaited, row.place);
    if (line->waiting.size >= LINE_BYTES_MAX)
        return;
    ++*awaited.rows;
    s->fetches.entry_rows += is_for_entry(awaited);
    if (line->jobs < LINE_JOBS) {
        begin(s, key, awaited, row.place, line);
        return;
    }
    buf_append(&line->waiting, &row, sizeof(row));
    buf_append_bytes(&line->waiting, key);
}

/* Afterwards no row waits in a line that has room for a job. */
static void move_up(struct shard *s, struct fetch_line *line)
{
    while (line->waiting.size > 0 && line->jobs < LINE_JOBS) {
        struct waiting_row row;
        memcpy(&row, buf_data(&line->waiting), sizeof(row));
        const struct bytes key = bytes_of(buf_data(&line->waiting) + sizeof(row), row.key_size);
        if (is_still_wanted(s, key, row.awaited))
            begin(s, key, row.awaited, row.place, line);
        else
            end_row(s, row.awaited);
        buf_consume(&line->waiting, sizeof(row) + key.size);
    }
    if (line->waiting.size == 0)
        buf_recycle(&line->waiting);
}

/* --- what lacks rows -------------------------------------------------------------------------- */

struct search {
    struct shard *shard;
    struct awaited awaited;
    uint32_t pass; /* how often these rows were looked for before */
    uint32_t found; /* by the loop itself */
    uint32_t filtered; /* of which the filters were asked */
    bool is_lone;
};

/* false: there is no such row. */
static bool read_here(struct shard *s, struct bytes key)
{
    struct kv *kv = state_store_kv(s->o.store);
    uint64_t slept_us;
    const enum status status = get(&s->o, kv, key, &s->fetches.value, &slept_us);
    sleeps_note(&s->fetches.sleeps, slept_us);
    take(s, key, &s->fetches.value, status, cache_store_version(s->cache));
    s->fetches.turn_bytes += MAX(s->fetches.value.size, (size_t)ROW_BYTES_MIN);
    buf_recycle(&s->fetches.value);
    return status == STATUS_OK;
}

/* These rows stay in the cache for the turn, and a backlog or a pipeline may name gigabytes. */
static bool has_read_enough(const struct shard *s)
{
    return s->fetches.turn_bytes >= TURN_BYTES;
}

static struct fetch **early_place(struct fetches *all, struct bytes key)
{
    return &all->early[crc32c(0, key) % ARRAY_COUNT(all->early)];
}

static void begin_early(struct shard *s, struct bytes key)
{
    struct fetch **place = early_place(&s->fetches, key);
    if (*place != NULL) /* it is left to its entry */
        return;
    s->fetches.entry_rows++;
    *place = begin(s, key, (struct awaited){0}, 0, NULL);
    (*place)->early = place;
}

/* An entry waits for the early fetch of its row, if there is one, instead of reading it twice. */
static bool take_over(const struct search *search, struct bytes key)
{
    struct fetch **place = early_place(&search->shard->fetches, key), *f = *place;
    if (f == NULL || !bytes_equal(buf_bytes(&f->key), key))
        return false;
    *place = NULL;
    f->early = NULL;
    f->awaited = search->awaited;
    ++*f->awaited.rows;
    return true;
}

/* true: the cache knows by now that there is no such row. */
static bool is_filtered_out(struct search *search, struct bytes key)
{
    struct shard *s = search->shard;
    if (s->o.always_fetch || *absent_permille(s, search->awaited) < MOSTLY ||
        (!is_for_entry(search->awaited) && search->filtered++ >= QUICK_ROWS) ||
        !kv_surely_lacks(state_store_kv(s->o.store), key))
        return false;
    cache_take(s->cache, key, NULL, cache_store_version(s->cache));
    note_presence(s, search->awaited, false);
    return true;
}

static void fetch_row(void *context, struct bytes key)
{
    struct search *search = context;
    struct shard *s = search->shard;
    const struct awaited awaited = search->awaited;
    const bool has_many = awaited.reads != NULL && search->found >= QUICK_ROWS;
    if (is_filtered_out(search, key))
        return;
    if (!uses_threads(s, search->is_lone) && !has_many) {
        if (awaited.reads == NULL && has_read_enough(s))
            return;
        const bool is_there = read_here(s, key);
        search->found += is_there;
        note_presence(s, awaited, is_there);
        return;
    }
    if (awaited.rows == NULL)
        begin_early(s, key);
    else if ((search->pass < WHOLE_PASSES || *awaited.rows < LATER_ROWS_MAX) &&
             (!is_for_entry(awaited) || !take_over(search, key)))
        fetch_for(s, key, awaited);
}

/* A snapshot's install waits for what is under way: nothing new begins. */
bool fetch_may_begin(const struct shard *s)
{
    return s->install.step == INSTALL_NONE && !cache_has_all(s->cache);
}

/* While reads are fast most of them are left to who needs the row. Not soon after one has slept: a
 * run of rows from a new file says little of the next entry, which may have a thousand. */
static bool is_due(struct shard *s, const struct search *search)
{
    struct fetches *all = &s->fetches;
    if (uses_threads(s, search->is_lone))
        return true;
    const bool is_wary = all->sleeps.wary > 0 && !search->is_lone;
    all->sleeps.wary -= is_wary;
    return is_wary || all->skipped++ % SAMPLE == 0;
}

void fetch_for_read(struct shard *s, const struct request *r, struct batch *reads)
{
    struct search search = {.shard = s, .awaited = awaited_by_reads(reads), .pass = reads->tries,
                            .is_lone = requests_in_flight(s) <= 1 && r->arg_count <= FEW_ARGS};
    if (fetch_may_begin(s) && (r->arg_count >= FETCH_MANY_ARGS || is_due(s, &search)))
        machine_tell_missing(s->machine, r, &(struct missing_rows){fetch_row, &search});
}

static void fetch_early(struct shard *s, const struct request *r)
{
    machine_tell_missing(s->machine, r,
                         &(struct missing_rows){fetch_row, &(struct search){.shard = s}});
}

bool fetch_expects_cold_writes(const struct shard *s)
{
    return s->fetches.early_writes > 0 && (is_slow(s) || s->rehearsals.sleeps.is_slow);
}

bool fetch_outlasts_replication(const struct shard *s)
{
    return s->fetches.sleeps.long_reads == LONG_READS;
}

void fetch_for_write(struct shard *s, const struct request *r)
{
    const bool is_likely = fetch_expects_cold_writes(s);
    s->fetches.early_writes -= is_likely;
    if (is_likely && r->arg_count < FETCH_MANY_ARGS && fetch_may_begin(s))
        fetch_early(s, r);
}

/* Returns the bytes of those that it has got to. Large ones had their turn before the log. */
static size_t fetch_slice(struct shard *s, struct bytes requests)
{
    const uint64_t misses_max = cache_misses(s->cache) + WAIT_ROWS;
    struct reader rest;
    reader_init(&rest, requests);
    struct look_ahead ahead = {0};
    for (uint32_t i = 0; reader_left(&rest) > 0; i++) {
        if (i == WAIT_REQUESTS || cache_misses(s->cache) >= misses_max)
            break;
        const bool may_lack = machine_look_ahead(s->machine, &ahead, reader_rest(&rest));
        struct request r;
        const bool is_whole = request_decode(&rest, &s->arena, &r);
        CHECK(is_whole);
        if (may_lack && r.arg_count < FETCH_MANY_ARGS)
            fetch_early(s, &r);
    }
    arena_reset(&s->arena);
    return requests.size - reader_left(&rest);
}

/* A lone request, or a part of one, would gain less than the further turn costs. */
bool shard_use_wait(struct shard *s)
{
    struct batch *b = batch_at(queue_first(&s->sealed));
    if (b == NULL || b->count < 2 || s->committed_count > 0 || !fetch_may_begin(s) ||
        is_slow(s) || shard_stops(s))
        return false;
    const struct bytes requests = block_bytes(b->block);
    if (b->fetched == 0) {
        if (cache_misses(s->cache) == s->fetches.misses_seen)
            b->fetched = requests.size; /* no row has lacked since the last batch */
        s->fetches.misses_seen = cache_misses(s->cache);
    }
    if (b->fetched == requests.size)
        return false;
    b->fetched += fetch_slice(s, bytes_from(requests, b->fetched));
    return true;
}

void fetch_sample(struct shard *s, const struct request *r)
{
    if (s->fetches.early_writes == 0 || !uses_threads(s, false))
        fetch_early(s, r);
}

bool fetch_if_quick(struct shard *s, struct bytes key, uint32_t *found)
{
    if (uses_threads(s, false) || *found >= QUICK_ROWS || has_read_enough(s))
        return false;
    *found += read_here(s, key);
    return true;
}

void shard_fetch(struct shard *s, const struct request *request)
{
    struct search search = {.shard = s, .awaited = {&s->fetches.host_rows, .is_ahead = true}};
    if (fetch_may_begin(s))
        machine_tell_missing(s->machine, request, &(struct missing_rows){fetch_row, &search});
}

bool shard_is_fetching(const struct shard *s)
{
    return s->fetches.host_rows > 0;
}

static void count_row(void *count, struct bytes key)
{
    (void)key;
    ++*(uint32_t *)count;
}

uint32_t fetch_count_missing(struct shard *s, const struct request *r)
{
    uint32_t count = 0;
    machine_tell_missing(s->machine, r, &(struct missing_rows){count_row, &count});
    return count;
}

uint32_t shard_missing_rows(struct shard *s, const struct command *command,
                            const struct request *request)
{
    if (!fetch_may_begin(s))
        return 0;
    if (machine_reads_much(s->machine, command, request))
        return UINT32_MAX;
    return fetch_count_missing(s, request);
}

uint32_t fetch_for_expiry(struct shard *s, struct expire_look look)
{
    const struct missing_rows missing = {fetch_row, &(struct search){.shard = s}};
    return expire_tell_missing(s->keyspace, look, fetch_may_begin(s) ? &missing : NULL);
}

void fetch_for_entry(struct shard *s, struct committed *entry)
{
    struct search search = {.shard = s, .awaited.rows = &entry->missing_rows,
                            .pass = entry->passes++};
    const bool is_next = entry == &s->committed[s->committed_first];
    struct entry_missing told = {.is_whole = true};
    if (entry->kind == RAFT_DATA && fetch_may_begin(s) &&
        (s->rehearsals.sleeps.is_slow || is_due(s, &search)))
        told = machine_tell_entry_missing(s->machine, block_bytes(entry->block), is_next,
                                          &(struct missing_rows){fetch_row, &search});
    entry->may_lack_rows =
        (entry->missing_rows > 0 || !told.is_whole) && entry->passes < FETCH_PASSES;
    if (told.may_walk && entry->missing_rows == 0)
        rehearse_entry(s, entry);
}

/* --- life ------------------------------------------------------------------------------------- */

void fetch_open(struct shard *s)
{
    queue_init(&s->fetches.busy);
    queue_init(&s->fetches.idle);
}

void fetch_free_all(struct shard *s)
{
    struct queue_node *node;
    while ((node = queue_first(&s->fetches.busy)) != NULL ||
           (node = queue_first(&s->fetches.idle)) != NULL)
        fetch_free(container_of(node, struct fetch, node));
    for (int i = 0; i < FETCH_LINES; i++) {
        buf_clear(&s->fetches.entry_lines[i].waiting);
        buf_clear(&s->fetches.other_lines[i].waiting);
    }
    buf_clear(&s->fetches.value);
}
