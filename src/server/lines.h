/* lines.h -- connections that found no room go on in the order in which they came.
 *
 * Room is made in the shard's turn, for large replies (forecast.h) also as others are sent. The
 * lines are served before any other connection, so only route_control() gets past them. Who uses
 * the room up and has more to send stands at the end again. */

#ifndef SERVER_LINES_H
#define SERVER_LINES_H

#include "base/queue.h"

struct conn;
struct server;

enum line { LINE_OF_READERS, LINE_OF_WRITERS, LINE_OF_LARGE_REPLIES, LINE_COUNT };

/* c keeps its place if it stands in this line already. */
void lines_join(struct conn *c, enum line line);
void lines_leave(struct conn *c); /* if it stands in one */
/* The first for which there is room now; NULL: none. */
struct conn *lines_next(const struct server *s);

#endif
