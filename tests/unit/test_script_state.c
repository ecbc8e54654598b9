/* test_script_state.c -- a script's result depends neither on what its node has run before nor on
 * addresses. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "machine_world.h"

#define CACHE_BYTES ((size_t)8 << 20)
#define HEAD "#!lua\tname=lib\n" /* words() splits at spaces */

static int set_up(void **state)
{
    static struct world w;
    world_init(&w, CACHE_BYTES);
    world_raise_level(&w, FEATURE_LEVEL_MAX);
    *state = &w;
    return 0;
}

static int tear_down(void **state)
{
    world_clear(*state);
    return 0;
}

static void set_setting(struct world *w, const char *name_and_value)
{
    struct request r = words(w, name_and_value);
    r.kind = REQ_SETTING;
    assert_string_equal(apply_request_of(w, &r), "+OK\r\n");
}

static void load(struct world *w, const char *library)
{
    const struct bytes args[] = {BYTES("function"), BYTES("load"), BYTES("replace"),
                                 bytes_from_string(library)};
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = 4};
    assert_string_equal(apply_request_of(w, &r), "$3\r\nlib\r\n");
}

static void assert_has(const char *reply, const char *part)
{
    if (strstr(reply, part) == NULL)
        fail_msg("no \"%s\" in %s", part, reply);
}

static void take_back(struct world *w, const char *first, const char *second)
{
    const char *const commands[] = {first, second, "GET big", NULL};
    const struct request r = exec_words(w, NULL, 0, commands);
    assert_has(apply_request_of(w, &r), "all that it changed was taken back");
}

#define LIBRARY(name, result)                                                                      \
    HEAD "redis.register_function('" name "',function()return" result "end)"

static void a_transaction_that_is_taken_back_leaves_no_library(void **state)
{
    struct world *w = *state;
    run(w, "SETRANGE big 1200000 x");
    set_setting(w, "apply-bytes-max 1048576");
    take_back(w, "FUNCTION LOAD " LIBRARY("kept", "(1)"), "FCALL kept 0");
    load(w, LIBRARY("kept", "(2)"));
    assert_string_equal(run(w, "FCALL kept 0"), ":2\r\n");

    take_back(w, "FUNCTION LOAD REPLACE " LIBRARY("other", "(3)"), "FCALL other 0");
    assert_has(run(w, "FUNCTION LIST"), "kept");
    take_back(w, "FUNCTION FLUSH", "FUNCTION LIST");
    assert_has(run(w, "FUNCTION LIST"), "kept");
    take_back(w, "FUNCTION DELETE lib", "FUNCTION LIST");
    assert_string_equal(run(w, "FUNCTION DELETE lib"), "+OK\r\n");
    assert_string_equal(run(w, "FCALL kept 0"), "-ERR Function not found\r\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_transaction_that_is_taken_back_leaves_no_library),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
