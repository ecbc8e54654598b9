/* server_info.c -- see server_info.h. */

#include "import/server_info.h"

#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* 0 if there is no line that begins so. */
static uint64_t number_behind(const char *text, const char *begin)
{
    const char *line = strstr(text, begin);
    return line == NULL ? 0 : strtoull(line + strlen(begin), NULL, 10);
}

static bool will_evict(const char *text)
{
    const uint64_t maxmemory = number_behind(text, "\nmaxmemory:");
    return maxmemory > 0 && number_behind(text, "\nused_memory_dataset:") > maxmemory &&
           strstr(text, "\nmaxmemory_policy:noeviction") == NULL;
}

struct server_info server_info_parse(const char *text)
{
    struct server_info info = {
        .is_known = true,
        .is_avow = strstr(text, "\navow_version:") != NULL,
        .is_sentinel = strstr(text, "_mode:sentinel") != NULL, /* redis_mode, server_mode */
        .is_in_cluster = strstr(text, "\ncluster_enabled:1") != NULL,
        .is_loading = strstr(text, "\nloading:1") != NULL,
        .lacks_primary = strstr(text, "\nmaster_link_status:down") != NULL,
        .has_keys = strstr(text, ":keys=") != NULL,
        .will_evict = will_evict(text),
        .evicted_keys = number_behind(text, "\nevicted_keys:"),
        .has_offset = strstr(text, "\nmaster_repl_offset:") != NULL,
        .offset = number_behind(text, "\nmaster_repl_offset:"),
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
    const struct server_info info = says ? server_info_parse(reply->str) : (struct server_info){0};
    freeReplyObject(reply);
    return info;
}
