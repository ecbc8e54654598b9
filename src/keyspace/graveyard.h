/* graveyard.h -- rows of deleted objects and flushed databases, removed in slices (D10).
 *
 *     data loop:  graveyard_purge() ... graveyard_survey_begin()       graveyard_survey_end() ...
 *     any thread:                                      grave_survey_run()
 *
 * All of it between entries; invisible to readers, and not part of the digest. */

#ifndef KEYSPACE_GRAVEYARD_H
#define KEYSPACE_GRAVEYARD_H

#include "keyspace/grave_survey.h"
#include "keyspace/keyspace.h"

/* Removes up to limit rows of buried objects and databases; returns how many rows were looked at,
 * each reading of the store and each large value from it as several (0: nothing is buried, or it
 * waits for a survey, a flush or the end of a view). */
size_t graveyard_purge(struct keyspace *k, size_t limit);
/* One at a time, and none across keyspace_reload(); it reads at least about so many rows, if there
 * are. false: none is needed now. */
bool graveyard_survey_begin(struct keyspace *k, size_t rows, struct grave_survey *s);
/* Clears it. Ends the process if the store could not be read. */
void graveyard_survey_end(struct keyspace *k, struct grave_survey *s);

/* The next slice is within the keys or deadlines of a flushed database. */
bool graveyard_walks_database(const struct keyspace *k);
/* They read many keys in the store, which a flush would leave to surveys. */
bool graveyard_wants_flush(const struct keyspace *k);
uint64_t graveyard_count(struct keyspace *k); /* buried objects, for lazyfree_pending_objects */
uint64_t graveyard_purged(const struct keyspace *k); /* gone since keyspace_open() */
/* New keys, items and burials that entries wrote since then: all that the purge may get to do. */
uint64_t graveyard_rows_written(const struct keyspace *k);
/* Some wait for a survey. */
bool graveyard_has_stored(const struct keyspace *k);

#endif
