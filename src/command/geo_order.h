/* geo_order.h -- places by their distance from a center. */

#ifndef COMMAND_GEO_ORDER_H
#define COMMAND_GEO_ORDER_H

#include "base/bytes.h"
#include "command/geohash.h"

struct geo_place {
    struct bytes member;
    struct geo_point point;
    double score;
    double distance; /* metres, within geo_doubt() of the exact one */
    size_t ordinal;  /* decides among equal distances */
};

struct geo_order {
    const struct geo_math *math;
    struct geo_point center;
    bool is_farthest_first;
    size_t wanted; /* places at the front; the others may come in any order */
};

/* As the distances by o->math would order them. Those are computed only where libm's leave it
 * open. */
void geo_sort(const struct geo_order *o, struct geo_place *places, size_t count);

#endif
