/* host.h -- what commands ask of whoever runs them: the server, through shard and machine. */

#ifndef COMMAND_HOST_H
#define COMMAND_HOST_H

#include "base/bytes.h"
#include "command/events.h"
#include "command/reply.h"

struct acl_denial;
struct command;
struct exec;

/* A key was changed; with name not NULL also a keyspace event of that class. */
struct key_change {
    uint32_t event_class;
    const char *name;
    uint32_t db;
    struct bytes key;
    const struct bytes *patch; /* all that is new since the key was last told (patch.h); or NULL */
};

/* A script's calls of one command that had the same outcome. */
struct call_count {
    const struct command *command;   /* NULL: unknown */
    char error_code[ERROR_CODE_MAX]; /* empty: they succeeded */
    uint64_t calls, refusals;
};

/* What commands ask of whoever runs them. Called on every node, in apply order, for writes. */
struct exec_host {
    /* A command may tell of one key more than once. */
    void (*changed)(void *context, const struct exec *x, const struct key_change *change);
    /* A whole database was emptied; db -1: all. */
    void (*flushed)(void *context, const struct exec *x, int64_t db);
    /* Runs a CMD_LOCAL command at its place, replying through x. Only where x->client is real. */
    void (*local)(void *context, struct exec *x);
    /* A command that is not CMD_LOCAL is about to run, at its client: the origin alone hears of
     * it, and may not touch rows. true: ends() is to be called when the command has returned. Or
     * NULL. */
    bool (*begins)(void *context, const struct exec *x);
    void (*ends)(void *context, const struct exec *x);
    /* x->client may keep what it reads of key. begins() says so to x->host, and it comes back in
     * its order among the changes. key NULL: they were too many to be told. */
    void (*tracks)(void *context, const struct exec *x, const struct bytes *key);
    /* PUBLISH (is_shard: SPUBLISH) x->args of an EXEC or script that goes through the log: to each
     * node's own subscribers. Returns what the command replies in EXEC at its client. NULL: 0. */
    uint64_t (*publish)(void *context, const struct exec *x, bool is_shard);
    /* How many that would be now: for an EXEC whose messages wait until it has ended. NULL: 0. */
    uint64_t (*receivers)(void *context, const struct exec *x, bool is_shard);
    void (*ran)(void *context, const struct exec *x); /* of an EXEC, of a script; or NULL */
    /* A script has been running for a while, at its client: the others may be looked after.
     * may_end: it has changed nothing; true then ends it. Or NULL. */
    bool (*script_poll)(void *context, const struct exec *x, bool may_end);
    /* A run of it is over, whether or not that is the one which replies. Or NULL. */
    void (*script_ended)(void *context);
    /* Whether begins() or ran() have to see each command of x->client's script, or ran() each of
     * its transaction. NULL: no. */
    bool (*is_observed)(void *context, const struct exec *x);
    /* In place of ran() and refused(), for a script that ran in a worker. Or NULL. */
    void (*counted)(void *context, const struct call_count *count);
    /* A script's command was refused (x->command NULL: unknown), at its client. Or NULL. */
    void (*refused)(void *context, const struct exec *x, const char *code);
    /* Its user has no right to run x->command, at its client. Or NULL. */
    void (*denied)(void *context, const struct exec *x, const struct acl_denial *denial);
};

#endif
