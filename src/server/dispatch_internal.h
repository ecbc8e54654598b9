/* dispatch_internal.h -- what dispatch.c, multi.c and postponed.c share. */

#ifndef SERVER_DISPATCH_INTERNAL_H
#define SERVER_DISPATCH_INTERNAL_H

#include "server/dispatch.h"
#include "server/route.h"

/* A request on its way through the checks. */
struct incoming {
    struct conn *conn;
    const struct bytes *parsed;
    uint32_t arg_count;
    const struct command *command;
    struct command_info *info;
    struct reply_forecast forecast; /* for its slot */
};

/* The slot of a request that is not held: the reads before it go first. */
struct slot *dispatch_slot(struct incoming *in);

/* For a reply that this node makes itself. */
void dispatch_begin_reply(struct exec *x, struct slot *slot, const struct incoming *in);

/* An error that also fails the transaction being queued; of EXEC, ends it as EXECABORT. */
enum dispatch dispatch_reject(struct incoming *in, const char *text);
/* The same, but EXEC gets the text as it is. */
enum dispatch dispatch_refuse(struct incoming *in, const char *text);

/* Runs what depends on nothing in flight: its reply waits in its slot. */
enum dispatch dispatch_now(struct incoming *in);

/* What changed the session. */
enum dispatch dispatch_ok(struct incoming *in, const char *text);

enum dispatch dispatch_no_room(struct incoming *in, enum line line);

/* A slice of its work is done: it comes again for the next. */
enum dispatch dispatch_next_turn(struct incoming *in);

enum dispatch dispatch_route(struct incoming *in, const struct request *request,
                             route_function *route);

enum dispatch dispatch_write(struct incoming *in, const struct request *request);

/* A read behind requests in the log. The next one has to follow it there, so a connection that is
 * never idle would sync all its reads. After CONN_RIDES_MAX they wait until none is in the log. */
enum dispatch dispatch_ride(struct incoming *in, const struct request *request);

/* Of a queued command: it may use or change what other requests are dispatched by. */
bool dispatch_makes_exec_a_barrier(const struct incoming *in);

/* All before it has been answered, or LATER. */
enum dispatch dispatch_barrier(struct incoming *in);

/* Nothing is dispatched behind it before it is answered. */
enum dispatch dispatch_alone(struct incoming *in, enum dispatch outcome);

struct request dispatch_as_request(const struct incoming *in, uint32_t db);

/* What it may do: a transaction what any of its commands may. With CMD_MAY_REPLICATE is what Redis
 * calls a write (CMD_PLAIN: SCRIPT LOAD is none there), without it a script that says that it only
 * reads. */
uint32_t dispatch_flags(const struct incoming *in);

/* multi.c: a command between MULTI and EXEC. */
enum dispatch multi_queue(struct incoming *in);

/* multi.c: a command that changes the session (enum session_op). */
enum dispatch multi_operation(struct incoming *in);
/* A WATCH whose keys cannot be read now: OK, and they count as changed. */
enum dispatch multi_watch_blindly(struct incoming *in);

#endif
