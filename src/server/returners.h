/* returners.h -- the commands whose replies hold stored values of any size, for forecast.h. */

#ifndef SERVER_RETURNERS_H
#define SERVER_RETURNERS_H

#include "base/bytes.h"

enum returns : uint8_t {
    RETURNS_ONE,      /* a string whole, or an element of a collection */
    RETURNS_SOME,     /* as many elements as its last argument says, or one */
    RETURNS_IF_ASKED, /* the old string, with GET */
    RETURNS_ANY,      /* a script, whose keys follow their number */
    RETURNS_QUEUED,   /* what the commands of its transaction do */
};

struct returner {
    const char *name;
    enum returns returns;
    uint8_t key;      /* the position of its first key */
    uint8_t args_min; /* with fewer it returns no value */
};

/* NULL: it is none. */
const struct returner *returner_by_name(const char *name);

#endif
