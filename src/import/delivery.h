/* delivery.h -- what the reader of a source (follower.h) gives to the log, through its node.
 *
 * A request that the node gives up, as after some seconds without a majority, is sent again: the
 * end of the reader would cost the copy, and what is spooled. That is safe since a batch names its
 * position, and the requests of a node are applied in their order or never. So is the rest of a
 * batch that has used up its room (FOLLOW_PARTIAL). */

#ifndef IMPORT_DELIVERY_H
#define IMPORT_DELIVERY_H

#include "base/status.h"
#include "machine/follow.h"

#define DELIVERY_BATCHES_MAX 16 /* without a reply */

struct redisContext;
struct redisReply;

struct delivery {
    struct redisContext *node;
    struct error *e;
    uint64_t run;
    uint64_t sent, safe; /* bytes of the copy or of the stream: on their way, and in the log */
    struct buf held;     /* those between */
    size_t sizes[DELIVERY_BATCHES_MAX], count; /* of their batches, oldest first */
    size_t replies_due;
};

/* All return false or NULL if the reader has to end; *d->e says why. */

/* Shuts out earlier readers, and goes on where they ended. The reply has FOLLOW_TAKEN_COUNT
 * elements and is the caller's. */
struct redisReply *delivery_take_over(struct delivery *d);
/* Whole commands, for one entry. */
bool delivery_send(struct delivery *d, struct bytes commands);
/* Waits until all that was sent is safe. */
bool delivery_finish(struct delivery *d);
/* Where the next commands count from. */
bool delivery_place(struct delivery *d, enum follow_phase phase, const char *id, uint64_t offset);
/* To whoever asks why the reader has ended (INFO replication). */
void delivery_tell_problem(struct delivery *d, const char *problem);

#endif
