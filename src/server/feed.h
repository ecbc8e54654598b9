/* feed.h -- PSYNC: a stock replica of Redis gets this node's data, and then whatever changes.
 *
 *   PSYNC -> as SAVE -> "+FULLRESYNC id offset", the file -> MULTI, RESTORE, DEL ... EXEC
 *
 * What is sent of a key is the value that it has: several changes between two turns count once. So
 * the file and the stream need no common point; what was changed since PSYNC was said is sent
 * again, and does no harm. Between two transactions the replica is as this node was at one moment,
 * unless more had changed than goes into one.
 *
 * A change of a large value goes as a patch (command/patch.h), which must meet the value that it
 * was made for. So patches are not kept for a key that waits to be sent whole, all of them go
 * before any such key, and those that the file has already are dropped.
 *
 * The command for a large value is made once, and replicas share it (shared_output.h) until its
 * key changes or none of them is sending it. They share a large patch too.
 *
 * After a long save millions of keys have changed, most of them only on the disk by now. They go
 * oldest first, in slices of time, behind the readers that fetch them. */

#ifndef SERVER_FEED_H
#define SERVER_FEED_H

#include "server/local.h"

struct feed;

/* PSYNC, and SYNC of a replica. */
local_run feed_begin;
/* The save that c waits for has failed. true: it was a feed's, which has ended with a reply. */
bool feed_save_failed(struct conn *c, struct exec *x, const char *why);
/* REPLCONF ACK, of one that has begun; it gets no reply. */
void feed_acknowledged(struct conn *c, uint64_t offset);
/* REPLCONF MARK *, likewise: "PING mark" comes in the stream once no change is left to send. */
void feed_ask_mark(struct conn *c);

/* What the shard applies, in its order. */
void feeds_changed(struct server *s, const struct key_change *change);
void feeds_flushed(struct server *s, const struct exec *x, int64_t db);
/* Sends it, between two entries. Returns when it is due again, in boot_us. */
uint64_t feeds_turn(struct server *s);
void feed_free(struct feed *f); /* NULL: nothing */

/* "slave0:ip=...": appended for each, numbered from first on. Returns how many there are. */
uint32_t feeds_info(struct server *s, uint32_t first, struct buf *to);

#endif
