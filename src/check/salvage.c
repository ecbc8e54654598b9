/* salvage.c -- a node's log is damaged or gone, and nobody else has its data: a new directory is
 * made of its state and of the entries behind that, up to the first one that cannot be read.
 *
 * Entries that the state has applied are not needed, but RocksDB opens no log that lacks a file and
 * reads a WAL only up to its first damage. As with recover, entries taken count as committed. */

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "check/check.h"
#include "check/new_dir.h"
#include "kv/kv.h"
#include "kv/place.h"
#include "machine/entry.h"
#include "machine/verify.h"
#include "raft/types.h"

#define READ_BYTES ((size_t)1 << 20)

struct salvage {
    struct node_dir from;
    struct new_dir to;
    struct log_block block;
    struct error log_end; /* why no more entries were taken */
    uint64_t clock_ms;    /* of the log at the last one */
};

/* Into s->block. false: that has only the entries before the one that cannot be read. */
static bool read_entries(struct salvage *s, const struct log_range *range)
{
    enum status status = STATUS_IO;
    for (int i = 0; i < REMAINS_TRIES && status == STATUS_IO; i++)
        status = log_store_read(s->from.log, range, &s->block, &s->log_end);
    return status == STATUS_OK;
}

/* 0: the entry cannot be read. */
static uint64_t term_at(struct salvage *s, uint64_t index)
{
    const struct log_range range = {index, index, 0};
    if (index == s->from.recovered.base_index)
        return s->from.recovered.base_term;
    return read_entries(s, &range) ? s->block.entries[0].term : 0;
}

/* A log may end with entries that were never committed, while the state has gone on without it. By
 * Raft's log matching it has not, if the state's last entry, or the next, has the state's term. */
static bool log_continues_state(struct salvage *s)
{
    const struct node_dir *n = &s->from;
    (void)!fail(&s->log_end, STATUS_CORRUPT, "the log's entries do not continue the state");
    return term_at(s, n->applied_index) == n->applied_term ||
           term_at(s, n->applied_index + 1) == n->applied_term;
}

static enum status take_entries(struct salvage *s, struct error *e)
{
    enum status status = STATUS_OK;
    bool has_more = s->from.log != NULL && log_continues_state(s);
    while (status == STATUS_OK && has_more) {
        const struct log_range range = {s->to.index + 1, UINT64_MAX, READ_BYTES};
        has_more = read_entries(s, &range);
        for (size_t i = 0; status == STATUS_OK && i < s->block.count; i++) {
            const struct log_entry *entry = &s->block.entries[i];
            if (entry->kind == RAFT_DATA)
                s->clock_ms = entry_clock_after(entry->payload, s->clock_ms);
            status = new_dir_add(&s->to, entry, e);
        }
    }
    return status;
}

/* What this process lacks says nothing of the log. RocksDB tells its errors as text only. */
static enum status check_log_end(const struct salvage *s, struct error *e)
{
    static const int lacks[] = {EACCES, EMFILE, ENFILE, ENOMEM};
    for (size_t i = 0; i < ARRAY_COUNT(lacks); i++)
        if (strstr(s->log_end.text, strerror(lacks[i])) != NULL)
            return fail(e, STATUS_IO, "the log may have more entries: %.400s", s->log_end.text);
    return STATUS_OK;
}

/* Without the log the node's number is not known; in a new cluster that of any voter will do. */
static uint64_t node_of(const struct salvage *s)
{
    const uint64_t node = s->from.recovered.identity.node_id;
    return node != 0 ? node : s->to.members.config.incoming.node[0];
}

static enum status salvage(struct salvage *s, const char *to, struct error *e)
{
    const struct node_dir *n = &s->from;
    const uint8_t *hash_key = n->recovered.identity.hash_key;
    const struct log_reset state = {n->applied_index, n->applied_term,
                                    buf_bytes(&n->applied_config), NULL};
    if (n->applied_index == 0 && (n->log == NULL || term_at(s, 1) == 0))
        return fail(e, STATUS_INVALID, "nothing is left: the state is empty; %.400s",
                    s->log_end.text);
    s->clock_ms = n->clock_ms;
    char place[DISK_PATH_MAX];
    enum status status =
        place_of(n->disk, to, place) ? place_refuse_taken(n->disk, n->dir, place, e) : STATUS_OK;
    if (status == STATUS_OK)
        status = new_dir_begin(&s->to, to, &state, e);
    if (status == STATUS_OK && n->applied_index > 0)
        status = machine_verify(n->state, hash_key, NULL, e);
    if (status == STATUS_OK)
        status = kv_checkpoint(n->state, s->to.state, e);
    if (status == STATUS_OK)
        status = disk_sync(n->disk, s->to.state, e);
    if (status == STATUS_OK)
        status = new_dir_begin_log(&s->to, node_of(s), hash_key, e);
    if (status == STATUS_OK)
        status = take_entries(s, e);
    if (status == STATUS_OK)
        status = check_log_end(s, e);
    return status == STATUS_OK ? new_dir_commit(&s->to, s->clock_ms, e) : status;
}

static void report(const struct salvage *s)
{
    printf("Kept: the state, %" PRIu64 " keys, and %" PRIu64
           " entries behind it, up to entry %" PRIu64 ", clock ",
           s->from.keys, s->to.index - s->from.applied_index, s->to.index);
    print_time_of(s->clock_ms);
    printf(".\nLost: whatever was acknowledged later (%s).\n", s->log_end.text);
    new_dir_tell(&s->to);
}

int check_salvage(const char *dir, const char *to)
{
    static struct salvage s; /* large */
    struct error e;
    enum status status = node_dir_open_remains(&s.from, dir, &s.log_end, &e);
    if (status == STATUS_OK)
        status = salvage(&s, to, &e);
    if (status == STATUS_OK)
        report(&s);
    log_block_clear(&s.block);
    new_dir_end(&s.to);
    node_dir_close(&s.from);
    return status == STATUS_OK ? 0 : check_failed(&e);
}
