/* source.h -- commands of another server in apply, for REPLICAOF (follow.c) and RAFT REPLAY
 * (replay.c). Every node makes their replies, since all must stop at the same refusal. */

#ifndef MACHINE_SOURCE_H
#define MACHINE_SOURCE_H

#include "machine/machine_internal.h"

struct source {
    const struct exec *outer; /* of the request that brought the commands */
    struct settings settings;
    struct request request; /* user, flags and selected database; the last command */
    struct arena arena;
    struct buf reply;
};

/* as: the user, the flags and the first database. */
void source_begin(struct source *s, const struct exec *outer, struct request as);
void source_end(struct source *s);

/* count > 0. False: the command was refused, and s->reply says why. */
bool source_run(struct source *s, const struct bytes *words, uint32_t count);
/* Replies to x, under this error code, which command was refused and why. */
void source_tell_refusal(const struct source *s, struct exec *x, const char *code);

bool source_is_select(const struct bytes *words);
/* missing_of_command(); a SELECT changes command->db. */
void source_tell_missing(struct machine *m, struct request *command,
                         const struct missing_rows *missing);

#endif
