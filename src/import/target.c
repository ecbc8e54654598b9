/* target.c -- see target.h. */

#include "import/target.h"

#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/panic.h"
#include "base/siphash.h"
#include "command/rdb_parts.h"
#include "import/digest.h"

/* Keys go over several connections: while a node makes the requests of one durable, which are as
 * many as it takes from one, the others' are on their way. */
#define LANES 4
#define LANE_REQUESTS 1024
#define LANE_BYTES ((size_t)8 << 20)
#define WINDOW 4096 /* requests of a connection without a reply */
#define WINDOW_BYTES ((size_t)32 << 20)
#define SOURCE_DATABASES_MAX 65536
#define SAMPLE 64            /* one key of so many is compared */
#define NAMES_TOLD 10        /* of keys that differ, by kind */
#define PATIENCE_US 60000000 /* from the first failure on, without one reply that helps */
#define PAUSE_US 200000
#define SIGN_US 10000000 /* well within the node's pause of expiry (IMPORT_PAUSE_MS) */

enum sent { SENT_SELECT, SENT_RESTORE, SENT_DUMP, SENT_COMMAND };

/* A request that waits for its reply. */
struct request {
    enum sent sent;
    uint32_t db;
    uint8_t type;
    bool again;     /* it may have been executed already */
    bool was_there; /* DUMP: the key was there before us */
    uint64_t expire_ms;
    uint64_t pauses;   /* of the target, when it was sent */
    size_t size;       /* as it was sent */
    struct bytes name; /* one piece of memory with the payload, owned */
    struct bytes payload;
};

/* One connection. */
struct lane {
    redisContext *c;
    struct request window[WINDOW];
    size_t first, count, bytes;
    bool has_selected;
    uint32_t selected;
};

struct target {
    struct target_options o;
    struct lane lanes[LANES];
    struct lane *lane; /* where the next request goes */
    bool in_order;     /* it stays the same one */
    bool replays;      /* all lanes are import sources: keys that are due are there for them */
    uint64_t sign_us;  /* when target_keep_replaying() last wrote */
    struct buf request;
    uint64_t bulk_max; /* bytes of an argument that it takes */
    struct db_counts *dbs;
    uint32_t db_count;
    uint64_t done, libraries, libraries_differ, commands, compared, differ, not_compared, told;
    uint64_t fails_since_us; /* 0: the last reply helped */
    uint64_t pauses;
    struct error error;
};

static bool give_up(struct target *t, const char *what, const char *why)
{
    if (t->error.status == STATUS_OK)
        (void)!fail(&t->error, STATUS_IO, "%s:%d: %s: %s", t->o.address.host, t->o.address.port,
                    what, why);
    return false;
}

static struct db_counts *counts_of(struct target *t, uint32_t db)
{
    if (db >= t->db_count) {
        t->dbs = xrealloc(t->dbs, (db + 1) * sizeof(*t->dbs));
        memset(t->dbs + t->db_count, 0, (db + 1 - t->db_count) * sizeof(*t->dbs));
        t->db_count = db + 1;
    }
    return &t->dbs[db];
}

static void tell(struct target *t, const struct request *r, const char *what)
{
    if (++t->told <= NAMES_TOLD)
        fprintf(stderr, "db %u, key '%.*s': %s\n", r->db, (int)MIN(r->name.size, 100),
                (const char *)r->name.data, what);
    else if (t->told == NAMES_TOLD + 1)
        fprintf(stderr, "more keys differ; they are counted, not named\n");
}

/* --- requests --------------------------------------------------------------------------------- */

static void begin(struct target *t, unsigned count)
{
    buf_reset(&t->request);
    buf_printf(&t->request, "*%u\r\n", count);
}

static void add(struct target *t, struct bytes argument)
{
    buf_printf(&t->request, "$%zu\r\n", argument.size);
    buf_append_bytes(&t->request, argument);
    buf_append_string(&t->request, "\r\n");
}

static void add_number(struct target *t, uint64_t number)
{
    char digits[24];
    snprintf(digits, sizeof(digits), "%" PRIu64, number);
    add(t, bytes_from_string(digits));
}

/* The caller has seen to room in the window. */
static bool put(struct target *t, const struct request *r, struct bytes request)
{
    CHECK(t->lane->count < WINDOW);
    if (redisAppendFormattedCommand(t->lane->c, request.data, request.size) != REDIS_OK)
        return give_up(t, "cannot send", t->lane->c->errstr);
    struct request *waiting = &t->lane->window[(t->lane->first + t->lane->count++) % WINDOW];
    *waiting = *r;
    waiting->pauses = t->pauses;
    waiting->size = request.size;
    t->lane->bytes += request.size;
    return true;
}

static bool select_db(struct target *t, uint32_t db)
{
    if (t->lane->has_selected && t->lane->selected == db)
        return true;
    begin(t, 2);
    add(t, BYTES("SELECT"));
    add_number(t, db);
    t->lane->has_selected = true;
    t->lane->selected = db;
    return put(t, &(struct request){.sent = SENT_SELECT, .db = db}, buf_bytes(&t->request));
}

static bool send_restore(struct target *t, const struct request *r)
{
    if (!select_db(t, r->db))
        return false;
    begin(t, t->o.replace ? 6 : 5);
    add(t, BYTES("RESTORE"));
    add(t, r->name);
    add_number(t, r->expire_ms);
    add(t, r->payload);
    add(t, BYTES("ABSTTL"));
    if (t->o.replace)
        add(t, BYTES("REPLACE"));
    return put(t, r, buf_bytes(&t->request));
}

static bool send_dump(struct target *t, const struct request *r)
{
    if (!select_db(t, r->db))
        return false;
    begin(t, 2);
    add(t, BYTES("DUMP"));
    add(t, r->name);
    return put(t, r, buf_bytes(&t->request));
}

/* --- replies ---------------------------------------------------------------------------------- */

static size_t type_place(uint8_t rdb_type)
{
    switch (rdb_type) {
    case RDB_STRING:
        return 0;
    case RDB_ARRAY:
        return 6;
    case RDB_LIST:
    case RDB_LIST_ZIPLIST:
    case RDB_LIST_QUICKLIST:
    case RDB_LIST_QUICKLIST_2:
        return 1;
    case RDB_SET:
    case RDB_SET_INTSET:
    case RDB_SET_LISTPACK:
        return 2;
    case RDB_ZSET:
    case RDB_ZSET_2:
    case RDB_ZSET_ZIPLIST:
    case RDB_ZSET_LISTPACK:
        return 3;
    case RDB_STREAM:
    case RDB_STREAM_2:
    case RDB_STREAM_3:
    case RDB_STREAM_4:
    case RDB_STREAM_5:
        return 5;
    default:
        return 4;
    }
}

static void forget(struct request *r)
{
    free((void *)r->name.data);
    r->name = r->payload = BYTES_NONE;
}

static bool starts_with(const redisReply *reply, const char *word)
{
    return strncmp(reply->str, word, strlen(word)) == 0;
}

/* What another try may mend: no majority, a leader that changes, a node that starts. */
static bool may_help_again(const redisReply *reply)
{
    return starts_with(reply, "CLUSTERDOWN") || starts_with(reply, "UNCERTAIN") ||
           starts_with(reply, "LOADING") || starts_with(reply, "MISCONF") ||
           starts_with(reply, "BUSY ") || starts_with(reply, "TRYAGAIN");
}

static bool is_in_sample(const struct target *t, const struct request *r)
{
    static const uint8_t key[SIPHASH_KEY_SIZE] = "some of the keys";
    return t->o.verify == VERIFY_ALL ||
           (t->o.verify == VERIFY_SAMPLE && siphash(key, r->name) % SAMPLE == 0);
}

static void on_dump(struct target *t, struct request *r, const redisReply *reply)
{
    struct db_counts *counts = counts_of(t, r->db);
    uint64_t want = 0, got = 1;
    const bool is_there = reply->type == REDIS_REPLY_STRING;
    if (reply->type == REDIS_REPLY_ERROR) {
        char text[256];
        snprintf(text, sizeof(text), "%s cannot be compared: %s",
                 r->was_there ? "was there, stays, and" : "is restored, but", reply->str);
        t->not_compared++;
        tell(t, r, text);
        return;
    }
    if (!is_there && r->expire_ms != 0 && r->expire_ms <= clock_wall_ms())
        return;
    const bool same = is_there && payload_digest(r->payload, &want) &&
                      payload_digest(bytes_of(reply->str, reply->len), &got) && want == got;
    if (r->was_there && r->again && same)
        counts->restored[type_place(r->type)]++;
    else if (r->was_there)
        ++*(same ? &counts->there_equal : &counts->there_other);
    t->compared++;
    t->differ += !same;
    if (!same)
        tell(t, r,
             r->was_there ? "was there with another value, which stays"
             : !is_there  ? "is not there"
                          : "has another value than in the source");
}

/* True: r goes on to be compared, and keeps its memory. */
static bool on_restore(struct target *t, struct request *r, const redisReply *reply)
{
    struct db_counts *counts = counts_of(t, r->db);
    if (reply->type != REDIS_REPLY_ERROR) {
        counts->restored[type_place(r->type)]++;
        return is_in_sample(t, r);
    }
    if (starts_with(reply, "BUSYKEY")) {
        r->was_there = true;
        return true;
    }
    counts->refused++;
    tell(t, r, reply->str);
    return false;
}

/* NULL: there is none. That of EXEC has the replies of its commands in it. */
static const redisReply *error_in(const redisReply *reply)
{
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++)
        if (reply->element[i]->type == REDIS_REPLY_ERROR)
            return reply->element[i];
    return reply->type == REDIS_REPLY_ERROR ? reply : NULL;
}

static bool on_other(struct target *t, const struct request *r, const redisReply *reply)
{
    if ((reply = error_in(reply)) == NULL)
        return true;
    if (starts_with(reply, "ERR EXEC without MULTI")) /* Redis 6.2 writes such, and reads them */
        return true;
    if (r->sent == SENT_SELECT)
        return give_up(t, "the source has more databases (raise 'databases')", reply->str);
    return give_up(t, "a command or library of the source is refused", reply->str);
}

/* After a failure: whether another try is in time. */
static bool has_patience(struct target *t)
{
    if (t->fails_since_us == 0)
        t->fails_since_us = clock_boot_us();
    return clock_boot_us() - t->fails_since_us < PATIENCE_US;
}

static bool become_import_source(redisContext *c, struct error *e)
{
    redisReply *reply = redisCommand(c, "CLIENT IMPORT-SOURCE ON");
    const bool is_one = reply != NULL && reply->type == REDIS_REPLY_STATUS;
    if (!is_one)
        (void)!fail(e, STATUS_IO, "%s", address_why_not(c, reply));
    freeReplyObject(reply);
    return is_one;
}

/* Of the present lane; false: the node did not come back. */
static bool connect_lane(struct target *t, struct error *e)
{
    do {
        t->lane->c = address_connect(&t->o.address, e);
        if (t->lane->c != NULL && (!t->replays || become_import_source(t->lane->c, e)))
            return true;
        redisFree(t->lane->c);
        t->lane->c = NULL;
        usleep(PAUSE_US);
    } while (has_patience(t));
    return false;
}

/* All that waits goes again, over a new connection: what may have been executed is then there. */
static bool reconnect(struct target *t)
{
    struct request *waiting = xmalloc(t->lane->count * sizeof(*waiting) + 1);
    const size_t count = t->lane->count;
    char why[128];
    snprintf(why, sizeof(why), "%s", t->lane->c->errstr);
    for (size_t i = 0; i < count; i++)
        waiting[i] = t->lane->window[(t->lane->first + i) % WINDOW];
    t->lane->count = t->lane->bytes = 0;
    t->lane->has_selected = false;
    redisFree(t->lane->c);
    t->lane->c = NULL;
    usleep(PAUSE_US);
    struct error e = {0};
    bool right =
        (has_patience(t) && connect_lane(t, &e)) || give_up(t, "the connection is lost", why);
    for (size_t i = 0; i < count; i++) {
        struct request *r = &waiting[i];
        r->again = true;
        if (right && r->sent == SENT_COMMAND)
            right = give_up(t,
                            "the connection was lost while commands were under way, "
                            "of which some may have been executed",
                            why);
        if (right && r->sent != SENT_SELECT)
            right = r->sent == SENT_RESTORE ? send_restore(t, r) : send_dump(t, r);
        if (!right)
            forget(r);
    }
    free(waiting);
    return right;
}

static bool try_again(struct target *t, struct request *r, const redisReply *reply)
{
    if (!has_patience(t)) {
        forget(r);
        return give_up(t, "it does not take keys", reply->str);
    }
    if (r->pauses == t->pauses) { /* one pause serves all that were under way with it */
        usleep(PAUSE_US);
        t->pauses++;
    }
    r->again = r->again || starts_with(reply, "UNCERTAIN");
    return r->sent == SENT_RESTORE ? send_restore(t, r) : send_dump(t, r);
}

static bool take_reply(struct target *t)
{
    redisReply *reply = NULL;
    if (redisGetReply(t->lane->c, (void **)&reply) != REDIS_OK)
        return reconnect(t);
    struct request r = t->lane->window[t->lane->first];
    t->lane->first = (t->lane->first + 1) % WINDOW;
    t->lane->count--;
    t->lane->bytes -= r.size;
    bool right = true;
    const bool is_key = r.sent == SENT_RESTORE || r.sent == SENT_DUMP;
    const bool fails = is_key && reply->type == REDIS_REPLY_ERROR && may_help_again(reply);
    if (!fails && r.sent != SENT_SELECT)
        t->fails_since_us = 0;
    if (fails) {
        right = try_again(t, &r, reply);
    } else if (r.sent == SENT_RESTORE) {
        t->done++;
        if (on_restore(t, &r, reply)) {
            r.sent = SENT_DUMP;
            right = send_dump(t, &r);
        } else {
            forget(&r);
        }
    } else if (r.sent == SENT_DUMP) {
        on_dump(t, &r, reply);
        forget(&r);
    } else {
        t->done += r.sent == SENT_COMMAND;
        right = on_other(t, &r, reply);
    }
    freeReplyObject(reply);
    return right;
}

/* At most left requests and so many bytes stay under way. */
static bool make_room(struct target *t, size_t left, size_t bytes_left)
{
    if (t->lane->count < left && t->lane->bytes < bytes_left)
        return true;
    while (t->lane->count > left / 2 || t->lane->bytes > bytes_left / 2)
        if (!take_reply(t))
            return false;
    return true;
}

/* --- what the source brings ------------------------------------------------------------------- */

/* A request puts at most two others beside itself: SELECT, and DUMP behind it. */
#define WINDOW_LEFT (WINDOW / 2)

/* All that was sent over this connection is there, and what was not is on its way. */
static bool next_lane(struct target *t)
{
    int is_written = 0;
    while (!is_written && redisBufferWrite(t->lane->c, &is_written) == REDIS_OK)
        ; /* an error comes again with the next reply */
    t->lane = &t->lanes[(size_t)(t->lane - t->lanes + 1) % LANES];
    for (size_t left = t->lane->count; left > 0; left--) /* but what the replies bring about */
        if (!take_reply(t))
            return false;
    struct error e = {0};
    if (t->lane->c == NULL && !connect_lane(t, &e))
        return give_up(t, "one more connection", e.text);
    return make_room(t, LANE_REQUESTS, LANE_BYTES); /* what is sent again counts */
}

static bool make_room_for_key(struct target *t)
{
    if (t->in_order)
        return make_room(t, WINDOW_LEFT, WINDOW_BYTES);
    return (t->lane->count < LANE_REQUESTS && t->lane->bytes < LANE_BYTES) || next_lane(t);
}

/* It would end the connection. */
static bool refuse_large(struct target *t, const struct rdb_key *key)
{
    const struct request r = {.db = key->db, .name = key->name};
    char text[160];
    snprintf(text, sizeof(text),
             "takes %zu bytes, more than proto-max-bulk-len of the target: CONFIG SET it there, "
             "and apply-bytes-max, then run this again",
             key->payload.size);
    counts_of(t, key->db)->refused++;
    tell(t, &r, text);
    return true;
}

bool target_restore(struct target *t, const struct rdb_key *key)
{
    if (key->db >= SOURCE_DATABASES_MAX)
        return give_up(t, "the source has more databases", "at most 65536 are copied");
    if (!t->replays && key->expire_ms != 0 && key->expire_ms <= clock_wall_ms()) {
        counts_of(t, key->db)->expired++;
        return true;
    }
    if (key->payload.size > t->bulk_max)
        return refuse_large(t, key);
    if (!make_room_for_key(t))
        return false;
    char *memory = xmalloc(key->name.size + key->payload.size + 1);
    memcpy(memory, bytes_data(key->name), key->name.size);
    memcpy(memory + key->name.size, key->payload.data, key->payload.size);
    const struct request r = {.sent = SENT_RESTORE,
                              .db = key->db,
                              .type = key->type,
                              .expire_ms = key->expire_ms,
                              .name = bytes_of(memory, key->name.size),
                              .payload = bytes_of(memory + key->name.size, key->payload.size)};
    return send_restore(t, &r);
}

/* Whether a library with this very source is there. */
static bool has_library(struct target *t, struct bytes source)
{
    redisReply *all = redisCommand(t->lane->c, "FUNCTION LIST WITHCODE");
    bool is_there = false;
    for (size_t i = 0; all != NULL && all->type == REDIS_REPLY_ARRAY && i < all->elements; i++) {
        const redisReply *library = all->element[i];
        for (size_t n = 0; n + 1 < library->elements; n += 2)
            is_there = is_there || (strcmp(library->element[n]->str, "library_code") == 0 &&
                                    bytes_equal(source, bytes_of(library->element[n + 1]->str,
                                                                 library->element[n + 1]->len)));
    }
    freeReplyObject(all);
    return is_there;
}

/* There are few: each is waited for. */
bool target_library(struct target *t, struct bytes source)
{
    if (!target_finish(t))
        return false;
    redisReply *reply =
        redisCommand(t->lane->c, t->o.replace ? "FUNCTION LOAD REPLACE %b" : "FUNCTION LOAD %b",
                     source.data, source.size);
    const bool is_there = reply != NULL && reply->type == REDIS_REPLY_ERROR &&
                          strstr(reply->str, "already exists") != NULL;
    bool right = reply != NULL && (reply->type != REDIS_REPLY_ERROR || is_there);
    if (!right)
        give_up(t, "a library of the source is refused",
                address_why_not(t->lane->c, reply));
    if (right && is_there && !has_library(t, source)) {
        fprintf(stderr, "%s, with other functions, and stays (--replace allows that)\n",
                reply->str);
        t->libraries_differ++;
    }
    t->libraries += right;
    freeReplyObject(reply);
    return right;
}

void target_lacks_libraries(struct target *t, const char *why)
{
    fprintf(stderr, "libraries of functions, if the source has any, are left out: %s\n", why);
    t->libraries_differ++;
}

/* Bytes of the largest argument of a whole request in RESP. */
static uint64_t largest_argument(struct bytes request)
{
    uint64_t largest = 0, size = 0;
    const char *const text = request.data, *end = memchr(text, '\n', request.size);
    while (end != NULL && end + 1 < text + request.size) { /* "$7\r\nRESTORE\r\n" follows */
        size = strtoull(end + 2, NULL, 10);
        largest = MAX(largest, size);
        end = memchr(end + 1, '\n', (size_t)(text + request.size - end - 1));
        end = end == NULL ? NULL : end + size + 2;
    }
    return largest;
}

void target_begin_replay(struct target *t)
{
    struct error e = {0};
    CHECK(t->lane == t->lanes && t->lane->count == 0);
    t->sign_us = clock_boot_us();
    /* A lost connection is no refusal: the next one asks again. */
    t->replays = become_import_source(t->lane->c, &e) || t->lane->c->err != 0;
    if (!t->replays)
        fprintf(stderr,
                "the node refuses CLIENT IMPORT-SOURCE (%s); going on without: a key is lost if "
                "its deadline passes before a command arrives that moves it\n",
                e.text);
}

/* A write that changes nothing, whatever the key holds. Over a connection of its own, since the
 * lane may be within a transaction. If it fails, a later one is in time. */
void target_keep_replaying(struct target *t)
{
    struct error unheard = {0};
    if (!t->replays || clock_boot_us() - t->sign_us < SIGN_US)
        return;
    t->sign_us = clock_boot_us();
    redisContext *c = address_connect(&t->o.address, &unheard);
    if (c != NULL && become_import_source(c, &unheard))
        freeReplyObject(redisCommand(c, "SETRANGE avow-import 0 %s", ""));
    redisFree(c);
}

bool target_select(struct target *t, uint32_t db)
{
    bool right = target_keep_order(t);
    do /* a new connection forgets it */
        right = right && select_db(t, db) && target_finish(t);
    while (right && !t->lane->has_selected);
    return right;
}

bool target_command(struct target *t, struct bytes request, bool selects)
{
    if (request.size > t->bulk_max && largest_argument(request) > t->bulk_max)
        return give_up(t, "a command of the source has an argument that is larger than",
                       "proto-max-bulk-len (CONFIG SET it there)");
    if (!t->in_order && !target_keep_order(t))
        return false;
    if (!make_room(t, WINDOW_LEFT, WINDOW_BYTES))
        return false;
    t->lane->has_selected = t->lane->has_selected && !selects;
    t->commands++;
    return put(t, &(struct request){.sent = SENT_COMMAND}, request);
}

void target_left_out(struct target *t, const struct rdb_key *key, const char *what)
{
    const struct request r = {.db = key->db, .name = key->name};
    char text[160];
    snprintf(text, sizeof(text), "left out: %s", what);
    counts_of(t, MIN(key->db, SOURCE_DATABASES_MAX - 1))->left_out++;
    tell(t, &r, text);
}

bool target_finish(struct target *t)
{
    struct lane *const last = t->lane;
    if (t->error.status != STATUS_OK)
        return false;
    for (t->lane = t->lanes; t->lane < t->lanes + LANES; t->lane++)
        while (t->lane->count > 0)
            if (!take_reply(t))
                return false; /* nothing more is done */
    t->lane = last;
    return true;
}

bool target_keep_order(struct target *t)
{
    t->in_order = true;
    return target_finish(t);
}

struct server_info target_info(const struct target *t)
{
    redisContext *c = address_connect(&t->o.address, NULL);
    const struct server_info info = c == NULL ? (struct server_info){0} : server_info_ask(c);
    redisFree(c);
    return info;
}

bool target_is_empty(struct target *t, bool *is_empty)
{
    redisReply *reply = redisCommand(t->lane->c, "INFO keyspace");
    if (reply == NULL || reply->type != REDIS_REPLY_STRING) {
        give_up(t, "INFO", address_why_not(t->lane->c, reply));
        freeReplyObject(reply);
        return false;
    }
    *is_empty = strstr(reply->str, ":keys=") == NULL;
    freeReplyObject(reply);
    return true;
}

/* --- the whole -------------------------------------------------------------------------------- */

/* 512 MB, as Redis has it, where it does not say. */
static uint64_t ask_bulk_max(redisContext *c)
{
    redisReply *reply = redisCommand(c, "CONFIG GET proto-max-bulk-len");
    uint64_t max = (uint64_t)512 << 20;
    if (reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2)
        max = strtoull(reply->element[1]->str, NULL, 10);
    freeReplyObject(reply);
    return max;
}

struct target *target_new(const struct target_options *options, struct error *e)
{
    struct target *t = xcalloc(1, sizeof(*t));
    t->o = *options;
    t->lane = t->lanes;
    t->lane->c = address_connect(&t->o.address, e);
    if (t->lane->c != NULL) {
        t->bulk_max = ask_bulk_max(t->lane->c);
        return t;
    }
    free(t);
    return NULL;
}

void target_free(struct target *t)
{
    if (t == NULL)
        return;
    for (struct lane *lane = t->lanes; lane < t->lanes + LANES; lane++) {
        for (size_t i = 0; i < lane->count; i++)
            forget(&lane->window[(lane->first + i) % WINDOW]);
        if (lane->c != NULL)
            redisFree(lane->c);
    }
    buf_clear(&t->request);
    free(t->dbs);
    free(t);
}

const struct error *target_error(const struct target *t)
{
    return &t->error;
}

bool target_replaces(const struct target *t)
{
    return t->o.replace;
}

bool target_has_replayed(const struct target *t)
{
    return t->commands > 0;
}

uint64_t target_done(const struct target *t)
{
    return t->done;
}

static void report_db(uint32_t db, const struct db_counts *c, uint64_t restored)
{
    static const char *const types[IMPORT_TYPES] = {"strings",     "lists",  "sets",
                                                    "sorted sets", "hashes", "streams",
                                                    "arrays"};
    const struct {
        uint64_t count;
        const char *what;
    } others[] = {{c->there_equal, "were there with the same value"},
                  {c->there_other, "were there with another value and stayed"},
                  {c->expired, "expired"},
                  {c->refused, "refused"},
                  {c->left_out, "left out"}};
    printf("db %u: %" PRIu64 " keys restored", db, restored);
    const char *between = " (";
    for (size_t i = 0; i < IMPORT_TYPES; i++) {
        if (c->restored[i] == 0)
            continue;
        printf("%s%" PRIu64 " %s", between, c->restored[i], types[i]);
        between = ", ";
    }
    printf("%s", restored > 0 ? ")" : "");
    for (size_t i = 0; i < ARRAY_COUNT(others); i++)
        if (others[i].count > 0)
            printf("; %" PRIu64 " %s", others[i].count, others[i].what);
    printf("\n");
}

bool target_report(const struct target *t)
{
    bool all_well = t->differ == 0 && t->not_compared == 0 && t->libraries_differ == 0;
    for (uint32_t db = 0; db < t->db_count; db++) {
        const struct db_counts *c = &t->dbs[db];
        uint64_t restored = 0;
        for (size_t i = 0; i < IMPORT_TYPES; i++)
            restored += c->restored[i];
        const uint64_t others = c->there_equal + c->there_other + c->expired;
        if (restored + others + c->refused + c->left_out > 0)
            report_db(db, c, restored);
        all_well = all_well && c->refused == 0 && c->left_out == 0 && c->there_other == 0;
    }
    if (t->libraries > 0)
        printf("libraries of functions: %" PRIu64 ", %" PRIu64 " differ\n", t->libraries,
               t->libraries_differ);
    if (t->commands > 0)
        printf("commands of a log: %" PRIu64 "\n", t->commands);
    printf("compared with the source: %" PRIu64 " values, %" PRIu64 " differ\n", t->compared,
           t->differ);
    if (t->not_compared > 0)
        printf("could not be compared: %" PRIu64 " values\n", t->not_compared);
    return all_well;
}
