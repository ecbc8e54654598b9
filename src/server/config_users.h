/* config_users.h -- users of the configuration file: "user NAME RULE ...", or those of aclfile.
 *
 * They are what a new cluster begins with (cluster-init). From then on users are replicated state,
 * changed by ACL SETUSER on any node, and those of the file do not count any more. */

#ifndef SERVER_CONFIG_USERS_H
#define SERVER_CONFIG_USERS_H

#include "server/config.h"

struct acl;
struct acl_user;

/* words: NAME RULE ... Rules that only other servers know (command/foreign.h) are left out, with a
 * note that begins with where. */
enum status config_add_user(struct config *c, const struct bytes *words, size_t count,
                            const char *where, struct error *e);
/* A line of aclfile, which knows nothing but users. */
enum status config_add_acl_line(struct config *c, struct bytes line, const char *where,
                                struct error *e);
void config_clear_users(struct config *c);

/* ACL SETUSER for the user n, as words appended with their sizes (config_split()). Passwords are
 * hashes there. */
void config_user_command(const struct config *c, size_t n, struct buf *words);
/* Whether all of them are in force as the file has them; if not, *name is the first that is not. */
bool config_users_are_in(const struct config *c, const struct acl *acl, struct bytes *name);

#endif
