/* foreign.h -- commands and ACL categories that Redis, Valkey or their usual modules have, and this
 * build has not. Files that were written for those servers name them.
 *
 * A rule about one grants and forbids nothing here, so whoever reads such a file may leave it out.
 * Any other unknown name may be a mistake, as "-flushal" is, and stays to be refused. Apply never
 * asks this: ACL SETUSER has to come to the same on every build. */

#ifndef COMMAND_FOREIGN_H
#define COMMAND_FOREIGN_H

#include "base/buf.h"

#define FOREIGN_LEFT_OUT_TEXT "left out, as there is no such command or category here:"

/* Modules' commands are known by their prefix alone: "json.set", but also "json.sett". */
bool foreign_is_command(struct bytes name);

/* Is shown a rule such as "-vadd", "+vsim|key" or "+@search". Returns whether it is left out. */
typedef bool foreign_judge(void *context, struct bytes rule);

/* Appends one word of ACL SETUSER to *kept, without the foreign rules that judge leaves out. The
 * parentheses of a selector stay, so that its other rules do not become the user's own. */
void foreign_strip_rules(struct bytes word, foreign_judge *judge, void *context, struct buf *kept);

#endif
