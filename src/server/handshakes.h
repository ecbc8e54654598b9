/* handshakes.h -- the TLS port: connections are accepted, and their handshakes done, on a thread of
 * its own, which gives way to the others. So a thousand clients that connect at once, or strangers
 * that say nothing, are never in the way of commands.
 *
 *   TLS port -> accept -> handshake -> mailbox -> data loop: handshakes_take()
 *                  \-> plain text, no certificate, no time: a line in the log, the end */

#ifndef SERVER_HANDSHAKES_H
#define SERVER_HANDSHAKES_H

#include "base/status.h"
#include "runtime/stream.h"

#define HANDSHAKES_MAX 1024 /* at once; further clients wait in the system's queue */

struct certificates;
struct config;
struct handshakes;
struct loop;

/* Listens on tls-port, unless that is 0. receiver is woken for what is ready. */
enum status handshakes_open(const struct config *config, struct certificates *certificates,
                            struct loop *receiver, struct handshakes **handshakes, struct error *e);
/* So many more clients may come: their descriptors are those that handshakes may take. */
void handshakes_set_room(struct handshakes *h, uint64_t clients);
/* The data loop has much to do: handshakes slow down where processors are scarce. */
void handshakes_set_busy(struct handshakes *h, bool is_busy);
/* The next connection whose handshake is over; false: there is none. */
bool handshakes_take(struct handshakes *h, struct stream *s);
void handshakes_close(struct handshakes *h);

#endif
