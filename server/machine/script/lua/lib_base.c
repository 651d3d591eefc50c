/* The base library and `coroutine`, as redis 7 offers them. */
#include "server/machine/script/lua/lib.h"

#include "common/limits.h"

#include <inttypes.h>
#include <stdio.h>

/* Lua shows the address of an object. This shows a number in its place, given at the first call.
 * The upvalue maps objects to their numbers, and 0 to the last number. */
static int push_identity(lua_State *lua)
{
    const int numbers = lua_upvalueindex(1);
    char text[sizeof "function: 0x" + 16];

    lua_pushvalue(lua, 1);
    lua_rawget(lua, numbers);
    if (lua_isnil(lua, -1)) {
        lua_rawgeti(lua, numbers, 0);
        lua_pushnumber(lua, lua_tonumber(lua, -1) + 1);
        lua_pushvalue(lua, -1);
        lua_rawseti(lua, numbers, 0);
        lua_pushvalue(lua, 1);
        lua_pushvalue(lua, -2);
        lua_rawset(lua, numbers);
    }
    kv_lua_charge(KV_LUA_DECIMAL_STEPS);
    snprintf(text,
             sizeof text,
             "%s: 0x%08" PRIx64,
             luaL_typename(lua, 1),
             (uint64_t)lua_tonumber(lua, -1));
    lua_pushstring(lua, text);
    return 1;
}

static int base_tostring(lua_State *lua)
{
    luaL_checkany(lua, 1);
    if (luaL_callmeta(lua, 1, "__tostring")) {
        return 1;
    }
    lua_settop(lua, 1);
    switch (lua_type(lua, 1)) {
    case LUA_TNUMBER:
    case LUA_TSTRING:
        (void)lua_tostring(lua, 1);
        return 1;
    case LUA_TNIL:
        lua_pushliteral(lua, "nil");
        return 1;
    case LUA_TBOOLEAN:
        lua_pushstring(lua, lua_toboolean(lua, 1) ? "true" : "false");
        return 1;
    case LUA_TLIGHTUSERDATA: /* cjson.null */
        lua_pushliteral(lua, "userdata: (nil)");
        return 1;
    default:
        return push_identity(lua);
    }
}

/* Lua's own overflows for a range of 2^31 indices. */
static int base_unpack(lua_State *lua)
{
    int64_t first;
    int64_t n;

    luaL_checktype(lua, 1, LUA_TTABLE);
    first = luaL_optint(lua, 2, 1);
    n = (lua_isnoneornil(lua, 3) ? (int)lua_objlen(lua, 1) : luaL_checkint(lua, 3)) - first + 1;
    if (n <= 0) {
        return 0;
    }
    if (n > LUAI_MAXCSTACK || !lua_checkstack(lua, (int)n)) {
        return luaL_error(lua, "too many results to unpack");
    }
    for (int64_t i = 0; i < n; i++) {
        lua_rawgeti(lua, 1, (int)(first + i));
    }
    return (int)n;
}

/* The error of a command is a table {err = text}. As in redis, pcall returns only the text. */
static int base_pcall(lua_State *lua)
{
    bool has_failed;

    luaL_checkany(lua, 1);
    kv_lua_charge(KV_LUA_VALUE_STEPS + (uint64_t)lua_gettop(lua) / KV_LUA_MOVED_VALUES);
    has_failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) != 0;
    if (has_failed && lua_istable(lua, 1)) {
        lua_getfield(lua, 1, "err");
        lua_remove(lua, lua_isstring(lua, 2) ? 1 : 2);
    }
    luaL_checkstack(lua, 1, "too many results");
    lua_pushboolean(lua, !has_failed);
    lua_insert(lua, 1);
    return lua_gettop(lua);
}

/* A script cannot tune the collector: it could make each instruction start a cycle. */
static int base_collectgarbage(lua_State *lua)
{
    enum { COLLECT, STEP, COUNT, SET_PAUSE, SET_STEP, STOP, RESTART };
    static const char *const options[] = {
        "collect", "step", "count", "setpause", "setstepmul", "stop", "restart", NULL};
    int option = luaL_checkoption(lua, 1, "collect", options);
    uint64_t size =
        (uint64_t)lua_gc(lua, LUA_GCCOUNT, 0) * 1024 + (uint64_t)lua_gc(lua, LUA_GCCOUNTB, 0);

    if (option == COLLECT || option == STEP) {
        kv_lua_charge(size / sizeof(lua_Number));
        /* A step is a whole cycle too, but one that can pause (kv_lua_collect). */
        (void)lua_gc(lua, kv_lua_version() >= 11 ? LUA_GCSTEP : LUA_GCCOLLECT, 0);
    }
    if (option == STEP) {
        lua_pushboolean(lua, true);
    } else if (option == COUNT) {
        lua_pushnumber(lua, (double)size / 1024);
    } else {
        lua_pushinteger(lua,
                        option == SET_PAUSE  ? LUAI_GCPAUSE
                        : option == SET_STEP ? LUAI_GCMUL
                                             : 0);
    }
    return 1;
}

/* Returns nil and the error on top of the stack. */
static int fail_softly(lua_State *lua)
{
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

/* Lua scans the name of a chunk at each error, but shows only its start, or the end of a file's. */
static const char *push_short_name(lua_State *lua, const char *name)
{
    enum { KEPT_BYTES = 2 * LUA_IDSIZE };
    size_t size = strlen(name);

    kv_lua_charge(size / KV_LUA_STEP_BYTES);
    if (size > KEPT_BYTES && name[0] == '@') {
        return lua_pushfstring(lua, "@%s", name + size - KEPT_BYTES);
    }
    lua_pushlstring(lua, name, size < KEPT_BYTES ? size : KEPT_BYTES);
    return lua_tostring(lua, -1);
}

/* Compiles the string at index 1. */
static int compile(lua_State *lua, const char *name)
{
    size_t size;
    const char *text = lua_tolstring(lua, 1, &size);

    /* Lua does not verify bytecode. After a blank it is text, with a syntax error. */
    if (text[0] == LUA_SIGNATURE[0]) {
        lua_pushliteral(lua, " ");
        lua_pushvalue(lua, 1);
        lua_concat(lua, 2);
        text = lua_tolstring(lua, -1, &size);
    }
    kv_lua_charge(KV_LUA_ERROR_STEPS + size);
    name = push_short_name(lua, name);
    return luaL_loadbuffer(lua, text, size, name) == 0 ? 1 : fail_softly(lua);
}

static int base_loadstring(lua_State *lua)
{
    const char *text = luaL_checkstring(lua, 1);

    return compile(lua, luaL_optstring(lua, 2, text));
}

/* Reads all pieces first: Lua's compiler does not survive a reader that runs the collector. */
static int base_load(lua_State *lua)
{
    const char *name = luaL_optstring(lua, 2, "=(load)");
    struct kv_lua_text text;
    size_t size = 1;

    luaL_checktype(lua, 1, LUA_TFUNCTION);
    kv_lua_text_init(&text, lua);
    while (size > 0) {
        const char *piece;

        kv_lua_charge(KV_LUA_VALUE_STEPS);
        lua_pushvalue(lua, 1);
        if (lua_pcall(lua, 0, 1, 0) != 0) {
            return fail_softly(lua);
        }
        piece = lua_tolstring(lua, -1, &size);
        if (piece == NULL && !lua_isnil(lua, -1)) {
            lua_pushliteral(lua, "reader function must return a string");
            return fail_softly(lua);
        }
        kv_lua_text_add(&text, piece == NULL ? "" : piece, size);
        lua_pop(lua, 1);
    }
    kv_lua_text_push(&text);
    lua_replace(lua, 1);
    return compile(lua, name);
}

/* Each coroutine counts its own instructions, so those before its first count are paid here. The
 * upvalue is Lua's function. */
static int create_coroutine(lua_State *lua)
{
    kv_lua_charge(KV_LUA_STEPS_PER_ELEMENT);
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

void kv_lua_open_base(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"unpack", base_unpack},
                                         {"pcall", base_pcall},
                                         {"collectgarbage", base_collectgarbage},
                                         {"loadstring", base_loadstring},
                                         {"load", base_load},
                                         {NULL, NULL}};
    static const char *const absent[] = {
        "dofile", "loadfile", "print", "getfenv", "setfenv", "newproxy"};
    static const char *const creators[] = {"create", "wrap"};

    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    luaL_register(lua, NULL, functions);
    for (size_t i = 0; i < sizeof absent / sizeof absent[0]; i++) {
        lua_pushnil(lua);
        lua_setglobal(lua, absent[i]);
    }

    lua_newtable(lua);
    lua_newtable(lua);
    lua_pushliteral(lua, "k");
    lua_setfield(lua, -2, "__mode");
    lua_setmetatable(lua, -2);
    lua_pushcclosure(lua, base_tostring, 1);
    lua_setglobal(lua, "tostring");

    lua_getglobal(lua, "coroutine");
    for (size_t i = 0; i < sizeof creators / sizeof creators[0]; i++) {
        lua_getfield(lua, -1, creators[i]);
        lua_pushcclosure(lua, create_coroutine, 1);
        lua_setfield(lua, -2, creators[i]);
    }
}
