/* forecast.c -- see forecast.h. */

#include "server/forecast.h"

#include "base/crc32c.h"
#include "command/keyspec.h"
#include "keyspace/object.h"
#include "server/dispatch_internal.h"
#include "server/returners.h"
#include "server/server.h"

#define KEYS_LOOKED_AT 4 /* of a request that returns some part of them */

void forecast_init(struct forecast *f)
{
    f->bytes = 0;
    for (size_t i = 0; i < ARRAY_COUNT(f->bounds); i++)
        f->bounds[i] = FORECAST_BYTES_MAX;
}

/* --- by keys and arguments -------------------------------------------------------------------- */

static struct object_extent extent_of(const struct incoming *in, uint32_t position)
{
    struct keyspace *k = shard_keyspace(in->conn->server->shard);
    const uint32_t db = session_db(&in->conn->session);
    if (db >= keyspace_database_count(k))
        return (struct object_extent){};
    return object_peek_extent(k, db, in->parsed[position]);
}

static uint64_t mean_bytes(struct object_extent e, uint64_t count)
{
    return e.bytes / MAX(e.count, 1) * MIN(count, e.count);
}

/* Of a string, or of count elements of the mean size. */
static uint64_t of_values(const struct incoming *in, uint32_t position, uint64_t count)
{
    const struct object_extent e = extent_of(in, position);
    return e.is_string ? e.bytes : mean_bytes(e, count);
}

static uint64_t count_or(struct bytes word, uint64_t otherwise)
{
    int64_t count;
    return bytes_to_int64(word, &count) && count >= 0 ? (uint64_t)count : otherwise;
}

static uint64_t of_range(const struct incoming *in, uint32_t key)
{
    int64_t first, last;
    if (!bytes_to_int64(in->parsed[key + 1], &first) || !bytes_to_int64(in->parsed[key + 2], &last))
        return 0;
    const struct object_extent e = extent_of(in, key);
    const int64_t count = (int64_t)e.count;
    first = first < 0 ? MAX(first + count, 0) : first;
    last = last < 0 ? last + count : MIN(last, count - 1);
    return first > last ? 0 : mean_bytes(e, (uint64_t)(last - first) + 1);
}

static uint64_t of_whole(const struct incoming *in, uint32_t first)
{
    uint64_t bytes = 0;
    for (uint32_t position = first; position < in->arg_count; position++)
        bytes += extent_of(in, position).bytes;
    return bytes;
}

static uint64_t of_keys(const struct incoming *in)
{
    const struct exec x = {.command = in->command,
                           .args = in->parsed,
                           .arg_count = in->arg_count,
                           .arena = &in->conn->server->arena,
                           .level = KEYSPEC_LEVEL_KEYWORDS};
    struct key_list list;
    uint64_t bytes = 0;
    if (keyspec_extract(&x, &list))
        for (size_t i = 0; i < MIN(list.count, KEYS_LOOKED_AT); i++)
            bytes += extent_of(in, list.keys[i].position).bytes;
    return bytes;
}

static bool says(const struct incoming *in, uint32_t from, const char *word)
{
    return command_has_word(in->parsed, in->arg_count, from, word);
}

static struct reply_guess guess_of(const struct incoming *in)
{
    const struct returner *r = in->info->returner;
    if (r == NULL || in->arg_count < r->args_min)
        return (struct reply_guess){};
    const uint32_t last = in->arg_count - 1;
    switch (r->returns) {
    case RETURNS_ONE:
        break;
    case RETURNS_SOME:
        if (last == r->key)
            break;
        return (struct reply_guess){.likely = of_values(in, r->key, count_or(in->parsed[last], 1))};
    case RETURNS_NAMED:
        return (struct reply_guess){.likely = of_values(in, r->key, last + 2 - r->args_min)};
    case RETURNS_RANGE:
        if (says(in, r->args_min, "byscore") || says(in, r->args_min, "bylex"))
            return (struct reply_guess){.possible = of_keys(in)};
        return (struct reply_guess){.likely = of_range(in, r->key)};
    case RETURNS_WHOLE:
        return (struct reply_guess){.likely = of_whole(in, r->key)};
    case RETURNS_IF_ASKED:
        if (says(in, 3, "get"))
            break;
        return (struct reply_guess){};
    case RETURNS_PART:
    case RETURNS_ANY:
        return (struct reply_guess){.possible = of_keys(in)};
    case RETURNS_QUEUED:
        return in->conn->session.guess;
    }
    return (struct reply_guess){.likely = of_values(in, r->key, 1)};
}

void forecast_queue(const struct incoming *in)
{
    const struct reply_guess guess = guess_of(in);
    in->conn->session.guess.likely += guess.likely;
    in->conn->session.guess.possible += guess.possible;
}

/* --- by earlier replies ----------------------------------------------------------------------- */

static uint32_t *bound_of(const struct incoming *in)
{
    uint32_t *bounds = in->conn->server->forecast.bounds;
    if (in->info->returner->returns != RETURNS_ANY)
        return &bounds[command_number(in->command)];
    return &bounds[COMMAND_NUMBERS_MAX + crc32c(0, in->parsed[1]) % FORECAST_SCRIPTS];
}

void forecast_learn(const struct slot *slot, size_t reply_bytes)
{
    uint32_t *bound = slot->forecast.bound;
    if (bound != NULL)
        *bound = (uint32_t)MAX(MIN(reply_bytes, FORECAST_BYTES_MAX), *bound / 2);
}

/* --- room ------------------------------------------------------------------------------------- */

/* Without a majority each would wait for the timeouts of all before it. */
bool forecast_has_room(const struct server *s)
{
    return s->outlet_pace.state != OUTLET_HOLDS &&
           (s->forecast.bytes < FORECAST_BYTES_MAX || s->status.is_stalled);
}

bool forecast_admits(struct incoming *in)
{
    const struct reply_guess guess = guess_of(in);
    uint64_t bytes = guess.likely;
    uint32_t *bound = NULL;
    if (guess.possible > SHARD_SMALL_REPLY) {
        bound = bound_of(in);
        bytes += MIN(guess.possible, *bound);
    }
    in->forecast = (struct reply_forecast){bytes > SHARD_SMALL_REPLY ? bytes : 0, bound};
    return in->forecast.bytes == 0 || forecast_has_room(in->conn->server);
}
