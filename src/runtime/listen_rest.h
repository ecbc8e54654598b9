/* listen_rest.h -- listeners for which accept() finds no descriptor, or no memory, left: they rest,
 * since asking on and on would only burn time and fill the log. */

#ifndef RUNTIME_LISTEN_REST_H
#define RUNTIME_LISTEN_REST_H

#include <stdint.h>

#define LISTEN_REST_MS 100

struct listen_rest {
    uint64_t told_us; /* when the log said so; boot */
};

/* error is accept()'s. true: rest for LISTEN_REST_MS. Says so in the log, once a minute at most. */
bool listen_must_rest(struct listen_rest *r, const char *module, int error);

#endif
