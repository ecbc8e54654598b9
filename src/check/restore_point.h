/* restore_point.h -- finds the entry at which a restore ends, before anything is copied. */

#ifndef CHECK_RESTORE_POINT_H
#define CHECK_RESTORE_POINT_H

#include "check/restore_source.h"

/* Between two entries: the cluster was at rest, or its leader's clock made a step. */
#define JUMP_MS (UINT64_C(10) * 60 * 1000)

struct restore_point {
    uint64_t index, clock_ms;
    uint64_t next_clock_ms; /* of the first entry behind a point in time; 0 = there is none */
    bool is_doubtful;       /* the archive's copy of the backup's last entry is older than that */
};

/* Reads all entries up to the point: it fails if one is missing or damaged, or terms fall. */
enum status restore_point_find(struct restore_point *p, struct restore_source *s, struct error *e);

#endif
