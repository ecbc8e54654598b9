/* uses.h -- nodes tell each other which keys their clients have read, while keys are evicted by LRU
 * or LFU: the leader chooses, and each node may lead next. Writes reach all nodes by the log.
 *
 *   USES  type:1 count:2 (key:8)*      at most once, and dropped where a link is slow */

#ifndef SERVER_USES_H
#define SERVER_USES_H

#include "base/buf.h"

struct server;

void uses_cron(struct server *s);
/* r: behind the type. false: it makes no sense. */
bool uses_told(struct server *s, struct reader *r);

#endif
