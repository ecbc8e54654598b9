/* seed.h -- the seed of a test that draws random numbers. */

#ifndef TEST_SEED_H
#define TEST_SEED_H

#include <stdlib.h>

#include "base/clock.h"

#define TEST_SEED_IN_CI 10000

/* The number in the environment variable, else a fresh one. In CI it is fixed: two runs of one
 * commit must give the same verdict. */
static inline uint64_t test_seed(const char *variable)
{
    const char *given = getenv(variable);
    if (given != NULL)
        return strtoull(given, NULL, 10);
    return getenv("CI") != NULL ? TEST_SEED_IN_CI : clock_wall_us();
}

#endif
