/* server_info.h -- what a server says of itself in INFO. */

#ifndef IMPORT_SERVER_INFO_H
#define IMPORT_SERVER_INFO_H

#include <stdint.h>

struct redisContext;

/* All zero if it does not say: a user may lack the right, a proxy the command. */
struct server_info {
    bool is_known;
    bool is_avow, is_sentinel, is_in_cluster;
    bool is_loading;
    bool lacks_primary; /* a replica whose link is down */
    bool has_keys;
    bool will_evict;       /* its data is above maxmemory, and its policy gives keys up */
    uint64_t evicted_keys; /* since its start */
    bool has_offset;
    uint64_t offset;         /* of its stream of replication */
    char replication_id[41]; /* the same on a primary and its replicas, and on all nodes of ours */
};

/* Of a reply to INFO, or to a section of it. */
struct server_info server_info_parse(const char *text);
/* A broken connection stays so, and is found by its next use. */
struct server_info server_info_ask(struct redisContext *c);

#endif
