/* server_info.c -- see server_info.h. */

#include "import/server_info.h"

#include <hiredis/hiredis.h>
#include <stdio.h>
#include <string.h>

static struct server_info parse(const char *text)
{
    struct server_info info = {
        .is_known = true,
        .is_avow = strstr(text, "\navow_version:") != NULL,
        .is_sentinel = strstr(text, "_mode:sentinel") != NULL, /* redis_mode, server_mode */
        .is_in_cluster = strstr(text, "\ncluster_enabled:1") != NULL,
        .is_loading = strstr(text, "\nloading:1") != NULL,
        .lacks_primary = strstr(text, "\nmaster_link_status:down") != NULL,
        .has_keys = strstr(text, ":keys=") != NULL,
    };
    const char *id = strstr(text, "\nmaster_replid:");
    if (id != NULL)
        sscanf(id, " master_replid:%40[0-9a-f]", info.replication_id);
    return info;
}

struct server_info server_info_ask(redisContext *c)
{
    redisReply *reply = redisCommand(c, "INFO");
    const bool says = reply != NULL && reply->type == REDIS_REPLY_STRING;
    const struct server_info info = says ? parse(reply->str) : (struct server_info){0};
    freeReplyObject(reply);
    return info;
}
