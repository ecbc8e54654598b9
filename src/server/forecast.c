/* forecast.c -- see forecast.h. */

#include "server/forecast.h"

#include "keyspace/object.h"
#include "server/dispatch_internal.h"
#include "server/returners.h"
#include "server/server.h"

#define SCRIPT_KEYS_LOOKED_AT 4

void forecast_init(struct forecast *f)
{
    *f = (struct forecast){.script_bytes_max = FORECAST_BYTES_MAX};
}

/* Of a string, or of count elements of the mean size. */
static uint64_t large_bytes(const struct incoming *in, uint32_t position, uint64_t count)
{
    struct keyspace *k = shard_keyspace(in->conn->server->shard);
    const uint32_t db = session_db(&in->conn->session);
    struct object o;
    if (db >= keyspace_database_count(k) ||
        !object_probe_begin(k, db, in->parsed[position], NULL, &o))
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

static uint64_t of_returner(const struct incoming *in, const struct returner *r)
{
    const uint32_t last = in->arg_count - 1;
    switch (r->returns) {
    case RETURNS_SOME:
        return large_bytes(in, r->key, last > r->key ? count_or(in->parsed[last], 1) : 1);
    case RETURNS_IF_ASKED:
        return says_get(in) ? large_bytes(in, r->key, 1) : 0;
    case RETURNS_ANY:
        return of_script(in, r->key);
    case RETURNS_QUEUED:
        return in->conn->session.forecast_bytes;
    default:
        return large_bytes(in, r->key, 1);
    }
}

uint64_t forecast_of(const struct incoming *in)
{
    const struct returner *r = in->info->returner;
    return r == NULL || in->arg_count < r->args_min ? 0 : of_returner(in, r);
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
    const enum returns returns = slot->info->returner->returns;
    if (returns == RETURNS_ANY || returns == RETURNS_QUEUED)
        f->script_bytes_max = MAX(MAX(reply_bytes, SHARD_SMALL_REPLY), f->script_bytes_max / 2);
}
