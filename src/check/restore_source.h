/* restore_source.h -- the backup that a point in the log is reached from, and the entries behind
 * its state. */

#ifndef CHECK_RESTORE_SOURCE_H
#define CHECK_RESTORE_SOURCE_H

#include "check/check.h"
#include "check/restore_log.h"
#include "kv/backup_set.h"

struct restore_source {
    const struct restore_options *wanted;
    char backup[DISK_PATH_MAX];
    struct backup_manifest manifest;
    struct restore_log log;
};

/* Borrows wanted. Close it also after a failure. */
enum status restore_source_open(struct restore_source *s, const struct restore_options *wanted,
                                struct error *e);
/* The log without the backup's own segments. It borrows the sources: clear only its segment. */
struct restore_log restore_source_archive(const struct restore_source *s);
void restore_source_close(struct restore_source *s);

#endif
