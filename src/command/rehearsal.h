/* rehearsal.h -- a read runs in another thread first, only so that the disk brings its rows.
 *
 *     worker:     the command runs on the state of the last flush; its reply is dropped
 *     data loop:  it runs on the state of now, and finds most of what it reads in memory
 *
 * That fetches what nobody can name beforehand: the rows at a rank, behind a cursor, of a draw.
 * Nothing depends on it but how long the data loop waits. Only for commands with .walks. */

#ifndef COMMAND_REHEARSAL_H
#define COMMAND_REHEARSAL_H

#include "command/command.h"

struct kv;
struct rehearsal;

/* Of x's command, arguments, database, settings and level, which are copied. It draws by seed. */
struct rehearsal *rehearsal_new(const struct exec *x, uint64_t seed);
/* By any thread, on a snapshot of the state store. It ends early where the read is a long one
 * (long_read.h), or makes as much as one. */
void rehearsal_run(struct rehearsal *r, struct kv *state);
void rehearsal_free(struct rehearsal *r);

#endif
