/* returners.h -- the commands whose replies hold stored values of any size, for forecast.h. */

#ifndef SERVER_RETURNERS_H
#define SERVER_RETURNERS_H

#include "command/command.h"

enum returns : uint8_t {
    RETURNS_ONE,      /* a string whole, or an element of a collection */
    RETURNS_SOME,     /* as many elements as its last argument says, or one */
    RETURNS_NAMED,    /* an element, and one more for each argument beyond args_min */
    RETURNS_RANGE,    /* the elements or bytes between the two indexes behind its key */
    RETURNS_WHOLE,    /* all of each key; it has no other arguments */
    RETURNS_IF_ASKED, /* the old string, with GET */
    RETURNS_PART,     /* of its keys; the arguments do not tell how large a part */
    RETURNS_ANY,      /* a script: any part of its keys */
    RETURNS_QUEUED,   /* what the commands of its transaction do */
};

struct returner {
    const char *name;
    enum returns returns;
    uint8_t key;      /* the position of its first key; 0: as its key specs say */
    uint8_t args_min; /* with fewer it returns no value */
};

/* name: the full one. NULL: it is none. */
const struct returner *returner_of(const struct command *c, const char *name);

#endif
