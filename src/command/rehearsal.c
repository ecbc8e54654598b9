/* rehearsal.c -- see rehearsal.h. */

#include "command/rehearsal.h"

#include <stdlib.h>

#include "base/panic.h"
#include "base/prng.h"
#include "command/far_walk.h"
#include "command/keyspec.h"
#include "command/long_read.h"
#include "command/room.h"
#include "command/settings.h"
#include "keyspace/object.h"
#include "keyspace/view.h"

#define ROWS_BYTES_MAX ((size_t)8 << 20) /* it keeps the rows that it has read */
/* A byte of a reply is charged twice, and each element besides: all that is not long fits. */
#define MADE_MAX (3 * LONG_READ_BYTES)
#define SCANNED_TIMES 8 /* a look-up takes as long as so many steps of a walk */

struct rehearsal {
    bool (*is_wanted)(void *context);
    void *context;
    const struct command *command;
    struct settings settings;
    uint8_t hash_key[SIPHASH_KEY_SIZE];
    uint64_t seed, store_version, now_ms, long_rows;
    uint64_t long_work; /* by which it has ended early (long_read_work_of()); 0: no scan */
    struct buf rows;    /* cache_record() */
    struct slot_keys slot;
    struct far_way way; /* key 0: it is no far walk */
    uint32_t tag;
    uint32_t db, level, arg_count;
    struct bytes args[]; /* their bytes follow */
};

struct rehearsal *rehearsal_new(const struct exec *x, uint64_t seed, uint32_t tag)
{
    CHECK(x->command->walks || x->command->write_walks > 0);
    struct rehearsal *r = xmalloc(sizeof(*r) + bytes_array_size(x->args, x->arg_count));
    *r = (struct rehearsal){.command = x->command,
                            .settings = *x->settings,
                            .seed = seed,
                            .store_version = cache_store_version(keyspace_cache(x->keyspace)),
                            .now_ms = keyspace_now(x->keyspace),
                            .long_rows = x->long_rows > 0 ? x->long_rows : LONG_READ_ROWS,
                            .tag = tag,
                            .db = x->db,
                            .level = x->level,
                            .arg_count = x->arg_count};
    memcpy(r->hash_key, keyspace_hash_key(x->keyspace), sizeof(r->hash_key));
    if (x->arg_count == 1) { /* RANDOMKEY: all other walks have an argument */
        struct prng chance;
        prng_seed(&chance, seed);
        r->slot = keyspace_random_slot(x->keyspace, x->db, &chance);
    }
    bytes_array_copy(r->args, x->args, x->arg_count);
    return r;
}

static bool has_small_keys(struct exec *x)
{
    struct key_list keys;
    bool are_small = keyspec_extract(x, &keys);
    for (size_t i = 0; are_small && i < keys.count; i++) {
        struct object o;
        object_open(x->keyspace, x->db, x->args[keys.keys[i].position], &o);
        are_small = o.size_bytes <= REHEARSED_KEY_BYTES;
        object_close(&o);
    }
    return are_small;
}

static void walk_far(struct exec *x, const struct far_way *way)
{
    struct object o;
    keyspace_delete_spans(x->keyspace, true); /* it decides which way a write takes */
    if (object_open(x->keyspace, x->db, x->args[way->key], &o))
        x->command->far_walk->run(x, &o, way);
    object_close(&o);
}

static void tell_nobody(void *context, const struct exec *x, const struct key_change *change)
{
    (void)context;
    (void)x;
    (void)change;
}

static void run_on(struct rehearsal *r, struct keyspace *keyspace)
{
    static const struct exec_host host = {.changed = tell_nobody};
    struct prng chance;
    struct arena arena;
    struct buf out = {0};
    prng_seed(&chance, r->seed);
    arena_init(&arena);
    struct exec x = {
        .keyspace = keyspace,
        .settings = &r->settings,
        .command = r->command,
        .args = r->args,
        .arg_count = r->arg_count,
        .db = r->db,
        .chance = &chance,
        .arena = &arena,
        .reply = {.out = &out, .protocol = 2, .size_max = LONG_READ_BYTES},
        .host = &host,
        .level = r->level,
        .made_max = MADE_MAX,
        .long_rows = r->long_rows,
        .rehearsal = r,
    };
    if (r->way.key > 0) {
        walk_far(&x, &r->way);
    } else if (r->command->walks) {
        r->command->run(&x);
        if (!x.is_taken && room_is_over(&x))
            r->long_work = long_read_work_of(0, x.made);
    } else if (reads_much(r->command, r->args, r->arg_count) || has_small_keys(&x)) {
        view_stored_write(keyspace, r->now_ms);
        r->command->run(&x);
    }
    arena_clear(&arena);
    buf_clear(&out);
}

void rehearsal_run(struct rehearsal *r, struct kv *state, bool (*is_wanted)(void *context),
                   void *context)
{
    r->is_wanted = is_wanted;
    r->context = context;
    struct keyspace *keyspace = view_stored(state, r->hash_key);
    if (keyspace == NULL)
        return;
    cache_resize(keyspace_cache(keyspace), ROWS_BYTES_MAX); /* without a size it lacks no row */
    cache_record(keyspace_cache(keyspace), &r->rows);
    if (r->db < keyspace_database_count(keyspace))
        run_on(r, keyspace);
    view_stored_close(keyspace);
}

static void scan_keys(const struct rehearsal *r, struct keyspace *keyspace,
                      bool (*is_wanted)(void *context), void *context)
{
    struct arena arena;
    struct key_list keys;
    arena_init(&arena);
    const struct exec x = {.command = r->command,
                           .args = r->args,
                           .arg_count = r->arg_count,
                           .arena = &arena,
                           .level = r->level};
    bool goes_on = keyspec_extract(&x, &keys);
    for (size_t i = 0; goes_on && i < keys.count; i++) {
        struct object o;
        if (object_open(keyspace, r->db, r->args[keys.keys[i].position], &o) &&
            long_read_work_of(o.type == TYPE_STRING ? 0 : o.count, o.size_bytes) <=
                SCANNED_TIMES * r->long_work)
            goes_on = object_scan_rows(&o, is_wanted, context);
        object_close(&o);
    }
    arena_clear(&arena);
}

void rehearsal_scan(const struct rehearsal *r, struct kv *state, bool (*is_wanted)(void *context),
                    void *context)
{
    struct keyspace *keyspace = r->long_work > 0 ? view_stored(state, r->hash_key) : NULL;
    if (keyspace == NULL)
        return;
    scan_keys(r, keyspace, is_wanted, context);
    view_stored_close(keyspace);
}

void rehearsal_want_scan(struct rehearsal *r)
{
    r->long_work = r->long_rows;
}

void rehearsal_want_far_walk(struct rehearsal *r, const struct far_way *way)
{
    CHECK(r->command->far_walk != NULL && way->key > 0);
    r->way = *way;
}

bool rehearsal_far_key(const struct rehearsal *r, struct bytes *name)
{
    *name = r->way.key > 0 ? r->args[r->way.key] : BYTES_NONE;
    return r->way.key > 0;
}

bool rehearsal_end_long(struct exec *x, uint64_t work)
{
    x->rehearsal->long_work = work;
    return x->is_taken = true;
}

bool rehearsal_goes_on(const struct exec *x)
{
    if (x->rehearsal == NULL)
        return true;
    struct cache_stats stats;
    cache_stats(keyspace_cache(x->keyspace), &stats);
    return !x->is_taken && stats.bytes < ROWS_BYTES_MAX && stats.passed < LONG_READ_ROWS &&
           x->rehearsal->is_wanted(x->rehearsal->context);
}

uint64_t rehearsal_hand_over(const struct rehearsal *r, struct keyspace *to)
{
    return cache_take_recorded(keyspace_cache(to), buf_bytes(&r->rows), r->store_version);
}

struct slot_keys rehearsal_slot(const struct rehearsal *r)
{
    return r->slot;
}

uint32_t rehearsal_tag(const struct rehearsal *r)
{
    return r->tag;
}

void rehearsal_free(struct rehearsal *r)
{
    buf_clear(&r->rows);
    free(r);
}
