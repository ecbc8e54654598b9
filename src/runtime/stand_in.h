/* stand_in.h -- a thread that does the consensus half's turns while the main thread cannot.
 *
 *   main thread:  take, turn, give, clients, take, turn, give, a long command ......... take, turn
 *   stand-in:                                                  (missed) turn, turn, turn
 *
 * One thread for both halves is the fastest: nothing between them wakes anybody. But a long command
 * must not keep others from heartbeats and votes (D19). Only who has taken the half touches it: the
 * consensus, the peers, their loop. */

#ifndef RUNTIME_STAND_IN_H
#define RUNTIME_STAND_IN_H

#include <stdint.h>

struct loop;
struct stand_in;

struct stand_in_options {
    struct loop *loop;            /* in which turn() waits */
    void (*turn)(void *context);  /* a turn, and the wait for what it is to do next */
    void *context;
};

/* The main thread has taken the half when it returns: no turn runs before stand_in_give(). */
struct stand_in *stand_in_start(const struct stand_in_options *options);
void stand_in_stop(struct stand_in *s); /* by the main thread, which has not taken the half */

/* Around a turn of the main thread. due_us (boot): when the next one is due at the latest; a little
 * later it is missed. For s NULL, nobody else, they do nothing. */
void stand_in_take(struct stand_in *s);
void stand_in_give(struct stand_in *s, uint64_t due_us);

#endif
