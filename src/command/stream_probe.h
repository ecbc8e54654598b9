/* stream_probe.h -- the rows that writes of streams will look up (command_probe in command.h), or
 * walk (far_walk.h). */

#ifndef COMMAND_STREAM_PROBE_H
#define COMMAND_STREAM_PROBE_H

#include "command/far_walk.h"
#include "command/stream.h"

command_probe stream_probe_append;   /* key ... */
command_probe stream_probe_entries;  /* key ... id ... */
command_probe stream_probe_pending;  /* key group ... id ... */
command_probe stream_probe_claimed;  /* the same, with their entries */
command_probe stream_probe_delivery; /* GROUP group ... */

/* Of so many new entries for a group; 0: all. */
bool stream_delivery_goes_far(struct object *o, struct bytes group, uint64_t count,
                              struct far_way *way);
void stream_delivery_walk(struct exec *x, struct object *o, const struct far_way *way);

/* is_routine: it may come with each append, so that mostly there is little to take. */
bool stream_trim_goes_far(struct object *o, const struct stream_trim *t, bool is_routine,
                          struct far_way *way);
/* takes_each: no entries go as a span. */
void stream_trim_walk(struct exec *x, struct object *o, const struct stream_trim *t,
                      bool takes_each, const struct far_way *way);

#endif
