/* tally.h -- what became of the source's keys: all are counted, the first mishaps named. */

#ifndef IMPORT_TALLY_H
#define IMPORT_TALLY_H

#include "import/rdb_file.h"

#define SOURCE_DATABASES_MAX 65536

struct tally {
    struct db_counts *dbs;
    uint32_t db_count;
    uint64_t libraries, libraries_differ, commands, compared, differ, not_compared, told;
};

enum found { FOUND_SAME, FOUND_OTHER, FOUND_NONE };

void tally_clear(struct tally *t);

void tally_restored(struct tally *t, const struct rdb_key *key);
void tally_expired(struct tally *t, const struct rdb_key *key);
void tally_refused(struct tally *t, const struct rdb_key *key, const char *why);
/* Refused, since its payload is more than the target takes as an argument. */
void tally_too_large(struct tally *t, const struct rdb_key *key);
void tally_left_out(struct tally *t, const struct rdb_key *key, const char *what);
/* was_there: before the import; else it was counted as restored. */
void tally_compared(struct tally *t, const struct rdb_key *key, bool was_there, enum found found);
void tally_not_compared(struct tally *t, const struct rdb_key *key, bool was_there,
                        const char *why);

/* So far nothing differs, is refused or left out. */
bool tally_is_well(const struct tally *t);
/* Prints all counts. True: nothing differs, is refused or left out. */
bool tally_report(const struct tally *t);

#endif
