/* workers.c -- a pool of threads for each worker; a mailbox of completed jobs per client.
 *
 * A job goes to the first idle thread of its pool, else to the one that is free next. It is never
 * promised to a busy one, whose job may take minutes. The jobs of WORKER_READ wait in lanes, by
 * their place, and the lanes take turns. */

#include "runtime/workers.h"

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/mailbox.h"
#include "base/panic.h"
#include "base/thread.h"
#include "runtime/urgent.h"

#define JOBS_MAX 65536 /* in a lane: of each client one at most (RAFT LOG), or node/fetch.c's */
#define FULL_WAIT_NS 200000
#define PAUSE_US_MAX 20000 /* at once: so long a pause may outlast the order to stop */
#define RUN_AT_ONCE 32
#define SCRIPT_RUNNERS 2 /* each may take script-memory-max */
#define READERS 16       /* what a disk is fast with */
#define LANES 4
#define THREADS (WORKERS - 5 + 2 * LONG_READERS + SCRIPT_RUNNERS + 2 * READERS)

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
    [WORKER_SAVE] = {.name = "save", .threads = 1},
    [WORKER_SCRUB] = {.name = "scrub", .threads = 1, .is_patient = true},
    [WORKER_PURGE] = {.name = "purge", .threads = 1, .is_patient = true},
    [WORKER_LONG] = {.name = "long", .threads = LONG_READERS},
    [WORKER_HUGE] = {.name = "huge", .threads = LONG_READERS},
    [WORKER_SCRIPT] = {.name = "script", .threads = SCRIPT_RUNNERS},
    [WORKER_READ] = {.name = "read", .threads = READERS, .is_patient = true},
    [WORKER_ENTRY] = {.name = "entry", .threads = READERS, .is_patient = true},
};

struct order {
    struct job *job;
    struct workers_client *client;
};

struct worker_thread {
    pthread_t id;
    struct pool *pool;
    int nicer;
    bool is_idle; /* under the pool's mutex; who clears it sets order, and posts given */
    struct order order;
    sem_t given;
};

struct pool {
    pthread_mutex_t mutex;
    struct mailbox *lanes[LANES]; /* struct order; empty while a thread is idle */
    int lane_count, next_lane;
    struct worker_thread *threads;
    enum worker worker;
    void (*after_job)(enum worker worker);
};

struct workers {
    struct worker_thread threads[THREADS];
    struct pool pools[WORKERS];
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

static void post(struct worker_thread *t)
{
    const int outcome = sem_post(&t->given);
    CHECK(outcome == 0);
}

static struct mailbox *lane_of(const struct pool *p, const struct job *job)
{
    return p->lanes[job_place_class(job->place, p->lane_count)];
}

static void give(struct pool *p, struct order order)
{
    struct worker_thread *t = p->threads, *const end = t + kinds[p->worker].threads;
    pthread_mutex_lock(&p->mutex);
    while (t < end && !t->is_idle)
        t++;
    if (t < end)
        t->is_idle = false;
    else if (!mailbox_leave(lane_of(p, order.job), &order))
        panic("too many jobs wait for the worker \"%s\"", kinds[p->worker].name);
    pthread_mutex_unlock(&p->mutex);
    if (t == end)
        return;
    t->order = order;
    post(t);
}

/* false: none waits, and t is idle. */
static bool take_waiting(struct worker_thread *t, struct order *order)
{
    struct pool *p = t->pool;
    bool has_one = false;
    pthread_mutex_lock(&p->mutex);
    for (int i = 0; i < p->lane_count && !has_one; i++) {
        has_one = mailbox_receive(p->lanes[p->next_lane], order, 1) == 1;
        p->next_lane = (p->next_lane + 1) % p->lane_count;
    }
    t->is_idle = !has_one;
    pthread_mutex_unlock(&p->mutex);
    return has_one;
}

/* Of an idle thread. Without a job: it is to end. */
static struct order await_order(struct worker_thread *t)
{
    while (sem_wait(&t->given) != 0)
        CHECK(errno == EINTR);
    const struct order order = t->order;
    t->order = (struct order){0};
    return order;
}

static void *run(void *context)
{
    struct worker_thread *t = context;
    const struct pool *p = t->pool;
    if (kinds[p->worker].is_patient)
        patient_thread(t->nicer);
    for (struct order order = await_order(t); order.job != NULL;) {
        const struct order ran = order;
        ran.job->work(ran.job);
        /* Idle before the loop hears of it: its next job comes to this thread again. */
        const bool has_next = take_waiting(t, &order);
        complete(ran.client, ran.job);
        p->after_job(p->worker);
        if (!has_next)
            order = await_order(t);
    }
    return NULL;
}

static void pool_start(struct pool *p)
{
    const int count = kinds[p->worker].threads;
    const int outcome = pthread_mutex_init(&p->mutex, NULL);
    CHECK(outcome == 0);
    p->lane_count = p->worker == WORKER_READ ? LANES : 1;
    for (int i = 0; i < p->lane_count; i++)
        p->lanes[i] = mailbox_new_blocking(sizeof(struct order), JOBS_MAX);
    for (int i = 0; i < count; i++) {
        struct worker_thread *t = &p->threads[i];
        *t = (struct worker_thread){.pool = p, .is_idle = true};
        if (p->worker == WORKER_READ)
            t->nicer = i < FIRST_READERS ? FIRST_READ_NICE : READ_NICE;
        else if (p->worker == WORKER_SCRUB)
            t->nicer = READ_NICE;
        if (sem_init(&t->given, 0, 0) != 0)
            panic("sem_init: %s", strerror(errno));
        thread_start(&t->id, kinds[p->worker].name, run, t);
    }
}

struct workers *workers_start(void (*after_job)(enum worker worker))
{
    struct workers *w = xcalloc(1, sizeof(*w));
    struct worker_thread *t = w->threads;
    for (enum worker worker = 0; worker < WORKERS; worker++) {
        w->pools[worker] = (struct pool){.threads = t, .worker = worker, .after_job = after_job};
        t += kinds[worker].threads;
        CHECK(t <= w->threads + THREADS);
        pool_start(&w->pools[worker]);
    }
    CHECK(t == w->threads + THREADS);
    return w;
}

void workers_stop(struct workers *w)
{
    CHECK(!w->stopped);
    atomic_store(&w->stopped, true);
    for (int i = 0; i < THREADS; i++) /* heeded when no job is left */
        post(&w->threads[i]);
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
        sem_destroy(&w->threads[i].given);
    for (enum worker worker = 0; worker < WORKERS; worker++) {
        for (int i = 0; i < w->pools[worker].lane_count; i++)
            mailbox_free(w->pools[worker].lanes[i]);
        pthread_mutex_destroy(&w->pools[worker].mutex);
    }
    free(w);
}

struct workers_client *workers_client_new(struct workers *w)
{
    struct workers_client *c = xcalloc(1, sizeof(*c));
    c->workers = w;
    /* Room for all that can be under way: stopping must not wait for a loop that has ended. */
    c->completed = mailbox_new(sizeof(struct job *), THREADS + (WORKERS - 1 + LANES) * JOBS_MAX);
    return c;
}

void workers_client_free(struct workers_client *c)
{
    if (c == NULL)
        return;
    mailbox_free(c->completed);
    free(c);
}

static void submit(void *context, enum worker worker, struct job *job)
{
    struct workers_client *c = context;
    CHECK(!c->workers->stopped);
    CHECK(job != NULL);
    give(&c->workers->pools[worker], (struct order){job, c});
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
    const size_t most = mailbox_count(c->completed);
    size_t total = 0, count;
    struct job *jobs[RUN_AT_ONCE];
    do {
        count = mailbox_receive(c->completed, jobs, MIN(most - total, (size_t)RUN_AT_ONCE));
        for (size_t i = 0; i < count; i++)
            jobs[i]->done(jobs[i]);
        total += count;
    } while (count == RUN_AT_ONCE);
    return total;
}
