/* events.h -- keyspace events (notify-keyspace-events): each node's apply tells its own
 * subscribers, nothing goes over the wire. Reads that miss tell at the node that ran them. */

#ifndef SERVER_EVENTS_H
#define SERVER_EVENTS_H

#include "server/server.h"

void events_changed(struct server *s, const struct key_change *change);
/* A command of a client is about to run: "keymiss" for the keys that it looks for and that are not
 * there, each when it comes to it. So one that is refused before tells none. true: events_ends()
 * has to follow its run. */
bool events_begins(struct server *s, const struct exec *x);
/* Unless it has failed, tells those of its arguments that it has not come to: a worker does, or it
 * had no need to. */
void events_ends(struct server *s, const struct exec *x);
/* The misses of a read are told when it has ended, unless it is dropped: a script that comes to a
 * write, or a read that meets an expired key, runs again and would tell them twice. */
void events_read_ends(struct server *s, bool is_dropped);

#endif
