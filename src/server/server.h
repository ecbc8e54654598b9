/* server.h -- one node as a process: its two halves, their mailboxes and threads, the clients.
 *
 *   data half                                    consensus half (who turns them: run.h)
 *     listeners, clients, sessions                 peer channel
 *     dispatch -> shard_write / shard_read         consensus_turn
 *     shard_turn -> replies                        log writer, workers
 *
 * struct server belongs to the data half, struct consensus to the other (node.h). They meet only at
 * the mailboxes and the lease. */

#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "base/arena.h"
#include "base/queue.h"
#include "command/settings.h"
#include "node/consensus.h"
#include "node/shard.h"
#include "server/census.h"
#include "server/client_memory.h"
#include "server/acl.h"
#include "server/command_log.h"
#include "server/complaints.h"
#include "server/config.h"
#include "server/conn.h"
#include "server/descriptors.h"
#include "server/follow.h"
#include "server/forecast.h"
#include "server/guesses.h"
#include "server/hot_keys.h"
#include "server/http_book.h"
#include "server/intake.h"
#include "server/outlet.h"
#include "server/key_changes.h"
#include "server/latency.h"
#include "server/lines.h"
#include "server/litter.h"
#include "server/migrate.h"
#include "server/pubsub.h"
#include "server/run.h"
#include "server/script_trail.h"
#include "server/service.h"
#include "server/shed.h"
#include "server/stats.h"
#include "server/tracking.h"

#define HOLDS_MAX CONN_REQUESTS_PER_TURN
#define CUT_OFF_US 1000000 /* without a leader: longer than a failover, which clients sit out */
#define CONNS_BY_ID 4096 /* chains of connections with ids that leave the same rest */

struct certificates;
struct feed_value;
struct io_threads;
struct tls_reload;
struct loop;
struct listener;
struct miss_watch;
struct node;

/* A read that was parsed in this turn and not submitted yet (dispatch.c). */
struct hold {
    struct request request;
    struct slot *slot;
};

/* What admin makes of it, handed in by main: server does not know admin. */
struct server_info {
    void (*text)(struct server *s, const struct bytes *sections, uint32_t count, struct buf *to);
    bool (*wants_raft)(const struct bytes *sections, uint32_t count);
    void (*raft)(struct server *s, struct buf *to);
    void (*doctor)(struct server *s, struct buf *to);
};

/* One that lives beside the data loop, on a thread of its own, and calls on it through a mailbox
 * (admin/http.h). */
struct server_guest {
    void *context;
    void (*turn)(struct server *s, void *context); /* in every turn */
    bool (*sleep)(void *context);                  /* as node_sleep(), node_awake() */
    void (*awake)(void *context);
};

#define CLIENT_QUESTIONS_MAX 64

enum pause { PAUSE_NONE, PAUSE_WRITES, PAUSE_ALL };

struct server {
    struct config config;
    struct server_info info;
    struct server_guest guest;   /* .turn NULL: none */
    struct descriptors descriptors;
    struct loop *loop;           /* the data loop's */
    struct run run;
    struct node *node;           /* stores, threads, mailboxes, the consensus loop (node.c) */
    struct listener *listener;
    struct io_threads *io;
    struct io_load {             /* of the data loop */
        uint64_t cpu_us, looked_us; /* as of the last look */
        uint64_t percent; /* of a processor, since the look before */
        bool is_high;            /* connections that have something to do move to I/O threads */
    } io_load;
    struct certificates *certificates; /* NULL: nothing here speaks TLS */
    struct tls_reload *tls_reload;
    struct shard *shard;         /* NULL until this node has been introduced to a cluster */
    const struct settings *settings;
    struct settings defaults;    /* while there is no shard */
    const struct acl *acl;       /* the users, as of this turn */
    struct acl *first_acl;       /* while there is no shard */
    uint64_t acl_version;        /* for which connections were looked at */
    uint64_t acl_silenced_version; /* the same of server_acl_silence() */
    struct acl_log acl_log;
    struct guesses guesses;
    struct shard_status status;  /* as of this turn */
    struct consensus_status consensus; /* as last told (pending.c); asked for every second */
    uint64_t consensus_due_us;   /* when it is asked for next; UINT64_MAX: the answer is awaited */

    uint64_t now_ms, now_us;     /* of this turn: wall, boot */
    uint64_t started_ms, started_us;
    uint64_t next_cron_us;
    uint64_t led_us;             /* when it last knew of a leader, or started */
    struct shed shed;
    struct service_link service;
    struct follower follower;    /* of another server, while the cluster follows one */
    struct mover movers[MOVERS_MAX];
    char run_id[41];
    char shared_id[41];          /* server_shared_id(), as of the last cron */

    struct queue conns, ready, outgoing, dead;
    struct queue leaving; /* reaped but for their subscriptions */
    size_t ended_subscriptions; /* by conn_close(), in this turn */
    struct queue lines[LINE_COUNT];
    struct intake intake;
    struct client_memory client_memory;
    struct census census;
    struct process_memory { /* memory.c: as in struct memory_figures, and as old as the census */
        uint64_t used, resident, active, held, good_until_us;
    } process_memory;
    uint64_t unsent_bytes;       /* memory of all connections' replies (outlet.h) */
    struct outlet_pace outlet_pace;
    struct forecast forecast;
    struct conn *conns_by_id[CONNS_BY_ID];
    uint64_t conn_count;
    uint32_t next_conn; /* the lower half of a client id; it wraps */
    struct slot *free_slots;
    size_t free_slot_count;
    uint8_t *read_buffer;        /* CONN_READ_SIZE */
    struct buf discard;          /* replies that nobody reads */
    struct arena arena;          /* of the turn */
    struct hold holds[HOLDS_MAX];
    size_t hold_count;

    struct pubsub pubsub;
    struct http_book http_book;
    struct tracking tracking;
    struct litter litter;
    struct slot *running;        /* of the local command that runs; NULL inside an entry */
    struct queue pendings;
    uint64_t pendings_due_us; /* before that none needs a look; 0 after any change of them */
    struct queue feeds;          /* of replicas of Redis (feed.h) */
    struct feed_value *feed_values; /* a list of those that feeds share (feed.c) */
    struct queue confirms;       /* struct confirm_read */
    bool confirm_failed;         /* the last one that was answered */
    uint64_t last_token;         /* of what another node was asked (client_ask.c) */
    struct client_questions {    /* of other nodes, about commands that are on their way */
        struct client_question { uint64_t node, token, id; uint8_t deed; } of[CLIENT_QUESTIONS_MAX];
        size_t count;
    } questions;
    struct stats stats;
    struct change_counts changes;
    struct saving saving;
    struct sentinel {     /* sentinel.c: the leader that was told last, and where it is */
        uint64_t leader;
        char host[256];   /* "": none was told yet */
        uint16_t ports[2]; /* without TLS, with it */
        bool has_led_alone; /* this node, before it knew its host */
        uint64_t ask_again_us; /* the leader was no connected member */
        struct pubsub pubsub;  /* sentinel_open.h; other nodes are told nothing of it */
    } sentinel;
    struct key_changes key_changes;
    struct commands_info *commands;
    struct slowlog command_logs[COMMAND_LOGS];
    struct command_log_limits log_limits;
    struct hot_keys hot_keys;
    uint32_t hot_count;          /* HOTKEYS: so many are told, */
    struct hot_totals hot_begun, hot_ended; /* of the time between the two */
    bool hot_is_running;                    /* hot_ended is not final */
    struct latency latency;
    uint64_t slow_ticks;         /* a command that takes as long is looked at: slow log, latency */
    uint64_t script_begun;       /* ticks: where a script that runs now began */
    struct busy {                /* script NULL: none */
        const struct exec *script; /* that takes long, in the middle of a turn of the shard */
        struct conn *caller;     /* waits for it; left alone meanwhile */
        bool may_end, kill;
        uint64_t look_us;
    } busy;
    uint64_t part_begun;         /* ticks: where the running EXEC's next command begins, */
    uint32_t part_errors;        /* the error replies before it, */
    uint32_t part_errors_counted; /* of these, as in struct reply */
    size_t part_from;            /* and where its reply begins */
    struct script_trail script_trail;
    bool is_in_read;               /* a read runs, which may yet be dropped: */
    struct buf part_counts;        /* the commands of its transaction (account.c), */
    struct buf misses;             /* and its misses (events.h): db:4 size:4 key, for each */
    struct miss_watch *miss_watch; /* of the command that runs (events.c); NULL: none */
    struct queue monitors; /* struct conn */
    struct complaints tls_strangers; /* on the port without TLS */

    enum pause pause;
    uint64_t pause_until_us;
    uint64_t founding_late_us;   /* when the log is told what a new cluster waits for */
    bool has_pidfile;            /* of its own: a second start must leave that of the first */
    bool is_ready;               /* serves data; else -LOADING */
    bool initial_sent;           /* the file's replicated settings were proposed */
    bool wants_restart; /* once it has run: start the process anew */
    bool is_shut_out;   /* once it has run: it ended because of node_is_shut_out() */
    bool is_stopping, has_stopped;
};

/* run_id and master_replid, one for all nodes: clients behind a balancer would take another one for
 * another server. */
#define SHARED_ID_SIZE 41
void server_shared_id(const struct server *s, char id[static SHARED_ID_SIZE]);

/* What follows from settings that were changed, and from the clocks' rates. */
void server_settings_changed(struct server *s);

/* Something took so long: a sample, if that is as much as latency-monitor-threshold. */
void server_note_latency(struct server *s, enum latency_event event, uint64_t took_us);

/* Memory alone; config is set by the caller. */
void server_init(struct server *s);
void server_clear(struct server *s);

/* Opens directory, stores, node and ports. Everything that can be wrong with the world is told in
 * *e. */
enum status server_open(struct server *s, struct error *e);
/* Until SIGTERM, SIGINT, SHUTDOWN; or for ever. */
void server_run(struct server *s);
void server_close(struct server *s);

/* Ask for a clean end: leadership handed over, state flushed. */
void server_stop(struct server *s);

/* One turn of the data loop; when the next is due (boot_us; 0 = at once). */
uint64_t server_turn(struct server *s);

struct memory_figures {
    uint64_t used, resident, peak;        /* bytes of the process */
    uint64_t active, held;                /* of the allocator's pages: in use, all */
    uint64_t clients, replicas;     /* bytes of connections */
    uint64_t cache, dirty;          /* bytes of rows cached, of those not flushed */
    uint64_t windows;               /* bytes, beside those of the cache */
    uint64_t dataset;               /* logical bytes of all keys */
    uint64_t keys, hits, misses;          /* hits and misses of the row cache */
    uint64_t passed;                      /* deleted rows that its walks came over */
    struct key_lookups lookups;
    uint64_t expired_fields, waited_keys;
    uint64_t buried, purged;              /* deleted objects whose rows are still there; are gone */
};
void server_memory(struct server *s, struct memory_figures *memory);
/* From cache on; those before stay 0. It asks neither allocator nor kernel nor each client. */
void server_data_figures(struct server *s, struct memory_figures *memory);
uint64_t server_memory_limit(void); /* that the process can have at most */
/* That the settings allow it with one request under way. */
uint64_t server_memory_needed(struct server *s);
/* Large pages for what the calling thread, which has the rows, allocates from now on; or small ones
 * for the whole process, whatever the system does by itself (Redis's disable-thp). */
void server_choose_pages(bool are_small);
void server_return_large_blocks(void); /* to the system as soon as they are freed, from now on */
void server_malloc_stats(struct buf *text); /* the allocator's own report */
void server_purge_memory(void); /* the allocator gives back to the system what it does not use */
void server_memory_after(enum worker worker); /* one of its jobs: the same, where it is worth it */
struct database_figures {
    uint64_t keys, expires, timed; /* timed: hashes whose fields expire */
    uint64_t mean_ttl_ms;
};
/* false: there is no database n. */
bool server_database(struct server *s, uint32_t n, struct database_figures *db);

/* The shard's host (route.c). */
extern const struct shard_host server_shard_host;

/* --- local_script.c --------------------------------------------------------------------------- */

/* The script x is running, in the middle of a turn of the shard: looks at the sockets when that
 * takes long. true: somebody wants its end (may_end: it may be ended). */
bool server_poll_script(struct server *s, const struct exec *x, bool may_end);
/* It has ended. */
void server_end_script(struct server *s);
/* From time to time: logs those that take long in a worker. */
void server_look_at_scripts(struct server *s);

/* The version of Redis whose data commands are all there at the cluster's feature level. Clients
 * choose their commands by it. */
static inline const char *server_redis_version(const struct server *s)
{
    return s->status.level >= FEATURE_LEVEL_REDIS_8 ? "8.8.0" : "7.0.15";
}

#endif
