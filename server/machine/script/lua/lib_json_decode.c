#include "server/machine/script/lua/lib_json.h"

#include "common/limits.h"
#include "common/math/decimal.h"
#include "common/text/number.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

enum token {
    OBJECT_BEGIN,
    OBJECT_END,
    ARRAY_BEGIN,
    ARRAY_END,
    COLON,
    COMMA,
    END, /* as in `punctuation` */
    STRING,
    NUMBER,
    BOOLEAN,
    NULL_VALUE, /* these push their value */
    INVALID,
};

static const char punctuation[] = "{}[]:,";
static const char *const token_names[] = {"T_OBJ_BEGIN",
                                          "T_OBJ_END",
                                          "T_ARR_BEGIN",
                                          "T_ARR_END",
                                          "T_COLON",
                                          "T_COMMA",
                                          "T_END",
                                          "T_STRING",
                                          "T_NUMBER",
                                          "T_BOOLEAN",
                                          "T_NULL"};

enum { IN_OBJECT = -1 };

struct decoder {
    lua_State *lua;
    const struct kv_lua_json_settings *settings;
    const char *json; /* ends at its first zero byte */
    const char *at;
    enum token token;
    const char *token_start;
    const char *problem;     /* of an INVALID token */
    struct kv_lua_text text; /* a string without its escapes */
    int depth;
    int lengths[KV_LUA_NESTING_MAX]; /* of the open arrays, or IN_OBJECT */
};

static enum token invalid(struct decoder *decoder, const char *problem)
{
    decoder->token_start = decoder->at;
    decoder->problem = problem;
    return INVALID;
}

/* Returns the value of \uXXXX, or -1. */
static int32_t code_unit_at(const char *at)
{
    int32_t unit = 0;

    if (at[0] != '\\' || at[1] != 'u') {
        return -1;
    }
    for (int i = 2; i < 6; i++) {
        int digit = kv_hex_digit((uint8_t)at[i]);

        if (digit < 0) {
            return -1;
        }
        unit = 16 * unit + digit;
    }
    return unit;
}

/* Takes a code point in UTF-16, and appends it in UTF-8. */
static bool take_code_point(struct decoder *decoder)
{
    static const uint8_t first_bits[] = {0x00, 0xc0, 0xe0, 0xf0};
    int32_t point = code_unit_at(decoder->at);
    int n_following;

    if (point >= 0xd800 && point < 0xdc00) {
        int32_t low = code_unit_at(decoder->at + 6);

        if (low < 0xdc00 || low >= 0xe000) {
            return false;
        }
        point = 0x10000 + (point - 0xd800) * 0x400 + (low - 0xdc00);
        decoder->at += 6;
    } else if (point < 0 || (point >= 0xdc00 && point < 0xe000)) {
        return false;
    }
    decoder->at += 6;
    n_following = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);
    kv_lua_text_add_byte(&decoder->text, first_bits[n_following] | point >> 6 * n_following);
    while (n_following-- > 0) {
        kv_lua_text_add_byte(&decoder->text, 0x80 | (point >> 6 * n_following & 0x3f));
    }
    return true;
}

static enum token read_string(struct decoder *decoder)
{
    static const char letters[] = "\"\\/bfnrt";

    decoder->text.size = 0;
    for (decoder->at++;;) {
        size_t size = strcspn(decoder->at, "\"\\");
        const char *letter;

        kv_lua_charge(3 + size / KV_LUA_STEP_BYTES);
        kv_lua_text_add(&decoder->text, decoder->at, size);
        decoder->at += size;
        if (*decoder->at == '"') {
            decoder->at++;
            kv_lua_text_push(&decoder->text);
            return STRING;
        }
        if (*decoder->at == '\0') {
            return invalid(decoder, "unexpected end of string");
        }
        letter = memchr(letters, decoder->at[1], sizeof letters - 1);
        if (letter != NULL) {
            kv_lua_text_add_byte(&decoder->text, "\"\\/\b\f\n\r\t"[letter - letters]);
            decoder->at += 2;
        } else if (decoder->at[1] != 'u') {
            return invalid(decoder, "invalid escape code");
        } else if (!take_code_point(decoder)) {
            return invalid(decoder, "invalid unicode escape code");
        }
    }
}

/* Returns whether the text begins as a number of strtod() that JSON does not have. */
static bool is_foreign_number(const char *at)
{
    if (*at == '+') {
        return true;
    }
    at += *at == '-';
    if (*at == '0') {
        return isdigit((uint8_t)at[1]) || tolower((uint8_t)at[1]) == 'x';
    }
    return strncasecmp(at, "inf", 3) == 0 || strncasecmp(at, "nan", 3) == 0;
}

static enum token read_number(struct decoder *decoder)
{
    bool is_usual = *decoder->at == '-' || isdigit((uint8_t)*decoder->at);
    char *end;
    double number;

    if (is_foreign_number(decoder->at) ? !decoder->settings->decodes_invalid_numbers : !is_usual) {
        return invalid(decoder, is_usual ? "invalid number" : "invalid token");
    }
    /* strtod() may read further than the number that it returns. */
    kv_lua_charge_reading(strcspn(decoder->at, ",]} \n"));
    number = kv_decimal_reader(decoder->at, &end);
    if (end == decoder->at) {
        return invalid(decoder, "invalid number");
    }
    decoder->at = end;
    lua_pushnumber(decoder->lua, number);
    return NUMBER;
}

static bool take_word(struct decoder *decoder, const char *word)
{
    bool is_there = strncmp(decoder->at, word, strlen(word)) == 0;

    decoder->at += is_there ? strlen(word) : 0;
    return is_there;
}

static enum token read_token(struct decoder *decoder)
{
    size_t n_blanks = (uint8_t)*decoder->at > ' ' ? 0 : strspn(decoder->at, " \t\r\n");
    const char *sign;

    kv_lua_charge(KV_LUA_VALUE_STEPS / 2 + n_blanks / KV_LUA_SCANNED_BYTES);
    decoder->token_start = decoder->at += n_blanks;
    if (*decoder->at == '"') {
        return read_string(decoder);
    }
    sign = strchr(punctuation, *decoder->at);
    if (sign != NULL) {
        decoder->at += *sign != '\0';
        return (enum token)(sign - punctuation);
    }
    if (take_word(decoder, "true") || take_word(decoder, "false")) {
        lua_pushboolean(decoder->lua, *decoder->token_start == 't');
        return BOOLEAN;
    }
    if (take_word(decoder, "null")) {
        lua_pushlightuserdata(decoder->lua, NULL);
        return NULL_VALUE;
    }
    return read_number(decoder);
}

static void advance(struct decoder *decoder)
{
    decoder->token = read_token(decoder);
}

static void expect(const struct decoder *decoder, bool is_there, const char *expected)
{
    if (!is_there) {
        luaL_error(decoder->lua,
                   "Expected %s but found %s at character %d",
                   expected,
                   decoder->token == INVALID ? decoder->problem : token_names[decoder->token],
                   (int)(decoder->token_start - decoder->json) + 1);
    }
}

/* In an object, takes a key and its colon. The key stays on the stack. */
static void begin_element(struct decoder *decoder)
{
    if (decoder->lengths[decoder->depth - 1] == IN_OBJECT) {
        expect(decoder, decoder->token == STRING, "object key string");
        advance(decoder);
        expect(decoder, decoder->token == COLON, "colon");
        advance(decoder);
    }
}

/* Takes the start of a value. Returns whether the value is complete, on top of the stack. */
static bool begin_value(struct decoder *decoder)
{
    bool is_object = decoder->token == OBJECT_BEGIN;

    if (!is_object && decoder->token != ARRAY_BEGIN) {
        expect(decoder, decoder->token >= STRING && decoder->token != INVALID, "value");
        return true;
    }
    if (decoder->depth == decoder->settings->decode_depth_max ||
        decoder->depth == KV_LUA_NESTING_MAX || !lua_checkstack(decoder->lua, 3)) {
        luaL_error(decoder->lua,
                   "Found too many nested data structures (%d) at character %d",
                   decoder->depth + 1,
                   (int)(decoder->at - decoder->json));
    }
    lua_newtable(decoder->lua);
    advance(decoder);
    if (decoder->token == (is_object ? OBJECT_END : ARRAY_END)) {
        return true;
    }
    decoder->lengths[decoder->depth++] = is_object ? IN_OBJECT : 0;
    begin_element(decoder);
    return false;
}

/* Stores a complete value in the innermost table. Returns whether that table is complete too. */
static bool end_element(struct decoder *decoder)
{
    int *length = &decoder->lengths[decoder->depth - 1];
    bool is_object = *length == IN_OBJECT;

    if (is_object) {
        lua_rawset(decoder->lua, -3);
    } else {
        lua_rawseti(decoder->lua, -2, ++*length);
    }
    advance(decoder);
    if (decoder->token == (is_object ? OBJECT_END : ARRAY_END)) {
        decoder->depth--;
        return true;
    }
    expect(
        decoder, decoder->token == COMMA, is_object ? "comma or object end" : "comma or array end");
    advance(decoder);
    begin_element(decoder);
    return false;
}

int kv_lua_json_decode(lua_State *lua)
{
    struct decoder decoder; /* an initializer would clear all lengths */
    bool is_complete = false;
    size_t size;

    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    decoder.lua = lua;
    decoder.settings = lua_touserdata(lua, lua_upvalueindex(1));
    decoder.at = decoder.json = luaL_checklstring(lua, 1, &size);
    decoder.problem = NULL;
    decoder.depth = 0;
    if (size >= 2 && memchr(decoder.json, '\0', 2) != NULL) {
        return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
    }
    kv_lua_text_init(&decoder.text, lua);
    advance(&decoder);
    while (!is_complete || decoder.depth > 0) {
        is_complete = is_complete ? end_element(&decoder) : begin_value(&decoder);
    }
    advance(&decoder);
    expect(&decoder, decoder.token == END, "the end");
    return 1;
}
