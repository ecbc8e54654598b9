/* kv_windows.h -- copies of the rows that walks have come by, in their order.
 *
 * A seek in RocksDB goes through the index of each level, and costs as much as ten commands; a
 * step costs ten times one in memory. A window has all rows of its range, so a walk asks the
 * database only beyond it. Windows are made
 *
 *   - of what a walk has read anyway, while there is room; without room by one walk of many, so
 *     that scans displace little;
 *   - ahead of places where walks begin again and again: the head of a queue, the end of a stream;
 *   - of a stretch of many deleted rows that a seek came over. Later seeks end before it.
 *
 * For one thread at a time. */

#ifndef KV_KV_WINDOWS_H
#define KV_KV_WINDOWS_H

#include "kv/kv.h"

struct kv_windows;

/* They take about bytes_max at most. They do not follow changes of kv: free them behind each.
 * Until then a walk may see each row as it was before the change, or after it. */
struct kv_windows *kv_windows_new(struct kv *kv, size_t bytes_max);
void kv_windows_free(struct kv_windows *all); /* no iterator may be left; NULL is fine */
size_t kv_windows_bytes(const struct kv_windows *all);
/* Of those that a later walk came by since the lap began. What was only read ahead is not. */
size_t kv_windows_reused_bytes(const struct kv_windows *all);
void kv_windows_begin_lap(struct kv_windows *all);
/* Frees a slice of what is too much; does not use the database. */
void kv_windows_resize(struct kv_windows *all, size_t bytes_max);

/* As kv_iterate() and kv_iterate_near(), but range has an end, and is borrowed until the iterator
 * is freed. */
struct kv_iterator *kv_windows_iterate(struct kv_windows *all, struct kv_range range);
struct kv_iterator *kv_windows_iterate_near(struct kv_windows *all, struct kv_range range);
/* The same, but it makes windows only where a seek came over many deleted rows. */
struct kv_iterator *kv_windows_iterate_sparse(struct kv_windows *all, struct kv_range range);

struct kv_leap {
    uint64_t count;             /* of rows at most */
    struct bytes stop;          /* they come before this key; empty: any */
    const struct bytes *wanted; /* and before the first row of this value; NULL: any */
};
/* Of such an iterator on a row: several steps at once, as far as its window has rows. Returns how
 * many. */
uint32_t kv_windows_leap(struct kv_iterator *i, bool forward, struct kv_leap leap);
bool kv_windows_have_row(struct kv_iterator *i); /* else it is the database's */
/* The key so many rows further on, which may be beyond the range; false: its window ends before. */
bool kv_windows_key_ahead(struct kv_iterator *i, uint32_t rows, struct bytes *key);

#endif
