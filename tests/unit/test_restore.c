/* test_restore.c -- avow-check on backups and archives that a cluster would take long to make:
 * steps of the clock, many nodes, long logs, damage. */

#include "test.h"

#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "keyspace/cache.h"
#include "keyspace/keyspace.h"
#include "kv/backup_set.h"
#include "kv/kv.h"
#include "kv/segment.h"
#include "kv_place.h"
#include "machine/entry.h"
#include "node/members.h"

#define CLUSTER 0xfeedu
#define STATE_INDEX 10
#define MS UINT64_C(1000)
#define NOON_MS (UINT64_C(1766491200) * MS) /* 2025-12-23T12:00:00Z */
#define YEAR_S (UINT64_C(365) * 24 * 3600)
#define POINT_S 10
#define RESTART UINT64_MAX /* in place of a clock: the first entry that a started node archives */

struct scene {
    struct place place;
    char root[DISK_PATH_MAX];
    char said[8192]; /* what avow-check said last, on both outputs */
};

static const char *path_of(const struct scene *s, const char *name)
{
    static char paths[4][DISK_PATH_MAX];
    static int next;
    next = (next + 1) % 4;
    MUST(disk_join(paths[next], s->root, name, error));
    return paths[next];
}

static bool next_row(void *cut, struct kv_row *row)
{
    return cache_cut_next(cut, row);
}

/* In checkpoint/, with the entries up to STATE_INDEX applied. */
static void make_state(const struct scene *s)
{
    static const uint8_t hash_key[SIPHASH_KEY_SIZE];
    const struct kv_options options = {.path = path_of(s, "node"), .create_if_missing = true};
    struct kv *kv;
    MUST(kv_open(s->place.disk, &options, &kv, error));
    struct cache *cache = cache_new(kv, 1 << 20);
    struct keyspace *k = keyspace_open(cache, hash_key);
    for (uint64_t index = 1; index <= STATE_INDEX; index++) {
        keyspace_entry_begin(k, index, 1, NOON_MS);
        keyspace_entry_end(k);
    }
    struct cache_cut *cut = cache_cut(cache);
    MUST(kv_ingest(kv, &(struct kv_ingest){.next = next_row, .context = cut}, error));
    cache_clean(cache, cut);
    keyspace_close(k);
    cache_free(cache);
    MUST(kv_checkpoint(kv, path_of(s, "checkpoint"), error));
    kv_close(kv);
}

static void copy_state(const struct scene *s, struct backup_writer *w)
{
    struct buf names = {0};
    MUST(disk_list(s->place.disk, path_of(s, "checkpoint"), &names, error));
    const char *name = (const char *)buf_data(&names), *end = name + names.size;
    for (; name < end; name += strlen(name) + 1) {
        char from[DISK_PATH_MAX], to[DISK_PATH_MAX];
        MUST(disk_join(from, path_of(s, "checkpoint"), name, error));
        MUST(disk_join(to, "state", name, error));
        MUST(backup_file_begin(w, to, from, error));
        for (bool done = false; !done;)
            MUST(backup_file_step(w, 1 << 20, &done, error));
    }
    buf_clear(&names);
}

static void make_backup_at(const struct scene *s, uint64_t index)
{
    struct backup_writer w = {
        .disk = s->place.disk,
        .manifest = {.cluster = CLUSTER, .node = 1, .index = index, .term = 1,
                     .clock_ms = NOON_MS, .last_index = index, .last_term = 1,
                     .last_clock_ms = NOON_MS}};
    struct members members = {.next_node = 2, .level = 1};
    node_set_add(&members.config.incoming, 1);
    members_encode(&members, &w.manifest.config);
    MUST(backup_open(&w, path_of(s, "series"), path_of(s, "node"), error));
    copy_state(s, &w);
    MUST(backup_commit(&w, error));
    backup_end(&w, true);
}

static void make_backup(const struct scene *s)
{
    make_backup_at(s, STATE_INDEX);
}

/* Each entry sets the log's clock, so that it may go back too. */
static void add_entry_at(struct segment_writer *w, uint64_t clock_ms, uint64_t noted_ms)
{
    const struct entry_head head = {
        .format = ENTRY_FORMAT, .flags = ENTRY_SETS_CLOCK, .clock_ms = clock_ms};
    struct buf payload = {0};
    entry_encode(&payload, &head, BYTES_NONE);
    segment_add(w, &(struct log_entry){1, RAFT_DATA, buf_bytes(&payload)}, noted_ms);
    buf_clear(&payload);
}

/* Entries behind the state, each so many seconds after noon by the log's clock. */
static void scene_open(struct scene *s, const uint64_t *clocks_s, size_t count)
{
    place_open(&s->place, PLACE_REAL, 1);
    MUST(disk_resolve(s->place.disk, s->place.dir, s->root, error));
    MUST(disk_make_dir(s->place.disk, path_of(s, "node"), error));
    MUST(disk_make_dir(s->place.disk, path_of(s, "archive"), error));
    make_state(s);
    make_backup(s);
    struct segment_writer w = {0};
    segment_begin(&w, CLUSTER, STATE_INDEX + 1);
    for (size_t i = 0; i < count; i++) {
        if (clocks_s[i] == RESTART)
            segment_add(&w, &(struct log_entry){1, RAFT_NOOP, BYTES_NONE}, 0);
        else
            add_entry_at(&w, NOON_MS + clocks_s[i] * MS, NOON_MS + clocks_s[i] * MS);
    }
    if (count > 0)
        MUST(segment_write(&w, s->place.disk, path_of(s, "archive"), error));
    segment_writer_clear(&w);
}

/* Its exit status. */
static int run(struct scene *s, const char *command)
{
    FILE *f = popen(command, "r");
    assert_non_null(f);
    s->said[fread(s->said, 1, sizeof(s->said) - 1, f)] = '\0';
    return pclose(f);
}

static int verify(struct scene *s, const char *name)
{
    char command[2 * DISK_PATH_MAX];
    snprintf(command, sizeof(command), "./avow-check verify '%s' 2>&1", path_of(s, name));
    return run(s, command);
}

static int restore(struct scene *s, const char *to, const char *options)
{
    char command[4 * DISK_PATH_MAX];
    snprintf(command, sizeof(command), "./avow-check restore '%s' '%s' --archive '%s' %s 2>&1",
             path_of(s, "series"), path_of(s, to), path_of(s, "archive"), options);
    return run(s, command);
}

static int restore_to_the_point(struct scene *s, const char *to)
{
    char options[64];
    snprintf(options, sizeof(options), "--to-time %llu",
             (unsigned long long)(NOON_MS + POINT_S * MS));
    return restore(s, to, options);
}

static void says(const struct scene *s, const char *text)
{
    if (strstr(s->said, text) == NULL)
        fail_msg("'%s' is not in '%s'", text, s->said);
}

static void a_point_between_two_entries_is_told_as_it_is(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1, 2, 11, 12};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore_to_the_point(&s, "a"), 0);
    says(&s, "entries up to 12, clock 2025-12-23T12:00:02.000Z.\n");
    assert_null(strstr(s.said, "--to-index"));
    place_close(&s.place);
}

/* Either the cluster was at rest for a year, or entries of the wanted time have a clock that is a
 * year ahead: only who knows it can say. */
static void behind_a_step_ahead_there_may_be_more_of_that_time(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1, 2, YEAR_S, YEAR_S + 1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore_to_the_point(&s, "a"), 0);
    says(&s, "entries up to 12, clock 2025-12-23T12:00:02.000Z");
    says(&s, "The next entry, 13, has clock 2026-12-23T12:00:00.000Z: nothing was written between, "
             "or the leader's clock was wrong there");
    says(&s, "give --to-index");
    assert_int_equal(restore(&s, "b", "--to-index 14"), 0);
    says(&s, "entries up to 14");
    place_close(&s.place);
}

static void a_time_that_was_there_twice_is_refused_and_the_index_offered(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1, 2, YEAR_S, YEAR_S + 1, 3, 4, 20};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_not_equal(restore_to_the_point(&s, "a"), 0);
    says(&s, "goes beyond that time at entry 13 and is back before it at entry 15: give --to-index,"
             " 12 for what lies before, or a later one");
    assert_int_equal(access(path_of(&s, "a"), F_OK), -1); /* and nothing is left behind */
    assert_int_equal(access(path_of(&s, "a.part"), F_OK), -1);
    assert_int_equal(restore(&s, "a", "--to-index 16"), 0);
    says(&s, "entries up to 16");
    place_close(&s.place);
}

static void a_restart_is_no_step_of_the_clock(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1, 2, RESTART, 3600, RESTART, 3601};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore_to_the_point(&s, "a"), 0);
    says(&s, "entries up to 13, clock 2025-12-23T12:00:02.000Z");
    place_close(&s.place);
}

/* As from a node whose snapshot passed over a RAFT CLOCK NOW. The restored log ends with the clock
 * that is told, which would let all keys with a deadline expire. */
static void the_clock_is_that_of_the_entries_whatever_their_node_noted(void **state)
{
    (void)state;
    struct scene s;
    struct segment_writer w = {0};
    scene_open(&s, NULL, 0);
    segment_begin(&w, CLUSTER, STATE_INDEX + 1);
    add_entry_at(&w, NOON_MS + 1 * MS, NOON_MS + YEAR_S * MS);
    add_entry_at(&w, NOON_MS + 11 * MS, NOON_MS + YEAR_S * MS);
    MUST(segment_write(&w, s.place.disk, path_of(&s, "archive"), error));
    segment_writer_clear(&w);
    assert_int_equal(restore_to_the_point(&s, "a"), 0);
    says(&s, "entries up to 11, clock 2025-12-23T12:00:01.000Z.\n");
    assert_int_equal(restore(&s, "b", ""), 0);
    says(&s, "entries up to 12, clock 2025-12-23T12:00:11.000Z.\n");
    place_close(&s.place);
}

static void an_archive_may_have_seen_many_nodes(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    struct segment_writer w = {0};
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    for (unsigned node = 1; node <= 100; node++) {
        char name[32];
        snprintf(name, sizeof(name), "archive/node-%u", node);
        MUST(disk_make_dir(s.place.disk, path_of(&s, name), error));
        segment_begin(&w, CLUSTER, STATE_INDEX + 1 + node);
        segment_add(&w, &(struct log_entry){1, RAFT_NOOP, BYTES_NONE}, 0);
        MUST(segment_write(&w, s.place.disk, path_of(&s, name), error));
    }
    segment_writer_clear(&w);
    assert_int_equal(restore(&s, "a", ""), 0);
    says(&s, "entries up to 111,");
    place_close(&s.place);
}

static void a_segment_that_cannot_be_opened_is_not_the_end(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    char name[SEGMENT_NAME_SIZE], path[DISK_PATH_MAX];
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    segment_name_text(&(struct segment_name){CLUSTER, STATE_INDEX + 2, STATE_INDEX + 9}, name);
    MUST(disk_join(path, path_of(&s, "archive"), name, error));
    assert_int_equal(symlink("on a disk that is not mounted", path), 0);
    assert_int_not_equal(restore(&s, "a", ""), 0);
    says(&s, name);
    place_close(&s.place);
}

#define LONG_ENTRIES 2200000 /* more than are left to a node */
#define SEGMENT_ENTRIES 100000

/* Each segment sets one key; its other entries are empty. */
static void archive_long_log(const struct scene *s)
{
    struct segment_writer w = {0};
    for (uint64_t first = 1; first <= LONG_ENTRIES; first += SEGMENT_ENTRIES) {
        const struct bytes args[] = {BYTES("SET"), bytes_of(&first, sizeof(first)), BYTES("v")};
        const struct entry_head head = {.format = ENTRY_FORMAT, .count = 1, .origin = 1, .boot = 1,
                                        .batch = first, .clock_ms = NOON_MS};
        struct buf request = {0}, payload = {0};
        request_encode(&request,
                       &(struct request){.kind = REQ_COMMAND, .args = args, .arg_count = 3});
        entry_encode(&payload, &head, buf_bytes(&request));
        segment_begin(&w, CLUSTER, first);
        while (w.count < SEGMENT_ENTRIES - 1)
            segment_add(&w, &(struct log_entry){1, RAFT_NOOP, BYTES_NONE}, NOON_MS);
        segment_add(&w, &(struct log_entry){1, RAFT_DATA, buf_bytes(&payload)}, NOON_MS);
        MUST(segment_write(&w, s->place.disk, path_of(s, "archive"), error));
        buf_clear(&request);
        buf_clear(&payload);
    }
    segment_writer_clear(&w);
}

static void a_log_that_is_too_long_for_a_node_is_applied(void **state)
{
    (void)state;
    struct scene s;
    scene_open(&s, NULL, 0);
    archive_long_log(&s);
    assert_int_equal(restore(&s, "a", ""), 0);
    says(&s, "entries up to 2200000,");
    assert_int_equal(verify(&s, "a"), 0);
    says(&s, "log: 10001 entries");
    says(&s, ": 22 keys");
    place_close(&s.place);
}

/* The first bytes of the table file that matches: they are of its rows. */
static void damage_rows(const struct scene *s, const char *tables)
{
    glob_t found;
    assert_int_equal(glob(path_of(s, tables), 0, NULL, &found), 0);
    MUST(disk_write(s->place.disk, found.gl_pathv[0], 4, BYTES("????"), error));
    globfree(&found);
}

static void a_true_copy_of_a_damaged_state_is_not_sound(void **state)
{
    (void)state;
    struct scene s;
    scene_open(&s, NULL, 0);
    damage_rows(&s, "checkpoint/*.sst");
    make_backup(&s);
    assert_int_equal(verify(&s, "series/000001"), 0);
    assert_int_not_equal(verify(&s, "series"), 0);
    says(&s, "WRONG: the state as node 1 had it");
    assert_int_equal(access(path_of(&s, "series/000002/state/" KV_DAMAGE_FILE), F_OK), -1);
    place_close(&s.place);
}

static void damage_is_named_in_each_backup_that_has_it(void **state)
{
    (void)state;
    struct scene s;
    scene_open(&s, NULL, 0);
    make_backup(&s);
    make_backup(&s);
    assert_int_equal(verify(&s, "series"), 0);
    const char *current = path_of(&s, "series/000002/state/CURRENT"); /* a link no more */
    MUST(disk_replace(s.place.disk, current, BYTES("MANIFEST-999999\n"), error));
    assert_int_not_equal(verify(&s, "series"), 0);
    says(&s, "\n1 mistakes");
    damage_rows(&s, "series/000001/state/*.sst");
    assert_int_not_equal(verify(&s, "series"), 0);
    says(&s, "\n4 mistakes");
    place_close(&s.place);
}

static void a_copy_that_ends_within_the_newest_backup_is_told(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    make_backup(&s);
    assert_int_equal(unlink(path_of(&s, "series/000002/MANIFEST")), 0);
    assert_int_not_equal(verify(&s, "series"), 0);
    says(&s, "000002 has no MANIFEST");
    assert_int_not_equal(restore(&s, "a", ""), 0);
    says(&s, "000002 has no MANIFEST");
    make_backup(&s); /* behind it, it is what an interrupted rm -r leaves */
    assert_int_equal(verify(&s, "series"), 0);
    assert_int_equal(restore(&s, "a", ""), 0);
    place_close(&s.place);
}

static void a_copy_that_ends_behind_a_removed_backup_is_told(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    make_backup(&s);
    make_backup(&s);
    MUST(disk_remove(s.place.disk, path_of(&s, "series/000002"), error));
    assert_int_equal(unlink(path_of(&s, "series/000003/MANIFEST")), 0);
    assert_int_not_equal(verify(&s, "series"), 0);
    says(&s, "000003 has no MANIFEST");
    assert_int_not_equal(restore(&s, "a", ""), 0);
    says(&s, "000003 has no MANIFEST");
    make_backup(&s);
    assert_int_equal(verify(&s, "series"), 0);
    assert_int_equal(restore(&s, "a", ""), 0);
    place_close(&s.place);
}

/* One that root's look made behind the chown would keep the node out. */
static void a_restored_directory_has_its_lock(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore(&s, "new", ""), 0);
    assert_int_equal(access(path_of(&s, "new/LOCK"), F_OK), 0);
    MUST(disk_make_dir(s.place.disk, path_of(&s, "empty"), error));
    assert_int_equal(restore(&s, "empty", ""), 0);
    assert_int_equal(access(path_of(&s, "empty/LOCK"), F_OK), 0);
    place_close(&s.place);
}

static void a_listing_that_cannot_be_written_fails(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    static const char *const looks[] = {"info a", "log a --json", "log series --archive archive"};
    struct scene s;
    char command[2 * DISK_PATH_MAX];
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore(&s, "a", ""), 0);
    for (size_t i = 0; i < ARRAY_COUNT(looks); i++) {
        snprintf(command, sizeof(command), "cd '%s' && \"$OLDPWD\"/avow-check %s 2>&1 >/dev/full",
                 s.root, looks[i]);
        assert_int_not_equal(run(&s, command), 0);
        says(&s, "the output is not complete");
    }
    place_close(&s.place);
}

static void a_time_has_any_zone_and_a_day_that_exists(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1, 2, 3};
    static const char *const right[] = {
        "2025-12-23T12:00:02Z", "2025-12-23T12:00:02.9Z", "2025-12-23 13:00:02+01:00",
        "2025-12-23T06:30:02,999999999-0530", "2025-12-24T01:00:02+13:00"};
    static const char *const wrong[] = {"2026-11-31T12:00:00Z", "2025-12-23T12:00:02", "2025-12-23",
                                        "2025-12-23T12:00:02.-01Z", "2025-12-23T12:00:02Zulu"};
    char options[64];
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    for (size_t i = 0; i < ARRAY_COUNT(right); i++) {
        snprintf(options, sizeof(options), "--to-time '%s'", right[i]);
        assert_int_equal(restore(&s, right[i], options), 0);
        says(&s, "entries up to 12,");
    }
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        snprintf(options, sizeof(options), "--to-time '%s'", wrong[i]);
        assert_int_not_equal(restore(&s, "a", options), 0);
        says(&s, "--to-time takes");
    }
    place_close(&s.place);
}

static void a_copy_without_empty_directories_is_restored(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(rmdir(path_of(&s, "series/000001/log")), 0);
    assert_int_equal(restore(&s, "a", ""), 0);
    says(&s, "entries up to 11,");
    place_close(&s.place);
}

static void files_that_others_left_stop_no_restore(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    static const char *const strays[] = {
        "archive/node-1.tar.gz", "archive/node-2",       "archive/._node-1",
        "series/.DS_Store",      "series/000001.tar.gz", "series/000001/state/._000004.log"};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    for (size_t i = 0; i < ARRAY_COUNT(strays); i++)
        MUST(disk_write(s.place.disk, path_of(&s, strays[i]), 0, BYTES("stray"), error));
    assert_int_equal(verify(&s, "series"), 0);
    assert_int_equal(restore(&s, "a", ""), 0);
    says(&s, "node-1.tar.gz is not a directory");
    says(&s, "entries up to 11,");
    assert_int_equal(symlink("on a disk that is not mounted", path_of(&s, "archive/node-3")), 0);
    assert_int_not_equal(restore(&s, "b", ""), 0);
    says(&s, "node-3: No such file");
    place_close(&s.place);
}

static void a_file_with_the_name_of_a_backup_stops_no_series(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    MUST(disk_write(s.place.disk, path_of(&s, "series/000002"), 0, BYTES("packed"), error));
    assert_int_not_equal(restore(&s, "a", ""), 0); /* it may be the newest backup, packed */
    says(&s, "000002 has no MANIFEST");
    make_backup(&s);
    assert_int_equal(verify(&s, "series"), 0);
    assert_int_equal(restore(&s, "a", ""), 0);
    says(&s, "series/000003");
    place_close(&s.place);
}

static void what_systems_put_in_a_directory_leaves_it_empty(void **state)
{
    (void)state;
    static const char *const dirs[] = {"series", "series/.snapshot", "a", "a/.zfs"};
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    MUST(disk_remove(s.place.disk, path_of(&s, "series"), error));
    for (size_t i = 0; i < ARRAY_COUNT(dirs); i++)
        MUST(disk_make_dir(s.place.disk, path_of(&s, dirs[i]), error));
    MUST(disk_write(s.place.disk, path_of(&s, "series/.DS_Store"), 0, BYTES("view"), error));
    MUST(disk_write(s.place.disk, path_of(&s, "a/.DS_Store"), 0, BYTES("view"), error));
    make_backup(&s);
    assert_int_equal(restore(&s, "a", ""), 0);
    assert_int_equal(verify(&s, "a"), 0);
    place_close(&s.place);
}

/* Root looks at directories that the node's user can change. */
static void root_writes_through_no_link_named_lock(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    uint64_t size;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore(&s, "a", ""), 0);
    MUST(disk_write(s.place.disk, path_of(&s, "other"), 0, BYTES("twenty bytes of text"), error));
    assert_int_equal(unlink(path_of(&s, "a/LOCK")), 0);
    assert_int_equal(symlink("../other", path_of(&s, "a/LOCK")), 0);
    assert_int_equal(verify(&s, "a"), 0);
    MUST(disk_size(s.place.disk, path_of(&s, "other"), &size, error));
    assert_int_equal(size == 20, geteuid() == 0);
    place_close(&s.place);
}

/* As after a copy that left LOCK out. Only root can give a file away. */
static void a_lock_that_a_look_makes_belongs_to_the_nodes_user(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    const uid_t user = geteuid() == 0 ? 4711 : geteuid();
    struct scene s;
    struct stat lock;
    char command[3 * DISK_PATH_MAX];
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore(&s, "a", ""), 0);
    assert_int_equal(chown(path_of(&s, "a/log"), user, (gid_t)-1), 0);
    assert_int_equal(chown(path_of(&s, "a/state"), user, (gid_t)-1), 0);
    assert_int_equal(unlink(path_of(&s, "a/LOCK")), 0);
    assert_int_equal(verify(&s, "a"), 0);
    assert_int_equal(stat(path_of(&s, "a/LOCK"), &lock), 0);
    assert_int_equal(lock.st_uid, user);

    assert_int_equal(unlink(path_of(&s, "a/LOCK")), 0);
    snprintf(command, sizeof(command), "./avow-check salvage '%s' '%s' 2>&1", path_of(&s, "a"),
             path_of(&s, "b"));
    run(&s, command); /* whatever it makes of a state without members */
    assert_int_equal(stat(path_of(&s, "a/LOCK"), &lock), 0);
    assert_int_equal(lock.st_uid, user);
    place_close(&s.place);
}

static void a_look_makes_no_mark(void **state)
{
    (void)state;
    static const uint64_t clocks_s[] = {1};
    struct scene s;
    uint64_t size;
    scene_open(&s, clocks_s, ARRAY_COUNT(clocks_s));
    assert_int_equal(restore(&s, "a", ""), 0);
    assert_int_equal(unlink(path_of(&s, "a/log.mark")), 0);
    assert_int_equal(symlink("../other", path_of(&s, "a/log.mark")), 0);
    assert_int_equal(verify(&s, "a"), 0);
    assert_int_equal(access(path_of(&s, "other"), F_OK), -1);
    MUST(disk_write(s.place.disk, path_of(&s, "other"), 0, BYTES("\x7f"), error));
    assert_int_not_equal(verify(&s, "a"), 0);
    says(&s, "log.mark says that write");
    MUST(disk_size(s.place.disk, path_of(&s, "other"), &size, error));
    assert_int_equal(size, 1);
    place_close(&s.place);
}

static int verify_with_archive(struct scene *s, const char *name)
{
    char command[3 * DISK_PATH_MAX];
    snprintf(command, sizeof(command), "./avow-check verify '%s' --archive '%s' 2>&1",
             path_of(s, name), path_of(s, "archive"));
    return run(s, command);
}

static void archive_noops(const struct scene *s, const char *dir, uint64_t first, uint64_t last)
{
    struct segment_writer w = {0};
    MUST(disk_make_dir(s->place.disk, path_of(s, dir), error));
    segment_begin(&w, CLUSTER, first);
    while (first + w.count <= last)
        segment_add(&w, &(struct log_entry){1, RAFT_NOOP, BYTES_NONE}, 0);
    MUST(segment_write(&w, s->place.disk, path_of(s, dir), error));
    segment_writer_clear(&w);
}

static void an_archive_is_verified_with_its_gaps(void **state)
{
    (void)state;
    struct scene s;
    scene_open(&s, NULL, 0);
    assert_int_not_equal(verify_with_archive(&s, "series"), 0);
    says(&s, "has no archive of the backup's cluster");
    archive_noops(&s, "archive/node-1", 5, 20);
    archive_noops(&s, "archive/node-1", 31, 40);
    archive_noops(&s, "archive/node-2", 15, 18);
    assert_int_not_equal(verify_with_archive(&s, "series"), 0);
    says(&s, "WRONG: entries 21 to 30 are missing");
    make_backup_at(&s, 30); /* what the manual asks for behind a gap */
    assert_int_equal(verify_with_archive(&s, "series"), 0);
    says(&s, "note: the archive lacks entries 21 to 30");
    assert_int_not_equal(verify_with_archive(&s, "series/000001"), 0);
    archive_noops(&s, "archive/node-2", 19, 30);
    assert_int_equal(verify_with_archive(&s, "series/000001"), 0);
    says(&s, "4 segments, entries 5 to 40\n");
    says(&s, "a restore ends at entry 40,");
    assert_null(strstr(s.said, "note:"));
    make_backup_at(&s, 50);
    assert_int_equal(verify_with_archive(&s, "series"), 0);
    says(&s, "note: the archive ends before the backup");
    assert_int_not_equal(verify_with_archive(&s, "node"), 0);
    says(&s, "neither a backup nor a series");
    place_close(&s.place);
}

static void a_damaged_segment_is_found_though_another_node_has_it(void **state)
{
    (void)state;
    struct scene s;
    scene_open(&s, NULL, 0);
    archive_noops(&s, "archive/node-1", 11, 20);
    archive_noops(&s, "archive/node-2", 11, 20);
    damage_rows(&s, "archive/node-2/*");
    assert_int_equal(restore(&s, "a", ""), 0);
    assert_int_not_equal(verify_with_archive(&s, "series"), 0);
    says(&s, "20.segment is damaged");
    says(&s, "a restore ends at entry 20,");
    says(&s, "\n1 mistakes");
    place_close(&s.place);
}

static void an_archive_whose_terms_fall_is_not_sound(void **state)
{
    (void)state;
    struct scene s;
    struct segment_writer w = {0};
    scene_open(&s, NULL, 0);
    segment_begin(&w, CLUSTER, 11);
    segment_add(&w, &(struct log_entry){2, RAFT_NOOP, BYTES_NONE}, 0);
    MUST(segment_write(&w, s.place.disk, path_of(&s, "archive"), error));
    segment_writer_clear(&w);
    archive_noops(&s, "archive/node-2", 12, 20);
    assert_int_not_equal(verify_with_archive(&s, "series"), 0);
    says(&s, "WRONG: entry 12 has term 1, behind one of term 2");
    assert_int_not_equal(restore(&s, "a", ""), 0);
    says(&s, "--to-index 11");
    assert_int_equal(restore(&s, "a", "--to-index 11"), 0);
    place_close(&s.place);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_point_between_two_entries_is_told_as_it_is),
        cmocka_unit_test(behind_a_step_ahead_there_may_be_more_of_that_time),
        cmocka_unit_test(a_time_that_was_there_twice_is_refused_and_the_index_offered),
        cmocka_unit_test(a_restart_is_no_step_of_the_clock),
        cmocka_unit_test(the_clock_is_that_of_the_entries_whatever_their_node_noted),
        cmocka_unit_test(an_archive_may_have_seen_many_nodes),
        cmocka_unit_test(a_segment_that_cannot_be_opened_is_not_the_end),
        cmocka_unit_test(a_log_that_is_too_long_for_a_node_is_applied),
        cmocka_unit_test(a_true_copy_of_a_damaged_state_is_not_sound),
        cmocka_unit_test(damage_is_named_in_each_backup_that_has_it),
        cmocka_unit_test(a_copy_that_ends_within_the_newest_backup_is_told),
        cmocka_unit_test(a_copy_that_ends_behind_a_removed_backup_is_told),
        cmocka_unit_test(a_restored_directory_has_its_lock),
        cmocka_unit_test(a_listing_that_cannot_be_written_fails),
        cmocka_unit_test(a_time_has_any_zone_and_a_day_that_exists),
        cmocka_unit_test(a_copy_without_empty_directories_is_restored),
        cmocka_unit_test(files_that_others_left_stop_no_restore),
        cmocka_unit_test(a_file_with_the_name_of_a_backup_stops_no_series),
        cmocka_unit_test(what_systems_put_in_a_directory_leaves_it_empty),
        cmocka_unit_test(root_writes_through_no_link_named_lock),
        cmocka_unit_test(a_lock_that_a_look_makes_belongs_to_the_nodes_user),
        cmocka_unit_test(a_look_makes_no_mark),
        cmocka_unit_test(an_archive_is_verified_with_its_gaps),
        cmocka_unit_test(a_damaged_segment_is_found_though_another_node_has_it),
        cmocka_unit_test(an_archive_whose_terms_fall_is_not_sound),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
