/* pubsub_audience.c -- chooses the subscriber counts that go with a script (machine/audience.h). */

#include "server/pubsub.h"

#include "machine/audience.h"
#include "server/server.h"

#define LISTED_MAX 64 /* topics of one kind: of more, only those that an argument names */

static_assert((int)TOPIC_CHANNEL == AUDIENCE_CHANNEL && (int)TOPIC_PATTERN == AUDIENCE_PATTERN &&
                  (int)TOPIC_SHARD == AUDIENCE_SHARD,
              "a topic's kind is written as it is");

static void add_topic(struct buf *audience, const struct topic *t)
{
    if (t != NULL)
        audience_add(audience, (enum audience_kind)t->kind, topic_name(t), topic_count(t));
}

static void add_all(struct buf *audience, const struct dict *topics)
{
    if (topics->count == 0 || topics->count > LISTED_MAX)
        return;
    for (const struct dict_node *n = dict_first(topics); n != NULL; n = dict_next(topics, n))
        add_topic(audience, container_of(n, struct topic, node));
}

void pubsub_add_audience(struct server *s, const struct command *command, struct request *r)
{
    struct pubsub *p = &s->pubsub;
    if (p->active[TOPIC_CHANNEL] + p->active[TOPIC_PATTERN] + p->active[TOPIC_SHARD] == 0 ||
        s->status.level < FEATURE_LEVEL_AUDIENCE ||
        !machine_script_may_publish(shard_machine(s->shard), command, r))
        return;
    struct buf audience = {0};
    for (uint32_t i = 3; i < r->arg_count; i++) { /* after name, script and number of keys */
        add_topic(&audience, pubsub_topic(s, TOPIC_CHANNEL, r->args[i]));
        add_topic(&audience, pubsub_topic(s, TOPIC_SHARD, r->args[i]));
    }
    add_all(&audience, &p->topics[TOPIC_PATTERN]);
    add_all(&audience, &p->topics[TOPIC_CHANNEL]);
    add_all(&audience, &p->topics[TOPIC_SHARD]);
    if (audience.size > 0)
        request_append(r, REQUEST_AUDIENCE, buf_bytes(&audience), &s->arena);
    buf_clear(&audience);
}
