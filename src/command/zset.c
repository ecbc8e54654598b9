/* zset.c -- sorted sets: adding, scores, popping, random members. Ranges are in zset_range.c, what
 * is made of several sets in zset_combine.c. */

#include "command/zset.h"

#include <math.h>

#include "base/encode.h"
#include "base/panic.h"
#include "command/block.h"
#include "command/elements.h"
#include "command/far_walk.h"
#include "command/long_read.h"
#include "command/patch.h"
#include "command/pop.h"
#include "command/room.h"
#include "command/settings.h"
#include "command/table.h"
#include "resp/resp_write.h"

#define ASKED_SUBKEY_MAX 256 /* beside the copies of a longer one a wait counts for little */

/* --- members ---------------------------------------------------------------------------------- */

static void allow_packed(struct exec *x, struct object *zset)
{
    const uint64_t packed_max = MIN(x->settings->zset_max_listpack_value, OBJECT_PACKED_BYTES_MAX);
    zset->packed_max_bytes = MAX(zset->packed_max_bytes, (uint32_t)packed_max);
}

bool zset_open_write(struct exec *x, uint32_t n, struct object *zset)
{
    if (!open_write(x, n, TYPE_ZSET, ENCODING_LISTPACK, zset))
        return false;
    allow_packed(x, zset);
    return true;
}

void zset_replace(struct exec *x, struct object *o)
{
    object_replace(o, TYPE_ZSET, ENCODING_LISTPACK);
    allow_packed(x, o);
}

double zset_stored_score(struct bytes b)
{
    CHECK(b.size >= sizeof(uint64_t));
    return score_from_order(get_be64(b.data));
}

bool zset_score(struct object *zset, struct bytes member, double *score)
{
    struct bytes value;
    if (!object_get(zset, SPACE_MEMBER, member, &value))
        return false;
    *score = zset_stored_score(value);
    return true;
}

static void put_order(uint8_t to[static sizeof(uint64_t)], double score)
{
    put_be64(to, score_to_order(score == 0 ? 0 : score));
}

/* As Redis: a long member, or one more than allowed, ends the listpack for good. */
static void note_new(const struct exec *x, struct object *zset, struct bytes member)
{
    const struct settings *s = x->settings;
    if (member.size > s->zset_max_listpack_value ||
        object_count(zset) > s->zset_max_listpack_entries)
        zset->encoding = ENCODING_SKIPLIST;
}

bool zset_put(struct exec *x, struct object *zset, struct bytes member, double score)
{
    uint8_t order[sizeof(uint64_t)];
    put_order(order, score);
    const bool is_new = object_put(zset, SPACE_MEMBER, member, bytes_of(order, sizeof(order)));
    if (is_new)
        note_new(x, zset, member);
    return is_new;
}

void zset_ask(struct object *zset, struct bytes member, double score)
{
    uint8_t subkey[ASKED_SUBKEY_MAX];
    if (member.size == 0 || member.size > sizeof(subkey) - sizeof(uint64_t))
        return;
    put_order(subkey, score);
    memcpy(subkey + sizeof(uint64_t), member.data, member.size);
    object_ask(zset, SPACE_MEMBER, member);
    object_ask(zset, SPACE_SCORE, bytes_of(subkey, sizeof(uint64_t) + member.size));
}

/* Nobody looks whether it is there. */
static void put_new(struct exec *x, struct object *zset, struct bytes member, double score)
{
    uint8_t order[sizeof(uint64_t)];
    put_order(order, score);
    object_put_new(zset, SPACE_MEMBER, member, bytes_of(order, sizeof(order)));
    note_new(x, zset, member);
}

void zset_reply_pair(struct exec *x, struct bytes member, double score, bool nested)
{
    if (nested)
        reply_array(x, 2);
    reply_bulk(x, member);
    reply_double(x, score);
}

/* --- probes: the fences where a member is, and where it goes ---------------------------------- */

static bool probe_place(struct object *zset, struct bytes member, double score)
{
    uint8_t order[sizeof(uint64_t)];
    if (isnan(score))
        return true;
    put_order(order, score);
    return object_probe_fences(zset, bytes_of(order, sizeof(order)), member);
}

/* NaN: memory has none. Its row is told with the command's elements. */
static double known_score(struct object *zset, struct bytes member)
{
    struct bytes value;
    return object_peek(zset, SPACE_MEMBER, member, &value) ? zset_stored_score(value) : NAN;
}

bool zset_probe_move(struct object *zset, struct bytes member, double score)
{
    return probe_place(zset, member, score) && probe_place(zset, member, known_score(zset, member));
}

static void probe_add(struct exec *x, struct object *o)
{
    uint32_t probed = 0;
    for (uint32_t n = x->arg_count - 1; o->type == TYPE_ZSET && n >= 3; n -= 2) {
        double score;
        if (probed++ == ZSET_PROBED_MAX || !bytes_to_double(x->args[n - 1], &score) ||
            !zset_probe_move(o, x->args[n], score))
            return;
    }
}

static void probe_increment(struct exec *x, struct object *o)
{
    double increment;
    if (o->type != TYPE_ZSET || !bytes_to_double(x->args[2], &increment))
        return;
    const double old = known_score(o, x->args[3]);
    if (probe_place(o, x->args[3], isnan(old) ? increment : old + increment))
        probe_place(o, x->args[3], old);
}

static void probe_remove(struct exec *x, struct object *o)
{
    for (uint32_t n = 2; o->type == TYPE_ZSET && n < MIN(x->arg_count, 2 + ZSET_PROBED_MAX); n++)
        if (!probe_place(o, x->args[n], known_score(o, x->args[n])))
            return;
}

/* --- ZADD, ZINCRBY, ZREM ---------------------------------------------------------------------- */

/* Returns the argument of the first score. */
static uint32_t parse_zadd_options(struct exec *x, struct zset_add *z)
{
    const struct {
        const char *word;
        bool *flag;
    } options[] = {{"nx", &z->nx}, {"xx", &z->xx}, {"gt", &z->gt},
                   {"lt", &z->lt}, {"ch", &z->ch}, {"incr", &z->incr}};
    uint32_t n = 2;
    for (; n < x->arg_count; n++) {
        size_t i = 0;
        while (i < ARRAY_COUNT(options) && !arg_is(x, n, options[i].word))
            i++;
        if (i == ARRAY_COUNT(options))
            break;
        *options[i].flag = true;
    }
    return n;
}

static bool parse_zadd(struct exec *x, struct zset_add *z)
{
    const uint32_t first = parse_zadd_options(x, z), words = x->arg_count - first;
    if (words == 0 || words % 2 == 1) {
        reply_syntax_error(x);
        return false;
    }
    if (z->nx && z->xx) {
        reply_error(x, "ERR XX and NX options at the same time are not compatible");
        return false;
    }
    if (z->gt + z->lt + z->nx > 1) {
        reply_error(x, "ERR GT, LT, and/or NX options at the same time are not compatible");
        return false;
    }
    if (z->incr && words > 2) {
        reply_error(x, "ERR INCR option supports a single increment-element pair");
        return false;
    }
    z->first = first + 1;
    z->step = 2;
    z->count = words / 2;
    z->scores = arena_alloc(x->arena, z->count * sizeof(*z->scores));
    for (uint32_t i = 0; i < z->count; i++)
        if (!arg_double(x, first + 2 * i, &z->scores[i]))
            return false;
    return true;
}

/* Adds or changes one member, as far as the options let it. False: the score would be NaN. */
static bool zadd_member(struct exec *x, struct object *zset, struct bytes member,
                        struct zset_add *z)
{
    double old;
    z->done = false;
    if (!zset_score(zset, member, &old)) {
        if (z->xx)
            return true;
        put_new(x, zset, member, z->score);
        z->added++;
        z->done = true;
        return true;
    }
    if (z->nx)
        return true;
    if (z->incr)
        z->score += old;
    if (isnan(z->score)) {
        reply_error(x, "ERR resulting score is not a number (NaN)");
        return false;
    }
    if ((z->lt && z->score >= old) || (z->gt && z->score <= old))
        return true;
    z->done = true;
    if (z->score != old) {
        zset_put(x, zset, member, z->score);
        z->updated++;
    }
    return true;
}

static void reply_zadd(struct exec *x, const struct zset_add *z)
{
    if (!z->incr)
        reply_int64(x, z->ch ? z->added + z->updated : z->added);
    else if (z->done)
        reply_double(x, z->score);
    else
        reply_null(x);
}

void zset_add(struct exec *x, struct zset_add *z)
{
    struct object zset;
    if (!zset_open_write(x, 1, &zset))
        return;
    bool is_number = true;
    for (uint32_t i = 0; i < z->count && is_number; i++) {
        z->score = z->scores[i];
        const struct bytes member = x->args[z->first + i * z->step];
        is_number = zadd_member(x, &zset, member, z);
        if (z->done)
            patch_add(x, &zset, "ZADD %k %s %b", &(struct zset_bound){.score = z->score}, member);
    }
    if (z->added + z->updated > 0)
        changed(x, &zset, EVENT_ZSET, z->incr ? "zincr" : "zadd");
    object_close(&zset);
    if (is_number)
        reply_zadd(x, z);
}

static void add_members(struct exec *x, bool incr)
{
    struct zset_add z = {.incr = incr};
    if (parse_zadd(x, &z))
        zset_add(x, &z);
}

/* ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member ... */
static void zadd(struct exec *x)
{
    add_members(x, false);
}

/* ZINCRBY key increment member; like Redis's, it knows ZADD's options, but has no room for them */
static void zincrby(struct exec *x)
{
    add_members(x, true);
}

/* ZREM key member ... -> how many there were */
static void zrem(struct exec *x)
{
    delete_elements(x, TYPE_ZSET, SPACE_MEMBER, EVENT_ZSET, "zrem");
}

/* --- scores and ranks ------------------------------------------------------------------------- */

/* ZCARD key */
static void zcard(struct exec *x)
{
    reply_element_count(x, TYPE_ZSET);
}

static void reply_score(struct exec *x, struct object *zset, struct bytes member)
{
    double score;
    if (zset_score(zset, member, &score))
        reply_double(x, score);
    else
        reply_null(x);
}

/* ZSCORE key member */
static void zscore(struct exec *x)
{
    struct object zset;
    if (!open_key_or_null(x, 1, TYPE_ZSET, &zset))
        return;
    reply_score(x, &zset, x->args[2]);
    object_close(&zset);
}

/* ZMSCORE key member ... */
static void zmscore(struct exec *x)
{
    struct object zset;
    if (!open_key(x, 1, TYPE_ZSET, &zset))
        return;
    struct lookups members = lookups_of_elements(x, x->arg_count - 2);
    reply_array(x, x->arg_count - 2);
    for (uint32_t i = 2; i < x->arg_count && lookups_go_on(x, &members); i++)
        reply_score(x, &zset, x->args[i]);
    object_close(&zset);
}

uint64_t zset_rank(struct object *zset, double score, struct bytes member,
                   enum direction direction)
{
    uint8_t order[sizeof(uint64_t)];
    struct buf subkey = {0};
    put_be64(order, score_to_order(score));
    buf_append(&subkey, order, sizeof(order));
    buf_append_bytes(&subkey, member);
    const uint64_t before = object_rank(zset, SPACE_SCORE, buf_bytes(&subkey));
    buf_clear(&subkey);
    return direction == FORWARD ? before : object_count(zset) - 1 - before;
}

static void reply_rank(struct exec *x, enum direction direction)
{
    struct object zset;
    double score;
    const bool with_score = x->arg_count == 4;
    if (x->arg_count > 4) {
        reply_wrong_arity(x);
        return;
    }
    if (with_score && !arg_is_at(x, 3, "withscore", 4)) {
        reply_syntax_error(x);
        return;
    }
    if (!open_key(x, 1, TYPE_ZSET, &zset))
        return;
    if (zset.type != TYPE_NONE && zset_score(&zset, x->args[2], &score)) {
        if (with_score)
            reply_array(x, 2);
        reply_int64(x, (int64_t)zset_rank(&zset, score, x->args[2], direction));
        if (with_score)
            reply_double(x, score);
    } else if (with_score) {
        reply_null_array(x);
    } else {
        reply_null(x);
    }
    object_close(&zset);
}

/* ZRANK key member [WITHSCORE] */
static void zrank(struct exec *x)
{
    reply_rank(x, FORWARD);
}

/* ZREVRANK key member [WITHSCORE] */
static void zrevrank(struct exec *x)
{
    reply_rank(x, BACKWARD);
}

/* --- popping ---------------------------------------------------------------------------------- */

/* Replies with the count members at the end where direction begins, without an array round them,
 * and takes them out. */
static void take_members(struct exec *x, struct object *zset, enum direction direction,
                         uint64_t count, bool nested)
{
    const char *event = direction == FORWARD ? "zpopmin" : "zpopmax";
    const struct zset_range range = {.by = ZSET_BY_RANK, .last = (int64_t)count - 1};
    const bool is_all = count == object_count(zset);
    struct zset_walk w;
    zset_walk_begin(&w, zset, &range, direction);
    while (!room_stops(x) && zset_walk_next(&w)) {
        zset_reply_pair(x, w.member, w.score, nested);
        if (!is_all)
            object_del_scored(zset, w.subkey);
    }
    object_cursor_read_ahead(&w.cursor, 0);
    zset_walk_end(&w);
    if (is_all)
        delete_emptied(x, zset, EVENT_ZSET, event);
    else
        changed(x, zset, EVENT_ZSET, event);
}

static void pop_members(struct exec *x, struct object *zset, enum direction direction,
                        uint64_t count, bool nested)
{
    reply_array(x, nested ? count : 2 * count);
    take_members(x, zset, direction, count, nested);
}

static void pop_end(struct exec *x, enum direction direction)
{
    static const int64_t range[] = {0, INT64_MAX};
    int64_t count = 1;
    struct object zset;
    if (x->arg_count > 3) {
        reply_syntax_error(x);
        return;
    }
    if ((x->arg_count == 3 && !arg_int64_range(x, 2, range, &count,
                                               "ERR value is out of range, must be positive")) ||
        !open_key(x, 1, TYPE_ZSET, &zset))
        return;
    const uint64_t popped = MIN((uint64_t)count, object_count(&zset));
    const bool nested = x->arg_count == 3 && x->reply.protocol > 2;
    if (popped == 0)
        reply_array(x, 0);
    else if (may_pop(x, &zset, popped))
        pop_members(x, &zset, direction, popped, nested);
    object_close(&zset);
}

/* ZPOPMIN key [count] */
static void zpopmin(struct exec *x)
{
    pop_end(x, FORWARD);
}

/* ZPOPMAX key [count] */
static void zpopmax(struct exec *x)
{
    pop_end(x, BACKWARD);
}

static const char *const pop_ends[] = {"min", "max"};

static void pop_multi(struct exec *x, struct object *zset, const struct multi_pop *m)
{
    const uint64_t popped = MIN(m->count, object_count(zset));
    if (may_pop(x, zset, popped)) {
        reply_array(x, 2);
        reply_bulk(x, zset->name);
        pop_members(x, zset, m->at_second ? BACKWARD : FORWARD, popped, true);
    }
    object_close(zset);
}

/* ZMPOP numkeys key ... MIN | MAX [COUNT count] */
static void zmpop(struct exec *x)
{
    struct multi_pop m;
    struct object zset;
    if (multi_pop_parse(x, 1, pop_ends, &m) && multi_pop_open(x, &m, TYPE_ZSET, &zset))
        pop_multi(x, &zset, &m);
}

/* BZMPOP timeout numkeys key ... MIN | MAX [COUNT count] */
static void bzmpop(struct exec *x)
{
    struct multi_pop m;
    struct object zset;
    if (!multi_pop_parse(x, 2, pop_ends, &m))
        return;
    struct wish wish = {.type = TYPE_ZSET, .first = m.key, .count = m.key_count};
    if (arg_timeout(x, 1, &wish.timeout_ms) && block_open(x, &wish, &zset))
        pop_multi(x, &zset, &m);
}

/* The key's row does not tell where the ends are: the reader begins at those of the last flush. */
static bool pop_goes_far(struct exec *x, struct object *o, struct far_way *way)
{
    struct multi_pop m = {.at_second = x->command->run == zpopmax, .count = pop_count(x)};
    const bool is_multi = x->command->run == zmpop || x->command->run == bzmpop;
    if (is_multi && !multi_pop_parse(x, (uint32_t)x->command->keys[0].begin_at, pop_ends, &m))
        return false;
    return o->type == TYPE_ZSET &&
           far_way_set(way, o, BYTES_NONE, m.at_second ? BACKWARD : FORWARD, m.count);
}

static void pop_walk(struct exec *x, struct object *o, const struct far_way *way)
{
    if (o->type == TYPE_ZSET)
        far_way_go(x, o, SPACE_SCORE, way);
}

static bool has_count(const struct bytes *, uint32_t arg_count)
{
    return arg_count > 2;
}

static const struct far_walk far_pop = {
    .is_asked = has_count, .is_likely = pop_goes_far, .run = pop_walk};

static void blocking_pop(struct exec *x, enum direction direction)
{
    struct wish wish = {.type = TYPE_ZSET, .first = 1, .count = x->arg_count - 2};
    struct object zset;
    if (!arg_timeout(x, x->arg_count - 1, &wish.timeout_ms) || !block_open(x, &wish, &zset))
        return;
    reply_array(x, 3);
    reply_bulk(x, zset.name);
    take_members(x, &zset, direction, 1, false);
    object_close(&zset);
}

/* BZPOPMIN key ... timeout -> the key, its member and score */
static void bzpopmin(struct exec *x)
{
    blocking_pop(x, FORWARD);
}

/* BZPOPMAX key ... timeout */
static void bzpopmax(struct exec *x)
{
    blocking_pop(x, BACKWARD);
}

/* --- ZRANDMEMBER, ZSCAN ----------------------------------------------------------------------- */

static void give_pair(struct exec *x, struct object *o, struct bytes member, struct bytes value)
{
    (void)o;
    zset_reply_pair(x, member, zset_stored_score(value), x->reply.protocol > 2);
}

/* ZRANDMEMBER key [count [WITHSCORES]] */
static void zrandmember(struct exec *x)
{
    reply_random_pairs(x, TYPE_ZSET, SPACE_MEMBER, "withscores", give_pair);
}

/* A listpack holds whole numbers as integers, which is how ZSCAN shows them, ZSCORE does not. */
static void note_pair(struct scan *s, struct bytes member, struct bytes value)
{
    char text[RESP_DOUBLE_SIZE];
    const double score = zset_stored_score(value);
    scan_found(s, member);
    if (s->names_only)
        return;
    if (s->listpack && fabs(score) <= (double)(INT64_MAX / 2) && trunc(score) == score)
        scan_found(s, bytes_from_int64((int64_t)score, text));
    else
        scan_found(s, resp_double_text(score, text));
}

/* ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES] */
static void zscan(struct exec *x)
{
    elements_scan(x, TYPE_ZSET, SPACE_MEMBER, note_pair);
}

const struct command zset_commands[] = {
    {.name = "bzmpop", .run = bzmpop, .arity = -5, .flags = CMD_WRITE | CMD_BLOCKING |
         CMD_MOVABLE_KEYS,
     .keys = {KEY_COUNTED(2, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .write_walks = 1, .far_walk = &far_pop,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "7.0.0", .complexity = "O(K)",
     .makes_much = 1,
     .summary = "Pops from the first sorted set that has members, or waits."},
    {.name = "bzpopmax", .run = bzpopmax, .arity = -3, .flags = CMD_WRITE | CMD_NO_SCRIPT |
         CMD_BLOCKING | CMD_FAST,
     .keys = {KEY_RANGE(1, -2, 1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .write_walks = 1,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "5.0.0", .complexity = "O(log(N))",
     .summary = "Pops the highest member of the first sorted set that has any, or waits."},
    {.name = "bzpopmin", .run = bzpopmin, .arity = -3, .flags = CMD_WRITE | CMD_NO_SCRIPT |
         CMD_BLOCKING | CMD_FAST,
     .keys = {KEY_RANGE(1, -2, 1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .write_walks = 1,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "5.0.0", .complexity = "O(log(N))",
     .summary = "Pops the lowest member of the first sorted set that has any, or waits."},
    {.name = "zadd", .run = zadd, .arity = -4, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_UPDATE)}, .elements = {.first = 3, .step = 2},
     .probe = probe_add,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "1.2.0", .complexity = "O(log(N))",
     .summary = "Adds members with scores, or changes scores."},
    {.name = "zcard", .run = zcard, .arity = 2, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO)},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "1.2.0", .complexity = "O(1)",
     .summary = "How many members a sorted set has."},
    {.name = "zincrby", .run = zincrby, .arity = 4, .flags = CMD_WRITE | CMD_DENY_OOM | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_UPDATE)}, .elements = {.first = 3},
     .probe = probe_increment,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "1.2.0", .complexity = "O(log(N))",
     .summary = "Adds to a member's score."},
    {.name = "zmpop", .run = zmpop, .arity = -4, .flags = CMD_WRITE | CMD_MOVABLE_KEYS,
     .keys = {KEY_COUNTED(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .write_walks = 1, .far_walk = &far_pop,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "7.0.0", .complexity = "O(K)",
     .makes_much = 1,
     .summary = "Pops from the first sorted set that has members."},
    {.name = "zmscore", .run = zmscore, .arity = -3, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)}, .elements = {.first = 2, .step = 1},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "6.2.0", .complexity = "O(N)",
     .summary = "The scores of several members."},
    {.name = "zpopmax", .run = zpopmax, .arity = -2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .write_walks = 1, .far_walk = &far_pop,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "5.0.0", .complexity = "O(log(N)*M)",
     .makes_much = 3,
     .summary = "Pops the members of highest score."},
    {.name = "zpopmin", .run = zpopmin, .arity = -2, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_ACCESS | KEY_DELETE)},
     .write_walks = 1, .far_walk = &far_pop,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "5.0.0", .complexity = "O(log(N)*M)",
     .makes_much = 3,
     .summary = "Pops the members of lowest score."},
    {.name = "zrandmember", .run = zrandmember, .arity = -2, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "6.2.0", .complexity = "O(N)",
     .summary = "Random members.", .tips = "nondeterministic_output"},
    {.name = "zrank", .run = zrank, .arity = -3, .more_level = 4,
     .flags = CMD_READ | CMD_FAST, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)}, .elements = {.first = 2},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "2.0.0", .complexity = "O(log(N))",
     .summary = "The rank of a member, from the lowest score."},
    {.name = "zrem", .run = zrem, .arity = -3, .flags = CMD_WRITE | CMD_FAST,
     .keys = {KEY(1, KEY_RW | KEY_DELETE)}, .elements = {.first = 2, .step = 1},
     .probe = probe_remove,
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "1.2.0", .complexity = "O(M*log(N))",
     .summary = "Takes members out."},
    {.name = "zrevrank", .run = zrevrank, .arity = -3, .more_level = 4,
     .flags = CMD_READ | CMD_FAST, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)}, .elements = {.first = 2},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "2.0.0", .complexity = "O(log(N))",
     .summary = "The rank of a member, from the highest score."},
    {.name = "zscan", .run = zscan, .arity = -3, .flags = CMD_READ, .walks = true,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "2.8.0", .complexity = "O(1)",
     .summary = "Walks over members and scores step by step.", .tips = "nondeterministic_output"},
    {.name = "zscore", .run = zscore, .arity = 3, .flags = CMD_READ | CMD_FAST,
     .keys = {KEY(1, KEY_RO | KEY_ACCESS)}, .elements = {.first = 2},
     .acl = ACL_SORTEDSET, .group = "sorted-set", .since = "1.2.0", .complexity = "O(1)",
     .summary = "The score of a member."},
    {.name = NULL},
};
