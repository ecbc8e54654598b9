/* peer_internal.h -- what the files of the peer channel share: peer.c (connections, listener),
 * peer_handshake.c, peer_link.c (whom to dial, and when), peer_rival.c and peer_tls.c. */

#ifndef RUNTIME_PEER_INTERNAL_H
#define RUNTIME_PEER_INTERNAL_H

#include <event2/event.h>
#include <sys/socket.h>

#include "base/prng.h"
#include "base/queue.h"
#include "runtime/listen_rest.h"
#include "runtime/lookup.h"
#include "runtime/peer.h"
#include "runtime/peer_hello.h"
#include "runtime/peer_socket.h"
#include "runtime/stream.h"

#define LINKS_MAX 64               /* two channels to each node of the consensus half's book */
#define HINTS_MAX 16
#define PLACES_MAX (HINTS_MAX + 3) /* where a node is looked for: peer_link.c */
#define PEER_TLS_PER_SECOND 64     /* handshakes that are accepted */
#define PEER_REFUSAL_MAX 200       /* bytes of a reason */
#define INCARNATIONS_MAX 64        /* nodes whose newest life is remembered */

struct peer_reply;
struct redisReader;

enum conn_state {
    CONN_CONNECTING, /* dialer */
    CONN_SECURING,   /* the TLS handshake */
    CONN_HELLO_SENT,
    CONN_PROOF_SENT,
    CONN_WAITS_HELLO, /* listener */
    CONN_CHALLENGED,
    CONN_UP
};

struct peer_conn {
    struct peers *peers;
    struct queue_node node;  /* in peers.incoming, unless a link's */
    struct queue_node dirty; /* in peers.dirty */
    struct link *link;       /* NULL: accepted */
    enum conn_state state;
    struct stream stream;
    struct ssl_st *securing; /* its TLS handshake is under way */
    bool has_begun;          /* the other end has said something */
    struct event *readable, *writable, *timeout;
    struct redisReader *reader;
    struct buf out;
    bool is_dirty, waits_writable;
    bool meets_nobody; /* dialed: an empty node answered */
    char source[64];   /* accepted and proven: the host that it comes from */
    uint64_t heard_us; /* accepted: when it came up, or last brought bytes that are listened to */
    struct hello hello;            /* the dialer's */
    struct peer_build build;       /* dialed: the listener's */
    struct buf said, answered;     /* hello and challenge as encoded */
};

struct link {
    struct peers *peers;
    uint64_t to;
    enum peer_channel channel;
    struct peer_address address;
    struct peer_address dialed; /* that, or by turns a hint */
    uint32_t attempts;          /* that failed, since it was up */
    struct peer_conn *conn; /* NULL: waits for retry, or for a name */
    struct event *retry;
    struct event *resolving;       /* of the look-up under way; NULL: none */
    struct lookup_result found;    /* for dialed */
    uint32_t tried;                /* of those addresses, that of conn included */
    struct socket_address last_up; /* where address led when it was up last */
    uint64_t dialed_us;            /* when the last attempt began */
    uint64_t contested_us; /* since when it is refused for another process; 0: it is not */
    bool has_been_up, has_just_broken;
    bool dials_plain;  /* who is there answered TLS with none, a moment ago */
    bool meets_older;  /* who is there knows the first version of the handshake only */
    uint32_t backoff_ms;
    uint32_t logged[PLACES_MAX]; /* by place, the checksum of why it failed last; 0: it has not */
    char failure[PEER_FAILURE_MAX]; /* why, at address; "": it has not, since it was up */
};

struct incarnation {
    uint64_t node, incarnation;
    struct peer_address announce; /* of its last hello */
};

struct peers {
    struct event_base *base;
    int bell;
    struct log_identity identity;
    char secret[PEER_SECRET_MAX];
    struct peer_address announce;
    struct peer_build build;
    struct peer_address hints[HINTS_MAX];
    uint32_t hint_count;
    struct peer_address former; /* ours, by the log; port 0: this node has not moved */
    const struct chaos *chaos;
    struct certificates *certificates;
    enum tls_replication tls;
    uint64_t tls_second_us; /* when the second began in which tls_accepted are counted */
    uint32_t tls_accepted;
    struct prng prng;
    void (*wake)(void *context);
    void (*found_copy)(void *context, const char *why);
    void *context;
    bool is_copy; /* found_copy was called */
    struct consensus *consensus;
    struct peer_sockets listeners;
    struct event *acceptable[PEER_LISTENERS_MAX], *again; /* again: the listeners have rested */
    struct listen_rest rest;
    struct link *links[LINKS_MAX];
    size_t link_count;
    struct queue incoming, dirty;
    size_t incoming_count;
    struct peer_conn *current; /* whose replies are being taken; NULL once it has ended */
    struct incarnation incarnations[INCARNATIONS_MAX];
    size_t incarnation_count;
    uint64_t complained_us, complaints;
    struct peers_stats stats;
};

/* peer.c */
struct peer_conn *peer_conn_new(struct peers *p, struct link *l, int fd); /* l NULL: accepted */
void peer_conn_free(struct peer_conn *c);
/* Ends c, which is void afterwards, and tells its link. refused: somebody there said no. */
void peer_conn_end(struct peer_conn *c, bool refused, const char *why);
/* c has something in its buffer: peers_flush() writes it. */
void peer_conn_soon(struct peer_conn *c);
struct event *peer_event_make(struct peers *p, int fd, short what, event_callback_fn handler,
                              void *context);
struct timeval peer_milliseconds(uint32_t ms);

/* peer_handshake.c; each may end c */
void peer_handshake_begin(struct peer_conn *c); /* of a dialed one */
void peer_handshake_take(struct peer_conn *c, const struct peer_reply *r);
/* c was accepted while this node was empty; now it knows its cluster. */
void peer_handshake_judge_again(struct peer_conn *c);

/* peer_link.c */
enum status peer_hints_parse(struct peers *p, const char *hints, struct error *e);
/* Its connection has ended before it was made: the next address is tried, if there is one. */
void link_missed(struct link *l, bool refused, const char *why);
void link_lost(struct link *l, bool was_up, bool refused, const char *why);
/* Ends c, and dials again at once, to speak as builds do that know no feature levels. */
void link_meets_older(struct peer_conn *c);
/* The same in plain text. */
void link_meets_plain(struct peer_conn *c);
void link_free(struct link *l);
void links_dial_now(struct peers *p, uint64_t to); /* it has shown that it is there */

/* peer_rival.c */
/* Whether c is refused, instead of replacing older, which is of the same node and channel. */
bool rival_defends(const struct peer_conn *older, const struct peer_conn *c,
                   char why[static PEER_REFUSAL_MAX]);
void rival_note_failure(struct link *l, const char *why); /* of each attempt that fails */
bool rival_is_suspected(const struct peers *p); /* this process may be the copy */

/* peer_tls.c */
/* c is connected: begins the TLS handshake. May end c. */
void peer_tls_dial(struct peer_conn *c);
/* Something came for it. true: it is over, c speaks TLS; false: it goes on, or c has ended. */
bool peer_tls_proceed(struct peer_conn *c);
/* c was accepted and its first bytes came: true: go on with them, or with what comes in TLS. */
bool peer_tls_accept(struct peer_conn *c);
/* Why c may not go on in plain text; NULL: it may, or speaks TLS. */
const char *peer_tls_objection(const struct peer_conn *c, bool they_speak_tls);
/* Of the last call that failed, as the other end may have said it: "unknown ca". */
const char *peer_tls_broken_text(void);
/* Behind the challenge in c->answered: what only the two ends of this TLS connection know. */
void peer_tls_bind(struct peer_conn *c);

#endif
