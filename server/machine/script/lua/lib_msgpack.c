/* The library `cmsgpack`: MessagePack (https://msgpack.org) without binary and extension types,
 * with the choice of formats and the errors that redis has. */
#include "server/machine/script/lua/lib.h"

#include "common/limits.h"

#include <math.h>

/* First bytes. The formats of a family follow each other, and each has twice the size. */
enum {
    FIXMAP = 0x80,
    FIXARRAY = 0x90,
    FIXSTR = 0xa0,
    NIL = 0xc0,
    FALSE = 0xc2,
    TRUE = 0xc3,
    FLOAT32 = 0xca,
    FLOAT64 = 0xcb,
    UINT8 = 0xcc,
    INT8 = 0xd0,
    STR8 = 0xd9,
    ARRAY16 = 0xdc,
    MAP16 = 0xde,
    NEGATIVE_FIXINT = 0xe0,
};

/* redis packs a table below so many others as nil, which also ends a cycle. */
enum { PACKED_DEPTH_MAX = 16 };

/* Appends `value` in the first format of a family that has room for `magnitude`. */
static void
add_in_family(struct kv_lua_text *text, int format, size_t size, uint64_t value, uint64_t magnitude)
{
    for (; size < 8 && magnitude >> 8 * size != 0; size *= 2) {
        format++;
    }
    kv_lua_text_add_byte(text, format);
    kv_lua_text_add_integer(text, value, size, true);
}

static void pack_number(struct kv_lua_text *text, double number)
{
    int64_t integer = kv_lua_signed(number);

    if ((double)integer != number) {
        size_t size = (float)number == number ? sizeof(float) : sizeof(double);

        kv_lua_text_add_byte(text, size == sizeof(float) ? FLOAT32 : FLOAT64);
        kv_lua_text_add_integer(text, kv_lua_float_bits(number, size), size, true);
    } else if (integer >= -32 && integer < FIXMAP) {
        kv_lua_text_add_byte(text, (int)integer);
    } else if (integer > 0) {
        add_in_family(text, UINT8, 1, (uint64_t)integer, (uint64_t)integer);
    } else {
        add_in_family(text, INT8, 1, (uint64_t)integer, ~(uint64_t)integer << 1);
    }
}

/* Appends the value on top of the stack. Anything that the format does not have is nil. */
static void pack_scalar(struct kv_lua_text *text)
{
    lua_State *lua = text->lua;

    if (lua_type(lua, -1) == LUA_TSTRING) {
        size_t size;
        const char *bytes = lua_tolstring(lua, -1, &size);

        if (size < NIL - FIXSTR) {
            kv_lua_text_add_byte(text, FIXSTR + (int)size);
        } else {
            add_in_family(text, STR8, 1, size, size);
        }
        kv_lua_text_add(text, bytes, size);
    } else if (lua_type(lua, -1) == LUA_TNUMBER) {
        pack_number(text, lua_tonumber(lua, -1));
    } else {
        kv_lua_text_add_byte(text,
                             !lua_isboolean(lua, -1)  ? NIL
                             : lua_toboolean(lua, -1) ? TRUE
                                                      : FALSE);
    }
}

/* A table whose elements are being packed or unpacked. */
struct level {
    bool is_map;
    uint64_t n_items; /* a map has two for each entry */
    uint64_t n_done;
};

/* Appends the header of the table on top of the stack. It is an array if its keys are 1 to n. */
static struct level pack_header(struct kv_lua_text *text)
{
    lua_State *lua = text->lua;
    uint64_t n_entries = 0;
    double largest = 0;
    bool is_map;

    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        key = key >= 1 && key == floor(key) ? key : INFINITY;
        largest = key > largest ? key : largest;
        n_entries++;
    }
    is_map = largest != (double)n_entries;
    if (n_entries < FIXARRAY - FIXMAP) {
        kv_lua_text_add_byte(text, (is_map ? FIXMAP : FIXARRAY) + (int)n_entries);
    } else {
        add_in_family(text, is_map ? MAP16 : ARRAY16, 2, n_entries, n_entries);
    }
    return (struct level){is_map, is_map ? 2 * n_entries : n_entries, 0};
}

/* Pushes the next item of a table. A map keeps its current key on the stack, above the table. */
static void push_item(lua_State *lua, struct level *level)
{
    if (!level->is_map) {
        lua_rawgeti(lua, -1, (int)level->n_done + 1);
    } else if (level->n_done % 2 == 0) {
        if (level->n_done == 0) {
            lua_pushnil(lua);
        }
        /* The collector can remove entries from a weak table meanwhile. */
        if (lua_next(lua, -2) == 0) {
            luaL_error(lua, "a table has changed while it was packed");
        }
        lua_pushvalue(lua, -2);
    } /* else the value lies there already */
    level->n_done++;
}

/* Pops a value and appends it. */
static void pack_value(struct kv_lua_text *text)
{
    lua_State *lua = text->lua;
    struct level levels[PACKED_DEPTH_MAX];
    int depth = 0;

    for (;;) {
        kv_lua_charge(KV_LUA_VALUE_STEPS);
        if (lua_istable(lua, -1) && depth < PACKED_DEPTH_MAX) {
            luaL_checkstack(lua, 4, "too many nested tables");
            levels[depth++] = pack_header(text);
        } else {
            pack_scalar(text);
            lua_pop(lua, 1);
        }
        while (depth > 0 && levels[depth - 1].n_done == levels[depth - 1].n_items) {
            lua_pop(lua, levels[--depth].is_map ? 2 : 1);
        }
        if (depth == 0) {
            return;
        }
        push_item(lua, &levels[depth - 1]);
    }
}

static int msgpack_pack(lua_State *lua)
{
    int n_arguments = lua_gettop(lua);
    struct kv_lua_text text;

    luaL_argcheck(lua, n_arguments > 0, 0, "MessagePack pack needs input.");
    kv_lua_text_init(&text, lua);
    for (int argument = 1; argument <= n_arguments; argument++) {
        lua_pushvalue(lua, argument);
        pack_value(&text);
    }
    return kv_lua_text_push(&text);
}

struct reader {
    lua_State *lua;
    const char *at;
    const char *end;
};

static const char *take(struct reader *reader, uint64_t size)
{
    if (size > (uint64_t)(reader->end - reader->at)) {
        luaL_error(reader->lua, "Missing bytes in input.");
    }
    reader->at += size;
    return reader->at - size;
}

static uint64_t take_integer(struct reader *reader, size_t size)
{
    return kv_lua_load_integer(take(reader, size), size, true);
}

static void push_string(struct reader *reader, uint64_t size)
{
    lua_pushlstring(reader->lua, take(reader, size), size);
}

static void unpack_scalar(struct reader *reader, int format)
{
    lua_State *lua = reader->lua;

    if (format < FIXMAP || format >= NEGATIVE_FIXINT) {
        lua_pushnumber(lua, (double)kv_lua_extend_sign((uint64_t)format, 1));
    } else if (format < NIL) {
        push_string(reader, (uint64_t)format - FIXSTR);
    } else if (format == NIL) {
        lua_pushnil(lua);
    } else if (format == FALSE || format == TRUE) {
        lua_pushboolean(lua, format == TRUE);
    } else if (format == FLOAT32 || format == FLOAT64) {
        size_t size = format == FLOAT32 ? sizeof(float) : sizeof(double);

        lua_pushnumber(lua, kv_lua_float_of(take_integer(reader, size), size));
    } else if (format >= UINT8 && format < INT8 + 4) {
        size_t size = (size_t)1 << (format - UINT8) % 4;
        uint64_t bits = take_integer(reader, size);

        /* redis reads an unsigned integer from 2^63 on as a negative one. */
        lua_pushnumber(lua, (double)kv_lua_extend_sign(bits, format < INT8 ? 8 : size));
    } else if (format >= STR8) {
        push_string(reader, take_integer(reader, (size_t)1 << (format - STR8)));
    } else {
        luaL_error(lua, "Bad data format in input.");
    }
}

/* Pushes the next scalar, or an empty table for the next array or map. */
static struct level unpack_item(struct reader *reader)
{
    int format = (int)take_integer(reader, 1);
    struct level level = {0};

    kv_lua_charge(KV_LUA_VALUE_STEPS);
    luaL_checkstack(
        reader->lua, 1, "too many return values at once; use unpack_one or unpack_limit instead.");
    if (format >= FIXMAP && format < FIXSTR) {
        level.is_map = format < FIXARRAY;
        level.n_items = (uint64_t)format % 16;
    } else if (format >= ARRAY16 && format < NEGATIVE_FIXINT) {
        level.is_map = format >= MAP16;
        level.n_items = take_integer(reader, format % 2 == 0 ? 2 : 4);
    } else {
        unpack_scalar(reader, format);
        return level;
    }
    level.n_items *= level.is_map ? 2 : 1;
    lua_newtable(reader->lua);
    return level;
}

/* Pushes one whole value. */
static void unpack_value(struct reader *reader)
{
    struct level levels[KV_LUA_NESTING_MAX + 1];
    int depth = 0;

    for (;;) {
        levels[depth] = unpack_item(reader);
        while (levels[depth].n_done == levels[depth].n_items) {
            if (depth-- == 0) {
                return;
            }
            levels[depth].n_done++;
            if (!levels[depth].is_map) {
                lua_rawseti(reader->lua, -2, (int)levels[depth].n_done);
            } else if (levels[depth].n_done % 2 == 0) {
                lua_rawset(reader->lua, -3);
            }
        }
        if (depth++ == KV_LUA_NESTING_MAX) {
            luaL_error(reader->lua,
                       "More than %d nested arrays and maps in input.",
                       (int)KV_LUA_NESTING_MAX);
        }
    }
}

/* With a limit or an offset, the first result is the offset of the rest, or -1 at the end. */
static int unpack_values(lua_State *lua, lua_Integer limit, lua_Integer offset)
{
    size_t size;
    const char *data = luaL_checklstring(lua, 1, &size);
    bool is_partial = limit != 0 || offset != 0;
    struct reader reader = {lua, data, data + size};

    if (offset < 0 || limit < 0) {
        return luaL_error(lua,
                          "Invalid request to unpack with offset of %d and limit of %d.",
                          (int)offset,
                          (int)size);
    }
    if ((size_t)offset > size) {
        return luaL_error(
            lua, "Start offset %d greater than input length %d.", (int)offset, (int)size);
    }
    lua_settop(lua, is_partial ? 2 : 1);
    for (reader.at += offset; reader.at < reader.end && (!is_partial || limit > 0); limit--) {
        unpack_value(&reader);
    }
    if (is_partial) {
        lua_pushinteger(lua, reader.at == reader.end ? -1 : reader.at - data);
        lua_replace(lua, 2);
    }
    return lua_gettop(lua) - 1;
}

static int msgpack_unpack(lua_State *lua)
{
    return unpack_values(lua, 0, 0);
}

static int msgpack_unpack_one(lua_State *lua)
{
    return unpack_values(lua, 1, luaL_optinteger(lua, 2, 0));
}

static int msgpack_unpack_limit(lua_State *lua)
{
    lua_Integer limit = luaL_checkinteger(lua, 2);

    return unpack_values(lua, limit, luaL_optinteger(lua, 3, 0));
}

void kv_lua_open_cmsgpack(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"pack", msgpack_pack},
                                         {"unpack", msgpack_unpack},
                                         {"unpack_one", msgpack_unpack_one},
                                         {"unpack_limit", msgpack_unpack_limit},
                                         {NULL, NULL}};

    luaL_register(lua, "cmsgpack", functions);
}
