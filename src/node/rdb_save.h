/* rdb_save.h -- SAVE and BGSAVE: the state as a dump.rdb in this node's directory, while everything
 * goes on. Of the consensus half; included by consensus_parts.h.
 *
 *   ADMIN_SAVE_RDB -> WAIT -> CHECKPOINT -> WRITE -> DROP -> answer
 *
 * The file is written under a name of its own and takes the other's place when it is whole. It
 * holds all that was committed when it was asked for. */

#ifndef NODE_RDB_SAVE_H
#define NODE_RDB_SAVE_H

#include <stdatomic.h>

#include "node/snapshot.h"

struct admin;

enum rdb_save_step {
    RDB_SAVE_IDLE,
    RDB_SAVE_WAIT,       /* for a flush, and for an install to end */
    RDB_SAVE_CHECKPOINT, /* no install may begin */
    RDB_SAVE_WRITE,      /* takes as long as the state is large: the worker that has time */
    RDB_SAVE_DROP
};

struct rdb_save {
    struct job job;
    bool job_runs, job_done;
    enum rdb_save_step step;
    struct admin *admin;
    atomic_bool is_cancelled; /* the job looks at it, too */
    struct snapshot_place place;
    struct workers_port workers;
    uint64_t reserve; /* bytes that stay free */
    raft_index flush_to;
    uint64_t wait_us;
    uint64_t id, next_id; /* of the checkpoint; id 0: there is none */
    char checkpoint[DISK_PATH_MAX], part[DISK_PATH_MAX], file[DISK_PATH_MAX];
    char original[DISK_PATH_MAX]; /* the state whose files the checkpoint has */
    bool is_lone;                 /* no other state is known: damage does not cost it this one */
    uint64_t bytes, keys, applied_index;
    enum status status;
    struct error error;
};
void rdb_save_admin(struct consensus *c, struct admin *admin);  /* takes it, answers once */
void rdb_save_cancel(struct consensus *c, struct admin *admin); /* the one under way ends soon */
/* Removes what a save of this name left when its process ended. Not while one runs. */
void rdb_save_sweep(struct disk *disk, const char *dir, const char *name);
void rdb_save_turn(struct consensus *c);
/* Whether a snapshot may be installed now; if not, soon. */
bool rdb_save_gives_way(const struct consensus *c);
void rdb_save_close(struct consensus *c);

#endif
