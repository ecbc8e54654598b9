/* long_read.h -- a read that would hold the data loop for long runs in a worker instead.
 *
 *     data loop:  the command opens its keys, asks long_read_takes(), and returns
 *     worker:     the same command runs again, on a view of that moment (keyspace/view.h)
 *     data loop:  its reply is delivered
 *
 * In a transaction each such command has its own view, and its reply is put between those of the
 * others; if it has only reads, many commands that read much together share one view
 * (machine/transaction_long.c). A command of a script takes its whole script along
 * (machine/script_long.c). Of a command that all nodes run, only the reply can be long.
 * It may use its arguments, the settings, chance and its keys, but not the host. */

#ifndef COMMAND_LONG_READ_H
#define COMMAND_LONG_READ_H

#include "command/command.h"

#define LONG_READ_ROWS 16384              /* some 4 ms from the store */
#define LONG_READ_BYTES ((size_t)4 << 20) /* take as long */

#define LONG_READ_HUGE_TIMES 16

struct cache;
struct long_read;
struct object;

/* Each kind has its own workers. However many clients run KEYS, a large value finds one. */
enum long_kind { LONG_PLAIN, LONG_HUGE, LONG_SCRIPT, LONG_KINDS };

/* In rows; bytes count as in LONG_READ_BYTES. */
static inline uint64_t long_read_work_of(uint64_t rows, uint64_t bytes)
{
    return rows + bytes / (LONG_READ_BYTES / LONG_READ_ROWS);
}

/* rows_min: from which on a read is long. */
static inline enum long_kind long_kind_of(bool is_script, uint64_t work, uint64_t rows_min)
{
    if (is_script)
        return LONG_SCRIPT;
    return work < LONG_READ_HUGE_TIMES * rows_min ? LONG_PLAIN : LONG_HUGE;
}

/* For commands, with all their keys opened, before they read so many rows of so many bytes.
 * true: a worker takes over. The command ends, and what it has replied is dropped; it is told the
 * same if it asks again. */
bool long_read_takes(struct exec *x, uint64_t rows, uint64_t bytes);
/* The same for a command whose row in the table does not say that these are its keys. */
bool long_read_takes_named(struct exec *x, uint64_t rows, uint64_t bytes, const struct bytes *names,
                           size_t count);
/* The same for rows that are looked up one by one. That is faster in the data loop while its cache
 * holds the whole state. */
bool long_read_takes_lookups(struct exec *x, uint64_t rows, uint64_t bytes);
/* The same for count elements of o, or bytes of a string. Not for a stream, whose size includes
 * what is pending. */
bool long_read_takes_part(struct exec *x, const struct object *o, uint64_t count);
/* The same for a walk over count keys of the database. */
bool long_read_takes_keys(struct exec *x, uint64_t count);
/* The same for look-ups of count keys that it does not name, and that memory seems to lack. */
bool long_read_takes_unnamed(struct exec *x, uint64_t count);
/* The same before each step of a walk whose end is not known: it has come over count elements. */
static inline bool long_read_takes_rest(struct exec *x, const struct object *o, uint64_t count)
{
    return (count & (count - 1)) == 0 && long_read_takes_part(x, o, 2 * count);
}
/* The next count at which that may be true. */
static inline uint64_t long_read_next_look(uint64_t count)
{
    return count == 0 ? 1 : (uint64_t)2 << (63 - __builtin_clzll(count));
}

/* For a write whose whole reply is the string o of its first argument, before it changes that.
 * true: a worker makes the reply by get. The write goes on either way. */
bool long_read_takes_value(struct exec *x, const struct object *o, command_run *get);

/* Look-ups of many keys, or of many elements of the command's one key. They begin in the data
 * loop, whose cache mostly has them; a worker takes over if it lacks some and many are left. */
struct lookups {
    uint64_t left;
    uint64_t bytes;  /* of large strings so far */
    uint64_t misses; /* cache_misses() from which on a worker is asked; UINT64_MAX: no more */
    uint64_t loads_mark;
    bool of_keys, of_args;
};
struct lookups lookups_of_args(const struct exec *x); /* each of them is a key */
struct lookups lookups_of_keys(const struct exec *x, uint64_t count);
struct lookups lookups_of_elements(const struct exec *x, uint64_t count);
/* For a string of size bytes that one of them has found, before it is read. */
bool lookups_read_string(struct exec *x, struct lookups *l, uint64_t size);
/* Before each; of keys: while none is open. false: the command may end with any reply. */
bool lookups_go_on(struct exec *x, struct lookups *l);

/* After it was taken, for a command that the host answers: what the worker runs in its place. */
void long_read_set_run(struct exec *x, void (*run)(struct exec *x));
/* After it was taken: what only the data loop knows, for x->kept in the worker. */
void long_read_keep(struct exec *x, uint64_t number);

/* From so many rows on x is worth a view of the whole state. */
uint64_t long_read_rows_of_state(const struct exec *x);
/* As long_read_takes(), on such a view. */
bool long_read_takes_state(struct exec *x, uint64_t rows);
bool long_read_has_many_parts(const struct long_read *r);
/* What the worker runs for the last part, of a script or transaction; freed with its read. */
struct long_task {
    void (*run)(struct long_task *task, struct exec *x);
    void (*free)(struct long_task *task);
};
void long_read_set_task(struct long_read *r, struct long_task *task);
struct long_task *long_read_task(const struct long_read *r); /* or NULL */
bool long_read_is_script(const struct long_read *r);         /* after long_read_detach() */
/* The estimate by which it was taken (long_read_work_of()). */
uint64_t long_read_work(const struct long_read *r);
/* Only its command and arguments may be looked at. */
const struct exec *long_read_first(const struct long_read *r);

/* Before each key of a database that it comes to, which can take minutes. false: nobody wants the
 * reply any more, the command may end with any. */
bool long_read_goes_on(const struct exec *x);
/* Of a worker's own cache: the rows that it has read are to go. */
bool long_read_keeps_much(const struct cache *cache);

/* After a command of a transaction that was taken. before, size: of the reply when it began. */
void long_read_leave_out(struct exec *x, const struct reply *before, size_t size);
/* All nodes have run its request. So no error may replace the whole reply, as if nothing had
 * happened: that of a part which is cut replaces this part alone. */
void long_read_set_executed(struct long_read *r);
bool long_read_is_executed(const struct long_read *r);
/* After a request with x->long_read: takes its reply, from begin on, out of the client's. */
void long_read_detach(struct exec *x, size_t begin);

struct long_read_worker {
    bool (*is_wanted)(void *context);
    uint64_t (*now_us)(void *context);
    void *context;
};
/* In any thread. false: it was given up because is_wanted said so; there is no reply. */
bool long_read_run(struct long_read *r, const struct long_read_worker *w);
/* Before the reply: host->ran() for the commands of a transaction that the worker ran. */
void long_read_tell_parts(struct long_read *r, const struct exec_host *host, void *context,
                          void *client);
/* Adds what it has replied to a client's reply; returns the command, NULL for a transaction. */
const struct command *long_read_reply(struct long_read *r, struct reply *reply);
void long_read_free(struct long_read *r); /* NULL: nothing */

#endif
