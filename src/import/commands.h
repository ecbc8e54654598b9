/* commands.h -- requests of an AOF or of a replication stream. */

#ifndef IMPORT_COMMANDS_H
#define IMPORT_COMMANDS_H

#include "import/input.h"

/* One request; raw is all of it, name its first word in lower case. False: see the input. */
#define COMMAND_NAME_SIZE 24
bool command_next(struct input *in, struct buf *raw, char name[static COMMAND_NAME_SIZE]);
/* The database of such a request that is a SELECT. */
uint32_t command_selected(struct bytes raw);
bool command_leaves_multi_open(const char *name, bool was_open);
/* Of a stream itself, or empty: there is nothing to run. */
bool command_is_noise(const char *name);
/* Take such a request apart: first the number of its words, then each. */
size_t command_take_count(struct bytes *raw);
struct bytes command_take_word(struct bytes *raw);

void command_append(struct buf *to, const struct bytes *words, size_t count);

#endif
