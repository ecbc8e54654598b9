/* resume.c -- what a full entry has left out (machine/bounded.c) is proposed again.
 *
 *   sealed     [7: a b | c d] [8: e f]              apply stops before c, and leaves out all of 8
 *   unsealed   [RESUME] [c d] [e f] [g ...]         8 stays sealed, spent, until it is settled
 *
 * Exactly once, and in order: no node executes a request of this life between the stop and a
 * REQ_RESUME, and that is made only here, behind all batches that were taken back. If it is lost,
 * or the stop was within a snapshot, the next batch is left out too, and taken back like any. */

#include "node/shard_internal.h"

#define GROWTH 4 /* of requests_max, with each batch that is executed whole */

static void take_back(struct shard *s, uint32_t executed)
{
    struct queue_node *node = queue_last(&s->sealed);
    for (; node != NULL; node = queue_prev(&s->sealed, node))
        queue_push_front(&s->unsealed, &batch_unseal(&s->pool, batch_at(node))->node);
    batch_free(&s->pool, batch_split(&s->pool, batch_at(queue_first(&s->unsealed)), executed));

    struct batch *resume = batch_new(&s->pool);
    batch_add(&s->pool, resume, &(struct request){.kind = REQ_RESUME},
              &(struct record){.since_us = s->now_us});
    resume->closed = resume->is_spent = true;
    queue_push_front(&s->unsealed, &resume->node);
    s->resumptions++;
}

void resume_applied(struct shard *s, const struct batch *b, uint32_t left_out)
{
    if (b->is_spent)
        return;
    if (left_out > 0) {
        s->requests_max = MAX(b->count - left_out, 1);
        take_back(s, b->count - left_out);
    } else {
        const uint32_t grown = s->requests_max * GROWTH;
        s->requests_max = grown < ENTRY_REQUESTS_MAX ? grown : 0;
    }
}

bool resume_holds_back(const struct shard *s)
{
    const struct batch *newest = batch_at(queue_last(&s->sealed));
    return s->requests_max > 0 && newest != NULL && !newest->is_spent;
}

void resume_limit_first(struct shard *s)
{
    struct batch *first = batch_at(queue_first(&s->unsealed));
    if (s->requests_max > 0 && first->count > s->requests_max)
        queue_push_front(&s->unsealed, &batch_split(&s->pool, first, s->requests_max)->node);
}
