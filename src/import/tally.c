/* tally.c -- see tally.h. */

#include "import/tally.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "command/rdb_parts.h"

#define NAMES_TOLD 10  /* of keys that differ */
#define IMPORT_TYPES 7 /* string, list, set, zset, hash, stream, array */

/* Of one database. */
struct db_counts {
    uint64_t restored[IMPORT_TYPES];
    uint64_t there_equal; /* before we came, with the same value */
    uint64_t there_other; /* kept as they were */
    uint64_t expired;     /* on the way */
    uint64_t refused;
    uint64_t left_out; /* types that AvowDB does not have */
};

void tally_clear(struct tally *t)
{
    free(t->dbs);
}

static struct db_counts *counts_of(struct tally *t, const struct rdb_key *key)
{
    const uint32_t db = MIN(key->db, SOURCE_DATABASES_MAX - 1);
    if (db >= t->db_count) {
        t->dbs = xrealloc(t->dbs, (db + 1) * sizeof(*t->dbs));
        memset(t->dbs + t->db_count, 0, (db + 1 - t->db_count) * sizeof(*t->dbs));
        t->db_count = db + 1;
    }
    return &t->dbs[db];
}

static void tell(struct tally *t, const struct rdb_key *key, const char *what, const char *detail)
{
    if (++t->told <= NAMES_TOLD)
        fprintf(stderr, "db %u, key '%.*s': %s%s\n", key->db, (int)MIN(key->name.size, 100),
                (const char *)key->name.data, what, detail);
    else if (t->told == NAMES_TOLD + 1)
        fprintf(stderr, "more keys differ; they are counted, not named\n");
}

static size_t type_place(uint8_t rdb_type)
{
    switch (rdb_type) {
    case RDB_STRING:
        return 0;
    case RDB_ARRAY:
        return 6;
    case RDB_LIST:
    case RDB_LIST_ZIPLIST:
    case RDB_LIST_QUICKLIST:
    case RDB_LIST_QUICKLIST_2:
        return 1;
    case RDB_SET:
    case RDB_SET_INTSET:
    case RDB_SET_LISTPACK:
        return 2;
    case RDB_ZSET:
    case RDB_ZSET_2:
    case RDB_ZSET_ZIPLIST:
    case RDB_ZSET_LISTPACK:
        return 3;
    case RDB_STREAM:
    case RDB_STREAM_2:
    case RDB_STREAM_3:
    case RDB_STREAM_4:
    case RDB_STREAM_5:
        return 5;
    default:
        return 4;
    }
}

void tally_restored(struct tally *t, const struct rdb_key *key)
{
    counts_of(t, key)->restored[type_place(key->type)]++;
}

void tally_expired(struct tally *t, const struct rdb_key *key)
{
    counts_of(t, key)->expired++;
}

void tally_refused(struct tally *t, const struct rdb_key *key, const char *why)
{
    counts_of(t, key)->refused++;
    tell(t, key, why, "");
}

void tally_too_large(struct tally *t, const struct rdb_key *key)
{
    char text[160];
    snprintf(text, sizeof(text),
             "takes %zu bytes, more than proto-max-bulk-len of the target: CONFIG SET it there, "
             "and apply-bytes-max, then run this again",
             key->payload.size);
    tally_refused(t, key, text);
}

void tally_left_out(struct tally *t, const struct rdb_key *key, const char *what)
{
    counts_of(t, key)->left_out++;
    tell(t, key, "left out: ", what);
}

void tally_compared(struct tally *t, const struct rdb_key *key, bool was_there, enum found found)
{
    struct db_counts *counts = counts_of(t, key);
    if (was_there)
        ++*(found == FOUND_SAME ? &counts->there_equal : &counts->there_other);
    t->compared++;
    if (found == FOUND_SAME)
        return;
    t->differ++;
    if (was_there)
        tell(t, key, "was there with another value, which stays", "");
    else
        tell(t, key, found == FOUND_NONE ? "is not there" : "has another value than in the source",
             "");
}

void tally_not_compared(struct tally *t, const struct rdb_key *key, bool was_there, const char *why)
{
    t->not_compared++;
    tell(t, key,
         was_there ? "was there, stays, and cannot be compared: "
                   : "is restored, but cannot be compared: ",
         why);
}

static void report_db(uint32_t db, const struct db_counts *c, uint64_t restored)
{
    static const char *const types[IMPORT_TYPES] = {"strings", "lists",   "sets",  "sorted sets",
                                                    "hashes",  "streams", "arrays"};
    const struct {
        uint64_t count;
        const char *what;
    } others[] = {{c->there_equal, "were there with the same value"},
                  {c->there_other, "were there with another value and stayed"},
                  {c->expired, "expired"},
                  {c->refused, "refused"},
                  {c->left_out, "left out"}};
    printf("db %u: %" PRIu64 " keys restored", db, restored);
    const char *between = " (";
    for (size_t i = 0; i < IMPORT_TYPES; i++) {
        if (c->restored[i] == 0)
            continue;
        printf("%s%" PRIu64 " %s", between, c->restored[i], types[i]);
        between = ", ";
    }
    printf("%s", restored > 0 ? ")" : "");
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        if (others[i].count > 0)
            printf("; %" PRIu64 " %s", others[i].count, others[i].what);
    printf("\n");
}

bool tally_is_well(const struct tally *t)
{
    for (uint32_t db = 0; db < t->db_count; db++)
        if (t->dbs[db].refused > 0 || t->dbs[db].left_out > 0 || t->dbs[db].there_other > 0)
            return false;
    return t->differ == 0 && t->not_compared == 0 && t->libraries_differ == 0;
}

bool tally_report(const struct tally *t)
{
    for (uint32_t db = 0; db < t->db_count; db++) {
        const struct db_counts *c = &t->dbs[db];
        uint64_t restored = 0;
        for (size_t i = 0; i < IMPORT_TYPES; i++)
            restored += c->restored[i];
        const uint64_t others = c->there_equal + c->there_other + c->expired;
        if (restored + others + c->refused + c->left_out > 0)
            report_db(db, c, restored);
    }
    if (t->libraries > 0)
        printf("libraries of functions: %" PRIu64 ", %" PRIu64 " differ\n", t->libraries,
               t->libraries_differ);
    if (t->commands > 0)
        printf("commands of a log: %" PRIu64 "\n", t->commands);
    printf("compared with the source: %" PRIu64 " values, %" PRIu64 " differ\n", t->compared,
           t->differ);
    if (t->not_compared > 0)
        printf("could not be compared: %" PRIu64 " values\n", t->not_compared);
    return tally_is_well(t);
}
