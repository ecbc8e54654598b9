/* backlog.c -- a node that is too far behind the majority says so at once.
 *
 * A lap begins with the index that a majority has applied and this node has not (pace.h), and ends
 * when that is applied here: a request waits about as long. While laps take quorum-wait-ms or more
 * the node is behind, be it slower than the others, or busy with what was written while it was
 * away or took a snapshot. Its requests would end with a timeout, and writes with UNCERTAIN.
 *
 * A lap begins when the data loop hears of it, so a long command here makes no node behind. */

#include "node/shard_internal.h"

#include <inttypes.h>

#include "base/log.h"

static bool is_long_ago(const struct shard *s, uint64_t us)
{
    return s->now_us - us >= s->o.quorum_wait_ms * 1000;
}

bool backlog_exists(const struct shard *s)
{
    return s->committed_count > 0 || s->backlog.majority > s->applied_index;
}

static void set_behind(struct shard *s, bool is_behind)
{
    struct backlog *b = &s->backlog;
    if (is_behind && !b->is_behind)
        log_warn("shard", "this node is behind the others: clients get LOADING",
                 "applied=%" PRIu64 " majority=%" PRIu64, s->applied_index, b->majority);
    if (!is_behind && b->is_behind)
        log_info("shard", "this node takes requests again", "applied=%" PRIu64, s->applied_index);
    b->is_behind = is_behind;
}

void backlog_turn(struct shard *s)
{
    struct backlog *b = &s->backlog;
    if (!backlog_exists(s)) {
        b->lap_end = 0;
        set_behind(s, false);
        return;
    }
    const bool is_long = b->lap_end != 0 && is_long_ago(s, b->lap_us);
    const bool has_ended = s->applied_index >= b->lap_end;
    if (is_long != has_ended)
        set_behind(s, is_long);
    if (has_ended) {
        b->lap_end = b->majority > s->applied_index ? b->majority : 0;
        b->lap_us = s->o.clock.boot_us(s->o.clock.context); /* this turn may have been long */
    }
}

/* Writes that are answered, however late, go on: the load may be theirs, as of an import. */
bool backlog_refuses_writes(const struct shard *s)
{
    return s->backlog.is_behind && is_long_ago(s, s->backlog.answered_us);
}
