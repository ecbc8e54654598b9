#define _GNU_SOURCE /* gettid(), SCHED_BATCH */
#include "runtime/urgent.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/log.h"

void urgent_thread(int nice)
{
    const id_t self = (id_t)gettid(); /* Linux: a priority belongs to a thread */
    if (setpriority(PRIO_PROCESS, self, nice) != 0)
        log_debug("server", "a thread may not go before others", "why=\"%s\"", strerror(errno));
}

void patient_thread(int nicer)
{
    const id_t self = (id_t)gettid();
    /* Another policy is the operator's choice. */
    if (sched_getscheduler(0) == SCHED_OTHER &&
        sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0}) != 0)
        log_debug("server", "a thread may not wait for its turn", "why=\"%s\"", strerror(errno));
    if (setpriority(PRIO_PROCESS, self, getpriority(PRIO_PROCESS, self) + nicer) != 0)
        log_debug("server", "a thread may not go behind others", "why=\"%s\"", strerror(errno));
}
