/* string.format. Lua's own leaves the sign of a NaN, and integers out of range, to the processor.
 */
#include "server/machine/script/lua/lib.h"

#include <ctype.h>
#include <stdio.h>

enum {
    FLAGS_MAX = 5,
    DIGITS_MAX = 2,    /* of a width and of a precision */
    PRINTED_MAX = 512, /* "%.99f" of the largest number has 410 bytes */
    UNCUT_STRING =
        100, /* without a precision, a string of this size is taken with its zero bytes */
};

/* A conversion of printf without its letter, such as "%-5.2". */
struct conversion {
    char text[sizeof "%" + FLAGS_MAX + DIGITS_MAX + 1 + DIGITS_MAX + sizeof "ld"];
    size_t size;
    bool has_precision;
};

static const char *skip_digits(const char *at)
{
    for (int n = 0; n < DIGITS_MAX && isdigit((uint8_t)*at); n++) {
        at++;
    }
    return at;
}

/* Reads from the percent sign on. Returns the place of the letter. */
static const char *read_conversion(lua_State *lua, const char *start, struct conversion *ret)
{
    const char *at = start + 1;

    while (*at != '\0' && strchr("-+ #0", *at) != NULL) {
        if (at++ - start > FLAGS_MAX) {
            luaL_error(lua, "invalid format (repeated flags)");
        }
    }
    at = skip_digits(at);
    ret->has_precision = *at == '.';
    if (ret->has_precision) {
        at = skip_digits(at + 1);
    }
    if (isdigit((uint8_t)*at)) {
        luaL_error(lua, "invalid format (width or precision too long)");
    }
    ret->size = (size_t)(at - start);
    memcpy(ret->text, start, ret->size);
    return at;
}

/* Prints one value. `modifier` is a length modifier of printf, or 0. As in Lua, the result ends at
 * its first zero byte. */
static void
add_printed(struct kv_lua_text *text, struct conversion *conversion, int modifier, int letter, ...)
{
    char printed[PRINTED_MAX];
    char *end = conversion->text + conversion->size;
    va_list value;

    if (modifier != 0) {
        *end++ = (char)modifier;
    }
    end[0] = (char)letter;
    end[1] = '\0';
    va_start(value, letter);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    (void)vsnprintf(printed, sizeof printed, conversion->text, value);
#pragma GCC diagnostic pop
    va_end(value);
    kv_lua_charge(KV_LUA_DECIMAL_STEPS / 2 + 2 * strlen(printed));
    kv_lua_text_add(text, printed, strlen(printed));
}

/* %q: a literal that Lua reads back. */
static void add_quoted(struct kv_lua_text *text, int argument)
{
    size_t size;
    const char *bytes = luaL_checklstring(text->lua, argument, &size);

    kv_lua_charge(size / 2);
    kv_lua_text_add_byte(text, '"');
    for (const char *at = bytes; at < bytes + size; at++) {
        if (*at == '\0') {
            kv_lua_text_add(text, "\\000", 4);
            continue;
        }
        if (*at == '"' || *at == '\\' || *at == '\n' || *at == '\r') {
            kv_lua_text_add_byte(text, '\\');
        }
        kv_lua_text_add_byte(text, *at == '\r' ? 'r' : *at);
    }
    kv_lua_text_add_byte(text, '"');
}

static void add_string(struct kv_lua_text *text, struct conversion *conversion, int argument)
{
    size_t size;
    const char *bytes = luaL_checklstring(text->lua, argument, &size);

    if (!conversion->has_precision && size >= UNCUT_STRING) {
        kv_lua_text_add(text, bytes, size);
    } else if (conversion->size == 1) {
        kv_lua_text_add(text, bytes, strlen(bytes));
    } else {
        add_printed(text, conversion, 0, 's', bytes);
    }
}

static void
add_argument(struct kv_lua_text *text, struct conversion *conversion, char letter, int argument)
{
    double number;

    if (letter == 's') {
        add_string(text, conversion, argument);
        return;
    }
    if (letter == 'q') {
        add_quoted(text, argument);
        return;
    }
    if (letter == '\0' || strchr("cdiouxXeEfgG", letter) == NULL) {
        luaL_error(text->lua, "invalid option '%%%c' to 'format'", letter);
    }
    number = luaL_checknumber(text->lua, argument);
    if (letter == 'c') {
        int64_t code = kv_lua_signed(number);

        add_printed(text, conversion, 0, letter, code == (int32_t)code ? (int)code : 0);
    } else if (letter == 'd' || letter == 'i') {
        add_printed(text, conversion, 'j', letter, (intmax_t)kv_lua_signed(number));
    } else if (strchr("ouxX", letter) != NULL) {
        add_printed(text, conversion, 'j', letter, (uintmax_t)kv_lua_unsigned(number));
    } else {
        kv_lua_charge(KV_LUA_DECIMAL_STEPS / 2);
        add_printed(text, conversion, 0, letter, kv_lua_canonical(number));
    }
}

int kv_lua_format(lua_State *lua)
{
    size_t size;
    const char *format = luaL_checklstring(lua, 1, &size);
    int n_arguments = lua_gettop(lua);
    int argument = 1;
    struct kv_lua_text text;

    kv_lua_charge(size);
    kv_lua_text_init(&text, lua);
    for (const char *at = format; at < format + size; at++) {
        struct conversion conversion;

        if (at[0] != '%' || at[1] == '%') {
            kv_lua_text_add_byte(&text, *at);
            at += *at == '%';
            continue;
        }
        if (++argument > n_arguments) {
            return luaL_argerror(lua, argument, "no value");
        }
        at = read_conversion(lua, at, &conversion);
        add_argument(&text, &conversion, *at, argument);
    }
    return kv_lua_text_push(&text);
}
