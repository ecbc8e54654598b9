/* reads.c -- linearizable reads (ARCHITECTURE §3.2), one round at a time.
 *
 *   shard_read -> read_open -- asked --> read_round -- index --> read_ready -- applied --> run
 *                     |                                              ^   |
 *                     +-- the lease holds: index at once ------------+   | meets a due key, or
 *                                                                        v brings a new script
 *                                     read_again <-- applied -- write batch's due reads
 *                                        run, judged by the log clock alone
 *
 * The order of one connection: read_again runs before read_ready, and while a read waits for an
 * expiry, later reads of its connection wait behind it (owners).
 *
 * An answer counts for a batch when it was asked after the batch was complete: its read ids. Which
 * of several asks it answers makes no difference. */

#include "node/shard_internal.h"

#include "base/encode.h"
#include "base/panic.h"
#include "keyspace/expire.h"
#include "node/lease.h"
#include "node/wire.h"

#define READS_PER_TURN 4096
#define READ_BUDGET_US 5000
#define CLOCK_EVERY 8  /* reads between two looks at the clock */
#define CLOCK_WORK 256 /* or so much work_done() */
#define RETRY_US 10000                /* after a refusal */
#define ASK_AGAIN_US ((uint64_t)1000000) /* after silence */
#define ENOUGH_READS 64               /* to share a round: the next waits for no more */
#define NAMES_BYTES_MAX (64u << 10)   /* of due keys in one request; the rest is the timer's */

static struct batch *first_of(const struct queue *q)
{
    return batch_at(queue_first(q));
}

/* --- in --------------------------------------------------------------------------------------- */

bool shard_read(struct shard *s, const struct request *request, struct reply_slot *slot, bool stale)
{
    if (!is_admitted(slot) && !shard_has_read_room(s))
        return false;
    struct batch **open = stale ? &s->read_stale : &s->read_open;
    if (*open == NULL)
        *open = batch_new(&s->read_pool);
    const struct record record = {
        .slot = slot, .since_us = s->o.clock.boot_us(s->o.clock.context)};
    batch_add(&s->read_pool, *open, request, &record);
    if (slot != NULL)
        batch_count_arrival(*open, slot->owner, s->now_us);
    return true;
}

uint64_t shard_read_batch(const struct shard *s)
{
    return s->read_batches + 1;
}

void shard_share_read(struct shard *s, const void *owner)
{
    if (s->read_open == NULL)
        return;
    s->read_open->sharers++;
    batch_count_arrival(s->read_open, owner, s->now_us);
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void make_ready(struct shard *s, struct batch *b, uint64_t index, uint64_t clock_ms)
{
    b->index = index;
    b->clock_ms = clock_ms;
    queue_push_back(&s->read_ready, &b->node);
}

/* The value is loaded before the clock is read: the other way round it could have been renewed for
 * another leader's time in between. */
static bool lease_confirms(const struct shard *s, struct lease_value *value)
{
    if (s->o.lease == NULL || !lease_load(s->o.lease, value))
        return false;
    const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context);
    value->clock_ms += (now_us - value->clock_at_us) / 1000;
    return now_us < value->end_us;
}

bool shard_is_current(const struct shard *s)
{
    struct lease_value value;
    return lease_confirms(s, &value) && value.commit_index <= s->applied_index;
}

static void ask(struct shard *s)
{
    struct batch *b = s->read_round;
    const struct consensus_mail mail = {.kind = MAIL_READ, .read_id = s->next_read_id};
    if (!shard_mail(s, &mail)) {
        s->read_retry_us = s->now_us + RETRY_US;
        return;
    }
    b->last_id = s->next_read_id++;
    if (b->first_id == 0)
        b->first_id = b->last_id;
    s->read_retry_us = s->now_us + ASK_AGAIN_US;
    s->read_rounds++;
}

void reads_close(struct shard *s)
{
    if (s->read_round == NULL && s->read_open != NULL) {
        struct lease_value value;
        struct batch *b = s->read_open;
        if (lingers(&s->read_linger, b, s->now_us))
            return;
        s->read_open = NULL;
        s->read_batches++;
        b->sealed_us = s->now_us;
        if (lease_confirms(s, &value)) {
            make_ready(s, b, value.commit_index, value.clock_ms);
            return;
        }
        s->read_round = b;
        s->read_retry_us = s->now_us;
    }
    if (s->read_round != NULL && s->read_retry_us <= s->now_us)
        ask(s);
}

/* What this node knows to be committed is what its own log has of it; how much it missed only the
 * leader can tell. */
void reads_contact(struct shard *s)
{
    const struct consensus_mail mail = {.kind = MAIL_READ, .read_id = s->next_read_id};
    if (s->contacted || s->leader == 0 || s->now_us < s->contact_retry_us)
        return;
    s->next_read_id += shard_mail(s, &mail);
    s->contact_retry_us = s->now_us + ASK_AGAIN_US;
}

void reads_answer(struct shard *s, const struct shard_mail *mail)
{
    if (!s->contacted) {
        s->contacted = mail->ok;
        s->contact_index = mail->index;
        s->contact_retry_us = s->now_us + RETRY_US;
    }
    struct batch *b = s->read_round;
    if (b == NULL || mail->read_id < b->first_id || mail->read_id > b->last_id)
        return; /* of a round that was answered or given up before */
    if (mail->ok) {
        s->read_round = NULL;
        linger_begin(&s->read_linger, b, s->read_open, s->now_us,
                     s->voters == 1 ? 0 : 2);
        s->read_linger.count = MIN(s->read_linger.count, ENOUGH_READS);
        make_ready(s, b, mail->index, mail->clock_ms);
    } else if (mail->read_id == b->last_id) {
        s->read_retry_us = s->now_us + RETRY_US;
    }
}

void reads_leader_changed(struct shard *s)
{
    if (s->read_round != NULL)
        s->read_retry_us = s->now_us;
}

/* --- reads that wait for an expiry (§3.2 step 6) --------------------------------------------- */

static bool must_follow(const struct shard *s, const void *owner)
{
    if (s->due_waiting == 0 || owner == NULL)
        return false;
    if (s->owner_count > OWNERS_MAX)
        return true;
    for (uint32_t i = 0; i < s->owner_count; i++)
        if (s->owners[i] == owner)
            return true;
    return false;
}

static void note_owner(struct shard *s, const void *owner)
{
    if (owner == NULL || must_follow(s, owner))
        return;
    if (s->owner_count < OWNERS_MAX)
        s->owners[s->owner_count] = owner;
    s->owner_count++;
}

static void waits_no_more(struct shard *s, uint32_t count)
{
    CHECK(s->due_waiting >= count);
    s->due_waiting -= count;
    if (s->due_waiting == 0)
        s->owner_count = 0;
}

/* The read goes into later, its record too. */
static void defer(struct shard *s, struct batch **later, const struct request *r,
                  struct record *record)
{
    if (*later == NULL)
        *later = batch_new(&s->read_pool);
    note_owner(s, record->slot->owner);
    record->since_us = s->now_us; /* it may have waited for the disk, or behind other reads */
    batch_add(&s->read_pool, *later, r, record);
    record->slot = NULL;
    s->due_waiting++;
}

/* The first names that fit; the log's clock passes the deadlines of the others all the same. */
static struct bytes names_that_fit(const struct buf *names)
{
    struct reader reader;
    reader_init(&reader, buf_bytes(names));
    size_t size = 0;
    while (reader_left(&reader) > 0) {
        expire_read_name(&reader);
        const size_t end = names->size - reader_left(&reader);
        if (reader.failed || end > NAMES_BYTES_MAX)
            break;
        size = end;
    }
    return bytes_of(buf_data(names), size);
}

static struct batch *newest_due_of(const struct queue *q)
{
    struct batch *newest = NULL;
    for (struct queue_node *at = queue_first(q); at != NULL; at = queue_next(q, at)) {
        struct batch *b = container_of(at, struct batch, node);
        newest = b->due != NULL ? b : newest;
    }
    return newest;
}

/* Asks for the expiry that the reads of later wait for. Without names they only follow others, who
 * wait in the newest batch at the latest. */
static void wait_for_expiry(struct shard *s, struct batch *later)
{
    struct batch *b = newest_due_of(&s->unsealed);
    if (b == NULL)
        b = newest_due_of(&s->sealed);
    if (s->names.size > 0) {
        uint8_t limit[4];
        put_le32(limit, 0);
        const struct bytes args[] = {bytes_of(limit, sizeof(limit)), names_that_fit(&s->names)};
        const struct request r = {.kind = REQ_EXPIRE_DUE, .args = args, .arg_count = 2};
        b = propose_add(s, &r, NULL);
        buf_recycle(&s->names);
    }
    CHECK(b != NULL);
    if (b->due == NULL)
        b->due = later;
    else
        batch_append(&s->read_pool, b->due, later);
}

void reads_entry_applied(struct shard *s, struct batch *b)
{
    queue_push_back(&s->read_again, &b->due->node);
    b->due = NULL;
}

void reads_come_back(struct shard *s, struct bytes request, struct record *record)
{
    struct batch *again = NULL;
    struct reader reader;
    struct request r;
    reader_init(&reader, request);
    const bool is_whole = request_decode(&reader, &s->arena, &r);
    CHECK(is_whole);
    defer(s, &again, &r, record);
    queue_push_back(&s->read_again, &again->node);
}

/* Its batch was given up for lack of a majority; reads that had waited even longer than that. */
void reads_entry_lost(struct shard *s, struct batch *b)
{
    struct batch *due = b->due;
    b->due = NULL;
    waits_no_more(s, due->count);
    for (uint32_t i = 0; i < due->count; i++)
        shard_refuse(s, batch_record(due, i),
                     "CLUSTERDOWN no majority of the cluster confirmed what the read waits for, "
                     "not executed");
    batch_free(&s->read_pool, due);
}

/* --- running ---------------------------------------------------------------------------------- */

enum run_mode { RUN_READY, RUN_AGAIN, RUN_STALE };

struct budget {
    uint32_t reads;
    uint64_t end_us;
    uint64_t look_work; /* work_done() at which the clock is looked at */
};

/* What was read from the store, and copied into replies, in the unit of cache_store_work(). */
static uint64_t work_done(const struct shard *s)
{
    return cache_store_work(s->cache) + s->replied_bytes / CACHE_WORK_BYTES;
}

static struct budget budget_from(const struct shard *s, uint64_t now_us)
{
    return (struct budget){.reads = READS_PER_TURN, .end_us = now_us + READ_BUDGET_US,
                           .look_work = work_done(s) + CLOCK_WORK};
}

static bool spend(struct shard *s, struct budget *budget)
{
    if (budget->reads == 0)
        return false;
    budget->reads--;
    const uint64_t work = work_done(s);
    if (budget->reads % CLOCK_EVERY == 0 || work >= budget->look_work) {
        budget->look_work = work + CLOCK_WORK;
        if (s->o.clock.boot_us(s->o.clock.context) >= budget->end_us)
            budget->reads = 0;
    }
    return true;
}

/* From now on the request is one of the log's. It was admitted once, so room is not asked for
 * again. */
static void add_to_log(struct shard *s, struct request r, struct record *record)
{
    struct reply_slot *slot = record->slot;
    record->slot = NULL;
    slot->record = NULL;
    machine_script_shorten(s->machine, &r, &s->arena);
    propose_add(s, &r, slot);
}

/* A script came to a write, or has to bring its source along. */
static void move_to_log(struct shard *s, struct request r, struct record *record)
{
    const char *refusal = s->o.host->read_moves(s->o.context, record->slot);
    if (refusal != NULL) {
        shard_refuse(s, record, refusal);
        return;
    }
    r.flags &= (uint8_t)~REQUEST_READ; /* all nodes run it */
    add_to_log(s, r, record);
}

/* The first EVAL of a source runs behind the entry that stores it: run_batch() puts it there. */
static void store_source(struct shard *s, const struct request *r)
{
    const struct request storing = machine_script_store(r, &s->arena);
    struct batch *b = propose_add(s, &storing, NULL);
    if (b->due == NULL)
        b->due = batch_new(&s->read_pool);
}

enum outcome {
    TAKEN,
    WAITS_FOR_ENTRY, /* wait_for_expiry(), store_source() */
    WAITS_FOR_ROOM,  /* cold_await_room() */
};

static enum read_result try_read(struct shard *s, struct read_run *run)
{
    const struct shard_host *host = s->o.host;
    if (host->read_begins == NULL)
        return machine_read(s->machine, run);
    host->read_begins(s->o.context);
    const enum read_result result = machine_read(s->machine, run);
    host->read_ends(s->o.context,
                    result != READ_DONE && result != READ_WAITS && result != READ_IS_LONG);
    return result;
}

/* What the node allows a read at this moment. */
static struct read_run allowance(struct shard *s, const struct batch *b,
                                 const struct record *record, enum run_mode mode, bool may_wait)
{
    const bool holds = s->holds_large_reads && may_wait && mode != RUN_STALE;
    return (struct read_run){
        .now_ms = b->clock_ms,
        .judge_by_log = mode != RUN_READY,
        .may_store = mode != RUN_STALE && s->space == SPACE_PLENTY,
        .names = &s->names,
        .long_rows = mode == RUN_STALE ? 0 : long_reads_rows(s, record->slot, may_wait),
        .full_kinds = may_wait ? long_reads_full_kinds(s) : 0,
        .reply_room = holds ? SHARD_SMALL_REPLY : 0,
        .rehearsal = record->rehearsal,
    };
}

static enum outcome run_read(struct shard *s, struct batch *b, const struct request *r,
                             struct record *record, enum run_mode mode)
{
    const struct shard_host *host = s->o.host;
    struct reply_slot *slot = record->slot;
    struct reply reply = {.protocol = 2};
    void *client = NULL;
    if (host->read_follows(s->o.context, slot)) {
        add_to_log(s, *r, record);
        return TAKEN;
    }
    if (record->came_back == READ_WANTS_LOG) {
        move_to_log(s, *r, record);
        return TAKEN;
    }
    host->reply_begin(s->o.context, slot, &reply, &client);
    const size_t reply_from = reply_size_from(&reply, 0);
    /* Reads that have waited with it would not wait again. */
    const bool holds_later = mode == RUN_READY || slot->is_last;
    const bool may_wait = holds_later && slot->owner != NULL;
    struct read_run run = allowance(s, b, record, mode, may_wait);
    run.request = r;
    run.may_come_back = !record->came_back && holds_later;
    run.reply = &reply;
    run.client = client;
    const enum read_result result = try_read(s, &run);
    const bool waits_for_source = result == READ_WANTS_SOURCE && mode == RUN_READY;
    if (waits_for_source)
        store_source(s, r);
    if (result == READ_MET_DUE || waits_for_source)
        return WAITS_FOR_ENTRY;
    if (result == READ_WANTS_ROOM) {
        if (reply.out != NULL && reply.out->size == 0)
            buf_clear(reply.out); /* what the dropped reply took */
        cold_await_room(s, b, r, record, run.awaited_kind);
        return WAITS_FOR_ROOM;
    }
    if (result == READ_WANTS_LOG || result == READ_WANTS_SOURCE) {
        move_to_log(s, *r, record);
        return TAKEN;
    }
    s->reads++;
    if (result == READ_IS_LONG) {
        long_reads_begin(s, run.long_read, record, r, may_wait);
        return TAKEN;
    }
    if (result == READ_WAITS) {
        blocked_reader(s, record, &run);
        return TAKEN;
    }
    record->slot = NULL;
    slot->record = NULL;
    s->replied_bytes += reply_size_from(&reply, reply_from);
    host->reply_end(s->o.context, slot, &reply, run.command);
    return TAKEN;
}

/* Runs what the budget allows; true when the batch is done. */
static bool run_batch(struct shard *s, struct batch *b, enum run_mode mode, struct budget *budget)
{
    struct batch *later = NULL;
    while (b->done < b->count && spend(s, budget)) {
        struct reader reader;
        struct request r;
        const struct bytes left = bytes_from(buf_bytes(&b->requests), b->position);
        const bool may_lack = machine_look_ahead(s->machine, &b->ahead, left);
        reader_init(&reader, left);
        const bool whole = request_decode(&reader, &s->arena, &r);
        CHECK(whole);
        struct record *record = batch_record(b, b->done);
        const bool is_cold = mode != RUN_AGAIN && record->slot != NULL &&
                             cold_keeps(s, b, &r, record, may_lack);
        if (is_cold && b->is_cold) {
            b->ahead.left = 0; /* what it lacks is looked for anew */
            break;
        }
        b->position = b->requests.size - reader_left(&reader);
        b->tries = 0;
        b->done++;
        if (mode == RUN_AGAIN)
            waits_no_more(s, 1);
        if (record->slot == NULL)
            continue;
        const bool follows = mode == RUN_READY && must_follow(s, record->slot->owner);
        if (follows && s->space == SPACE_PLENTY && machine_script_is_new(s->machine, &r))
            store_source(s, &r); /* with those before it, not one behind the other */
        const enum outcome outcome = follows ? WAITS_FOR_ENTRY : run_read(s, b, &r, record, mode);
        if (outcome == WAITS_FOR_ENTRY)
            defer(s, &later, &r, record);
        if (outcome == WAITS_FOR_ROOM && b->is_cold) {
            b->position = b->requests.size - left.size;
            b->done--;
            b->ahead.left = 0;
            break;
        }
    }
    if (later != NULL)
        wait_for_expiry(s, later);
    arena_reset(&s->arena);
    s->stalled = false;
    return b->done == b->count;
}

static void note_read(struct shard *s, const struct batch *b)
{
    if (b->count > 0)
        phase_note(&s->phases, PHASE_READ, batch_record(b, 0)->since_us,
                   s->o.clock.boot_us(s->o.clock.context));
}

/* false: the budget was spent. There is a new one then: other connections have their turn too. */
static bool run_cold(struct shard *s, struct batch *(*next)(struct shard *), struct budget *budget)
{
    struct batch *b;
    while ((b = next(s)) != NULL) {
        const bool is_done = run_batch(s, b, b->is_stale ? RUN_STALE : RUN_READY, budget);
        if (is_done && b->missing_rows == 0) {
            note_read(s, b);
            cold_end(s, b);
            continue;
        }
        cold_drop_done(s, b);
        if (is_done)
            cold_await_rows(s, b);
        if (b->due_rows == 0) {
            cold_line_up(s, b);
            *budget = budget_from(s, s->o.clock.boot_us(s->o.clock.context));
            return false;
        }
    }
    return true;
}

static bool run_queue(struct shard *s, struct queue *q, enum run_mode mode, struct budget *budget)
{
    struct batch *b;
    while ((b = first_of(q)) != NULL && b->index <= s->applied_index) {
        if (!run_batch(s, b, mode, budget)) {
            if (b->unfinished_us == 0)
                b->unfinished_us = s->now_us;
            return false;
        }
        note_read(s, b);
        batch_free(&s->read_pool, b);
    }
    return true;
}

bool reads_run(struct shard *s)
{
    struct budget budget = budget_from(s, s->now_us);
    if (s->read_stale != NULL) {
        if (!run_batch(s, s->read_stale, RUN_STALE, &budget))
            return true;
        batch_free(&s->read_pool, s->read_stale);
        s->read_stale = NULL;
    }
    if (!run_queue(s, &s->read_again, RUN_AGAIN, &budget))
        return true;
    bool is_spent = !run_cold(s, cold_next_with_room, &budget);
    is_spent |= !run_cold(s, cold_next, &budget);
    run_queue(s, &s->read_ready, RUN_READY, &budget);
    return is_spent || budget.reads < READS_PER_TURN;
}

/* --- time is over ----------------------------------------------------------------------------- */

static uint32_t waiting_from(const struct batch *b)
{
    return MAX(b->done, b->late);
}

/* What waits for an index that comes with a snapshot, or after a long backlog, would wait for all
 * of it. */
static bool refuses_reads(const struct shard *s)
{
    return s->service == SERVICE_LOADING || s->backlog.is_behind;
}

static uint64_t read_deadline(const struct shard *s, const struct record *record)
{
    return refuses_reads(s) ? 0 : shard_deadline(s, record->since_us);
}

static void refuse_late(struct shard *s, struct batch *b)
{
    for (b->late = waiting_from(b); b->late < b->count; b->late++) {
        struct record *record = batch_record(b, b->late);
        if (read_deadline(s, record) > s->now_us)
            return;
        if (s->service == SERVICE_LOADING)
            shard_refuse(s, record, SHARD_LOADING_TEXT);
        else if (s->backlog.is_behind)
            shard_refuse(s, record, SHARD_BEHIND_TEXT);
        else if (b->index > s->applied_index && backlog_exists(s))
            shard_time_out(s, record, "CLUSTERDOWN this node is behind and did not catch up",
                           "not executed");
        else
            shard_time_out(s, record, "CLUSTERDOWN no majority of the cluster confirmed the read",
                           "not executed");
    }
}

static void refuse_late_due(struct shard *s, const struct queue *q)
{
    for (struct queue_node *at = queue_first(q); at != NULL; at = queue_next(q, at)) {
        struct batch *due = container_of(at, struct batch, node)->due;
        if (due != NULL)
            refuse_late(s, due);
    }
}

static void refuse_late_open(struct shard *s, struct batch **open)
{
    struct batch *b = *open;
    if (b == NULL)
        return;
    refuse_late(s, b);
    if (b->late < b->count)
        return;
    *open = NULL;
    batch_free(&s->read_pool, b);
}

void reads_timeouts(struct shard *s)
{
    refuse_late_open(s, &s->read_open);
    refuse_late_open(s, &s->read_round);
    for (struct queue_node *at = queue_first(&s->read_ready); at != NULL;
         at = queue_next(&s->read_ready, at)) {
        struct batch *b = container_of(at, struct batch, node);
        if (b->index > s->applied_index || refuses_reads(s)) /* else it only waits for its turn */
            refuse_late(s, b);
    }
    if (s->due_waiting > 0) {
        refuse_late_due(s, &s->unsealed);
        refuse_late_due(s, &s->sealed);
    }
}

static uint64_t deadline_of(const struct shard *s, const struct batch *b)
{
    if (b == NULL || waiting_from(b) == b->count)
        return NEVER;
    return read_deadline(s, batch_record(b, waiting_from(b)));
}

static uint64_t deadline_of_due(const struct shard *s, const struct queue *q)
{
    uint64_t due_us = NEVER;
    for (struct queue_node *at = queue_first(q); at != NULL; at = queue_next(q, at))
        due_us = MIN(due_us, deadline_of(s, container_of(at, struct batch, node)->due));
    return due_us;
}

uint64_t reads_due_us(const struct shard *s)
{
    const struct batch *ready = first_of(&s->read_ready);
    if (s->read_stale != NULL || first_of(&s->read_again) != NULL || cold_has_next(s))
        return 0;
    if (ready != NULL && ready->index <= s->applied_index)
        return 0;
    uint64_t due_us = deadline_of(s, s->read_open);
    for (struct queue_node *at = queue_first(&s->read_ready); at != NULL;
         at = queue_next(&s->read_ready, at))
        due_us = MIN(due_us, deadline_of(s, container_of(at, struct batch, node)));
    if (s->read_round != NULL)
        due_us = MIN(due_us, MIN(s->read_retry_us, deadline_of(s, s->read_round)));
    else if (s->read_open != NULL && lingers(&s->read_linger, s->read_open, s->now_us))
        due_us = MIN(due_us, s->read_linger.until_us);
    else if (s->read_open != NULL)
        return 0; /* came in while replies were made */
    if (s->due_waiting > 0) {
        due_us = MIN(due_us, deadline_of_due(s, &s->unsealed));
        due_us = MIN(due_us, deadline_of_due(s, &s->sealed));
    }
    return due_us;
}

void reads_free_all(struct shard *s)
{
    struct queue_node *node;
    while ((node = queue_pop_front(&s->read_ready)) != NULL ||
           (node = queue_pop_front(&s->read_again)) != NULL)
        batch_free(&s->read_pool, container_of(node, struct batch, node));
    batch_free(&s->read_pool, s->read_open);
    batch_free(&s->read_pool, s->read_round);
    batch_free(&s->read_pool, s->read_stale);
    buf_clear(&s->names);
}
