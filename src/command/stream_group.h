/* stream_group.h -- consumer groups as rows, for the files of stream commands.
 *
 *     SPACE_GROUP                group's name            -> struct stream_group
 *     SPACE_CONSUMER             number of consumer      -> seen_ms:8 pending:8 [active_ms:8] name;
 *                                                        CONSUMER_ACTIVE is set in pending then
 *     SPACE_CONSUMER_NAME        number of group, name   -> number of consumer
 *     SPACE_PENDING              number of group, id     -> struct stream_pending
 *     SPACE_PENDING_BY_CONSUMER  number of consumer, id  -> nothing
 *     SPACE_PENDING_BY_TIME      number of group, 0 or 1, delivered_ms:8, turn:8  -> id
 *
 * Numbers are given once in the life of a stream, to groups and consumers alike, so that what is
 * pending hangs on two or three bytes, not on names. In subkeys they are the count of their bytes
 * and these, big-endian: in order, and none begins another.
 *
 * What is pending stays so when its entry is deleted, until it is acknowledged or claimed.
 *
 * Rows by time are there in groups alone that were asked what is idle (XREADGROUP CLAIM) or given
 * something back (XNACK): entries of no consumer (0) come first, in the order in which they were
 * given back, then the others. Of equal times the turn decides, which rises with each change.
 *
 * As in streams, walks of what is pending begin at the lowest and end with the last one, by count;
 * between an old one and new ones they do pass the deleted rows of all that was acknowledged. */

#ifndef COMMAND_STREAM_GROUP_H
#define COMMAND_STREAM_GROUP_H

#include "command/stream.h"

#define ENTRIES_READ_UNKNOWN (-1)
#define GROUP_SIZE 64       /* of its row, */
#define GROUP_SIZE_TIMED 96 /* with struct pending_times */
#define PENDING_SIZE 24
#define PENDING_SIZE_TIMED 32
#define CONSUMER_ACTIVE ((uint64_t)1 << 63)
#define CONSUMER_SIZE_ACTIVE 24 /* up to the name */

/* Of a group's rows by time; is_on: there are such. */
struct pending_times {
    bool is_on;
    uint64_t released; /* pending ones that no consumer has */
    uint64_t last_turn;
    int64_t oldest_ms;       /* no row is before these: walks begin there, */
    uint64_t first_released; /* a turn, of what was released */
};

struct stream_group {
    struct bytes name; /* of whoever filled this in */
    uint64_t number;
    struct stream_id last; /* the last entry delivered */
    int64_t entries_read;  /* of all there ever were, up to last; or ENTRIES_READ_UNKNOWN */
    uint64_t pending, consumer_count;
    struct stream_id lowest; /* pending one: walks begin there, not where all are deleted */
    bool lowest_is_gone;     /* then lower than all; group_save() looks for the next */
    struct pending_times times;
    /* what group_save() adds to the pending ones of one consumer */
    uint64_t tally_of;
    int64_t tally;
};

/* A group's consumers of entries, for object_read_ahead(); 0 is who trims. */
enum group_reads { GROUP_READS_NEW = 1, GROUP_READS_PENDING };
static inline uint64_t group_reader(const struct stream_group *g, enum group_reads what)
{
    return 2 * g->number + what;
}

/* stream_entry(), in a walk of the group's pending entries. */
static inline bool group_entry(struct stream *s, const struct stream_group *g, struct stream_id id,
                               struct bytes *value)
{
    uint8_t key[STREAM_ID_SIZE];
    object_read_ahead(&s->object, SPACE_ENTRY, stream_id_encode(id, key), FORWARD,
                      group_reader(g, GROUP_READS_PENDING));
    return stream_entry(s, id, value);
}

#define CONSUMER_NEVER_ACTIVE (-1)

struct stream_consumer {
    struct bytes name; /* of the row */
    uint64_t number, pending;
    uint64_t seen_ms;  /* when it last asked for entries, */
    int64_t active_ms; /* and got some */
};

struct stream_pending {
    struct stream_id id;
    uint64_t consumer; /* 0: released, delivered_ms is 0 */
    int64_t delivered_ms, deliveries;
    uint64_t turn; /* of the rows' functions */
};

/* NOGROUP, of XGROUP and XINFO: args[2] has no group args[3]. */
void reply_no_group(struct exec *x);

/* --- groups ----------------------------------------------------------------------------------- */

/* Opens the stream of args[1] and its group of args[2]; false: one is not there, or the key is of
 * another type, and that is the reply. */
bool group_open(struct exec *x, struct stream *s, struct stream_group *g);
/* False: there is none, or no stream. g->name is name. */
bool group_find(struct stream *s, struct bytes name, struct stream_group *g);
/* Gives g, with name, last and entries_read, a number; it is saved by group_save(). */
void group_create(struct stream *s, struct stream_group *g);
/* Writes back what was changed, counts of pending ones too. */
void group_save(struct stream *s, struct stream_group *g);
/* Deletes it and what hangs on it: pending ones and consumers. */
void group_destroy(struct stream *s, struct stream_group *g);

/* All groups by name; g->name is borrowed until the next step. */
void group_walk(struct object *o, struct object_cursor *cursor);
bool group_next(struct object_cursor *cursor, struct stream_group *g);

/* Feature level from which on a lag is that of Redis 8: the entries that were trimmed away do not
 * count, nor does an XDEL that a group has passed. */
#define STREAM_LEVEL_LAG 4

/* Entry id, higher than last, is delivered. */
void group_advance(const struct exec *x, const struct stream *s, struct stream_group *g,
                   struct stream_id id);
/* How many entries there ever were up to id, where the stream alone tells. */
int64_t stream_entries_up_to(const struct stream *s, struct stream_id id);
/* How many entries are to be delivered yet; false: nobody knows. */
bool group_lag(const struct exec *x, const struct stream *s, const struct stream_group *g,
               int64_t *lag);

/* --- consumers -------------------------------------------------------------------------------- */

bool consumer_find(struct object *o, const struct stream_group *g, struct bytes name,
                   struct stream_consumer *c);
/* The one of that number, which is there. c->name is borrowed until the next change. */
void consumer_get(struct object *o, uint64_t number, struct stream_consumer *c);
/* Feature level from which on a consumer that asks is there and seen even if it gets nothing, and
 * its row tells when it last got something. */
#define STREAM_LEVEL_ACTIVE 6

/* Makes consumer name. Save the group. Returns its number. */
uint64_t consumer_create(struct stream *s, struct stream_group *g, struct bytes name,
                         uint64_t seen_ms, int64_t active_ms);
/* The number of consumer name, which is made if it is not there, and seen now. */
uint64_t consumer_touch(struct stream *s, struct stream_group *g, struct bytes name,
                        uint64_t now_ms, bool *created);
/* It got entries. */
void consumer_succeeded(struct stream *s, uint64_t number, uint64_t now_ms);
/* Deletes it, with its pending ones, which are c->pending. Save the group. */
void consumer_destroy(struct stream *s, struct stream_group *g, const struct stream_consumer *c);

/* All consumers of a group by name; c->name is borrowed until the next step or change. */
struct consumer_cursor {
    struct object *object;
    uint64_t group;
    struct object_cursor rows;
};
void consumer_walk(struct object *o, const struct stream_group *g, struct consumer_cursor *cursor);
bool consumer_next(struct consumer_cursor *cursor, struct stream_consumer *c);
void consumer_walk_end(struct consumer_cursor *cursor);

/* --- pending ---------------------------------------------------------------------------------- */

bool pending_find(struct object *o, const struct stream_group *g, struct stream_id id,
                  struct stream_pending *p);
/* Looks up the rows that a change of it reads. */
void pending_probe(struct object *o, const struct stream_group *g, struct stream_id id);
/* The name of who has it, nothing if it was released; borrowed until the next change. */
struct bytes pending_owner(struct object *o, const struct stream_pending *p);
/* Writes p. old: what is there under its id now; NULL: nothing. Save the group. */
void pending_put(struct stream *s, struct stream_group *g, const struct stream_pending *old,
                 const struct stream_pending *p);
void pending_delete(struct stream *s, struct stream_group *g, const struct stream_pending *p);
/* The same for a consumer that goes too, and counts no more. */
void pending_forget(struct stream *s, struct stream_group *g, const struct stream_pending *p);

/* The first and last pending one of the group; false: there is none. */
bool pending_first(struct object *o, const struct stream_group *g, struct stream_pending *p);
bool pending_last(struct object *o, const struct stream_group *g, struct stream_pending *p);

/* Pending ones by id from id from on: of a group or, with consumer not 0, of that consumer. They
 * may be changed and deleted meanwhile. */
struct pending_cursor {
    struct object *object;
    const struct stream_group *group;
    uint64_t consumer;
    uint64_t left; /* so many more at most: behind the last there may be many deleted rows */
    struct object_cursor rows;
};
void pending_walk(struct object *o, const struct stream_group *g, uint64_t consumer,
                  struct stream_id from, struct pending_cursor *cursor);
bool pending_next(struct pending_cursor *cursor, struct stream_pending *p);
void pending_walk_end(struct pending_cursor *cursor);

/* Gives the group rows by time, if it has none: two writes for each pending one. */
void pending_time(struct stream *s, struct stream_group *g);

/* Pending ones in that order. They may be changed meanwhile, and then may come again: with a turn
 * above the group's at the start. */
struct time_cursor {
    struct object *object;
    const struct stream_group *group;
    uint64_t released, others; /* so many more at most; others 0: only what was released */
    bool is_at_others;
    struct object_cursor rows;
};
void time_walk(struct object *o, const struct stream_group *g, struct time_cursor *cursor);
bool time_next(struct time_cursor *cursor, struct stream_pending *p);
void time_walk_end(struct time_cursor *cursor);
/* The first one of a walk is p: the next walk begins there. */
void time_begins(struct stream_group *g, const struct stream_pending *p);

/* --- for all ---------------------------------------------------------------------------------- */

/* Milliseconds since then, by the clock of the request; never below 0. */
int64_t idle_since(const struct exec *x, int64_t then_ms);

/* Whether pending entry p may be taken from its consumer after so long; a released one may. */
bool pending_is_idle(const struct exec *x, const struct stream_pending *p, int64_t idle_min);

/* Feature level from which on entries are released, and found by their idle time. */
#define STREAM_LEVEL_RELEASED 6
/* The count of deliveries after one more. */
int64_t delivered_again(const struct exec *x, int64_t deliveries);

/* The stream's last id, highest deleted one and count of all entries ever; its groups with all that
 * they have, but without numbers: the same for any stream of the same value. Calls piece() for each
 * fact. */
typedef void stream_piece(void *context, struct bytes fact);
void stream_portray(struct object *o, stream_piece *piece, void *context);

#endif
