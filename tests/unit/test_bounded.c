/* test_bounded.c -- requests that make much of little end with an error and leave nothing, on the
 * node that has the client and on those that have none. */

#include "config.h" /* memmem */

#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "command/list.h"
#include "command/room.h"
#include "machine_world.h"

#define CACHE_BYTES ((size_t)8 << 20)
#define ROOM "1048576" /* the smallest apply-bytes-max */
#define REFUSAL "-ERR the request was not executed: it makes more than apply-bytes-max"

/* Two nodes that apply the same: one has all clients, the other none. */
struct pair {
    struct world here, there;
};

static void both(struct pair *p, const char *text)
{
    run(&p->here, text);
    run(&p->there, text);
}

static void set_setting(struct world *w, const char *name, const char *value)
{
    const struct bytes args[] = {bytes_from_string(name), bytes_from_string(value)};
    const struct request r = {.kind = REQ_SETTING, .args = args, .arg_count = 2};
    apply_request_of(w, &r);
}

/* 64 elements of 32 KiB in each of list, set, hash, zset and stream; strings of 1.2 MB. */
static void fill(struct world *w)
{
    char *text = xmalloc(40000);
    for (int i = 0; i < 64; i++) {
        char name[16];
        snprintf(name, sizeof(name), "%02d", i);
        memset(text, 'x', 32768);
        text[32768] = '\0';
        memcpy(text, name, 2);
        const struct bytes value = bytes_from_string(text), number = bytes_from_string(name);
        const struct bytes adds[][5] = {
            {BYTES("rpush"), BYTES("list"), value},
            {BYTES("sadd"), BYTES("set"), value},
            {BYTES("hset"), BYTES("hash"), number, value},
            {BYTES("zadd"), BYTES("zset"), number, value},
            {BYTES("xadd"), BYTES("stream"), BYTES("*"), BYTES("f"), value},
        };
        static const uint32_t counts[] = {3, 3, 4, 4, 5};
        for (size_t n = 0; n < ARRAY_COUNT(adds); n++) {
            const struct request r = {.kind = REQ_COMMAND, .args = adds[n], .arg_count = counts[n]};
            apply_request_of(w, &r);
        }
    }
    free(text);
    run(w, "SETRANGE big 1200000 x");
    run(w, "SETRANGE big1 300000 x");
    run(w, "RPUSH numbers 1 1 1 1 1 1 1 1");
    run(w, "XGROUP CREATE stream g 0");
    run(w, "GEOADD geo 1 1 here");
}

static void pair_init(struct pair *p, uint32_t level)
{
    struct world *worlds[] = {&p->here, &p->there};
    for (size_t i = 0; i < ARRAY_COUNT(worlds); i++) {
        world_init(worlds[i], CACHE_BYTES);
        worlds[i]->deaf = i == 1;
        world_raise_level(worlds[i], level);
        fill(worlds[i]);
        if (level >= FEATURE_LEVEL_ROOM)
            set_setting(worlds[i], "apply-bytes-max", ROOM);
    }
}

static void pair_clear(struct pair *p)
{
    world_clear(&p->here);
    world_clear(&p->there);
}

static void assert_same(struct pair *p, const char *what)
{
    if (keyspace_digest(p->here.k) != keyspace_digest(p->there.k))
        fail_msg("%s: the nodes differ", what);
}

/* One command alone. */
static const char *const commands[] = {
    "SORT numbers BY nosort GET big* STORE to", "SORT list BY nosort STORE to",
    "SORT set ALPHA STORE to", "SUNIONSTORE to set", "SDIFFSTORE to set none",
    "SINTERSTORE to set set", "ZUNIONSTORE to 1 zset", "ZINTERSTORE to 1 zset",
    "ZDIFFSTORE to 1 zset", "ZRANGESTORE to zset 0 -1", "COPY list to", "COPY hash to",
    "COPY stream to", "BITOP NOT to big", "LPOP list 60", "RPOP list 64",
    "LMPOP 1 list LEFT COUNT 60",
    "SPOP set 60", "SPOP set 64", "ZPOPMIN zset 60", "ZPOPMAX zset 60", "ZMPOP 1 zset MIN COUNT 60",
    "XREADGROUP GROUP g c STREAMS stream >", "DEBUG POPULATE 100000 key", "LTRIM list 0 30",
    "BLMPOP 0 1 list LEFT COUNT 60", "BZMPOP 0 1 zset MAX COUNT 60",
};

static void commands_over_their_room_leave_nothing(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM);
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        const uint64_t digest = keyspace_digest(p.here.k);
        buf_reset(&p.here.events);
        const char *reply = run(&p.here, commands[i]);
        run(&p.there, commands[i]);
        if (strncmp(reply, REFUSAL, strlen(REFUSAL)) != 0)
            fail_msg("%s: %.100s", commands[i], reply);
        if (keyspace_digest(p.here.k) != digest)
            fail_msg("%s has changed something", commands[i]);
        assert_int_equal(p.here.events.size, 0);
        assert_same(&p, commands[i]);
    }
    pair_clear(&p);
}

static const char *restore_list_by(struct world *w, const char *command)
{
    char *end;
    const size_t size = strtoul(read_now(w, "DUMP list") + 1, &end, 10);
    const struct bytes args[] = {bytes_from_string(command), BYTES("to"), BYTES("0"),
                                 bytes_of(end + 2, size), BYTES("REPLACE")};
    const struct request r = {.kind = REQ_COMMAND, .args = args, .arg_count = ARRAY_COUNT(args)};
    return apply_request_of(w, &r);
}

static void a_payload_that_unpacks_to_much_is_refused_by_either_name(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 20);
    assert_non_null(strstr(restore_list_by(&p.here, "RESTORE"), REFUSAL));
    assert_string_equal(restore_list_by(&p.here, "RESTORE-ASKING"), "+OK\r\n");
    world_raise_level(&p.here, 21);
    assert_non_null(strstr(restore_list_by(&p.here, "RESTORE-ASKING"), REFUSAL));
    pair_clear(&p);
}

/* What a transaction has done before goes with it; what it reads counts as well. */
static const char *const in_exec[] = {
    "GET big", "MGET big1 big1 big1 big1", "LRANGE list 0 -1", "SMEMBERS set", "HGETALL hash",
    "HVALS hash", "ZRANGE zset 0 -1 WITHSCORES", "XRANGE stream - +", "XREVRANGE stream + -",
    "SUNION set set", "SINTER set set", "SDIFF set none", "ZUNION 1 zset WITHSCORES",
    "ZINTER 1 zset",
    "SRANDMEMBER set -1000", "HRANDFIELD hash -1000 WITHVALUES", "ZRANDMEMBER zset 60 WITHSCORES",
    "SORT numbers BY nosort GET big*", "SORT_RO list BY nosort", "DUMP list",
    "SSCAN set 0 COUNT 100",
    "HSCAN hash 0 COUNT 100", "ZSCAN zset 0 COUNT 100", "SUNIONSTORE to set", "GETSET big x",
    "GETDEL big", "SET big x GET", "GETEX big PERSIST", "GETRANGE big 0 -1", "LPOP list 60",
    "EVAL return(redis.call('get','big')) 0", "LCS big1 numbers0",
};

static void transactions_over_their_room_leave_nothing(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM);
    both(&p, "SET numbers0 0123456789");
    for (int protocol = 2; protocol <= 3; protocol++)
        for (size_t i = 0; i < ARRAY_COUNT(in_exec); i++) {
            const uint64_t digest = keyspace_digest(p.here.k);
            const char *const queued[] = {"SET x y", "PUBLISH c m", in_exec[i], NULL};
            p.here.protocol = protocol;
            const struct request exec = exec_words(&p.here, NULL, 0, queued);
            const char *reply = apply_request_of(&p.here, &exec);
            apply_request_of(&p.there, &exec);
            const bool is_script = strncmp(in_exec[i], "EVAL", 4) == 0;
            if (is_script) /* it alone was too much: the others stay */
                assert_non_null(strstr(reply, REFUSAL));
            else if (strncmp(reply, REFUSAL, strlen(REFUSAL)) != 0)
                fail_msg("%s: %.100s", in_exec[i], reply);
            assert_int_equal(keyspace_digest(p.here.k) == digest, !is_script);
            const struct buf *events = &p.here.events;
            assert_int_equal(memmem(events->memory, events->size, "publish c m", 11) != NULL,
                             is_script);
            buf_reset(&p.here.events);
            assert_same(&p, in_exec[i]);
            both(&p, "DEL x");
            buf_reset(&p.here.events);
        }
    pair_clear(&p);
}

static void what_fits_is_done_and_told_in_order(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM);
    static const char *const queued[] = {"SET a 1", "PUBLISH c m", "COPY a b",
                                         "EVAL redis.call('set','s',1) 0", "DEL a", NULL};
    const struct request exec = exec_words(&p.here, NULL, 0, queued);
    buf_reset(&p.here.events);
    assert_string_equal(apply_request_of(&p.here, &exec),
                        "*5\r\n+OK\r\n:3\r\n:1\r\n$-1\r\n:1\r\n");
    apply_request_of(&p.there, &exec);
    buf_append_u8(&p.here.events, '\0');
    const char *events = (const char *)buf_data(&p.here.events);
    const char *const want[] = {"set a|", "publish c m|", "copy_to b|", "set s|", "del a|"};
    for (size_t i = 0; i < ARRAY_COUNT(want); i++) {
        events = strstr(events, want[i]);
        if (events == NULL)
            fail_msg("%s is not where it belongs: %s", want[i], buf_data(&p.here.events));
    }
    assert_same(&p, "EXEC");
    pair_clear(&p);
}

/* Two fields of 480,000 bytes take the place of others: 1.9 MB as they were and as they are. */
static void what_a_request_brings_is_no_charge(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM);
    const size_t size = 480000;
    uint8_t *value = xcalloc(1, size);
    struct buf encoded[2] = {{0}}, watches = {0};
    exec_encode_watches(&watches, NULL, 0);
    for (int i = 0; i < 2; i++) {
        const struct bytes hset[] = {BYTES("hset"), BYTES("h"), i == 0 ? BYTES("a") : BYTES("b"),
                                     bytes_of(value, size)};
        const struct request command = {.kind = REQ_COMMAND, .args = hset, .arg_count = 4};
        exec_encode_command(&encoded[i], &command);
        apply_request_of(&p.here, &command);
        apply_request_of(&p.there, &command);
    }
    const struct bytes args[] = {buf_bytes(&watches), buf_bytes(&encoded[0]),
                                 buf_bytes(&encoded[1])};
    const struct request exec = {.kind = REQ_EXEC, .args = args, .arg_count = 3};
    assert_string_equal(apply_request_of(&p.here, &exec), "*2\r\n:0\r\n:0\r\n");
    apply_request_of(&p.there, &exec);
    assert_same(&p, "HSET");
    buf_clear(&encoded[0]);
    buf_clear(&encoded[1]);
    buf_clear(&watches);
    free(value);
    pair_clear(&p);
}

/* No flush comes between the requests of an entry. */
static void requests_of_an_entry_share_its_room(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM);
    both(&p, "SET small x");
    buf_reset(&p.here.replies);
    struct maker maker = {0};
    char text[8][32];
    for (int i = 0; i < 8; i++) {
        snprintf(text[i], sizeof(text[i]), i == 7 ? "COPY small c%d" : "LPOP list 9", i);
        const struct request r = words(&p.here, text[i]);
        maker_add(&maker, &r);
    }
    maker_apply(&p.here, &maker, (struct name){WORLD_SELF, WORLD_BOOT, p.here.next_batch++});
    buf_append_u8(&p.here.replies, '\0');
    const char *all = (const char *)buf_data(&p.here.replies);
    size_t refused = 0;
    for (const char *at = all; (at = strstr(at, REFUSAL)) != NULL; at++)
        refused++;
    assert_in_range(refused, 4, 6);
    buf_reset(&p.here.replies);
    assert_string_equal(read_now(&p.here, "EXISTS c7"), ":1\r\n");
    pair_clear(&p);
}

/* As builds that know no room. */
static void below_level_4_nothing_is_refused(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM - 1);
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        const char *reply = run(&p.here, commands[i]);
        run(&p.there, commands[i]);
        if (reply[0] == '-')
            fail_msg("%s: %.100s", commands[i], reply);
        assert_same(&p, commands[i]);
    }
    pair_clear(&p);
}

/* Reads count too, whether they change something or not: the reply is a string of Lua's. */
static void scripts_read_no_more_than_fits(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ROOM);
    static const char *const scripts[] = {
        "return #redis.call('mget','big1','big1','big1','big1')",
        "redis.call('set','x','y') return #redis.call('mget','big1','big1','big1','big1')",
        "redis.call('set','x','y') redis.pcall('copy','list','to') return 1",
        "redis.call('set','x','y') return redis.call('lrange','list',0,-1)",
    };
    for (size_t i = 0; i < ARRAY_COUNT(scripts); i++) {
        const struct bytes args[] = {BYTES("EVAL"), bytes_from_string(scripts[i]), BYTES("0")};
        const struct request eval = {.kind = REQ_COMMAND, .args = args, .arg_count = 3};
        const char *reply = apply_request_of(&p.here, &eval);
        apply_request_of(&p.there, &eval);
        if (strncmp(reply, REFUSAL, strlen(REFUSAL)) != 0)
            fail_msg("%s: %.100s", scripts[i], reply);
        assert_string_equal(read_now(&p.here, "EXISTS x to"), ":0\r\n");
        assert_same(&p, scripts[i]);
    }
    pair_clear(&p);
}

/* In plain reads, which only the node of the client runs. */
static void a_reply_that_its_client_may_not_leave_unsent_is_not_made(void **state)
{
    (void)state;
    static const char *const reads[] = {
        "GET big", "MGET big1 big1 big1 big1", "LRANGE list 0 -1", "SMEMBERS set", "HGETALL hash",
        "HVALS hash", "ZRANGE zset 0 -1 WITHSCORES", "XRANGE stream - +", "SUNION set set",
        "SDIFF set none", "ZINTER 1 zset", "SRANDMEMBER set -100000", "HRANDFIELD hash -100000",
        "SORT_RO list BY nosort", "GETRANGE big 0 -1", "XREAD STREAMS stream 0",
    };
    struct world w;
    world_init(&w, CACHE_BYTES);
    fill(&w);
    buf_clear(&w.replies);
    w.reply_size_max = 400000;
    const char *want = "-ERR the reply would leave more than 400000 bytes unsent";
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        const char *reply = read_now(&w, reads[i]);
        if (strncmp(reply, want, strlen(want)) != 0)
            fail_msg("%s: %.100s", reads[i], reply);
        if (w.replies.capacity > 4 * w.reply_size_max)
            fail_msg("%s has taken %zu bytes", reads[i], w.replies.capacity);
    }
    assert_int_equal(read_now(&w, "GET big1")[0], '$');
    run(&w, "LPOP list 64"); /* what apply replies decides what it does, everywhere alike */
    assert_true(w.reply_size > 2000000);
    world_clear(&w);
}

/* The origin's reply. */
static const char *both_exec(struct pair *p, const char *const *texts)
{
    const struct request exec = exec_words(&p->here, NULL, 0, texts);
    apply_request_of(&p->there, &exec);
    const char *reply = apply_request_of(&p->here, &exec);
    assert_same(p, texts[0]);
    assert_int_equal(machine_made_bytes(p->here.m), machine_made_bytes(p->there.m));
    return reply;
}

static const char *run_script(struct world *w, const char *script)
{
    const struct bytes args[] = {BYTES("EVAL"), bytes_from_string(script), BYTES("0")};
    const struct request eval = {.kind = REQ_COMMAND, .args = args, .arg_count = 3};
    return apply_request_of(w, &eval);
}

/* Keys of 20000 elements, of which about a tenth fit. */
static void fill_long(struct pair *p)
{
    static const char *const adds[] = {
        "redis.call('rpush','l',v)",     "redis.call('sadd','e',v)",
        "redis.call('zadd','z',i,v)",    "redis.call('xadd','s','*','f',v)",
        "redis.call('arinsert','a',v)",  "redis.call('rpush','same',string.rep('x',300))",
    };
    char script[200];
    set_setting(&p->here, "apply-bytes-max", "256mb");
    for (size_t i = 0; i < ARRAY_COUNT(adds); i++) {
        snprintf(script, sizeof(script),
                 "for i=1,20000 do local v=i..string.rep('x',300) %s end", adds[i]);
        assert_string_equal(run_script(&p->here, script), "$-1\r\n");
    }
    run(&p->here, "XGROUP CREATE s new 0");
    run(&p->here, "XGROUP CREATE s old 0");
    run(&p->here, "XREADGROUP GROUP old c CLAIM 0 STREAMS s >");
    set_setting(&p->here, "apply-bytes-max", ROOM);
}

static uint64_t touched_in_vain(struct world *w, const char *text)
{
    const uint64_t digest = keyspace_digest(w->k), before = keyspace_touched(w->k);
    const char *reply = run(w, text);
    if (strncmp(reply, REFUSAL, strlen(REFUSAL)) != 0)
        fail_msg("%.60s: %.100s", text, reply);
    if (strncmp(text, "EVAL", 4) != 0) /* its text stays */
        assert_int_equal(keyspace_digest(w->k), digest);
    return keyspace_touched(w->k) - before;
}

static void work_ends_with_the_room(void **state)
{
    (void)state;
    char remove[400] = "LREM same 0 ";
    memset(remove + strlen(remove), 'x', 300);
    const char *const texts[] = {
        "XREADGROUP GROUP new c STREAMS s >", "XREADGROUP GROUP old c STREAMS s 0",
        "XREADGROUP GROUP old d CLAIM 0 STREAMS s >", "XAUTOCLAIM s old d 0 - COUNT 99999",
        "LPOP l 19999", "RPOP l 20000", "ZPOPMIN z 19999", "ZPOPMAX z 20000", "SPOP e 19999",
        "LMOVEM l to LEFT LEFT COUNT 19999 BULK", "LMOVEM l l LEFT RIGHT COUNT 20000 OBO",
        "SORT l ALPHA LIMIT 0 1 STORE to", "SORT e ALPHA LIMIT 0 1 STORE to",
        "SORT z ALPHA LIMIT 0 1 STORE to", "ARRING a 19999 v", "ARDELRANGE a 1 19999", remove,
        "EVAL redis.call('del','x')redis.call('lrange','l',0,-1) 0",
        "EVAL redis.call('del','x')redis.call('zrange','z',0,-1) 0",
        "EVAL redis.call('del','x')redis.call('xrange','s','-','+') 0",
    };
    struct pair older, newer;
    pair_init(&older, ROOM_LEVEL_STOPS - 1);
    pair_init(&newer, ROOM_LEVEL_STOPS);
    fill_long(&older);
    fill_long(&newer);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        const uint64_t all = touched_in_vain(&older.here, texts[i]);
        const uint64_t part = touched_in_vain(&newer.here, texts[i]);
        if (part > all / 3)
            fail_msg("%.60s: %d of %d rows", texts[i], (int)part, (int)all);
    }
    pair_clear(&older);
    pair_clear(&newer);
}

/* Jobs come and are acknowledged behind 2 MB of others that stay. */
static void a_list_larger_than_the_room_keeps_its_holes(void **state)
{
    (void)state;
    struct pair p;
    struct world *w = &p.here;
    pair_init(&p, LIST_LEVEL_HOLES);
    run(w, "RPUSH list job");
    for (int i = 0; i < 100; i++)
        assert_string_equal(run_script(w, "for i=1,400 do redis.call('rpush','list','job') "
                                          "redis.call('lrem','list',1,'job') end"), "$-1\r\n");
    assert_string_equal(run(w, "LINDEX list 64"), "$3\r\njob\r\n");
    const uint64_t before = keyspace_touched(w->k);
    assert_string_equal(run(w, "RPOP list"), "$3\r\njob\r\n");
    assert_in_range(keyspace_touched(w->k) - before, 1, 500); /* of 2500 fences */
    assert_string_equal(run(w, "LLEN list"), ":64\r\n");
    pair_clear(&p);
}

/* The second waiter, which asks for little, is served whatever becomes of the first. */
static void who_has_waited_has_a_room_too(void **state)
{
    (void)state;
    static const char *const cases[][4] = {
        {"BLMPOP 0 1 k LEFT COUNT 60", "BLPOP k 0", "RENAME list k", "LLEN k"},
        {"BZMPOP 0 1 k MIN COUNT 60", "BZPOPMIN k 0", "RENAME zset k", "ZCARD k"},
        {"BLMOVEM k to LEFT LEFT 0 COUNT 60 BULK", "BLPOP k 0", "RENAME list k", "LLEN k"},
        {"XREADGROUP GROUP g c BLOCK 0 STREAMS k >",
         "XREADGROUP GROUP g d COUNT 1 BLOCK 0 STREAMS k >", "RENAME stream k", NULL},
    };
    for (size_t i = 0; i < 2 * ARRAY_COUNT(cases); i++) {
        const char *const *texts = cases[i / 2];
        const bool is_bounded = i % 2 == 1;
        struct pair p;
        pair_init(&p, FEATURE_LEVEL_WAITERS_BOUNDED - !is_bounded);
        if (texts[3] == NULL)
            both(&p, "XGROUP CREATE k g 0 MKSTREAM");
        for (size_t n = 0; n < 3; n++)
            both(&p, texts[n]);
        const char *served = take_served(&p.here);
        assert_int_equal(strstr(served, "0:" REFUSAL) == served, is_bounded);
        assert_true(!is_bounded || strstr(served, "|1:*") != NULL);
        if (texts[3] != NULL)
            assert_string_equal(read_now(&p.here, texts[3]), is_bounded ? ":63\r\n" : ":3\r\n");
        assert_same(&p, texts[0]);
        assert_int_equal(machine_made_bytes(p.here.m), machine_made_bytes(p.there.m));
        pair_clear(&p);
    }
}

static void a_crowd_of_waiters_is_refused_for_little_more_than_one(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_WAITERS_BOUNDED);
    for (int i = 0; i < 100; i++)
        run(&p.here, "BZMPOP 0 1 k MIN COUNT 60");
    const uint64_t one = touched_in_vain(&p.here, "ZMPOP 1 zset MIN COUNT 60");
    const uint64_t before = keyspace_touched(p.here.k);
    run(&p.here, "RENAME zset k");
    assert_non_null(strstr(take_served(&p.here), "|99:" REFUSAL));
    assert_in_range(keyspace_touched(p.here.k) - before, one, 40 * one);
    pair_clear(&p);
}

static void from_level_19_on_only_the_origin_reads_large_keys(void **state)
{
    (void)state;
    static const char *const reads[] = {
        "LRANGE list 0 -1", "SMEMBERS set", "HGETALL hash", "ZUNION 1 zset", "XRANGE stream - +",
        "GET big", "MGET big1 none big1", "DUMP list", "KEYS *", "SSCAN set 0"};
    struct pair older, newer;
    pair_init(&older, FEATURE_LEVEL_ORIGIN_READS - 1);
    pair_init(&newer, FEATURE_LEVEL_ORIGIN_READS);
    struct world *worlds[] = {&older.here, &older.there, &newer.here, &newer.there};
    for (size_t i = 0; i < ARRAY_COUNT(worlds); i++)
        set_setting(worlds[i], "apply-bytes-max", "64mb");
    for (size_t i = 0; i < ARRAY_COUNT(reads); i++) {
        const char *const texts[] = {reads[i], "SELECT 0", NULL};
        const uint64_t older_made = machine_made_bytes(older.there.m);
        const uint64_t made = machine_made_bytes(newer.there.m);
        const uint64_t touched = keyspace_touched(newer.there.k);
        const char *want = both_exec(&older, texts), *got = both_exec(&newer, texts);
        assert_int_equal(newer.here.reply_size, older.here.reply_size);
        assert_memory_equal(got, want, older.here.reply_size);
        assert_true(machine_made_bytes(older.there.m) > older_made);
        assert_int_equal(machine_made_bytes(newer.there.m), made);
        assert_int_equal(keyspace_touched(newer.there.k), touched);
    }
    pair_clear(&older);
    pair_clear(&newer);
}

static void what_the_origin_reads_is_bounded_and_changes_nothing(void **state)
{
    (void)state;
    const char *const get = "GET big1";
    struct pair p;
    pair_init(&p, FEATURE_LEVEL_ORIGIN_READS);
    const char *reply = both_exec(&p, (const char *[]){get, get, get, get, get, "DEL big1", NULL});
    assert_memory_equal(reply, REFUSAL, strlen(REFUSAL));
    both(&p, "SETRANGE half 600000 x");
    reply = both_exec(&p, (const char *[]){"GET half", "DEL half", NULL});
    assert_memory_equal(reply, REFUSAL, strlen(REFUSAL));

    p.here.reply_size_max = 20;
    both_exec(&p, (const char *[]){get, NULL});
    assert_true(p.here.reply_size > 300000);
    reply = both_exec(&p, (const char *[]){"KEYS *", "LPOP numbers 2", NULL});
    assert_non_null(strstr(reply, "*2\r\n-ERR the reply would leave"));
    assert_non_null(strstr(reply, "\r\n*2\r\n$1\r\n1\r\n$1\r\n1\r\n"));

    both(&p, "PEXPIRE big1 1000");
    p.here.clock_ms = p.there.clock_ms += 2000;
    assert_string_equal(both_exec(&p, (const char *[]){get, NULL}), "*1\r\n$-1\r\n");
    assert_non_null(memmem(buf_data(&p.there.events), p.there.events.size, "expired big1", 12));
    pair_clear(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_over_their_room_leave_nothing),
        cmocka_unit_test(transactions_over_their_room_leave_nothing),
        cmocka_unit_test(what_fits_is_done_and_told_in_order),
        cmocka_unit_test(what_a_request_brings_is_no_charge),
        cmocka_unit_test(requests_of_an_entry_share_its_room),
        cmocka_unit_test(below_level_4_nothing_is_refused),
        cmocka_unit_test(work_ends_with_the_room),
        cmocka_unit_test(who_has_waited_has_a_room_too),
        cmocka_unit_test(a_crowd_of_waiters_is_refused_for_little_more_than_one),
        cmocka_unit_test(a_payload_that_unpacks_to_much_is_refused_by_either_name),
        cmocka_unit_test(a_list_larger_than_the_room_keeps_its_holes),
        cmocka_unit_test(from_level_19_on_only_the_origin_reads_large_keys),
        cmocka_unit_test(what_the_origin_reads_is_bounded_and_changes_nothing),
        cmocka_unit_test(scripts_read_no_more_than_fits),
        cmocka_unit_test(a_reply_that_its_client_may_not_leave_unsent_is_not_made),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
