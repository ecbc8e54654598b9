/* propose.c -- writes, from the client to the log (ARCHITECTURE §3.1 steps 3, 4, 11, 12).
 *
 *   shard_write -> unsealed: [closed] [closed] [open]      not mailed: certainly not executed
 *                      | propose_close: number, term, block, mail
 *                      v
 *                  sealed:   [7] [8] [9]                   by number; mailed: may be executed
 *                      | applied                | a newer term was applied first: cannot commit
 *                      v                        v
 *                  settled                   sealed anew: same number, same order, newest term
 *
 * Exactly once rests on three things: a batch may be appended in one term only; it changes its term
 * only after an entry of a newer term was applied without it; and apply lets each number of a life
 * pass once. A batch is numbered when it is mailed: whatever has no number was never proposed, or
 * was left out by apply (resume.c). */

#include "node/shard_internal.h"

#include <inttypes.h>

#include "base/encode.h"
#include "base/log.h"
#include "base/mailbox.h"
#include "base/panic.h"

#define CLOSE_BYTES (64u << 10)   /* as large as this a batch goes at once */
#define CLOSE_REQUESTS 1024
#define FEW_REQUESTS 4            /* with less outstanding there is nothing to gain by waiting */
#define WINDOW_MAX 16             /* own blocks under way on slow networks */
#define ROUND_US_MAX 2000 /* with a window of one batch, a round takes less as a rule */
#define NAP_FEW 6                 /* clients that are missing: each may be the last one */
#define NAP_US_MAX 150
#define PAUSE_TIMES 32            /* the apply of our last batch; */
#define PAUSE_STEP_US 8000        /* once more after each of these, */
#define PAUSE_SHARE 5             /* up to this part of quorum-wait-ms */
#define INSTALLED_TEXT "UNCERTAIN the node was brought up to date by a snapshot, the request "

/* --- in --------------------------------------------------------------------------------------- */

static struct batch *last_unsealed(const struct shard *s)
{
    return batch_at(queue_last(&s->unsealed));
}

static struct batch *first_unsealed(const struct shard *s)
{
    return batch_at(queue_first(&s->unsealed));
}

static struct batch *first_sealed(const struct shard *s)
{
    return batch_at(queue_first(&s->sealed));
}

static struct batch *next_sealed(const struct shard *s, const struct batch *b)
{
    return batch_at(queue_next(&s->sealed, &b->node));
}

/* The open batch, with room for a request of size; if need be a new one behind it. */
static struct batch *open_batch(struct shard *s, size_t size)
{
    struct batch *b = last_unsealed(s);
    const bool fits = b != NULL && !b->closed && b->count < ENTRY_REQUESTS_MAX &&
                      b->size + size <= ENTRY_BATCH_MAX;
    if (fits)
        return b;
    if (b != NULL)
        b->closed = true;
    b = batch_new(&s->pool);
    queue_push_back(&s->unsealed, &b->node);
    return b;
}

/* A request that no entry holds goes alone; seal_part() cuts it. */
static struct batch *large_batch(struct shard *s)
{
    struct batch *b = open_batch(s, SIZE_MAX / 2);
    b->is_large = b->closed = true;
    return b;
}

/* Of requests that are alone in their entry. */
static struct batch *lone_batch(struct shard *s)
{
    struct batch *b = open_batch(s, SIZE_MAX / 2);
    b->closed = true;
    return b;
}

struct batch *propose_add(struct shard *s, const struct request *r, struct reply_slot *slot)
{
    const size_t size = request_size(r);
    struct batch *b = size > ENTRY_BATCH_MAX  ? large_batch(s)
                      : request_sets_clock(r) ? lone_batch(s)
                                              : open_batch(s, size);
    const struct record record = {
        .slot = slot, .since_us = s->o.clock.boot_us(s->o.clock.context)};
    batch_add(&s->pool, b, r, &record);
    return b;
}

bool shard_write(struct shard *s, const struct request *request, struct reply_slot *slot)
{
    if (!is_admitted(slot) && !shard_has_room(s))
        return false;
    struct batch *b = propose_add(s, request, slot);
    if (slot != NULL)
        batch_count_arrival(b, slot->owner, s->now_us);
    fetch_for_write(s, request);
    return true;
}

void shard_write_own(struct shard *s, const struct request *request)
{
    propose_add(s, request, NULL);
}

void propose_again(struct shard *s, const struct request *r, struct record *record)
{
    struct batch *b = propose_add(s, r, NULL);
    const uint64_t since_us = s->now_us;
    struct record *own = batch_record(b, b->count - 1);
    record_move(own, record);
    own->since_us = since_us;
    own->is_blocked = false;
}

/* --- out -------------------------------------------------------------------------------------- */

static uint32_t batch_window(const struct shard *s)
{
    const uint64_t round_ms = s->round_us / 1000;
    return (uint32_t)MAX(1, MIN(round_ms, WINDOW_MAX));
}

static bool is_full(const struct batch *b)
{
    return b->closed || b->size >= CLOSE_BYTES || b->count >= CLOSE_REQUESTS;
}

/* Until when the next batch waits for a majority that is late (pace.h). That may be held up by one
 * long entry, and small writes add little to its backlog. So one batch at a time goes beyond the
 * limit, after a pause that grows with its work and with the time that this lasts. */
static uint64_t paced_until_us(const struct shard *s)
{
    if (s->batch_max == 0 || s->next_number <= s->batch_max)
        return 0;
    if (s->sealed_count > 0)
        return NEVER;
    const uint64_t times = PAUSE_TIMES + (s->now_us - s->paced_us) / PAUSE_STEP_US;
    return s->settled_us + MIN(times * s->own_apply_us, s->o.quorum_wait_ms * 1000 / PAUSE_SHARE);
}

static bool may_seal(const struct shard *s)
{
    const struct batch *b = first_unsealed(s);
    if (b == NULL || s->leader == 0 || s->sealed_count >= BATCHES_UNSETTLED_MAX ||
        s->sealed_bytes >= BYTES_UNSETTLED_MAX)
        return false;
    const struct batch *oldest = first_sealed(s);
    if (oldest != NULL && oldest->term < s->term)
        return false; /* it may yet commit, or has to be sealed anew first */
    if (s->now_us < paced_until_us(s) || resume_holds_back(s))
        return false;
    if (is_full(b))
        return true;
    if (lingers(&s->linger, b, s->now_us))
        return false;
    return s->sealed_count < batch_window(s) || s->sealed_requests + b->count < FEW_REQUESTS;
}

static bool mail_block(struct shard *s, const struct batch *b)
{
    const struct consensus_mail mail = {
        .kind = MAIL_BATCH,
        .block = block_ref(b->block),
        .batch = b->number,
        .term = b->term,
        .count = b->count,
    };
    if (shard_mail(s, &mail))
        return true;
    block_unref(b->block);
    return false;
}

/* Gives b its number and mails it; when the mailbox is full nothing has happened. */
static bool seal(struct shard *s, struct batch *b, struct bytes requests)
{
    CHECK(requests.size <= ENTRY_BATCH_MAX);
    b->block = block_new(requests);
    b->fetched = 0;
    b->number = s->next_number;
    b->term = s->term;
    if (!mail_block(s, b)) {
        block_unref(b->block);
        b->block = NULL;
        b->number = b->term = 0;
        return false;
    }
    s->next_number++;
    b->closed = true;
    linger_end(&s->linger, b, s->now_us);
    b->sealed_us = s->now_us;
    b->mailed_us = s->o.clock.boot_us(s->o.clock.context);
    if (b->count > 0)
        phase_note(&s->phases, PHASE_QUEUE, batch_record(b, 0)->since_us, b->mailed_us);
    queue_remove(&b->node);
    queue_push_back(&s->sealed, &b->node);
    s->sealed_count++;
    s->sealed_requests += b->count;
    s->sealed_bytes += requests.size;
    s->batches++;
    s->batched_requests += b->count;
    return true;
}

static bool seal_whole(struct shard *s, struct batch *b)
{
    if (!seal(s, b, buf_bytes(&b->requests)))
        return false;
    batch_bytes_done(&s->pool, b);
    return true;
}

/* The next part of a large request, as a batch of its own; the last one takes the record over. */
static bool seal_part(struct shard *s, struct batch *large)
{
    const struct bytes rest = bytes_from(buf_bytes(&large->requests), large->position);
    const struct bytes piece = bytes_of(rest.data, MIN(rest.size, ENTRY_PIECE_MAX));
    const bool last = piece.size == rest.size;
    uint8_t number[4];
    put_le32(number, large->pieces);
    const struct bytes args[] = {bytes_of(number, sizeof(number)), piece};
    const struct request part = request_part(buf_bytes(&large->requests), args, last);
    buf_reset(&s->scratch);
    request_encode(&s->scratch, &part);

    struct batch *b = batch_new(&s->pool);
    struct record *record = batch_add_record(&s->pool, b);
    record->since_us = batch_record(large, 0)->since_us;
    b->is_part = true;
    if (!seal(s, b, buf_bytes(&s->scratch))) {
        batch_free(&s->pool, b);
        return false;
    }
    large->position += piece.size;
    large->pieces++;
    large->size -= piece.size; /* what is in flight goes over to the part */
    b->size = piece.size;
    if (last) {
        record_move(record, batch_record(large, 0));
        b->due = large->due;
        large->due = NULL;
        b->evicting_bytes = large->evicting_bytes;
        buf_clear(&s->scratch);
        batch_free(&s->pool, large);
    }
    return true;
}

/* Sealed anew, and the mailbox was full. */
static bool mail_due(struct shard *s)
{
    for (struct batch *b = first_sealed(s); b != NULL; b = next_sealed(s, b)) {
        if (b->mail_due && !mail_block(s, b))
            return false;
        b->mail_due = false;
    }
    return true;
}

void propose_close(struct shard *s)
{
    if (queue_is_empty(&s->unsealed) && queue_is_empty(&s->sealed))
        return;
    if (!mail_due(s))
        return;
    while (may_seal(s) && mailbox_room(s->o.outbox) > 0) {
        resume_limit_first(s);
        struct batch *b = first_unsealed(s);
        if (!(b->is_large ? seal_part(s, b) : seal_whole(s, b)))
            return;
    }
}

/* --- the end of a batch ----------------------------------------------------------------------- */

/* It will never be applied (again): lets go of what hangs on it. */
static void drop(struct shard *s, struct batch *b)
{
    if (b->has_expiry)
        expiry_ended(s);
    eviction_ended(s, b->evicting_bytes);
    if (b->due != NULL)
        reads_entry_lost(s, b);
    batch_free(&s->pool, b);
}

static void unseal_count(struct shard *s, const struct batch *b)
{
    CHECK(s->sealed_count > 0);
    CHECK(s->sealed_requests >= b->count);
    CHECK(s->sealed_bytes >= block_bytes(b->block).size);
    s->sealed_count--;
    s->sealed_requests -= b->count;
    s->sealed_bytes -= block_bytes(b->block).size;
}

static void outlived(struct shard *s, uint64_t boot)
{
    if (s->later_boot == 0)
        log_warn("shard", "another life of this node, which its directory does not know, has used "
                 "its numbers", "boot=%" PRIu64 " its_boot=%" PRIu64, s->o.boot, boot);
    s->later_boot = MAX(s->later_boot, boot);
}

/* An entry of this node, by its boot number: the sealed batch that it is, or NULL. An origin's
 * batches are taken in order, without gaps; so what is neither a copy of an earlier one nor the
 * oldest that waits is of another life, from whose directory ours was copied, or the reverse. */
struct batch *propose_applying(struct shard *s, const struct entry_head *head, struct bytes entry)
{
    struct batch *b = first_sealed(s);
    const uint64_t next = b == NULL ? s->next_number : b->number;
    if (head->boot < s->o.boot || (head->boot == s->o.boot && head->batch < next))
        return NULL; /* apply skips a copy */
    if (head->boot == s->o.boot && b != NULL && head->batch == b->number &&
        head->count == b->count &&
        (entry_holds(entry, block_bytes(b->block)) || entry_is_skipped(entry)))
        return b;
    outlived(s, head->boot);
    return NULL;
}

/* Apply knows a later life of this node: what the present one proposes is taken for old. */
void propose_passed_over(struct shard *s, struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        shard_refuse(s, batch_record(b, i), "CLUSTERDOWN another life of this node has used its "
                     "numbers, the request was not executed: try again");
    outlived(s, s->o.boot);
}

/* While its parts come through, a large request makes progress: its time begins anew. */
static void refresh_parts(struct shard *s)
{
    for (struct batch *b = first_sealed(s); b != NULL; b = next_sealed(s, b)) {
        if (!b->is_part)
            return;
        if (b->done == 0)
            batch_record(b, 0)->since_us = s->now_us;
    }
    struct batch *large = first_unsealed(s);
    if (large != NULL && large->is_large && large->pieces > 0)
        batch_record(large, 0)->since_us = s->now_us;
}

static void note_round(struct shard *s, const struct batch *b)
{
    const uint64_t round_us = s->now_us - MIN(s->now_us, b->sealed_us);
    s->round_us = s->round_us == 0 ? round_us : (3 * s->round_us + round_us) / 4;
    /* Alone a batch costs one sync: not worth more than the clients' next requests side by side. */
    linger_begin(&s->linger, b, first_unsealed(s), s->now_us, s->voters == 1 ? 1 : 2);
    s->reads_then[0] = s->reads_then[1];
    s->reads_then[1] = s->reads;
}

uint64_t shard_nap_us(const struct shard *s)
{
    const struct linger *l = &s->linger;
    const struct batch *b = first_unsealed(s);
    const uint32_t here = b == NULL ? 0 : b->count;
    const bool reads = s->read_open != NULL || s->read_round != NULL ||
                       s->reads != s->reads_then[0]; /* those want their answers at once */
    if (reads || s->sealed_count > 0)
        return 0;
    if (s->now_us >= l->until_us || here + NAP_FEW > l->count || l->arrivals < NAP_FEW)
        return 0;
    return MIN(NAP_US_MAX, (uint64_t)(l->count - here) * l->pace_ns / 1000);
}

uint64_t shard_round_end_us(const struct shard *s)
{
    if (s->sealed_count == 0 || batch_window(s) > 1 || s->sealed_requests < FEW_REQUESTS)
        return 0;
    if (s->sealed_bytes >= CLOSE_BYTES / 4 || s->sealed_requests >= CLOSE_REQUESTS / 4)
        return 0; /* a few such clients fill a batch, which goes at once */
    return first_sealed(s)->sealed_us + ROUND_US_MAX;
}

void propose_settle(struct shard *s, struct batch *b)
{
    CHECK(b == first_sealed(s));
    queue_remove(&b->node);
    unseal_count(s, b);
    s->settled_number = b->number;
    s->settled_us = s->now_us;
    s->stalled = false;
    note_round(s, b);
    if (b->is_part)
        refresh_parts(s);
    if (b->has_expiry)
        expiry_ended(s);
    eviction_ended(s, b->evicting_bytes);
    if (b->due != NULL)
        reads_entry_applied(s, b);
    batch_free(&s->pool, b);
}

/* What our row in the snapshot says was executed: with what reply, nobody here knows. The others
 * are judged by the term of its last entry like any (§3.1 step 11). */
void propose_installed(struct shard *s)
{
    uint64_t boot, batch;
    if (!machine_origin(s->machine, s->o.self, &boot, &batch) || boot < s->o.boot)
        return;
    if (boot > s->o.boot || batch >= s->next_number) {
        outlived(s, boot);
        return;
    }
    const bool is_stopped = machine_origin_is_stopped(s->machine, s->o.self);
    const char *const text = is_stopped ? INSTALLED_TEXT "may or may not have been executed"
                                        : INSTALLED_TEXT "was executed, its reply is lost";
    struct batch *b;
    while ((b = first_sealed(s)) != NULL && b->number <= batch) {
        for (uint32_t i = 0; i < b->count; i++)
            shard_refuse(s, batch_record(b, i), text);
        if (is_stopped && b->due != NULL)
            reads_entry_lost(s, b);
        propose_settle(s, b);
    }
}

void propose_seal_anew(struct shard *s)
{
    const struct batch *oldest = first_sealed(s);
    if (oldest == NULL || oldest->term >= s->applied_term)
        return;
    const uint64_t old_term = oldest->term;
    struct batch *next = NULL;
    for (struct batch *b = first_sealed(s); b != NULL; b = next) {
        next = next_sealed(s, b);
        CHECK(b->term == old_term); /* nothing is sealed while an older term is unsettled */
        if (b->done == b->count) { /* all were told that nobody knows: let it be not executed */
            queue_remove(&b->node);
            unseal_count(s, b);
            drop(s, b);
            continue;
        }
        b->term = s->term;
        b->sealed_us = s->now_us;
        b->mail_due = true;
    }
}

/* --- time is over ----------------------------------------------------------------------------- */

/* Who stands in a queue that moves is not told that there is no majority, however slow the disks:
 * the time of all begins anew with each batch that is settled. */
static uint64_t deadline(const struct shard *s, const struct record *record)
{
    return shard_deadline(s, MAX(record->since_us, s->settled_us));
}

static void refuse_all(struct shard *s, struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        shard_time_out(s, batch_record(b, i),
                       "CLUSTERDOWN no majority of the cluster took the request", "not executed");
    batch_free(&s->pool, b);
}

/* From the front of what was never mailed: the requests leave, then their clients are told. */
static void withdraw(struct shard *s)
{
    struct batch *b;
    while ((b = first_unsealed(s)) != NULL) {
        uint32_t count = 0;
        while (count < b->count && deadline(s, batch_record(b, count)) <= s->now_us)
            count++;
        if (count == 0)
            return;
        struct batch *gone = batch_new(&s->pool);
        const bool all = count == b->count;
        batch_take_front(&s->pool, b, count, gone);
        if (all) {
            queue_remove(&b->node);
            drop(s, b);
        }
        refuse_all(s, gone);
        s->stalled = true;
    }
}

/* Mailed once, in whatever term: nobody knows. The batch stays until it is settled or cannot be. */
static void give_up(struct shard *s)
{
    const char *const what = backlog_exists(s)
                                 ? "UNCERTAIN this node is behind and did not come to the request"
                                 : "UNCERTAIN no majority of the cluster confirmed the request";
    for (struct batch *b = first_sealed(s); b != NULL; b = next_sealed(s, b)) {
        while (b->done < b->count && deadline(s, batch_record(b, b->done)) <= s->now_us) {
            s->stalled = true;
            shard_time_out(s, batch_record(b, b->done++), what,
                           "may or may not have been executed");
        }
        if (b->done < b->count)
            return;
    }
}

void propose_timeouts(struct shard *s)
{
    withdraw(s);
    give_up(s);
}

uint64_t propose_due_us(const struct shard *s)
{
    uint64_t due_us = NEVER;
    const struct batch *b = first_unsealed(s);
    if (b != NULL) {
        due_us = deadline(s, batch_record(b, 0));
        if (s->leader != 0 && s->now_us < s->linger.until_us)
            due_us = MIN(due_us, s->linger.until_us);
        const uint64_t paced_us = paced_until_us(s);
        if (s->now_us < paced_us)
            due_us = MIN(due_us, paced_us);
        if (may_seal(s))
            due_us = MIN(due_us, s->now_us + 1000); /* consensus' mailbox was full */
    }
    for (b = first_sealed(s); b != NULL; b = next_sealed(s, b)) {
        if (b->mail_due)
            due_us = MIN(due_us, s->now_us + 1000);
        if (b->done < b->count)
            return MIN(due_us, deadline(s, batch_record(b, b->done)));
    }
    return due_us;
}

void propose_free_all(struct shard *s)
{
    struct batch *b;
    while ((b = first_unsealed(s)) != NULL || (b = first_sealed(s)) != NULL) {
        batch_free(&s->read_pool, b->due);
        b->due = NULL;
        batch_free(&s->pool, b);
    }
    buf_clear(&s->scratch);
}
