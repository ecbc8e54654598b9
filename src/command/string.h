/* string.h -- what the files of string commands share. */

#ifndef COMMAND_STRING_H
#define COMMAND_STRING_H

#include "command/args.h"

/* How long a string may get: proto-max-bulk-len, and no longer than the store takes one. */
uint64_t string_size_max(const struct exec *x);

/* Whether a string of size bytes may grow by more; replies with Redis's error if not. */
bool string_may_grow(struct exec *x, size_t size, size_t more);

/* Opens key args[n] as a string and replies with its value, or null. False: it was of another type,
 * and the error is the reply. */
bool string_reply_value(struct exec *x, uint32_t n);

/* What a write asks of the value that is there. */
enum value_condition { IF_ALWAYS, IF_EQUAL, IF_NOT_EQUAL, IF_DIGEST, IF_NOT_DIGEST };
/* Whether argument n is the word of one: IFEQ, IFNE, IFDEQ, IFDNE. */
bool arg_value_condition(struct exec *x, uint32_t n, enum value_condition *condition);
/* Whether a write has one that may read a string in several rows. */
command_condition compares_long_value;
/* *holds: of string o, with what is compared at argument n. false: that makes no sense, and the
 * error is the reply. */
bool value_condition_holds(struct exec *x, struct object *o, enum value_condition condition,
                           uint32_t n, bool *holds);

/* A deadline from argument n, in seconds or ms, from now on or since 1970. False: it replied. */
bool arg_deadline(struct exec *x, uint32_t n, bool seconds, bool relative, uint64_t *deadline_ms);

#endif
