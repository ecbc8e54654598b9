/* forecast.h -- requests that will return large values enter the log as their replies find room.
 *
 * What is in the log cannot wait, and a few bytes of it may ask for gigabytes. So the size of a
 * reply is forecast from the rows of its keys, if memory has them. All clients together have about
 * FORECAST_BYTES_MAX of such replies under way, and add none while large reads wait (outlet.h).
 * The others stand in a line (lines.h). Requests with small replies are not held back.
 *
 * Where the arguments do not tell how much of its keys a request returns, the forecast is all of
 * them, up to a bound. Each command and script has its own, which follows its replies on large
 * keys: else those that take a few elements of a large key would go one at a time.
 *
 * A forecast decides nothing but when a request is taken. */

#ifndef SERVER_FORECAST_H
#define SERVER_FORECAST_H

#include "command/command.h"

#define FORECAST_BYTES_MAX ((uint64_t)64 << 20) /* take longer to send than a round of the log */
#define FORECAST_SCRIPTS 256                    /* bounds, by a hash: scripts may share one */

struct incoming;
struct server;
struct slot;

/* The bytes of a reply, by the keys and arguments of its request. */
struct reply_guess {
    uint64_t likely;
    uint64_t possible; /* beyond that */
};

struct reply_forecast {
    uint64_t bytes;  /* 0: small, or not known */
    uint32_t *bound; /* that the reply will set; NULL: none */
};

struct forecast {
    uint64_t bytes;                                          /* of all slots */
    uint32_t bounds[COMMAND_NUMBERS_MAX + FORECAST_SCRIPTS]; /* bytes */
};

void forecast_init(struct forecast *f);

/* Adds a command to the guess for its transaction. */
void forecast_queue(const struct incoming *in);
bool forecast_has_room(const struct server *s);
/* Notes the forecast in the request, for its slot. false: it has to wait. */
bool forecast_admits(struct incoming *in);
/* The slot was answered; 0 bytes: it blocks. */
void forecast_learn(const struct slot *slot, size_t reply_bytes);

#endif
