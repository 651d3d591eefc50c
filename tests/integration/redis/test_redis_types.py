"""Hashes, lists, sets and sorted sets answer clients of redis as redis-server does, byte by byte:
alone, in pipelines and in transactions, in both versions of RESP. Commands are random
(support/redis/redis_types.py). KV_SEED=n replays one run."""

import random
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import redis_commands
import redis_types
from chance import seeded
from kvcluster import KVCTL, WITH_REDIS
from kvd_process import Kvd
from redis_types import Words, comparable
from resp import Resp, ask, decode, encode, parts

STEPS = 300
Both = tuple[Resp, Resp]
Draw = Callable[[random.Random], Words]


@pytest.fixture(params=[2, 3])
def both(any_redis: str, kvd: tuple[str, int], request: pytest.FixtureRequest) -> Iterator[Both]:
    """Redis and kvd, which have the same keys."""
    with Resp(any_redis) as theirs, Resp(kvd) as ours:
        for side in (theirs, ours):
            side.call("HELLO", request.param)
            side.call("FLUSHALL")
            ask(side, list(redis_types.FIXED.values()))
        yield theirs, ours


def is_same(words: Words, theirs: bytes, ours: bytes) -> bool:
    """Of two errors kvd tells the one in the words, redis sometimes that of the key."""
    return comparable(words, theirs) == comparable(words, ours) or \
        (theirs.startswith(b"-WRONGTYPE") and ours.startswith(b"-ERR"))


def check(pipeline: list[Words], theirs: list[bytes], ours: list[bytes], where: str) -> None:
    for words, a, b in zip(pipeline, theirs, ours):
        assert is_same(words, a, b), f"{where}: {words}: redis {a!r}, kvd {b!r}\n{pipeline}"


@pytest.mark.parametrize("kind", redis_types.ALL[:4], ids=lambda kind: kind.__name__)
def test_answers_are_those_of_redis(both: Both, kind: Draw) -> None:
    r = seeded()
    is_valkey = b"valkey_version" in both[0].call("INFO", "server")
    for number in range(STEPS):
        pipeline = [r.choice([kind, kind, kind, r.choice(redis_types.ALL)])(r)
                    for _ in range(r.choice([1, 1, 3, 16]))]
        if is_valkey:  # 9.1 can stall when much input follows a pop that times out
            pipeline.sort(key=lambda words: words[0].startswith("B"))
        theirs, ours = (ask(side, pipeline) for side in both)
        check(pipeline, theirs, ours, f"step {number}")


def test_the_longest_and_the_empty_key_work_in_each_command(redis, kvd, r):
    def rename(word):
        is_key = isinstance(word, str) and re.fullmatch(r"(hash|list|z?set):\d", word)
        return word if not is_key else "" if word == "zset:1" else word.rjust(32768, "k")

    with Resp(redis) as theirs, Resp(kvd) as ours:
        for side in theirs, ours:
            ask(side, [["FLUSHALL"], *redis_types.FIXED.values()])
        for number in range(3 * STEPS):
            pipeline = [list(map(rename, r.choice(redis_types.ALL)(r)))]
            check(pipeline, ask(theirs, pipeline), ask(ours, pipeline), f"step {number}")


def test_transactions_answer_as_in_redis(both: Both) -> None:
    r = seeded()
    kinds = [*redis_types.ALL, redis_commands.strings]
    for number in range(STEPS):
        commands = [r.choice(kinds)(r) for _ in range(r.randint(1, 8))]
        theirs, ours = (ask(side, [["MULTI"], *commands, ["EXEC"]]) for side in both)
        where = f"step {number}"
        check([["MULTI"], *commands], theirs[:-1], ours[:-1], where)
        answers = parts(theirs[-1])[1], parts(ours[-1])[1]
        assert len(answers[0]) == len(answers[1]), (where, theirs[-1], ours[-1])
        check(commands, *answers, where)


def test_set_answers_with_the_old_value(both: Both) -> None:
    """Also when its condition is not met, and within a transaction."""
    for condition in ([], ["NX"], ["XX"]):
        commands: list[Words] = [["SET", key, value, *condition, "GET"]
                                 for key in ("old", "fixed:list") for value in ("a", "b")]
        for pipeline in (commands, [["MULTI"], *commands, ["EXEC"]]):
            pipeline = [["DEL", "old"], *pipeline, ["GET", "old"], ["SET", "old", 1], *pipeline,
                        ["GET", "old"], ["TYPE", "fixed:list"]]
            theirs, ours = (ask(side, pipeline) for side in both)
            assert theirs == ours, pipeline


def test_a_negative_offset_selects_nothing(both: Both) -> None:
    """Only for a small set: in a large set, redis 8.0 counts such an offset from the end."""
    limit: Words = ["LIMIT", -1, 2]
    pipeline: list[Words] = [
        ["ZADD", "small", 1, "a", 2, "b"], ["ZRANGEBYSCORE", "small", 0, 9, *limit],
        ["ZRANGE", "small", 9, 0, "BYSCORE", "REV", *limit],
        ["ZRANGESTORE", "stored", "small", 0, 9, "BYSCORE", *limit]]
    for side in both:
        assert ask(side, pipeline) == [b":2\r\n", b"*0\r\n", b"*0\r\n", b":0\r\n"]


@pytest.mark.parametrize("walk, add, has_values", [
    ("HSCAN", "HSET", True), ("SSCAN", "SADD", False), ("ZSCAN", "ZADD", True)])
def test_a_walk_finds_each_element_once(
        kvd: tuple[str, int], walk: str, add: str, has_values: bool) -> None:
    names = [b"%d" % i for i in range(1000)]
    # A value or score is the same word.
    words = [word for one in names for word in ([one, one] if has_values else [one])]
    found: list[bytes] = []
    with Resp(kvd) as client:
        client.call("DEL", "walk")
        assert client.call(add, "walk", *words) == b":1000\r\n"
        cursor: bytes = b"0"
        while cursor != b"0" or not found:
            answer = decode(client.call(walk, "walk", cursor, "COUNT", 150))
            assert isinstance(answer, list) and isinstance(answer[0], bytes)
            assert isinstance(answer[1], list)
            elements = [element for element in answer[1] if isinstance(element, bytes)]
            found += elements[::2] if has_values else elements
            assert not has_values or elements[::2] == elements[1::2]
            cursor = answer[0]
        assert sorted(found) == sorted(names)
        answer = decode(client.call(walk, "walk", 0, "MATCH", "99?", "COUNT", 1000))
        assert isinstance(answer, list) and isinstance(answer[1], list)
        assert len(answer[1]) == (20 if has_values else 10)


def test_words_that_redis_looks_at_after_the_key(both: Both) -> None:
    """Random commands leave these out, since redis answers differently when the key is absent."""
    for words in (["HSCAN", "fixed:hash", 0, "COUNT", 0], ["SSCAN", "fixed:set", 0, "x"],
                  ["ZSCAN", "fixed:zset", 0, "TYPE", "x"], ["LINDEX", "fixed:list", "x"],
                  ["LSET", "fixed:list", "x", "a"]):
        theirs, ours = (side.call(*words) for side in both)
        assert theirs == ours, words


def test_rank_with_score(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as client:
        client.call("ZADD", "ranked", 1, "a", 2.5, "b")
        assert client.call("ZRANK", "ranked", "b", "WITHSCORE") == b"*2\r\n:1\r\n$3\r\n2.5\r\n"
        assert client.call("ZREVRANK", "ranked", "none", "WITHSCORE") == b"*-1\r\n"
        assert client.call("ZRANK", "ranked", "b", "x") == b"-ERR syntax error\r\n"


# ---------------------------------------------------------------- pops that wait


def test_a_pop_waits_for_an_element(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as worker, Resp(kvd) as boss:
        # What follows it waits, too, and comes after.
        worker.send(encode("BLPOP", "urgent", "jobs", 20) + encode("RPUSH", "jobs", "late") +
                    encode("PING"))
        assert boss.call("RPUSH", "jobs", "a", "b") in (b":1\r\n", b":2\r\n")
        assert worker.read() == b"*2\r\n$4\r\njobs\r\n$1\r\na\r\n"
        assert worker.read() == b":2\r\n"
        assert worker.read() == b"+PONG\r\n"
        assert boss.call("BRPOP", "urgent", "jobs", 1) == b"*2\r\n$4\r\njobs\r\n$4\r\nlate\r\n"
        assert boss.call("DEL", "jobs") == b":1\r\n"


def test_a_pop_ends_without_an_element(both: Both) -> None:
    for words in (["BLPOP", "none", 0.01], ["BRPOP", "none", -1], ["BLPOP", "none", "x"],
                  ["BLPOP", "fixed:set", 1]):
        theirs, ours = (side.call(*words) for side in both)
        assert theirs == ours, words
    theirs, ours = (ask(side, [["MULTI"], ["BLPOP", "none", 5], ["EXEC"]]) for side in both)
    assert theirs == ours


@pytest.mark.parametrize("words, push", [
    (["BRPOP", "w:1", "w:2", 20], ["RPUSH", "w:2", "a", "b"]),
    (["BLMPOP", 20, 2, "w:1", "w:2", "LEFT", "COUNT", 2], ["RPUSH", "w:2", "a", "b", "c"]),
    (["BLMOVE", "w:1", "w:2", "LEFT", "RIGHT", 20], ["RPUSH", "w:1", "a", "b"]),
    (["BRPOPLPUSH", "w:1", "w:2", 20], ["RPUSH", "w:1", "a", "b"]),
    (["BZPOPMIN", "w:1", "w:2", 20], ["ZADD", "w:2", 1.5, "a", 2, "b"]),
    (["BZPOPMAX", "w:1", "w:2", 20], ["ZADD", "w:2", 1.5, "a", 2, "b"]),
    (["BZMPOP", 20, 2, "w:1", "w:2", "MAX", "COUNT", 2], ["ZADD", "w:2", 1, "a", 2, "b", 3, "c"]),
], ids=lambda words: str(words[0]))
@pytest.mark.parametrize("protocol", [2, 3])
def test_a_pop_that_waited_answers_as_in_redis(
        redis: str, kvd: tuple[str, int], words: Words, push: Words, protocol: int) -> None:
    answers = []
    for address in (redis, kvd):
        with Resp(address) as worker, Resp(address) as boss:
            boss.call("DEL", "w:1", "w:2")
            worker.call("HELLO", protocol)
            worker.send(encode(*words))
            while f"cmd={words[0]}".lower().encode() not in boss.call("CLIENT", "LIST"):
                pass
            answers.append((boss.call(*push), worker.read(), boss.call("EXISTS", "w:1", "w:2")))
    assert answers[0] == answers[1]


def test_a_pop_waits_longer_than_its_session_lives(tmp_path: Path) -> None:
    with Kvd(tmp_path, WITH_REDIS) as node:
        address = ("127.0.0.1", node.redis_port)
        subprocess.run([KVCTL, "--endpoints", f"127.0.0.1:{node.client_port}",
                        "config", "set", "session-ttl-max", "2000"], check=True)
        with Resp(address) as endless, Resp(address) as long, Resp(address) as boss:
            endless.send(encode("BLPOP", "jobs", 0))
            long.send(encode("BZPOPMIN", "ranks", 10**9))
            # Three such lives.
            assert boss.call("BLPOP", "none", 6) == b"*-1\r\n"
            assert boss.call("RPUSH", "jobs", "a") == b":1\r\n"
            assert endless.read() == b"*2\r\n$4\r\njobs\r\n$1\r\na\r\n"
            assert boss.call("ZADD", "ranks", 1, "a") == b":1\r\n"
            assert long.read() == b"*3\r\n$5\r\nranks\r\n$1\r\na\r\n$1\r\n1\r\n"


def test_nothing_is_taken_for_who_has_gone(kvd: tuple[str, int]) -> None:
    with Resp(kvd) as boss:
        for number in range(5):
            with Resp(kvd) as worker:
                assert worker.call("SET", "warm", 1) == b"+OK\r\n"
                worker.send(encode("BLPOP", "left", 20))
                while b"cmd=blpop" not in boss.call("CLIENT", "LIST"):
                    pass
                # It comes after the pop, which waits then.
                assert boss.call("SET", "warm", 2) == b"+OK\r\n"
            while b"cmd=blpop" in boss.call("CLIENT", "LIST"):
                pass
            assert boss.call("RPUSH", "left", number) == b":1\r\n"
            assert boss.call("DEL", "left") == b":1\r\n"
