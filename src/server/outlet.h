/* outlet.h -- how much of replies may lie unsent, of all clients together.
 *
 * Redis bounds them for each client (client-output-buffer-limit), and that of normal clients is
 * open: thousands that ask for much and read little take all memory there is. Here, while what all
 * of them hold is above OUTLET_BYTES_MAX, who has more than CONN_READ_SIZE unsent is asked nothing
 * more, and who has taken none of it for a while is closed. Requests that were taken before are
 * still answered, until all but the one that holds most hold OUTLET_BYTES_HARD: then that one is
 * closed. So memory is bounded by as much, one client's replies, and some of one turn. A text
 * that connections share counts once (shared_output.h).
 *
 * So that clients who do read are not closed, replies are made at the pace at which they leave:
 * above OUTLET_BYTES_PACED, large reads and late replies wait (shard_hold_large_reads). They do not
 * wait for clients that take next to nothing: then the pace is given up until there is room.
 * Late replies wait only while more than OUTLET_BYTES_MAX can leave without them. Requests of the
 * log that will return large values wait before it (forecast.h). */

#ifndef SERVER_OUTLET_H
#define SERVER_OUTLET_H

#include "base/bytes.h"

#define OUTLET_BYTES_MAX ((uint64_t)256 << 20)
#define OUTLET_BYTES_PACED ((uint64_t)512 << 20) /* each client counts up to OUTLET_BYTES_MAX */
#define OUTLET_BYTES_HARD ((uint64_t)1 << 30)

struct buf;
struct conn;
struct server;

enum outlet_state { OUTLET_FREE, OUTLET_HOLDS, OUTLET_GIVEN_UP };

struct outlet_pace {
    enum outlet_state state;
    uint64_t bytes;      /* against OUTLET_BYTES_PACED */
    uint64_t out_bytes;  /* of them: not parked behind a reply that is still to come */
    uint64_t holds;      /* times that it was exceeded */
    uint64_t sent_bytes; /* of the backlogs that reads wait for, */
    uint64_t since_us;   /* since then */
};

/* The connection has sent so many bytes, its buffer has changed, or it is closed. */
void outlet_note(struct conn *c, size_t sent);
/* Empties a buffer of output, and frees its memory. */
void outlet_free(struct server *s, struct buf *memory);
/* Whether it may be asked for more. */
bool outlet_may_take(const struct conn *c);
/* Between two replies of a turn. If OUTLET_BYTES_HARD is far exceeded, sends what can be sent and
 * closes the largest. */
void outlet_limit(struct server *s);
/* Each turn, when all was sent that could be: closes who is to go. */
void outlet_turn(struct server *s);
/* From time to time: those who take nothing. */
void outlet_cron(struct server *s);

#endif
