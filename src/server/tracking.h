/* tracking.h -- CLIENT TRACKING: which clients of this node may hold which keys in their caches,
 * and telling them when a key changes (ARCHITECTURE §3.2 step 9).
 *
 *   a read is run for a tracking client  ->  table: key -> ids of clients
 *   an entry changes the key (here, in apply)  ->  "invalidate" to each, and the key is forgotten
 *
 *   BCAST: prefix -> clients; keys changed in a turn are told together, at its end
 *
 * The table is this node's own: a client's reads and its invalidations are both of the node that it
 * is connected to, and an entry changes the key here before the change can be read here. */

#ifndef SERVER_TRACKING_H
#define SERVER_TRACKING_H

#include "base/dict.h"
#include "base/prefix_index.h"
#include "base/queue.h"

struct conn;
struct exec;
struct key_change;
struct server;

#define TRACKING_PREFIXES_MAX 65536 /* of all clients */

struct tracking {
    struct dict keys;             /* struct tracked_key */
    uint64_t items;               /* ids of all keys */
    size_t new_keys;              /* since the last turn */
    struct prefix_index prefixes; /* struct prefix */
    struct queue due;             /* those under which keys were changed in this turn */
    uint64_t prefix_count, clients;
    uint64_t round;      /* counts the tellings of a prefix's changed keys */
    uint64_t current_us; /* when the node was last current; 0: all was invalidated since */
};

/* Of a connection, embedded in it. */
struct tracker {
    bool is_on, is_bcast, is_optin, is_optout, is_noloop;
    bool is_broken;         /* it redirects to a client that is gone */
    bool caching;           /* CLIENT CACHING: of the next command */
    uint64_t redirect;      /* id; 0 = to itself */
    uint64_t changed_round; /* the last round with a key that this client alone changed */
    struct queue prefixes;  /* struct prefix_use */
    size_t prefix_bytes;    /* of them and their texts */
};

struct tracking_options {
    uint64_t redirect;
    bool is_bcast, is_optin, is_optout, is_noloop;
    const struct bytes *prefixes;
    size_t prefix_count;
};

void tracking_init(struct tracking *t);
void tracking_clear(struct server *s); /* no client tracks any more */
void tracker_init(struct tracker *t);

/* The prefixes overlap neither each other nor those of c. false: there are too many. */
bool tracking_on(struct conn *c, const struct tracking_options *options);
void tracking_off(struct conn *c);

/* A request of c was taken, or refused: CLIENT CACHING was for it, unless it is queued or of CLIENT
 * itself. */
void tracking_dispatched(struct conn *c, const char *name);
/* A command of x->client is about to run. */
void tracking_begins(const struct exec *x);
void tracking_read(struct conn *c, const struct bytes *key); /* exec_host.tracks */
void tracking_changed(struct server *s, const struct exec *x, const struct key_change *change);
void tracking_flushed(struct server *s);
/* The end of a turn: what BCAST clients are told; keys beyond the limit are forgotten. */
void tracking_turn(struct server *s);
/* A node that no longer learns of changes invalidates all keys. */
void tracking_cron(struct server *s);

/* The prefixes of c, borrowed, as an array that the caller frees. */
struct bytes *tracking_prefixes(const struct conn *c, size_t *count);

#endif
