/* pubsub_relay.c -- what nodes say to each other about messages and subscribers, as bytes of
 * shard_relay() (docs/PEER-CHANNEL.md):
 *
 *   MESSAGE  type:1 kind:1 channel_size:4 text_size:4 channel text
 *   COUNT    type:1 kind:1 count:4 name_size:4 name      of the sender's own subscribers, absolute
 *   ASK      type:1                                      tell me all your counts
 *
 * Beside them travels what client_ask.c, http_book.c and uses.c say.
 * Any bytes are survived: what makes no sense ends the reading of its frame. */

#include "base/log.h"
#include "server/client_ask.h"
#include "server/http_book.h"
#include "server/relayed.h"
#include "server/server.h"
#include "server/uses.h"

#define PROBE_EVERY_US 2000000
/* All counts at once could be more than a link or its receiver holds: each repetition would lose
 * frames, and cause the next. */
#define REPEATED_BYTES_PER_CRON ((size_t)512 << 10)

/* --- out -------------------------------------------------------------------------------------- */

bool pubsub_relay_message(struct server *s, const struct message *m)
{
    if (s->shard == NULL || !shard_relays(s->shard))
        return true;
    struct buf *b = &s->pubsub.scratch;
    buf_reset(b);
    buf_append_u8(b, RELAYED_MESSAGE);
    buf_append_u8(b, (uint8_t)m->kind);
    buf_append_le32(b, (uint32_t)m->channel.size);
    buf_append_le32(b, (uint32_t)m->text.size);
    if (m->channel.size + m->text.size > SHARD_RELAY_MAX - b->size)
        return false;
    buf_append_bytes(b, m->channel);
    buf_append_bytes(b, m->text);
    if (!shard_relay(s->shard, 0, buf_bytes(b)))
        s->pubsub.lost++;
    return true;
}

static bool tell_count(struct server *s, uint8_t kind, struct bytes name, uint64_t count)
{
    struct buf *b = &s->pubsub.scratch;
    buf_reset(b);
    buf_append_u8(b, RELAYED_COUNT);
    buf_append_u8(b, kind);
    buf_append_le32(b, (uint32_t)MIN(count, UINT32_MAX));
    buf_append_le32(b, (uint32_t)name.size);
    if (name.size > SHARD_RELAY_MAX - b->size)
        return true; /* a name that no message could carry either */
    buf_append_bytes(b, name);
    return shard_relay(s->shard, 0, buf_bytes(b));
}

static void end_news(struct server *s, struct pubsub *p, bool tells)
{
    struct queue_node *node;
    while ((node = queue_first(&p->news)) != NULL) {
        struct topic *t = container_of(node, struct topic, news_node);
        if (tells && !tell_count(s, t->kind, topic_name(t), t->local))
            return; /* no room in this turn */
        queue_remove(node);
        t->is_news = false;
        if (t->local > 0) {
            queue_push_back(&p->told, node);
            p->told_count++;
        }
        pubsub_drop_unused(p, t);
    }
}

static void repeat_counts(struct server *s)
{
    struct pubsub *p = &s->pubsub;
    p->repeats_due = MIN(p->repeats_due, p->told_count);
    for (; p->repeats_due > 0 && p->repeated_bytes < REPEATED_BYTES_PER_CRON; p->repeats_due--) {
        struct topic *t = container_of(queue_first(&p->told), struct topic, news_node);
        if (!tell_count(s, t->kind, topic_name(t), t->local))
            return;
        p->repeated_bytes += p->scratch.size;
        queue_remove(&t->news_node);
        queue_push_back(&p->told, &t->news_node);
    }
}

void pubsub_tell(struct server *s)
{
    if (s->shard != NULL && !s->status.is_relay_jammed)
        repeat_counts(s);
    end_news(s, &s->pubsub, s->shard != NULL);
    end_news(s, &s->sentinel.pubsub, false);
}

/* A receiver sees that a frame was lost only by the number of the next one. So there always is a
 * next one: the count of the channel with the empty name, which every version understands. It also
 * tells other followers that this one does not hang (consensus_status.c). */
static void probe(struct server *s)
{
    if (s->shard == NULL || !shard_relays(s->shard) || s->now_us < s->pubsub.probe_us)
        return;
    const struct topic *t = pubsub_topic(s, TOPIC_CHANNEL, BYTES(""));
    if (tell_count(s, TOPIC_CHANNEL, BYTES(""), t == NULL ? 0 : t->local))
        s->pubsub.probe_us = s->now_us + PROBE_EVERY_US;
}

static struct pubsub_node *node_of(struct server *s, uint64_t node)
{
    struct pubsub_node *spare = NULL;
    for (size_t i = 0; i < PUBSUB_NODES_MAX; i++) {
        struct pubsub_node *n = &s->pubsub.nodes[i];
        if (n->node == node)
            return n;
        if (n->node == 0)
            spare = n;
    }
    if (spare != NULL)
        spare->node = node;
    return spare;
}

static void ask(struct server *s, uint64_t node)
{
    struct pubsub_node *n = node_of(s, node);
    if (n != NULL)
        n->ask_due = true;
}

void pubsub_cron(struct server *s)
{
    s->pubsub.repeated_bytes = 0;
    probe(s);
    const uint8_t request = RELAYED_ASK;
    for (size_t i = 0; i < PUBSUB_NODES_MAX && s->shard != NULL; i++) {
        struct pubsub_node *n = &s->pubsub.nodes[i];
        if (n->ask_due && shard_relay(s->shard, n->node, bytes_of(&request, 1)))
            *n = (struct pubsub_node){0};
    }
    for (int kind = 0; kind < TOPIC_KINDS; kind++)
        dict_shrink(&s->pubsub.topics[kind]);
    dict_shrink(&s->pubsub.pairs);
}

/* --- in --------------------------------------------------------------------------------------- */

static bool read_message(struct server *s, struct reader *r)
{
    struct message m = {.kind = reader_u8(r)};
    const uint32_t channel_size = reader_le32(r);
    const uint32_t text_size = reader_le32(r);
    m.channel = reader_bytes(r, channel_size);
    m.text = reader_bytes(r, text_size);
    if (r->failed || (m.kind != TOPIC_CHANNEL && m.kind != TOPIC_SHARD))
        return false;
    s->pubsub.relayed++;
    pubsub_deliver(s, &m);
    return true;
}

static bool read_count(struct server *s, uint64_t node, struct reader *r)
{
    struct topic_news news = {.node = node, .kind = reader_u8(r)};
    news.count = reader_le32(r);
    news.name = reader_bytes(r, reader_le32(r));
    if (r->failed || news.kind >= TOPIC_KINDS)
        return false;
    pubsub_note_remote(s, &news);
    return true;
}

static void tell_all(struct server *s)
{
    pubsub_tell_all(s);
    s->http_book.is_news = s->http_book.has_port_news = true;
}

static void read_bytes(struct server *s, uint64_t node, struct bytes bytes)
{
    struct reader r;
    reader_init(&r, bytes);
    bool is_good = true;
    while (is_good && reader_left(&r) > 0) {
        switch (reader_u8(&r)) {
        case RELAYED_MESSAGE: is_good = read_message(s, &r); break;
        case RELAYED_COUNT: is_good = read_count(s, node, &r); break;
        case RELAYED_ASK: tell_all(s); break;
        case RELAYED_ASK_CLIENT: is_good = client_asked(s, node, &r); break;
        case RELAYED_CLIENT_ANSWER: is_good = client_answered(s, &r); break;
        case RELAYED_HTTP: is_good = http_book_told(s, node, &r); break;
        case RELAYED_PORTS: is_good = http_book_ports_told(s, node, &r); break;
        case RELAYED_USES: is_good = uses_told(s, &r); break;
        default: is_good = false;
        }
    }
    if (!is_good)
        log_warn("relay", "a node says what makes no sense here", "node=%llu",
                 (unsigned long long)node);
}

void pubsub_relayed(struct server *s, uint64_t node, enum relay_kind kind, struct bytes bytes)
{
    switch (kind) {
    case RELAY_BYTES:
        read_bytes(s, node, bytes);
        return;
    case RELAY_LOST:
        s->pubsub.lost++;
        pubsub_forget_node(s, node);
        tell_all(s); /* its ASK may be among what is lost */
        ask(s, node);
        return;
    case RELAY_UP:
        tell_all(s);
        ask(s, node);
        return;
    case RELAY_BEGINS:
        http_book_forget(s, node); /* it tells again; of one that is down it is worth knowing */
        pubsub_forget_node(s, node);
        return;
    case RELAY_DOWN:
        pubsub_forget_node(s, node);
        return;
    }
}
