/* descriptors.c -- see descriptors.h. */

#include "server/descriptors.h"

#include <sys/resource.h>

#include "base/bytes.h"
#include "runtime/peer.h"

#define OWN_FILES 192     /* logs, loops, listeners, threads, files that are written or looked at */
#define RESERVE (PEER_SOCKETS_MAX + OWN_FILES)
#define LIMIT_MAX (1 << 20) /* more than that nobody needs; some systems have no limit at all */
#define HTTP_CLIENT_FILES 3
#define HTTP_CLIENTS_MIN 4
#define STORE_FILES_MIN 20 /* RocksDB's own least */

uint64_t descriptors_raise(uint64_t wanted)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return DESCRIPTORS_MIN;
    const rlim_t hard = MAX(limit.rlim_max, wanted); /* above the old one: for root */
    const rlim_t soft = MAX(limit.rlim_cur, MIN(hard, LIMIT_MAX));
    const struct rlimit raised = {soft, hard};
    if (setrlimit(RLIMIT_NOFILE, &raised) == 0)
        return soft;
    const struct rlimit allowed = {MAX(limit.rlim_cur, MIN(limit.rlim_max, LIMIT_MAX)),
                                   limit.rlim_max};
    return setrlimit(RLIMIT_NOFILE, &allowed) == 0 ? allowed.rlim_cur : limit.rlim_cur;
}

/* HTTP's and the stores', when there are enough. */
static uint64_t most_beside_clients(void)
{
    return HTTP_CLIENT_FILES * DESCRIPTORS_HTTP_MAX + 2 * DESCRIPTORS_STORE_MAX;
}

uint64_t descriptors_wanted(uint64_t maxclients)
{
    return RESERVE + most_beside_clients() + maxclients;
}

/* Where there are too few, clients get five eighths of what is behind the reserve. */
struct descriptors descriptors_share(uint64_t limit, uint64_t maxclients)
{
    const uint64_t most = most_beside_clients();
    const uint64_t rest = limit - MIN(RESERVE, limit / 2);
    const uint64_t clients = MIN(maxclients, MAX(rest > most ? rest - most : 0, rest / 8 * 5));
    const uint64_t left = rest - clients;
    const uint64_t http =
        MIN(MAX(DESCRIPTORS_HTTP_MAX * left / most, HTTP_CLIENTS_MIN), DESCRIPTORS_HTTP_MAX);
    const uint64_t stores = left - MIN(left, HTTP_CLIENT_FILES * http);
    const uint64_t store = MIN(MAX(stores / 2, STORE_FILES_MIN), DESCRIPTORS_STORE_MAX);
    const uint64_t asked = HTTP_CLIENT_FILES * http + 2 * store;
    const uint64_t more =
        MIN((rest - MIN(rest, asked + clients)) / 2, DESCRIPTORS_STATE_MAX - store);
    const uint64_t taken = asked + more;
    return (struct descriptors){
        .limit = limit,
        .clients = MAX(rest - MIN(rest, taken), clients),
        .http_clients = (uint32_t)http,
        .log_files = (uint32_t)store,
        .state_files = (uint32_t)(store + more),
    };
}

bool descriptors_allow(struct descriptors *d, uint64_t clients)
{
    if (clients > d->clients) {
        const uint64_t limit = MAX(descriptors_raise(d->limit + clients - d->clients), d->limit);
        d->clients += limit - d->limit;
        d->limit = limit;
    }
    return clients <= d->clients;
}
