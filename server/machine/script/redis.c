/* The table `redis` of a script. Errors have the texts of Redis 7, which programs look at. */
#include "server/machine/script/internal.h"

#include <string.h>

enum { LOG_LEVEL_MAX = 3, REPL_ALL = 3, SHA1_STEP_BYTES = 2 };

void kv_script_push_error(lua_State *lua, const char *text)
{
    lua_createtable(lua, 0, 1);
    lua_pushstring(lua, text);
    lua_setfield(lua, -2, "err");
}

int kv_script_raise(lua_State *lua, const char *text)
{
    kv_script_push_error(lua, text);
    return lua_error(lua);
}

static int redis_call(lua_State *lua)
{
    return kv_script_call(lua) ? 1 : lua_error(lua);
}

static int redis_pcall(lua_State *lua)
{
    (void)kv_script_call(lua);
    return 1;
}

static bool has_one_string(lua_State *lua)
{
    if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) {
        return true;
    }
    kv_script_push_error(lua, "ERR wrong number or type of arguments");
    return false;
}

/* A text of one word gets the code ERR. */
static int redis_error_reply(lua_State *lua)
{
    if (has_one_string(lua)) {
        const char *text = lua_tostring(lua, 1);

        text += text[0] == '-';
        kv_script_push_error(lua, strchr(text, ' ') ? text : lua_pushfstring(lua, "ERR %s", text));
    }
    return 1;
}

static int redis_status_reply(lua_State *lua)
{
    if (has_one_string(lua)) {
        lua_createtable(lua, 0, 1);
        lua_pushvalue(lua, 1);
        lua_setfield(lua, -2, "ok");
    }
    return 1;
}

static int redis_sha1hex(lua_State *lua)
{
    char digits[KV_SHA1_DIGITS + 1];

    if (lua_gettop(lua) != 1) {
        return kv_script_raise(lua, "ERR wrong number of arguments");
    }
    kv_lua_charge(KV_SHA1_DIGITS + kv_script_slice(lua, 1).size / SHA1_STEP_BYTES);
    kv_sha1_hex(kv_script_slice(lua, 1), digits);
    lua_pushstring(lua, digits);
    return 1;
}

static bool is_between(lua_State *lua, int least, int most)
{
    return lua_tonumber(lua, 1) >= least && lua_tonumber(lua, 1) < most + 1;
}

/* Writes nothing: every node would write the line, and again at each start. */
static int redis_log(lua_State *lua)
{
    if (lua_gettop(lua) < 2) {
        return kv_script_raise(lua, "ERR redis.log() requires two arguments or more.");
    }
    if (!lua_isnumber(lua, 1)) {
        return kv_script_raise(lua, "ERR First argument must be a number (log level).");
    }
    return is_between(lua, 0, LOG_LEVEL_MAX) ? 0 : kv_script_raise(lua, "ERR Invalid debug level.");
}

static int redis_setresp(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        return kv_script_raise(lua, "ERR redis.setresp() requires one argument.");
    }
    if (!is_between(lua, 2, 3)) {
        return kv_script_raise(lua, "ERR RESP version must be 2 or 3.");
    }
    kv_script_running()->client.protocol = (uint8_t)lua_tonumber(lua, 1);
    return 0;
}

/* Has no effect: every node runs the whole script. */
static int redis_set_repl(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        return kv_script_raise(lua, "ERR redis.set_repl() requires one argument.");
    }
    if (!is_between(lua, 0, REPL_ALL)) {
        return kv_script_raise(
            lua,
            "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    }
    return 0;
}

static int redis_replicate_commands(lua_State *lua)
{
    lua_pushboolean(lua, true);
    return 1;
}

/* There is no debugger. */
static int redis_breakpoint(lua_State *lua)
{
    lua_pushboolean(lua, false);
    return 1;
}

static int redis_debug(lua_State *lua)
{
    (void)lua;
    return 0;
}

void kv_script_open_redis(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"acl_check_cmd", kv_script_acl_check_cmd},
        {"breakpoint", redis_breakpoint},
        {"call", redis_call},
        {"debug", redis_debug},
        {"error_reply", redis_error_reply},
        {"log", redis_log},
        {"pcall", redis_pcall},
        {"register_function", kv_script_register_function},
        {"replicate_commands", redis_replicate_commands},
        {"set_repl", redis_set_repl},
        {"setresp", redis_setresp},
        {"sha1hex", redis_sha1hex},
        {"status_reply", redis_status_reply},
        {NULL, NULL},
    };
    static const struct {
        const char *name;
        int value;
    } numbers[] = {
        {"LOG_DEBUG", 0},
        {"LOG_VERBOSE", 1},
        {"LOG_NOTICE", 2},
        {"LOG_WARNING", LOG_LEVEL_MAX},
        {"REPL_NONE", 0},
        {"REPL_AOF", 1},
        {"REPL_REPLICA", 2},
        {"REPL_SLAVE", 2},
        {"REPL_ALL", REPL_ALL},
        {"REDIS_VERSION_NUM", KV_SCRIPT_REDIS_VERSION_NUMBER},
    };

    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        lua_pushinteger(lua, numbers[i].value);
        lua_setfield(lua, -2, numbers[i].name);
    }
    lua_pushliteral(lua, KV_SCRIPT_REDIS_VERSION);
    lua_setfield(lua, -2, "REDIS_VERSION");
}
