/* restore_point.h -- finds the entry at which a restore ends, before anything is copied. */

#ifndef CHECK_RESTORE_POINT_H
#define CHECK_RESTORE_POINT_H

#include "check/check.h"
#include "check/restore_log.h"
#include "kv/backup_set.h"

/* Between two entries: the cluster was at rest, or its leader's clock made a step. */
#define JUMP_MS (UINT64_C(10) * 60 * 1000)

struct restore_point {
    const struct restore_options *wanted; /* in */
    const struct backup_manifest *backup; /* in */
    uint64_t index, clock_ms;
    uint64_t next_clock_ms; /* of the first entry behind a point in time; 0 = there is none */
};

/* Reads all entries up to the point: it fails if one is missing or damaged. */
enum status restore_point_find(struct restore_point *p, struct restore_log *log,
                               struct error *e) MUST_CHECK;

#endif
