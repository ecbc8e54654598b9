/* scrub.h -- a slow reading of the whole state, so that damage to rows that nobody uses is known
 * while other nodes still have them. Of the consensus half; included by consensus_parts.h.
 *
 *   its time, or ADMIN_SCRUB -> WAIT -> CHECKPOINT -> READ -> DROP
 *
 * It checks what the receiver of a snapshot checks (keyspace/verify.h), and only reports: a fault
 * of the program would be found on all nodes alike, and none of them may drop its state for that.
 *
 * Wall time is divided into periods of the interval, which begin at another moment for each node.
 * One is due in each. The time and the finding of the last one lie in a file of the state's
 * generation, so they outlast a restart and go with that state. */

#ifndef NODE_SCRUB_H
#define NODE_SCRUB_H

#include <stdatomic.h>

#include "node/snapshot.h"

struct admin;

enum scrub_step {
    SCRUB_IDLE,
    SCRUB_WAIT,       /* for a flush */
    SCRUB_CHECKPOINT, /* no install may begin */
    SCRUB_READ,
    SCRUB_DROP /* no install may begin: it writes into the generation */
};

struct scrub_record {
    uint64_t ended_s;             /* wall time; 0: there was none */
    char finding[ERROR_TEXT_MAX]; /* "": all is sound */
};

struct scrub {
    atomic_uint_fast64_t interval_s, rate; /* as in struct scrub_settings */
    struct scrub_record last;
    uint64_t period_s;      /* a wall time in the period that needs no more */
    uint64_t rests_from_us; /* the start, or the end of the last try */
    uint64_t installs;      /* of snapshots, as of `last` */
    uint64_t count;         /* that came to a result since the start */

    enum scrub_step step;
    struct job job;
    bool job_done;
    struct admin *admin; /* NULL: nobody asked for it */
    uint64_t begun_us;
    raft_index flush_to;
    const char *_Atomic called_off; /* why; NULL: it goes on */
    struct snapshot_place place;
    struct workers_port workers;
    char checkpoint[DISK_PATH_MAX];
    bool has_result; /* in `last`; set before SCRUB_DROP */
    enum status status;
    struct error error;
};

void scrub_open(struct consensus *c);
void scrub_admin(struct consensus *c, struct admin *admin); /* takes it, answers once */
void scrub_tick(struct consensus *c);
void scrub_turn(struct consensus *c);
/* Whether a snapshot may be installed now; if not, soon. */
bool scrub_gives_way(const struct consensus *c);
void scrub_close(struct consensus *c);

#endif
