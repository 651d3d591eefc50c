/* The library `struct`: numbers and strings in binary records, with the format letters and the
 * errors that redis has. The sizes and the default byte order are those of x86-64. */
#include "server/machine/script/lua/lib.h"

#include <ctype.h>

enum { INTEGER_BYTES_MAX = 32, NATIVE_ALIGNMENT = 8 };

enum kind { SIGNED, UNSIGNED, FLOAT, BYTES, TERMINATED, ZERO, SETTING, UNKNOWN };

struct format {
    lua_State *lua;
    const char *rest;
    bool is_big_endian;
    size_t alignment;
};

struct field {
    char letter;
    enum kind kind;
    size_t size;
    size_t padding; /* before it */
};

static struct format check_format(lua_State *lua)
{
    size_t size;
    const char *text = luaL_checklstring(lua, 1, &size);

    kv_lua_charge(size * KV_LUA_VALUE_STEPS / 2);
    return (struct format){.lua = lua, .rest = text, .alignment = 1};
}

static size_t read_count(struct format *format, size_t fallback)
{
    size_t count = isdigit((uint8_t)*format->rest) ? 0 : fallback;

    while (isdigit((uint8_t)*format->rest)) {
        count = 10 * count + (size_t)(*format->rest++ - '0');
        if (count > INT_MAX) {
            luaL_error(format->lua, "integral size overflow");
        }
    }
    return count;
}

/* Reads the next letter, for a field at `offset` of the record. */
static struct field read_field(struct format *format, size_t offset)
{
    static const struct field fields[] = {
        {'b', SIGNED, 1, 0},
        {'B', UNSIGNED, 1, 0},
        {'h', SIGNED, 2, 0},
        {'H', UNSIGNED, 2, 0},
        {'i', SIGNED, 4, 0},
        {'I', UNSIGNED, 4, 0},
        {'l', SIGNED, 8, 0},
        {'L', UNSIGNED, 8, 0},
        {'T', UNSIGNED, 8, 0},
        {'f', FLOAT, 4, 0},
        {'d', FLOAT, 8, 0},
        {'c', BYTES, 1, 0},
        {'s', TERMINATED, 0, 0},
        {'x', ZERO, 1, 0},
        {' ', SETTING, 0, 0},
        {'<', SETTING, 0, 0},
        {'>', SETTING, 0, 0},
        {'!', SETTING, 0, 0},
    };
    struct field field = {.letter = *format->rest++, .kind = UNKNOWN};

    for (size_t i = 0; i < sizeof fields / sizeof fields[0] && field.kind == UNKNOWN; i++) {
        field = fields[i].letter == field.letter ? fields[i] : field;
    }
    if (field.letter == 'i' || field.letter == 'I' || field.letter == 'c') {
        field.size = read_count(format, field.size);
    }
    if (field.kind != BYTES && field.size > INTEGER_BYTES_MAX) {
        luaL_error(format->lua,
                   "integral size %d is larger than limit of %d",
                   (int)field.size,
                   INTEGER_BYTES_MAX);
    }
    if (field.kind != BYTES && field.size > 0) {
        size_t unit = field.size < format->alignment ? field.size : format->alignment;

        field.padding = (unit - (offset & (unit - 1))) & (unit - 1);
    }
    return field;
}

/* Applies a letter that stands for no bytes. */
static void apply_setting(struct format *format, const struct field *field)
{
    if (field->kind == UNKNOWN) {
        luaL_argerror(format->lua,
                      1,
                      lua_pushfstring(format->lua, "invalid format option '%c'", field->letter));
    } else if (field->letter == '!') {
        format->alignment = read_count(format, NATIVE_ALIGNMENT);
        if (__builtin_popcountl(format->alignment) != 1) {
            luaL_error(format->lua, "alignment %d is not a power of 2", (int)format->alignment);
        }
    } else if (field->letter != ' ') {
        format->is_big_endian = field->letter == '>';
    }
}

static void
pack_value(struct kv_lua_text *text, const struct field *field, int argument, bool is_big_endian)
{
    if (field->kind == BYTES || field->kind == TERMINATED) {
        size_t size;
        const char *bytes = luaL_checklstring(text->lua, argument, &size);

        luaL_argcheck(text->lua, size >= field->size, argument + 1, "string too short");
        /* A string of Lua has a zero byte after it. */
        kv_lua_text_add(
            text, bytes, field->size > 0 ? field->size : size + (field->kind == TERMINATED));
    } else {
        double number = luaL_checknumber(text->lua, argument);

        kv_lua_text_add_integer(text,
                                field->kind == FLOAT ? kv_lua_float_bits(number, field->size)
                                                     : kv_lua_unsigned(number),
                                field->size,
                                is_big_endian);
    }
}

static int struct_pack(lua_State *lua)
{
    struct format format = check_format(lua);
    struct kv_lua_text text;
    int argument = 2;

    lua_pushnil(lua); /* a missing argument is this, not the text */
    kv_lua_text_init(&text, lua);
    while (*format.rest != '\0') {
        struct field field = read_field(&format, text.size);

        kv_lua_text_add_integer(&text, 0, field.padding + (field.kind == ZERO), false);
        if (field.kind == SETTING || field.kind == UNKNOWN) {
            apply_setting(&format, &field);
        } else if (field.kind != ZERO) {
            pack_value(&text, &field, argument++, format.is_big_endian);
        }
    }
    return kv_lua_text_push(&text);
}

static void check_room(lua_State *lua, size_t size, size_t offset, size_t needed)
{
    luaL_argcheck(lua, needed <= size && offset <= size - needed, 2, "data string too short");
}

static double number_of(const struct field *field, const char *bytes, bool is_big_endian)
{
    uint64_t bits = kv_lua_load_integer(bytes, field->size, is_big_endian);

    if (field->kind == FLOAT) {
        return kv_lua_float_of(bits, field->size);
    }
    return field->kind == SIGNED ? (double)kv_lua_extend_sign(bits, field->size) : (double)bits;
}

static int struct_unpack(lua_State *lua)
{
    struct format format = check_format(lua);
    size_t size;
    const char *data = luaL_checklstring(lua, 2, &size);
    size_t offset = (size_t)luaL_optinteger(lua, 3, 1);
    int base = lua_gettop(lua);

    luaL_argcheck(lua, offset > 0, 3, "offset must be 1 or greater");
    for (offset--; *format.rest != '\0';) {
        struct field field = read_field(&format, offset);

        offset += field.padding;
        check_room(lua, size, offset, field.size);
        luaL_checkstack(lua, 2, "too many results");
        if (field.kind == BYTES && field.size == 0) {
            if (lua_gettop(lua) == base || !lua_isnumber(lua, -1)) {
                return luaL_error(lua, "format 'c0' needs a previous size");
            }
            field.size = kv_lua_unsigned(lua_tonumber(lua, -1));
            lua_pop(lua, 1);
            check_room(lua, size, offset, field.size);
        } else if (field.kind == TERMINATED) {
            field.size = strlen(data + offset) + 1;
            if (field.size > size - offset) {
                kv_lua_charge(field.size / KV_LUA_STEP_BYTES);
                return luaL_error(lua, "unfinished string in data");
            }
        }
        if (field.kind == BYTES || field.kind == TERMINATED) {
            lua_pushlstring(lua, data + offset, field.size - (field.kind == TERMINATED));
        } else if (field.kind == SETTING || field.kind == UNKNOWN) {
            apply_setting(&format, &field);
        } else if (field.kind != ZERO) {
            lua_pushnumber(lua, number_of(&field, data + offset, format.is_big_endian));
        }
        offset += field.size;
    }
    lua_pushinteger(lua, (lua_Integer)(offset + 1));
    return lua_gettop(lua) - base;
}

static int struct_size(lua_State *lua)
{
    struct format format = check_format(lua);
    size_t size = 0;

    while (*format.rest != '\0') {
        struct field field = read_field(&format, size);

        luaL_argcheck(lua, field.kind != TERMINATED, 1, "option 's' has no fixed size");
        luaL_argcheck(
            lua, field.kind != BYTES || field.size > 0, 1, "option 'c0' has no fixed size");
        if (!isalnum((uint8_t)field.letter)) { /* redis ignores unknown letters here */
            apply_setting(&format, &field);
        }
        size += field.padding + field.size;
    }
    lua_pushinteger(lua, (lua_Integer)size);
    return 1;
}

void kv_lua_open_struct(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL}};

    luaL_register(lua, "struct", functions);
}
