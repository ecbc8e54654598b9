/* source_cluster.c -- a Redis Cluster: one primary after the other.
 *
 * A key that moves from a primary not yet copied to one that is would be in no copy. So each is
 * asked before the first copy and after the last which slots it has, and since when. The
 * node that names the primaries may not know of one, so each of them is asked for its list, too. */

#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "import/source.h"

#define REFUSE(e, ...) (fail(e, STATUS_INVALID, __VA_ARGS__) == STATUS_OK)

#define SLOT_COUNT 16384

struct primary {
    struct address address;
    char id[41]; /* empty before Redis 4 */
    long long slots;
    char *claim;
};

struct cluster {
    struct primary *primaries;
    size_t count;
};

/* --- who has which slots ---------------------------------------------------------------------- */

/* NULL: e says why. */
static redisReply *ask(const struct address *a, const char *command, int type, struct error *e)
{
    redisContext *c = address_connect(a, e);
    if (c == NULL)
        return NULL;
    redisReply *reply = redisCommand(c, command);
    if (reply == NULL || reply->type != type) {
        (void)REFUSE(e, "%s:%d does not answer %s: %s", a->host, a->port, command,
                     address_why_not(c, reply));
        freeReplyObject(reply);
        reply = NULL;
    }
    redisFree(c);
    return reply;
}

/* first, last, (host, port, id, ...) of the primary, replicas. No host: that of who was asked. */
static bool add_range(struct cluster *cluster, const struct address *asked, const redisReply *range)
{
    const redisReply *node = range->elements >= 3 ? range->element[2] : NULL;
    if (node == NULL || node->elements < 2 || node->element[0]->len >= sizeof(asked->host))
        return false;
    struct address address = *asked;
    address.port = (int)node->element[1]->integer;
    if (node->element[0]->len > 0)
        snprintf(address.host, sizeof(address.host), "%s", node->element[0]->str);
    size_t i = 0;
    while (i < cluster->count && (cluster->primaries[i].address.port != address.port ||
                                  strcmp(cluster->primaries[i].address.host, address.host) != 0))
        i++;
    if (i == cluster->count)
        cluster->primaries[cluster->count++] = (struct primary){.address = address};
    if (node->elements >= 3 && node->element[2]->type == REDIS_REPLY_STRING)
        snprintf(cluster->primaries[i].id, sizeof(cluster->primaries[i].id), "%s",
                 node->element[2]->str);
    cluster->primaries[i].slots += range->element[1]->integer - range->element[0]->integer + 1;
    return true;
}

static bool find_primaries(const struct address *a, struct cluster *cluster, struct error *e)
{
    redisReply *reply = ask(a, "CLUSTER SLOTS", REDIS_REPLY_ARRAY, e);
    if (reply == NULL)
        return false;
    cluster->primaries = xcalloc(reply->elements + 1, sizeof(*cluster->primaries));
    bool right = reply->elements > 0;
    for (size_t i = 0; right && i < reply->elements; i++)
        right = add_range(cluster, a, reply->element[i]);
    freeReplyObject(reply);
    return right || REFUSE(e, "%s:%d knows no primaries that have slots", a->host, a->port);
}

/* By its id: nodes may know each other by different addresses. */
static bool has_primary(const struct cluster *cluster, const struct primary *p)
{
    for (size_t i = 0; i < cluster->count; i++)
        if (strcmp(cluster->primaries[i].id, p->id) == 0)
            return true;
    return false;
}

static bool knows_no_other(const struct primary *p, const struct cluster *cluster, struct error *e)
{
    struct cluster view = {0};
    bool right = find_primaries(&p->address, &view, e);
    for (size_t i = 0; right && i < view.count; i++)
        right = has_primary(cluster, &view.primaries[i]) ||
                REFUSE(e,
                       "%s:%d knows a primary, %s:%d, that the source does not: keys would be "
                       "missing (see redis-cli --cluster check)",
                       p->address.host, p->address.port, view.primaries[i].address.host,
                       view.primaries[i].address.port);
    free(view.primaries);
    return right;
}

/* A cluster may be run so on purpose (cluster-require-full-coverage no). */
static void tell_uncovered(const struct cluster *cluster)
{
    long long left = SLOT_COUNT;
    for (size_t i = 0; i < cluster->count; i++)
        left -= cluster->primaries[i].slots;
    if (left > 0)
        fprintf(stderr, "%lld of %d slots have no primary: keys that they had may be missing\n",
                left, SLOT_COUNT);
}

/* Of its own line in CLUSTER NODES: "EPOCH connected 0-5460 [93->-ID]". The caller frees it. */
static char *ask_claim(const struct address *a, struct error *e)
{
    redisReply *reply = ask(a, "CLUSTER NODES", REDIS_REPLY_STRING, e);
    if (reply == NULL)
        return NULL;
    const char *flags = strstr(reply->str, " myself,master");
    char *claim = NULL;
    int skipped = 0;
    if (flags != NULL)
        sscanf(flags, "%*s %*s %*s %*s %n", &skipped); /* flags, primary, ping, pong */
    if (skipped > 0) {
        const size_t size = strcspn(flags + skipped, "\r\n");
        claim = memcpy(xcalloc(size + 1, 1), flags + skipped, size);
    } else {
        (void)REFUSE(e, "%s:%d is no primary any more", a->host, a->port);
    }
    freeReplyObject(reply);
    return claim;
}

static bool take_claim(struct primary *p, struct error *e)
{
    p->claim = ask_claim(&p->address, e);
    if (p->claim == NULL)
        return false;
    const char *moving = strchr(p->claim, '[');
    return moving == NULL ||
           REFUSE(
               e,
               "slot %ld of %s:%d is being moved: wait, or end that with redis-cli --cluster fix",
               strtol(moving + 1, NULL, 10), p->address.host, p->address.port);
}

static bool has_kept_claim(const struct primary *p, struct error *e)
{
    char *claim = ask_claim(&p->address, e);
    const bool right =
        claim != NULL && (strcmp(claim, p->claim) == 0 ||
                          REFUSE(e, "the slots of %s:%d changed meanwhile: keys may be missing",
                                 p->address.host, p->address.port));
    free(claim);
    return right;
}

/* --- the copy --------------------------------------------------------------------------------- */

static bool copy_primary(const struct primary *p, const struct server_options *options,
                         struct target *target, struct progress *progress, struct error *e)
{
    struct server_options one = *options;
    one.address = p->address;
    fprintf(stderr, "%s%s:%d: %lld slots\n", progress->is_terminal ? "\r\033[K" : "",
            p->address.host, p->address.port, p->slots);
    return source_server(&one, target, progress, e);
}

bool source_cluster(const struct server_options *options, struct target *target,
                    struct progress *progress, struct error *e)
{
    struct cluster cluster = {0};
    bool right = find_primaries(&options->address, &cluster, e);
    for (size_t i = 0; right && i < cluster.count; i++)
        right = take_claim(&cluster.primaries[i], e) &&
                knows_no_other(&cluster.primaries[i], &cluster, e);
    if (right)
        tell_uncovered(&cluster);
    for (size_t i = 0; right && i < cluster.count; i++)
        right = copy_primary(&cluster.primaries[i], options, target, progress, e);
    for (size_t i = 0; right && i < cluster.count; i++)
        right = has_kept_claim(&cluster.primaries[i], e);
    for (size_t i = 0; i < cluster.count; i++)
        free(cluster.primaries[i].claim);
    free(cluster.primaries);
    return right;
}
