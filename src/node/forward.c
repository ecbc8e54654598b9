/* forward.c -- the origin's side of a proposal (ARCHITECTURE §3.1 steps 4 and 5).
 *
 *   origin   keeps each batch of its shard while its term lasts and it is unsettled; takes it to
 *            the leader, itself or by PROPOSE(term, boot, previous, number, block)
 *   leader   per origin, for its own term only: (boot, last number taken). Takes a batch that
 *            follows that one, drops copies, answers all else by PROPOSE_FROM(term, last, busy)
 *
 * A batch may be appended in one term alone, the one it carries; so two leaders can never both
 * append it, and previous = last taken keeps an origin's batches in order without gaps. */

#include "node/consensus_internal.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/panic.h"

#define RESEND_ELECTIONS 2        /* election timeouts without one of our batches settled, */
#define RESEND_BYTES (128u << 10) /* and one more for so much of the copy: it takes the link, too */

void forward_settled(struct consensus *c, uint64_t number)
{
    for (struct queue_node *at = queue_first(&c->batches), *next; at != NULL; at = next) {
        struct own_batch *b = container_of(at, struct own_batch, node);
        if (b->number > number)
            return;
        next = queue_next(&c->batches, at);
        if (b->number >= c->batches_probe)
            c->batches_probe = 0;
        queue_remove(at);
        block_unref(b->block);
        free(b);
        c->batches_moved_us = c->now_us;
    }
}

void forward_close(struct consensus *c)
{
    forward_settled(c, UINT64_MAX);
}

void forward_mail(struct consensus *c, const struct consensus_mail *mail)
{
    CHECK(mail->block != NULL);
    if (c->raft == NULL || mail->term < c->term) {
        block_unref(mail->block); /* its term is over: the shard will see that, and seal it anew */
        return;
    }
    if (mail->term != c->batches_term) {
        forward_close(c);
        c->batches_term = mail->term;
        c->batches_last = c->batches_probe = 0;
    }
    CHECK(mail->batch > c->batches_last); /* the shard numbers and mails them in order */
    if (queue_is_empty(&c->batches))
        c->batches_moved_us = c->now_us;
    struct own_batch *b = xcalloc(1, sizeof(*b));
    b->number = mail->batch;
    b->previous = c->batches_last;
    b->term = mail->term;
    b->count = mail->count;
    b->block = mail->block;
    c->batches_last = mail->batch;
    queue_push_back(&c->batches, &b->node);
}

static void unsent_behind(struct consensus *c, uint64_t last)
{
    for (struct queue_node *at = queue_first(&c->batches); at != NULL;
         at = queue_next(&c->batches, at)) {
        struct own_batch *b = container_of(at, struct own_batch, node);
        if (b->number > last)
            b->sent = false;
    }
}

void forward_resend(struct consensus *c)
{
    c->batches_wait = false;
    c->batches_probe = 0;
    c->batches_moved_us = c->now_us;
    unsent_behind(c, 0);
}

/* Each batch behind a lost one is refused, and all of them while the leader is busy: so only the
 * first goes again, and the others when it is settled. */
void forward_from(struct consensus *c, const struct wire_propose_from *from)
{
    if (from->term != c->batches_term || from->term != c->term || from->boot != c->boot)
        return;
    unsent_behind(c, from->last);
    c->batches_probe = from->last + 1;
    c->batches_wait = from->busy;
}

static void send_batch(struct consensus *c, const struct wire_propose *p)
{
    buf_reset(&c->out);
    wire_encode_propose(&c->out, p);
    const struct bytes parts[] = {buf_bytes(&c->out), p->block};
    peers_send_frame(c, c->leader, CHANNEL_DATA, parts, ARRAY_COUNT(parts));
}

/* Whether the next may follow. */
static bool batch_go(struct consensus *c, struct own_batch *b)
{
    const struct wire_propose p = {b->term,   c->boot,  b->previous,
                                   b->number, b->count, block_bytes(b->block)};
    if (c->leader != c->identity.node_id) {
        send_batch(c, &p);
        b->sent = true;
        return true;
    }
    uint64_t last;
    switch (accept_batch(c, c->identity.node_id, &p, &last)) {
    case BATCH_TAKEN:
    case BATCH_COPY:
        b->sent = true;
        return true;
    case BATCH_REFUSED: /* An earlier one was not taken, for all that we know: again from there. */
        unsent_behind(c, last);
        c->batches_wait = true;
        return false;
    case BATCH_BUSY:
        c->batches_wait = true;
        return false;
    }
    return false;
}

/* Nothing was settled for long: a frame was lost although the connection held, or all is slow. The
 * newest goes again: if one before it is missing, the leader says from where on (forward_from), and
 * if none is, one copy is all that a slow cluster has to bear. */
static void ask_for_gaps(struct consensus *c)
{
    struct own_batch *newest = container_of(queue_last(&c->batches), struct own_batch, node);
    const uint64_t elections = RESEND_ELECTIONS + newest->block->size / RESEND_BYTES;
    if (c->now_us - c->batches_moved_us <= elections * election_us(c))
        return;
    c->batches_moved_us = c->now_us;
    newest->sent = false;
    if (c->batches_probe != 0)
        unsent_behind(c, c->batches_probe - 1);
}

void forward_turn(struct consensus *c)
{
    if (queue_is_empty(&c->batches) || c->batches_term > c->term)
        return;
    if (c->batches_term < c->term) {
        forward_close(c);
        return;
    }
    if (c->leader == 0 || c->batches_wait)
        return;
    ask_for_gaps(c);
    for (struct queue_node *at = queue_first(&c->batches); at != NULL;
         at = queue_next(&c->batches, at)) {
        struct own_batch *b = container_of(at, struct own_batch, node);
        if (!b->sent && !batch_go(c, b))
            return;
        if (c->batches_probe != 0 && b->number >= c->batches_probe)
            return;
    }
}
