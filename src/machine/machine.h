/* machine.h -- the replicated state machine: (state, entry) -> (state', replies, effects).
 *
 * machine_apply() does on every node exactly the same; only where the entry came from, some replies
 * have a reader. machine_read() runs reads between entries on the state as it is. Knows no Raft, no
 * sockets, no threads, no clock but the entries' (ARCHITECTURE §5). */

#ifndef MACHINE_MACHINE_H
#define MACHINE_MACHINE_H

#include "command/command.h"
#include "command/long_read.h"
#include "command/rehearsal.h"
#include "keyspace/evict.h"
#include "machine/entry.h"

struct machine;
struct follow;
struct missing_rows; /* keyspace.h */

struct machine_host {
    /* The reply of request (batch, ordinal) of this node's own boot is about to be made. true: fill
     * reply->out and ->protocol, and *client (exec.client); false: nobody waits, null sink. */
    bool (*reply_begin)(void *context, uint64_t batch, uint32_t ordinal, struct reply *reply,
                        void **client);
    /* It is complete. Called only after a true reply_begin. command NULL: no single command's. */
    void (*reply_end)(void *context, uint64_t batch, uint32_t ordinal, const struct reply *reply,
                      const struct command *command);
    /* It has none yet: it waits, as waiter, for timeout_ms (0: for ever). In place of reply_end,
     * also where reply_begin was false. Returns the host's record of it, not NULL. */
    void *(*waits)(void *context, uint64_t batch, uint32_t ordinal, uint64_t waiter,
                   uint64_t timeout_ms);
    /* As reply_begin and _end, of such a record, which ends with it; reply NULL: nobody waited, or
     * nothing was said. Begun without an end: it waits on. */
    bool (*waiter_begin)(void *context, void *record, struct reply *reply, void **client);
    void (*waiter_end)(void *context, void *record, const struct reply *reply,
                       const struct command *command);
    /* Its origin was believed lost, and is alive: request is to be asked again. Ends the record. */
    void (*waiter_lost)(void *context, void *record, const struct request *request);
    /* A reader's key has changed. true: the host runs request as a new read, which ends the record.
     * false, or NULL: it is served now. */
    bool (*reader_leaves)(void *context, void *record, const struct request *request);
    /* exec.long_rows of a read in the log, after a true reply_begin. NULL: 0. */
    uint64_t (*long_rows)(void *context, uint32_t ordinal);
    /* In place of reply_end: nothing was replied, and read is the host's. */
    void (*is_long)(void *context, uint32_t ordinal, struct long_read *read);
    struct exec_host exec; /* effects, in apply order */
};

struct machine_options {
    struct keyspace *keyspace; /* kept, not owned */
    uint64_t self, boot;       /* replies are real where an entry's origin and boot are these */
    const struct machine_host *host;
    void *context;      /* of reply_begin and reply_end */
    void *exec_context; /* of host->exec */
    uint64_t local_seed;       /* chance of plain reads */
    uint32_t level_max;        /* 0 = FEATURE_LEVEL_MAX: an entry or a state above it stops us */
};

/* STATUS_INVALID, with a text: the state is of a higher feature level than level_max (0 as above),
 * over which machine_new() would panic. */
enum status machine_check(struct keyspace *k, uint32_t level_max, struct error *e);
struct machine *machine_new(const struct machine_options *options);
/* As on a node that no entry comes from: nobody reads replies or hears of effects. */
struct machine *machine_new_without_clients(struct keyspace *k);
void machine_free(struct machine *m);

struct machine_entry {
    uint64_t index, term;
    uint8_t kind;          /* enum raft_kind's numbers: 0 NOOP, 1 DATA, 2 CONFIG */
    struct bytes payload;
};

/* Applies the entry behind the last applied one. A malformed payload of a committed DATA entry
 * panics: it was checked before it was proposed. Entries of an origin not above its last applied
 * (boot, batch) are skipped as a whole and counted (machine_duplicates). Returns how many of its
 * last requests were left out because it, or an earlier one of its origin, was full. */
uint32_t machine_apply(struct machine *m, const struct machine_entry *entry);

#define SCRIPT_KILLED_TEXT "ERR Error running script: Script killed by user with SCRIPT KILL."

enum read_result {
    READ_DONE, READ_MET_DUE, READ_WAITS, READ_WANTS_LOG, READ_WANTS_SOURCE, READ_IS_LONG,
    READ_WANTS_LOOP, READ_WANTS_ROOM
};

/* Runs a command with CMD_READ, or an EXEC without watches of such alone, at now_ms. READ_MET_DUE:
 * keys are due but not yet deleted by the log; nothing was replied; their names are appended to
 * *names (keyspace_met_due). judge_by_log: the log clock is now, and READ_MET_DUE never comes.
 * READ_WAITS: nothing was replied, it waits on this node alone (XREAD). Give it its record at once:
 * it ends as other waiters do, or by machine_reader_drop().
 * READ_WANTS_LOG: a script came to a write; nothing was replied, it has to run in the log.
 * READ_WANTS_SOURCE: the source of an EVAL is not stored yet: it is to run behind what stores it
 * (machine_script_store()), for whoever sees its reply may use its sha. Only where may_store.
 * READ_IS_LONG: nothing was replied, long_read is the caller's. Only where long_rows is not 0.
 * READ_WANTS_ROOM: nothing was replied: it is long, and its kind is among full_kinds; or its reply
 * exceeds reply_room. */
struct waiter;
struct read_run {
    const struct request *request;
    uint64_t now_ms;
    bool judge_by_log, may_store;
    bool may_come_back;          /* from a worker, to run again: only then a script may be long */
    struct reply *reply;
    void *client;
    struct buf *names;
    uint64_t long_rows;          /* exec.long_rows */
    uint8_t full_kinds;          /* exec.full_kinds */
    size_t reply_room;           /* bytes; 0: any, and only then may it be long */
    uint8_t awaited_kind;        /* out, READ_WANTS_ROOM */
    uint32_t rehearsal;          /* its cold_walks.number; 0: it had none */
    struct long_read *long_read; /* out, READ_IS_LONG */
    struct waiter *reader; /* out, READ_WAITS */
    uint64_t timeout_ms;           /* out, READ_WAITS: 0 = for ever */
    const struct command *command; /* out: what ran; NULL: no single command */
};
enum read_result machine_read(struct machine *m, struct read_run *run);
/* Once, after long_read_run(). READ_DONE: it has a reply. Else it was a script that has taken no
 * effect: READ_WANTS_LOG, or READ_WANTS_LOOP to be read again, without may_come_back. */
enum read_result machine_long_result(struct machine *m, struct long_read *read);

/* Of a row of encoded requests. Zero at its start, and to look anew. */
struct look_ahead {
    uint32_t left;    /* of so many of the next ones the keys are on their way to the processor */
    uint32_t missing; /* a bit for each of these, from the lowest on: it may lack rows */
};
/* Before each request is applied or read, with it and those behind it: now and then asks for the
 * keys of the next ones (ahead.c). A hint; it changes nothing. true: rows of the first may be in
 * the store alone. */
bool machine_look_ahead(struct machine *m, struct look_ahead *ahead, struct bytes requests);
/* Those rows, as far as one can see before the request runs (missing.c). */
void machine_tell_missing(struct machine *m, const struct request *r,
                          const struct missing_rows *missing);
/* The keys of a command or a transaction, in memory or not; key lies in r's arguments. */
typedef void key_taker(void *context, uint8_t db, struct bytes key);
void machine_tell_keys(struct machine *m, const struct request *r, key_taker *take, void *context);
struct entry_missing {
    bool is_whole; /* false: some can only be told when it is next */
    bool may_walk; /* machine_tell_entry_walks() may have something to tell */
};
/* is_next: all entries before it are applied. */
struct entry_missing machine_tell_entry_missing(struct machine *m, struct bytes payload,
                                                bool is_next, const struct missing_rows *missing);

/* Once those rows are there: the commands that may come to others which memory lacks (walks.c). */
struct cold_walks {
    bool (*take)(void *context, struct rehearsal *r); /* false: no more */
    void *context;
    uint32_t number; /* a read with the same one draws the same elements; 0: of writes */
    bool is_before_log; /* of writes and SORT, which are left out when their entry comes */
};
/* It may come to many rows which it does not name. command, that of r, may be NULL. */
bool machine_reads_much(struct machine *m, const struct command *command, const struct request *r);
/* Another one, whose keys' rows lead to no others. */
bool machine_reads_keys_alone(const struct command *command, const struct request *r);
/* It has a far walk, and its arguments allow that. */
bool machine_may_walk_far(const struct command *command, const struct request *r);
/* A command, or one of a transaction, is likely to walk far. is_alone: it is in no pipeline, and
 * may wait for the row of its key only to find that out. */
bool machine_walks_far(struct machine *m, const struct request *r, bool is_alone);
void machine_tell_walks(struct machine *m, const struct request *r, const struct cold_walks *walks);
void machine_tell_entry_walks(struct machine *m, struct bytes payload,
                              const struct cold_walks *walks);
/* It has run: its rows go into the cache. Not across machine_reload(). */
void machine_rehearsed(struct machine *m, const struct rehearsal *r);

void machine_reader_record(struct waiter *reader, void *record);
void machine_reader_drop(struct machine *m, struct waiter *reader);
/* After machine_reload(): those who may go on do. */
void machine_readers_serve(struct machine *m);

/* Where a script (CMD_TRY_READ) goes first; only a guess, made from what this node has applied and
 * seen: wrong, it costs a round trip. */
enum script_way {
    SCRIPT_READS,    /* stored, and cannot write: a read like any other (REQUEST_READ) */
    SCRIPT_TRY_READ, /* as a read without REQUEST_READ: READ_WANTS_LOG may come of it */
    SCRIPT_TO_LOG,
};
/* Whether the script or function of r is there and says itself that it writes nothing. */
bool machine_script_only_reads(struct machine *m, const struct command *c,
                               const struct request *r);
/* follows_writes: SCRIPT_TRY_READ would have to wait, so its whole text is worth a look. */
enum script_way machine_script_way(struct machine *m, const struct command *c,
                                   const struct request *r, bool follows_writes);
/* Whether r runs a script or function that may call PUBLISH: no source without the word. */
bool machine_script_may_publish(struct machine *m, const struct command *c,
                                const struct request *r);
/* Whether r is an EVAL whose source no entry has stored that was applied here. */
bool machine_script_is_new(struct machine *m, const struct request *r);
/* What stores the source of the EVAL r, from arena. */
struct request machine_script_store(const struct request *r, struct arena *arena);
/* EVAL of a stored script, on its way to the log: the sha takes the place of the source. */
void machine_script_shorten(struct machine *m, struct request *r, struct arena *arena);

/* How many scripts EVALSHA knows. */
uint64_t machine_script_count(struct machine *m);
size_t machine_script_memory(const struct machine *m); /* that the engine of scripts holds */
/* How many libraries of functions, and functions, there are. */
void machine_function_counts(struct machine *m, uint64_t *libraries, uint64_t *functions);

/* The last applied (boot, batch) of an origin node; false, and zeros: none. */
bool machine_origin(struct machine *m, uint64_t node, uint64_t *boot, uint64_t *batch);
/* Its requests are left out until it says REQ_RESUME, or begins a new life. */
bool machine_origin_is_stopped(struct machine *m, uint64_t node);

/* The n-th life of a node that has waiters, in no order; false behind the last. */
bool machine_waiting_origin(const struct machine *m, uint32_t n, uint64_t *node, uint64_t *boot);
/* Clients of this node's life wait, and are not served before it has made an entry in the term of
 * the last one applied. */
bool machine_must_show_life(struct machine *m);
/* Keys that clients of any node wait for, or readers of this one. */
uint64_t machine_waited_keys(const struct machine *m);
/* The time from which on who waits may be served though no key changes; UINT64_MAX: none. */
uint64_t machine_look_due_ms(const struct machine *m);
/* The key of that time, as REQ_LOOK takes it; borrowed. It comes again at again_ms, unless the
 * request was applied. */
struct bytes machine_look(struct machine *m, uint64_t again_ms);
/* After machine_reload(): gives waiter its record again; false: it is gone. */
bool machine_waiter_adopt(struct machine *m, uint64_t waiter, void *record);
/* A waiter of this node's life that has no record; false: there is none. */
bool machine_waiter_orphan(const struct machine *m, uint64_t *waiter);

uint64_t machine_duplicates(const struct machine *m);
uint64_t machine_made_bytes(const struct machine *m); /* what has filled entries: bounded.c */
/* How many requests were applied that delete what is due. */
uint64_t machine_expiries(const struct machine *m);

/* The payload of the newest CONFIG entry applied, borrowed until the next entry; empty: none. */
struct bytes machine_config(struct machine *m);

/* The feature level of the newest CONFIG entry applied; before the first FEATURE_LEVEL_FIRST. */
uint32_t machine_level(const struct machine *m);

/* Reads the replicated values again: the rows below were replaced by a snapshot's. */
void machine_reload(struct machine *m);

bool machine_active_expire(struct machine *m);
/* After a write with REQUEST_IMPORTED, keys that are due are hidden, not deleted, for so long. */
#define IMPORT_PAUSE_MS 60000
/* When that pause ends; 0: by the log's clock there is none. */
uint64_t machine_expiry_resumes_ms(const struct machine *m);

/* What the settings say of eviction. */
struct eviction {
    uint64_t version; /* of the settings */
    bool is_on;
    bool is_old; /* there is a policy, but it was set when it had no effect */
    uint64_t maxmemory;
    uint64_t lag_max; /* bytes above maxmemory from which on writes are refused */
    struct evict_rule rule;
};
struct eviction machine_eviction(struct machine *m);

/* The replicated limits as of the last applied entry. */
const struct settings *machine_settings(struct machine *m);

/* Which server the cluster follows, if any (follow.h), as of the last applied entry. */
const struct follow *machine_follow(const struct machine *m);

/* Whether the host hears of changes with their patches (command/patch.h). */
void machine_make_patches(struct machine *m, bool makes);

/* The users as of the last applied entry. */
const struct acl *machine_acl(struct machine *m);

#endif
