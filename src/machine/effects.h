/* effects.h -- what commands tell the host, kept until it is certain that their changes stay. */

#ifndef MACHINE_EFFECTS_H
#define MACHINE_EFFECTS_H

#include "base/buf.h"
#include "command/command.h"

struct effects {
    struct buf log;     /* its size is charged to scripts: the same on all nodes */
    struct buf patches; /* of its changes, on nodes that make them */
    struct buf tracked; /* on the origin: size of log:8 key ... */
    bool tracks_more;   /* than that has room for */
};

void effects_clear(struct effects *e);

/* args: of the command that made the change, as it is counted. */
void effects_note_changed(struct effects *e, const struct bytes *args,
                          const struct key_change *change);
void effects_note_flushed(struct effects *e, const struct bytes *args, int64_t db);
void effects_note_publish(struct effects *e, const struct exec *x);
/* false: nothing is to be told before it, so it is the caller's to tell now. */
bool effects_note_tracked(struct effects *e, const struct bytes *key);

/* Tells x->host, on behalf of x's client, and empties e. */
void effects_tell(struct effects *e, const struct exec *x);

#endif
