/* chaos.h -- faults that an administrator orders (`chaos yes`, HTTP's /api/chaos): frames to and
 * from other nodes vanish, syncs of the log take longer. Set by the data loop, looked at by the
 * peer channel and the log writer: one relaxed load each while nothing is broken. */

#ifndef RUNTIME_CHAOS_H
#define RUNTIME_CHAOS_H

#include <stdatomic.h>
#include <stdint.h>

#define CHAOS_CUTS_MAX 32

struct chaos {
    atomic_bool is_isolated; /* nothing out, nothing in */
    atomic_uint cut_count;
    atomic_uint_fast64_t cuts[CHAOS_CUTS_MAX]; /* nothing out to these nodes */
    atomic_uint slow_ms;                       /* before each sync of the log */
};

bool chaos_cut(struct chaos *c, uint64_t to); /* false: no more than so many */
void chaos_isolate(struct chaos *c);
void chaos_heal(struct chaos *c); /* links; not the disk */
void chaos_slow_disk(struct chaos *c, uint32_t ms);

/* How many nodes are cut off, one way, and which. */
uint32_t chaos_cuts(const struct chaos *c, uint64_t to[static CHAOS_CUTS_MAX]);
uint32_t chaos_disk_ms(const struct chaos *c);

bool chaos_drops_out(const struct chaos *c, uint64_t to);
bool chaos_drops_in(const struct chaos *c);
void chaos_disk(const struct chaos *c); /* waits, if that is ordered */

#endif
