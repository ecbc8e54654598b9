/* batch.h -- requests on their way together, and who waits for the reply of each.
 *
 *   requests   [ encoded 1 | encoded 2 | ... ]        one run of bytes
 *   records    [ slot, since | slot, since | ... ]    in chunks of a pool: their places never move,
 *                                                     so a slot points at its record
 *
 * The same struct holds writes (which become a log entry) and reads (which share a read index). */

#ifndef NODE_BATCH_H
#define NODE_BATCH_H

#include "base/buf.h"
#include "base/queue.h"
#include "machine/entry.h"
#include "machine/machine.h"

struct block;
struct reply_slot;

/* One request's reply to come. slot NULL: nobody waits (any more). */
struct record {
    struct reply_slot *slot;
    uint64_t since_us;
    uint64_t wait_until_us; /* waited before, and was told until when (NEVER: for ever); 0 = no */
    uint32_t rehearsal;     /* the number of a read's; 0: it had none */
    uint8_t came_back;      /* from a worker, with this enum read_result; 0: no */
    bool is_blocked;        /* of a struct blocked, not of a batch */
};

#define RECORDS_PER_CHUNK 64

struct pending_chunk {
    struct pending_chunk *next; /* in the pool */
    struct record records[RECORDS_PER_CHUNK];
};

struct batch {
    struct queue_node node;
    struct buf requests;
    struct pending_chunk **chunks;
    uint32_t chunk_count, chunk_capacity;
    uint32_t count; /* requests, each with its record */
    uint32_t done;  /* the first so many are answered */
    size_t size;    /* bytes of all requests, as counted in flight */
    size_t position; /* reads: where the first that is not done begins; large: bytes cut off */

    uint64_t sealed_us; /* takes no more since then */

    /* Requests that one connection brings in one turn are one arrival. */
    uint32_t arrivals;
    bool trickles; /* two in a row were of one connection */
    const void *last_owner;
    uint64_t last_turn_us;

    /* writes: sealed once block is set */
    struct block *block;
    uint64_t number, term;
    uint64_t mailed_us; /* when it was sealed first, exactly */
    size_t fetched;   /* bytes of block whose rows were read meanwhile: shard_use_wait() */
    uint32_t pieces;  /* large: parts made so far */
    bool closed;      /* takes no more */
    bool is_large;    /* one request, to be cut into parts */
    bool is_part;
    bool is_spent;    /* nothing of it is to be taken back: resume.c */
    bool mail_due;    /* sealed anew, not yet mailed */
    bool has_expiry;  /* holds the expiry timer's request */
    uint64_t evicting_bytes; /* that the evictions in it free */
    struct batch *due; /* reads that wait until this is applied */

    /* reads */
    uint64_t index;             /* run when so much is applied */
    uint64_t clock_ms;          /* judged by */
    uint64_t first_id, last_id; /* asked by these read ids; 0 = not yet */
    uint32_t sharers;           /* clients that wait for the read of another one */
    uint32_t late;              /* the first so many were told that their time is over */
    struct look_ahead ahead;
    uint64_t unfinished_us;     /* since when it is left over from a turn; 0: it is not */
    /* cold.c */
    bool is_cold, is_stale, waits_for_room, is_forgotten;
    uint32_t missing_rows, tries; /* being fetched; for the next read */
    uint32_t due_rows;            /* of missing_rows: those that the next read waits for, */
    uint32_t due_reads;           /* as they were asked for by the first so many, */
    uint32_t generation;          /* before this one began, */
    uint64_t generation_us;       /* in this turn */
    uint64_t room_wait;           /* the number of its wait for room: the lowest goes first */
    const void *owner;            /* the connection of all of them */
    struct batch *next_cold;
};

static inline struct batch *batch_at(struct queue_node *node)
{
    return node == NULL ? NULL : container_of(node, struct batch, node);
}

/* Clients that were answered together are about to send their next requests: the next batch waits
 * for most of them. In two groups that take turns they would cost twice the batches. */
struct linger {
    uint64_t since_us, until_us;
    uint32_t count;   /* requests that are expected until then */
    uint32_t arrivals; /* or so many of these: the next pipelines may be shorter */
    uint32_t shared_for; /* batches for which arrivals do not count */
    uint32_t pace_ns; /* in which one came after the other, smoothed */
};

/* Free batches and chunks; and what is in flight. */
struct batch_pool {
    struct queue batches;
    struct pending_chunk *chunks;
    struct buf spare; /* the memory of the last sealed batch's requests, for the next */
    uint64_t requests, bytes;
};

void batch_pool_init(struct batch_pool *pool);
void batch_pool_clear(struct batch_pool *pool);

struct batch *batch_new(struct batch_pool *pool);
/* Back to the pool, with its reads that wait; block unreferenced. */
void batch_free(struct batch_pool *pool, struct batch *b);

/* A request with who waits for it; copied. */
void batch_add(struct batch_pool *pool, struct batch *b, const struct request *r,
               const struct record *record);
struct record *batch_record(const struct batch *b, uint32_t n); /* from 0 */

/* A record alone, without bytes; returned to be filled. For parts and for what is only answered. */
struct record *batch_add_record(struct batch_pool *pool, struct batch *b);

/* from's record becomes the one at to: the slot points there now. */
void record_move(struct record *to, struct record *from);

/* The first count requests leave b; their records go to the end of to. */
void batch_take_front(struct batch_pool *pool, struct batch *b, uint32_t count, struct batch *to);

/* The first count requests of an unsealed batch become one of their own, closed, in no queue. */
struct batch *batch_split(struct batch_pool *pool, struct batch *b, uint32_t count);

/* A closed copy, in no queue, that takes over all who wait for sealed; that one is spent. */
struct batch *batch_unseal(struct batch_pool *pool, struct batch *sealed);

/* All of from goes behind what is in to; from is freed. */
void batch_append(struct batch_pool *pool, struct batch *to, struct batch *from);

/* The encoded bytes are in a block now: gives their memory away. */
void batch_bytes_done(struct batch_pool *pool, struct batch *b);

/* Of a client's request that was added. owner: its connection; NULL: it counts by itself. */
void batch_count_arrival(struct batch *b, const void *owner, uint64_t turn_us);

/* answered: the last of its kind; next: collects meanwhile, or NULL. It lasts at most so many times
 * what answered was under way, and a millisecond. */
void linger_begin(struct linger *l, const struct batch *answered, const struct batch *next,
                  uint64_t now_us, uint32_t times);
bool lingers(const struct linger *l, const struct batch *next, uint64_t now_us);
/* next is sealed. */
void linger_end(struct linger *l, const struct batch *next, uint64_t now_us);

#endif
