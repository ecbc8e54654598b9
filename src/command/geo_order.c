/* geo_order.c -- see geo_order.h. */

#include "command/geo_order.h"

#include <math.h>
#include <stdlib.h>

static int compare_nearest(const void *a, const void *b)
{
    const struct geo_place *left = a, *right = b;
    if (left->distance != right->distance)
        return left->distance < right->distance ? -1 : 1;
    return left->ordinal < right->ordinal ? -1 : 1;
}

static int compare_farthest(const void *a, const void *b)
{
    const struct geo_place *left = a, *right = b;
    return left->distance != right->distance ? compare_nearest(b, a) : compare_nearest(a, b);
}

static void sort(const struct geo_order *o, struct geo_place *places, size_t count)
{
    qsort(places, count, sizeof(*places),
          o->is_farthest_first ? compare_farthest : compare_nearest);
}

static void sort_exactly(const struct geo_order *o, struct geo_place *places, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const bool is_same = i > 0 && places[i].score == places[i - 1].score;
        places[i].distance =
            is_same ? places[i - 1].distance : geo_distance(o->math, o->center, places[i].point);
    }
    sort(o, places, count);
}

void geo_sort(const struct geo_order *o, struct geo_place *places, size_t count)
{
    if (count < 2)
        return;
    sort(o, places, count);
    const double doubt = geo_doubt(o->math, fmax(places[0].distance, places[count - 1].distance));
    for (size_t from = 0, to = 1; doubt > 0 && from < MIN(count, o->wanted); from = to++) {
        while (to < count && fabs(places[to].distance - places[to - 1].distance) <= 2 * doubt)
            to++;
        if (to - from > 1)
            sort_exactly(o, places + from, to - from);
    }
}
