/* log_writer.c -- one thread, one synced write for all that waits.
 *
 * Jobs come by a mailbox that has room for every write that may be outstanding. While the
 * thread syncs, more of them gather: the slower the disk, the larger the next group, up to
 * LOG_GROUP_BYTES_MAX. */

#include "runtime/log_writer.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/histogram.h"
#include "base/mailbox.h"
#include "base/panic.h"
#include "base/thread.h"
#include "kv/log_store.h"
#include "node/mail.h"
#include "runtime/chaos.h"
#include "runtime/urgent.h"
#include "raft/types.h"

#define JOBS_MAX (RAFT_WRITES_MAX + LOG_OWN_JOBS_MAX + 1) /* and the order to end */
#define MILESTONES 256
#define FULL_WAIT_NS 200000            /* the consensus half's mailbox is full: it is at it */
/* Behind a slower disk the thread's wakes count for little, and who comes meanwhile waits long. */
#define QUICK_US 2000
#define SMOOTHING 8
#define HELD_BYTES_MAX ((size_t)64 << 10) /* where batches are full, the next one is ready */
/* A little less than one read of a socket brings: behind a larger write more requests wait. */
#define IN_PLACE_BYTES_MAX ((size_t)56 << 10)

/* Until which entry the log was durable when. */
struct milestone {
    atomic_uint_fast64_t index, at_us;
};

struct log_writer {
    struct log_store *log;
    struct mailbox *jobs; /* struct log_job; id 0 = end */
    struct mailbox *completions;
    pthread_t thread;
    pthread_mutex_t writing; /* who holds it takes jobs out and writes them */
    bool holds, has_held;    /* the consensus half's: jobs wake nobody; there is such a one, */
    size_t held_bytes;       /* the last of this size */
    atomic_uint_fast64_t usual_us; /* a queued write, smoothed */
    const struct chaos *chaos; /* NULL: none */
    atomic_bool spares; /* its callers: they do no job in place */
    atomic_bool ending; /* nobody takes completions any more */
    atomic_uint outstanding; /* submitted, not yet written: 0 = the thread leaves the store alone */
    atomic_uint_fast64_t job_count, syncs, in_place, last_us, max_us;
    struct milestone milestones[MILESTONES]; /* a ring */
    atomic_uint_fast64_t milestone_count;
    struct histogram took;         /* of each synced write */
    atomic_uint_fast64_t recent_us; /* the longest since it was last taken */
};

/* Only the writer of the moment changes the figures: by these functions. */
static void note_durable(struct log_writer *w, const struct log_write *writes, size_t count,
                         uint64_t now_us)
{
    uint64_t last = 0;
    for (size_t i = 0; i < count; i++)
        if (writes[i].entry_count > 0)
            last = writes[i].first + writes[i].entry_count - 1;
    if (last == 0)
        return;
    const uint64_t n = atomic_load_explicit(&w->milestone_count, memory_order_relaxed);
    struct milestone *m = &w->milestones[n % MILESTONES];
    atomic_store_explicit(&m->index, last, memory_order_relaxed);
    atomic_store_explicit(&m->at_us, now_us, memory_order_relaxed);
    atomic_store_explicit(&w->milestone_count, n + 1, memory_order_release);
}

static void write_all(struct log_writer *w, const struct log_write *writes, size_t count)
{
    const uint64_t began_us = clock_boot_us();
    struct error e;
    if (log_store_write(w->log, writes, count, &e) != STATUS_OK)
        panic("the log cannot be written: %s. What was acknowledged is safe with the others; look"
              " after the disk, then start it again", e.text); /* D16: who knows what is on it */
    const uint64_t now_us = clock_boot_us(), took_us = now_us - began_us;
    note_durable(w, writes, count, now_us);
    atomic_fetch_add(&w->syncs, 1);
    histogram_add(&w->took, took_us * 1000);
    atomic_store(&w->last_us, took_us);
    if (took_us > atomic_load(&w->max_us))
        atomic_store(&w->max_us, took_us);
    if (took_us > atomic_load(&w->recent_us))
        atomic_store(&w->recent_us, took_us);
}

static void complete(struct log_writer *w, uint64_t id)
{
    const struct consensus_mail mail = {.kind = MAIL_PERSISTED, .id = id};
    /* This thread is no loop: it may wait. */
    while (!mailbox_offer(w->completions, &mail) && !atomic_load(&w->ending)) {
        const struct timespec wait = {.tv_nsec = FULL_WAIT_NS};
        nanosleep(&wait, NULL);
    }
}

/* How many of the jobs go into one write; always one. */
static size_t group_count(const struct log_job *jobs, size_t count)
{
    size_t bytes = jobs[0].bytes, n = 1;
    while (n < count && bytes + jobs[n].bytes <= LOG_GROUP_BYTES_MAX)
        bytes += jobs[n++].bytes;
    return n;
}

static void write_group(struct log_writer *w, const struct log_job *jobs, size_t count)
{
    struct log_write writes[JOBS_MAX];
    for (size_t i = 0; i < count; i++)
        writes[i] = *jobs[i].write;
    const uint64_t began_us = clock_boot_us();
    if (w->chaos != NULL)
        chaos_disk(w->chaos);
    write_all(w, writes, count);
    const uint64_t took_us = clock_boot_us() - began_us;
    atomic_store(&w->usual_us, ((SMOOTHING - 1) * atomic_load(&w->usual_us) + took_us) / SMOOTHING);
    atomic_fetch_sub_explicit(&w->outstanding, (unsigned)count, memory_order_release);
    complete(w, jobs[count - 1].id); /* the newest stands for all before it */
}

/* false: the order to end was among them. */
static bool write_queued(struct log_writer *w)
{
    struct log_job jobs[JOBS_MAX];
    size_t count = mailbox_receive(w->jobs, jobs, JOBS_MAX);
    const bool ends = count > 0 && jobs[count - 1].id == 0;
    count -= ends;
    for (size_t done = 0, n; done < count; done += n) {
        n = group_count(jobs + done, count - done);
        write_group(w, jobs + done, n);
    }
    return !ends;
}

static void *run(void *context)
{
    struct log_writer *w = context;
    urgent_thread(LOG_NICE); /* a disk that waits for a processor looks like a disk that hangs */
    for (bool goes_on = true; goes_on;) {
        mailbox_wait(w->jobs);
        pthread_mutex_lock(&w->writing);
        goes_on = write_queued(w);
        pthread_mutex_unlock(&w->writing);
    }
    return NULL;
}

static enum submitted submit_job(void *context, const struct log_job *job, bool in_place)
{
    struct log_writer *w = context;
    CHECK(job->id != 0);
    atomic_fetch_add(&w->job_count, 1);
    if (in_place && job->bytes <= IN_PLACE_BYTES_MAX &&
        !atomic_load_explicit(&w->spares, memory_order_relaxed) &&
        atomic_load_explicit(&w->outstanding, memory_order_acquire) == 0) {
        write_all(w, job->write, 1);
        atomic_fetch_add(&w->in_place, 1);
        return SUBMIT_DONE;
    }
    atomic_fetch_add_explicit(&w->outstanding, 1, memory_order_relaxed);
    w->has_held = w->holds;
    w->held_bytes = job->bytes;
    const bool sent = w->holds ? mailbox_leave(w->jobs, job) : mailbox_send(w->jobs, job);
    CHECK(sent); /* there is room for all that may be outstanding */
    return SUBMIT_QUEUED;
}

void log_writer_spare(struct log_writer *w, bool spares)
{
    atomic_store_explicit(&w->spares, spares, memory_order_relaxed);
}

void log_writer_hold(struct log_writer *w)
{
    w->holds = true;
}

bool log_writer_release(struct log_writer *w, bool is_wanted)
{
    const bool was_held = w->has_held;
    w->holds = w->has_held = false;
    if (!was_held)
        return false;
    if (is_wanted && atomic_load(&w->outstanding) == 1 && w->held_bytes > 0 &&
        w->held_bytes <= HELD_BYTES_MAX && atomic_load(&w->usual_us) <= QUICK_US)
        return true;
    mailbox_wake(w->jobs);
    return false;
}

void log_writer_write_held(struct log_writer *w)
{
    if (pthread_mutex_trylock(&w->writing) != 0)
        return; /* the thread is awake, and looks for jobs before it sleeps */
    const uint64_t syncs = atomic_load(&w->syncs);
    const bool goes_on = write_queued(w);
    CHECK(goes_on);
    atomic_fetch_add(&w->in_place, atomic_load(&w->syncs) - syncs);
    pthread_mutex_unlock(&w->writing);
}

struct log_writer *log_writer_start(struct log_store *log, struct mailbox *completions)
{
    struct log_writer *w = xcalloc(1, sizeof(*w));
    w->log = log;
    w->completions = completions;
    w->jobs = mailbox_new_blocking(sizeof(struct log_job), JOBS_MAX);
    pthread_mutex_init(&w->writing, NULL);
    thread_start(&w->thread, "log-writer", run, w);
    return w;
}

void log_writer_obey(struct log_writer *w, const struct chaos *chaos)
{
    w->chaos = chaos;
}

void log_writer_stop(struct log_writer *w)
{
    if (w == NULL)
        return;
    atomic_store(&w->ending, true);
    const struct log_job end = {0};
    const bool sent = mailbox_send(w->jobs, &end);
    CHECK(sent);
    const int outcome = pthread_join(w->thread, NULL);
    CHECK(outcome == 0);
    pthread_mutex_destroy(&w->writing);
    mailbox_free(w->jobs);
    free(w);
}

struct log_writer_port log_writer_port(struct log_writer *w)
{
    return (struct log_writer_port){w, submit_job};
}

void log_writer_stats(struct log_writer *w, struct log_writer_stats *stats)
{
    *stats = (struct log_writer_stats){
        .jobs = atomic_load(&w->job_count),
        .syncs = atomic_load(&w->syncs),
        .in_place = atomic_load(&w->in_place),
        .last_us = atomic_load(&w->last_us),
        .max_us = atomic_load(&w->max_us),
    };
}

/* Backwards while they hold it; half of the ring, since the writer may be at the other. */
uint64_t log_writer_persisted_us(struct log_writer *w, uint64_t index)
{
    const uint64_t count = atomic_load_explicit(&w->milestone_count, memory_order_acquire);
    uint64_t at_us = 0;
    for (uint64_t n = count; n > 0 && count - n < MILESTONES / 2; n--) {
        const struct milestone *m = &w->milestones[(n - 1) % MILESTONES];
        if (atomic_load_explicit(&m->index, memory_order_relaxed) < index)
            return at_us;
        at_us = atomic_load_explicit(&m->at_us, memory_order_relaxed);
    }
    return 0; /* it may have been long before */
}

const struct histogram *log_writer_took(const struct log_writer *w)
{
    return &w->took;
}

uint64_t log_writer_take_recent_us(struct log_writer *w)
{
    return atomic_exchange(&w->recent_us, 0);
}
