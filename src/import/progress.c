/* progress.c -- see progress.h. */

#include "import/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"

#define SHOW_US 1000000
#define SHOW_IN_FILE_US 10000000 /* standard error is no terminal */

void progress_begin(struct progress *p)
{
    const uint64_t now = clock_boot_us();
    *p = (struct progress){.begun_us = now, .last_us = now, .is_terminal = isatty(STDERR_FILENO)};
}

static double seconds_since(uint64_t us)
{
    return (double)(clock_boot_us() - us) / 1e6 + 1e-6;
}

void progress_show(struct progress *p, uint64_t done, uint64_t bytes)
{
    const uint64_t now = clock_boot_us();
    if (now - p->last_us < (p->is_terminal ? SHOW_US : SHOW_IN_FILE_US))
        return;
    p->last_us = now;
    const double seconds = seconds_since(p->begun_us);
    fprintf(stderr, "%s%" PRIu64 " keys and commands, %.0f a second", p->is_terminal ? "\r" : "",
            done, (double)done / seconds);
    if (p->total > 0 && bytes > 0) {
        const double part = (double)(p->passed + bytes) / (double)p->total;
        fprintf(stderr, ", %.0f %%, %.0f s left", 100 * part, seconds / part - seconds);
    }
    fputs(p->is_terminal ? "  \033[K" : "\n", stderr);
}

void progress_end(struct progress *p, uint64_t done)
{
    const double seconds = seconds_since(p->begun_us);
    fprintf(stderr, "%s%" PRIu64 " keys and commands in %.1f s, %.0f a second\n",
            p->is_terminal ? "\r\033[K" : "", done, seconds, (double)done / seconds);
}
