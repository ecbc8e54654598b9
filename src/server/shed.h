/* shed.h -- shed-clients-after-ms: a node that cannot serve sends its clients to the others.
 *
 * Most libraries stay with a node that answers errors. Clients of Sentinel and of load balancers
 * look for another when their connection ends, those of Redis Cluster when they are told MOVED. */

#ifndef SERVER_SHED_H
#define SERVER_SHED_H

#include "command/command.h"

struct conn;
struct member;
struct server;

struct shed {
    uint64_t unfit_us; /* the first turn in which it could not serve; 0: it can */
    uint32_t guesses;  /* shed_target() */
    bool is_active;
};

/* In each turn, with a fresh server.status. */
void shed_turn(struct server *s);
/* Where the next client is sent: to the leader; without one to the other voters in turn, since
 * nobody knows which of them are well. NULL: the node does not shed, or knows no other. */
const struct member *shed_target(struct server *s);
/* Whether it is refused at once. Commands by which an operator looks at the node are not. */
bool shed_refuses(const struct conn *c, const struct command *command);
/* For a refused command, x's: appends the text of MOVED. false: its client is not to get one.
 * A login gets one too: a pool without open connections never comes to another command. */
bool shed_redirect(struct conn *c, const struct exec *x, struct buf *text);
/* Whether a client that cannot log in is closed without a reply: redis-py and redis-rb ask the
 * next Sentinel only then, not after an error. */
bool shed_hangs_up(const struct conn *c);
/* Ten times a second, for each connection. true: it was ended. A removed or quarantined node ends
 * its waiters and subscribers whatever the setting. */
bool shed_ends(struct conn *c);

#endif
