/* listen_rest.c -- see listen_rest.h. */

#include "runtime/listen_rest.h"

#include <errno.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"

#define TELL_US UINT64_C(60000000) /* between two lines about one listener */

bool listen_must_rest(struct listen_rest *r, const char *module, int error)
{
    if (error != EMFILE && error != ENFILE && error != ENOBUFS && error != ENOMEM)
        return false;
    const uint64_t now_us = clock_boot_us();
    if (r->told_us == 0 || now_us >= r->told_us + TELL_US) {
        r->told_us = now_us;
        log_warn(module, "no file descriptors for new connections: they wait", "error=\"%s\"",
                 strerror(error));
    }
    return true;
}
