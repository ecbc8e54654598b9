/* lease.h -- the one value that both loops share: until when this node may read without asking.
 * An only voter may for as long as it is the only one, whatever the settings are: nobody else can
 * be elected, or commit anything, and no clock is trusted for that.
 *
 * The consensus loop publishes it before it sends any message of the same flush; the data loop
 * loads it and only then reads the clock (ARCHITECTURE §3.2 step 3):
 *
 *     if (lease_load(lease, &value) && boot_us() < value.end_us)
 *         the read is confirmed at value.commit_index, judged by value.clock_ms, which runs on
 *
 * A sequence lock: one writer, any number of readers, none of which waits for long. */

#ifndef NODE_LEASE_H
#define NODE_LEASE_H

#include <stdatomic.h>
#include <stdint.h>

#define LEASE_OF_ONE UINT64_MAX

struct lease {
    atomic_uint_fast64_t sequence; /* odd while it is written */
    atomic_uint_fast64_t end_us, commit_index, clock_ms, clock_at_us;
};

struct lease_value {
    uint64_t end_us; /* CLOCK_BOOTTIME; 0 = void, LEASE_OF_ONE = until the next is published */
    uint64_t commit_index;
    uint64_t clock_ms, clock_at_us; /* the leader's clock, and CLOCK_BOOTTIME, as published */
};

void lease_init(struct lease *l); /* void */
void lease_publish(struct lease *l, const struct lease_value *value);

/* false: void (the clock still has to be compared with end_us when it is true). */
bool lease_load(const struct lease *l, struct lease_value *value);

#endif
