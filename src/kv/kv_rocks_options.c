/* kv_rocks_options.c -- see kv_rocks_options.h. */

#include "kv/kv_rocks_options.h"

#include <limits.h>

#include "base/crc32c.h"
#include "base/panic.h"
#include "base/thread.h"

/* Of the log. What was written is never read again from there, so it leaves memory soon; a file of
 * the log is as large. Behind a slow disk more of them wait, 128 MiB in all. */
#define WRITE_BUFFER_BYTES ((size_t)4 << 20)
#define WRITE_BUFFERS_MAX 32
#define BLOCK_CACHE_BYTES ((size_t)8 << 20)
#define BACKGROUND_JOBS 2         /* one flush, one compaction */
#define COMPACTIONS_MAX 8
#define OPEN_FILES_MAX 512        /* table files; clients need descriptors too */
#define OPEN_FILES_LOOK 64        /* the same, of a database that is looked through once */
#define INFO_LOG_BYTES ((size_t)1 << 20)
#define INFO_LOG_FILES 2
/* InfoLogLevel::FATAL_LEVEL. RocksDB 7.8 aborts at the line after one that it could not write, and
 * warns just when the disk is full. An error that stops a database comes with its next write. */
#define INFO_LOG_FATAL 4
#define MANIFEST_BYTES ((size_t)16 << 20)
#define MANIFEST_STEP_BYTES ((size_t)64 << 10) /* room taken at a time; left alone 4 MiB */
#define FILE_BUFFER_BYTES ((uint64_t)256 << 10) /* of a file being written; left alone 1 MiB */
#define SYNC_STEP_BYTES ((uint64_t)1 << 20) /* background files are written back as they grow */
/* With 10, one of a hundred look-ups of new keys reads a block for nothing, and such blocks fill
 * the cache. */
#define BLOOM_BITS_PER_KEY 16
#define METADATA_PART_BYTES 4096
/* Keys of an index between two whole ones. With RocksDB's 1 the index of data 30 times the cache
 * is larger than the block cache, and most cold reads read a part of it too. */
#define INDEX_RESTART_KEYS 16
#define LOG_FILE_BYTES ((uint64_t)4 << 20) /* behind a compaction: whole dead ones just go */
#define RECOVER_POINT_IN_TIME 2   /* rocksdb WALRecoveryMode: up to the first torn record */

/* Takes the place of rocksdb::crc32c::Extend(), which sums each byte of the WAL before its sync.
 * Distributions build that for any x86-64, without the processor's instruction. The name holds the
 * types of the arguments, and RocksDB's file formats fix the result. A RocksDB that is linked
 * statically, binds its own symbols or has another name for it keeps its own. So does one under
 * ThreadSanitizer, which cannot see how RocksDB hands its buffers from thread to thread. */
#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__)
uint32_t rocks_crc32c(uint32_t crc, const char *data, size_t size)
    __asm__("_ZN7rocksdb6crc32c6ExtendEjPKcm") __attribute__((weak));

uint32_t rocks_crc32c(uint32_t crc, const char *data, size_t size)
{
    return crc32c(crc, bytes_of(data, size));
}
#endif

static void set_common_options(rocksdb_options_t *o)
{
    rocksdb_options_set_max_background_jobs(o, BACKGROUND_JOBS);
    /* Else each open starts 15 threads, and ends the process if it cannot. With a limit of open
     * files they would have 16 files to share. */
    rocksdb_options_set_max_file_opening_threads(o, 1);
    rocksdb_options_set_paranoid_checks(o, 1);
    rocksdb_options_set_info_log_level(o, INFO_LOG_FATAL);
    rocksdb_options_set_max_log_file_size(o, INFO_LOG_BYTES);
    rocksdb_options_set_keep_log_file_num(o, INFO_LOG_FILES);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    rocksdb_options_set_max_manifest_file_size(o, MANIFEST_BYTES);
    rocksdb_options_set_manifest_preallocation_size(o, MANIFEST_STEP_BYTES);
    rocksdb_options_set_bytes_per_sync(o, SYNC_STEP_BYTES);
    rocksdb_options_set_writable_file_max_buffer_size(o, FILE_BUFFER_BYTES);
}

static int open_files(const struct kv_options *options)
{
    if (options->open_files > 0)
        return (int)options->open_files;
    return options->read_only ? OPEN_FILES_LOOK : OPEN_FILES_MAX;
}

size_t rocks_write_buffer(const struct kv_options *options)
{
    return options->write_buffer_bytes > 0 ? options->write_buffer_bytes : WRITE_BUFFER_BYTES;
}

static void set_log_options(rocksdb_options_t *o, const struct kv_options *options)
{
    rocksdb_options_set_write_buffer_size(o, rocks_write_buffer(options));
    rocksdb_options_set_max_write_buffer_number(o, WRITE_BUFFERS_MAX);
    rocksdb_options_set_disable_auto_compactions(o, 1);
    rocksdb_options_set_wal_recovery_mode(o, RECOVER_POINT_IN_TIME);
    rocksdb_options_set_compression(o, rocksdb_lz4_compression); /* of files, not of the WAL */
    rocksdb_options_set_max_bytes_for_level_base(o, UINT64_MAX / 16); /* all stays in level 1 */
    rocksdb_options_set_target_file_size_base(o, LOG_FILE_BYTES);
}

/* Half of the processors are left to the loops. */
size_t rocks_compactions_max(void)
{
    return MIN(MAX(thread_processors() / 2, 1), COMPACTIONS_MAX);
}

/* For options that have no function in the C interface. */
static void set_by_name(rocksdb_options_t *o, const char *setting)
{
    char *text = NULL;
    rocksdb_options_t *before = rocksdb_options_create_copy(o);
    rocksdb_get_options_from_string(before, setting, o, &text);
    rocksdb_options_destroy(before);
    if (text != NULL)
        panic("RocksDB refuses an option: %s", text);
}

static void set_state_options(rocksdb_options_t *o)
{
    /* RocksDB would allocate as much for a compaction's file as all its input has, up to 70 MiB,
     * though most of that may be dead rows. */
    set_by_name(o, "allow_fallocate=false");
    set_by_name(o, "avoid_flush_during_shutdown=true"); /* only a guard is in the memtable */
    /* That guard is the only write, and must not wait for compactions. */
    rocksdb_options_set_level0_stop_writes_trigger(o, INT_MAX);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(o, 0);
    rocksdb_options_set_max_background_compactions(o, (int)rocks_compactions_max());
    /* A file overlaps at most so much of the next level: a nearly full disk has room for that. */
    rocksdb_options_set_max_compaction_bytes(o, KV_ONE_LEVEL_BYTES);
    rocksdb_options_set_compression(o, rocksdb_lz4_compression);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);
    rocksdb_options_set_target_file_size_base(o, ROCKS_TABLE_FILE_BYTES);
    rocksdb_options_set_max_bytes_for_level_base(o, KV_ONE_LEVEL_BYTES);
}

static void set_table_options(rocksdb_options_t *o, const struct kv_options *options,
                              rocksdb_cache_t *cache)
{
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(t, cache);
    rocksdb_block_based_options_set_format_version(t, 5);
    if (!options->wal) {
        rocksdb_block_based_options_set_filter_policy(
            t, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS_PER_KEY));
        rocksdb_block_based_options_set_whole_key_filtering(t, 1);
        /* Filters stay in memory, 2 bytes a key, while their file is open: a row that is not
         * there is asked for at each new key. In the cache they would be of parts, each asked for
         * by its place (twice the time), or outgrow a shard of it and be read anew each time. */
        rocksdb_block_based_options_set_cache_index_and_filter_blocks(t, 0);
        /* An index is of parts, which count against the cache; for the same reason. */
        rocksdb_block_based_options_set_index_type(
            t, rocksdb_block_based_table_index_type_two_level_index_search);
        rocksdb_block_based_options_set_metadata_block_size(t, METADATA_PART_BYTES);
        rocksdb_block_based_options_set_index_block_restart_interval(t, INDEX_RESTART_KEYS);
    }
    rocksdb_options_set_block_based_table_factory(o, t);
    rocksdb_block_based_options_destroy(t);
}

rocksdb_options_t *rocks_options(const struct kv_options *options, rocksdb_cache_t **cache)
{
    rocksdb_options_t *o = rocksdb_options_create();
    *cache = rocksdb_cache_create_lru(options->block_cache_bytes > 0 ? options->block_cache_bytes
                                                                     : BLOCK_CACHE_BYTES);
    set_common_options(o);
    rocksdb_options_set_max_open_files(o, open_files(options));
    if (options->wal)
        set_log_options(o, options);
    else
        set_state_options(o);
    set_table_options(o, options, *cache);
    return o;
}
