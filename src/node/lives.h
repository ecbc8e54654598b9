/* lives.h -- whether a node is the newest that there was of it, or runs on an older copy of its
 * directory: a virtual machine set back, a file backup put back, a second process.
 *
 *   each start of a directory: a boot number, one higher, and a mark by chance. A directory
 *   remembers its newest marks, so it can tell of each late life whether that was its own.
 *
 *   boot   5    6    7 ...           7' is a start on a copy made while 6 ran, or before 7: what 7
 *   mark   a -> b -> c               has promised, 7' does not know. Others have heard of (7, c),
 *                 \-> c'   7'        and c is not among the marks of 7'.
 *
 * On each connection WIRE_LIFE goes first: who the sender is by this, and the newest life of the
 * receiver that it has heard of, in this life or an earlier one. Whoever does not descend from
 * what is known of it is not listened to, and told; it finds the same by its own marks, and is
 * quarantined. A leader that knows an entry to be acknowledged by a former life, which the log of
 * the new one does not reach, says so too. A machine that is set back with its memory goes on in
 * the same life; it finds out by the heartbeats of a leader that counts on such an entry.
 *
 * A copy of a life that nobody who is there has heard of cannot be told from that life. */

#ifndef NODE_LIVES_H
#define NODE_LIVES_H

#include "base/bytes.h"
#include "base/status.h"
#include "raft/types.h"

#define LIVES_OWN 16   /* marks that a directory remembers, and says */
#define LIVES_KNOWN 64 /* other nodes; of those that are gone, some may be forgotten */

struct consensus;
struct raft_message;

struct life {
    uint64_t incarnation; /* of the introduction: an emptied node that gets its id again has new */
    uint64_t boot;
    uint32_t mark; /* never 0 */
};

struct known_life {
    raft_node node;
    struct life newest; /* boot 0: only older builds were heard there */
    bool is_refused;    /* who speaks there now is not it */
    raft_index lost;    /* it has acknowledged this entry, and has it no more; 0 = not known */
};

struct lives {
    struct life own;
    uint32_t marks[LIVES_OWN]; /* marks[i]: of boot own.boot - i; 0 = a life that had none */
    bool is_outlived;          /* this directory is an older copy, also after the next start */
    struct known_life known[LIVES_KNOWN];
    uint32_t known_count;
    bool is_unwritten; /* the row waits for room at the log writer */
    uint64_t told_us;
    uint32_t heartbeats_beyond; /* the end of our log, in a row */
};

/* Begins a life: what earlier ones knew is in the row that they left. Writes it anew, durably. */
enum status lives_open(struct consensus *c, struct bytes row, struct error *e);
void lives_introduced(struct consensus *c); /* this node was given its id just now */
void lives_say(struct consensus *c, raft_node to, int channel); /* first on each connection */
void lives_receive(struct consensus *c, raft_node from, struct bytes body);
/* Of each heartbeat, with what the core made of it. */
void lives_heartbeat(struct consensus *c, const struct raft_message *m, enum status taken);
/* Whether who speaks there is not listened to, nor an older copy to anybody; but for some frames:
 * who it is, and that it wants to be healed. */
bool lives_refuses(const struct consensus *c, raft_node from);
bool lives_lets_through(uint8_t frame_type);
void lives_tick(struct consensus *c);

#endif
