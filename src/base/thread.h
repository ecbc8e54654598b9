/* thread.h -- how a thread begins, and what it has used. */

#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>
#include <stdint.h>

/* run(context) in a thread of that name (15 bytes at most). Signals, but for faults, do not come
 * there: they are for the thread that waits for them. 0, or an errno. */
int thread_try_start(pthread_t *thread, const char *name, void *(*run)(void *), void *context);
/* Panics instead: only while the process starts. */
void thread_start(pthread_t *thread, const char *name, void *(*run)(void *), void *context);
/* One that nobody joins: 0, or an errno. */
int thread_start_detached(const char *name, void *(*run)(void *), void *context);

/* Lets the main thread's stack grow as far as the others'. false: the hard limit is lower. */
bool thread_raise_stack_limit(void);

/* How many this process can use: by its affinity, and by its quota at the first call. 0: more than
 * the system call tells of. */
size_t thread_processors(void);

/* Processor time of a thread that runs. */
uint64_t thread_cpu_us(pthread_t thread);

#endif
