/* reply_queue.c -- the slots of a connection: replies leave in the order of their requests. */

#include "server/conn.h"

#include <stdlib.h>
#include "base/panic.h"
#include "server/outlet.h"
#include "server/pending.h"
#include "server/postponed.h"
#include "server/server.h"

#define SLOT_MEMORY_KEPT 1024 /* bytes of reply memory that a free slot keeps */
#define FREE_SLOTS_MAX 65536

struct slot *slot_push(struct conn *c, struct command_info *info)
{
    struct server *s = c->server;
    struct slot *slot = s->free_slots;
    if (slot != NULL) {
        s->free_slots = slot->next;
        s->free_slot_count--;
    } else {
        slot = xcalloc(1, sizeof(*slot));
    }
    struct session *session = &c->session;
    slot->shard = (struct reply_slot){.owner = c};
    slot->conn = c;
    slot->info = info;
    slot->request_bytes = c->request_bytes;
    slot->reply_from = SIZE_MAX; /* until slot_begin(): no reply */
    slot->pending = NULL;
    slot->forecast = (struct reply_forecast){};
    slot->kind = SLOT_COMMAND;
    slot->flight = FLIGHT_NONE;
    slot->protocol = session->protocol;
    slot->is_done = slot->is_late = slot->is_postponed = false;
    slot->is_silent = session->is_silent || session->skips_next;
    session->skips_next = false;
    slot->caching = c->tracker.caching;
    slot->next = NULL;
    slot->prev = c->last;
    if (c->last != NULL)
        c->last->next = slot;
    else
        c->first = slot;
    c->last = slot;
    c->slot_count++;
    return slot;
}

static void drop_pushes(struct slot *slot)
{
    buf_clear(&slot->pushes);
    if (slot->conn->pushed == slot)
        slot->conn->pushed = NULL;
}

static void drop_forecast(struct slot *slot)
{
    slot->conn->server->forecast.bytes -= slot->forecast.bytes;
    slot->forecast.bytes = 0;
}

static void slot_release(struct slot *slot)
{
    struct server *s = slot->conn->server;
    CHECK(slot->shard.record == NULL);
    CHECK(slot->pending == NULL);
    slot->conn->parked_bytes -= slot->parked_bytes;
    slot->parked_bytes = 0;
    drop_forecast(slot);
    if (slot->conn->replying == slot)
        slot->conn->replying = NULL;
    if (slot->pushes.size > 0)
        drop_pushes(slot);
    slot->conn = NULL;
    if (slot->reply.capacity > SLOT_MEMORY_KEPT)
        buf_clear(&slot->reply);
    buf_reset(&slot->reply);
    if (s->free_slot_count >= FREE_SLOTS_MAX) {
        buf_clear(&slot->reply);
        buf_clear(&slot->words);
        free(slot);
        return;
    }
    slot->next = s->free_slots;
    s->free_slots = slot;
    s->free_slot_count++;
}

static void slot_unlink(struct slot *slot)
{
    struct conn *c = slot->conn;
    if (slot->prev != NULL)
        slot->prev->next = slot->next;
    else
        c->first = slot->next;
    if (slot->next != NULL)
        slot->next->prev = slot->prev;
    else
        c->last = slot->prev;
    c->slot_count--;
}

void slot_pop(struct slot *slot)
{
    CHECK(slot == slot->conn->last);
    CHECK(slot->flight == FLIGHT_NONE);
    slot->conn->session.skips_next = slot->is_silent && !slot->conn->session.is_silent;
    slot_unlink(slot);
    slot_release(slot);
}

struct buf *slot_out(struct slot *slot)
{
    if (slot->is_silent || slot->kind != SLOT_COMMAND)
        return &slot->conn->server->discard;
    return slot->conn->first == slot ? &slot->conn->out : &slot->reply;
}

size_t slot_unsent_beside(const struct slot *slot)
{
    const struct conn *c = slot->conn;
    return conn_unsent_bytes(c) - (c->first == slot ? c->out.size : 0);
}

static void count_parked(struct slot *slot)
{
    struct conn *c = slot->conn;
    const size_t size = slot->reply.size + slot->pushes.size;
    c->parked_bytes = c->parked_bytes - slot->parked_bytes + size;
    slot->parked_bytes = size;
    if (c->parked_bytes > CONN_READ_SIZE)
        outlet_note(c, 0);
}

static bool holds_pushes_back(const struct conn *c, const struct slot *slot)
{
    return slot->is_done || (slot->is_late && (c->tracker.is_on || slot->pushes.size > 0));
}

/* NULL: it follows none. */
static struct slot *slot_before_push(const struct conn *c)
{
    if (c->replying != NULL && (c->pushed == NULL || c->pushed == c->replying))
        return c->replying;
    struct slot *slot = c->last;
    while (slot != NULL && slot != c->pushed && slot != c->replying && !holds_pushes_back(c, slot))
        slot = slot->prev;
    return slot;
}

void slots_add_push(struct conn *c, struct bytes bytes)
{
    struct slot *slot = slot_before_push(c);
    buf_append_bytes(slot == NULL ? &c->out : &slot->pushes, bytes);
    if (slot == NULL || bytes.size == 0)
        return;
    c->pushed = slot;
    count_parked(slot);
}

bool slots_hold_push(const struct conn *c)
{
    return slot_before_push(c) != NULL;
}

void slots_release_pushes(struct conn *c)
{
    c->replying = NULL;
    if (c->pushed == NULL || holds_pushes_back(c, c->first))
        return;
    buf_append_bytes(&c->out, buf_bytes(&c->first->pushes));
    drop_pushes(c->first);
    count_parked(c->first);
}

void slot_begin(struct slot *slot)
{
    slot->conn->replying = slot;
    slot->reply_from = slot_out(slot)->size;
}

void slot_make_late(struct slot *slot)
{
    struct conn *c = slot->conn;
    slot->is_late = true;
    drop_forecast(slot); /* the shard paces it */
    c->replying = NULL;
    if (slot->flight == FLIGHT_WRITE) {
        slot->flight = FLIGHT_READ;
        c->writes_in_flight--;
        c->reads_in_flight++;
    }
}

void slot_block(struct slot *slot)
{
    struct conn *c = slot->conn;
    if (c->blocked == slot)
        return; /* lost by the others while it lived, and registered anew (§3.5 step 7) */
    CHECK(c->blocked == NULL);
    CHECK(slot == c->first); /* all before it are answered, none behind it is taken */
    CHECK(slot == c->last);
    c->blocked = slot;
    drop_forecast(slot); /* it may wait for ever */
    forecast_learn(slot, 0);
    slots_release_pushes(c);
    conn_watch_end(c, true);
    conn_make_ready(c); /* to be read again, see read_ahead() */
}

static void unblock(struct conn *c)
{
    if (c->blocked == NULL)
        return;
    c->blocked = NULL;
    conn_watch_end(c, false);
}

void slot_wake(struct slot *slot)
{
    CHECK(slot == slot->conn->blocked);
    unblock(slot->conn);
}

void slot_complete(struct slot *slot)
{
    struct conn *c = slot->conn;
    CHECK(!slot->is_done);
    slot->is_done = true;
    drop_forecast(slot); /* the outlet counts the reply, however long it is parked */
    if (c->replying == slot)
        c->replying = NULL;
    if (slot != c->first)
        count_parked(slot);
    if (slot == c->blocked)
        unblock(c);
    if (slot->flight == FLIGHT_READ)
        c->reads_in_flight--;
    else if (slot->flight == FLIGHT_WRITE)
        c->writes_in_flight--;
    slot->flight = FLIGHT_NONE;
    while (c->first != NULL && (c->first->is_done || c->first->is_postponed)) {
        struct slot *head = c->first;
        if (head->is_postponed)
            postponed_run(head);
        if (head->reply.size > 0)
            buf_append_bytes(&c->out, buf_bytes(&head->reply));
        if (head->pushes.size > 0)
            buf_append_bytes(&c->out, buf_bytes(&head->pushes));
        slot_unlink(head);
        slot_release(head);
    }
    buf_recycle(&c->server->discard);
    conn_note_output(c);
    if (c->slot_count == 0 && c->state == CONN_ALONE)
        c->state = CONN_OPEN;
    if (c->waits || !c->reads_enabled || (c->state == CONN_CLOSING && c->slot_count == 0))
        conn_make_ready(c);
}

void slots_free(struct server *s)
{
    while (s->free_slots != NULL) {
        struct slot *slot = s->free_slots;
        s->free_slots = slot->next;
        buf_clear(&slot->reply);
        buf_clear(&slot->words);
        free(slot);
    }
    s->free_slot_count = 0;
}

void slots_forget(struct conn *c)
{
    struct server *s = c->server;
    unblock(c);
    if (s->hold_count > 0 && s->holds[0].slot->conn == c)
        s->hold_count = 0;
    for (struct slot *slot = c->first, *next; slot != NULL; slot = next) {
        next = slot->next;
        if (slot->shard.record != NULL)
            shard_forget(s->shard, &slot->shard);
        slot->shard.record = NULL;
        if (slot->pending != NULL)
            pending_cancel(slot->pending);
        slot_unlink(slot);
        slot_release(slot);
    }
    confirm_forget(s, &c->confirm);
    c->reads_in_flight = c->writes_in_flight = 0;
}
