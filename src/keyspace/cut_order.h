/* cut_order.h -- the rows of a cut by their keys, for 8 bytes each: a sample sort (Frazer, McKellar
 * 1970) that sorts a part of the rows when it is come to.
 *
 *     slots    | part, address | part, address | ...    in place, by parts
 *     part     | row | row | ...                        sorted, the one that is being read
 *
 * For the flush worker alone: what it reads of rows stands in cache_rows.h. */

#ifndef KEYSPACE_CUT_ORDER_H
#define KEYSPACE_CUT_ORDER_H

#include "keyspace/cache_row.h"
#include "keyspace/key_sort.h"

struct cut_order {
    uint64_t *slots;
    size_t count, taken;  /* slots; and of them those that went into a part */
    struct sorted_item *part;
    size_t part_count, next;
};

/* Room for up to row_count rows, whose keys differ. */
void cut_order_init(struct cut_order *o, size_t row_count);
void cut_order_clear(struct cut_order *o); /* the rows are the caller's */

static inline void cut_order_add(struct cut_order *o, const struct row *row)
{
    o->slots[o->count++] = (uintptr_t)row;
}

/* When all were added. */
void cut_order_sort(struct cut_order *o);
const struct row *cut_order_next(struct cut_order *o); /* NULL at the end */

#endif
