/* log_writer.h -- the thread that makes log writes durable: everything that waits becomes one
 * synced write of the log store (group commit); a failed one panics (ARCHITECTURE §6.4).
 *
 *   submit(job) -> queue -> [thread: all of it -> log_store_write()] -> MAIL_PERSISTED (newest id)
 *
 * A small job that may be done in place is, when nothing is under way. A consensus half that dozes,
 * since nothing follows from our disk alone (consensus_awaits_disk()), is not woken.
 *
 * A thread that would only wait for the write can do it itself, which spares two wakes (D22):
 *
 *   log_writer_hold, submit(job), log_writer_release: true -> log_writer_write_held */

#ifndef RUNTIME_LOG_WRITER_H
#define RUNTIME_LOG_WRITER_H

#include "node/ports.h"

struct log_store;
struct log_writer;
struct mailbox;

/* completions: struct consensus_mail, the consensus half's inbox. Starts the thread. */
struct log_writer *log_writer_start(struct log_store *log, struct mailbox *completions);
/* Writes of the thread wait as it says; before the first. */
struct chaos;
void log_writer_obey(struct log_writer *w, const struct chaos *chaos);
/* Writes what is queued, ends the thread. */
void log_writer_stop(struct log_writer *w);

struct log_writer_port log_writer_port(struct log_writer *w);
/* While true, submit() does no job in place: its caller has other work. By any thread. */
void log_writer_spare(struct log_writer *w, bool spares);

/* These two as submit(): by whom has taken the consensus half. Between them a job wakes nobody.
 * true, only if is_wanted: there is one job, a small one with entries, and the disk has been quick
 * of late; the caller is to call log_writer_write_held(). Else the thread has been woken. */
void log_writer_hold(struct log_writer *w);
bool log_writer_release(struct log_writer *w, bool is_wanted);
/* Writes it as the thread would, mail included, unless that has begun with it. It may take any
 * time, and waits for room in the inbox: somebody else must be able to turn the consensus half. */
void log_writer_write_held(struct log_writer *w);

struct log_writer_stats {
    uint64_t jobs, syncs;
    uint64_t in_place; /* syncs that did not need the thread */
    uint64_t last_us, max_us; /* of a sync */
};
void log_writer_stats(struct log_writer *w, struct log_writer_stats *stats);
/* When index was durable (boot_us), if that was among the last writes; else 0. By any thread. */
uint64_t log_writer_persisted_us(struct log_writer *w, uint64_t index);
/* How long each sync took; to look at, by any thread. */
struct histogram;
const struct histogram *log_writer_took(const struct log_writer *w);
/* The longest sync since this was asked last. */
uint64_t log_writer_take_recent_us(struct log_writer *w);

#endif
