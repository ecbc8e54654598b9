/* batcher.h -- commands of an AOF or a stream, sent as batches of RAFT REPLAY. The cluster counts
 * them, so each runs once however often its batch is sent. A transaction stays in one batch. */

#ifndef IMPORT_BATCHER_H
#define IMPORT_BATCHER_H

#include "import/link.h"

/* A place between two commands that are not sent yet. */
struct batch_mark {
    size_t bytes, words, commands; /* before it */
    uint32_t db;                   /* selected there */
};

struct batcher {
    bool is_on;
    struct link link;
    int64_t id;
    uint64_t sent;     /* commands, with the SELECT that begins a batch */
    struct buf unsent; /* as arguments in RESP */
    uint32_t first_db;
    struct batch_mark end, closed; /* closed: the last place outside of a transaction */
};

/* All that return false leave the reason in b->link.error, and nothing more can be done. */

/* If the node refuses, is_on stays false, and b->link.error says why. */
bool batcher_begin(struct batcher *b, const struct address *address);
void batcher_clear(struct batcher *b);

/* Whether a batch can hold what command_next() read. */
bool batcher_takes(struct bytes request, const char *name);
/* is_in_multi: behind this request. */
bool batcher_add(struct batcher *b, struct bytes request, const char *name, bool is_in_multi);
/* Waits until all commands have run, except those of an open transaction. */
bool batcher_finish(struct batcher *b);

#endif
