/* tunnel.h -- TLS for hiredis, which has none in each distribution: a sidecar (sidecar.h) passes on
 * what goes through a socket.
 *
 *   avow-import -- socket pair -- tunnel -- TLS -- server */

#ifndef IMPORT_TUNNEL_H
#define IMPORT_TUNNEL_H

#include "base/status.h"

struct tunnel_options {
    const char *ca_file, *ca_directory; /* both NULL: the system's authorities */
    const char *cert_file, *key_file;   /* ours; NULL: none */
    const char *key_secret;             /* opens key_file; NULL: it is open */
    bool any_name;               /* a good certificate will do, as between servers of Redis */
    bool is_insecure;            /* whoever answers will do */
};

/* fd is connected to host, whose certificate has to be for that name (unless any_name), and is the
 * tunnel's from now on, in any case. *end: the socket to talk to, which ends the tunnel when it is
 * closed. The handshake waits as long as a read of fd does. */
enum status tunnel_open(const struct tunnel_options *options, const char *host, int fd, int *end,
                        struct error *e);

#endif
