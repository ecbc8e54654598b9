#include "server/pubsub.h"

#include <stdlib.h>

#include "base/panic.h"
#include "command/glob.h"
#include "resp/resp_write.h"
#include "server/sentinel_open.h"
#include "server/server.h"

struct teller {
    struct queue_node in_tellers;
    struct queue counts; /* struct remote_count */
    uint64_t node;
};

struct remote_count {
    struct queue_node in_teller; /* or in pubsub.stale */
    struct remote_count *next;   /* of the same topic */
    struct topic *topic;
    uint64_t node, count;
};

/* --- topics ----------------------------------------------------------------------------------- */

static struct topic *topic_of_node(struct dict_node *node)
{
    return node == NULL ? NULL : container_of(node, struct topic, node);
}

static struct bytes name_of_node(const struct dict_node *node)
{
    return topic_name(container_of(node, struct topic, node));
}

static struct bytes pair_of_node(const struct dict_node *node)
{
    const struct subscription *sub = container_of(node, struct subscription, in_pairs);
    return bytes_of(&sub->pair, sizeof(sub->pair));
}

void pubsub_init(struct pubsub *p)
{
    dict_init(&p->pairs, pair_of_node);
    for (int kind = 0; kind < TOPIC_KINDS; kind++)
        dict_init(&p->topics[kind], name_of_node);
    prefix_index_init(&p->patterns);
    queue_init(&p->news);
    queue_init(&p->tellers);
    queue_init(&p->stale);
    queue_init(&p->told);
}

static void topic_free(struct pubsub *p, struct topic *t)
{
    CHECK(queue_is_empty(&t->subscriptions));
    CHECK(t->remotes == NULL);
    dict_remove(&p->topics[t->kind], &t->node);
    if (t->kind == TOPIC_PATTERN)
        prefix_index_remove(&p->patterns, &t->entry);
    if (t->is_news)
        queue_remove(&t->news_node);
    free(t);
}

static void teller_end(struct pubsub *p, struct teller *teller)
{
    queue_append(&p->stale, &teller->counts);
    queue_remove(&teller->in_tellers);
    free(teller);
}

void pubsub_clear(struct pubsub *p)
{
    while (!queue_is_empty(&p->tellers))
        teller_end(p, container_of(queue_first(&p->tellers), struct teller, in_tellers));
    while (pubsub_sweep(p))
        continue;
    for (int kind = 0; kind < TOPIC_KINDS; kind++) {
        struct dict_node *node = dict_first(&p->topics[kind]), *next;
        for (; node != NULL; node = next) {
            next = dict_next(&p->topics[kind], node);
            topic_free(p, topic_of_node(node));
        }
        dict_clear(&p->topics[kind]);
    }
    prefix_index_clear(&p->patterns);
    dict_clear(&p->pairs);
    buf_clear(&p->message[0]);
    buf_clear(&p->message[1]);
    buf_clear(&p->scratch);
}

static struct topic *topic_find(const struct pubsub *p, enum topic_kind kind, struct bytes name)
{
    return topic_of_node(dict_find(&p->topics[kind], name));
}

struct topic *pubsub_topic(const struct server *s, enum topic_kind kind, struct bytes name)
{
    return topic_find(&s->pubsub, kind, name);
}

/* It, made if it is not there; NULL: there are too many. */
static struct topic *topic_need(struct pubsub *p, enum topic_kind kind, struct bytes name)
{
    struct topic *t = topic_find(p, kind, name);
    if (t != NULL || name.size > UINT32_MAX)
        return t;
    if (p->topics[kind].count >= TOPICS_MAX)
        pubsub_sweep(p); /* a count that finds no room is not told again */
    if (p->topics[kind].count >= TOPICS_MAX)
        return NULL;
    t = xcalloc(1, sizeof(*t) + name.size);
    t->kind = (uint8_t)kind;
    t->size = (uint32_t)name.size;
    if (name.size > 0)
        memcpy(t->name, name.data, name.size);
    queue_init(&t->subscriptions);
    dict_add(&p->topics[kind], &t->node);
    if (kind == TOPIC_PATTERN)
        prefix_index_add(&p->patterns, &t->entry, glob_prefix(name));
    return t;
}

void pubsub_drop_unused(struct pubsub *p, struct topic *t)
{
    if (topic_count(t) == 0 && !t->is_news)
        topic_free(p, t);
}

/* The one place where a topic's counts change. */
static void count(struct pubsub *p, struct topic *t, int64_t local, int64_t remote)
{
    const bool was_active = topic_count(t) > 0, was_told = t->local > 0;
    t->local += (uint64_t)local;
    t->remote += (uint64_t)remote;
    const bool is_active = topic_count(t) > 0;
    p->active[t->kind] += (uint64_t)is_active - (uint64_t)was_active;
    if (local == 0 || t->is_news)
        return;
    if (was_told) {
        queue_remove(&t->news_node);
        p->told_count--;
    }
    t->is_news = true;
    queue_push_back(&p->news, &t->news_node);
}

void pubsub_tell_all(struct server *s)
{
    s->pubsub.repeats_due = s->pubsub.told_count;
}

/* --- other nodes' counts ---------------------------------------------------------------------- */

static struct teller *teller_of(const struct pubsub *p, uint64_t node)
{
    struct queue_node *at = queue_first(&p->tellers);
    for (; at != NULL; at = queue_next(&p->tellers, at))
        if (container_of(at, struct teller, in_tellers)->node == node)
            return container_of(at, struct teller, in_tellers);
    return NULL;
}

static struct teller *teller_need(struct pubsub *p, uint64_t node)
{
    struct teller *teller = teller_of(p, node);
    if (teller != NULL)
        return teller;
    teller = xmalloc(sizeof(*teller));
    teller->node = node;
    queue_init(&teller->counts);
    queue_push_back(&p->tellers, &teller->in_tellers);
    return teller;
}

/* The link that leads to the count of node; or the last one, which is NULL. */
static struct remote_count **remote_link(struct topic *t, uint64_t node)
{
    struct remote_count **link = &t->remotes;
    while (*link != NULL && (*link)->node != node)
        link = &(*link)->next;
    return link;
}

static void remote_end(struct pubsub *p, struct remote_count *remote)
{
    struct topic *t = remote->topic;
    count(p, t, 0, -(int64_t)remote->count);
    *remote_link(t, remote->node) = remote->next;
    queue_remove(&remote->in_teller);
    free(remote);
    pubsub_drop_unused(p, t);
}

void pubsub_note_remote(struct server *s, const struct topic_news *news)
{
    struct pubsub *p = &s->pubsub;
    struct topic *t = news->count == 0 ? topic_find(p, news->kind, news->name)
                                       : topic_need(p, news->kind, news->name);
    if (t == NULL)
        return;
    struct remote_count **link = remote_link(t, news->node), *remote = *link;
    if (news->count == 0) {
        if (remote != NULL)
            remote_end(p, remote);
        return;
    }
    if (remote == NULL) {
        *link = remote = xmalloc(sizeof(*remote));
        *remote = (struct remote_count){.topic = t, .node = news->node};
    } else {
        queue_remove(&remote->in_teller); /* it may be stale */
    }
    queue_push_back(&teller_need(p, news->node)->counts, &remote->in_teller);
    count(p, t, 0, (int64_t)news->count - (int64_t)remote->count);
    remote->count = news->count;
}

void pubsub_forget_node(struct server *s, uint64_t node)
{
    struct teller *teller = teller_of(&s->pubsub, node);
    if (teller == NULL)
        return;
    teller_end(&s->pubsub, teller);
    pubsub_sweep(&s->pubsub);
}

bool pubsub_sweep(struct pubsub *p)
{
    for (int i = 0; i < SUBSCRIPTIONS_PER_TURN && !queue_is_empty(&p->stale); i++)
        remote_end(p, container_of(queue_first(&p->stale), struct remote_count, in_teller));
    return !queue_is_empty(&p->stale);
}

/* --- subscriptions ---------------------------------------------------------------------------- */

void subscriber_init(struct subscriber *s)
{
    *s = (struct subscriber){0};
    for (int kind = 0; kind < TOPIC_KINDS; kind++)
        queue_init(&s->subscriptions[kind]);
}

bool pubsub_is_subscriber(const struct conn *c)
{
    return pubsub_count(c) + c->subscriber.counts[TOPIC_SHARD] > 0;
}

uint32_t pubsub_count(const struct conn *c)
{
    return c->subscriber.counts[TOPIC_CHANNEL] + c->subscriber.counts[TOPIC_PATTERN];
}

static struct pubsub *pubsub_of(const struct conn *c)
{
    return c->is_sentinel ? &c->server->sentinel.pubsub : &c->server->pubsub;
}

uint32_t pubsub_subscriptions_max(const struct conn *c)
{
    return c->is_sentinel ? SENTINEL_SUBSCRIPTIONS_MAX : SUBSCRIPTIONS_MAX;
}

static struct subscription *subscription_of(struct conn *c, struct topic *t)
{
    const struct subscription_pair pair = {c, t};
    struct dict_node *node = dict_find(&pubsub_of(c)->pairs, bytes_of(&pair, sizeof(pair)));
    return node == NULL ? NULL : container_of(node, struct subscription, in_pairs);
}

static size_t subscription_bytes(const struct topic *t)
{
    return sizeof(struct subscription) + t->size;
}

int pubsub_subscribe(struct conn *c, enum topic_kind kind, struct bytes name)
{
    struct pubsub *p = pubsub_of(c);
    struct topic *t = topic_need(p, kind, name);
    if (t == NULL)
        return -1;
    if (subscription_of(c, t) != NULL)
        return 0;
    if (c->subscriber.counts[kind] >= pubsub_subscriptions_max(c)) {
        pubsub_drop_unused(p, t);
        return -1;
    }
    struct subscription *sub = xmalloc(sizeof(*sub));
    *sub = (struct subscription){.pair = {c, t}};
    dict_add(&p->pairs, &sub->in_pairs);
    queue_push_back(&t->subscriptions, &sub->in_topic);
    queue_push_back(&c->subscriber.subscriptions[kind], &sub->in_conn);
    c->subscriber.counts[kind]++;
    c->subscriber.bytes += subscription_bytes(t);
    p->subscriptions++;
    count(p, t, 1, 0);
    return 1;
}

static void subscription_end(struct subscription *sub)
{
    struct conn *c = sub->pair.conn;
    struct pubsub *p = pubsub_of(c);
    struct topic *t = sub->pair.topic;
    dict_remove(&p->pairs, &sub->in_pairs);
    queue_remove(&sub->in_topic);
    queue_remove(&sub->in_conn);
    c->subscriber.counts[t->kind]--;
    c->subscriber.bytes -= subscription_bytes(t);
    p->subscriptions--;
    free(sub);
    count(p, t, -1, 0); /* news: it stays until they were told */
}

bool pubsub_unsubscribe(struct conn *c, enum topic_kind kind, struct bytes name)
{
    struct topic *t = topic_find(pubsub_of(c), kind, name);
    struct subscription *sub = t == NULL ? NULL : subscription_of(c, t);
    if (sub == NULL)
        return false;
    subscription_end(sub);
    return true;
}

void pubsub_forget(struct conn *c)
{
    pubsub_forget_some(c, SIZE_MAX);
}

size_t pubsub_forget_some(struct conn *c, size_t max)
{
    size_t ended = 0;
    for (int kind = 0; kind < TOPIC_KINDS; kind++) {
        const struct queue *own = &c->subscriber.subscriptions[kind];
        for (; ended < max && !queue_is_empty(own); ended++)
            subscription_end(container_of(queue_first(own), struct subscription, in_conn));
    }
    return ended;
}

/* --- messages --------------------------------------------------------------------------------- */

static const char *const message_words[TOPIC_KINDS] = {"message", "pmessage", "smessage"};

/* The end of a message, which is the same for all subscribers. */
static void write_body(struct buf *to, const struct message *m)
{
    resp_bulk(to, m->channel);
    resp_bulk(to, m->text);
}

/* With is_shared it lacks its body. */
static void write_message(struct buf *to, enum resp_protocol p, const struct topic *t,
                          const struct message *m, bool is_shared)
{
    const bool by_pattern = t->kind == TOPIC_PATTERN;
    resp_push(to, p, by_pattern ? 4 : 3);
    resp_bulk(to, bytes_from_string(message_words[t->kind]));
    if (by_pattern)
        resp_bulk(to, topic_name(t));
    if (!is_shared)
        write_body(to, m);
}

enum reach { REACH_ALL, REACH_PLAIN, REACH_TLS };

static uint64_t deliver_to(struct pubsub *p, const struct topic *t, const struct message *m,
                           enum reach reach)
{
    bool is_written[2] = {false, false};
    const struct queue_node *node = queue_first(&t->subscriptions);
    for (; node != NULL; node = queue_next(&t->subscriptions, node)) {
        struct conn *c = container_of(node, struct subscription, in_topic)->pair.conn;
        if (c->lost_push || (reach != REACH_ALL && (c->stream.tls != NULL) != (reach == REACH_TLS)))
            continue;
        const int version = c->session.protocol == RESP3;
        struct buf *bytes = &p->message[version];
        if (!is_written[version])
            write_message(bytes, version ? RESP3 : RESP2, t, m, p->shared != NULL);
        is_written[version] = true;
        if (p->shared != NULL)
            conn_push_shared(c, buf_bytes(bytes), p->shared);
        else
            conn_push(c, buf_bytes(bytes));
    }
    buf_recycle(&p->message[0]);
    buf_recycle(&p->message[1]);
    return t->local;
}

/* Calls see() for each topic that gets m; returns the sum. */
static uint64_t for_topics(struct pubsub *p, const struct message *m,
                           uint64_t (*see)(struct pubsub *p, const struct topic *t,
                                           const struct message *m))
{
    uint64_t sum = 0;
    const struct topic *t = topic_find(p, m->kind, m->channel);
    if (t != NULL)
        sum += see(p, t, m);
    if (m->kind == TOPIC_SHARD)
        return sum;
    const struct prefix_entry *entry = NULL;
    while ((entry = prefix_index_next(&p->patterns, m->channel, entry)) != NULL) {
        const struct topic *pattern = container_of(entry, struct topic, entry);
        if (glob_match(topic_name(pattern), m->channel, false))
            sum += see(p, pattern, m);
    }
    return sum;
}

static uint64_t deliver_all(struct pubsub *p, const struct topic *t, const struct message *m)
{
    return deliver_to(p, t, m, REACH_ALL);
}

static uint64_t deliver_plain(struct pubsub *p, const struct topic *t, const struct message *m)
{
    return deliver_to(p, t, m, REACH_PLAIN);
}

static uint64_t deliver_tls(struct pubsub *p, const struct topic *t, const struct message *m)
{
    return deliver_to(p, t, m, REACH_TLS);
}

static bool is_worth_sharing(const struct server *s, const struct message *m)
{
    const size_t size = m->channel.size + m->text.size; /* an event's channel may have the key */
    return shared_text_pays(size, s->pubsub.subscriptions) &&
           shared_text_pays(size, pubsub_local_receivers(s, m));
}

uint64_t pubsub_deliver(struct server *s, const struct message *m)
{
    struct pubsub *p = &s->pubsub;
    server_acl_silence(s);
    if (p->subscriptions == 0)
        return 0;
    if (!is_worth_sharing(s, m))
        return for_topics(p, m, deliver_all);
    struct buf body = {0};
    write_body(&body, m);
    p->shared = shared_text_new(s, &body);
    const uint64_t receivers = for_topics(p, m, deliver_all);
    shared_text_unref(s, p->shared);
    p->shared = NULL;
    return receivers;
}

void pubsub_deliver_by_tls(struct pubsub *p, const struct message *m, bool over_tls)
{
    for_topics(p, m, over_tls ? deliver_tls : deliver_plain);
}

static uint64_t count_local(struct pubsub *p, const struct topic *t, const struct message *m)
{
    (void)p;
    (void)m;
    return t->local;
}

uint64_t pubsub_local_receivers(const struct server *s, const struct message *m)
{
    return for_topics((struct pubsub *)&s->pubsub, m, count_local);
}

static uint64_t count_remote(struct pubsub *p, const struct topic *t, const struct message *m)
{
    (void)p;
    (void)m;
    return t->remote;
}

uint64_t pubsub_remote_receivers(const struct server *s, const struct message *m)
{
    return for_topics((struct pubsub *)&s->pubsub, m, count_remote);
}
