/* restore_log.h -- entries from the segments of a backup and of an archive, as one row. */

#ifndef CHECK_RESTORE_LOG_H
#define CHECK_RESTORE_LOG_H

#include "kv/disk.h"
#include "kv/segment.h"

struct log_source {
    char dir[DISK_PATH_MAX];
    struct segment_names names;
    size_t passed; /* so many of them end before the next entry */
};

struct restore_log {
    struct disk *disk;
    uint64_t cluster;
    struct log_source *sources; /* the backup's own, the archive, node-<id> in it of every node */
    size_t source_count;
    struct segment segment; /* the one in hand */
    uint64_t next;          /* of the entry that comes next */
};

enum status restore_log_open(struct restore_log *l, const char *dir, struct error *e);
/* An archive-dir, or that of one node in it. NOT_FOUND: it has no segment of the cluster. */
enum status restore_log_archive(struct restore_log *l, const char *dir, struct error *e);
void restore_log_close(struct restore_log *l);

void restore_log_seek(struct restore_log *l, uint64_t index);
/* The next entry, borrowed until the next call. NOT_FOUND: no source has it; first_behind is then
 * where the next segment begins, 0 = there is none. CORRUPT: all that have it are damaged. */
enum status restore_log_next(struct restore_log *l, const struct segment_entry **entry,
                             uint64_t *first_behind, struct error *e);

#endif
