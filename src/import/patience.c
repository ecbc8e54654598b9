/* patience.c -- see patience.h. */

#include "import/patience.h"

#include <hiredis/hiredis.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"

#define PATIENCE_US 60000000 /* from the first failure on, without one reply that helps */
#define PAUSE_US 200000

bool reply_is_error(const redisReply *reply, const char *words)
{
    return reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, words, strlen(words)) == 0;
}

bool become_import_source(redisContext *c, struct error *e)
{
    redisReply *reply = redisCommand(c, "CLIENT IMPORT-SOURCE ON");
    const bool is_one = reply != NULL && reply->type == REDIS_REPLY_STATUS;
    if (!is_one)
        (void)!fail(e, STATUS_IO, "%s", address_why_not(c, reply));
    freeReplyObject(reply);
    return is_one;
}

bool patience_helps(const redisReply *reply)
{
    return reply_is_error(reply, "CLUSTERDOWN") || reply_is_error(reply, "UNCERTAIN") ||
           reply_is_error(reply, "LOADING") || reply_is_error(reply, "MISCONF") ||
           reply_is_error(reply, "BUSY ") || reply_is_error(reply, "TRYAGAIN") ||
           reply_is_error(reply, "PARTIAL");
}

bool patience_lasts(struct patience *p)
{
    if (p->fails_since_us == 0)
        p->fails_since_us = clock_boot_us();
    return clock_boot_us() - p->fails_since_us < PATIENCE_US;
}

void patience_pause(void)
{
    usleep(PAUSE_US);
}

void patience_renew(struct patience *p)
{
    p->fails_since_us = 0;
}

redisReply *patience_ask(struct patience *p, redisContext *c, int count, const char **words)
{
    const struct patience before = *p;
    redisReply *reply;
    while ((reply = redisCommandArgv(c, count, words, NULL)) != NULL && patience_helps(reply)) {
        if (!patience_lasts(p))
            return reply;
        freeReplyObject(reply);
        patience_pause();
    }
    if (reply != NULL)
        *p = before;
    return reply;
}

redisContext *patience_connect(struct patience *p, const struct address *a, bool as_import_source,
                               struct error *e)
{
    do {
        redisContext *c = address_connect(a, e);
        if (c != NULL && (!as_import_source || become_import_source(c, e)))
            return c;
        redisFree(c);
        patience_pause();
    } while (patience_lasts(p));
    return NULL;
}
