/* What the files of the engine share. Functions that take a Lua state run within a task of vm.h, so
 * they may raise an error, and may not return at all. */
#ifndef KV_MACHINE_SCRIPT_INTERNAL_H
#define KV_MACHINE_SCRIPT_INTERNAL_H

#include "proto/redis/access.h"
#include "proto/redis/admin/trace.h"
#include "server/machine/script/engine.h"
#include "server/machine/script/lua/vm.h"

#include <lauxlib.h>

/* What scripts are told. Unlike KV_REDIS_VERSION it changes only with the machine's version. */
#define KV_SCRIPT_REDIS_VERSION "7.2.4"
#define KV_SCRIPT_REDIS_VERSION_NUMBER 0x070204
#define KV_SCRIPT_REDIS_VERSION_11 "8.0.0"
#define KV_SCRIPT_REDIS_VERSION_NUMBER_11 0x080000

/* Places in the registry of every image. */
enum {
    KV_SCRIPT_GLOBALS = 1, /* the table behind the read-only one */
    KV_SCRIPT_HANDLER,     /* kv_script_locate_error() */
    KV_SCRIPT_CODE,        /* the script, or the library's functions by their small names */
};

/* An image with its memory. */
struct kv_script_kept {
    struct kv_script_image image;
    struct kv_arena arena;
    size_t functions_capacity;
    uint64_t elements;   /* of work, to compile it */
    uint64_t heap_bytes; /* likewise */
    uint64_t used;       /* the engine's clock then */
};

/* A cursor of the running script. */
struct kv_script_cursor {
    struct kv_scripts_item item;
    bool is_continued;
};

struct kv_script_engine {
    struct kv_lua_vm *vm;
    struct kv_script_limits limits;
    struct kv_buf base; /* the state with the libraries, and no text */
    struct {
        uint64_t hash;
        struct kv_script_kept *kept;
    } images[KV_LUA_IMAGES_MAX];
    size_t n_images;
    uint64_t images_bytes;
    uint64_t clock;

    /* The commands of Redis, without a node. */
    struct kv_redis_host host;
    struct kv_redis_client client;
    struct kv_redis_rows callable, writing, running; /* `running`: those that run a script */
    struct kv_redis_rows denied;                     /* by `rules` */
    char rules[KV_REDIS_RULES_BYTES_MAX + 1];
    struct kv_arena arena; /* of one call, while no script runs; else that of the result */
    struct kv_buf answer;  /* of one call */
    struct kv_redis_trace trace;

    /* Of the running task. */
    struct kv_script_kept *compiled; /* NULL: a script runs */
    const struct kv_script_run *run; /* NULL: a text is compiled */
    struct kv_script_outcome *outcome;
    struct kv_refusal *refusal;
    int status;             /* why the task was cancelled */
    uint64_t scratch_bytes; /* that the command held before the run */
    uint64_t result_bytes;
    struct kv_script_cursor *cursors; /* a ring of KV_LUA_CURSORS_MAX */
    uint64_t n_cursors;               /* ever */
    bool lacks_cursor; /* the call names an unknown one, before KV_SINCE_ONE_CURSOR */
};

static inline struct kv_script_engine *kv_script_running(void)
{
    return kv_lua_arg();
}

static inline struct kv_slice kv_script_slice(lua_State *lua, int index)
{
    size_t size;
    const char *bytes = lua_tolstring(lua, index, &size);

    return kv_slice_of(bytes, size);
}

static inline void kv_script_push(lua_State *lua, struct kv_slice bytes)
{
    lua_pushlstring(lua, bytes.size > 0 ? (const char *)bytes.data : "", bytes.size);
}

/* --- engine.c --- */
/* Returns memory of an arena; copies `bytes` there unless it is NULL. */
void *kv_script_alloc(struct kv_arena *arena, const void *bytes, size_t size);
/* Stops the running task at a limit. */
_Noreturn void kv_script_exceed(const char *limit, uint64_t value, const char *why);
_Noreturn void kv_script_exceed_allowance(void);
/* Adds to a sum of run->held, and stops the running script above the command's allowance. */
void kv_script_hold(uint64_t *sum, uint64_t bytes);
/* Frees the memory of the last call. */
void kv_script_forget_call(struct kv_script_engine *engine, struct kv_arena *arena);

/* --- globals.c --- */
/* The body of the task that makes the base state. */
int kv_script_open_globals(lua_State *lua);
/* Adds what machine version 11 has beyond the base state, which all versions share. */
void kv_script_add_globals_of_11(lua_State *lua);
/* Calls the library on top of the stack, as lua_pcall() does. Only meanwhile, `redis` and `server`
 * have register_function. */
int kv_script_call_body(lua_State *lua);

/* --- text.c --- */
/* The body of the task that compiles engine->compiled. Its errors are those of Redis. */
int kv_script_load_text(lua_State *lua);
int kv_script_register_function(lua_State *lua);

/* --- redis.c --- */
/* Pushes the table `redis`. */
void kv_script_open_redis(lua_State *lua);
/* Pushes {err = text}. */
void kv_script_push_error(lua_State *lua, const char *text);
/* Raises such a table. */
int kv_script_raise(lua_State *lua, const char *text);

/* --- call.c --- */
/* Prepares host, client and rows of a zeroed engine. */
void kv_script_init_calls(struct kv_script_engine *engine);
/* Prepares them for engine->run. False: the user's rules forbid scripts. */
bool kv_script_begin_calls(struct kv_script_engine *engine);
/* Runs the command whose words are the stack, and pushes its answer. False: that is an error. */
bool kv_script_call(lua_State *lua);
int kv_script_acl_check_cmd(lua_State *lua);

/* --- cursors.c: the host's functions --- */
uint64_t kv_script_keep_place(void *arg, const struct kv_redis_place *place);
bool kv_script_find_place(void *arg, uint64_t number, struct kv_buf *to);
/* Frees the cursors of a run, and gives those that are open to its outcome. */
void kv_script_end_cursors(struct kv_script_engine *engine);

/* --- values.c --- */
/* Pushes the value of an answer that a command of Redis has written. */
void kv_script_push_answer(lua_State *lua, struct kv_slice answer);
/* Makes the value on top of the stack the result of the run. */
void kv_script_return(lua_State *lua);
/* A handler for lua_pcall(): makes an error {err = its text, source = where it was raised}. */
int kv_script_locate_error(lua_State *lua);
/* Pushes the text of the error on top of the stack. With a name it tells the place, too. */
void kv_script_push_error_text(lua_State *lua, struct kv_slice name);

#endif
