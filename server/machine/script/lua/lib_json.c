/* The settings and instances of `cjson`. */
#include "server/machine/script/lua/lib_json.h"

#include "common/limits.h"

static struct kv_lua_json_settings *check_settings(lua_State *lua, int n_arguments)
{
    luaL_argcheck(lua, lua_gettop(lua) <= n_arguments, n_arguments + 1, "found too many arguments");
    lua_settop(lua, n_arguments);
    return lua_touserdata(lua, lua_upvalueindex(1));
}

/* Each of these changes a setting unless the argument is nil, and pushes its value. */

static int access_number(lua_State *lua, int argument, int *setting, int least, int most)
{
    if (!lua_isnil(lua, argument)) {
        int value = luaL_checkint(lua, argument);

        if (value < least || value > most) {
            return luaL_argerror(
                lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", least, most));
        }
        *setting = value;
    }
    lua_pushinteger(lua, *setting);
    return 1;
}

static int access_switch(lua_State *lua, int *setting, bool may_be_null)
{
    const char *const words[] = {"off", "on", may_be_null ? "null" : NULL, NULL};

    if (!lua_isnil(lua, 1)) {
        *setting =
            lua_isboolean(lua, 1) ? lua_toboolean(lua, 1) : luaL_checkoption(lua, 1, NULL, words);
    }
    if (*setting == KV_LUA_JSON_AS_NULL) {
        lua_pushliteral(lua, "null");
    } else {
        lua_pushboolean(lua, *setting);
    }
    return 1;
}

static int encode_sparse_array(lua_State *lua)
{
    struct kv_lua_json_settings *settings = check_settings(lua, 3);

    access_switch(lua, &settings->sparse_as_object, false);
    access_number(lua, 2, &settings->sparse_ratio, 0, INT_MAX);
    access_number(lua, 3, &settings->sparse_safe, 0, INT_MAX);
    return 3;
}

static int encode_max_depth(lua_State *lua)
{
    return access_number(lua, 1, &check_settings(lua, 1)->encode_depth_max, 1, INT_MAX);
}

static int decode_max_depth(lua_State *lua)
{
    return access_number(lua, 1, &check_settings(lua, 1)->decode_depth_max, 1, INT_MAX);
}

static int encode_number_precision(lua_State *lua)
{
    return access_number(lua, 1, &check_settings(lua, 1)->n_digits, 1, KV_LUA_DIGITS);
}

static int encode_keep_buffer(lua_State *lua)
{
    return access_switch(lua, &check_settings(lua, 1)->keeps_buffer, false);
}

static int encode_invalid_numbers(lua_State *lua)
{
    return access_switch(lua, &check_settings(lua, 1)->encodes_invalid_numbers, true);
}

static int decode_invalid_numbers(lua_State *lua)
{
    return access_switch(lua, &check_settings(lua, 1)->decodes_invalid_numbers, false);
}

/* Pushes an instance with the default settings. */
static int new_instance(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"encode", kv_lua_json_encode},
        {"decode", kv_lua_json_decode},
        {"encode_sparse_array", encode_sparse_array},
        {"encode_max_depth", encode_max_depth},
        {"decode_max_depth", decode_max_depth},
        {"encode_number_precision", encode_number_precision},
        {"encode_keep_buffer", encode_keep_buffer},
        {"encode_invalid_numbers", encode_invalid_numbers},
        {"decode_invalid_numbers", decode_invalid_numbers},
        {"new", new_instance},
        {NULL, NULL},
    };
    struct kv_lua_json_settings *settings;

    lua_newtable(lua);
    settings = lua_newuserdata(lua, sizeof *settings);
    *settings = (struct kv_lua_json_settings){.sparse_ratio = 2,
                                              .sparse_safe = 10,
                                              .encode_depth_max = KV_LUA_NESTING_MAX,
                                              .decode_depth_max = KV_LUA_NESTING_MAX,
                                              .n_digits = KV_LUA_DIGITS,
                                              .keeps_buffer = KV_LUA_JSON_ON,
                                              .decodes_invalid_numbers = KV_LUA_JSON_ON};
    luaL_openlib(lua, NULL, functions, 1);
    lua_pushlightuserdata(lua, NULL);
    lua_setfield(lua, -2, "null");
    lua_pushliteral(lua, "cjson");
    lua_setfield(lua, -2, "_NAME");
    lua_pushliteral(lua, "2.1.0");
    lua_setfield(lua, -2, "_VERSION");
    return 1;
}

void kv_lua_open_cjson(lua_State *lua)
{
    new_instance(lua);
    lua_setglobal(lua, "cjson");
}
