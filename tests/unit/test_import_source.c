/* test_import_source.c -- CLIENT IMPORT-SOURCE in apply: what is due stays for late commands. */

#include "test.h"

#include <string.h>

#include "machine_world.h"

#define BEGIN_MS 5000000

static void init(struct world *w, uint32_t level)
{
    world_init(w, 1 << 20);
    world_raise_level(w, level);
    w->clock_ms = BEGIN_MS;
}

static const char *import_request(struct world *w, struct request r)
{
    r.flags |= REQUEST_IMPORTED;
    return apply_request_of(w, &r);
}

static const char *import(struct world *w, const char *text)
{
    return import_request(w, words(w, text));
}

/* Returns the number of keys that have rows afterwards. */
static uint64_t expire(struct world *w)
{
    const struct bytes due[] = {BYTES("\x10\x00\x00\x00"), BYTES_NONE};
    apply_request_of(w, &(struct request){.kind = REQ_EXPIRE_DUE, .args = due, .arg_count = 2});
    return keyspace_size(w->k, 0);
}

static void a_late_command_moves_a_deadline_that_has_passed(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE);
    import(&w, "SET k 1 PXAT 1000");
    import(&w, "HSET h a 1 b 2");
    import(&w, "HPEXPIREAT h 1000 FIELDS 2 a b");
    assert_string_equal(read_now(&w, "EXISTS k h"), ":0\r\n");
    assert_int_equal(expire(&w), 2);
    assert_string_equal(import(&w, "INCR k"), ":2\r\n");
    const char *const commands[] = {"PERSIST k", "HPERSIST h FIELDS 1 b", NULL};
    assert_string_equal(import_request(&w, exec_words(&w, NULL, 0, commands)),
                        "*2\r\n:1\r\n*1\r\n:1\r\n");
    assert_string_equal(read_now(&w, "GET k"), "$1\r\n2\r\n");
    assert_string_equal(read_now(&w, "HKEYS h"), "*1\r\n$1\r\nb\r\n");
    world_clear(&w);
}

static void for_other_clients_what_is_due_is_gone(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE);
    import(&w, "SET lock 1 PXAT 1000");
    assert_string_equal(run(&w, "SET lock 2 NX"), "+OK\r\n");
    world_clear(&w);
}

/* Only its origin runs such a read: the other nodes would not know of a pause. */
static void a_read_in_the_log_sees_what_is_due_and_pauses_nothing(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE);
    run(&w, "SET k 1 PX 10");
    w.clock_ms += 10;
    struct request get = words(&w, "GET k");
    get.flags = REQUEST_READ;
    assert_string_equal(import_request(&w, get), "$1\r\n1\r\n");
    assert_string_equal(read_now(&w, "GET k"), "$-1\r\n");
    assert_int_equal(expire(&w), 0);
    world_clear(&w);
}

static void the_pause_outlasts_a_restart_and_ends_by_itself(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE);
    import(&w, "SET k 1 PXAT 1000");
    w.clock_ms += IMPORT_PAUSE_MS / 2;
    import(&w, "DEL other");
    world_flush(&w);
    world_reopen(&w, 1 << 20);
    assert_int_equal(machine_expiry_resumes_ms(w.m), w.clock_ms + IMPORT_PAUSE_MS);
    w.clock_ms += IMPORT_PAUSE_MS - 1;
    assert_int_equal(expire(&w), 1);
    w.clock_ms++;
    assert_int_equal(expire(&w), 0);
    assert_int_equal(machine_expiry_resumes_ms(w.m), 0);
    world_clear(&w);
}

static void a_clock_that_is_set_back_ends_the_pause(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE);
    import(&w, "SET k 1 PXAT 1000");
    w.clock_ms = BEGIN_MS / 2;
    w.entry_flags = ENTRY_SETS_CLOCK;
    apply_request_of(&w, &(struct request){.kind = REQ_CLOCK, .args = &BYTES_NONE, .arg_count = 1});
    w.entry_flags = 0;
    assert_int_equal(expire(&w), 0);
    world_clear(&w);
}

static void a_stream_takes_the_forms_that_a_source_passes_on(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE);
    import(&w, "XADD s IDMP producer same 1-0 f v");
    import(&w, "XADD s IDMP producer same 2-0 f v"); /* there it was forgotten meanwhile */
    w.clock_ms += (uint64_t)2 * 86400 * 1000;
    import(&w, "XADD s IDMP producer same * f v"); /* there it was still known */
    assert_string_equal(read_now(&w, "XLEN s"), ":2\r\n");
    assert_string_equal(import(&w, "XTRIM s MAXLEN = 0 LIMIT 1"), ":2\r\n");
    assert_non_null(strstr(run(&w, "XTRIM s MAXLEN = 0 LIMIT 1"), "-ERR syntax error"));
    world_clear(&w);
}

static void below_its_level_the_flag_means_nothing(void **state)
{
    (void)state;
    struct world w;
    init(&w, FEATURE_LEVEL_IMPORT_SOURCE - 1);
    import(&w, "SET k 1 PXAT 1000");
    assert_string_equal(import(&w, "PERSIST k"), ":0\r\n");
    assert_int_equal(machine_expiry_resumes_ms(w.m), 0);
    world_clear(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_command_moves_a_deadline_that_has_passed),
        cmocka_unit_test(for_other_clients_what_is_due_is_gone),
        cmocka_unit_test(a_read_in_the_log_sees_what_is_due_and_pauses_nothing),
        cmocka_unit_test(the_pause_outlasts_a_restart_and_ends_by_itself),
        cmocka_unit_test(a_clock_that_is_set_back_ends_the_pause),
        cmocka_unit_test(a_stream_takes_the_forms_that_a_source_passes_on),
        cmocka_unit_test(below_its_level_the_flag_means_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
