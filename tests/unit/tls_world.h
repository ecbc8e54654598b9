/* tls_world.h -- certificates for tests, in files of a directory that goes with them. */

#ifndef TEST_TLS_WORLD_H
#define TEST_TLS_WORLD_H

#include "runtime/certificates.h"

struct tls_world {
    char dir[64];
    struct tls_options options; /* of server.crt, by ca.crt; names are in paths */
    char paths[16][128];
};

/* ca.crt, server.crt, client.crt and their keys; other.crt, which is of no authority. */
int tls_world_set_up(void **state);
int tls_world_tear_down(void **state);

/* NAME.crt and NAME.key, signed by ISSUER.key; valid from and until so many days from now. A '|'
 * is a zero in the common name. */
void tls_world_make(const struct tls_world *w, const char *name, const char *issuer, int from,
                    int until);
/* A path in the world's directory, in one of its buffers. */
const char *tls_world_path(struct tls_world *w, const char *name);

#endif
