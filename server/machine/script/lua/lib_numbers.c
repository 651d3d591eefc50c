#include "server/machine/script/lua/lib.h"

#include "common/text/number.h"

#include <math.h>
#include <stdio.h>

int64_t kv_lua_signed(double number)
{
    return fabs(number) < 0x1p63 ? (int64_t)number : INT64_MIN;
}

uint64_t kv_lua_unsigned(double number)
{
    if (number >= 0x1p63) {
        return number < 0x1p64 ? (uint64_t)number : 0;
    }
    return (uint64_t)kv_lua_signed(number);
}

double kv_lua_canonical(double number)
{
    return isnan(number) ? NAN : number;
}

size_t kv_lua_number_text(double number, int n_digits, char text[KV_LUA_NUMBER_BYTES])
{
    size_t size;

    if (n_digits == KV_LUA_DIGITS && fabs(number) < 1e14 && number == (double)(int64_t)number &&
        (number != 0 || !signbit(number))) {
        kv_lua_charge(KV_LUA_VALUE_STEPS);
        size = kv_int64_format((int64_t)number, text);
        text[size] = '\0';
        return size;
    }
    kv_lua_charge(KV_LUA_DECIMAL_STEPS);
    return (size_t)snprintf(text, KV_LUA_NUMBER_BYTES, "%.*g", n_digits, kv_lua_canonical(number));
}

void kv_lua_charge_reading(size_t size)
{
    kv_lua_charge(KV_LUA_VALUE_STEPS + size);
}

uint64_t kv_lua_float_bits(double number, size_t size)
{
    double wide = kv_lua_canonical(number);
    float narrow = (float)wide;
    uint64_t wide_bits;
    uint32_t narrow_bits;

    memcpy(&wide_bits, &wide, sizeof wide);
    memcpy(&narrow_bits, &narrow, sizeof narrow);
    return size == sizeof wide ? wide_bits : narrow_bits;
}

double kv_lua_float_of(uint64_t bits, size_t size)
{
    uint32_t narrow_bits = (uint32_t)bits;
    double wide;
    float narrow;

    memcpy(&wide, &bits, sizeof wide);
    memcpy(&narrow, &narrow_bits, sizeof narrow);
    return size == sizeof wide ? wide : narrow;
}
