/* long_reads.c -- reads that run in workers (command/long_read.h), and their replies.
 *
 * A long read took effect when it was handed over. Later reads of its connection wait all the same
 * (cold.c), or their replies would pile up behind it. Those that are in the log already, or have
 * waited for the same expiry, cannot wait: the host keeps their replies.
 *
 * Of a read that cannot wait for room the job does, with its view: it is paced. Workers would
 * otherwise make replies faster than the loop and the clients take them.
 *
 * A script is long only if all later reads do wait, since it may come back without effect. */

#include "node/shard_internal.h"

#include <stdatomic.h>
#include <stdlib.h>

/* Each holds a view. Of reads that cannot wait for room as many more are taken if they are huge. */
#define LONG_READS_MAX 1024

static const struct {
    enum worker worker;
    uint32_t room; /* keeps its threads at work; further reads would only hold their views */
} kinds[LONG_KINDS] = {
    [LONG_PLAIN] = {WORKER_LONG, 4 * LONG_READERS},
    [LONG_HUGE] = {WORKER_HUGE, LONG_READERS},
    [LONG_SCRIPT] = {WORKER_SCRIPT, 4 * LONG_READERS},
};

struct long_job {
    struct queue_node node;      /* of shard.long_reads */
    struct queue_node line_node; /* of shard.paced */
    struct job job;
    struct shard *shard;
    struct long_read *read;
    struct record record;
    struct batch *later;        /* reads of its connection; NULL: they wait no more */
    struct shard_script script; /* exec NULL: it is none */
    struct buf request;         /* a script's */
    enum long_kind kind;
    bool takes_room, is_paced;
    const char *error; /* not NULL: its reply, whatever the worker makes */
    atomic_bool is_unwanted;
    bool has_run;
    uint64_t took_us;
};

static bool is_wanted(void *context)
{
    struct long_job *j = context;
    return !shard_stops(j->shard) && !atomic_load(&j->is_unwanted);
}

static uint64_t now_us(void *context)
{
    const struct shard_options *o = &((struct long_job *)context)->shard->o;
    return o->clock.boot_us(o->clock.context);
}

static void work(struct job *job)
{
    struct long_job *j = container_of(job, struct long_job, job);
    const uint64_t began_us = now_us(j);
    j->has_run = long_read_run(j->read, &(struct long_read_worker){is_wanted, now_us, j});
    j->took_us = now_us(j) - began_us;
}

static void release_later(struct long_job *j)
{
    if (j->later != NULL)
        cold_release(j->shard, j->later);
    j->later = NULL;
}

static void job_free(struct long_job *j)
{
    j->shard->long_count--;
    j->shard->room_taken[j->kind] -= j->takes_room;
    queue_remove(&j->node);
    long_read_free(j->read);
    buf_clear(&j->request);
    free(j);
}

static void done(struct job *job)
{
    struct long_job *j = container_of(job, struct long_job, job);
    struct shard *s = j->shard;
    struct reply_slot *slot = j->record.slot;
    if (j->has_run && j->error == NULL && slot != NULL)
        j->record.came_back = (uint8_t)machine_long_result(s->machine, j->read);
    if (j->error != NULL) {
        shard_refuse(s, &j->record, j->error);
    } else if (!j->has_run) {
        shard_refuse(s, &j->record,
                     long_read_is_executed(j->read)
                         ? "UNCERTAIN this node stops, the request was executed, its reply is lost"
                         : "ERR this node stops, not executed");
    } else if (j->record.came_back != READ_DONE) {
        reads_come_back(s, buf_bytes(&j->request), &j->record);
    } else if (slot != NULL) {
        struct reply reply = {.protocol = 2};
        void *client = NULL;
        j->record.slot = NULL;
        slot->record = NULL;
        slot->worker_us = j->took_us;
        s->o.host->reply_begin(s->o.context, slot, &reply, &client);
        long_read_tell_parts(j->read, &s->o.host->exec, s->o.context, client);
        const struct command *command = long_read_reply(j->read, &reply);
        s->o.host->reply_end(s->o.context, slot, &reply, command);
    }
    release_later(j);
    s->paced_running[j->kind] -= j->is_paced;
    job_free(j);
    s->purging = true; /* a grave may have waited for its view */
}

static uint64_t rows_min(const struct shard *s)
{
    return s->o.long_read_rows > 0 ? s->o.long_read_rows : LONG_READ_ROWS;
}

bool long_reads_have_room(const struct shard *s, enum long_kind kind)
{
    /* Others may hold their views for minutes: a plain read waits only for its like. */
    const uint32_t views = kind == LONG_PLAIN ? s->room_taken[kind] : s->long_count;
    return s->room_taken[kind] < kinds[kind].room && s->install.step == INSTALL_NONE &&
           !s->holds_large_reads && (views == 0 || cache_has_room_for_a_view(s->cache));
}

void shard_hold_large_reads(struct shard *s, bool holds)
{
    s->holds_large_reads = holds;
}

void shard_hold_late_replies(struct shard *s, bool holds)
{
    s->holds_late_replies = holds;
}

uint8_t long_reads_full_kinds(const struct shard *s)
{
    uint8_t full = 0;
    if (s->long_count == 0 && !s->holds_large_reads)
        return full;
    for (enum long_kind kind = 0; kind < LONG_KINDS; kind++)
        full |= (uint8_t)(!long_reads_have_room(s, kind) << kind);
    return full;
}

uint64_t long_reads_rows(const struct shard *s, const struct reply_slot *slot, bool may_wait)
{
    if (slot->is_urgent || s->install.step != INSTALL_NONE)
        return 0;
    if (may_wait || s->long_count < LONG_READS_MAX)
        return rows_min(s);
    return s->long_count < 2 * LONG_READS_MAX ? LONG_READ_HUGE_TIMES * rows_min(s) : 0;
}

static void submit(struct long_job *j)
{
    const struct workers_port *workers = &j->shard->o.workers;
    j->shard->paced_running[j->kind] += j->is_paced;
    workers->submit(workers->context, kinds[j->kind].worker, &j->job);
}

/* An install and the end of the node wait for all jobs, and must not wait for clients. */
static bool may_submit_paced(const struct shard *s, enum long_kind kind)
{
    if (queue_is_empty(&s->paced[kind]))
        return false;
    return s->is_stopping || s->install.step != INSTALL_NONE ||
           (!s->holds_late_replies && s->paced_running[kind] < kinds[kind].room);
}

void long_reads_turn(struct shard *s)
{
    for (enum long_kind kind = 0; kind < LONG_KINDS; kind++)
        while (may_submit_paced(s, kind))
            submit(container_of(queue_pop_front(&s->paced[kind]), struct long_job, line_node));
}

bool long_reads_are_due(const struct shard *s)
{
    for (enum long_kind kind = 0; kind < LONG_KINDS; kind++)
        if (may_submit_paced(s, kind))
            return true;
    return false;
}

void long_reads_begin(struct shard *s, struct long_read *read, struct record *record,
                      const struct request *request, bool takes_room)
{
    if (record->slot == NULL) { /* forgotten while it ran */
        long_read_free(read);
        return;
    }
    if (s->o.host->is_late != NULL)
        s->o.host->is_late(s->o.context, record->slot);
    struct long_job *j = xcalloc(1, sizeof(*j));
    j->job = (struct job){.work = work, .done = done};
    j->shard = s;
    j->read = read;
    j->kind = long_kind_of(long_read_is_script(read), long_read_work(read), rows_min(s));
    j->takes_room = takes_room;
    j->is_paced = !takes_room && long_read_work(read) >= rows_min(s); /* less: it is only cold */
    j->later = cold_hold(s, record->slot->owner);
    if (j->kind == LONG_SCRIPT) {
        request_encode(&j->request, request);
        j->script = (struct shard_script){
            .exec = long_read_first(read), .owner = record->slot->owner, .since_us = now_us(j)};
    }
    record_move(&j->record, record);
    queue_push_back(&s->long_reads, &j->node);
    s->long_count++;
    s->long_begun++;
    s->room_taken[j->kind] += j->takes_room;
    if (j->is_paced) {
        queue_push_back(&s->paced[j->kind], &j->line_node);
        long_reads_turn(s);
    } else {
        submit(j);
    }
}

struct shard_script *shard_next_script(struct shard *s, struct shard_script *before)
{
    const struct queue *all = &s->long_reads;
    struct queue_node *n = queue_first(all);
    if (before != NULL)
        n = queue_next(all, &container_of(before, struct long_job, script)->node);
    for (; n != NULL; n = queue_next(all, n)) {
        struct long_job *j = container_of(n, struct long_job, node);
        if (j->script.exec != NULL && !atomic_load(&j->is_unwanted))
            return &j->script;
    }
    return NULL;
}

static void end_script(struct shard_script *script, const char *error)
{
    struct long_job *j = container_of(script, struct long_job, script);
    j->error = error; /* NOLINT(clang-analyzer-security.ArrayBound): the script is part of a job */
    atomic_store(&j->is_unwanted, true);
}

void shard_kill_script(struct shard_script *script)
{
    end_script(script, SCRIPT_KILLED_TEXT);
}

void long_reads_end_scripts(struct shard *s, const char *error)
{
    for (struct shard_script *script = NULL; (script = shard_next_script(s, script)) != NULL;)
        end_script(script, error);
}

void long_reads_forgotten(struct shard *s, const struct record *record)
{
    const struct queue *all = &s->long_reads;
    for (struct queue_node *n = queue_first(all); n != NULL; n = queue_next(all, n)) {
        struct long_job *j = container_of(n, struct long_job, node);
        if (&j->record != record)
            continue;
        atomic_store(&j->is_unwanted, true);
        release_later(j); /* a new connection may get the address of this one */
    }
}

void long_reads_free_all(struct shard *s)
{
    for (struct queue_node *n = queue_first(&s->long_reads), *next; n != NULL; n = next) {
        next = queue_next(&s->long_reads, n);
        job_free(container_of(n, struct long_job, node));
    }
}
