/* script_lua_kept.c -- libraries as they were when their top level had run, kept for later calls.
 *
 * A call must not be able to tell a kept library from one that has just run, since other nodes keep
 * others. So upvalues are set back before each call. Tables cannot be: their order and growth
 * depend on all that was ever stored. A library of which a table was written to is dropped.
 *
 * All are dropped before a collection, which changes tables too (keys without a value die). That
 * also bounds their memory, as it does that of garbage. */

#include "machine/script_lua.h"

#include "command/settings.h"

#define KEPT 1 /* in COMPILED: library -> record, or false: its calls change it */

/* A record is a table of these. */
enum {
    RECORD_FUNCTIONS = 1, /* that the library has registered */
    RECORD_OBJECTS,       /* tables and functions that they can reach -> true */
    RECORD_UPVALUES,      /* an array of: function, number of its upvalues, their values */
    RECORD_FACTS,         /* struct facts */
};

struct facts {
    uint64_t spent, memory_max; /* of the run of its top level */
    uint32_t level;
    int upvalues_size;
    bool has_tables;
};

static void push_all(lua_State *L)
{
    lua_getfield(L, LUA_REGISTRYINDEX, COMPILED);
    lua_rawgeti(L, -1, KEPT);
    if (lua_isnil(L, -1)) {
        lua_pop(L, 1);
        lua_newtable(L);
        lua_pushvalue(L, -1);
        lua_rawseti(L, -3, KEPT);
    }
    lua_remove(L, -2);
}

static void push_record(lua_State *L, struct bytes library)
{
    push_all(L);
    lua_pushlstring(L, library.data, library.size);
    lua_rawget(L, -2);
    lua_remove(L, -2);
}

/* Pops it. */
static void set_record(lua_State *L, struct bytes library)
{
    push_all(L);
    lua_pushlstring(L, library.data, library.size);
    lua_pushvalue(L, -3);
    lua_rawset(L, -3);
    lua_pop(L, 2);
}

/* --- keeping ---------------------------------------------------------------------------------- */

/* A top level can make neither coroutines nor metatables: it sees no function for that. */
struct survey {
    lua_State *lua;
    int objects, upvalues, unvisited; /* places of tables on the stack */
    int unvisited_size;
    struct facts facts;
};

/* The value on top. */
static void reach(struct survey *s)
{
    lua_State *L = s->lua;
    if (!lua_istable(L, -1) && !lua_isfunction(L, -1))
        return;
    lua_pushvalue(L, -1);
    lua_rawget(L, s->objects);
    const bool is_known = lua_toboolean(L, -1);
    lua_pop(L, 1);
    if (is_known)
        return;
    s->facts.has_tables = s->facts.has_tables || lua_istable(L, -1);
    lua_pushvalue(L, -1);
    lua_pushboolean(L, true);
    lua_rawset(L, s->objects);
    lua_pushvalue(L, -1);
    lua_rawseti(L, s->unvisited, ++s->unvisited_size);
}

/* The table or function on top; pops it. */
static void visit(struct survey *s)
{
    lua_State *L = s->lua;
    const int head = s->facts.upvalues_size;
    int count = 0;
    if (lua_istable(L, -1)) {
        for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1))
            reach(s);
    } else {
        while (lua_getupvalue(L, -1, count + 1) != NULL) {
            reach(s);
            lua_rawseti(L, s->upvalues, head + 2 + ++count);
        }
    }
    if (count == 0) {
        lua_pop(L, 1);
        return;
    }
    lua_rawseti(L, s->upvalues, head + 1);
    lua_pushinteger(L, count);
    lua_rawseti(L, s->upvalues, head + 2);
    s->facts.upvalues_size = head + 2 + count;
}

static int push_part(lua_State *L, int record, int part)
{
    lua_newtable(L);
    lua_pushvalue(L, -1);
    lua_rawseti(L, record, part);
    return lua_gettop(L);
}

void lua_keep_library(struct script_engine *e)
{
    lua_State *L = e->lua;
    push_record(L, e->run->library);
    const bool changes = lua_isboolean(L, -1);
    lua_pop(L, 1);
    if (changes || e->numbered_keys > 0)
        return;
    lua_createtable(L, RECORD_FACTS, 0);
    const int record = lua_gettop(L);
    struct survey s = {.lua = L,
                       .facts = {.spent = e->run->instructions,
                                 .memory_max = e->memory_max,
                                 .level = e->run->outer->level}};
    s.objects = push_part(L, record, RECORD_OBJECTS);
    s.upvalues = push_part(L, record, RECORD_UPVALUES);
    lua_newtable(L);
    s.unvisited = lua_gettop(L);
    lua_getfield(L, LUA_REGISTRYINDEX, FUNCTIONS);
    lua_pushvalue(L, -1);
    lua_rawseti(L, record, RECORD_FUNCTIONS);
    for (visit(&s); s.unvisited_size > 0; visit(&s))
        lua_rawgeti(L, s.unvisited, s.unvisited_size--);
    *(struct facts *)lua_newuserdata(L, sizeof(s.facts)) = s.facts;
    lua_rawseti(L, record, RECORD_FACTS);
    lua_watch_tables(s.facts.has_tables ? lua_topointer(L, s.objects) : NULL);
    lua_settop(L, record);
    set_record(L, e->run->library);
}

/* --- using ------------------------------------------------------------------------------------ */

/* By the array on top. */
static void set_upvalues_back(lua_State *L, int size)
{
    for (int at = 0; at < size; lua_pop(L, 2)) {
        lua_rawgeti(L, -1, ++at);
        lua_rawgeti(L, -2, ++at);
        const int count = (int)lua_tointeger(L, -1);
        for (int i = 1; i <= count; i++) {
            lua_rawgeti(L, -3, ++at);
            lua_setupvalue(L, -3, i);
        }
    }
}

/* Under other limits its top level may end otherwise. */
static bool would_run_alike(const struct facts *facts, const struct exec *x)
{
    return facts->level == x->level && facts->memory_max == x->settings->script_memory_max &&
           facts->spent < x->settings->script_instructions_max;
}

bool lua_use_kept_library(struct script_engine *e)
{
    lua_State *L = e->lua;
    push_record(L, e->run->library);
    const int record = lua_gettop(L);
    if (lua_istable(L, record))
        lua_rawgeti(L, record, RECORD_FACTS);
    const struct facts *facts = lua_touserdata(L, -1);
    const bool is_kept = facts != NULL && would_run_alike(facts, e->run->outer);
    if (is_kept) {
        lua_rawgeti(L, record, RECORD_UPVALUES);
        set_upvalues_back(L, facts->upvalues_size);
        lua_rawgeti(L, record, RECORD_FUNCTIONS);
        lua_setfield(L, LUA_REGISTRYINDEX, FUNCTIONS);
        lua_rawgeti(L, record, RECORD_OBJECTS);
        lua_watch_tables(facts->has_tables ? lua_topointer(L, -1) : NULL);
        e->run->instructions = facts->spent;
    }
    lua_settop(L, record - 1);
    return is_kept;
}

void lua_leave_library(struct script_engine *e)
{
    lua_watch_tables(NULL);
    if (!e->kept_has_changed)
        return;
    e->kept_has_changed = false;
    lua_pushboolean(e->lua, false);
    set_record(e->lua, e->run->library);
}

void lua_drop_libraries(struct script_engine *e)
{
    lua_getfield(e->lua, LUA_REGISTRYINDEX, COMPILED);
    lua_pushnil(e->lua);
    lua_rawseti(e->lua, -2, KEPT);
    lua_pop(e->lua, 1);
}
