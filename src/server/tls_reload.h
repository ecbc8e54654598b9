/* tls_reload.h -- certificates change while the node runs: by CONFIG SET of tls-*, by SIGHUP, and
 * with their files, which are looked at every tls-auto-reload-interval seconds.
 *
 *   cron -> job of a worker: has a file changed, and not again since the last look? -> read it
 *        -> data loop: the new set is in use, or the log tells why the old one stays
 *
 * Files are read before anything changes, so that a mistake never costs the certificates in use. */

#ifndef SERVER_TLS_RELOAD_H
#define SERVER_TLS_RELOAD_H

#include "base/bytes.h"
#include "base/status.h"

struct config_row;
struct server;
struct tls_reload;

/* One row's new value, canonical. */
struct tls_change {
    const struct config_row *row;
    struct bytes value;
};

/* The first set, if anything here speaks TLS. */
enum status tls_reload_open(struct server *s, struct error *e);
void tls_reload_close(struct server *s); /* after the workers have ended */

/* Whether the settings would do with these changes; those that are no tls-* are passed over. */
enum status tls_reload_check(const struct server *s, const struct tls_change *changes,
                             size_t count, struct error *e);
/* They were assigned. */
void tls_reload_changed(struct server *s, const struct tls_change *changes, size_t count);

/* By the cron. at_once: whatever the files look like. */
void tls_reload_turn(struct server *s, bool at_once);
/* Why files that have changed are not in use; "": they are. */
const char *tls_reload_refusal(const struct server *s);

#endif
