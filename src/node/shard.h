/* shard.h -- the data half of a node: batches, apply, reads, replies, flushes.
 *
 *   clients' requests -> open batch / read batch -> (mail) -> consensus
 *   committed entries, read indexes (mail) -> machine_apply / machine_read -> reply slots
 *
 * A turn function like consensus. The server calls shard_write and shard_read as it parses, then
 * shard_turn() once; replies come through struct shard_host during the turn. */

#ifndef NODE_SHARD_H
#define NODE_SHARD_H

#include "machine/machine.h"
#include "node/mail.h"
#include "node/phases.h"
#include "node/ports.h"

struct shard;
struct mailbox;
struct state_store;
struct cache;
struct disk;
struct lease;

/* The place of one reply, embedded in what the server keeps per request in flight. Zeroed by the
 * server; the shard uses it from shard_write/_read until reply_end or shard_forget. */
struct reply_slot {
    void *record;      /* the shard's; NULL when not in flight */
    const void *owner; /* the connection, only compared: its reads are answered in their order also
                          when one has to wait for an expiry (§3.10). NULL: nobody's, no order */
    bool is_admitted;  /* it is taken without asking for room: the caller bounds such requests */
    bool is_urgent;    /* set by the host, in reply_begin at the latest: it may not be late */
    bool is_last;      /* the same: no later request of its owner is in flight */
    bool has_waited;   /* set by the shard: for the disk, for room or behind a late reply */
    bool has_blocked;  /* the same: it is a read that has waited for a change of its keys */
    uint64_t worker_us; /* set by the shard: so long it ran in a worker, before reply_begin */
    uint64_t store_work; /* the same, before reply_end: cache_store_work() of its apply; before
                            is_late: what is left to the worker */
};

/* What comes from other data halves, in the order of its sender (shard_relay). */
enum relay_kind {
    RELAY_BYTES,  /* bytes of one or more shard_relay() */
    RELAY_BEGINS, /* the node has a new connection to us, or is a new process: what it told before
                     is void */
    RELAY_LOST,   /* something is missing here */
    RELAY_UP,     /* our connection to the node stands, anew: it knows nothing of us */
    RELAY_DOWN,   /* it is gone; perhaps the node, too */
};

/* Called during shard_turn() only. They may call shard_write, _read, _forget and _admin. */
struct shard_host {
    /* The reply of slot is about to be made: where to, in which protocol. client: exec.client for
     * local() and effects. Begun again without an end when a read has to wait for an expiry:
     * nothing was written then. */
    void (*reply_begin)(void *context, struct reply_slot *slot, struct reply *reply, void **client);
    /* It is complete; the slot is the server's again. command: NULL when it was not executed, or
     * when it is no single command. */
    void (*reply_end)(void *context, struct reply_slot *slot, const struct reply *reply,
                      const struct command *command);
    /* The request of slot waits in the log's state; its reply is begun again some day. */
    void (*waits)(void *context, struct reply_slot *slot);
    /* It waits no more, but runs again as a read, and may yet wait again. Or NULL. */
    void (*wakes)(void *context, struct reply_slot *slot);
    /* The request of slot has taken effect; a worker makes its reply, which is begun again then.
     * Later requests of its owner may be answered first, unless it is a script: that may yet run
     * again, or move. Or NULL. */
    void (*is_late)(void *context, struct reply_slot *slot);
    /* A script, given to shard_read without REQUEST_READ, came to a write: it goes to the log now,
     * as if given to shard_write. Not NULL: it is refused with this text. */
    const char *(*read_moves)(void *context, struct reply_slot *slot);
    /* A read is about to run. true: a script before it has moved, and it follows to the log. */
    bool (*read_follows)(void *context, struct reply_slot *slot);
    /* Around one run of a read. is_dropped: it has no reply, and may run again. Or both NULL. */
    void (*read_begins)(void *context);
    void (*read_ends)(void *context, bool is_dropped);
    /* The write that shard_prepare() has kept waiting may come; its client may be gone. */
    void (*prepared)(void *context, uint64_t client);
    struct exec_host exec;   /* changed, flushed, local: context is the same */
    void (*status)(void *context, const struct shard_mail *status); /* leader, role, term changed */
    void (*admin_done)(void *context, struct admin *admin);
    void (*stopped)(void *context);
    void (*relayed)(void *context, uint64_t node, enum relay_kind kind, struct bytes bytes);
                             /* or NULL */
};

struct shard_options {
    uint64_t self, boot;
    uint8_t hash_key[16];          /* log_identity.hash_key */
    struct state_store *store;
    size_t cache_bytes;
    struct mailbox *inbox;         /* struct shard_mail */
    struct mailbox *outbox;        /* struct consensus_mail: the consensus half's */
    struct clock_port clock;
    uint64_t (*thread_sleeps)(void); /* as clock_thread_sleeps(); NULL: no thread ever does */
    struct workers_port workers;
    const struct shard_host *host;
    void *context;
    uint64_t quorum_wait_ms;       /* default 5000 */
    uint64_t flush_log_bytes, flush_interval_ms; /* 256 MiB, 60 s */
    struct disk *disk;             /* looked at before a flush when disk_reserve > 0 (§6.4) */
    const char *dir;
    uint64_t disk_reserve;
    uint64_t digest_every;         /* entries from one digest to compare to the next; 0 = 4096 */
    uint64_t seed;
    const struct lease *lease; /* NULL: every read asks (lease.h) */
    uint32_t level_max;        /* as machine_options */
    uint64_t long_read_rows;   /* for tests; 0: LONG_READ_ROWS */
    bool always_fetch;         /* for tests: rows are read by workers, however fast the store is */
};

/* Opens keyspace and machine on the state store. */
enum status shard_open(const struct shard_options *options, struct shard **shard, struct error *e);
/* Answers nobody any more and does not look at slots; the workers have ended before. What was not
 * flushed is applied again from the log after the next start. */
void shard_close(struct shard *s);

/* --- requests --------------------------------------------------------------------------------- */

/* The request's bytes are copied. false: no room (bounded bytes in flight, §3.1 step 12): do not
 * read this client until shard_has_room(). The reply is made during some later turn, or never if
 * forgotten. A request that cannot be executed is answered -CLUSTERDOWN or -UNCERTAIN.
 * A read that rides (REQUEST_READ, §3.10) is given to shard_write. slot NULL: nobody waits. */
bool shard_write(struct shard *s, const struct request *request, struct reply_slot *slot);
/* Asked once before a client's shard_write(). true: the write needs the disk, and is to
 * come after host->prepared; so are all later requests of its connection. */
struct write_source {
    uint64_t client;               /* not 0 */
    const struct command *command; /* NULL: the request is no single one */
    uint32_t pipelined;            /* writes before it, since its connection had none in flight */
};
bool shard_prepare(struct shard *s, const struct request *request, const struct write_source *by);
/* A request of the node itself that no client could repeat: it is taken also without room. */
void shard_write_own(struct shard *s, const struct request *request);
/* A command with CMD_READ, or an EXEC without watches of such alone, or a script (read_moves).
 * stale: of the local state. */
bool shard_read(struct shard *s, const struct request *request, struct reply_slot *slot,
                bool stale);
bool shard_has_room(const struct shard *s);      /* for shard_write() */
bool shard_has_read_room(const struct shard *s); /* for shard_read() */
/* So many reads of this connection wait, for the disk or behind a long one, that further ones would
 * only take the room of others. Ask again when one is answered. */
bool shard_reads_pile_up(struct shard *s, const void *owner);
/* While it holds, reads that are long or whose replies exceed SHARD_SMALL_REPLY wait with their
 * connections, if they can, and without a timeout. May be called during a turn. */
#define SHARD_SMALL_REPLY ((size_t)64 << 10)
void shard_hold_large_reads(struct shard *s, bool holds);
/* The same of the replies of long reads that cannot wait, and so have taken effect. */
void shard_hold_late_replies(struct shard *s, bool holds);
/* Which batch shard_read() adds to: what is asked of the leader for one of its reads, and has come
 * before the number changes, holds for all. Never 0. */
uint64_t shard_read_batch(const struct shard *s);
/* One more client waits for a read of that batch. It counts among those whom rounds wait for. */
void shard_share_read(struct shard *s, const void *owner);
/* What this node has applied is all that was acknowledged anywhere before now, and needs nobody's
 * word for it (lease.h). */
bool shard_is_current(const struct shard *s);

/* A script or function that was given to a worker; good until the next turn. */
struct shard_script {
    const struct exec *exec; /* its command and arguments */
    const void *owner;
    uint64_t since_us;
    bool is_logged; /* the host's */
};
/* The one that came next after before, NULL for the oldest. NULL: there is no more. */
struct shard_script *shard_next_script(struct shard *s, struct shard_script *before);
void shard_kill_script(struct shard_script *script);

/* For what the host reads from shard_keyspace() itself: the named rows of this read are brought
 * into memory. A turn follows when they have come. */
void shard_fetch(struct shard *s, const struct request *request);
bool shard_is_fetching(const struct shard *s);
bool shard_walks_sleep(const struct shard *s); /* on the disk, of late */
/* How many of the rows that it names memory lacks; UINT32_MAX: it may come to any number. */
uint32_t shard_missing_rows(struct shard *s, const struct command *command,
                            const struct request *request);

/* Whether more requests are taken. Where room does not come for quorum-wait-ms, nobody is kept
 * waiting for it: requests are to be refused, which were not executed then. */
enum shard_room {
    ROOM_NOW,
    ROOM_LATER,     /* soon, as far as anybody knows: writers are not read meanwhile */
    ROOM_NO_QUORUM, /* nothing of what is in flight gets done */
    ROOM_NO_FLUSH,  /* the cache is full of changes, and the disk does not take them */
    ROOM_BEHIND,    /* the node is behind, and would not come to a write in time (backlog.c) */
};
enum shard_room shard_room(const struct shard *s);

/* The client is gone: its reply has no reader. What was sent to the log still happens. */
void shard_forget(struct shard *s, struct reply_slot *slot);

/* Ends the wait of a read (XREAD) as if its time were over, or with an error, in the next turn.
 * false: slot waits in the log's state, and can only be unblocked there (REQ_UNBLOCK). */
bool shard_unblock_read(struct shard *s, struct reply_slot *slot, bool with_error);

/* To consensus, back through admin_done. false: mailbox full. */
bool shard_admin(struct shard *s, struct admin *admin);
/* Hand over leadership if ours; then host->stopped. */
void shard_stop(struct shard *s);

/* --- to other nodes --------------------------------------------------------------------------- */

/* To the data half of node to, of all that are connected when 0; at most once, and not before it
 * has applied what we have by now. false: no room, nothing is sent. Bytes of one call stay together
 * and are at most SHARD_RELAY_MAX. */
#define SHARD_RELAY_MAX (((size_t)4 << 20) - 1)
bool shard_relay(struct shard *s, uint64_t to, struct bytes bytes);
/* Whether anybody is connected. */
bool shard_relays(const struct shard *s);
bool shard_relays_to(const struct shard *s, uint64_t node);

/* --- turn ------------------------------------------------------------------------------------- */

/* Mails, timers, seal and mail batches, apply (bounded), reads, flush bookkeeping, graveyard.
 * Returns when the next turn is due at the latest, in boot_us (0: at once, there is more to do). */
uint64_t shard_turn(struct shard *s);
/* Instead of waiting for the log: reads some rows that the batch in flight will need. true: it has
 * done so; look for what has come, and call again. Only the time of replies depends on it. */
bool shard_use_wait(struct shard *s);
/* How long nothing that may come is worth a wake: clients that were answered together come back one
 * by one, and to be woken by each costs them and this node more than to look again when those that
 * are missing should be there. 0: wait as ever. */
uint64_t shard_nap_us(const struct shard *s);
/* Until when (boot_us) a few more writes are not worth a wake: they would wait for the batch in
 * flight, whose end comes by mail, usually sooner. 0: they are. */
uint64_t shard_round_end_us(const struct shard *s);

/* Some times a second. wants_help: the loop is busy, and other processors are free. If many rows
 * come from files, readers then bring them even from the system's memory. That takes more processor
 * time in all, but about half as much of the loop's. */
void shard_note_load(struct shard *s, bool wants_help);

/* Whether clients of this node want to hear at once of what others write, beside those that are
 * blocked: who subscribed, who tracks keys. */
void shard_listen(struct shard *s, bool listens);
/* Whether requests are given up at once while there is no leader, as on a node that was removed. */
void shard_set_impatient(struct shard *s, bool is_impatient);

/* Whether somebody here waits for what is to be applied. While not, entries may come later and
 * several at once (mailbox_doze). */
bool shard_is_awaited(const struct shard *s);

/* Starts a flush of the row cache if none runs; true when nothing is dirty any more. While
 * flush_failed, none is started. */
bool shard_flush(struct shard *s);
/* Another cache_bytes, from the next turn on; a smaller one as flushes allow. */
void shard_resize_cache(struct shard *s, size_t bytes);
/* The same at the end of this iteration: for a caller that may run within an entry. */
void shard_want_flush(struct shard *s);

/* The free space below which the store's compactions are held, where so many bytes of it live. */
uint64_t shard_compaction_room(uint64_t disk_reserve, uint64_t live_bytes);

/* --- for INFO and the like -------------------------------------------------------------------- */

#define SHARD_LOADING_TEXT "LOADING Redis is loading the dataset in memory"
#define SHARD_BEHIND_TEXT "LOADING this node is behind the others, not executed: use another node"

struct shard_status {
    uint64_t applied_index, applied_term, clock_ms, durable_applied, digest;
    uint64_t leader, term;
    uint8_t role;
    enum shard_room room;
    uint8_t space, space_own; /* enum space_level: what is refused, and by our own disk alone */
    uint8_t space_leader;     /* of a follower: what the leader refuses */
    uint8_t service; /* enum service */
    uint32_t level;  /* feature level, as applied */
    uint32_t voters; /* of the configuration in force */
    bool is_alone;   /* there is no other voter */
    bool is_behind;  /* reads are refused (backlog.c) */
    bool is_stalled; /* a request's time was over, and none was done since */
    bool is_relay_jammed; /* a link is slower than what is published here (relay_peers.c) */
    uint64_t ended_in; /* the entry in which the last start ended, until it is ready; 0 = none */
    bool ready; /* what the first leader it knew had committed at contact is applied */
    uint64_t requests_in_flight, bytes_in_flight;
    uint64_t batches, batched_requests, resumptions, made_bytes, reads, read_rounds, duplicates;
    uint64_t long_reads, long_reads_running; /* given to workers; of those, not back yet */
    uint64_t flushes, last_flush_ms, installs;
    bool flush_running;
    bool flush_failed; /* for want of space, a moment ago */
};
void shard_status(const struct shard *s, struct shard_status *status);
/* Of the batch of ours that is being applied, in boot_us. false: none is. */
struct shard_times {
    uint64_t since_us; /* its first request was here */
    uint64_t mailed_us, committed_us;
    uint64_t index;
};
bool shard_times(const struct shard *s, struct shard_times *times);
/* Of this node's own batches; to look at, by any thread. */
const struct histogram *shard_phase(const struct shard *s, enum phase phase);
uint64_t shard_take_phase_us(struct shard *s, enum phase phase); /* the worst since asked last */
/* How long the longest of the entries took to apply that deleted what is due, since last asked. */
uint64_t shard_take_expiry_us(struct shard *s);
/* Of a life of this node that has proposed under a boot number not below ours; 0 = none is known.
 * Then this one's proposals are taken for old: start anew, behind log_store_outlive(). */
uint64_t shard_later_boot(const struct shard *s);
struct keyspace *shard_keyspace(struct shard *s); /* read only, by the data loop, between turns */
struct machine *shard_machine(struct shard *s);

#endif
