/* lines.c -- see lines.h. */

#include "server/lines.h"

#include "server/conn.h"
#include "server/server.h"

void lines_join(struct conn *c, enum line line)
{
    struct queue *wanted = &c->server->lines[line];
    if (c->line == wanted || c->state == CONN_CLOSED)
        return;
    lines_leave(c);
    c->line = wanted;
    queue_push_back(wanted, &c->line_node);
}

void lines_leave(struct conn *c)
{
    if (c->line != NULL)
        queue_remove(&c->line_node);
    c->line = NULL;
}

struct conn *lines_next(const struct server *s)
{
    struct queue_node *reader = queue_first(&s->lines[LINE_OF_READERS]);
    struct queue_node *writer = queue_first(&s->lines[LINE_OF_WRITERS]);
    struct queue_node *large = queue_first(&s->lines[LINE_OF_LARGE_REPLIES]);
    if (reader != NULL && shard_has_read_room(s->shard))
        return container_of(reader, struct conn, line_node);
    if (writer != NULL && shard_has_room(s->shard))
        return container_of(writer, struct conn, line_node);
    if (large != NULL && forecast_has_room(s))
        return container_of(large, struct conn, line_node);
    return NULL;
}
