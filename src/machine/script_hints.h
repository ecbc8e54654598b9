/* script_hints.h -- which scripts and functions have been seen to write, and to read the store
 * often. A guess of this node's own: wrong, it costs time, and decides nothing else. */

#ifndef MACHINE_SCRIPT_HINTS_H
#define MACHINE_SCRIPT_HINTS_H

#include "base/bytes.h"

#define SCRIPT_HINTS 4096

struct script_hints {
    uint64_t writers[SCRIPT_HINTS];
    struct script_weight {
        uint32_t hint;
        uint32_t heavy_runs; /* for which it still counts as heavy */
    } weights[SCRIPT_HINTS];
};

/* A script by its sha or its function. */
uint64_t script_hint_of_name(struct bytes name);
/* The same as a request spells it, in any case; cheap enough for each run. Never 0. */
uint32_t script_hint_of_call(struct bytes name);
/* Sources of one shape differ in numbers and quoted words alone, names of commands excepted: many
 * applications build their values into the script. */
uint64_t script_hint_of_shape(struct bytes source);

bool script_hints_has_written(const struct script_hints *h, uint64_t hint);
void script_hints_note_writer(struct script_hints *h, uint64_t hint);

/* Light: it has run, and of late never so that a rehearsal would have helped. A new one is
 * judged by the shape of its source, if given. */
bool script_hints_is_light(const struct script_hints *h, uint32_t call, struct bytes source);
void script_hints_note_run(struct script_hints *h, uint32_t call, struct bytes source,
                           bool was_heavy);

#endif
