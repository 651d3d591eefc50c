/* The libraries inside a script's Lua state, and what the running script offers them.
 *
 * A library is deterministic, and counts the work of its loops. All its memory and state belong to
 * the Lua state: the state is copied as bytes, and a run can end at any allocation or charge,
 * without unwinding. No address reaches a script. No object has a __gc, and no script can reach the
 * metatable of a userdata: Lua does not count the instructions of finalizers. */
#ifndef KV_MACHINE_SCRIPT_LIBRARIES_H
#define KV_MACHINE_SCRIPT_LIBRARIES_H

#include <lua.h>
#include <stdint.h>

/* Copying or comparing so many bytes is one step. */
enum { KV_LUA_STEP_BYTES = 32 };

/* --- lib_open.c --- */

/* Opens the base library, coroutine, string, table, math, bit, struct, cjson and cmsgpack. */
void kv_lua_open_libraries(lua_State *lua);

/* --- vm.c: these act on the script that runs on this thread --- */

/* Counts steps, each about as long as an instruction of Lua. Does not return beyond the limit. May
 * pause the fiber. Memory that Lua allocates and strings that it makes are counted already. */
void kv_lua_charge(uint64_t steps);
/* The same for rehashes and collections, which cost nothing before version 11. From version 12 on
 * they cost only what exceeds a multiple of the task's other steps. */
void kv_lua_charge_upkeep(uint64_t steps);
/* Lets the fiber pause as if so many steps had passed, and counts none. */
void kv_lua_may_pause(uint64_t steps);
/* Returns the active version of the machine. */
uint32_t kv_lua_version(void);
/* Ends the script, whatever pcall it is in, and takes its changes back. reason: static, completes
 * "the script is stopped: ". */
_Noreturn void kv_lua_stop(const char *reason);
/* Returns a number that differs from run to run, and is the same on all nodes. */
uint64_t kv_lua_seed(void);

#endif
