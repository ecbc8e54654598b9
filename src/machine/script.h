/* script.h -- scripts: what the machine knows of them, and the one run of one script.
 *
 *   EVAL, EVALSHA (script.c)   FUNCTION, FCALL (script_function.c)
 *                 \               /
 *                  struct script_run  -->  script_engine (script_lua*.c: the only ones to see Lua)
 *                                               |  redis.call
 *                                          script_call.c: one command for a script
 *
 * A run in apply is a function of state and entry like any command. A run in the read-only keyspace
 * ends at its first write command with wants_log: it then runs again, from its start, in apply. */

#ifndef MACHINE_SCRIPT_H
#define MACHINE_SCRIPT_H

#include "base/sha1.h"
#include "machine/machine.h"

struct script_engine;
struct script_effects;

enum script_flags {
    SCRIPT_NO_WRITES = 1 << 0, SCRIPT_ALLOW_OOM = 1 << 1, SCRIPT_ALLOW_STALE = 1 << 2,
    SCRIPT_NO_CLUSTER = 1 << 3, SCRIPT_ALLOW_CROSS_SLOT = 1 << 4,
    SCRIPT_PLAIN = 1 << 5, /* without "#!": the rules of before 7.0 */
};

enum script_end {
    SCRIPT_RUNS,      /* or has ended by itself, be it with an error */
    SCRIPT_WANTS_LOG, /* met a write command in the read-only keyspace */
    SCRIPT_IS_LONG,   /* a worker starts it anew */
    SCRIPT_WANTS_LOOP, /* there it met what only the data loop can do */
    SCRIPT_OVER_INSTRUCTIONS,
    SCRIPT_OVER_MEMORY,
    SCRIPT_OVER_WRITES,
    SCRIPT_OVER_ROOM, /* command/room.h */
    SCRIPT_KILLED,
};

/* What is to run, and what became of it. */
struct script_run {
    struct machine *machine; /* NULL outside of the data loop */
    struct exec *outer;   /* of the EVAL or FCALL: replies, database, chance */
    const char *name;     /* sha or function, as errors call it */
    struct bytes source;  /* Lua, with its "#!" line; a function's library, until it is compiled */
    struct bytes library; /* name of the library; empty: a script, named by its sha */
    const struct bytes *keys, *args;
    uint32_t key_count, arg_count;
    uint32_t flags;       /* enum script_flags */
    bool read_only;       /* write commands are errors */
    bool may_move;        /* in the read-only keyspace they end it with SCRIPT_WANTS_LOG */
    struct bytes hint;    /* under which it is kept that it writes */

    /* while it runs: script_call.c */
    uint32_t db;
    int protocol;         /* redis.setresp */
    bool has_read;        /* see exec.script_has_read */
    bool has_written;     /* a savepoint stands */
    bool was_full;        /* over maxmemory when it began */
    struct script_effects *effects;
    uint64_t leaves_at;   /* from this cache_store_work() on it is long; 0: never */
    uint64_t loads_mark;  /* cache_mark_loads() */
    uint32_t idle_checks; /* of a rehearsal, since its last command */

    enum script_end end;
    uint64_t instructions; /* that it has taken */
    bool failed;          /* it ended by an error of its own; error is what to reply */
    struct buf *error;    /* "CODE text" */
    bool error_was_counted; /* told to the host: host->ran or ->refused */
};

/* --- script.c --------------------------------------------------------------------------------- */

struct scripts *scripts_new(void);
void scripts_free(struct scripts *s);

/* In the table, and known to EVALSHA. */
bool script_is_stored(struct keyspace *k, const uint8_t sha[static SHA1_SIZE]);
/* Of a script that is in the table; borrowed until its row changes. */
struct bytes script_source(struct keyspace *k, const uint8_t sha[static SHA1_SIZE]);
/* On this node, lately (script_hints.h). */
bool script_has_written(const struct machine *m, uint64_t hint);
bool script_is_light(const struct machine *m, uint32_t call, struct bytes source);
/* Its rehearsal has brought so many rows, which its run will not miss. */
void script_was_rehearsed(struct machine *m, uint32_t call, uint64_t rows);

/* Runs x->command, which has CMD_MACHINE. by_sha: args[1] of EVAL is a sha (REQUEST_SHA). */
void script_command(struct machine *m, struct exec *x, bool by_sha);

/* "#!lua flags=..." in front of source, or nothing. false: *error has what to reply. */
bool script_flags_parse(struct bytes source, uint32_t *flags, struct buf *error);
/* By its name among the flags of a script or function: "no-writes" ...; 0: there is none such. */
uint32_t script_flag_by_name(struct bytes name);
const char *script_flag_name(size_t n); /* NULL behind the last */

/* Refusals before a run by its flags; false: *x has been answered. */
bool script_may_run(struct exec *x, uint32_t flags, bool read_only);
/* Runs it and replies; the hint of whether it writes is kept under hint. */
void script_run_and_reply(struct script_run *run, struct bytes hint);
/* After a run: its error, if it has ended with one and does not run again elsewhere. */
void script_reply_failure(const struct script_run *run);
void script_note_writer(struct machine *m, const struct script_run *run);
/* It has met a due key (READ_MET_DUE): what it would reply is dropped. */
bool script_will_run_again(const struct script_run *run);
/* numkeys key ... arg ... behind args[1]. false: *x has been answered. */
bool script_keys_parse(struct exec *x, struct script_run *run);

/* --- script_route.c --------------------------------------------------------------------------- */

bool script_brings_source(const struct command *c); /* EVAL, EVAL_RO */
/* script_hint_of_call() of what r runs. */
uint32_t script_call_of(const struct command *c, const struct request *r);

/* --- script_rehearsal.c ----------------------------------------------------------------------- */

/* Of r, whose command c runs a script or function; NULL: there is none such, or it needs none. */
struct rehearsal *script_rehearsal_new(struct machine *m, const struct command *c,
                                       const struct request *r, uint64_t seed);
/* script_call() in it: replies, or sets run->end. */
void script_rehearse_call(struct script_run *run, const struct bytes *args, uint32_t arg_count,
                          struct buf *reply);

/* --- script_long.c ---------------------------------------------------------------------------- */

void script_allow_leaving(struct script_run *run); /* sets leaves_at, before it runs */
/* Before each command. true: x->is_taken; else the command may yet come to that. */
bool script_leaves_before(struct script_run *run, struct exec *x);
/* read: of that command; NULL: the script waits for room. */
void script_leave(struct script_run *run, struct long_read *read);
bool script_needs_loop(const struct command *c); /* of one that does not write */

/* --- script_function.c ------------------------------------------------------------------------ */

void function_command(struct machine *m, struct exec *x);
/* After the rollback of a savepoint; changes: function_index_changes() at its begin. */
void functions_rolled_back(struct machine *m, uint64_t changes);
/* Under which name it is kept whether this function writes; empty: there is none such. */
struct bytes function_hint_of(struct machine *m, struct bytes name);
bool function_only_reads(struct machine *m, struct bytes name); /* there, and declared to */
/* Of the function that x calls: its library's source, and its name there. false: there is none. */
bool function_source(struct exec *x, struct bytes *source, struct bytes *name);

/* --- script_call.c ---------------------------------------------------------------------------- */

/* Runs one command for a script. Its reply is appended to *reply in run->protocol. false: it was
 * not run; *error has the text, with a code or (without one) as ERR. */
bool script_call(struct script_run *run, const struct bytes *args, uint32_t arg_count,
                 struct buf *reply, struct buf *error);
/* A command of the connection that has an answer everywhere. false: it is the host's. */
bool script_answer_here(struct script_run *run, struct exec *x);

struct script_effects *script_effects_new(void);
void script_effects_free(struct script_effects *e);
/* The run is over: its changes stay and are told of, or all is as before it. */
void script_effects_keep(struct script_run *run);
void script_effects_drop(struct script_run *run);

/* --- script_lua.c ----------------------------------------------------------------------------- */

struct script_engine *script_engine_new(void);
void script_engine_free(struct script_engine *e);
size_t script_engine_bytes(const struct script_engine *e); /* that Lua holds; NULL: 0 */
void script_engine_forget(struct script_engine *e);        /* all that it has compiled */

/* Whether it can be read as Lua; false: *error has the parser's words. */
bool script_engine_check(struct script_engine *e, struct bytes source, struct buf *error);

/* Runs; replies to run->outer unless run->failed or run->end says otherwise. */
void script_engine_run(struct script_engine *e, struct script_run *run);

/* Runs a library for what it registers; called for each function, borrowed during the call. */
struct script_function {
    struct bytes name, description;
    bool has_description;
    uint32_t flags;
};
typedef void script_function_seen(void *context, const struct script_function *f);
struct script_library {
    struct bytes source; /* with its "#!" line */
    script_function_seen *seen;
    void *context;
    struct buf *error;
    uint64_t instructions_max, memory_max;
    uint32_t level; /* feature level */
};
bool script_engine_load(struct script_engine *e, const struct script_library *library);

#endif
