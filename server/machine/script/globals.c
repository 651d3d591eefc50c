/* The globals that every script begins with. As in Redis 7, they and the tables of the libraries
 * are read-only. Lua 5.1 has no such tables, so each is an empty proxy for a hidden table. This is
 * for the errors that programs expect: no run could leave anything to the next one anyway. */
#include "server/machine/script/internal.h"

#include "common/assert.h"

#define READ_ONLY "Attempt to modify a readonly table"

static int refuse_write(lua_State *lua)
{
    return luaL_error(lua, READ_ONLY);
}

static int refuse_unknown(lua_State *lua)
{
    if (!lua_isstring(lua, 2)) {
        return luaL_error(lua, "the name of a global variable must be a string or number");
    }
    return luaL_error(
        lua, "Script attempted to access nonexistent global variable '%s'", lua_tostring(lua, 2));
}

/* Replaces the table on top of the stack by a proxy for it. */
static void make_proxy(lua_State *lua)
{
    lua_newtable(lua);
    lua_createtable(lua, 0, 2);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_write);
    lua_setfield(lua, -2, "__newindex");
    lua_setmetatable(lua, -2);
    lua_replace(lua, -2);
}

static bool is_proxy(lua_State *lua, int index)
{
    bool refuses_writes;

    if (!luaL_getmetafield(lua, index, "__newindex")) {
        return false;
    }
    refuses_writes = lua_tocfunction(lua, -1) == refuse_write;
    lua_pop(lua, 1);
    return refuses_writes;
}

/* ---------------------------------------------------------------- raw access */

/* The wrapped function runs in the frame of its wrapper. So its errors have its name, and it finds
 * its own upvalue. */
static int call_wrapped(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

static int read_raw(lua_State *lua)
{
    if (is_proxy(lua, 1) && luaL_getmetafield(lua, 1, "__index")) {
        lua_replace(lua, 1);
    }
    return call_wrapped(lua);
}

static int write_raw(lua_State *lua)
{
    if (is_proxy(lua, 1)) {
        lua_pushliteral(lua, READ_ONLY);
        return lua_error(lua);
    }
    return call_wrapped(lua);
}

static void wrap(lua_State *lua, const char *name, lua_CFunction wrapper)
{
    lua_getglobal(lua, name);
    KV_ASSERT(lua_iscfunction(lua, -1) && !lua_getupvalue(lua, -1, 2));
    if (!lua_getupvalue(lua, -1, 1)) {
        lua_pushnil(lua);
    }
    lua_insert(lua, -2);
    lua_pushcclosure(lua, wrapper, 2);
    lua_setglobal(lua, name);
}

/* ---------------------------------------------------------------- the base state */

static void protect_libraries(lua_State *lua)
{
    lua_pushnil(lua);
    while (lua_next(lua, LUA_GLOBALSINDEX)) {
        if (lua_istable(lua, -1)) {
            make_proxy(lua);
        }
        lua_pushvalue(lua, -2);
        lua_insert(lua, -2);
        lua_rawset(lua, LUA_GLOBALSINDEX);
    }
}

static void protect_globals(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, refuse_unknown);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, LUA_GLOBALSINDEX);
    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    lua_pushvalue(lua, -1);
    lua_rawseti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_GLOBALS);
    make_proxy(lua);
    lua_pushvalue(lua, -1);
    lua_setglobal(lua, "_G");
    lua_replace(lua, LUA_GLOBALSINDEX);
}

int kv_script_open_globals(lua_State *lua)
{
    /* Each step of the collector is a whole cycle. Smaller steps fall behind large strings. */
    (void)lua_gc(lua, LUA_GCSETSTEPMUL, 0);
    kv_lua_open_libraries(lua);
    kv_script_open_redis(lua);
    lua_setglobal(lua, "redis");
    wrap(lua, "next", read_raw);
    wrap(lua, "pairs", read_raw);
    wrap(lua, "rawget", read_raw);
    wrap(lua, "rawset", write_raw);
    wrap(lua, "setmetatable", write_raw);
    protect_libraries(lua);
    protect_globals(lua);
    lua_pushcfunction(lua, kv_script_locate_error);
    lua_rawseti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_HANDLER);
    lua_settop(lua, 0);
    (void)lua_gc(lua, LUA_GCCOLLECT, 0);
    return 0;
}

/* ---------------------------------------------------------------- version 11 */

/* The time of a processor differs between nodes, so this clock counts steps. A script that gives
 * itself a second uses half of the default of script-steps. */
static int os_clock(lua_State *lua)
{
    enum { STEPS_PER_S = 10000000 };
    const struct kv_script_run *run = kv_script_running()->run;

    lua_pushnumber(lua, run ? (double)run->ops->steps(run->arg) / STEPS_PER_S : 0);
    return 1;
}

void kv_script_add_globals_of_11(lua_State *lua)
{
    lua_rawgeti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_GLOBALS);
    lua_getfield(lua, -1, "redis");
    (void)luaL_getmetafield(lua, -1, "__index");
    lua_pushliteral(lua, KV_SCRIPT_REDIS_VERSION_11);
    lua_setfield(lua, -2, "REDIS_VERSION");
    lua_pushinteger(lua, KV_SCRIPT_REDIS_VERSION_NUMBER_11);
    lua_setfield(lua, -2, "REDIS_VERSION_NUM");
    lua_pushnil(lua);
    lua_setfield(lua, -2, "register_function");
    lua_pop(lua, 1);
    lua_setfield(lua, -2, "server"); /* its name in Valkey */
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, os_clock);
    lua_setfield(lua, -2, "clock");
    make_proxy(lua);
    lua_setfield(lua, -2, "os");
    lua_pop(lua, 1);
}

/* ---------------------------------------------------------------- the body of a library */

static const char *const api_names[] = {"redis", "server"};
enum { API_NAMES = sizeof api_names / sizeof api_names[0] };

/* Pushes a copy of the proxy at `api` that also has register_function. */
static void push_loading_api(lua_State *lua, int api, const char *name)
{
    lua_newtable(lua);
    (void)luaL_getmetafield(lua, api, "__index");
    for (lua_pushnil(lua); lua_next(lua, -2);) {
        lua_setfield(lua, -4, lua_tostring(lua, -2));
    }
    lua_pop(lua, 1);
    lua_pushstring(lua, name);
    lua_pushcclosure(lua, kv_script_register_function, 1);
    lua_setfield(lua, -2, "register_function");
    make_proxy(lua);
}

int kv_script_call_body(lua_State *lua)
{
    const int body = lua_gettop(lua), globals = body + 1, api = body + 2;
    int status;

    lua_rawgeti(lua, LUA_REGISTRYINDEX, KV_SCRIPT_GLOBALS);
    lua_getfield(lua, globals, "redis");
    for (size_t i = 0; i < API_NAMES; i++) {
        push_loading_api(lua, api, api_names[i]);
        lua_setfield(lua, globals, api_names[i]);
    }
    lua_pushvalue(lua, body);
    status = lua_pcall(lua, 0, 0, 0);
    for (size_t i = 0; i < API_NAMES; i++) {
        lua_pushvalue(lua, api);
        lua_setfield(lua, globals, api_names[i]);
    }
    return status;
}
