/* certificate_login.h -- users by certificate: who comes over TLS is the ACL user that its
 * certificate names, as tls-auth-clients-user says, and needs no AUTH.
 *
 * Decided as AUTH is, by users that are not older than the connection; its requests wait for that.
 * A name that is no user, or one who is off, leaves the client what it is without: the user
 * default, with a line in ACL LOG. */

#ifndef SERVER_CERTIFICATE_LOGIN_H
#define SERVER_CERTIFICATE_LOGIN_H

struct conn;
struct slot;

/* c was accepted, and nothing of it read yet. */
void certificate_login_begin(struct conn *c);
/* The users are known as of now; failed: they cannot be, and the connection ends. */
void certificate_login_finish(struct slot *slot, bool failed);

#endif
