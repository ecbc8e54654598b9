/* test_cache.c -- the row cache against a plain sorted array of rows, by random operations: cuts,
 * cleans, evictions and ranges at random may never be seen. */

#include "test.h"

#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/encode.h"
#include "base/panic.h"
#include "base/prng.h"
#include "keyspace/cache.h"
#include "kv/disk.h"
#include "kv/kv.h"
#include "kv/kv_mem.h"

#define KEYS 600 /* all the keys that the random operations know */
#define SMALL_STEP 100

/* The model: a value's bytes for each key, in key order. */
struct model {
    struct buf keys[KEYS];
    struct buf values[KEYS];
    bool is_there[KEYS];
};

static int compare_bufs(const void *a, const void *b)
{
    return bytes_compare(buf_bytes(a), buf_bytes(b));
}

/* Keys of all the tables' shapes, short ones and one prefix of another among them. */
static void make_key(struct buf *key, size_t n)
{
    const uint64_t x = n / 6;
    switch (n % 6) {
    case 0:
        buf_printf(key, "S%03zu", n);
        break;
    case 1:
        buf_append_u8(key, 'K');
        buf_append_be32(key, (uint32_t)(x % 3));
        buf_append_be64(key, x % 7 << 40 | x);
        buf_printf(key, "name%zu", n);
        break;
    case 2:
    case 3:
        buf_append_u8(key, 'I');
        buf_append_be64(key, x % 9);
        buf_append_u8(key, (uint8_t)(n % 2));
        buf_append_be32(key, (uint32_t)x);
        break;
    case 4:
        buf_append_u8(key, 'X');
        buf_append_be64(key, x * 10000);
        buf_append_be32(key, (uint32_t)x);
        break;
    case 5:
        buf_append_u8(key, (uint8_t)"KIXS"[x % 4]);
        for (uint64_t i = 0; i <= x % 5; i++)
            buf_append_u8(key, (uint8_t)(x / 20 + i));
        buf_append_u8(key, (uint8_t)x);
        break;
    }
}

static void model_init(struct model *m)
{
    memset(m, 0, sizeof(*m));
    for (size_t i = 0; i < KEYS; i++)
        make_key(&m->keys[i], i);
    qsort(m->keys, KEYS, sizeof(m->keys[0]), compare_bufs);
    for (size_t i = 1; i < KEYS; i++) /* an equal key is moved aside */
        if (compare_bufs(&m->keys[i - 1], &m->keys[i]) == 0)
            buf_printf(&m->keys[i], "~%04zu", i);
    qsort(m->keys, KEYS, sizeof(m->keys[0]), compare_bufs);
}

static void model_clear(struct model *m)
{
    for (size_t i = 0; i < KEYS; i++) {
        buf_clear(&m->keys[i]);
        buf_clear(&m->values[i]);
    }
}

struct run {
    struct model model, saved[CACHE_SAVEPOINTS_MAX];
    struct prng prng;
    struct kv *kv;
    struct cache *cache;
    struct cache_cut *cut;
    bool cut_is_ingested;
    bool has_worker;     /* it must not read the store: kv_mem is for one thread */
    bool worker_has_cut; /* a thread is reading it */
    bool is_emptied;     /* most rows are deleted, so walks come over many */
    uint32_t savepoints;
    bool changed[CACHE_SAVEPOINTS_MAX][KEYS]; /* in each savepoint */
    struct buf fetched; /* a row that was read beside the cache: of key fetched_key, */
    size_t fetched_key; /* KEYS: none; as the store was at this version */
    uint64_t fetched_version;
    bool is_fetched; /* there was one */
    struct warm_slice slice;
    bool has_slice;
    struct cache_view *view; /* NULL: none is open; of the rows that begin with prefix, */
    struct bytes prefix;
    struct model viewed; /* as they were then */
};

static struct kv *store_new(struct kv_mem_disk *disk)
{
    const struct kv_options options = {.path = "state", .create_if_missing = true};
    struct kv *kv;
    struct error e;
    if (kv_open(kv_mem_disk(disk), &options, &kv, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    return kv;
}

static bool next_row(void *context, struct kv_row *row)
{
    return cache_cut_next(context, row);
}

static void ingest(struct run *r)
{
    struct error e;
    struct kv_ingest ingest = {.next = next_row, .context = r->cut};
    ingest.ranges = cache_cut_ranges(r->cut, &ingest.range_count);
    if (kv_ingest(r->kv, &ingest, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    r->cut_is_ingested = true;
}

static void copy_row(struct model *to, const struct model *from, size_t i)
{
    buf_reset(&to->values[i]);
    buf_append_bytes(&to->values[i], buf_bytes(&from->values[i]));
    to->is_there[i] = from->is_there[i];
}

static void save(struct run *r, size_t i)
{
    for (uint32_t n = 0; n < r->savepoints; r->changed[n++][i] = true)
        if (!r->changed[n][i])
            copy_row(&r->saved[n], &r->model, i);
}

static void put(struct run *r, size_t i)
{
    save(r, i);
    struct buf *value = &r->model.values[i];
    const uint64_t kind = prng_below(&r->prng, 20);
    const size_t size = prng_below(&r->prng, kind == 0 ? 5000 : kind < 5 ? 300 : 20);
    buf_reset(value);
    uint8_t *to = buf_reserve(value, size);
    for (size_t n = 0; n < size; n++)
        to[n] = (uint8_t)prng_next(&r->prng);
    buf_commit(value, size);
    r->model.is_there[i] = true;
    if (prng_chance(&r->prng, 1, 2)) {
        cache_put(r->cache, buf_bytes(&r->model.keys[i]), buf_bytes(value));
    } else {
        uint8_t *space = cache_put_space(r->cache, buf_bytes(&r->model.keys[i]), size);
        if (size > 0)
            memcpy(space, buf_bytes(value).data, size);
    }
}

static void del(struct run *r, size_t i)
{
    save(r, i);
    r->model.is_there[i] = false;
    cache_del(r->cache, buf_bytes(&r->model.keys[i]));
}

/* A value made of the row's own bytes. */
static void put_from_itself(struct run *r, size_t i)
{
    struct bytes value;
    if (!cache_get(r->cache, buf_bytes(&r->model.keys[i]), &value))
        return;
    save(r, i);
    const size_t skip = prng_below(&r->prng, value.size + 1);
    cache_put(r->cache, buf_bytes(&r->model.keys[i]), bytes_from(value, skip));
    buf_consume(&r->model.values[i], MIN(skip, r->model.values[i].size));
}

static void get(struct run *r, size_t i)
{
    struct bytes value;
    const bool is_there = cache_get(r->cache, buf_bytes(&r->model.keys[i]), &value);
    assert_int_equal(is_there, r->model.is_there[i]);
    if (is_there)
        assert_true(bytes_equal(value, buf_bytes(&r->model.values[i])));
}

static void del_range(struct run *r)
{
    if (r->savepoints > 0 || cache_range_room(r->cache) == 0)
        return;
    const size_t from = prng_below(&r->prng, KEYS - 1);
    const size_t to = from + 1 + prng_below(&r->prng, MIN((size_t)40, KEYS - 1 - from));
    cache_del_range(r->cache, buf_bytes(&r->model.keys[from]), buf_bytes(&r->model.keys[to]));
    for (size_t i = from; i < to; i++)
        r->model.is_there[i] = false;
}

/* Among few keys, so that ranges overlap, and with changes right into them. */
static void del_rows(struct run *r)
{
    const size_t from = prng_below(&r->prng, KEYS / 5), count = 1 + prng_below(&r->prng, 40);
    if (r->has_worker)
        return;
    cache_del_rows(r->cache, buf_bytes(&r->model.keys[from]),
                   buf_bytes(&r->model.keys[from + count]), count);
    for (size_t i = from; i < from + count; i++) {
        save(r, i);
        r->model.is_there[i] = false;
        if (prng_chance(&r->prng, 1, 3))
            put(r, i);
    }
}

/* The first key of the model at or behind i within [0, limit), FORWARD, or before it. */
static size_t next_there(const struct run *r, size_t i, size_t lower, size_t upper,
                         enum direction direction)
{
    if (direction == FORWARD) {
        while (i < upper && !r->model.is_there[i])
            i++;
        return i < upper ? i : KEYS;
    }
    for (i++; i > lower; i--)
        if (r->model.is_there[i - 1])
            return i - 1;
    return KEYS;
}

static void change(struct run *r, size_t i)
{
    if (prng_chance(&r->prng, r->is_emptied ? 1 : 6, 8))
        put(r, i);
    else
        del(r, i);
}

/* From key last, which was given; returns the last one that is passed. */
static size_t leap(struct run *r, struct cache_cursor *cursor, size_t last)
{
    const bool is_forward = cursor->direction == FORWARD;
    const size_t stop = (last + KEYS - 20 + prng_below(&r->prng, 40)) % KEYS;
    const uint64_t count = prng_below(&r->prng, 12);
    uint64_t rows = cache_cursor_leap(cursor, count, buf_bytes(&r->model.keys[stop]));
    assert_true(rows <= count);
    for (; rows > 0; rows--) {
        last = next_there(r, is_forward ? last + 1 : last - 1, 0, KEYS, cursor->direction);
        assert_true(last < KEYS && (is_forward ? last < stop : last > stop));
    }
    return last;
}

static void walk(struct run *r)
{
    size_t lower = prng_below(&r->prng, KEYS), upper = prng_below(&r->prng, KEYS);
    if (lower > upper) {
        const size_t kept = lower;
        lower = upper;
        upper = kept;
    }
    const enum direction direction = prng_chance(&r->prng, 1, 2) ? FORWARD : BACKWARD;
    bool is_unbounded = prng_chance(&r->prng, 1, 4);
    const bool changes = prng_chance(&r->prng, 1, 2);
    const bool is_small = prng_chance(&r->prng, 1, 2); /* in bounds that come again */
    if (is_small) {
        is_unbounded = false;
        lower = 1 + lower / SMALL_STEP * SMALL_STEP;
        upper = MIN(lower + SMALL_STEP, KEYS - 1);
    } else if (is_unbounded) {
        upper = KEYS;
    }
    struct cache_cursor cursor;
    const struct bytes lower_key = lower == 0 ? BYTES_NONE : buf_bytes(&r->model.keys[lower]);
    cache_cursor_open(r->cache, &cursor, lower_key,
                      is_unbounded ? BYTES_NONE : buf_bytes(&r->model.keys[upper]), direction);
    if (is_small)
        cache_cursor_expect_few(&cursor);
    else if (!is_unbounded && lower % 4 != 0)
        cache_cursor_expect_many(&cursor);
    size_t at = direction == FORWARD ? lower : upper - 1; /* the first that may come */
    bool may_come = lower < upper;
    for (uint64_t steps = prng_below(&r->prng, 100); steps > 0; steps--) {
        if (may_come && prng_chance(&r->prng, 1, 20)) {
            at = lower + prng_below(&r->prng, upper - lower);
            cache_cursor_seek(&cursor, buf_bytes(&r->model.keys[at]));
        }
        if (changes && prng_chance(&r->prng, 1, 2))
            change(r, prng_below(&r->prng, KEYS));
        const size_t want = may_come ? next_there(r, at, lower, upper, direction) : KEYS;
        struct bytes key, value;
        const bool found = cache_cursor_next(&cursor, &key, &value);
        assert_int_equal(found, want != KEYS);
        if (!found)
            break;
        assert_true(bytes_equal(key, buf_bytes(&r->model.keys[want])));
        assert_true(bytes_equal(value, buf_bytes(&r->model.values[want])));
        const size_t last = steps % 4 == 0 ? leap(r, &cursor, want) : want;
        assert_in_range(last, lower, upper - 1);
        may_come = direction == FORWARD ? last + 1 < upper : last > lower;
        at = direction == FORWARD ? last + 1 : last - 1;
    }
    cache_cursor_close(&cursor);
}

static void savepoint(struct run *r)
{
    const uint32_t n = r->savepoints; /* within another, too */
    if (n == 0 || (n < CACHE_SAVEPOINTS_MAX && prng_chance(&r->prng, 1, 2))) {
        cache_savepoint_begin(r->cache);
        memset(r->changed[r->savepoints++], 0, sizeof(r->changed[0]));
        return;
    }
    r->savepoints--;
    const bool stays = prng_chance(&r->prng, 1, 2);
    (stays ? cache_savepoint_end : cache_savepoint_roll_back)(r->cache);
    for (size_t i = 0; i < KEYS && !stays; i++)
        if (r->changed[n - 1][i])
            copy_row(&r->model, &r->saved[n - 1], i);
}

/* A stage of a read by another thread: what it has found may be old when it comes. */
static void fetch_a_stage(struct run *r, size_t i)
{
    struct error e;
    if (r->fetched_key != KEYS) {
        const struct bytes value = buf_bytes(&r->fetched);
        cache_take(r->cache, buf_bytes(&r->model.keys[r->fetched_key]),
                   r->is_fetched ? &value : NULL, r->fetched_version);
        r->fetched_key = KEYS;
    } else if (cache_lacks(r->cache, buf_bytes(&r->model.keys[i]))) {
        r->fetched_version = cache_store_version(r->cache);
        r->is_fetched = kv_get(r->kv, buf_bytes(&r->model.keys[i]), &r->fetched, &e) == STATUS_OK;
        r->fetched_key = i;
    }
}

static void open_view(struct run *r, size_t i)
{
    struct buf prefixes = {0};
    r->prefix = buf_bytes(&r->model.keys[i]);
    r->prefix.size = 1 + prng_below(&r->prng, r->prefix.size);
    buf_append_sized(&prefixes, r->prefix);
    r->view = cache_view_open(r->cache, buf_bytes(&prefixes), SIZE_MAX, NULL);
    buf_clear(&prefixes);
    for (size_t n = 0; n < KEYS; n++)
        copy_row(&r->viewed, &r->model, n);
}

static void check_view(struct run *r)
{
    struct cache *cache = cache_view_load(r->view);
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(cache, &cursor, r->prefix, BYTES_NONE, FORWARD);
    for (size_t i = 0; i < KEYS; i++) {
        const struct bytes known = buf_bytes(&r->model.keys[i]);
        if (!bytes_has_prefix(known, r->prefix))
            continue;
        assert_true(cache_is_viewed(r->cache, known, BYTES("\xff")));
        assert_true(cache_is_viewed(r->cache, BYTES_NONE, BYTES("\xff")));
        assert_false(cache_is_viewed(r->cache, BYTES("\xfe"), BYTES("\xff")));
        assert_int_equal(cache_get(cache, known, &value), r->viewed.is_there[i]);
        if (!r->viewed.is_there[i])
            continue;
        assert_true(cache_cursor_next(&cursor, &key, &value));
        assert_true(bytes_equal(key, known));
        assert_true(bytes_equal(value, buf_bytes(&r->viewed.values[i])));
    }
    cache_cursor_close(&cursor);
    cache_free(cache);
    cache_view_close(r->view);
    r->view = NULL;
    model_clear(&r->viewed);
}

/* One stage of a flush. */
static void flush_a_stage(struct run *r)
{
    if (r->savepoints > 0 || r->worker_has_cut)
        return;
    if (r->cut == NULL) {
        r->cut = cache_cut(r->cache);
        r->cut_is_ingested = false;
    } else if (!r->cut_is_ingested) {
        if (prng_chance(&r->prng, 1, 8)) {
            cache_cut_abandon(r->cache, r->cut);
            r->cut = NULL;
        } else {
            ingest(r);
        }
    } else {
        cache_clean(r->cache, r->cut);
        r->cut = NULL;
    }
}

static void drop_slice(struct run *r)
{
    warm_slice_clear(&r->slice);
    r->has_slice = false;
}

static void warm_a_stage(struct run *r)
{
    if (!r->has_slice) {
        r->has_slice = cache_is_warming(r->cache);
        if (r->has_slice)
            cache_warm_next(r->cache, &r->slice);
    } else if (!r->slice.is_read) {
        warm_slice_read(&r->slice, r->kv);
    } else {
        cache_warm_take(r->cache, &r->slice);
        drop_slice(r);
    }
}

static void do_something(struct run *r)
{
    const uint64_t what = prng_below(&r->prng, 1000);
    const size_t i = prng_below(&r->prng, KEYS);
    if (prng_chance(&r->prng, 1, 500))
        r->is_emptied = !r->is_emptied;
    if (what < 400)
        change(r, i);
    else if (what < 430)
        put_from_itself(r, i);
    else if (what < 440 && r->savepoints == 0)
        warm_a_stage(r);
    else if (what < 885)
        get(r, i);
    else if (what < 890 && r->view == NULL)
        open_view(r, i);
    else if (what < 890)
        check_view(r);
    else if (what < 900)
        del_rows(r);
    else if (what < 930)
        walk(r);
    else if (what < 937)
        del_range(r);
    else if (what < 945)
        savepoint(r);
    else if (what < 960)
        flush_a_stage(r);
    else if (r->savepoints == 0 && what < 980)
        cache_turn(r->cache);
    else if (r->savepoints == 0)
        fetch_a_stage(r, i);
}

static void finish_cut(struct run *r)
{
    while (r->savepoints > 0)
        savepoint(r);
    while (r->cut != NULL)
        flush_a_stage(r);
}

static void compare_with_store(struct run *r)
{
    if (r->view != NULL)
        check_view(r);
    finish_cut(r);
    r->cut = cache_cut(r->cache);
    ingest(r);
    cache_clean(r->cache, r->cut);
    r->cut = NULL;
    struct buf value = {0};
    for (size_t i = 0; i < KEYS; i++) {
        struct error e;
        const enum status status = kv_get(r->kv, buf_bytes(&r->model.keys[i]), &value, &e);
        assert_int_equal(status, r->model.is_there[i] ? STATUS_OK : STATUS_NOT_FOUND);
        if (status == STATUS_OK)
            assert_true(bytes_equal(buf_bytes(&value), buf_bytes(&r->model.values[i])));
    }
    buf_clear(&value);
}

static void run_on(struct disk *disk, const char *path, uint64_t seed, size_t operations)
{
    static const size_t sizes[] = {0, 2000, 30000, 1 << 24};
    struct run *r = xcalloc(1, sizeof(*r));
    struct error e;
    const struct kv_options options = {.path = path, .create_if_missing = true};
    if (kv_open(disk, &options, &r->kv, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    model_init(&r->model);
    prng_seed(&r->prng, seed);
    r->fetched_key = KEYS;
    r->cache = cache_new(r->kv, sizes[seed % 4]);
    for (size_t n = 0; n < operations; n++) {
        do_something(r);
        if (prng_chance(&r->prng, 1, 1000)) {
            cache_resize(r->cache, sizes[prng_below(&r->prng, 4)]);
            cache_warm_again(r->cache);
        }
        if (prng_chance(&r->prng, 1, 3000)) {
            compare_with_store(r);
            r->fetched_key = KEYS; /* nobody reads while the store is another */
            cache_reset(r->cache, r->kv);
            cache_resize(r->cache, sizes[prng_below(&r->prng, 4)]);
            drop_slice(r);
        }
    }
    compare_with_store(r);
    cache_free(r->cache);
    kv_close(r->kv);
    model_clear(&r->model);
    buf_clear(&r->fetched);
    drop_slice(r);
    for (uint32_t n = 0; n < CACHE_SAVEPOINTS_MAX; n++)
        model_clear(&r->saved[n]);
    free(r);
}

static void equals_the_model_whatever_is_flushed_and_evicted(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct kv_mem_disk *disk = kv_mem_disk_new(seed);
        run_on(kv_mem_disk(disk), "state", seed, 6000);
        kv_mem_disk_free(disk);
    }
}

static void equals_the_model_on_rocksdb(void **state)
{
    (void)state;
#ifdef __SANITIZE_THREAD__
    skip(); /* RocksDB is not built for it: its own threads look like races */
#endif
    char dir[] = "/tmp/test_cache.XXXXXX", path[64];
    struct error e;
    assert_non_null(mkdtemp(dir));
    for (uint64_t seed = 0; seed < 4; seed++) {
        snprintf(path, sizeof(path), "%s/%u", dir, (unsigned)seed);
        run_on(disk_real(), path, seed, 3000);
    }
    if (disk_remove(disk_real(), dir, &e) != STATUS_OK)
        fail_msg("%s", e.text);
}

/* --- the worker beside the data loop ---------------------------------------------------------- */

/* What the worker got, copied while the data loop went on. */
struct harvest {
    struct cache_cut *cut;
    size_t count;
    struct buf keys[KEYS], values[KEYS];
    bool deleted[KEYS];
};

static void *harvest(void *context)
{
    struct harvest *h = context;
    struct kv_row row;
    while (cache_cut_next(h->cut, &row)) {
        buf_append_bytes(&h->keys[h->count], row.key);
        buf_append_bytes(&h->values[h->count], row.value);
        h->deleted[h->count++] = row.deleted;
        sched_yield();
    }
    return NULL;
}

struct harvest_reader {
    const struct harvest *h;
    size_t next;
};

static bool next_harvested(void *context, struct kv_row *row)
{
    struct harvest_reader *reader = context;
    const size_t i = reader->next++;
    if (i >= reader->h->count)
        return false;
    *row = (struct kv_row){buf_bytes(&reader->h->keys[i]), buf_bytes(&reader->h->values[i]),
                           reader->h->deleted[i]};
    return true;
}

/* The harvest is the model as it was at the cut, by rising keys. */
static void check_harvest(struct run *r, const struct harvest *h, const struct model *at_cut)
{
    size_t i = 0;
    for (size_t n = 0; n < h->count; n++) {
        while (i < KEYS && compare_bufs(&r->model.keys[i], &h->keys[n]) < 0)
            i++;
        assert_true(i < KEYS);
        assert_int_equal(compare_bufs(&r->model.keys[i], &h->keys[n]), 0);
        assert_int_equal(!h->deleted[n], at_cut->is_there[i]);
        if (!h->deleted[n])
            assert_int_equal(compare_bufs(&at_cut->values[i], &h->values[n]), 0);
        i++;
    }
}

static void one_cut_beside_changes(struct run *r)
{
    struct harvest *h = xcalloc(1, sizeof(*h));
    struct model *at_cut = xcalloc(1, sizeof(*at_cut));
    for (int n = 0; n < 500; n++)
        do_something(r);
    finish_cut(r);
    for (size_t i = 0; i < KEYS; i++) {
        buf_append_bytes(&at_cut->values[i], buf_bytes(&r->model.values[i]));
        at_cut->is_there[i] = r->model.is_there[i];
    }
    h->cut = r->cut = cache_cut(r->cache);
    r->cut_is_ingested = false;
    r->worker_has_cut = true;
    pthread_t worker;
    assert_int_equal(pthread_create(&worker, NULL, harvest, h), 0);
    for (int n = 0; n < 500; n++) {
        do_something(r);
        sched_yield();
    }
    assert_int_equal(pthread_join(worker, NULL), 0);
    r->worker_has_cut = false;
    check_harvest(r, h, at_cut);
    struct error e;
    struct harvest_reader reader = {.h = h};
    struct kv_ingest all = {.next = next_harvested, .context = &reader};
    all.ranges = cache_cut_ranges(r->cut, &all.range_count);
    if (kv_ingest(r->kv, &all, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    r->cut_is_ingested = true;
    finish_cut(r);
    for (size_t i = 0; i < KEYS; i++) {
        buf_clear(&h->keys[i]);
        buf_clear(&h->values[i]);
    }
    model_clear(at_cut);
    free(at_cut);
    free(h);
}

/* Meant for TSan: the worker may touch nothing that the data loop changes. */
static void a_cut_is_read_while_all_changes(void **state)
{
    (void)state;
    struct run *r = xcalloc(1, sizeof(*r));
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    r->kv = store_new(disk);
    model_init(&r->model);
    prng_seed(&r->prng, 11);
    r->has_worker = true;
    r->cache = cache_new(r->kv, 30000);
    for (int round = 0; round < 20; round++)
        one_cut_beside_changes(r);
    compare_with_store(r);
    cache_free(r->cache);
    kv_close(r->kv);
    kv_mem_disk_free(disk);
    buf_clear(&r->fetched);
    drop_slice(r);
    model_clear(&r->model);
    for (uint32_t n = 0; n < CACHE_SAVEPOINTS_MAX; n++)
        model_clear(&r->saved[n]);
    free(r);
}

/* A snapshot is installed while a flush runs: the cut is read to its end, then just freed. */
static void a_reset_leaves_a_running_cut_alone(void **state)
{
    (void)state;
    for (int how = 0; how < 2; how++) {
        struct kv_mem_disk *disk = kv_mem_disk_new(1);
        struct kv *kv = store_new(disk);
        struct cache *c = cache_new(kv, 1 << 20);
        cache_put(c, BYTES("Ka"), BYTES("1"));
        cache_put(c, BYTES("Kb"), BYTES("2"));
        cache_del_range(c, BYTES("Kc"), BYTES("Kd"));
        struct cache_cut *cut = cache_cut(c);
        cache_put(c, BYTES("Ka"), BYTES("3"));
        cache_reset(c, kv);
        struct bytes value;
        assert_false(cache_get(c, BYTES("Ka"), &value));
        struct kv_row row;
        assert_true(cache_cut_next(cut, &row));
        assert_true(bytes_equal(row.value, BYTES("1")));
        assert_true(cache_cut_next(cut, &row));
        assert_false(cache_cut_next(cut, &row));
        size_t count;
        assert_true(bytes_equal(cache_cut_ranges(cut, &count)->to, BYTES("Kd")));
        if (how == 0)
            cache_clean(c, cut);
        else
            cache_cut_abandon(c, cut);
        cache_put(c, BYTES("Kb"), BYTES("4"));
        cache_clean(c, cache_cut(c));
        cache_turn(c);
        struct cache_stats stats;
        cache_stats(c, &stats);
        assert_int_equal(stats.dirty_bytes + stats.frozen_bytes, 0);
        cache_free(c);
        kv_close(kv);
        kv_mem_disk_free(disk);
    }
}

/* The memory of a large object that was deleted comes back without anybody's asking. */
static void dropped_rows_leave_in_the_slices_after_a_flush(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, 1 << 24);
    char key[16];
    for (int i = 0; i < 20000; i++) {
        snprintf(key, sizeof(key), "Kc%05d", i);
        cache_put(c, bytes_from_string(key), BYTES("1"));
    }
    cache_put(c, BYTES("Kd"), BYTES("2"));
    assert_false(cache_has_slices(c));
    cache_del_range(c, BYTES("Kc"), BYTES("Kd"));
    struct cache_stats stats;
    cache_stats(c, &stats);
    assert_int_equal(stats.ranges, 1);
    assert_true(cache_unflushed_bytes(c) > 100000);
    struct cache_cut *cut = cache_cut(c);
    assert_in_range(cache_cut_bytes(cut), 1, 100); /* a flush finds room on a full disk */
    cache_clean(c, cut);
    int turns = 0;
    for (; cache_has_slices(c); turns++)
        cache_turn(c);
    assert_in_range(turns, 2, 2000);
    cache_stats(c, &stats);
    assert_int_equal(stats.rows, 1);
    assert_int_equal(stats.ranges, 0);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void flush(struct cache *c, struct kv *kv)
{
    struct error e;
    struct cache_cut *cut = cache_cut(c);
    const struct kv_ingest ingest = {.next = next_row, .context = cut};
    if (kv_ingest(kv, &ingest, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    cache_clean(c, cut);
}

/* The bound and the aim of cache_new(): rows that are clean leave, dirty ones press. */
static void clean_rows_leave_and_dirty_ones_press(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct error e;
    struct cache *c = cache_new(kv, 100000);
    char key[16];
    int rows = 0;
    for (; !cache_is_pressed(c); rows++) {
        snprintf(key, sizeof(key), "S%d", rows);
        cache_put(c, bytes_from_string(key), BYTES("value"));
        cache_turn(c);
    }
    struct cache_stats stats;
    cache_stats(c, &stats);
    assert_true(stats.dirty_bytes > 50000);
    assert_int_equal(stats.rows, rows);
    struct cache_cut *cut = cache_cut(c);
    assert_true(cache_is_pressed(c)); /* until it is ingested */
    struct kv_ingest ingest = {.next = next_row, .context = cut};
    if (kv_ingest(kv, &ingest, &e) != STATUS_OK)
        fail_msg("%s", e.text);
    cache_clean(c, cut);
    assert_false(cache_is_pressed(c));
    struct bytes value;
    for (int round = 0; round < 3; round++) {
        for (; !cache_is_pressed(c); rows++) {
            snprintf(key, sizeof(key), "S%d", rows);
            cache_put(c, bytes_from_string(key), BYTES("value"));
            cache_turn(c);
        }
        flush(c, kv);
    }
    cache_turn(c);
    cache_stats(c, &stats);
    assert_true(stats.bytes <= 113000);
    assert_true(stats.evictions > 0);
    assert_true(cache_get(c, BYTES("S0"), &value));
    assert_true(bytes_equal(value, BYTES("value")));
    cache_resize(c, 0);
    cache_turn(c);
    cache_stats(c, &stats);
    assert_int_equal(stats.rows, 0);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

/* --- what stays ------------------------------------------------------------------------------- */

enum { STAYING_ROWS = 3000, STAYING_CACHE_BYTES = 1000000 };

static void put_numbered(struct cache *c, char table, int number, size_t value_size)
{
    char key[16];
    snprintf(key, sizeof(key), "%c%08d", table, number);
    memset(cache_put_space(c, bytes_from_string(key), value_size), 'v', value_size);
}

/* Reads the rows that are to stay, and returns how many of them the store was asked for. */
static uint64_t read_staying(struct cache *c)
{
    struct cache_stats before, after;
    struct bytes value;
    char key[16];
    cache_stats(c, &before);
    for (int i = 0; i < STAYING_ROWS; i++) {
        snprintf(key, sizeof(key), "S%08d", i);
        assert_true(cache_get(c, bytes_from_string(key), &value));
    }
    cache_stats(c, &after);
    return after.misses - before.misses;
}

/* Rows that nobody reads again, so many times the size of the cache; it keeps to that size. */
static void pass_through(struct cache *c, struct kv *kv, int *number, size_t value_size,
                         double times)
{
    struct cache_stats stats;
    for (size_t bytes = 0; (double)bytes < times * STAYING_CACHE_BYTES; bytes += value_size + 48) {
        put_numbered(c, 'T', (*number)++, value_size);
        if (cache_unflushed_bytes(c) > STAYING_CACHE_BYTES / 16)
            flush(c, kv);
        cache_turn(c);
        cache_stats(c, &stats);
        assert_true(stats.bytes <= STAYING_CACHE_BYTES + STAYING_CACHE_BYTES / 16);
    }
}

static struct cache *cache_with_staying_rows(struct kv *kv)
{
    struct cache *c = cache_new(kv, STAYING_CACHE_BYTES);
    for (int i = 0; i < STAYING_ROWS; i++)
        put_numbered(c, 'S', i, 64);
    flush(c, kv);
    return c;
}

static void large_rows_leave_before_small_ones(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_with_staying_rows(kv);
    int number = 0;
    pass_through(c, kv, &number, 2000, 1.5);
    assert_int_equal(read_staying(c), 0);
    pass_through(c, kv, &number, 2000, 8); /* but none stays for ever */
    assert_int_equal(read_staying(c), STAYING_ROWS);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void rows_that_were_used_often_outlast_those_used_once(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_with_staying_rows(kv);
    int number = 0;
    for (int i = 0; i < 20; i++) {
        pass_through(c, kv, &number, 64, 0.1);
        (void)read_staying(c);
    }
    pass_through(c, kv, &number, 64, 0.8); /* more than there is room for beside them */
    assert_int_equal(read_staying(c), 0);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

/* --- small walks ------------------------------------------------------------------------------ */

/* Rows of a small walk, and how often the cache had to ask the store for them. */
static size_t walk_small(struct cache *c, size_t *asked)
{
    struct cache_stats before, after;
    struct cache_cursor cursor;
    struct bytes key, value;
    size_t count = 0;
    cache_stats(c, &before);
    cache_cursor_open(c, &cursor, BYTES("Ia"), BYTES("Ib"), FORWARD);
    cache_cursor_expect_few(&cursor);
    while (cache_cursor_next(&cursor, &key, &value))
        count++;
    cache_cursor_close(&cursor);
    cache_stats(c, &after);
    *asked = (size_t)(after.misses - before.misses);
    return count;
}

static void put_small(struct cache *c, int from, int to)
{
    char key[16];
    for (int i = from; i < to; i++) {
        snprintf(key, sizeof(key), "Ia%04d", i);
        cache_put(c, bytes_from_string(key), BYTES("value"));
    }
}

/* More rows than expected are walked all the same, and looked for in vain but once. */
static void a_small_walk_asks_the_store_once_after_each_flush(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    size_t asked;
    struct cache *c = cache_new(kv, 10000000);
    int rows = 0;
    for (int more = 100; more <= 3000; more *= 30) {
        put_small(c, rows, rows + more);
        rows += more;
        flush(c, kv);
        assert_int_equal(walk_small(c, &asked), rows);
        assert_int_equal(asked, 1);
        put_small(c, rows, rows + 1);
        cache_del(c, BYTES("Ia0001"));
        assert_int_equal(walk_small(c, &asked), rows);
        assert_int_equal(asked, 0);
        put_small(c, 1, 2);
        rows++;
    }
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void room_for_changes_grows_as_the_cut_is_written(void **state)
{
    (void)state;
    enum { ROWS = 500, VALUE = 10000 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, (size_t)2 * ROWS * VALUE);
    for (int i = 0; i < ROWS; i++)
        put_numbered(c, 'A', i, VALUE);
    struct cache_cut *cut = cache_cut(c);
    struct kv_row row;
    for (int written = 0, added = 0; written < ROWS; written++) {
        while (!cache_is_pressed(c))
            put_numbered(c, 'B', added++, VALUE);
        assert_in_range(added, (ROWS + written) / 5, (ROWS + written) / 4);
        cache_turn(c);
        assert_false(cache_cut_is_moving(c));
        assert_true(cache_cut_next(cut, &row));
        cache_turn(c);
        assert_true(cache_cut_is_moving(c));
    }
    cache_cut_abandon(c, cut);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static size_t window_bytes_after_turns(struct cache *c)
{
    struct cache_stats stats;
    do
        cache_turn(c);
    while (cache_has_slices(c));
    cache_stats(c, &stats);
    return stats.window_bytes;
}

static void walk_numbered(struct cache *c, int count)
{
    struct cache_cursor cursor;
    struct bytes key, value;
    cache_cursor_open(c, &cursor, BYTES("A"), BYTES("B"), FORWARD);
    cache_cursor_expect_many(&cursor);
    for (int i = 0; i < count; i++)
        assert_true(cache_cursor_next(&cursor, &key, &value));
    cache_cursor_close(&cursor);
}

static void windows_take_the_memory_that_rows_leave(void **state)
{
    (void)state;
    enum { SIZE = 2000000, ROWS = 3000, VALUE = 100 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, SIZE);
    for (int i = 0; i < ROWS; i++)
        put_numbered(c, 'A', i, VALUE);
    flush(c, kv);
    walk_numbered(c, ROWS);
    assert_in_range(window_bytes_after_turns(c), ROWS * VALUE, 2 * ROWS * VALUE);
    put_numbered(c, 'B', 0, SIZE);
    assert_in_range(window_bytes_after_turns(c), 1, SIZE / 32);
    flush(c, kv);
    assert_int_equal(window_bytes_after_turns(c), 0);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

/* Writes and flushes half a megabyte times; returns what rows take then. */
static size_t crowd_with_rows(struct cache *c, struct kv *kv, char table, int times)
{
    struct cache_stats stats;
    for (int i = 1; i <= 100 * times; i++) {
        put_numbered(c, table, i, 5000);
        cache_turn(c);
        if (i % 100 == 0)
            flush(c, kv);
    }
    cache_stats(c, &stats);
    return stats.bytes;
}

static void rows_give_way_to_windows_while_those_are_reused(void **state)
{
    (void)state;
    enum { SIZE = 2000000, ROWS = 8000, VALUE = 100 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, SIZE);
    struct cache_stats stats;
    for (int i = 0; i < ROWS; i++)
        put_numbered(c, 'A', i, VALUE);
    crowd_with_rows(c, kv, 'B', 10);
    walk_numbered(c, ROWS);
    assert_in_range(window_bytes_after_turns(c), 1, SIZE / 16);
    for (int i = 0; i < 100; i++) {
        walk_numbered(c, ROWS);
        cache_turn(c);
    }
    cache_stats(c, &stats);
    assert_in_range(stats.window_bytes, SIZE / 5, SIZE / 3);
    assert_true(stats.bytes + stats.window_bytes <= SIZE + SIZE / 32);
    assert_true(crowd_with_rows(c, kv, 'C', 20) > SIZE - SIZE / 32);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

/* Who looks for a row that is not there mostly makes it next: one look leaves nothing behind. */
static void an_absent_row_is_kept_when_it_is_asked_for_again(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct bytes value;
    struct cache_stats stats;
    struct cache *c = cache_new(kv, 100000);
    put_small(c, 0, 10000);
    flush(c, kv);
    cache_reset(c, kv); /* of a store that is larger than it is nothing known */
    static const struct { size_t rows, misses; } want[] = {{0, 1}, {1, 2}, {1, 2}, {1, 2}};
    for (size_t i = 0; i < ARRAY_COUNT(want); i++) {
        assert_false(cache_get(c, BYTES("Snone"), &value));
        cache_stats(c, &stats);
        assert_int_equal(stats.rows, want[i].rows);
        assert_int_equal(stats.misses, want[i].misses);
    }
    cache_put(c, BYTES("Snone"), BYTES("here"));
    assert_true(cache_get(c, BYTES("Snone"), &value));
    assert_true(bytes_equal(value, BYTES("here")));
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

/* Within one turn, at 20 times the size of the cache; changes that are not flushed count. */
static void glances_keep_a_bounded_part_of_what_they_see(void **state)
{
    (void)state;
    enum { ROWS = 5000, VALUE_BYTES = 4000 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, STAYING_CACHE_BYTES);
    for (int i = 0; i < ROWS; i++)
        put_numbered(c, 'S', i, VALUE_BYTES + (size_t)i % 7);
    flush(c, kv);
    cache_reset(c, kv);
    cache_del(c, BYTES("S00004000"));
    cache_del_range(c, BYTES("S00004001"), BYTES("S00004100"));
    put_numbered(c, 'S', 4050, VALUE_BYTES + 4050 % 7);
    for (int i = 0; i <= ROWS; i++) {
        const bool is_there = i < 4000 || i == 4050 || (i >= 4100 && i < ROWS);
        struct bytes value;
        char key[16];
        snprintf(key, sizeof(key), "S%08d", i);
        assert_int_equal(cache_glance(c, bytes_from_string(key), &value), is_there);
        assert_int_equal(value.size, is_there ? VALUE_BYTES + i % 7 : 0);
    }
    struct cache_stats stats;
    cache_stats(c, &stats);
    assert_in_range(stats.bytes, STAYING_CACHE_BYTES, 6 * STAYING_CACHE_BYTES);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void warm_one_slice(struct cache *c, struct kv *kv)
{
    struct warm_slice slice;
    cache_warm_next(c, &slice);
    warm_slice_read(&slice, kv);
    cache_warm_take(c, &slice);
    warm_slice_clear(&slice);
}

static void warm(struct cache *c, struct kv *kv)
{
    while (cache_is_warming(c))
        warm_one_slice(c, kv);
}

/* By a node that starts, in slices; then only what was evicted costs a look-up there. */
static void a_store_that_fits_is_read_at_the_start_and_asked_no_more(void **state)
{
    (void)state;
    enum { ROWS = 3000 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct bytes value;
    struct cache_stats stats;
    struct cache *c = cache_new(kv, 1000000);
    put_small(c, 0, ROWS);
    flush(c, kv);
    cache_reset(c, kv);
    assert_true(cache_is_warming(c));
    put_small(c, 10, 11); /* what changes meanwhile counts */
    cache_del(c, BYTES("Ia2990"));
    warm(c, kv);
    assert_true(cache_get(c, BYTES("Ia0010"), &value));
    assert_true(cache_get(c, BYTES("Ia2999"), &value));
    assert_false(cache_get(c, BYTES("Ia2990"), &value));
    assert_false(cache_get(c, BYTES("Ia3000"), &value));
    cache_stats(c, &stats);
    assert_int_equal(stats.rows, ROWS);
    assert_int_equal(stats.misses, 0);
    flush(c, kv);
    cache_resize(c, 0);
    do
        cache_turn(c);
    while (cache_has_slices(c));
    assert_true(cache_get(c, BYTES("Ia2999"), &value));
    assert_false(cache_get(c, BYTES("Ia2990"), &value));
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void assert_small(struct cache *c, int from, int to)
{
    char key[16];
    struct bytes value;
    for (int i = from; i < to; i++) {
        snprintf(key, sizeof(key), "Ia%04d", i);
        assert_true(cache_get(c, bytes_from_string(key), &value));
    }
}

static void rows_that_are_evicted_while_the_store_is_read_are_found(void **state)
{
    (void)state;
    enum { ROWS = 4000 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, 1000000);
    put_small(c, 0, ROWS);
    flush(c, kv);
    cache_reset(c, kv);
    warm_one_slice(c, kv);
    cache_resize(c, 0);
    cache_turn(c);
    cache_resize(c, 1000000);
    assert_small(c, ROWS / 2, ROWS); /* others, of the same buckets */
    warm(c, kv);
    assert_small(c, 0, 100);
    assert_false(cache_has_all(c));
    cache_warm_again(c);
    warm(c, kv);
    assert_true(cache_has_all(c));
    const uint64_t misses = cache_misses(c);
    assert_small(c, 0, ROWS);
    assert_false(cache_lacks(c, BYTES("Ianone")));
    assert_int_equal(cache_misses(c), misses);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void evict_all(struct cache *c)
{
    cache_resize(c, 0);
    cache_turn(c);
    cache_resize(c, 1000000);
}

static size_t size_of_numbered(struct cache *c, int number)
{
    struct bytes value;
    char key[16];
    snprintf(key, sizeof(key), "S%08d", number);
    return cache_get(c, bytes_from_string(key), &value) ? value.size : 0;
}

/* The store has been read whole, so only the counts of evicted rows lead to it. */
static void rows_that_a_run_of_commands_loads_leave_and_are_found_again(void **state)
{
    (void)state;
    enum { ROWS = 1000, VALUE_BYTES = 40000, GONE = 100, CHANGED = 300 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, (size_t)1 << 30);
    for (int i = 0; i < ROWS; i++)
        put_numbered(c, 'S', i, VALUE_BYTES);
    flush(c, kv);
    warm(c, kv);
    cache_resize(c, 0);
    cache_turn(c);
    for (int i = ROWS - 200; i < ROWS; i++) /* no room is left */
        assert_int_equal(size_of_numbered(c, i), VALUE_BYTES);
    struct cache_stats before, after;
    cache_stats(c, &before);
    const uint64_t mark = cache_mark_loads(c);
    cache_savepoint_begin(c);
    for (int i = 0; i < ROWS - 200; i++) {
        assert_int_equal(size_of_numbered(c, i), VALUE_BYTES);
        if (i == GONE)
            cache_del_rows(c, BYTES("S"), BYTES("S00000100"), GONE);
        if (i == CHANGED)
            put_numbered(c, 'S', i, 7);
        cache_drop_loads(c, mark);
        cache_stats(c, &after);
        assert_true(after.bytes < before.bytes + (9 << 20));
    }
    assert_int_equal(size_of_numbered(c, CHANGED), 7);
    assert_int_equal(size_of_numbered(c, GONE - 1), 0);
    assert_false(cache_lacks(c, BYTES("S00000999"))); /* it may be borrowed */
    cache_savepoint_roll_back(c);
    for (int i = 0; i < ROWS; i++)
        assert_int_equal(size_of_numbered(c, i), VALUE_BYTES);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void a_slice_from_before_a_flush_or_a_new_beginning_is_ignored(void **state)
{
    (void)state;
    enum { ROWS = 4000 };
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, 1000000);
    struct warm_slice slice;
    struct bytes value;
    put_small(c, 0, ROWS);
    flush(c, kv);
    cache_reset(c, kv);

    cache_warm_next(c, &slice);
    cache_warm_take(c, &slice); /* unread, which is not the end of the store */
    assert_true(cache_is_warming(c));
    warm_slice_read(&slice, kv);
    cache_del(c, BYTES("Ia0000"));
    flush(c, kv);
    evict_all(c);
    cache_warm_take(c, &slice);
    warm_slice_clear(&slice);
    assert_false(cache_get(c, BYTES("Ia0000"), &value));

    warm_one_slice(c, kv);
    cache_warm_next(c, &slice);
    warm_slice_read(&slice, kv);
    evict_all(c);
    cache_warm_again(c);
    cache_warm_take(c, &slice);
    warm_slice_clear(&slice);
    warm(c, kv);
    assert_true(cache_has_all(c));
    assert_small(c, 1, ROWS);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

static void open_views_copy_about_as_much_as_the_cache_holds(void **state)
{
    (void)state;
    struct kv_mem_disk *disk = kv_mem_disk_new(1);
    struct kv *kv = store_new(disk);
    struct cache *c = cache_new(kv, 20 << 20);
    struct cache_view *views[3];
    struct buf prefixes = {0};
    buf_append_sized(&prefixes, BYTES("K"));
    memset(cache_put_space(c, BYTES("Ka"), 8 << 20), 0, 8 << 20);
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < ARRAY_COUNT(views); i++) {
            views[i] = cache_view_open(c, buf_bytes(&prefixes), SIZE_MAX, NULL);
            assert_non_null(views[i]);
        }
        assert_null(cache_view_open(c, buf_bytes(&prefixes), SIZE_MAX, NULL));
        for (size_t i = 0; i < ARRAY_COUNT(views); i++)
            cache_view_close(views[i]);
    }
    buf_clear(&prefixes);
    cache_free(c);
    kv_close(kv);
    kv_mem_disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(equals_the_model_whatever_is_flushed_and_evicted),
        cmocka_unit_test(equals_the_model_on_rocksdb),
        cmocka_unit_test(a_cut_is_read_while_all_changes),
        cmocka_unit_test(a_reset_leaves_a_running_cut_alone),
        cmocka_unit_test(dropped_rows_leave_in_the_slices_after_a_flush),
        cmocka_unit_test(clean_rows_leave_and_dirty_ones_press),
        cmocka_unit_test(large_rows_leave_before_small_ones),
        cmocka_unit_test(rows_that_were_used_often_outlast_those_used_once),
        cmocka_unit_test(a_store_that_fits_is_read_at_the_start_and_asked_no_more),
        cmocka_unit_test(room_for_changes_grows_as_the_cut_is_written),
        cmocka_unit_test(windows_take_the_memory_that_rows_leave),
        cmocka_unit_test(rows_give_way_to_windows_while_those_are_reused),
        cmocka_unit_test(an_absent_row_is_kept_when_it_is_asked_for_again),
        cmocka_unit_test(glances_keep_a_bounded_part_of_what_they_see),
        cmocka_unit_test(a_small_walk_asks_the_store_once_after_each_flush),
        cmocka_unit_test(rows_that_are_evicted_while_the_store_is_read_are_found),
        cmocka_unit_test(rows_that_a_run_of_commands_loads_leave_and_are_found_again),
        cmocka_unit_test(a_slice_from_before_a_flush_or_a_new_beginning_is_ignored),
        cmocka_unit_test(open_views_copy_about_as_much_as_the_cache_holds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
