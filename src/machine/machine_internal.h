/* machine_internal.h -- what the files of the machine share. */

#ifndef MACHINE_INTERNAL_H
#define MACHINE_INTERNAL_H

#include "base/prng.h"
#include "command/acl_user.h"
#include "command/settings.h"
#include "keyspace/keyspace.h"
#include "machine/effects.h"
#include "machine/follow.h"
#include "machine/machine.h"
#include "machine/waiters.h"

#define REPLAYS_MAX 64 /* one more takes the place of that which has rested longest */

struct replay {
    uint64_t id, done; /* done: commands */
};

struct machine {
    struct machine_options options;
    struct keyspace *keyspace;
    struct settings settings;
    struct acl *acl;
    uint32_t level;           /* feature level, of the newest CONFIG entry */
    struct prng local_chance; /* of plain reads */
    struct prng rehearsed_chance; /* of one that draws as its rehearsal did */
    uint32_t rehearsed[1024]; /* before the log: checksums of such writes (walks.c) */
    struct arena arena;       /* dies with each request */
    struct waiters waiters;
    struct exec_host exec_host; /* options.host's, but changes reach the waiters first */
    struct exec_host bounded_host; /* the same, but what they change goes to effects first */
    struct effects effects;
    bool makes_patches;
    struct bytes audience;      /* of the command that runs (audience.h) */
    uint64_t entry_made;        /* by the requests of this entry that are bounded */
    uint64_t entry_instructions; /* of its scripts */
    uint64_t entry_read_bytes;  /* of the keys that its transactions leave to the origin */
    uint64_t entry_file_work;   /* cache_file_work() at its beginning; differs between nodes */
    uint64_t unrehearsed_batch; /* the newest own one whose reads walks.c has left to workers */
    bool entry_is_unrehearsed;  /* it may be such a one */
    uint64_t room_taken;        /* of apply-bytes-max, by those who share it with the next one */
    uint64_t duplicates, expiries, made_bytes;
    struct scripts *scripts;
    struct function_index *functions;
    struct follow follow; /* the row, parsed */
    uint64_t imported_ms; /* the row of import_source.c; 0: there is none */
    struct replay replays[REPLAYS_MAX]; /* the row of replay.c */
    size_t replay_count;
    bool may_move;  /* a read runs that may go on to the log */
    bool may_store; /* or behind an entry that stores its source */
    bool may_await_expiry; /* or behind one that deletes the due keys which it meets */
    bool may_come_back;    /* read_run's */
    enum read_result wants; /* READ_DONE, or READ_WANTS_...: what became of that */
};

#define ORIGIN_ROW_SIZE 20 /* boot:8 batch:8 staged:4 */
#define ORIGIN_ROW_STAGED 16
#define ORIGIN_ROW_TERM 20 /* from FEATURE_LEVEL_PRESENCE on: term:8 */
#define ORIGIN_ROW_STOPPED 28 /* while it is: a byte 1 */
#define ORIGIN_ROW_SIZE_MAX 29

/* The system row of an origin: the name of its last applied batch, how many pieces of a large
 * request of it are staged as P rows, and the term of the entry (0: an older row). */
struct origin {
    uint64_t boot, batch;
    uint32_t staged;
    uint64_t term;
    bool is_stopped;
};

static inline bool origin_row_fits(struct bytes row)
{
    return row.size == ORIGIN_ROW_SIZE || row.size == ORIGIN_ROW_STOPPED ||
           (row.size == ORIGIN_ROW_SIZE_MAX && bytes_data(row)[ORIGIN_ROW_STOPPED] == 1);
}

/* One request on its way through apply. */
struct run {
    struct machine *machine;
    const struct entry_head *head;
    const struct request *request;
    struct origin *origin; /* of the entry: as before it; staged is kept up by parts.c */
    uint32_t ordinal;      /* from 1 */
    uint64_t term;
    struct waiting_origin seen; /* whom waiters.c asked for last; count: is present */
    uint32_t waiters_refused;   /* for passing their room */
    bool shows_life;       /* the first of its origin in this term: who waits there counts again */
    bool own;              /* of this node's own life: replies may have a reader */
    struct reply reply;
    void *client;
    const struct command *command; /* for reply_end; NULL: no single one */
    struct prng *chance;
    bool waits;            /* the request has no reply yet */
};

/* Of the chance of an entry's request. Ordinals have 12 bits: no two share one. */
static inline uint64_t request_seed(const struct entry_head *head, uint32_t ordinal)
{
    return head->seed ^ (uint64_t)ordinal << 52;
}

/* It came from this life of this node, whose clients wait for it. */
static inline bool entry_is_own(const struct machine *m, const struct entry_head *head)
{
    return head->origin == m->options.self && head->boot == m->options.boot;
}

/* --- apply.c ---------------------------------------------------------------------------------- */

/* Runs the request of run and replies to who waits for it. */
void apply_request(struct run *run);
/* The same for a request put together from parts, in place of the part's own. */
void apply_kind(struct run *run, struct exec *x);

/* exec.long_rows of the next read that only the origin runs, from the host's. No entry can pause.
 * So once it has read a part of these rows from files, any read that is worth a view is long;
 * from its beginning if such reads seemed cold and were not rehearsed. */
#define APPLY_SHARED_PART 8
#define APPLY_LEAST_PART 64
uint64_t apply_long_rows(const struct machine *m, uint64_t rows);

/* Fills *x for a request; reply, client and chance are the caller's. */
void exec_begin(struct machine *m, struct exec *x, const struct request *r);
/* Whether x's user may run x's command, by the rules at this place of the log. false: told so. */
bool exec_is_allowed(struct exec *x);
/* Finds and runs one command in x; a read where the keyspace is read-only. */
void exec_command(struct machine *m, struct exec *x, const struct request *r);
/* Runs x->command of the waiting request r again; x->block tells whether it waits on. */
void exec_waiter(struct run *run, struct exec *x, const struct request *r);

/* --- bounded.c -------------------------------------------------------------------------------- */

struct bounded { /* as it was before */
    struct reply reply;
    size_t reply_size;
    uint64_t function_changes;
};

void bounded_init(struct machine *m);
/* Between two requests of an entry. false: the entry is full. */
bool bounded_next_request(struct machine *m);
/* false: x needs no bound, or stands within one that has begun: there is nothing to end. */
bool bounded_begin(struct machine *m, struct exec *x, const struct request *r,
                   struct bounded *begun);
/* What x changed stays and is told, or it was too much: taken back, and x is told so.
 * false: the latter. */
bool bounded_end(struct machine *m, struct exec *x, const struct bounded *begun);
#define OVER_ROOM_TEXT "ERR the request was not executed: it makes more than apply-bytes-max"
void reply_over_room(struct exec *x);

/* --- ahead.c, missing.c, walks.c -------------------------------------------------------------- */

struct key_list;
/* The command of r, and its keys, in the arena; NULL: it has none, as far as one can see.
 * More than a hint: transaction_origin.c decides by it, so all versions must answer alike. */
const struct command *ahead_keys(struct machine *m, const struct request *r, struct key_list *keys);
struct element_names ahead_elements(const struct command *command, const struct request *r);
static inline bool ahead_write_walks(const struct command *command, const struct request *r)
{
    return command->write_walks > 0 && r->arg_count >= command->write_walks;
}
static inline bool ahead_walks(const struct command *command, const struct request *r)
{
    return command->walks || (command->reads_like != NULL && command->reads_much == NULL) ||
           ahead_write_walks(command, r);
}
/* machine_tell_missing() of a REQ_COMMAND; the arena stays as it is. Returns ahead_walks(). */
bool missing_of_command(struct machine *m, const struct request *r,
                        const struct missing_rows *missing);
/* The same with its command and keys at hand. Elements are told once their key is there. */
void missing_of_keys(struct keyspace *k, const struct command *command, const struct request *r,
                     const struct key_list *keys, const struct missing_rows *missing);
/* What the probe of x's command finds lacking, if it has one. */
void missing_by_probe(struct exec x, const struct key_list *keys,
                      const struct missing_rows *missing);
/* Nothing is fetched for it. */
bool missing_is_passed_over(const struct command *command, const struct request *r);
/* By which a read draws that was rehearsed under this number, and its rehearsal. */
uint64_t walks_seed(const struct machine *m, uint32_t rehearsal);

/* --- follow.c --------------------------------------------------------------------------------- */

void follow_load(struct machine *m);
/* For the requests of clients. */
enum due_rule follow_due_rule(const struct machine *m);
/* What a request of REQ_FOLLOW asks for. */
void follow_apply(struct run *run, struct exec *x);
void follow_tell_missing(struct machine *m, const struct request *r,
                         const struct missing_rows *missing);
/* Why x's command may not run while the cluster follows another server, as "-CODE text"; NULL: it
 * may. */
const char *follow_refusal(const struct machine *m, const struct exec *x);

/* --- import_source.c -------------------------------------------------------------------------- */

#define IMPORT_ROW_SIZE 8

void import_source_load(struct machine *m);
bool import_source_sent(const struct machine *m, const struct request *r);
/* Around each request of a client; a read has made the keyspace read-only before. */
void import_source_begin(struct machine *m, const struct request *r);
void import_source_end(struct machine *m, const struct request *r);
bool import_source_pauses_expiry(const struct machine *m, uint64_t now_ms);

/* --- replay.c --------------------------------------------------------------------------------- */

bool replays_row_fits(struct bytes row);
void replays_load(struct machine *m);
void replays_end(struct machine *m);
/* The other commands of the machine are those of scripts, none of them an administrator's. */
static inline bool is_replay(const struct command *c)
{
    return (c->flags & (CMD_MACHINE | CMD_ADMIN)) == (CMD_MACHINE | CMD_ADMIN);
}
void replay_command(struct machine *m, struct exec *x, const struct request *r);
void replay_tell_missing(struct machine *m, const struct request *r,
                         const struct missing_rows *missing);

/* --- script.c --------------------------------------------------------------------------------- */

struct script_engine *script_engine_of(struct machine *m);

/* --- transaction.c ---------------------------------------------------------------------------- */

/* Of a transaction that all nodes run: what its exec may not hold, since only the origin has it. */
struct origin_reads {
    uint64_t long_rows;
    size_t size_max; /* of the reply */
    struct long_read *long_read;
    bool is_cut;
};

/* A whole EXEC in x: compares its watches, runs its commands. reads NULL: it runs as a read. */
void transaction_exec(struct machine *m, struct exec *x, const struct request *r,
                      struct origin_reads *reads);
/* After each of them. before, size: of the reply when it began. */
void transaction_end_command(struct exec *x, const struct reply *before, size_t size);

/* --- transaction_origin.c --------------------------------------------------------------------- */

/* By the command alone; its keys decide. */
bool transaction_may_leave_to_origin(const struct machine *m, const struct command *command,
                                     const struct request *r);
/* Runs r if this is its origin. false, alike on all nodes: it has not run, and all run it. */
bool transaction_read_at_origin(struct machine *m, struct exec *x, const struct request *r,
                                struct origin_reads *reads);

/* --- transaction_long.c ----------------------------------------------------------------------- */

struct transaction_exit {
    uint64_t work;  /* cache_store_work() at the beginning */
    uint32_t first; /* argument from which on a worker can run all; 0: not known yet */
};
struct transaction_exit transaction_exit_begin(const struct exec *x, const struct request *r);
/* Before each command, r->args[next]. true: x->is_taken, for that and all behind it. */
bool transaction_leaves_before(struct exec *x, const struct request *r, uint32_t next,
                               struct transaction_exit *way);

/* --- parts.c ---------------------------------------------------------------------------------- */

/* A part arrived: stages it; at the last one the whole request runs. */
void parts_apply(struct run *run, struct exec *x);
/* The entry is not a part that continues what is staged: forgets that. */
bool parts_continue(const struct origin *origin, const struct entry_head *head,
                    const struct request *r);
void parts_drop(struct keyspace *k, uint64_t node, struct origin *origin);
/* The next origin above *node that has pieces staged; false: there is none. */
bool parts_next_origin(struct keyspace *k, uint64_t *node);

/* --- waiters.c -------------------------------------------------------------------------------- */

/* Reads the rows again. */
void waiters_load(struct machine *m);
/* The request of run, which x has just run, waits. False: there is no room, it was told so. */
bool waiters_add(struct run *run, struct exec *x, const struct wish *block);
/* The read of run waits; it ends with its record. */
struct waiter *waiters_add_reader(struct machine *m, const struct read_run *run,
                                          const struct wish *block);
/* Serves whoever can be after the request of run. */
void waiters_serve(struct run *run);
void waiters_unblock(struct run *run, struct exec *x);
void waiters_cancel(struct run *run);
void waiters_origin_lost(struct run *run);
/* Of the last entry that node has made, in that life; 0: none. */
uint64_t origin_term(struct machine *m, uint64_t node, uint64_t boot);
/* All that waits anywhere ends with an error. */
void waiters_end_all(struct run *run, const char *error);
/* All of node up to boot go. */
void waiters_lose_origin(struct machine *m, uint64_t node, uint64_t boot);

#endif
