#include "runtime/loop.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include "base/clock.h"
#include "base/panic.h"

#define WATCHED_MAX 8 /* wake, timer, three mailboxes, two clients of the workers, peers */

/* Turns are due in fractions of a millisecond. libevent's own timers are that exact only for a call
 * to the system at each wait; this one is set when something is due sooner. */
struct loop {
    struct event_base *base;
    struct event watched[WATCHED_MAX];
    size_t watched_count;
    int wake_fd, timer_fd;
    uint64_t timer_us; /* what the timer is set to; 0 = it has rung */
};

static void nothing(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    (void)context; /* its only purpose is that the wait ends */
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    struct loop *l = context;
    l->timer_us = 0;
}

static void on_readable(evutil_socket_t fd, short what, void *context)
{
    (void)fd;
    (void)what;
    *(bool *)context = true;
}

static void watch(struct loop *l, int fd, short edge, event_callback_fn handler, void *context)
{
    CHECK(l->watched_count < WATCHED_MAX);
    struct event *event = &l->watched[l->watched_count++];
    event_assign(event, l->base, fd, (short)(EV_READ | EV_PERSIST | edge), handler, context);
    if (event_add(event, NULL) != 0)
        panic("event_add failed");
}

enum status loop_new(struct loop **loop, struct error *e)
{
    struct loop *l = xcalloc(1, sizeof(*l));
    l->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    l->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
    l->base = event_base_new();
    if (l->wake_fd < 0 || l->timer_fd < 0 || l->base == NULL) {
        loop_free(l);
        return fail(e, STATUS_IO, "cannot make an event loop");
    }
    watch(l, l->wake_fd, EV_ET, nothing, NULL);
    watch(l, l->timer_fd, EV_ET, on_timer, l);
    *loop = l;
    return STATUS_OK;
}

void loop_free(struct loop *l)
{
    if (l == NULL)
        return;
    if (l->base != NULL) {
        for (size_t i = 0; i < l->watched_count; i++)
            event_del(&l->watched[i]);
        event_base_free(l->base);
    }
    if (l->wake_fd >= 0)
        close(l->wake_fd);
    if (l->timer_fd >= 0)
        close(l->timer_fd);
    free(l);
}

struct event_base *loop_base(struct loop *l)
{
    return l->base;
}

void loop_watch(struct loop *l, int fd)
{
    watch(l, fd, EV_ET, nothing, NULL);
}

void loop_heed(struct loop *l, int fd, bool *is_readable)
{
    watch(l, fd, 0, on_readable, is_readable);
}

const char *loop_method(struct loop *l)
{
    return event_base_get_method(l->base);
}

/* One that rings before it is due stays: it costs a turn, where each request that moves what is due
 * would cost a call to the system. */
static void set_timer(struct loop *l, uint64_t due_us)
{
    if (l->timer_us != 0 && l->timer_us <= due_us)
        return;
    const struct itimerspec due = {.it_value = {.tv_sec = (time_t)(due_us / 1000000),
                                                .tv_nsec = (long)(due_us % 1000000) * 1000}};
    if (timerfd_settime(l->timer_fd, TFD_TIMER_ABSTIME, &due, NULL) != 0)
        panic("timerfd_settime failed");
    l->timer_us = due_us;
}

void loop_wait(struct loop *l, uint64_t due_us)
{
    int flags = EVLOOP_ONCE;
    if (due_us == 0)
        flags |= EVLOOP_NONBLOCK;
    else
        set_timer(l, due_us);
    if (event_base_loop(l->base, flags) < 0)
        panic("event loop failed");
}

void loop_nap(uint64_t us)
{
    const struct timespec nap = {.tv_nsec = (long)us * 1000};
    if (us == 0)
        return;
    /* Of this thread, from now on: else the system adds 50 us to each. */
    static thread_local bool is_exact;
    if (!is_exact)
        is_exact = prctl(PR_SET_TIMERSLACK, 1000) == 0;
    nanosleep(&nap, NULL); /* a signal may end it early */
}

void loop_wake(struct loop *l)
{
    const uint64_t one = 1;
    if (write(l->wake_fd, &one, sizeof(one)) < 0)
        return; /* the counter is full: it is awake */
}
