/* sentinel_open.h -- sentinel-open yes: sentinel-port is a Sentinel without a password, as most
 * are beside a Redis that has one. Its connections (conn.is_sentinel) have no user. They learn
 * addresses and hear +switch-master, in a pub/sub of their own; nothing else is there. */

#ifndef SERVER_SENTINEL_OPEN_H
#define SERVER_SENTINEL_OPEN_H

#include "command/command.h"

struct command_info;
struct server;

#define SENTINEL_SUBSCRIPTIONS_MAX 32u /* of one kind and connection */
#define SENTINEL_CHANNEL_MAX 256       /* bytes of a name */

bool sentinel_open_has(const struct command_info *info);
/* Those that a Sentinel answers otherwise than a server. false: x's is none of them. */
bool sentinel_open_execute(struct server *s, struct exec *x);

#endif
