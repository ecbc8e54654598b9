/* follow.c -- see follow.h. */

#include "server/follow.h"

#include <string.h>

#include "base/encode.h"
#include "base/log.h"
#include "command/acl_user.h"
#include "command/settings.h"
#include "keyspace/keyspace.h"
#include "machine/follow.h"
#include "resp/resp_write.h"
#include "server/local.h"
#include "server/node.h"
#include "server/route.h"

#define PAUSE_MIN_US 1000000 /* after a reader that ended */
#define PAUSE_MAX_US 60000000
#define PATIENCE_US 1000000       /* with another node's reader that makes no progress */
#define LONG_PATIENCE_US 20000000 /* if a copy or a backlog would be lost with it */

/* --- the reader ------------------------------------------------------------------------------- */

const struct follow *follow_source(struct server *s)
{
    const struct follow *f = s->follower.source;
    return f != NULL && f->is_on ? f : NULL;
}

static bool follows(struct server *s)
{
    return s->is_ready && !s->is_stopping && follow_source(s) != NULL;
}

static bool should_run(struct server *s)
{
    return follows(s) && s->status.role == RAFT_LEADER;
}

static void note_progress(struct server *s)
{
    struct follower *f = &s->follower;
    if (follow_source(s)->offset != f->seen_offset)
        f->moved_us = s->now_us;
    f->seen_offset = follow_source(s)->offset;
}

/* Whether the reader that sent last is left alone: by the leader, or by its node that leads no
 * more. */
static bool reader_stays(struct server *s)
{
    const struct follow *source = follow_source(s);
    const uint64_t quiet_us = s->now_us - s->follower.moved_us;
    if (!follows(s) || source->problem[0] != '\0' || source->reader_node == 0)
        return false;
    if (source->reader_node == node_id(s->node))
        return s->follower.child.pid != 0 && quiet_us < LONG_PATIENCE_US;
    const bool has_much = source->phase == FOLLOW_COPIES || source->has_backlog;
    return should_run(s) && shard_relays_to(s->shard, source->reader_node) &&
           quiet_us < (has_much ? LONG_PATIENCE_US : PATIENCE_US);
}

static void start(struct server *s)
{
    static char option[] = "--follow-source";
    const struct follow *source = follow_source(s);
    struct buf told = {0};
    char digits[INT64_DIGITS];
    struct conn *c = child_start(s, &s->follower.child, option, "follow another server");
    if (c == NULL)
        return;
    c->is_follower = true;
    s->follower.asked = source->asked;
    resp_array(&told, CHILD_TLS_WORDS + 4);
    child_tell_tls(s, &told);
    child_tell(&told, s->shared_id);
    child_tell(&told, s->config.dir);
    resp_bulk(&told, bytes_from_uint64((uint64_t)s->config.disk_reserve, digits));
    resp_bulk(&told, bytes_from_uint64(s->status.level, digits));
    conn_push(c, buf_bytes(&told));
    buf_clear(&told);
    log_info("follow", "a reader of the source was started", "source=%s:%u pid=%d", source->host,
             source->port, (int)s->follower.child.pid);
}

/* A source that brings nothing new is asked less and less often: a copy that is refused in the end
 * costs it, and this cluster, as much as one that is not. */
static void plan_next(struct server *s)
{
    struct follower *f = &s->follower;
    const struct follow *source = follow_source(s);
    const uint64_t offset = source->phase == FOLLOW_STREAMS ? source->offset : 0;
    f->pause_us = offset > f->offset ? 0 : f->pause_us;
    f->pause_us = MIN(MAX(2 * f->pause_us, PAUSE_MIN_US), PAUSE_MAX_US);
    f->next_us = s->now_us + f->pause_us;
    f->offset = offset;
    f->run = source->run;
}

/* REPLICAOF was said again since. */
static bool is_asked_anew(struct server *s)
{
    struct follower *f = &s->follower;
    if (f->run == follow_source(s)->run)
        return false;
    f->pause_us = f->offset = 0;
    return true;
}

/* The reader is of an earlier REPLICAOF. It learns that only when its source speaks. */
static bool is_outdated(struct server *s)
{
    const uint64_t asked = follow_source(s)->asked;
    return asked != 0 && asked != s->follower.asked;
}

void follow_cron(struct server *s)
{
    struct follower *f = &s->follower;
    if (s->shard != NULL)
        f->source = machine_follow(shard_machine(s->shard));
    if (follows(s) && is_outdated(s))
        child_end(s, &f->child);
    if (child_has_ended(s, &f->child) && should_run(s)) {
        plan_next(s);
        log_warn("follow", "the reader of the source ended, and is started again",
                 "in_seconds=%u problem=\"%s\"", (unsigned)(f->pause_us / 1000000),
                 follow_source(s)->problem);
    }
    if (follows(s))
        note_progress(s);
    if (reader_stays(s))
        return;
    if (!should_run(s)) {
        child_end(s, &f->child);
        f->next_us = f->pause_us = f->offset = 0;
    } else if (f->child.pid == 0 && (s->now_us >= f->next_us || is_asked_anew(s))) {
        f->next_us = s->now_us + PAUSE_MIN_US; /* if it cannot be started */
        start(s);
    }
}

void follow_close(struct server *s)
{
    child_end(s, &s->follower.child);
}

/* --- what is told ----------------------------------------------------------------------------- */

/* As a replica of Redis tells of its master, and why it has no connection. */
bool follow_info(struct server *s, struct buf *to)
{
    const struct follow *f = follow_source(s);
    if (f == NULL)
        return false;
    const bool streams = f->phase == FOLLOW_STREAMS;
    const bool syncs = follow_is_copying(f) || f->catches_up;
    const unsigned long long offset = streams ? f->offset : 0;
    const uint64_t next_us = s->follower.next_us; /* the leader knows */
    bool is_secure;
    const char *host = follow_host(f->host, &is_secure);
    buf_printf(to, "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\nmaster_link_status:%s\r\n"
                   "master_link_tls:%d\r\n",
               host, f->port, streams && !syncs && f->problem[0] == '\0' ? "up" : "down",
               is_secure);
    if (f->problem[0] != '\0')
        buf_printf(to, "master_link_problem:%s\r\n", f->problem);
    if (s->follower.child.pid == 0 && next_us > s->now_us)
        buf_printf(to, "master_next_try_seconds:%llu\r\n",
                   (unsigned long long)((next_us - s->now_us + 999999) / 1000000));
    buf_printf(to, "master_sync_in_progress:%d\r\nslave_read_repl_offset:%llu\r\n"
                   "slave_repl_offset:%llu\r\nslave_priority:100\r\nslave_read_only:1\r\n"
                   "replica_announced:1\r\n",
               syncs, offset, offset);
    return true;
}

struct follow_troubles follow_troubles(struct server *s)
{
    if (s->shard == NULL)
        return (struct follow_troubles){0};
    const struct follow *f = machine_follow(shard_machine(s->shard));
    const uint64_t used = keyspace_used_bytes(shard_keyspace(s->shard));
    const uint64_t limit = s->settings->maxmemory;
    return (struct follow_troubles){
        .left_copy = f->left_copy,
        .problem = f->problem[0] != '\0' ? f->problem : NULL,
        .excess_bytes = f->is_on && limit > 0 && used > limit ? used - limit : 0,
        .evicts = settings_evict(s->settings)};
}

/* --- REPLICAOF -------------------------------------------------------------------------------- */

static void propose(struct server *s, struct exec *x, const struct bytes *args, uint32_t count)
{
    const struct request request = {
        .kind = REQ_FOLLOW, .user = ACL_NODE_USER, .args = args, .arg_count = count};
    if (!route_control(s->running, &request))
        reply_error(x, "CLUSTERDOWN too much is in flight, not executed");
}

/* The rest of an address has no place there. */
static bool is_host(struct bytes text)
{
    const struct bytes tls = BYTES(FOLLOW_TLS);
    const struct bytes host = bytes_has_prefix(text, tls) ? bytes_from(text, tls.size) : text;
    return memchr(bytes_data(host), '/', host.size) == NULL &&
           memchr(bytes_data(host), '@', host.size) == NULL;
}

static void begin(struct server *s, struct exec *x)
{
    static const int64_t range[] = {1, 65535};
    uint8_t head[FOLLOW_HEAD_SIZE], port_bytes[2];
    int64_t port;
    if (!arg_int64_range(x, 2, range, &port, "ERR Invalid master port"))
        return;
    if (!is_host(x->args[1])) {
        reply_error(x, "ERR the host is a name or an address, after rediss:// if it speaks TLS");
        return;
    }
    put_le16(port_bytes, (uint16_t)port);
    follow_head(FOLLOW_BEGIN, 0, 0, head);
    const struct bytes args[] = {bytes_of(head, sizeof(head)), x->args[1], bytes_of(port_bytes, 2),
                                 bytes_from_string(s->config.masteruser),
                                 bytes_from_string(s->config.masterauth)};
    const struct request request = {
        .kind = REQ_FOLLOW, .args = args, .arg_count = ARRAY_COUNT(args)};
    if (entry_request_is_valid(&request))
        propose(s, x, args, ARRAY_COUNT(args));
    else
        reply_error(x, "ERR the host, masteruser or masterauth is empty or too long");
}

void local_replicaof(struct server *s, struct conn *c, struct exec *x)
{
    (void)c;
    const bool ends = arg_is(x, 1, "no") && arg_is(x, 2, "one");
    if (local_refuse_in_exec(x))
        return;
    if (s->shard == NULL) {
        raft_not_in_a_cluster(x);
    } else if (s->status.level < FEATURE_LEVEL_FOLLOW && ends) {
        reply_ok(x); /* it follows nobody */
    } else if (s->status.level < FEATURE_LEVEL_FOLLOW) {
        reply_error(x, "ERR REPLICAOF host port is there when all members run the newer version, "
                       "and the feature level of the cluster has risen (RAFT DOCTOR)");
    } else if (ends) {
        uint8_t head[FOLLOW_HEAD_SIZE];
        follow_head(FOLLOW_END, 0, 0, head);
        const struct bytes args[] = {bytes_of(head, sizeof(head))};
        propose(s, x, args, 1);
    } else {
        begin(s, x);
    }
}
