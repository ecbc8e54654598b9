/* xxh3.h -- XXH3 without a seed. 64 bits: the digest of a value by which clients compare it
 * (DIGEST, IFDEQ). 128 bits: what XADD IDMPAUTO knows an entry by. Not against adversaries: values
 * that collide can be made. */

#ifndef BASE_XXH3_H
#define BASE_XXH3_H

#include "base/bytes.h"

struct xxh3_wide {
    uint64_t low, high;
};

uint64_t xxh3(struct bytes b);
struct xxh3_wide xxh3_wide(struct bytes b); /* of at least 4 bytes */

#endif
