/* test_kv_back.c -- a walk backward that sleeps has its blocks read in few leaps. */

#include "test.h"

#include "base/encode.h"
#include "kv/kv.h"
#include "kv/kv_rocks_back.h"
#include "kv_place.h"

#define COUNT 4000
#define VALUE_BYTES 1000 /* four rows to a block */

static void assert_guess(struct bytes earlier, struct bytes key, uint32_t times,
                         struct bytes wanted)
{
    struct buf guess = {0};
    rocks_back_guess(earlier, key, times, &guess);
    assert_int_equal(guess.size, wanted.size);
    assert_memory_equal(buf_data(&guess), wanted.data, wanted.size);
    buf_clear(&guess);
}

static void the_guess_borrows_from_earlier_bytes_and_stops_at_zero(void **state)
{
    (void)state;
    assert_guess(BYTES("list:\0\0\2\x12"), BYTES("list:\0\0\2\x10"), 16,
                 BYTES("list:\0\0\1\xf0\0\0\0"));
    assert_guess(BYTES("\x80"), BYTES("\x10"), 8, BYTES("\0\0\0\0\0\0\0\0"));
    assert_guess(BYTES("ab\1"), BYTES("ab"), 1, BYTES("aa\xff\0\0\0\0\0"));
}

struct rows {
    uint64_t (*number_of)(uint32_t row);
    uint32_t next;
    uint8_t key[9];
};

static struct bytes key_of(struct rows *r, uint32_t row)
{
    r->key[0] = 'I';
    put_be64(r->key + 1, r->number_of(row));
    return bytes_of(r->key, sizeof(r->key));
}

static bool next_row(void *context, struct kv_row *row)
{
    static uint8_t value[VALUE_BYTES];
    struct rows *r = context;
    if (r->next == COUNT)
        return false;
    *row = (struct kv_row){key_of(r, r->next++), bytes_of(value, sizeof(value)), false};
    return true;
}

/* How many steps had to read, of a walk that gives all rows. */
static uint32_t reading_steps(uint64_t (*number_of)(uint32_t row))
{
    struct place place;
    struct kv *kv;
    struct rows rows = {.number_of = number_of};
    uint32_t row = COUNT, count = 0;
    place_open(&place, PLACE_REAL, 1);
    const struct kv_options options = {.path = place_path(&place, "state"),
                                       .create_if_missing = true};
    MUST(kv_open(place.disk, &options, &kv, error));
    MUST(kv_ingest(kv, &(struct kv_ingest){.next = next_row, .context = &rows}, error));
    struct kv_iterator *i = kv_iterate(kv, (struct kv_range){BYTES("I"), BYTES("J")});
    rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
    uint64_t before = 0;
    for (bool is_row = kv_iterator_last(i); is_row; is_row = kv_iterator_prev(i)) {
        assert_true(row > 0);
        row--;
        assert_true(bytes_equal(kv_iterator_key(i), key_of(&rows, row)));
        const uint64_t blocks = rocksdb_perfcontext_metric(counters, rocksdb_block_read_count);
        if (blocks != before)
            usleep(100); /* as on a disk */
        count += blocks != before;
        before = blocks;
    }
    MUST(kv_iterator_status(i, error));
    assert_int_equal(row, 0);
    rocksdb_perfcontext_destroy(counters);
    kv_iterator_free(i);
    kv_close(kv);
    place_close(&place);
    return count;
}

static uint64_t evenly(uint32_t row)
{
    return ((uint64_t)1 << 63) + (((uint64_t)row - COUNT / 2) << 32);
}

static uint64_t ever_denser(uint32_t row)
{
    return (uint64_t)row * row * row;
}

static uint64_t in_bursts(uint32_t row)
{
    return (uint64_t)(row / 500) << 40 | row % 500;
}

static void few_steps_read_however_the_keys_lie(void **state)
{
    (void)state;
    assert_in_range(reading_steps(evenly), 1, COUNT / 4 / 10);
    assert_in_range(reading_steps(ever_denser), 1, COUNT / 4 / 10);
    assert_in_range(reading_steps(in_bursts), 1, COUNT / 4 / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_guess_borrows_from_earlier_bytes_and_stops_at_zero),
        cmocka_unit_test(few_steps_read_however_the_keys_lie),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
