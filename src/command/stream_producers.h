/* stream_producers.h -- which entries producers have added under which ids of theirs, so that one
 * who tries again (XADD IDMP) writes once.
 *
 *     SPACE_PRODUCER       nothing         -> struct stream_producers
 *     SPACE_PRODUCER       name            -> first:8 last:8 count:8  turns of its ids
 *     SPACE_PRODUCED       size:4 name id  -> turn:8
 *     SPACE_PRODUCED_TURN  turn:8          -> next:8 added_ms:8 entry:16 size:4 name id
 *
 * Each id gets a turn, a number that rises; next is that of the same producer's next id, 0: none.
 * So the oldest one of a producer and of all is found by its row, not by a walk over what is gone.
 *
 * An id is known for duration_s, unless ids_max newer ones of its producer push it out. What has
 * expired is as gone to everybody; its rows go with the ids that are added later, or the key. */

#ifndef COMMAND_STREAM_PRODUCERS_H
#define COMMAND_STREAM_PRODUCERS_H

#include "command/stream.h"

#define STREAM_LEVEL_PRODUCERS 6 /* feature level */

#define PRODUCER_DURATION_MAX 86400 /* seconds */
#define PRODUCER_IDS_MAX 10000

struct stream_producers {
    uint64_t duration_s, ids_max;
    uint64_t producers, ids; /* that have rows */
    uint64_t added, duplicates; /* ever */
    uint64_t first_turn, next_turn; /* rows of turns lie in between, first_turn included */
};

/* One id of a producer. */
struct produced {
    struct bytes producer, id;
    struct stream_id entry;
    uint64_t added_ms;
    uint64_t turn, next; /* of the functions below */
};

/* As stream_create(), with what the settings say of producers. */
void stream_begin(struct exec *x, struct stream *s);

/* Sizes of rows; of a turn's, up to the names. */
#define PRODUCERS_FACTS_SIZE 64
#define PRODUCER_SIZE 24
#define PRODUCED_TURN_HEAD 32
void producers_decode(struct bytes value, struct stream_producers *p);

/* What o, a stream, knows of its producers. */
void producers_get(struct object *o, struct stream_producers *p);
/* Whether p differs from that of a stream which has none. */
bool producers_are_told(const struct stream_producers *p);
void producers_put(struct stream *s, const struct stream_producers *p);
/* Whether such names fit into a row. */
bool produced_fits(struct bytes producer, struct bytes id);
/* Whether d->producer's d->id is known at now_ms; then *d is filled in. */
bool producers_find(struct object *o, const struct stream_producers *p, uint64_t now_ms,
                    struct produced *d);
/* Adds one that producers_find() did not find, for its entry; added_ms 0: now. Put p. */
void producers_add(struct stream *s, struct stream_producers *p, uint64_t now_ms,
                   const struct produced *d);
/* Forgets all ids. Put p. */
void producers_clear(struct stream *s, struct stream_producers *p);

/* How many producers and ids are known now. Where many have expired, a worker may take the read
 * over (long_read.h). */
struct producers_known {
    uint64_t producers, ids;
};
struct producers_known producers_known(struct exec *x, struct object *o,
                                       const struct stream_producers *p);

/* All producers by name; the ids of one, oldest first, by producers_next_id(): those that have
 * expired too. What is borrowed is so until the next step. */
void producers_walk(struct object *o, struct object_cursor *cursor);
bool producers_next(struct object_cursor *cursor, struct bytes *name, uint64_t *ids,
                    uint64_t *first_turn);
/* The id of that turn; d->next: the turn to go on with, 0: it was the last. */
void producers_id(struct object *o, uint64_t turn, struct produced *d);

/* What stands for an entry without an id of its own: the same for the same pairs in any order, and
 * the same as in Redis. */
#define PRODUCED_AUTO_SIZE 16
void produced_auto_id(const struct bytes *pairs, uint32_t count, struct buf *scratch,
                      uint8_t id[static PRODUCED_AUTO_SIZE]);

#endif
