/* child.h -- a process of this very program beside the node, at one end of a pair of sockets; the
 * other end is a connection of the node itself, with all rights (REPLICAOF, MIGRATE).
 *
 * What waits for other servers, or takes memory for their data, does so there. */

#ifndef SERVER_CHILD_H
#define SERVER_CHILD_H

#include <stdint.h>
#include <sys/types.h>

struct buf;
struct conn;
struct server;

struct child {
    pid_t pid;     /* 0: none runs */
    uint64_t conn; /* id of its connection */
};

/* argument: of main(), behind the program's name; task: for messages. NULL: it cannot be started,
 * and the log says why. */
struct conn *child_start(struct server *s, struct child *c, char *argument, const char *task);
/* Whether it has ended by itself, since the last time; its connection is closed then. */
bool child_has_ended(struct server *s, struct child *c);
void child_end(struct server *s, struct child *c); /* it keeps nothing */

/* How the node speaks TLS to other servers: the first words of what a child is told, as
 * import/parent.h takes them. */
#define CHILD_TLS_WORDS 5
void child_tell_tls(const struct server *s, struct buf *to);
void child_tell(struct buf *to, const char *word); /* one more */

#endif
