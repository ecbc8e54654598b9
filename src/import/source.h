/* source.h -- where the data comes from: files of Redis, or a server that runs. */

#ifndef IMPORT_SOURCE_H
#define IMPORT_SOURCE_H

#include "import/commands.h"
#include "import/progress.h"
#include "import/target.h"

/* dump.rdb; an AOF, with or without an RDB at its begin; or an appendonlydir with its manifest. The
 * whole is looked through before the first key is sent. */
bool source_files(const char *path, struct target *target, struct progress *progress,
                  struct error *e);

struct server_options {
    struct address address;
    bool follow; /* goes on with what is written there, until SIGINT or SIGTERM */
    bool scan;   /* by SCAN and DUMP, where PSYNC is not allowed */
    bool cluster; /* all primaries of the Redis Cluster that it is a node of */
};
bool source_server(const struct server_options *options, struct target *target,
                   struct progress *progress, struct error *e);
/* Fails if a slot moves, or a primary is replaced, before all are copied; or if a primary knows
 * another that the source does not. */
bool source_cluster(const struct server_options *options, struct target *target,
                    struct progress *progress, struct error *e);

/* What all sources use: the visitor that fills the target, and says how far it is. */
struct sender {
    struct target *target;
    struct progress *progress;
    const struct input *in;
};
struct rdb_visitor sender_visitor(struct sender *sender);

/* Sends what command_next() read, if it changes data. */
bool command_forward(struct target *target, const struct buf *raw, const char *name);

#endif
