/* local_acl.c -- what of ACL, AUTH and HELLO is this node's: who its clients are, what was refused
 * to them.
 *
 * A login comes here when the node has what was acknowledged anywhere (judge.h): so a user made on
 * one node can log in on any, and a password taken back opens nothing any more. */

#include "server/local.h"

#include "base/prng.h"
#include "server/acl.h"

/* --- AUTH ------------------------------------------------------------------------------------- */

/* Where no password is asked for there is none to guess; over the unix socket no stranger comes. */
static bool may_be_guessed(const struct conn *c, const struct acl_user *u)
{
    return !c->is_unix && (u == NULL || !u->has_no_password);
}

/* The user that it opens on this node, or NULL. *wait_s > 0: it was not tried (guesses.h). */
static const struct acl_user *try_password(struct conn *c, const struct exec *x,
                                           const struct guess *guess, unsigned *wait_s)
{
    struct server *s = c->server;
    const struct acl_user *u = acl_user_by_name(s->acl, guess->user);
    const bool is_guarded = may_be_guessed(c, u);
    *wait_s = is_guarded ? guesses_wait_s(&s->guesses, c->address, guess->user, s->now_us) : 0;
    if (*wait_s > 0)
        return NULL;
    if (u != NULL && acl_user_opens(u, guess->password)) {
        if (is_guarded)
            guesses_right(&s->guesses, c->address, guess->user);
        return u;
    }
    if (is_guarded)
        guesses_wrong(&s->guesses, c->address, guess, s->now_us);
    acl_log_login(c, x, guess->user);
    return NULL;
}

static bool login(struct conn *c, struct exec *x, struct guess guess)
{
    unsigned wait_s;
    const struct acl_user *u = try_password(c, x, &guess, &wait_s);
    if (u != NULL) {
        c->session.user = u->id;
        c->session.is_authenticated = true;
        return true;
    }
    if (wait_s > 0)
        reply_errorf(x, "ERR too many wrong passwords from this address: try again in %u s",
                     wait_s);
    else
        reply_error(x, "WRONGPASS invalid username-password pair or user is disabled.");
    return false;
}

static struct guess guess_of_auth(const struct exec *x)
{
    return (struct guess){x->arg_count == 3 ? x->args[1] : BYTES("default"),
                          x->args[x->arg_count - 1]};
}

void local_auth(struct server *s, struct conn *c, struct exec *x)
{
    if (x->arg_count > 3) {
        reply_syntax_error(x);
        return;
    }
    const struct acl_user *first = acl_user_by_id(s->acl, ACL_DEFAULT_USER);
    if (x->arg_count == 2 && first->has_no_password) {
        reply_error(x, "ERR AUTH <password> called without any password configured for the "
                       "default user. Are you sure your configuration is correct?");
        return;
    }
    if (login(c, x, guess_of_auth(x)))
        reply_ok(x);
}

/* --- HELLO ------------------------------------------------------------------------------------ */

static void reply_hello(struct conn *c, struct exec *x)
{
    const char *zone = c->server->config.availability_zone;
    const char *mode = c->server->config.cluster_enabled ? "cluster" : "standalone";
    reply_map(x, 7u + (*zone != '\0'));
    reply_bulk_string(x, "server");
    reply_bulk_string(x, "redis");
    reply_bulk_string(x, "version");
    reply_bulk_string(x, server_redis_version(c->server));
    reply_bulk_string(x, "proto");
    reply_int64(x, c->session.protocol);
    reply_bulk_string(x, "id");
    reply_int64(x, (int64_t)c->id);
    reply_bulk_string(x, "mode");
    reply_bulk_string(x, c->is_sentinel ? "sentinel" : mode);
    reply_bulk_string(x, "role");
    reply_bulk_string(x, follow_source(c->server) == NULL ? "master" : "replica");
    reply_bulk_string(x, "modules");
    reply_array(x, 0);
    if (*zone != '\0') {
        reply_bulk_string(x, "availability_zone");
        reply_bulk_string(x, zone);
    }
}

struct hello {
    int64_t protocol;
    struct guess auth;
    struct bytes name;
    bool has_auth, has_name;
};

/* Returns the first argument that is no option, or NULL. */
static const struct bytes *parse_hello_options(const struct exec *x, struct hello *hello)
{
    for (uint32_t i = 2; i < x->arg_count; i++) {
        const uint32_t left = x->arg_count - 1 - i;
        if (arg_is(x, i, "auth") && left >= 2) {
            hello->has_auth = true;
            hello->auth = (struct guess){x->args[i + 1], x->args[i + 2]};
            i += 2;
        } else if (arg_is(x, i, "setname") && left >= 1) {
            hello->has_name = true;
            hello->name = x->args[++i];
        } else {
            return &x->args[i];
        }
    }
    return NULL;
}

static bool parse_hello(struct exec *x, struct hello *hello)
{
    if (x->arg_count > 1) {
        if (!bytes_to_int64(x->args[1], &hello->protocol)) {
            reply_error(x, "ERR Protocol version is not an integer or out of range");
            return false;
        }
        if (hello->protocol != 2 && hello->protocol != 3) {
            reply_error(x, "NOPROTO unsupported protocol version");
            return false;
        }
    }
    const struct bytes *bad = parse_hello_options(x, hello);
    if (bad != NULL)
        reply_errorf(x, "ERR Syntax error in HELLO option '%.*s'", (int)MIN(bad->size, 128),
                     (const char *)bad->data);
    return bad == NULL;
}

bool local_login_looks_right(struct conn *c, const struct exec *x)
{
    struct hello hello = {0};
    unsigned wait_s;
    if (arg_is(x, 0, "auth"))
        hello.auth = guess_of_auth(x);
    else if (!arg_is(x, 0, "hello") || parse_hello_options(x, &hello) != NULL || !hello.has_auth)
        return false;
    return try_password(c, x, &hello.auth, &wait_s) != NULL;
}

#define BAD_NAME "ERR Client names cannot contain spaces, newlines or special characters."

void local_hello(struct server *s, struct conn *c, struct exec *x)
{
    struct hello hello = {.protocol = c->session.protocol};
    if (!parse_hello(x, &hello))
        return;
    char *name = NULL;
    if (hello.has_name && !session_set_name(&name, hello.name)) {
        reply_error(x, BAD_NAME);
        return;
    }
    session_set_name(&name, BYTES_NONE);
    if (hello.has_auth && !c->is_sentinel && !login(c, x, hello.auth))
        return;
    if (!c->session.is_authenticated && !c->is_sentinel && !acl_is_open(s)) {
        reply_error(x, "NOAUTH HELLO must be called with the client already authenticated, "
                       "otherwise the HELLO AUTH <user> <pass> option can be used to authenticate "
                       "the client and select the RESP protocol version at the same time");
        return;
    }
    if (hello.has_name)
        session_set_name(&c->session.name, hello.name);
    c->session.protocol = (uint8_t)hello.protocol;
    x->reply.protocol = (int)hello.protocol;
    if (s->running != NULL)
        s->running->protocol = c->session.protocol;
    reply_hello(c, x);
}

/* --- ACL -------------------------------------------------------------------------------------- */

void acl_whoami(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    const struct acl_user *u = conn_user(c);
    if (u == NULL)
        reply_null(x);
    else
        reply_bulk(x, u->name);
}

#define GENPASS_BITS_MAX 4096

void acl_genpass(struct server *s, struct conn *c, struct exec *x)
{
    static const char digits[] = "0123456789abcdef";
    uint8_t secret[GENPASS_BITS_MAX / 8];
    char hex[GENPASS_BITS_MAX / 4];
    int64_t bits = 256;
    (void)s;
    (void)c;
    if (x->arg_count > 3) {
        reply_subcommand_error(x);
        return;
    }
    if (x->arg_count == 3 && !arg_int64(x, 2, &bits))
        return;
    if (bits <= 0 || bits > GENPASS_BITS_MAX) {
        reply_errorf(x, "ERR ACL GENPASS argument must be the number of bits for the output "
                        "password, a positive number up to %d", GENPASS_BITS_MAX);
        return;
    }
    const size_t count = (size_t)(bits + 3) / 4;
    prng_secret(secret, sizeof(secret));
    for (size_t i = 0; i < count; i++)
        hex[i] = digits[secret[i / 2] >> (i % 2 * 4) & 15];
    reply_bulk(x, bytes_of(hex, count));
}

static void reply_entry(const struct server *s, struct exec *x, const struct acl_log_entry *entry)
{
    static const char *const reasons[] = {[ACL_ALLOWED] = "unknown", [ACL_NO_COMMAND] = "command",
                                          [ACL_NO_DATABASE] = "database",
                                          [ACL_NO_KEY] = "key", [ACL_NO_LOGIN] = "auth",
                                          [ACL_NO_CHANNEL] = "channel",
                                          [ACL_NO_CERTIFICATE] = "tls-cert"};
    reply_map(x, 10);
    reply_bulk_string(x, "count");
    reply_int64(x, (int64_t)entry->count);
    reply_bulk_string(x, "reason");
    reply_bulk_string(x, reasons[entry->reason]);
    reply_bulk_string(x, "context");
    reply_bulk_string(x, entry->context);
    reply_bulk_string(x, "object");
    reply_bulk(x, buf_bytes(&entry->object));
    reply_bulk_string(x, "username");
    reply_bulk(x, buf_bytes(&entry->user));
    reply_bulk_string(x, "age-seconds");
    reply_double(x, (double)(s->now_ms - MIN(s->now_ms, entry->changed_ms)) / 1000);
    reply_bulk_string(x, "client-info");
    reply_bulk(x, buf_bytes(&entry->client));
    reply_bulk_string(x, "entry-id");
    reply_int64(x, (int64_t)entry->id);
    reply_bulk_string(x, "timestamp-created");
    reply_int64(x, (int64_t)entry->created_ms);
    reply_bulk_string(x, "timestamp-last-updated");
    reply_int64(x, (int64_t)entry->changed_ms);
}

void acl_log(struct server *s, struct conn *c, struct exec *x)
{
    struct acl_log *l = &s->acl_log;
    int64_t wanted = 10;
    (void)c;
    if (x->arg_count > 3) {
        reply_subcommand_error(x);
        return;
    }
    if (x->arg_count == 3 && arg_is(x, 2, "reset")) {
        acl_log_clear(l);
        reply_ok(x);
        return;
    }
    if (x->arg_count == 3 && !arg_int64(x, 2, &wanted))
        return;
    uint64_t left = MIN((uint64_t)MAX(wanted, 0), l->count);
    reply_array(x, left);
    struct queue_node *node = queue_first(&l->entries);
    for (; left > 0; left--, node = queue_next(&l->entries, node))
        reply_entry(s, x, container_of(node, struct acl_log_entry, node));
}

/* Users are in the state, durable on a majority: there is no file of theirs to read or write. */
void acl_no_file(struct server *s, struct conn *c, struct exec *x)
{
    (void)s;
    (void)c;
    reply_error(x, "ERR This Redis instance is not configured to use an ACL file. AvowDB keeps "
                   "users in the replicated state, durable with the OK of ACL SETUSER: there is "
                   "nothing to save or to load.");
}
