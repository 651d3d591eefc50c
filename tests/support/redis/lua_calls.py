"""Random chunks of Lua that call the libraries of scripts, with good and bad arguments.

They leave out what kvd answers differently on purpose (docs/guide/scripts.md): the sign of NaN,
addresses, the last bit of elementary functions, and math.random without a seed."""

from collections.abc import Callable
from random import Random

# Runs each argument as a chunk, and describes its results or its error. Tables keep their order.
DRIVER = """
local function show(value)
  if type(value) == 'number' then return value ~= value and 'NaN' or ('%.17g'):format(value) end
  if type(value) == 'string' then return '"' .. value .. '"' end
  if type(value) == 'boolean' then return tostring(value) end
  if type(value) ~= 'table' then return type(value) end
  local parts = {}
  for k, v in pairs(value) do parts[#parts + 1] = show(k) .. '=' .. show(v) end
  return '{' .. table.concat(parts, ' ') .. '}'
end
local function counted(...) return {n = select('#', ...), ...} end
local results = {}
for i, text in ipairs(ARGV) do
  results[i] = show(counted(pcall(assert(loadstring(text, '=chunk')))))
end
return results
"""

NUMBERS = ["0", "1", "2", "3", "-1", "-2", "7", "31", "32", "-32", "-33", "127", "128", "-128",
           "-129", "255", "256", "65535", "65536", "-32768", "-32769", "0.5", "1.5", "-2.5", "0.1",
           "1e-7", "123456.789", "4294967295", "4294967296", "-2147483649", "99999999999999",
           "1e14", "1e15", "9007199254740993", "-1e18", "1e19", "-1e19", "1e100", "(1/0)", "(-1/0)"]
SMALL = ["-20", "-3", "-2", "-1", "0", "1", "1", "2", "3", "5", "20", "2.9", "'2'"]
OTHERS = ["nil", "true", "false", "{}", "'x'", "'12'", "' 0x10 '", "''", "type"]
PATTERN_ITEMS = ["a", "a", "b", "c", ".", ".", "%a", "%d", "%s", "%w", "%W", "%p", "%u", "%l", "%x",
                 "%c", "%z", "%.", "%(", "[ab]", "[^a]", "[a-c]", "[%d_]", "[]]", "[^]]", "[a-]",
                 "[%]-a]", "[%a-z]", " ", "\xe9"]
PATTERN_RARE = ["(", ")", "()", "%1", "%2", "%0", "%b()", "%baa", "%b", "%f[%w]", "%f[%z]", "%f",
                "^", "$", "[", "[^", "%", "\0", "*", "-"]
JSON_PIECES = ["{", "}", "[", "]", ":", ",", " ", "\n", '"', '"a"', '"k":', "\\",
               '"\\u00e9\\u20ac"', '"\\ud83d\\ude00"', '"\\ud83d"', '"\\ude00"', '"\\u12"', '"\\q"',
               '"\\/\\b\\t"', "true", "false", "null", "nul", "1", "-", "+1", "01", "0x1F", "1.5e3",
               "1e", ".5", "-inf", "Infinity", "NaN", "\0", "x"]
# Without arrays and maps of 32 bits, which would have too many elements.
MSGPACK_BYTES = [chr(c) for c in (0, 1, 2, 0x81, 0x91, 0x92, 0xa1, 0xff, *range(0xc0, 0xdd), 0xde)]
STRUCT_LETTERS = [*"bBhHiIlLTfdxsc<> !", "i3", "I7", "I16", "i33", "c0", "c2", "!4", "!3", "y", "?"]


def literal(text: str) -> str:
    return '"' + "".join(c if c.isalnum() and c.isascii() else f"\\{ord(c):03}" for c in text) + '"'


def some(r: Random, pieces: list[str] | str, most: int) -> str:
    return "".join(r.choices(pieces, k=r.randint(0, most)))


def subject(r: Random) -> str:
    return literal(some(r, "aaabbc  ()1_A.]-\0\xe9", 12))


def string(r: Random) -> str:
    size = r.choice([1, 1, 1, 1, 1, 8, 40, 70])
    return literal(some(r, 'abk1"\\/\n\r\t\0\x1f\x7f\xff', 4) * size)


def mostly(r: Random, usual: str) -> str:
    return r.choice(OTHERS) if r.random() < 0.04 else usual


def number(r: Random) -> str:
    return mostly(r, r.choice(NUMBERS))


def small(r: Random) -> str:
    return mostly(r, r.choice(SMALL))


def value(r: Random, depth: int = 0) -> str:
    kind = r.randrange(9 if depth < 3 else 5)
    if kind < 5:
        return [r.choice(NUMBERS), r.choice(NUMBERS), string(r), string(r),
                r.choice(["true", "false", "nil", "cjson.null", "type"])][kind]
    n = r.choice([0, 1, 2, 3, 3, 18 if depth == 0 else 1])
    keys = [[""], [""], [f"[{string(r)}]=" for _ in range(n)],
            ["", "", "[3]=", "[9]=", "[40]=", "[0]=", "[1.5]=", "[true]=", "k="]][kind - 5]
    return "{" + ",".join(r.choice(keys) + value(r, depth + 1) for _ in range(n)) + "}"


def pattern(r: Random, depth: int = 0) -> str:
    text = r.choice(["", "", "", "^"]) if depth == 0 else ""
    for _ in range(r.randint(0, 4 - depth)):
        draw = r.random()
        if draw < 0.15:
            text += r.choice(PATTERN_RARE)
        elif draw < 0.35 and depth < 2:
            text += f"({pattern(r, depth + 1)})"
        else:
            text += r.choice(PATTERN_ITEMS) + r.choice(["", "", "*", "+", "-", "?"])
    return text


def patterns(r: Random) -> str:
    both = f"{mostly(r, subject(r))}, {literal(pattern(r))}"
    replacement = r.choice([literal(some(r, ["x", "%0", "%1", "%2", "%%", "%", "%y"], 3)), "7",
                            "true", "{a = 'A', b = false, c = {}, [1] = 1}",
                            "function(a, b) return b or a ~= 'a' and a .. a end"])
    return r.choice([
        f"return string.find({both})",
        f"return string.find({both}, {small(r)}, {r.choice(['true', 'false'])})",
        f"return string.match({both})",
        f"return string.match({both}, {small(r)})",
        f"local t = {{}} for a, b in string.gmatch({both}) do t[#t + 1] = {{a, b}} end return t",
        f"return string.gsub({both}, {replacement})",
        f"return string.gsub({both}, {replacement}, {small(r)})"])


def strings(r: Random) -> str:
    letter = r.choice("cdiouxXeEfgGqsss%y")
    conversion = "%" + some(r, "-+ #0", r.choice([0, 0, 2, 7])) + r.choice(
        ["", "", "", "5", "12", ".3", "8.2", ".0", ".99", "100"]) + letter
    argument = string(r) if letter in "qs" else number(r)
    digits = literal(some(r, "10xe.- f", 5))
    return "return " + r.choice([
        f"string.format({literal('<' + conversion + '>')}, {argument})",
        f"string.format({literal(conversion + some(r, ['%s', '%', '%%'], 1))}, {number(r)})",
        f"string.rep({subject(r)}, {small(r)})",
        f"string.{r.choice(['sub', 'byte'])}({subject(r)}, {small(r)}, {number(r)})",
        f"string.{r.choice(['upper', 'lower', 'reverse', 'len'])}({subject(r)})",
        f"string.char({number(r)})",
        f"{string(r)} < {string(r)}, {subject(r)} <= {subject(r)}",
        f"{number(r)} .. {number(r)}",
        f"tonumber({digits}, {r.choice(['nil', '16'])})"])


def tables(r: Random) -> str:
    keys = [r.choice([str(r.randint(1, 40)), r.choice(NUMBERS), string(r)])
            for _ in range(r.randint(0, 60))]
    filling = " ".join(f"t[{key}] = {r.choice(['1', '2', '3', 'nil'])}" for key in keys)
    return f"local t = {{{some(r, ['3,', '1,', '2,', 'nil,'], 12)}}} {filling} " + r.choice([
        "return #t, table.maxn(t), t",
        "for k in pairs(t) do t[k] = nil end return next(t)",
        f"return unpack(t, {small(r)}, {small(r)})",
        f"return table.concat(t, '-', {small(r)}, {small(r)})",
        f"table.insert(t, {small(r)}, 9) return table.remove(t, {small(r)}), t",
        "table.sort(t) return t"])


def numbers(r: Random) -> str:
    a, b = number(r), number(r)
    bit = r.choice("tobit bnot band bor bxor lshift rshift arshift rol ror bswap".split())
    exact = r.choice("floor ceil sqrt abs modf frexp deg rad".split())
    return r.choice([
        f"return {a} % {b}",
        f"local a, b = {a}, {b} return a % b, (b or 1) % (a % 7) % 3, 2 ^ (10 % 4), -a % 2 ^ 3",
        f"return math.{exact}({a})",
        f"return math.fmod({r.choice(NUMBERS)}, {b}), math.ldexp({r.choice(NUMBERS)}, {small(r)})",
        f"math.randomseed({a}) return math.random(), math.random(100), math.random({small(r)}, 4)",
        f"return bit.{bit}({a}, {b})",
        f"return bit.tohex({a}, {small(r)}), bit.tohex({b})"])


def json(r: Random) -> str:
    setting = r.choice([
        "", "", "", "j.encode_sparse_array(true)", "j.encode_sparse_array('off', 0)",
        "j.encode_max_depth(2)", "j.decode_max_depth(2)", "j.decode_invalid_numbers(false)",
        "j.encode_invalid_numbers(true)", "j.encode_invalid_numbers('null')",
        f"j.encode_number_precision({small(r)})"])
    name = r.choice(["sparse_array", "max_depth", "keep_buffer", "invalid_numbers"])
    start = r.choice(["", "[", '{"k":', "[1,[["])
    return f"local j = cjson.new() {setting} return " + r.choice([
        f"j.encode({value(r)})",
        f"j.decode(j.encode({value(r)}))",
        f"j.decode({literal(start + some(r, JSON_PIECES, 4))})",
        f"j.decode({literal('[' + some(r, JSON_PIECES, 1) + ']')})",
        f"j.encode_{name}({', '.join(r.choices(OTHERS + SMALL, k=r.randint(0, 2)))})"])


def msgpack(r: Random) -> str:
    packed = f"cmsgpack.pack({', '.join(value(r) for _ in range(r.randint(0, 3)))})"
    noise = literal(some(r, MSGPACK_BYTES, 12))
    return "return " + r.choice([
        packed,
        f"cmsgpack.unpack({packed})",
        f"cmsgpack.unpack({noise})",
        f"cmsgpack.unpack_one({packed}, {small(r)})",
        f"cmsgpack.unpack_limit({packed}, {small(r)}, {small(r)})"])


def struct(r: Random) -> str:
    letters = r.choices(STRUCT_LETTERS, k=r.randint(0, 4))
    noise = literal(some(r, "\0\1\2\x80\xfe", 30))
    form = literal("".join(letters))
    values = "".join(", " + (string(r) if letter[0] in "cs" else number(r))
                     for letter in letters if letter[0] not in "x<> !")
    return "return " + r.choice([
        f"struct.pack({form}{values})",
        f"struct.unpack({form}, struct.pack({form}{values}))",
        f"struct.unpack({form}, {noise}, {small(r)})",
        f"struct.size({form})"])


SUBJECTS: list[Callable[[Random], str]] = [
    patterns, strings, tables, numbers, json, msgpack, struct]

# What random chunks do not reach.
FIXED = [
    "local m = {__mod = function(a, b) return 'mod' end, __pow = function() return 'pow' end}"
    " local t = setmetatable({}, m) return t % 1, 1 % t, t ^ 1, '7' % '4', 2 ^ 3",
    "local t, n = {}, 2 return select(2, pcall(function() return n % t end)), n ^ 3",
    "local t = {" + ",".join(f"{n}.5" for n in range(300)) + "}"
    " return t[9] % 1000.25, 2000.75 % t[9]",
    "local x = 1 for i = 1, 50 do x = (x * 1103515245 + 12345) % 2147483647 end return x",
    "return 2 ^ 53, 10 ^ 15, 2 ^ -2, math.pow(9, 0.5), math.log10(1000), math.exp(0), math.log(1)",
    "return pcall(error, {err = 'text'})",
    "return xpcall(function() local x = nil; return x.y end, function(e) return e .. '!' end)",
    "return loadstring(string.dump(function() end), '=binary')",
    "return loadstring('?', '@' .. ('ab'):rep(200) .. 'c')",
    "return loadstring(('x '):rep(200))",
    "local n = 0 return load(function() n = n + 1 return ({'return ', 1, '+1'})[n] end)()",
    "local f = coroutine.wrap(function(a) return coroutine.yield(a % 4) % 5 end) return f(7), f(8)",
    "return tostring(cjson.null)",
    "return tostring(setmetatable({}, {__tostring = function() return 'me' end}))",
    "return unpack({}, 1, 1e6)",
    "local t = {} t[1] = t return cmsgpack.pack(t)",
    "local t = {} t[1] = t return cjson.encode(t)",
    "return #cjson.decode(('['):rep(1000) .. (']'):rep(1000))",
    "return cjson.decode(('['):rep(1001))",
    "return cmsgpack.pack(('x'):rep(65536)):sub(1, 6)",
    "return cmsgpack.unpack('\\221\\0\\0\\0\\1\\223\\0\\0\\0\\0')",
    "local t = {1, 2, 3, 4, 5, 6, 7, 8, x = 1} for i = 0, 30 do t[9 * 2 ^ i] = 1 end return #t",
    "return string.find('a', ('(a?)'):rep(33))",
]
