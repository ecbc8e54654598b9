/* gaps.h -- stretches of keys that are known to have no row, so that walks pass them in one step.
 *
 *     rows    a  b  .  .  .  .  .  .  .  k  .  .  .  .  .  p       . deleted
 *     gaps          [-------------------)   [-------------)
 *
 * A walk that has come over many deleted rows notes the stretch. A row that is put into a gap cuts
 * it in two. Gaps are hints: where one is forgotten, a walk comes over the deleted rows once more.
 *
 * Invariants: gaps rise, and neither overlap nor touch; none is empty. */

#ifndef KEYSPACE_GAPS_H
#define KEYSPACE_GAPS_H

#include "base/bytes.h"

#define GAPS_MAX 4096
#define GAPS_BYTES_MAX ((size_t)8 << 20) /* of their keys */
#define GAP_KEY_MAX ((size_t)256 << 10)  /* bytes; nothing is noted at longer keys */

struct gap {
    uint32_t from_size, to_size;
    bool is_used; /* since gaps were last forgotten */
    uint8_t bytes[]; /* from, then to */
};

struct gaps {
    struct gap **all;
    size_t count, bytes;
    uint64_t changes;
    uint64_t passed; /* by walks */
};

/* Of a walk: the next gap on its way, so that a step costs one comparison. Zeros at its start and
 * where it turns. */
struct gap_watch {
    uint64_t changes;
    size_t next;
};

/* Between two keys: before key, or right behind it. */
struct gap_edge {
    struct bytes key;
    bool is_behind;
};

/* Right behind a key comes the same with a zero at its end. */
static inline bool is_right_behind(struct bytes key, struct bytes before)
{
    return key.size == before.size + 1 && bytes_data(key)[before.size] == 0 &&
           bytes_has_prefix(key, before);
}

static inline struct bytes gap_from(const struct gap *gap)
{
    return bytes_of(gap->bytes, gap->from_size);
}

static inline struct bytes gap_to(const struct gap *gap)
{
    return bytes_of(gap->bytes + gap->from_size, gap->to_size);
}

void gaps_clear(struct gaps *g);
/* No row lies from one edge to the other, of which the first is not behind. */
void gaps_note(struct gaps *g, struct gap_edge from, struct gap_edge to);
/* There is a row of this key now. */
void gaps_cut(struct gaps *g, struct bytes key);
/* A gap lies in [from, to), or a part of one. */
bool gaps_overlap(const struct gaps *g, struct bytes from, struct bytes to);
/* The gap in which edge lies and that goes on behind (before) it; NULL: none. Edges of one watch
 * rise (fall). Borrowed until the next change. */
const struct gap *gaps_behind(const struct gaps *g, struct gap_watch *w, struct gap_edge edge);
const struct gap *gaps_before(const struct gaps *g, struct gap_watch *w, struct gap_edge edge);

#endif
