#include "server/machine/script/lua/lib_json.h"

#include "common/limits.h"

#include <math.h>

/* A table that is being encoded. It lies on the stack; an object has its current key above it. */
struct level {
    int length; /* 0: an object */
    int n_done;
};

struct encoder {
    lua_State *lua;
    const struct kv_lua_json_settings *settings;
    struct kv_lua_text text;
    int depth;
    struct level levels[KV_LUA_NESTING_MAX];
};

static void refuse(lua_State *lua, int index, const char *reason)
{
    luaL_error(lua, "Cannot serialise %s: %s", luaL_typename(lua, index), reason);
}

static void add_word(struct encoder *encoder, const char *word)
{
    kv_lua_text_add(&encoder->text, word, strlen(word));
}

static void add_escape(struct kv_lua_text *text, uint8_t byte)
{
    static const char named[] = "\"\\/\b\f\n\r\t";
    static const char digits[] = "0123456789abcdef";
    const char *place = memchr(named, byte, sizeof named - 1);

    kv_lua_charge(2);
    kv_lua_text_add_byte(text, '\\');
    if (place != NULL) {
        kv_lua_text_add_byte(text, "\"\\/bfnrt"[place - named]);
    } else {
        kv_lua_text_add(text, (char[]){'u', '0', '0', digits[byte / 16], digits[byte % 16]}, 5);
    }
}

static void add_string(struct encoder *encoder, int index)
{
    size_t size;
    const char *bytes = lua_tolstring(encoder->lua, index, &size);
    size_t copied = 0;

    kv_lua_charge(size / KV_LUA_SCANNED_BYTES);
    kv_lua_text_add_byte(&encoder->text, '"');
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = (uint8_t)bytes[i];

        if (byte < ' ' || byte == '"' || byte == '\\' || byte == '/' || byte == 0x7f) {
            kv_lua_text_add(&encoder->text, bytes + copied, i - copied);
            add_escape(&encoder->text, byte);
            copied = i + 1;
        }
    }
    kv_lua_text_add(&encoder->text, bytes + copied, size - copied);
    kv_lua_text_add_byte(&encoder->text, '"');
}

static void add_number(struct encoder *encoder, int index)
{
    double number = lua_tonumber(encoder->lua, index);
    char digits[KV_LUA_NUMBER_BYTES];

    if (isfinite(number) || encoder->settings->encodes_invalid_numbers == KV_LUA_JSON_ON) {
        kv_lua_text_add(&encoder->text,
                        digits,
                        kv_lua_number_text(number, encoder->settings->n_digits, digits));
    } else if (encoder->settings->encodes_invalid_numbers == KV_LUA_JSON_AS_NULL) {
        add_word(encoder, "null");
    } else {
        refuse(encoder->lua, index, "must not be NaN or Inf");
    }
}

static void add_scalar(struct encoder *encoder)
{
    lua_State *lua = encoder->lua;
    int type = lua_type(lua, -1);

    if (type == LUA_TSTRING) {
        add_string(encoder, -1);
    } else if (type == LUA_TNUMBER) {
        add_number(encoder, -1);
    } else if (type == LUA_TBOOLEAN) {
        add_word(encoder, lua_toboolean(lua, -1) ? "true" : "false");
    } else if (type == LUA_TNIL ||
               (type == LUA_TLIGHTUSERDATA && lua_touserdata(lua, -1) == NULL)) {
        add_word(encoder, "null");
    } else {
        refuse(lua, -1, "type not supported");
    }
}

/* Returns the largest index of the table on top of the stack; 0 if it is written as an object. */
static int array_length(const struct encoder *encoder)
{
    const struct kv_lua_json_settings *settings = encoder->settings;
    lua_State *lua = encoder->lua;
    double n_values = 0;
    double largest = 0;

    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;

        /* With a key beyond INT_MAX redis writes an object too. */
        if (key < 1 || key > INT_MAX || key != floor(key)) {
            lua_pop(lua, 2);
            return 0;
        }
        largest = key > largest ? key : largest;
        n_values++;
    }
    if (settings->sparse_ratio == 0 || largest <= n_values * settings->sparse_ratio ||
        largest <= settings->sparse_safe) {
        return (int)largest;
    }
    if (!settings->sparse_as_object) {
        refuse(lua, -1, "excessively sparse array");
    }
    return 0;
}

static void begin_table(struct encoder *encoder)
{
    struct level *level = &encoder->levels[encoder->depth];

    if (encoder->depth == encoder->settings->encode_depth_max ||
        encoder->depth == KV_LUA_NESTING_MAX || !lua_checkstack(encoder->lua, 3)) {
        luaL_error(encoder->lua, "Cannot serialise, excessive nesting (%d)", encoder->depth + 1);
    }
    *level = (struct level){.length = array_length(encoder)};
    encoder->depth++;
    kv_lua_text_add_byte(&encoder->text, level->length > 0 ? '[' : '{');
    if (level->length == 0) {
        lua_pushnil(encoder->lua);
    }
}

static void add_key(struct encoder *encoder)
{
    if (lua_type(encoder->lua, -2) == LUA_TSTRING) {
        add_string(encoder, -2);
    } else if (lua_type(encoder->lua, -2) == LUA_TNUMBER) {
        kv_lua_text_add_byte(&encoder->text, '"');
        add_number(encoder, -2);
        kv_lua_text_add_byte(&encoder->text, '"');
    } else {
        refuse(encoder->lua, -2, "table key must be a number or string");
    }
    kv_lua_text_add_byte(&encoder->text, ':');
}

/* Pushes the next value of the innermost table. At its end, pops the table and returns false. */
static bool next_value(struct encoder *encoder)
{
    struct level *level = &encoder->levels[encoder->depth - 1];

    if (level->length > 0 ? level->n_done == level->length : lua_next(encoder->lua, -2) == 0) {
        kv_lua_text_add_byte(&encoder->text, level->length > 0 ? ']' : '}');
        lua_pop(encoder->lua, 1);
        encoder->depth--;
        return false;
    }
    if (level->n_done++ > 0) {
        kv_lua_text_add_byte(&encoder->text, ',');
    }
    if (level->length > 0) {
        lua_rawgeti(encoder->lua, -1, level->n_done);
    } else {
        add_key(encoder);
    }
    return true;
}

int kv_lua_json_encode(lua_State *lua)
{
    struct encoder encoder; /* an initializer would clear all levels */

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    encoder.lua = lua;
    encoder.settings = lua_touserdata(lua, lua_upvalueindex(1));
    encoder.depth = 0;
    kv_lua_text_init(&encoder.text, lua);
    lua_pushvalue(lua, 1);
    do {
        kv_lua_charge(KV_LUA_VALUE_STEPS);
        if (lua_istable(lua, -1)) {
            begin_table(&encoder);
        } else {
            add_scalar(&encoder);
            lua_pop(lua, 1);
        }
        while (encoder.depth > 0 && !next_value(&encoder)) {
        }
    } while (encoder.depth > 0);
    return kv_lua_text_push(&encoder.text);
}
