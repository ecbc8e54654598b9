/* forecast.h -- requests that will return large values enter the log as their replies find room.
 *
 * What is in the log cannot wait, and a few bytes of it may ask for gigabytes. So the size of a
 * reply is forecast from the rows of its keys, if memory has them. All clients together have about
 * FORECAST_BYTES_MAX of such replies under way, and add none while large reads wait (outlet.h).
 * The others stand in a line (lines.h). Requests with small replies are not held back.
 *
 * A forecast decides nothing but when a request is taken. */

#ifndef SERVER_FORECAST_H
#define SERVER_FORECAST_H

#include "base/bytes.h"

#define FORECAST_BYTES_MAX ((uint64_t)64 << 20) /* take longer to send than a round of the log */

struct incoming;
struct server;
struct slot;

struct forecast {
    uint64_t bytes;            /* of all slots */
    uint64_t script_bytes_max; /* a script may return its keys, but mostly does not */
};

void forecast_init(struct forecast *f);

/* 0: small, or not known. */
uint64_t forecast_of(const struct incoming *in);
bool forecast_has_room(const struct server *s);
/* Notes the forecast in the request, for its slot. false: it has to wait. */
bool forecast_admits(struct incoming *in);
/* A slot that has a forecast was answered, without an error. */
void forecast_learn(const struct slot *slot, size_t reply_bytes);

#endif
