/* apply_loop.c -- committed entries, a slice per turn, and the replies of those that are ours.
 *
 * Entries come in order. One at or below the applied index is a copy (consensus mails anew from
 * where it believes us to be); one beyond the next means that something between the two halves was
 * lost, which nothing here can mend. */

#include "node/shard_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/disk.h"
#include "raft/types.h"

#define APPLY_REQUESTS_PER_TURN 8192
#define APPLY_BUDGET_US 5000
#define AHEAD_ROWS 1024 /* of entries, under way: with so many no further entry is looked at */
#define AHEAD_ENTRIES 1024

static struct committed *committed_at(const struct shard *s, size_t n)
{
    return &s->committed[(s->committed_first + n) % COMMITTED_MAX];
}

/* The rows of a backlog are asked for as the readers get on: all at once would be more than may be
 * under way, and be evicted before their turn. */
static void look_ahead(struct shard *s)
{
    const size_t count = MIN(s->committed_count, AHEAD_ENTRIES);
    while (s->committed_seen < count && fetch_entry_rows(s) < AHEAD_ROWS) {
        struct committed *entry = committed_at(s, s->committed_seen++);
        if (entry->passes == 0)
            fetch_for_entry(s, entry);
    }
}

void apply_take(struct shard *s, const struct shard_mail *mail)
{
    CHECK(s->committed_count < COMMITTED_MAX);
    *committed_at(s, s->committed_count++) = (struct committed){
        .index = mail->index, .term = mail->term, .kind = mail->entry_kind, .block = mail->block,
        .may_lack_rows = true};
    look_ahead(s);
}

static struct committed take_first(struct shard *s)
{
    const struct committed entry = s->committed[s->committed_first];
    s->committed_first = (s->committed_first + 1) % COMMITTED_MAX;
    s->committed_count--;
    s->committed_seen -= s->committed_seen > 0;
    return entry;
}

/* The batch that waits for this entry, or NULL; *count: its requests. */
static struct batch *batch_of(struct shard *s, const struct machine_entry *entry, uint32_t *count)
{
    struct entry_head head;
    *count = 0;
    if (entry->kind != RAFT_DATA || !entry_peek(entry->payload, &head))
        return NULL;
    *count = head.count;
    return head.origin == s->o.self ? propose_applying(s, &head, entry->payload) : NULL;
}

/* To be compared with the other nodes'. With a full mailbox it is left out: others follow. */
static void tell_digest(struct shard *s)
{
    const struct consensus_mail mail = {
        .kind = MAIL_DIGEST, .index = s->applied_index, .id = keyspace_digest(s->keyspace)};
    const bool sent = shard_mail(s, &mail);
    (void)sent;
}

/* --- the entry in hand ------------------------------------------------------------------------ */

/* The file apply.mark holds the number of the entry in hand, or 0: a process that is killed, as for
 * want of memory, has no last words, and an entry that ends it once ends it at every start. Kept
 * from the start on until the node is ready; what ends it later ends it in this time next. */
void apply_mark_open(struct shard *s)
{
    char path[DISK_PATH_MAX];
    struct error e;
    if (s->o.dir == NULL || disk_join(path, s->o.dir, "apply.mark", &e) != STATUS_OK)
        return;
    if (disk_mark_open(s->o.disk, path, &s->apply_mark, &e) != STATUS_OK) {
        s->apply_mark = NULL; /* as on a full disk: nothing but these words hangs on it */
        return;
    }
    s->ended_in = disk_mark_get(s->apply_mark);
    if (s->ended_in != 0)
        log_error("shard", "the last start ended while an entry was applied",
                  "index=%" PRIu64 " if_again=\"avow-check skip %s %" PRIu64 "\"", s->ended_in,
                  s->o.dir, s->ended_in);
}

void apply_mark_close(struct shard *s)
{
    if (s->apply_mark == NULL)
        return;
    disk_mark_set(s->apply_mark, 0);
    disk_mark_close(s->apply_mark);
    s->apply_mark = NULL;
    s->ended_in = 0;
}

static void apply_mark_set(struct shard *s, uint64_t index)
{
    if (s->apply_mark != NULL)
        disk_mark_set(s->apply_mark, index);
}

/* Returns how many requests it held. */
static uint32_t apply_one(struct shard *s, const struct committed *committed)
{
    const struct machine_entry entry = {
        .index = committed->index,
        .term = committed->term,
        .kind = committed->kind,
        .payload = committed->block == NULL ? BYTES_NONE : block_bytes(committed->block),
    };
    uint32_t count;
    struct batch *b = batch_of(s, &entry, &count);
    const size_t unflushed_before = cache_unflushed_bytes(s->cache);
    s->applying = b;
    panic_note("while it applied entry", entry.index);
    apply_mark_set(s, entry.index);
    const uint32_t left_out = machine_apply(s->machine, &entry);
    panic_note(NULL, 0);
    s->applying = NULL;

    CHECK(committed->term >= s->applied_term);
    s->applied_index = committed->index;
    s->applied_term = committed->term;
    s->term = MAX(s->term, committed->term);
    /* Also at the first entry of each term: after a start of all nodes a difference is found before
     * it spreads, as where an entry was skipped on some of them. */
    if (s->applied_index % s->o.digest_every == 0 || entry.kind == RAFT_NOOP)
        tell_digest(s);
    s->log_bytes += entry.payload.size;
    s->quiet_bytes += entry.payload.size;
    const uint64_t duplicates = machine_duplicates(s->machine);
    if (b != NULL && duplicates != s->duplicates)
        propose_passed_over(s, b);
    if (b != NULL) {
        s->phases.since_us = b->count > 0 ? batch_record(b, 0)->since_us : b->mailed_us;
        s->phases.mailed_us = b->mailed_us;
        room_charge(s, unflushed_before);
        resume_applied(s, b, left_out);
        propose_settle(s, b);
    }
    if (duplicates != s->duplicates) {
        log_warn("shard", "skipped a batch that was applied before", "index=%" PRIu64,
                 committed->index);
        s->duplicates = duplicates;
    }
    return count;
}

/* The entry that was applied just now took so long; told by LATENCY if it deleted what is due. */
static void note_expiry(struct shard *s, uint64_t took_us)
{
    const uint64_t expiries = machine_expiries(s->machine);
    if (expiries != s->expiries)
        s->expiry_worst_us = MAX(s->expiry_worst_us, took_us);
    s->expiries = expiries;
}

/* A batch of ours was, or is as good as, answered. */
static void note_phases(struct shard *s, uint64_t began_us, uint64_t ended_us)
{
    if (s->phases.mailed_us == 0)
        return;
    phase_note(&s->phases, PHASE_REPLICATE, s->phases.mailed_us, began_us);
    phase_note(&s->phases, PHASE_APPLY, began_us, ended_us);
    phase_note(&s->phases, PHASE_WRITE, s->phases.since_us, ended_us);
    s->phases.mailed_us = 0;
    s->own_apply_us = ended_us - began_us;
}

bool apply_is_due(const struct shard *s)
{
    return s->committed_count > 0 && s->committed[s->committed_first].missing_rows == 0 &&
           !cache_is_full(s->cache) && !eviction_holds_apply(s);
}

/* The rows that were fetched for the next entry may tell of others: those of elements. */
static bool lacks_rows(struct shard *s)
{
    struct committed *next = &s->committed[s->committed_first];
    if (next->may_lack_rows && next->missing_rows == 0)
        fetch_for_entry(s, next);
    return next->missing_rows > 0;
}

void apply_loop_run(struct shard *s, uint64_t reads_us)
{
    const uint64_t end_us = s->now_us + MAX(APPLY_BUDGET_US, 2 * reads_us);
    /* Without a cache every row presses: then a flush follows the whole turn (§6.3), not each
     * entry, or a node that has to catch up would wait for a flush per entry. */
    const bool by_turn = s->o.cache_bytes == 0;
    uint32_t requests = 0;
    look_ahead(s);
    if (!apply_is_due(s))
        return;
    uint64_t began_us = s->o.clock.boot_us(s->o.clock.context);
    while (s->committed_count > 0 && (by_turn || apply_is_due(s)) &&
           requests < APPLY_REQUESTS_PER_TURN && !lacks_rows(s)) {
        const struct committed entry = take_first(s);
        s->phases.began_us = began_us;
        if (entry.index > s->applied_index) {
            if (entry.index != s->applied_index + 1)
                panic("entry %" PRIu64 " came after %" PRIu64, entry.index, s->applied_index);
            requests += 1 + apply_one(s, &entry);
            if (s->relay.held_count > 0) /* before the effects of what follows */
                relay_deliver(s);
        }
        block_unref(entry.block);
        const uint64_t now_us = s->o.clock.boot_us(s->o.clock.context);
        s->apply_us += now_us - began_us;
        note_expiry(s, now_us - began_us);
        note_phases(s, began_us, now_us);
        began_us = now_us;
        if (now_us >= end_us)
            break;
    }
    apply_mark_set(s, 0);
}

void apply_free_all(struct shard *s)
{
    while (s->committed_count > 0)
        block_unref(take_first(s).block);
}

/* --- what the machine asks of its host ------------------------------------------------------- */

static bool reply_begin(void *context, uint64_t batch, uint32_t ordinal, struct reply *reply,
                        void **client)
{
    struct shard *s = context;
    const struct batch *b = s->applying;
    if (b == NULL)
        return false;
    CHECK(b->number == batch);
    struct record *record = batch_record(b, ordinal - 1);
    if (record->slot == NULL)
        return false;
    s->work_before = cache_store_work(s->cache);
    s->o.host->reply_begin(s->o.context, record->slot, reply, client);
    return true;
}

static void reply_end(void *context, uint64_t batch, uint32_t ordinal, const struct reply *reply,
                      const struct command *command)
{
    struct shard *s = context;
    CHECK(s->applying->number == batch);
    struct record *record = batch_record(s->applying, ordinal - 1);
    struct reply_slot *slot = record->slot;
    if (slot == NULL) /* forgotten while it ran */
        return;
    record->slot = NULL;
    slot->record = NULL;
    slot->store_work = cache_store_work(s->cache) - s->work_before;
    s->backlog.answered_us = s->now_us;
    s->o.host->reply_end(s->o.context, slot, reply, command);
}

static uint64_t long_rows(void *context, uint32_t ordinal)
{
    const struct shard *s = context;
    return long_reads_rows(s, batch_record(s->applying, ordinal - 1)->slot, false);
}

static void is_long(void *context, uint32_t ordinal, struct long_read *read)
{
    struct shard *s = context;
    struct record *record = batch_record(s->applying, ordinal - 1);
    if (record->slot != NULL)
        record->slot->store_work = long_read_work(read);
    long_reads_begin(s, read, record, NULL, false);
}

void apply_host(const struct exec_host *exec, struct machine_host *host)
{
    *host = (struct machine_host){
        .reply_begin = reply_begin,
        .reply_end = reply_end,
        .long_rows = long_rows,
        .is_long = is_long,
        .exec = *exec,
    };
    blocked_host(host);
}
