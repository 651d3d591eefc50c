"""Commands of Redis 8 and Valkey 9 answer as the newest servers do, byte by byte."""

import random
import time

import pytest
import xxhash

import newest
from kvcluster import wait_until
from redis_server import redis_server
from resp import Resp, ask, decode, say


def compare(theirs, ours, r, draw_one, rounds):
    for _ in range(rounds):
        commands = [draw_one() for _ in range(r.choice([1, 16]))]
        commands = [["MULTI"], *commands, ["EXEC"]] if r.random() < 0.2 else commands
        for words, a, b in zip(commands, ask(theirs, commands), ask(ours, commands)):
            assert a == b, (words, commands)


def draw(r: random.Random, package: str) -> list[str]:
    k, a, b = r.choice("kl"), r.choice("ab1"), r.choice("ab1")
    f, g = r.choices("fgh", k=2)
    end = r.choice(["", "PX 900000", f"EXAT {int(time.time()) + 900}"])
    digest = r.choice(["IFDEQ ", "IFDNE "]) + xxhash.xxh3_64_hexdigest(b)
    keep, exists = r.choice([end, "KEEPTTL"]), r.choice(["", "NX", "XX"])
    get = r.choice(["", "GET"])
    own = {
        "redis-server": [f"SET {k} {a} IFNE {b} {get}", f"DELEX {k}", f"DELEX {k} IFEQ {a}",
                         f"DELEX {k} IFNE {a}", f"HGETEX {k} FIELDS 2 {f} {g} EX 0",
                         f"DIGEST {k}", f"SET {k} {a} {digest} {get}", f"DELEX {k} {digest}",
                         f"SET {r.choice('xy')} {r.randbytes(r.randrange(1, 20)).hex()}", "GET w",
                         f"BITOP {r.choice(['DIFF', 'DIFF1', 'ANDOR', 'ONE'])} w "
                         + " ".join(r.choices("kwxy", k=r.randrange(1, 5)))],
        "valkey-server": [f"DELIFEQ {k} {a}", "ZSCAN z 0 NOSCORES", f"BITCOUNT {k} 0",
                          f"HSETEX {k} {exists} FIELDS 1 {f} {a}"]}
    return r.choice([
        *own[package], f"DEL {k}", f"SET {k} {a} NX", f"GET {k}", f"SET {k} {a} IFEQ {b} {get}",
        f"HSETEX {k} {r.choice(['', 'FNX', 'FXX'])} {keep} FIELDS 2 {f} {a} {g} {b}",
        f"MSETEX 2 {k} {a} m {b} {exists} {keep}", "PERSIST m", "DEL m", "INCRBYFLOAT n inf",
        f"ZADD z {1e308:f} m", "ZADD z inf m", "ZUNION 2 z z WEIGHTS 1 -1 WITHSCORES",
        f"HGETEX {k} {end or 'PERSIST'} FIELDS 2 {f} {g}", f"HGETDEL {k} FIELDS 2 {f} {g}",
        f"HPERSIST {k} FIELDS 1 {f}", f"HSCAN {k} 0 NOVALUES MATCH {f}",
        f"SCAN 0 TYPE STRING MATCH {k} COUNT 100", f"ZADD z {r.randrange(-2**61, 2**61)} m",
        "ZADD z 1798313088359550 m", "ZSCORE z m"]).split()


@pytest.mark.parametrize("protocol, database", [(2, 0), (3, 5)])
@pytest.mark.parametrize("package", ["redis-server", "valkey-server"])
def test_answers_are_those_of_the_newest(kvd, r, tmp_path, package, protocol, database):
    with redis_server(tmp_path, newest.program(package)) as path:
        with Resp(path) as theirs, Resp(kvd) as ours:
            for side in (theirs, ours):
                ask(side, [["HELLO", protocol], ["SELECT", database], ["FLUSHALL"]])
            compare(theirs, ours, r, lambda: draw(r, package), 300)


@pytest.mark.parametrize("database", [0, 5])
@pytest.mark.parametrize("name", ["b", ""])
def test_an_empty_pattern_matches_only_the_empty_name(kvd, tmp_path, database, name):
    walks = ["KEYS", "SCAN 0 MATCH", "SCAN 0 MATCH * MATCH", "SCAN 0 TYPE", "HSCAN h 0 MATCH",
             "SSCAN s 0 MATCH", "ZSCAN z 0 MATCH", "SORT s ALPHA GET"]
    others = ["PUBSUB CHANNELS", "PUBSUB SHARDCHANNELS", "CONFIG GET", "FUNCTION LIST LIBRARYNAME",
              "COMMAND LIST FILTERBY PATTERN", "COMMAND LIST FILTERBY ACLCAT"]
    library = "#!lua name=a\nredis.register_function('a', function() end)"
    commands = [["SELECT", database], ["FLUSHALL"], ["MSET", "a", 1, name, 2],
                ["HSET", "h", "a", 1, name, 2], ["SADD", "s", "a", name],
                ["ZADD", "z", 1, "a", 2, name], ["FUNCTION", "LOAD", "REPLACE", library]]
    commands += [[*line.split(), ""] for line in walks + others]
    commands += [["EVAL", "return redis.call(unpack(ARGV))", 0, *w.split(), ""] for w in walks]

    def answers(address):
        with Resp(address) as client, Resp(address) as listener:
            ask(listener, [["SUBSCRIBE", "a"], ["SSUBSCRIBE", "a"]])
            return list(zip(commands, ask(client, commands)))

    with redis_server(tmp_path, newest.program("redis-server")) as path:
        assert answers(kvd) == answers(path)


def draw_for_groups(r, last):
    """last: the id that was added last, in a list."""
    group, references = r.choice("gh"), r.choice(["", "KEEPREF", "DELREF", "ACKED", "ACKED"])
    a, b = (max(1, last[0] - r.randrange(8)) for _ in range(2))
    trim = f"{r.choice([f'MAXLEN {r.randrange(9)}', f'MINID {a}'])} {references}"
    if r.random() < 0.25:
        last[0] += 1
        return f"XADD s {r.choice(['', '', trim])} {last[0]} f v".split()
    return r.choice([
        *[f"XREADGROUP GROUP {group} c COUNT 2 STREAMS s >"] * 3, f"XACK s {group} {a} {b}",
        f"XDELEX s {references} IDS 2 {a} {b}", f"XACKDEL s {group} {references} IDS 2 {a} {b}",
        f"XTRIM s {trim}", "XRANGE s - +", f"XPENDING s {group}"]).split()


def test_deletions_treat_groups_as_the_newest_redis_does(kvd, r, tmp_path):
    with redis_server(tmp_path, newest.program("redis-server")) as path:
        with Resp(path) as theirs, Resp(kvd) as ours:
            for side in (theirs, ours):
                for line in "FLUSHALL", "XGROUP CREATE s g 0 MKSTREAM", "XGROUP CREATE s h 0":
                    say(side, line)
            last = [0]
            compare(theirs, ours, r, lambda: draw_for_groups(r, last), 400)


def test_a_known_lag_is_the_number_of_undelivered_entries(kvd, r):
    with Resp(kvd) as ours:
        for line in "FLUSHALL", "XGROUP CREATE s g 0 MKSTREAM ENTRIESREAD 1000":
            say(ours, line)
        last, known = [0], 0
        for _ in range(1500):
            ours.call(*draw_for_groups(r, last))
            (group,) = decode(say(ours, "XINFO GROUPS s"))
            group = dict(zip(group[::2], group[1::2]))
            left = decode(ours.call("XRANGE", "s", b"(" + group[b"last-delivered-id"], "+"))
            assert group[b"lag"] in (None, len(left))
            known += group[b"lag"] is not None
        assert known > 500


def test_throttle_answers_as_redis_cell_documents(kvd):
    """A bucket of 3, which gets a permit every 1,000 seconds."""
    with Resp(kvd) as ours:
        lines = [f"CL.THROTTLE api 2 1 1000 {n}".split() for n in (0, "", 4, 2, 1, 0)]
        assert decode(ask(ours, [["MULTI"], *lines, ["EXEC"]])[-1]) == [
            [0, 3, 3, -1, 0], [0, 3, 2, -1, 1000], [1, 3, 2, -1, 1000], [0, 3, 0, -1, 3000],
            [1, 3, 0, 1000, 3000], [0, 3, 0, -1, 3000]]
        assert b"rate is 0" in say(ours, "CL.THROTTLE api 2 0 1")
        assert b"at most" in say(ours, f"CL.THROTTLE api 2 1 {2**63 - 1}")


def test_scripts_and_errors_answer_as_in_the_newest_valkey(kvd, tmp_path):
    commands = [["EVAL", "return server.call('wait', 1, 0)", 0],
                ["EVAL", "return server.call('waitaof', 0, 1, 0)", 0],
                ["FUNCTION", "LOAD", "#!lua name=l\nserver.register_function('f', 1)"],
                ["HINCRBYFLOAT", "h", "f", "inf"], ["HEXPIRE", *"none 9 XX GT FIELDS 1 f".split()]]
    with redis_server(tmp_path, newest.program("valkey-server")) as path:
        with Resp(path) as theirs, Resp(kvd) as ours:
            assert ask(ours, commands) == ask(theirs, commands)


def test_a_pending_entry_grows_idle_while_nothing_is_written(kvd):
    with Resp(kvd) as ours:
        for line in ("FLUSHALL", "XADD s 1 f v", "XGROUP CREATE s g 0",
                     "XREADGROUP GROUP g c STREAMS s >"):
            say(ours, line)
        seen = set()

        def has_grown_often():
            """The log alone has a new time once a second."""
            seen.add(decode(say(ours, "XPENDING s g - + 1"))[0][2])
            return len(seen) > 60

        wait_until(has_grown_often, "the idle time follows the clock")


def test_bitop_one_of_long_strings(kvd, r):
    values = [r.randbytes(size) for size in (4096, 0, 20000, 4097, 1, 8192)]
    once = seen = 0
    for bits in (int.from_bytes(value, "little") for value in values):
        once, seen = once & ~bits | bits & ~seen, seen | bits
    with Resp(kvd) as client:
        ask(client, [["SET", i, value] for i, value in enumerate(values)])
        assert client.call("BITOP", "ONE", "once", *range(len(values))) == b":20000\r\n"
        assert decode(client.call("GET", "once")) == once.to_bytes(20000, "little")


def key_specifications(address):
    def of(rows):
        for row in rows:
            yield row[0], [spec[2:] if spec[0] == b"notes" else spec for spec in row[8]]
            yield from of(row[9])

    with Resp(address) as client:
        return dict(of(decode(client.call("COMMAND"))))


def test_key_specifications(kvd, tmp_path):
    with redis_server(tmp_path, newest.program("redis-server")) as redis:
        ours, theirs = key_specifications(kvd), key_specifications(redis)
    # kvd lacks MIGRATE. For SORT_RO Redis adds a specification that says nothing.
    names = ours.keys() & theirs.keys() - {b"migrate", b"sort_ro"}
    assert len(names) > 300
    assert {name: ours[name] for name in names} == {name: theirs[name] for name in names}
