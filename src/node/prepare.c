/* prepare.c -- a write that needs the disk waits for it before it goes into the log: there every
 * request behind it would wait, too.
 *
 *   shard_prepare -> rows of keys -> rows of elements -> rehearsals -> host->prepared
 *                          `-> MAIL_PREPARE: the other nodes do the same, for nobody
 *
 * A small write does so while writes lack rows and there are other clients, if it needs one read
 * after another or the disk is very slow. The other nodes are not told of it: they fetch the rows
 * of a whole entry side by side.
 *
 * A pipeline is many small writes. It goes on in steps, each when the readers have caught up, so
 * that no entry has many rows of one connection to wait for.
 *
 * Nothing is decided here but when a client's request is taken. */

#include "node/shard_internal.h"

#include <stdlib.h>

#include "base/panic.h"
#include "keyspace/cache.h"
#include "machine/entry.h"

#define LARGE_EXEC_BYTES 2048 /* a transaction of few commands may name many rows in them */
#define PREPARATIONS_MAX 16384
#define PREPARED_BYTES_MAX ((size_t)64 << 20)
#define LEADING_ROWS 4      /* so few may lead to others: a key, a group, fences */
#define PIPELINE_STEP 32    /* writes: their rows take about a millisecond */
#define STEP_OVERLAP 16     /* rows that keep the readers at work until the next step */
#define TOLD_ROWS_MIN 16    /* fewer do not hold another node for long */
#define TOLD_ROW_BYTES 2048 /* of a request for each row: more cost the link more than they save */
#define NOTICE_BYTES (ENTRY_BATCH_MAX - 2 * TOLD_ROW_BYTES)
#define NOTICES_MAX 6       /* another node takes 8 MiB at once (relay_peers.c) */
#define BEHIND_MAX 64       /* entries: with more to apply a node has no use for what is to come */
#define PATIENCE_US 1000000 /* without any row: the write goes on, and is timed as any other */

enum stage { STAGE_KEYS, STAGE_ELEMENTS, STAGE_WALKS, STAGE_DONE };

struct preparation {
    struct queue_node node;
    struct block *request; /* encoded; NULL: a step of a pipeline */
    uint64_t client;       /* 0: nobody waits */
    enum stage next;
    uint32_t row_count;  /* that the last stage found */
    uint32_t quick_rows; /* fetch_if_quick() */
    uint32_t repeats;    /* of stages */
    uint32_t missing;    /* rows and rehearsals that are under way */
    uint64_t entry_rows; /* a step ends when fetches.entry_rows_done is there */
    uint64_t since_us;
    bool is_told; /* to the other nodes, or by one; or it is not worth it */
};

static struct preparation *first(const struct shard *s)
{
    struct queue_node *node = queue_first(&s->preparations.all);
    return node == NULL ? NULL : container_of(node, struct preparation, node);
}

static struct preparation *behind(const struct shard *s, const struct preparation *p)
{
    struct queue_node *node = queue_next(&s->preparations.all, &p->node);
    return node == NULL ? NULL : container_of(node, struct preparation, node);
}

static bool has_room(const struct shard *s, size_t size)
{
    return s->preparations.count < PREPARATIONS_MAX &&
           s->preparations.bytes + size <= PREPARED_BYTES_MAX;
}

static struct preparation *begin(struct shard *s, uint64_t client)
{
    struct preparation *p = xcalloc(1, sizeof(*p));
    p->client = client;
    p->since_us = s->now_us;
    queue_push_back(&s->preparations.all, &p->node);
    s->preparations.count++;
    return p;
}

static struct block *encoded(const struct request *r)
{
    struct buf bytes = {0};
    request_encode(&bytes, r);
    struct block *block = block_new(buf_bytes(&bytes));
    buf_clear(&bytes);
    return block;
}

static void keep_request(struct shard *s, struct preparation *p, struct block *request)
{
    p->request = request;
    s->preparations.bytes += request->size;
}

static void end(struct shard *s, struct preparation *p)
{
    queue_remove(&p->node);
    s->preparations.count--;
    s->preparations.bytes -= p->request == NULL ? 0 : p->request->size;
    block_unref(p->request);
    free(p);
}

/* --- what a write lacks ----------------------------------------------------------------------- */

struct search {
    struct shard *shard;
    struct preparation *preparation;
    bool has_found;
};

static struct awaited awaited_by(struct preparation *p)
{
    return (struct awaited){.rows = &p->missing, .is_ahead = true};
}

static void note_row(void *context, struct bytes key)
{
    struct search *search = context;
    struct preparation *p = search->preparation;
    search->has_found = true;
    if (fetch_if_quick(search->shard, key, &p->quick_rows))
        return;
    fetch_for(search->shard, key, awaited_by(p));
    p->row_count++;
}

static bool is_busy(const struct preparation *p)
{
    return p->missing > 0;
}

/* On to the next stage that has something to wait for. */
static void advance(struct shard *s, struct preparation *p, const struct request *r)
{
    while (p->next != STAGE_DONE && !is_busy(p)) {
        const enum stage stage = p->next++;
        p->row_count = 0;
        if (stage == STAGE_WALKS) {
            rehearse_write(s, r, awaited_by(p));
            return;
        }
        struct search search = {.shard = s, .preparation = p};
        machine_tell_missing(s->machine, r, &(struct missing_rows){note_row, &search});
        if (!search.has_found) /* elements were told with keys that are there */
            p->next = STAGE_WALKS;
        else if (p->row_count > 0 && p->row_count <= LEADING_ROWS && ++p->repeats < FETCH_PASSES)
            p->next = stage;
    }
}

/* --- what the other nodes are told ------------------------------------------------------------ */

static bool tell(struct shard *s, struct block *request)
{
    const struct consensus_mail mail = {.kind = MAIL_PREPARE, .block = request};
    const bool is_sent = shard_mail(s, &mail);
    if (!is_sent)
        block_unref(request);
    return is_sent;
}

/* An EXISTS of keys of a request that is too large to be sent twice. */
struct key_notice {
    struct shard *shard;
    struct buf args; /* struct bytes each */
    struct bytes last;
    size_t size;
    uint8_t db;
    uint32_t sent;
};

static void send_notice(struct key_notice *n)
{
    const struct request exists = {.kind = REQ_COMMAND,
                                   .db = n->db,
                                   .args = (const void *)buf_bytes(&n->args).data,
                                   .arg_count = (uint32_t)(n->args.size / sizeof(struct bytes))};
    if (exists.arg_count > TOLD_ROWS_MIN && n->sent++ < NOTICES_MAX)
        tell(n->shard, encoded(&exists));
    buf_reset(&n->args);
    n->size = 0;
}

static void add_to_notice(void *context, uint8_t db, struct bytes key)
{
    const struct bytes name = BYTES("exists");
    struct key_notice *n = context;
    if (key.size > TOLD_ROW_BYTES || (db == n->db && bytes_equal(key, n->last)))
        return;
    if (db != n->db || n->size >= NOTICE_BYTES)
        send_notice(n);
    if (n->args.size == 0)
        buf_append(&n->args, &name, sizeof(name));
    buf_append(&n->args, &key, sizeof(key));
    n->size += sizeof(uint32_t) + key.size;
    n->last = key;
    n->db = db;
}

static void tell_others(struct shard *s, struct preparation *p, const struct request *r)
{
    const size_t size = p->request->size;
    const bool is_rehearsed = p->next == STAGE_DONE && is_busy(p);
    if (p->is_told || !(is_rehearsed || p->row_count >= TOLD_ROWS_MIN) ||
        (r->flags & REQUEST_READ) || !shard_relays(s) ||
        machine_level(s->machine) < FEATURE_LEVEL_PREPARE)
        return;
    if (size <= ENTRY_BATCH_MAX && (is_rehearsed || size / TOLD_ROW_BYTES <= p->row_count)) {
        p->is_told = tell(s, block_ref(p->request));
        return;
    }
    struct key_notice notice = {.shard = s};
    machine_tell_keys(s->machine, r, add_to_notice, &notice);
    send_notice(&notice);
    buf_clear(&notice.args);
    p->is_told = true;
}

/* --- in --------------------------------------------------------------------------------------- */

/* A pipeline that waited for each key, only to find it small, would read one row at a time. */
static bool may_read_much(struct shard *s, const struct request *r, const struct write_source *by)
{
    if (!machine_reads_much(s->machine, by->command, r))
        return false;
    return by->pipelined == 0 || !by->command->is_mostly_small || fetch_count_missing(s, r) == 0;
}

static bool may_walk_far(struct shard *s, const struct request *r, const struct write_source *by)
{
    return (r->kind == REQ_EXEC || (by->command != NULL && machine_may_walk_far(by->command, r))) &&
           machine_walks_far(s->machine, r, by->pipelined == 0);
}

static bool is_large(struct shard *s, const struct request *r, const struct write_source *by)
{
    return r->arg_count >= FETCH_MANY_ARGS || may_read_much(s, r, by) ||
           (r->kind == REQ_EXEC && request_size(r) >= LARGE_EXEC_BYTES) || may_walk_far(s, r, by);
}

static bool has_company(const struct shard *s, uint64_t client)
{
    const uint64_t last = s->preparations.last_client;
    return last != 0 && (last != client || s->reads != s->reads_then[0]);
}

/* Else it is quicker to fetch its rows while it is replicated. */
static bool is_in_the_way(const struct shard *s, const struct request *r,
                          const struct write_source *by)
{
    return by->pipelined == 0 && fetch_expects_cold_writes(s) && has_company(s, by->client) &&
           (fetch_outlasts_replication(s) || !machine_reads_keys_alone(by->command, r));
}

static bool prepare_write(struct shard *s, const struct request *r, uint64_t client, bool tells)
{
    if (!has_room(s, request_size(r)))
        return false;
    struct preparation *p = begin(s, client);
    p->is_told = !tells;
    advance(s, p, r);
    if (!is_busy(p)) {
        end(s, p);
        return false;
    }
    keep_request(s, p, encoded(r));
    tell_others(s, p, r);
    return true;
}

static bool prepare_step(struct shard *s, const struct request *r, uint64_t client)
{
    fetch_sample(s, r);
    if (fetch_entry_rows(s) <= STEP_OVERLAP || !has_room(s, 0))
        return false;
    struct preparation *p = begin(s, client);
    p->next = STAGE_DONE;
    p->entry_rows = s->fetches.entry_rows - STEP_OVERLAP;
    return true;
}

bool shard_prepare(struct shard *s, const struct request *r, const struct write_source *by)
{
    CHECK(by->client != 0);
    if (!fetch_may_begin(s))
        return false;
    const bool large = is_large(s, r, by);
    const bool may_wait = large || is_in_the_way(s, r, by);
    s->preparations.last_client = by->client;
    if (may_wait && prepare_write(s, r, by->client, large))
        return true;
    return by->pipelined > 0 && by->pipelined % PIPELINE_STEP == 0 &&
           prepare_step(s, r, by->client);
}

void prepare_take(struct shard *s, const struct shard_mail *mail)
{
    struct block *request = mail->block;
    s->relay.taken += request->size;
    if (!s->ready || s->committed_count > BEHIND_MAX || !fetch_may_begin(s) ||
        !has_room(s, request->size) || !entry_batch_is_valid(block_bytes(request), 1)) {
        block_unref(request);
        return;
    }
    struct preparation *p = begin(s, 0);
    p->is_told = true;
    keep_request(s, p, request);
}

/* --- turn ------------------------------------------------------------------------------------- */

static void next_stage(struct shard *s, struct preparation *p)
{
    struct reader reader;
    struct request r;
    reader_init(&reader, block_bytes(p->request));
    const bool is_whole = request_decode(&reader, &s->arena, &r);
    CHECK(is_whole);
    advance(s, p, &r);
    tell_others(s, p, &r);
}

/* Rows of others count: its own may be in line behind them. */
static uint64_t patience_end_us(const struct shard *s, const struct preparation *p)
{
    return MAX(p->since_us, s->preparations.arrived_us) + PATIENCE_US;
}

void prepare_turn(struct shard *s)
{
    const uint64_t arrived = s->fetches.count - s->fetches.busy_count;
    if (arrived != s->preparations.arrived)
        s->preparations.arrived_us = s->now_us;
    s->preparations.arrived = arrived;
    for (struct preparation *p = first(s), *next; p != NULL; p = next) {
        next = behind(s, p);
        const bool gives_up = s->now_us >= patience_end_us(s, p) || !fetch_may_begin(s);
        if (gives_up) {
            p->next = STAGE_DONE;
            p->entry_rows = 0;
        }
        if (p->next != STAGE_DONE && !is_busy(p))
            next_stage(s, p);
        const bool is_done = !is_busy(p) && s->fetches.entry_rows_done >= p->entry_rows;
        if ((is_done || gives_up) && p->client != 0) {
            s->o.host->prepared(s->o.context, p->client);
            p->client = 0;
        }
        if (is_done)
            end(s, p);
    }
}

uint64_t prepare_due_us(const struct shard *s)
{
    for (const struct preparation *p = first(s); p != NULL; p = behind(s, p))
        if (p->client != 0)
            return patience_end_us(s, p);
    return NEVER;
}

void prepare_free_all(struct shard *s)
{
    for (struct preparation *p = first(s), *next; p != NULL; p = next) {
        next = behind(s, p);
        end(s, p);
    }
}
