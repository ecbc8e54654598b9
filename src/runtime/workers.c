/* workers.c -- threads for each worker, each with a mailbox of jobs; a mailbox of completed jobs
 * per client. */

#include "runtime/workers.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/mailbox.h"
#include "base/panic.h"
#include "base/thread.h"
#include "runtime/urgent.h"

#define JOBS_MAX 65536  /* waiting for one worker: of each client one at most (RAFT LOG) */
#define FULL_WAIT_NS 200000
#define PAUSE_US_MAX 20000 /* at once: so long a pause may outlast the order to stop */
#define RUN_AT_ONCE 32
#define LONG_READERS 4 /* so that a KEYS of a minute does not hold up the GET of a large value */
#define SCRIPT_RUNNERS 2 /* each may take script-memory-max */
#define READERS 16     /* what a disk is fast with */
#define THREADS (WORKERS - 4 + LONG_READERS + SCRIPT_RUNNERS + 2 * READERS)

static const struct {
    const char *name;
    int threads;
    bool is_patient; /* patient_thread() */
} kinds[WORKERS] = {
    [WORKER_FLUSH] = {.name = "flush", .threads = 1},
    [WORKER_SNAPSHOT] = {.name = "snapshot", .threads = 1},
    [WORKER_LOG] = {.name = "old-log", .threads = 1},
    [WORKER_BACKUP] = {.name = "backup", .threads = 1},
    [WORKER_ARCHIVE] = {.name = "archive", .threads = 1},
    [WORKER_LOOK] = {.name = "look", .threads = 1},
    [WORKER_REST] = {.name = "rest", .threads = 1},
    [WORKER_PURGE] = {.name = "purge", .threads = 1, .is_patient = true},
    [WORKER_LONG] = {.name = "long", .threads = LONG_READERS},
    [WORKER_SCRIPT] = {.name = "script", .threads = SCRIPT_RUNNERS},
    [WORKER_READ] = {.name = "read", .threads = READERS, .is_patient = true},
    [WORKER_ENTRY] = {.name = "entry", .threads = READERS, .is_patient = true},
};

struct order {
    struct job *job; /* NULL = end */
    struct workers_client *client;
};

struct worker_thread {
    pthread_t id;
    atomic_uint jobs; /* given and not yet run */
    struct mailbox *orders;
    enum worker worker;
    int nicer;
    void (*after_job)(enum worker worker);
};

struct workers {
    struct worker_thread threads[THREADS];
    struct worker_thread *first[WORKERS]; /* of each worker's threads */
    atomic_bool stopped;
};

struct workers_client {
    struct workers *workers;
    struct mailbox *completed; /* struct job * */
};

static void complete(struct workers_client *c, struct job *job)
{
    while (!mailbox_send(c->completed, &job)) { /* no loop: it may wait */
        const struct timespec wait = {.tv_nsec = FULL_WAIT_NS};
        nanosleep(&wait, NULL);
    }
}

static void *run(void *context)
{
    struct worker_thread *t = context;
    if (kinds[t->worker].is_patient)
        patient_thread(t->nicer);
    for (;;) {
        struct order order;
        if (mailbox_receive(t->orders, &order, 1) == 0) {
            mailbox_wait(t->orders);
            continue;
        }
        if (order.job == NULL)
            return NULL;
        order.job->work(order.job);
        atomic_fetch_sub(&t->jobs, 1);
        complete(order.client, order.job);
        t->after_job(t->worker);
    }
}

struct workers *workers_start(void (*after_job)(enum worker worker))
{
    struct workers *w = xcalloc(1, sizeof(*w));
    struct worker_thread *t = w->threads;
    for (enum worker worker = 0; worker < WORKERS; worker++) {
        w->first[worker] = t;
        for (int i = 0; i < kinds[worker].threads; i++, t++) {
            t->worker = worker;
            if (worker == WORKER_READ)
                t->nicer = i < FIRST_READERS ? FIRST_READ_NICE : READ_NICE;
            t->after_job = after_job;
            t->orders = mailbox_new_blocking(sizeof(struct order), JOBS_MAX + 1);
            thread_start(&t->id, kinds[worker].name, run, t);
        }
    }
    CHECK(t == w->threads + THREADS);
    return w;
}

void workers_stop(struct workers *w)
{
    CHECK(!w->stopped);
    atomic_store(&w->stopped, true);
    for (int i = 0; i < THREADS; i++) {
        const struct order end = {0};
        const bool sent = mailbox_send(w->threads[i].orders, &end);
        CHECK(sent);
    }
    for (int i = 0; i < THREADS; i++) {
        const int outcome = pthread_join(w->threads[i].id, NULL);
        CHECK(outcome == 0);
    }
}

void workers_free(struct workers *w)
{
    if (w == NULL)
        return;
    CHECK(w->stopped);
    for (int i = 0; i < THREADS; i++)
        mailbox_free(w->threads[i].orders);
    free(w);
}

struct workers_client *workers_client_new(struct workers *w)
{
    struct workers_client *c = xcalloc(1, sizeof(*c));
    c->workers = w;
    /* Room for all that can be under way: stopping must not wait for a loop that has ended. */
    c->completed = mailbox_new(sizeof(struct job *), THREADS * (JOBS_MAX + 1));
    return c;
}

void workers_client_free(struct workers_client *c)
{
    if (c == NULL)
        return;
    mailbox_free(c->completed);
    free(c);
}

/* Of the threads that a worker has, the first with the least to do. */
static struct worker_thread *thread_of(struct workers *w, enum worker worker)
{
    struct worker_thread *const first = w->first[worker], *best = first;
    for (int i = 1; i < kinds[worker].threads && best->jobs > 0; i++)
        if (first[i].jobs < best->jobs)
            best = &first[i];
    return best;
}

static void submit(void *context, enum worker worker, struct job *job)
{
    struct workers_client *c = context;
    CHECK(!c->workers->stopped);
    CHECK(job != NULL);
    const struct order order = {job, c};
    struct worker_thread *t = thread_of(c->workers, worker);
    if (mailbox_count(t->orders) >= JOBS_MAX)
        panic("more than %d jobs wait for a worker", JOBS_MAX);
    atomic_fetch_add(&t->jobs, 1);
    const bool sent = mailbox_send(t->orders, &order);
    CHECK(sent);
}

static bool rest(void *context, uint64_t us)
{
    const struct workers_client *c = context;
    while (us > 0 && !atomic_load(&c->workers->stopped)) {
        const uint64_t now_us = MIN(us, PAUSE_US_MAX);
        const struct timespec wait = {.tv_nsec = (long)now_us * 1000};
        nanosleep(&wait, NULL);
        us -= now_us;
    }
    return !atomic_load(&c->workers->stopped);
}

struct workers_port workers_client_port(struct workers_client *c)
{
    return (struct workers_port){c, submit, rest};
}

int workers_client_fd(const struct workers_client *c)
{
    return mailbox_fd(c->completed);
}

bool workers_client_sleep(struct workers_client *c)
{
    return mailbox_sleep(c->completed);
}

void workers_client_awake(struct workers_client *c)
{
    mailbox_awake(c->completed);
}

size_t workers_client_run(struct workers_client *c)
{
    size_t total = 0;
    struct job *jobs[RUN_AT_ONCE];
    size_t count;
    do {
        count = mailbox_receive(c->completed, jobs, RUN_AT_ONCE);
        for (size_t i = 0; i < count; i++)
            jobs[i]->done(jobs[i]);
        total += count;
    } while (count == RUN_AT_ONCE);
    return total;
}
