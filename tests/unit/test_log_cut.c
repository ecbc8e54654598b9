/* test_log_cut.c -- a follower cuts its log (node/compact.c) while its disk is slow: frames of a
 * leader by hand to one consensus half, and a log writer that writes when the test says so. As a
 * leader it keeps the log for peers, and waits for flushes, of states too large for any test. */

#include "test.h"

#include <stdlib.h>

#include "base/mailbox.h"
#include "base/panic.h"
#include "kv/kv_mem.h"
#include "kv/state_store.h"
#include "node/consensus_internal.h"

#define LEADER 1
#define SELF 2
#define LAGGARD 3
#define TERM 3
#define ELECTION_TICKS 2000
#define ELECTION_S 20
#define JOBS_MAX 256
#define RESERVE_BYTES ((uint64_t)1 << 30)

struct world {
    struct kv_mem_disk *disk;
    struct log_store *log;
    struct state_store *state;
    struct mailbox *inbox, *outbox;
    struct consensus *consensus;
    uint64_t now_us, mailed, flush_to, terms_before;
    const struct log_job *jobs[JOBS_MAX];
    uint32_t job_count, jobs_written;
    uint64_t log_reads, sent_to_laggard; /* entries */
    uint8_t space, space_own;            /* as the data loop was told */
};

static uint64_t wall_ms(void *context)
{
    const struct world *w = context;
    return w->now_us / 1000;
}

static uint64_t boot_us(void *context)
{
    const struct world *w = context;
    return w->now_us;
}

static void send(void *context, uint64_t to, enum peer_channel channel, const struct bytes *parts,
                 size_t part_count)
{
    struct world *w = context;
    (void)channel, (void)parts;
    w->sent_to_laggard += to == LAGGARD ? part_count - 1 : 0;
}

static void know_peer(void *context, uint64_t node, const struct peer_address *address)
{
    (void)context, (void)node, (void)address;
}

static enum submitted submit_log(void *context, const struct log_job *job, bool in_place)
{
    struct world *w = context;
    assert_false(in_place);
    assert_true(w->job_count < JOBS_MAX);
    w->jobs[w->job_count++] = job;
    return SUBMIT_QUEUED;
}

static void run_job(void *context, enum worker worker, struct job *job)
{
    struct world *w = context;
    w->log_reads += worker == WORKER_LOG;
    job->work(job);
    job->done(job);
}

/* A tick passes; the data loop applies what it is mailed. */
static void turn(struct world *w)
{
    w->now_us += 10000;
    consensus_turn(w->consensus);
    struct shard_mail m;
    while (mailbox_receive(w->outbox, &m, 1) == 1) {
        if (m.kind == MAIL_COMMITTED)
            w->mailed = m.index;
        if (m.kind == MAIL_FLUSH)
            w->flush_to = m.index;
        if (m.kind == MAIL_STATUS) {
            w->space = m.space;
            w->space_own = m.space_own;
        }
        block_unref(m.block);
    }
}

/* The disk takes what the log writer was given so far, in order. */
static void disk_catches_up(struct world *w)
{
    struct error e;
    if (w->jobs_written == w->job_count)
        return;
    for (; w->jobs_written < w->job_count; w->jobs_written++) {
        const struct log_job *job = w->jobs[w->jobs_written];
        assert_int_equal(log_store_write(w->log, job->write, 1, &e), STATUS_OK);
    }
    const struct consensus_mail mail = {.kind = MAIL_PERSISTED,
                                        .id = w->jobs[w->job_count - 1]->id};
    assert_true(mailbox_send(w->inbox, &mail));
}

static void members_three(struct buf *payload)
{
    struct members m = {.next_node = 4, .level = 1};
    for (raft_node node = 1; node <= 3; node++)
        node_set_add(&m.config.incoming, node);
    members_encode(&m, payload);
}

/* Each an entry of its own, as leaders leave them that do nothing but win an election. */
static void write_terms(struct world *w, uint64_t terms)
{
    struct error e;
    for (uint64_t i = 1; i <= terms; i++) {
        const struct log_hard_state hard = {.current_term = TERM + i};
        const struct log_entry noop = {.term = TERM + i, .kind = RAFT_NOOP};
        const struct log_write write = {
            .hard_state = &hard, .first = 1 + i, .entries = &noop, .entry_count = 1};
        assert_int_equal(log_store_write(w->log, &write, 1, &e), STATUS_OK);
    }
}

static void open_log(struct world *w, struct log_recovered *found, struct buf *config)
{
    struct error e;
    const struct log_store_options options = {.disk = kv_mem_disk(w->disk), .dir = "node"};
    assert_int_equal(disk_make_dir(options.disk, "node", &e), STATUS_OK);
    assert_int_equal(log_store_open(&options, &w->log, found, &e), STATUS_OK);
    log_recovered_clear(found);
    const struct log_identity identity = {.cluster_id = "a test's cluster", .node_id = SELF};
    assert_int_equal(log_store_identify(w->log, &identity, &e), STATUS_OK);
    const struct log_hard_state hard = {.current_term = TERM};
    const struct log_reset reset = {1, TERM, buf_bytes(config), &hard};
    assert_int_equal(log_store_reset(w->log, &reset, &e), STATUS_OK);
    write_terms(w, w->terms_before);
    log_store_close(w->log);
    assert_int_equal(log_store_open(&options, &w->log, found, &e), STATUS_OK);
    const struct state_store_options state = {.disk = kv_mem_disk(w->disk), .dir = "node"};
    assert_int_equal(state_store_open(&state, &w->state, &e), STATUS_OK);
}

static struct world *world_open(uint64_t log_keep_bytes, uint64_t terms_before)
{
    struct world *w = xcalloc(1, sizeof(*w));
    w->terms_before = terms_before;
    w->now_us = 1000000;
    w->disk = kv_mem_disk_new(1);
    w->inbox = mailbox_new(sizeof(struct consensus_mail), TO_CONSENSUS_MAX);
    w->outbox = mailbox_new(sizeof(struct shard_mail), TO_SHARD_MAX);
    struct log_recovered found;
    struct buf config = {0};
    members_three(&config);
    open_log(w, &found, &config);
    const struct consensus_options options = {
        .log = w->log, .state = w->state, .recovered = &found, .log_keep_bytes = log_keep_bytes,
        .applied_index = 1, .applied_term = TERM, .applied_config = buf_bytes(&config),
        .inbox = w->inbox, .outbox = w->outbox,
        .clock = {w, wall_ms, boot_us}, .transport = {w, send, know_peer},
        .log_writer = {w, submit_log}, .workers = {w, run_job}, .tick_ms = 10,
        .heartbeat_ticks = 5, .election_ticks = ELECTION_TICKS, .self = {.host = "here", .port = 2},
        .disk = kv_mem_disk(w->disk), .dir = "node",
    };
    struct error e;
    assert_int_equal(consensus_open(&options, &w->consensus, &e), STATUS_OK);
    log_recovered_clear(&found);
    buf_clear(&config);
    return w;
}

static struct world *world_new(uint64_t log_keep_bytes)
{
    return world_open(log_keep_bytes, 0);
}

static void world_free(struct world *w)
{
    consensus_close(w->consensus);
    state_store_close(w->state);
    log_store_close(w->log);
    kv_mem_disk_free(w->disk);
    mailbox_free(w->inbox);
    mailbox_free(w->outbox);
    free(w);
}

/* An APPEND of the one entry that lies behind m->index. */
static void receive_append(struct world *w, struct raft_message *m, struct bytes payload)
{
    const struct raft_entry entry = {.term = m->term, .size = (uint32_t)payload.size,
                                     .kind = payload.size > 0 ? RAFT_DATA : RAFT_NOOP};
    m->type = RAFT_MSG_APPEND;
    m->from = LEADER;
    m->to = SELF;
    m->entry_count = 1;
    m->entries = &entry;
    struct buf frame = {0};
    wire_encode_raft(&frame, &(struct wire_raft_out){.message = m, .entries = &entry});
    buf_append_bytes(&frame, payload);
    consensus_receive(w->consensus, LEADER, buf_bytes(&frame));
    buf_clear(&frame);
    turn(w);
}

/* The leader's entry at index, behind which it has committed up to commit. */
static void receive(struct world *w, uint64_t index, uint64_t commit, struct bytes payload)
{
    struct raft_message m = {
        .term = TERM, .index = index - 1, .log_term = TERM, .commit_index = commit};
    receive_append(w, &m, payload);
}

/* The first entry of a new leader, which has committed all before it. */
static void receive_term(struct world *w, uint64_t index)
{
    struct raft_message m = {.term = TERM + index - 1, .index = index - 1,
                             .log_term = TERM + index - 2, .commit_index = index - 1};
    receive_append(w, &m, BYTES_NONE);
}

static void receive_entry(struct world *w, uint64_t index, uint64_t commit)
{
    receive(w, index, commit, BYTES_NONE);
}

static void state_is_flushed(struct world *w, uint64_t index)
{
    const struct consensus_mail applied = {.kind = MAIL_APPLIED, .index = index};
    const struct consensus_mail durable = {.kind = MAIL_DURABLE, .index = index};
    assert_true(mailbox_send(w->inbox, &applied));
    assert_true(mailbox_send(w->inbox, &durable));
    turn(w);
}

/* Seed 17959123790002 of the simulator (slow-disk): with as many writes under way as the core
 * gives out, an entry was committed by the others, applied and flushed here before it was given to
 * the log writer at all; the log was to be cut beyond its end, and the node stopped. */
static void a_log_is_not_cut_beyond_what_it_durably_holds(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    const uint64_t last = RAFT_WRITES_MAX + 10;
    for (uint64_t index = 2; index <= last; index++)
        receive_entry(w, index, index - 1);
    receive_entry(w, last + 1, last);
    assert_int_equal(w->job_count, RAFT_WRITES_MAX);
    assert_int_equal(w->mailed, last); /* applied here, though only the others hold it durably */

    state_is_flushed(w, last - 1);
    assert_int_equal(w->job_count, RAFT_WRITES_MAX); /* no cut */

    disk_catches_up(w);
    turn(w); /* the rest goes to the log writer */
    disk_catches_up(w);
    turn(w);
    state_is_flushed(w, last);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.count, 1);
    assert_int_equal(w->consensus->compaction.index, last);
    world_free(w);
}

static struct world *world_of_ten_entries(uint64_t log_keep_bytes)
{
    struct world *w = world_new(log_keep_bytes);
    for (uint64_t index = 2; index <= 10; index++)
        receive_entry(w, index, index);
    disk_catches_up(w);
    turn(w);
    return w;
}

/* After a restart it is applied from the log once more. */
static void what_is_not_flushed_is_not_cut(void **state)
{
    (void)state;
    struct world *w = world_of_ten_entries(1);
    assert_true(mailbox_send(w->inbox, &(struct consensus_mail){.kind = MAIL_APPLIED, .index = 9}));
    assert_true(mailbox_send(w->inbox, &(struct consensus_mail){.kind = MAIL_DURABLE, .index = 4}));
    turn(w);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.count, 1);
    assert_int_equal(w->consensus->compaction.index, 4);
    world_free(w);
}

/* Whoever gets the snapshot goes on with the entries behind it. */
static void what_follows_a_snapshot_under_way_is_not_cut(void **state)
{
    (void)state;
    struct world *w = world_of_ten_entries(1);
    w->consensus->send.about.index = 5;
    w->consensus->send.step = SEND_STREAM;
    w->consensus->durable_applied = 9;
    w->consensus->compaction.due = true;
    compact_tick(w->consensus);
    w->consensus->send.step = SEND_IDLE;
    assert_int_equal(w->consensus->compaction.index, 5);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.count, 1);
    world_free(w);
}

/* What was written while there was much to do stays, up to log-keep; at rest the log is not larger
 * than a snapshot would be. */
static void at_rest_less_of_the_log_stays(void **state)
{
    (void)state;
    static const uint8_t content[1 << 20];
    const struct bytes payload = bytes_of(content, sizeof(content));
    const uint64_t last = 41, kept = 7; /* 8 MiB, some bytes for each entry included */
    struct world *w = world_new((uint64_t)32 << 20);
    for (uint64_t index = 2; index <= last; index++) {
        receive(w, index, index - 1, payload);
        disk_catches_up(w);
    }
    turn(w);
    state_is_flushed(w, last - 1);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.count, 1);
    assert_int_equal(w->consensus->compaction.index, last - 31);

    for (int i = 0; i < 1200; i++)
        turn(w);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.count, 2);
    assert_int_equal(w->consensus->compaction.index, last - kept);

    for (uint64_t index = last + 1; index <= last + 10; index++) { /* no longer at rest */
        receive(w, index, index - 1, payload);
        disk_catches_up(w);
    }
    state_is_flushed(w, last + 9);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.count, 2);
    world_free(w);
}

static uint64_t log_bytes(struct world *w)
{
    struct consensus_status status;
    consensus_fill_status(w->consensus, &status);
    return status.log_bytes;
}

/* In RocksDB's files the newest entries are not to be seen; what is told is what the log holds. */
static void what_the_log_holds_is_told_and_less_of_it_when_it_is_cut(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    turn(w);
    const uint64_t before = log_bytes(w);
    for (uint64_t index = 2; index <= 10; index++)
        receive_entry(w, index, index);
    disk_catches_up(w);
    turn(w);
    turn(w);
    const uint64_t ten = log_bytes(w);
    assert_true(ten > before);
    assert_int_equal((ten - before) % 9, 0); /* nine entries alike */
    state_is_flushed(w, 9);
    disk_catches_up(w);
    turn(w);
    assert_int_equal(w->consensus->compaction.index, 9);
    assert_int_equal(log_bytes(w), (ten - before) / 9); /* the tenth */
    world_free(w);
}

/* Of 3,000 leaders none wrote more than its first entry. */
static void a_short_log_of_many_terms_is_cut(void **state)
{
    (void)state;
    const uint64_t count = 3000;
    struct world *w = world_new((uint64_t)32 << 20);
    uint64_t flushed = 0, longest = 0;
    for (uint64_t index = 2; index <= count; index++) {
        receive_term(w, index);
        disk_catches_up(w);
        w->jobs_written = w->job_count = 0;
        if (w->flush_to > flushed)
            state_is_flushed(w, flushed = w->mailed);
        struct raft_status at;
        raft_status(w->consensus->raft, &at);
        longest = MAX(longest, at.last_index - at.first_index + 1);
    }
    assert_in_range(longest, 500, 600);
    assert_in_range(w->consensus->compaction.count, 5, 20);
    world_free(w);
}

/* Builds of before left them behind: at 1024 terms they stood still, for good. */
static void a_log_of_thousands_of_terms_opens_whole_and_goes_on(void **state)
{
    (void)state;
    const uint64_t terms = 3000;
    struct world *w = world_open((uint64_t)32 << 20, terms);
    struct raft_status at;
    raft_status(w->consensus->raft, &at);
    assert_int_equal(at.last_index, 1 + terms);
    assert_int_equal(at.last_term, TERM + terms);
    receive_term(w, 2 + terms);
    disk_catches_up(w);
    turn(w);
    raft_status(w->consensus->raft, &at);
    assert_int_equal(at.commit_index, 1 + terms);
    assert_int_equal(at.persisted_index, 2 + terms);
    world_free(w);
}

/* Of ten entries, each flushed by itself. */
static uint64_t entries_cut(uint64_t entry_s, uint64_t state_bytes)
{
    struct world *w = world_of_ten_entries(128 << 20);
    for (uint64_t index = 1; index <= 10; index++) {
        const struct consensus_mail durable = {.kind = MAIL_DURABLE, .index = index,
                                               .bytes = state_bytes,
                                               .apply_us = index * entry_s * 1000000};
        assert_true(mailbox_send(w->inbox, &durable));
        turn(w);
        disk_catches_up(w);
        turn(w);
    }
    const uint64_t cut = w->consensus->compaction.index;
    world_free(w);
    return cut;
}

static void entries_that_take_long_to_apply_give_way_to_a_snapshot(void **state)
{
    (void)state;
    assert_int_equal(entries_cut(5, 1 << 20), 0);
    assert_int_equal(entries_cut(12, 1 << 20), 6);
    assert_int_equal(entries_cut(12, 1 << 30), 0);
}

/* The log is as long afterwards as it was before. */
static void entries_that_were_replaced_do_not_count_as_kept(void **state)
{
    (void)state;
    static const uint8_t content[1 << 20];
    struct world *w = world_of_ten_entries(sizeof(content));
    const uint64_t before = log_bytes(w);
    receive(w, 11, 10, bytes_of(content, sizeof(content) / 2));
    turn(w);
    struct raft_message m = {.term = TERM + 1, .index = 10, .log_term = TERM, .commit_index = 11};
    receive_append(w, &m, BYTES_NONE);
    disk_catches_up(w);
    turn(w);
    assert_in_range(log_bytes(w), before, before + 1000);

    m = (struct raft_message){.term = TERM + 1, .index = 11, .log_term = TERM + 1};
    receive_append(w, &m, bytes_of(content, sizeof(content) / 2));
    disk_catches_up(w);
    turn(w);
    state_is_flushed(w, 11);
    assert_int_equal(w->consensus->compaction.index, 0);
    world_free(w);
}

/* --- a large state ---------------------------------------------------------------------------- */

static void hear(struct world *w, struct raft_message m)
{
    struct buf frame = {0};
    m.to = SELF;
    m.term = TERM + 1;
    wire_encode_raft(&frame, &(struct wire_raft_out){.message = &m});
    consensus_receive(w->consensus, m.from, buf_bytes(&frame));
    buf_clear(&frame);
    turn(w);
    disk_catches_up(w);
    w->jobs_written = w->job_count = 0;
    turn(w);
}

static void peer_has(struct world *w, raft_node node, uint64_t index)
{
    hear(w, (struct raft_message){.type = RAFT_MSG_APPEND_REPLY, .from = node, .index = index});
}

static void let_pass(struct world *w, uint64_t seconds)
{
    for (const uint64_t end_us = w->now_us + seconds * 1000000; w->now_us < end_us;) {
        hear(w, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY, .from = LEADER});
        hear(w, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY, .from = LAGGARD});
    }
}

#define LED_ENTRIES 100
#define LED_ENTRY_BYTES 1000

static void win_election(struct world *w)
{
    assert_non_null(peer_need(w->consensus, LEADER));
    assert_non_null(peer_need(w->consensus, LAGGARD));
    while (!is_leader(w->consensus)) {
        hear(w, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_REPLY, .from = LEADER});
        if (w->consensus->term > TERM)
            hear(w, (struct raft_message){.type = RAFT_MSG_VOTE_REPLY, .from = LEADER});
    }
}

/* All are committed; log-keep is as much as one of them. */
static struct world *world_of_leader(void)
{
    static const uint8_t content[LED_ENTRY_BYTES];
    struct world *w = world_new(LED_ENTRY_BYTES);
    for (uint64_t index = 2; index < LED_ENTRIES; index++) {
        receive(w, index, index, bytes_of(content, sizeof(content)));
        disk_catches_up(w);
    }
    win_election(w);
    peer_has(w, LEADER, LED_ENTRIES);
    assert_int_equal(w->consensus->commit_index, LED_ENTRIES);
    w->consensus->compaction.looked_us = UINT64_MAX / 2; /* as under writes: only flushes cut */
    return w;
}

/* All that follows index was written while it travelled. */
static void snapshot_is_in(struct world *w, uint64_t index, uint64_t bytes)
{
    struct snapshot_send *s = &w->consensus->send;
    snapshot_place(w->consensus, &s->place);
    s->to = LAGGARD;
    s->term = TERM + 1;
    s->about.index = index;
    s->files.bytes = bytes;
    s->log_bytes = index * LED_ENTRY_BYTES;
    s->ended = s->ended_ok = true;
    s->step = SEND_STREAM;
    peer_has(w, LAGGARD, index);
    assert_int_equal(s->step, SEND_IDLE);
}

static uint64_t cut_by_flush(struct world *w)
{
    state_is_flushed(w, LED_ENTRIES);
    let_pass(w, 1);
    return w->consensus->compaction.index;
}

static void laggard_wants_snapshot(struct world *w)
{
    struct peer *p = peer_find(w->consensus, LAGGARD);
    p->up[CHANNEL_DATA] = p->snapshot_wanted = true;
    let_pass(w, 1);
    assert_int_equal(w->consensus->send.step, SEND_FLUSH);
}

static void what_follows_a_large_snapshot_stays_until_the_peer_has_it(void **state)
{
    (void)state;
    struct world *w = world_of_leader();
    snapshot_is_in(w, 10, 1 << 30);
    assert_int_equal(cut_by_flush(w), 10);
    peer_has(w, LAGGARD, 20);
    let_pass(w, 31 * ELECTION_S); /* flushes may be rare */
    peer_has(w, LAGGARD, 30);
    assert_int_equal(cut_by_flush(w), 30);
    let_pass(w, 31 * ELECTION_S); /* it does not get on */
    assert_true(cut_by_flush(w) > 80);
    world_free(w);
}

static void more_than_a_snapshot_does_not_stay_for_its_peer(void **state)
{
    (void)state;
    struct world *w = world_of_leader();
    snapshot_is_in(w, 10, 50 * LED_ENTRY_BYTES);
    assert_true(cut_by_flush(w) > 80);
    world_free(w);
}

static void what_a_peer_has_caught_up_on_does_not_count(void **state)
{
    (void)state;
    struct world *w = world_of_leader();
    snapshot_is_in(w, 10, 100 * LED_ENTRY_BYTES);
    w->consensus->compaction.log_bytes += 1 << 30; /* it has those, too */
    peer_has(w, LAGGARD, 60);
    assert_int_equal(cut_by_flush(w), 60);
    world_free(w);
}

/* A terabyte takes an hour to travel and be verified, also at the speed of a disk. */
static void an_hour_of_small_entries_stays_for_a_snapshot_and_leaves_room(void **state)
{
    (void)state;
    const uint64_t entries = 3600 * 3000, bytes = entries * 200, state_bytes = UINT64_C(1) << 40;
    struct world *w = world_new(128 << 20);
    struct raft_status at = {.first_index = 1, .last_index = entries};
    assert_false(compact_is_too_much(w->consensus, &at, bytes, state_bytes));
    at.last_index = LOG_ENTRIES_MAX - (1 << 20);
    assert_true(compact_is_too_much(w->consensus, &at, bytes, state_bytes));
    world_free(w);
}

/* Else two peers would get snapshots in turns for ever. */
static void the_next_transfer_does_not_cost_a_peer_its_entries(void **state)
{
    (void)state;
    struct world *w = world_of_leader();
    snapshot_is_in(w, 10, 1 << 30);
    struct peer *other = peer_find(w->consensus, LEADER);
    other->up[CHANNEL_DATA] = other->snapshot_wanted = true;
    let_pass(w, 1);
    assert_int_equal(w->consensus->send.step, SEND_FLUSH);
    state_is_flushed(w, LED_ENTRIES - 1);
    assert_int_equal(w->consensus->compaction.index, 10);
    world_free(w);
}

/* A new attempt would wait for a later flush, which is no quicker. */
static void a_transfer_waits_for_a_long_flush_while_its_peer_is_there(void **state)
{
    (void)state;
    struct world *w = world_of_leader();
    laggard_wants_snapshot(w);
    const uint64_t id = w->consensus->send.id;
    w->consensus->compaction.log_bytes += 1 << 30; /* the checkpoint will have most of them */
    let_pass(w, 60 * ELECTION_S);
    assert_int_equal(w->consensus->send.step, SEND_FLUSH);
    assert_int_equal(w->consensus->send.id, id);
    for (int i = 0; i < 51 * ELECTION_TICKS / 2; i++)
        hear(w, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY, .from = LEADER});
    assert_int_equal(w->consensus->send.step, SEND_IDLE);
    world_free(w);
}

static void tell_flushed(struct world *w, uint64_t index, uint64_t unflushed_bytes)
{
    const struct consensus_mail durable = {
        .kind = MAIL_DURABLE, .index = index, .unflushed_bytes = unflushed_bytes};
    assert_true(mailbox_send(w->inbox, &durable));
}

static void backups_and_saves_wait_as_long_as_a_flush_may_take(void **state)
{
    (void)state;
    struct admin save = {.op = ADMIN_SAVE_RDB, .path = "dump.rdb"}, backup = {.op = ADMIN_BACKUP};
    struct world *w = world_of_leader();
    struct consensus *c = w->consensus;
    rdb_save_admin(c, &save);
    c->backup = (struct backup){
        .step = BACKUP_WAIT, .admin = &backup, .flush_to = LED_ENTRIES, .wait_us = c->now_us};
    tell_flushed(w, 5, 100 << 20);
    let_pass(w, 100);
    tell_flushed(w, 10, 1000); /* that one had begun before they were asked for */
    let_pass(w, 25);
    assert_string_equal(save.text, "");
    assert_string_equal(backup.text, "");
    let_pass(w, 10);
    assert_non_null(strstr(save.text, "cannot be flushed"));
    assert_non_null(strstr(backup.text, "cannot be flushed"));
    world_free(w);
}

#define SOME_ENTRIES 256

/* Empty ones behind last, up to which all is committed, and applied as soon as it is mailed. */
static void receive_some(struct world *w, uint64_t last)
{
    struct raft_entry entries[SOME_ENTRIES];
    for (size_t i = 0; i < SOME_ENTRIES; i++)
        entries[i] = (struct raft_entry){.term = TERM, .kind = RAFT_NOOP};
    const struct raft_message m = {
        .type = RAFT_MSG_APPEND, .from = LEADER, .to = SELF, .term = TERM, .index = last,
        .log_term = TERM, .commit_index = last, .entry_count = SOME_ENTRIES, .entries = entries};
    struct buf frame = {0};
    wire_encode_raft(&frame, &(struct wire_raft_out){.message = &m, .entries = entries});
    consensus_receive(w->consensus, LEADER, buf_bytes(&frame));
    buf_clear(&frame);
    turn(w);
    disk_catches_up(w);
    w->jobs_written = w->job_count = 0;
    const struct consensus_mail applied = {.kind = MAIL_APPLIED, .index = w->mailed};
    assert_true(w->mailed == 0 || mailbox_send(w->inbox, &applied));
}

/* With a large flush-log-bytes and flush-interval nothing else starts one before the log is full,
 * and takes no more entries. */
static void a_log_of_very_many_entries_asks_for_a_flush(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    for (uint64_t last = 1; w->flush_to == 0; last += SOME_ENTRIES) {
        assert_true(last < 1 << 20);
        receive_some(w, last);
    }
    assert_true(w->flush_to > 1 << 18);
    world_free(w);
}

static void a_window_of_small_old_entries_is_read_at_once_and_sent_whole(void **state)
{
    (void)state;
    struct world *w = world_new(1 << 30);
    uint64_t last = 1;
    for (; last < 120000; last += SOME_ENTRIES)
        receive_some(w, last);
    win_election(w);
    peer_has(w, LEADER, last + 1);
    assert_true(w->consensus->cache.first > last / 2);
    w->log_reads = w->sent_to_laggard = 0;
    peer_has(w, LAGGARD, 1);
    for (int i = 0; i < 10; i++)
        turn(w);
    assert_int_equal(w->sent_to_laggard, last);
    assert_in_range(w->log_reads, 1, 3);
    world_free(w);
}

static void have_space(struct world *w, uint64_t free_bytes)
{
    w->consensus->o.disk_reserve = RESERVE_BYTES;
    kv_mem_disk_set_space(w->disk, free_bytes);
    for (int i = 0; i < 20; i++)
        turn(w);
}

/* Disks of one size fill together. It is by its own level that a node flushes and compacts. */
static void the_last_disk_to_fill_is_told_to_its_data_loop(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    const struct raft_message m = {
        .type = RAFT_MSG_HEARTBEAT, .from = LEADER, .to = SELF, .term = TERM};
    struct buf frame = {0};
    wire_encode_raft(&frame, &(struct wire_raft_out){.message = &m, .space = SPACE_LOW});
    consensus_receive(w->consensus, LEADER, buf_bytes(&frame));
    buf_clear(&frame);
    have_space(w, 4 * RESERVE_BYTES);
    assert_int_equal(w->space, SPACE_LOW);
    assert_int_equal(w->space_own, SPACE_PLENTY);
    have_space(w, RESERVE_BYTES - 1);
    assert_int_equal(w->space_own, SPACE_LOW);
    have_space(w, 4 * RESERVE_BYTES);
    assert_int_equal(w->space_own, SPACE_PLENTY);
    world_free(w);
}

/* Below its limit that is left to the data loop, which knows whether compactions are held. */
static void flushes_are_asked_for_while_the_disk_nears_its_limit(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    receive_entry(w, 2, 2);
    const struct consensus_mail applied = {.kind = MAIL_APPLIED, .index = 2, .unflushed_bytes = 1};
    have_space(w, RESERVE_BYTES - 1);
    assert_true(mailbox_send(w->inbox, &applied));
    turn(w);
    assert_int_equal(w->flush_to, 0);
    have_space(w, RESERVE_BYTES / 2 * 3);
    assert_int_equal(w->flush_to, 2);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_is_not_cut_beyond_what_it_durably_holds),
        cmocka_unit_test(what_is_not_flushed_is_not_cut),
        cmocka_unit_test(what_follows_a_snapshot_under_way_is_not_cut),
        cmocka_unit_test(at_rest_less_of_the_log_stays),
        cmocka_unit_test(what_the_log_holds_is_told_and_less_of_it_when_it_is_cut),
        cmocka_unit_test(a_short_log_of_many_terms_is_cut),
        cmocka_unit_test(a_log_of_thousands_of_terms_opens_whole_and_goes_on),
        cmocka_unit_test(entries_that_take_long_to_apply_give_way_to_a_snapshot),
        cmocka_unit_test(entries_that_were_replaced_do_not_count_as_kept),
        cmocka_unit_test(what_follows_a_large_snapshot_stays_until_the_peer_has_it),
        cmocka_unit_test(more_than_a_snapshot_does_not_stay_for_its_peer),
        cmocka_unit_test(what_a_peer_has_caught_up_on_does_not_count),
        cmocka_unit_test(an_hour_of_small_entries_stays_for_a_snapshot_and_leaves_room),
        cmocka_unit_test(the_next_transfer_does_not_cost_a_peer_its_entries),
        cmocka_unit_test(a_transfer_waits_for_a_long_flush_while_its_peer_is_there),
        cmocka_unit_test(backups_and_saves_wait_as_long_as_a_flush_may_take),
        cmocka_unit_test(a_log_of_very_many_entries_asks_for_a_flush),
        cmocka_unit_test(a_window_of_small_old_entries_is_read_at_once_and_sent_whole),
        cmocka_unit_test(the_last_disk_to_fill_is_told_to_its_data_loop),
        cmocka_unit_test(flushes_are_asked_for_while_the_disk_nears_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
