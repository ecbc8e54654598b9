/* test_pieces.c -- large values cut into pieces, and put together by RESTORE ... APPEND. */

#include "test.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/prng.h"
#include "import/rdb_forms.h"
#include "import/rdb_pieces.h"
#include "machine/verify.h"
#include "machine_world.h"
#include "seed.h"

#define OK "+OK\r\n"

[[gnu::nonstring]] static const uint8_t hash_key[SIPHASH_KEY_SIZE] = "sixteen bytes...";
static struct world w;

static int begin(void **state)
{
    (void)state;
    world_init(&w, 64 << 20);
    world_raise_level(&w, RDB_LEVEL_APPEND);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_clear(&w);
    return 0;
}

static void assert_sound(void)
{
    struct error e;
    world_flush(&w);
    if (machine_verify(w.kv, hash_key, NULL, &e) != STATUS_OK)
        fail_msg("%s", e.text);
}

static void assert_begins(const char *reply, const char *words)
{
    if (strncmp(reply, words, strlen(words)) != 0)
        fail_msg("%s, not %s", reply, words);
}

/* Empty: there is no such key. */
static struct bytes dump(const char *key)
{
    char line[32];
    snprintf(line, sizeof(line), "DUMP %s", key);
    const char *reply = run(&w, line);
    assert_begins(reply, "$");
    const long size = strtol(reply + 1, NULL, 10);
    return size < 0 ? BYTES_NONE : bytes_of(strchr(reply, '\n') + 1, (size_t)size);
}

/* The fourth word of the line stands for the payload. */
static const char *restore(const char *line, struct bytes payload)
{
    const struct request r = words(&w, line);
    ((struct bytes *)r.args)[3] = payload;
    return apply_request_of(&w, &r);
}

static const char *append(struct bytes payload, uint64_t before)
{
    char line[64];
    snprintf(line, sizeof(line), "RESTORE to 0 - APPEND %" PRIu64, before);
    return restore(line, payload);
}

static void a_piece_is_added_only_at_its_place(void **state)
{
    (void)state;
    run(&w, "RPUSH from a b");
    const struct bytes list = dump("from");
    assert_begins(append(list, 2), "-ERR the key has fewer");
    assert_begins(append(list, 0), OK);
    assert_begins(append(list, 0), "-BUSYKEY");
    assert_begins(append(list, 3), "-ERR the key has fewer");
    assert_begins(restore("RESTORE to 0 - REPLACE APPEND 2", list), "-ERR the key has fewer");
    assert_begins(restore("RESTORE to 0 - APPEND -1", list), "-ERR Invalid APPEND");
    assert_begins(restore("RESTORE to 0 - APPEND", list), "-ERR syntax");
    assert_begins(restore("RESTORE to 7000 - APPEND 2", list), OK);
    assert_string_equal(run(&w, "LPOS to a COUNT 0"), "*2\r\n:0\r\n:2\r\n");
    assert_string_equal(run(&w, "TTL to"), ":7\r\n");
    run(&w, "SET string x");
    assert_begins(append(dump("string"), 4), "-WRONGTYPE");
    assert_begins(restore("RESTORE to 1 - ABSTTL APPEND 4", list), OK);
    assert_begins(restore("RESTORE to 1 - ABSTTL APPEND 6", list), OK);
    assert_string_equal(run(&w, "EXISTS to"), ":0\r\n");
    run(&w, "XADD to 5-1 f v");
    assert_begins(append(dump("to"), 1), "-ERR the payload has entries that are not behind");
}

static void below_its_level_the_option_is_refused(void **state)
{
    (void)state;
    world_init(&w, 1 << 20);
    world_raise_level(&w, RDB_LEVEL_APPEND - 1);
    run(&w, "SET from x");
    assert_begins(append(dump("from"), 0), "-ERR this option is there when all members");
    assert_string_equal(run(&w, "EXISTS to"), ":0\r\n");
}

static void a_payload_tells_about_how_many_elements_it_has(void **state)
{
    (void)state;
    for (int i = 0; i < 1000; i++) {
        char line[32];
        snprintf(line, sizeof(line), "HSET hash %d v", i);
        run(&w, line);
        run(&w, "XADD stream * f v");
    }
    assert_in_range(form_elements(dump("hash")), 990, 1000);
    run(&w, "HEXPIRE hash 100 FIELDS 1 7");
    assert_in_range(form_elements(dump("hash")), 990, 1000);
    assert_in_range(form_elements(dump("stream")), 500, 2000);
    run(&w, "XADD short * f v");
    run(&w, "SET string value");
    assert_int_equal(form_elements(dump("short")), 0);
    assert_int_equal(form_elements(dump("string")), 0);
    assert_int_equal(form_elements(bytes_of(dump("hash").data, 3)), 0);
}

/* --- cutting ---------------------------------------------------------------------------------- */

struct seen {
    unsigned pieces, last_ones;
    size_t largest;
};

static bool never_whole(void *context, const struct rdb_key *key)
{
    (void)context;
    return key == NULL;
}

static bool take_pieces(void *context, const struct rdb_key *key, bool *takes_pieces)
{
    (void)context;
    (void)key;
    return *takes_pieces = true;
}

/* Some twice, as after a reply that was lost. */
static bool append_piece(void *context, const struct piece *piece)
{
    struct seen *seen = context;
    assert_int_equal(seen->last_ones, 0);
    assert_non_null(piece->value);
    assert_begins(append(piece->key.payload, piece->before), OK);
    if (seen->pieces++ % 3 == 1 || piece->is_last) {
        const bool counts = piece->value->type != TYPE_HASH && piece_count(piece->value) > 0;
        assert_begins(append(piece->key.payload, piece->before), counts ? "-BUSYKEY" : OK);
    }
    seen->last_ones += piece->is_last;
    seen->largest = MAX(seen->largest, piece->key.payload.size);
    return true;
}

/* The script makes "from", with c for redis.call(). */
static void assert_cut_and_put_together(const char *script)
{
    char text[1024];
    snprintf(text, sizeof(text), "local c = redis.call c('DEL', 'from', 'to') %s return 1", script);
    const struct request r = words(&w, "EVAL - 0");
    ((struct bytes *)r.args)[1] = bytes_from_string(text);
    assert_begins(apply_request_of(&w, &r), ":1");
    struct seen seen = {0};
    const struct rdb_visitor visitor = {
        .key = never_whole, .large = take_pieces, .piece = append_piece, .context = &seen};
    const struct bytes whole = dump("from");
    const struct rdb_key key = {.type = *bytes_data(whole), .payload = whole};
    assert_true(pieces_of_dump(&key, &visitor));
    assert_in_range(seen.pieces, 8, 50);
    assert_in_range(seen.largest, 1, 300 << 10);
    assert_int_equal(seen.last_ones, 1);
    assert_true(bytes_equal(dump("to"), whole));
    assert_sound();
}

/* The plain forms are in tests/cluster/large_value_tests.py, as real servers write them. */
static void pieces_make_the_value_that_they_were_cut_from(void **state)
{
    (void)state;
    assert_cut_and_put_together("for i = 1, 33000 do c('ARSET', 'from', 3 * i, i % 2 == 0 and i or "
                                "'v') end c('ARSEEK', 'from', 77)");
    assert_cut_and_put_together("for i = 1, 33000 do c('HSET', 'from', i, i) end for i = 1, 33000, "
                                "9 do c('HEXPIRE', 'from', 1000 + i, 'FIELDS', 1, i) end");
    assert_cut_and_put_together("c('SETRANGE', 'from', 9000000, 'end')");
}

static void a_short_stream_with_much_pending_is_cut_too(void **state)
{
    (void)state;
    assert_cut_and_put_together(
        "c('XGROUP', 'CREATE', 'from', 'g', 0, 'MKSTREAM') "
        "c('XGROUP', 'CREATE', 'from', 'idle', 0) "
        "c('XGROUP', 'CREATECONSUMER', 'from', 'g', '1 without any') "
        "for i = 1, 27000 do c('XADD', 'from', i, 'f', i) end "
        "for i = 1, 27 do "
        "c('XREADGROUP', 'GROUP', 'g', i % 3, 'COUNT', 1000, 'STREAMS', 'from', '>') end "
        "for i = 5000, 1, -1 do c('XNACK', 'from', 'g', 'FAIL', 'IDS', 1, 5 * i) end "
        "c('XTRIM', 'from', 'MAXLEN', 0) "
        "for i = 1, 9 do c('XADD', 'from', 'IDMP', i % 2, i, '*', 'f', i) end");
}

/* --- any payload on any key ------------------------------------------------------------------- */

/* The first is its length; # is a number that grows, ? a small one. */
static const char *const DEEDS[][14] = {
    {"STRLEN @", "APPEND @ #", "SETRANGE @ ?000 x", "SET @ #"},
    {"LLEN @", "RPUSH @ # # ? ?", "LINSERT @ BEFORE ? x", "LREM @ 2 ?", "LTRIM @ ? 300"},
    {"SCARD @", "SADD @ # #1 #2 #3 #4 #5 #6 ?", "SADD @ x?", "SPOP @ ?"},
    {"ZCARD @", "ZADD @ ? # # ? ? #1 ? #2 ? #3", "ZPOPMIN @"},
    {"HLEN @", "HSET @ ? # #1 ? #2 ? #3 ?", "HPEXPIRE @ ?0 FIELDS 2 ? ?", "HDEL @ ?"},
    {"ARCOUNT @", "ARSET @ # ? ? ? ?", "ARINSERT @ ?", "ARDEL @ #"},
    {"XLEN @", "XADD @ # f ?", "XADD @ # f ?", "XADD @ IDMP ? ? * f ?",
     "XGROUP CREATE @ g 0 MKSTREAM", "XREADGROUP GROUP g ? COUNT ? STREAMS @ >",
     "XNACK @ g FAIL IDS 3 # # #", "XACK @ g # #", "XTRIM @ MAXLEN ?", "XDEL @ #", "XSETID @ #",
     "XGROUP DELCONSUMER @ g ?", "XCFGSET @ IDMP-MAXSIZE ?"},
};

static const char *run_deed(const char *deed, const char *key, struct prng *chance)
{
    struct buf line = {0};
    for (; *deed != '\0'; deed++) {
        if (*deed == '#' || *deed == '?')
            buf_printf(&line, "%" PRIu64, (*deed == '#' ? w.clock_ms : 7) - prng_below(chance, 8));
        else
            buf_append_bytes(&line, *deed == '@' ? bytes_from_string(key) : bytes_of(deed, 1));
    }
    buf_append_u8(&line, 0);
    const char *reply = run(&w, (char *)buf_data(&line));
    buf_clear(&line);
    return reply;
}

static bool append_after_deeds(const char *const *deeds, struct prng *chance)
{
    size_t count = 0;
    while (deeds[count] != NULL)
        count++;
    for (int i = 0; i < 16; i++) {
        w.clock_ms += prng_below(chance, 2);
        run_deed(deeds[prng_below(chance, count)], i < 6 ? "to" : "from", chance);
    }
    const uint64_t length = strtoull(run_deed(deeds[0], "to", chance) + 1, NULL, 10);
    const bool is_added = strcmp(append(dump("from"), length), OK) == 0;
    run(&w, prng_chance(chance, 1, 3) ? "XTRIM from MAXLEN 0" : "DEL from");
    return is_added;
}

static void whatever_is_appended_the_state_stays_sound(void **state)
{
    (void)state;
    struct prng chance;
    const uint64_t seed = test_seed("PIECES_SEED");
    print_message("PIECES_SEED=%" PRIu64 "\n", seed);
    prng_seed(&chance, seed);
    for (size_t type = 0; type < ARRAY_COUNT(DEEDS); type++) {
        unsigned added = 0;
        for (int round = 1; round <= 200; round++) {
            added += append_after_deeds(DEEDS[type], &chance);
            if (round % 20 == 0) {
                assert_sound();
                run(&w, "DEL from to");
            }
        }
        assert_in_range(added, 40, 200);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_piece_is_added_only_at_its_place, begin, end),
        cmocka_unit_test_teardown(below_its_level_the_option_is_refused, end),
        cmocka_unit_test_setup_teardown(a_payload_tells_about_how_many_elements_it_has, begin, end),
        cmocka_unit_test_setup_teardown(pieces_make_the_value_that_they_were_cut_from, begin, end),
        cmocka_unit_test_setup_teardown(a_short_stream_with_much_pending_is_cut_too, begin, end),
        cmocka_unit_test_setup_teardown(whatever_is_appended_the_state_stays_sound, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
