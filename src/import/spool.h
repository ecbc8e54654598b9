/* spool.h -- takes what a source sends as fast as it comes, and keeps it in a file until its turn.
 *
 * A source holds all writes in memory that a replica has not taken, and drops the replica beyond
 * client-output-buffer-limit (256 MB, or 64 MB for a minute). A cluster takes a copy more slowly
 * than a replica loads it, so a busy source would drop it each time before the end. */

#ifndef IMPORT_SPOOL_H
#define IMPORT_SPOOL_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

/* Of avow-import: where it keeps what it cannot send yet, and the bytes that it leaves free. */
const char *spool_default_dir(void);
#define SPOOL_RESERVE (UINT64_C(1) << 30) /* a node may have its data on that disk */

/* false: errno says why. *fd is the caller's to close unless it is -1. */
bool spool_unnamed_file(const char *dir, int *fd);

/* The file has no name, and takes at most a third of the free space above reserve. Without room,
 * the source has to wait. */
struct spool_options {
    const char *dir;
    uint64_t reserve;  /* bytes */
    struct bytes sign; /* sent to the source each second while something waits here */
    /* Is shown all that comes, in the spool's process, until it returns true. If the source ends
     * before that, what waits is of no use, and the reader finds the end at once. May be NULL. */
    bool (*is_of_use)(void *context, struct bytes more);
    void *context;
};

struct spool_end {
    int fd;                      /* closing it ends the spool and frees its file */
    const atomic_bool *is_ahead; /* something waits that is not in the socket yet */
};

/* From now on, what comes on the socket fd is read from end->fd, with the same timeout. fd is still
 * there to write to. */
enum status spool_open(const struct spool_options *options, int fd, struct spool_end *end,
                       struct error *e);
/* Whether a read would not have to wait for the source. */
bool spool_has_more(const struct spool_end *end);
/* Frees all but the descriptor; it may never have been opened. */
void spool_forget(struct spool_end *end);

#endif
