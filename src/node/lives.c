/* lives.c -- see lives.h. */

#include "node/consensus_internal.h"

#include <inttypes.h>

#include "base/encode.h"
#include "base/log.h"
#include "base/panic.h"
#include "machine/entry.h"

#define ROW_FORMAT 1
#define TELL_US SECOND_US /* who is refused is told again */
#define HEARTBEATS_BEYOND 3 /* in a row show a loss; they have no checksum */

/* What a WIRE_LIFE frame says. */
struct said {
    struct life sender;
    uint32_t marks[LIVES_OWN];
    raft_term term;
    raft_index last_index;
    struct life receiver; /* boot 0: the sender has not heard of it */
    raft_index lost;      /* acknowledged by the receiver, which has it no more; 0 = none */
    bool is_refused;      /* the receiver, until it says who it is */
};

/* Whether the life with these marks knows the other as its own past, or is it. */
static bool descends(const struct life *life, const uint32_t marks[static LIVES_OWN],
                     const struct life *from)
{
    if (from->boot == 0 || life->incarnation != from->incarnation)
        return from->boot == 0 || life->incarnation > from->incarnation;
    if (life->boot < from->boot)
        return false;
    const uint64_t ago = life->boot - from->boot;
    return ago >= LIVES_OWN || marks[ago] == from->mark;
}

/* --- what is remembered ----------------------------------------------------------------------- */

static void put_life(struct buf *to, const struct life *life)
{
    buf_append_le64(to, life->incarnation);
    buf_append_le64(to, life->boot);
    buf_append_le32(to, life->mark);
}

static struct life take_life(struct reader *r)
{
    struct life life = {.incarnation = reader_le64(r)};
    life.boot = reader_le64(r);
    life.mark = reader_le32(r);
    return life;
}

/* format:1 own life:20 marks:4*16 is_outlived:1 count:1 (node:8 life:20)*count */
static void encode_row(const struct lives *l, struct buf *to)
{
    buf_append_u8(to, ROW_FORMAT);
    put_life(to, &l->own);
    for (size_t i = 0; i < LIVES_OWN; i++)
        buf_append_le32(to, l->marks[i]);
    buf_append_u8(to, l->is_outlived);
    buf_append_u8(to, (uint8_t)l->known_count);
    for (uint32_t i = 0; i < l->known_count; i++) {
        buf_append_le64(to, l->known[i].node);
        put_life(to, &l->known[i].newest);
    }
}

static bool decode_row(struct bytes row, struct lives *l)
{
    struct reader r;
    reader_init(&r, row);
    if (reader_u8(&r) != ROW_FORMAT)
        return false;
    l->own = take_life(&r);
    for (size_t i = 0; i < LIVES_OWN; i++)
        l->marks[i] = reader_le32(&r);
    l->is_outlived = reader_u8(&r) != 0;
    l->known_count = reader_u8(&r);
    if (r.failed || l->known_count > LIVES_KNOWN)
        return false;
    for (uint32_t i = 0; i < l->known_count; i++) {
        l->known[i].node = reader_le64(&r);
        l->known[i].newest = take_life(&r);
    }
    return !r.failed;
}

static size_t rows_under_way(const struct consensus *c)
{
    size_t count = 0;
    for (const struct queue_node *at = queue_first(&c->writes); at != NULL;
         at = queue_next(&c->writes, at))
        count += container_of(at, struct pending_write, node)->kind == WRITE_LIVES;
    return count;
}

/* Peers may start any number of times while the disk hangs; the newest row says it all. */
static void remember(struct consensus *c)
{
    c->lives.is_unwritten = rows_under_way(c) == LOG_LIVES_JOBS_MAX;
    if (c->lives.is_unwritten)
        return;
    buf_reset(&c->scratch);
    encode_row(&c->lives, &c->scratch);
    output_write(c, WRITE_LIVES, &(struct log_write){.lives = buf_bytes(&c->scratch)});
}

/* The marks move on by as many lives as were counted; builds that know of none leave gaps. */
static void next_life(struct lives *l, const struct log_identity *identity, uint64_t boot,
                      uint32_t mark)
{
    const uint64_t passed = boot - MIN(boot, l->own.boot);
    if (l->own.incarnation != identity->incarnation || passed == 0)
        *l = (struct lives){0}; /* a new node, or a cluster made of one */
    uint32_t marks[LIVES_OWN] = {mark};
    for (uint64_t i = passed; i > 0 && i < LIVES_OWN; i++)
        marks[i] = l->marks[i - passed];
    memcpy(l->marks, marks, sizeof(marks));
    l->own = (struct life){identity->incarnation, boot, mark};
}

enum status lives_open(struct consensus *c, struct bytes row, struct error *e)
{
    struct lives *l = &c->lives;
    if (row.size > 0 && !decode_row(row, l))
        *l = (struct lives){0}; /* of a later build: as if nobody had been heard */
    next_life(l, &c->identity, c->boot, (uint32_t)prng_next(&c->prng) | 1);
    if (l->is_outlived)
        c->digests.is_quarantined = true;
    buf_reset(&c->scratch);
    encode_row(l, &c->scratch);
    return log_store_write(c->o.log, &(struct log_write){.lives = buf_bytes(&c->scratch)}, 1, e);
}

void lives_introduced(struct consensus *c)
{
    struct error e;
    if (lives_open(c, BYTES_NONE, &e) != STATUS_OK)
        panic("cannot write which life this is: %s", e.text);
}

/* --- others ----------------------------------------------------------------------------------- */

static struct known_life *known_find(const struct consensus *c, raft_node node)
{
    for (uint32_t i = 0; i < c->lives.known_count; i++)
        if (c->lives.known[i].node == node)
            return (struct known_life *)&c->lives.known[i];
    return NULL;
}

/* The place of a node that is no peer any more: there are more places than peers. */
static struct known_life *known_need(struct consensus *c, raft_node node)
{
    struct lives *l = &c->lives;
    struct known_life *k = known_find(c, node);
    if (k != NULL)
        return k;
    if (l->known_count < LIVES_KNOWN)
        k = &l->known[l->known_count++];
    for (uint32_t i = 0; k == NULL && i < LIVES_KNOWN; i++)
        if (peer_find(c, l->known[i].node) == NULL)
            k = &l->known[i];
    CHECK(k != NULL);
    *k = (struct known_life){.node = node};
    return k;
}

bool lives_refuses(const struct consensus *c, raft_node from)
{
    const struct known_life *k = known_find(c, from);
    return k != NULL && k->is_refused;
}

bool lives_lets_through(uint8_t frame_type)
{
    return frame_type == WIRE_LIFE || frame_type == WIRE_DIGEST;
}

/* What a former life has acknowledged to us, who still lead, and the log of this one does not
 * reach. */
static raft_index lost_by(const struct consensus *c, raft_node from, const struct said *said)
{
    struct raft_status at;
    raft_status(c->raft, &at);
    for (size_t i = 0; at.role == RAFT_LEADER && said->term <= at.term && i < at.peer_count; i++)
        if (at.peers[i].node == from && at.peers[i].match_index > said->last_index)
            return at.peers[i].match_index;
    return 0;
}

static void judge(struct consensus *c, raft_node from, const struct said *said)
{
    struct known_life *k = known_need(c, from);
    const bool is_known = k->newest.boot == said->sender.boot &&
                          k->newest.mark == said->sender.mark;
    const bool was_refused = k->is_refused;
    k->lost = is_known ? 0 : lost_by(c, from, said);
    k->is_refused = k->lost != 0 || !descends(&said->sender, said->marks, &k->newest);
    if (k->is_refused && !was_refused)
        log_error("consensus", "a node runs on an older copy of its directory, and is not listened "
                  "to", "node=%" PRIu64 " boot=%" PRIu64 " known_boot=%" PRIu64 " lost=%" PRIu64,
                  from, said->sender.boot, k->newest.boot, k->lost);
    if (k->is_refused || is_known)
        return;
    k->newest = said->sender;
    remember(c);
}

/* --- ourselves -------------------------------------------------------------------------------- */

static void outlived(struct consensus *c, uint64_t known_boot, raft_index lost)
{
    log_error("consensus", "quarantined: this node runs on an older copy of its directory, others "
              "have heard later lives of it", "boot=%" PRIu64 " known_boot=%" PRIu64
              " lost=%" PRIu64 " what_to_do=\"%s\"", c->boot, known_boot, lost,
              c->o.auto_heal ? "it heals itself (auto-heal yes)"
                             : "stop it; unless its original still runs: empty its directory, "
                               "RAFT REPLACE it by itself");
    c->lives.is_outlived = true;
    c->digests.is_quarantined = true;
    c->status_due = true;
    remember(c);
}

static void look_at_self(struct consensus *c, const struct said *said)
{
    const struct lives *l = &c->lives;
    struct raft_status at;
    raft_status(c->raft, &at);
    const bool has_lost = said->lost > at.last_index;
    if (!l->is_outlived && (has_lost || !descends(&l->own, l->marks, &said->receiver)))
        outlived(c, said->receiver.boot, said->lost);
}

/* A heartbeat commits only what we have acknowledged. */
void lives_heartbeat(struct consensus *c, const struct raft_message *m, enum status taken)
{
    struct lives *l = &c->lives;
    if (taken == STATUS_OK)
        l->heartbeats_beyond = 0;
    if (taken != STATUS_BAD_MESSAGE || l->is_outlived)
        return;
    struct raft_status at;
    raft_status(c->raft, &at);
    if (m->from == at.leader && m->commit_index > at.last_index &&
        ++l->heartbeats_beyond == HEARTBEATS_BEYOND)
        outlived(c, c->boot, m->commit_index);
}

/* --- frames ----------------------------------------------------------------------------------- */

/* sender:20 marks:4*16 term:8 last_index:8 receiver:20 lost:8 is_refused:1 */
void lives_say(struct consensus *c, raft_node to, int channel)
{
    const struct peer *p = peer_find(c, to);
    if (p == NULL || c->raft == NULL || p->build.level < FEATURE_LEVEL_LIVES ||
        c->o.level_max < FEATURE_LEVEL_LIVES)
        return;
    const struct lives *l = &c->lives;
    const struct known_life *k = known_find(c, to);
    struct raft_status at;
    raft_status(c->raft, &at);
    buf_reset(&c->out);
    wire_encode_life(&c->out);
    put_life(&c->out, &l->own);
    for (size_t i = 0; i < LIVES_OWN; i++)
        buf_append_le32(&c->out, l->marks[i]);
    buf_append_le64(&c->out, at.term);
    buf_append_le64(&c->out, at.last_index);
    put_life(&c->out, k == NULL ? &(struct life){0} : &k->newest);
    buf_append_le64(&c->out, k == NULL ? 0 : k->lost);
    buf_append_u8(&c->out, k != NULL && k->is_refused);
    const struct bytes part = buf_bytes(&c->out);
    peers_send_frame(c, to, (enum peer_channel)channel, &part, 1);
}

static bool decode(struct bytes body, struct said *said)
{
    struct reader r;
    reader_init(&r, body);
    said->sender = take_life(&r);
    for (size_t i = 0; i < LIVES_OWN; i++)
        said->marks[i] = reader_le32(&r);
    said->term = reader_le64(&r);
    said->last_index = reader_le64(&r);
    said->receiver = take_life(&r);
    said->lost = reader_le64(&r);
    said->is_refused = reader_u8(&r) != 0;
    return !r.failed && said->sender.boot > 0 && said->sender.mark == said->marks[0];
}

void lives_receive(struct consensus *c, raft_node from, struct bytes body)
{
    struct said said;
    if (!decode(body, &said)) {
        c->frames_bad++;
        return;
    }
    judge(c, from, &said);
    look_at_self(c, &said);
    /* A frame of a former life may have come late: then the present one says again who it is. */
    if (!c->lives.is_outlived && (said.is_refused || lives_refuses(c, from)) &&
        c->now_us >= c->lives.told_us + c->o.tick_ms * 1000) {
        c->lives.told_us = c->now_us;
        lives_say(c, from, CHANNEL_CONTROL);
    }
}

void lives_tick(struct consensus *c)
{
    struct lives *l = &c->lives;
    if (l->is_unwritten)
        remember(c);
    if (l->is_outlived || c->now_us < l->told_us + TELL_US)
        return;
    l->told_us = c->now_us;
    for (uint32_t i = 0; i < l->known_count; i++)
        if (l->known[i].is_refused)
            lives_say(c, l->known[i].node, CHANNEL_CONTROL);
}
