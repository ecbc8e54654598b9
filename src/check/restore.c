/* restore.c -- a node's directory is made of a backup: its state, and the log behind it up to the
 * point that is wanted.
 *
 *   choose the backup -> DIR.part/state/1 <- files, each compared with its checksum; the applier
 *   and the point     -> DIR.part/log     <- segments of the backup, of the archive | END, CONFIG
 *                     -> DIR; where that is there already, DIR/restore.part is in DIR.part's place
 *
 * As with recover, the node is a cluster of its own, with a new id, and a secret of its own. The
 * directory gets its name last: before that there is nothing to start. */

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/panic.h"
#include "base/prng.h"
#include "check/applier.h"
#include "check/check.h"
#include "check/restore_point.h"
#include "kv/backup_set.h"
#include "machine/entry.h"
#include "raft/types.h"

#define WRITE_BYTES ((size_t)8 << 20)
#define WRITE_ENTRIES 1024
#define UNAPPLIED_MAX (1u << 21) /* entries left to the node: half of what its log takes */
#define APPLIED_KEPT 10000       /* entries that stay in the log, for avow-check log */
#define PROGRESS_US UINT64_C(10000000)

struct restore {
    const struct restore_options *o;
    struct disk *disk;
    char part[DISK_PATH_MAX];
    bool is_there; /* the directory; it may be a file system of its own */
    struct restore_source from;
    struct restore_point point;
    struct applier *applier; /* NULL: the node applies the entries */
    uint64_t progress_us;    /* when it is told next */
    struct log_store *log;   /* NULL before its first entry */
    struct members members; /* the newest configuration up to here */
    struct buf config;      /* the same, as its entry has it */
    uint64_t index, term;   /* of the last entry taken */
    /* one write */
    struct log_entry entries[WRITE_ENTRIES];
    struct log_config configs[WRITE_ENTRIES];
    size_t entry_count, config_count;
    struct buf memory;
};

/* --- the state -------------------------------------------------------------------------------- */

static enum status make_dirs(struct restore *r, struct error *e)
{
    static const char *const inner[] = {"state", "state/1"};
    char path[DISK_PATH_MAX];
    struct buf names = {0};
    enum status status = disk_list(r->disk, r->o->dir, &names, e);
    const bool is_used = status == STATUS_OK && names.size > 0;
    buf_clear(&names);
    if (is_used)
        return fail(e, STATUS_INVALID, "%.200s is there already, and not empty", r->o->dir);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    r->is_there = status == STATUS_OK;
    if (snprintf(r->part, sizeof(r->part), r->is_there ? "%s/restore.part" : "%s.part",
                 r->o->dir) >= (int)sizeof(r->part))
        return fail(e, STATUS_INVALID, "the path %.100s is too long", r->o->dir);
    if (disk_list(r->disk, r->part, &names, e) == STATUS_OK) {
        buf_clear(&names);
        return fail(e, STATUS_INVALID, "%.200s is left from before: remove it", r->part);
    }
    status = disk_make_dir(r->disk, r->part, e);
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(inner); i++) {
        status = disk_join(path, r->part, inner[i], e);
        if (status == STATUS_OK)
            status = disk_make_dir(r->disk, path, e);
    }
    return status;
}

/* state/ of the backup becomes state/1/; the segments are compared here, and read later. */
static enum status take_files(struct restore *r, struct error *e)
{
    enum status status = STATUS_OK;
    char path[DISK_PATH_MAX], name[BACKUP_NAME_MAX + 16];
    for (uint32_t i = 0; status == STATUS_OK && i < r->from.manifest.count; i++) {
        const struct backup_file *file = &r->from.manifest.files[i];
        const bool is_state = strncmp(file->name, "state/", 6) == 0;
        snprintf(name, sizeof(name), "state/1/%s", file->name + (is_state ? 6 : 0));
        status = disk_join(path, r->part, name, e);
        if (status == STATUS_OK)
            status = backup_take(r->disk, r->from.backup, file, is_state ? path : NULL, e);
    }
    if (status == STATUS_OK)
        status = disk_join(path, r->part, "state/CURRENT", e);
    return status == STATUS_OK ? disk_replace(r->disk, path, BYTES("1\n"), e) : status;
}

/* --- the log ---------------------------------------------------------------------------------- */

static enum status open_log(struct restore *r, struct error *e)
{
    const struct log_store_options options = {.disk = r->disk, .dir = r->part};
    const struct backup_manifest *m = &r->from.manifest;
    struct log_identity identity = {.node_id = m->node};
    struct log_recovered recovered = {0};
    prng_secret(identity.cluster_id, sizeof(identity.cluster_id));
    prng_secret(&identity.incarnation, sizeof(identity.incarnation));
    memcpy(identity.hash_key, m->hash_key, sizeof(identity.hash_key));
    enum status status = log_store_open(&options, &r->log, &recovered, e);
    log_recovered_clear(&recovered);
    if (status == STATUS_OK)
        status = log_store_identify(r->log, &identity, e);
    const struct log_hard_state hard = {.current_term = r->term};
    const struct log_reset reset = {r->index, r->term, buf_bytes(&r->config), &hard};
    if (status == STATUS_OK)
        status = log_store_reset(r->log, &reset, e);
    return status;
}

static enum status write_entries(struct restore *r, struct error *e)
{
    size_t at = 0;
    if (r->entry_count == 0)
        return STATUS_OK;
    const uint64_t first = r->index + 1 - r->entry_count;
    for (size_t i = 0, c = 0; i < r->entry_count; i++) { /* the memory stands still now */
        r->entries[i].payload.data = buf_data(&r->memory) + at;
        at += r->entries[i].payload.size;
        if (c < r->config_count && r->configs[c].index == first + i)
            r->configs[c++].config = r->entries[i].payload;
    }
    const struct log_hard_state hard = {.current_term = r->term};
    const struct log_write write = {.hard_state = &hard, .first = first, .entries = r->entries,
                                    .entry_count = r->entry_count, .configs = r->configs,
                                    .config_count = r->config_count};
    const enum status status = log_store_write(r->log, &write, 1, e);
    r->entry_count = r->config_count = 0;
    buf_reset(&r->memory);
    return status;
}

static enum status append_entry(struct restore *r, const struct log_entry *entry, struct error *e)
{
    if (entry->kind == RAFT_CONFIG)
        r->configs[r->config_count++] = (struct log_config){.index = r->index};
    r->entries[r->entry_count] = *entry;
    buf_append_bytes(&r->memory, entry->payload);
    r->entry_count++;
    if (r->entry_count < WRITE_ENTRIES && r->memory.size < WRITE_BYTES)
        return STATUS_OK;
    return write_entries(r, e);
}

static enum status take_config(struct restore *r, struct bytes config, struct error *e)
{
    buf_reset(&r->config);
    buf_append_bytes(&r->config, config);
    return members_read(config, FEATURE_LEVEL_MAX, &r->members, e);
}

static enum status take_entry(struct restore *r, const struct log_entry *entry, struct error *e)
{
    if (entry->term < r->term)
        return fail(e, STATUS_CORRUPT, "entry %" PRIu64 " has term %" PRIu64 ", behind one of term "
                    "%" PRIu64 ": these are not of one log", r->index + 1, entry->term, r->term);
    r->index++;
    r->term = entry->term;
    enum status status = entry->kind == RAFT_CONFIG ? take_config(r, entry->payload, e) : STATUS_OK;
    if (status == STATUS_OK && r->applier != NULL)
        status = applier_apply(r->applier, r->index, entry, e);
    return status == STATUS_OK && r->log != NULL ? append_entry(r, entry, e) : status;
}

static void tell_progress(struct restore *r)
{
    const uint64_t now_us = clock_boot_us();
    if (now_us < r->progress_us)
        return;
    r->progress_us = now_us + PROGRESS_US;
    fprintf(stderr, "avow-check: %" PRIu64 " of %" PRIu64 " entries applied\n",
            r->index - r->from.manifest.index, r->point.index - r->from.manifest.index);
}

static enum status take_entries(struct restore *r, uint64_t last, struct error *e)
{
    enum status status = STATUS_OK;
    while (status == STATUS_OK && r->index < last) {
        const struct segment_entry *found;
        uint64_t first_behind;
        if (r->applier != NULL)
            tell_progress(r);
        status = restore_log_next(&r->from.log, &found, &first_behind, e);
        if (status == STATUS_OK)
            status = take_entry(r, &found->entry, e);
    }
    return status == STATUS_OK ? write_entries(r, e) : status;
}

static enum status take_log(struct restore *r, struct error *e)
{
    const uint64_t count = r->point.index - r->from.manifest.index;
    const bool applies = r->o->applies || count > UNAPPLIED_MAX;
    const uint64_t kept = applies ? MIN(count, APPLIED_KEPT) : count;
    r->index = r->from.manifest.index;
    r->term = r->from.manifest.term;
    r->progress_us = clock_boot_us() + PROGRESS_US;
    restore_log_seek(&r->from.log, r->index + 1);
    enum status status =
        applies ? applier_open(r->part, r->from.manifest.hash_key, &r->applier, e) : STATUS_OK;
    if (status == STATUS_OK)
        status = take_entries(r, r->point.index - kept, e);
    if (status == STATUS_OK)
        status = open_log(r, e);
    if (status == STATUS_OK)
        status = take_entries(r, r->point.index, e);
    if (status == STATUS_OK && applies)
        status = applier_sync(r->applier, e);
    applier_close(r->applier);
    r->applier = NULL;
    return status;
}

/* The last entries, in a term that nobody has seen. It follows no server, since a copy of whatever
 * that holds by now would replace what is restored; and it is this node alone. */
static enum status write_new_cluster(struct restore *r, struct error *e)
{
    struct buf end = {0}, alone = {0};
    struct log_entry entries[2];
    size_t count = 0;
    if (r->members.level >= FEATURE_LEVEL_FOLLOW) {
        entry_end_following(r->index + 1, r->point.clock_ms, &end);
        entries[count++] = (struct log_entry){r->term + 1, RAFT_DATA, buf_bytes(&end)};
    }
    book_forget(&r->members.book, r->from.manifest.node); /* this may be another machine */
    members_alone(&r->members, r->from.manifest.node, &alone);
    entries[count++] = (struct log_entry){r->term + 1, RAFT_CONFIG, buf_bytes(&alone)};
    const struct log_hard_state hard = {.current_term = r->term + 1};
    const struct log_config config = {r->index + count, buf_bytes(&alone)};
    const struct log_write write = {.hard_state = &hard, .first = r->index + 1, .entries = entries,
                                    .entry_count = count, .configs = &config, .config_count = 1};
    const enum status status = log_store_write(r->log, &write, 1, e);
    buf_clear(&end);
    buf_clear(&alone);
    return status;
}

/* --- all of it -------------------------------------------------------------------------------- */

static enum status write_secret(struct restore *r, struct error *e)
{
    uint8_t random[32];
    char path[DISK_PATH_MAX];
    struct buf text = {0};
    prng_secret(random, sizeof(random));
    for (size_t i = 0; i < sizeof(random); i++)
        buf_printf(&text, "%02x", random[i]);
    buf_append_u8(&text, '\n');
    enum status status = disk_join(path, r->part, "secret", e);
    if (status == STATUS_OK)
        status = disk_replace(r->disk, path, buf_bytes(&text), e);
    buf_clear(&text);
    if (status == STATUS_OK && chmod(path, 0600) != 0)
        return fail(e, STATUS_IO, "cannot protect %.200s", path);
    return status;
}

/* A directory that is a mount point can be neither replaced nor filled by one rename. The log goes
 * in last, behind its mark: a node whose log is missing, but has a mark, does not start. */
static enum status move_in(struct restore *r, struct error *e)
{
    static const char *const names[] = {"log.mark", "secret", "state", "log"};
    char from[DISK_PATH_MAX], to[DISK_PATH_MAX];
    enum status status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_COUNT(names); i++) {
        status = disk_join(from, r->part, names[i], e);
        if (status == STATUS_OK)
            status = disk_join(to, r->o->dir, names[i], e);
        if (status == STATUS_OK)
            status = disk_rename(r->disk, from, to, e);
    }
    return status == STATUS_OK ? disk_remove(r->disk, r->part, e) : status;
}

static enum status build(struct restore *r, struct error *e)
{
    enum status status = restore_point_find(&r->point, &r->from, e);
    if (status == STATUS_OK)
        status = take_files(r, e);
    if (status == STATUS_OK)
        status = take_log(r, e);
    if (status == STATUS_OK)
        status = write_new_cluster(r, e);
    log_store_close(r->log);
    r->log = NULL;
    if (status == STATUS_OK)
        status = write_secret(r, e);
    if (status != STATUS_OK)
        return status;
    return r->is_there ? move_in(r, e) : disk_rename(r->disk, r->part, r->o->dir, e);
}

static enum status restore(struct restore *r, struct error *e)
{
    enum status status = restore_source_open(&r->from, r->o, e);
    if (status == STATUS_OK)
        status = take_config(r, buf_bytes(&r->from.manifest.config), e);
    if (status == STATUS_OK)
        status = make_dirs(r, e);
    if (status != STATUS_OK)
        return status;
    status = build(r, e);
    struct error ignored; /* the first failure is what counts; a new try says that .part is there */
    if (status != STATUS_OK && disk_remove(r->disk, r->part, &ignored) != STATUS_OK)
        fprintf(stderr, "avow-check: %s\n", ignored.text);
    return status;
}

int check_restore(const struct restore_options *options)
{
    static struct restore r; /* large */
    struct error e;
    r.o = options;
    r.disk = disk_real();
    const enum status status = restore(&r, &e);
    if (status == STATUS_OK) {
        printf("Restored %s from %s: entries up to %" PRIu64 ", clock ", options->dir,
               r.from.backup, r.index);
        print_time_of(r.point.clock_ms);
        if (r.point.next_clock_ms > r.point.clock_ms + JUMP_MS) {
            printf(".\nThe next entry, %" PRIu64 ", has clock ", r.index + 1);
            print_time_of(r.point.next_clock_ms);
            printf(": nothing was written between, or the leader's clock was wrong there. If it "
                   "was, more may belong to your time: give --to-index");
        }
        const bool is_at_end = r.point.next_clock_ms == 0 && r.index != options->to_index;
        if (is_at_end && options->to_time_ms > r.point.clock_ms)
            printf(".\nThe log ends before your time: nothing was written later, or %s",
                   options->archive == NULL ? "it is in an archive (--archive)"
                                            : "it was not archived");
        printf(".\nIt is node %" PRIu64 " of a new cluster, alone. Start it with --dir %s; then "
               "add others with RAFT ADD.\nA new secret lies in %s/secret; cluster-secret of the "
               "settings goes before it.\n", r.from.manifest.node, options->dir, options->dir);
    }
    restore_source_close(&r.from);
    buf_clear(&r.config);
    buf_clear(&r.memory);
    return status == STATUS_OK ? 0 : check_failed(&e);
}
