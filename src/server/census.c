/* census.c -- see census.h. */

#include "server/census.h"

#include "server/conn.h"
#include "server/server.h"

static void count(struct census *all, const struct conn *c)
{
    all->blocked += c->is_paused || c->blocked != NULL;
    all->subscribers += pubsub_is_subscriber(c);
    all->watchers += c->session.watch_count > 0;
    all->watched_keys += c->session.watch_count;
    all->input_max = MAX(all->input_max, c->in.size);
    all->output_max = MAX(all->output_max, conn_unsent_bytes(c));
    if (conn_class(c) == CLIENT_REPLICA)
        all->replica_bytes += conn_memory(c);
    else
        all->client_bytes += conn_memory(c);
}

const struct census *census_of(struct server *s)
{
    struct census *all = &s->census;
    const bool are_many = s->conn_count > CENSUS_FRESH_CLIENTS;
    if (are_many && s->now_us < all->good_until_us)
        return all;
    *all = (struct census){.good_until_us = are_many ? s->now_us + CENSUS_AGE_MAX_US : 0};
    const struct queue_node *node = queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node))
        count(all, container_of(node, struct conn, node));
    return all;
}
