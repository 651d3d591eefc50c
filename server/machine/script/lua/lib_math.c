/* The functions of `math` that depend on the host, and `bit`. */
#include "server/machine/script/lua/lib.h"

#include "common/math/portable_math.h"

#include <math.h>

static const struct {
    const char *name;
    double (*of_one)(double x);
    double (*of_two)(double x, double y);
} elementary[] = {
    {"acos", kv_acos, NULL},
    {"asin", kv_asin, NULL},
    {"atan", kv_atan, NULL},
    {"atan2", NULL, kv_atan2},
    {"cos", kv_cos, NULL},
    {"cosh", kv_cosh, NULL},
    {"exp", kv_exp, NULL},
    {"log", kv_ln, NULL},
    {"log10", kv_log10, NULL},
    {"pow", NULL, kv_pow},
    {"sin", kv_sin, NULL},
    {"sinh", kv_sinh, NULL},
    {"tan", kv_tan, NULL},
    {"tanh", kv_tanh, NULL},
};

static int math_elementary(lua_State *lua)
{
    lua_Integer row = lua_tointeger(lua, lua_upvalueindex(1));
    double x = luaL_checknumber(lua, 1);

    kv_lua_charge(KV_LUA_MATH_STEPS);
    lua_pushnumber(lua,
                   elementary[row].of_one != NULL
                       ? elementary[row].of_one(x)
                       : elementary[row].of_two(x, luaL_checknumber(lua, 2)));
    return 1;
}

/* Lua's fmod and ldexp check their arguments in an order that the compiler has chosen. */
static int math_fmod(lua_State *lua)
{
    double x = luaL_checknumber(lua, 1);
    double y = luaL_checknumber(lua, 2);
    int above = 0;
    int below = 0;

    if (isfinite(x) && isfinite(y)) {
        (void)frexp(x, &above);
        (void)frexp(y, &below);
    }
    /* The division takes a round for each bit of the quotient. */
    kv_lua_charge(above > below ? (uint64_t)(above - below) : 0);
    lua_pushnumber(lua, fmod(x, y));
    return 1;
}

static int math_ldexp(lua_State *lua)
{
    double x = luaL_checknumber(lua, 1);

    lua_pushnumber(lua, ldexp(x, luaL_checkint(lua, 2)));
    return 1;
}

/* The generator of lrand48() in POSIX, which redis uses. */
struct generator {
    bool is_seeded;
    uint64_t run; /* kv_lua_seed() when it was seeded: an image outlives the run that made it */
    uint64_t state;
};

static void seed(struct generator *generator, uint32_t value)
{
    generator->is_seeded = true;
    generator->run = kv_lua_seed();
    generator->state = (uint64_t)value << 16 | 0x330e;
}

/* Returns a number from 0 to below 1. */
static double next_fraction(struct generator *generator)
{
    if (!generator->is_seeded || generator->run != kv_lua_seed()) {
        /* The seeds of two runs may be neighbours. */
        uint64_t mixed = kv_lua_seed() * UINT64_C(0x9e3779b97f4a7c15);

        seed(generator, (uint32_t)((mixed ^ mixed >> 32) * UINT64_C(0xd6e8feb86659fd93) >> 32));
    }
    generator->state = (generator->state * UINT64_C(0x5deece66d) + 11) & (UINT64_MAX >> 16);
    return (double)((generator->state >> 17) % INT32_MAX) / INT32_MAX;
}

static int math_random(lua_State *lua)
{
    double fraction = next_fraction(lua_touserdata(lua, lua_upvalueindex(1)));
    int n_arguments = lua_gettop(lua);
    double least;
    double most;

    if (n_arguments == 0) {
        lua_pushnumber(lua, fraction);
        return 1;
    }
    if (n_arguments > 2) {
        return luaL_error(lua, "wrong number of arguments");
    }
    least = n_arguments == 2 ? luaL_checkint(lua, 1) : 1;
    most = luaL_checkint(lua, n_arguments);
    luaL_argcheck(lua, least <= most, n_arguments, "interval is empty");
    lua_pushnumber(lua, least + floor(fraction * (most - least + 1)));
    return 1;
}

static int math_randomseed(lua_State *lua)
{
    seed(lua_touserdata(lua, lua_upvalueindex(1)), (uint32_t)luaL_checkinteger(lua, 1));
    return 0;
}

void kv_lua_open_math(lua_State *lua)
{
    static const luaL_Reg exact[] = {
        {"fmod", math_fmod}, {"mod", math_fmod}, {"ldexp", math_ldexp}, {NULL, NULL}};
    static const luaL_Reg random[] = {
        {"random", math_random}, {"randomseed", math_randomseed}, {NULL, NULL}};

    luaL_register(lua, "math", exact);
    for (size_t row = 0; row < sizeof elementary / sizeof elementary[0]; row++) {
        lua_pushinteger(lua, (lua_Integer)row);
        lua_pushcclosure(lua, math_elementary, 1);
        lua_setfield(lua, -2, elementary[row].name);
    }
    *(struct generator *)lua_newuserdata(lua, sizeof(struct generator)) = (struct generator){0};
    luaL_openlib(lua, NULL, random, 1);
}

/* Returns the low 32 bits of an argument, rounded to the nearest integer. The sum has the integer
 * in the low bits of its mantissa. */
static uint32_t check_bits(lua_State *lua, int index)
{
    return (uint32_t)kv_lua_float_bits(luaL_checknumber(lua, index) + 0x1.8p52, sizeof(double));
}

static int push_bits(lua_State *lua, uint32_t bits)
{
    lua_pushnumber(lua, (int32_t)bits);
    return 1;
}

static int bit_tobit(lua_State *lua)
{
    return push_bits(lua, check_bits(lua, 1));
}

static int bit_bnot(lua_State *lua)
{
    return push_bits(lua, ~check_bits(lua, 1));
}

static int bit_bswap(lua_State *lua)
{
    return push_bits(lua, __builtin_bswap32(check_bits(lua, 1)));
}

static int combine(lua_State *lua, char operation)
{
    uint32_t bits = check_bits(lua, 1);

    kv_lua_charge((uint64_t)lua_gettop(lua));
    for (int index = lua_gettop(lua); index > 1; index--) {
        uint32_t other = check_bits(lua, index);

        bits = operation == '&' ? bits & other : operation == '|' ? bits | other : bits ^ other;
    }
    return push_bits(lua, bits);
}

static int bit_band(lua_State *lua)
{
    return combine(lua, '&');
}

static int bit_bor(lua_State *lua)
{
    return combine(lua, '|');
}

static int bit_bxor(lua_State *lua)
{
    return combine(lua, '^');
}

/* Shifts the first argument by the second. The bits that come in are taken from `fill`. */
static int shift(lua_State *lua, bool is_left, uint32_t fill)
{
    uint64_t bits = check_bits(lua, 1);
    uint32_t distance = check_bits(lua, 2) % 32;

    return push_bits(lua,
                     (uint32_t)(is_left ? (bits << 32 | fill) >> (32 - distance)
                                        : ((uint64_t)fill << 32 | bits) >> distance));
}

static int bit_lshift(lua_State *lua)
{
    return shift(lua, true, 0);
}

static int bit_rshift(lua_State *lua)
{
    return shift(lua, false, 0);
}

static int bit_arshift(lua_State *lua)
{
    return shift(lua, false, check_bits(lua, 1) > INT32_MAX ? UINT32_MAX : 0);
}

static int bit_rol(lua_State *lua)
{
    return shift(lua, true, check_bits(lua, 1));
}

static int bit_ror(lua_State *lua)
{
    return shift(lua, false, check_bits(lua, 1));
}

/* A negative number of digits asks for upper case. */
static int bit_tohex(lua_State *lua)
{
    uint32_t bits = check_bits(lua, 1);
    int64_t wanted = lua_isnone(lua, 2) ? 8 : (int32_t)check_bits(lua, 2);
    const char *digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    char text[8];
    size_t size = (size_t)(wanted < 0 ? -wanted : wanted);

    size = size < sizeof text ? size : sizeof text;
    for (size_t i = 0; i < size; i++) {
        text[size - 1 - i] = digits[bits >> 4 * i & 15];
    }
    lua_pushlstring(lua, text, size);
    return 1;
}

void kv_lua_open_bit(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"tobit", bit_tobit},
        {"bnot", bit_bnot},
        {"band", bit_band},
        {"bor", bit_bor},
        {"bxor", bit_bxor},
        {"lshift", bit_lshift},
        {"rshift", bit_rshift},
        {"arshift", bit_arshift},
        {"rol", bit_rol},
        {"ror", bit_ror},
        {"bswap", bit_bswap},
        {"tohex", bit_tohex},
        {NULL, NULL},
    };

    luaL_register(lua, "bit", functions);
}
