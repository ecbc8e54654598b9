/* conn.h -- a client's connection: bytes in, replies out in the order of the requests.
 *
 *   socket -> in -> resp_reader -> dispatch -> [slot][slot][slot] -> out -> socket
 *                                               head: replies go straight into out;
 *                                               behind it they wait in their slot
 *
 * A handler of an event only notes that the socket is ready; conns_turn() does the work: one read
 * and one write per connection and turn. What arrives whole is parsed where it was read (a buffer
 * of the server), so that an idle connection owns no memory but this struct.
 *
 * Invariants:
 *   1. Replies leave in the order of their requests, whoever completes first.
 *   2. A request is consumed from in only when dispatch has taken it.
 *   3. Requests in flight, bytes unsent and bytes unparsed are bounded; beyond, nothing is read. */

#ifndef SERVER_CONN_H
#define SERVER_CONN_H

#include <event2/event_struct.h>
#include "base/buf.h"
#include "base/queue.h"
#include "node/shard.h"
#include "resp/resp_read.h"
#include "runtime/stream.h"
#include "server/confirm.h"
#include "server/forecast.h"
#include "server/io_threads.h"
#include "server/pubsub.h"
#include "server/session.h"
#include "server/shared_output.h"
#include "server/tracking.h"
#include "server/write_window.h"

#define CONN_SLOTS_MAX 1024                   /* requests in flight of one connection */
#define CONN_REQUESTS_PER_TURN 1024           /* of one connection: others have their turn, too */
#define CONN_RIDES_MAX (3 * CONN_SLOTS_MAX)   /* reads in the log behind its last write */
#define CONN_UNSENT_MAX ((size_t)256 << 20)   /* bytes: no more requests are taken while above */
/* Bytes of one read: with more, clients that stop in the middle of a request hold too much. */
#define CONN_READ_SIZE ((size_t)64 * 1024)
#define CONN_TRUST ((size_t)4 << 20)          /* a request of so much gets its room at once */

struct command_info;
struct feed;
struct io_rest;
struct pending;
struct rdb_transfer;
struct server;
struct steps;

enum slot_kind {
    SLOT_COMMAND, /* its reply is the command's */
    SLOT_WATCH,   /* a read that only confirms; then the stamps are taken */
    SLOT_SETTING, /* CONFIG SET: local part to be assigned when the log has taken the other */
    SLOT_CERTIFICATE,  /* a login by certificate: no request, no reply; a read that only confirms */
    SLOT_GET_SETTINGS, /* CONFIG GET of replicated ones: a read that only confirms */
};
enum judged { JUDGED_NOT, JUDGED_ASKED, JUDGED_SURE, JUDGED_UNSURE }; /* judge.h */
enum preparing { PREPARING_NOT, PREPARING_WAITS, PREPARING_DONE };      /* shard_prepare() */
enum slot_flight { FLIGHT_NONE, FLIGHT_READ, FLIGHT_WRITE };

/* The place of one reply. */
struct slot {
    struct reply_slot shard; /* first: the shard hands it back */
    struct conn *conn;
    struct slot *next, *prev;
    struct command_info *info;
    struct pending *pending; /* what a local command waits for; NULL = nothing */
    struct buf reply;        /* while not at the head */
    struct buf pushes;       /* that follow its reply */
    struct buf words;        /* of the request, shortened: for the slow log */
    uint64_t begun;          /* ticks */
    size_t request_bytes;
    size_t parked_bytes;     /* of reply, as counted in its connection */
    struct reply_forecast forecast;
    size_t reply_from;       /* where its reply begins in slot_out() */
    uint8_t kind, flight, protocol;
    bool is_done, is_silent;
    bool is_late;            /* slot_make_late() */
    bool is_postponed;       /* it runs when it is the first (postponed.h) */
    bool caching;            /* CLIENT CACHING was said just before it */
};

/* Requests are taken in CONN_OPEN alone.
 *
 *   from           to       when
 *   OPEN           ALONE    a barrier is in flight                          dispatch_alone()
 *   ALONE          OPEN     it was answered                                 slot_complete()
 *   OPEN, ALONE    CLOSING  QUIT, a protocol error, the end of its input    conn_finish()
 *   any            CLOSED   all was sent, or it broke; freed in this turn   conn_close() */
enum conn_state { CONN_OPEN, CONN_ALONE, CONN_CLOSING, CONN_CLOSED };

#define CONN_ADDRESS_MAX 112 /* the longest path of a unixsocket, and ":0" */

struct conn {
    struct server *server;
    struct queue_node node;       /* all connections */
    struct queue_node ready_node; /* those with something to do in this turn */
    struct queue_node out_node;   /* those with something to send */
    struct queue_node line_node;  /* those that wait for room (lines.h), */
    struct queue *line;           /* in this one; NULL: in none */
    struct queue_node monitor_node; /* while is_monitor */
    struct queue_node intake_node; /* those with much unparsed (intake.h) */
    size_t intake_bytes;          /* as counted there */
    size_t unsent_bytes;          /* out's memory and parked_bytes, as counted in outlet.h */
    size_t paced_out_bytes;       /* its part of outlet_pace.out_bytes */
    size_t awaited_bytes;         /* of its backlog, which large reads wait for, */
    uint64_t awaited_in_hold;     /* while outlet_pace.holds is this */
    size_t counted_bytes;         /* conn_memory(), as counted in client_memory.h */
    uint64_t sent_us;             /* when some of them went, or there were none */
    struct stream stream;
    struct event read_event, write_event;
    struct event close_event; /* while blocked, when little is read */
    uint64_t id;
    char address[CONN_ADDRESS_MAX], local_address[CONN_ADDRESS_MAX];

    struct buf in, out;
    struct shared_output shared; /* large texts within out */
    struct slot *replying; /* was begun and is not complete; NULL: none */
    struct slot *pushed;   /* the last one that has pushes; NULL: none */
    struct buf postponed; /* the requests of such slots, encoded, oldest first */
    struct resp_reader reader;
    size_t missing; /* bytes of in without which there is no point in parsing */
    size_t request_bytes; /* of the request that is being dispatched, which may not be in in */
    struct slot *first, *last;
    size_t parked_bytes; /* replies and pushes in slots, behind one that is not answered */
    uint32_t slot_count, reads_in_flight, writes_in_flight;
    uint32_t rides;       /* dispatch_ride(): since its last write */
    struct slot *blocked; /* the one that waits for others (BLPOP, WAIT ...), alone; NULL: none */

    struct conn *next_of_id; /* in server.conns_by_id */
    struct session session;
    struct subscriber subscriber;
    struct tracker tracker;
    struct buf settings;        /* CONFIG SET under way: its local part; GET: its patterns */
    struct buf watching;        /* keys of the WATCH under way, le32 size and bytes each */
    struct confirm confirm;     /* judge.c */
    size_t judged_bytes;        /* of input, for which judged holds */
    enum judged judged;
    enum preparing preparing;   /* of its next request */
    uint32_t pipelined_writes;  /* as in struct write_source */
    struct write_window write_window;
    struct command_info *last_command;
    uint64_t created_ms, active_ms;   /* wall */
    uint64_t bytes_in, bytes_out, commands; /* since it came */
    size_t returned_bytes;            /* of out: a link gave them back, and they are counted */
    uint64_t reads, pipelines, pipelined;   /* those with requests, and how many these were */
    uint64_t soft_limit_since_us;     /* 0 = below */
    uint64_t stays_until_us;          /* it moves to no I/O thread before */
    struct io_work io_work;
    uint64_t redirected_us;           /* when it was last told MOVED (shed.h) */
    bool delays_stop;                 /* the late reply of a write may be unsent */
    bool lost_reply;                  /* one was larger than conn_output_max() */
    bool lost_push;                   /* one had no room: nothing more is sent, and it is closed */

    struct rdb_transfer *transfer; /* a file that follows out (rdb_transfer.h); NULL: none */
    struct feed *feed; /* it is a replica of Redis (feed.h); NULL: it is not */
    struct steps *steps; /* its write is followed (steps.h); NULL: it is not */

    enum conn_state state;
    bool is_readable, reads_enabled, writes_enabled;
    bool is_ready, has_output, is_large; /* is in the queue of that name */
    bool waits;                 /* a request stays unparsed until slots drain, or room comes */
    bool is_silenced;           /* server_acl_silence(): it is to be closed */
    bool was_authenticated;     /* before a RESET: its replies from then may still be unsent */
    bool is_monitor;
    bool is_follower;           /* the reader of the server that the cluster follows (follow.h) */
    bool is_mover;              /* moves keys for MIGRATE (migrate.h) */
    bool is_local;              /* over the loopback interface */
    bool is_unix;               /* over unixsocket */
    bool on_sentinel_port;
    bool is_sentinel;           /* and that port is open (sentinel_open.h) */
    bool is_paused;             /* waits for the end of CLIENT PAUSE */
    bool has_ended;             /* its client sends nothing more */
    bool has_hung_up;           /* the same, seen while blocked, with bytes unread perhaps */
    bool is_unwatched;          /* the kernel had no room to watch its socket */
};

/* --- connections ------------------------------------------------------------------------------ */

/* fd is nonblocking; the connection owns it from now on. */
struct conn *conn_new(struct server *s, int fd);
/* The same, with the stream over it. */
struct conn *conn_new_stream(struct server *s, const struct stream *stream);
/* Forgets what is in flight, closes; freed by conns_reap(). No harm when done twice. */
void conn_close(struct conn *c, const char *why);
void conns_close(struct server *s); /* all of them, at the end */
/* No more requests; closes when all replies are sent. */
void conn_finish(struct conn *c);
/* Its socket is broken. Writes in flight go on, so it stays for the messages between them. */
void conn_lose(struct conn *c);
/* It has something to do: bytes unparsed that may go on. */
void conn_make_ready(struct conn *c);
/* Bytes that are no reply (MONITOR, messages, invalidations): at once, or behind the reply that is
 * being made for it. */
void conn_push(struct conn *c, struct bytes bytes);
/* The same for head and then text. */
void conn_push_shared(struct conn *c, struct bytes head, struct shared_text *text);
void conn_forget_listening(struct conn *c); /* subscriptions, tracking, MONITOR */
/* Whose output-buffer limit is its; what CLIENT LIST calls its type. */
enum client_class conn_class(const struct conn *c);
bool conn_may_take_requests(const struct conn *c);
void conn_go_on(struct conn *c); /* if it has stopped taking them, and may again */
struct conn *conn_by_id(struct server *s, uint64_t id);

/* The turn: reads and parses those that are ready. True = some have more to do at once. */
bool conns_turn(struct server *s);
/* The end of the turn: sends what there is, closes what is over its limits, frees the dead. */
void conns_flush(struct server *s);
void conns_reap(struct server *s);
/* Ends some of the subscriptions that dead ones still have. false: there were none. */
bool conns_leave(struct server *s);
/* Ten times a second: idle ones, limits that last, memory. */
void conns_cron(struct server *s);
/* All that wait try again, as when a pause has ended. */
void conns_resume(struct server *s);

/* --- conn_output.c ---------------------------------------------------------------------------- */

/* Bytes that wait for its socket alone. */
static inline size_t conn_sendable_bytes(const struct conn *c)
{
    return c->out.size + c->shared.unsent_bytes;
}

/* And those that wait for an earlier reply. */
static inline size_t conn_unsent_bytes(const struct conn *c)
{
    return conn_sendable_bytes(c) + c->parked_bytes;
}

void conn_note_output(struct conn *c);  /* something was appended to out */
size_t conn_output_max(const struct conn *c); /* bytes of replies that may be unsent */
/* false: a push of this size is to be dropped; the connection is closed at the end of the turn. */
bool conn_admit_push(struct conn *c, size_t size);
void conn_check_output(struct conn *c); /* it may be closed for what it does not take */
bool conn_delays_stop(const struct conn *c); /* the late reply of a write is still unsent */
/* A reply was made: if it is the last that the client waits for, and no output is older, it is sent
 * now instead of at the end of the turn. Closes nothing. */
void conn_answer(struct conn *c);
/* A reply has added so many bytes to out. With each 64 KiB what the socket takes is sent now, so
 * that the replies of a turn do not pile up in memory. Not under a limit that the operator has set:
 * that holds for all replies of a turn together, as in Redis. Closes nothing. */
void conn_send_early(struct conn *c, size_t added);
/* Between two replies: each connection sends what its socket takes. Closes nothing. */
void conns_send_early(struct server *s);

/* --- conn_socket.c ---------------------------------------------------------------------------- */

void conn_socket_open(struct conn *c);  /* its stream is there */
void conn_socket_close(struct conn *c); /* and the stream */
/* Moves it to an I/O thread, or back, if it is in the wrong place. */
void conn_socket_place(struct conn *c);
/* After a push: with much unsent it leaves its I/O thread. */
void conn_socket_pushed(struct conn *c);
/* Of each: whether the connection wants to hear of it. */
void conn_watch_input(struct conn *c, bool wanted);
void conn_watch_room(struct conn *c, bool wanted); /* for output, after each write that had none */
void conn_watch_end(struct conn *c, bool wanted);
/* Asked of those alone that are not read: blocked with much input behind, or at its end. */
bool conn_socket_has_failed(const struct conn *c);
/* What it waits for has come, and the next turn will hear of it. Asked before a client is closed
 * for doing nothing: it may be the data loop that stood still. */
bool conn_socket_has_input(const struct conn *c);
bool conn_socket_has_room(const struct conn *c);
/* Ten times a second: whether connections belong at I/O threads. */
void conns_look_at_load(struct server *s);
/* From an I/O thread: io_tell of io_threads.h. */
void conn_socket_hear(void *conn, unsigned news, const struct io_rest *rest);

/* --- reply_queue.c ---------------------------------------------------------------------------- */

/* The place of the next reply, at the end of the queue. */
struct slot *slot_push(struct conn *c, struct command_info *info);
/* Takes the last one back: its request was not dispatched after all. */
void slot_pop(struct slot *slot);
/* Its reply is about to be made: pushes to its connection wait for the end. */
void slot_begin(struct slot *slot);
/* Where its reply is to be written. */
struct buf *slot_out(struct slot *slot);
/* Its request waits for what others do: no more is taken, but its client's end is noticed. Until it
 * completes, or the connection closes. Again for a slot that waits already: nothing. */
void slot_block(struct slot *slot);
/* It waits for others no more: it is on its way, as before slot_block(). */
void slot_wake(struct slot *slot);
/* It has read, and its reply comes later. No more of its connection goes into the log meanwhile. */
void slot_make_late(struct slot *slot);
/* Bytes that its connection has not sent, outside of slot_out(). */
size_t slot_unsent_beside(const struct slot *slot);
/* A push goes behind all earlier pushes; and behind the reply that is being made, or else behind
 * all that were made, an invalidation also behind those that are late. */
void slots_add_push(struct conn *c, struct bytes bytes);
bool slots_hold_push(const struct conn *c); /* one that came now would wait in a slot */
/* No reply of c is being made. One that was begun may wait for long: pushes pass it. */
void slots_release_pushes(struct conn *c);
/* The reply is there: it, and those behind it that waited, go on to out. */
void slot_complete(struct slot *slot);
/* Drops all its slots: what is in flight gets no reply. */
void slots_forget(struct conn *c);
void slots_free(struct server *s); /* the pool */

#endif
