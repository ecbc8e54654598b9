/* cluster_secret.h -- the secret by which the nodes of a cluster know each other. */

#ifndef SERVER_CLUSTER_SECRET_H
#define SERVER_CLUSTER_SECRET_H

#include "base/status.h"
#include "runtime/peer.h"

struct config;

/* From the settings; else the one in the directory, which a new cluster makes. */
enum status cluster_secret_find(const struct config *config, bool is_new,
                                char secret[static PEER_SECRET_MAX], struct error *e);

#endif
