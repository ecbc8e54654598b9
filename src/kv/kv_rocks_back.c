/* kv_rocks_back.c -- see kv_rocks_back.h. */

#include "kv/kv_rocks_back.h"

#include "base/clock.h"
#include "base/encode.h"
#include "base/panic.h"
#include "kv/kv_rocks_internal.h"

#define SAMPLE_BYTES ((size_t)8 << 10) /* two blocks */
#define TIMES_MIN 8
#define TIMES_MAX 128
#define CARRY_BYTES 4 /* of the number, before the first one that differs */

static uint64_t number_at(struct bytes key, size_t at)
{
    uint8_t padded[sizeof(uint64_t)] = {0};
    if (key.size > at)
        memcpy(padded, bytes_data(key) + at, MIN(key.size - at, sizeof(padded)));
    return get_be64(padded);
}

void rocks_back_guess(struct bytes earlier, struct bytes key, uint32_t times, struct buf *guess)
{
    const size_t same = bytes_common_prefix_size(earlier, key);
    const size_t at = same > CARRY_BYTES ? same - CARRY_BYTES : 0;
    const uint64_t end = number_at(key, at), span = number_at(earlier, at) - end;
    buf_append(guess, key.data, at);
    buf_append_be64(guess, span > end / times ? 0 : end - span * times);
}

/* Deleted ranges are read too: if the thread passed one, the walk would have to prove its next move
 * (kv_rocks_walk.c). Errors are left to the walk. false: there are more bytes. */
static bool read_forward(rocksdb_t *db, struct kv_range range, size_t bytes_max)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();
    rocksdb_readoptions_set_ignore_range_deletions(options, 1);
    rocksdb_readoptions_set_max_skippable_internal_keys(options, KV_NEAR_ROWS);
    rocksdb_readoptions_set_iterate_upper_bound(options, rocks_chars(range.to), range.to.size);
    rocksdb_iterator_t *rows = rocksdb_create_iterator(db, options);
    size_t bytes = 0, key_size, value_size;
    rocksdb_iter_seek(rows, rocks_chars(range.from), range.from.size);
    for (; rocksdb_iter_valid(rows) && bytes <= bytes_max; rocksdb_iter_next(rows)) {
        rocksdb_iter_key(rows, &key_size);
        rocksdb_iter_value(rows, &value_size);
        bytes += key_size + value_size;
    }
    rocksdb_iter_destroy(rows);
    rocksdb_readoptions_destroy(options);
    return bytes <= bytes_max;
}

static void leap(struct rocks_back *b, rocksdb_t *db, struct bytes lower, struct bytes key)
{
    b->times = MIN(MAX(4 * b->times, TIMES_MIN), TIMES_MAX);
    buf_reset(&b->read_from);
    rocks_back_guess(buf_bytes(&b->sample_from), key, b->times, &b->read_from);
    const struct bytes guess = buf_bytes(&b->read_from);
    CHECK(guess.data != NULL);
    const struct kv_range range = {bytes_compare(guess, lower) < 0 ? lower : guess, key};
    if (bytes_compare(range.from, key) < 0 && read_forward(db, range, 2 * SAMPLE_BYTES * b->times))
        return;
    b->times = 0;
    buf_reset(&b->read_from);
}

static bool is_unread(const struct rocks_back *b, struct bytes key)
{
    return bytes_compare(key, buf_bytes(&b->sample_from)) < 0 &&
           (b->read_from.size == 0 || bytes_compare(key, buf_bytes(&b->read_from)) < 0);
}

void rocks_back_step(struct rocks_back *b, rocksdb_t *db, struct bytes lower, struct bytes key,
                     size_t size)
{
    b->sample_bytes += size;
    if (b->sample_bytes < SAMPLE_BYTES)
        return;
    const uint64_t sleeps = clock_thread_sleeps();
    const bool leaps = sleeps != b->sleeps && is_unread(b, key);
    if (leaps)
        leap(b, db, lower, key);
    b->sleeps = leaps ? clock_thread_sleeps() : sleeps;
    b->sample_bytes = 0;
    buf_set(&b->sample_from, key);
}

void rocks_back_clear(struct rocks_back *b)
{
    buf_clear(&b->sample_from);
    buf_clear(&b->read_from);
}
