/* mover.c -- see mover.h. */

#include "import/mover.h"

#include <hiredis/hiredis.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/clock.h"
#include "import/address.h"
#include "import/parent.h"
#include "machine/follow.h"

#define KEYS_AT_ONCE 256
#define BYTES_AT_ONCE ((long long)16 << 20) /* of values that wait for their replies */
#define TRIES_MAX 8                         /* of a key that is written to each time */
#define NOTES_SIZE_MAX 16384                /* bytes of a reply about single keys */
#define NO_KEY (-2)                         /* as PTTL says it */

struct key {
    const redisReply *name;
    redisReply *value;  /* what DUMP said, a string; NULL: the key is not there */
    long long left_ms;  /* its PTTL */
    long long deadline; /* its PEXPIRETIME */
    bool is_sent;       /* the other server has this value */
};

struct mover {
    redisContext *node, *target;
    struct address address;    /* of target, without a login */
    struct buf user, password; /* its login: any bytes */
    char db[24];               /* selected there; "": none yet */
    struct tunnel_options tls;
    const redisReply *job;
    bool copies, replaces;
    bool any;        /* a key was there */
    bool is_ready;   /* target is this job's */
    bool has_sent;   /* and has taken a key */
    bool is_refused; /* by this node: the next key would fare no better, and may wait as long */
    struct buf said; /* what has ended the job, as an error reply */

    /* Of single keys, which keep no others: */
    struct buf notes; /* each with "; " in front */
    size_t refusals;  /* by the target; the first has a note */
    size_t unnamed;   /* notes that had no room */
};

/* --- what went wrong -------------------------------------------------------------------------- */

__attribute__((format(printf, 2, 3))) static bool stop(struct mover *m, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (m->said.size == 0)
        buf_append_string(&m->said, text);
    return false;
}

__attribute__((format(printf, 2, 3))) static bool note(struct mover *m, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (m->notes.size < NOTES_SIZE_MAX)
        buf_printf(&m->notes, "; %s", text);
    else
        m->unnamed++;
    return false;
}

/* The code of the reply is that of what has ended the job: it tells where the keys may be. */
static void add_notes(struct mover *m)
{
    if (m->notes.size == 0)
        return;
    if (m->said.size == 0) {
        buf_append_string(&m->said, "ERR");
        buf_consume(&m->notes, strlen(";"));
    }
    buf_append_bytes(&m->said, buf_bytes(&m->notes));
    if (m->refusals > 1)
        buf_printf(&m->said, "; the target refused %zu keys in all", m->refusals);
    if (m->unnamed > 0)
        buf_printf(&m->said, "; %zu more keys are not named", m->unnamed);
}

/* Its own code, such as CLUSTERDOWN, would tell the client that nothing was done. */
static void node_refused(struct mover *m, const char *error)
{
    m->is_refused = true;
    stop(m, m->has_sent ? "IOERR keys were sent, then this node said: %s" : "%s", error);
}

static void drop_target(struct mover *m)
{
    if (m->target != NULL)
        redisFree(m->target);
    m->target = NULL;
    m->db[0] = '\0';
}

static bool lost_target(struct mover *m, const char *what)
{
    stop(m, "IOERR error or timeout %s to target instance: %s", what, address_failure(m->target));
    drop_target(m);
    return false;
}

/* --- this node -------------------------------------------------------------------------------- */

static bool tell_node(struct mover *m, const char *command, const redisReply *name)
{
    const char *words[] = {command, name == NULL ? NULL : name->str};
    const size_t sizes[] = {strlen(command), name == NULL ? 0 : name->len};
    return redisAppendCommandArgv(m->node, name == NULL ? 1 : 2, words, sizes) == REDIS_OK;
}

/* NULL: it is gone, or has refused. */
static redisReply *hear_node(struct mover *m)
{
    redisReply *reply = NULL;
    if (redisGetReply(m->node, (void **)&reply) != REDIS_OK) {
        stop(m, "IOERR the node ended the connection: %s", m->node->errstr);
        return NULL;
    }
    if (reply->type != REDIS_REPLY_ERROR)
        return reply;
    node_refused(m, reply->str);
    freeReplyObject(reply);
    return NULL;
}

static bool watch(struct mover *m, const struct key *keys, size_t count)
{
    const char *words[KEYS_AT_ONCE + 1] = {"WATCH"};
    size_t sizes[KEYS_AT_ONCE + 1] = {5};
    for (size_t i = 0; i < count; i++) {
        words[i + 1] = keys[i].name->str;
        sizes[i + 1] = keys[i].name->len;
    }
    return redisAppendCommandArgv(m->node, (int)count + 1, words, sizes) == REDIS_OK;
}

/* All replies are taken, whatever one of them says. */
static bool pass_over(struct mover *m, size_t count)
{
    bool right = true;
    for (; count > 0 && m->node->err == 0; count--) {
        redisReply *reply = hear_node(m);
        right = right && reply != NULL;
        freeReplyObject(reply);
    }
    return right && count == 0;
}

/* The deadline first, so that settle() sees any change of it; the time left last, since DUMP may
 * take long. */
enum question { ASK_DEADLINE, ASK_VALUE, ASK_LEFT };
static const char *const questions[3] = {"PEXPIRETIME", "DUMP", "PTTL"};

/* The three things that are read of a key; each may be NULL. */
static bool take_value(struct mover *m, struct key *k, redisReply *said[static 3])
{
    bool right = true;
    for (size_t i = 0; i < 3; i++) {
        right = right && said[i] != NULL && said[i]->type != REDIS_REPLY_ERROR;
        if (said[i] != NULL && said[i]->type == REDIS_REPLY_ERROR)
            node_refused(m, said[i]->str);
    }
    if (k->value != NULL)
        freeReplyObject(k->value);
    k->value = NULL;
    if (right && said[ASK_VALUE]->type == REDIS_REPLY_STRING && said[ASK_LEFT]->integer != NO_KEY) {
        k->value = said[ASK_VALUE];
        k->left_ms = said[ASK_LEFT]->integer;
        k->deadline = said[ASK_DEADLINE]->integer;
        said[ASK_VALUE] = NULL;
        m->any = true;
    }
    for (size_t i = 0; i < 3; i++)
        if (said[i] != NULL)
            freeReplyObject(said[i]);
    return right;
}

/* Values and deadlines of one moment: by a transaction for a copy; else the keys are watched, and a
 * change between two of the replies prevents that they are deleted. */
static bool read_keys(struct mover *m, struct key *keys, size_t count)
{
    redisReply *all = NULL;
    bool right = m->copies ? tell_node(m, "MULTI", NULL) : watch(m, keys, count);
    for (size_t i = 0; i < 3 * count; i++)
        right = right && tell_node(m, questions[i % 3], keys[i / 3].name);
    right = right && (!m->copies || tell_node(m, "EXEC", NULL));
    if (!right)
        return stop(m, "IOERR no memory");
    right = pass_over(m, m->copies ? 3 * count + 1 : 1);
    if (m->copies && m->node->err == 0) {
        all = hear_node(m);
        if (all == NULL || all->elements != 3 * count) {
            freeReplyObject(all);
            return stop(m, "IOERR the node did not tell its keys");
        }
    }
    for (size_t i = 0; i < count && m->node->err == 0; i++) {
        redisReply *said[3];
        for (size_t n = 0; n < 3; n++) {
            said[n] = all == NULL ? hear_node(m) : all->element[3 * i + n];
            if (all != NULL)
                all->element[3 * i + n] = NULL;
        }
        right = take_value(m, &keys[i], said) && right;
    }
    if (all != NULL)
        freeReplyObject(all);
    return right && m->node->err == 0;
}

enum deleted { DELETED, CHANGED, FAILED };

/* Those that the other server has. */
static enum deleted delete_keys(struct mover *m, const struct key *keys, size_t count)
{
    size_t sent = 0;
    for (size_t i = 0; i < count; i++)
        sent += keys[i].is_sent;
    if (sent == 0)
        return tell_node(m, "UNWATCH", NULL) && pass_over(m, 1) ? DELETED : FAILED;
    bool right = tell_node(m, "MULTI", NULL);
    for (size_t i = 0; i < count; i++)
        if (keys[i].is_sent)
            right = right && tell_node(m, "DEL", keys[i].name);
    right = right && tell_node(m, "EXEC", NULL);
    if (right)
        pass_over(m, 1 + sent); /* if one is refused, so is EXEC */
    redisReply *done = right ? hear_node(m) : NULL;
    enum deleted outcome = done == NULL                      ? FAILED
                           : done->type == REDIS_REPLY_ARRAY ? DELETED
                                                             : CHANGED;
    for (size_t i = 0; outcome == DELETED && i < done->elements; i++)
        if (done->element[i]->type == REDIS_REPLY_ERROR) {
            node_refused(m, done->element[i]->str);
            outcome = FAILED;
        }
    if (outcome == FAILED)
        buf_append_string(&m->said, " (the target has the keys; they may still be here, too)");
    freeReplyObject(done);
    return outcome;
}

/* --- the other server ------------------------------------------------------------------------- */

static const char *word(const struct mover *m, enum mover_word at)
{
    return m->job->element[at]->str;
}

static struct bytes whole_word(const struct mover *m, enum mover_word at)
{
    return bytes_of(m->job->element[at]->str, m->job->element[at]->len);
}

/* Its answer to what is asked once, in hiredis's format; an error is passed on as Redis does. */
static bool ask_target(struct mover *m, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    redisReply *reply = redisvCommand(m->target, format, args);
    va_end(args);
    if (reply == NULL)
        return lost_target(m, "writing");
    const bool right = reply->type != REDIS_REPLY_ERROR;
    if (!right)
        stop(m, "ERR Target instance replied with error: %s", reply->str);
    freeReplyObject(reply);
    return right;
}

static bool log_in(struct mover *m)
{
    const struct bytes user = whole_word(m, MOVER_USER), password = whole_word(m, MOVER_PASSWORD);
    buf_reset(&m->user);
    buf_append_bytes(&m->user, user);
    buf_reset(&m->password);
    buf_append_bytes(&m->password, password);
    if (user.size > 0)
        return ask_target(m, "AUTH %b %b", user.data, user.size, password.data, password.size);
    return password.size == 0 || ask_target(m, "AUTH %b", password.data, password.size);
}

static bool choose_db(struct mover *m)
{
    const char *db = word(m, MOVER_DB);
    if (strcmp(m->db, db) == 0)
        return true;
    if (!ask_target(m, "SELECT %s", db))
        return false;
    snprintf(m->db, sizeof(m->db), "%s", db);
    return true;
}

/* The last one, if it goes to the same place in the same name, and its other end is there. */
static bool may_go_on(const struct mover *m, const struct address *a)
{
    struct pollfd p = {.fd = m->target == NULL ? -1 : m->target->fd, .events = POLLIN};
    return m->target != NULL && a->port == m->address.port &&
           a->is_secure == m->address.is_secure && strcmp(a->host, m->address.host) == 0 &&
           bytes_equal(whole_word(m, MOVER_USER), buf_bytes(&m->user)) &&
           bytes_equal(whole_word(m, MOVER_PASSWORD), buf_bytes(&m->password)) &&
           poll(&p, 1, 0) == 0;
}

static bool connect_target(struct mover *m)
{
    struct address a = {.port = atoi(word(m, MOVER_PORT)),
                        .timeout_ms = atoi(word(m, MOVER_TIMEOUT_MS))};
    const struct timeval time = {a.timeout_ms / 1000, a.timeout_ms % 1000 * 1000};
    struct error e = {0};
    snprintf(a.host, sizeof(a.host), "%s", follow_host(word(m, MOVER_HOST), &a.is_secure));
    m->is_ready = true;
    if (may_go_on(m, &a))
        return redisSetTimeout(m->target, time) == REDIS_OK && choose_db(m);
    drop_target(m);
    m->address = a;
    a.tls = &m->tls;
    m->target = address_connect(&a, &e);
    if (m->target == NULL)
        return stop(m, "IOERR error or timeout connecting to the client: %s", e.text);
    if (log_in(m))
        return choose_db(m);
    drop_target(m);
    return false;
}

static bool send_key(struct mover *m, const struct key *k)
{
    char ttl[24];
    const char *words[] = {"RESTORE", k->name->str, ttl, k->value->str, "REPLACE"};
    const size_t sizes[] = {7, k->name->len,
                            (size_t)snprintf(ttl, sizeof(ttl), "%lld",
                                             k->left_ms < 0   ? 0
                                             : k->left_ms < 1 ? 1
                                                              : k->left_ms),
                            k->value->len, 7};
    return redisAppendCommandArgv(m->target, m->replaces ? 5 : 4, words, sizes) == REDIS_OK;
}

/* False: the reply is none to RESTORE, so that nothing is known of the key. */
static bool take_answer(struct mover *m, struct key *k, const redisReply *reply)
{
    k->is_sent = reply->type == REDIS_REPLY_STATUS && strcmp(reply->str, "OK") == 0;
    m->has_sent = m->has_sent || k->is_sent;
    if (reply->type != REDIS_REPLY_ERROR)
        return k->is_sent ||
               stop(m, "IOERR the target answers RESTORE with neither OK nor an error");
    if (m->refusals++ == 0)
        note(m, "Target instance replied with error: %s (key '%.100s')", reply->str, k->name->str);
    return true;
}

/* False: the connection is gone. What one key meets does not keep the others. */
static bool send_keys(struct mover *m, struct key *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        keys[i].is_sent = false;
        if (keys[i].value != NULL && !send_key(m, &keys[i]))
            return lost_target(m, "writing");
    }
    for (size_t i = 0; i < count; i++) {
        redisReply *reply = NULL;
        if (keys[i].value == NULL)
            continue;
        if (redisGetReply(m->target, (void **)&reply) != REDIS_OK)
            return lost_target(m, "reading");
        const bool is_answer = take_answer(m, &keys[i], reply);
        freeReplyObject(reply);
        if (!is_answer) {
            drop_target(m);
            return false;
        }
    }
    return true;
}

/* --- keys ------------------------------------------------------------------------------------- */

static bool is_as_sent(const struct key *k, const redisReply *sent, long long deadline)
{
    return k->value != NULL && k->deadline == deadline && k->value->len == sent->len &&
           memcmp(k->value->str, sent->str, sent->len) == 0;
}

/* One that was sent with others, of which one was written to before they were deleted. Without
 * REPLACE what the other server has is left as it is: its clients may have changed it. And with it
 * an equal value is sent again, not deleted: the other server may be this very cluster, where the
 * key that was sent is this one. One that is gone is not deleted there: another MIGRATE may have
 * moved it. */
static bool settle(struct mover *m, struct key *k)
{
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        redisReply *sent = k->value;
        const long long deadline = k->deadline;
        k->value = NULL;
        bool right = read_keys(m, k, 1), is_same = right && is_as_sent(k, sent, deadline);
        freeReplyObject(sent);
        if (!right)
            return false;
        k->is_sent = is_same && !m->replaces;
        if (k->value == NULL && (deadline < 0 || (uint64_t)deadline > clock_wall_ms()))
            return note(m,
                        "key '%.100s' was deleted while it was sent: the target has the "
                        "value from before",
                        k->name->str);
        if (k->value != NULL && !k->is_sent && !m->replaces)
            return note(m,
                        "key '%.100s' was written to while it was sent: it stays, and the "
                        "target has the value from before. MIGRATE it again with REPLACE",
                        k->name->str);
        if (k->value != NULL && !k->is_sent && !send_keys(m, k, 1))
            return false;
        const enum deleted outcome = delete_keys(m, k, 1);
        if (outcome != CHANGED)
            return outcome == DELETED;
        if (k->value == NULL)
            return true;
    }
    return note(m,
                "key '%.100s' is written to each time that it is sent, or the target is "
                "this very cluster: it stays",
                k->name->str);
}

static bool move_some(struct mover *m, struct key *keys, size_t count)
{
    if (!read_keys(m, keys, count) || (m->any && !m->is_ready && !connect_target(m)) ||
        !send_keys(m, keys, count))
        return false;
    if (m->copies)
        return true;
    const enum deleted outcome = delete_keys(m, keys, count);
    bool right = outcome != FAILED;
    for (size_t i = 0; i < count && right && outcome == CHANGED; i++)
        if (keys[i].is_sent) /* one that has to stay does not keep the others */
            right = settle(m, &keys[i]) ||
                    (m->node->err == 0 && !m->is_refused && m->target != NULL);
    return right;
}

/* How many of the keys go together; 0: the node does not tell. */
static size_t count_fitting(struct mover *m, const struct key *keys, size_t count)
{
    long long bytes = 0;
    size_t fitting = 0;
    bool is_over = false, right = true;
    if (count == 1)
        return 1;
    for (size_t i = 0; i < count; i++)
        if (redisAppendCommand(m->node, "MEMORY USAGE %b", keys[i].name->str,
                               (size_t)keys[i].name->len) != REDIS_OK)
            return 0;
    for (size_t i = 0; i < count; i++) {
        redisReply *reply = hear_node(m);
        if (reply == NULL && m->node->err != 0)
            return 0;
        right = right && reply != NULL;
        bytes += reply != NULL && reply->type == REDIS_REPLY_INTEGER ? reply->integer : 0;
        is_over = is_over || (i > 0 && bytes > BYTES_AT_ONCE);
        fitting += !is_over;
        freeReplyObject(reply);
    }
    return right ? fitting : 0;
}

static void move_all(struct mover *m)
{
    struct key keys[KEYS_AT_ONCE];
    const size_t end = m->job->elements;
    size_t at = MOVER_KEYS, count = 0;
    bool right = true;
    for (; at < end && right; at += count) {
        count = end - at < KEYS_AT_ONCE ? end - at : KEYS_AT_ONCE;
        for (size_t i = 0; i < count; i++)
            keys[i] = (struct key){.name = m->job->element[at + i]};
        count = count_fitting(m, keys, count);
        right = count > 0 && move_some(m, keys, count);
        for (size_t i = 0; i < count; i++)
            if (keys[i].value != NULL)
                freeReplyObject(keys[i].value);
    }
    if (m->said.size + m->notes.size > 0 && m->node->err == 0 && tell_node(m, "UNWATCH", NULL))
        pass_over(m, 1);
    add_notes(m);
}

/* --- all of it -------------------------------------------------------------------------------- */

int mover_main(void)
{
    static struct mover m;
    m.node = parent_connect();
    while (m.node != NULL) {
        redisReply *job = parent_listen(m.node, MOVER_KEYS + 1);
        if (job == NULL)
            break;
        m.job = job;
        parent_take_tls(job, &m.tls);
        m.copies = *word(&m, MOVER_COPY) != '\0';
        m.replaces = *word(&m, MOVER_REPLACE) != '\0';
        m.any = m.is_ready = m.has_sent = m.is_refused = false;
        m.refusals = m.unnamed = 0;
        buf_reset(&m.said);
        buf_reset(&m.notes);
        move_all(&m);
        const struct bytes said = m.said.size > 0 ? buf_bytes(&m.said)
                                  : m.any         ? BYTES("OK")
                                                  : BYTES("NOKEY");
        const char *const kind = m.said.size > 0 ? "-" : "+";
        int is_written = 0;
        if (redisAppendCommand(m.node, "MIGRATED %s%b", kind, said.data, said.size) != REDIS_OK)
            break;
        while (!is_written)
            if (redisBufferWrite(m.node, &is_written) != REDIS_OK)
                return 1;
        freeReplyObject(job);
    }
    return 0;
}
