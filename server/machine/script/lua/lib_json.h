/* The library `cjson`, with the results and errors that redis has. */
#ifndef KV_MACHINE_SCRIPT_LIB_JSON_H
#define KV_MACHINE_SCRIPT_LIB_JSON_H

#include "server/machine/script/lua/lib.h"

enum { KV_LUA_JSON_OFF, KV_LUA_JSON_ON, KV_LUA_JSON_AS_NULL };

/* The settings of one instance of the library: the upvalue of all its functions. */
struct kv_lua_json_settings {
    int sparse_as_object; /* else an array that is too sparse is an error */
    int sparse_ratio;     /* too sparse: so many times more indices than values; 0: never */
    int sparse_safe;      /* an array up to this index is never too sparse */
    int encode_depth_max;
    int decode_depth_max;
    int n_digits;
    int keeps_buffer; /* without effect */
    int encodes_invalid_numbers;
    int decodes_invalid_numbers;
};

int kv_lua_json_encode(lua_State *lua);
int kv_lua_json_decode(lua_State *lua);

#endif
