/* purge.h -- the purge without a worker. */

#ifndef PURGE_H
#define PURGE_H

#include "keyspace/graveyard.h"

/* A slice, and the survey that is needed behind it. 0: nothing is left that could go now. */
static inline size_t purge_some(struct keyspace *k, struct kv *store, size_t limit)
{
    struct grave_survey survey;
    const size_t seen = graveyard_purge(k, limit);
    if (!graveyard_survey_begin(k, 0, &survey))
        return seen;
    grave_survey_run(&survey, store);
    graveyard_survey_end(k, &survey);
    return seen + 1;
}

#endif
