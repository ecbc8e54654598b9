/* room.h -- how much one request may make of little: replies, copies in memory, rows.
 *
 * What ends one node in apply ends all, and again at every start; so what a request makes is
 * charged while it is made, on every node alike, whether somebody reads the reply or not. A request
 * that is over its room ends with an error and is taken back as a whole (machine/bounded.c):
 * whatever its command does from then on is of no matter, so loops end, and no more is made. */

#ifndef COMMAND_ROOM_H
#define COMMAND_ROOM_H

#include "command/command.h"

#define ROOM_LEVEL 4 /* feature level from which on requests in apply have a bound */
#define ROOM_LEVEL_STOPS 21 /* and from which on room_stops() can be true */

/* So many bytes were made, or are about to be. */
void room_take(struct exec *x, size_t bytes);
/* Of a plain read: its reply is larger than its client may leave unsent (reply.size_max). */
bool room_is_over(const struct exec *x);
/* room_is_over(), for loops that go on to their end below ROOM_LEVEL_STOPS. */
bool room_stops(const struct exec *x);
/* room_has() for the least that count copies take; always true below ROOM_LEVEL_STOPS. */
bool room_has_copies(struct exec *x, uint64_t count);
/* Whether so many more fit; false: x is over now. Asked before they are made at once. */
bool room_has(struct exec *x, size_t bytes);
/* How many more fit; UINT64_MAX: there is no bound. */
uint64_t room_left(const struct exec *x);
/* A copy in memory of the request; once x is over, an empty one. */
struct bytes room_copy(struct exec *x, struct bytes b);

#endif
