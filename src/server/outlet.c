/* outlet.c -- see outlet.h. */

#include "server/outlet.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/panic.h"
#include "server/conn.h"
#include "server/node.h"
#include "server/server.h"

#define STALL_US 5000000 /* who takes nothing for so long while others need the memory is closed */
/* The least pace that reads wait for, which a link of 100 Mbit/s keeps. */
#define PACE_BYTES ((uint64_t)16 << 20)
#define PACE_US 2000000
/* Beyond OUTLET_BYTES_HARD within a turn: all sockets are tried once for so much, at most. */
#define TURN_SLACK_BYTES ((uint64_t)256 << 20)
/* From here on jemalloc gives the pages back within free(): 45 ms for 200 MB. */
#define SLOW_FREE_BYTES ((size_t)8 << 20)

struct release {
    struct job job;
    struct buf memory;
};

static void free_memory(struct job *job)
{
    buf_clear(&container_of(job, struct release, job)->memory);
}

static void end_release(struct job *job)
{
    free(container_of(job, struct release, job));
}

void outlet_free(struct server *s, struct buf *memory)
{
    if (memory->capacity < SLOW_FREE_BYTES) {
        buf_clear(memory);
        return;
    }
    const struct workers_port workers = node_workers(s->node);
    struct release *r = xmalloc(sizeof(*r));
    *r = (struct release){{.work = free_memory, .done = end_release}, *memory};
    buf_init(memory);
    workers.submit(workers.context, WORKER_READ, &r->job);
}

/* What is parked may lie behind these very replies: no client can make room by taking it. */
static void pace_late_replies(struct server *s)
{
    const struct outlet_pace *pace = &s->outlet_pace;
    if (s->shard != NULL)
        shard_hold_late_replies(s->shard,
                                pace->state == OUTLET_HOLDS && pace->out_bytes > OUTLET_BYTES_MAX);
}

static void set_pace(struct server *s, enum outlet_state state)
{
    s->outlet_pace.state = state;
    s->outlet_pace.sent_bytes = 0;
    s->outlet_pace.since_us = s->now_us;
    if (s->shard != NULL)
        shard_hold_large_reads(s->shard, state == OUTLET_HOLDS);
    pace_late_replies(s);
}

/* The part of sent that is of the connection's first backlog in this hold. Pushes and small replies
 * do not wait: a steady stream of them makes no room, and would keep reads waiting for ever. */
static size_t take_awaited(struct conn *c, size_t sent)
{
    const uint64_t hold = c->server->outlet_pace.holds;
    if (sent == 0 || c->unsent_bytes <= CONN_READ_SIZE)
        return 0;
    if (c->awaited_in_hold != hold) {
        c->awaited_in_hold = hold;
        c->awaited_bytes = sent + conn_unsent_bytes(c);
    }
    const size_t awaited = MIN(sent, c->awaited_bytes);
    c->awaited_bytes -= awaited;
    return awaited;
}

/* The connection's memory goes to size. */
static void note_pace(struct conn *c, size_t size, size_t sent)
{
    struct server *s = c->server;
    struct outlet_pace *pace = &s->outlet_pace;
    pace->bytes += MIN(size, OUTLET_BYTES_MAX);
    pace->bytes -= MIN(c->unsent_bytes, OUTLET_BYTES_MAX);
    pace->out_bytes -= c->paced_out_bytes;
    c->paced_out_bytes = MIN(MIN(size, c->out.capacity), OUTLET_BYTES_MAX);
    pace->out_bytes += c->paced_out_bytes;
    if (pace->bytes <= OUTLET_BYTES_PACED) {
        if (pace->state != OUTLET_FREE)
            set_pace(s, OUTLET_FREE);
        return;
    }
    pace->holds += pace->state == OUTLET_FREE;
    pace->sent_bytes += take_awaited(c, sent);
    if (pace->state == OUTLET_FREE ||
        (pace->state == OUTLET_HOLDS && pace->sent_bytes >= PACE_BYTES))
        set_pace(s, OUTLET_HOLDS);
    else
        pace_late_replies(s);
}

void outlet_note(struct conn *c, size_t sent)
{
    struct server *s = c->server;
    const size_t size = c->state == CONN_CLOSED ? 0 : c->out.capacity + c->parked_bytes;
    if (sent > 0 || c->out.size == 0) /* making a large reply may have taken this turn seconds */
        c->sent_us = conn_sendable_bytes(c) > CONN_READ_SIZE ? clock_boot_us() : s->now_us;
    note_pace(c, size, sent);
    s->unsent_bytes += size;
    s->unsent_bytes -= c->unsent_bytes;
    c->unsent_bytes = size;
    client_memory_note(c);
}

bool outlet_may_take(const struct conn *c)
{
    return conn_sendable_bytes(c) <
           (c->server->unsent_bytes > OUTLET_BYTES_MAX ? CONN_READ_SIZE : CONN_UNSENT_MAX);
}

/* What it keeps in memory, alone or with others. */
static size_t held_bytes(const struct conn *c)
{
    return c->unsent_bytes + c->shared.unsent_bytes;
}

static void close_one(struct conn *c, const char *why)
{
    struct server *s = c->server;
    log_warn("client", "closing a client whose replies take the memory that others need",
             "id=%llu addr=%s bytes=%zu all=%llu why=\"%s\"", (unsigned long long)c->id,
             c->address, held_bytes(c), (unsigned long long)s->unsent_bytes, why);
    s->stats.output_limit_closes++;
    conn_close(c, "unsent replies of all clients");
}

static struct conn *largest(struct server *s)
{
    struct conn *found = NULL;
    struct queue_node *node = queue_first(&s->conns);
    for (; node != NULL; node = queue_next(&s->conns, node)) {
        struct conn *c = container_of(node, struct conn, node);
        if (found == NULL || held_bytes(c) > held_bytes(found))
            found = c;
    }
    return found;
}

/* The largest, if all others hold more than bytes. */
static struct conn *largest_beyond(struct server *s, uint64_t bytes)
{
    struct conn *c = s->unsent_bytes > bytes ? largest(s) : NULL;
    return c != NULL && s->unsent_bytes > bytes + held_bytes(c) ? c : NULL;
}

static void close_largest(struct server *s)
{
    for (struct conn *c; (c = largest_beyond(s, OUTLET_BYTES_HARD)) != NULL;) {
        close_one(c, "it holds most");
        outlet_free(s, &c->out); /* the turn may go on for long */
    }
}

void outlet_limit(struct server *s)
{
    if (largest_beyond(s, OUTLET_BYTES_HARD + TURN_SLACK_BYTES) == NULL)
        return;
    conns_send_early(s);
    close_largest(s);
}

void outlet_turn(struct server *s)
{
    if (s->outlet_pace.state == OUTLET_HOLDS && s->now_us > s->outlet_pace.since_us + PACE_US)
        set_pace(s, OUTLET_GIVEN_UP);
    close_largest(s);
}

void outlet_cron(struct server *s)
{
    struct queue_node *node = queue_first(&s->conns), *next;
    for (; node != NULL && s->unsent_bytes > OUTLET_BYTES_MAX; node = next) {
        next = queue_next(&s->conns, node);
        struct conn *c = container_of(node, struct conn, node);
        if (conn_sendable_bytes(c) > CONN_READ_SIZE && s->now_us > c->sent_us + STALL_US &&
            !conn_socket_has_room(c))
            close_one(c, "it takes nothing");
    }
}
