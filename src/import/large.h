/* large.h -- avow-import's way with a value that comes in pieces (rdb_pieces.h).
 *
 *     RESTORE part ... APPEND 0,  RESTORE part ... APPEND 4096,  ...,  RENAME part key
 *
 * The part is named by the key and LARGE_PART_SUFFIX. So clients never see half a value under its
 * name, a second run does not take half a value for one that was there, and it finds the part that
 * the first one left. A key that is there, and is not to be replaced, is only compared. */

#ifndef IMPORT_LARGE_H
#define IMPORT_LARGE_H

#include "import/compare.h"
#include "import/tally.h"

#define LARGE_PART_SUFFIX ":avow-import-part" /* behind the name, since rights go by prefixes */

struct large_options {
    struct link *link; /* aimed at the key's database */
    struct tally *tally;
    bool replace, verifies;
    bool replays;      /* keys that are due are kept */
    uint64_t bulk_max; /* bytes of an argument that the target takes */
};

/* { 0 } is one that has not begun. */
struct large {
    struct large_options o;
    struct buf part; /* its name */
    enum { LARGE_WRITES, LARGE_WAS_THERE, LARGE_IS_COUNTED } state;
    struct comparison comparison;
    bool has_warned;
};

/* Both: false if the import has to end, see the link's error. */
bool large_begin(struct large *l, const struct large_options *options, const struct rdb_key *key,
                 bool *takes_pieces);
bool large_piece(struct large *l, const struct piece *piece);
void large_clear(struct large *l);

#endif
