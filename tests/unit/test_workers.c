/* test_workers.c -- jobs run in order in their worker's thread, and are done in their client's. */

#include "test.h"

#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/resource.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "runtime/urgent.h"
#include "runtime/workers.h"

#define JOBS 100
#define JOB(to_work, when_done) {.work = (to_work), .done = (when_done)}

struct counted {
    struct job job;
    int number;
    pthread_t worked, done;
    int *next_work, *next_done;
};

static void work(struct job *job)
{
    struct counted *c = container_of(job, struct counted, job);
    c->worked = pthread_self();
    assert_int_equal((*c->next_work)++, c->number);
}

static void done(struct job *job)
{
    struct counted *c = container_of(job, struct counted, job);
    c->done = pthread_self();
    assert_int_equal((*c->next_done)++, c->number);
}

static void run_until_done(struct workers_client *client, const int *done_count, int want)
{
    while (*done_count < want) {
        if (workers_client_sleep(client)) {
            struct pollfd fd = {.fd = workers_client_fd(client), .events = POLLIN};
            assert_int_equal(poll(&fd, 1, 5000), 1);
        }
        workers_client_awake(client);
        workers_client_run(client);
    }
}

static atomic_int ended[WORKERS];

static void count_ended(enum worker worker)
{
    atomic_fetch_add(&ended[worker], 1);
}

static void each_worker_runs_its_jobs_in_order_and_wakes_the_client(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    const struct workers_port port = workers_client_port(client);
    struct counted jobs[2][JOBS];
    int next_work[2] = {0}, next_done[2] = {0};
    for (int i = 0; i < JOBS; i++)
        for (int worker = 0; worker < 2; worker++) {
            jobs[worker][i] = (struct counted){.job = JOB(work, done), .number = i,
                                               .next_work = &next_work[worker],
                                               .next_done = &next_done[worker]};
            port.submit(port.context, (enum worker)worker, &jobs[worker][i].job);
        }
    run_until_done(client, &next_done[0], JOBS);
    run_until_done(client, &next_done[1], JOBS);
    assert_false(pthread_equal(jobs[0][0].worked, pthread_self()));
    assert_false(pthread_equal(jobs[0][0].worked, jobs[1][0].worked));
    assert_true(pthread_equal(jobs[0][0].done, pthread_self()));
    workers_stop(w);
    workers_client_free(client);
    workers_free(w);
}

static void stopping_runs_what_is_queued_and_lets_it_be_completed(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    const struct workers_port port = workers_client_port(client);
    struct counted jobs[JOBS];
    int next_work = 0, next_done = 0;
    for (int i = 0; i < JOBS; i++) {
        jobs[i] = (struct counted){.job = JOB(work, done), .number = i, .next_work = &next_work,
                                   .next_done = &next_done};
        port.submit(port.context, WORKER_FLUSH, &jobs[i].job);
    }
    workers_stop(w);
    assert_int_equal(next_work, JOBS);
    assert_int_equal(workers_client_run(client), JOBS);
    assert_int_equal(next_done, JOBS);
    workers_client_free(client);
    workers_free(w);
}

/* A job that would take for ever but for the order to stop. */
struct patient {
    struct job job;
    struct workers_port port;
    uint64_t pauses;
    int done_count, begun_as;
};

static void wait_for_ever(struct job *job)
{
    struct patient *p = container_of(job, struct patient, job);
    while (p->port.pause(p->port.context, p->pauses == 0 ? 1000 : 3600 * (uint64_t)1000000))
        p->pauses++;
}

static void stopping_ends_the_pauses_of_a_long_job(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    int next_done = 0;
    struct counted nothing = {.job = JOB(work, done), .next_work = &(int){0},
                              .next_done = &next_done};
    struct patient p = {.job = JOB(wait_for_ever, done), .port = workers_client_port(client)};
    p.port.submit(p.port.context, WORKER_SNAPSHOT, &p.job);
    p.port.submit(p.port.context, WORKER_FLUSH, &nothing.job); /* others are not held up */
    run_until_done(client, &next_done, 1);
    const uint64_t begun_us = clock_boot_us();
    workers_stop(w);
    assert_in_range(clock_boot_us() - begun_us, 0, 5000000);
    assert_in_range(p.pauses, 0, 1);
    workers_client_free(client);
    workers_free(w);
}

static void a_read_does_not_wait_for_another_that_takes_long(void **state)
{
    (void)state;
    for (enum worker worker = WORKER_LONG; worker < WORKERS; worker++) {
        struct workers *w = workers_start(count_ended);
        struct workers_client *client = workers_client_new(w);
        struct patient p = {.job = JOB(wait_for_ever, done), .port = workers_client_port(client)};
        int next_work = 0, next_done = 0;
        p.port.submit(p.port.context, worker, &p.job);
        for (int i = 0; i < JOBS; i++) {
            struct counted read = {.job = JOB(work, done), .number = i, .next_work = &next_work,
                                   .next_done = &next_done};
            p.port.submit(p.port.context, worker, &read.job);
            run_until_done(client, &next_done, i + 1);
        }
        workers_stop(w);
        workers_client_free(client);
        workers_free(w);
    }
}

static pthread_rwlock_t gate = PTHREAD_RWLOCK_INITIALIZER;
static atomic_int jobs_begun;

static void take_a_while(struct job *job)
{
    struct patient *p = container_of(job, struct patient, job);
    pthread_rwlock_rdlock(&gate);
    p->begun_as = atomic_fetch_add(&jobs_begun, 1);
    pthread_rwlock_unlock(&gate);
    p->port.pause(p->port.context, 1000);
}

static void count_done(struct job *job)
{
    container_of(job, struct patient, job)->done_count++;
}

static void no_job_lines_up_behind_one_that_takes_long(void **state)
{
    (void)state;
    for (enum worker worker = WORKER_LONG; worker < WORKERS; worker++) {
        struct workers *w = workers_start(count_ended);
        struct workers_client *client = workers_client_new(w);
        const struct workers_port port = workers_client_port(client);
        struct patient endless = {.job = JOB(wait_for_ever, done), .port = port}, jobs[JOBS];
        port.submit(port.context, worker, &endless.job);
        for (int i = 0; i < JOBS; i++) {
            jobs[i] = (struct patient){.job = JOB(take_a_while, count_done), .port = port};
            port.submit(port.context, worker, &jobs[i].job);
        }
        for (int i = 0; i < JOBS; i++)
            run_until_done(client, &jobs[i].done_count, 1);
        workers_stop(w);
        workers_client_free(client);
        workers_free(w);
    }
}

/* One reader is left, so that jobs begin in the order in which they are taken. */
static void a_few_rows_do_not_wait_for_all_of_a_large_request(void **state)
{
    (void)state;
    enum { MANY = 4000, FEW = 20, READERS = 16 };
    static struct patient jobs[MANY + FEW], endless[READERS - 1];
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    const struct workers_port port = workers_client_port(client);
    for (size_t i = 0; i < ARRAY_COUNT(endless); i++) {
        endless[i] = (struct patient){.job = JOB(wait_for_ever, count_done), .port = port};
        port.submit(port.context, WORKER_READ, &endless[i].job);
    }
    pthread_rwlock_wrlock(&gate);
    for (uint32_t i = 0; i < MANY + FEW; i++) {
        const struct job job = {.work = take_a_while, .done = count_done, .place = i % MANY};
        jobs[i] = (struct patient){.job = job, .port = port};
        port.submit(port.context, WORKER_READ, &jobs[i].job);
    }
    atomic_store(&jobs_begun, 0);
    pthread_rwlock_unlock(&gate);
    for (int i = MANY; i < MANY + FEW; i++)
        run_until_done(client, &jobs[i].done_count, 1);
    workers_stop(w);
    for (int i = MANY; i < MANY + FEW; i++)
        assert_in_range(jobs[i].begun_as, 0, MANY / 16);
    workers_client_free(client);
    workers_free(w);
}

static void an_entry_does_not_wait_while_all_readers_are_busy(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    const struct workers_port port = workers_client_port(client);
    struct patient reads[64];
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        reads[i] = (struct patient){.job = JOB(wait_for_ever, done), .port = port};
        port.submit(port.context, WORKER_READ, &reads[i].job);
    }
    int next_done = 0;
    struct counted row = {.job = JOB(work, done), .next_work = &(int){0}, .next_done = &next_done};
    port.submit(port.context, WORKER_ENTRY, &row.job);
    run_until_done(client, &next_done, 1);
    workers_stop(w);
    workers_client_free(client);
    workers_free(w);
}

struct ranked {
    struct patient patient;
    int nice;
};

static void note_nice_and_wait(struct job *job)
{
    container_of(job, struct ranked, patient.job)->nice = getpriority(PRIO_PROCESS, 0);
    wait_for_ever(job);
}

static void the_first_reads_give_way_less_than_further_ones(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    const struct workers_port port = workers_client_port(client);
    struct ranked reads[FIRST_READERS + 1];
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        reads[i] = (struct ranked){.patient = {.job = JOB(note_nice_and_wait, done), .port = port}};
        port.submit(port.context, WORKER_READ, &reads[i].patient.job);
    }
    workers_stop(w);
    const int own = getpriority(PRIO_PROCESS, 0), nicest = 19;
    for (size_t i = 0; i < FIRST_READERS; i++)
        assert_int_equal(reads[i].nice, MIN(own + FIRST_READ_NICE, nicest));
    assert_int_equal(reads[FIRST_READERS].nice, MIN(own + READ_NICE, nicest));
    workers_client_free(client);
    workers_free(w);
}

static void the_end_of_each_job_is_told(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    const struct workers_port port = workers_client_port(client);
    int next_work = 0, next_done = 0;
    struct counted jobs[WORKERS];
    for (int i = 0; i < WORKERS; i++) { /* one after the other */
        atomic_store(&ended[i], 0);
        jobs[i] = (struct counted){.job = JOB(work, done), .number = i, .next_work = &next_work,
                                   .next_done = &next_done};
        port.submit(port.context, (enum worker)i, &jobs[i].job);
        run_until_done(client, &next_done, i + 1);
    }
    workers_stop(w);
    for (int i = 0; i < WORKERS; i++)
        assert_int_equal(atomic_load(&ended[i]), 1);
    workers_client_free(client);
    workers_free(w);
}

/* A row whose arrival makes room for the next, which is read at once. */
struct successor {
    struct job job;
    struct workers_port port;
    bool is_last;
};

static void do_nothing(struct job *job)
{
    (void)job;
}

static void submit_and_await(struct successor *s)
{
    const int before = atomic_load(&ended[WORKER_READ]);
    s->port.submit(s->port.context, WORKER_READ, &s->job);
    while (atomic_load(&ended[WORKER_READ]) == before)
        sched_yield();
}

static void submit_next(struct job *job)
{
    struct successor *s = container_of(job, struct successor, job);
    if (!s->is_last)
        submit_and_await(s);
    s->is_last = true;
}

static void what_completes_meanwhile_waits_for_the_next_turn(void **state)
{
    (void)state;
    struct workers *w = workers_start(count_ended);
    struct workers_client *client = workers_client_new(w);
    struct successor jobs[JOBS];
    for (int i = 0; i < JOBS; i++) {
        jobs[i] = (struct successor){JOB(do_nothing, submit_next), workers_client_port(client),
                                     false};
        submit_and_await(&jobs[i]);
    }
    assert_int_equal(workers_client_run(client), JOBS);
    assert_false(workers_client_sleep(client));
    workers_client_awake(client);
    assert_int_equal(workers_client_run(client), JOBS);
    workers_stop(w);
    workers_client_free(client);
    workers_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_worker_runs_its_jobs_in_order_and_wakes_the_client),
        cmocka_unit_test(stopping_runs_what_is_queued_and_lets_it_be_completed),
        cmocka_unit_test(a_read_does_not_wait_for_another_that_takes_long),
        cmocka_unit_test(no_job_lines_up_behind_one_that_takes_long),
        cmocka_unit_test(a_few_rows_do_not_wait_for_all_of_a_large_request),
        cmocka_unit_test(an_entry_does_not_wait_while_all_readers_are_busy),
        cmocka_unit_test(the_first_reads_give_way_less_than_further_ones),
        cmocka_unit_test(the_end_of_each_job_is_told),
        cmocka_unit_test(what_completes_meanwhile_waits_for_the_next_turn),
        cmocka_unit_test(stopping_ends_the_pauses_of_a_long_job),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
