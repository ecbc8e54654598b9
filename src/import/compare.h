/* compare.h -- a large value of the source against a key of the target, piece by piece.
 *
 * A DUMP would take the memory of the whole on both sides. So the elements of each piece are read,
 * and in the end the length tells whether there are others. What counts is as in digest.h. */

#ifndef IMPORT_COMPARE_H
#define IMPORT_COMPARE_H

#include "import/link.h"
#include "import/rdb_pieces.h"

struct comparison {
    uint64_t found; /* elements; of a string bytes */
    bool differs;
    struct error refusal; /* the target's, to show the key */
};

/* With key name, which has this piece by now. Nothing is under way. False: the link is done. */
bool compare_piece(struct comparison *c, struct link *link, struct bytes name,
                   const struct piece *piece);

#endif
