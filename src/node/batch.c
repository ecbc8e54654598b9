/* batch.c -- batches and their pool. */

#include "node/batch.h"

#include <stdlib.h>

#include "base/panic.h"
#include "node/block.h"
#include "node/shard.h"

#define LINGER_FEW 4      /* of fewer nothing is gained */
#define LINGER_US_MAX 1000 /* 2 ms, or until all clients are back, was not faster */
#define LINGER_ABSENT 10  /* one of so many need not come */
#define SHARED_BATCHES 16 /* naps hide that a connection is shared */
#define SPARE_BYTES_MAX ((size_t)2 << 20) /* of more memory than a batch needs none is kept */

void batch_pool_init(struct batch_pool *pool)
{
    *pool = (struct batch_pool){0};
    queue_init(&pool->batches);
}

void batch_pool_clear(struct batch_pool *pool)
{
    struct queue_node *node;
    while ((node = queue_pop_front(&pool->batches)) != NULL) {
        struct batch *b = container_of(node, struct batch, node);
        free(b->chunks);
        buf_clear(&b->requests);
        free(b);
    }
    while (pool->chunks != NULL) {
        struct pending_chunk *next = pool->chunks->next;
        free(pool->chunks);
        pool->chunks = next;
    }
    buf_clear(&pool->spare);
}

struct batch *batch_new(struct batch_pool *pool)
{
    struct queue_node *node = queue_pop_front(&pool->batches);
    struct batch *b = NULL;
    if (node != NULL) {
        b = container_of(node, struct batch, node);
    } else {
        b = xcalloc(1, sizeof(*b));
        b->node.next = b->node.prev = &b->node; /* in no queue */
    }
    if (b->requests.memory == NULL) {
        b->requests = pool->spare;
        pool->spare = (struct buf){0};
    }
    return b;
}

static void give_chunk(struct batch_pool *pool, struct pending_chunk *chunk)
{
    chunk->next = pool->chunks;
    pool->chunks = chunk;
}

void batch_free(struct batch_pool *pool, struct batch *b)
{
    if (b == NULL)
        return;
    CHECK(b->due == NULL);
    queue_remove(&b->node);
    block_unref(b->block);
    for (uint32_t i = 0; i < b->chunk_count; i++)
        give_chunk(pool, b->chunks[i]);
    CHECK(pool->requests >= b->count);
    CHECK(pool->bytes >= b->size);
    pool->requests -= b->count;
    pool->bytes -= b->size;
    batch_bytes_done(pool, b);

    struct pending_chunk **chunks = b->chunks;
    const uint32_t chunk_capacity = b->chunk_capacity;
    *b = (struct batch){.chunks = chunks, .chunk_capacity = chunk_capacity};
    queue_push_front(&pool->batches, &b->node);
}

void batch_bytes_done(struct batch_pool *pool, struct batch *b)
{
    if (pool->spare.memory == NULL && b->requests.capacity <= SPARE_BYTES_MAX) {
        buf_reset(&b->requests);
        pool->spare = b->requests;
        b->requests = (struct buf){0};
    }
    buf_clear(&b->requests);
}

static void add_chunk(struct batch_pool *pool, struct batch *b)
{
    if (b->chunk_count == b->chunk_capacity) {
        b->chunk_capacity = MAX(8, b->chunk_capacity * 2);
        b->chunks = xrealloc(b->chunks, b->chunk_capacity * sizeof(struct pending_chunk *));
    }
    struct pending_chunk *chunk = pool->chunks;
    if (chunk != NULL)
        pool->chunks = chunk->next;
    else
        chunk = xmalloc(sizeof(*chunk));
    b->chunks[b->chunk_count++] = chunk;
}

struct record *batch_record(const struct batch *b, uint32_t n)
{
    CHECK(n < b->count);
    return &b->chunks[n / RECORDS_PER_CHUNK]->records[n % RECORDS_PER_CHUNK];
}

struct record *batch_add_record(struct batch_pool *pool, struct batch *b)
{
    if (b->count == b->chunk_count * RECORDS_PER_CHUNK)
        add_chunk(pool, b);
    b->count++;
    pool->requests++;
    struct record *record = batch_record(b, b->count - 1);
    *record = (struct record){0};
    return record;
}

void batch_add(struct batch_pool *pool, struct batch *b, const struct request *r,
               const struct record *record)
{
    const size_t before = b->requests.size;
    request_encode(&b->requests, r);
    const size_t size = b->requests.size - before;
    b->size += size;
    pool->bytes += size;
    struct record *own = batch_add_record(pool, b);
    *own = *record;
    if (own->slot != NULL)
        own->slot->record = own;
}

void record_move(struct record *to, struct record *from)
{
    *to = *from;
    if (to->slot != NULL)
        to->slot->record = to;
    from->slot = NULL;
}

static struct bytes first_requests(const struct batch *b, uint32_t count)
{
    struct reader reader;
    reader_init(&reader, buf_bytes(&b->requests));
    for (uint32_t i = 0; i < count; i++) {
        const bool whole = request_pass(&reader);
        CHECK(whole);
    }
    return bytes_of(buf_data(&b->requests), b->requests.size - reader_left(&reader));
}

void batch_take_front(struct batch_pool *pool, struct batch *b, uint32_t count, struct batch *to)
{
    CHECK(count <= b->count);
    CHECK(b->block == NULL);
    if (count == 0)
        return;
    for (uint32_t i = 0; i < count; i++)
        record_move(batch_add_record(pool, to), batch_record(b, i));
    for (uint32_t i = count; i < b->count; i++)
        record_move(batch_record(b, i - count), batch_record(b, i));
    const size_t dropped = first_requests(b, count).size;
    const size_t counted = MIN(dropped, b->size); /* of a large one, parts have left before */
    buf_consume(&b->requests, dropped);
    b->size -= counted;
    pool->bytes -= counted;
    b->count -= count;
    pool->requests -= count;
    while (b->chunk_count > (b->count + RECORDS_PER_CHUNK - 1) / RECORDS_PER_CHUNK)
        give_chunk(pool, b->chunks[--b->chunk_count]);
}

/* Its records are the caller's to add. */
static struct batch *closed_batch(struct batch_pool *pool, struct bytes requests)
{
    struct batch *b = batch_new(pool);
    buf_append_bytes(&b->requests, requests);
    b->size = requests.size;
    pool->bytes += b->size;
    b->closed = true;
    return b;
}

struct batch *batch_split(struct batch_pool *pool, struct batch *b, uint32_t count)
{
    struct batch *front = closed_batch(pool, first_requests(b, count));
    batch_take_front(pool, b, count, front);
    return front;
}

struct batch *batch_unseal(struct batch_pool *pool, struct batch *sealed)
{
    CHECK(!sealed->is_spent);
    struct batch *b = closed_batch(pool, block_bytes(sealed->block));
    for (uint32_t i = 0; i < sealed->count; i++)
        record_move(batch_add_record(pool, b), batch_record(sealed, i));
    b->is_part = sealed->is_part;
    b->has_expiry = sealed->has_expiry;
    b->evicting_bytes = sealed->evicting_bytes;
    b->due = sealed->due;
    sealed->has_expiry = false;
    sealed->evicting_bytes = 0;
    sealed->due = NULL;
    sealed->done = sealed->count;
    sealed->is_spent = true;
    return b;
}

void batch_append(struct batch_pool *pool, struct batch *to, struct batch *from)
{
    buf_append_bytes(&to->requests, buf_bytes(&from->requests));
    for (uint32_t i = 0; i < from->count; i++)
        record_move(batch_add_record(pool, to), batch_record(from, i));
    to->size += from->size;
    from->size = 0;
    batch_free(pool, from);
}

void batch_count_arrival(struct batch *b, const void *owner, uint64_t turn_us)
{
    const bool is_same = owner != NULL && owner == b->last_owner;
    if (is_same && turn_us == b->last_turn_us)
        return;
    b->arrivals++;
    b->trickles |= is_same;
    b->last_owner = owner;
    b->last_turn_us = turn_us;
}

/* A connection that sends on before it is answered is shared by several clients. How many of their
 * requests make one arrival is chance. */
static uint32_t expected_arrivals(struct linger *l, const struct batch *answered,
                                  const struct batch *next)
{
    if (answered->trickles || (next != NULL && next->last_owner == answered->last_owner))
        l->shared_for = SHARED_BATCHES;
    if (l->shared_for == 0)
        return answered->arrivals + (next == NULL ? 0 : next->arrivals);
    l->shared_for--;
    return UINT32_MAX;
}

static uint32_t demand(const struct batch *b)
{
    return b == NULL ? 0 : b->count + b->sharers;
}

void linger_begin(struct linger *l, const struct batch *answered, const struct batch *next,
                  uint64_t now_us, uint32_t times)
{
    if (demand(answered) < LINGER_FEW)
        return;
    const uint64_t round_us = now_us - MIN(now_us, answered->sealed_us);
    const uint32_t expected = demand(answered) + demand(next);
    l->since_us = now_us;
    l->until_us = now_us + MIN(LINGER_US_MAX, times * round_us);
    l->count = expected - expected / LINGER_ABSENT;
    l->arrivals = expected_arrivals(l, answered, next);
}

void linger_end(struct linger *l, const struct batch *next, uint64_t now_us)
{
    if (next->count < LINGER_FEW || now_us > l->until_us)
        return;
    const uint64_t took_ns = (now_us - MIN(now_us, l->since_us)) * 1000;
    l->pace_ns = (uint32_t)((3 * (uint64_t)l->pace_ns + took_ns / next->count) / 4);
}

bool lingers(const struct linger *l, const struct batch *next, uint64_t now_us)
{
    return now_us < l->until_us && demand(next) < l->count && next->arrivals < l->arrivals;
}
