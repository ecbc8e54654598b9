/* refusal.h -- why this node takes no commands, or not this one: what is told to clients before
 * anything is done. All of it means: not executed. */

#ifndef SERVER_REFUSAL_H
#define SERVER_REFUSAL_H

#include <stdint.h>
#include "base/bytes.h"

struct command;
struct conn;
struct server;

#define REFUSAL_NO_CLUSTER_TEXT \
    "LOADING this node belongs to no cluster yet: RAFT ADD it on a member"

/* Why the state cannot be asked or changed by this command just now; NULL: it can. */
const char *refusal_state(const struct conn *conn, const struct command *c);
/* The node is removed or quarantined: it will hear of no more writes or messages. */
bool refusal_is_for_good(const struct server *s);
/* What an unknown command belongs to, if that is a part of Redis that is not here; else NULL. */
const char *refusal_absent(struct bytes name);
/* Why nobody can say who may do what. */
const char *refusal_judge(const struct server *s);
/* Why no more requests are taken, though clients are read; NULL: they are, or soon will be. */
const char *refusal_room(const struct server *s);
/* Whether commands with these flags are refused for want of space on disks (§6.4); deletes go on
 * while there is a little room. */
bool refusal_lacks_space(const struct server *s, uint32_t flags);
const char *refusal_space(const struct server *s);

#endif
