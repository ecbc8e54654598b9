/* mail.h -- what the two halves of a node tell each other: copied structs through two mailboxes.
 *
 *      data loop (shard)   -- to_consensus -->   consensus loop
 *                          <--  to_shard   --
 *
 * A block in a mail carries one reference, which goes over to the receiver. */

#ifndef NODE_MAIL_H
#define NODE_MAIL_H

#include "base/bytes.h"

struct block;
struct admin;

#define TO_CONSENSUS_MAX 4096
#define BATCHES_UNSETTLED_MAX 64 /* of one origin, mailed and not settled: consensus keeps them */
/* Their bytes, so that large values do not pile up before a disk or a link; one more may go. */
#define BYTES_UNSETTLED_MAX ((uint64_t)16 << 20)
#define TO_SHARD_MAX 8192
#define UNAPPLIED_MAX TO_SHARD_MAX /* entries mailed and not yet applied */

enum consensus_mail_kind {
    MAIL_BATCH,     /* a sealed batch: .block (requests), .batch, .term, .count. Numbers rise, with
                       gaps; the same number comes again with a newer term (§3.1 step 11) */
    MAIL_READ,      /* .read_id: tell the read index */
    MAIL_APPLIED,   /* .index applied, .batch: own batches up to here are settled;
                       .unflushed_bytes; .ok: the node is behind (backlog.c) */
    MAIL_DURABLE,   /* .index, .term: a flush up to here was ingested; .bytes: of the state on disk;
                       .unflushed_bytes: of changes that are in memory alone;
                       .apply_us: what apply has taken from the start up to there */
    MAIL_DIGEST,    /* .index, .id: the running digest there (digest.h) */
    MAIL_INSTALLED, /* .index applied, .ok: by a snapshot; else it was not needed any more */
    MAIL_PERSISTED, /* from the log writer: .id */
    MAIL_RELAY,     /* .block (bytes for other data halves), .index: their stamp, .node: to whom,
                       0 = to all that are connected (relay.c) */
    MAIL_RELAY_TAKEN, /* .id: bytes of MAIL_RELAYED and _TO_PREPARE taken out of the mailbox */
    MAIL_PREPARE,   /* .block: a write that is about to come, for all others (prepare.c) */
    MAIL_LISTEN,    /* .ok: clients here wait for what others write, or do not any more */
    MAIL_ADMIN,     /* .admin: carry out, send back */
    MAIL_STOP,      /* hand over leadership, then answer MAIL_STOPPED */
};

struct consensus_mail {
    enum consensus_mail_kind kind;
    struct block *block;
    struct admin *admin;
    uint64_t batch, term, index, id, read_id, node, bytes, unflushed_bytes, apply_us;
    uint32_t count;
    bool ok;
};

enum shard_mail_kind {
    MAIL_COMMITTED, /* .index .term .entry_kind .block (payload; NULL: none): in order, no gaps */
    MAIL_INSTALL,   /* .index .term: what lies in incoming becomes the state; no entry follows
                       before MAIL_INSTALLED */
    MAIL_FLUSH,     /* .index: flush as soon as it is applied, for MAIL_DURABLE */
    MAIL_READ_INDEX,/* .read_id .ok .index .clock_ms: the leader's clock when it was asked */
    MAIL_STATUS,    /* .role .term .leader .commit_index .voters .space .space_own .space_leader
                       .service .batch_max .is_relay_jammed; .index: applied by a majority and not
                       here, else 0 */
    MAIL_SILENT,    /* .node: we lead, and it seems to be dead */
    MAIL_RELAYED,   /* of a MAIL_RELAY of another node: .node .boot .stream .sequence .index (stamp)
                       .block */
    MAIL_TO_PREPARE, /* .block of a MAIL_PREPARE of another node */
    MAIL_PEER,      /* .node .ok: the data connection to it stands (anew), or is gone */
    MAIL_ADMIN_DONE,
    MAIL_STOPPED,
};

/* Whether clients are served, or why not. */
enum service { SERVICE_FULL, SERVICE_REMOVED, SERVICE_QUARANTINED, SERVICE_LOADING };

struct shard_mail {
    enum shard_mail_kind kind;
    uint8_t entry_kind;
    uint8_t role; /* enum raft_role */
    uint8_t space, space_own, space_leader; /* enum space_level */
    uint8_t service;                        /* enum service */
    bool ok, is_relay_jammed;
    uint32_t voters;
    struct block *block;
    struct admin *admin;
    uint64_t index, term, leader, commit_index, read_id, clock_ms;
    uint64_t node, boot, stream, sequence;
    uint64_t batch_max; /* pace.h */
};

/* --- administration: RAFT and CLUSTER commands ------------------------------------------------ */

enum admin_op {
    ADMIN_STATUS,   /* -> raft, peers, log */
    ADMIN_ADD,      /* address: a new empty node; done when it is a voter */
    ADMIN_REMOVE,   /* node */
    ADMIN_TRANSFER, /* node, 0 = the best */
    ADMIN_ADD_LEARNER, /* address: a spare, which does not vote until it is promoted */
    ADMIN_REPLACE,  /* node goes, the new empty one at address comes, in one change */
    ADMIN_PROMOTE,  /* node, a learner, is to vote */
    ADMIN_HOLDING,  /* node is a log index: text is how many other members have it on disk */
    ADMIN_OPS,      /* peers send those before it; these are for the node itself: */
    ADMIN_BACKUP,   /* path: a directory here */
    ADMIN_SAVE_RDB, /* path: the name of a file in the node's directory */
    ADMIN_CANCEL_SAVE, /* of that file */
    ADMIN_SCRUB
};

#define ADMIN_TEXT_MAX 256
#define ADMIN_PATH_MAX 512
struct raft_status;

/* Made by the server, carried out by consensus (forwarded to the leader where it must be), given
 * back with ok and text. Owned by whoever holds it. */
struct admin {
    enum admin_op op;
    uint64_t node;
    char host[256];
    uint16_t port;
    char path[ADMIN_PATH_MAX];
    bool is_behind; /* ADMIN_BACKUP: acknowledged writes may be missing here */
    void *context;  /* the server's own */
    bool ok;
    char text[ADMIN_TEXT_MAX]; /* "OK", or an error that says what to do */
    uint64_t index;            /* ADMIN_SAVE_RDB: the last entry whose changes the file has */
    struct consensus_status *status; /* ADMIN_STATUS: owned by the admin; consensus.h */
};

#endif
