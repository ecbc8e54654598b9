/* view.h -- some keys as a read sees them now, for another thread, while the keyspace goes on.
 *
 *     data loop:  view_open()                                        view_close()
 *     worker:                 view_enter(), any reads, view_leave() */

#ifndef KEYSPACE_VIEW_H
#define KEYSPACE_VIEW_H

#include "keyspace/keyspace.h"

struct view;

/* Within a read: of the keys names[0 .. count) of db with their values, or for count 0 of the names
 * of all its keys. NULL: more than dirty_max rows would have to be copied.
 * The view judges expiry as the read does, and tells it of keys that the log has yet to expire
 * (keyspace_met_due); for named keys the caller has done so by opening them. */
struct view *view_open(struct keyspace *k, uint32_t db, const struct bytes *names, size_t count,
                       size_t dirty_max);
/* The same of all keys of db with their values. */
struct view *view_open_all(struct keyspace *k, uint32_t db, size_t dirty_max);
/* The same of all rows, however many are to be copied. NULL: other views hold too many. */
struct view *view_open_state(struct keyspace *k);
void view_close(struct view *v);

/* Once. The keyspace is read-only, and wrong about all that was not asked for. */
struct keyspace *view_enter(struct view *v);
void view_leave(struct view *v);

/* By any thread: all that a snapshot of the state store has, the state of a flush, to be read at
 * the time of that. NULL: there was no flush yet. */
struct keyspace *view_stored(struct kv *snapshot, const uint8_t hash_key[SIPHASH_KEY_SIZE]);
/* From now on it takes changes, as an entry of that time makes them. They stay in its memory. */
void view_stored_write(struct keyspace *k, uint64_t now_ms);
void view_stored_close(struct keyspace *k);

#endif
