/* target.c -- see target.h. */

#include "import/target.h"

#include <hiredis/hiredis.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/panic.h"
#include "base/siphash.h"
#include "command/rdb.h"
#include "import/batcher.h"
#include "import/commands.h"
#include "import/digest.h"
#include "import/large.h"
#include "import/patience.h"
#include "import/rdb_forms.h"
#include "import/tally.h"
#include "resp/resp_write.h"

/* Keys go over several connections: while a node makes the requests of one durable, which are as
 * many as it takes from one, the others' are on their way. */
#define LANES 4
#define LANE_REQUESTS 1024
#define LANE_BYTES ((size_t)8 << 20)
/* Other clients wait behind what is under way, and a node pays by the element: so one counts as
 * this many bytes. */
#define ELEMENT_BYTES (LANE_BYTES / 2 / PIECE_ELEMENTS)
#define WINDOW 4096 /* requests of a connection without a reply */
#define WINDOW_BYTES ((size_t)32 << 20)
#define SAMPLE 64            /* one key of so many is compared */
#define SIGN_US 10000000 /* well within the node's pause of expiry (IMPORT_PAUSE_MS) */

enum sent { SENT_RESTORE, SENT_DUMP, SENT_COMMAND };

/* A request that waits for its reply. */
struct request {
    enum sent sent;
    struct rdb_key key; /* name and payload are one piece of memory, owned */
    bool again;     /* it may have been executed already */
    bool was_there; /* DUMP: the key was there before us */
    uint64_t pauses;   /* of the target, when it was sent */
    size_t size;       /* as it was sent, and ELEMENT_BYTES */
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
    uint32_t log_db;   /* that the commands of a log have selected, */
    bool is_in_multi;  /* and whether they have begun a transaction */
    uint64_t sign_us;  /* when target_keep_replaying() last wrote */
    struct buf request;
    uint64_t bulk_max; /* bytes of an argument that it takes */
    struct link link; /* for what is waited for, while the lanes rest */
    struct buf *postponed; /* sources of libraries with a function that another has there */
    size_t postponed_count;
    struct large large;
    struct batcher batcher; /* if it is on, commands go there, not over a lane */
    struct tally tally;
    uint64_t done;
    struct patience patience;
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

/* --- requests --------------------------------------------------------------------------------- */

static void begin(struct target *t, unsigned count)
{
    buf_reset(&t->request);
    buf_printf(&t->request, "*%u\r\n", count);
}

static void add(struct target *t, struct bytes argument)
{
    resp_bulk(&t->request, argument);
}

static void add_number(struct target *t, uint64_t number)
{
    resp_bulk_int64(&t->request, (int64_t)number);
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
    if (r->sent == SENT_RESTORE)
        waiting->size += form_elements(r->key.payload) * ELEMENT_BYTES;
    t->lane->bytes += waiting->size;
    return true;
}

static void encode_select(struct target *t, uint32_t db)
{
    begin(t, 2);
    add(t, BYTES("SELECT"));
    add_number(t, db);
}

static bool reconnect(struct target *t);
static bool take_reply(struct target *t);

/* It is waited for: what came behind a refused one would go into another database. So all keys
 * that are under way in a lane are of one. */
static bool select_db(struct target *t, uint32_t db)
{
    char digits[INT64_DIGITS];
    const char *words[] = {"SELECT", digits};
    redisReply *reply = NULL;
    if (t->lane->has_selected && t->lane->selected == db)
        return true;
    while (t->lane->count > 0)
        if (!take_reply(t))
            return false;
    snprintf(digits, sizeof(digits), "%u", db);
    while ((reply = patience_ask(&t->patience, t->lane->c, 2, words)) == NULL)
        if (!reconnect(t))
            return false;
    t->lane->has_selected = reply->type != REDIS_REPLY_ERROR;
    t->lane->selected = db;
    if (!t->lane->has_selected)
        give_up(t,
                reply_is_error(reply, "ERR DB index")
                    ? "the source has more databases (raise 'databases')"
                    : "SELECT is refused",
                reply->str);
    freeReplyObject(reply);
    return t->lane->has_selected;
}

static bool send_restore(struct target *t, const struct request *r)
{
    if (!select_db(t, r->key.db))
        return false;
    begin(t, t->o.replace ? 6 : 5);
    add(t, BYTES("RESTORE"));
    add(t, r->key.name);
    add_number(t, r->key.expire_ms);
    add(t, r->key.payload);
    add(t, BYTES("ABSTTL"));
    if (t->o.replace)
        add(t, BYTES("REPLACE"));
    return put(t, r, buf_bytes(&t->request));
}

static bool send_dump(struct target *t, const struct request *r)
{
    if (!select_db(t, r->key.db))
        return false;
    begin(t, 2);
    add(t, BYTES("DUMP"));
    add(t, r->key.name);
    return put(t, r, buf_bytes(&t->request));
}

/* --- replies ---------------------------------------------------------------------------------- */

static void forget(struct request *r)
{
    free((void *)r->key.name.data);
    r->key.name = r->key.payload = BYTES_NONE;
}

static bool is_in_sample(const struct target *t, struct bytes name)
{
    [[gnu::nonstring]] static const uint8_t key[SIPHASH_KEY_SIZE] = "some of the keys";
    return t->o.verify == VERIFY_ALL ||
           (t->o.verify == VERIFY_SAMPLE && siphash(key, name) % SAMPLE == 0);
}

static void on_dump(struct target *t, struct request *r, const redisReply *reply)
{
    uint64_t want = 0, got = 1;
    const bool is_there = reply->type == REDIS_REPLY_STRING;
    if (reply->type == REDIS_REPLY_ERROR) {
        tally_not_compared(&t->tally, &r->key, r->was_there, reply->str);
        return;
    }
    if (!is_there && rdb_key_is_due(&r->key))
        return;
    const bool same = is_there && payload_digest(r->key.payload, &want) &&
                      payload_digest(bytes_of(reply->str, reply->len), &got) && want == got;
    const bool is_ours = r->was_there && r->again && same;
    if (is_ours)
        tally_restored(&t->tally, &r->key);
    tally_compared(&t->tally, &r->key, r->was_there && !is_ours,
                   same ? FOUND_SAME : is_there ? FOUND_OTHER : FOUND_NONE);
}

/* True: r goes on to be compared, and keeps its memory. */
static bool on_restore(struct target *t, struct request *r, const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ERROR) {
        tally_restored(&t->tally, &r->key);
        return is_in_sample(t, r->key.name);
    }
    if (reply_is_error(reply, "BUSYKEY")) {
        r->was_there = true;
        return true;
    }
    tally_refused(&t->tally, &r->key, reply->str);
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

static bool on_command(struct target *t, const redisReply *reply)
{
    if ((reply = error_in(reply)) == NULL)
        return true;
    if (reply_is_error(reply, "ERR EXEC without MULTI")) /* Redis 6.2 writes such, and reads them */
        return true;
    return give_up(t, "a command or library of the source is refused", reply->str);
}

/* Of the present lane; false: the node did not come back. */
static bool connect_lane(struct target *t, struct error *e)
{
    t->lane->c = patience_connect(&t->patience, &t->o.address, t->replays, e);
    return t->lane->c != NULL;
}

/* All that waits goes again, over a new connection: what may have been executed is then there. */
static bool reconnect(struct target *t)
{
    struct request *waiting = xmalloc(t->lane->count * sizeof(*waiting) + 1);
    const size_t count = t->lane->count;
    char why[128];
    snprintf(why, sizeof(why), "%s", address_failure(t->lane->c));
    for (size_t i = 0; i < count; i++)
        waiting[i] = t->lane->window[(t->lane->first + i) % WINDOW];
    t->lane->count = t->lane->bytes = 0;
    t->lane->has_selected = false;
    redisFree(t->lane->c);
    t->lane->c = NULL;
    patience_pause();
    struct error e = {0};
    bool right = (patience_lasts(&t->patience) && connect_lane(t, &e)) ||
                 give_up(t, "the connection is lost", e.status != STATUS_OK ? e.text : why);
    for (size_t i = 0; i < count; i++) {
        struct request *r = &waiting[i];
        r->again = true;
        if (right && r->sent == SENT_COMMAND)
            right = give_up(t,
                            "the connection was lost while commands were under way, "
                            "of which some may have been executed",
                            why);
        if (right)
            right = r->sent == SENT_RESTORE ? send_restore(t, r) : send_dump(t, r);
        if (!right)
            forget(r);
    }
    free(waiting);
    return right;
}

static bool try_again(struct target *t, struct request *r, const redisReply *reply)
{
    if (!patience_lasts(&t->patience)) {
        forget(r);
        return give_up(t, "it does not take keys", reply->str);
    }
    if (r->pauses == t->pauses) { /* one pause serves all that were under way with it */
        patience_pause();
        t->pauses++;
    }
    r->again = r->again || reply_is_error(reply, "UNCERTAIN");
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
    const bool fails = is_key && patience_helps(reply);
    if (!fails)
        patience_renew(&t->patience);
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
        t->done++;
        right = on_command(t, reply);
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

/* A request puts at most one other behind itself: DUMP. */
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

bool target_restore(struct target *t, const struct rdb_key *key)
{
    if (key->db >= SOURCE_DATABASES_MAX)
        return give_up(t, "the source has more databases", "at most 65536 are copied");
    if (!t->replays && rdb_key_is_due(key)) {
        tally_expired(&t->tally, key);
        return true;
    }
    if (key->payload.size > t->bulk_max) { /* it would end the connection */
        tally_too_large(&t->tally, key);
        return true;
    }
    if (!make_room_for_key(t) || !select_db(t, key->db))
        return false;
    char *memory = xmalloc(key->name.size + key->payload.size + 1);
    memcpy(memory, bytes_data(key->name), key->name.size);
    memcpy(memory + key->name.size, key->payload.data, key->payload.size);
    struct request r = {.sent = SENT_RESTORE, .key = *key};
    r.key.name.data = memory;
    r.key.payload.data = memory + key->name.size;
    return send_restore(t, &r);
}

bool target_begin_large(struct target *t, const struct rdb_key *key, bool *takes_pieces)
{
    const struct large_options o = {.link = &t->link, .tally = &t->tally,
                                    .replace = t->o.replace, .replays = t->replays,
                                    .verifies = is_in_sample(t, key->name),
                                    .bulk_max = t->bulk_max};
    *takes_pieces = false;
    if (key->db >= SOURCE_DATABASES_MAX) /* target_restore() says so */
        return true;
    link_aim(&t->link, &t->o.address, t->replays, key->db);
    return target_finish(t) && (large_begin(&t->large, &o, key, takes_pieces) ||
                                give_up(t, "a large value", t->link.error.text));
}

bool target_piece(struct target *t, const struct piece *piece)
{
    t->done += piece->is_last;
    target_keep_replaying(t); /* a value that is there is only read */
    return large_piece(&t->large, piece) || give_up(t, "a large value", t->link.error.text);
}

/* A request that may be run twice. NULL: nothing more can be done. */
static redisReply *call(struct target *t, const struct bytes *words, size_t count)
{
    link_aim(&t->link, &t->o.address, t->replays, 0);
    link_send(&t->link, words, count);
    redisReply *reply = link_reply(&t->link);
    if (reply == NULL)
        give_up(t, "it takes no requests", t->link.error.text);
    return reply;
}

/* Whether a library with this very source is there. */
static bool has_library(struct target *t, struct bytes source)
{
    const struct bytes list[] = {BYTES("FUNCTION"), BYTES("LIST"), BYTES("WITHCODE")};
    redisReply *all = call(t, list, ARRAY_COUNT(list));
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

static bool await_replies(struct target *t);

static void postpone(struct target *t, struct bytes source)
{
    t->postponed = xrealloc(t->postponed, (t->postponed_count + 1) * sizeof(*t->postponed));
    struct buf *copy = &t->postponed[t->postponed_count++];
    *copy = (struct buf){0};
    buf_append_bytes(copy, source);
}

static void forget_postponed(struct target *t)
{
    while (t->postponed_count > 0)
        buf_clear(&t->postponed[--t->postponed_count]);
    free(t->postponed);
    t->postponed = NULL;
}

/* There are few: each is waited for. */
static bool load_library(struct target *t, struct bytes source, bool may_postpone)
{
    const struct bytes load[] = {BYTES("FUNCTION"), BYTES("LOAD"),
                                 t->o.replace ? BYTES("REPLACE") : source, source};
    redisReply *reply = await_replies(t) ? call(t, load, t->o.replace ? 4 : 3) : NULL;
    if (reply == NULL)
        return false;
    const bool is_there =
        reply->type == REDIS_REPLY_ERROR && strstr(reply->str, "already exists") != NULL;
    if (is_there && may_postpone) {
        postpone(t, source);
        freeReplyObject(reply);
        return true;
    }
    const bool right = reply->type != REDIS_REPLY_ERROR || is_there ||
                       give_up(t, "a library of the source is refused", reply->str);
    if (right && is_there && !has_library(t, source)) {
        fprintf(stderr, "%s%s\n", reply->str,
                t->o.replace ? " in a library that stays (FUNCTION DELETE removes that)"
                             : ", with other functions, and stays (--replace allows that)");
        t->tally.libraries_differ++;
    }
    t->tally.libraries += right;
    freeReplyObject(reply);
    return t->error.status == STATUS_OK;
}

bool target_library(struct target *t, struct bytes source)
{
    return load_library(t, source, t->o.replace);
}

/* First together, as they may have exchanged functions; then each, which tells what is refused. */
static bool load_postponed(struct target *t)
{
    if (t->postponed_count == 0)
        return true;
    struct buf payload = {0};
    for (size_t i = 0; i < t->postponed_count; i++)
        rdb_put_library(&payload, buf_bytes(&t->postponed[i]));
    rdb_put_footer(&payload, 0);
    const struct bytes restore[] = {BYTES("FUNCTION"), BYTES("RESTORE"), buf_bytes(&payload),
                                    BYTES("REPLACE")};
    if (payload.size <= t->bulk_max)
        freeReplyObject(call(t, restore, ARRAY_COUNT(restore)));
    buf_clear(&payload);
    bool right = true;
    for (size_t i = 0; i < t->postponed_count && right; i++)
        right = load_library(t, buf_bytes(&t->postponed[i]), false);
    forget_postponed(t);
    return right;
}

void target_lacks_libraries(struct target *t, const char *why)
{
    fprintf(stderr, "libraries of functions, if the source has any, are left out: %s\n", why);
    t->tally.libraries_differ++;
}

/* Bytes of the largest argument of a whole request in RESP. */
static uint64_t largest_argument(struct bytes request)
{
    uint64_t largest = 0;
    for (size_t left = command_take_count(&request); left > 0; left--) {
        const size_t size = command_take_word(&request).size;
        largest = MAX(largest, size);
    }
    return largest;
}

static bool give_up_commands(struct target *t)
{
    return give_up(t, "commands cannot be run", t->batcher.link.error.text);
}

static bool begin_batches(struct target *t, bool fits_batches)
{
    if (fits_batches && !batcher_begin(&t->batcher, &t->o.address))
        return give_up_commands(t);
    if (!t->batcher.is_on)
        fprintf(stderr,
                "going on without RAFT REPLAY (%s): a stall or a lost connection ends the run\n",
                fits_batches ? t->batcher.link.error.text : "not all commands are known writes");
    return true;
}

bool target_begin_replay(struct target *t, bool fits_batches)
{
    const char *words[] = {"CLIENT", "IMPORT-SOURCE", "ON"};
    CHECK(t->lane == t->lanes && t->lane->count == 0);
    redisReply *reply = patience_ask(&t->patience, t->lane->c, 3, words);
    t->sign_us = clock_boot_us();
    /* A lost connection is no refusal: the next one asks again. */
    t->replays = reply == NULL || reply->type == REDIS_REPLY_STATUS;
    if (!t->replays)
        fprintf(stderr,
                "the node refuses CLIENT IMPORT-SOURCE (%s); going on without: a key is lost if "
                "its deadline passes before a command arrives that moves it\n",
                address_why_not(t->lane->c, reply));
    freeReplyObject(reply);
    return !t->replays || begin_batches(t, fits_batches);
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
        freeReplyObject(t->batcher.is_on
                            ? redisCommand(c, "RAFT REPLAY %lld 0", (long long)t->batcher.id)
                            : redisCommand(c, "SETRANGE avow-import 0 %s", ""));
    redisFree(c);
}

static bool add_to_batch(struct target *t, struct bytes request, const char *name)
{
    return batcher_add(&t->batcher, request, name, t->is_in_multi) || give_up_commands(t);
}

bool target_select(struct target *t, uint32_t db)
{
    bool right = target_keep_order(t);
    if (t->batcher.is_on) {
        encode_select(t, db);
        return right && add_to_batch(t, buf_bytes(&t->request), "select");
    }
    t->log_db = db;
    return right && select_db(t, db);
}

/* While the source was quiet the node may have restarted, or closed the connection for its
 * "timeout". No command is in doubt then. The next one waits until the node serves. */
static bool renew_if_closed(struct target *t)
{
    struct pollfd p = {.fd = t->lane->c->fd, .events = POLLIN};
    if (t->lane->count > 0 || t->is_in_multi || poll(&p, 1, 0) <= 0)
        return true;
    freeReplyObject(call(t, (struct bytes[]){BYTES("DBSIZE")}, 1));
    t->lane->has_selected = false;
    return target_select(t, t->log_db);
}

bool target_command(struct target *t, struct bytes request, const char *name)
{
    if (request.size > t->bulk_max && largest_argument(request) > t->bulk_max)
        return give_up(t, "a command of the source has an argument that is larger than",
                       "proto-max-bulk-len (CONFIG SET it there)");
    if ((!t->in_order || t->postponed_count > 0) && !target_keep_order(t))
        return false;
    if (!t->batcher.is_on && !(make_room(t, WINDOW_LEFT, WINDOW_BYTES) && renew_if_closed(t)))
        return false;
    if (strcmp(name, "select") == 0) {
        t->lane->has_selected = false;
        t->log_db = command_selected(request);
    }
    t->is_in_multi = command_leaves_multi_open(name, t->is_in_multi);
    t->tally.commands++;
    if (!t->batcher.is_on)
        return put(t, &(struct request){.sent = SENT_COMMAND}, request);
    t->done++;
    return add_to_batch(t, request, name);
}

bool target_is_in_multi(const struct target *t)
{
    return t->is_in_multi;
}

void target_left_out(struct target *t, const struct rdb_key *key, const char *what)
{
    tally_left_out(&t->tally, key, what);
}

static bool await_replies(struct target *t)
{
    struct lane *const last = t->lane;
    if (t->error.status != STATUS_OK)
        return false;
    for (t->lane = t->lanes; t->lane < t->lanes + LANES; t->lane++)
        while (t->lane->count > 0)
            if (!take_reply(t))
                return false; /* nothing more is done */
    t->lane = last;
    return batcher_finish(&t->batcher) || give_up_commands(t);
}

bool target_finish(struct target *t)
{
    return await_replies(t) && load_postponed(t);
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
    redisReply *reply = call(t, (struct bytes[]){BYTES("INFO"), BYTES("keyspace")}, 2);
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
static uint64_t ask_bulk_max(struct target *t)
{
    const char *words[] = {"CONFIG", "GET", "proto-max-bulk-len"};
    redisReply *reply = patience_ask(&t->patience, t->lane->c, 3, words);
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
        t->bulk_max = ask_bulk_max(t);
        if (t->lane->c->err == 0)
            return t;
        /* Patience is for a node that has served: this may be the wrong port. */
        (void)!fail(e, STATUS_IO, "%s:%d does not answer: %s%s", t->o.address.host,
                    t->o.address.port, address_failure(t->lane->c),
                    t->o.address.is_secure ? "" : " (if it speaks TLS there: rediss://)");
    }
    target_free(t);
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
    forget_postponed(t);
    buf_clear(&t->request);
    link_clear(&t->link);
    batcher_clear(&t->batcher);
    large_clear(&t->large);
    tally_clear(&t->tally);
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
    return t->tally.commands > 0;
}

uint64_t target_done(const struct target *t)
{
    return t->done;
}

bool target_has_all(const struct target *t)
{
    return tally_is_well(&t->tally);
}

bool target_report(const struct target *t)
{
    return tally_report(&t->tally);
}
