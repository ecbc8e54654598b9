/* speller.h -- the requests of entries in words, as entry_describe() gives them, but with every
 * command of a transaction, and with the request that a last part completes. */

#ifndef CHECK_SPELLER_H
#define CHECK_SPELLER_H

#include "base/buf.h"

/* { 0 } at first. */
struct speller {
    struct speller_parts *parts; /* of the large requests that are under way */
};

/* Of the next RAFT_DATA entry of a log: appends a line for each request. Any bytes are survived. */
void speller_describe(struct speller *s, struct bytes payload, struct buf *to);
void speller_clear(struct speller *s);

#endif
