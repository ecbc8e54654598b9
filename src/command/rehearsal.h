/* rehearsal.h -- a command runs in another thread first, only so that the disk brings its rows.
 *
 *     worker:     it runs on the state of the last flush; its reply and changes are dropped
 *     data loop:  it runs on the state of now, and finds most of what it reads in memory
 *
 * That fetches what nobody can name beforehand: the rows at a rank, behind a cursor, of a draw.
 * Nothing depends on it but how long the data loop waits. Only for commands with .walks or
 * .write_walks. */

#ifndef COMMAND_REHEARSAL_H
#define COMMAND_REHEARSAL_H

#include "command/command.h"

/* Of each key of a write, unless it reads much: nothing else bounds its work and its changes. */
#define REHEARSED_KEY_BYTES ((uint64_t)4 << 20)

static inline bool reads_much(const struct command *c, const struct bytes *args, uint32_t count)
{
    return c->reads_much != NULL && c->reads_much(args, count);
}

struct far_way; /* far_walk.h */
struct kv;
struct rehearsal;

/* Of x's command, arguments, database, settings, level and time, which are copied. It draws by
 * seed, and ends at a read of x->long_rows (0: LONG_READ_ROWS). tag is the caller's. */
struct rehearsal *rehearsal_new(const struct exec *x, uint64_t seed, uint32_t tag);
uint32_t rehearsal_tag(const struct rehearsal *r);
/* By any thread, on a snapshot of the state store. It ends early where the read is a long one
 * (long_read.h), or makes as much as one; one that goes from key to key also by is_wanted. */
void rehearsal_run(struct rehearsal *r, struct kv *state, bool (*is_wanted)(void *context),
                   void *context);
/* Before each such key, row of a write that reads much, or row whose work has no small bound; true
 * where x is no rehearsal. */
bool rehearsal_goes_on(const struct exec *x);
/* For long_read.c: the read is a long one, of so much work. Returns x->is_taken, which it sets. */
bool rehearsal_end_long(struct exec *x, uint64_t work);
/* Behind a run that has ended so, where no worker will take the command because it writes: reads
 * all rows of its keys, but not of those much larger than its work. The system's memory then has
 * their blocks. is_wanted is asked before each row. */
void rehearsal_scan(const struct rehearsal *r, struct kv *state, bool (*is_wanted)(void *context),
                    void *context);
/* Before the run: rehearsal_scan() reads the keys also if the read is not long. */
void rehearsal_want_scan(struct rehearsal *r);
/* Before the run: it is of the command's far_walk. */
void rehearsal_want_far_walk(struct rehearsal *r, const struct far_way *way);
/* The name of the key of such a one; false: it is another. */
bool rehearsal_far_key(const struct rehearsal *r, struct bytes *name);
/* For RANDOMKEY: the slot that it will draw, which the files alone do not tell. */
struct slot_keys rehearsal_slot(const struct rehearsal *r);
/* Behind the run, to the keyspace that it was made of: the rows that it has looked up, as far as
 * they still count. Returns how many were lacking there. */
uint64_t rehearsal_hand_over(const struct rehearsal *r, struct keyspace *to);
void rehearsal_free(struct rehearsal *r);

#endif
