/* address.c -- see address.h. */

#include "import/address.h"

#include <errno.h>
#include <hiredis/hiredis.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>

#include "import/input.h"
#include "import/tunnel.h"

#define PORT_DEFAULT 6379
#define CONNECT_S 10
#define REPLY_S 120 /* a value of 500 MB takes its time */

bool is_address(const char *text)
{
    return strstr(text, "://") != NULL;
}

/* %XX as in any URL: any byte but zero. False: it does not fit, or is no such text. */
static bool unescape(const char *from, size_t size, char *to, size_t to_size)
{
    for (size_t i = 0; i < size; i++, to_size--) {
        char digits[3] = {0};
        if (to_size < 2)
            return false;
        if (from[i] != '%') {
            *to++ = from[i];
            continue;
        }
        if (size - i < 3)
            return false;
        memcpy(digits, from + i + 1, 2);
        *to = (char)strtoul(digits, NULL, 16);
        if (strspn(digits, "0123456789abcdefABCDEF") != 2 || *to++ == '\0')
            return false;
        i += 2;
    }
    *to = '\0';
    return true;
}

/* A word without a colon is the password, as for redis-cli; but the user if there is a secret. */
static bool parse_login(const char *from, size_t size, bool has_secret, struct address *a)
{
    const char *colon = memchr(from, ':', size);
    if (colon == NULL && has_secret)
        return unescape(from, size, a->user, sizeof(a->user));
    if (colon == NULL) {
        a->may_be_open = true;
        return unescape(from, size, a->password, sizeof(a->password));
    }
    const size_t user_size = (size_t)(colon - from);
    a->names_user = user_size > 0;
    return unescape(from, user_size, a->user, sizeof(a->user)) &&
           unescape(colon + 1, size - user_size - 1, a->password, sizeof(a->password));
}

enum status address_parse(const char *text, const char *secret, struct address *a, struct error *e)
{
    static const char form[] = "redis://[[user:]password@]host[:port], or rediss:// for TLS";
    *a = (struct address){.port = PORT_DEFAULT};
    a->is_secure = strncmp(text, "rediss://", 9) == 0;
    if (!a->is_secure && strncmp(text, "redis://", 8) != 0)
        return fail(e, STATUS_INVALID, "an address looks like %s", form);
    const char *host = strstr(text, "://") + 3, *at = strrchr(host, '@');
    const bool has_secret = secret != NULL && *secret != '\0';
    if (at != NULL && !parse_login(host, (size_t)(at - host), has_secret, a))
        return fail(e, STATUS_INVALID,
                    "user or password of the address: too long, or a wrong %%XX");
    if (at != NULL)
        host = at + 1;
    if (has_secret && a->password[0] == '\0' &&
        snprintf(a->password, sizeof(a->password), "%s", secret) > ADDRESS_PASSWORD_MAX)
        return fail(e, STATUS_INVALID, "the password has more than %d bytes", ADDRESS_PASSWORD_MAX);
    size_t size = strcspn(host, ":/");
    const char *behind = host + size;
    if (*host == '[') { /* IPv6 */
        host++;
        size = strchr(host, ']') == NULL ? 0 : strcspn(host, "]");
        behind = host + size + (size > 0);
    }
    if (size == 0 || size >= sizeof(a->host))
        return fail(e, STATUS_INVALID, "the address names no host: %s", form);
    memcpy(a->host, host, size);
    if (*behind == ':') {
        char *end;
        const long port = strtol(behind + 1, &end, 10);
        a->port = port > 0 && port <= UINT16_MAX ? (int)port : 0;
        behind = end;
    }
    if (a->port == 0 || (*behind != '\0' && strcmp(behind, "/") != 0))
        return fail(e, STATUS_INVALID,
                    "what follows the host is no port: all databases are copied");
    return STATUS_OK;
}

/* In the words of Redis since 6, or before. */
static bool tells_no_password(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ERROR && (strstr(reply->str, "without any password") ||
                                                strstr(reply->str, "no password is set"));
}

static bool log_in(struct redisContext *c, const struct address *a, struct error *e)
{
    if (a->password[0] == '\0' && !a->names_user)
        return true;
    redisReply *reply = a->user[0] == '\0' ? redisCommand(c, "AUTH %s", a->password)
                                           : redisCommand(c, "AUTH %s %s", a->user, a->password);
    const bool is_in = reply != NULL && (reply->type == REDIS_REPLY_STATUS ||
                                         (a->may_be_open && tells_no_password(reply)));
    if (!is_in)
        (void)!fail(e, STATUS_INVALID, "%s:%d does not let us in: %s%s", a->host, a->port,
                    reply == NULL ? address_failure(c) : reply->str,
                    reply != NULL || a->is_secure ? "" : " (if it speaks TLS there: rediss://)");
    freeReplyObject(reply);
    return is_in;
}

/* c, or NULL; *e says why. */
static struct redisContext *secure(struct redisContext *c, const struct address *a,
                                   struct timeval handshake_time, struct error *e)
{
    int end;
    redisSetTimeout(c, handshake_time);
    if (tunnel_open(a->tls, a->host, redisFreeKeepFd(c), &end, e) != STATUS_OK)
        return NULL;
    c = redisConnectFd(end);
    if (c == NULL)
        (void)!fail(e, STATUS_IO, "no memory");
    return c;
}

struct redisContext *address_connect(const struct address *a, struct error *e)
{
    const struct timeval told = {a->timeout_ms / 1000, a->timeout_ms % 1000 * 1000};
    const struct timeval connect_time = a->timeout_ms > 0 ? told : (struct timeval){CONNECT_S, 0};
    const struct timeval reply_time = a->timeout_ms > 0 ? told : (struct timeval){REPLY_S, 0};
    struct redisContext *c = redisConnectWithTimeout(a->host, a->port, connect_time);
    if (c == NULL || c->err != 0) {
        (void)!fail(e, STATUS_IO, "cannot connect to %s:%d: %s", a->host, a->port,
                    c == NULL ? "no memory" : c->errstr);
    } else if (a->is_secure && (c = secure(c, a, connect_time, e)) == NULL) {
        return NULL;
    } else if (redisSetTimeout(c, reply_time) != REDIS_OK) {
        (void)!fail(e, STATUS_IO, "cannot connect to %s:%d: %s", a->host, a->port, c->errstr);
    } else if (log_in(c, a, e)) {
        return c;
    }
    redisFree(c);
    return NULL;
}

const char *address_failure(const struct redisContext *c)
{
    return strcmp(c->errstr, strerror(EAGAIN)) == 0 ? TIMEOUT_TEXT : c->errstr;
}

const char *address_why_not(const struct redisContext *c, const struct redisReply *reply)
{
    return reply == NULL                      ? address_failure(c)
           : reply->type == REDIS_REPLY_ERROR ? reply->str
                                              : "an unexpected reply";
}
