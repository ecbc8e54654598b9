/* relay_peers.c -- bytes between the data halves of nodes, over the peers' data connections.
 *
 *   shard -- MAIL_RELAY --> relay_send -- WIRE_RELAY --> relay_receive -- MAIL_RELAYED --> shard
 *   shard -- MAIL_PREPARE -----------> -- WIRE_PREPARE -------------> -- MAIL_TO_PREPARE --> shard
 *
 * At most once: what finds no connection or no room is gone. Frames of a connection are numbered
 * from 1, so that the receiver sees when some were lost. That a connection came to stand, or is
 * gone, is told to the shard, and never lost.
 *
 * Entries and batches share the connection, and wait behind what is relayed. So publishers wait
 * while a second portion is whole and the first still unsent; not for a peer that takes nothing.
 *
 * A stamp is of a committed entry. Who has not heard yet that it is committed asks the leader, lest
 * the message waits for a heartbeat. So does, again and again, who has clients that wait for what
 * others write. */

#include "node/consensus_internal.h"

#include "base/mailbox.h"
#include "node/block.h"

#define RELAY_BYTES_MAX ((uint64_t)32 << 20) /* mailed to the shard and not taken yet */
#define RELAY_ROOM_KEPT (MAIL_ROOM_KEPT / 2) /* relayed frames leave room for all else */
#define PORTION_BYTES ((size_t)256 << 10)
#define STILL_ELECTIONS 5 /* a slow connection takes a third of its socket's buffer at a time */

static void send_to(struct consensus *c, struct peer *p, const struct consensus_mail *mail)
{
    const struct wire_relay relay = {
        .boot = c->boot,
        .stream = p->relay_stream,
        .sequence = ++p->relay_sequence,
        .stamp = mail->index,
    };
    buf_reset(&c->out);
    wire_encode_relay(&c->out, &relay);
    if (is_leader(c))
        step_quietly(c, &(struct raft_input){.type = RAFT_COMMIT_WANTED, .node = p->node});
    const struct bytes parts[] = {buf_bytes(&c->out), block_bytes(mail->block)};
    peers_send_frame(c, p->node, CHANNEL_DATA, parts, ARRAY_COUNT(parts));
    p->flow.portion_bytes += parts[1].size;
}

static bool is_jammed(struct consensus *c, struct peer *p)
{
    const struct transport_port *t = &c->o.transport;
    struct relay_flow *f = &p->flow;
    if (f->portion_bytes < PORTION_BYTES || t->unsent == NULL)
        return false;
    const uint64_t written = f->given - MIN(f->given, t->unsent(t->context, p->node, CHANNEL_DATA));
    if (written > f->written || written >= f->portion_end)
        f->moved_us = c->now_us;
    f->written = MAX(f->written, written);
    if (written < f->portion_end)
        return c->now_us - f->moved_us < STILL_ELECTIONS * election_us(c);
    f->portion_end = f->given;
    f->portion_bytes = 0;
    return false;
}

void relay_send(struct consensus *c, const struct consensus_mail *mail)
{
    for (size_t i = 0; i < PEERS_MAX; i++) {
        struct peer *p = &c->peers[i];
        if (p->node != 0 && p->up[CHANNEL_DATA] && (mail->node == 0 || mail->node == p->node))
            send_to(c, p, mail);
    }
    block_unref(mail->block);
}

void relay_receive(struct consensus *c, raft_node from, const struct wire_relay *relay)
{
    const size_t size = relay->payload.size;
    if (c->relay_mailed + size > c->relay_taken + RELAY_BYTES_MAX ||
        mailbox_room(c->o.outbox) <= RELAY_ROOM_KEPT) {
        c->relay_dropped++; /* the gap in the numbers tells */
        return;
    }
    const struct shard_mail mail = {
        .kind = MAIL_RELAYED,
        .node = from,
        .boot = relay->boot,
        .stream = relay->stream,
        .sequence = relay->sequence,
        .index = relay->stamp,
        .block = block_new(relay->payload),
    };
    if (!mailbox_send(c->o.outbox, &mail)) {
        block_unref(mail.block);
        c->relay_dropped++;
        return;
    }
    c->relay_mailed += size;
    c->relay_stamp = MAX(c->relay_stamp, relay->stamp);
}

void relay_send_prepare(struct consensus *c, struct block *request)
{
    buf_reset(&c->out);
    wire_encode_prepare(&c->out);
    const struct bytes parts[] = {buf_bytes(&c->out), block_bytes(request)};
    for (size_t i = 0; i < PEERS_MAX; i++)
        if (c->peers[i].node != 0 && c->peers[i].up[CHANNEL_DATA])
            peers_send_frame(c, c->peers[i].node, CHANNEL_DATA, parts, ARRAY_COUNT(parts));
    block_unref(request);
}

/* Nobody misses it: it leaves most of the room to messages. */
void relay_receive_prepare(struct consensus *c, struct bytes request)
{
    if (c->relay_mailed + request.size > c->relay_taken + RELAY_BYTES_MAX / 4 ||
        mailbox_room(c->o.outbox) <= MAIL_ROOM_KEPT)
        return;
    const struct shard_mail mail = {.kind = MAIL_TO_PREPARE, .block = block_new(request)};
    if (mailbox_send(c->o.outbox, &mail))
        c->relay_mailed += request.size;
    else
        block_unref(mail.block);
}

void relay_peer(struct consensus *c, struct peer *p, bool is_up)
{
    if (is_up) {
        p->relay_stream = ++c->relay_streams;
        p->relay_sequence = 0;
    }
    p->relay_news = p->relay_news || is_up || p->up[CHANNEL_DATA];
}

static bool tell(struct consensus *c, raft_node node, bool is_up)
{
    const struct shard_mail mail = {.kind = MAIL_PEER, .node = node, .ok = is_up};
    return mailbox_send(c->o.outbox, &mail);
}

void relay_forget(struct consensus *c, raft_node node)
{
    if (!tell(c, node, false)) /* only a shard that has stood still for long has no room for it */
        c->relay_dropped++;
}

static void ask_for_commits(struct consensus *c)
{
    buf_reset(&c->out);
    wire_encode_commit_wanted(&c->out);
    const struct bytes part = buf_bytes(&c->out);
    peers_send_frame(c, c->leader, CHANNEL_CONTROL, &part, 1);
}

/* Once for each stamp: the answer may be lost, but heartbeats come. */
static void ask_commit(struct consensus *c)
{
    if (c->relay_stamp <= c->commit_index || c->relay_stamp <= c->relay_asked)
        return;
    c->relay_asked = c->relay_stamp;
    ask_for_commits(c);
}

/* It remembers that for an election timeout. */
static void ask_while_listening(struct consensus *c)
{
    if (!c->listens || c->now_us < c->listen_us)
        return;
    c->listen_us = c->now_us + election_us(c) / 2;
    ask_for_commits(c);
}

void relay_turn(struct consensus *c)
{
    if (c->leader != 0 && !is_leader(c)) {
        ask_commit(c);
        ask_while_listening(c);
    }
    bool is_any_jammed = false;
    for (size_t i = 0; i < PEERS_MAX; i++) {
        struct peer *p = &c->peers[i];
        if (p->node == 0)
            continue;
        if (p->relay_news)
            p->relay_news = !tell(c, p->node, p->up[CHANNEL_DATA]);
        is_any_jammed = is_jammed(c, p) || is_any_jammed;
    }
    if (is_any_jammed != c->is_relay_jammed)
        c->status_due = c->again = true;
    c->is_relay_jammed = is_any_jammed;
}
