#include "server/machine/script/lua/lib.h"

void kv_lua_text_init(struct kv_lua_text *text, lua_State *lua)
{
    lua_pushnil(lua);
    text->lua = lua;
    text->slot = lua_gettop(lua);
    text->data = text->first;
    text->size = 0;
    text->capacity = sizeof text->first;
}

char *kv_lua_text_extend(struct kv_lua_text *text, size_t size)
{
    size_t needed = text->size + size;

    if (needed > text->capacity) {
        size_t capacity = needed + text->capacity / 2;
        char *larger;

        luaL_checkstack(text->lua, 1, "no room for a string");
        larger = lua_newuserdata(text->lua, capacity);
        text->data = memcpy(larger, text->data, text->size);
        text->capacity = capacity;
        lua_replace(text->lua, text->slot);
    }
    text->size = needed;
    return text->data + needed - size;
}

void kv_lua_text_add(struct kv_lua_text *text, const char *bytes, size_t size)
{
    memcpy(kv_lua_text_extend(text, size), bytes, size);
}

void kv_lua_text_add_byte(struct kv_lua_text *text, int byte)
{
    *kv_lua_text_extend(text, 1) = (char)byte;
}

void kv_lua_text_add_integer(struct kv_lua_text *text,
                             uint64_t value,
                             size_t size,
                             bool is_big_endian)
{
    char *bytes = kv_lua_text_extend(text, size);

    for (size_t i = 0; i < size; i++) {
        bytes[is_big_endian ? size - 1 - i : i] = (char)value;
        value >>= 8;
    }
}

int kv_lua_text_push(const struct kv_lua_text *text)
{
    lua_pushlstring(text->lua, text->data, text->size);
    return 1;
}

uint64_t kv_lua_load_integer(const char *bytes, size_t size, bool is_big_endian)
{
    uint64_t value = 0;

    for (size_t i = 0; i < size; i++) {
        value = value << 8 | (uint8_t)bytes[is_big_endian ? i : size - 1 - i];
    }
    return value;
}

int64_t kv_lua_extend_sign(uint64_t bits, size_t size)
{
    uint64_t sign = size == 0 || size >= 8 ? 0 : UINT64_C(1) << (8 * size - 1);

    return (int64_t)((bits ^ sign) - sign);
}
