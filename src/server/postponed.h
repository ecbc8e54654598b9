/* postponed.h -- a PUBLISH behind requests in flight waits in its slot, and later ones go on.
 *
 * It runs as soon as all before it are answered, which may be between two requests of an entry. The
 * message does not enter the log. Other nodes deliver it after that whole entry, so a later request
 * that publishes through the log has to wait for it. */

#ifndef SERVER_POSTPONED_H
#define SERVER_POSTPONED_H

#include "server/conn.h"

struct incoming;

/* Of PUBLISH or SPUBLISH. false: nothing was done, and it is to be a barrier. */
bool postponed_add(struct incoming *in);

/* Publishes and replies; slot is the first of its connection. The caller completes it. */
void postponed_run(struct slot *slot);

static inline bool postponed_any(const struct conn *c)
{
    return c->postponed.size > 0;
}

#endif
