/* address.h -- redis://[[user:]password@]host[:port]; rediss:// is the same in TLS */

#ifndef IMPORT_ADDRESS_H
#define IMPORT_ADDRESS_H

#include "base/status.h"

#include <stdint.h>

struct redisContext;
struct redisReply;
struct tunnel_options;

/* As much as Redis takes before a login: hosted servers have tokens of some kilobytes. */
#define ADDRESS_PASSWORD_MAX 16384

struct address {
    char host[256], user[128], password[ADDRESS_PASSWORD_MAX + 1];
    bool names_user;  /* "user:": it logs in even with an empty password */
    bool may_be_open; /* a word alone: it is no error if the server asks for no password */
    int port;
    int timeout_ms; /* for a connection and for each reply; 0: as long as most take */
    bool is_secure;
    const struct tunnel_options *tls; /* if it is */
};

/* Whether text is meant as one: it begins with "SCHEME://". */
bool is_address(const char *text);
/* secret: a password that the text does not have; may be NULL. */
enum status address_parse(const char *text, const char *secret, struct address *a, struct error *e);
/* Connected and logged in; NULL: e says why. */
struct redisContext *address_connect(const struct address *a, struct error *e);
/* Why the connection is broken. */
const char *address_failure(const struct redisContext *c);
/* Why reply, which may be NULL, is not what was asked for. */
const char *address_why_not(const struct redisContext *c, const struct redisReply *reply);

#endif
