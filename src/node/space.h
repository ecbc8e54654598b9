/* space.h -- what a disk that is nearly full stops (ARCHITECTURE §6.4). */

#ifndef NODE_SPACE_H
#define NODE_SPACE_H

#include "raft/raft.h"

/* This part of disk-reserve stays free of flushes, snapshots, and compactions of state and log. */
#define RESERVE_KEPT_SHARE 4

struct consensus;
struct disk;
struct wire_raft;

/* Bytes that these may claim (disk.h). Unlimited without a reserve, and where free space cannot be
 * told: the write will tell. store: LOG_DIR or STATE_DIR. From any thread. */
uint64_t space_to_claim(struct disk *d, const char *dir, const char *store, uint64_t disk_reserve);

void space_open(struct consensus *c);
void space_tick(struct consensus *c);
/* Less than another disk-reserve is free above the limit at which writes are refused. */
bool space_is_short(const struct consensus *c);
/* At the leader: the peer has as much room as a majority has. Each quorum holds such a voter. */
bool space_suits_leader(struct consensus *c, raft_node node);
void space_heard(struct consensus *c, raft_node from, const struct wire_raft *raft);
/* Whether m is dropped, as if it were lost: the log has no room for it. */
bool space_refuses(const struct consensus *c, const struct raft_message *m);

#endif
