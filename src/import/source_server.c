/* source_server.c -- a server that runs: as one of its replicas (PSYNC), or by SCAN and DUMP. */

#include <errno.h>
#include <hiredis/hiredis.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "command/rdb.h"
#include "import/patience.h"
#include "import/psync.h"
#include "import/rdb_pieces.h"
#include "import/source.h"

#define ACK_US 1000000
#define SIGNAL_AGAIN_US 500000 /* sooner it is the same one: timeout(1) sends each twice */
#define SCAN_COUNT 1000
/* Of the DUMPs that are asked for together. The source makes all their replies at once, and counts
 * them towards its maxmemory: it evicts keys for them, or refuses writes. */
#define DUMPS_BYTES ((uint64_t)2 << 20)

static volatile sig_atomic_t is_asked_to_end;

static void say_in_handler(const char *text)
{
    const int cause = errno;
    (void)!write(STDERR_FILENO, text, strlen(text)); /* there is nobody else to tell */
    errno = cause;
}

/* The rest of a copy, or a backlog, may take hours. */
static void on_signal(int number)
{
    static uint64_t asked_us;
    if (!is_asked_to_end) {
        asked_us = clock_boot_us();
        is_asked_to_end = 1;
        say_in_handler("\nending once all that the source has is there; Ctrl-C again breaks off\n");
    } else if (number == SIGINT && clock_boot_us() - asked_us >= SIGNAL_AGAIN_US) {
        say_in_handler("\navow-import: broken off: the target lacks a part of the data, and a "
                       "second run needs an empty cluster\n");
        _exit(1);
    }
}

struct replica {
    const struct server_options *o;
    struct target *target;
    struct progress *progress;
    struct error *e;
    redisContext *c;     /* the replication connection; its reader is not used behind PSYNC */
    struct input in;
    struct psync answer;
    uint64_t stream; /* position of the input there */
    uint32_t stream_db; /* selected there */
    uint64_t acked_us, heard_us;
    bool is_avow;
    bool has_expiretime;      /* PEXPIRETIME; before 7.0 there was PTTL alone */
    size_t dumps_max;         /* that are asked for together next, */
    uint64_t dumped_bytes;    /* and what has come of them */
};

static bool stop(struct replica *r, const char *format, const char *detail)
{
    if (r->e->status == STATUS_OK)
        (void)!fail(r->e, STATUS_IO, format, detail);
    return false;
}

static bool lose_source(struct replica *r)
{
    return stop(r, "the connection to the source is lost: %s", address_failure(r->c));
}

/* --- whether it is a source ------------------------------------------------------------------- */

/* What is sent would come back: with --follow for ever. id: of replication; may be empty. */
static bool is_apart_from_target(struct replica *r, const char *id)
{
    return *id == '\0' || strcmp(id, target_info(r->target).replication_id) != 0 ||
           stop(r, "%s", "the source is the target, or its primary or a replica: --to names a node "
                "of the cluster that is to be filled");
}

static void tell_lost_primary(const struct server_info *info)
{
    if (info->lacks_primary)
        fprintf(stderr, "the source is a replica whose link to its primary is down: its data may "
                        "be old\n");
}

/* Those that are refused would give nothing, or a part, as if that were all. A replica that has
 * lost its primary may hold all that is left. */
static bool is_fit(struct replica *r, const struct server_info *info)
{
    if (info->is_sentinel)
        return stop(r, "%s", "the source is a Sentinel, which has no data: SENTINEL "
                    "get-master-addr-by-name NAME tells where that is");
    if (info->is_loading && !info->is_avow)
        return stop(r, "%s", "the source is still loading its data");
    if (info->lacks_primary && !info->has_keys)
        return stop(r, "%s", "the source is a replica without keys whose link to its primary is "
                    "down");
    tell_lost_primary(info);
    if (info->is_in_cluster && !info->is_avow && !r->o->cluster)
        fprintf(stderr, "the source is one node of a Redis Cluster, and has the keys of its own "
                        "slots only: --cluster copies all\n");
    return (info->lacks_primary && !r->o->follow) || is_apart_from_target(r, info->replication_id);
}

/* --- a full copy ------------------------------------------------------------------------------ */

static bool copy_all(struct replica *r)
{
    struct sender sender = {r->target, r->progress, &r->in};
    struct rdb_visitor visitor = sender_visitor(&sender);
    visitor.stream_db = &r->stream_db;
    r->progress->total = r->o->cluster ? 0 : r->answer.size;
    if (r->o->follow && !target_begin_replay(r->target, true))
        return false;
    if (!psync_read_rdb(&r->in, &r->answer, &visitor))
        return false;
    r->stream = r->in.position;
    return target_finish(r->target);
}

/* --- what is written from then on ------------------------------------------------------------- */

static uint64_t applied(const struct replica *r)
{
    return r->answer.offset + r->in.position - r->stream;
}

static void acknowledge(struct replica *r)
{
    if (clock_boot_us() - r->acked_us < ACK_US)
        return;
    r->acked_us = clock_boot_us();
    psync_acknowledge(r->c, applied(r));
}

/* Over a new connection: the source closes one that is idle for its "timeout". */
static bool ask_offset(struct replica *r, struct server_info *info)
{
    redisContext *c = address_connect(&r->o->address, r->e);
    if (c == NULL)
        return false;
    redisReply *reply = redisCommand(c, "INFO replication");
    const bool says = reply != NULL && reply->type == REDIS_REPLY_STRING;
    *info = says ? server_info_parse(reply->str) : (struct server_info){0};
    if (!info->has_offset)
        stop(r, "the source does not tell its offset: %s", address_why_not(c, reply));
    freeReplyObject(reply);
    redisFree(c);
    return info->has_offset;
}

/* Waits for bytes, a second at the most. */
static bool is_quiet(const struct replica *r)
{
    struct pollfd p = {.fd = r->in.fd, .events = POLLIN};
    return r->in.ahead.size == 0 && poll(&p, 1, 1000) <= 0;
}

/* Over a new connection, for what follows offset. False: e says why. */
static bool ask_again(struct replica *r, const char *id, uint64_t offset, struct error *e)
{
    const struct psync_question question = {id, offset, spool_default_dir(), SPOOL_RESERVE};
    input_close(&r->in);
    spool_forget(&r->answer.spool);
    redisFree(r->c);
    *e = (struct error){0};
    r->answer.is_full = false;
    r->c = address_connect(&r->o->address, e);
    if (r->c != NULL && psync_ask(r->c, &question, &r->in, &r->answer, e))
        return true;
    if (e->status == STATUS_OK)
        *e = r->in.error;
    return false;
}

/* Goes on behind the last whole command, as long as the source has what was written since. */
static bool reconnect(struct replica *r, struct patience *patience, uint64_t offset)
{
    const struct psync before = r->answer;
    struct error e = r->in.error;
    bool is_back = false;
    if (!target_finish(r->target))
        return false;
    fprintf(stderr, "%s; connecting again\n", e.text);
    while (!is_back && patience_lasts(patience)) {
        patience_pause();
        target_keep_replaying(r->target);
        is_back = ask_again(r, before.id, offset, &e);
        if (r->answer.is_full)
            return stop(r, "%s", "the source no longer has what was written while the connection "
                        "was lost: it has restarted, or its repl-backlog-size is too small");
        if (is_asked_to_end)
            break;
    }
    r->stream = r->in.position;
    return is_back || stop(r, "the connection to the source is lost: %s", e.text);
}

/* One command, if it comes within a second. */
static bool follow_on(struct replica *r, struct patience *patience, struct buf *raw)
{
    char name[COMMAND_NAME_SIZE];
    const uint64_t offset = applied(r);
    const bool is_silent = is_quiet(r);
    if (is_silent && clock_boot_us() - r->heard_us < PSYNC_SILENCE_US)
        return true;
    if (is_silent)
        input_fail(&r->in, "nothing has come for a minute");
    const bool has_command = !is_silent && command_next(&r->in, raw, name);
    if (has_command || is_silent)
        patience_renew(patience);
    const bool right =
        has_command ? command_forward(r->target, raw, name) : reconnect(r, patience, offset);
    r->heard_us = clock_boot_us();
    return right;
}

/* The offset in AvowDB's INFO counts entries of its log, not bytes of this stream. Builds whose
 * streams begin at 0 know no marks. */
static bool ends_by_mark(const struct replica *r)
{
    return r->is_avow && r->answer.offset != 0;
}

/* After a failover or a restart the address leads to another server, whose offset says nothing of
 * this stream, while the old connection may just be silent. */
static bool tell_end(struct replica *r)
{
    struct server_info info;
    if (ends_by_mark(r)) {
        fprintf(stderr, "followed up to where the source was at Ctrl-C\n");
        return true;
    }
    if (!ask_offset(r, &info))
        return false;
    if (!r->is_avow && *info.replication_id != '\0' &&
        strcmp(info.replication_id, r->answer.id) != 0)
        return stop(r, "%s", "another server answers at the address of the source, or it has "
                    "restarted or failed over: what was written there since is missing");
    tell_lost_primary(&info);
    fprintf(stderr, "followed up to offset %" PRIu64 "; the source is at %" PRIu64 "\n",
            applied(r), info.offset);
    return true;
}

/* Until it is asked to end; then to where the source was at that moment. */
static bool follow(struct replica *r)
{
    struct buf raw = {0};
    struct patience patience = {0};
    struct server_info at_end = {0};
    bool is_ending = false;
    bool right = target_select(r->target, r->stream_db);
    fprintf(stderr, "the copy is %s; following what is written (end with Ctrl-C)\n",
            target_has_all(r->target) ? "complete" : "NOT complete, as told above");
    r->heard_us = clock_boot_us();
    while (right && (!at_end.has_offset || applied(r) < at_end.offset) &&
           !psync_is_mark(buf_bytes(&raw))) {
        acknowledge(r);
        target_keep_replaying(r->target);
        if (is_asked_to_end && !is_ending) {
            is_ending = true;
            right = ends_by_mark(r) ? psync_ask_mark(r->c, r->e) : ask_offset(r, &at_end);
        }
        right = right && follow_on(r, &patience, &raw);
        if (right && r->in.ahead.size == 0)
            right = target_finish(r->target);
        progress_show(r->progress, target_done(r->target), 0);
    }
    buf_clear(&raw);
    return right && tell_end(r) && target_finish(r->target);
}

/* --- SCAN and DUMP ---------------------------------------------------------------------------- */

/* Of a key that is gone meanwhile DUMP is nil; if it goes just behind that, its time is -2. */
static bool take_key(struct replica *r, uint32_t db, const redisReply *name, uint64_t now_ms)
{
    redisReply *payload = NULL, *ttl = NULL;
    bool right = redisGetReply(r->c, (void **)&payload) == REDIS_OK &&
                 redisGetReply(r->c, (void **)&ttl) == REDIS_OK;
    if (!right)
        lose_source(r);
    else if (payload->type == REDIS_REPLY_ERROR || ttl->type != REDIS_REPLY_INTEGER)
        right = stop(r, "the source does not give its keys: %s",
                     payload->type == REDIS_REPLY_ERROR ? payload->str : ttl->str);
    else if (payload->type == REDIS_REPLY_STRING && payload->len > RDB_FOOTER_SIZE &&
             ttl->integer != -2) {
        const struct rdb_key key = {.db = db,
                                    .type = (uint8_t)payload->str[0],
                                    .name = bytes_of(name->str, name->len),
                                    .payload = bytes_of(payload->str, payload->len),
                                    .expire_ms =
                                        ttl->integer >= 0 ? now_ms + (uint64_t)ttl->integer : 0};
        struct sender sender = {r->target, r->progress, &r->in};
        const struct rdb_visitor visitor = sender_visitor(&sender);
        r->dumped_bytes += payload->len;
        right = pieces_of_dump(&key, &visitor);
    }
    freeReplyObject(payload);
    freeReplyObject(ttl);
    return right;
}

/* SCAN gives keys in the order of their hashes, so these tell how large the next ones will be. */
static bool take_keys(struct replica *r, uint32_t db, redisReply *const *names, size_t count)
{
    bool right = true;
    for (size_t i = 0; i < count; i++) {
        redisAppendCommand(r->c, "DUMP %b", names[i]->str, names[i]->len);
        redisAppendCommand(r->c, r->has_expiretime ? "PEXPIRETIME %b" : "PTTL %b", names[i]->str,
                           names[i]->len);
    }
    const uint64_t now_ms = r->has_expiretime ? 0 : clock_wall_ms();
    r->dumped_bytes = 0;
    for (size_t i = 0; right && i < count; i++)
        right = take_key(r, db, names[i], now_ms);
    const uint64_t fitting = MAX(DUMPS_BYTES / (r->dumped_bytes / count + 1), 1);
    r->dumps_max = (size_t)MIN(fitting, 2 * MIN(r->dumps_max, SCAN_COUNT));
    progress_show(r->progress, target_done(r->target), 0);
    return right;
}

static bool scan_part(struct replica *r, uint32_t db, char cursor[static 32])
{
    redisReply *reply = redisCommand(r->c, "SCAN %s COUNT %d", cursor, SCAN_COUNT);
    bool right = reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2;
    if (!right) {
        stop(r, "the source cannot be scanned: %s", address_why_not(r->c, reply));
        freeReplyObject(reply);
        return false;
    }
    const redisReply *names = reply->element[1];
    snprintf(cursor, 32, "%s", reply->element[0]->str);
    for (size_t done = 0, count; right && done < names->elements; done += count) {
        count = MIN(names->elements - done, r->dumps_max);
        right = take_keys(r, db, names->element + done, count);
    }
    freeReplyObject(reply);
    return right;
}

static bool scan_libraries(struct replica *r)
{
    redisReply *reply = redisCommand(r->c, "FUNCTION LIST WITHCODE");
    bool right = reply != NULL || lose_source(r);
    for (size_t i = 0; right && reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        const redisReply *library = reply->element[i];
        for (size_t j = 0; right && j + 1 < library->elements; j += 2)
            if (strcmp(library->element[j]->str, "library_code") == 0)
                right = target_library(r->target, bytes_of(library->element[j + 1]->str,
                                                           library->element[j + 1]->len));
    }
    if (right && reply->type == REDIS_REPLY_ERROR && !strstr(reply->str, "unknown command"))
        target_lacks_libraries(r->target, reply->str); /* before 7.0 there are none */
    freeReplyObject(reply);
    return right;
}

/* DUMP counts as a use of the key, so a cache would take all its keys for equally hot. Servers
 * before 7.2 refuse NO-TOUCH. */
static bool scan_all(struct replica *r)
{
    freeReplyObject(redisCommand(r->c, "CLIENT NO-TOUCH ON"));
    redisReply *time = redisCommand(r->c, "PEXPIRETIME x");
    r->has_expiretime = time != NULL && time->type == REDIS_REPLY_INTEGER;
    freeReplyObject(time);
    redisReply *reply = redisCommand(r->c, "INFO keyspace");
    bool right = reply != NULL && reply->type == REDIS_REPLY_STRING;
    if (!right)
        stop(r, "the source does not tell its databases: %s", address_why_not(r->c, reply));
    right = right && target_keep_order(r->target); /* SCAN may tell a key twice */
    const char *line = right ? reply->str : "";
    while (right && (line = strstr(line, "\ndb")) != NULL) {
        const uint32_t db = (uint32_t)strtoul(line += 3, NULL, 10);
        char cursor[32] = "0";
        redisReply *selected = redisCommand(r->c, "SELECT %u", db);
        right = selected != NULL && selected->type == REDIS_REPLY_STATUS;
        if (!right)
            stop(r, "the source does not let us into a database: %s",
                 address_why_not(r->c, selected));
        freeReplyObject(selected);
        r->dumps_max = 1;
        do
            right = right && scan_part(r, db, cursor);
        while (right && strcmp(cursor, "0") != 0);
    }
    freeReplyObject(reply);
    return right && scan_libraries(r) && target_finish(r->target);
}

/* --- all of it -------------------------------------------------------------------------------- */

static bool run(struct replica *r)
{
    const struct psync_question question = {
        .id = "", .spool_dir = r->o->follow ? spool_default_dir() : NULL,
        .spool_reserve = SPOOL_RESERVE};
    const struct server_info info = server_info_ask(r->c);
    r->is_avow = info.is_avow;
    if (!is_fit(r, &info))
        return false;
    if (!r->o->scan && psync_ask(r->c, &question, &r->in, &r->answer, r->e))
        return (*info.replication_id != '\0' || is_apart_from_target(r, r->answer.id)) &&
               copy_all(r) && (!r->o->follow || follow(r));
    const bool refused = r->answer.is_refused;
    if (!r->o->scan && !refused)
        return false;
    if (r->o->follow)
        return stop(r, "%s", "only a source that copies to replicas can be followed");
    if (refused) {
        fprintf(stderr, "%s; going on by SCAN and DUMP: what is written meanwhile may be missing\n",
                r->e->text);
        *r->e = (struct error){0};
        redisFree(r->c);
        r->c = address_connect(&r->o->address, r->e);
    }
    return r->c != NULL && scan_all(r);
}

bool source_server(const struct server_options *options, struct target *target,
                   struct progress *progress, struct error *e)
{
    struct replica r = {.o = options, .target = target, .progress = progress, .e = e, .in.fd = -1};
    const struct sigaction action = {.sa_handler = on_signal};
    r.c = address_connect(&options->address, e);
    if (options->follow) {
        sigaction(SIGINT, &action, NULL);
        sigaction(SIGTERM, &action, NULL);
    }
    const bool right = r.c != NULL && run(&r);
    if (!right && e->status == STATUS_OK)
        *e = r.in.error.status != STATUS_OK ? r.in.error : *target_error(target);
    redisFree(r.c);
    input_close(&r.in);
    return right;
}
