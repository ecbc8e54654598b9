/* judge.h -- who a client is and what it may do, judged by users, rights and limits that are not
 * older than its question.
 *
 *   request                               asks first
 *   data commands that are let through    no: apply judges them at their place in the log
 *   ... of one who was asked no password  plain ones no (ACL_OPEN_USER), others yes
 *   ... his MULTI, DISCARD and UNWATCH    yes; without a majority they are let through
 *   what would be refused                 yes
 *   logins                                yes; without a majority nobody is let in or turned away
 *   MIGRATE                               yes; without a majority it moves nothing
 *   what this node answers itself         yes; without a leader this node's own knowledge has to do
 *   PING and the like, its own name ...   no
 *   anything while a script runs for long no: this node's own knowledge has to do
 *
 * One answer is good for all requests that were here when it was asked for. None is needed where
 * the node knows by itself that it has applied all there is: an only voter, or a leader by its
 * lease. */

#ifndef SERVER_JUDGE_H
#define SERVER_JUDGE_H

#include "server/conn.h"

/* Whether the request at the head of c's input may be let through or refused now; is_refused: what
 * this node knows is against it. ASKED: it has to wait, and comes again. UNSURE: neither. */
enum judged judge_request(struct conn *c, const struct command *command, uint32_t arg_count,
                          bool is_refused);
/* The same of its size: ASKED, or the limits are known as well as may be. */
enum judged judge_limits(struct conn *c);

/* Of the request that runs: another node leads, and this one could not make sure in time that it
 * has all that was acknowledged. One whose disk takes no flush has a better reason to give. */
bool judge_is_behind(const struct conn *c);

/* So many bytes of its input are here and wait. */
void judge_waiting(struct conn *c, size_t size);
/* A request of so many bytes was taken, perhaps before the answer: that is for no later one. */
void judge_taken(struct conn *c, size_t size);

#endif
