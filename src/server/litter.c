/* litter.c -- see litter.h. */

#include "server/litter.h"

#include <stdlib.h>

#include "base/panic.h"

struct litter_table {
    struct litter_table *older;
    struct dict dict;       /* only walked: its slots still name the nodes that were freed */
    struct dict_node *next; /* to be freed */
    void (*release)(struct dict_node *node);
};

void litter_take(struct litter *l, struct dict *d, void (*release)(struct dict_node *node))
{
    struct litter_table *t = xmalloc(sizeof(*t));
    *t = (struct litter_table){l->tables, *d, dict_first(d), release};
    l->tables = t;
    d->slots = NULL;
    dict_clear(d);
    litter_turn(l);
}

bool litter_turn(struct litter *l)
{
    struct litter_table *t = l->tables;
    if (t == NULL)
        return false;
    for (int i = 0; i < LITTER_NODES_PER_TURN && t->next != NULL; i++) {
        struct dict_node *node = t->next;
        t->next = dict_next(&t->dict, node);
        t->release(node);
    }
    if (t->next == NULL) {
        l->tables = t->older;
        dict_clear(&t->dict);
        free(t);
    }
    return l->tables != NULL;
}

void litter_clear(struct litter *l)
{
    while (litter_turn(l))
        continue;
}
