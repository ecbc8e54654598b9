/* returners.c -- see returners.h. */

#include "server/returners.h"

static const struct returner returners[] = {
    {"get", RETURNS_ONE, 1, 2},         {"getdel", RETURNS_ONE, 1, 2},
    {"getex", RETURNS_ONE, 1, 2},       {"getset", RETURNS_ONE, 1, 2},
    {"set", RETURNS_IF_ASKED, 1, 4},    {"mget", RETURNS_WHOLE, 1, 2},
    {"getrange", RETURNS_RANGE, 1, 4},  {"substr", RETURNS_RANGE, 1, 4},
    {"lindex", RETURNS_ONE, 1, 2},      {"lrange", RETURNS_RANGE, 1, 4},
    {"lpop", RETURNS_SOME, 1, 2},       {"blpop", RETURNS_ONE, 1, 2},
    {"rpop", RETURNS_SOME, 1, 2},       {"brpop", RETURNS_ONE, 1, 2},
    {"lmove", RETURNS_ONE, 1, 2},       {"blmove", RETURNS_ONE, 1, 2},
    {"lmovem", RETURNS_PART, 0, 5},     {"blmovem", RETURNS_PART, 0, 6},
    {"rpoplpush", RETURNS_ONE, 1, 2},   {"brpoplpush", RETURNS_ONE, 1, 2},
    {"lmpop", RETURNS_SOME, 2, 3},      {"blmpop", RETURNS_SOME, 3, 4},
    {"hget", RETURNS_ONE, 1, 2},        {"hmget", RETURNS_NAMED, 1, 3},
    {"hgetdel", RETURNS_NAMED, 1, 5},   {"hgetex", RETURNS_NAMED, 1, 5},
    {"hgetall", RETURNS_WHOLE, 1, 2},   {"hvals", RETURNS_WHOLE, 1, 2},
    {"spop", RETURNS_SOME, 1, 2},       {"smembers", RETURNS_WHOLE, 1, 2},
    {"zrange", RETURNS_RANGE, 1, 4},    {"zrevrange", RETURNS_RANGE, 1, 4},
    {"zpopmin", RETURNS_SOME, 1, 2},    {"bzpopmin", RETURNS_ONE, 1, 2},
    {"zpopmax", RETURNS_SOME, 1, 2},    {"bzpopmax", RETURNS_ONE, 1, 2},
    {"zmpop", RETURNS_SOME, 2, 3},      {"bzmpop", RETURNS_SOME, 3, 4},
    {"arget", RETURNS_ONE, 1, 3},       {"armget", RETURNS_NAMED, 1, 3},
    {"xclaim", RETURNS_PART, 0, 6},     {"xautoclaim", RETURNS_PART, 0, 6},
    {"xreadgroup", RETURNS_PART, 0, 7}, {"sort", RETURNS_PART, 0, 2},
    {"georadius", RETURNS_PART, 0, 6},  {"georadiusbymember", RETURNS_PART, 0, 5},
    {"eval", RETURNS_ANY, 0, 4},        {"eval_ro", RETURNS_ANY, 0, 4},
    {"evalsha", RETURNS_ANY, 0, 4},     {"evalsha_ro", RETURNS_ANY, 0, 4},
    {"fcall", RETURNS_ANY, 0, 4},       {"fcall_ro", RETURNS_ANY, 0, 4},
    {"dump", RETURNS_WHOLE, 1, 2},      {"exec", RETURNS_QUEUED, 0, 1},
};

const struct returner *returner_of(const struct command *c, const char *name)
{
    static const struct returner any_read = {NULL, RETURNS_PART, 0, 2};
    for (size_t i = 0; i < ARRAY_COUNT(returners); i++)
        if (strcmp(name, returners[i].name) == 0)
            return &returners[i];
    const bool is_slow_read = (c->flags & (CMD_READ | CMD_FAST)) == CMD_READ;
    return is_slow_read && c->keys[0].flags != 0 ? &any_read : NULL;
}
