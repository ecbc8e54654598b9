/* test_rdb_export.c -- a large value goes into the file in pieces, as DUMP gives it, and can be
 * stopped in its middle. */

#include "test.h"

#include <string.h>

#include "base/crc64.h"
#include "base/encode.h"
#include "command/rdb_parts.h"
#include "command_world.h"
#include "machine/rdb_export.h"

#define ELEMENTS 400
#define ELEMENT_BYTES 8000
#define END_BYTES 9 /* of a file: its last opcode and the checksum */

/* Of each element; # stands for its number, * for its value. */
static const char *const KINDS[][2] = {
    {"rpush k *"},   {"sadd k *"},     {"zadd k # *"},
    {"hset k # *"},  {"xadd k # f *"}, {"hset k # *", "hpexpire k 100000 fields 1 #"},
    {"arset k # *"},
};

struct file {
    struct buf bytes;
    size_t pieces, pieces_max;
};

static bool write_piece(void *context, struct bytes piece)
{
    struct file *f = context;
    assert_true(f->pieces < f->pieces_max);
    assert_true(piece.size < RDB_EXPORT_PIECE + 4 * ELEMENT_BYTES);
    buf_append_bytes(&f->bytes, piece);
    return ++f->pieces < f->pieces_max;
}

static void add(struct world *w, const char *line, uint64_t number)
{
    static struct bytes args[WORLD_ARGS_MAX];
    static uint8_t value[ELEMENT_BYTES];
    char digits[INT64_DIGITS];
    struct arena arena;
    arena_init(&arena);
    for (size_t i = 0; i < sizeof(value); i++)
        value[i] = (uint8_t)prng_next(&w->chance);
    const uint32_t count = world_split(line, &arena, args);
    for (uint32_t i = 0; i < count; i++) {
        if (bytes_equal(args[i], BYTES("#")))
            args[i] = bytes_from_uint64(number, digits);
        else if (bytes_equal(args[i], BYTES("*")))
            args[i] = bytes_of(value, sizeof(value));
    }
    assert_int_not_equal(*bytes_data(world_run(w, args, count)), '-');
    arena_clear(&arena);
}

/* The file ends with the payload's type, the key, the payload's value, and a right checksum. */
static void check_file(struct world *w, struct bytes file)
{
    const struct bytes reply = world_run_line(w, "dump k");
    const uint8_t *payload = (const uint8_t *)memchr(reply.data, '\n', reply.size) + 1;
    const size_t size = (size_t)(bytes_data(reply) + reply.size - payload) - 3 - RDB_FOOTER_SIZE;
    assert_in_range(size, ELEMENTS * ELEMENT_BYTES, file.size - END_BYTES - 3);
    const uint8_t *value = bytes_data(file) + file.size - END_BYTES - size;
    const uint8_t head[] = {payload[0], 1, 'k'};
    assert_memory_equal(value - sizeof(head), head, sizeof(head));
    assert_true(memcmp(value, payload + 1, size) == 0);
    assert_int_equal(get_le64(value + size + 1), crc64(bytes_of(file.data, file.size - 8)));
}

static void a_large_value_is_written_in_pieces(void **state)
{
    (void)state;
    for (size_t kind = 0; kind < ARRAY_COUNT(KINDS); kind++) {
        struct world w;
        struct file whole = {.pieces_max = SIZE_MAX}, begun = {.pieces_max = 1};
        uint64_t keys;
        world_open(&w, 64 << 20);
        for (uint64_t i = 1; i <= ELEMENTS; i++)
            for (size_t j = 0; j < 2 && KINDS[kind][j] != NULL; j++)
                add(&w, KINDS[kind][j], i);
        assert_false(rdb_export(w.keyspace, &(struct rdb_sink){write_piece, &begun, NULL}, &keys));
        assert_true(rdb_export(w.keyspace, &(struct rdb_sink){write_piece, &whole, NULL}, &keys));
        assert_int_equal(keys, 1);
        check_file(&w, buf_bytes(&whole.bytes));
        buf_clear(&whole.bytes);
        buf_clear(&begun.bytes);
        world_close(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_value_is_written_in_pieces),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
