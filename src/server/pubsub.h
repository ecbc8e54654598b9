/* pubsub.h -- who subscribes to what, here and on other nodes, and how messages get there.
 *
 *   conn ==subscription== topic (channel, pattern or shard channel); found by the two
 *                          |-- local: subscriptions of this node
 *                          `-- remote: {node, count} of each other node, as it told
 *
 *   PUBLISH ------------> subscribers of this node at once
 *              `--------> shard_relay: all other nodes, each to its own (pubsub_relay.c)
 *   in EXEC, scripts ---> an effect of apply: each node to its own, nothing over the wire
 *   keyspace events ----> the same (events.c)
 *
 * Counts told to clients are the cluster's. A topic's count is told to the other nodes in the turn
 * in which its first subscriber came or its last went, or the count changed. All are repeated for
 * a node that may have missed some. */

#ifndef SERVER_PUBSUB_H
#define SERVER_PUBSUB_H

#include "base/buf.h"
#include "base/dict.h"
#include "base/prefix_index.h"
#include "base/queue.h"
#include "node/shard.h"

struct conn;
struct exec;
struct server;
struct shared_text;

#define TOPICS_MAX (1u << 20)        /* of one kind, other nodes' included */
#define SUBSCRIPTIONS_MAX (1u << 20) /* of one connection */
#define SUBSCRIPTIONS_PER_TURN 2048  /* that end in one slice: a million take half a second */

enum topic_kind { TOPIC_CHANNEL, TOPIC_PATTERN, TOPIC_SHARD, TOPIC_KINDS };

struct topic {
    struct dict_node node;
    struct queue_node news_node; /* in pubsub.news while is_news; else in .told while local > 0 */
    struct prefix_entry entry;   /* of a pattern: in pubsub.patterns */
    struct queue subscriptions;
    struct remote_count *remotes;
    uint64_t local, remote;
    uint8_t kind;
    bool is_news; /* local is to be told */
    uint32_t size;
    char name[];
};

struct subscription {
    struct dict_node in_pairs;
    struct queue_node in_topic, in_conn;
    struct subscription_pair {
        struct conn *conn;
        struct topic *topic;
    } pair;
};

/* Another node, as far as it matters here. */
#define PUBSUB_NODES_MAX 32
struct pubsub_node {
    uint64_t node; /* 0: a free place */
    bool ask_due;  /* for all its counts */
};

struct pubsub {
    struct dict topics[TOPIC_KINDS];
    struct prefix_index patterns; /* by glob_prefix() */
    struct dict pairs;            /* struct subscription, by struct subscription_pair */
    uint64_t active[TOPIC_KINDS]; /* topics with a subscriber somewhere */
    uint64_t subscriptions;       /* of this node, all kinds */
    struct queue tellers;         /* struct teller: other nodes, with the counts that they told */
    struct queue stale;           /* struct remote_count, of nodes that were forgotten */
    struct queue news;            /* struct topic */
    struct queue told;            /* the same; one that is repeated goes to the back */
    size_t told_count;
    size_t repeats_due;           /* so many from the front of told */
    size_t repeated_bytes;        /* since the last cron */
    uint64_t probe_us;            /* when the next probe for lost frames is due */
    struct pubsub_node nodes[PUBSUB_NODES_MAX];
    struct buf message[2], scratch; /* RESP2 and RESP3 of what is delivered */
    struct shared_text *shared;     /* its channel and text, which those then lack; or NULL */
    uint64_t published, relayed, lost; /* messages of ours; of others; notes of loss */
};

/* What a connection subscribes to, embedded in it. */
struct subscriber {
    struct queue subscriptions[TOPIC_KINDS]; /* struct subscription */
    uint32_t counts[TOPIC_KINDS];
    size_t bytes; /* of them and their topics' names */
    bool is_leaving; /* its next request is an UNSUBSCRIBE of which slices are done */
};

void pubsub_init(struct pubsub *p);
void pubsub_clear(struct pubsub *p); /* nobody subscribes any more */

void subscriber_init(struct subscriber *s);
uint32_t pubsub_subscriptions_max(const struct conn *c);
/* 1: now it does; 0: it did; -1: too many. */
int pubsub_subscribe(struct conn *c, enum topic_kind kind, struct bytes name);
bool pubsub_unsubscribe(struct conn *c, enum topic_kind kind, struct bytes name);
void pubsub_forget(struct conn *c); /* all that it subscribes to */
size_t pubsub_forget_some(struct conn *c, size_t max); /* returns how many */
/* In the sense of Redis: in subscriber mode. */
bool pubsub_is_subscriber(const struct conn *c);
uint32_t pubsub_count(const struct conn *c); /* channels and patterns */

/* A message of kind TOPIC_CHANNEL or TOPIC_SHARD. */
struct message {
    enum topic_kind kind;
    struct bytes channel, text;
};
/* To this node's subscribers; returns how many. */
uint64_t pubsub_deliver(struct server *s, const struct message *m);
/* The same in p, to those alone that are, or are not, connected over TLS. */
void pubsub_deliver_by_tls(struct pubsub *p, const struct message *m, bool over_tls);
/* How many subscribers other nodes have told of. */
uint64_t pubsub_local_receivers(const struct server *s, const struct message *m);
uint64_t pubsub_remote_receivers(const struct server *s, const struct message *m);
struct topic *pubsub_topic(const struct server *s, enum topic_kind kind, struct bytes name);
static inline uint64_t topic_count(const struct topic *t) { return t->local + t->remote; }
static inline struct bytes topic_name(const struct topic *t) { return bytes_of(t->name, t->size); }

/* Appends the counts to a script that may publish; leaves any other request as it is. */
void pubsub_add_audience(struct server *s, const struct command *command, struct request *r);

/* --- pubsub_relay.c: to and from other nodes -------------------------------------------------- */

/* false: it is too large to be sent to another node. */
bool pubsub_relay_message(struct server *s, const struct message *m);
/* Once in a turn, before the shard's: counts that have changed. */
void pubsub_tell(struct server *s);
/* Ten times a second: probes for losses, asks again what was lost; shrinks the tables. */
void pubsub_cron(struct server *s);

/* node has now count subscribers of a topic. */
struct topic_news {
    enum topic_kind kind;
    struct bytes name;
    uint64_t node, count;
};
void pubsub_note_remote(struct server *s, const struct topic_news *news);
/* Nobody subscribes at node any more, as far as we know. Its counts go in slices, unless it tells
 * them again before: the first at once, then one with each pubsub_sweep(). */
void pubsub_forget_node(struct server *s, uint64_t node);
bool pubsub_sweep(struct pubsub *p); /* true: more is left */
void pubsub_tell_all(struct server *s); /* every count is to be repeated */
void pubsub_drop_unused(struct pubsub *p, struct topic *t); /* frees it, if so */
/* The shard's host calls it: enum relay_kind. */
void pubsub_relayed(struct server *s, uint64_t node, enum relay_kind kind, struct bytes bytes);

#endif
