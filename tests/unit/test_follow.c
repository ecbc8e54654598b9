/* test_follow.c -- REPLICAOF in apply: what the source sends counts once, and clients only read. */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine_world.h"

#include "base/encode.h"
#include "machine/follow.h"

static const char *follow_op(struct world *w, enum follow_op op, uint64_t run, uint64_t from,
                             const struct bytes *args, size_t count)
{
    uint8_t head[FOLLOW_HEAD_SIZE];
    struct bytes all[5] = {bytes_of(head, sizeof(head))};
    follow_head(op, run, from, head);
    for (size_t i = 0; i < count; i++)
        all[i + 1] = args[i];
    const struct request r = {.kind = REQ_FOLLOW, .args = all, .arg_count = (uint32_t)count + 1};
    assert_true(entry_request_is_valid(&r));
    return apply_request_of(w, &r);
}

static uint64_t begin(struct world *w)
{
    const struct bytes source[] = {BYTES("host"), BYTES("\x01\x02"), BYTES(""), BYTES("")};
    assert_string_equal(follow_op(w, FOLLOW_BEGIN, 0, 0, source, 4), "+OK\r\n");
    follow_op(w, FOLLOW_TAKE, 0, 0, NULL, 0);
    return machine_follow(w->m)->run;
}

static const char *place(struct world *w, uint64_t run, enum follow_phase phase, uint64_t offset)
{
    uint8_t phase_byte = (uint8_t)phase, at[8];
    put_le64(at, offset);
    const struct bytes args[] = {bytes_of(&phase_byte, 1), BYTES("id"), bytes_of(at, 8)};
    return follow_op(w, FOLLOW_PLACE, run, 0, args, 3);
}

static const char *apply(struct world *w, uint64_t run, uint64_t from, const char *commands)
{
    const struct bytes bytes = bytes_from_string(commands);
    return follow_op(w, FOLLOW_APPLY, run, from, &bytes, 1);
}

static void init(struct world *w)
{
    world_init(w, 0);
    world_raise_level(w, FEATURE_LEVEL_FOLLOW);
}

#define INCR "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"

static void a_command_of_the_source_counts_once_whoever_sends_it(void **state)
{
    (void)state;
    struct world w;
    init(&w);
    const uint64_t old = begin(&w);
    assert_string_equal(place(&w, old, FOLLOW_STREAMS, 100), "+OK\r\n");
    assert_string_equal(apply(&w, old, 100, INCR INCR), "+OK\r\n");
    assert_non_null(strstr(apply(&w, old, 100, INCR INCR), "another position"));
    follow_op(&w, FOLLOW_TAKE, 0, 0, NULL, 0);
    const uint64_t now = machine_follow(w.m)->run;
    const uint64_t at = 100 + 2 * strlen(INCR);
    assert_int_equal(machine_follow(w.m)->offset, at);
    assert_non_null(strstr(apply(&w, old, at, INCR), "another reader"));
    assert_string_equal(apply(&w, now, at, INCR), "+OK\r\n");
    assert_string_equal(read_now(&w, "GET n"), "$1\r\n3\r\n");
    world_flush(&w);
    world_reopen(&w, 0);
    assert_int_equal(machine_follow(w.m)->offset, at + strlen(INCR));
    world_clear(&w);
}

static void what_is_refused_is_not_passed_over(void **state)
{
    (void)state;
    static const char bad[] = "*3\r\n$5\r\nLPUSH\r\n$1\r\nn\r\n$1\r\nx\r\n";
    static const char unknown[] = "*1\r\n$3\r\nFOO\r\n", local[] = "*1\r\n$4\r\nINFO\r\n";
    struct world w;
    init(&w);
    const uint64_t run_number = begin(&w);
    place(&w, run_number, FOLLOW_STREAMS, 0);
    char text[sizeof(INCR) + sizeof(bad) + sizeof(INCR)];
    snprintf(text, sizeof(text), "%s%s%s", INCR, bad, INCR);
    assert_non_null(strstr(apply(&w, run_number, 0, text), "LPUSH is refused: WRONGTYPE"));
    assert_int_equal(machine_follow(w.m)->offset, strlen(INCR));
    assert_non_null(strstr(apply(&w, run_number, strlen(INCR), unknown), "does not have"));
    assert_non_null(strstr(apply(&w, run_number, strlen(INCR), local), "does not have"));
    assert_non_null(strstr(apply(&w, run_number, strlen(INCR), "*1\r\n$9"), "malformed"));
    assert_int_equal(machine_follow(w.m)->offset, strlen(INCR));
    assert_string_equal(read_now(&w, "GET n"), "$1\r\n1\r\n");
    world_clear(&w);
}

static void what_a_source_passes_on_beside_writes_runs_from_its_level_on(void **state)
{
    (void)state;
    static const char stream[] = "*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$1\r\nm\r\n"
                                 "*3\r\n$8\r\nSPUBLISH\r\n$1\r\nc\r\n$1\r\nm\r\n"
                                 "*2\r\n$7\r\nPFCOUNT\r\n$1\r\nh\r\n";
    struct world w;
    init(&w);
    const uint64_t run_number = begin(&w);
    place(&w, run_number, FOLLOW_STREAMS, 0);
    assert_non_null(strstr(apply(&w, run_number, 0, stream), "PUBLISH is refused"));
    world_raise_level(&w, FEATURE_LEVEL_FOLLOWS_ALL);
    assert_string_equal(apply(&w, run_number, 0, stream), "+OK\r\n");
    assert_true(bytes_equal(buf_bytes(&w.events), BYTES("publish c m|spublish c m|")));
    const char *const said = apply(&w, run_number, strlen(stream), "*1\r\n$4\r\nINFO\r\n");
    assert_non_null(strstr(said, "does not have"));
    world_clear(&w);
}

static const char *apply_line(struct world *w, uint64_t run_number, const char *line)
{
    struct buf words = {0}, request = {0};
    unsigned count = 0;
    for (size_t size; *line != '\0'; line += size + (line[size] == ' '), count++) {
        size = strcspn(line, " ");
        buf_printf(&words, "$%zu\r\n%.*s\r\n", size, (int)size, line);
    }
    buf_printf(&request, "*%u\r\n", count);
    buf_append_bytes(&request, buf_bytes(&words));
    const struct bytes commands = buf_bytes(&request);
    const char *reply =
        follow_op(w, FOLLOW_APPLY, run_number, machine_follow(w->m)->offset, &commands, 1);
    buf_clear(&words);
    buf_clear(&request);
    return reply;
}

#define YEAR_2100 "4102444800000"
#define FIELD_ENDS(ms) "HPEXPIRETIME h FIELDS 1 f", "*1\r\n:" ms "\r\n"

/* As Redis 8.8 or Valkey 9.1 send them. */
static void odd_forms_are_taken_from_a_source_alone_from_level_23_on(void **state)
{
    (void)state;
    static const struct {
        const char *sent, *question, *answer;
    } cases[] = {
        {"MSETEX 1 k v EX 0 PXAT " YEAR_2100, "PEXPIRETIME k", ":" YEAR_2100 "\r\n"},
        {"HPEXPIREAT h 70368744177664 FIELDS 1 f", FIELD_ENDS("70368744177664")},
        {"HPEXPIREAT h 9223372036854775807 FIELDS 1 f", FIELD_ENDS("281474976710655")},
        {"HSETEX h PXAT 70368744178000 FIELDS 1 f v", FIELD_ENDS("70368744178000")},
        {"HSETEX h EX -2 EX x PXAT " YEAR_2100 " FIELDS 1 f v", FIELD_ENDS(YEAR_2100)},
        {"HSETEX h KEEPTTL KEEPTTL FIELDS 1 f w", "HGET h f", "$1\r\nw\r\n"},
        {"LSET l 4294967297 x", "LINDEX l 1", "$1\r\nx\r\n"},
        {"LSET l 9223372036854775807 x", "LINDEX l 2", "$1\r\nx\r\n"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct world w;
        world_init(&w, 0);
        world_raise_level(&w, 22);
        run(&w, "HSET h f v");
        run(&w, "RPUSH l a b c");
        const uint64_t run_number = begin(&w);
        place(&w, run_number, FOLLOW_STREAMS, 0);
        assert_non_null(strstr(apply_line(&w, run_number, cases[i].sent), "is refused: ERR"));
        world_raise_level(&w, 23);
        assert_string_equal(apply_line(&w, run_number, cases[i].sent), "+OK\r\n");
        follow_op(&w, FOLLOW_END, 0, 0, NULL, 0);
        assert_string_equal(read_now(&w, cases[i].question), cases[i].answer);
        assert_memory_equal(run(&w, cases[i].sent), "-ERR", 4);
        world_clear(&w);
    }
}

static void clients_only_read_and_whoever_waited_is_told(void **state)
{
    (void)state;
    struct world w;
    init(&w);
    run(&w, "SET a 1");
    run(&w, "BLPOP l 0");
    const uint64_t run_number = begin(&w);
    assert_non_null(strstr(take_served(&w), "UNBLOCKED"));
    assert_non_null(strstr(run(&w, "SET a 2"), "-READONLY"));
    assert_non_null(strstr(run(&w, "BLPOP l 0"), "-READONLY"));
    assert_non_null(strstr(run(&w, "EVAL return(redis.call('SET','a',2)) 0"), "-READONLY"));
    assert_string_equal(read_now(&w, "GET a"), "$1\r\n1\r\n");
    place(&w, run_number, FOLLOW_COPIES, 0);
    assert_non_null(strstr(read_now(&w, "GET a"), "-LOADING"));
    follow_op(&w, FOLLOW_END, 0, 0, NULL, 0);
    assert_string_equal(run(&w, "SET a 2"), "+OK\r\n");
    world_clear(&w);
}

/* The stream comes late: a key that is due by our clock may have got a later deadline there. */
static void keys_go_when_the_source_says_so(void **state)
{
    (void)state;
    static const char set[] = "*5\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
                              "$4\r\nPXAT\r\n$4\r\n1000\r\n";
    static const char persist[] = "*2\r\n$7\r\nPERSIST\r\n$1\r\nk\r\n";
    struct world w;
    init(&w);
    w.clock_ms = 5000;
    const uint64_t run_number = begin(&w);
    place(&w, run_number, FOLLOW_STREAMS, 0);
    apply(&w, run_number, 0, set);
    assert_string_equal(read_now(&w, "GET k"), "$-1\r\n");
    assert_string_equal(run(&w, "EVAL return(redis.call('EXISTS','k')) 0"), ":0\r\n");
    const struct bytes due[] = {BYTES("\x10\x00\x00\x00"), BYTES_NONE};
    const struct request expire = {.kind = REQ_EXPIRE_DUE, .args = due, .arg_count = 2};
    apply_request_of(&w, &expire);
    assert_false(machine_active_expire(w.m));
    assert_string_equal(apply(&w, run_number, strlen(set), persist), "+OK\r\n");
    assert_string_equal(read_now(&w, "GET k"), "$1\r\nv\r\n");
    follow_op(&w, FOLLOW_END, 0, 0, NULL, 0);
    assert_true(machine_active_expire(w.m));
    assert_string_equal(read_now(&w, "GET k"), "$1\r\nv\r\n");
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_command_of_the_source_counts_once_whoever_sends_it),
        cmocka_unit_test(what_is_refused_is_not_passed_over),
        cmocka_unit_test(what_a_source_passes_on_beside_writes_runs_from_its_level_on),
        cmocka_unit_test(odd_forms_are_taken_from_a_source_alone_from_level_23_on),
        cmocka_unit_test(clients_only_read_and_whoever_waited_is_told),
        cmocka_unit_test(keys_go_when_the_source_says_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
