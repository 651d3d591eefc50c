#include "server/machine/script/lua/lib.h"

#include <lualib.h>

void kv_lua_open_libraries(lua_State *lua)
{
    static const lua_CFunction of_lua[] = {
        luaopen_base, luaopen_string, luaopen_table, luaopen_math};
    int top = lua_gettop(lua);

    /* Functions that are not replaced below are counted by the imports (imports.h). */
    for (size_t i = 0; i < sizeof of_lua / sizeof of_lua[0]; i++) {
        lua_pushcfunction(lua, of_lua[i]);
        lua_call(lua, 0, 0);
    }
    kv_lua_open_base(lua);
    kv_lua_open_string(lua);
    kv_lua_open_math(lua);
    kv_lua_open_bit(lua);
    kv_lua_open_struct(lua);
    kv_lua_open_cjson(lua);
    kv_lua_open_cmsgpack(lua);
    lua_settop(lua, top);
}
