"""Random commands for the test that compares kvd with redis. A type of values adds its function
to ALL. Each function gives the words of one command. Keys are few, so that commands meet."""

import random
import time
from collections.abc import Callable

Words = list[bytes | str | int]
TOMORROW_S = int(time.time()) + 86400


def key(r: random.Random, kind: str = "string") -> str:
    return f"{kind}:{r.randrange(4)}"


def word(r: random.Random) -> str:
    return r.choice(["a", "bb", "", "x y", "0", "-3", "007", "1.5", "long-" * 30, "\r\n", "\u00e9"])


def index(r: random.Random) -> str:
    return str(r.choice([0, 1, 2, 5, -1, -2, -100, 100, r.randint(-8, 8), "x"]))


def strings(r: random.Random) -> Words:
    k, v = key(r), word(r)
    return r.choice([
        lambda: ["SET", k, v],
        lambda: ["set", k, v, *r.sample(["NX", "XX", "GET", "KEEPTTL", "px", 100000, "EX"], 2)],
        lambda: ["SET", k, v, r.choice(["EX", "px"]), r.choice([0, -1, 100000, "x", 2**63 - 1])],
        lambda: ["GET", k],
        lambda: ["GETSET", k, v],
        lambda: ["GETDEL", k],
        lambda: ["GETEX", k, *r.choice([[], ["PERSIST"], ["EX", 100000], ["px", 200000], ["x"]])],
        lambda: ["SETNX", k, v],
        lambda: [r.choice(["SETEX", "PSETEX"]), k, r.choice([100000, 0, -5, "x"]), v],
        lambda: ["APPEND", k, v],
        lambda: ["STRLEN", k],
        # An end before the first byte: nothing in kvd, the first byte in redis.
        lambda: [r.choice(["GETRANGE", "SUBSTR"]), k, index(r), r.choice([0, 1, 5, 100, -1, "x"])],
        lambda: ["SETRANGE", k, r.choice([0, 1, 5, 20, -1, "x"]), v],
        lambda: ["MGET", k, key(r), "none", k],
        lambda: [r.choice(["MSET", "MSETNX"]), k, v, *r.choice([[], [key(r), word(r)], ["odd"]])],
    ])()


def numbers(r: random.Random) -> Words:
    k = key(r)
    return r.choice([
        lambda: ["SET", k, r.choice([0, 7, -12, 2**63 - 1])],
        lambda: [r.choice(["INCR", "DECR"]), k],
        lambda: [r.choice(["INCRBY", "DECRBY"]), k,
                 r.choice([1, -7, 0, 2**62, -2**63, "x", "1.5", ""])],
        lambda: ["GET", k],
    ])()


def keys(r: random.Random) -> Words:
    a, b = key(r), key(r)
    return r.choice([
        lambda: [r.choice(["DEL", "UNLINK"]), a, b, *r.sample([a, b, "none"], r.randint(0, 2))],
        lambda: [r.choice(["EXISTS", "TOUCH"]), a, b, a],
        lambda: ["TYPE", a],
        lambda: ["RENAME", a, r.choice([a, b])],
        lambda: ["RENAMENX", a, r.choice([a, b])],
        lambda: ["PERSIST", a],
        lambda: ["TTL", a],
        lambda: [r.choice(["EXPIRE", "PEXPIRE"]), a,
                 r.choice([100000, 100000, 0, -1, "x", 2**63 - 1])],
        lambda: ["EXPIRE", a, r.randint(1000, 10**8),
                 *r.sample(["NX", "XX", "gt", "LT", "x"], r.choice([1, 1, 1, 2]))],
        lambda: [r.choice(["EXPIREAT", "PEXPIREAT"]), a, r.choice([0, -1, 1000, "x"])],
        lambda: ["MOVE", a, r.choice([0, 1, 15, 16, "x"])],
        lambda: ["DBSIZE"],
        lambda: ["OBJECT", r.choice(["FREQ", "NOSUCH"]), a],
        lambda: [r.choice(["FLUSHDB", "FLUSHALL"]), *r.choice([[], ["ASYNC"], ["x"]])],
    ])()


def times(r: random.Random) -> Words:
    """Points in time, in keys of their own: so the answers do not depend on the clock."""
    k = key(r, "timed")
    s = r.choice([1, TOMORROW_S + r.randrange(10**7)])
    at: Words = r.choice([["EXAT", s], ["pxat", 1000 * s + 7]])
    return r.choice([
        lambda: ["SET", k, word(r), *r.choice([[], ["EXAT", 0], ["EXAT", TOMORROW_S + s % 999]])],
        lambda: ["GETEX", k, *at],
        lambda: ["EXPIREAT", k, s, *r.sample(["NX", "XX", "GT", "LT"], r.randint(0, 1))],
        lambda: [r.choice(["EXPIRETIME", "PEXPIRETIME", "GET"]), k],
        lambda: ["COPY", k, key(r, "timed"),
                 *r.choice([[], ["REPLACE"], ["DB", 1], ["DB", 16], ["DB"], ["x"]])],
    ])()


def decimals(r: random.Random) -> Words:
    """Binary fractions, which redis does not round."""
    k = key(r, "decimal")
    delta = r.choice(["1", "-0.25", "2.5e2", ".5", "+3"])
    return r.choice([
        lambda: ["SET", k, r.choice(["x", "", " 1", "7", "1e3"])],
        lambda: ["INCRBYFLOAT", k, r.choice([delta, delta, "x", "nan"])],
        lambda: ["HSET", "decimals", k, r.choice(["x", "1.50"])],
        lambda: ["HINCRBYFLOAT", "decimals", k, r.choice([delta, delta, "x"])],
    ])()


def mistakes(r: random.Random) -> Words:
    return r.choice([
        lambda: ["NOSUCH", *[word(r) for _ in range(r.randint(0, 3))]],
        lambda: ["GET"],
        # Redis ignores the rest of a name after a zero if its random hash meets that command.
        lambda: [r.choice(["client|id", "none\0", "none\0\0\0"])],
        lambda: ["GET", "a", "b"],
        lambda: ["SET", "string:1", "v", "nonsense"],
        lambda: ["CLIENT", "nonsense"],
        lambda: ["PING", "a", "b"],
    ])()


def connection(r: random.Random) -> Words:
    return r.choice([
        lambda: ["PING"],
        lambda: ["PING", word(r)],
        lambda: ["ECHO", word(r)],
        lambda: ["SELECT", r.choice([0, 0, 0, 1, 15, 16, -1, "x"])],
        lambda: ["CLIENT", "SETNAME", r.choice(["me", "a b", ""])],
        lambda: ["CLIENT", "GETNAME"],
        lambda: ["CLIENT", "NO-EVICT", r.choice(["on", "off", "x"])],
        lambda: ["CONFIG", "SET", *r.choice([["nosuch", 1], ["hz"], ["hz", "x"], ["hz"]])],
        lambda: ["CONFIG", "GET", r.choice(["maxmemory-policy", "data*s", "nosuch"])],
        lambda: ["COMMAND", "GETKEYS",
                 *r.choice([["MSET", "a", 1, "b", 2], ["GET", "a"], ["x", "y"]])],
        lambda: ["WAIT", r.choice([0, "x"]), r.choice([0, "x", -1])],
        lambda: ["SLOWLOG", r.choice(["RESET", "NOSUCH"])],
    ])()


ALL: list[Callable[[random.Random], Words]] = [
    strings, strings, numbers, keys, keys, times, decimals, connection, mistakes]
