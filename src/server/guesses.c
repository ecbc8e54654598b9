#include "server/guesses.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "server/listen.h"

#define SECOND_US UINT64_C(1000000)

/* What one wrong password costs, and how many may be owed at once. */
struct price {
    uint64_t cost_us, burst;
};
static const struct price of_user = {6 * SECOND_US, 10}, of_address = {6 * SECOND_US / 10, 100};

uint64_t guesses_address(const char *text)
{
    char host[64];
    uint8_t bytes[sizeof(struct in6_addr)];
    const struct bytes name = address_host(text);
    snprintf(host, sizeof(host), "%.*s", (int)name.size, (const char *)name.data);
    if (inet_pton(AF_INET, host, bytes) == 1)
        return UINT64_C(1) << 32 | (uint64_t)bytes[0] << 24 | (uint64_t)bytes[1] << 16 |
               (uint64_t)bytes[2] << 8 | bytes[3];
    if (inet_pton(AF_INET6, host, bytes) != 1)
        return 1; /* nobody known: all of them are one */
    uint64_t half = 0;
    for (int i = 0; i < 8; i++)
        half = half << 8 | bytes[i];
    return half == 0 ? 1 : half;
}

/* Never 0. */
static uint64_t who_is(const struct guesses *g, const char *address, struct bytes user)
{
    const uint64_t both[2] = {guesses_address(address), siphash(g->key, user)};
    return siphash(g->key, bytes_of(both, sizeof(both))) | 1;
}

static struct guesser *find(struct guesses *g, uint64_t who)
{
    for (size_t i = 0; i < GUESSES_WATCHED; i++)
        if (g->at[i].who == who)
            return &g->at[i];
    return NULL;
}

static uint64_t wait_us(const struct guesses *g, uint64_t who, const struct price *price,
                        uint64_t now_us)
{
    const uint64_t credit_us = price->cost_us * (price->burst - 1);
    uint64_t owes_until_us = 0;
    for (size_t i = 0; i < GUESSES_WATCHED; i++)
        if (g->at[i].who == who)
            owes_until_us = g->at[i].owes_until_us;
    return owes_until_us > now_us + credit_us ? owes_until_us - now_us - credit_us : 0;
}

unsigned guesses_wait_s(const struct guesses *g, const char *address, struct bytes user,
                        uint64_t now_us)
{
    const uint64_t one_us = wait_us(g, who_is(g, address, user), &of_user, now_us);
    const uint64_t all_us = wait_us(g, who_is(g, address, BYTES_NONE), &of_address, now_us);
    return (unsigned)((MAX(one_us, all_us) + SECOND_US - 1) / SECOND_US);
}

static struct guesser *find_or_make(struct guesses *g, uint64_t who)
{
    struct guesser *least = &g->at[0], *found = find(g, who);
    if (found != NULL)
        return found;
    for (size_t i = 0; i < GUESSES_WATCHED; i++)
        if (g->at[i].owes_until_us < least->owes_until_us)
            least = &g->at[i];
    *least = (struct guesser){.who = who};
    return least;
}

static void charge(struct guesser *guesser, const struct price *price, uint64_t now_us)
{
    guesser->owes_until_us = MAX(guesser->owes_until_us, now_us) + price->cost_us;
}

void guesses_wrong(struct guesses *g, const char *address, const struct guess *guess,
                   uint64_t now_us)
{
    struct guesser *guesser = find_or_make(g, who_is(g, address, guess->user));
    const uint64_t hash = siphash(g->key, guess->password);
    for (size_t i = 0; i < GUESSES_KNOWN; i++)
        if (guesser->known[i] == hash)
            return;
    memmove(&guesser->known[1], &guesser->known[0], (GUESSES_KNOWN - 1) * sizeof(hash));
    guesser->known[0] = hash;
    charge(guesser, &of_user, now_us);
    charge(find_or_make(g, who_is(g, address, BYTES_NONE)), &of_address, now_us);
}

void guesses_right(struct guesses *g, const char *address, struct bytes user)
{
    struct guesser *guesser = find(g, who_is(g, address, user));
    if (guesser != NULL)
        *guesser = (struct guesser){0};
}
