/* test_acl.c -- users: rows that say what the rules came to, the table that follows the rows. */

#include "test.h"

#include <stdio.h>

#include "base/prng.h"
#include "command/acl_user.h"
#include "command/keyspec.h"
#include "command_world.h"
#include "keyspace/cache.h"
#include "keyspace/keyspace.h"

static const char *const some_rules[] = {
    "on", "off", "nopass", ">one", ">two", "<one", "resetpass", "reset", "skip-sanitize-payload",
    "sanitize-payload", "~a*", "%R~b*", "%W~b*", "~*", "%RW~*", "allkeys", "resetkeys", "&c*", "&*",
    "resetchannels", "+get", "-get", "+@all", "-@all", "+@read", "-@read", "+@write", "-@dangerous",
    "+config", "-config|set", "+config|get", "+select|0", "+select|1", "-select", "+@connection",
    "-@connection", "(+get ~x)", "(~y +@all -debug)", "(+select|3)", "clearselectors",
    "alldbs", "resetdbs", "db=1", "db=0,2,255", "(db=3 +get ~x)", "(resetdbs)",
};

static struct bytes some_rule(struct prng *p)
{
    return bytes_from_string(some_rules[prng_below(p, ARRAY_COUNT(some_rules))]);
}

static void apply_some(struct acl_user *u, struct prng *p)
{
    struct buf error = {0};
    const struct bytes rule = some_rule(p);
    acl_user_apply(u, &rule, 1, false, &error); /* one that is refused changes nothing */
    buf_clear(&error);
}

static void rows_say_what_the_rules_came_to(void **state)
{
    (void)state;
    struct prng p;
    prng_seed(&p, 1);
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    struct acl_phrases known = {0};
    for (int step = 0; step < 2000; step++) {
        struct acl_phrases fresh = {0};
        struct buf row = {0}, again = {0}, words = {0}, words_again = {0};
        apply_some(u, &p);
        acl_user_encode(u, &row);
        struct acl_user *copy = acl_user_decode(BYTES("u"), buf_bytes(&row));
        assert_non_null(copy);
        acl_user_encode(copy, &again);
        assert_true(bytes_equal(buf_bytes(&row), buf_bytes(&again)));
        acl_user_describe(u, &known, &words);
        acl_user_describe(copy, &fresh, &words_again);
        assert_true(bytes_equal(buf_bytes(&words), buf_bytes(&words_again)));
        acl_user_free(u);
        u = copy; /* as apply does: the next rules go on from the row */
        buf_clear(&row);
        buf_clear(&again);
        buf_clear(&words);
        buf_clear(&words_again);
        acl_phrases_clear(&fresh);
    }
    acl_phrases_clear(&known);
    acl_user_free(u);
}

/* To put a set of commands into words takes long: users of one role share them. */
static void users_who_may_do_the_same_are_put_into_words_once(void **state)
{
    (void)state;
    const struct bytes admin[] = {BYTES("+@all"), BYTES("-@dangerous")}, reader[] = {BYTES("+get")};
    struct acl_user *a = acl_user_new(BYTES("a"), false), *r = acl_user_new(BYTES("r"), false);
    struct acl_phrases known = {0};
    struct buf words = {0}, error = {0};
    assert_true(acl_user_apply(a, admin, 2, false, &error));
    assert_true(acl_user_apply(r, reader, 1, false, &error));
    for (int i = 0; i < 100; i++)
        acl_user_describe(i % 2 == 0 ? a : r, &known, &words);
    assert_int_equal(known.count, 2);
    acl_phrases_clear(&known);
    buf_clear(&words);
    acl_user_free(a);
    acl_user_free(r);
}

/* However often rules are changed: one of each command, category and first argument. */
static void a_row_does_not_grow_with_changes(void **state)
{
    (void)state;
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    struct buf error = {0}, row = {0};
    for (int i = 0; i < 1000; i++) {
        const struct bytes rules[] = {BYTES("+get"), BYTES("-get"), BYTES("+@read"),
                                      BYTES("-@read"), BYTES("+select|0"), BYTES("-@connection"),
                                      BYTES("+config|get"), BYTES("-config")};
        assert_true(acl_user_apply(u, rules, ARRAY_COUNT(rules), false, &error));
    }
    acl_user_encode(u, &row);
    assert_true(row.size < 100);
    buf_clear(&row);
    acl_user_free(u);
}

static void a_row_of_any_bytes_is_survived(void **state)
{
    (void)state;
    struct prng p;
    prng_seed(&p, 2);
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    for (int step = 0; step < 20000; step++) {
        struct buf row = {0};
        if (step % 50 == 0)
            apply_some(u, &p);
        acl_user_encode(u, &row);
        buf_data(&row)[prng_below(&p, row.size)] ^= (uint8_t)(1u << prng_below(&p, 8));
        buf_truncate(&row, 1 + prng_below(&p, row.size));
        acl_user_free(acl_user_decode(BYTES("u"), buf_bytes(&row)));
        buf_clear(&row);
    }
    acl_user_free(u);
}

static bool may_at(uint32_t level, struct world *w, const struct acl_user *u, const char *line,
                   struct acl_denial *denial)
{
    struct bytes args[WORLD_ARGS_MAX];
    const uint32_t count = world_split(line, &w->arena, args);
    const struct exec x = {.command = command_find(args, count, NULL), .args = args,
                           .arg_count = count, .arena = &w->arena, .level = level};
    return acl_check(u, &x, denial);
}

static bool may(struct world *w, const struct acl_user *u, const char *line,
                struct acl_denial *denial)
{
    return may_at(KEYSPEC_LEVEL_KEYWORDS, w, u, line, denial);
}

static void keys_are_asked_for_what_the_command_does_to_them(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        enum acl_verdict verdict;
        uint32_t position;
    } asked[] = {
        {"get r1", ACL_ALLOWED, 0},         {"get w1", ACL_NO_KEY, 1},
        {"set w1 x", ACL_ALLOWED, 0},       {"set w1 x get", ACL_NO_KEY, 1},
        {"copy r1 w1", ACL_ALLOWED, 0},     {"copy w1 r1", ACL_NO_KEY, 1},
        {"sort r1", ACL_ALLOWED, 0},        {"sort r1 store w1", ACL_ALLOWED, 0},
        {"sort r1 store r2", ACL_NO_KEY, 3}, {"getdel w1", ACL_NO_KEY, 1},
        {"zunionstore w1 2 r1 r2", ACL_ALLOWED, 0}, {"zunionstore w1 2 r1 w2", ACL_NO_KEY, 4},
        {"georadius r1 1 1 1 m store w1", ACL_ALLOWED, 0},
        {"georadius r1 1 1 1 m store r2", ACL_NO_KEY, 7},
        {"georadius r1 1 1 1 m store w1 store r2", ACL_NO_KEY, 9},
        {"georadius r1 1 1 1 m store w1 STOREDIST r2", ACL_NO_KEY, 9},
        {"georadius r1 1 1 1 m storedist w1 count 1 asc store w2", ACL_ALLOWED, 0},
        {"georadius r1 1 1 1 m store store", ACL_NO_KEY, 7},
        {"georadiusbymember r1 store 1 m store w1 store r2", ACL_NO_KEY, 8},
        {"georadiusbymember r1 m 1 m store w1 storedist r2", ACL_NO_KEY, 8},
        {"xread count 1 block 0 streams r1 r2 0 0", ACL_ALLOWED, 0},
        {"xread streams r1 w1 0 0", ACL_NO_KEY, 3},
        {"xreadgroup noack group g streams streams w1 >", ACL_NO_KEY, 6},
        {"xreadgroup noack group streams streams STREAMS r1 >", ACL_ALLOWED, 0},
        {"xreadgroup group streams c count 1 streams w1 >", ACL_NO_KEY, 7},
        {"eval x 1 r1", ACL_NO_KEY, 3},     {"eval x 0", ACL_ALLOWED, 0},
        {"bitfield r1 get u8 0", ACL_ALLOWED, 0}, {"bitfield r1 set u8 0 1", ACL_NO_KEY, 1},
        {"publish ca x", ACL_ALLOWED, 0},   {"publish x ca", ACL_NO_CHANNEL, 1},
        {"subscribe ca cb x", ACL_NO_CHANNEL, 3}, {"psubscribe c*", ACL_ALLOWED, 0},
        {"psubscribe ca", ACL_NO_CHANNEL, 1}, {"unsubscribe x", ACL_ALLOWED, 0},
        {"flushall", ACL_NO_COMMAND, 0},    {"auth x", ACL_ALLOWED, 0},
    };
    const struct bytes rules[] = {BYTES("+@all"), BYTES("-flushall"), BYTES("-auth"),
                                  BYTES("%R~r*"), BYTES("%W~w*"), BYTES("&c*")};
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    struct buf error = {0};
    struct world w;
    world_open(&w, 1 << 20);
    assert_true(acl_user_apply(u, rules, ARRAY_COUNT(rules), false, &error));
    for (size_t i = 0; i < ARRAY_COUNT(asked); i++) {
        struct acl_denial denial = {ACL_ALLOWED, 0};
        const bool allowed = may(&w, u, asked[i].line, &denial);
        if (allowed != (asked[i].verdict == ACL_ALLOWED) ||
            (!allowed && (denial.verdict != asked[i].verdict ||
                          denial.position != asked[i].position)))
            fail_msg("%s: %d at %u", asked[i].line, (int)denial.verdict, denial.position);
    }
    struct acl_denial denial;
    assert_false(may(&w, NULL, "get r1", &denial)); /* a user that is gone */
    /* Older builds find the first keyword, and apply has to do as they do. */
    assert_true(may_at(KEYSPEC_LEVEL_KEYWORDS - 1, &w, u,
                       "georadius r1 1 1 1 m store w1 store r2", &denial));
    acl_user_free(u);
    world_close(&w);
}

/* The user may use databases 1 and 2 of 16; which are selected, and what is asked there. */
static void databases_are_asked_for_by_every_command_that_has_one(void **state)
{
    (void)state;
    static const struct {
        uint32_t db;
        const char *line;
        enum acl_verdict verdict;
        uint32_t position;
    } asked[] = {
        {1, "get k", ACL_ALLOWED, 0},       {0, "get k", ACL_NO_DATABASE, 0},
        {0, "ping", ACL_ALLOWED, 0},        {0, "info", ACL_ALLOWED, 0},
        {0, "dbsize", ACL_NO_DATABASE, 0},  {0, "flushdb", ACL_NO_DATABASE, 0},
        {1, "flushdb", ACL_ALLOWED, 0},     {1, "flushall", ACL_NO_DATABASE, 0},
        {0, "select 1", ACL_ALLOWED, 0},    {1, "select 0", ACL_NO_DATABASE, 1},
        {1, "select x", ACL_ALLOWED, 0},    {1, "select 9999", ACL_NO_DATABASE, 1},
        {0, "swapdb 1 2", ACL_ALLOWED, 0},  {1, "swapdb 2 0", ACL_NO_DATABASE, 2},
        {1, "move k 2", ACL_ALLOWED, 0},    {1, "move k 0", ACL_NO_DATABASE, 2},
        {0, "move k 1", ACL_NO_DATABASE, 0}, {1, "copy a b replace db 2", ACL_ALLOWED, 0},
        {1, "copy a b replace db 0", ACL_NO_DATABASE, 5}, {0, "copy a b db 1", ACL_NO_DATABASE, 0},
        {1, "copy db db", ACL_ALLOWED, 0},  {0, "eval x 0", ACL_NO_DATABASE, 0},
        {0, "blpop k 0", ACL_NO_DATABASE, 0}, {0, "watch k", ACL_NO_DATABASE, 0},
        {0, "scan 0", ACL_NO_DATABASE, 0},  {0, "acl setuser u", ACL_ALLOWED, 0},
        {0, "ssubscribe c", ACL_ALLOWED, 0}, {0, "object help", ACL_ALLOWED, 0},
    };
    const struct bytes rules[] = {BYTES("+@all"), BYTES("~*"), BYTES("&*"), BYTES("db=2,1,2")};
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    struct buf error = {0};
    struct world w;
    world_open(&w, 1 << 20);
    assert_true(acl_user_apply(u, rules, ARRAY_COUNT(rules), false, &error));
    for (size_t i = 0; i < ARRAY_COUNT(asked); i++) {
        struct bytes args[WORLD_ARGS_MAX];
        const uint32_t count = world_split(asked[i].line, &w.arena, args);
        const struct exec x = {.command = command_find(args, count, NULL), .args = args,
                               .arg_count = count, .arena = &w.arena, .db = asked[i].db,
                               .level = ACL_LEVEL_DATABASES};
        struct acl_denial denial = {ACL_ALLOWED, 0};
        const bool allowed = acl_check(u, &x, &denial);
        if (denial.verdict != asked[i].verdict && !(allowed && asked[i].verdict == ACL_ALLOWED))
            fail_msg("%s in %u: %d", asked[i].line, asked[i].db, (int)denial.verdict);
        if (!allowed && denial.position != asked[i].position)
            fail_msg("%s in %u: at %u", asked[i].line, asked[i].db, denial.position);
    }
    acl_user_free(u);
    world_close(&w);
}

static void rules_of_databases_are_checked_and_wait_for_their_level(void **state)
{
    (void)state;
    static const char *const wrong[] = {"db=", "db=x", "db=1,", "db=,1", "db=1,,2", "db=-1",
                                        "db=256", "db=99999999999999999999", "db=-", "db=1-2"};
    static const char *const ahead[] = {"db=1", "alldbs", "resetdbs", "(db=1", "(~x alldbs)"};
    struct world w;
    char line[128];
    world_open(&w, 1 << 20);
    w.level = ACL_LEVEL_DATABASES;
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        snprintf(line, sizeof(line), "acl setuser u %s", wrong[i]);
        const struct bytes said = world_run_line(&w, line);
        assert_memory_equal(said.data, "-ERR Error in ACL SETUSER modifier '", 36);
    }
    world_run_line(&w, "acl setuser u alldbs DB=3,1 (resetdbs +get)");
    assert_true(bytes_equal(world_run_line(&w, "acl list"),
                            BYTES("*2\r\n$34\r\nuser default on nopass ~* &* +@all\r\n$73\r\n"
                                  "user u off resetchannels db=1,3 -@all (resetchannels resetdbs "
                                  "-@all +get)\r\n")));
    world_run_line(&w, "acl setuser u +@all ~* \"db= 1\"");
    assert_true(bytes_equal(world_run_line(&w, "acl dryrun u get k"),
                            BYTES("$49\r\nThis user has no permissions to access database 0\r\n")));
    assert_true(bytes_equal(world_run_line(&w, "acl dryrun u select 4"),
                            BYTES("$49\r\nThis user has no permissions to access database 4\r\n")));
    assert_non_null(strstr(arena_string(&w.arena, world_run_line(&w, "acl getuser u")),
                           "databases\r\n$4\r\ndb=1\r\n"));
    w.level = ACL_LEVEL_DATABASES - 1;
    for (size_t i = 0; i < ARRAY_COUNT(ahead); i++) {
        snprintf(line, sizeof(line), "acl setuser v %s", ahead[i]);
        world_run_line(&w, line);
        assert_null(acl_user_by_name(w.acl, BYTES("v")));
    }
    world_close(&w);
}

/* Older builds refuse the name, and ACL SETUSER has to come to the same on all nodes. */
static void a_rule_may_name_a_command_from_its_level_on(void **state)
{
    (void)state;
    static const char *const ahead[] = {
        "acl setuser u +delex", "acl setuser u +@all -DELEX", "acl setuser u (+delex ~x)",
        "acl setuser u (~x +delex)", "acl setuser u (~x &y \"+delex)\"", "acl setuser u +delex|x",
    };
    struct world w;
    world_open(&w, 1 << 20);
    for (size_t i = 0; i < ARRAY_COUNT(ahead); i++) {
        w.level = 3;
        const struct bytes refused = world_run_line(&w, ahead[i]);
        assert_memory_equal(refused.data, "-ERR Error in ACL SETUSER modifier '", 36);
        assert_null(acl_user_by_name(w.acl, BYTES("u")));
        w.level = 4;
        assert_true(bytes_equal(world_run_line(&w, ahead[i]), BYTES("+OK\r\n")));
        world_run_line(&w, "acl deluser u");
    }
    w.level = 5; /* a category that came later than others */
    assert_memory_equal(world_run_line(&w, "acl setuser u +@array").data, "-ERR Error in", 13);
    w.level = 6;
    assert_true(bytes_equal(world_run_line(&w, "acl setuser u +@array"), BYTES("+OK\r\n")));
    w.level = 3;
    assert_true(bytes_equal(world_run_line(&w, "acl setuser u >+delex ~+delex +@write"),
                            BYTES("+OK\r\n")));
    world_close(&w);
}

/* As a node that lags, or takes a snapshot: rows change, its table follows. */
static void a_table_follows_the_rows(void **state)
{
    (void)state;
    struct world w;
    world_open(&w, 1 << 20);
    struct acl *other = acl_new();
    uint32_t last = 0;
    struct prng p;
    prng_seed(&p, 3);
    for (int step = 0; step < 400; step++) {
        char line[128];
        snprintf(line, sizeof(line), prng_below(&p, 4) == 0 ? "acl deluser u%d" :
                 "acl setuser u%d on >pw +@read", (int)prng_below(&p, 12));
        world_run_line(&w, line);
        if (prng_below(&p, 3) != 0)
            continue; /* it sees several changes at once */
        acl_refresh(other, w.keyspace);
        assert_int_equal(acl_count(other), acl_count(w.acl));
        for (uint32_t i = 0; i < acl_count(other); i++) {
            const struct acl_user *u = acl_user_at(other, i), *same = acl_user_at(w.acl, i);
            assert_true(bytes_equal(u->name, same->name));
            assert_int_equal(u->id, same->id);
            assert_ptr_equal(acl_user_by_id(other, u->id), u);
            assert_ptr_equal(acl_user_by_name(other, u->name), u);
            last = MAX(last, u->id);
        }
    }
    world_run_line(&w, "acl deluser u1 u2 u3");
    world_run_line(&w, "acl setuser u1");
    assert_true(acl_user_by_name(w.acl, BYTES("u1"))->id > last); /* never one's that is gone */
    acl_free(other);
    world_close(&w);
}

static void a_password_opens_and_others_do_not(void **state)
{
    (void)state;
    const struct bytes rules[] = {BYTES("on"), BYTES(">one"), BYTES(">two")};
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    struct buf error = {0};
    assert_false(acl_user_opens(u, BYTES_NONE));
    assert_true(acl_user_apply(u, rules, ARRAY_COUNT(rules), false, &error));
    assert_true(acl_user_opens(u, BYTES("one")));
    assert_true(acl_user_opens(u, BYTES("two")));
    assert_false(acl_user_opens(u, BYTES("three")));
    assert_false(acl_user_opens(u, BYTES_NONE));
    const struct bytes off = BYTES("off");
    assert_true(acl_user_apply(u, &off, 1, false, &error));
    assert_false(acl_user_opens(u, BYTES("one")));
    acl_user_free(u);
}

static void each_of_many_patterns_and_passwords_is_kept_once(void **state)
{
    (void)state;
    enum { NAMES = 300 };
    struct acl_user *u = acl_user_new(BYTES("u"), false);
    struct buf rule = {0}, error = {0};
    bool has[3][NAMES] = {0};
    uint32_t counts[3] = {0};
    struct prng p;
    prng_seed(&p, 1);
    for (int step = 0; step < 3000; step++) {
        const int sign = (int)prng_below(&p, 4), n = (int)prng_below(&p, NAMES);
        const int list = MIN(sign, 2);
        const bool adds = sign < 3;
        buf_reset(&rule);
        buf_printf(&rule, "%c%d", "~&><"[sign], n);
        const struct bytes text = buf_bytes(&rule);
        assert_int_equal(acl_user_apply(u, &text, 1, false, &error), adds || has[list][n]);
        counts[list] = counts[list] + adds - has[list][n];
        has[list][n] = adds;
        assert_int_equal(u->selectors[0].keys.count, counts[0]);
        assert_int_equal(u->selectors[0].channels.count, counts[1]);
        assert_int_equal(u->passwords.count, counts[2]);
    }
    buf_clear(&rule);
    buf_clear(&error);
    acl_user_free(u);
}

static void more_rules_than_a_user_may_have_are_not_looked_at(void **state)
{
    (void)state;
    static struct bytes args[ACL_USER_BYTES_MAX / 4];
    struct world w;
    for (size_t i = 0; i < ARRAY_COUNT(args); i++)
        args[i] = i == 0 ? BYTES("acl") : i == 1 ? BYTES("setuser") : BYTES("+select|0");
    world_open(&w, 1 << 20);
    assert_true(bytes_has_prefix(world_run(&w, args, ARRAY_COUNT(args)), BYTES("-ERR a user may")));
    w.level = ACL_LEVEL_RULE_BYTES - 1;
    assert_true(bytes_equal(world_run(&w, args, ARRAY_COUNT(args)), BYTES("+OK\r\n")));
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_say_what_the_rules_came_to),
        cmocka_unit_test(users_who_may_do_the_same_are_put_into_words_once),
        cmocka_unit_test(a_row_does_not_grow_with_changes),
        cmocka_unit_test(a_row_of_any_bytes_is_survived),
        cmocka_unit_test(keys_are_asked_for_what_the_command_does_to_them),
        cmocka_unit_test(databases_are_asked_for_by_every_command_that_has_one),
        cmocka_unit_test(rules_of_databases_are_checked_and_wait_for_their_level),
        cmocka_unit_test(a_rule_may_name_a_command_from_its_level_on),
        cmocka_unit_test(a_table_follows_the_rows),
        cmocka_unit_test(a_password_opens_and_others_do_not),
        cmocka_unit_test(each_of_many_patterns_and_passwords_is_kept_once),
        cmocka_unit_test(more_rules_than_a_user_may_have_are_not_looked_at),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
