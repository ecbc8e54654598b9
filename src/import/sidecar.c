#define _GNU_SOURCE /* close_range */
#include "import/sidecar.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"

size_t sidecar_moved(ssize_t done, bool *is_over)
{
    *is_over |= done == 0 || (done < 0 && errno != EAGAIN && errno != EINTR);
    return done > 0 ? (size_t)done : 0;
}

/* Ctrl-C is for avow-import, which has something to finish then. */
static void stand_apart(int local, int remote)
{
    const unsigned low = (unsigned)MIN(local, remote), high = (unsigned)MAX(local, remote);
    signal(SIGINT, SIG_IGN);
    signal(SIGTERM, SIG_IGN);
    signal(SIGPIPE, SIG_IGN);
    /* The ends of other sidecars, too: they would never see avow-import go. */
    if (low > 3)
        close_range(3, low - 1, 0);
    if (high > low + 1)
        close_range(low + 1, high - 1, 0);
    close_range(high + 1, ~0U, 0);
}

enum status sidecar_start(int remote, sidecar_fn *run, void *context, int *end, struct error *e)
{
    int pair[2];
    *end = -1;
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair) != 0)
        return fail(e, STATUS_IO, "socketpair: %s", strerror(errno));
    signal(SIGCHLD, SIG_IGN); /* nobody waits for sidecars */
    const pid_t child = fork();
    if (child == 0) {
        stand_apart(pair[1], remote);
        run(pair[1], remote, context);
        _exit(0);
    }
    const enum status status =
        child > 0 ? STATUS_OK : fail(e, STATUS_IO, "fork: %s", strerror(errno));
    close(pair[1]);
    if (status == STATUS_OK)
        *end = pair[0];
    else
        close(pair[0]);
    return status;
}
