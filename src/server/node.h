/* node.h -- what a node is made of below the clients: directory, stores, threads, mailboxes, peer
 * channel, and the consensus half, which the main thread turns as well (stand_in.h).
 *
 *     data half: shard_turn                   consensus half: consensus_turn, peers_flush
 *         |  struct shard_mail  <----------- outbox |
 *         |  ---- struct consensus_mail ----> inbox |  <- log writer's completions */

#ifndef SERVER_NODE_H
#define SERVER_NODE_H

#include "base/status.h"
#include "kv/kv.h"
#include "kv/log_store.h"
#include "node/shard.h"

struct certificates;
struct chaos;
struct config;
struct loop;
struct node;
struct log_writer_stats;
struct sights;

struct node_options {
    const struct config *config;
    struct loop *loop;                 /* the data loop's */
    const struct shard_host *host;
    void *context;                     /* of host */
    struct certificates *certificates; /* NULL: nothing here speaks TLS */
    uint32_t log_files, state_files;   /* that the stores keep open; 0: as many as they like */
};

/* Takes the directory, opens what is in it, listens for peers. STATUS_LOCKED, _CORRUPT, _IO ...
 * with a text that says what to do. */
enum status node_open(const struct node_options *options, struct node **node, struct error *e);
/* From now on another thread stands in for the main thread at the consensus half (unless loops 1);
 * on a node without others, as soon as one comes. */
void node_start(struct node *n);
/* Its directory is to be wiped: end, and start the process anew. */
bool node_wants_restart(const struct node *n);
/* Its build is too old for what its cluster has agreed upon, or it is a copy of a node that runs:
 * end, with an error. */
bool node_is_shut_out(const struct node *n);
/* Ends threads and loop; what is in the mailboxes is lost, as in a crash. */
void node_close(struct node *n);

/* The shard, opened as soon as the directory belongs to a cluster; NULL before. Called in every
 * turn of the data loop. */
struct shard *node_shard(struct node *n);

/* A turn of the consensus half, if something has come for it or it is due. may_write: the caller
 * has nothing else to do, and somebody stands in for it at the data half. */
struct consensus_turned {
    uint64_t due_us; /* the next one */
    bool writes;     /* only if may_write: the caller is to call node_write_log() */
};
struct consensus_turned node_consensus_turn(struct node *n, bool may_write);
/* Writes and syncs what that turn has for the log. It touches neither half; it may take long. */
void node_write_log(struct node *n);
/* While the data loop is busy, a single voter too leaves its syncs to the log writer (D22). */
void node_set_busy(struct node *n, bool is_busy);
/* Completed work of the data loop. */
void node_run_workers(struct node *n);
/* Before the data loop waits: false = something has come, do not. Afterwards: awake. */
bool node_sleep(struct node *n);
void node_awake(struct node *n);

uint64_t node_id(const struct node *n); /* 0: not introduced yet */
const struct log_identity *node_identity(const struct node *n);
#define NODE_KEY_SIZE 32
const uint8_t *node_session_key(const struct node *n); /* of the cluster's secret; token.h */
uint64_t node_boot(const struct node *n);
/* From the start that made a cluster (--cluster-init) until node_founded(), also over restarts. */
bool node_is_new(const struct node *n);
void node_founded(struct node *n); /* its first settings and users are applied */
uint16_t node_peer_port(const struct node *n);
struct sights *node_sights(struct node *n);
struct chaos *node_chaos(struct node *n);
struct log_store *node_log(struct node *n);
struct workers_port node_workers(struct node *n); /* the data loop's */
void node_settings_changed(struct node *n); /* CONFIG SET: what its two halves have of it */
/* When the log had index on this node's disk (boot_us); 0: not yet, or too long ago. */
uint64_t node_persisted_us(struct node *n, uint64_t index);
const struct histogram *node_persist(struct node *n); /* log_writer_took() */
void node_log_writer_stats(struct node *n, struct log_writer_stats *stats);

/* The longest since this was asked last: a sync of the log, a turn of the consensus half. */
struct node_latencies {
    uint64_t sync_us, turn_us;
};
struct node_latencies node_take_latencies(struct node *n);

/* When the last turn of the consensus half began (boot_us), from any thread; 0: nobody stands in
 * at it, so it waits for commands. */
uint64_t node_consensus_turned_us(struct node *n);

/* What RocksDB tells of the log and of the state; by the data loop. */
struct node_store_stats {
    struct kv_stats log, state;
};
void node_store_stats(struct node *n, struct node_store_stats *stats);

#endif
