/* forecast.c -- see forecast.h. */

#include "server/forecast.h"

#include "keyspace/object.h"
#include "server/dispatch_internal.h"
#include "server/server.h"

#define SCRIPT_KEYS_LOOKED_AT 4

enum returns {
    RETURNS_ONE,      /* a string whole, or an element of a collection */
    RETURNS_SOME,     /* as many elements as its last argument says, or one */
    RETURNS_IF_ASKED, /* the old string, with GET */
    RETURNS_ANY,      /* a script, whose keys follow their number */
};

static const struct {
    const char *name;
    uint8_t returns, key, from; /* the position of its first key; command_info.returns_from */
} returners[] = {
    {"get", RETURNS_ONE, 1, 2},       {"getdel", RETURNS_ONE, 1, 2},
    {"getex", RETURNS_ONE, 1, 2},     {"getset", RETURNS_ONE, 1, 2},
    {"set", RETURNS_IF_ASKED, 1, 4},  {"lindex", RETURNS_ONE, 1, 2},
    {"lpop", RETURNS_SOME, 1, 2},     {"blpop", RETURNS_ONE, 1, 2},
    {"rpop", RETURNS_SOME, 1, 2},     {"brpop", RETURNS_ONE, 1, 2},
    {"lmove", RETURNS_ONE, 1, 2},     {"blmove", RETURNS_ONE, 1, 2},
    {"rpoplpush", RETURNS_ONE, 1, 2}, {"brpoplpush", RETURNS_ONE, 1, 2},
    {"lmpop", RETURNS_SOME, 2, 3},    {"blmpop", RETURNS_SOME, 3, 4},
    {"hget", RETURNS_ONE, 1, 2},      {"hgetdel", RETURNS_ONE, 1, 2},
    {"hgetex", RETURNS_ONE, 1, 2},    {"spop", RETURNS_SOME, 1, 2},
    {"zpopmin", RETURNS_SOME, 1, 2},  {"bzpopmin", RETURNS_ONE, 1, 2},
    {"zpopmax", RETURNS_SOME, 1, 2},  {"bzpopmax", RETURNS_ONE, 1, 2},
    {"zmpop", RETURNS_SOME, 2, 3},    {"bzmpop", RETURNS_SOME, 3, 4},
    {"eval", RETURNS_ANY, 3, 4},      {"evalsha", RETURNS_ANY, 3, 4},
    {"fcall", RETURNS_ANY, 3, 4},
};

void forecast_init(struct forecast *f)
{
    *f = (struct forecast){.script_bytes_max = FORECAST_BYTES_MAX};
}

void forecast_describe(struct command_info *info)
{
    info->returns_from = info->op == OP_EXEC ? 1 : UINT32_MAX;
    for (size_t i = 0; i < ARRAY_COUNT(returners); i++) {
        if (strcmp(info->name, returners[i].name) == 0) {
            info->returns = returners[i].returns;
            info->returned_key = returners[i].key;
            info->returns_from = returners[i].from;
        }
    }
}

static void tell_nobody(void *context, struct bytes key)
{
    (void)context;
    (void)key;
}

/* Of a string, or of count elements of the mean size. */
static uint64_t large_bytes(const struct incoming *in, uint32_t position, uint64_t count)
{
    static const struct missing_rows missing = {.tell = tell_nobody};
    struct keyspace *k = shard_keyspace(in->conn->server->shard);
    const uint32_t db = session_db(&in->conn->session);
    struct object o;
    if (db >= keyspace_database_count(k) ||
        !object_probe_begin(k, db, in->parsed[position], &missing, &o))
        return 0;
    const uint64_t bytes = o.type == TYPE_STRING
                               ? object_string_size(&o)
                               : o.size_bytes / MAX(o.count, 1) * MIN(count, o.count);
    object_probe_end(&o);
    return bytes > SHARD_SMALL_REPLY ? bytes : 0;
}

static uint64_t count_or(struct bytes word, uint64_t otherwise)
{
    int64_t count;
    return bytes_to_int64(word, &count) && count >= 0 ? (uint64_t)count : otherwise;
}

static bool says_get(const struct incoming *in)
{
    for (uint32_t i = 3; i < in->arg_count; i++)
        if (in->parsed[i].size == 3 && bytes_equal_nocase_string(in->parsed[i], "get"))
            return true;
    return false;
}

static uint64_t of_script(const struct incoming *in, uint32_t first)
{
    const uint64_t count = MIN(count_or(in->parsed[first - 1], 0), in->arg_count - first);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < MIN(count, SCRIPT_KEYS_LOOKED_AT); i++)
        bytes += large_bytes(in, first + i, 1);
    return MIN(bytes, in->conn->server->forecast.script_bytes_max);
}

static uint64_t of_returner(const struct incoming *in)
{
    const uint32_t key = in->info->returned_key, last = in->arg_count - 1;
    if (in->info->op == OP_EXEC)
        return in->conn->session.forecast_bytes;
    switch ((enum returns)in->info->returns) {
    case RETURNS_SOME:
        return large_bytes(in, key, last > key ? count_or(in->parsed[last], 1) : 1);
    case RETURNS_IF_ASKED:
        return says_get(in) ? large_bytes(in, key, 1) : 0;
    case RETURNS_ANY:
        return of_script(in, key);
    default:
        return large_bytes(in, key, 1);
    }
}

uint64_t forecast_of(const struct incoming *in)
{
    return in->arg_count < in->info->returns_from ? 0 : of_returner(in);
}

/* Without a majority each would wait for the timeouts of all before it. */
bool forecast_has_room(const struct server *s)
{
    return s->outlet_pace.state != OUTLET_HOLDS &&
           (s->forecast.bytes < FORECAST_BYTES_MAX || s->status.is_stalled);
}

bool forecast_admits(struct incoming *in)
{
    in->forecast_bytes = forecast_of(in);
    return in->forecast_bytes == 0 || forecast_has_room(in->conn->server);
}

/* Scripts that set bits in a large string would otherwise go one at a time. */
void forecast_learn(const struct slot *slot, size_t reply_bytes)
{
    struct forecast *f = &slot->conn->server->forecast;
    if (slot->info->returns == RETURNS_ANY || slot->info->op == OP_EXEC)
        f->script_bytes_max = MAX(MAX(reply_bytes, SHARD_SMALL_REPLY), f->script_bytes_max / 2);
}
