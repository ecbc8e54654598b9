/* applier.c -- see applier.h. */

#include "check/applier.h"

#include <stdlib.h>

#include "base/panic.h"
#include "keyspace/cache.h"
#include "keyspace/graveyard.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/state_store.h"
#include "machine/machine.h"

#define CACHE_BYTES ((size_t)256 << 20) /* as the default cache-size */
#define BLOCK_CACHE_BYTES (CACHE_BYTES / 4)
#define RANGES_MAX 1024 /* deleted and not flushed: they take no room, but slow all reads */
#define PURGE_ROWS 4096 /* between two looks at the cache */

struct applier {
    struct state_store *store;
    struct cache *cache;
    struct keyspace *keyspace;
    struct machine *machine;
};

enum status applier_open(const char *dir, const uint8_t hash_key[static SIPHASH_KEY_SIZE],
                         struct applier **applier, struct error *e)
{
    const struct state_store_options options = {
        .disk = disk_real(), .dir = dir, .block_cache_bytes = BLOCK_CACHE_BYTES};
    struct state_store *store;
    const enum status status = state_store_open(&options, &store, e);
    if (status != STATUS_OK)
        return status;
    struct applier *a = xcalloc(1, sizeof(*a));
    a->store = store;
    a->cache = cache_new(state_store_kv(store), CACHE_BYTES);
    a->keyspace = keyspace_open(a->cache, hash_key);
    a->machine = machine_new_without_clients(a->keyspace);
    *applier = a;
    return STATUS_OK;
}

void applier_close(struct applier *a)
{
    if (a == NULL)
        return;
    machine_free(a->machine);
    keyspace_close(a->keyspace);
    cache_free(a->cache);
    state_store_close(a->store);
    free(a);
}

static bool next_row(void *cut, struct kv_row *row)
{
    return cache_cut_next(cut, row);
}

static enum status flush(struct applier *a, struct error *e)
{
    struct kv *kv = state_store_kv(a->store);
    struct cache_cut *cut = cache_cut(a->cache);
    struct kv_ingest ingest = {.next = next_row, .context = cut};
    ingest.ranges = cache_cut_ranges(cut, &ingest.range_count);
    enum status status = kv_ingest(kv, &ingest, e);
    if (status != STATUS_OK) {
        cache_cut_abandon(a->cache, cut);
        return status;
    }
    status = kv_give_back(kv, ingest.ranges, ingest.range_count, KV_AT_ONCE, e);
    cache_clean(a->cache, cut);
    while (cache_has_slices(a->cache))
        cache_turn(a->cache);
    return status;
}

/* false: nothing is buried, or the rest needs a flush first. */
static bool purge_some(struct applier *a)
{
    struct grave_survey survey = {0};
    if (graveyard_purge(a->keyspace, PURGE_ROWS) > 0)
        return true;
    if (!graveyard_survey_begin(a->keyspace, PURGE_ROWS, &survey))
        return false;
    grave_survey_run(&survey, state_store_kv(a->store));
    graveyard_survey_end(a->keyspace, &survey);
    return true;
}

static bool is_flush_due(const struct applier *a)
{
    struct cache_stats stats;
    cache_stats(a->cache, &stats);
    return stats.dirty_bytes >= CACHE_BYTES / 2 || stats.ranges >= RANGES_MAX;
}

/* The purge comes first, so that dead rows which are still in memory are never written. */
enum status applier_sync(struct applier *a, struct error *e)
{
    enum status status;
    do {
        while (purge_some(a) && !cache_is_pressed(a->cache))
            cache_turn(a->cache);
        status = flush(a, e);
    } while (status == STATUS_OK && purge_some(a));
    return status;
}

enum status applier_apply(struct applier *a, uint64_t index, const struct log_entry *entry,
                          struct error *e)
{
    panic_note("while it applied entry", index);
    machine_apply(a->machine,
                  &(struct machine_entry){index, entry->term, entry->kind, entry->payload});
    panic_note(NULL, 0);
    cache_turn(a->cache);
    return is_flush_due(a) ? applier_sync(a, e) : STATUS_OK;
}
