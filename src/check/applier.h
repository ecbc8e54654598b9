/* applier.h -- applies committed entries to the state of a directory that no node runs on.
 *
 * It drives the machine as a follower's data loop does, and flushes and purges in the same thread.
 * Memory and disk space follow the size of the data, not the number of entries. */

#ifndef CHECK_APPLIER_H
#define CHECK_APPLIER_H

#include "base/siphash.h"
#include "kv/log_store.h"

struct applier;

enum status applier_open(const char *dir, const uint8_t hash_key[static SIPHASH_KEY_SIZE],
                         struct applier **applier, struct error *e);
/* index follows the last applied one. An entry that would end a node ends this process. */
enum status applier_apply(struct applier *a, uint64_t index, const struct log_entry *entry,
                          struct error *e);
/* Makes all that was applied durable. */
enum status applier_sync(struct applier *a, struct error *e);
void applier_close(struct applier *a); /* NULL is fine */

#endif
