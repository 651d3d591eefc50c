/* The rules are those that Redis 7.0 and 8.8 and Valkey 9.1 show; test_redis_rdb compares them. */
#include "server/machine/script/portable.h"

#include "common/fiber.h"
#include "proto/gates.h"
#include "server/machine/script/internal.h"

#include <string.h>

/* The body has loaded within half of that, but these globals have their own costs. */
enum { ELEMENTS_MAX = 2 * KV_LUA_LOAD_STEPS_MAX / KV_LUA_STEPS_PER_ELEMENT };

struct check {
    struct kv_slice code; /* after the first line */
    enum kv_rdb_target target;
    uint64_t elements;
};

static int refuse(lua_State *lua)
{
    return luaL_error(lua, "refused");
}

static int ignore(lua_State *lua)
{
    (void)lua;
    return 0;
}

/* FUNCTION LOAD has checked the arguments, but takes a number as a name. That ends both servers. */
static int register_function(lua_State *lua)
{
    return lua_type(lua, 1) == LUA_TNUMBER ? refuse(lua) : 0;
}

/* Makes each absent field of the table on top of the stack an error. */
static void seal(lua_State *lua)
{
    lua_createtable(lua, 0, 2);
    lua_pushcfunction(lua, refuse);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse);
    lua_setfield(lua, -2, "__newindex");
    lua_setmetatable(lua, -2);
}

static void push_api(lua_State *lua, enum kv_rdb_target target)
{
    static const char *const levels[] = {"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"};

    lua_newtable(lua);
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        lua_pushinteger(lua, (lua_Integer)i);
        lua_setfield(lua, -2, levels[i]);
    }
    lua_pushliteral(lua, KV_SCRIPT_REDIS_VERSION_11);
    lua_setfield(lua, -2, "REDIS_VERSION");
    lua_pushinteger(lua, KV_SCRIPT_REDIS_VERSION_NUMBER_11);
    lua_setfield(lua, -2, "REDIS_VERSION_NUM");
    lua_pushcfunction(lua, register_function);
    lua_setfield(lua, -2, "register_function");
    /* A call from the body of a library ends Valkey 9.1. */
    lua_pushcfunction(lua,
                      target == KV_RDB_FOR_REDIS || target == KV_RDB_FOR_OLDER ? ignore : refuse);
    lua_setfield(lua, -2, "log");
    seal(lua);
}

static int run_body(lua_State *lua)
{
    const struct check *check = kv_lua_arg();

    (void)lua_gc(lua, LUA_GCSETSTEPMUL, 0);
    kv_lua_open_libraries(lua);       /* strings have their methods */
    lua_pushliteral(lua, "=library"); /* the parser does not keep it from being collected */
    if (luaL_loadbuffer(lua, (const char *)check->code.data, check->code.size, "=library") != 0) {
        return lua_error(lua);
    }
    lua_newtable(lua);
    push_api(lua, check->target);
    if (check->target == KV_RDB_FOR_VALKEY) {
        lua_pushvalue(lua, -1);
        lua_setfield(lua, -3, "server");
    }
    lua_setfield(lua, -2, "redis");
    seal(lua);
    (void)lua_setfenv(lua, -2);
    lua_call(lua, 0, 0);
    return 0;
}

static bool count(void *arg, uint64_t elements)
{
    struct check *check = arg;

    kv_fiber_step();
    check->elements += elements;
    return check->elements <= ELEMENTS_MAX;
}

bool kv_script_is_portable(struct kv_slice library, enum kv_rdb_target target)
{
    const uint8_t *code = memchr(library.data, '\n', library.size);
    const uint8_t *zero = memchr(library.data, '\0', library.size);

    /* Both read the first line only up to a zero byte, and Valkey the code too. */
    if (!code || (zero && (zero < code || target != KV_RDB_FOR_REDIS))) {
        return false;
    }
    struct check check = {.code = kv_slice_after(library, (size_t)(code - library.data)),
                          .target = target};
    const struct kv_lua_task task = {
        .body = run_body, .work = count, .arg = &check, .version = KV_SINCE_LARGE_SCRIPTS};
    struct kv_lua_vm *vm = kv_lua_vm_open();
    const char *text;
    const bool loads = kv_lua_vm_run(vm, &task, &text) == KV_LUA_RETURNED;

    kv_lua_vm_close(vm);
    return loads;
}
