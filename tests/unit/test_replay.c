/* test_replay.c -- RAFT REPLAY: each command of an import runs once, and in its order. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "base/prng.h"
#include "machine_world.h"
#include "seed.h"

#define CACHE_BYTES (16 << 20)

static const char *replay(struct world *w, const char *arguments)
{
    char text[512];
    snprintf(text, sizeof(text), "RAFT REPLAY %s", arguments);
    struct request r = words(w, text);
    r.flags = REQUEST_IMPORTED;
    return apply_request_of(w, &r);
}

static void assert_has(const char *reply, const char *part)
{
    if (strstr(reply, part) == NULL)
        fail_msg("'%s' is not in %s", part, reply);
}

static int begin(void **state)
{
    static struct world w;
    world_init(&w, CACHE_BYTES);
    world_raise_level(&w, FEATURE_LEVEL_MAX);
    w.clock_ms = 5000000;
    assert_string_equal(replay(&w, "7"), ":0\r\n");
    *state = &w;
    return 0;
}

static int end(void **state)
{
    world_clear(*state);
    return 0;
}

static void restart(struct world *w)
{
    world_flush(w);
    world_reopen(w, CACHE_BYTES);
}

static void batches_may_be_lost_repeated_and_cut_anywhere(void **state)
{
    struct world *w = *state;
    struct prng chance;
    const uint64_t seed = test_seed("AVOW_SEED");
    print_message("AVOW_SEED=%llu\n", (unsigned long long)seed);
    prng_seed(&chance, seed);
    for (unsigned done = 0; done < 26;) {
        const unsigned from = (unsigned)prng_below(&chance, 26),
                       count = 1 + (unsigned)prng_below(&chance, MIN(4, 26 - from));
        char text[128];
        int size = sprintf(text, "7 %u", from);
        for (unsigned n = from; n < from + count; n++)
            size += sprintf(text + size, " 3 APPEND k %c", 'a' + n);
        const char *reply = replay(w, text);
        done = from > done ? done : MAX(done, from + count);
        sprintf(text, from > done ? "-ERR only %u commands" : ":%u\r\n", done);
        assert_has(reply, text);
        if (prng_chance(&chance, 1, 4))
            restart(w);
    }
    assert_string_equal(read_now(w, "GET k"), "$26\r\nabcdefghijklmnopqrstuvwxyz\r\n");
    assert_string_equal(replay(w, "7"), ":26\r\n");
}

static void a_refusal_is_told_again_until_its_cause_is_gone(void **state)
{
    struct world *w = *state;
    const char *const batch = "7 0 2 INCR n 2 SELECT 1 3 SET k v 3 RPUSH k 1 2 INCR behind";
    for (int i = 0; i < 2; i++)
        assert_has(replay(w, batch), "RPUSH is refused: WRONGTYPE");
    assert_string_equal(replay(w, "7"), ":3\r\n");
    assert_int_equal(keyspace_size(w->k, 1), 1);
    run(w, "FLUSHALL");
    assert_string_equal(replay(w, batch), ":5\r\n");
    assert_int_equal(keyspace_size(w->k, 0), 0);
    assert_int_equal(keyspace_size(w->k, 1), 2);
}

static void nothing_of_a_wrong_batch_runs(void **state)
{
    struct world *w = *state;
    const char *const wrong[][2] = {
        {"x", "not an integer"},
        {"7 0 1", "syntax"},
        {"7 -1 2 INCR n", "out of range"},
        {"7 0 2 INCR n 0", "syntax"},
        {"7 0 2 INCR n 3 INCR n", "syntax"},
        {"7 0 2 INCR n INCR n", "syntax"},
        {"7 0 2 INCR n 2 KEYS *", "cannot be replayed"},
        {"7 0 2 INCR n 3 ACL SETUSER u", "cannot be replayed"},
        {"7 0 2 INCR n 3 DEBUG POPULATE 1", "cannot be replayed"},
        {"7 0 2 INCR n 3 RAFT REPLAY 8", "cannot be replayed"},
        {"7 0 1 JSON.SET 2 INCR n", "does not have"},
        {"7 0 1 INCR 2 INCR n", "number of arguments"},
        {"7 0 2 SELECT 200 2 INCR n", "more databases"},
        {"8 0 2 INCR n", "no such replay"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        assert_has(replay(w, wrong[i][0]), wrong[i][1]);
    assert_has(run(w, "RAFT REPLAY 7 0 2 INCR n"), "IMPORT-SOURCE");
    assert_int_equal(keyspace_size(w->k, 0), 0);
}

static void commands_have_the_rights_of_their_sender(void **state)
{
    struct world *w = *state;
    assert_string_equal(run(w, "ACL SETUSER default resetkeys ~ours -select -del"), "+OK\r\n");
    assert_has(replay(w, "7 0 2 INCR theirs"), "NOPERM");
    assert_has(replay(w, "7 0 2 DEL ours"), "NOPERM");
    assert_has(replay(w, "7 0 2 SELECT 1"), "NOPERM");
    assert_string_equal(replay(w, "7 0 2 INCR ours"), ":1\r\n");
}

static void a_replay_ends_when_expiry_resumes(void **state)
{
    struct world *w = *state;
    const struct bytes due[] = {BYTES("\x10\x00\x00\x00"), BYTES_NONE};
    const struct request expire = {.kind = REQ_EXPIRE_DUE, .args = due, .arg_count = 2};
    replay(w, "7 0 5 SET k 1 PXAT 1000");
    for (int i = 0; i < 3; i++) {
        w->clock_ms += IMPORT_PAUSE_MS / 2;
        apply_request_of(w, &expire);
        assert_string_equal(replay(w, "7 0"), ":1\r\n");
    }
    w->clock_ms += (uint64_t)10 * IMPORT_PAUSE_MS; /* time alone loses nothing */
    assert_string_equal(replay(w, "7 1 3 RENAME k l"), ":2\r\n");
    w->clock_ms += IMPORT_PAUSE_MS;
    apply_request_of(w, &expire);
    assert_has(replay(w, "7 2 2 PERSIST l"), "no such replay");
    restart(w);
    assert_has(replay(w, "7 2 2 PERSIST l"), "no such replay");
}

static void the_replay_that_has_rested_longest_makes_room(void **state)
{
    struct world *w = *state;
    for (int id = 100; id < 200; id++) {
        char text[16];
        sprintf(text, "%d", id);
        assert_string_equal(replay(w, text), ":0\r\n");
        assert_string_equal(replay(w, "7 0 2 INCR n"), ":1\r\n");
    }
    restart(w);
    assert_has(replay(w, "136 0 2 INCR n"), "no such replay");
    assert_string_equal(replay(w, "137 0 2 INCR n"), ":1\r\n");
    assert_string_equal(read_now(w, "GET n"), "$1\r\n2\r\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(batches_may_be_lost_repeated_and_cut_anywhere),
        TEST(a_refusal_is_told_again_until_its_cause_is_gone),
        TEST(nothing_of_a_wrong_batch_runs),
        TEST(commands_have_the_rights_of_their_sender),
        TEST(a_replay_ends_when_expiry_resumes),
        TEST(the_replay_that_has_rested_longest_makes_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
