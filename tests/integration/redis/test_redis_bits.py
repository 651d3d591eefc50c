"""Bitmaps, HyperLogLogs and places answer clients of redis as redis-server does, byte by byte.
Commands are random (support/redis/redis_bits.py). KV_SEED=n replays one run."""

import random
import re
import shlex
from collections.abc import Callable, Iterator

import pytest

import redis_bits
from redis_server import version_of
from redis_types import FIXED, Words
from resp import Resp, ask, decode, parts

STEPS = 100
Both = tuple[Resp, Resp]
Draw = Callable[[random.Random], Words]
CORRUPT = b"-INVALIDOBJ Corrupted HLL object detected\r\n"
SPARSE = b"HYLL\1" + bytes(10) + b"\x80"
# Redis 8.0 prints a coordinate with the fewest digits. 7.0, 7.2 and kvd print 17 decimals.
COORDINATE = re.compile(rb"(?:\$\d+\r\n|,)(-?\d+\.\d{5,}(?:e-\d+)?)\r\n")
# Redis 8.0 rounds a distance twice, so its last decimal can differ: about one in 100,000 does.
DISTANCE = re.compile(rb"\$\d+\r\n(\d+\.\d{4})\r\n")


@pytest.fixture
def both(redis: str, kvd: tuple[str, int]) -> Iterator[Both]:
    """Redis and kvd, which have the same keys."""
    with Resp(redis) as theirs, Resp(kvd) as ours:
        for side in (theirs, ours):
            ask(side, [["FLUSHALL"], FIXED["list"]])
        yield theirs, ours


def compare(both: Both, pipeline: list[Words]) -> list[bytes]:
    theirs, ours = (ask(side, pipeline) for side in both)
    for words, a, b in zip(pipeline, theirs, ours):
        if a != b and version_of(both[0]) >= (8, 0):
            a, b = (COORDINATE.sub(lambda found: b"%.17f" % float(found[1]), one) for one in (a, b))
            distances = [[float(text) for text in DISTANCE.findall(one)] for one in (a, b)]
            assert distances[0] == pytest.approx(distances[1], abs=1.5e-4), (words, pipeline)
            a, b = (DISTANCE.sub(b"distance", one) for one in (a, b))
        assert a == b, (words, pipeline)
    return ours


def lines(text: str) -> list[Words]:
    return [list(shlex.split(line)) for line in text.strip().splitlines()]


@pytest.mark.parametrize("protocol, database", [(2, 0), (3, 5)])
@pytest.mark.parametrize("kind", redis_bits.ALL, ids=lambda kind: kind.__name__)
def test_answers_are_those_of_redis(
        both: Both, r: random.Random, kind: Draw, protocol: int, database: int) -> None:
    for side in both:
        ask(side, [["HELLO", protocol], ["SELECT", database], FIXED["list"]])
    for _ in range(STEPS):
        commands = [kind(r) for _ in range(r.choice([1, 3, 16]))]
        compare(both, [["MULTI"], *commands, ["EXEC"]] if r.random() < 0.2 else commands)


def test_scripts_get_the_same_answers(both: Both, r: random.Random) -> None:
    script = "local v = redis.pcall(unpack(ARGV)) return type(v) == 'table' and v.err or v"
    for _ in range(STEPS // 3):
        compare(both, [["EVAL", script, 0, *r.choice(redis_bits.ALL)(r)] for _ in range(8)])


def test_wrong_words_get_the_errors_of_redis(both: Both) -> None:
    compare(both, [["SET", "s", "text"], ["GEOADD", "g", 1, 2, "a"]])
    answers = compare(both, lines("""
        BITCOUNT s 0 x
        BITCOUNT s 0 1 WORD
        BITCOUNT s 0 1 BIT BIT
        BITPOS s 1 x
        BITPOS s 1 0 x WORD
        BITPOS s 1 0 1 BIT BIT
        BITFIELD s GET u64 0
        BITFIELD s GET i0 0
        BITFIELD s GET '' 0
        BITFIELD s GET u8
        BITFIELD s GET u8 -1
        BITFIELD s GET u8 '#536870912'
        BITFIELD s SET u8 0 1 SET u8 0 x
        BITFIELD s OVERFLOW
        BITFIELD s OVERFLOW never
        PFADD s a
        PFCOUNT s
        PFMERGE h s
        GEOADD g 180.1 0 a
        GEOADD g 1 1 b 0 -85.06 a
        GEOADD g inf 0 a
        GEOADD g nan 0 a
        GEOADD g 1 1 a 2
        GEOADD g NX XX 1 1 a
        GEOADD g CH CH CH
        GEODIST g a a yard
        GEODIST g a a m m
        GEORADIUS g 0 91 1 m
        GEORADIUS g 0 0 x m
        GEORADIUS g 0 0 -1 m
        GEORADIUS g 0 0 1 m ANY
        GEORADIUS g 0 0 1 m COUNT
        GEORADIUS g 0 0 1 m COUNT 0
        GEORADIUS g 0 0 1 m COUNT x
        GEORADIUS g 0 0 1 m STORE to WITHDIST
        GEORADIUS g 0 0 1 m FROMMEMBER a
        GEORADIUS_RO g 0 0 1 m STORE to
        GEORADIUSBYMEMBER g none 1 m
        GEOSEARCH g FROMMEMBER a BYBOX x 1 m
        GEOSEARCH g FROMMEMBER a BYBOX 1 x m
        GEOSEARCH g FROMMEMBER a BYBOX 1 -1 m
        GEOSEARCH g FROMMEMBER a BYBOX 1 1 yard
        GEOSEARCH g FROMMEMBER a BYBOX 1 1 m BYRADIUS 1 m
        GEOSEARCH g FROMMEMBER a FROMLONLAT 1 1 BYRADIUS 1 m
        GEOSEARCH g FROMMEMBER a BYRADIUS 1 m STOREDIST
        GeoSearch g BYRADIUS 1 m ASC ASC
        GEOSEARCH g FROMLONLAT 1 1 ASC ASC
        GEOSEARCHSTORE to g FROMMEMBER a BYRADIUS 1 m WITHHASH"""))
    assert all(answer.startswith(b"-") for answer in answers)
    assert compare(both, lines("GET s\nZCARD g\nEXISTS h to")) == [
        b"$4\r\ntext\r\n", b":1\r\n", b":0\r\n"]


def test_keys_and_categories_are_those_of_redis(both: Both) -> None:
    compare(both, lines("""
        COMMAND GETKEYS BITOP AND to a b
        COMMAND GETKEYS GEORADIUS store 1 1 1 m COUNT 1 STORE to
        COMMAND GETKEYS GEORADIUSBYMEMBER g store 1 m STOREDIST to
        COMMAND GETKEYS GEOSEARCHSTORE to g FROMMEMBER a BYRADIUS 1 m"""))
    for category in ("bitmap", "hyperloglog", "geo"):
        theirs, ours = (set(parts(side.call("ACL", "CAT", category))[1]) for side in both)
        assert ours == theirs - {b"$7\r\npfdebug\r\n", b"$10\r\npfselftest\r\n"}


def test_expiries_stay_unless_the_key_is_replaced(both: Both) -> None:
    compare(both, lines("SETBIT b 1 1\nPFADD h a\nPFADD i b\nSET to x\nSET near x\nGEOADD g 1 1 a"))
    compare(both, [["EXPIRE", key, 1000] for key in ("b", "h", "to", "near")])
    compare(both, lines("""
        SETBIT b 90 1
        PFADD h c
        PFMERGE h i
        BITOP NOT to b
        GEORADIUS g 1 1 1 km STORE near"""))
    assert compare(both, [["PERSIST", key] for key in ("b", "h", "to", "near")]) == [
        b":1\r\n", b":1\r\n", b":0\r\n", b":0\r\n"]


# ---------------------------------------------------------------- HyperLogLogs


def test_a_hyperloglog_has_the_bytes_of_redis_at_each_size(both: Both, r: random.Random) -> None:
    """It becomes dense at about 1,700 elements."""
    sizes = set()
    for n in [50] * 50 + [20000]:
        answers = compare(both, [
            ["PFADD", "h", *(r.randbytes(9) for _ in range(n))], ["PFCOUNT", "h", "h"],
            ["DEL", "copy"], ["PFMERGE", "copy", "h"], ["GET", "copy"], ["GET", "h"]])
        sizes.add(answers[-1].split(b"\r\n")[0])
    assert len(sizes) > 20 and b"$12304" in sizes


def test_crowded_runs_are_split_and_joined_as_in_redis(both: Both, r: random.Random) -> None:
    """Random elements seldom have neighbouring registers, so these strings are made of runs."""
    def crowded() -> bytes:
        runs = [r.choice([0, 0x80, 0x80, 0x84, 0xfc]) | r.randrange(4) for _ in range(30)]
        rest = 16384 - sum((run & 3) + 1 for run in runs)
        return SPARSE + bytes(runs) + (0x4000 + rest - 1).to_bytes(2, "big")

    for _ in range(STEPS // 3):
        compare(both, [["SET", "a", crowded()], ["SET", "b", crowded()], ["PFMERGE", "a", "b"],
                       ["GET", "a"], ["PFCOUNT", "a"]])


def test_an_estimate_that_redis_has_stored_is_used_until_a_change(both: Both) -> None:
    """kvd's PFCOUNT is a read, and stores none: only bytes 8 to 15 differ after it."""
    compare(both, [["PFADD", "h", *range(300)], ["PFCOUNT", "h"]])
    theirs, ours = (decode(side.call("GET", "h")) for side in both)
    assert isinstance(theirs, bytes) and isinstance(ours, bytes)
    assert theirs[:8] + theirs[16:] == ours[:8] + ours[16:] and ours[15] == 0x80 != theirs[15]
    compare(both, [["SET", "h", theirs], ["PFCOUNT", "h"], ["PFADD", "h", 1], ["GET", "h"],
                   ["PFADD", "h", *range(400)], ["GET", "h"], ["PFCOUNT", "h"]])


def test_any_registers_give_the_estimate_of_redis(both: Both, r: random.Random) -> None:
    for values in (range(52), range(1, 4), [0] * 99 + [51], range(20, 64)):
        bits = sum(value << 6 * i for i, value in enumerate(r.choices(values, k=64)))
        dense = b"HYLL" + bytes(11) + b"\x80" + bits.to_bytes(48, "little") * 256
        compare(both, [["SET", "h", dense], ["PFCOUNT", "h"]])


def test_corrupt_hyperloglogs_get_the_errors_of_redis(both: Both) -> None:
    for value in (b"", b"HYLL", b"HYLX" + SPARSE[4:] + b"\x7f\xff", b"HYLL\2" + SPARSE[5:],
                  b"HYLL" + bytes(12299), SPARSE, SPARSE + b"\x7f\xfe", SPARSE + b"\x7f\xff\0"):
        answers = compare(both, [["SET", "h", value], ["PFCOUNT", "h"], ["PFCOUNT", "none", "h"],
                                 ["PFMERGE", "to", "h"], ["EXISTS", "to"]])
        assert all(answer.startswith(b"-") for answer in answers[1:4])
        # Redis's PFADD looks only at the runs before the element's register.
        assert both[1].call("PFADD", "h", "a") == answers[1]
        script = "return redis.pcall('PFCOUNT', KEYS[1])"
        assert both[1].call("EVAL", script, 1, "h") == answers[1]
        assert (answers[1] == CORRUPT) == value.startswith(SPARSE)


# ---------------------------------------------------------------- places


def test_the_edges_of_the_map_have_the_scores_of_redis(both: Both) -> None:
    edges = [(x, y) for x in (-180, 0, 180) for y in ("-85.05112878", 0, "85.05112878")]
    names = list(range(len(edges)))
    compare(both, [["GEOADD", "g", x, y, name] for name, (x, y) in zip(names, edges)])
    compare(both, [["GEOPOS", "g", *names], ["GEOHASH", "g", *names], ["ZRANGE", "g", 0, -1],
                   *(["GEODIST", "g", 0, name, "km"] for name in names)])
    compare(both, [["ZADD", "z", 0, "a", 1.5, "b", 2**60, "c"], ["GEOPOS", "z", "a", "b", "c"]])


def test_stored_distances_differ_from_redis_in_the_last_digits_at_most(
        both: Both, r: random.Random) -> None:
    """Redis has the sine of the host's libm."""
    compare(both, [["GEOADD", "g", *redis_bits.point(r), i] for i in range(200)])
    for words in lines("""
            GEORADIUS g 13 52 300 km STOREDIST to
            GEOSEARCHSTORE to g FROMLONLAT 0 0 BYBOX 90 70 mi STOREDIST"""):
        assert compare(both, [words, ["ZRANGE", "to", 0, -1]])[0] != b":0\r\n"
        theirs, ours = ([float(one.split()[1]) for one in
                         parts(side.call("ZRANGE", "to", 0, -1, "WITHSCORES"))[1]] for side in both)
        assert ours == pytest.approx(theirs, rel=1e-14)


@pytest.mark.parametrize("size", [32, 79, 80, 300])
def test_each_key_of_one_revision_has_its_own_estimate(both: Both, size: int) -> None:
    """XXH3 ignores the eight bytes after this prefix in keys of 17 to 240 bytes."""
    a, b = ((bytes.fromhex("b8fe6c3923a44bbe") + name).ljust(size) for name in (b"a", b"b"))
    compare(both, [["MULTI"], ["PFADD", a, 1], ["PFADD", b, 1, 2, 3], ["EXEC"]])
    assert compare(both, [["PFCOUNT", key] for key in (a, a, b, b)])[1:3] == [b":1\r\n", b":3\r\n"]
