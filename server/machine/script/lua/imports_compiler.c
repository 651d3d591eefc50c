/* The compiler, and the operators `^` and `%`.
 *
 * Lua computes a % b as a - floor(a / b) * b. The library for arm64 fuses the last two operations,
 * so it rounds differently. That code calls no function that could be replaced, but `^` calls
 * pow(). So a % b is compiled to two instructions: MARK ^ MARK, which leaves a note, and a ^ b,
 * which finds the note and computes the remainder. */
#include "server/machine/script/lua/imports.h"

#include "common/math/portable_math.h"
#include "server/machine/script/lua/lib.h"

#include <math.h>

/* An arbitrary number. A script that computes MARK ^ MARK itself misleads only its own run. */
#define MARK 0x0.6b76642025p-1022

enum {
    TOKEN_STEPS = 4,
    SCOPE_STEPS = 8, /* to search a name among the variables of an enclosing function */
    JUMP_SHIFT = 14, /* an instruction holds the distance to the next jump of its list here */
    JUMP_BIAS = (1 << 17) - 1,
};

void kv_lua_next_token(struct kv_lua_lexer *lexer)
{
    uint64_t steps = TOKEN_STEPS;

    for (const struct kv_lua_unit *unit = lexer->unit; unit->enclosing != NULL;
         unit = unit->enclosing) {
        steps += SCOPE_STEPS;
    }
    kv_lua_charge(steps);
    luaX_next(lexer);
}

/* Each `elseif`, `break`, `and` and `or` is appended to a list, which Lua walks from its start. */
static void charge_jumps(const struct kv_lua_unit *unit, int jump)
{
    uint64_t n_jumps = 0;

    for (; jump != KV_LUA_NO_JUMP; n_jumps++) {
        int distance = (int)(unit->prototype->code[jump] >> JUMP_SHIFT) - JUMP_BIAS;

        jump = distance == KV_LUA_NO_JUMP ? KV_LUA_NO_JUMP : jump + 1 + distance;
    }
    kv_lua_charge(n_jumps);
}

void kv_lua_join_jumps(struct kv_lua_unit *unit, int *jumps, int more)
{
    charge_jumps(unit, *jumps);
    luaK_concat(unit, jumps, more);
}

void kv_lua_begin_operator(struct kv_lua_unit *unit, int operation, struct kv_lua_expression *left)
{
    charge_jumps(unit, left->jumps_if_true);
    charge_jumps(unit, left->jumps_if_false);
    luaK_infix(unit, operation, left);
}

void kv_lua_end_operator(struct kv_lua_unit *unit,
                         int operation,
                         struct kv_lua_expression *left,
                         struct kv_lua_expression *right)
{
    if (operation == KV_LUA_OPERATOR_MODULO) {
        struct kv_lua_expression base = {KV_LUA_NUMERAL, MARK, KV_LUA_NO_JUMP, KV_LUA_NO_JUMP};
        struct kv_lua_expression exponent = base;

        /* Completes the code of the right operand, and keeps Lua from folding constants. */
        (void)luaK_exp2RK(unit, right);
        operation = KV_LUA_OPERATOR_POWER;
        luaK_posfix(unit, operation, &base, &exponent);
        luaK_exp2nextreg(unit, &base);
        luaK_reserveregs(unit, -1);
    }
    luaK_posfix(unit, operation, left, right);
}

/* Lua does not fold an expression whose value is NaN. */
double kv_lua_fold_power(double x, double y)
{
    if (x == MARK && y == MARK) {
        return NAN;
    }
    kv_lua_charge(KV_LUA_MATH_STEPS);
    return kv_pow(x, y);
}

double kv_lua_power(double x, double y)
{
    struct kv_lua_notes *notes = kv_lua_notes();

    if (notes->modulo_operands > 0) {
        notes->modulo_operands = 0;
        return x - floor(x / y) * y;
    }
    if (x == MARK && y == MARK) {
        notes->modulo_operands = 2;
    }
    return kv_lua_fold_power(x, y);
}

/* Lua asks the left operand, then the right one. */
struct kv_lua_value *
kv_lua_find_metamethod(struct kv_lua_thread *thread, const struct kv_lua_value *value, int event)
{
    struct kv_lua_notes *notes = event == KV_LUA_EVENT_POWER ? kv_lua_notes() : NULL;
    struct kv_lua_value *method;

    if (notes == NULL || notes->modulo_operands == 0) {
        return luaT_gettmbyobj(thread, value, event);
    }
    method = luaT_gettmbyobj(thread, value, KV_LUA_EVENT_MODULO);
    notes->modulo_operands = method->type == LUA_TNIL ? notes->modulo_operands - 1 : 0;
    return method;
}
