/* script_lua_intern.c -- long strings in Lua's table of all strings.
 *
 * Lua hashes at most 31 bytes of a string, so records that differ in an id alone share one chain,
 * which each new one walks. That hash stays, since it decides the order of tables' keys. But a long
 * string is moved to the chain that all its bytes give, and looked for there. Lua's collector does
 * not mind the chain, and is never in the middle of a cycle: all strings of the table live. */

#include "machine/script_lua.h"

#include "base/panic.h"
#include "base/xxh3.h"

#define LONG_SIZE_MIN 32    /* from which on Lua skips bytes */
#define LONG_SIZE_MAX 16384 /* larger ones are few, and hashing would halve the speed of ".." */

/* TString of Lua 5.1 */
struct string {
    struct string *next;
    uint8_t type, marked, reserved;
    unsigned hash;
    size_t size;
    char text[];
};

static_assert(sizeof(struct string) == STRING_HEAD, "as in Lua");

struct string *__real_luaS_newlstr(lua_State *L, const char *text, size_t size);

static bool is_long(size_t size)
{
    return size >= LONG_SIZE_MIN && size <= LONG_SIZE_MAX;
}

static size_t chain_count(const struct script_engine *e)
{
    return e->string_table_size / sizeof(struct string *);
}

static struct string **chain_of(const struct script_engine *e, uint64_t hash)
{
    return (struct string **)e->string_table + (hash & (chain_count(e) - 1));
}

static struct string *take_first(struct string **chain)
{
    struct string *s = *chain;
    *chain = s->next;
    return s;
}

static void put_first(struct string **chain, struct string *s)
{
    s->next = *chain;
    *chain = s;
}

/* Lua has filled a new table by its own hash. */
static void move_all(struct script_engine *e)
{
    struct string *all = NULL;
    for (size_t i = 0; i < chain_count(e); i++) {
        for (struct string **at = chain_of(e, i); *at != NULL;) {
            if (is_long((*at)->size))
                put_first(&all, take_first(at));
            else
                at = &(*at)->next;
        }
    }
    while (all != NULL) {
        struct string *s = take_first(&all);
        put_first(chain_of(e, xxh3(bytes_of(s->text, s->size))), s);
    }
    e->string_table_is_new = false;
}

void *lua_intern(lua_State *L, const char *text, size_t size)
{
    if (!is_long(size))
        return __real_luaS_newlstr(L, text, size);
    struct script_engine *e = engine_of(L);
    if (e->string_table_is_new)
        move_all(e);
    struct string **chain = chain_of(e, xxh3(bytes_of(text, size)));
    for (struct string *s = *chain; s != NULL; s = s->next)
        if (s->size == size && memcmp(s->text, text, size) == 0)
            return s;
    struct string *made = __real_luaS_newlstr(L, text, size);
    if (!e->string_table_is_new) {
        struct string **first = chain_of(e, made->hash);
        CHECK(*first == made);
        put_first(chain, take_first(first));
    }
    return made;
}
