/* command.h -- the command table and what a running command sees.
 *
 * One function per command, the same for a client, EXEC, a script, a replica and a replay. Its row
 * in a table (table.h) is its only registration: arity, flags, key positions, group, routing, ACL
 * categories and COMMAND INFO all come from there.
 *
 *   parse arguments -> open objects -> compute -> put -> reply
 *
 * Where a request runs follows from its row's flags, looked at in this order:
 *   CMD_NOT_YET   of Redis, not of ours yet: command_execute() at once, which says so
 *   CMD_PURE      a function of the table and the arguments: command_execute() at once, no keyspace
 *   CMD_LOCAL     answered by the host of the origin: connection, server, local chance. With a
 *                 function, inside EXEC and scripts that go through the log, run by all nodes
 *   CMD_READ      runs on the read path, changes no row
 *   CMD_WRITE     goes through the log, unless command_reads() tells that it changes nothing
 *   none          a container without its subcommand: its arity does not fit */

#ifndef COMMAND_COMMAND_H
#define COMMAND_COMMAND_H

#include "base/arena.h"
#include "base/bytes.h"
#include "command/host.h"
#include "command/reply.h"

struct acl;
struct command;
struct keyspace;
struct object;
struct prng;

enum command_flags {
    CMD_READ = 1 << 0, CMD_WRITE = 1 << 1, CMD_LOCAL = 1 << 2,
    CMD_FAST = 1 << 3, CMD_DENY_OOM = 1 << 4, CMD_BLOCKING = 1 << 5,
    CMD_BARRIER = 1 << 6,   /* alone in its connection's order (§3.10); all CMD_LOCAL ones are */
    CMD_ADMIN = 1 << 7, CMD_PUBSUB = 1 << 8, CMD_NO_SCRIPT = 1 << 9, CMD_NO_MULTI = 1 << 10,
    CMD_NO_AUTH = 1 << 11,  /* allowed before AUTH */
    CMD_LOADING = 1 << 12,  /* allowed while the node is not ready */
    CMD_STALE = 1 << 13, CMD_MOVABLE_KEYS = 1 << 14,
    CMD_ALLOW_BUSY = 1 << 15,
    CMD_NO_MANDATORY_KEYS = 1 << 16,
    CMD_NO_ASYNC_LOADING = 1 << 17,
    CMD_ASKING = 1 << 18, CMD_SKIP_MONITOR = 1 << 19, CMD_SKIP_SLOWLOG = 1 << 20,
    CMD_NOT_YET = 1 << 21,
    CMD_PURE = 1 << 22,
    CMD_PLAIN = 1 << 23,    /* Redis does not call it readonly or write, as we route it */
    CMD_SYSTEM = 1 << 24,   /* COMMAND DOCS: not for clients */
    CMD_UNLISTED = 1 << 25, /* a subcommand that Redis's table does not have as a row (DEBUG's) */
    CMD_STORE_OPTION = 1 << 26, /* writes only if an argument is STORE or STOREDIST */
    CMD_MACHINE = 1 << 27,  /* runs above this layer: scripts, which run commands themselves */
    CMD_TRY_READ = 1 << 28, /* first as a read; in the log when it comes to a write */
    CMD_NO_TOUCH = 1 << 30, /* a key it looks at does not count as used */
    CMD_MAY_REPLICATE = 1 << 29, /* as Redis has it: CLIENT PAUSE WRITE holds it back */
};

/* ACL categories, in the order in which COMMAND INFO names them. */
enum acl_category {
    ACL_KEYSPACE = 1 << 0, ACL_READ = 1 << 1, ACL_WRITE = 1 << 2, ACL_SET = 1 << 3,
    ACL_SORTEDSET = 1 << 4, ACL_LIST = 1 << 5, ACL_HASH = 1 << 6, ACL_STRING = 1 << 7,
    ACL_ARRAY = 1 << 8, ACL_BITMAP = 1 << 9, ACL_HYPERLOGLOG = 1 << 10, ACL_GEO = 1 << 11,
    ACL_STREAM = 1 << 12, ACL_PUBSUB = 1 << 13, ACL_ADMIN = 1 << 14, ACL_FAST = 1 << 15,
    ACL_SLOW = 1 << 16, ACL_BLOCKING = 1 << 17, ACL_DANGEROUS = 1 << 18, ACL_CONNECTION = 1 << 19,
    ACL_TRANSACTION = 1 << 20, ACL_SCRIPTING = 1 << 21,
};

/* Where keys stand, as Redis 7.0's key specs: where the search begins, how keys are found there. */
enum key_begin { KEY_BEGIN_UNKNOWN, KEY_BEGIN_INDEX, KEY_BEGIN_KEYWORD };
enum key_find { KEY_FIND_UNKNOWN, KEY_FIND_RANGE, KEY_FIND_COUNTED };

enum key_flags {
    KEY_RW = 1 << 0, KEY_RO = 1 << 1, KEY_OW = 1 << 2, KEY_RM = 1 << 3,
    KEY_ACCESS = 1 << 4, KEY_UPDATE = 1 << 5, KEY_INSERT = 1 << 6, KEY_DELETE = 1 << 7,
    KEY_NOT_KEY = 1 << 8, KEY_INCOMPLETE = 1 << 9, KEY_VARIABLE = 1 << 10,
};

struct key_spec {
    uint8_t begin, find;
    int16_t begin_at;    /* INDEX: position; KEYWORD: where to begin to look (< 0: from the end) */
    const char *keyword;
    int16_t last, step;  /* RANGE: last relative to the first, < 0: from the end of the arguments */
    int16_t limit;       /* RANGE with last = -1: only the first 1/limit of the rest; 0 = all */
    uint32_t flags;
    const char *note;
};

#define KEY_SPECS_MAX 3

/* What a command sees. Everything borrowed for the length of the run. */
struct exec {
    struct keyspace *keyspace;
    const struct settings *settings; /* replicated limits, parsed */
    const struct command *command;   /* of the subcommand, if it has them */
    const struct bytes *args;        /* args[0] is the command's name */
    uint32_t arg_count;
    uint32_t db;                     /* selected: 0 .. databases - 1 */
    struct prng *chance;             /* seeded by entry and ordinal; on the read path locally */
    struct arena *arena;             /* memory that dies with the request */
    struct reply reply;
    const struct exec_host *host;
    void *host_context;
    struct machine *machine;         /* that runs it, for its hooks in host; opaque to commands */
    void *client;                    /* whom local() answers; NULL elsewhere than at the origin */
    struct wish *block;             /* block.h; NULL: it may not wait */
    bool in_exec, in_script;
    bool leaves_unused;              /* CLIENT NO-TOUCH: keys that it looks at */
    bool is_replayed;                /* as another server passed it on: REPLICAOF, an import */
    bool makes_patches;              /* patch.h */
    bool script_has_read;            /* host->begins() has seen a CMD_READ of this script */
    const struct exec *script;       /* the one that runs, or rehearses, the script; or NULL */
    uint32_t user;                   /* whose request it is */
    uint32_t level;                  /* feature level at this place of the log (machine/entry.h) */
    bool lacks_level;                /* an option was met that is there from a higher one on */
    uint64_t made, made_max;         /* bytes of replies and copies; room.h. made_max 0: no bound */
    uint64_t long_rows;              /* from so many on a read is long (long_read.h); 0: never */
    uint64_t value_rows;             /* the same for long_read_takes_value() */
    struct long_read *long_read;     /* it was: what is left for a worker */
    uint8_t full_kinds;              /* a bit for each enum long_kind that waits for room instead */
    uint8_t awaited_kind;            /* it does: is_taken without a long_read */
    bool is_taken;                   /* it was long: the rest of this run is of no matter */
    bool is_in_worker;               /* this is that run, */
    uint64_t worker_us, worker_size; /* which has taken so long, for a reply of so many bytes */
    uint64_t kept;                   /* there: long_read_keep() */
    struct rehearsal *rehearsal;     /* this run is one (rehearsal.h); or NULL */
    struct acl *acl;                 /* all users (acl_user.h); NULL: nobody asks for rights */
};

typedef void command_run(struct exec *x);
/* Looks up the rows of o, one of x's keys and of any type, that the command is going to need, so
 * that readers fetch them (object_probe_begin). Only the number of arguments has been checked.
 * Replies go nowhere. */
typedef void command_probe(struct exec *x, struct object *o);
struct far_walk; /* far_walk.h */

/* Which arguments name fields or members: every step-th from the end, where the last has so many
 * behind it, and none before first. Step 0: the one at first. A hint, for reading their rows early:
 * it may take an option for one. */
struct element_spec {
    uint8_t first, step, behind;
    bool after_fields; /* every step-th from behind FIELDS and its count on: options may follow */
    bool of_deadlines; /* a read needs those of fields, too; as writes do */
};

/* Only the number of arguments has been checked. */
typedef bool command_condition(const struct bytes *args, uint32_t arg_count);
command_condition command_always;

struct command {
    const char *name;          /* lower case; of a subcommand, its own word */
    command_run *run;          /* NULL: CMD_LOCAL, CMD_NOT_YET, or a container of subcommands */
    int16_t arity;             /* with the name (of a subcommand: both); negative: at least */
    uint32_t flags;
    uint32_t level;            /* feature level from which on it is there; 0: always */
    uint8_t makes_much;        /* with so many arguments or more it can make much of little: in
                                  apply it is taken back if that is too much (room.h). 0: never */
    uint8_t much_level;        /* feature level below which makes_much does not count */
    uint32_t more_level;       /* below it, it takes exactly -arity arguments */
    uint32_t acl;              /* ACL categories beyond those that follow from flags */
    struct key_spec keys[KEY_SPECS_MAX]; /* up to the first without flags */
    struct element_spec elements;        /* first 0: it names none */
    command_probe *probe;                /* for rows that it names otherwise; or NULL */
    bool walks;                /* it reads rows that it does not name, and may be rehearsed
                                  (rehearsal.h) as a read: no host, memory within its room */
    const char *reads_like;    /* a write that reads such rows: what is rehearsed in its stead, with
                                  $1 to $9 for its arguments, $2+ for all from one on. NULL: none */
    bool copies_rows;          /* it reads all rows of that read's keys: they are scanned, too */
    bool draws;                /* they depend on its entry's seed: that is done once it is there */
    uint8_t write_walks;       /* a write that no read is like: with so many arguments or more it
                                  is rehearsed itself, if its keys are small; reads_like is then
                                  for other keys. 0: never */
    command_condition *reads_much; /* its rows may be many, or all over the disk: it is rehearsed
                                  before the log. With reads_like only then; with write_walks on
                                  keys of any size, so it asks rehearsal_goes_on(). NULL: never */
    bool is_mostly_small;      /* with reads_much: most of its keys prove to have few such rows */
    const struct far_walk *far_walk; /* with write_walks: for large or changed keys; or NULL */
    bool has_patterns;         /* an argument with a '*' makes it read keys that it does not name */
    bool blocks_by_option;     /* CMD_BLOCKING, but it never waits without BLOCK */
    const char *group;         /* "string", "generic", "connection" ... */
    const char *since, *complexity, *summary;
    const char *tips;          /* apart by spaces; NULL: none */
    const char *deprecated_since, *replaced_by;
    const struct command *subcommands; /* ends with a NULL name; NULL: none */
};

/* The command of args: the subcommand where there are some and args name one, the container when
 * args are its name alone. Case ignored. NULL: unknown. *parent is the container if args[0] names
 * one, else NULL; parent may be NULL. */
const struct command *command_find(const struct bytes *args, uint32_t arg_count,
                                   const struct command **parent);
/* c, or NULL if it is not there yet at that feature level: unknown, as to a build that never heard
 * of it. c may be NULL. */
const struct command *command_at_level(const struct command *c, uint32_t level);
/* By full name: "get", "config|get". */
const struct command *command_by_name(struct bytes name);
/* The n-th command of the table, by name; NULL behind the last. */
const struct command *command_at(size_t n);

/* "name" or "container|name". */
#define COMMAND_NAME_MAX 64
struct bytes command_full_name(const struct command *c, char name[static COMMAND_NAME_MAX]);
/* Whether COMMAND tells of it at a feature level: it is there, and not CMD_UNLISTED. */
bool command_is_listed(const struct command *c, uint32_t level);
/* How many subcommands are. */
size_t command_listed_parts(const struct command *c, uint32_t level);
/* The container of a subcommand; NULL: c is none. */
const struct command *command_container(const struct command *c);

/* A number for each row, of containers and subcommands too: those of a container follow it. Rows of
 * CMD_UNLISTED have their container's. Good within this process only. */
#define COMMAND_NUMBERS_MAX 1024
uint32_t command_number(const struct command *c);
const struct command *command_by_number(uint32_t n); /* NULL behind the last */

/* All ACL categories of a command, those of its flags too. */
uint32_t command_acl(const struct command *c);
/* "keyspace" ... of the n-th bit; NULL behind the last. */
const char *acl_category_name(size_t n);
/* Its commands as a set of bits by their number: COMMAND_NUMBERS_MAX. */
const uint64_t *acl_category_members(size_t n);

/* Among args[from] and those behind it, in any case. */
bool command_has_word(const struct bytes *args, uint32_t arg_count, uint32_t from,
                      const char *word);

/* Whether it runs on the read path: it is CMD_READ, or CMD_STORE_OPTION without the option. */
bool command_reads(const struct command *c, const struct bytes *args, uint32_t arg_count);

/* Whether it is CMD_BLOCKING and, if that is an option, has an argument BLOCK. */
bool command_may_block(const struct command *c, const struct bytes *args, uint32_t arg_count);

/* Whether a server may write it into its AOF or send it to replicas; but for SELECT and MULTI. */
bool command_is_passed_on(const struct command *c);

bool command_arity_fits(const struct command *c, uint32_t arg_count);

/* What Redis answers to an unknown command or subcommand, appended to *text without the '-'. */
void command_unknown_text(const struct bytes *args, uint32_t arg_count, struct buf *text);

/* Runs x->command (found, arity fits): refusals by CMD_NOT_YET and OOM, then the function or the
 * host. The one way into every command. x->reply and x->command are set by the caller; x->keyspace
 * may be NULL for CMD_NOT_YET and CMD_PURE. */
void command_execute(struct exec *x);

/* Whether x->command, which is CMD_LOCAL, is run by its function, on all nodes alike: PUBLISH. */
bool command_is_effect(const struct exec *x);

/* Whether x->command is refused by maxmemory now. A transaction asks before its first command, for
 * all of them; they are not asked again one by one, as in Redis. */
bool command_is_out_of_memory(const struct exec *x);

/* Tells the host of keys that were found due and deleted. Commands do it before their own events;
 * whoever runs them, afterwards. */
void tell_expired(struct exec *x);

#endif
