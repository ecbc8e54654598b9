#include "server/confirm.h"

#include <stdlib.h>

#include "base/panic.h"
#include "server/server.h"

bool confirm_may_ask(const struct server *s)
{
    return s->shard != NULL && s->is_ready && s->status.leader != 0 && s->busy.script == NULL;
}

bool confirm_is_vain(const struct server *s)
{
    return (s->confirm_failed && s->status.leader == 0) || s->status.room == ROOM_NO_QUORUM ||
           s->status.room == ROOM_NO_FLUSH || s->status.is_behind;
}

static void read_free(struct confirm_read *read)
{
    queue_remove(&read->node);
    free(read);
}

static struct confirm_read *read_new(struct server *s)
{
    static const struct bytes dbsize = {(const uint8_t *)"dbsize", 6};
    const struct request request = {.kind = REQ_COMMAND, .flags = REQUEST_READ,
                                    .user = ACL_NODE_USER, .args = &dbsize, .arg_count = 1};
    struct confirm_read *read = xcalloc(1, sizeof(*read));
    queue_push_back(&s->confirms, &read->node);
    queue_init(&read->waiting);
    if (shard_read(s->shard, &request, &read->shard, false)) {
        read->batch = shard_read_batch(s->shard);
        return read;
    }
    read_free(read);
    return NULL;
}

/* The newest read has not been sent yet: what is asked now is asked with it. */
static struct confirm_read *read_open(const struct server *s)
{
    struct queue_node *node = queue_last(&s->confirms);
    struct confirm_read *read = node == NULL ? NULL : container_of(node, struct confirm_read, node);
    return read != NULL && read->batch == shard_read_batch(s->shard) ? read : NULL;
}

bool confirm_ask(struct server *s, struct confirm *c)
{
    struct confirm_read *read = read_open(s);
    if (read == NULL)
        read = read_new(s);
    else
        shard_share_read(s->shard, c);
    if (read == NULL)
        return false;
    c->read = read;
    queue_push_back(&read->waiting, &c->node);
    return true;
}

bool confirm_is_asked(const struct confirm *c)
{
    return c->read != NULL;
}

void confirm_forget(struct server *s, struct confirm *c)
{
    struct confirm_read *read = c->read;
    if (read == NULL)
        return;
    c->read = NULL;
    queue_remove(&c->node);
    if (!queue_is_empty(&read->waiting) || read->shard.record == NULL)
        return;
    shard_forget(s->shard, &read->shard);
    read_free(read);
}

static struct confirm *first_impatient(const struct server *s)
{
    for (struct queue_node *at = queue_first(&s->confirms); at != NULL;
         at = queue_next(&s->confirms, at)) {
        const struct queue *waiting = &container_of(at, struct confirm_read, node)->waiting;
        for (struct queue_node *node = queue_first(waiting); node != NULL;
             node = queue_next(waiting, node)) {
            struct confirm *c = container_of(node, struct confirm, node);
            if (!c->is_patient)
                return c;
        }
    }
    return NULL;
}

void confirms_turn(struct server *s)
{
    struct confirm *c;
    if (queue_is_empty(&s->confirms) || confirm_may_ask(s))
        return;
    while ((c = first_impatient(s)) != NULL) {
        confirm_forget(s, c);
        c->answered(s, c, false);
    }
}

struct confirm_read *confirm_of(struct reply_slot *slot)
{
    return slot->owner == NULL ? container_of(slot, struct confirm_read, shard) : NULL;
}

void confirm_done(struct server *s, struct confirm_read *read, bool is_sure)
{
    struct queue_node *node;
    read->shard.record = NULL;
    read->batch = 0; /* nobody joins it any more */
    s->confirm_failed = !is_sure;
    while ((node = queue_pop_front(&read->waiting)) != NULL) {
        struct confirm *c = container_of(node, struct confirm, node);
        c->read = NULL;
        c->answered(s, c, is_sure);
    }
    read_free(read);
}
