/* grave_survey.h -- what the store has of some graves, read by any thread (graveyard.h). */

#ifndef KEYSPACE_GRAVE_SURVEY_H
#define KEYSPACE_GRAVE_SURVEY_H

#include "base/buf.h"
#include "base/encode.h"

struct kv;

#define VERSION_GRAVE_SIZE 9 /* of the key of its G row */
#define DATABASE_GRAVE_SIZE 5

struct grave {
    uint8_t size;
    uint8_t key[VERSION_GRAVE_SIZE];
    bool is_large; /* its own rows go as a range */
    /* Of a large database, if not 0: the items of all versions below go as a range too, so that its
     * X rows are read instead of its keys. */
    uint64_t dead_versions;
};

static inline struct bytes grave_key(const struct grave *g)
{
    return bytes_of(g->key, g->size);
}

/* The bounds of the rows that it stands for; both are of its key's size. */
void grave_bounds(const struct grave *g, uint8_t *lower, uint8_t *upper);

/* The estimate in a G row, for so many bytes in count elements of type (TYPE_NONE: keys). Long
 * ones count as several rows: only a range gives their disk space back without reading them. */
uint64_t grave_rows(uint8_t type, uint64_t count, uint64_t bytes);

/* What hangs on a K row; 0: nothing. */
struct remains {
    uint64_t due, version, rows;
};
struct remains remains_of(struct bytes key, struct bytes row);

/* A row of the grave, or its end. */
struct finding {
    struct grave grave;
    struct remains remains;
    uint32_t key_size; /* of the row's key, which follows; 0: the store has no further row */
};

struct grave_survey {
    struct grave *graves;
    size_t count, done;
    size_t rows_min;
    bool (*is_wanted)(struct grave_survey *s); /* asked before each row; NULL: it is */
    struct buf place; /* where the first that is not done goes on; empty: at its start */
    struct buf found; /* findings; of a large database X rows, or keys with remains */
    enum status status;
    struct error error;
};

/* Of the first of these graves, a struct grave each. */
void grave_survey_init(struct grave_survey *s, struct bytes graves, size_t rows_min);
/* Reads some megabytes at most, unless that is less than rows_min; a grave counts as a row. */
void grave_survey_run(struct grave_survey *s, struct kv *store);
void grave_survey_clear(struct grave_survey *s);

#endif
