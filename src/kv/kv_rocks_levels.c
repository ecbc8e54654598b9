/* kv_rocks_levels.c -- how much the state's compactions would read, by the key ranges of its files.
 *
 * A compaction reads a file and all that overlap it one level down, and frees them only at its end.
 * RocksDB cuts the files that it writes so that this stays small. But an ingested file spans nearly
 * all keys, and sinks uncut through levels that are empty. Above the last one it makes a compaction
 * as large as the state. */

#include <stdlib.h>

#include "base/panic.h"
#include "kv/kv_rocks_internal.h"

struct table {
    int level;
    uint64_t bytes;
    struct bytes first, last; /* keys, both in it */
};

struct levels {
    const rocksdb_livefiles_t *files; /* owns the keys */
    struct table *tables;             /* by level, then by last key */
    size_t count;
    int base; /* where level 0 is compacted to */
};

static int compare_tables(const void *left, const void *right)
{
    const struct table *a = left, *b = right;
    return a->level != b->level ? a->level - b->level : bytes_compare(a->last, b->last);
}

static struct levels levels_of(struct kv_rocks *k)
{
    struct levels l = {.files = rocksdb_livefiles(k->db),
                       .base = (int)rocks_property(k, "rocksdb.base-level")};
    l.count = (size_t)rocksdb_livefiles_count(l.files);
    l.tables = xcalloc(l.count + 1, sizeof(*l.tables));
    for (int i = 0; i < (int)l.count; i++) {
        struct table *t = &l.tables[i];
        t->level = rocksdb_livefiles_level(l.files, i);
        t->bytes = rocksdb_livefiles_size(l.files, i);
        t->first.data = rocksdb_livefiles_smallestkey(l.files, i, &t->first.size);
        t->last.data = rocksdb_livefiles_largestkey(l.files, i, &t->last.size);
    }
    qsort(l.tables, l.count, sizeof(*l.tables), compare_tables);
    return l;
}

static void levels_clear(struct levels *l)
{
    free(l->tables);
    rocksdb_livefiles_destroy(l->files);
}

/* Of the files in that level whose keys overlap those of t. */
static uint64_t overlap_bytes(const struct levels *l, int level, const struct table *t)
{
    const struct table sought = {.level = level, .last = t->first};
    size_t at = 0;
    for (size_t end = l->count; at < end;) {
        const size_t middle = at + (end - at) / 2;
        if (compare_tables(&l->tables[middle], &sought) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    uint64_t bytes = 0;
    for (; at < l->count && l->tables[at].level == level; at++) {
        if (bytes_compare(l->tables[at].first, t->last) <= 0)
            bytes += l->tables[at].bytes;
        else if (level > 0) /* only files of level 0 overlap each other */
            break;
    }
    return bytes;
}

uint64_t rocks_compaction_bytes(struct kv *kv)
{
    struct levels l = levels_of(rocks_of(kv));
    struct table top = {.first = l.tables[0].first}; /* all of level 0, which goes at once */
    size_t i = 0;
    for (; i < l.count && l.tables[i].level == 0; i++) {
        top.bytes += l.tables[i].bytes;
        top.last = l.tables[i].last;
        if (bytes_compare(l.tables[i].first, top.first) < 0)
            top.first = l.tables[i].first;
    }
    uint64_t most = i == 0 ? 0 : top.bytes + overlap_bytes(&l, l.base, &top);
    for (; i < l.count && l.tables[i].level < KV_LEVELS - 1; i++) {
        const struct table *t = &l.tables[i];
        const uint64_t bytes = t->bytes + overlap_bytes(&l, t->level + 1, t);
        most = MAX(most, bytes);
    }
    levels_clear(&l);
    return most;
}

size_t rocks_spacers_needed(struct kv_rocks *k, struct bytes first, struct bytes last)
{
    struct levels l = levels_of(k);
    const struct table file = {.first = first, .last = last};
    int level = 0;
    while (level < KV_LEVELS && overlap_bytes(&l, level, &file) == 0)
        level++;
    const bool is_too_wide =
        level > l.base && overlap_bytes(&l, level, &file) > rocks_fitted(k, KV_ONE_LEVEL_BYTES);
    levels_clear(&l);
    return is_too_wide ? (size_t)(KV_LEVELS - l.base) : 0;
}
