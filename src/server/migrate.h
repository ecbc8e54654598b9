/* migrate.h -- MIGRATE: keys to another server, by a process of this node's own (import/mover.h),
 * so that neither the log nor other clients wait for that server.
 *
 *   MIGRATE -> waits for a mover -> told what to do -> "MIGRATED" +OK -> the reply
 *
 * A mover stays for some seconds, with its connection to the other server, for the next one. */

#ifndef SERVER_MIGRATE_H
#define SERVER_MIGRATE_H

#include "server/child.h"

#define MOVERS_MAX 16 /* MIGRATEs under way; more wait */

struct pending;
struct resp_request;

struct mover {
    struct child child;
    struct pending *job; /* NULL: none */
    uint64_t free_us;    /* since when */
};

/* Starts movers for those that wait, ends those without work. */
void migrate_cron(struct server *s);
void migrate_close(struct server *s);
/* What a mover says; false: it is a command like others, by which it reads or deletes keys.
 * While the cluster follows a server, such a command ends the mover. */
bool migrate_ended(struct conn *c, const struct resp_request *r);

#endif
