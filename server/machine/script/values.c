/* Answers of commands become values of Lua, and the value that a script returns becomes its result.
 * The rules are those of Redis 7. */
#include "server/machine/script/internal.h"

#include "common/assert.h"
#include "common/math/decimal.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    ANSWER_STEPS = 4, /* for each element of an answer */
    VALUE_STEPS = 16, /* for each value of a result */
    VALUE_BYTES = 24, /* of a value in the reply, without its text */
    FORMAT_BYTES = 3, /* of a verbatim string */
    FRAME_SLOTS = 8,  /* of Lua's stack, for one level of tables */
};

/* ---------------------------------------------------------------- from an answer to Lua */

/* Replaces the value on top of the stack by {name = value}. */
static void wrap_in(lua_State *lua, const char *name)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
}

static void push_next(lua_State *lua, const char **at);

static void push_array(lua_State *lua, const char **at, int n)
{
    lua_createtable(lua, n, 0);
    for (int i = 1; i <= n; i++) {
        push_next(lua, at);
        lua_rawseti(lua, -2, i);
    }
}

static void push_pairs(lua_State *lua, const char **at, int n, bool is_set)
{
    lua_createtable(lua, 0, n);
    for (int i = 0; i < n; i++) {
        push_next(lua, at);
        if (is_set) {
            lua_pushboolean(lua, true);
        } else {
            push_next(lua, at);
        }
        lua_rawset(lua, -3);
    }
    wrap_in(lua, is_set ? "set" : "map");
}

static void push_verbatim(lua_State *lua, const char *bytes, size_t size)
{
    lua_createtable(lua, 0, 2);
    lua_pushlstring(lua, bytes, FORMAT_BYTES);
    lua_setfield(lua, -2, "format");
    lua_pushlstring(lua, bytes + FORMAT_BYTES + 1, size - FORMAT_BYTES - 1);
    lua_setfield(lua, -2, "string");
    wrap_in(lua, "verbatim_string");
}

/* Of the types whose line is a number. */
static void push_counted(lua_State *lua, const char **at, char type, int64_t n)
{
    const char *bytes = *at;

    if (type == ':') {
        lua_pushnumber(lua, (lua_Number)n);
    } else if (n < 0) {
        lua_pushboolean(lua, false);
    } else if (type == '$') {
        *at += n + 2;
        lua_pushlstring(lua, bytes, (size_t)n);
    } else if (type == '=') {
        *at += n + 2;
        push_verbatim(lua, bytes, (size_t)n);
    } else if (type == '*') {
        push_array(lua, at, (int)n);
    } else {
        KV_ASSERT(type == '%' || type == '~');
        push_pairs(lua, at, (int)n, type == '~');
    }
}

/* The commands write these bytes, not a client. So they are sound, and a few levels deep. */
static void push_next(lua_State *lua, const char **at)
{
    const char type = **at;
    const char *line = *at + 1;
    size_t size = 0;
    int64_t n;

    kv_lua_charge(ANSWER_STEPS);
    luaL_checkstack(lua, FRAME_SLOTS, "for an answer");
    while (line[size] != '\r') {
        size++;
    }
    *at = line + size + 2;
    switch (type) {
    case '+':
    case '-':
        lua_pushlstring(lua, line, size);
        wrap_in(lua, type == '+' ? "ok" : "err");
        break;
    case ',':
        lua_pushnumber(lua, kv_decimal_read(line, NULL));
        wrap_in(lua, "double");
        break;
    case '#':
        lua_pushboolean(lua, line[0] == 't');
        break;
    case '_':
        lua_pushnil(lua);
        break;
    default:
        KV_ASSERT(kv_int64_parse(kv_slice_of(line, size), &n));
        push_counted(lua, at, type, n);
    }
}

void kv_script_push_answer(lua_State *lua, struct kv_slice answer)
{
    const char *at = (const char *)answer.data;

    KV_ASSERT(answer.size > 0);
    push_next(lua, &at);
}

/* ---------------------------------------------------------------- from Lua to a result */

struct writer {
    lua_State *lua;
    struct kv_script_engine *engine;
    size_t capacity;
    uint64_t bytes;
};

static void take_room(struct writer *writer, size_t size, size_t memory_size)
{
    const uint64_t most = writer->engine->run->reply_bytes;

    writer->bytes += size;
    if (writer->bytes > most) {
        kv_script_exceed("reply-limit", most, "it returns too many bytes");
    }
    kv_script_hold(&writer->engine->run->held->script_bytes, memory_size);
    writer->engine->result_bytes += memory_size;
}

static Kv__ScriptValue *add_value(struct writer *writer, Kv__ScriptKind kind)
{
    struct kv_arena *arena = &writer->engine->arena;
    Kv__ScriptResult *result = &writer->engine->outcome->result;
    Kv__ScriptValue **former = result->values;
    Kv__ScriptValue *value;

    kv_lua_charge(VALUE_STEPS);
    take_room(writer, VALUE_BYTES, KV_HELD_ELEMENT_BYTES);
    if (result->n_values == writer->capacity) {
        writer->capacity = 2 * writer->capacity + 8;
        result->values = kv_script_alloc(arena, NULL, writer->capacity * sizeof(void *));
        for (size_t i = 0; i < result->n_values; i++) {
            result->values[i] = former[i];
        }
    }
    value = result->values[result->n_values++] = kv_script_alloc(arena, NULL, sizeof *value);
    kv__script_value__init(value);
    value->kind = kind;
    return value;
}

static Kv__ScriptValue *add_text(struct writer *writer, Kv__ScriptKind kind, struct kv_slice text)
{
    Kv__ScriptValue *value = add_value(writer, kind);

    take_room(writer, text.size, text.size);
    kv_lua_charge(text.size / KV_LUA_STEP_BYTES);
    value->text.data = kv_script_alloc(&writer->engine->arena, text.data, text.size);
    value->text.len = text.size;
    return value;
}

/* Adds the string on top of the stack, up to a null byte, as one line. */
static void add_line(struct writer *writer, Kv__ScriptKind kind)
{
    struct kv_slice line = kv_slice_str(lua_tostring(writer->lua, -1));
    ProtobufCBinaryData text;

    kv_lua_charge(line.size / 4);
    while (kind == KV__SCRIPT_KIND__SCRIPT_ERROR && line.size > 0 &&
           strchr("\r\n", line.data[line.size - 1])) {
        line.size--;
    }
    text = add_text(writer, kind, line)->text;
    for (size_t i = 0; i < text.len; i++) {
        text.data[i] = text.data[i] == '\r' || text.data[i] == '\n' ? ' ' : text.data[i];
    }
}

/* Pushes a field of the table on top of the stack if it has this type. No metamethod runs. */
static bool push_field(lua_State *lua, const char *name, int type)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    if (lua_type(lua, -1) == type) {
        return true;
    }
    lua_pop(lua, 1);
    return false;
}

/* False: the table on top of the stack lacks a field, and is popped. */
static bool add_verbatim(struct writer *writer)
{
    lua_State *lua = writer->lua;
    const int top = lua_gettop(lua);
    char head[FORMAT_BYTES + 2] = "   :";

    if (push_field(lua, "format", LUA_TSTRING)) {
        memcpy(head, lua_tostring(lua, -1), strnlen(lua_tostring(lua, -1), FORMAT_BYTES));
        lua_pushstring(lua, head);
        lua_pushvalue(lua, top);
        if (push_field(lua, "string", LUA_TSTRING)) {
            lua_remove(lua, -2);
            lua_concat(lua, 2);
            (void)add_text(writer, KV__SCRIPT_KIND__SCRIPT_VERBATIM, kv_script_slice(lua, -1));
            return true;
        }
    }
    lua_settop(lua, top - 1);
    return false;
}

static void add_any(struct writer *writer, unsigned depth);

static void add_pairs(struct writer *writer, Kv__ScriptKind kind, unsigned depth)
{
    lua_State *lua = writer->lua;
    Kv__ScriptValue *head = add_value(writer, kind);

    lua_pushnil(lua);
    for (; lua_next(lua, -2); head->integer++) {
        lua_pushvalue(lua, -2);
        add_any(writer, depth + 1);
        if (kind == KV__SCRIPT_KIND__SCRIPT_MAP) {
            add_any(writer, depth + 1);
        } else {
            lua_pop(lua, 1);
        }
    }
}

/* An array ends at its first nil. */
static void add_array(struct writer *writer, unsigned depth)
{
    lua_State *lua = writer->lua;
    Kv__ScriptValue *head = add_value(writer, KV__SCRIPT_KIND__SCRIPT_ARRAY);

    for (; lua_rawgeti(lua, -1, (int)head->integer + 1), !lua_isnil(lua, -1); head->integer++) {
        add_any(writer, depth + 1);
    }
}

/* Kinds of CPU differ in the bits of a NaN, and in the integer of what is out of range. */
static double portable_double(double number)
{
    return isnan(number) ? __builtin_nan("") : number;
}

static int64_t portable_integer(double number)
{
    return number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN;
}

/* Tells whether the table on top of the stack contains itself. Enclosing tables lie below it. */
static bool is_recursive(lua_State *lua)
{
    const int top = lua_gettop(lua);

    kv_lua_charge((uint64_t)top);
    /* Directly below it may be its own pair of a map. */
    for (int i = 1; i < top - 2; i++) {
        if (lua_rawequal(lua, i, top)) {
            return true;
        }
    }
    return false;
}

static void add_table(struct writer *writer, unsigned depth)
{
    lua_State *lua = writer->lua;

    if (depth > KV_LUA_REPLY_DEPTH_MAX) {
        /* Redis cuts an endless result too, but would return a finite one whole. */
        if (kv_lua_version() >= 11 && is_recursive(lua)) {
            (void)add_text(
                writer, KV__SCRIPT_KIND__SCRIPT_ERROR, kv_slice_str("ERR reached lua stack limit"));
            return;
        }
        kv_script_exceed(
            "script-depth", KV_LUA_REPLY_DEPTH_MAX, "it returns tables that are nested too deeply");
    }
    luaL_checkstack(lua, FRAME_SLOTS, "for the result");
    if (push_field(lua, "err", LUA_TSTRING)) {
        add_line(writer, KV__SCRIPT_KIND__SCRIPT_ERROR);
    } else if (push_field(lua, "ok", LUA_TSTRING)) {
        add_line(writer, KV__SCRIPT_KIND__SCRIPT_STATUS);
    } else if (push_field(lua, "double", LUA_TNUMBER)) {
        add_value(writer, KV__SCRIPT_KIND__SCRIPT_DOUBLE)->number =
            portable_double(lua_tonumber(lua, -1));
    } else if (push_field(lua, "big_number", LUA_TSTRING)) {
        add_line(writer, KV__SCRIPT_KIND__SCRIPT_BIG_NUMBER);
    } else if (push_field(lua, "verbatim_string", LUA_TTABLE) && add_verbatim(writer)) {
        return;
    } else if (push_field(lua, "map", LUA_TTABLE)) {
        add_pairs(writer, KV__SCRIPT_KIND__SCRIPT_MAP, depth);
    } else if (push_field(lua, "set", LUA_TTABLE)) {
        add_pairs(writer, KV__SCRIPT_KIND__SCRIPT_SET, depth);
    } else {
        add_array(writer, depth);
    }
}

/* Adds the value on top of the stack, and pops it. KV_LUA_REPLY_DEPTH_MAX bounds the recursion. */
static void add_any(struct writer *writer, unsigned depth)
{
    lua_State *lua = writer->lua;
    const int top = lua_gettop(lua);
    const int type = lua_type(lua, top);

    if (type == LUA_TSTRING) {
        (void)add_text(writer, KV__SCRIPT_KIND__SCRIPT_STRING, kv_script_slice(lua, top));
    } else if (type == LUA_TNUMBER) {
        add_value(writer, KV__SCRIPT_KIND__SCRIPT_INTEGER)->integer =
            portable_integer(lua_tonumber(lua, top));
    } else if (type == LUA_TTABLE) {
        add_table(writer, depth);
    } else if (type == LUA_TBOOLEAN && writer->engine->client.protocol == 3) {
        add_value(writer, KV__SCRIPT_KIND__SCRIPT_BOOLEAN)->integer = lua_toboolean(lua, top);
    } else if (type == LUA_TBOOLEAN && lua_toboolean(lua, top)) {
        add_value(writer, KV__SCRIPT_KIND__SCRIPT_INTEGER)->integer = 1;
    } else {
        (void)add_value(writer, KV__SCRIPT_KIND__SCRIPT_NIL);
    }
    lua_settop(lua, top - 1);
}

void kv_script_return(lua_State *lua)
{
    add_any(&(struct writer){.lua = lua, .engine = kv_script_running()}, 1);
}

/* ---------------------------------------------------------------- errors */

/* Pushes the text of any value that was raised, which is on top of the stack. */
static void push_message(lua_State *lua)
{
    if (lua_isstring(lua, -1)) {
        lua_pushfstring(lua, "ERR %s", lua_tostring(lua, -1));
    } else if (lua_isboolean(lua, -1)) {
        lua_pushstring(lua, lua_toboolean(lua, -1) ? "ERR true" : "ERR false");
    } else if (!lua_istable(lua, -1)) {
        lua_pushfstring(lua, "ERR %s", luaL_typename(lua, -1));
    } else if (!push_field(lua, "err", LUA_TSTRING)) {
        lua_pushliteral(lua, "ERR unknown error");
    }
}

int kv_script_locate_error(lua_State *lua)
{
    lua_Debug place;
    bool is_known = lua_getstack(lua, 1, &place) && lua_getinfo(lua, "Sl", &place);

    /* A function in C, such as error() or redis.call(), stands for its caller. */
    if (is_known && place.what[0] == 'C') {
        is_known = lua_getstack(lua, 2, &place) && lua_getinfo(lua, "Sl", &place);
    }
    push_message(lua);
    wrap_in(lua, "err");
    if (is_known) {
        const char *source =
            place.what[0] == 'C' || place.source[0] == '@' ? place.source : place.short_src;

        lua_pushfstring(lua, "%s:%d", source, place.currentline);
        lua_setfield(lua, -2, "source");
    }
    return 1;
}

void kv_script_push_error_text(lua_State *lua, struct kv_slice name)
{
    const int error = lua_gettop(lua);

    push_message(lua);
    lua_pushvalue(lua, error);
    if (name.size > 0 && lua_istable(lua, error) && push_field(lua, "source", LUA_TSTRING)) {
        kv_script_push(lua, name);
        lua_pushfstring(lua,
                        "%s script: %s, on %s.",
                        lua_tostring(lua, error + 1),
                        lua_tostring(lua, -1),
                        lua_tostring(lua, -2));
    } else {
        lua_pop(lua, 1);
    }
}
