/* expiry.c -- the leader's expiry timer (ARCHITECTURE §3.6 step 2): keys leave by the log, proposed
 * by the leader when the first of them is due. One request at a time; while more are due, again.
 *
 * Pipelines set any number of deadlines while one request is replicated. So the next one takes that
 * many keys more, and a quarter to catch up: else what is due would pile up while they go on. */

#include "node/shard_internal.h"

#include "base/encode.h"
#include "keyspace/expire.h"
#include "raft/types.h"

#define EXPIRE_LIMIT 1024     /* keys and fields of one request, */
#define EXPIRE_ROWS 128       /* of which so many from files: all wait for them, some 5 ms */
#define GAINED_MAX 65536      /* more of both, for what writers have set meanwhile */
#define LOOK_EVERY_MS ((uint64_t)100) /* a deadline set meanwhile waits so long; readers do not */
#define LOOK_LEAST_US 1000    /* between two looks */

static uint64_t wall_ms(const struct shard *s)
{
    return MAX(s->o.clock.wall_ms(s->o.clock.context), keyspace_applied(s->keyspace).clock_ms);
}

static bool is_on(struct shard *s)
{
    return s->role == RAFT_LEADER && machine_active_expire(s->machine);
}

static void propose_expiry(struct shard *s, uint64_t now_ms, bool follows_another)
{
    const uint64_t set = expire_deadlines_set(s->keyspace);
    const uint64_t since = follows_another ? set - s->expiry_set : 0;
    const uint32_t gained = (uint32_t)MIN(since + since / 4, GAINED_MAX);
    const struct expire_look look = {now_ms, EXPIRE_LIMIT + gained, EXPIRE_ROWS + gained};
    uint8_t limit[4];
    s->expiry_set = set;
    put_le32(limit, fetch_for_expiry(s, look));
    const struct bytes args[] = {bytes_of(limit, sizeof(limit)), BYTES_NONE};
    const struct request r = {.kind = REQ_EXPIRE_DUE, .args = args, .arg_count = ARRAY_COUNT(args)};
    propose_add(s, &r, NULL)->has_expiry = true;
    s->expiry_proposed = true;
}

void expiry_turn(struct shard *s)
{
    if (s->expiry_proposed || s->now_us < s->expiry_at_us)
        return;
    /* A follower looks as well, so that expire_due() finds nothing to pass over. */
    const uint64_t now_ms = wall_ms(s);
    const uint64_t first_ms = expire_next_deadline(s->keyspace, now_ms + LOOK_EVERY_MS);
    const uint64_t deadline_ms =
        first_ms == 0 ? 0 : MAX(first_ms, machine_expiry_resumes_ms(s->machine));
    const bool searches = expire_search_goes_on(s->keyspace);
    if (searches || !is_on(s)) {
        s->expiry_deadline_ms = 0;
        s->expiry_at_us = s->now_us + (searches ? 0 : LOOK_EVERY_MS * 1000);
        return;
    }
    /* Still there after its expiry was applied: the log's clock is behind ours, let it come. */
    const bool again = deadline_ms == s->expiry_deadline_ms &&
                       deadline_ms > keyspace_applied(s->keyspace).clock_ms;
    const bool follows_another = s->expiry_deadline_ms != 0;
    s->expiry_deadline_ms = 0;
    if (deadline_ms == 0 || deadline_ms > now_ms || again) {
        const uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : LOOK_EVERY_MS;
        s->expiry_at_us = s->now_us + MIN(left_ms, LOOK_EVERY_MS) * 1000;
        return;
    }
    s->expiry_deadline_ms = deadline_ms;
    propose_expiry(s, now_ms, follows_another);
}

void expiry_ended(struct shard *s)
{
    s->expiry_proposed = false;
    s->expiry_at_us = s->now_us;
}

uint64_t expiry_due_us(const struct shard *s)
{
    if (s->expiry_proposed || (s->role != RAFT_LEADER && !expire_search_goes_on(s->keyspace)))
        return NEVER;
    return MAX(s->expiry_at_us, s->now_us + LOOK_LEAST_US);
}
