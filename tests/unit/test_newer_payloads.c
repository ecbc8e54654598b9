/* test_newer_payloads.c -- RESTORE takes what DUMP of Redis 8.8.0 and Valkey 9.0.3 gives.
 *
 * The payloads are these servers' replies to DUMP, of keys made by the commands beside them. */

#include "test.h"

#include <string.h>

#include "base/crc64.h"
#include "base/encode.h"
#include "command/rdb.h"
#include "command_world.h"

/* SET k hello */
static const uint8_t STRING_8[] = {
    0x00, 0x05, 0x68, 0x65, 0x6c, 0x6c, 0x6f, 0x0e, 0x00, 0x11, 0x29, 0x07, 0x09, 0x36, 0x07,
    0x34, 0x7b,
};
/* SADD k a b c */
static const uint8_t SET_8[] = {
    0x14, 0x10, 0x10, 0x00, 0x00, 0x00, 0x03, 0x00, 0x81, 0x61, 0x02, 0x81, 0x62, 0x02, 0x81,
    0x63, 0x02, 0xff, 0x0e, 0x00, 0x76, 0xb1, 0x31, 0x6b, 0x65, 0xa4, 0x64, 0xcf,
};
/* ARSET k 0 hello 1 3.5 */
static const uint8_t ARRAY_8[] = {
    0x1c, 0x03, 0x00, 0x00, 0x03, 0x05, 0x68, 0x65, 0x6c, 0x6c, 0x6f, 0x01, 0x01, 0x01, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x0c,
    0x40, 0x0e, 0x00, 0x3f, 0xd0, 0x59, 0x88, 0xdf, 0x96, 0x6d, 0xb0,
};
/* three entries, read by a consumer of a group, the first given back by XNACK */
static const uint8_t STREAM_8_RELEASED[] = {
    0x1b, 0x01, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x01, 0xc3, 0x32, 0x3a, 0x11, 0x3a, 0x00, 0x00, 0x00, 0x18, 0x00, 0x03,
    0x01, 0x00, 0x01, 0x01, 0x01, 0x81, 0x61, 0x02, 0x00, 0x01, 0x02, 0x20, 0x0a, 0x40, 0x0c,
    0x00, 0x04, 0x60, 0x05, 0x40, 0x09, 0x05, 0x81, 0x62, 0x02, 0x02, 0x01, 0x06, 0x20, 0x0a,
    0x40, 0x1a, 0x20, 0x0e, 0x02, 0x63, 0x02, 0x03, 0x20, 0x0e, 0x00, 0xff, 0x03, 0x03, 0x01,
    0x01, 0x01, 0x00, 0x00, 0x03, 0x01, 0x02, 0x67, 0x31, 0x03, 0x01, 0x03, 0x03, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x4c, 0x3b, 0xc4, 0xa0, 0xa2, 0x01,
    0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x03, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x01, 0x4c, 0x3b, 0xc4, 0xa0, 0xa2, 0x01, 0x00, 0x00, 0x01, 0x01, 0x02,
    0x63, 0x31, 0x4c, 0x3b, 0xc4, 0xa0, 0xa2, 0x01, 0x00, 0x00, 0x4c, 0x3b, 0xc4, 0xa0, 0xa2,
    0x01, 0x00, 0x00, 0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x03, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01,
    0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x40, 0x64, 0x40, 0x64, 0x00, 0x00, 0x00,
    0x0e, 0x00, 0x5c, 0xfc, 0x5f, 0x04, 0x8c, 0x3f, 0xb8, 0x30,
};
/* XADD k IDMP p1 i1 * k v2, and others: a stream that knows its producers */
static const uint8_t STREAM_8_PRODUCERS[] = {
    0x1b, 0x01, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x04, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x01, 0xc3, 0x3f, 0x40, 0x5c, 0x11, 0x5c, 0x00, 0x00, 0x00, 0x19, 0x00,
    0x04, 0x01, 0x00, 0x01, 0x01, 0x01, 0x81, 0x6b, 0x02, 0x00, 0x01, 0x02, 0x20, 0x0a, 0x05,
    0x00, 0x01, 0x81, 0x76, 0x02, 0x04, 0x20, 0x0a, 0x10, 0xf4, 0x60, 0x3b, 0xc4, 0xa0, 0xa2,
    0x01, 0x00, 0x00, 0x09, 0xdf, 0xff, 0x02, 0x82, 0x76, 0x32, 0x03, 0x60, 0x14, 0x00, 0x65,
    0xe0, 0x0b, 0x14, 0x00, 0x6c, 0xe0, 0x07, 0x14, 0x01, 0x01, 0xff, 0x04, 0x81, 0x00, 0x00,
    0x01, 0xa2, 0xa0, 0xc4, 0x3b, 0x70, 0x00, 0x04, 0x01, 0x00, 0x00, 0x04, 0x00, 0x80, 0x00,
    0x01, 0x51, 0x80, 0x40, 0x64, 0x02, 0x02, 0x70, 0x31, 0x02, 0x02, 0x69, 0x31, 0x81, 0x00,
    0x00, 0x01, 0xa2, 0xa0, 0xc4, 0x3b, 0x64, 0x00, 0x02, 0x69, 0x32, 0x81, 0x00, 0x00, 0x01,
    0xa2, 0xa0, 0xc4, 0x3b, 0x69, 0x00, 0x02, 0x70, 0x32, 0x01, 0x02, 0x69, 0x31, 0x81, 0x00,
    0x00, 0x01, 0xa2, 0xa0, 0xc4, 0x3b, 0x70, 0x00, 0x03, 0x01, 0x0e, 0x00, 0xe2, 0x7f, 0x81,
    0x8a, 0x27, 0xc9, 0x37, 0xf7,
};
/* HSET k a 1 b 2; HPEXPIRE k 1000000 FIELDS 1 a */
static const uint8_t HASH_VALKEY[] = {
    0x16, 0x02, 0x01, 0x61, 0xc0, 0x01, 0x95, 0x82, 0xd3, 0xa0, 0xa2, 0x01, 0x00, 0x00, 0x01,
    0x62, 0xc0, 0x02, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x50, 0x00, 0xa3, 0xdd,
    0xa1, 0xd5, 0x74, 0x5a, 0x34, 0xdf,
};
/* SADD k a b */
static const uint8_t SET_VALKEY[] = {
    0x14, 0x0d, 0x0d, 0x00, 0x00, 0x00, 0x02, 0x00, 0x81, 0x61, 0x02, 0x81, 0x62, 0x02, 0xff,
    0x50, 0x00, 0xac, 0x19, 0x7e, 0x56, 0x2a, 0x6e, 0x58, 0x29,
};
/* XADD k 1-1 a b */
static const uint8_t STREAM_VALKEY[] = {
    0x15, 0x01, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x01, 0x1d, 0x1d, 0x00, 0x00, 0x00, 0x0a, 0x00, 0x01, 0x01, 0x00, 0x01,
    0x01, 0x01, 0x81, 0x61, 0x02, 0x00, 0x01, 0x02, 0x01, 0x00, 0x01, 0x00, 0x01, 0x81, 0x62,
    0x02, 0x04, 0x01, 0xff, 0x01, 0x01, 0x01, 0x01, 0x01, 0x00, 0x00, 0x01, 0x00, 0x50, 0x00,
    0xd3, 0xb9, 0x47, 0xbe, 0x76, 0xf3, 0x6d, 0x39,
};

#define PAYLOAD(bytes) {(bytes), sizeof(bytes)}

static const struct {
    struct bytes payload;
    const char *command, *reply;
} TAKEN[] = {
    {PAYLOAD(STRING_8), "get k", "$5\r\nhello\r\n"},
    {PAYLOAD(SET_8), "smismember k a b c d", "*4\r\n:1\r\n:1\r\n:1\r\n:0\r\n"},
    {PAYLOAD(SET_8), "scard k", ":3\r\n"},
    {PAYLOAD(STREAM_8_RELEASED), "xrange k 3 +",
     "*1\r\n*2\r\n$3\r\n3-1\r\n*2\r\n$1\r\nc\r\n$1\r\n3\r\n"},
    {PAYLOAD(STREAM_8_RELEASED), "xpending k g1",
     "*4\r\n:3\r\n$3\r\n1-1\r\n$3\r\n3-1\r\n"
     "*1\r\n*2\r\n$2\r\nc1\r\n$1\r\n2\r\n"},
    {PAYLOAD(STREAM_8_RELEASED), "xclaim k g1 c2 0 1-1 justid", "*1\r\n$3\r\n1-1\r\n"},
    {PAYLOAD(STREAM_8_PRODUCERS), "xlen k", ":4\r\n"},
    {PAYLOAD(HASH_VALKEY), "hgetall k",
     "*4\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n$1\r\n2\r\n"},
    {PAYLOAD(HASH_VALKEY), "hpexpiretime k fields 2 a b", "*2\r\n:1797994545813\r\n:-1\r\n"},
    {PAYLOAD(SET_VALKEY), "smismember k a b c", "*3\r\n:1\r\n:1\r\n:0\r\n"},
    {PAYLOAD(ARRAY_8), "arscan k 0 99",
     "*3\r\n*2\r\n:0\r\n$5\r\nhello\r\n*2\r\n:1\r\n$1\r\n1\r\n*2\r\n:2\r\n$3\r\n3.5\r\n"},
    {PAYLOAD(STREAM_VALKEY), "xrange k - +",
     "*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n"},
};

static struct bytes restore(struct world *w, struct bytes payload)
{
    const struct bytes args[] = {BYTES("restore"), BYTES("k"), BYTES("0"), payload,
                                 BYTES("replace")};
    return world_run(w, args, ARRAY_COUNT(args));
}

static void check(struct bytes got, const char *want, const char *what)
{
    if (!bytes_equal(got, bytes_from_string(want)))
        fail_msg("%s: %.*s, not %s", what, (int)got.size, (const char *)got.data, want);
}

static void payloads_of_newer_servers_are_taken(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, 64 << 20);
    for (size_t i = 0; i < ARRAY_COUNT(TAKEN); i++) {
        check(restore(&w, TAKEN[i].payload), "+OK\r\n", TAKEN[i].command);
        check(world_run_line(&w, TAKEN[i].command), TAKEN[i].reply, TAKEN[i].command);
    }
    world_close(&w);
}

static void types_that_are_not_here_are_refused_by_name(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, 64 << 20);
    w.level = 5; /* before there were arrays here */
    check(restore(&w, bytes_of(ARRAY_8, sizeof(ARRAY_8))),
          "-ERR Bad data format: this is an array (Redis 8.8), which AvowDB does not have\r\n",
          "an array");
    check(world_run_line(&w, "exists k"), ":0\r\n", "an array");
    world_close(&w);
}

static void below_level_6_a_consumer_owns_what_was_given_back(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, 64 << 20);
    w.level = 5;
    check(restore(&w, bytes_of(STREAM_8_RELEASED, sizeof(STREAM_8_RELEASED))), "+OK\r\n", "XNACK");
    check(world_run_line(&w, "xpending k g1"),
          "*4\r\n:3\r\n$3\r\n1-1\r\n$3\r\n3-1\r\n*2\r\n*2\r\n$2\r\nc1\r\n$1\r\n2\r\n"
          "*2\r\n$6\r\nnacked\r\n$1\r\n1\r\n", "XNACK");
    world_close(&w);
}

/* Older members would refuse it, and come to another state. */
static void below_their_feature_level_they_are_refused(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, 64 << 20);
    w.level = 3;
    for (size_t i = 0; i < ARRAY_COUNT(TAKEN); i++)
        check(restore(&w, TAKEN[i].payload),
              "-ERR DUMP payload version or checksum are wrong\r\n", TAKEN[i].command);
    world_close(&w);
}

/* Wherever one ends, and whatever bit is wrong, the checksum says so. With a right checksum over
 * wrong bytes: tests/fuzz/fuzz_restore. */
static void damaged_payloads_are_refused(void **state)
{
    (void)state;
    struct world w;
    uint8_t damaged[sizeof(STREAM_8_RELEASED)];
    world_open(&w, 64 << 20);
    for (size_t i = 0; i < sizeof(damaged); i++) {
        memcpy(damaged, STREAM_8_RELEASED, sizeof(damaged));
        damaged[i] ^= 0x10;
        assert_memory_equal(restore(&w, bytes_of(damaged, sizeof(damaged))).data, "-ERR", 4);
        assert_memory_equal(restore(&w, bytes_of(STREAM_8_RELEASED, i)).data, "-ERR", 4);
    }
    world_close(&w);
}

/* Nodes 0-0 and 5-0 with an entry each. No server makes it: 0-0 stands for "none" here. */
static const uint8_t STREAM_FROM_ZERO[] = {
    0x0f, 0x02, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x1b, 0x1b, 0x00, 0x00, 0x00, 0x0a, 0x00, 0x01, 0x01, 0x00, 0x01,
    0x01, 0x01, 0x07, 0x01, 0x00, 0x01, 0x02, 0x01, 0x01, 0x01, 0x00, 0x01, 0x07, 0x01, 0x04,
    0x01, 0xff, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x05, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x1b, 0x1b, 0x00, 0x00, 0x00, 0x0a, 0x00, 0x01, 0x01, 0x00, 0x01,
    0x01, 0x01, 0x07, 0x01, 0x00, 0x01, 0x02, 0x01, 0x00, 0x01, 0x00, 0x01, 0x07, 0x01, 0x04,
    0x01, 0xff, 0x02, 0x05, 0x00, 0x00, 0x0a, 0x00, 0xe7, 0x09, 0x39, 0xf3, 0xd2, 0xe3, 0x04,
    0x49,
};

static void a_node_of_id_zero_is_refused(void **state)
{
    (void)state;
    struct world w;
    const struct bytes payload = bytes_of(STREAM_FROM_ZERO, sizeof(STREAM_FROM_ZERO));
    world_open(&w, 64 << 20);
    check(restore(&w, payload), "-ERR Bad data format\r\n", "from its level on");
    w.level = RDB_LEVEL_NO_ZERO_ID - 1;
    check(restore(&w, payload), "+OK\r\n", "below it");
    world_close(&w);
}

/* Of Redis 7.0.15: an empty stream that it has loaded from the form of Redis 6. */
static const uint8_t STREAM_EMPTY_UPGRADED[] = {
    0x13, 0x00, 0x00, 0x05, 0x00, 0x81, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x81,
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0x0a, 0x00, 0x0e,
    0x22, 0x00, 0x15, 0xa8, 0x78, 0x3e, 0x9e,
};
/* And with four entries a node: 1, 900, 2, 800 | 3, 700; each high one deleted, and taken back by
 * XSETID. */
static const uint8_t STREAM_TAKEN_BACK[] = {
    0x13, 0x02, 0x10, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0xc3, 0x32, 0x40, 0x40, 0x0f, 0x40, 0x00, 0x00, 0x00, 0x19, 0x00,
    0x02, 0x01, 0x02, 0x01, 0x01, 0x01, 0x81, 0x66, 0x02, 0x00, 0x20, 0x08, 0x00, 0x00, 0x20,
    0x01, 0x08, 0x81, 0x76, 0x02, 0x04, 0x01, 0x03, 0x01, 0xc3, 0x83, 0x20, 0x11, 0x60, 0x0b,
    0x40, 0x1f, 0xa0, 0x0a, 0x20, 0x16, 0x00, 0x1f, 0xa0, 0x16, 0x01, 0x01, 0xff, 0x10, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x29, 0x29, 0x00, 0x00, 0x00, 0x0f, 0x00, 0x01, 0x01, 0x01, 0x01, 0x01, 0x01, 0x81, 0x66,
    0x02, 0x00, 0x01, 0x02, 0x01, 0x00, 0x01, 0x00, 0x01, 0x81, 0x76, 0x02, 0x04, 0x01, 0x03,
    0x01, 0xc2, 0xb9, 0x02, 0x00, 0x01, 0x81, 0x76, 0x02, 0x04, 0x01, 0xff, 0x03, 0x03, 0x00,
    0x01, 0x00, 0x43, 0x84, 0x00, 0x06, 0x00, 0x0a, 0x00, 0xa0, 0xdd, 0x63, 0x99, 0x26, 0x10,
    0x17, 0x90,
};

static void streams_with_a_past_are_taken(void **state)
{
    (void)state;
    struct world w;
    const struct bytes empty = PAYLOAD(STREAM_EMPTY_UPGRADED), back = PAYLOAD(STREAM_TAKEN_BACK);
    world_open(&w, 64 << 20);
    check(restore(&w, empty), "+OK\r\n", "empty");
    check(world_run_line(&w, "xadd k 5-* f v"), "$3\r\n5-1\r\n", "its last id");
    check(restore(&w, back), "+OK\r\n", "taken back");
    check(world_run_line(&w, "xadd k 3-* f v"), "$3\r\n3-1\r\n", "its last id");
    check(world_run_line(&w, "xtrim k minid 3-1"), ":3\r\n", "its entries");
    check(world_run_line(&w, "xdel k 3-1"), ":1\r\n", "the rest");
    w.level = RDB_LEVEL_LIVE_IDS - 1;
    check(restore(&w, empty), "-ERR Bad data format\r\n", "empty, below its level");
    check(restore(&w, back), "-ERR Bad data format\r\n", "taken back, below its level");
    world_close(&w);
}

/* Ends a payload of Valkey, restores it as k, and empties b. */
static struct bytes restore_made(struct world *w, struct buf *b)
{
    buf_append_le16(b, RDB_VERSION_VALKEY);
    buf_append_le64(b, crc64(buf_bytes(b)));
    const struct bytes reply = restore(w, buf_bytes(b));
    buf_clear(b);
    return reply;
}

static struct bytes restored_deadline(struct world *w, uint64_t deadline)
{
    struct buf b = {0};
    buf_append_string(&b, "\x16\x01\x01k\x01v");
    buf_append_le64(&b, deadline);
    check(restore_made(w, &b), "+OK\r\n", "restore");
    return world_run_line(w, "hpexpiretime k fields 1 k");
}

static void deadlines_of_fields_end_where_redis_loads_them(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, 64 << 20);
    check(restored_deadline(&w, INT64_MAX), "*1\r\n:281474976710655\r\n", "beyond");
    check(restored_deadline(&w, 281474976710654), "*1\r\n:281474976710654\r\n", "within");
    w.level = RDB_LEVEL_BOUNDS - 1;
    check(restored_deadline(&w, INT64_MAX), "*1\r\n:9223372036854775807\r\n", "below its level");
    world_close(&w);
}

/* A list of one element: a byte, and LZF's longest repetition of it again and again. */
static void an_element_that_no_row_takes_is_refused(void **state)
{
    (void)state;
    enum { RUN = 264, RUNS = (1 << 30) / RUN + 1 };
    struct world w;
    struct buf b = {0};
    world_open(&w, 64 << 20);
    check(world_run_line(&w, "config set proto-max-bulk-len 2gb"), "+OK\r\n", "setting");
    buf_append_string(&b, "\x01\x01\xc3\x80");
    buf_append_be32(&b, 2 + 3 * RUNS);
    buf_append_u8(&b, 0x80);
    buf_append_be32(&b, 1 + RUN * RUNS);
    buf_append(&b, "\0x", 2);
    for (int i = 0; i < RUNS; i++)
        buf_append(&b, "\xe0\xff\0", 3);
    check(restore_made(&w, &b),
          "-ERR the payload unpacks to more bytes than proto-max-bulk-len allows\r\n", "restore");
    world_close(&w);
}

/* Made by the description of the form, not by a server. A listpack is a string of 7 + n bytes. */
#define NAMES_PACKED "\x00\x0f\x0f\0\0\0\x02\0\x07\x01\x84name\x05\xff"
#define NAMES_STRINGS "\x01\x02\x01" "7" "\x04name"
#define VALUES_PACKED "\x10\x10\0\0\0\x03\0\x05\x01\x2a\x01\x83" "ada" "\x04\xff"
#define VALUES_STRINGS "\xc0\x2a\x03" "ada"

static struct bytes restore_as(struct world *w, struct bytes value, uint16_t version, bool has_sum)
{
    struct buf b = {0};
    buf_append_bytes(&b, value);
    buf_append_le16(&b, version);
    buf_append_le64(&b, has_sum ? crc64(buf_bytes(&b)) : 0);
    const struct bytes reply = restore(w, buf_bytes(&b));
    buf_clear(&b);
    return reply;
}

static void hashes_with_a_template_become_plain_ones(void **state)
{
    (void)state;
    const struct bytes right[] = {
        BYTES("\x1d" NAMES_PACKED VALUES_PACKED), BYTES("\x1d" NAMES_STRINGS VALUES_PACKED),
        BYTES("\x1f" NAMES_PACKED VALUES_STRINGS), BYTES("\x1f" NAMES_STRINGS VALUES_STRINGS),
    };
    const struct bytes wrong[] = {
        BYTES("\x1d\x01\x01\x01n" VALUES_PACKED),                /* too many values */
        BYTES("\x1d\x01\x03\x01l\x01m\x01n" VALUES_PACKED),      /* too few */
        BYTES("\x1f\x01\x02\x01n\x01n" VALUES_STRINGS),          /* a name twice */
        BYTES("\x1f\x02\x02\x01m\x01n" VALUES_STRINGS),          /* names in no known form */
        BYTES("\x1f\x01\x00"),                                   /* no field */
        BYTES("\x1d\x01\x01\x01n\x0c\x0c\0\0\0\x02\0\x81i\x02\x01\x01\xff"), /* no id */
    };
    const char *bad = "-ERR Bad data format\r\n";
    struct world w;
    world_open(&w, 64 << 20);
    for (size_t i = 0; i < ARRAY_COUNT(right); i++) {
        check(restore_as(&w, right[i], RDB_VERSION_TEMPLATES, true), "+OK\r\n", "restore");
        check(world_run_line(&w, "hmget k 7 name"), "*2\r\n$2\r\n42\r\n$3\r\nada\r\n", "values");
        check(world_run_line(&w, "hlen k"), ":2\r\n", "fields");
        for (size_t size = 1; size < right[i].size; size++)
            check(restore_as(&w, bytes_of(right[i].data, size), RDB_VERSION_TEMPLATES, true), bad,
                  "cut short");
    }
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        check(restore_as(&w, wrong[i], RDB_VERSION_TEMPLATES, true), bad, "damaged");
    w.level = RDB_LEVEL_TEMPLATES - 1;
    check(restore_as(&w, right[0], RDB_VERSION_TEMPLATES, true),
          "-ERR Bad data format: this is a hash with a template, which AvowDB does not have\r\n",
          "below its level");
    world_close(&w);
}

static void only_the_redis_that_leaves_checksums_out_may(void **state)
{
    (void)state;
    const char *wrong = "-ERR DUMP payload version or checksum are wrong\r\n";
    const struct bytes string = BYTES("\x00\x01v");
    struct world w;
    world_open(&w, 64 << 20);
    check(restore_as(&w, string, RDB_VERSION_TEMPLATES, false), "+OK\r\n", "8.10");
    check(restore_as(&w, string, RDB_VERSION_TEMPLATES - 1, false), wrong, "8.8");
    check(restore_as(&w, string, RDB_VERSION_VALKEY, false), wrong, "Valkey");
    check(restore(&w, BYTES("\x00\x01v\x0f\x00\x01\0\0\0\0\0\0\0")), wrong, "another sum");
    w.level = RDB_LEVEL_TEMPLATES - 1;
    check(restore_as(&w, string, RDB_VERSION_TEMPLATES, false), wrong, "below its level");
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(payloads_of_newer_servers_are_taken),
        cmocka_unit_test(types_that_are_not_here_are_refused_by_name),
        cmocka_unit_test(below_level_6_a_consumer_owns_what_was_given_back),
        cmocka_unit_test(below_their_feature_level_they_are_refused),
        cmocka_unit_test(damaged_payloads_are_refused),
        cmocka_unit_test(a_node_of_id_zero_is_refused),
        cmocka_unit_test(streams_with_a_past_are_taken),
        cmocka_unit_test(deadlines_of_fields_end_where_redis_loads_them),
        cmocka_unit_test(an_element_that_no_row_takes_is_refused),
        cmocka_unit_test(hashes_with_a_template_become_plain_ones),
        cmocka_unit_test(only_the_redis_that_leaves_checksums_out_may),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
