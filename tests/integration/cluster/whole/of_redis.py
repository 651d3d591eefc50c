"""The cases of Redis: each command of the table, and each fixed limit, at each place."""

import contextlib
import functools
import os
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

import redis_cases
from kvcluster import MIB, ROOT
from resp import Resp, ask, decode

from whole.judge import CHANNEL, LOWERED, Answer, Case

Words = tuple[bytes | str | int, ...]

# ---------------------------------------------------------------- places

PUBLISH = ("publish", CHANNEL, "m")
LUA_DELETE = "redis.call('del', unpack(KEYS)) "
LUA_PUBLISH = f"redis.call('publish', '{CHANNEL}', 'm') "


def script(before: str, call: str, after: str) -> Callable[[Words, Words], list[Words]]:
    text = f"{before}local answer = redis.{call}(unpack(ARGV)) {after}return {{answer}}"
    return lambda words, keys: [("eval", text, len(keys), *keys, *words)]


def multi(*commands: Words) -> list[Words]:
    return [("multi",), *commands, ("exec",)]


def pipeline(words: Words, keys: Words) -> list[Words]:
    """The first two commands begin a group, and change nothing."""
    return [("del", "absent"), ("exists", "absent"), words, *[("del", *keys)] * bool(keys)]


# Each gets a command, and the keys to delete beside it. It returns the commands to send at once.
PLACES: dict[str, Callable[[Words, Words], list[Words]]] = {
    "alone": lambda words, keys: [words],
    "first in MULTI": lambda words, keys: multi(words, ("del", *keys), PUBLISH),
    "last in MULTI": lambda words, keys: multi(("del", "victim"), PUBLISH, words),
    "first call": script("", "call", LUA_DELETE + LUA_PUBLISH),
    "last call": lambda words, keys: script(LUA_DELETE, "call", "")(words, ("victim",)),
    "call after a message": script(LUA_PUBLISH, "call", ""),
    "first pcall": script("", "pcall", LUA_DELETE),
    "last pcall": lambda words, keys: script(LUA_DELETE, "pcall", "")(words, ("victim",)),
    "pcall before a message": script("", "pcall", LUA_PUBLISH),
    "pcall in MULTI": lambda words, keys: multi(
        *script("", "pcall", "")(words, ()), ("del", *keys)
    ),
    "pipeline": pipeline,
    "pipeline of MULTIs": lambda words, keys: multi(words) + multi(("del", "absent", *keys)),
}

# Here a script catches the error of a full store and then writes, as it can in Redis.
GO_ON_WHEN_FULL = ("first pcall", "pcall before a message")

# ---------------------------------------------------------------- keys

# Above work-limit in number, and with the padding above reply-limit in size.
COUNT = 150
PADDING = b"p" * 500
NAMES = [b"m%d" % i for i in range(COUNT)]
MEMBERS = NAMES + [b"n%d" % i + PADDING for i in range(COUNT)]
DOCUMENT = b"[" + b'{"n":1,"s":"%b","a":[true]},' % PADDING * COUNT + b"0]"
FILL: dict[str, list[Words]] = {
    "victim": [("set", "victim", 1)],
    "string": [("set", "string", PADDING * COUNT)],
    "zeros": [("setbit", "zeros", 1_000_000, 0)],
    "pages": [("bitop", "not", "pages", "zeros")],
    "text": [("set", "text", "ab" * 100)],
    "json": [("json.set", "json", "$", DOCUMENT)],
    "hll": [("pfadd", "hll", *MEMBERS)],
    "hash": [("hset", "hash", *(word for name in MEMBERS for word in (name, PADDING)))],
    "list": [("rpush", "list", *MEMBERS)],
    "set": [("sadd", "set", *MEMBERS)],
    "wide": [("sadd", "wide", *MEMBERS)],
    "zset": [("zadd", "zset", *(word for name in MEMBERS for word in (1, name)))],
    "geo": [("geoadd", "geo", *(w for i, m in enumerate(MEMBERS) for w in (1, 2 + i / 128, m)))],
    "stream": [
        *(("xadd", "stream", f"1-{i + 1}", "f", PADDING) for i in range(2 * COUNT)),
        ("xgroup", "create", "stream", "g", 0),
        ("xreadgroup", "group", "g", "c", "count", COUNT, "streams", "stream", ">"),
    ],
    **{f"k{i}": [("set", f"k{i}", PADDING)] for i in range(COUNT)},
}
READER = "return redis.call('zrange', KEYS[1], 0, -1)"
LIBRARY = (
    "#!lua name=one\nredis.register_function{function_name='f', flags={'no-writes'}, "
    f"callback=function(KEYS) {READER} end}}"
)


class Server:
    """Database 1 has all keys once more, to restore database 0."""

    def __init__(self, connection: Resp) -> None:
        self.connection = connection
        self.fill()

    def fill(self) -> None:
        fills = [words for commands in FILL.values() for words in commands]
        loads = [("script", "load", READER), ("function", "load", "replace", LIBRARY)]
        # A server without JSON gets a string, so that both have the same keys.
        fills.append(("setnx", "json", DOCUMENT))
        flushes = [("flushall",), ("function", "flush")]
        ask(self.connection, [*flushes, ("select", 1), *fills, ("select", 0), *loads])
        self.restore(tuple(FILL))

    def restore(self, keys: Words) -> None:
        copies = [("copy", key, key, "db", 0) for key in keys if key in FILL]
        answers = ask(self.connection, multi(("del", *keys), ("select", 1), *copies, ("select", 0)))
        assert answers[-1].startswith(b"*"), answers[-1]


# ---------------------------------------------------------------- commands


class Command(NamedTuple):
    name: str
    words: Words
    fill: tuple[Words, ...] = ()  # makes its keys, unless FILL has them


# Correct servers give other words for these: they draw, round, or show times or their encoding.
VARYING = re.compile(
    r"[hsz]randm|hrandf|random|geo(dist|pos|radius|search )|dump|function dump|memory|object|pf|"
    r"x(add|info|pending)|zincrby|h?incrbyfloat|cl\.throttle|function (list|stats)"
)
# These may return a part, and the client asks for the rest.
WALKS = re.compile(r"[hsz]?scan |xautoclaim|xreadgroup")
# Redis 7.0 has these, but without slots, without the newer fields, or not in scripts.
NEWER = re.compile(r"cluster|xinfo|b[lrz].*(pop|move)|keys of a pop")
ALL_KEYS = re.compile(r"flush|swapdb|move|function|script")
# These change the connection, and no key.
OF_CONNECTION = re.compile(r"[ps]?(un)?subscribe|watch|p?sync|replconf")
# These exceed a limit with the default settings too. Other lines have their commands.
TOO_LARGE_LINES = ["sort_ro @list alpha <get,k*>", "xread streams <@stream> <0>"]
FURTHER_LINES = [
    "xreadgroup group g c streams @stream >",
    "xreadgroup group g c noack streams @stream >",
    "xread streams @stream 0",
    "set @string v get",
    "getset @string v",
    "zrangebyscore @zset -inf inf limit 0 299",
    "lcs @string @victim len",
    "xread count 5 streams @stream 0",
    "xreadgroup group g c count 5 streams @stream >",
    "xrange @stream - + count 5",
    "xpending @stream g - + 5",
    "zrange @zset 0 4",
    "zrangebyscore @zset -inf inf limit 0 5",
    "hscan @hash 0",
    "scan 0",
]
SMALL_WORDS = {
    "BIG": b"v" * 70_000,
    "KEY": b"k" * 5000,
    "SLOW": "*",
    "SET": "*",
    "COUNT": COUNT,
    "SCRIPT": READER,
    "MATCHER": "return redis.call('sscan', KEYS[1], 0, 'match', 'm0', 'count', 900)[2]",
    "LONG_SCRIPT": "local a = 0 for i = 1, 50000 do a = a + 1 end return a",
    "LIBRARY": LIBRARY,
    "99000": 900,
    "-99000": -900,
    "9000": 900,
    "9999": 299,
    "8000000": 800_000,
    "1e4000": "1e40",
}


def rows_of_data() -> set[str]:
    table = (ROOT / "proto/redis/table.h").read_text().replace("\\\n", "")
    rows = re.findall(r'X\("([^"]+)", -?\d+, "[^"]+",[^,]+,\s+GRANTS,', table)
    assert len(rows) > 200
    return {row for row in rows if not OF_CONNECTION.match(row)}


def expand(line: str, words: dict[str, object]) -> Words:
    """line: in the notation of redis_cases."""
    if re.match("b[lrz].*pop", line):
        line = line.replace("<k#>", "<none#>")
    found: list = []
    for text in line.lstrip("!").replace("@", "").split():
        if text[0] == "<":
            each = text[1:-1].split(",")
            found += [words.get(t, t.replace("#", str(i))) for i in range(COUNT) for t in each]
        else:
            found.append(words.get(text, text))
    return tuple(found)


def commands_of_table(server: Resp) -> list[Command]:
    rows = rows_of_data()
    small = ask(server, multi(("rpush", "small", *NAMES), ("dump", "small"), ("del", "small")))
    words = {
        **SMALL_WORDS,
        "SHA": decode(server.call("script", "load", READER)),
        "PAYLOAD": decode(small[-1])[1],
        "LIBRARIES": decode(server.call("function", "dump")),
    }
    commands, covered = [], set()
    for line in filter(lambda line: line not in TOO_LARGE_LINES, redis_cases.CASES + FURTHER_LINES):
        first = line.lstrip("!").split()[:2]
        row = rows & {first[0], "|".join(first)}
        covered |= row
        commands += [Command(line, expand(line, words))] * len(row)
    assert covered == rows, "these rows have no line in redis_cases"
    return commands


def exceeding(name: str, *words: bytes | str | int, fill: tuple[Words, ...] = ()) -> Command:
    return Command(name, words, fill)


def lua(name: str, text: str, *arguments: bytes | int) -> Command:
    """A script that deletes its key, and then meets a limit."""
    return exceeding(name, "eval", f"redis.call('del', KEYS[1]) {text}", 1, "list", *arguments)


def fixed_limits() -> Iterator[Command]:
    """Each is named after the limit that it exceeds."""
    pattern = b"*" * 1025
    yield exceeding("key", "rename", "list", b"k" * 32777)
    yield exceeding("pattern", "keys", b"m" + pattern)
    yield exceeding("pattern", "hscan", "hash", 0, "match", pattern + b"m0", "count", 900)
    yield exceeding("pattern", "pubsub", "channels", b"m" + pattern)
    yield exceeding("names", "command", "info", *["none"] * 1025)
    yield exceeding("names", "config", "get", *["none"] * 1025)
    yield exceeding("consumer", "xreadgroup", "group", "g", b"c" * 1025, "streams", "stream", ">")
    yield exceeding("consumer", "xgroup", "create", "stream", b"g" * 1025, 0)
    yield exceeding("sort", "sort_ro", "list", "alpha", "limit", 0, 1, *["get", "#"] * 65)
    yield exceeding("channel", "publish", b"c" * 65537, "m")
    yield exceeding("limiter", "cl.throttle", "new", 1, 1_000_000_001, 1)
    yield exceeding("limiter", "cl.throttle", "new", 1, 1, 32 * 86400)
    yield exceeding("keys of a pop", "blpop", *(f"none{i}" for i in range(10000)), "list", 1)
    strings = ("set", "a", b"abc" * 1500), ("set", "b", b"cab" * 1500)
    yield exceeding("lcs", "lcs", "a", "b", "idx", fill=strings)
    yield exceeding("json path", "json.get", "json", "$" + ".a" * 132_000)
    yield exceeding("json path", "json.get", "json", "$[?" + "(" * 40 + "@.n" + ")" * 40 + "]")
    nested = (("json.set", "a", "$", "[" * 100 + "]" * 100),)
    yield exceeding("json matches", "json.type", "a", "$..*..*..*..*", fill=nested)
    yield lua("script depth", "local t = {} for i = 1, 200 do t = {t} end return t")
    yield lua("script source", "--" + "c" * MIB)


def large_limits() -> Iterator[Command]:
    """The same for limits whose default size takes time."""
    def filled(command: str, key: str, mib: int, *before: int) -> tuple[Words, ...]:
        names = [b"%d" % i + b"v" * 1000 for i in range(1000 * mib)]
        return tuple(
            (command, key, *(word for name in names[at : at + 1000] for word in (*before, name)))
            for at in range(0, len(names), 1000)
        )

    value = b"v" * (8 * MIB + 1)
    yield exceeding("value", "set", "string", value)
    yield exceeding("value", "rpush", "list", value)
    yield exceeding("value", "xadd", "stream", "9-9", "f", value)
    yield exceeding("value", "publish", CHANNEL, value)
    yield exceeding("member", "sadd", "set", value)
    yield exceeding("field and value", "hset", "hash", b"f" * MIB, value[1:])
    yield exceeding("hsetex", "hsetex", "hash", "ex", 1000, "fields", 1, "f", value[1:])
    yield exceeding("request", "mset", "a", value[9:], "b", value[9:], "string", value[9:])
    yield exceeding("request", "del", "list", *["none"] * (1 << 20))
    yield exceeding("edited string", "setrange", "string", 512 * MIB, "v")
    yield exceeding("reply", "get", "a", fill=(("setrange", "a", 20 * MIB, "v"),))
    yield exceeding("reply", "getdel", "a", fill=(("setrange", "a", 20 * MIB, "v"),))
    yield exceeding("reply", "lrange", "a", 0, -1, fill=filled("rpush", "a", 17))
    yield exceeding("reply", "lpop", "a", 17000, fill=filled("rpush", "a", 17))
    yield exceeding("reply", "smembers", "a", fill=filled("sadd", "a", 17))
    yield exceeding("reply", "spop", "a", 17000, fill=filled("sadd", "a", 17))
    yield exceeding("reply", "zrange", "a", 0, -1, fill=filled("zadd", "a", 17, 1))
    field = (("hset", "a", "f", value[:MIB]),)
    yield exceeding("whole reply", "hmget", "a", *["f"] * 130, fill=field)
    yield exceeding("memory", "sunionstore", "b", "a", "set", fill=filled("sadd", "a", 70))
    numbers = tuple(("sadd", "a", *range(at, at + 50_000)) for at in range(0, 400_000, 50_000))
    yield exceeding("memory", "sort", "a", "store", "b", fill=numbers)
    many = tuple(
        ("mset", *(word for i in range(at, at + 20_000) for word in (f"many:{i}", 1)))
        for at in range(0, 160_000, 20_000)
    )
    yield exceeding("keys", "keys", "many:*", fill=many)
    document = (("json.set", "a", "$", b"[" + b'{"n":1},' * 100_000 + b"0]"),)
    yield exceeding("json work", "json.get", "a", *["$..none"] * 900, fill=document)
    yield exceeding("json result", "json.get", "a", "indent", " " * 200, "$", fill=document)
    yield lua("written", "for i = 1, 400 do redis.call('set', KEYS[1], ARGV[1]) end", value[:MIB])
    yield lua("script memory", "local t = {} for i = 1, 70 do t[i] = ARGV[1] .. i end", value[:MIB])


# ---------------------------------------------------------------- cases


def answer_of(server: Resp, name: str, commands: list[Words]) -> Answer:
    """Keeps neither the order of elements nor the texts of errors."""
    answers = ask(server, commands)
    assert answers[-1], f"{name}: the connection has ended"
    lines = b"".join(answers).split(b"\r\n")
    # The line after the size of a string is its content.
    pairs = zip([b""] + lines, lines)
    errors = [line for last, line in pairs if line[:1] == b"-" and last[:1] != b"$"]
    if WALKS.match(name):
        kept = []
    elif VARYING.match(name):
        kept = [line for line in lines if re.fullmatch(rb"\*\d+", line)]
    else:
        kept = sorted(line for line in lines if line not in errors)
    # XREAD refuses with a shorter answer, and its client reads on from the last id.
    may_be_refused = bool(errors) or name.startswith("xread ")
    return Answer((len(errors), hash(tuple(kept))), may_be_refused, errors or lines[:20])


class Cases:
    def __init__(self, ours: Resp, theirs: Resp) -> None:
        self.ours, self.theirs = Server(ours), Server(theirs)

    def keys_of(self, command: Command) -> list[str]:
        words = [word[:32768] if type(word) is bytes else word for word in command.words[:1000]]
        keys = decode(self.ours.connection.call("command", "getkeys", *words))
        found = [key.decode() for key in keys if len(key) < 32768] if type(keys) is list else []
        return list(dict.fromkeys(found + [fill[1] for fill in command.fill]))

    def fetched_by(self, command: Command) -> list[str]:
        """Returns the keys whose data a write returns or copies, by their flags."""
        words = [word[:32768] if type(word) is bytes else word for word in command.words[:1000]]
        keys = decode(self.ours.connection.call("command", "getkeysandflags", *words))
        return [key.decode() for key, flags in (keys if type(keys) is list else [])
                if "access" in str(flags) and "update" not in str(flags)]

    def restore(self, server: Server, command: Command, keys: list[str]) -> None:
        if ALL_KEYS.match(command.name):
            server.fill()
        else:
            server.restore(("victim", *keys))
            ask(server.connection, command.fill)

    def is_in_peer(self, command: Command, keys: list[str]) -> bool:
        answer = self.theirs.connection.call(*command.words)
        self.restore(self.theirs, command, keys)
        is_unknown = answer.startswith((b"-ERR unknown", b"-ERR syntax", b"-ERR DUMP"))
        return not is_unknown and "json" not in keys and not NEWER.match(command.name)

    def ask_peer(self, command: Command, keys: list[str], sent: list[Words], limit: str):
        """Redis has the data limit too, so its answer in a full store is right as well."""
        answers = []
        for most in (0, 1) if limit == "data-limit" else (0,):
            self.theirs.connection.call("config", "set", "maxmemory", most)
            answers.append(answer_of(self.theirs.connection, command.name, sent))
            self.theirs.connection.call("config", "set", "maxmemory", 0)
            self.restore(self.theirs, command, keys)
        return answers

    def of(self, command: Command, pairs: list[tuple[str, str]]) -> Iterator[Case]:
        """pairs: of a limit and a place."""
        keys = self.keys_of(command)
        for server in self.ours, self.theirs:
            ask(server.connection, command.fill)
        has_peer = self.is_in_peer(command, keys)
        reads = b"+readonly" in self.ours.connection.call("command", "info", command.words[0])
        present = [key for key in keys if key in FILL or command.fill][:2]
        fetched = [key for key in self.fetched_by(command) if key in present]
        for limit, place in pairs:
            if limit == "data-limit" and place in GO_ON_WHEN_FULL and not has_peer:
                continue
            # The commands of a pipeline are independent, except those that rely on a key's data.
            relied_on = present if reads else fetched * (limit in ("reply-limit", "work-limit"))
            deleted = relied_on if "pipeline" in place else ("victim", *present)
            sent = PLACES[place](command.words, deleted)
            yield Case(
                f"{command.name} ({command.words[0]})",
                limit,
                place,
                functools.partial(answer_of, self.ours.connection, command.name, sent),
                functools.partial(self.restore, self.ours, command, keys),
                functools.partial(self.ask_peer, command, keys, sent, limit) if has_peer else None,
                (command.name, place, limit == "data-limit", *deleted)
                if limit in LOWERED else None,
            )
        for server in (self.ours, self.theirs) if command.fill else ():
            server.fill()

    def refused_when_full(self, full: Callable[[], contextlib.AbstractContextManager]) -> set[str]:
        """Returns the commands that a full Redis runs, and a full kvd does not."""
        refused = set()
        for command in commands_of_table(self.ours.connection):
            keys = self.keys_of(command)
            for server in self.ours, self.theirs:
                ask(server.connection, command.fill)
            if not self.is_in_peer(command, keys):
                continue
            _, theirs = self.ask_peer(command, keys, [command.words], "data-limit")
            with full():
                ours = answer_of(self.ours.connection, command.name, [command.words])
            self.restore(self.ours, command, keys)
            if "OOM" in str(ours.shown) and not theirs.has_error:
                refused.add(command.words[0])
        return refused

    def with_long_key(self, command: Command) -> Command:
        """Its last key exceeds the lowered key-limit."""
        last = self.keys_of(command)[-1:]
        words = tuple(SMALL_WORDS["KEY"] if word in last else word for word in command.words[1:])
        return Command(f"{command.name} with a long key", (command.words[0], *words))

    def lowered(self, is_drawn: Callable[[str], bool]) -> Iterator[Case]:
        for command in commands_of_table(self.ours.connection):
            pairs = [(a, b) for a in LOWERED for b in PLACES if is_drawn(command.name)]
            if others := [pair for pair in pairs if pair[0] != "key-limit"]:
                yield from self.of(command, others)
            if others := [pair for pair in pairs if pair[0] == "key-limit"]:
                yield from self.of(self.with_long_key(command), others)

    def long_multis(self) -> Iterator[Case]:
        def send(server: Server, commands: list[Words]) -> Answer:
            pieces = [commands[at : at + 5000] for at in range(0, len(commands), 5000)]
            answers = [answer_of(server.connection, "multi", piece) for piece in pieces]
            return Answer(None, any(answer.has_error for answer in answers), answers[-1].shown)

        random_values = [("set", "string", os.urandom(MIB)) for _ in range(17)]
        for limit, commands in [
            ("multi", multi(("del", "list"), *[("incr", "victim")] * 131_072)),
            ("multi", multi(("del", "list"), *random_values)),
            ("watch", [("watch", *(b"%030000d" % i for i in range(300))), ("unwatch",)]),
        ]:
            sender = functools.partial(send, self.ours, commands)
            yield Case(f"{len(commands)} commands", limit, "alone", sender, self.ours.fill)

    def fixed(self, commands: Iterator[Command]) -> Iterator[Case]:
        for command in commands:
            # No script can call the commands that take names, or unpack so many words.
            in_scripts = command.name != "names" and len(command.words) < 8000
            places = [place for place in PLACES if in_scripts or "call" not in place]
            yield from self.of(command, [(command.name, place) for place in places])
