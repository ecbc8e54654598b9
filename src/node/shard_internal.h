/* shard_internal.h -- what the files of the data half share. */

#ifndef NODE_SHARD_INTERNAL_H
#define NODE_SHARD_INTERNAL_H

#include <stdatomic.h>

#include "base/heap.h"
#include "keyspace/expire.h"
#include "keyspace/graveyard.h"
#include "keyspace/keyspace.h"
#include "node/batch.h"
#include "node/block.h"
#include "node/relay.h"
#include "node/shard.h"

/* Entries taken out of the mailbox and not yet applied: no other mail waits behind a backlog. */
#define COMMITTED_MAX (UNAPPLIED_MAX + 1)
#define OWNERS_MAX 64      /* connections told apart while their reads wait for an expiry */

/* A committed entry that waits to be applied. */
struct committed {
    uint64_t index, term;
    uint8_t kind;
    struct block *block;
    uint32_t missing_rows; /* that are being fetched for it */
    uint8_t passes;        /* in which its rows were looked for */
    bool may_lack_rows;    /* another one is due when it is next */
    bool is_rehearsed;
};

/* How long reads of the store sleep (fetch.c). */
struct sleeps {
    uint64_t read_ns; /* smoothed */
    bool is_slow;     /* as a disk is */
    uint8_t long_reads; /* in a row, of those that slept */
    uint8_t wary;       /* so many more requests or entries are looked at, since one slept */
};

#define FETCH_LINES 7

struct fetch_line {
    uint32_t jobs;
    struct buf waiting; /* rows that have none yet */
};

/* Rows of the store on their way to the cache (fetch.c). */
struct fetches {
    struct fetch_line entry_lines[FETCH_LINES], other_lines[FETCH_LINES];
    struct queue busy, idle;
    uint32_t busy_count, idle_count, skipped;
    atomic_size_t brought_bytes[2]; /* that the loop has not taken yet: for others, for entries */
    struct fetch *early[512]; /* for writes that are not committed yet, by the hash of their key */
    uint32_t early_writes;    /* so many more are looked at when they come */
    uint64_t misses_seen;     /* of the cache, when the last batch was under way */
    uint32_t host_rows;       /* under way for shard_fetch() */
    size_t turn_bytes;        /* of rows that the loop has read since the cache last had its turn */
    struct buf value;
    struct sleeps sleeps;
    bool is_shared;                       /* readers bring quick rows too, */
    uint64_t hits_seen, loads_seen;       /* by the cache's counts at shard_note_load() */
    uint32_t absent_permille[2];          /* of the rows of writes, and of reads; smoothed */
    uint64_t count;                       /* of jobs so far */
    uint64_t entry_rows, entry_rows_done; /* so far: wanted for entries, and back */
};

struct preparations {
    struct queue all;
    uint32_t count;
    size_t bytes;         /* of their requests */
    uint64_t last_client; /* that has written; 0: none */
    uint64_t arrived, arrived_us; /* rows that readers have brought so far; when the last came */
};

#define FAR_KEY_GROUPS 256
struct rehearsals {
    struct queue busy;
    uint32_t count;
    uint64_t begun;
    struct sleeps sleeps;
    uint64_t probe_us; /* from then on the next walk is rehearsed, whether walks sleep or not */
    uint64_t far_walk_us[FAR_KEY_GROUPS]; /* by a hash of the key: none is rehearsed before */
};

#define TRAILS_MAX 128 /* consumers of queues that are followed */
struct read_ahead {
    uint32_t ids[TRAILS_MAX];
    struct trail *trails[TRAILS_MAX];
    uint32_t count, busy_count, hand;
};

struct warming {
    struct job job;
    struct kv *kv;
    struct warm_slice slice; /* the reader's while is_busy */
    uint64_t began_us, next_us;
    bool is_busy;
};

#define COLD_CHAINS 256

/* Keys that a choice of victims waits for (eviction.c). */
struct eviction_fetch {
    uint32_t jobs, quick_rows;
    uint64_t used_min; /* bytes of the databases: the fewest at a choice, under these settings */
    bool holds_apply;
};

/* One flush at a time (flush.c). */
struct flush {
    struct job job;
    struct shard *shard;
    struct kv *kv;
    struct cache_cut *cut; /* NULL: none runs */
    uint64_t index, term, started_us, state_bytes; /* the last: of the files, before and after */
    bool is_short_of_space; /* when it began */
    bool is_released;    /* compactions are not held after it */
    uint64_t free_bytes; /* of the disk after it; UINT64_MAX: not watched */
    uint64_t live_bytes; /* of keys and values in it; UINT64_MAX: graves were left */
    uint64_t tombstones, tombstone_bytes; /* that it wrote */
    uint64_t state_rows; /* after it; an estimate */
    uint64_t written_bytes, paced_bytes, look_bytes; /* so far; at the last pause; the next look */
    uint64_t delay_us, paused_us;                    /* for each MiB, by the last look; in all */
    atomic_bool is_awaited;                          /* it pauses no more */
    enum status status;
    struct error error;
};

/* The pace of the graveyard (purge.c). */
struct purge {
    uint64_t next_us;
    uint64_t served; /* entries and reads, up to the last slice */
    uint32_t rows;   /* that fit into a slice */
    uint64_t written, written_at_survey; /* graveyard_rows_written() at the last slice, survey */
    bool is_surveying;
    uint64_t survey_us, next_survey_us; /* when it began; when the next one may */
    struct job job;
    struct kv *kv;
    struct grave_survey survey;
};

/* Compactions after deletions (shrink.c). */
enum shrink_step { SHRINK_LATER, SHRINK_NO_ROOM, SHRINK_ASKED, SHRINK_COMPLETE };
struct shrink_look {
    struct job job;
    struct kv *kv;
    uint64_t live_bytes, free_before;
    bool is_short_of_space, is_step_due, purge_waits;
    /* What the worker found: */
    bool is_released;
    enum shrink_step step;
    uint64_t state_bytes, free_bytes, needed_bytes;
};
struct shrink {
    uint64_t live_bytes; /* of the last flush */
    uint64_t peak_bytes; /* the most since compactions were last asked for */
    uint64_t tombstones; /* flushed since then */
    uint64_t short_bytes; /* free at the last look, if space was short since; else UINT64_MAX */
    uint64_t look_us, warn_us; /* the next, at the earliest */
    uint32_t steps_left;
    uint32_t steps_put_off; /* until a flush without graves */
    uint32_t held_flushes;  /* since compactions were last released */
    uint32_t purge_steps;   /* that the purge and writers wait for */
    uint64_t free_bytes;    /* at the last flush or look */
    uint64_t tight_bytes;   /* of tombstones flushed into the last room, since it waited */
    bool is_released; /* false: compactions may be held */
    bool is_looking;  /* the worker has look */
    struct shrink_look look;
};

/* Room in the cache for this node's writers (room.c). */
struct room {
    int64_t limit;       /* unflushed bytes above which it was pressed, in the last turn */
    int64_t share;       /* bytes that they may add though it is; negative: they took more */
    uint64_t pressed_us; /* since when it is, and no flush gets on; NEVER: it is not */
};

/* What a majority has applied, and this node has not (backlog.c). */
struct backlog {
    uint64_t majority; /* as MAIL_STATUS said */
    uint64_t lap_end, lap_us; /* an index, 0: there is no lap; when it began */
    uint64_t answered_us;     /* when apply last replied to a client */
    bool is_behind, told_behind; /* the last: by MAIL_APPLIED */
};

/* A snapshot to be put in the place of the state (install.c). */
enum install_step { INSTALL_NONE, INSTALL_DUE, INSTALL_TELL };
struct install {
    enum install_step step;
    bool ok;
    uint64_t index, term;
};

/* A request of ours that waits in the state (blocked.c). */
struct blocked;

struct shard {
    struct shard_options o;
    struct cache *cache;
    struct keyspace *keyspace;
    struct machine *machine;
    struct machine_host machine_host;
    struct arena arena; /* of one turn */
    struct batch_pool pool, read_pool; /* the first: of batches for the log */
    uint64_t now_us;
    uint64_t applied_index, applied_term;

    /* What consensus said last. */
    uint64_t leader, status_term, term; /* term: the newest known, also by applied entries */
    uint8_t role;
    uint8_t space, space_own, space_leader, service;
    uint32_t voters;
    bool contacted, ready;
    uint64_t contact_index, contact_retry_us;
    /* propose.c */
    struct queue unsealed; /* struct batch; the last one may be open */
    struct queue sealed;   /* struct batch, by number; the first is applied next */
    uint32_t sealed_count;
    uint32_t requests_max; /* of a batch, after a full entry; 0: no such limit */
    uint64_t resumptions;
    uint64_t sealed_requests, sealed_bytes;
    uint64_t next_number, settled_number, settled_us;
    uint64_t slow_until_us; /* when slow commands last ended: shard_deadline() */
    bool is_impatient;
    uint64_t slow_turns;    /* while a batch waits and no entry is applied */
    uint64_t batch_max, paced_us; /* pace.h; since when there is such a limit */
    uint64_t own_apply_us;        /* of our last batch */
    bool stalled;          /* a request's time was over, and none was done since */
    uint64_t round_us;     /* from seal to apply, smoothed */
    struct linger linger, read_linger;
    uint64_t reads_then[2]; /* when the last two batches were settled */
    struct batch *applying; /* of the entry being applied; NULL: not ours */
    uint64_t work_before;   /* cache_store_work() when its request in hand began */
    struct phases phases;
    struct buf scratch;

    /* apply_loop.c */
    struct committed *committed; /* a ring of COMMITTED_MAX */
    size_t committed_first, committed_count;
    size_t committed_seen; /* from the first on: their rows were asked for */
    struct disk_mark *apply_mark; /* NULL: none is kept any more */
    uint64_t ended_in; /* the entry in which the last start ended; 0 = none, or it is ready */

    /* reads.c */
    struct batch *read_open;   /* collects; NULL: nothing there */
    struct batch *read_round;  /* asked; NULL: no round in flight */
    uint64_t read_retry_us;    /* UINT64_MAX: an answer is awaited */
    uint64_t next_read_id, read_batches; /* the last: closed */
    struct batch *read_stale;  /* of the local state; NULL: nothing there */
    struct queue read_ready;   /* have an index; run in order */
    struct queue read_again;   /* their expiry was applied: run first */
    uint32_t due_waiting;      /* reads that wait for an expiry, read_again included */
    const void *owners[OWNERS_MAX]; /* of those, while due_waiting > 0 */
    uint32_t owner_count;      /* OWNERS_MAX + 1: more than can be told apart */
    struct buf names;          /* of due keys met */

    struct fetches fetches;
    struct rehearsals rehearsals;
    struct read_ahead read_ahead;
    struct warming warming;
    struct preparations preparations;
    /* cold.c */
    struct queue cold, cold_ready; /* struct batch, a connection's each: waits for rows; may run */
    struct queue cold_for_room[LONG_KINDS]; /* the same: waits for long_reads_have_room() */
    struct batch *cold_of[COLD_CHAINS]; /* all, by connection */
    uint32_t cold_count;
    uint64_t room_waits;    /* that have begun, ever */
    bool holds_large_reads; /* shard_hold_large_reads() */
    uint64_t replied_bytes; /* by reads in the data loop, ever */
    size_t woken_bytes;     /* of the replies that apply has made for readers in this turn */

    /* long_reads.c */
    struct queue long_reads;
    uint32_t long_count, room_taken[LONG_KINDS];
    struct queue paced[LONG_KINDS];     /* jobs that no worker has yet, oldest first */
    uint32_t paced_running[LONG_KINDS]; /* and those that have left it */
    bool holds_late_replies;            /* shard_hold_late_replies() */
    bool is_stopping;                   /* shard_stop() */
    uint64_t long_begun;

    /* expiry.c */
    bool expiry_proposed;
    uint64_t expiry_at_us, expiry_deadline_ms, expiry_worst_us; /* the last: until it is taken */
    uint64_t expiry_set; /* expire_deadlines_set() at the last request */

    /* eviction.c */
    struct evictor *evictor;
    struct eviction_fetch eviction_fetch;
    uint64_t evicting_bytes; /* chosen, and not applied yet */
    uint64_t eviction_at_us, eviction_settings; /* the last: the version that it goes by */

    /* flush.c */
    struct flush flush;
    uint64_t flushed_us, flush_retry_us, log_bytes;
    /* What apply has taken since the start: until now, the last cut, the last that is durable. */
    uint64_t apply_us, cut_apply_us, durable_apply_us;
    bool is_resizing; /* the cache does not have o.cache_bytes yet */
    uint64_t durable_index, durable_term, flush_to; /* the last: as MAIL_FLUSH asked */
    bool flush_wanted, durable_due, purging;
    uint64_t flushes, last_flush_ms, installs, state_bytes; /* the last: on the disk */

    struct room room;
    struct backlog backlog;
    struct purge purge;
    struct shrink shrink;
    struct install install;
    struct relay relay;
    /* blocked.c */
    struct queue blocked;       /* struct blocked */
    struct heap blocked_due;
    uint64_t show_life_at_us;
    uint64_t origins_at_us;     /* when waiters of lost nodes are looked for again */

    uint64_t told_index, told_number; /* by the last MAIL_APPLIED */
    bool listens, told_listens;       /* shard_listen(); by the last MAIL_LISTEN */
    uint64_t woken_index;             /* of the last that woke consensus */
    size_t quiet_bytes;               /* applied since */
    bool stop_due;
    uint64_t batches, batched_requests, reads, read_rounds, duplicates, expiries, later_boot;
};

static inline bool is_admitted(const struct reply_slot *slot)
{
    return slot != NULL && slot->is_admitted;
}

static inline uint64_t requests_in_flight(const struct shard *s)
{
    return s->pool.requests + s->read_pool.requests;
}

#define NEVER UINT64_MAX
#define DIGEST_EVERY 4096 /* the same on all nodes (§5 rule 8) */

/* --- shard.c ---------------------------------------------------------------------------------- */

bool shard_mail(struct shard *s, const struct consensus_mail *mail);
/* The record is answered by an error, and nobody waits any more. */
void shard_refuse(struct shard *s, struct record *record, const char *error);
/* By the error "<what> within <quorum-wait-ms> ms, <outcome>". */
void shard_time_out(struct shard *s, struct record *record, const char *what, const char *outcome);
/* Of a wait for a majority. It begins anew behind slow commands: the loop heard no answer then. */
uint64_t shard_deadline(const struct shard *s, uint64_t since_us);

/* --- propose.c -------------------------------------------------------------------------------- */

/* Puts a request into the open batch, whether there is room or not, and returns that. slot NULL: it
 * is the node's own. */
struct batch *propose_add(struct shard *s, const struct request *r, struct reply_slot *slot);
/* A client's request anew, which has been in the log before: record is taken over. */
void propose_again(struct shard *s, const struct request *r, struct record *record);
void propose_timeouts(struct shard *s); /* and since when nothing gets on */
void propose_seal_anew(struct shard *s); /* a newer term was applied: §3.1 step 11 */
void propose_close(struct shard *s);
struct batch *propose_applying(struct shard *s, const struct entry_head *h, struct bytes all);
void propose_settle(struct shard *s, struct batch *b);            /* it was applied */
void propose_passed_over(struct shard *s, struct batch *b);       /* it was not, and never is */
void propose_installed(struct shard *s); /* batches that a snapshot has executed */
uint64_t propose_due_us(const struct shard *s);
void propose_free_all(struct shard *s);

/* --- resume.c --------------------------------------------------------------------------------- */

/* Before b, the first sealed batch, is settled. left_out: as machine_apply() returns it. */
void resume_applied(struct shard *s, const struct batch *b, uint32_t left_out);
/* What follows a full entry is likely to fill the next, and all behind that would be logged in
 * vain. So for a while one batch goes at a time, at first of as many requests as have fitted. */
bool resume_holds_back(const struct shard *s);
void resume_limit_first(struct shard *s); /* of the unsealed batches */

/* --- apply_loop.c ----------------------------------------------------------------------------- */

void apply_take(struct shard *s, const struct shard_mail *mail);
/* It gets as much of the turn as reads have taken: else they would leave the node behind. */
void apply_loop_run(struct shard *s, uint64_t reads_us);
void apply_host(const struct exec_host *exec, struct machine_host *host);
bool apply_is_due(const struct shard *s);
void apply_free_all(struct shard *s);
void apply_mark_open(struct shard *s);
void apply_mark_close(struct shard *s); /* nothing is in hand, and the node is ready or ends */

/* --- room.c ----------------------------------------------------------------------------------- */

void room_turn(struct shard *s);
void room_charge(struct shard *s, size_t unflushed_before); /* a batch of ours was applied */

/* --- backlog.c -------------------------------------------------------------------------------- */

void backlog_turn(struct shard *s);
bool backlog_exists(const struct shard *s); /* something is committed, and not applied here */
bool backlog_refuses_writes(const struct shard *s);

/* --- reads.c ---------------------------------------------------------------------------------- */

void reads_contact(struct shard *s); /* until it is known what was missed */
void reads_answer(struct shard *s, const struct shard_mail *mail);
void reads_leader_changed(struct shard *s);
void reads_timeouts(struct shard *s);
void reads_close(struct shard *s);
bool reads_run(struct shard *s); /* false: there were none */
void reads_entry_applied(struct shard *s, struct batch *b); /* b->due may run again */
void reads_entry_lost(struct shard *s, struct batch *b);    /* b->due waits in vain */
/* A script from a worker; it runs before the reads that waited for it. Takes over record. */
void reads_come_back(struct shard *s, struct bytes request, struct record *record);
uint64_t reads_due_us(const struct shard *s);
void reads_free_all(struct shard *s);

/* In a worker: jobs are to end. */
static inline bool shard_stops(const struct shard *s)
{
    return workers_are_stopped(&s->o.workers);
}

/* --- fetch.c ---------------------------------------------------------------------------------- */

/* Over one request or entry: for keys, for elements, for what was too many or has gone again. */
#define FETCH_PASSES 5
#define FETCH_MANY_ARGS 64 /* such a request finds out itself whether reads are slow */

void fetch_open(struct shard *s);
/* Begins to read what memory lacks of the rows that r needs, or an entry; missing_rows counts them.
 * None: they are at hand, or it is not worth it. */
void fetch_for_read(struct shard *s, const struct request *r, struct batch *reads);
void fetch_for_entry(struct shard *s, struct committed *entry);
/* The same while a client's write is on its way to the log, if writes have lacked rows of late. */
void fetch_for_write(struct shard *s, const struct request *r);
bool fetch_expects_cold_writes(const struct shard *s); /* they have, and the disk is slow */
bool fetch_outlasts_replication(const struct shard *s); /* even that of one row */
/* The same for keys that are due. Returns the limit of expire_tell_missing(). */
uint32_t fetch_for_expiry(struct shard *s, struct expire_look look);
/* For a write that fetch_for_write() would not look at: whether writes begin to lack rows. */
void fetch_sample(struct shard *s, const struct request *r);
uint32_t fetch_count_missing(struct shard *s, const struct request *r); /* fetches none */
void fetch_free_all(struct shard *s);

static inline uint64_t fetch_entry_rows(const struct shard *s) /* under way */
{
    return s->fetches.entry_rows - s->fetches.entry_rows_done;
}

/* Who waits for a row or a rehearsal. */
struct awaited {
    uint32_t *rows;      /* counts those of an entry, or of reads; NULL: nobody waits yet */
    struct batch *reads; /* NULL: an entry, or: */
    bool is_ahead;       /* a write that is not in the log yet (prepare.c), or the host */
    uint32_t generation; /* of reads, when it was asked for */
};

static inline struct awaited awaited_by_reads(struct batch *reads)
{
    return (struct awaited){&reads->missing_rows, reads, .generation = reads->generation};
}

/* Here and now. false: reads sleep, or too many rows were found so for a request or in a turn. */
bool fetch_if_quick(struct shard *s, struct bytes key, uint32_t *found);
void fetch_for(struct shard *s, struct bytes key, struct awaited awaited); /* by a reader */
bool fetch_may_begin(const struct shard *s);
void fetch_submit(struct shard *s, struct awaited awaited, struct job *job, bool is_quick);
void fetch_arrived(struct shard *s, struct awaited awaited);

/* Around reads of the store, in any thread: all of their time in us, if they slept at all. */
struct sleep_watch {
    uint64_t sleeps, began_us;
};
struct sleep_watch sleep_watch_begin(const struct shard_options *o);
uint64_t sleep_watch_end(const struct shard_options *o, struct sleep_watch watch);
void sleeps_note(struct sleeps *all, uint64_t slept_us);

/* --- rehearse.c: the same for the walks of a read or entry of which no row is being fetched --- */

void rehearse_read(struct shard *s, const struct request *r, struct record *record,
                   struct batch *reads);
void rehearse_entry(struct shard *s, struct committed *entry);
void rehearse_write(struct shard *s, const struct request *r, struct awaited awaited);
void rehearse_free_all(struct shard *s);

/* --- read_ahead.c ----------------------------------------------------------------------------- */

void read_ahead_open(struct shard *s);
void read_ahead_free_all(struct shard *s);

/* --- warming.c -------------------------------------------------------------------------------- */

void warming_open(struct shard *s);
void warming_turn(struct shard *s);
void warming_after_growth(struct shard *s); /* of the cache's size */
uint64_t warming_due_us(const struct shard *s);

/* --- prepare.c -------------------------------------------------------------------------------- */

void prepare_take(struct shard *s, const struct shard_mail *mail);
void prepare_turn(struct shard *s);
uint64_t prepare_due_us(const struct shard *s);
void prepare_free_all(struct shard *s);

/* --- cold.c ----------------------------------------------------------------------------------- */

/* The read r of b can't run yet: it lacks rows, or one before it in its connection does. It stays
 * at the head of b if that is cold itself, else it has gone into a cold batch. */
bool cold_keeps(struct shard *s, struct batch *b, const struct request *r, struct record *record,
                bool lacks_rows);
/* Later reads of a connection wait as for one row more. NULL for no connection. */
struct batch *cold_hold(struct shard *s, const void *owner);
void cold_release(struct shard *s, struct batch *b); /* a hold, or a row that it waits for */
void cold_await_rows(struct shard *s, struct batch *b); /* all that are under way for it by now */
/* The read r of b, and later ones of its connection, wait until long reads have room. It stays
 * at the head of b if that is cold itself. */
void cold_await_room(struct shard *s, struct batch *b, const struct request *r,
                     struct record *record, enum long_kind kind);
/* A read of a connection, which has waited elsewhere, runs when that connection has its turn. */
void cold_take(struct shard *s, const struct request *r, struct record *record);
bool cold_has_next(const struct shard *s);
void cold_forgotten(struct shard *s, const void *owner); /* that connection has ended */
void cold_line_up(struct shard *s, struct batch *b); /* it lacks no rows: behind the others */
struct batch *cold_next(struct shard *s);            /* to be run; NULL: none */
struct batch *cold_next_with_room(struct shard *s);  /* the same, if one has waited for room */
void cold_end(struct shard *s, struct batch *b);     /* all of it is answered */
void cold_drop_done(struct shard *s, struct batch *b); /* a part is; its records move */
void cold_free_all(struct shard *s);

/* --- long_reads.c ----------------------------------------------------------------------------- */

/* exec.long_rows. may_wait: for room. */
uint64_t long_reads_rows(const struct shard *s, const struct reply_slot *slot, bool may_wait);
bool long_reads_have_room(const struct shard *s, enum long_kind kind); /* for one more */
uint8_t long_reads_full_kinds(const struct shard *s);                  /* exec.full_kinds */
/* Takes over read and record. request: needed if it may come back. takes_room: it could have waited
 * for that; a stream of reads that cannot would otherwise keep the rest waiting for ever. */
void long_reads_begin(struct shard *s, struct long_read *read, struct record *record,
                      const struct request *request, bool takes_room);
void long_reads_turn(struct shard *s); /* paced jobs go to workers, as far as there is room */
bool long_reads_are_due(const struct shard *s);
/* Those that are still at work end soon, with this error. */
void long_reads_end_scripts(struct shard *s, const char *error);
void long_reads_forgotten(struct shard *s, const struct record *record); /* of any request */
void long_reads_free_all(struct shard *s);

/* --- expiry.c --------------------------------------------------------------------------------- */

void expiry_turn(struct shard *s);
void expiry_ended(struct shard *s); /* its batch was applied or dropped */
uint64_t expiry_due_us(const struct shard *s);

/* --- eviction.c ------------------------------------------------------------------------------- */

void eviction_turn(struct shard *s);
bool eviction_holds_apply(const struct shard *s);
/* A batch that frees so many was applied or dropped. */
void eviction_ended(struct shard *s, uint64_t bytes);

/* --- blocked.c -------------------------------------------------------------------------------- */

void blocked_host(struct machine_host *host); /* its part of it */
/* The read of record waits, on this node alone. */
void blocked_reader(struct shard *s, struct record *record, const struct read_run *run);
void blocked_turn(struct shard *s);
void blocked_forgotten(struct shard *s, struct record *record);
void blocked_installed(struct shard *s);
void blocked_silent(struct shard *s, uint64_t node); /* consensus does not hear it */
uint64_t blocked_due_us(const struct shard *s);
void blocked_free_all(struct shard *s);

/* --- install.c -------------------------------------------------------------------------------- */

void install_take(struct shard *s, const struct shard_mail *mail);
void install_turn(struct shard *s);

/* --- flush.c ---------------------------------------------------------------------------------- */

void flush_open(struct shard *s);
void flush_turn(struct shard *s);
uint64_t flush_due_us(const struct shard *s);
void flush_abandon(struct shard *s);

/* --- purge.c ---------------------------------------------------------------------------------- */

void purge_turn(struct shard *s);
/* What was left over while the cache was full: a backlog would fill it again first, each time. */
void purge_before_apply(struct shard *s);
uint64_t purge_due_us(const struct shard *s);

/* --- shrink.c --------------------------------------------------------------------------------- */

/* These three in the flush worker. UINT64_MAX: space is not watched; unknown: it cannot be told. */
uint64_t shrink_free_space(const struct shard_options *o, uint64_t unknown);
void shrink_hold(struct kv *kv, bool holds);
/* Lets compactions run if there is room for their output. false: nothing has changed. */
bool shrink_release(const struct shard_options *o, struct kv *kv, uint64_t output);

void shrink_open(struct shard *s, uint64_t live_bytes);
void shrink_flush_begins(struct shard *s);
void shrink_flush_ended(struct shard *s, const struct flush *f);
/* How many times longer than usual a flush waits for its time; 1 unless compactions are held. */
uint64_t shrink_flush_delay(const struct shard *s, uint64_t live_bytes);
/* Whether further tombstones would take the room of the compactions that free their rows. */
bool shrink_pauses_purge(const struct shard *s);
bool shrink_holds_writers(const struct shard *s); /* for the same reason */
bool shrink_wants_flush(const struct shard *s);   /* one of them waits, and not for compactions */
void shrink_turn(struct shard *s);
uint64_t shrink_due_us(const struct shard *s);

#endif
