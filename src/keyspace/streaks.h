/* streaks.h -- look-ups in the store that come in the order of its rows are answered by one walk.
 *
 * A look-up costs as much as ten steps, and on a cold disk a read of its own. A command that goes
 * through one map of an object and looks each element up in another, as a stream's pending entries
 * are, makes a streak in that other map. Its walk lasts while keys rise and lie close enough.
 *
 * Only the time depends on it. */

#ifndef KEYSPACE_STREAKS_H
#define KEYSPACE_STREAKS_H

#include "kv/kv.h"

#define STREAKS_MAX 4 /* maps at once */

struct streak {
    struct buf asked;         /* the key of the last look-up */
    struct kv_iterator *walk; /* at the first row from there on; NULL: none yet, or no more */
    bool is_on_row;
    uint32_t found;  /* rows that look-ups in order have found without a walk */
    uint32_t needed; /* so many earn one */
    uint64_t credit; /* steps that it may take */
};

/* Begins as { 0 }. */
struct streaks {
    struct streak of[STREAKS_MAX];
    uint32_t count;
    uint32_t oldest;
};

/* As kv_get(), of the row of an item. *steps: what a walk took for it; 0: it was looked up. */
enum status streaks_get(struct streaks *all, struct kv *kv, struct bytes key, struct buf *value,
                        uint64_t *steps, struct error *e);
/* A walk sees the store as it was when it began, and holds its files: end them in their own thread,
 * before a change of the store counts. */
void streaks_end(struct streaks *all);
void streaks_clear(struct streaks *all);

#endif
