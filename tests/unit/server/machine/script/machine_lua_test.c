/* The libraries of scripts and the imports of Lua: all work is counted, and nothing depends on the
 * host. test_redis_lua.py compares the results with those of redis. */
#include "common/limits.h"
#include "server/machine/script/lua/vm.h"
#include "server/machine/state/state.h"

#include <lauxlib.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { STEPS_MAX = 2000000, REPEATS = 5000, TEXT_BYTES = 1024 };

/* Begins a script whose collector works as that of an engine. */
#define WHOLE_CYCLES "--whole cycles\n"

struct run {
    const char *script;
    uint64_t steps;
    enum kv_lua_end end;
    char result[TEXT_BYTES]; /* or the error */
};

static bool count_work(void *arg, uint64_t elements)
{
    struct run *run = arg;

    run->steps += elements * KV_LUA_STEPS_PER_ELEMENT;
    return run->steps <= STEPS_MAX;
}

/* Joins the results with blanks. */
static int run_script(lua_State *lua)
{
    struct run *run = kv_lua_arg();

    kv_lua_open_libraries(lua);
    if (strstr(run->script, WHOLE_CYCLES)) {
        (void)lua_gc(lua, LUA_GCSETSTEPMUL, 0);
    }
    if (luaL_loadbuffer(lua, run->script, strlen(run->script), "=test") != 0) {
        return lua_error(lua);
    }
    lua_call(lua, 0, LUA_MULTRET);
    for (int i = 1; i <= lua_gettop(lua); i++) {
        size_t size = strlen(run->result);

        snprintf(run->result + size,
                 TEXT_BYTES - size,
                 "%s%s",
                 i > 1 ? " " : "",
                 lua_isstring(lua, i) ? lua_tostring(lua, i) : luaL_typename(lua, i));
    }
    return 0;
}

static uint32_t version = KV_MACHINE_VERSION;

static struct run run_with_seed(void **state, const char *script, uint64_t seed)
{
    struct run run = {.script = script};
    const struct kv_lua_task task = {
        .body = run_script, .work = count_work, .arg = &run, .version = version, .seed = seed};
    const char *text;

    run.end = kv_lua_vm_run(*state, &task, &text);
    if (run.end != KV_LUA_RETURNED) {
        snprintf(run.result, TEXT_BYTES, "%s", run.end == KV_LUA_RAISED ? text : "stopped");
    }
    return run;
}

static void expect(void **state, const char *script, const char *result)
{
    struct run run = run_with_seed(state, script, 0);

    assert_string_equal(run.result, result);
}

#define LONG "local s = ('1'):rep(20000) "
#define ARRAY "local t = {} for i = 1, 4000 do t[i] = '' end "
/* The hash of a number is the sum of its halves. */
#define NUMBER_WITH_HASH                                                            \
    "local function key(hash, i) local high = 2^30 + i return (struct.unpack('d', " \
    "struct.pack('II', (hash - high) % 2^32, high))) end "
#define COLLIDING \
    NUMBER_WITH_HASH "local t, k = {}, key(0, 0) for i = 1, 700 do t[key(0, i)] = 1 end "
#define LONG_FUNCTION(last)                                                                        \
    "local f = loadstring('local x, y = ... if x then ' .. ('y=1 '):rep(3000) .. ' end " last "')" \
    " "

/* Each statement takes few instructions, so only its hidden work can stop the script. */
static const struct {
    const char *setup;
    const char *statement;
} repeated[] = {
    {LONG, "s:find('1*2')"},
    {LONG, "s:match('^.-2')"},
    {LONG, "s:match('^%b12')"},
    {LONG, "s:find('12', 1, true)"},
    {LONG, "s:find('2', 1, true)"},
    {LONG, "('2'):find(s)"},
    {LONG "local set = '[' .. s .. ']'", "('2'):match(set)"},
    {LONG "local set = '[' .. s", "pcall(string.match, '', set)"},
    {LONG, "s:gmatch('2')()"},
    {LONG "local empty = ('%1'):rep(5000)", "('a'):gsub('(b*)', empty)"},
    {LONG "local u = s .. s", "local x = s .. s"},
    {LONG "local u = s .. 'x'", "local x = s < u"},
    {LONG, "local x = s + 1"},
    {LONG, "tonumber(s, 2)"},
    {LONG, "s:upper()"},
    {LONG, "s:byte(1, 7000)"},
    {LONG, "('1'):rep(20000)"},
    {"", "('%.99f'):format(1e308)"},
    {"", "math.fmod(1e308, 1e-308)"},
    {ARRAY, "table.concat(t)"},
    {ARRAY, "table.insert(t, 1, '') table.remove(t, 1)"},
    {ARRAY, "table.sort(t)"},
    {ARRAY, "table.maxn(t)"},
    {ARRAY, "unpack(t)"},
    {ARRAY, "collectgarbage()"},
    {ARRAY "for i = 1, 4000 do t[i] = nil end", "next(t)"},
    {COLLIDING, "local x = t[k]"},
    {COLLIDING "setmetatable(t, t)", "rawget(t, k)"},
    {NUMBER_WITH_HASH "local t = {} for i = 1, 700 do t[key(0x3ff00000, i)] = 1 end",
     "local x = #t"},
    {"local function deep(n) if n > 0 then return 1 + deep(n - 1) end "
     "for i = 1, times do pcall(error, nil, 9000) pcall(error, '', 9000) end return 0 end "
     "deep(9000)",
     ""},
    {ARRAY "local function pass(...) for i = 1, times do type(...) end end pass(unpack(t))", ""},
    {"local t = {} for i = 1, 90 do t = setmetatable({}, {__index = t}) end", "_ = t.a, t.b, t.c"},
    {"local v = 'a' for i = 1, 58 do v = v .. ', a' .. i end "
     "local f = loadstring('local ' .. v .. ' local b' .. (', b'):rep(130) .. ' return function() "
     "return ' .. v .. ' end')",
     "if i <= 1000 then f() end"},
    {LONG_FUNCTION("return y.z"), "pcall(f)"},
    {LONG_FUNCTION("math.abs(y)"), "pcall(f)"},
    {"local blanks = (' '):rep(20000)", "loadstring(blanks, '')"},
    {"local blanks = (' '):rep(20000) .. '1'", "cjson.decode(blanks)"},
    {"local blanks = (' '):rep(20000)", "struct.size(blanks)"},
    {LONG, "pcall(struct.unpack, 's', s)"},
    {LONG, "cjson.decode(s)"},
    {LONG "local open = '\"' .. s", "pcall(cjson.decode, open)"},
    {ARRAY "t[4001] = type", "pcall(cjson.encode, t)"},
    {"local cut = '\\220\\255\\255' .. ('\\192'):rep(20000)", "pcall(cmsgpack.unpack, cut)"},
};

static void hidden_work_is_counted(void **state)
{
    for (size_t i = 0; i < sizeof repeated / sizeof repeated[0]; i++) {
        for (int times = 0; times <= REPEATS; times += REPEATS) {
            char script[TEXT_BYTES];
            struct run run;

            snprintf(script,
                     sizeof script,
                     "local times = %d %s for i = 1, times do local _; %s end",
                     times,
                     repeated[i].setup,
                     repeated[i].statement);
            run = run_with_seed(state, script, 0);
            if (run.end != (times == 0 ? KV_LUA_RETURNED : KV_LUA_CANCELLED)) {
                fail_msg("%s: \"%s\" after %d steps", script, run.result, (int)run.steps);
            }
        }
    }
}

static void one_call_cannot_run_away(void **state)
{
    static const char *const scripts[] = {
        "return ('a'):rep(60):find('.-.-.-.-b')",
        "return pcall(string.gsub, ('a'):rep(22), ('a?'):rep(22) .. ('a'):rep(22), '')",
        "table.insert({}, -1e7, 1)",
        "local t = {} for i = 1, 3 do t[i] = t end return cmsgpack.pack(t)",
        "local t = {1} for i = 1, 22 do t = {t, t} end return cjson.encode(t)",
        "cjson.encode_sparse_array(false, 0) return cjson.encode({[3e6] = 1})",
        "return loadstring('return ' .. ('a or '):rep(5000) .. 'a')",
        "return loadstring('if a then ' .. ('elseif a then '):rep(5000) .. 'end')",
        "return loadstring(('function f() '):rep(90) .. ('a=a '):rep(2000) .. ('end '):rep(90))",
        "for i = 1, 20000 do coroutine.wrap(function() for j = 1, 180 do end end)() end",
    };

    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        if (run_with_seed(state, scripts[i], 0).end != KV_LUA_CANCELLED) {
            fail_msg("not stopped: %s", scripts[i]);
        }
    }
    /* The keys are spread over 2048 nodes. One more makes 4096, where all of them collide. */
    expect(
        state, NUMBER_WITH_HASH "local t = {} for i = 1, 2048 do t[key(4095 * i, i)] = 1 end", "");
    expect(state,
           NUMBER_WITH_HASH "local t = {} for i = 1, 2049 do t[key(4095 * i, i)] = 1 end",
           "stopped");
    assert_int_equal(run_with_seed(state, "return ('x'):rep(2^31 - 1)", 0).end, KV_LUA_NO_ROOM);
}

/* Version 10 has undercounted these, and still must. Since version 12 allocations pay for cycles.
 */
static void rehashes_and_cycles_are_counted(void **state)
{
    static const char cycles[] = WHOLE_CYCLES
        "local t = {} for i = 1, 40000 do t[i] = {} end for i = 1, 200000 do local x = {} end";
    const uint64_t steps = run_with_seed(state, cycles, 0).steps;
    static const char *const scripts[] = {
        "local t = {} for i = 1, 4095 do t['k' .. i] = 1 end "
        "for i = 1, 40 do t[-i] = 1 t[-i] = nil end",
        "local t = {a = 1} for i = 1, 2^14 do t[i] = 1 end "
        "for i = 1, 1000 do t[-i] = 1 t[-i] = nil end",
    };

    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        version = 10;
        expect(state, scripts[i], "");
        version = KV_MACHINE_VERSION;
        if (run_with_seed(state, scripts[i], 0).end != KV_LUA_CANCELLED) {
            fail_msg("not stopped: %s", scripts[i]);
        }
    }
    version = 10;
    assert_int_equal(run_with_seed(state, cycles, 0).steps, steps);
    version = 11;
    assert_true(run_with_seed(state, cycles, 0).steps > steps + 200000);
    version = KV_MACHINE_VERSION;
    /* A table that grows, or a queue that is half full, pays for its rehashes by its keys. */
    expect(state, "local t = {} for i = 1, 20000 do t[-i] = 1 end", "");
    expect(state, "local t = {} for i = 1, 10000 do t[-i] = 1 t[600 - i] = nil end", "");
}

static void similar_long_keys_do_not_collide(void **state)
{
    expect(state,
           "local t, pad = {}, ('-'):rep(100) for i = 1000, 6000 do t[pad .. i .. pad] = i end "
           "return 1",
           "1");
}

static void sizes_that_break_lua_are_errors(void **state)
{
    expect(state, "return unpack({}, -2^31, 2^31 - 1)", "test:1: too many results to unpack");
    expect(state, "return (''):rep(2^31 - 1), bit.tohex(10, -2^31)", " 0000000A");
    expect(state, "return ('a'):rep(300):find(('a?'):rep(300))", "test:1: pattern too complex");
    expect(state,
           "return cmsgpack.unpack(('\\145'):rep(1001) .. '1')",
           "test:1: More than 1000 nested arrays and maps in input.");
    expect(state, "return cmsgpack.unpack(('\\145'):rep(1000) .. '1')", "table");
    expect(state,
           "cjson.decode_max_depth(5000) return cjson.decode(('['):rep(5000))",
           "test:1: Found too many nested data structures (1001) at character 1001");
    expect(
        state, "local function f() return ('a'):gsub('.', f) end return f()", "C stack overflow");
}

static void nothing_reaches_the_host(void **state)
{
    expect(state,
           "return dofile, loadfile, print, newproxy, getfenv, setfenv, os, io, debug, require",
           "nil nil nil nil nil nil nil nil nil nil");
    expect(state,
           "return loadstring(string.dump(function() end), '=b')",
           "nil b:1: unexpected symbol near 'char(27)'");
    expect(state,
           "local s = string.dump(function() end) return load(function() local p = s s = nil "
           "return p end)",
           "nil (load):1: unexpected symbol near 'char(27)'");
    expect(state,
           "local t = {} return tostring(t), tostring(type), tostring(t)",
           "table: 0x00000001 function: 0x00000002 table: 0x00000001");
}

/* Without the imports, x86-64 and arm64 differ in each of these. */
static void numbers_are_the_same_on_all_processors(void **state)
{
    expect(state,
           "local s = '0x20d07305b6e6e3p-1076' return ('%.17g %.17g %.17g'):format(tonumber(s), "
           "s + 0, cjson.decode(s))",
           "1.1408459564437774e-308 1.1408459564437774e-308 1.1408459564437774e-308");
    expect(state,
           "local z = 0 local n = z / z return n .. '', -n .. '', ('%f %f'):format(n, -n)",
           "nan nan nan nan");
    expect(state,
           "local n = 0 / 0 return struct.unpack('>I', struct.pack('>d', n)), "
           "cmsgpack.pack(n):byte(2)",
           "2146959360 127");
    expect(state,
           "return ('%d %d %x %x'):format(1e30, 0 / 0, -1, 1e30), ('abc'):sub(1e30)",
           "-9223372036854775808 -9223372036854775808 ffffffffffffffff 0 abc");
    expect(
        state, "local a, b = 1e18, 1000000007 return a % b, 1e18 % 1000000007, 1 % 0.1", "0 0 0");
}

static void random_numbers_follow_from_the_seed(void **state)
{
    const char *script = "return math.random(), math.random(1e9)";
    const struct run first = run_with_seed(state, script, 1);
    const struct run other = run_with_seed(state, script, 2);
    const struct run again = run_with_seed(state, script, 1);

    assert_string_equal(first.result, again.result);
    assert_string_not_equal(first.result, other.result);
    expect(state, "math.randomseed(0) return math.random()", "0.17082803611217");
}

/* Whether a script is stopped must be the same in each build that replays its entry. */
static void counts_never_change(void **state)
{
    static const char script[] =
        "local t, order = {}, 0 "
        "for i = 1, 500 do t[{}] = i t[i * 1.5] = i t[('%x'):format(i):rep(20)] = i end "
        "for k, v in pairs(t) do order = (order * 31 + v) % 1000003 "
        "  local text = cjson.encode({v, math.sin(v), tostring(k)}):gsub('%d+', '<%0>') "
        "  cmsgpack.unpack(cmsgpack.pack({text, struct.pack('d', v)})) end "
        "return order";
    static const uint64_t steps[KV_MACHINE_VERSION + 1] = {
        [10] = 993600, [11] = 993800, [12] = 993600, [13] = 993600};

    for (version = 10; version <= KV_MACHINE_VERSION; version++) {
        const struct run run = run_with_seed(state, script, 0);

        assert_string_equal(run.result, "527877");
        assert_int_equal(run.steps, steps[version]);
    }
    version = KV_MACHINE_VERSION;
}

static int open_vm(void **state)
{
    *state = kv_lua_vm_open();
    return 0;
}

static int close_vm(void **state)
{
    kv_lua_vm_close(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hidden_work_is_counted),
        cmocka_unit_test(one_call_cannot_run_away),
        cmocka_unit_test(rehashes_and_cycles_are_counted),
        cmocka_unit_test(similar_long_keys_do_not_collide),
        cmocka_unit_test(sizes_that_break_lua_are_errors),
        cmocka_unit_test(nothing_reaches_the_host),
        cmocka_unit_test(numbers_are_the_same_on_all_processors),
        cmocka_unit_test(random_numbers_follow_from_the_seed),
        cmocka_unit_test(counts_never_change),
    };

    return cmocka_run_group_tests(tests, open_vm, close_vm);
}
