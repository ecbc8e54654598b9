/* test_any_state.c -- whatever commands and payloads leave of streams, arrays and hashes with
 * deadlines passes machine_verify(), breaks no CHECK later, and comes back equal from its DUMP.
 *
 * Few names, ids and indexes, so that they meet. Environment: FUZZ_SEED (the first history),
 * FUZZ_ROUNDS (how many), FUZZ_TRACE (prints each command). */

#include "test.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "machine_world.h"

#include "base/crc64.h"
#include "base/encode.h"
#include "base/prng.h"
#include "command/rdb.h"
#include "machine/verify.h"

#define ROUNDS 24
#define STEPS 400
#define LEVEL_OF_ALL 6 /* feature level that knows all the commands here */

[[gnu::nonstring]] static const uint8_t hash_key[SIPHASH_KEY_SIZE] = "sixteen bytes...";

/* --- sentences: {one|of|these}, and %x for the phrase of that letter -------------------------- */

static const char *const phrases[] = {
    ['k'] = "{a|a|a|b}",
    ['d'] = "{0|1|2|3|4|5|6|7|8|9}",
    ['c'] = "{1|1|2|3|5|100}",
    ['n'] = "{%d|%d|%d|%d|-1|1000|9223372036854775807}",
    ['t'] = "{0|0|1|500|2000|1001000|-5|70368744177663|9223372036854775807}",
    ['v'] = "{v|w|7|-1|1.5|%w}",
    ['w'] = "{x|y|%W|%W%W|%L|%L%L%L%L%L%L%L%L%L}",
    ['L'] = "%W%W%W%W%W%W%W%W",
    ['W'] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ%d",
    ['m'] = "1844674407370955161{4|5}",
    ['i'] = "{%d|%d|%d|%d|1%d|1%d|%d-%d|%d-1|{0-1|1000000|%d-%m|%m-%d|%m-%m}}",
    ['I'] = "{1 %i|2 %i %i|4 %i %i %i %i}",
    ['g'] = "{g|g|h}",
    ['u'] = "{al|bo|cy}",
    ['r'] = "{||KEEPREF|DELREF|ACKED}",
    ['T'] = "{MAXLEN %d|MINID %i|MAXLEN ~ %d {|LIMIT %d}|MINID ~ %i {|LIMIT %d}} %r",
    ['p'] = "{f %v|f %v|g %v f %v}",
    ['x'] = "{%d|%d|%d|1%d|4096|9223372036854775807|%m|18446744073709551613}",
    ['f'] = "{%d|%d|%d|%w}",
    ['F'] = "FIELDS {1 %f|2 %f %f|4 %f %f %f %f}",
    ['s'] = "{%d|%d|-0|inf|-inf|1e308|5e-324}",
    ['e'] = "{PX %t|PXAT %t|EX %d}",
};

/* An id that is given, deleted and taken back; lower ones follow. */
static const char takes_an_id_back[] =
    "EVAL local\tc=redis.call;local\ttop=c('XREVRANGE','a','+','-','COUNT',1)[1][1];"
    "c('XDEL','a',c('XADD','a','{*|1%d-*}','f',1));c('XSETID','a',top);"
    "for\ti=1,%d\tdo\tc('XADD','a',top:match('[0-9]+')..'-*','f',i)end 0";

static const char *const of_streams[] = {
    "XADD %k {|||%T} {%i|%d-*|1%d-*} %p",
    "XADD %k {%i|%d-*} %p",
    "XADD %k {%i|1%d-*} %p",
    "XADD %k {%i|{||IDMP %u %d|IDMPAUTO %u} {||%T} *} %p",
    "XADD %k {IDMP %u %d|IDMPAUTO %u|||} {%i|%i|*} %p",
    "XGROUP CREATE %k %g 0 MKSTREAM",
    "XIDMPRECORD %k %u %d %i",
    "XCFGSET %k {IDMP-DURATION %c|IDMP-MAXSIZE %c}",
    "XDEL %k %i %i %i",
    "XDELEX %k %r IDS %I",
    "XTRIM %k %T",
    "XSETID %k %i {||ENTRIESADDED %n} {||MAXDELETEDID %i}",
    takes_an_id_back,
    "XGROUP {CREATE|SETID} %k %g {0|$|%i} {||ENTRIESREAD %n}",
    "XGROUP {CREATE %k %g 0 MKSTREAM|DESTROY %k %g|{CREATE|DEL}CONSUMER %k %g %u}",
    "XREADGROUP GROUP %g %u {|COUNT %c} {||CLAIM %t} {|||NOACK} STREAMS %k {>|>|%i}",
    "XREADGROUP GROUP %g %u {|||BLOCK 0} {||CLAIM %t} STREAMS {%k >|%k %k > >}",
    "XACK %k %g %i %i",
    "XACKDEL %k %g %r IDS %I",
    "XNACK %k %g {SILENT|FAIL|FATAL} IDS %I {|RETRYCOUNT %n} {|FORCE}",
    ("XCLAIM %k %g %u {0|%t} %i %i %i {|IDLE %t|TIME %t} {|RETRYCOUNT %n} {|FORCE} {|JUSTID} "
     "{||LASTID %i}"),
    "XAUTOCLAIM %k %g %u {0|%t} {0|%i} {|COUNT %c} {|JUSTID}",
    "XPENDING %k %g {|{|IDLE %t} {-|%i} {+|%i} %c {|%u}}",
    "XINFO {STREAM %k {|FULL}|GROUPS %k|CONSUMERS %k %g}",
    "{XRANGE %k %i +|XREVRANGE %k %i -|XREAD STREAMS %k {%i|+}}",
    NULL,
};

static const char *const of_arrays[] = {
    "ARSET %k %x %v {|%v %v}",
    "ARMSET %k %x %v %x %v",
    "ARDEL %k %x %x",
    "ARDELRANGE %k %x %x {|%x %x}",
    "ARSEEK %k %x",
    "ARINSERT %k %v {|%v %v}",
    "ARRING %k %n %v {|%v %v}",
    "ARLASTITEMS %k %n {|REV}",
    "{ARSCAN %k %x %x|ARGETRANGE %k %d 1%d|ARINFO %k FULL|AROP %k %x %x {SUM|MAX|XOR|USED}}",
    NULL,
};

static const char *const of_hashes[] = {
    "HSET %k %f %v %f %v",
    "{HSETNX %k %f %v|HINCRBY %k %f 1|HINCRBYFLOAT %k %f 0.5}",
    "HSETEX %k {||FNX|FXX} {|%e|%e|KEEPTTL} FIELDS 2 %f %v %f %v",
    "{HPEXPIRE|HPEXPIREAT|HEXPIRE} %k %t {||NX|XX|GT|LT} %F",
    "HGETEX %k {%e|PERSIST} %F",
    "{HPERSIST|HGETDEL|HPTTL} %k %F",
    "HDEL %k %f %f",
    "{HGETALL %k|HRANDFIELD %k -3|HSCAN %k 0|HLEN %k}",
    NULL,
};

static const char *const of_others[] = {
    "{RPUSH|LPUSH} %k %f %f",
    "{LREM %k {0|-1} %f|LINSERT %k BEFORE %f %v|LTRIM %k %d -%c|LPOP %k %c}",
    "SADD %k %f %f %f",
    "{SREM %k %f %f|SPOP %k %c}",
    "ZADD %k %s %f %s %f",
    "{ZINCRBY %k %s %f|ZREMRANGEBYSCORE %k %s %s|ZUNIONSTORE %k 2 %k %k WEIGHTS %s %s}",
    "{SETRANGE %k {%d|4095|70000} %v|APPEND %k %w}",
    NULL,
};

static const char of_all[] = "{COPY %k %k REPLACE|RENAME %k %k|DEL %k|PEXPIRE %k 2000|PERSIST %k}";

static const char settings[] =
    "{stream-node-max-entries {1|2|3|4}|stream-node-max-bytes {0|60|4096}|newer-replies {yes|no}|"
    "hash-max-listpack-entries {0|3|512}|hash-max-listpack-value {8|64|9000}|"
    "{zset-max-listpack|set-max-listpack|set-max-intset}-entries {0|3|512}|"
    "apply-rows-max {2|8}|stream-idmp-{duration|maxsize} %c}";

/* A script that repeats a call so often that rows are deleted as spans. */
#define MANY(call) "EVAL for\ti=1,1100\tdo\tredis.pcall(" call ")end 0"

static const struct kind {
    const char *const *sentences;
    const char *many;
    const char *corpus; /* pattern of files in tests/fuzz/corpus/restore */
} streams = {of_streams, MANY("'XADD','a',{'%d-*'|'1%d-*'|'IDMP','al',i,'*'},'f',i"), "stream*"},
  arrays = {of_arrays, MANY("'ARSET','a',i*%c,i"), NULL},
  hashes = {of_hashes, MANY("'HSETEX','a','PX',i*%c,'FIELDS',1,i,i"), "hash*"},
  others = {of_others, MANY("{'RPUSH'|'SADD'|'ZADD'},'a',i,i"), "*"};

struct history {
    struct world w;
    struct prng chance;
    uint64_t seed;
    uint32_t level;
    bool traces;
};

/* Behind the '|' or '}' that ends the choice at text. */
static const char *skip_choice(const char *text)
{
    for (int depth = 0; depth > 0 || (*text != '|' && *text != '}'); text++)
        depth += (*text == '{') - (*text == '}');
    return text + 1;
}

static void expand(struct history *h, const char *text, struct buf *out)
{
    while (*text != '\0' && *text != '|' && *text != '}') {
        if (*text == '%') {
            expand(h, phrases[(uint8_t)text[1]], out);
            text += 2;
        } else if (*text == '{') {
            const char *chosen = ++text;
            for (uint64_t count = 1; text[-1] != '}'; count++, text = skip_choice(text))
                if (prng_chance(&h->chance, 1, (uint32_t)count))
                    chosen = text;
            expand(h, chosen, out);
        } else {
            buf_append_u8(out, (uint8_t)*text++);
        }
    }
}

static const char *text_of(struct history *h, const char *sentence)
{
    struct buf b = {0};
    expand(h, sentence, &b);
    const char *text = arena_string(&h->w.arena, buf_bytes(&b));
    buf_clear(&b);
    return text;
}

static const char *say(struct history *h, const char *sentence)
{
    const char *text = text_of(h, sentence);
    if (h->traces)
        fprintf(stderr, "%" PRIu64 " %s\n", h->w.clock_ms, text);
    const char *reply = run(&h->w, text);
    if (h->traces)
        fprintf(stderr, "  -> %.*s\n", (int)strcspn(reply, "\r"), reply);
    return reply;
}

static void set(struct history *h, const char *sentence)
{
    const char *text = text_of(h, sentence);
    struct request r = words(&h->w, text);
    r.kind = REQ_SETTING;
    if (h->traces)
        fprintf(stderr, "%" PRIu64 " CONFIG SET %s\n", h->w.clock_ms, text);
    const char *reply = apply_request_of(&h->w, &r);
    if (h->level == FEATURE_LEVEL_MAX)
        assert_string_equal(reply, "+OK\r\n");
}

/* Half of the time what is due stays, for the commands to meet it. */
static void pass_time(struct history *h)
{
    uint8_t limit[4];
    put_le32(limit, 3);
    const struct bytes args[] = {bytes_of(limit, sizeof(limit)), BYTES_NONE};
    const struct request r = {.kind = REQ_EXPIRE_DUE, .args = args, .arg_count = 2};
    h->w.clock_ms += prng_below(&h->chance, 1500);
    if (prng_chance(&h->chance, 1, 2))
        apply_request_of(&h->w, &r);
}

/* --- payloads --------------------------------------------------------------------------------- */

/* Of the world's arena; empty: there is no such key. */
static struct bytes dump(struct history *h, const char *sentence)
{
    const char *reply = say(h, sentence);
    if (reply[1] == '-')
        return BYTES_NONE;
    return bytes_of(strchr(reply, '\n') + 1, strtoul(reply + 1, NULL, 10));
}

/* The sentence has a word in the payload's place. */
static bool restore(struct history *h, const char *sentence, struct bytes payload)
{
    const char *text = text_of(h, sentence);
    struct request r = words(&h->w, text);
    ((struct bytes *)r.args)[3] = payload;
    if (h->traces) {
        fprintf(stderr, "%" PRIu64 " %s ", h->w.clock_ms, text);
        for (size_t i = 0; i < payload.size; i++)
            fprintf(stderr, "%02x", bytes_data(payload)[i]);
        fprintf(stderr, "\n");
    }
    return *apply_request_of(&h->w, &r) == '+';
}

/* Changes a few bytes, mostly by little, and makes the checksum right. */
static struct bytes bend(struct history *h, struct bytes payload)
{
    static const uint8_t extremes[] = {0, 0, 1, 0x3f, 0x7f, 0xff};
    uint8_t *bent = arena_alloc(&h->w.arena, payload.size);
    memcpy(bent, payload.data, payload.size);
    do {
        uint8_t *at = bent + prng_below(&h->chance, payload.size - RDB_FOOTER_SIZE);
        *at = prng_chance(&h->chance, 1, 3) ? extremes[prng_below(&h->chance, sizeof(extremes))]
                                            : (uint8_t)(*at + prng_below(&h->chance, 5) - 2);
    } while (prng_chance(&h->chance, 1, 2));
    put_le64(bent + payload.size - 8, crc64(bytes_of(bent, payload.size - 8)));
    return bytes_of(bent, payload.size);
}

/* What other servers write and this one does not: deleted entries, older forms. */
static struct bytes foreign_payload(struct history *h, const char *pattern)
{
    static uint8_t bytes[1 << 16];
    const char *root = getenv("srcdir");
    struct buf path = {0};
    glob_t found;
    buf_printf(&path, "%s/tests/fuzz/corpus/restore/%s", root == NULL ? "." : root, pattern);
    assert_int_equal(glob(arena_string(&h->w.arena, buf_bytes(&path)), 0, NULL, &found), 0);
    FILE *file = fopen(found.gl_pathv[prng_below(&h->chance, found.gl_pathc)], "rb");
    CHECK(file != NULL);
    const size_t size = fread(bytes, 1, sizeof(bytes) - RDB_FOOTER_SIZE, file);
    fclose(file);
    globfree(&found);
    buf_clear(&path);
    put_le16(bytes + size, RDB_VERSION_VALKEY);
    put_le64(bytes + size + 2, crc64(bytes_of(bytes, size + 2)));
    return bytes_of(bytes, size + RDB_FOOTER_SIZE);
}

static void restore_some(struct history *h, const struct kind *kind, bool bends)
{
    const bool is_foreign = kind->corpus != NULL && prng_chance(&h->chance, 1, 4);
    const struct bytes payload = is_foreign ? foreign_payload(h, kind->corpus) : dump(h, "DUMP %k");
    for (int tries = 0; tries < 8 && payload.size > 0; tries++)
        if (restore(h, "RESTORE %k 0 _ {REPLACE|REPLACE APPEND 0|APPEND %d|APPEND %d}",
                    bends ? bend(h, payload) : payload))
            return;
}

/* --- what must hold --------------------------------------------------------------------------- */

static void check_state(struct history *h)
{
    struct error e;
    world_flush(&h->w);
    if (machine_verify(h->w.kv, hash_key, NULL, &e) != STATUS_OK)
        fail_msg("FUZZ_SEED=%" PRIu64 ": %s", h->seed, e.text);
    set(h, "apply-rows-max 10000000");
    take_served(&h->w);
    const struct bytes payload = dump(h, "DUMP a");
    if (payload.size == 0)
        return;
    if (!restore(h, "RESTORE c 0 _ REPLACE", payload))
        fail_msg("FUZZ_SEED=%" PRIu64 ": what DUMP gave is refused", h->seed);
    say(h, "PERSIST a");
    const char *digest = say(h, "DEBUG DIGEST-VALUE a");
    const bool has_changed = *take_served(&h->w) != '\0'; /* a waiter has claimed entries since */
    if (!has_changed && strcmp(digest, say(h, "DEBUG DIGEST-VALUE c")) != 0)
        fail_msg("FUZZ_SEED=%" PRIu64 ": what DUMP gave is another value", h->seed);
}

static void live(const struct kind *kind, uint64_t seed)
{
    const char *const *sentences = kind->sentences;
    static struct history h;
    size_t count = 0;
    while (sentences[count] != NULL)
        count++;
    h.seed = seed;
    h.traces = getenv("FUZZ_TRACE") != NULL;
    prng_seed(&h.chance, seed);
    world_init(&h.w, 1 << 20);
    const bool is_upgraded = seed % 4 == 2;
    h.level = FEATURE_LEVEL_MAX;
    if (is_upgraded)
        h.level -= (uint32_t)prng_below(&h.chance, FEATURE_LEVEL_MAX - LEVEL_OF_ALL + 1);
    world_raise_level(&h.w, h.level);
    set(&h, "stream-node-max-entries {1|2|3|4}");
    for (int step = 0; step < STEPS; step++) {
        const uint64_t what = prng_below(&h.chance, 100);
        const char *sentence = sentences[prng_below(&h.chance, count)];
        if (is_upgraded && step == STEPS / 2)
            world_raise_level(&h.w, h.level = FEATURE_LEVEL_MAX);
        if (is_upgraded && step < STEPS / 2 && strstr(sentence, "XSETID") != NULL)
            continue; /* see STREAM_LEVEL_OVERLAP */
        if (what == 0 && seed % 8 == 4)
            say(&h, kind->many);
        else if (what < 80)
            say(&h, sentence);
        else if (what < 82)
            set(&h, settings);
        else if (what < 84)
            say(&h, of_all);
        else if (what < 88)
            restore_some(&h, kind, seed % 2 == 1);
        else if (what < 92)
            pass_time(&h);
        else
            check_state(&h);
        if (what == 99) {
            world_flush(&h.w);
            world_reopen(&h.w, prng_below(&h.chance, 2) << 20);
        }
        arena_reset(&h.w.arena);
    }
    check_state(&h);
    world_clear(&h.w);
}

static void histories_leave_sound_states(void **state)
{
    const char *rounds = getenv("FUZZ_ROUNDS"), *seed = getenv("FUZZ_SEED");
    const uint64_t first = seed == NULL ? 0 : strtoull(seed, NULL, 10);
    const uint64_t count = rounds == NULL ? ROUNDS : strtoull(rounds, NULL, 10);
    for (uint64_t round = 0; round < count; round++)
        live(*state, first + round);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        {"streams", histories_leave_sound_states, NULL, NULL, (void *)&streams},
        {"arrays", histories_leave_sound_states, NULL, NULL, (void *)&arrays},
        {"hashes", histories_leave_sound_states, NULL, NULL, (void *)&hashes},
        {"others", histories_leave_sound_states, NULL, NULL, (void *)&others},
    };
    setvbuf(stderr, NULL, _IOLBF, BUFSIZ);
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
