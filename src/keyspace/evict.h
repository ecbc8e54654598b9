/* evict.h -- which keys are given up when maxmemory is reached, and giving them up.
 *
 * The leader chooses, by what it knows of their use (access.h), and names them in the log; every
 * node deletes what is named. A key that has changed since it was chosen (its stamp tells) is in
 * use, and stays while eviction keeps up without it. */

#ifndef KEYSPACE_EVICT_H
#define KEYSPACE_EVICT_H

#include "keyspace/keyspace.h"

enum evict_order {
    EVICT_UNUSED, /* not used for longest, or least often: whichever access.h keeps */
    EVICT_ANY,
    EVICT_SOONEST, /* whose deadline comes next; only those that have one */
};

struct evict_rule {
    enum evict_order order;
    bool needs_deadline; /* only keys that have one */
};

/* Whether there is a key that the rule allows to evict. */
bool evict_can(const struct keyspace *k, bool needs_deadline);

/* Remembers where the last choice ended: the next begins there, so that all keys come in turn. */
struct evictor;
struct evictor *evictor_new(void);
void evictor_free(struct evictor *e);

/* The expiry index leads to keys all over the disk. So a choice by it tells the rows that memory
 * lacks, lacking_max at most; unless each is brought at once, it chooses nothing. The next choice
 * goes no further than this one came, and reads what has not come by then. */
struct evict_need {
    uint64_t bytes;
    const struct missing_rows *missing; /* NULL: none is told */
    uint64_t lacking_max;
    bool is_urgent; /* writes will soon be refused: warm keys may go, and a look may take long */
};

/* Keys that hold about so many bytes, as *names for evict_read_name(), borrowed until the next
 * call; returns how many they hold: less when a look at some thousand keys found no more that
 * are cold, even 0. Between two requests. */
uint64_t evictor_choose(struct evictor *e, struct keyspace *k, struct evict_rule rule,
                        struct evict_need need, struct bytes *names);

/* One name of those, taken from the reader; the rest of *names may be nonsense (its failed). */
struct evict_name {
    uint32_t db; /* internal number */
    uint64_t stamp;
    struct bytes name;
};
static inline struct evict_name evict_read_name(struct reader *names)
{
    struct evict_name n;
    n.db = reader_be32(names);
    n.stamp = reader_be64(names);
    n.name = reader_bytes(names, reader_be32(names));
    return n;
}

/* Deletes the key, if it is as it was when it was chosen; *selected: its database (0 .. 15). */
bool evict_key(struct keyspace *k, const struct evict_name *name, uint32_t *selected);
/* Deletes it however it has changed, if it has a deadline where one is needed. */
bool evict_changed_key(struct keyspace *k, const struct evict_name *name, bool needs_deadline,
                       uint32_t *selected);
/* Whether the data is so far above maxmemory that changed keys must go, too. */
bool evict_is_behind(const struct keyspace *k, uint64_t maxmemory);

/* What is too much because a setting changed is no sign that eviction falls behind the writes. So
 * the row "S" "overfull" holds the used bytes:8 of that moment, and then the least since, until
 * they are within maxmemory. In apply: after such a change, and after each eviction. */
void evict_note_limit(struct keyspace *k, uint64_t maxmemory);
void evict_note_progress(struct keyspace *k, uint64_t maxmemory);
/* Those bytes; 0: there is no such row. */
uint64_t evict_overfull_bytes(struct keyspace *k);

#endif
