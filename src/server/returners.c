/* returners.c -- see returners.h. */

#include "server/returners.h"

static const struct returner returners[] = {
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
    {"fcall", RETURNS_ANY, 3, 4},     {"exec", RETURNS_QUEUED, 0, 1},
};

const struct returner *returner_by_name(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(returners); i++)
        if (strcmp(name, returners[i].name) == 0)
            return &returners[i];
    return NULL;
}
