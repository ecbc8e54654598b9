/* new_dir.h -- makes the directory of a new cluster's only node, of a state and the entries behind
 * it. The cluster has a new id and a secret of its own.
 *
 * All is written in DIR.part, or in DIR/restore.part where DIR is there already, and gets its name
 * last: before that there is nothing to start. */

#ifndef CHECK_NEW_DIR_H
#define CHECK_NEW_DIR_H

#include "kv/disk.h"
#include "kv/log_store.h"
#include "node/members.h"

#define NEW_DIR_WRITE_ENTRIES 1024

/* { 0 } at first. */
struct new_dir {
    struct disk *disk;
    const char *dir;
    char part[DISK_PATH_MAX];
    char state[DISK_PATH_MAX]; /* the caller makes the state's database there */
    bool is_there;             /* dir; it may be a file system of its own */
    bool has_part;
    uint64_t node;
    struct log_store *log;  /* NULL before new_dir_begin_log() */
    struct members members; /* the newest configuration up to here */
    struct buf config;      /* the same, as its entry has it */
    uint64_t index, term;   /* of the last entry */
    /* one write */
    struct log_entry entries[NEW_DIR_WRITE_ENTRIES];
    struct log_config configs[NEW_DIR_WRITE_ENTRIES];
    size_t entry_count, config_count;
    struct buf memory;
};

/* dir must be empty or not there. state: where it ends; index 0 = it has applied nothing. */
enum status new_dir_begin(struct new_dir *d, const char *dir, const struct log_reset *state,
                          struct error *e);
/* The next entry. Those before new_dir_begin_log() are not kept: the caller applies them. */
enum status new_dir_add(struct new_dir *d, const struct log_entry *entry, struct error *e);
enum status new_dir_begin_log(struct new_dir *d, uint64_t node, const uint8_t *hash_key,
                              struct error *e);
/* clock_ms: of the log at its last entry. */
enum status new_dir_commit(struct new_dir *d, uint64_t clock_ms, struct error *e);
/* Prints how to go on. */
void new_dir_tell(const struct new_dir *d);
/* Removes what was not committed. */
void new_dir_end(struct new_dir *d);

#endif
