/* check.h -- the directory of a node that does not run, as avow-check sees it.
 *
 * Nothing here talks to a node: the directory's LOCK is taken first, so none runs meanwhile. The
 * stores are opened read-only but by recover. */

#ifndef CHECK_CHECK_H
#define CHECK_CHECK_H

#include "kv/log_store.h"
#include "node/members.h"

struct disk;
struct disk_lock;
struct kv;

struct node_dir {
    struct disk *disk;
    const char *dir;
    struct disk_lock *lock;
    struct log_store *log;
    struct log_recovered recovered;
    struct kv *state; /* NULL: none was ever flushed */
    uint64_t generation;
    /* of the state; zeros without one */
    uint64_t applied_index, applied_term, clock_ms, digest;
    uint64_t keys;
    struct buf applied_config; /* payload of its newest CONFIG entry */
    struct members members; /* the newest configuration that log or state know */
    uint64_t members_index; /* 0: none, or older than the log */
    bool has_members;
    uint32_t level; /* feature level, also of a configuration that this build cannot read */
    const char *quarantine; /* the file that keeps the node from serving; NULL: none */
};

/* read_only false: the log is opened for a change, which counts a life. */
enum status node_dir_open(struct node_dir *n, const char *dir, bool read_only, struct error *e);
#define REMAINS_TRIES 3 /* of a read that fails: a dying disk often gives it at the next */

/* For a log that may be damaged or gone: it is opened unchecked, or .log is NULL and *log_error
 * says why. Of .recovered the hash key is always there. */
enum status node_dir_open_remains(struct node_dir *n, const char *dir, struct error *log_error,
                                  struct error *e);
void node_dir_close(struct node_dir *n);

/* The term of the entry at index, 0: not in the log. */
uint64_t node_dir_term(const struct node_dir *n, uint64_t index);
/* The log lacks the state's last entry, and so counts for nothing (§3.8 step 3). */
bool node_dir_state_is_ahead(const struct node_dir *n);

/* "1=host:port 2=host:port": the nodes of a set. */
void describe_nodes(const struct node_dir *n, const struct raft_set *set, struct buf *to);

struct log_options {
    uint64_t from, count;
    bool json;
    const char *archive; /* NULL: none */
};

/* What the program's words do. Each prints to standard output; the exit status is theirs. */
int check_info(struct node_dir *n);
int check_log(struct node_dir *n, const struct log_options *options);
int check_verify(struct node_dir *n);
/* Makes a new cluster, of this node alone, of what the directory holds. confirmed false: says what
 * would happen, and does nothing. */
int check_recover(struct node_dir *n, bool confirmed);
/* Makes the directory to of the state in dir and as much of its log as can be read. */
int check_salvage(const char *dir, const char *to);

struct skip_options {
    uint64_t index, term; /* term 0: not said */
    bool confirmed;       /* false: says what would happen, and does nothing */
};
/* Puts what does nothing in the place of an entry that ends every node in apply. */
int check_skip(struct node_dir *n, const struct skip_options *options);

int check_failed(const struct error *e);
/* Says that the directory is of a newer version; the exit status. */
int check_too_new(const struct node_dir *n);

/* A configuration of self alone, for a new cluster: the payload of its CONFIG entry. */
void members_alone(const struct members *m, uint64_t self, struct buf *payload);

/* --- backups: no node's directory, nothing is locked ------------------------------------------ */

struct restore_options {
    const char *backup, *dir; /* a backup, or a series: the newest that will do */
    const char *archive;      /* NULL: none */
    uint64_t to_index;        /* 0: as far as there are entries */
    uint64_t to_time_ms;      /* 0: the same */
    bool applies;             /* the entries, however few; else those are left to the node */
};
int check_restore(const struct restore_options *options);
/* The entries behind a backup, or the newest of a series. */
int check_log_of_backup(const char *backup, const struct log_options *options);
/* Whether path is a backup or a series: then verify means that. */
enum backup_kind { BACKUP_NONE, BACKUP_ONE, BACKUP_SERIES };
enum status backup_kind_of(const char *path, enum backup_kind *kind, struct error *e);
/* archive: NULL, or an archive-dir that is verified with it. */
int check_verify_backup(const char *path, enum backup_kind kind, const char *archive);
/* "2026-11-29T01:02:03.004Z". */
void print_time_of(uint64_t ms);

#endif
