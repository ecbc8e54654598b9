/* clock.c -- the machine's clocks. */

#define _GNU_SOURCE /* RUSAGE_THREAD */
#include "base/clock.h"

#include <sys/resource.h>
#include <time.h>

#include "base/panic.h"

static uint64_t now_us(clockid_t clock)
{
    struct timespec now;
    const int outcome = clock_gettime(clock, &now);
    CHECK(outcome == 0);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

uint64_t clock_wall_ms(void)
{
    return now_us(CLOCK_REALTIME) / 1000;
}

uint64_t clock_wall_us(void)
{
    return now_us(CLOCK_REALTIME);
}

uint64_t clock_boot_us(void)
{
    return now_us(CLOCK_BOOTTIME);
}

uint64_t clock_thread_us(void)
{
    return now_us(CLOCK_THREAD_CPUTIME_ID);
}

uint64_t clock_thread_sleeps(void)
{
    struct rusage usage;
    const int outcome = getrusage(RUSAGE_THREAD, &usage);
    CHECK(outcome == 0);
    return (uint64_t)usage.ru_nvcsw;
}
