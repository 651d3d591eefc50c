"""Random commands for hashes, lists, sets and sorted sets, as in redis_commands.py."""

import random
from collections.abc import Callable, Sequence

from resp import parts

Words = list[bytes | str | int]

# Keys of each type that no command changes, since it is of another one.
FIXED: dict[str, Words] = {
    "hash": ["HSET", "fixed:hash", "a", 1],
    "list": ["RPUSH", "fixed:list", "a"],
    "set": ["SADD", "fixed:set", "a"],
    "zset": ["ZADD", "fixed:zset", 1, "a"],
}


def own_key(r: random.Random, kind: str) -> str:
    return f"{kind}:{r.randrange(4)}"


def key(r: random.Random, kind: str) -> str:
    """Sometimes one of another type."""
    others = [other for other in FIXED if other != kind]
    return own_key(r, kind) if r.random() < 0.95 else "fixed:" + r.choice(others)


def names(r: random.Random, most: int = 4) -> list[str]:
    """Fields or members: few, so that commands meet."""
    known = ["a", "b", "bb", "c", "x y", "", "\r\n", "\u00e9", "0", "-7", "long-" * 20, "5k" * 2500]
    return r.choices(known, k=r.randint(1, most))


def name(r: random.Random) -> str:
    return names(r, 1)[0]


def value(r: random.Random) -> str:
    return r.choice(["", "a", "12", "-7", "007", "1.5", "x" * 100, str(2**63 - 1)])


def index(r: random.Random) -> int:
    return r.choice([0, 0, 1, -1, 2, -2, -100, 100, r.randint(-8, 8)])


def odd(r: random.Random, usual: Sequence[str | int], unusual: Sequence[str | int]) -> str | int:
    return r.choice(unusual if r.random() < 0.1 else usual)


def hashes(r: random.Random) -> Words:
    k = key(r, "hash")
    pairs = [word for one in names(r) for word in (one, value(r))]
    return r.choice([
        lambda: [r.choice(["HSET", "HMSET"]), k, *pairs, *r.choice([[], [], [], ["odd"]])],
        lambda: ["HSET", k, *pairs],
        lambda: ["HSETNX", k, name(r), value(r)],
        lambda: [r.choice(["HGET", "HEXISTS", "HSTRLEN"]), k, name(r)],
        lambda: ["HMGET", k, *names(r), name(r)],
        lambda: [r.choice(["HGETALL", "HKEYS", "HVALS", "HLEN"]), k],
        lambda: ["HRANDFIELD", k, odd(r, [100], [0, "x"])],
        lambda: ["HDEL", k, *names(r)],
        lambda: ["HINCRBY", k, name(r), odd(r, [1, -5, 0], ["x", "1.5", 2**63 - 1])],
        lambda: ["HSCAN", k, 0, "COUNT", 1000, *r.choice([[], ["MATCH", "*b*"]])],
    ])()


def lists(r: random.Random) -> Words:
    k = key(r, "list")
    ends = ["LEFT", "RIGHT", "left"]
    return r.choice([
        lambda: [r.choice(["LPUSH", "RPUSH"]), k, *names(r)],
        lambda: [r.choice(["LPUSH", "RPUSH", "LPUSHX", "RPUSHX"]), k, *names(r), value(r)],
        lambda: [r.choice(["LPOP", "RPOP"]), k],
        lambda: [r.choice(["LPOP", "RPOP"]), k, odd(r, [1, 2, 0], [100, -1, "x"])],
        lambda: ["LLEN", k],
        lambda: ["LRANGE", k, index(r), odd(r, [0, -1, 3], ["x"])],
        lambda: ["LINDEX", k, index(r)],
        lambda: ["LSET", k, index(r), value(r)],
        lambda: ["LINSERT", k, odd(r, ["BEFORE", "after"], ["x"]), name(r), value(r)],
        lambda: ["LREM", k, odd(r, [0, 1, -1, 2], ["x"]), name(r)],
        lambda: ["LTRIM", k, r.choice([0, 0, 1, -5]), r.choice([-1, -1, -2, 5])],
        lambda: ["LMOVE", k, key(r, "list"), r.choice(ends), odd(r, ends, ["x"])],
        lambda: ["RPOPLPUSH", k, key(r, "list")],
        lambda: ["LPOS", k, name(r), *r.choice([[], ["RANK", odd(r, [1, 2, -1, -2], [0, "x"])]]),
                 *r.choice([[], ["COUNT", odd(r, [0, 1, 2], [-1, "x"])]]),
                 *r.choice([[], ["MAXLEN", odd(r, [0, 2, 5], [-1])], ["x"]])],
    ])()


def pops(r: random.Random) -> Words:
    """From one of several keys; the time is short, since there may be none."""
    kind, ends = r.choice([("list", ["LEFT", "right"]), ("zset", ["MIN", "max"])])
    letter = kind[0].upper()
    keys: Words = [key(r, kind) for _ in range(r.randint(1, 3))]
    count: Words = r.choice([
        [], [], ["COUNT", odd(r, [1, 2, 100], [0, -1, "x"])], ["COUNT"], ["x"]])
    many: Words = [odd(r, [len(keys)], [0, -1, 2, 9, "x"]), *keys, odd(r, ends, ["x"]), *count]
    time = odd(r, [0.001], [-1, "x"])
    one = r.choice({"list": ["BLPOP", "BRPOP"], "zset": ["BZPOPMIN", "BZPOPMAX"]}[kind])
    return r.choice([
        lambda: [f"{letter}MPOP", *many],
        lambda: [f"B{letter}MPOP", time, *many],
        lambda: [one, *keys, time],
        lambda: ["BLMOVE", key(r, "list"), key(r, "list"), odd(r, ["LEFT", "right"], ["x"]),
                 r.choice(["left", "RIGHT"]), time],
        lambda: ["BRPOPLPUSH", key(r, "list"), key(r, "list"), time],
    ])()


def sets(r: random.Random) -> Words:
    k, others = key(r, "set"), [key(r, "set") for _ in range(r.randint(1, 3))]
    n = len(others)
    return r.choice([
        lambda: ["SADD", k, *names(r)],
        lambda: ["SADD", k, *names(r, 8)],
        lambda: ["SREM", k, *names(r)],
        lambda: ["SISMEMBER", k, name(r)],
        lambda: ["SMOVE", k, key(r, "set"), name(r)],
        lambda: ["SMISMEMBER", k, *names(r), name(r)],
        lambda: [r.choice(["SMEMBERS", "SCARD"]), k],
        lambda: ["SSCAN", k, 0, "COUNT", 1000, *r.choice([[], ["MATCH", "*b*"]])],
        # All of them, since what is chosen by chance differs.
        lambda: [r.choice(["SPOP", "SRANDMEMBER"]), k, odd(r, [100], [0, "x"])],
        lambda: ["SPOP", "none", *r.choice([[], [3], [-1], [1, 2]])],
        lambda: ["SRANDMEMBER", "none", *r.choice([[], [3], ["x"], [1, 2]])],
        lambda: [r.choice(["SINTER", "SUNION", "SDIFF"]), k, *others],
        lambda: [r.choice(["SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE"]), own_key(r, "set"),
                 *others],
        lambda: ["SINTERCARD", odd(r, [n], [0, -1, 9, "x"]), *others,
                 *r.choice([[], ["LIMIT", 1], ["LIMIT", 0], ["LIMIT", -1], ["x"]])],
    ])()


def score(r: random.Random) -> str | int:
    return odd(r, [0, 1, 2, -1, 2.5, "1e3", r.randint(-9, 9)], ["nan", "x", ""])


def bound(r: random.Random) -> str | int:
    return odd(r, [0, 1, "(1", "(2", "-inf", "+inf", r.randint(-9, 9)], ["x", "(x"])


def name_bound(r: random.Random) -> str | int:
    return odd(r, ["-", "+", "[a", "(a", "[b", "(b", "[bb", "[c", "(zz", "[", "("], ["a", "", "-a"])


def additions(r: random.Random) -> Words:
    pairs = [word for one in names(r) for word in (score(r), one)]
    options = r.sample(["NX", "XX", "GT", "LT", "CH"], r.choice([0, 0, 1, 1, 2]))
    return r.choice([
        lambda: ["ZADD", key(r, "zset"), *pairs],
        lambda: ["ZADD", key(r, "zset"), *options, *pairs, *r.choice([[], [], [], ["odd"]])],
        lambda: ["ZADD", key(r, "zset"), *options, "INCR", r.randint(-2, 2), name(r)],
        lambda: ["ZINCRBY", key(r, "zset"), odd(r, [1, -2, 0.5], ["x"]), name(r)],
    ])()


def ranges(r: random.Random) -> Words:
    k = key(r, "zset")
    limit: Words = r.choice([[], [], ["LIMIT", 0, 2], ["LIMIT", 1, -1], ["LIMIT", 0, 0]])
    scores: Words = r.choice([[], ["WITHSCORES"]])
    rev: Words = r.choice([[], ["REV"]])
    return r.choice([
        lambda: [r.choice(["ZRANGE", "ZREVRANGE"]), k, index(r), odd(r, [-1, 2], ["x"]), *scores],
        lambda: ["ZRANGE", k, bound(r), bound(r), "BYSCORE", *rev, *limit, *scores],
        lambda: [r.choice(["ZRANGEBYSCORE", "ZREVRANGEBYSCORE"]), k, bound(r), bound(r),
                 *scores, *limit],
        lambda: ["ZRANGE", k, index(r), index(r), *rev, *limit, *r.choice([[], ["BYLEX", "x"]])],
        lambda: [r.choice(["ZCOUNT", "ZREMRANGEBYSCORE"]), k, bound(r), bound(r)],
        lambda: ["ZRANGESTORE", own_key(r, "zset"), k, index(r), index(r), *rev, *scores],
        lambda: ["ZRANGESTORE", own_key(r, "zset"), k, bound(r), bound(r), "BYSCORE", *rev, *limit],
        lambda: ["ZREMRANGEBYRANK", k, r.choice([1, 2, -1]), index(r)],
    ])()


def infinities(r: random.Random) -> Words:
    """In a key of their own: sums of both signs are no number, which kvd refuses."""
    return r.choice([
        lambda: ["ZADD", "infinite", r.choice(["inf", "+inf", "-inf", 1, -1000000]), name(r)],
        lambda: ["ZRANGE", "infinite", "-inf", r.choice(["inf", "(inf"]), "BYSCORE", "WITHSCORES"],
        lambda: ["ZSCORE", "infinite", name(r)],
    ])()


def names_of_one_score(r: random.Random) -> Words:
    """Parts by name are defined only where all members have the same score."""
    k = f"names:{r.randrange(2)}"
    limit: Words = r.choice([[], [], ["LIMIT", 0, 2], ["LIMIT", 1, -1]])
    return r.choice([
        lambda: ["ZADD", k, *[word for one in names(r) for word in (0, one)]],
        lambda: ["ZRANGE", k, name_bound(r), name_bound(r), "BYLEX",
                 *r.choice([[], ["REV"]]), *limit],
        lambda: [r.choice(["ZRANGEBYLEX", "ZREVRANGEBYLEX"]), k, name_bound(r), name_bound(r),
                 *limit],
        lambda: [r.choice(["ZLEXCOUNT", "ZREMRANGEBYLEX"]), k, name_bound(r), name_bound(r)],
    ])()


def combinations(r: random.Random) -> Words:
    others = [own_key(r, r.choice(["zset", "zset", "set"])) for _ in range(r.randint(1, 3))]
    n = len(others)
    count = odd(r, [n], [0, 9, "x"])
    weights = ["WEIGHTS", *[r.choice([1, 2, 3, 0.5]) for _ in others]]
    options: Words = r.choice([[], weights, ["AGGREGATE", odd(r, ["MIN", "max", "SUM"], ["x"])]])
    return r.choice([
        lambda: [r.choice(["ZUNION", "ZINTER"]), count, *others, *options,
                 *r.choice([[], ["WITHSCORES"]])],
        lambda: ["ZDIFF", count, *others, *r.choice([[], ["WITHSCORES"]])],
        lambda: [r.choice(["ZUNIONSTORE", "ZINTERSTORE"]), own_key(r, "zset"), count, *others,
                 *options],
        lambda: ["ZDIFFSTORE", own_key(r, "zset"), count, *others],
        lambda: ["ZINTERCARD", count, *others, *r.choice([[], ["LIMIT", 1], ["LIMIT", -1]])],
    ])()


def zsets(r: random.Random) -> Words:
    k = key(r, "zset")
    return r.choice([
        lambda: additions(r),
        lambda: additions(r),
        lambda: ranges(r),
        lambda: ranges(r),
        lambda: names_of_one_score(r),
        lambda: combinations(r),
        lambda: infinities(r),
        lambda: ["ZREM", k, *names(r)],
        lambda: [r.choice(["ZSCORE", "ZRANK", "ZREVRANK"]), k, name(r)],
        lambda: ["ZMSCORE", k, *names(r), name(r)],
        lambda: ["ZCARD", k],
        lambda: [r.choice(["ZPOPMIN", "ZPOPMAX"]), k, *r.choice([[], [2], [0], [-1], [1, 2]])],
        lambda: ["ZSCAN", k, 0, "COUNT", 1000, *r.choice([[], ["MATCH", "*b*"]])],
    ])()


def draws(r: random.Random) -> Words:
    """From keys with one element, where chance has no choice."""
    command, kind, both = r.choice([
        ("SRANDMEMBER", "set", "x"), ("HRANDFIELD", "hash", "WITHVALUES"),
        ("ZRANDMEMBER", "zset", "withscores")])
    count = r.choice([0, 1, 5, -1, -3])
    return [command, odd(r, [f"fixed:{kind}"], ["none", "fixed:list"]),
            *r.choice([[], [count], [count, both], [count, "x"]])]


ALL: list[Callable[[random.Random], Words]] = [hashes, lists, sets, zsets, zsets, pops, draws]

# Answers whose elements have no order: how many answers are one element.
UNORDERED = {
    "HGETALL": 2, "HKEYS": 1, "HVALS": 1, "HSCAN": 2, "SMEMBERS": 1, "SSCAN": 1, "SPOP": 1,
    "SRANDMEMBER": 1, "SINTER": 1, "SUNION": 1, "SDIFF": 1, "ZSCAN": 2, "HRANDFIELD": 1,
}


def comparable(words: Words, answer: bytes) -> object:
    """The answer; what has no order is sorted."""
    size = UNORDERED.get(str(words[0]), 0)
    head, elements = parts(answer)
    if size == 0 or not elements:
        return answer
    if str(words[0]).endswith("SCAN"):
        return head, elements[0], comparable(["HGETALL" if size == 2 else "HKEYS"], elements[1])
    return head, sorted(tuple(elements[i:i + size]) for i in range(0, len(elements), size))
