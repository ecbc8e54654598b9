/* peer_reply.h -- what hiredis makes of the peer channel: strings whose memory goes on as it is,
 * and arrays of a few of them. All else ends the connection. */

#ifndef RUNTIME_PEER_REPLY_H
#define RUNTIME_PEER_REPLY_H

#include <hiredis/read.h>

#include "base/bytes.h"

#define REPLY_ELEMENTS_MAX 4 /* of an array in the handshake */

struct block;

struct peer_reply {
    int type;           /* hiredis's */
    struct block *text; /* of a string; NULL: none, or taken */
    size_t count;
    struct peer_reply *elements[REPLY_ELEMENTS_MAX];
};

extern redisReplyObjectFunctions peer_reply_functions; /* for redisReaderCreateWithFunctions() */

void peer_reply_free(void *reply);
/* The argument of the command name; false when r is anything else. */
bool peer_reply_is(const struct peer_reply *r, const char *name, struct bytes *argument);

#endif
