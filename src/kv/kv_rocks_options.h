/* kv_rocks_options.h -- how RocksDB is set up for the log and for the state (ARCHITECTURE §6.1). */

#ifndef KV_KV_ROCKS_OPTIONS_H
#define KV_KV_ROCKS_OPTIONS_H

#include <rocksdb/c.h>

#include "kv/kv.h"

#define ROCKS_TABLE_FILE_BYTES ((uint64_t)64 << 20) /* of the state */

/* To be destroyed by the caller, as *cache: the block cache. */
rocksdb_options_t *rocks_options(const struct kv_options *options, rocksdb_cache_t **cache);
size_t rocks_write_buffer(const struct kv_options *options); /* bytes of rows in one */
size_t rocks_compactions_max(void);                          /* of the state at once */

#endif
