/* client_memory.c -- see client_memory.h. */

#include "server/client_memory.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/panic.h"
#include "server/conn.h"
#include "server/server.h"

#define TLS_MEMORY ((size_t)26 * 1024) /* what OpenSSL holds for an idle connection, measured */

size_t conn_memory(const struct conn *c)
{
    const size_t tls = c->stream.tls == NULL ? 0 : TLS_MEMORY;
    const size_t input = MIN(c->in.capacity, buf_footprint(&c->in) + c->missing);
    const size_t requests = input + resp_reader_memory(&c->reader) + buf_footprint(&c->postponed) +
                            buf_footprint(&c->watching) + c->settings.capacity;
    const size_t replies = buf_footprint(&c->out) + c->shared.unsent_bytes + c->parked_bytes;
    return sizeof(*c) + tls + requests + replies + session_memory(&c->session) +
           c->subscriber.bytes + c->tracker.prefix_bytes;
}

static bool is_exempt(const struct conn *c)
{
    return c->session.no_evict || c->is_follower || c->is_mover || c->feed != NULL ||
           c->transfer != NULL;
}

size_t client_memory_max(const struct conn *c)
{
    const uint64_t limit = c->server->client_memory.limit;
    return limit == 0 || is_exempt(c) ? SIZE_MAX : limit;
}

static size_t bytes_that_count(const struct conn *c)
{
    return c->state == CONN_CLOSED || is_exempt(c) ? 0 : conn_memory(c);
}

void client_memory_note(struct conn *c)
{
    struct client_memory *m = &c->server->client_memory;
    if (m->limit == 0)
        return;
    m->sum -= c->counted_bytes;
    c->counted_bytes = bytes_that_count(c);
    m->sum += c->counted_bytes;
}

void client_memory_evict(struct conn *c)
{
    struct server *s = c->server;
    log_warn("client", "closing the client that holds most: maxmemory-clients",
             "id=%" PRIu64 " addr=%s bytes=%zu all=%" PRIu64, c->id, c->address, conn_memory(c),
             s->client_memory.sum);
    s->stats.evicted_clients++;
    conn_close(c, "evicted");
}

static uint64_t limit_of(const struct server *s)
{
    const int64_t setting = s->config.maxmemory_clients; /* below zero: percent */
    const uint64_t limit =
        setting >= 0 ? (uint64_t)setting : s->settings->maxmemory / 100 * (uint64_t)-setting;
    return limit == 0 ? 0 : MAX(limit, CLIENT_MEMORY_LIMIT_MIN);
}

static uint64_t count_all(struct server *s)
{
    uint64_t sum = 0;
    struct queue_node *node = queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node)) {
        struct conn *c = container_of(node, struct conn, node);
        c->counted_bytes = bytes_that_count(c);
        sum += c->counted_bytes;
    }
    return sum;
}

struct candidate {
    size_t bytes;
    uint64_t id;
};

/* Among equals the oldest. */
static int largest_first(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->bytes != b->bytes)
        return a->bytes > b->bytes ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}

static void evict_largest(struct server *s)
{
    const struct client_memory *m = &s->client_memory;
    struct candidate *all = xmalloc(s->conn_count * sizeof(*all));
    size_t count = 0;
    const struct queue_node *node = queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node)) {
        const struct conn *c = container_of(node, struct conn, node);
        all[count++] = (struct candidate){c->counted_bytes, c->id};
    }
    qsort(all, count, sizeof(*all), largest_first);
    for (size_t i = 0; i < count && m->sum > m->limit; i++) {
        struct conn *c = conn_by_id(s, all[i].id);
        if (c != NULL)
            client_memory_evict(c);
    }
    free(all);
}

void client_memory_cron(struct server *s)
{
    struct client_memory *m = &s->client_memory;
    m->limit = limit_of(s);
    m->sum = m->limit == 0 ? 0 : count_all(s);
    if (m->sum > m->limit)
        evict_largest(s);
}

void client_memory_turn(struct server *s)
{
    const struct client_memory *m = &s->client_memory;
    if (m->sum > m->limit || m->limit != limit_of(s))
        client_memory_cron(s);
}
