/* find.c -- see find.h. */

#include "keyspace/find.h"

#include <stdlib.h>

#include "keyspace/object_rows.h"

#define ROWS_PER_KEY_MAX 8 /* with more of other databases, or elements, a walk is quicker */

static void add(struct key_search *s, uint64_t position, struct bytes name)
{
    if (s->count == s->capacity) {
        s->capacity = MAX(2 * s->capacity, (size_t)64);
        s->found = xrealloc(s->found, s->capacity * sizeof(*s->found));
    }
    s->found[s->count++] = (struct found_key){position, name};
}

/* false: the search ends. A walk opens each hash with a field that is due, wanted or not. */
static bool look_at(struct keyspace *k, uint32_t db, struct key_search *s, struct bytes key,
                    struct bytes row)
{
    const struct bytes name = bytes_from(key, META_KEY_NAME);
    const enum key_verdict verdict = s->judge(s, name);
    if (verdict == KEY_PASSED && keyspace_timed(k, db) == 0)
        return true;
    struct meta m;
    meta_decode(key, row, &m);
    if (deadline_is_due(k, m.deadline))
        keyspace_note_due(k, meta_key_db(key), name, m.deadline);
    else if (deadline_is_due(k, meta_due(&m)))
        return false;
    else if (verdict == KEY_WANTED)
        add(s, meta_key_position(key), name);
    return verdict != KEY_GIVE_UP;
}

static int compare_found(const void *a, const void *b)
{
    const struct found_key *left = a, *right = b;
    if (left->position != right->position)
        return left->position < right->position ? -1 : 1;
    return bytes_compare(left->name, right->name);
}

bool keyspace_find(struct keyspace *k, uint32_t db, struct key_search *s)
{
    const uint32_t number = keyspace_database_number(k, db);
    const uint64_t keys = keyspace_size(k, db);
    struct cache_stats stats;
    cache_stats(k->cache, &stats);
    if (!cache_has_all(k->cache) || stats.rows > MIN(s->rows_max, ROWS_PER_KEY_MAX * keys))
        return false;
    struct cache_sample rows;
    struct bytes key, row;
    uint64_t seen = 0;
    cache_sample_open(k->cache, &rows, 0);
    while (cache_sample_next(k->cache, &rows, &key, &row)) {
        if (bytes_data(key)[0] != 'K' || meta_key_db(key) != number)
            continue;
        if (!look_at(k, db, s, key, row))
            return false;
        seen++;
    }
    if (seen != keys) /* a cache without a size keeps none */
        return false;
    if (s->count > 1)
        qsort(s->found, s->count, sizeof(*s->found), compare_found);
    keyspace_touch(k, keys);
    return true;
}
