/* run.h -- who turns the two halves, and when: server_run() and server_stop() of server.h.
 *
 *   a step:  wait -> consensus half -> [sync] -> data half -> consensus half -> [sync]
 *
 * The main thread syncs the log itself where it would only wait for the log writer: while clients
 * and peers want nothing but writes, and the disk is quick (D22). If such a sync takes long after
 * all, the thread "data" does the steps until it is back. */

#ifndef SERVER_RUN_H
#define SERVER_RUN_H

#include <pthread.h>
#include <stdint.h>
#include <sys/resource.h>

#include "base/thread.h"
#include "runtime/stand_in.h"

struct server;

struct run {
    pthread_t main;
    struct stand_in *stand_in; /* NULL: loops 1 */
    bool is_stood_in;          /* the steps are the stand-in's just now */
    uint64_t due_us;           /* the next one, if nothing comes before; 0 = at once */
    uint64_t asked_us;         /* a client last wanted something that needs no sync */
    struct rusage main_usage;  /* as INFO saw it last: the stand-in cannot ask for it */
};

void run_open(struct server *s); /* by the main thread, when s->loop is there */
void run_close(struct server *s);
/* For who keeps the main thread from its next step: the stop begins, if one is due. */
void run_heed_signals(struct server *s);

/* Processor time of the data loop, whoever turned it; by any thread. */
static inline uint64_t run_cpu_us(const struct run *r)
{
    return thread_cpu_us(r->main) + stand_in_cpu_us(r->stand_in);
}

#endif
