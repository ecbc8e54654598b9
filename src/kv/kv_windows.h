/* kv_windows.h -- copies of the rows around places where walks begin again and again: the head of
 * a queue, the top of a ranking, the end of a stream.
 *
 * A seek in RocksDB goes through the index of each level, and costs as much as ten commands. A
 * window has all rows of its range, so a walk asks the database only beyond it. Places that are
 * visited once get none, unless the seek came over many deleted rows: that stretch gets an empty
 * one. For one thread at a time. */

#ifndef KV_KV_WINDOWS_H
#define KV_KV_WINDOWS_H

#include "kv/kv.h"

struct kv_windows;

/* They take about bytes_max at most. They do not follow changes of kv: free them behind each.
 * Until then a walk may see each row as it was before the change, or after it. */
struct kv_windows *kv_windows_new(struct kv *kv, size_t bytes_max);
void kv_windows_free(struct kv_windows *all); /* no iterator may be left; NULL is fine */
size_t kv_windows_bytes(const struct kv_windows *all);

/* As kv_iterate() and kv_iterate_near(), but range has an end, and is borrowed until the iterator
 * is freed. */
struct kv_iterator *kv_windows_iterate(struct kv_windows *all, struct kv_range range);
struct kv_iterator *kv_windows_iterate_near(struct kv_windows *all, struct kv_range range);

#endif
