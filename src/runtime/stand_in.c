#include "runtime/stand_in.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/panic.h"
#include "base/thread.h"
#include "runtime/loop.h"
#include "runtime/urgent.h"

struct stand_in {
    struct stand_in_options options;
    pthread_t thread;
    pthread_mutex_t taken;          /* who holds it has taken the loop */
    atomic_uint_fast64_t missed_us; /* from then on (boot) the main thread is missed */
    atomic_bool is_back, ends;
};

static void expect(struct stand_in *s, uint64_t due_us)
{
    atomic_store_explicit(&s->missed_us, due_us + s->options.patience_us, memory_order_relaxed);
}

static void stand_in(struct stand_in *s)
{
    while (!atomic_load(&s->is_back) && !atomic_load(&s->ends))
        s->options.turn(s->options.context);
    expect(s, clock_boot_us()); /* not to be faster than the main thread, which waits for it */
}

static void *run(void *context)
{
    struct stand_in *s = context;
    if (s->options.nice != 0)
        urgent_thread(s->options.nice);
    while (!atomic_load(&s->ends)) {
        const uint64_t missed_us = atomic_load_explicit(&s->missed_us, memory_order_relaxed);
        if (clock_boot_us() < missed_us) {
            loop_nap(2 * s->options.patience_us);
            continue;
        }
        pthread_mutex_lock(&s->taken); /* here it rests, while the loop is not given for long */
        if (atomic_load_explicit(&s->missed_us, memory_order_relaxed) == missed_us)
            stand_in(s);
        pthread_mutex_unlock(&s->taken);
    }
    return NULL;
}

struct stand_in *stand_in_start(const struct stand_in_options *options)
{
    struct stand_in *s = xcalloc(1, sizeof(*s));
    s->options = *options;
    pthread_mutex_init(&s->taken, NULL);
    pthread_mutex_lock(&s->taken);
    const int outcome = thread_try_start(&s->thread, options->name, run, s);
    if (outcome == 0)
        return s;
    pthread_mutex_unlock(&s->taken);
    pthread_mutex_destroy(&s->taken);
    free(s);
    errno = outcome;
    return NULL;
}

void stand_in_stop(struct stand_in *s)
{
    if (s == NULL)
        return;
    atomic_store(&s->ends, true);
    loop_wake(s->options.loop);
    pthread_join(s->thread, NULL);
    pthread_mutex_destroy(&s->taken);
    free(s);
}

void stand_in_take(struct stand_in *s)
{
    if (s == NULL || pthread_mutex_trylock(&s->taken) == 0)
        return;
    atomic_store(&s->is_back, true);
    loop_wake(s->options.loop);
    const int outcome = pthread_mutex_lock(&s->taken);
    CHECK(outcome == 0);
    atomic_store(&s->is_back, false);
}

void stand_in_give(struct stand_in *s, uint64_t due_us)
{
    if (s == NULL)
        return;
    expect(s, due_us);
    pthread_mutex_unlock(&s->taken);
}

uint64_t stand_in_cpu_us(const struct stand_in *s)
{
    return s == NULL ? 0 : thread_cpu_us(s->thread);
}
