/* shard.c -- the turn of the data half, how it begins and ends, and what others ask. */

#include "node/shard_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mailbox.h"
#include "base/panic.h"
#include "keyspace/evict.h"
#include "kv/state_store.h"
#include "raft/types.h"

#define MAILS_AT_ONCE 64
#define MAILS_PER_TURN 4096
#define QUIET_ENTRIES_MAX 256 /* applied without waking consensus: well below UNAPPLIED_MAX */
#define QUIET_BYTES_MAX ((size_t)1 << 20)

#define SLOW_TURNS 10 /* a turn is slow if so many fill quorum-wait-ms; a request needs fewer */
#define QUORUM_WAIT_MS 5000
#define FLUSH_LOG_BYTES ((uint64_t)256 << 20)
#define FLUSH_INTERVAL_MS 60000

/* --- life ------------------------------------------------------------------------------------- */

static struct shard *shard_new(const struct shard_options *options)
{
    struct shard *s = xcalloc(1, sizeof(*s));
    s->o = *options;
    if (s->o.digest_every == 0)
        s->o.digest_every = DIGEST_EVERY;
    s->o.quorum_wait_ms = options->quorum_wait_ms == 0 ? QUORUM_WAIT_MS : options->quorum_wait_ms;
    if (s->o.flush_log_bytes == 0)
        s->o.flush_log_bytes = FLUSH_LOG_BYTES;
    if (s->o.flush_interval_ms == 0)
        s->o.flush_interval_ms = FLUSH_INTERVAL_MS;
    s->now_us = s->o.clock.boot_us(s->o.clock.context);
    arena_init(&s->arena);
    batch_pool_init(&s->pool);
    batch_pool_init(&s->read_pool);
    queue_init(&s->unsealed);
    queue_init(&s->sealed);
    queue_init(&s->read_ready);
    queue_init(&s->read_again);
    queue_init(&s->cold);
    queue_init(&s->cold_ready);
    for (int kind = 0; kind < LONG_KINDS; kind++) {
        queue_init(&s->cold_for_room[kind]);
        queue_init(&s->paced[kind]);
    }
    queue_init(&s->long_reads);
    queue_init(&s->rehearsals.busy);
    queue_init(&s->preparations.all);
    fetch_open(s);
    queue_init(&s->blocked);
    heap_init(&s->blocked_due);
    s->committed = xcalloc(COMMITTED_MAX, sizeof(*s->committed));
    relay_open(s);
    s->evictor = evictor_new();
    s->eviction_at_us = NEVER;
    s->next_number = 1;
    s->next_read_id = 1;
    s->room.pressed_us = NEVER;
    return s;
}

enum status shard_open(const struct shard_options *options, struct shard **shard, struct error *e)
{
    struct kv *kv = state_store_kv(options->store);
    if (kv == NULL)
        return fail(e, STATUS_CLOSED, "the state store has no state: open it anew");
    struct shard *s = shard_new(options);
    s->cache = cache_new(kv, options->cache_bytes);
    s->keyspace = keyspace_open(s->cache, options->hash_key);
    const enum status status = machine_check(s->keyspace, options->level_max, e);
    if (status != STATUS_OK) {
        shard_close(s);
        return status;
    }
    apply_host(&options->host->exec, &s->machine_host);
    const struct machine_options machine = {
        .keyspace = s->keyspace,
        .self = options->self,
        .boot = options->boot,
        .host = &s->machine_host,
        .context = s,
        .exec_context = options->context,
        .local_seed = options->seed,
        .level_max = options->level_max,
    };
    s->machine = machine_new(&machine);
    const struct applied applied = keyspace_applied(s->keyspace);
    s->applied_index = s->woken_index = applied.index;
    s->applied_term = s->term = applied.term;
    flush_open(s);
    read_ahead_open(s);
    apply_mark_open(s);
    uint64_t boot, batch;
    if (machine_origin(s->machine, options->self, &boot, &batch) && boot >= options->boot)
        s->later_boot = boot;
    *shard = s;
    return STATUS_OK;
}

/* Mails carry references; what they would have said interests nobody now. */
static void drain(struct shard *s)
{
    struct shard_mail mail;
    while (mailbox_receive(s->o.inbox, &mail, 1) > 0)
        block_unref(mail.block);
}

void shard_close(struct shard *s)
{
    if (s == NULL)
        return;
    drain(s);
    apply_mark_close(s);
    flush_abandon(s);
    apply_free_all(s);
    propose_free_all(s);
    reads_free_all(s);
    long_reads_free_all(s);
    grave_survey_clear(&s->purge.survey);
    cold_free_all(s);
    fetch_free_all(s);
    rehearse_free_all(s);
    read_ahead_free_all(s);
    warm_slice_clear(&s->warming.slice);
    prepare_free_all(s);
    blocked_free_all(s);
    relay_free_all(s);
    batch_pool_clear(&s->pool);
    batch_pool_clear(&s->read_pool);
    evictor_free(s->evictor);
    machine_free(s->machine);
    keyspace_close(s->keyspace);
    cache_free(s->cache);
    arena_clear(&s->arena);
    free(s->committed);
    free(s);
}

/* --- shared ----------------------------------------------------------------------------------- */

bool shard_mail(struct shard *s, const struct consensus_mail *mail)
{
    return mailbox_send(s->o.outbox, mail);
}

void shard_set_impatient(struct shard *s, bool is_impatient)
{
    s->is_impatient = is_impatient;
}

/* Not while there are entries to apply: they may hold the answers. */
static bool waits_for_nothing(const struct shard *s)
{
    return (s->service == SERVICE_REMOVED || (s->is_impatient && s->leader == 0)) &&
           s->committed_count == 0;
}

uint64_t shard_deadline(const struct shard *s, uint64_t since_us)
{
    return waits_for_nothing(s) ? 0 : MAX(since_us, s->slow_until_us) + s->o.quorum_wait_ms * 1000;
}

void shard_time_out(struct shard *s, struct record *record, const char *what, const char *outcome)
{
    char error[160];
    if (waits_for_nothing(s))
        snprintf(error, sizeof(error), "%s, %s: use another node", what, outcome);
    else
        snprintf(error, sizeof(error), "%s within %" PRIu64 " ms, %s", what, s->o.quorum_wait_ms,
                 outcome);
    shard_refuse(s, record, error);
}

void shard_refuse(struct shard *s, struct record *record, const char *error)
{
    struct reply_slot *slot = record->slot;
    if (slot == NULL)
        return;
    record->slot = NULL;
    slot->record = NULL;
    struct exec x = {.reply = {.protocol = 2}};
    s->o.host->reply_begin(s->o.context, slot, &x.reply, &x.client);
    reply_error(&x, error);
    s->o.host->reply_end(s->o.context, slot, &x.reply, NULL);
}

void shard_forget(struct shard *s, struct reply_slot *slot)
{
    struct record *record = slot->record;
    if (record == NULL)
        return;
    CHECK(record->slot == slot);
    record->slot = NULL;
    slot->record = NULL;
    long_reads_forgotten(s, record);
    cold_forgotten(s, slot->owner);
    if (record->is_blocked)
        blocked_forgotten(s, record);
}

/* --- mails ------------------------------------------------------------------------------------ */

static void take_status(struct shard *s, const struct shard_mail *mail)
{
    const bool changed = mail->leader != s->leader || mail->term != s->status_term;
    s->leader = mail->leader;
    s->role = mail->role;
    s->space = mail->space;
    s->space_own = mail->space_own;
    s->space_leader = mail->space_leader;
    s->service = mail->service;
    s->voters = mail->voters;
    s->paced_us = s->batch_max == 0 ? s->now_us : s->paced_us;
    s->batch_max = mail->batch_max;
    s->backlog.majority = mail->index;
    s->relay.is_jammed = mail->is_relay_jammed;
    s->status_term = mail->term;
    s->term = MAX(s->term, mail->term);
    if (changed)
        reads_leader_changed(s);
    s->o.host->status(s->o.context, mail);
}

static void take_mail(struct shard *s, const struct shard_mail *mail)
{
    switch (mail->kind) {
    case MAIL_COMMITTED:
        apply_take(s, mail);
        return;
    case MAIL_INSTALL:
        install_take(s, mail);
        return;
    case MAIL_FLUSH:
        s->flush_to = MAX(s->flush_to, mail->index);
        return;
    case MAIL_READ_INDEX:
        reads_answer(s, mail);
        return;
    case MAIL_STATUS:
        take_status(s, mail);
        return;
    case MAIL_SILENT:
        blocked_silent(s, mail->node);
        return;
    case MAIL_RELAYED:
        relay_take(s, mail);
        return;
    case MAIL_TO_PREPARE:
        prepare_take(s, mail);
        return;
    case MAIL_PEER:
        relay_peer_mail(s, mail);
        return;
    case MAIL_ADMIN_DONE:
        s->o.host->admin_done(s->o.context, mail->admin);
        return;
    case MAIL_STOPPED:
        s->o.host->stopped(s->o.context);
        return;
    }
    panic("unknown mail %d", (int)mail->kind);
}

static void take_mails(struct shard *s)
{
    struct shard_mail mails[MAILS_AT_ONCE];
    for (size_t taken = 0; taken < MAILS_PER_TURN; ) {
        const size_t room = COMMITTED_MAX - s->committed_count;
        const size_t count = mailbox_receive(s->o.inbox, mails, MIN(room, MAILS_AT_ONCE));
        if (count == 0)
            return;
        for (size_t i = 0; i < count; i++)
            take_mail(s, &mails[i]);
        taken += count;
    }
}

/* Consensus needs the applied index to make room for more, which it has plenty of: it is woken for
 * it only now and then, and finds it at its next turn, a tick away at most. */
static bool mail_applied(struct shard *s)
{
    const struct consensus_mail mail = {
        .kind = MAIL_APPLIED, .index = s->applied_index, .batch = s->settled_number,
        .unflushed_bytes = cache_unflushed_bytes(s->cache), .ok = s->backlog.is_behind};
    if (s->applied_index - s->woken_index < QUIET_ENTRIES_MAX && s->quiet_bytes < QUIET_BYTES_MAX)
        return mailbox_leave(s->o.outbox, &mail);
    if (!shard_mail(s, &mail))
        return false;
    s->woken_index = s->applied_index;
    s->quiet_bytes = 0;
    return true;
}

static void tell_applied(struct shard *s)
{
    if (s->applied_index == s->told_index && s->settled_number == s->told_number &&
        s->backlog.is_behind == s->backlog.told_behind)
        return;
    if (!mail_applied(s))
        return;
    s->told_index = s->applied_index;
    s->told_number = s->settled_number;
    s->backlog.told_behind = s->backlog.is_behind;
}

void shard_listen(struct shard *s, bool listens)
{
    s->listens = listens;
}

/* The leader tells us of commits at once, then. */
static void tell_listens(struct shard *s)
{
    const bool listens = s->listens || !queue_is_empty(&s->blocked);
    const struct consensus_mail mail = {.kind = MAIL_LISTEN, .ok = listens};
    if (listens == s->told_listens)
        return;
    if (listens ? shard_mail(s, &mail) : mailbox_leave(s->o.outbox, &mail))
        s->told_listens = listens;
}

static void tell_stop(struct shard *s)
{
    const struct consensus_mail mail = {.kind = MAIL_STOP};
    if (s->stop_due)
        s->stop_due = !shard_mail(s, &mail);
}

bool shard_admin(struct shard *s, struct admin *admin)
{
    const struct consensus_mail mail = {.kind = MAIL_ADMIN, .admin = admin};
    return shard_mail(s, &mail);
}

void shard_stop(struct shard *s)
{
    s->stop_due = s->is_stopping = true;
    tell_stop(s);
}

/* --- turn ------------------------------------------------------------------------------------- */

static uint64_t due_us(const struct shard *s)
{
    if (apply_is_due(s) || long_reads_are_due(s))
        return 0;
    if (s->committed_count < COMMITTED_MAX && mailbox_count(s->o.inbox) > 0)
        return 0;
    uint64_t due = MIN(propose_due_us(s), reads_due_us(s));
    due = MIN(due, MIN(expiry_due_us(s), flush_due_us(s)));
    due = MIN(due, MIN(blocked_due_us(s), s->eviction_at_us));
    due = MIN(due, MIN(purge_due_us(s), shrink_due_us(s)));
    due = MIN(due, MIN(prepare_due_us(s), warming_due_us(s)));
    if (!s->contacted && s->leader != 0)
        due = MIN(due, s->contact_retry_us);
    if (s->stop_due || s->install.step == INSTALL_TELL || s->told_index != s->applied_index ||
        s->told_number != s->settled_number || s->relay.out.size > 0)
        due = MIN(due, s->now_us + 1000); /* consensus' mailbox was full */
    return due;
}

/* So far. */
static uint64_t turn_us(const struct shard *s)
{
    return s->o.clock.boot_us(s->o.clock.context) - s->now_us;
}

/* Commands have run in this turn. A node that is behind gives its requests up in time; so does one
 * whose reads are confirmed while nothing is committed. */
static void note_slow_commands(struct shard *s, bool has_applied)
{
    const uint64_t took_us = turn_us(s);
    if (has_applied || queue_is_empty(&s->sealed))
        s->slow_turns = 0;
    if (took_us >= s->o.quorum_wait_ms * 1000 / SLOW_TURNS && !s->backlog.is_behind &&
        s->slow_turns++ < SLOW_TURNS)
        s->slow_until_us = s->now_us + took_us;
}

uint64_t shard_turn(struct shard *s)
{
    s->now_us = s->o.clock.boot_us(s->o.clock.context);
    relay_flush(s); /* stamped with what was applied when it was said */
    take_mails(s);
    reads_contact(s);
    relay_deliver(s);
    room_turn(s); /* before apply takes what a flush has made */
    propose_timeouts(s);
    reads_timeouts(s);
    expiry_turn(s);
    blocked_turn(s);
    propose_seal_anew(s);
    propose_close(s);
    reads_close(s);
    long_reads_turn(s); /* before reads take the room */

    const uint64_t applied_before = s->applied_index;
    /* What may run on the state as it is need not wait for what came later. */
    bool has_read = reads_run(s);
    const uint64_t reads_us = has_read && s->committed_count > 0 ? turn_us(s) : 0;
    purge_before_apply(s);
    apply_loop_run(s, reads_us);
    install_turn(s);
    backlog_turn(s);
    has_read |= reads_run(s);
    eviction_turn(s);
    if (s->applied_index != applied_before) { /* that may have opened the window, or the term */
        s->purging = true;
        propose_seal_anew(s);
        propose_close(s);
    }
    s->ready = s->ready || (s->contacted && s->applied_index >= s->contact_index);
    if (s->ready)
        apply_mark_close(s);
    reads_close(s); /* what came in while replies were made */
    prepare_turn(s);
    purge_turn(s);
    tell_applied(s);
    tell_listens(s);
    tell_stop(s);
    relay_flush(s);
    relay_tell_taken(s);
    flush_turn(s);
    shrink_turn(s);
    warming_turn(s);
    keyspace_turn(s->keyspace);
    s->fetches.turn_bytes = 0;
    if (has_read || s->applied_index != applied_before)
        note_slow_commands(s, s->applied_index != applied_before);
    arena_reset(&s->arena);
    return due_us(s);
}

bool shard_is_awaited(const struct shard *s)
{
    return requests_in_flight(s) > 0 || !queue_is_empty(&s->blocked) || s->listens ||
           s->relay.held_count > 0 ||
           s->flush_to > s->durable_index || s->install.step != INSTALL_NONE || !s->ready;
}

/* --- for INFO and the like -------------------------------------------------------------------- */

void shard_status(const struct shard *s, struct shard_status *status)
{
    *status = (struct shard_status){
        .applied_index = s->applied_index,
        .applied_term = s->applied_term,
        .clock_ms = keyspace_applied(s->keyspace).clock_ms,
        .durable_applied = s->durable_index,
        .digest = keyspace_digest(s->keyspace),
        .leader = s->leader,
        .term = s->term,
        .role = s->role,
        .space = s->space,
        .space_own = s->space_own,
        .space_leader = s->space_leader,
        .voters = s->voters,
        .is_alone = s->voters == 1,
        .is_behind = s->backlog.is_behind,
        .is_stalled = s->stalled,
        .is_relay_jammed = s->relay.is_jammed,
        .service = s->service,
        .level = machine_level(s->machine),
        .ready = s->ready,
        .ended_in = s->ended_in,
        .room = shard_room(s),
        .requests_in_flight = requests_in_flight(s),
        .bytes_in_flight = s->pool.bytes + s->read_pool.bytes,
        .batches = s->batches,
        .batched_requests = s->batched_requests,
        .resumptions = s->resumptions,
        .made_bytes = machine_made_bytes(s->machine),
        .reads = s->reads,
        .read_rounds = s->read_rounds,
        .long_reads = s->long_begun,
        .long_reads_running = s->long_count,
        .duplicates = s->duplicates,
        .flushes = s->flushes,
        .installs = s->installs,
        .last_flush_ms = s->last_flush_ms,
        .flush_running = s->flush.cut != NULL,
        .flush_failed = s->now_us < s->flush_retry_us,
    };
}

bool shard_times(const struct shard *s, struct shard_times *times)
{
    if (s->applying == NULL)
        return false;
    const struct batch *b = s->applying;
    *times = (struct shard_times){.since_us = b->count > 0 ? batch_record(b, 0)->since_us
                                                           : b->mailed_us,
                                  .mailed_us = b->mailed_us,
                                  .committed_us = s->phases.began_us,
                                  .index = s->applied_index + 1};
    return true;
}

const struct histogram *shard_phase(const struct shard *s, enum phase phase)
{
    return &s->phases.of[phase];
}

uint64_t shard_take_phase_us(struct shard *s, enum phase phase)
{
    const uint64_t worst_us = s->phases.worst_us[phase];
    s->phases.worst_us[phase] = 0;
    return worst_us;
}

uint64_t shard_take_expiry_us(struct shard *s)
{
    const uint64_t worst_us = s->expiry_worst_us;
    s->expiry_worst_us = 0;
    return worst_us;
}

uint64_t shard_later_boot(const struct shard *s)
{
    return s->later_boot;
}

struct keyspace *shard_keyspace(struct shard *s)
{
    return s->keyspace;
}

struct machine *shard_machine(struct shard *s)
{
    return s->machine;
}
