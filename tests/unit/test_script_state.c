/* test_script_state.c -- a script's result depends neither on what its node has run before nor on
 * addresses. */

#include "test.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "machine/machine_internal.h"
#include "machine/script.h"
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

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

static const char *eval(struct world *w, const char *script)
{
    const struct bytes args[] = {BYTES("eval"), bytes_from_string(script), BYTES("0")};
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = 3};
    return apply_request_of(w, &r);
}

static void restart(struct world *w)
{
    world_flush(w);
    world_reopen(w, CACHE_BYTES);
}

/* Garbage stays between runs, so each has other addresses. */
static void objects_as_keys_give_one_order_and_one_price(void **state)
{
    static const char *const scripts[] = {
        "local t, all = {}, {} for i = 1, 30 do all[i] = {} t[all[i]] = 1 t['k' .. i] = i end "
        "for i = 1, 30 do t[all[i]] = nil end return cjson.encode(t)",
        "local t = {} for i = 1, 2000 do local o = {} t[o] = 1 if i % 3 > 0 then t[o] = nil end "
        "end return tostring(os.clock())",
        "local t, r = {}, '' for i = 1, 30 do local f = function() end "
        "t[f], t[coroutine.create(f)] = i, -i end for k, v in pairs(t) do r = r .. v end return r",
    };
    for (size_t i = 0; i < ARRAY_COUNT(scripts); i++) {
        const char *first = eval(*state, scripts[i]);
        assert_int_equal(*first, '$');
        for (int again = 0; again < 20; again++)
            assert_string_equal(eval(*state, scripts[i]), first);
    }
}

static void objects_as_keys_come_back_as_themselves(void **state)
{
    struct world *w = *state;
    set_setting(w, "script-memory-max 1048576");
    assert_string_equal(
        eval(w, "local t, sum = {}, 0 for i = 1, 100 do t[{i}] = i end "
                "for i = 1, 50000 do local garbage = {} end "
                "for k, v in pairs(t) do sum = sum + k[1] + rawget(t, k) + t[k] t[k] = nil end "
                "return {sum, next(t) == nil, t[{}] == nil, not pcall(next, t, {})}"),
        "*4\r\n:15150\r\n:1\r\n:1\r\n:1\r\n");
    assert_string_equal(
        eval(w, "local t = {[{}] = 1} return next({[cjson.null] = 1}) == cjson.null"), ":1\r\n");
    assert_string_equal(eval(w, "return {map = {[{ok = 'a'}] = 2}}"), "*2\r\n+a\r\n:2\r\n");
    assert_string_equal(eval(w, "return next(cmsgpack.unpack(cmsgpack.pack({[{7}] = 1})))"),
                        "*1\r\n:7\r\n");
    assert_has(eval(w, "return cjson.encode({[{}] = 1})"), "Cannot serialise table: table key");
    assert_has(eval(w, "local t = {} while true do t[{}] = 1 end"), "script-memory-max");
}

/* Collects several times; where it does shows in the clock. */
#define PROBE                                                                                      \
    "local function deep(n) return n > 0 and deep(n - 1) + 1 or 0 end deep(300) "                  \
    "for i = 1, 80000 do local garbage = function() end end "                                      \
    "local clock, steps = os.clock(), 0 while os.clock() == clock do steps = steps + 1 end "       \
    "return clock .. ' ' .. steps"

#define STATEFUL                                                                                   \
    HEAD "local n, unset, words = 1, nil, ('a b c'):gmatch('%%a') "                                \
         "local t = {list = {3, 1, 2}, map = {a = 1, b = 2, c = 3, e = 4}, err = 'ERR x'} "        \
         "t.self, t.map.a = t, nil function t.bump() n = n + 1 end "                               \
         "for i = 1, 3456 do end "                                                                 \
         "redis.register_function('show', function() return cjson.encode({n, not unset, words(), " \
         "  t.list, t.map, not getmetatable(t), not t.line, os.clock()}) end) "                    \
         "redis.register_function('probe', function() " PROBE " end) "                             \
         "redis.register_function('change', function() %s end)"

static void load_stateful(struct world *w, const char *change)
{
    char library[1500];
    snprintf(library, sizeof(library), STATEFUL, change);
    load(w, library);
}

static void no_call_sees_what_another_did_to_the_library(void **state)
{
    static const char *const changes[] = {
        "n = 2",
        "unset = {}",
        "t.bump()",
        "t = nil",
        "words()",
        "t.list[1] = 9",
        "rawset(t.map, 'b', 9)",
        "table.sort(t.list)",
        "table.insert(t.list, 1)",
        "setmetatable(t, {})",
        "error(t)",
        "t.map[{}] = 1",
        "for i = 1, 99 do t.map[-i] = 1 end for i = 1, 99 do t.map[-i] = nil end",
        "coroutine.wrap(function() t.map.b = 9 end)()",
        "for i = 1, 50000 do local garbage = {} end n, t.map.b = 9, 9",
        "n = 9 while true do end",
    };
    struct world *w = *state;
    set_setting(w, "script-memory-max 1048576");
    set_setting(w, "script-instructions-max 1000000");
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        load_stateful(w, changes[i]);
        const char *fresh = run(w, "FCALL show 0");
        assert_has(fresh, "[1,true,\"a\",[3,1,2],{");
        run(w, "FCALL change 0");
        assert_string_equal(run(w, "FCALL show 0"), fresh);
        load_stateful(w, changes[i]);
        run(w, "FCALL change 0"); /* the call that keeps it */
        assert_string_equal(run(w, "FCALL show 0"), fresh);
    }
}

static void a_kept_library_is_counted_as_one_that_runs(void **state)
{
    struct world *w = *state;
    set_setting(w, "script-memory-max 1048576");
    load_stateful(w, "");
    const char *fresh = run(w, "FCALL probe 0");
    assert_int_equal(*fresh, '$');
    run(w, "FCALL show 0");
    assert_string_equal(run(w, "FCALL probe 0"), fresh);
    restart(w);
    assert_string_equal(run(w, "FCALL probe 0"), fresh);

    set_setting(w, "script-memory-max 4194304");
    load(w, LIBRARY("f", "(1)") "for i = 1, 200000 do end local text = ('x'):rep(300000)");
    assert_string_equal(run(w, "FCALL f 0"), ":1\r\n");
    set_setting(w, "script-memory-max 1048576");
    assert_has(run(w, "FCALL f 0"), "string too large");
    set_setting(w, "script-memory-max 4194304");
    assert_string_equal(run(w, "FCALL f 0"), ":1\r\n");
    set_setting(w, "script-instructions-max 100000");
    assert_has(run(w, "FCALL f 0"), "script-instructions-max");
}

static void a_top_level_runs_once_for_many_calls(void **state)
{
    struct world *w = *state;
    load(w, HEAD "local t = {} for i = 1, 5000 do t[i] = {i} end "
                 "redis.register_function('f', function() return {t[7][1]} end)");
    run(w, "FCALL f 0");
    const struct script_engine *engine = script_engine_of(w->m);
    const size_t before = script_engine_bytes(engine);
    assert_string_equal(run(w, "FCALL f 0"), "*1\r\n:7\r\n");
    assert_in_range(script_engine_bytes(engine), before, before + 5000);
    for (int i = 0; i < 12000; i++) /* through collections */
        assert_string_equal(run(w, "FCALL f 0"), "*1\r\n:7\r\n");

    load(w, HEAD "local key = {} local t = {[key] = 7} "
                 "redis.register_function('f', function() return t[key] end)");
    for (int i = 0; i < 2; i++)
        assert_string_equal(run(w, "FCALL f 0"), ":7\r\n");
}

#define NESTED(text)                                                                               \
    "local f = function() local f = function() local f = function() " text " end end end "
#define DEEP NESTED(NESTED(NESTED(NESTED(NESTED(NESTED(NESTED(NESTED(""))))))))

static void earlier_runs_do_not_move_the_collections_of_a_script(void **state)
{
    static const char *const earlier[] = {
        "return 1",
        "for _, t in ipairs({_G, redis, string, table, math, bit, os, cjson, getmetatable('')}) do "
        "pcall(function() t.a = 1 end) pcall(function() t[1] = 1 end) "
        "pcall(function() t[{}] = 1 end) end",
        "return tostring({})",
        "for i = 1, 100000 do local text = 'a' .. i end",
        NESTED(NESTED(NESTED(NESTED(NESTED(NESTED(NESTED(NESTED(DEEP)))))))),
        "return nothing is Lua",
    };
    struct world *w = *state;
    set_setting(w, "script-memory-max 1048576");
    const char *script = DEEP "if redis.call('exists', 'short') == 1 then return end " PROBE;
    const char *first = eval(w, script);
    assert_int_equal(*first, '$');
    restart(w);
    assert_string_equal(eval(w, script), first);
    run(w, "SET short 1");
    eval(w, script); /* stays compiled */
    run(w, "DEL short");
    assert_string_equal(eval(w, script), first);
    for (size_t i = 0; i < ARRAY_COUNT(earlier); i++) {
        eval(w, earlier[i]);
        if (strcmp(eval(w, script), first) != 0)
            fail_msg("after %s", earlier[i]);
    }
}

/* The functions of a level are added to a state that has run scripts, or to a new one. */
static void a_node_that_saw_the_level_rise_counts_as_one_that_starts(void **state)
{
    (void)state;
    const char *script = "local json, new = cjson.new(), getmetatable('').__index.rep('w', 9) "
                         "local kept = {rawget(_G, 'redis'), json.decode('[1]')} " PROBE;
    struct world w;
    struct buf first = {0};
    world_init(&w, CACHE_BYTES);
    world_raise_level(&w, FEATURE_LEVEL_JSON_ARRAYS - 1);
    set_setting(&w, "script-memory-max 1048576");
    for (uint32_t level = FEATURE_LEVEL_JSON_ARRAYS; level <= FEATURE_LEVEL_MAX; level++) {
        eval(&w, script);
        world_raise_level(&w, level);
    }
    buf_append_string(&first, eval(&w, script));
    assert_int_equal(*buf_data(&first), '$');
    restart(&w);
    assert_true(bytes_equal(bytes_from_string(eval(&w, script)), buf_bytes(&first)));
    buf_clear(&first);
    world_clear(&w);
}

/* Lua's table of strings grows beyond what one allocation of a script may take. */
static void strings_of_earlier_runs_take_no_memory_from_a_script(void **state)
{
    struct world *w = *state;
    set_setting(w, "script-memory-max 1048576");
    for (int i = 0; i < 30; i++)
        assert_string_equal(eval(w, "local n = redis.call('incr', 'n') "
                                    "for i = 1, 5000 do local s = n .. ' ' .. i end return 1"),
                            ":1\r\n");
    assert_int_equal(*eval(w, PROBE), '$');
}

static void inserting_far_below_the_first_index_is_paid_for(void **state)
{
    assert_has(eval(*state, "table.insert({}, -2e9, 1)"), "script-instructions-max");
    assert_has(eval(*state, "table.insert({}, 2^31, 1)"), "script-instructions-max");
    assert_string_equal(eval(*state, "local t = {7} table.insert(t, 0, 1) return t[0] + t[2]"),
                        ":8\r\n");
}

static void linear_scripts_pay_linear_prices_from_level_24_on(void **state)
{
    static const char *const scripts[] = {
        "local t = {} for i = 1, 5000 do table.insert(t, 1) end return #t",
        "local t = {} for i = 1, 5000 do table.insert(t, '7') end return #t",
        "local t, n = {}, 0 for i = 1, 5000 do t[i] = 'a' end "
        "for i = 1, 5000, 10 do n = n + #table.concat(t, '', i, i + 9) end return n",
        "local s, n, at = ('123456789,'):rep(5000), 0, 0 "
        "while at < #s do at = s:find(',', at + 1, true) n = n + 1 end return n",
    };
    (void)state;
    for (uint32_t level = 23; level <= 24; level++) {
        struct world w;
        world_init(&w, CACHE_BYTES);
        world_raise_level(&w, level);
        set_setting(&w, "script-instructions-max 1000000");
        for (size_t i = 0; i < ARRAY_COUNT(scripts); i++)
            assert_has(eval(&w, scripts[i]), level == 23 ? "script-instructions-max" : ":5000\r\n");
        world_clear(&w);
    }
}

static void what_moves_joins_or_searches_all_pays_for_all(void **state)
{
    static const char *const scripts[] = {
        "local t = {} for i = 1, 5000 do table.insert(t, 1, 1) end",
        "local t = {} for i = 1, 5000 do t[i] = '' end "
        "for i = 1, 500 do table.concat(t, '', 2) end",
        "local s = ('a'):rep(50000) for i = 1, 5000 do s:find(',', 1, true) end",
        "local s = ('a'):rep(50000) .. ',' for i = 1, 5000 do s:find(',', 1, true) end",
    };
    set_setting(*state, "script-instructions-max 1000000");
    for (size_t i = 0; i < ARRAY_COUNT(scripts); i++)
        assert_has(eval(*state, scripts[i]), "script-instructions-max");
    assert_has(eval(*state, "table.concat({'a'}, '', 1, 2e9)"), "invalid value");
    assert_string_equal(eval(*state, "return table.concat({'a'}, '', 2e9, -2e9)"), "$0\r\n\r\n");
    assert_has(eval(*state, "table.insert(redis, 1)"), "readonly");
}

static void a_range_outside_of_a_table_is_paid_for_from_level_24_on(void **state)
{
    static const char *const scripts[] = {
        "local t = {} for i = 1, 5000 do t[-i] = '' end "
        "for i = 1, 100 do table.concat(t, '', -5000, -1) end return 1",
        "local t = {} for i = 1, 5000 do t[1e6 + i] = '' end "
        "for i = 1, 100 do table.concat(t, '', 1e6 + 1, 1e6 + 5000) end return 1",
    };
    (void)state;
    for (uint32_t level = 23; level <= 24; level++) {
        struct world w;
        world_init(&w, CACHE_BYTES);
        world_raise_level(&w, level);
        set_setting(&w, "script-instructions-max 1000000");
        for (size_t i = 0; i < ARRAY_COUNT(scripts); i++)
            assert_has(eval(&w, scripts[i]), level == 23 ? ":1\r\n" : "script-instructions-max");
        assert_has(eval(&w, "return table.concat({[0] = 'a', 'b'}, '', 0)"), "$2\r\nab\r\n");
        world_clear(&w);
    }
}

/* As on a node that stores the scripts which others run. */
static void sources_that_are_only_checked_leave_no_garbage(void **state)
{
    struct world *w = *state;
    static char source[100000];
    const struct bytes args[] = {BYTES("script"), BYTES("load"), bytes_of(source, sizeof(source))};
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = 3};
    for (int is_lua = 0; is_lua < 2; is_lua++) {
        for (int i = 0; i < 200; i++) {
            memset(source, 'x', sizeof(source));
            source[snprintf(source, sizeof(source), "%s a%d", is_lua ? "local" : "no", i)] = 'x';
            assert_int_equal(*apply_request_of(w, &r), is_lua ? '$' : '-');
        }
        assert_in_range(machine_script_memory(w->m), 0, 10 << 20);
    }
}

static void large_scripts_do_not_all_stay_compiled(void **state)
{
    struct world *w = *state;
    static char source[1 << 20];
    for (int i = 0; i < 100; i++) {
        snprintf(source, sizeof(source), "return #'%*d'", 1000000, i);
        assert_string_equal(eval(w, source), ":1000000\r\n");
        assert_in_range(machine_script_memory(w->m), 0, 80 << 20);
    }
}

/* Compiled, it may take twenty times its size, on every node. */
static void a_source_that_is_too_large_is_not_compiled(void **state)
{
    static char command[9 << 20];
    snprintf(command, sizeof(command), "EVAL %0*d 0", (8 << 20) + 1, 0); /* and no Lua */
    assert_string_equal(read_now(*state, command), "-ERR a script may have 8 MiB, not more\r\n");
}

/* Each coroutine may nest 200 calls from C, and those of gsub have the largest frames. */
static void nested_coroutines_of_nested_calls_have_stack(void **state)
{
#define DIVE(coroutines)                                                                           \
    "local function dive(calls, left) "                                                            \
    "  if calls > 0 then return (('x'):gsub('x', function() return dive(calls - 1, left) end)) "   \
    "  elseif left > 0 then return coroutine.wrap(dive)(190, left - 1) end "                       \
    "  return redis.call('incr', 'n') end "                                                        \
    "return dive(190, " coroutines ")"
    assert_string_equal(eval(*state, DIVE("64")), "$1\r\n1\r\n");
    assert_has(eval(*state, DIVE("65")), "too many coroutines");
    assert_string_equal(eval(*state, DIVE("8")), "$1\r\n2\r\n");
}

/* Of so long a string Lua hashes the last byte, and then each 19th or 23rd. */
#define RECORDS(tail)                                                                              \
    "local t, head = {}, ('a'):rep(600) "                                                          \
    "local function record(i) local id = 100000 + i return head .. " tail " end "                  \
    "for i = 1, 30000 do t[i] = record(i) end "                                                    \
    "for i = 1, 30000 do assert(t[i] == record(i) and t[i] ~= t[i - 1]) end return 1"

static uint64_t processor_us_of(struct world *w, const char *script)
{
    const uint64_t before = clock_thread_us();
    assert_string_equal(eval(w, script), ":1\r\n");
    return clock_thread_us() - before;
}

static void long_strings_that_differ_little_take_no_longer(void **state)
{
    const uint64_t unlike = processor_us_of(*state, RECORDS("(id .. '-'):rep(19)"));
    assert_in_range(processor_us_of(*state, RECORDS("id .. '}'")), 0, 10 * unlike);
}

/* Lua compares strings by address, while its table of them grows and shrinks. */
static void equal_long_strings_are_one(void **state)
{
    set_setting(*state, "script-memory-max 2097152");
    for (int again = 0; again < 3; again++)
        assert_string_equal(
            eval(*state, "local t = {} for size = 1, 99 do t[('x'):rep(size)] = size end "
                         "for size = 16383, 16385 do t[('x'):rep(size)] = size end "
                         "for round = 1, 40 do "
                         "  local more = {} "
                         "  for i = 1, round % 4 * 3000 do more[i] = ('y'):rep(i % 50) .. i end "
                         "  for i = 1, #more do assert(more[i] == ('y'):rep(i % 50) .. i) end "
                         "  for text, size in pairs(t) do assert(text == ('x'):rep(size)) end "
                         "end return 1"),
            ":1\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_transaction_that_is_taken_back_leaves_no_library),
        TEST(objects_as_keys_give_one_order_and_one_price),
        TEST(objects_as_keys_come_back_as_themselves),
        TEST(no_call_sees_what_another_did_to_the_library),
        TEST(a_kept_library_is_counted_as_one_that_runs),
        TEST(a_top_level_runs_once_for_many_calls),
        TEST(earlier_runs_do_not_move_the_collections_of_a_script),
        cmocka_unit_test(a_node_that_saw_the_level_rise_counts_as_one_that_starts),
        TEST(strings_of_earlier_runs_take_no_memory_from_a_script),
        TEST(inserting_far_below_the_first_index_is_paid_for),
        cmocka_unit_test(linear_scripts_pay_linear_prices_from_level_24_on),
        cmocka_unit_test(a_range_outside_of_a_table_is_paid_for_from_level_24_on),
        TEST(what_moves_joins_or_searches_all_pays_for_all),
        TEST(sources_that_are_only_checked_leave_no_garbage),
        TEST(large_scripts_do_not_all_stay_compiled),
        TEST(a_source_that_is_too_large_is_not_compiled),
        TEST(nested_coroutines_of_nested_calls_have_stack),
        TEST(long_strings_that_differ_little_take_no_longer),
        TEST(equal_long_strings_are_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
