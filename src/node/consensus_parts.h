/* consensus_parts.h -- the small structs of the consensus half, by the file that they belong to.
 * Only consensus_internal.h includes it. */

#ifndef NODE_CONSENSUS_PARTS_H
#define NODE_CONSENSUS_PARTS_H

#include "base/queue.h"
#include "node/archive.h"
#include "node/rdb_save.h"
#include "node/change.h"
#include "node/consensus.h"
#include "node/lives.h"
#include "node/scrub.h"
#include "node/snapshot.h"
#include "node/wire.h"

#define PEERS_MAX BOOK_MAX
#define LOG_ENTRIES_MAX (1u << 24)   /* of the core: a log of so many refuses proposals */
/* APPENDs held behind a fetch: a whole window, and empty ones. More: back to probing. */
#define PEER_WAITING_MAX (2 * RAFT_INFLIGHT_MAX)
#define ORIGINS_MAX (PEERS_MAX + 1)  /* nodes whose batches a leader takes: all that it knows */
#define ROUNDS_MAX RAFT_READS_MAX
#define INBOUND_BYTES_MAX (64u << 20)/* frames noted and not yet handled */
#define MAIL_ROOM_KEPT 512           /* of the shard's mailbox: for read indexes, status, admin */
#define LEASE_ROUNDS 64              /* rounds whose time of sending is remembered */

/* --- admin.c ---------------------------------------------------------------------------------- */

/* Of a forwarded request: it may be lost, and the request must not be carried out again. */
struct past_answer {
    raft_node to;
    struct wire_admin_reply reply;
};

/* --- output.c --------------------------------------------------------------------------------- */

/* A write given to the log writer; what it points to stays until it is durable. */
/* Writes of the core, and the driver's own: one queue, numbered together. */
enum write_kind { WRITE_RAFT, WRITE_COMPACT, WRITE_INSTALL, WRITE_LIVES };
struct pending_write {
    struct queue_node node;
    enum write_kind kind;
    uint64_t raft_id; /* WRITE_RAFT: as the core knows it */
    struct log_job job;
    struct log_write write;
    struct log_hard_state hard;
    uint64_t submitted_us;
    size_t count; /* entries, blocks */
    struct log_entry *entries;
    struct block **blocks;
    struct log_config *configs;
};

/* A message that waits for after_write. */
struct held_message {
    struct queue_node node;
    struct raft_message message;
};

/* --- peers.c ---------------------------------------------------------------------------------- */

/* Entries that are not in the cache any more, read by a worker: for an APPEND and those behind it,
 * or for the data loop (peer 0). */
struct fetch {
    struct queue_node node; /* in consensus.fetches */
    struct job job;
    struct consensus *consensus;
    struct raft_message message;
    struct log_store *log;
    struct log_range range;
    struct log_block block;
    enum status status;
    struct error error;
    raft_node peer;
    bool done;
    size_t position; /* entries of block handed on already */
};

/* Relayed frames on a peer's data connection, in portions (relay_peers.c). Positions count the
 * bytes of all frames that the transport was given for it. */
struct relay_flow {
    uint64_t given, written; /* positions; the second as last seen */
    uint64_t portion_end;    /* position behind the last whole portion */
    size_t portion_bytes;    /* relayed since */
    uint64_t moved_us;       /* when written rose, or nothing waited */
};

struct peer {
    raft_node node; /* 0 = a free place */
    struct peer_address address; /* as the transport was told */
    bool up[2];                  /* by channel */
    bool unreachable;            /* to be told to the core in the next turn */
    bool snapshot_wanted;        /* the core asks for a transfer */
    uint32_t snapshots_refused;  /* in a row */
    uint64_t snapshot_after_us;  /* not before, then */
    struct snapshot_pin pin;
    struct peer_build build;     /* while its control connection is up */
    uint64_t heard_us;           /* 0 = never */
    uint64_t up_us;              /* when its control connection came up last */
    uint64_t guest_us;           /* since when it is known to be removed */
    uint64_t empty_us;           /* when an empty node answered in its place; 0 = never */
    uint64_t lost_us;            /* when its connection broke last; 0 = never */
    uint64_t heals_until_us;     /* it may wipe itself: what it has acknowledged goes */
    uint64_t replace_after_us;   /* auto-heal has tried to: not again before */
    uint64_t silent_again_us;    /* when the shard is told again that nothing comes from it */
    raft_index applied;          /* as it told at applied_us; a leader tells a majority's */
    uint64_t applied_us, late_since_us; /* the last: 0 = it is not late (pace.h) */
    bool has_no_state;           /* as it told then */
    int64_t wall_from_boot_ms;   /* its wall clock, less our boot clock */
    bool wall_known;
    uint8_t space; /* enum space_level, as it says */
    uint64_t relay_stream, relay_sequence; /* of the last relayed frame on this connection */
    struct relay_flow flow;
    bool relay_news;             /* up[CHANNEL_DATA] is to be told to the shard */
    struct fetch *fetch;         /* under way */
    struct queue waiting;        /* struct held_message: APPENDs behind the fetch */
    uint32_t waiting_count;
};

/* --- space.c ---------------------------------------------------------------------------------- */

struct space {
    struct job job;
    struct disk *disk;
    const char *dir;
    struct log_store *log;
    enum status status; /* of the last look */
    struct error error;
    uint64_t found_bytes;
    bool is_looking, is_blind;
    bool is_gone; /* log or state: no room is left for them */
    uint64_t free_bytes, looked_us, hand_over_us, flush_us, warn_us;
    uint64_t hand_over_term; /* in which it tried last */
    uint64_t unflushed_bytes; /* of the state: a flush will take them from those that are free */
    enum space_level own, leader; /* of our disk; as the leader says */
    enum space_level level;       /* the worse of the two: what is refused here */
    enum space_level told;        /* in frames of ours */
};

struct inbound {
    struct queue_node node;
    raft_node from;
    struct block *frame;
};

/* --- forward.c, accept.c ---------------------------------------------------------------------- */

struct own_batch {
    struct queue_node node;
    uint64_t number, previous, term;
    uint32_t count;
    bool sent; /* to the leader of this term, or taken by ourselves */
    struct block *block;
};

struct proposer {
    raft_node node;
    uint64_t boot, last;
};

/* --- rounds.c --------------------------------------------------------------------------------- */

enum round_state { ROUND_FREE, ROUND_WAITS, ROUND_CORE, ROUND_LEADER, ROUND_ANSWERED };

struct round {
    enum round_state state;
    uint64_t id;      /* ours: what the core, or the leader, is asked under */
    raft_node node;   /* who wants to know: self, or a peer */
    uint64_t boot;    /* of the peer */
    uint64_t read_id; /* the shard's, or the peer's */
    uint64_t since_us;
    bool ok;          /* ROUND_ANSWERED: the shard's mailbox was full */
    uint64_t index, clock_ms;
};

#endif
