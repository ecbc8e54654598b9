/* eviction.c -- the leader keeps the databases within maxmemory, where a policy says so: it chooses
 * keys (keyspace/evict.h) and names them in the log, and every node deletes them. What was chosen
 * and is not applied yet counts as gone: a steady load of writes meets steady evictions.
 *
 * Keys that a choice lacks are fetched by the readers, and all goes on meanwhile. But writes of new
 * keys are faster than a disk's reads, and far above maxmemory they would be refused. So the more
 * they have gained, the more keys are fetched at once, and apply waits for these. */

#include "node/shard_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/panic.h"
#include "keyspace/evict.h"
#include "raft/types.h"

#define AHEAD_PART 256 /* of maxmemory: evicted at once, so that not every turn has to look */
#define AHEAD_MAX ((uint64_t)64 << 10)
#define RETRY_US 1000     /* after a look that found nothing */
#define KEY_BYTES 128 /* of a usual key and value: so many keys' uses are remembered */
#define FETCHED_ROWS 128 /* for one choice: the other nodes wait for them in apply, some 5 ms */
#define GAIN_PER_ROW ((uint64_t)16 << 10) /* one more for so many bytes that writes have gained */
#define HOLDING_ROWS (2 * FETCHED_ROWS)   /* from so many on apply waits */
#define URGENT_PART 4                     /* of the gain at which writes are refused */

/* Bytes to be chosen now; 0: none. */
static uint64_t excess(const struct shard *s, const struct eviction *wanted)
{
    const uint64_t used = keyspace_used_bytes(s->keyspace) + KEYSPACE_BASE_BYTES;
    const uint64_t bound = wanted->maxmemory + s->evicting_bytes;
    if (used <= bound)
        return 0;
    return used - bound + MIN(wanted->maxmemory / AHEAD_PART, AHEAD_MAX);
}

static void propose(struct shard *s, struct bytes names, uint64_t bytes)
{
    const struct request r = {.kind = REQ_EVICT, .args = &names, .arg_count = 1};
    propose_add(s, &r, NULL)->evicting_bytes += bytes;
    s->evicting_bytes += bytes;
}

static void fetch_key(void *context, struct bytes key)
{
    struct shard *s = context;
    struct eviction_fetch *f = &s->eviction_fetch;
    if (!fetch_if_quick(s, key, &f->quick_rows))
        fetch_for(s, key, (struct awaited){.rows = &f->jobs, .is_ahead = !f->holds_apply});
}

/* What is too much because maxmemory was lowered is no gain of writes. */
static uint64_t choose(struct shard *s, const struct eviction *wanted, uint64_t bytes,
                       struct bytes *names)
{
    struct eviction_fetch *f = &s->eviction_fetch;
    const uint64_t used = keyspace_used_bytes(s->keyspace);
    const struct missing_rows missing = {fetch_key, s};
    f->used_min = MIN(f->used_min, used);
    const uint64_t gain = used - f->used_min, rows = FETCHED_ROWS + gain / GAIN_PER_ROW;
    f->holds_apply = rows >= HOLDING_ROWS;
    f->quick_rows = 0;
    const struct evict_need need = {bytes, fetch_may_begin(s) ? &missing : NULL, rows,
                                    gain >= wanted->lag_max / URGENT_PART};
    return evictor_choose(s->evictor, s->keyspace, wanted->rule, need, names);
}

bool eviction_holds_apply(const struct shard *s)
{
    return s->eviction_fetch.jobs > 0 && s->eviction_fetch.holds_apply;
}

/* Followers remember uses, too: each may lead next. */
static void take_settings(struct shard *s, const struct eviction *wanted)
{
    keyspace_remember_uses(s->keyspace, wanted->is_on ? wanted->maxmemory / KEY_BYTES : 0);
    s->eviction_settings = wanted->version;
    s->eviction_fetch.used_min = UINT64_MAX;
    if (wanted->is_old)
        log_warn("shard", "nothing is evicted: maxmemory-policy was set before all nodes could",
                 "level=%" PRIu32 " needed=%d change=\"CONFIG SET maxmemory-policy again\"",
                 machine_level(s->machine), FEATURE_LEVEL_EVICTION);
}

void eviction_turn(struct shard *s)
{
    const struct eviction wanted = machine_eviction(s->machine);
    if (wanted.version != s->eviction_settings)
        take_settings(s, &wanted);
    s->eviction_at_us = NEVER;
    const uint64_t bytes = wanted.is_on && s->role == RAFT_LEADER ? excess(s, &wanted) : 0;
    if (bytes == 0 || s->eviction_fetch.jobs > 0 ||
        !evict_can(s->keyspace, wanted.rule.needs_deadline))
        return;
    if (wanted.rule.order == EVICT_SOONEST && s->evicting_bytes > 0)
        return; /* those that were chosen are the soonest still */
    struct bytes names;
    const uint64_t chosen = choose(s, &wanted, bytes, &names);
    if (chosen > 0)
        propose(s, names, chosen);
    else if (s->eviction_fetch.jobs == 0)
        s->eviction_at_us = s->now_us + RETRY_US;
}

void eviction_ended(struct shard *s, uint64_t bytes)
{
    CHECK(s->evicting_bytes >= bytes);
    s->evicting_bytes -= bytes;
}
