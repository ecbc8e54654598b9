/* rdb_save.c -- see rdb_save.h. Jobs of the workers first, then the turns that submit them. */

#include "node/consensus_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/panic.h"
#include "keyspace/cache.h"
#include "keyspace/keyspace.h"
#include "kv/kv.h"
#include "kv/state_store.h"
#include "machine/follow.h"
#include "machine/rdb_export.h"

#define RDB_SAVE_ID_BIT ((uint64_t)1 << 62) /* its checkpoints are not those of others */
#define RDB_SAVE_CACHE_BYTES ((size_t)1 << 20)
#define RDB_SAVE_SYNC_BYTES ((uint64_t)4 << 20) /* a sync of the log may wait for so much */
#define CANCELLED "the save was cancelled"

/* --- in the workers --------------------------------------------------------------------------- */

static struct rdb_save *of(struct job *job)
{
    return container_of(job, struct rdb_save, job);
}

static void checkpoint_work(struct job *job)
{
    struct rdb_save *r = of(job);
    r->status = state_store_checkpoint(r->place.store, r->id, r->checkpoint, &r->error);
    if (r->status == STATUS_OK)
        r->status = state_store_path(r->place.store, r->original, &r->error);
}

static bool is_wanted(void *context)
{
    struct rdb_save *r = context;
    if (workers_are_stopped(&r->workers))
        r->status = fail(&r->error, STATUS_CLOSED, "this node stops");
    else if (atomic_load(&r->is_cancelled))
        r->status = fail(&r->error, STATUS_CLOSED, CANCELLED);
    return r->status == STATUS_OK;
}

static bool write_piece(void *context, struct bytes piece)
{
    struct rdb_save *r = context;
    struct disk *disk = r->place.disk;
    uint64_t free_bytes = 0;
    r->status = disk_space(disk, r->place.dir, &free_bytes, &r->error);
    if (r->status == STATUS_OK && free_bytes < r->reserve + piece.size)
        r->status = fail(&r->error, STATUS_NO_SPACE,
                         "the disk of this node has no room for the file: "
                         "%" PRIu64 " bytes are free, and disk-reserve stays",
                         free_bytes);
    if (r->status == STATUS_OK)
        r->status = disk_write(disk, r->part, r->bytes, piece, &r->error);
    r->bytes += piece.size;
    if (r->status == STATUS_OK && r->bytes % RDB_SAVE_SYNC_BYTES < piece.size)
        r->status = disk_sync(disk, r->part, &r->error);
    return r->status == STATUS_OK;
}

static void export_state(struct rdb_save *r, struct kv *kv)
{
    const struct rdb_sink sink = {write_piece, r, is_wanted};
    struct cache *cache = cache_new(kv, RDB_SAVE_CACHE_BYTES);
    struct keyspace *k = keyspace_open(cache, r->place.hash_key);
    r->applied_index = keyspace_applied(k).index;
    if (follow_has_part_of_copy(k))
        r->status = fail(&r->error, STATUS_INVALID, FOLLOW_PART_TEXT);
    else if (!rdb_export(k, &sink, &r->keys))
        CHECK(r->status != STATUS_OK);
    keyspace_close(k);
    cache_free(cache);
}

/* A bad block would end the process in the export, which gains nothing for the only state. */
static void read_all_rows(struct rdb_save *r, struct kv *kv)
{
    struct buf next = {0};
    do {
        struct error e;
        if (snapshot_read_rows(kv, &next, is_wanted, r, &e) != STATUS_OK)
            r->status = fail(&r->error, e.status, "%s", e.text);
    } while (r->status == STATUS_OK && next.size > 0);
    buf_clear(&next);
}

static enum status check_author(struct disk *disk, const char *path, bool *is_ours, struct error *e)
{
    struct buf head = {0};
    const enum status status =
        disk_read(disk, path, (struct disk_span){0, RDB_EXPORT_HEAD_SIZE}, &head, e);
    *is_ours = status == STATUS_OK && rdb_export_wrote(buf_bytes(&head));
    buf_clear(&head);
    return status;
}

/* What Redis left in the directory may be the only copy of its data: it gets another name. */
static enum status keep_foreign(struct rdb_save *r)
{
    struct disk *disk = r->place.disk;
    char kept[DISK_PATH_MAX];
    uint64_t size;
    bool is_ours;
    enum status status = check_author(disk, r->file, &is_ours, &r->error);
    if (status == STATUS_NOT_FOUND || is_ours)
        return STATUS_OK;
    if (status != STATUS_OK)
        return status;
    if ((size_t)snprintf(kept, sizeof(kept), "%s.redis", r->file) >= sizeof(kept))
        return fail(&r->error, STATUS_INVALID, "the path of dbfilename is too long");
    status = disk_size(disk, kept, &size, &r->error);
    if (status == STATUS_OK)
        return fail(&r->error, STATUS_INVALID,
                    "%.200s was written by another server, as was the file with .redis behind its "
                    "name: move one of them away",
                    r->file);
    if (status != STATUS_NOT_FOUND)
        return status;
    status = disk_rename(disk, r->file, kept, &r->error);
    if (status == STATUS_OK)
        log_warn("consensus", "a file of another server had the name of dbfilename, and is kept",
                 "file=\"%s\"", kept);
    return status;
}

static void write_work(struct job *job)
{
    struct rdb_save *r = of(job);
    struct disk *disk = r->place.disk;
    struct kv *kv;
    const struct kv_options options = {
        .path = r->checkpoint, .original = r->is_lone ? NULL : r->original, .read_only = true};
    r->status = disk_remove(disk, r->part, &r->error);
    if (r->status == STATUS_OK)
        r->status = kv_open(disk, &options, &kv, &r->error);
    if (r->status != STATUS_OK)
        return;
    if (r->is_lone)
        read_all_rows(r, kv);
    if (r->status == STATUS_OK)
        export_state(r, kv);
    kv_close(kv);
    if (r->status == STATUS_OK)
        r->status = disk_sync(disk, r->part, &r->error);
    if (r->status == STATUS_OK && atomic_load(&r->is_cancelled))
        r->status = fail(&r->error, STATUS_CLOSED, CANCELLED);
    if (r->status == STATUS_OK)
        r->status = keep_foreign(r);
    if (r->status == STATUS_OK)
        r->status = disk_rename(disk, r->part, r->file, &r->error);
}

static void remove_part(struct disk *disk, const char *path)
{
    struct error e;
    if (disk_remove(disk, path, &e) != STATUS_OK)
        log_warn("consensus", "an unfinished RDB file stays", "error=\"%s\"", e.text);
}

/* What cannot be removed goes with the next start, or the next save. */
static void drop_work(struct job *job)
{
    struct rdb_save *r = of(job);
    struct error e;
    if (r->status != STATUS_OK)
        remove_part(r->place.disk, r->part);
    if (state_store_drop_checkpoint(r->place.store, r->id, &e) != STATUS_OK)
        log_warn("consensus", "a checkpoint stays until the next start", "error=\"%s\"", e.text);
}

static void job_ended(struct job *job)
{
    of(job)->job_done = true;
}

/* --- the turns -------------------------------------------------------------------------------- */

static void submit(struct consensus *c, enum rdb_save_step step, void (*work)(struct job *))
{
    struct rdb_save *r = &c->rdb_save;
    const enum worker worker = step == RDB_SAVE_WRITE ? WORKER_SAVE : WORKER_SNAPSHOT;
    CHECK(!r->job_runs);
    r->step = step;
    r->job = (struct job){.work = work, .done = job_ended};
    r->job_runs = true;
    r->job_done = false;
    c->o.workers.submit(c->o.workers.context, worker, &r->job);
}

static const char *refusal(const struct consensus *c)
{
    struct raft_status at;
    if (c->o.state == NULL || c->o.disk == NULL)
        return "this node has no state on a disk";
    raft_status(c->raft, &at);
    if (at.state_lost || c->digests.wrong_index != 0 || c->digests.is_quarantined)
        return "the state of this node is wrong or gone (RAFT DOCTOR): ask another node";
    return c->rdb_save.step != RDB_SAVE_IDLE ? "Background save already in progress" : NULL;
}

static enum status part_path(char path[static DISK_PATH_MAX], const char *dir, const char *name,
                             struct error *e)
{
    char part[DISK_PATH_MAX];
    snprintf(part, sizeof(part), "%s.part", name);
    return disk_join(path, dir, part, e);
}

void rdb_save_sweep(struct disk *disk, const char *dir, const char *name)
{
    char path[DISK_PATH_MAX];
    struct error e;
    bool is_ours; /* a download may have that name, too */
    if (part_path(path, dir, name, &e) == STATUS_OK &&
        check_author(disk, path, &is_ours, &e) == STATUS_OK && is_ours)
        remove_part(disk, path);
}

void rdb_save_admin(struct consensus *c, struct admin *admin)
{
    struct rdb_save *r = &c->rdb_save;
    const char *why = refusal(c);
    struct error e;
    if (why != NULL) {
        admin_answer(c, admin, false, why);
        return;
    }
    if (disk_join(r->file, c->o.dir, admin->path, &e) != STATUS_OK ||
        part_path(r->part, c->o.dir, admin->path, &e) != STATUS_OK) {
        admin_answer(c, admin, false, e.text);
        return;
    }
    struct raft_status at;
    raft_status(c->raft, &at);
    if (at.leader == 0)
        log_warn("consensus", "a save without a leader lacks what other nodes have written since",
                 "last_entry=%" PRIu64, c->commit_index);
    r->admin = admin;
    r->reserve = c->o.disk_reserve;
    r->workers = c->o.workers;
    r->is_lone = !snapshot_state_is_elsewhere(c, 0);
    r->bytes = r->keys = r->id = 0;
    r->status = STATUS_OK;
    r->flush_to = c->commit_index;
    r->wait_us = c->now_us;
    r->step = RDB_SAVE_WAIT;
    atomic_store(&r->is_cancelled, false);
    snapshot_place(c, &r->place);
}

void rdb_save_cancel(struct consensus *c, struct admin *admin)
{
    const bool is_running = c->rdb_save.step != RDB_SAVE_IDLE;
    atomic_store(&c->rdb_save.is_cancelled, is_running);
    admin_answer(c, admin, is_running,
                 is_running ? "Background saving cancelled"
                            : "Background saving is currently not in progress or scheduled");
}

static void answer(struct consensus *c)
{
    struct rdb_save *r = &c->rdb_save;
    const bool ok = r->status == STATUS_OK;
    if (ok)
        log_info("consensus", "an RDB file was saved",
                 "file=\"%s\" keys=%" PRIu64 " bytes=%" PRIu64, r->file, r->keys, r->bytes);
    else
        log_warn("consensus", "no RDB file was saved", "error=\"%s\"", r->error.text);
    r->admin->index = r->applied_index;
    admin_answer(c, r->admin, ok, ok ? "OK" : r->error.text);
    r->admin = NULL;
    r->step = RDB_SAVE_IDLE;
}

static void wait_turn(struct consensus *c)
{
    struct rdb_save *r = &c->rdb_save;
    if (c->stopping) {
        r->status = fail(&r->error, STATUS_CLOSED, "this node stops");
        answer(c);
    } else if (atomic_load(&r->is_cancelled)) {
        r->status = fail(&r->error, STATUS_CLOSED, CANCELLED);
        answer(c);
    } else if (snapshot_is_installing(c)) {
        return;
    } else if (deliver_flush(c, r->flush_to)) {
        r->id = RDB_SAVE_ID_BIT | c->boot << 32 | (uint32_t)++r->next_id;
        submit(c, RDB_SAVE_CHECKPOINT, checkpoint_work);
    } else if (deliver_flush_is_overdue(c, r->wait_us)) {
        r->status = fail(&r->error, STATUS_TIMEOUT,
                         "the state of this node cannot be flushed: see "
                         "its log, or ask another node");
        answer(c);
    }
}

void rdb_save_turn(struct consensus *c)
{
    struct rdb_save *r = &c->rdb_save;
    if (r->step == RDB_SAVE_WAIT)
        wait_turn(c);
    if (!r->job_done)
        return;
    r->job_runs = r->job_done = false;
    if (r->step == RDB_SAVE_DROP)
        answer(c);
    else if (r->step == RDB_SAVE_CHECKPOINT && r->status == STATUS_OK)
        submit(c, RDB_SAVE_WRITE, write_work);
    else
        submit(c, RDB_SAVE_DROP, drop_work);
}

bool rdb_save_gives_way(const struct consensus *c)
{
    return c->rdb_save.step != RDB_SAVE_CHECKPOINT;
}

void rdb_save_close(struct consensus *c)
{
    if (c->rdb_save.admin != NULL)
        admin_answer(c, c->rdb_save.admin, false, "this node stops");
    c->rdb_save.admin = NULL;
}
