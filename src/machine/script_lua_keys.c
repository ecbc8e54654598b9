/* script_lua_keys.c -- objects (tables, functions, coroutines) as keys of Lua's tables.
 *
 * Lua hashes them by address. That decides the order of all keys of the table and when it grows,
 * which a script pays for. So a run numbers such objects as they first become keys, and tables hold
 * the number in their place, as a light userdata. Scripts have no other one but NULL (cjson.null).
 * A numbered object lives until the run ends.
 *
 * The linker gives Lua these functions in place of those of its ltable.c (configure.ac). */

#include "machine/script_lua.h"

/* TValue of Lua 5.1 */
struct value {
    union {
        const void *pointer;
        uintptr_t ordinal;
        lua_Number number;
    };
    int type;
};

const struct value *luaH_getnum(const void *table, int key);
const struct value *__real_luaH_get(const void *table, const struct value *key);
const struct value *__wrap_luaH_get(const void *table, const struct value *key);
struct value *__real_luaH_set(lua_State *L, const void *table, const struct value *key);
struct value *__wrap_luaH_set(lua_State *L, const void *table, const struct value *key);
struct value *__real_luaH_setnum(lua_State *L, const void *table, int key);
struct value *__wrap_luaH_setnum(lua_State *L, const void *table, int key);
int __real_luaH_next(lua_State *L, const void *table, struct value *key);
int __wrap_luaH_next(lua_State *L, const void *table, struct value *key);

/* Tables of the run: object -> stand-in (NULL: none yet), and ordinal -> object. Nothing is deleted
 * from them, so they grow by their count alone. Not in the engine: luaH_get() has no state. */
static thread_local const void *numbered, *objects;
static thread_local const void *watched; /* lua_watch_tables() */

static bool is_object(const struct value *key)
{
    return key->type > LUA_TSTRING;
}

/* As tables hold it. */
static const struct value *stand_in(const struct value *key)
{
    if (!is_object(key) || numbered == NULL)
        return key;
    const struct value *found = __real_luaH_get(numbered, key);
    return found->type == LUA_TNIL ? key : found;
}

/* Needs no barrier: the collector is never in the middle of a cycle. May raise for memory. */
static void number(struct script_engine *e, lua_State *L, const struct value *object)
{
    if (numbered == NULL) {
        lua_newtable(e->lua); /* on that stack until the run ends */
        numbered = lua_topointer(e->lua, -1);
        lua_newtable(e->lua);
        objects = lua_topointer(e->lua, -1);
    }
    const int ordinal = e->numbered_keys + 1;
    *__real_luaH_setnum(L, objects, ordinal) = *object;
    *__real_luaH_set(L, numbered, object) =
        (struct value){.ordinal = (uintptr_t)ordinal, .type = LUA_TLIGHTUSERDATA};
    e->numbered_keys = ordinal;
}

void lua_forget_keys(struct script_engine *e)
{
    numbered = NULL;
    e->numbered_keys = 0;
}

const struct value *__wrap_luaH_get(const void *table, const struct value *key)
{
    return __real_luaH_get(table, stand_in(key));
}

/* Not inlined: the common case then needs no frame. */
__attribute__((noinline)) static struct value *set_with_care(lua_State *L, const void *table,
                                                             const struct value *key)
{
    struct script_engine *e = engine_of(L);
    lua_note_change(L, table);
    if (is_object(key) && e->numbers_keys && stand_in(key) == key)
        number(e, L, key);
    return __real_luaH_set(L, table, stand_in(key));
}

struct value *__wrap_luaH_set(lua_State *L, const void *table, const struct value *key)
{
    return watched == NULL && !is_object(key) ? __real_luaH_set(L, table, key)
                                              : set_with_care(L, table, key);
}

struct value *__wrap_luaH_setnum(lua_State *L, const void *table, int key)
{
    lua_note_change(L, table);
    return __real_luaH_setnum(L, table, key);
}

int __wrap_luaH_next(lua_State *L, const void *table, struct value *key)
{
    if (numbered == NULL)
        return __real_luaH_next(L, table, key);
    *key = *stand_in(key);
    const int has_more = __real_luaH_next(L, table, key);
    if (key->type == LUA_TLIGHTUSERDATA && key->ordinal > 0)
        *key = *luaH_getnum(objects, (int)key->ordinal);
    return has_more;
}

void lua_watch_tables(const void *set)
{
    watched = set;
}

void lua_note_change(lua_State *L, const void *table)
{
    if (watched == NULL)
        return;
    const struct value key = {.pointer = table, .type = LUA_TTABLE};
    if (__real_luaH_get(watched, &key)->type != LUA_TNIL) {
        engine_of(L)->kept_has_changed = true;
        watched = NULL;
    }
}
