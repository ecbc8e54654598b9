/* long_calls.h -- commands that a worker runs one after the other, on a view of the whole state
 * (command/long_read.h): those of a script or of a transaction. They have a host of their own,
 * which counts them; the node's host is told afterwards. */

#ifndef MACHINE_LONG_CALLS_H
#define MACHINE_LONG_CALLS_H

#include "command/long_read.h"
#include "keyspace/keyspace.h"

struct machine;

struct long_calls {
    struct long_task task;
    struct acl *acl;
    uint32_t user;
    struct buf counts; /* struct call_count each */
    struct key_lookups lookups;
};

/* In the data loop. false: x may not leave it, or somebody watches what it runs. */
bool long_calls_are_possible(const struct exec *x);
bool long_calls_exclude(const struct command *c); /* of one that does not write */
void long_calls_init(struct long_calls *c, const struct exec *x, struct long_task task);
void long_calls_tell(const struct long_calls *c, struct machine *m);
void long_calls_clear(struct long_calls *c);

/* In the worker. host gets c as its context. */
void long_calls_enter(struct long_calls *c, struct exec *x, const struct exec_host *host);
void long_calls_count(struct long_calls *c, const struct call_count *call);
/* After each command. error_code "": it has not failed. false: nobody wants the reply any more. */
bool long_calls_ran(struct long_calls *c, const struct exec *x, const char *error_code);
void long_calls_leave(struct long_calls *c, const struct exec *x);

#endif
