/* peer_world.h -- ends of the peer channel in one loop, and who plays the consensus half. */

#ifndef TEST_PEER_WORLD_H
#define TEST_PEER_WORLD_H

#include <event2/event.h>

#include "base/clock.h"
#include "node/consensus.h"
#include "runtime/peer.h"

struct consensus {
    unsigned up[2], broken[2], refused[2];
    uint64_t frames, bytes, from;
    struct block *last;
    struct peer_address told;
    uint64_t told_node, addresses;
    bool is_guess;
    uint64_t ignored;        /* a node that runs on an older copy */
    uint32_t level;          /* in force */
    struct peer_build build; /* told last */
};

struct end {
    struct peers *peers;
    struct transport_port port;
    struct consensus consensus;
};

extern struct event_base *base; /* the test's main() makes it */

struct log_identity identity(uint64_t node);
struct peers_options options(uint64_t node);
void end_open(struct end *end, const struct peers_options *o);
void end_close(struct end *end);
void dial(struct end *from, uint64_t node, const char *host, uint16_t port);
void dial_end(struct end *from, uint64_t node, const struct end *to);
void turn(struct end *a, struct end *b);
void run_for(struct end *a, struct end *b, uint64_t us);
void send_text(struct end *from, uint64_t to, enum peer_channel channel, const char *text);

#define RUN_UNTIL(a, b, condition)                                        \
    do {                                                                  \
        const uint64_t end_us_ = clock_boot_us() + 5000000;               \
        while (!(condition) && clock_boot_us() < end_us_)                 \
            turn(a, b);                                                   \
        if (!(condition))                                                 \
            fail_msg("never true: %s", #condition);                       \
    } while (0)

#endif
