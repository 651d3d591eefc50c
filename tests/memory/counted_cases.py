"""The cases of "counted memory is real memory", for any size and shape of the data.

They are those of redis_cases and kvd_cases, which have one or more for each row of the tables of
commands, and the forms below. A size n is the number of elements of each key, and the length of
each list in a request."""

import dataclasses
import functools
import hashlib
import random
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Any

import rdb
import redis_cases
from kvcluster import MIB, ROOT, kv

sys.path.append(str(ROOT / "tests/integration/cluster"))
from work import kvd_cases  # noqa: E402

# "r" and a command of Redis, or "k" and a packed Request.
Request = tuple[str, bytes]

# Forms that look at much, and answer or store little. The notation is that of redis_cases. Also,
# v# is a value, e# is every second m#, and @named stands for a key with each name m#.
REDIS = """
bitop not new @pages
blpop @list 1
brpop @list 1
eval EACH 1 @set
eval READS 1 @hash
function delete one
geosearchstore new @geo frommember m0 byradius 900 km asc count 1
hdel @hash <e#>
hincrby @hash new 1
hincrbyfloat @hash new 1.5
hset @hash <e#,v#>
hset @hash <m#,v#>
hsetex @hash ex 1000 fields COUNT <m#,v#>
incrbyfloat new 1.5
linsert @list before m1 BIG
lrem @list -1 none
lset @list -1 BIG
mset <k#,v#>
msetex COUNT <k#,v#> ex 1000
sadd @set <m#>
sdiffstore new @set @set
sinterstore new @set @half
sort @list alpha limit 0 1 store new
sort @list by * alpha limit 0 1 store new @named
sort @list by nosort get * limit 0 1 store new @named
sort @list by nosort get * get * store new @named
sort @set alpha limit 0 1 store new
sort @zset alpha limit 0 1 store new
sort @zset by nosort limit 0 1 store new
sunionstore new @set @set @set @set
xgroup setid @stream g 0
xreadgroup group unread c streams @stream >
zadd @zset <1,m#>
zdiffstore new 2 @zset @zset
zinterstore new 2 @zset @half
zrangestore new @zset -inf inf byscore limit 99000 1
zrangestore new @zset - + bylex
zunionstore new 4 @set @set @set @set
zunionstore new 4 @zset @zset @zset @zset
""".strip().splitlines()

SOME = {"start": b"k", "special": "PREFIX"}
WRITE = {"put": {"key": b"new"}}
KVD: list[kvd_cases.Case] = [
    ("delete", {"ranges": [SOME]}),
    *((name, {"key": b"new"}) for name in ("counter_add", "counter_set")),
    ("decimal_add", {"key": b"new", "delta": b"1.5"}),
    ("hash_add", {"key": b"hash", "field": b"new"}),
    ("list_insert", {"key": b"list", "pivot": b"m1", "element": kvd_cases.BIG}),
    ("stream_read", {"keys": [b"stream"], "positions": [{"id": {}}]}),
    ("config_set", {"name": "history-bytes", "value": 0}),
    ("lease_grant", {"ttl_ms": 1000000}),
    ("library_delete", {"name": b"one"}),
    ("copy", {"key": b"hash", "to": b"new"}),
    ("copy", {"key": b"list", "to": b"new"}),
    ("copy", {"key": b"stream", "to": b"new"}),
    ("txn", {"then": [{"range": {"range": SOME, "order_by": "ORDER_VALUE", "limit": 1}}, WRITE]}),
    ("txn", {"then": [{"range": {"range": SOME, "keys_only": True}}, WRITE]}),
    ("range", {"range": SOME, "order_by": "ORDER_MOD", "descending": True, "keys_only": True}),
    ("range", {"range": SOME, "order_by": "ORDER_VALUE", "limit": 1000}),
    ("txn", {"compares": [{"range": SOME, "exists": True}], "then": [WRITE]}),
]

# The commands that make each key. Their lists are sent in parts.
FILL = {
    "string": ["set string BIG"],
    "zeros": ["setbit zeros BITS 0"],
    "pages": ["setbit pages BITS 0", "bitop not pages pages"],
    "text": ["set text " + "ab" * 500],
    "json": ["json.set json $ DOCUMENT"],
    "hll": ["pfadd hll <#>"],
    "hash": ["hset hash <m#,v#>"],
    "list": ["rpush list <m#>"],
    "set": ["sadd set <m#>"],
    "half": ["sadd half <m#,n#>"],
    "wide": ["sadd wide KEY"],
    "zset": ["zadd zset <#,m#>"],
    "geo": ["geoadd geo <1.#,2.#,m#>"],
    "stream": ["eval ENTRIES 1 stream <#,v#>", "xgroup create stream unread 0",
               "xgroup create stream g 0"],
    "keys": ["mset <k#,v#>"],
    "named": ["mset <m#,v#>"],
    "leased": [],
}
FILL_LENGTH = 2000
SCRIPTS = {
    "SCRIPT": kvd_cases.READER,
    "MATCHER": b"return redis.call('sscan', KEYS[1], 0, 'match', ARGV[1])",
    "EACH": b"while redis.call('spop', KEYS[1]) do end",
    "READS": b"for i = 1, 4 do redis.call('hkeys', KEYS[1]) end return redis.call('incr', 'new')",
    "ENTRIES": b"for i = 1, #ARGV, 2 do "
               b"redis.call('xadd', KEYS[1], '1-' .. ARGV[i] + 1, 'f', ARGV[i + 1]) end",
}
FUNCTION = (b"#!lua name=one\nredis.register_function{function_name='f', flags={'no-writes'}, "
            b"callback=function(KEYS) %b end}" % kvd_cases.READER)
WORDS = {
    **SCRIPTS,
    **{name: getattr(kvd_cases, name) for name in ("KEY", "SLOW", "LONG_SCRIPT", "LIBRARY")},
    "SHA": hashlib.sha1(kvd_cases.READER).hexdigest().encode(),
}
# In the cases, these numbers stand for "all elements".
ALL = (9000, 99000)
LEASE_ID = 7
NOISE = random.Random(1).randbytes(4 * MIB)


@dataclasses.dataclass(frozen=True)
class Shape:
    """How many random bytes follow the number in a name, and in a value."""

    name_bytes: int
    value_bytes: int

    def word(self, text: bytes) -> bytes:
        if not (numbered := re.fullmatch(rb"([kmnv])(\d+)", text)):
            return text
        return next(self.words(numbered[1].decode() + "#", [int(numbered[2])]))

    def words(self, pattern: str, numbers: Iterable[int]) -> Iterator[bytes]:
        if pattern == "e#":
            pattern, numbers = "m#", (2 * number for number in numbers)
        form = pattern.replace("#", "%d").encode()
        size = self.value_bytes if pattern == "v#" else self.name_bytes
        if not re.fullmatch("[kmnv]#", pattern):
            size = 0
        for number in numbers:
            at = number * 70001 % (len(NOISE) - size)
            yield form % number + NOISE[at:at + size]

    def most(self) -> int:
        """Returns a size of which a node of 512 MiB holds one key."""
        return min(1 << 20, 256 * MIB // (self.name_bytes + self.value_bytes + 50))


# A record of up to 320 bytes can be packed.
SHAPES = {"short": Shape(0, 0), "names": Shape(280, 0), "values": Shape(0, 280),
          "large": Shape(500, 500)}


def bulk(word: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(word), word)


def redis_word(text: str, n: int, shape: Shape) -> bytes:
    if text == "BIG":
        return (NOISE * (1 + 16 * n // len(NOISE)))[:16 * n]
    if text == "DOCUMENT":
        return b"[" + b'{"n":1,"s":"","a":[true]},' * (n // 4) + b"0]"
    if text == "BITS":
        return b"%d" % (256 * n)
    if text.lstrip("-") in map(str, ALL):
        return b"%d" % (-n if text[0] == "-" else n)
    return WORDS.get(text) or shape.word(text.lstrip("@").encode())


def redis_command(line: str, n: int, shape: Shape, numbers: range, **given: bytes) -> Request:
    """The lists of the line get the numbers."""
    words: list[bytes] = []
    for text in line.removesuffix(" @named").split():
        if text[0] == "<":
            columns = [shape.words(one, numbers) if "#" in one
                       else [redis_word(one, n, shape)] * len(numbers)
                       for one in text[1:-1].split(",")]
            words += [word for row in zip(*columns) for word in row]
        else:
            words.append(given.get(text) or (b"%d" % len(numbers) if text == "COUNT"
                                             else redis_word(text, n, shape)))
    return "r", b"*%d\r\n" % len(words) + b"".join(map(bulk, words))


def kvd_request(**fields: Any) -> Request:
    return "k", kv.Request(id=1, deadline_ms=60000, **fields).SerializeToString()


def fill(keys: Iterable[str], n: int, shape: Shape) -> Iterator[Request]:
    """Yields the requests that make the keys, and load the scripts."""
    parts = [range(first, min(first + FILL_LENGTH, n)) for first in range(0, n, FILL_LENGTH)]
    yield redis_command("script load SCRIPT", n, shape, range(0))
    yield redis_command("function load F", n, shape, range(0), F=FUNCTION)
    for key in keys:
        for line in FILL[key]:
            for numbers in parts if "<" in line else parts[:1]:
                yield redis_command(line, n, shape, numbers)
        if key == "stream":
            line = f"xreadgroup group g c count {FILL_LENGTH} streams stream >"
            yield from [redis_command(line, n, shape, range(0))] * len(parts)
        if key == "leased":
            yield kvd_request(lease_grant={"lease_id": LEASE_ID, "ttl_ms": 1000000})
            for numbers in parts:
                pairs = zip(shape.words("n#", numbers), shape.words("v#", numbers))
                yield kvd_request(txn={"then": [
                    {"put": {"key": name, "value": value, "lease_id": LEASE_ID}}
                    for name, value in pairs]})


@dataclasses.dataclass(frozen=True)
class RedisCase:
    line: str

    def __str__(self) -> str:
        return self.line

    def keys(self) -> list[str]:
        has_keys = re.search(r"<k#|^(flush|swapdb|keys|scan|randomkey)", self.line)
        named = {*re.findall(r"@([a-z]+)", self.line), *["keys"] * bool(has_keys)}
        return sorted(named & set(FILL))

    def request(self, n: int, shape: Shape) -> Request:
        # A list that repeats a key has the work of all its elements for each word.
        length = 4 if re.search(r"<[^#>]*@[^#>]*>|<@json", self.line) else n
        given = {"PAYLOAD": payload(n, shape)} if "PAYLOAD" in self.line else {}
        return redis_command(self.line, n, shape, range(length), **given)


@functools.lru_cache(maxsize=2)
def payload(n: int, shape: Shape) -> bytes:
    """Returns what DUMP gives of a set. Its checksum is slow, so it has at most 16 MiB."""
    n = min(n, 16 * MIB // (shape.name_bytes + 10))
    members = b"".join(map(rdb.string, shape.words("m#", range(n))))
    return rdb.payload(b"\2" + rdb.length(n) + members)


@functools.lru_cache(maxsize=2)
def kvd_of_length(length: int) -> list[kvd_cases.Case]:
    entries = [{"id": {"ms": 1, "sequence": i + 1}, "pairs": [b"f", b"v%d" % i]}
               for i in range(length)]
    content = {"last_id": {"ms": 2}, "entries_added": length, "entries": entries}
    load = {"key": b"new", "content": content, "replace": True}
    return [*kvd_cases.kvd(length), *KVD, ("stream_load", load)]


@dataclasses.dataclass(frozen=True)
class KvdCase:
    number: int
    # A longer list of messages is refused before it is decoded.
    LENGTH_MAX = 400000

    def __str__(self) -> str:
        name, fields = SHORTEST[self.number]
        return f"{name}({','.join(fields)})"

    def keys(self) -> list[str]:
        name, fields = SHORTEST[self.number]
        has_keys = name == "database_swap" or re.search(r"b'k\d*'", str(fields))
        named = {*re.findall(r"b'([a-z]+)'", str(fields)), *["keys"] * bool(has_keys)}
        if name in ("lease_revoke", "lease_info", "lease_keep_alive"):
            named.add("leased")
        return sorted(named & set(FILL))

    def request(self, n: int, shape: Shape) -> Request:
        def scaled(value: Any) -> Any:
            if isinstance(value, dict):
                return {name: scaled(each) for name, each in value.items()}
            if isinstance(value, list):
                # As for Redis. The last operation of a transaction makes it a write.
                if len(value) > 5 and value[0] == value[1] and value[0] in REPEATED:
                    value = value[:4] + value[-1:]
                return [scaled(each) for each in value]
            if value is kvd_cases.BIG:
                return redis_word("BIG", n, shape)
            return shape.word(value) if isinstance(value, bytes) else n if value in ALL else value

        name, fields = SHORTEST[self.number]
        if fields != LONGER[self.number][1]:
            fields = kvd_of_length(min(n, self.LENGTH_MAX))[self.number][1]
        return kvd_request(**{name: scaled(fields)})


SHORTEST, LONGER = kvd_of_length(4), kvd_of_length(8)
REPEATED = [*(key.encode() for key in FILL), b"$..*",
            {"zset_range": {"key": b"zset", "span": {"ranks": {"last": -1}}}}]
Case = RedisCase | KvdCase
CASES: list[Case] = [
    *(RedisCase(line) for line in dict.fromkeys(redis_cases.CASES + REDIS) if line[0] != "!"),
    *map(KvdCase, range(len(SHORTEST))),
]
