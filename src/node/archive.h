/* archive.h -- committed entries are kept for ever, as segments in archive-dir/node-<id>: what a
 * backup needs to be restored to any point behind it. Of the consensus half.
 *
 *   log   first ..... archived | ..... min(committed, persisted) ... last
 *         \_ may be cut _/      \_ a segment each archive-interval, or SEGMENT_BYTES of it
 *
 * The log is cut only behind what is archived. An archive that cannot be written to pins it for
 * PINNED_LOGS times log-keep; then it is cut all the same, since a node that fills its disk is no
 * use to anybody, and the hole is counted, logged, and told by RAFT DOCTOR. A snapshot's install
 * makes one too. What other nodes archive below the same directory may fill it.
 *
 * While a disk is not mounted, segments go below its mount point. So the folder is looked at again
 * when the last segment is gone from it, and what it lacks is written from the log, or is a gap.
 * It is also looked at while it has a gap, to see the segments before that go.
 *
 * A directory that was put back to an older copy goes on under its cluster's id, with other entries
 * at indexes that the archive has. So a start compares the newest entry that both have, and all
 * that the archive has behind it. While one differs nothing is added: a restore would mix them. */

#ifndef NODE_ARCHIVE_H
#define NODE_ARCHIVE_H

#include "node/backup.h"

struct archive_gap {
    raft_index first, last; /* 0: none */
    bool is_listed;         /* a look has seen segments before it */
};

struct archive {
    struct job job;
    bool job_runs, job_done;
    uint64_t job_us;       /* when it was submitted */
    bool is_known;         /* what lies there was looked at */
    const char *dir;       /* in it node-<id>, where the task writes */
    struct segment_task task;
    struct segment_names names; /* that the look found, until they are compared */
    raft_index found;      /* where they end, */
    raft_index found_whole; /* and their part that goes on from .base without a gap */
    bool has_compared;     /* the job has, and written nothing */
    struct segment_name written; /* last; the worker's */
    bool has_missed;             /* the job has: the segment before its own */
    uint64_t look_us;            /* when the folder is looked at again; 0: there is no need */
    raft_index base;       /* the log begins behind it: at the look, at the newest gap */
    raft_index archived;   /* everything up to here is there, or counted as a gap */
    struct archive_gap gap; /* the newest */
    uint64_t gaps, segments;
    uint64_t due_us;       /* not before that */
    uint64_t log_bytes, taken_bytes; /* compaction.log_bytes up to .archived; of the job */
    uint64_t failing_us, warned_us; /* since when; 0 = it is fine */
    uint64_t stop_us;      /* since when the node's end waits, */
    raft_index stop_index; /* for this entry */
    enum status status;
    struct error error;
};
void archive_tick(struct consensus *c);
/* At an orderly end, again until true: what was committed at the first call is archived, or cannot
 * be in time. */
bool archive_finish(struct consensus *c);
/* The log may be cut up to here, as far as the archive is concerned. */
raft_index archive_limit(struct consensus *c, const struct raft_status *at);
void archive_close(struct consensus *c);

#endif
