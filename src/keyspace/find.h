/* find.h -- keys by their names, in one pass over the rows in memory. A walk in key order reads the
 * store even if memory has all rows, which takes some eight times as long for each. */

#ifndef KEYSPACE_FIND_H
#define KEYSPACE_FIND_H

#include "keyspace/keyspace.h"

enum key_verdict { KEY_PASSED, KEY_WANTED, KEY_GIVE_UP };

struct key_search {
    enum key_verdict (*judge)(struct key_search *search, struct bytes name); /* in no order */
    uint64_t rows_max;                                                       /* in memory */
    struct found_key {
        uint64_t position;
        struct bytes name; /* borrowed until a row changes */
    } *found;
    size_t count, capacity;
};

/* The wanted keys of db, as keyspace_walk() gives them and charges for them. false: nothing was
 * charged, and they have to be walked; nodes differ in that. The caller frees s->found. */
bool keyspace_find(struct keyspace *k, uint32_t db, struct key_search *s);

#endif
