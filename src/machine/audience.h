/* audience.h -- subscriber counts that travel with a script, for the result of its PUBLISH.
 *
 * A script may store that result, so all nodes must compute the same one, also in a replay.
 * Subscriptions are not in the state: the origin writes the counts that it knows into the request
 * (REQUEST_AUDIENCE).
 *
 *   (kind:1 count:4 size:4 name)*      little-endian */

#ifndef MACHINE_AUDIENCE_H
#define MACHINE_AUDIENCE_H

#include "base/buf.h"

#define AUDIENCE_SIZE_MAX 4096 /* bytes that one request may grow by */

enum audience_kind { AUDIENCE_CHANNEL, AUDIENCE_PATTERN, AUDIENCE_SHARD };

/* Appends a topic, unless the audience would exceed AUDIENCE_SIZE_MAX. A channel that is added
 * twice counts once. */
void audience_add(struct buf *audience, enum audience_kind kind, struct bytes name, uint64_t count);

/* The subscribers that a message to the channel reaches. Accepts any bytes. */
uint64_t audience_count(struct bytes audience, struct bytes channel, bool is_shard);

#endif
