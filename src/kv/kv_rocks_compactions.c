/* kv_rocks_compactions.c -- when the state's compactions run, and how fast files may arrive.
 *
 * RocksDB stalls writes while compactions are behind, but never an ingest. And it compacts all of
 * level 0 with all of the next level at once. That backlog must fit into the free space a second
 * time: once it does not, no compaction ever ends again, and the disk stays full of dead rows.
 * Where there is room a large backlog is welcome, since it takes fewer rewrites of each row. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/panic.h"
#include "kv/kv_rocks_internal.h"
#include "kv/kv_rocks_options.h"

#define TIGHT_BYTES (2 * KV_COMPACTION_BYTES) /* of free space; it ends at twice as much */
#define TIGHT_SHARE 4                         /* of the usual sizes */
#define DELAY_STEPS 12                        /* the room is divided into so many; */
#define DELAY_FREE_STEPS 4  /* a backlog of fewer delays nothing, each further one doubles it */
#define DELAY_FIRST_US 4000 /* for each MiB */

bool rocks_compact_step(struct kv *kv)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(!k->wal);
    if (rocks_property(k, "rocksdb.num-running-compactions") > 0)
        return false;
    rocks_fit_compactions(k);
    char *text = NULL;
    rocksdb_suggest_compact_range(k->db, NULL, 0, NULL, 0, &text);
    rocksdb_free(text); /* a hint: what is wrong with the files is told by who needs them */
    return true;
}

enum status rocks_hold_compactions(struct kv *kv, bool holds, struct error *e)
{
    struct kv_rocks *k = rocks_of(kv);
    CHECK(!k->wal);
    if (holds == k->holds_compactions)
        return STATUS_OK;
    const char *const name = "disable_auto_compactions", *const value = holds ? "true" : "false";
    char *text = NULL;
    rocksdb_set_options(k->db, 1, &name, &value, &text);
    k->holds_compactions = holds; /* it is in force before RocksDB writes it down */
    return rocks_failed(k->path, text, e);
}

/* All databases of the process share the pool. One thread more than the state may use is the
 * log's, which else grows for as long as a compaction of the state takes. */
static void fit_threads(uint64_t free_bytes)
{
    const uint64_t fitting = MAX(free_bytes / KV_COMPACTION_BYTES, 1);
    rocksdb_env_t *env = rocksdb_create_default_env();
    rocksdb_env_set_background_threads(env, (int)MIN(fitting, rocks_compactions_max() + 1));
    rocksdb_env_destroy(env);
}

uint64_t rocks_fitted(const struct kv_rocks *k, uint64_t bytes)
{
    return k->is_tight ? bytes / TIGHT_SHARE : bytes;
}

/* With the usual sizes even a backlog at rest, and one flush, are more than a nearly full disk has
 * left. Smaller ones cost more rewrites. */
static void fit_sizes(struct kv_rocks *k, uint64_t free_bytes)
{
    const bool is_tight = free_bytes < (k->is_tight ? 2 * TIGHT_BYTES : TIGHT_BYTES) &&
                          rocks_property(k, "rocksdb.live-sst-files-size") > KV_ONE_LEVEL_BYTES;
    if (is_tight == k->is_tight)
        return;
    k->is_tight = is_tight; /* it is in force before RocksDB writes it down */
    char level[24], file[24], *text = NULL;
    snprintf(level, sizeof(level), "%" PRIu64, rocks_fitted(k, KV_ONE_LEVEL_BYTES));
    snprintf(file, sizeof(file), "%" PRIu64, rocks_fitted(k, ROCKS_TABLE_FILE_BYTES));
    const char *const names[] = {"max_bytes_for_level_base", "max_compaction_bytes",
                                 "target_file_size_base"};
    const char *const values[] = {level, level, file};
    rocksdb_set_options(k->db, ARRAY_COUNT(names), names, values, &text);
    if (text != NULL)
        log_warn("kv", "cannot write the state's options", "error=\"%.200s\"", text);
    rocksdb_free(text);
}

void rocks_fit_compactions(struct kv_rocks *k)
{
    uint64_t free_bytes;
    struct error e;
    if (disk_space(k->disk, k->path, &free_bytes, &e) != STATUS_OK)
        return; /* they stay as they are */
    fit_threads(free_bytes);
    fit_sizes(k, free_bytes);
}

static uint64_t backlog_bytes(struct kv_rocks *k)
{
    const uint64_t next_level = rocks_property(k, "rocksdb.base-level");
    /* Below a head, a line for each level: its number, files and MiB. */
    char *table = rocksdb_property_value(k->db, "rocksdb.levelstats");
    uint64_t bytes = 0;
    for (const char *line = table; line != NULL; line = strchr(line + 1, '\n')) {
        char *at;
        const uint64_t level = strtoull(line, &at, 10), files = strtoull(at, &at, 10);
        if (files > 0 && (level == 0 || level == next_level))
            bytes += strtoull(at, NULL, 10) << 20;
    }
    rocksdb_free(table);
    return bytes;
}

/* What running compactions have written so far. Less if files cannot be looked at. */
static uint64_t unfinished_bytes(struct kv_rocks *k)
{
    uint64_t bytes = 0;
    struct error e;
    if (rocks_bytes_in_files(k, ".sst", &bytes, &e) != STATUS_OK)
        return 0;
    return bytes - MIN(bytes, rocks_property(k, "rocksdb.total-sst-files-size"));
}

static uint64_t delay_us(uint64_t backlog, uint64_t room)
{
    const uint64_t steps = backlog >= room ? DELAY_STEPS : backlog * DELAY_STEPS / room;
    return steps < DELAY_FREE_STEPS ? 0 : (uint64_t)DELAY_FIRST_US << (steps - DELAY_FREE_STEPS);
}

uint64_t rocks_ingest_delay_us(struct kv *kv, int64_t room)
{
    struct kv_rocks *k = rocks_of(kv);
    if (rocks_property(k, "rocksdb.num-running-compactions") == 0)
        return 0;
    const uint64_t backlog = backlog_bytes(k);
    const uint64_t at_rest = 2 * rocks_fitted(k, KV_ONE_LEVEL_BYTES); /* no compaction is due */
    if (backlog <= at_rest || delay_us(backlog, (uint64_t)MAX(room, 0)) == 0)
        return 0;
    const int64_t room_after = room + (int64_t)unfinished_bytes(k);
    return delay_us(backlog, (uint64_t)MAX(room_after, 0));
}
