/* state_store.h -- the state database through its lives. Each is a generation, a directory of its
 * own; the file CURRENT names the one that counts.
 *
 *   dir/state/CURRENT        "3\n"
 *   dir/state/HASH-KEY       16 bytes: a copy of the log's, without which no row can be found
 *   dir/state/3/             the generation in use
 *   dir/state/incoming/      a snapshot on its way in, not yet believed
 *   dir/state/checkpoint-7/  hard links, while a snapshot is sent
 *   dir/state/damaged-generations/  CURRENT and what it named, until a snapshot is installed
 *
 * CURRENT always points at a whole generation, or there is none and the state is empty. Other
 * generations, incoming and checkpoints are swept away by state_store_open(). Files of other names
 * are left alone, and so is dir/state itself: it may be a mount point or a symbolic link.
 *
 * One thread at a time; the struct kv may be read beside it, but not across install and close. */

#ifndef KV_STATE_STORE_H
#define KV_STATE_STORE_H

#include "base/bytes.h"
#include "base/siphash.h"
#include "base/status.h"
#include "kv/disk.h"

struct kv;
struct state_store;

#define STATE_DIR "state"
#define STATE_HASH_KEY_FILE "HASH-KEY" /* in it */

/* What the node's log says of its state. */
enum state_expected {
    STATE_ANY,       /* the log can rebuild it, or it was set aside */
    STATE_ONLY_COPY, /* without CURRENT it is STATUS_CORRUPT, and nothing is swept */
    STATE_EMPTY,     /* the log has no identity: data is STATUS_INVALID, and nothing is swept */
};

struct state_store_options {
    struct disk *disk;
    const char *dir;          /* of the node */
    size_t block_cache_bytes; /* 0 = 8 MiB */
    uint32_t open_files;      /* as in kv_options */
    uint64_t hold_below_bytes; /* the same */
    enum state_expected expected;
};

/* Opens the current generation, or makes the first, empty one. STATUS_CORRUPT: the generation is
 * damaged; with a sound log, state_store_discard() open anew, ask for a snapshot (§6.4). */
enum status state_store_open(const struct state_store_options *options, struct state_store **store,
                             struct error *e);
void state_store_close(struct state_store *store); /* NULL is fine */

/* Borrowed until state_store_install() or _close(). */
struct kv *state_store_kv(struct state_store *store);
/* Another block_cache_bytes, also for later generations. By the thread that installs. */
void state_store_resize_cache(struct state_store *store, size_t bytes);
uint64_t state_store_generation(const struct state_store *store);
/* The directory of that generation. */
enum status state_store_path(const struct state_store *store, char path[static DISK_PATH_MAX],
                             struct error *e);

/* Where the files of an incoming snapshot go. The caller makes the directory, writes and syncs. */
const char *state_store_incoming(const struct state_store *store);

/* Opens incoming read-only, to be looked at before it is installed; kv_close() it. */
enum status state_store_inspect(struct state_store *store, struct kv **kv, struct error *e);

/* incoming becomes the current generation, atomically; the old one goes, and what was set aside;
 * checkpoints stay. No iterator on the old struct kv may be left. On an error the store has no kv
 * any more: close and open it. */
enum status state_store_install(struct state_store *store, struct error *e);

/* A frozen copy of the present state under dir/state/checkpoint-<id>, and its path. Replaces one
 * of the same id. Safe beside a thread that ingests. */
enum status state_store_checkpoint(struct state_store *store, uint64_t id,
                                   char path[static DISK_PATH_MAX], struct error *e);
/* From any thread. */
enum status state_store_drop_checkpoint(struct state_store *store, uint64_t id, struct error *e);

/* The present generation was found damaged: the next state_store_open() says so. */
enum status state_store_set_damaged(struct state_store *store, const char *why, struct error *e);

/* dir: of the node. Reading: STATUS_NOT_FOUND, or STATUS_CORRUPT for another size. */
enum status state_hash_key_read(struct disk *disk, const char *dir, uint8_t key[SIPHASH_KEY_SIZE],
                                struct error *e);
enum status state_hash_key_write(struct disk *disk, const char *dir,
                                 const uint8_t key[SIPHASH_KEY_SIZE], struct error *e);

/* Removes every generation and CURRENT of a store that is not open; incoming, and what was set
 * aside, too. */
enum status state_store_discard(const struct state_store_options *options, struct error *e);
/* Instead, for a state that may be the last one: they move to damaged-generations. Then open it
 * with STATE_ANY. */
enum status state_store_set_aside(const struct state_store_options *options, struct error *e);
/* Of what was set aside, as far as it can be read. */
uint64_t state_store_aside_bytes(const struct state_store *store);
/* A failure is only logged. */
void state_store_drop_aside(const struct state_store *store);

/* After state_store_open() has failed: whether there is no generation at all. */
bool state_store_is_missing(const struct state_store_options *options);

/* Whether the store may remove or replace what has this name in its folder. */
bool state_store_takes_name(const char *name);

#endif
