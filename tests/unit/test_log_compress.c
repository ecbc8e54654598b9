/* test_log_compress.c -- compressed entries of the log: they come back as they were, and a log says
 * that it has any. */

#include "test.h"

#include "base/prng.h"
#include "kv/kv.h"
#include "kv/log_format.h"
#include "kv_place.h"

#define PAYLOAD_MAX 70000 /* LZ4 works otherwise above 64 KiB */

struct fixture {
    struct place place;
    struct log_store *store;
    struct log_recovered found;
    uint64_t last;
};

static void reopen(struct fixture *f)
{
    log_store_close(f->store);
    log_recovered_clear(&f->found);
    const struct log_store_options options = {.disk = f->place.disk, .dir = f->place.dir};
    MUST(log_store_open(&options, &f->store, &f->found, error));
}

static int setup(void **state)
{
    static struct fixture f;
    f = (struct fixture){0};
    place_open(&f.place, PLACE_MEM, 1);
    reopen(&f);
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    log_store_close(f->store);
    log_recovered_clear(&f->found);
    place_close(&f->place);
    return 0;
}

/* So many of each 100 bytes are noise, the others dots. Lives until the next call. */
static struct bytes payload_of(size_t size, size_t noise)
{
    static uint8_t data[PAYLOAD_MAX];
    struct prng p;
    prng_seed(&p, size);
    for (size_t i = 0; i < size; i++)
        data[i] = i % 100 < noise ? (uint8_t)prng_next(&p) : '.';
    return bytes_of(data, size);
}

static void append(struct fixture *f, struct bytes payload, bool may_compress)
{
    const struct log_entry entry = {.term = 7, .kind = 2, .payload = payload};
    const struct log_write write = {
        .first = ++f->last, .entries = &entry, .entry_count = 1, .may_compress = may_compress};
    MUST(log_store_write(f->store, &write, 1, error));
}

/* Closes and opens the store. */
static uint8_t first_byte_of_row(struct fixture *f, struct log_key key)
{
    log_store_close(f->store);
    f->store = NULL;
    const struct kv_options options = {.path = place_path(&f->place, "log"), .wal = true};
    struct kv *kv;
    struct buf row = {0};
    MUST(kv_open(f->place.disk, &options, &kv, error));
    MUST(kv_get(kv, log_key_bytes(&key), &row, error));
    const uint8_t byte = buf_data(&row)[0];
    buf_clear(&row);
    kv_close(kv);
    reopen(f);
    return byte;
}

static uint8_t format_of(struct fixture *f)
{
    return first_byte_of_row(f, log_key(LOG_GROUP_STORE, LOG_NUMBER, 0));
}

static bool is_compressed(struct fixture *f, uint64_t index)
{
    return first_byte_of_row(f, log_key(LOG_GROUP_RAFT, LOG_ENTRY, index)) & LOG_COMPRESSED;
}

static struct bytes drawn_payload(size_t i)
{
    return payload_of(i * i * 37 % PAYLOAD_MAX, i % 80);
}

static void entries_come_back_as_they_were(void **state)
{
    struct fixture *f = *state;
    for (size_t i = 0; i < 200; i++)
        append(f, drawn_payload(i), i % 7 != 0);
    assert_int_equal(format_of(f), LOG_FORMAT_COMPRESSED);
    struct log_block block = {0};
    MUST(log_store_read(f->store, &(struct log_range){1, 200, SIZE_MAX}, &block, error));
    assert_int_equal(block.count, 200);
    assert_int_equal(f->found.bytes, block.memory.size);
    for (size_t i = 0; i < block.count; i++) {
        const struct log_entry *entry = &block.entries[i];
        assert_true(bytes_equal(entry->payload, drawn_payload(i)));
        assert_true(entry->term == 7 && entry->kind == 2 && f->found.items[i].kind == 2);
        assert_int_equal(f->found.items[i].size, entry->payload.size);
    }
    log_block_clear(&block);
}

static void a_read_is_bounded_by_what_it_takes_in_memory(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 10; i++)
        append(f, payload_of(10000, 0), true);
    struct log_block block = {0};
    MUST(log_store_read(f->store, &(struct log_range){1, 10, 35000}, &block, error));
    assert_int_equal(block.count, 3);
    log_block_clear(&block);
}

static void the_format_rises_with_the_first_compressed_entry_and_stays(void **state)
{
    struct fixture *f = *state;
    append(f, payload_of(10000, 0), false);
    append(f, payload_of(1000, 0), true);
    append(f, payload_of(10000, 100), true);
    assert_int_equal(format_of(f), LOG_FORMAT);
    append(f, payload_of(10000, 0), true);
    assert_int_equal(format_of(f), LOG_FORMAT_COMPRESSED);
    append(f, payload_of(10000, 0), false);
    assert_int_equal(format_of(f), LOG_FORMAT_COMPRESSED);
}

static void after_noise_some_entries_are_not_tried(void **state)
{
    struct fixture *f = *state;
    append(f, payload_of(10000, 80), true);
    for (int i = 0; i < 20; i++)
        append(f, payload_of(10000, 50), true);
    assert_false(is_compressed(f, 1));
    assert_false(is_compressed(f, 2));
    assert_true(is_compressed(f, f->last));
}

static void a_row_that_is_cut_or_names_another_size_is_no_entry(void **state)
{
    (void)state;
    uint8_t body[LOG_ENTRY_HEADER + 3000];
    struct log_entry entry = {.term = 1, .payload = payload_of(3000, 30)};
    const size_t size = log_entry_compress(&entry, body);
    struct buf memory = {0};
    for (size_t cut = 0; cut <= size; cut++)
        assert_int_equal(log_entry_decode(bytes_of(body, cut), &memory, &entry), cut == size);
    const uint32_t wrong[] = {0, 2999, 3001, LOG_PAYLOAD_MAX + 1, UINT32_MAX};
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        put_le32(body + LOG_ENTRY_HEADER, wrong[i]);
        assert_false(log_entry_decode(bytes_of(body, size), &memory, &entry));
    }
    buf_clear(&memory);
}

#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(entries_come_back_as_they_were),
        WITH_STORE(a_read_is_bounded_by_what_it_takes_in_memory),
        WITH_STORE(the_format_rises_with_the_first_compressed_entry_and_stays),
        WITH_STORE(after_noise_some_entries_are_not_tried),
        cmocka_unit_test(a_row_that_is_cut_or_names_another_size_is_no_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
