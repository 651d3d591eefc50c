"""Keys of every type and encoding in a redis, and what a server holds, to be compared."""

import io
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kvcluster import HOST, wait_until
from ports import free_ports
from resp import Resp, Value, decode, encode

LATER_S = int(time.time()) + 100_000
NUMBERS = (
    0,
    127,
    128,
    -1,
    -4096,
    4095,
    4096,
    -32768,
    32768,
    2**23,
    -(2**31),
    2**31,
    -(2**63),
    2**63 - 1,
)
LIBRARY = "#!lua name=moved\nredis.register_function('moved', function() return 7 end)"


@contextmanager
def redis_on_port(
    folder: Path, *options: str, file: str = "", program: str | Path = "redis-server"
) -> Iterator[int]:
    """In the options {port} stands for the port. `file` names a configuration file."""
    (port,) = free_ports(1)
    words = [
        *([file] if file else []),
        "--port",
        "{port}",
        "--bind",
        HOST,
        "--save",
        "",
        "--enable-debug-command",
        "local",
        *options,
    ]
    process = subprocess.Popen(
        [program, *(word.format(port=port) for word in words)],
        cwd=folder,
        stdout=subprocess.DEVNULL,
        stdin=subprocess.DEVNULL,
    )
    try:
        wait_until(lambda: process.poll() is None and listens(port), "redis-server listens")
        yield port
    finally:
        process.kill()
        process.wait()


def listens(port: int) -> bool:
    try:
        with Resp((HOST, port)):
            return True
    except ConnectionRefusedError:
        return False


def parse(answer: io.BytesIO) -> Value:
    """As resp.decode(), which is too slow for answers of thousands of elements."""
    line = answer.readline()
    size = int(line[1:]) if line[:1] in b"*$" else -1
    if size < 0:
        return decode(line)
    return [parse(answer) for _ in range(size)] if line[:1] == b"*" else answer.read(size + 2)[:-2]


def run(server: Resp, commands: list[tuple]) -> list:
    """Sends a pipeline, in which no command may fail."""
    answers = []
    for first in range(0, len(commands), 500):
        part = commands[first : first + 500]
        server.send(b"".join(encode(*command) for command in part))
        answers += [server.read() for _ in part]
    errors = [(a, c[:2]) for c, a in zip(commands, answers) if a.startswith(b"-")]
    assert not errors, errors
    return [parse(io.BytesIO(answer)) for answer in answers]


def stream(key: str, n: int) -> list[tuple]:
    """With deleted entries, changing fields, two groups, and pending entries of two consumers."""
    return [
        *(
            (
                "XADD",
                key,
                f"{1 + i // 3 * 70_000}-{i % 3 + 1}",
                "n",
                i,
                *(("more", "x" * i) if i % 50 == 7 else ()),
            )
            for i in range(n)
        ),
        ("XGROUP", "CREATE", key, "workers", 0),
        ("XGROUP", "CREATE", key, "idle", "$"),
        ("XREADGROUP", "GROUP", "workers", "zed", "COUNT", 2, "STREAMS", key, ">"),
        ("XREADGROUP", "GROUP", "workers", "abe", "COUNT", n - 4, "STREAMS", key, ">"),
        ("XREADGROUP", "GROUP", "workers", "zed", "COUNT", 1, "STREAMS", key, ">"),
        ("XGROUP", "CREATECONSUMER", key, "idle", "nobody"),
        ("XDEL", key, "1-2"),
    ]


def has_field_expiry(server: Resp) -> bool:
    return b"wrong number" in server.call("HEXPIREAT")


def fill(server: Resp, large: int) -> None:
    """A large collection has so many elements."""
    names = [f"name{i}" for i in range(large)]
    commands = [
        *(("SET", f"number {n}", n) for n in NUMBERS),
        ("SET", "empty", ""),
        ("SET", b"\0\xff\r\n", bytes(range(256))),
        ("SET", "lzf", "abc" * 9000 + "d"),
        ("SET", "expiring", 1, "EXAT", LATER_S),
        ("PFADD", "hll", "a", "b"),
        ("RPUSH", "list", "", *NUMBERS, "x" * 63, "x" * 64, "x" * 4095, "x" * 4096),
        # The sizes at which a listpack's way back takes another byte.
        ("RPUSH", "edges", *("y" * n for n in (125, 126, 16377, 16378, 16379))),
        ("DEBUG", "QUICKLIST-PACKED-THRESHOLD", 100),
        ("RPUSH", "plain nodes", "a", "b" * 200, "c"),
        ("DEBUG", "QUICKLIST-PACKED-THRESHOLD", "1gb"),
        ("RPUSH", "large list", *names),
        ("EXPIREAT", "large list", LATER_S),
        ("SADD", "int16", -1, 5),
        ("SADD", "int32", -1, 2**20),
        ("SADD", "int64", *NUMBERS),
        ("SADD", "set", "", "a", 1),
        ("SADD", "large set", *names),
        ("HSET", "hash", "", "", "a", 1, 2, "b"),
        ("HSET", "large hash", *names, *names),
        ("ZADD", "zset", "-inf", "a", 0.25, "b", 3, 4, "inf", ""),
        ("ZADD", "large zset", *(word for i, name in enumerate(names) for word in (i / -4, name))),
        *stream("stream", 9),
        ("EXPIREAT", "stream", LATER_S),
        *stream("large stream", large),
        *(("XADD", "stream edges", "*", "f", "y" * n) for n in (125, 126, 16377, 16378, 16379)),
        ("XADD", "empty stream", "MAXLEN", 0, "5-5", "a", 1),
    ]
    if has_field_expiry(server):
        commands += [
            ("HEXPIREAT", "hash", LATER_S, "FIELDS", 1, "a"),
            ("HEXPIREAT", "large hash", LATER_S + 1, "FIELDS", 1, "name5"),
            ("HEXPIREAT", "large hash", LATER_S + 2, "FIELDS", 1, "name9"),
        ]
    run(server, commands)


def copy_keys(source: Resp, target: Resp) -> None:
    keys = decode(source.call("KEYS", "*"))
    ends, dumps = (
        run(source, [(command, key) for key in keys]) for command in ("PEXPIRETIME", "DUMP")
    )
    run(
        target,
        [
            ("RESTORE", key, max(end, 0), dump, "ABSTTL")
            for key, end, dump in zip(keys, ends, dumps)
        ],
    )


def pairs(flat: list) -> dict:
    return dict(zip(flat[::2], flat[1::2]))


def stream_of(info: list) -> tuple:
    """Without what depends on the version or on the layout in memory."""

    def some(flat: list, names: bytes) -> list:
        return [pairs(flat)[name] for name in names.split()]

    groups = [
        (
            some(group, b"name last-delivered-id entries-read pending"),
            [some(consumer, b"name seen-time pending") for consumer in pairs(group)[b"consumers"]],
        )
        for group in pairs(info)[b"groups"]
    ]
    return (
        some(info, b"length last-generated-id max-deleted-entry-id entries-added entries"),
        groups,
    )


READERS = {
    b"string": (("GET", None), bytes),
    b"list": (("LRANGE", None, 0, -1), list),
    b"set": (("SMEMBERS", None), set),
    b"hash": (("HGETALL", None), pairs),
    b"zset": (
        ("ZRANGE", None, 0, -1, "WITHSCORES"),
        lambda flat: {k: float(v) for k, v in pairs(flat).items()},
    ),
    b"stream": (("XINFO", "STREAM", None, "FULL", "COUNT", 0), stream_of),
}


def content(server: Resp, with_fields: bool = False) -> dict:
    """Type, expiry and value of each key of the connection's database."""
    keys = decode(server.call("KEYS", "*"))
    types = run(server, [("TYPE", key) for key in keys])
    ends = run(server, [("PEXPIRETIME", key) for key in keys])
    values = run(
        server,
        [
            tuple(key if word is None else word for word in READERS[kind][0])
            for key, kind in zip(keys, types)
        ],
    )
    found = {
        key: [kind, end, READERS[kind][1](value)]
        for key, kind, end, value in zip(keys, types, ends, values)
    }
    for key, row in found.items():
        if with_fields and row[0] == b"hash":
            row += run(server, [("HPEXPIRETIME", key, "FIELDS", len(row[2]), *sorted(row[2]))])
    return found


def assert_equal(redis: Resp, kvd: Resp, databases: tuple = (0,)) -> None:
    with_fields = has_field_expiry(redis)
    for database in sorted(databases, reverse=True):
        for server in redis, kvd:
            server.call("SELECT", database)
        expected, found = content(redis, with_fields), content(kvd, with_fields)
        assert sorted(found) == sorted(expected)
        for key in expected:
            assert found[key] == expected[key], key
