/* sentinel_open.c -- see sentinel_open.h. */

#include "server/sentinel_open.h"

#include "server/local.h"

bool sentinel_open_has(const struct command_info *info)
{
    static const char *const names[] = {
        "auth",  "client|getname", "client|id", "client|setinfo", "client|setname",
        "hello", "info",           "ping",      "psubscribe",     "punsubscribe",
        "quit",  "role",           "subscribe", "unsubscribe"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(info->name, names[i]) == 0)
            return true;
    return bytes_has_prefix(bytes_from_string(info->name), BYTES("sentinel|"));
}

static void reply_info(const struct server *s, struct exec *x)
{
    struct buf text = {0};
    buf_printf(&text,
               "# Server\r\nredis_version:%s\r\nredis_mode:sentinel\r\n\r\n"
               "# Sentinel\r\nsentinel_masters:1\r\n",
               server_redis_version(s));
    reply_verbatim(x, "txt", buf_bytes(&text));
    buf_clear(&text);
}

bool sentinel_open_execute(struct server *s, struct exec *x)
{
    if (arg_is(x, 0, "auth")) { /* as for a nopass user: it grants nothing, and tells nothing */
        reply_ok(x);
    } else if (arg_is(x, 0, "info")) {
        reply_info(s, x);
    } else if (arg_is(x, 0, "role")) {
        reply_array(x, 2);
        reply_bulk_string(x, "sentinel");
        reply_array(x, 1);
        reply_bulk_string(x, s->config.sentinel_master_name);
    } else {
        return false;
    }
    return true;
}
