/* dict.h -- byte strings to whatever has one: a hash table of nodes that live in their owners.
 *
 *   slots[low bits of the hash] -> node -> node
 *
 * It grows when nodes outnumber slots, and shrinks with the next one added when they are less than
 * an eighth, by a bounded step each time (linear hashing): a slot from size on is not there yet,
 * and its nodes are in the one that lacks its highest bit.
 *
 * The hash is keyed by a secret of the process: a client cannot make its names collide. Order is by
 * chance: not for apply. */

#ifndef BASE_DICT_H
#define BASE_DICT_H

#include "base/bytes.h"
#include "base/siphash.h"

struct dict_node {
    struct dict_node *next;
    uint64_t hash;
};

struct dict {
    struct dict_node **slots;
    size_t size, count; /* of slots in use, of nodes */
    size_t capacity;    /* of slots: size, rounded up to a power of two */
    struct bytes (*name)(const struct dict_node *node);
    uint8_t key[SIPHASH_KEY_SIZE];
};

void dict_init(struct dict *d, struct bytes (*name)(const struct dict_node *node));
void dict_clear(struct dict *d); /* its own memory; the nodes are their owners' */

struct dict_node *dict_find(const struct dict *d, struct bytes name); /* or NULL */
/* Its name is not there yet. */
void dict_add(struct dict *d, struct dict_node *node);
void dict_remove(struct dict *d, struct dict_node *node);
/* One step, as dict_add() does: for one that is walked often, and may see no more additions. */
void dict_shrink(struct dict *d);

/* All of them: first(d), next(d, node) ... NULL. The one in hand may be removed when its next was
 * asked for; nothing may be added meanwhile. */
struct dict_node *dict_first(const struct dict *d);
struct dict_node *dict_next(const struct dict *d, const struct dict_node *node);
/* The first one at or behind a place chosen by the caller's chance; NULL: empty. */
struct dict_node *dict_near(const struct dict *d, uint64_t chance);

#endif
