/* kv_rocks_walk.c -- iterators of RocksDB that never take an error for the end.
 *
 * When the first block of a level's next file cannot be read, RocksDB before 8.7 drops the level
 * from the iterator and says nothing (SkipNextDeleted() and SkipPrevDeleted() of its merger do not
 * look at the status): rows are missing, or older ones of lower levels come instead. An iterator
 * that ignores tombstones does not take that path. So a move that came past the start of a file is
 * not believed: a witness of that kind goes to the start, tells errors, and holds the block that
 * it has read; then the iterator goes there again. A move within a file costs a comparison, one in
 * a database of one file a level nothing.
 *
 * A move that passes a deleted range forgets the errors that it met before (SeekImpl() and
 * SeekForPrevImpl() begin with status OK). RocksDB counts those moves. The witness then reads all
 * that lies between, deleted rows too, and the move is made again. */

#include <stdlib.h>

#include "base/panic.h"
#include "kv/kv_rocks_back.h"
#include "kv/kv_rocks_internal.h"

/* A move past more starts than these went over deleted rows: of the rest only the last is looked
 * at. */
#define STARTS_PER_MOVE_MAX 4
#define GAVE_UP "Result incomplete" /* the text of Status::Incomplete */
#define MOVES_AGAIN_MAX 5 /* on a disk that reads one thing now, and another then */

struct rocks_iterator {
    struct kv_iterator base;
    struct kv_rocks *kv;
    const rocksdb_snapshot_t *snapshot;
    rocksdb_iterator_t *rows;
    rocksdb_iterator_t *witness; /* NULL: no file starts within the range */
    rocksdb_readoptions_t *options; /* points at from and to */
    rocksdb_readoptions_t *witness_options;
    struct buf from, to;
    struct rocks_start_list *starts;
    size_t first, last; /* starts[first] .. starts[last - 1] are within the range */
    size_t place;       /* so many starts are at or before the row */
    struct error error; /* of the witness */
    rocksdb_perfcontext_t *counters; /* of the thread that made it, which alone may use it */
    uint64_t passed;    /* deleted rows, before the last move */
    uint64_t ranges_passed; /* deleted ranges, by the thread, when last looked at */
    enum { AT_EDGE, AT_KEY, AT_ROW } at; /* what the last move went from; the last: and behind it */
    struct buf at_key;
    struct rocks_back back;
};

/* Deleted ranges that all iterators of this thread have passed, as often as a level was. */
static uint64_t count_ranges_passed(const struct rocks_iterator *i)
{
    return rocksdb_perfcontext_metric(i->counters, rocksdb_internal_range_del_reseek_count);
}

static struct rocks_iterator *iterator_of(struct kv_iterator *i)
{
    return container_of(i, struct rocks_iterator, base);
}

static const struct rocks_iterator *const_iterator_of(const struct kv_iterator *i)
{
    return (const struct rocks_iterator *)(const void *)i; /* base is its first member */
}

/* ---- making and freeing ---- */

static void make_options(struct rocks_iterator *i, struct kv_range range, enum kv_walk how)
{
    i->options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(i->options, i->snapshot);
    rocksdb_readoptions_set_verify_checksums(i->options, 1);
    rocksdb_readoptions_set_fill_cache(i->options, how != KV_WALK_ONCE);
    if (how == KV_WALK_NEAR)
        rocksdb_readoptions_set_max_skippable_internal_keys(i->options, KV_NEAR_ROWS);
    buf_append_bytes(&i->from, range.from);
    buf_append_bytes(&i->to, range.to);
    if (i->from.size > 0)
        rocksdb_readoptions_set_iterate_lower_bound(i->options, (char *)buf_data(&i->from),
                                                    i->from.size);
    if (i->to.size > 0)
        rocksdb_readoptions_set_iterate_upper_bound(i->options, (char *)buf_data(&i->to),
                                                    i->to.size);
}

static void open_witness(struct rocks_iterator *i)
{
    i->witness_options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(i->witness_options, i->snapshot);
    rocksdb_readoptions_set_verify_checksums(i->witness_options, 1);
    rocksdb_readoptions_set_ignore_range_deletions(i->witness_options, 1);
    i->witness = rocksdb_create_iterator(i->kv->db, i->witness_options);
}

static void open_rows(struct rocks_iterator *i)
{
    i->starts = rocks_starts_take(&i->kv->starts, i->kv->db);
    i->first = rocks_starts_count(i->starts, STARTS_BELOW, buf_bytes(&i->from));
    i->last = i->to.size == 0 ? i->starts->count
                              : rocks_starts_count(i->starts, STARTS_UP_TO, buf_bytes(&i->to));
    i->rows = rocksdb_create_iterator(i->kv->db, i->options);
    if (i->first < i->last)
        open_witness(i);
}

static void close_rows(struct rocks_iterator *i)
{
    rocksdb_iter_destroy(i->rows);
    if (i->witness != NULL) {
        rocksdb_iter_destroy(i->witness);
        rocksdb_readoptions_destroy(i->witness_options);
    }
    i->witness = NULL;
    rocks_starts_give_back(i->starts);
}

struct kv_iterator *rocks_iterate_at(struct kv_rocks *k, const rocksdb_snapshot_t *snapshot,
                                     struct kv_range range, enum kv_walk how)
{
    struct rocks_iterator *i = xcalloc(1, sizeof(*i));
    i->base.ops = k->base.ops;
    i->kv = k;
    i->snapshot = snapshot;
    rocksdb_set_perf_level(rocksdb_enable_count);
    i->counters = rocksdb_perfcontext_create();
    i->ranges_passed = count_ranges_passed(i);
    make_options(i, range, how);
    open_rows(i);
    while (!rocks_starts_are_newest(&k->starts, i->starts, k->db)) { /* files came or went */
        close_rows(i);
        open_rows(i);
    }
    atomic_fetch_add(&k->iterators, 1);
    return &i->base;
}

void rocks_iterator_free(struct kv_iterator *base)
{
    struct rocks_iterator *i = iterator_of(base);
    close_rows(i);
    rocksdb_perfcontext_destroy(i->counters);
    rocksdb_readoptions_destroy(i->options);
    buf_clear(&i->from);
    buf_clear(&i->to);
    buf_clear(&i->at_key);
    rocks_back_clear(&i->back);
    atomic_fetch_sub(&i->kv->iterators, 1);
    free(i);
}

/* ---- past the start of a file ---- */

static bool is_at(rocksdb_iterator_t *rows, struct bytes key)
{
    size_t size;
    const char *data = rocksdb_iter_valid(rows) ? rocksdb_iter_key(rows, &size) : NULL;
    return data != NULL && bytes_equal(bytes_of(data, size), key);
}

/* To the last row before key. */
static void seek_before(rocksdb_iterator_t *rows, struct bytes key)
{
    rocksdb_iter_seek_for_prev(rows, rocks_chars(key), key.size);
    if (is_at(rows, key))
        rocksdb_iter_prev(rows);
}

/* Moves i anew from the start of a file: to the first row from there on, or the last before it. */
static bool repeat_from(struct rocks_iterator *i, struct bytes start, bool forward)
{
    if (forward)
        rocksdb_iter_seek(i->witness, rocks_chars(start), start.size);
    else
        seek_before(i->witness, start);
    char *text = NULL;
    rocksdb_iter_get_error(i->witness, &text);
    if (rocks_read_failed(i->kv, text, &i->error) != STATUS_OK)
        return false;
    if (forward)
        rocksdb_iter_seek(i->rows, rocks_chars(start), start.size);
    else
        seek_before(i->rows, start);
    return true;
}

static bool has_failed(const struct rocks_iterator *i)
{
    char *text = NULL;
    rocksdb_iter_get_error(i->rows, &text);
    const bool failed = text != NULL;
    rocksdb_free(text);
    return failed;
}

/* Whether i, just moved forward from behind place starts, is on a row. */
static bool settle_forward(struct rocks_iterator *i)
{
    if (i->witness == NULL)
        return rocksdb_iter_valid(i->rows);
    const struct bytes *starts = i->starts->keys;
    for (unsigned count = 1;; count++) {
        const bool is_row = rocksdb_iter_valid(i->rows);
        const struct bytes key = is_row ? rocks_key(&i->base) : BYTES_NONE;
        if (i->place >= i->last || (is_row && bytes_compare(key, starts[i->place]) < 0) ||
            (!is_row && has_failed(i)))
            return is_row;
        if (count > STARTS_PER_MOVE_MAX)
            i->place = (is_row ? rocks_starts_count(i->starts, STARTS_UP_TO, key) : i->last) - 1;
        if (!repeat_from(i, starts[i->place++], true))
            return false;
    }
}

/* The same backward: place starts were at or before the row that it came from. */
static bool settle_backward(struct rocks_iterator *i)
{
    if (i->witness == NULL)
        return rocksdb_iter_valid(i->rows);
    const struct bytes *starts = i->starts->keys;
    for (unsigned count = 1;; count++) {
        const bool is_row = rocksdb_iter_valid(i->rows);
        const struct bytes key = is_row ? rocks_key(&i->base) : BYTES_NONE;
        if (i->place <= i->first || (is_row && bytes_compare(key, starts[i->place - 1]) >= 0) ||
            (!is_row && has_failed(i)))
            return is_row;
        if (count > STARTS_PER_MOVE_MAX)
            i->place = (is_row ? rocks_starts_count(i->starts, STARTS_UP_TO, key) : i->first) + 1;
        if (!repeat_from(i, starts[--i->place], false))
            return false;
    }
}

/* ---- past deleted ranges ---- */

/* As the last move did. */
static void move_again(struct rocks_iterator *i, bool forward)
{
    const struct bytes key = buf_bytes(&i->at_key);
    if (i->at == AT_EDGE)
        (forward ? rocksdb_iter_seek_to_first : rocksdb_iter_seek_to_last)(i->rows);
    else if (forward)
        rocksdb_iter_seek(i->rows, rocks_chars(key), key.size);
    else
        rocksdb_iter_seek_for_prev(i->rows, rocks_chars(key), key.size);
    if (i->at == AT_ROW && is_at(i->rows, key))
        (forward ? rocksdb_iter_next : rocksdb_iter_prev)(i->rows);
}

/* Reads every block from where the last move began up to the row that it came to, or to the end of
 * the range. false: one cannot be read. */
static bool read_between(struct rocks_iterator *i, bool forward)
{
    const struct bytes edge = buf_bytes(forward ? &i->from : &i->to), key = buf_bytes(&i->at_key);
    const int beyond = bytes_compare(key, edge); /* the witness has no bounds */
    const bool is_outside = edge.size > 0 && (forward ? beyond < 0 : beyond > 0);
    const struct bytes begin = i->at == AT_EDGE || is_outside ? edge : key;
    const struct bytes end = rocksdb_iter_valid(i->rows) ? rocks_key(&i->base)
                                                         : buf_bytes(forward ? &i->to : &i->from);
    if (forward)
        rocksdb_iter_seek(i->witness, rocks_chars(begin), begin.size);
    else if (begin.size == 0)
        rocksdb_iter_seek_to_last(i->witness);
    else
        rocksdb_iter_seek_for_prev(i->witness, rocks_chars(begin), begin.size);
    while (rocksdb_iter_valid(i->witness)) {
        size_t size;
        const char *data = rocksdb_iter_key(i->witness, &size);
        const int order = end.size == 0 ? 0 : bytes_compare(bytes_of(data, size), end);
        if (end.size > 0 && (forward ? order >= 0 : order <= 0))
            break;
        (forward ? rocksdb_iter_next : rocksdb_iter_prev)(i->witness);
    }
    char *text = NULL;
    rocksdb_iter_get_error(i->witness, &text);
    return rocks_read_failed(i->kv, text, &i->error) == STATUS_OK;
}

/* The last move passed deleted ranges, and may have lost a level on its way. Made again until it
 * comes to the same row twice. A witness that is new may lack files that the rows are read from: a
 * compaction has read those whole since, or nobody wants their rows (kv_give_back()). */
static bool prove(struct rocks_iterator *i, bool forward)
{
    struct buf found = {0};
    bool is_row = rocksdb_iter_valid(i->rows), is_same = false;
    if (i->witness == NULL)
        open_witness(i);
    for (int count = 0; !is_same && count < MOVES_AGAIN_MAX && !has_failed(i); count++) {
        is_row = rocksdb_iter_valid(i->rows);
        buf_reset(&found);
        if (is_row)
            buf_append_bytes(&found, rocks_key(&i->base));
        if (!read_between(i, forward))
            break;
        move_again(i, forward);
        is_same = is_row == (bool)rocksdb_iter_valid(i->rows) &&
                  (!is_row || bytes_equal(rocks_key(&i->base), buf_bytes(&found)));
    }
    buf_clear(&found);
    if (!is_same && i->error.status == STATUS_OK && !has_failed(i))
        error_set(&i->error, STATUS_IO, "rows are read one way now, and another then");
    if (!is_same)
        return false;
    const size_t count = !is_row ? (forward ? i->last : i->first)
                                 : rocks_starts_count(i->starts, STARTS_UP_TO, rocks_key(&i->base));
    i->place = MAX(i->first, MIN(count, i->last));
    return is_row;
}

/* ---- moving ---- */

/* Deleted rows that all iterators of this thread have come over. */
static uint64_t count_passed(const struct rocks_iterator *i)
{
    return rocksdb_perfcontext_metric(i->counters, rocksdb_internal_delete_skipped_count);
}

static void begin_move(struct rocks_iterator *i, int at, struct bytes key)
{
    i->passed = count_passed(i);
    i->at = at;
    buf_reset(&i->at_key);
    buf_append_bytes(&i->at_key, key);
}

/* The move has settled. Where another iterator has passed a range meanwhile, it is proven for
 * nothing. */
static bool end_move(struct rocks_iterator *i, bool is_row, bool forward)
{
    const uint64_t passed = count_ranges_passed(i);
    if (passed == i->ranges_passed || i->error.status != STATUS_OK)
        return is_row;
    is_row = prove(i, forward);
    i->ranges_passed = count_ranges_passed(i);
    return is_row;
}

uint64_t rocks_passed(const struct kv_iterator *base)
{
    const struct rocks_iterator *i = const_iterator_of(base);
    return count_passed(i) - i->passed;
}

bool rocks_first(struct kv_iterator *base)
{
    struct rocks_iterator *i = iterator_of(base);
    begin_move(i, AT_EDGE, BYTES_NONE);
    i->error.status = STATUS_OK;
    i->place = i->first;
    rocksdb_iter_seek_to_first(i->rows);
    return end_move(i, settle_forward(i), true);
}

bool rocks_last(struct kv_iterator *base)
{
    struct rocks_iterator *i = iterator_of(base);
    begin_move(i, AT_EDGE, BYTES_NONE);
    i->error.status = STATUS_OK;
    i->place = i->last;
    rocksdb_iter_seek_to_last(i->rows);
    return end_move(i, settle_backward(i), false);
}

bool rocks_seek(struct kv_iterator *base, struct bytes key)
{
    struct rocks_iterator *i = iterator_of(base);
    begin_move(i, AT_KEY, key);
    i->error.status = STATUS_OK;
    if (i->witness != NULL)
        i->place = MAX(i->first, rocks_starts_count(i->starts, STARTS_BELOW, key));
    rocksdb_iter_seek(i->rows, rocks_chars(key), key.size);
    return end_move(i, settle_forward(i), true);
}

bool rocks_seek_back(struct kv_iterator *base, struct bytes key)
{
    struct rocks_iterator *i = iterator_of(base);
    begin_move(i, AT_KEY, key);
    i->error.status = STATUS_OK;
    if (i->witness != NULL)
        i->place = MIN(i->last, rocks_starts_count(i->starts, STARTS_UP_TO, key));
    rocksdb_iter_seek_for_prev(i->rows, rocks_chars(key), key.size);
    return end_move(i, settle_backward(i), false);
}

bool rocks_next(struct kv_iterator *base)
{
    struct rocks_iterator *i = iterator_of(base);
    CHECK(rocksdb_iter_valid(i->rows));
    begin_move(i, AT_ROW, rocks_key(base));
    rocksdb_iter_next(i->rows);
    return end_move(i, settle_forward(i), true);
}

bool rocks_prev(struct kv_iterator *base)
{
    struct rocks_iterator *i = iterator_of(base);
    CHECK(rocksdb_iter_valid(i->rows));
    const struct bytes key = rocks_key(base);
    rocks_back_step(&i->back, i->kv->db, buf_bytes(&i->from), key,
                    key.size + rocks_value(base).size);
    begin_move(i, AT_ROW, key);
    rocksdb_iter_prev(i->rows);
    return end_move(i, settle_backward(i), false);
}

struct bytes rocks_key(const struct kv_iterator *base)
{
    size_t size;
    const char *data = rocksdb_iter_key(const_iterator_of(base)->rows, &size);
    return bytes_of(data, size);
}

struct bytes rocks_value(const struct kv_iterator *base)
{
    size_t size;
    const char *data = rocksdb_iter_value(const_iterator_of(base)->rows, &size);
    return bytes_of(data, size);
}

enum status rocks_iterator_status(const struct kv_iterator *base, struct error *e)
{
    const struct rocks_iterator *i = const_iterator_of(base);
    if (i->error.status != STATUS_OK)
        return fail(e, i->error.status, "%s", i->error.text);
    char *text = NULL;
    rocksdb_iter_get_error(i->rows, &text);
    if (text != NULL && strstr(text, GAVE_UP) == text) {
        rocksdb_free(text);
        return fail(e, STATUS_BUSY, "too many deleted rows");
    }
    return rocks_read_failed(i->kv, text, e);
}
