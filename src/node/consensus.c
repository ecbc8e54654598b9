/* consensus.c -- the turn of the consensus half.
 *
 *   turn:  mails -> frames -> ticks -> batches, rounds, admin -> flush -> committed entries, status
 *
 * Everything that comes from outside was only noted before (mailbox, inbound frames, done fetches);
 * the turn feeds it to the core and carries out what the core says. */

#include "node/consensus_internal.h"

#include "base/mailbox.h"
#include "base/panic.h"
#include "node/raft_trace.h"

#define MAILS_PER_TURN 256
#define TICKS_PER_TURN 4 /* a loop that stood still does not campaign for what it slept through */

void core_record(struct consensus *c)
{
    c->o.trace.record(c->o.trace.context, buf_bytes(&c->trace));
    buf_reset(&c->trace);
}

enum status core_step(struct consensus *c, const struct raft_input *input, raft_index *first)
{
    raft_index index;
    const enum status status = raft_step(c->raft, input, &index);
    if (first != NULL)
        *first = index;
    if (c->o.trace.record != NULL) {
        raft_trace_input(&c->trace, input, status, index);
        core_record(c);
    }
    return status;
}

const struct raft_output *core_flush(struct consensus *c)
{
    const struct raft_output *out = raft_flush(c->raft);
    if (c->o.trace.record != NULL) {
        raft_trace_flush(&c->trace, out);
        core_record(c);
    }
    return out;
}

void step_quietly(struct consensus *c, const struct raft_input *input)
{
    const enum status status = core_step(c, input, NULL);
    (void)status; /* the caller has nothing to do about a refusal */
}

/* --- mails ------------------------------------------------------------------------------------ */

static void mail_applied(struct consensus *c, const struct consensus_mail *mail)
{
    forward_settled(c, mail->batch);
    c->is_behind = mail->ok;
    if (snapshot_is_installing(c))
        return; /* the core learns it with the rest */
    step_quietly(c, &(struct raft_input){.type = RAFT_APPLIED, .index = mail->index});
    deliver_applied(c, mail->index);
}

static void take_mail(struct consensus *c, struct consensus_mail *mail)
{
    switch (mail->kind) {
    case MAIL_BATCH:
        forward_mail(c, mail);
        return;
    case MAIL_READ:
        rounds_mail(c, mail->read_id);
        return;
    case MAIL_APPLIED:
        c->space.unflushed_bytes = mail->unflushed_bytes;
        if (c->raft != NULL)
            mail_applied(c, mail);
        return;
    case MAIL_DURABLE:
        if (mail->index > c->durable_applied)
            c->durable_us = c->now_us;
        c->durable_applied = MAX(c->durable_applied, mail->index);
        c->space.unflushed_bytes = mail->unflushed_bytes;
        compact_flushed(c, mail->bytes, mail->apply_us);
        return;
    case MAIL_DIGEST:
        digest_mail(c, mail->index, mail->id);
        return;
    case MAIL_INSTALLED:
        snapshot_receive_installed(c, mail->index, mail->ok);
        return;
    case MAIL_PERSISTED:
        output_persisted(c, mail->id);
        return;
    case MAIL_RELAY:
        relay_send(c, mail);
        return;
    case MAIL_RELAY_TAKEN:
        c->relay_taken = mail->id;
        return;
    case MAIL_PREPARE:
        relay_send_prepare(c, mail->block);
        return;
    case MAIL_LISTEN:
        c->listens = mail->ok;
        return;
    case MAIL_ADMIN:
        admin_mail(c, mail->admin);
        return;
    case MAIL_STOP:
        admin_stop(c);
        return;
    }
    panic("unknown mail %d", (int)mail->kind);
}

static void take_mails(struct consensus *c)
{
    struct consensus_mail mails[MAILS_PER_TURN];
    const size_t count = mailbox_receive(c->o.inbox, mails, MAILS_PER_TURN);
    for (size_t i = 0; i < count; i++)
        take_mail(c, &mails[i]);
    c->again = c->again || count == MAILS_PER_TURN;
}

/* --- ticks ------------------------------------------------------------------------------------ */

static void take_ticks(struct consensus *c)
{
    const uint64_t tick_us = (uint64_t)c->o.tick_ms * 1000;
    for (int ticks = 0; c->now_us >= c->next_tick_us; ticks++) {
        if (ticks == TICKS_PER_TURN) {
            c->next_tick_us = c->now_us + tick_us;
            break;
        }
        c->next_tick_us += tick_us;
        c->batches_wait = false;
        c->ticked = true;
        if (c->raft == NULL)
            continue;
        step_quietly(c, &(struct raft_input){.type = RAFT_TICK});
        health_tick(c);
        space_tick(c);
        pace_tick(c);
        compact_tick(c);
        archive_tick(c);
        scrub_tick(c);
        caretaker_tick(c);
        digest_tick(c);
        lives_tick(c);
    }
}

static void turn_core(struct consensus *c)
{
    peers_turn(c);
    snapshot_send_turn(c);
    snapshot_receive_turn(c);
    backup_turn(c);
    rdb_save_turn(c);
    scrub_turn(c);
    forward_turn(c);
    rounds_turn(c);
    output_flush(c);
    if (c->changes_used > 0 || c->stopping) {
        admin_turn(c);
        output_flush(c); /* what administration has set going need not wait for a tick */
    }
    if (c->role_news) { /* a new leader takes its own batches and reads at once */
        forward_turn(c);
        rounds_turn(c);
        output_flush(c);
    }
    deliver_turn(c);
}

uint64_t consensus_turn(struct consensus *c)
{
    c->now_us = c->o.clock.boot_us(c->o.clock.context);
    c->again = c->role_news = c->ticked = false;
    take_mails(c);
    peers_receive(c);
    take_ticks(c);
    if (c->raft != NULL) {
        turn_core(c);
        sight_turn(c);
    } else {
        rounds_turn(c);
        admin_turn(c);
    }
    admin_give_back(c);
    return c->again ? c->now_us : c->next_tick_us;
}
