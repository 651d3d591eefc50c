"""Scripts, functions and SORT for the comparison with redis-server, as in redis_commands.py."""

import random

from redis_types import Words, odd

# ---------------------------------------------------------------- sort

ELEMENTS = ["1", "2", "10", "33", "07", "7", "a", "bb"]
NUMBERS = ELEMENTS[:6]
# Redis leaves the order of equal weights open under ALPHA, so each element has its own `rank`.
# Redis 7.0 takes a weight that begins with a blank, and 8.0 does not.
SORTED: list[Words] = [
    ["MSET", "weight_1", 5, "weight_2", "-1.5", "weight_10", 5, "weight_33", "1e1", "weight_7", ""],
    ["MSET", *[word for i, e in enumerate(ELEMENTS) for word in (f"rank_{e}", f"r{i * 5 % 8}")]],
    ["INCRBY", "weight_a", 3], ["RPUSH", "weight_bb", 1], ["SET", "1", "one"],
    ["HSET", "user_1_x", "age", 30, "name", "ada"], ["HSET", "user_2_x", "age", 7],
    ["SET", "user_10_x", "string"], ["SET", "user_7_x->", "arrow"]]


def sorts(r: random.Random) -> Words:
    kind = r.choice(["list", "set", "zset"])
    key = f"sort:{kind}"
    element = r.choice(NUMBERS if r.random() < 0.9 else ELEMENTS)
    if r.random() < 0.3:
        return r.choice([
            {"list": ["RPUSH", key], "set": ["SADD", key], "zset": ["ZADD", key, r.randrange(3)]}[
                kind] + [element]] * 8 + [["DEL", key], ["LRANGE", "sort:stored", 0, -1]])
    target = r.choice(["sort:stored", "sort:stored", "sort:list"])
    store: Words = r.choice([[], [], ["STORE", target]])
    gets = ["#", "#", "weight_*", "user_*_x->name", "user_*_x->age", "user_*_x->", "*", "plain", ""]
    order: list[Words] = [[], ["ALPHA"], ["BY", "weight_*"], ["by", "user_*_x->age"],
                          ["BY", "rank_*", "alpha"], ["BY", "rank_*"]]
    if store == ["STORE", "sort:list"]:
        gets = ["#"]
    if kind != "set" or store:
        order.append(["BY", "nosort"])
    options: list[Words] = [
        r.choice(order), r.choice([[], ["DESC"], ["desc", "ASC"]]), store,
        r.choice([[], ["LIMIT", r.randint(-1, 4), odd(r, [-1, 0, 1, 2, 100], ["x"])]]),
        [word for _ in range(r.choice([0, 0, 1, 2 - (len(gets) == 1)]))
         for word in ("GET", r.choice(gets))]]
    r.shuffle(options)
    return [odd(r, ["SORT"], ["SORT_RO"]), odd(r, [key], ["none", "weight_1"]),
            *[word for option in options for word in option],
            *r.choice([[]] * 20 + [["x"], ["LIMIT", 1], ["BY"], ["GET"]])]


# ---------------------------------------------------------------- scripts


def wrapped(r: random.Random, words: Words) -> Words:
    """The command as the only call of a script."""
    version = r.choice(["", "redis.setresp(3) "])
    return ["EVAL", f"{version}return redis.{r.choice(['call', 'pcall'])}(unpack(ARGV))", 0, *words]


# Expressions of Lua, whose values a script returns.
VALUES = r"""
nil; true; false; 0; -7; 3.99; -3.99; 2^53; 1e15; ''; 'text'; 'a\0b\r\n'; {}; {1, 'a', {2, {}}};
{1, nil, 3}; {true, false, 1.5}; {a = 1}; {1, a = 2}; {ok = 'fine'}; {ok = 'a\r\nb'}; {ok = 1};
{err = 'MY error'}; {err = 'word'}; {err = 'MY a\nb'}; {1, {err = 'MY inner'}, {ok = 'inner'}};
{double = 1.5}; {double = -1/0}; {double = 3}; {double = 'x'}; {map = {}}; {map = {a = {1, 2}}};
{map = {[1] = true}}; {set = {}}; {set = {a = true}};
{big_number = '123456789012345678901234567890'};
{verbatim_string = {format = 'txt', string = 'a\nb'}};
{verbatim_string = {format = 'md', string = ''}};
function() end; {function() end, 1}; 1, 2; KEYS; ARGV; #KEYS .. ':' .. #ARGV; tostring(10 / 2);
redis.status_reply('PONG'); redis.error_reply('MY own'); redis.error_reply('-MY own');
redis.error_reply('word'); redis.sha1hex(''); redis.sha1hex(ARGV[1]); redis.LOG_WARNING;
redis.log(redis.LOG_DEBUG, 'x'); redis.replicate_commands(); redis.call('get', 'none');
type(redis.call('get', 'none')); redis.call('set', KEYS[1], 1.5);
redis.call('set', KEYS[1], 10 / 2);
redis.call('get', KEYS[1]); redis.call('set', KEYS[1], 'x').ok; redis.pcall('incr', KEYS[1]).err;
redis.call('lrange', 'none', 0, -1); redis.call('lpop', 'none', 2); redis.call('ping');
redis.call('echo', 7); redis.call('select', 1); redis.call('exists', KEYS[1]);
cjson.encode({1, 'a', {b = true}}); cjson.decode('[1, "a", null, 2.5]');
cmsgpack.pack({1, 'a'}, 2.5); {cmsgpack.unpack(cmsgpack.pack(1, {2, 'x'}))};
struct.pack('>I2s', 258, 'a'); bit.tohex(bit.bxor(255, 15)); string.format('%5.2f|%d', 1 / 3, 7);
string.rep('ab', 3):upper():gsub('B', '-'); math.floor(7 / 2); tonumber('0x10'); select('#', 1, nil)
""".replace("\n", " ").split(";")

# Whole scripts that fail.
FAILURES = r"""
return +; error('plain'); error({err = 'MY table'}); error('no position', 0); return nil + 1;
return undefined; global = 1; redis.call = nil; return redis.call(); return redis.call({});
return redis.call('get'); return redis.pcall('get'); return redis.call('nosuch');
return redis.call('multi'); return redis.call('eval', 'return 1', 0); return redis.call('incr', {});
redis.call('set', KEYS[1], 'x') return redis.call('incr', KEYS[1]);
redis.call('set', KEYS[1], 'stays') error('later'); return redis.call('get', KEYS[1]);
return {pcall(redis.call, 'lpush', KEYS[1], 1)}; return {pcall(error, 'caught')};
redis.setresp(4); return redis.sha1hex(); return redis.error_reply(1); return cjson.decode('{');
assert(false, 'asserted')
""".replace("\n", " ").split(";")

SHEBANGS = ["#!lua\nreturn 1", "#!lua flags=no-writes\nreturn redis.call('get', 'k')",
            "#!lua flags=no-writes\nreturn redis.call('set', 'k', 1)", "#!lua flags=x\nreturn 1",
            "#!lua x=1\nreturn 1", "#!python\nreturn 1", "#!lua", "#!lua\n\nerror('line')"]

# ---------------------------------------------------------------- functions


def library(name: str, *functions: str) -> str:
    return f"#!lua name={name}\n" + "\n".join(functions)


def function(name: str, body: str, more: str = "") -> str:
    return (f"redis.register_function{{function_name = '{name}', {more}"
            f"callback = function(keys, args) {body} end}}")


ADD = function("add", "return redis.call('incrby', keys[1], args[1])")
PEEK = function("peek", "return redis.call('get', keys[1])",
                "flags = {'no-writes', 'allow-stale'}, description = 'reads', ")
LIBRARIES = [
    library("a", ADD), library("a", PEEK), library("b", PEEK), library("b", ADD),
    library("c", function("fail", "error('x')")),
    library("c", function("liar", "return redis.call('del', keys[1])", "flags = {'no-writes'}, ")),
    library("d", "redis.register_function('short', function(keys, args) return {keys, args} end)")]
WRONG_LIBRARIES = [
    "return 1", "#!lua\nreturn 1", "#!js name=a\n", "#!lua name=a x=1\n", library("a-b", ADD),
    library("e"), library("e", "return +"), library("e", function("a b", "")),
    library("e", function("f", ""), function("f", "")),
    library("e", function("f", "", "flags = {'x'}, ")), library("e", "redis.register_function(1)")]


def functions(r: random.Random) -> Words:
    """Each library has one function, since redis lists functions in no order."""
    name = r.choice(["add", "peek", "PEEK", "fail", "liar", "short", "none"])
    return r.choice([
        lambda: ["FUNCTION", "LOAD", *r.choice([[], ["REPLACE"]]), r.choice(LIBRARIES)],
        lambda: ["FUNCTION", "LOAD", "replace", r.choice(LIBRARIES)],
        lambda: ["FUNCTION", "DELETE", r.choice(["a", "b", "c", "", "none"])],
        lambda: [r.choice(["FCALL", "FCALL_RO"]), name, 1, "n", odd(r, [1], ["x"])],
        lambda: [r.choice(["FCALL", "FCALL_RO"]), name, 1, "n", 2],
        lambda: ["FUNCTION", "LIST", "LIBRARYNAME", r.choice(["a", "[b]", "c*", "", "none"]),
                 *r.choice([[], ["WITHCODE"]])],
        lambda: ["FUNCTION", "STATS"],
        lambda: odd_function(r),
    ])()


def odd_function(r: random.Random) -> Words:
    return r.choice([
        "FUNCTION FLUSH", "FUNCTION FLUSH async", "FUNCTION FLUSH x", "FUNCTION flush sync x",
        "FUNCTION KILL", "FUNCTION LOAD x y", "FUNCTION LOAD replace", "FUNCTION LIST x",
        "FUNCTION LIST libraryname", "FUNCTION LIST withcode withcode", "FUNCTION RESTORE x",
        "FUNCTION RESTORE x y", "FUNCTION RESTORE x y z", "FUNCTION x", "FLUSHALL"]).split()
