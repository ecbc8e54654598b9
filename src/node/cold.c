/* cold.c -- reads that wait for rows of the disk, each connection's by themselves.
 *
 *   reads.c: the next read lacks a row --> its connection's cold batch <-- that one's later reads
 *                                                 | fetch.c: all rows are there
 *                                                 v
 *                                      run as what is ready; others went on meanwhile
 *
 * So no connection sees a later state before an earlier one (§3.10), and none waits for another's
 * rows. Reads that take long to run go the same way, and their connections take turns. So do
 * long reads and large replies for which there is no room yet (long_reads.c).
 *
 * The rows of reads that join a batch are fetched at once, but waited for as the next generation:
 * a connection that many threads share always has some under way. */

#include "node/shard_internal.h"

#include "base/panic.h"

#define WALKS_AHEAD 64 /* reads of one connection */
#define SLOW_US 20000  /* a batch that is not done after so long is split by connection */
#define PILE_BYTES ((size_t)1 << 20)  /* of a connection's reads: they keep all readers busy */
#define DONE_BYTES ((size_t)64 << 10) /* of those that have run: fewer stay until the batch ends */

static struct batch **chain_of(struct shard *s, const void *owner)
{
    const uint64_t mixed = (uint64_t)(uintptr_t)owner * 0x9e3779b97f4a7c15;
    return &s->cold_of[mixed >> 32 & (COLD_CHAINS - 1)];
}

static struct batch *find(struct shard *s, const void *owner)
{
    if (s->cold_count == 0 || owner == NULL)
        return NULL;
    struct batch *b = *chain_of(s, owner);
    while (b != NULL && b->owner != owner)
        b = b->next_cold;
    return b;
}

static struct batch *begin(struct shard *s, const void *owner, bool is_stale)
{
    struct batch *b = batch_new(&s->read_pool), **chain = chain_of(s, owner);
    b->is_cold = true;
    b->is_stale = is_stale;
    b->owner = owner;
    b->next_cold = *chain;
    *chain = b;
    s->cold_count++;
    return b;
}

static void unchain(struct shard *s, const struct batch *b)
{
    struct batch **at = chain_of(s, b->owner);
    while (*at != b)
        at = &(*at)->next_cold;
    *at = b->next_cold;
}

void cold_end(struct shard *s, struct batch *b)
{
    if (!b->is_forgotten)
        unchain(s, b);
    CHECK(s->cold_count > 0);
    s->cold_count--;
    CHECK(b->missing_rows == 0);
    batch_free(&s->read_pool, b);
}

bool shard_reads_pile_up(struct shard *s, const void *owner)
{
    const struct batch *b = find(s, owner);
    return b != NULL && b->requests.size - b->position >= PILE_BYTES;
}

/* The batch may never end, and all that it holds takes the room of other readers. */
void cold_drop_done(struct shard *s, struct batch *b)
{
    if (b->position < MAX(DONE_BYTES, b->requests.size / 2))
        return;
    struct batch *done = batch_new(&s->read_pool);
    batch_take_front(&s->read_pool, b, b->done, done);
    batch_free(&s->read_pool, done);
    b->due_reads -= MIN(b->due_reads, b->done);
    b->position = b->done = 0;
}

/* Walks come last: the rows that r names tell whether it has any. */
static void fetch_or_rehearse(struct shard *s, const struct request *r, struct record *record,
                              struct batch *cold)
{
    const uint32_t before = cold->missing_rows;
    fetch_for_read(s, r, cold);
    if (cold->missing_rows == before)
        rehearse_read(s, r, record, cold);
}

/* The keys of a pipeline came side by side; so do the walks behind the next read's. */
static void rehearse_later(struct shard *s, struct batch *b)
{
    struct reader reader;
    struct request r;
    reader_init(&reader, bytes_from(buf_bytes(&b->requests), b->position));
    for (uint32_t i = b->done; i < MIN(b->count, b->done + WALKS_AHEAD); i++) {
        const bool is_whole = request_decode(&reader, &s->arena, &r);
        CHECK(is_whole);
        if (batch_record(b, i)->slot != NULL)
            rehearse_read(s, &r, batch_record(b, i), b);
    }
}

static void move_read(struct shard *s, struct batch *to, const struct batch *from,
                      const struct request *r, struct record *record)
{
    to->clock_ms = MAX(to->clock_ms, from->clock_ms);
    record->slot->has_waited = true;
    batch_add(&s->read_pool, to, r, record);
    record->slot = NULL;
}

void cold_await_rows(struct shard *s, struct batch *b)
{
    b->due_rows = b->missing_rows;
    b->due_reads = b->count;
    b->generation++;
    b->generation_us = s->now_us;
}

/* r is the next read of b, which is cold. */
static bool waits_on(struct shard *s, struct batch *b, const struct request *r,
                     struct record *record, bool lacks_rows)
{
    if (b->done >= b->due_reads)
        cold_await_rows(s, b);
    if (b->due_rows > 0)
        return true;
    const uint32_t rehearsal = record->rehearsal, before = b->missing_rows;
    if (lacks_rows && ++b->tries < FETCH_PASSES)
        fetch_or_rehearse(s, r, record, b);
    if (record->rehearsal != rehearsal)
        rehearse_later(s, b);
    if (b->missing_rows != before)
        cold_await_rows(s, b);
    return b->due_rows > 0;
}

bool cold_keeps(struct shard *s, struct batch *b, const struct request *r, struct record *record,
                bool lacks_rows)
{
    if (b->is_cold)
        return waits_on(s, b, r, record, lacks_rows);
    struct batch *cold = find(s, record->slot->owner);
    const bool is_slow = b->unfinished_us != 0 && s->now_us - b->unfinished_us >= SLOW_US &&
                         record->slot->owner != NULL;
    if (cold == NULL && !lacks_rows && !is_slow)
        return false;
    const bool is_new = cold == NULL;
    if (is_new)
        cold = begin(s, record->slot->owner, b == s->read_stale);
    if (lacks_rows)
        fetch_or_rehearse(s, r, record, cold);
    if (is_new && cold->missing_rows == 0 && !is_slow) { /* they were at hand */
        cold_end(s, cold);
        return false;
    }
    if (is_new)
        queue_push_back(cold->missing_rows > 0 ? &s->cold : &s->cold_ready, &cold->node);
    move_read(s, cold, b, r, record);
    if (is_new || cold->generation_us == s->now_us) /* a pipeline is answered together */
        cold_await_rows(s, cold);
    return true;
}

struct batch *cold_hold(struct shard *s, const void *owner)
{
    if (owner == NULL)
        return NULL;
    struct batch *b = find(s, owner);
    if (b == NULL) {
        b = begin(s, owner, false);
        queue_push_back(&s->cold, &b->node);
    }
    b->missing_rows++;
    b->due_rows++;
    return b;
}

void cold_release(struct shard *s, struct batch *b)
{
    CHECK(b->due_rows > 0);
    b->missing_rows--;
    if (--b->due_rows == 0)
        cold_line_up(s, b);
}

void cold_line_up(struct shard *s, struct batch *b)
{
    queue_remove(&b->node);
    queue_push_back(&s->cold_ready, &b->node);
}

void cold_await_room(struct shard *s, struct batch *b, const struct request *r,
                     struct record *record, enum long_kind kind)
{
    struct batch *cold = cold_hold(s, record->slot->owner);
    if (cold != b)
        move_read(s, cold, b, r, record);
    CHECK(!cold->waits_for_room);
    cold->waits_for_room = true;
    cold->room_wait = ++s->room_waits;
    cold->tries = FETCH_PASSES; /* or others would take the room while it fetches again */
    queue_remove(&cold->node);
    queue_push_back(&s->cold_for_room[kind], &cold->node);
}

void cold_take(struct shard *s, const struct request *r, struct record *record)
{
    struct batch *cold = cold_hold(s, record->slot->owner);
    move_read(s, cold, cold, r, record);
    cold_release(s, cold);
}

/* Before all others, so that the room is its own. */
static void resume(struct shard *s, struct batch *b)
{
    b->waits_for_room = false;
    cold_release(s, b);
    queue_remove(&b->node);
    queue_push_front(&s->cold_ready, &b->node);
}

/* A new connection may get the address of this one. */
void cold_forgotten(struct shard *s, const void *owner)
{
    struct batch *b = find(s, owner);
    if (b == NULL)
        return;
    unchain(s, b);
    b->is_forgotten = true;
    if (b->waits_for_room)
        resume(s, b);
}

/* The oldest: all kinds share the room for replies and for views, and one may use it up. */
static struct batch *next_with_room(const struct shard *s)
{
    struct batch *oldest = NULL;
    for (enum long_kind kind = 0; kind < LONG_KINDS; kind++) {
        struct batch *const b = batch_at(queue_first(&s->cold_for_room[kind]));
        if (b != NULL && (oldest == NULL || b->room_wait < oldest->room_wait) &&
            long_reads_have_room(s, kind))
            oldest = b;
    }
    return oldest;
}

bool cold_has_next(const struct shard *s)
{
    return !queue_is_empty(&s->cold_ready) || next_with_room(s) != NULL;
}

struct batch *cold_next(struct shard *s)
{
    struct queue_node *node;
    while ((node = queue_first(&s->cold_ready)) != NULL) {
        struct batch *b = container_of(node, struct batch, node);
        if (b->due_rows == 0)
            return b;
        queue_remove(node); /* what came behind the others lacks rows, too */
        queue_push_back(&s->cold, node);
    }
    return NULL;
}

struct batch *cold_next_with_room(struct shard *s)
{
    struct batch *const b = next_with_room(s);
    if (b == NULL)
        return NULL;
    resume(s, b);
    return cold_next(s);
}

static void free_batches(struct shard *s, const struct queue *q)
{
    while (!queue_is_empty(q))
        batch_free(&s->read_pool, batch_at(queue_first(q)));
}

void cold_free_all(struct shard *s)
{
    free_batches(s, &s->cold);
    free_batches(s, &s->cold_ready);
    for (int kind = 0; kind < LONG_KINDS; kind++)
        free_batches(s, &s->cold_for_room[kind]);
    s->cold_count = 0;
}
