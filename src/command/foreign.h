/* foreign.h -- commands and ACL categories that Redis, Valkey or their usual modules have, and this
 * build has not. Files and scripts that were written for those servers name them.
 *
 * A rule about one grants and forbids nothing here, so it is left out. Any other unknown name may
 * be a mistake, as "-flushal" is, and stays to be refused. Apply never asks this, since ACL SETUSER
 * has to come to the same on every build: the origin leaves such rules out before the log. */

#ifndef COMMAND_FOREIGN_H
#define COMMAND_FOREIGN_H

#include "base/arena.h"
#include "base/buf.h"

#define FOREIGN_LEFT_OUT_TEXT "left out, as there is no such command or category here:"

/* Modules' commands are known by their prefix alone: "json.set", but also "json.sett". */
bool foreign_is_command(struct bytes name);

/* Is shown a rule such as "-vadd", "+vsim|key" or "+@search". Returns whether it is left out. */
typedef bool foreign_judge(void *context, struct bytes rule);

/* Leaves all out, and appends each to the struct buf at left_out, behind a blank. */
bool foreign_leave_out(void *left_out, struct bytes rule);

/* Appends one word of ACL SETUSER to *kept, without the foreign rules that judge leaves out. The
 * parentheses of a selector stay, so that its other rules do not become the user's own. */
void foreign_strip_rules(struct bytes word, foreign_judge *judge, void *context, struct buf *kept);

/* args, from arena, without foreign rules in the words from first on; a word may be left empty.
 * *left_out: as of foreign_leave_out(). */
const struct bytes *foreign_strip_words(struct arena *arena, const struct bytes *args, size_t first,
                                        size_t count, struct buf *left_out);

#endif
