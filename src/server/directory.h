/* directory.h -- a node's directory: its lock, its log and state, and the files that carry an order
 * from one start to the next. docs/DIRECTORY.md lists what is in it.
 *
 * Nothing is deleted that is not the node's, or that neither the log nor another member has. */

#ifndef SERVER_DIRECTORY_H
#define SERVER_DIRECTORY_H

#include "kv/log_store.h"

struct node_options;

struct directory {
    const struct config *config;
    struct disk_lock *lock;
    struct log_store *log;
    struct state_store *state;
    struct marks {
        bool quarantined, heal, healed, founding, copy;
    } marks; /* which of these files it had at the start, or got during it */
};

/* With cluster-init an empty one gets the identity of a new cluster's first node. Close it after
 * an error too. */
enum status directory_open(struct directory *d, const struct node_options *options,
                           struct log_recovered *recovered, struct error *e);
void directory_close(struct directory *d);

bool directory_makes_cluster(const struct directory *d);
/* Of the state, by cache-size as it is now. */
size_t directory_block_cache_bytes(const struct directory *d);

/* Puts a copy beside the state, for the day that the log is lost. A failure is only logged. */
void directory_keep_hash_key(const struct directory *d, const struct log_identity *identity);

/* For the next start, durably; they panic if the disk fails. */
void directory_quarantine(const struct directory *d, const char *why);
void directory_refuse_as_copy(const struct directory *d, const char *why); /* and logs it */
void directory_order_wipe(const struct directory *d);
void directory_founded(const struct directory *d);

#endif
