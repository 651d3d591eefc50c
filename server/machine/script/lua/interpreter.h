/* The inside of Lua 5.1.5 on a 64-bit processor, as far as imports.h needs it. Debian installs no
 * header for this. The version is the last of 5.1, and the build accepts no other. A struct that
 * ends with "..." has more fields, and only Lua allocates it. */
#ifndef KV_MACHINE_SCRIPT_INTERPRETER_H
#define KV_MACHINE_SCRIPT_INTERPRETER_H

#include <lua.h>
#include <stdint.h>

_Static_assert(sizeof(void *) == 8 && sizeof(lua_Number) == 8, "the layouts are those of 64 bits");

/* Its bytes and a zero byte follow it. */
struct kv_lua_string {
    struct kv_lua_string *next; /* in its bucket of the string table */
    uint8_t type;
    uint8_t marks; /* of the collector */
    uint8_t keyword;
    uint32_t hash;
    size_t size;
};

union kv_lua_payload {
    double number;
    int boolean;
    void *pointer;
    struct kv_lua_string *string;
    struct kv_lua_closure *closure;
};

struct kv_lua_value {
    union kv_lua_payload as;
    int type;
};

struct kv_lua_node {
    struct kv_lua_value value;
    struct kv_lua_value key;
    struct kv_lua_node *next; /* in its chain of collisions */
};

struct kv_lua_table {
    void *next;
    uint8_t type;
    uint8_t marks;
    uint8_t absent_metamethods;
    uint8_t log2_n_nodes;
    void *metatable;
    struct kv_lua_value *array;
    struct kv_lua_node *nodes;
    void *last_free;
    void *gray_list;
    int array_size;
};

struct kv_lua_prototype {
    void *before_code[3];
    uint32_t *code;
    void *before_sizes[5];
    int n_upvalues;
    int n_constants;
    int n_instructions;
    /* ... */
};

struct kv_lua_closure {
    void *next;
    uint8_t type;
    uint8_t marks;
    uint8_t is_c;
    void *gray_list;
    void *environment;
    struct kv_lua_prototype *prototype; /* unless is_c */
    /* ... */
};

/* A call in progress. The frame of its caller lies before it. */
struct kv_lua_frame {
    struct kv_lua_value *base;
    struct kv_lua_value *function;
    void *others[3];
};

/* What the coroutines of a state share. */
struct kv_lua_shared {
    struct kv_lua_string **buckets;
    uint32_t n_strings;
    int n_buckets;
    void *allocator[2];
    uint8_t current_white;
    uint8_t collector_phase;
    /* ... */
};

/* A lua_State. */
struct kv_lua_thread {
    void *header[2];
    struct kv_lua_value *top;
    struct kv_lua_value *base;
    struct kv_lua_shared *shared;
    struct kv_lua_frame *frame;
    void *others[4];
    struct kv_lua_frame *first_frame;
    /* ... */
};

/* A function that is being compiled. */
struct kv_lua_unit {
    struct kv_lua_prototype *prototype;
    void *constants;
    struct kv_lua_unit *enclosing;
    /* ... */
};

struct kv_lua_lexer {
    void *position_and_tokens[6];
    struct kv_lua_unit *unit;
    /* ... */
};

struct kv_lua_expression {
    int kind;
    double number; /* of KV_LUA_NUMERAL */
    int jumps_if_true;
    int jumps_if_false;
};

enum {
    KV_LUA_WHITES = 3,          /* bits of `marks` */
    KV_LUA_COLLECTOR_RESTS = 0, /* a phase: between two cycles */
    KV_LUA_COLLECTOR_SWEEPS_STRINGS = 2,
    KV_LUA_DEAD_KEY = 11, /* a type: the collector has taken the key of an empty node */
    KV_LUA_NUMERAL = 5,   /* a kind of expression */
    KV_LUA_NO_JUMP = -1,
    KV_LUA_OPERATOR_MODULO = 4,
    KV_LUA_OPERATOR_POWER = 5,
    KV_LUA_EVENT_MODULO = 9,
    KV_LUA_EVENT_POWER = 10,
};

void *luaM_realloc_(struct kv_lua_thread *thread, void *block, size_t old_size, size_t size);
void luaC_step(struct kv_lua_thread *thread);
int luaO_str2d(const char *text, double *ret_number);
const char *luaO_pushvfstring(struct kv_lua_thread *thread, const char *format, va_list arguments);
void *luaF_findupval(struct kv_lua_thread *thread, struct kv_lua_value *variable);
int luaD_precall(struct kv_lua_thread *thread, struct kv_lua_value *function, int n_results);
int luaD_poscall(struct kv_lua_thread *thread, struct kv_lua_value *results);
struct kv_lua_value *
luaT_gettmbyobj(struct kv_lua_thread *thread, const struct kv_lua_value *value, int event);

struct kv_lua_value *luaH_get(struct kv_lua_table *table, const struct kv_lua_value *key);
struct kv_lua_value *luaH_getnum(struct kv_lua_table *table, int index);
struct kv_lua_value *luaH_getstr(struct kv_lua_table *table, struct kv_lua_string *name);
struct kv_lua_value *
luaH_set(struct kv_lua_thread *thread, struct kv_lua_table *table, const struct kv_lua_value *key);
struct kv_lua_value *
luaH_setnum(struct kv_lua_thread *thread, struct kv_lua_table *table, int index);
int luaH_next(struct kv_lua_thread *thread, struct kv_lua_table *table, struct kv_lua_value *key);
int luaH_getn(struct kv_lua_table *table);

void luaX_next(struct kv_lua_lexer *lexer);
void luaK_concat(struct kv_lua_unit *unit, int *jumps, int more);
void luaK_infix(struct kv_lua_unit *unit, int operation, struct kv_lua_expression *left);
void luaK_posfix(struct kv_lua_unit *unit,
                 int operation,
                 struct kv_lua_expression *left,
                 struct kv_lua_expression *right);
int luaK_exp2RK(struct kv_lua_unit *unit, struct kv_lua_expression *expression);
void luaK_exp2nextreg(struct kv_lua_unit *unit, struct kv_lua_expression *expression);
void luaK_reserveregs(struct kv_lua_unit *unit, int n);

#endif
