/* sidecar.h -- a process beside this one, between it and a connection.
 *
 *   this process -- socket pair -- sidecar -- connection -- server */

#ifndef IMPORT_SIDECAR_H
#define IMPORT_SIDECAR_H

#include <stddef.h>
#include <sys/types.h>

#include "base/status.h"

/* Has to return when the other end of local is closed. */
typedef void sidecar_fn(int local, int remote, void *context);

/* run gets a copy of remote, and no other descriptor of this process but the standard ones.
 * *end: our end of the pair, or -1. */
enum status sidecar_start(int remote, sidecar_fn *run, void *context, int *end, struct error *e);

/* The bytes that a call of read() or write() moved; sets *is_over if the connection is gone. */
size_t sidecar_moved(ssize_t done, bool *is_over);

#endif
