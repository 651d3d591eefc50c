/* What the libraries of a script share. libraries.h has their rules. */
#ifndef KV_MACHINE_SCRIPT_LIB_H
#define KV_MACHINE_SCRIPT_LIB_H

#include "server/machine/script/libraries.h"

#include <lauxlib.h>
#include <stdbool.h>
#include <string.h>

/* Costs. They decide whether a script is stopped, so they change only with a machine version. */
enum {
    KV_LUA_SCANNED_BYTES = 4,  /* that a loop reads one by one, for a step */
    KV_LUA_MOVED_VALUES = 4,   /* on the stack, for a step */
    KV_LUA_CALL_STEPS = 3,     /* beyond the instruction */
    KV_LUA_VALUE_STEPS = 8,    /* to encode or decode a value */
    KV_LUA_DECIMAL_STEPS = 40, /* to print or read a number that is no small integer */
    KV_LUA_MATH_STEPS = 60,    /* for a function of common/math/portable_math.h */
    KV_LUA_ERROR_STEPS = 40,   /* to raise and catch an error */
};

/* --- lib_numbers.c: conversions that C leaves to the processor. They are those of x86-64. --- */

enum { KV_LUA_NUMBER_BYTES = LUAI_MAXNUMBER2STR, KV_LUA_DIGITS = 14 };

/* Rounds towards 0. Returns INT64_MIN for NaN and for numbers out of range. */
int64_t kv_lua_signed(double number);
/* As kv_lua_signed() below 2^63. Returns 0 from 2^64 on. */
uint64_t kv_lua_unsigned(double number);
/* Returns the number, or for each NaN the one without sign and payload. */
double kv_lua_canonical(double number);
/* Writes "%.*g" and a zero byte, and returns the size. n_digits is at most KV_LUA_DIGITS. */
size_t kv_lua_number_text(double number, int n_digits, char text[KV_LUA_NUMBER_BYTES]);
/* Counts the reading of a number from `size` bytes of text. */
void kv_lua_charge_reading(size_t size);
/* Convert between a number and the bits of a float (size 4) or double (size 8). */
uint64_t kv_lua_float_bits(double number, size_t size);
double kv_lua_float_of(uint64_t bits, size_t size);

/* --- lib_text.c --- */

/* A string that is being built. Unlike a luaL_Buffer, it lets its user push and pop values. */
struct kv_lua_text {
    lua_State *lua;
    int slot; /* of the stack: holds the bytes once `first` is too small */
    char *data;
    size_t size;
    size_t capacity;
    char first[512];
};

/* Pushes one value, which must stay in its place while the text is used. */
void kv_lua_text_init(struct kv_lua_text *text, lua_State *lua);
/* Appends `size` bytes, which the caller must fill. The script's memory is the only limit. */
char *kv_lua_text_extend(struct kv_lua_text *text, size_t size);
void kv_lua_text_add(struct kv_lua_text *text, const char *bytes, size_t size);
void kv_lua_text_add_byte(struct kv_lua_text *text, int byte);
/* Appends an integer of `size` bytes. Bytes beyond the eighth are 0. */
void kv_lua_text_add_integer(struct kv_lua_text *text,
                             uint64_t value,
                             size_t size,
                             bool is_big_endian);
/* Pushes the string. Returns 1. */
int kv_lua_text_push(const struct kv_lua_text *text);
/* Returns the low 64 bits of an integer of `size` bytes. */
uint64_t kv_lua_load_integer(const char *bytes, size_t size, bool is_big_endian);
/* Returns the value of an integer of `size` bytes in two's complement. */
int64_t kv_lua_extend_sign(uint64_t bits, size_t size);

/* --- lib_pattern.c --- */

struct kv_lua_capture {
    const char *start;
    const char *end; /* NULL: "()", which captures a position */
};

/* A pattern of Lua, a subject, and the captures of the last match. */
struct kv_lua_matcher {
    lua_State *lua;
    const char *pattern; /* ends at its first zero byte */
    const char *subject;
    const char *subject_end;
    int n_captures;
    uint32_t open_captures; /* a bit for each */
    struct kv_lua_capture captures[LUA_MAXCAPTURES];
};

/* Matches the pattern at `start`. Returns the end of the match, or NULL. Raises an error at a
 * malformed part of the pattern. */
const char *kv_lua_match(struct kv_lua_matcher *matcher, const char *start);

/* --- each of these sets or completes a library, and may leave values on the stack --- */
void kv_lua_open_base(lua_State *lua);
void kv_lua_open_string(lua_State *lua);
void kv_lua_open_math(lua_State *lua);
void kv_lua_open_bit(lua_State *lua);
void kv_lua_open_struct(lua_State *lua);
void kv_lua_open_cjson(lua_State *lua);
void kv_lua_open_cmsgpack(lua_State *lua);

/* string.format */
int kv_lua_format(lua_State *lua);

#endif
