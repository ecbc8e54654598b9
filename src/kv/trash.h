/* trash.h -- frees the disk space of dead files slowly.
 *
 * A file system that frees gigabytes at once holds up the log's syncs meanwhile: with the mount
 * option discard, they fall to a twenty-fifth of their rate. RocksDB's own remedy
 * (SstFileManager) is not in its C interface. So a file gets a second name here before RocksDB
 * deletes it, and a thread removes these names one by one. */

#ifndef KV_TRASH_H
#define KV_TRASH_H

#include "kv/disk.h"

struct trash;

/* dir is made when it is first needed. It is on the file system of the files, and nobody else's. */
struct trash *trash_new(struct disk *d, const char *dir);

/* Waits for one removal at most; the rest stays in dir. NULL is fine. */
void trash_free(struct trash *t);

/* Gives the file of that name in dir a second name in the trash. Where that fails, the file's space
 * is freed at once by whoever deletes it, which is no harm. By one thread, as trash_empty(). */
void trash_put(struct trash *t, const char *dir, const char *name);

/* Starts to remove what was put, each file once it has no other name, and returns. If the system
 * allows no thread for that, it removes all at once. */
void trash_empty(struct trash *t);

#endif
