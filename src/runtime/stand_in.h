/* stand_in.h -- a thread that does the turns of a loop while the main thread cannot.
 *
 *   main thread:  take, turn, give, other work, take, turn, give, something long ....... take, turn
 *   stand-in:                                                     (missed) turn, turn, turn
 *
 * One thread for everything is the fastest: nothing wakes anybody. But a long command must not keep
 * others from heartbeats and votes (D19), nor a slow sync the clients from their replies (D22).
 * Only who has taken a loop touches what belongs to it. */

#ifndef RUNTIME_STAND_IN_H
#define RUNTIME_STAND_IN_H

#include <stdint.h>

struct loop;
struct stand_in;

struct stand_in_options {
    const char *name;            /* of the thread */
    struct loop *loop;           /* in which turn() waits */
    void (*turn)(void *context); /* a turn, and the wait for what it is to do next */
    void *context;
    uint64_t patience_us; /* it begins when a turn is one to three times so late */
    int nice;             /* as urgent_thread() takes it; 0: as all others */
};

/* The main thread has taken the loop when it returns: no turn runs before stand_in_give().
 * NULL, and errno: the system allows no more threads. */
struct stand_in *stand_in_start(const struct stand_in_options *options);
void stand_in_stop(struct stand_in *s); /* by the main thread, which has not taken the loop */

/* Around the turns of the main thread. due_us (boot): when the next one is due at the latest. For s
 * NULL, nobody else, they do nothing. */
void stand_in_take(struct stand_in *s);
void stand_in_give(struct stand_in *s, uint64_t due_us);

/* Processor time that it has used; by any thread. 0 for s NULL. */
uint64_t stand_in_cpu_us(const struct stand_in *s);

#endif
