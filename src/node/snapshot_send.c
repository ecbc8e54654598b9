/* snapshot_send.c -- the leader's half of a transfer (ARCHITECTURE §3.7 steps 1-3).
 *
 *   IDLE -- a peer is behind the log --> FLUSH --> CHECKPOINT --> STREAM --> DROP --> IDLE
 *                                                  hard links     offer, chunks
 *
 * The flush is for a peer that has a log and no state: its log may begin far behind what this
 * node's store holds, which after a loss of its own may be nothing at all. One transfer at a time;
 * all disk work is the snapshot worker's, one chunk a job, and not more than snapshot-rate bytes a
 * second, evenly: they share loops, disks and cores with clients' writes. Whatever is lost on the
 * way is asked for again by offering anew: the answer says where to go on.
 *
 * A peer that refuses what it has got whole may have found a bad block that nobody reads here. So
 * the checkpoint's rows are read before the DROP (CHECK). If the fault is ours, another voter has
 * to lead and send. The state stays: with that peer out, it may be one of two copies. */

#include "node/consensus_internal.h"

#include <inttypes.h>

#include "base/crc32c.h"
#include "base/log.h"
#include "base/panic.h"
#include "kv/kv.h"
#include "kv/state_store.h"

#define SNAPSHOT_WINDOW RECEIVE_QUEUE_MAX /* chunks sent and not yet written there */
#define BURST_US 10000   /* what was not sent in the last of these is not made up for */
#define HURRY_MAX 10     /* 2^this times snapshot-rate */
#define OFFER_AGAIN 5    /* election timeouts without progress */
#define GIVE_UP 50       /* election timeouts without a word */
#define GIVE_WAY 10      /* the same, while another peer waits for a snapshot */
#define REFUSED_MAX 5    /* a peer that refuses waits 2, 4 ... 2^this election timeouts */
#define FAILED_MAX 2     /* failures in a row, after which one of our disk costs the office */
#define LINGER 30        /* election timeouts that the peer has to go on behind the snapshot */

/* --- in the worker ---------------------------------------------------------------------------- */

static void checkpoint_work(struct job *job)
{
    struct snapshot_send *s = container_of(job, struct snapshot_send, job);
    s->status = state_store_checkpoint(s->place.store, s->id, s->path, &s->error);
    if (s->status != STATUS_OK)
        return;
    s->status = snapshot_look(&s->place, s->path, &s->about, &s->error);
    struct error e;
    if (s->status == STATUS_CORRUPT && !s->is_lone) { /* the files are the state's */
        const enum status noted = state_store_set_damaged(s->place.store, s->error.text, &e);
        (void)noted; /* the next start may find it itself */
    }
    if (s->status == STATUS_OK)
        s->status = snapshot_list(&s->place, s->path, &s->files, &s->error);
}

static void read_work(struct job *job)
{
    struct snapshot_send *s = container_of(job, struct snapshot_send, job);
    const struct snapshot_file *file = snapshot_file_at(&s->files, s->position);
    const uint64_t offset = s->position - file->begin;
    const size_t size = (size_t)MIN(file->size - offset, s->chunk_max);
    char path[DISK_PATH_MAX];
    buf_reset(&s->chunk);
    s->status = disk_join(path, s->path, file->name, &s->error);
    if (s->status == STATUS_OK)
        s->status = disk_read(s->place.disk, path, (struct disk_span){offset, size}, &s->chunk,
                              &s->error);
    if (s->status == STATUS_OK && s->chunk.size != size)
        s->status = fail(&s->error, STATUS_IO, "%.100s is shorter than it was", file->name);
}

static bool node_goes_on(void *context)
{
    return !workers_are_stopped(&container_of(context, struct consensus, send)->o.workers);
}

static void check_work(struct job *job)
{
    struct snapshot_send *s = container_of(job, struct snapshot_send, job);
    const struct kv_options options = {.path = s->path, .read_only = true};
    if (s->checked == NULL)
        s->status = kv_open(s->place.disk, &options, &s->checked, &s->error);
    if (s->status == STATUS_OK)
        s->status = snapshot_read_rows(s->checked, &s->check_from, node_goes_on, s, &s->error);
}

static void close_checked(struct snapshot_send *s)
{
    kv_close(s->checked);
    s->checked = NULL;
    buf_clear(&s->check_from);
}

static void drop_work(struct job *job)
{
    struct snapshot_send *s = container_of(job, struct snapshot_send, job);
    close_checked(s);
    s->status = state_store_drop_checkpoint(s->place.store, s->id, &s->error);
}

static void job_ended(struct job *job)
{
    container_of(job, struct snapshot_send, job)->job_done = true;
}

static void submit(struct consensus *c, void (*work)(struct job *))
{
    struct snapshot_send *s = &c->send;
    CHECK(!s->job_runs);
    s->job = (struct job){.work = work, .done = job_ended};
    s->job_runs = true;
    s->job_done = false;
    c->o.workers.submit(c->o.workers.context, WORKER_SNAPSHOT, &s->job);
}

/* --- its beginning and its end ---------------------------------------------------------------- */

static void tell_core(struct consensus *c, raft_node node, bool ok)
{
    step_quietly(c, &(struct raft_input){.type = RAFT_SNAPSHOT_ENDED, .node = node, .ok = ok});
}

static bool is_there(const struct consensus *c, const struct peer *p)
{
    return p->up[CHANNEL_DATA] && c->now_us - p->heard_us < 2 * election_us(c);
}

/* The peer that is served next; those that cannot be reached, or are silent (an emptied node takes
 * connections, too), are asked about again later. */
static struct peer *next_peer(struct consensus *c)
{
    for (size_t i = 0; i < PEERS_MAX; i++) {
        struct peer *p = &c->peers[i];
        if (p->node == 0 || !p->snapshot_wanted)
            continue;
        const bool possible = is_there(c, p) && is_leader(c) && c->commit_index > 0 &&
                              c->digests.wrong_index == 0 && c->o.state != NULL &&
                              c->now_us >= p->snapshot_after_us;
        if (possible && !snapshot_is_installing(c))
            return p;
        p->snapshot_wanted = false;
        tell_core(c, p->node, false);
    }
    return NULL;
}

bool snapshot_state_is_elsewhere(struct consensus *c, raft_node except)
{
    if (!is_leader(c)) /* a node without a state may be elected, but it commits nothing */
        return c->leader != 0 && is_of_our_term(c, c->commit_index);
    struct raft_status at;
    raft_status(c->raft, &at);
    for (uint32_t i = 0; i < c->config.incoming.count; i++) {
        const raft_node node = c->config.incoming.node[i];
        const raft_index applied = pace_told_by(c, peer_find(c, node));
        if (node != except && applied != 0 && applied + 1 >= at.first_index)
            return true;
    }
    return false;
}

static void start(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    struct peer *p = next_peer(c);
    if (p == NULL)
        return;
    p->snapshot_wanted = false;
    s->to = p->node;
    s->begun_us = c->now_us;
    s->term = c->term;
    s->id = c->boot << 32 | ++s->next_id;
    s->acked = s->sent = 0;
    s->heard_us = s->moved_us = c->now_us;
    s->offered_us = 0;
    s->ended = false;
    s->is_lone = !snapshot_state_is_elsewhere(c, s->to);
    s->chunk_max = c->o.snapshot_chunk_bytes;
    s->flush_to = c->commit_index;
    s->step = SEND_FLUSH;
}

static bool pins_too_much(const struct consensus *c, const struct raft_status *at)
{
    const struct snapshot_send *s = &c->send;
    const uint64_t appended = c->compaction.log_bytes - s->log_bytes;
    return compact_is_too_much(c, at, appended, s->files.bytes);
}

/* A peer without room, or whom we send what is damaged, is not worth a checkpoint every moment. */
static void note_refusal(struct consensus *c, bool ok)
{
    const struct snapshot_send *s = &c->send;
    struct peer *p = peer_find(c, s->to);
    if (p == NULL || (!ok && !s->ended))
        return;
    p->snapshots_refused = ok ? 0 : MIN(p->snapshots_refused + 1, REFUSED_MAX);
    p->snapshot_after_us = ok ? 0 : c->now_us + (election_us(c) << p->snapshots_refused);
}

static void drop(struct consensus *c)
{
    c->send.step = SEND_DROP;
    submit(c, drop_work);
}

static uint64_t linger_end_us(const struct consensus *c)
{
    return c->now_us + LINGER * election_us(c);
}

static void end(struct consensus *c, bool ok)
{
    struct snapshot_send *s = &c->send;
    CHECK(!s->job_runs);
    struct raft_status at;
    raft_status(c->raft, &at);
    s->hurry = ok ? 0 : MIN(s->hurry + pins_too_much(c, &at), HURRY_MAX);
    if (is_leader(c) && c->term == s->term)
        tell_core(c, s->to, ok);
    note_refusal(c, ok);
    s->count += ok;
    struct peer *p = peer_find(c, s->to);
    if (ok && p != NULL)
        p->pin = (struct snapshot_pin){.index = s->about.index, .term = s->term,
                                       .until_us = linger_end_us(c), .bytes = s->files.bytes};
    log_info("consensus", ok ? "a snapshot was sent" : "a snapshot was not taken",
             "node=%" PRIu64 " index=%" PRIu64 " bytes=%" PRIu64 " acknowledged=%" PRIu64, s->to,
             s->about.index, s->files.bytes, s->acked);
    c->compaction.due = true;
    if (!ok && s->ended && s->acked > 0 && s->acked == s->files.bytes)
        s->step = SEND_CHECK;
    else
        drop(c);
}

static void hand_over(struct consensus *c)
{
    const raft_node to = is_leader(c) ? health_successor(c) : 0;
    if (to == 0)
        return;
    log_warn("consensus", "this node cannot send its state: handing over", "to=%" PRIu64, to);
    step_quietly(c, &(struct raft_input){.type = RAFT_TRANSFER, .node = to});
}

static void end_by_own_fault(struct consensus *c, const char *what)
{
    struct snapshot_send *s = &c->send;
    const bool is_of_disk = s->status == STATUS_IO;
    log_error("consensus", what, "error=\"%s\"", s->error.text);
    s->ended = true; /* not at once again */
    end(c, false);
    const struct peer *p = peer_find(c, s->to);
    if (is_of_disk && p != NULL && p->snapshots_refused >= FAILED_MAX)
        hand_over(c);
}

/* After the transfer the pin follows the peer as long as it moves, up to the entries that stay for
 * all: what was written meanwhile may be more than those, and the next transfer would end no
 * better. */
static raft_index follow_peer(struct consensus *c, const struct raft_status *at, size_t i)
{
    struct peer *p = peer_find(c, at->peers[i].node);
    if (p == NULL || p->pin.index == 0)
        return 0;
    struct snapshot_pin *pin = &p->pin;
    const raft_index match = at->peers[i].match_index;
    if (match > pin->index) {
        pin->index = match;
        pin->until_us = linger_end_us(c);
    }
    if (c->term != pin->term || c->now_us > pin->until_us ||
        match + 1 >= c->compaction.tail_first ||
        compact_lacks_too_much(c, at, pin->index, pin->bytes))
        pin->index = 0;
    return pin->index;
}

raft_index snapshot_send_pin(struct consensus *c, const struct raft_status *at)
{
    raft_index lowest = c->send.step == SEND_STREAM ? c->send.about.index : 0;
    for (size_t i = 0; is_leader(c) && i < at->peer_count; i++) {
        const raft_index pin = follow_peer(c, at, i);
        if (pin != 0 && (lowest == 0 || pin < lowest))
            lowest = pin;
    }
    return lowest;
}

/* --- the stream ------------------------------------------------------------------------------- */

static void offer(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    struct buf files = {0};
    snapshot_files_encode(&s->files, &files);
    const struct wire_snapshot_offer o = {
        .term = s->term, .id = s->id, .index = s->about.index, .log_term = s->about.term,
        .config = buf_bytes(&s->about.config), .files = buf_bytes(&files),
    };
    buf_reset(&c->out);
    wire_encode_snapshot_offer(&c->out, &o);
    buf_clear(&files);
    const struct bytes frame = buf_bytes(&c->out);
    peers_send_frame(c, s->to, CHANNEL_DATA, &frame, 1);
    s->offered_us = c->now_us;
}

static void send_chunk(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    const struct bytes data = buf_bytes(&s->chunk);
    if (s->position != s->sent)
        return; /* it was told to go on elsewhere while this was read */
    const struct wire_snapshot_chunk chunk = {
        .id = s->id, .position = s->position, .crc = crc32c(0, data)};
    buf_reset(&c->out);
    wire_encode_snapshot_chunk(&c->out, &chunk);
    const struct bytes parts[] = {buf_bytes(&c->out), data};
    peers_send_frame(c, s->to, CHANNEL_DATA, parts, ARRAY_COUNT(parts));
    s->sent += data.size;
}

/* Each transfer that could not keep up with what is written is followed by one twice as fast, or
 * there might never be an end. */
static uint64_t rate(const struct consensus *c)
{
    const uint64_t set = atomic_load_explicit(&c->snapshot_rate, memory_order_relaxed);
    return MIN(set, UINT64_MAX >> (HURRY_MAX + 20)) << c->send.hurry;
}

static void fill_budget(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    const uint64_t us = MIN(c->now_us - MIN(c->now_us, s->budget_us), 1000000);
    const uint64_t most = s->chunk_max + rate(c) / (1000000 / BURST_US);
    s->budget = MIN(s->budget + us * rate(c) / 1000000, most);
    s->budget_us = c->now_us;
}

/* Whether the transfer makes no sense any more. */
/* There is one transfer at a time, and the peer that waits may be the silent one's replacement. */
static bool gives_way(const struct consensus *c, const struct peer *to)
{
    if (c->now_us - to->heard_us <= GIVE_WAY * election_us(c))
        return false;
    for (size_t i = 0; i < PEERS_MAX; i++)
        if (c->peers[i].node != 0 && c->peers[i].snapshot_wanted && is_there(c, &c->peers[i]))
            return true;
    return false;
}

/* The flush may take any time: the peer is asked nothing meanwhile, and no log is kept for it. */
static bool is_lost(const struct consensus *c)
{
    const struct snapshot_send *s = &c->send;
    struct raft_status at;
    raft_status(c->raft, &at);
    const struct peer *to = peer_find((struct consensus *)c, s->to);
    if (!is_leader(c) || c->term != s->term || c->stopping || to == NULL || gives_way(c, to))
        return true;
    if (s->step == SEND_FLUSH)
        return c->now_us - to->heard_us > GIVE_UP * election_us(c);
    return c->now_us - s->heard_us > GIVE_UP * election_us(c) || pins_too_much(c, &at);
}

static void flush(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    if (is_lost(c)) {
        if (is_leader(c) && c->term == s->term)
            tell_core(c, s->to, false);
        s->step = SEND_IDLE;
    } else if (deliver_flush(c, s->flush_to)) {
        s->step = SEND_CHECKPOINT;
        snapshot_place(c, &s->place);
        submit(c, checkpoint_work);
    }
}

static void stream(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    if (is_lost(c)) {
        end(c, false);
        return;
    }
    const uint64_t still_us = c->now_us - MAX(s->moved_us, s->offered_us);
    if (s->offered_us == 0 || still_us > OFFER_AGAIN * election_us(c))
        offer(c);
    fill_budget(c);
    const uint64_t window = (uint64_t)SNAPSHOT_WINDOW * s->chunk_max;
    const bool has_room = s->sent - s->acked < window && s->budget >= s->chunk_max;
    if (s->moved_us > 0 && has_room && s->sent < s->files.bytes) {
        s->position = s->sent;
        s->budget -= s->chunk_max;
        submit(c, read_work);
    }
}

void snapshot_send_ack(struct consensus *c, raft_node from, const struct wire_snapshot_ack *ack)
{
    struct snapshot_send *s = &c->send;
    if (s->step != SEND_STREAM || from != s->to || ack->id != s->id ||
        ack->position > s->files.bytes)
        return;
    s->heard_us = c->now_us;
    if (ack->state == ACK_DONE || ack->state == ACK_REFUSED) {
        s->ended = true;
        s->ended_ok = ack->state == ACK_DONE;
        return;
    }
    if (ack->state == ACK_FROM) {
        s->sent = s->acked = ack->position;
        s->moved_us = c->now_us;
    } else if (ack->position > s->acked && ack->position <= s->sent) {
        s->acked = ack->position;
        s->moved_us = c->now_us;
    }
}

void snapshot_send_up(struct consensus *c, raft_node node)
{
    if (c->send.step == SEND_STREAM && c->send.to == node)
        c->send.offered_us = 0;
}

/* --- the turn --------------------------------------------------------------------------------- */

static void checkpoint_ended(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    if (s->status == STATUS_CORRUPT && !s->is_lone)
        panic("the state is damaged: %s. Start this node again: it makes its state anew from its"
              " log or from another member", s->error.text);
    if (s->status != STATUS_OK) {
        end_by_own_fault(c, "cannot make a checkpoint");
        return;
    }
    CHECK(s->about.index >= s->flush_to);
    struct raft_status at;
    raft_status(c->raft, &at);
    s->log_bytes = c->compaction.log_bytes - compact_bytes_behind(c, &at, s->about.index);
    s->step = SEND_STREAM;
    s->ended = false;
    s->moved_us = 0; /* nothing is sent before the offer was answered */
    s->heard_us = s->budget_us = c->now_us;
    log_info("consensus", "sending a snapshot", "node=%" PRIu64 " index=%" PRIu64 " files=%u "
             "bytes=%" PRIu64, s->to, s->about.index, s->files.count, s->files.bytes);
}

static void rows_checked(struct consensus *c)
{
    const struct snapshot_send *s = &c->send;
    if (s->status != STATUS_OK) {
        log_error("consensus", s->status == STATUS_CORRUPT
                      ? "a snapshot was refused since this node's state has a bad block"
                      : "cannot read a checkpoint", "error=\"%s\"", s->error.text);
        hand_over(c);
    }
    if (s->status != STATUS_OK || s->check_from.size == 0)
        drop(c);
}

/* A piece for each chunk that might be sent: about as fast as the peer has read them. */
static void check(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    fill_budget(c);
    if (!is_leader(c) || c->stopping) {
        drop(c);
    } else if (s->budget >= s->chunk_max) {
        s->budget -= s->chunk_max;
        submit(c, check_work);
    }
}

static void job_results(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    s->job_runs = s->job_done = false;
    switch (s->step) {
    case SEND_IDLE:
    case SEND_FLUSH: /* no job of theirs */
        return;
    case SEND_CHECKPOINT:
        checkpoint_ended(c);
        return;
    case SEND_STREAM:
        if (s->status == STATUS_OK)
            send_chunk(c);
        else
            end_by_own_fault(c, "cannot read a checkpoint");
        return;
    case SEND_CHECK:
        rows_checked(c);
        return;
    case SEND_DROP: /* if that failed, the next start sweeps it away */
        s->step = SEND_IDLE;
        snapshot_files_clear(&s->files);
        buf_clear(&s->chunk);
        return;
    }
}

void snapshot_send_turn(struct consensus *c)
{
    struct snapshot_send *s = &c->send;
    if (s->job_done)
        job_results(c);
    if (s->job_runs)
        return;
    if (s->step == SEND_STREAM && s->ended)
        end(c, s->ended_ok);
    else if (s->step == SEND_STREAM)
        stream(c);
    else if (s->step == SEND_CHECK)
        check(c);
    else if (s->step == SEND_IDLE)
        start(c);
    if (s->step == SEND_FLUSH)
        flush(c);
}

void snapshot_send_close(struct consensus *c)
{
    close_checked(&c->send);
    snapshot_files_clear(&c->send.files);
    buf_clear(&c->send.about.config);
    buf_clear(&c->send.chunk);
}
