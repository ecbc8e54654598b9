/* litter.h -- tables that nobody needs any more are freed a slice in each turn: a million nodes at
 * once would hold every client for a fifth of a second. */

#ifndef SERVER_LITTER_H
#define SERVER_LITTER_H

#include "base/dict.h"

#define LITTER_NODES_PER_TURN 2048

/* { 0 } at first. */
struct litter {
    struct litter_table *tables;
};

/* Takes all nodes of d, which is empty afterwards; release() frees one. Some are freed at once, and
 * a small table is gone on return. */
void litter_take(struct litter *l, struct dict *d, void (*release)(struct dict_node *node));
/* true: more is left. */
bool litter_turn(struct litter *l);
void litter_clear(struct litter *l);

#endif
