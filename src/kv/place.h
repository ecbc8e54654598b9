/* place.h -- whether a path that an operator has chosen lies where a store would count it as its
 * own, overwrite it or remove it.
 *
 *   folder of   known by its files   takes these names, with all below them
 *   a state     HASH-KEY, CURRENT    numbers, incoming, checkpoint-N, CURRENT, ...
 *   a log       IDENTITY, CURRENT    those of RocksDB's files: CURRENT, N.log, N.sst, ...
 *   a series    SERIES               part-N, which it removes; 000001, ..., which it counts
 *
 * So the folders of other nodes and clusters are known too, and it does not matter by which link or
 * mount they are reached. A file is looked for only beside a name that would be taken. */

#ifndef KV_PLACE_H
#define KV_PLACE_H

#include "kv/disk.h"

/* The absolute path that path has, or will have once it is made: links are followed, also those
 * whose target is not there yet. false: it cannot be told. That is no error, since a relative path
 * still works where the way to the working directory is closed to this user. */
bool place_of(struct disk *disk, const char *path, char place[static DISK_PATH_MAX]);
bool place_in(struct disk *disk, const char *dir, const char *name,
              char place[static DISK_PATH_MAX]);

/* STATUS_INVALID if place, as place_of() gives it, lies at or below a name that is taken. The log
 * and state of the node in node_dir count even before they are made; NULL: there is none. */
enum status place_refuse_taken(struct disk *disk, const char *node_dir, const char *place,
                               struct error *e);
/* The same, but only where it would be removed or overwritten. */
enum status place_refuse_unsafe(struct disk *disk, const char *node_dir, const char *place,
                                struct error *e);

#endif
